"""What an investigation calls for: the proposals for its diagnosis, and the steps for its leads."""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.commands.stopping import with_replicas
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
    check_step,
    edit_step,
    inclusion_steps,
    wait_step,
)
from kschedx.advice.remedies.diagnosis_steps.own_spec import memory_diff
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.table import proposer_for
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.actors import Actor
from kschedx.diagnosis.explain.leads.blame import CIRCLE, actor_title, misspelt_taint
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead, LeadFacts, TracedDiagnosis
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.daemon_pods import why_excluded
from kschedx.model.cluster.health import (
    LOST_SANDBOX,
    OUT_OF_MEMORY,
    fault_of,
)
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.printed_commands import (
    delete_command,
    describe_command,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.model.cluster.programs import Program

_DEADLOCKS: Final = {
    NeedKind.VOLUME: "Give {} a volume that another provisioner makes, or an emptyDir",
    NeedKind.WEBHOOK: "Let the webhook skip the namespace of {}, with a namespaceSelector",
}
"""The way out for an actor that needs what it provides."""
_DEADLOCK_CHECKS: Final = {
    NeedKind.VOLUME: checks.storage_drivers("a class of another provisioner"),
    NeedKind.WEBHOOK: checks.get(
        "mutatingwebhookconfigurations,validatingwebhookconfigurations",
        look_for="the configuration to change",
    ),
}
_RESTART_KUBELET: Final = "ssh ITS_ADDRESS sudo systemctl restart kubelet"
_NAMESPACE_NAME: Final = "kubernetes.io/metadata.name"
_REPAIRS: Final = {
    OUT_OF_MEMORY: "Give {} a higher memory limit, as it was OOMKilled",
    LOST_SANDBOX: "Check the container runtime of {1}, as {0} gets no sandbox there either",
}
"""The remedy for a state of an actor's pod, with the actor's name and its node."""


class Proposals(Record, dict=True):
    """The manual steps and the edits that a diagnosis and its leads call for."""

    found: TracedDiagnosis

    @cached_property
    def proposer(self) -> Proposer:
        return proposer_for(self.found.diagnosis)

    @cached_property
    def manual_steps(self) -> tuple[ManualStep, ...]:
        """The advice that no replay can test. The repair of the deepest fault comes first."""
        steps, lead = list(self.proposer.manual_steps(self.found.evidence)), self.found.decisive
        of_lead = tuple(lead_steps(lead)) if lead else ()
        if of_lead:  # its step says where to look, and comes first
            first_kind = of_lead[0].remedy
            kept = (step for step in steps if step.changes or step.always)
            steps = [
                replace(step, is_guess=step.is_guess or step.remedy < first_kind) for step in kept
            ]
        if not self.found.is_stuck and (wait := wait_step(self.found.evidence)) is not None:
            steps.insert(0, wait)
        # Where to look is the nearest that an answer gets to a repair of the fault at the root.
        first = (
            replace(step, repairs_cause=step.repairs_cause or step.remedy.is_repair)
            for step in of_lead
        )
        others = (
            replace(step, is_guess=True)  # a guess comes after the plain remedy
            if each.certainty is Certainty.POSSIBLE and step.remedy is not RemedyKind.WAIT
            else step
            for each in self.found.leads
            if each is not lead
            for step in lead_steps(each)
        )
        by_effect: dict[object, ManualStep] = {}
        for step in (*first, *steps, *others):
            by_effect.setdefault(_effect_of(step), step)
        return tuple(by_effect.values())

    @cached_property
    def edits(self) -> tuple[Edits, ...]:
        """The sets of edits that address the cause. The search for fixes tries them first."""
        found = (step.edits for step in self.manual_steps if step.edits)
        return (*found, *self.proposer.edits(self.found.evidence))


def _effect_of(step: ManualStep) -> object:
    """Return a key that is equal for two steps that correct the same value."""
    match step.edits:
        case (CorrectValue() as edit,):
            return edit.wrong, edit.right
    return step


def lead_steps(lead: Lead) -> Iterator[ManualStep]:
    """Yield what a person can do about a lead."""
    if (facts := lead.facts) is None:
        return
    evidence = facts.evidence
    match lead.code, facts.actor or facts.item:
        case _, Actor() as actor:
            yield from _actor_steps(lead, actor, facts)
        case "similar-name", _ if facts.meant:
            yield edit_step(CorrectValue.of(facts.meant), evidence)
        case "revision-changed", Workload() as workload:
            yield from _revision_steps(lead, workload, facts)
        case "pod-outdated", Object() as item:
            yield _delete_outdated(item, evidence)
        case "node-unregistered", _:
            yield _register_node(facts.node)
        case "node-at-fault", _:
            yield ManualStep(
                f"Check the logs of the kubelet and the container runtime of {facts.node}",
                (Row(Label.NOTE, "until the node is repaired, a cordon keeps new pods away"),),
                result="once it is repaired, new pods start there",
            ).with_check(checks.kubelet_log(facts.node))
        case "condition", Node() as node:
            yield ManualStep(
                f"Repair {node.name}, beginning with its container runtime and its kubelet",
                result="the node becomes Ready",
            ).with_check(checks.described(node, "its other conditions, and its events"))
        case "condition" | "warning", Object() as item:
            yield _read_error(item, evidence)


def _revision_steps(lead: Lead, workload: Workload, facts: LeadFacts) -> Iterator[ManualStep]:
    if facts.meant:
        yield edit_step(RestoreValue.of(facts.meant), facts.evidence, is_sure=True)
    if facts.is_scheduled and (undo := UndoRollout.of(workload, facts.evidence.snapshot)):
        is_cause = lead.certainty is Certainty.PROBABLE
        yield replace(undo.as_manual_step(is_cause=is_cause), edits=(undo,))


def _read_error(item: Object, evidence: Evidence) -> ManualStep:
    check = checks.described(item, "its other conditions and events")
    if isinstance(item, Node):
        check = checks.kubelet_log(item.name)
    name = object_name(item, evidence.pod.namespace)
    return no_fix_step(f"Read more on that error of {name}", check)


def _delete_outdated(item: Object, evidence: Evidence) -> ManualStep:
    """Return the step that deletes a pod or a Job which has an earlier template."""
    if isinstance(item, Pod) and (owner := evidence.template_owner):
        return ManualStep(
            f"Delete the pod, so that {object_name(owner, item.namespace)} recreates it",
            command=delete_command([item.key]),
            result="the new pod has the current template",
            deleted_pods=(item.key,),
            remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
        )
    return ManualStep(
        f"Delete Job {item.name}",
        command=kubectl("delete", "job", item.name, "-n", item.namespace),
        result="the next run has the current template",
        remedy=RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM,
    )


def _register_node(name: str) -> ManualStep:
    """Return the step for a machine without a Node. Its name may be unknown."""
    step = partial(ManualStep, result="a node joins the cluster")
    if name:
        return step(
            f"Restart the kubelet of {name}, as it registers its Node only when it starts",
            command=_RESTART_KUBELET,
        ).with_check(checks.kubelet_log(name, "errors that its Node is not found"))
    action = "Find the instance that has not joined, and read its log or terminate it"
    return step(action).with_check(
        checks.columns(
            "nodes", INSTANCE=".spec.providerID", look_for="the instances that have joined"
        )
    )


def _actor_steps(lead: Lead, actor: Actor, facts: LeadFacts) -> Iterator[ManualStep]:
    program = actor.program
    if lead.code == "actor-starting":
        yield advise_waiting(f"Wait until {lead.subject} has started")
    elif lead.behind and (deeper := tuple(lead_steps(lead.behind))):
        yield from deeper  # the deepest fault is repaired first
    elif lead.code == "actor-idle":
        yield _restart_leader(actor) or check_step(actor)
    elif program and lead.code == "actor-waits-for-itself":
        yield _with_doubt(_end_deadlock(actor.need, program), actor, program)
    elif program and lead.code in ("actor-broken", CIRCLE):
        if actor.pod is not None and actor.is_broken:
            step = _repair_pod(actor_title(actor, program), actor.pod, facts)
        else:
            step = _provide_pod(actor, program, facts)
        if step.changes and not step.result:
            step = replace(step, result=actor.need.result)
        yield _with_doubt(step, actor, program)
    else:
        yield check_step(actor)


def _restart_leader(actor: Actor) -> ManualStep | None:
    """Return the advice for an idle leader that renews its Lease, unless its log can be read."""
    lease, has_log = actor.lease, actor.pod is not None and actor.certainty is Certainty.SEEN
    if has_log or lease is None or not (holder := lease.spec.holder_identity.partition("_")[0]):
        return None
    return ManualStep(
        f"Read the log of {actor.name} on {holder}, and restart it there",
        (ASK_PROVIDER,) if actor.known.may_be_hidden else (),
        result="a new leader takes over",
        confirm=describe_command(lease),
        look_for="a new Holder Identity",
    )


def _end_deadlock(need: Need, program: Program) -> ManualStep:
    name = program.title()
    way_out = ManualStep(_DEADLOCKS[need.kind].format(name), result=f"{name} can start").with_check(
        _DEADLOCK_CHECKS[need.kind]
    )
    if need.kind is NeedKind.WEBHOOK:
        rule = {"key": _NAMESPACE_NAME, "operator": "NotIn", "values": [program.namespace]}
        after = {"matchExpressions": [rule]}
        diff = diff_of("Its configuration", {}, after, "webhooks[*].namespaceSelector")
        way_out = replace(way_out, diff=diff)
    return way_out


def _with_doubt(step: ManualStep, actor: Actor, program: Program) -> ManualStep:
    """Add to a step that the program only resembles the actor, if that is so."""
    if actor.certainty is Certainty.SEEN:
        return step
    doubt = Row(Label.UNSURE, f"whether that {program.kind} is meant to {actor.need.task}")
    return replace(step, notes=(*step.notes, doubt))


def _repair_pod(name: str, pod: Pod, facts: LeadFacts) -> ManualStep:
    """Return the step for an actor whose pod is broken."""
    fault = fault_of(pod, facts.evidence.cluster)
    if fault is not None and (fault.container or not pod.pending):
        action = _REPAIRS.get(fault.state, "Repair {}").format(name, pod.spec.node_name)
        diff = memory_diff(pod, fault.container) if fault.state == OUT_OF_MEMORY else None
        log = Check(log_command(pod, fault.container), "the last error")
        return ManualStep(action, diff=diff).with_check(log)
    step = ManualStep(f"Repair {name}", confirm=kschedx("why", pod.key))
    if facts.followed is None:
        return step
    deeper = Proposals(facts.followed).manual_steps
    if any(lead.code == CIRCLE for lead in facts.followed.leads):  # its answer would point back
        found_checks = (Check(each.confirm, each.look_for) for each in deeper if each.confirm)
        step = step.with_check(next(found_checks, checks.described(pod, "its events")))
    if deeper and deeper[0].changes:
        return replace(step, notes=(Row(Label.NOTE, f"for its pod: {deeper[0].action}"),))
    return step


def _provide_pod(actor: Actor, program: Program, facts: LeadFacts) -> ManualStep:
    """Return the step for an actor that has no pod, or none on the node that needs it."""
    workload, name, evidence = program.workload, actor_title(actor, program), facts.evidence
    if workload is None:
        return ManualStep(
            f"Let {name} run on {actor.node}: check its selector and its tolerations"
        ).with_check(checks.node_state(actor.node, "its labels and its taints"))
    node = evidence.cluster.nodes.get(actor.node)
    if workload.one_per_node and node and (excluded := why_excluded(workload, node)):
        if meant := misspelt_taint(workload, node, evidence):
            edit = CorrectTaint(meant.wrong, meant.right, meant.nodes)
            return ManualStep(
                capitalized(edit.message), (), edit.command, remedy=RemedyKind.CORRECT_VALUE
            )
        return [*inclusion_steps(excluded[1], workload, node)][-1]
    if facts.followed and (deeper := Proposals(facts.followed).manual_steps):
        return replace(deeper[0], in_template=False, result="")
    step = reading_step(
        f"Find out why {name} has no pod",
        describe_command(workload),
        look_for="its number of replicas, and a Warning",
    )
    if not workload.one_per_node and workload.replicas == 0:
        scale = ManualStep(f"Scale {name} to 1 replica, unless it was stopped on purpose")
        scale = with_replicas(scale, workload, 1, evidence.snapshot)
        step = scale if scale.command or scale.diff else step
    return step


proposals_for: Final = cached_for_last(Proposals)
"""Returns the proposals for an investigation. Several remedies read them."""
