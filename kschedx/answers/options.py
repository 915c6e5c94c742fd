"""The options of an assessed change, for every command."""

from kschedx.changes.safety.assessed import Assessed
from kschedx.changes.safety.options.options import Options


def options_of(assessed: Assessed, *, wants_all: bool) -> Options:
    """Search for options. A change without a risk does not even load the search."""
    if not assessed.assessment.risks:
        return Options()
    from kschedx.changes.safety.options.search import find_options

    return find_options(assessed, wants_all=wants_all)
