"""The features and behaviours of the DRA allocator in each release.

Upstream: dynamic-resource-allocation structured/internal/incubating (v0.34.4, v0.35.4, v0.35.12,
v0.36.8, v0.37.3).
Differences: 1.35 with DRAConsumableCapacity or DRADeviceBindingConditions takes another allocator,
which is treated as this one.
"""

from __future__ import annotations

from kschedx.api.record import Record
from kschedx.api.release import Release


class Features(Record):
    """The DRA allocator's feature gates, followed by the behaviours that vary by release."""

    admin_access: bool
    alternatives: bool
    """Whether requests can use firstAvailable. Upstream: DRAPrioritizedList."""
    partitions: bool
    taints: bool
    taint_rules: bool
    binding_conditions: bool
    shares: bool
    """Whether requests can ask for capacity and claims can share a device.

    Upstream: DRAConsumableCapacity.
    """
    optional_operations: bool
    """Whether devices that skip node operations need a kubelet that declares support for that.

    Upstream: DRAOptionalNodeOperations.
    """
    thousandths: bool
    """Whether capacity is counted in thousandths. Upstream: DRAFractionalCapacityRange."""
    node_resources: bool
    """Whether devices can consume node resources. Upstream: DRANodeAllocatableResources."""
    returns_counters: bool
    """Whether the counters reserved for a device are released if it proves unsuitable."""
    shares_keep_counters: bool
    """Whether an allocated shared device holds its counters even if no capacity is consumed."""
    counts_strictly: bool
    """Whether a capacity that is negative or overflows 64 bits aborts the attempt."""
    distinct: bool
    """Whether the distinctAttribute constraint is supported."""
    combinations: bool
    """Whether the search tries each set of devices once, instead of in every order.

    If so, each subrequest also has its own selector results.
    """
    only_complete: bool
    """Whether the allocator skips pools that are incomplete or invalid."""
    separate_counters: bool
    """Whether a ResourceSlice holds either devices or shared counters, but never both."""
    counters_apply_to_all_nodes: bool
    """Whether slices with shared counters apply to every node, whatever nodes they select."""
    ignores_groups: bool
    """Whether slices that use compatibility groups are ignored, leaving their pools incomplete."""
    admin_access_not_exclusive: bool
    """Whether a device allocated with admin access stays free for the pod's other claims."""
    distinct_compares_all: bool
    """Whether distinctAttribute compares with all devices of a request, not only the last."""
    limit_by_request: bool
    """Whether the error about too many devices names the request."""
    whole_capacity: bool
    """Whether a request for all devices includes those with too little capacity left.

    Such a request then fails.
    """


def features_of(release: Release) -> Features:
    """Return the allocator's features for a release and its feature gates."""
    on, minor = release.enabled, release.minor
    return Features(
        admin_access=on("DRAAdminAccess"),
        alternatives=on("DRAPrioritizedList"),
        partitions=on("DRAPartitionableDevices"),
        taints=on("DRADeviceTaints"),
        taint_rules=on("DRADeviceTaintRules"),
        binding_conditions=on("DRADeviceBindingConditions") and on("DRAResourceClaimDeviceStatus"),
        shares=on("DRAConsumableCapacity"),
        optional_operations=minor >= 37,
        thousandths=on("DRAFractionalCapacityRange"),
        node_resources=minor >= 37 and on("DRANodeAllocatableResources"),
        returns_counters=minor >= 36,
        shares_keep_counters=minor >= 37,
        counts_strictly=minor >= 37,
        distinct=minor >= 36,
        combinations=minor >= 36,
        only_complete=minor >= 35,
        separate_counters=minor >= 35,
        counters_apply_to_all_nodes=minor in (35, 36),
        ignores_groups=minor >= 37,
        admin_access_not_exclusive=minor in (35, 36)
        and release.since(minor, {35: 12, 36: 8}[minor]),
        distinct_compares_all=minor >= 37,
        limit_by_request=release.since(35, 12) and (minor != 36 or release.since(36, 8)),
        whole_capacity=minor >= 37,
    )
