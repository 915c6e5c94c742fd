"""Describes the new pods of a workload that the scheduler rejects.

The result reads like "2 of the 5 pods of Deployment shop/web would not get a node". The first of
the pods stands for all, and is explained like a real Pending pod.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.deploy.target import SCALED
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.facts import PodsWithoutNode
from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod, cause_rows
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.changes.detection.pod_counts import (
    format_part_of_total,
    format_pods_would_not,
    pod_total_and_noun,
)
from kschedx.changes.scenarios.pending_pod import with_autoscaler
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.diagnosis.investigation import investigate
from kschedx.diagnosis.rejections.all_nodes import Rejections, rejections_of
from kschedx.model.api.pod import Pod
from kschedx.rows.row import Label, Row


def describe_pending_pods(
    pods: NewPods, first_pod: DiagnosedPod, placed_together: Sequence[NewPods]
) -> RiskOrigin:
    """Return the report of how many of a workload's pods get no node, and why."""
    others = [other for other in placed_together if other is not pods]
    wanted = pods.wanted_count
    missing = len(pods.without_node)
    workload = pods.target.workload
    not_created = _count_not_created(pods)
    if workload is not None and workload.one_per_node:
        nodes = f"{missing} of {format_count(wanted, 'node')}"
        effect = f"its pod does not fit {nodes}"
        headline = f"the pod of {pods.name} would not fit {nodes}"
    else:
        missing += not_created
        wanted, noun = pod_total_and_noun(pods, (live for live in pods.live if live.node))
        subject = "the pod" if workload is None else format_part_of_total(missing, wanted, noun)
        effect = f"{subject} {inflect(missing, 'gets', 'get')} no node"
        headline = format_pods_would_not(missing, wanted, pods.name, "get a node", noun)

    investigation = investigate(with_autoscaler(first_pod.evidence, pods.world))
    # The further obstacles are added to the risk, which knows what the change writes.
    investigation = replace(investigation, lists_obstacles=False)
    rejections = rejections_of(investigation.evidence) or Rejections()
    detail_rows = tuple(cause_rows(rejections.blockers, investigation.evidence))
    blockers = tuple(
        (blocker.subject, blocker.nodes, blocker.short_by) for blocker in rejections.blockers
    )

    # Of these fields, the first that the manifest has is reported.
    fields = first_pod.suspect_fields
    replica_fields = suspects.replica_fields(wanted)
    if missing < wanted:  # some pods get a node, so there may just be too many
        if pods.target.difference == SCALED:
            fields = (*replica_fields, *fields)
        else:
            fields = (*fields, *replica_fields)
    with_same_diagnosis = [
        other.target
        for other in others
        if (pod := other.pending_pod)
        and pod.is_rejected
        and pod.diagnosis.code == first_pod.diagnosis.code
    ]
    return RiskOrigin(
        pods.name,
        headline,
        investigation.reason or first_pod.reason,
        (*investigation.rows, *_notes(pods, first_pod, others, missing), *detail_rows),
        facts=PodsWithoutNode(pods.run, pods.target, first_pod, not_created, with_same_diagnosis),
        suspect_fields=fields,
        amount=missing,
        effect=effect,
        # Workloads with equal values in these two fields are reported together.
        cause=(investigation.shared_reason, *(row.text for row in detail_rows)),
        shared_cause_key=(investigation.shared_cause_key, blockers),
        grounds=grounds.of_pending_pod(
            investigation.shared_cause_key, investigation.evidence, first_pod.suspect_fields
        ),
    )


def _notes(
    pods: NewPods, first_pod: DiagnosedPod, others: Sequence[NewPods], missing: int
) -> Iterator[Row]:
    """Yield notes that the diagnosis of a single pod cannot give.

    `missing` is the number of pods that get no node, including those that do not exist yet.
    """
    shortage = first_pod.evidence.shortage
    # If the nodes are too small, the pod would not fit without the other pods either.
    if shortage is not None and not shortage.are_nodes_too_small:
        in_the_way = (
            live for other in others for live in other.live if live.node in shortage.nodes
        )
        if any(pods.before.get(Pod, live.key) is None for live in in_the_way):
            yield Row(Label.NOTE, "other new pods of this change take part of the room")
    workload = pods.target.workload
    if workload and workload.has_ordinals and len(pods.without_node) != missing:
        names = join_names([live.pod.name for live in pods.without_node])
        verb = inflect(len(pods.without_node), "is", "are")
        yield Row(Label.NOTE, f"the other pods are only created once {names} {verb} Ready")


def _count_not_created(pods: NewPods) -> int:
    """Return how many of the pods that the workload wants the simulation has not created.

    A StatefulSet creates no further pods while one is Pending. Other workloads may have too many
    pods to simulate them all.
    """
    target = pods.target
    unsimulated = pods.world.count_unsimulated_pods(target.owner)
    if pods.resource:
        names = [live.pod.name for live in pods.without_node]
        unsimulated += pods.resource.count_unsimulated_peers(names)
    if target.workload is None or not target.workload.has_ordinals:
        return unsimulated
    if target.owner in pods.world.blocked.reasons:
        return 0  # the API server refuses the other pods, which is reported separately
    return max(pods.wanted_count - len(pods.live), unsimulated)
