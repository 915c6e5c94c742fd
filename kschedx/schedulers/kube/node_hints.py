"""Queueing hints for node events, which decide whether an unschedulable pod is retried.

Upstream: plugins/*/ EventsToRegister and isSchedulableAfterNodeChange (v1.30.14 to v1.37.2),
framework/events.go NodeSchedulingPropertiesChange, eventhandlers.go preCheckForNode.
Differences: a new node and its CSINode arrive as one event. When queueing hints are disabled, a
node's resources and ports are not checked before the pod is requeued.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.api.node import Node
from kschedx.api.release import Release
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.cluster.pod_view import PodView
from kschedx.engine.queue import NodeEvent

_ONLY_NEW: Final = frozenset(
    {
        "DynamicResources",
        "NodeName",
        "NodePorts",
        "NodeVolumeLimits",
        "VolumeBinding",
        "VolumeRestrictions",
        "VolumeZone",
    }
)
"""Plugins that requeue a rejected pod when a node is added, but not when a node changes.

In the real scheduler, these plugins also react to some other changes. kschedx never simulates those
changes.
"""


def wakes_after_node_change(
    rejected_by: Iterable[str], event: NodeEvent, waiting: PodView, release: Release
) -> str | None:
    """Return the name of a plugin that requeues the pod `waiting` after a node event.

    Only the plugins in `rejected_by` are asked, in alphabetical order. Returns None if none of them
    requeues the pod.
    """
    if not release.enabled("SchedulerQueueingHints"):
        # Every plugin has registered for nodes. The node itself is checked first.
        may_fit = event.new is None or (
            _tolerates(waiting, event.new) and _matches_node_affinity(waiting, event.new)
        )
        return min(rejected_by, default=None) if may_fit else None
    return next((plugin for plugin in sorted(rejected_by) if _hint(plugin, event, waiting)), None)


def _hint(plugin: str, event: NodeEvent, waiting: PodView) -> bool:
    old, new = event.old, event.new
    if plugin == "PodTopologySpread":
        return _affects_spread(event, waiting)
    if new is None:
        return False
    match plugin:
        case "NodeUnschedulable":
            return not new.spec.unschedulable and (old is None or old.spec.unschedulable)
        case "TaintToleration":
            return _tolerates(waiting, new) and (old is None or not _tolerates(waiting, old))
        case "NodeAffinity":
            return _matches_node_affinity(waiting, new) and (
                old is None or not _matches_node_affinity(waiting, old)
            )
        case "NodeResourcesFit":
            return _fits_empty_node(waiting, new) and (old is None or _has_grown(waiting, old, new))
        case "InterPodAffinity":
            terms = waiting.affinity
            near = any(term.topology_key in new.labels for term in terms.required)
            return old is None and (near or bool(terms.required_anti))
        case _:
            return old is None and plugin in _ONLY_NEW


def _tolerates(pod: PodView, node: Node) -> bool:
    return not untolerated_taints(node.spec.taints, pod.pod.spec.tolerations)


def _matches_node_affinity(pod: PodView, node: Node) -> bool:
    return RequiredNodeAffinity.of(pod.pod).matches(NodeView(node))


def _fits_empty_node(pod: PodView, node: Node) -> bool:
    room = NodeView(node).allocatable
    return all(room.get(name, 0) >= amount for name, amount in pod.requests.items() if amount)


def _has_grown(pod: PodView, old: Node, new: Node) -> bool:
    before, after = NodeView(old).allocatable, NodeView(new).allocatable
    return any(
        after.get(name, 0) > before.get(name, 0) for name, amount in pod.requests.items() if amount
    )


def _affects_spread(event: NodeEvent, waiting: PodView) -> bool:
    """Return whether a node event affects the pod's DoNotSchedule spread constraints.

    A node takes part in spreading only if it has all topology keys of those constraints. The result
    is true if such a node is added or removed, or if its taints change. It is also true if a label
    change makes a node start or stop taking part.
    """
    keys = {
        constraint.topology_key
        for constraint in waiting.pod.spec.topology_spread_constraints
        if constraint.when_unsatisfiable == "DoNotSchedule"
    }
    old, new = event.old, event.new
    had, has = (node is not None and keys <= node.labels.keys() for node in (old, new))
    if old is None or new is None:
        return had or has
    return had != has or (has and old.spec.taints != new.spec.taints)
