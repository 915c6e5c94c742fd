"""Remarks on the programs that should report the hardware of nodes, such as GPUs."""

from collections.abc import Iterator

from kschedx.base.words import join_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.actors import ActorState
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.daemon_pods import why_excluded
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.room import InsufficientResource


def plugin_remarks(evidence: Evidence) -> Iterator[Remark]:
    """Yield remarks on the devices that nodes do not report, or report as unhealthy."""
    silent: dict[str, list[str]] = {}
    short = evidence.causes.on_nodes_if(InsufficientResource, lambda c: is_extended(c.resource))
    for name, cause in short:
        node = evidence.cluster.nodes[name]
        yield from _unhealthy(node, cause.resource)
        if cause.resource not in node.node.status.capacity:
            silent.setdefault(cause.resource, []).append(name)
    for resource, nodes in silent.items():
        yield from missing_plugin(Need(NeedKind.RESOURCE, resource, tuple(nodes)), evidence)


def missing_plugin(need: Need, evidence: Evidence) -> Iterator[Remark]:
    """Yield a remark if the nodes lack the DaemonSet of a device plugin or a DRA driver."""
    actor = evidence.actor(need)
    item = actor.program.workload if actor.program is not None else None
    if not (item and item.one_per_node) or actor.state in (ActorState.READY, ActorState.UNKNOWN):
        return
    excluded = not actor.is_broken and why_excluded(item, evidence.cluster.nodes[need.nodes[0]])
    if excluded and len(need.nodes) < len(evidence.cluster.nodes):
        return  # usually it is meant for some nodes only
    problem = "its node selector or tolerations exclude" if excluded else "it has no Ready pod on"
    yield make_remark(
        "device-plugin-missing",
        (
            f"check whether DaemonSet {key_of(item)} should report {need.name}: "
            f"{problem} {join_names(need.nodes)}"
        ),
        item,
        daemon_set=key_of(item),
        reports=need.name,
        node_count=len(need.nodes),
    )


def _unhealthy(node: NodeView, resource: str) -> Iterator[Remark]:
    """Yield a remark if the kubelet reports only some of the node's devices as healthy."""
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
