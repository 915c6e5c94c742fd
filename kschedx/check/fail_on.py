"""The values of --fail-on, and the one table of exit codes for checks and simulations."""

from collections.abc import Iterable
from enum import StrEnum
from typing import Final, Protocol, Self

from kschedx.base.errors import EXIT_FINDING, EXIT_INPUT_UNUSABLE
from kschedx.base.record import Record
from kschedx.risks.assessment import Assessment
from kschedx.risks.risk import ChangeOutcome, Verdict


class FailOn(StrEnum):
    """The lowest severity that makes the check fail."""

    ERROR = "error"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


HARM: Final = "harm"
RISK: Final = "risk"
VALUES: Final = (*FailOn, HARM, RISK)
_STRICTEST_FIRST: Final = (FailOn.NOT_CHECKED, FailOn.WARNING)


class Finished(Protocol):
    """The outcome of a rollout, a drain or any other change."""

    @property
    def finding(self) -> bool: ...


class Strictness(Record):
    """What makes a command exit with code 1."""

    level: FailOn = FailOn.ERROR
    harm: bool = False
    """Whether lasting harm to other workloads does, whatever its severity."""
    risk: bool = False
    """Whether any verdict but OK does."""

    @classmethod
    def of(cls, values: Iterable[str]) -> Self:
        """Combine repeated values. They add up, but `never` cancels those before it."""
        given: set[str] = set()
        for value in values:
            given = {value} if value == FailOn.NEVER else given | {value}
        if given == {FailOn.NEVER}:
            return cls(FailOn.NEVER)
        level = next((each for each in _STRICTEST_FIRST if each in given), FailOn.ERROR)
        return cls(level, HARM in given, RISK in given)

    def fails(
        self, *, is_error: bool, is_warning: bool = False, harms: bool, assessment: Assessment
    ) -> bool:
        """Return whether a simulated change, or one finding of `check`, is a failure."""
        by_level = {
            FailOn.NEVER: False,
            FailOn.ERROR: is_error,
            FailOn.WARNING: is_error or is_warning,
            FailOn.NOT_CHECKED: is_error or is_warning or bool(assessment.doubts),
        }
        is_risky = assessment.verdict is not Verdict.OK
        return by_level[self.level] or (self.harm and harms) or (self.risk and is_risky)

    def exit_code(self, outcome: Finished, assessment: Assessment, *, harms: bool) -> int:
        """Return the exit code of a simulation. A refused command counts as unusable input."""
        if outcome is ChangeOutcome.REFUSED:
            return EXIT_INPUT_UNUSABLE
        fails = self.fails(is_error=outcome.finding, harms=harms, assessment=assessment)
        return EXIT_FINDING if fails else 0
