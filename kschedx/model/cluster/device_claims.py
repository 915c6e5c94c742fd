"""Creation of a pod's ResourceClaims from templates, and their release when the pod ends.

Upstream: pkg/controller/resourceclaim/controller.go (v1.35.4), handleClaim, syncClaim.
Differences: the controller acts instantly. When a pod is gone, its claims are deallocated but not
deleted.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.optional import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kschedx.model.api.pod import Pod, PodResourceClaim, PodResourceClaimStatus
from kschedx.model.snapshot.snapshot import Snapshot

if TYPE_CHECKING:
    from kschedx.model.api.devices import ResourceClaim


def device_claim_name(pod: Pod, entry: PodResourceClaim) -> str | None:
    """Return the name of the ResourceClaim for an entry of the pod's `spec.resourceClaims`."""
    if entry.resource_claim_name is not None:
        return entry.resource_claim_name
    made = (each for each in pod.status.resource_claim_statuses if each.name == entry.name)
    return next((each.resource_claim_name for each in made), None)


def with_claims(pod: Pod, snapshot: Snapshot) -> tuple[Pod, tuple[ResourceClaim, ...]]:
    """Create the pod's missing ResourceClaims from their templates.

    Return the updated pod and the new claims. The updated pod has the claim names in its status. If
    a template does not exist, its claim is not created, and the pod has to wait.
    """
    made = tuple(_from_templates(pod, snapshot))
    if not made:
        return pod, ()
    names = tuple(PodResourceClaimStatus(entry, claim.name) for entry, claim in made)
    names = (*pod.status.resource_claim_statuses, *names)
    status = replace(pod.status, resource_claim_statuses=names)
    return replace(pod, status=status), tuple(claim for _, claim in made)


def _from_templates(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, ResourceClaim]]:
    owner = OwnerReference("Pod", pod.name, pod.metadata.uid, "v1", controller=True)
    existing = snapshot.all(RESOURCE_CLAIM.if_loaded)
    named = {each.name for each in pod.status.resource_claim_statuses}
    for entry in pod.spec.resource_claims:
        if entry.name in named:
            continue
        key = f"{pod.namespace}/{entry.resource_claim_template_name}"
        template = snapshot.get(RESOURCE_CLAIM_TEMPLATE.if_loaded, key)
        if template is None:
            continue
        name = f"{pod.name}-{entry.name}-new"
        while f"{pod.namespace}/{name}" in existing:
            name += "-2"
        metadata = ObjectMeta(
            name=name,
            namespace=pod.namespace,
            uid=f"{pod.metadata.uid}-{entry.name}",
            labels=template.spec.metadata.labels,
            owner_references=(owner,),
        )
        yield entry.name, RESOURCE_CLAIM.value(metadata=metadata, spec=template.spec.spec)


def create_device_claims(pods: Iterable[Pod], snapshot: Snapshot) -> Snapshot:
    """Return a snapshot in which these pods' ResourceClaims are created from their templates."""
    for pod in pods:
        known, claims = with_claims(pod, snapshot)
        if claims:
            snapshot = snapshot.with_objects([known, *claims])
    return snapshot


def release_devices(pods: Iterable[Pod], snapshot: Snapshot) -> Snapshot:
    """Return a snapshot in which these pods no longer reserve any ResourceClaim.

    A claim that no other pod uses is deallocated, which frees its devices.
    """
    gone = {(pod.namespace, pod.name, pod.metadata.uid) for pod in pods}
    changed = []
    for claim in snapshot.all(RESOURCE_CLAIM.if_loaded).values():
        users = claim.status.reserved_for
        left = tuple(each for each in users if (claim.namespace, each.name, each.uid) not in gone)
        if len(left) < len(users):
            status = replace(claim.status, reserved_for=left)
            if not left:
                status = replace(status, allocation=None, devices=())
            changed.append(replace(claim, status=status))
    return snapshot.with_objects(changed) if changed else snapshot
