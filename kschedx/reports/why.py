"""The report of `kschedx why`, for one pod, a workload's pods or all Pending pods."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.api.published import Hidden, published
from kschedx.api.words import Paragraph, format_count, join_names
from kschedx.cluster.workload import WorkloadState
from kschedx.explain.agreement import AgreementStatus
from kschedx.explain.explanation import Explanation
from kschedx.explain.node_report import PodOnNode
from kschedx.fixes.fix import Fix, Fixes, fix_by_number
from kschedx.reports.report import Report

_RECORDED: Final = {
    AgreementStatus.AGREES: ("matches the recorded message", "matching"),
    AgreementStatus.DIFFERS: ("differs from the recorded message, see below", "different"),
    AgreementStatus.NONE_RECORDED: ("no recorded message", "missing"),
    AgreementStatus.NOT_COMPARABLE: ("recorded message not compared, see below", "not compared"),
}
"""Phrases that say whether the real scheduler's message matches the replayed one.

Each result of the comparison has two phrases. The first is used for a single pod. The second
follows a number of pods.
"""


class WhyReport(Report, kw_only=True):
    """A report on why pods are Pending."""

    asked: str = ""
    """What the user asked about, such as "StatefulSet prod/api".

    Empty if the user asked about a single pod.
    """
    explanations: tuple[Explanation, ...]
    """The explanations, the worst first. Pods with the same causes share one."""
    workload: WorkloadState | None = None
    """The state of the workload; null if the question was not about a workload."""
    lacking: tuple[WorkloadState, ...] = ()
    """Workloads that are short of pods because some of their pods were never created.

    Set only if the user asked about all Pending pods.
    """
    node: PodOnNode | None = None
    """The result for the node that --node names; null without that option."""
    notes: tuple[str, ...] = ()
    all_namespaces: Hidden[bool] = False
    """Whether the question was about the Pending pods of all namespaces."""

    @published
    def pod_count(self) -> int:
        """Number of pods that the report explains."""
        return sum(len(explanation.pods) for explanation in self.explanations)

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report.

        That is the case if a pod is unscheduled, was never created, or no longer fits its node.
        """
        missing = self.workload is not None and self.workload.missing > 0
        return (
            missing
            or bool(self.lacking)
            or any(
                explanation.situation.finding
                or (explanation.placement is not None and bool(explanation.placement.drift))
                for explanation in self.explanations
            )
        )

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        state = self.workload
        if state is not None:
            pods = format_count(state.wanted, "pod")
            verb = "exists" if state.existing == 1 else "exist"
            return f"{self.asked}: {pods} wanted, {state.existing} {verb}, {state.pending} Pending"
        if not self.asked:
            return self.explanations[0].message
        if not self.pod_count:
            where = "any namespace" if self.all_namespaces else self.asked
            return f"No pod {'was found' if self.notes else 'is Pending'} in {where}"
        verb = "is" if self.pod_count == 1 else "are"
        return f"{format_count(self.pod_count, 'pod')} {verb} Pending in {self.asked}"

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self._numbered_fixes, number)

    def numbers(self, fixes: Fixes) -> list[int]:
        """Return the number that each of these fixes has within the whole report."""
        ids = list(map(id, self._numbered_fixes))
        return [ids.index(id(fix)) + 1 for fix in fixes.items]

    @property
    def _numbered_fixes(self) -> list[Fix]:
        """All fixes of the report, in the order of their numbers.

        The extra fixes from --all-fixes come last, so that this option does not renumber the
        others.
        """
        found = (each.fixes for each in self.explanations if each.fixes is not None)
        return sorted((fix for fixes in found for fix in fixes.items), key=lambda fix: fix.extra)

    @property
    def summary(self) -> str:
        """The line below the report's headline. It may be empty.

        If the user asked about a workload, it describes that workload's state. Otherwise it names
        the workloads that are missing pods.
        """
        if self.workload is not None:
            return self.workload.message
        lacking = [f"{each.kind} {each.namespace}/{each.name}" for each in self.lacking]
        return f"pods are missing: {join_names(lacking)}" if lacking else ""

    @property
    def hint(self) -> str:
        """A hint that tells the user to ask about a single pod in order to see its fixes.

        Empty unless the report is a list of all Pending pods.
        """
        if not self.asked or self.workload is not None or not self.explanations:
            return ""
        first = self.explanations[0].pods[0].key
        return f"Name a pod, such as {first}, to see what would help"

    @property
    def recorded(self) -> str:
        """A phrase that says whether the replay matches the messages of the cluster's scheduler.

        It may be empty.
        """
        total: Counter[AgreementStatus] = Counter()
        for explanation in self.explanations:
            total.update(explanation.agreements)
        counts = [(total[status], *texts) for status, texts in _RECORDED.items() if total[status]]
        if counts and not self.asked:
            return counts[0][1]
        several = ", ".join(f"{count} {text}" for count, _, text in counts)
        return f"recorded messages: {several}" if several else ""

    def missing_pods(self) -> Iterator[Paragraph]:
        """Yield paragraphs on why workloads have fewer pods than they want."""
        for each in self.lacking:
            yield "Missing", f"{each.kind} {each.namespace}/{each.name}: {each.message}"
        state = self.workload
        if state is None:
            return
        if state.missing:
            yield "Missing", f"{state.missing} of {format_count(state.wanted, 'pod')}"
            if not state.not_created:
                yield "", "the snapshot does not show why"
        for cause in state.not_created:
            yield "", cause.message
