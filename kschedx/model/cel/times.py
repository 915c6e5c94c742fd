"""CEL's durations and timestamps.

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
_FIRST: Final = -62135596800 * _SECOND
_LAST: Final = 253402300800 * _SECOND


def parse_duration(text: str) -> Duration | None:
    """Parse a duration such as "1h30m". Return None if it is invalid."""
    nanoseconds = parse_nanoseconds(text)
    return None if nanoseconds is None else Duration(nanoseconds)


def parse_timestamp(text: str) -> Timestamp | None:
    """Parse a timestamp such as "2026-01-31T23:59:59Z". Return None if it is invalid."""
    match = _TIMESTAMP.fullmatch(text)
    if match is None:
        return None
    date, time, fraction, sign, hours, minutes = match.groups()
    try:
        moment = datetime.fromisoformat(f"{date}T{time}+00:00")
    except ValueError:
        return None
    nanoseconds = round((moment - _EPOCH).total_seconds()) * _SECOND
    nanoseconds += int(((fraction or "") + "0" * 9)[:9])
    if sign:
        if int(hours) > 24 or int(minutes) > 60:  # noqa: PLR2004 - Go takes these limits
            return None
        offset = (int(hours) * 60 + int(minutes)) * NANOSECONDS_PER_UNIT["m"]
        nanoseconds += offset if sign == "-" else -offset
    return to_timestamp(nanoseconds)


def to_timestamp(nanoseconds: int) -> Timestamp:
    """Return a Timestamp. Raises EvaluationError outside of the years 1 to 9999."""
    if not _FIRST <= nanoseconds < _LAST:
        raise EvaluationError("timestamp overflow")
    return Timestamp(nanoseconds)


def calculate(function: str, a: Duration | Timestamp, b: Duration | Timestamp) -> object:
    """Add or subtract durations and timestamps. Raises EvaluationError."""
    moments = isinstance(a, Timestamp), isinstance(b, Timestamp)
    if function == "_+_" and moments != (True, True):
        total = int(a) + int(b)
        moment = any(moments)
    elif function == "_-_" and moments != (False, True):
        total = int(a) - int(b)
        moment = moments == (True, False)
    else:
        raise EvaluationError(NO_OVERLOAD)
    if moment:
        return to_timestamp(total)
    if not fits_int64(total):
        raise EvaluationError("integer overflow")
    return Duration(total)


def format_time(value: Duration | Timestamp) -> str:
    """Format a value as CEL's string() does, such as "90s" or "2026-01-31T23:59:59Z"."""
    seconds, rest = divmod(abs(int(value)) if isinstance(value, Duration) else int(value), _SECOND)
    fraction = f".{rest:09}".rstrip("0") if rest else ""
    if isinstance(value, Duration):
        return f"{'-' if value < 0 else ''}{seconds}{fraction}s"
    return f"{_moment(value):%Y-%m-%dT%H:%M:%S}{fraction}Z".rjust(len("2026-01-31T23:59:59Z"), "0")


def _moment(value: Timestamp) -> datetime:
    return _EPOCH + timedelta(seconds=int(value) // _SECOND)


def _field(read: Callable[[datetime], int]) -> Callable[[Timestamp], int]:
    return lambda value: read(_moment(value))


def _unit(nanoseconds: int) -> Callable[[Duration], int]:
    """Return a function that converts a duration to a unit, such as hours.

    `nanoseconds` is the length of that unit. The function rounds towards zero.
    """
    return lambda value: abs(int(value)) // nanoseconds * (-1 if value < 0 else 1)


_FIELDS: Final[dict[str, Callable[[datetime], int]]] = {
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
_OF_DURATION: Final = {
    "getHours": "h",
    "getMinutes": "m",
    "getSeconds": "s",
    "getMilliseconds": "ms",
}

FUNCTIONS: Final[tuple[tuple[str, Callable[..., object] | None], ...]] = (
    *((f"{name}(timestamp;) int", _field(read)) for name, read in _FIELDS.items()),
    ("getMilliseconds(timestamp;) int", lambda value: int(value) % _SECOND // 10**6),
    *((f"{name}(timestamp; string) int", None) for name in (*_FIELDS, "getMilliseconds")),
    *(
        (f"{name}(duration;) int", _unit(NANOSECONDS_PER_UNIT[unit]))
        for name, unit in _OF_DURATION.items()
    ),
)
