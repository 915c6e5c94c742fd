"""Lookup and validation of a pod's ResourceClaims, as done in PreEnqueue and PreFilter.

These checks find the problems that keep a pod off every node, before any device is looked at: for
example, a claim that has not been created from its template yet, or a DeviceClass that does not
exist. Each problem is returned as a `Cause`, a typed reason why the pod cannot be scheduled.

Upstream: plugins/dynamicresources/dynamicresources.go (v1.35.4, v1.37.2), foreachPodResourceClaim,
PreFilter; dynamic-resource-allocation resourceclaim/resourceclaim.go.
Differences: none.
"""

from collections.abc import Iterator, Mapping

from kschedx.model.api.devices import DeviceClass, ResourceClaim
from kschedx.model.api.pod import Pod, PodResourceClaim
from kschedx.model.cluster.storage.claims import is_claim_made_for
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.devices import (
    DeviceClaimBeingDeleted,
    DeviceClaimNotFound,
    DeviceClaimOfAnotherPod,
    DeviceClaimPending,
    DeviceClaimWithoutName,
    DeviceClassNotFound,
    RequestNotSupported,
)
from kschedx.replay.schedulers.kube.devices.features import Features


class UnusableError(Exception):
    """A problem with one of the pod's claims that makes the pod unschedulable on every node."""

    def __init__(self, cause: Cause) -> None:
        super().__init__(cause.code)
        self.cause = cause


def claims_of(pod: Pod, snapshot: Snapshot) -> list[ResourceClaim]:
    """Return the ResourceClaims that the pod needs, in the order of its spec.

    Raises UnusableError for the first claim that is missing, is being deleted, or was made for
    another pod.
    """
    claims = []
    for entry in pod.spec.resource_claims:
        name = claim_name(pod, entry)
        if name is None:
            continue
        key = f"{pod.namespace}/{name}"
        claim = snapshot.get(ResourceClaim, key)
        if claim is None:
            if snapshot.was_read(ResourceClaim, pod.namespace):
                raise UnusableError(DeviceClaimNotFound(key))
            # The claims of this namespace were not read, so the claim may well exist.
            raise UnusableError(SnapshotLacks.for_object(ResourceClaim.__name__, key))
        if claim.metadata.deletion_timestamp is not None:
            raise UnusableError(DeviceClaimBeingDeleted(key))
        is_from_template = entry.resource_claim_name is None
        if is_from_template and not is_claim_made_for(claim, pod):
            raise UnusableError(DeviceClaimOfAnotherPod(key, pod.key))
        claims.append(claim)
    return claims


def claim_name(pod: Pod, entry: PodResourceClaim) -> str | None:
    """Return the name of the ResourceClaim for an entry in the pod's `spec.resourceClaims`.

    Returns None if the entry needs no claim. Raises UnusableError if the claim has not been created
    yet, or if the entry names neither a claim nor a template.
    """
    if entry.resource_claim_name is not None:
        return entry.resource_claim_name
    if entry.resource_claim_template_name is None:
        raise UnusableError(DeviceClaimWithoutName(pod.key, entry.name))
    # The controller that creates a claim from a template records its name in the pod's status.
    for status in pod.status.resource_claim_statuses:
        if status.name == entry.name:
            return status.resource_claim_name
    raise UnusableError(DeviceClaimPending(pod.key, entry.name, entry.resource_claim_template_name))


def request_problems(
    claim: ResourceClaim, classes: Mapping[str, DeviceClass], features: Features
) -> Iterator[Cause]:
    """Yield all problems in the device requests of an unallocated ResourceClaim.

    The real scheduler reports only the first problem.
    """
    key = f"{claim.namespace}/{claim.name}"
    for request in claim.spec.devices.requests:
        if request.exactly is not None:
            class_by_request = {request.name: request.exactly.device_class_name}
        elif request.first_available and not features.prioritized_list:
            yield RequestNotSupported(key, request.name, "DRAPrioritizedList")
            return
        else:
            class_by_request = {
                f"{request.name}/{subrequest.name}": subrequest.device_class_name
                for subrequest in request.first_available
            }
            if not class_by_request:
                yield RequestNotSupported(key, request.name)
        for name, device_class in class_by_request.items():
            if device_class not in classes:
                yield DeviceClassNotFound(key, name, device_class)
