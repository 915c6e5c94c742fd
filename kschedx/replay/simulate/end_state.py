"""Reads the Outcome of one workload from the state in which a simulation has ended."""

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pools import pool_label
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.autoscaler import autoscaler_of_node
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range, worst_first
from kschedx.replay.simulate.effect_reader import (
    EffectReader,
    active_pods_of,
    name_of,
    owner_in,
    ready_counts,
)
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Evictions, Outcome, PoolGrowth, Stop, StopCode
from kschedx.replay.simulate.scheduling import why_pending
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.world import World


def read_outcome(world: World, owner: Owner, before: InitialState | None = None) -> Outcome:
    """Return how far a workload has got. `before` is the cluster without the tested edits."""
    return EndState(world, owner, before or world.initial).outcome()


class EndState(Record, dict=True):
    """One workload in a simulation that has ended."""

    world: World
    owner: Owner
    before: InitialState
    whole: EffectReader | None = None
    """The reader of a whole rollout or drain, to which all but its `anyway` is charged."""
    events: Sequence[SimulationEvent] | None = None
    """The events to read, if not all. A drain gives each of its many workloads its own."""

    def outcome(self) -> Outcome:
        first = self._pods_in(self.before.store)
        with_node = [live for live in first if live.node]
        most = max(self._wanted, self._wanted_before)
        waiting = min(max(len(first), self._wanted) - len(with_node), most)
        ready_before, lowest, after = self._ready_counts()
        # A surge pod that the fix's rollout adds is none of those that waited.
        needed = max(min(len(first), len(self._pods)), self._wanted)
        lacking = max(0, needed - sum(bool(live.node) for live in self._pods))
        # A pod that a lower number of replicas removes gets no node, and lacks none.
        waiting -= min(waiting, max(0, self._wanted_before - self._wanted))
        return Outcome(
            ObjectName(*self.owner),
            self._wanted,
            ready=sum(live.ready for live in self._new),
            ready_before=ready_before,
            lowest_ready=lowest,
            waiting=waiting,
            placed=max(0, waiting - lacking, min(waiting, self._count_bound(first))),
            ready_after=after,
            replaces_pods=len(self._updated(with_node)) < len(with_node) or self._restarts_pods,
            stop=self._stop(),
            added_nodes=tuple(self._added_nodes()),
            evictions=tuple(self._evictions()),
            evicted_instead=self._evicted_instead(),
            cascades=self._cascades,
            broken_budgets=self._broken_budgets(),
            others_placed=tuple(self._others_placed()),
            assumptions=tuple(self._controller.update_assumptions()) if self._controller else (),
            not_checked=self._why_not_checked(),
            nodes=tuple(dict.fromkeys(e.node for e in self._own_events if e.code == "bound")),
            effects=self._effects(),
        )

    @cached_property
    def _reader(self) -> EffectReader:
        return self.whole or EffectReader(self.world, self.before, {self.owner})

    def _effects(self) -> tuple[Effect, ...]:
        if self.whole is not None:
            return self.whole.effects if self.events is None else ()
        owners = {self.owner, *by_workload(self._victims, self.before)}
        return worst_first(map(self._reader.effect, sorted(owners)))

    # The workload

    def _pods_in(self, store: ObjectStore) -> list[LivePod]:
        return active_pods_of(self.owner, store)

    @cached_property
    def _controller(self) -> Controller[Workload] | None:
        is_stored = self.owner in self.world.store.workloads
        return controller_of(self.world, self.owner) if is_stored else None

    @cached_property
    def _wanted(self) -> int:
        if self._controller is None:
            return len(self._pods_in(self.before.store) or self._pods)  # a bare pod may be new
        return self._controller.desired_pods()

    @property
    def _wanted_before(self) -> int:
        old, new = (each.store.workloads.get(self.owner) for each in (self.before, self.world))
        return self._wanted + (old.replicas - new.replicas if old and new else 0)

    @cached_property
    def _pods(self) -> list[LivePod]:
        return self._pods_in(self.world.store)

    @cached_property
    def _new(self) -> Sequence[LivePod]:
        return self._updated(self._pods)

    def _count_bound(self, first: Iterable[LivePod]) -> int:
        """Count the waiting pods that have got a node, even if a later pod gets none."""
        with_node = {(live.key, live.uid) for live in self._pods if live.node}
        return sum(not live.node and (live.key, live.uid) in with_node for live in first)

    def _updated(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        return self._controller.updated_pods(pods) if self._controller else pods

    def _owns(self, event: SimulationEvent) -> bool:
        return owner_in(event) == self.owner

    @cached_property
    def _own_events(self) -> list[SimulationEvent]:
        return list(filter(self._owns, self._events))

    @property
    def _restarts_pods(self) -> bool:
        deleted = (event.pod for event in self._own_events if event.code == "deleted")
        stops = any(
            self.before.has(live) and self.before.store.pods[live.key].node for live in deleted
        )
        return stops and self._wanted >= self._wanted_before

    @property
    def _events(self) -> Sequence[SimulationEvent]:
        return self.world.events if self.events is None else self.events

    def _ready_counts(self) -> tuple[int, int, int]:
        """Return the number of Ready pods before, at its lowest, and in the end."""
        effect = self._reader.effect(self.owner)
        return effect.before, effect.lowest.min, effect.after.min

    def _stop(self) -> Stop | None:
        world = self.world
        pods = self._pods
        if sum(live.ready for live in self._new) == self._wanted == len(pods):
            return None
        if pending := next((live for live in pods if not live.node), None):
            return Stop(StopCode.NO_NODE, pending.key, why_pending(world, pending))
        refusal = world.refusal_of(self.owner)
        if refusal and (isinstance(refusal, QuotaRefusal) or len(self._new) < self._wanted):
            return Stop(StopCode.REFUSED, reason=refusal.message)
        unready = [live for live in pods if not live.ready]
        for live in unready:
            if obstacle := self._why_not_started(live):
                return Stop(StopCode.CANNOT_START, live.key, obstacle)
        if unready and len(self._new) == self._wanted:
            return Stop(StopCode.NOT_READY, unready[0].key)
        old = [live for live in pods if live not in self._new]
        healthy = not unready and len(pods) == self._wanted
        held = self._controller.held_by(old, healthy=healthy) if self._controller else ""
        if held:
            return Stop(StopCode.HELD, reason=held)
        return Stop(StopCode.STALLED, unready[0].key if unready else "")

    def _why_not_started(self, live: LivePod) -> str:
        if obstacle := self.world.cannot_start.get(live.uid):
            return obstacle.clause
        volumes = self.world.attachments.attached_elsewhere(live.pod, self.world.snapshot)
        return volumes[0].sentence(live.pod.namespace) if volumes else ""

    def _why_not_checked(self) -> str:
        world = self.world
        if not world.settled:
            return Unknown.ENDLESS.of()
        if world.count_unsimulated_pods(self.owner) and all(live.node for live in self._pods):
            return Unknown.TOO_MANY_PODS.of(len(self._pods), self._wanted)
        family = map(str, world.store.with_replica_sets(self.owner))
        subjects = *(live.key for live in self._pods), *family
        return next(filter(None, map(world.not_checked.get, subjects)), "")

    # Other workloads

    @cached_property
    def _preemptions(self) -> list[SimulationEvent]:
        """The preemptions by the workload's pods, and by the replacements of their victims.

        It also has those by other waiting pods on a node that a fix has changed, as by an uncordon.
        """
        found = list[SimulationEvent]()
        losers = set[Owner | None]()
        for event in self._events:
            follows = event.pod.owner in losers and not self.world.initial.has(event.pod)
            is_caused = self.whole is not None and not self.whole.anyway.has(event.pod)
            if event.code == "preempts" and (
                self._owns(event) or follows or is_caused or self._is_changed(event.node)
            ):
                found.append(event)
                victims = filter(None, map(self.before.store.pods.get, event.facts["victims"]))
                losers.update(victim.owner for victim in victims)
        return found

    def _is_changed(self, node: str) -> bool:
        was, now = (state.cluster.nodes.get(node) for state in (self.before, self.world.initial))
        return was is not None and now is not None and was.node != now.node

    @property
    def _cascades(self) -> bool:
        """Whether another workload preempts after it has lost a pod to preemption."""
        losers = set[Owner | None]()
        for event in self._preemptions:
            if event.workload not in (None, self.owner) and event.workload in losers:
                return True
            victims = filter(None, map(self.before.store.pods.get, event.facts["victims"]))
            losers.update(self.before.store.workload_of(live) for live in victims if live.node)
        return False

    @cached_property
    def _victims(self) -> list[LivePod]:
        """The preempted pods. One that has just got its node loses nothing, if it comes back."""
        stopped = (live for event in self._preemptions for live in event.facts["stops"])
        keys = dict.fromkeys(live.key for live in stopped if self.before.has(live))
        pods = filter(None, map(self.before.store.pods.get, keys))
        may_run = self.whole is not None  # a rollout or a drain takes a while
        return [live for live in pods if live.active and (live.node or may_run or not live.owner)]

    def _evictions(self) -> Iterator[Evictions]:
        for owner, lost in by_workload(self._victims, self.before).items():
            effect = self._reader.effect(owner)
            lacks = len(lost.pods) if owner.kind == BARE_POD else effect.unplaced
            if not lost.nodes:  # they were Pending before, so the effect counts no loss
                lacks = max(0, lost.of - _count_with_node(owner, self.world.store))
            returning = None if effect.not_checked else max(0, len(lost.pods) - lacks)
            yield replace(lost, returning=returning, awaited_autoscaler=self._awaited_by(owner))

    def _awaited_by(self, owner: Owner) -> str:
        """Return the autoscaler whose node a new pod of the workload gets; empty if none does."""
        new = (
            live for live in active_pods_of(owner, self.world.store) if not self.before.has(live)
        )
        nodes = filter(None, (self.world.scaled_up.get(live.node) for live in new))
        return next(map(autoscaler_of_node, nodes), "")

    def _evicted_instead(self) -> tuple[ObjectName, ...]:
        keys = {key for event in self._preemptions for key in event.facts["equals"]}
        pods = [live for live in map(self.before.store.pods.get, keys) if live and live.node]
        groups, taken = (by_workload(each, self.before) for each in (pods, self._victims))
        return tuple(sorted(groups[owner].workload for owner in groups.keys() - taken.keys()))

    def _broken_budgets(self) -> tuple[str, ...]:
        broken = {key for event in self._preemptions for key in event.facts["budgets"]}
        victims = (live for event in self._preemptions for live in event.facts["stops"])
        return tuple(sorted(broken | self._reader.budgets_broken_by(victims)))

    @cached_property
    def _new_nodes(self) -> dict[str, Node]:
        """The autoscalers' nodes for these pods and their victims, by name.

        A changed pool grows for all who wait for it, so all its new nodes count.
        """
        world = self.world
        owners = {live.owner for live in self._victims} - {None}
        bound = (event for event in self._events if event.code == "bound")
        used = {e.node for e in bound if self._owns(e) or e.pod.owner in owners}
        is_changed = any(
            self.before.snapshot.all(kind) != world.initial.snapshot.all(kind)
            for kind in (NodePool, ConfigMap)
        )
        pools = {
            pool_label(n) for name, n in world.scaled_up.items() if is_changed and name in used
        }
        return {k: n for k, n in world.scaled_up.items() if k in used or pool_label(n) in pools}

    def _added_nodes(self) -> Iterator[PoolGrowth]:
        counts = Counter((pool_label(n), autoscaler_of_node(n)) for n in self._new_nodes.values())
        return (PoolGrowth(pool, count, name) for (pool, name), count in sorted(counts.items()))

    def _others_placed(self) -> Iterator[str]:
        old = self.before.cluster
        new = self.world.initial.cluster
        own = {*(live.node for live in self._pods), *self._new_nodes}
        evicted = {key for event in self._preemptions for key in event.facts["victims"]}
        for event in self._events:
            if event.code == "bound" and event.pod.key in old.waiting and not self._owns(event):
                was = old.nodes.get(event.node)
                now = new.nodes.get(event.node)
                is_edited = now is not None and (was is None or _differ(was, now))
                stays = event.pod.key not in evicted
                if stays and (is_edited or (now is None and event.node in own)):
                    yield event.pod.key


class GroupEndState(EndState, kw_only=True):
    """Waiting pods of any workloads in a simulation that has ended. The first gives `owner`."""

    keys: frozenset[str]

    def _pods_in(self, store: ObjectStore) -> list[LivePod]:
        pods = filter(None, map(store.pods.get, sorted(self.keys)))
        return [live for live in pods if live.active]

    def _owns(self, event: SimulationEvent) -> bool:
        return event.pod.key in self.keys

    def _ready_counts(self) -> tuple[int, int, int]:
        ready_in = self._reader.ready_in
        before = len(ready_in(self._pods_in(self.before.store)))
        ready = ready_in(self._pods_in(self.world.initial.store))
        counts, after = ready_counts(ready, self._own_events)
        return before, min(before, *(count for _, count in counts)), after

    @cached_property
    def _controller(self) -> None:
        return None

    @cached_property
    def _wanted(self) -> int:
        """The pods that are left. A controller may remove some, as in a rollout."""
        evicted = {key for e in self._events if e.code == "preempts" for key in e.facts["victims"]}
        return len(self.keys.intersection(evicted).union(live.key for live in self._pods))


def _differ(one: NodeView, other: NodeView) -> bool:
    return one.node != other.node or len(one.pods) != len(other.pods)


def _count_with_node(owner: Owner, store: ObjectStore) -> int:
    return sum(bool(live.node) for live in active_pods_of(owner, store))


def by_workload(pods: Iterable[LivePod], before: InitialState) -> dict[Owner, Evictions]:
    """Group the evicted pods, as if all came back."""
    groups: dict[Owner, list[LivePod]] = {}
    for live in pods:
        owner = before.store.workload_of(live) or Owner(BARE_POD, *live.key.split("/", 1))
        groups.setdefault(owner, []).append(live)
    found = {}
    for owner, lost in groups.items():
        found[owner] = Evictions(
            name_of(owner, lost, before),
            tuple(live.key for live in lost),
            _count_with_node(owner, before.store) + sum(not live.node for live in lost),
            returning=len(lost),
            priority=max(live.view.priority for live in lost),
            nodes=tuple(dict.fromkeys(live.node for live in lost if live.node)),
        )
    return found


def with_moves(
    outcome: Outcome, keys: Sequence[str], before: InitialState, held: Container[str] = ()
) -> Outcome:
    """Add the pods that were moved, one at a time, before the simulation began.

    Those that are `held` stay away.
    """
    moved = {
        owner: replace(each, returning=sum(key not in held for key in each.pods))
        for owner, each in by_workload(map(before.store.pods.__getitem__, keys), before).items()
    }
    lowest = outcome.lowest_ready
    if any(each.workload == outcome.workload for each in moved.values()):
        lowest = max(0, min(lowest, outcome.ready_before - 1))
    effects = {each.owner: each for each in outcome.effects}
    for owner, each in moved.items():
        effects[owner] = _with_move(effects.get(owner), owner, each, before)
    return replace(
        outcome,
        effects=worst_first(effects.values()),
        lowest_ready=lowest,
        evictions=(*(replace(each, is_move=True) for each in moved.values()), *outcome.evictions),
        otherwise=outcome.otherwise and with_moves(outcome.otherwise, keys, before, held),
    )


def _with_move(known: Effect | None, owner: Owner, move: Evictions, before: InitialState) -> Effect:
    """Return the effect on a workload whose pods were moved, and may be preempted as well."""
    pods = active_pods_of(owner, before.store)
    count = len(move.pods)
    ready = sum(live.ready for live in pods)
    if known is None:
        after = Range.of(max(0, ready - move.left_pending))
        known = Effect(move.workload, owner, len(pods), ready, after, after, Range.of(0))
    lowest = max(0, ready - 1)
    return replace(
        known,
        lowest=Range(min(known.lowest.min, lowest), min(known.lowest.max, lowest)),
        evicted=Range(known.evicted.min + count, known.evicted.max + count),
        disruptions=(Disruption.EVICTED, *known.disruptions),
    )
