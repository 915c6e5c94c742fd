"""The fixes for a pod that is Pending because of its scheduler, and not because of the nodes.

kschedx "replays" a pod: it computes what the real scheduler would decide. This module covers the
cases in which that does not explain the pod. For example, the pod fits and is Pending all the same,
has a scheduling gate, or names a scheduler that does not run. Each `*_steps` function or `Proposer`
class serves one type of diagnosis, and mostly yields manual steps: advice that no simulation can
test.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue, UseDefaultScheduler
from kschedx.advice.edits.edit import Edit, Edits, PodEdit
from kschedx.advice.edits.host_network import DropHostPort, LeaveHostNetwork
from kschedx.advice.edits.manual import NO_FIX, ManualStep, no_fix_step, reading_step, saving_step
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    ASK_PROVIDER,
    check_component_step,
    edit_step,
    events_step,
    find_pods_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    diff_of_edits,
    metadata_diff,
    spec_field_check,
    with_lower_requests,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_objects_step
from kschedx.advice.remedies.new_nodes.manual import with_fargate_profile, with_first_node_group
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized, format_count, join_few_names
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    scheduler_event_rows,
    scheduler_need,
    scheduler_pod,
)
from kschedx.diagnosis.diagnoses.scheduler.fits import (
    SchedulerDisagrees,
    SchedulerOutdated,
    SchedulerSilent,
    last_attempt_failed,
    lost_api_server,
    may_lack_blocking_pods,
    overdue_wait_seconds,
)
from kschedx.diagnosis.diagnoses.scheduler.held_back import (
    GangIncomplete,
    GangNotChecked,
    Gated,
)
from kschedx.diagnosis.diagnoses.scheduler.other_schedulers import (
    FargateRefuses,
    OtherScheduler,
    UnknownScheduler,
    label_or_annotation,
)
from kschedx.diagnosis.diagnoses.scheduler.undecided import (
    KindsNotRead,
    RuleNotReplayed,
    SchedulerError,
    resources_to_save,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.model.api.event import Event
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.cluster.nodes.node_kinds import is_serverless
from kschedx.model.cluster.scheduling.kube_gangs import gang_of
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import delete_command, kubectl, log_command
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_kinds import (
    FARGATE_MAX_REQUESTS,
    FARGATE_RESTRICTIONS,
    FARGATE_SCHEDULER,
    MANAGED_LABELS,
)
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME, POD_GROUP_KEYS
from kschedx.rows.row import Label, Row

# The steps that several diagnoses share.

NO_LEADER_WARNING: Final = Row(Label.HARM, "no pod is scheduled until a scheduler leads again")


def scheduler_log_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the step to read the scheduler's log, if the snapshot has the scheduler's pod."""
    if (scheduler := scheduler_pod(evidence)) is not None:
        yield reading_step(
            "Read the scheduler's log",
            log_command(scheduler),
            look_for="errors, and the name of the pod",
        )


def restart_scheduler_step(evidence: Evidence, missed_objects: str) -> ManualStep:
    """Return the advice to restart the scheduler, so that it fills its cache anew.

    `missed_objects` names what the scheduler may have missed a change of, such as "nodes".
    """
    scheduler = scheduler_pod(evidence)
    is_static_pod = (
        scheduler is not None and MIRROR_POD_ANNOTATION in scheduler.metadata.annotations
    )
    is_default_scheduler = evidence.pod.spec.scheduler_name in ("", DEFAULT_NAME)
    notes = [NO_LEADER_WARNING]
    if is_static_pod:
        note = "stop its container on the node, as deleting a static pod restarts nothing"
        notes.append(Row(Label.NOTE, note))
    elif scheduler is None and is_default_scheduler:
        # In a managed cluster, such as EKS or GKE, users cannot see or restart kube-scheduler.
        nodes = evidence.cluster.nodes.values()
        is_managed = any(key in node.labels for node in nodes for key in MANAGED_LABELS)
        if is_managed:
            return ManualStep(
                f"Ask your provider whether the scheduler has missed a change of {missed_objects}",
                expected_result="the provider restarts it, which nobody else can",
            ).with_check(checks.scheduler_lease())
        notes.append(ASK_PROVIDER)

    result = f"it reads all {missed_objects} again"
    step = ManualStep("Restart the leading scheduler", tuple(notes), expected_result=result)
    if scheduler and scheduler.metadata.controller and not is_static_pod:
        pod_keys = (scheduler.key,)
        step = replace(step, command=delete_command(pod_keys), deleted_pods=pod_keys)
    if is_default_scheduler:
        return step.with_check(checks.scheduler_lease())
    check = checks.get("leases", checks.ALL_NAMESPACES_FLAG, look_for="the holder of its Lease")
    return step.with_check(check)


# The fixes for a pod that fits a node in the replay, and is Pending all the same.

_TRIED_ANEW: Final = "the scheduler tries a new pod"


def scheduler_disagrees_steps(
    diagnosis: SchedulerDisagrees, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a pod that fits in the replay, but that the real scheduler refused."""
    if last_attempt_failed(evidence.pod):  # it ended in an error, such as a refused binding
        yield _check_scheduler_step(evidence)
        if lost_api_server(evidence.pod):
            action = "Restart the scheduler, if the API server is healthy and the pod stays Pending"
            yield ManualStep(
                action, (NO_LEADER_WARNING,), expected_result="it connects again"
            ).with_check(checks.get("--raw=/readyz", look_for="ok, from the API server"))
        return
    if may_lack_blocking_pods(evidence):
        # The scheduler's reasons are about pods that kschedx has not read.
        yield save_objects_step(evidence.snapshot, "pods")
        return
    # If the scheduler has not tried again yet, its next attempt may well succeed.
    has_retried = overdue_wait_seconds(evidence)
    if has_retried:
        yield recreate_step(evidence, result=_TRIED_ANEW)
    yield ManualStep(
        "Pass the scheduler's own settings with --scheduler-config, if the pod stays Pending",
        expected_result="kschedx replays them, which may explain the difference",
        makes_change=False,
    ).with_check(
        checks.columns(
            "pods",
            "-n",
            "kube-system",
            "-l",
            "component=kube-scheduler",
            COMMAND=".spec.containers[0].command",
            look_for="the file after --config",
        )
    )
    if has_retried:
        yield restart_scheduler_step(evidence, "nodes and pods")


def scheduler_outdated_steps(
    diagnosis: SchedulerOutdated, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the advice for a scheduler whose cache has probably missed a change of a node."""
    yield restart_scheduler_step(evidence, "nodes")


def scheduler_silent_steps(diagnosis: SchedulerSilent, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice for a pod that fits, but for which the scheduler has recorded nothing.

    Yield nothing unless the scheduler has handled newer pods, and so is known to run.
    """
    if diagnosis.is_overlooked(evidence):
        yield recreate_step(evidence, result=_TRIED_ANEW)
        yield restart_scheduler_step(evidence, "pods")
    elif diagnosis.handles_newer_pods:
        if not evidence.snapshot.was_read(Event, evidence.pod.namespace):
            yield events_step(evidence)
        yield _check_scheduler_step(evidence)


def _check_scheduler_step(evidence: Evidence) -> ManualStep:
    """Return the advice to check that the pod's scheduler runs, or to read its log."""
    return check_component_step(evidence.find_actor(scheduler_need(evidence)))


# The fixes for a pod about which the replay cannot decide.


def kinds_not_read_steps(diagnosis: KindsNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield how to give kschedx the kinds of objects, such as claims, that it has not read."""
    names = join_few_names(diagnosis.kinds)
    if evidence.snapshot.coverage.failure_of(*diagnosis.kinds):
        yield ManualStep(
            f"Ask again later, since the server failed to list {names} objects",
            expected_result="kschedx can check the pod",
            makes_change=False,
        )
    elif diagnosis.forbidden:
        yield ManualStep(
            f"Ask for the right to list {names} objects, if you lack it",
            expected_result="kschedx can check the pod",
            makes_change=False,
        ).with_check(Check(kubectl("auth", "can-i", "--list"), "the verb list for these kinds"))
    elif resources := resources_to_save(diagnosis.kinds):
        yield saving_step(
            "Save the missing objects, and read them with another -f more.json",
            resources,
            Row(Label.NOTE, "if the cluster has none, add --complete"),
        )


def scheduler_error_steps(diagnosis: SchedulerError, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield where to look if the scheduler fails with an error, usually for an invalid field."""
    check = spec_field_check(evidence, "affinity", "the key or the value that the error quotes")
    step = no_fix_step("Look for the invalid value, first in the pod's affinity", check)
    yield replace(step, remedy=RemedyKind.CORRECT_VALUE)


def rule_not_replayed_steps(diagnosis: RuleNotReplayed, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield where to look if a rule that kschedx does not model, such as an extender, may apply."""
    if not evidence.pod.metadata.uid:
        return  # the pod was never created, so there are no events or log lines about it
    if evidence.has_no_events or quoted_reason(evidence.pod) or any(scheduler_event_rows(evidence)):
        # The answer already has what the pod and its events say, so only the log can add more.
        yield from scheduler_log_steps(evidence)
    else:
        yield events_step(evidence)


# The fixes for a pod that the scheduler holds back, because of a scheduling gate, or because it
# belongs to a gang: a group of pods that must start together.


def gated_steps(diagnosis: Gated, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what to change or to read, so that the controller of the pod's gate removes it."""
    gate = diagnosis.first_known_gate  # None unless it is a known product's, such as Kueue's
    pod = evidence.pod
    if not pod.metadata.uid:
        return  # the pod was never created
    if gate is not None and (queue_label := diagnosis.missing_label):
        command = kubectl("label", "pod", pod.name, "-n", pod.namespace, f"{queue_label}=QUEUE")
        diff = metadata_diff(evidence, "labels", queue_label, "QUEUE")
        yield ManualStep(
            f"Name a queue of namespace {pod.namespace} in the label {queue_label} of "
            f"{evidence.workload_of(pod)}",
            confirm_command=kubectl("get", gate.queue_resource, "-n", pod.namespace),
            expected_result=f"{gate.controller_name} can admit it",
            remedy=RemedyKind.CORRECT_VALUE,
            look_for="QUEUE: one of these",
            looked_up_placeholder="QUEUE",
            # A pod without a controller is labelled directly. Otherwise its template has to change.
            command=NO_COMMAND if pod.metadata.controller else command,
            diff=diff if pod.metadata.controller else None,
        )
    elif gate is not None and gate.objects:  # the resource whose status says what it waits for
        command = kubectl("describe", gate.objects, "-n", pod.namespace)
        yield reading_step(
            f"Read what {gate.controller_name} waits for", command, look_for="conditions and events"
        )
    else:
        holder = (
            gate.controller_name
            if gate
            else f"the controller of {join_few_names(diagnosis.holders)}"
        )
        yield find_pods_step(f"Check that {holder} runs, and read its log")


class GangIncompleteProposer(Proposer):
    """The fixes for a pod of kube-scheduler whose group is missing, or has too few pods."""

    diagnosis: GangIncomplete

    useless = (Edit,)  # no change lets a pod fit that the scheduler does not try

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        gang = self.diagnosis
        namespace = evidence.pod.namespace
        make_step = partial(
            ManualStep, expected_result="the scheduler tries the gang, which may not fit"
        )
        pod_groups = "podgroups.scheduling.k8s.io", "-n", namespace
        if not gang.min_count:  # the group does not exist
            action = f"Create {gang.group} in namespace {namespace}"
            yield make_step(action, remedy=RemedyKind.CREATE_MISSING).with_check(
                checks.get(*pod_groups, look_for="a similar name")
            )
            return
        missing_pods = format_count(gang.min_count - gang.pod_count, "more pod")
        yield make_step(
            f"Create {missing_pods} in the group, or find out why its controller does not",
            confirm_command=kubectl("get", "events", "-n", namespace),
            remedy=RemedyKind.CREATE_MISSING,
            look_for="FailedCreate",
        )
        action = f"Create the group anew with minCount {gang.pod_count}, if that is enough"
        diff = field_diff(
            f"The gang policy of {gang.group}", "minCount", gang.min_count, gang.pod_count
        )
        yield make_step(action, remedy=RemedyKind.FEWER_REPLICAS, diff=diff).with_check(
            checks.get(*pod_groups, "-o", "yaml", look_for="its manifest, to copy")
        )


def gang_not_checked_steps(diagnosis: GangNotChecked, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to make room for the whole gang, if the scheduler has reported on it.

    The pod fits on its own, and kschedx does not check whether all pods of the gang fit at once.
    """
    gang = gang_of(evidence.pod, evidence.snapshot)
    if (
        gang is not None
        and diagnosis.min_count
        and (gang.unschedulable_message or quoted_reason(evidence.pod))
    ):
        action = f"Make room for {diagnosis.min_count} such pods at the same time"
        yield ManualStep(
            action, expected_result="the gang can start", remedy=RemedyKind.ADD_MACHINES
        ).with_check(Check(kubectl("describe", "nodes"), "the room under Allocated resources"))


# The fixes for a pod whose scheduler is not replayed, or does not exist.


def _fargate_check(diagnosis: FargateRefuses, evidence: Evidence) -> Check:
    """Return the read-only command that shows more about Fargate's first objection."""
    code = diagnosis.restrictions[0]
    if field := FARGATE_RESTRICTIONS[code].field:
        return spec_field_check(evidence, field, "the values to change")
    if code in ("ebs", "storage", "unbound-claim"):
        return checks.storage_drivers("efs.csi.aws.com")  # Fargate mounts only EFS volumes
    return checks.manifest("pod", evidence.pod.key, "its profile label and its spec")


def fargate_refuses_steps(diagnosis: FargateRefuses, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to run the pod on EC2 and, if possible, how it can stay on EKS Fargate."""
    yield _ec2_step(evidence)
    # Some restrictions, such as that Fargate has no GPUs, have no remedy.
    if all(FARGATE_RESTRICTIONS[code].remedy for code in diagnosis.restrictions):
        yield _stay_on_fargate_step(diagnosis, evidence)


def _stay_on_fargate_step(diagnosis: FargateRefuses, evidence: Evidence) -> ManualStep:
    """Return one step with the remedies for all restrictions of Fargate that the pod violates."""
    codes = diagnosis.restrictions
    restrictions = [FARGATE_RESTRICTIONS[code] for code in codes]
    action, *further_remedies = dict.fromkeys(restriction.remedy for restriction in restrictions)
    in_template = any(restriction.in_template for restriction in restrictions)
    notes = tuple(Row(Label.NOTE, f"also {remedy}") for remedy in further_remedies)
    result = "the pod can stay on Fargate"
    step = ManualStep(
        capitalized(action), notes, expected_result=result, changes_template=in_template
    )
    if codes == ("other",):  # kschedx does not know Fargate's objection
        step = reading_step(step.action, NO_COMMAND, NO_FIX)
    if codes == ("size",) and (max_amounts := _exceeded_fargate_limits(evidence)):
        return with_lower_requests(step, max_amounts, evidence)

    if edits := list(_host_network_removals(evidence.pod, codes)):
        step = replace(step, diff=diff_of_edits(evidence, *edits))
    elif codes == ("profile",):
        step = replace(recreate_step(evidence, result=result), action=step.action)
        step = with_fargate_profile(step, evidence.pod.namespace, evidence.cluster)
    else:
        step = step.with_check(_fargate_check(diagnosis, evidence))
    # The remedies for the other restrictions give up a feature that the pod's spec asks for.
    is_correction = {"profile", "unbound-claim", "size", "other"}.issuperset(codes)
    kind = RemedyKind.CORRECT_VALUE if is_correction else RemedyKind.RELAX_RULE
    return replace(step, remedy=kind)


def _host_network_removals(pod: Pod, restrictions: Sequence[str]) -> Iterator[PodEdit]:
    """Yield the edits that remove the pod's use of its node's network."""
    if "host-network" in restrictions:
        yield LeaveHostNetwork()
    elif "host-port" in restrictions:
        for container in pod.spec.containers:
            for port in container.ports:
                if port.host_port:
                    yield DropHostPort(port.host_port, port.protocol or "TCP")


def _exceeded_fargate_limits(evidence: Evidence) -> dict[str, int]:
    """Return Fargate's maximum for each resource of which the pod requests more than that."""
    limits = {
        name: scheduler_amount(name, quantity) for name, quantity in FARGATE_MAX_REQUESTS.items()
    }
    requests = evidence.attempt.pod.spec_requests
    return {name: limit for name, limit in limits.items() if requests.get(name, 0) > limit}


def _ec2_step(evidence: Evidence) -> ManualStep:
    """Return the advice to move the pod from Fargate to EC2 nodes, and to add some if need be."""
    has_ec2 = not all(is_serverless(node.node) for node in evidence.cluster.nodes.values())
    action = "Run it on EC2 nodes" if has_ec2 else "Add a node group of EC2 instances for it"
    action += f", with labels that no Fargate profile matches in namespace {evidence.pod.namespace}"
    notes = []
    # Normally a webhook of EKS sets the schedulerName. Otherwise the manifest may name it.
    if FARGATE_SCHEDULER not in (rule.value for rule in evidence.template_differences.added_rules):
        notes.append(Row(Label.NOTE, f"its manifest must not name {FARGATE_SCHEDULER}"))
    result = f"kube-scheduler tries the pod{' once it is recreated' if evidence.pod_exists else ''}"
    check = checks.pod_labels(evidence.pod.namespace, "the label that names the Fargate profile")
    step = ManualStep(action, tuple(notes), expected_result=result, remedy=RemedyKind.NEW_POOL)
    step = step.with_check(check)
    return step if has_ec2 else with_first_node_group(step, evidence.cluster)


def other_scheduler_steps(diagnosis: OtherScheduler, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield where to look if the pod has a scheduler that kschedx cannot replay, like YuniKorn."""
    pod = evidence.pod
    if not pod.metadata.uid:
        return  # the pod was never created, so its scheduler has not seen it
    events = events_of(evidence.snapshot, pod)
    if any(event.find_phrase(Meaning.REPLICAS_ON_ALL_NODES) for event in events):
        result = "each replica has a node of its own"
        yield ManualStep(
            "Add a node, or run fewer replicas",
            expected_result=result,
            remedy=RemedyKind.ADD_MACHINES,
        ).with_check(
            checks.get(
                "pods", "-n", pod.namespace, "-o", "wide", look_for="the nodes of the replicas"
            )
        )
        return

    if older_in_queue := diagnosis.ahead_in_queue(evidence):
        yield ManualStep(
            f"Find out whether {older_in_queue[0]} can ever start",
            (Row(Label.ASK, "its owner to shrink or remove it, if it cannot"),),
            expected_result="it no longer holds up the queue",
            makes_change=False,
        ).with_check(
            checks.get(
                "pods",
                checks.ALL_NAMESPACES_FLAG,
                "--field-selector=status.phase=Pending",
                look_for="its pods, and their age",
            )
        )
    if group := label_or_annotation(pod, *POD_GROUP_KEYS):
        command = kubectl("describe", "podgroup", group, "-n", pod.namespace)
        yield reading_step(
            "Read the status of its PodGroup", command, look_for="conditions and events"
        )

    can_quote_event = any(event.is_verbatim for event in events)
    read_log_steps = list(scheduler_log_steps(evidence))
    if not can_quote_event and not evidence.has_no_events:
        yield events_step(evidence, "Read the pod's events, where its scheduler may say more")
    elif not read_log_steps:  # the scheduler's pod is unknown, so the user has to find it first
        yield find_pods_step(f"Read the log of {diagnosis.scheduler_name}")
    yield from read_log_steps


class UnknownSchedulerProposer(Proposer):
    """The fixes for a pod whose schedulerName is misspelt, or names a scheduler that is not there.

    `diagnosis.similar` is the name that was probably meant, or "" if there is none.
    """

    diagnosis: UnknownScheduler

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Also propose the default scheduler, if it would place the pod and no other is meant."""
        diagnosis = self.diagnosis
        would_fit = (
            evidence.evidence_if_tried is not None and evidence.evidence_if_tried.attempt.best_nodes
        )
        yield from super().edits(evidence)
        if would_fit and not (diagnosis.similar or diagnosis.in_use):
            yield (UseDefaultScheduler("schedulerName", diagnosis.scheduler_name, DEFAULT_NAME),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        name = self.diagnosis.scheduler_name
        intended = self.diagnosis.similar
        if not intended:
            if read_log_steps := list(scheduler_log_steps(evidence)):
                yield from read_log_steps
            else:
                yield find_pods_step(f"Check that the scheduler {name} is installed and runs")
        elif intended != DEFAULT_NAME:
            pods = evidence.snapshot.all(Pod).values()
            is_unused = all(pod.spec.scheduler_name != intended for pod in pods)
            doubt = Row(Label.UNSURE, f"whether {intended} is installed: no pod uses it")
            edit = CorrectValue("schedulerName", name, intended)
            notes = (doubt,) if is_unused else ()
            yield edit_step(edit, evidence, *notes, result=f"{intended} tries the pod")
