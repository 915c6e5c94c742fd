"""The static types of CEL, and the rules for which type is assignable to which.

Kubernetes rejects a device selector that has a type error, such as `device.driver + 1`. The type
checker uses this module to match the arguments of a call with a signature. A signature may contain
type variables, as "size(list(A))" does, and `Bindings` infers what they stand for. The type `dyn`
matches every type.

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
        name = _SHORT_NAMES.get(self.name, self.name)
        return f"{name}({', '.join(map(str, self.parameters))})" if self.parameters else name

    @property
    def is_variable(self) -> bool:
        """Whether this is a type variable, such as the A in list(A)."""
        return self.name[0] == "_"


_SHORT_NAMES: Final = frozendict() | {
    "google.protobuf.Duration": "duration",
    "google.protobuf.Timestamp": "timestamp",
    "google.protobuf.Any": "any",
    "null_type": "null",
}
"""The names that signatures and error messages use for some types, by full name."""
_FULL_NAMES: Final = frozendict() | {short: name for name, short in _SHORT_NAMES.items()}
_TOKEN: Final = lazy_compile(r"[\w.!]+|[(),]")


def parse_type(text: str) -> Type:
    """Parse a type such as "map(string, A)". A name of one letter is a type variable."""
    tokens = _TOKEN.findall(text)

    def next_type() -> Type:
        name = tokens.pop(0)
        parameters = []
        if tokens and tokens[0] == "(":
            while tokens[0] != ")":
                tokens.pop(0)  # The "(" or "," before a parameter.
                if tokens[0] != ")":
                    parameters.append(next_type())
            tokens.pop(0)
        name = f"_{name}" if len(name) == 1 else _FULL_NAMES.get(name, name)
        return Type(name, tuple(parameters))

    return next_type()


DYN: Final = Type("dyn")
ANY: Final = parse_type("any")
BOOL: Final = Type("bool")
INT: Final = Type("int")
STRING: Final = Type("string")
NULL: Final = parse_type("null")
ERROR: Final = Type("!error!")
"""The type of an expression that has a type error."""
DEVICE: Final = Type("kubernetes.DRADevice")
_WILDCARD_TYPES: Final = (DYN, ANY, ERROR)
"""The types that match every type. ERROR does, so that one mistake is reported only once."""
_NOT_NULLABLE: Final = frozenset(
    ("bool", "int", "uint", "double", "string", "bytes", "list", "map", "type")
)
"""The names of the types that do not match null."""


def is_dynamic(kind: Type) -> bool:
    """Return whether the type is known only at run time."""
    return kind in (DYN, ANY)


class Bindings:
    """The type inferred for each type variable, such as int for the A in list(A)."""

    def __init__(self) -> None:
        self.bound_types: dict[Type, Type] = {}
        self._variable_count = 0

    def new_variable(self) -> Type:
        """Return a new type variable, which is not bound yet."""
        self._variable_count += 1
        return Type(f"_{self._variable_count}")

    def instantiate(self, kinds: tuple[Type, ...]) -> tuple[Type, ...]:
        """Replace the type variables in the types of a signature with new ones.

        This lets the A in list(A) stand for a different type in each call.
        """
        new_variables: dict[Type, Type] = {}

        def rename(kind: Type) -> Type:
            if kind.is_variable:
                return new_variables.setdefault(kind, self.new_variable())
            if not kind.parameters:
                return kind
            return Type(kind.name, tuple(map(rename, kind.parameters)))

        return tuple(map(rename, kinds))

    def resolve(self, kind: Type, *, final: bool = False) -> Type:
        """Replace the bound type variables in a type. With `final`, unbound ones become dyn."""
        while kind in self.bound_types:
            kind = self.bound_types[kind]
        if kind.is_variable:
            return DYN if final else kind
        if not kind.parameters:
            return kind
        parameters = (self.resolve(parameter, final=final) for parameter in kind.parameters)
        return Type(kind.name, tuple(parameters))

    def accept(self, wanted: tuple[Type, ...], given: tuple[Type, ...]) -> bool:
        """Return whether the `given` types match the `wanted` types.

        If they match, type variables are bound accordingly. Otherwise the bindings stay unchanged.
        """
        saved_bindings = dict(self.bound_types)
        if len(wanted) == len(given) and all(map(self._is_assignable, given, wanted, strict=False)):
            return True
        self.bound_types = saved_bindings
        return False

    def _is_assignable(self, given: Type, wanted: Type) -> bool:
        """Return whether one type matches another, and bind type variables so that it does."""
        if wanted.is_variable:
            succeeded, was_bound = self._try_to_bind(given, wanted)
            # If an unbound variable cannot be bound, `given` may still be a variable that can.
            if succeeded or was_bound:
                return succeeded
        if given.is_variable:
            succeeded, _ = self._try_to_bind(wanted, given)
            return succeeded
        if given in _WILDCARD_TYPES or wanted in _WILDCARD_TYPES:
            return True
        if NULL in (given, wanted):
            other = wanted if given == NULL else given
            return given == wanted or other.name not in _NOT_NULLABLE
        if given.name == "type":  # All type values match, such as type(int) and type(string).
            return wanted.name == "type"
        if given.name != wanted.name or len(given.parameters) != len(wanted.parameters):
            return False
        return all(map(self._is_assignable, given.parameters, wanted.parameters, strict=False))

    def _try_to_bind(self, kind: Type, variable: Type) -> tuple[bool, bool]:
        """Try to bind a type variable to the type `kind`.

        Return (whether that succeeded, whether the variable was already bound).
        """
        if kind == variable:
            return True, True
        bound_type = self.bound_types.get(variable)
        if bound_type is None:
            if self._occurs_in(variable, kind):
                return False, False
            self.bound_types[variable] = kind
            return True, False
        if kind == bound_type:
            return True, True
        if not self._is_assignable(kind, bound_type):
            return False, True
        # The variable now has to stand for both types, so it gets the more general one.
        general = more_general(kind, bound_type)
        if not self._occurs_in(variable, general):
            self.bound_types[variable] = general
        return True, True

    def _occurs_in(self, variable: Type, kind: Type) -> bool:
        """Return whether a type contains the variable, as list(A) contains A.

        Binding the variable to such a type would make an infinite type.
        """
        while kind in self.bound_types and kind != variable:
            kind = self.bound_types[kind]
        if kind == variable:
            return True
        return any(self._occurs_in(variable, parameter) for parameter in kind.parameters)


def more_general(first: Type, second: Type) -> Type:
    """Return the less specific of two types."""
    return first if _is_less_specific(first, second) else second


def _is_less_specific(first: Type, second: Type) -> bool:
    """Return whether `first` is at least as general as `second`, as list(dyn) is for list(int)."""
    if first.is_variable or is_dynamic(first):
        return True
    if second.is_variable or is_dynamic(second):
        return False
    same_shape = first.name == second.name and len(first.parameters) == len(second.parameters)
    return same_shape and all(
        map(_is_less_specific, first.parameters, second.parameters, strict=False)
    )
