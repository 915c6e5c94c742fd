"""Finds one fix for the Pending pods of several workloads that share a cause.

The overview of all Pending pods puts such workloads into one row, and shows one fix for the row.
`SharedPodsSearch` searches for room for all their pods, with new nodes or by moving running pods.
`for_all_workloads` tests whether the first workload's fix also helps the others. An overview must
be fast, so a large cluster gets no simulation.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import islice
from typing import Final

from kschedx.advice.edits.edit import FixScope, PodEdit, apply_all
from kschedx.advice.edits.resources import LowerAmount
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.remedies.moves.plans import MAX_PODS_TO_PLACE
from kschedx.advice.remedies.moves.search import MoveSearch
from kschedx.advice.remedies.new_nodes.counts import NodePlan, find_competitors, plan_nodes
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.trial import Proof
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.base.words import format_count
from kschedx.base.work import MAX_EXTRA_WORK
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import work_to_place
from kschedx.rows.evictions import eviction_rows
from kschedx.rows.naming import Naming
from kschedx.rows.outcomes import describe_scheduled_pods
from kschedx.rows.row import Label, Row, result_row

MAX_PODS_TO_SIMULATE: Final = 10_000
"""With more pods, preparing a simulation alone would double the time of an overview."""
_MAX_MODELS: Final = 3
"""The most existing nodes that are tried as the model of the new ones."""


class SharedPodsSearch(FixSearch):
    """The search that gives a node to all of `pods`, which lack the same room."""

    pods: Sequence[Pod]
    cluster: ClusterView
    scheduler: Scheduler
    outcomes: OutcomeSimulator | None
    """The simulator that tells how many pods get a node with some edits; None if there is none."""
    may_move: bool
    """Whether a fix may move running pods to other nodes."""

    @cached_property
    def _context(self) -> InCluster:
        return InCluster(scope_for(self.pods[0], self.cluster, namespace=""))  # full names

    def propose(self, review: Review) -> Iterator[Fix]:
        views = [self.cluster.waiting[pod.key] for pod in self.pods]
        if new_nodes := next(self._candidates_with_new_nodes(views), None):
            growth = self._with_outcome(new_nodes)
            yield growth
            # If an existing pool can simply grow, skip the search for moves.
            if (
                growth.solves_problem
                and self._context.price_fix(growth).remedy_kind is RemedyKind.GROW_POOL
            ):
                return
        if self.may_move and len(views) <= MAX_PODS_TO_PLACE:
            moves = tuple(MoveSearch(views, self.cluster, self.scheduler).harmless_plan.moves)
            if moves:
                yield self._with_outcome(Fix(moves))

    def _with_outcome(self, candidate: Fix) -> Fix:
        """Return the candidate with its simulated outcome; marked as unsure if there is none."""
        outcomes = self.outcomes if _can_afford_simulation(self.cluster) else None
        outcome = outcomes.outcome_of_group(candidate.edits, self.pods) if outcomes else None
        return replace(candidate, context=self._context).with_outcome(outcome)

    def _candidates_with_new_nodes(self, views: Sequence[PodView]) -> Iterator[Fix]:
        """Yield candidates that add enough copies of an existing node for all the pods."""
        cluster = self.cluster
        scheduler = self.scheduler
        pods = self.pods
        node_edits = node_copy_edits(views[0], TargetPools(pods[0], cluster))
        for node_edit in islice(node_edits, _MAX_MODELS):
            if node_edit.needs_new_pool:
                continue
            # Other waiting pods may take room on the new nodes, so they are planned for too.
            competitors = find_competitors(node_edit, views, cluster, scheduler)
            plan = plan_nodes(node_edit, [*views, *competitors], cluster, scheduler)
            if pods[0].key not in plan.placed:
                continue
            candidate = Fix(plan.edits).with_trial(is_estimate=plan.is_estimate)
            if not _can_afford_simulation(cluster):
                candidate = candidate.with_rows(*_doubt_rows(plan, pods))
            yield candidate


def _doubt_rows(plan: NodePlan, pods: Sequence[Pod]) -> Iterator[Row]:
    """Yield rows on how the planned number of nodes may be off, if no simulation tests it."""
    keys = {pod.key for pod in pods}
    if others := plan.placed - keys:
        other_pods = format_count(len(others), "other waiting pod")
        yield Row(Label.UNSURE, f"the number allows for {other_pods} too")
    if not keys <= plan.placed:
        yield Row(Label.UNSURE, "such nodes may not suit all of these pods")


def for_all_workloads(
    fix: Fix, pods: Sequence[Pod], outcomes: OutcomeSimulator | None
) -> Fix | None:
    """Return the first workload's fix, with rows on what it does for `pods` of all workloads.

    A change of the cluster is made once, and a change of a placement rule in each workload. Return
    None for any other fix, or if the result cannot be simulated.
    """
    if outcomes is None:
        return None
    cluster = outcomes.cluster
    if not _can_afford_simulation(cluster):
        return None
    edited_pods = [apply_all(fix.edits, pod, cluster)[0] for pod in pods]
    # A lower request does not carry over, because each workload has its own amounts.
    only_edits_rules = all(
        isinstance(edit, PodEdit) and not isinstance(edit, LowerAmount) for edit in fix.edits
    )
    if only_edits_rules and all(new != old for new, old in zip(edited_pods, pods, strict=True)):
        with_edited_pods = OutcomeSimulator(
            outcomes.control_plane, cluster.with_objects(edited_pods)
        )
        outcome = with_edited_pods.outcome_of_group((), edited_pods)
        prefix = "with the same change in each workload, "
    elif fix.remedy_kind.side is Side.CLUSTER and edited_pods == pods:
        outcome = outcomes.outcome_of_group(fix.edits, pods)
        prefix = ""
    else:
        return None
    if outcome is None or outcome.not_checked:
        return None

    rows = (
        result_row(f"{prefix}{describe_scheduled_pods(outcome)}"),
        *fix.trial.price.dip_rows(Naming(cluster, pods[0].namespace)),
        *(Row(Label.HARM, text) for text in fix.trial.price.drawbacks),
        *eviction_rows(outcome, FixScope(cluster, "", pods[0])),
    )
    falls_short = outcome.placed < outcome.waiting
    # The fix's outcome and its test of the next rollout were only for the first workload.
    proof = Proof.UNCERTAIN if falls_short else Proof.SOLVES
    fix = fix.with_trial(
        proof=proof if fix.is_simulated else Proof.UNTESTED, repetition=None, outcome=None
    )
    return replace(fix, notes=tuple(dict.fromkeys(rows)))


def _can_afford_simulation(cluster: ClusterView) -> bool:
    """Return whether an overview can afford a simulation for each of its rows."""
    work = work_to_place(len(cluster.waiting), len(cluster.nodes))
    return work <= MAX_EXTRA_WORK and len(cluster.snapshot.all(Pod)) <= MAX_PODS_TO_SIMULATE
