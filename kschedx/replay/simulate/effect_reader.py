"""Computes the `Effect` on each workload from the events of a simulation that has ended.

A user who asks "what does this drain cost?" wants to know how many Ready pods each workload had
before, at its lowest and in the end, and which disruption budgets were violated. A workload is
identified by an `Owner`; a pod without a controller is a workload of its own. The subjects of a
change are the workloads that it changes on purpose, and `world.watched` holds all workloads under
test. An event's `disruption` is what stops its pod, such as a preemption; it is None if nothing
does, or if the pod's own controller does. A pod is `active` unless it has finished or is deleted.
"""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cached_property
from itertools import chain, pairwise
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.budgets import budget_health
from kschedx.model.cluster.workloads.expendable import is_expendable, is_lowest_class
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node, workload_kind
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.effect import BARE_POD, Effect, Range, worst_first
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import UnrelatedPreemptions
from kschedx.replay.simulate.placing import find_fitting_node, find_node_with_alternatives
from kschedx.replay.simulate.store import ObjectStore
from kschedx.replay.simulate.world import World

PodIdentity = tuple[str, str]
"""The key and the uid of a pod."""
_MIN_AMPLE_NODES: Final = 10
"""The fewest other nodes that must fit a replacement pod for it to be placed without scoring."""


class WorkloadPods(Record, dict=True):
    """The active pods of one workload at one moment."""

    active: Sequence[LivePod]

    @classmethod
    def at_start(cls, owner: Owner, state: InitialState) -> Self:
        """Return the workload's pods at second 0, as one object for all simulations.

        A DaemonSet has a pod on every node, and the loss of any one node touches it.
        """
        if owner not in state.workload_pods:
            state.workload_pods[owner] = cls(active_pods_of(owner, state.store))
        pods: Self = state.workload_pods[owner]
        return pods

    @cached_property
    def ready(self) -> frozenset[PodIdentity]:
        return frozenset((live.key, live.uid) for live in self.active if live.ready)

    @cached_property
    def count_with_node(self) -> int:
        return sum(bool(live.node) for live in self.active)


class EffectReader(Record, dict=True):
    """Computes the effects of one simulation that has ended, each on first use."""

    world: World
    before: InitialState
    """The cluster without the change. It differs from `world.initial` if a fix has edited that."""
    target_workloads: Collection[Owner] = ()
    unrelated_preemptions: UnrelatedPreemptions = UnrelatedPreemptions(frozenset())
    """The preemptions that happen even without the change, and so are left out of the effects."""

    @cached_property
    def effects(self) -> tuple[Effect, ...]:
        """The effect on each workload that the change has touched, the worst first."""
        owners = {*self.target_workloads, *filter(self._is_touched, self._events_by_owner)}
        return worst_first(map(self.effect_on, sorted(owners)))

    def effect_on(self, owner: Owner) -> Effect:
        if owner not in self._effect_cache:
            self._effect_cache[owner] = self._compute_effect(owner)
        return self._effect_cache[owner]

    def ready_identities(self, pods: Iterable[LivePod]) -> set[PodIdentity]:
        """Return those of `pods` that are Ready, apart from pods that are preempted anyway."""
        return {
            (live.key, live.uid)
            for live in pods
            if live.ready and not self.unrelated_preemptions.involves(live)
        }

    @cached_property
    def _effect_cache(self) -> dict[Owner, Effect]:
        return {}

    @cached_property
    def _events_by_owner(self) -> Mapping[Owner, Sequence[SimulationEvent]]:
        """The events of each workload. Only those of a subject include what happens anyway."""
        events: dict[Owner, list[SimulationEvent]] = {}
        for event in self.world.events:
            owner = workload_of_event(event)
            if owner in self.target_workloads or not self.unrelated_preemptions.involves(event.pod):
                events.setdefault(owner, []).append(event)
        return events

    @cached_property
    def _bound_at_start(self) -> set[str]:
        """The keys of the Pending pods that got a node before the change began."""
        first_events = self.world.events[: self.world.events_at_start]
        bindings = (event for event in first_events if event.code == "bound")
        # The nodes of --add-nodes are a part of what the user asks about.
        added = self.world.snapshot.what_if_nodes
        return {event.pod.key for event in bindings if event.node not in added}

    def _is_touched(self, owner: Owner) -> bool:
        """Return whether the change has stopped, added or scheduled a pod of the workload."""
        world = self.world
        events = self._events_by_owner[owner]
        is_tied_to_nodes = is_one_per_node(events[0].pod.pod)
        if is_tied_to_nodes and not world.simulates(owner):
            # A static pod, or the pod of a DaemonSet that was not read, may go with its node.
            is_stopped = any(
                event.disruption not in (None, Disruption.NODE_LOST) for event in events
            )
            return is_stopped or any(map(self._places_pending_pod, events))
        if any(event.disruption or event.code == "eviction-refused" for event in events):
            return True
        if owner not in world.watched and owner in self._workloads_in_motion:
            return False  # its pods are replaced without the change too
        counts_own_changes = owner in world.watched or is_tied_to_nodes
        if counts_own_changes and any(event.code in ("created", "deleted") for event in events):
            return True
        return any(map(self._places_pending_pod, events)) or any(map(self._repairs_pod, events))

    @cached_property
    def _workloads_in_motion(self) -> set[Owner | None]:
        """The workloads with a pod that is starting or stopping normally at the start."""
        before = self.before
        pods = (live for live in before.starting_or_stopping if not live.terminal)
        failing = before.unready_pods.failing.keys() - before.unready_pods.just_started
        return {before.store.workload_of(live) for live in pods if live.key not in failing}

    def _repairs_pod(self, event: SimulationEvent) -> bool:
        """Return whether a pod gets Ready that has waited for an object which the change writes."""
        if event.code != "ready" or not self.world.snapshot.written_configs:
            return False
        supplied = self.world.initial.unready_pods.pods_unblocked_in(self.world.snapshot)
        return any(live.uid == event.pod.uid for live in supplied)

    def _places_pending_pod(self, event: SimulationEvent) -> bool:
        """Return whether the event gives a node to a pod that was Pending until the change."""
        binds_old_pod = event.code == "bound" and self.before.has_pod(event.pod)
        return binds_old_pod and event.pod.key not in self._bound_at_start

    def _compute_effect(self, owner: Owner) -> Effect:
        world = self.world
        events = self._events_by_owner.get(owner, ())
        before = WorkloadPods.at_start(owner, self.before)
        pods_before = before.active
        preempted_anyway = self.unrelated_preemptions.pods
        ready_before = len(before.ready) - len(before.ready & preempted_anyway)
        wanted = self._wanted_pods(owner, pods_before)
        ready_at_start = WorkloadPods.at_start(owner, world.initial).ready - preempted_anyway
        timeline, ready_after = ready_counts(ready_at_start, events)
        lowest = min(ready_before, *(count for _, count in timeline))
        stops = [event for event in events if event.disruption and event.pod.node]
        unplaced = max(0, before.count_with_node - self._count_with_node_after(owner))
        if self._preemptions_without_controller(owner):
            # No simulated controller has replaced these pods, but the real one would.
            returning = unplaced - min(unplaced, self._replacements_without_node[owner])
            ready_after = min(ready_before, ready_after + returning)
            unplaced -= returning

        doubt = self._why_replacement_unknown(owner, stops) if stops else ""
        # If it is unknown whether the pods come back, at best all of them do.
        most_ready_after = max(ready_after, min(ready_before, wanted)) if doubt else ready_after
        is_subject = owner in self.target_workloads
        disruptions = {event.disruption for event in stops}
        effect = Effect(
            workload=ObjectName(*owner)
            if is_subject
            else workload_display_name(owner, pods_before, self.before),
            owner=owner,
            wanted=wanted,
            before=ready_before,
            lowest=Range.of(min(lowest, ready_after)),
            after=Range(ready_after, most_ready_after),
            evicted=Range.of(sum(self.before.has_pod_on_node(event.pod) for event in stops)),
            disruptions=tuple(disruption for disruption in Disruption if disruption in disruptions),
            broken_budgets=self._broken_budgets(stops) or self._broken_by_own_change(owner, lowest),
            not_checked=doubt,
            unplaced_count=unplaced,
            is_change_target=is_subject,
            lowest_class=self._lowest_class_among(stops),
            down_seconds=_seconds_below(min(ready_before, 1), timeline),
            dip_seconds=_seconds_below(min(ready_before, wanted), timeline),
            failure_reason=why_workload_failed(world, owner) if stops else "",
        )
        obstacle = world.starts.doubts.get(owner)
        if obstacle and effect.has_ready_pod_drop:
            effect = effect.without_recovery(obstacle.clause)
        # A pod that is created during the change may have another class than those before it.
        pods = chain(pods_before, (event.pod for event in stops))
        are_expendable = (is_expendable(live.pod, self.before.snapshot) for live in pods)
        if (pods_before or stops) and all(are_expendable):
            return replace(effect, is_expendable=self._only_lacks_room(effect))
        return effect

    def _lowest_class_among(self, stops: Sequence[SimulationEvent]) -> str:
        """Return the PriorityClass of the preempted pods if it is the lowest; else ""."""
        preempted = (event.pod.pod for event in stops if event.disruption is Disruption.PREEMPTED)
        names = {pod.spec.priority_class_name for pod in preempted}
        name = names.pop() if len(names) == 1 else ""
        return name if is_lowest_class(name, self.before.snapshot) else ""

    def _only_lacks_room(self, effect: Effect) -> bool:
        """Return whether the pods that a workload lacks in the end were preempted or are Pending.

        That is not so if a replacement is refused or cannot start, or if a drain ends a pod for
        good.
        """
        owner = effect.owner
        if not effect.ends_with_fewer_pods:
            return True
        if effect.failure_reason or not self.world.simulates(owner):
            return effect.disruptions == (Disruption.PREEMPTED,)
        pods = active_pods_of(owner, self.world.store)
        new_pods = (live for live in pods if not self.before.has_pod(live))
        fails_on_node = any(live.node and not live.ready for live in new_pods)
        return not fails_on_node and any(not live.node for live in pods)

    def _count_with_node_after(self, owner: Owner) -> int:
        """Return how many of the workload's active pods have a node in the end."""
        store = self.world.store
        initial = self.world.initial
        pod_owners = store.pod_owners(owner)
        if owner.kind == BARE_POD or pod_owners != initial.store.pod_owners(owner):
            return WorkloadPods(active_pods_of(owner, store)).count_with_node
        gained = sum(self._gained_with_node[pod_owner] for pod_owner in pod_owners)
        return WorkloadPods.at_start(owner, initial).count_with_node + gained

    @cached_property
    def _gained_with_node(self) -> Counter[Owner | None]:
        """For each direct controller of pods, how many more active ones have a node in the end."""
        initial_pods = self.world.initial.store.pods
        final_pods = self.world.store.pods
        keys = final_pods.changed_keys() | initial_pods.changed_keys()
        gained = Counter(_owners_of_pods_with_node(final_pods.with_keys(keys)))
        gained.subtract(_owners_of_pods_with_node(initial_pods.with_keys(keys)))
        return gained

    def _wanted_pods(self, owner: Owner, pods_before: Sequence[LivePod]) -> int:
        """Return the number of pods that the workload should have in the end."""
        if owner in self.world.store.workloads:
            return controller_of(self.world, owner).desired_pods()
        if owner.kind == BARE_POD and owner in self.target_workloads:
            return len(active_pods_of(owner, self.world.store))
        is_deleted = owner in self.world.deleted_workloads
        return 0 if is_deleted else len(pods_before)

    def _preemptions_without_controller(self, owner: Owner) -> Sequence[SimulationEvent]:
        """Return the events that preempt the pods of a workload whose controller is not simulated.

        Return none if anything other than a preemption has stopped one of its pods.
        """
        if owner.kind == BARE_POD or self.world.simulates(owner):
            return ()
        events = self._events_by_owner.get(owner, ())
        stops = [
            event for event in events if event.disruption and self.before.has_pod_on_node(event.pod)
        ]
        return stops if all(event.disruption is Disruption.PREEMPTED for event in stops) else ()

    @cached_property
    def _replacements_without_node(self) -> Mapping[Owner, int]:
        """For each workload without a simulated controller, how many preempted pods stay Pending.

        A copy of each preempted pod stands for its replacement, and is placed in the final cluster.
        """
        world = self.world
        cluster = self.world.cluster
        without_node = Counter[Owner]()
        preemptions: list[SimulationEvent] = []
        for owner in self._events_by_owner:
            preemptions += self._preemptions_without_controller(owner)
        # A copy that fits more nodes than there are copies leaves room for all that are like it.
        ample = max(len(preemptions), _MIN_AMPLE_NODES)
        for event in preemptions:
            view, cluster = cluster.with_replacement(self.before.store.pods[event.pod.key].pod)
            node = find_node_with_alternatives(view, cluster, world.scheduler, ample)
            if not node:
                node = find_fitting_node(view, cluster, world.scheduler)
            if node:
                cluster = world.scheduler.bind(view, cluster, node)
            # Adding 0 still creates the entry, which shows that the workload was examined.
            without_node[workload_of_event(event)] += 0 if node else 1
        return without_node

    def _why_replacement_unknown(self, owner: Owner, stops: Sequence[SimulationEvent]) -> str:
        """Return why it is not known whether the stopped pods are replaced; "" if it is known."""
        world = self.world
        if owner.kind == BARE_POD:
            # An operator may recreate a pod that it owns, as OLM does with its catalog pods.
            operator = operator_of(stops[0].pod.pod)
            return Unknown.MAY_RECREATE.of(operator, stops[0].pod.key) if operator else ""
        if world.simulates(owner) or owner in world.deleted_workloads:
            keys_by_owner = map(world.store.pods.keys_of, world.store.pod_owners(owner))
            if all(map(world.not_checked.keys().isdisjoint, keys_by_owner)):
                return ""  # a shortcut, since a DaemonSet has many pods to look at
            pods_after = active_pods_of(owner, world.store)
            return next(filter(None, (world.not_checked.get(live.key) for live in pods_after)), "")
        without_node = self._replacements_without_node.get(owner)
        # None means that no replacements were placed, as the pods were not all preempted.
        is_known = without_node is not None and workload_kind(owner.kind).recreates_deleted_pods
        # The copies were placed without the autoscaler, which may add nodes for the rest.
        may_get_new_node = bool(without_node and world.autoscaling)
        return "" if is_known and not may_get_new_node else why_no_controller(owner)

    def _broken_budgets(self, stops: Sequence[SimulationEvent]) -> tuple[str, ...]:
        pods = {(event.pod.key, event.pod.uid) for event in stops}
        keys = {key for pod in pods for key in self._broken_budgets_by_pod.get(pod, ())}
        return tuple(sorted(keys))

    def _broken_by_own_change(self, owner: Owner, lowest: int) -> tuple[str, ...]:
        """Return the budgets that the workload's own rollout or scale-down violates.

        A controller deletes pods without the eviction API, so no budget stops it. `lowest` is the
        lowest number of the workload's Ready pods.
        """
        world = self.world
        workload = self.world.store.workloads.get(owner)
        if owner not in self.target_workloads or workload is None:
            return ()
        if (
            workload.direct_pod_owners
        ):  # an operator's workload, whose roles and budgets change as it goes
            return ()
        ready = [live for live in active_pods_of(owner, world.initial.store) if live.ready]
        wanted = controller_of(world, owner).desired_pods()
        if lowest >= len(ready) or not wanted:
            return ()  # it never has fewer Ready pods than at the start, or it is scaled to 0
        broken = []
        common_budgets = set.intersection(
            *(set(world.budgets.covering(live.pod)) for live in ready)
        )
        for key in common_budgets:
            if key not in world.initial.snapshot.all(PodDisruptionBudget):
                continue
            spec = world.snapshot.all(PodDisruptionBudget)[key].spec
            covered = sum(live.active and live.ready for live in world.initial.pods_of_budget(key))
            of_other_workloads = max(covered - len(ready), 0)
            expected = of_other_workloads + min(wanted, len(ready))
            if of_other_workloads + lowest < budget_health(spec, 0, expected).desired_healthy:
                broken.append(key)
        return tuple(sorted(broken))

    @cached_property
    def _broken_budgets_by_pod(self) -> Mapping[PodIdentity, Sequence[str]]:
        """For each pod that is stopped without the eviction API, the budgets that this violates.

        The stopped pods are counted here, because a budget's status is updated only later: each
        preemption may look allowed, although together they are not.
        """
        initial = self.world.initial
        initial_budgets = initial.snapshot.all(PodDisruptionBudget)
        final_budgets = self.world.snapshot.all(PodDisruptionBudget)
        ignores_budgets = (
            event.disruption not in (None, Disruption.EVICTED) for event in self.world.events
        )
        if not initial_budgets or not any(ignores_budgets):
            return {}
        pods_down = Counter[str]()
        broken = dict[PodIdentity, list[str]]()
        for event in self.world.events:
            if event.code == "ready":
                pods_down.subtract(initial.budgets.covering(event.pod.pod))
            elif event.pod.ready and (event.code == "deleted" or event.disruption):
                for key in filter(
                    final_budgets.__contains__, initial.budgets.covering(event.pod.pod)
                ):
                    pods_down[key] += 1
                    ignores_budget = event.disruption not in (None, Disruption.EVICTED)
                    if ignores_budget and pods_down[key] > _spare_pods(initial_budgets[key]):
                        broken.setdefault((event.pod.key, event.pod.uid), []).append(key)
        return broken

    def budgets_broken_by(self, pods: Iterable[LivePod]) -> set[str]:
        """Return the keys of the budgets that were violated when these pods were stopped."""
        return {
            key
            for live in pods
            for key in self._broken_budgets_by_pod.get((live.key, live.uid), ())
        }


def ready_counts(
    ready: Iterable[PodIdentity], events: Iterable[SimulationEvent]
) -> tuple[list[tuple[Seconds, int]], int]:
    """Return (time, number of Ready pods) after each change, and the number in the end.

    `ready` are the pods that are Ready at the start. A DaemonSet pod that is lost with its node is
    not needed any more, so it does not lower the numbers over time. It does lower the final number.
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
        counts.append((event.at_seconds, len(ready) + gone_with_node))
    return counts, len(ready)


def _seconds_below(limit: int, counts: Sequence[tuple[Seconds, int]]) -> int:
    """Return the total time for which the number of Ready pods in `counts` is below `limit`."""
    spans = (end - start for (start, count), (end, _) in pairwise(counts) if count < limit)
    return math.ceil(sum(spans))


def workload_of_event(event: SimulationEvent) -> Owner:
    """Return the workload of an event's pod, which may be the pod itself."""
    return event.workload or Owner(BARE_POD, *event.pod.key.split("/", 1))


def active_pods_of(owner: Owner, store: ObjectStore) -> list[LivePod]:
    """Return the active pods of a workload, which may be a pod without a controller."""
    if owner.kind == BARE_POD and (bare_pod := store.pods.get(f"{owner.namespace}/{owner.name}")):
        return [bare_pod] if bare_pod.active else []
    return [live for live in store.pods_of_workload(owner) if live.active]


def workload_display_name(owner: Owner, pods: Sequence[LivePod], state: InitialState) -> ObjectName:
    """Return the name under which a report shows the workload `owner` of these pods.

    That is the Deployment, even if only its ReplicaSet was read.
    """
    if not pods or not pods[0].owner:
        return ObjectName(*owner)
    kind, name = workload_kind_and_name(pods[0].pod, state.snapshot)
    return ObjectName(kind, owner.namespace, name)


def why_workload_failed(world: World, owner: Owner) -> str:
    """Return why a workload has failed for good, as a Job can; empty if it has not."""
    return controller_of(world, owner).failure_reason if owner in world.store.workloads else ""


def why_no_controller(owner: Owner) -> str:
    """Return why the simulation has no controller for a workload."""
    is_known = owner.kind in WORKLOADS_BY_NAME
    return (Unknown.OWNER_NOT_FOUND if is_known else Unknown.OWNER_NOT_SIMULATED).of(owner)


def _owners_of_pods_with_node(pods: Iterable[LivePod]) -> list[Owner | None]:
    """Return the direct controller of each pod that is active and has a node."""
    return [live.owner for live in pods if live.active and live.node]


def _spare_pods(budget: PodDisruptionBudget) -> int:
    """Return how many more Ready pods a budget has than it requires; negative if it lacks some."""
    status = budget.status
    return status.disruptions_allowed or min(0, status.current_healthy - status.desired_healthy)


def budgets_left_broken(world: World, owner: Owner) -> list[str]:
    """Return the budgets of a workload that have too few Ready pods in the end."""
    pods = world.initial.store.pods_of_workload(owner)
    keys = sorted({key for live in pods for key in world.budgets.covering(live.pod)})
    statuses = ((key, world.snapshot.all(PodDisruptionBudget)[key].status) for key in keys)
    return [key for key, status in statuses if status.current_healthy < status.desired_healthy]
