"""What becomes of the pods that a preemption evicts, at the pod's priority or at a higher one."""

from typing import Self

from kschedx.api.published import NodeNames, published
from kschedx.api.record import Record
from kschedx.api.words import agree, join_names
from kschedx.cluster.clock import format_roughly
from kschedx.cluster.names import relative_name
from kschedx.cluster.references import ObjectName, PodReference
from kschedx.simulate.outcome import BARE_POD, Evictions, Outcome


class EvictedPod(Record):
    """A victim of preemption, and what happens to it after its eviction."""

    pod: PodReference
    recreated: bool
    """Whether a controller recreates the pod."""
    nodes: NodeNames = ()
    """The node on which the replacement pod would be scheduled.

    Several nodes are listed if they tie for the best score.
    """
    scheduler_message: str = ""
    """The scheduler's own message if the replacement fits no node."""
    lost_work_seconds: int = 0
    """How long the pod has run if it is a Job's, whose replacement starts again; otherwise 0."""

    @published
    def message(self) -> str:
        """One sentence that says whether and where the pod is recreated."""
        if not self.recreated:
            return f"{self.pod.key} has no controller and is not recreated"
        name = f"{self.pod.key} ({self.pod.owner})"
        if self.nodes:
            return f"{name} is recreated and fits {join_names(self.nodes, 'or')}"
        return f"{name} is recreated and stays Pending: {self.scheduler_message}"


class VictimRow(Record):
    """A row in the table of victims: the pods that one workload loses."""

    priority: int
    pods: str
    """Words such as "4 of the 6 pods of Deployment web", or the name of a single pod."""
    fate: str
    count: int
    lost: int
    """The number of the pods that are not known to run again."""

    @classmethod
    def of(cls, lost: Evictions, work_seconds: int, preempting: ObjectName) -> Self:
        """Return the row for a workload. `work_seconds` is the most that one of its pods loses."""
        namespace = preempting.namespace
        count, owner = len(lost.pods), lost.workload
        name = f"{owner.kind} {relative_name(f'{owner.namespace}/{owner.name}', namespace)}"
        share = agree(count - 1, "both", f"all {count}") if count == lost.of else ""
        pods = f"{share or f'{count} of the {lost.of}'} pods of {name}"
        pods = agree(count, relative_name(lost.pods[0], namespace), pods)
        fate = _fate(count, lost.returning, work_seconds, is_bare=owner.kind == BARE_POD)
        if owner == preempting and lost.returning == count:
            fate = "would be replaced by its new pods"
        return cls(lost.priority, pods, fate, count, count - (lost.returning or 0))

    @classmethod
    def of_dry_run(cls, victim: EvictedPod, namespace: str) -> Self:
        returning, name = int(bool(victim.nodes)), relative_name(victim.pod.key, namespace)
        fate = _fate(1, returning, victim.lost_work_seconds, is_bare=not victim.recreated)
        return cls(victim.pod.priority, name, fate, 1, 1 - returning)


def _fate(count: int, returning: int | None, work_seconds: int, *, is_bare: bool) -> str:
    if is_bare:
        return "has no controller and would not come back"
    then = "may not come back"
    if returning == count:
        then = f"would get {agree(count, 'another node', 'other nodes')}"
    elif returning is not None:
        then = f"{f'{count - returning} ' if returning else ''}would stay Pending"
    work = f"{agree(count, 'loses', 'lose up to')} {format_roughly(work_seconds)} of work"
    return f"{work}, and {then}" if work_seconds else then


class HigherPriority(Record):
    """The lowest priority that helps all waiting pods of a workload, or else the one pod."""

    priority_class: str
    """The name of the PriorityClass; empty if none exists that is high enough."""
    priority: int
    node: str
    """The node that the scheduler would then nominate, or one of several that tie."""
    evicted: tuple[EvictedPod, ...]
    """The victims of the one pod. `outcome` has those of all."""
    budgets_violated: tuple[str, ...]
    higher_classes: tuple[str, ...]
    """The next few PriorityClasses, with which the pod would preempt too."""
    outcome: Outcome | None = None
    """How far the pod's whole workload gets with this priority; null if that was not simulated."""

    @property
    def words(self) -> str:
        """The priority as in "With standard (1000) it would"."""
        if self.priority_class:
            return f"{self.priority_class} ({self.priority})"
        return f"a new PriorityClass of value {self.priority}"
