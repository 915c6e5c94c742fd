"""The devices and pools that drivers publish in ResourceSlices, and the nodes that can use them.

Upstream: dynamic-resource-allocation structured/internal/incubating/pools_incubating.go,
resourceslice/tracker/tracker.go (v0.34.4, v0.35.4, v0.36.8, v0.37.3, v0.38.0-rc.0).
Differences: in 1.34 and 1.35, upstream tries pools and slices in an unspecified order. kschedx uses
the order of 1.36 for those versions too.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, field, replace
from kschedx.model.api.devices import (
    Device,
    DeviceTaint,
    DeviceTaintRule,
    ResourceSlice,
    ResourceSliceSpec,
)
from kschedx.model.api.quantity import to_nano
from kschedx.model.api.selectors import matches_any_term, node_terms
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.selector import Attribute, CelDevice, CelSelector, to_selector_device
from kschedx.model.cluster.node_view import NodeView
from kschedx.replay.schedulers.kube.devices.features import Features

OPTIONAL_OPERATIONS: Final = "DRAOptionalNodeOperations"

DeviceId = tuple[str, str, str]
"""The ID of a device: (driver, pool, device name)."""
PoolId = tuple[str, str]
"""The ID of a pool: (driver, pool name)."""
Counter = tuple[str, str]
"""The ID of a shared counter: (counter set, counter name)."""


class PublishedDevice:
    """A device from a ResourceSlice, with derived values cached for the search."""

    def __init__(
        self,
        item: ResourceSlice,
        spec: Device,
        taints: tuple[tuple[DeviceTaint, str], ...] = (),
        *,
        shares: bool = True,
        lists: bool = True,
    ) -> None:
        """Wrap a device. `shares` and `lists` are those of the release's `Features`."""
        self._lists = lists
        self.slice = item
        self.spec = spec
        self.pool: PoolId = (item.spec.driver, item.spec.pool.name)
        self.id: DeviceId = (*self.pool, spec.name)
        self.shared = shares and bool(spec.allow_multiple_allocations)
        """Whether several claims can each hold a share of the device."""
        self.taints = taints
        """The device's taints, as (taint, name of the DeviceTaintRule that adds it).

        The name is "" for a taint that the driver has set.
        """
        self._answers: dict[CelSelector, bool | EvaluationError] = {}

    def __str__(self) -> str:
        return "/".join(self.id)

    def matches(self, selector: CelSelector) -> bool:
        """Return whether a CEL selector matches the device.

        Raises EvaluationError if the selector fails, and NotEvaluatedError if kschedx cannot
        evaluate it.
        """
        answer = self._answers.get(selector)
        if answer is None:
            try:
                answer = selector.matches(self.selectable)
            except EvaluationError as error:
                answer = error
            self._answers[selector] = answer
        if isinstance(answer, EvaluationError):
            raise answer
        return answer

    @cached_property
    def selectable(self) -> CelDevice:
        device = to_selector_device(self.id[0], self.spec, lists=self._lists)
        return replace(device, allow_multiple_allocations=self.shared)

    @cached_property
    def capacities(self) -> dict[str, int]:
        """The device's capacities by name, in units of 10^-9."""
        return {name: to_nano(capacity.value) for name, capacity in self.spec.capacity.items()}

    @cached_property
    def counters(self) -> tuple[tuple[Counter, int], ...]:
        """The amount of each pool counter that the device consumes, in units of 10^-9."""
        return tuple(
            ((consumed.counter_set, name), to_nano(counter.value))
            for consumed in self.spec.consumes_counters
            for name, counter in consumed.counters.items()
        )

    def spellings(self, name: str) -> tuple[str, ...]:
        """Return the name of a capacity, and the same with or without the driver as its domain."""
        prefix = f"{self.id[0]}/"
        if name.startswith(prefix):
            return name, name.removeprefix(prefix)
        return (name,) if "/" in name else (name, prefix + name)

    def attribute(self, name: str) -> Attribute:
        """Return the value of an attribute, given its full name such as "gpu.example.com/model".

        If the device lists an attribute without a domain, the driver's name is its domain. Returns
        None if the scheduler does not know the value's type. Raises KeyError if the device has no
        such attribute.
        """
        attributes = self.selectable.attributes
        if name in attributes:
            return attributes[name]
        domain, slash, local_name = name.partition("/")
        if not slash or domain != self.id[0]:
            raise KeyError(name)
        return attributes[local_name]

    def reaches(self, node: NodeView) -> bool:
        """Return whether the node can access the device, according to the device's own fields.

        Those fields, such as `nodeName`, apply only if the ResourceSlice sets
        `perDeviceNodeSelection`. Otherwise the result is always true.
        """
        if not self.slice.spec.per_device_node_selection:
            return True
        return _reaches(self.spec, node)


def _reaches(where: Device | ResourceSliceSpec, node: NodeView) -> bool:
    if where.node_name:
        return node.name == where.node_name
    if where.all_nodes:
        return True
    selector = where.node_selector
    return selector is not None and matches_any_term(node_terms(selector), node.name, node.labels)


class DevicePool(Record, eq=False):
    """A pool of devices, as seen from one node."""

    id: PoolId
    devices: tuple[PublishedDevice, ...] = ()
    """The pool's devices for this node, in the order in which they are tried."""
    elsewhere: tuple[PublishedDevice, ...] = ()
    """The pool's devices that only other nodes can access.

    They matter because they may consume the same shared counters as this node's devices.
    """
    counters: Mapping[Counter, int] = field(default_factory=dict)
    """The total amount of each shared counter, in units of 10^-9."""
    slices: int = 0
    expected: int = 0
    """The number of ResourceSlices that the driver declares for the pool."""
    problem: str = ""
    """The reason why the pool is invalid; empty if it is valid."""

    @property
    def incomplete(self) -> bool:
        return self.slices != self.expected

    @property
    def usable(self) -> bool:
        return not self.incomplete and not self.problem


class _Slice(Record, eq=False):
    item: ResourceSlice
    devices: tuple[PublishedDevice, ...]

    @property
    def has_counters(self) -> bool:
        return bool(self.item.spec.shared_counters)

    @property
    def generation(self) -> int:
        return self.item.spec.pool.generation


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
        taint_rules = tuple(rules.values()) if features.taint_rules else ()
        self._by_pool: dict[PoolId, list[_Slice]] = defaultdict(list)
        self._by_node: dict[str, list[_Slice]] = defaultdict(list)
        self._shared: list[_Slice] = []
        self._pools: dict[str, tuple[object, tuple[DevicePool, ...]]] = {}
        for item in sorted(slices.values(), key=lambda item: item.name):
            devices = tuple(
                PublishedDevice(
                    item,
                    device,
                    _taints(item, device, taint_rules),
                    shares=features.shares,
                    lists=features.lists,
                )
                for device in item.spec.devices
            )
            known = _Slice(item, devices)
            self._by_pool[item.spec.driver, item.spec.pool.name].append(known)
            node_name = item.spec.node_name
            counts_everywhere = known.has_counters and features.counters_apply_to_all_nodes
            if node_name and not counts_everywhere:
                self._by_node[node_name].append(known)
            else:
                self._shared.append(known)

    def pools(self, node: NodeView) -> tuple[DevicePool, ...]:
        """Return the pools with devices for this node, in the order in which they are tried."""
        held = self._pools.get(node.name)
        if held is None or held[0] is not node.node:
            held = self._pools[node.name] = node.node, tuple(self._gather(node))
        return held[1]

    def ignored_pools(self, node: NodeView) -> Iterator[PoolId]:
        """Yield the node's pools that are ignored because DRAPartitionableDevices is off."""
        if self.features.partitions:
            return
        found = {
            (known.item.spec.driver, known.item.spec.pool.name)
            for known in self._shared
            if known.item.spec.per_device_node_selection
            and any(device.reaches(node) for device in known.devices)
        }
        yield from sorted(found)

    def _gather(self, node: NodeView) -> list[DevicePool]:
        found: dict[PoolId, list[_Slice]] = {}
        for known in (*self._by_node.get(node.name, ()), *self._shared):
            if not self._readable(known) or not self._concerns(known, node):
                continue
            key = known.item.spec.driver, known.item.spec.pool.name
            others = found.get(key)
            if others is None or known.generation > others[0].generation:
                found[key] = [known]
            elif known.generation == others[0].generation:
                others.append(known)
        pools = [
            pool for id_, slices in found.items() if (pool := self._pool(id_, slices)) is not None
        ]
        if self.features.binding_conditions:
            return sorted(pools, key=lambda pool: (_binds_late(pool), pool.id))
        return sorted(pools, key=lambda pool: pool.id)

    def _readable(self, known: _Slice) -> bool:
        """Return whether the scheduler considers a ResourceSlice.

        It ignores slices that need a disabled feature, such as partitionable devices.
        """
        spec = known.item.spec
        if not self.features.partitions:
            skips_counters = known.has_counters and self.features.separate_counters
            if skips_counters or spec.per_device_node_selection is not None:
                return False
        return not (self.features.ignores_groups and _has_groups(known))

    def _concerns(self, known: _Slice, node: NodeView) -> bool:
        spec = known.item.spec
        if (
            known.has_counters
            and self.features.counters_apply_to_all_nodes
            and self.features.partitions
        ):
            return True
        if spec.node_name or spec.all_nodes or spec.node_selector is not None:
            return _reaches(spec, node)
        return bool(spec.per_device_node_selection) and any(
            device.reaches(node) for device in known.devices
        )

    def _pool(self, pool: PoolId, node_slices: Sequence[_Slice]) -> DevicePool | None:
        """Build a device pool from the ResourceSlices that are available to one node.

        Returns None if the slices are outdated: some are missing, and the driver has already
        published a newer generation of the pool.
        """
        expected = node_slices[0].item.spec.pool.resource_slice_count
        every: Sequence[_Slice] = node_slices
        if len(node_slices) != expected and self.features.only_complete:
            generation = node_slices[0].generation
            if any(known.generation > generation for known in self._by_pool[pool]):
                return None
            every = [
                known
                for known in self._by_pool[pool]
                if known.generation == generation
                and not (self.features.ignores_groups and _has_groups(known))
            ]
            if len(every) != expected:
                return DevicePool(pool, slices=len(every), expected=expected)
        if not self.features.partitions:
            devices = tuple(device for known in node_slices for device in known.devices)
            return DevicePool(
                pool,
                devices,
                slices=len(every),
                expected=expected,
                problem=_repeated_device(devices),
            )
        names = {known.item.name for known in node_slices}
        separate = self.features.separate_counters
        devices = _devices(known for known in node_slices if not (separate and known.has_counters))
        elsewhere = _devices(
            known for known in every if not known.has_counters and known.item.name not in names
        )
        counters: dict[Counter, int] = {}
        problem = _repeated_device(devices) or _read_counters(every, counters)
        return DevicePool(
            pool,
            devices,
            elsewhere,
            counters,
            len(every),
            expected,
            problem or _unknown_counter((*devices, *elsewhere), counters),
        )


def _devices(slices: Iterable[_Slice]) -> tuple[PublishedDevice, ...]:
    return tuple(device for known in slices for device in known.devices)


def _taints(
    item: ResourceSlice, device: Device, rules: Sequence[DeviceTaintRule]
) -> tuple[tuple[DeviceTaint, str], ...]:
    taints = [(taint, "") for taint in device.taints]
    for rule in rules:
        wanted = rule.spec.device_selector
        if (
            wanted is not None
            and wanted.driver in (None, item.spec.driver)
            and wanted.pool in (None, item.spec.pool.name)
            and wanted.device in (None, device.name)
        ):
            taints.append((rule.spec.taint, rule.name))
    return tuple(taints)


def _has_groups(known: _Slice) -> bool:
    return any(
        consumed.compatibility_groups
        for device in known.devices
        for consumed in device.spec.consumes_counters
    )


def _binds_late(pool: DevicePool) -> bool:
    return any(device.spec.binding_conditions for device in pool.devices)


def _repeated_device(devices: Iterable[PublishedDevice]) -> str:
    seen: set[DeviceId] = set()
    for device in devices:
        if device.id in seen:
            return f"duplicate device name {device.spec.name}"
        seen.add(device.id)
    return ""


def _read_counters(slices: Iterable[_Slice], counters: dict[Counter, int]) -> str:
    """Add the `sharedCounters` values of the ResourceSlices to `counters`.

    Returns an error message if two counter sets have the same name, otherwise "".
    """
    sets: set[str] = set()
    for known in slices:
        for counter_set in known.item.spec.shared_counters:
            if counter_set.name in sets:
                return f"duplicate counter set name {counter_set.name}"
            sets.add(counter_set.name)
            for name, counter in counter_set.counters.items():
                counters[counter_set.name, name] = to_nano(counter.value)
    return ""


def _unknown_counter(devices: Iterable[PublishedDevice], counters: Mapping[Counter, int]) -> str:
    sets = {counter_set for counter_set, _ in counters}
    for device in devices:
        for (counter_set, name), _ in device.counters:
            if counter_set not in sets:
                return f"counter set {counter_set} not found"
            if (counter_set, name) not in counters:
                return f"counter {name} not found in counter set {counter_set}"
    return ""
