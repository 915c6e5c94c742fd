"""The PreFilter and Filter steps of the DynamicResources plugin, for a pod that needs devices.

They answer whether a node can give the pod the DRA devices, such as GPUs, that it asks for in its
ResourceClaims or as extended resources. `Allocator.prepare` collects the claims and the cluster's
devices once for the pod. `Allocator.filter` then searches one node, and returns the reasons for a
rejection as `Cause` objects. A search is slow, so its results are cached.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.35.4, v1.36.3, v1.37.2,
v1.38.0-rc.0), PreFilter, Filter.
"""

import math
import sys
from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.devices import DeviceClass, DeviceTaintRule, ResourceClaim, ResourceSlice
from kschedx.model.api.release import Release
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.devices import (
    LeftoverClaim,
    NoDevices,
    PoolBlocksAll,
    SearchTooLong,
    TooFewDevices,
)
from kschedx.replay.engine.plugin import SKIP, CycleError, Prepared
from kschedx.replay.schedulers.kube.device_resources import (
    can_be_provided_by_devices,
    device_classes_by_resource,
)
from kschedx.replay.schedulers.kube.devices.extended_resources import (
    ExtendedResources,
    find_leftover_claim,
)
from kschedx.replay.schedulers.kube.devices.features import features_of
from kschedx.replay.schedulers.kube.devices.findings import with_findings
from kschedx.replay.schedulers.kube.devices.holdings import collect_devices_in_use
from kschedx.replay.schedulers.kube.devices.node_resources import check_node_resources
from kschedx.replay.schedulers.kube.devices.pod_claims import request_problems
from kschedx.replay.schedulers.kube.devices.pod_devices import (
    AllocatedClaim,
    Allocation,
    EarlierResults,
    PodDevices,
    SearchResult,
    prepare_allocated_claim,
)
from kschedx.replay.schedulers.kube.devices.published import Inventory
from kschedx.replay.schedulers.kube.devices.requests import (
    AbortedError,
    WantedClaim,
    prepare_wanted_claim,
)
from kschedx.replay.schedulers.kube.devices.search import TooLongError
from kschedx.replay.schedulers.kube.wording import scheduler_message

STEPS_PER_SECOND: Final = 1_000_000
"""The assumed speed of the real scheduler's device search, in devices tried per second."""


class _AttemptCache(Record, eq=False):
    """A cache of the device search results from the last pod that DynamicResources prepared.

    The results stay valid as long as the cluster's devices are unchanged.
    """

    inventory: Inventory
    """The devices that the cluster's ResourceSlices publish."""
    cache_key: object
    """What the pod asked for, such as its claims and their DeviceClasses."""
    results: EarlierResults


class Allocator:
    """Finds devices for a pod's claims, node by node."""

    def __init__(
        self, plugin: str, release: Release, filter_seconds: float, binding_seconds: float
    ) -> None:
        """Set up the allocator for the plugin with the name `plugin`.

        `filter_seconds` is the timeout of the search on one node, or 0 for none. `binding_seconds`
        is how long allocated devices may take to become ready.
        """
        self.plugin = plugin
        self.release = release
        self.filter_seconds = filter_seconds
        self.binding_seconds = binding_seconds
        self._latest_cache: _AttemptCache | None = None

    def prepare(
        self, pod: PodView, cluster: ClusterView, claims: Sequence[ResourceClaim]
    ) -> Prepared:
        """Run PreFilter: collect the pod's claims and the cluster's devices in a PodDevices state.

        Returns SKIP if the pod needs no devices. Rejects all nodes if a claim cannot be allocated
        anywhere, or if the snapshot lacks the objects that show which devices are free.
        """
        extended = self._extended_resources(pod, cluster)
        if not claims and extended is None:
            return SKIP
        missing_input = _find_missing_input(cluster)
        if missing_input is not None:
            return Prepared(rejection_causes=(missing_input,))
        snapshot = cluster.snapshot
        features = features_of(self.release)
        classes = snapshot.all(DeviceClass)

        unallocated_claims: list[WantedClaim] = []
        allocated_claims: list[AllocatedClaim] = []
        for claim in claims:
            allocation = claim.status.allocation
            if allocation is not None:
                allocated_claims.append(
                    prepare_allocated_claim(
                        claim, allocation, features, self.binding_seconds, snapshot.taken_at
                    )
                )
                continue
            problem = next(request_problems(claim, classes, features), None)
            if problem is not None:
                return Prepared(rejection_causes=(problem,))
            unallocated_claims.append(prepare_wanted_claim(claim, classes, self.release.minor))

        # A search depends on the pod itself only through its extended resources.
        pod_in_key = pod.pod if extended is not None else None
        cache = self._update_cache(cluster, (claims, classes, pod_in_key, snapshot.taken_at))
        all_claims = snapshot.all(ResourceClaim).values()
        devices_in_use = collect_devices_in_use(all_claims, shares=features.consumable_capacity)
        return Prepared(
            PodDevices(
                pod.pod,
                tuple(claims),
                tuple(unallocated_claims),
                tuple(allocated_claims),
                extended,
                features,
                cache.inventory,
                devices_in_use,
                cache.results,
            )
        )

    def _extended_resources(self, pod: PodView, cluster: ClusterView) -> ExtendedResources | None:
        """Return the pod's extended resources, or None if no DeviceClass provides any of them."""
        if not self.release.enabled("DRAExtendedResource"):
            return None
        amounts = {
            name: amount
            for name, amount in pod.spec_requests.items()
            if amount > 0 and can_be_provided_by_devices(name)
        }
        if not amounts:
            return None
        class_by_resource = device_classes_by_resource(cluster)
        classes = {name: class_by_resource[name] for name in amounts if name in class_by_resource}
        if not classes:
            return None
        leftover_claim = find_leftover_claim(pod.pod, cluster.snapshot.all(ResourceClaim))
        return ExtendedResources(pod.pod, amounts, classes, leftover_claim, self.release.minor)

    def _update_cache(self, cluster: ClusterView, cache_key: object) -> _AttemptCache:
        """Return the cache for this attempt, keeping what is still valid from the last attempt."""
        slices = cluster.snapshot.all(ResourceSlice)
        taint_rules = cluster.snapshot.all(DeviceTaintRule)
        cache = self._latest_cache
        if cache is None or cache.inventory.source != (slices, taint_rules):
            inventory = Inventory(slices, taint_rules, features_of(self.release))
            cache = _AttemptCache(inventory, cache_key, {})
        elif cache.cache_key != cache_key:
            cache = _AttemptCache(cache.inventory, cache_key, {})
        self._latest_cache = cache
        return cache

    def filter(self, state: PodDevices, node: NodeView) -> Sequence[Cause]:
        """Return why the pod cannot get its devices on the node; empty if it can."""
        causes, _ = self.search_result(state, node)
        if state.features.node_resources and not causes:
            # The chosen devices may consume the node's cpu or memory, beyond the pod's requests.
            return tuple(check_node_resources(state.pod, state, node, Accounting.of(self.release)))
        return causes

    def add_details(
        self, state: PodDevices, node: NodeView, causes: Sequence[Cause]
    ) -> Sequence[Cause]:
        """Return the causes with details for display: why each device cannot serve the pod."""
        return [
            with_findings(cause, state, node) if isinstance(cause, TooFewDevices) else cause
            for cause in causes
        ]

    def search_result(self, state: PodDevices, node: NodeView) -> SearchResult:
        """Return why the node lacks devices for the pod, and the devices that the pod would get.

        At most one of the two is non-empty. The node is searched only if no valid result is cached.
        """
        from_this_attempt = state.results.get(node.name)
        if from_this_attempt is not None:
            searched_node, result = from_this_attempt
            if searched_node is node.node:
                return result

        # An earlier attempt's result holds while the same claims hold the node's devices.
        holders = state.holders_on(node)
        from_earlier_attempt = state.earlier_results.get(node.name)
        if from_earlier_attempt is not None:
            searched_node, earlier_holders, result = from_earlier_attempt
            if searched_node is node.node and earlier_holders == holders:
                state.results[node.name] = node.node, result
                return result

        result = self._search(state, node)
        state.earlier_results[node.name] = node.node, holders, result
        state.results[node.name] = node.node, result
        return result

    def _search(self, state: PodDevices, node: NodeView) -> SearchResult:
        """Find devices for the unallocated claims, then check that the node can use the others."""
        resources = _resources_needing_devices(state, node)
        if isinstance(resources, Cause):
            return (resources,), ()
        wanted = state.unallocated_claims
        if state.extended_resources is not None:
            if not resources and not state.claims:
                return (), ()  # the node has the extended resources itself, so no device is needed
            wanted = (*wanted, state.extended_resources.claim(resources))

        chosen: Allocation = ()
        if wanted:
            causes, chosen = self._allocate(state, wanted, resources, node)
            if causes:
                return causes, ()
        claim_problems = (claim.problem(node) for claim in state.allocated_claims)
        causes = tuple(problem for problem in claim_problems if problem is not None)
        if causes:
            return causes, ()
        return (), chosen

    def _allocate(
        self,
        state: PodDevices,
        wanted: Sequence[WantedClaim],
        resources: tuple[str, ...],
        node: NodeView,
    ) -> SearchResult:
        """Search the node for devices for the claims `wanted`.

        `resources` are the extended resources that one of those claims stands for. Raises
        CycleError if the real scheduler would end the whole scheduling attempt with an error.
        """
        claim_keys = tuple(claim.key for claim in state.unallocated_claims)
        search = state.new_search(wanted, node, self._max_steps)
        try:
            if search.run():
                return (), tuple(tuple(devices) for devices in search.holdings.chosen)
        except AbortedError as error:
            cause = error.cause
            # PoolBlocksAll: an unusable pool keeps an `allocationMode: All` request from being met.
            # Newer releases then reject only this node, instead of ending the attempt.
            fails_node_only = state.features.pools_fail_node_only and isinstance(
                cause, PoolBlocksAll
            )
            # NOT_CHECKED is something that kschedx cannot evaluate, not an error of the scheduler.
            if fails_node_only or cause.outcome is FilterResult.NOT_CHECKED:
                return (cause,), ()
            raise self._cycle_error(cause) from None
        except TooLongError:
            seconds = math.ceil(self.filter_seconds)
            too_long = SearchTooLong(
                claim_keys, resources, state.classes, node=node.name, limit_seconds=seconds
            )
            # From 1.36 on, a timeout fails the whole attempt. Before, it rejects only this node.
            if self.release.minor >= 36:
                raise self._cycle_error(with_findings(too_long, state, node)) from None
            return (too_long,), ()
        # From 1.35 on, the scheduler has a separate message for a node with an invalid pool.
        blames_pools = self.release.minor >= 35 and any(
            pool.invalid_reason for pool in search.pools
        )
        return (NoDevices(claim_keys, resources, state.classes, invalid_pools=blames_pools),), ()

    @property
    def _max_steps(self) -> int:
        """The number of search steps that the real scheduler could take before its timeout."""
        has_timeout = self.filter_seconds and self.release.enabled("DRASchedulerFilterTimeout")
        return math.ceil(self.filter_seconds * STEPS_PER_SECOND) if has_timeout else sys.maxsize

    def _cycle_error(self, cause: Cause) -> CycleError:
        text = scheduler_message(cause, self.release)
        return CycleError(f'running "{self.plugin}" filter plugin: {text}', cause)


def _resources_needing_devices(state: PodDevices, node: NodeView) -> tuple[str, ...] | Cause:
    """Return the pod's extended resources that must come from DRA devices on this node.

    Returns a cause instead if an earlier scheduling attempt has left a ResourceClaim for them, or
    if neither the node nor a DeviceClass offers one of them.
    """
    if state.extended_resources is None:
        return ()
    leftover = state.extended_resources.leftover_claim
    if leftover is not None and leftover.spec.devices.requests:
        return LeftoverClaim(f"{leftover.namespace}/{leftover.name}")
    return state.extended_resources.needing_devices_on(node)


def _find_missing_input(cluster: ClusterView) -> SnapshotLacks | None:
    """Return a SnapshotLacks cause if the snapshot cannot show which devices are free.

    That happens if it does not include the ResourceSlices, DeviceClasses or ResourceClaims needed.
    Otherwise, returns None.
    """
    snapshot = cluster.snapshot
    for kind, needed_for in ((ResourceSlice, "the devices of the nodes"), (DeviceClass, "")):
        if not snapshot.was_read(kind):
            return SnapshotLacks(kind.kind_name, needed_for)
    # Claims in any namespace can hold devices. Unread ones matter where a pod refers to a claim.
    for namespace in cluster.namespaces_with_pods:
        if not snapshot.was_read(ResourceClaim, namespace) and any(
            pod.pod.spec.resource_claims
            for pods in cluster.pods_in_namespace(namespace).values()
            for pod in pods
        ):
            return SnapshotLacks(ResourceClaim.__name__, "devices in use", namespace)
    return None
