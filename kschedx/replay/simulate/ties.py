"""Finds out whether the order of simultaneous events may have decided who gets the last room.

A drain evicts the pods of two StatefulSets at the same moment, and only one replacement fits. A
simulation takes such a "tie" in a fixed order, mostly by name, but in a real cluster either pod may
come first. The functions here read a finished simulation, and tell whether it is worth repeating
with another `TieOrder`.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.work import Units, charge_work
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.replay.simulate.effect_reader import workload_of_event
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.orders import Choices, TieOrder, seed_of
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.world import World

_SHUFFLED_ORDERS: Final = 10
"""One of three rivals is the first in none of this many orders in fewer than 2% of the cases."""
_RIVAL_EVENTS: Final = frozendict() | {
    "created": "controller",
    "ready": "kubelet",
    "stopped": "kubelet",
}
"""The events whose order can decide who gets room. Those with the same value race each other.

A pod that stops frees room, and one that gets Ready lets its controller create the next.
"""


def shuffled_orders() -> Iterator[Choices]:
    """Yield orders of events in which chance decides each tie."""
    for number in range(_SHUFFLED_ORDERS):
        yield Choices(random_state=seed_of(number), tie_order=TieOrder.SHUFFLED)


def has_ties(world: World) -> bool:
    """Return whether different events that can decide who gets room came at the same moment."""
    first_by_race: dict[object, tuple[str, Owner]] = {}
    for event in _events_of_change(world):
        if event.code == "woken" and event.facts["pods"] > 1:
            return True
        if event.code in _RIVAL_EVENTS:
            race = event.at_seconds, _RIVAL_EVENTS[event.code]
            entrant = event.code, workload_of_event(event)
            if first_by_race.setdefault(race, entrant) != entrant:
                return True
    return False


def deletion_order_may_matter(world: World) -> bool:
    """Return whether a new pod has waited, and not every deletion frees room for a replacement.

    A series of such deletions can leave no room, although each of them alone is harmless.
    """
    if world.scaled_up:
        return False  # an autoscaler supplies the room, whichever pod goes first
    choosers = set(map(world.store.top_owner, filter(None, world.may_delete_in_vain)))
    return bool(choosers) and any(
        event.code == "unschedulable"
        and event.workload in choosers
        and not (world.initial.has_pod(event.pod) or is_one_per_node(event.pod.pod))
        for event in _events_of_change(world)
    )


def creates_pods_of_several_workloads(world: World) -> bool:
    """Return whether the change makes several workloads look for nodes. DaemonSets do not count."""
    return len({event.workload for event in creations_that_may_race(world)}) > 1


def creations_that_may_race(world: World) -> list[SimulationEvent]:
    """Return the creations of the pods that may look for room at the same time as others.

    A DaemonSet's pods are left out. So are those of a workload that runs alone and is over before
    anything else happens, such as a pre-upgrade hook.
    """
    events = _events_of_change(world)
    start = 0
    running: set[str] = set()
    for position, event in enumerate(events):
        if event.workload is None or event.workload != events[start].workload:
            break
        if event.code == "created":
            running.add(event.pod.uid)
        elif event.code == "gone":
            running.discard(event.pod.uid)
        if not running:
            start = position + 1
    creations = (event for event in events[start:] if event.code == "created")
    return [event for event in creations if not is_one_per_node(event.pod.pod)]


def waiting_pod_competes(world: World) -> bool:
    """Return whether a pod that was Pending before the change has a rival for room.

    That is so if it has got a node on which a pod of another workload could have run. It is also
    so if it still waits, and the pods of other workloads have taken room that was enough for it.
    """
    if not world.initial.cluster.waiting:
        return False
    bindings_by_node: dict[str, list[SimulationEvent]] = defaultdict(list)
    for event in _events_of_change(world):
        if event.code == "bound" and world.cache.node(event.node):
            bindings_by_node[event.node].append(event)
    # The pods of a controller are alike, so one of each is enough.
    bound = (event.pod for bindings in bindings_by_node.values() for event in bindings)
    placed = {live.owner or live.key: live for live in bound}
    still_waiting = filter(None, map(world.store.pods.get, world.cache.pending_pods))
    unplaced = {live.owner or live.key: live for live in still_waiting}
    unplaced_from_snapshot = list(filter(world.initial.has_pod, unplaced.values()))

    for name, bindings in bindings_by_node.items():
        node = world.cluster.nodes[name]
        arrivals = {event.pod.key for event in bindings}
        without_arrivals = NodeView(
            node.node, tuple(view for view in node.pods if view.key not in arrivals)
        )
        winners = {event.workload or event.pod.key for event in bindings}
        if any(world.initial.has_pod(event.pod) for event in bindings):
            rivals = [*placed.values(), *unplaced.values()]
        else:
            rivals = unplaced_from_snapshot
        charge_work(Units.NODE_OR_POD_PASSED * len(rivals))
        for rival in rivals:
            is_of_other_workload = winners != {world.store.workload_of(rival) or rival.key}
            if (
                is_of_other_workload
                and without_arrivals.has_room_for(rival.view)
                and may_run_on(rival.view, node)
            ):
                return True
    return False


def _events_of_change(world: World) -> Sequence[SimulationEvent]:
    return world.events[world.events_at_start :]
