"""Picks the few nodes that come closest to taking a pod, as starting points for fixes.

The search for fixes cannot try every node of a large cluster. So nodes that reject the pod for the
same causes form a group, and only the best few of each group are tried. For a node with a taint and
too little cpu, for example, `choices_per_node` yields two lists: the ways to get past the taint,
and the ways to find the cpu. The caller picks one way from each list.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Set
from heapq import nsmallest
from typing import Final

from kschedx.base.record import Record
from kschedx.model.cluster.nodes.node_kinds import (
    is_control_plane,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, FilterResult
from kschedx.replay.engine.traces import AlikeNodes, NodeTrace

_MAX_CAUSES: Final = 3
"""The search skips a node that rejects the pod for more causes than this."""
_MAX_GROUPS: Final = 12
"""The search tries this many groups of nodes with the same causes."""
_MAX_NODES_PER_GROUP: Final = 3
MAX_SETS_PER_NODE: Final = 8
"""The most combinations of edits, one for each cause, that the search tries for a node."""


class PodAndRejectingNode(Record):
    """A pending pod and one node that rejects it."""

    pod: PodView
    node: NodeView
    cluster: ClusterView


def choices_per_node[T](
    attempt: Attempt,
    cluster: ClusterView,
    ways_to_remove: Callable[[Cause, PodAndRejectingNode], Iterable[T]],
    skipped_nodes: Set[str],
) -> Iterator[list[list[T]]]:
    """Yield for each of the closest nodes a list that has the `ways_to_remove` each of its causes.

    If the pod outranks a pod on the node, a shorter list may come first. It covers only the causes
    that preemption cannot remove, with the first way for each.
    """
    for group in _group_by_causes(attempt, skipped_nodes)[:_MAX_GROUPS]:
        for trace in _closest_in_group(group, cluster):
            node = cluster.nodes[trace.node]
            pod_and_node = PodAndRejectingNode(attempt.pod, node, cluster)
            causes = checked_causes(trace)
            ways_by_cause = [list(ways_to_remove(cause, pod_and_node)) for cause in causes]
            beyond_preemption = []
            for cause, ways in zip(causes, ways_by_cause, strict=True):
                # UNSCHEDULABLE is the scheduler's status for a cause that evictions may remove.
                if ways and cause.outcome is not FilterResult.UNSCHEDULABLE:
                    beyond_preemption.append([ways[0]])
            if beyond_preemption and node.lowest_priority < attempt.pod.priority:
                yield beyond_preemption
            yield ways_by_cause


def checked_causes(trace: NodeTrace) -> list[Cause]:
    """Return the causes for which a node certainly rejects the pod."""
    return [
        cause
        for verdict in trace.verdicts
        for cause in verdict.causes
        if cause.outcome > NOT_CHECKED
    ]


def _group_by_causes(attempt: Attempt, skipped_nodes: Set[str]) -> list[dict[str, AlikeNodes]]:
    """Group the rejecting nodes by their causes: fewer causes first, then the larger group.

    Each group maps a node's name to the `AlikeNodes` that stores the node's causes.
    """
    groups: dict[tuple[tuple[str, str], ...], dict[str, AlikeNodes]] = {}
    for alike in attempt.grouped_traces.alike:
        causes = tuple(
            (cause.code, cause.short_label()) for cause in checked_causes(alike.first_trace)
        )
        nodes = [name for name in alike.causes_by_node if name not in skipped_nodes]
        if nodes and 0 < len(causes) <= _MAX_CAUSES:
            groups.setdefault(causes, {}).update(dict.fromkeys(nodes, alike))
    ordered = sorted(groups, key=lambda causes: (len(causes), -len(groups[causes])))
    return [groups[causes] for causes in ordered]


def _closest_in_group(group: Mapping[str, AlikeNodes], cluster: ClusterView) -> list[NodeTrace]:
    """Return the filter results of the few nodes in a group that lack the least in total.

    Among equals, workers come before control-plane nodes.
    """

    def sort_key(name: str) -> tuple[int, bool, str]:
        causes = group[name].causes_by_node[name]
        total_missing = sum([cause.missing_amount() or 0 for cause in causes])
        return total_missing, is_control_plane(cluster.nodes[name].node), name

    names = nsmallest(_MAX_NODES_PER_GROUP, group, sort_key)
    return [group[name].trace_of(name) for name in names]
