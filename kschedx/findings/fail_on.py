"""The values of --fail-on, and the one table of exit codes for checks and simulations."""

import shlex
from collections.abc import Iterable, Iterator
from enum import StrEnum
from typing import Final, Protocol, Self

from kschedx.advice.fix import Fix
from kschedx.base.errors import EXIT_FINDING, EXIT_INPUT_UNUSABLE
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all, printable
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode, RiskTopic, Verdict
from kschedx.findings.accept import Acceptance, is_accepted, not_accepted, values_for


class FailOn(StrEnum):
    """The lowest severity that makes the check fail."""

    ERROR = "error"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


HARM: Final = "harm"
RISK: Final = "risk"
UNSAFE: Final = "unsafe"
VALUES: Final = (*FailOn, HARM, UNSAFE, RISK)
_STRICTEST_FIRST: Final = (FailOn.NOT_CHECKED, FailOn.WARNING)


class FinishedChange(Protocol):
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
    unsafe: bool = False
    """Whether the verdicts Refused, Stuck and Unsafe do."""
    accepted: tuple[Acceptance, ...] = ()

    @classmethod
    def of(cls, values: Iterable[str]) -> Self:
        """Combine repeated values. They add up, but `never` cancels those before it."""
        given: set[str] = set()
        for value in values:
            given = {value} if value == FailOn.NEVER else given | {value}
        if given == {FailOn.NEVER}:
            return cls(FailOn.NEVER)
        level = next((each for each in _STRICTEST_FIRST if each in given), FailOn.ERROR)
        return cls(level, HARM in given, RISK in given, UNSAFE in given)

    def accepting(self, more: Iterable[Acceptance]) -> Self:
        return replace(self, accepted=(*self.accepted, *more))

    def fails(
        self, *, is_error: bool, is_warning: bool = False, harms: bool, assessment: Assessment
    ) -> bool:
        """Return whether a simulated change, or one finding of `check`, is a failure."""
        left = not_accepted(assessment, self.accepted)
        is_unsafe = left.verdict.rank <= Verdict.UNSAFE.rank
        # An error or a harm goes with the worst risk, unless another one is unsafe too.
        if left.issues[:1] != assessment.issues[:1] and not is_unsafe:
            is_error = is_warning = harms = False
        # A Service without endpoints was a doubt once, and gates rely on that.
        has_doubt = bool(left.doubts) or RiskCode.NO_ENDPOINTS in (e.code for e in left.risks)
        by_level = {
            FailOn.NEVER: False,
            FailOn.ERROR: is_error,
            FailOn.WARNING: is_error or is_warning,
            FailOn.NOT_CHECKED: is_error or is_warning or has_doubt,
        }
        by_verdict = (self.unsafe and is_unsafe) or (self.risk and bool(left.issues))
        return by_level[self.level] or (self.harm and harms) or by_verdict

    def remarks(
        self, assessment: Assessment, failing: Assessment | None, first_fixes: Iterable[Fix]
    ) -> Iterator[str]:
        """Yield lines on what was accepted, and on the options with which `failing` would pass.

        A mistake that one of `first_fixes` corrects is not intended, so it gets no such options.
        """
        issues = assessment.issues
        if codes := dict.fromkeys(c.code for c in issues if is_accepted(c, self.accepted)):
            yield f"note: accepted by --accept: {join_all(list(codes))}"
        left = not_accepted(failing or Assessment(), self.accepted)
        is_input = any(each.topic is RiskTopic.NOT_RENDERED for each in left.doubts)
        is_mistake = any(edit.corrects for fix in first_fixes for edit in fix.edits)
        if left.verdict in (Verdict.CAUTION, Verdict.NOT_CHECKED) and not (is_input or is_mistake):
            only_doubts = self.level is FailOn.NOT_CHECKED and not self.risk and left.doubts
            values = values_for(only_doubts or left.issues)
            options = shlex.join(word for value in values for word in ("--accept", value))
            yield printable(f"hint: if that is intended, add {options}")

    def exit_code(self, outcome: FinishedChange, assessment: Assessment, *, harms: bool) -> int:
        """Return the exit code of a simulation. A refused command counts as unusable input."""
        if outcome is ChangeOutcome.REFUSED:
            return EXIT_INPUT_UNUSABLE
        fails = self.fails(is_error=outcome.finding, harms=harms, assessment=assessment)
        return EXIT_FINDING if fails else 0
