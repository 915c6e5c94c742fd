"""`Definitions`: whether the simulated API server serves a kind, and with which schema.

The first of these decides: a definition that the change writes, one in the dump, the API of a live
cluster or a snapshot, the files of `--definitions`, and the other files of a repository.
"""

import copy
from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final, Self

from kschedx.base.caching import cached_for_last
from kschedx.base.nested_values import mappings_in_list, text_at, value_at
from kschedx.base.record import Record
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import join_names
from kschedx.model.api.schema import Schema, Value
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.ecosystem.custom_resources import INSTALLS_DEFINITIONS
from kschedx.model.snapshot.definition_files import DEFINITION, DefinitionFiles, defined_kind
from kschedx.model.snapshot.served_api import (
    ServedKind,
    built_in_kind,
    is_always_served,
    needs_definition,
)
from kschedx.model.snapshot.snapshot import Original, Snapshot, decode_original
lazy from kschedx.replay.apiserver.definitions.structure import schema_for

_INSTALL_FIRST: Final = RefusalAdvice(f"Install its {DEFINITION} first")


class Definition(Record, dict=True):
    """One version of a custom kind."""

    kind: ServedKind
    open_api: Value

    @cached_property
    def schema(self) -> Schema:
        """The fields of the kind, with their types."""
        return schema_for(self.open_api, is_resource=True)


class KindLookup(Record):
    """What is known of the `apiVersion` and the `kind` of a manifest."""

    definition: Definition | None = None
    refusal: InvalidField | None = None
    """Why the server does not serve the kind; None if it does, or may."""
    why_unsure: str = ""
    """A clause on why the kind is served only if the change brings it in a way that is not seen."""
    is_validated_elsewhere: bool = False


class Definitions:
    """The custom kinds of a cluster, with those that the requests so far have defined."""

    def __init__(self, cluster: Snapshot) -> None:
        self._cluster = cluster
        self._written: dict[tuple[str, str], Value] = {}
        self._established: frozenset[tuple[str, str]] = frozenset()
        """The written definitions that a tool finds in discovery by now."""
        self._installed_files: tuple[DefinitionFiles, ...] = ()
        self.may_bring_more = ""
        """Words for something in the change that may define further kinds; else empty."""

    def copy(self) -> Self:
        other = copy.copy(self)
        other._written = dict(self._written)
        return other

    def note_write(self, document: Value) -> None:
        """Note a written object, which may be a definition or may lead to some."""
        kind = text_at(document, "kind")
        if kind == DEFINITION:
            self._written[defined_kind(document)] = document
        elif _may_install_definitions(document):
            self.may_bring_more = f"{kind} {text_at(document, 'metadata.name')}"

    def establish(self, written_first: Iterable[Value] = ()) -> None:
        """Begin a new run of a tool, which finds the kinds that were defined before it."""
        for document in written_first:
            self.note_write(document)
        self._established = frozenset(self._written)

    def install(self, files: DefinitionFiles) -> None:
        """Define the kinds in a chart's folder `crds`, unless they exist."""
        self._installed_files += (files,)

    def served_kind(self, api_version: str, kind: str) -> ServedKind | None:
        """Return how the real cluster serves a kind before the change; None if not known to."""
        if is_always_served(api_version):
            return built_in_kind(api_version, kind)
        return (self._cluster.api.kinds_in(api_version) or {}).get(kind)

    def is_missing(self, api_version: str, kind: str) -> bool:
        """Return whether the real cluster is known not to serve a kind before the change."""
        served = self._cluster.api.kinds_in(api_version)
        return served is not None and kind not in served

    def kinds_named(self, word: str) -> Iterator[ServedKind]:
        """Yield the kinds that kubectl knows by a word, such as "cert", the best first."""
        name, _, qualifier = word.lower().partition(".")
        for document in (
            *self._written.values(),
            *_in_dump(self._cluster.untyped_objects).values(),
        ):
            for version in mappings_in_list(value_at(document, "spec.versions")):
                kind = _kind_in(document, version)
                if version.get("served") and kind.is_named(name):
                    yield from [kind] if kind.group.startswith(qualifier) else ()
        yield from self._cluster.api.kinds_named(word)

    def lacks_group(self, group: str) -> bool:
        """Return whether an API group is known to have no kinds, even after the change so far."""
        versions = self._cluster.api.api_versions
        if versions is None or self._written or self._installed_files or self.may_bring_more:
            return False
        return not any(group in version for version in versions)

    def look_up(self, api_version: str, kind: str) -> KindLookup:
        """Return the definition of a kind, or why the server does not serve it."""
        if is_always_served(api_version):
            return KindLookup()
        key = api_version.rpartition("/")[0], kind
        cluster = self._cluster
        is_missing = self.is_missing(api_version, kind)
        if written := self._written.get(key):
            if is_missing and key not in self._established:
                why = f"the cluster does not serve {kind} in {api_version} yet"
                advice = RefusalAdvice(f"Apply its {DEFINITION} in an earlier command")
                return KindLookup(refusal=_refusal(why, advice))
            return _in_definition(written, api_version)
        if dumped := _in_dump(cluster.untyped_objects).get(key):
            return _in_definition(dumped, api_version)
        if served := self.served_kind(api_version, kind):
            if needs_definition(api_version) and (schema := cluster.api.schema_of(served)):
                return KindLookup(Definition(served, schema))
            # The cluster itself shows that it serves the version.
            return KindLookup(self._in_files(api_version, kind).definition)
        if installed := next(
            filter(None, (each.find(*key) for each in self._installed_files)), None
        ):
            return _in_definition(installed, api_version)
        return self._missing(api_version, kind) if is_missing else self._in_files(api_version, kind)

    def _in_files(self, api_version: str, kind: str) -> KindLookup:
        key = api_version.rpartition("/")[0], kind
        cluster = self._cluster
        document = cluster.given_definitions.find(*key) or cluster.nearby_definitions.find(*key)
        return _in_definition(document, api_version) if document else KindLookup()

    def _missing(self, api_version: str, kind: str) -> KindLookup:
        """Return the lookup of a kind that the cluster does not serve today."""
        why = f"the cluster does not serve {kind} in {api_version}"
        group = api_version.rpartition("/")[0]
        if not needs_definition(api_version):
            return KindLookup(refusal=_refusal(why, RefusalAdvice("Enable that API version first")))
        if self._cluster.nearby_definitions.find(group, kind):
            return KindLookup(why_unsure=f"{why}, unless the change installs its definition first")
        if self.may_bring_more:
            return KindLookup(why_unsure=f"{why}, unless {self.may_bring_more} installs it first")
        api = self._cluster.api
        advice = _INSTALL_FIRST
        if other := next((each for each in api.kinds_named(f"{kind}.{group}")), None):
            advice = _use("apiVersion", other.api_version)
        elif meant := likely_intended_name(kind, api.kinds_in(api_version) or ()):
            advice = _use("kind", meant)
        return KindLookup(refusal=_refusal(why, advice))


def _may_install_definitions(document: Value) -> bool:
    """Return whether an object installs other software, or lets an operator define kinds."""
    group = text_at(document, "apiVersion").rpartition("/")[0]
    if (group, document.get("kind")) in INSTALLS_DEFINITIONS:
        return True
    rules = mappings_in_list(document.get("rules")) if document.get("kind") == "ClusterRole" else ()
    return any(
        {"customresourcedefinitions", "*"} & set(map(str, rule.get("resources") or ()))
        and {"apiextensions.k8s.io", "*"} & set(map(str, rule.get("apiGroups") or ()))
        and {"create", "*"} & set(map(str, rule.get("verbs") or ()))
        for rule in rules
    )


@cached_for_last
def _in_dump(
    untyped_objects: Mapping[tuple[str, str, str], Original],
) -> dict[tuple[str, str], Value]:
    originals = (item for (kind, _, _), item in untyped_objects.items() if kind == DEFINITION)
    documents = filter(None, map(decode_original, originals))
    return {defined_kind(document): document for document in documents}


def _in_definition(document: Value, api_version: str) -> KindLookup:
    """Return what a CustomResourceDefinition says of one of its API versions."""
    versions = mappings_in_list(value_at(document, "spec.versions"))
    served = {text_at(version, "name"): version for version in versions if version.get("served")}
    group, _, name = api_version.rpartition("/")
    if version := served.get(name):
        schema = value_at(version, "schema.openAPIV3Schema")
        is_known = isinstance(schema, dict)
        return KindLookup(Definition(_kind_in(document, version), schema) if is_known else None)
    if not served:
        return KindLookup()
    why = f"its {DEFINITION} serves {join_names(list(served))}, and not {name}"
    stored = next((each for each in served if served[each].get("storage")), next(iter(served)))
    return KindLookup(refusal=_refusal(why, _use("apiVersion", f"{group}/{stored}")))


def _kind_in(document: Value, version: Value) -> ServedKind:
    group, kind = defined_kind(document)
    short_names = value_at(document, "spec.names.shortNames")
    return ServedKind(
        f"{group}/{text_at(version, 'name')}",
        kind,
        text_at(document, "spec.names.plural"),
        text_at(document, "spec.scope") != "Cluster",
        (
            text_at(document, "spec.names.singular"),
            *map(str, short_names if isinstance(short_names, list) else ()),
        ),
        value_at(version, "subresources.status") is not None,
    )


def _use(field: str, value: str) -> RefusalAdvice:
    return RefusalAdvice(f"Use {value}", values=((field, value),))


def _refusal(why: str, advice: RefusalAdvice) -> InvalidField:
    return InvalidField("", why, advice, fault=ValidationFault.NOT_SERVED)
