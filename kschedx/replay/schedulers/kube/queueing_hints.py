"""Queueing hints, which decide whether an event on a pod or node retries an unschedulable pod.

Upstream: plugins/*/ EventsToRegister and isSchedulableAfter* (v1.30.14 to v1.37.2),
backend/queue/scheduling_queue.go isPodWorthRequeuing, framework/events.go
NodeSchedulingPropertiesChange, eventhandlers.go preCheckForNode.
Differences: a pod event also stands for the events on the pod's claims. Events on classes, such as
StorageClasses, requeue no pod. A new node and its CSINode arrive as one event. When queueing hints
are disabled, a node's resources and ports are not checked before the pod is requeued.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from kschedx.model.api.node import Node
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.affinity import AffinityTerm
from kschedx.model.cluster.host_ports import HostPorts
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.queue import NodeEvent, PodChangeKind, PodEvent
from kschedx.replay.schedulers.kube.csi_migration import plugin_of
from kschedx.replay.schedulers.kube.plugins.volume_restrictions import claim_names

REGISTERED: Final = {
    PodChangeKind.DELETED: frozenset(
        {
            "NodeResourcesFit",
            "NodePorts",
            "VolumeRestrictions",
            "NodeVolumeLimits",
            "PodTopologySpread",
            "InterPodAffinity",
            "DynamicResources",
        }
    ),
    PodChangeKind.ADDED: frozenset({"PodTopologySpread", "InterPodAffinity"}),
}
"""For each kind of pod event, the plugins that may requeue a pod they have rejected."""
ALWAYS_REQUEUE: Final = frozenset({"NodeResourcesFit"})
"""Plugins that requeue a rejected pod after every event that they are registered for.

They do not check which node or resource the event concerns.
"""


def wakes(
    rejected_by: Iterable[str], event: PodEvent, waiting: PodView, release: Release
) -> str | None:
    """Return the name of a plugin that requeues the pod `waiting` after a pod event.

    Only the plugins in `rejected_by` are asked, in alphabetical order. Returns None if none of them
    requeues the pod.
    """
    registered = REGISTERED[event.change]
    for plugin in sorted(rejected_by):
        if plugin not in registered:
            continue
        always = plugin in ALWAYS_REQUEUE or not release.enabled("SchedulerQueueingHints")
        if always or _pod_hint(plugin, event, waiting, release):
            return plugin
    return None


def _pod_hint(plugin: str, event: PodEvent, waiting: PodView, release: Release) -> bool:
    other = event.pod
    match plugin:
        case "NodePorts":
            freed = HostPorts((other.key, port) for port in other.host_ports)
            return any(freed.holder(port) is not None for port in waiting.host_ports)
        case "VolumeRestrictions":
            return waiting.namespace == other.namespace and bool(
                set(claim_names(waiting)).intersection(claim_names(other))
                or _disks(waiting) & _disks(other)
            )
        case "NodeVolumeLimits":
            return any(
                v.persistent_volume_claim or v.ephemeral or v.vsphere_volume or plugin_of(v)
                for v in other.pod.spec.volumes
            )
        case "DynamicResources":
            # The event is that of the claim, which is given back with its last pod.
            return bool(other.pod.spec.resource_claims) or any(
                map(is_extended, other.spec_requests)
            )
        case "PodTopologySpread":
            selectors = waiting.spread_selectors if waiting.namespace == other.namespace else ()
            return any(selector.matches(other.labels) for selector in selectors)
        case _:
            return _affects_affinity(event, waiting, release)


def _disks(pod: PodView) -> set[str]:
    """Return the IDs of the pod's inline GCE PD, EBS, iSCSI and RBD disks.

    Two pods on the same node may conflict over such a disk.
    """
    disks: set[str] = set()
    for volume in pod.pod.spec.volumes:
        if volume.gce_persistent_disk is not None:
            disks.add(f"gce {volume.gce_persistent_disk.pd_name}")
        if volume.aws_elastic_block_store is not None:
            disks.add(f"aws {volume.aws_elastic_block_store.volume_id}")
        if volume.iscsi is not None:
            disks.add(f"iscsi {volume.iscsi.iqn}")
        if volume.rbd is not None:
            disks |= {f"rbd {m} {volume.rbd.pool} {volume.rbd.image}" for m in volume.rbd.monitors}
    return disks


def _affects_affinity(event: PodEvent, waiting: PodView, release: Release) -> bool:
    def matches(term: AffinityTerm, pod: PodView) -> bool:
        chosen = term.namespace_selector
        # 1.38 looks up the namespace's labels. They are not known here, so any selector may match.
        # Earlier versions ask the selector about a namespace without labels.
        elsewhere = chosen is not NOTHING if release.since(38) else chosen.matches({})
        return (pod.namespace in term.namespaces or elsewhere) and term.selector.matches(pod.labels)

    def all_match(terms: Sequence[AffinityTerm]) -> bool:
        return bool(terms) and all(matches(term, other) for term in terms)

    other = event.pod
    if event.change is PodChangeKind.ADDED:
        return all_match(waiting.affinity.required)
    anti = waiting.affinity.required_anti
    if release.minor <= 36:
        # Until 1.36 all terms must match, and the deleted pod's own terms are overlooked.
        return all_match(anti)
    return any(matches(term, other) for term in anti) or any(
        matches(term, waiting) for term in other.affinity.required_anti
    )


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
    rejected_by: Collection[str], event: NodeEvent, waiting: PodView, release: Release
) -> bool:
    """Return whether one of the plugins that rejected the pod requeues it after a node event."""
    if not release.enabled("SchedulerQueueingHints"):
        # Every plugin has registered for nodes. The node itself is checked first.
        may_fit = event.new is None or (
            _tolerates(waiting, event.new) and _matches_node_affinity(waiting, event.new)
        )
        return may_fit and bool(rejected_by)
    return any(_node_hint(plugin, event, waiting) for plugin in rejected_by)


def _node_hint(plugin: str, event: NodeEvent, waiting: PodView) -> bool:
    old = event.old
    new = event.new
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
    before = NodeView(old).allocatable
    after = NodeView(new).allocatable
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
    old = event.old
    new = event.new
    had, has = (node is not None and keys <= node.labels.keys() for node in (old, new))
    if old is None or new is None:
        return had or has
    return had != has or (has and old.spec.taints != new.spec.taints)
