"""The manual steps for a workload that waits for Kueue."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import Diff, diff_of, new_object
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.queues.manifest_changes import SETTINGS, affinity_diff, managing_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.diagnosis.explain.kueue.diagnoses import (
    AdmissibleNow,
    AdmissionCheckOpen,
    AdmissionNotChecked,
    AdmittedButSuspended,
    BehindTheHead,
    EvictsOthers,
    QuotaUsed,
    VictimsNotLeaving,
)
from kschedx.diagnosis.explain.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.explain.kueue.never_admitted import (
    InvalidRequests,
    NoSuitableFlavor,
    NoWorkload,
    Prerequisite,
    QueueInactive,
    WorkloadHeld,
    why_no_workload,
)
from kschedx.diagnosis.explain.kueue.owners import PRIORITY_LABEL
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Namespace
from kschedx.model.api.kueue import AdmissionCheck, ResourceFlavor
from kschedx.model.cluster.printed_commands import kschedx, kubectl
from kschedx.replay.kueue.results import (
    FlavorLabels,
    QueueObstacle,
)

ADMINISTRATOR: Final = "the queue's administrator"
_QUOTAS: Final = {"name": "FLAVOR", "resources": [{"name": "RESOURCE", "nominalQuota": "AMOUNT"}]}
_NEW_SPECS: Final[Mapping[str, Mapping[str, object]]] = {
    "ResourceFlavor": {"nodeLabels": {"LABEL_OF_ITS_NODES": "VALUE"}},
    "AdmissionCheck": {"controllerName": "ITS_CONTROLLER"},
    "ClusterQueue": {
        "namespaceSelector": {},
        "resourceGroups": [{"coveredResources": ["RESOURCE"], "flavors": [_QUOTAS]}],
    },
}


def admission_steps(found: AdmissionDiagnosis, evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    """Yield the advice for a diagnosis that no simulation can test."""
    match found:
        case _ if found.lasting:
            yield from _lasting_steps(found, evidence)
        case WorkloadHeld() | AdmissionNotChecked():
            yield describe_workload(evidence)
        case AdmittedButSuspended():
            yield check_controller()
        case EvictsOthers():
            yield advise_waiting(f"Wait, and tell the owner of {evidence.names(found.victims)}")
        case AdmissionCheckOpen():
            yield from _admission_check_open(found, evidence)
        case AdmissibleNow():
            yield from _admissible_now(evidence)
        case VictimsNotLeaving():
            yield from _victims_not_leaving(found, evidence)
        case BehindTheHead():
            yield from _behind_the_head(found, evidence)
        case QuotaUsed():
            yield from _quota_used(evidence)


def _lasting_steps(found: AdmissionDiagnosis, evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    match found:
        case NoWorkload():
            yield _no_workload(evidence)
        case QueueInactive():
            yield from _queue_inactive(evidence)
        case InvalidRequests():
            yield from _invalid_requests(found, evidence)
        case NoSuitableFlavor():
            yield from _no_suitable_flavor(found, evidence)


def _no_workload(evidence: AdmissionEvidence) -> ManualStep:
    _, action, lacking = why_no_workload(evidence)
    selector = evidence.kueue.replay.settings.managed_jobs_namespace_selector
    setting = checks.manifest("configmap", "kueue-system/kueue-manager-config", "that setting")
    events = checks.warnings(evidence.namespace, "why a pod or the Workload is not created")
    match lacking:
        case Prerequisite.NAMESPACE if selector:
            namespace = evidence.snapshot.all(Namespace)[evidence.namespace]
            step = managing_step(action, selector, namespace).with_check(setting)
        case Prerequisite.PODS:
            step = ManualStep(action, remedy=RemedyKind.CREATE_MISSING).with_check(events)
        case Prerequisite.PRIORITY_CLASS:
            wanted = evidence.queued.metadata.labels[PRIORITY_LABEL]
            diff = new_object("WorkloadPriorityClass", wanted, {"value": "PRIORITY"}, "")
            step = ManualStep(action, diff=diff, remedy=RemedyKind.CREATE_MISSING).with_check(
                events
            )
        case Prerequisite.FRAMEWORK:
            added = f"+ - {evidence.queued.integration.framework}"
            diff = Diff(SETTINGS, "integrations.frameworks", (added,))
            step = ManualStep(action, diff=diff, remedy=RemedyKind.CORRECT_VALUE).with_check(
                setting
            )
        case _:
            return check_controller()
    return replace(step, result="Kueue makes the Workload, and puts it in its queue")


def _queue_inactive(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    if evidence.verdict.obstacle is QueueObstacle.NO_CLUSTER_QUEUE:
        name = evidence.queue_name.removeprefix("ClusterQueue ")
        yield _creation_step("ClusterQueue", [name], "Kueue puts the workload in that queue")
    for inactivity in evidence.inactive:
        if inactivity.reason == "AdmissionCheckInactive":
            action = f"Find out why admission check {inactivity.names[0]} is not active"
            command = "describe", "admissioncheck", inactivity.names[0]
            yield _kubectl_step(action, *command, look_for="the condition Active")
        elif inactivity.names:
            is_flavor = inactivity.reason == "FlavorNotFound"
            kind = "ResourceFlavor" if is_flavor else "AdmissionCheck"
            others = ", unless its other faults remain" if evidence.inactive[1:] else ""
            result = f"the queue becomes active{others}"
            yield _creation_step(kind, inactivity.names, result)


def _invalid_requests(found: InvalidRequests, evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    yield ManualStep(
        f"Recreate it with valid amounts of {join_few_names(found.resources)}",
        result="Kueue accepts its requests",
        confirm=kubectl("describe", "limitranges", "-n", evidence.namespace),
        look_for="Min and Max",
        diff=diff_of(
            "Its pod template",
            {},
            dict.fromkeys(found.resources, "VALID_AMOUNT"),
            "spec.containers[*].resources.requests",
        ),
        remedy=RemedyKind.CORRECT_VALUE,
    )


def _no_suitable_flavor(
    found: NoSuitableFlavor, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    specs = {each.name: each.template.spec for each in evidence.workload.spec.pod_sets}
    owner = evidence.queued.owner
    misfits = evidence.stuck.misfits if evidence.stuck else ()
    pods = f"pod set {found.pod_set}" if len(specs) > 1 else f"{owner.kind} {owner.name}"
    for name in (misfit.flavor for misfit in misfits if isinstance(misfit, FlavorLabels)):
        labels = evidence.snapshot.all(ResourceFlavor)[name].spec.node_labels
        if diff := affinity_diff(pods, specs[found.pod_set], labels):
            action = f"Recreate it with a node affinity that matches flavor {name}"
            result = "its affinity no longer excludes that flavor"
            yield ManualStep(action, result=result, remedy=RemedyKind.RELAX_RULE, diff=diff)
            return


def _admission_check_open(
    found: AdmissionCheckOpen, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    check = evidence.snapshot.get(AdmissionCheck, found.checks[0]) or AdmissionCheck()
    controller = check.spec.controller_name
    if controller.endswith("/provisioning-request"):
        action = "Read what the autoscaler says in the ProvisioningRequest"
        command = "describe", "provisioningrequests", "-n", evidence.namespace
        yield _kubectl_step(action, *command, look_for="the condition Provisioned")
    else:
        action = f"Read the log of {controller or 'the controller'}, which answers the check"
        yield _kubectl_step(action, "describe", "admissioncheck", found.checks[0])


def _admissible_now(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    if evidence.fit and evidence.fit.is_blocked:
        action = "Add nodes for its flavor, or make room on those that exist"
        yield ManualStep(
            action,
            result="its pods get nodes once it is admitted",
            remedy=RemedyKind.ADD_MACHINES,
        ).with_check(
            checks.get(
                "resourceflavors", "-o", "yaml", look_for="the nodeLabels that a new node needs"
            )
        )
    if evidence.is_real:
        yield check_controller()


def _victims_not_leaving(
    found: VictimsNotLeaving, evidence: AdmissionEvidence
) -> Iterator[ManualStep]:
    for pod in evidence.kueue.index.by_key[found.victims[0]].pods[:1]:
        action = f"Find out with its owner why pod {pod.name} does not end"
        yield _kubectl_step(
            action, "describe", "pod", pod.name, "-n", pod.namespace, look_for="its events"
        )
        return
    yield check_controller()


def _behind_the_head(found: BehindTheHead, evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    command = kschedx("why", evidence.kueue.index.by_key[found.head].target)
    action = f"See what would help {evidence.name(found.head)}"
    yield ManualStep(action, confirm=command, changes=False, remedy=RemedyKind.ADD_MACHINES)


def _quota_used(evidence: AdmissionEvidence) -> Iterator[ManualStep]:
    for key in evidence.holders(evidence.shortfalls[0]):
        if evidence.about(key).queued.owner != evidence.queued.owner:
            action = f"Wait for {evidence.name(key)}, and ask its owner when it ends"
            result = "its quota then goes to the workloads that wait"
            yield ManualStep(
                action, result=result, changes=False, remedy=RemedyKind.WAIT, is_guess=True
            )
            return


def _creation_step(kind: str, names: Sequence[str], result: str) -> ManualStep:
    action = f"Create {noun_and_names(kind, names)}"
    ask = Row(Label.ASK, ADMINISTRATOR)
    diff = new_object(kind, names[0], _NEW_SPECS[kind])
    return ManualStep(
        action, (ask,), result=result, remedy=RemedyKind.CREATE_MISSING, diff=diff
    ).with_check(checks.get(f"{kind.lower()}.kueue.x-k8s.io", "-o", "yaml", look_for="one to copy"))


def _kubectl_step(action: str, *command: str, look_for: str = "") -> ManualStep:
    """Return advice that only reads, with the arguments of its kubectl command."""
    confirm = kubectl(*command)
    return ManualStep(action, confirm=confirm, look_for=look_for, changes=False, is_guess=True)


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
    name = (evidence.workload.name,) if evidence.workload.metadata.uid else ()
    command = "describe", "workloads.kueue.x-k8s.io", *name, "-n", evidence.namespace
    return _kubectl_step(
        "Read what Kueue says about it", *command, look_for="conditions and events"
    )
