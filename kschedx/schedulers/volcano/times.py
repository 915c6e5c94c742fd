"""Conversion of Kubernetes timestamps and Go durations to seconds."""

from datetime import datetime
from typing import Final

from kschedx.api.lazy_regex import lazy_compile

_UNITS: Final = {
    "ns": 1e-9,
    "us": 1e-6,
    "µs": 1e-6,
    "ms": 1e-3,
    "s": 1.0,
    "m": 60.0,
    "h": 3600.0,
}
_PART: Final = lazy_compile(r"([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|µs|ms|s|m|h)")


def go_duration(text: str) -> float | None:
    """Convert a Go duration such as "1h30m" to seconds. Returns None if it is invalid or 0."""
    parts = _PART.findall(text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        return None
    return sum(float(number) * _UNITS[unit] for number, unit in parts) or None


def seconds_of(moment: str | None) -> float | None:
    """Convert a timestamp such as "2026-01-01T00:00:00Z" to seconds, or None if invalid."""
    try:
        return datetime.fromisoformat(moment).timestamp() if moment else None
    except ValueError:
        return None
