"""The reports of `kschedx why` for a PodGroup or a queue."""

from __future__ import annotations

from kschedx.api.published import published
from kschedx.api.quantity import show_each
from kschedx.api.words import format_count
from kschedx.explain.pod_group import GroupExplanation
from kschedx.fixes.fix import Fix, Fixes, fix_by_number
from kschedx.reports.queues import QueueRow
from kschedx.reports.report import Report


class PodGroupReport(Report, kw_only=True):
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
    def finding(self) -> bool:
        """Whether there is a problem to report, which is the case if the PodGroup is blocked."""
        return self.group.state.finding

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes.items if self.fixes is not None else (), number)


class QueueReport(Report, kw_only=True):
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
        waits = f"{format_count(len(self.groups), 'PodGroup')} {_wait(len(self.groups))}"
        if self.queue.state != "Open":
            return f"Queue {self.queue.name} is {self.queue.state or 'not open'}: {waits}"
        fullest = max(
            (
                (own.allocated / own.deserved, name)
                for name, own in self.queue.resources.items()
                if own.deserved
            ),
            default=None,
        )
        if fullest is None:
            return f"Queue {self.queue.name}: {waits}"
        name = fullest[1]
        own = self.queue.resources[name]
        has, deserves = show_each(name, own.allocated, own.deserved or 0)
        return f"Queue {self.queue.name} has {has} of the {deserves} {name} it deserves; {waits}"

    @published
    def finding(self) -> bool:
        """Whether there is a problem to report, meaning that a PodGroup in the queue is blocked."""
        return any(group.state.finding for group in self.groups)

    def fix(self, number: int) -> Fix:
        """Always raise KschedxError, because fixes exist only for a single PodGroup."""
        return fix_by_number((), number)


def _wait(count: int) -> str:
    return "waits" if count == 1 else "wait"
