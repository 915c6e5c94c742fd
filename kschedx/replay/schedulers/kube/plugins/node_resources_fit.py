"""NodeResourcesFit: the node must have free capacity for the pod's requests, and a free pod slot.

This is the plugin behind "Insufficient cpu" and "Too many pods". It compares the pod's requests
with what the pods on the node leave of its allocatable resources; actual usage plays no part. It
also scores the nodes that fit, by default in favour of the emptiest.

Upstream: plugins/noderesources/fit.go (v1.35.4; v1.33.13, v1.36.3, v1.37.2 for what differs),
PreFilter, Filter.
Differences: the feature gate InPlacePodVerticalScalingSchedulerPreemption is not modelled.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, ClassVar, Self

from kschedx.base.record import Record, field
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.api.plugin_args import NodeResourcesFitArgs, read_args
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS, wrap_int64
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import is_extended_resource, is_scalar_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.room import InsufficientResource, SidecarsDisabled, TooManyPods
from kschedx.replay.engine.plugin import NodeFilter, Prepared, ScorePlugin
from kschedx.replay.schedulers.kube.device_resources import (
    NO_DEVICE_RESOURCES,
    DeviceResources,
    device_resources,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.kube.resource_scoring import (
    LEAST_ALLOCATED,
    Strategy,
    parse_strategy,
    requests_for_scoring,
    resource_usages,
)


class Requests(Record):
    """A pod's resource requests, without zero amounts and ignored resources."""

    amounts: tuple[tuple[str, int], ...]
    """The requests as (resource name, amount): cpu in millicores, all others in whole units."""
    devices: DeviceResources = NO_DEVICE_RESOURCES
    """The requested resources that DRA devices provide, or may provide, in place of the node."""


class NodeResourcesFit(KubePlugin, NodeFilter, ScorePlugin):
    """The plugin that rejects nodes without enough free resources and scores by utilization."""

    name: ClassVar[str] = "NodeResourcesFit"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    score_is_cacheable: ClassVar[bool] = True
    ignored_resources: frozenset[str] = frozenset()
    ignored_resource_groups: frozenset[str] = frozenset()
    """Groups of extended resources to ignore. A group is the part of a name before the slash."""
    scoring: Strategy = field(default=LEAST_ALLOCATED)

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        parsed = read_args(NodeResourcesFitArgs, cls.name, args)
        return cls(
            release,
            frozenset(parsed.ignored_resources),
            frozenset(parsed.ignored_resource_groups),
            parse_strategy(cls.name, parsed.scoring_strategy),
        )

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if not self.release.enabled("SidecarContainers") and any(
            container.restartable for container in pod.pod.spec.init_containers
        ):
            return Prepared(rejection_causes=(SidecarsDisabled(),))
        requests = pod.spec_requests
        names = [name for name in (CPU, MEMORY, EPHEMERAL_STORAGE) if name in requests]
        names += sorted(
            name for name in requests if is_scalar_resource(name) and not self._is_ignored(name)
        )
        amounts = tuple((name, requests[name]) for name in names if requests[name] > 0)
        return Prepared(Requests(amounts, device_resources(amounts, cluster, self.release)))

    def _is_ignored(self, resource: str) -> bool:
        return is_extended_resource(resource) and (
            resource in self.ignored_resources
            or resource.partition("/")[0] in self.ignored_resource_groups
        )

    def filter(self, state: Requests, node: NodeView) -> Iterable[Cause]:
        allocatable = node.allocatable
        requested = node.requested
        causes: list[Cause] = []
        pod_count = len(node.pods)
        if pod_count + 1 > allocatable.get(PODS, 0):
            causes.append(TooManyPods(pod_count, allocatable.get(PODS, 0)))
        for name, amount in state.amounts:
            total = allocatable.get(name, 0)
            used = requested.get(name, 0)
            free = total - used
            if free < 0 and not self.release.is_at_least(38):
                free = wrap_int64(free)  # until 1.37, sums overflow at 64 bits
            if amount <= free:
                continue
            if total <= 0 and name in state.devices.backed:
                continue  # DRA devices provide it, which the DynamicResources plugin checks
            if total <= 0 and name in state.devices.unknown:
                # DRA devices may provide it, but the snapshot has no DeviceClasses to tell.
                causes.append(SnapshotLacks(DEVICE_CLASS.name, f"for resource {name}"))
                continue
            # From 1.34 on, preemption is not tried if the request exceeds the whole node.
            preemptible = self.release.minor < 34 or amount <= total
            causes.append(InsufficientResource(name, amount, used, total, preemptible))
        return causes

    def group_equivalent_nodes(
        self, state: Requests, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Group the nodes with equal resources and requests, so that one per group is filtered."""
        return cluster.node_index.by_load

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[int]:
        return requests_for_scoring(pod, self.scoring.resources, self.release)

    def score(self, state: Sequence[int], node: NodeView) -> int:
        # With `stand_ins`, a missing cpu or memory request counts as a default amount.
        return self.scoring.score(
            resource_usages(node, self.scoring.resources, state, stand_ins=True)
        )
