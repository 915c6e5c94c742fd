"""The diagnoses for nodes that have no suitable device free for the pod's claims."""

from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.api.devices import DeviceClass
from kschedx.api.node import Taint
from kschedx.api.pod import Pod
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import agree, few_names, format_count
from kschedx.cluster.needs import Need, NeedKind
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes import devices
from kschedx.engine.causes.device_findings import (
    CapacityShort,
    ConstraintViolated,
    CounterShort,
    DeviceGroup,
    FeatureOff,
    InUse,
    NotSelected,
    Obstacle,
    RequestFindings,
    Tainted,
    TakenByThisPod,
)
from kschedx.explain.diagnoses.capacity.device_plugins import missing_plugin
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.evidence import Evidence
from kschedx.explain.forecasts.outlook import STAYS, Outlook, waits_until
from kschedx.explain.remark import Remark
from kschedx.fixes import checks
from kschedx.fixes.commands import kubectl
from kschedx.fixes.diffs import Diff, diff_of, field_diff
from kschedx.fixes.edits.edit import KUBELET, Approach
from kschedx.fixes.edits.manual import ManualStep, reading_step
from kschedx.rows.row import Label, Row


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
    def obstacles(self) -> list[Obstacle]:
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
    yield Row(Label.NEEDS, _shortage(evidence).cause.describe_requests())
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
            yield Row(Label.FOUND, f"devices on {few_names(others)}, but none of that class")
        else:
            yield Row(Label.FOUND, f"no driver has published devices on {few_names(list(causes))}")
        yield from _claim_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return _needed_drivers(evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        driver = few_names(self.drivers) or f"of class {self.device_class}"
        yield ManualStep(
            f"Check that the driver {driver} runs on nodes with such devices, and read its log",
            confirm=kubectl("get", "resourceslices"),
            look_for="a slice of that driver for each such node",
            changes=False,
            approach=Approach.GIVE_UP if evidence.funnel.excluded else Approach.REPAIR,
        )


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
        yield Row(Label.FREE, f"{free} {_shortage(evidence).place}", is_replayed=True)
        if self.holders:
            yield Row(Label.USED_BY, few_names(self.holders))
        yield from _claim_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        outlook = super().outlook(evidence)
        return waits_until("other claims release these devices") if outlook == STAYS else outlook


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
        obstacle = _main_obstacle(shortage)
        code = obstacle.code if obstacle else ""
        return cls(shortage.request.device_class, shortage.node, shortage.device_count, code)

    def reason(self, evidence: Evidence) -> str:
        shortage = _shortage(evidence)
        kind, obstacle = shortage.kind, _main_obstacle(shortage)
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
        shortage = _shortage(evidence)
        obstacle = _main_obstacle(shortage)
        same = [g for g in shortage.groups if g.obstacle and g.obstacle.code == self.obstacle]
        count = sum(len(group.devices) for group in same)
        which = f"{count} of them" if count < self.devices else agree(count, "it", "all")
        yield from _claim_rows(evidence)
        yield _found(f"{format_count(self.devices, 'such device')} {shortage.place}")
        if isinstance(obstacle, NotSelected):
            yield Row(
                Label.FOUND, f'{which} {agree(count, "fails", "fail")} "{obstacle.condition}"'
            )
            if values := obstacle.describe_values():
                yield _found(f"{agree(count, 'its', 'their')} {values}")
        elif isinstance(obstacle, FeatureOff):
            yield _found(f"the scheduler ignores {which}")
        elif isinstance(obstacle, Tainted):
            taint = Taint(obstacle.key, obstacle.value, obstacle.effect)
            yield _found(f"{which} {agree(count, 'has', 'have')} the taint {taint}")
            yield Row(Label.NEEDS, "a toleration in its claim, as those of the pod do not count")
        elif obstacle is not None:
            yield _found(f"{count} of them {obstacle.text()}")

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        slices = kubectl("get", "resourceslices", "-o", "yaml")
        usable = "the claim can get these devices"
        match _main_obstacle(_shortage(evidence)):
            case Tainted(rule=rule):
                who = f"DeviceTaintRule {rule}" if rule else "the driver"
                yield reading_step(
                    f"Find out why {who} has tainted the devices on {self.node}",
                    kubectl("describe", "devicetaintrule", rule) if rule else slices,
                    look_for="signs that the devices are faulty",
                )
            case FeatureOff(gate=gate, on_node=True):
                yield ManualStep(
                    f"Run a kubelet with the feature gate {gate} on {self.node}",
                    result=usable,
                    diff=field_diff(
                        f"{KUBELET} of {self.node}", f"featureGates.{gate}", None, after=True
                    ),
                ).with_check(checks.kubelet_settings(self.node, "featureGates"))
            case FeatureOff(gate=gate):
                doubt = f"if it is on already, run kschedx again with --feature-gate {gate}=true"
                yield ManualStep(
                    f"Turn on the feature gate {gate} in the scheduler and the API server",
                    (Row(Label.UNSURE, doubt),),
                    result=usable,
                    diff=Diff(_GATED_PROGRAMS, "", (f"+ --feature-gates={gate}=true",)),
                ).with_check(
                    checks.get(
                        "--raw=/metrics", look_for=f"kubernetes_feature_enabled of {gate}: 1 is on"
                    )
                )
            case None:
                pass
            case obstacle:
                action = "Change the claim so that it matches what the devices report"
                yield ManualStep(
                    action,
                    confirm=slices,
                    look_for="the attributes and capacities of the devices",
                    diff=_claim_diff(obstacle, _shortage(evidence)),
                    result=usable,
                    approach=Approach.GIVE_UP,
                )


_GATED_PROGRAMS: Final = "The flags of kube-scheduler and kube-apiserver"
_REQUEST: Final = "The request in the claim or its template"
_COMBINED: Final = (ConstraintViolated, TakenByThisPod, type(None))
"""Reasons why a device that matches one request conflicts with the pod's other devices."""


def _found(text: str) -> Row:
    return Row(Label.FOUND, text, is_replayed=True)


def _shortage(evidence: Evidence) -> DeviceShortage:
    shortage = DeviceShortage.of(evidence)
    assert shortage is not None
    return shortage


def _claim_diff(obstacle: Obstacle, shortage: DeviceShortage) -> Diff | None:
    """Return the change of the part of the claim that the devices fail."""
    request = shortage.request
    if isinstance(obstacle, TakenByThisPod):  # a constraint may be why no other device joins it
        violated = (each for each in shortage.obstacles if isinstance(each, ConstraintViolated))
        obstacle = next(violated, obstacle)
    match obstacle:
        case NotSelected() if not obstacle.device_class:
            return _selector_diff(obstacle)
        case ConstraintViolated(distinct=distinct, attribute=attribute):
            rule = {"distinctAttribute" if distinct else "matchAttribute": attribute}
            old, new = {"constraints": [rule]}, {"constraints": list[object]()}
            return diff_of("The spec of the claim or its template", old, new, "devices")
        case CapacityShort(capacity=name, needed=needed, left=left):
            amounts = {} if left is None else {name: "AMOUNT_THAT_THEY_ALLOW"}
            return diff_of(_REQUEST, {name: needed}, amounts, "capacity.requests")
        case CounterShort() | TakenByThisPod() if (request.count or 0) > 1:
            return field_diff(_REQUEST, "count", request.count, "LOWER_COUNT")
    return None


def _selector_diff(obstacle: NotSelected) -> Diff:
    """Return the claim's own selector, with a placeholder for the part that the devices fail."""
    old, other = obstacle.expression.strip(), "CONDITION_THAT_THEY_MEET"
    new = old.replace(obstacle.part, other) if obstacle.part and obstacle.part in old else other
    path = f"selectors[{obstacle.selector}].cel.expression"
    return field_diff(_REQUEST, path, old, new)


def _main_obstacle(shortage: DeviceShortage) -> Obstacle | None:
    """Return the most common reason why devices are unsuitable, other than being in use."""
    if shortage.device_count < (shortage.request.count or 0):
        return None
    return next((obstacle for obstacle in shortage.obstacles if not obstacle.holders()), None)
