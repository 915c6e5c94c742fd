"""Collects the files of a Helm chart and of its dependencies.

Upstream: Helm pkg/chart/v2/loader and pkg/downloader/manager.go (v4.2.0).
Differences: a dependency that is not in charts/ is taken from the folder of that name beside the
chart, if the version fits. One that is disabled need not be there.
"""

from __future__ import annotations

import io
import os
import re
import tarfile
import zlib
from collections.abc import Iterator, Mapping
from contextlib import suppress
from functools import cache, lru_cache
from posixpath import relpath
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.repository.builds import (
    as_json,
    first_mapping,
    mapping_or_empty,
    merge_values,
    strings_in,
)
from kschedx.model.repository.downloads import Downloads, RemoteChart
from kschedx.model.repository.problems import NotRenderedError, RenderError
from kschedx.model.repository.programs import MAX_INPUT_BYTES
from kschedx.model.repository.tree import MAX_FILES, ROOT, File, Tree, parent_folder, within
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.files.unrendered import CHART_FILE

VALUES_FILE: Final = "values.yaml"
_MAX_DEPTH: Final = 5
_TOO_LARGE: Final = "the archive of a chart is too large"
_PACKED: Final = lazy_compile(r"(.*/)?charts/[^/]+\.tgz")
_DEPLOYED: Final = lazy_compile(r"(charts/[^/]+/)*(Chart\.yaml|(templates|crds)/.*)")
_RANGE: Final = lazy_compile(r"(?P<sign>[~^]?)v?(?P<numbers>(\d+\.)*\d+)?(\.?[xX*])*")


class Dependency(Record):
    """A chart that must be downloaded, unless the values disable it."""

    folder: str
    """Its place among the files of the whole chart."""
    chart: RemoteChart
    conditions: tuple[str, ...] = ()
    """The paths of the values that can disable it. The first that is set decides."""
    tags: tuple[str, ...] = ()

    def is_enabled(self, values: Mapping[str, Any]) -> bool:
        """Return what the conditions say, or else whether one of its tags is true."""
        conditions = [value_at(values, path) for path in self.conditions]
        tags = [mapping_or_empty(values.get("tags")).get(tag) for tag in self.tags]
        by_tags = any(each is True for each in tags) or all(each is not False for each in tags)
        return next((each for each in conditions if isinstance(each, bool)), by_tags)


class Chart(Record):
    """The files of a chart, by their paths within it."""

    files: Mapping[str, File] = field(default_factory=dict)
    missing: tuple[Dependency, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def deployed_files(self) -> frozenset[str]:
        """The files of the repository that make it a chart. Its folder may hold others too."""
        own = (file for path, file in self.files.items() if _DEPLOYED.fullmatch(path))
        return frozenset(file.origin for file in own if file.origin)

    def complete(self, downloads: Downloads, values: Mapping[str, Any]) -> dict[str, File]:
        """Return the files with the missing charts. Raises NotRenderedError."""
        files = dict(self.files)
        values = merge_values((first_mapping(files.get(VALUES_FILE), VALUES_FILE), values))
        for dependency in self.missing:
            if dependency.is_enabled(values):
                found = unpacked(downloads.chart(dependency.chart))
            else:
                # Helm applies the condition only to a chart whose version is in the range.
                version = re.sub(r"[xX*]", "0", dependency.chart.version).lstrip("~^>= ")
                stub = {"apiVersion": "v2", "name": dependency.chart.name}
                found = {CHART_FILE: File(as_json(stub | {"version": version.split(" ")[0]}))}
            files |= {within(dependency.folder, path): file for path, file in found.items()}
        return files


def remote_chart(chart: RemoteChart) -> Chart:
    """Return a chart that is downloaded when it is rendered."""
    return Chart(missing=(Dependency(ROOT, chart),))


@lru_cache(maxsize=64)  # many releases share a chart
def local_chart(tree: Tree, folder: str, depth: int = 0) -> Chart:
    """Return the chart in a folder or an archive. Raises NotRenderedError."""
    if archive := tree.file(folder):
        return Chart(unpacked(archive.content))
    if depth > _MAX_DEPTH or tree.file(within(folder, CHART_FILE)) is None:
        raise RenderError(f"{folder} is no Helm chart")
    files = _with_archives_unpacked(_own_files(tree, folder))
    missing = list[Dependency]()
    notes = list[str]()
    for wanted in _absent_dependencies(files):
        name = text_at(wanted, "name")
        repository = text_at(wanted, "repository")
        place = within("charts", name)
        other = _local_dependency(tree, folder, wanted)
        if other is None:
            conditions = tuple(filter(None, text_at(wanted, "condition").split(",")))
            remote = RemoteChart(
                repository, name, _locked(files, name) or text_at(wanted, "version")
            )
            missing.append(
                Dependency(place, remote, conditions, tuple(strings_in(wanted.get("tags"))))
            )
            continue
        chart = local_chart(tree, other, depth + 1)
        files |= {within(place, path): file for path, file in chart.files.items()}
        missing += (Dependency(within(place, each.folder), each.chart) for each in chart.missing)
        if not repository.startswith("file://"):
            notes.append(f"the dependency {name} is taken from {other}")
    return Chart(files, tuple(missing), tuple(notes))


@lru_cache(maxsize=2)
def chart_folders(tree: Tree) -> list[str]:
    """Return the folders of all charts in a repository; none if it has too many files."""
    with suppress(NotRenderedError):
        return [parent_folder(p) for p in tree.below(ROOT) if p.rpartition("/")[2] == CHART_FILE]
    return []


def _own_files(tree: Tree, folder: str) -> dict[str, File]:
    """Return the files in a chart's folder. A hidden folder counts if another file names it."""

    def is_named(name: str) -> bool:
        readers = (
            tree.file(path)
            for path in tree.below(folder)
            if "/." not in f"/{relpath(path, folder)}"
        )
        return any(file and os.fsencode(f"{name}/") in file.content for file in readers)

    paths = tree.below(folder, cache(is_named))
    return {relpath(path, folder): file for path in paths if (file := tree.file(path))}


def _absent_dependencies(files: Mapping[str, File]) -> Iterator[dict[str, Any]]:
    paths = (path for path in files if re.fullmatch(rf"charts/[^/]+/{CHART_FILE}", path))
    present = {text_at(first_mapping(files[path], path), "name") for path in paths}
    for name in (CHART_FILE, "requirements.yaml"):
        wanted = mappings_in_list(first_mapping(files.get(name), name).get("dependencies"))
        names = [text_at(each, "name") for each in wanted]
        for each, its_name in zip(wanted, names, strict=True):
            if its_name not in present:
                present.add(its_name)
                # With aliases, one condition does not disable the chart.
                yield each if names.count(its_name) == 1 else {**each, "condition": "", "tags": []}


def _locked(files: Mapping[str, File], name: str) -> str:
    locked = mappings_in_list(
        first_mapping(files.get("Chart.lock"), "Chart.lock").get("dependencies")
    )
    return next((text_at(each, "version") for each in locked if each.get("name") == name), "")


def _local_dependency(tree: Tree, folder: str, wanted: Mapping[str, Any]) -> str | None:
    """Return the folder of a dependency; None if the repository does not have it."""
    name = text_at(wanted, "name")
    repository = text_at(wanted, "repository")
    if repository.startswith("file://"):
        return within(folder, repository.removeprefix("file://"))
    beside = within(parent_folder(folder), name)
    about = first_mapping(tree.file(within(beside, CHART_FILE)), CHART_FILE)
    fits = _is_in_range(text_at(about, "version"), text_at(wanted, "version"))
    return beside if beside != folder and about.get("name") == name and fits else None


def _is_in_range(version: str, wanted: str) -> bool:
    """Return whether a version is known to be in a range such as "2.x.x", "1.4.*" or "^1.4.0"."""
    if not (match := _RANGE.fullmatch(wanted)):
        return False
    fixed = {"^": 1, "~": 2}.get(match["sign"])
    numbers = match["numbers"].split(".")[:fixed] if match["numbers"] else []
    return version.removeprefix("v").split(".")[: len(numbers)] == numbers


def unpacked(archive: bytes) -> dict[str, File]:
    """Return the regular files in the archive of a chart. Raises NotRenderedError."""
    return _with_archives_unpacked(dict(_members(archive)))


def _with_archives_unpacked(files: dict[str, File]) -> dict[str, File]:
    """Replace the packed dependencies by their files, at any depth."""
    packed = list(filter(_PACKED.fullmatch, files))
    size = 0
    while packed:
        archive = packed.pop()
        for name, file in _members(files.pop(archive, File(b"")).content):
            path = within(archive.removesuffix(".tgz"), name)
            files[path], size = file, size + len(file.content)
            packed += filter(_PACKED.fullmatch, [path])
            if size > MAX_INPUT_BYTES or len(files) > MAX_FILES:
                raise RenderError(_TOO_LARGE)
    return files


def _members(archive: bytes) -> Iterator[tuple[str, File]]:
    size = 0
    try:
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r:gz") as opened:
            for number, member in enumerate(opened):
                if (size := size + member.size) > MAX_INPUT_BYTES or number > MAX_FILES:
                    raise RenderError(_TOO_LARGE)
                if member.isfile() and (stream := opened.extractfile(member)):
                    yield within(ROOT, member.name.partition("/")[2]), File(stream.read())
    except (tarfile.TarError, OSError, EOFError, zlib.error) as error:
        raise RenderError("the archive of a chart is broken") from error
