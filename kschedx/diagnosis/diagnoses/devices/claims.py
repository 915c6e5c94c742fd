"""The diagnoses for a Pending pod whose ResourceClaim is missing, invalid or not usable.

Each class recognizes one problem of Dynamic Resource Allocation among the *causes*, the typed
reasons for which the replayed scheduler rejects the pod. *Early* causes stop the pod before any
node is checked. `reason` is the clause for the answer's first sentence, and `rows` are the labelled
lines below it. `outlook` says what happens if nobody acts: `STAYS` means "It will not fix itself."
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import closest_names, nearest_first
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.decision import early_causes, rows_if_tried
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import (
    STAYS,
    Outlook,
    controller_need,
    waiting_outlook,
)
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.model.api.devices import DeviceClass, ResourceClaim, ResourceClaimTemplate
from kschedx.model.cluster.scheduling.device_claims import device_claim_name
from kschedx.model.cluster.status.needs import Need
from kschedx.replay.engine.causes import devices
from kschedx.rows.row import Label, Row


class DeviceClaimNotCreated(Diagnosis):
    """The pod's ResourceClaim has not been created from its ResourceClaimTemplate.

    Either the template does not exist, or kube-controller-manager has not created the claim yet.
    """

    code = "device-claim-not-created"
    shows_if_tried = True
    helps = "Create the template in the pod's namespace, or correct its name."

    template: str
    exists: bool | None
    """Whether the template exists; null if templates were not read."""
    similar: str
    """The template that was probably meant; empty if there is none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # A template that is known to be missing comes first.
        diagnoses = cls._recognize_all(evidence)
        return min(diagnoses, key=lambda diagnosis: diagnosis.exists is not False, default=None)

    @classmethod
    def _recognize_all(cls, evidence: Evidence) -> Iterator[Self]:
        """Yield a diagnosis for each of the pod's claims that has not been created."""
        if evidence.pod.terminating:
            return
        snapshot = evidence.snapshot
        namespace = evidence.pod.namespace
        for cause in early_causes(evidence):
            if isinstance(cause, devices.DeviceClaimPending):
                templates = snapshot.all(ResourceClaimTemplate).values()
                names = sorted(item.name for item in templates if item.namespace == namespace)
                exists = (
                    cause.template in names if snapshot.was_read(ResourceClaimTemplate) else None
                )
                similar = [] if exists else closest_names(cause.template, names, 1)
                yield cls(cause.template, exists, similar[0] if similar else "")

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        namespace = evidence.pod.namespace
        for diagnosis in cls._recognize_all(evidence):
            if diagnosis.exists is False:
                template = diagnosis.template
                hint = f"; did you mean {diagnosis.similar}?" if diagnosis.similar else ""
                message = (
                    f"ResourceClaimTemplate {template} does not exist "
                    f"in namespace {namespace}{hint}"
                )
                yield make_remark("claim-template", message, namespace=namespace, template=template)

    def reason(self, evidence: Evidence) -> str:
        if self.exists is False:
            return f"its ResourceClaimTemplate {self.template} does not exist"
        return f"its claim has not been created yet from ResourceClaimTemplate {self.template}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.similar:
            yield Row(Label.FOUND, f"{self.similar} in namespace {evidence.pod.namespace}")
        if self.exists is None:
            yield Row(Label.UNSURE, "whether the template exists: templates were not read")
        yield from rows_if_tried(evidence, "with the claim")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if self.exists is False else waiting_outlook("its claim is created")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        key = f"{evidence.pod.namespace}/{self.template}"
        if self.exists is not False:
            # The controller could act since both the pod and the template exist. If the template
            # was not read, only the pod's age counts.
            template = evidence.snapshot.get(ResourceClaimTemplate, key) or evidence.pod
            yield controller_need(evidence, template, certain=evidence.has_no_events)


class DeviceClassMissing(Diagnosis):
    """The pod's ResourceClaim names a DeviceClass that does not exist.

    The name is misspelled, or the DRA driver that brings the class is not installed.
    """

    code = "device-class-missing"
    helps = "Correct `deviceClassName` in the claim, or install the driver."
    fixed_reason = "its claim needs DeviceClass {device_class}, which does not exist"

    claim: str
    request: str
    device_class: str
    classes: tuple[str, ...]
    """The DeviceClasses that exist, the most similar first."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for cause in early_causes(evidence):
            if isinstance(cause, devices.DeviceClassNotFound):
                classes = nearest_first(cause.device_class, evidence.snapshot.all(DeviceClass))
                return cls(cause.claim, cause.request, cause.device_class, tuple(classes))
        return None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        where = f"request {self.request} of claim {evidence.relative_name(self.claim)}"
        yield Row(Label.NEEDS, f"that class for {where}")
        yield Row(Label.FOUND, join_few_names(self.classes) or "no DeviceClass at all")

    def outlook(self, evidence: Evidence) -> Outlook:
        return STAYS


class DeviceSelectorFails(Diagnosis):
    """A CEL selector in the pod's claim or its DeviceClass is invalid, or fails for a device.

    Typically the selector reads an attribute that one device lacks. An error for a single device
    aborts the whole scheduling attempt.
    """

    code = "device-selector-fails"
    helps = "Guard the attribute with `has(...)`, or correct the expression."

    claim: str
    """The claim that defines the selector; empty if a DeviceClass does."""
    device_class: str
    selector: int
    """The selector's position in its list, starting at 1."""
    device: str
    """The device that causes the error, as "driver/pool/device"; empty for an invalid selector."""
    error: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = evidence.attempt.error_cause
        if not isinstance(cause, devices.SelectorFailed):
            return None
        error = cause.error.partition("\n")[0]  # further lines mark the place in the expression
        return cls(cause.claim, cause.device_class, cause.selector + 1, cause.device, error)

    def reason(self, evidence: Evidence) -> str:
        whose = f"DeviceClass {self.device_class}" if self.device_class else "its claim"
        return f"a device selector of {whose} {'fails' if self.device else 'is not valid'}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        whose = "" if self.device_class else f" of claim {evidence.relative_name(self.claim)}"
        device = f" for device {self.device}" if self.device else ""
        text = f'selector {self.selector}{whose} fails{device} with "{self.error}"'
        yield Row(Label.WHY, text)

    def outlook(self, evidence: Evidence) -> Outlook:
        return STAYS


class DevicesOutOfReach(Diagnosis):
    """The pod's claim is already allocated, and no node that the pod may use can reach its devices.

    If no pod uses the claim, the scheduler frees its devices and tries again.
    """

    code = "devices-out-of-reach"
    helps = (
        "Wait if no pod uses the claim. Otherwise give each pod a claim of its own with a "
        "ResourceClaimTemplate."
    )
    fixed_shared_reason = "its claim has its devices on a node that it cannot use"

    claim: str
    where: tuple[str, ...]
    """The nodes that can reach the devices, by name or as node selector terms."""
    pods: tuple[str, ...]
    """The names of the pods that use the claim."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # This is empty unless all nodes that the pod may use have this cause.
        cause_by_node = evidence.common_causes(devices.DevicesElsewhere)
        cause = next(iter(cause_by_node.values()), None)
        return None if cause is None else cls(cause.claim, cause.where, cause.pods)

    def reason(self, evidence: Evidence) -> str:
        claim = evidence.relative_name(self.claim)
        where = join_few_names(self.where, "or")
        return f"its claim {claim} has its devices on {where}, which it cannot use"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.pods:
            pods = noun_and_names("pod", [evidence.relative_name(pod) for pod in self.pods])
            yield Row(Label.USED_BY, pods)

    def outlook(self, evidence: Evidence) -> Outlook:
        if self.pods:
            return waiting_outlook("no other pod uses the claim")
        return waiting_outlook("the scheduler has freed these devices, which no pod uses")


DRIVER_CAUSE_CODES: Final = (devices.PoolBlocksAll.code, devices.DeviceNotReady.code)
"""The codes of the causes that lie with the DRA driver, and not with the pod's claim."""
_TEMPORARY_CAUSE_CODES: Final = (
    *DRIVER_CAUSE_CODES,
    devices.DeviceClaimBeingDeleted.code,
    devices.LeftoverClaim.code,
    devices.MappedClaimInUse.code,
)
"""The codes of the causes that a driver, a controller or the end of another pod may remove."""


class DeviceClaimUnusable(Diagnosis):
    """A ResourceClaim of the pod does not exist, is being deleted, or cannot be used as it is.

    For example, it belongs to another pod, asks for too many devices, or needs a feature gate.
    """

    code = "device-claim-unusable"
    helps = "Create or correct the claim that the answer names."

    claim: str
    cause: str
    """The code of the cause, such as "device-claim-not-found"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        cause = _unusable_claim_cause(evidence)
        return None if cause is None else cls(cause.claim, cause.code)

    def reason(self, evidence: Evidence) -> str:
        cause = _unusable_claim_cause(evidence)
        assert cause is not None
        return cause.describe(f"ResourceClaim {evidence.relative_name(self.claim)}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return None if self.cause in _TEMPORARY_CAUSE_CODES else STAYS


def _unusable_claim_cause(evidence: Evidence) -> devices.DeviceClaimCause | None:
    """Return the problem of a claim that keeps the pod Pending; None if there is none.

    It can be the first early cause, the scheduler's error, or the cause on all usable nodes.
    """
    if evidence.attempt.best_nodes:  # the pod fits a node
        return None
    node_causes = evidence.common_causes(devices.DeviceClaimCause).values()
    # DevicesElsewhere has a diagnosis of its own, `DevicesOutOfReach`.
    on_nodes = (cause for cause in node_causes if not isinstance(cause, devices.DevicesElsewhere))
    causes = (*early_causes(evidence)[:1], evidence.attempt.error_cause, *on_nodes)
    return next((cause for cause in causes if isinstance(cause, devices.DeviceClaimCause)), None)


_MAX_PODS_PER_CLAIM: Final = 256
"""The maximum number of pods that can use one claim. Upstream: ResourceClaimReservedForMaxSize."""


class DeviceClaimFull(Diagnosis):
    """The pod fits, but shares a ResourceClaim that 256 pods already use, which is the maximum.

    The scheduler does not check this limit, so the binding fails again and again.
    """

    code = "device-claim-full"
    helps = "Spread the pods over several claims."

    claim: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        full = _full_claims(evidence) if evidence.attempt.best_nodes else {}
        return cls(next(iter(full))) if full else None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        for key, claim in _full_claims(evidence).items():
            users = len(claim.status.reserved_for)
            message = f"claim {key} is used by {users} pods, the maximum: binding will fail"
            yield make_remark("device-claim-full", message, claim, claim=key, pod_count=users)

    def reason(self, evidence: Evidence) -> str:
        claim = evidence.relative_name(self.claim)
        return f"its claim {claim} is already used by {_MAX_PODS_PER_CLAIM} pods, the maximum"

    def outlook(self, evidence: Evidence) -> Outlook:
        return waiting_outlook("one of these pods ends")


def _full_claims(evidence: Evidence) -> dict[str, ResourceClaim]:
    """Return the pod's claims that are reserved for the maximum number of other pods, by key."""
    pod = evidence.pod
    if evidence.placement is not None or pod.terminating:
        return {}  # the pod no longer waits for a node
    full_claims = {}
    for entry in pod.spec.resource_claims:
        key = f"{pod.namespace}/{device_claim_name(pod, entry)}"
        claim = evidence.snapshot.get(ResourceClaim, key)
        if claim is None:
            continue
        user_uids = [user.uid for user in claim.status.reserved_for]
        if len(user_uids) >= _MAX_PODS_PER_CLAIM and pod.metadata.uid not in user_uids:
            full_claims[key] = claim
    return full_claims
