"""Fixes for one pending pod. Each set of edits is replayed, and then simulated."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from itertools import islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import MovePodsWithoutClaims
from kschedx.advice.edits.corrections import CorrectNodeLabel, CorrectTaint, CorrectValue
from kschedx.advice.edits.deletions import DeletePods, EndDeletion
from kschedx.advice.edits.edit import Edit, Edits, apply_all, are_supported
from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.workloads import ReduceReplicas, SetStrategy
from kschedx.advice.fix import Fixes
from kschedx.advice.harm import forbidden_reason, is_deep_cut
from kschedx.advice.remedies.new_nodes.counts import find_competitors, plan_nodes
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.remedies.node_search.edit_sets import (
    candidates,
    is_fixable,
    only_cordoned,
)
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedies.raise_priority import has_no_claim_to_priority
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.fix_rule import DEEP_CUT, DESTROYS, LEFT_TO_MOVES, TOO_COSTLY, FixRule
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import SearchLimits, Solver, Trial, search
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_names
from kschedx.base.work import less_extra_work, limit_of_its_own
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.deletions import claims_left_behind
from kschedx.diagnosis.explain.forecasts.if_pods_leave import ByHand
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.attachments import unattachable_nodes
from kschedx.model.cluster.ownership import template_owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.restart_groups import stopped_with
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, FilterResult
from kschedx.replay.engine.causes.claims import VolumeOutOfReach
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.chance import MAX_NODES
from kschedx.replay.simulate.experiment import Wanted
from kschedx.replay.simulate.placing import count_placed, quick_attempt

_MAX_COMPLETIONS: Final = 6
"""Maximum number of further changes to try if a correction is not enough."""
_MAX_FIXES_IF_THOROUGH: Final = 15
_DEEPEST_CUT: Final = 0.75
_MAX_UNCORDONS: Final = 12
_OPENS_NODE: Final = (
    Uncordon,
    AddToleration,
    LabelNode,
    CorrectNodeLabel,
    CorrectValue,
    CorrectTaint,
)
"""The edits that let the pod use a further node, on which it may then preempt."""


class Hints(Record):
    """The caller's suggestions and checks that guide the search for a pod's fixes."""

    first: tuple[Edits, ...] = ()
    """The sets of edits that target the diagnosed cause. They are tried and listed first."""
    allows: Callable[[Edits], bool] = lambda _: True
    """The function that says whether the caller can use a set of edits."""
    never_met: frozenset[str] = frozenset()
    """The resources of which the pod requests more than any node that it may use could give."""
    cannot_grow: bool = False
    """Whether the pod's pools get no new node, for a reason that no known change mends."""
    has_other_fix: bool = False
    """Whether the caller has a fix already, such as a higher maximum of a pool."""
    is_solved: bool = False
    """Whether the card has a simulated fix for the whole problem already."""
    anywhere: bool = False
    """Whether a fix may put the pod into pools that it is not meant for."""
    with_details: bool = True
    """Whether the answer also has the fixes that the short screen leaves out."""
    outcomes: Outcomes | None = None
    """What simulates each fix for the whole workload; None if the caller does that."""


def solve_pod(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler, hints: Hints, review: Review
) -> list[Candidate]:
    """Return the edits with which a pod gets a node in a replay, each with its outcome."""
    solver = _PodSolver(attempt, cluster, scheduler, hints, review)
    limits = SearchLimits(
        only_shown=True, with_details=hints.with_details, max_per_kind=1, is_solved=hints.is_solved
    )
    found = search(solver, limits, review)
    for_card = [each for each in found if not each.harm and review.would_show(each)]
    if not (hints.is_solved or any(each.complete for each in for_card)):
        found = list(map(solver.with_all_harm, found))
    return found


def solve_pod_further(
    evidence: Evidence,
    scheduler: Scheduler,
    hints: Hints,
    review: Review,
    known: Sequence[Candidate],
) -> list[Candidate]:
    """Return more edits than the `known` ones, also for pools that the pod is not meant for."""
    hints = replace(hints, anywhere=True)
    solver = _PodSolver(evidence.attempt, evidence.cluster, scheduler, hints, review)
    limits = SearchLimits(max_fixes=_MAX_FIXES_IF_THOROUGH, max_per_kind=2)
    with limit_of_its_own():  # or it would change the fixes of the next pod
        return list(map(solver.with_all_harm, search(solver, limits, review, known)))


def deletion_among(fixes: Fixes, attempt: Attempt, cluster: ClusterView) -> ByHand | None:
    """Find the first fix that only deletes lower-priority pods, and return those pods, or None."""
    for fix in (*fixes.items, *fixes.avoid):
        deletions = [edit for edit in fix.edits if isinstance(edit, DeletePods)]
        keys = tuple(key for edit in deletions for key in edit.pods)
        victims = map(cluster.find, keys)
        lower = all(each is not None and each.priority < attempt.pod.priority for each in victims)
        if fix.nodes and len(deletions) == len(fix.edits) and lower:
            return ByHand.of(keys, fix.nodes, attempt, cluster)
    return None


def waiting_siblings(pod: Pod, cluster: ClusterView) -> tuple[Pod, ...]:
    """Return the other pods of the same controller that wait for a node."""
    owner = pod.metadata.controller
    if owner is None:
        return ()
    return tuple(
        other.pod
        for _, other in sorted(cluster.waiting.items())
        if other.namespace == pod.namespace
        and other.pod.name != pod.name
        and other.pod.metadata.controller == owner
        and not other.terminating
    )


class _PodSolver(Solver[Trial]):
    """The search for fixes for a pending pod."""

    def __init__(
        self,
        attempt: Attempt,
        cluster: ClusterView,
        scheduler: Scheduler,
        hints: Hints,
        review: Review,
    ) -> None:
        self.attempt = attempt
        self.pod = attempt.pod.pod
        self.cluster = cluster
        self.scheduler = scheduler
        self.siblings = waiting_siblings(self.pod, cluster)
        self.review = review
        self.hints = hints

    @cached_property
    def usable(self) -> UsableNodes:
        return UsableNodes.of(self.attempt, self.cluster, cannot_grow=self.hints.cannot_grow)

    @cached_property
    def _may_preempt(self) -> bool:
        """Whether the pod outranks a running pod, and does not preempt yet."""
        preemption = self.attempt.preemption
        priority = self.attempt.pod.priority
        outranks = any(lowest < priority for lowest in self.cluster.by_lowest_priority)
        return outranks and not (preemption is not None and preemption.nominated)

    def trials(self) -> Iterator[Trial]:
        attempt = self.attempt
        usual = self._candidates(attempt, self.cluster, self.usable) if is_fixable(attempt) else ()
        first = (edits for edits in self.hints.first if are_supported(edits, self.cluster.snapshot))
        ordered = list(dict.fromkeys([*first, *usual]))
        # Last in line, such a priority is skipped once the card has a fix. But its victims decide
        # whether the card warns against a harmful deletion.
        if not (self.hints.with_details or any(map(self._is_harmful_deletion, ordered))):
            ordered.sort(key=self._is_priority_for_details)
        return map(Trial, filter(self.hints.allows, ordered))

    def _is_harmful_deletion(self, edits: Edits) -> bool:
        deletes = all(isinstance(edit, DeletePods) for edit in edits)
        return deletes and bool(forbidden_reason(edits, self.pod, self.cluster))

    def _is_priority_for_details(self, edits: Edits) -> bool:
        return has_no_claim_to_priority(Candidate(edits), self.review.problem)

    def _candidates(
        self, attempt: Attempt, cluster: ClusterView, usable: UsableNodes
    ) -> list[Edits]:
        target_pools = TargetPools(attempt.pod.pod, cluster)
        closed = frozenset() if self.hints.anywhere else target_pools.closed_nodes
        own = (causes for name, causes in attempt.grouped.causes.items() if name not in closed)
        is_cut_off = all(any(isinstance(c, VolumeOutOfReach) for c in causes) for causes in own)
        if self.hints.never_met or self.hints.cannot_grow or is_cut_off:
            closed -= target_pools.access.tolerated  # its own pools will not do, so an open one may
        found = candidates(attempt, target_pools, usable, closed)
        return [edits for edits in found if are_supported(edits, cluster.snapshot)]

    def kind_of(self, edits: Edits) -> RemedyKind:
        return self.usable.kind_of(edits)

    def replay(self, trial: Trial) -> Candidate | None:
        is_later = trial.is_alternative or self.hints.has_other_fix
        is_large = len(self.cluster.nodes) > MAX_NODES and not self.hints.anywhere
        if is_later and is_large and self.kind_of(trial.edits) is RemedyKind.PRIORITY:
            self.review.reject(Candidate(trial.edits), TOO_COSTLY)
            return None
        with less_extra_work() if is_later else nullcontext():
            return self._fix_from(trial.edits)

    def _fix_from(self, edits: Edits) -> Candidate | None:
        fix = self._replay(edits)
        kind = self.kind_of(edits)
        is_of_diagnosis = edits in self.hints.first
        is_repair = is_of_diagnosis and kind.is_repair
        if fix is None and is_of_diagnosis and isinstance(edits[0], CorrectNodeLabel):
            fix = self._label_of_new_node(edits)
        if fix is None and is_repair:
            fixes = map(self._replay, islice(self._completions(edits), _MAX_COMPLETIONS))
            # A second step that works alone is no repair, and its words assume the first.
            fix = next((f for f in fixes if f and not f.harm and edits[0] in f.edits), None)
        if fix is None and is_of_diagnosis and edits[0].code == CorrectValue.code:
            fix = self._with_nodes(edits) or self._correction_without_node(edits)
        elif fix is None:
            return None
        elif fix.is_partial and kind.is_repair:
            fix = self._with_nodes(fix.edits) or fix
        kind = kind if is_repair else self.kind_of(fix.edits)  # also with a second step
        return replace(fix, repairs_cause=is_repair, stated_kind=kind)

    def _with_nodes(self, edits: Edits) -> Candidate | None:
        """Return a repair that places the pod, with new nodes for the rest of its workload."""
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        node = next(node_copy_edits(cluster.view(pod), TargetPools(pod, cluster)), None)
        if node is None or node.differences or not self._allows((*edits, node)):
            return None
        fix = self.schedule(edits) if self.siblings else None
        fix = fix and self._tested(replace(fix, edits=(*edits, node)))
        return fix if fix and fix.complete else None

    def _correction_without_node(self, edits: Edits) -> Candidate:
        """Return a correction that is right, although the replay then places no pod."""
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        attempt = self.scheduler.attempt(cluster.view(pod), cluster)
        if attempt.held is None and attempt.outcome > NOT_CHECKED:
            return self._tested(Candidate(edits, may_fall_short=True))
        return Candidate(edits, replayed=False)

    def _label_of_new_node(self, edits: Edits) -> Candidate | None:
        """Return the correction of a label if an autoscaler then adds a node for the pod."""
        if self.hints.outcomes is None:
            return Candidate(edits, replayed=False)
        fix = self._tested(Candidate(edits))
        return fix if fix.outcome is not None and fix.complete else None

    def _completions(self, edits: Edits) -> Iterator[Edits]:
        """Yield a correction with a second step, such as a toleration, for the next rejection."""
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        attempt = self.scheduler.attempt(cluster.view(pod), cluster)
        if is_fixable(attempt):
            usable = UsableNodes.of(attempt, cluster, cannot_grow=self.hints.cannot_grow)
            more = self._candidates(attempt, cluster, usable)
            if isinstance(edits[0], CorrectNodeLabel):  # it selects a kind of node that exists
                more = [each for each in more if self.kind_of(each) is not RemedyKind.NEW_POOL]
            yield from filter(self._allows, ((*edits, *each) for each in more))

    def _replay(self, edits: Edits) -> Candidate | None:
        # With fewer replicas, the pod needs no node: it is deleted.
        fewer = isinstance(edits[0], ReduceReplicas)
        fix = Candidate(edits) if fewer else self._without_needless_step(edits)
        if fix is None:
            return None
        if len(more := self._with_more_uncordons(fix.edits)) > len(fix.edits):
            fix = self.schedule(more) or fix
        reason = forbidden_reason(fix.edits, self.pod, self.cluster)
        if rule := self._rule_against(fix, is_harmful=bool(reason)):
            self.review.reject(Candidate(edits), rule)
            return None
        if reason:
            return fix.with_harm(reason)
        tested = self._tested(fix)
        if not tested.complete and (strategy := self._strategy_for(fix.edits)):
            leaner = self._tested(replace(fix, edits=(*fix.edits, strategy)))
            tested = leaner if leaner.complete else tested
        gets_further = not tested.is_partial or (tested.outcome and tested.outcome.best.placed)
        return tested if gets_further else None

    def _rule_against(self, fix: Candidate, *, is_harmful: bool) -> FixRule | None:
        if any(map(self._is_pointless_cut, fix.edits)):
            return DEEP_CUT
        if is_harmful:  # a mix is not worth a warning
            return DESTROYS if len(set(fix.codes)) > 1 else None
        return LEFT_TO_MOVES if DeletePods.code in fix.codes else None

    def _tested(self, fix: Candidate) -> Candidate:
        """Return the fix with as many new nodes as all waiting pods need, and with its outcome."""
        if AddNode.code in fix.codes:
            fix = self._for_all_waiting(fix)
        outcomes = self.hints.outcomes
        may_grow = bool(self.hints.never_met) or ReduceReplicas.code in fix.codes
        if outcomes is None:
            return fix
        return outcomes.with_least_amounts(fix, self.pod, Wanted.MAY_REACH_GOAL, may_grow=may_grow)

    def _without_needless_step(self, edits: Edits) -> Candidate | None:
        """Schedule the pod with the edits, and then without each of them that it does not need."""
        fix = self.schedule(edits)
        if fix is not None:
            for edit in reversed(edits):
                fewer = tuple(other for other in edits if other is not edit)
                shorter = self.schedule(fewer) if fewer else None
                if shorter and len(shorter.evicts) <= len(fix.evicts):
                    edits, fix = fewer, shorter
        return fix

    def _with_more_uncordons(self, edits: Edits) -> Edits:
        """Extend an uncordon by those of further nodes, while each places more sibling pods."""
        if not self.siblings or len(edits) > 1 or not isinstance(first := edits[0], Uncordon):
            return edits
        cordoned = (
            name
            for name, trace in self.attempt.traces.items()
            if name != first.node and name not in self.usable.closed and only_cordoned(trace)
        )
        pods = [self.attempt.pod, *map(self.cluster.view, self.siblings)]

        def count(uncordons: Edits) -> int:
            cluster = apply_all(uncordons, self.pod, self.cluster)[1]
            return count_placed(pods, cluster, self.scheduler) or 0

        placed = 0
        for name in islice(cordoned, min(len(self.siblings), _MAX_UNCORDONS)):
            placed = placed or count(edits)
            more = (*edits, Uncordon(name))
            if placed == len(pods) or (higher := count(more)) <= placed:
                break
            edits = more
            placed = higher
        return edits

    def _is_pointless_cut(self, edit: Edit) -> bool:
        """Return whether the edit leaves next to nothing of a request that some node could meet."""
        is_forced = not is_deep_cut(edit) or edit.resource in self.hints.never_met
        return not is_forced and edit.size > _DEEPEST_CUT

    def _strategy_for(self, edits: Edits) -> SetStrategy | None:
        """Return an edit that sets maxSurge 0 and maxUnavailable 1, to accompany new tolerations.

        The Deployment can then roll out the tolerations without room for an extra pod. Return None
        unless `edits` only add tolerations and the Deployment has maxUnavailable 0.
        """
        workload = template_owner(self.pod, self.cluster.snapshot)
        tolerates = all(isinstance(edit, AddToleration) for edit in edits)
        if not tolerates or workload is None or (limits := workload.replica_limits) is None:
            return None
        if limits.max_unavailable or workload.metadata.controller is not None:
            return None
        return SetStrategy(f"{workload.namespace}/{workload.name}", 0, 1, workload.kind)

    def schedule(self, edits: Edits) -> Candidate | None:
        """Apply the edits and schedule the pod.

        Return None if the pod gets no node. Also return None if the edits delete a pod whose
        replacement gets no node.
        """
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        if self._adds_useless_node(edits, cluster):
            return None
        raised = any(isinstance(edit, RaisePriority) for edit in edits)
        preempts = raised or (self._may_preempt and all(isinstance(e, _OPENS_NODE) for e in edits))
        view = cluster.view(pod)
        attempt = (
            self.scheduler.place(view, cluster, dry_runs=True)
            if preempts
            else quick_attempt(view, cluster, self.scheduler)
        )
        if attempt.winners and attempt.outcome is FilterResult.FITS:
            if unattachable_nodes(pod, attempt.winners, cluster):
                return None
            placed = self.scheduler.bind(attempt.pod, cluster, attempt.winners[0])
            resolved = [self._resolve_deletion(edit, placed) for edit in edits]
            if None in resolved:
                return None
            fix = Candidate(tuple(filter(None, resolved)), nodes=attempt.winners)
            nominated = self.cluster.nominated.get(attempt.winners[0], ()) if raised else ()
            passed = [p.key for p in nominated if self.pod.priority <= p.priority < view.priority]
            if passed:
                taken = Row(Label.HARM, f"takes the room reserved for {join_names(passed)}")
                fix = replace(fix, displaced_count=len(passed)).with_rows(taken)
            return fix.with_other_nodes(attempt.feasible, pod, cluster)
        preemption = attempt.preemption
        if not preempts or preemption is None or not preemption.enabled or not preemption.nominated:
            return None
        best = preemption.candidates[preemption.nominated[0]]
        if self._evicts_sibling(best.victims) or all(each.terminating for each in best.victims):
            return None
        if self.pod.key in stopped_with((each.key for each in best.victims), cluster.snapshot):
            return None
        victims = tuple(each.key for each in best.victims)
        return Candidate(edits, tuple(preemption.nominated), dry_run_victims=victims)

    def _adds_useless_node(self, edits: Edits, after: ClusterView) -> bool:
        """Return whether the edits only add a node, and the pod certainly still fits none.

        The old nodes need not be filtered again. Only the DaemonSet pods of the new node could
        open one of them, by satisfying an affinity or by evening out a topology spread.
        """
        pod = self.attempt.pod
        (edit, *more) = edits
        if (
            more
            or not isinstance(edit, AddNode)
            or Ability.FILTER_NODE not in self.scheduler.abilities
        ):
            return False
        node = after.nodes[edit.name]
        if pod.affinity.required or any(other.namespace == pod.namespace for other in node.pods):
            return False
        rules = self.scheduler.rules_if_tried(pod, after)
        return rules is not None and not rules.fits(node)

    def _evicts_sibling(self, victims: Sequence[PodView]) -> bool:
        """Return whether a victim shares the pod's template, and so would get its priority too."""
        owner = self.pod.metadata.controller
        return owner is not None and any(
            (victim.namespace, victim.pod.metadata.controller) == (self.pod.namespace, owner)
            for victim in victims
        )

    def _resolve_deletion(self, edit: Edit, placed: ClusterView) -> Edit | None:
        """Turn an edit that deletes pods into a more specific edit, such as EndDeletion.

        A controller recreates its deleted pods, and the replacements need other nodes. Return None
        if they get none. `placed` is the cluster in which the pending pod already has its node.
        """
        if not isinstance(edit, DeletePods):
            return edit
        claims = claims_left_behind(edit.pods, self.pod, self.cluster, placed, self.scheduler)
        if claims is None:
            return None
        if claims:
            return MovePodsWithoutClaims.of(edit.node, edit.pods, claims, self.cluster)
        pods = [view.pod for key in edit.pods if (view := self.cluster.find(key)) is not None]
        if pods and all(pod.terminating for pod in pods):
            return EndDeletion(edit.node, edit.pods, tuple(p.metadata.finalizers for p in pods))
        return edit

    def with_all_harm(self, fix: Candidate) -> Candidate:
        """Simulate more orders of events for a partial fix that may be shown."""
        outcomes = self.hints.outcomes
        return outcomes.tested(fix, self.pod) if outcomes and fix.is_partial else fix

    def _allows(self, edits: Edits) -> bool:
        return self.hints.allows(edits) and self.review.allows(edits)

    def _for_all_waiting(self, fix: Candidate) -> Candidate:
        """Let a fix add as many nodes as all pods need that wait for such a node."""
        node = next(edit for edit in fix.edits if isinstance(edit, AddNode))
        others = tuple(edit for edit in fix.edits if edit is not node)
        _, cluster = apply_all(others, self.pod, self.cluster)
        changed = (apply_all(others, pod, self.cluster)[0] for pod in (self.pod, *self.siblings))
        pods = list(map(cluster.view, changed))
        competitors = find_competitors(node, pods, cluster, self.scheduler)
        if not (competitors or self.siblings):
            return fix
        plan = plan_nodes(node, [*pods, *competitors], cluster, self.scheduler)
        place = fix.edits.index(node)
        edits = (*others[:place], *plan.edits, *others[place:])
        return replace(fix, edits=edits, is_estimate=plan.is_estimate)
