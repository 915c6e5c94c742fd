"""Finds out which higher priority would let a Pending pod preempt other pods.

The priorities worth trying are those just above the priorities of the running pods.
`PriorityReplay` tests each by *replaying* the scheduler: it computes what the real one would decide
if the pod's workload had that priority.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PREEMPT_NEVER, PriorityClass
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import recreated_pod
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
"""The number of priorities to try from the lowest upwards, besides the highest."""
MAX_USER_PRIORITY: Final = 1_000_000_000
"""Maximum value of a user-defined PriorityClass. Higher values are reserved for the system."""


def describe_class(name: str, value: int) -> str:
    """Return words such as "PriorityClass high (1000)". An empty name stands for a new class."""
    return f"PriorityClass {name} ({value})" if name else f"a new PriorityClass of value {value}"


class Priority(Record):
    """A priority that a pod could have, and its class."""

    priority: int
    priority_class: str
    """An existing PriorityClass with this priority; empty if a new one has to be created."""

    @property
    def class_name(self) -> str:
        """The name of the existing PriorityClass, or the name for a new one."""
        return self.priority_class or f"priority-{self.priority}"

    @property
    def class_words(self) -> str:
        """The PriorityClass in words, such as "PriorityClass high (1000)"."""
        return describe_class(self.priority_class, self.priority)

    def with_class(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster with the PriorityClass added, unless it exists already."""
        if self.priority_class:
            return cluster
        metadata = ObjectMeta(name=self.class_name, uid=self.class_name)
        return cluster.with_objects([PriorityClass(metadata=metadata, value=self.priority)])


HelpfulPriority = tuple[Priority, PreemptionCandidate]
"""A priority with which a pod preempts, and the node and victims of that preemption."""


class PriorityReplay(Record):
    """Replays the scheduler for a pod without a node, as if the pod had another priority."""

    pod: Pod
    cluster: ClusterView
    scheduler: Scheduler

    def attempt(self, higher: Priority) -> Attempt:
        """Replay the pod as if it had been created with the `higher` priority."""
        new_pod = recreated_pod(self.pod, self.cluster.snapshot)
        cluster = higher.with_class(self.cluster)
        policy = cluster.snapshot.all(PriorityClass)[higher.class_name].preemption_policy
        raised_pod = new_pod.as_replacement().with_spec(
            priority=higher.priority,
            priority_class_name=higher.class_name,
            preemption_policy=policy,
        )
        raised_pod = replace(raised_pod, metadata=new_pod.metadata)
        # The other replicas get the priority too. Otherwise the pod could preempt them.
        cluster = cluster.with_objects(
            [replica.with_spec(priority=higher.priority) for replica in self._placed_replicas()]
        )
        return self.scheduler.attempt(cluster.view(raised_pod), cluster)

    def _placed_replicas(self) -> Iterator[Pod]:
        """Yield the other pods of the same direct owner, such as a ReplicaSet, that have a node."""
        workload = template_owner(self.pod, self.cluster.snapshot)
        if not isinstance(workload, Workload):
            return
        for other in pods_of(self.cluster.snapshot, workload):
            has_same_owner = owner_of(other.metadata) == owner_of(self.pod.metadata)
            if has_same_owner and other.spec.node_name and other.key != self.pod.key:
                yield other

    def priorities_to_try(self, attempt: Attempt, usable: Sequence[str]) -> list[Priority]:
        """Return the priorities to try for the pod of `attempt`, the lowest first.

        `usable` are the nodes on which the pod could preempt.
        """
        priorities = list(higher_priorities(attempt.pod, self.cluster, usable))
        if len(priorities) > _MAX_PRIORITIES:
            return [*priorities[:_MAX_PRIORITIES], priorities[-1]]
        return priorities

    def lowest_helpful(self, priorities: Sequence[Priority]) -> HelpfulPriority | None:
        """Return the first of the ascending `priorities` with which the pod preempts, or None."""
        if not priorities:
            return None
        if (chosen := chosen_preemption(self.attempt(priorities[0]))) is not None:
            return priorities[0], chosen
        if len(priorities) == 1:
            return None
        # If the highest does not help, those in between need no replay.
        chosen_with_highest = chosen_preemption(self.attempt(priorities[-1]))
        if chosen_with_highest is None:
            return None
        for priority in priorities[1:-1]:
            if (chosen := chosen_preemption(self.attempt(priority))) is not None:
                return priority, chosen
        return priorities[-1], chosen_with_highest


def chosen_preemption(attempt: Attempt) -> PreemptionCandidate | None:
    """Return the node and victims that the preemption dry run chooses; None if it finds none."""
    preemption = attempt.preemption
    return preemption.candidates[preemption.best[0]] if preemption and preemption.best else None


def priority_for(pod: Pod, least: int, snapshot: Snapshot) -> Priority:
    """Choose the PriorityClass that gives `pod` a priority of at least `least`.

    That is the lowest sufficient class that the pod's peers use (see `_classes_of_peers`), or else
    a new one. A class that only others use, or nobody, was made for a purpose that the objects do
    not show.
    """
    classes = snapshot.all(PriorityClass)
    peer_classes = [classes[name] for name in _classes_of_peers(pod, snapshot) if name in classes]
    sufficient_classes = [
        item for item in peer_classes if _is_usable_for_preemption(item) and item.value >= least
    ]
    if sufficient_classes:
        lowest = min(sufficient_classes, key=lambda item: (item.value, item.name))
        return Priority(lowest.value, lowest.name)

    # An earlier fix may have created a class of that name, and `kubectl create` would then fail.
    new = Priority(least, priority_class="")
    while (namesake := classes.get(new.class_name)) is not None:
        if namesake.value == new.priority and _is_usable_for_preemption(namesake):
            return Priority(namesake.value, namesake.name)
        new = Priority(new.priority + 1, priority_class="")
    return new


def _is_usable_for_preemption(item: PriorityClass) -> bool:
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
    running_priorities = {other.priority for name in nodes for other in cluster.nodes[name].pods}
    may_preempt = pod.pod.spec.preemption_policy != PREEMPT_NEVER
    # With the priorities so far, the pod can already evict all pods below this value. It is None
    # as long as the pod can evict none.
    evicts_below = pod.priority if may_preempt else None
    for value in sorted(running_priorities):
        is_outranked = evicts_below is not None and value < evicts_below
        if value < MAX_USER_PRIORITY and not is_outranked:
            higher = priority_for(pod.pod, max(value + 1, pod.priority), cluster.snapshot)
            evicts_below = higher.priority
            yield higher
