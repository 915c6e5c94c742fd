"""`ServedApi`: the kinds that a cluster serves, with the schemas of its custom kinds.

A live cluster is asked for them, and a snapshot file has them as items of the kind `ServedKinds`.
Both also list objects of the kinds without a type, of which a file has only the references.
Any other input tells nothing, and has `UNKNOWN_API`.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from typing import Any, Final

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import mappings_in_list
from kschedx.base.record import Record, replace
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.coverage import Found, Gap, Unknown
lazy from kschedx.model.api.served_kinds import is_stable, served_kinds

SAVED_KIND: Final = "ServedKinds"
"""The kind of the items in which a snapshot file has the kinds of one API version."""


class ServedKind(Record):
    """A kind in one API version."""

    api_version: str
    kind: str
    plural: str
    is_namespaced: bool
    other_names: tuple[str, ...] = ()
    """The singular and the short names that kubectl takes."""
    has_status_subresource: bool = True
    """Whether a write of the object leaves its status as it is."""

    @property
    def group(self) -> str:
        return self.api_version.rpartition("/")[0]

    def is_named(self, word: str) -> bool:
        """Return whether kubectl knows the kind by a word without a group, in lower case."""
        return word in (self.plural, self.kind.lower(), *self.other_names)


@cache
def built_in_kind(api_version: str, kind: str) -> ServedKind | None:
    """Return one of Kubernetes' own kinds; None if no supported release has it in this version."""
    is_namespaced = served_kinds().get((api_version, kind))
    if is_namespaced is None:
        return None
    name = kind.lower()
    plural = f"{name}es" if name.endswith("s") else f"{name}s"
    if name.endswith("y"):
        plural = f"{name[:-1]}ies"
    return ServedKind(api_version, kind, name if kind == "Endpoints" else plural, is_namespaced)


@cache
def _built_in_groups() -> frozenset[str]:
    return frozenset({"extensions", *(version.rpartition("/")[0] for version, _ in served_kinds())})


def needs_definition(api_version: str) -> bool:
    """Return whether the kinds of an API version exist only if something has installed them."""
    group = api_version.rpartition("/")[0]
    return "." in group and group not in _built_in_groups()


ServedObject = tuple[ServedKind, str, str]
"""The kind, the namespace and the name of one object."""
ServedList = tuple[ServedKind, str]
"""A kind, and the namespace in which it is listed; "" for all."""


class ServedApi:
    """What an input tells of a cluster's API. This base class knows nothing."""

    is_live = False
    """Whether there is a cluster to `fetch` objects from."""

    @property
    def api_versions(self) -> Sequence[str] | None:
        """The served API versions outside the core group, preferred ones first; None if unknown."""
        return None

    def kinds_in(self, api_version: str) -> Mapping[str, ServedKind] | None:
        """Return the kinds of an API version by name: none if it is not served, None if unknown."""
        return None

    def schema_of(self, kind: ServedKind) -> Value | None:
        """Return the OpenAPI schema of a custom kind; None if it is not known."""
        return None

    def fetch(self, addresses: Sequence[ServedObject]) -> Sequence[Found[Value]]:
        """Get single objects from a live cluster."""
        raise NotImplementedError

    def list_objects(self, lists: Sequence[ServedList]) -> Sequence[Sequence[Value] | Unknown]:
        """Return the objects of each list, or why they are not known."""
        return [Unknown(kind.kind, Gap.NOT_REQUESTED) for kind, _ in lists]

    def custom_kinds(self) -> Iterator[ServedKind]:
        """Yield each kind that is not Kubernetes' own, in its preferred version."""
        seen: set[tuple[str, str]] = set()
        for api_version in filter(needs_definition, self.api_versions or ()):
            for kind in (self.kinds_in(api_version) or {}).values():
                if (kind.group, kind.kind) not in seen:
                    seen.add((kind.group, kind.kind))
                    yield kind

    def fetch_schemas(self, api_versions: Sequence[str]) -> None:
        """Get from a live cluster, all at once, what `kinds_in` and `schema_of` will need."""

    def kinds_named(self, word: str) -> Iterator[ServedKind]:
        """Yield what kubectl finds for a word such as "cert" or "kafkas.kafka", the best first."""
        name, _, qualifier = word.lower().partition(".")
        for api_version in self.api_versions or ():
            group, _, version = api_version.partition("/")
            if qualifier == f"{version}.{group}" or group.startswith(qualifier):
                kinds = (self.kinds_in(api_version) or {}).values()
                yield from (kind for kind in kinds if kind.is_named(name))


UNKNOWN_API: Final = ServedApi()


class _SavedKind(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    kind: str
    plural: str
    namespaced: bool
    other_names: tuple[str, ...] = ()
    status_subresource: bool = True
    schema: msgspec.Raw = msgspec.Raw(b"null")


class _SavedVersion(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    api_version: str
    kind: str
    group_version: str
    kinds: tuple[_SavedKind, ...] | None
    """None if the server did not tell, as for an aggregated API that is down."""
    lists: dict[str, msgspec.Raw] = {}
    """The objects of each list by its `_list_key`, or null if the list is forbidden."""


def _list_key(kind: ServedKind, namespace: str) -> str:
    return "/".join(filter(None, (f"{kind.plural}.{kind.group}", namespace)))


class SavedApi(ServedApi):
    """The API as a snapshot file has it. A schema is decoded only if its kind is written."""

    def __init__(self) -> None:
        self._kinds: dict[str, tuple[_SavedKind, ...] | None] = {}
        self._schemas: dict[ServedKind, Any] = {}
        self._lists: dict[str, msgspec.Raw] = {}

    def add(self, item: msgspec.Raw | Value, file: str) -> None:
        """Add an item of the kind `SAVED_KIND` from a file. Raises KschedxError."""
        text = msgspec.json.encode(item) if isinstance(item, dict) else bytes(item)
        try:
            saved = msgspec.json.decode(text, type=_SavedVersion)
        except msgspec.DecodeError as error:
            problem = f"{file}: an item of the kind {SAVED_KIND} is damaged"
            raise KschedxError("wrong-type", problem, hint="take the snapshot again") from error
        self._kinds[saved.group_version] = saved.kinds
        self._lists |= saved.lists

    @property
    def api_versions(self) -> Sequence[str]:
        return list(self._kinds)

    def kinds_in(self, api_version: str) -> Mapping[str, ServedKind] | None:
        kinds = self._kinds.get(api_version, ())
        if kinds is None:
            return None
        return {
            each.kind: ServedKind(
                api_version,
                each.kind,
                each.plural,
                each.namespaced,
                each.other_names,
                each.status_subresource,
            )
            for each in kinds
        }

    def schema_of(self, kind: ServedKind) -> Value | None:
        if kind not in self._schemas:
            kinds = self._kinds[kind.api_version] or ()
            text = next(each.schema for each in kinds if each.kind == kind.kind)
            self._schemas[kind] = msgspec.json.decode(text)
        schema = self._schemas[kind]
        return schema if isinstance(schema, dict) else None

    def list_objects(self, lists: Sequence[ServedList]) -> Sequence[Sequence[Value] | Unknown]:
        return [self._saved_list(*each) for each in lists]

    def _saved_list(self, kind: ServedKind, namespace: str) -> Sequence[Value] | Unknown:
        text = self._lists.get(_list_key(kind, namespace))
        if text is None:
            return Unknown(kind.kind, Gap.NOT_REQUESTED)
        objects = msgspec.json.decode(text)
        return Unknown(kind.kind, Gap.UNREADABLE) if objects is None else mappings_in_list(objects)


def encode_api(
    api: ServedApi, lists: Mapping[ServedList, Sequence[Value] | None]
) -> Iterator[bytes]:
    """Yield the items with which a snapshot file keeps an API and lists; none if it is unknown."""
    saved_lists = {
        _list_key(*key): msgspec.Raw(msgspec.json.encode(objects, order="sorted"))
        for key, objects in lists.items()
    }
    versions = [version for version in api.api_versions or () if not is_always_served(version)]
    api.fetch_schemas(versions)
    # The item for the core group tells a cluster without other kinds from an older snapshot.
    for api_version in ("v1", *versions) if api.api_versions is not None else ():
        kinds = None if api_version == "v1" else api.kinds_in(api_version)
        saved = kinds and tuple(_saved(kinds[name], api) for name in sorted(kinds))
        item = _SavedVersion("kschedx.io/v1", SAVED_KIND, api_version, saved or None)
        yield msgspec.json.encode(replace(item, lists=saved_lists) if api_version == "v1" else item)


def is_always_served(api_version: str) -> bool:
    """Return whether an API version is one of Kubernetes' stable ones, which the release tells."""
    return is_stable(api_version) and not needs_definition(api_version)


def _saved(kind: ServedKind, api: ServedApi) -> _SavedKind:
    schema = api.schema_of(kind) if needs_definition(kind.api_version) else None
    return _SavedKind(
        kind.kind,
        kind.plural,
        kind.is_namespaced,
        kind.other_names,
        kind.has_status_subresource,
        msgspec.Raw(msgspec.json.encode(_without_descriptions(schema), order="sorted")),
    )


def _without_descriptions(schema: Any) -> Any:
    """Return a schema without its texts for people, which make up most of its size."""
    if isinstance(schema, list):
        return list(map(_without_descriptions, schema))
    if not isinstance(schema, dict):
        return schema
    kept = {}
    for key, part in schema.items():
        if key == "properties" and isinstance(part, dict):
            kept[key] = {name: _without_descriptions(field) for name, field in part.items()}
        elif key in ("default", "enum"):
            kept[key] = part
        elif key not in ("description", "example", "externalDocs", "title"):
            kept[key] = _without_descriptions(part)
    return kept
