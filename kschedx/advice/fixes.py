"""`Fixes`, the list of fixes for one problem, with the warnings and the rejected proposals."""

import enum
from collections.abc import Mapping, Sequence
from typing import Any, Final, Self

from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.checks import Check
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.rows.row import Row

LONGER_SEARCH: Final = "longer-search"
"""The value of `Fix.rule` for the fixes that only --all-fixes finds."""


class MoveOutcome(enum.StrEnum):
    """How a search for pods to move has ended."""

    FOUND = "found"
    NONE = "none"
    """The search has tried all its ways with up to five moves.

    The scheduler places each moved pod.
    """
    LIMIT = "limit"
    """The search has left out some ways, as at the work limit."""


_WHY_NO_MOVES: Final[Mapping[MoveOutcome | None, str]] = frozendict() | {
    MoveOutcome.NONE: (
        "kschedx has tried all its ways to move up to five pods, and none makes room."
    ),
    MoveOutcome.LIMIT: "kschedx has not tried all ways to move pods, so one may exist.",
}


class RejectedFix(Record):
    """Edits that were proposed, but that a rule has left out."""

    message: str
    """The edits in words, such as "uncordon n1"."""
    rule: str
    """The name of the rule that has left the edits out, such as "does-not-help"."""
    reason: str
    """What that rule says."""


class Fixes(Record):
    """The fixes that a search found, in the order in which to try them."""

    items: tuple[Fix, ...] = ()
    avoid: tuple[Fix, ...] = ()
    """Fixes that would also work, but do harm."""
    rejected: tuple[RejectedFix, ...] = ()
    """One example of each kind of edits that a rule has left out."""
    too_late_to_undo: tuple[str, ...] = ()
    """The names of those whose change caused the problem, if undoing it no longer helps."""
    shows_all: bool = False
    """Whether to print even the fixes that normally need --details, as --all-fixes does."""
    replays: int = 0
    """Number of sets of edits that were replayed."""
    limit_hit: bool = False
    """Whether the search stopped at the work limit, so that other fixes may exist."""
    moves: MoveOutcome | None = None
    """How the search for pods to move has ended; None if there was none."""
    tempting: tuple[str, ...] = ()
    """Warnings against what people often try in such an incident, the worst first."""
    less_tempting: tuple[str, ...] = ()
    """Those of `tempting` that only --details shows, because a fix makes them needless."""
    check: tuple[Row, ...] = ()
    """The Check rows that say where to look, if there is no fix."""

    def with_diffs_of(self, manifests: Mapping[ObjectName, Any]) -> Self:
        """Return the fixes with diffs of the user's own manifests."""
        return replace(self, items=tuple(fix.with_diffs_of(manifests) for fix in self.items))

    def with_check_if_empty(self, check: Check) -> Self:
        """Return the fixes unchanged, or, if there are none, with `check` as the place to look.

        A check whose command lacks the name of an object is left out.
        """
        is_useful = not (self.items or check.command.lacks_name)
        return replace(self, check=check.rows) if is_useful else self

    @property
    def message(self) -> str:
        """The heading of the list of fixes. If the list is empty, it says why."""
        if self.items:
            return "What would help"
        if self.avoid:
            return "What would help: no safe fix found"
        if self.replays:
            return "What would help: nothing that was tried"
        return "What would help: no fix is known for these causes"

    @property
    def why_no_way_back(self) -> str:
        """The sentence that it is too late to take the culprit's change back; otherwise empty."""
        if not self.too_late_to_undo:
            return ""
        who = join_names(self.too_late_to_undo, "or")
        return f"Undoing the change of {who} is no longer enough (simulated)."

    @property
    def warnings(self) -> list[str]:
        """The warnings against the destructive fixes that users often try."""
        tempting = (warning for warning in self.tempting if warning not in self.less_tempting)
        return [*tempting, *(fix.warning for fix in self.avoid if fix.warning)]

    @property
    def all_warnings(self) -> list[str]:
        """The warnings against all harmful fixes, including those that users rarely try."""
        return [
            *self.tempting,
            *(f"Do not {fix.message}: {fix.reason_to_avoid}." for fix in self.avoid),
        ]

    @property
    def no_fix_sentence(self) -> str:
        """The sentence that tells the user that no fix was found, and why."""
        if self.avoid:
            return "kschedx found no safe fix."
        if self.replays:
            return "kschedx found no fix: none of the changes that it tried would help."
        return "kschedx knows no fix for this."

    @property
    def why_no_moves(self) -> str:
        """The sentence on a search for pods to move that has found none; otherwise empty."""
        return _WHY_NO_MOVES.get(self.moves, "")


def fix_by_number(fixes: Sequence[Fix], number: int) -> Fix:
    """Return the fix with this number, counted from 1. Raise KschedxError if there is none."""
    if number > len(fixes):
        count = f"{len(fixes)} {inflect(len(fixes), 'fix', 'fixes')}"
        available = f"only {count}" if fixes else "no fixes"
        raise KschedxError(
            "no-such-fix",
            f"there is no fix {number}: the answer has {available}",
            hint="run it without --fix to see the answer. Each run searches anew, so the fixes "
            "change if the cluster or the options do",
        )
    return fixes[number - 1]
