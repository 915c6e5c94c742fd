"""The advice for a workload that lacks pods, although the API server refuses none.

For example, a CronJob is suspended, a rollout waits for a crashing pod, or a StatefulSet's pod is
on a dead node. The "subject" is the object that the user has asked about, which may also be a node
or a budget. Each `*_steps` function serves one type of diagnosis, and yields manual steps: advice
that kschedx does not test in a simulation.
"""

from collections.abc import Iterator

from kschedx.advice.edits.creation import Resume
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    check_component_step,
    with_out_of_service,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.diagnosis.diagnoses.kubelet.not_pending import OnDeadNode
from kschedx.diagnosis.diagnoses.workloads.dead_nodes import HeldByDeadNode, PodsOnDeadNode
from kschedx.diagnosis.diagnoses.workloads.states import (
    ControllerSilent,
    JobsPileUp,
    NoPendingPod,
    PodNameTaken,
    PodsMissing,
    PodsNotReady,
    Suspended,
    WaitsForOldPod,
    WantsNoPods,
    count_unseen_pods,
    subject_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.reported.placement import is_rejected
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.storage.claims import writable_claims
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.printed_commands import (
    delete_command,
    describe_command,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads import workload_progress as progress
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row


def _read_more_step(evidence: Evidence) -> ManualStep:
    """Return how to find out more about a subject for which no cause is known."""
    subject = subject_of(evidence)
    item = subject.item
    if file := progress.added_manifest_file(item, subject.pods, evidence.snapshot):
        # The workload comes from the option --with, and is not in the cluster yet.
        return reading_step(
            "Check the manifest, which simulates its pods",
            kschedx("check", file, options=("-n", item.namespace)),
            look_for="pods that get no node, or that evict others",
        )
    if count_unseen_pods(evidence) >= subject.state.missing > 0:
        # According to the workload's status, the missing pods exist. Only the input lacks them.
        command = kubectl("get", "pods", "-n", item.namespace, "-o", "json")
        return reading_step("Add its pods to the input", command)
    return reading_step(
        "Read its status and its events",
        describe_command(item),
        look_for="a failing condition or a Warning",
    )


def suspended_steps(diagnosis: Suspended, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to resume a suspended or paused workload.

    A workload with Kueue's queue label gets none, because Kueue itself suspends and resumes it.
    """
    workload = subject_of(evidence).item
    if not isinstance(workload, Workload | CronJob) or QUEUE_LABEL in workload.metadata.labels:
        return
    action = f"Resume {evidence.subject_name}, unless it was stopped on purpose"
    result = "its controller creates pods again"
    if owner := workload.metadata.controller:
        note = Row(Label.NOTE, f"do that in {owner.kind} {owner.name}, which owns it")
        yield ManualStep(action, (note,), expected_result=result).with_check(
            checks.manifest(
                owner.kind.lower(),
                f"{workload.namespace}/{owner.name}",
                "a field such as suspend or paused",
            )
        )
    else:
        edit = Resume(ObjectIdentity.of(workload), diagnosis.field)
        command = edit.step(evidence.pod, evidence.cluster).command
        yield ManualStep(action, command=command, expected_result=result, edits=(edit,))


def controller_silent_steps(
    diagnosis: ControllerSilent, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice to check a controller that has not seen the workload's latest change."""
    (need,) = diagnosis.needs(evidence)
    controller = evidence.find_actor(need)
    step = check_component_step(controller)
    yield replace(step, action=f"{step.action}, if this lasts")


def jobs_pile_up_steps(diagnosis: JobsPileUp, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to delete a CronJob's waiting Jobs, which keep their old template."""
    if subject_of(evidence).state.pending:
        jobs = inflect(len(diagnosis.jobs), "the Job that waits", "the Jobs that wait")
        command = kubectl("delete", "job", *diagnosis.jobs, "-n", evidence.pod.namespace)
        yield ManualStep(
            f"Delete {jobs}, if you change the template",
            command=command,
            expected_result="only Jobs with the new template remain",
        )


def pods_not_ready_steps(diagnosis: PodsNotReady, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to read the log of the first pod that has a known fault, such as crashes."""
    proviso = "" if diagnosis.fault_persists(evidence) else ", if that lasts"
    first_fault = next(diagnosis.faults(evidence), None)
    if first_fault is None:
        return
    pod, fault = first_fault
    action = f"Find out why pod {pod.name} {fault.state}{proviso}"
    step = reading_step(action, log_command(pod, fault.container), look_for="the last error")
    # Keep the step even if other advice already says where to look.
    yield replace(step, is_always_shown=True)
    if diagnosis.in_rollout and fault.container:
        yield from _stop_old_pod_first(pod, evidence)


def _stop_old_pod_first(new_pod: Pod, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to roll out without a surge, if the old pod may lock the new pod's files.

    That is suspected if a Deployment has one replica, whose Ready pod writes to a claim of the
    crashing `new_pod`. Several replicas would show that the app can share the claim.
    """
    workload = subject_of(evidence).item
    pods = progress.active_pods(subject_of(evidence).pods)
    if not (isinstance(workload, Deployment) and workload.desired_pods == 1):
        return
    claims_in_use = {claim for pod in pods if pod.ready for claim in writable_claims(pod.spec)}
    if shared_claims := claims_in_use.intersection(writable_claims(new_pod.spec)):
        yield ManualStep(
            "Let the rollout stop the old pod first (maxSurge 0, maxUnavailable 1), "
            f"if that pod locks files in claim {min(shared_claims)}",
            (Row(Label.HARM, "it stays down if the new pod crashes for another reason"),),
            expected_result="the new pod has the claim to itself",
            remedy=RemedyKind.STRATEGY,
            is_guess=True,
            edits=(SetStrategy(key_of(workload), max_surge=0, max_unavailable=1),),
            changes_template=True,
        )


def waits_for_old_pod_steps(diagnosis: WaitsForOldPod, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a StatefulSet whose rollout waits for an old pod that is not Ready.

    With OrderedReady, it replaces no pod until all are Ready, not even the broken one.
    """
    old_pods = diagnosis.pods
    yield ManualStep(
        f"Delete {name_pods(old_pods, evidence)}, so that the current template applies",
        command=delete_command(old_pods),
        expected_result="the rollout goes on, if the current template works",
        deleted_pods=old_pods,
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    )
    yield from pods_not_ready_steps(diagnosis, evidence)


def pod_name_taken_steps(diagnosis: PodNameTaken, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a leftover pod that has the name which a StatefulSet needs."""
    leftover = evidence.snapshot.all(Pod)[diagnosis.pod]
    if leftover.terminating:
        action = f"Find out why pod {leftover.name} does not go away"
    else:
        action = f"Find out why pod {leftover.name} is there, and delete it if you can"
    yield reading_step(action, describe_command(leftover), look_for="its owner and its finalizers")


def pods_missing_steps(diagnosis: PodsMissing, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield where to look if pods are missing, unless a kubelet's rejection explains that."""
    item = subject_of(evidence).item
    forecast = evidence.waiting_forecast
    if forecast is not None and forecast.is_rollout and isinstance(item, Rollable):
        # The pods are missing only for the moment, and the trouble comes later in the rollout.
        target = f"{item.kind.lower()}/{item.name}"
        command = kschedx("simulate-upgrade", target, options=("-n", item.namespace))
        yield reading_step("See how its rollout goes on, and what would help", command)
    elif not any(map(is_rejected, subject_of(evidence).pods)):
        yield _read_more_step(evidence)


def wants_no_pods_steps(diagnosis: WantsNoPods, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to scale up a workload with no replicas, unless something else decides.

    For an object of a kind that kschedx does not model, yield only where to look.
    """
    item = subject_of(evidence).item
    state = subject_of(evidence).state
    if isinstance(item, OtherObject):
        yield _read_more_step(evidence)
    elif isinstance(item, Scalable) and not (state.remark or item.metadata.controller):
        action = f"Scale {object_name(item)} up, unless it was stopped on purpose"
        target = f"{item.kind.lower()}/{item.name}", "-n", item.namespace
        command = kubectl("scale", *target, "--replicas=1")
        yield ManualStep(action, command=command, expected_result=f"{item.name} gets a pod")


def no_pending_pod_steps(diagnosis: NoPendingPod, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the next questions to ask, if a node or a budget keeps no pod Pending.

    Those are why a waiting pod does not get the node, and what a drain would do.
    """
    item = subject_of(evidence).item
    if isinstance(item, Node):
        node = item.name
        for key, waiting in sorted(evidence.cluster.waiting.items()):
            if node in TargetPools(waiting.pod, evidence.cluster).allowed_nodes:
                command = kschedx("why", key, options=[f"--node={node}"])
                yield reading_step(f"See why {key} does not get this node", command)
                break
    else:
        pods = progress.active_pods(subject_of(evidence).pods)
        node = pods[0].spec.node_name if pods else ""
    # A drain can be simulated only if the input omits no fields and has the whole cluster.
    if (
        node
        and isinstance(item, Node | PodDisruptionBudget)
        and not evidence.snapshot.coverage.has_excerpts
        and not evidence.snapshot.lacks_rest_of_cluster
    ):
        command = kschedx("simulate-drain", node, options=["--ignore-daemonsets"])
        yield reading_step(f"See what a drain of {node} would do", command)


# The fixes for a workload whose pod is bound to a node that does not respond.


def dead_node_steps(
    diagnosis: HeldByDeadNode | PodsOnDeadNode | OnDeadNode, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the two ways out: bring the node back, or declare it out of service."""
    node = diagnosis.nodes[0]
    yield ManualStep(
        f"Bring {node} back: repair its machine, its network or its kubelet",
        confirm_command=kubectl("describe", "node", node),
        expected_result="its pods run again, or stop and are replaced",
        look_for="since when it does not report, and its last events",
        remedy=RemedyKind.OPEN_NODE,
    )
    # The taint removes all pods of the node, and not only those of the subject.
    pods = (pod for pod in evidence.snapshot.all(Pod).values() if pod.spec.node_name == node)
    danger = "a pod run beside its replacement"
    if any(writable_claims(pod.spec) for pod in pods):
        danger = "two pods write one volume"
    harm = f"if the machine still runs, this or a forced deletion lets {danger}"
    step = ManualStep(
        f"Switch the machine of {node} off, and only then taint it as out of service",
        (Row(Label.HARM, harm),),
        expected_result="Kubernetes removes its pods and detaches their volumes",
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    ).with_check(checks.node_pods(node, "the other pods that this removes"))
    yield with_out_of_service(step, node)
