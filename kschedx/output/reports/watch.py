"""The report of `kschedx watch`, which lists the workloads that have Pending pods."""

from __future__ import annotations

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
            return f"{text} Preemption makes room{self._of(self.preemption_helps)}."
        if self.new_node_helps:
            return f"{text} One more node would help{self._of(self.new_node_helps)}."
        return text

    def _of(self, helped: int) -> str:
        return "" if helped == self.pods else f" for {helped} of them"


class FaultyWorkload(Record):
    """A workload whose pods are not created, or that is stuck."""

    namespace: str
    workload: str
    cause: str
    """The code of its diagnosis."""
    pods: int
    """Number of pods that it lacks; 0 if it is stuck although it lacks none."""
    reason: str

    @property
    def name(self) -> str:
        return f"{self.namespace} {self.workload}"

    @property
    def state(self) -> tuple[str, int]:
        return self.cause, self.pods

    @property
    def message(self) -> str:
        pods = f"{format_count(self.pods, 'pod')} {inflect(self.pods, 'is', 'are')}"
        return f"{f'{pods} not created' if self.pods else 'It is stuck'}: {self.reason}."


class WatchReport(Record):
    """All Pending pods and faulty workloads at one point in time."""

    workloads: tuple[PendingWorkload, ...] = ()
    """The workloads with Pending pods, sorted by name and cause."""
    faulty: tuple[FaultyWorkload, ...] = ()

    def changes_since(self, before: WatchReport) -> Iterator[str]:
        """Yield one line for each workload whose Pending or missing pods have changed."""
        old = before.by_name()
        new = self.by_name()
        for name in sorted({*old, *new}):
            now = new.get(name, ())
            if [each.state for each in now] == [each.state for each in old.get(name, ())]:
                continue
            was_faulty = any(isinstance(each, FaultyWorkload) for each in old.get(name, ()))
            solved = f"No pod is Pending{', and no other fault shows now' if was_faulty else ''}."
            yield f"{name}: {' '.join(each.message for each in now) or solved}"

    def by_name(self) -> dict[str, list[PendingWorkload | FaultyWorkload]]:
        """Group the entries by workload name. A workload has one entry for each cause."""
        found: dict[str, list[PendingWorkload | FaultyWorkload]] = {}
        for entries in (self.workloads, self.faulty):
            for each in entries:
                found.setdefault(each.name, []).append(each)
        return found
