"""Diagnoses for a pod that is Pending because no node has the devices that it claims.

The pod asks for devices, such as GPUs, through Dynamic Resource Allocation (DRA). There are three
cases, which are tried in this order: no driver publishes such devices, other claims hold them, or
they do not suit the claim. `evidence` holds the result of replaying the scheduler for the pod.
A diagnosis words that result as a `reason` for the headline, and as labelled `rows` below it.

A request's findings count the devices of one node: `matching_count` suit the request, `free_count`
of them can be allocated, and `missing_count` more are needed. `count` is the number that the pod
requests, or None if it asks for all matching devices.
"""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.diagnoses.capacity.device_plugins import missing_plugin_remarks
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.remark import Remark
from kschedx.model.api.devices import DeviceClass
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.causes import devices
from kschedx.replay.engine.causes.device_findings import (
    CapacityShort,
    ConstraintViolated,
    CounterShort,
    DeviceGroup,
    DeviceObstacle,
    FeatureOff,
    InUse,
    NotSelected,
    RequestFindings,
    Tainted,
    TakenByThisPod,
)
from kschedx.rows.row import Label, Row


class DeviceShortage(Record):
    """The devices that a pod lacks on the node that is closest to satisfying its claims."""

    node: str
    cause: devices.TooFewDevices
    """The scheduler's reason for rejecting `node`, with the findings for each device request."""
    request: RequestFindings
    """The request that the node is furthest from satisfying."""
    node_count: int
    """The number of nodes that the pod could use if they had the devices."""
    most_devices_per_node: int
    """The largest number of devices of the requested class on any node that the pod could use."""

    @classmethod
    def of(cls, evidence: Evidence) -> Self | None:
        """Return the shortage; None unless every node that the pod could use lacks devices."""
        cause_by_node = evidence.common_causes(devices.TooFewDevices)
        if not cause_by_node:
            return None
        node, cause = min(cause_by_node.items(), key=lambda item: _distance_from_fitting(item[1]))
        request = _most_troubled_request(cause)
        if request is None:
            return None
        most = _most_devices_on_one_node(request.device_class, cause_by_node.values())
        return cls(node, cause, request, len(cause_by_node), most)

    @property
    def groups(self) -> list[DeviceGroup]:
        """The node's devices of the requested class."""
        return [group for group in self.request.groups if not group.is_of_other_class]

    @property
    def obstacles(self) -> list[DeviceObstacle]:
        """The reasons why devices of the requested class are unusable, the most common first."""
        groups = sorted(self.groups, key=lambda group: -len(group.devices))
        return [group.obstacle for group in groups if group.obstacle is not None]

    @property
    def device_count(self) -> int:
        """The number of the node's devices of the requested class."""
        return sum(len(group.devices) for group in self.groups)

    @property
    def node_phrase(self) -> str:
        """The words for the node, such as "on n1, the closest node"."""
        return f"on {self.node}" if self.node_count == 1 else f"on {self.node}, the closest node"

    @property
    def devices_phrase(self) -> str:
        """The requested devices without a number, such as "devices of class gpu.nvidia.com"."""
        return self.request.resource or f"devices of class {self.request.device_class}"


def _distance_from_fitting(cause: devices.TooFewDevices) -> tuple[bool | int, ...]:
    """Return a sort key for how far a node is from having the devices that the pod needs.

    A node whose suitable devices are merely in use sorts before a node that has too few of them.
    """
    has_too_few = any(_has_too_few_matching(request) for request in cause.unmet_requests)
    return has_too_few, *cause.shortage_sort_key()


def _has_too_few_matching(request: RequestFindings) -> bool:
    """Return whether the node could not satisfy the request even if all its devices were free."""
    return request.matching_count < request.free_count + request.missing_count


def _most_troubled_request(cause: devices.TooFewDevices) -> RequestFindings | None:
    """Return the device request that best explains a node's rejection; None if none is recorded."""
    if lacking := cause.unmet_requests:
        return min(lacking, key=lambda request: request.matching_count)
    # Each request could be satisfied on its own, but not together with the others.
    if cause.stopped_at is not None:
        return cause.stopped_at
    return cause.requests[0] if cause.requests else None


def _most_devices_on_one_node(device_class: str, causes: Iterable[devices.TooFewDevices]) -> int:
    """Return the largest number of devices of a class on any node, given each node's cause."""
    most = 0
    for cause in causes:
        for request in cause.requests:
            if request.device_class == device_class:
                count = sum(
                    len(group.devices) for group in request.groups if not group.is_of_other_class
                )
                most = max(most, count)
    return most


def no_node_phrase(evidence: Evidence) -> str:
    """Return the subject for a sentence such as "no node has devices of class X".

    Nodes that are excluded for another cause, such as a taint, may have the devices. If there are
    such nodes, the subject is "no node that it may use".
    """
    groups = evidence.funnel.groups
    has_other_causes = any(not isinstance(group.cause, devices.TooFewDevices) for group in groups)
    return "no node that it may use" if has_other_causes else "no node"


def _claim_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a row on what the pod claims, and another if the search for devices times out."""
    yield Row(Label.NEEDS, device_shortage(evidence).cause.describe_requests())
    timeouts = list(evidence.common_causes(devices.SearchTooLong).values())
    if timeouts:
        limit = format_count(timeouts[0].limit_seconds, "second")
        yield Row(Label.WHY, f"the scheduler gives up its search for devices after {limit}")


_DRIVER_IN_SELECTOR: Final = lazy_compile(r"""device\.driver\s*==\s*['"]([^'"]+)['"]""")
"""Finds the driver's name in a CEL selector such as `device.driver == "gpu.nvidia.com"`."""


def _drivers_of(class_name: str, cluster: ClusterView) -> tuple[str, ...]:
    """Return the drivers that a DeviceClass names in its selectors; empty if none is known."""
    device_class = cluster.snapshot.get(DeviceClass, class_name)
    if device_class is None:
        return ()
    drivers: list[str] = []
    for selector in device_class.spec.selectors:
        if selector.cel is not None:
            drivers.extend(_DRIVER_IN_SELECTOR.findall(selector.cel.expression))
    return tuple(dict.fromkeys(drivers))


class NoDevicesPublished(Diagnosis):
    """The pod claims devices of a class, but no driver publishes any on the nodes that it may use.

    The DRA driver is not installed, does not run on these nodes, has found no hardware, or has
    published an incomplete or invalid pool.
    """

    code = "no-devices-published"
    helps = "Get the driver running on the nodes with the hardware, and read its log."

    device_class: str
    drivers: tuple[str, ...]
    """The drivers that the class selects."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = DeviceShortage.of(evidence)
        if shortage is None or shortage.most_devices_per_node:
            return None
        device_class = shortage.request.device_class
        return cls(device_class, _drivers_of(device_class, evidence.cluster))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for need in _needed_drivers(evidence):
            yield from missing_plugin_remarks(need, evidence)

    def reason(self, evidence: Evidence) -> str:
        return f"{no_node_phrase(evidence)} has devices of class {self.device_class}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        cause_by_node = evidence.common_causes(devices.TooFewDevices)
        unusable_pools = []
        nodes_with_other_devices = []
        for node, cause in cause_by_node.items():
            for pool in cause.pools:
                # If the class names no driver, the pool of any driver may be the one that matters.
                if pool.driver in self.drivers or not self.drivers:
                    unusable_pools.append((node, pool))
            if any(request.groups for request in cause.unmet_requests):
                nodes_with_other_devices.append(node)

        if unusable_pools:
            # Prefer a pool with a defect, such as an incomplete one, to a pool that is just empty.
            node, pool = min(unusable_pools, key=lambda item: item[1].empty)
            yield Row(Label.FOUND, f"{node} has {pool.text()}")
        elif nodes_with_other_devices:
            names = join_few_names(nodes_with_other_devices)
            yield Row(Label.FOUND, f"devices on {names}, but none of that class")
        else:
            names = join_few_names(list(cause_by_node))
            yield Row(Label.FOUND, f"no driver has published devices on {names}")
        yield from _claim_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return _needed_drivers(evidence)


def _needed_drivers(evidence: Evidence) -> Iterator[Need]:
    """Yield a need for each driver of a requested class, with the nodes that have no devices."""
    cluster = evidence.cluster
    empty_nodes_by_driver: dict[str, list[str]] = {}
    for node, cause in evidence.causes.on_nodes(devices.TooFewDevices):
        for request in cause.unmet_requests:
            if request.groups:
                continue  # some driver has published devices on this node
            for driver in _drivers_of(request.device_class, cluster):
                empty_nodes_by_driver.setdefault(driver, []).append(node)
    for driver, nodes in empty_nodes_by_driver.items():
        # If only some nodes have no devices, they may simply not have the hardware.
        is_on_all_nodes = len(nodes) == len(cluster.nodes)
        yield Need(NeedKind.DEVICES, driver, tuple(nodes), is_expected_on_nodes=is_on_all_nodes)


class DevicesInUse(Diagnosis):
    """Nodes have enough devices that match the pod's claim, but other claims hold them.

    The scheduler never preempts a pod to free its devices, whatever the priorities are.
    """

    code = "devices-in-use"
    helps = (
        "Wait for the other pods, add a node with such devices, or delete a claim that no pod uses."
    )
    fixed_reason = "the suitable devices of class {device_class} are in use"

    device_class: str
    node: str
    """The node that is closest to having enough free devices."""
    matching: int
    """The number of devices on that node that suit the claim, whether free or in use."""
    free: int
    holders: tuple[str, ...]
    """The workloads and claims that hold the node's devices."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = DeviceShortage.of(evidence)
        if shortage is None:
            return None
        request = shortage.request
        if not request.missing_count or _has_too_few_matching(request):
            return None
        holders = tuple(dict.fromkeys(_name_holders(shortage, evidence)))
        return cls(
            request.device_class, shortage.node, request.matching_count, request.free_count, holders
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        free = f"{self.free or 'none'} of {format_count(self.matching, 'suitable device')}"
        yield Row(
            Label.FREE, f"{free} {device_shortage(evidence).node_phrase}", is_from_simulation=True
        )
        if self.holders:
            yield Row(Label.USED_BY, join_few_names(self.holders))
        yield from _claim_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        if outlook == STAYS:
            return waiting_outlook("other claims release these devices")
        return outlook


def _name_holders(shortage: DeviceShortage, evidence: Evidence) -> Iterator[str]:
    """Yield the name of each workload, pod or claim that uses devices on the closest node."""
    for obstacle in shortage.obstacles:
        if isinstance(obstacle, CapacityShort | CounterShort):
            yield from (f"claim {evidence.relative_name(claim)}" for claim in obstacle.claims)
        elif isinstance(obstacle, InUse) and not obstacle.pods:
            yield f"the unused claim {evidence.relative_name(obstacle.claim)}"
        else:
            for key in obstacle.holders():
                pod = evidence.snapshot.get(Pod, key)
                yield evidence.workload_of(pod) if pod else f"pod {evidence.relative_name(key)}"


class UnsuitableDevices(Diagnosis):
    """Nodes have devices of the requested class, but too few match the claim, free or not.

    The claim asks for more devices than a node has, or its selector or a constraint excludes them.
    The devices may also be tainted, or need a feature gate that is off.
    """

    code = "unsuitable-devices"
    helps = (
        "Compare the claim with the devices in the ResourceSlices, and correct its selector or "
        "count. Find out why a device is tainted before you tolerate the taint."
    )

    device_class: str
    node: str
    """The node that is closest to satisfying the claim."""
    devices: int
    """The number of devices of the class on that node."""
    obstacle: str
    """The code of the main reason why the devices are unsuitable; empty if there are too few."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = DeviceShortage.of(evidence)
        if shortage is None:
            return None
        obstacle = main_obstacle(shortage)
        code = obstacle.code if obstacle else ""
        return cls(shortage.request.device_class, shortage.node, shortage.device_count, code)

    def reason(self, evidence: Evidence) -> str:
        shortage = device_shortage(evidence)
        wanted_devices = shortage.devices_phrase
        obstacle = main_obstacle(shortage)
        # "The devices are tainted" would be wrong if some of them do suit the request.
        quantifier = "too many" if shortage.request.matching_count else "the"
        match obstacle:
            case Tainted():
                return f"{quantifier} {wanted_devices} are tainted"
            case FeatureOff(gate=gate, on_node=on_node):
                gate_state = "which the kubelet lacks" if on_node else "which is off"
                return f"the {wanted_devices} need the feature gate {gate}, {gate_state}"
            case NotSelected():
                return f"the selector of its claim excludes {quantifier} {wanted_devices}"
            # Without an obstacle, it may be that no node has as many devices as the pod requests.
            case None if shortage.most_devices_per_node < (shortage.request.count or 0):
                return f"{no_node_phrase(evidence)} has {shortage.request.describe_request()}"
        if obstacle is None and shortage.request.missing_count:
            return f"{no_node_phrase(evidence)} has enough suitable {wanted_devices}"
        if shortage.request.missing_count and not isinstance(obstacle, _COMBINATION_OBSTACLES):
            # The obstacles that remain are a lack of capacity, or of a counter that devices share.
            return f"the {wanted_devices} do not have the capacity that it claims"
        return f"{no_node_phrase(evidence)} has a combination of devices that satisfies its claims"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = device_shortage(evidence)
        obstacle = main_obstacle(shortage)
        count = 0  # of the devices that the main obstacle rules out
        for group in shortage.groups:
            if group.obstacle and group.obstacle.code == self.obstacle:
                count += len(group.devices)
        affected = f"{count} of them" if count < self.devices else inflect(count, "it", "all")

        yield from _claim_rows(evidence)
        yield _replayed_row(f"{format_count(self.devices, 'such device')} {shortage.node_phrase}")
        if isinstance(obstacle, NotSelected):
            verb = inflect(count, "fails", "fail")
            yield Row(Label.FOUND, f'{affected} {verb} "{obstacle.condition}"')
            if values := obstacle.describe_values():
                yield _replayed_row(f"{inflect(count, 'its', 'their')} {values}")
        elif isinstance(obstacle, FeatureOff):
            yield _replayed_row(f"the scheduler ignores {affected}")
        elif isinstance(obstacle, Tainted):
            taint = Taint(obstacle.key, obstacle.value, obstacle.effect)
            yield _replayed_row(f"{affected} {inflect(count, 'has', 'have')} the taint {taint}")
            yield Row(Label.NEEDS, "a toleration in its claim, as those of the pod do not count")
        elif obstacle is not None:
            yield _replayed_row(f"{count} of them {obstacle.text()}")


_COMBINATION_OBSTACLES: Final = (ConstraintViolated, TakenByThisPod, type(None))
"""The obstacles, or the lack of one, if devices are unsuitable only in combination with others."""


def _replayed_row(text: str) -> Row:
    """Return a Found row for a fact that comes from replaying the scheduler."""
    return Row(Label.FOUND, text, is_from_simulation=True)


def device_shortage(evidence: Evidence) -> DeviceShortage:
    """Return the pod's shortage of devices. Call this only if a diagnosis of this file applies."""
    shortage = DeviceShortage.of(evidence)
    assert shortage is not None
    return shortage


def main_obstacle(shortage: DeviceShortage) -> DeviceObstacle | None:
    """Return the most common reason why devices are unsuitable, other than being in use.

    Return None if there is no such reason, or if the node has fewer devices of the class than the
    pod requests, so that removing an obstacle would not help.
    """
    if shortage.device_count < (shortage.request.count or 0):
        return None
    return next((obstacle for obstacle in shortage.obstacles if not obstacle.holders()), None)
