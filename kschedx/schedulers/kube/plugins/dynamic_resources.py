"""DynamicResources: the scheduler allocates devices for the pod's claims.

Upstream: plugins/dynamicresources/dynamicresources.go, extendeddynamicresources.go (v1.35.4,
v1.36.3, v1.37.2), PreEnqueue, PreFilter, Filter, PostFilter, Score.
Differences: claims of a PodGroup are not modelled.
"""

from __future__ import annotations

import math
import sys
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.api.devices import DeviceClass, DeviceTaintRule, ResourceClaim, ResourceSlice
from kschedx.api.plugin_args import DynamicResourcesArgs, read_args, seconds, unusable_args
from kschedx.api.record import Record, field
from kschedx.api.release import Release
from kschedx.cluster.accounting import Accounting
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause, Outcome, SnapshotLacks
from kschedx.engine.causes.devices import (
    LeftoverClaim,
    NoDevices,
    SearchTooLong,
    TooFewDevices,
)
from kschedx.engine.plugin import (
    SKIP,
    CycleError,
    FilterPlugin,
    PreEnqueuePlugin,
    Prepared,
    Reads,
    ScorePlugin,
    default_normalize,
)
from kschedx.schedulers.kube.device_resources import is_served, serving_classes
from kschedx.schedulers.kube.devices.allocated import collect_allocated
from kschedx.schedulers.kube.devices.extended_resources import ExtendedResources, earlier_claim
from kschedx.schedulers.kube.devices.features import features_of
from kschedx.schedulers.kube.devices.findings import with_findings
from kschedx.schedulers.kube.devices.node_resources import check_node_resources
from kschedx.schedulers.kube.devices.placed_claims import AllocatedClaim, placed_claim
from kschedx.schedulers.kube.devices.pod_claims import UnusableError, claims_of, problems
from kschedx.schedulers.kube.devices.pod_devices import EarlierResults, PodDevices, Result
from kschedx.schedulers.kube.devices.published import Inventory
from kschedx.schedulers.kube.devices.requests import AbortedError, WantedClaim, wanted_claim
from kschedx.schedulers.kube.devices.search import TooLongError
from kschedx.schedulers.kube.plugin import KubePlugin
from kschedx.schedulers.kube.wording import text_of

STEPS_PER_SECOND: Final = 1_000_000
"""The assumed speed of the real scheduler's device search, in devices tried per second."""
_MAX_ALTERNATIVES: Final = 8
"""Maximum number of subrequests in a request. Upstream: FirstAvailableDeviceRequestMaxSize."""


class _AttemptCache(Record, eq=False):
    """A cache of the device search results from the last pod that DynamicResources prepared.

    The results stay valid as long as the cluster's devices are unchanged.
    """

    inventory: Inventory
    wanted: object
    """The cache key: what the pod asked for, such as its claims and their DeviceClasses."""
    results: EarlierResults


class DynamicResources(KubePlugin, PreEnqueuePlugin, FilterPlugin, ScorePlugin):
    """The plugin that allocates DRA devices for a pod's ResourceClaims.

    It rejects nodes that cannot provide the devices.
    """

    name: ClassVar[str] = "DynamicResources"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    score_since: ClassVar[int] = 35
    filter_seconds: float = 10
    """Timeout of the device search on one node, in seconds; 0 for no timeout."""
    binding_seconds: float = 600
    """Seconds that allocated devices may take to become ready."""
    _latest: list[_AttemptCache] = field(default_factory=list)

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        read = read_args(DynamicResourcesArgs, cls.name, args)
        if "filterTimeout" in args and not release.enabled("DRASchedulerFilterTimeout"):
            raise unusable_args(cls.name, "filterTimeout needs DRASchedulerFilterTimeout")
        if "bindingTimeout" in args and not features_of(release).binding_conditions:
            raise unusable_args(cls.name, "bindingTimeout needs DRADeviceBindingConditions")
        if seconds(read.binding_timeout) < 1:
            raise unusable_args(cls.name, "bindingTimeout is less than a second")
        return cls(release, seconds(read.filter_timeout), seconds(read.binding_timeout))

    def reads(self, pod: PodView) -> Reads:
        return Reads.NAME if pod.pod.spec.resource_claims else Reads.SPEC

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        return bool(pod.pod.spec.resource_claims)

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterator[Cause]:
        if pod.pod.spec.resource_claims and self.release.enabled("DynamicResourceAllocation"):
            try:
                claims_of(pod.pod, cluster.snapshot)
            except UnusableError as error:
                if error.cause.outcome > Outcome.NOT_CHECKED:
                    yield error.cause

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if not self.release.enabled("DynamicResourceAllocation"):
            return SKIP
        snapshot, features = cluster.snapshot, features_of(self.release)
        try:
            claims = claims_of(pod.pod, snapshot)
        except UnusableError as error:
            return Prepared(rejects=(error.cause,))
        extended = self._extended_resources(pod, cluster)
        if not claims and extended is None:
            return SKIP
        unread = _unread(cluster)
        if unread is not None:
            return Prepared(rejects=(unread,))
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

    def _update_cache(self, cluster: ClusterView, wanted: object) -> _AttemptCache:
        source = cluster.snapshot.all(ResourceSlice), cluster.snapshot.all(DeviceTaintRule)
        latest = self._latest[0] if self._latest else None
        if latest is None or latest.inventory.source != source:
            latest = _AttemptCache(Inventory(*source, features_of(self.release)), wanted, {})
        elif latest.wanted != wanted:
            latest = _AttemptCache(latest.inventory, wanted, {})
        self._latest[:] = [latest]
        return latest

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

    def filter(self, state: PodDevices, node: NodeView) -> Sequence[Cause]:
        causes = self._result(state, node)[0]
        if state.features.node_resources and not causes:
            return tuple(check_node_resources(state.pod, state, node, Accounting.of(self.release)))
        return causes

    def add_details(
        self, state: PodDevices, node: NodeView, causes: Sequence[Cause]
    ) -> Sequence[Cause]:
        return [
            with_findings(cause, state, node) if isinstance(cause, TooFewDevices) else cause
            for cause in causes
        ]

    def _result(self, state: PodDevices, node: NodeView) -> Result:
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
            if error.cause.outcome is Outcome.NOT_CHECKED:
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
        return CycleError(f'running "{self.name}" filter plugin: {text}', cause)

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> PodDevices | None:
        """Return the state for scoring, or None if no device request uses `firstAvailable`.

        A node's score depends only on which `firstAvailable` subrequests the pod would get there.
        """
        if not self.release.enabled("DRAPrioritizedList"):
            return None
        state = self.prepare(pod, cluster).state
        if not isinstance(state, PodDevices) or not state.wanted:
            return None
        if state.placed and not self.release.since(35, 12):
            raise CycleError(
                f'running Score plugins: plugin "{self.name}" failed with: number of allocations '
                f"{len(state.wanted)} is smaller than number of claims"
            )
        requests = (r for claim in state.claims for r in claim.spec.devices.requests)
        return state if any(request.first_available for request in requests) else None

    def score(self, state: PodDevices, node: NodeView) -> int:
        taken = {
            (chosen.request.claim, chosen.request.full_name)
            for claim in self._result(state, node)[1]
            for chosen in claim
        }
        for placed in state.placed:
            allocation = placed.claim.status.allocation
            for device in allocation.devices.results if allocation is not None else ():
                taken.add((placed.key, device.request))
        return sum(
            _MAX_ALTERNATIVES - place
            for claim in state.claims
            for request in claim.spec.devices.requests
            for place, alternative in enumerate(request.first_available)
            if (f"{claim.namespace}/{claim.name}", f"{request.name}/{alternative.name}") in taken
        )

    def normalize(self, state: PodDevices, scores: Mapping[str, int]) -> Mapping[str, int]:
        return default_normalize(scores, reverse=False)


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
