"""Advice for a job that waits for Kueue, where no replay of Kueue can test the result.

Each diagnosis of why the job is not admitted has its own advice, such as "create the missing
ResourceFlavor" or "read the log of Kueue's controller". A `ManualStep` is one such piece of advice,
and `AdmissionEvidence` is what is known about the job's Workload and its queues.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff, diff_of, new_object_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.queues.manifest_changes import (
    KUEUE_SETTINGS,
    affinity_diff,
    manage_namespace_step,
)
from kschedx.advice.remedies.queues.new_kueue_objects import (
    new_check_spec,
    new_flavor_spec,
    new_queue_spec,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.diagnosis.kueue.diagnoses import (
    AdmissibleNow,
    AdmissionCheckOpen,
    AdmissionNotChecked,
    AdmittedButSuspended,
    BehindTheHead,
    EvictsOthers,
    QuotaUsed,
    VictimsNotLeaving,
)
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.kueue.never_admitted import (
    InvalidRequests,
    NoSuitableFlavor,
    NoWorkload,
    Prerequisite,
    QueueInactive,
    WorkloadHeld,
    why_no_workload,
)
from kschedx.diagnosis.kueue.owners import PRIORITY_LABEL
from kschedx.model.api.core import Namespace
from kschedx.model.api.kueue import AdmissionCheck, ResourceFlavor
from kschedx.model.cluster.wording.printed_commands import kschedx, kubectl
from kschedx.replay.kueue.results import (
    FlavorLabels,
    QueueObstacle,
)
from kschedx.rows.row import Label, Row

ADMINISTRATOR: Final = "the queue's administrator"
_NEW_SPECS: Final = frozendict() | {
    "ResourceFlavor": new_flavor_spec,
    "AdmissionCheck": new_check_spec,
    "ClusterQueue": new_queue_spec,
}
"""The function that gives the spec to show for a missing object of each kind."""


def admission_steps(
    diagnosis: AdmissionDiagnosis, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield the untested advice for the diagnosis of a job that Kueue has not started."""
    match diagnosis:
        case _ if diagnosis.is_permanent:
            yield from _steps_for_permanent_fault(diagnosis, evidence)
        case WorkloadHeld() | AdmissionNotChecked():
            yield describe_workload(evidence)
        case AdmittedButSuspended():
            yield check_controller()
        case EvictsOthers():
            yield advise_waiting(
                f"Wait, and tell the owner of {evidence.describe_workloads(diagnosis.victims)}"
            )
        case AdmissionCheckOpen():
            yield from _steps_for_open_check(diagnosis, evidence)
        case AdmissibleNow():
            yield from _steps_if_admissible(evidence)
        case VictimsNotLeaving():
            yield from _steps_for_stuck_victim(diagnosis, evidence)
        case BehindTheHead():
            yield from _steps_for_blocking_head(diagnosis, evidence)
        case QuotaUsed():
            yield from _steps_for_used_quota(evidence)


def _steps_for_permanent_fault(
    diagnosis: AdmissionDiagnosis, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield the advice for a fault that stays until somebody changes the job or its queue."""
    match diagnosis:
        case NoWorkload():
            yield _step_for_missing_workload(evidence)
        case QueueInactive():
            yield from _steps_for_inactive_queue(evidence)
        case InvalidRequests():
            yield from _steps_for_invalid_requests(diagnosis, evidence)
        case NoSuitableFlavor():
            yield from _steps_for_excluded_flavor(diagnosis, evidence)


def _step_for_missing_workload(evidence: AdmissionEvidence) -> ManualStep:
    """Return the advice for a job for which Kueue has created no Workload."""
    _, action, missing_prerequisite = why_no_workload(evidence)
    selector = evidence.kueue.replay.settings.managed_jobs_namespace_selector
    settings_check = checks.manifest(
        "configmap", "kueue-system/kueue-manager-config", "that setting"
    )
    events_check = checks.warnings(evidence.namespace, "why a pod or the Workload is not created")
    match missing_prerequisite:
        case Prerequisite.NAMESPACE if selector:
            namespace = evidence.snapshot.all(Namespace)[evidence.namespace]
            step = manage_namespace_step(action, selector, namespace).with_check(settings_check)
        case Prerequisite.PODS:
            step = ManualStep(action, remedy=RemedyKind.CREATE_MISSING).with_check(events_check)
        case Prerequisite.PRIORITY_CLASS:
            class_name = evidence.queued_job.metadata.labels[PRIORITY_LABEL]
            diff = new_object_diff("WorkloadPriorityClass", class_name, {"value": "PRIORITY"}, "")
            step = ManualStep(action, diff=diff, remedy=RemedyKind.CREATE_MISSING)
            step = step.with_check(events_check)
        case Prerequisite.FRAMEWORK:
            added_line = f"+ - {evidence.queued_job.integration.framework}"
            diff = Diff(KUEUE_SETTINGS, "integrations.frameworks", (added_line,))
            step = ManualStep(action, diff=diff, remedy=RemedyKind.CORRECT_VALUE)
            step = step.with_check(settings_check)
        case _:
            return check_controller()
    return replace(step, expected_result="Kueue makes the Workload, and puts it in its queue")


def _steps_for_inactive_queue(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    """Yield a step for each object that the ClusterQueue lacks, or that is not active."""
    if evidence.verdict.obstacle is QueueObstacle.NO_CLUSTER_QUEUE:
        name = evidence.queue_name.removeprefix("ClusterQueue ")
        yield _creation_step(
            "ClusterQueue", [name], "Kueue puts the workload in that queue", evidence
        )
    for inactivity in evidence.inactivity_reasons:
        if inactivity.reason == "AdmissionCheckInactive":
            action = f"Find out why admission check {inactivity.names[0]} is not active"
            command = "describe", "admissioncheck", inactivity.names[0]
            yield _kubectl_step(action, *command, look_for="the condition Active")
        elif inactivity.names:  # the flavors or admission checks that do not exist
            is_flavor = inactivity.reason == "FlavorNotFound"
            kind = "ResourceFlavor" if is_flavor else "AdmissionCheck"
            result = "the queue becomes active"
            if len(evidence.inactivity_reasons) > 1:
                result += ", unless its other faults remain"
            yield _creation_step(kind, inactivity.names, result, evidence)


def _steps_for_invalid_requests(
    diagnosis: InvalidRequests, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    yield ManualStep(
        f"Recreate it with valid amounts of {join_few_names(diagnosis.resources)}",
        expected_result="Kueue accepts its requests",
        confirm_command=kubectl("describe", "limitranges", "-n", evidence.namespace),
        look_for="Min and Max",
        diff=diff_of(
            "Its pod template",
            {},
            dict.fromkeys(diagnosis.resources, "VALID_AMOUNT"),
            "spec.containers[*].resources.requests",
        ),
        remedy=RemedyKind.CORRECT_VALUE,
    )


def _steps_for_excluded_flavor(
    diagnosis: NoSuitableFlavor, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield at most one step, which widens the pods' node affinity to a flavor that it excludes."""
    specs = {pod_set.name: pod_set.template.spec for pod_set in evidence.workload.spec.pod_sets}
    owner = evidence.queued_job.owner
    # A misfit is a reason why the pod set that waits cannot use a flavor.
    misfits = evidence.stuck_pod_set.flavor_rejections if evidence.stuck_pod_set else ()
    pods = f"pod set {diagnosis.pod_set}" if len(specs) > 1 else f"{owner.kind} {owner.name}"
    for name in (misfit.flavor for misfit in misfits if isinstance(misfit, FlavorLabels)):
        labels = evidence.snapshot.all(ResourceFlavor)[name].spec.node_labels
        if diff := affinity_diff(pods, specs[diagnosis.pod_set], labels):
            action = f"Recreate it with a node affinity that matches flavor {name}"
            result = "its affinity no longer excludes that flavor"
            yield ManualStep(
                action, expected_result=result, remedy=RemedyKind.RELAX_RULE, diff=diff
            )
            return


def _steps_for_open_check(
    diagnosis: AdmissionCheckOpen, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield where to look for the reason why the first open AdmissionCheck has not passed."""
    check = evidence.snapshot.get(AdmissionCheck, diagnosis.checks[0]) or AdmissionCheck()
    controller = check.spec.controller_name
    if controller.endswith("/provisioning-request"):
        action = "Read what the autoscaler says in the ProvisioningRequest"
        command = "describe", "provisioningrequests", "-n", evidence.namespace
        yield _kubectl_step(action, *command, look_for="the condition Provisioned")
    else:
        action = f"Read the log of {controller or 'the controller'}, which answers the check"
        yield _kubectl_step(action, "describe", "admissioncheck", diagnosis.checks[0])


def _steps_if_admissible(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    """Yield the advice for a Workload that the queue can admit right now."""
    if (
        evidence.node_fit and evidence.node_fit.is_blocked
    ):  # Its pods would get quota, but no nodes.
        action = "Add nodes for its flavor, or make room on those that exist"
        yield ManualStep(
            action,
            expected_result="its pods get nodes once it is admitted",
            remedy=RemedyKind.ADD_MACHINES,
        ).with_check(
            checks.get(
                "resourceflavors", "-o", "yaml", look_for="the nodeLabels that a new node needs"
            )
        )
    # The Workload exists in the cluster, so Kueue should have admitted it.
    if evidence.exists_in_real_cluster:
        yield check_controller()


def _steps_for_stuck_victim(
    diagnosis: VictimsNotLeaving, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield where to look if an evicted Workload does not give its quota back."""
    pods = evidence.kueue.index.by_key[diagnosis.victims[0]].pods
    if not pods:
        yield check_controller()
        return
    pod = pods[0]
    action = f"Find out with its owner why pod {pod.name} does not end"
    yield _kubectl_step(
        action, "describe", "pod", pod.name, "-n", pod.namespace, look_for="its events"
    )


def _steps_for_blocking_head(
    diagnosis: BehindTheHead, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    """Yield the advice to examine the Workload at the head of the queue, which blocks this one."""
    command = kschedx("why", evidence.kueue.index.by_key[diagnosis.head].why_argument)
    action = f"See what would help {evidence.describe_workload(diagnosis.head)}"
    yield ManualStep(
        action, confirm_command=command, makes_change=False, remedy=RemedyKind.ADD_MACHINES
    )


def _steps_for_used_quota(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    """Yield the advice to wait for the other job that holds the most of the scarce quota."""
    for key in evidence.quota_holder_keys(evidence.shortfalls[0]):
        if evidence.evidence_about(key).queued_job.owner != evidence.queued_job.owner:
            action = f"Wait for {evidence.describe_workload(key)}, and ask its owner when it ends"
            result = "its quota then goes to the workloads that wait"
            yield ManualStep(
                action,
                expected_result=result,
                makes_change=False,
                remedy=RemedyKind.WAIT,
                is_guess=True,
            )
            return


def _creation_step(
    kind: str, names: Sequence[str], result: str, evidence: AdmissionEvidence
) -> ManualStep:
    """Return the advice to create missing objects of Kueue. `result` says what that achieves."""
    action = f"Create {noun_and_names(kind, names)}"
    rows = [Row(Label.ASK, ADMINISTRATOR)]
    spec = _NEW_SPECS[kind](evidence.snapshot)
    if spec.copied:
        rows.append(Row(Label.NOTE, f"this copies {spec.copied} of each other {kind}, so check it"))
    diff = new_object_diff(kind, names[0], spec.fields)
    return ManualStep(
        action, tuple(rows), expected_result=result, remedy=RemedyKind.CREATE_MISSING, diff=diff
    ).with_check(checks.get(f"{kind.lower()}.kueue.x-k8s.io", "-o", "yaml", look_for="one to copy"))


def _kubectl_step(action: str, *arguments: str, look_for: str = "") -> ManualStep:
    """Return advice that only reads, with the arguments of its kubectl command."""
    confirm = kubectl(*arguments)
    return ManualStep(
        action, confirm_command=confirm, look_for=look_for, makes_change=False, is_guess=True
    )


def check_controller() -> ManualStep:
    """Return the advice to look at Kueue itself."""
    action = "Check that Kueue's controller runs, and read its log"
    return _kubectl_step(
        action,
        "logs",
        "deployment/kueue-controller-manager",
        "-n",
        "kueue-system",
        look_for="lines that name the workload or its queue",
    )


def describe_workload(evidence: AdmissionEvidence) -> ManualStep:
    """Return the advice to read the status of the Workload."""
    # A Workload without a uid is not in the cluster, so the command cannot name it.
    name = (evidence.workload.name,) if evidence.workload.metadata.uid else ()
    command = "describe", "workloads.kueue.x-k8s.io", *name, "-n", evidence.namespace
    return _kubectl_step(
        "Read what Kueue says about it", *command, look_for="conditions and events"
    )
