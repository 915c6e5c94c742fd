"""Queueing hints, which decide whether an event on a pod or node retries an unschedulable pod.

kube-scheduler does not retry an unschedulable pod after every change. It asks the plugins that
rejected the pod whether the event may help. For example, a pod that NodePorts rejected is requeued
when a pod with a conflicting host port is deleted. A simulation needs this to know when, and so in
which order, pods get their next attempt. In this module, `waiting` is the unschedulable pod.
In a node event, `old` is None if the node was added, and `new` is None if it was deleted.

Upstream: plugins/*/ EventsToRegister and isSchedulableAfter* (v1.30.14 to v1.37.2),
backend/queue/scheduling_queue.go isPodWorthRequeuing, framework/events.go
NodeSchedulingPropertiesChange, eventhandlers.go preCheckForNode.
Differences: a pod event also stands for the events on the pod's claims. Events on classes, such as
StorageClasses, requeue no pod. A new node and its CSINode arrive as one event. When queueing hints
are disabled, a node's resources and ports are not checked before the pod is requeued.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.model.api.node import Node
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.scheduling.affinity import AffinityTerm
from kschedx.model.cluster.scheduling.host_ports import HostPorts
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.queue import NodeEvent, PodChangeKind, PodEvent
from kschedx.replay.schedulers.kube.csi_migration import plugin_of
from kschedx.replay.schedulers.kube.plugins.volume_restrictions import claim_names

PLUGINS_BY_POD_CHANGE: Final = frozendict() | {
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


def requeuing_plugin(
    rejected_by: Iterable[str], event: PodEvent, waiting: PodView, release: Release
) -> str | None:
    """Return the name of a plugin that requeues the pod `waiting` after a pod event.

    Only the plugins in `rejected_by` are asked, in alphabetical order. Returns None if none of them
    requeues the pod.
    """
    registered = PLUGINS_BY_POD_CHANGE[event.change]
    for plugin in sorted(rejected_by):
        if plugin not in registered:
            continue
        skips_hint = plugin in ALWAYS_REQUEUE or not release.enabled("SchedulerQueueingHints")
        if skips_hint or _pod_event_may_help(plugin, event, waiting, release):
            return plugin
    return None


def _pod_event_may_help(plugin: str, event: PodEvent, waiting: PodView, release: Release) -> bool:
    """Return whether `plugin` expects the pod `waiting` to profit from an event on another pod."""
    event_pod = event.pod
    match plugin:
        case "NodePorts":
            freed_ports = HostPorts((event_pod.key, port) for port in event_pod.host_ports)
            return any(freed_ports.holder(port) is not None for port in waiting.host_ports)
        case "VolumeRestrictions":
            if waiting.namespace != event_pod.namespace:
                return False
            shared_claims = set(claim_names(waiting)).intersection(claim_names(event_pod))
            return bool(shared_claims or _inline_disk_ids(waiting) & _inline_disk_ids(event_pod))
        case "NodeVolumeLimits":
            # The deleted pod may have had a volume that counted towards its node's attach limit.
            return any(
                volume.persistent_volume_claim
                or volume.ephemeral
                or volume.vsphere_volume
                or plugin_of(volume)
                for volume in event_pod.pod.spec.volumes
            )
        case "DynamicResources":
            # The real event is on a ResourceClaim, which is deallocated when its last pod is gone.
            # A pod that requests an extended resource may have such a claim too.
            has_claims = bool(event_pod.pod.spec.resource_claims)
            return has_claims or any(map(is_extended_resource, event_pod.spec_requests))
        case "PodTopologySpread":
            if waiting.namespace != event_pod.namespace:
                return False
            return any(selector.matches(event_pod.labels) for selector in waiting.spread_selectors)
        case _:  # InterPodAffinity
            return _affects_affinity(event, waiting, release)


def _inline_disk_ids(pod: PodView) -> set[str]:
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
            for monitor in volume.rbd.monitors:
                disks.add(f"rbd {monitor} {volume.rbd.pool} {volume.rbd.image}")
    return disks


def _affects_affinity(event: PodEvent, waiting: PodView, release: Release) -> bool:
    """Return whether a pod event may satisfy the required pod (anti-)affinity of `waiting`.

    A newly bound pod may satisfy an affinity, and a deleted pod may end an anti-affinity conflict.
    """
    event_pod = event.pod

    def matches(term: AffinityTerm, pod: PodView) -> bool:
        if release.is_at_least(38):
            # 1.38 looks up the namespace's labels. They are not known here, so any selector may
            # match.
            selects_namespace = term.namespace_selector is not NOTHING
        else:
            # Earlier versions ask the selector about a namespace without labels.
            selects_namespace = term.namespace_selector.matches({})
        covers_namespace = pod.namespace in term.namespaces or selects_namespace
        return covers_namespace and term.selector.matches(pod.labels)

    def all_match_event_pod(terms: Sequence[AffinityTerm]) -> bool:
        return bool(terms) and all(matches(term, event_pod) for term in terms)

    if event.change is PodChangeKind.ADDED:
        return all_match_event_pod(waiting.affinity.required)
    anti_terms = waiting.affinity.required_anti
    if release.minor <= 36:
        # Until 1.36 all terms must match, and the deleted pod's own terms are overlooked.
        return all_match_event_pod(anti_terms)
    if any(matches(term, event_pod) for term in anti_terms):
        return True
    return any(matches(term, waiting) for term in event_pod.affinity.required_anti)


_REQUEUE_ONLY_FOR_NEW_NODE: Final = frozenset(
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


def plugins_ignoring(event: NodeEvent, release: Release) -> frozenset[str]:
    """Return plugins that requeue no pod after a node event, as nothing that they read improves."""
    old = event.old
    new = event.new
    if old is None or new is None or not release.enabled("SchedulerQueueingHints"):
        return frozenset()
    plugins = set(_REQUEUE_ONLY_FOR_NEW_NODE)
    if old.spec.unschedulable == new.spec.unschedulable:
        plugins.add("NodeUnschedulable")
    if all(taint in new.spec.taints for taint in old.spec.taints):
        plugins.add("TaintToleration")
    if old.labels == new.labels:
        plugins.add("NodeAffinity")
    if old.status.allocatable == new.status.allocatable:
        plugins.add("NodeResourcesFit")
    return frozenset(plugins)


def is_requeued_by_node_event(
    rejected_by: Collection[str], event: NodeEvent, waiting: PodView, release: Release
) -> bool:
    """Return whether one of the plugins that rejected the pod requeues it after a node event."""
    if not release.enabled("SchedulerQueueingHints"):
        # Without hints, any plugin requeues its pods after any node event. But the scheduler
        # first skips the pods that the node's taints or labels rule out (preCheckForNode).
        may_fit = event.new is None or (
            _tolerates(waiting, event.new) and _matches_node_affinity(waiting, event.new)
        )
        return may_fit and bool(rejected_by)
    return any(_node_event_may_help(plugin, event, waiting) for plugin in rejected_by)


def _node_event_may_help(plugin: str, event: NodeEvent, waiting: PodView) -> bool:
    """Return whether `plugin` expects the pod `waiting` to profit from a node event.

    For most plugins, the node must suit the pod now, and must be new or not have suited it before.
    """
    old = event.old
    new = event.new
    if plugin == "PodTopologySpread":
        return _affects_spread(event, waiting)
    if new is None:  # the node was deleted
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
            has_topology_key = any(term.topology_key in new.labels for term in terms.required)
            return old is None and (has_topology_key or bool(terms.required_anti))
        case _:
            return old is None and plugin in _REQUEUE_ONLY_FOR_NEW_NODE


_empty_view: Final = cached_by_identity(NodeView, 16)
"""Returns the view of a node without pods. The hints for all Pending pods read the same two."""


def _tolerates(pod: PodView, node: Node) -> bool:
    return not untolerated_taints(node.spec.taints, pod.pod.spec.tolerations)


def _matches_node_affinity(pod: PodView, node: Node) -> bool:
    return RequiredNodeAffinity.of(pod.pod).matches(_empty_view(node))


def _fits_empty_node(pod: PodView, node: Node) -> bool:
    allocatable = _empty_view(node).allocatable
    return all(
        allocatable.get(name, 0) >= amount for name, amount in pod.requests.items() if amount
    )


def _has_grown(pod: PodView, old: Node, new: Node) -> bool:
    """Return whether the node's allocatable amount rose for a resource that the pod requests."""
    before = _empty_view(old).allocatable
    after = _empty_view(new).allocatable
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
    had_all_keys = old is not None and keys <= old.labels.keys()
    has_all_keys = new is not None and keys <= new.labels.keys()
    if old is None or new is None:
        return had_all_keys or has_all_keys
    if had_all_keys != has_all_keys:
        return True
    return has_all_keys and old.spec.taints != new.spec.taints
