"""Parsing and formatting of Kubernetes quantities ("1500m", "2Gi", "1e3") as exact integers.

A "quantity" is the value as a manifest writes it. An "amount" is the integer that the scheduler
calculates with: millicores for cpu, bytes for memory and storage, and otherwise a plain count.
`scheduler_amount` turns a quantity into an amount, and `show_amount` turns an amount into text.

Upstream: apimachinery pkg/api/resource/quantity.go (v0.35.4), ParseQuantity, Value, MilliValue.
Differences: the functions `to_nano`, `to_milli` and `to_whole_units` are not limited to 64 bits.
The function `scheduler_amount` has that limit, as the scheduler does.
"""

import re
from functools import lru_cache
from typing import Annotated, Any, Final

import msgspec

from kschedx.model.api.numbers import MAX_INT64, MIN_INT64

_SYNTAX: Final = (
    r"^\s*[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)"
    r"(?:[KMGTPE]i|[numkMGTPE]|[eE][+-]?0*[0-9]{1,9})?\s*$"
)
Quantity = Annotated[str, msgspec.Meta(pattern=_SYNTAX)] | int | float
"""A quantity as written in a manifest. Decoding rejects strings with invalid syntax."""

CPU: Final = "cpu"
MEMORY: Final = "memory"
EPHEMERAL_STORAGE: Final = "ephemeral-storage"
STORAGE: Final = "storage"
PODS: Final = "pods"
HUGEPAGES: Final = "hugepages-"
"""The start of the resource name for each size of huge pages."""

BINARY_SUFFIXES: Final = frozendict() | {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
"""The power of 2 that each binary suffix stands for."""
DECIMAL_SUFFIXES: Final = frozendict() | {
    "n": -9,
    "u": -6,
    "m": -3,
    "k": 3,
    "M": 6,
    "G": 9,
    "T": 12,
    "P": 15,
    "E": 18,
}
"""The power of 10 that each decimal suffix stands for."""
_STORED_SUFFIXES: Final = frozendict() | {
    "E": 18,
    "P": 15,
    "T": 12,
    "G": 9,
    "M": 6,
    "k": 3,
    "": 0,
    "m": -3,
}
"""The decimal suffixes that `format_as_stored` uses, largest first, with their powers of 10."""
_NANO_DIGITS: Final = 9
_MAX_DIGITS: Final = 100
"""Maximum number of digits kept on each side of a quantity's decimal point.

The API server accepts more digits, but they make no difference once the value is rounded and cut to
64 bits.
"""
_INT64_DIGITS: Final = 18
"""Number of decimal digits that always fit into 64 bits."""
_INT64_BINARY_DIGITS: Final = 14
"""Maximum size, in decimal digits, of a binary quantity that Kubernetes stores as an int64.

The suffix counts too: 3 digits for Ki, 6 for Mi, and so on. So "512Mi" has 3 + 6 digits.
"""
_MAX_EXACT_LENGTH: Final = 7
"""Maximum number of characters for showing an amount exactly, as in "99999Mi"."""


class QuantityError(ValueError):
    """Error for a string that is not a Kubernetes quantity."""


def _parse(quantity: Quantity) -> tuple[bool, str, str, str]:
    """Split a quantity into (is negative, integer digits, fraction digits, suffix).

    Raises QuantityError.
    """
    text = quantity.strip() if isinstance(quantity, str) else repr(quantity)
    if re.search(_SYNTAX, text) is None:
        raise QuantityError(f"{text[:60]!r} is not a quantity")
    suffix = text.lstrip("+-.0123456789")
    integer, _, fraction = text.removesuffix(suffix).lstrip("+-").partition(".")
    return text.startswith("-"), integer, fraction, suffix


@lru_cache(maxsize=65536)
def is_quantity(value: Quantity) -> bool:
    """Return whether the text is a Kubernetes quantity."""
    try:
        _parse(value)
    except QuantityError:
        return False
    return True


def bare_suffix_as_zero(value: Any) -> Any:
    """Return "0" for a suffix without a number, such as "Mi", and any other value unchanged.

    The API server reads such a suffix as the quantity 0.
    """
    if isinstance(value, str) and (value in BINARY_SUFFIXES or value in DECIMAL_SUFFIXES):
        return "0"
    return value


@lru_cache(maxsize=65536)
def to_nano(quantity: Quantity) -> int:
    """Convert a quantity to billionths: "1m" gives 1000000.

    The result is rounded away from zero. Raises QuantityError if the text is not a quantity.
    """
    negative, integer, fraction, suffix = _parse(quantity)
    exponent = 0
    if suffix in DECIMAL_SUFFIXES:
        exponent = DECIMAL_SUFFIXES[suffix]
    elif suffix and suffix not in BINARY_SUFFIXES:
        # An exponent such as "e3". Its leading zeros would count towards the digit limit of int().
        magnitude = int(suffix[1:].lstrip("+-0") or "0")
        exponent = -magnitude if "-" in suffix else magnitude
    if len(integer) + len(fraction) + abs(exponent) > _MAX_DIGITS:
        # Avoid computing a huge number for a quantity such as "1e999999999".
        integer, fraction = _truncate_digits(integer, fraction, exponent)
        exponent = 0
    value: int = int(integer + fraction)
    exponent += _NANO_DIGITS - len(fraction)
    if suffix in BINARY_SUFFIXES:
        value <<= BINARY_SUFFIXES[suffix]
    if exponent >= 0:
        value *= 10**exponent
    else:
        value = _divide_away_from_zero(value, 10**-exponent)
    if suffix in BINARY_SUFFIXES:
        # Kubernetes caps a quantity with a binary suffix at the largest int64.
        value = min(value, MAX_INT64 * 10**_NANO_DIGITS)
    return -value if negative else value


def _truncate_digits(integer: str, fraction: str, exponent: int) -> tuple[str, str]:
    """Multiply a number by 10^exponent, and return its (integer, fraction) digits.

    Each part is cut to at most _MAX_DIGITS + 1 digits.
    """
    digits = (integer + fraction).lstrip("0")
    point = len(digits) - len(fraction) + exponent  # the decimal point's position in `digits`
    if point > 0:
        integer = digits[:point] + "0" * min(point - len(digits), _MAX_DIGITS)
        fraction = digits[point:]
    else:
        integer = ""
        fraction = "0" * min(-point, _MAX_DIGITS) + digits
    if not digits:
        return "0", ""
    if len(integer) > _MAX_DIGITS:
        # The last digits determine the low 64 bits, and the leading 1 keeps the number too large.
        integer = f"1{integer[-_MAX_DIGITS:]}"
    fraction = fraction.rstrip("0")
    if len(fraction) > _MAX_DIGITS:
        # The final 1 stands for the dropped digits, so that the number is still rounded up.
        fraction = f"{fraction[:_MAX_DIGITS]}1"
    return integer, fraction


@lru_cache(maxsize=65536)
def canonical_quantity(quantity: Quantity) -> str:
    """Return a quantity as an API server stores it: "3000m" as "3", "1024Mi" as "1Gi".

    Upstream: Quantity.CanonicalizeBytes.
    Differences: upstream leaves some quantities unchanged if they are written with three decimals
    or with an exponent.
    """
    return format_as_stored(to_milli(quantity), suffix_of(quantity))


def suffix_of(quantity: Quantity) -> str:
    """Return the suffix that a quantity is written with, such as "Mi", "m" or "e3"."""
    _, _, _, suffix = _parse(quantity)
    return suffix


def format_as_stored(value: int, suffix: str) -> str:
    """Format a quantity the way an API server stores it.

    `value` is in thousandths, so 1500 gives "1500m". `suffix` is the suffix that the quantity was
    written with, such as "Mi". It selects binary, decimal or exponent notation.
    """
    # Kubernetes keeps the binary notation only for whole numbers of at least 1024.
    if suffix in BINARY_SUFFIXES and abs(value) >= 1024 * 1000 and value % 1000 == 0:
        return _format_exact_bytes(value // 1000)
    uses_exponent = suffix[1:].lstrip("+-0").isdecimal()  # as in "1e3"
    for letter, exponent in _STORED_SUFFIXES.items():
        unit_size = 10 ** (exponent + 3)  # in thousandths
        if value and value % unit_size == 0:  # zero is written without a suffix, below
            new_suffix = f"e{exponent}" if exponent and uses_exponent else letter
            return f"{value // unit_size}{new_suffix}"
    return "0"


def _divide_away_from_zero(value: int, divisor: int) -> int:
    """Divide, and round the result away from zero."""
    rounded = -(-abs(value) // divisor)
    return rounded if value >= 0 else -rounded


@lru_cache(maxsize=65536)
def to_milli(quantity: Quantity) -> int:
    """Return the quantity in thousandths, rounded away from zero: "100m" is 100."""
    return _divide_away_from_zero(to_nano(quantity), 10**6)


@lru_cache(maxsize=65536)
def to_whole_units(quantity: Quantity) -> int:
    """Return the quantity in whole units, rounded away from zero: "1500m" is 2."""
    return _divide_away_from_zero(to_nano(quantity), 10**9)


def unbounded_amount(resource: str, quantity: Quantity) -> int:
    """Convert a quantity to millicores for cpu, otherwise whole units, with no 64-bit limit.

    A ResourceQuota compares quantities in this way, unlike the scheduler: see `scheduler_amount`.
    """
    return to_milli(quantity) if resource == CPU else to_whole_units(quantity)


@lru_cache(maxsize=65536)
def scheduler_amount(resource: str, quantity: Quantity) -> int:
    """Convert a quantity to the scheduler's integer: millicores for cpu, otherwise whole units.

    A value that is too large for 64 bits overflows as in Kubernetes. The result is 0 if Kubernetes
    stores the quantity as an int64 times a power of ten, as it does "1e30". Otherwise the result is
    the low 64 bits.
    """
    value = unbounded_amount(resource, quantity)
    if MIN_INT64 <= value <= MAX_INT64:
        return value
    return 0 if _is_stored_as_int64(quantity) else wrap_int64(value)


def _is_stored_as_int64(quantity: Quantity) -> bool:
    """Return whether Kubernetes parses the quantity into an int64 times a power of ten.

    It uses an arbitrary-precision decimal for all other quantities.
    """
    _, integer, fraction, suffix = _parse(quantity)
    digits = integer.lstrip("0") + fraction
    if suffix not in BINARY_SUFFIXES:
        return len(digits) <= _INT64_DIGITS
    shift = BINARY_SUFFIXES[suffix]
    suffix_digits = shift * 3 // 10  # 2**10 is about 10**3
    is_short = len(digits) + suffix_digits <= _INT64_BINARY_DIGITS
    return not fraction and is_short and int(digits or "0") << shift <= MAX_INT64


def wrap_int64(value: int) -> int:
    """Wrap a number around to a signed 64-bit integer, as an overflow in Go does."""
    return (value - MIN_INT64) % 2**64 + MIN_INT64


def _is_in_bytes(resource: str) -> bool:
    return resource in (MEMORY, EPHEMERAL_STORAGE, STORAGE) or resource.startswith(HUGEPAGES)


def unit(resource: str) -> str:
    """Return the unit in which a resource is counted: "milli", "bytes", or "" for none."""
    if resource == CPU:
        return "milli"
    return "bytes" if _is_in_bytes(resource) else ""


def show_amount(resource: str, value: int) -> str:
    """Format an amount for display: 1500 cpu as "1500m", 2147483648 memory as "2Gi"."""
    return show_bytes(value) if _is_in_bytes(resource) else format_exact(resource, value)


def format_exact(resource: str, value: int) -> str:
    """Format an amount without rounding, for use in a manifest."""
    if _is_in_bytes(resource):
        # Use the shortest notation, such as "2G" in place of "1953125Ki".
        notations = [_format_exact_bytes(value)]
        for suffix, size in (("G", 10**9), ("M", 10**6)):
            if value % size == 0:
                notations.append(f"{value // size}{suffix}")
        return min(notations, key=len)
    if resource == CPU:
        return f"{value}m" if value % 1000 else f"{value // 1000}"
    return str(value)


def format_amounts(resource: str, *values: int) -> list[str]:
    """Format amounts for display, exactly if rounding would make different ones look equal."""
    shown = [show_amount(resource, value) for value in values]
    if len(set(shown)) < len(set(values)):
        return [_format_exact_bytes(value) for value in values]  # only bytes are rounded
    return shown


def show_shortfall(resource: str, missing: int, total: int) -> str:
    """Format a missing amount, such as "2Gi". Bytes are shown exactly if below 1% of `total`."""
    if _is_in_bytes(resource) and missing * 100 < total:
        return f"{missing} bytes"
    return show_amount(resource, missing)


def show_bytes(value: int) -> str:
    """Format bytes with a binary suffix, rounded to one decimal if the exact text is long."""
    text = _format_exact_bytes(value)
    if len(text) <= _MAX_EXACT_LENGTH or abs(value) < 1 << 20:
        return text
    for suffix, shift in (("Ti", 40), ("Gi", 30)):
        if abs(value) >= 10 << shift:  # at least 10Ti or 10Gi
            return f"{value / (1 << shift):.1f}{suffix}"
    return f"{value / (1 << 20):.1f}Mi"


def _format_exact_bytes(value: int) -> str:
    """Format bytes with the largest binary suffix that needs no rounding, or else with none."""
    for suffix, shift in reversed(BINARY_SUFFIXES.items()):
        if value and value % (1 << shift) == 0:
            return f"{value >> shift}{suffix}"
    return str(value)


def from_thousandths(resource: str, value: int) -> int:
    """Convert thousandths to millicores for cpu, and otherwise to whole units, rounded up."""
    return value if resource == CPU else -(-value // 1000)
