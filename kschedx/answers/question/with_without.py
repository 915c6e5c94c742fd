"""Simulates how the cluster's controllers react to the options `--with` and `--without`.

These options add, change or remove objects, to ask "what if?". If a node is removed, for example,
its pods are recreated elsewhere, and the command then answers about the resulting cluster. Pods
that were already Pending are kept Pending, because the question is mostly about them. A pod that
`--without` names is not replaced, so that the user can ask what it blocks.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod, PodSchedulingGate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.change import (
    Action,
    Apply,
    Change,
    DeleteWorkload,
    MarkNew,
    PutNode,
    RemoveNode,
    Settle,
)
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.run import run
from kschedx.replay.simulate.sampling import sample_effects
from kschedx.replay.simulate.world import World

_GATE: Final = PodSchedulingGate("kschedx.io/what-if")
"""The scheduling gate that keeps the pods that were Pending off the nodes in the simulation."""
_NOT_SIMULATED: Final = "how controllers react to your changes was not simulated"

OldAndNew = tuple[Object | None, Object | None]
"""An object before and after the user's changes; None where it does not exist."""


def changed_objects(base: Snapshot, changed: Snapshot) -> list[OldAndNew]:
    """Return the nodes and workloads that differ, and the pods that vanish with removed nodes."""
    versions: list[OldAndNew] = []
    kinds: tuple[type[Object], ...] = (Node, *WORKLOADS)
    for kind in kinds:
        for key in sorted(base.changed_keys(kind, changed)):
            old = base.get(kind, key)
            new = changed.get(kind, key)
            # Kueue decides when a queued job gets its pods, and `kschedx why` explains that itself.
            is_queued = new and QUEUE_LABEL in new.metadata.labels
            if not is_queued:
                versions.append((old, new))

    removed_nodes = {old.name for old, new in versions if isinstance(old, Node) and new is None}
    for key in sorted(base.changed_keys(Pod, changed)):
        pod = base.get(Pod, key)
        if pod and pod.spec.node_name in removed_nodes and changed.get(Pod, pod.key) is None:
            versions.append((pod, None))
    return versions


def simulate_controller_reactions(
    snapshot: Snapshot, versions: Sequence[OldAndNew], setup: Setup
) -> tuple[Snapshot, Setup]:
    """Return the cluster after its controllers have reacted to the changes in `versions`.

    `snapshot` already contains the changed objects. The returned `Setup` also records how the
    changes affect each workload. If they cannot be simulated, the snapshot only gets a warning.
    """
    has_unknown_fields = snapshot.coverage.has_excerpts
    if has_unknown_fields or Ability.SIMULATE not in setup.scheduler.abilities:
        return _warn_not_simulated(snapshot), setup

    # Bring both versions into the form in which the API server would store them.
    pairs: list[OldAndNew] = []
    for old, new in versions:
        stored_old = apply_defaults(old, setup.server_release) if old else None
        stored_new = snapshot.get(type(new), key_of(new)) if new else None
        pairs.append((stored_old, stored_new))

    # Undo the changes, and let the simulation make them again.
    waiting = [pod for pod in snapshot.all(Pod).values() if pod.pending and not pod.spec.node_name]
    start = _undo_changes(snapshot, pairs).with_objects(map(_add_gate, waiting))
    simulate = partial(run, control_plane_of(setup, start), start, _build_change(pairs))
    result = simulate()
    # A failed attempt to schedule a pod changes nothing.
    has_reactions = any(event.code != "unschedulable" for event in result.world.events)
    if not has_reactions:
        return snapshot, setup

    end = _remove_gates(result.snapshot, waiting)
    # A simulation that has not `settled` was cut off before its end.
    is_reliable = result.world.settled and not any(map(_has_unsimulated_controller, pairs))
    if not is_reliable:
        end = _warn_not_simulated(end)
    end = replace(end, warnings=(*end.warnings, *_notes_on_unsimulated_pods(result.world)))
    deleted = (event.pod.pod for event in result.world.events if event.code == "gone")
    replaced = {pod.key: top_workload(pod, start) for pod in deleted if pod.metadata.controller}
    # The effects depend on timing, so try further orders of events.
    sampled = sample_effects([result.effects], lambda order: simulate(order).effects, result)
    return end, replace(
        setup, known_cluster=None, what_if_effects=sampled.effects, workload_by_stopped_pod=replaced
    )


def _remove_gates(snapshot: Snapshot, original_pods: Iterable[Pod]) -> Snapshot:
    """Put the original pods back in place of their gated copies, where those still exist."""
    surviving = []
    for pod in original_pods:
        gated_copy = snapshot.get(Pod, pod.key)
        # With another uid, it is a new pod of the same name, as a StatefulSet creates them.
        if gated_copy and gated_copy.metadata.uid == pod.metadata.uid:
            surviving.append(pod)
    return snapshot.with_objects(surviving)


def _notes_on_unsimulated_pods(world: World) -> Iterator[str]:
    """Yield a note for each workload that has more pods than the simulation has created."""
    for owner, count in world.unsimulated_pods.items():
        if count > 0:
            workload = world.store.top_owner(owner)
            yield f"{workload} gets more pods than were simulated, so more may be Pending"


def _undo_changes(snapshot: Snapshot, pairs: Iterable[OldAndNew]) -> Snapshot:
    """Return the snapshot with the old version of each object, and without the added objects."""
    for old, new in pairs:
        if old is not None:
            snapshot = snapshot.with_objects([old])
        elif new is not None:
            snapshot = snapshot.without_object(type(new), key_of(new))
    return snapshot


def _add_gate(pod: Pod) -> Pod:
    return pod.with_spec(scheduling_gates=(*pod.spec.scheduling_gates, _GATE))


def _build_change(pairs: Sequence[OldAndNew]) -> Change:
    """Return the actions with which a simulation gets from the old versions to the new ones."""
    written = [new for _, new in pairs if isinstance(new, Workload)]
    added = [Owner.of(new) for old, new in pairs if isinstance(new, Workload) and old is None]
    deleted = [Owner.of(old) for old, new in pairs if isinstance(old, Workload) and new is None]
    actions = (
        *_node_actions(pairs),
        *map(DeleteWorkload, deleted),
        MarkNew(tuple(added)),
        Apply(tuple(written)),
        Settle(),
    )
    return Change(actions, frozenset((*map(Owner.of, written), *deleted)))


def _node_actions(pairs: Iterable[OldAndNew]) -> Iterator[Action]:
    for old, new in pairs:
        if isinstance(new, Node):
            yield PutNode(new)
        elif isinstance(old, Node):
            yield RemoveNode(old.name)


def _has_unsimulated_controller(pair: OldAndNew) -> bool:
    """Return whether the new version is a workload whose controller kschedx cannot simulate."""
    _, new = pair
    return isinstance(new, Workload) and bool(why_not_simulated(new))


def _warn_not_simulated(snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, warnings=(*snapshot.warnings, _NOT_SIMULATED))
