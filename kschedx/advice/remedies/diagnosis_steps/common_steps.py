"""Builds the manual steps that several diagnoses share, such as "wait" or "recreate the pod".

A `ManualStep` is advice that no simulation can test. It has an instruction, and may have a command,
notes, and a check: a read-only command with what to look for in its output. The `Evidence` is all
that is known about the pod and its cluster.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.edits.edit import Edit, FixScope
from kschedx.advice.edits.manual import ManualStep, no_fix_step, reading_step
from kschedx.advice.edits.nodes import TaintOutOfService
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.admission import pod_refusal
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.recreation import recreate_command
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.recreation import is_new_object_refused
from kschedx.base.record import replace
from kschedx.base.words import capitalized, inflect
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionVerdict
from kschedx.diagnosis.forecasts.outlook import is_worth_waiting
from kschedx.diagnosis.forecasts.preemption_rows import name_pods
from kschedx.diagnosis.leads.actors import Actor
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.status.events import latest_event
from kschedx.model.cluster.status.programs import has_word
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import (
    delete_command,
    describe_command,
    kubectl,
    log_command,
)
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.commands.at_source import direct_to_source
lazy from kschedx.advice.commands.step_rows import step_consequence_rows

ASK_PROVIDER: Final = Row(Label.ASK, "the provider, on a managed cluster")


_NEEDS_NO_STEP: Final = (
    Situation.PREEMPTION_WILL_HELP,
    Situation.WAITING_FOR_TERMINATING,
    Situation.BEING_DELETED,
    Situation.FITS_NOW,
    Situation.FINISHED,
)
"""The situations in which nobody has to act, so that the pod gets no general advice."""


def wait_step(evidence: Evidence) -> ManualStep | None:
    """Return the step to wait for a preemption or a new node; None if neither will come."""
    if not is_worth_waiting(evidence):
        return None
    preemption = evidence.preemption
    if preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT:
        bare_victims = [
            victim.pod.key
            for victim in preemption.victims
            if not victim.pod.owner and not victim.terminating
        ]
        warning = f"nothing recreates {name_pods(bare_victims, evidence)}, so save what you need"
        notes = [Row(Label.NOTE, warning)] if bare_victims else []
        return advise_waiting("Wait for the preemption", *notes)
    # Only a pod that the answer explains in full gets a simulation, which counts the new nodes.
    outcome = evidence.waiting_outcome if evidence.is_explained_in_full else None
    node_count = max(outcome.added_node_count, 1) if outcome else 1
    return advise_waiting(f"Wait for the new {inflect(node_count, 'node', 'nodes')}")


def advise_waiting(action: str, *notes: Row) -> ManualStep:
    """Return a step that only waits."""
    return ManualStep(action, notes, makes_change=False, remedy=RemedyKind.WAIT)


def recreate_step(
    evidence: Evidence,
    *notes: Row,
    verb: str = "Delete",
    result: str = "a new pod starts afresh",
) -> ManualStep:
    """Return the step that deletes the pod and has it created again, with notes on the risks.

    The instruction begins with `verb`, and `result` says what it achieves.
    """
    pod = evidence.pod
    owner = evidence.pod.metadata.controller
    make_step = partial(
        ManualStep, expected_result=result, remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    )
    if owner is None:
        # Nothing recreates this pod, so the command has to do it, or else the user.
        command = (
            recreate_command(pod, (), evidence.snapshot) if evidence.pod_exists else NO_COMMAND
        )
        if command and (refusal := pod_refusal(pod, evidence.snapshot)):
            notes += (Row(Label.HARM, f"the API server would refuse the same pod: {refusal}"),)
            command = NO_COMMAND
        if not command:
            check = checks.manifest(
                "pod", pod.key, "its manifest. Save it, as it has no controller"
            )
            return make_step(f"{verb} the pod and create it again", notes).with_check(check)
        return make_step(f"{verb} the pod and create it again", notes, command)
    kind = workload_kind(owner)
    if kind.runs_to_completion:
        notes += (Row(Label.HARM, "can count as a failure, and fail the Job at its backoffLimit"),)
    elif not kind.recreates_deleted_pods and not operator_of_pod(pod, evidence.snapshot):
        notes += (Row(Label.UNSURE, f"whether its {owner.kind} replaces a deleted pod, or fails"),)
    action = f"{verb} the pod, so that {evidence.workload_of(pod)} recreates it"
    return make_step(action, notes, delete_command([pod.key]), deleted_pods=(pod.key,))


def edit_step(
    edit: Edit,
    evidence: Evidence,
    *notes: Row,
    result: str = "this no longer blocks the pod",
    is_sure: bool = False,
) -> ManualStep:
    """Return the advice to make an edit in the pod's template, such as correcting a value.

    Unless `is_sure` is set, the instruction ends with "if that is meant".
    """
    proviso = "" if is_sure else ", if that is meant"
    workload = evidence.subject_name or evidence.own_workload
    action = capitalized(f"{edit.message} in {workload}{proviso}")
    return ManualStep(
        action,
        notes,
        expected_result=result,
        edits=(edit,),
        changes_template=True,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def with_node_label(step: ManualStep, key: str) -> ManualStep:
    """Give the step a command that sets the label `key`, with placeholders for node and value."""
    note = Row(Label.NOTE, "run it for each node, with the value for that node")
    command = kubectl("label", "nodes", "NODE", f"{key}=VALUE")
    return replace(step, notes=(*step.notes, note), command=command)


def with_out_of_service(step: ManualStep, node: str) -> ManualStep:
    """Give the step the command that taints a node out-of-service, once it is powered off.

    That taint detaches the node's volumes without asking its kubelet.
    """
    note = Row(Label.NOTE, "remove the taint once the node has recovered")
    edit = TaintOutOfService(node, Check(step.confirm_command, step.look_for))
    step = replace(step, notes=(*step.notes, note), edits=(edit,))
    return step.with_command_after(edit.until_clause, edit.command())


def events_step(evidence: Evidence, action: str = "Read the pod's events") -> ManualStep:
    """Return advice that changes nothing, with the command that shows the pod's events."""
    return reading_step(action, describe_command(evidence.pod), look_for="the newest Warning")


def fallback_check(evidence: Evidence) -> Check:
    """Return where to look for the cause of a pod's state, if nothing more is known."""
    pod = evidence.pod
    if pod.spec.node_name:
        return checks.kubelet_log(pod.spec.node_name, f"lines with {pod.name}")
    all_namespaces = ""
    return checks.warnings(all_namespaces, "those of nodes, volumes and autoscalers")


def last_resort_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield one general piece of advice for a Pending pod for which no fix was found."""
    pod = evidence.pod
    situation = evidence.situation
    if pod.spec.node_name or situation in _NEEDS_NO_STEP or evidence.gets_new_node:
        return
    shortage = evidence.shortage
    rejections = evidence.funnel.remaining_groups
    if (
        shortage is not None and not shortage.are_nodes_too_small
    ):  # an empty node would be large enough
        room = (
            "a pod slot"
            if shortage.resource == PODS
            else evidence.display_unit(shortage.resource).noun
        )
        yield ManualStep(
            f"Free {room} on {shortage.closest_node}",
            (Row(Label.ASK, "the owners of its pods, which of them can shrink or end"),),
            expected_result="the pod is scheduled there",
            confirm_command=kubectl("describe", "node", shortage.closest_node),
            look_for="its largest pods, under Non-terminated Pods",
            remedy=RemedyKind.STOP_OTHER,
        )
    elif situation is Situation.PLACEMENT_EXCLUDES_ALL and any(group.cause for group in rejections):
        return  # no change of a rule or a node has worked, and the answer has a Check row already
    elif quoted_reason(pod) or latest_event(evidence.snapshot, pod) or evidence.has_no_events:
        # The pod's events would tell the user nothing new.
        scheduler_pods = ("pods", "-n", "kube-system", "-l", "component=kube-scheduler")
        check = checks.get(
            *scheduler_pods, look_for="its pod. If there is none, the provider has the log"
        )
        yield no_fix_step("Ask an administrator to read the scheduler's log", check)
    elif pod.metadata.uid:  # only a pod that exists in the cluster has events
        yield events_step(evidence, "Read the pod's events, where its scheduler may say more")


def with_command_of_edit(manual: ManualStep, edit: Edit, evidence: Evidence) -> ManualStep:
    """Give a manual step the command that makes an edit.

    The step also gets notes on what the command recreates, and on where else to make the change so
    that no operator or deploy tool reverts it.
    """
    scope = FixScope(evidence.cluster, evidence.pod.namespace, evidence.pod)
    at_source = direct_to_source(edit.linked_step(evidence.pod, evidence.cluster), scope)
    notes = *manual.notes, *step_consequence_rows([at_source], scope), *at_source.in_git_rows
    if is_new_object_refused((edit,), evidence.pod, evidence.cluster):
        refusal = Row(Label.HARM, "a quota or another rule of the namespace refuses the new object")
        return replace(manual, notes=(*manual.notes, refusal))
    return replace(manual, command=at_source.step.command, notes=notes)


def check_component_step(actor: Actor) -> ManualStep:
    """Return the advice to check a component that the pod waits for, such as a CSI driver.

    The component is not known to be broken. The step shows its log if its pod is identified, or
    else its Lease, or else all pods.
    """
    known = actor.known_product  # what kschedx's tables say about this kind of component
    lease = actor.lease
    name = actor.name
    if actor.pod is not None and actor.certainty is Certainty.SEEN:
        if known.taint_remover:  # another program removes this component's startup taint
            return find_pods_step(f"Check the log of {known.taint_remover}")
        look_for = "the last error, and whether it repeats"
        return reading_step(f"Check the log of {name}", log_command(actor.pod), look_for=look_for)
    notes = [Row(Label.NOTE, known.check_advice)] if known.check_advice else []
    if pod := _pod_of_likely_program(actor):
        return reading_step(
            f"Read the log of pod {pod.key}, which by its name may be {name}",
            log_command(pod),
            *notes,
            look_for="the last error, and whether it repeats",
        )
    if known.may_be_hidden:
        notes.append(ASK_PROVIDER)
    action = f"Check that {name} runs, and read its log"
    command = describe_command(lease) if lease is not None else NO_COMMAND
    if known.is_part_of_kubernetes and not command:
        command = kubectl("describe", "lease", known.lease_name, "-n", "kube-system")
    if command:
        return reading_step(action, command, *notes, look_for="a Renew Time of seconds ago")
    return find_pods_step(action, *notes)


def _pod_of_likely_program(actor: Actor) -> Pod | None:
    """Return a Ready pod of the central program whose name suits the actor's name and its work.

    Return None if there is no such program, or if a Lease shows better who does the work.
    """
    program = actor.program
    if program is None or program.per_node or actor.need.duty.per_node or actor.lease is not None:
        return None
    if not any(has_word(program.name, word) for word in actor.need.duty.words.split()):
        return None
    return next((pod for pod in program.pods if pod.ready), None)


def find_pods_step(action: str, *notes: Row) -> ManualStep:
    """Return the step that looks for a program whose pods are not known."""
    command = kubectl("get", "pods", "--all-namespaces")
    return reading_step(action, command, *notes, look_for="its pods, and whether they are Ready")
