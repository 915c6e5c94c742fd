"""Reads the Effect on each workload from the events of a simulation that has ended."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import pairwise
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.budgets import budget_health
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.ownership import Owner, is_one_per_node, workload_kind
from kschedx.model.cluster.pod_workload import workload_kind_and_name
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range, worst_first
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import Anyway
from kschedx.replay.simulate.placing import find_ample_node, find_fitting_node
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.world import World

Identity = tuple[str, str]
"""The key and the uid of a pod."""
_MIN_AMPLE_NODES: Final = 10


class EffectReader(Record, dict=True):
    """The workloads in a simulation that has ended."""

    world: World
    before: InitialState
    """The cluster without the change. A fix may have changed the simulation's initial state."""
    subjects: Collection[Owner] = ()
    anyway: Anyway = Anyway(frozenset())
    """What happens even without the change, and so is left out."""

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """The effect on each workload that the change has touched, the worst first."""
        owners = {*self.subjects, *filter(self._is_touched, self._events)}
        return worst_first(map(self.effect, sorted(owners)))

    def effect(self, owner: Owner) -> Effect:
        if owner not in self._known:
            self._known[owner] = self._read(owner)
        return self._known[owner]

    def ready_in(self, pods: Iterable[LivePod]) -> set[Identity]:
        return {(live.key, live.uid) for live in pods if live.ready and not self.anyway.has(live)}

    @cached_property
    def _known(self) -> dict[Owner, Effect]:
        return {}

    @cached_property
    def _events(self) -> Mapping[Owner, Sequence[SimulationEvent]]:
        found: dict[Owner, list[SimulationEvent]] = {}
        for event in self.world.events:
            owner = owner_in(event)
            if owner in self.subjects or not self.anyway.has(event.pod):
                found.setdefault(owner, []).append(event)
        return found

    @cached_property
    def _bound_at_start(self) -> set[str]:
        start = self.world.events[: self.world.events_at_start]
        return {event.pod.key for event in start if event.code == "bound"}

    def _is_touched(self, owner: Owner) -> bool:
        """Return whether the change has stopped, added or scheduled a pod of the workload."""
        world = self.world
        events = self._events[owner]
        if is_one_per_node(events[0].pod.pod) and not world.simulates(owner):
            is_stopped = any(each.disruption not in (None, Disruption.NODE_LOST) for each in events)
            return is_stopped or any(map(self._ends_a_wait, events))
        reacts = owner in world.watched or is_one_per_node(events[0].pod.pod)
        for event in events:
            if event.disruption or event.code == "eviction-refused":
                return True
            if reacts and event.code in ("created", "deleted"):
                return True
        return any(map(self._ends_a_wait, events))

    def _ends_a_wait(self, event: SimulationEvent) -> bool:
        has_waited = event.code == "bound" and self.before.has(event.pod)
        return has_waited and event.pod.key not in self._bound_at_start

    def _read(self, owner: Owner) -> Effect:
        world = self.world
        events = self._events.get(owner, ())
        first = active_pods_of(owner, self.before.store)
        last = active_pods_of(owner, world.store)
        before = len(self.ready_in(first))
        wanted = self._wanted(owner, first)
        ready = self.ready_in(active_pods_of(owner, world.initial.store))
        counts, after = ready_counts(ready, events)
        lowest = min(before, *(count for _, count in counts))
        stopped = [event for event in events if event.disruption and event.pod.node]
        unplaced = max(0, _count_with_node(first) - _count_with_node(last))
        if self._preempted_without_controller(owner):
            returning = unplaced - min(unplaced, self._copies_without_node[owner])
            after = min(before, after + returning)
            unplaced = unplaced - returning
        doubt = self._why_unknown(owner, stopped, last) if stopped else ""
        effect = Effect(
            ObjectName(*owner) if owner in self.subjects else name_of(owner, first, self.before),
            owner,
            wanted,
            before,
            Range.of(min(lowest, after)),
            Range(after, max(after, min(before, wanted)) if doubt else after),
            Range.of(sum(self.before.has_on_node(event.pod) for event in stopped)),
            tuple(each for each in Disruption if any(e.disruption is each for e in stopped)),
            self._broken_budgets(stopped) or self._broken_by_own_change(owner, lowest),
            doubt,
            unplaced,
            is_subject=owner in self.subjects,
            down_seconds=_seconds_below(min(before, 1), counts),
            dip_seconds=_seconds_below(min(before, wanted), counts),
        )
        obstacle = world.starts.doubts.get(owner)
        return effect.without_recovery(obstacle.clause) if obstacle and effect.dips else effect

    def _wanted(self, owner: Owner, first: Sequence[LivePod]) -> int:
        if owner in self.world.store.workloads:
            return controller_of(self.world, owner).desired_pods()
        if owner.kind == BARE_POD and owner in self.subjects:
            return len(active_pods_of(owner, self.world.store))
        is_deleted = owner in self.world.deleted_workloads
        return 0 if is_deleted else len(first)

    def _preempted_without_controller(self, owner: Owner) -> Sequence[SimulationEvent]:
        """Return the stops of a workload that is not simulated, if they are all preemptions."""
        if owner.kind == BARE_POD or self.world.simulates(owner):
            return ()
        events = self._events.get(owner, ())
        stopped = [e for e in events if e.disruption and self.before.has_on_node(e.pod)]
        return stopped if all(e.disruption is Disruption.PREEMPTED for e in stopped) else ()

    @cached_property
    def _copies_without_node(self) -> Mapping[Owner, int]:
        """For preempted pods whose controller was not read, how many copies would get no node."""
        world = self.world
        cluster = self.world.cluster
        found = Counter[Owner]()
        stopped = [e for owner in self._events for e in self._preempted_without_controller(owner)]
        # A copy that fits more nodes than there are copies leaves room for all that are like it.
        ample = max(len(stopped), _MIN_AMPLE_NODES)
        for event in stopped:
            view, cluster = cluster.with_replacement(self.before.store.pods[event.pod.key].pod)
            node = find_ample_node(view, cluster, world.scheduler, ample)
            if node := node or find_fitting_node(view, cluster, world.scheduler):
                cluster = world.scheduler.bind(view, cluster, node)
            found[owner_in(event)] += not node
        return found

    def _why_unknown(
        self, owner: Owner, stopped: Sequence[SimulationEvent], last: Sequence[LivePod]
    ) -> str:
        """Return why it is not known whether the stopped pods are replaced; empty if it is."""
        world = self.world
        if owner.kind == BARE_POD:
            operator = operator_of(stopped[0].pod.pod)  # as OLM owns its catalogs' pods
            return Unknown.MAY_RECREATE.of(operator, stopped[0].pod.key) if operator else ""
        if world.simulates(owner) or owner in world.deleted_workloads:
            return next(filter(None, (world.not_checked.get(live.key) for live in last)), "")
        lacks = self._copies_without_node.get(owner)
        is_known = lacks is not None and workload_kind(owner.kind).recreates_deleted_pods
        return "" if is_known and not (lacks and world.autoscaling) else why_not_simulated(owner)

    def _broken_budgets(self, stopped: Sequence[SimulationEvent]) -> tuple[str, ...]:
        pods = {(event.pod.key, event.pod.uid) for event in stopped}
        return tuple(sorted({key for pod in pods for key in self._breaks.get(pod, ())}))

    def _broken_by_own_change(self, owner: Owner, lowest: int) -> tuple[str, ...]:
        """Return the budgets below which a rollout or a scale-down goes, as neither asks them."""
        world = self.world
        item = self.world.store.workloads.get(owner)
        if owner not in self.subjects or item is None or item.members:
            return ()  # an operator moves roles and budgets as it goes
        ready = [live for live in active_pods_of(owner, world.initial.store) if live.ready]
        wanted = controller_of(world, owner).desired_pods()
        if lowest >= len(ready) or not wanted:
            return ()
        broken = []
        for key in set.intersection(*(set(world.budgets.of(live.pod)) for live in ready)):
            if key in world.initial.snapshot.all(PodDisruptionBudget):
                spec = world.snapshot.all(PodDisruptionBudget)[key].spec
                covered = sum(p.active and p.ready for p in world.initial.covered_pods(key))
                others = max(covered - len(ready), 0)
                expected = others + min(wanted, len(ready))
                if others + lowest < budget_health(spec, 0, expected).desired:
                    broken.append(key)
        return tuple(sorted(broken))

    @cached_property
    def _breaks(self) -> Mapping[Identity, Sequence[str]]:
        """The budgets that lack too many pods once a pod is stopped without an eviction.

        Each preemption on its own may be within a budget, whose status follows only later.
        """
        initial = self.world.initial
        down = Counter[str]()
        budgets = initial.snapshot.all(PodDisruptionBudget)
        found = dict[Identity, list[str]]()
        kept = self.world.snapshot.all(PodDisruptionBudget)
        unasked = (each.disruption not in (None, Disruption.EVICTED) for each in self.world.events)
        for event in self.world.events if budgets and any(unasked) else ():
            if event.code == "ready":
                down.subtract(initial.budgets.of(event.pod.pod))
            elif event.pod.ready and (event.code == "deleted" or event.disruption):
                for key in filter(kept.__contains__, initial.budgets.of(event.pod.pod)):
                    down[key] += 1
                    is_unasked = event.disruption not in (None, Disruption.EVICTED)
                    if is_unasked and down[key] > _spare(budgets[key]):
                        found.setdefault((event.pod.key, event.pod.uid), []).append(key)
        return found

    def budgets_broken_by(self, pods: Iterable[LivePod]) -> set[str]:
        return {key for live in pods for key in self._breaks.get((live.key, live.uid), ())}


def ready_counts(
    ready: Iterable[Identity], events: Iterable[SimulationEvent]
) -> tuple[list[tuple[Seconds, int]], int]:
    """Return the number of Ready pods over time and in the end, given those at the start.

    Until the end, a DaemonSet's pod that goes with its node is not missed.
    """
    ready = set(ready)
    gone_with_node = 0
    counts: list[tuple[Seconds, int]] = [(0, len(ready))]
    for event in events:
        pod = event.pod.key, event.pod.uid
        if event.code == "ready":
            ready.add(pod)
            gone_with_node = max(0, gone_with_node - 1)
        elif pod in ready and event.ends_readiness:
            ready.remove(pod)
            if event.disruption is Disruption.NODE_LOST and is_one_per_node(event.pod.pod):
                gone_with_node += 1
        else:
            continue
        counts.append((event.at, len(ready) + gone_with_node))
    return counts, len(ready)


def _seconds_below(limit: int, counts: Sequence[tuple[Seconds, int]]) -> int:
    spans = (end - start for (start, count), (end, _) in pairwise(counts) if count < limit)
    return math.ceil(sum(spans))


def owner_in(event: SimulationEvent) -> Owner:
    """Return the workload of an event's pod, which may be the pod itself."""
    return event.workload or Owner(BARE_POD, *event.pod.key.split("/", 1))


def active_pods_of(owner: Owner, store: ObjectStore) -> list[LivePod]:
    """Return the active pods of a workload, which may be a pod without a controller."""
    bare = store.pods.get(f"{owner.namespace}/{owner.name}") if owner.kind == BARE_POD else None
    return [live for live in ([bare] if bare else store.pods_of_workload(owner)) if live.active]


def name_of(owner: Owner, pods: Sequence[LivePod], state: InitialState) -> ObjectName:
    """Name the pods' workload. It is the Deployment even if only its ReplicaSet was read."""
    if not pods or not pods[0].owner:
        return ObjectName(*owner)
    kind, name = workload_kind_and_name(pods[0].pod, state.snapshot)
    return ObjectName(kind, owner.namespace, name)


def why_not_simulated(owner: Owner) -> str:
    """Return why the simulation has no controller for a workload."""
    is_known = owner.kind in WORKLOADS_BY_NAME
    return (Unknown.OWNER_NOT_FOUND if is_known else Unknown.OWNER_NOT_SIMULATED).of(owner)


def _count_with_node(pods: Iterable[LivePod]) -> int:
    return sum(bool(live.node) for live in pods)


def _spare(budget: PodDisruptionBudget) -> int:
    """Return how many more Ready pods a budget has than it wants, which may be negative."""
    status = budget.status
    return status.disruptions_allowed or min(0, status.current_healthy - status.desired_healthy)


def budgets_left_broken(world: World, owner: Owner) -> list[str]:
    """Return the budgets of a workload that have too few Ready pods in the end."""
    pods = world.initial.store.pods_of_workload(owner)
    keys = sorted({key for live in pods for key in world.budgets.of(live.pod)})
    statuses = ((key, world.snapshot.all(PodDisruptionBudget)[key].status) for key in keys)
    return [key for key, status in statuses if status.current_healthy < status.desired_healthy]
