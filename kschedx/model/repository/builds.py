"""Build, one run of kustomize or Helm with all that decides its output."""

from __future__ import annotations

import json
import re
from collections.abc import Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from posixpath import normpath
from typing import Any, Final, NamedTuple

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.model.api.release import DEFAULT
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.tool_options import INHERITED, SYNC_OPTIONS
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.masking import safe_message, secrets_in
from kschedx.model.repository.problems import NotRenderedError, RenderError
from kschedx.model.repository.programs import ProgramError
from kschedx.model.repository.tree import File
from kschedx.model.snapshot.custom_resources import list_or_empty, mappings_in_list
from kschedx.model.snapshot.files.sources import in_utf_8
from kschedx.model.snapshot.files.unrendered import declares_builds
from kschedx.model.snapshot.files.yaml_values import YamlDocument, documents
from kschedx.model.snapshot.snapshot import Source

_DECLARES_BUILDS: Final = lazy_compile(
    rb"""kustomize\.toolkit\.fluxcd\.io/v|(?m:^kind): *["']?Application\b"""
)
_APPLICATION_SET: Final = lazy_compile(rb"""(?m)^kind: *["']?ApplicationSet\b""")
_EXPANDED_GENERATOR: Final = lazy_compile(rb"\b(list|git):")
_OTHER_GENERATOR: Final = lazy_compile(
    rb"(?m)^ *- (clusters|clusterDecisionResource|merge|plugin|pullRequest|scmProvider):"
)
_OVERRIDABLE: Final = ("Prune=", "ServerSideApply=")
"""The sync options for which an object's own value overrides that of its Application."""
_PATH: Final = lazy_compile(rb"""(?m)^ +path: *["']?([\w./-]+)""")


class Name(NamedTuple):
    """The kind, namespace and name of an object, or the type and the folder of a build."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {f'{self.namespace}/{self.name}'.removeprefix('/')}"


class Item(Record, dict=True):
    """A rendered object."""

    value: dict[str, Any]
    source: Source | None = None
    """The manifest or template in the repository that it comes from; None if that is remote."""
    template: str = ""
    """The name of its template, if Helm has rendered it."""
    doubt: str = ""
    """Why it may be deployed in another way, or not at all."""
    is_known: bool = True
    """Whether it can be judged in spite of the doubt."""

    @cached_property
    def name(self) -> Name:
        paths = "kind", "metadata.namespace", "metadata.name"
        kind, namespace, name = (text_at(self.value, path) for path in paths)
        return Name(kind, namespace, name or text_at(self.value, "metadata.generateName"))

    @property
    def group(self) -> str:
        return text_at(self.value, "apiVersion").rpartition("/")[0]

    @property
    def spec(self) -> dict[str, Any]:
        return mapping_or_empty(self.value.get("spec"))


class BuildGap(Record):
    """A part of a build that is out of reach, and that the build does without."""

    file: str
    why: str


class KeptField(Record):
    """A field of some objects that the deploy tool leaves as the cluster has it."""

    group: str
    objects: Name
    """Their kind, namespace and name. An empty part, or "*", stands for any."""
    path: str

    def is_of(self, item: Item) -> bool:
        pairs = zip(self.objects, item.name, strict=True)
        return self.group in ("*", item.group) and all(a in ("", "*", b) for a, b in pairs)


class Build(Record, dict=True, kw_only=True):
    """The base class of what gives objects. Builds with the same key give the same objects."""

    name: Name
    source: Source
    """The file or the object that declares the build."""
    files: Mapping[str, File] = field(default_factory=dict)
    """All files that the program may read, by their paths in its temporary folder."""
    gaps: tuple[BuildGap, ...] = ()
    notes: tuple[str, ...] = ()
    namespace: str = ""
    """The namespace of objects that state none; empty for the user's."""
    destination: str = ""
    """The cluster that gets the objects; empty for the one that has the declaration."""
    prunes: bool | None = None
    """Whether objects that are no longer rendered are deleted; None if that is unknown."""
    labels: Mapping[str, str] = field(default_factory=dict)
    annotations: Mapping[str, str] = field(default_factory=dict)
    """With `labels`, what the deploy tool adds to each object."""
    sync_options: tuple[str, ...] = ()
    """The options of Argo CD that hold for each object."""
    kept_fields: tuple[KeptField, ...] = ()
    creates_namespace: bool = True
    """Whether the deploy tool may create a namespace that is missing."""
    added: tuple[Item, ...] = ()
    """The objects that the deploy tool creates, unless the build has them too."""
    secrets: frozenset[str] = frozenset()

    @property
    def settings(self) -> Any:
        """The plain values that decide the output, apart from the files."""
        return None

    def render(self, downloads: Downloads) -> list[Item]:
        """Return the objects. Raises NotRenderedError."""
        raise NotImplementedError

    def objects(self, downloads: Downloads) -> list[Item]:
        """Return the objects as they are deployed. Raises NotRenderedError."""
        items = self.render(downloads)
        own = {(item.name.kind, item.name.name) for item in items}
        added = [item for item in self.added if (item.name.kind, item.name.name) not in own]
        return [*added, *map(self._deployed, items)]

    def _deployed(self, item: Item) -> Item:
        """Return an object with the namespace, labels and annotations that it is deployed with."""
        metadata = dict(mapping_or_empty(item.value.get("metadata")))
        if self.namespace and not metadata.get("namespace") and is_namespaced(item) is not False:
            metadata["namespace"] = self.namespace
        annotations = dict(self.annotations)
        if self.sync_options:
            own = str(mapping_or_empty(metadata.get("annotations")).get(SYNC_OPTIONS) or "")
            overridden = tuple(start for start in _OVERRIDABLE if start in own)
            shared = [each for each in self.sync_options if not each.startswith(overridden)]
            annotations[INHERITED] = ",".join(each for each in shared if each not in own)
            annotations[SYNC_OPTIONS] = ",".join(filter(None, (own, *shared)))
        for key, marks in (("labels", self.labels), ("annotations", annotations)):
            metadata |= {key: {**mapping_or_empty(metadata.get(key)), **marks}} if marks else {}
        return replace(item, value={**item.value, "metadata": metadata})

    @cached_property
    def key(self) -> Hashable:
        own = self.name, self.namespace, self.destination, self.labels, self.annotations
        options = self.sync_options, [item.value for item in self.added]
        return as_json((own, options, self.settings)), frozenset(self.files.items())

    def is_like(self, other: Build) -> bool:
        return self is other or self.key == other.key

    @cached_property
    def origins(self) -> tuple[str, ...]:
        """The files of the repository that the build reads."""
        return tuple(dict.fromkeys(file.origin for file in self.files.values() if file.origin))

    @cached_property
    def used(self) -> frozenset[str]:
        """Those of its `origins` that it deploys, so that they need no check of their own."""
        return frozenset(self.origins)

    @cached_property
    def may_declare_builds(self) -> bool:
        """Whether it may give a Kustomization of Flux, an Application or a set that is expanded."""
        return any(_declares_builds(file.content) for file in self._manifests())

    @property
    def may_have_application_sets(self) -> bool:
        texts = (file.content for file in self._manifests())
        return any(b"ApplicationSet" in text and _APPLICATION_SET.search(text) for text in texts)

    @property
    def declared_paths(self) -> Iterator[str]:
        """The paths that its files name, some of which are those of the builds that it declares."""
        for file in self._manifests():
            for path in _PATH.findall(file.content) if _declares_builds(file.content) else ():
                yield normpath(path.decode(errors="replace"))

    def mentions(self, *patterns: str) -> bool:
        """Return whether each pattern occurs in one of the files."""
        searches = (re.compile(each.encode(errors="replace"), re.M).search for each in patterns)
        return all(any(search(file.content) for file in self._manifests()) for search in searches)

    def has_word(self, word: str) -> bool:
        """Return whether a text occurs in one of the files. That is faster than `mentions`."""
        encoded = word.encode(errors="replace")
        return any(encoded in file.content for file in self._manifests())

    def _manifests(self) -> Iterator[File]:
        return (file for path, file in self.files.items() if not path.endswith(".md"))

    def failure(self, program: str, error: ProgramError) -> RenderError:
        """Return the error of a program without the secrets of this build."""
        texts = (file.content.decode(errors="replace") for file in self._manifests())
        secrets = self.secrets.union(*map(secrets_in, texts))
        return RenderError(safe_message(program, str(error), secrets))


@lru_cache(maxsize=4096)  # many builds share the files of a chart or a base
def _declares_builds(content: bytes) -> bool:
    is_set = b"ApplicationSet" in content and _APPLICATION_SET.search(content)
    if is_set and _EXPANDED_GENERATOR.search(content) and not _OTHER_GENERATOR.search(content):
        return True
    is_possible = b"Application" in content or b"fluxcd.io" in content  # faster than the pattern
    return is_possible and bool(_DECLARES_BUILDS.search(content))


def is_namespaced(item: Item) -> bool | None:
    """Return whether an object is in a namespace; None for a custom resource."""
    return served_kinds(DEFAULT).get((text_at(item.value, "apiVersion"), item.name.kind))


class Unreachable(Build, dict=True, kw_only=True):
    """A build of which it is already known that it gives no objects.

    Its files are those that it refers to, so that a change of them is known to touch it.
    """

    error: NotRenderedError
    declaration: Any = None
    inner: frozenset[str] = frozenset()
    """The files that belong to it, such as the templates of a chart."""

    @property
    def settings(self) -> Any:
        return str(self.error), self.declaration

    @cached_property
    def used(self) -> frozenset[str]:
        return self.inner

    @cached_property
    def may_declare_builds(self) -> bool:
        return False

    def render(self, downloads: Downloads) -> list[Item]:
        raise self.error


class PlainFiles(Build, dict=True, kw_only=True):
    """Manifests that need no program."""

    is_as_written: bool = False
    """Whether no deploy tool is known to change them, so that `check` reads the files itself."""

    @cached_property
    def used(self) -> frozenset[str]:
        """The files, except those with declarations that cannot be read."""
        files = (file for file in self.files.values() if file.origin)
        return frozenset(f.origin for f in files if not declares_builds(f.content) or _is_yaml(f))

    def render(self, downloads: Downloads) -> list[Item]:
        items: list[Item] = []
        for path, file in self.files.items():
            try:
                items += items_in(file.content, path, file.origin)
            except RenderError:
                if not self.is_as_written:
                    raise
        return items


def _is_yaml(file: File) -> bool:
    with suppress(RenderError):
        return parsed(file.content, file.origin) is not None
    return False


@lru_cache(maxsize=4096)
def parsed(content: bytes, name: str, *, as_kustomize: bool = False) -> tuple[YamlDocument, ...]:
    """Return the YAML documents of a text, which must not be changed. Raises RenderError.

    An unquoted yes or off is a boolean, but a string in the objects that kustomize reads.
    """
    try:
        text = in_utf_8(content, name).decode(errors="replace")
        return tuple(documents(text, name, boolean_words=not as_kustomize))
    except KschedxError as error:
        raise RenderError(error.message) from error


def first_mapping(file: File | None, name: str) -> dict[str, Any]:
    """Return the content of a file with one YAML mapping; empty if it has none."""
    values = (each.value for each in parsed(file.content, name)) if file else ()
    return next((value for value in values if isinstance(value, dict)), {})


def items_in(
    content: bytes, name: str, origin: str = "", *, as_kustomize: bool = False
) -> Iterator[Item]:
    """Yield the objects of a text, also those in a List. Raises RenderError."""
    for document in parsed(content, name, as_kustomize=as_kustomize):
        whole = mapping_or_empty(document.value)
        is_list = text_at(whole, "kind").endswith("List") and "items" in whole
        for value in mappings_in_list(whole["items"]) if is_list else [whole]:
            if "kind" in value:
                place = document.places.get(id(value), (document.line, 1))
                yield Item(value, Source(origin, *place) if origin else None)


def as_json(value: Any) -> bytes:
    """Return plain values as JSON, which all programs also read as YAML."""
    return json.dumps(value, ensure_ascii=False, default=repr).encode(errors="replace")


def mapping_or_empty(value: Any) -> dict[str, Any]:
    """Return a value that should be a mapping, or else an empty one."""
    return value if isinstance(value, dict) else {}


def strings_in(value: Any) -> list[str]:
    """Return the strings in a list."""
    return [each for each in list_or_empty(value) if isinstance(each, str)]


def merge_values(layers: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge mappings at any depth, as Helm merges values. The later one wins."""
    result: dict[str, Any] = {}
    for key, value in (pair for layer in layers for pair in layer.items()):
        both = isinstance(value, dict) and isinstance(result.get(key), dict)
        result[key] = merge_values((result[key], value)) if both else value
    return result
