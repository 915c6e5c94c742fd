"""The fixes of an assessed change, for every command."""

from kschedx.advice.pipeline import advise
from kschedx.advice.problems.change_fixes import ChangeFixes
from kschedx.changes.detection.result import ChangeResult


def fixes_of(result: ChangeResult, *, wants_all: bool) -> ChangeFixes:
    """Search for fixes. A change without a risk does not even load the search."""
    if not result.assessment.risks:
        return ChangeFixes()
    from kschedx.advice.problems.risk import RiskProblem

    return ChangeFixes.of(advise(RiskProblem.of_change(result, wants_all=wants_all)))
