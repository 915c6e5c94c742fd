"""Describes how full one node is and which pods fill it, for `kschedx why node/NAME`."""

from collections.abc import Iterator
from typing import Final

from kschedx.answers.capacity.capacity import describe_unknown_room
from kschedx.model.api.quantity import CPU, MEMORY, format_amounts, show_amount
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.rows.row import Label, Row, Usage

_MAX_PODS: Final = 3


def node_usage_rows(name: str, cluster: ClusterView) -> Iterator[Row]:
    """Yield a bar with the largest pods for a node's cpu, and one for its memory.

    Yield nothing if the input may lack some of the node's pods.
    """
    node = cluster.nodes.get(name)
    if node is None or describe_unknown_room(cluster.snapshot):
        return
    for resource in (CPU, MEMORY):
        if node.requested.get(resource, 0) > 0:
            yield _usage_row(node, resource)


def _usage_row(node: NodeView, resource: str) -> Row:
    usage = Usage(node.requested[resource], node.allocatable.get(resource, 0))
    requested, allocatable = format_amounts(resource, usage.used, usage.total)
    if resource == CPU and (usage.used % 1000 or usage.total % 1000):
        requested, allocatable = f"{usage.used}m", f"{usage.total}m"  # not "2 of 7910m"
    pods = [pod for pod in node.pods if pod.requests.get(resource, 0) > 0]
    pods.sort(key=lambda pod: (-pod.requests[resource], pod.key))
    names = [f"{pod.key} ({_show_request(resource, pod.requests[resource])})" for pod in pods]
    if len(names) > _MAX_PODS:
        names[_MAX_PODS:] = [f"and {len(names) - _MAX_PODS} more"]
    text = f"{requested} of {allocatable} {resource} requested: {', '.join(names)}"
    return Row(Label.USED_BY, text, usage=usage)


def _show_request(resource: str, amount: int) -> str:
    text = show_amount(resource, amount)
    return f"{text} cpu" if resource == CPU and amount % 1000 == 0 else text
