"""Collects the advice for a pod's diagnosis, and for the faults that lie behind that diagnosis.

The diagnosis says what the pod waits for, such as a volume. A lead is a finding on whose fault that
is, such as "the CSI driver keeps crashing", and the actor is the component that should provide what
the pod needs. `Proposals` merges the steps for the diagnosis with the steps for its leads, so that
the repair of the root cause comes first.

An actor's `certainty` is SEEN if it is certain which program it is. `facts.actor_diagnosis` is the
diagnosis of the actor's own pod or workload, if kschedx has made one. A lead has the code `CIRCLE`
if pods wait for each other.
"""

from collections.abc import Iterator
from functools import cached_property, partial
from typing import Final

from kschedx.advice.commands.stopping import with_scale_command
from kschedx.advice.edits.corrections import CorrectTaint, CorrectValue, RestoreValue
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep, no_fix_step, reading_step
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import diff_of
from kschedx.advice.remedies.diagnosis_steps.common_steps import (
    ASK_PROVIDER,
    advise_waiting,
    check_component_step,
    edit_step,
    wait_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import higher_memory_limit_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.actors import Actor
from kschedx.diagnosis.leads.blame import CIRCLE, actor_title, misspelt_taint
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead, LeadFacts, TracedDiagnosis
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.nodes.daemon_pods import why_excluded
from kschedx.model.cluster.status.health import FaultKind, fault_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.status.programs import Program
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.printed_commands import (
    delete_command,
    describe_command,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.remedies.diagnosis_steps import daemon_nodes

_DEADLOCK_ACTIONS: Final = frozendict() | {
    NeedKind.VOLUME: "Give {} a volume that another provisioner makes, or an emptyDir",
    NeedKind.WEBHOOK: "Let the webhook skip the namespace of {}, with a namespaceSelector",
}
"""The way out for an actor that needs what it provides itself. `{}` is the actor's name.

For example, a webhook's own pod cannot be created while that webhook is down.
"""
_DEADLOCK_CHECKS: Final = frozendict() | {
    NeedKind.VOLUME: checks.storage_drivers("a class of another provisioner"),
    NeedKind.WEBHOOK: checks.get(
        "mutatingwebhookconfigurations,validatingwebhookconfigurations",
        look_for="the configuration to change",
    ),
}
_RESTART_KUBELET: Final = CommandLine.of(
    "ssh", "ITS_ADDRESS", "sudo", "systemctl", "restart", "kubelet"
)
_NAMESPACE_NAME_LABEL: Final = "kubernetes.io/metadata.name"
_REPAIR_ACTIONS: Final = frozendict() | {
    FaultKind.OUT_OF_MEMORY: "Give {} a higher memory limit, as it was OOMKilled",
    FaultKind.LOST_SANDBOX: (
        "Check the container runtime of {1}, as {0} gets no sandbox there either"
    ),
}
"""The instruction for a known fault of an actor's pod, formatted with (actor's name, node)."""


class Proposals(Record, dict=True):
    """The manual steps and the edits that a diagnosis and its leads call for."""

    investigation: TracedDiagnosis
    """The diagnosis, with its evidence and its leads."""

    @cached_property
    def proposer(self) -> Proposer:
        return proposer_for(self.investigation.diagnosis)

    @cached_property
    def manual_steps(self) -> tuple[ManualStep, ...]:
        """The advice that no simulation can test. The repair of the root cause comes first."""
        diagnosis_steps = list(self.proposer.manual_steps(self.investigation.evidence))
        main_lead = self.investigation.decisive_lead
        main_lead_steps = tuple(lead_steps(main_lead)) if main_lead else ()
        if main_lead_steps:
            diagnosis_steps = _subordinate_to_lead(diagnosis_steps, main_lead_steps[0])
        if (
            not self.investigation.is_stuck
            and (wait := wait_step(self.investigation.evidence)) is not None
        ):
            diagnosis_steps.insert(0, wait)

        # A step of the main lead counts as a repair even if it only says where to look. That is the
        # nearest that an answer can get to repairing the root cause.
        root_cause_steps = [
            replace(step, repairs_cause=step.repairs_cause or step.remedy.is_repair)
            for step in main_lead_steps
        ]
        unique_steps: dict[object, ManualStep] = {}
        for step in (*root_cause_steps, *diagnosis_steps, *self._steps_of_other_leads(main_lead)):
            unique_steps.setdefault(_duplicate_key(step), step)
        return tuple(unique_steps.values())

    def _steps_of_other_leads(self, main_lead: Lead | None) -> Iterator[ManualStep]:
        for lead in self.investigation.leads:
            if lead is main_lead:
                continue
            for step in lead_steps(lead):
                if lead.certainty is Certainty.POSSIBLE and step.remedy is not RemedyKind.WAIT:
                    yield replace(step, is_guess=True)  # a guess is listed after the plain fixes
                else:
                    yield step

    @cached_property
    def edits(self) -> tuple[Edits, ...]:
        """The sets of edits that address the cause. The search for fixes tries them first."""
        edits_of_steps = (step.edits for step in self.manual_steps if step.edits)
        for_pod = (edits for edits in edits_of_steps if edits not in self.actor_by_edits)
        return (*for_pod, *self.proposer.edits(self.investigation.evidence))

    @cached_property
    def actor_by_edits(self) -> dict[Edits, Actor]:
        """For the edits that give an actor a pod, that actor. They place no waiting pod."""
        actors: dict[Edits, Actor] = {}
        for first_lead in self.investigation.leads:
            lead: Lead | None = first_lead
            # An actor may wait for another one in turn, whose steps it then repeats.
            while lead and lead.facts and lead.facts.actor:
                actors |= {step.edits: lead.facts.actor for step in lead_steps(lead) if step.edits}
                lead = lead.next_actor_lead
        return actors


def _subordinate_to_lead(steps: list[ManualStep], lead_step: ManualStep) -> list[ManualStep]:
    """Return the steps of a diagnosis that are still useful after the first step of its lead."""
    useful_steps = []
    for step in steps:
        # The lead already says where to look, so a step that only reads or waits is dropped.
        if step.makes_change or step.is_always_shown:
            # Fixes are sorted by kind. As a guess, a step of an earlier kind stays behind the lead.
            is_guess = step.is_guess or step.remedy < lead_step.remedy
            useful_steps.append(replace(step, is_guess=is_guess))
    return useful_steps


def _duplicate_key(step: ManualStep) -> object:
    """Return a key for finding duplicates. Two steps that correct the same value share a key."""
    match step.edits:
        case (CorrectValue() as edit,):
            return edit.wrong, edit.right
    return step


def lead_steps(lead: Lead) -> Iterator[ManualStep]:
    """Yield the steps that a person can take about a lead; none if the lead is a mere remark."""
    if (facts := lead.facts) is None:
        return
    evidence = facts.evidence
    # The lead is about an actor, or else about the object that has or reports the fault.
    match lead.code, facts.actor or facts.item:
        case _, Actor() as actor:
            yield from _actor_steps(lead, actor, facts)
        case "similar-name", _ if facts.meant_value:  # a wrong value, and the one probably meant
            yield edit_step(CorrectValue.of(facts.meant_value), evidence)
        case "revision-changed", Workload() as workload:
            yield from _revision_steps(lead, workload, facts)
        case "pod-outdated", Object() as item:
            yield _delete_outdated_step(item, evidence)
        case "node-unregistered", _:
            yield _register_node_step(facts.node)
        case "node-at-fault", _:
            yield ManualStep(
                f"Check the logs of the kubelet and the container runtime of {facts.node}",
                (Row(Label.NOTE, "until the node is repaired, a cordon keeps new pods away"),),
                expected_result="once it is repaired, new pods start there",
            ).with_check(checks.kubelet_log(facts.node))
        case "condition", Node() as node:
            yield ManualStep(
                f"Repair {node.name}, beginning with its container runtime and its kubelet",
                expected_result="the node becomes Ready",
            ).with_check(checks.describe_object(node, "its other conditions, and its events"))
        case "condition" | "warning", Object() as item:
            yield _read_error_step(item, evidence)


def _revision_steps(lead: Lead, workload: Workload, facts: LeadFacts) -> Iterator[ManualStep]:
    """Yield the steps that take back what the workload's latest revision has changed."""
    if facts.meant_value:
        yield edit_step(RestoreValue.of(facts.meant_value), facts.evidence, is_sure=True)
    if facts.has_scheduled_new_pod and (undo := UndoRollout.of(workload, facts.evidence.snapshot)):
        is_cause = lead.certainty is Certainty.PROBABLE
        yield replace(undo.as_manual_step(is_cause=is_cause), edits=(undo,))


def _read_error_step(item: Object, evidence: Evidence) -> ManualStep:
    """Return the advice to read up on an error that an object reports, as no fix is known."""
    check = checks.describe_object(item, "its other conditions and events")
    if isinstance(item, Node):
        check = checks.kubelet_log(item.name)
    name = object_name(item, evidence.pod.namespace)
    return no_fix_step(f"Read more on that error of {name}", check)


def _delete_outdated_step(item: Object, evidence: Evidence) -> ManualStep:
    """Return the step that deletes a pod or a Job which was made from an earlier template."""
    if isinstance(item, Pod) and (owner := evidence.template_owner):
        return ManualStep(
            f"Delete the pod, so that {object_name(owner, item.namespace)} recreates it",
            command=delete_command([item.key]),
            expected_result="the new pod has the current template",
            deleted_pods=(item.key,),
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
    return ManualStep(
        f"Delete Job {item.name}",
        command=kubectl("delete", "job", item.name, "-n", item.namespace),
        expected_result="the next run has the current template",
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    )


def _register_node_step(name: str) -> ManualStep:
    """Return the step for a machine that has no Node object. `name` is empty if it is unknown."""
    make_step = partial(ManualStep, expected_result="a node joins the cluster")
    if name:
        return make_step(
            f"Restart the kubelet of {name}, as it registers its Node only when it starts",
            command=_RESTART_KUBELET,
        ).with_check(checks.kubelet_log(name, "errors that its Node is not found"))
    action = "Find the instance that has not joined, and read its log or terminate it"
    return make_step(action).with_check(
        checks.columns(
            "nodes", INSTANCE=".spec.providerID", look_for="the instances that have joined"
        )
    )


def _actor_steps(lead: Lead, actor: Actor, facts: LeadFacts) -> Iterator[ManualStep]:
    """Yield the steps for a lead about the component that should provide what the pod needs."""
    program = actor.program  # the workload or pods that were identified as the actor, if any
    if lead.code == "actor-starting":
        yield advise_waiting(f"Wait until {lead.subject} has started")
    elif lead.next_actor_lead and (deeper_steps := tuple(lead_steps(lead.next_actor_lead))):
        yield from deeper_steps  # the actor waits for something in turn, which is repaired first
    elif lead.code == "actor-idle":
        yield _restart_leader_step(actor) or check_component_step(actor)
    elif program and lead.code == "actor-waits-for-itself":
        yield _with_doubt(_end_deadlock_step(actor.need, program), actor, program)
    elif program and lead.code in ("actor-broken", CIRCLE):
        if actor.pod is not None and actor.is_broken:
            step = _repair_pod_step(actor_title(actor, program), actor.pod, facts)
        else:
            step = _provide_pod_step(actor, program, facts)
        if step.makes_change and not step.expected_result:
            step = replace(step, expected_result=actor.need.result_clause)
        yield _with_doubt(step, actor, program)
    else:
        yield check_component_step(actor)


def _restart_leader_step(actor: Actor) -> ManualStep | None:
    """Return the advice to restart an actor that holds its leader Lease, but does no work.

    Return None if no Lease names the leader, or if the actor has a known pod whose log can be read.
    """
    lease = actor.lease
    has_log = actor.pod is not None and actor.certainty is Certainty.SEEN
    if has_log or lease is None:
        return None
    host = lease.spec.holder_identity.partition("_")[0]  # usually the identity is HOSTNAME_UUID
    if not host:
        return None
    return ManualStep(
        f"Read the log of {actor.name} on {host}, and restart it there",
        (ASK_PROVIDER,) if actor.known_product.may_be_hidden else (),
        expected_result="a new leader takes over",
        confirm_command=describe_command(lease),
        look_for="a new Holder Identity",
    )


def _end_deadlock_step(need: Need, program: Program) -> ManualStep:
    """Return the step for a program that waits for a volume or a webhook that it provides."""
    name = program.title()
    action = _DEADLOCK_ACTIONS[need.kind].format(name)
    step = ManualStep(action, expected_result=f"{name} can start").with_check(
        _DEADLOCK_CHECKS[need.kind]
    )
    if need.kind is NeedKind.WEBHOOK:
        rule = {"key": _NAMESPACE_NAME_LABEL, "operator": "NotIn", "values": [program.namespace]}
        after = {"matchExpressions": [rule]}
        diff = diff_of("Its configuration", {}, after, "webhooks[*].namespaceSelector")
        step = replace(step, diff=diff)
    return step


def _with_doubt(step: ManualStep, actor: Actor, program: Program) -> ManualStep:
    """Return the step with an Unsure row, unless it is certain that `program` is the actor."""
    if actor.certainty is Certainty.SEEN:
        return step
    doubt = Row(Label.UNSURE, f"whether that {program.kind} is meant to {actor.need.actor_task}")
    return replace(step, notes=(*step.notes, doubt))


def _repair_pod_step(actor_name: str, pod: Pod, facts: LeadFacts) -> ManualStep:
    """Return the step for an actor whose pod is Pending or not Ready."""
    fault = fault_of(pod, facts.evidence.cluster)
    if fault is not None and (fault.container or not pod.pending):
        action = _REPAIR_ACTIONS.get(fault.kind, "Repair {}").format(actor_name, pod.spec.node_name)
        lacks_memory = fault.kind is FaultKind.OUT_OF_MEMORY
        diff = higher_memory_limit_diff(pod, fault.container) if lacks_memory else None
        log = Check(log_command(pod, fault.container), "the last error")
        return ManualStep(action, diff=diff).with_check(log)

    # There is no log to read, so the user should ask kschedx about the actor's pod.
    step = ManualStep(f"Repair {actor_name}", confirm_command=kschedx("why", pod.key))
    actor_diagnosis = facts.actor_diagnosis
    if actor_diagnosis is None:
        return step
    deeper_steps = Proposals(actor_diagnosis).manual_steps
    if any(lead.code == CIRCLE for lead in actor_diagnosis.leads):
        # The pods wait for each other, so the answer of `kschedx why` would only point back here.
        deeper_checks = (
            Check(s.confirm_command, s.look_for) for s in deeper_steps if s.confirm_command
        )
        step = step.with_check(next(deeper_checks, checks.describe_object(pod, "its events")))
    if deeper_steps and deeper_steps[0].makes_change:
        return replace(step, notes=(Row(Label.NOTE, f"for its pod: {deeper_steps[0].action}"),))
    return step


def _provide_pod_step(actor: Actor, program: Program, facts: LeadFacts) -> ManualStep:
    """Return the step for an actor that has no pod, or none on the node that needs it."""
    workload = program.workload
    name = actor_title(actor, program)
    evidence = facts.evidence
    if workload is None:
        return ManualStep(
            f"Let {name} run on {actor.node}: check its selector and its tolerations"
        ).with_check(checks.node_state(actor.node, "its labels and its taints"))

    # The actor is a DaemonSet whose selector, affinity or tolerations exclude the node.
    node = evidence.cluster.nodes.get(actor.node)
    if workload.one_per_node and node and (exclusion := why_excluded(workload, node)):
        if typo := misspelt_taint(workload, node, evidence):
            edit = CorrectTaint(typo.wrong, typo.right, typo.nodes)
            return ManualStep(
                capitalized(edit.message),
                command=edit.command,
                edits=(edit,),
                remedy=RemedyKind.CORRECT_VALUE,
            )
        _, action = exclusion
        return daemon_nodes.step_to_run_agent_on_node(action, workload, node)

    # The actor's workload has a diagnosis of its own, which says why it has no pod.
    if facts.actor_diagnosis and (deeper_steps := Proposals(facts.actor_diagnosis).manual_steps):
        # The template and the result in that step are the actor's, and not the user's pod's.
        return replace(deeper_steps[0], changes_template=False, expected_result="", edits=())

    if not workload.one_per_node and workload.replicas == 0:
        scale_up = ManualStep(f"Scale {name} to 1 replica, unless it was stopped on purpose")
        scale_up = with_scale_command(scale_up, workload, 1, evidence.snapshot)
        if scale_up.command or scale_up.diff:
            return scale_up
    return reading_step(
        f"Find out why {name} has no pod",
        describe_command(workload),
        look_for="its number of replicas, and a Warning",
    )


proposals_for: Final = cached_for_last(Proposals)
"""Returns the `Proposals` for a diagnosis. They are cached, as several remedies read them."""
