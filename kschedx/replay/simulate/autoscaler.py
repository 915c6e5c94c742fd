"""The simulated autoscaler loop, which adds nodes for pods that fit no existing node.

A rollout or a drain may finish only because Karpenter or Cluster Autoscaler adds a node.
`AutoscalerLoop` asks a model of the autoscaler (`replay/autoscalers/`) which nodes it would order,
and lets them join after their start time. The functions above it ask the same model about the pods
that are still Pending when a simulation ends. Where the model cannot tell, the pod is marked as
"not checked", which means that its result is unknown.

`world.watched` holds the workloads under test. `world.autoscaler_orders` has a pair for each node
that Cluster Autoscaler has ordered: the unknown node group that might have grown instead ("" if
none), and the workloads for which the node was ordered.

Upstream: both Karpenter and Cluster Autoscaler look at unschedulable pods every 10 seconds.
Differences: every new node starts successfully, unless the snapshot shows that earlier ones failed
to start. A broken autoscaler adds none. Nodes are never removed.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import filterfalse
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
from kschedx.model.cluster.nodes.daemon_pods import initial_pods_of_node
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView, replica_key
from kschedx.model.cluster.workloads.ownership import is_one_per_node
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
"""Maximum number of unused nodes that the autoscaler adds for one pod.

If the pod is still pending after that, the scheduler and the autoscaler evidently disagree about
which nodes suit it. The pod is then reported as not checked.
"""


def current_cluster_view(world: World) -> ClusterView:
    """Return the cluster view, with its snapshot updated to the simulation's current pods."""
    pods = world.store.pods.objects()
    snapshot = replace(world.snapshot, objects={**world.snapshot.objects, Pod: pods})
    return world.cluster.with_snapshot(snapshot)


_ModelFactory = Callable[[], Autoscaler | None]
"""A function that returns the autoscaler's model, or None if the cluster has no autoscaler."""


def lazy_autoscaler_model(world: World, pods: Sequence[LivePod] = ()) -> _ModelFactory:
    """Return a function that builds the autoscaler's model of the present cluster on first use.

    Those of `pods` that the scheduler has rejected are marked as unschedulable in the model, so
    that one pass of the autoscaler answers the questions about all of them.
    """

    def create() -> Autoscaler | None:
        if world.autoscaling is None:
            return None
        rejected = (live.pod for live in pods if not live.node and live.key in world.last_failures)
        cluster = current_cluster_view(world).with_objects(list(map(mark_unschedulable, rejected)))
        return world.autoscaling.model_for(cluster)

    return cache(create)


def mark_unknown_scale_ups(world: World, pods: Iterable[LivePod]) -> None:
    """Mark as "not checked" each of `pods` whose fate depends on an unknown autoscaler decision."""
    if world.autoscaling is None:
        return
    pods = list(pods)
    answers = dict[object, ScaleUp | None]()
    model = lazy_autoscaler_model(world, pods)
    for live in pods:
        if group := _unknown_group_that_matters(world, live):
            world.not_checked.setdefault(live.key, Unknown.EMPTY_GROUP.of(group))
        if live.node or live.terminal or live.key in world.not_checked:
            continue
        if _has_disk_on_failed_node(world, live):  # no new node would help the pod
            continue
        # The pods of one controller and revision get the same answer.
        key = (live.owner, live.revision) if live.owner is not None else live.key
        if key not in answers:
            answers[key] = unknown_scale_up(world, live.view, model)
        if (answer := answers[key]) is not None:
            world.not_checked[live.key] = Unknown.SCALE_UP.of(answer.autoscaler)
            world.unknown_scale_ups[live.key] = answer


def _has_disk_on_failed_node(world: World, live: LivePod) -> bool:
    if not world.failed_nodes:
        return False
    disks = world.attachments.attached_elsewhere(live.pod, world.snapshot)
    return any(disk.node in world.failed_nodes for disk in disks)


def _unknown_group_that_matters(world: World, live: LivePod) -> str:
    """Return the name of an unknown node group that could change the pod's fate; "" if none.

    A node group is unknown if it has no node that shows what its new nodes would be like. The real
    Cluster Autoscaler may grow such a group instead of the one that grew in the simulation.
    """
    workload = world.store.workload_of(live)
    if live.node:
        # An expendable pod gets no node of its own. If it runs on a node that was ordered for
        # other pods, that node may never come.
        is_expendable = live.view.priority < EXPENDABLE_PRIORITY_CUTOFF
        if not is_expendable:
            return ""
        group, _ = world.autoscaler_orders.get(live.node, ("", ()))
        return group
    # If other workloads go to the unknown group, this pod may get the node that they took.
    for node_name, (group, served_workloads) in world.autoscaler_orders.items():
        node = world.cache.node(node_name)
        if group and node and served_workloads != {workload} and may_run_on(live.view, node):
            return group
    return ""


def unknown_scale_up(
    world: World, pod: PodView, model: _ModelFactory | None = None
) -> ScaleUp | None:
    """Return the autoscaler's answer for a pod if it is unknown whether a node is added.

    Return None if the decision is known, or if the pod is not waiting for a new node, for example
    because it fits an existing one. `model` is a result of `lazy_autoscaler_model` to reuse.
    """
    scheduler = world.scheduler
    if world.autoscaling is None or scheduler.pre_enqueue_rejection(pod, world.cluster) is not None:
        return None
    attempt = scheduler.place(pod, world.cluster)
    # The pod fits a node already, or it fails before the scheduler looks at any node.
    if attempt.best_nodes or attempt.prefilter_rejection is not None or attempt.error:
        return None
    # `lazy_autoscaler_model` marks rejected pods as unschedulable, so ask about the pod in the same
    # form.
    is_marked = model is not None and pod.key in world.last_failures
    asked_pod = mark_unschedulable(pod.pod) if is_marked else pod.pod
    model = model or lazy_autoscaler_model(world)
    if (autoscaler := model()) is None or autoscaler.plans_node_for(asked_pod):
        return None
    answer = scale_up(world, asked_pod, model)
    return answer if answer is not None and answer.is_undecided else None


def scale_up(world: World, pod: Pod, model: _ModelFactory | None = None) -> ScaleUp | None:
    """Return the autoscaler's decision for a pod that fits no node; None without an autoscaler.

    If the autoscaler itself is broken or has stopped, the answer's `new_node_problem` says so.
    `model` is a result of `lazy_autoscaler_model` to reuse.
    """
    autoscaler = (model or lazy_autoscaler_model(world))()
    if autoscaler is None:
        return None
    answer = autoscaler.predict_scale_up(pod)

    # A failing autoscaler matters only if it may add a node (None is "unknown"), and if the answer
    # does not name a trouble already.
    if answer.adds_node is False or answer.new_node_problem:
        return answer
    failure = autoscaler_failure(world, answer.autoscaler, pod)
    if failure is None or not failure.is_certain:
        return answer
    # `state` continues a sentence about the autoscaler. Without it, the whole message is quoted.
    why = Why.BROKEN if failure.state else Why.QUOTED
    return replace(answer, new_node_problem=why.of(text=failure.state or failure.message))


def _least_favourable_first(
    world: World, plans: Sequence[Sequence[AddedNode]], waiting: Mapping[str, LivePod]
) -> Sequence[Sequence[AddedNode]]:
    """Sort the autoscaler's possible plans, the worst for the workloads under test first.

    A plan is worse if it serves fewer of their pods. Among equal plans, it is worse if more of its
    nodes could have run those pods.
    """
    tested_pods = {
        key: live for key, live in waiting.items() if world.store.workload_of(live) in world.watched
    }
    one_pod_per_owner = {live.owner: live.view for live in tested_pods.values()}.values()

    def suits_tested_pod(added: AddedNode) -> bool:
        return any(may_run_on(pod, NodeView(added.node)) for pod in one_pod_per_owner)

    def benefit(plan: Sequence[AddedNode]) -> tuple[int, int]:
        served_pods = sum(key in tested_pods for added in plan for key in added.pod_keys)
        suitable_nodes = sum(map(suits_tested_pod, plan))
        return served_pods, -suitable_nodes

    return sorted(plans, key=benefit) if len(plans) > 1 else plans


def autoscaler_of_node(node: Node) -> str:
    """Return the name of the autoscaler that has added a node in a simulation."""
    return KARPENTER if NODE_POOL in node.labels else CLUSTER_AUTOSCALER


def _cannot_help_hopeless_pods(now: Snapshot, before: Snapshot) -> bool:
    """Return whether a pod that could get no new node in `before` can get none `now` either.

    That is certain if, apart from pods, budgets and CSINodes, the only changes are new nodes and
    additional taints on existing nodes.
    """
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


class _EligibilityCache(Record):
    """Which pods may get a new node, as long as the nodes and claims are those of `snapshot`."""

    snapshot: Snapshot
    model: Autoscaler
    by_pod: dict[Hashable, bool]
    """The results of `Autoscaler.may_add_for`. Equal replicas of a controller share one key."""


class AutoscalerLoop:
    """Scans the pending pods of one simulation, and adds the nodes that the autoscaler orders."""

    def __init__(self, world: World, autoscaling: Autoscaling) -> None:
        self._world = world
        self._autoscaling = autoscaling
        self._starting_nodes: dict[str, AddedNode] = {}
        """The nodes that were ordered and have not yet joined the cluster, by name."""
        self._nodes_by_pod_uid: dict[str, list[str]] = {}
        """The nodes that were ordered for each pod, by the pod's uid."""
        self._stranded: set[str] = set()
        """The pods whose spread rules ask for a node in a failed zone. No later scan helps them."""
        self._unqueued: list[str] = []
        """The stranded pods that were taken out of the scheduling queue, and await a last try."""
        self.nodes_ordered = 0
        self._eligibility: _EligibilityCache | None = None
        self._cached_spec_outside_lost_zones = cached_by_identity(
            self._spec_outside_lost_zones, _MAX_CACHED_SPECS
        )
        self._scan_planned = False
        self._last_synced: tuple[Snapshot, object] | None = None
        """The snapshot and the state of the pods at the previous `sync`; None after a scan."""
        self._state_at_last_scan: tuple[object, Seconds] = ((), -1)
        """The pending pods and the time of the cluster's latest change, as of the last scan.

        No new scan is planned until one of the two changes.
        """

    def sync(self) -> None:
        """Plan a scan of the pending pods, unless nothing has changed since the last scan."""
        if self._unqueued and self._world.is_idle:
            self._world.event_queue.add(self._world.now, AUTOSCALER, self._retry_stranded)
        if (
            self._scan_planned
            or not self._world.cache.pending_pods
            or self._is_unchanged_since_last_sync()
        ):
            return
        if self._is_scan_due():
            self._scan_planned = True
            self._world.event_queue.add(self._world.now + SCAN_SECONDS, AUTOSCALER, self._scan)

    def _is_scan_due(self) -> bool:
        """Return whether a pod needs a node, and something has changed since the last scan."""
        _, changed_at = self._state_at_last_scan
        if changed_at != self._world.pods_changed_at:  # there is no need to list all pods
            return next(self._pods_needing_node(), None) is not None
        waiting = list(self._pods_needing_node())
        return bool(waiting) and self._scan_state(waiting) != self._state_at_last_scan

    def _is_unchanged_since_last_sync(self) -> bool:
        """Return whether only budgets have changed since the previous call, and note the state."""
        world = self._world
        previous = self._last_synced
        state = world.cache.pending_pods, world.pods_changed_at, len(self._starting_nodes)
        self._last_synced = world.snapshot, state
        if previous is None:
            return False
        previous_snapshot, previous_state = previous
        if previous_state != state:
            return False
        return previous_snapshot.differs_only_in([PodDisruptionBudget], world.snapshot)

    def _scan_state(self, waiting: Iterable[LivePod]) -> tuple[object, Seconds]:
        """Return what must change before another scan is worth planning."""
        return tuple(live.uid for live in waiting), self._world.pods_changed_at

    def _pods_needing_node(self) -> Iterator[LivePod]:
        """Yield the pending pods that still need a new node.

        A pod is left out if it is stranded, if a node is already starting for it, if it has a
        nominated node, or if the scheduler does not try it, as with a scheduling gate.
        """
        world = self._world
        served = {key for ordered in self._starting_nodes.values() for key in ordered.pod_keys}
        waiting = world.cache.pending_pods
        not_stranded = filterfalse(self._stranded.__contains__, waiting)
        cluster = world.cluster
        for key in filterfalse(served.__contains__, not_stranded):
            view = waiting[key]
            if view.pod.status.nominated_node_name:
                continue
            if world.scheduler.pre_enqueue_rejection(view, cluster) is None:
                yield world.store.pods[key]

    def _scan(self) -> None:
        """Ask the autoscaler's model about the pending pods, and order the nodes that it plans."""
        world = self._world
        self._scan_planned = False
        self._last_synced = None
        waiting = {live.key: live for live in self._pods_needing_node()}
        self._state_at_last_scan = self._scan_state(waiting.values())
        pods = []
        for live in waiting.values():
            unused_nodes = sum(map(self._is_unused, self._nodes_by_pod_uid.get(live.uid, ())))
            if unused_nodes < MAX_NODES_FOR_ONE_POD:
                pods.append(self._pod_outside_lost_zones(live.pod))
            else:
                world.not_checked[live.key] = Unknown.NODES_IN_VAIN.of()
        if not any(map(self._may_add_for, pods)):
            return

        # There is one plan for each random choice that the real autoscaler could make.
        plans = world.cached_across_runs(AUTOSCALER, partial(self._compute_plans, pods))
        world.scale_up_varies |= any(added.is_contested for plan in plans for added in plan)
        world.untried_scale_up_may_fail |= any(added.untried_plan_may_fail for added in plans[0])
        plans = _least_favourable_first(world, plans, waiting)
        plan_index = world.choose(len(plans)) if len(plans) > 1 else 0
        self._order_nodes(plans[plan_index], waiting, {pod.key for pod in pods})

    def _compute_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        return self._autoscaling.model_for(self._cluster_with_starting_nodes()).scale_up_plans(pods)

    def _order_nodes(
        self, plan: Sequence[AddedNode], waiting: Mapping[str, LivePod], asked_keys: Collection[str]
    ) -> None:
        """Order the nodes of a plan, and plan the events in which they join the cluster.

        `asked_keys` are the keys of the `waiting` pods for which the plan was requested.
        """
        world = self._world
        joining_together: dict[Seconds, list[AddedNode]] = {}
        for ordered in plan:
            # Karpenter plans for every pending pod, also for those that have had their nodes.
            served = [waiting[key] for key in ordered.pod_keys if key in asked_keys]
            if not served or self._never_joins(ordered, served):
                continue
            pods = [waiting[key] for key in ordered.pod_keys if key in waiting]
            for live in pods:
                self._nodes_by_pod_uid.setdefault(live.uid, []).append(ordered.node.name)
            self._starting_nodes[ordered.node.name] = ordered
            self.nodes_ordered += 1
            due = world.now + ordered.delay_seconds + self._autoscaling.node_start_seconds
            if ordered.is_copy:
                # A copy of an existing node comes from Cluster Autoscaler, which orders its nodes
                # all at once, and for no particular pod.
                joining_together.setdefault(due, []).append(ordered)
                workloads = {world.store.workload_of(live) for live in pods}
                world.autoscaler_orders[ordered.node.name] = ordered.unknown_group, workloads
            else:
                world.event_queue.add(due, AUTOSCALER, partial(self._join, [ordered]))
        for due, added_nodes in joining_together.items():
            world.event_queue.add(due, AUTOSCALER, partial(self._join, added_nodes))

    def _spec_outside_lost_zones(self, spec: PodSpec) -> PodSpec:
        return _exclude_zones(spec, self._world.lost_zones)

    def _pod_outside_lost_zones(self, pod: Pod) -> Pod:
        """Return the pod with a node affinity that excludes the failed zones, where possible."""
        if not self._world.lost_zones:
            return pod
        return replace(pod, spec=self._cached_spec_outside_lost_zones(pod.spec))

    def _is_unused(self, name: str) -> bool:
        """Return whether a new node runs only DaemonSet pods, static pods or bare pods.

        A node that has gone to the pods of another workload counts as used.
        """
        pods = self._world.store.pods.on_nodes([name])
        return all(
            is_one_per_node(live.pod) or live.owner is None or live.owner.kind == "Node"
            for live in pods
        )

    def _may_add_for(self, pod: Pod) -> bool:
        """Return False if no node that the autoscaler could add would take the pod.

        Most clusters have such a pod, and without this check every scan would plan for it in vain.
        """
        return self._world.cached_across_runs((AUTOSCALER, pod.key), partial(self._has_chance, pod))

    def _has_chance(self, pod: Pod) -> bool:
        """Compute the result of `_may_add_for`, from cached answers where they still hold."""
        if self._was_hopeless(pod):
            return False
        eligibility = self._current_eligibility()
        key = (pod.metadata.controller, replica_key(pod))  # the same for equal replicas
        if key not in eligibility.by_pod:
            eligibility.by_pod[key] = eligibility.model.may_add_for(pod)
        return eligibility.by_pod[key]

    def _current_eligibility(self) -> _EligibilityCache:
        """Return the cache for the present cluster, which keeps the answers that still hold."""
        previous = self._eligibility
        snapshot = self._world.snapshot
        hopeless: dict[Hashable, bool] = {}
        if previous is not None:
            if previous.snapshot.differs_only_in([PodDisruptionBudget], snapshot):
                return previous
            if _cannot_help_hopeless_pods(snapshot, previous.snapshot):
                hopeless = {key: False for key, may_add in previous.by_pod.items() if not may_add}
        model = self._autoscaling.model_for(self._world.cluster)
        self._eligibility = _EligibilityCache(snapshot, model, hopeless)
        return self._eligibility

    def _was_hopeless(self, pod: Pod) -> bool:
        """Return whether the pod could get no new node at the start, and that still holds.

        The answer for the start is cached for all simulations of the same snapshot.
        """
        initial = self._world.initial
        is_unchanged = initial.snapshot.get(Pod, pod.key) is pod
        if not is_unchanged or not _cannot_help_hopeless_pods(
            self._world.snapshot, initial.snapshot
        ):
            return False
        if pod.key not in initial.is_beyond_autoscaler:
            # `--each` answers many questions from one cache. If this work counted towards the work
            # limit, only the first question would pay, and the answers would depend on their order.
            with free_of_charge():
                model = self._autoscaling.model_for(initial.cluster)
                initial.is_beyond_autoscaler[pod.key] = not model.may_add_for(pod)
        return initial.is_beyond_autoscaler[pod.key]

    def _never_joins(self, ordered: AddedNode, pods: Sequence[LivePod]) -> bool:
        """Return whether a node that is planned for `pods` never joins the cluster.

        That is so if the node is in a failed zone, or if its autoscaler certainly fails for all of
        `pods`. This method also records what follows for each pod: it may be stranded, or its
        result may be unknown.
        """
        world = self._world
        autoscaler_name = autoscaler_of_node(ordered.node)
        if ordered.node.labels.get(ZONE) in self._world.lost_zones:
            for live in pods:
                if _may_avoid_zones(live.pod.spec):
                    world.not_checked[live.key] = Unknown.SCALE_UP.of(autoscaler_name)
                else:
                    self._strand(live)
            return True
        failures = [autoscaler_failure(world, autoscaler_name, live.pod) for live in pods]
        for live, failure in zip(pods, failures, strict=True):
            if failure and not failure.is_certain:
                world.record_start_doubt(live, CannotStart.NEEDS_NODE.of(failure.message))
        return all(failure and failure.is_certain for failure in failures)

    def _strand(self, live: LivePod) -> None:
        """Give up on a pod that needs a node in a failed zone, and take it out of the queue.

        Otherwise every new pod would make the scheduler try it again. `_retry_stranded` gives it
        one last try when the cluster is idle.
        """
        self._stranded.add(live.key)
        self._unqueued.append(live.key)
        self._world.queue.remove(live.key)

    def _retry_stranded(self) -> None:
        world = self._world
        keys = self._unqueued
        self._unqueued = []
        for key in filter(world.cache.pending_pods.__contains__, keys):
            world.enqueue(world.store.pods[key])

    def _cluster_with_starting_nodes(self) -> ClusterView:
        """Return the cluster as if the ordered nodes had joined and were running their pods."""
        world = self._world
        new_objects: list[Object] = []
        for ordered in self._starting_nodes.values():
            new_objects.append(ordered.node)
            if model_node := world.cache.node(ordered.model_node.name):
                new_objects += initial_pods_of_node(ordered.node, model_node, world.cluster)
        placed_pods = [
            world.store.pods[key].pod.with_spec(node_name=ordered.node.name)
            for ordered in self._starting_nodes.values()
            for key in ordered.pod_keys
            if key in world.store.pods and not world.store.pods[key].node
        ]
        cluster = current_cluster_view(world).with_objects([*new_objects, *placed_pods])
        stranded = self._stranded.intersection(cluster.waiting)
        return cluster.without_pending_objects(stranded) if stranded else cluster

    def _join(self, added_nodes: Sequence[AddedNode]) -> None:
        """Add ordered nodes to the cluster once they have started."""
        world = self._world
        for added in added_nodes:
            del self._starting_nodes[added.node.name]
            world.scaled_up[added.node.name] = added.node
            # Every event is about a pod, so record this one for the first pod that still exists.
            first_pod = next(filter(None, map(world.store.pods.get, added.pod_keys)), None)
            if first_pod is not None:
                world.record_event("node-added", first_pod, added.node.name)
        if added_nodes[0].is_copy:
            nodes.add_together(world, [(added.node, added.model_node) for added in added_nodes])
        else:
            nodes.add(world, added_nodes[0].node, added_nodes[0].model_node)


def _may_avoid_zones(spec: PodSpec) -> bool:
    """Return whether the pod's topology spread constraints let it ignore a failed zone.

    The tainted nodes of that zone still count for a hard constraint over zones, unless it has
    `nodeTaintsPolicy: Honor`.
    """
    return not any(
        rule.topology_key == ZONE
        and rule.when_unsatisfiable != "ScheduleAnyway"
        and rule.node_taints_policy != "Honor"
        for rule in spec.topology_spread_constraints
    )


def _exclude_zones(spec: PodSpec, zones: Collection[str]) -> PodSpec:
    """Return the spec with a required node affinity that excludes `zones`.

    This stands for an autoscaler that has given up on those zones. A pod that cannot avoid them
    keeps its spec.
    """
    if not zones or not _may_avoid_zones(spec):
        return spec
    not_in_zones = NodeSelectorRequirement(ZONE, NOT_IN, tuple(sorted(zones)))
    required = spec.required_node_affinity or NodeSelector((NodeSelectorTerm(),))
    terms = tuple(
        replace(term, match_expressions=(*term.match_expressions, not_in_zones))
        for term in required.node_selector_terms
    )
    node_affinity = replace(spec.node_affinity or NodeAffinity(), required=NodeSelector(terms))
    return replace(spec, affinity=replace(spec.affinity or Affinity(), node_affinity=node_affinity))
