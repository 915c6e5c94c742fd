"""The report of `kschedx watch`, which keeps track of the workloads whose pods do not run.

A report describes one moment. `WatchReport.changes_since` compares two of them, and gives one line
for each workload that has changed, such as "shop Deployment/web: No pod is Pending.".
"""

from collections.abc import Iterator

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect


class PendingWorkload(Record, kw_only=True):
    """A workload's pods that are Pending for the same kind of cause."""

    namespace: str
    workload: str
    """The topmost controller, such as "Deployment/web"; empty for pods without one."""
    cause: str
    """The code of the most important cause."""
    pods: int
    preemption_helps: int | None
    """Number of these pods that preemption would help; None if unknown."""
    new_node_helps: int | None
    """Number of these pods that one more node would help; None if unknown.

    A pod counts if the autoscaler would add a node for it. It also counts if it would fit a copy of
    an existing node.
    """
    seconds: int
    """Age of the oldest of these pods, in seconds."""
    reason: str
    """The cause in words, as in the overview of `why`."""

    @property
    def name(self) -> str:
        return f"{self.namespace} {self.workload or 'pods without a controller'}"

    @property
    def state(self) -> tuple[str, int, int | None, int | None]:
        """The values that are compared to detect a change between two reports."""
        return self.cause, self.pods, self.preemption_helps, self.new_node_helps

    @property
    def message(self) -> str:
        """One or two sentences on why the pods are Pending and on what would help."""
        verb = inflect(self.pods, "is", "are")
        text = f"{format_count(self.pods, 'pod')} {verb} Pending: {self.reason}."
        if self.preemption_helps:
            return f"{text} Preemption makes room{self._for_how_many(self.preemption_helps)}."
        if self.new_node_helps:
            return f"{text} One more node would help{self._for_how_many(self.new_node_helps)}."
        return text

    def _for_how_many(self, helped_count: int) -> str:
        """Return words such as " for 2 of them"; empty if all of the pods are helped."""
        return "" if helped_count == self.pods else f" for {helped_count} of them"


class FaultyWorkload(Record):
    """A workload whose pods are not created, or that is stuck."""

    namespace: str
    workload: str
    cause: str
    """The code of the workload's diagnosis."""
    pods: int
    """Number of pods that the workload lacks; 0 if it is stuck although it lacks none."""
    reason: str

    @property
    def name(self) -> str:
        return f"{self.namespace} {self.workload}"

    @property
    def state(self) -> tuple[str, int]:
        """The values that are compared to detect a change between two reports."""
        return self.cause, self.pods

    @property
    def message(self) -> str:
        if not self.pods:
            return f"It is stuck: {self.reason}."
        verb = inflect(self.pods, "is", "are")
        return f"{format_count(self.pods, 'pod')} {verb} not created: {self.reason}."


class WatchReport(Record):
    """All Pending pods and faulty workloads at one point in time."""

    workloads: tuple[PendingWorkload, ...] = ()
    """The workloads with Pending pods, sorted by name and cause."""
    faulty: tuple[FaultyWorkload, ...] = ()

    def changes_since(self, before: WatchReport) -> Iterator[str]:
        """Yield one line for each workload whose Pending or missing pods have changed."""
        old_by_name = before.by_name()
        new_by_name = self.by_name()
        for name in sorted({*old_by_name, *new_by_name}):
            old_entries = old_by_name.get(name, [])
            new_entries = new_by_name.get(name, [])
            if [entry.state for entry in new_entries] == [entry.state for entry in old_entries]:
                continue
            if new_entries:
                yield f"{name}: {' '.join(entry.message for entry in new_entries)}"
            elif any(isinstance(entry, FaultyWorkload) for entry in old_entries):
                yield f"{name}: No pod is Pending, and no other fault shows now."
            else:
                yield f"{name}: No pod is Pending."

    def by_name(self) -> dict[str, list[PendingWorkload | FaultyWorkload]]:
        """Group the entries by workload name. A workload has one entry for each cause."""
        entries_by_name: dict[str, list[PendingWorkload | FaultyWorkload]] = {}
        for entries in (self.workloads, self.faulty):
            for entry in entries:
                entries_by_name.setdefault(entry.name, []).append(entry)
        return entries_by_name
