"""The fixes of an assessed change, for every command."""

from kschedx.changes.safety.assessed import Assessed
from kschedx.changes.safety.fixes.change_fixes import ChangeFixes


def fixes_of(assessed: Assessed, *, wants_all: bool) -> ChangeFixes:
    """Search for fixes. A change without a risk does not even load the search."""
    if not assessed.assessment.risks:
        return ChangeFixes()
    from kschedx.changes.safety.fixes.search import find_fixes

    return find_fixes(assessed, wants_all=wants_all)
