"""Remarks about PersistentVolumeClaims, PersistentVolumes and StorageClasses."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice
from typing import Any, Final

from kschedx.api.pod import Pod
from kschedx.api.quantity import STORAGE, show_each
from kschedx.api.selectors import parse
from kschedx.api.storage import (
    IMMEDIATE,
    WAIT_FOR_FIRST_CONSUMER,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.api.words import join_names
from kschedx.cluster.attachments import unattachable_nodes
from kschedx.cluster.claims import (
    bound_volumes,
    claim_name,
    class_of,
    storage_bytes,
    volume_class,
    volume_of,
)
from kschedx.cluster.placement import HOSTNAME
from kschedx.cluster.views import ClusterView
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.cause import Cause, Outcome
from kschedx.engine.causes.claims import (
    ClaimBeingDeleted,
    ClaimNotBound,
    NoVolumeToBind,
    StorageExhausted,
    VolumeOutOfReach,
)
from kschedx.engine.causes.placement import NodeAffinityMismatch
from kschedx.explain.blockers import is_cordon_taint
from kschedx.explain.remark import NAMED_OBJECTS, Causes, Remark, remark
from kschedx.snapshot.snapshot import Snapshot

_MAX_VOLUMES: Final = 3


def volume_remarks(attempt: Attempt, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    """Yield remarks on volume problems that keep the pod from being scheduled or from starting."""
    yield from _unbound_claims(attempt, causes, cluster)
    yield from _deleted_claims(causes, cluster)
    yield from _lost_disks(causes, cluster)
    yield from _inaccessible_volumes(causes, cluster)
    yield from _similar_volumes(causes, cluster)
    yield from _capacity(causes, cluster)
    yield from _used_on_another_node(attempt, cluster)
    yield from _unregistered_drivers(attempt, cluster)


def placed_remarks(pod: Pod, cluster: ClusterView) -> tuple[Remark, ...]:
    """Return remarks on why a pod that has a node may still be Pending."""
    if pod.status.phase != "Pending" or not pod.spec.node_name:
        return ()
    remarks = []
    for key, claim in _claims(pod, cluster.snapshot):
        storage_class = cluster.snapshot.get(StorageClass, class_of(claim))
        if (
            storage_class is not None
            and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
            and not claim.spec.volume_name
        ):
            item = remark(
                "node-named-by-hand",
                f"claim {key} is not bound until the scheduler chooses a node, but the scheduler "
                "ignores this pod because its spec.nodeName was set by hand",
                pod,
                claim,
                storage_class,
                node=pod.spec.node_name,
                claim=key,
                storage_class=storage_class.name,
            )
            remarks.append(item)
    if not remarks:
        message = "a snapshot does not show whether volumes are attached and devices work"
        remarks.append(remark("kubelet-not-shown", message, pod, node=pod.spec.node_name))
    return tuple(remarks)


def _claims(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, PersistentVolumeClaim]]:
    """Yield ("namespace/name", claim) for each of the pod's claims that exists."""
    for volume in pod.spec.volumes:
        key = f"{pod.namespace}/{claim_name(pod, volume)}"
        claim = snapshot.get(PersistentVolumeClaim, key)
        if claim is not None:
            yield key, claim


def _unbound_claims(attempt: Attempt, causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark listing the StorageClasses, if a claim has no class or an unknown one."""
    classes = cluster.snapshot.all(StorageClass)
    existing = f"StorageClasses in the snapshot: {join_names(sorted(classes)) or 'none'}"
    for cause in causes.all(ClaimNotBound):
        objects = (cluster.snapshot.get(PersistentVolumeClaim, cause.claim), *classes.values())
        if not cause.storage_class and not cause.volume:
            defaults = sorted(item.name for item in classes.values() if item.is_default)
            default = (
                f"the default is {join_names(defaults)}" if defaults else "none is the default"
            )
            yield remark(
                "default-class",
                f"{existing}; {default}",
                *objects,
                claim=cause.claim,
                class_count=len(classes),
                default_classes=defaults,
            )
        elif not cause.class_exists and cause.storage_class:
            message = existing
            if _reports_unbound_claim(attempt):
                message += (
                    '; the scheduler treats a missing class as Immediate, hence "immediate" in its '
                    "message"
                )
            yield remark(
                "class-unknown",
                message,
                *objects,
                claim=cause.claim,
                storage_class=cause.storage_class,
                class_count=len(classes),
            )


def _reports_unbound_claim(attempt: Attempt) -> bool:
    """Return whether the scheduler's message would mention an unbound volume claim.

    The scheduler stops at the first problem that it finds, so another problem can hide the claim.
    """
    verdicts = (attempt.prefilter, *(trace.first for trace in attempt.traces.values()))
    for verdict in filter(None, verdicts):
        certain = (cause for cause in verdict.causes if cause.outcome > Outcome.NOT_CHECKED)
        if isinstance(next(certain, None), ClaimNotBound):
            return True
    return False


def _inaccessible_volumes(causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    """Yield remarks about volumes that only some nodes can access.

    The remarks name these nodes, and say why the pod does not fit on them.
    """
    volumes: dict[str, tuple[VolumeOutOfReach, set[str]]] = {}
    for name, cause in causes.on_nodes(VolumeOutOfReach):
        volumes.setdefault(cause.volume, (cause, set()))[1].add(name)
    by_node = causes.by_node
    excluded = {name for name, _ in causes.on_nodes(NodeAffinityMismatch)}
    allowed = [name for name in by_node if name not in excluded]
    for volume, (cause, without) in volumes.items():
        accessible = [name for name in by_node if name not in without]
        objects = (
            cluster.snapshot.get(PersistentVolume, volume),
            cluster.snapshot.get(PersistentVolumeClaim, cause.claim),
        )
        others = [c for name in accessible for c in by_node[name] if not is_cordon_taint(c)]
        if excluded and not set(allowed) & set(accessible):
            yield remark(
                "no-common-node",
                f"the pod's own rules allow {join_names(allowed) or 'no node'}, but the volume of claim "
                f"{cause.claim} is only accessible from {join_names(accessible) or 'no node'}",
                *objects,
                volume=volume,
                claim=cause.claim,
                allowed_by_pod=allowed[:NAMED_OBJECTS],
                allowed_by_pod_count=len(allowed),
                allowed_by_volume=accessible[:NAMED_OBJECTS],
                allowed_by_volume_count=len(accessible),
            )
        elif any(not isinstance(other, VolumeOutOfReach) for other in others):
            reject = "rejects" if len(accessible) == 1 else "reject"
            subjects = join_names(sorted({other.subject() for other in others}))
            yield remark(
                "volume-place-closed",
                f"the volume of claim {cause.claim} is accessible from {join_names(accessible)}, which "
                f"{reject} the pod: {subjects}",
                *objects,
                *(cluster.nodes[name].node for name in accessible),
                volume=volume,
                claim=cause.claim,
                node_count=len(accessible),
                closed_by=sorted({other.code for other in others}),
            )
        yield from _immediate_class(cause.claim, cluster.snapshot)


def _immediate_class(key: str, snapshot: Snapshot) -> Iterator[Remark]:
    """Yield a remark if the claim's StorageClass binds immediately, regardless of the pod."""
    claim = snapshot.get(PersistentVolumeClaim, key)
    storage_class = snapshot.get(StorageClass, class_of(claim)) if claim is not None else None
    if storage_class is not None and storage_class.volume_binding_mode in (None, IMMEDIATE):
        yield remark(
            "class-binds-at-once",
            f"StorageClass {storage_class.name} binds claims before the pod has a node; only "
            "WaitForFirstConsumer considers where the pod may run, and only for new claims, whose "
            "volumes are empty",
            storage_class,
            claim,
            claim=key,
            storage_class=storage_class.name,
            volume_binding_mode=IMMEDIATE,
        )


Difference = tuple[str, dict[str, Any]]
"""One reason why a volume does not match a claim, as text and as facts."""


def nearest_volumes(
    cause: NoVolumeToBind, cluster: ClusterView
) -> Iterator[tuple[PersistentVolume, list[Difference]]]:
    """Yield the volumes that have the claim's StorageClass but do not match the claim.

    Each comes with its differences. Volumes with fewer differences come first.
    """
    claim = cluster.snapshot.get(PersistentVolumeClaim, cause.claim)
    if claim is None:
        return
    volumes = [
        (volume, differences)
        for volume in cluster.snapshot.all(PersistentVolume).values()
        if volume_class(volume) == cause.storage_class
        and (differences := list(_differences(claim, volume)))
    ]
    yield from sorted(volumes, key=lambda item: (len(item[1]), item[0].name))


def _differences(claim: PersistentVolumeClaim, volume: PersistentVolume) -> Iterator[Difference]:
    holder = volume.spec.claim_ref
    if holder is not None and (holder.namespace, holder.name) != (claim.namespace, claim.name):
        other = f"{holder.namespace}/{holder.name}"
        yield f"belongs to claim {other}", {"held_by_claim": other}
    mode, wanted = volume.spec.volume_mode or "Filesystem", claim.spec.volume_mode or "Filesystem"
    if mode != wanted:
        facts = {"volume_mode": mode, "wanted_volume_mode": wanted}
        yield f"has volumeMode {mode}, the claim needs {wanted}", facts
    modes = [m for m in claim.spec.access_modes if m not in volume.spec.access_modes]
    if modes:
        yield f"lacks access mode {join_names(modes)}", {"missing_access_modes": modes}
    size, need = storage_bytes(volume.spec.capacity), storage_bytes(claim.spec.resources.requests)
    if size < need:
        has, needs = show_each(STORAGE, size, need)
        yield f"has {has}, the claim needs {needs}", {"capacity_bytes": size, "wanted_bytes": need}
    phase = volume.status.phase
    if holder is None and phase not in ("", "Available"):
        yield f"is {phase}", {"phase": phase}
    selector = parse(claim.spec.selector) if claim.spec.selector is not None else None
    if selector is not None and not selector.matches(volume.labels):
        yield "does not have the labels that the claim selects", {"selector": str(selector)}


def _deleted_claims(causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark for each volume claim whose deletion waits for pods that still use it."""
    for cause in causes.all(ClaimBeingDeleted):
        users = users_of_deleted(cause, cluster)
        if users:
            names = join_names([f"{pod.key} on {pod.spec.node_name}" for pod in users])
            yield remark(
                "deleted-claim-in-use",
                f"claim {cause.claim} exists until {names} no longer uses it",
                cluster.snapshot.get(PersistentVolumeClaim, cause.claim),
                *users,
                claim=cause.claim,
                data_lost=loses_data(cause.claim, cluster),
            )


def users_of_deleted(cause: Cause, cluster: ClusterView) -> tuple[Pod, ...]:
    """Return the scheduled pods that still use a claim that is being deleted.

    `cause` names the claim. The result is empty for any other kind of cause.
    """
    if not isinstance(cause, ClaimBeingDeleted):
        return ()
    by_node = cluster.pods_in_namespace(cause.claim.partition("/")[0])
    return tuple(
        view.pod
        for pods in by_node.values()
        for view in pods
        if any(name == cause.claim for name, _ in _claims(view.pod, cluster.snapshot))
    )


def loses_data(claim: str, cluster: ClusterView) -> bool:
    """Return whether deleting the claim also deletes its volume."""
    volume = volume_of(claim, cluster.snapshot)
    return volume is not None and volume.spec.persistent_volume_reclaim_policy == "Delete"


def _lost_disks(causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    by_claim = {c.claim: c for c in causes.all(VolumeOutOfReach)}
    for cause in by_claim.values():
        missing = missing_hosts(cause.volume, cluster)
        if missing:
            volume = cluster.snapshot.get(PersistentVolume, cause.volume)
            yield remark(
                "volume-on-missing-node",
                f"the data of claim {cause.claim} is on a disk of {join_names(missing, 'or')}; without "
                "that node, only a backup or another replica has it",
                volume,
                claim=cause.claim,
                missing_nodes=list(missing),
            )


def missing_hosts(volume: str, cluster: ClusterView) -> tuple[str, ...]:
    """Return the hostnames to which the volume is tied, if none of these nodes exists."""
    affinity = cluster.snapshot.all(PersistentVolume)[volume].spec.node_affinity
    terms = affinity.required.node_selector_terms if affinity and affinity.required else ()
    rules = [rule for term in terms for rule in term.match_expressions if rule.key == HOSTNAME]
    hosts = {host: None for rule in rules if rule.operator == "In" for host in rule.values if host}
    existing = {node.labels.get(HOSTNAME) for node in cluster.nodes.values()}
    return () if existing & hosts.keys() else tuple(hosts)


def _similar_volumes(causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    for cause in dict.fromkeys(causes.all(NoVolumeToBind)):
        claim = cluster.snapshot.get(PersistentVolumeClaim, cause.claim)
        for volume, differences in islice(nearest_volumes(cause, cluster), _MAX_VOLUMES):
            facts = {name: value for _, each in differences for name, value in each.items()}
            yield remark(
                "nearest-volume",
                f"PersistentVolume {volume.name} {join_names([text for text, _ in differences])}",
                volume,
                claim,
                volume=volume.name,
                claim=cause.claim,
                **facts,
            )


def _capacity(causes: Causes, cluster: ClusterView) -> Iterator[Remark]:
    for cause in causes.all(StorageExhausted):
        code = "capacity-as-published"
        message = (
            f"the driver of StorageClass {cause.storage_class} reports this capacity; a snapshot "
            "does not show the disks themselves"
        )
        if not cause.capacities:
            code = "capacity-not-published"
            message = (
                f"the driver of StorageClass {cause.storage_class} enables storageCapacity but "
                "publishes no CSIStorageCapacity for the node: the disk is not necessarily full"
            )
        yield remark(
            code,
            message,
            cluster.snapshot.get(StorageClass, cause.storage_class),
            cluster.snapshot.get(PersistentVolumeClaim, cause.claim),
            claim=cause.claim,
            storage_class=cause.storage_class,
            wanted_bytes=cause.size_bytes,
            largest_bytes=cause.largest_bytes,
            capacity_count=cause.capacities,
        )


def _used_on_another_node(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if the pod fits, but its volume is attached to another node.

    The scheduler ignores attachments, so the pod would be scheduled but could not start.
    """
    blocking_volumes = unattachable_nodes(attempt.pod.pod, attempt.winners, cluster)
    if not blocking_volumes or len(blocking_volumes) < len(attempt.winners):
        return
    volume, snapshot = blocking_volumes[attempt.winners[0]], cluster.snapshot
    yield remark(
        "volume-in-use-on-another-node",
        f"the scheduler ignores where volumes are attached, but the pod could not start: {volume.message}",
        snapshot.get(PersistentVolumeClaim, volume.claim),
        *(snapshot.get(Pod, key) for key in volume.pods),
        claim=volume.claim,
        node=volume.node,
        pod_count=volume.pod_count,
    )


def _unregistered_drivers(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark if a CSI driver that the pod needs is not registered on a chosen node.

    The scheduler then knows no volume limit for that node.
    """
    snapshot = cluster.snapshot
    registered = {
        (driver.name, entry.name)
        for entry in snapshot.all(CSINode).values()
        for driver in entry.spec.drivers
    }
    drivers = {
        volume.spec.csi.driver: None
        for _, volume in bound_volumes(attempt.pod.pod, snapshot)
        if volume.spec.csi is not None
    }
    for driver in drivers:
        nodes = [name for name in attempt.winners if (driver, name) not in registered]
        if nodes and any(driver == registered_driver for registered_driver, _ in registered):
            yield remark(
                "driver-not-registered",
                f"driver {driver} is not registered on {join_names(nodes)} (CSINode), so the scheduler "
                "knows no volume limit there; above the real limit the pod would hang in "
                "ContainerCreating",
                *(cluster.nodes[name].node for name in nodes),
                driver=driver,
                node_count=len(nodes),
            )
