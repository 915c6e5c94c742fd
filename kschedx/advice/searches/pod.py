"""Finds and describes the fixes for a pod that is Pending now, once its cause is diagnosed.

This answers the second half of `kschedx why POD`: what can be done? `advise` (`advice/pipeline.py`)
calls `propose`, and then judges, orders and describes the fixes. The card is the answer that is
shown by default, with up to three fixes.

`evidence.what_if` has results of scheduling the pod without certain others: `outdated` is set if
the pod is stuck with an earlier template, and `deadlock` if its rollout's old pods are in its way.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final, cast

from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.fixes import Fixes
from kschedx.advice.kubectl import checks
from kschedx.advice.order import sort_key
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.problem import Problem, is_in_rollout
from kschedx.advice.remedies.autoscaler.remedy import adapt_to_autoscaler
from kschedx.advice.remedies.diagnosis_steps.common_steps import fallback_check
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.diagnosis_steps.unknown_fields import steps_for_incomplete_input
from kschedx.advice.remedies.node_search.remedy import can_search_edits, hints_for
from kschedx.advice.remedies.node_search.search import solve_pod_further
from kschedx.advice.remedies.recreate_job import propose_recreating_job
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.rules import FIX_RULES
from kschedx.advice.searches.pod_remedies import PodRemedySearch
from kschedx.advice.searches.temptations import with_data_loss_warnings
from kschedx.advice.trials.culprit import KEEPS_PLACE, outranks_displacers
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.outcomes import OutcomeSimulator, shared_outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import describe_fix, scope_for
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.investigation import Investigation, investigate
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.cluster.workloads.ownership import job_of_pod
from kschedx.model.cluster.workloads.use import MEASURED_RESOURCES
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.rows.evictions import eviction_rows
from kschedx.rows.row import Row, assumption_row
lazy from kschedx.advice.remedies.untested_way_back import with_untested_ways_back

_MAX_WARNINGS: Final = 2
"""The most "Do not ..." warnings against harmful fixes, unless --all-fixes is given."""


class PodSearch(FixSearch):
    """The search for a pod that waits in the cluster, for `kschedx why` and `kschedx preempt`."""

    investigation: Investigation
    """The pod's diagnosis, with the evidence for it."""
    scheduler: Scheduler
    all_fixes: bool = False
    """Whether the user has asked for the longer search of --all-fixes."""
    only_shown: bool = False
    """Whether the search may skip the fixes that would get no place on the card."""
    priority_fix: Fix | None = None
    """The fix that gives the pod the priority which `preempt` has simulated; None for `why`."""
    names_victims: bool = False
    """Whether each fix names all pods that it evicts.

    That is needed if the answer does not already list the pods that are evicted without a fix.
    """
    is_second_cause: bool = False
    """Whether it is for the second of two causes that keep the pod Pending.

    Its fixes are not simulated, because the first cause would defeat them all.
    """

    @property
    def evidence(self) -> Evidence:
        return self.investigation.evidence

    @property
    def shows_details(self) -> bool:
        return not self.only_shown

    @property
    def outcomes(self) -> OutcomeSimulator | None:
        """The simulator that tells how far the workload gets with edits; None if there is none."""
        waiting = self.evidence.waiting_simulations
        return shared_outcomes(waiting) if waiting and not self.is_second_cause else None

    @property
    def diagnosis(self) -> Diagnosis:
        return self.investigation.diagnosis

    @cached_property
    def problem(self) -> Problem:
        evidence = self.evidence
        return Problem(
            cluster=evidence.cluster,
            pod=evidence.pod,
            workload=evidence.template_owner or job_of_pod(evidence.pod, evidence.snapshot),
            culprit=self.investigation.culprit if self.outcomes else None,
            investigation=self.investigation,
            obstacles=self.investigation.obstacles,
            has_outdated_template=bool(
                evidence.what_if.outdated or propose_recreating_job(evidence, self.scheduler)
            ),
            ends_by_waiting=_ends_by_waiting(self.investigation),
            can_be_repeated=is_in_rollout(evidence.template_owner, evidence.snapshot),
            waits_for_old_pods=bool(evidence.what_if.deadlock),
            asked_priority=cast("RaisePriority", self.priority_fix.edits[0])
            if self.priority_fix
            else None,
        )

    @cached_property
    def _context(self) -> InCluster:
        evidence = self.evidence
        baseline = evidence.waiting_outcome
        scope = scope_for(
            evidence.pod, evidence.cluster, unit=evidence.display_unit, outcome_without_fix=baseline
        )
        return _ForWaitingPod(
            scope, self.outcomes, problem=self.problem, names_victims=self.names_victims
        )

    def propose(self, review: Review) -> Iterator[Fix]:
        for fix in self._candidates(review):
            context = self._context
            if self.priority_fix and fix.edits == self.priority_fix.edits:
                context = _ForAskedPriority(context.scope, self.outcomes)
            yield replace(fix, context=context)

    def _candidates(self, review: Review) -> Iterator[Fix]:
        search = self._remedy_search(review)
        candidates = search.solve()
        culprit = self.investigation.culprit
        if culprit and culprit.reported_parts:
            candidates = with_untested_ways_back(candidates, self.investigation, self.evidence.pod)
        yield from (fix for fix in candidates if fix.reason_to_avoid)
        allowed = [fix for fix in candidates if not fix.reason_to_avoid]
        if self.priority_fix:
            # The priority that was asked about replaces any other fix with that kind of edit.
            asked_code = self.priority_fix.codes[0]
            allowed = [
                self.priority_fix,
                *(fix for fix in allowed if asked_code not in fix.codes),
            ]

        accepted = list(filter(review.would_show, allowed)) or allowed
        best = min(accepted, key=lambda fix: sort_key(fix, self.problem), default=None)
        for candidate in allowed:
            yield candidate
            # If even the best fix is not enough, the pod may have a second cause.
            if candidate is best and not (candidate.solves_problem or self.is_second_cause):
                follow_ups = self._fix_for_second_cause()
                yield from (fix for fix in follow_ups if fix.edits[0] not in candidate.edits)

        # Fields that the snapshot lacks may leave the fixes in doubt.
        if self.evidence.snapshot.coverage.has_excerpts and (allowed or can_search_edits(search)):
            simulated = list(map(self._context.price_fix, allowed))
            yield from map(Fix.of_manual_step, steps_for_incomplete_input(simulated, self.evidence))

    def propose_more(self, review: Review, known: Sequence[Fix]) -> list[Fix]:
        search = self._remedy_search(review)
        if not (self.all_fixes and can_search_edits(search)):
            return []
        simulated = [fix for fix in known if not fix.manual_step]
        hints = hints_for(search, self.investigation)
        further = solve_pod_further(self.evidence, self.scheduler, hints, review, simulated)
        adapted = (adapt_to_autoscaler(fix, self.evidence.scale_up) for fix in further)
        return [replace(fix, context=self._context) for fix in adapted]

    @property
    def can_test_edits(self) -> bool:
        """Whether the pod has no node, and edits can be tested by scheduling it again."""
        return can_search_edits(self._remedy_search(Review(problem=self.problem)))

    def _remedy_search(self, review: Review) -> PodRemedySearch:
        search = PodRemedySearch(review, self.scheduler, self.outcomes)
        search.wants_details = not self.only_shown
        return search

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """Add the "Do not ..." warnings, unless a fix contradicts them or the advice is to wait."""
        removed_pods = {
            key for fix in fixes.items for key in (*fix.trial.evicted_pods, *_deleted_pods(fix))
        }
        offered = {fix.edits for fix in fixes.items}
        vetoed = fixes.avoid if self.all_fixes else fixes.avoid[:_MAX_WARNINGS]
        avoid = [
            fix
            for fix in vetoed
            if fix.edits not in offered and removed_pods.isdisjoint(_deleted_pods(fix))
        ]
        fixes = replace(fixes, shows_all=self.all_fixes).with_check_if_empty(
            fallback_check(self.evidence)
        )
        if any(fix.remedy_kind is RemedyKind.WAIT for fix in fixes.items):
            # A harmful fix without a title has no warning.
            return replace(fixes, avoid=tuple(fix.with_description("") for fix in avoid))
        fixes = replace(fixes, avoid=tuple(avoid))
        return with_data_loss_warnings(fixes, self.evidence.pod, self.evidence.cluster)

    def _fix_for_second_cause(self) -> Iterator[Fix]:
        """Yield the best fix that the pod's second cause would get alone, if it has such a cause.

        For a pod that the scheduler skips, as with a gate, that is what it would find if it tried.
        """
        evidence = self._after_first_obstacle
        if evidence is None and self.diagnosis.shows_if_tried:
            evidence = self.evidence.evidence_if_tried
        if evidence is None or evidence.situation not in LACKS_A_NODE:
            return
        search = PodSearch(investigate(evidence), self.scheduler, is_second_cause=True)
        candidates = search.propose(Review(FIX_RULES, search.problem))
        allowed = [fix for fix in candidates if not fix.reason_to_avoid]
        if best := min(allowed, key=lambda fix: sort_key(fix, search.problem), default=None):
            if not best.manual_step:
                best = self._tested_after_repair(best).with_steps(()).marked_uncertain()
            yield replace(best, relation=Relation.FOLLOW_UP)

    @property
    def _after_first_obstacle(self) -> Evidence | None:
        """The replay of the pod once its first obstacle is gone, if it then stays Pending."""
        return next((later.evidence for later in self.investigation.later_rejections), None)

    def _tested_after_repair(self, fix: Fix) -> Fix:
        """Return a fix for the second cause with its outcome on the repaired nodes.

        It stays untested if the repair is not one of nodes alone.
        """
        second = self._after_first_obstacle
        if self.outcomes is None or second is None or second.pod != self.evidence.pod:
            return fix
        outcomes = OutcomeSimulator(self.outcomes.control_plane, second.cluster)
        tested = outcomes.simulate_fix(fix, self.evidence.pod)
        assumption = assumption_row("the fix above has worked")
        return tested.with_rows(assumption) if tested.outcome else fix


def _ends_by_waiting(investigation: Investigation) -> bool:
    """Return whether the workload recovers, or the advice to wait works without an eviction."""
    if investigation.recovers_by_itself:
        return True
    steps = proposals_for(investigation).manual_steps
    advises_waiting = any(step.remedy is RemedyKind.WAIT for step in steps)
    outcome = investigation.evidence.waiting_outcome if advises_waiting else None
    return outcome is not None and outcome.needs_no_help


class _ForWaitingPod(InCluster, kw_only=True):
    """The context of the fixes of a `PodSearch`, which adds some rows to the usual ones."""

    problem: Problem
    names_victims: bool

    def describe(self, fix: Fix) -> Fix:
        if outranks_displacers(fix, self.problem):
            fix = fix.with_rows(KEEPS_PLACE)
        if self.names_victims and fix.outcome and not fix.reason_to_avoid:
            fix = fix.with_rows(*eviction_rows(fix.outcome, self.scope))
        return super().describe(fix.with_rows(*self._usage_check_rows(fix)))

    def _usage_check_rows(self, fix: Fix) -> Iterator[Row]:
        """Yield rows with the `kubectl top` command that shows whether a lower request will do.

        There are none unless the fix lowers a request on a guess, and a replica is Ready to
        measure.
        """
        cuts = (edit for edit in fix.edits if isinstance(edit, LowerRequest) and edit.proviso)
        resources = sorted({edit.resource for edit in cuts}.intersection(MEASURED_RESOURCES))
        if resources and fix.outcome and fix.outcome.own_effect.before:
            check = checks.peak_use(
                self.scope.pod, join_names(resources), self.scope.cluster.snapshot
            )
            yield from (row.as_detail() for row in check.rows)


class _ForAskedPriority(InCluster):
    """The context of the priority that `preempt` is about, which has all its harm named."""

    def describe(self, fix: Fix) -> Fix:
        return describe_fix(fix, scope_for(self.scope.pod, self.scope.cluster))


def _deleted_pods(fix: Fix) -> Iterator[str]:
    """Return the pods that the fix's edits delete, as "namespace/name"."""
    return (key for edit in fix.edits if isinstance(edit, DeletePods) for key in edit.pods)
