"""Collects and inspects the files of a kustomization, and renders them with kustomize.

kustomize fetches URLs and reads any folder. So it gets a copy with only the inspected files, in
which each kustomization is written anew from the values that were inspected.

Upstream: kustomize api/types/kustomization.go and api/internal/builtins (v5.8.1).
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from posixpath import relpath
from typing import Any, Final
from urllib.parse import parse_qs

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import cached_property, field, replace
from kschedx.base.words import inflect, join_names, printable
from kschedx.model.api.release import Release
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.absent_files import AbsentFiles
from kschedx.model.repository.builds import (
    Build,
    BuildGap,
    Item,
    Name,
    as_json,
    first_mapping,
    is_namespaced,
    items_in,
    mapping_or_empty,
    parsed,
    strings_in,
)
from kschedx.model.repository.charts import VALUES_FILE, local_chart, remote_chart
from kschedx.model.repository.downloads import Downloads, RemoteChart
from kschedx.model.repository.helm import HelmBuild, capability_options
from kschedx.model.repository.optional_patches import with_optional_patches
from kschedx.model.repository.problems import (
    UNKNOWN_VARIABLE,
    NotRenderedError,
    OutOfReachError,
    RenderError,
)
from kschedx.model.repository.programs import (
    ProgramError,
    empty_environment,
    find_program,
    run,
    temporary_copy,
)
from kschedx.model.repository.source_fields import require_read, spelling, unread_fields
from kschedx.model.repository.tree import ROOT, File, Tree, parent_folder, within
from kschedx.model.repository.variables import Variables
from kschedx.model.snapshot.custom_resources import list_or_empty, mappings_in_list
from kschedx.model.snapshot.files.kustomization_paths import (
    FILES,
    FILES_OF_PLUGIN,
    PLUGINS,
    RESOURCES,
    settings_in,
    texts_in,
)
from kschedx.model.snapshot.files.sources import ENCRYPTED, is_encrypted
from kschedx.model.snapshot.files.unrendered import KUSTOMIZATION, KUSTOMIZATION_FILES, tool_for
from kschedx.model.snapshot.snapshot import Source

_ORIGIN: Final = "config.kubernetes.io/origin"
_CHART_GENERATOR: Final = "HelmChartInflationGenerator"
_NOT_OF_CHART: Final = ("apiVersion", "kind", "metadata", "chartHome", "configHome")
"""The fields that this generator has besides those of an entry in `helmCharts`."""
_URL: Final = lazy_compile(r"(?i)[a-z][a-z0-9+.-]*:/|git::|[\w-]+@[\w.-]+:|github\.com[/:]")
_REPOSITORY: Final = lazy_compile(
    r"(?:git::)?(?P<url>(?:\w+://)?(?:.*?\.git|[^/]+/.*?(?=//)|(?:[^/@]+@[^/]+|[^/]+/[^/]+)/[^/?]+))"
    r"/*(?P<path>[^?]*)\??(?P<query>.*)"
)
_REMOTE_FILE: Final = lazy_compile(r"https?://[^?]*\.(ya?ml|json)(\?.*)?")
_DOCUMENT_START: Final = lazy_compile(rb"(?m)^---.*\n")
_OWN_NAME: Final = lazy_compile(
    r"(?m)^metadata:(?:\s*\{[^}]*?(?<![\w/-])|.*\n(?=( +))(?:.*\n)*?\1)"
    r"""name: *["']?(?P<name>[^\s"',}]+)"""
)
"""Pattern of metadata.name, which is not the key of a label."""
_PLUGIN: Final = "a plugin of kustomize is not run"
_MAX_KUSTOMIZATIONS: Final = 5_000


class KustomizeBuild(Build, dict=True, kw_only=True):
    """A kustomization with all its files."""

    folder: str
    rewritten: Mapping[str, bytes] = field(default_factory=dict)
    """The files that kustomize gets in place of, or besides, the repository's."""
    resources: frozenset[str] = frozenset()
    """The files that hold whole objects."""
    charts: Mapping[str, HelmBuild] = field(default_factory=dict)
    """The `helmCharts`, by the file that takes their objects."""
    variables: Variables | None = None
    refusal: NotRenderedError | None = None
    """Why it is not rendered; None if it can be."""
    unknown_keys: tuple[str, ...] = ()
    """The keys of its kustomizations that kschedx does not know, and that may be mistakes."""
    included: frozenset[str] = frozenset()
    """The kustomization files that it renders."""
    needs_namespaces: bool = False
    """Whether the deploy tool has no namespace for objects that state none."""

    @cached_property
    def used(self) -> frozenset[str]:
        of_charts = {path for chart in self.charts.values() for path in chart.origins}
        others = (path for path in self.origins if not tool_for(path) and path not in of_charts)
        return self.included.union(others, *(chart.used for chart in self.charts.values()))

    @property
    def settings(self) -> Any:
        charts = [chart.settings for chart in self.charts.values()]
        return self.folder, self.rewritten, charts, self.variables, str(self.refusal)

    @property
    def own_file(self) -> str:
        """The outermost kustomization file in the repository; empty if it is generated."""
        paths = (within(self.folder, name) for name in KUSTOMIZATION_FILES)
        return next((self.files[path].origin for path in paths if path in self.files), "")

    def render(self, downloads: Downloads) -> list[Item]:
        if self.refusal is not None:
            self._refuse_mistaken_keys()
            raise self.refusal
        files = {
            path: file.content for path, file in self.files.items() if path not in self.rewritten
        }
        for path, chart in self.charts.items():
            files[path] = as_documents([item.value for item in chart.render(downloads)])
        try:
            output = self._output({**files, **self.rewritten})
        except ProgramError as error:
            if self.gaps:  # such as a replacement from an object that was left out
                raise OutOfReachError(self.gaps[0].why) from error
            for path, file in self.files.items():  # kustomize does not name a broken patch
                if path.endswith((".yaml", ".yml")) and b"{{" not in file.content:
                    parsed(file.content, path)
            raise self.failure("kustomize", error) from error
        items = [item for part in _DOCUMENT_START.split(output) for item in self._items(part)]
        if self.gaps and not items:
            raise OutOfReachError(self.gaps[0].why)
        for item in items if self.needs_namespaces else ():
            if not item.name.namespace and is_namespaced(item):
                raise RenderError(
                    printable(f"{item.name} has no namespace, and Flux has no default")
                )
        return items

    def _output(self, files: Mapping[str, bytes]) -> bytes:
        try:
            return kustomize(files, self.folder)
        except ProgramError:
            if not self.gaps:
                raise
        # A patch may be for an object that was left out.
        paths = (path for path in self.rewritten if tool_for(path))
        lenient = {path: with_optional_patches(path, files) for path in paths}
        return kustomize({**files, **lenient}, self.folder)

    def _refuse_mistaken_keys(self) -> None:
        """Raise RenderError if kustomize does not know these keys either. It gets no values."""
        try:
            if self.unknown_keys:
                kustomize({KUSTOMIZATION_FILES[0]: as_json(dict.fromkeys(self.unknown_keys))}, ROOT)
        except ProgramError as error:
            if "unknown field" in str(error):
                raise self.failure("kustomize", error) from error

    def _items(self, text: bytes) -> Iterator[Item]:
        doubt = ""
        if self.variables is not None:
            if names := self.variables.undefined_in(text):
                subject = f"{join_names(names)} {inflect(len(names), 'is', 'are')}"
                doubt = f"{subject} not defined, which Flux refuses since kustomize-controller 1.9"
            text = self.variables.in_object(text)
        return (replace(self._placed(item), doubt=doubt) for item in items_in(text, str(self.name)))

    def _placed(self, item: Item) -> Item:
        """Replace the annotation that names an object's file by a place in the repository."""
        metadata = dict(mapping_or_empty(item.value.get("metadata")))
        annotations = dict(mapping_or_empty(metadata.pop("annotations", None)))
        origin = first_mapping(File(str(annotations.pop(_ORIGIN, "")).encode()), _ORIGIN)
        metadata |= {"annotations": annotations} if annotations else {}
        path = text_at(origin, "path") or text_at(origin, "configuredIn")
        file = self.files.get(within(self.folder, path))
        source = _place_in(file, item.name) if file and file.origin else None
        return Item(item.value | {"metadata": metadata}, source)


def _place_in(file: File, name: Name) -> Source:
    """Return where an object begins in its file, in which it may have a shorter name."""
    found = []
    line = 1
    for part in _DOCUMENT_START.split(file.content):
        text = part.decode(errors="replace")
        written = _OWN_NAME.search(text)
        if re.search(rf"""(?m)^kind: *["']?{re.escape(name.kind)}\b""", text) and written:
            start = re.search(r"(?m)^\w", text)
            first = line + text.count("\n", 0, start.start() if start else 0)
            found.append((written["name"] in name.name, len(written["name"]), -first))
        line += part.count(b"\n") + 1
    return Source(file.origin, -max(found)[2] if found else 1, 1)


def kustomize(files: Mapping[str, bytes], folder: str) -> bytes:
    """Return the output of kustomize for inspected files. Raises RenderError."""
    program = find_program("kustomize", "kubectl")
    verb = "kustomize" if Path(program).stem == "kubectl" else "build"
    with temporary_copy(files) as copy:
        command = program, verb, "--load-restrictor=LoadRestrictionsNone", str(copy / folder)
        return run(command, copy, empty_environment(copy))


def as_documents(values: Sequence[Any]) -> bytes:
    """Return values as a YAML file. The comment keeps kustomize from reading it as one JSON."""
    return b"# kschedx\n" + b"\n---\n".join(map(as_json, values)) + b"\n"


def kustomization_in(tree: Tree, folder: str) -> tuple[str, dict[str, Any]] | None:
    """Return the path and the content of a folder's kustomization. Raises NotRenderedError."""
    for path in (within(folder, name) for name in KUSTOMIZATION_FILES):
        if file := tree.file(path):
            return path, first_mapping(file, path)
    return None


class Collector:
    """Follows a kustomization to all the files that it needs."""

    def __init__(
        self,
        downloads: Downloads,
        server: Release,
        helm_options: Sequence[str] = (),
        *,
        absent: AbsentFiles | None = None,
    ) -> None:
        """With `absent`, a pipeline renders it, and may first write files that git lacks."""
        self._downloads = downloads
        self._server = server
        self._helm_options = helm_options
        self._absent = absent
        self._included: set[str] = set()
        self._unknown_keys: list[str] = []
        self._files: dict[str, File] = {}
        self._rewritten: dict[str, bytes] = {}
        self._resources: set[str] = set()
        self._charts: dict[str, HelmBuild] = {}
        self._gaps: list[BuildGap] = []
        self._secrets: set[str] = set()
        self._refusal: NotRenderedError | None = None

    def build(
        self, tree: Tree, folder: str, value: Mapping[str, Any], name: Name, source: Source
    ) -> KustomizeBuild:
        """Return the build of a folder, whose kustomization is `value` in place of its own."""
        found = kustomization_in(tree, folder)
        path = found[0] if found else within(folder, KUSTOMIZATION_FILES[0])
        with_origins = [*strings_in(value.get("buildMetadata")), "originAnnotations"]
        self._kustomization(_Place(tree, ROOT, path), {**value, "buildMetadata": with_origins})
        return KustomizeBuild(
            name=name,
            source=source,
            folder=folder,
            files=self._files,
            rewritten=self._rewritten,
            resources=frozenset(self._resources),
            charts=self._charts,
            gaps=tuple(dict.fromkeys(self._gaps)),
            secrets=frozenset(self._secrets),
            refusal=self._refusal,
            unknown_keys=tuple(self._unknown_keys),
            included=frozenset(self._included - {""}),
        )

    def _kustomization(self, place: _Place, value: Mapping[str, Any]) -> None:
        if len(self._rewritten) > _MAX_KUSTOMIZATIONS:
            raise RenderError(f"it includes more than {_MAX_KUSTOMIZATIONS:,} kustomizations")
        self._rewritten[place.copy] = b""  # ends a cycle, which kustomize then reports
        self._keep_kustomization(place)
        written = {spelling(KUSTOMIZATION, key): part for key, part in value.items()}
        with self._going_on():
            self._unknown_keys += (p for p in unread_fields(KUSTOMIZATION, written) if "." not in p)
            require_read(KUSTOMIZATION, written, place.path)
        for key in written.keys() & {"configMapGenerator", "secretGenerator"}:
            if isinstance(written[key], list):
                written[key] = [self._without_urls(place, each) for each in written[key]]
        self._keep_named_files(place, written, FILES)
        home = text_at(written.pop("helmGlobals", None), "chartHome")
        charts = [
            {**entry, "chartHome": home}
            for entry in mappings_in_list(written.pop("helmCharts", []))
        ]
        for key, entries in written.items():
            if key in (*RESOURCES, *PLUGINS):
                written[key] = list(self._entries(place, key, entries, charts))
        for number, entry in enumerate(charts):
            with self._going_on():
                if path := self._helm_chart(place, number, entry, text_at(written, "namespace")):
                    written["resources"] = [
                        *list_or_empty(written.get("resources")),
                        place.reference(path),
                    ]
        written.setdefault("resources", [])
        self._rewritten[place.copy] = as_json(written)

    @contextmanager
    def _going_on(self) -> Iterator[None]:
        """Keep the first refusal. The other files are still needed to tell whether it changes."""
        try:
            yield
        except NotRenderedError as error:
            self._refusal = self._refusal or error

    def _entries(
        self, place: _Place, key: str, entries: Any, charts: list[dict[str, Any]]
    ) -> Iterator[str]:
        """Yield the resources or plugins as they are written in the copy. Add to `charts`."""
        if entries and (not isinstance(entries, list) or any(filter(_is_no_text, entries))):
            self._refusal = self._refusal or RenderError(
                f"{key} of {place.path} is no list of paths"
            )
        for entry in strings_in(entries):
            with self._going_on():
                try:
                    is_plugin = key in PLUGINS
                    yield (
                        self._plugin(place, entry, charts)
                        if is_plugin
                        else self._resource(place, entry)
                    )
                except OutOfReachError as error:
                    if key in ("components", "transformers"):  # they would change the other objects
                        raise
                    self._add_gap(place, str(error))

    def _without_urls(self, place: _Place, generator: Any) -> Any:
        """Return a generator without its remote files, on which no other object depends."""
        files = strings_in(mapping_or_empty(generator).get("files"))
        local = [entry for entry in files if "://" not in entry]
        if local == files:
            return generator
        self._add_gap(place, "a generator's file at a URL is not read")
        return {**generator, "files": local}

    def _add_gap(self, place: _Place, why: str) -> None:
        self._gaps.append(BuildGap(self._files.get(place.copy, File(b"")).origin, why))

    def _resource(self, place: _Place, entry: str) -> str:
        if _REMOTE_FILE.fullmatch(entry):
            path = f"{_mount_for(entry)}.yaml"
            self._files[path] = File(self._downloads.file(entry))
            return place.reference(path)
        target = self._remote(entry) if _URL.match(entry) else place.beside(entry)
        if not target.tree.is_folder(target.path):
            self._resources.add(self._require(target, place).origin)
        elif found := kustomization_in(target.tree, target.path):
            inner = _Place(target.tree, target.mount, found[0])
            if inner.copy not in self._rewritten:
                self._kustomization(inner, found[1])
        else:
            raise RenderError(f"{target.path} has no kustomization file")
        return place.reference(target.copy)

    def _remote(self, entry: str) -> _Place:
        match = _REPOSITORY.fullmatch(entry)
        url, path, query = match.group("url", "path", "query") if match else (entry, "", "")
        options = parse_qs(query)
        revision = (options.get("ref") or options.get("version") or ["HEAD"])[0]
        url = f"https://{url}" if url.startswith("github.com/") else url
        tree = self._downloads.repository(url, revision)
        return _Place(tree, _mount_for(f"{url} {revision}"), within(ROOT, path))

    def _plugin(self, place: _Place, entry: str, charts: list[dict[str, Any]]) -> str:
        """Inspect the settings of a generator or transformer. Return the file that has them."""
        settings = []
        for each in self._plugin_settings(place, entry):
            if (each.get("apiVersion"), each.get("kind")) == ("builtin", _CHART_GENERATOR):
                own = {k: v for k, v in each.items() if k not in _NOT_OF_CHART}
                require_read(KUSTOMIZATION, {"helmCharts": own}, place.path)
                charts.append(each)
            else:
                settings.append(each)
        for each in settings:
            is_helm = "helm" in text_at(each, "kind").casefold()
            marks = as_json(each.get("metadata"))
            if each.get("apiVersion") != "builtin" or is_helm or b"/function" in marks:
                raise OutOfReachError(_PLUGIN)
            self._keep_named_files(place, each, FILES_OF_PLUGIN)
        path = f"{_mount_for(f'{place.copy} {entry}')}.yaml"
        self._rewritten[path] = as_documents(settings)
        return place.reference(path)

    def _plugin_settings(
        self, place: _Place, entry: str, depth: int = 0
    ) -> Iterator[dict[str, Any]]:
        if "\n" in entry or entry.startswith("{"):
            yield from mappings_in_list([each.value for each in parsed(entry.encode(), place.path)])
            return
        if _URL.match(entry) or depth > len(PLUGINS):
            raise OutOfReachError(_PLUGIN)
        target = place.beside(entry)
        if found := kustomization_in(target.tree, target.path):
            if set(found[1]) - {"apiVersion", "kind", "resources"}:
                raise OutOfReachError(_PLUGIN)
            inner = _Place(target.tree, target.mount, found[0])
            self._keep_kustomization(inner)
            for each in strings_in(found[1].get("resources")):
                yield from self._plugin_settings(inner, each, depth + 1)
        else:
            content = self._require(target, place).content
            yield from mappings_in_list([each.value for each in parsed(content, target.path)])

    def _keep_named_files(
        self, place: _Place, value: Mapping[str, Any], keys: Sequence[str], owner: str = ""
    ) -> None:
        for entry in texts_in(value, keys):
            with self._going_on():
                self._keep_named_file(place, entry, owner)
        for key, settings in settings_in(value):
            self._keep_named_files(place, settings, FILES_OF_PLUGIN, key)
        self._secrets.update(each.rpartition("=")[2] for each in texts_in(value, ("literals",)))

    def _keep_named_file(self, place: _Place, entry: str, owner: str) -> None:
        is_inline = "\n" in entry or entry.startswith("{")
        if _URL.match(entry):
            raise OutOfReachError("a patch or a generator's file at a URL is not read")
        target = place.beside(entry.replace("\\", "") if is_inline else entry)
        if is_inline:
            return
        if self._counts_as_empty(target, place, owner):
            self._files[target.copy] = File(b"")
            self._add_gap(place, "a file of a generator does not exist, and counts as empty")
        else:
            self._require(target, place)

    def _counts_as_empty(self, target: _Place, user: _Place, owner: str) -> bool:
        """Return whether a generator's file is absent, but may exist where it is applied."""
        absent = self._absent
        path = target.path
        if absent is None or not owner.endswith("generator") or target.tree.file(path):
            return False
        is_mistake = owner != "secretgenerator" and absent.is_lost_by_change(path, user.path)
        return not is_mistake or absent.may_be_written(path)

    def _helm_chart(
        self, place: _Place, number: int, entry: Mapping[str, Any], namespace: str
    ) -> str:
        """Collect an entry of `helmCharts`. Return the file for its objects, if it is at hand."""
        name, repository, version = (text_at(entry, key) for key in ("name", "repo", "version"))
        home = text_at(entry, "chartHome") or "charts"
        pulled = f"{name}-{version}/" if repository and version else ""
        folder = place.beside(f"{home}/{pulled}{name}").path
        if place.tree.is_folder(folder) or not repository:
            chart = local_chart(place.tree, folder)
        else:
            chart = remote_chart(RemoteChart(repository, name, version))
        path = _mount_for(f"{place.copy} {number}")
        hooks = ["--no-hooks"] if entry.get("skipHooks") else []
        build = HelmBuild(
            name=Name("Helm chart", "", name),
            source=Source(place.path),
            chart=chart,
            release=text_at(entry, "releaseName") or "release-name",
            namespace=text_at(entry, "namespace") or namespace or "default",
            server=self._server,
            values=self._chart_values(place, entry, chart.files.get(VALUES_FILE)),
            options=[*capability_options(entry), *self._helm_options, *hooks],
            is_for_kustomize=True,
        ).with_files()
        self._files |= {f"{path}/{inner}": file for inner, file in build.files.items()}
        try:
            if not self._downloads.is_allowed:
                chart.complete(self._downloads, build.given_values())
        except OutOfReachError as error:
            self._included.update(build.used)
            self._add_gap(place, str(error))
            return ""
        self._charts[f"{path}.yaml"] = build
        return f"{path}.yaml"

    def _chart_values(
        self, place: _Place, entry: Mapping[str, Any], defaults: File | None
    ) -> list[File]:
        """Return the files of values for an entry of `helmCharts`, of which a later one wins."""
        first = [self._values(place, each) for each in texts_in(entry, ("valuesfile",))]
        inline = mapping_or_empty(entry.get("valuesInline"))
        way = entry.get("valuesMerge") if inline else ""
        own = File(as_json(inline))
        if way == "merge" and not (first or defaults):
            raise OutOfReachError("files of values within a remote chart are not read")
        orders = {"merge": [own, *(first or filter(None, [defaults]))], "replace": [own]}
        more = (
            self._values(place, each) for each in strings_in(entry.get("additionalValuesFiles"))
        )
        return [*orders.get(str(way), [*first, own]), *more]

    def _values(self, place: _Place, entry: str) -> File:
        if _URL.match(entry):
            raise OutOfReachError("values at a URL are not read")
        return self._require(place.beside(entry), place)

    def _require(self, target: _Place, user: _Place) -> File:
        file = self._keep(target)
        if file is None:
            if "${" in target.path:
                raise OutOfReachError(UNKNOWN_VARIABLE)
            if self._absent and self._absent.may_be_written(target.path):
                raise OutOfReachError(f"{target.path} exists only once the pipeline has written it")
            raise RenderError(f"{user.path} names {target.path}, which does not exist")
        if is_encrypted(file.content):
            raise OutOfReachError(ENCRYPTED)
        return file

    def _keep_kustomization(self, place: _Place) -> None:
        if file := self._keep(place):
            self._included.add(file.origin)

    def _keep(self, place: _Place) -> File | None:
        if file := place.tree.file(place.path):
            self._files[place.copy] = file
        return file


def _is_no_text(value: Any) -> bool:
    return not isinstance(value, str | None)


def files_of_kustomization(tree: Tree, folder: str, server: Release) -> list[File]:
    """Return the files of the repository that a folder's kustomization reads, if it has one."""
    if (found := kustomization_in(tree, folder)) is None:
        return []
    collector = Collector(Downloads(allowed=False), server)
    build = collector.build(tree, folder, found[1], Name(KUSTOMIZATION, "", folder), Source(""))
    return [file for file in build.files.values() if file.origin]


class _Place:
    """A path in the repository, or in a downloaded one."""

    def __init__(self, tree: Tree, mount: str, path: str) -> None:
        self.tree = tree
        self.mount = mount
        self.path = path
        self.copy = within(mount, path)
        """The path in the temporary copy."""

    def beside(self, entry: str) -> _Place:
        return _Place(self.tree, self.mount, within(parent_folder(self.path), entry))

    def reference(self, copy: str) -> str:
        """Return how this kustomization names a path. With "./", it is never read as a URL."""
        folder = parent_folder(self.copy)
        if copy.startswith(f"{folder}/"):  # the usual case, for which relpath is slow
            return f".{copy.removeprefix(folder)}"
        return f"./{relpath(f'/{copy}', f'/{folder}')}"


def _mount_for(key: str) -> str:
    return f".kschedx/{hashlib.sha256(key.encode(errors='replace')).hexdigest()[:16]}"


def with_named(entries: Any, changes: Sequence[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Return a list such as `images`, in which each change updates the entry of its name."""
    by_name = {text_at(each, "name"): each for each in mappings_in_list(entries)}
    for change in changes:
        by_name[text_at(change, "name")] = {**by_name.get(text_at(change, "name"), {}), **change}
    return list(by_name.values())
