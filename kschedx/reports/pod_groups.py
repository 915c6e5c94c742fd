"""The reports of `kschedx why` for a PodGroup or a queue."""

from kschedx.api.published import Hidden, published
from kschedx.api.words import agree, format_count
from kschedx.cluster.units import Unit
from kschedx.explain.gangs import GroupExplanation
from kschedx.fixes.fix import Fix, Fixes, fix_by_number
from kschedx.reports.queues import QueueRow
from kschedx.reports.report import Report


class BatchReport(Report, kw_only=True):
    """Base class of the reports on one scheduling cycle of a batch scheduler, such as Volcano."""

    gaps: Hidden[tuple[str, ...]] = ()
    """Warnings about what the replay assumes or does not simulate, if it could matter."""

    @property
    def footer(self) -> str:
        return f"Replayed with {self.scheduler_name}."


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
    def story(self) -> tuple[str, ...]:
        """Sentences that explain why the PodGroup waits, in more detail than the headline."""
        return tuple(self.group.story())

    @published
    def outlook(self) -> tuple[str, ...]:
        """Sentences on whether the PodGroup will start by waiting or by evicting other pods."""
        return tuple(self.group.outlook())

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report, which is the case if the PodGroup is blocked."""
        return self.group.state.finding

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
        waits = f"{format_count(count, 'PodGroup')} {agree(count, 'waits', 'wait')}"
        waits = waits if count else "no PodGroup waits"
        reasons = {group.reason for group in self.groups}
        name = self.queue.name
        if self.queue.state != "Open":
            return f"Queue {name} is {self.queue.state or 'not open'}, and {waits} in it."
        if len(reasons) == 1:
            waits = agree(count, f"PodGroup {self.groups[0].name} waits", waits)
            return f"In queue {name}, {waits}: {self.groups[0].reason_in_queue}."
        return f"In queue {name}, {waits}{f', for {len(reasons)} reasons' if reasons else ''}."

    @published
    def story(self) -> tuple[str, ...]:
        """Sentences on how much of its share the queue uses, and on its running PodGroups."""
        running = self.queue.running
        runs = f"The queue runs {format_count(running, 'PodGroup') if running else 'no PodGroup'}"
        shares = [
            (resource.allocated / resource.deserved, name, resource.allocated, resource.deserved)
            for name, resource in self.queue.resources.items()
            if resource.deserved
        ]
        if not shares:
            return (f"{runs}.",)
        _, name, has, deserved = max(shares)
        unit = Unit.of(name, deserved, [has])
        return (
            f"{runs}, and uses {unit.number(has)} of its fair share of {unit.amount(deserved)}.",
        )

    @published
    def outlook(self) -> tuple[str, ...]:
        """Sentences that say whether waiting or evictions will let the queue's PodGroups start.

        Empty if the answer is not the same for all of them.
        """
        outlooks = {tuple(group.outlook()) for group in self.groups}
        return outlooks.pop() if len(outlooks) == 1 else ()

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report, meaning that a PodGroup in the queue is blocked."""
        return any(group.state.finding for group in self.groups)

    def fix(self, number: int) -> Fix:
        """Always raise KschedxError, because fixes exist only for a single PodGroup."""
        return fix_by_number((), number)
