"""The report of `kschedx verify`, which tests kschedx against the cluster's own scheduler.

kschedx "replays" each Pending pod, which means that it computes the scheduler's message, and
compares that with the message recorded on the pod. It also looks for "drift": scheduled pods that
would no longer fit the node that they are on. The fields and `@published` properties appear in
JSON, except for the `Hidden` fields.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, field
from kschedx.base.words import Paragraph, format_count, inflect
from kschedx.diagnosis.rejections.blockers import ReportedCause
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.model.cluster.wording.references import PodReference
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.report import Report

_MAX_REASONS: Final = 20


class Disagreement(Record):
    """A Pending pod whose recorded scheduler message differs from the replayed one."""

    pod: PodReference
    difference: str
    """The first difference between the two messages."""
    recorded: str
    """The message that the cluster's scheduler wrote into the pod's PodScheduled condition."""
    recorded_at: str
    """The time at which the pod's PodScheduled condition last changed its status.

    The message in the condition may be newer than that.
    """
    replayed: str
    """The message of the replay; empty if the pod fits a node."""


class Drift(Record):
    """A scheduled pod that would no longer fit its node."""

    pod: PodReference
    node: str
    causes: tuple[ReportedCause, ...]


class SkippedPod(Record):
    """A pod that could not be compared."""

    pod: PodReference
    message: str
    """The reason why the pod could not be compared."""
    shared_reason: Hidden[str] = ""
    """`message` without the name of an object that only this pod needs; empty if it names none."""


class VerifyReport(Report, kw_only=True):
    """A comparison of the replay with the cluster's own scheduler."""

    pending: Mapping[AgreementStatus, int] = field(default_factory=dict)
    """Number of Pending pods for each result of the comparison, such as agreement.

    The comparison is between the message that the cluster's scheduler recorded and the message of
    the replay.
    """
    disagreements: tuple[Disagreement, ...] = ()
    not_compared: tuple[SkippedPod, ...] = ()
    """Pending pods whose message cannot be compared."""
    placed: int = 0
    """Number of scheduled pods that were checked to see if they still fit their node."""
    drifted: tuple[Drift, ...] = ()
    not_checked: tuple[SkippedPod, ...] = ()
    """Pods that could not be checked against their own node."""
    not_modelled: tuple[str, ...] = ()
    """Scheduler plugins and features that affect the pods but are not simulated by kschedx."""
    notes: tuple[str, ...] = ()

    @published
    def finding(self) -> bool:
        """Whether any replayed message differs from the one that the cluster's scheduler recorded.

        Scheduled pods that no longer fit their node do not make this true. They only show that the
        cluster has changed.
        """
        return bool(self.disagreements)

    @published
    def message(self) -> str:
        """One sentence that says how many messages agree."""
        agreeing = self.pending.get(AgreementStatus.AGREES, 0)
        compared = agreeing + self.pending.get(AgreementStatus.DIFFERS, 0)
        if not compared and self.not_compared:
            return "No Pending pod could be compared with its scheduler's message"
        if not compared:
            return "No Pending pod has a message to compare with"
        pods = f"{agreeing} of {format_count(compared, 'Pending pod')}"
        return f"Same message as the cluster's scheduler for {pods} ({agreeing / compared:.1%})"

    @published
    def drift_message(self) -> str:
        """One sentence that says how many pods no longer fit their node."""
        if not self.placed:
            return "Drift: no pod was checked against its node"
        if not self.drifted:
            return f"Drift: none, {format_count(self.placed, 'pod')} checked"
        verb = inflect(len(self.drifted), "fits its node", "fit their node")
        pods = f"{len(self.drifted)} of {format_count(self.placed, 'pod')}"
        return f"Drift: {pods} no longer {verb}"

    def skipped_pending_paragraphs(self) -> Iterator[Paragraph]:
        """Yield paragraphs on Pending pods whose message is missing or cannot be compared."""
        unrecorded_count = self.pending.get(AgreementStatus.NONE_RECORDED, 0)
        if unrecorded_count:
            yield (
                "No message",
                f"{format_count(unrecorded_count, 'Pending pod')} without a recorded message",
            )
        for reason, count in _count_reasons(self.not_compared):
            yield "Not compared", f"{format_count(count, 'Pending pod')}: {reason}"

    def skipped_placed_paragraphs(self) -> Iterator[Paragraph]:
        """Yield paragraphs on the scheduled pods that could not be checked against their node.

        Further paragraphs list the plugins that are not replayed, and the report's notes.
        """
        for reason, count in _count_reasons(self.not_checked):
            yield "Not checked", f"{format_count(count, 'pod')}: {reason}"
        if self.not_modelled:
            yield "Not replayed", ", ".join(self.not_modelled)
        for note in self.notes:
            yield "Note", note


def _count_reasons(skipped: Sequence[SkippedPod]) -> list[tuple[str, int]]:
    """Return the most common reasons why pods were skipped, each with its number of pods."""
    shared_counts = Counter(pod.shared_reason for pod in skipped if pod.shared_reason)
    counts = Counter[str]()
    for pod in skipped:
        # A reason that only one pod has keeps the more specific message.
        is_shared = shared_counts[pod.shared_reason] > 1
        counts[pod.shared_reason if is_shared else pod.message] += 1
    return sorted(counts.items(), key=lambda item: (-item[1], item[0]))[:_MAX_REASONS]
