"""The values of --fail-on, which decide the exit code of a check or a simulation."""

from collections.abc import Iterable
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.check.findings import FailOn

HARM: Final = "harm"
VALUES: Final = (*FailOn, HARM)
_STRICTEST_FIRST: Final = (FailOn.NOT_CHECKED, FailOn.WARNING)


class Strictness(Record):
    """What makes a command exit with code 1."""

    level: FailOn = FailOn.ERROR
    harm: bool = False
    """Whether lasting harm to other workloads does, whatever its severity."""

    @classmethod
    def of(cls, values: Iterable[str]) -> Self:
        """Combine repeated values. They add up, but `never` cancels those before it."""
        given: set[str] = set()
        for value in values:
            given = {value} if value == FailOn.NEVER else given | {value}
        if given == {FailOn.NEVER}:
            return cls(FailOn.NEVER)
        level = next((each for each in _STRICTEST_FIRST if each in given), FailOn.ERROR)
        return cls(level, HARM in given)

    def fails(self, *, stuck: bool, not_checked: bool, harms: bool) -> bool:
        """Return whether a simulated rollout or drain with this outcome is a failure."""
        is_unsure = not_checked and self.level is FailOn.NOT_CHECKED
        return self.level is not FailOn.NEVER and (stuck or is_unsure or (harms and self.harm))
