"""The entry point for assessing a change, such as a rollout, a drain or a script.

`assess` simulates the change. The `ChangeResult` that it returns has the risks and the verdict.
"""

from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.replay.simulate.scenario import Scenario


def assess(scenario: Scenario, options: AssessmentOptions | None = None) -> ChangeResult:
    """Simulate a change in several orders of events, and return what the simulations show.

    A script may also write "deferred" objects, whose pods come only later, such as a CronJob. Those
    pods are simulated afterwards.
    """
    result = simulate_orders(scenario, options or AssessmentOptions(), find_issues)
    script = as_script_run(result.worst_run)
    if script is None or not script.deferred_writes:
        return result
    # Imported here, because most changes do not need this module.
    from kschedx.changes.detection.deferred import with_deferred_objects

    return with_deferred_objects(result, script)
