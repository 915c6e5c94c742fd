"""Collects the files of a Helm chart and of its dependencies, for `helm template`.

A repository usually lacks the dependencies that `helm dependency build` would fetch. A `Chart`
therefore has the files that are at hand, and a list of the missing dependencies. Those are
downloaded only when the chart is rendered, and only if the values enable them.

Upstream: Helm pkg/chart/v2/loader and pkg/downloader/manager.go (v4.2.0).
Differences: a dependency that is not in charts/ is taken from the folder of that name beside the
chart, if the version fits. One that is disabled need not be there.
"""

import io
import os
import re
import tarfile
import zlib
from collections.abc import Iterator, Mapping
from functools import cache, lru_cache
from posixpath import relpath
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import mapping_or_empty, mappings_in_list, text_at, value_at
from kschedx.base.record import Record, field, replace
from kschedx.input.files.unrendered import CHART_FILE
from kschedx.input.repository.builds import as_json, first_mapping, merge_values, strings_in
from kschedx.input.repository.downloads import Downloads, RemoteChart
from kschedx.input.repository.problems import RenderError
from kschedx.input.repository.programs import MAX_INPUT_BYTES
from kschedx.input.repository.tree import MAX_FILES, ROOT, File, Tree, join_in_tree, parent_folder

VALUES_FILE: Final = "values.yaml"
_MAX_DEPTH: Final = 5
"""How deeply local dependencies may be nested. The limit also ends a cycle."""
_TOO_LARGE: Final = "the archive of a chart is too large"
_PACKED_DEPENDENCY: Final = lazy_compile(r"(.*/)?charts/[^/]+\.tgz")
"""Matches the path of a dependency that is stored as an archive."""
_REVISION: Final = lazy_compile(rb"(?<![\w)])(\$\w*)?(\.\w+)*\.Release\.Revision\b")
"""Matches the revision number in a template, as in `.Release.Revision` or `$.Release.Revision`."""
_DEPLOYED_FILE: Final = lazy_compile(r"(charts/[^/]+/)*(Chart\.yaml|(templates|crds)/.*)")
"""Matches the paths of Chart.yaml, the templates and the CRDs, also in subcharts."""
_VERSION_RANGE: Final = lazy_compile(r"(?P<sign>[~^]?)v?(?P<numbers>(\d+\.)*\d+)?(\.?[xX*])*")
"""Matches a version, or a simple range such as "2.x.x", "1.4.*" or "^1.4.0"."""


class Dependency(Record):
    """A chart that must be downloaded, unless the values disable it."""

    folder: str
    """The folder for the dependency within the whole chart, such as "charts/redis"."""
    chart: RemoteChart
    conditions: tuple[str, ...] = ()
    """The paths of the values that enable or disable it, such as "redis.enabled"."""
    tags: tuple[str, ...] = ()

    def is_enabled(self, values: Mapping[str, Any]) -> bool:
        """Return whether Helm renders the dependency with these values.

        The first condition with a boolean value decides. Without one, the dependency is disabled
        only if one of its tags is false and none is true.
        """
        conditions = [value_at(values, path) for path in self.conditions]
        for condition in conditions:
            if isinstance(condition, bool):
                return condition
        tags = [mapping_or_empty(values.get("tags")).get(tag) for tag in self.tags]
        return any(tag is True for tag in tags) or all(tag is not False for tag in tags)


class Chart(Record):
    """A Helm chart, as far as its files are at hand."""

    files: Mapping[str, File] = field(default_factory=dict)
    """The files by their paths within the chart."""
    missing_dependencies: tuple[Dependency, ...] = ()
    """The dependencies that are not in the repository."""
    notes: tuple[str, ...] = ()
    """Remarks for the user, such as the folder that a dependency was taken from."""

    @property
    def deployed_files(self) -> frozenset[str]:
        """The paths in the repository of Chart.yaml, the templates and the CRDs.

        Other files in the chart's folder, such as an example, may have no effect on its output.
        """
        files = (file for path, file in self.files.items() if _DEPLOYED_FILE.fullmatch(path))
        return frozenset(file.repository_path for file in files if file.repository_path)

    def files_with_dependencies(
        self, downloads: Downloads, values: Mapping[str, Any]
    ) -> dict[str, File]:
        """Return all files, after downloading the missing dependencies that `values` enable.

        Raises NotRenderedError.
        """
        files = dict(self.files)
        values = merge_values((first_mapping(files.get(VALUES_FILE), VALUES_FILE), values))
        for dependency in self.missing_dependencies:
            if dependency.is_enabled(values):
                new_files = unpack_chart(downloads.chart(dependency.chart))
            else:
                new_files = {CHART_FILE: _stub_chart_file(dependency.chart)}
            files |= {
                join_in_tree(dependency.folder, path): file for path, file in new_files.items()
            }
        return files


def _stub_chart_file(chart: RemoteChart) -> File:
    """Return the Chart.yaml of an empty chart, which stands in for a disabled dependency."""
    # Helm applies the condition only to a chart whose version is in the range. So "^1.x" is turned
    # into the version "1.0".
    bounds = re.sub(r"[xX*]", "0", chart.version).lstrip("~^>= ")
    return File(as_json({"apiVersion": "v2", "name": chart.name, "version": bounds.split(" ")[0]}))


def remote_chart(chart: RemoteChart) -> Chart:
    """Return a chart that is downloaded when it is rendered."""
    # It is an empty chart with one missing dependency, which is unpacked into the top folder.
    return Chart(missing_dependencies=(Dependency(ROOT, chart),))


@lru_cache(maxsize=64)  # many releases share a chart
def local_chart(tree: Tree, folder: str, depth: int = 0) -> Chart:
    """Return the chart at `folder`, which may also be an archive. Raises NotRenderedError.

    `depth` counts the charts that have this one as a dependency, in a recursive call.
    """
    if archive := tree.file(folder):
        return Chart(unpack_chart(archive.content))
    if depth > _MAX_DEPTH or tree.file(join_in_tree(folder, CHART_FILE)) is None:
        raise RenderError(f"{folder} is no Helm chart")
    files = _with_archives_unpacked(_files_in_chart_folder(tree, folder))
    missing = list[Dependency]()
    notes = list[str]()
    for entry in _absent_dependencies(files):
        name = text_at(entry, "name")
        repository = text_at(entry, "repository")
        subfolder = join_in_tree("charts", name)
        local_folder = _find_local_dependency(tree, folder, entry)
        if local_folder is None:
            version = _locked_version(files, name) or text_at(entry, "version")
            conditions = tuple(filter(None, text_at(entry, "condition").split(",")))
            tags = tuple(strings_in(entry.get("tags")))
            remote = RemoteChart(repository, name, version)
            missing.append(Dependency(subfolder, remote, conditions, tags))
            continue
        subchart = local_chart(tree, local_folder, depth + 1)
        files |= {join_in_tree(subfolder, path): file for path, file in subchart.files.items()}
        for nested in subchart.missing_dependencies:
            missing.append(Dependency(join_in_tree(subfolder, nested.folder), nested.chart))
        # Without file://, a sibling folder stands in for the download, which the user should know.
        if not repository.startswith("file://"):
            notes.append(f"the dependency {name} is taken from {local_folder}")
    return Chart(files, tuple(missing), tuple(notes))


@lru_cache(maxsize=2)
def chart_folders(tree: Tree) -> list[str]:
    """Return the folders of all charts in a repository."""
    paths = tree.all_files()
    return [parent_folder(path) for path in paths if path.rpartition("/")[2] == CHART_FILE]


def _files_in_chart_folder(tree: Tree, folder: str) -> dict[str, File]:
    """Return the files in a chart's folder, by their paths within it.

    A hidden folder is included only if its name occurs in a file of the chart that is not hidden.
    """

    def is_mentioned(hidden_folder: str) -> bool:
        for path in tree.files_below(folder):
            is_hidden = "/." in f"/{relpath(path, folder)}"
            file = None if is_hidden else tree.file(path)
            if file and os.fsencode(f"{hidden_folder}/") in file.content:
                return True
        return False

    paths = tree.files_below(folder, cache(is_mentioned))
    return {relpath(path, folder): file for path in paths if (file := tree.file(path))}


def _absent_dependencies(files: Mapping[str, File]) -> Iterator[dict[str, Any]]:
    """Yield the entries of `dependencies` whose charts are not in charts/, once for each name."""
    paths = (path for path in files if re.fullmatch(rf"charts/[^/]+/{CHART_FILE}", path))
    seen = {text_at(first_mapping(files[path], path), "name") for path in paths}
    # A chart with apiVersion v1 lists its dependencies in requirements.yaml.
    for file_name in (CHART_FILE, "requirements.yaml"):
        content = first_mapping(files.get(file_name), file_name)
        entries = mappings_in_list(content.get("dependencies"))
        names = [text_at(entry, "name") for entry in entries]
        for entry, name in zip(entries, names, strict=True):
            if name in seen:
                continue
            seen.add(name)
            if names.count(name) == 1:
                yield entry
            else:
                # The chart is used under several aliases, so one condition does not disable it.
                yield {**entry, "condition": "", "tags": []}


def _locked_version(files: Mapping[str, File], name: str) -> str:
    """Return the version that Chart.lock has for a dependency; empty if it has none."""
    lock = first_mapping(files.get("Chart.lock"), "Chart.lock")
    for entry in mappings_in_list(lock.get("dependencies")):
        if entry.get("name") == name:
            return text_at(entry, "version")
    return ""


def _find_local_dependency(tree: Tree, folder: str, entry: Mapping[str, Any]) -> str | None:
    """Return the folder of a dependency of the chart in `folder`; None if it must be downloaded.

    `entry` is an item of the chart's `dependencies`.
    """
    name = text_at(entry, "name")
    repository = text_at(entry, "repository")
    if repository.startswith("file://"):
        return join_in_tree(folder, repository.removeprefix("file://"))
    sibling = join_in_tree(parent_folder(folder), name)
    metadata = first_mapping(tree.file(join_in_tree(sibling, CHART_FILE)), CHART_FILE)
    version_fits = _is_in_range(text_at(metadata, "version"), text_at(entry, "version"))
    if sibling != folder and metadata.get("name") == name and version_fits:
        return sibling
    return None


def _is_in_range(version: str, version_range: str) -> bool:
    """Return whether a version is in a range such as "2.x.x" or "^1.4.0".

    Return False for a range that is not understood, such as ">=1.0 <2.0".
    """
    match = _VERSION_RANGE.fullmatch(version_range)
    if not match:
        return False
    # "^" fixes the major version, and "~" the minor one too. Otherwise all stated numbers count.
    fixed_count = {"^": 1, "~": 2}.get(match["sign"])
    lowest = match["numbers"] or ""
    fixed_numbers = lowest.split(".")[:fixed_count] if lowest else []
    if version.removeprefix("v").split(".")[: len(fixed_numbers)] != fixed_numbers:
        return False
    return _version_numbers(version) >= _version_numbers(lowest)


def _version_numbers(version: str) -> tuple[int, ...]:
    """Return the major, minor and patch number of a version. A missing one counts as 0."""
    match = re.match(r"v?(\d{1,20})?(?:\.(\d{1,20}))?(?:\.(\d{1,20}))?", version)
    return tuple(map(int, match.groups("0"))) if match else ()


def unpack_chart(archive: bytes) -> dict[str, File]:
    """Return the regular files in the archive of a chart. Raises NotRenderedError."""
    return _with_archives_unpacked(dict(_archive_members(archive)))


def _with_archives_unpacked(files: dict[str, File]) -> dict[str, File]:
    """Replace the packed dependencies in `files` by their files, at any depth, and return it."""
    archives = list(filter(_PACKED_DEPENDENCY.fullmatch, files))
    size = 0
    while archives:
        archive_path = archives.pop()
        archive = files.pop(archive_path, File(b""))
        for name, file in _archive_members(archive.content):
            path = join_in_tree(archive_path.removesuffix(".tgz"), name)
            files[path] = file
            size += len(file.content)
            if _PACKED_DEPENDENCY.fullmatch(path):
                archives.append(path)
            if size > MAX_INPUT_BYTES or len(files) > MAX_FILES:
                raise RenderError(_TOO_LARGE)
    return files


def _archive_members(archive: bytes) -> Iterator[tuple[str, File]]:
    """Yield the regular files of a chart's archive, each with its path below the top folder."""
    size = 0
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:gz") as opened:
            for number, member in enumerate(opened):
                size += member.size
                if size > MAX_INPUT_BYTES or number > MAX_FILES:
                    raise RenderError(_TOO_LARGE)
                if member.isfile() and (stream := opened.extractfile(member)):
                    yield join_in_tree(ROOT, member.name.partition("/")[2]), File(stream.read())
    except (tarfile.TarError, OSError, EOFError, zlib.error) as error:
        raise RenderError("the archive of a chart is broken") from error


def with_revision(files: Mapping[str, File], number: int) -> dict[str, File]:
    """Return a chart's files with `number` in place of `.Release.Revision`.

    `helm template` would always use 1.
    """
    numbered = {
        path: replace(file, content=_REVISION.sub(b"%d" % number, file.content))
        for path, file in files.items()
        if b".Release.Revision" in file.content
    }
    return {**files, **numbered}
