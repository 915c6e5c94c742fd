"""The reports of `kschedx why` about a PodGroup, or about a queue of Volcano.

A PodGroup is a set of pods that a batch scheduler starts together or not at all. The answer comes
from "replaying" that scheduler, which means computing what it would decide now. A "row" is one
labelled fact of the answer, such as "Needs: 2 cpu". The fields and `@published` properties appear
in JSON, except for the `Hidden` fields.
"""

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes, fix_by_number
from kschedx.base.words import format_count, inflect
from kschedx.diagnosis.gangs import GroupExplanation
from kschedx.model.cluster.wording.units import Unit
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.queues import QueueRow
from kschedx.output.reports.report import Report
from kschedx.rows.row import Label, Row, in_label_order


class BatchReport(Report, kw_only=True):
    """Base class of the reports on one scheduling cycle of a batch scheduler, such as Volcano."""

    gaps: Hidden[tuple[Row, ...]] = ()
    """Rows with the label Unsure, on what the replay assumes or does not simulate."""

    @property
    def footer_sentences(self) -> tuple[str, ...]:
        """Sentences for the footer of --details: the scheduler, and searches that stopped early."""
        return f"Replayed with {self.scheduler_name}.", *self.limits


class PodGroupReport(BatchReport, kw_only=True):
    """An explanation of why a PodGroup waits, or of what the scheduler does with it next."""

    group: GroupExplanation
    queue: QueueRow | None
    """The PodGroup's queue; null if that queue does not exist."""
    fixes: Fixes | None = None
    """The fixes for the PodGroup; null if there was no search for fixes."""
    notes: tuple[str, ...] = ()

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        return self.group.message

    @published
    def rows(self) -> tuple[Row, ...]:
        """The facts that decide: what the PodGroup needs, and what its queue or the nodes have."""
        return in_label_order((*self.group.rows, *self.gaps))

    @published
    def outlook(self) -> tuple[str, ...]:
        """A sentence on what happens if nobody acts; empty if that is not known."""
        return (self.group.outlook.text,) if self.group.outlook else ()

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report, which is the case if the PodGroup is blocked."""
        return self.group.is_blocked

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes.items if self.fixes is not None else (), number)


class QueueReport(BatchReport, kw_only=True):
    """A report on one Volcano queue.

    It has the queue's share of the cluster's resources, its usage, and the PodGroups that wait in
    it.
    """

    queue: QueueRow
    groups: tuple[GroupExplanation, ...]
    """The PodGroups that wait in the queue."""
    notes: tuple[str, ...] = ()

    @published
    def message(self) -> str:
        """The answer in one sentence."""
        count = len(self.groups)
        name = self.queue.name
        if count:
            groups_wait = f"{format_count(count, 'PodGroup')} {inflect(count, 'waits', 'wait')}"
        else:
            groups_wait = "no PodGroup waits"
        if self.queue.state != "Open":
            return f"Queue {name} is {self.queue.state or 'not open'}, and {groups_wait} in it."
        if self.reason:
            if count == 1:
                groups_wait = f"PodGroup {self.groups[0].name} waits"
            return f"In queue {name}, {groups_wait}: {self.reason}."
        if count:
            return f"In queue {name}, {groups_wait}, for different reasons."
        return f"In queue {name}, {groups_wait}."

    @property
    def reason(self) -> str:
        """The reason that all waiting PodGroups share.

        It is empty if they have no common reason, or if the queue is not open.
        """
        reasons = {group.reason_in_queue for group in self.groups}
        return reasons.pop() if len(reasons) == 1 and self.queue.state == "Open" else ""

    @published
    def rows(self) -> tuple[Row, ...]:
        """How much of its share the queue uses, or else the rows of its only waiting PodGroup."""
        rows = self.groups[0].rows if len(self.groups) == 1 else (self._usage_row,)
        return in_label_order((*rows, *self.gaps))

    @property
    def _usage_row(self) -> Row:
        """The row on the resource of which the queue uses the largest part of its fair share."""
        running = format_count(self.queue.running, "PodGroup")
        shares = [
            (resource.allocated / resource.deserved, name, resource.allocated, resource.deserved)
            for name, resource in self.queue.resources.items()
            if resource.deserved
        ]
        if not shares:
            return Row(Label.QUOTA, f"the queue runs {running}")
        _, name, allocated, deserved = max(shares)
        unit = Unit.of(name, deserved, [allocated])
        return Row(
            Label.QUOTA,
            f"the queue uses {unit.format_number(allocated)} of its fair share of "
            f"{unit.format_with_noun(deserved)}, and runs {running}",
        )

    @published
    def outlook(self) -> tuple[str, ...]:
        """A sentence on what happens if nobody acts; empty unless all PodGroups have the same."""
        outlooks = {group.outlook for group in self.groups}
        if len(outlooks) != 1:
            return ()
        shared_outlook = outlooks.pop()
        return (shared_outlook.text,) if shared_outlook else ()

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report, meaning that a PodGroup in the queue is blocked."""
        return any(group.is_blocked for group in self.groups)

    def fix(self, number: int) -> Fix:
        """Always raise KschedxError, because fixes exist only for a single PodGroup."""
        return fix_by_number((), number)
