"""Asks a live cluster whether ConfigMaps and Secrets exist, without getting their content.

A running pod keeps what it has read at its start, so only the API server can tell whether its
successor would start too. Each request accepts nothing but a Table, with `includeObject=None`. A
row then has the object's name, type, number of keys and age. A request for the metadata would not
do, because the annotation `kubectl.kubernetes.io/last-applied-configuration` can hold the values.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, Literal

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import ClusterConnection, HttpResponse
from kschedx.input.live.retries import (
    MAX_CUSTOM_TRIES,
    NOT_SERVED,
    ExpiredError,
    RetryingReader,
    UnreadableError,
    read_whole_body,
)
from kschedx.input.live.single_objects import MAX_PARALLEL_REQUESTS, core_kind, path_of
from kschedx.input.live.threads import in_parallel
from kschedx.model.cluster.wording.references import ObjectName

_ONLY_TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"
"""The Accept header. With a second choice, a server without Tables would send the whole object."""
MAX_REQUESTS_BY_NAME: Final = 5
"""The most objects of one kind and namespace that are asked for by name. More take one list."""


class _Row(msgspec.Struct, frozen=True):
    cells: tuple[Any, ...]


class _Table(msgspec.Struct, frozen=True):
    kind: Literal["Table"]
    rows: tuple[_Row, ...] | None


class ConfigFinder:
    """Finds out which ConfigMaps and Secrets exist. It asks about each of them only once."""

    def __init__(self, connect: Callable[[], ClusterConnection]) -> None:
        self._connect = connect
        self._exists: dict[ObjectName, bool] = {}
        self._closed_namespaces: set[str] = set()
        """The namespaces in which a request was forbidden. More would only fill the audit log."""

    def find(self, names: Collection[ObjectName]) -> Mapping[ObjectName, bool]:
        """Return whether each object exists, leaving out those that the user may not read.

        Raises KschedxError if the server keeps failing, since that shows nothing about an object.
        """
        unasked = [
            name
            for name in sorted(names)
            if name not in self._exists and name.namespace not in self._closed_namespaces
        ]
        by_namespace = defaultdict[str, list[ObjectName]](list)
        for name in unasked:
            by_namespace[name.namespace].append(name)
        if by_namespace:
            with closing(self._connect()) as cluster:
                ask = partial(self._ask_in_namespace, _TableReader(cluster))
                in_parallel(ask, list(by_namespace.values()), MAX_PARALLEL_REQUESTS)
        return {name: self._exists[name] for name in names if name in self._exists}

    def _ask_in_namespace(self, reader: _TableReader, names: Sequence[ObjectName]) -> None:
        """Ask about objects of one namespace, one request after another, until one is forbidden.

        The sorted `names` have the ConfigMaps first, which many roles without Secrets may read.
        """
        try:
            for _, of_kind in groupby(names, key=attrgetter("kind")):
                first, *others = of_kind
                # By name first, since a list is forbidden also to those who may only `get`.
                self._exists[first] = reader.exists(first)
                listed = reader.names_beside(first) if len(others) >= MAX_REQUESTS_BY_NAME else None
                for name in others:
                    exists = reader.exists(name) if listed is None else name.name in listed
                    self._exists[name] = exists
        except UnreadableError:
            self._closed_namespaces.add(names[0].namespace)


def secret_types(cluster: ClusterConnection, names: Sequence[ObjectName]) -> dict[ObjectName, str]:
    """Return the type of each Secret that exists and that the user may get."""
    types = in_parallel(_TableReader(cluster).type_of, names, MAX_PARALLEL_REQUESTS)
    return {name: found for name, found in zip(names, types, strict=True) if found}


class _TableReader:
    """Sends the requests. Its methods raise KschedxError if the server keeps failing."""

    def __init__(self, cluster: ClusterConnection) -> None:
        self._display_name = cluster.display_name
        self._reader = RetryingReader(cluster)

    def exists(self, name: ObjectName) -> bool:
        """Return whether an object exists. Raises UnreadableError if the server does not tell."""
        path = path_of(core_kind(name.kind), name.namespace, name.name)
        if path is None:
            return False  # the API server stores no object with such a name
        try:
            self._read_names(path)
        except UnreadableError as error:
            if str(error) == NOT_SERVED:
                return False
            raise
        return True

    def names_beside(self, name: ObjectName) -> Collection[str] | None:
        """List the names of an object's kind in its namespace; None if only `get` is allowed."""
        path = path_of(core_kind(name.kind), name.namespace)
        try:
            return self._read_names(path) if path else None
        except UnreadableError:
            return None

    def type_of(self, name: ObjectName) -> str:
        """Return the type of a Secret; empty if the server does not tell."""
        path = path_of(core_kind(name.kind), name.namespace, name.name)
        try:
            rows = self._read_rows(path) if path else ()
        except UnreadableError, KschedxError:
            return ""
        return "".join(str(cell) for row in rows for cell in row.cells[1:2])

    def _read_names(self, path: str) -> frozenset[str]:
        return frozenset(str(cell) for row in self._read_rows(path) for cell in row.cells[:1])

    def _read_rows(self, path: str) -> Sequence[_Row]:
        def decode(answer: HttpResponse) -> Sequence[_Row]:
            table = msgspec.json.decode(read_whole_body(answer, self._display_name), type=_Table)
            return table.rows or ()

        try:
            return self._reader.get(
                f"{path}?includeObject=None", decode, MAX_CUSTOM_TRIES, _ONLY_TABLE
            )
        except ExpiredError:  # no API server says so of a request without pages
            raise KschedxError("api-failed", f"{self._display_name}: {path} returned 410") from None
