"""The diagnoses for a claim that waits for its provisioner."""

import re
from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name, nearest_first
from kschedx.base.words import noun_and_names
from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import label_values
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import recorded_origin
from kschedx.diagnosis.explain.diagnoses.storage.claims import (
    ClaimDiagnosis,
    claims_of,
    next_obstacle_rows,
    unbound_claims,
    volume_needs_row,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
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
from kschedx.model.cluster.claims import MatchFinder, storage_class_name
from kschedx.model.cluster.events import Reported, latest_event
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.placement import BETA_ZONE, ZONE
from kschedx.model.cluster.statements import Origin
from kschedx.model.cluster.storage_classes import (
    driver_of,
    is_absent,
    is_static,
)
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.scheduler_advice import PRE_BIND_REASON
from kschedx.model.ecosystem.start_failures import LASTING
from kschedx.model.ecosystem.storage_drivers import MIGRATED
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def recorded_timeout(pod: Pod) -> str:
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
        """Yield what the claim needs, and what the scheduler does while it has no volume."""
        yield volume_needs_row(self.claim)
        yield Row(Label.NEEDS, f"the provisioner {self.driver}", is_detail=True)
        if not self.node:
            yield from next_obstacle_rows(evidence)
        elif self.node in evidence.attempt.feasible:
            yield Row(Label.NODES, f"the pod fits {self.node}, once it has the volume")
        if recorded_timeout(evidence.pod):
            text = "the scheduler has waited for the volume in vain, and tries again"
            yield Row(Label.REPORTED, text, source=recorded_origin(evidence), is_detail=True)


def awaited_claims(evidence: Evidence) -> Iterator[AwaitedClaim]:
    """Yield the pod's unbound claims whose volumes a provisioner has to create."""
    attempt = evidence.attempt
    snapshot = evidence.snapshot
    if not attempt.traces and attempt.prefilter is None:
        return
    immediate = unbound_claims(evidence)
    for _, claim in claims_of(evidence.pod, snapshot):
        storage_class = snapshot.get(StorageClass, storage_class_name(claim))
        if claim.spec.volume_name or storage_class is None or is_static(storage_class):
            continue
        driver = driver_of(storage_class, snapshot)
        selected = claim.metadata.annotations.get(SELECTED_NODE, "")
        if selected and attempt.traces:
            yield AwaitedClaim(claim, storage_class, driver, selected, requested=True)
        elif claim in immediate and not free_volume(claim, snapshot):
            yield AwaitedClaim(claim, storage_class, driver, "", requested=True)
        elif attempt.winners and not free_volume(claim, snapshot):
            requested = bool(recorded_timeout(evidence.pod))
            yield AwaitedClaim(claim, storage_class, driver, attempt.winners[0], requested)


def _awaited_claim(key: str, evidence: Evidence) -> AwaitedClaim:
    return next(each for each in awaited_claims(evidence) if key_of(each.claim) == key)


def free_volume(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
    """Return the name of an existing volume that the claim could bind to, or else ""."""
    try:
        finder = MatchFinder(snapshot.all(PersistentVolume).values(), Release().minor)
        found = finder.matches(claim).volume_for_any_node(())
    except SelectorError:
        return ""
    return found.name if found is not None else ""


def driver_on_nodes(driver: str, evidence: Evidence) -> Need:
    """Return the need for a CSI driver that no node has registered."""
    return Need(NeedKind.MOUNT, driver, tuple(evidence.attempt.feasible or evidence.cluster.nodes))


def is_installed(driver: str, evidence: Evidence) -> bool:
    """Return whether the cluster has the CSIDriver object or a workload of the driver."""
    needs = (driver_on_nodes(driver, evidence), Need(NeedKind.VOLUME, driver))
    found = (evidence.actor(need).certainty is not Certainty.POSSIBLE for need in needs)
    return evidence.snapshot.get(CSIDriver, driver) is not None or any(found)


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
            claims = [claim for _, claim in claims_of(evidence.pod, snapshot)]
        else:
            claims = [awaited.claim for awaited in awaited_claims(evidence)]
        recorded = recorded_timeout(evidence.pod)
        for claim in claims:
            gave_up = f'provisioning failed for PVC "{claim.name}"' in recorded
            if not claim.spec.volume_name and (gave_up or provisioning_failure(claim, evidence)):
                storage_class = snapshot.get(StorageClass, storage_class_name(claim))
                driver = driver_of(storage_class, snapshot) if storage_class else ""
                return cls(key_of(claim), driver)
        return None

    def reason(self, evidence: Evidence) -> str:
        failure = provisioning_failure(self.item(evidence), evidence)
        if zone := zone_without_node(failure, evidence):
            return f"its claim {self.name} needs a volume in zone {zone}, which has no node"
        words = f' ("{failure.gist}")' if failure and failure.gist else ""
        who = f"the provisioner {self.driver}" if self.driver else "Kubernetes"
        return f"{who} fails to create the volume for its claim {self.name}{words}"

    def origin(self, evidence: Evidence) -> Origin | None:
        failure = provisioning_failure(self.item(evidence), evidence)
        return failure.source if failure else recorded_origin(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        return f"{self.driver or 'Kubernetes'} fails to create its volume"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if failure := provisioning_failure(self.item(evidence), evidence):
            yield Row.of(Label.REPORTED, failure.summary(evidence.cluster.calendar))
        else:
            gave_up = "the provisioner has given up on the node that the scheduler chose"
            yield Row(Label.REPORTED, gave_up, source=recorded_origin(evidence))
        for awaited in awaited_claims(evidence):
            if key_of(awaited.claim) == self.claim:
                yield from awaited.rows(evidence)
        zone = zone_without_node(failure, evidence)
        if zones := nearest_first(zone, zones_with_nodes(evidence)) if zone else []:
            yield Row(Label.FOUND, f"nodes in {noun_and_names('zone', zones)}")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        failure = provisioning_failure(self.item(evidence), evidence)
        if failure is None or failure.is_stale(evidence.cluster.calendar):
            return None
        lasts = failure.meaning in LASTING or zone_without_node(failure, evidence)
        return STAYS if lasts else None

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        return [Need(NeedKind.VOLUME, self.driver)] if self.driver else []


def zones_with_nodes(evidence: Evidence) -> set[str]:
    """Return the zones in which the cluster has nodes."""
    return label_values(ZONE, evidence) | label_values(BETA_ZONE, evidence)


def zone_without_node(failure: Reported | None, evidence: Evidence) -> str:
    """Return the zone in which the provisioner has found no node, if it still has none."""
    phrase = failure.phrase(Meaning.NO_NODE_IN_ZONE) if failure else None
    zone = "".join(phrase.names[:1]) if phrase else ""
    return "" if zone in zones_with_nodes(evidence) else zone


def provisioning_failure(claim: PersistentVolumeClaim, evidence: Evidence) -> Reported | None:
    """Return the event on the claim's last provisioning failure; None if it is outdated."""
    snapshot = evidence.snapshot
    event = latest_event(snapshot, claim, "ProvisioningFailed", "ProvisioningSucceeded")
    if event is None and not storage_class_name(claim):
        event = latest_event(snapshot, claim, "FailedBinding")
    if event is None or event.reason == "ProvisioningSucceeded":
        return None
    about_class = event.meaning in (Meaning.MISSING_CLASS, Meaning.NO_CLASS)
    # Without a class nothing is provisioned. A text gets its answer from `shown_claims`.
    return None if about_class and (snapshot.read(StorageClass) or snapshot.unknown) else event


class ProvisionerAbsent(ClaimDiagnosis):
    """The pod's claim waits for a CSI driver that no node has registered.

    The scheduler does not check this. A class with an in-tree provisioner, such as
    kubernetes.io/aws-ebs, needs the CSI driver too.
    """

    code = "provisioner-absent"
    helps = "Install the driver, or recreate the claim with a class whose driver runs."
    fixed_reason = "its claim {name} needs the storage driver {driver}, which no node has"
    fixed_shared_reason = "its claim needs the storage driver {driver}, which no node has"

    storage_class: str
    driver: str

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for awaited in awaited_claims(evidence):
            at_work = latest_event(evidence.snapshot, awaited.claim, "Provisioning")
            if at_work is None and is_absent(awaited.storage_class, evidence.snapshot):
                return cls(key_of(awaited.claim), awaited.storage_class.name, awaited.driver)
        return None

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        snapshot = evidence.snapshot
        for key, claim in claims_of(evidence.pod, snapshot):
            storage_class = snapshot.get(StorageClass, storage_class_name(claim))
            if not claim.spec.volume_name and storage_class and is_absent(storage_class, snapshot):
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
        nodes = evidence.snapshot.all(CSINode).values()
        drivers = nearest_first(self.driver, {d.name for node in nodes for d in node.spec.drivers})
        found = f"only the {noun_and_names('driver', drivers)}" if drivers else "no CSI driver"
        yield Row(Label.FOUND, f"{found} on the nodes")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        may_start = is_installed(self.driver, evidence) and not self.meant_provisioner(evidence)
        return waiting_outlook("the driver runs") if may_start else STAYS

    def needs(self, evidence: Evidence) -> Iterable[Need]:
        if self.meant_provisioner(evidence):
            return ()
        return driver_on_nodes(self.driver, evidence), Need(NeedKind.VOLUME, self.driver)

    def meant_provisioner(self, evidence: Evidence) -> str:
        return _meant_provisioner(self.storage_class, evidence.snapshot)


def _meant_provisioner(storage_class: str, snapshot: Snapshot) -> str:
    """Return the provisioner that the class misspells, if its own has left no trace."""
    name = snapshot.all(StorageClass)[storage_class].provisioner
    volumes = snapshot.all(PersistentVolume)
    known = {driver.name for node in snapshot.all(CSINode).values() for driver in node.spec.drivers}
    known |= {volume.metadata.annotations.get(PROVISIONED_BY, "") for volume in volumes.values()}
    if name in known or name in MIGRATED or snapshot.get(CSIDriver, name) is not None:
        return ""
    # The first word is a product of its own: efs.csi.aws.com is not ebs.csi.aws.com.
    meant = likely_intended_name(name, known)
    ours = name.partition(".")[0]
    theirs = meant.partition(".")[0]
    return meant if ours == theirs or likely_intended_name(ours, [theirs]) else ""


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
            if awaited.requested and awaited.node in ("", *evidence.attempt.feasible):
                key = key_of(awaited.claim)
                overdue = _need(awaited, evidence).overdue
                return cls(key, awaited.storage_class.name, awaited.driver, overdue)
        return None

    def reason(self, evidence: Evidence) -> str:
        yet = "" if self.overdue else " yet"
        volume = f"the volume for its claim {self.name}"
        return f"the provisioner {self.driver} has not created {volume}{yet}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        awaited = _awaited_claim(self.claim, evidence)
        yield from awaited.rows(evidence)
        if meant := self.meant_provisioner(evidence):
            yield Row(Label.FOUND, f"the provisioner {meant}, which has created other volumes")
        if event := latest_event(evidence.snapshot, awaited.claim, "Provisioning"):
            yield Row(
                Label.REPORTED,
                "the provisioner has started, with no error so far",
                source=event.source,
            )

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if not self.meant_provisioner(evidence):
            yield _need(_awaited_claim(self.claim, evidence), evidence)

    def meant_provisioner(self, evidence: Evidence) -> str:
        has_begun = latest_event(evidence.snapshot, self.item(evidence), "Provisioning")
        is_idle = self.overdue and not has_begun
        return _meant_provisioner(self.storage_class, evidence.snapshot) if is_idle else ""

    def outlook(self, evidence: Evidence) -> Outlook | None:
        normally = "the volume is created, which normally takes less than a minute"
        return None if self.overdue else waiting_outlook(normally)


def _need(awaited: AwaitedClaim, evidence: Evidence) -> Need:
    """Return the need for the claim's volume, with the time for which it has lasted at least."""
    claim = awaited.claim
    reminder = latest_event(evidence.snapshot, claim, "ExternalProvisioning")
    waited = reminder.times * _REMINDER_SECONDS if reminder is not None else 0
    if reminder is not None:
        waited += evidence.seconds_since(reminder.seen_at) or 0
    if evidence.pod.condition("PodScheduled") is None:  # its first attempt chose the node
        waited = max(waited, evidence.lasted([claim]) or 0)
    if recorded_timeout(evidence.pod):
        waited = max(waited, _BIND_TIMEOUT_SECONDS)
    if not awaited.node:  # otherwise nothing records when the scheduler chose the node
        waited = max(waited, evidence.seconds_since(claim.metadata.creation_timestamp) or 0)
    return Need(NeedKind.VOLUME, awaited.driver, waited=waited)
