"""Finds out cheaply which Pending pods wait for the same reasons.

With thousands of Pending pods, explaining each would be wasted work, because a report shows only
the first pod of each group. So every pod gets an `Outline`, which has no sentences and needs no
simulation. Only a pod that may be shown goes on to get an `Explanation`.
"""

from collections.abc import Hashable

from kschedx.base.record import Record
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionSummary
from kschedx.diagnosis.investigation import Investigation
from kschedx.diagnosis.rejections.all_nodes import rejections_of
from kschedx.diagnosis.rejections.blockers import (
    Blocker,
    Combination,
    ReportedCause,
    causes_of,
    is_cordon,
)
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.reported.agreement import ReplayedResult
from kschedx.diagnosis.reported.placement import Placement
from kschedx.diagnosis.reported.recorded import RecordedMessage, recorded_message
from kschedx.diagnosis.shared_cause import autoscaler_reaction_key
from kschedx.diagnosis.situation import Situation
from kschedx.output.reports.explanation import RoomShortage


class Outline(Record):
    """The causes for which one pod is Pending, as values. `Explanation` describes the fields.

    The results for single nodes are left out, because they are large.
    """

    pod_key: str
    situation: Situation
    shared_cause_key: Hashable
    replayed: ReplayedResult
    """What is compared with the message that the real scheduler has recorded on a pod."""
    recorded: RecordedMessage | None = None
    placement: Placement | None = None
    room_shortage: RoomShortage | None = None
    feasible_nodes: tuple[str, ...] = ()
    feasible_node_limit: int | None = None
    node_limit_setting: str = ""
    rejection: tuple[ReportedCause, ...] = ()
    blockers: tuple[Blocker, ...] = ()
    combinations: tuple[Combination, ...] = ()
    preemption: PreemptionSummary | None = None
    scale_up: ScaleUpReport | None = None

    @property
    def grouping_key(self) -> Hashable:
        """A key that is equal for pods that are Pending for the same reasons."""
        return (
            self.situation,
            self.shared_cause_key,
            self.room_shortage,
            tuple((cause.code, cause.subject) for cause in self.rejection),
            tuple(
                (blocker.cause.code, blocker.subject, len(blocker.nodes))
                for blocker in self.blockers
            ),
            self.preemption.verdict if self.preemption is not None else None,
            self.recorded.reasons if self.recorded is not None else None,
            autoscaler_reaction_key(self.scale_up),
        )


def outline_of(investigation: Investigation) -> Outline:
    """Return the outline of the pod that was investigated."""
    evidence = investigation.evidence
    attempt = evidence.attempt
    basics = (
        evidence.pod.key,
        evidence.situation,
        investigation.shared_cause_key,
        evidence.replayed_result,
    )
    if not evidence.was_replayed:  # the snapshot lacks the nodes
        return Outline(*basics, recorded=recorded_message(evidence.pod))
    rejections = rejections_of(evidence)
    if rejections is None:  # no scheduler tries the pod any more, such as one that has a node
        return Outline(*basics, placement=evidence.placement)
    return Outline(
        *basics,
        room_shortage=_room_shortage(evidence) if investigation.diagnosis.needs_nodes else None,
        feasible_nodes=attempt.feasible_nodes,
        feasible_node_limit=attempt.nodes_to_find,
        node_limit_setting=attempt.nodes_to_find_setting,
        rejection=causes_of(
            [rejections.early_rejection] if rejections.early_rejection is not None else []
        ),
        blockers=rejections.blockers,
        combinations=rejections.combinations,
        preemption=rejections.preemption,
        scale_up=evidence.scale_up,
    )


def _room_shortage(evidence: Evidence) -> RoomShortage | None:
    """Describe where the pod lacks room; None if capacity is not among its main causes."""
    rejection_groups = evidence.remaining_groups  # the groups of nodes that the diagnosis is about
    if not any(group.stage is FunnelStage.CAPACITY for group in rejection_groups):
        return None
    return RoomShortage(
        nodes=evidence.funnel.ignored_unavailable_nodes.union(evidence.funnel.remaining_nodes),
        preempts=evidence.situation is Situation.PREEMPTION_WILL_HELP,
        gets_new_node=evidence.gets_new_node,
        has_cordon=any(is_cordon(group.cause) for group in rejection_groups),
    )
