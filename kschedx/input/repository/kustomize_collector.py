"""Collects and inspects the files that a kustomization needs, before kustomize runs.

kustomize fetches URLs, reads any folder and can start programs, which is not safe for an untrusted
repository. So `KustomizeCollector` follows each entry itself, and prepares a temporary *copy* with
only the files that it has inspected. Each kustomization is written anew for that copy. A piece that
cannot be read, such as a remote resource without --download, is left out as a *gap*. A problem that
makes the whole build fail is kept as its *refusal*.

Upstream: kustomize api/types/kustomization.go and api/internal/builtins (v5.8.1).
"""

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from posixpath import relpath
from typing import Any, Final
from urllib.parse import parse_qs

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import list_or_empty, mapping_or_empty, mappings_in_list, text_at
from kschedx.input.files.kustomization_paths import (
    FILE_FIELDS,
    PLUGIN_FIELDS,
    PLUGIN_FILE_FIELDS,
    RESOURCE_FIELDS,
    mappings_in_fields,
    strings_in_fields,
)
from kschedx.input.files.sources import ENCRYPTED, is_encrypted
from kschedx.input.files.unrendered import KUSTOMIZATION, KUSTOMIZATION_FILES
from kschedx.input.repository.absent_files import AbsentFiles
from kschedx.input.repository.builds import BuildGap, Name, as_json, parse_documents, strings_in
from kschedx.input.repository.charts import VALUES_FILE, local_chart, remote_chart
from kschedx.input.repository.downloads import Downloads, RemoteChart
from kschedx.input.repository.helm import HelmBuild, capability_options
from kschedx.input.repository.kustomize import KustomizeBuild, as_yaml_documents, kustomization_in
from kschedx.input.repository.problems import (
    UNKNOWN_VARIABLE,
    NotRenderedError,
    OutOfReachError,
    RenderError,
)
from kschedx.input.repository.source_fields import (
    key_as_in_table,
    require_known_fields,
    unlisted_fields,
)
from kschedx.input.repository.tree import ROOT, File, Tree, join_in_tree, parent_folder
from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Source

_CHART_GENERATOR: Final = "HelmChartInflationGenerator"

_GENERATOR_ONLY_FIELDS: Final = ("apiVersion", "kind", "metadata", "chartHome", "configHome")
"""The fields that a HelmChartInflationGenerator has besides those of an entry in `helmCharts`."""

_URL: Final = lazy_compile(r"(?i)[a-z][a-z0-9+.-]*:/|git::|[\w-]+@[\w.-]+:|github\.com[/:]")
"""Matches the start of an entry that kustomize would fetch from the network."""

_REMOTE_RESOURCE: Final = lazy_compile(
    r"(?:git::)?(?P<url>(?:\w+://)?(?:.*?\.git|[^/]+/.*?(?=//)|(?:[^/@]+@[^/]+|[^/]+/[^/]+)/[^/?]+))"
    r"/*(?P<path>[^?]*)\??(?P<query>.*)"
)
"""Splits a remote resource such as "github.com/org/repo//path?ref=v1" into its three parts."""

_REMOTE_FILE: Final = lazy_compile(r"https?://[^?]*\.(ya?ml|json)(\?.*)?")

_WRITE_FILE_FIRST: Final = "run the check after the step that writes the file"
_PLUGIN_NOT_RUN: Final = "a plugin of kustomize is not run"

_MAX_KUSTOMIZATIONS: Final = 5_000


class KustomizeCollector:
    """Follows one kustomization to all the files that it needs. Use it for only one `build`.

    In the private methods, `place` is the location of the kustomization file that is being read.
    """

    def __init__(
        self,
        downloads: Downloads,
        server: Release,
        helm_options: Sequence[str] = (),
        *,
        absent: AbsentFiles | None = None,
    ) -> None:
        """Prepare to collect for the Kubernetes version `server`.

        `helm_options` are added for each of `helmCharts`. Pass `absent` if a CI pipeline renders
        the kustomization, since a pipeline may first write files that git lacks.
        """
        self._downloads = downloads
        self._server = server
        self._helm_options = helm_options
        self._absent = absent
        # These become the fields of the KustomizeBuild, which describes them.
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
        """Return the build of `folder`, with `value` as the content of its kustomization.

        `value` may differ from the file in the folder, since Flux and Argo CD edit that.
        """
        path_and_content = kustomization_in(tree, folder)
        path = (
            path_and_content[0]
            if path_and_content
            else join_in_tree(folder, KUSTOMIZATION_FILES[0])
        )
        # This makes kustomize annotate each object with the file that it comes from.
        build_metadata = [*strings_in(value.get("buildMetadata")), "originAnnotations"]
        self._collect_kustomization(
            _Location(tree, ROOT, path), {**value, "buildMetadata": build_metadata}
        )
        return KustomizeBuild(
            name=name,
            source=source,
            folder=folder,
            files=self._files,
            rewritten=self._rewritten,
            resource_paths=frozenset(self._resources),
            charts=self._charts,
            omitted_parts=tuple(dict.fromkeys(self._gaps)),
            secrets=frozenset(self._secrets),
            collection_error=self._refusal,
            unknown_keys=tuple(self._unknown_keys),
            included=frozenset(self._included - {""}),
        )

    def _collect_kustomization(self, place: _Location, value: Mapping[str, Any]) -> None:
        """Collect all that the kustomization `value` names, and write it anew for the copy."""
        if len(self._rewritten) > _MAX_KUSTOMIZATIONS:
            raise RenderError(f"it includes more than {_MAX_KUSTOMIZATIONS:,} kustomizations")
        # Marking it as seen ends a cycle of kustomizations, which kustomize then reports.
        self._rewritten[place.copy] = b""
        self._keep_kustomization(place)
        # kustomize ignores the case of keys, so they are normalized before they are inspected.
        content = {key_as_in_table(KUSTOMIZATION, key): part for key, part in value.items()}
        with self._recording_refusal():
            unknown_fields = unlisted_fields(KUSTOMIZATION, content)
            # Only top-level keys are kept. The name of a nested field has dots.
            self._unknown_keys += (name for name in unknown_fields if "." not in name)
            require_known_fields(KUSTOMIZATION, content, place.path)
        for key in content.keys() & {"configMapGenerator", "secretGenerator"}:
            if isinstance(content[key], list):
                content[key] = [self._without_urls(place, generator) for generator in content[key]]
        self._keep_named_files(place, content, FILE_FIELDS)

        # kschedx runs helm itself, and gives kustomize the output as a plain resource.
        chart_home = text_at(content.pop("helmGlobals", None), "chartHome")
        charts = [
            {**entry, "chartHome": chart_home}
            for entry in mappings_in_list(content.pop("helmCharts", []))
        ]
        for key, entries in content.items():
            if key in (*RESOURCE_FIELDS, *PLUGIN_FIELDS):
                content[key] = list(self._collect_entries(place, key, entries, charts))
        for number, entry in enumerate(charts):
            with self._recording_refusal():
                namespace = text_at(content, "namespace")
                if path := self._collect_chart(place, number, entry, namespace):
                    resources = list_or_empty(content.get("resources"))
                    content["resources"] = [*resources, place.reference(path)]
        content.setdefault("resources", [])
        self._rewritten[place.copy] = as_json(content)

    @contextmanager
    def _recording_refusal(self) -> Iterator[None]:
        """Catch a NotRenderedError, and keep the first one as the build's refusal.

        The collecting goes on, as all files are needed to tell whether a change touches the build.
        """
        try:
            yield
        except NotRenderedError as error:
            self._refusal = self._refusal or error

    def _collect_entries(
        self, place: _Location, key: str, entries: Any, charts: list[dict[str, Any]]
    ) -> Iterator[str]:
        """Collect a list such as `resources` or `generators`, and yield its entries for the copy.

        `key` is the name of the list. A generator that renders a chart is appended to `charts`.
        """
        if entries and not _is_list_of_paths(entries):
            self._refusal = self._refusal or RenderError(
                f"{key} of {place.path} is no list of paths"
            )
        for entry in strings_in(entries):
            with self._recording_refusal():
                try:
                    if key in PLUGIN_FIELDS:
                        yield self._collect_plugin(place, entry, charts)
                    else:
                        yield self._collect_resource(place, entry)
                except OutOfReachError as error:
                    # These change the other objects, so the output would be wrong without them.
                    if key in ("components", "transformers"):
                        raise
                    self._add_gap(place, error)

    def _without_urls(self, place: _Location, generator: Any) -> Any:
        """Remove the URLs from the `files` of a ConfigMap or Secret generator, and note a gap.

        The generated object still exists, so the objects that refer to it are not affected.
        """
        files = strings_in(mapping_or_empty(generator).get("files"))
        local = [entry for entry in files if "://" not in entry]
        if local == files:
            return generator
        self._add_gap(place, OutOfReachError("a generator's file at a URL is not read"))
        return {**generator, "files": local}

    def _add_gap(self, place: _Location, error: OutOfReachError) -> None:
        file = self._files.get(place.copy, File(b"")).repository_path
        self._gaps.append(BuildGap(file, str(error), error.remedy))

    def _collect_resource(self, place: _Location, entry: str) -> str:
        """Collect a file or folder that a kustomization names. Return the entry for the copy."""
        if _REMOTE_FILE.fullmatch(entry):
            path = f"{_generated_path(entry)}.yaml"
            self._files[path] = File(self._downloads.fetch_file(entry))
            return place.reference(path)
        target = self._download_resource(entry) if _URL.match(entry) else place.beside(entry)
        if not target.tree.is_folder(target.path):
            self._resources.add(self._require_file(target, place).repository_path)
        elif path_and_content := kustomization_in(target.tree, target.path):
            path, content = path_and_content
            included = _Location(target.tree, target.mount, path)
            if included.copy not in self._rewritten:
                self._collect_kustomization(included, content)
        else:
            raise RenderError(f"{target.path} has no kustomization file")
        return place.reference(target.copy)

    def _download_resource(self, entry: str) -> _Location:
        """Download the git repository of a remote resource, and return the location in it."""
        match = _REMOTE_RESOURCE.fullmatch(entry)
        url, path, query = match.group("url", "path", "query") if match else (entry, "", "")
        options = parse_qs(query)
        revision = (options.get("ref") or options.get("version") or ["HEAD"])[0]
        if url.startswith("github.com/"):
            url = f"https://{url}"
        tree = self._downloads.fetch_repository(url, revision)
        return _Location(tree, _generated_path(f"{url} {revision}"), join_in_tree(ROOT, path))

    def _collect_plugin(self, place: _Location, entry: str, charts: list[dict[str, Any]]) -> str:
        """Collect a generator, transformer or validator, and return the entry for the copy.

        Its configurations are written to a new file. Those that render a chart are appended to
        `charts` instead.
        """
        configs = []
        for config in self._plugin_configs(place, entry):
            if (config.get("apiVersion"), config.get("kind")) == ("builtin", _CHART_GENERATOR):
                chart = {
                    key: value for key, value in config.items() if key not in _GENERATOR_ONLY_FIELDS
                }
                require_known_fields(KUSTOMIZATION, {"helmCharts": chart}, place.path)
                charts.append(config)
            else:
                configs.append(config)
        for config in configs:
            # Only built-in plugins that start no program are safe. The annotation
            # config.kubernetes.io/function makes kustomize run a container or an executable.
            runs_helm = "helm" in text_at(config, "kind").casefold()
            runs_function = b"/function" in as_json(config.get("metadata"))
            if config.get("apiVersion") != "builtin" or runs_helm or runs_function:
                raise OutOfReachError(_PLUGIN_NOT_RUN)
            self._keep_named_files(place, config, PLUGIN_FILE_FIELDS)
        path = _generated_path(f"{place.copy} {entry}") + ".yaml"
        self._rewritten[path] = as_yaml_documents(configs)
        return place.reference(path)

    def _plugin_configs(
        self, place: _Location, entry: str, depth: int = 0
    ) -> Iterator[dict[str, Any]]:
        """Yield the plugin configurations in an entry: inline YAML, a file, or a folder."""
        if _is_inline(entry):
            yield from _mappings_in_yaml(entry.encode(), place.path)
            return
        # The limit on the depth also ends a cycle.
        if _URL.match(entry) or depth > len(PLUGIN_FIELDS):
            raise OutOfReachError(_PLUGIN_NOT_RUN)
        target = place.beside(entry)
        if path_and_content := kustomization_in(target.tree, target.path):
            path, content = path_and_content
            # With any other field, the kustomization could change the configurations.
            if set(content) - {"apiVersion", "kind", "resources"}:
                raise OutOfReachError(_PLUGIN_NOT_RUN)
            included = _Location(target.tree, target.mount, path)
            self._keep_kustomization(included)
            for resource in strings_in(content.get("resources")):
                yield from self._plugin_configs(included, resource, depth + 1)
        else:
            yield from _mappings_in_yaml(self._require_file(target, place).content, target.path)

    def _keep_named_files(
        self, place: _Location, value: Mapping[str, Any], keys: Sequence[str], field: str = ""
    ) -> None:
        """Add the files that `value` names under `keys`, and those of its patches and generators.

        `field` is the field of the kustomization in which `value` stands, in lower case, such as
        "secretgenerator". The values of `literals` are remembered as secrets.
        """
        for entry in strings_in_fields(value, keys):
            with self._recording_refusal():
                self._keep_named_file(place, entry, field)
        for key, settings in mappings_in_fields(value):
            self._keep_named_files(place, settings, PLUGIN_FILE_FIELDS, key)
        literals = strings_in_fields(value, ("literals",))
        self._secrets.update(literal.rpartition("=")[2] for literal in literals)

    def _keep_named_file(self, place: _Location, entry: str, field: str) -> None:
        if _URL.match(entry):
            raise OutOfReachError("a patch or a generator's file at a URL is not read")
        if _is_inline(entry):
            # This raises if the text, read as a path, would lead out of the repository.
            place.beside(entry.replace("\\", ""))
            return
        target = place.beside(entry)
        if self._counts_as_empty(target, place, field):
            self._files[target.copy] = File(b"")
            why = "a file of a generator does not exist, and counts as empty"
            self._add_gap(place, OutOfReachError(why, _WRITE_FILE_FIRST))
        else:
            self._require_file(target, place)

    def _counts_as_empty(self, target: _Location, referrer: _Location, field: str) -> bool:
        """Return whether a generator's file is absent here, but may exist when it is deployed."""
        absent = self._absent
        path = target.path
        if absent is None or not field.endswith("generator") or target.tree.file(path):
            return False
        # A file that the change has lost is a mistake, unless the pipeline may write it. The files
        # of a Secret are usually kept out of git on purpose.
        is_mistake = field != "secretgenerator" and absent.is_lost_by_change(path, referrer.path)
        return not is_mistake or absent.may_be_written(path)

    def _collect_chart(
        self, place: _Location, number: int, entry: Mapping[str, Any], namespace: str
    ) -> str:
        """Collect an entry of `helmCharts`, and return the path in the copy for its output.

        Return "" and note a gap if the chart would have to be downloaded, and that is not allowed.
        """
        name = text_at(entry, "name")
        repository = text_at(entry, "repo")
        version = text_at(entry, "version")
        chart_home = text_at(entry, "chartHome") or "charts"
        # kustomize keeps a chart that it has pulled in a folder with its name and version.
        version_folder = f"{name}-{version}/" if repository and version else ""
        folder = place.beside(f"{chart_home}/{version_folder}{name}").path
        if place.tree.is_folder(folder) or not repository:
            chart = local_chart(place.tree, folder)
        else:
            chart = remote_chart(RemoteChart(repository, name, version))
        path = _generated_path(f"{place.copy} {number}")
        hook_options = ["--no-hooks"] if entry.get("skipHooks") else []
        build = HelmBuild(
            name=Name("Helm chart", "", name),
            source=Source(place.path),
            chart=chart,
            release_name=text_at(entry, "releaseName") or "release-name",
            namespace=text_at(entry, "namespace") or namespace or "default",
            kube_version=self._server,
            values_files=self._chart_values(place, entry, chart.files.get(VALUES_FILE)),
            options=[*capability_options(entry), *self._helm_options, *hook_options],
            is_for_kustomize=True,
        ).with_files()
        self._files |= {f"{path}/{subpath}": file for subpath, file in build.files.items()}
        if not self._downloads.is_allowed:
            try:
                # This raises if the chart or an enabled dependency needs a download.
                chart.files_with_dependencies(self._downloads, build.merged_values())
            except OutOfReachError as error:
                self._included.update(build.deployed_paths)
                self._add_gap(place, error)
                return ""
        self._charts[f"{path}.yaml"] = build
        return f"{path}.yaml"

    def _chart_values(
        self, place: _Location, entry: Mapping[str, Any], defaults: File | None
    ) -> list[File]:
        """Return the files of values for an entry of `helmCharts`, of which a later one wins.

        `defaults` is the chart's own values.yaml; None if it is not at hand.
        """
        files = [
            self._values_file(place, path) for path in strings_in_fields(entry, ("valuesfile",))
        ]
        inline = mapping_or_empty(entry.get("valuesInline"))
        merge_mode = entry.get("valuesMerge") if inline else ""  # it applies only to valuesInline
        inline_file = File(as_json(inline))
        if merge_mode == "merge":  # valuesFile, or else the chart's defaults, win over valuesInline
            if files:
                files = [inline_file, *files]
            elif defaults:
                files = [inline_file, defaults]
            else:
                raise OutOfReachError("files of values within a remote chart are not read")
        elif merge_mode == "replace":
            files = [inline_file]
        else:  # "override", the default
            files.append(inline_file)
        for path in strings_in(entry.get("additionalValuesFiles")):
            files.append(self._values_file(place, path))
        return files

    def _values_file(self, place: _Location, entry: str) -> File:
        if _URL.match(entry):
            raise OutOfReachError("values at a URL are not read")
        return self._require_file(place.beside(entry), place)

    def _require_file(self, target: _Location, referrer: _Location) -> File:
        """Add a file to the copy and return it. Raises NotRenderedError if it cannot be used."""
        file = self._keep_file(target)
        if file is None:
            if "${" in target.path:  # a variable that was not substituted
                raise OutOfReachError(UNKNOWN_VARIABLE)
            if self._absent and self._absent.may_be_written(target.path):
                why = f"{target.path} exists only once the pipeline has written it"
                raise OutOfReachError(why, _WRITE_FILE_FIRST)
            raise RenderError(
                f"{referrer.path} names {target.path}, which does not exist", lacks_path=True
            )
        if is_encrypted(file.content):
            raise OutOfReachError(ENCRYPTED)
        return file

    def _keep_kustomization(self, place: _Location) -> None:
        if file := self._keep_file(place):
            self._included.add(file.repository_path)

    def _keep_file(self, place: _Location) -> File | None:
        """Add a file to the copy and return it; None if it does not exist."""
        if file := place.tree.file(place.path):
            self._files[place.copy] = file
        return file


def _is_list_of_paths(entries: Any) -> bool:
    """Return whether `entries` is a list of strings. Empty items are tolerated."""
    return isinstance(entries, list) and all(isinstance(item, str) for item in entries if item)


def _is_inline(entry: str) -> bool:
    """Return whether an entry is YAML or JSON text, and not a path."""
    return "\n" in entry or entry.startswith("{")


def _mappings_in_yaml(content: bytes, name: str) -> list[dict[str, Any]]:
    return mappings_in_list([document.value for document in parse_documents(content, name)])


def files_of_kustomization(tree: Tree, folder: str, server: Release) -> list[File]:
    """Return the files of the repository that a folder's kustomization reads, if it has one."""
    path_and_content = kustomization_in(tree, folder)
    if path_and_content is None:
        return []
    _, content = path_and_content
    collector = KustomizeCollector(Downloads(allowed=False), server)
    build = collector.build(tree, folder, content, Name(KUSTOMIZATION, "", folder), Source(""))
    return [file for file in build.files.values() if file.repository_path]


class _Location:
    """A path in the repository or in a downloaded one, and its path in the temporary copy."""

    def __init__(self, tree: Tree, mount: str, path: str) -> None:
        self.tree = tree
        self.mount = mount
        """The folder of the copy in which the files of `tree` are placed."""
        self.path = path
        self.copy = join_in_tree(mount, path)
        """The path in the temporary copy."""

    def beside(self, entry: str) -> _Location:
        """Resolve a path relative to this file. Raises OutOfReachError if it leaves the tree."""
        return _Location(self.tree, self.mount, join_in_tree(parent_folder(self.path), entry))

    def reference(self, copy: str) -> str:
        """Return the entry with which the kustomization at this location names a path of the copy.

        It begins with "./", so that kustomize never reads it as a URL.
        """
        folder = parent_folder(self.copy)
        if copy.startswith(f"{folder}/"):  # the usual case, for which relpath is slow
            return f".{copy.removeprefix(folder)}"
        return f"./{relpath(f'/{copy}', f'/{folder}')}"


def _generated_path(key: str) -> str:
    """Return a path in the copy for something downloaded or generated, unique to `key`."""
    return f".kschedx/{hashlib.sha256(key.encode(errors='replace')).hexdigest()[:16]}"
