"""Leads about actors: whether one is broken, absent, or alive but idle."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, Literal

from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, waiting_outlook
from kschedx.diagnosis.explain.leads.actors import Actor, ActorState
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead, LeadFacts, TracedDiagnosis
from kschedx.diagnosis.explain.meant_values import MeantTaint
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.lease import Lease
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.daemon_pods import all_tolerations, why_excluded
from kschedx.model.cluster.health import (
    IS_PENDING,
    fault_of,
    missing_machines,
)
from kschedx.model.cluster.needs import DUTIES, RETRY_SECONDS, NeedKind
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.programs import Program
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.cluster.statements import Origin

Follow = Callable[[Pod | Workload], "Followed | Literal['circle'] | None"]
"""Investigates another pod or workload. The result is None at the maximum depth, and "circle"
for one from which the investigation has come.
"""
_CAN_DEADLOCK: Final = (NeedKind.VOLUME, NeedKind.WEBHOOK)
CIRCLE: Final = "circle"
"""The code of a lead back to a pod from which the investigation has come. It is never shown."""


class Followed(Record):
    """What the investigation of another pod or workload has found."""

    lead: Lead
    """Its diagnosis, with its own leads behind it."""
    traced: TracedDiagnosis
    is_sure: bool
    """Whether that explains why a pod is Pending, or why a workload lacks pods."""


def lead_about(actor: Actor, evidence: Evidence, follow: Follow) -> Lead | None:
    """Return what is the matter with an actor; None if nothing is, or if its time is not up."""
    program = actor.program
    pod = actor.pod
    lease = actor.lease
    if program is not None and pod is not None and actor.is_broken:
        return _broken_pod(actor, program, pod, evidence, follow)
    if program is not None and actor.lacks_pod:
        return _without_pod(actor, program, evidence, follow)
    if lease is not None and (fault := fault_of(lease, evidence.cluster)):
        report = Row.of(Label.FOUND, fault.clause(f"Lease {lease.namespace}/{lease.name}"))
        lead = _lead("actor-absent", actor, evidence, "does not renew its Lease", report)
        return replace(lead, source=fault.source)
    return None


def lead_about_idle(actor: Actor, evidence: Evidence) -> Lead:
    """Return the lead for an actor that should have acted, although it does not look broken."""
    pod = actor.pod
    lease = actor.lease
    rows: list[Row] = []
    if pod is not None:
        ready = f"pod {evidence.name(pod.key)}{actor.on_node} is Ready"
        rows.append(Row(Label.FOUND, ready, source=Origin.of(pod, "status")))
    if lease is not None and (holder := lease.spec.holder_identity.partition("_")[0]):
        holds = f"{holder} holds Lease {lease.name}, and renews it"
        source = Origin.of(lease, "spec")
        rows.append(Row(Label.FOUND, holds, source=source, is_detail=pod is not None))
    if rows:
        return _lead("actor-idle", actor, evidence, "runs but is overdue", *rows)
    if Lease.kind_name in evidence.snapshot.unread and not actor.need.duty.per_node:
        rows.append(Row(Label.UNSURE, f"whether {actor.name} has a leader: Leases were not read"))
    lead = _lead("actor-unknown", actor, evidence, "is overdue", *rows)
    return replace(lead, certainty=Certainty.POSSIBLE)


def lead_about_itself(actor: Actor, evidence: Evidence) -> Lead | None:
    """Return a lead if a workload waits for storage or a webhook that only it could provide."""
    need = actor.need
    program = actor.program
    if program is None or actor.state is ActorState.READY or need.kind not in _CAN_DEADLOCK:
        return None
    name = program.title()
    lead = Lead("actor-waits-for-itself", name, f"{name} waits for itself", actor.certainty)
    lead = replace(
        lead, key=f"{program.namespace}/{program.name}", facts=LeadFacts(evidence, actor=actor)
    )
    if actor.certainty is not Certainty.SEEN:
        return replace(lead, message=f"{name} may wait for itself", need=need.kind)
    is_webhook = need.kind is NeedKind.WEBHOOK
    return replace(
        lead,
        message="the webhook blocks its own pods" if is_webhook else lead.message,
        need=need.kind,
        in_headline=True,
        wanted=need.wanted,
        outlook=STAYS,
    )


def missing_machine(evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if the pod has no node, or lacks one that is reported to run without a Node."""
    cluster = evidence.cluster
    lead = partial(Lead, certainty=Certainty.SEEN, in_headline=True)
    is_overdue = evidence.scale_up is not None and evidence.scale_up.overdue
    is_lost = not cluster.nodes and "no nodes available" in quoted_reason(evidence.pod)
    is_lost |= evidence.situation is Situation.NO_NODES
    for name, report in missing_machines(cluster, starting=True) if is_overdue or is_lost else ():
        if name and is_lost:
            found = lead("node-unregistered", f"Node {name}", f"{name} has a Lease but no Node")
        elif not name:
            found = lead("node-unregistered", "an instance", "an instance has not registered")
            outlook = waiting_outlook("a new node has joined")
            found = replace(found, wanted=DUTIES[NeedKind.NODE].wanted, outlook=outlook)
        else:
            continue
        yield replace(
            found,
            source=report.source,
            rows=(Row.of(Label.FOUND, report),),
            facts=LeadFacts(evidence, node=name),
        )


def _lead(code: str, actor: Actor, evidence: Evidence, state: str, *rows: Row) -> Lead:
    """Return a lead about an actor that is not known to have a broken pod."""
    need = actor.need
    name = actor.name
    if need.overdue:
        late = f"{name} has had {format_age(need.waited or 0)} to {need.task}"
        # The headline says for how long a scheduler has been silent.
        rows = Row(Label.FOUND, late, is_detail=need.kind is NeedKind.DECISION), *rows
    return Lead(
        code,
        name,
        f"{name} {state}",
        Certainty.SEEN,
        need=need.kind,
        rows=rows,
        in_headline=True,
        wanted=need.wanted,
        outlook=waiting_outlook(f"{name} works"),
        facts=LeadFacts(evidence, actor=actor),
        state=state if name == need.name else "",
    )


def _broken(actor: Actor, program: Program, evidence: Evidence, state: str, report: Row) -> Lead:
    """Return the lead about a broken program, which is surely the actor only if that is seen."""
    need = actor.need
    name = actor_title(actor, program)
    lead = Lead(
        "actor-broken",
        program.title(),
        f"{name} {state}",
        actor.certainty,
        need=need.kind,
        source=report.source,
        key=f"{program.namespace}/{program.name}",
        rows=(report,),
        facts=LeadFacts(evidence, actor=actor),
        in_headline=True,
        wanted=need.wanted,
        state=state if name == need.name else "",
    )
    if actor.certainty is not Certainty.SEEN:
        return lead
    role = Row(Label.WHY, f"{name} should {need.task}", is_detail=True)
    return replace(lead, rows=(report, role), outlook=waiting_outlook(f"{name} works"))


def actor_title(actor: Actor, program: Program) -> str:
    """Return the well-known name of an actor, or else that of its workload."""
    is_famous = actor.known.lease and actor.certainty is Certainty.SEEN
    return actor.known.name if is_famous else program.title()


def _broken_pod(
    actor: Actor, program: Program, pod: Pod, evidence: Evidence, follow: Follow
) -> Lead:
    fault = fault_of(pod, evidence.cluster)
    assert fault is not None
    subject = f"pod {pod.key}{actor.on_node}"
    lead = partial(_broken, actor, program, evidence, fault.state)
    report = Row.of(Label.FOUND, fault.clause(subject))
    if fault.container or not pod.pending:
        found = lead(report)
        age = evidence.seconds_since(pod.metadata.creation_timestamp)
        is_new = not (fault.container or pod.terminal) and age and age < RETRY_SECONDS
        return _only_starts(found) if is_new else found
    deeper = follow(pod)
    if deeper is None:
        return lead(report)
    if isinstance(deeper, str):
        return replace(lead(report), code=CIRCLE, in_headline=False)
    adds = fault.state == IS_PENDING and deeper.is_sure  # "cannot pull its image" says enough
    if adds:
        report = _cause_row(f"{subject} is Pending", deeper.lead)
    found = _with_deeper(lead(report), deeper, in_headline=adds)
    calendar = evidence.cluster.calendar
    progress = pod.spec.node_name and StartProgress.of(pod, evidence.snapshot, calendar)
    return (
        _only_starts(found)
        if progress and progress.is_starting_normally and progress.seconds
        else found
    )


def _cause_row(symptom: str, cause: Lead) -> Row:
    return Row(Label.FOUND, f"{symptom}: {cause.message}", source=cause.source)


def _only_starts(lead: Lead) -> Lead:
    """Return a lead without its blame, as the actor's pod is new."""
    outlook = waiting_outlook(f"the new pod of {lead.subject} has started")
    lead = replace(lead, code="actor-starting", certainty=Certainty.POSSIBLE, in_headline=False)
    return replace(lead, outlook=outlook)


def _with_deeper(lead: Lead, deeper: Followed, *, in_headline: bool) -> Lead:
    """Add the diagnosis behind a lead, with its own leads."""
    because = tuple(each for each in deeper.lead.because if each.code != CIRCLE)
    diagnosis = replace(deeper.lead, because=because, in_headline=in_headline)
    facts = lead.facts and replace(lead.facts, followed=deeper.traced)
    lead = replace(lead, because=(diagnosis,), facts=facts)
    return replace(lead, rows=(*lead.rows, *lead.behind.rows)) if lead.behind else lead


def _without_pod(actor: Actor, program: Program, evidence: Evidence, follow: Follow) -> Lead:
    """Return why an actor has no pod at all, or none for the nodes that need it."""
    workload = program.workload
    name = actor_title(actor, program)
    node = evidence.cluster.nodes.get(actor.node)
    state = f"has no pod{actor.on_node}"
    lead = partial(_broken, actor, program, evidence)
    if workload and workload.one_per_node and node and (excluded := why_excluded(workload, node)):
        why = excluded[0]
        if RequiredNodeAffinity.of(Pod(spec=workload.template.spec)).matches(node):
            state, why = why, state
        if meant := misspelt_taint(workload, node, evidence):
            why = f"tolerates {meant.right}"
        found = lead(state, Row(Label.FOUND, f"{name} {why}"))
    elif workload is None:
        found = lead(state, Row(Label.FOUND, f"{name} has pods only on other nodes"))
    else:
        deeper = follow(workload)
        if isinstance(deeper, Followed) and deeper.is_sure:
            report = _cause_row(f"{name} has no pod", deeper.lead)
            return _with_deeper(lead(state, report), deeper, in_headline=True)
        found = lead(state, Row(Label.FOUND, f"{name} {state}", is_detail=True))
    if actor.need.certain:
        return found
    doubt = Row(Label.UNSURE, f"{found.message}, which may be the cause")
    found = replace(found, rows=(doubt, *(row.as_detail() for row in found.rows)))
    return replace(found, certainty=Certainty.POSSIBLE, in_headline=False, outlook=None)


def misspelt_taint(item: Workload, node: NodeView, evidence: Evidence) -> MeantTaint | None:
    """Return the correction of the node's taint, if nothing else keeps the DaemonSet off it."""
    for taint in untolerated_taints(node.node.spec.taints, all_tolerations(item))[:1]:
        meant = MeantTaint.of(taint, item.template.spec, evidence.cluster)
        if meant and not why_excluded(
            item, meant.apply_to_cluster(evidence.cluster).nodes[node.name]
        ):
            return meant
    return None
