"""The kustomizations, charts and plain files from which the rendering of a repository starts."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.ecosystem.custom_resources import text_at
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME
from kschedx.model.repository.builds import (
    Build,
    Item,
    Name,
    PlainFiles,
    Unreachable,
    first_mapping,
    items_in,
)
from kschedx.model.repository.charts import chart_folders, local_chart
from kschedx.model.repository.context import BuildTools
from kschedx.model.repository.helm import HelmBuild
from kschedx.model.repository.kustomize import Collector, kustomization_in
from kschedx.model.repository.problems import NotRenderedError, OutOfReachError
from kschedx.model.repository.references import (
    references_of,
    references_of_helmfile,
    referred_files,
)
from kschedx.model.repository.tree import ROOT, File, Tree, content_of, parent_folder, within
from kschedx.model.repository.unknown_values import ChartWithoutValues
from kschedx.model.snapshot.files.sources import MANIFEST_SUFFIXES, Document, is_encrypted
from kschedx.model.snapshot.files.unrendered import (
    CHART,
    CHART_FILE,
    HELMFILE,
    KUSTOMIZATION,
    KUSTOMIZATION_FILES,
    declares_builds,
    hidden_folder_in,
    split,
    tool_for,
)
from kschedx.model.snapshot.snapshot import Source

FOLDER: Final = "folder"
FILE: Final = "file"
OF_HELMFILES: Final = "helmfiles can run programs, so they and their charts are not rendered"


class ChartOptions(Record):
    """The user's options for a chart that no deploy tool declares."""

    values: Sequence[File] = ()
    """The files of --values. One with an origin is read from each version of the repository."""
    settings: Sequence[str] = ()
    release: str = ""

    @property
    def is_given(self) -> bool:
        return bool(self.values or self.settings or self.release)


class Root(Record):
    """A kustomization, a chart or some plain files that nothing else in the input includes."""

    tool: str
    """KUSTOMIZATION, CHART, HELMFILE or FOLDER, or FILE for declarations that nothing renders."""
    folder: str
    """The folder, or for HELMFILE and FILE the file."""
    files: tuple[str, ...]
    """The file that marks the folder, or the plain files."""
    why: str = ""
    """Why it is not rendered; empty if it is."""

    def builds(
        self, tree: Tree, head: Tree, tools: BuildTools, options: ChartOptions
    ) -> list[Build]:
        """Return its builds in a version of the repository. The roots were found in `head`."""
        name = Name(self.tool, "", self.folder)
        source = Source(self.files[0], 1, 1)
        try:
            if self.why:
                patterns = self.references(tree, tools) if tools.has_base else []
                files, refusal = referred_files(patterns, tree, tools), OutOfReachError(self.why)
                if self.tool != CHART:
                    return [Unreachable(name=name, source=source, files=files, error=refusal)]
                chart = self._chart(tree, tools, options)
                return [
                    ChartWithoutValues(
                        name=name,
                        source=source,
                        files=files,
                        error=refusal,
                        inner=chart.chart.deployed_files,
                        with_defaults=chart,
                    )
                ]
            if self.tool == FOLDER:
                return list(self._plain_files(tree, head))
            if self.tool == CHART and tree.file(self.files[0]):
                return [self._chart(tree, tools, options)]
            if self.tool == KUSTOMIZATION and (found := kustomization_in(tree, self.folder)):
                collector = Collector(tools.downloads, tools.server, absent=tools.absent_files)
                return [collector.build(tree, self.folder, found[1], name, source)]
        except NotRenderedError as error:
            files = referred_files([self.folder] if tools.has_base else [], tree, tools)
            return [Unreachable(name=name, source=source, files=files, error=error)]
        return []

    def references(self, tree: Tree, tools: BuildTools) -> list[str]:
        """Return the patterns of the paths that it would read if it were rendered."""
        if self.tool == HELMFILE:
            return references_of_helmfile(tree, self.folder)
        items = objects_in(tree, self.folder) if self.tool == FILE else []
        return [self.folder, *(p for item in items for p in references_of(item, tree, tools))]

    def _chart(self, tree: Tree, tools: BuildTools, options: ChartOptions) -> HelmBuild:
        about = first_mapping(tree.file(self.files[0]), self.files[0])
        release = options.release or re.sub(r"[^a-z0-9.]", "-", text_at(about, "name").lower())
        values = (tree.file(file.origin) if file.origin else file for file in options.values)
        return HelmBuild(
            name=Name(CHART, "", self.folder),
            source=Source(self.files[0], 1, 1),
            chart=local_chart(tree, self.folder),
            release=release or "release-name",
            namespace=tools.namespace,
            server=tools.server,
            values=list(filter(None, values)),
            options=[f"--set={setting}" for setting in options.settings],
            secrets=frozenset(re.findall(r"=([^,]*)", ",".join(options.settings))),
            checks_schema=bool(options.values or options.settings),  # defaults may be incomplete
            prunes=True,
            annotations={RELEASE_NAME: release},
        ).with_files()

    def _plain_files(self, tree: Tree, head: Tree) -> Iterator[Build]:
        """Yield one build for each folder, so that a change touches only that."""
        by_folder: dict[str, list[str]] = {}
        for path in self.files:
            by_folder.setdefault(parent_folder(path), []).append(path)
        for folder, paths in by_folder.items():
            deleted = sorted(set(tree.names(folder)).difference(head.names(folder)))
            paths += (within(folder, n) for n in deleted if n.endswith(MANIFEST_SUFFIXES))
            files = {p: f for p in paths if (f := tree.file(p)) and not is_encrypted(f.content)}
            name = Name(FOLDER, "", folder)
            source = Source(paths[0], 1, 1)
            yield PlainFiles(name=name, source=source, files=files, is_as_written=True)


def find_roots(tree: Tree, paths: Sequence[str]) -> tuple[list[Root], list[str]]:
    """Return the roots among these files, and the manifests that their kustomization leaves out.

    Each folder with objects of Flux or Argo CD is a root, and all other plain files are one.
    """
    helmfiles = {path: None for path in paths if tool_for(path, content_of(tree, path)) == HELMFILE}
    others = (Document(path, b"") for path in paths if path not in helmfiles)
    plain, unrendered = split(others, lambda document: _if_valid(tree, document.name))
    roots = [
        Root(each.tool, each.folder, (each.source.file,))
        for each in unrendered
        if each.tool != CHART or _if_valid(tree, each.source.file).get("type") != "library"
    ]
    roots += (Root(HELMFILE, path, (path,), OF_HELMFILES) for path in helmfiles)
    with_kustomization = {
        parent_folder(p) for p in paths if p.rpartition("/")[2] in KUSTOMIZATION_FILES
    }
    unlisted = [each.name for each in plain if parent_folder(each.name) in with_kustomization]
    loose = [each.name for each in plain if parent_folder(each.name) not in with_kustomization]
    entries = dict.fromkeys(parent_folder(p) for p in loose if declares_builds(content_of(tree, p)))
    roots += (Root(FOLDER, f, tuple(p for p in loose if parent_folder(p) == f)) for f in entries)
    if rest := tuple(path for path in loose if parent_folder(path) not in entries):
        roots.append(Root(FOLDER, ROOT, rest))
    return roots, unlisted


def left_out(tree: Tree, path: str, tool: str) -> Root:
    """Return the root that says why nothing renders a marker file, or one with declarations."""
    folder = parent_folder(path)
    if hidden_folder_in(folder):
        why = "it is in a hidden folder, and nothing includes it"
    elif any(charts_around(tree, folder if tool == CHART else path)):
        why = "it is in the folder of a chart, which does not include it"
    elif tool != FILE:
        why = "nothing that is rendered includes it"
    elif objects_in(tree, path):
        why = "no kustomization that is rendered lists it"
    else:
        why = "it is a template, or not valid YAML"
    return Root(tool, path if tool in (FILE, HELMFILE) else folder, (path,), why)


def objects_in(tree: Tree, path: str) -> list[Item]:
    """Return the objects of a file as it is written; none if it is not valid."""
    with suppress(NotRenderedError):
        return list(items_in(content_of(tree, path), path, path))
    return []


def _if_valid(tree: Tree, path: str) -> dict[str, Any]:
    """Return the mapping in a file. An invalid one fails when it is rendered."""
    with suppress(NotRenderedError):
        return first_mapping(tree.file(path), path)
    return {}


def manifest_paths(tree: Tree) -> list[str]:
    """Return all files of a repository that may be manifests; none if it has too many."""
    with suppress(NotRenderedError):
        names = (*MANIFEST_SUFFIXES, f"/{KUSTOMIZATION_FILES[-1]}")
        return [path for path in tree.below(ROOT) if f"/{path}".endswith(names)]
    return []


def sources_in(tree: Tree) -> dict[Name, list[Item]]:
    """Return the sources of Flux in all files of a repository."""
    found: dict[Name, list[Item]] = {}
    for path in manifest_paths(tree):
        content = content_of(tree, path)
        if b"source.toolkit.fluxcd.io/v" in content and b"CustomResourceDefinition" not in content:
            for item in objects_in(tree, path):
                found.setdefault(item.name._replace(namespace=""), []).append(item)
    return found


def changed_charts(new: Tree, old: Tree) -> set[str]:
    """Return the folder names of the charts that differ between two versions of a repository."""
    changed = set()
    for folder in chart_folders(new):
        try:
            is_same = local_chart(new, folder).files == local_chart(old, folder).files
        except NotRenderedError:
            is_same = False
        if not is_same:
            changed.add(_chart_word(folder))
    return changed


def charts_around(tree: Tree, path: str) -> Iterator[str]:
    """Yield the folder names of the charts that hold a file."""
    while path != ROOT:
        if tree.file(within(path := parent_folder(path), CHART_FILE)):
            yield _chart_word(path)


def _chart_word(folder: str) -> str:
    """Return a word that each release of the chart in a folder has."""
    return "chart" if folder == ROOT else folder.rpartition("/")[2]
