"""The 32-bit and 64-bit integer types of API fields, and parsers for integers and percentages.

Python's integers have no limit, but those of Kubernetes do. Decoding a field of the type `Int32` or
`Int64` rejects a number that is out of range, as an API server does.
"""

import math
import re
from typing import Annotated, Final

import msgspec

from kschedx.base.lazy_regex import lazy_compile

MAX_INT32: Final = 2**31 - 1
MIN_INT64: Final = -(2**63)
MAX_INT64: Final = 2**63 - 1
Int32 = Annotated[int, msgspec.Meta(ge=-(2**31), le=MAX_INT32)]
Int64 = Annotated[int, msgspec.Meta(ge=MIN_INT64, le=MAX_INT64)]

_INTEGER: Final = lazy_compile(r"([+-]?)0*(\d{1,19})", re.ASCII)
"""A sign, any leading zeros, and up to 19 digits, which is the length of `MAX_INT64`."""


def parse_integer(text: str) -> int | None:
    """Parse an integer like Go's strconv.ParseInt(text, 10, 64). Return None on failure."""
    match = _INTEGER.fullmatch(text)
    if match is None:
        return None
    value = int(match[1] + match[2])
    return value if MIN_INT64 <= value <= MAX_INT64 else None


def scaled_value(value: int | str | None, total: int, *, default: int | str, round_up: bool) -> int:
    """Resolve a value that is either an integer or a percentage, such as "25%".

    An integer is returned unchanged. A percentage is taken of `total`. If `value` is None,
    `default` is used instead.

    Upstream: apimachinery util/intstr GetScaledValueFromIntOrPercent (v0.35.4).
    Differences: text that cannot be parsed counts as 0.
    """
    value = default if value is None else value
    if isinstance(value, int):
        return value
    percent = parse_integer(value.removesuffix("%")) or 0
    hundredths = max(percent, 0) * total
    return math.ceil(hundredths / 100) if round_up else hundredths // 100
