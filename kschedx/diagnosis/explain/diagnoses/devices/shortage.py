"""The diagnoses for nodes that have no suitable device free for the pod's claims."""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.diagnoses.capacity.device_plugins import missing_plugin
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.remark import Remark
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.devices import DeviceClass
from kschedx.model.api.node import Taint
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.views import ClusterView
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


class DeviceShortage(Record):
    """The devices that a pod lacks on the node that is closest to satisfying its claims."""

    node: str
    cause: devices.TooFewDevices
    request: RequestFindings
    """The request that the node is furthest from satisfying."""
    node_count: int
    """The number of nodes that the pod could use if they had the devices."""
    most: int
    """The largest number of devices of the requested class on any node that the pod could use."""

    @classmethod
    def of(cls, evidence: Evidence) -> Self | None:
        """Return the shortage; None unless every node that the pod could use lacks devices."""
        causes = evidence.only_left(devices.TooFewDevices)
        if not causes:
            return None
        node, cause = min(causes.items(), key=lambda item: _distance(item[1]))
        lacking = sorted(cause.lacking, key=lambda request: request.matching_count)
        requests = [*lacking, *filter(None, [cause.stopped_at]), *cause.requests]
        if not requests:
            return None
        counts = (
            sum(len(group.devices) for group in request.groups if not group.other_class)
            for each in causes.values()
            for request in each.requests
            if request.device_class == requests[0].device_class
        )
        return cls(node, cause, requests[0], len(causes), max(counts, default=0))

    @property
    def groups(self) -> list[DeviceGroup]:
        """The node's devices of the requested class."""
        return [group for group in self.request.groups if not group.other_class]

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
    def place(self) -> str:
        """The words for the node, such as "on n1, the closest node"."""
        return f"on {self.node}" if self.node_count == 1 else f"on {self.node}, the closest node"

    @property
    def kind(self) -> str:
        """The requested devices without a number, such as "devices of class gpu.nvidia.com"."""
        return self.request.resource or f"devices of class {self.request.device_class}"


def _distance(cause: devices.TooFewDevices) -> tuple[bool | int, ...]:
    """Return a sort key for how close a node is to having the devices that the pod needs."""
    too_few = any(each.matching_count < each.free + each.missing for each in cause.lacking)
    return too_few, *cause.distance()


def no_node(evidence: Evidence) -> str:
    """Return the phrase "no node" for a sentence about missing devices."""
    others = any(not isinstance(g.cause, devices.TooFewDevices) for g in evidence.funnel.groups)
    return "no node that it may use" if others else "no node"


def _claim_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield what the pod claims, and whether the search for it exceeds its time limit."""
    yield Row(Label.NEEDS, device_shortage(evidence).cause.describe_requests())
    for cause in list(evidence.only_left(devices.SearchTooLong).values())[:1]:
        limit = format_count(cause.limit_seconds, "second")
        yield Row(Label.WHY, f"the scheduler gives up its search for devices after {limit}")


_DRIVER: Final = lazy_compile(r"""device\.driver\s*==\s*['"]([^'"]+)['"]""")


def _drivers_of(device_class: str, cluster: ClusterView) -> tuple[str, ...]:
    item = cluster.snapshot.get(DeviceClass, device_class)
    selectors = item.spec.selectors if item is not None else ()
    texts = [selector.cel.expression for selector in selectors if selector.cel is not None]
    return tuple(dict.fromkeys(name for text in texts for name in _DRIVER.findall(text)))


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
        if shortage is None or shortage.most:
            return None
        device_class = shortage.request.device_class
        return cls(device_class, _drivers_of(device_class, evidence.cluster))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for need in _needed_drivers(evidence):
            yield from missing_plugin(need, evidence)

    def reason(self, evidence: Evidence) -> str:
        return f"{no_node(evidence)} has devices of class {self.device_class}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        causes = evidence.only_left(devices.TooFewDevices)
        pools = [
            (node, pool)
            for node, cause in causes.items()
            for pool in cause.pools
            if pool.driver in self.drivers or not self.drivers
        ]
        others = [n for n, cause in causes.items() if any(r.groups for r in cause.lacking)]
        if pools:
            node, pool = min(pools, key=lambda item: item[1].empty)
            yield Row(Label.FOUND, f"{node} has {pool.text()}")
        elif others:
            yield Row(Label.FOUND, f"devices on {join_few_names(others)}, but none of that class")
        else:
            yield Row(
                Label.FOUND, f"no driver has published devices on {join_few_names(list(causes))}"
            )
        yield from _claim_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return _needed_drivers(evidence)


def _needed_drivers(evidence: Evidence) -> Iterator[Need]:
    """Yield each driver that has published nothing on some nodes."""
    cluster = evidence.cluster
    silent: dict[str, list[str]] = {}
    for name, cause in evidence.causes.on_nodes(devices.TooFewDevices):
        for request in cause.lacking:
            for driver in () if request.groups else _drivers_of(request.device_class, cluster):
                silent.setdefault(driver, []).append(name)
    for driver, nodes in silent.items():
        yield Need(NeedKind.DEVICES, driver, tuple(nodes), certain=len(nodes) == len(cluster.nodes))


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
    free: int
    holders: tuple[str, ...]
    """The workloads and claims that hold the node's devices."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = DeviceShortage.of(evidence)
        if shortage is None:
            return None
        request = shortage.request
        if not request.missing or request.matching_count < request.free + request.missing:
            return None
        holders = tuple(dict.fromkeys(_holders(shortage, evidence)))
        return cls(
            request.device_class, shortage.node, request.matching_count, request.free, holders
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        free = f"{self.free or 'none'} of {format_count(self.matching, 'suitable device')}"
        yield Row(Label.FREE, f"{free} {device_shortage(evidence).place}", is_replayed=True)
        if self.holders:
            yield Row(Label.USED_BY, join_few_names(self.holders))
        yield from _claim_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        return (
            waiting_outlook("other claims release these devices") if outlook == STAYS else outlook
        )


def _holders(shortage: DeviceShortage, evidence: Evidence) -> Iterator[str]:
    for obstacle in shortage.obstacles:
        if isinstance(obstacle, CapacityShort | CounterShort):
            yield from (f"claim {evidence.name(claim)}" for claim in obstacle.claims)
        elif isinstance(obstacle, InUse) and not obstacle.pods:
            yield f"the unused claim {evidence.name(obstacle.claim)}"
        else:
            for key in obstacle.holders():
                pod = evidence.snapshot.get(Pod, key)
                yield evidence.workload_of(pod) if pod else f"pod {evidence.name(key)}"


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
        kind = shortage.kind
        obstacle = main_obstacle(shortage)
        some = "too many" if shortage.request.matching_count else "the"
        match obstacle:
            case Tainted():
                return f"{some} {kind} are tainted"
            case FeatureOff(gate=gate, on_node=on_node):
                lacks = "which the kubelet lacks" if on_node else "which is off"
                return f"the {kind} need the feature gate {gate}, {lacks}"
            case NotSelected():
                return f"the selector of its claim excludes {some} {kind}"
            case None if shortage.most < (shortage.request.count or 0):
                return f"{no_node(evidence)} has {shortage.request.describe_request()}"
        if obstacle is None and shortage.request.missing:
            return f"{no_node(evidence)} has enough suitable {kind}"
        if shortage.request.missing and not isinstance(obstacle, _COMBINED):
            return f"the {kind} do not have the capacity that it claims"
        return f"{no_node(evidence)} has a combination of devices that satisfies its claims"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        shortage = device_shortage(evidence)
        obstacle = main_obstacle(shortage)
        same = [g for g in shortage.groups if g.obstacle and g.obstacle.code == self.obstacle]
        count = sum(len(group.devices) for group in same)
        which = f"{count} of them" if count < self.devices else inflect(count, "it", "all")
        yield from _claim_rows(evidence)
        yield _found(f"{format_count(self.devices, 'such device')} {shortage.place}")
        if isinstance(obstacle, NotSelected):
            yield Row(
                Label.FOUND, f'{which} {inflect(count, "fails", "fail")} "{obstacle.condition}"'
            )
            if values := obstacle.describe_values():
                yield _found(f"{inflect(count, 'its', 'their')} {values}")
        elif isinstance(obstacle, FeatureOff):
            yield _found(f"the scheduler ignores {which}")
        elif isinstance(obstacle, Tainted):
            taint = Taint(obstacle.key, obstacle.value, obstacle.effect)
            yield _found(f"{which} {inflect(count, 'has', 'have')} the taint {taint}")
            yield Row(Label.NEEDS, "a toleration in its claim, as those of the pod do not count")
        elif obstacle is not None:
            yield _found(f"{count} of them {obstacle.text()}")


_COMBINED: Final = (ConstraintViolated, TakenByThisPod, type(None))
"""Reasons why a device that matches one request conflicts with the pod's other devices."""


def _found(text: str) -> Row:
    return Row(Label.FOUND, text, is_replayed=True)


def device_shortage(evidence: Evidence) -> DeviceShortage:
    """Return the shortage of devices, which the diagnosis has found."""
    shortage = DeviceShortage.of(evidence)
    assert shortage is not None
    return shortage


def main_obstacle(shortage: DeviceShortage) -> DeviceObstacle | None:
    """Return the most common reason why devices are unsuitable, other than being in use."""
    if shortage.device_count < (shortage.request.count or 0):
        return None
    return next((obstacle for obstacle in shortage.obstacles if not obstacle.holders()), None)
