"""`--with` and `--without` as a change: the cluster once its controllers have reacted.

The pods that were Pending stay so, as the question is mostly about them. A pod that `--without`
names is not replaced, so that one can ask what it blocks.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.answers.setup import Setup, control_plane_of
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod, PodSchedulingGate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.change import (
    Apply,
    Change,
    DeleteWorkload,
    MarkNew,
    PutNode,
    RemoveNode,
    Settle,
    Step,
)
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.run import run
from kschedx.replay.simulate.sampling import sample_effects
from kschedx.replay.simulate.world import World

_GATE: Final = PodSchedulingGate("kschedx.io/what-if")
_NOT_SIMULATED: Final = "how controllers react to your changes was not simulated"

Versions = tuple[Object | None, Object | None]
"""An object before and after the user's changes; None where it does not exist."""


def changed_objects(base: Snapshot, changed: Snapshot) -> list[Versions]:
    """Return the nodes and workloads that differ, and the pods that go with removed nodes."""
    found: list[Versions] = []
    kinds: tuple[type[Object], ...] = (Node, *WORKLOADS)
    for kind in kinds:
        keys = sorted(base.changed_keys(kind, changed))
        pairs = ((base.get(kind, key), changed.get(kind, key)) for key in keys)
        # Kueue decides when a queued job gets pods, and `why` replays that.
        found += (
            pair for pair in pairs if not (pair[1] and QUEUE_LABEL in pair[1].metadata.labels)
        )
    gone = {old.name for old, new in found if isinstance(old, Node) and new is None}
    pods = (base.get(Pod, key) for key in sorted(base.changed_keys(Pod, changed)))
    lost = (pod for pod in pods if pod and pod.spec.node_name in gone)
    return [*found, *((pod, None) for pod in lost if changed.get(Pod, pod.key) is None)]


def after_reactions(
    snapshot: Snapshot, versions: Sequence[Versions], setup: Setup
) -> tuple[Snapshot, Setup]:
    """Simulate the changes that `snapshot` already has. The setup then has their effects."""
    if snapshot.unknown or Ability.SIMULATE not in setup.scheduler.abilities:
        return _with_doubt(snapshot), setup
    pairs = [
        (old and apply_defaults(old, setup.server), new and snapshot.get(type(new), key_of(new)))
        for old, new in versions
    ]
    waiting = [p for p in snapshot.all(Pod).values() if p.pending and not p.spec.node_name]
    start = _before(snapshot, pairs).with_objects(map(_gated, waiting))
    simulate = partial(run, control_plane_of(setup, start), start, _change(pairs))
    result = simulate()
    if not any(event.code != "unschedulable" for event in result.world.events):
        return snapshot, setup
    end = result.snapshot
    kept = (
        p for p in waiting if (now := end.get(Pod, p.key)) and now.metadata.uid == p.metadata.uid
    )
    end = end.with_objects(kept)
    is_known = result.world.settled and not any(map(_is_unknown, pairs))
    end = end if is_known else _with_doubt(end)
    end = replace(end, warnings=(*end.warnings, *_notes_on_counted_pods(result.world)))
    deleted = (event.pod.pod for event in result.world.events if event.code == "gone")
    replaced = {pod.key: top_workload(pod, start) for pod in deleted if pod.metadata.controller}
    effects = sample_effects(
        [result.effects], lambda order: simulate(order).effects, result
    ).effects
    return end, replace(setup, known_cluster=None, effects=effects, replaced=replaced)


def _notes_on_counted_pods(world: World) -> Iterator[str]:
    """Yield a note for each workload that has more pods than the simulation has created."""
    for owner, count in world.unsimulated_pods.items():
        if count > 0:
            workload = world.store.top_owner(owner)
            yield f"{workload} gets more pods than were simulated, so more may be Pending"


def _before(snapshot: Snapshot, pairs: Iterable[Versions]) -> Snapshot:
    for old, new in pairs:
        if old is not None:
            snapshot = snapshot.with_objects([old])
        elif new is not None:
            snapshot = snapshot.without_object(type(new), key_of(new))
    return snapshot


def _gated(pod: Pod) -> Pod:
    return pod.with_spec(scheduling_gates=(*pod.spec.scheduling_gates, _GATE))


def _change(pairs: Sequence[Versions]) -> Change:
    written = [new for _, new in pairs if isinstance(new, Workload)]
    added = [Owner.of(new) for old, new in pairs if isinstance(new, Workload) and old is None]
    deleted = [Owner.of(old) for old, new in pairs if isinstance(old, Workload) and new is None]
    steps = (
        *_node_steps(pairs),
        *map(DeleteWorkload, deleted),
        MarkNew(tuple(added)),
        Apply(tuple(written)),
        Settle(),
    )
    return Change(steps, frozenset((*map(Owner.of, written), *deleted)))


def _node_steps(pairs: Iterable[Versions]) -> Iterator[Step]:
    for old, new in pairs:
        if isinstance(new, Node):
            yield PutNode(new)
        elif isinstance(old, Node):
            yield RemoveNode(old.name)


def _is_unknown(pair: Versions) -> bool:
    return isinstance(pair[1], Workload) and bool(why_not_simulated(pair[1]))


def _with_doubt(snapshot: Snapshot) -> Snapshot:
    return replace(snapshot, warnings=(*snapshot.warnings, _NOT_SIMULATED))
