"""DynamicResources: the scheduler allocates devices for the pod's claims.

This plugin rejects the nodes that cannot give a pod the devices, such as GPUs, that it asks for
through Dynamic Resource Allocation (DRA). It scores nodes by how early in a `firstAvailable` list
they can serve the pod. The search itself is in the package `kube.devices`, which is imported only
for pods that need devices, because it loads slowly.

Upstream: plugins/dynamicresources/dynamicresources.go, extendeddynamicresources.go (v1.35.4,
v1.36.3, v1.37.2, v1.38.0-rc.0), PreEnqueue, PreFilter, Filter, PostFilter, Score.
Differences: claims of a PodGroup are not modelled.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, ClassVar, Final, Self

from kschedx.base.durations import seconds_in_duration
from kschedx.model.api.optional import DEVICE_CLASS
from kschedx.model.api.plugin_args import DynamicResourcesArgs, invalid_args_error, read_args
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, NotModelled, SnapshotLacks
from kschedx.replay.engine.plugin import (
    SKIP,
    CycleError,
    FilterPlugin,
    PreEnqueuePlugin,
    Prepared,
    Reads,
    ScorePlugin,
    default_normalize,
)
from kschedx.replay.schedulers.kube.device_resources import (
    can_be_provided_by_devices,
    device_classes_by_resource,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
lazy from kschedx.replay.schedulers.kube.devices.allocator import Allocator
lazy from kschedx.replay.schedulers.kube.devices.features import features_of
lazy from kschedx.replay.schedulers.kube.devices.pod_claims import UnusableError, claims_of
lazy from kschedx.replay.schedulers.kube.devices.pod_devices import PodDevices

_MAX_ALTERNATIVES: Final = 8
"""Maximum number of subrequests in a request. Upstream: FirstAvailableDeviceRequestMaxSize."""


class DynamicResources(KubePlugin, PreEnqueuePlugin, FilterPlugin, ScorePlugin, dict=True):
    """The plugin that allocates DRA devices for a pod's ResourceClaims."""

    name: ClassVar[str] = "DynamicResources"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    score_since: ClassVar[int] = 35
    filter_seconds: float = 10
    """Timeout of the device search on one node, in seconds; 0 for no timeout."""
    binding_seconds: float = 600
    """Seconds that allocated devices may take to become ready."""

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        parsed = read_args(DynamicResourcesArgs, cls.name, args)
        if "filterTimeout" in args and not release.enabled("DRASchedulerFilterTimeout"):
            raise invalid_args_error(cls.name, "filterTimeout needs DRASchedulerFilterTimeout")
        if "bindingTimeout" in args and not features_of(release).binding_conditions:
            raise invalid_args_error(cls.name, "bindingTimeout needs DRADeviceBindingConditions")
        if seconds_in_duration(parsed.binding_timeout) < 1:
            raise invalid_args_error(cls.name, "bindingTimeout is less than a second")
        return cls(
            release,
            seconds_in_duration(parsed.filter_timeout),
            seconds_in_duration(parsed.binding_timeout),
        )

    def pod_parts_read(self, pod: PodView) -> Reads:
        # Each pod may have its own claims, made from a template, so pods cannot share a result.
        return Reads.NAME if pod.pod.spec.resource_claims else Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        if pod.pod.spec.resource_claims:
            return True
        # The devices behind an extended resource are counted in claims too, and not on the node.
        return not device_classes_by_resource(cluster).keys().isdisjoint(pod.spec_requests)

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterator[Cause]:
        """Yield a claim's problem that keeps the pod out of the queue. Upstream: PreEnqueue."""
        if pod.pod.spec.resource_claims and self.release.enabled("DynamicResourceAllocation"):
            try:
                claims_of(pod.pod, cluster.snapshot)
            except UnusableError as error:
                # Only an outcome above NOT_CHECKED is a sure rejection. A claim that may exist,
                # but was not read into the snapshot, does not hold the pod back.
                if error.cause.outcome > FilterResult.NOT_CHECKED:
                    yield error.cause

    def prepare_for_unread_nodes(self, pod: PodView, cluster: ClusterView) -> Prepared:
        """Leave a pod with devices undecided, since no assumed node has any to allocate."""
        if not pod.pod.spec.resource_claims:
            return SKIP
        return Prepared(rejection_causes=(SnapshotLacks("Node", "the devices of the nodes"),))

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if not self.release.enabled("DynamicResourceAllocation"):
            return SKIP
        # A pod without claims needs devices too if a DeviceClass provides one of its resources.
        may_use_device_class = cluster.snapshot.all(DEVICE_CLASS.if_loaded) and any(
            map(can_be_provided_by_devices, pod.spec_requests)
        )
        if not (pod.pod.spec.resource_claims or may_use_device_class):
            return SKIP  # without loading the code for devices
        try:
            claims = claims_of(pod.pod, cluster.snapshot)
        except UnusableError as error:
            return Prepared(rejection_causes=(error.cause,))
        if not (claims or may_use_device_class):
            return SKIP  # no entry of `spec.resourceClaims` has turned out to need a claim
        if gates := self.release.unreplayed_device_gates:
            return Prepared(rejection_causes=(NotModelled(f"the feature gate {gates[0]}"),))
        return self._allocator.prepare(pod, cluster, claims)

    @cached_property
    def _allocator(self) -> Allocator:
        return Allocator(self.name, self.release, self.filter_seconds, self.binding_seconds)

    def filter(self, state: PodDevices, node: NodeView) -> Sequence[Cause]:
        return self._allocator.filter(state, node)

    def add_details(
        self, state: PodDevices, node: NodeView, causes: Sequence[Cause]
    ) -> Sequence[Cause]:
        return self._allocator.add_details(state, node, causes)

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> PodDevices | None:
        """Return the state for scoring, or None if no device request uses `firstAvailable`.

        A node's score depends only on which `firstAvailable` subrequests the pod would get there.
        """
        if not self.release.enabled("DRAPrioritizedList"):
            return None
        state: PodDevices | None = self.prepare(pod, cluster).state
        if state is None or not state.unallocated_claims:
            return None
        if state.allocated_claims and not self.release.is_at_least(35, 12):
            # Older releases fail to score a pod that has both allocated and unallocated claims.
            raise CycleError(
                f'running Score plugins: plugin "{self.name}" failed with: number of allocations '
                f"{len(state.unallocated_claims)} is smaller than number of claims"
            )
        requests = (request for claim in state.claims for request in claim.spec.devices.requests)
        return state if any(request.first_available for request in requests) else None

    def score(self, state: PodDevices, node: NodeView) -> int:
        """Score a node by the `firstAvailable` subrequests that the pod would get there.

        A request earns 8 points for its first subrequest, 7 for its second, and so on.
        """
        served = self._served_requests(state, node)
        points = 0
        for claim in state.claims:
            claim_key = f"{claim.namespace}/{claim.name}"
            for request in claim.spec.devices.requests:
                for rank, subrequest in enumerate(request.first_available):
                    if (claim_key, f"{request.name}/{subrequest.name}") in served:
                        points += _MAX_ALTERNATIVES - rank
        return points

    def _served_requests(self, state: PodDevices, node: NodeView) -> set[tuple[str, str]]:
        """Return (claim key, full request name) for each request that has a device on the node."""
        _, chosen_per_claim = self._allocator.search_result(state, node)
        served = {
            (chosen.request.claim, chosen.request.full_name)
            for chosen_devices in chosen_per_claim
            for chosen in chosen_devices
        }
        for allocated in state.allocated_claims:
            allocation = allocated.claim.status.allocation
            if allocation is not None:
                for device in allocation.devices.results:
                    served.add((allocated.key, device.request))
        return served

    def normalize(self, state: PodDevices, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False)
