"""The features and behaviours of the DRA allocator in each release.

Whether a pod gets its devices can depend on the scheduler's version and feature gates, and kschedx
reproduces each release, including its quirks. The allocator's code asks a `Features` object which
behaviour applies, and `features_of` says which releases have it.

Upstream: dynamic-resource-allocation structured/internal/incubating (v0.34.4, v0.35.4, v0.35.12,
v0.36.8, v0.37.3, v0.38.0-rc.0).
Differences: in 1.35, upstream switches to another allocator if DRAConsumableCapacity or
DRADeviceBindingConditions is enabled. kschedx uses the same allocator in both cases.
"""

from kschedx.base.record import Record
from kschedx.model.api.release import Release


class Features(Record):
    """The DRA allocator's feature gates, and its behaviours that differ between releases."""

    admin_access: bool
    """Whether requests can set `adminAccess`. Upstream: DRAAdminAccess."""
    prioritized_list: bool
    """Whether requests can use firstAvailable. Upstream: DRAPrioritizedList."""
    partitionable_devices: bool
    """Whether devices can consume shared counters, as the partitions of one GPU do.

    Upstream: DRAPartitionableDevices.
    """
    device_taints: bool
    """Whether the taints of devices take effect. Upstream: DRADeviceTaints."""
    taint_rules: bool
    """Whether DeviceTaintRules add taints to devices. Upstream: DRADeviceTaintRules."""
    binding_conditions: bool
    """Whether devices can have `bindingConditions`, which must be true before the pod is bound."""
    consumable_capacity: bool
    """Whether several claims can share a device, each requesting part of its capacity.

    Upstream: DRAConsumableCapacity.
    """
    optional_operations: bool
    """Whether a device that sets `skipNodeOperations` needs a node that declares support for it.

    Upstream: DRAOptionalNodeOperations.
    """
    allocates_optional_operations: bool | None
    """Whether a device that sets `skipNodeOperations` can be allocated.

    None if the device search does not look at that field.
    """
    list_attributes: bool
    """Whether an attribute can be a list. Upstream: DRAListTypeAttributes."""
    fractional_capacity: bool
    """Whether capacity is counted in thousandths. Upstream: DRAFractionalCapacityRange."""
    node_resources: bool
    """Whether devices can consume node resources. Upstream: DRANodeAllocatableResources."""
    releases_rejected_counters: bool
    """Whether the search gives back a device's shared counters when it rejects the device.

    The search reserves the counters before it checks the device's taints and constraints. If false,
    a device that fails those checks keeps the counters reserved.
    """
    shares_keep_counters: bool
    """Whether a shared device counts as using its pool's counters as soon as any claim holds it.

    A device uses the counters only once, so further claims on it then need none. If false, the
    first claim must also consume some of the device's capacity for this to apply.
    """
    rejects_invalid_capacity: bool
    """Whether a capacity that is negative or overflows 64 bits aborts the attempt."""
    distinct_attribute: bool
    """Whether the allocator supports `distinctAttribute` constraints."""
    tries_each_set_once: bool
    """Whether the device search tries each set of devices only once, not in every order.

    If false (before 1.36), the subrequests of one `firstAvailable` list can also get each other's
    cached selector results.
    """
    skips_unusable_pools: bool
    """Whether the allocator skips pools that are incomplete or invalid."""
    separate_counters: bool
    """Whether a ResourceSlice holds either devices or shared counters, but never both."""
    counters_apply_to_all_nodes: bool
    """Whether a ResourceSlice with shared counters also applies to nodes it does not select."""
    ignores_compatibility_groups: bool
    """Whether the allocator ignores ResourceSlices that use compatibility groups.

    The pool of an ignored slice then counts as incomplete.
    """
    admin_access_not_exclusive: bool
    """Whether a device allocated with admin access stays free for the pod's other claims."""
    admin_access_is_free: bool
    """Whether admin access consumes neither the capacity of a device nor shared counters."""
    shares_block_whole: bool
    """Whether existing shares block a device that no longer allows multiple allocations."""
    capacity_by_domain: bool
    """Whether "memory" and "<driver name>/memory" name the same capacity of a device."""
    pools_fail_node_only: bool
    """Whether an unusable pool makes `allocationMode: All` fail only on the pool's nodes.

    If false, the whole scheduling attempt ends with an error.
    """
    distinct_compares_all: bool
    """Whether `distinctAttribute` compares a new device with all devices chosen for a request.

    Otherwise it compares the new device only with the last one chosen.
    """
    limit_by_request: bool
    """Whether the error for a claim with too many devices says which request exceeds the limit."""
    all_uses_total_capacity: bool
    """Whether `allocationMode: All` looks at a device's total capacity, not at what is left.

    If true, a request can select a device that is already too full, and then fails.
    """


def features_of(release: Release) -> Features:
    """Return the allocator's features for a release and its feature gates."""
    enabled = release.enabled
    minor = release.minor

    allocates_optional_operations: bool | None = enabled("DRAOptionalNodeOperations")
    if not allocates_optional_operations and minor < 38:
        allocates_optional_operations = None
    # Two behaviours of later releases are also in the patch releases from 1.35.12 and 1.36.8 on.
    has_backports = (minor == 35 and release.is_at_least(35, 12)) or (
        minor == 36 and release.is_at_least(36, 8)
    )
    return Features(
        admin_access=enabled("DRAAdminAccess"),
        prioritized_list=enabled("DRAPrioritizedList"),
        partitionable_devices=enabled("DRAPartitionableDevices"),
        device_taints=enabled("DRADeviceTaints"),
        taint_rules=enabled("DRADeviceTaintRules"),
        binding_conditions=enabled("DRADeviceBindingConditions")
        and enabled("DRAResourceClaimDeviceStatus"),
        consumable_capacity=enabled("DRAConsumableCapacity"),
        optional_operations=minor >= 37,
        allocates_optional_operations=allocates_optional_operations,
        list_attributes=minor >= 38,
        fractional_capacity=enabled("DRAFractionalCapacityRange"),
        node_resources=minor >= 37 and enabled("DRANodeAllocatableResources"),
        releases_rejected_counters=minor >= 36,
        shares_keep_counters=minor >= 37,
        rejects_invalid_capacity=minor >= 37,
        distinct_attribute=minor >= 36,
        tries_each_set_once=minor >= 36,
        skips_unusable_pools=minor >= 35,
        separate_counters=minor >= 35,
        counters_apply_to_all_nodes=minor in (35, 36),
        ignores_compatibility_groups=minor >= 37,
        admin_access_not_exclusive=minor >= 38 or has_backports,
        admin_access_is_free=minor >= 38,
        shares_block_whole=minor >= 38,
        capacity_by_domain=minor >= 38,
        pools_fail_node_only=minor >= 38,
        distinct_compares_all=minor >= 37,
        limit_by_request=minor >= 37 or has_backports,
        all_uses_total_capacity=minor >= 37,
    )
