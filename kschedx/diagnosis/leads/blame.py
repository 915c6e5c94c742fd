"""Says what is wrong with the component that a pod waits for: it is broken, absent or idle.

An "actor" is the component that should provide what a pod needs, such as the provisioner of its
volume. Each function here turns the state of an actor into a `Lead`, a finding such as "DaemonSet
kube-system/cilium keeps crashing". A lead with `is_in_headline` appears in the answer's first
sentence, and its rows are labelled lines below. If the actor's own pod is Pending, that pod is
investigated in turn.
"""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Final, Literal

from kschedx.base.record import Record, replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, waiting_outlook
from kschedx.diagnosis.leads.actors import Actor, ActorState
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead, LeadFacts, TracedDiagnosis
from kschedx.diagnosis.meant_values import MeantTaint
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.lease import Lease
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.nodes.daemon_pods import all_tolerations, why_excluded
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.health import FaultKind, fault_of, missing_machines
from kschedx.model.cluster.status.needs import DUTIES, RETRY_SECONDS, NeedKind
from kschedx.model.cluster.status.programs import Program
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.statements import Origin
from kschedx.rows.row import Label, Row

InvestigateActor = Callable[[Pod | Workload], "ActorFindings | Literal['circle'] | None"]
"""A function that investigates the pod or the workload of an actor.

It returns None if the investigation can go no deeper, and "circle" if that pod or workload is
already being investigated.
"""
_CAN_DEADLOCK: Final = (NeedKind.VOLUME, NeedKind.WEBHOOK)
"""The needs that an actor's own pods may have too, so that the actor can never start."""
CIRCLE: Final = "circle"
"""The code of a lead that points back to a pod already under investigation. It is never shown."""


class ActorFindings(Record):
    """What the investigation of another pod or workload has found."""

    lead: Lead
    """The diagnosis of that pod or workload as a lead, with its own leads in `because`."""
    traced: TracedDiagnosis
    """The full result: the diagnosis with its evidence."""
    is_sure: bool
    """Whether the diagnosis explains why the pod is Pending, or why the workload lacks pods."""


def lead_about_faulty_actor(
    actor: Actor, evidence: Evidence, follow: InvestigateActor
) -> Lead | None:
    """Return a lead if an actor has a broken pod, lacks a pod, or does not renew its Lease.

    Return None if the actor shows none of these faults.
    """
    program = actor.program
    pod = actor.pod
    lease = actor.lease
    if program is not None and pod is not None and actor.is_broken:
        return _lead_about_broken_pod(actor, program, pod, evidence, follow)
    if program is not None and actor.lacks_pod:
        return _lead_about_missing_pod(actor, program, evidence, follow)
    if lease is not None and (fault := fault_of(lease, evidence.cluster)):
        row = Row.of(Label.FOUND, fault.clause(f"Lease {lease.namespace}/{lease.name}"))
        lead = _lead_about_silent_actor(
            "actor-absent", actor, evidence, "does not renew its Lease", row
        )
        return replace(lead, source=fault.source)
    return None


def lead_about_idle_actor(actor: Actor, evidence: Evidence) -> Lead:
    """Return the lead for an actor that should have acted, although it does not look broken."""
    pod = actor.pod
    lease = actor.lease
    rows: list[Row] = []
    if pod is not None:
        text = f"pod {evidence.relative_name(pod.key)}{actor.on_node} is Ready"
        rows.append(Row(Label.FOUND, text, source=Origin.of(pod, "status")))
    # The identity of a Lease's holder is often "NAME_ID".
    if lease is not None and (holder := lease.spec.holder_identity.partition("_")[0]):
        text = f"{holder} holds Lease {lease.name}, and renews it"
        source = Origin.of(lease, "spec")
        rows.append(Row(Label.FOUND, text, source=source, is_detail=pod is not None))
    if rows:
        return _lead_about_silent_actor("actor-idle", actor, evidence, "runs but is overdue", *rows)
    # Neither a pod nor a Lease of the actor was found, so all that is known is that it is late.
    if evidence.snapshot.coverage.is_unreadable(Lease.kind_name) and not actor.need.duty.per_node:
        rows.append(Row(Label.UNSURE, f"whether {actor.name} has a leader: Leases were not read"))
    lead = _lead_about_silent_actor("actor-unknown", actor, evidence, "is overdue", *rows)
    return replace(lead, certainty=Certainty.POSSIBLE)


def lead_about_deadlock(actor: Actor, evidence: Evidence) -> Lead | None:
    """Return a lead if a workload waits for storage or a webhook that only it could provide.

    The waiting pod must be a part of `actor`. Return None if there is no such deadlock, for example
    because another of the actor's pods is Ready.
    """
    need = actor.need
    program = actor.program
    if program is None or actor.state is ActorState.READY or need.kind not in _CAN_DEADLOCK:
        return None
    name = program.title()
    lead = Lead("actor-waits-for-itself", name, f"{name} waits for itself", actor.certainty)
    lead = replace(
        lead,
        subject_key=f"{program.namespace}/{program.name}",
        facts=LeadFacts(evidence, actor=actor),
    )
    if actor.certainty is not Certainty.SEEN:
        return replace(lead, message=f"{name} may wait for itself", need=need.kind)
    is_webhook = need.kind is NeedKind.WEBHOOK
    return replace(
        lead,
        message="the webhook blocks its own pods" if is_webhook else lead.message,
        need=need.kind,
        is_in_headline=True,
        need_clause=need.wanted,
        outlook=STAYS,
    )


def unregistered_machine_leads(evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead for each machine that seems to run, but has not registered as a Node.

    Such machines matter only if the cluster has no nodes at all, or if a scale-up is overdue.
    """
    cluster = evidence.cluster
    is_scale_up_overdue = evidence.scale_up is not None and evidence.scale_up.is_overdue
    has_no_nodes = not cluster.nodes and "no nodes available" in quoted_reason(evidence.pod)
    has_no_nodes |= evidence.situation is Situation.NO_NODES
    if not (is_scale_up_overdue or has_no_nodes):
        return
    unregistered = partial(Lead, "node-unregistered", certainty=Certainty.SEEN, is_in_headline=True)
    for name, report in missing_machines(cluster, starting=True):
        if not name:  # Cluster Autoscaler only counts its unregistered instances
            lead = unregistered("an instance", "an instance has not registered")
            outlook = waiting_outlook("a new node has joined")
            lead = replace(lead, need_clause=DUTIES[NeedKind.NODE].wanted, outlook=outlook)
        elif has_no_nodes:
            lead = unregistered(f"Node {name}", f"{name} has a Lease but no Node")
        else:
            continue
        yield replace(
            lead,
            source=report.source,
            rows=(Row.of(Label.FOUND, report),),
            facts=LeadFacts(evidence, node=name),
        )


def _lead_about_silent_actor(
    code: str, actor: Actor, evidence: Evidence, state: str, *rows: Row
) -> Lead:
    """Return a lead about an actor that is not known to have a broken pod.

    `state` continues a sentence that begins with the actor's name, as "is overdue" does.
    """
    need = actor.need
    name = actor.name
    if need.is_overdue:
        text = f"{name} has had {format_age(need.waited_seconds or 0)} to {need.actor_task}"
        # The headline says for how long a scheduler has been silent.
        rows = Row(Label.FOUND, text, is_detail=need.kind is NeedKind.DECISION), *rows
    return Lead(
        code,
        name,
        f"{name} {state}",
        Certainty.SEEN,
        need=need.kind,
        rows=rows,
        is_in_headline=True,
        need_clause=need.wanted,
        outlook=waiting_outlook(f"{name} works"),
        facts=LeadFacts(evidence, actor=actor),
        state_text=state if name == need.name else "",
    )


def _lead_about_broken_program(
    actor: Actor, program: Program, evidence: Evidence, state: str, report: Row
) -> Lead:
    """Return the lead about a broken program.

    `state` is a predicate such as "keeps crashing", and `report` is the row with the details. The
    lead says what the program should do only if it is certain that the program is the actor.
    """
    need = actor.need
    name = actor_title(actor, program)
    lead = Lead(
        "actor-broken",
        program.title(),
        f"{name} {state}",
        actor.certainty,
        need=need.kind,
        source=report.source,
        subject_key=f"{program.namespace}/{program.name}",
        rows=(report,),
        facts=LeadFacts(evidence, actor=actor),
        is_in_headline=True,
        need_clause=need.wanted,
        state_text=state if name == need.name else "",
    )
    if actor.certainty is not Certainty.SEEN:
        return lead
    role_row = Row(Label.WHY, f"{name} should {need.actor_task}", is_detail=True)
    return replace(lead, rows=(report, role_row), outlook=waiting_outlook(f"{name} works"))


def actor_title(actor: Actor, program: Program) -> str:
    """Return the well-known name of an actor, or else that of its workload."""
    # Of the well-known products, only those that elect a leader with a Lease go by their name.
    is_well_known = actor.known_product.lease_name and actor.certainty is Certainty.SEEN
    return actor.known_product.name if is_well_known else program.title()


def _lead_about_broken_pod(
    actor: Actor, program: Program, pod: Pod, evidence: Evidence, follow: InvestigateActor
) -> Lead:
    """Return the lead about an actor whose pod is not Ready. A Pending pod is investigated too."""
    fault = fault_of(pod, evidence.cluster)
    assert fault is not None
    subject = f"pod {pod.key}{actor.on_node}"
    lead_with_row = partial(_lead_about_broken_program, actor, program, evidence, fault.state)
    row = Row.of(Label.FOUND, fault.clause(subject))
    has_crashed = bool(fault.container)  # a fault names a container only if that crashes
    if has_crashed or not pod.pending:
        lead = lead_with_row(row)
        age = evidence.seconds_since(pod.metadata.creation_timestamp)
        is_starting = not (has_crashed or pod.terminal) and age and age < RETRY_SECONDS
        return _as_merely_starting(lead) if is_starting else lead

    followed = follow(pod)
    if followed is None:
        return lead_with_row(row)
    if isinstance(followed, str):  # "circle": that pod is already being investigated
        return replace(lead_with_row(row), code=CIRCLE, is_in_headline=False)
    # A state such as "cannot pull its image" says enough, but "is Pending" calls for a reason.
    adds_reason = fault.kind is FaultKind.PENDING and followed.is_sure
    if adds_reason:
        row = _cause_row(f"{subject} is Pending", followed.lead)
    lead = _with_diagnosis_behind(lead_with_row(row), followed, in_headline=adds_reason)
    calendar = evidence.cluster.calendar
    progress = pod.spec.node_name and StartProgress.of(pod, evidence.snapshot, calendar)
    if progress and progress.is_starting_normally and progress.seconds_on_node:
        return _as_merely_starting(lead)
    return lead


def _cause_row(symptom: str, cause: Lead) -> Row:
    return Row(Label.FOUND, f"{symptom}: {cause.message}", source=cause.source)


def _as_merely_starting(lead: Lead) -> Lead:
    """Turn the lead about a broken actor into a mere hint, because its pod is still starting."""
    outlook = waiting_outlook(f"the new pod of {lead.subject} has started")
    lead = replace(lead, code="actor-starting", certainty=Certainty.POSSIBLE, is_in_headline=False)
    return replace(lead, outlook=outlook)


def _with_diagnosis_behind(lead: Lead, followed: ActorFindings, *, in_headline: bool) -> Lead:
    """Return `lead` with the diagnosis of the actor's own pod or workload as its reason.

    `in_headline` says whether that diagnosis belongs in the answer's first sentence too.
    """
    further_leads = tuple(further for further in followed.lead.because if further.code != CIRCLE)
    diagnosis = replace(followed.lead, because=further_leads, is_in_headline=in_headline)
    facts = lead.facts and replace(lead.facts, actor_diagnosis=followed.traced)
    lead = replace(lead, because=(diagnosis,), facts=facts)
    return (
        replace(lead, rows=(*lead.rows, *lead.next_actor_lead.rows))
        if lead.next_actor_lead
        else lead
    )


def _lead_about_missing_pod(
    actor: Actor, program: Program, evidence: Evidence, follow: InvestigateActor
) -> Lead:
    """Return the lead on why an actor has no pod at all, or none for the nodes that need it."""
    workload = program.workload
    name = actor_title(actor, program)
    node = evidence.cluster.nodes.get(actor.node)
    no_pod = f"has no pod{actor.on_node}"
    make_lead = partial(_lead_about_broken_program, actor, program, evidence)
    if workload and workload.one_per_node and node and (excluded := why_excluded(workload, node)):
        reason, _ = excluded
        if RequiredNodeAffinity.of(Pod(spec=workload.template.spec)).matches(node):
            # The DaemonSet selects the node, so the obstacle, such as a taint, is the main news.
            state = reason
            detail = no_pod
        else:
            state = no_pod
            detail = reason
        if correction := misspelt_taint(workload, node, evidence):
            detail = f"tolerates {correction.right}"
        lead = make_lead(state, Row(Label.FOUND, f"{name} {detail}"))
    elif workload is None:
        lead = make_lead(no_pod, Row(Label.FOUND, f"{name} has pods only on other nodes"))
    else:
        followed = follow(workload)
        if isinstance(followed, ActorFindings) and followed.is_sure:
            row = _cause_row(f"{name} has no pod", followed.lead)
            return _with_diagnosis_behind(make_lead(no_pod, row), followed, in_headline=True)
        lead = make_lead(no_pod, Row(Label.FOUND, f"{name} {no_pod}", is_detail=True))
    if actor.need.is_expected_on_nodes:  # the nodes are meant to have the actor's pod
        return lead
    # The actor may avoid these nodes on purpose, so the lead is only a doubt.
    doubt = Row(Label.UNSURE, f"{lead.message}, which may be the cause")
    lead = replace(lead, rows=(doubt, *(row.as_detail() for row in lead.rows)))
    return replace(lead, certainty=Certainty.POSSIBLE, is_in_headline=False, outlook=None)


def misspelt_taint(daemon_set: Workload, node: NodeView, evidence: Evidence) -> MeantTaint | None:
    """Return the corrected taint if only a misspelt taint keeps the DaemonSet off the node."""
    taints = untolerated_taints(node.node.spec.taints, all_tolerations(daemon_set))
    if not taints:
        return None
    correction = MeantTaint.of(taints[0], daemon_set.template.spec, evidence.cluster)
    if not correction:
        return None
    corrected_node = correction.apply_to_cluster(evidence.cluster).nodes[node.name]
    return None if why_excluded(daemon_set, corrected_node) else correction
