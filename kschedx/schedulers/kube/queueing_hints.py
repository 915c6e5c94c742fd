"""Queueing hints for pod events, which decide whether an unschedulable pod is retried.

Upstream: plugins/*/ EventsToRegister and isSchedulableAfter* (v1.30.14 to v1.37.2),
backend/queue/scheduling_queue.go isPodWorthRequeuing.
Differences: a pod event also stands for the events on the pod's claims. Events on classes, such as
StorageClasses, requeue no pod. Node events are handled in node_hints.py.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.api.release import Release
from kschedx.api.selectors import NOTHING, SelectorError, parse
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.host_ports import HostPorts
from kschedx.cluster.pod_view import PodView
from kschedx.engine.queue import Change, PodEvent
from kschedx.schedulers.kube.plugins.volume_restrictions import claim_names

REGISTERED: Final = {
    Change.DELETED: frozenset(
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
    Change.ADDED: frozenset({"PodTopologySpread", "InterPodAffinity"}),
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
        if always or _hint(plugin, event, waiting, release):
            return plugin
    return None


def _hint(plugin: str, event: PodEvent, waiting: PodView, release: Release) -> bool:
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
            return any(_attachable_volume_flags(other))
        case "DynamicResources":
            # The event is that of the claim, which is given back with its last pod.
            return bool(other.pod.spec.resource_claims) or any(
                map(is_extended, other.spec_requests)
            )
        case "PodTopologySpread":
            return waiting.namespace == other.namespace and _spread_over(waiting, other)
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


def _attachable_volume_flags(pod: PodView) -> Iterable[bool]:
    for volume in pod.pod.spec.volumes:
        yield volume.persistent_volume_claim is not None or volume.ephemeral is not None
        yield volume.gce_persistent_disk is not None or volume.aws_elastic_block_store is not None
        yield volume.azure_disk is not None or volume.cinder is not None
        yield volume.portworx_volume is not None or volume.vsphere_volume is not None


def _spread_over(waiting: PodView, other: PodView) -> bool:
    for constraint in waiting.pod.spec.topology_spread_constraints:
        if constraint.when_unsatisfiable != "DoNotSchedule":
            continue
        try:
            selected = parse(constraint.label_selector).matches(other.labels)
        except SelectorError:
            return True
        same_revision = all(
            waiting.labels[key] == other.labels.get(key)
            for key in constraint.match_label_keys
            if key in waiting.labels
        )
        if selected and same_revision:
            return True
    return False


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
    if event.change is Change.ADDED:
        return all_match(waiting.affinity.required)
    anti = waiting.affinity.required_anti
    if release.minor <= 36:
        # Until 1.36 all terms must match, and the deleted pod's own terms are overlooked.
        return all_match(anti)
    return any(matches(term, other) for term in anti) or any(
        matches(term, waiting) for term in other.affinity.required_anti
    )
