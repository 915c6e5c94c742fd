"""Conversion of decoded JSON or YAML to API objects, as leniently as an API server.

kschedx's API types are msgspec structs, and msgspec is stricter than Kubernetes: it refuses
`replicas: null`, for example. So a value that msgspec refuses is checked again field by field,
which repairs what Kubernetes accepts and gives a clear error for the rest. The second half of the
file decides whether an unquoted YAML scalar such as 1.10 is a number or a string.

Upstream: encoding/json. A null leaves a field unset; in a list or map it is the zero value. yes,
no, on and off are booleans in YAML 1.1, which sigs.k8s.io/yaml reads.
"""

from collections.abc import Mapping
from functools import cache
from typing import Any, Final

import msgspec
import msgspec.inspect as types

from kschedx.base.nested_values import split_pointer
from kschedx.base.record import Record
from kschedx.model.api.facts import FACTS_KEY
from kschedx.model.api.numbers import MAX_INT32
from kschedx.model.api.quantity import bare_suffix_as_zero, is_quantity
from kschedx.model.api.struct import Struct

BOOLEAN_WORDS: Final = frozendict() | {
    **dict.fromkeys(("y", "Y", "yes", "Yes", "YES", "on", "On", "ON"), True),
    **dict.fromkeys(("n", "N", "no", "No", "NO", "off", "Off", "OFF"), False),
}
"""The words that YAML 1.1 reads as booleans, besides true and false."""


class LongNumber(Record):
    """A JSON number that is too long or too large to parse. It is valid only as a quantity."""

    text: str


_JSON_TYPES: Final[Mapping[type[types.Type], tuple[str, tuple[type, ...]]]] = frozendict() | {
    types.StrType: ("a string", (str,)),
    types.IntType: ("an integer", (int,)),
    types.BoolType: ("a boolean", (bool,)),
    types.VarTupleType: ("a list", (list,)),
    types.DictType: ("an object", (dict,)),
    types.StructType: ("an object", (dict,)),
}
"""For each field type, its description in error messages and the Python types it accepts."""
_TYPE_DESCRIPTIONS: Final = frozendict() | {
    str: "a string",
    int: "a number",
    float: "a number",
    bool: "a boolean",
    list: "a list",
    dict: "an object",
    LongNumber: "a number with too many digits",
}
"""For each Python type, how an error message describes a value of that type."""


class WrongTypeError(ValueError):
    """Error for a value of the wrong type. The message names the field and the problem."""

    def __init__(
        self, problem: str, path: str = "", code: str = "wrong-type", hint: str | None = None
    ) -> None:
        super().__init__(f"{path.removeprefix('.')}: {problem}" if path else problem)
        self.path = path
        self.code = code
        self.hint = hint


def convert[T: Struct](value: Any, cls: type[T]) -> T:
    """Convert plain values to `cls`. Raises WrongTypeError for the first value of a wrong type."""
    try:
        return msgspec.convert(value, cls)
    except msgspec.ValidationError:
        pass  # Try again with the slower, lenient rules.
    coerced = _coerce(value, type_info(cls), path="")
    try:
        return msgspec.convert(coerced, cls)
    except msgspec.ValidationError as error:
        raise WrongTypeError(str(error)) from error


@cache
def type_info(cls: Any) -> types.Type:
    """Return msgspec's description of a type, cached."""
    return types.type_info(cls)


@cache
def field_types(cls: Any) -> Mapping[str, types.Type]:
    """Return the types of a struct's fields, by their names in JSON. Facts are no field."""
    info = type_info(cls)
    assert isinstance(info, types.StructType)
    return {
        field.encode_name: field.type for field in info.fields if field.encode_name != FACTS_KEY
    }


def type_has_field(cls: Any, pointer: str) -> bool:
    """Return whether an API type has the field at a JSON pointer, such as "/spec/replicas"."""
    info = type_info(cls)
    for key in split_pointer(pointer):
        if isinstance(info, types.UnionType):
            info = info.types[0]
        if isinstance(info, types.StructType):
            if key not in field_types(info.cls):
                return False
            info = field_types(info.cls)[key]
        elif isinstance(info, types.VarTupleType | types.DictType):
            info = info.item_type if isinstance(info, types.VarTupleType) else info.value_type
    return True


def _coerce(value: Any, wanted: types.Type, path: str) -> Any:
    """Check a value against the type `wanted`, and convert it where needed.

    A null becomes the type's zero value, such as 0 or "". In a boolean field, "yes" and "no" become
    booleans. Raises WrongTypeError, which names `path`, the position of the value in its object.
    """
    if isinstance(wanted, types.UnionType):
        return _coerce_union(value, wanted, path)
    if isinstance(wanted, types.AnyType):
        return value
    if value is None:
        return _zero_value(wanted)
    if isinstance(wanted, types.BoolType) and isinstance(value, str):
        value = BOOLEAN_WORDS.get(value, value)
    expected, accepted = _JSON_TYPES[type(wanted)]
    if type(value) not in accepted:
        lacks_quotes = str in accepted and isinstance(value, int | float)
        raise _wrong_type_error(path, expected, value, "put it in quotes" if lacks_quotes else None)
    if isinstance(wanted, types.IntType) and not _in_range(value, wanted):
        bits = 32 if wanted.le == MAX_INT32 else 64
        raise WrongTypeError(f"{str(value)[:60]} does not fit into {bits} bits", path)
    if isinstance(wanted, types.StructType):
        fields = field_types(wanted.cls)
        return {
            key: _coerce(part, fields[key], f"{path}.{key}")
            for key, part in value.items()
            if part is not None and key in fields
        }
    if isinstance(wanted, types.VarTupleType):
        return [_coerce(part, wanted.item_type, f"{path}[{n}]") for n, part in enumerate(value)]
    if isinstance(wanted, types.DictType):
        return {
            key: _coerce(part, wanted.value_type, _append_key(path, key))
            for key, part in value.items()
        }
    return value


def _coerce_union(value: Any, wanted: types.UnionType, path: str) -> Any:
    """Check a value against a union type: an optional field, a quantity or an IntOrString."""
    options = [option for option in wanted.types if not isinstance(option, types.NoneType)]
    if value is None:
        return None if wanted.includes_none else 0
    if len(options) == 1:
        return _coerce(value, options[0], path)
    # Of these unions, only a quantity may be a float.
    if any(isinstance(option, types.FloatType) for option in options):
        return _coerce_quantity(value, path)
    if type(value) not in (int, str):
        raise _wrong_type_error(path, "an integer or a string", value)
    if isinstance(value, int):
        int_type = next(option for option in options if isinstance(option, types.IntType))
        return _coerce(value, int_type, path)
    return value


def _coerce_quantity(value: Any, path: str) -> Any:
    if isinstance(value, LongNumber):
        value = value.text
    if type(value) not in (int, str, float):
        raise _wrong_type_error(path, "a number or a string", value)
    value = bare_suffix_as_zero(value)
    if not is_quantity(value):
        hint = "a quantity looks like 500m, 2 or 1.5Gi"
        if "{{" in f"{path} {value[:60]}":  # a placeholder of a template, in a key or the value
            hint = "render the template first, for example with helm template"
        raise WrongTypeError(f"{value[:60]!r} is not a quantity", path, "not-a-quantity", hint)
    return value


def _in_range(value: int, wanted: types.IntType) -> bool:
    return (wanted.ge is None or value >= wanted.ge) and (wanted.le is None or value <= wanted.le)


def _zero_value(wanted: types.Type) -> Any:
    """Return Go's zero value for a type, such as "" for a string."""
    if isinstance(wanted, types.StructType | types.DictType):
        return {}
    if isinstance(wanted, types.VarTupleType):
        return []
    return {types.StrType: "", types.BoolType: False}.get(type(wanted), 0)


def _append_key(path: str, key: str) -> str:
    """Append a map's key to a path. A key with dots, such as a label's, goes in brackets."""
    return f"{path}[{key}]" if "." in key else f"{path}.{key}"


def _wrong_type_error(
    path: str, expected: str, value: Any, hint: str | None = None
) -> WrongTypeError:
    return WrongTypeError(
        f"expected {expected}, found {_TYPE_DESCRIPTIONS[type(value)]}", path, hint=hint
    )


class WrittenScalar(Record):
    """An unquoted YAML number or boolean with an unusual spelling, such as 1.10 or True.

    It keeps both forms until the type of its field shows whether the text or the value is meant.
    """

    text: str
    value: int | float | bool


def usual_spelling(value: float) -> str:
    """Return the usual YAML spelling of a number or a boolean."""
    return str(value).lower()


def was_stored(value: dict[str, Any]) -> bool:
    """Return whether the object has a uid or resourceVersion, so it came from an API server."""
    metadata = value.get("metadata")
    return isinstance(metadata, dict) and any(map(metadata.get, ("uid", "resourceVersion")))


def as_kubectl_reads(value: Any) -> Any:
    """Replace each `WrittenScalar` with its value. For kubectl, such a scalar is never a string."""
    return _resolve_scalars(value, wanted=None)


def keep_string_spellings(value: Any, cls: type) -> Any:
    """Resolve the YAML scalars in `value` according to the field types of `cls`.

    In a string field, an unquoted scalar such as 1.10 keeps its original spelling. Cluster dumps
    need this: PyYAML, for example, writes the label value 455343e38 without quotes.
    """
    return _resolve_scalars(value, type_info(cls))


def _resolve_scalars(value: Any, wanted: types.Type | None) -> Any:
    """Return `value` without `WrittenScalar` objects. `wanted` is its type, or None if unknown."""
    if isinstance(wanted, types.UnionType):
        options = [member for member in wanted.types if not isinstance(member, types.NoneType)]
        wanted = options[0] if len(options) == 1 else None
    if isinstance(value, dict):
        fields = field_types(wanted.cls) if isinstance(wanted, types.StructType) else {}
        value_type = wanted.value_type if isinstance(wanted, types.DictType) else None
        return {
            key: _resolve_scalars(part, fields.get(key, value_type)) for key, part in value.items()
        }
    if isinstance(value, list):
        item_type = wanted.item_type if isinstance(wanted, types.VarTupleType) else None
        return [_resolve_scalars(part, item_type) for part in value]
    wants_string = isinstance(wanted, types.StrType)
    if isinstance(value, WrittenScalar):
        return value.text if wants_string else value.value
    return usual_spelling(value) if wants_string and isinstance(value, int | float) else value
