"""The remedy that moves running pods to other nodes, so that Pending pods get room.

A cluster can have enough free room in total, but too little on any one node. This module decides
whether a search for pods to move is worth its time: for a pod that waits now, or ahead of a change
that would leave pods Pending. A remedy is one kind of fix, and the card is the short answer, which
shows only the best few fixes.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.moves import MovePod
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.diagnosis_steps.common_steps import wait_step
from kschedx.advice.remedies.node_search.remedy import can_search_edits, is_fix_needless
from kschedx.advice.remedies.node_search.search import waiting_siblings
from kschedx.advice.remedies.remedy import RISKS_OF_MISSING_PODS, Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.places import would_be_shown
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX
lazy from kschedx.advice.remedies.moves.plans import MoveSolver
lazy from kschedx.advice.remedies.new_nodes.room_for_change import room_search_for
lazy from kschedx.advice.trials.goal import GoalSearch


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield at most one fix, with the moves that give the waiting pod and its siblings nodes."""
    evidence = search.problem.evidence
    if evidence is None or search.outcome_simulator is None or search.is_tested_with_change:
        return
    if is_fix_needless(search) or not can_search_edits(search):
        return
    # The pod needs no move if it gets a node by itself, or once it is recreated from the newer
    # revision of its StatefulSet.
    has_simpler_way = wait_step(evidence) is not None or evidence.what_if.outdated
    if has_simpler_way and not search.problem.is_predicted:
        return
    allowed_fixes = [fix for fix in search.fixes if not fix.reason_to_avoid]
    card_fixes = list(filter(search.review.would_show, allowed_fixes))
    if not (search.wants_details or would_be_shown(RemedyKind.MOVE_POD, card_fixes)):
        return

    cluster = search.cluster_with_all_pods
    siblings = waiting_siblings(evidence.pod, cluster)
    solver = MoveSolver(evidence.attempt, siblings, cluster, search.scheduler, _is_real)
    yield from solver.find_fixes(search.fixes, search.outcome_simulator, search.review)


def _is_real(pod: PodView) -> bool:
    """Return False for a pod that only a simulation has created, which no command can evict."""
    return not pod.pod.metadata.uid.startswith(SIMULATED_UID_PREFIX)


def propose_moves_before_change(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield a proposal of harmless moves to make before the user's change, so that its pods fit.

    The proposal has no edits if no such moves are found.
    """
    if would_be_shown(RemedyKind.MOVE_POD, goal.working_fixes) and (room := room_search_for(goal)):
        yield ProposedEdits(room.find_moves(at_any_price=False), has_final_amounts=True)


def has_chain_of_moves(candidate: Fix, _: Problem) -> bool:
    """Return whether the fix moves a pod only to make room for another pod that it moves."""
    moves = [edit for edit in candidate.edits if isinstance(edit, MovePod)]
    source_nodes = {move.node for move in moves}
    return any(move.new_node in source_nodes for move in moves)


REMEDY: Final[Remedy] = Remedy(
    propose=_propose,
    propose_by_risk=dict.fromkeys(RISKS_OF_MISSING_PODS, propose_moves_before_change),
)
