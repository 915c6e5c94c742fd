"""A columnar format for many objects of one kind, which stores equal values only once.

In a snapshot file of a large cluster, all pods are one `PodTable` and all nodes one `NodeTable`,
because ordinary objects repeat most of their text. A table is a tree of columns that follows the
fields of the API type, with one row for each object. For example, the namespaces shop, shop, db and
shop of four pods are the column `{"values": ["shop", "db"], "picks": [0, 0, 1, 0]}`. Throughout,
`cls` is the Python type of a column's values.

docs/decisions/0008-large-snapshots-have-tables.md describes the format.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from functools import cache
from itertools import chain, islice, repeat
from operator import attrgetter, mul
from typing import Annotated, Any, Final, get_args, get_origin

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.words import printable
from kschedx.input.files.limits import BYTES_PER_VALUE, ByteBudget
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.struct import Struct
from kschedx.model.snapshot.kinds import BY_TYPE, Kind

API_VERSION: Final = "kschedx.io/v1"
KINDS: Final = frozendict() | {"PodTable": BY_TYPE[Pod], "NodeTable": BY_TYPE[Node]}
"""Maps the name of each table kind, such as "PodTable", to the Kind of its objects."""

_Numbers = list[Annotated[int, msgspec.Meta(ge=0, lt=1 << 31)]]
_Uses = list[int] | None
"""For each row of a column, the number of times that it occurs in the decoded objects.

A row occurs several times if a column above it has `picks`. None means that each row occurs once.
"""
_OBJECT_BYTES: Final = 512
"""Fixed number of bytes that is charged to the size limit for each pod or node.

The size of its values is charged on top of this.
"""
_NO_VALUES: Final = msgspec.Raw(b"[]")
_encode: Final = msgspec.json.Encoder().encode
_fields: Final = cache(msgspec.structs.fields)


class _Column(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """A column in the compact table format of snapshots.

    It has one of three forms. Plain values are in `values`. Objects are split into `fields`. Lists
    are stored as `lengths` and `items`.
    """

    values: msgspec.Raw = _NO_VALUES
    fields: dict[str, _Column] = {}
    """In a column of objects, one sub-column for each field that any of the objects sets."""
    lengths: _Numbers = []
    items: _Column | None = None
    """In a column of lists, the concatenated items of all lists.

    `lengths` has each list's length.
    """
    picks: _Numbers | None = None
    """For each row, the index of its value among the column's distinct values.

    None if the column stores a separate value for every row.
    """


class _Table(msgspec.Struct, rename="camel"):
    api_version: str
    objects: _Column


def encode_table(kind: Kind, objects: Iterable[Object]) -> bytes:
    """Encode all objects of one kind in kschedx's compact format for large snapshots.

    The result is a single JSON object, which takes their place in the snapshot's `items`.
    """
    head = {"apiVersion": API_VERSION, "kind": f"{kind.name}Table"}
    column = _encode_by_type(list(objects), kind.type)
    return _encode({**head, "metadata": {"name": kind.plural}, "objects": column})


def _encode_column(values: Sequence[Any], cls: Any) -> _Column:
    """Return the column for `values`, with `picks` if at least half of the values are repeats."""
    # Values are compared by their JSON, because some of them, such as dicts, cannot be hashed.
    texts = list(map(_encode, values))
    distinct = dict(zip(texts, values, strict=True))
    if 2 * len(distinct) > len(values):
        return _encode_by_type(values, cls)
    column = _encode_by_type(list(distinct.values()), cls)
    index_by_text = {text: index for index, text in enumerate(distinct)}
    column.picks = [index_by_text[text] for text in texts]
    return column


def _encode_by_type(values: Sequence[Any], cls: Any) -> _Column:
    """Return a column without `picks`, splitting objects by field and lists into their items."""
    if _is_object(cls):
        fields = {}
        for field in _fields(cls):
            field_values = list(map(attrgetter(field.name), values))
            default = getattr(cls(), field.name)
            is_ever_set = field_values.count(default) < len(field_values)
            if is_ever_set:
                fields[field.encode_name] = _encode_column(field_values, field.type)
        if fields:
            return _Column(fields=fields)
    elif get_origin(cls) is tuple:
        items = _encode_column(list(chain.from_iterable(values)), get_args(cls)[0])
        return _Column(lengths=list(map(len, values)), items=items)
    return _Column(msgspec.Raw(_encode(values)))


def _is_object(cls: Any) -> bool:
    return isinstance(cls, type) and issubclass(cls, Struct)


def decode_table(
    kind: Kind, table: msgspec.Raw | dict[str, Any], limit: ByteBudget, file: str
) -> list[Object]:
    """Decode a table into objects. Raises KschedxError if it is invalid or exceeds the limit."""
    try:
        text = _encode(table) if isinstance(table, dict) else table
        decoded = msgspec.json.decode(text, type=_Table)
        if decoded.api_version != API_VERSION:
            raise ValueError(f"this version of kschedx reads only {API_VERSION}")
        if not decoded.objects.fields or decoded.objects.picks is not None:
            raise ValueError("its objects need fields, and cannot have picks")
        # Each row takes at least one byte, so a valid column has at most len(text) rows.
        reader = _Reader(limit, file, max_rows=len(text))
        return reader.rows(decoded.objects, kind.type, uses=None)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise KschedxError(
            "invalid-table",
            printable(f"{file}: the table of {kind.plural} is invalid: {str(error)[:200]}"),
            hint="take the snapshot again; kschedx snapshot --plain writes one that you can edit",
        ) from error


class _Reader:
    """Decodes the columns of a table within a size limit.

    A value counts towards the limit each time it is used, because a small table can expand to huge
    objects.
    """

    def __init__(self, limit: ByteBudget, file: str, max_rows: int) -> None:
        self._max_rows = max_rows
        self._limit = limit
        self._file = file

    def rows(self, column: _Column, cls: Any, uses: _Uses) -> list[Any]:
        """Decode a column into one value per row. Raises ValueError if the column is invalid."""
        picks = column.picks
        if picks is None:
            return self._decode_values(column, cls, uses)
        if picks and not any(picks):  # A shortcut: in most columns, all rows pick the value 0.
            if uses is not None:
                _require_same_length(picks, uses)
            total_uses = sum(uses) if uses else len(picks)
            return self._decode_values(column, cls, [total_uses]) * len(picks)

        # A distinct value is used as often as all the rows that pick it together.
        if uses is None:
            uses_by_pick = Counter(picks)
        else:
            _require_same_length(picks, uses)
            uses_by_pick = Counter()
            for pick, times in zip(picks, uses, strict=True):
                uses_by_pick[pick] += times
        # The picks must be the numbers from 0 up, without a gap.
        if max(uses_by_pick, default=-1) >= len(uses_by_pick):
            raise ValueError("picks do not match the values")
        value_uses = [uses_by_pick[pick] for pick in range(len(uses_by_pick))]
        values = self._decode_values(column, cls, value_uses)
        return [values[pick] for pick in picks]

    def _decode_values(self, column: _Column, cls: Any, uses: _Uses) -> list[Any]:
        """Decode the values that a column stores, without applying its `picks`."""
        if column.fields and _is_object(cls):
            return self._decode_objects(column, cls, uses)
        if column.items is not None and get_origin(cls) is tuple:
            return self._decode_lists(column.lengths, column.items, get_args(cls)[0], uses)
        if column.fields or column.items is not None:
            raise ValueError("a column has the wrong type")
        size = len(column.values)
        if uses is not None:
            texts = msgspec.json.decode(column.values, type=list[msgspec.Raw])
            _require_same_length(texts, uses)
            size = sum(map(mul, map(len, texts), uses, strict=False))
        self._limit.charge_bytes(size, self._file)
        return msgspec.json.decode(column.values, type=list[cls])

    def _decode_lists(
        self, lengths: list[int], column: _Column, cls: Any, uses: _Uses
    ) -> list[Any]:
        """Decode `column`, the items of all lists, and cut it into tuples of these lengths."""
        if sum(lengths) > self._max_rows:
            raise ValueError("lengths do not match the items")
        weighted_lengths = lengths if uses is None else map(mul, lengths, uses, strict=False)
        self._limit.charge_bytes(BYTES_PER_VALUE * sum(weighted_lengths), self._file)
        item_uses: _Uses = None
        if uses is not None:
            _require_same_length(lengths, uses)
            # Each item is used as often as its list.
            item_uses = list(chain.from_iterable(map(repeat, uses, lengths, strict=False)))
        items = self.rows(column, cls, item_uses)
        if len(items) != sum(lengths):
            raise ValueError("lengths do not match the items")
        # For each length, take that many items from one shared iterator.
        remaining = iter(items)
        return list(map(tuple, map(islice, repeat(remaining), lengths)))

    def _decode_objects(self, column: _Column, cls: Any, uses: _Uses) -> list[Any]:
        """Decode a column of objects, ignoring unknown fields."""
        rows_by_field = {
            field.name: self.rows(column.fields[field.encode_name], field.type, uses)
            for field in _fields(cls)
            if field.encode_name in column.fields
        }
        if not rows_by_field:
            raise ValueError("a column has only unknown fields")
        count = _require_same_length(*rows_by_field.values())
        names = cls.__struct_fields__
        defaults = cls()
        self._limit.charge_bytes(BYTES_PER_VALUE * len(names) * count, self._file)
        columns = [
            rows_by_field.get(name) or repeat(getattr(defaults, name), count) for name in names
        ]
        if issubclass(cls, Object):  # Pod and Node take only keyword arguments.
            self._limit.charge_bytes(_OBJECT_BYTES * count, self._file)
            return [
                cls(metadata=metadata, spec=spec, status=status)
                for metadata, spec, status in zip(*columns, strict=True)
            ]
        return list(map(cls, *columns, strict=False))


def _require_same_length(first: Sequence[Any], *others: Sequence[Any]) -> int:
    """Return the length that all the sequences have. Raises ValueError if they differ."""
    if any(len(other) != len(first) for other in others):
        raise ValueError("columns differ in length")
    return len(first)
