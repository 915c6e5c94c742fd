"""The new pods that block a rollout by taking the capacity that its old pods free."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection.detectors.table import find_issues
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.rollouts import deadlock_clause
from kschedx.changes.detection.rollout_result import RolloutResult
from kschedx.changes.scenarios.rollout.change import rollables
from kschedx.changes.scenarios.rollout.report import Competitor, RolloutOutcome
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.rollout import Rollout


def taken_room(analysis: NewPodAnalysis) -> Iterator[Risk]:
    """Yield the written workloads whose pods stop the rollout of another."""
    applied = analysis.applied
    own = ((r.target.shown, r.result) for r in analysis.rollouts if r.result.outcome.finding)
    for rolling, result in (*own, *_stopped_running_rollouts(applied)):
        for origin in _takers(applied, rolling, result):
            stuck = result.result.risks_of(Owner(*rolling.parts))[
                0
            ]  # that of the rollout, which the taker causes
            yield stuck.caused_by(RiskTopic.TAKES_ROOM, origin)


def _takers(
    applied: SimulatedApply, rolling: ObjectName, result: RolloutResult
) -> Iterator[RiskOrigin]:
    """Report the workloads in the manifests whose pods took capacity that a rollout had freed.

    `rolling` is the workload that rolls out, and `result` is its simulated rollout.
    """
    by_workload: dict[ObjectName, list[Competitor]] = {}
    for competitor in result.worst.thieves:
        target = applied.by_pod.get(competitor.pod)
        if target is not None and target.shown != rolling:
            by_workload.setdefault(target.shown, []).append(competitor)
    verb = "would" if result.outcome is RolloutOutcome.DEADLOCK else "may"
    for name, takers in by_workload.items():
        nodes = join_few_names(sorted({each.node for each in takers}))
        pods = inflect(len(takers), "its pod gets", f"{len(takers)} of its pods each get")
        yield RiskOrigin(
            name,
            f"{name} {verb} take the room that the rollout of {rolling} frees",
            rows=(
                Row(Label.NEEDS, f"{takers[0].takes}, which {pods} on {nodes}"),
                Row(Label.HARM, deadlock_clause(rolling, result), is_replayed=True),
            ),
            about=str(rolling),
            amount=len(takers),
        )


def _stopped_running_rollouts(
    applied: SimulatedApply,
) -> Iterator[tuple[ObjectName, RolloutResult]]:
    """Yield the rollouts that are already in progress and get stuck because of the manifests.

    In each of them, a new Pending pod takes the capacity that the rollout frees.
    """
    if all(applied.world.store.pods[key].node for key in applied.by_pod):
        return
    in_manifests = {target.owner for target in applied.targets}
    for item in (item for item in rollables(applied.with_non_workloads) if item.is_rolling_out):
        if Owner.of(item) in in_manifests:
            continue
        rollout = Rollout(applied.control_plane, applied.after, [item])
        result = RolloutResult.assess_alone(rollout, find_issues)
        if (
            result.outcome.finding
            and any(competitor.pod in applied.by_pod for competitor in result.worst.thieves)
            and not RolloutResult.assess_alone(
                replace(rollout, snapshot=applied.before), find_issues
            ).outcome.finding
        ):
            yield ObjectName.of(item), result
