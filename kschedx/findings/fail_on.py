"""Decides the exit code of a check or a simulation, from the options --fail-on and --accept.

By default, a change fails if it gets stuck, or loses data or service. A pipeline can ask for more:
`--fail-on risk`, for example, also fails a change that restarts the only replica of a workload.
An `Assessment` holds a change's risks, which are harms that it would do, and its doubts, which are
things that could not be checked.
"""

import shlex
from collections.abc import Iterable, Iterator, Sequence
from enum import StrEnum
from typing import Final, Self

from kschedx.advice.fix import Fix
from kschedx.base.errors import EXIT_FINDING, EXIT_INPUT_UNUSABLE
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, join_all, printable
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.risk import ChangeOutcome, Issue, RiskCode, Verdict
from kschedx.findings.accept import (
    Acceptance,
    accept_values_for,
    is_accepted,
    lowest_preempted_class,
    without_accepted,
)
from kschedx.findings.rules import is_stuck_or_unsafe
from kschedx.model.api.scheduling import EXPENDABLE_ANNOTATION


class FailOn(StrEnum):
    """The lowest severity that makes the check fail."""

    ERROR = "error"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


HARM: Final = "harm"
RISK: Final = "risk"
UNSAFE: Final = "unsafe"
FAIL_ON_VALUES: Final = (*FailOn, HARM, UNSAFE, RISK)
"""All values of --fail-on."""
_STRICTEST_FIRST: Final = (FailOn.NOT_CHECKED, FailOn.WARNING)
_MAX_VALUES_IN_HINT: Final = 20
"""A hint prints up to this many values of --accept. Nobody would paste more."""


class Strictness(Record):
    """What makes a command exit with code 1."""

    level: FailOn = FailOn.ERROR
    harm: bool = False
    """Whether permanent harm to other workloads fails the command, whatever its severity."""
    risk: bool = False
    """Whether any verdict but OK fails the command."""
    unsafe: bool = False
    """Whether the verdicts Refused, Stuck and Unsafe fail the command."""
    accepted: tuple[Acceptance, ...] = ()
    """The values of --accept."""
    is_explicit: bool = False
    """Whether the command line of a simulation has --fail-on, which then holds with --fix too."""

    @classmethod
    def of(cls, values: Iterable[str]) -> Self:
        """Combine the values of --fail-on. They add up, but `never` cancels those before it.

        Without values, only errors fail. In `check`, these include the unsafe findings.
        """
        given: set[str] = set()
        for value in values:
            given = {value} if value == FailOn.NEVER else given | {value}
        if given == {FailOn.NEVER}:
            return cls(FailOn.NEVER)
        level = next((level for level in _STRICTEST_FIRST if level in given), FailOn.ERROR)
        return cls(level, HARM in given, RISK in given, UNSAFE in given)

    @classmethod
    def of_simulated_change(cls, values: Sequence[str]) -> Self:
        """Add the values of --fail-on to the default `unsafe`, unless they are milder."""
        return cls.of(values if FailOn.ERROR in values else (UNSAFE, *values))

    def with_accepted(self, more: Iterable[Acceptance]) -> Self:
        """Return a copy with further values of --accept."""
        return replace(self, accepted=(*self.accepted, *more))

    @property
    def expendable_classes(self) -> frozenset[str]:
        """The PriorityClasses that `--accept loss=priorityclass/NAME` makes expendable."""
        return frozenset(filter(None, (value.expendable_class for value in self.accepted)))

    def fails(
        self, *, is_error: bool, is_warning: bool = False, harms: bool, assessment: Assessment
    ) -> bool:
        """Return whether a simulated change, or one finding of `check`, fails the command.

        `harms` says whether other workloads lose Ready pods for good.
        """
        unaccepted = without_accepted(assessment, self.accepted)
        # A lower rank is worse, so this covers Refused and Stuck too. The worst issue comes first.
        is_unsafe = unaccepted.verdict.rank <= Verdict.UNSAFE.rank
        # The three flags describe the worst issue. If that is accepted, they no longer count,
        # unless one of the remaining risks is unsafe too.
        is_worst_accepted = unaccepted.issues[:1] != assessment.issues[:1]
        if is_worst_accepted and not is_unsafe:
            is_error = is_warning = harms = False
        fails_at_level = {
            FailOn.NEVER: False,
            FailOn.ERROR: is_error,
            FailOn.WARNING: is_error or is_warning,
            FailOn.NOT_CHECKED: is_error or is_warning or bool(unaccepted.doubts),
        }
        fails_by_verdict = (self.unsafe and is_unsafe) or (self.risk and bool(unaccepted.issues))
        return fails_at_level[self.level] or (self.harm and harms) or fails_by_verdict

    def remarks(
        self, assessment: Assessment, failing: Assessment | None, first_fixes: Iterable[Fix]
    ) -> Iterator[str]:
        """Yield lines on what --accept has accepted, and on the values that would let it pass.

        `assessment` has all issues, and `failing` those that fail the command; None if it passes.
        `first_fixes` are the best fixes. A loss can be intended, and so can a mild issue, unless
        one of these fixes corrects a mistake such as a typo. Nobody intends to get stuck.
        """
        accepted_issues = (
            issue for issue in assessment.issues if is_accepted(issue, self.accepted)
        )
        if codes := dict.fromkeys(issue.code for issue in accepted_issues):
            yield f"note: accepted by --accept: {join_all(list(codes))}"

        unaccepted = without_accepted(failing or Assessment(), self.accepted)
        is_mistake = any(edit.corrects_misspelling for fix in first_fixes for edit in fix.edits)
        is_mild = unaccepted.verdict in (Verdict.CAUTION, Verdict.NOT_CHECKED)
        # A probe on a port that is not declared may work, and only the user can know that.
        may_be_stuck_by_link = (
            unaccepted.verdict is Verdict.STUCK and unaccepted.risks[0].code is RiskCode.BROKEN_LINK
        )
        can_be_meant = unaccepted.verdict is Verdict.UNSAFE or may_be_stuck_by_link
        if not can_be_meant and (is_mistake or not is_mild):
            return
        issues = self._issues_to_accept(unaccepted)
        values = accept_values_for(issues)
        options = shlex.join(
            word for value in values[:_MAX_VALUES_IN_HINT] for word in ("--accept", value)
        )
        if more := len(values[_MAX_VALUES_IN_HINT:]):
            options += f", and likewise for {format_count(more, 'more object')} that -o json lists"
        if values:
            yield printable(f"hint: if that is intended, add {options}")
        if (name := lowest_preempted_class(issues)) and name not in self.expendable_classes:
            option = shlex.join(("--accept", f"loss=priorityclass/{name}"))
            yield printable(
                f"hint: if pods of the class {name} are meant to be preempted, add {option}, "
                f"or annotate the class with {EXPENDABLE_ANNOTATION}=true"
            )

    def _issues_to_accept(self, failing: Assessment) -> Sequence[Issue]:
        """Return the issues that make the command fail, out of an assessment that does so."""
        if self.risk or self.level is FailOn.WARNING:
            return failing.issues
        issues: list[Issue] = list(filter(is_stuck_or_unsafe, failing.risks))
        if self.level is FailOn.NOT_CHECKED:
            issues += failing.doubts
        return issues or failing.issues

    def exit_code(self, outcome: ChangeOutcome, assessment: Assessment, *, harms: bool) -> int:
        """Return the exit code of a simulation. A refused command counts as unusable input."""
        if outcome is ChangeOutcome.REFUSED:
            return EXIT_INPUT_UNUSABLE
        fails = self.fails(is_error=outcome.is_problem, harms=harms, assessment=assessment)
        return EXIT_FINDING if fails else 0
