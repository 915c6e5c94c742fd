"""Asks a live cluster whether ConfigMaps and Secrets exist, and which keys the ConfigMaps have.

A running pod keeps what it has read at its start, so only the API server can tell whether its
successor would start too. Of a ConfigMap, only the keys and the addresses of Services are kept.

A request for Secrets accepts nothing but a Table, with `includeObject=None`. A row then has the
name, type, number of keys and age. A request for the metadata would not do, because the annotation
`kubectl.kubernetes.io/last-applied-configuration` can hold the values.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import closing, suppress
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Any, Final, Literal, NamedTuple

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import text_at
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
from kschedx.model.snapshot.admission.config_addresses import AddressesByKey, addresses_by_key
from kschedx.model.snapshot.admission.requirements import data_keys_in

_ONLY_TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"
"""The Accept header. With a second choice, a server without Tables would send the whole object."""
MAX_REQUESTS_BY_NAME: Final = 5
"""The most objects of one kind and namespace that are asked for by name. More take one list."""


class _Row(msgspec.Struct, frozen=True):
    cells: tuple[Any, ...]


class _Table(msgspec.Struct, frozen=True):
    kind: Literal["Table"]
    rows: tuple[_Row, ...] | None


class _ConfigMaps(msgspec.Struct, frozen=True):
    """One ConfigMap, or a list of them."""

    kind: Literal["ConfigMap", "ConfigMapList"]
    items: tuple[dict[str, Any], ...] | None = None
    metadata: dict[str, Any] = {}
    data: dict[str, str] | None = None
    binary_data: dict[str, str] | None = msgspec.field(name="binaryData", default=None)


class FoundConfig(NamedTuple):
    """What is kept of a ConfigMap or a Secret that exists."""

    type: str = ""
    """The type of a Secret."""
    keys: frozenset[str] | None = None
    """The keys of a ConfigMap; None for a Secret."""
    addresses: AddressesByKey = frozendict()


class ConfigFinder:
    """Finds out which ConfigMaps and Secrets exist. It asks about each of them only once."""

    def __init__(self, connect: Callable[[], ClusterConnection]) -> None:
        self._connect = connect
        self._found: dict[ObjectName, FoundConfig | None] = {}
        """The reply for each object; None if it is gone."""
        self._closed_namespaces: set[str] = set()
        """The namespaces in which a request was forbidden. More would only fill the audit log."""

    def find(self, names: Collection[ObjectName]) -> Mapping[ObjectName, FoundConfig | None]:
        """Return each object, or None if it is gone. Those that may not be read are left out.

        Raises KschedxError if the server keeps failing, since that shows nothing about an object.
        """
        unasked = [
            name
            for name in sorted(names)
            if name not in self._found and name.namespace not in self._closed_namespaces
        ]
        by_namespace = defaultdict[str, list[ObjectName]](list)
        for name in unasked:
            by_namespace[name.namespace].append(name)
        if by_namespace:
            with closing(self._connect()) as cluster:
                ask = partial(self._ask_in_namespace, _Reader(cluster))
                in_parallel(ask, list(by_namespace.values()), MAX_PARALLEL_REQUESTS)
        return {name: self._found[name] for name in names if name in self._found}

    def types_of(self, secrets: Collection[ObjectName]) -> Mapping[ObjectName, str]:
        """Return the type of each Secret for which the server tells it."""
        with suppress(KschedxError):
            self.find(secrets)
        return {
            name: found.type for name in secrets if (found := self._found.get(name)) and found.type
        }

    def _ask_in_namespace(self, reader: _Reader, names: Sequence[ObjectName]) -> None:
        """Ask about objects of one namespace, one request after another, until one is forbidden.

        The sorted `names` have the ConfigMaps first, which many roles without Secrets may read.
        """
        try:
            for _, of_kind in groupby(names, key=attrgetter("kind")):
                first, *others = of_kind
                # By name first, since a list is forbidden also to those who may only `get`.
                self._found[first] = reader.get(first)
                listed = reader.list_beside(first) if len(others) >= MAX_REQUESTS_BY_NAME else None
                for name in others:
                    found = reader.get(name) if listed is None else listed.get(name.name)
                    self._found[name] = found
        except UnreadableError:
            self._closed_namespaces.add(names[0].namespace)


class _Reader:
    """Sends the requests. Its methods raise KschedxError if the server keeps failing."""

    def __init__(self, cluster: ClusterConnection) -> None:
        self._display_name = cluster.display_name
        self._reader = RetryingReader(cluster)

    def get(self, name: ObjectName) -> FoundConfig | None:
        """Return None if an object is gone. Raises UnreadableError if the server does not tell."""
        path = path_of(core_kind(name.kind), name.namespace, name.name)
        if path is None:
            return None  # the API server stores no object with such a name
        try:
            return self._read(name.kind, path).get(name.name, FoundConfig())
        except UnreadableError as error:
            if str(error) == NOT_SERVED:
                return None
            raise

    def list_beside(self, name: ObjectName) -> Mapping[str, FoundConfig] | None:
        """List the objects of a kind in a namespace, by name; None if only `get` is allowed."""
        path = path_of(core_kind(name.kind), name.namespace)
        try:
            return self._read(name.kind, path) if path else None
        except UnreadableError:
            return None

    def _read(self, kind: str, path: str) -> dict[str, FoundConfig]:
        def decode(answer: HttpResponse) -> dict[str, FoundConfig]:
            body = read_whole_body(answer, self._display_name)
            return _secrets_in(body) if kind == "Secret" else _config_maps_in(body)

        try:
            if kind == "Secret":
                return self._reader.get(
                    f"{path}?includeObject=None", decode, MAX_CUSTOM_TRIES, _ONLY_TABLE
                )
            return self._reader.get(path, decode, MAX_CUSTOM_TRIES)
        except ExpiredError:  # no API server says so of a request without pages
            raise KschedxError("api-failed", f"{self._display_name}: {path} returned 410") from None


def _secrets_in(body: bytes) -> dict[str, FoundConfig]:
    rows = (row.cells for row in msgspec.json.decode(body, type=_Table).rows or () if row.cells)
    return {str(cells[0]): FoundConfig("".join(map(str, cells[1:2]))) for cells in rows}


def _config_maps_in(body: bytes) -> dict[str, FoundConfig]:
    reply = msgspec.json.decode(body, type=_ConfigMaps)
    documents = [msgspec.to_builtins(reply)] if reply.kind == "ConfigMap" else reply.items or ()
    return {
        text_at(each, "metadata.name"): FoundConfig(
            "", frozenset(data_keys_in(each)), addresses_by_key(each)
        )
        for each in documents
    }
