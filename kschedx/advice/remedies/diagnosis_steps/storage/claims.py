"""The base class and the steps that the fixes for PersistentVolumeClaims share.

A `Proposer` suggests the fixes for one type of diagnosis, such as "the claim's StorageClass does
not exist". The steps here recreate a claim: with another class if it is still unbound, or empty as
a last resort. A claim is given as "namespace/name".
"""

from typing import ClassVar, Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.ephemeral_volumes import where_claim_is_defined
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.storage_classes import CopyStorageClass
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import with_command_of_edit
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized, format_count, inflect
from kschedx.diagnosis.diagnoses.storage.claims import (
    CLAIM_GETS_VOLUME,
    ClaimDiagnosis,
    is_from_template,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.rows.row import Label, Row

NO_DATA_YET: Final = Row(Label.NOTE, "the claim has no data yet")


REMOVAL_LOSES_DATA: Final = Row(Label.HARM, "the data of a removed volume is lost")


class ClaimProposer(Proposer):
    """The base class for diagnoses about one claim that the pod cannot use on any node.

    A new node would not help such a pod, so by default adding one is not offered.
    """

    diagnosis: ClaimDiagnosis

    useless: ClassVar[tuple[type[Edit], ...]] = (AddNode,)

    def allows(self, edits: Edits) -> bool:
        # Once the claim's class exists, the pod may well need a new node too.
        return CopyStorageClass in map(type, edits) or super().allows(edits)

    @property
    def describe_claim_command(self) -> CommandLine:
        """The command that shows the claim with its events."""
        namespace = self.diagnosis.claim.partition("/")[0]
        return kubectl("describe", "pvc", self.diagnosis.claim_name, "-n", namespace)

    def claim_events_step(self, action: str) -> ManualStep:
        """Return advice that changes nothing, with the command that shows the claim's events."""
        return reading_step(
            action, self.describe_claim_command, look_for="a Warning among its events"
        )


def change_class_step(
    action: str, claim: str, storage_class: str, evidence: Evidence
) -> ManualStep:
    """Return the advice to give an unbound claim another class, with the command that does so."""
    edit = ProvideClaim.of(claim, storage_class, evidence.cluster)
    # A claim's class is immutable, so a claim that already has one must be recreated.
    notes = (NO_DATA_YET,) if edit.former_class else ()
    step = ManualStep(
        action, notes, expected_result=CLAIM_GETS_VOLUME, remedy=RemedyKind.CREATE_MISSING
    )
    if evidence.pod_exists:
        at_source = where_claim_is_defined(edit, evidence.pod)
        if at_source is not edit:  # `action` speaks of the claim, which cannot be changed
            step = replace(step, action=capitalized(at_source.message), notes=())
        return with_command_of_edit(step, at_source, evidence)
    # The pod is not in the cluster yet, so there is nothing for a command to change.
    return step.with_check(checks.manifest("storageclass", storage_class, "its parameters"))


def empty_claim_step(claim: str, evidence: Evidence, *notes: Row) -> ManualStep:
    """Return the advice to delete a claim, and to start again with an empty volume.

    That loses the data, so the step has no command that a user could paste.
    """
    pod = evidence.pod
    claim_object = evidence.snapshot.get(PersistentVolumeClaim, claim)
    has_owner = bool(claim_object and claim_object.metadata.controller and pod.metadata.controller)
    # A controller creates such a claim again, together with the next pod.
    is_recreated = has_owner or is_from_template(claim, evidence)
    next_action = "then the pod" if is_recreated else "create it again"
    harm = Row(Label.HARM, "its data is lost, unless a backup or another replica has it")
    return ManualStep(
        f"Delete the claim {evidence.relative_name(claim)} and {next_action}, as a last resort",
        (harm, _replicas_row(evidence), *notes),
        loses_data=True,
        expected_result="the pod gets a new, empty volume",
        remedy=RemedyKind.LOSE_DATA,
    ).with_check(checks.backups(evidence.pod.namespace))


def _replicas_row(evidence: Evidence) -> Row:
    """Return a row on how many other replicas are Ready, and so may have a copy of the data."""
    pod = evidence.pod
    if (owner := pod.metadata.controller) is None:
        return Row(Label.HARM, "the pod has no other replica")
    ready_count = 0
    for pod_views in evidence.cluster.pods_in_namespace(pod.namespace).values():
        for view in pod_views:
            if view.pod.metadata.controller == owner and not view.terminating:
                ready_count += bool(view.pod.reports_ready)
    workload = evidence.workload_of(pod)
    if not ready_count:
        return Row(Label.HARM, f"no other pod of {workload} is Ready")
    other_pods = format_count(ready_count, "other pod")
    return Row(Label.NOTE, f"{other_pods} of {workload} {inflect(ready_count, 'is', 'are')} Ready")
