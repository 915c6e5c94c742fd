"""PodProblem: a pod that waits in the cluster, after its cause has been diagnosed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, cast

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.edit import Wording
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.kubectl import checks
from kschedx.advice.order import sort_key
from kschedx.advice.problems.edit_problem import EditProblem
from kschedx.advice.problems.pod_incident import PodIncident
from kschedx.advice.problems.temptations import temptations
from kschedx.advice.remedies.autoscaler.remedy import with_note_on_pool
from kschedx.advice.remedies.diagnosis_steps.common_steps import last_check
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.diagnosis_steps.unknown_fields import steps_without_proof
from kschedx.advice.remedies.node_search.remedy import hints_for, is_searched
from kschedx.advice.remedies.node_search.search import solve_pod_further
from kschedx.advice.remedies.recreate_job import new_job
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.repetition import Repetition
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.trials.culprit import KEEPS_PLACE, keeps_place
from kschedx.advice.trials.facts import ProblemFacts, is_in_rollout
from kschedx.advice.trials.outcomes import Outcomes, shared_outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import word_candidate, wording_for
from kschedx.base.record import cached_property, replace
from kschedx.base.words import join_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.situation import LACKS_A_NODE
from kschedx.diagnosis.rows.evictions import eviction_rows
from kschedx.diagnosis.rows.row import Row
from kschedx.model.cluster.ownership import job_of_pod
from kschedx.model.cluster.use import MEASURED
from kschedx.replay.engine.scheduler import Scheduler

_MAX_HARMFUL: Final = 2


class PodProblem(EditProblem):
    """The problem of `why` and `preempt`."""

    found: Investigation
    scheduler: Scheduler
    all_fixes: bool = False
    only_shown: bool = False
    """Whether the fixes that the short screen does not show may be left out."""
    asked: Candidate | None = None
    """The priority that `preempt` has simulated."""
    names_victims: bool = False
    """Whether each fix names all its victims, as no row above it has those without a fix."""
    is_second: bool = False
    """Whether the cause is the pod's second. No fix has an outcome while the first one lasts."""

    @property
    def evidence(self) -> Evidence:
        return self.found.evidence

    @property
    def outcomes(self) -> Outcomes | None:
        waiting = self.evidence.waiting
        return shared_outcomes(waiting) if waiting and not self.is_second else None

    @property
    def diagnosis(self) -> Diagnosis:
        return self.found.diagnosis

    @cached_property
    def facts(self) -> ProblemFacts:
        evidence = self.evidence
        return ProblemFacts(
            cluster=evidence.cluster,
            pod=evidence.pod,
            evidence=evidence,
            workload=evidence.template_owner or job_of_pod(evidence.pod, evidence.snapshot),
            culprit=self.found.culprit if self.outcomes else None,
            investigation=self.found,
            has_outdated_template=bool(
                evidence.what_if.outdated or new_job(evidence, self.scheduler)
            ),
            ends_by_waiting=self._waiting_suffices and not self.asked,
            can_be_repeated=is_in_rollout(evidence.template_owner, evidence.snapshot),
            waits_for_old_pods=bool(evidence.what_if.deadlock),
            asked_priority=cast("RaisePriority", self.asked.edits[0]) if self.asked else None,
        )

    @cached_property
    def wording(self) -> Wording:
        evidence = self.evidence
        baseline = evidence.waiting_outcome
        return wording_for(evidence.pod, evidence.cluster, unit=evidence.unit, baseline=baseline)

    def propose(self, review: Review) -> Iterator[Candidate]:
        incident = self._incident(review)
        candidates = incident.solve()
        yield from (each for each in candidates if each.harm)
        found = [each for each in candidates if not each.harm]
        if self.asked:
            found = [self.asked, *(e for e in found if self.asked.codes[0] not in e.codes)]
        accepted = list(filter(review.would_show, found)) or found
        best = min(accepted, key=lambda each: sort_key(each, self.facts), default=None)
        for candidate in found:
            yield candidate
            if candidate is best and not (candidate.complete or self.is_second):
                yield from self._for_second_cause()
        if self.evidence.snapshot.unknown and (found or is_searched(incident)):
            simulated = list(map(self.simulate, found))
            yield from map(Candidate.of_manual_step, steps_without_proof(simulated, self.evidence))

    def propose_more(self, review: Review, known: Sequence[Candidate]) -> list[Candidate]:
        incident = self._incident(review)
        if not (self.all_fixes and is_searched(incident)):
            return []
        simulated = [each for each in known if not each.manual_step]
        hints = hints_for(incident, self.found)
        found = solve_pod_further(self.evidence, self.scheduler, hints, review, simulated)
        return [with_note_on_pool(each, self.evidence.scale_up) for each in found]

    @property
    def is_searched(self) -> bool:
        """Whether the pod has no node, and edits can be tested by scheduling it again."""
        return is_searched(self._incident(Review()))

    def _incident(self, review: Review) -> PodIncident:
        incident = PodIncident(self.found, self.scheduler, self.outcomes, review)
        incident.wants_details = not self.only_shown
        incident.waiting_is_enough = self._waiting_suffices
        return incident

    def repeat(self, candidate: Candidate) -> Repetition | None:
        return self.outcomes.repeat(candidate.edits, self.evidence.pod) if self.outcomes else None

    def word(self, candidate: Candidate) -> Fix:
        if self.asked and candidate.edits == self.asked.edits:
            return word_candidate(candidate, wording_for(self.evidence.pod, self.evidence.cluster))
        if keeps_place(candidate, self.facts):
            candidate = candidate.with_rows(KEEPS_PLACE)
        if self.names_victims and candidate.outcome and not candidate.harm:
            candidate = candidate.with_rows(*eviction_rows(candidate.outcome, self.wording))
        return word_candidate(candidate.with_rows(*self._check_of_use(candidate)), self.wording)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """Add the warnings, unless a fix contradicts them or the advice is to wait."""
        evicted = {key for fix in fixes.items for key in (*fix.evicts, *_deleted_pods(fix))}
        offered = {fix.edits for fix in fixes.items}
        avoid = [
            fix
            for fix in fixes.avoid[: None if self.all_fixes else _MAX_HARMFUL]
            if fix.edits not in offered and evicted.isdisjoint(_deleted_pods(fix))
        ]
        fixes = replace(fixes, shows_all=self.all_fixes).or_check(last_check(self.evidence))
        if any(fix.remedy_kind is RemedyKind.WAIT for fix in fixes.items):
            return replace(fixes, avoid=tuple(fix.with_description("") for fix in avoid))
        tempting = temptations(self.evidence.pod, self.evidence.cluster, fixes.items)
        return replace(fixes, avoid=tuple(avoid), tempting=tuple(tempting))

    def _for_second_cause(self) -> Iterator[Candidate]:
        """Yield the first fix that the pod's second cause would get alone."""
        second = self.found.second
        evidence = self.evidence.if_tried if self.diagnosis.shows_if_tried else None
        evidence = evidence if second is None else second.evidence
        if evidence is None or evidence.situation not in LACKS_A_NODE:
            return
        problem = PodProblem(investigate(evidence), self.scheduler, is_second=True)
        found = [
            each for each in problem.propose(Review(FIX_RULES, problem.facts)) if not each.harm
        ]
        if best := min(found, key=lambda each: sort_key(each, problem.facts), default=None):
            if not best.manual_step:
                best = replace(best, steps=(), may_fall_short=True)
            yield replace(best, is_for_second_cause=True)

    def _check_of_use(self, fix: Candidate) -> Iterator[Row]:
        """Yield how to test the guess that a lower request will do, if any of its pods runs."""
        cuts = (edit for edit in fix.edits if isinstance(edit, LowerRequest) and edit.proviso)
        resources = sorted({edit.resource for edit in cuts}.intersection(MEASURED))
        if resources and fix.outcome and fix.outcome.ready_before:
            check = checks.peak_use(
                self.evidence.pod, join_names(resources), self.evidence.snapshot
            )
            yield from (row.as_detail() for row in check.rows)

    @property
    def _waiting_suffices(self) -> bool:
        """Whether the advice is to wait, and that gets all pods a node without an eviction."""
        advises = any(
            step.remedy is RemedyKind.WAIT for step in proposals_for(self.found).manual_steps
        )
        waiting = self.evidence.waiting_outcome if advises else None
        return waiting is not None and waiting.reaches_goal and not waiting.harm.most


def _deleted_pods(fix: Fix) -> Iterator[str]:
    return (key for edit in fix.edits if isinstance(edit, DeletePods) for key in edit.pods)
