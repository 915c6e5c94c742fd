"""The options of an assessed change, for every command."""

from kschedx.safety.assessed import Assessed
from kschedx.safety.options.options import Options


def options_of(assessed: Assessed, *, wants_all: bool) -> Options:
    """Search for options. A change without a risk does not even load the search."""
    if not assessed.assessment.risks:
        return Options()
    from kschedx.safety.options.search import find_options

    return find_options(assessed, wants_all=wants_all)
