"""Reads what has become of each preempted pod from the state in which a simulation has ended.

A controller replaces its victims with new pods. Those of a StatefulSet keep their names. Other
replicas are interchangeable, so any new pod may stand for any victim.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.record import replace
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.autoscaler import autoscaler_of_node
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import active_pods_of, workload_display_name
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod
from kschedx.replay.simulate.world import World


def victims_by_owner(
    pods: Iterable[LivePod], before: InitialState
) -> dict[Owner, list[PreemptedPod]]:
    """Return pods as victims, grouped by workload. What becomes of them is not checked."""
    groups: dict[Owner, list[LivePod]] = {}
    for live in pods:
        owner = before.store.workload_of(live) or Owner(BARE_POD, *live.key.split("/", 1))
        groups.setdefault(owner, []).append(live)
    victims = {}
    for owner, lost in groups.items():
        name = workload_display_name(owner, lost, before)
        # A victim that was Pending before has got a node meanwhile.
        size = _count_with_node(owner, before.store) + sum(not live.node for live in lost)
        victims[owner] = [
            PreemptedPod(live.key, name, owner, size, live.view.priority, live.node)
            for live in lost
        ]
    return victims


def with_aftermaths(
    victims: Sequence[PreemptedPod],
    effect: Effect,
    world: World,
    before: InitialState,
    *,
    is_own: bool,
) -> Iterator[PreemptedPod]:
    """Yield the victims of one workload, each with what becomes of it.

    `effect` is that on their workload, and `is_own` says whether that is the preempting one.
    """
    owner = effect.owner
    pods = active_pods_of(owner, world.store)
    # A pod that was Pending before may be the one that gets the room, in place of a replacement.
    placed = {live.key: live for live in pods if live.node and not before.has_pod_on_node(live)}
    keys = sorted((pod.key for pod in victims), key=lambda key: (key not in placed, key))
    unpaired = (live for key, live in sorted(placed.items()) if key not in keys)
    replacements = {key: placed.get(key) or next(unpaired, None) for key in keys}
    returning = set(keys[: _count_returning(victims, effect, world)])
    autoscaler = _awaited_autoscaler(pods, world, before)
    for victim in victims:
        replacement = replacements[victim.key]
        returns = None if effect.not_checked else victim.key in returning
        new_node = ""
        if owner.kind == BARE_POD:
            aftermath = Aftermath.GONE
        elif effect.failure_reason:
            aftermath = Aftermath.FAILS_JOB
        elif is_own:
            aftermath = Aftermath.REPLACED
        elif returns is None:
            aftermath = Aftermath.NOT_CHECKED
        elif not returns:
            aftermath = Aftermath.STAYS_PENDING
        elif replacement and replacement.node in world.scaled_up:
            aftermath = Aftermath.GETS_NEW_NODE
        else:
            aftermath = Aftermath.MOVES
            new_node = _certain_node(replacement, world) if replacement else ""
        yield replace(
            victim,
            aftermath=aftermath,
            returns=returns,
            new_node=new_node,
            awaited_autoscaler=autoscaler,
        )


def _count_returning(victims: Sequence[PreemptedPod], effect: Effect, world: World) -> int:
    """Count the victims of one workload whose replacements get a node."""
    lacking = len(victims) if effect.owner.kind == BARE_POD else effect.unplaced_count
    if not any(pod.node for pod in victims):  # they were Pending, so the effect counts no loss
        lacking = max(0, victims[0].owner_size - _count_with_node(effect.owner, world.store))
    return max(0, len(victims) - lacking)


def _count_with_node(owner: Owner, store: ObjectStore) -> int:
    return sum(bool(live.node) for live in active_pods_of(owner, store))


def _awaited_autoscaler(pods: Iterable[LivePod], world: World, before: InitialState) -> str:
    """Return the autoscaler that has added the node of a new pod among `pods`; "" if none has."""
    for live in pods:
        if not before.has_pod(live) and (node := world.scaled_up.get(live.node)):
            return autoscaler_of_node(node)
    return ""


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
