"""The parts of the report of `kschedx preempt` that describe the victims of a preemption.

`EvictedPod` says what would become of one victim. `HigherPriority` says whom the pod would evict if
its priority were raised. `RecordedVictim` is about a preemption that has already happened. The
fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from kschedx.base.record import Record
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.forecasts.higher_priority import describe_class
from kschedx.model.cluster.wording.references import ObjectName, PodReference
from kschedx.model.cluster.wording.statements import Origin
from kschedx.output.markers import Hidden, NodeNames, published
from kschedx.replay.simulate.outcome import Outcome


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
    """For the pod of a Job, how long it has run, as its replacement starts over; otherwise 0."""

    @published
    def message(self) -> str:
        """One sentence that says whether and where the pod is recreated."""
        if not self.recreated:
            return f"{self.pod.key} has no controller and is not recreated"
        name = f"{self.pod.key} ({self.pod.owner})"
        if self.nodes:
            return f"{name} is recreated and fits {join_names(self.nodes, 'or')}"
        return f"{name} is recreated and stays Pending: {self.scheduler_message}"


class HigherPriority(Record):
    """The lowest priority with which all waiting pods of a workload would get a node.

    If no priority helps them all, it is the lowest that helps the pod that was asked about.
    """

    priority_class: str
    """The name of the PriorityClass; empty if a new one has to be created."""
    priority: int
    node: str
    """The node that the scheduler would then nominate, or one of several that tie."""
    evicted: tuple[EvictedPod, ...]
    """The victims of the pod that was asked about. `outcome` has those of the whole workload."""
    budgets_violated: tuple[str, ...]
    higher_classes: tuple[str, ...]
    """The next few PriorityClasses, with which the pod would preempt too."""
    outcome: Outcome | None = None
    """How far the pod's whole workload gets with this priority; null if that was not simulated."""

    @property
    def priority_text(self) -> str:
        """The priority as text, such as "PriorityClass standard (1000)"."""
        return describe_class(self.priority_class, self.priority)


class RecordedVictim(Record):
    """A workload that has lost pods to a preemption, as the scheduler's events record it."""

    workload: ObjectName
    preempted_count: int
    """The number of the workload's pods that were preempted."""
    time: str
    """The time of the last event that records a preemption; empty if the event has no time."""
    pending_count: int
    """The number of the workload's pods that wait for a node now."""
    source: Hidden[Origin | None] = None
    """The object and field in which the cluster records the preemption."""

    @published
    def message(self) -> str:
        """One sentence on the loss, and on whether the workload still lacks a node."""
        lost = f"{self.workload} lost {format_count(self.preempted_count, 'pod')}"
        if not self.pending_count:
            return f"{lost}, and has no Pending pod now"
        return f"{lost}, and has {format_count(self.pending_count, 'Pending pod')}"
