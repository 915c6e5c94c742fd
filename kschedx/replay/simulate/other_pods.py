"""What other pods do in a simulation, for which its rollout or drain is not responsible."""

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.undecided_pods import possible_nodes
from kschedx.replay.simulate.world import World

_MAX_CONTESTED_NODES: Final = 30
"""With more nodes on which an undecided pod could be in the way, the result stays unknown."""


def is_unrelated_pending(world: World, live: LivePod) -> bool:
    """Return whether a pod was Pending, and shares no workload or budget with the subject."""
    if not world.initial.has(live) or world.initial.store.pods[live.key].node:
        return False
    budgets = world.initial.budgets
    covered = (pod for key in budgets.of(live.pod) for pod in world.initial.covered_pods(key))
    return world.watched.isdisjoint(map(world.store.workload_of, (live, *covered)))


def set_aside_undecided(world: World) -> None:
    """Move the competitors from the reasons why the result is unknown to `World.undecided`."""
    for key in list(world.not_checked):
        if (live := world.store.pods.get(key)) is not None and is_unrelated_pending(world, live):
            world.undecided[key] = world.not_checked.pop(key)


def node_to_take(world: World, live: LivePod) -> str:
    """Return the node that an undecided pod gets in this run; empty if it stays Pending."""
    if not world.taken_by_undecided or not is_unrelated_pending(world, live):
        return ""
    possible = possible_nodes(live.view, world.cluster, world.scheduler)
    return min(world.taken_by_undecided.intersection(possible), default="")


def doubt_if_they_matter(
    world: World, result: Hashable, result_if_taken: Callable[[frozenset[str]], Hashable]
) -> None:
    """Make the result of a simulation unknown if an undecided competitor can change it.

    `result_if_taken` repeats the simulation, and lets those pods take any of the given nodes.
    """
    if not world.undecided:
        return
    contested = sorted(set(_contested_nodes(world)))
    choices = (frozenset(world.cluster.nodes), *(frozenset([name]) for name in contested))
    too_many = len(contested) > _MAX_CONTESTED_NODES
    if too_many or any(result_if_taken(nodes) != result for nodes in choices):
        world.not_checked |= world.undecided


def _contested_nodes(world: World) -> Iterator[str]:
    """Yield the nodes of the subject's new pods that might not take them beside the competitors."""
    pods = [world.store.pods[key].view for key in world.undecided]
    new = [e for e in world.events if e.code == "bound" and e.workload in world.watched]
    for name in {event.node for event in new} & world.cluster.nodes.keys():
        node = world.cluster.nodes[name]
        # Its pods at the start and all that came: it never held more at one time.
        first = world.initial.cluster.nodes.get(name, node).pods
        came = [e.pod.view for e in world.events if e.code == "bound" and e.node == name]
        fullest = NodeView(node.node, (*first, *came))
        arrivals = [event.pod.view for event in new if event.node == name]
        for pod in pods:
            if not may_run_on(pod, node):
                continue
            if not fullest.has_room_for(pod) or any(_interacts(pod, each) for each in arrivals):
                yield name
            fullest = fullest.with_pod(pod)


def may_run_on(pod: PodView, node: NodeView) -> bool:
    """Return whether the node's labels and lasting taints allow the pod."""
    taints = untolerated_taints(permanent_taints(node.node), pod.pod.spec.tolerations)
    return not taints and RequiredNodeAffinity.of(pod.pod).matches(node)


def _interacts(pod: PodView, other: PodView) -> bool:
    """Return whether more than room could keep one of two pods off the other's node."""
    spreads = pod.namespace == other.namespace and other.pod.spec.topology_spread_constraints
    ports = pod.host_ports and other.host_ports
    has_claims = any(v.persistent_volume_claim or v.ephemeral for v in other.pod.spec.volumes)
    repels = pod.has_required_anti_affinity or other.has_required_anti_affinity
    return bool(spreads or ports or has_claims or repels)


class Anyway(Record):
    """The preemptions that the snapshot alone causes, with all that follows from them."""

    pods: frozenset[tuple[str, str]]
    """The key and uid of each pod that preempts or is evicted in them, or replaces such a pod."""

    @classmethod
    def of(cls, world: World) -> Self:
        start = world.events[: world.events_at_start]
        pods = {_identity(event.pod) for event in start if event.code == "preempts"}
        victims: set[str] = set()
        unreplaced = Counter[Owner | None]()
        for event in world.events if pods else ():
            pod = _identity(event.pod)
            if event.code == "preempts" and pod in pods:
                victims = set(event.facts["victims"])
            elif event.code == "deleted" and event.pod.key in victims and pod not in pods:
                pods.add(pod)
                unreplaced[event.pod.owner] += 1
            elif event.code == "created" and unreplaced[event.pod.owner]:
                pods.add(pod)
                unreplaced[event.pod.owner] -= 1
        return cls(frozenset(pods))

    def has(self, live: LivePod) -> bool:
        return bool(self.pods) and _identity(live) in self.pods

    def leave_out(self, events: Sequence[SimulationEvent]) -> Sequence[SimulationEvent]:
        """Return the other events, for which the rollout or the drain is responsible."""
        return [event for event in events if not self.has(event.pod)] if self.pods else events


def _identity(live: LivePod) -> tuple[str, str]:
    return live.key, live.uid
