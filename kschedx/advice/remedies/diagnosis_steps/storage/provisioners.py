"""The fixes for a PersistentVolumeClaim that waits for its provisioner to create a volume.

The CSI driver may be missing, may report an error such as an exceeded quota, or may not have
reacted yet. Each `Proposer` class serves one of these diagnoses. It mostly yields manual steps:
advice that kschedx cannot test in a simulation.
"""

from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.advice.edits.cloud_pools import with_cloud_commands
from kschedx.advice.edits.corrections import CorrectStorageClass
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import NO_FIX, ManualStep, reading_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, field_diff
from kschedx.advice.remedies.diagnosis_steps.storage.claims import (
    REMOVAL_LOSES_DATA,
    ClaimProposer,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.base.similar import nearest_first
from kschedx.diagnosis.diagnoses.storage.claims import (
    CLAIM_GETS_VOLUME,
)
from kschedx.diagnosis.diagnoses.storage.provisioners import (
    ProvisionerAbsent,
    ProvisioningFailed,
    VolumeNotCreated,
    is_driver_installed,
    provisioning_failure,
    zone_without_node,
    zones_with_nodes,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.event import Event
from kschedx.model.api.storage import (
    CSIDriver,
    StorageClass,
)
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.cluster.storage.claims import (
    storage_class_name,
)
from kschedx.model.cluster.storage.storage_classes import (
    is_registered,
)
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.ecosystem.actors import known_actor
from kschedx.model.ecosystem.clouds import DRIVER_ADD_ONS, cloud_of
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_kinds import MANAGED_LABELS
from kschedx.model.ecosystem.start_failures import PROVISIONING_ADVICE
from kschedx.model.ecosystem.storage_drivers import BUILT_IN_SUCCESSORS
from kschedx.rows.row import Label, Row


def install_driver_step(
    driver: str, evidence: Evidence, confirm: CommandLine = NO_COMMAND
) -> ManualStep:
    """Return advice for a CSI driver that no node has registered, usually to install it.

    `confirm` is the command that shows the claim's events. Without it, the step lists the drivers.
    """
    snapshot = evidence.snapshot
    step = ManualStep(
        f"Install the driver {driver}, if the cluster lacks it",
        confirm_command=confirm,
        look_for="an event that says what the claim waits for",
        expected_result=CLAIM_GETS_VOLUME,
    )
    if not confirm:
        step = step.with_check(checks.storage_drivers("that driver"))

    # A managed cluster, such as EKS in Auto Mode, may have a built-in driver of another name.
    successor = BUILT_IN_SUCCESSORS.get(driver, "")
    if successor and (snapshot.get(CSIDriver, successor) or is_registered(successor, snapshot)):
        action = (
            f"Create a StorageClass with the provisioner {successor}, "
            "and recreate the claim with it"
        )
        note = Row(Label.NOTE, f"this cluster has that driver instead of {driver}")
        return replace(step, action=action, notes=(note,), remedy=RemedyKind.CORRECT_VALUE)
    if is_driver_installed(driver, evidence):
        return check_provisioner_step(f"Find out why the pods of the driver {driver} do not run")

    # In a managed cluster of the driver's cloud, one command installs the driver as an add-on.
    cloud, add_on_command = DRIVER_ADD_ONS.get(driver, (None, ""))
    nodes = evidence.cluster.nodes.values()
    managed_nodes = (view.node for view in nodes if view.labels.keys() & MANAGED_LABELS)
    if cloud is not None and cloud in map(cloud_of, managed_nodes):
        return with_cloud_commands(step, cloud, (add_on_command,), evidence.cluster)
    hint = known_actor(NeedKind.VOLUME, driver).check_advice
    return replace(step, notes=(Row(Label.NOTE, hint),)) if hint else step


def check_provisioner_step(action: str) -> ManualStep:
    """Return advice that changes nothing, with the command that lists the provisioner's pods."""
    look_for = "a pod of the provisioner that is missing or not Ready"
    return reading_step(action, kubectl("get", "pods", "--all-namespaces"), look_for=look_for)


_LIST_VOLUMES: Final = checks.get("pv", look_for="Released volumes, which still take up space")

_DESCRIBE_CLASSES: Final = Check(
    kubectl("describe", "storageclasses"), "the parameters of its class"
)

_LIST_CLASSES: Final = checks.storage_drivers("a class to use")

_PROVISIONING_KINDS: Final[Mapping[Meaning | None, RemedyKind]] = frozendict() | {
    Meaning.MISSING_CLASS: RemedyKind.CREATE_MISSING,
    Meaning.NO_CLASS: RemedyKind.CREATE_MISSING,
    Meaning.MISSING_SECRET: RemedyKind.CREATE_MISSING,
    Meaning.NO_NODE_IN_ZONE: RemedyKind.CORRECT_VALUE,
    Meaning.UNSUPPORTED: RemedyKind.CORRECT_VALUE,
    Meaning.QUOTA: RemedyKind.RAISE_LIMIT,
    Meaning.NO_SPACE: RemedyKind.RAISE_LIMIT,
    Meaning.EXHAUSTED: RemedyKind.RAISE_LIMIT,
}
"""The kind of fix for each provisioning error. For any other, the provisioner needs repair."""

_PROVISIONING_CHECKS: Final[Mapping[Meaning | None, Check]] = frozendict() | {
    Meaning.QUOTA: _LIST_VOLUMES,
    Meaning.NO_SPACE: _LIST_VOLUMES,
    Meaning.EXHAUSTED: _LIST_VOLUMES,
    Meaning.MISSING_SECRET: _DESCRIBE_CLASSES,
    Meaning.UNSUPPORTED: _DESCRIBE_CLASSES,
    Meaning.OUT_OF_STOCK: _DESCRIBE_CLASSES,
    Meaning.NO_NODE_IN_ZONE: _DESCRIBE_CLASSES,
    Meaning.MISSING_CLASS: _LIST_CLASSES,
    Meaning.NO_CLASS: _LIST_CLASSES,
}
"""The command that shows more about each error. For any other, the provisioner's pods do."""


class ProvisioningFailedProposer(ClaimProposer):
    """The advice for a claim whose provisioner has reported an error."""

    diagnosis: ProvisioningFailed

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        claim = self.diagnosis.claim_object(evidence)
        failure = provisioning_failure(claim, evidence)
        meaning = failure.meaning if failure else None  # the kind of error, such as QUOTA
        general_advice = PROVISIONING_ADVICE[None]
        action = PROVISIONING_ADVICE.get(meaning, general_advice)
        step = reading_step(action, self.describe_claim_command, look_for="the whole error message")
        if failure and failure.is_fully_quoted:
            # The answer quotes the whole error, so describing the claim would show nothing new.
            check = _PROVISIONING_CHECKS.get(meaning)
            step = step.with_check(check) if check else check_provisioner_step(action)
        if action == general_advice:  # the error is not one that kschedx knows
            yield replace(step, notes=(NO_FIX,))
            return

        notes = (REMOVAL_LOSES_DATA,) if meaning is Meaning.QUOTA else ()
        diff = None
        if zone := zone_without_node(failure, evidence):
            diff = _zone_diff(storage_class_name(claim), zone, evidence)
        kind = _PROVISIONING_KINDS.get(meaning, RemedyKind.REPAIR_COMPONENT)
        yield replace(step, notes=notes, expected_result=CLAIM_GETS_VOLUME, diff=diff, remedy=kind)


def _zone_diff(class_name: str, empty_zone: str, evidence: Evidence) -> Diff:
    """Return the change of a StorageClass from a zone without nodes to one that has nodes.

    The new zone is the one whose name is most like that of `empty_zone`.
    """
    new_zone = next(iter(nearest_first(empty_zone, zones_with_nodes(evidence))), "ZONE")
    storage_class = evidence.snapshot.get(StorageClass, class_name)
    heading = f"StorageClass {class_name}"
    if storage_class is not None and storage_class.allowed_topologies:
        path = "allowedTopologies[*].matchLabelExpressions[*].values"
        return field_diff(heading, path, [empty_zone], [new_zone])
    # Without allowedTopologies, the zone is in the parameter "zones" or "zone".
    manifest = (storage_class and evidence.snapshot.original_document(storage_class)) or {}
    key = "zones" if value_at(manifest, "parameters.zones") == empty_zone else "zone"
    return field_diff(heading, f"parameters.{key}", empty_zone, new_zone)


class ProvisionerAbsentProposer(ClaimProposer):
    """The fixes for a claim that waits for a CSI driver which no node has registered."""

    diagnosis: ProvisionerAbsent

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _provisioner_corrections(self.diagnosis, evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not self.diagnosis.meant_provisioner(evidence):
            yield install_driver_step(self.diagnosis.driver, evidence, self.describe_claim_command)


def _provisioner_corrections(
    diagnosis: ProvisionerAbsent | VolumeNotCreated, evidence: Evidence
) -> Iterator[Edits]:
    """Yield the edit that corrects the provisioner of the claim's class, if it is misspelt."""
    if intended := diagnosis.meant_provisioner(evidence):
        misspelt = evidence.snapshot.all(StorageClass)[diagnosis.storage_class].provisioner
        yield (CorrectStorageClass(diagnosis.storage_class, "provisioner", misspelt, intended),)


class VolumeNotCreatedProposer(ClaimProposer):
    """The fixes for a claim whose provisioner was asked for a volume, and has not made it yet."""

    diagnosis: VolumeNotCreated

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        return _provisioner_corrections(self.diagnosis, evidence)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.diagnosis.meant_provisioner(evidence):
            return
        proviso = "" if self.diagnosis.overdue else ", if this lasts"
        action = (
            f"Check that the controller of {self.diagnosis.driver} runs, and read its log{proviso}"
        )
        has_events = evidence.snapshot.was_read(Event, evidence.pod.namespace)
        # If kschedx has not read the claim's events, they may still explain the delay.
        yield check_provisioner_step(action) if has_events else self.claim_events_step(action)
