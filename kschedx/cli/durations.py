"""Parses the durations in options, which are written as for kubectl."""

from typing import Final

from kschedx.api.errors import UsageError
from kschedx.api.lazy_regex import lazy_compile

_SECONDS: Final = {"ns": 1e-9, "us": 1e-6, "µs": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}
_PART: Final = lazy_compile(rf"([0-9]{{1,9}}(?:\.[0-9]*)?|\.[0-9]+)({'|'.join(_SECONDS)})")


def parse_duration(text: str) -> float | None:
    """Parse "30s", "500ms", "1h30m" or "90" into seconds. Return None for 0, meaning no limit.

    Raises UsageError.
    """
    written = f"{text.strip()}s" if text.strip().isdecimal() else text.strip()
    if not written or _PART.sub("", written):
        raise UsageError(
            "not-a-duration", f"{text!r} is not a duration", hint="use a value like 30s, 2m or 1h"
        )
    return sum(float(number) * _SECONDS[unit] for number, unit in _PART.findall(written)) or None
