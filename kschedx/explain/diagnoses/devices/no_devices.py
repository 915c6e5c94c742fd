"""The diagnosis for nodes on which no driver has published devices of the requested class."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.words import agree, few_names
from kschedx.cluster.node_view import NodeView
from kschedx.engine.causes import devices
from kschedx.explain.diagnoses.devices.drivers import (
    AbsentDaemon,
    absent_daemons,
    device_plugin_remarks,
    drivers_of,
)
from kschedx.explain.diagnoses.devices.shortage import DeviceShortage, no_node, search_sentence
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.evidence import Evidence
from kschedx.explain.outlook import default_outlook
from kschedx.explain.remark import Remark
from kschedx.fixes.commands import kubectl
from kschedx.fixes.edits.manual import ManualStep


class NoDevicesPublished(Diagnosis):
    """The pod claims devices of a class, but no driver has published any on the nodes that it may use.

    The DRA driver is not installed, does not run on these nodes, has found no hardware, or has
    published an incomplete or invalid pool.
    """

    code: ClassVar[str] = "no-devices-published"
    helps: ClassVar[str] = (
        "Get the driver running on the nodes with the hardware, and read its log."
    )

    device_class: str
    drivers: tuple[str, ...]
    """The drivers that the class selects."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        shortage = DeviceShortage.of(evidence)
        if shortage is None or shortage.most:
            return None
        device_class = shortage.request.device_class
        return cls(device_class, drivers_of(device_class, evidence.cluster))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        yield from device_plugin_remarks(evidence)
        yield from (absent.remark() for absent in _absent_drivers(evidence))

    def reason(self, evidence: Evidence) -> str:
        return f"{no_node(evidence)} has devices of class {self.device_class}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        causes = evidence.funnel.only_left(devices.TooFewDevices)
        pools = [
            (node, pool)
            for node, cause in causes.items()
            for pool in cause.pools
            if pool.driver in self.drivers or not self.drivers
        ]
        others = [n for n, cause in causes.items() if any(r.groups for r in cause.lacking)]
        if pools:
            node, pool = min(pools, key=lambda item: item[1].empty)
            yield f"{node} has {pool.text()}."
        elif others:
            has = agree(len(others), "has", "have")
            yield f"{few_names(others)} {has} devices, but that class selects none of them."
        else:
            yield f"No driver has published any devices on {few_names(list(causes))}."
        if absent := next(_absent_drivers(evidence), None):
            yield (
                f"DaemonSet {absent.key} is probably the driver, but {absent.problem} "
                f"{few_names(absent.nodes)}."
            )
        yield from search_sentence(evidence)

    def outlook(self, evidence: Evidence) -> Iterator[str]:
        causes = evidence.funnel.only_left(devices.TooFewDevices).values()
        partial = any(pool.slices < pool.expected for cause in causes for pool in cause.pools)
        waiting = "It waits until the driver has published the whole pool." if partial else ""
        return default_outlook(evidence, waiting)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if absent := next(_absent_drivers(evidence), None):
            item = absent.daemon_set
            where = "the nodes with the devices" if absent.excluded else few_names(absent.nodes)
            yield ManualStep(
                f"Get DaemonSet {absent.key} running on {where}.",
                confirm=kubectl("describe", "daemonset", item.name, "-n", item.namespace),
            )
            return
        driver = few_names(self.drivers) or f"of class {self.device_class}"
        yield ManualStep(
            f"Check that the driver {driver} runs on nodes with such devices, and read its log.",
            confirm=kubectl("get", "resourceslices"),
            first=not evidence.funnel.excluded,
        )


def _absent_drivers(evidence: Evidence) -> Iterator[AbsentDaemon]:
    cluster = evidence.cluster
    silent: dict[str, list[NodeView]] = {}
    for name, cause in evidence.causes.on_nodes(devices.TooFewDevices):
        for request in cause.lacking:
            for driver in () if request.groups else drivers_of(request.device_class, cluster):
                silent.setdefault(driver, []).append(cluster.nodes[name])
    for driver, nodes in silent.items():
        yield from absent_daemons(driver, nodes, cluster, for_claims=True)
