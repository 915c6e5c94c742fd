"""The entry point for assessing a change, such as a rollout, a drain or a script.

`assess` simulates the change. The `ChangeResult` that it returns has the risks and the verdict.
"""

from kschedx.base.record import replace
from kschedx.changes.detection.detectors import dead_webhooks, policies
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.verdicts.risk import Risk
from kschedx.replay.simulate.refusals import DeniedPods
from kschedx.replay.simulate.scenario import Scenario
lazy from kschedx.changes.detection.deferred import with_deferred_objects


def assess(scenario: Scenario, options: AssessmentOptions | None = None) -> ChangeResult:
    """Simulate a change in several orders of events, and return what the simulations show.

    A script may also write "deferred" objects, whose pods come only later, such as a CronJob. Those
    pods are simulated afterwards.
    """
    options = options or AssessmentOptions()
    result = simulate_orders(scenario, options, find_issues)
    # What becomes of a workload whose pods admission refuses takes a second simulation.
    if denied := _denied_pods(result):
        scenario = replace(scenario, control_plane=scenario.control_plane.with_denied(denied))
        result = simulate_orders(scenario, options, find_issues)
    script = as_script_run(result.worst_run)
    if script is None or not script.deferred_writes:
        return result
    return with_deferred_objects(result, script)


def _denied_pods(result: ChangeResult) -> list[DeniedPods]:
    """Return the workloads whose new pods a policy or a webhook certainly refuses."""
    if result.options.audit:
        return []
    issues = *policies.detect(result), *dead_webhooks.detect(result)
    return [issue.denied_pods for issue in issues if isinstance(issue, Risk) and issue.denied_pods]
