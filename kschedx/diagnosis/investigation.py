"""Finds out whose fault it is that a pod is Pending, and assembles the answer.

A *diagnosis* says what blocks the pod, such as "it waits for a volume", and declares what the pod
*needs*. Each need has an *actor* that should provide it, such as the CSI provisioner. If the actor
is broken, it is investigated in the same way as the pod. Each finding, also from events or from a
comparison with other pods, is a *lead*; no lead changes the diagnosis's code or facts.

`investigate` is the entry point. Its result has the *headline*, which is the opening sentence of
the answer, and the labelled rows below it. A row that is a *detail* is shown only with --details.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property, partial
from typing import Final, Literal

from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.diagnosis.blame import gets_further, repair_meeting_need
from kschedx.diagnosis.common_rows import common_rows
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.foreign_rules import added_rule_rows
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence, workload_evidence
from kschedx.diagnosis.forecasts.higher_priority import HelpfulPriority
from kschedx.diagnosis.forecasts.outlook import Outlook, recovery_outlook
from kschedx.diagnosis.forecasts.preemption_rows import (
    knows_why_not_preempting,
    lowest_priority_that_helps,
    may_need_priority,
    outcome_with_victims,
    victim_rows,
)
from kschedx.diagnosis.forecasts.priority_claim import (
    deserves_priority,
    outranks_running_pods,
)
from kschedx.diagnosis.history.change import ChangeCode, Suspect
from kschedx.diagnosis.history.displacement import displacement_of, workload_names
from kschedx.diagnosis.leads.actors import ActorState
from kschedx.diagnosis.leads.blame import (
    ActorFindings,
    lead_about_deadlock,
    lead_about_faulty_actor,
    lead_about_idle_actor,
    unregistered_machine_leads,
)
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.comparisons import (
    lead_about_similar_name,
    leads_from_comparisons,
)
from kschedx.diagnosis.leads.lead import Lead, TracedDiagnosis
from kschedx.diagnosis.leads.waits import general_needs
from kschedx.diagnosis.leads.warnings import reported_faults, unready_node_leads
from kschedx.diagnosis.reported.preempted import Preemptions
from kschedx.diagnosis.shared_cause import shared_cause_key
from kschedx.diagnosis.situation import LACKS_A_NODE, Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.status.surroundings import related_objects
from kschedx.model.cluster.wording.names import object_key, object_name
from kschedx.model.cluster.wording.statements import Statement
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row, fit_rows_to_card
lazy from kschedx.diagnosis.history.culprit import Culprit, culprit_of
lazy from kschedx.diagnosis.history.reported import reported_culprit
lazy from kschedx.diagnosis.obstacles.hindrance import FoundObstacle
lazy from kschedx.diagnosis.obstacles.in_cluster import ObstacleSearch
lazy from kschedx.diagnosis.obstacles.wording import (
    decisive_first,
    later_obstacle_rows,
    second_obstacle_clause,
)

_MAX_DEPTH: Final = 3
"""The length of the longest chain: a pod, the agent that it waits for, and what that waits for.

Longer chains are guesswork.
"""
_MAX_LEADS: Final = 2
"""The maximum number of leads whose rows an answer shows."""
_LATE_ACTOR_CODES: Final = ("actor-idle", "actor-unknown")
"""The codes of the leads about an actor that has not acted, but is not seen to be broken."""


class Investigation(TracedDiagnosis):
    """A diagnosis with its leads, and the headline and the rows that follow from both.

    The base class has `evidence`, `diagnosis`, `needs` and `leads`. Its `decisive_lead` is the lead
    that the headline is about, if there is one.
    """

    displacement: Suspect | None = None
    """How the pod's predecessor lost its node to another pod, such as by preemption; or None."""
    lists_obstacles: bool = True
    """False if the caller looks for the pod's further obstacles itself."""

    @cached_property
    def obstacle_search(self) -> ObstacleSearch:
        return ObstacleSearch(self.evidence, self.diagnosis)

    @cached_property
    def obstacles(self) -> tuple[FoundObstacle, ...]:
        """What keeps the pod from running, in order: the diagnosed cause, and what is behind it."""
        evidence = self.evidence
        subject = evidence.subject
        is_stuck = evidence.situation in LACKS_A_NODE
        if subject is not None:
            is_stuck = bool(subject.state.not_created) or not subject.pods
        return self.obstacle_search.obstacles() if self.lists_obstacles and is_stuck else ()

    @cached_property
    def later_rejections(self) -> tuple[Investigation, ...]:
        """The diagnoses of the later obstacles that keep the pod from a node, each by itself."""
        return tuple(
            Investigation(found.evidence, found.diagnosis, (), (), lists_obstacles=False)
            for found in (obstacle.hindrance for obstacle in self.obstacles[1:])
            if found.evidence and found.diagnosis
        )

    @property
    def _later_obstacle_clause(self) -> str:
        if len(self.obstacles) <= 1:
            return ""
        return second_obstacle_clause(self.obstacles)

    @cached_property
    def culprit(self) -> Culprit | None:
        """The recent changes that are to blame; None if there are none.

        No changes are looked for if a broken component explains the problem, or if it is passing.
        """
        if self.recovers_by_itself:
            return None
        if (
            self.decisive_lead is not None
            and self.decisive_lead.deepest_actor_lead.code == "actor-broken"
        ):
            return None
        blamed = self.obstacles[0].culprit if self.obstacles else ()
        in_template = join_all([change.action_text for change in blamed if change.field])
        culprit = culprit_of(self.evidence, self.displacement, in_template)
        if culprit or blamed or not self.evidence.lacks_nodes_or_pods:
            return culprit
        return reported_culprit(self.obstacle_search)

    @property
    def should_suggest_priority(self) -> bool:
        """Whether the answer should look for a higher priority with which the pod could preempt.

        That is so if the answer explains this pod in full, and it is known what preemption does at
        the pod's own priority.
        """
        evidence = self.evidence
        if not (evidence.is_explained_in_full and may_need_priority(evidence)):
            return False
        return knows_why_not_preempting(evidence) or outcome_with_victims(evidence) is not None

    @cached_property
    def has_claim_to_priority(self) -> bool:
        """Whether the pod has a good reason to outrank other pods.

        It has one if it is a DaemonSet's pod and lacks room, if another pod took its place, or if a
        volume ties it to its nodes.
        """
        evidence = self.evidence
        if is_one_per_node(evidence.pod) and evidence.shortage:
            return True
        is_deadlocked = bool(evidence.what_if.deadlock)
        return deserves_priority(
            evidence.pod, evidence.snapshot, self.culprit, waits_for_old_pods=is_deadlocked
        )

    @cached_property
    def is_preemption_in_question(self) -> bool:
        """Whether the reader may expect the pod to preempt, or may want it to."""
        evidence = self.evidence
        preempts = evidence.pod.status.nominated_node_name or outcome_with_victims(evidence)
        return bool(preempts) or outranks_running_pods(evidence) or self.has_claim_to_priority

    @cached_property
    def helpful_priority(self) -> HelpfulPriority | None:
        """The lowest priority that lets the pod preempt; None unless `should_suggest_priority`.

        It is also None if no priority helps.
        """
        return lowest_priority_that_helps(self.evidence) if self.should_suggest_priority else None

    @cached_property
    def cause(self) -> Statement:
        """The reason that the diagnosis gives, together with what it rests on.

        It is marked as a result of the replay if it says why the nodes reject the pod, unless an
        event of the autoscaler has a part in it.
        """
        evidence = self.evidence
        has_autoscaler_event = evidence.scale_up is not None and evidence.scale_up.event is not None
        is_computed = (
            evidence.was_replayed and bool(evidence.remaining_groups) and not has_autoscaler_event
        )
        return Statement(
            self.diagnosis.reason(evidence), self.diagnosis.origin(evidence), is_computed
        )

    @cached_property
    def headline_clauses(self) -> tuple[Statement, ...]:
        """The one or two facts of the headline: the cause, and a lead or the second obstacle."""
        autoscaler_clause = self.diagnosis.autoscaler_clause(self.evidence)
        lead = self._headline_lead
        cause, further = self.cause, autoscaler_clause or self._later_obstacle_clause
        if further and not (autoscaler_clause or lead):
            cause, further = decisive_first(cause, further, self.obstacles)
        is_declared = self._is_lead_declared
        nodes_differ = len(self.evidence.remaining_groups) > 1
        return headline(cause, lead, further, is_declared=is_declared, nodes_differ=nodes_differ)

    @property
    def _headline_lead(self) -> Lead | None:
        """The `decisive_lead`, unless it is only a hint, and gives way to a second obstacle."""
        lead = self.decisive_lead
        is_hint = lead is not None and lead.code == "similar-name"
        return None if is_hint and self._later_obstacle_clause else lead

    @property
    def reason(self) -> str:
        """The `headline_clauses` as one text for the headline.

        If another pod has brought the problem about, the text begins with words such as "after
        Deployment batch preempted its predecessor".
        """
        preemptions = self._preemptions
        opening = ""
        if preemptions and self.evidence.remaining_groups and preemptions.has_preempted_predecessor:
            preemptor = preemptions.preemptor_workloads or "another pod"
            opening = f"after {preemptor} preempted {preemptions.victims}"
        elif self.evidence.situation is Situation.ROLLOUT_DEADLOCK:
            opening = self._describe_taken_devices()
        facts = ", and ".join(clause.text for clause in self.headline_clauses)
        return ", ".join(filter(None, (opening, facts)))

    def _describe_taken_devices(self) -> str:
        """Return words such as "after pod notebook took 1 GPU", if that pod is the culprit.

        Return "" unless the pod lacks devices that a single other workload has recently taken.
        """
        evidence = self.evidence
        shortage = self.evidence.shortage
        if shortage is None or not is_extended_resource(shortage.resource) or self.displacement:
            return ""
        suspect = self.culprit.sole_suspect if self.culprit else None
        # A suspect has `earlier_replicas` only if it is a workload that is new or has grown.
        if suspect is None or suspect.is_own_workload or suspect.earlier_replicas is None:
            return ""
        taken = sum(
            evidence.cluster.view(pod).requests.get(shortage.resource, 0)
            for pod in suspect.changed_pods
            if pod.spec.node_name in shortage.nodes
        )
        amount = evidence.display_unit(shortage.resource).format_with_noun(taken)
        return f"after {suspect.change.subject_text} took {amount}" if taken else ""

    @cached_property
    def _preemptions(self) -> Preemptions | None:
        """The events about preempted pods of the pod's workload; None if there are none."""
        return Preemptions.of(self.evidence)

    @property
    def shared_reason(self) -> str:
        """The cause as it is worded in the list of all Pending pods, where pods share entries."""
        shared = self.diagnosis.shared_reason(self.evidence)
        if self.headline_clauses[0] is not self.cause:
            return self.reason  # a lead has replaced the cause in the headline
        # The list keeps a clause on a lead or on the autoscaler, but not one on a later obstacle.
        if self._headline_lead or self.diagnosis.autoscaler_clause(self.evidence):
            return ", and ".join((shared, *(clause.text for clause in self.headline_clauses[1:])))
        return shared

    @property
    def shared_cause_key(self) -> Hashable:
        """A key that is equal for the pods that can share one entry with this `shared_reason`."""
        only_lead = self.headline_clauses[0] is not self.cause
        return shared_cause_key(
            self.diagnosis, self.evidence, self.decisive_lead, only_lead=only_lead
        )

    @cached_property
    def rows(self) -> tuple[Row, ...]:
        """All rows of the answer: those of the diagnosis, the leads, the culprit and others."""
        evidence = self.evidence
        cause = self.cause
        rows = list(self.diagnosis.rows(evidence))
        rows += victim_rows(evidence)
        # A common row is added only if no row has its label yet. Reported and Unsure may repeat.
        labels = {row.label for row in rows} - {Label.REPORTED, Label.UNSURE}
        rows += (row for row in common_rows(evidence) if row.label not in labels)

        # If a lead has replaced the cause in the headline, the cause becomes a row.
        if cause.text and cause is not self.headline_clauses[0]:
            rows_show_cause = Label.FREE in labels or (
                Label.FOUND in labels and _is_ruled_out(evidence)
            )
            is_detail = self._is_lead_declared or rows_show_cause
            rows.insert(0, replace(Row.of(Label.WHY, cause), is_detail=is_detail))

        # The rules that the pod has, but its template does not.
        if foreign_rule := self.diagnosis.foreign_rule(evidence):
            rows += foreign_rule.rows(evidence)
        rows += added_rule_rows(evidence)

        # What the culprit's rows say about changes and preemptions is not repeated by others.
        culprit = self.culprit
        change_codes = {change.code for change in culprit.changes} if culprit else set()
        blame_rows = list(self._blame_rows())
        leads_with_rows = [lead for lead in self.leads if lead.rows]
        for lead in leads_with_rows[:_MAX_LEADS]:
            if not (lead.code == "revision-changed" and blame_rows):
                rows += self._lead_rows(lead)
        if self.decisive_lead is not None and self._headline_lead is None:
            rows.append(Row.of(Label.FOUND, self.decisive_lead.statement))
        if self._preemptions is not None and ChangeCode.PREEMPTED not in change_codes:
            rows.append(self._preemptions.row)
        rows += blame_rows
        if len(self.obstacles) > 1:
            rows += later_obstacle_rows(self.obstacles, Label.CHANGED)
        return fit_rows_to_card(
            map(self._hide_unexpected_preemption, rows), keep=(Label.PREEMPTION,)
        )

    def _blame_rows(self) -> Iterator[Row]:
        """Yield the rows on the recent changes that are to blame for the first obstacle."""
        culprit = self.culprit
        first, *later = self.obstacles or (None,)
        if culprit is not None:
            # `culprit` is what must be undone so that the pod fits, whatever stops it first.
            blamed_later = {change.object for obstacle in later for change in obstacle.culprit}
            is_for_later = any(change.object in blamed_later for change in culprit.changes)
            is_own = (
                bool(later and first and first.blamed_template_parts)
                and culprit.includes_own_workload
            )
            if not (is_for_later or is_own):
                yield from culprit.rows(self.evidence)
                return
            for suspect in culprit.suspects:
                if suspect.change.suffices and not (
                    suspect.is_own_workload or suspect.change.object in blamed_later
                ):
                    yield Row(Label.CHANGED, suspect.change.clause, is_from_simulation=True)
        if first is not None and (later or first.blamed_template_parts):
            for change in first.culprit:
                yield Row(Label.CHANGED, change.message, is_from_simulation=True)

    def _hide_unexpected_preemption(self, row: Row) -> Row:
        """Return the row, as a detail if it is about a preemption that no reader would expect."""
        is_noise = row.label is Label.PREEMPTION and not self.is_preemption_in_question
        return row.as_detail() if is_noise else row

    @property
    def _is_lead_declared(self) -> bool:
        """Whether the headline's lead is about a kind of need that the diagnosis declares."""
        lead = self.decisive_lead
        return lead is not None and any(need.kind is lead.need for need in self.needs)

    def _lead_rows(self, lead: Lead) -> Iterable[Row]:
        """Return the rows of a lead, with those as details that add little to the answer."""
        if lead is self.decisive_lead and lead.chain[-1] is not lead.deepest_actor_lead:
            # The headline already says that the deepest actor is broken, and why.
            return (
                row.as_detail() if row in lead.deepest_actor_lead.rows else row for row in lead.rows
            )
        if lead is not self.decisive_lead and lead.is_in_headline and lead.code == "actor-broken":
            # The headline has room for only one lead, so a further broken actor gets one row.
            return Row.of(Label.FOUND, lead.statement), *(row.as_detail() for row in lead.rows)
        return lead.rows

    @property
    def recovers_by_itself(self) -> bool:
        """Whether a simulation shows that waiting is enough, and no lead speaks against it."""
        if self.decisive_lead or any(lead.outlook and lead.rows for lead in self.leads):
            return False
        return self.evidence.recovery_forecast is not None

    @property
    def outlook(self) -> Outlook | None:
        """What happens if nobody acts; None if unknown. A lead overrules the diagnosis."""
        leads_with_outlook = (lead for lead in self.leads if lead.outlook and lead.rows)
        main_lead = self.decisive_lead or next(leads_with_outlook, None)
        if main_lead and main_lead.outlook:
            return main_lead.outlook
        if self.evidence.subject is None and self.recovers_by_itself:
            return recovery_outlook(self.evidence)
        return self.diagnosis.outlook(self.evidence)


def _is_ruled_out(evidence: Evidence) -> bool:
    """Return whether permanent causes, such as labels or taints, close all nodes to the pod."""
    return any(group.stage.is_permanent for group in evidence.remaining_groups)


def investigate(evidence: Evidence, path: frozenset[str] = frozenset()) -> Investigation:
    """Diagnose a pod or a workload, and collect the leads on whose fault the problem is.

    `path` has the keys of the pods and workloads whose investigation has led to this one. It stops
    cycles, and limits the depth.
    """
    diagnosis = diagnose(evidence)
    needs = tuple(diagnosis.needs(evidence))
    leads = _leads_about_actors(needs, evidence, path)
    displacement = None
    # A broken component explains enough. Otherwise, look at the past and at similar pods.
    if not any(lead.is_in_headline and lead.code == "actor-broken" for lead in leads):
        displacement = displacement_of(evidence)
        leads += _taken_place_leads(displacement, evidence)
        leads += leads_from_comparisons(evidence, diagnosis)
    leads += _reported_leads(evidence, diagnosis, needs)
    # A broken component is a likelier cause than one that is only late, so it comes first.
    leads.sort(key=lambda lead: (not lead.is_in_headline, lead.code in _LATE_ACTOR_CODES))
    return Investigation(evidence, diagnosis, needs, tuple(leads), displacement)


def _leads_about_actors(
    declared_needs: Sequence[Need], evidence: Evidence, path: frozenset[str]
) -> list[Lead]:
    """Return the leads on the pod's node and on the actors of its needs, one for each subject.

    Besides the needs that the diagnosis declares, a pod has general ones, such as a new node.
    """
    by_subject = {lead.subject: lead for lead in unready_node_leads(evidence)}
    machine_lead = (
        next(unregistered_machine_leads(evidence), None) if evidence.subject is None else None
    )
    if machine_lead:
        by_subject[machine_lead.subject] = machine_lead

    declared = {(need.kind, need.name) for need in declared_needs}
    other_needs = [
        need for need in general_needs(evidence) if (need.kind, need.name) not in declared
    ]
    if machine_lead:  # it already says why the pod lacks a node
        other_needs = [need for need in other_needs if need.kind is not NeedKind.NODE]

    for need in (*declared_needs, *other_needs):
        for lead in leads_for(need, evidence, path):
            is_shown = need in declared_needs or lead.is_in_headline
            by_subject.setdefault(lead.subject, lead if is_shown else _as_detail_lead(lead))
    return list(by_subject.values())


def _taken_place_leads(displacement: Suspect | None, evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead for the headline if other pods took the room of the pod's predecessor."""
    if displacement is not None and displacement.change.code is ChangeCode.PLACE_TAKEN:
        workloads = workload_names(displacement.changed_pods, evidence)
        message = f"{workloads} took its place when it was replaced"
        yield Lead(
            ChangeCode.PLACE_TAKEN, workloads, message, Certainty.PROBABLE, is_in_headline=True
        )


def _reported_leads(
    evidence: Evidence, diagnosis: Diagnosis, needs: Sequence[Need]
) -> Iterator[Lead]:
    """Yield leads from the Warnings and conditions of the pod, its claims, owners and node.

    One of them goes into the headline if the diagnosis names only a symptom, or an object that is
    missing. All others are shown only with --details.
    """
    subject = evidence.pod if evidence.subject is None else evidence.subject.item
    objects = related_objects(subject, evidence.snapshot)
    if next(reported_faults(objects, evidence), None) is None:
        return  # this saves building the rows of the diagnosis
    row_sources = (row.source for row in diagnosis.rows(evidence))
    already_quoted = {diagnosis.origin(evidence), *row_sources}
    lacks_explanation = diagnosis.names_only_symptom or any(
        need.kind is NeedKind.OBJECT for need in needs
    )
    for lead in reported_faults(objects, evidence, already_quoted):
        # For a missing object, only a condition counts. The failing mount of that object has
        # Warnings of its own, which explain nothing.
        may_explain = lead.is_in_headline and (
            diagnosis.names_only_symptom or lead.code == "condition"
        )
        if lacks_explanation and may_explain:
            lacks_explanation = False
            yield lead
        else:
            yield _as_detail_lead(lead)


def _as_detail_lead(lead: Lead) -> Lead:
    """Return the lead in a form that only --details shows."""
    return replace(lead, is_in_headline=False, rows=(), facts=None)


def leads_for(need: Need, evidence: Evidence, path: frozenset[str] = frozenset()) -> Iterator[Lead]:
    """Yield at most one lead on why a need is not met, usually on the actor that should meet it.

    `path` has the keys of the pods and workloads whose investigation has led to this one.
    """
    if need.kind is NeedKind.OBJECT and (similar := lead_about_similar_name(need, evidence)):
        yield similar  # the name of the missing object is probably misspelt
        return
    actor = evidence.find_actor(need)
    if actor.includes_waiting_pod:  # the pod belongs to the very component that it waits for
        if lead_on_itself := lead_about_deadlock(actor, evidence):
            yield lead_on_itself
        return
    lead = lead_about_faulty_actor(
        actor, evidence, partial(_investigate_actor, evidence, path | {evidence.pod.key})
    )
    # The actor shows no fault, but should have met the need by now. A need `is_expected_on_nodes`
    # if its nodes are meant to meet it.
    if (
        lead is None
        and need.is_overdue
        and need.is_expected_on_nodes
        and actor.state is not ActorState.ABSENT
    ):
        lead = lead_about_idle_actor(actor, evidence)
    # The actor is blamed only if its work would bring the pod closer to a node.
    if lead is not None and gets_further(repair_meeting_need(need, evidence), evidence):
        yield lead


def _investigate_actor(
    evidence: Evidence, path: frozenset[str], item: Pod | Workload
) -> ActorFindings | Literal["circle"] | None:
    """Investigate `item`, the pod or the workload of an actor that the pod in `evidence` waits for.

    Return "circle" if `item` is being investigated already. Return None if the chain is too long,
    or if the pod cannot be replayed.
    """
    if key_of(item) in path:
        return "circle"
    if len(path) >= _MAX_DEPTH:
        return None
    if isinstance(item, Workload):
        item_evidence = workload_evidence(item, evidence.cluster, evidence.replay_pod)
    elif evidence.replay_pod is not None:
        item_evidence = evidence.replay_pod(item)
    else:
        return None
    investigation = investigate(item_evidence, path)
    diagnosis = investigation.diagnosis
    lead = Lead(
        diagnosis.code,
        object_name(item),
        diagnosis.reason(item_evidence),
        Certainty.SEEN,
        because=investigation.leads,
        source=diagnosis.origin(item_evidence),
        is_in_headline=True,
        subject_key=object_key(item),
    )
    is_scaled_to_zero = isinstance(item, Scalable) and not item.replicas
    # That a pod without a node would fit now does not explain why it is Pending.
    is_stuck_pod = isinstance(item, Pod) and (diagnosis.code != "fits-now" or item.spec.node_name)
    is_explained = (
        diagnosis.is_fault or investigation.decisive_lead or is_scaled_to_zero or is_stuck_pod
    )
    return ActorFindings(lead, investigation, bool(is_explained))


def headline(
    cause: Statement, lead: Lead | None, second_fact: str, *, is_declared: bool, nodes_differ: bool
) -> tuple[Statement, ...]:
    """Return the one or two facts of the headline: the symptom, and what is behind it.

    `cause` is the reason of the diagnosis, and `lead` the decisive lead. Without a lead, the
    clause `second_fact` is the second fact, if it is not empty. `is_declared` says whether the
    diagnosis declares the need that the lead is about. `nodes_differ` says whether the nodes
    reject the pod for different causes.
    """
    # That the actor is unknown adds nothing to a cause that already says what the pod waits for.
    if lead is None or (is_declared and lead.code == "actor-unknown"):
        second = Statement(second_fact, is_from_simulation=True)
        return (cause, second) if second_fact else (cause,)
    # `deepest` is the last actor in the chain of leads. A diagnosis of that actor may follow it.
    deepest = lead.deepest_actor_lead
    root = lead.chain[-1]
    if root is not deepest:
        # The two make a long clause, so a few words on what the pod needs replace the cause.
        fault = Statement(f"{deepest.message} because {root.message}", root.source)
        return Statement(lead.need_clause), fault
    if lead.need_clause and (nodes_differ or not is_declared):
        # The cause would not say what the actor has to do with the pod, but `need_clause` does.
        return Statement(lead.need_clause), deepest.statement
    return (cause, deepest.statement) if cause.text else (deepest.statement,)
