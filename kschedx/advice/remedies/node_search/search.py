"""Finds the fixes for one Pending pod, by trying sets of edits such as "lower the cpu request".

Each set is tested twice. A replay runs the scheduler once for the edited pod, which is cheap. If
the pod gets a node, a simulation then shows how far its whole workload gets, and at what cost to
others. Siblings are the other Pending pods of the same controller. The card is the short answer,
which shows only the best few fixes. A fix is "partial" if it is shown to fall short. A "repair"
corrects the diagnosed cause, such as a typo.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import nullcontext
from functools import cached_property
from itertools import chain, islice, product
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import MovePodsWithoutClaims, ProvideClaim
from kschedx.advice.edits.corrections import CorrectNodeLabel, CorrectTaint, CorrectValue
from kschedx.advice.edits.deletions import DeletePods, EndDeletion
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, apply_all, are_supported
from kschedx.advice.edits.nodes import LabelNode, Uncordon
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.whole_resizes import with_whole_resizes
from kschedx.advice.edits.workloads import ReduceReplicas, SetStrategy
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason, is_deep_cut
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.new_nodes.counts import find_competitors, plan_nodes
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.remedies.node_search.edit_sets import (
    edit_sets_to_try,
    is_fixable,
    is_only_cordoned,
)
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedies.raise_priority import raises_priority_without_reason
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Price, Proof, Trial
from kschedx.advice.trials.fix_rule import DEEP_CUT, DESTROYS, LEFT_TO_MOVES, TOO_COSTLY, FixRule
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.advice.trials.search import ProposedEdits, SearchLimits, Solver, search
from kschedx.base.record import Record, replace
from kschedx.base.words import join_names
from kschedx.base.work import less_extra_work, separate_work_limit
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.deletions import claims_to_give_up
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.storage.attachments import unattachable_nodes
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.cluster.workloads.restart_groups import pods_stopped_with
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, FilterResult
from kschedx.replay.engine.causes.claims import VolumeOutOfReach
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.simulate.chance import MAX_NODES_FOR_SAMPLING
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.placing import count_placed, quick_attempt
from kschedx.rows.row import Label, Row
lazy from kschedx.diagnosis.investigation import Investigation

_MAX_COMPLETIONS: Final = 6
"""Maximum number of further changes to try if a correction is not enough."""
_MAX_FIXES_IF_THOROUGH: Final = 15
"""The number of fixes at which the longer search of --all-fixes stops."""
_DEEPEST_CUT: Final = 0.75
"""The largest share that a fix may cut from a request which some node could meet."""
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

    diagnosis_edits: tuple[Edits, ...] = ()
    """The sets of edits that target the diagnosed cause. They are tried and listed first."""
    allows: Callable[[Edits], bool] = lambda _: True
    """The function that says whether the caller can use a set of edits."""
    later_obstacles: Sequence[Investigation] = ()
    """What keeps the pod from a node once the diagnosed cause is gone, and after that."""
    oversized_resources: frozenset[str] = frozenset()
    """The resources of which the pod requests more than any node that it may use could give."""
    cannot_grow: bool = False
    """Whether the pod's pools get no new node, for a reason that no known change mends."""
    has_other_fix: bool = False
    """Whether the caller has a fix already, such as a higher maximum of a pool."""
    is_solved: bool = False
    """Whether the card has a simulated fix for the whole problem already."""
    may_use_any_pool: bool = False
    """Whether a fix may put the pod into pools that it is not meant for."""
    with_details: bool = True
    """Whether the answer also has the fixes that get no place on the card."""
    outcomes: OutcomeSimulator | None = None
    """The simulator that tests each fix for the whole workload; None if the caller does that."""


def solve_pod(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler, hints: Hints, review: Review
) -> list[Fix]:
    """Return the fixes for the pod that `attempt` has failed to place, each with its outcome.

    `review` has the rules that a fix must pass, and records why the other sets of edits have lost.
    """
    solver = _PodSolver(attempt, cluster, scheduler, hints, review)
    limits = SearchLimits(
        only_shown=True, with_details=hints.with_details, max_per_kind=1, is_solved=hints.is_solved
    )
    fixes = search(solver, limits, review)
    card_fixes = [fix for fix in fixes if not fix.reason_to_avoid and review.would_show(fix)]
    if not (hints.is_solved or any(fix.solves_problem for fix in card_fixes)):
        # Without a complete fix, the card may show partial ones, so all their harm must be known.
        fixes = list(map(solver.with_all_harm, fixes))
    return fixes


def solve_pod_further(
    evidence: Evidence,
    scheduler: Scheduler,
    hints: Hints,
    review: Review,
    known: Sequence[Fix],
) -> list[Fix]:
    """Return fixes beyond the `known` ones, also in pools that the pod is not meant for."""
    hints = replace(hints, may_use_any_pool=True)
    solver = _PodSolver(evidence.attempt, evidence.cluster, scheduler, hints, review)
    limits = SearchLimits(max_fixes=_MAX_FIXES_IF_THOROUGH, max_per_kind=2)
    # On the command's shared work limit, this search would change the fixes of the next pod.
    with separate_work_limit():
        return list(map(solver.with_all_harm, search(solver, limits, review, known)))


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


class _PodSolver(Solver[ProposedEdits]):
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
        return outranks and not (preemption is not None and preemption.nominatable_nodes)

    def proposals(self) -> Iterator[ProposedEdits]:
        attempt = self.attempt
        general = self._edit_sets(attempt, self.cluster, self.usable) if is_fixable(attempt) else ()
        first = (
            edits
            for edits in self.hints.diagnosis_edits
            if are_supported(edits, self.cluster.snapshot)
        )
        ordered = list(dict.fromkeys([*first, *general]))
        # A higher priority that only --details would show goes last, so that it is skipped once the
        # card has a fix. But its victims decide whether the card warns against a harmful deletion.
        if not (self.hints.with_details or any(map(self._is_harmful_deletion, ordered))):
            ordered.sort(key=self._is_priority_for_details)
        return map(ProposedEdits, filter(self.hints.allows, ordered))

    def _is_harmful_deletion(self, edits: Edits) -> bool:
        deletes = all(isinstance(edit, DeletePods) for edit in edits)
        return deletes and bool(forbidden_reason(edits, self.pod, self.cluster))

    def _is_priority_for_details(self, edits: Edits) -> bool:
        return raises_priority_without_reason(Fix(edits), self.review.problem)

    def _edit_sets(
        self, attempt: Attempt, cluster: ClusterView, usable: UsableNodes
    ) -> list[Edits]:
        """Return the sets of edits against the causes in `attempt`, the most preferred first."""
        target_pools = TargetPools(attempt.pod.pod, cluster)
        # The closed nodes are those of the pools that the pod is not meant for.
        closed = frozenset() if self.hints.may_use_any_pool else target_pools.nodes_of_closed_pools
        causes_by_node = attempt.grouped_traces.causes_by_node
        causes_in_own_pools = (
            causes for name, causes in causes_by_node.items() if name not in closed
        )
        is_cut_off_from_volume = all(
            any(isinstance(cause, VolumeOutOfReach) for cause in causes)
            for causes in causes_in_own_pools
        )
        if self.hints.oversized_resources or self.hints.cannot_grow or is_cut_off_from_volume:
            # The pod's own pools will not do, so it may use any nodes whose taints it tolerates.
            closed -= target_pools.node_access.tolerated
        edit_sets = edit_sets_to_try(attempt, target_pools, usable, closed)
        return [edits for edits in edit_sets if are_supported(edits, cluster.snapshot)]

    def remedy_kind_of(self, edits: Edits) -> RemedyKind:
        return self.usable.remedy_kind_of(edits)

    def replay(self, proposed: ProposedEdits) -> Fix | None:
        # Once the user has a fix, further ones get less effort.
        has_fix_already = proposed.is_alternative or self.hints.has_other_fix
        is_large = (
            len(self.cluster.nodes) > MAX_NODES_FOR_SAMPLING and not self.hints.may_use_any_pool
        )
        if (
            has_fix_already
            and is_large
            and self.remedy_kind_of(proposed.edits) is RemedyKind.PRIORITY
        ):
            self.review.reject(Fix(proposed.edits), TOO_COSTLY)
            return None
        with less_extra_work() if has_fix_already else nullcontext():
            return self._build_fix(proposed.edits)

    def _build_fix(self, edits: Edits) -> Fix | None:
        """Return the fix that these edits lead to; None if they do not help.

        Edits that repair the diagnosed cause are right even if they are not enough. So they may be
        completed with a second edit, or with new nodes.
        """
        fix = self._test_edits(edits)
        kind = self.remedy_kind_of(edits)
        is_of_diagnosis = edits in self.hints.diagnosis_edits
        is_repair = is_of_diagnosis and kind.is_repair
        if fix is None and (is_repair or isinstance(edits[0], ProvideClaim)):
            fix = self._repair_with_second_step(edits)
        if fix is None and is_of_diagnosis and isinstance(edits[0], CorrectNodeLabel):
            fix = self._correction_with_scale_up(edits)
        if fix is None and is_of_diagnosis and edits[0].code == CorrectValue.code:
            # A wrong value is worth correcting even if the pod then still gets no node.
            fix = self._repair_with_new_nodes(edits) or self._correction_without_node(edits)
        elif fix is None:
            return None
        elif fix.is_partial and kind.is_repair:
            fix = self._repair_with_new_nodes(fix.edits) or fix
        if not is_repair:  # A repair keeps its kind, whatever was added to it.
            kind = self.remedy_kind_of(fix.edits)
        return replace(fix, repairs_cause=is_repair, remedy_kind_override=kind)

    def _repair_with_second_step(self, edits: Edits) -> Fix | None:
        """Return the first harmless fix for all obstacles, a complete one if possible; or None."""
        partial_fix = None
        for completed in islice(self._completions(edits), _MAX_COMPLETIONS):
            fix = self._test_edits(completed)
            # The test drops needless edits. A second step that works alone is no repair, and its
            # wording assumes the first step.
            if fix and not fix.reason_to_avoid and edits[0] in fix.edits:
                if not fix.is_partial:
                    return fix
                partial_fix = partial_fix or fix
        return partial_fix

    def _repair_with_new_nodes(self, edits: Edits) -> Fix | None:
        """Return a repair that places the pod, with new nodes for its siblings.

        Return None unless plain copies of an existing node then solve the whole problem.
        """
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        node = next(node_copy_edits(cluster.view(pod), TargetPools(pod, cluster)), None)
        if node is None or node.difference_count or not self._allows((*edits, node)):
            return None
        if not self.siblings or (repair := self.schedule(edits)) is None:
            return None
        fix = self._simulate(replace(repair, edits=(*edits, node)))
        return fix if fix.solves_problem else None

    def _correction_without_node(self, edits: Edits) -> Fix:
        """Return a correction that is right, although the replay then places no pod."""
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        attempt = self.scheduler.attempt(cluster.view(pod), cluster)
        # A held pod is not tried at all. The outcomes above NOT_CHECKED are the definite failures.
        is_surely_rejected = attempt.pre_enqueue_rejection is None and attempt.outcome > NOT_CHECKED
        if is_surely_rejected:
            return self._simulate(Fix(edits).marked_uncertain())
        return Fix(edits, trial=Trial(Proof.UNTESTED))

    def _correction_with_scale_up(self, edits: Edits) -> Fix | None:
        """Return the correction of a label if an autoscaler then adds the pod's node; else None.

        Without a simulator, the correction is returned untested.
        """
        if self.hints.outcomes is None:
            return Fix(edits, trial=Trial(Proof.UNTESTED))
        fix = self._simulate(Fix(edits))
        return fix if fix.outcome is not None and fix.solves_problem else None

    def _completions(self, edits: Edits) -> Iterator[Edits]:
        """Yield the edits plus, for each later obstacle, a remedy that it would get alone."""
        remedies = [self._remedies_for(later, edits) for later in self.hints.later_obstacles]
        completed = ((*edits, *chain(*steps)) for steps in product(*remedies) if steps)
        return filter(self._allows, completed)

    def _remedies_for(self, obstacle: Investigation, first_step: Edits) -> list[Edits]:
        """Return the sets of edits against one later obstacle, the most preferred first."""
        proposals = proposals_for(obstacle)
        own = [edits for edits in proposals.edits if all(isinstance(e, PodEdit) for e in edits)]
        attempt, cluster = obstacle.evidence.attempt, obstacle.evidence.cluster
        if any(edits[0].corrects_misspelling for edits in own) or not is_fixable(attempt):
            return own  # a wrong value is corrected, and not worked around
        usable = UsableNodes.of(attempt, cluster, cannot_grow=self.hints.cannot_grow)
        steps = [*own, *self._edit_sets(attempt, cluster, usable)]
        if isinstance(first_step[0], CorrectNodeLabel):
            # The corrected label selects a kind of node that exists, so no new pool is needed.
            steps = [step for step in steps if self.remedy_kind_of(step) is not RemedyKind.NEW_POOL]
        return sorted(dict.fromkeys(steps), key=self._is_priority_for_details)

    def _test_edits(self, edits: Edits) -> Fix | None:
        """Replay and simulate the edits. Return None if they place no pod, or break a rule.

        Edits that work but are forbidden are returned with `reason_to_avoid` set, for a "Do not"
        warning.
        """
        # With fewer replicas, the pod needs no node: it is deleted.
        deletes_pod = isinstance(edits[0], ReduceReplicas)
        fix = Fix(edits) if deletes_pod else self._without_needless_step(edits)
        if fix is None:
            return None
        extended_edits = self._with_more_uncordons(fix.edits)
        if len(extended_edits) > len(fix.edits):
            fix = self.schedule(extended_edits) or fix
        veto = forbidden_reason(fix.edits, self.pod, self.cluster)
        if rule := self._rule_against(fix, is_vetoed=bool(veto)):
            self.review.reject(Fix(edits), rule)
            return None
        if veto:
            return fix.with_reason_to_avoid(veto)
        simulated = self._simulate(fix)
        if not simulated.solves_problem and (strategy := self._strategy_for(fix.edits)):
            without_surge = self._simulate(replace(fix, edits=(*fix.edits, strategy)))
            if without_surge.solves_problem:
                simulated = without_surge
        # A partial fix counts only if it gets at least one pod a node.
        helps = not simulated.is_partial or (
            simulated.outcome and simulated.outcome.best_case.placed
        )
        return simulated if helps else None

    def _rule_against(self, fix: Fix, *, is_vetoed: bool) -> FixRule | None:
        """Return the rule that drops a fix although it places the pod; None if no rule does."""
        if any(map(self._is_pointless_cut, fix.edits)):
            return DEEP_CUT
        if is_vetoed:
            # A harmful fix is kept for a warning, which a mix of several kinds is not worth.
            return DESTROYS if len(set(fix.codes)) > 1 else None
        return LEFT_TO_MOVES if DeletePods.code in fix.codes else None

    def _simulate(self, fix: Fix) -> Fix:
        """Return the fix with as many new nodes as all waiting pods need, and with its outcome."""
        if AddNode.code in fix.codes:
            fix = self._with_nodes_for_all_waiting(fix)
            fix = replace(fix, edits=with_whole_resizes(fix.edits, self.cluster, self.pod))
        outcomes = self.hints.outcomes
        may_grow = bool(self.hints.oversized_resources) or ReduceReplicas.code in fix.codes
        if outcomes is None:
            return fix
        return outcomes.with_least_amounts(
            fix, self.pod, WantedOutcome.MAY_REACH_GOAL, may_grow=may_grow
        )

    def _without_needless_step(self, edits: Edits) -> Fix | None:
        """Return a fix with only the edits that the pod needs; None if it gets no node at all."""
        fix = self.schedule(edits)
        if fix is None:
            return None
        needed_edits = edits
        for edit in reversed(edits):
            fewer_edits = tuple(other for other in needed_edits if other is not edit)
            shorter_fix = self.schedule(fewer_edits) if fewer_edits else None
            if shorter_fix and len(shorter_fix.trial.evicted_pods) <= len(fix.trial.evicted_pods):
                needed_edits = fewer_edits
                fix = shorter_fix
        return fix

    def _with_more_uncordons(self, edits: Edits) -> Edits:
        """Extend an uncordon by those of further nodes, while each places more sibling pods."""
        if not self.siblings or len(edits) > 1 or not isinstance(first := edits[0], Uncordon):
            return edits
        cordoned = (
            name
            for name, trace in self.attempt.traces.items()
            if name != first.node
            and name not in self.usable.closed_nodes
            and is_only_cordoned(trace)
        )
        pods = [self.attempt.pod, *map(self.cluster.view, self.siblings)]

        def count_placed_with(uncordons: Edits) -> int:
            _, cluster = apply_all(uncordons, self.pod, self.cluster)
            return count_placed(pods, cluster, self.scheduler) or 0

        placed = 0
        for name in islice(cordoned, min(len(self.siblings), _MAX_UNCORDONS)):
            placed = placed or count_placed_with(edits)
            extended = (*edits, Uncordon(name))
            if placed == len(pods) or (new_count := count_placed_with(extended)) <= placed:
                break
            edits = extended
            placed = new_count
        return edits

    def _is_pointless_cut(self, edit: Edit) -> bool:
        """Return whether the edit leaves next to nothing of a request that some node could meet."""
        if not is_deep_cut(edit) or edit.resource in self.hints.oversized_resources:
            return False
        return edit.change_size > _DEEPEST_CUT

    def _strategy_for(self, edits: Edits) -> SetStrategy | None:
        """Return an edit that sets maxSurge 0 and maxUnavailable 1, to accompany new tolerations.

        The Deployment can then roll out the tolerations without room for an extra pod. Return None
        unless `edits` only add tolerations and the Deployment has maxUnavailable 0.
        """
        workload = template_owner(self.pod, self.cluster.snapshot)
        only_tolerations = all(isinstance(edit, AddToleration) for edit in edits)
        if not only_tolerations or workload is None or (limits := workload.replica_limits) is None:
            return None
        if limits.max_unavailable or workload.metadata.controller is not None:
            return None
        return SetStrategy(f"{workload.namespace}/{workload.name}", 0, 1, workload.kind)

    def schedule(self, edits: Edits) -> Fix | None:
        """Apply the edits, schedule the pod, and return them as a fix that is not yet simulated.

        Return None if the pod gets no node. Also return None if the edits delete a pod whose
        replacement gets no node.
        """
        pod, cluster = apply_all(edits, self.pod, self.cluster)
        if self._adds_useless_node(edits, cluster):
            return None
        raises_priority = any(isinstance(edit, RaisePriority) for edit in edits)
        tries_preemption = raises_priority or (
            self._may_preempt and all(isinstance(edit, _OPENS_NODE) for edit in edits)
        )
        view = cluster.view(pod)
        if tries_preemption:
            attempt = self.scheduler.place(view, cluster, dry_runs=True)
        else:
            attempt = quick_attempt(view, cluster, self.scheduler)
        if not (attempt.best_nodes and attempt.outcome is FilterResult.FITS):
            return self._fix_by_preemption(edits, attempt, cluster) if tries_preemption else None

        if unattachable_nodes(pod, attempt.best_nodes, cluster):
            return None
        cluster_with_pod = self.scheduler.bind(attempt.pod, cluster, attempt.best_nodes[0])
        resolved = [self._resolve_deletion(edit, cluster_with_pod) for edit in edits]
        if None in resolved:
            return None
        fix = Fix(tuple(filter(None, resolved)), trial=Trial(best_nodes=attempt.best_nodes))
        if raises_priority:
            fix = self._with_overtaken_pods(fix, attempt.best_nodes[0], view.priority)
        return fix.with_other_nodes(attempt.feasible_nodes, pod, cluster)

    def _with_overtaken_pods(self, fix: Fix, node: str, new_priority: int) -> Fix:
        """Return the fix with a Harm row, if the pod takes room that was kept for other pods."""
        # The scheduler keeps room for a nominated pod only from pods that do not outrank it.
        nominated = self.cluster.nominated_pods.get(node, ())
        keys = [pod.key for pod in nominated if self.pod.priority <= pod.priority < new_priority]
        if not keys:
            return fix
        row = Row(Label.HARM, f"takes the room reserved for {join_names(keys)}")
        return fix.with_price(displaced_count=len(keys)).with_rows(row)

    def _fix_by_preemption(
        self, edits: Edits, attempt: Attempt, cluster: ClusterView
    ) -> Fix | None:
        """Return the edits as a fix if the edited pod gets a node by preemption; else None."""
        preemption = attempt.preemption
        if preemption is None or not preemption.enabled or not preemption.nominatable_nodes:
            return None
        victims = preemption.candidates[preemption.nominatable_nodes[0]].victims
        if self._evicts_sibling(victims) or all(victim.terminating for victim in victims):
            return None
        # An eviction can restart a whole group, such as a LeaderWorkerSet's, with the pod in it.
        if self.pod.key in pods_stopped_with((victim.key for victim in victims), cluster.snapshot):
            return None
        keys = tuple(victim.key for victim in victims)
        return Fix(
            edits, trial=Trial(best_nodes=tuple(preemption.nominatable_nodes), price=Price(keys))
        )

    def _adds_useless_node(self, edits: Edits, edited_cluster: ClusterView) -> bool:
        """Return whether the edits only add a node, and the pod certainly still fits none.

        The old nodes need not be filtered again. Only the DaemonSet pods of the new node could
        open one of them, by satisfying an affinity or by evening out a topology spread.
        """
        pod = self.attempt.pod
        edit, *other_edits = edits
        if other_edits or not isinstance(edit, AddNode):
            return False
        if Ability.FILTER_NODE not in self.scheduler.abilities:
            return False
        node = edited_cluster.nodes[edit.first_node_name]
        if pod.affinity.required or any(other.namespace == pod.namespace for other in node.pods):
            return False
        rules = self.scheduler.rules_if_tried(pod, edited_cluster)
        return rules is not None and not rules.fits(node)

    def _evicts_sibling(self, victims: Sequence[PodView]) -> bool:
        """Return whether a victim shares the pod's template, and so would get its priority too."""
        owner = self.pod.metadata.controller
        return owner is not None and any(
            (victim.namespace, victim.pod.metadata.controller) == (self.pod.namespace, owner)
            for victim in victims
        )

    def _resolve_deletion(self, edit: Edit, cluster_with_pod: ClusterView) -> Edit | None:
        """Turn an edit that deletes pods into a more specific edit, such as EndDeletion.

        A controller recreates its deleted pods, and the replacements need other nodes. Return None
        if they get none. In `cluster_with_pod`, the pending pod already has its node.
        """
        if not isinstance(edit, DeletePods):
            return edit
        claims = claims_to_give_up(
            edit.pods, self.pod, self.cluster, cluster_with_pod, self.scheduler
        )
        if claims is None:
            return None
        if claims:
            return MovePodsWithoutClaims.of(edit.node, edit.pods, claims, self.cluster)
        pods = [view.pod for key in edit.pods if (view := self.cluster.find_pod(key)) is not None]
        if pods and all(pod.terminating for pod in pods):
            return EndDeletion(edit.node, edit.pods, tuple(p.metadata.finalizers for p in pods))
        return edit

    def with_all_harm(self, fix: Fix) -> Fix:
        """Return a partial fix with its whole simulation, which the search has cut short.

        The search stops simulating orders of events once it is clear that a fix is partial. Other
        fixes are returned as they are.
        """
        outcomes = self.hints.outcomes
        return outcomes.simulate_fix(fix, self.pod) if outcomes and fix.is_partial else fix

    def _allows(self, edits: Edits) -> bool:
        return self.hints.allows(edits) and self.review.allows(edits)

    def _with_nodes_for_all_waiting(self, fix: Fix) -> Fix:
        """Return a fix that adds a node with enough such nodes for all pods that wait for one."""
        node = next(edit for edit in fix.edits if isinstance(edit, AddNode))
        other_edits = tuple(edit for edit in fix.edits if edit is not node)
        _, cluster = apply_all(other_edits, self.pod, self.cluster)
        pods = []
        for pod in (self.pod, *self.siblings):
            edited_pod, _ = apply_all(other_edits, pod, self.cluster)
            pods.append(cluster.view(edited_pod))
        competitors = find_competitors(node, pods, cluster, self.scheduler)
        if not (competitors or self.siblings):
            return fix
        plan = plan_nodes(node, [*pods, *competitors], cluster, self.scheduler)
        index = fix.edits.index(node)
        edits = (*other_edits[:index], *plan.edits, *other_edits[index:])
        return replace(fix, edits=edits).with_trial(is_estimate=plan.is_estimate)
