"""Computes what `$(date)` prints in a script that `kschedx try` reads.

Scripts often write the time into an annotation to force a rollout. The time here is fixed, so that
answers can be repeated. It lies so far in the future that no object of a cluster has it already.
"""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from kschedx.changes.deploy.errors import ShellError

_FIRST_TIME: Final = datetime(2100, 1, 1, tzinfo=UTC)
_ISO_FORMAT: Final = "+%FT%T+00:00"
_FORMATS: Final = frozendict() | {
    "": "+%a %b %e %T %Z %Y",
    "-I": "+%F",
    "-Is": _ISO_FORMAT,
    "-Iseconds": _ISO_FORMAT,
    "--iso-8601=seconds": _ISO_FORMAT,
}
"""The format that each option of `date` stands for. "" is a call without arguments."""
_STRFTIME_CODES: Final = frozenset("aAbBdDeFHIjmMpRSTyYzZ%")
"""The letters after "%" that are left to Python's `strftime`."""


def date_output(arguments: Sequence[str], earlier_calls: int) -> str:
    """Return what `date` prints with these arguments. Raise ShellError if they are not supported.

    Each of the script's `earlier_calls` of `date` makes the time one second later.
    """
    moment = _FIRST_TIME + timedelta(seconds=earlier_calls)
    # Python's strftime has no portable code for the seconds since 1970, or for nanoseconds.
    extra_codes = {"s": str(int(moment.timestamp())), "N": "000000000"}
    words = [word for word in arguments if word not in ("-u", "--utc")]
    stated_format = words[0] if words else ""
    template = _FORMATS.get(stated_format, stated_format)
    unknown_codes = set(re.findall("%(.?)", template)) - _STRFTIME_CODES - extra_codes.keys()
    if len(words) > 1 or not template.startswith("+") or unknown_codes:
        raise ShellError("kschedx cannot read these arguments of date", "write date +%s")
    return re.sub(
        "%(.)", lambda match: extra_codes.get(match[1]) or moment.strftime(match[0]), template[1:]
    )
