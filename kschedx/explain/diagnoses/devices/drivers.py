"""Finds the nodes on which the DaemonSet of a device plugin or DRA driver does not run."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.api.devices import DeviceClass
from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.quantity import amount
from kschedx.api.record import Record
from kschedx.api.words import join_names
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.daemon_pods import DaemonNodes
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import Owner, owner_of
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.room import InsufficientResource
from kschedx.explain.evidence import Evidence
from kschedx.explain.remark import Remark, remark

_DRIVER: Final = lazy_compile(r"""device\.driver\s*==\s*['"]([^'"]+)['"]""")
_DRA_WORD: Final = "dra"
"""The word that marks a DaemonSet as a DRA driver, as in the name "nvidia-dra-driver-gpu"."""


class AbsentDaemon(Record):
    """A DaemonSet that probably runs a device's plugin or driver, but is missing on some nodes."""

    daemon_set: DaemonSet
    reports: str
    """What the DaemonSet provides: the name of an extended resource or of a DRA driver."""
    nodes: tuple[str, ...]
    excluded: bool
    """Why the DaemonSet is missing on the nodes.

    True if its selector or tolerations exclude them, and False if it has no Ready pod there.
    """

    @property
    def key(self) -> str:
        """The DaemonSet's "namespace/name"."""
        return f"{self.daemon_set.namespace}/{self.daemon_set.name}"

    @property
    def problem(self) -> str:
        """Why the DaemonSet is missing, as the start of a phrase that ends with node names.

        For example, the caller completes "it has no Ready pod on" with "n1 and n2".
        """
        if self.excluded:
            return "its node selector or tolerations exclude"
        return "it has no Ready pod on"

    def remark(self) -> Remark:
        """Return a remark that says on which nodes the DaemonSet is missing, and why."""
        return remark(
            "device-plugin-missing",
            f"DaemonSet {self.key} probably reports {self.reports}, but {self.problem} "
            f"{join_names(self.nodes)}",
            self.daemon_set,
            daemon_set=self.key,
            reports=self.reports,
            node_count=len(self.nodes),
        )


def drivers_of(device_class: str, cluster: ClusterView) -> tuple[str, ...]:
    """Return the driver names that appear in the selectors of a DeviceClass."""
    item = cluster.snapshot.get(DeviceClass, device_class)
    selectors = item.spec.selectors if item is not None else ()
    texts = [selector.cel.expression for selector in selectors if selector.cel is not None]
    return tuple(dict.fromkeys(name for text in texts for name in _DRIVER.findall(text)))


def absent_daemons(
    name: str, nodes: Sequence[NodeView], cluster: ClusterView, *, for_claims: bool
) -> Iterator[AbsentDaemon]:
    """Yield the DaemonSets that provide a device, but are not running on `nodes`.

    `name` is an extended resource, or with `for_claims` a DRA driver. A DaemonSet is found by the
    vendor in its name, as in "nvidia-device-plugin" or "nvidia-dra-driver-gpu".
    """
    domain = name if for_claims else name.partition("/")[0]
    vendor = domain.split(".")[-2] if "." in domain else domain
    for item in cluster.snapshot.all(DaemonSet).values():
        words = re.split(r"[-.]", item.name)
        if (_DRA_WORD in words) != for_claims or not (for_claims or "plugin" in words):
            continue
        if not any(word.startswith(vendor) for word in words):
            continue
        selected = DaemonNodes(item)
        included = [node for node in nodes if selected.include(node)]
        names = {node.name for node in included}
        excluded = tuple(node.name for node in nodes if node.name not in names)
        if excluded and len(nodes) == len(cluster.nodes):  # usually it is meant for some nodes only
            yield AbsentDaemon(item, name, excluded, excluded=True)
        if missing := tuple(node.name for node in included if not _has_ready_pod(item, node)):
            yield AbsentDaemon(item, name, missing, excluded=False)


def _has_ready_pod(item: DaemonSet, node: NodeView) -> bool:
    """Return whether the DaemonSet has a Ready pod on the node.

    A pod that has no Ready condition counts as Ready.
    """
    owner = Owner.of(item)
    pods = (view.pod for view in node.pods if owner_of(view.pod.metadata) == owner)
    return any((ready := pod.condition("Ready")) is None or ready.status == "True" for pod in pods)


def device_plugin_remarks(evidence: Evidence) -> Iterator[Remark]:
    """Yield remarks on the extended resources that nodes do not report, or report as unhealthy."""
    cluster = evidence.cluster
    silent: dict[str, list[NodeView]] = {}
    lacking = evidence.causes.on_nodes_if(InsufficientResource, lambda c: is_extended(c.resource))
    for name, short in lacking:
        node = cluster.nodes[name]
        yield from _unhealthy(node, short.resource)
        if short.resource not in node.node.status.capacity:
            silent.setdefault(short.resource, []).append(node)
    for resource, nodes in silent.items():
        yield from (
            each.remark() for each in absent_daemons(resource, nodes, cluster, for_claims=False)
        )


def _unhealthy(node: NodeView, resource: str) -> Iterator[Remark]:
    """Yield a remark if the kubelet reports only some of the node's devices as healthy."""
    total = amount(resource, node.node.status.capacity.get(resource, 0))
    healthy = node.allocatable.get(resource, 0)
    if 0 < healthy < total:
        yield remark(
            "unhealthy-devices",
            f"{node.name} has {total} {resource}, but its kubelet reports only {healthy} as healthy",
            node.node,
            node=node.name,
            resource=resource,
            capacity=total,
            allocatable=healthy,
        )
