"""The simulated scheduling loop of kube-scheduler.

Upstream: pkg/scheduler/schedule_one.go (v1.35.4), ScheduleOne, handleSchedulingFailure;
framework/preemption/preemption.go prepareCandidate.
Differences: an attempt takes no time; binding never fails.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from functools import partial
from itertools import islice
from typing import Final

from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.leaderworkerset import GROUP_INDEX_LABEL
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.attempt import Preemption
from kschedx.replay.engine.candidates import displaced_nominees
from kschedx.replay.engine.causes.simulation import NOT_TRIED, Deleted
from kschedx.replay.engine.decision import Decision, format_rejection
from kschedx.replay.engine.queue import QueuedPod
from kschedx.replay.simulate import kubelet, other_pods
from kschedx.replay.simulate.controllers.persistent_volumes import bind_pod_claims
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Race
from kschedx.replay.simulate.world import World

MAX_COMPETITORS: Final = 32
"""Maximum number of queued pods that are considered for the same freed room."""
_ERROR = frozenset({"error"})


def run(world: World) -> bool:
    """Try to schedule each queued pod that is due for an attempt.

    Return whether there was any such pod.
    """
    tried = False
    while world.busy_for is None and not (world.stopped_because or world.is_cut_off()):
        world.queue.fail_while(partial(_plugins_if_skippable, world, {}), world.now)
        entries = world.queue.pop(world.now)
        if not entries:
            break
        tried = True
        if len(entries) == 1:
            entry = _choose_among_equals(world, entries[0])
            entries = (_choose_by_backoff(world, entry) if world.has_races else entry,)
        waiting = [live for entry in entries if (live := _pending_pod(world, entry)) is not None]
        decisions = _session(world, [live.view for live in waiting])
        for entry in entries:
            live = _pending_pod(world, entry)
            if live is not None:
                _apply_decision(world, decisions[live.key], entry, live)
            elif entry.key in world.cache.waiting:
                _start_on_named_node(world, world.store.pods[entry.key])
        # Controllers may replace the victims and update their budgets before the next attempt.
        preempts = any(each.preemption and each.preemption.nominated for each in decisions.values())
        if preempts and world.keeps_first_order and world.queue.peek() and world.choose(2):
            break
    return tried


def _decide(world: World, pod: PodView) -> Decision:
    return world.shared(pod.key, lambda: world.decisions.decide(pod, world.cluster))


def _session(world: World, pods: Sequence[PodView]) -> Mapping[str, Decision]:
    keys = tuple([pod.key for pod in pods])
    return world.shared(keys, lambda: world.decisions.session(pods, world.cluster))


def _plugins_if_skippable(
    world: World, known: dict[str, frozenset[str]], pod: PodView
) -> frozenset[str] | None:
    """Return the plugins that reject the pod, if the simulation can skip its scheduling attempt.

    An attempt can be skipped if it would fail without preempting anything. Return None for any
    other attempt, and for pods of the workloads that the user asked about. `known` has the results
    for the present state of the cluster, by equivalence key.
    """
    live = world.store.pods.get(pod.key)
    if live is None or live.node or live.view is not pod or world.is_cut_off():
        return None
    if live.owner is not None and world.store.top_owner(live.owner) in world.watched:
        return None
    if (key := world.equivalence_key(pod)) not in known:
        decision = _decide(world, pod)
        if decision.unknown_reason or _changes_something(decision):
            return None
        known[key] = decision.rejected_by
    return known[key]


def _choose_among_equals(world: World, entry: QueuedPod) -> QueuedPod:
    """Choose which pod to schedule first: `entry`, or the next pod in the queue.

    Normally `entry` comes first. Either may come first if both have the same priority and last
    failed at the same moment.
    """
    other = world.queue.peek()
    if (
        other is None
        or not world.changes
        or (other.pod.priority, other.timestamp) != (entry.pod.priority, entry.timestamp)
        or (other.attempts == 0 and other.timestamp == world.changes[-1][0])
    ):
        # New pods of changed workloads have the order in which these were written.
        return entry
    one = world.store.pods.get(entry.key)
    another = world.store.pods.get(other.key)
    if one is None or another is None or one.owner == another.owner:
        return entry
    if world.keeps_first_order and world.initial.has(one) and world.initial.has(another):
        return entry
    if world.watched.isdisjoint(map(world.store.workload_of, (one, another))):
        return entry
    decisions = _session(world, (one.view, another.view))
    # If both fail, they come in any order again next time.
    if not any(map(_changes_something, decisions.values())) or world.choose(2) == 0:
        return entry
    return world.queue.swap(entry, other)


def _choose_by_backoff(world: World, entry: QueuedPod) -> QueuedPod:
    """Choose which of the pods that could take freed room is tried first.

    A pod that has failed before may be in back-off or not, and no snapshot tells. The last option
    is a pod under test, of the group that lacks the fewest, which may become Ready with it.
    """

    def acts(queued: QueuedPod) -> bool:
        return _changes_something(_decide(world, queued.pod))

    def group_of(queued: QueuedPod) -> str | None:
        is_watched = world.store.pods[queued.key].owner in world.watched
        return queued.pod.pod.labels.get(GROUP_INDEX_LABEL, "") if is_watched else None

    def may_lead(queued: QueuedPod) -> bool:
        if entry.attempts == 1:  # a new pod has no back-off
            return queued.attempts > 0 and queued.pod.priority >= entry.pod.priority
        return queued.attempts > 0 or group_of(entry) is not None  # else see NEW_POD_OVERTAKES

    due = list(islice(world.queue.due(), MAX_COMPETITORS))
    competitors = [entry]
    for due_pod in due:
        if (
            may_lead(due_pod)
            and not any(_are_alike(due_pod, competitor) for competitor in competitors)
            and acts(due_pod)
        ):
            competitors.append(due_pod)
    if len(competitors) == 1 or not acts(entry):
        return entry
    lacks = Counter(map(group_of, (entry, *due)))
    competitors.sort(key=lambda queued: (group_of(queued) is not None, -lacks[group_of(queued)]))
    first = (entry, *competitors)[world.choices.decide(Race.BACKOFF_DECIDES, len(competitors) + 1)]
    return entry if first is entry else world.queue.swap(entry, first)


def _are_alike(one: QueuedPod, other: QueuedPod) -> bool:
    first = one.pod.pod
    second = other.pod.pod
    return bool(first.labels) and first.labels == second.labels and first.spec == second.spec


def _changes_something(decision: Decision) -> bool:
    """Whether the decision binds a pod or involves preemption, and so can affect other pods."""
    return bool(decision.winners) or decision.preemption is not None


def _pending_pod(world: World, entry: QueuedPod) -> LivePod | None:
    live = world.store.pods.get(entry.key)
    return None if live is None or live.node else live


def _apply_decision(world: World, decision: Decision, entry: QueuedPod, live: LivePod) -> None:
    if decision.winners:
        bind(world, live, _pick_node(world, live, decision.winners))
        return
    if decision.unknown_reason:
        world.not_checked[live.key] = decision.unknown_reason
        if node := other_pods.node_to_take(world, live):
            bind(world, live, node)
            return
    is_busy = bool(world.evictions)
    live = _apply_preemption(world, live, decision.preemption)
    if is_busy and decision.preemption and world.choices.lags():
        # The pod is tried again before the scheduler's cache shows that its victims terminate.
        live = _apply_preemption(world, live, decision.preemption)
    record_failure(world, live, decision)
    world.queue.fail(entry, live.view, decision.rejected_by or _ERROR, world.now)


def _start_on_named_node(world: World, live: LivePod) -> None:
    """Start a new pod that sets spec.nodeName, if that node exists and its kubelet admits it."""
    node = world.cache.node(live.node)
    if node is not None and kubelet.admission_failure(live, node) is None:
        bind(world, live, node.name)


def bind(world: World, live: LivePod, node: str) -> None:
    """Bind a pod and its claims, and hand it to the kubelet."""
    bind_claims(world, live.view, node)
    kubelet.admit(world, world.bind(live, node))


def record_failure(world: World, live: LivePod, decision: Decision) -> None:
    """Record a failed attempt, if the pod belongs to a workload under test."""
    if world.store.workload_of(live) in world.watched:
        world.record("unschedulable", live, causes=decision.causes, nodes=decision.node_count)
        world.last_failures[live.key] = world.events[-1]


def _pick_node(world: World, live: LivePod, winners: tuple[str, ...]) -> str:
    """Choose one of the top-scoring nodes, which the real scheduler does at random."""
    if len(winners) == 1:
        return winners[0]
    order = sorted(winners)
    if world.store.workload_of(live) not in world.watched:
        # Least favourable: other pods take the nodes that were freed, the latest first, or added.
        freed = [event.node for event in world.events if event.code == "stopped"]
        latest = {node: index for index, node in enumerate(freed)}
        latest |= {n: 0 for n, (_, owners) in world.ordered_for.items() if owners & world.watched}
        order.sort(key=lambda node: -latest.get(node, -1))
    return order[world.choose(len(order))]


def _apply_preemption(world: World, live: LivePod, preemption: Preemption | None) -> LivePod:
    """Delete the victims of a preemption, and set the preempting pod's nominated node.

    If preemption found no node, the pod's earlier nomination may be cleared instead.
    """
    if preemption is None or not preemption.enabled or not preemption.eligible:
        return live
    if not preemption.nominated:
        return live if preemption.stays_nominated else world.nominate(live, "")
    node = preemption.nominated[world.choose(len(preemption.nominated))]
    candidate = preemption.candidates[node]
    victims = tuple(victim.key for victim in candidate.victims)
    # A victim that terminates already loses nothing, and one that is starting serves no budget.
    stops = [live for live in map(world.store.pods.get, victims) if live and not live.terminating]
    serving = (each for each in stops if each.ready or world.initial.has_on_node(each))
    budgets = sorted({key for each in serving for key in candidate.violated.get(each.key, ())})
    ties = (preemption.candidates[name] for name in preemption.nominated)
    equals = {pod.key for each in ties for pod in (*each.victims, *each.equivalent_pods)}
    world.record(
        "preempts",
        live,
        node,
        victims=victims,
        stops=tuple(stops),
        equals=frozenset(equals),
        violations=candidate.violations,
        budgets=tuple(budgets),
    )
    world.evictions[live.key, live.uid, node] += 1
    live = world.nominate(live, node)
    for victim in victims:
        world.delete(victim, why=Deleted.PREEMPTED.of(live.key), by=Disruption.PREEMPTED)
    for other in displaced_nominees(live.view, node, world.cluster):
        if other.key in world.store.pods:
            world.nominate(world.store.pods[other.key], "")
            world.queue.requeue(other.key, world.now)
    return live


def why_pending(world: World, live: LivePod) -> str:
    """Return why the pod is pending.

    If the scheduler has tried the pod, the reason comes from the latest attempt.
    """
    if event := world.last_failures.get(live.key):
        return format_rejection(event.facts["causes"], event.facts["nodes"])
    held = world.scheduler.hold_verdict(live.view, world.cluster)
    if held is not None and held.causes:
        return held.causes[0].sentence()
    if not world.scheduler.serves(live.view):
        return NOT_TRIED
    decision = world.decisions.session([live.view], world.cluster)[live.key]
    return format_rejection(decision.causes, decision.node_count) if decision.causes else NOT_TRIED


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
