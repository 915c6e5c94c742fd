"""`assess`, the function that simulates a change for the detectors."""

from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.replay.simulate.scenario import Scenario


def assess(scenario: Scenario, options: AssessmentOptions | None = None) -> ChangeResult:
    """Simulate a change in several orders of events, and then the pods that come only later."""
    result = simulate_orders(scenario, options or AssessmentOptions(), find_issues)
    if (script := as_script_run(result.worst)) is None or not script.deferred:
        return result
    from kschedx.changes.detection.deferred import with_deferred

    return with_deferred(result, script)
