"""The work of the plugin DynamicResources for a pod that needs devices.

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
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.devices import (
    LeftoverClaim,
    NoDevices,
    PoolBlocksAll,
    SearchTooLong,
    TooFewDevices,
)
from kschedx.replay.engine.plugin import SKIP, CycleError, Prepared
from kschedx.replay.schedulers.kube.device_resources import is_served, serving_classes
from kschedx.replay.schedulers.kube.devices.extended_resources import (
    ExtendedResources,
    earlier_claim,
)
from kschedx.replay.schedulers.kube.devices.features import features_of
from kschedx.replay.schedulers.kube.devices.findings import with_findings
from kschedx.replay.schedulers.kube.devices.holdings import collect_allocated
from kschedx.replay.schedulers.kube.devices.node_resources import check_node_resources
from kschedx.replay.schedulers.kube.devices.pod_claims import problems
from kschedx.replay.schedulers.kube.devices.pod_devices import (
    AllocatedClaim,
    EarlierResults,
    PodDevices,
    Result,
    placed_claim,
)
from kschedx.replay.schedulers.kube.devices.published import Inventory
from kschedx.replay.schedulers.kube.devices.requests import AbortedError, WantedClaim, wanted_claim
from kschedx.replay.schedulers.kube.devices.search import TooLongError
from kschedx.replay.schedulers.kube.wording import text_of

STEPS_PER_SECOND: Final = 1_000_000
"""The assumed speed of the real scheduler's device search, in devices tried per second."""


class _AttemptCache(Record, eq=False):
    """A cache of the device search results from the last pod that DynamicResources prepared.

    The results stay valid as long as the cluster's devices are unchanged.
    """

    inventory: Inventory
    wanted: object
    """The cache key: what the pod asked for, such as its claims and their DeviceClasses."""
    results: EarlierResults


class Allocator:
    """Finds devices for a pod's claims, node by node."""

    def __init__(
        self, plugin: str, release: Release, filter_seconds: float, binding_seconds: float
    ) -> None:
        self.plugin = plugin
        self.release = release
        self.filter_seconds = filter_seconds
        self.binding_seconds = binding_seconds
        self._latest: _AttemptCache | None = None

    def prepare(
        self, pod: PodView, cluster: ClusterView, claims: Sequence[ResourceClaim]
    ) -> Prepared:
        """Return the pod's PodDevices as the state, or reject a claim that cannot be allocated."""
        extended = self._extended_resources(pod, cluster)
        if not claims and extended is None:
            return SKIP
        unread = _unread(cluster)
        if unread is not None:
            return Prepared(rejects=(unread,))
        snapshot = cluster.snapshot
        features = features_of(self.release)
        classes = snapshot.all(DeviceClass)
        wanted: list[WantedClaim] = []
        placed: list[AllocatedClaim] = []
        for claim in claims:
            allocation = claim.status.allocation
            if allocation is not None:
                how = features, self.binding_seconds, snapshot.taken_at
                placed.append(placed_claim(claim, allocation, *how))
                continue
            wrong = next(problems(claim, classes, features), None)
            if wrong is not None:
                return Prepared(rejects=(wrong,))
            wanted.append(wanted_claim(claim, classes, self.release.minor))
        asks = claims, classes, pod.pod if extended is not None else None, snapshot.taken_at
        latest = self._update_cache(cluster, asks)
        return Prepared(
            PodDevices(
                pod.pod,
                tuple(claims),
                tuple(wanted),
                tuple(placed),
                extended,
                features,
                latest.inventory,
                collect_allocated(snapshot.all(ResourceClaim).values(), shares=features.shares),
                latest.results,
            )
        )

    def _extended_resources(self, pod: PodView, cluster: ClusterView) -> ExtendedResources | None:
        """Return the pod's extended resources, or None if no DeviceClass provides any of them."""
        if not self.release.enabled("DRAExtendedResource"):
            return None
        amounts = {
            n: amount for n, amount in pod.spec_requests.items() if amount > 0 and is_served(n)
        }
        if not amounts:
            return None
        serving = serving_classes(cluster)
        classes = {name: serving[name] for name in amounts if name in serving}
        if not classes:
            return None
        earlier = earlier_claim(pod.pod, cluster.snapshot.all(ResourceClaim))
        return ExtendedResources(pod.pod, amounts, classes, earlier, self.release.minor)

    def _update_cache(self, cluster: ClusterView, wanted: object) -> _AttemptCache:
        source = cluster.snapshot.all(ResourceSlice), cluster.snapshot.all(DeviceTaintRule)
        latest = self._latest
        if latest is None or latest.inventory.source != source:
            latest = _AttemptCache(Inventory(*source, features_of(self.release)), wanted, {})
        elif latest.wanted != wanted:
            latest = _AttemptCache(latest.inventory, wanted, {})
        self._latest = latest
        return latest

    def filter(self, state: PodDevices, node: NodeView) -> Sequence[Cause]:
        """Return why the pod cannot get its devices on the node."""
        causes = self.result(state, node)[0]
        if state.features.node_resources and not causes:
            return tuple(check_node_resources(state.pod, state, node, Accounting.of(self.release)))
        return causes

    def add_details(
        self, state: PodDevices, node: NodeView, causes: Sequence[Cause]
    ) -> Sequence[Cause]:
        """Return the causes with what the search found out about each device."""
        return [
            with_findings(cause, state, node) if isinstance(cause, TooFewDevices) else cause
            for cause in causes
        ]

    def result(self, state: PodDevices, node: NodeView) -> Result:
        """Return why the node lacks devices for the pod, or the devices that the pod would get."""
        known = state.results.get(node.name)
        if known is not None and known[0] is node.node:
            return known[1]
        held = state.holders_on(node)
        earlier = state.earlier.get(node.name)
        if earlier is None or earlier[0] is not node.node or earlier[1] != held:
            earlier = state.earlier[node.name] = node.node, held, self._search(state, node)
        state.results[node.name] = node.node, earlier[2]
        return earlier[2]

    def _search(self, state: PodDevices, node: NodeView) -> Result:
        resources = _by_devices(state, node)
        if isinstance(resources, Cause):
            return (resources,), ()
        wanted = state.wanted
        if state.extended is not None:
            if not resources and not state.claims:
                return (), ()
            wanted = (*wanted, state.extended.claim(resources))
        causes, chosen = self._allocate(state, wanted, resources, node) if wanted else ((), ())
        if not causes:
            elsewhere = (claim.problem(node) for claim in state.placed)
            causes = tuple(problem for problem in elsewhere if problem is not None)
        return (causes, ()) if causes else ((), chosen)

    def _allocate(
        self,
        state: PodDevices,
        wanted: Sequence[WantedClaim],
        resources: tuple[str, ...],
        node: NodeView,
    ) -> Result:
        names = tuple(claim.key for claim in state.wanted)
        search = state.search(wanted, node, self._max_steps)
        try:
            if search.run():
                return (), tuple(tuple(devices) for devices in search.holdings.chosen)
        except AbortedError as error:
            is_local = state.features.pools_fail_node_only and isinstance(
                error.cause, PoolBlocksAll
            )
            if is_local or error.cause.outcome is FilterResult.NOT_CHECKED:
                return (error.cause,), ()
            raise self._error(error.cause) from None
        except TooLongError:
            seconds = math.ceil(self.filter_seconds)
            too_long = SearchTooLong(
                names, resources, state.classes, node=node.name, limit_seconds=seconds
            )
            if self.release.minor >= 36:
                raise self._error(with_findings(too_long, state, node)) from None
            return (too_long,), ()
        invalid = self.release.minor >= 35 and any(pool.problem for pool in search.pools)
        return (NoDevices(names, resources, state.classes, invalid_pools=invalid),), ()

    @property
    def _max_steps(self) -> int:
        limited = self.filter_seconds and self.release.enabled("DRASchedulerFilterTimeout")
        return math.ceil(self.filter_seconds * STEPS_PER_SECOND) if limited else sys.maxsize

    def _error(self, cause: Cause) -> CycleError:
        text = text_of(cause, self.release)
        return CycleError(f'running "{self.plugin}" filter plugin: {text}', cause)


def _by_devices(state: PodDevices, node: NodeView) -> tuple[str, ...] | Cause:
    """Return the pod's extended resources that must come from DRA devices on this node.

    Returns a LeftoverClaim cause instead if an earlier ResourceClaim for them still exists.
    """
    if state.extended is None:
        return ()
    earlier = state.extended.earlier
    if earlier is not None and earlier.spec.devices.requests:
        return LeftoverClaim(f"{earlier.namespace}/{earlier.name}")
    return state.extended.by_devices(node)


def _unread(cluster: ClusterView) -> SnapshotLacks | None:
    """Return a SnapshotLacks cause if the snapshot cannot show which devices are free.

    That happens if it does not include the ResourceSlices, DeviceClasses or ResourceClaims needed.
    Otherwise, returns None.
    """
    snapshot = cluster.snapshot
    for kind, what in ((ResourceSlice, "the devices of the nodes"), (DeviceClass, "")):
        if not snapshot.read(kind):
            return SnapshotLacks(kind.kind_name, what)
    for namespace in cluster.namespaces_with_pods:
        if not snapshot.read(ResourceClaim, namespace) and any(
            pod.pod.spec.resource_claims
            for pods in cluster.pods_in_namespace(namespace).values()
            for pod in pods
        ):
            return SnapshotLacks(ResourceClaim.__name__, "devices in use", namespace)
    return None
