"""The fixes for a workload or another object whose pods are not refused."""

from collections.abc import Iterator
from itertools import islice

from kschedx.advice.edits.creation import Resume
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    check_step,
    inclusion_steps,
    with_out_of_service,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.diagnosis.explain.diagnoses.kubelet.not_pending import OnDeadNode
from kschedx.diagnosis.explain.diagnoses.workloads.dead_nodes import HeldByDeadNode, PodsOnDeadNode
from kschedx.diagnosis.explain.diagnoses.workloads.states import (
    ControllerSilent,
    JobsPileUp,
    NoPendingPod,
    PodNameTaken,
    PodsMissing,
    PodsNotReady,
    SelectsNoNode,
    Suspended,
    WaitsForOldPod,
    WantsNoPods,
    subject_of,
    unseen_pods,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.explain.reported.placement import is_rejected
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster import workload_progress as progress
from kschedx.model.cluster.claims import writable_claims
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.printed_commands import (
    delete_command,
    describe_command,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.snapshot.snapshot import key_of


def _read_more(evidence: Evidence) -> ManualStep:
    item = subject_of(evidence).item
    if file := progress.added_manifest(item, subject_of(evidence).pods, evidence.snapshot):
        return reading_step(
            "Check the manifest, which simulates its pods",
            kschedx("check", file, options=("-n", item.namespace)),
            look_for="pods that get no node, or that evict others",
        )
    if unseen_pods(evidence) >= subject_of(evidence).state.missing > 0:
        command = kubectl("get", "pods", "-n", item.namespace, "-o", "json")
        return reading_step("Add its pods to the input", command)
    return reading_step(
        "Read its status and its events",
        describe_command(item),
        look_for="a failing condition or a Warning",
    )


def suspended_steps(found: Suspended, evidence: Evidence) -> Iterator[ManualStep]:
    item = subject_of(evidence).item
    if not isinstance(item, Workload | CronJob) or QUEUE_LABEL in item.metadata.labels:
        return
    action = f"Resume {evidence.subject_name}, unless it was stopped on purpose"
    result = "its controller creates pods again"
    if owner := item.metadata.controller:
        note = Row(Label.NOTE, f"do that in {owner.kind} {owner.name}, which owns it")
        yield ManualStep(action, (note,), result=result).with_check(
            checks.manifest(
                owner.kind.lower(),
                f"{item.namespace}/{owner.name}",
                "a field such as suspend or paused",
            )
        )
    else:
        edit = Resume(ObjectIdentity.of(item), found.field)
        command = edit.step(evidence.pod, evidence.cluster).command
        yield ManualStep(action, command=command, result=result, edits=(edit,))


def selects_no_node_steps(found: SelectsNoNode, evidence: Evidence) -> Iterator[ManualStep]:
    remedy = found.why(evidence)[1]
    result = f"it gets a pod on {found.node}"
    item = subject_of(evidence).item
    node = evidence.cluster.nodes[found.node]
    assert isinstance(item, DaemonSet)
    if found.is_finding(evidence):
        yield from inclusion_steps(remedy, item, node, result)
    elif not found.label.endswith(("kubernetes.io/os", "kubernetes.io/arch")):
        yield from inclusion_steps(remedy, item, node, result, ", if it should run there")


def controller_silent_steps(found: ControllerSilent, evidence: Evidence) -> Iterator[ManualStep]:
    step = check_step(evidence.actor(*found.needs(evidence)))
    yield replace(step, action=f"{step.action}, if this lasts")


def jobs_pile_up_steps(found: JobsPileUp, evidence: Evidence) -> Iterator[ManualStep]:
    if subject_of(evidence).state.pending:
        jobs = inflect(len(found.jobs), "the Job that waits", "the Jobs that wait")
        command = kubectl("delete", "job", *found.jobs, "-n", evidence.pod.namespace)
        yield ManualStep(
            f"Delete {jobs}, if you change the template",
            command=command,
            result="only Jobs with the new template remain",
        )


def pods_not_ready_steps(found: PodsNotReady, evidence: Evidence) -> Iterator[ManualStep]:
    condition = "" if found.lasts(evidence) else ", if that lasts"
    for pod, fault in islice(found.faults(evidence), 1):
        action = f"Find out why pod {pod.name} {fault.state}{condition}"
        yield replace(
            reading_step(action, log_command(pod, fault.container), look_for="the last error"),
            always=True,
        )
        if found.in_rollout and fault.container:
            yield from _stop_old_pod_first(pod, evidence)


def _stop_old_pod_first(new: Pod, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield a strategy without a surge, if the only old pod writes a claim of the crashing one.

    Several replicas would show that the app can share the claim.
    """
    item = subject_of(evidence).item
    pods = progress.active_pods(subject_of(evidence).pods)
    if not (isinstance(item, Deployment) and item.desired_pods == 1):
        return
    held = {claim for pod in pods if pod.ready for claim in writable_claims(pod.spec)}
    if shared := held.intersection(writable_claims(new.spec)):
        yield ManualStep(
            "Let the rollout stop the old pod first (maxSurge 0, maxUnavailable 1), "
            f"if that pod locks files in claim {min(shared)}",
            (Row(Label.HARM, "it stays down if the new pod crashes for another reason"),),
            result="the new pod has the claim to itself",
            remedy=RemedyKind.STRATEGY,
            is_guess=True,
            edits=(SetStrategy(key_of(item), 0, 1),),
            in_template=True,
        )


def waits_for_old_pod_steps(found: WaitsForOldPod, evidence: Evidence) -> Iterator[ManualStep]:
    pods = found.pods
    yield ManualStep(
        f"Delete {name_pods(pods, evidence)}, so that the current template applies",
        command=delete_command(pods),
        result="the rollout goes on, if the current template works",
        deleted_pods=pods,
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    )
    yield from pods_not_ready_steps(found, evidence)


def pod_name_taken_steps(found: PodNameTaken, evidence: Evidence) -> Iterator[ManualStep]:
    other = evidence.snapshot.all(Pod)[found.pod]
    action = "does not go away" if other.terminating else "is there, and delete it if you can"
    yield reading_step(
        f"Find out why pod {other.name} {action}",
        describe_command(other),
        look_for="its owner and its finalizers",
    )


def pods_missing_steps(found: PodsMissing, evidence: Evidence) -> Iterator[ManualStep]:
    if not any(map(is_rejected, subject_of(evidence).pods)):
        yield _read_more(evidence)


def wants_no_pods_steps(found: WantsNoPods, evidence: Evidence) -> Iterator[ManualStep]:
    item = subject_of(evidence).item
    state = subject_of(evidence).state
    if isinstance(item, OtherObject):
        yield _read_more(evidence)
    elif isinstance(item, Scalable) and not (state.remark or item.metadata.controller):
        action = f"Scale {object_name(item)} up, unless it was stopped on purpose"
        target = f"{item.kind.lower()}/{item.name}", "-n", item.namespace
        command = kubectl("scale", *target, "--replicas=1")
        yield ManualStep(action, command=command, result=f"{item.name} gets a pod")


def no_pending_pod_steps(found: NoPendingPod, evidence: Evidence) -> Iterator[ManualStep]:
    item = subject_of(evidence).item
    pods = progress.active_pods(subject_of(evidence).pods)
    node = item.name if isinstance(item, Node) else next((p.spec.node_name for p in pods), "")
    waiting = sorted(evidence.cluster.waiting.items()) if isinstance(item, Node) else ()
    may_use = (
        key for key, pod in waiting if node in TargetPools(pod.pod, evidence.cluster).open_nodes
    )
    if key := next(may_use, ""):
        command = kschedx("why", key, options=[f"--node={node}"])
        yield reading_step(f"See why {key} does not get this node", command)
    if node and isinstance(item, Node | PodDisruptionBudget) and not evidence.snapshot.unknown:
        command = kschedx("simulate-drain", node, options=["--ignore-daemonsets"])
        yield reading_step(f"See what a drain of {node} would do", command)


# The fixes for a workload whose pod is bound to a node that does not respond.


def dead_node_steps(
    found: HeldByDeadNode | PodsOnDeadNode | OnDeadNode, evidence: Evidence
) -> Iterator[ManualStep]:
    node = found.nodes[0]
    yield ManualStep(
        f"Bring {node} back: repair its machine, its network or its kubelet",
        confirm=kubectl("describe", "node", node),
        result="its pods run again, or stop and are replaced",
        look_for="since when it does not report, and its last events",
        remedy=RemedyKind.OPEN_NODE,
    )
    harm = "if the machine still runs, this or a forced deletion lets two pods write one volume"
    step = ManualStep(
        f"Switch the machine of {node} off, and only then taint it as out of service",
        (Row(Label.HARM, harm),),
        result="Kubernetes removes its pods and detaches their volumes",
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    ).with_check(checks.node_pods(node, "the other pods that this removes"))
    yield with_out_of_service(step, node)
