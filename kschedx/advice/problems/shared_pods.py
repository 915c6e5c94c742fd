"""SharedProblem: the pods of several workloads that lack the same room, as in the overview."""

from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import PodEdit, Wording, apply_all
from kschedx.advice.edits.resources import LowerAmount
from kschedx.advice.fix import Fix
from kschedx.advice.problems.edit_problem import EditProblem
from kschedx.advice.remedies.moves.plans import MAX_WAITING
from kschedx.advice.remedies.moves.search import MoveSearch
from kschedx.advice.remedies.new_nodes.counts import NodePlan, find_competitors, plan_nodes
from kschedx.advice.remedies.new_nodes.models import node_copy_edits
from kschedx.advice.remedy_kinds import RemedyKind, Side
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import wording_for
from kschedx.base.record import cached_property, replace
from kschedx.base.words import format_count
from kschedx.base.work import MAX_EXTRA_WORK
from kschedx.diagnosis.rows.evictions import eviction_rows
from kschedx.diagnosis.rows.outcomes import scheduled_pods
from kschedx.diagnosis.rows.row import Label, Row, result_row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.placing import work_to_place

MAX_PODS_TO_SIMULATE: Final = 10_000
"""With more pods, preparing a simulation alone would double the time of an overview."""
_MAX_MODELS: Final = 3


class SharedProblem(EditProblem):
    """The problem of giving all these pods a node."""

    pods: Sequence[Pod]
    cluster: ClusterView
    scheduler: Scheduler
    outcomes: Outcomes | None
    may_move: bool

    @cached_property
    def wording(self) -> Wording:
        return wording_for(self.pods[0], self.cluster, "")

    def propose(self, review: Review) -> Iterator[Candidate]:
        views = [self.cluster.waiting[pod.key] for pod in self.pods]
        if growth := next(map(self._tested, self._new_nodes(views)), None):
            yield growth
            if growth.complete and self.simulate(growth).remedy_kind is RemedyKind.GROW_POOL:
                return
        if self.may_move and len(views) <= MAX_WAITING:
            moves = tuple(MoveSearch(views, self.cluster, self.scheduler).harmless.moves)
            if moves:
                yield self._tested(Candidate(moves))

    def _tested(self, candidate: Candidate) -> Candidate:
        outcomes = self.outcomes if _is_quick(self.cluster) else None
        return candidate.with_outcome(
            outcomes.of_group(candidate.edits, self.pods) if outcomes else None
        )

    def _new_nodes(self, views: Sequence[PodView]) -> Iterator[Candidate]:
        """Yield the new nodes that may give room to all the pods."""
        cluster = self.cluster
        scheduler = self.scheduler
        pods = self.pods
        for node in islice(node_copy_edits(views[0], TargetPools(pods[0], cluster)), _MAX_MODELS):
            if node.needs_new_pool:
                continue
            competitors = find_competitors(node, views, cluster, scheduler)
            plan = plan_nodes(node, [*views, *competitors], cluster, scheduler)
            if pods[0].key in plan.placed:
                found = Candidate(plan.edits, is_estimate=plan.is_estimate)
                yield found if _is_quick(cluster) else found.with_rows(*_doubts(plan, pods))


def _doubts(plan: NodePlan, pods: Sequence[Pod]) -> Iterator[Row]:
    """Yield how a number of nodes that has no outcome may differ from what the pods need."""
    keys = {pod.key for pod in pods}
    if others := plan.placed - keys:
        also = format_count(len(others), "other waiting pod")
        yield Row(Label.UNSURE, f"the number allows for {also} too")
    if not keys <= plan.placed:
        yield Row(Label.UNSURE, "such nodes may not suit all of these pods")


def for_all_workloads(fix: Fix, pods: Sequence[Pod], outcomes: Outcomes | None) -> Fix | None:
    """Return the first workload's fix with what it does for all; None if that is not known.

    A change of its placement rules is made in each workload.
    """
    if outcomes is None or not _is_quick(cluster := outcomes.cluster):
        return None
    changed = [apply_all(fix.edits, pod, cluster)[0] for pod in pods]
    is_rule = all(isinstance(e, PodEdit) and not isinstance(e, LowerAmount) for e in fix.edits)
    if is_rule and all(new != old for new, old in zip(changed, pods, strict=True)):
        again = Outcomes(outcomes.control_plane, cluster.with_objects(changed))
        outcome = again.of_group((), changed)
        start = "with the same change in each workload, "
    elif fix.remedy_kind.side is Side.CLUSTER and changed == pods:
        outcome = outcomes.of_group(fix.edits, pods)
        start = ""
    else:
        return None
    if outcome is None or outcome.not_checked:
        return None
    rows = (
        result_row(f"{start}{scheduled_pods(outcome)}"),
        *(dip.row for dip in fix.dips),
        *(Row(Label.HARM, text) for text in fix.drawbacks),
        *eviction_rows(outcome, Wording(cluster, "", pods[0])),
    )
    falls_short = outcome.placed < outcome.waiting
    fix = replace(fix, repetition=None)  # that was for one workload
    return replace(fix, outcome=None, may_fall_short=falls_short, notes=tuple(dict.fromkeys(rows)))


def _is_quick(cluster: ClusterView) -> bool:
    """Return whether an overview can afford a simulation for each of its rows."""
    work = work_to_place(len(cluster.waiting), len(cluster.nodes))
    return work <= MAX_EXTRA_WORK and len(cluster.snapshot.all(Pod)) <= MAX_PODS_TO_SIMULATE
