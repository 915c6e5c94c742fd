"""Tells whether the API server would accept a pod or a claim that is deleted and created again.

An object that exists was admitted under the rules of its day. Since then, its namespace may have
got a LimitRange, a quota or a level of Pod Security, and a fix may give it a class that a quota
bars. `kubectl replace --force` finds that out only after it has deleted the object.
"""

from itertools import chain

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.release import Release
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.admission.pod_creation import (
    CreationRefusal,
    ResourceRefusal,
    creation_refusals,
    invalid_resources,
)
from kschedx.model.cluster.admission.quotas import quota_refusals
from kschedx.model.cluster.mutations.new_pod import admit_copy
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import SecurityLevel, traits_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.validation.claim_sizes import refused_sizes


def pod_refusal(pod: Pod, snapshot: Snapshot, source: Object | None = None) -> str:
    """Return why `pod` would be refused in place of the stored pod of its name; empty if it passes.

    `source` is the workload whose template the pod has; None for a pod without one.
    """
    admission = Admission(snapshot, Release())
    accounting = Accounting.of(admission.release)
    # The API server computes the priority again, and the old pod no longer counts for a quota.
    new = admit_copy(pod.with_spec(priority=None), admission, pod.metadata.uid)
    others = (
        PodView.of(other, accounting)
        for other in pods_in_namespace(snapshot, pod.namespace)
        if other.key != pod.key and not (other.terminal or other.terminating)
    )
    quotas = snapshot.in_namespace(ResourceQuota, pod.namespace).values()
    refusals = chain(
        creation_refusals(new, admission, source or pod),
        quota_refusals(PodView.of(new, accounting), quotas, others),
    )
    # A stored pod has valid amounts. If they look invalid, the input lacks some of them.
    stored = snapshot.get(Pod, pod.key)
    doubtful = list(invalid_resources(stored)) if stored else []
    for refusal in refusals:
        if refusal.is_certain and not any(_has_same_amounts(refusal, old) for old in doubtful):
            return refusal.message
    return ""


def _has_same_amounts(refusal: CreationRefusal, invalid: ResourceRefusal) -> bool:
    """Return whether `refusal` is about the same request and limit of a container as `invalid`."""
    if not isinstance(refusal, ResourceRefusal):
        return False
    if (refusal.code, refusal.object_or_resource) != (invalid.code, invalid.object_or_resource):
        return False
    # Only a container that has a limit can lower its request. A missing limit is the same fault
    # with any request.
    has_limit = "requests" in refusal.accepted_amounts or "requests" in invalid.accepted_amounts
    return not has_limit or refusal.accepted_amounts == invalid.accepted_amounts


def unchecked_security_level(pod: Pod, snapshot: Snapshot) -> str:
    """Return the level of Pod Security that applies to a pod whose settings the input lacks.

    The result is empty if the namespace enforces no level, or if the settings are known.
    """
    level = SecurityLevel.of(pod.namespace, snapshot, Release())
    return level.name if level and traits_of(pod, snapshot) is None else ""


def is_claim_refused(claim: PersistentVolumeClaim, snapshot: Snapshot) -> bool:
    """Return whether a LimitRange or a quota refuses `claim` in place of the one of its name."""
    without_old = snapshot.without_object(PersistentVolumeClaim, key_of(claim))
    return any(refused_sizes(None, claim, Admission(without_old, Release())))
