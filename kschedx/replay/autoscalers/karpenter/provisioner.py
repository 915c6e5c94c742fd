"""One pass of Karpenter's provisioner, which assigns pending pods to existing or new nodes.

This answers "which nodes would Karpenter launch now, and why does this pod get none?". The pods are
taken from the largest to the smallest. Each is tried on the existing nodes, then on the nodes that
the pass has already planned, and last on a new node of each NodePool. `Provisioner.plan` is the
entry point, and returns a `Plan`.

A `Template` is a NodePool prepared for the pass, and a `machine` is an instance type.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/provisioner.go,
pkg/controllers/provisioning/scheduling/{scheduler,queue}.go (v1.15.0).
Differences: upstream may try planned nodes in another order if they have the same number of pods.
This happens only with more than 12 planned nodes.
"""

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from functools import cached_property
from itertools import count
from typing import Final

from kschedx.base.caching import cached_for_last, cached_for_recent
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Units, charge_work
from kschedx.model.api.core import Namespace
from kschedx.model.api.karpenter import NodeClaim, NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.scheduling.accounting import to_thousandths
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter import candidates, room
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.census import TopologyCensus
from kschedx.replay.autoscalers.karpenter.cluster_state import ClusterState, StateNodes
from kschedx.replay.autoscalers.karpenter.daemons import DaemonPodIndex
from kschedx.replay.autoscalers.karpenter.existing import (
    ClosedDomains,
    ExistingNodeContext,
    ExistingNodes,
)
from kschedx.replay.autoscalers.karpenter.machines import (
    InstanceTypeFilter,
    ParsedInstanceType,
    sort_by_price,
    unmet_min_values,
)
from kschedx.replay.autoscalers.karpenter.planned import (
    Fit,
    PlannedNode,
    Reservations,
    SharedPassState,
    Template,
)
from kschedx.replay.autoscalers.karpenter.refusals import (
    LimitReached,
    MinValuesNotMet,
    NodePoolRefusal,
    NodePoolRefusals,
    NoInstanceType,
    Postponed,
)
from kschedx.replay.autoscalers.karpenter.request import PodToProvision, relax, without_topology
from kschedx.replay.autoscalers.karpenter.requirements import requirements_of_pod
from kschedx.replay.autoscalers.karpenter.room import ResourceAmounts
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.templates import Templates
from kschedx.replay.autoscalers.karpenter.topology import Topology
from kschedx.replay.autoscalers.karpenter.volumes import claims_by_driver, topology_alternatives

MAX_INSTANCE_TYPES: Final = 600
"""The maximum number of instance types that Karpenter sends to the cloud provider for a node."""
_MAX_CACHED_TEMPLATES: Final = 32


class KarpenterSettings(Record):
    """The flags of Karpenter's controller that affect provisioning."""

    respect_preferences: bool = True
    """Whether --preference-policy is Respect, so that pods' preferences are considered."""
    strict_min_values: bool = True
    """Whether --min-values-policy is Strict, so that minValues has to be met."""


class Plan(Record, dict=True):
    """The result of one provisioning pass of Karpenter."""

    node_pools: tuple[str, ...] = ()
    """Names of the usable NodePools, in the order in which they are tried."""
    skip_reason_by_pool: Mapping[str, str] = field(default_factory=dict)
    """The reason why each unusable NodePool is skipped, by NodePool name."""
    rejected: Mapping[str, str] = field(default_factory=dict)
    """Karpenter's reason for ignoring each invalid pending pod, keyed by "namespace/name"."""
    not_considered: tuple[str, ...] = ()
    """The "namespace/name" of each pending pod for which Karpenter does not try to add a node.

    These are DaemonSet pods, static pods, pods with a nominated node, and pods that are not marked
    Unschedulable.
    """
    waits_for_launch: bool = False
    """Whether some NodeClaim has not been launched yet.

    Karpenter starts no new provisioning pass until all NodeClaims are launched.
    """
    waiting: Sequence[Pod] = ()
    """The pods for which the pass seeks a node."""
    pods_by_existing_node: Mapping[str, tuple[Pod, ...]] = field(default_factory=dict)
    """The pending pods that fit on existing or starting nodes, by node name."""
    starting: tuple[StateNode, ...] = ()
    """The nodes and launched NodeClaims that are not initialized yet."""
    new_nodes: tuple[PlannedNode, ...] = ()
    """The nodes that Karpenter would launch."""
    refusals_by_pod: Mapping[str, NodePoolRefusals] = field(default_factory=dict)
    """The reasons for each pod that was tried but gets no node, by "namespace/name"."""
    templates: Mapping[str, Template] = field(default_factory=dict)
    """The usable NodePools with the instance types that they allow, by name."""
    unused_limits: Mapping[str, ResourceAmounts] = field(default_factory=dict)
    """The unused part of each NodePool's limits when the pass begins, by NodePool name."""
    unmet_min_values: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """For each NodePool that is skipped for an unmet `minValues`, the labels concerned."""

    def new_node_for(self, pod: Pod) -> PlannedNode | None:
        return self._new_by_pod.get(pod.key)

    @cached_property
    def _new_by_pod(self) -> Mapping[str, PlannedNode]:
        return {pod.key: node for node in self.new_nodes for pod in node.pods}

    def refusals_of(self, pod: Pod) -> Mapping[str, NodePoolRefusal]:
        """Return why each NodePool adds no node for the pod, by NodePool name."""
        return self.refusals_by_pod[pod.key].by_pool if pod.key in self.refusals_by_pod else {}


class Provisioner:
    """Replays Karpenter with one list of instance types. It caches work between passes."""

    def __init__(
        self,
        machines: Sequence[ParsedInstanceType],
        settings: KarpenterSettings = KarpenterSettings(),  # noqa: B008 - immutable
    ) -> None:
        self.settings = settings
        self.type_filter = InstanceTypeFilter(machines)
        self._state = ClusterState()
        self._state_without_pods = ClusterState()
        self._censuses = TopologyCensus()
        self._daemon_pods = DaemonPodIndex()
        self._input_without_pods = cached_for_last(self._make_input_without_pods)
        self._first_pass: tuple[Snapshot, Plan] | None = None
        self._templates = cached_for_recent(self._make_templates, _MAX_CACHED_TEMPLATES)

    def _make_templates(self, inputs: tuple[list[NodePool], list[Pod]]) -> Templates:
        node_pools, daemon_pods = inputs  # one argument, because it is the key of a cache
        relax_min_values = not self.settings.strict_min_values
        return Templates(
            self.type_filter, node_pools, daemon_pods, relax_min_values=relax_min_values
        )

    def plan(
        self,
        snapshot: Snapshot,
        on_progress: Callable[[int, int], None] = lambda done, total: None,
    ) -> Plan:
        """Simulate one provisioning pass over all pending pods."""
        # The diagnosis and each simulation begin with the same pass, so the first plan is kept.
        if self._first_pass is not None:
            first_snapshot, first_plan = self._first_pass
            if first_snapshot.objects == snapshot.objects:
                return first_plan
        plan = self._plan(snapshot, on_progress)
        self._first_pass = self._first_pass or (snapshot, plan)
        return plan

    def _plan(self, snapshot: Snapshot, on_progress: Callable[[int, int], None]) -> Plan:
        nodes = self._state.nodes(snapshot, snapshot.all(Pod))
        rejected: dict[str, str] = {}
        waiting: list[Pod] = []
        not_considered: list[str] = []
        for pod in self._state.pods_without_node:
            if candidates.is_provisionable(pod):
                error = messages.pod_validation_error(pod, snapshot)
                if error:
                    rejected[pod.key] = error
                else:
                    waiting.append(pod)
            elif not pod.terminal:
                not_considered.append(pod.key)
        # The pods on nodes that are being deleted need a new place too.
        for node in nodes.sorted_by_name(nodes.deleting_ids):
            waiting += (pod for pod in node.pods if candidates.is_reschedulable(pod, snapshot))

        all_pools = snapshot.all(NodePool).values()
        skipped = _skip_reasons(all_pools, has_waiting_pods=bool(waiting))
        node_pools = candidates.sort_node_pools(p for p in all_pools if p.name not in skipped)
        claims = snapshot.all(NodeClaim).values()
        empty_plan = Plan(
            tuple(pool.name for pool in node_pools),
            skipped,
            rejected,
            tuple(sorted(not_considered)),
            waits_for_launch=any(not claim.status.provider_id for claim in claims),
            waiting=waiting,
        )
        if not node_pools or not waiting:
            refused = {
                pod.key: NodePoolRefusals(for_all_pools=messages.NO_NODE_POOLS) for pod in waiting
            }
            return replace(empty_plan, refusals_by_pod=refused)

        daemon_pods = self._daemon_pods.representative_pods(snapshot)
        templates = self._templates((_without_limits(node_pools), daemon_pods))
        limits = _limits_left(node_pools, nodes)
        pass_input = _PassInput(snapshot, nodes, templates, waiting, limits, self._censuses)
        run = _Pass(pass_input, self.type_filter, self.settings)
        refused = run.solve(waiting, on_progress)
        return replace(
            empty_plan,
            node_pools=tuple(template.name for template in templates.usable),
            skip_reason_by_pool=skipped | templates.skipped,
            unmet_min_values=templates.unmet_min_values,
            pods_by_existing_node=run.existing.pods,
            starting=tuple(nodes.sorted_by_name(nodes.starting_ids)),
            new_nodes=tuple(run.planned),
            refusals_by_pod=refused,
            unused_limits=pass_input.limits,
            templates={template.name: template for template in templates.usable},
        )

    def may_add_for(self, pod: Pod, snapshot: Snapshot) -> bool:
        """Return whether the pod could get a node that is new or still starting.

        The pod is tried alone: without other pods or DaemonSets, and without its spread and pod
        affinity rules. Those could only stand in its way, so a result of False is certain however
        the other pods are placed.
        """
        if messages.pod_validation_error(pod, snapshot):
            return False
        simplified_pod = without_topology(pod)
        pass_input = replace(self._input_without_pods(snapshot), waiting=[simplified_pod])
        request = pod_to_provision(simplified_pod, snapshot, self.settings)
        refusals = _Pass(pass_input, self.type_filter, self.settings).try_pod(request)
        return refusals is None or _is_postponed(refusals)

    def _make_input_without_pods(self, snapshot: Snapshot) -> _PassInput:
        """Return the input for `may_add_for`: no pods, and only the nodes that are starting."""
        pools = snapshot.all(NodePool).values()
        node_pools = candidates.sort_node_pools(p for p in pools if not candidates.skip_reason(p))
        nodes = self._state_without_pods.nodes(snapshot, {})
        starting = StateNodes({key: nodes.by_id[key] for key in nodes.starting_ids})
        templates = self._templates((_without_limits(node_pools), []))
        return _PassInput(snapshot, starting, templates, (), _limits_left(node_pools, nodes))


def _skip_reasons(node_pools: Iterable[NodePool], *, has_waiting_pods: bool) -> dict[str, str]:
    """Return Karpenter's message for each NodePool that it skips, by NodePool name."""
    skipped = {}
    for node_pool in node_pools:
        message = candidates.skip_reason(node_pool)
        # Karpenter checks whether a NodePool is Ready only if there is a pod to place.
        if message and (has_waiting_pods or message != messages.NOT_READY):
            skipped[node_pool.name] = message
    return skipped


def _without_limits(node_pools: Iterable[NodePool]) -> list[NodePool]:
    """Return the NodePools without their limits.

    Templates do not depend on limits, so passes that differ only in limits can share cached ones.
    """
    return [node_pool.with_limits({}) for node_pool in node_pools]


def _limits_left(node_pools: Iterable[NodePool], nodes: StateNodes) -> dict[str, ResourceAmounts]:
    """Return each NodePool's limits minus the capacity of its nodes, by NodePool name."""
    unused: dict[str, ResourceAmounts] = {
        pool.name: to_thousandths(pool.spec.limits) for pool in node_pools
    }
    for (name, capacity), node_ids in nodes.group_nodes(_pool_and_capacity).items():
        if unused.get(name):
            total = {resource: amount * len(node_ids) for resource, amount in capacity}
            unused[name] = room.subtract(unused[name], total)
    return unused


def _pool_and_capacity(node: StateNode) -> list[tuple[str, tuple[tuple[str, int], ...]]]:
    """Return the node's key for `StateNodes.group_nodes`; empty if it counts against no limits."""
    name = node.labels.get(NODE_POOL)
    return [(name, tuple(node.capacity.items()))] if name and not node.is_being_deleted else []


def _hostname_keys(node: StateNode) -> list[str]:
    """Return the node's hostname for `StateNodes.group_nodes`; empty if it is being deleted."""
    return [] if node.is_being_deleted else [node.host]


def _is_postponed(refusals: NodePoolRefusals) -> bool:
    """Return whether the pod only waits for a capacity reservation to become free."""
    return any(isinstance(refusal, Postponed) for refusal in refusals.by_pool.values())


class _PassInput(Record):
    """The input of a provisioning pass: the nodes, the NodePools and the pending pods."""

    snapshot: Snapshot
    nodes: StateNodes
    templates: Templates
    waiting: Sequence[Pod]
    limits: Mapping[str, ResourceAmounts]
    """The unused part of each NodePool's limits, by NodePool name."""
    censuses: TopologyCensus = field(default_factory=TopologyCensus)
    """A cache of the existing pods and domains that topology rules count."""


class _Pass:
    """The mutable state of one provisioning pass."""

    def __init__(
        self, pass_input: _PassInput, market: InstanceTypeFilter, settings: KarpenterSettings
    ) -> None:
        snapshot = pass_input.snapshot
        templates = pass_input.templates
        self.planned: list[PlannedNode] = []
        self._snapshot = snapshot
        self._settings = settings
        self._templates = templates
        self._limits = dict(pass_input.limits)
        self._topology = Topology(
            templates.domains,
            pass_input.censuses,
            pass_input.nodes,
            pass_input.waiting,
            snapshot.all(Namespace),
            preferences=settings.respect_preferences,
        )
        reservations = Reservations(templates.with_reservations)
        self._shared = SharedPassState(self._topology, reservations, market)
        self._topology.register_hosts(pass_input.nodes.group_nodes(_hostname_keys))
        shared = ExistingNodeContext(
            snapshot, market, templates.daemon_pods, self._topology, pass_input.limits.keys()
        )
        self.existing = ExistingNodes(pass_input.nodes, shared)
        self._host_numbers = count(1)
        self._refusal_cache: dict[tuple[str, str, int], NodePoolRefusal] = {}
        """A cache of the reasons why a NodePool rejected a pod.

        The key is (the pod's `equivalence_key`, NodePool name, number of allowed instance types).
        """

    def solve(
        self, waiting: Sequence[Pod], on_progress: Callable[[int, int], None]
    ) -> dict[str, NodePoolRefusals]:
        """Place all pods, and return the reasons for those that get no node.

        Pods that fail are retried as long as other pods succeed.
        """
        requests = [pod_to_provision(pod, self._snapshot, self._settings) for pod in waiting]
        requests.sort(key=_largest_first)
        queue = deque(requests)
        length_when_pushed: dict[str, int] = {}
        refused: dict[str, NodePoolRefusals] = {}
        # Until some pod is placed, the replicas of a failed pod would fail for the same reasons.
        replica_refusals: dict[Hashable, NodePoolRefusals] = {}
        # If a pod comes up again and the queue has not shrunk, a whole round has placed no pod.
        while queue and length_when_pushed.get(queue[0].pod.key) != len(queue):
            request = queue.popleft()
            on_progress(len(waiting) - len(queue), len(waiting))
            refusals = replica_refusals.get(request.replica_key) or self.try_pod(request)
            if refusals is None:
                refused.pop(request.pod.key, None)
                replica_refusals.clear()
                continue
            refused[request.pod.key] = refusals
            replica_refusals[request.replica_key] = refusals
            self._topology.update(request.pod)  # restores the rules that `try_pod` has dropped
            queue.append(request)
            length_when_pushed[request.pod.key] = len(queue)
        self._finish(refused)
        return refused

    def try_pod(self, request: PodToProvision) -> NodePoolRefusals | None:
        """Place the pod on a node, dropping its preferences one by one until it fits.

        Return None if the pod is placed. If it never fits, return why the last try failed.
        """
        while True:
            reason = self._place(request)
            if reason is None:
                return None
            # Dropping preferences cannot help a pod with resource claims. A pod that waits for a
            # reservation keeps them, because it may get the reservation later.
            if reason.for_all_pools is messages.DEVICE_CLAIMS or _is_postponed(reason):
                return reason
            relaxed = relax(request.pod, tolerate_preferences=self._templates.tolerate_preferences)
            if relaxed is None:
                return reason
            self._topology.update(relaxed)
            request = request.with_relaxed_pod(
                relaxed, preferences=self._settings.respect_preferences
            )

    def _place(self, request: PodToProvision) -> NodePoolRefusals | None:
        """Put the pod on an existing, planned or new node. Return None if that succeeds."""
        if request.pod.spec.resource_claims:
            return NodePoolRefusals(for_all_pools=messages.DEVICE_CLAIMS)
        nodes = self.existing.candidates(request)
        charge_work(Units.POD_PROVISIONED + Units.NODE_OR_POD_PASSED * len(nodes))
        # A rejection can be remembered unless it may depend on where other pods are placed.
        cacheable = not self._topology.has_rules_for(request.pod)
        closed: ClosedDomains = {}
        for existing in nodes:
            if cacheable and request.equivalence_key in existing.rejected_keys:
                continue
            if existing.try_add(request, closed):
                return None
            existing.rejected_keys.add(request.equivalence_key)
        self.planned.sort(key=lambda node: len(node.pods))
        for node in self.planned:
            was_rejected = cacheable and request.equivalence_key in node.rejected_keys
            if was_rejected or node.evidently_rejects(request):
                continue
            fit = node.fit(request, relax_min_values=False)
            if isinstance(fit, Fit):
                node.add(request, fit)
                return None
            if not isinstance(fit, Postponed):
                node.rejected_keys.add(request.equivalence_key)
        if not self._templates.usable:
            return NodePoolRefusals(for_all_pools=messages.NO_USABLE_POOL)
        return self._make_node(request, cacheable=cacheable)

    def _make_node(self, request: PodToProvision, *, cacheable: bool) -> NodePoolRefusals | None:
        """Plan a new node for the pod in the first NodePool that can. Return None on success."""
        reasons: dict[str, NodePoolRefusal] = {}
        for template in self._templates.usable:
            machines = self._types_within_limits(template)
            if isinstance(machines, NodePoolRefusal):
                reasons[template.name] = machines
                continue
            cache_key = request.equivalence_key, template.name, len(machines)
            if cacheable and cache_key in self._refusal_cache:
                reasons[template.name] = self._refusal_cache[cache_key]
                continue
            host = f"hostname-placeholder-{next(self._host_numbers):04}"
            node = PlannedNode(template, machines, host, self._shared)
            fit = node.fit(request, relax_min_values=not self._settings.strict_min_values)
            if isinstance(fit, Fit):
                self._add_new_node(node, request, fit)
                return None
            if isinstance(fit, NoInstanceType) and len(machines) < len(template.instance_types):
                # The limits have ruled out some instance types, so they may be the real cause.
                fit = replace(fit, unused_limits=self._limits[template.name])
            reasons[template.name] = fit
            if isinstance(fit, Postponed):
                break  # Karpenter waits for the reservation instead of using a later NodePool
            self._refusal_cache[cache_key] = fit
        return NodePoolRefusals(reasons)

    def _add_new_node(self, node: PlannedNode, request: PodToProvision, fit: Fit) -> None:
        """Add a new node with its first pod to the plan.

        The node counts against the NodePool's limits. Its instance type is not chosen yet, so the
        largest possible capacity is counted.
        """
        node.min_values_relaxed = any(
            requirement.min_values is not None
            and (fit.requirements[key].min_values or 0) < requirement.min_values
            for key, requirement in node.requirements.items()
        )
        node.add(request, fit)
        self.planned.append(node)
        name = node.template.name
        used = self._shared.type_filter.largest_capacity(node.instance_types)
        self._limits[name] = room.subtract(self._limits[name], used)

    def _types_within_limits(
        self, template: Template
    ) -> frozenset[ParsedInstanceType] | LimitReached:
        """Return the instance types that the NodePool's limits still allow, or else a refusal."""
        unused_limits = self._limits[template.name]
        if unused_limits.get(room.NODES) == 0:  # it limits the number of nodes, and has them all
            return LimitReached(template.name, unused_limits, is_node_limit=True)
        return template.machines_within(unused_limits) or LimitReached(template.name, unused_limits)

    def _finish(self, refused: dict[str, NodePoolRefusals]) -> None:
        """Finalize the planned nodes, and keep only the cheapest instance types for each.

        The cloud provider accepts at most MAX_INSTANCE_TYPES types for a node. The kept types may
        be too few for the NodePool's `minValues`. If `minValues` is enforced, that node is dropped
        and its pods are added to `refused`.
        """
        kept = []
        for node in self.planned:
            node.finish()
            if len(node.instance_types) > MAX_INSTANCE_TYPES:
                cheapest = sort_by_price(node.instance_types, node.requirements)[
                    :MAX_INSTANCE_TYPES
                ]
                node.instance_types = frozenset(cheapest)
            unmet = unmet_min_values(node.instance_types, node.requirements)
            if unmet and self._settings.strict_min_values:
                reason = MinValuesNotMet(node.template.name, tuple(sorted(unmet)))
                refused |= {pod.key: NodePoolRefusals(for_all_pools=reason) for pod in node.pods}
            else:
                kept.append(node)
        self.planned = kept


def pod_to_provision(pod: Pod, snapshot: Snapshot, settings: KarpenterSettings) -> PodToProvision:
    """Compute a pod's requests and requirements, before any preference is relaxed."""
    return PodToProvision(
        pod,
        room.requests_of(pod),
        requirements_of_pod(pod, preferences=settings.respect_preferences),
        requirements_of_pod(pod, preferences=False),
        claims_by_driver(pod, snapshot),
        topology_alternatives(pod, snapshot) or ({},),
    )


def _largest_first(request: PodToProvision) -> tuple[int, int, str, str]:
    """Return Karpenter's sort key for pods: most cpu first, then most memory, then oldest."""
    metadata = request.pod.metadata
    needs = request.requests
    created = metadata.creation_timestamp or ""
    return -needs.get(CPU, 0), -needs.get(MEMORY, 0), created, metadata.uid or request.pod.key
