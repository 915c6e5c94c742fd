"""The fixes for a pod that waits because of its scheduler, and not of the nodes."""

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
    check_step,
    edit_step,
    events_step,
    find_pods_step,
    recreate_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    edit_diff,
    metadata_diff,
    spec_check,
    with_lower_requests,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step
from kschedx.advice.remedies.new_nodes.manual import with_first_node_group, with_profile
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import capitalized, format_count, join_few_names
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import (
    decision,
    event_rows,
    scheduler_pod,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.fits import (
    SchedulerDisagrees,
    SchedulerOutdated,
    SchedulerSilent,
    last_attempt_failed,
    lost_api_server,
    misses_pods,
    waited_too_long,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.held_back import (
    GangIncomplete,
    GangNotChecked,
    Gated,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.other_schedulers import (
    FargateRefuses,
    OtherScheduler,
    UnknownScheduler,
    named_by,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.undecided import (
    KindsNotRead,
    RuleNotReplayed,
    SchedulerError,
    resources_to_save,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.event import Event
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.kube_gangs import gang_of
from kschedx.model.cluster.node_kinds import is_serverless
from kschedx.model.cluster.printed_commands import delete_command, kubectl, log_command
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_kinds import FARGATE_MOST, MANAGED_LABELS, RESTRICTIONS, SCHEDULER
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME, POD_GROUP_KEYS

# The steps to look into the scheduler's decision on a pod.

NO_LEADER: Final = Row(Label.HARM, "no pod is scheduled until a scheduler leads again")


def log_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the step to read the scheduler's log, if the snapshot has the scheduler's pod."""
    if (scheduler := scheduler_pod(evidence)) is not None:
        yield reading_step(
            "Read the scheduler's log",
            log_command(scheduler),
            look_for="errors, and the name of the pod",
        )


def restart_step(evidence: Evidence, missed: str) -> ManualStep:
    """Return the advice to restart the scheduler, so that it reads the `missed` objects again."""
    scheduler = scheduler_pod(evidence)
    notes = [NO_LEADER]
    if scheduler is not None and MIRROR in scheduler.metadata.annotations:
        note = "stop its container on the node, as deleting a static pod restarts nothing"
        notes.append(Row(Label.NOTE, note))
    elif scheduler is None and evidence.pod.spec.scheduler_name in ("", DEFAULT_NAME):
        nodes = evidence.cluster.nodes.values()
        if any(key in node.labels for node in nodes for key in MANAGED_LABELS):
            return ManualStep(
                f"Ask your provider whether the scheduler has missed a change of {missed}",
                result="the provider restarts it, which nobody else can",
            ).with_check(checks.scheduler_lease())
        notes.append(ASK_PROVIDER)
    result = f"it reads all {missed} again"
    step = ManualStep("Restart the leading scheduler", tuple(notes), result=result)
    if scheduler and scheduler.metadata.controller and MIRROR not in scheduler.metadata.annotations:
        keys = (scheduler.key,)
        step = replace(step, command=delete_command(keys), deleted_pods=keys)
    return step.with_check(
        checks.scheduler_lease()
        if evidence.pod.spec.scheduler_name in ("", DEFAULT_NAME)
        else checks.get("leases", checks.EVERYWHERE, look_for="the holder of its Lease")
    )


# The fixes for a pod that fits a node in the replay, and is Pending all the same.

_TRIED_ANEW: Final = "the scheduler tries a new pod"


def scheduler_disagrees_steps(
    found: SchedulerDisagrees, evidence: Evidence
) -> Iterator[ManualStep]:
    if last_attempt_failed(evidence.pod):
        yield _check_scheduler(evidence)
        if lost_api_server(evidence.pod):
            action = "Restart the scheduler, if the API server is healthy and the pod stays Pending"
            yield ManualStep(action, (NO_LEADER,), result="it connects again").with_check(
                checks.get("--raw=/readyz", look_for="ok, from the API server")
            )
        return
    if misses_pods(evidence):
        yield save_step(evidence.snapshot, "pods")
        return
    if has_retried := waited_too_long(evidence):
        yield recreate_step(evidence, result=_TRIED_ANEW)
    yield ManualStep(
        "Pass the scheduler's own settings with --scheduler-config, if the pod stays Pending",
        result="kschedx replays them, which may explain the difference",
        changes=False,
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
        yield restart_step(evidence, "nodes and pods")


def scheduler_outdated_steps(found: SchedulerOutdated, evidence: Evidence) -> Iterator[ManualStep]:
    yield restart_step(evidence, "nodes")


def scheduler_silent_steps(found: SchedulerSilent, evidence: Evidence) -> Iterator[ManualStep]:
    if found.is_overlooked(evidence):
        yield recreate_step(evidence, result=_TRIED_ANEW)
        yield restart_step(evidence, "pods")
    elif found.handles_newer_pods:
        if not evidence.snapshot.read(Event, evidence.pod.namespace):
            yield events_step(evidence)
        yield _check_scheduler(evidence)


def _check_scheduler(evidence: Evidence) -> ManualStep:
    return check_step(evidence.actor(decision(evidence)))


# The fixes for a pod about which the replay cannot decide.


def kinds_not_read_steps(found: KindsNotRead, evidence: Evidence) -> Iterator[ManualStep]:
    if found.forbidden:
        names = join_few_names(found.kinds)
        yield ManualStep(
            f"Ask for the right to list {names} objects, if you lack it",
            result="kschedx can check the pod",
            changes=False,
        ).with_check(Check(kubectl("auth", "can-i", "--list"), "the verb list for these kinds"))
    elif resources := resources_to_save(found.kinds):
        yield saving_step(
            "Save the missing objects, and read them with another -f more.json",
            resources,
            Row(Label.NOTE, "if the cluster has none, add --complete"),
        )


def scheduler_error_steps(found: SchedulerError, evidence: Evidence) -> Iterator[ManualStep]:
    check = spec_check(evidence, "affinity", "the key or the value that the error quotes")
    step = no_fix_step("Look for the invalid value, first in the pod's affinity", check)
    yield replace(step, remedy=RemedyKind.CORRECT_VALUE)


def rule_not_replayed_steps(found: RuleNotReplayed, evidence: Evidence) -> Iterator[ManualStep]:
    if not evidence.pod.metadata.uid:
        return
    if evidence.has_no_events or quoted_reason(evidence.pod) or any(event_rows(evidence)):
        yield from log_steps(evidence)
    else:
        yield events_step(evidence)


# The fixes for a pod that the scheduler holds back, because of a gate or of its gang.


def gated_steps(found: Gated, evidence: Evidence) -> Iterator[ManualStep]:
    gate = found.known
    pod = evidence.pod
    if not pod.metadata.uid:
        return
    if gate is not None and found.missing_label:
        label = kubectl(
            "label", "pod", pod.name, "-n", pod.namespace, f"{found.missing_label}=QUEUE"
        )
        diff = metadata_diff(evidence, "labels", found.missing_label, "QUEUE")
        yield ManualStep(
            f"Name a queue of namespace {pod.namespace} in the label "
            f"{found.missing_label} of "
            f"{evidence.workload_of(pod)}",
            confirm=kubectl("get", gate.queue_resource, "-n", pod.namespace),
            result=f"{gate.holder} can admit it",
            remedy=RemedyKind.CORRECT_VALUE,
            look_for="QUEUE: one of these",
            command="" if pod.metadata.controller else label,
            diff=diff if pod.metadata.controller else None,
        )
    elif gate is not None and gate.objects:
        command = kubectl("describe", gate.objects, "-n", pod.namespace)
        yield reading_step(
            f"Read what {gate.holder} waits for", command, look_for="conditions and events"
        )
    else:
        who = gate.holder if gate else f"the controller of {join_few_names(found.holders)}"
        yield find_pods_step(f"Check that {who} runs, and read its log")


class GangIncompleteProposer(Proposer):
    diagnosis: GangIncomplete

    useless = (Edit,)  # no change lets a pod fit that the scheduler does not try

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        step = partial(ManualStep, result="the scheduler tries the gang, which may not fit")
        groups = "podgroups.scheduling.k8s.io", "-n", evidence.pod.namespace
        if not found.min_count:
            action = f"Create {found.group} in namespace {evidence.pod.namespace}"
            yield step(action, remedy=RemedyKind.CREATE_MISSING).with_check(
                checks.get(*groups, look_for="a similar name")
            )
            return
        missing = format_count(found.min_count - found.pod_count, "more pod")
        yield step(
            f"Create {missing} in the group, or find out why its controller does not",
            confirm=kubectl("get", "events", "-n", evidence.pod.namespace),
            remedy=RemedyKind.CREATE_MISSING,
            look_for="FailedCreate",
        )
        action = f"Create the group anew with minCount {found.pod_count}, if that is enough"
        diff = field_diff(
            f"The gang policy of {found.group}", "minCount", found.min_count, found.pod_count
        )
        yield step(action, remedy=RemedyKind.FEWER_REPLICAS, diff=diff).with_check(
            checks.get(*groups, "-o", "yaml", look_for="its manifest, to copy")
        )


def gang_not_checked_steps(found: GangNotChecked, evidence: Evidence) -> Iterator[ManualStep]:
    gang = gang_of(evidence.pod, evidence.snapshot)
    if gang is not None and found.min_count and (gang.condition or quoted_reason(evidence.pod)):
        action = f"Make room for {found.min_count} such pods at the same time"
        yield ManualStep(
            action, result="the gang can start", remedy=RemedyKind.ADD_MACHINES
        ).with_check(Check(kubectl("describe", "nodes"), "the room under Allocated resources"))


# The fixes for a pod whose scheduler is not replayed, or does not exist.


def _check(found: FargateRefuses, evidence: Evidence) -> Check:
    code = found.restrictions[0]
    pod = evidence.pod
    if field := RESTRICTIONS[code].field:
        return spec_check(evidence, field, "the values to change")
    if code in ("ebs", "storage", "unbound-claim"):
        return checks.storage_drivers("efs.csi.aws.com")
    return checks.manifest("pod", pod.key, "its profile label and its spec")


def fargate_refuses_steps(found: FargateRefuses, evidence: Evidence) -> Iterator[ManualStep]:
    restrictions = [RESTRICTIONS[code] for code in found.restrictions]
    repairable = {"profile", "unbound-claim", "size", "other"}.issuperset(found.restrictions)
    yield _ec2_step(evidence)
    if all(each.remedy for each in restrictions):
        action, *more = dict.fromkeys(each.remedy for each in restrictions)
        in_template = any(each.in_template for each in restrictions)
        notes = tuple(Row(Label.NOTE, f"also {remedy}") for remedy in more)
        result = "the pod can stay on Fargate"
        step = ManualStep(capitalized(action), notes, result=result, in_template=in_template)
        if found.restrictions == ("other",):
            step = reading_step(step.action, "", NO_FIX)
        if most := _beyond_fargate(evidence) if found.restrictions == ("size",) else {}:
            yield with_lower_requests(step, most, evidence)
            return
        if edits := [*_off_the_host(evidence.pod, found.restrictions)]:
            step = replace(step, diff=edit_diff(evidence, *edits))
        elif found.restrictions == ("profile",):
            step = replace(recreate_step(evidence, result=result), action=step.action)
            step = with_profile(step, evidence.pod.namespace, evidence.cluster)
        else:
            step = step.with_check(_check(found, evidence))
        yield replace(
            step, remedy=RemedyKind.CORRECT_VALUE if repairable else RemedyKind.RELAX_RULE
        )


def _off_the_host(pod: Pod, restrictions: Sequence[str]) -> Iterator[PodEdit]:
    """Yield the edits that remove the pod's use of its node's network."""
    if "host-network" in restrictions:
        yield LeaveHostNetwork()
    elif "host-port" in restrictions:
        ports = (port for each in pod.spec.containers for port in each.ports if port.host_port)
        yield from (DropHostPort(port.host_port, port.protocol or "TCP") for port in ports)


def _beyond_fargate(evidence: Evidence) -> dict[str, int]:
    """Return the most that Fargate has of each resource of which the pod requests more."""
    most = {name: scheduler_amount(name, quantity) for name, quantity in FARGATE_MOST.items()}
    requests = evidence.attempt.pod.spec_requests
    return {name: most[name] for name in most if requests.get(name, 0) > most[name]}


def _ec2_step(evidence: Evidence) -> ManualStep:
    has_ec2 = not all(is_serverless(node.node) for node in evidence.cluster.nodes.values())
    action = "Run it on EC2 nodes" if has_ec2 else "Add a node group of EC2 instances for it"
    action += f", with labels that no Fargate profile matches in namespace {evidence.pod.namespace}"
    notes = []
    if SCHEDULER not in (rule.value for rule in evidence.template_differences.added):
        notes.append(Row(Label.NOTE, f"its manifest must not name {SCHEDULER}"))
    result = f"kube-scheduler tries the pod{' once it is recreated' if evidence.exists else ''}"
    check = checks.pod_labels(evidence.pod.namespace, "the label that names the Fargate profile")
    step = ManualStep(action, tuple(notes), result=result, remedy=RemedyKind.NEW_POOL)
    step = step.with_check(check)
    return step if has_ec2 else with_first_node_group(step, evidence.cluster)


def other_scheduler_steps(found: OtherScheduler, evidence: Evidence) -> Iterator[ManualStep]:
    pod = evidence.pod
    if not pod.metadata.uid:
        return
    events = events_of(evidence.snapshot, pod)
    if any(event.phrase(Meaning.REPLICAS_ON_ALL_NODES) for event in events):
        result = "each replica has a node of its own"
        yield ManualStep(
            "Add a node, or run fewer replicas", result=result, remedy=RemedyKind.ADD_MACHINES
        ).with_check(
            checks.get(
                "pods", "-n", pod.namespace, "-o", "wide", look_for="the nodes of the replicas"
            )
        )
        return
    if ahead := found.ahead(evidence):
        yield ManualStep(
            f"Find out whether {ahead[0]} can ever start",
            (Row(Label.ASK, "its owner to shrink or remove it, if it cannot"),),
            result="it no longer holds up the queue",
            changes=False,
        ).with_check(
            checks.get(
                "pods",
                checks.EVERYWHERE,
                "--field-selector=status.phase=Pending",
                look_for="its pods, and their age",
            )
        )
    if group := named_by(pod, *POD_GROUP_KEYS):
        command = kubectl("describe", "podgroup", group, "-n", pod.namespace)
        yield reading_step(
            "Read the status of its PodGroup", command, look_for="conditions and events"
        )
    quotable = any(event.is_verbatim for event in events)
    logs = list(log_steps(evidence))
    if not quotable and not evidence.has_no_events:
        yield events_step(evidence, "Read the pod's events, where its scheduler may say more")
    elif not logs:
        yield find_pods_step(f"Read the log of {found.scheduler_name}")
    yield from logs


class UnknownSchedulerProposer(Proposer):
    diagnosis: UnknownScheduler

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        found = self.diagnosis
        fits = evidence.if_tried is not None and evidence.if_tried.attempt.winners
        yield from super().edits(evidence)
        if fits and not (found.similar or found.in_use):
            yield (UseDefaultScheduler("schedulerName", found.scheduler_name, DEFAULT_NAME),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        found = self.diagnosis
        if not found.similar:
            action = f"Check that the scheduler {found.scheduler_name} is installed and runs"
            yield from tuple(log_steps(evidence)) or (find_pods_step(action),)
        elif found.similar != DEFAULT_NAME:
            pods = evidence.snapshot.all(Pod).values()
            is_unused = all(pod.spec.scheduler_name != found.similar for pod in pods)
            doubt = Row(Label.UNSURE, f"whether {found.similar} is installed: no pod uses it")
            edit = CorrectValue("schedulerName", found.scheduler_name, found.similar)
            notes = (doubt,) if is_unused else ()
            yield edit_step(edit, evidence, *notes, result=f"{found.similar} tries the pod")
