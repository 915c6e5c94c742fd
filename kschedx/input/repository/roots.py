"""Finds the roots of a repository: the places from which `kschedx check` starts to render.

A *root* is a kustomization, a chart, a helmfile or a set of plain manifests that nothing else in
the input includes. With `base/` and `overlays/prod/`, only the overlay is a root. A root gives
*builds*, each of which is one run of kustomize or Helm, or a folder of manifests. A *declaration*
is an object of Flux or Argo CD that stands for further builds, and a `Tree` is one version of the
repository's files.
"""

import re
from collections.abc import Hashable, Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.nested_values import text_at
from kschedx.base.record import Record, replace
from kschedx.input.files.manifest_builder import RENDER_IT_YOURSELF
from kschedx.input.files.sources import MANIFEST_SUFFIXES, Document, is_encrypted
from kschedx.input.files.unrendered import (
    CHART,
    CHART_FILE,
    HELMFILE,
    KUSTOMIZATION,
    KUSTOMIZATION_FILES,
    declares_builds,
    hidden_folder_in,
    split_plain_and_unrendered,
    tool_for,
)
from kschedx.input.repository.builds import (
    Build,
    Item,
    Name,
    PlainFiles,
    UnrenderableBuild,
    first_mapping,
    items_in,
)
from kschedx.input.repository.charts import chart_folders, local_chart
from kschedx.input.repository.context import BuildTools
from kschedx.input.repository.environments import find_environments
from kschedx.input.repository.flux_sources import FLUX_SYSTEM_SOURCE
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.kustomize import kustomization_in
from kschedx.input.repository.kustomize_collector import KustomizeCollector
from kschedx.input.repository.problems import NotRenderedError, OutOfReachError
from kschedx.input.repository.references import (
    declared_folders,
    references_of,
    references_of_helmfile,
    referred_files,
)
from kschedx.input.repository.tree import ROOT, File, Tree, content_of, join_in_tree, parent_folder
from kschedx.input.repository.unknown_values import ChartWithoutValues
from kschedx.model.ecosystem.deploy_tools import RELEASE_NAME
from kschedx.model.snapshot.snapshot import Source

FOLDER: Final = "folder"
"""The `Root.tool` of plain manifests, which need no program."""
FILE: Final = "file"
"""The `Root.tool` of a file with declarations that nothing renders."""
HELMFILE_SKIP_REASON: Final = (
    "helmfiles can run programs, so they and their charts are not rendered"
)
"""The reason that the user is given for a helmfile, and for a chart that it deploys."""


class ChartOptions(Record):
    """The user's options for a chart that no deploy tool declares."""

    values: Sequence[File] = ()
    """The files of --values. A file of the repository is read anew from each of its versions."""
    settings: Sequence[str] = ()
    """The arguments of --set."""
    release: str = ""
    """The name of the release, from --release; empty for the name of the chart."""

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
    """The file that marks the root, such as its Chart.yaml, or for FOLDER all the manifests."""
    skip_reason: str = ""
    """The reason why the root is not rendered; empty if it is rendered."""
    remedy: str = RENDER_IT_YOURSELF
    """What the user can do to get a root with a `skip_reason` checked."""
    environment: str = ""
    """The file that tells this root from others with the same folder; usually empty."""

    def builds(
        self, tree: Tree, head: Tree, tools: BuildTools, options: ChartOptions
    ) -> list[Build]:
        """Return the root's builds in `tree`; none if that version lacks the root.

        `head` is the current version, in which the root was found. A root that cannot be rendered
        gives one `UnrenderableBuild` build, which holds the error.
        """
        name = Name(self.tool, "", self.folder)
        source = Source(self.files[0], 1, 1)
        try:
            if self.skip_reason:
                return [self._unrendered_build(name, source, tree, tools, options)]
            if self.tool == FOLDER:
                return list(self._plain_file_builds(tree, head))
            if self.tool == CHART and tree.file(self.files[0]):
                return [self._helm_build(tree, tools, options)]
            if self.tool == KUSTOMIZATION and (
                kustomization := kustomization_in(tree, self.folder)
            ):
                _, content = kustomization
                collector = KustomizeCollector(
                    tools.downloads, tools.kube_version, absent=tools.absent_files
                )
                return [collector.build(tree, self.folder, content, name, source)]
        except NotRenderedError as error:
            # The files are needed only with --base-ref, to see if the change affects the root.
            files = referred_files([self.folder] if tools.has_base else [], tree, tools)
            return [UnrenderableBuild(name=name, source=source, files=files, error=error)]
        return []

    def _unrendered_build(
        self, name: Name, source: Source, tree: Tree, tools: BuildTools, options: ChartOptions
    ) -> Build:
        """Return a build that gives no objects, and that reports `skip_reason` instead."""
        # With --base-ref, these files show whether the user's change affects the root.
        patterns = self.references(tree, tools) if tools.has_base else []
        files = referred_files(patterns, tree, tools)
        error = OutOfReachError(self.skip_reason, self.remedy)
        if self.tool != CHART:
            return UnrenderableBuild(name=name, source=source, files=files, error=error)
        # The syntax of a chart can be checked even if its values are unknown.
        with_defaults = self._helm_build(tree, tools, options)
        return ChartWithoutValues(
            name=name,
            source=source,
            files=files,
            error=error,
            own_files=with_defaults.chart.deployed_files,
            with_defaults=with_defaults,
        )

    def references(self, tree: Tree, tools: BuildTools) -> list[str]:
        """Return the patterns of the paths that the root would read if it were rendered."""
        if self.tool == HELMFILE:
            return references_of_helmfile(tree, self.folder)
        patterns = [self.folder]
        if self.tool == FILE:
            for item in objects_in_file(tree, self.folder):
                patterns += references_of(item, tree, tools)
        return patterns

    def _helm_build(self, tree: Tree, tools: BuildTools, options: ChartOptions) -> HelmBuild:
        """Return the build that renders the root's chart with the user's `options`."""
        chart_yaml = first_mapping(tree.file(self.files[0]), self.files[0])
        chart_name = text_at(chart_yaml, "name")
        release = options.release or re.sub(r"[^a-z0-9.]", "-", chart_name.lower()).strip("-.")
        # A file with a `repository_path` is in the repository, so it is read from this version.
        values = (
            tree.file(file.repository_path) if file.repository_path else file
            for file in options.values
        )
        return HelmBuild(
            name=Name(CHART, "", self.folder),
            source=Source(self.files[0], 1, 1),
            chart=local_chart(tree, self.folder),
            release_name=release or "release-name",
            namespace=tools.namespace,
            kube_version=tools.kube_version,
            values_files=list(filter(None, values)),
            options=[f"--set={setting}" for setting in options.settings],
            # Any value of --set may be a secret, so it is masked in helm's error messages.
            secrets=frozenset(re.findall(r"=([^,]*)", ",".join(options.settings))),
            prunes=True,
            upgrade_to=tools.revision_of(tree, self.files[0]) or int(bool(options.release)),
            annotations={RELEASE_NAME: release},
        ).with_files()

    def _plain_file_builds(self, tree: Tree, head: Tree) -> Iterator[Build]:
        """Yield one build for each folder of manifests, so that a change affects no other one."""
        by_folder: dict[str, list[str]] = {}
        for path in self.files:
            by_folder.setdefault(parent_folder(path), []).append(path)
        for folder, paths in by_folder.items():
            # An older version also has the manifests that have been deleted since.
            deleted = sorted(set(tree.entry_names(folder)).difference(head.entry_names(folder)))
            paths += (
                join_in_tree(folder, each)
                for each in deleted
                if each.lower().endswith(MANIFEST_SUFFIXES)
            )
            files: dict[str, File] = {}
            for path in paths:
                file = tree.file(path)
                if file and not is_encrypted(file.content):
                    files[path] = file
            name = Name(FOLDER, "", folder)
            source = Source(paths[0], 1, 1)
            yield PlainFiles(name=name, source=source, files=files, is_as_written=True)


def find_roots(tree: Tree, paths: Sequence[str]) -> tuple[list[Root], list[str]]:
    """Return the roots among the files at `paths`, and the unlisted manifests.

    A manifest is unlisted if it lies beside a kustomization that does not include it.
    """
    helmfiles = {path: None for path in paths if tool_for(path, content_of(tree, path)) == HELMFILE}
    documents = (Document(path, b"") for path in paths if path not in helmfiles)
    manifests, charts_and_kustomizations = split_plain_and_unrendered(
        documents, lambda document: _mapping_in_file(tree, document.name)
    )
    roots = []
    for outermost in charts_and_kustomizations:
        marker = outermost.source.file
        # A library chart cannot be installed by itself.
        is_library = (
            outermost.tool == CHART and _mapping_in_file(tree, marker).get("type") == "library"
        )
        if not is_library:
            roots.append(Root(outermost.tool, outermost.folder, (marker,)))
    roots += (Root(HELMFILE, path, (path,), HELMFILE_SKIP_REASON) for path in helmfiles)

    kustomization_folders = {
        parent_folder(path) for path in paths if path.rpartition("/")[2] in KUSTOMIZATION_FILES
    }
    unlisted = []
    standalone = []
    for manifest in manifests:
        folder = parent_folder(manifest.name)
        if folder not in kustomization_folders:
            standalone.append(manifest.name)
        elif _is_root_application(tree, manifest.name):
            roots.append(Root(FOLDER, folder, (manifest.name,)))
        else:
            unlisted.append(manifest.name)
    roots += _roots_of_plain_files(tree, standalone)
    return roots, unlisted


def _is_root_application(tree: Tree, path: str) -> bool:
    """Return whether a file has an Application for its own folder, which is applied by hand."""
    if not declares_builds(content_of(tree, path)):
        return False
    items = (item for item in objects_in_file(tree, path) if item.name.kind == "Application")
    return any(parent_folder(path) in declared_folders(item.spec) for item in items)


def _roots_of_plain_files(tree: Tree, paths: Sequence[str]) -> Iterator[Root]:
    """Yield a root for each folder that has declarations, and one root for all other files."""
    declaring_folders = dict.fromkeys(
        parent_folder(path) for path in paths if declares_builds(content_of(tree, path))
    )
    for folder in declaring_folders:
        yield Root(FOLDER, folder, tuple(path for path in paths if parent_folder(path) == folder))
    other_files = tuple(path for path in paths if parent_folder(path) not in declaring_folders)
    if other_files:
        yield Root(FOLDER, ROOT, other_files)


def split_by_environment(tree: Tree, root: Root) -> list[Root]:
    """Return a root for each environment of a folder with declarations; else only `root`.

    For example, `dev.yaml` and `live.yaml` may define an ApplicationSet of the same name. One
    cluster cannot have both, so each is rendered alone, with the folder's other files.
    """
    is_one_folder = root.tool == FOLDER and all(
        parent_folder(path) == root.folder for path in root.files
    )
    if not is_one_folder or not any(declares_builds(content_of(tree, path)) for path in root.files):
        return [root]
    objects: dict[str, dict[Hashable, Any]] = {}
    for path in root.files:
        named = (
            item for item in objects_in_file(tree, path) if text_at(item.value, "metadata.name")
        )
        objects[path] = {(item.group, item.name): item.value for item in named}
    return [
        replace(
            root,
            files=tuple(path for path in root.files if path in environment.paths),
            environment=environment.name,
        )
        for environment in find_environments(objects)
    ] or [root]


def root_for_left_out_file(tree: Tree, path: str, tool: str) -> Root:
    """Return a root whose `skip_reason` explains why nothing renders the file at `path`.

    The file is a kustomization, a Chart.yaml, a helmfile or a file with declarations. `tool` says
    which.
    """
    folder = parent_folder(path)
    remedy = "name it in the command, or leave it out with --exclude"
    if hidden_folder_in(folder):
        why = "it is in a hidden folder, and nothing includes it"
    # For a Chart.yaml, the search begins above its folder, so that it does not find itself.
    elif any(charts_around(tree, folder if tool == CHART else path)):
        why = "it is in the folder of a chart, which does not include it"
    elif tool != FILE:
        why = "nothing that is rendered includes it"
    elif objects_in_file(tree, path):
        why = "no kustomization that is rendered lists it"
    else:
        why = "it is a template, or not valid YAML"
        remedy = f"correct its YAML, or {RENDER_IT_YOURSELF}"
    return Root(tool, path if tool in (FILE, HELMFILE) else folder, (path,), why, remedy)


def objects_in_file(tree: Tree, path: str) -> list[Item]:
    """Return the objects of a file as it is written; none if the file is not valid YAML."""
    with suppress(NotRenderedError):
        return list(items_in(content_of(tree, path), path, path))
    return []


def _mapping_in_file(tree: Tree, path: str) -> dict[str, Any]:
    """Return the YAML mapping in a file; empty if it is invalid, which rendering reports later."""
    with suppress(NotRenderedError):
        return first_mapping(tree.file(path), path)
    return {}


def manifest_paths(tree: Tree) -> list[str]:
    """Return all files of a repository that may be manifests."""
    # A kustomization's file may also be called "Kustomization", without a suffix.
    endings = (*MANIFEST_SUFFIXES, f"/{KUSTOMIZATION_FILES[-1]}")
    return [path for path in tree.all_files() if f"/{path}".endswith(endings)]


def flux_sources_by_name(tree: Tree) -> dict[Name, list[Item]]:
    """Return the objects of all files that mention Flux's sources, such as a GitRepository.

    The key is the object's kind and name, with an empty namespace.
    """
    objects: dict[Name, list[Item]] = {}
    for path in manifest_paths(tree):
        content = content_of(tree, path)
        if b"source.toolkit.fluxcd.io/v" in content and b"CustomResourceDefinition" not in content:
            for item in objects_in_file(tree, path):
                objects.setdefault(item.name._replace(namespace=""), []).append(item)
    return objects


def is_flux_system(*versions: Tree | None) -> bool:
    """Return whether one of these versions of a repository seems to be Flux's source flux-system.

    That is so if it installs Flux, or if it has a folder that an object takes from that source.
    """
    for tree in filter(None, versions):
        for path in manifest_paths(tree):
            content = content_of(tree, path)
            if b"flux" not in content:
                continue
            for item in objects_in_file(tree, path):
                paths = "sourceRef.name", "chart.spec.sourceRef.name"
                uses_it = FLUX_SYSTEM_SOURCE in (text_at(item.spec, each) for each in paths)
                folders = [each for each in declared_folders(item.spec) if each != ROOT]
                if item.name.kind == "FluxInstance" or (
                    uses_it and any(map(tree.is_folder, folders))
                ):
                    return True
    return False


def changed_charts(new: Tree, old: Tree) -> set[str]:
    """Return the folder names of the charts that differ between two versions of a repository."""
    changed = set()
    for folder in chart_folders(new):
        try:
            is_same = local_chart(new, folder).files == local_chart(old, folder).files
        except NotRenderedError:
            is_same = False
        if not is_same:
            changed.add(_search_word_for_chart(folder))
    return changed


def charts_around(tree: Tree, path: str) -> Iterator[str]:
    """Yield the folder names of the charts that contain `path`, the innermost first."""
    while path != ROOT:
        path = parent_folder(path)
        if tree.file(join_in_tree(path, CHART_FILE)):
            yield _search_word_for_chart(path)


def _search_word_for_chart(folder: str) -> str:
    """Return a word that occurs in any HelmRelease of the chart in `folder`.

    That is the folder's name. The repository's root has no name, so the key `chart` stands in.
    """
    return "chart" if folder == ROOT else folder.rpartition("/")[2]
