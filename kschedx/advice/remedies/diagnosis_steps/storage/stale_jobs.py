"""Proposes to delete a Job that mounts a claim which is gone, so that its owner makes a right one.

For example, a backup operator writes all claims of a namespace into a Job, and one of them is then
deleted. The template of a Job is immutable, so only a new Job can do without that claim.
"""

from collections.abc import Iterator

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.recreation import still_waits_command
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.command_line import NO_COMMAND, join_commands
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import job_of_pod, pods_of
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.rows.row import Label, Row


def stale_job_steps(claim_name: str, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the deletion of the pod's Job, if the next Job of its operator may lack the claim."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    job = job_of_pod(pod, snapshot) if evidence.pod_exists else None
    if job is None:
        return
    if any(other.spec.node_name and not other.terminal for other in pods_of(snapshot, job)):
        return  # the deletion would stop work that is under way

    # The known operators take their claims from the resource, and so would repeat this one.
    operated = operator_of_pod(pod, snapshot)
    if operated is None or (operated.group, operated.kind) in OWNER_KINDS:
        return
    # If none of the Job's claims exists, it is likelier that they are yet to be created.
    has_other_claims = any(
        snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        for name in named_claims(pod.spec)
    )
    commands = still_waits_command(pod), kubectl("delete", f"job/{job.name}", "-n", pod.namespace)
    yield ManualStep(
        f"Delete Job {job.name}, if claim {claim_name} was deleted on purpose",
        (Row(Label.UNSURE, f"whether {operated} makes a new Job, and with which claims"),),
        join_commands(commands) if pod.metadata.uid else NO_COMMAND,
        expected_result="a new Job can do without that claim",
        remedy=(
            RemedyKind.CORRECT_VALUE if has_other_claims else RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
        ),
    )
