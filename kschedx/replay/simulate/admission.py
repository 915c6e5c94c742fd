"""The API server's admission of the pods and claims that a simulation creates.

When a simulated controller creates a pod, this module gives it a UID and its defaults, and decides
whether the API server refuses it, for example because of a ResourceQuota. A rollout creates many
equal pods, so most results are cached. The reasons to refuse a pod come from
`model/cluster/admission/pod_creation.py`, `model/cluster/admission/quotas.py` and
`replay/simulate/refusals.py`.
"""

from functools import partial
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.api.storage import PersistentVolumeClaim, PersistentVolumeClaimStatus
from kschedx.model.api.workloads.workload import REVISION_LABEL, Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal, quota_refusals
from kschedx.model.cluster.mutations.new_pod import admit_copy, admit_pod, next_pod_of
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import (
    is_of_revision,
    revisions_for,
    template_of_revision,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX, InitialState
from kschedx.replay.simulate.store import ObjectStore

_REPLICAS_PER_QUOTA_CHECK: Final = 16
"""The number of equal pods for which the quota is checked at once.

Each check sums up all pods of the namespace, which is too slow to repeat for every replica.
"""


class SimulatedAdmission:
    """The API server's admission step in a simulation."""

    def __init__(
        self,
        initial: InitialState,
        plane: ControlPlane,
        store: ObjectStore,
        not_checked: dict[str, str],
    ) -> None:
        """Set up admission for one simulation.

        `not_checked` is the simulation's map from a pod or workload to the reason why its result is
        unknown. This class adds an entry if it cannot tell a pod's priority, or whether the pod is
        refused.
        """
        self._server = plane.server
        self._refusals = plane.refusals
        self._serial = initial.last_uid_serial
        self._initial = initial
        self._store = store
        self._not_checked = not_checked
        self.use_snapshot(initial.snapshot)

    def use_snapshot(self, snapshot: Snapshot) -> None:
        """From now on, use the quotas, LimitRanges and classes of this snapshot."""
        self._snapshot = snapshot
        self.rules = Admission(snapshot, self._server)
        self._next_pod_of = cached_for_last(partial(next_pod_of, admission=self.rules))
        self._accepted_revisions: dict[object, Workload] = {}
        """The revisions whose pods are known to pass admission, apart from quotas.

        A key contains the `id` of a workload. The value keeps that workload alive, so that no other
        object gets the same `id`.
        """
        self._last_admitted = (
            self._initial.admitted_replicas if snapshot is self._initial.snapshot else {}
        )
        """For each controller, the spec and metadata of its last new pod, and the admitted pod."""
        self._within_quota: dict[str, tuple[PodSpec, int]] = {}
        """For each namespace, the spec of its last new pod, and how many more certainly fit."""

    def next_serial(self) -> int:
        """Return a number that this simulation has not used yet, such as for a UID."""
        self._serial += 1
        return self._serial

    def _next_uid(self) -> str:
        return f"{SIMULATED_UID_PREFIX}{self.next_serial()}"

    def next_pod_of(self, item: Object) -> Pod:
        """Return the pod that a workload would create next, without creating it."""
        return self._next_pod_of(item)

    def admit_replica(self, pod: Pod) -> Pod:
        """Return a controller's new pod as the API server would store it.

        This is a faster `admit_pod`: the replicas of a template differ only in name and creation
        time, so the result for the controller's previous pod is reused.
        """
        metadata = pod.metadata
        content = pod.spec, replace(metadata, name="", creation_timestamp=None)
        controller_key = pod.namespace, metadata.owner_references[0].name
        if cached := self._last_admitted.get(controller_key):
            previous_content, previous_pod = cached
            if previous_content == content:
                new_metadata = replace(
                    previous_pod.metadata,
                    name=metadata.name,
                    uid=self._next_uid(),
                    creation_timestamp=metadata.creation_timestamp,
                )
                return replace(previous_pod, metadata=new_metadata)

        admitted = self.admit_pod(pod)
        # A pod with an unknown priority is not reused, so that each replica is marked as unknown.
        if admitted.key not in self._not_checked:
            self._last_admitted[controller_key] = content, admitted
        return admitted

    def admit_pod(self, pod: Pod, *, is_copy: bool = False) -> Pod:
        """Return the pod as the API server would store it, with its uid, defaults and additions.

        Set `is_copy` for a copy of an existing pod, which webhooks have changed already. If no
        PriorityClasses were read, the priority and preemption policy are copied from another pod of
        the same class.
        """
        admit = admit_copy if is_copy else admit_pod
        stored = admit(pod, self.rules, self._next_uid())
        class_name = stored.spec.priority_class_name
        is_class_known = class_name in SYSTEM_PRIORITIES or class_name in self._snapshot.all(
            PriorityClass
        )
        # Admission has settled the priority, unless the pod names a class that was not read.
        if not class_name or is_class_known or self._snapshot.was_read(PriorityClass):
            return stored
        for other_pod in self._snapshot.all(Pod).values():
            spec = other_pod.spec
            if spec.priority_class_name == class_name and spec.priority is not None:
                return stored.with_spec(
                    priority=spec.priority, preemption_policy=spec.preemption_policy
                )
        if not self._snapshot.lacks_rest_of_cluster:  # otherwise, that is the doubt `placement`
            self._not_checked[stored.key] = Unknown.NOT_READ.of("PriorityClass", class_name)
        return stored

    def admit_claim(self, claim: PersistentVolumeClaim, timestamp: str) -> PersistentVolumeClaim:
        """Return a new PersistentVolumeClaim as the API server would store it at `timestamp`."""
        uid = self._next_uid()
        metadata = replace(claim.metadata, uid=uid, creation_timestamp=timestamp)
        status = PersistentVolumeClaimStatus(phase="Pending")
        return self.rules.admit_claim(replace(claim, metadata=metadata, status=status))

    def refusal(self, pod: PodView, owner: Owner | None) -> CreationRefusal | None:
        """Return the first reason why the API server refuses a new pod; None if it is accepted.

        `owner` is the pod's controller. A refusal that is not certain lets the pod pass, and marks
        the result for its workload as unknown.
        """
        workload = self._store.workloads.get(owner) if owner is not None else None
        if workload is not None and workload.holds_one_revision:
            # Go from a ReplicaSet to its Deployment.
            workload = self._store.workloads.get(self._store.top_owner(Owner.of(workload)))
        revision_key = owner, id(workload), pod.pod.labels.get(REVISION_LABEL)
        if revision_key not in self._accepted_revisions:
            source = pod.pod if workload is None else self._source_of(pod.pod, workload)
            reporter = Owner.of(workload or pod.pod)
            for refusal in self._refusals.for_pod(pod.pod, source, reporter, self.rules):
                if refusal.is_certain:
                    return refusal
                self._not_checked[str(reporter)] = refusal.not_checked_reason
            # With several templates, one accepted pod says nothing about the other pods.
            if workload is not None and len(workload.templates) == 1:
                self._accepted_revisions[revision_key] = workload
        return None if self._use_checked_quota(pod) else self.quota_refusal(pod)

    def _use_checked_quota(self, pod: PodView) -> bool:
        """Count the pod against quota that was checked in advance for a series of equal pods.

        Return True if the pod certainly fits the quota, and False if it needs a check of its own.
        """
        previous_spec, free_slots = self._within_quota.get(pod.namespace, (None, 0))
        # The check in advance pays only once a spec repeats, so the first such pod gets its own.
        if previous_spec is not pod.pod.spec:
            free_slots = 0
        elif not free_slots and self.quota_refusal(pod, beside=_REPLICAS_PER_QUOTA_CHECK) is None:
            free_slots = _REPLICAS_PER_QUOTA_CHECK
        self._within_quota[pod.namespace] = pod.pod.spec, max(free_slots - 1, 0)
        return free_slots > 0

    def _source_of(self, pod: Pod, workload: Workload) -> Object:
        """Return the older revision that the pod is made from, or else its workload."""
        revisions = revisions_for([pod], workload, self._snapshot)
        newest_is_current = revisions and template_of_revision(revisions[0]) == workload.template
        older_revisions = revisions[1:] if newest_is_current else revisions
        return next(
            (revision for revision in older_revisions if is_of_revision(pod, revision)), workload
        )

    def quota_refusal(self, pod: PodView, beside: int = 0) -> QuotaRefusal | None:
        """Return the refusal by the first ResourceQuota that forbids the pod; None if none does.

        `beside` is the number of copies of the pod that are assumed to be created before it.
        """
        if not (quotas := self._snapshot.in_namespace(ResourceQuota, pod.namespace)):
            return None
        # A deleted pod that has stopped is removed before its controller tries again.
        stored = self._store.pods.in_namespace(pod.namespace)
        pods = [live for live in stored if not (live.terminal and live.terminating)]
        # A quota no longer charges for the resources of a finished pod, nor for those of a deleted
        # pod whose grace period is over. A pod that never stops gets there sooner or later.
        idle = {
            live.key
            for live in pods
            if live.terminal or (live.cannot_start_or_stop and live.terminating)
        }
        other_pods = [live.view for live in pods] + [pod] * beside
        return next(quota_refusals(pod, quotas.values(), other_pods, idle=idle), None)
