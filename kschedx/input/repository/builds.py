"""The main types for rendering a repository: a `Build`, and the `Item`s that it gives.

A *build* is one run of kustomize or Helm, or a set of plain files, with all that decides its
output: the files, the options, and what the *deploy tool* (Flux, Argo CD or Helm) adds to each
object. `kschedx check` first collects the builds, and renders one only if it is needed. For
example, it can skip a build that a change has not touched. The module also has small helpers for
parsed YAML.
"""

from __future__ import annotations

import json
import re
from collections.abc import Hashable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, lru_cache
from posixpath import normpath
from typing import Any, Final, NamedTuple

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import list_or_empty, mapping_or_empty, mappings_in_list, text_at
from kschedx.base.record import Record, field, replace
from kschedx.input.files.gitops_objects import GITOPS_KINDS
from kschedx.input.files.manifest_builder import RENDER_IT_YOURSELF
from kschedx.input.files.sources import to_utf_8
from kschedx.input.files.unrendered import declares_builds
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.masking import safe_message, secrets_in
from kschedx.input.repository.problems import NotRenderedError, OutOfReachError, RenderError
from kschedx.input.repository.programs import ProgramError
from kschedx.input.repository.tree import File
from kschedx.model.api.release import DEFAULT_MINOR
from kschedx.model.api.served_kinds import served_kinds
from kschedx.model.ecosystem.tool_options import SYNC_OPTIONS
from kschedx.model.snapshot.admission.filled_keys import exported_keys
from kschedx.model.snapshot.snapshot import Source
from kschedx.model.snapshot.yaml_values import YamlDocument, documents

_DECLARES_BUILDS: Final = lazy_compile(
    rb"""kustomize\.toolkit\.fluxcd\.io/v|(?m:^kind): *["']?Application\b"""
)
"""Matches a file with a Kustomization of Flux or an Application of Argo CD."""
_APPLICATION_SET: Final = lazy_compile(rb"""(?m)^kind: *["']?ApplicationSet\b""")
_SUPPORTED_GENERATOR: Final = lazy_compile(rb"\b(list|git):")
"""Matches the generators of an ApplicationSet that kschedx can expand."""
_UNSUPPORTED_GENERATOR: Final = lazy_compile(
    rb"(?m)^ *- (clusters|clusterDecisionResource|merge|plugin|pullRequest|scmProvider):"
)
"""Matches the generators of an ApplicationSet that kschedx cannot expand."""
_OVERRIDABLE_SYNC_OPTIONS: Final = ("Prune=", "ServerSideApply=")
"""The sync options for which an object's own value overrides that of its Application."""
_PATH_FIELD: Final = lazy_compile(rb"""(?m)^ +path: *["']?([\w./-]+)""")
"""Matches a field `path` in YAML. The group is its value."""


class Name(NamedTuple):
    """The kind, namespace and name of an object or of a build.

    A build is named after the object of Flux or Argo CD that declares it. If there is none, `kind`
    is its type, such as "kustomization", and `name` is its folder.
    """

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {f'{self.namespace}/{self.name}'.removeprefix('/')}"


class Item(Record, dict=True):
    """One Kubernetes object in the output of a build."""

    value: dict[str, Any]
    """The manifest, as plain dictionaries and lists."""
    source: Source | None = None
    """The manifest or template in the repository that the object comes from; None if remote."""
    template: str = ""
    """The name of the object's template, if Helm has rendered it."""
    doubt: str = ""
    """Why the object may be deployed differently, or not at all; usually empty."""
    is_checkable: bool = True
    """Whether the object can be checked in spite of `doubt`."""
    later_keys: tuple[str, ...] = ()
    """For a ConfigMap or Secret, the keys that a controller is known to write into it."""
    gap: BuildGap | None = None
    """A reason why the whole build may fail, which only its rendering has shown; usually None."""
    inherited_options: tuple[str, ...] = ()
    """The options in its annotations that come only from its Application or Kustomization."""

    @cached_property
    def name(self) -> Name:
        paths = "kind", "metadata.namespace", "metadata.name"
        kind, namespace, name = (text_at(self.value, path) for path in paths)
        return Name(kind, namespace, name or text_at(self.value, "metadata.generateName"))

    @property
    def group(self) -> str:
        return text_at(self.value, "apiVersion").rpartition("/")[0]

    @property
    def is_declaration(self) -> bool:
        """Whether it is an object with which Argo CD or Flux deploys something."""
        return (self.group, self.name.kind) in GITOPS_KINDS

    @property
    def spec(self) -> dict[str, Any]:
        return mapping_or_empty(self.value.get("spec"))


class BuildGap(Record):
    """A piece that a build is rendered without, because kschedx cannot read it.

    An example is a remote resource of a kustomization, if downloads are not allowed.
    """

    file: str
    """The file in the repository that has or names the piece; may be empty."""
    why: str
    remedy: str = RENDER_IT_YOURSELF
    """What the user can do to get the piece checked."""

    @property
    def error(self) -> OutOfReachError:
        """The error for a build that gives nothing without this piece."""
        return OutOfReachError(self.why, self.remedy)


class KeptField(Record):
    """A field that the deploy tool does not overwrite, as with Argo CD's `ignoreDifferences`."""

    group: str
    """The API group of the objects that the rule is for; "*" for any."""
    objects: Name
    """The kind, namespace and name of those objects. An empty part, or "*", stands for any."""
    path: str
    """The path of the field, such as "spec.replicas"; empty if it may be any field."""

    def applies_to(self, item: Item) -> bool:
        """Return whether this rule applies to an object."""
        pairs = zip(self.objects, item.name, strict=True)
        return self.group in ("*", item.group) and all(
            wanted in ("", "*", actual) for wanted, actual in pairs
        )


class Build(Record, dict=True, kw_only=True):
    """The base class of everything that renders objects, such as a run of kustomize or Helm.

    A subclass implements `render` and `settings`. Builds with the same `key` give the same objects.
    """

    name: Name
    source: Source
    """The file and line of the kustomization, chart or object that declares the build."""
    files: Mapping[str, File] = field(default_factory=dict)
    """All files that kustomize or Helm may read, by their paths in its temporary folder."""
    omitted_parts: tuple[BuildGap, ...] = ()
    notes: tuple[str, ...] = ()
    """Remarks for the user on what was assumed, such as where a dependency was taken from."""
    namespace: str = ""
    """The namespace for objects that state none; empty to use the namespace of the command."""
    destination: str = ""
    """The cluster that gets the objects; empty for the cluster in which the deploy tool runs."""
    prunes: bool | None = None
    """Whether the deploy tool deletes objects that are no longer rendered; None if unknown."""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The labels that the deploy tool adds to each object."""
    annotations: Mapping[str, str] = field(default_factory=dict)
    """The annotations that the deploy tool adds to each object."""
    sync_options: tuple[str, ...] = ()
    """The sync options of an Argo CD Application that apply to each of its objects."""
    inherited_options: tuple[str, ...] = ()
    """The options among `annotations` that stand for a setting of the Kustomization itself."""
    kept_fields: tuple[KeptField, ...] = ()
    creates_namespace: bool = True
    """Whether the deploy tool may create a namespace that is missing."""
    added_objects: tuple[Item, ...] = ()
    """Objects that the deploy tool creates itself, unless the build renders them too."""
    secrets: frozenset[str] = frozenset()
    """Secret values that must be masked in the error messages of kustomize or Helm."""

    @property
    def settings(self) -> Any:
        """Everything besides `files` that decides a subclass's output. It is part of `key`."""
        return None

    def render(self, downloads: Downloads) -> list[Item]:
        """Return the objects as kustomize or Helm prints them. Raises NotRenderedError."""
        raise NotImplementedError

    def render_as_deployed(self, downloads: Downloads) -> list[Item]:
        """Return the objects with all that the deploy tool adds. Raises NotRenderedError."""
        items = self.render(downloads)
        if exports := [item.value for item in items if item.name.kind == "FieldExport"]:
            items = [replace(item, later_keys=exported_keys(item.value, exports)) for item in items]
        rendered = {(item.name.kind, item.name.name) for item in items}
        added = [
            item for item in self.added_objects if (item.name.kind, item.name.name) not in rendered
        ]
        return [*added, *map(self._as_deployed, items)]

    def _as_deployed(self, item: Item) -> Item:
        """Return an object with the namespace, labels and annotations that it is deployed with."""
        metadata = dict(mapping_or_empty(item.value.get("metadata")))
        # A custom resource, whose scope is unknown, is assumed to be in a namespace.
        if self.namespace and not metadata.get("namespace") and is_namespaced(item) is not False:
            metadata["namespace"] = self.namespace
        annotations = dict(self.annotations)
        only_inherited = self.inherited_options
        if self.sync_options:
            # Merge the Application's options into the object's own.
            stated = str(mapping_or_empty(metadata.get("annotations")).get(SYNC_OPTIONS) or "")
            overridden = tuple(prefix for prefix in _OVERRIDABLE_SYNC_OPTIONS if prefix in stated)
            inherited = [
                option for option in self.sync_options if not option.startswith(overridden)
            ]
            only_inherited = tuple(option for option in inherited if option not in stated)
            annotations[SYNC_OPTIONS] = ",".join(filter(None, (stated, *inherited)))
        for key, additions in (("labels", self.labels), ("annotations", annotations)):
            if additions:
                metadata[key] = {**mapping_or_empty(metadata.get(key)), **additions}
        return replace(
            item, value={**item.value, "metadata": metadata}, inherited_options=only_inherited
        )

    @cached_property
    def key(self) -> Hashable:
        """A value that is equal for two builds only if they give the same objects."""
        common = self.name, self.namespace, self.destination, self.labels, self.annotations
        options = (
            self.sync_options,
            self.inherited_options,
            [item.value for item in self.added_objects],
        )
        return as_json((common, options, self.settings)), frozenset(self.files.items())

    def has_same_input(self, other: Build) -> bool:
        """Return whether both builds have the same input, and so give the same objects."""
        return self is other or self.key == other.key

    @cached_property
    def input_paths(self) -> tuple[str, ...]:
        """The paths of the files in the repository that the build reads."""
        return tuple(
            dict.fromkeys(
                file.repository_path for file in self.files.values() if file.repository_path
            )
        )

    @cached_property
    def deployed_paths(self) -> frozenset[str]:
        """The `input_paths` that the build deploys, so that they need no check of their own."""
        return frozenset(self.input_paths)

    @cached_property
    def may_declare_builds(self) -> bool:
        """Whether the output may have objects that stand for further builds, to judge by `files`.

        Those are Kustomizations of Flux, Applications, and ApplicationSets that kschedx can expand.
        """
        return any(_declares_builds(file.content) for file in self._manifests())

    @property
    def may_have_application_sets(self) -> bool:
        """Whether one of the files has an ApplicationSet, even one that cannot be expanded."""
        texts = (file.content for file in self._manifests())
        return any(b"ApplicationSet" in text and _APPLICATION_SET.search(text) for text in texts)

    @property
    def declared_paths(self) -> Iterator[str]:
        """The values of all `path` fields in the files that declare further builds.

        They are a guess, made without rendering, at the folders of those builds.
        """
        for file in self._manifests():
            if _declares_builds(file.content):
                for path in _PATH_FIELD.findall(file.content):
                    yield normpath(path.decode(errors="replace"))

    def mentions(self, *patterns: str) -> bool:
        """Return whether each regular expression is found in at least one of the files."""
        for pattern in patterns:
            search = re.compile(pattern.encode(errors="replace"), re.M).search
            if not any(search(file.content) for file in self._manifests()):
                return False
        return True

    def has_word(self, word: str) -> bool:
        """Return whether a text occurs in one of the files. That is faster than `mentions`."""
        encoded = word.encode(errors="replace")
        return any(encoded in file.content for file in self._manifests())

    def _manifests(self) -> Iterator[File]:
        """Yield the files that are worth searching, which are all but Markdown files."""
        return (file for path, file in self.files.items() if not path.endswith(".md"))

    def make_render_error(self, program: str, error: ProgramError) -> RenderError:
        """Return a RenderError for a failed program, with the secrets of this build masked."""
        texts = (file.content.decode(errors="replace") for file in self._manifests())
        secrets = self.secrets.union(*map(secrets_in, texts))
        return RenderError(safe_message(program, str(error), secrets))


@lru_cache(maxsize=4096)  # many builds share the files of a chart or a base
def _declares_builds(content: bytes) -> bool:
    """Return whether a file has a Flux Kustomization, an Application or an expandable set."""
    # Each test with `in` comes first because it is much faster than the regular expression.
    has_set = b"ApplicationSet" in content and _APPLICATION_SET.search(content)
    if (
        has_set
        and _SUPPORTED_GENERATOR.search(content)
        and not _UNSUPPORTED_GENERATOR.search(content)
    ):
        return True
    has_keyword = b"Application" in content or b"fluxcd.io" in content
    return has_keyword and bool(_DECLARES_BUILDS.search(content))


def is_namespaced(item: Item) -> bool | None:
    """Return whether an object's kind is namespaced; None if the kind is not built in."""
    return served_kinds(DEFAULT_MINOR).get((text_at(item.value, "apiVersion"), item.name.kind))


class UnrenderableBuild(Build, dict=True, kw_only=True):
    """A build that is already known to fail, such as one whose source cannot be read.

    Its `files` are the files that it refers to, so that a change of them counts as touching it.
    """

    error: NotRenderedError
    declaration: Any = None
    """The spec of the object that declares the build, so that a change of it changes `key`."""
    own_files: frozenset[str] = frozenset()
    """The files that belong to the build, such as the templates of a chart."""

    @property
    def settings(self) -> Any:
        return str(self.error), self.declaration

    @cached_property
    def deployed_paths(self) -> frozenset[str]:
        return self.own_files

    @cached_property
    def may_declare_builds(self) -> bool:
        return False

    def render(self, downloads: Downloads) -> list[Item]:
        raise self.error


class PlainFiles(Build, dict=True, kw_only=True):
    """A build of plain manifests, which needs neither kustomize nor Helm."""

    is_as_written: bool = False
    """Whether no deploy tool is known to change the manifests.

    `check` then reads the files itself and reports the invalid ones, so `render` skips those.
    """

    @cached_property
    def deployed_paths(self) -> frozenset[str]:
        """All its files, except those that have objects of Flux or Argo CD but are not YAML.

        The builds in such a file cannot be read, so the file still needs a check of its own.
        """
        files = (file for file in self.files.values() if file.repository_path)
        return frozenset(
            file.repository_path
            for file in files
            if not declares_builds(file.content) or _is_yaml(file)
        )

    def render(self, downloads: Downloads) -> list[Item]:
        items: list[Item] = []
        for path, file in self.files.items():
            try:
                items += items_in(file.content, path, file.repository_path)
            except RenderError:
                if not self.is_as_written:
                    raise
        return items


def _is_yaml(file: File) -> bool:
    with suppress(RenderError):
        return parse_documents(file.content, file.repository_path) is not None
    return False


@lru_cache(maxsize=4096)
def parse_documents(
    content: bytes, name: str, *, as_kustomize: bool = False
) -> tuple[YamlDocument, ...]:
    """Return the YAML documents in `content`. Raises RenderError, which names the file `name`.

    The result is cached, so callers must not change it. An unquoted yes or off is read as a
    boolean, but with `as_kustomize` as a string, as in the objects that kustomize reads.
    """
    try:
        text = to_utf_8(content, name).decode(errors="replace")
        return tuple(documents(text, name, boolean_words=not as_kustomize))
    except KschedxError as error:
        raise RenderError(error.message) from error


def first_mapping(file: File | None, name: str) -> dict[str, Any]:
    """Return the first YAML document of a file that is a mapping; empty if there is none.

    Raises RenderError, which names the file `name`, if the file is not YAML.
    """
    if not file:
        return {}
    for document in parse_documents(file.content, name):
        if isinstance(document.value, dict):
            return document.value
    return {}


def items_in(
    content: bytes, name: str, origin: str = "", *, as_kustomize: bool = False
) -> Iterator[Item]:
    """Yield the objects in YAML text, also those inside a List. Raises RenderError.

    `name` is for error messages. `origin` is the file's path in the repository, if it has one.
    """
    for document in parse_documents(content, name, as_kustomize=as_kustomize):
        top = mapping_or_empty(document.value)
        is_list = text_at(top, "kind").endswith("List") and "items" in top
        manifests = mappings_in_list(top["items"]) if is_list else [top]
        for manifest in manifests:
            if "kind" in manifest:
                position = document.object_positions.get(id(manifest), (document.line, 1))
                yield Item(manifest, Source(origin, *position) if origin else None)


def as_json(value: Any) -> bytes:
    """Return plain values as JSON, which kustomize and Helm also accept as YAML."""
    return json.dumps(value, ensure_ascii=False, default=repr).encode(errors="replace")


def strings_in(value: Any) -> list[str]:
    """Return the items of a list that are strings; none if `value` is not a list."""
    return [each for each in list_or_empty(value) if isinstance(each, str)]


def merge_values(layers: Iterable[Mapping[str, Any]]) -> dict[str, Any]:
    """Merge mappings at any depth, as Helm merges values. A later layer wins."""
    result: dict[str, Any] = {}
    for layer in layers:
        for key, value in layer.items():
            are_mappings = isinstance(value, dict) and isinstance(result.get(key), dict)
            result[key] = merge_values((result[key], value)) if are_mappings else value
    return result
