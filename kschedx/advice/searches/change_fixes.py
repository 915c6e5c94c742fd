"""The result of the search for fixes for one risk of a planned change.

A risk is something bad that the simulation of the change has shown, such as a rollout that gets
stuck. Besides the fixes, the result has what the answer says about the search, such as the kinds of
edits that were tried in vain, and the parts of the change that are to blame.
"""

from collections.abc import Mapping
from typing import Self

from kschedx.advice.edits.edit import Edits
from kschedx.advice.fixes import Fixes
from kschedx.base.record import field
from kschedx.changes.scenarios.rollout.report import FailedEdits, RolloutRun
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.rows.row import Row


class ChangeFixes(Fixes, kw_only=True):
    """The fixes for one risk, with what the search has learned about a stuck rollout."""

    runs_by_edits: Mapping[Edits, RolloutRun] = field(default_factory=dict)
    """For the edits of each fix, the simulation of the stuck rollout with those edits."""
    failed_edits: tuple[FailedEdits, ...] = ()
    """For each kind of edits that never helped the rollout, the last attempt and why it failed."""
    later_obstacle_row: Row | None = None
    """A line of the answer on what would stop the rollout once its first obstacle is gone."""
    blamed_parts: tuple[BlamedPart, ...] = ()
    """The parts of the user's change that cause the risk."""
    blame_rows: tuple[Row, ...] = ()
    """The lines of the answer that name the parts in `blamed_parts`."""

    @classmethod
    def of(cls, fixes: Fixes) -> Self:
        """Copy plain `Fixes` into this class. The additional fields keep their defaults."""
        return cls(**{name: getattr(fixes, name) for name in fixes.__struct_fields__})
