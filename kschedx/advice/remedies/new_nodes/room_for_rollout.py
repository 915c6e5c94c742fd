"""Finds the new nodes for all pods of a rollout that is stuck now, not only for those that wait.

The pods that wait are often the first of several. A StatefulSet's later pods may need nodes in
other zones, and the rollouts of other workloads may take some of the new nodes. So the search that
serves a planned change is run for the rest of this rollout.
"""

from collections.abc import Iterator
from functools import partial
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.new_nodes.more_room import RoomSearch, SimulationEnding
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.remedy_search import RemedySearch
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind, extra_work_limit
from kschedx.replay.simulate.experiment import WantedOutcome

_MAX_NEW_NODES: Final = 30
"""Each node may take a simulation of the whole rollout, so a larger need is not searched for."""


def nodes_for_whole_rollout(
    partial_fix: Fix, search: RemedySearch, outcomes: OutcomeSimulator
) -> Iterator[Fix]:
    """Yield a fix with enough nodes in place of `partial_fix`, whose new nodes are too few."""
    pod = search.pod
    is_out_of_work = extra_work_limit()

    def simulate(edits: Edits) -> SimulationEnding:
        outcome = (
            None
            if is_out_of_work()
            else outcomes.outcome_of(edits, pod, WantedOutcome.REACHES_GOAL)
        )
        if outcome is None or outcome.not_checked:
            return SimulationEnding(is_solved=False, explain_pending_pod=lambda: None)
        return SimulationEnding(outcome.reaches_goal, partial(outcomes.explain_stop, edits, pod))

    added = [edit for edit in partial_fix.edits if isinstance(edit, AddNode)]
    replicas = search.problem.workload.desired_pods if search.problem.workload else 1
    # Each workload that has a waiting pod may have as many to come as this one. The search
    # doubles its numbers, and so needs as many again.
    pod_count = replicas * len(search.cluster.waiting)
    room = RoomSearch(
        search.cluster,
        search.scheduler,
        simulate,
        min(2 * pod_count, _MAX_NEW_NODES),
        [edit.copied_node for edit in added],
        autoscaling=outcomes.control_plane.autoscaling,
    )
    edits: Edits = ()
    with Allowance(SearchKind.FURTHER_FIXES):
        edits = room.find_edits(partial_fix.edits)
    if is_out_of_work():
        return  # the numbers may be higher than needed
    if edits and all(isinstance(edit, AddNode) for edit in edits):
        fix = search.simulate_fix(replace(partial_fix, edits=edits).with_trial(best_nodes=()))
        if fix.solves_problem:
            search.withdraw(partial_fix)
            yield fix
