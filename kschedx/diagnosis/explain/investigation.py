"""The investigation: from what blocks a pod to whose fault that is.

A diagnosis declares what the pod needs. Each need has an actor, and a broken actor is investigated
in the same way. Comparisons and the reports of nearby objects add further leads. No lead changes
the diagnosis's code or facts.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING, Final, Literal

from kschedx.base.record import Record, cached_property, replace
from kschedx.diagnosis.explain.autoscaling.rows import autoscaler_rows
from kschedx.diagnosis.explain.blame import gets_further, with_need_met
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.foreign_rules import added_rule_rows
from kschedx.diagnosis.explain.diagnoses.table import diagnose
from kschedx.diagnosis.explain.evidence import Evidence, workload_evidence
from kschedx.diagnosis.explain.forecasts.higher_priority import HelpfulPriority
from kschedx.diagnosis.explain.forecasts.outlook import Outlook
from kschedx.diagnosis.explain.forecasts.preemption_rows import (
    lowest_priority_that_helps,
    may_need_priority,
    preemption_rows,
    victim_rows,
)
from kschedx.diagnosis.explain.forecasts.priority_claim import (
    has_claim_to_priority,
    outranks_running_pods,
)
from kschedx.diagnosis.explain.history.change import ChangeCode, Suspect
from kschedx.diagnosis.explain.history.displacement import displacement_of, workloads_of
from kschedx.diagnosis.explain.leads.actors import ActorState
from kschedx.diagnosis.explain.leads.blame import (
    Followed,
    lead_about,
    lead_about_idle,
    lead_about_itself,
    missing_machine,
)
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.comparisons import compared, similar_object
from kschedx.diagnosis.explain.leads.lead import Lead, TracedDiagnosis
from kschedx.diagnosis.explain.leads.waits import general_needs
from kschedx.diagnosis.explain.leads.warnings import node_not_ready, reported_faults
from kschedx.diagnosis.explain.rejections.node_rows import node_rows
from kschedx.diagnosis.explain.reported.preempted import Preemptions
from kschedx.diagnosis.explain.resources.requests import request_origins
from kschedx.diagnosis.explain.resources.rows import needs_rows
from kschedx.diagnosis.explain.second_cause import short_clause
from kschedx.diagnosis.explain.shared_cause import shared_cause
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.outcomes import what_stops_the_rest
from kschedx.diagnosis.rows.row import Label, Row, fit_rows_to_card
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.names import object_key, object_name
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.statements import Statement
from kschedx.model.cluster.surroundings import own_objects
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.room import InsufficientResource

if TYPE_CHECKING:
    from kschedx.diagnosis.explain.history.culprit import Culprit

_MAX_DEPTH: Final = 3
"""A pod, the agent that it waits for, and what that agent waits for.

Longer chains are guesswork.
"""
_MAX_LEADS: Final = 2
_ONLY_LATE: Final = ("actor-idle", "actor-unknown")


class SecondCause(Record):
    """What keeps a pod Pending once its first cause is repaired."""

    condition: str
    evidence: Evidence
    diagnosis: Diagnosis

    @property
    def row(self) -> Row:
        reason = self.diagnosis.reason(self.evidence)
        return Row(Label.THEN, f"{self.condition}, it stays Pending: {reason}", is_replayed=True)


def second_cause(diagnosis: Diagnosis, evidence: Evidence) -> SecondCause | None:
    """Return the second thing that must change; None if the first is enough, or may be."""
    repair = diagnosis.repair(evidence) if evidence.replayed else None
    if repair is None or evidence.gets_new_node or (after := repair.replay(evidence)) is None:
        return None
    return SecondCause(repair.condition, after, diagnose(after))


class Investigation(TracedDiagnosis):
    """A diagnosis with its leads, and the rows that follow from both."""

    displacement: Suspect | None = None
    """The preemption or the taken place that has left the pod without a node."""

    @cached_property
    def culprit(self) -> "Culprit | None":
        """The recent changes that are to blame. A broken component leaves no need for one."""
        if self.decisive_lead is not None and self.decisive_lead.deepest.code == "actor-broken":
            return None
        from kschedx.diagnosis.explain.history.culprit import culprit_of

        return culprit_of(self.evidence, self.displacement)

    @property
    def asks_for_priority(self) -> bool:
        """Whether a full answer says that preemption does not help at the pod's own priority."""
        if not (self.evidence.is_featured and may_need_priority(self.evidence)):
            return False
        return any(row.label is Label.PREEMPTION for row in self.rows)

    @cached_property
    def has_claim_to_priority(self) -> bool:
        """Whether the pod is a DaemonSet's without room, lost its place, or is tied down."""
        evidence = self.evidence
        if is_one_per_node(evidence.pod) and evidence.shortage:
            return True
        waits = bool(evidence.what_if.deadlock)
        return has_claim_to_priority(
            evidence.pod, evidence.snapshot, self.culprit, waits_for_old_pods=waits
        )

    @cached_property
    def is_preemption_in_question(self) -> bool:
        """Whether the reader may expect the pod to preempt, or may want it to."""
        evidence = self.evidence
        preempts = evidence.pod.status.nominated_node_name or victim_rows(evidence)
        return bool(preempts) or outranks_running_pods(evidence) or self.has_claim_to_priority

    @cached_property
    def helpful_priority(self) -> HelpfulPriority | None:
        """The priority that such an answer names."""
        return lowest_priority_that_helps(self.evidence) if self.asks_for_priority else None

    @cached_property
    def second(self) -> SecondCause | None:
        return second_cause(self.diagnosis, self.evidence)

    @cached_property
    def cause(self) -> Statement:
        """The diagnosis's reason. It is replayed if it says why the nodes reject the pod."""
        evidence = self.evidence
        has_event = evidence.scale_up is not None and evidence.scale_up.event is not None
        is_replayed = evidence.replayed and bool(evidence.left) and not has_event
        return Statement(
            self.diagnosis.reason(evidence), self.diagnosis.origin(evidence), is_replayed
        )

    @cached_property
    def clauses(self) -> tuple[Statement, ...]:
        """The one or two facts of the headline: the cause, and a lead or the second cause."""
        second = short_clause(self.second.evidence) if self.second else ""
        second = self.diagnosis.autoscaler_clause(self.evidence) or second
        is_declared = self._is_lead_declared
        differ = len(self.evidence.left) > 1
        return headline(
            self.cause, self.decisive_lead, second, is_declared=is_declared, nodes_differ=differ
        )

    @property
    def reason(self) -> str:
        """The cause as a clause for the headline."""
        found = self._preemptions
        after = ""
        if found and self.evidence.left and found.are_of_predecessor:
            after = f"after {found.preemptor_workloads or 'another pod'} preempted {found.victims}"
        elif self.evidence.situation is Situation.ROLLOUT_DEADLOCK:
            after = self._after_devices_were_taken()
        return ", ".join(filter(None, (after, ", and ".join(each.text for each in self.clauses))))

    def _after_devices_were_taken(self) -> str:
        """Return words such as "after pod notebook took 1 GPU", if that is the proved culprit."""
        evidence = self.evidence
        shortage = self.evidence.shortage
        if shortage is None or not is_extended(shortage.resource) or self.displacement:
            return ""
        single = self.culprit.single if self.culprit else None
        if single is None or single.is_own or single.replicas is None:
            return ""
        pods = (evidence.cluster.view(p) for p in single.pods if p.spec.node_name in shortage.nodes)
        taken = sum(pod.requests.get(shortage.resource, 0) for pod in pods)
        amount = evidence.unit(shortage.resource).amount(taken)
        return f"after {single.change.who} took {amount}" if taken else ""

    @cached_property
    def _preemptions(self) -> Preemptions | None:
        return Preemptions.of(self.evidence)

    @property
    def shared_reason(self) -> str:
        """The cause as it is worded in the list of all Pending pods."""
        shared = self.diagnosis.shared_reason(self.evidence)
        first = self.clauses[0]
        if first is not self.cause:
            return self.reason
        others = (
            self.clauses[1:]
            if self.decisive_lead or self.diagnosis.autoscaler_clause(self.evidence)
            else ()
        )
        return ", and ".join((shared, *(clause.text for clause in others)))

    @property
    def shared_cause(self) -> Hashable:
        """The value that is equal for all pods of which `shared_reason` is said."""
        only_lead = self.clauses[0] is not self.cause
        return shared_cause(self.diagnosis, self.evidence, self.decisive_lead, only_lead=only_lead)

    @cached_property
    def rows(self) -> tuple[Row, ...]:
        """The rows of the diagnosis, those that it leaves to `common_rows`, and the leads'."""
        evidence = self.evidence
        cause = self.cause
        rows = list(self.diagnosis.rows(evidence))
        rows += victim_rows(evidence)
        labels = {row.label for row in rows} - {Label.REPORTED, Label.UNSURE}
        rows += (row for row in common_rows(evidence) if row.label not in labels)
        if cause.text and cause is not self.clauses[0]:
            is_shown = Label.FREE in labels or (Label.FOUND in labels and _is_ruled_out(evidence))
            is_detail = self._is_lead_declared or is_shown
            rows.insert(0, replace(Row.of(Label.WHY, cause), is_detail=is_detail))
        if foreign := self.diagnosis.foreign_rule(evidence):
            rows += foreign.rows(evidence)
        rows += added_rule_rows(evidence)
        codes = {change.code for change in self.culprit.changes} if self.culprit else set()
        for lead in [lead for lead in self.leads if lead.rows][:_MAX_LEADS]:
            if not (lead.code == "revision-changed" and self.culprit):
                rows += self._lead_rows(lead)
        if self._preemptions is not None and ChangeCode.PREEMPTED not in codes:
            rows.append(self._preemptions.row)
        rows += self.culprit.rows(evidence) if self.culprit else ()
        if self.second is not None:
            rows.append(self.second.row)
        return fit_rows_to_card(map(self._as_shown, rows), keep=(Label.PREEMPTION,))

    def _as_shown(self, row: Row) -> Row:
        """Return the row as a detail if it is about a preemption that nobody would think of."""
        is_noise = row.label is Label.PREEMPTION and not self.is_preemption_in_question
        return row.as_detail() if is_noise else row

    @property
    def _is_lead_declared(self) -> bool:
        """Whether the headline's lead is about the very need that the diagnosis describes."""
        lead = self.decisive_lead
        return lead is not None and any(need.kind is lead.need for need in self.needs)

    def _lead_rows(self, lead: Lead) -> Iterable[Row]:
        """Return the rows of a lead. What the headline says of it is a detail."""
        if lead is self.decisive_lead and lead.chain[-1] is not lead.deepest:
            return (row.as_detail() if row in lead.deepest.rows else row for row in lead.rows)
        if lead is not self.decisive_lead and lead.in_headline and lead.code == "actor-broken":
            return Row.of(Label.FOUND, lead.statement), *(row.as_detail() for row in lead.rows)
        return lead.rows

    @property
    def outlook(self) -> Outlook | None:
        """What happens if nobody acts. A broken actor overrules the diagnosis."""
        lead = self.decisive_lead or next((o for o in self.leads if o.outlook and o.rows), None)
        return (lead and lead.outlook) or self.diagnosis.outlook(self.evidence)


def _is_ruled_out(evidence: Evidence) -> bool:
    """Return whether lasting causes, such as labels or taints, close all nodes to the pod."""
    return any(group.stage.permanent for group in evidence.left)


def investigate(evidence: Evidence, path: frozenset[str] = frozenset()) -> Investigation:
    """Diagnose a pod or a workload, and follow its leads. `path` has those that led to this one."""
    diagnosis = diagnose(evidence)
    needs = tuple(diagnosis.needs(evidence))
    asked = {(need.kind, need.name) for need in needs}
    general = (added for added in general_needs(evidence) if (added.kind, added.name) not in asked)
    by_subject = {lead.subject: lead for lead in node_not_ready(evidence)}
    if evidence.subject is None and (machine := next(missing_machine(evidence), None)):
        by_subject[machine.subject] = machine
        general = (need for need in general if need.kind is not NeedKind.NODE)
    for need in (*needs, *general):
        for lead in leads_for(need, evidence, path):
            by_subject.setdefault(
                lead.subject, lead if need in needs or lead.in_headline else _in_details(lead)
            )
    leads = list(by_subject.values())
    displacement = None
    if not any(lead.in_headline and lead.code == "actor-broken" for lead in leads):
        displacement = displacement_of(evidence)
        leads += _taken_place(displacement, evidence)
        leads += compared(evidence, diagnosis)
    leads += _reports(evidence, diagnosis, needs)
    # A broken component is a likelier cause than one that is only late, so it comes first.
    leads.sort(key=lambda lead: (not lead.in_headline, lead.code in _ONLY_LATE))
    return Investigation(evidence, diagnosis, needs, tuple(leads), displacement)


def _taken_place(displacement: Suspect | None, evidence: Evidence) -> Iterator[Lead]:
    """Yield a taken place as the second fact of the headline."""
    if displacement is not None and displacement.change.code is ChangeCode.PLACE_TAKEN:
        who = workloads_of(displacement.pods, evidence)
        message = f"{who} took its place when it was replaced"
        yield Lead(ChangeCode.PLACE_TAKEN, who, message, Certainty.PROBABLE, in_headline=True)


def _reports(evidence: Evidence, diagnosis: Diagnosis, needs: Sequence[Need]) -> Iterator[Lead]:
    """Yield what the pod's own objects report. That stands for the cause if no other is named."""
    subject = evidence.pod if evidence.subject is None else evidence.subject.item
    objects = own_objects(subject, evidence.snapshot)
    if next(reported_faults(objects, evidence), None) is None:  # saves making the rows
        return
    sources = (row.source for row in diagnosis.rows(evidence))
    quoted = {diagnosis.origin(evidence), *sources}
    explains = diagnosis.is_open or any(need.kind is NeedKind.OBJECT for need in needs)
    for lead in reported_faults(objects, evidence, quoted):
        # The mount of a missing object has Warnings of its own, which explain nothing.
        if explains and lead.in_headline and (diagnosis.is_open or lead.code == "condition"):
            explains = False
            yield lead
        else:
            yield _in_details(lead)


def _in_details(lead: Lead) -> Lead:
    """Return the lead in a form that only --details shows."""
    return replace(lead, in_headline=False, rows=(), facts=None)


def leads_for(need: Need, evidence: Evidence, path: frozenset[str] = frozenset()) -> Iterator[Lead]:
    """Yield what is the matter with whoever should provide a need."""
    if need.kind is NeedKind.OBJECT and (similar := similar_object(need, evidence)):
        yield similar
        return
    actor = evidence.actor(need)
    if actor.is_asker:
        yield from filter(None, [lead_about_itself(actor, evidence)])
        return
    lead = lead_about(actor, evidence, partial(_follow, evidence, path | {evidence.pod.key}))
    if lead is None and need.overdue and need.certain and actor.state is not ActorState.ABSENT:
        lead = lead_about_idle(actor, evidence)
    if lead is not None and gets_further(with_need_met(need, evidence), evidence):
        yield lead


def _follow(
    evidence: Evidence, path: frozenset[str], item: Pod | Workload
) -> Followed | Literal["circle"] | None:
    if key_of(item) in path:
        return "circle"
    if len(path) >= _MAX_DEPTH:
        return None
    if isinstance(item, Workload):
        inner = workload_evidence(item, evidence.cluster, evidence.replay_pod)
    elif evidence.replay_pod is not None:
        inner = evidence.replay_pod(item)
    else:
        return None
    found = investigate(inner, path)
    diagnosis = found.diagnosis
    lead = Lead(
        diagnosis.code, object_name(item), diagnosis.reason(inner), Certainty.SEEN, found.leads
    )
    lead = replace(lead, source=diagnosis.origin(inner), in_headline=True, key=object_key(item))
    is_off = isinstance(item, Scalable) and not item.replicas
    is_stuck = isinstance(item, Pod) and (diagnosis.code != "fits-now" or item.spec.node_name)
    is_sure = diagnosis.is_fault or found.decisive_lead or is_off or is_stuck
    return Followed(lead, found, bool(is_sure))


def common_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the rows on raised requests, the pod's nodes, the autoscaler and preemption."""
    if evidence.replayed and evidence.placement is None:
        yield from needs_rows(_raised_resources(evidence), evidence)
        yield from node_rows(evidence)
        yield from autoscaler_rows(evidence)
        yield from preemption_rows(evidence)
        yield from _after_waiting(evidence)


def _after_waiting(evidence: Evidence) -> Iterator[Row]:
    """Yield what stops the workload next, if its waiting pods get a node by themselves."""
    outcome = evidence.waiting_outcome
    if outcome is None or outcome.not_checked or not 0 < outcome.waiting == outcome.placed:
        return
    naming = Naming(evidence.cluster, evidence.pod.namespace)
    if rest := what_stops_the_rest(outcome.best, naming):
        yield Row(Label.THEN, rest, is_replayed=True)


def _raised_resources(evidence: Evidence) -> list[str]:
    """Return the resources that the pod's nodes lack, and of which its template asks for less."""
    causes = (group.cause for group in evidence.left)
    short = sorted({cause.resource for cause in causes if isinstance(cause, InsufficientResource)})
    return [name for name in short if request_origins(evidence.pod, name, evidence.snapshot)]


def headline(
    cause: Statement, lead: Lead | None, second_cause: str, *, is_declared: bool, nodes_differ: bool
) -> tuple[Statement, ...]:
    """Return the symptom, and the deepest cause behind it or else the second cause.

    `lead` is the decisive one, and `is_declared` says whether the diagnosis declares its need.
    """
    if lead is None or (is_declared and lead.code == "actor-unknown"):  # the cause says as much
        second = Statement(second_cause, is_replayed=True)
        return (cause, second) if second_cause else (cause,)
    deepest = lead.deepest
    root = lead.chain[-1]
    if root is not deepest:  # the root is a whole diagnosis, which leaves little room
        fault = Statement(f"{deepest.message} because {root.message}", root.source)
        return Statement(lead.wanted), fault
    # Such a cause would not say what the actor has to do with the pod.
    if lead.wanted and (nodes_differ or not is_declared):
        return Statement(lead.wanted), deepest.statement
    return (cause, deepest.statement) if cause.text else (deepest.statement,)
