"""Lenient reading of cluster dumps, in which YAML strings may lack their quotes.

An unquoted value in a string field is read as a string. This is needed because some programs omit
quotes that Kubernetes' YAML parser requires. For example, PyYAML writes the label value 455343e38
without quotes, so it looks like a number.
"""

from typing import Any

import msgspec.inspect as types

from kschedx.api.record import Record
from kschedx.snapshot.files.convert import field_types, type_info


class Written(Record):
    """A YAML number or boolean with its original spelling, such as 1.10 or True."""

    text: str
    value: int | float | bool


def usual_text(value: float) -> str:
    """Return the usual YAML spelling of a number or a boolean."""
    return str(value).lower()


def was_stored(value: dict[str, Any]) -> bool:
    """Return whether the object has a uid or resourceVersion, so it came from an API server."""
    metadata = value.get("metadata")
    return isinstance(metadata, dict) and any(map(metadata.get, ("uid", "resourceVersion")))


def as_kubectl_reads(value: Any) -> Any:
    """Resolve YAML scalars as kubectl does: numbers and booleans never become strings."""
    return _resolve(value, None)


def with_texts(value: Any, cls: type) -> Any:
    """Resolve the YAML scalars in `value` according to the field types of `cls`.

    In a string field, an unquoted scalar such as 1.10 keeps its original spelling.
    """
    return _resolve(value, type_info(cls))


def _resolve(value: Any, wanted: types.Type | None) -> Any:
    if isinstance(wanted, types.UnionType):
        options = [own for own in wanted.types if not isinstance(own, types.NoneType)]
        wanted = options[0] if len(options) == 1 else None
    if isinstance(value, dict):
        fields = field_types(wanted.cls) if isinstance(wanted, types.StructType) else {}
        of_all = wanted.value_type if isinstance(wanted, types.DictType) else None
        return {key: _resolve(part, fields.get(key, of_all)) for key, part in value.items()}
    if isinstance(value, list):
        of_all = wanted.item_type if isinstance(wanted, types.VarTupleType) else None
        return [_resolve(part, of_all) for part in value]
    is_text = isinstance(wanted, types.StrType)
    if isinstance(value, Written):
        return value.text if is_text else value.value
    return usual_text(value) if is_text and isinstance(value, int | float) else value
