"""Creation of a pod's ResourceClaims from templates, and their release when the pod ends.

With dynamic resource allocation, a pod asks for devices such as GPUs through ResourceClaims, which
a controller creates and cleans up. When a simulation adds or removes a pod, the functions here do
that controller's work on the snapshot.

Upstream: pkg/controller/resourceclaim/controller.go (v1.35.4), handleClaim, syncClaim.
Differences: the controller acts instantly. When a pod is gone, its claims are deallocated but not
deleted.
"""

from collections.abc import Iterable, Iterator

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.optional import RESOURCE_CLAIM, RESOURCE_CLAIM_TEMPLATE
from kschedx.model.api.pod import Pod, PodResourceClaim, PodResourceClaimStatus
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.api.devices import ResourceClaim


def device_claim_name(pod: Pod, entry: PodResourceClaim) -> str | None:
    """Return the name of the ResourceClaim for an entry of the pod's `spec.resourceClaims`.

    Return None if the entry names a template, and no claim has been created from it.
    """
    if entry.resource_claim_name is not None:
        return entry.resource_claim_name
    for status in pod.status.resource_claim_statuses:
        if status.name == entry.name:
            return status.resource_claim_name
    return None


def with_claims(pod: Pod, snapshot: Snapshot) -> tuple[Pod, tuple[ResourceClaim, ...]]:
    """Create the pod's missing ResourceClaims from their templates.

    Return the updated pod and the new claims. The updated pod has the claim names in its status. If
    a template does not exist, its claim is not created, and the pod has to wait.
    """
    created = tuple(_build_missing_claims(pod, snapshot))
    if not created:
        return pod, ()
    new_statuses = (PodResourceClaimStatus(entry_name, claim.name) for entry_name, claim in created)
    claim_statuses = (*pod.status.resource_claim_statuses, *new_statuses)
    status = replace(pod.status, resource_claim_statuses=claim_statuses)
    return replace(pod, status=status), tuple(claim for _, claim in created)


def _build_missing_claims(pod: Pod, snapshot: Snapshot) -> Iterator[tuple[str, ResourceClaim]]:
    """Yield (name of an entry in `spec.resourceClaims`, new claim) for each missing claim."""
    owner = OwnerReference("Pod", pod.name, pod.metadata.uid, "v1", controller=True)
    existing_claims = snapshot.all(RESOURCE_CLAIM.if_loaded)
    entries_with_status = {status.name for status in pod.status.resource_claim_statuses}
    for entry in pod.spec.resource_claims:
        if entry.name in entries_with_status:
            continue
        key = f"{pod.namespace}/{entry.resource_claim_template_name}"
        template = snapshot.get(RESOURCE_CLAIM_TEMPLATE.if_loaded, key)
        if template is None:
            continue
        # The real controller ends the name with a random suffix.
        name = f"{pod.name}-{entry.name}-new"
        while f"{pod.namespace}/{name}" in existing_claims:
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
        updated_pod, claims = with_claims(pod, snapshot)
        if claims:
            snapshot = snapshot.with_objects([updated_pod, *claims])
    return snapshot


def release_devices(pods: Iterable[Pod], snapshot: Snapshot) -> Snapshot:
    """Return a snapshot in which these pods no longer reserve any ResourceClaim.

    A claim that no other pod uses is deallocated, which frees its devices.
    """
    removed_pods = {(pod.namespace, pod.name, pod.metadata.uid) for pod in pods}
    changed_claims = []
    for claim in snapshot.all(RESOURCE_CLAIM.if_loaded).values():
        users = claim.status.reserved_for
        remaining_users = tuple(
            user for user in users if (claim.namespace, user.name, user.uid) not in removed_pods
        )
        if len(remaining_users) < len(users):
            status = replace(claim.status, reserved_for=remaining_users)
            if not remaining_users:
                status = replace(status, allocation=None, devices=())
            changed_claims.append(replace(claim, status=status))
    return snapshot.with_objects(changed_claims) if changed_claims else snapshot
