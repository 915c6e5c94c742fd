"""Computes the `Outcome` of one workload from the state in which a simulation has ended.

The outcome answers "does the workload get its pods, and at what cost?": how many pods got a node
and became Ready, what stops the rest, which pods were preempted, and which nodes were added. It is
used to judge a rollout, a drain or a proposed fix. A fix edits the cluster before the simulation
starts, so the code compares three states: `before` (without the fix), `world.initial` (with it),
and `world` (the end).

The `facts` of a "preempts" event have the keys of its "victims", the victims that it "stops" (those
not terminating already), the keys of all pods that could have been chosen ("equals"), and the
"budgets" that it violates.
"""

from collections import Counter
from collections.abc import Container, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import chain

from kschedx.base.caching import cached_for_recent
from kschedx.base.record import Record, replace
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.nodes.pools import pool_label
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.rollbacks import restored_revision
from kschedx.replay.engine.causes.simulation import Assumed, Unknown
from kschedx.replay.simulate.autoscaler import autoscaler_of_node
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode, worst_first
from kschedx.replay.simulate.effect_reader import (
    EffectReader,
    active_pods_of,
    ready_counts,
    workload_of_event,
)
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Outcome, PoolGrowth
from kschedx.replay.simulate.scheduling import why_pending
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.victim import Aftermath, PreemptedPod, Preemptions, count_left_pending
from kschedx.replay.simulate.victim_reader import victims_by_owner, with_aftermaths
from kschedx.replay.simulate.world import World


def read_outcome(world: World, owner: Owner, before: InitialState | None = None) -> Outcome:
    """Return how far a workload has got in a simulation that has ended.

    `before` is the cluster without the fix that is being tested. By default, it is the state in
    which the simulation started.
    """
    return EndState(world, owner, before or world.initial).outcome()


class EndState(Record, dict=True):
    """Computes the outcome of the workload `owner` in a simulation that has ended."""

    world: World
    owner: Owner
    before: InitialState
    whole_change: EffectReader | None = None
    """The effects of a whole rollout or drain; None if only `owner` is of interest.

    If it is set, every preemption counts as a cost, unless it would also happen without the change.
    """
    events: Sequence[SimulationEvent] | None = None
    """The events to read; None for all. A drain has many workloads, and gives each its own."""

    def outcome(self) -> Outcome:
        pods_before = self._pods_in(self.before.store)
        had_node = [live for live in pods_before if live.node]
        # The waiting pods are those that were Pending before, and those that did not exist yet.
        most_wanted = max(self._wanted, self._wanted_before)
        waiting = min(max(len(pods_before), self._wanted) - len(had_node), most_wanted)
        # A surge pod that the fix's rollout adds is none of those that waited.
        needed = max(min(len(pods_before), len(self._final_pods)), self._wanted)
        still_waiting = max(0, needed - sum(bool(live.node) for live in self._final_pods))
        # A pod that a lower number of replicas removes gets no node, and lacks none.
        waiting -= min(waiting, max(0, self._wanted_before - self._wanted))
        possible_victims = *self._victims, *self._equal_pods
        return Outcome(
            replace(self._own_effect(), workload=ObjectName(*self.owner), wanted=self._wanted),
            ready=sum(live.ready for live in self._updated_pods),
            waiting=waiting,
            placed=max(0, waiting - still_waiting, min(waiting, self._count_bound(pods_before))),
            replaces_pods=len(self._only_updated(had_node)) < len(had_node) or self._restarts_pods,
            stop=self._find_stop(),
            added_nodes=tuple(self._added_nodes()),
            preemptions=Preemptions(
                tuple(self._preempted_pods()),
                possible_victims=frozenset(live.key for live in possible_victims if live.active),
                evicted_instead=self._alternative_victims(),
                cascades=self._cascades,
                broken_budgets=self._broken_budgets(),
            ),
            others_placed=tuple(self._other_pods_placed()),
            assumptions=tuple(self._assumptions()),
            not_checked=self._why_not_checked(),
            nodes=tuple(
                dict.fromkeys(
                    shown_node(e.node, self.world.snapshot)
                    for e in self._own_events
                    if e.code == "bound"
                )
            ),
            only_swaps_pods=self._only_swaps_pods(pods_before),
            effects=self._effects(),
        )

    def _assumptions(self) -> Iterator[str]:
        """Yield what the update needs from outside, and the unread object that a rollback needs."""
        controller = self._controller
        if controller is None:
            return
        yield from controller.update_assumptions()
        doubt = self.world.starts.doubts.get(controller.owner)
        if doubt and doubt.missing_object and restored_revision(controller.item):
            yield Assumed.STILL_EXISTS.of(doubt.missing_object)

    @cached_property
    def _reader(self) -> EffectReader:
        return self.whole_change or EffectReader(self.world, self.before, {self.owner})

    def _effects(self) -> tuple[Effect, ...]:
        if self.whole_change is not None:
            # An outcome that reads only its own events, as in a drain, does not repeat all effects.
            return self.whole_change.effects if self.events is None else ()
        owners = {self.owner, *self._victims_by_owner}
        return worst_first(map(self._reader.effect_on, sorted(owners)))

    # The workload

    def _pods_in(self, store: ObjectStore) -> list[LivePod]:
        return active_pods_of(self.owner, store)

    @cached_property
    def _controller(self) -> Controller[Workload] | None:
        """The workload's simulated controller; None for a bare pod or a workload without one."""
        is_stored = self.owner in self.world.store.workloads
        return controller_of(self.world, self.owner) if is_stored else None

    @cached_property
    def _wanted(self) -> int:
        """The number of pods that the workload should have in the end."""
        if self._controller is None:
            # A bare pod may be new, and then exists only in the end.
            return len(self._pods_in(self.before.store) or self._final_pods)
        return self._controller.desired_pods()

    @property
    def _wanted_before(self) -> int:
        """The number of pods that the workload should have had before `replicas` was changed."""
        old = self.before.store.workloads.get(self.owner)
        new = self.world.store.workloads.get(self.owner)
        return self._wanted + (old.replicas - new.replicas if old and new else 0)

    @cached_property
    def _final_pods(self) -> list[LivePod]:
        return self._pods_in(self.world.store)

    @cached_property
    def _updated_pods(self) -> Sequence[LivePod]:
        """The final pods that have the wanted revision."""
        return self._only_updated(self._final_pods)

    def _only_swaps_pods(self, pods_before: Sequence[LivePod]) -> bool:
        """Return whether the workload had a Pending pod, and only another pod is Pending now."""
        placed_before = sum(bool(live.node) for live in pods_before)
        placed_now = sum(bool(live.node) for live in self._final_pods)
        waits_before_and_now = placed_before < len(pods_before) and placed_now < len(
            self._final_pods
        )
        has_bound_pod = any(event.code == "bound" for event in self._own_events)
        return waits_before_and_now and has_bound_pod and placed_now <= placed_before

    def _count_bound(self, pods_before: Iterable[LivePod]) -> int:
        """Count those of `pods_before` that were Pending, and have a node in the end."""
        with_node = {(live.key, live.uid) for live in self._final_pods if live.node}
        return sum(not live.node and (live.key, live.uid) in with_node for live in pods_before)

    def _only_updated(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        return self._controller.updated_pods(pods) if self._controller else pods

    def _is_own_event(self, event: SimulationEvent) -> bool:
        return workload_of_event(event) == self.owner

    @cached_property
    def _own_events(self) -> list[SimulationEvent]:
        return list(filter(self._is_own_event, self._events))

    @property
    def _restarts_pods(self) -> bool:
        """Whether a pod that had a node was deleted, although the workload was not scaled down."""
        deleted = (event.pod for event in self._own_events if event.code == "deleted")
        deletes_placed_pod = any(
            self.before.has_pod(live) and self.before.store.pods[live.key].node for live in deleted
        )
        return deletes_placed_pod and self._wanted >= self._wanted_before

    @property
    def _events(self) -> Sequence[SimulationEvent]:
        return self.world.events if self.events is None else self.events

    def _own_effect(self) -> Effect:
        return self._reader.effect_on(self.owner)

    def _find_stop(self) -> Stop | None:
        """Return what keeps the workload from having all pods updated and Ready; else None."""
        world = self.world
        pods = self._final_pods
        if sum(live.ready for live in self._updated_pods) == self._wanted == len(pods):
            return None
        if pending := next((live for live in pods if not live.node), None):
            return Stop(StopCode.NO_NODE, pending.key, why_pending(world, pending))
        refusal = world.refusal_of(self.owner)
        # Once all updated pods exist, a refusal counts as the stop only if it is by a quota.
        if refusal and (
            isinstance(refusal, QuotaRefusal) or len(self._updated_pods) < self._wanted
        ):
            return Stop(
                StopCode.REFUSED, reason=refusal.message, blocked_object_noun=refusal.refused_noun
            )
        unready = [live for live in pods if not live.ready]
        for live in unready:
            if obstacle := self._why_not_started(live):
                return Stop(StopCode.CANNOT_START, live.key, obstacle)
        if unready and len(self._updated_pods) == self._wanted:
            return Stop(StopCode.NOT_READY, unready[0].key)
        old_pods = [live for live in pods if live not in self._updated_pods]
        healthy = not unready and len(pods) == self._wanted
        setting = (
            self._controller.why_update_is_held(old_pods, healthy=healthy)
            if self._controller
            else ""
        )
        if setting:
            return Stop(StopCode.HELD, reason=setting)
        return Stop(StopCode.STALLED, unready[0].key if unready else "")

    def _why_not_started(self, live: LivePod) -> str:
        """Return what keeps a pod with a node from starting; "" if nothing is known."""
        if obstacle := self.world.cannot_start.get(live.uid):
            return obstacle.clause
        volumes = self.world.attachments.attached_elsewhere(live.pod, self.world.snapshot)
        return volumes[0].sentence(live.pod.namespace) if volumes else ""

    def _why_not_checked(self) -> str:
        """Return why the real cluster may end differently for this workload; "" if it does not."""
        world = self.world
        if not world.settled:
            return Unknown.ENDLESS.of()
        # If a simulated pod is Pending already, the pods beyond the limit change nothing.
        if world.count_unsimulated_pods(self.owner) and all(live.node for live in self._final_pods):
            return Unknown.TOO_MANY_PODS.of(len(self._final_pods), self._wanted)
        workload_keys = map(str, world.store.with_replica_sets(self.owner))
        keys = *(live.key for live in self._final_pods), *workload_keys
        return next(filter(None, map(world.not_checked.get, keys)), "")

    # Other workloads

    @cached_property
    def _preemptions(self) -> list[SimulationEvent]:
        """The preemptions that count as a cost of this outcome.

        They are those by the workload's pods, by the replacements of their victims, and by any pod
        on a node that the fix has changed, as by an uncordon. See also `whole_change`.
        """
        preemptions = list[SimulationEvent]()
        victim_owners = set[Owner | None]()
        for event in self._events:
            if event.code != "preempts":
                continue
            pod = event.pod
            replaces_victim = pod.owner in victim_owners and not self.world.initial.has_pod(pod)
            is_due_to_change = (
                self.whole_change is not None
                and not self.whole_change.unrelated_preemptions.involves(pod)
            )
            if (
                self._is_own_event(event)
                or replaces_victim
                or is_due_to_change
                or self._is_changed_by_fix(event.node)
            ):
                preemptions.append(event)
                victims = filter(None, map(self.before.store.pods.get, event.facts["victims"]))
                victim_owners.update(victim.owner for victim in victims)
        return preemptions

    def _is_changed_by_fix(self, node_name: str) -> bool:
        old = self.before.cluster.nodes.get(node_name)
        new = self.world.initial.cluster.nodes.get(node_name)
        return old is not None and new is not None and old.node != new.node

    @property
    def _cascades(self) -> bool:
        """Whether another workload preempts after it has lost a pod to preemption."""
        preempted = set[Owner | None]()
        for event in self._preemptions:
            if event.workload not in (None, self.owner) and event.workload in preempted:
                return True
            victims = filter(None, map(self.before.store.pods.get, event.facts["victims"]))
            preempted.update(self.before.store.workload_of(live) for live in victims if live.node)
        return False

    @cached_property
    def _victims(self) -> list[LivePod]:
        """The preempted pods, as they were in `before`.

        A pod that was Pending has only just got its node, and loses nothing if it is replaced. It
        counts only if it has no controller, or in a rollout or drain, where it may run for a while.
        """
        stopped = (live for event in self._preemptions for live in event.facts["stops"])
        keys = dict.fromkeys(live.key for live in stopped if self.before.has_pod(live))
        pods = filter(None, map(self.before.store.pods.get, keys))
        may_run = self.whole_change is not None
        return [live for live in pods if live.active and (live.node or may_run or not live.owner)]

    @cached_property
    def _victims_by_owner(self) -> dict[Owner, list[PreemptedPod]]:
        return victims_by_owner(self._victims, self.before)

    def _preempted_pods(self) -> Iterator[PreemptedPod]:
        for owner, victims in self._victims_by_owner.items():
            effect = self._reader.effect_on(owner)
            is_own = owner == self.owner
            yield from with_aftermaths(victims, effect, self.world, self.before, is_own=is_own)

    @cached_property
    def _equal_pods(self) -> list[LivePod]:
        """The running pods that the scheduler could just as well have chosen as victims."""
        keys = {key for event in self._preemptions for key in event.facts["equals"]}
        return [live for live in map(self.before.store.pods.get, keys) if live and live.node]

    def _alternative_victims(self) -> tuple[ObjectName, ...]:
        """Return the spared workloads whose pods the scheduler could just as well have chosen."""
        possible = victims_by_owner(self._equal_pods, self.before)
        spared = possible.keys() - self._victims_by_owner.keys()
        return tuple(sorted(possible[owner][0].workload for owner in spared))

    def _broken_budgets(self) -> tuple[str, ...]:
        broken = {key for event in self._preemptions for key in event.facts["budgets"]}
        victims = (live for event in self._preemptions for live in event.facts["stops"])
        return tuple(sorted(broken | self._reader.budgets_broken_by(victims)))

    @cached_property
    def _new_nodes(self) -> dict[str, Node]:
        """The nodes that autoscalers have added for the workload and its victims, by name.

        If the fix changes a NodePool or a ConfigMap, a pool may grow for all pods that wait for it.
        All new nodes of a pool in use then count.
        """
        world = self.world
        victim_owners = {live.owner for live in self._victims} - {None}
        used_nodes: set[str] = set()
        for event in self._events:
            if event.code != "bound":
                continue
            if self._is_own_event(event) or event.pod.owner in victim_owners:
                used_nodes.add(event.node)
        changes_pools = any(
            self.before.snapshot.all(kind) != world.initial.snapshot.all(kind)
            for kind in (NodePool, ConfigMap)
        )
        added = world.scaled_up
        used_pools = {
            pool_label(node) for name, node in added.items() if changes_pools and name in used_nodes
        }
        return {
            name: node
            for name, node in added.items()
            if name in used_nodes or pool_label(node) in used_pools
        }

    def _added_nodes(self) -> Iterator[PoolGrowth]:
        nodes = self._new_nodes.values()
        counts = Counter((pool_label(node), autoscaler_of_node(node)) for node in nodes)
        for (pool, autoscaler), count in sorted(counts.items()):
            yield PoolGrowth(pool, count, autoscaler)

    def _other_pods_placed(self) -> Iterator[str]:
        """Yield the keys of other workloads' Pending pods that get, and keep, the new room.

        That room is on a node that the fix has added or changed, or on one that an autoscaler has
        added for this workload.
        """
        without_fix = self.before.cluster
        with_fix = self.world.initial.cluster
        own_nodes = {*(live.node for live in self._final_pods), *self._new_nodes}
        evicted = {key for event in self._preemptions for key in event.facts["victims"]}
        for event in self._events:
            binds_pending_pod = event.code == "bound" and event.pod.key in without_fix.waiting
            if not binds_pending_pod or self._is_own_event(event):
                continue
            old_node = without_fix.nodes.get(event.node)
            new_node = with_fix.nodes.get(event.node)
            if new_node is None:  # the node has joined during the simulation
                is_new_room = event.node in own_nodes
            else:
                is_new_room = old_node is None or _nodes_differ(old_node, new_node)
            if is_new_room and event.pod.key not in evicted:
                yield event.pod.key


class GroupEndState(EndState, kw_only=True):
    """Computes one outcome for a group of Pending pods, which may belong to different workloads.

    `owner` is the workload of the first pod, and gives the outcome its name.
    """

    keys: frozenset[str]
    """The pods of the group, as "namespace/name"."""

    def _pods_in(self, store: ObjectStore) -> list[LivePod]:
        pods = filter(None, map(store.pods.get, sorted(self.keys)))
        return [live for live in pods if live.active]

    def _is_own_event(self, event: SimulationEvent) -> bool:
        return event.pod.key in self.keys

    def _own_effect(self) -> Effect:
        ready_in = self._reader.ready_identities
        ready_before = len(ready_in(self._pods_in(self.before.store)))
        ready_at_start = ready_in(self._pods_in(self.world.initial.store))
        timeline, ready_after = ready_counts(ready_at_start, self._own_events)
        name = ObjectName(*self.owner)
        effect = Effect.of(name, wanted=self._wanted, before=ready_before, after=ready_after)
        return effect.dropping_to(min(count for _, count in timeline))

    @cached_property
    def _controller(self) -> None:
        return None

    @cached_property
    def _wanted(self) -> int:
        """The number of the group's pods that still exist, or were preempted.

        A pod that its controller has removed, as in a rollout, is no longer wanted.
        """
        preemptions = (event for event in self._events if event.code == "preempts")
        evicted = {key for event in preemptions for key in event.facts["victims"]}
        return len(self.keys.intersection(evicted).union(live.key for live in self._final_pods))


def _nodes_differ(old: NodeView, new: NodeView) -> bool:
    """Return whether the Node object, or the number of pods on the node, has changed."""
    return old.node != new.node or len(old.pods) != len(new.pods)


_in_worst_order = cached_for_recent(worst_first, size=1)
"""`worst_first` for the effects that the outcomes of many workloads share."""


def add_moved_pods(
    outcome: Outcome, keys: Sequence[str], before: InitialState, not_replaced: Container[str] = ()
) -> Outcome:
    """Add to an outcome the cost of the running pods that a fix evicts before the simulation.

    A fix can make room by moving pods: it evicts them one at a time, and their replacements go to
    other nodes. `keys` are these pods. Those in `not_replaced` are stopped, and do not come back.
    """
    moves = _moves(keys, before, not_replaced)
    own_effect = outcome.own_effect
    if any(pods[0].workload == outcome.workload for pods in moves.values()):
        own_effect = own_effect.dropping_to(max(0, own_effect.before - 1))
    effects = {effect.owner: effect for effect in outcome.effects}
    for owner, pods in moves.items():
        effects[owner] = _effect_with_move(effects.get(owner), owner, pods, before)
    return replace(
        outcome,
        effects=_in_worst_order(tuple(effects.values())),
        own_effect=own_effect,
        moved_pods=tuple(chain.from_iterable(moves.values())),
        otherwise=outcome.otherwise
        and add_moved_pods(outcome.otherwise, keys, before, not_replaced),
    )


def with_moves(
    outcome: Outcome, keys: Sequence[str], before: InitialState, not_replaced: Container[str] = ()
) -> Outcome:
    """Like `add_moved_pods`, for a simulation that has stopped these pods itself.

    Their own controller may have done that, as for a suspended Job. They still count as evicted.
    """
    moves = _moves(keys, before, not_replaced)
    effects = (
        replace(
            effect,
            wanted=max(effect.wanted, effect.before),
            evicted=Range.of(len(moves[effect.owner])),
            disruptions=(Disruption.EVICTED,),
            is_expendable=False,
        )
        if effect.owner in moves and not effect.disruptions
        else effect
        for effect in outcome.effects
    )
    moved_pods = tuple(chain.from_iterable(moves.values()))
    return replace(outcome, effects=worst_first(effects), moved_pods=moved_pods)


def _moves(
    keys: Sequence[str], before: InitialState, not_replaced: Container[str]
) -> dict[Owner, list[PreemptedPod]]:
    """Group the pods that a fix itself evicts by their workloads."""

    def moved(pod: PreemptedPod) -> PreemptedPod:
        returns = pod.key not in not_replaced
        aftermath = Aftermath.MOVES if returns else Aftermath.STAYS_PENDING
        return replace(pod, aftermath=aftermath, returns=returns)

    by_owner = victims_by_owner(map(before.store.pods.__getitem__, keys), before)
    return {owner: list(map(moved, pods)) for owner, pods in by_owner.items()}


def _effect_with_move(
    effect: Effect | None, owner: Owner, moved: Sequence[PreemptedPod], before: InitialState
) -> Effect:
    """Add moved pods to the simulation's `effect` on their workload, which is None if untouched."""
    pods = active_pods_of(owner, before.store)
    count = len(moved)
    ready = sum(live.ready for live in pods)
    if effect is None:
        after = Range.of(max(0, ready - count_left_pending(moved)))
        effect = Effect(moved[0].workload, owner, len(pods), ready, after, after, Range.of(0))
    return replace(
        effect.dropping_to(max(0, ready - 1)),  # the pods are moved one at a time
        evicted=Range(effect.evicted.min + count, effect.evicted.max + count),
        disruptions=(Disruption.EVICTED, *effect.disruptions),
        is_expendable=False,  # a fix that stops these pods itself is a change of their workload
    )
