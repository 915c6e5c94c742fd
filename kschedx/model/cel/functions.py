"""The signatures and implementations of the functions in Kubernetes' CEL environment.

The table `FUNCTIONS` tells the type checker which calls a device selector may contain, and the
evaluator how to compute them. Its signatures are strings. "join(list(string); string) string" is a
method, whose receiver comes before the semicolon, and " | " separates several signatures. A single
capital letter is a type variable. Operators have CEL's internal names, such as "_+_".

Upstream: apiserver pkg/cel/environment/base.go, pkg/cel/library (v0.35.4); cel-go
common/stdlib/standard.go, cel/library.go, ext/strings.go, ext/lists.go, ext/sets.go (v0.26.0).
Differences: functions without an implementation are type-checked, but not evaluated.
"""

from collections.abc import Callable
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.cel import addresses, lists, strings, times
from kschedx.model.cel.arithmetic import convert
from kschedx.model.cel.errors import EvaluationError, NotEvaluatedError
from kschedx.model.cel.tree import (
    AND,
    IF,
    INDEX,
    NOT,
    NOT_FALSE,
    OPTIONAL_INDEX,
    OPTIONAL_SELECT,
    OR,
)
from kschedx.model.cel.types import Type, is_dynamic, parse_type
from kschedx.model.cel.values import (
    NO_OVERLOAD,
    Optional,
    Quantity,
    Semver,
    TypeValue,
    contains,
    make_validity_test,
    type_name,
)

_Implementation = Callable[..., object]


class Overload(Record):
    """One signature of a function, with its implementation."""

    is_method: bool
    """Whether the call is written `receiver.function(...)`."""
    args: tuple[Type, ...]
    """The types of the arguments. For a method, the first is the receiver."""
    result: Type
    implementation: _Implementation | None
    """The implementation. None if the evaluator handles the call itself, or cannot evaluate it."""

    def accepts(self, values: list[object]) -> bool:
        """Return whether this overload accepts the values as its arguments.

        The types of the items inside lists and maps are not checked.
        """
        return len(values) == len(self.args) and all(
            arg_type.is_variable or is_dynamic(arg_type) or arg_type.name == type_name(value)
            for arg_type, value in zip(self.args, values, strict=True)
        )


_SIGNATURE: Final = lazy_compile(r"(\S+?)\((.*)\) (\S.*)")
"""Matches "name(argument types) result type"."""
_ORDERED_TYPES: Final = [
    "int",
    "uint",
    "double",
    "bool",
    "duration",
    "timestamp",
    "string",
    "bytes",
]


def _build_table(*rows: tuple[str, _Implementation | None]) -> dict[str, tuple[Overload, ...]]:
    """Parse rows of (signatures, implementation), and return the overloads by function name."""
    table: dict[str, tuple[Overload, ...]] = {}
    for signatures, implementation in rows:
        for signature in signatures.split(" | "):
            match = _SIGNATURE.fullmatch(signature)
            assert match is not None, signature
            name, args, result = match.groups()
            # To reuse the parser of types, read the arguments as the parameters of a dummy type.
            arg_types = parse_type(f"args({args.replace(';', ',')})").parameters
            is_method = ";" in args
            overload = Overload(is_method, arg_types, parse_type(result), implementation)
            table[name] = (*table.get(name, ()), overload)
    return table


def _for_each_type(signature: str, types: list[str]) -> str:
    """Return one signature for each of the types, with that type in place of "X"."""
    return " | ".join(signature.replace("X", name) for name in types)


def _operator_rows() -> list[tuple[str, _Implementation | None]]:
    """Return the table rows for operators. The evaluator computes operators itself."""
    numbers = ["int", "uint", "double"]
    mixed_number_pairs = [f"{a}, {b}" for a in numbers for b in numbers if a != b]
    same_type_pairs = [f"{name}, {name}" for name in _ORDERED_TYPES]
    comparisons = [
        (f"{name}({pair}) bool", None)
        for name in ("_<_", "_<=_", "_>_", "_>=_")
        for pair in same_type_pairs + mixed_number_pairs
    ]
    other_operators: list[tuple[str, _Implementation | None]] = [
        (f"{AND}(bool, bool) bool | {OR}(bool, bool) bool | {NOT}(bool) bool", None),
        (f"{IF}(bool, A, A) A | {NOT_FALSE}(bool) bool", None),
        ("_==_(A, A) bool | _!=_(A, A) bool", None),
        (_for_each_type("_+_(X, X) X", ["bytes", "double", "duration"]), None),
        ("_+_(duration, timestamp) timestamp | _+_(timestamp, duration) timestamp", None),
        (_for_each_type("_+_(X, X) X", ["int", "list(A)", "string", "uint"]), None),
        (_for_each_type("_/_(X, X) X | _*_(X, X) X | _-_(X, X) X", numbers), None),
        (_for_each_type("_%_(X, X) X", ["int", "uint"]), None),
        ("_-_(duration, duration) duration | _-_(timestamp, duration) timestamp", None),
        ("_-_(timestamp, timestamp) duration | -_(double) double | -_(int) int", None),
        (f"{INDEX}(list(A), int) A | {INDEX}(map(A, B), A) B", None),
        (f"{INDEX}(optional_type(list(V)), int) optional_type(V)", None),
        (f"{INDEX}(optional_type(map(K, V)), K) optional_type(V)", None),
        (f"{OPTIONAL_INDEX}(list(V), int) optional_type(V)", None),
        (f"{OPTIONAL_INDEX}(optional_type(list(V)), int) optional_type(V)", None),
        (f"{OPTIONAL_INDEX}(map(K, V), K) optional_type(V)", None),
        (f"{OPTIONAL_INDEX}(optional_type(map(K, V)), K) optional_type(V)", None),
        (f"{OPTIONAL_SELECT}(dyn, string) optional_type(V)", None),
        ("@in(A, list(A)) bool | @in(A, map(A, B)) bool", None),
    ]
    return [*comparisons, *other_operators]


def _to_quantity(value: object) -> Quantity:
    """Convert the argument of add() or sub(), which is a quantity or an int, to a quantity."""
    return value if isinstance(value, Quantity) else Quantity.from_int(int(str(value)))


def _parse_semver(text: str, normalize: bool = False) -> Semver:  # noqa: FBT001, FBT002 - as in CEL
    return Semver.parse_lenient(text) if normalize else Semver.parse(text)


def _compare(a: Quantity | Semver, b: Quantity | Semver) -> int:
    """Return -1 if a < b, 0 if a == b, and 1 if a > b. Both must have the same type."""
    if isinstance(a, Quantity) and isinstance(b, Quantity):
        return (a.nano > b.nano) - (a.nano < b.nano)
    if isinstance(a, Semver) and isinstance(b, Semver):
        return (a.sort_key() > b.sort_key()) - (a.sort_key() < b.sort_key())
    raise AssertionError((a, b))


def _optional_value(optional: Optional) -> object:
    if not optional.content:
        raise EvaluationError("optional.none() dereference")
    return optional.content[0]


def _unwrap_optionals(items: list[object]) -> list[object]:
    """Return the values of the optionals in a list, skipping those without a value."""
    values: list[object] = []
    for item in items:
        if isinstance(item, Optional):
            values.extend(item.content)
    return values


_COMPARE_TO_TYPES: Final = ["kubernetes.Quantity", "kubernetes.Semver"]
"""The types that are ordered by methods such as compareTo(), and not by `<`."""
_CONVERSIONS: Final = frozendict() | {
    "int": "int double duration string timestamp uint",
    "uint": "uint double int string",
    "double": "double int string uint",
    "string": "string bool bytes double duration int timestamp uint",
    "bytes": "bytes string",
    "bool": "bool string",
    "duration": "duration string",
    "timestamp": "timestamp int string",
}
"""For each conversion function, such as int(), the types that it accepts."""


def _make_conversion(result: str) -> Callable[[object], object]:
    return lambda value: convert(value, parse_type(result).name)


_SORTABLE_LIST_TYPES: Final = [f"list({name})" for name in _ORDERED_TYPES]

FUNCTIONS: Final = _build_table(
    *_operator_rows(),
    *(
        (f"{result}({source}) {result}", _make_conversion(result))
        for result, sources in _CONVERSIONS.items()
        for source in sources.split()
    ),
    ("type(A) type(A)", lambda value: TypeValue(type_name(value))),
    ("dyn(A) dyn", lambda value: value),
    (
        _for_each_type("size(X) int | size(X;) int", ["bytes", "list(A)", "map(A, B)", "string"]),
        len,
    ),
    # Strings
    ("contains(string; string) bool", lambda text, part: part in text),
    ("startsWith(string; string) bool", str.startswith),
    ("endsWith(string; string) bool", str.endswith),
    ("matches(string, string) bool | matches(string; string) bool", strings.matches),
    ("find(string; string) string", strings.find),
    ("findAll(string; string) list(string)", strings.find_all),
    ("findAll(string; string, int) list(string)", strings.find_all),
    ("charAt(string; int) string", strings.char_at),
    ("indexOf(string; string) int | indexOf(string; string, int) int", strings.index_of),
    ("lastIndexOf(string; string) int", strings.last_index_of),
    ("lastIndexOf(string; string, int) int", strings.last_index_of),
    ("lowerAscii(string;) string", strings.lower_ascii),
    ("upperAscii(string;) string", strings.upper_ascii),
    ("replace(string; string, string) string", strings.replace),
    ("replace(string; string, string, int) string", strings.replace),
    ("split(string; string) list(string)", strings.split),
    ("split(string; string, int) list(string)", strings.split),
    ("substring(string; int) string | substring(string; int, int) string", strings.substring),
    ("trim(string;) string", strings.trim),
    ("join(list(string);) string | join(list(string); string) string", strings.join),
    ("format(string; list(dyn)) string", strings.format_string),
    ("strings.quote(string) string", strings.quote),
    # Lists
    (_for_each_type("isSorted(X;) bool", _SORTABLE_LIST_TYPES), lists.is_sorted),
    ("sum(list(int);) int", lists.sum_from(0)),
    *((f"sum(list({name});) {name}", lists.sum_from(zero)) for name, zero in lists.ZEROS.items()),
    *((f"max(list({name});) {name}", lists.greatest) for name in _ORDERED_TYPES),
    *((f"min(list({name});) {name}", lists.least) for name in _ORDERED_TYPES),
    ("indexOf(list(A); A) int", lists.first_index),
    ("lastIndexOf(list(A); A) int", lists.last_index),
    ("includes(dyn; dyn) bool", lists.includes),
    ("slice(list(T); int, int) list(T)", lists.slice_list),
    ("flatten(list(list(T));) list(T) | flatten(list(dyn); int) list(dyn)", lists.flatten),
    *((f"sort(list({name});) list({name})", lists.sort) for name in _ORDERED_TYPES),
    (_for_each_type("@sortByAssociatedKeys(list(T); X) list(T)", _SORTABLE_LIST_TYPES), lists.sort),
    ("lists.range(int) list(int)", lists.range_list),
    ("reverse(list(T);) list(T)", lambda items: items[::-1]),
    ("distinct(list(T);) list(T)", lists.distinct),
    ("sets.contains(list(T), list(T)) bool", lists.has_all),
    ("sets.equivalent(list(T), list(T)) bool", lists.same_set),
    ("sets.intersects(list(T), list(T)) bool", lambda a, b: any(contains(b, x) for x in a)),
    ("cel.@mapInsert(map(K, V), K, V) map(K, V)", lists.insert_into_map),
    ("cel.@mapInsert(map(K, V), map(K, V)) map(K, V)", lists.insert_into_map),
    # Optional values
    ("optional.of(V) optional_type(V)", lambda value: Optional((value,))),
    ("optional.ofNonZeroValue(V) optional_type(V)", lists.optional_of_non_zero),
    ("optional.none() optional_type(V)", Optional),
    ("value(optional_type(V);) V", _optional_value),
    ("hasValue(optional_type(V);) bool", lambda optional: bool(optional.content)),
    ("or(optional_type(V); optional_type(V)) optional_type(V)", None),
    ("orValue(optional_type(V); V) V", None),
    ("first(list(V);) optional_type(V)", lambda items: Optional(tuple(items[:1]))),
    ("last(list(V);) optional_type(V)", lambda items: Optional(tuple(items[-1:]))),
    ("optional.unwrap(list(optional_type(V))) list(V)", _unwrap_optionals),
    ("unwrapOpt(list(optional_type(V));) list(V)", _unwrap_optionals),
    # Quantities and versions
    ("quantity(string) kubernetes.Quantity", Quantity.parse),
    ("isQuantity(string) bool", make_validity_test(Quantity.parse)),
    ("sign(kubernetes.Quantity) int", lambda q: (q.nano > 0) - (q.nano < 0)),
    ("isInteger(kubernetes.Quantity;) bool", make_validity_test(Quantity.as_integer)),
    ("asInteger(kubernetes.Quantity;) int", Quantity.as_integer),
    ("asApproximateFloat(kubernetes.Quantity;) double", Quantity.as_float),
    (
        "add(kubernetes.Quantity; kubernetes.Quantity) kubernetes.Quantity"
        " | add(kubernetes.Quantity; int) kubernetes.Quantity",
        lambda q, other: q.plus(_to_quantity(other)),
    ),
    (
        "sub(kubernetes.Quantity; kubernetes.Quantity) kubernetes.Quantity"
        " | sub(kubernetes.Quantity; int) kubernetes.Quantity",
        lambda q, other: q.plus(_to_quantity(other), -1),
    ),
    ("semver(string) kubernetes.Semver | semver(string, bool) kubernetes.Semver", _parse_semver),
    ("isSemver(string) bool | isSemver(string, bool) bool", make_validity_test(_parse_semver)),
    ("major(kubernetes.Semver;) int", lambda version: version.numbers[0]),
    ("minor(kubernetes.Semver;) int", lambda version: version.numbers[1]),
    ("patch(kubernetes.Semver;) int", lambda version: version.numbers[2]),
    (_for_each_type("compareTo(X; X) int", _COMPARE_TO_TYPES), _compare),
    (
        _for_each_type("isGreaterThan(X; X) bool", _COMPARE_TO_TYPES),
        lambda a, b: _compare(a, b) > 0,
    ),
    (_for_each_type("isLessThan(X; X) bool", _COMPARE_TO_TYPES), lambda a, b: _compare(a, b) < 0),
    *times.FUNCTIONS,
    *addresses.FUNCTIONS,
)
"""The overloads of every CEL function and operator, by name."""


ADDED_IN_MINOR: Final = frozendict() | {"includes": 36}
"""The Kubernetes minor version that added a function. Other functions are always available."""
_UNNAMED_IN_ERRORS: Final = frozenset(("contains", "startsWith", "endsWith", "matches"))
"""Functions whose "no such overload" error does not name the function."""


def call_function(function: str, overloads: tuple[Overload, ...], values: list[object]) -> object:
    """Call the overload of a function that accepts these values. Raises EvaluationError.

    Operators are not handled here.
    """
    for overload in overloads:
        if overload.accepts(values):
            if overload.implementation is None:
                raise NotEvaluatedError(f"kschedx does not evaluate {function}()")
            return overload.implementation(*values)
    if function in _UNNAMED_IN_ERRORS:
        raise EvaluationError(NO_OVERLOAD)
    types = ", ".join(map(type_name, values))
    raise EvaluationError(f"{NO_OVERLOAD}: {function}({types})")
