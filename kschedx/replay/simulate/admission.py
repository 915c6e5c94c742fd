"""SimulatedAdmission: the API server's admission of the objects that a simulation creates.

New pods and claims get UIDs and defaults. The reasons to refuse a pod come from
`model/cluster/pod_creation.py`, `model/cluster/quotas.py` and `replay/simulate/refusals.py`.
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
from kschedx.model.cluster.mutations.new_pod import admit_copy, admit_pod, next_pod_of
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.quotas import QuotaRefusal, quota_refusals
from kschedx.model.cluster.revisions import is_of_revision, revisions_of, template_of_revision
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX, InitialState
from kschedx.replay.simulate.store import ObjectStore

_REPLICAS_PER_SUM: Final = 16


class SimulatedAdmission:
    """The API server's admission step in a simulation."""

    def __init__(
        self,
        initial: InitialState,
        plane: ControlPlane,
        store: ObjectStore,
        not_checked: dict[str, str],
    ) -> None:
        """`not_checked` gets the reason if a new pod's priority or admission is unknown."""
        self._server = plane.server
        self._refusals = plane.refusals
        self._serial = initial.last_serial
        self._initial = initial
        self._store = store
        self._not_checked = not_checked
        self.follow(initial.snapshot)

    def follow(self, snapshot: Snapshot) -> None:
        """Admit by the quotas, LimitRanges and classes of this snapshot from now on."""
        self._snapshot = snapshot
        self.rules = Admission(snapshot, self._server)
        self._next_pod_of = cached_for_last(partial(next_pod_of, admission=self.rules))
        self._accepted: dict[object, Workload] = {}
        """The workloads with a revision whose pods are accepted, by that revision."""
        self._admitted = self._initial.admitted if snapshot is self._initial.snapshot else {}
        self._within_quota: dict[str, tuple[PodSpec, int]] = {}
        """For each namespace, the spec of its last new pod, and how many more certainly fit."""

    def next_serial(self) -> int:
        self._serial += 1
        return self._serial

    def _next_uid(self) -> str:
        return f"{SIMULATED_UID_PREFIX}{self.next_serial()}"

    def next_pod_of(self, item: Object) -> Pod:
        """Return the pod that a workload would create next, without creating it."""
        return self._next_pod_of(item)

    def admit_replica(self, pod: Pod) -> Pod:
        """Like `admit_pod`. The replicas of a template differ only in their names and ages."""
        metadata = pod.metadata
        made_from = pod.spec, replace(metadata, name="", creation_timestamp=None)
        owner = pod.namespace, metadata.owner_references[0].name
        known = self._admitted.get(owner)
        if known is None or known[0] != made_from:
            stored = self.admit_pod(pod)
            if stored.key not in self._not_checked:
                self._admitted[owner] = made_from, stored
            return stored
        name = metadata.name
        time = metadata.creation_timestamp
        uid = self._next_uid()
        metadata = replace(known[1].metadata, name=name, uid=uid, creation_timestamp=time)
        return replace(known[1], metadata=metadata)

    def admit_pod(self, pod: Pod, *, is_copy: bool = False) -> Pod:
        """Return the pod as the API server would store it, with its uid, defaults and additions.

        If no PriorityClasses were read, the priority and preemption policy are copied from another
        pod of its class.
        """
        admit = admit_copy if is_copy else admit_pod
        stored = admit(pod, self.rules, self._next_uid())
        name = stored.spec.priority_class_name
        is_known = name in SYSTEM_PRIORITIES or name in self._snapshot.all(PriorityClass)
        if not name or is_known or self._snapshot.read(PriorityClass):
            return stored
        for other in self._snapshot.all(Pod).values():
            spec = other.spec
            if spec.priority_class_name == name and spec.priority is not None:
                return stored.with_spec(
                    priority=spec.priority, preemption_policy=spec.preemption_policy
                )
        self._not_checked[stored.key] = Unknown.NOT_READ.of("PriorityClass", name)
        return stored

    def admit_claim(self, claim: PersistentVolumeClaim, timestamp: str) -> PersistentVolumeClaim:
        """Return a new PersistentVolumeClaim as the API server would store it at `timestamp`."""
        uid = self._next_uid()
        metadata = replace(claim.metadata, uid=uid, creation_timestamp=timestamp)
        status = PersistentVolumeClaimStatus(phase="Pending")
        return self.rules.claim(replace(claim, metadata=metadata, status=status))

    def refusal(self, pod: PodView, owner: Owner | None) -> CreationRefusal | None:
        """Return the first reason why the API server refuses a new pod, if there is one."""
        item = self._store.workloads.get(owner) if owner is not None else None
        if item is not None and item.holds_one_revision:
            item = self._store.workloads.get(self._store.top_owner(Owner.of(item)))
        revision = owner, id(item), pod.pod.labels.get(REVISION_LABEL)
        if revision not in self._accepted:
            source = pod.pod if item is None else self._source_of(pod.pod, item)
            reporter = Owner.of(item or pod.pod)
            for refusal in self._refusals.of_pod(pod.pod, source, reporter, self.rules):
                if refusal.is_certain:
                    return refusal
                self._not_checked[str(reporter)] = refusal.doubt
            if item is not None and len(item.templates) == 1:
                self._accepted[revision] = item
        return None if self._has_quota_left(pod) else self.quota_refusal(pod)

    def _has_quota_left(self, pod: PodView) -> bool:
        """Return whether an earlier sum of the namespace's pods has left room for this replica."""
        spec, left = self._within_quota.get(pod.namespace, (None, 0))
        if spec is not pod.pod.spec:
            left = 0
        elif not left and self.quota_refusal(pod, beside=_REPLICAS_PER_SUM) is None:
            left = _REPLICAS_PER_SUM
        self._within_quota[pod.namespace] = pod.pod.spec, max(left - 1, 0)
        return left > 0

    def _source_of(self, pod: Pod, item: Workload) -> Object:
        """Return the older revision that the pod is made from, or else its workload."""
        revisions = revisions_of(item, self._snapshot)
        is_newest = revisions and template_of_revision(revisions[0]) == item.template
        older = revisions[1:] if is_newest else revisions
        return next((revision for revision in older if is_of_revision(pod, revision)), item)

    def quota_refusal(self, pod: PodView, beside: int = 0) -> QuotaRefusal | None:
        """Return the first quota that forbids the pod, after `beside` more like it."""
        if not (quotas := self._snapshot.in_namespace(ResourceQuota, pod.namespace)):
            return None
        # A deleted pod that has stopped is removed before its controller tries again.
        stored = self._store.pods.in_namespace(pod.namespace)
        pods = [live for live in stored if not (live.terminal and live.terminating)]
        # A pod that never stops is overdue sooner or later.
        idle = {live.key for live in pods if live.terminal or (live.stuck and live.terminating)}
        others = [live.view for live in pods] + [pod] * beside
        return next(quota_refusals(pod, quotas.values(), others, idle=idle), None)
