"""`assess`, the one function that finds the risks and doubts of any change."""

from kschedx.base.record import replace
from kschedx.safety.assessed import Assessed, Depth, assess_orders
from kschedx.safety.look_ahead import look_ahead
from kschedx.safety.parts import applied_in, script_in
from kschedx.scenarios.summary import Summary
from kschedx.simulate.scenario import Scenario


def assess(scenario: Scenario, depth: Depth | None = None) -> Assessed:
    """Simulate a change in several orders of events, and then what it leaves to happen later."""
    return replace(assess_orders(scenario, depth or Depth()), find_further=_further)


def _further(assessed: Assessed) -> Summary:
    script = script_in(assessed.worst)
    if (applied := applied_in(assessed.worst)) is not None:
        from kschedx.safety.manifests.concerns import manifest_concerns

        return Summary.of_concerns(manifest_concerns(applied, assessed.depth, assessed.own))
    found = look_ahead(assessed)
    if script is not None and script.deferred:
        from kschedx.safety.deferred import with_deferred

        return with_deferred(found, script, assessed.depth)
    return found
