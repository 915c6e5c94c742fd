"""Reads what has become of each preempted pod from the state in which a simulation has ended.

A controller replaces its victims with new pods. Those of a StatefulSet keep their names. Other
replicas are interchangeable, so any new pod may stand for any victim.
"""

from collections.abc import Iterator

from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import BARE_POD
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Evictions
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod
from kschedx.replay.simulate.world import World


def read_victims(
    owner: Owner, lost: Evictions, world: World, before: InitialState, fixed: Aftermath | None
) -> Iterator[PreemptedPod]:
    """Yield the pods that `owner` has `lost`, each with what becomes of it.

    `fixed` is what becomes of them all, if that does not depend on the room for replacements.
    """
    # A pod that was Pending before may be the one that gets the room, in place of a replacement.
    placed = {
        live.key: live
        for live in active_pods_of(owner, world.store)
        if live.node and not before.has_pod_on_node(live)
    }
    keys = sorted(lost.pods, key=lambda key: (key not in placed, key))
    unpaired = (live for key, live in sorted(placed.items()) if key not in keys)
    for position, key in enumerate(keys):
        replacement = placed.get(key) or next(unpaired, None)
        new_node = ""
        if owner.kind == BARE_POD:
            aftermath = Aftermath.GONE
        elif fixed is not None:
            aftermath = fixed
        elif lost.returning is None:
            aftermath = Aftermath.NOT_CHECKED
        elif position >= lost.returning:
            aftermath = Aftermath.STAYS_PENDING
        elif replacement and replacement.node in world.scaled_up:
            aftermath = Aftermath.GETS_NEW_NODE
        else:
            aftermath = Aftermath.MOVES
            new_node = _certain_node(replacement, world) if replacement else ""
        victim = before.store.pods[key]
        yield PreemptedPod(
            key, lost.workload, victim.view.priority, victim.node, aftermath, new_node
        )


def _certain_node(replacement: LivePod, world: World) -> str:
    """Return the pod's node; empty if the scheduler broke a tie for it, or for an earlier pod."""
    for event in world.events:
        if event.code != "bound":
            continue
        if event.facts.get("tied"):
            return ""
        if (event.pod.key, event.pod.uid) == (replacement.key, replacement.uid):
            break
    return replacement.node
