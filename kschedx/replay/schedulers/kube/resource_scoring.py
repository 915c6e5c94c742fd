"""Scoring strategies that prefer empty nodes, full nodes or a given resource utilization.

When a pod fits several nodes, the `scoringStrategy` of the NodeResourcesFit plugin helps to choose
one. This module parses that setting and computes the scores. For example, with LeastAllocated, a
node on which 25% of the cpu and memory would be requested scores 75 out of 100.

Upstream: plugins/noderesources/resource_allocation.go, least_allocated.go, most_allocated.go,
requested_to_capacity_ratio.go (v1.35.4; v1.37.2 alike);
apis/config/validation/validation_pluginargs.go, validateFunctionShape (v1.35.4).
Differences: DRA devices that provide an extended resource are not counted. Pods that need such
devices are reported as not checked.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.plugin_args import (
    ResourceSpec,
    ScoringStrategy,
    UtilizationShapePoint,
    invalid_args_error,
)
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import (
    SCORING_DEFAULTS,
    is_scalar_resource,
    is_tracked_resource,
    pod_requests,
)
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.plugin import MAX_NODE_SCORE
from kschedx.replay.schedulers.shared.utilization import UtilizationShape

MAX_WEIGHT: Final = 100
MAX_SHAPE_SCORE: Final = 10
"""The highest score allowed in the `shape` argument of RequestedToCapacityRatio.

It corresponds to a node score of 100.
"""


class ScoredResource(Record):
    """A resource that counts towards a node's score, with its weight."""

    name: str
    weight: int = 1


CPU_AND_MEMORY: Final = (ScoredResource(CPU), ScoredResource(MEMORY))
"""The resources that upstream scores by default."""


def scored_resources(
    plugin: str, resources: Sequence[ResourceSpec], *, max_weight: int = MAX_WEIGHT
) -> tuple[ScoredResource, ...]:
    """Return the resources to score from a plugin's arguments, with upstream's defaults.

    Raises KschedxError for a weight outside 1 to `max_weight`.
    """
    if not resources:
        return CPU_AND_MEMORY
    scored = tuple(ScoredResource(spec.name, spec.weight or 1) for spec in resources)
    for resource in scored:
        if not 0 < resource.weight <= max_weight:
            raise invalid_args_error(
                plugin,
                f"weight {resource.weight} of {resource.name} is not within 1 to {max_weight}",
            )
    return scored


class ResourceUsage(Record):
    """The usage of one resource on one node."""

    weight: int
    allocatable: int
    used: int
    """The amount requested by the pods already on the node."""
    requested: int
    """The amount requested by the pods on the node plus the pod being scheduled."""


def resource_usages(
    node: NodeView,
    resources: Sequence[ScoredResource],
    requests: Sequence[int],
    *,
    stand_ins: bool,
) -> list[ResourceUsage]:
    """Return the node's usage of each of `resources`, in the same order.

    Resources that do not affect the score, such as those the node lacks, are left out. `requests`
    holds the pod's request for each resource. If `stand_ins` is true, a missing cpu or memory
    request of a pod on the node counts as a default amount.
    """
    allocatable = node.allocatable
    node_usages = []
    for resource, request in zip(resources, requests, strict=True):
        name = resource.name
        total = allocatable.get(name, 0)
        if not total or not is_tracked_resource(name):
            continue
        # A scalar resource, such as a GPU or huge pages, counts only if the pod requests it.
        if not request and is_scalar_resource(name):
            continue
        if stand_ins and name in (CPU, MEMORY):
            used_cpu, used_memory = node.nonzero_requested
            used = used_cpu if name == CPU else used_memory
        else:
            used = node.requested.get(name, 0)
        node_usages.append(ResourceUsage(resource.weight, total, used, used + request))
    return node_usages


def requests_for_scoring(
    pod: PodView, resources: Sequence[ScoredResource], release: Release
) -> tuple[int, ...]:
    """Return the pod's request for each resource, as it is used for scoring.

    A container without a cpu or memory request counts with a default amount. Kubernetes 1.33
    through 1.37 ignore pod-level requests here.
    Upstream: calculatePodResourceRequest.
    """
    # From 1.33 through 1.37, only the requests in the spec count: not the resources that the
    # status reports after an in-place resize, and not `spec.resources`.
    reads_whole_pod = release.minor <= 32 or release.is_at_least(38)
    thousandths = pod_requests(
        pod.pod,
        pod.accounting,
        use_status=reads_whole_pod,
        default_requests=SCORING_DEFAULTS,
        pod_level=reads_whole_pod and release.enabled("PodLevelResources"),
    )
    requests = []
    for resource in resources:
        amount = thousandths.get(resource.name, 0)
        # cpu stays in millicores. Other resources are rounded up to whole units, such as bytes.
        requests.append(amount if resource.name == CPU else -(-amount // 1000))
    return tuple(requests)


def parse_utilization_shape(
    plugin: str, points: Sequence[UtilizationShapePoint]
) -> UtilizationShape:
    """Parse the utilization shape in a plugin's arguments.

    Raises KschedxError if the scheduler would reject it.
    """
    unscaled = UtilizationShape(tuple((point.utilization, point.score) for point in points))
    if not unscaled.is_valid(MAX_SHAPE_SCORE):
        raise invalid_args_error(
            plugin, "shape: utilization must rise from 0 to 100, and score lie within 0 to 10"
        )
    factor = MAX_NODE_SCORE // MAX_SHAPE_SCORE
    return UtilizationShape(tuple((point.utilization, point.score * factor) for point in points))


class Strategy(Record):
    """A scoring strategy, which turns a node's resource usage into a score from 0 to 100."""

    resources: tuple[ScoredResource, ...] = CPU_AND_MEMORY

    def score(self, usages: Sequence[ResourceUsage]) -> int:
        """Return the weighted mean of the resources' scores, rounded down."""
        total = 0
        weights = 0
        for usage in usages:
            weights += usage.weight
            total += self.resource_score(usage) * usage.weight
        return total // weights if weights else 0

    def resource_score(self, usage: ResourceUsage) -> int:
        """Return the score of one resource, from 0 to 100."""
        raise NotImplementedError


class LeastAllocated(Strategy):
    """The scoring strategy that prefers empty nodes."""

    def resource_score(self, usage: ResourceUsage) -> int:
        if usage.requested > usage.allocatable:
            return 0
        return (usage.allocatable - usage.requested) * MAX_NODE_SCORE // usage.allocatable


class MostAllocated(Strategy):
    """The scoring strategy that prefers full nodes."""

    def resource_score(self, usage: ResourceUsage) -> int:
        return min(usage.requested, usage.allocatable) * MAX_NODE_SCORE // usage.allocatable


_ALWAYS_ZERO_SHAPE: Final = UtilizationShape(((0, 0),))


class RequestedToCapacityRatio(Strategy):
    """The scoring strategy that maps each resource's utilization to a configured score."""

    shape: UtilizationShape = _ALWAYS_ZERO_SHAPE

    def score(self, usages: Sequence[ResourceUsage]) -> int:
        """Return the weighted mean of the resources' scores, rounded half up.

        Resources with a score of 0 are left out.
        """
        scored = [(self.resource_score(usage), usage.weight) for usage in usages]
        weights = sum(weight for score, weight in scored if score > 0)
        if not weights:
            return 0
        total = sum(score * weight for score, weight in scored if score > 0)
        return (2 * total + weights) // (2 * weights)

    def resource_score(self, usage: ResourceUsage) -> int:
        return self.shape.score_usage(usage.requested, usage.allocatable)


LEAST_ALLOCATED: Final = LeastAllocated()


def parse_strategy(plugin: str, configured: ScoringStrategy | None) -> Strategy:
    """Parse the scoring strategy in a plugin's arguments, with upstream's defaults.

    Raises KschedxError if the scheduler would reject it.
    """
    if configured is None:
        return LEAST_ALLOCATED
    resources = scored_resources(plugin, configured.resources)
    ratio = configured.requested_to_capacity_ratio
    shape = parse_utilization_shape(plugin, ratio.shape) if ratio is not None else None
    if configured.type == "LeastAllocated":
        return LeastAllocated(resources)
    if configured.type == "MostAllocated":
        return MostAllocated(resources)
    if configured.type == "RequestedToCapacityRatio" and shape is not None:
        return RequestedToCapacityRatio(resources, shape)
    problem = (
        "no shape" if configured.type == "RequestedToCapacityRatio" else f"type {configured.type!r}"
    )
    raise invalid_args_error(plugin, f"scoringStrategy: {problem}")
