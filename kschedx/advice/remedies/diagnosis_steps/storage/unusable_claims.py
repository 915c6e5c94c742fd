"""The fixes for a claim that is missing, being deleted, or unusable for the pod."""

from collections.abc import Iterator

from kschedx.advice.commands.stopping import with_stop
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.placement import AddNodeSelector
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import diff_of, new_object
from kschedx.advice.kubectl.recreation import still_unbound
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    edit_step,
    events_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import spec_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.storage.claims import ClaimProposer, start_empty
from kschedx.advice.remedies.diagnosis_steps.storage.unbound import ClassProposer, create_volume
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.explain.diagnoses.storage.claims import GETS_VOLUME, is_from_template
from kschedx.diagnosis.explain.diagnoses.storage.unusable_claims import (
    ClaimMissing,
    ClaimNeedsScheduler,
    ClaimTerminating,
    ForeignClaim,
    VolumeLost,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import controller_need
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.claims import volume_of
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.printed_commands import (
    compact_json,
    delete_command,
    join_commands,
    kubectl,
)


class ClaimMissingProposer(ClassProposer):
    diagnosis: ClaimMissing

    def allows(self, edits: Edits) -> bool:
        is_refused = self.diagnosis.quota and any(isinstance(edit, ProvideClaim) for edit in edits)
        return not (self.diagnosis.creator or is_refused) and super().allows(edits)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        pod = evidence.pod
        if_late = "" if controller_need(evidence).overdue else ", if this lasts"
        if found.quota:
            yield ManualStep(
                f"Raise ResourceQuota {found.quota}, or delete a claim that is no longer needed",
                (
                    Row(Label.HARM, "deleting a claim can delete its data"),
                    Row(Label.ASK, "an administrator of the cluster"),
                ),
                confirm=kubectl("describe", "resourcequota", found.quota, "-n", pod.namespace),
                look_for="what is used of storage and claims",
                result=f"{found.creator or 'you'} can then create the claim",
                diff=diff_of(
                    f"ResourceQuota {found.quota}",
                    {},
                    {"FULL_RESOURCE": "HIGHER_LIMIT"},
                    "spec.hard",
                ),
                remedy=RemedyKind.RAISE_LIMIT,
            )
        elif found.is_ephemeral:
            step = events_step(evidence, f"Read the pod's events{if_late}")
            yield replace(step, look_for="why the claim is refused, such as a ResourceQuota")
        elif found.creator:
            step = recreate_step(
                evidence, result="the claim is created again, with an empty volume"
            )
            yield replace(step, action=f"{step.action}{if_late}")
        elif not self.is_replayable(evidence.snapshot):
            action = f"Create the claim {found.name} in namespace {pod.namespace}"
            result = "the pod can be scheduled once the claim has a volume"
            spec = {"accessModes": ["ACCESS_MODE"], "resources": {"requests": {"storage": "SIZE"}}}
            diff = new_object("PersistentVolumeClaim", found.name, spec)
            yield ManualStep(
                action, result=result, remedy=RemedyKind.CREATE_MISSING, diff=diff
            ).with_check(
                checks.get("pvc", checks.EVERYWHERE, look_for="that claim in another namespace")
            )

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield from Proposer.edits(self, evidence)  # there is no claim to label a volume for


class ClaimTerminatingProposer(ClaimProposer):
    diagnosis: ClaimTerminating

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        volume = volume_of(found.claim, evidence.snapshot)
        is_finished = found.all_finished(evidence)
        if found.data_lost and volume is not None:
            copy = Row(Label.NOTE, "or copy the data while a pod still mounts the claim")
            patch = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
            yield ManualStep(
                f"Set the reclaim policy of volume {volume.name} to Retain",
                (copy,) if found.users and not is_finished else (),
                kubectl("patch", "pv", volume.name, "-p", patch),
                result="the data outlasts the claim, but the pod stays Pending",
            )
        again = (
            "" if is_from_template(found.claim, evidence) else ", and then create the claim again"
        )
        if not found.users:
            action = f"Find out what holds up the deletion{again}"
            yield reading_step(action, self.describe, look_for="its finalizers")
            return
        yield self._release_step(evidence, again)

    def _release_step(self, evidence: Evidence, then: str) -> ManualStep:
        """Return the advice to remove the pods that keep the claim from being deleted."""
        found = self.diagnosis
        harm = "the new claim starts without the old data"
        if found.data_lost:
            harm = "the data is lost, unless the reclaim policy is Retain by then"
        step = ManualStep(
            f"Delete the finished {found.user_names(evidence)}{then}",
            (Row(Label.HARM, harm),),
            result="the deletion finishes, and the pod gets an empty volume",
            remedy=RemedyKind.LOSE_DATA if found.data_lost else RemedyKind.STOP_OTHER,
            follows=found.data_lost,
            loses_data=found.data_lost,
        )
        if found.data_lost or not found.all_finished(evidence):
            step = step.with_check(checks.get("pv", look_for="the reclaim policy of its volume"))
        if found.all_finished(evidence):
            return replace(step, command=delete_command(found.users), deleted_pods=found.users)
        pods = [evidence.snapshot.all(Pod)[key] for key in found.users]
        some = any(pod.terminal for pod in pods)
        action = f"{'Delete' if some else 'Stop'} {found.user_names(evidence)}{then}"
        notes = *step.notes, Row(Label.HARM, "interrupts the workload")
        step = replace(step, action=action, notes=notes)
        if found.data_lost or volume_of(found.claim, evidence.snapshot) is None:
            return step  # an unread volume may be deleted with its claim too
        if some or evidence.own_workload in map(evidence.workload_of, pods):
            step = replace(step, deleted_pods=found.users)
            return step.after("until the workload may be interrupted", delete_command(found.users))
        return with_stop(step, pods, evidence.snapshot)


class ForeignClaimProposer(ClaimProposer):
    diagnosis: ForeignClaim

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        result = "the pod gets a claim of its own"
        volume = found.name.removeprefix(f"{evidence.pod.name}-")
        yield ManualStep(
            "Rename the pod or its volume, so that the claim gets another name",
            confirm=self.describe,
            look_for="who uses the existing claim",
            diff=spec_diff(evidence, {"name": volume}, {"name": "NEW_NAME"}, f"volumes[{volume}]"),
            notes=(Row(Label.NOTE, "rename it in volumeMounts too"),),
            result=result,
            remedy=RemedyKind.CORRECT_VALUE,
        )
        item = "pvc", found.name, "-n", evidence.pod.namespace
        is_bound = bool(found.item(evidence).spec.volume_name)
        yield ManualStep(
            f"Remove the existing claim {found.name}, if nobody needs it",
            (Row(Label.HARM, "its data may be lost"),),
            join_commands([still_unbound(item), kubectl("delete", *item)]),
            until="until you are sure that nobody needs that claim",
            loses_data=is_bound,
            result=result,
            remedy=RemedyKind.LOSE_DATA if is_bound else RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        ).with_check(checks.claim_users(evidence.pod.namespace, "a pod that uses it"))


class VolumeLostProposer(ClaimProposer):
    diagnosis: VolumeLost

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        claim = found.item(evidence)
        command = ""
        action = f"Create PersistentVolume {found.volume} again, if its disk still exists"
        diff = create_volume(claim).diff
        if found.exists(evidence):
            owner = {"namespace": claim.namespace, "name": claim.name, "uid": claim.metadata.uid}
            patch = compact_json({"spec": {"claimRef": owner}})
            command = kubectl("patch", "pv", found.volume, "-p", patch)
            diff = None
            action = f"Correct the claimRef of volume {found.volume}, if it has this claim's data"
        result = "the claim is bound again, with its data"
        look_for = "the status Bound afterwards"
        step = ManualStep(
            action,
            confirm=self.describe,
            look_for=look_for,
            result=result,
            diff=diff,
            remedy=RemedyKind.CORRECT_VALUE,
        )
        yield step.after("until you are sure that no other claim needs that volume", command)
        yield start_empty(found.claim, evidence)


class ClaimNeedsSchedulerProposer(ClaimProposer):
    diagnosis: ClaimNeedsScheduler

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        node = evidence.cluster.nodes.get(name := evidence.pod.spec.node_name)
        host = node.labels.get(HOSTNAME, name) if node is not None else name
        give = f"Give {evidence.own_workload}"
        action = f"{give} the nodeSelector {HOSTNAME}={host} instead of nodeName"
        step = edit_step(AddNodeSelector(HOSTNAME, host), evidence, result=GETS_VOLUME)
        yield replace(step, action=action)
