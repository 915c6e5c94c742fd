"""The simulated autoscaler loop, which adds nodes for pods that fit no existing node.

Upstream: both Karpenter and Cluster Autoscaler look at unschedulable pods every 10 seconds.
Differences: every new node starts successfully, unless the snapshot shows that earlier ones failed
to start. A broken autoscaler adds none. Nodes are never removed.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Mapping, Sequence
from functools import cache, partial
from itertools import filterfalse, islice
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.base.record import Record, replace
from kschedx.base.work import free_of_charge
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Affinity, NodeAffinity, Pod, PodSpec
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.selectors import (
    NOT_IN,
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
)
from kschedx.model.api.storage import CSINode
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.daemon_pods import first_pods
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pod_view import PodView, replica_key
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import (
    CLUSTER_AUTOSCALER,
    EXPENDABLE_PRIORITY_CUTOFF,
    KARPENTER,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.autoscaler import AddedNode, Autoscaler, mark_unschedulable
from kschedx.replay.autoscalers.factory import Autoscaling
from kschedx.replay.autoscalers.reasons import Why
from kschedx.replay.autoscalers.scale_up import ScaleUp
from kschedx.replay.engine.causes.simulation import CannotStart, Unknown
from kschedx.replay.simulate import nodes
from kschedx.replay.simulate.events import AUTOSCALER
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.stopped_actors import autoscaler_failure
from kschedx.replay.simulate.world import World

SCAN_SECONDS: Final = 10
_MAX_CACHED_SPECS: Final = 4096
MAX_NODES_FOR_ONE_POD: Final = 3
"""Maximum number of nodes that the autoscaler adds for one pod, and that stay unused.

If the pod is still pending after that, the scheduler and the autoscaler evidently disagree about
which nodes suit it. The pod is then reported as not checked.
"""


def cluster_now(world: World) -> ClusterView:
    """Return the cluster view, with its snapshot updated to the simulation's current pods."""
    pods = world.store.pods.objects()
    snapshot = replace(world.snapshot, objects={**world.snapshot.objects, Pod: pods})
    return world.cluster.with_snapshot(snapshot)


_Model = Callable[[], Autoscaler | None]


def model_now(world: World, pods: Sequence[LivePod] = ()) -> _Model:
    """Return a function that creates the autoscaler's model for the present cluster, once.

    The questions about the Pending ones of `pods` then share one pass of the autoscaler.
    """

    def create() -> Autoscaler | None:
        if world.autoscaling is None:
            return None
        failed = (live.pod for live in pods if not live.node and live.key in world.last_failures)
        cluster = cluster_now(world).with_objects(list(map(mark_unschedulable, failed)))
        return world.autoscaling.of(cluster)

    return cache(create)


def mark_unknown_scale_ups(world: World, pods: Iterable[LivePod]) -> None:
    """Mark a pending pod as "not checked" if the autoscaler's decision for it is unknown."""
    if world.autoscaling is None:
        return
    pods = list(pods)
    by_owner = dict[object, ScaleUp | None]()
    model = model_now(world, pods)
    for live in pods:
        if group := _unknown_group_that_matters(world, live):
            world.not_checked.setdefault(live.key, Unknown.EMPTY_GROUP.of(group))
        if not (
            live.node or live.terminal or live.key in world.not_checked or _is_doomed(world, live)
        ):
            key = (live.owner, live.revision) if live.owner is not None else live.key
            if key not in by_owner:
                by_owner[key] = unknown_scale_up(world, live.view, model)
            if (answer := by_owner[key]) is not None:
                world.not_checked[live.key] = Unknown.SCALE_UP.of(answer.autoscaler)
                world.unknown_scale_ups[live.key] = answer


def _is_doomed(world: World, live: LivePod) -> bool:
    """Return whether no new node helps a pod, as a failed one has its disk."""
    if not world.failed_nodes:
        return False
    disks = world.attachments.attached_elsewhere(live.pod, world.snapshot)
    return any(disk.node in world.failed_nodes for disk in disks)


def _unknown_group_that_matters(world: World, live: LivePod) -> str:
    """Return an unknown node group that could change whether the pod gets a node; else "".

    It may take the pods that keep this one off a new node, or those that its node came for.
    """
    owner = world.store.workload_of(live)
    ordered = world.ordered_for
    if live.node:  # only an expendable pod gets no node of its own
        is_expendable = live.view.priority < EXPENDABLE_PRIORITY_CUTOFF
        return ordered.get(live.node, ("", ()))[0] if is_expendable else ""
    for name, (group, owners) in ordered.items():
        node = world.cache.node(name)
        if group and node and owners != {owner} and may_run_on(live.view, node):
            return group
    return ""


def unknown_scale_up(world: World, pod: PodView, model: _Model | None = None) -> ScaleUp | None:
    """Return the autoscaler's answer for a pod that fits no node, if that answer is open."""
    scheduler = world.scheduler
    if world.autoscaling is None or scheduler.hold_verdict(pod, world.cluster) is not None:
        return None
    attempt = scheduler.place(pod, world.cluster)
    if attempt.winners or attempt.prefilter is not None or attempt.error:
        return None
    is_marked = model is not None and pod.key in world.last_failures
    asked = mark_unschedulable(pod.pod) if is_marked else pod.pod
    model = model or model_now(world)
    if (autoscaler := model()) is None or autoscaler.plans_node_for(asked):
        return None
    answer = scale_up(world, asked, model)
    return answer if answer is not None and answer.undecided else None


def scale_up(world: World, pod: Pod, model: _Model | None = None) -> ScaleUp | None:
    """Return the autoscaler's decision for a pod that fits no node.

    Returns None if the cluster has no autoscaler. Questions about one moment can share a `model`.
    """
    autoscaler = (model or model_now(world))()
    if autoscaler is None:
        return None
    answer = autoscaler.answer(pod)

    if answer.adds is False or answer.trouble:
        return answer
    failure = autoscaler_failure(world, answer.autoscaler, pod)
    if failure is None or not failure.is_certain:
        return answer
    why = Why.BROKEN if failure.state else Why.QUOTED
    return replace(answer, trouble=why.of(text=failure.state or failure.message))


def _least_favourable_first(
    world: World, plans: Sequence[Sequence[AddedNode]], waiting: Mapping[str, LivePod]
) -> Sequence[Sequence[AddedNode]]:
    """Sort the plans by the pods under test that they serve, then by the nodes that these lose."""
    own = {k: live for k, live in waiting.items() if world.store.workload_of(live) in world.watched}
    one_of_each = {live.owner: live.view for live in own.values()}.values()

    def merit(plan: Sequence[AddedNode]) -> tuple[int, int]:
        usable = (any(may_run_on(pod, NodeView(each.node)) for pod in one_of_each) for each in plan)
        return sum(key in own for each in plan for key in each.pods), -sum(usable)

    return sorted(plans, key=merit) if plans[1:] else plans


def autoscaler_of_node(node: Node) -> str:
    """Return the name of the autoscaler that has added a node in a simulation."""
    return KARPENTER if NODE_POOL in node.labels else CLUSTER_AUTOSCALER


def _is_no_better(now: Snapshot, before: Snapshot) -> bool:
    """Return whether no change since `before` can make an autoscaler add a node for an old pod."""
    for kind in now.objects.keys() - {Pod, PodDisruptionBudget, CSINode}:
        for key in before.changed_keys(kind, now):
            old = before.get(kind, key)
            new = now.get(kind, key)
            if not isinstance(new, Node):
                return False
            if isinstance(old, Node) and not (
                old.labels == new.labels and set(old.spec.taints) < set(new.spec.taints)
            ):
                return False
    return True


class _Chances(Record):
    """Whether pods may get a new node, while the nodes and claims are those of `snapshot`."""

    snapshot: Snapshot
    model: Autoscaler
    by_pod: dict[Hashable, bool]
    """The answers, for all pods that are alike."""


class AutoscalerLoop:
    """Scans the pending pods of one simulation, and adds the nodes that the autoscaler orders."""

    def __init__(self, world: World, autoscaling: Autoscaling) -> None:
        self._world = world
        self._autoscaling = autoscaling
        self._starting_nodes: dict[str, AddedNode] = {}
        """The nodes that were ordered and have not yet joined the cluster, by name."""
        self._ordered: dict[str, list[str]] = {}
        """The nodes that were ordered for each pod, by the pod's uid."""
        self._stranded: set[str] = set()
        """The pods whose spread rules ask for a node in a lost zone. No later scan helps them."""
        self._unqueued: list[str] = []
        self.nodes_ordered = 0
        self._chances: _Chances | None = None
        self._outside = cached_by_identity(self._outside_lost_zones, _MAX_CACHED_SPECS)
        self._scan_planned = False
        self._last_synced: tuple[Snapshot, object] | None = None
        self._seen: tuple[object, Seconds] = ((), -1)
        """The pending pods and the time of the cluster's latest change, as of the last scan.

        No new scan is planned until one of the two changes.
        """

    def sync(self) -> None:
        """Plan a scan of the pending pods, unless nothing has changed since the last scan."""
        if self._unqueued and self._world.is_idle:
            self._world.event_queue.add(self._world.now, AUTOSCALER, self._retry_stranded)
        if self._scan_planned or not self._world.cache.waiting or self._is_as_last_time():
            return
        waiting = self._waiting()
        if waiting and self._state(waiting) != self._seen:
            self._scan_planned = True
            self._world.event_queue.add(self._world.now + SCAN_SECONDS, AUTOSCALER, self._scan)

    def _is_as_last_time(self) -> bool:
        world = self._world
        last = self._last_synced
        state = world.cache.waiting, world.pods_changed_at, len(self._starting_nodes)
        self._last_synced = world.snapshot, state
        if last is None or last[1] != state:
            return False
        return last[0].differs_only_in([PodDisruptionBudget], world.snapshot)

    def _state(self, waiting: Mapping[str, LivePod]) -> tuple[object, Seconds]:
        return tuple(live.uid for live in waiting.values()), self._world.pods_changed_at

    def _waiting(self) -> dict[str, LivePod]:
        """Return the pending pods that still need a new node, by pod key.

        Pods are left out if they have a nominated node, or if a node is already starting for them.
        """
        world = self._world
        expected = {key for ordered in self._starting_nodes.values() for key in ordered.pods}
        waiting = world.cache.waiting
        keys = filterfalse(expected.__contains__, filterfalse(self._stranded.__contains__, waiting))
        return {
            key: world.store.pods[key]
            for key in keys
            if not (view := waiting[key]).pod.status.nominated_node_name
            and world.scheduler.hold_verdict(view, world.cluster) is None
        }

    def _scan(self) -> None:
        world = self._world
        self._scan_planned = False
        self._last_synced = None
        waiting = self._waiting()
        self._seen = self._state(waiting)
        pods = []
        for live in waiting.values():
            if sum(map(self._is_unused, self._ordered.get(live.uid, ()))) < MAX_NODES_FOR_ONE_POD:
                pods.append(self._as_served(live.pod))
            else:
                world.not_checked[live.key] = Unknown.NODES_IN_VAIN.of()
        if not any(map(self._may_add_for, pods)):
            return
        asked = {pod.key for pod in pods}
        plans = world.shared(AUTOSCALER, lambda: self._autoscaling.of(self._cluster()).plans(pods))
        world.scale_up_varies |= any(each.is_contested for plan in plans for each in plan)
        plans = _least_favourable_first(world, plans, waiting)
        copies: dict[Seconds, list[AddedNode]] = {}
        for ordered in plans[world.choose(len(plans)) if plans[1:] else 0]:
            # Karpenter plans for every pending pod, also for those that have had their nodes.
            served = [waiting[key] for key in ordered.pods if key in asked]
            if not served or self._never_joins(ordered, served):
                continue
            for live in filter(None, map(waiting.get, ordered.pods)):
                self._ordered.setdefault(live.uid, []).append(ordered.node.name)
            self._starting_nodes[ordered.node.name] = ordered
            self.nodes_ordered += 1
            due = world.now + ordered.delay_seconds + self._autoscaling.node_start_seconds
            if ordered.is_copy:  # Cluster Autoscaler orders them at once, and for no certain pod
                copies.setdefault(due, []).append(ordered)
                owners = {world.store.workload_of(waiting[k]) for k in ordered.pods if k in waiting}
                world.ordered_for[ordered.node.name] = ordered.doubt, owners
            else:
                world.event_queue.add(due, AUTOSCALER, partial(self._join, [ordered]))
        for due, together in copies.items():
            world.event_queue.add(due, AUTOSCALER, partial(self._join, together))

    def _outside_lost_zones(self, spec: PodSpec) -> PodSpec:
        return _outside_zones(spec, self._world.lost_zones)

    def _as_served(self, pod: Pod) -> Pod:
        return replace(pod, spec=self._outside(pod.spec)) if self._world.lost_zones else pod

    def _is_unused(self, name: str) -> bool:
        """Return whether a new node has taken no waiting pod. Other pods may have come first."""
        pods = self._world.store.pods.on_nodes([name])
        return all(
            is_one_per_node(live.pod) or live.owner is None or live.owner.kind == "Node"
            for live in pods
        )

    def _may_add_for(self, pod: Pod) -> bool:
        """Return False for a pod that gets no node as long as only pods change.

        Most clusters have such a pod, and every scan would plan for it in vain.
        """
        return self._world.shared((AUTOSCALER, pod.key), partial(self._has_chance, pod))

    def _has_chance(self, pod: Pod) -> bool:
        if self._was_hopeless(pod):
            return False
        chances = self._current_chances()
        key = (pod.metadata.controller, replica_key(pod))
        if key not in chances.by_pod:
            chances.by_pod[key] = chances.model.may_add_for(pod)
        return chances.by_pod[key]

    def _current_chances(self) -> _Chances:
        last = self._chances
        now = self._world.snapshot
        if last is not None and last.snapshot.differs_only_in([PodDisruptionBudget], now):
            return last
        known = last.by_pod if last is not None and _is_no_better(now, last.snapshot) else {}
        hopeless = {key: False for key, has_chance in known.items() if not has_chance}
        self._chances = _Chances(now, self._autoscaling.of(self._world.cluster), hopeless)
        return self._chances

    def _was_hopeless(self, pod: Pod) -> bool:
        """Return whether a pod had no chance at the start, and nodes were only closed or added."""
        initial = self._world.initial
        if initial.snapshot.get(Pod, pod.key) is not pod or not _is_no_better(
            self._world.snapshot, initial.snapshot
        ):
            return False
        if pod.key not in initial.hopeless:
            with free_of_charge():  # else the answers of --each would depend on their order
                initial.hopeless[pod.key] = not self._autoscaling.of(initial.cluster).may_add_for(
                    pod
                )
        return initial.hopeless[pod.key]

    def _never_joins(self, ordered: AddedNode, pods: Sequence[LivePod]) -> bool:
        """Return whether the node must come from an autoscaler that fails all its pods."""
        world = self._world
        name = autoscaler_of_node(ordered.node)
        if ordered.node.labels.get(ZONE) in self._world.lost_zones:
            for live in pods:
                if _may_avoid_zones(live.pod.spec):
                    world.not_checked[live.key] = Unknown.SCALE_UP.of(name)
                else:
                    self._strand(live)
            return True
        failures = [autoscaler_failure(world, name, live.pod) for live in pods]
        for live, failure in zip(pods, failures, strict=True):
            if failure and not failure.is_certain:
                world.doubt(live, CannotStart.NEEDS_NODE.of(failure.message))
        return all(failure and failure.is_certain for failure in failures)

    def _strand(self, live: LivePod) -> None:
        """Let the scheduler try a pod only once more, at the end. Each new pod would wake it."""
        self._stranded.add(live.key)
        self._unqueued.append(live.key)
        self._world.queue.remove(live.key)

    def _retry_stranded(self) -> None:
        world = self._world
        keys = self._unqueued
        self._unqueued = []
        for key in filter(world.cache.waiting.__contains__, keys):
            world.enqueue(world.store.pods[key])

    def _cluster(self) -> ClusterView:
        """Return the cluster as if the ordered nodes had joined and were running their pods."""
        world = self._world
        coming: list[Object] = []
        for ordered in self._starting_nodes.values():
            coming.append(ordered.node)
            if like := world.cache.node(ordered.like.name):
                coming += first_pods(ordered.node, like, world.cluster)
        placed = [
            world.store.pods[key].pod.with_spec(node_name=ordered.node.name)
            for ordered in self._starting_nodes.values()
            for key in ordered.pods
            if key in world.store.pods and not world.store.pods[key].node
        ]
        cluster = cluster_now(world).with_objects([*coming, *placed])
        stranded = sorted(self._stranded.intersection(cluster.waiting))
        return cluster.without_objects(Pod, stranded) if stranded else cluster

    def _join(self, together: Sequence[AddedNode]) -> None:
        """Add ordered nodes to the cluster once they have started."""
        world = self._world
        for ordered in together:
            del self._starting_nodes[ordered.node.name]
            world.scaled_up[ordered.node.name] = ordered.node
            for live in islice(filter(None, map(world.store.pods.get, ordered.pods)), 1):
                world.record("node-added", live, ordered.node.name)
        if together[0].is_copy:
            nodes.add_together(world, [(each.node, each.like) for each in together])
        else:
            nodes.add(world, together[0].node, together[0].like)


def _may_avoid_zones(spec: PodSpec) -> bool:
    """Return False if the pod must be spread over zones, and a lost one still counts for that."""
    return not any(
        rule.topology_key == ZONE
        and rule.when_unsatisfiable != "ScheduleAnyway"
        and rule.node_taints_policy != "Honor"
        for rule in spec.topology_spread_constraints
    )


def _outside_zones(spec: PodSpec, zones: Collection[str]) -> PodSpec:
    """Return a pod's spec as an autoscaler serves it once it has given up on these zones."""
    if not zones or not _may_avoid_zones(spec):
        return spec
    elsewhere = NodeSelectorRequirement(ZONE, NOT_IN, tuple(sorted(zones)))
    required = spec.required_nodes or NodeSelector((NodeSelectorTerm(),))
    terms = tuple(
        replace(term, match_expressions=(*term.match_expressions, elsewhere))
        for term in required.node_selector_terms
    )
    of_nodes = replace(spec.node_affinity or NodeAffinity(), required=NodeSelector(terms))
    return replace(spec, affinity=replace(spec.affinity or Affinity(), node_affinity=of_nodes))
