"""Keeps the pods that were already Pending from distorting the result of a rollout or a drain.

Such pods cause two problems. First, kschedx may be unable to tell whether one of them fits a node;
this module calls it undecided. That makes the result unknown only if the pod could take room that
the workloads under test need. Second, a Pending pod may preempt others even without the change.
`UnrelatedPreemptions` finds those preemptions, so that they are not blamed on the change.
The workloads under test are in `World.watched`.
"""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.undecided_pods import possible_nodes
from kschedx.replay.simulate.world import World

_MAX_CONTESTED_NODES: Final = 30
"""With more nodes on which an undecided pod could be in the way, the result stays unknown."""


def is_unrelated_pending(world: World, live: LivePod) -> bool:
    """Return whether a pod was Pending at the start, and is unrelated to the tested workloads.

    It is related if it belongs to one of them, or shares a disruption budget with one.
    """
    if not world.initial.has_pod(live) or world.initial.store.pods[live.key].node:
        return False
    budgets = world.initial.budgets
    covered = (
        pod for key in budgets.covering(live.pod) for pod in world.initial.pods_of_budget(key)
    )
    return world.watched.isdisjoint(map(world.store.workload_of, (live, *covered)))


def set_aside_undecided(world: World) -> None:
    """Move unrelated Pending pods from `World.not_checked` to `World.undecided`.

    They then no longer make the result unknown, unless `mark_unknown_if_undecided_matter` puts them
    back.
    """
    for key in list(world.not_checked):
        if (live := world.store.pods.get(key)) is not None and is_unrelated_pending(world, live):
            world.undecided[key] = world.not_checked.pop(key)


def node_for_undecided_pod(world: World, live: LivePod) -> str:
    """Return the node that an undecided pod is assumed to get; "" if it stays Pending."""
    # `taken_by_undecided` has the nodes that this simulation lets such pods take; usually none.
    if not world.taken_by_undecided or not is_unrelated_pending(world, live):
        return ""
    possible = possible_nodes(live.view, world.cluster, world.scheduler)
    return min(world.taken_by_undecided.intersection(possible), default="")


def mark_unknown_if_undecided_matter(
    world: World, result: Hashable, result_if_taken: Callable[[frozenset[str]], Hashable]
) -> None:
    """Make the `result` of a simulation unknown if an undecided pod could change it.

    `result_if_taken` repeats the simulation, and lets the undecided pods take any of the given
    nodes. It is called with all nodes, and then with each node where they could be in the way.
    """
    if not world.undecided:
        return
    contested = sorted(set(_contested_nodes(world)))
    node_sets = (frozenset(world.cluster.nodes), *(frozenset([name]) for name in contested))
    too_many = len(contested) > _MAX_CONTESTED_NODES
    if too_many or any(result_if_taken(nodes) != result for nodes in node_sets):
        world.not_checked |= world.undecided


def _contested_nodes(world: World) -> Iterator[str]:
    """Yield the nodes on which an undecided pod could keep out a pod of the tested workloads."""
    undecided_pods = [world.store.pods[key].view for key in world.undecided]
    bindings = [event for event in world.events if event.code == "bound"]
    tested_bindings = [event for event in bindings if event.workload in world.watched]
    for name in {event.node for event in tested_bindings} & world.cluster.nodes.keys():
        node = world.cluster.nodes[name]
        # The node never held more than its pods at the start plus all that were bound to it.
        pods_at_start = world.initial.cluster.nodes.get(name, node).pods
        bound_pods = [event.pod.view for event in bindings if event.node == name]
        fullest = NodeView(node.node, (*pods_at_start, *bound_pods))
        tested_pods = [event.pod.view for event in tested_bindings if event.node == name]
        for pod in undecided_pods:
            if not may_run_on(pod, node):
                continue
            if not fullest.has_room_for(pod) or any(
                may_conflict(pod, other) for other in tested_pods
            ):
                yield name
            fullest = fullest.with_pod(pod)


def may_run_on(pod: PodView, node: NodeView) -> bool:
    """Return whether the node's labels and permanent taints allow the pod."""
    taints = untolerated_taints(permanent_taints(node.node), pod.pod.spec.tolerations)
    return not taints and RequiredNodeAffinity.of(pod.pod).matches(node)


def may_conflict(pod: PodView, other: PodView) -> bool:
    """Return whether `pod` could keep `other` off a node by anything but its resource requests."""
    may_skew_spread = (
        pod.namespace == other.namespace and other.pod.spec.topology_spread_constraints
    )
    both_use_host_ports = pod.host_ports and other.host_ports
    has_claims = any(
        volume.persistent_volume_claim or volume.ephemeral for volume in other.pod.spec.volumes
    )
    has_anti_affinity = pod.has_required_anti_affinity or other.has_required_anti_affinity
    return bool(may_skew_spread or both_use_host_ports or has_claims or has_anti_affinity)


class UnrelatedPreemptions(Record):
    """The preemptions that happen even without the change, with all that follows from them."""

    pods: frozenset[tuple[str, str]]
    """The key and uid of each pod that preempts or is evicted in them, or replaces such a pod."""

    @classmethod
    def of(cls, world: World) -> Self:
        """Follow the preemptions that began before the change through a simulation's events."""
        events_before_change = world.events[: world.events_at_start]
        pods = {_identity(event.pod) for event in events_before_change if event.code == "preempts"}
        if not pods:
            return cls(frozenset())
        latest_victims: set[str] = set()
        unreplaced = Counter[Owner | None]()
        for event in world.events:
            pod = _identity(event.pod)
            if event.code == "preempts" and pod in pods:
                latest_victims = set(event.facts["victims"])
            elif event.code == "deleted" and event.pod.key in latest_victims and pod not in pods:
                pods.add(pod)
                unreplaced[event.pod.owner] += 1
            elif event.code == "created" and unreplaced[event.pod.owner]:
                # The next pod of a victim's controller is taken to be the victim's replacement.
                pods.add(pod)
                unreplaced[event.pod.owner] -= 1
        return cls(frozenset(pods))

    def involves(self, live: LivePod) -> bool:
        """Return whether the pod takes part in one of these preemptions, or replaces a victim."""
        return bool(self.pods) and _identity(live) in self.pods

    def leave_out(self, events: Sequence[SimulationEvent]) -> Sequence[SimulationEvent]:
        """Return the events of all other pods, for which the change is responsible."""
        return [event for event in events if not self.involves(event.pod)] if self.pods else events


def _identity(live: LivePod) -> tuple[str, str]:
    return live.key, live.uid
