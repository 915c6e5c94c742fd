"""Remarks on the device plugins that should report the hardware of nodes, such as GPUs.

If a pod lacks nvidia.com/gpu, the hardware may well be there, but its plugin does not run on the
node, or reports devices as unhealthy. A *remark* is an extra sentence that --details shows. A
*need* is something that a pod waits for, and its *actor* the component that should provide it.
"""

from collections.abc import Iterator

from kschedx.base.words import join_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.actors import ActorState
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.cluster.nodes.daemon_pods import why_excluded
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.room import InsufficientResource


def plugin_remarks(evidence: Evidence) -> Iterator[Remark]:
    """Yield remarks on the devices that nodes do not report, or report as unhealthy."""
    nodes_not_reporting: dict[str, list[str]] = {}
    lacking = evidence.causes.on_nodes_if(
        InsufficientResource, lambda c: is_extended_resource(c.resource)
    )
    for name, cause in lacking:
        node = evidence.cluster.nodes[name]
        yield from _unhealthy_device_remarks(node, cause.resource)
        if cause.resource not in node.node.status.capacity:
            nodes_not_reporting.setdefault(cause.resource, []).append(name)
    for resource, nodes in nodes_not_reporting.items():
        yield from missing_plugin_remarks(Need(NeedKind.RESOURCE, resource, tuple(nodes)), evidence)


def missing_plugin_remarks(need: Need, evidence: Evidence) -> Iterator[Remark]:
    """Yield a remark if the DaemonSet of a device plugin or DRA driver is not Ready on the nodes.

    `need` names the resource or driver, and the nodes that do not report it.
    """
    actor = evidence.find_actor(need)
    daemon_set = actor.program.workload if actor.program is not None else None
    if daemon_set is None or not daemon_set.one_per_node:
        return
    if actor.state in (ActorState.READY, ActorState.UNKNOWN):
        return
    excludes_nodes = not actor.is_broken and why_excluded(
        daemon_set, evidence.cluster.nodes[need.nodes[0]]
    )
    if excludes_nodes and len(need.nodes) < len(evidence.cluster.nodes):
        return  # such a DaemonSet is usually meant for some nodes only
    problem = (
        "its node selector or tolerations exclude" if excludes_nodes else "it has no Ready pod on"
    )
    yield make_remark(
        "device-plugin-missing",
        (
            f"check whether DaemonSet {key_of(daemon_set)} should report {need.name}: "
            f"{problem} {join_names(need.nodes)}"
        ),
        daemon_set,
        daemon_set=key_of(daemon_set),
        reports=need.name,
        node_count=len(need.nodes),
    )


def _unhealthy_device_remarks(node: NodeView, resource: str) -> Iterator[Remark]:
    """Yield a remark if the kubelet reports only some of the node's devices as healthy."""
    # The kubelet counts all devices in the capacity, but only the healthy ones as allocatable.
    total = scheduler_amount(resource, node.node.status.capacity.get(resource, 0))
    healthy = node.allocatable.get(resource, 0)
    if 0 < healthy < total:
        yield make_remark(
            "unhealthy-devices",
            (
                f"{node.name} has {total} {resource}, "
                f"but its kubelet reports only {healthy} as healthy"
            ),
            node.node,
            node=node.name,
            resource=resource,
            capacity=total,
            allocatable=healthy,
        )
