"""Proposes to correct a slip in the pod template that keeps the new pods from starting.

For example, a change sets a memory limit of 512, which means bytes, and so its rollout gets stuck.
The fix has 512Mi.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.changes.verdicts.risk import RiskCode


def _propose(goal: GoalSearch) -> Iterator[ProposedEdits]:
    """Yield the correction of the value for which the rollout's stuck pod does not start."""
    # For a script, the search for corrections edits the commands and files themselves.
    if goal.rollout is None or goal.script is not None:
        return
    run = goal.rollout.worst_run
    obstacle = run.world.cannot_start.get(run.stuck_pod.uid) if run.stuck_pod else None
    if obstacle and obstacle.intended_value:
        # Only the field's own name has to match, since a request may have the slip of its limit.
        edit = CorrectValue(obstacle.path[-1], obstacle.value, obstacle.intended_value)
        yield ProposedEdits((edit,), has_final_amounts=True)


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.STUCK: _propose})
