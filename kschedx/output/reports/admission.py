"""The part of a report that explains why a job waits for Kueue.

"Admission" is Kueue's decision that a job gets quota and may start. A "Workload" with a capital W
is Kueue's object for such a job, and a "workload" is its owner, such as "Job ml/train". The fields
and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from kschedx.advice.fixes import Fixes
from kschedx.base.record import Record
from kschedx.base.words import as_sentence_keeping_names, as_sentence_unless_ended
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.rows.row import Label


class QuotaHolder(Record):
    """A workload that holds quota of Kueue."""

    name: str
    """The owner of the Workload, such as "Job ml/train"."""
    workload: str
    """Kueue's Workload, as "namespace/name"."""
    cluster_queue: str
    priority: int
    owner: Hidden[Owner]
    """The owner of the Workload, of which `name` is the text form."""


class AdmissionExplanation(Record):
    """The explanation of why Kueue does not admit a workload, or why its pods get no node.

    In an overview, workloads with the same cause share the explanation of the first.
    """

    workloads: tuple[str, ...]
    """The owners of the Workloads, such as "Job ml/train"."""
    pod_count: int
    """Number of pods that wait, whether they exist yet or not."""
    diagnosis: ReportedDiagnosis
    target: Hidden[str]
    """The name to pass to `kschedx why` for a full explanation."""
    owners: Hidden[tuple[Owner, ...]] = ()
    """The owners of the Workloads, of which `workloads` is the text form."""
    subject: Hidden[str] = ""
    """The subject of `message`, such as "a pod of Job ml/a"; if empty, it is `workloads[0]`."""
    reason_continues_state: Hidden[bool] = False
    """Whether `message` joins the state and the reason without a colon."""
    finding: bool = True
    """Whether something blocks the workload."""
    workload: str = ""
    """Kueue's Workload as "namespace/name"; empty if there is none."""
    local_queue: str = ""
    cluster_queue: str = ""
    has_quota: bool = False
    """Whether Kueue has reserved quota for the workload."""
    place: int | None = None
    """The workload's position in the ClusterQueue, counted from 1; null if it is not in line."""
    holders: tuple[QuotaHolder, ...] = ()
    """The workloads that hold the quota which this workload lacks: the 20 largest at most."""
    evicts: tuple[QuotaHolder, ...] = ()
    """The workloads that Kueue evicts to make room for this workload."""
    fits_nodes: bool | None = None
    """Whether all pods fit the nodes, with the selectors and tolerations of their flavors.

    Pods that have to leave before the workload gets quota count as gone. Null if this was not
    checked.
    """
    was_scheduler_replayed: Hidden[bool] = False
    """Whether the scheduler was replayed, for the workload or for its fixes."""
    replayed_with: str = ""
    """The version of Kueue that was replayed; empty if the admission was not replayed."""
    recorded_message: str = ""
    """The message of the Workload's condition QuotaReserved, which may be outdated."""
    fixes: Fixes | None = None
    """The changes that would let the workload start; null if no search for fixes was made."""

    @published
    def message(self) -> str:
        """The headline: the workload's state and its cause, in one sentence."""
        state = self.diagnosis.state
        reason = self.diagnosis.reason
        separator = " " if self.reason_continues_state else ": "
        return as_sentence_keeping_names(
            f"{self.subject or self.workloads[0]} {state}{separator}{reason}"
        )

    @published
    def caveats(self) -> tuple[str, ...]:
        """Sentences on what was not checked: the Unsure rows of the diagnosis."""
        rows = self.diagnosis.rows
        return tuple(
            as_sentence_unless_ended(row.text) for row in rows if row.label is Label.UNSURE
        )

    @property
    def detail_paragraphs(self) -> tuple[tuple[str, str], ...]:
        """The (heading, text) pairs that --details adds: Kueue's objects and its own message."""
        paragraphs = (
            ("Workload", self.workload),
            ("LocalQueue", self.local_queue),
            ("ClusterQueue", self.cluster_queue),
            *(
                ("Holders", f"{holder.name} (priority {holder.priority})")
                for holder in self.holders
            ),
            ("Recorded", self.recorded_message),
        )
        return tuple((heading, text) for heading, text in paragraphs if text)
