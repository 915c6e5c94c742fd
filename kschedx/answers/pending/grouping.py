"""Groups the pods that are Pending for the same reasons, and orders the groups for a report.

If 40 replicas of a Deployment all lack CPU, `kschedx why` gives one explanation for the 40 pods.
Each pod arrives here with the `Outline` of its causes, and the first pod of each group is also
put into words.
"""

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.answers.pending.explanation_parts import DescribedPod, GroupMembers
from kschedx.answers.pending.outline import Outline
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import ExplanationBuilder, PodGroups
from kschedx.base.record import Record
from kschedx.diagnosis.reported.agreement import AgreementStatus, compare_with_recorded
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import (
    Explanation,
)
from kschedx.rows.row import Label, Row

_MISSING_RIGHTS_NOTE: Final = (
    "to replay the scheduler and test fixes, kschedx needs the rights to list nodes, and pods in "
    "all namespaces"
)


class OutlinedPod(Record):
    """A Pending pod with its causes. Pods that the scheduler treats alike share these results."""

    pod: Pod
    outline: Outline
    described: DescribedPod | None
    """None if the pod cannot be the first of its group, so that no report shows it."""


def group_pods(
    replays: AllReplays, pods: Sequence[OutlinedPod], outdated: Container[str] = ()
) -> PodGroups:
    """Return one explanation for each group of pods with the same reasons, the worst first.

    `outdated` has the keys of the pods of older revisions, which come last in their group.
    """
    groups = group_by_reasons(pods)
    for members in groups:
        members.sort(key=lambda member: member.pod.key in outdated)
    builders = {members[0].pod.key: _builder_for(members, replays.snapshot) for members in groups}
    explanations = sorted((build() for build in builders.values()), key=_worst_first)
    notes = list(dict.fromkeys(_sampling_notes(member.outline for member in pods)))
    snapshot = replays.snapshot
    if pods and snapshot.coverage.is_unreadable(Node.__name__):
        # If only some namespaces were read, the last line of a screen says that. JSON has none.
        is_detail = bool(snapshot.coverage.covered_namespaces)
        notes.insert(0, Row(Label.UNSURE, _MISSING_RIGHTS_NOTE, is_detail=is_detail))
    return PodGroups(
        tuple(explanations),
        tuple(notes),
        replays.scheduler_names,
        replays.version_assumed,
        builders,
    )


def group_by_reasons(pods: Iterable[OutlinedPod]) -> list[list[OutlinedPod]]:
    """Group the pods that are Pending for the same reasons.

    Each group is sorted by the pods' keys.
    """
    groups: dict[object, list[OutlinedPod]] = {}
    for member in pods:
        groups.setdefault(member.outline.grouping_key, []).append(member)
    return [sorted(members, key=lambda member: member.pod.key) for members in groups.values()]


def _sampling_notes(outlines: Iterable[Outline]) -> Iterator[Row]:
    """Yield a note for each pod whose node is chosen from only a sample of the fitting nodes.

    The scheduler stops searching once it has found enough nodes to score.
    """
    for outline in outlines:
        # The limit is the number of fitting nodes at which the search stops.
        if outline.feasible_node_limit is not None:
            yield Row(
                Label.UNSURE,
                f"the scheduler scores only the first {outline.feasible_node_limit} of the "
                f"{len(outline.feasible_nodes)} nodes that fit ({outline.node_limit_setting}), "
                "so another node may win",
                is_detail=True,
            )


def _builder_for(members: Sequence[OutlinedPod], snapshot: Snapshot) -> ExplanationBuilder:
    """Return the function that builds a group's explanation, in the words for its first pod."""
    described = next(member.described for member in members if member.described)
    pods = tuple(PodReference.of(member.pod) for member in members)
    owners = tuple(dict.fromkeys(top_workload(member.pod, snapshot) for member in members))
    if described.alone.agreement is None:
        return partial(described.explanation, GroupMembers(pods, owners))
    # An agreement says whether the replay matches the message that the real scheduler recorded on a
    # pod. Each pod has its own message, so the group counts how many of them agree.
    compared = [compare_with_recorded(member.pod, member.outline.replayed) for member in members]
    counts = Counter(agreement.status for agreement in compared)
    group = GroupMembers(
        pods=pods,
        owners=owners,
        agreement=compared[0],
        reworded_count=sum(agreement.has_same_reasons for agreement in compared),
        agreements={status: counts[status] for status in AgreementStatus if counts[status]},
    )
    return partial(described.explanation, group)


def _worst_first(explanation: Explanation) -> tuple[bool, int, bool, int, str]:
    """Return the sort key that puts the most serious group of pods first."""
    # A pod whose init container waits for other pods comes after those, which are the root cause.
    waits_for_other_pods = bool(explanation.diagnosis.facts.get("waits_for"))
    # A pod that has a node but is stuck there ranks like one whose volume is on another node.
    situation = (
        Situation.VOLUME_ELSEWHERE if explanation.is_stuck_on_node else explanation.situation
    )
    preemption_helps = explanation.preemption is not None and bool(explanation.preemption.nodes)
    return (
        waits_for_other_pods,
        situation.rank,
        preemption_helps,
        -len(explanation.pods),
        explanation.pod.key,
    )
