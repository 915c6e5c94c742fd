"""The result of searching the user's own change for the cause of one of its risks.

The search may find a mistake, such as a misspelt Secret name, and then has a fix that corrects it.
Or it may find that a deliberate part of the change is to blame, such as a higher request, and then
can only offer to leave that part out. An `Issue` is a risk or a doubt that the assessment of the
change has found.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from kschedx.advice.fix import Fix
from kschedx.base.record import Record
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
lazy from kschedx.advice.remedies.corrections.change_parts import ChangePart


class CorrectionResult(Record):
    """The parts of a change that are to blame for one issue, and the fixes that correct them."""

    blamed_parts: tuple[BlamedPart, ...] = ()
    """The parts to blame, as reports show them."""
    mistake_fixes: tuple[Fix, ...] = ()
    """The fixes that correct a mistake. They come before all other fixes."""
    test_leaving_out: Callable[[], Sequence[Fix]] | None = None
    """A function that tests leaving out the blamed parts, if they are no mistakes; else None.

    It returns the fix if that works. The test is put off because it simulates the whole change
    again.
    """
    blocks_other_command: bool = False
    """Whether the blamed parts get another command stuck, as opposed to their own rollout."""
    corrected_parts: tuple[ChangePart, ...] = ()
    """The parts that the first fix changes, in all objects."""
    corrects_typo: bool = False
    """Whether the first fix writes what the author meant, instead of taking a part back."""
    completes_change: bool = False
    """Whether the first fix is a repair that the issue's detector has proposed."""
    is_cut_short: bool = False
    """Whether the work limit has ended the search."""

    @property
    def may_be_meant(self) -> bool:
        """Whether the blamed fields may be intended, and only lack what they refer to.

        For example, the author may really want a new key of a Secret, and only has to create it.
        """
        blames_only_fields = all(
            part.path and part.object_name.kind not in CONFIG_KINDS for part in self.corrected_parts
        )
        return bool(self.mistake_fixes) and not self.corrects_typo and blames_only_fields

    def is_about(self, issue: Issue) -> bool:
        """Return whether a blamed part is in one of the issue's objects."""
        return any(part.object_name in issue.objects for part in self.corrected_parts)
