"""The simulated scheduling loop of kube-scheduler.

`run` takes Pending pods from the queue, asks the scheduler's model for a `Decision` on each, and
binds the pod or carries out its preemption. Where the real order depends on chance, such as between
equally good nodes, `World.choose` picks an option; option 0 is the least favourable for the
workloads under test (`World.watched`). Other simulations then try the other options.

A decision's `best_nodes` are the best nodes for the pod, and are empty if it fits none.
`World.changes` lists the times at which the workloads under test were changed. With
`World.keeps_first_order`, the pods that wait at second 0 keep their given order in the queue.

Upstream: pkg/scheduler/schedule_one.go (v1.35.4), ScheduleOne, handleSchedulingFailure;
framework/preemption/preemption.go prepareCandidate.
Differences: an attempt takes no time; binding never fails.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Any, Final

from kschedx.base import tally
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.leaderworkerset import GROUP_INDEX_LABEL
from kschedx.model.cluster.nodes.assumed_nodes import make_nodes
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.attempt import Preemption
from kschedx.replay.engine.candidates import displaced_nominees
from kschedx.replay.engine.causes.simulation import NOT_TRIED, Deleted
from kschedx.replay.engine.decision import Decision, format_rejection
from kschedx.replay.engine.queue import QueuedPod
from kschedx.replay.simulate import kubelet, other_pods
from kschedx.replay.simulate.controllers.persistent_volumes import bind_pod_claims
from kschedx.replay.simulate.events import Disruption, SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Race
from kschedx.replay.simulate.world import World

MAX_COMPETITORS: Final = 32
"""Maximum number of queued pods that are considered for the same freed room."""
_REJECTED_BY_ERROR = frozenset({"error"})
"""Stands in for the names of the rejecting plugins if a pod fails without any."""
_UNSCHEDULABLE: Final = "unschedulable"
"""The code of the event for a failed attempt."""


def run(world: World) -> bool:
    """Try to schedule each queued pod that is due for an attempt.

    Return whether there was any such pod.
    """
    tried = False
    # `scheduler_waits_for` is a controller that may create its pod before the scheduler continues.
    while world.scheduler_waits_for is None and not (world.stopped_because or world.is_cut_off()):
        _skip_failing_attempts(world)
        entries = world.queue.pop(world.now)
        if not entries:
            break
        tried = True
        if len(entries) == 1:
            entry = _choose_among_equals(world, entries[0])
            entries = (_choose_by_backoff(world, entry) if world.has_races else entry,)
        waiting = [live for entry in entries if (live := _pending_pod(world, entry)) is not None]
        decisions = _decide_together(world, [live.view for live in waiting])
        for entry in entries:
            live = _pending_pod(world, entry)
            if live is not None:
                _apply_decision(world, decisions[live.key], entry, live)
            elif entry.key in world.cache.pending_pods:  # a new pod that has spec.nodeName already
                _start_on_named_node(world, world.store.pods[entry.key])
        # Controllers may replace the victims and update their budgets before the next attempt.
        preempts = any(
            decision.preemption and decision.preemption.nominatable_nodes
            for decision in decisions.values()
        )
        if preempts and world.keeps_first_order and world.queue.peek() and world.choose(2):
            break
    return tried


def _decide(world: World, pod: PodView) -> Decision:
    """Return the decision for one pod, reusing that of an earlier order of events if possible."""
    return world.cached_across_runs(pod.key, lambda: world.decisions.decide(pod, world.cluster))


def _decide_together(world: World, pods: Sequence[PodView]) -> Mapping[str, Decision]:
    """Return the decisions for pods that are tried together, by pod key. See also `_decide`."""
    keys = tuple([pod.key for pod in pods])
    return world.cached_across_runs(keys, lambda: world.decisions.session(pods, world.cluster))


def _skip_failing_attempts(world: World) -> None:
    """Fail the pods at the front of the queue that would only fail again, which is fast.

    In a full cluster, each pod that stops makes hundreds of Pending pods try again.
    """
    if world.queue.has_work:
        attempts = _FailingAttempts(world)
        attempts.record(world.queue.fail_while(attempts.rejecting_plugins, world.now))


class _FailingAttempts:
    """Finds the attempts that only fail. An instance is valid until the cluster changes."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._decisions: dict[str, Decision] = {}
        """The decisions that only reject a pod, by a key that is the same for pods alike."""
        self._facts: dict[str, Mapping[str, Any]] = {}
        """The facts of the event for each of `_decisions`."""
        self._workloads_under_test: dict[Owner | None, Owner | None] = {}
        """The workload under test that each controller belongs to; None if there is none."""
        self._events: dict[str, SimulationEvent] = {}
        """The event that each pod under test gets if it fails, by pod key."""

    def rejecting_plugins(self, pod: PodView) -> frozenset[str] | None:
        """Return the plugins that reject the pod; None if it needs a full attempt."""
        world = self._world
        live = world.store.pods.get(pod.key)
        # The queue's entry may be stale: the pod is gone, has a node, or has changed since.
        if live is None or live.node or live.view is not pod or world.is_cut_off():
            return None
        try:
            workload = self._workloads_under_test[live.owner]
        except KeyError:
            workload = world.store.workload_of(live)
            if workload not in world.watched:
                workload = None
            elif world.has_races:
                return None
            self._workloads_under_test[live.owner] = workload
        if workload is not None and pod.key not in world.last_failures:
            return None  # most pods under test fit at their first attempt
        key = world.equivalence_key(pod)
        decision = self._decisions.get(key)
        if decision is None:
            decision = _decide(world, pod)
            if not self._only_fails(pod, decision):
                return None
            self._decisions[key] = decision
            self._facts[key] = _facts_of_failure(decision)
        if workload is not None:
            event = SimulationEvent(world.now, _UNSCHEDULABLE, live, "", workload, self._facts[key])
            self._events[pod.key] = event
        return decision.rejecting_plugins

    def _only_fails(self, pod: PodView, decision: Decision) -> bool:
        """Return whether nothing but the pod's return to the queue follows from the decision."""
        if decision.best_nodes or decision.unknown_reason:
            return False
        if decision.preemption is None:
            return True
        # Even a preemption that finds no victim can end a nomination, or lead to a choice: in
        # `_choose_among_equals`, `_choose_by_backoff` or `_apply_decision`.
        world = self._world
        may_choose = world.changes or world.has_races or world.evictions
        return not (decision.preemption.nominatable_nodes or pod.is_nominated or may_choose)

    def record(self, failed_keys: Sequence[str]) -> None:
        """Do what `record_failure` does, for all the pods that have failed."""
        events = {key: self._events[key] for key in failed_keys if key in self._events}
        self._world.events.extend(events.values())
        self._world.last_failures.update(events)


def _choose_among_equals(world: World, entry: QueuedPod) -> QueuedPod:
    """Choose which pod to schedule first: `entry`, or the next pod in the queue.

    Normally `entry` comes first. Either may come first if both have the same priority and last
    failed at the same moment.
    """
    next_entry = world.queue.peek() if world.changes else None
    if next_entry is None:
        return entry
    if (next_entry.pod.priority, next_entry.timestamp) != (entry.pod.priority, entry.timestamp):
        return entry
    last_change_time, _ = world.changes[-1]
    if next_entry.attempts == 0 and next_entry.timestamp == last_change_time:
        # New pods of changed workloads have the order in which those workloads were applied.
        return entry
    first = world.store.pods.get(entry.key)
    second = world.store.pods.get(next_entry.key)
    # The order matters only between different controllers, one of which is under test.
    if first is None or second is None or first.owner == second.owner:
        return entry
    if world.keeps_first_order and world.initial.has_pod(first) and world.initial.has_pod(second):
        return entry
    if world.watched.isdisjoint(map(world.store.workload_of, (first, second))):
        return entry
    decisions = _decide_together(world, (first.view, second.view))
    # If both fail, they come in any order again next time.
    if not any(map(_changes_something, decisions.values())) or world.choose(2) == 0:
        return entry
    return world.queue.swap(entry, next_entry)


def _choose_by_backoff(world: World, entry: QueuedPod) -> QueuedPod:
    """Choose which pod is tried first: `entry`, or another queued pod that could take its room.

    A pod that has failed before may be in back-off or not, and no snapshot tells. The first option
    is `entry`. The last one is the most favourable: a pod under test, from the LeaderWorkerSet
    group that has the fewest queued pods, since that group is the closest to becoming Ready.
    """

    def would_take_room(queued: QueuedPod) -> bool:
        return _changes_something(_decide(world, queued.pod))

    def group_of(queued: QueuedPod) -> str | None:
        """Return the pod's group index ("" if it has none); None if it is not under test."""
        is_watched = world.store.pods[queued.key].owner in world.watched
        return queued.pod.pod.labels.get(GROUP_INDEX_LABEL, "") if is_watched else None

    def may_overtake(queued: QueuedPod) -> bool:
        has_failed_before = queued.attempts > 0
        if entry.attempts == 1:  # this is the first attempt of `entry`, so it has no back-off
            return has_failed_before and queued.pod.priority >= entry.pod.priority
        # A new pod that overtakes the pod of another workload is `Race.NEW_POD_OVERTAKES`.
        return has_failed_before or group_of(entry) is not None

    all_due = iter(world.queue.due())
    due = list(islice(all_due, MAX_COMPETITORS))
    world.has_left_out_choices |= next(all_due, None) is not None
    competitors = [entry]
    for due_pod in due:
        if (
            may_overtake(due_pod)
            and not any(_are_alike(due_pod, competitor) for competitor in competitors)
            and would_take_room(due_pod)
        ):
            competitors.append(due_pod)
    if len(competitors) == 1 or not would_take_room(entry):
        return entry
    queued_by_group = Counter(map(group_of, (entry, *due)))
    competitors.sort(
        key=lambda queued: (group_of(queued) is not None, -queued_by_group[group_of(queued)])
    )
    options = (entry, *competitors)
    winner = options[world.choices.decide_race(Race.BACKOFF_DECIDES, len(options))]
    return entry if winner is entry else world.queue.swap(entry, winner)


def _are_alike(one: QueuedPod, other: QueuedPod) -> bool:
    """Return whether two pods are interchangeable replicas, with equal labels and specs."""
    first = one.pod.pod
    second = other.pod.pod
    return bool(first.labels) and first.labels == second.labels and first.spec == second.spec


def _changes_something(decision: Decision) -> bool:
    """Whether the decision binds a pod or involves preemption, and so can affect other pods."""
    return bool(decision.best_nodes) or decision.preemption is not None


def _pending_pod(world: World, entry: QueuedPod) -> LivePod | None:
    """Return the pod of a queue entry; None if the pod is gone, or has a node."""
    live = world.store.pods.get(entry.key)
    return None if live is None or live.node else live


def _apply_decision(world: World, decision: Decision, entry: QueuedPod, live: LivePod) -> None:
    if decision.best_nodes:
        if live.pod.was_found_unschedulable and world.snapshot.lacks_rest_of_cluster:
            world.not_checked.pop(live.key, None)  # what kept it Pending is gone by now
        node = _pick_node(world, live, decision.best_nodes)
        bind(world, live, node, tied=len(decision.best_nodes) > 1)
        return
    if decision.unknown_reason:
        world.not_checked[live.key] = decision.unknown_reason
        # It is unknown whether the pod fits. This simulation may be testing the case that it does.
        if node := other_pods.node_for_undecided_pod(world, live):
            bind(world, live, node)
            return
    has_preempted_before = bool(world.evictions)
    live = _apply_preemption(world, live, decision.preemption)
    if has_preempted_before and decision.preemption and world.choices.decide_if_late():
        # The pod is tried again before the scheduler's cache shows that its victims terminate.
        live = _apply_preemption(world, live, decision.preemption)
    record_failure(world, live, decision)
    world.queue.fail(entry, live.view, decision.rejecting_plugins or _REJECTED_BY_ERROR, world.now)


def _start_on_named_node(world: World, live: LivePod) -> None:
    """Start a new pod that sets spec.nodeName, if that node exists and its kubelet admits it."""
    if world.snapshot.has_unread_nodes:
        if world.cache.node(live.node) is None:
            pool = {HOSTNAME: (live.node,)}
            world.cluster = world.cluster.with_objects(make_nodes([live.pod], [pool], count=1))
        bind(world, live, live.node)
        return
    node = world.cache.node(live.node)
    if node is not None and kubelet.admission_failure(live, node) is None:
        bind(world, live, node.name)


def bind(world: World, live: LivePod, node: str, *, tied: bool = False) -> None:
    """Bind a pod and its claims, and hand it to the kubelet."""
    tally.placed_pods.count += 1
    bind_claims(world, live.view, node)
    kubelet.admit(world, world.bind(live, node, tied=tied))


def record_failure(world: World, live: LivePod, decision: Decision) -> None:
    """Record a failed attempt, if the pod belongs to a workload under test."""
    if world.store.workload_of(live) in world.watched:
        world.record_event(_UNSCHEDULABLE, live, **_facts_of_failure(decision))
        world.last_failures[live.key] = world.events[-1]


def _facts_of_failure(decision: Decision) -> Mapping[str, Any]:
    return {"causes": decision.node_count_by_cause, "nodes": decision.node_count}


def _pick_node(world: World, live: LivePod, winners: tuple[str, ...]) -> str:
    """Choose one of the top-scoring nodes, which the real scheduler does at random."""
    if len(winners) == 1:
        return winners[0]
    options = sorted(winners)
    if world.store.workload_of(live) not in world.watched:
        # It is least favourable if other pods take the room that the tested workloads need: first
        # the most recently freed node, and then the nodes that were added for those workloads.
        freed = [event.node for event in world.events if event.code == "stopped"]
        rank = {node: index for index, node in enumerate(freed)}
        for node, (_, served_workloads) in world.autoscaler_orders.items():
            if served_workloads & world.watched:
                rank[node] = 0
        options.sort(key=lambda node: -rank.get(node, -1))
    return options[world.choose(len(options))]


def _pick_node_to_preempt_on(world: World, preemption: Preemption) -> str:
    """Choose one of the nodes that are equally good for a preemption.

    With `tie_losers`, that is a node on which one of them is a victim. Otherwise it is the one that
    most waiting pods may use, since those are then left with the losers' nodes.
    """
    nodes = preemption.nominatable_nodes
    losers = world.choices.tie_losers
    if not losers:
        return nodes[world.choose(len(nodes))]
    pending = filter(None, map(world.store.pods.get, world.cache.pending_pods))
    rivals = {live.owner or live.key: live.view for live in pending}.values()

    def threat_to_losers(name: str) -> tuple[bool, int, int]:
        victims = (world.store.pods.get(pod.key) for pod in preemption.candidates[name].victims)
        stopped = {live.key for live in victims if live and not live.terminating}
        node = world.cluster.nodes[name]
        rival_count = sum(other_pods.may_run_on(pod, node) for pod in rivals)
        return not losers.isdisjoint(stopped), rival_count, len(stopped)

    return max(nodes, key=threat_to_losers)


def _apply_preemption(world: World, live: LivePod, preemption: Preemption | None) -> LivePod:
    """Delete the victims of a preemption, and return the preempting pod with its nominated node.

    If preemption found no node, the pod's earlier nomination may be cleared instead.
    """
    if preemption is None or not preemption.enabled or not preemption.eligible:
        return live
    if (
        not preemption.nominatable_nodes
    ):  # evictions help on no node; "" clears the pod's nomination
        return live if preemption.stays_nominated else world.nominate(live, "")
    node = _pick_node_to_preempt_on(world, preemption)
    candidate = preemption.candidates[node]
    victim_keys = tuple(victim.key for victim in candidate.victims)
    # A victim that terminates already loses nothing, and one that is starting serves no budget.
    stopped = [pod for pod in map(world.store.pods.get, victim_keys) if pod and not pod.terminating]
    serving = (pod for pod in stopped if pod.ready or world.initial.has_pod_on_node(pod))
    budgets = sorted(
        {key for pod in serving for key in candidate.violated_budgets_by_victim.get(pod.key, ())}
    )
    equally_good = (preemption.candidates[name] for name in preemption.nominatable_nodes)
    possible_victims = {
        pod.key for option in equally_good for pod in (*option.victims, *option.alternative_victims)
    }
    world.record_event(
        "preempts",
        live,
        node,
        victims=victim_keys,
        stops=tuple(stopped),
        equals=frozenset(possible_victims),
        violations=candidate.budget_violation_count,
        budgets=tuple(budgets),
    )
    world.evictions[live.key, live.uid, node] += 1
    live = world.nominate(live, node)
    for victim_key in victim_keys:
        world.delete(victim_key, why=Deleted.PREEMPTED.of(live.key), by=Disruption.PREEMPTED)
    # Pods of lower priority that were nominated for this node lose their nomination.
    for nominee in displaced_nominees(live.view, node, world.cluster):
        if nominee.key in world.store.pods:
            world.nominate(world.store.pods[nominee.key], "")
            world.queue.requeue(nominee.key, world.now)
    return live


def why_pending(world: World, live: LivePod) -> str:
    """Return why the pod is pending.

    If the scheduler has tried the pod, the reason comes from the latest attempt.
    """
    if event := world.last_failures.get(live.key):
        return format_rejection(event.facts["causes"], event.facts["nodes"])
    hold_reason = world.scheduler.pre_enqueue_rejection(live.view, world.cluster)
    if hold_reason is not None and hold_reason.causes:
        return hold_reason.causes[0].sentence()
    if not world.scheduler.serves(live.view):
        return NOT_TRIED
    decision = world.decisions.session([live.view], world.cluster)[live.key]
    return (
        format_rejection(decision.node_count_by_cause, decision.node_count)
        if decision.node_count_by_cause
        else NOT_TRIED
    )


def bind_claims(world: World, pod: PodView, node: str) -> None:
    """Bind the pod's unbound PersistentVolumeClaims, and allocate the pod's devices.

    The claims are bound to volumes that the node can use.
    """
    labels = world.cluster.nodes[node].labels
    changed: list[Object] = list(bind_pod_claims(pod, labels, world.snapshot, world.server))
    if world.scheduler.serves(pod):
        changed += world.scheduler.device_claims(pod, world.cluster, node)
    if changed:
        world.set_objects(changed)
