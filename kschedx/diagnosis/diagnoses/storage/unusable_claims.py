"""The diagnoses for a claim that is missing, being deleted, or unusable for the pod.

Each diagnosis class recognizes one problem in the `Evidence` about a pod, mostly by a *cause*: a
reason for which the pod is rejected when kschedx replays the scheduler. It then words the answer: a
`reason` for the headline, labelled `rows`, and an `outlook` on what happens if nobody acts. Its
`needs` say what the pod waits for, so that kschedx can examine the component that should provide
it.
"""

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Final, Self

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import inflect, join_names, noun_and_names
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    claims_of,
    first_cause,
    is_from_template,
    next_obstacle_rows,
    unbound_claims,
)
from kschedx.diagnosis.diagnoses.storage.classes import ClassDiagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import (
    STAYS,
    Outlook,
    controller_need,
    waiting_outlook,
)
from kschedx.diagnosis.leads.waits import finalizer_needs
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.storage import (
    SELECTED_NODE,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.new_claims import claim_limit_refusals
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import (
    QuotaRefusal,
    claims_from_templates,
    new_claim_refusals,
)
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.storage.claims import ephemeral_claims, storage_class_name, volume_of
from kschedx.model.cluster.storage.storage_classes import usable_classes
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.cluster.workloads.workload_progress import (
    CONTROLLER_MANAGER,
    waits_for_first_pod,
)
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.claims import (
    BoundVolumeMissing,
    ClaimBeingDeleted,
    ClaimCause,
    ClaimLost,
    ClaimNotFound,
    ClaimOfAnotherPod,
    EphemeralClaimPending,
    VolumeNotFound,
)
from kschedx.replay.engine.causes.room import UncountableClaim
from kschedx.rows.row import Label, Row

_CLAIM_QUOTA_RESOURCES: Final = (
    "requests.storage",
    "persistentvolumeclaims",
    "count/persistentvolumeclaims",
)
"""The resources of a ResourceQuota that every claim counts against, whatever its class."""


class ClaimMissing(ClassDiagnosis):
    """The pod mounts a PersistentVolumeClaim that does not exist in its namespace."""

    code = "claim-missing"
    helps = (
        "Create the claim, or correct its name in the pod. If a controller should create it, "
        "its events say why it does not."
    )

    creator: str
    """The controller that should create the claim; empty if people create it."""
    quota: str = ""
    """The ResourceQuota that has no room for the claim; empty if there is none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = first_cause(evidence, ClaimNotFound, EphemeralClaimPending, UncountableClaim)
        if not isinstance(cause, ClaimCause | UncountableClaim):
            return None
        if evidence.what_if.outdated is not None and not is_from_template(cause.claim, evidence):
            return None  # the pod is outdated, and its StatefulSet's current revision would fit
        creator = ""
        if isinstance(cause, EphemeralClaimPending):
            creator = CONTROLLER_MANAGER
        elif is_from_template(cause.claim, evidence):
            creator = evidence.own_workload
        quota, _ = next(_full_quotas(cause.claim, evidence), ("", ""))
        return cls(cause.claim, usable_classes(evidence.snapshot), creator, quota)

    def reason(self, evidence: Evidence) -> str:
        text = f"its claim {self.claim_name} does not exist"
        if self.quota:
            return f"{text}, and ResourceQuota {self.quota} forbids it"
        if refusal := missing_claim_limit_refusal(self.claim, evidence):
            return f"{text}, and LimitRange {refusal.object_name} forbids it"
        return text

    def shared_reason(self, evidence: Evidence) -> str:
        if self.creator:
            return "its claim has not been created"
        return f"its claim {self.claim_name} does not exist"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.quota:
            _, usage = next(_full_quotas(self.claim, evidence))
            yield Row(Label.QUOTA, usage)
        elif refusal := missing_claim_limit_refusal(self.claim, evidence):
            yield Row(Label.LIMIT, refusal.message)
        elif self.creator:
            need = controller_need(evidence)
            late = (
                f", but has not in {format_roughly(need.waited_seconds or 0)}"
                if need.is_overdue
                else ""
            )
            yield Row(Label.WHY, f"{self.creator} should create the claim from its template{late}")
        else:
            yield from self._existing_claim_rows(evidence)
        yield from next_obstacle_rows(evidence)

    def _existing_claim_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield a row on the existing claims that the pod's author may have meant."""
        claims = evidence.snapshot.all(PersistentVolumeClaim).values()
        other_namespaces = sorted(
            claim.namespace for claim in claims if claim.name == self.claim_name
        )
        if similar := self.similar_claim_name(evidence):
            yield Row(Label.FOUND, f"claim {similar}, with a similar name")
        elif other_namespaces:
            namespaces = noun_and_names("namespace", other_namespaces)
            yield Row(Label.FOUND, f"that name in {namespaces}, whose claims the pod cannot use")
        else:
            names = sorted(
                claim.name for claim in claims if claim.namespace == evidence.pod.namespace
            )
            if names:
                yield Row(Label.FOUND, f"{noun_and_names('claim', names)} in its namespace")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if self._is_refused(evidence):
            return
        if self.creator:
            yield controller_need(evidence, certain=self.is_ephemeral and evidence.has_no_events)
        elif not self.similar_claim_name(evidence):
            yield Need.of_object("claim", self.claim_name)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        is_misspelt = not self.creator and self.similar_claim_name(evidence)
        if self._is_refused(evidence) or is_misspelt or controller_need(evidence).is_overdue:
            return STAYS
        return waiting_outlook(
            f"{self.creator} creates the claim" if self.creator else "the claim exists"
        )

    def _is_refused(self, evidence: Evidence) -> bool:
        return bool(self.quota or missing_claim_limit_refusal(self.claim, evidence))

    @property
    def is_ephemeral(self) -> bool:
        """Whether the missing claim is that of a generic ephemeral volume."""
        return self.creator == CONTROLLER_MANAGER

    def similar_claim_name(self, evidence: Evidence) -> str:
        """Return the name of a claim that the pod may have misspelled, or "" if there is none."""
        mounted = dict(claims_of(evidence.pod, evidence.snapshot))
        claims = evidence.snapshot.all(PersistentVolumeClaim).items()
        unmounted_names = (
            claim.name
            for key, claim in claims
            if key not in mounted and claim.namespace == evidence.pod.namespace
        )
        return likely_intended_name(self.claim_name, unmounted_names)

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        if not (self.is_ephemeral or self.creator) and (
            similar := self.similar_claim_name(evidence)
        ):
            yield MeantValue("claimName", self.claim_name, similar)


def missing_claim_refusals(claim: str, evidence: Evidence) -> Iterator[QuotaRefusal]:
    """Yield why quotas refuse the pod's missing claims, if their size and class are known."""
    for claims in _claims_from_templates(claim, evidence):
        yield from new_claim_refusals(claims, evidence.snapshot)


def missing_claim_limit_refusal(claim: str, evidence: Evidence) -> CreationRefusal | None:
    """Return why a LimitRange refuses a missing claim of the pod; None if none is known to."""
    claims = list(chain.from_iterable(_claims_from_templates(claim, evidence)))
    return next(claim_limit_refusals(claims, evidence.snapshot), None)


def _claims_from_templates(claim: str, evidence: Evidence) -> Iterator[list[PersistentVolumeClaim]]:
    """Yield the claims that each controller creates for the pod, which lacks `claim`."""
    pod = evidence.pod
    owner = template_owner(pod, evidence.snapshot)
    if isinstance(owner, Workload) and is_from_template(claim, evidence):
        yield claims_from_templates(owner, pod.name)
    yield list(ephemeral_claims(pod))


def _full_quotas(claim: str, evidence: Evidence) -> Iterator[tuple[str, str]]:
    """Yield (name, usage in words) for each ResourceQuota that has no room for a missing claim."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    for refusal in missing_claim_refusals(claim, evidence):
        yield refusal.object_name, refusal.clause

    # A quota that is used up refuses any claim, even one of which nothing is known.
    for _, quota in sorted(snapshot.all(ResourceQuota).items()):
        if quota.namespace != pod.namespace:
            continue
        for resource in _CLAIM_QUOTA_RESOURCES:
            used = quota.status.used.get(resource)
            hard = quota.spec.hard.get(resource)
            if not used or not hard:
                continue
            if scheduler_amount(resource, used) >= scheduler_amount(resource, hard):
                yield quota.name, f"{used} of {hard} {resource} used"


class ClaimTerminating(ClaimDiagnosis):
    """The pod's claim is being deleted. It remains while pods use it, but no new pod may use it."""

    code = "claim-terminating"
    helps = (
        "A deletion cannot be undone. Save the data first, let the deletion finish, and create "
        "the claim again."
    )
    fixed_reason = "its claim {claim_name} is being deleted"
    fixed_shared_reason = "its claim is being deleted"

    users: tuple[str, ...]
    """The scheduled pods that use the claim, even finished ones, as "namespace/name"."""
    data_lost: bool
    """Whether the volume is deleted with the claim, because its reclaim policy is Delete."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = first_cause(evidence, ClaimBeingDeleted)
        if cause is None:
            return None
        users = tuple(pod.key for pod in _pods_using_claim(cause.claim, evidence))
        return cls(cause.claim, users, _loses_data(cause.claim, evidence))

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for claim in dict.fromkeys(cause.claim for cause in evidence.causes.all(ClaimBeingDeleted)):
            if users := _pods_using_claim(claim, evidence):
                names = join_names([f"{pod.key} on {pod.spec.node_name}" for pod in users])
                yield make_remark(
                    "deleted-claim-in-use",
                    f"claim {claim} exists until {names} no longer uses it",
                    evidence.snapshot.get(PersistentVolumeClaim, claim),
                    *users,
                    claim=claim,
                    data_lost=_loses_data(claim, evidence),
                )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.users:
            finished = "finished " if self.all_finished(evidence) else ""
            pods = self.user_names(evidence)
            verb = inflect(len(self.users), "keeps", "keep")
            yield Row(Label.USED_BY, f"{finished}{pods}, which {verb} the deletion from finishing")
        else:
            yield Row(Label.USED_BY, "no pod on a node")
        if self.data_lost:
            yield Row(Label.HARM, "when the claim goes, its volume is deleted and the data is lost")
        if is_from_template(self.claim, evidence):
            yield Row(Label.THEN, f"{evidence.own_workload} creates a claim with an empty volume")
        yield from next_obstacle_rows(evidence)

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return finalizer_needs(self.claim_object(evidence), evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        # A StatefulSet creates its claim again. Any other claim has to be created by a person.
        if is_from_template(self.claim, evidence):
            return waiting_outlook("the claim is gone")
        return STAYS

    def user_names(self, evidence: Evidence) -> str:
        """Describe the pods that use the claim, in words such as "pod db-0"."""
        return noun_and_names("pod", [evidence.relative_name(key) for key in self.users])

    def all_finished(self, evidence: Evidence) -> bool:
        """Return whether some pods use the claim, and all of them have succeeded or failed."""
        pods = evidence.snapshot.all(Pod)
        return bool(self.users) and all(pods[key].terminal for key in self.users)


def _pods_using_claim(claim: str, evidence: Evidence) -> list[Pod]:
    """Return the pods that block the deletion of a claim ("namespace/name").

    These are all pods that use the claim and have a node, even finished ones.
    """
    users = []
    for pod in evidence.snapshot.all(Pod).values():
        if pod.namespace != evidence.pod.namespace or not pod.spec.node_name:
            continue
        if claim in dict(claims_of(pod, evidence.snapshot)):
            users.append(pod)
    return users


def _loses_data(claim: str, evidence: Evidence) -> bool:
    """Return whether deleting a claim ("namespace/name") deletes its volume too."""
    volume = volume_of(claim, evidence.snapshot)
    return volume is not None and volume.spec.persistent_volume_reclaim_policy == "Delete"


class ForeignClaim(ClaimDiagnosis):
    """The claim for the pod's ephemeral volume exists already, but was not created for this pod."""

    code = "foreign-claim"
    helps = "Rename the pod or its volume, or remove the other claim if nobody needs its data."
    fixed_reason = "claim {claim_name} exists, but was not created for this pod"
    fixed_shared_reason = "the name for the claim of its ephemeral volume is taken"

    owner: str
    """The kind and name of the claim's controller; empty if it has none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = first_cause(evidence, ClaimOfAnotherPod)
        if cause is None:
            return None
        owner = evidence.snapshot.all(PersistentVolumeClaim)[cause.claim].metadata.controller
        return cls(cause.claim, f"{owner.kind} {owner.name}" if owner is not None else "")

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        owner = f"belongs to {self.owner}" if self.owner else "has no owner"
        yield Row(Label.NEEDS, "a claim of that name for its ephemeral volume")
        yield Row(Label.FOUND, f"the existing claim {owner}")
        yield from next_obstacle_rows(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        # A claim with an owner is garbage-collected once that is deleted, so the outlook is open.
        return None if self.owner else STAYS


class VolumeLost(ClaimDiagnosis):
    """The pod's claim is bound to a PersistentVolume that is gone or belongs to another claim."""

    code = "volume-lost"
    helps = (
        "If the disk still exists, create the PersistentVolume again. "
        "Otherwise recreate the claim, and restore its data."
    )
    fixed_reason = "its claim {claim_name} has lost its volume"
    fixed_shared_reason = "its claim has lost its volume"

    volume: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = first_cause(evidence, ClaimLost, BoundVolumeMissing, VolumeNotFound)
        if not isinstance(cause, ClaimLost | BoundVolumeMissing | VolumeNotFound):
            return None
        # An unbound claim may name a missing volume in spec.volumeName, but it has lost nothing.
        unbound = (key_of(claim) for claim in unbound_claims(evidence))
        return None if cause.claim in unbound else cls(cause.claim, cause.volume)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        found = (
            "it is no longer bound to the claim"
            if self.volume_exists(evidence)
            else "no such volume"
        )
        yield Row(Label.NEEDS, f"PersistentVolume {self.volume}")
        yield Row(Label.FOUND, found)
        yield from next_obstacle_rows(evidence)

    def volume_exists(self, evidence: Evidence) -> bool:
        """Return whether the PersistentVolume still exists."""
        return evidence.snapshot.get(PersistentVolume, self.volume) is not None


class ClaimNeedsScheduler(ClaimDiagnosis):
    """The pod bypasses the scheduler by setting nodeName, so its claim is never bound.

    A WaitForFirstConsumer claim is bound only after the scheduler has chosen a node.
    """

    code = "claim-needs-scheduler"
    helps = "Select the node with a nodeSelector on kubernetes.io/hostname instead of nodeName."
    fixed_reason = "its claim {claim_name} gets no volume, because the pod sets nodeName"
    fixed_shared_reason = "it sets nodeName, so its claim gets no volume"

    storage_class: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for claim, storage_class in _claims_awaiting_scheduler(evidence):
            # With a selected node, the provisioner goes ahead without the scheduler.
            if SELECTED_NODE not in claim.metadata.annotations and not evidence.pod.terminating:
                return cls(key_of(claim), storage_class.name)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        pod = evidence.pod
        placement = evidence.placement
        # `placement.volumes` are attached to other nodes, which already explains the wait.
        if placement is None or placement.volumes or pod.status.phase != "Pending":
            return
        unbound = list(_claims_awaiting_scheduler(evidence))
        for claim, storage_class in unbound:
            yield make_remark(
                "node-named-by-hand",
                f"claim {key_of(claim)} is not bound until the scheduler chooses a node, "
                "but the scheduler ignores this pod because its spec.nodeName was set by hand",
                pod,
                claim,
                storage_class,
                node=pod.spec.node_name,
                claim=key_of(claim),
                storage_class=storage_class.name,
            )
        if not unbound and pod.spec.node_name:
            message = "the API does not show whether volumes are attached and devices work"
            yield make_remark("kubelet-not-shown", message, pod, node=pod.spec.node_name)

    def state(self, evidence: Evidence) -> str:
        return f"cannot start on {evidence.pod.spec.node_name}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield Row(
            Label.NEEDS,
            "a node that the scheduler chooses, "
            f"as StorageClass {self.storage_class} is WaitForFirstConsumer",
        )
        yield Row(
            Label.FOUND, f"nodeName: {evidence.pod.spec.node_name}, which bypasses the scheduler"
        )


def _claims_awaiting_scheduler(
    evidence: Evidence,
) -> Iterator[tuple[PersistentVolumeClaim, StorageClass]]:
    """Yield the unbound WaitForFirstConsumer claims of a Pending pod that has a node."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    if not pod.spec.node_name or pod.status.phase != "Pending":
        return
    for _, claim in claims_of(pod, snapshot):
        if waits_for_first_pod(claim, snapshot):
            yield claim, snapshot.all(StorageClass)[storage_class_name(claim)]
