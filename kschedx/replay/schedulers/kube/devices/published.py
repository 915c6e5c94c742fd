"""The devices and pools that drivers publish in ResourceSlices, and the nodes that can use them.

`Inventory.pools` answers which DRA devices the search may try on a node, and in which order. A
pool here is a DRA resource pool: the ResourceSlices of one driver with the same pool name. It may
be incomplete while the driver updates it. A pool can also have "shared counters", amounts that
several devices draw from, such as the memory of a partitioned GPU.

Upstream: dynamic-resource-allocation structured/internal/incubating/pools_incubating.go,
resourceslice/tracker/tracker.go (v0.34.4, v0.35.4, v0.36.8, v0.37.3, v0.38.0-rc.0).
Differences: in 1.34 and 1.35, upstream tries pools and slices in an unspecified order. kschedx uses
the order of 1.36 for those versions too.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, field, replace
from kschedx.model.api.devices import (
    Device,
    DeviceTaint,
    DeviceTaintRule,
    ResourceSlice,
    ResourceSliceSpec,
)
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.selectors import matches_any_term, parse_node_terms
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.selector import Attribute, CelDevice, CelSelector, to_selector_device
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.replay.schedulers.kube.devices.features import Features

OPTIONAL_OPERATIONS_FEATURE: Final = "DRAOptionalNodeOperations"
"""The feature that a node must declare before it can use devices with `skipNodeOperations`."""

DeviceId = tuple[str, str, str]
"""The ID of a device: (driver, pool, device name)."""
PoolId = tuple[str, str]
"""The ID of a pool: (driver, pool name)."""
CounterId = tuple[str, str]
"""The ID of a shared counter: (counter set, counter name)."""


class PublishedDevice:
    """A device from a ResourceSlice, with derived values cached for the search."""

    def __init__(
        self,
        resource_slice: ResourceSlice,
        spec: Device,
        taints: tuple[tuple[DeviceTaint, str], ...] = (),
        *,
        shares: bool = True,
        lists: bool = True,
    ) -> None:
        """Wrap the device `spec`, which is listed in `resource_slice`.

        `shares` says whether the scheduler supports devices that several claims share, and `lists`
        whether it supports attributes whose value is a list.
        """
        self._lists = lists
        self.slice = resource_slice
        self.spec = spec
        self.driver = resource_slice.spec.driver
        self.pool: PoolId = (self.driver, resource_slice.spec.pool.name)
        self.id: DeviceId = (*self.pool, spec.name)
        self.shared = shares and bool(spec.allow_multiple_allocations)
        """Whether several claims can each hold a share of the device."""
        self.taints = taints
        """The device's taints, as (taint, name of the DeviceTaintRule that adds it).

        The name is "" for a taint that the driver has set.
        """
        self._selector_results: dict[CelSelector, bool | EvaluationError] = {}

    def __str__(self) -> str:
        return "/".join(self.id)

    def matches(self, selector: CelSelector) -> bool:
        """Return whether a CEL selector matches the device.

        Raises EvaluationError if the selector fails, and NotEvaluatedError if kschedx cannot
        evaluate it.
        """
        result = self._selector_results.get(selector)
        if result is None:
            try:
                result = selector.matches(self.cel_device)
            except EvaluationError as error:
                result = error
            self._selector_results[selector] = result
        if isinstance(result, EvaluationError):
            raise result
        return result

    @cached_property
    def cel_device(self) -> CelDevice:
        """The device as a CEL selector sees it."""
        device = to_selector_device(self.driver, self.spec, lists=self._lists)
        return replace(device, allow_multiple_allocations=self.shared)

    @cached_property
    def capacities(self) -> dict[str, int]:
        """The device's capacities by name, in units of 10^-9."""
        return {name: to_nano(capacity.value) for name, capacity in self.spec.capacity.items()}

    @cached_property
    def counters(self) -> tuple[tuple[CounterId, int], ...]:
        """The amount of each pool counter that the device consumes, in units of 10^-9."""
        return tuple(
            ((consumed.counter_set, name), to_nano(counter.value))
            for consumed in self.spec.consumes_counters
            for name, counter in consumed.counters.items()
        )

    def spellings(self, name: str) -> tuple[str, ...]:
        """Return the ways to write a capacity's name, with `name` itself first.

        For the driver gpu.example.com, "memory" and "gpu.example.com/memory" are the same. A name
        in another domain has only one spelling.
        """
        prefix = f"{self.driver}/"
        if name.startswith(prefix):
            return name, name.removeprefix(prefix)
        return (name,) if "/" in name else (name, prefix + name)

    def attribute(self, name: str) -> Attribute:
        """Return the value of an attribute, given its full name such as "gpu.example.com/model".

        If the device lists an attribute without a domain, the driver's name is its domain. Returns
        None if the scheduler does not know the value's type. Raises KeyError if the device has no
        such attribute.
        """
        attributes = self.cel_device.attributes
        if name in attributes:
            return attributes[name]
        domain, slash, local_name = name.partition("/")
        if not slash or domain != self.driver:
            raise KeyError(name)
        return attributes[local_name]

    def is_accessible_from(self, node: NodeView) -> bool:
        """Return whether the node can access the device, according to the device's own fields.

        Those fields, such as `nodeName`, apply only if the ResourceSlice sets
        `perDeviceNodeSelection`. Otherwise the result is always true.
        """
        if not self.slice.spec.per_device_node_selection:
            return True
        return _includes_node(self.spec, node)


def _includes_node(spec: Device | ResourceSliceSpec, node: NodeView) -> bool:
    """Return whether the `nodeName`, `allNodes` or `nodeSelector` of `spec` includes the node."""
    if spec.node_name:
        return node.name == spec.node_name
    if spec.all_nodes:
        return True
    selector = spec.node_selector
    return selector is not None and matches_any_term(
        parse_node_terms(selector), node.name, node.labels
    )


class DevicePool(Record, eq=False):
    """A pool of devices, as seen from one node."""

    id: PoolId
    devices: tuple[PublishedDevice, ...] = ()
    """The pool's devices for this node, in the order in which they are tried."""
    other_nodes_devices: tuple[PublishedDevice, ...] = ()
    """The pool's devices that only other nodes can access.

    They matter because they may consume the same shared counters as this node's devices.
    """
    counters: Mapping[CounterId, int] = field(default_factory=dict)
    """The total amount of each shared counter, in units of 10^-9."""
    slice_count: int = 0
    """The number of the pool's ResourceSlices that were found."""
    expected_slice_count: int = 0
    """The number of ResourceSlices that the driver declares for the pool."""
    invalid_reason: str = ""
    """The reason why the pool is invalid; empty if it is valid."""

    @property
    def incomplete(self) -> bool:
        return self.slice_count != self.expected_slice_count

    @property
    def usable(self) -> bool:
        return not self.incomplete and not self.invalid_reason


class _Slice(Record, eq=False):
    """A ResourceSlice with its devices prepared for the search."""

    name: str
    spec: ResourceSliceSpec
    devices: tuple[PublishedDevice, ...]

    @property
    def pool_id(self) -> PoolId:
        return self.spec.driver, self.spec.pool.name

    @property
    def has_counters(self) -> bool:
        return bool(self.spec.shared_counters)

    @property
    def generation(self) -> int:
        return self.spec.pool.generation


class Inventory:
    """All ResourceSlices of a cluster, with the taints that DeviceTaintRules add."""

    def __init__(
        self,
        slices: Mapping[str, ResourceSlice],
        rules: Mapping[str, DeviceTaintRule],
        features: Features,
    ) -> None:
        self.features = features
        self.source = slices, rules
        """The objects that the inventory was built from, to tell whether it is still current."""
        taint_rules = tuple(rules.values()) if features.taint_rules else ()
        self._by_pool: dict[PoolId, list[_Slice]] = defaultdict(list)
        self._by_node: dict[str, list[_Slice]] = defaultdict(list)
        """The slices that are for a single node, by node name."""
        self._multi_node_slices: list[_Slice] = []
        """All other slices. Each of them must be checked for every node."""
        self._pool_cache: dict[str, tuple[object, tuple[DevicePool, ...]]] = {}
        """The results of `pools` by node name, each with the Node object for which it holds."""
        for resource_slice in sorted(slices.values(), key=lambda item: item.name):
            devices = tuple(
                PublishedDevice(
                    resource_slice,
                    device,
                    _device_taints(resource_slice, device, taint_rules),
                    shares=features.consumable_capacity,
                    lists=features.list_attributes,
                )
                for device in resource_slice.spec.devices
            )
            slice_ = _Slice(resource_slice.name, resource_slice.spec, devices)
            self._by_pool[slice_.pool_id].append(slice_)
            node_name = slice_.spec.node_name
            counts_everywhere = slice_.has_counters and features.counters_apply_to_all_nodes
            if node_name and not counts_everywhere:
                self._by_node[node_name].append(slice_)
            else:
                self._multi_node_slices.append(slice_)

    def pools(self, node: NodeView) -> tuple[DevicePool, ...]:
        """Return the pools with devices for this node, in the order in which they are tried."""
        cached = self._pool_cache.get(node.name)
        if cached is not None:
            cached_node, pools = cached
            if cached_node is node.node:
                return pools
        pools = tuple(self._gather_pools(node))
        self._pool_cache[node.name] = node.node, pools
        return pools

    def ignored_pools(self, node: NodeView) -> Iterator[PoolId]:
        """Yield the node's pools that are ignored because DRAPartitionableDevices is off."""
        if self.features.partitionable_devices:
            return
        pool_ids: set[PoolId] = set()
        for slice_ in self._multi_node_slices:
            if not slice_.spec.per_device_node_selection:
                continue
            if any(device.is_accessible_from(node) for device in slice_.devices):
                pool_ids.add(slice_.pool_id)
        yield from sorted(pool_ids)

    def _gather_pools(self, node: NodeView) -> list[DevicePool]:
        """Group the slices that apply to the node into pools, sorted in the order of the search."""
        slices_by_pool: dict[PoolId, list[_Slice]] = {}
        for slice_ in (*self._by_node.get(node.name, ()), *self._multi_node_slices):
            if not self._is_supported(slice_) or not self._applies_to_node(slice_, node):
                continue
            # Only the slices of a pool's newest generation count.
            pool_id = slice_.pool_id
            newest = slices_by_pool.get(pool_id)
            if newest is None or slice_.generation > newest[0].generation:
                slices_by_pool[pool_id] = [slice_]
            elif slice_.generation == newest[0].generation:
                newest.append(slice_)

        pools = []
        for pool_id, slices in slices_by_pool.items():
            pool = self._build_pool(pool_id, slices)
            if pool is not None:
                pools.append(pool)
        if self.features.binding_conditions:
            # Devices with binding conditions make the pod wait, so their pools are tried last.
            return sorted(pools, key=lambda pool: (_has_binding_conditions(pool), pool.id))
        return sorted(pools, key=lambda pool: pool.id)

    def _is_supported(self, slice_: _Slice) -> bool:
        """Return whether the scheduler considers a ResourceSlice.

        It ignores slices that need a disabled feature, such as partitionable devices.
        """
        if not self.features.partitionable_devices:
            # With `separate_counters`, a slice holds either counters or devices, never both.
            has_only_counters = slice_.has_counters and self.features.separate_counters
            if has_only_counters or slice_.spec.per_device_node_selection is not None:
                return False
        return not (
            self.features.ignores_compatibility_groups and _uses_compatibility_groups(slice_)
        )

    def _applies_to_node(self, slice_: _Slice, node: NodeView) -> bool:
        spec = slice_.spec
        # In some releases, a slice with shared counters applies even to nodes it does not select.
        if (
            slice_.has_counters
            and self.features.counters_apply_to_all_nodes
            and self.features.partitionable_devices
        ):
            return True
        if spec.node_name or spec.all_nodes or spec.node_selector is not None:
            return _includes_node(spec, node)
        return bool(spec.per_device_node_selection) and any(
            device.is_accessible_from(node) for device in slice_.devices
        )

    def _build_pool(self, pool_id: PoolId, node_slices: Sequence[_Slice]) -> DevicePool | None:
        """Build a device pool from the ResourceSlices that are available to one node.

        Returns None if the slices are outdated: some are missing, and the driver has already
        published a newer generation of the pool.
        """
        expected = node_slices[0].spec.pool.resource_slice_count
        all_slices: Sequence[_Slice] = node_slices
        if len(node_slices) != expected and self.features.skips_unusable_pools:
            # The pool may still be complete: the missing slices may be for other nodes.
            generation = node_slices[0].generation
            if any(slice_.generation > generation for slice_ in self._by_pool[pool_id]):
                return None
            all_slices = [
                slice_
                for slice_ in self._by_pool[pool_id]
                if slice_.generation == generation
                and not (
                    self.features.ignores_compatibility_groups
                    and _uses_compatibility_groups(slice_)
                )
            ]
            if len(all_slices) != expected:  # the pool is incomplete, and offers no devices
                return DevicePool(
                    pool_id, slice_count=len(all_slices), expected_slice_count=expected
                )

        if not self.features.partitionable_devices:
            devices = _devices_in(node_slices)
            return DevicePool(
                pool_id,
                devices,
                slice_count=len(all_slices),
                expected_slice_count=expected,
                invalid_reason=_duplicate_device_error(devices),
            )

        # With partitionable devices, the pool's shared counters and the devices that consume them
        # on other nodes matter too.
        node_slice_names = {slice_.name for slice_ in node_slices}
        device_slices = node_slices
        if self.features.separate_counters:
            device_slices = [slice_ for slice_ in node_slices if not slice_.has_counters]
        devices = _devices_in(device_slices)
        other_devices = _devices_in(
            slice_
            for slice_ in all_slices
            if not slice_.has_counters and slice_.name not in node_slice_names
        )
        counters: dict[CounterId, int] = {}
        problem = (
            _duplicate_device_error(devices)
            or _read_counters(all_slices, counters)
            or _unknown_counter_error((*devices, *other_devices), counters)
        )
        return DevicePool(
            pool_id, devices, other_devices, counters, len(all_slices), expected, problem
        )


def _devices_in(slices: Iterable[_Slice]) -> tuple[PublishedDevice, ...]:
    return tuple(device for slice_ in slices for device in slice_.devices)


def _device_taints(
    resource_slice: ResourceSlice, device: Device, rules: Sequence[DeviceTaintRule]
) -> tuple[tuple[DeviceTaint, str], ...]:
    """Return the device's own taints and those that the rules add, as (taint, rule name or "")."""
    taints = [(taint, "") for taint in device.taints]
    for rule in rules:
        selector = rule.spec.device_selector
        # A rule without a selector matches no device. A field that is not set matches any value.
        if (
            selector is not None
            and selector.driver in (None, resource_slice.spec.driver)
            and selector.pool in (None, resource_slice.spec.pool.name)
            and selector.device in (None, device.name)
        ):
            taints.append((rule.spec.taint, rule.name))
    return tuple(taints)


def _uses_compatibility_groups(slice_: _Slice) -> bool:
    return any(
        consumed.compatibility_groups
        for device in slice_.devices
        for consumed in device.spec.consumes_counters
    )


def _has_binding_conditions(pool: DevicePool) -> bool:
    return any(device.spec.binding_conditions for device in pool.devices)


def _duplicate_device_error(devices: Iterable[PublishedDevice]) -> str:
    """Return an error message if two devices have the same name, otherwise ""."""
    seen: set[DeviceId] = set()
    for device in devices:
        if device.id in seen:
            return f"duplicate device name {device.spec.name}"
        seen.add(device.id)
    return ""


def _read_counters(slices: Iterable[_Slice], counters: dict[CounterId, int]) -> str:
    """Add the `sharedCounters` values of the ResourceSlices to `counters`.

    Returns an error message if two counter sets have the same name, otherwise "".
    """
    set_names: set[str] = set()
    for slice_ in slices:
        for counter_set in slice_.spec.shared_counters:
            if counter_set.name in set_names:
                return f"duplicate counter set name {counter_set.name}"
            set_names.add(counter_set.name)
            for name, counter in counter_set.counters.items():
                counters[counter_set.name, name] = to_nano(counter.value)
    return ""


def _unknown_counter_error(
    devices: Iterable[PublishedDevice], counters: Mapping[CounterId, int]
) -> str:
    """Return an error message if a device consumes a counter that the pool lacks, otherwise ""."""
    set_names = {counter_set for counter_set, _ in counters}
    for device in devices:
        for (counter_set, name), _ in device.counters:
            if counter_set not in set_names:
                return f"counter set {counter_set} not found"
            if (counter_set, name) not in counters:
                return f"counter {name} not found in counter set {counter_set}"
    return ""
