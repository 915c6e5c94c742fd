"""What the search has found for a change."""

from collections.abc import Mapping
from typing import Self

from kschedx.advice.edits.edit import Edits
from kschedx.advice.fix import Fixes
from kschedx.base.record import field
from kschedx.changes.scenarios.rollout.report import FailedEdits, RolloutRun
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.diagnosis.rows.row import Row


class ChangeFixes(Fixes, kw_only=True):
    """The fixes for one risk, with what the search has learned about a stuck rollout."""

    is_for_stop: bool = False
    """Whether the risk is a rollout or a drain that gets stuck."""
    runs: Mapping[Edits, RolloutRun] = field(default_factory=dict)
    """The stuck rollout with the edits of each fix."""
    failed: tuple[FailedEdits, ...] = ()
    """For each kind of edits that never helped it, the last trial and why that failed."""
    later_obstacle: Row | None = None
    """What would stop it once its first obstacle is gone."""
    blamed: tuple[BlamedPart, ...] = ()
    rows: tuple[Row, ...] = ()
    """The rows that name those parts of the change."""

    @classmethod
    def of(cls, fixes: Fixes) -> Self:
        """Return the fixes of any problem with these fields."""
        return cls(**{name: getattr(fixes, name) for name in fixes.__struct_fields__})
