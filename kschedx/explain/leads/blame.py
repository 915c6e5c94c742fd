"""Leads about actors: whether one is broken, absent, or alive but idle."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, Literal

from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.lease import Lease
from kschedx.api.pod import Pod
from kschedx.api.record import Record, replace
from kschedx.api.words import as_sentence, begin_sentence
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.clock import format_age
from kschedx.cluster.daemon_pods import all_tolerations, why_excluded
from kschedx.cluster.health import OUT_OF_MEMORY, fault_of
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.cluster.programs import Program
from kschedx.ecosystem.actors import KnownActor
from kschedx.explain.evidence import Evidence
from kschedx.explain.leads.actors import Actor, ActorState
from kschedx.explain.leads.lead import Certainty, Lead
from kschedx.explain.needs import RETRY_SECONDS, NeedKind
from kschedx.explain.reported.placement import StartProgress
from kschedx.fixes.commands import describe_command, kschedx, kubectl, log_command
from kschedx.fixes.edits.corrections import CorrectTaint
from kschedx.fixes.edits.edit import Approach
from kschedx.fixes.edits.manual import ManualStep, reading_step

Follow = Callable[[Pod | Workload], "Followed | Literal['circle'] | None"]
"""Investigates another pod or workload. The result is None at the maximum depth, and "circle"
for one from which the investigation has come.
"""
_VERSION: Final = lazy_compile(r":v?((\d+)\.(\d{1,9}))")
_MAX_SKEW: Final = 1
"""The control plane's parts may be one minor version apart: kubernetes.io/releases/version-skew-policy."""
_DEADLOCKS: Final = {
    NeedKind.VOLUME: "Give {} a volume that another provisioner makes, or an emptyDir.",
    NeedKind.WEBHOOK: "Let the webhook skip the namespace of {}, with a namespaceSelector.",
}
"""The way out for an actor that needs what it provides."""


class Followed(Record):
    """What the investigation of another pod or workload has found."""

    lead: Lead
    """Its diagnosis, with its own leads behind it, and its steps."""
    is_sure: bool
    """Whether that explains why a pod is Pending, or why a workload lacks pods."""


def lead_about(actor: Actor, evidence: Evidence, follow: Follow) -> Lead | None:
    """Return what is the matter with an actor; None if nothing is, or if its time is not up."""
    program, pod = actor.program, actor.pod
    if program is not None and pod is not None and actor.is_broken:
        return _broken_pod(actor, program, pod, evidence, follow)
    if program is not None and actor.lacks_pod:
        return _without_pod(actor, program, evidence, follow)
    if actor.lease is not None and (fault := fault_of(actor.lease, evidence.cluster)):
        lease = f"Its Lease {actor.lease.namespace}/{actor.lease.name} {fault.detail}."
        state = "is probably down" if pod is None else "does not lead"
        return _lead("actor-absent", actor, actor.name, state, (lease,), check_step(actor))
    return None


def lead_about_idle(actor: Actor, evidence: Evidence) -> Lead:
    """Return the lead for an actor that should have acted, although nothing shows it to be broken."""
    pod, lease, name = actor.pod, actor.lease, actor.name
    holder = lease.spec.holder_identity.partition("_")[0] if lease is not None else ""
    sentences = []
    if pod is not None and actor.certainty is not Certainty.POSSIBLE:
        whose = f"Its pod {evidence.name(pod.key)}{f' on {actor.node}' * bool(actor.node)}"
        if actor.certainty is Certainty.PROBABLE:
            whose = f"{whose.replace('pod', 'pod is probably', 1)}, which"
        leads = f", and holds its Lease {lease.name}" if lease and holder == pod.name else ""
        sentences += [f"{whose} is Ready{leads}.", *_version_skew(actor.known, pod, evidence)]
    if lease is not None and holder and (pod is None or holder != pod.name):
        sentences.append(f"{holder} holds its Lease {lease.name}, and renews it.")
    code, state = "actor-idle", "runs but has not acted"
    if not sentences:
        code, state = "actor-unknown", f"has not acted for {format_age(actor.need.waited or 0)}"
        sentences = ["kschedx could not tell which pod runs that program."]
    if Lease.kind_name in evidence.snapshot.unread and not actor.need.duty.per_node:
        sentences.append("With the right to list Leases, kschedx could tell whether it leads.")
    return _lead(code, actor, name, state, tuple(sentences), check_step(actor))


def lead_about_itself(actor: Actor) -> Lead | None:
    """Return a lead if a workload waits for storage or a webhook that only it could provide."""
    need = actor.need
    is_sure = actor.certainty is not Certainty.POSSIBLE and actor.state is not ActorState.READY
    if actor.program is None or not is_sure or need.kind not in _DEADLOCKS:
        return None
    task = need.duty.task.format(need.name)
    return Lead(
        "actor-waits-for-itself",
        actor.program.title(),
        f"{actor.program.title()} waits for itself",
        actor.certainty,
        need=need.kind,
        sentences=(f"Only its own pods can {task}, and none of them runs.",),
        joint="and",
        wanted=need.duty.wanted.format(need.name),
        outlook="Waiting will not help.",
        steps=(ManualStep(_DEADLOCKS[need.kind].format(actor.program.title())),),
    )


def _lead(
    code: str, actor: Actor, name: str, state: str, sentences: tuple[str, ...], *steps: ManualStep
) -> Lead:
    need, program = actor.need, actor.program if code == "actor-broken" else None
    certainty = Certainty.SEEN if program is None else actor.certainty
    task = need.duty.task.format(need.name)
    verb = {Certainty.SEEN: "should", Certainty.PROBABLE: "is probably meant to"}
    duty = f"{verb.get(certainty, 'may be meant to')} {task}"
    if need.kind is NeedKind.SERVICE:
        duty = f"is probably what {need.name} waits for"
    elif program is None and need.overdue:
        duty = f"has had {format_age(need.waited or 0)} to {task}"
    short = name if program is None or name == actor.known.name else f"that {program.kind}"
    hedge = "probably " * (certainty is not Certainty.SEEN)
    outlook = f"Waiting will {hedge}not help until {short} is repaired."
    lead = Lead(
        code,
        name if program is None else program.title(),
        f"{name} {state}",
        certainty,
        need=need.kind,
        sentences=(begin_sentence(f"{name} {duty}"), *sentences),
        brief=begin_sentence(f"{short} {duty}"),
        joint="and",
        wanted=need.duty.wanted.format(need.name),
        outlook="Waiting will probably not help." if program is None else outlook,
        steps=steps,
    )
    return _as_guess(lead) if certainty is Certainty.POSSIBLE else lead


def _title(actor: Actor, program: Program) -> str:
    is_famous = actor.known.lease and actor.certainty is Certainty.SEEN
    return actor.known.name if is_famous else program.title()


def _broken_pod(
    actor: Actor, program: Program, pod: Pod, evidence: Evidence, follow: Follow
) -> Lead:
    fault = fault_of(pod, evidence.cluster)
    assert fault is not None
    name = _title(actor, program)
    its_pod = f"Its pod on {actor.node}" if actor.node else "Its pod"
    if name == actor.known.name:
        its_pod = f"Its pod {pod.key}"
    elif program.kind == "pod":
        its_pod = "It"
    lead = partial(_lead, "actor-broken", actor, name, fault.state)
    if fault.container or not pod.pending:
        action = "Raise the memory limit of" if fault.state == OUT_OF_MEMORY else "Repair"
        step = ManualStep(f"{action} {name}.", confirm=log_command(pod, fault.container))
        found = lead((f"{its_pod} {fault.detail}.",), step)
        age = evidence.seconds_since(pod.metadata.creation_timestamp)
        is_new = not (fault.container or pod.terminal) and age and age < RETRY_SECONDS
        return _only_starts(found) if is_new else found
    step = ManualStep(f"Repair {name}.", confirm=kschedx("why", pod.key))
    deeper = follow(pod)
    if deeper is None:
        return lead((f"{its_pod} {fault.detail}.",), step)
    if isinstance(deeper, str):
        return _as_guess(lead((f"{its_pod} waits in turn, so each blocks the other.",)))
    notes = tuple(own.action for own in deeper.lead.steps[:1] if own.changes)
    adds = fault.detail == "is Pending" and deeper.is_sure  # "cannot pull its image" says enough
    why = f": {deeper.lead.message}" * adds
    found = lead((f"{its_pod} {fault.detail}{why}.",), replace(step, notes=notes))
    found = _with_deeper(found, replace(deeper.lead, joint="and" * adds))
    calendar = evidence.cluster.calendar
    progress = pod.spec.node_name and StartProgress.of(pod, evidence.snapshot, calendar)
    return _only_starts(found) if progress and progress.normal and progress.seconds else found


def _only_starts(lead: Lead) -> Lead:
    """Return a lead without its blame, as the actor's pod is new."""
    wait = ManualStep(
        f"Wait until {lead.subject} has started.", approach=Approach.WAIT, changes=False
    )
    outlook = "Waiting should help, as that pod is new."
    return replace(_as_guess(lead), code="actor-starting", outlook=outlook, steps=(wait,))


def _with_deeper(lead: Lead, deeper: Lead) -> Lead:
    """Add the diagnosis behind a lead, with its own leads. The deepest fault is repaired first."""
    behind = next((own for own in deeper.because if own.joint or own.need), None)
    lead = replace(lead, because=(deeper,))
    if behind is None:
        return lead
    return replace(
        lead, sentences=(*lead.sentences, *behind.told("")), steps=behind.steps or lead.steps
    )


def _without_pod(actor: Actor, program: Program, evidence: Evidence, follow: Follow) -> Lead | None:
    """Return why an actor has no pod at all, or none for the nodes that need it."""
    workload, name = program.workload, _title(actor, program)
    node = evidence.cluster.nodes.get(actor.node)
    lead = partial(_lead, "actor-broken", actor, name)
    state = f"has no pod{f' on {actor.node}' * bool(actor.node)}"
    step = ManualStep(f"Let {name} run on {actor.node}.")
    if isinstance(workload, DaemonSet) and node and (excluded := why_excluded(workload, node)):
        why, remedy = excluded
        if RequiredNodeAffinity.of(Pod(spec=workload.template.spec)).matches(node):
            state, why = why, f"has no pod on {node.name}, whose taint keeps it out"
        found = lead(state, (f"It {why}.",), replace(step, notes=(remedy,)))
        if edit := _misspelt_taint(workload, node, evidence):
            then = (f"{name} then gets a pod on {node.name}.",)
            step = ManualStep(
                as_sentence(edit.message), then, edit.command, approach=Approach.CORRECT
            )
            found = lead(state, (f"It tolerates {edit.right}, which is probably meant.",), step)
    elif workload is None:
        notes = ("Its selector or its tolerations probably exclude that node.",)
        found = lead(state, ("It has pods only on other nodes.",), replace(step, notes=notes))
    else:
        step = reading_step(f"Find out why {name} has no pod.", describe_command(workload))
        deeper = follow(workload)
        if isinstance(deeper, Followed) and deeper.is_sure:
            steps = [replace(own, in_template=False) for own in deeper.lead.steps[:1]] or [step]
            found = lead(state, (f"It has no pod because {deeper.lead.message}.",), *steps)
            return _with_deeper(found, deeper.lead)
        found = lead(state, (f"It {state}.",), step)
    return found if actor.need.certain else _as_guess(found)


def _misspelt_taint(item: DaemonSet, node: NodeView, evidence: Evidence) -> CorrectTaint | None:
    """Return the correction of the node's taint, if nothing else keeps the DaemonSet off it."""
    for taint in untolerated_taints(node.node.spec.taints, all_tolerations(item))[:1]:
        edit = CorrectTaint.of(taint, item.template.spec, evidence.cluster)
        if edit and not why_excluded(
            item, edit.apply_to_cluster(evidence.cluster).nodes[node.name]
        ):
            return edit
    return None


def _as_guess(lead: Lead) -> Lead:
    """Return the lead as one that is only possible, and so stays out of the headline."""
    return replace(lead, certainty=Certainty.POSSIBLE, joint="", outlook="")


def check_step(actor: Actor) -> ManualStep:
    """Return the advice to look at an actor that is not known to be broken."""
    known, lease, name = actor.known, actor.lease, actor.name
    if actor.pod is not None and actor.certainty is not Certainty.POSSIBLE:
        command = "" if known.remover else log_command(actor.pod)
        return reading_step(f"Check the log of {known.remover or name}.", command)
    if actor.need.kind is NeedKind.TAINT and not known.name:
        name = f"the agent that removes {actor.need.name}"
    notes = (known.check, "On a managed cluster, only the provider can." * known.may_be_hidden)
    confirm = describe_command(lease) if lease is not None else ""
    if known.follows_kubernetes and not confirm:
        confirm = kubectl("describe", "lease", known.lease, "-n", "kube-system")
    action = f"Check that {name} runs, and read its log."
    return reading_step(action, confirm, *filter(None, notes))


def _version_skew(known: KnownActor, pod: Pod, evidence: Evidence) -> Iterator[str]:
    """Yield a sentence if the actor's version is far from the cluster's, or from the replayed one."""
    expected = evidence.snapshot.version if known.follows_kubernetes else known.replayed
    ours = _VERSION.search(f":{expected}")
    theirs = _VERSION.search(pod.spec.containers[0].image) if pod.spec.containers else None
    if ours and theirs and (ours[2] != theirs[2] or abs(int(ours[3]) - int(theirs[3])) > _MAX_SKEW):
        other = "the cluster has" if known.follows_kubernetes else "kschedx's forecast is for"
        yield f"It has version {theirs[1]}, and {other} {ours[1]}."
