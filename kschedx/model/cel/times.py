"""CEL's durations and timestamps: parsing, arithmetic, formatting, and getters.

A device selector may use expressions such as `duration("90s").getMinutes()`. Both types are integer
counts of nanoseconds, because Python's datetime is precise only to microseconds.

Upstream: cel-go common/types/duration.go, timestamp.go, overflow.go (v0.26.0); Go
time.ParseDuration.
Differences: a timestamp forgets its time zone; functions with a time zone are not evaluated.
"""

from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from typing import Final

from kschedx.base.durations import NANOSECONDS_PER_UNIT, parse_nanoseconds
from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.cel.errors import EvaluationError
from kschedx.model.cel.values import NO_OVERLOAD, Duration, Timestamp, fits_int64

_SECOND: Final = 10**9
_TIMESTAMP: Final = lazy_compile(
    r"([0-9]{4}-[0-9]{2}-[0-9]{2})T([0-9]{2}:[0-9]{2}:[0-9]{2})(?:[.,]([0-9]+))?"
    r"(?:Z|([+-])([0-9]{2}):([0-9]{2}))"
)
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MIN_TIMESTAMP: Final = -62135596800 * _SECOND
"""The start of the year 1, in nanoseconds since 1970."""
_END_OF_TIMESTAMPS: Final = 253402300800 * _SECOND
"""The start of the year 10000, which is the first moment that is out of range."""


def parse_duration(text: str) -> Duration | None:
    """Parse a duration such as "1h30m". Return None if it is invalid."""
    nanoseconds = parse_nanoseconds(text)
    return None if nanoseconds is None else Duration(nanoseconds)


def parse_timestamp(text: str) -> Timestamp | None:
    """Parse a timestamp such as "2026-01-31T23:59:59Z". Return None if it is invalid."""
    match = _TIMESTAMP.fullmatch(text)
    if match is None:
        return None
    # The last three groups are the offset from UTC. They are None for "Z".
    date, time, fraction, sign, hours, minutes = match.groups()
    try:
        moment = datetime.fromisoformat(f"{date}T{time}+00:00")
    except ValueError:
        return None
    nanoseconds = round((moment - _EPOCH).total_seconds()) * _SECOND
    nanoseconds += int((fraction or "").ljust(9, "0")[:9])
    if sign:
        if int(hours) > 24 or int(minutes) > 60:  # noqa: PLR2004 - the limits of Go's parser
            return None
        offset = (int(hours) * 60 + int(minutes)) * NANOSECONDS_PER_UNIT["m"]
        nanoseconds += offset if sign == "-" else -offset
    return to_timestamp(nanoseconds)


def to_timestamp(nanoseconds: int) -> Timestamp:
    """Return a Timestamp. Raises EvaluationError outside of the years 1 to 9999."""
    if not _MIN_TIMESTAMP <= nanoseconds < _END_OF_TIMESTAMPS:
        raise EvaluationError("timestamp overflow")
    return Timestamp(nanoseconds)


def add_or_subtract(function: str, a: Duration | Timestamp, b: Duration | Timestamp) -> object:
    """Add or subtract durations and timestamps. `function` is the operator, "_+_" or "_-_".

    Raises EvaluationError for an overflow, for any other operator, for the sum of two timestamps,
    and for a duration minus a timestamp.
    """
    a_is_timestamp = isinstance(a, Timestamp)
    b_is_timestamp = isinstance(b, Timestamp)
    if function == "_+_" and not (a_is_timestamp and b_is_timestamp):
        nanoseconds = int(a) + int(b)
        result_is_timestamp = a_is_timestamp or b_is_timestamp
    elif function == "_-_" and (a_is_timestamp or not b_is_timestamp):
        nanoseconds = int(a) - int(b)
        result_is_timestamp = a_is_timestamp and not b_is_timestamp
    else:
        raise EvaluationError(NO_OVERLOAD)
    if result_is_timestamp:
        return to_timestamp(nanoseconds)
    if not fits_int64(nanoseconds):
        raise EvaluationError("integer overflow")
    return Duration(nanoseconds)


def format_time(value: Duration | Timestamp) -> str:
    """Format a value as CEL's string() does, such as "90s" or "2026-01-31T23:59:59Z"."""
    total_nanoseconds = abs(int(value)) if isinstance(value, Duration) else int(value)
    seconds, nanoseconds = divmod(total_nanoseconds, _SECOND)
    fraction = f".{nanoseconds:09}".rstrip("0") if nanoseconds else ""
    if isinstance(value, Duration):
        sign = "-" if value < 0 else ""
        return f"{sign}{seconds}{fraction}s"
    moment = _to_datetime(value)
    # On some platforms, %Y does not pad a year before 1000 to four digits.
    return f"{moment.year:04}-{moment:%m-%dT%H:%M:%S}{fraction}Z"


def _to_datetime(value: Timestamp) -> datetime:
    return _EPOCH + timedelta(seconds=int(value) // _SECOND)


def _timestamp_getter(read: Callable[[datetime], int]) -> Callable[[Timestamp], int]:
    """Turn a function that reads a field of a datetime into one that takes a Timestamp."""
    return lambda value: read(_to_datetime(value))


def _duration_getter(nanoseconds: int) -> Callable[[Duration], int]:
    """Return a function that converts a duration to a unit, such as hours.

    `nanoseconds` is the length of that unit. The function rounds towards zero.
    """
    return lambda value: abs(int(value)) // nanoseconds * (-1 if value < 0 else 1)


_TIMESTAMP_GETTERS: Final[frozendict[str, Callable[[datetime], int]]] = frozendict() | {
    "getFullYear": lambda moment: moment.year,
    "getMonth": lambda moment: moment.month - 1,
    "getDayOfYear": lambda moment: moment.timetuple().tm_yday - 1,
    "getDayOfMonth": lambda moment: moment.day - 1,
    "getDate": lambda moment: moment.day,
    "getDayOfWeek": lambda moment: moment.isoweekday() % 7,
    "getHours": lambda moment: moment.hour,
    "getMinutes": lambda moment: moment.minute,
    "getSeconds": lambda moment: moment.second,
}
"""The getters of a timestamp. All count from 0, except for getFullYear() and getDate()."""
_DURATION_GETTER_UNITS: Final = frozendict() | {
    "getHours": "h",
    "getMinutes": "m",
    "getSeconds": "s",
    "getMilliseconds": "ms",
}
"""The getters of a duration, each with the unit that it converts the whole duration to."""

FUNCTIONS: Final[tuple[tuple[str, Callable[..., object] | None], ...]] = (
    *(
        (f"{name}(timestamp;) int", _timestamp_getter(read))
        for name, read in _TIMESTAMP_GETTERS.items()
    ),
    ("getMilliseconds(timestamp;) int", lambda value: int(value) % _SECOND // 10**6),
    *(
        (f"{name}(timestamp; string) int", None)
        for name in (*_TIMESTAMP_GETTERS, "getMilliseconds")
    ),
    *(
        (f"{name}(duration;) int", _duration_getter(NANOSECONDS_PER_UNIT[unit]))
        for name, unit in _DURATION_GETTER_UNITS.items()
    ),
)
"""The rows for the table of CEL functions in `functions.py`: (signature, implementation).

In a signature, the type before the semicolon is the receiver. The getters that take a time zone
have no implementation.
"""
