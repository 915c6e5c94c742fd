"""Corrected: what the user's change itself has to offer against one of its risks."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

from kschedx.advice.candidate import Candidate
from kschedx.base.record import Record
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS

if TYPE_CHECKING:
    from kschedx.advice.remedies.corrections.change_parts import ChangePart
    from kschedx.advice.remedies.corrections.wording import TriedCorrection


class Corrected(Record):
    """What the change itself has to offer against one issue."""

    blamed: tuple[BlamedPart, ...] = ()
    first: tuple[Candidate, ...] = ()
    """The fixes that correct a mistake."""
    take_back: Callable[[], Sequence[Candidate]] | None = None
    """The function that tests giving up what is to blame, although that is no mistake."""
    holds_up_other: bool = False
    """Whether what is to blame is no workload, and stops another command of the change."""
    parts: tuple[ChangePart, ...] = ()
    """The parts that the first fix changes, in all objects."""
    tried: Sequence[TriedCorrection] = ()
    """The trials that these fixes come from."""

    is_slip: bool = False
    """Whether the first fix writes what was meant. Otherwise it takes a part of the change back."""
    is_cut_short: bool = False
    """Whether the work limit has ended the search."""

    @property
    def may_be_meant(self) -> bool:
        """Whether the faulty fields may be as their author wants them, and only lack something."""
        is_in_fields = all(part.path and part.name.kind not in CONFIG_KINDS for part in self.parts)
        return bool(self.first) and not self.is_slip and is_in_fields

    def is_about(self, issue: Issue) -> bool:
        return any(part.name in issue.objects for part in self.parts)
