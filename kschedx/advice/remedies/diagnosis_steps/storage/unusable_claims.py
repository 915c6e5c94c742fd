"""The fixes for a PersistentVolumeClaim that is missing, being deleted, or unusable for the pod.

Each `Proposer` class serves one type of diagnosis. It mostly yields manual steps: advice that
kschedx cannot test in a simulation. A step that would delete data sets `loses_data`, and is then
shown without a command that a user could paste.
"""

from collections.abc import Iterator

from kschedx.advice.commands.stopping import with_stop_command
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.placement import AddNodeSelector
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import diff_of, new_object_diff
from kschedx.advice.kubectl.recreation import still_unbound_command
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    edit_step,
    events_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import ClaimProposer, empty_claim_step
from kschedx.advice.remedies.diagnosis_steps.storage.stale_jobs import stale_job_steps
from kschedx.advice.remedies.diagnosis_steps.storage.unbound import (
    ClassProposer,
    create_volume_step,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.storage.claims import CLAIM_GETS_VOLUME, is_from_template
from kschedx.diagnosis.diagnoses.storage.unusable_claims import (
    ClaimMissing,
    ClaimNeedsScheduler,
    ClaimTerminating,
    ForeignClaim,
    VolumeLost,
    missing_claim_limit_refusal,
    missing_claim_refusals,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import controller_need
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.storage.claims import volume_of
from kschedx.model.cluster.storage.sibling_claims import sibling_values
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import compact_json, delete_command, kubectl
from kschedx.rows.row import Label, Row


class ClaimMissingProposer(ClassProposer):
    """The fixes for a pod that mounts a claim which does not exist.

    `diagnosis.creator` names the controller that should create the claim; empty if the user must.
    """

    diagnosis: ClaimMissing

    def allows(self, edits: Edits) -> bool:
        """Veto all edits if a controller should create the claim, and a claim beyond the quota."""
        if self.diagnosis.creator:
            return False
        if self.diagnosis.quota and any(isinstance(edit, ProvideClaim) for edit in edits):
            return False
        return super().allows(edits)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        namespace = evidence.pod.namespace
        # Unless it is overdue, kube-controller-manager may be about to create the claim.
        proviso = "" if controller_need(evidence).is_overdue else ", if this lasts"
        if not diagnosis.creator:
            yield from stale_job_steps(diagnosis.claim_name, evidence)
        if quota := diagnosis.quota:  # the name of a ResourceQuota that has no room for the claim
            refusals = missing_claim_refusals(diagnosis.claim, evidence)
            # A later refusal counts the pod's earlier claims too, and so replaces an earlier one.
            limits = {
                refusal.resource: refusal.limit_for_one_more
                for refusal in refusals
                if refusal.object_name == quota
            }
            higher_limit = limits or {"FULL_RESOURCE": "HIGHER_LIMIT"}
            yield ManualStep(
                f"Raise ResourceQuota {quota}, or delete a claim that is no longer needed",
                (
                    Row(Label.HARM, "deleting a claim can delete its data"),
                    Row(Label.ASK, "an administrator of the cluster"),
                ),
                confirm_command=kubectl("describe", "resourcequota", quota, "-n", namespace),
                look_for="what is used of storage and claims",
                expected_result=f"{diagnosis.creator or 'you'} can then create the claim",
                diff=diff_of(f"ResourceQuota {quota}", {}, higher_limit, "spec.hard"),
                remedy=RemedyKind.RAISE_LIMIT,
            )
        elif refusal := missing_claim_limit_refusal(diagnosis.claim, evidence):
            name = refusal.object_name
            yield ManualStep(
                f"Change LimitRange {name}, or the size in the claim's template",
                confirm_command=kubectl("describe", "limitrange", name, "-n", namespace),
                look_for="its bounds for a PersistentVolumeClaim",
                expected_result=f"{diagnosis.creator} can then create the claim",
                remedy=RemedyKind.CORRECT_VALUE,
            )
        elif diagnosis.is_ephemeral:
            step = events_step(evidence, f"Read the pod's events{proviso}")
            yield replace(step, look_for="why the claim is refused, such as a ResourceQuota")
        elif diagnosis.creator:
            # A StatefulSet creates a pod's missing claims when it creates the pod.
            step = recreate_step(
                evidence, result="the claim is created again, with an empty volume"
            )
            yield replace(step, action=f"{step.action}{proviso}")
        elif not self.can_simulate_class_change(evidence.snapshot):
            # If it could be simulated, a tested fix would create the claim.
            yield self._creation_step(evidence)

    def _creation_step(self, evidence: Evidence) -> ManualStep:
        name = self.diagnosis.claim_name
        siblings = sibling_values(evidence.pod, evidence.snapshot)
        spec: dict[str, object] = {
            "accessModes": list(siblings.access_modes) or ["ACCESS_MODE"],
            "resources": {"requests": {"storage": siblings.size or "SIZE"}},
        }
        if siblings.storage_class:
            spec["storageClassName"] = siblings.storage_class
        return ManualStep(
            f"Create the claim {name} in namespace {evidence.pod.namespace}",
            (Row(Label.NOTE, siblings.note),) if siblings.note else (),
            expected_result="the pod can be scheduled once the claim has a volume",
            remedy=RemedyKind.CREATE_MISSING,
            diff=new_object_diff("PersistentVolumeClaim", name, spec),
        ).with_check(
            checks.get(
                "pvc", checks.ALL_NAMESPACES_FLAG, look_for="that claim in another namespace"
            )
        )

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        # Skip `ClassProposer.edits`, which labels a volume to match an existing claim.
        yield from Proposer.edits(self, evidence)


class ClaimTerminatingProposer(ClaimProposer):
    """The fixes for a claim that is being deleted.

    Kubernetes keeps the claim while other pods (`users`) have it, but no new pod may use it.
    `data_lost` says that the volume will be deleted with the claim.
    """

    diagnosis: ClaimTerminating

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        volume = volume_of(diagnosis.claim, evidence.snapshot)
        if diagnosis.data_lost and volume is not None:
            is_mounted = diagnosis.users and not diagnosis.all_finished(evidence)
            copy_hint = Row(Label.NOTE, "or copy the data while a pod still mounts the claim")
            patch = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
            yield ManualStep(
                f"Set the reclaim policy of volume {volume.name} to Retain",
                (copy_hint,) if is_mounted else (),
                kubectl("patch", "pv", volume.name, "-p", patch),
                expected_result="the data outlasts the claim, but the pod stays Pending",
            )

        # A StatefulSet creates a claim from its volumeClaimTemplates again by itself.
        is_recreated = is_from_template(diagnosis.claim, evidence)
        follow_up = "" if is_recreated else ", and then create the claim again"
        if diagnosis.users:
            yield self._release_step(evidence, follow_up)
        else:
            action = f"Find out what holds up the deletion{follow_up}"
            yield reading_step(action, self.describe_claim_command, look_for="its finalizers")

    def _release_step(self, evidence: Evidence, follow_up: str) -> ManualStep:
        """Return the advice to remove the pods that keep the claim from being deleted.

        `follow_up` is a clause to append to the instruction.
        """
        diagnosis = self.diagnosis
        users = diagnosis.users
        data_lost = diagnosis.data_lost
        harm = "the new claim starts without the old data"
        if data_lost:
            harm = "the data is lost, unless the reclaim policy is Retain by then"
        step = ManualStep(
            f"Delete the finished {diagnosis.user_names(evidence)}{follow_up}",
            (Row(Label.HARM, harm),),
            expected_result="the deletion finishes, and the pod gets an empty volume",
            remedy=RemedyKind.LOSE_DATA if data_lost else RemedyKind.STOP_OTHER,
            is_follow_up=data_lost,  # it comes after the step that retains the volume
            loses_data=data_lost,
        )
        all_finished = diagnosis.all_finished(evidence)
        if data_lost or not all_finished:
            step = step.with_check(checks.get("pv", look_for="the reclaim policy of its volume"))
        if all_finished:
            return replace(step, command=delete_command(users), deleted_pods=users)

        # At least one of the pods has not finished.
        pods = [evidence.snapshot.all(Pod)[key] for key in users]
        some_finished = any(pod.terminal for pod in pods)
        verb = "Delete" if some_finished else "Stop"
        action = f"{verb} {diagnosis.user_names(evidence)}{follow_up}"
        notes = *step.notes, Row(Label.HARM, "interrupts the workload")
        step = replace(step, action=action, notes=notes)
        if data_lost or volume_of(diagnosis.claim, evidence.snapshot) is None:
            return step  # no command, as a volume that was not read may be deleted with its claim
        # Stopping a workload would not remove a finished pod, and must not hit the Pending pod.
        if some_finished or evidence.own_workload in map(evidence.workload_of, pods):
            step = replace(step, deleted_pods=users)
            return step.with_command_after(
                "until the workload may be interrupted", delete_command(users)
            )
        return with_stop_command(step, pods, evidence.snapshot)


class ForeignClaimProposer(ClaimProposer):
    """The fixes for an ephemeral volume whose claim exists already, but is not the pod's."""

    diagnosis: ForeignClaim

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        diagnosis = self.diagnosis
        result = "the pod gets a claim of its own"
        # Kubernetes names the claim of an ephemeral volume "<pod name>-<volume name>".
        volume = diagnosis.claim_name.removeprefix(f"{evidence.pod.name}-")
        yield ManualStep(
            "Rename the pod or its volume, so that the claim gets another name",
            confirm_command=self.describe_claim_command,
            look_for="who uses the existing claim",
            diff=spec_diff(evidence, {"name": volume}, {"name": "NEW_NAME"}, f"volumes[{volume}]"),
            notes=(Row(Label.NOTE, "rename it in volumeMounts too"),),
            expected_result=result,
            remedy=RemedyKind.CORRECT_VALUE,
        )
        # The command deletes the claim only if it is still unbound, and so has no data.
        claim_arguments = "pvc", diagnosis.claim_name, "-n", evidence.pod.namespace
        is_bound = bool(diagnosis.claim_object(evidence).spec.volume_name)
        yield ManualStep(
            f"Remove the existing claim {diagnosis.claim_name}, if nobody needs it",
            (Row(Label.HARM, "its data may be lost"),),
            join_commands(
                [still_unbound_command(claim_arguments), kubectl("delete", *claim_arguments)]
            ),
            until_clause="until you are sure that nobody needs that claim",
            loses_data=is_bound,
            expected_result=result,
            remedy=RemedyKind.LOSE_DATA if is_bound else RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        ).with_check(checks.claim_users(evidence.pod.namespace, "a pod that uses it"))


class VolumeLostProposer(ClaimProposer):
    """The fixes for a claim whose PersistentVolume is gone, or refers to another claim."""

    diagnosis: VolumeLost

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        volume = self.diagnosis.volume
        claim = self.diagnosis.claim_object(evidence)
        if self.diagnosis.volume_exists(evidence):
            action = f"Correct the claimRef of volume {volume}, if it has this claim's data"
            ref = {"namespace": claim.namespace, "name": claim.name, "uid": claim.metadata.uid}
            patch = compact_json({"spec": {"claimRef": ref}})
            command = kubectl("patch", "pv", volume, "-p", patch)
            diff = None
        else:
            action = f"Create PersistentVolume {volume} again, if its disk still exists"
            command = NO_COMMAND
            diff = create_volume_step(claim).diff
        step = ManualStep(
            action,
            confirm_command=self.describe_claim_command,
            look_for="the status Bound afterwards",
            expected_result="the claim is bound again, with its data",
            diff=diff,
            remedy=RemedyKind.CORRECT_VALUE,
        )
        yield step.with_command_after(
            "until you are sure that no other claim needs that volume", command
        )
        yield empty_claim_step(self.diagnosis.claim, evidence)


class ClaimNeedsSchedulerProposer(ClaimProposer):
    """The fix for a pod that sets spec.nodeName, and has a WaitForFirstConsumer claim.

    Such a claim is bound only after the scheduler has chosen a node, and nodeName skips that.
    """

    diagnosis: ClaimNeedsScheduler

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        node_name = evidence.pod.spec.node_name
        node = evidence.cluster.nodes.get(node_name)
        # A node's hostname label can differ from its name.
        hostname = node.labels.get(HOSTNAME, node_name) if node is not None else node_name
        action = (
            f"Give {evidence.own_workload} the nodeSelector {HOSTNAME}={hostname} "
            "instead of nodeName"
        )
        step = edit_step(AddNodeSelector(HOSTNAME, hostname), evidence, result=CLAIM_GETS_VOLUME)
        yield replace(step, action=action)
