"""`LiveApi`: asks a live cluster for its kinds, for their schemas, and for objects of any kind.

Every user may read discovery and /openapi/v3. Each request is sent only when an answer needs it,
and at most once. What the server does not tell stays unknown.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import closing
from functools import partial
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import urlencode

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import mappings_in_list, text_at, value_at
from kschedx.base.record import replace
from kschedx.input.live.client import ClusterConnection, HttpResponse
from kschedx.input.live.discovery import Discovery
from kschedx.input.live.lister import MAX_SELECTED_ITEMS, PAGE_ITEMS
from kschedx.input.live.retries import (
    FORBIDDEN,
    MAX_CUSTOM_TRIES,
    ExpiredError,
    RetryingReader,
    UnreadableError,
    read_whole_body,
)
from kschedx.input.live.single_objects import MAX_PARALLEL_REQUESTS, get, path_of, version_path
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.reply import Reply
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.coverage import ABSENT, Found, Gap, Unknown
from kschedx.model.snapshot.served_api import (
    ServedApi,
    ServedKind,
    ServedList,
    ServedObject,
    needs_definition,
)

_OPEN_API: Final = "/openapi/v3"
_MAX_OBJECTS: Final = 500
"""The most objects that are fetched at once. Further ones stay unknown."""


class LiveApi(ServedApi):
    """The API of a live cluster, whose `discovery` has been read."""

    is_live = True

    def __init__(self, connect: Callable[[], ClusterConnection], discovery: Discovery) -> None:
        self._connect = connect
        self._discovered = discovery.kinds_by_version()
        self._replies: dict[str, Reply] = {}
        """The reply to each GET so far, by its path."""
        self._lists: dict[ServedList, Sequence[Value] | Unknown] = {}

    @property
    def api_versions(self) -> Sequence[str]:
        return list(self._discovered)

    def kinds_in(self, api_version: str) -> Mapping[str, ServedKind] | None:
        kinds = self._discovered.get(api_version, {})
        if kinds is not None:
            return kinds
        (reply,) = self._get([version_path(api_version)])
        return _kinds_in_resource_list(api_version, reply.value) if reply.succeeds else None

    def kinds_named(self, word: str) -> Iterator[ServedKind]:
        if "." not in word:  # any group may have it
            self._discover(self.api_versions)
        return super().kinds_named(word)

    def custom_kinds(self) -> Iterator[ServedKind]:
        self._discover(list(filter(needs_definition, self.api_versions)))
        return super().custom_kinds()

    def _discover(self, api_versions: Sequence[str]) -> None:
        self._get([version_path(each) for each in api_versions if self._discovered[each] is None])

    def schema_of(self, kind: ServedKind) -> Value | None:
        (reply,) = self._get([_schemas_path(kind.api_version)])
        schemas = value_at(reply.value, "components.schemas")
        for schema in schemas.values() if isinstance(schemas, dict) else ():
            stated = mappings_in_list(value_at(schema, ("x-kubernetes-group-version-kind",)))
            if any(
                (each.get("group"), each.get("kind")) == (kind.group, kind.kind) for each in stated
            ):
                return schema if _is_of_definition(schema) else None
        return None

    def fetch_schemas(self, api_versions: Sequence[str]) -> None:
        served = [version for version in api_versions if version in self._discovered]
        undiscovered = (version for version in served if self._discovered[version] is None)
        custom = filter(needs_definition, served)
        self._get([*map(version_path, undiscovered), *map(_schemas_path, custom)])

    def fetch(self, addresses: Sequence[ServedObject]) -> Sequence[Found[Value]]:
        paths = [path_of(*address) for address in addresses[:_MAX_OBJECTS]]
        replies = self._get(paths) + [Reply(0)] * (len(addresses) - len(paths))
        return [_found(kind, reply) for (kind, _, _), reply in zip(addresses, replies, strict=True)]

    def list_objects(self, lists: Sequence[ServedList]) -> Sequence[Sequence[Value] | Unknown]:
        if new := [each for each in dict.fromkeys(lists) if each not in self._lists]:
            with closing(self._connect()) as cluster:
                found = in_parallel(partial(_try_list, cluster), new, MAX_PARALLEL_REQUESTS)
            self._lists.update(zip(new, found, strict=True))
        return [self._lists[each] for each in lists]

    def _get(self, paths: Sequence[str | None]) -> list[Reply]:
        """Return the reply for each path, with the status 0 if there is none."""
        if new := [path for path in dict.fromkeys(paths) if path and path not in self._replies]:
            with closing(self._connect()) as cluster:
                replies = in_parallel(partial(_try_get, cluster), new, MAX_PARALLEL_REQUESTS)
            self._replies.update(zip(new, replies, strict=True))
        return [self._replies[path] if path else Reply(0) for path in paths]


def _read_json(cluster: ClusterConnection, path: str) -> Value:
    def decode(answer: HttpResponse) -> Value:
        return msgspec.json.decode(read_whole_body(answer, cluster.display_name), type=dict)

    return RetryingReader(cluster).get(path, decode, MAX_CUSTOM_TRIES)


def _try_list(cluster: ClusterConnection, wanted: ServedList) -> Sequence[Value] | Unknown:
    kind, namespace = wanted
    path = path_of(replace(kind, is_namespaced=bool(namespace)), namespace)
    type_meta = {"apiVersion": kind.api_version, "kind": kind.kind}
    objects: list[Value] = []
    query: dict[str, str | int] = {"limit": PAGE_ITEMS}
    try:
        for _ in range(MAX_SELECTED_ITEMS // PAGE_ITEMS if path else 0):
            page = _read_json(cluster, f"{path}?{urlencode(query)}")
            if not isinstance(page.get("items", ""), list | None):
                break
            objects += (type_meta | item for item in mappings_in_list(page["items"]))
            query["continue"] = text_at(page, "metadata.continue")
            if not query["continue"]:
                return objects
    except UnreadableError as error:
        return Unknown(kind.kind, Gap.UNREADABLE) if str(error) == FORBIDDEN else ()
    except KschedxError, ExpiredError:
        pass
    return Unknown(kind.kind, Gap.FAILED)


def _try_get(cluster: ClusterConnection, path: str) -> Reply:
    try:
        if path.startswith(_OPEN_API):  # this is no object of the API
            return Reply(HTTPStatus.OK, value=_read_json(cluster, path))
        return get(cluster, path)
    except KschedxError, UnreadableError, ExpiredError:
        return Reply(0)


def _found(kind: ServedKind, reply: Reply) -> Found[Value]:
    if reply.succeeds and reply.value.get("kind") == kind.kind:
        return dict(reply.value)
    if reply.status == HTTPStatus.NOT_FOUND:
        return ABSENT
    return Unknown(kind.kind, Gap.UNREADABLE if reply.is_forbidden else Gap.NOT_REQUESTED)


def _schemas_path(api_version: str) -> str | None:
    path = version_path(api_version)
    return path and f"{_OPEN_API}{path}"


def _is_of_definition(schema: Value) -> bool:
    """Return whether a schema is a definition's own. That of an aggregated API refers to others."""
    properties = value_at(schema, "properties")
    fields = properties.items() if isinstance(properties, dict) else ()
    return not any(
        "$ref" in part or value_at(part, ("allOf", 0, "$ref"))
        for name, part in fields
        if name != "metadata"
    )


def _kinds_in_resource_list(api_version: str, resource_list: Any) -> dict[str, ServedKind]:
    """Read the discovery of one API version, as a server before 1.27 has it."""
    resources = {
        text_at(each, "name"): each for each in mappings_in_list(resource_list.get("resources"))
    }
    return {
        text_at(resource, "kind"): ServedKind(
            api_version,
            text_at(resource, "kind"),
            plural,
            bool(resource.get("namespaced")),
            tuple(
                filter(None, (resource.get("singularName"), *(resource.get("shortNames") or ())))
            ),
            f"{plural}/status" in resources,
        )
        for plural, resource in resources.items()
        if "/" not in plural
    }
