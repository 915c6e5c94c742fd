"""The diagnoses for a pod whose claim waits for a provisioner to create its volume.

The provisioner may report a failure, may not be installed, or may not have finished yet. Each
diagnosis class recognizes one of these cases in the `Evidence` about a pod, and words the answer.
Its `needs` say what the pod waits for, so that kschedx can go on to examine the component that
should provide it, such as the driver's own pods.

`evidence.attempt` is the scheduler's replayed attempt. Its `traces` has the nodes that it checked,
`feasible_nodes` those that the pod fits, and `best_nodes` the best of these. A *static*
StorageClass has no provisioner.
"""

import re
from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name, nearest_first
from kschedx.base.words import noun_and_names
from kschedx.diagnosis.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.diagnoses.scheduler.decision import recorded_origin
from kschedx.diagnosis.diagnoses.storage.claims import (
    ClaimDiagnosis,
    claims_of,
    next_obstacle_rows,
    unbound_claims,
    volume_needs_row,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import SelectorError
from kschedx.model.api.storage import (
    PROVISIONED_BY,
    SELECTED_NODE,
    CSIDriver,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.scheduling.placement import BETA_ZONE, ZONE
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.storage.claims import VolumeMatcher, storage_class_name
from kschedx.model.cluster.storage.storage_classes import (
    driver_of,
    is_static,
    lacks_driver,
)
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.scheduler_advice import PRE_BIND_REASON
from kschedx.model.ecosystem.start_failures import PERMANENT_ERRORS
from kschedx.model.ecosystem.storage_drivers import MIGRATED_PROVISIONERS
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.rows.row import Label, Row


def recorded_binding_failure(pod: Pod) -> str:
    """Return the pod's scheduler message if it says that binding a volume failed; otherwise ""."""
    condition = pod.condition("PodScheduled")
    return condition.message if condition and re.search(PRE_BIND_REASON, condition.message) else ""


class AwaitedClaim(Record):
    """An unbound claim whose volume a provisioner has to create."""

    claim: PersistentVolumeClaim
    storage_class: StorageClass
    driver: str
    node: str
    """The node that is, or would be, chosen for the pod; empty if the class binds immediately."""
    requested: bool
    """Whether the provisioner has been asked for the volume."""

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield rows on what the claim needs, and on what the scheduler does in the meantime."""
        yield volume_needs_row(self.claim)
        yield Row(Label.NEEDS, f"the provisioner {self.driver}", is_detail=True)
        if not self.node:
            yield from next_obstacle_rows(evidence)
        elif self.node in evidence.attempt.feasible_nodes:
            yield Row(Label.NODES, f"the pod fits {self.node}, once it has the volume")
        if recorded_binding_failure(evidence.pod):
            text = "the scheduler has waited for the volume in vain, and tries again"
            yield Row(Label.REPORTED, text, source=recorded_origin(evidence), is_detail=True)


def awaited_claims(evidence: Evidence) -> Iterator[AwaitedClaim]:
    """Yield the pod's unbound claims whose volumes a provisioner has to create."""
    attempt = evidence.attempt
    snapshot = evidence.snapshot
    if not attempt.traces and attempt.prefilter_rejection is None:
        return  # the scheduler has neither checked a node nor rejected the pod beforehand
    immediate_claims = unbound_claims(evidence)
    for _, claim in claims_of(evidence.pod, snapshot):
        storage_class = snapshot.get(StorageClass, storage_class_name(claim))
        if claim.spec.volume_name or storage_class is None or is_static(storage_class):
            continue
        driver = driver_of(storage_class, snapshot)
        selected_node = claim.metadata.annotations.get(SELECTED_NODE, "")
        if selected_node and attempt.traces:
            # With WaitForFirstConsumer, this annotation tells the provisioner to begin.
            yield AwaitedClaim(claim, storage_class, driver, selected_node, requested=True)
        elif claim in immediate_claims and not bindable_volume_name(claim, snapshot):
            # With Immediate binding, the provisioner begins as soon as the claim exists.
            yield AwaitedClaim(claim, storage_class, driver, "", requested=True)
        elif attempt.best_nodes and not bindable_volume_name(claim, snapshot):
            # No node is selected now. Only a recorded failure shows an earlier request.
            requested = bool(recorded_binding_failure(evidence.pod))
            yield AwaitedClaim(claim, storage_class, driver, attempt.best_nodes[0], requested)


def _awaited_claim(key: str, evidence: Evidence) -> AwaitedClaim:
    """Return the awaited claim with the key "namespace/name", which must be among them."""
    return next(awaited for awaited in awaited_claims(evidence) if key_of(awaited.claim) == key)


def bindable_volume_name(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
    """Return the name of an existing volume that the claim could bind to, or else ""."""
    try:
        finder = VolumeMatcher(snapshot.all(PersistentVolume).values(), Release().minor)
        volume = finder.matching_volumes(claim).volume_for_any_node(())
    except SelectorError:
        return ""
    return volume.name if volume is not None else ""


def driver_need(driver: str, evidence: Evidence) -> Need:
    """Return the need for a CSI driver on the nodes that fit the pod, or else on all nodes."""
    return Need(
        NeedKind.MOUNT, driver, tuple(evidence.attempt.feasible_nodes or evidence.cluster.nodes)
    )


def is_driver_installed(driver: str, evidence: Evidence) -> bool:
    """Return whether the cluster has the CSIDriver object or a workload of the driver."""
    # The driver's node plugin meets the first need, and its provisioner the second.
    needs = (driver_need(driver, evidence), Need(NeedKind.VOLUME, driver))
    if evidence.snapshot.get(CSIDriver, driver) is not None:
        return True
    # POSSIBLE is the lowest certainty, which an actor also has if no workload was found.
    return any(evidence.find_actor(need).certainty is not Certainty.POSSIBLE for need in needs)


class ProvisioningFailed(ClaimDiagnosis):
    """The claim's events, or the scheduler's message, report that creating its volume failed."""

    code = "provisioning-failed"
    helps = (
        "Correct what the claim's events report. Missing permissions of the provisioner, a quota "
        "and an unsupported access mode are common."
    )

    driver: str
    """The provisioner; empty if the claim's StorageClass is not in the snapshot."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        snapshot = evidence.snapshot
        if evidence.situation is Situation.NOT_CHECKED:
            # The replay does not tell which claims the pod waits for, so look at all of them.
            claims = [claim for _, claim in claims_of(evidence.pod, snapshot)]
        else:
            claims = [awaited.claim for awaited in awaited_claims(evidence)]
        scheduler_message = recorded_binding_failure(evidence.pod)
        for claim in claims:
            gave_up = f'provisioning failed for PVC "{claim.name}"' in scheduler_message
            if not claim.spec.volume_name and (gave_up or provisioning_failure(claim, evidence)):
                storage_class = snapshot.get(StorageClass, storage_class_name(claim))
                driver = driver_of(storage_class, snapshot) if storage_class else ""
                return cls(key_of(claim), driver)
        return None

    def reason(self, evidence: Evidence) -> str:
        failure = provisioning_failure(self.claim_object(evidence), evidence)
        if zone := zone_without_node(failure, evidence):
            return f"its claim {self.claim_name} needs a volume in zone {zone}, which has no node"
        quotation = f' ("{failure.short_excerpt}")' if failure and failure.short_excerpt else ""
        provisioner = f"the provisioner {self.driver}" if self.driver else "Kubernetes"
        return (
            f"{provisioner} fails to create the volume for its claim {self.claim_name}{quotation}"
        )

    def origin(self, evidence: Evidence) -> Origin | None:
        failure = provisioning_failure(self.claim_object(evidence), evidence)
        return failure.source if failure else recorded_origin(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        return f"{self.driver or 'Kubernetes'} fails to create its volume"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if failure := provisioning_failure(self.claim_object(evidence), evidence):
            yield Row.of(Label.REPORTED, failure.summary(evidence.cluster.calendar))
        else:
            yield Row(
                Label.REPORTED,
                "the provisioner has given up on the node that the scheduler chose",
                source=recorded_origin(evidence),
            )
        for awaited in awaited_claims(evidence):
            if key_of(awaited.claim) == self.claim:
                yield from awaited.rows(evidence)
        if empty_zone := zone_without_node(failure, evidence):
            other_zones = nearest_first(empty_zone, zones_with_nodes(evidence))
            if other_zones:
                yield Row(Label.FOUND, f"nodes in {noun_and_names('zone', other_zones)}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        failure = provisioning_failure(self.claim_object(evidence), evidence)
        if failure is None or failure.is_stale(evidence.cluster.calendar):
            return None
        is_permanent = failure.meaning in PERMANENT_ERRORS or zone_without_node(failure, evidence)
        return STAYS if is_permanent else None

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return [Need(NeedKind.VOLUME, self.driver)] if self.driver else []


def zones_with_nodes(evidence: Evidence) -> set[str]:
    """Return the zones in which the cluster has nodes."""
    return label_values(ZONE, evidence) | label_values(BETA_ZONE, evidence)


def zone_without_node(failure: ReportedMessage | None, evidence: Evidence) -> str:
    """Return the zone in which the provisioner has found no node, according to `failure`.

    Return "" if the failure names no such zone, or if the zone has a node by now.
    """
    phrase = failure.find_phrase(Meaning.NO_NODE_IN_ZONE) if failure else None
    zone = phrase.object_names[0] if phrase and phrase.object_names else ""
    return "" if zone in zones_with_nodes(evidence) else zone


def provisioning_failure(
    claim: PersistentVolumeClaim, evidence: Evidence
) -> ReportedMessage | None:
    """Return the event on the claim's last provisioning failure.

    Return None if there is no such event, if provisioning has succeeded since, or if the event is
    about a missing StorageClass and other diagnoses can explain that.
    """
    snapshot = evidence.snapshot
    event = latest_event(snapshot, claim, "ProvisioningFailed", "ProvisioningSucceeded")
    if event is None and not storage_class_name(claim):
        event = latest_event(snapshot, claim, "FailedBinding")
    if event is None or event.reason == "ProvisioningSucceeded":
        return None
    is_about_class = event.meaning in (Meaning.MISSING_CLASS, Meaning.NO_CLASS)
    # Without a class, no provisioner is involved. classes.py explains that if the classes were
    # read, and shown_claims.py if the input is pasted text, which has unknown fields.
    if is_about_class and (snapshot.was_read(StorageClass) or snapshot.coverage.has_excerpts):
        return None
    return event


class ProvisionerAbsent(ClaimDiagnosis):
    """The pod's claim waits for a CSI driver that no node has registered.

    The scheduler does not check this. A class with an in-tree provisioner, such as
    kubernetes.io/aws-ebs, needs the CSI driver too.
    """

    code = "provisioner-absent"
    helps = "Install the driver, or recreate the claim with a class whose driver runs."
    fixed_reason = "its claim {claim_name} needs the storage driver {driver}, which no node has"
    fixed_shared_reason = "its claim needs the storage driver {driver}, which no node has"

    storage_class: str
    driver: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for awaited in awaited_claims(evidence):
            # This event comes from the provisioner itself, so it shows that there is one.
            start_event = latest_event(evidence.snapshot, awaited.claim, "Provisioning")
            if start_event is None and lacks_driver(awaited.storage_class, evidence.snapshot):
                return cls(key_of(awaited.claim), awaited.storage_class.name, awaited.driver)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        snapshot = evidence.snapshot
        for key, claim in claims_of(evidence.pod, snapshot):
            storage_class = snapshot.get(StorageClass, storage_class_name(claim))
            if (
                not claim.spec.volume_name
                and storage_class
                and lacks_driver(storage_class, snapshot)
            ):
                driver = driver_of(storage_class, snapshot)
                yield make_remark(
                    "provisioner-not-registered",
                    (
                        f"no CSINode lists {driver}, "
                        f"which creates the volumes of StorageClass {storage_class.name}"
                    ),
                    claim,
                    storage_class,
                    claim=key,
                    storage_class=storage_class.name,
                    driver=driver,
                )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from _awaited_claim(self.claim, evidence).rows(evidence)
        drivers = nearest_first(self.driver, _registered_drivers(evidence.snapshot))
        found = f"only the {noun_and_names('driver', drivers)}" if drivers else "no CSI driver"
        yield Row(Label.FOUND, f"{found} on the nodes")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        may_start = is_driver_installed(self.driver, evidence) and not self.meant_provisioner(
            evidence
        )
        return waiting_outlook("the driver runs") if may_start else STAYS

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        if self.meant_provisioner(evidence):
            return ()
        return driver_need(self.driver, evidence), Need(NeedKind.VOLUME, self.driver)

    def meant_provisioner(self, evidence: Evidence) -> str:
        """Return the provisioner whose name the claim's class probably misspells, or ""."""
        return _find_intended_provisioner(self.storage_class, evidence.snapshot)


def _registered_drivers(snapshot: Snapshot) -> set[str]:
    """Return the names of the CSI drivers that any node has registered."""
    return {driver.name for node in snapshot.all(CSINode).values() for driver in node.spec.drivers}


def _find_intended_provisioner(storage_class: str, snapshot: Snapshot) -> str:
    """Return the provisioner whose name the StorageClass probably misspells.

    Return "" if the name in the class is a known provisioner, or if no known one is similar.
    """
    name = snapshot.all(StorageClass)[storage_class].provisioner
    volumes = snapshot.all(PersistentVolume)
    known = _registered_drivers(snapshot)
    known |= {volume.metadata.annotations.get(PROVISIONED_BY, "") for volume in volumes.values()}
    if name in known or name in MIGRATED_PROVISIONERS or snapshot.get(CSIDriver, name) is not None:
        return ""
    similar_name = likely_intended_name(name, known)
    # The first word names the product, so efs.csi.aws.com is no misspelling of ebs.csi.aws.com.
    product = name.partition(".")[0]
    similar_product = similar_name.partition(".")[0]
    if product == similar_product or likely_intended_name(product, [similar_product]):
        return similar_name
    return ""


_REMINDER_SECONDS: Final = 15
"""The interval at which Kubernetes repeats the event ExternalProvisioning."""
_BIND_TIMEOUT_SECONDS: Final = 600
"""The scheduler's default for bindTimeoutSeconds, after which it records a failure."""


class VolumeNotCreated(ClaimDiagnosis):
    """The provisioner was asked for the volume of the pod's claim, and has not created it yet."""

    code = "volume-not-created"
    helps = (
        "This normally takes less than a minute. If it lasts, check that the provisioner's "
        "controller runs, and read its log."
    )
    fixed_shared_reason = "its claim waits for {driver} to create a volume"

    storage_class: str
    driver: str
    overdue: bool
    """Whether the claim has waited longer than a working provisioner normally needs."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for awaited in awaited_claims(evidence):
            # If the pod no longer fits the selected node, a volume there would not help. The node
            # is "" for a class that binds immediately.
            if awaited.requested and awaited.node in ("", *evidence.attempt.feasible_nodes):
                key = key_of(awaited.claim)
                overdue = _volume_need(awaited, evidence).is_overdue
                return cls(key, awaited.storage_class.name, awaited.driver, overdue)
        return None

    def reason(self, evidence: Evidence) -> str:
        volume = f"the volume for its claim {self.claim_name}"
        text = f"the provisioner {self.driver} has not created {volume}"
        return text if self.overdue else f"{text} yet"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        awaited = _awaited_claim(self.claim, evidence)
        yield from awaited.rows(evidence)
        if intended := self.meant_provisioner(evidence):
            yield Row(Label.FOUND, f"the provisioner {intended}, which has created other volumes")
        if event := latest_event(evidence.snapshot, awaited.claim, "Provisioning"):
            yield Row(
                Label.REPORTED,
                "the provisioner has started, with no error so far",
                source=event.source,
            )

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if not self.meant_provisioner(evidence):
            yield _volume_need(_awaited_claim(self.claim, evidence), evidence)

    def meant_provisioner(self, evidence: Evidence) -> str:
        """Return the provisioner whose name the claim's class probably misspells, or "".

        A misspelling is suspected only if the volume is overdue and no provisioner has begun.
        """
        has_begun = latest_event(evidence.snapshot, self.claim_object(evidence), "Provisioning")
        if has_begun or not self.overdue:
            return ""
        return _find_intended_provisioner(self.storage_class, evidence.snapshot)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.overdue:
            return None
        return waiting_outlook("the volume is created, which normally takes less than a minute")


def _volume_need(awaited: AwaitedClaim, evidence: Evidence) -> Need:
    """Return the need for the claim's volume, with a lower bound on how long it has been unmet.

    Nothing records when the provisioner was asked, so this takes the longest of several estimates.
    """
    claim = awaited.claim
    waited_seconds = 0
    reminder = latest_event(evidence.snapshot, claim, "ExternalProvisioning")
    if reminder is not None:
        waited_seconds = reminder.occurrence_count * _REMINDER_SECONDS
        waited_seconds += evidence.seconds_since(reminder.seen_at) or 0
    # Without this condition, the scheduler's first attempt chose the node. So the wait began as
    # soon as both the pod and the claim existed.
    if evidence.pod.condition("PodScheduled") is None:
        waited_seconds = max(waited_seconds, evidence.seconds_together_with([claim]) or 0)
    if recorded_binding_failure(evidence.pod):
        waited_seconds = max(waited_seconds, _BIND_TIMEOUT_SECONDS)
    if not awaited.node:  # the class binds immediately, so the wait began with the claim
        claim_age = evidence.seconds_since(claim.metadata.creation_timestamp)
        waited_seconds = max(waited_seconds, claim_age or 0)
    return Need(NeedKind.VOLUME, awaited.driver, waited_seconds=waited_seconds)
