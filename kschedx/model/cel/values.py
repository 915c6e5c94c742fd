"""CEL's values, with their type names, equality and order.

CEL's bool, int, double, string, bytes, null, list and map use Python's built-in types. The other
types are defined here.

Upstream: cel-go common/types (v0.26.0); apiserver pkg/cel/quantity.go, semver.go; apimachinery
pkg/api/resource/quantity.go, amount.go (v0.35.4); blang/semver v4.
Differences: all quantities of more than 100 digits are treated as equal. In Kubernetes 1.35 and
1.36, `q.add(x)` also changes q if q has a fraction; here it does not.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.api.quantity import QuantityError, to_nano
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError

NO_OVERLOAD: Final = "no such overload"
_QUANTITY: Final = lazy_compile(r"([+-]?)([0-9]*)(?:\.([0-9]*))?([eEinumkKMGTP]*)([-+]?[0-9]*)")
_QUANTITY_SHAPE: Final = (
    "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
)
_DECIMAL: Final = {"": 0, "n": -9, "u": -6, "m": -3, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15}
_DECIMAL_E: Final = {**_DECIMAL, "E": 18}
_BINARY: Final = {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
_NANO: Final = -9
_PLAIN_DIGITS: Final = 21
_SMALL_DIGITS: Final = 18


class Uint(int):
    """An unsigned integer, such as 5u."""


class Duration(int):
    """A CEL duration in nanoseconds."""


class Timestamp(int):
    """A CEL timestamp in nanoseconds since 1970."""


class Optional(Record):
    """A CEL optional. `content` is a tuple with the value, or an empty tuple."""

    content: tuple[object, ...] = ()


class TypeValue(Record):
    """A type used as a value, such as the result of type(x)."""

    name: str


class Url(Record):
    """A parsed URL."""

    scheme: str
    host: str
    port: str
    path: str


class Format(Record):
    """A named format, such as format.dns1123Label()."""

    name: str


def fits_int64(number: int) -> bool:
    """Return whether the number fits into a signed 64-bit integer."""
    return -(1 << 63) <= number < 1 << 63


def is_valid(parse: Callable[..., object]) -> Callable[..., bool]:
    """Turn a parsing function, such as quantity(), into a test, such as isQuantity()."""

    def test(*args: object) -> bool:
        try:
            parse(*args)
        except EvaluationError:
            return False
        return True

    return test


class Quantity(Record):
    """A Kubernetes quantity, such as "500Mi".

    Kubernetes usually stores a quantity as a 64-bit integer multiplied by 10^`scale`. If it needs
    an arbitrary-precision decimal instead, `scale` is None.
    """

    nano: int
    scale: int | None
    computed: bool = False
    """Whether this quantity is the result of add() or sub().

    Kubernetes cannot compare such a quantity with any other value.
    """
    text: str = ""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Quantity) and self._compared == other._compared

    def __hash__(self) -> int:
        return hash(self._compared)

    @property
    def _compared(self) -> tuple[int, int | None, bool]:
        return self.nano, self.scale, self.computed

    @classmethod
    @lru_cache(maxsize=1024)  # thousands of devices share a few values
    def parse(cls, text: str) -> Quantity:
        match = _QUANTITY.fullmatch(text)
        if match is None or not text:
            raise EvaluationError(_QUANTITY_SHAPE)
        sign, integer, fraction, letters, exponent = match.groups()
        integer = integer.lstrip("0") or "0"
        fraction = fraction or ""
        suffix = letters + exponent
        power = _DECIMAL_E.get(suffix)
        if power is None and suffix not in _BINARY:
            if letters not in ("e", "E") or not exponent.strip("+-"):
                raise EvaluationError("unable to parse quantity's suffix")
            power = int(exponent) if len(exponent) < _SMALL_DIGITS else 0
        try:
            amount = to_nano(f"{sign}{integer}.{fraction}{suffix}")
        except QuantityError:
            raise NotEvaluatedError(
                f"the exponent of quantity {text[:60]!r} is too large"
            ) from None
        if power is None:
            room = 14 - len(integer) - _BINARY[suffix] * 3 // 10
            small = not fraction and room >= 0 and fits_int64(amount // 10**9)
            return cls(amount, 0 if small else None, text=text)
        scale = power - len(fraction)
        small = len(integer) + len(fraction) <= _SMALL_DIGITS and scale >= _NANO
        return cls(amount, scale if small else None, text=text)

    @classmethod
    def whole(cls, number: int) -> Quantity:
        return cls(number * 10**9, 0)

    def as_integer(self) -> int:
        if self.scale is None or self.scale < 0 or not fits_int64(self.nano // 10**9):
            raise EvaluationError("cannot convert value to integer")
        return self.nano // 10**9

    def as_float(self) -> float:
        scale = _NANO if self.scale is None else self.scale
        return float(self.nano // 10 ** (scale - _NANO)) * float(f"1e{scale}")

    def plus(self, other: Quantity, sign: int = 1) -> Quantity:
        total = self.nano + sign * other.nano
        scale = None
        if self.scale is not None and other.scale is not None:
            scale = min(self.scale, other.scale)
            if not self.nano or not other.nano:
                scale = other.scale if other.nano else self.scale
            elif not fits_int64(total // 10 ** (scale - _NANO)):
                scale = None
        return Quantity(total, scale, computed=True)


_DIGITS: Final = frozenset("0123456789")
_ALPHANUMERIC: Final = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-0123456789")


class Semver(Record):
    """A semantic version. Comparisons ignore its build metadata."""

    numbers: tuple[int, int, int]
    pre: tuple[tuple[bool, int, str], ...]
    """The pre-release identifiers, as sort keys that put numbers before words."""
    text: str = ""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Semver) and self.numbers == other.numbers and self.pre == other.pre

    def __hash__(self) -> int:
        return hash((self.numbers, self.pre))

    @classmethod
    @lru_cache(maxsize=1024)
    def parse(cls, text: str) -> Semver:
        if not text:
            raise EvaluationError("Version string empty")
        parts = text.split(".", 2)
        if len(parts) < 3:  # noqa: PLR2004 - major, minor, patch
            raise EvaluationError("No Major.Minor.Patch elements found")
        patch, plus, build = parts[2].partition("+")
        patch, dash, pre = patch.partition("-")
        major = _version_number("major", parts[0])
        minor = _version_number("minor", parts[1])
        numbers = (major, minor, _version_number("patch", patch))
        words = tuple(map(_pre_release, pre.split("."))) if dash else ()
        for word in build.split(".") if plus else ():
            if not word:
                raise EvaluationError("Build meta data is empty")
            if not _ALPHANUMERIC.issuperset(word):
                raise EvaluationError(
                    f"Invalid character(s) found in build meta data {go_quote(word)}"
                )
        return cls(numbers, words, text)

    @classmethod
    def parse_lenient(cls, text: str) -> Semver:
        """Parse a version leniently, accepting forms such as "v1.2" and "01.2.3"."""
        parts = text.removeprefix("v").split(".", 2)
        for position, part in enumerate(parts):
            if len(part) > 1:
                rest = part.lstrip("0")
                parts[position] = rest if rest[:1] in _DIGITS else f"0{rest}"
        missing = 3 - len(parts)
        if missing and {"+", "-"} & set(parts[-1]):
            raise EvaluationError("short version cannot contain PreRelease/Build meta data")
        return cls.parse(".".join([*parts, *["0"] * missing]))

    def order(self) -> tuple[object, ...]:
        return self.numbers, not self.pre, self.pre


def _version_number(part: str, digits: str) -> int:
    if not digits:
        raise EvaluationError('strconv.ParseUint: parsing "": invalid syntax')
    if not _DIGITS.issuperset(digits):
        raise EvaluationError(f"Invalid character(s) found in {part} number {go_quote(digits)}")
    if len(digits) > 1 and digits[0] == "0":
        name = part.capitalize()
        raise EvaluationError(f"{name} number must not contain leading zeroes {go_quote(digits)}")
    return _parse_unsigned(digits)


def _parse_unsigned(digits: str) -> int:
    if len(digits) > 20 or int(digits) >= 1 << 64:  # noqa: PLR2004 - digits of 2^64
        raise EvaluationError(f"strconv.ParseUint: parsing {go_quote(digits)}: value out of range")
    return int(digits)


def _pre_release(word: str) -> tuple[bool, int, str]:
    if not word:
        raise EvaluationError("Prerelease is empty")
    if _DIGITS.issuperset(word):
        if len(word) > 1 and word[0] == "0":
            problem = "Numeric PreRelease version must not contain leading zeroes"
            raise EvaluationError(f"{problem} {go_quote(word)}")
        return False, _parse_unsigned(word), ""
    if not _ALPHANUMERIC.issuperset(word):
        raise EvaluationError(f"Invalid character(s) found in prerelease {go_quote(word)}")
    return True, 0, word


_NAMES: Final[dict[type, str]] = {
    bool: "bool",
    int: "int",
    Uint: "uint",
    float: "double",
    str: "string",
    bytes: "bytes",
    list: "list",
    dict: "map",
    type(None): "null_type",
    Duration: "google.protobuf.Duration",
    Timestamp: "google.protobuf.Timestamp",
    Optional: "optional_type",
    TypeValue: "type",
    Quantity: "kubernetes.Quantity",
    Semver: "kubernetes.Semver",
    Url: "kubernetes.URL",
    Format: "kubernetes.NamedFormat",
    IPv4Address: "net.IP",
    IPv6Address: "net.IP",
    IPv4Network: "net.CIDR",
    IPv6Network: "net.CIDR",
}
_NUMBERS: Final = (int, Uint, float)
_ORDERED: Final = (bool, str, bytes, Duration, Timestamp)


class DomainMap(dict[object, object]):
    """The value of `device.attributes` or `device.capacity` in CEL, keyed by domain.

    Looking up an unknown domain, such as "gpu.example.com", gives an empty map instead of an error.
    """


def type_name(value: object) -> str:
    """Return the CEL name of a value's type."""
    return _NAMES.get(type(value), "map")


def find(box: dict[object, object], key: object) -> tuple[object, ...]:
    """Look up a key in the map `box`. Return (value,), or () if the key is missing."""
    try:
        found = key in box
    except TypeError:  # a list or map as a key
        return ()
    # To Python, True is 1.
    if found and isinstance(key, bool) is isinstance(next(iter(box)), bool):
        return (box[key],)
    return ()


def equal(a: object, b: object) -> bool:
    """Return whether two values are equal. Raises EvaluationError if they cannot be compared."""
    kind = type(a)
    if kind in _NUMBERS:
        return type(b) in _NUMBERS and a == b
    if kind is list and isinstance(a, list):
        return isinstance(b, list) and len(a) == len(b) and all(map(_alike, a, b))
    if isinstance(a, dict):
        if not isinstance(b, dict) or len(a) != len(b):
            return False
        others = ((value, find(b, key)) for key, value in a.items())
        return all(other and _alike(value, other[0]) for value, other in others)
    if isinstance(a, Optional):
        both = isinstance(b, Optional) and len(a.content) == len(b.content)
        return both and all(map(equal, a.content, b.content if isinstance(b, Optional) else ()))
    if isinstance(a, Quantity) and b is not None:
        if not isinstance(b, Quantity) or b.computed:
            raise EvaluationError(NO_OVERLOAD)
        return a.nano == b.nano
    if isinstance(a, Semver) and b is not None and not isinstance(b, Semver):
        raise EvaluationError(NO_OVERLOAD)
    return kind is type(b) and a == b


def _alike(a: object, b: object) -> bool:
    """Return whether two items of lists or maps are equal. Incomparable items count as equal."""
    try:
        return equal(a, b)
    except EvaluationError:
        return True


def contains(items: list[object], value: object) -> bool:
    """Return whether a list contains the value. Incomparable items count as different."""
    return index_of(items, value) >= 0


def index_of(items: list[object], value: object) -> int:
    """Return the first position of a value in a list, or -1."""
    for position, item in enumerate(items):
        try:
            if equal(value, item):
                return position
        except EvaluationError:
            continue
    return -1


def compare(a: object, b: object) -> int:
    """Return -1 if a < b, 0 if a == b, and 1 if a > b.

    Raises EvaluationError if the values cannot be ordered.
    """
    if type(a) in _NUMBERS and type(b) in _NUMBERS:
        if (isinstance(a, float) and math.isnan(a)) or (isinstance(b, float) and math.isnan(b)):
            raise EvaluationError("NaN values cannot be ordered")
    elif type(a) is not type(b) or type(a) not in _ORDERED:
        raise EvaluationError(NO_OVERLOAD)
    return int(a > b) - int(a < b)  # type: ignore[operator]


ESCAPES: Final[dict[str, str | int | None]] = dict(
    zip('\\"\n\t\r\a\b\f\v', ("\\\\", '\\"', *(f"\\{each}" for each in "ntrabfv")), strict=True)
)


def show(value: object) -> str:
    """Format a value for an error message."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, float):
        return go_float(value)
    if isinstance(value, bytes):
        return f"[{' '.join(map(str, value))}]"
    return str(value)


def go_float(value: float) -> str:
    """Format a float as Go's %g does, with as few digits as possible."""
    if not math.isfinite(value):
        return "NaN" if math.isnan(value) else "+Inf" if value > 0 else "-Inf"
    sign, digits, power = Decimal(repr(value)).as_tuple()
    text = "".join(map(str, digits)).rstrip("0") or "0"
    exponent = len(digits) + int(power) - 1
    if value == 0 or -5 < exponent < _PLAIN_DIGITS:  # noqa: PLR2004 - as in Go
        return repr(value).removesuffix(".0")
    fraction = f".{text[1:]}" if len(text) > 1 else ""
    return f"{'-' if sign else ''}{text[0]}{fraction}e{exponent:+03}"
