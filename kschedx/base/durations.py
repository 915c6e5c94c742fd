"""Parse durations as Go writes them, such as "1h30m" or "500ms".

`parse_nanoseconds` is exact, and accepts all that Go does. `parse_seconds` gives a float, and
accepts no sign and no bare "0".
"""

import re
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

NANOSECONDS_PER_UNIT: Final = frozendict() | {
    "ns": 1,
    "us": 10**3,
    "µs": 10**3,  # U+00B5, the micro sign
    "μs": 10**3,  # U+03BC, the Greek letter mu
    "ms": 10**6,
    "s": 10**9,
    "m": 60 * 10**9,
    "h": 3600 * 10**9,
}
_SECONDS_PER_UNIT: Final = frozendict() | {
    "ns": 1e-9,
    "us": 1e-6,
    "µs": 1e-6,
    "ms": 1e-3,
    "s": 1,
    "m": 60,
    "h": 3600,
}
_NUMBER: Final = r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)"
_PART: Final = rf"{_NUMBER}({'|'.join(NANOSECONDS_PER_UNIT)})"
"""Matches one number with its unit, such as "30m" in "1h30m"."""
_DURATION: Final = lazy_compile(rf"([+-]?)((?:{_PART})+|0)")
_UNSIGNED_DURATION: Final = lazy_compile(rf"(?:{_NUMBER}(?:{'|'.join(_SECONDS_PER_UNIT)}))+")
_MAX_INT64_DIGITS: Final = 20


def parse_nanoseconds(text: str) -> int | None:
    """Parse a duration like Go's time.ParseDuration. Return None if it is invalid or too long."""
    match = _DURATION.fullmatch(text)
    if match is None:
        return None
    sign = match[1]
    unsigned_duration = match[2]
    total = 0
    for number, unit in re.findall(_PART, unsigned_duration):
        whole, _, fraction = number.partition(".")
        if len(whole) > _MAX_INT64_DIGITS:
            return None
        fraction = fraction[:18]  # Further digits are worth far less than a nanosecond.
        total += int(whole or 0) * NANOSECONDS_PER_UNIT[unit]
        total += int(fraction or 0) * NANOSECONDS_PER_UNIT[unit] // 10 ** len(fraction)
    if sign == "-":
        total = -total
    # Go's time.Duration is an int64.
    return total if -(2**63) <= total < 2**63 else None


def parse_seconds(text: str) -> float | None:
    """Parse a duration that has units and no sign. Return None for any other text."""
    return seconds_in_duration(text) if _UNSIGNED_DURATION.fullmatch(text) else None


def seconds_in_duration(duration: str) -> float:
    """Return the seconds of a duration that is known to be valid and not negative."""
    parts = re.findall(r"([0-9.]+)([a-zµ]+)", duration)
    return sum(float(number) * _SECONDS_PER_UNIT[unit] for number, unit in parts)
