"""One pass of Karpenter's provisioner, which assigns pending pods to existing or new nodes.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/provisioner.go,
pkg/controllers/provisioning/scheduling/{scheduler,queue}.go (v1.15.0).
Differences: upstream may try planned nodes in another order if they have the same number of pods.
This happens only with more than 12 planned nodes.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import count
from typing import Final

from kschedx.api.core import Namespace
from kschedx.api.karpenter import NodeClaim, NodePool
from kschedx.api.node import PREFER_NO_SCHEDULE
from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, MEMORY
from kschedx.api.record import Record, field, replace
from kschedx.autoscalers.karpenter import candidates, room
from kschedx.autoscalers.karpenter.daemons import DaemonPods
from kschedx.autoscalers.karpenter.existing import ExistingNode, StateNode, sort_nodes, state_nodes
from kschedx.autoscalers.karpenter.machines import (
    DaemonOverheadGroup,
    InstanceTypeFilter,
    Load,
    ParsedInstanceType,
    sort_by_price,
    unmet_min_values,
)
from kschedx.autoscalers.karpenter.planned import (
    Fit,
    PlannedNode,
    Reservations,
    SharedPassState,
    Template,
    template_requirements,
)
from kschedx.autoscalers.karpenter.refusals import (
    DEVICE_CLAIMS,
    NO_INSTANCE_TYPES,
    NO_NODE_POOLS,
    Deferred,
    LimitReached,
    MinValuesNotMet,
    NodePoolRefusal,
    NodePoolRefusals,
    NoInstanceType,
)
from kschedx.autoscalers.karpenter.request import PodToProvision, relax
from kschedx.autoscalers.karpenter.requirements import of_pod
from kschedx.autoscalers.karpenter.room import ResourceAmounts
from kschedx.autoscalers.karpenter.topology import Domains, PodOnExistingNode, Topology
from kschedx.autoscalers.karpenter.volumes import claims_by_driver, topology_alternatives
from kschedx.cluster.accounting import thousandths
from kschedx.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.snapshot.snapshot import Snapshot

MAX_INSTANCE_TYPES: Final = 600
"""The maximum number of instance types that Karpenter sends to the cloud provider for a node."""


class KarpenterSettings(Record):
    """The flags of Karpenter's controller that affect provisioning."""

    respect_preferences: bool = True
    """Whether --preference-policy is Respect, so that pods' preferences are considered."""
    strict_min_values: bool = True
    """Whether --min-values-policy is Strict, so that minValues has to be met."""


class Plan(Record):
    """The result of one provisioning pass of Karpenter."""

    node_pools: tuple[str, ...] = ()
    """Names of the usable NodePools, in the order in which they are tried."""
    skipped: Mapping[str, str] = field(default_factory=dict)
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
    existing: Mapping[str, tuple[Pod, ...]] = field(default_factory=dict)
    """The pending pods that fit on existing or starting nodes, by node name."""
    new: tuple[PlannedNode, ...] = ()
    refused: Mapping[str, NodePoolRefusals] = field(default_factory=dict)
    templates: Mapping[str, Template] = field(default_factory=dict)
    """The usable NodePools with the instance types that they allow, by name."""
    too_few_values: Mapping[str, Sequence[str]] = field(default_factory=dict)
    """The labels whose minValues is not met, for each NodePool that is skipped for that."""

    def new_node_for(self, pod: Pod) -> PlannedNode | None:
        return next((node for node in self.new if any(p.key == pod.key for p in node.pods)), None)

    def refusals_of(self, pod: Pod) -> Mapping[str, NodePoolRefusal]:
        """Return why each NodePool adds no node for the pod, by NodePool name."""
        return self.refused[pod.key].by_pool if pod.key in self.refused else {}


def plan(
    snapshot: Snapshot,
    machines: Sequence[ParsedInstanceType],
    settings: KarpenterSettings = KarpenterSettings(),  # noqa: B008 - immutable
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> Plan:
    """Simulate one provisioning pass over all pending pods."""
    nodes = state_nodes(snapshot)
    rejected: dict[str, str] = {}
    waiting: list[Pod] = []
    passed_over: list[str] = []
    for pod in snapshot.all(Pod).values():
        if candidates.is_provisionable(pod):
            why = candidates.rejection(pod, snapshot)
            if why:
                rejected[pod.key] = why
            else:
                waiting.append(pod)
        elif not pod.spec.node_name and not pod.terminal:
            passed_over.append(pod.key)
    waiting += [
        pod
        for node in nodes
        if node.is_being_deleted
        for pod in node.pods
        if candidates.is_reschedulable(pod, snapshot)
    ]
    pools = snapshot.all(NodePool).values()
    skipped = {
        pool.name: why
        for pool in pools
        if (why := candidates.skip_reason(pool))
        and (waiting or why != candidates.NOT_READY)  # it asks only if there is a pod to place
    }
    node_pools = candidates.sort_node_pools(pool for pool in pools if pool.name not in skipped)
    claims = snapshot.all(NodeClaim).values()
    unplanned = Plan(
        tuple(pool.name for pool in node_pools),
        skipped,
        rejected,
        tuple(sorted(passed_over)),
        waits_for_launch=any(not claim.status.provider_id for claim in claims),
    )
    if not node_pools or not waiting:
        refused = {pod.key: NodePoolRefusals(overall=NO_NODE_POOLS) for pod in waiting}
        return replace(unplanned, refused=refused)
    start = _PassInput(snapshot, nodes, node_pools, waiting)
    run = _Pass(start, machines, settings)
    refused = run.solve(waiting, on_progress)
    return replace(
        unplanned,
        node_pools=tuple(template.name for template in run.templates),
        skipped=skipped | run.skipped,
        too_few_values=run.too_few_values,
        existing={node.name: tuple(node.pods) for node in run.existing if node.pods},
        new=tuple(run.planned),
        refused=refused,
        templates={template.name: template for template in run.templates},
    )


class _PassInput(Record):
    """The input of a provisioning pass: the nodes, the NodePools and the pending pods."""

    snapshot: Snapshot
    nodes: Sequence[StateNode]
    node_pools: Sequence[NodePool]
    waiting: Sequence[Pod]


class _Pass:
    """The mutable state of one provisioning pass."""

    def __init__(
        self, start: _PassInput, machines: Sequence[ParsedInstanceType], settings: KarpenterSettings
    ) -> None:
        snapshot, node_pools = start.snapshot, start.node_pools
        self.skipped: dict[str, str] = {}
        self.too_few_values: dict[str, Sequence[str]] = {}
        self.planned: list[PlannedNode] = []
        self._snapshot = snapshot
        self._settings = settings
        self._tolerate_preferences = any(
            taint.effect == PREFER_NO_SCHEDULE
            for pool in node_pools
            for taint in pool.spec.template.spec.taints
        )
        sold = {
            pool.name: tuple(m for m in machines if pool.name in (m.node_pools or (pool.name,)))
            for pool in node_pools
        }
        staying = [node for node in start.nodes if not node.is_being_deleted]
        self._topology = self._make_topology(start, sold, staying)
        self._shared = SharedPassState(
            self._topology,
            Reservations(m for types in sold.values() for m in types),
            InstanceTypeFilter(machines),
        )
        self._daemon_pods = DaemonPods(snapshot)
        self.templates = [
            template
            for pool in node_pools
            if (template := self._make_template(pool, sold[pool.name])) is not None
        ]
        self._limits: dict[str, ResourceAmounts] = {
            pool.name: thousandths(pool.spec.limits) for pool in node_pools
        }
        by_name = {(pool, m.name): m for pool, types in sold.items() for m in types}
        self.existing = sort_nodes(
            ExistingNode(
                node,
                by_name.get((node.labels.get(NODE_POOL, ""), node.labels.get(INSTANCE_TYPE, ""))),
                self._daemon_pods.overhead_on(node),
                self._topology,
                snapshot,
            )
            for node in staying
        )
        for existing in staying:
            name = existing.labels.get(NODE_POOL, "")
            if name in self._limits:
                self._limits[name] = room.subtract(self._limits[name], existing.capacity)
        self._hosts = count(1)
        self._refusal_cache: dict[tuple[str, str, int], NodePoolRefusal] = {}
        """A cache of the reasons why a NodePool rejected a pod.

        The key is (the pod's `equivalence_key`, NodePool name, number of allowed instance types).
        """

    def _make_topology(
        self,
        start: _PassInput,
        sold: Mapping[str, Sequence[ParsedInstanceType]],
        staying: Sequence[StateNode],
    ) -> Topology:
        moving = {pod.key for pod in start.waiting}
        placed = [
            PodOnExistingNode(pod, node.node.name, node.node.labels, node.node.spec.taints)
            for node in start.nodes
            if node.node is not None
            for pod in node.pods
            if pod.key not in moving
        ]
        topology = Topology(
            Domains(start.node_pools, sold),
            placed,
            [(node.labels, node.node.spec.taints) for node in staying if node.node is not None],
            {
                namespace.name: namespace.metadata.labels
                for namespace in self._snapshot.all(Namespace).values()
            },
            preferences=self._settings.respect_preferences,
        )
        for pod in start.waiting:
            topology.update(pod)
        return topology

    def _make_template(
        self, node_pool: NodePool, machines: Sequence[ParsedInstanceType]
    ) -> Template | None:
        if not machines:
            self.skipped[node_pool.name] = candidates.NO_INSTANCE_TYPES
            return None
        requirements = template_requirements(node_pool)
        everything = Load((DaemonOverheadGroup.of(machines),), {})
        relax_min_values = not self._settings.strict_min_values
        able = self._shared.market.choose(
            frozenset(machines), requirements, everything, relax_min_values=relax_min_values
        )
        if isinstance(able, NodePoolRefusal):
            self.skipped[node_pool.name] = candidates.ALL_TYPES_FILTERED_OUT
            if able.too_few_values:
                self.too_few_values[node_pool.name] = able.too_few_values
            return None
        in_order = tuple(instance_type for instance_type in machines if instance_type in able[0])
        daemons = self._daemon_pods.groups(node_pool, requirements, in_order)
        return Template(node_pool, requirements, able[0], daemons)

    def solve(
        self, waiting: Sequence[Pod], on_progress: Callable[[int, int], None]
    ) -> dict[str, NodePoolRefusals]:
        """Place all pods, and return the reasons for those that get no node.

        Pods that fail are retried as long as other pods succeed.
        """
        requests = [request_of(pod, self._snapshot, self._settings) for pod in waiting]
        requests.sort(key=_largest_first)
        queue = deque(requests)
        length_when_pushed: dict[str, int] = {}
        refused: dict[str, NodePoolRefusals] = {}
        while queue and length_when_pushed.get(queue[0].pod.key) != len(queue):
            request = queue.popleft()
            on_progress(len(waiting) - len(queue), len(waiting))
            reason = self._try(request)
            if reason is None:
                refused.pop(request.pod.key, None)
                continue
            refused[request.pod.key] = reason
            self._topology.update(request.pod)
            queue.append(request)
            length_when_pushed[request.pod.key] = len(queue)
        self._finish(refused)
        return refused

    def _try(self, request: PodToProvision) -> NodePoolRefusals | None:
        """Place the pod on a node, dropping its preferences one by one until it fits.

        If it never fits, return the reason why the last try failed.
        """
        while True:
            reason = self._place(request)
            if reason is None or reason.overall is DEVICE_CLAIMS:
                return reason
            if any(isinstance(refusal, Deferred) for refusal in reason.by_pool.values()):
                return reason
            relaxed = relax(request.pod, tolerate_preferences=self._tolerate_preferences)
            if relaxed is None:
                return reason
            self._topology.update(relaxed)
            request = request.with_relaxed_pod(
                relaxed, preferences=self._settings.respect_preferences
            )

    def _place(self, request: PodToProvision) -> NodePoolRefusals | None:
        if request.pod.spec.resource_claims:
            return NodePoolRefusals(overall=DEVICE_CLAIMS)
        cacheable = not self._topology.concerns(request.pod)
        for existing in self.existing:
            if cacheable and request.equivalence_key in existing.rejected_keys:
                continue
            if existing.try_add(request):
                return None
            existing.rejected_keys.add(request.equivalence_key)
        self.planned.sort(key=lambda node: len(node.pods))
        for node in self.planned:
            if cacheable and request.equivalence_key in node.rejected_keys:
                continue
            fit = node.fit(request, relax_min_values=False)
            if isinstance(fit, Fit):
                node.add(request, fit)
                return None
            if not isinstance(fit, Deferred):
                node.rejected_keys.add(request.equivalence_key)
        if not self.templates:
            return NodePoolRefusals(overall=NO_INSTANCE_TYPES)
        return self._make_node(request, cacheable=cacheable)

    def _make_node(self, request: PodToProvision, *, cacheable: bool) -> NodePoolRefusals | None:
        reasons: dict[str, NodePoolRefusal] = {}
        for template in self.templates:
            machines = self._within_limits(template)
            if isinstance(machines, NodePoolRefusal):
                reasons[template.name] = machines
                continue
            cache_key = request.equivalence_key, template.name, len(machines)
            if cacheable and cache_key in self._refusal_cache:
                reasons[template.name] = self._refusal_cache[cache_key]
                continue
            host = f"hostname-placeholder-{next(self._hosts):04}"
            node = PlannedNode(template, machines, host, self._shared)
            fit = node.fit(request, relax_min_values=not self._settings.strict_min_values)
            if isinstance(fit, Fit):
                self._add(node, request, fit)
                return None
            if isinstance(fit, NoInstanceType) and len(machines) < len(template.machines):
                fit = replace(fit, left=self._limits[template.name])
            reasons[template.name] = fit
            if isinstance(fit, Deferred):
                break
            self._refusal_cache[cache_key] = fit
        return NodePoolRefusals(reasons)

    def _add(self, node: PlannedNode, request: PodToProvision, fit: Fit) -> None:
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
        used = room.largest(instance_type.capacity for instance_type in node.machines)
        self._limits[name] = room.subtract(self._limits[name], used)

    def _within_limits(self, template: Template) -> frozenset[ParsedInstanceType] | LimitReached:
        left = self._limits[template.name]
        if left.get(room.NODES, 1) == 0:
            return LimitReached(template.name, left, nodes=True)
        if not left:
            return template.machines
        able = frozenset(
            instance_type
            for instance_type in template.machines
            if all(instance_type.capacity.get(name, 0) <= value for name, value in left.items())
        )
        return able or LimitReached(template.name, left)

    def _finish(self, refused: dict[str, NodePoolRefusals]) -> None:
        """Finalize the planned nodes, and keep only the cheapest instance types for each.

        The cloud provider accepts at most MAX_INSTANCE_TYPES types for a node. The kept types may
        be too few for the NodePool's `minValues`. If `minValues` is enforced, that node is dropped
        and its pods are added to `refused`.
        """
        kept = []
        for node in self.planned:
            node.finish()
            node.machines = frozenset(
                sort_by_price(node.machines, node.requirements)[:MAX_INSTANCE_TYPES]
            )
            choice = unmet_min_values(node.machines, node.requirements)
            if choice and self._settings.strict_min_values:
                reason = MinValuesNotMet(node.template.name, tuple(sorted(choice)))
                refused |= {pod.key: NodePoolRefusals(overall=reason) for pod in node.pods}
            else:
                kept.append(node)
        self.planned = kept


def request_of(pod: Pod, snapshot: Snapshot, settings: KarpenterSettings) -> PodToProvision:
    """Compute a pod's requests and requirements, before any preference is relaxed."""
    return PodToProvision(
        pod,
        room.requests_of(pod),
        of_pod(pod, preferences=settings.respect_preferences),
        of_pod(pod, preferences=False),
        claims_by_driver(pod, snapshot),
        topology_alternatives(pod, snapshot) or ({},),
    )


def _largest_first(request: PodToProvision) -> tuple[int, int, str, str]:
    metadata = request.pod.metadata
    needs = request.needs
    created = metadata.creation_timestamp or ""
    return -needs.get(CPU, 0), -needs.get(MEMORY, 0), created, metadata.uid or request.pod.key
