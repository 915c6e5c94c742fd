"""Chooses a higher priority for a pod's workload, and replays the pod as if it had that."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import recreated
from kschedx.model.cluster.ownership import (
    ends_by_itself,
    is_one_per_node,
    owner_of,
    pods_in_namespace,
    pods_of,
    template_owner,
)
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt, PreemptionCandidate
from kschedx.replay.engine.scheduler import Scheduler

_MAX_PRIORITIES: Final = 20
MAX_USER_PRIORITY: Final = 1_000_000_000
"""Maximum value of a user-defined PriorityClass. Higher values are reserved for the system."""


def describe_class(name: str, value: int) -> str:
    """Return words such as "PriorityClass high (1000)". Without a name, the class is new."""
    return f"PriorityClass {name} ({value})" if name else f"a new PriorityClass of value {value}"


class Priority(Record):
    """A priority that a pod could have, and its class."""

    priority: int
    priority_class: str
    """An existing PriorityClass with this priority; empty if a new one has to be created."""

    @property
    def class_name(self) -> str:
        return self.priority_class or f"priority-{self.priority}"

    @property
    def class_words(self) -> str:
        """The PriorityClass in words, such as "PriorityClass high (1000)"."""
        return describe_class(self.priority_class, self.priority)

    def with_class(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster in which the PriorityClass exists."""
        if self.priority_class:
            return cluster
        metadata = ObjectMeta(name=self.class_name, uid=self.class_name)
        return cluster.with_objects([PriorityClass(metadata=metadata, value=self.priority)])


HelpfulPriority = tuple[Priority, PreemptionCandidate]
"""A priority with which a pod preempts, and where it does."""


class PriorityReplay(Record):
    """A pod without a node, and its cluster."""

    pod: Pod
    cluster: ClusterView
    scheduler: Scheduler

    def attempt(self, higher: Priority) -> Attempt:
        """Replay the pod as if it had been created with a priority."""
        new = recreated(self.pod, self.cluster.snapshot)
        cluster = higher.with_class(self.cluster)
        policy = cluster.snapshot.all(PriorityClass)[higher.class_name].preemption_policy
        changed = new.as_replacement().with_spec(
            priority=higher.priority,
            priority_class_name=higher.class_name,
            preemption_policy=policy,
        )
        changed = replace(changed, metadata=new.metadata)
        cluster = cluster.with_objects(
            [p.with_spec(priority=higher.priority) for p in self._peers()]
        )
        return self.scheduler.attempt(cluster.view(changed), cluster)

    def _peers(self) -> Iterator[Pod]:
        """Yield the placed pods that get the priority too. Those of an old revision keep theirs."""
        owner = template_owner(self.pod, self.cluster.snapshot)
        for each in pods_of(self.cluster.snapshot, owner) if isinstance(owner, Workload) else ():
            is_peer = owner_of(each.metadata) == owner_of(self.pod.metadata)
            if is_peer and each.spec.node_name and each.key != self.pod.key:
                yield each

    def above(self, attempt: Attempt, usable: Sequence[str]) -> list[Priority]:
        """Return the priorities to try above that of an attempt: the next ones, and the highest."""
        priorities = list(higher_priorities(attempt.pod, self.cluster, usable))
        return [*priorities[:_MAX_PRIORITIES], *priorities[_MAX_PRIORITIES:][-1:]]

    def lowest(self, priorities: Sequence[Priority]) -> HelpfulPriority | None:
        """Return the first priority with which the pod preempts, and where it does."""
        # If the highest does not help, those in between need no replay.
        for higher in (*priorities[:1], *priorities[1:][-1:]):
            if (chosen := chosen_in(self.attempt(higher))) is not None:
                lower = priorities[1:-1] if higher is not priorities[0] else ()
                found = ((each, chosen_in(self.attempt(each))) for each in lower)
                return next(((each, at) for each, at in found if at), (higher, chosen))
        return None


def chosen_in(attempt: Attempt) -> PreemptionCandidate | None:
    """Return the node that the dry run of preemption chooses; None if it finds none."""
    preemption = attempt.preemption
    return preemption.candidates[preemption.best[0]] if preemption and preemption.best else None


def priority_for(pod: Pod, least: int, snapshot: Snapshot) -> Priority:
    """Choose the PriorityClass that gives `pod` a priority of at least `least`.

    That is the lowest class of the pod's peers that is high enough, or else a new one. A class that
    only others use, or nobody, was made for a purpose that the objects do not show.
    """
    classes = snapshot.all(PriorityClass)
    of_peers = [classes[name] for name in _classes_of_peers(pod, snapshot) if name in classes]
    enough = [item for item in of_peers if _preempts(item) and item.value >= least]
    if enough:
        lowest = min(enough, key=lambda item: (item.value, item.name))
        return Priority(lowest.value, lowest.name)

    # An earlier fix may have created a class of that name, and `kubectl create` would then fail.
    new = Priority(least, "")
    while (namesake := classes.get(new.class_name)) is not None:
        if namesake.value == new.priority and _preempts(namesake):
            return Priority(namesake.value, namesake.name)
        new = Priority(new.priority + 1, "")
    return new


def _preempts(item: PriorityClass) -> bool:
    """Return whether any workload may use the class, and its pods may then preempt."""
    return not item.name.startswith("system-") and item.preemption_policy != PREEMPT_NEVER


def _classes_of_peers(pod: Pod, snapshot: Snapshot) -> set[str]:
    """Return the names of the classes that the peers of `pod` use.

    The peers of a Job are the Jobs of its namespace, and those of a service are the other services
    there. The DaemonSets of all namespaces are peers of each other.
    """
    if is_one_per_node(pod):
        peers = [other for other in snapshot.all(Pod).values() if is_one_per_node(other)]
    else:
        neighbours = pods_in_namespace(snapshot, pod.namespace)
        peers = [
            other
            for other in neighbours
            if ends_by_itself(other) == ends_by_itself(pod) and not is_one_per_node(other)
        ]
    return {peer.spec.priority_class_name for peer in peers}


def higher_priorities(
    pod: PodView, cluster: ClusterView, nodes: Iterable[str]
) -> Iterator[Priority]:
    """Yield the priorities that let the pod evict more pods from these nodes, lowest first."""
    running = {each.priority for name in nodes for each in cluster.nodes[name].pods}
    may_preempt = pod.pod.spec.preemption_policy != PREEMPT_NEVER
    reached = pod.priority if may_preempt else None
    for value in sorted(running):
        is_outranked = reached is not None and value < reached
        if value < MAX_USER_PRIORITY and not is_outranked:
            higher = priority_for(pod.pod, max(value + 1, pod.priority), cluster.snapshot)
            reached = higher.priority
            yield higher
