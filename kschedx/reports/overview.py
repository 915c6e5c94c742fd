"""The rows of an overview: one for each cause that keeps pods from running."""

from collections.abc import Hashable, Iterable

from kschedx.api.published import Hidden
from kschedx.api.record import Record, replace
from kschedx.explain.diagnoses.kubelet.not_pending import RejectedByKubelet
from kschedx.explain.explanation import ExplainedWorkload, Explanation
from kschedx.explain.kueue.explanation import AdmissionExplanation
from kschedx.explain.reported.placement import RejectedPods
from kschedx.fixes.edits.added_nodes import AddedNodes
from kschedx.fixes.edits.edit import Approach
from kschedx.fixes.fix import Fix


class OverviewRow(Record):
    """One cause, and the pods that it keeps from running. One fix helps them all."""

    code: str
    """The code of the reason why the pods are Pending, rejected or never created."""
    message: str
    pod_count: int
    """The number of these pods; 0 for a workload that is stuck although it lacks none."""
    workloads: tuple[str, ...]
    """The workloads of the pods, such as "Deployment prod/web"."""
    target: Hidden[str]
    """The pod or workload to pass to `kschedx why` for a full explanation of this row."""
    pools: tuple[str, ...] = ()
    """The pools that the pods are meant for."""
    waited_seconds: int | None = None
    """How long the oldest of the pods has waited at least; null if that is unknown."""
    placed_count: int | None = None
    """How many of the pods get a node, if each of them fits but not all do; otherwise null."""
    remedy: str = ""
    """A sentence on what gives all of these pods a node; empty unless they lack only room."""
    added_nodes: tuple[AddedNodes, ...] = ()
    """The nodes that `remedy` adds."""
    fix: Fix | None = None
    """Fix 1 of the full answer for the first workload; null except in the most urgent rows."""
    explanations: Hidden[tuple[Explanation, ...]] = ()
    """The explanations of the pods, if they are Pending."""
    faulty: Hidden[ExplainedWorkload | None] = None
    """The first workload, if the row is about workloads themselves."""

    @property
    def workload(self) -> str:
        """The workloads as a short text, such as "Deployment prod/web and 2 more"."""
        first, *others = self.workloads
        return f"{first} and {len(others)} more" if others else first

    @property
    def advice(self) -> str:
        """The instruction of `fix` and a warning of what that leaves out, or else `remedy`."""
        if (fix := self.fix) is None:
            return self.remedy
        warnings = {
            "That loses data.": fix.approach is Approach.LOSE_DATA,
            "That disrupts running pods.": fix.evicts
            or fix.dips
            or fix.approach is Approach.DISTURB,
            "That is only the first step.": len(set(fix.codes)) > 1,
            "That helps only in part.": fix.is_partial,
        }
        return " ".join([fix.sentences[0], *(text for text, holds in warnings.items() if holds)])


def overview_rows(
    explanations: Iterable[Explanation],
    lacking: Iterable[ExplainedWorkload],
    rejected: Iterable[RejectedPods] = (),
    admissions: Iterable[AdmissionExplanation] = (),
) -> tuple[OverviewRow, ...]:
    """Return a row for each cause: for Pending pods, faulty workloads, rejected pods and Kueue."""
    rows: dict[Hashable, list[OverviewRow]] = {}
    for row in (
        *map(_of_pending, explanations),
        *map(_of_lacking, lacking),
        *map(_of_rejected, rejected),
        *map(_of_kueue, admissions),
    ):
        room = [each.lacking_room for each in row.explanations]
        rows.setdefault((row.code, row.message, *room), []).append(row)
    return tuple(
        replace(
            same[0],
            pod_count=sum(row.pod_count for row in same),
            workloads=tuple(dict.fromkeys(name for row in same for name in row.workloads)),
            pools=tuple(dict.fromkeys(name for row in same for name in row.pools)),
            explanations=tuple(each for row in same for each in row.explanations),
        )
        for same in rows.values()
    )


def _of_pending(explanation: Explanation) -> OverviewRow:
    diagnosis = explanation.diagnosis
    return OverviewRow(
        diagnosis.code,
        diagnosis.shared_reason or diagnosis.state,
        len(explanation.pods),
        explanation.workloads,
        explanation.pod.key,
        pools=tuple(pool.name for pool in explanation.pools),
        explanations=(explanation,),
    )


def _of_kueue(each: AdmissionExplanation) -> OverviewRow:
    code, message = each.diagnosis.code, each.diagnosis.shared_reason
    return OverviewRow(code, message, each.pod_count, each.workloads, each.target)


def _of_lacking(state: ExplainedWorkload) -> OverviewRow:
    key, code = f"{state.namespace}/{state.name}", (state.main_cause or state.diagnosis).code
    names, target = (f"{state.kind} {key}",), f"{state.kind.lower()}/{key}"
    message = f"{'not created' if state.missing else 'stuck'}: {state.diagnosis.reason}"
    return OverviewRow(code, message, state.missing, names, target, faulty=state)


def _of_rejected(group: RejectedPods) -> OverviewRow:
    message = f"rejected by the kubelet: {group.message}"
    code = RejectedByKubelet.code
    return OverviewRow(code, message, len(group.pods), group.workloads, group.pods[0])
