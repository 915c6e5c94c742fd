"""The values that a CEL expression computes with, and their type names, equality and order.

CEL's bool, int, double, string, bytes, null, list and map use Python's built-in types. The other
types are defined here, such as the quantity in `quantity("40Gi")`. A selector that fails must fail
with the scheduler's message, so the error texts and edge cases are copied from upstream.

Upstream: cel-go common/types (v0.26.0); apiserver pkg/cel/quantity.go, semver.go; apimachinery
pkg/api/resource/quantity.go, amount.go (v0.35.4); blang/semver v4.
Differences: all quantities of more than 100 digits are treated as equal. In Kubernetes 1.35 and
1.36, `q.add(x)` also changes q if q has a fraction; here it does not.
"""

import math
from collections.abc import Callable
from decimal import Decimal
from functools import lru_cache
from ipaddress import IPv4Address, IPv4Network, IPv6Address, IPv6Network
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.label_syntax import go_quote
from kschedx.model.api.quantity import BINARY_SUFFIXES, DECIMAL_SUFFIXES, QuantityError, to_nano
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError

NO_OVERLOAD: Final = "no such overload"
"""CEL's error message for an operation on values of the wrong types."""
_QUANTITY: Final = lazy_compile(r"([+-]?)([0-9]*)(?:\.([0-9]*))?([eEinumkKMGTP]*)([-+]?[0-9]*)")
_INVALID_QUANTITY_MESSAGE: Final = (
    "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'"
)
_DECIMAL_SUFFIXES: Final = frozendict() | {"": 0, **DECIMAL_SUFFIXES}
"""The power of 10 that each decimal suffix of a quantity stands for, or the lack of one."""
_NANO_SCALE: Final = -9
"""The smallest scale of a quantity: it is precise to 10^-9."""
_SCIENTIFIC_EXPONENT: Final = 21
"""Floats from 10^21 on are formatted in scientific notation."""
_INT64_DIGITS: Final = 18
"""The number of decimal digits that always fit into a signed 64-bit integer."""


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


def make_validity_test(parse: Callable[..., object]) -> Callable[..., bool]:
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
    an arbitrary-precision decimal instead, `scale` is None. The form matters because CEL's
    asInteger() fails for a decimal, even if its value is a whole number.
    """

    nano: int
    """The amount, in units of 10^-9."""
    scale: int | None
    computed: bool = False
    """Whether this quantity is the result of add() or sub().

    In Kubernetes, `==` fails if such a quantity is on its right side.
    """
    text: str = ""
    """The text that the quantity was parsed from; empty if it was not parsed."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Quantity) and self._equality_key == other._equality_key

    def __hash__(self) -> int:
        return hash(self._equality_key)

    @property
    def _equality_key(self) -> tuple[int, int | None, bool]:
        return self.nano, self.scale, self.computed

    @classmethod
    @lru_cache(maxsize=1024)  # thousands of devices share a few values
    def parse(cls, text: str) -> Quantity:
        """Parse a quantity, and choose its scale as Kubernetes does. Raises EvaluationError."""
        match = _QUANTITY.fullmatch(text)
        if match is None or not text:
            raise EvaluationError(_INVALID_QUANTITY_MESSAGE)
        sign, integer, fraction, letters, exponent = match.groups()
        integer = integer.lstrip("0") or "0"
        fraction = fraction or ""
        suffix = letters + exponent
        power = _DECIMAL_SUFFIXES.get(suffix)
        if power is None and suffix not in BINARY_SUFFIXES:
            # The only other valid suffix is an exponent, as in "5e3".
            if letters not in ("e", "E") or not exponent.strip("+-"):
                raise EvaluationError("unable to parse quantity's suffix")
            # int() may refuse a very long exponent, so that one is not converted.
            power = int(exponent) if len(exponent) < _INT64_DIGITS else 0
        try:
            amount = to_nano(f"{sign}{integer}.{fraction}{suffix}")
        except QuantityError:
            raise NotEvaluatedError(
                f"the exponent of quantity {text[:60]!r} is too large"
            ) from None
        if power is None:
            # The suffix is binary. This is upstream's estimate of whether the amount fits into an
            # integer, in which 10 bits count as 3 digits.
            spare_digits = 14 - len(integer) - BINARY_SUFFIXES[suffix] * 3 // 10
            is_int64 = not fraction and spare_digits >= 0 and fits_int64(amount // 10**9)
            return cls(amount, 0 if is_int64 else None, text=text)
        scale = power - len(fraction)
        is_int64 = len(integer) + len(fraction) <= _INT64_DIGITS and scale >= _NANO_SCALE
        return cls(amount, scale if is_int64 else None, text=text)

    @classmethod
    def from_int(cls, number: int) -> Quantity:
        """Return the quantity for an integer."""
        return cls(number * 10**9, 0)

    def as_integer(self) -> int:
        if self.scale is None or self.scale < 0 or not fits_int64(self.nano // 10**9):
            raise EvaluationError("cannot convert value to integer")
        return self.nano // 10**9

    def as_float(self) -> float:
        """Implement asApproximateFloat(), which multiplies the stored digits by 10^scale."""
        scale = _NANO_SCALE if self.scale is None else self.scale
        return float(self.nano // 10 ** (scale - _NANO_SCALE)) * float(f"1e{scale}")

    def plus(self, other: Quantity, sign: int = 1) -> Quantity:
        """Add `other` to this quantity, or subtract it if `sign` is -1."""
        total = self.nano + sign * other.nano
        scale = None  # the sum is a decimal if an operand is one, or if it overflows 64 bits
        if self.scale is not None and other.scale is not None:
            scale = min(self.scale, other.scale)
            if not self.nano or not other.nano:
                # A zero operand does not affect the scale.
                scale = other.scale if other.nano else self.scale
            elif not fits_int64(total // 10 ** (scale - _NANO_SCALE)):
                scale = None
        return Quantity(total, scale, computed=True)


_DIGITS: Final = frozenset("0123456789")
_ALPHANUMERIC: Final = frozenset("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-0123456789")


class Semver(Record):
    """A semantic version. Comparisons ignore its build metadata."""

    numbers: tuple[int, int, int]
    """The major, minor and patch numbers."""
    pre_release: tuple[tuple[bool, int, str], ...]
    """The pre-release identifiers, such as "rc" and "1" in "2.0.0-rc.1".

    Each is a sort key that puts numbers before words: (False, number, "") or (True, 0, word).
    """
    text: str = ""

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, Semver)
            and self.numbers == other.numbers
            and self.pre_release == other.pre_release
        )

    def __hash__(self) -> int:
        return hash((self.numbers, self.pre_release))

    @classmethod
    @lru_cache(maxsize=1024)
    def parse(cls, text: str) -> Semver:
        """Parse a version such as "1.2.3-rc.1+build". Raises EvaluationError if it is invalid."""
        if not text:
            raise EvaluationError("Version string empty")
        parts = text.split(".", 2)
        if len(parts) < 3:  # noqa: PLR2004 - major, minor, patch
            raise EvaluationError("No Major.Minor.Patch elements found")
        patch, plus, build = parts[2].partition("+")
        patch, dash, pre = patch.partition("-")
        major = _parse_version_number("major", parts[0])
        minor = _parse_version_number("minor", parts[1])
        numbers = (major, minor, _parse_version_number("patch", patch))
        pre_release_keys = tuple(map(_parse_pre_release, pre.split("."))) if dash else ()
        if plus:
            _check_build_metadata(build)
        return cls(numbers, pre_release_keys, text)

    @classmethod
    def parse_lenient(cls, text: str) -> Semver:
        """Parse a version leniently, accepting forms such as "v1.2" and "01.2.3"."""
        parts = text.removeprefix("v").split(".", 2)
        for position, part in enumerate(parts):
            if len(part) > 1:
                # Remove leading zeros, but keep one if no other digit follows, as in "0-rc".
                rest = part.lstrip("0")
                parts[position] = rest if rest[:1] in _DIGITS else f"0{rest}"
        missing_count = 3 - len(parts)
        if missing_count and ("+" in parts[-1] or "-" in parts[-1]):
            raise EvaluationError("short version cannot contain PreRelease/Build meta data")
        parts += ["0"] * missing_count
        return cls.parse(".".join(parts))

    def sort_key(self) -> tuple[object, ...]:
        """Return a sort key. A pre-release comes before the release with the same numbers."""
        return self.numbers, not self.pre_release, self.pre_release


def _parse_version_number(part: str, digits: str) -> int:
    """Parse one number of a version. `part` is "major", "minor" or "patch", for error messages."""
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


def _parse_pre_release(word: str) -> tuple[bool, int, str]:
    """Parse one pre-release identifier into a sort key, as described at `Semver.pre_release`."""
    if not word:
        raise EvaluationError("Prerelease is empty")
    if _DIGITS.issuperset(word):
        if len(word) > 1 and word[0] == "0":
            raise EvaluationError(
                f"Numeric PreRelease version must not contain leading zeroes {go_quote(word)}"
            )
        return False, _parse_unsigned(word), ""
    if not _ALPHANUMERIC.issuperset(word):
        raise EvaluationError(f"Invalid character(s) found in prerelease {go_quote(word)}")
    return True, 0, word


def _check_build_metadata(build: str) -> None:
    """Raise EvaluationError if the part of a version after the "+" is invalid."""
    for word in build.split("."):
        if not word:
            raise EvaluationError("Build meta data is empty")
        if not _ALPHANUMERIC.issuperset(word):
            raise EvaluationError(f"Invalid character(s) found in build meta data {go_quote(word)}")


_TYPE_NAMES: Final[frozendict[type, str]] = frozendict() | {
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
_NUMBER_TYPES: Final = (int, Uint, float)
_ORDERED: Final = (bool, str, bytes, Duration, Timestamp)
"""The types other than numbers that `<` can compare, each only with itself."""


class DomainMap(dict[object, object]):
    """The value of `device.attributes` or `device.capacity` in CEL, keyed by domain.

    Looking up an unknown domain, such as "gpu.example.com", gives an empty map instead of an error.
    """


def type_name(value: object) -> str:
    """Return the CEL name of a value's type."""
    return _TYPE_NAMES.get(type(value), "map")  # The default is for DomainMap.


def find_in_map(mapping: dict[object, object], key: object) -> tuple[object, ...]:
    """Look up a key in a CEL map. Return (value,), or () if the key is missing."""
    try:
        has_key = key in mapping
    except TypeError:  # The key is a list or a map, which Python cannot hash.
        return ()
    # In Python, True and 1 are the same key, but not in CEL. The map's first key shows whether its
    # keys are bools.
    if has_key and isinstance(key, bool) is isinstance(next(iter(mapping)), bool):
        return (mapping[key],)
    return ()


def equal(a: object, b: object) -> bool:
    """Return whether two values are equal. Raises EvaluationError if they cannot be compared."""
    kind = type(a)
    if kind in _NUMBER_TYPES:
        return type(b) in _NUMBER_TYPES and a == b
    if kind is list and isinstance(a, list):
        return (
            isinstance(b, list) and len(a) == len(b) and all(map(_items_equal, a, b, strict=False))
        )
    if isinstance(a, dict):
        if not isinstance(b, dict) or len(a) != len(b):
            return False
        pairs = ((value, find_in_map(b, key)) for key, value in a.items())
        return all(in_b and _items_equal(value, in_b[0]) for value, in_b in pairs)
    if isinstance(a, Optional):
        if not isinstance(b, Optional) or len(a.content) != len(b.content):
            return False
        return all(map(equal, a.content, b.content, strict=False))
    # For a quantity or a version, comparing with another type is an error, except with null.
    if isinstance(a, Quantity) and b is not None:
        if not isinstance(b, Quantity) or b.computed:
            raise EvaluationError(NO_OVERLOAD)
        return a.nano == b.nano
    if isinstance(a, Semver) and b is not None and not isinstance(b, Semver):
        raise EvaluationError(NO_OVERLOAD)
    return kind is type(b) and a == b


def _items_equal(a: object, b: object) -> bool:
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
    if type(a) in _NUMBER_TYPES and type(b) in _NUMBER_TYPES:
        if (isinstance(a, float) and math.isnan(a)) or (isinstance(b, float) and math.isnan(b)):
            raise EvaluationError("NaN values cannot be ordered")
    elif type(a) is not type(b) or type(a) not in _ORDERED:
        raise EvaluationError(NO_OVERLOAD)
    return int(a > b) - int(a < b)  # type: ignore[operator]


ESCAPES: Final[frozendict[str, str | int | None]] = frozendict() | {
    "\\": "\\\\",
    '"': '\\"',
    "\n": "\\n",
    "\t": "\\t",
    "\r": "\\r",
    "\a": "\\a",
    "\b": "\\b",
    "\f": "\\f",
    "\v": "\\v",
}
"""The escape sequence for each character that needs one in a quoted string."""


def format_for_error(value: object) -> str:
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
    if math.isnan(value):
        return "NaN"
    if math.isinf(value):
        return "+Inf" if value > 0 else "-Inf"
    is_negative, digits, power = Decimal(repr(value)).as_tuple()
    significant_digits = "".join(map(str, digits)).rstrip("0") or "0"
    exponent = len(digits) + int(power) - 1
    if value == 0 or -5 < exponent < _SCIENTIFIC_EXPONENT:  # noqa: PLR2004 - as in Go
        return repr(value).removesuffix(".0")
    sign = "-" if is_negative else ""
    fraction = f".{significant_digits[1:]}" if len(significant_digits) > 1 else ""
    return f"{sign}{significant_digits[0]}{fraction}e{exponent:+03}"
