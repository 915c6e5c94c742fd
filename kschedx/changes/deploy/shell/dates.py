"""What `$(date)` prints: a fixed time, so far ahead that no object of a cluster has it."""

import re
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from typing import Final

from kschedx.changes.deploy.errors import ShellError

_FIRST: Final = datetime(2100, 1, 1, tzinfo=UTC)
_ISO: Final = "+%FT%T+00:00"
_FORMATS: Final = {
    "": "+%a %b %e %T %Z %Y",
    "-I": "+%F",
    "-Is": _ISO,
    "-Iseconds": _ISO,
    "--iso-8601=seconds": _ISO,
}
_PORTABLE: Final = frozenset("aAbBdDeFHIjmMpRSTyYzZ%")


def date_output(arguments: Sequence[str], earlier_calls: int) -> str:
    """Return the time. Each call is a second later, and so a new value. Raises ShellError."""
    moment = _FIRST + timedelta(seconds=earlier_calls)
    own = {"s": str(int(moment.timestamp())), "N": "000000000"}
    stated, *others = [word for word in arguments if word not in ("-u", "--utc")] or [""]
    template = _FORMATS.get(stated, stated)
    letters = set(re.findall("%(.?)", template))
    if others or not template.startswith("+") or letters - _PORTABLE - own.keys():
        raise ShellError("kschedx cannot read these arguments of date", "write date +%s")
    return re.sub(
        "%(.)", lambda match: own.get(match[1]) or moment.strftime(match[0]), template[1:]
    )
