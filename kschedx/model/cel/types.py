"""The static types of CEL, and the rules for which type is assignable to which.

Upstream: cel-go checker/types.go, checker/format.go, common/types/types.go (v0.26.0).
Differences: none.
"""

from __future__ import annotations

from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record


class Type(Record):
    """A type such as int or map(string, dyn). Type variables begin with "_"."""

    name: str
    parameters: tuple[Type, ...] = ()

    def __str__(self) -> str:
        name = _SHORT.get(self.name, self.name)
        return f"{name}({', '.join(map(str, self.parameters))})" if self.parameters else name

    @property
    def variable(self) -> bool:
        return self.name[0] == "_"


_SHORT: Final = {
    "google.protobuf.Duration": "duration",
    "google.protobuf.Timestamp": "timestamp",
    "google.protobuf.Any": "any",
    "null_type": "null",
}
_LONG: Final = {short: name for name, short in _SHORT.items()}
_WORD: Final = lazy_compile(r"[\w.!]+|[(),]")


def parse_type(text: str) -> Type:
    """Parse a type such as "map(string, A)". A name of one letter is a type variable."""
    words = _WORD.findall(text)

    def next_type() -> Type:
        name = words.pop(0)
        parameters = []
        if words and words[0] == "(":
            while words[0] != ")":
                words.pop(0)
                if words[0] != ")":
                    parameters.append(next_type())
            words.pop(0)
        name = f"_{name}" if len(name) == 1 else _LONG.get(name, name)
        return Type(name, tuple(parameters))

    return next_type()


DYN: Final = Type("dyn")
ANY: Final = parse_type("any")
BOOL: Final = Type("bool")
INT: Final = Type("int")
STRING: Final = Type("string")
NULL: Final = parse_type("null")
ERROR: Final = Type("!error!")
DEVICE: Final = Type("kubernetes.DRADevice")
_WILD: Final = (DYN, ANY, ERROR)
_PLAIN: Final = frozenset(
    ("bool", "int", "uint", "double", "string", "bytes", "list", "map", "type")
)


def is_dynamic(kind: Type) -> bool:
    """Return whether the type is known only at run time."""
    return kind in (DYN, ANY)


class Bindings:
    """The type inferred for each type variable, such as int for the A in list(A)."""

    def __init__(self) -> None:
        self.known: dict[Type, Type] = {}
        self.count = 0

    def fresh(self) -> Type:
        self.count += 1
        return Type(f"_{self.count}")

    def instantiate(self, kinds: tuple[Type, ...]) -> tuple[Type, ...]:
        fresh: dict[Type, Type] = {}

        def rename(kind: Type) -> Type:
            if kind.variable:
                return fresh.setdefault(kind, self.fresh())
            if not kind.parameters:
                return kind
            return Type(kind.name, tuple(map(rename, kind.parameters)))

        return tuple(map(rename, kinds))

    def resolve(self, kind: Type, *, final: bool = False) -> Type:
        """Replace the bound type variables in a type. With `final`, unbound ones become dyn."""
        while kind in self.known:
            kind = self.known[kind]
        if kind.variable:
            return DYN if final else kind
        if not kind.parameters:
            return kind
        parameters = (self.resolve(each, final=final) for each in kind.parameters)
        return Type(kind.name, tuple(parameters))

    def accept(self, wanted: tuple[Type, ...], given: tuple[Type, ...]) -> bool:
        """Return whether the `given` types match the `wanted` types.

        If they match, type variables are bound accordingly. Otherwise the bindings stay unchanged.
        """
        before = dict(self.known)
        if len(wanted) == len(given) and all(map(self._fits, given, wanted)):
            return True
        self.known = before
        return False

    def _fits(self, one: Type, other: Type) -> bool:
        if other.variable:
            valid, had_one = self._substitutes(one, other)
            if valid or had_one:
                return valid
        if one.variable:
            return self._substitutes(other, one)[0]
        if one in _WILD or other in _WILD:
            return True
        if NULL in (one, other):
            return one == other or (other if one == NULL else one).name not in _PLAIN
        if one.name == "type":
            return other.name == "type"
        if one.name != other.name or len(one.parameters) != len(other.parameters):
            return False
        return all(map(self._fits, one.parameters, other.parameters))

    def _substitutes(self, kind: Type, variable: Type) -> tuple[bool, bool]:
        """Try to bind a type variable to the type `kind`.

        Return (whether that succeeded, whether the variable was already bound).
        """
        if kind == variable:
            return True, True
        known = self.known.get(variable)
        if known is None:
            if self._occurs(variable, kind):
                return False, False
            self.known[variable] = kind
            return True, False
        if kind == known:
            return True, True
        if not self._fits(kind, known):
            return False, True
        general = more_general(kind, known)
        if not self._occurs(variable, general):
            self.known[variable] = general
        return True, True

    def _occurs(self, variable: Type, kind: Type) -> bool:
        while kind in self.known and kind != variable:
            kind = self.known[kind]
        return kind == variable or any(self._occurs(variable, each) for each in kind.parameters)


def more_general(one: Type, other: Type) -> Type:
    """Return the less specific of two types."""
    return one if _is_less_specific(one, other) else other


def _is_less_specific(one: Type, other: Type) -> bool:
    if one.variable or is_dynamic(one):
        return True
    if other.variable or is_dynamic(other):
        return False
    same = one.name == other.name and len(one.parameters) == len(other.parameters)
    return same and all(map(_is_less_specific, one.parameters, other.parameters))
