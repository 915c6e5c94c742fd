"""Finds the written workloads whose pods block a rollout, by taking the room that it frees.

For example, a rollout stops an old pod to make room for its new one, but a Pending pod of another
workload gets that room first. The rollout then deadlocks, and this module blames the manifest of
the other workload. Such pods are the rollout's `thieves`. An outcome with `is_problem` is a
certain or a possible deadlock.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.rollouts import deadlock_clause
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import assess_alone
from kschedx.changes.scenarios.rollout.change import rollables
from kschedx.changes.scenarios.rollout.report import Competitor
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, RiskTopic
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.rollout import Rollout
from kschedx.rows.row import Label, Row


def taken_room_risks(analysis: NewPodAnalysis) -> Iterator[Risk]:
    """Yield a risk for each written workload whose pods stop the rollout of another workload."""
    applied = analysis.applied
    stuck_rollouts = [
        (rollout.target.shown_name, rollout.result)
        for rollout in analysis.rollouts
        if rollout.analysis.outcome.is_problem
    ]
    stuck_rollouts += _stopped_running_rollouts(applied)
    for rolling, result in stuck_rollouts:
        for origin in _workloads_taking_room(applied, rolling, result):
            # The risk is still the deadlock of the rollout. Only its origin is the other workload.
            rollout_risks = result.risks_of(Owner(*rolling.as_tuple))
            yield rollout_risks[0].with_topic_and_origin(RiskTopic.TAKES_ROOM, origin)


def _workloads_taking_room(
    applied: SimulatedApply, rolling: ObjectName, result: ChangeResult
) -> Iterator[RiskOrigin]:
    """Report the workloads in the manifests whose pods took capacity that a rollout had freed.

    `rolling` is the workload that rolls out, and `result` is its simulated rollout.
    """
    by_workload: dict[ObjectName, list[Competitor]] = {}
    for competitor in result.worst_rollout.run_report.thieves:
        target = applied.targets_by_pod.get(competitor.pod)
        if target is not None and target.shown_name != rolling:
            by_workload.setdefault(target.shown_name, []).append(competitor)
    verb = "would" if result.worst_rollout.outcome is ChangeOutcome.STUCK else "may"
    for name, competitors in by_workload.items():
        nodes = join_few_names(sorted({pod.node for pod in competitors}))
        pods = inflect(len(competitors), "its pod gets", f"{len(competitors)} of its pods each get")
        yield RiskOrigin(
            name,
            f"{name} {verb} take the room that the rollout of {rolling} frees",
            rows=(
                Row(Label.NEEDS, f"{competitors[0].takes}, which {pods} on {nodes}"),
                Row(Label.HARM, deadlock_clause(rolling, result), is_from_simulation=True),
            ),
            about=str(rolling),
            amount=len(competitors),
        )


def _stopped_running_rollouts(
    applied: SimulatedApply,
) -> Iterator[tuple[ObjectName, ChangeResult]]:
    """Yield the rollouts that are already in progress and get stuck because of the manifests.

    In each of them, a new Pending pod takes the capacity that the rollout frees.
    """
    if all(applied.world.store.pods[key].node for key in applied.targets_by_pod):
        return  # no pod of the manifests waits for room
    in_manifests = {target.owner for target in applied.targets}
    for item in rollables(applied.with_non_workloads):
        if not item.is_rolling_out or Owner.of(item) in in_manifests:
            continue
        rollout = Rollout(applied.control_plane, applied.after, [item])
        result = assess_alone(rollout, find_issues)
        if not result.worst_rollout.outcome.is_problem:
            continue
        competitors = result.worst_rollout.run_report.thieves
        if not any(competitor.pod in applied.targets_by_pod for competitor in competitors):
            continue
        without_manifests = replace(rollout, snapshot=applied.before)
        if not assess_alone(without_manifests, find_issues).worst_rollout.outcome.is_problem:
            yield ObjectName.of(item), result
