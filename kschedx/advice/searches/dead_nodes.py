"""Proposes a higher maxUnavailable for a DaemonSet whose rollout waits for nodes that are down.

The pods on such nodes count as unavailable. Once they use up maxUnavailable, no other pod is
replaced. A higher value lets the rollout reach the nodes that are up. If the pods tolerate all
taints, it still does not complete until the others are back. So the usual search, which wants a
complete rollout, would not keep it.
"""

from collections.abc import Iterator

from kschedx.advice.fix import Fix
from kschedx.advice.remedies.stop_old_pod_first import ChangeStrategy
from kschedx.advice.trials.search import ProposedEdits
from kschedx.changes.scenarios.rollout.summary import skipped_node_rows
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.rows.row import Label
lazy from kschedx.advice.trials.goal import GoalSearch


def pass_dead_nodes(goal: GoalSearch) -> Iterator[Fix]:
    """Yield the fix, if the simulated rollout then updates every node that is up."""
    if goal.rollout is None or goal.working_fixes:
        return
    run = goal.rollout.worst_run
    item = run.item
    down = len(run.on_dead_nodes)
    up = run.desired_count - len(set(run.on_dead_nodes).difference(run.skipped_dead_nodes))
    if not (down and item.has_simple_rollout) or run.updated_available_count >= up:
        return
    # That many of the other nodes are updated at a time as if no node were down.
    limit = down + item.max_unavailable_of(run.desired_count)
    change = item.with_higher_max_unavailable(limit)
    if change is None:
        return
    proposed = ProposedEdits(
        (ChangeStrategy(ObjectIdentity.of(item), change),), has_final_amounts=True
    )
    rollout = goal.simulate(proposed).rollout
    if rollout is not None and rollout.worst_run.updated_available_count == up:
        yield goal.simulate_fix(proposed).with_rows(
            *skipped_node_rows(rollout.worst_run, Label.NOTE)
        )
