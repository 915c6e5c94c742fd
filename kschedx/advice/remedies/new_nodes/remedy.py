"""The remedy that adds nodes like those of the pod's pool, or larger ones.

A remedy is one kind of fix, and `REMEDY` tells the searches for fixes which functions propose it.
For a pod that waits now, the number of nodes follows from the pods that wait. A change such as a
rollout creates its pods one after the other, so it is simulated again with more and more nodes.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.new_nodes.manual import larger_machine_steps
from kschedx.advice.remedies.new_nodes.models import nodes_for_pod
from kschedx.advice.remedies.remedy import RISKS_OF_MISSING_PODS, Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import blamed_pods
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import ClaimInUse, HostPortTaken
lazy from kschedx.advice.remedies.new_nodes.room_for_change import room_search_for
lazy from kschedx.advice.remedies.new_nodes.room_for_rollout import nodes_for_whole_rollout
lazy from kschedx.advice.trials.goal import GoalSearch


def _propose_nodes(attempt: Attempt, cluster: ClusterView) -> Iterator[Edits]:
    """Yield sets of edits that add one node, unless PreFilter rejects the pod for all nodes."""
    if attempt.prefilter_rejection is None:
        yield from nodes_for_pod(attempt, TargetPools(attempt.pod.pod, cluster))


def _propose_larger_machine(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the advice to enlarge the machine, if the whole cluster runs on one computer."""
    if evidence := search.problem.evidence:
        yield from map(Fix.of_manual_step, larger_machine_steps(evidence))


def _extend_to_whole_rollout(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a fix with more nodes, if those for the waiting pods leave their rollout stuck."""
    outcomes = search.outcome_simulator
    if search.problem.is_predicted or outcomes is None or not search.problem.can_be_repeated:
        return
    node_fixes = [fix for fix in search.fixes if set(fix.codes) == {AddNode.code}]
    if not node_fixes or not all(fix.is_partial for fix in node_fixes):
        return
    yield from nodes_for_whole_rollout(node_fixes[0], search, outcomes)


def propose_nodes_before_change(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield a proposal that adds nodes before the user's change, so that no pod stays Pending.

    The nodes are for all workloads that lose pods or, if that fails, only for the goal's workload.
    If a stuck rollout still has no fix after that, moves of other pods are tried at any price.
    """
    search = room_search_for(goal)
    if search is None:
        return
    # For a DaemonSet, a new node would only mean one more pod.
    new_nodes_can_help = not workload_kind(goal.owner.kind).one_per_node
    # If it is enough to delete a pod of an old revision, a new node would only start that revision.
    if any(fix.solves_problem and fix.codes == (RecreatePods.code,) for fix in goal.working_fixes):
        new_nodes_can_help = False
    if new_nodes_can_help and would_be_shown(RemedyKind.GROW_POOL, goal.working_fixes):
        edits = search.find_edits()
        if not edits and (narrower_search := room_search_for(goal, for_others_too=False)):
            edits = narrower_search.find_edits()
        yield ProposedEdits(edits, has_final_amounts=True)
    # The caller has tested the proposal above by now. If it works, it is in `working_fixes`.
    if not goal.working_fixes and goal.rollout is not None:
        yield ProposedEdits(search.find_moves(at_any_price=True), has_final_amounts=True)


def buys_machine_for_surge(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the fix adds a node for a rollout that its own host port or volume blocks.

    That counts only if another rollout strategy works, and no other workload is to blame.
    """
    evidence = problem.evidence
    if not (evidence and problem.waits_for_old_pods and AddNode.code in candidate.codes):
        return False
    rejections = evidence.remaining_groups
    has_strategy_fix = any(
        other.solves_problem and other.remedy_kind is RemedyKind.STRATEGY for other in others
    )
    return (
        has_strategy_fix
        and any(isinstance(group.cause, HostPortTaken | ClaimInUse) for group in rejections)
        and not blamed_pods(problem)
    )


REMEDY: Final[Remedy] = Remedy(
    propose=_propose_larger_machine,
    revise=_extend_to_whole_rollout,
    for_unschedulable_pod=_propose_nodes,
    propose_by_risk=dict.fromkeys(RISKS_OF_MISSING_PODS, propose_nodes_before_change),
)
