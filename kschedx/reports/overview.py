"""The overview of many Pending pods, with one row for each cause."""

from collections.abc import Iterable

from kschedx.api.published import Hidden
from kschedx.api.record import Record
from kschedx.explain.diagnoses.kubelet.not_pending import RejectedByKubelet
from kschedx.explain.explanation import ExplainedWorkload, Explanation
from kschedx.explain.kueue.explanation import AdmissionExplanation
from kschedx.explain.reported.placement import RejectedPods


class OverviewRow(Record):
    """One cause, and the pods that it keeps from running."""

    code: str
    """The machine-readable code of the reason why the pods are Pending, rejected or never created."""
    message: str
    pod_count: int
    """The number of these pods; 0 for a workload that is stuck although it lacks none."""
    workloads: tuple[str, ...]
    """The workloads of the pods, such as "Deployment prod/web"."""
    target: Hidden[str]
    """The pod or workload to pass to `kschedx why` for a full explanation of this row."""

    @property
    def workload(self) -> str:
        """The workloads as a short text, such as "Deployment prod/web and 2 more"."""
        first, *others = self.workloads
        return f"{first} and {len(others)} more" if others else first


def overview_rows(
    explanations: Iterable[Explanation],
    lacking: Iterable[ExplainedWorkload],
    rejected: Iterable[RejectedPods] = (),
    admissions: Iterable[AdmissionExplanation] = (),
) -> tuple[OverviewRow, ...]:
    """Return one row for each cause: for Pending pods, faulty workloads, rejected pods and Kueue."""
    rows: dict[tuple[str, str], list[OverviewRow]] = {}
    for row in (
        *map(_of_pending, explanations),
        *map(_of_lacking, lacking),
        *map(_of_rejected, rejected),
        *map(_of_kueue, admissions),
    ):
        rows.setdefault((row.code, row.message), []).append(row)
    return tuple(
        OverviewRow(
            *key,
            pod_count=sum(row.pod_count for row in same),
            workloads=tuple(dict.fromkeys(name for row in same for name in row.workloads)),
            target=same[0].target,
        )
        for key, same in rows.items()
    )


def _of_pending(explanation: Explanation) -> OverviewRow:
    diagnosis = explanation.diagnosis
    message = diagnosis.shared_reason or diagnosis.state
    pods = len(explanation.pods)
    return OverviewRow(diagnosis.code, message, pods, explanation.workloads, explanation.pod.key)


def _of_kueue(each: AdmissionExplanation) -> OverviewRow:
    code, message = each.diagnosis.code, each.diagnosis.shared_reason
    return OverviewRow(code, message, each.pod_count, each.workloads, each.target)


def _of_lacking(state: ExplainedWorkload) -> OverviewRow:
    key, code = f"{state.namespace}/{state.name}", (state.main_cause or state.diagnosis).code
    names, target = (f"{state.kind} {key}",), f"{state.kind.lower()}/{key}"
    message = f"{'not created' if state.missing else 'stuck'}: {state.diagnosis.reason}"
    return OverviewRow(code, message, state.missing, names, target)


def _of_rejected(group: RejectedPods) -> OverviewRow:
    message = f"rejected by the kubelet: {group.message}"
    code = RejectedByKubelet.code
    return OverviewRow(code, message, len(group.pods), group.workloads, group.pods[0])
