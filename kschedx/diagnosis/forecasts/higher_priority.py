"""Finds out which higher priority would let a Pending pod preempt other pods.

The priorities worth trying are those just above the priorities of the running pods.
`PriorityReplay` tests each by *replaying* the scheduler: it computes what the real one would decide
if the pod's workload had that priority.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PREEMPT_NEVER, SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import recreated_pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    ends_by_itself,
    is_one_per_node,
    owner_of,
    pods_in_namespace,
    pods_of,
    template_owner,
)
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt, PreemptionCandidate
from kschedx.replay.engine.scheduler import Scheduler

_MAX_PRIORITIES: Final = 20
"""The number of priorities to try from the lowest upwards, besides the highest."""
MAX_USER_PRIORITY: Final = 1_000_000_000
"""Maximum value of a user-defined PriorityClass. Higher values are reserved for the system."""
_USUAL_PRIORITY: Final = 1000
"""The value of a new PriorityClass in a cluster whose pods all have the default priority."""
_ROUND_STEPS: Final[tuple[int, ...]] = tuple(
    digit * 10**power for power in range(8, -1, -1) for digit in (5, 1)
)
"""The numbers of which a new priority may be a multiple, the roundest first."""
_PRIORITY_SUFFIX: Final = "priority"
_MAX_NAME_LENGTH: Final = 200
"""How much of a workload's name goes into that of its class, which may have 253 characters."""


def describe_class(name: str, value: int) -> str:
    """Return words such as "PriorityClass high (1000)". An empty name stands for a new class."""
    return f"PriorityClass {name} ({value})" if name else f"a new PriorityClass of value {value}"


class Priority(Record):
    """A priority that a pod could have, and its class."""

    priority: int
    priority_class: str
    """An existing PriorityClass with this priority; empty if a new one has to be created."""
    new_name: str = "higher-priority"
    """The name for the PriorityClass that has to be created."""
    least: int = 0
    """For a PriorityClass that the peers do not use, the lowest value that would do as well."""
    is_borrowed: bool = False
    """Whether the PriorityClass exists, but only others use it, or nobody."""

    @property
    def is_usual(self) -> bool:
        """Whether the PriorityClass exists, and was asked for or is meant for such a pod."""
        return bool(self.priority_class) and not self.is_borrowed

    @property
    def class_name(self) -> str:
        """The name of the existing PriorityClass, or the name for a new one."""
        return self.priority_class or self.new_name

    @property
    def class_text(self) -> str:
        """The PriorityClass in words, such as "PriorityClass high (1000)"."""
        return describe_class(self.priority_class, self.priority)

    def with_class(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster with the PriorityClass added, unless it exists already."""
        # Every cluster has the system's classes, but the input may lack them.
        if self.priority_class and (
            self.priority_class not in SYSTEM_PRIORITIES
            or cluster.snapshot.get(PriorityClass, self.priority_class)
        ):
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
        cluster = self.cluster_with(higher)
        policy = cluster.snapshot.all(PriorityClass)[higher.class_name].preemption_policy
        raised_pod = new_pod.as_replacement().with_spec(
            priority=higher.priority,
            priority_class_name=higher.class_name,
            preemption_policy=policy,
        )
        raised_pod = replace(raised_pod, metadata=new_pod.metadata)
        return self.scheduler.attempt(cluster.view(raised_pod), cluster)

    def cluster_with(self, higher: Priority) -> ClusterView:
        """Return the cluster with the class, and with the pod's running replicas at its priority.

        Otherwise the pod, or the replacement of one of its victims, could preempt them.
        """
        replicas = [pod.with_spec(priority=higher.priority) for pod in self._placed_replicas()]
        return higher.with_class(self.cluster).with_objects(replicas)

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
    return (
        preemption.candidates[preemption.best_nodes[0]]
        if preemption and preemption.best_nodes
        else None
    )


def priority_for(pod: Pod, least: int, snapshot: Snapshot, *, is_exact: bool = False) -> Priority:
    """Choose the PriorityClass that gives `pod` a priority of at least `least`.

    That is the lowest sufficient class that the pod's peers use (see `_classes_of_peers`), or else
    another class that outranks no more pods than a new one would, or else a new one. A new class
    gets a round value, or with `is_exact` the value `least`.
    """
    classes = snapshot.all(PriorityClass)
    peer_classes = [classes[name] for name in _classes_of_peers(pod, snapshot) if name in classes]
    sufficient_classes = [
        item for item in peer_classes if _is_usable_for_preemption(item) and item.value >= least
    ]
    if sufficient_classes:
        lowest = min(sufficient_classes, key=lambda item: (item.value, item.name))
        return Priority(lowest.value, lowest.name)

    # An earlier fix may have created the workload's class already.
    workload = top_workload(pod, snapshot)
    own = classes.get(next(_class_names(workload, _PRIORITY_SUFFIX)))
    if own and own.value >= least and _is_usable_for_preemption(own):
        # If pods use it, it belongs to a workload of the same name in another namespace.
        used = {other.spec.priority_class_name for other in snapshot.all(Pod).values()}
        if own.name not in used:
            return Priority(own.value, own.name)

    # A pod that only lacks the right to preempt keeps its priority.
    keeps_value = is_exact or least == pod.priority
    if not keeps_value and least > pod.priority and (other := _class_in_gap(pod, least, snapshot)):
        return Priority(other.value, other.name, least=least, is_borrowed=True)
    value = least if keeps_value else _round_value(least, snapshot)
    return Priority(value, "", new_class_name(workload, snapshot), least)


def _class_in_gap(pod: Pod, least: int, snapshot: Snapshot) -> PriorityClass | None:
    """Return the lowest class of at least `least` that outranks the same pods as `least`, or None.

    The pod does not join DaemonSets or the users of the highest class, and a Job does not join
    services, since those must stay able to evict it.
    """
    classes = snapshot.all(PriorityClass).values()
    usable = [item for item in classes if _is_usable_for_preemption(item) and item.value >= least]
    if not usable:
        return None
    lowest = min(usable, key=lambda item: (item.value, item.name))
    is_job = ends_by_itself(pod)
    is_top_class = all(item.value == lowest.value for item in usable)
    for other in snapshot.all(Pod).values():
        if least <= other.priority < lowest.value:
            return None
        if other.priority == lowest.value and (
            is_top_class or is_one_per_node(other) or (is_job and not ends_by_itself(other))
        ):
            return None
    return lowest


def priority_of_value(pod: Pod, value: int, snapshot: Snapshot) -> Priority:
    """Return an existing PriorityClass with which `pod` preempts at this value, or a new one."""
    for name, item in sorted(snapshot.all(PriorityClass).items()):
        if item.value == value and item.preemption_policy != PREEMPT_NEVER:
            return Priority(value, name)
    return Priority(value, "", new_class_name(top_workload(pod, snapshot), snapshot), value)


def new_class_name(workload: ObjectName, snapshot: Snapshot, suffix: str = _PRIORITY_SUFFIX) -> str:
    """Return a free name for a PriorityClass of the workload, such as "web-priority"."""
    classes = snapshot.all(PriorityClass)
    return next(name for name in _class_names(workload, suffix) if name not in classes)


def _class_names(workload: ObjectName, suffix: str) -> Iterator[str]:
    """Yield ever more names for a PriorityClass of the workload, the best first."""
    name = f"{workload.name[:_MAX_NAME_LENGTH].rstrip('.-')}-{suffix}"
    if name.startswith("system-"):  # The API server reserves this prefix.
        name = f"for-{name}"
    yield name
    yield from (f"{name}-{number}" for number in count(2))


def _round_value(least: int, snapshot: Snapshot) -> int:
    """Return a round priority of at least `least` that outranks nothing more than `least` does.

    It is near the middle of the gap to the next priority in use, so that later classes fit on both
    sides of it.
    """
    below = least - 1
    in_use = {item.value for item in snapshot.all(PriorityClass).values()}
    in_use.update(pod.priority for pod in snapshot.all(Pod).values())
    # If the next priority is far away, one order of magnitude is room enough.
    far_enough = min(max(10 * below, 2 * _USUAL_PRIORITY), MAX_USER_PRIORITY + 1)
    above = min(value for value in (*in_use, far_enough) if value > below)
    for step in _ROUND_STEPS:
        value = (below + above + step - 1) // (2 * step) * step  # the multiple nearest the middle
        if below < value < above:
            return value
    return least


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
            higher = priority_for(pod.pod, value + 1, cluster.snapshot)
            # A pod that only lacks the right to preempt may take a lower class that exists. A new
            # class keeps the pod's priority.
            if not higher.is_usual and value < pod.priority:
                higher = priority_for(pod.pod, pod.priority, cluster.snapshot)
            evicts_below = higher.priority
            yield higher
