"""Groups the pods that are Pending for the same reasons, and orders the groups for a report.

If 40 replicas of a Deployment all lack CPU, `kschedx why` gives one explanation for the 40 pods.
Each pod arrives here already explained by a "replay", which computes what the scheduler would
decide about it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Iterator
from typing import Final

from kschedx.answers.pending.replay import AllReplays, ExplainedPod
from kschedx.base.record import replace
from kschedx.diagnosis.reported.agreement import AgreementStatus, compare_with_recorded
from kschedx.diagnosis.shared_cause import autoscaler_reaction_key
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.explanation import (
    Explanation,
)
from kschedx.output.reports.why import WhyReport
from kschedx.rows.row import Label, Row

_MISSING_RIGHTS_NOTE: Final = (
    "to replay the scheduler and test fixes, kschedx needs the rights to list nodes, and pods in "
    "all namespaces"
)


def grouped_report(
    replays: AllReplays, explained: list[tuple[Pod, ExplainedPod]], outdated: Container[str] = ()
) -> WhyReport:
    """Build the report of the `why` command.

    Pods that are Pending for the same reasons form one group. The worst group comes first.
    `outdated` has the keys of the pods of older revisions, which come last in their group.
    """
    groups = group_by_reasons(explained)
    for members in groups:
        members.sort(key=lambda member: member[0].key in outdated)
    explanations = sorted(
        (_merge_explanations(members, replays.snapshot) for members in groups), key=_worst_first
    )
    notes = list(dict.fromkeys(_sampling_notes(explained)))
    if explained and Node.__name__ in replays.snapshot.unread:
        notes.insert(0, Row(Label.UNSURE, _MISSING_RIGHTS_NOTE))
    return WhyReport(
        scheduler=replays.scheduler_names,
        version_assumed=replays.version_assumed,
        explanations=tuple(explanations),
        note_rows=tuple(notes),
    )


def group_by_reasons(
    explained: Iterable[tuple[Pod, ExplainedPod]],
) -> list[list[tuple[Pod, ExplainedPod]]]:
    """Group the pods that are Pending for the same reasons.

    Each group is sorted by the pods' keys.
    """
    groups: dict[object, list[tuple[Pod, ExplainedPod]]] = {}
    for pod, result in explained:
        groups.setdefault(grouping_key(result.explanation), []).append((pod, result))
    return [sorted(members, key=lambda member: member[0].key) for members in groups.values()]


def grouping_key(explanation: Explanation) -> object:
    """Return a key that is equal for pods that are Pending for the same reasons."""
    return (
        explanation.situation,
        explanation.diagnosis.shared_cause,
        explanation.lacking_room,
        tuple((cause.code, cause.subject) for cause in explanation.rejection),
        tuple(
            (blocker.cause.code, blocker.subject, len(blocker.nodes))
            for blocker in explanation.blockers
        ),
        explanation.preemption.verdict if explanation.preemption is not None else None,
        explanation.recorded.reasons if explanation.recorded is not None else None,
        autoscaler_reaction_key(explanation.scale_up),
    )


def _sampling_notes(explained: Iterable[tuple[Pod, ExplainedPod]]) -> Iterator[Row]:
    """Yield a note for each pod whose node is chosen from only a sample of the fitting nodes.

    The scheduler stops searching once it has found enough nodes to score.
    """
    for _, result in explained:
        explanation = result.explanation
        if explanation.sought is not None:  # the number of fitting nodes at which the search stops
            yield Row(
                Label.UNSURE,
                f"the scheduler scores only the first {explanation.sought} of the "
                f"{len(explanation.feasible)} nodes that fit ({explanation.sought_by}), so another "
                "node may win",
                is_detail=True,
            )


def _merge_explanations(members: list[tuple[Pod, ExplainedPod]], snapshot: Snapshot) -> Explanation:
    """Return one combined explanation for pods that are Pending for the same reasons."""
    _, first_result = members[0]
    explanation = first_result.explanation
    pods = tuple(PodReference.of(pod) for pod, _ in members)
    owners = tuple(dict.fromkeys(top_workload(pod, snapshot) for pod, _ in members))
    if explanation.agreement is None:
        return replace(explanation, pods=pods, owners=owners)
    # An agreement says whether the replay matches the message that the real scheduler recorded on a
    # pod. Each pod has its own message, so the group counts how many of them agree.
    compared = [compare_with_recorded(pod, result.replayed) for pod, result in members]
    counts = Counter(agreement.status for agreement in compared)
    return replace(
        explanation,
        pods=pods,
        owners=owners,
        agreement=compared[0],
        reworded_count=sum(agreement.same_reasons for agreement in compared),
        agreements={status: counts[status] for status in AgreementStatus if counts[status]},
    )


def _worst_first(explanation: Explanation) -> tuple[bool, int, bool, int, str]:
    """Return the sort key that puts the most serious group of pods first."""
    # A pod whose init container waits for other pods comes after those, which are the root cause.
    waits_for_other_pods = bool(explanation.diagnosis.facts.get("waits_for"))
    # A pod that has a node but is stuck there ranks like one whose volume is on another node.
    situation = Situation.VOLUME_ELSEWHERE if explanation.stuck else explanation.situation
    preemption_helps = explanation.preemption is not None and bool(explanation.preemption.nodes)
    return (
        waits_for_other_pods,
        situation.rank,
        preemption_helps,
        -len(explanation.pods),
        explanation.pod.key,
    )
