"""Finds what to render in the paths that the user gives to `kschedx check`, and renders it.

`Repository` finds the *roots*: the kustomizations, charts and folders of manifests that nothing
else includes. A root gives *builds*, each of which is one run of kustomize or Helm, or a set of
plain manifests. Their output may contain *declarations*: objects of Flux or Argo CD, such as a
HelmRelease, that stand for further builds.

With --base-ref, each root is also rendered at that git revision, the *base*, and builds that are
the same in both versions are skipped where possible.
"""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import chain
from pathlib import Path

from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, printable
from kschedx.input.files.exclusions import Exclusions
from kschedx.input.files.sources import Document, repository_around
from kschedx.input.files.unrendered import (
    CHART,
    HELMFILE,
    declared_kinds,
    marker_files,
    tool_for,
)
from kschedx.input.repository.absent_files import AbsentFiles
from kschedx.input.repository.builds import Build, Item, Name, PlainFiles, UnrenderableBuild
from kschedx.input.repository.context import BuildTools
from kschedx.input.repository.downloads import Downloads
from kschedx.input.repository.flux_sources import common_definition
from kschedx.input.repository.git import Commit, base_commit, remotes_of, work_tree_branches
from kschedx.input.repository.kustomize import KustomizeBuild
from kschedx.input.repository.local_sources import LocalSources
from kschedx.input.repository.problems import NotRenderedError, SetupError
from kschedx.input.repository.references import references_of, references_of_template, refers_to
from kschedx.input.repository.rendering import (
    BuildOutput,
    Renderer,
    Rendering,
    run_changed_builds,
)
from kschedx.input.repository.roots import (
    FILE,
    FOLDER,
    HELMFILE_SKIP_REASON,
    ChartOptions,
    Root,
    changed_charts,
    find_roots,
    flux_sources_by_name,
    is_flux_system,
    objects_in_file,
    root_for_left_out_file,
    split_by_environment,
)
from kschedx.input.repository.tree import (
    ROOT,
    EditedTree,
    File,
    Tree,
    TreeEntry,
    WorkTree,
    content_of,
    is_below,
    join_in_tree,
)
from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Source


class Base(Record):
    """The revision that --base-ref names, and the work tree that is compared with it."""

    ref: str
    commit: Commit
    work_tree: Tree

    @classmethod
    def around(cls, paths: Sequence[str], ref: str) -> Base:
        """Open `ref` in the repository that has `paths`. Raises KschedxError."""
        folder = _folder_around(paths)
        work_tree = WorkTree(folder)
        return cls(ref, base_commit(folder, ref, work_tree), work_tree)


class RepositoryOptions(Record):
    """The options of `check` that concern rendering."""

    base: Base | None = None
    download: bool = False
    values: Sequence[Document] = ()
    """The files of --values."""
    settings: Sequence[str] = ()
    """The arguments of --set."""
    release: str = ""
    """The name of the Helm release, from --release."""
    exclusions: Exclusions = Exclusions()
    local_sources: Sequence[str] = ()
    """The names of Flux's sources and the URLs that stand for this checkout (--local-source)."""


class Successor(Record):
    """A build of the work tree to which the objects of a removed root have moved."""

    root: Root
    build_name: Name


class RenderedRoot(Record):
    """One root, rendered as it is now (`new`) and as it was in the base (`old`), if any."""

    root: Root
    new: Rendering
    old: Rendering | None = None
    successor: Successor | None = None
    """Where the root is now, if the change moves or renames it."""

    def changed_build_names(self) -> list[Name]:
        """Return the names of the builds that differ from the base; all, if there is no base."""
        if self.old is None:
            return list(self.new.builds)
        names = dict.fromkeys((*self.new.builds, *self.old.builds))
        return [name for name in names if _differs(name, self.new, self.old)]

    def has_unknown_objects(self, name: Name) -> bool:
        """Return whether the current objects of a build are unknown because rendering fails.

        A build that only the base has counts too if a build that it depended on now fails. It may
        only seem to be deleted.
        """
        chain = (
            self.old.dependency_chain(name) if self.old and name not in self.new.builds else [name]
        )
        return any(self.new.outputs.get(build, BuildOutput()).error for build in chain)


def _differs(name: Name, new: Rendering, old: Rendering) -> bool:
    """Return whether the build with this name has to be checked as changed."""
    build = new.builds.get(name)
    old_build = old.builds.get(name)
    if build is None or old_build is None:
        return True
    output = new.outputs.get(name, BuildOutput())
    old_output = old.outputs.get(name, BuildOutput())
    if build.has_same_input(old_build):
        # If its program is missing, an unchanged build may hide a declared one that has changed.
        return isinstance(output.error, SetupError) and build.may_declare_builds
    # The input differs. Equal objects prove nothing if the build fails, is rendered without some
    # piece (a gap), or has plain files, of which the invalid ones give no objects.
    if output.error or build.omitted_parts or isinstance(build, PlainFiles):
        return True
    return [item.value for item in output.items] != [item.value for item in old_output.items]


class _Referrer(Record):
    """A helmfile or a declaration, and the patterns of the paths that it may deploy."""

    name: str
    file: str
    """The file that has the declaration; empty for a helmfile and for a rendered declaration."""
    patterns: Sequence[str]


class Repository:
    """The repository that holds the files which the user has named.

    Unless a docstring says otherwise, a path is relative to `folder`, the repository's root.
    """

    def __init__(
        self, paths: Sequence[str], documents: Iterable[Document], options: RepositoryOptions
    ) -> None:
        """Find the roots. Raises KschedxError if the base cannot be read.

        `paths` are the arguments as the user typed them, and `documents` the files found there.
        """
        self._shows_absolute_paths = all(Path(path).is_absolute() for path in paths)
        self.folder = _folder_around(paths)
        self._is_working_directory = self.folder == Path.cwd()
        self.tree = options.base.work_tree if options.base else WorkTree(self.folder)
        self._folder_paths: dict[str, str | None] = {}
        self.named_paths = set(filter(None, map(self._path_of, paths)))
        """The files and folders of the repository that the user has named."""
        self.options = options

        self.other_documents: list[Document] = []
        """The documents that are not files of the repository, or cannot be read."""
        self.named_documents: dict[str, Document] = {}
        """The files of the repository that the user has named one by one, by their paths."""
        input_files: list[str] = []
        for document in documents:
            document_path = self._path_of(document.name)
            if document_path is None or document.skip_reason:
                self.other_documents.append(document)
            else:
                input_files.append(document_path)
                if not document.is_from_folder_or_archive:
                    self.named_documents[document_path] = document
        marker_paths = self._find_marker_files(paths)
        # A helmfile that ends in .gotmpl is not among the documents.
        input_files += (
            path for path in marker_paths if path.endswith(".gotmpl") and not self.is_excluded(path)
        )
        self._input_files = list(dict.fromkeys(input_files))

        roots, unlisted = find_roots(self.tree, self._input_files)
        self.roots = roots
        self.unlisted_manifests = unlisted
        """The manifests that lie beside a kustomization, but that it does not list."""
        tool_by_path = {
            path: tool_for(path, content_of(self.tree, path))
            for path in (*input_files, *marker_paths)
        }
        self.markers = {path: tool for path, tool in tool_by_path.items() if tool}
        """Each kustomization file, Chart.yaml and helmfile in the input, and its tool."""
        unmarked = (path for path, tool in tool_by_path.items() if not tool)
        self.files_with_declarations = [
            path for path in unmarked if declared_kinds(content_of(self.tree, path))
        ]
        """The other files that contain declarations."""

        values = [File(each.content, self._path_of(each.name) or "") for each in options.values]
        self.release = options.release
        self._chart_options = ChartOptions(values, options.settings, options.release)
        self._work_tree_builds: dict[Root, list[Build]] = {}
        self._is_changed_by_path: dict[str, bool] = {}
        self.renderings_by_tree: dict[Tree, list[Rendering]] = {}
        """For the work tree and the base, the renderings of all roots, once `render` has run."""
        self.base: Commit | None = None
        if options.base is not None:
            self.base = options.base.commit
            self.other_documents = [
                each for each in self.other_documents if self._has_unread_change(each, self.base)
            ]
        charts = [self.display_path(root.folder) for root in self.roots if root.tool == CHART]
        if self._chart_options.is_given and len(charts) != 1:
            raise UsageError(
                "options-contradict",
                f"--values, --set and --release are for one chart, but the input has {len(charts)}",
                hint=printable(f"name its folder, such as {charts[0]}") if charts else None,
            )

    def _find_marker_files(self, user_paths: Sequence[str]) -> list[str]:
        """Return the files below `user_paths` that mark a kustomization, a chart or a helmfile."""
        folders = filter(self._path_of, user_paths)
        is_excluded = self.options.exclusions.covers
        names = (name for folder in folders for name in marker_files(folder, is_excluded))
        return list(filter(None, map(self._path_of, names)))

    def _path_of(self, name: str) -> str | None:
        """Convert a path as the user would write it into a path of the repository.

        Return None for anything but an uncompressed regular file or a folder in the repository.
        """
        folder, file_name = os.path.split(name)
        folder_path = self._folder_path_of(folder)
        if folder_path is not None and not name.endswith(".gz"):
            # The listing of the folder saves several system calls for each of thousands of files.
            with suppress(NotRenderedError):
                if self.tree.entries(folder_path).get(file_name) is TreeEntry.FILE:
                    return join_in_tree(folder_path, file_name)
        path = Path(name)
        if name.endswith(".gz") or not (path.is_file() or path.is_dir()):
            return None
        # A file that is a symbolic link keeps its own name, but its target must be inside too.
        real = path.resolve() if path.is_dir() else path.parent.resolve() / path.name
        is_inside = real.is_relative_to(self.folder) and real.resolve().is_relative_to(self.folder)
        return real.relative_to(self.folder).as_posix() if is_inside else None

    def _folder_path_of(self, name: str) -> str | None:
        """Return a folder's path in the repository; None if it is outside, or within `.git`."""
        if name not in self._folder_paths:
            real = Path(name).resolve()
            is_inside = real.is_relative_to(self.folder) and ".git" not in real.parts
            self._folder_paths[name] = (
                real.relative_to(self.folder).as_posix() if is_inside else None
            )
        return self._folder_paths[name]

    def is_excluded(self, path: str) -> bool:
        return self.options.exclusions.covers(self.folder / path)

    def _has_unread_change(self, document: Document, base: Tree) -> bool:
        """Return whether a document that could not be read differs from the base.

        Raises UsageError for input such as a pipe, which has no version in the base.
        """
        if not document.skip_reason:
            problem = f"--base-ref compares files of one repository, and {document.name} is none"
            raise UsageError("options-contradict", printable(problem), hint="use --base")
        path = self._path_of(document.name)
        return path is not None and base.file(path) != self.tree.file(path)

    def display_path(self, path: str) -> str:
        """Return a path of the repository as the user would write it."""
        if self._is_working_directory and not self._shows_absolute_paths:
            return path
        absolute = self.folder / path
        if self._shows_absolute_paths:
            return str(absolute)
        return Path(os.path.relpath(absolute)).as_posix()

    def with_shown_path(self, source: Source) -> Source:
        """Return a position in the repository with its path as the user would write it."""
        return replace(source, file=self.display_path(source.file or ROOT))

    def renderer(self, server: Release, namespace: str) -> Renderer:
        """Return a renderer for this repository and for the Kubernetes release `server`.

        `namespace` is for the objects that state none.
        """
        # What needs git or a search of all files is computed on first use, and only once.
        local_sources = LocalSources(
            self.options.local_sources, cache(lambda: is_flux_system(self.tree, self.base))
        )
        remotes = cache(lambda: {*remotes_of(self.folder), *local_sources.repositories})
        flux_sources_in = cache(flux_sources_by_name)

        def find_flux_source(tree: Tree, name: Name) -> Item | None:
            return common_definition(flux_sources_in(tree).get(name._replace(namespace=""), []))

        downloads = Downloads(allowed=self.options.download)
        base_ref = self.options.base.ref if self.options.base else None
        branches = cache(lambda: work_tree_branches(self.folder, base_ref))
        has_base = self.base is not None
        absent = AbsentFiles(self.tree, self.base)
        tools = BuildTools(
            downloads,
            server,
            namespace,
            remotes,
            branches,
            self.is_excluded,
            has_base,
            absent,
            local_sources,
            self._revision_of,
        )
        unread_changes = cache(lambda: self._unread_changes(tools))
        return Renderer(replace(tools, find_unread_changed_files=unread_changes), find_flux_source)

    def _revision_of(self, tree: Tree, path: str) -> int:
        """Return a number for the release that a file declares; 0 unless the base has the file.

        The base is taken to be an upgrade too, as all revisions but the first are.
        """
        if self.base is None or _file_or_none(self.base, path) is None:
            return 0
        return 2 if tree is self.base else 3

    def start_rendering(self, renderer: Renderer, root: Root, tree: Tree) -> Rendering:
        """Start to render a root in `tree`. Only the builds that lead to other builds are run."""
        return Rendering(renderer, tree, self._builds(root, tree, renderer.tools))

    def _builds(self, root: Root, tree: Tree, tools: BuildTools) -> list[Build]:
        """Return the builds of a root in `tree`, which is one version of the repository.

        The builds of the work tree are cached, and are reused for the base if nothing has changed.
        """
        is_edited_tree = tree is not self.tree and tree is not self.base
        if is_edited_tree:
            return root.builds(tree, self.tree, tools, self._chart_options)
        if root not in self._work_tree_builds:
            self._work_tree_builds[root] = root.builds(
                self.tree, self.tree, tools, self._chart_options
            )
        builds = self._work_tree_builds[root]
        if tree is self.tree or (builds and all(map(self._is_as_in_base, builds))):
            return builds
        return root.builds(tree, self.tree, tools, self._chart_options)

    def _is_as_in_base(self, build: Build) -> bool:
        """Return whether `build` is a kustomization whose files are all local and unchanged."""
        # With a `collection_error`, an error from collecting its files, the list of files may be
        # incomplete.
        if not isinstance(build, KustomizeBuild) or build.collection_error or build.charts:
            return False
        return all(
            file.repository_path and not self.has_changed(path)
            for path, file in build.files.items()
        )

    def edited_tree(self, edits: Mapping[str, bytes]) -> Tree:
        """Return the work tree with new contents for some files. Nothing is written to disk."""
        return EditedTree(self.tree, edits) if edits else self.tree

    def render(
        self, renderer: Renderer, tree: Tree, on_progress: OnProgress, *, as_one: bool
    ) -> list[RenderedRoot]:
        """Render each root that no other root includes, and return them sorted by folder.

        With a base, the builds that are the same in both versions are left pending. `as_one` says
        that all goes to one cluster, so that no folder is split into environments.
        """
        # Each rendered root, with the files that it deploys.
        done: dict[Root, tuple[RenderedRoot, set[str]]] = {}
        charts = cache(lambda: changed_charts(tree, self.base or tree))
        written_referrers = cache(lambda: list(self._written_referrers(renderer.tools)))
        used_files = set[str]()
        for number, candidate in enumerate(self._roots_outermost_first(renderer)):
            on_progress("folders", number, len(self.roots))
            unused_files = tuple(path for path in candidate.files if path not in used_files)
            if not unused_files:  # an earlier root includes this one
                continue
            root = replace(candidate, files=unused_files)
            # Without --values, --set or --release, a chart would be rendered with its defaults.
            if root.tool == CHART and not self._chart_options.is_given:
                renderings = (earlier.new for earlier, _ in done.values())
                failed_referrers = _unreachable_referrers(renderings, renderer.tools)
                root = _skip_chart_if_referred_to(
                    root, chain(written_referrers(), failed_referrers)
                )
            for each in [root] if as_one else split_by_environment(tree, root):
                rendered = self._render_root(renderer, each, tree, charts)
                root_files = _used_files(rendered.new)
                # The order of the roots is only a guess, so this root may include earlier ones.
                if included := [other for other in done if root_files.issuperset(other.files)]:
                    done = {other: done[other] for other in done if other not in included}
                    used_files = set[str]().union(*(files for _, files in done.values()))
                done[each] = rendered, root_files
                used_files |= root_files
        results = [result for result, _ in done.values()]
        for root in self._roots_for_left_out_files(results):
            results.append(self._render_root(renderer, root, tree, charts))
        if tree is self.tree:
            self.renderings_by_tree[tree] = [result.new for result in results]
            if self.base is not None:
                self.renderings_by_tree[self.base] = [each.old for each in results if each.old]
        return sorted(results, key=lambda result: result.root.folder)

    def _render_root(
        self, renderer: Renderer, root: Root, tree: Tree, charts: Callable[[], Iterable[str]]
    ) -> RenderedRoot:
        """Render a root in `tree` and in the base. `charts` returns the changed charts' names."""
        new = self.start_rendering(renderer, root, tree)
        if self.base is None:
            new.run_all()
            return RenderedRoot(root, new)
        old = self.start_rendering(renderer, root, self.base)
        # A changed file that no root reads may be deployed by an ApplicationSet that is not known
        # yet. `find_unread_changed_files` lists such files, or returns None if they are unknown.
        may_have_unread_changes = renderer.tools.find_unread_changed_files() != []
        if may_have_unread_changes:
            for version in (new, old):
                version.run([build for build in version.pending if build.may_have_application_sets])
        run_changed_builds(new, old, charts)
        return RenderedRoot(root, new, old)

    def references(self, roots: Sequence[RenderedRoot], tools: BuildTools) -> set[str]:
        """Return the patterns of all paths that a helmfile or a declaration may deploy."""
        failed = _unreachable_referrers((rendered.new for rendered in roots), tools)
        unlisted = set(self.unlisted_manifests)
        written = (each for each in self._written_referrers(tools) if each.file not in unlisted)
        referrers = chain(written, failed)
        return {pattern for referrer in referrers for pattern in referrer.patterns}

    def _written_referrers(self, tools: BuildTools) -> Iterator[_Referrer]:
        """Yield each helmfile and each declaration as it stands in the files, before rendering."""
        for root in self.roots:
            if root.tool == HELMFILE:
                yield _Referrer(HELMFILE, "", root.references(self.tree, tools))
        for path in self.files_with_declarations:
            items = objects_in_file(self.tree, path)
            if not items:  # the file is not valid YAML, so it is probably a template
                name = f"the template {self.display_path(path)}"
                yield _Referrer(name, path, references_of_template(content_of(self.tree, path)))
            for item in items:
                if item.is_declaration:
                    yield _Referrer(str(item.name), path, references_of(item, self.tree, tools))

    def _unread_changes(self, tools: BuildTools) -> list[str] | None:
        """Return the changed input files that no kustomization among the roots reads.

        A chart does not count, because an ApplicationSet may render it with other values.
        Return None if there is no base, or if the user has named only a part of the repository.
        """
        if self.base is None or ROOT not in self.named_paths:
            return None
        roots = (root for root in self.roots if root.tool not in (FOLDER, CHART))
        builds = (build for root in roots for build in self._builds(root, self.tree, tools))
        read = {path for build in builds for path in build.input_paths}
        return [path for path in self._input_files if path not in read and self.has_changed(path)]

    def has_changed(self, path: str) -> bool:
        """Return whether a file differs from its version in the base."""
        if path not in self._is_changed_by_path:
            new_file = _file_or_none(self.tree, path)
            old_file = _file_or_none(self.base or self.tree, path)
            self._is_changed_by_path[path] = new_file != old_file
        return self._is_changed_by_path[path]

    def _roots_for_left_out_files(self, roots: Sequence[RenderedRoot]) -> Iterator[Root]:
        """Yield a root for each chart, kustomization, helmfile or declaration that `roots` omit.

        Such a root is not rendered. It only tells the user why its file is not checked.
        """
        accounted_for: set[str] = set()
        for rendered in roots:
            if rendered.root.tool != FOLDER:
                accounted_for.update(rendered.root.files)
            accounted_for.update(rendered.new.declaring_files)
            for build in rendered.new.builds.values():
                accounted_for.update(build.deployed_paths)
        tool_by_path = self.markers | dict.fromkeys(self.files_with_declarations, FILE)
        for path, tool in tool_by_path.items():
            if path not in accounted_for and not self.is_excluded(path):
                yield root_for_left_out_file(self.tree, path, tool)

    def _roots_outermost_first(self, renderer: Renderer) -> list[Root]:
        """Return the roots, ordered so that each comes after the roots that may declare it."""
        declared_paths: dict[Root, set[str]] = {}
        for root in self.roots:
            builds = self._builds(root, self.tree, renderer.tools)
            if declaring := [build for build in builds if build.may_declare_builds]:
                declared_paths[root] = {
                    path for build in declaring for path in build.declared_paths
                }

        def sort_key(root: Root) -> tuple[bool, int, bool, bool]:
            declares_nothing = root not in declared_paths
            declarer_count = 0
            for other, paths in declared_paths.items():
                if other is not root and any(is_below(root.folder, path) for path in paths):
                    declarer_count += 1
            return declares_nothing, declarer_count, root.tool == FOLDER, root.tool == CHART

        return sorted(self.roots, key=sort_key)


def _file_or_none(tree: Tree, path: str) -> File | None:
    """Return a file; None if it does not exist or cannot be read."""
    with suppress(NotRenderedError):
        return tree.file(path)
    return None


def _unreachable_referrers(
    renderings: Iterable[Rendering], tools: BuildTools
) -> Iterator[_Referrer]:
    """Yield each declaration in the output of `renderings` that could not be rendered itself."""
    for rendering in renderings:
        for name, declaration in rendering.declarations.items():
            if isinstance(rendering.builds[name], UnrenderableBuild):
                patterns = references_of(declaration.item, rendering.tree, tools)
                yield _Referrer(str(name), "", patterns)


def _skip_chart_if_referred_to(chart: Root, referrers: Iterable[_Referrer]) -> Root:
    """Return `chart`, marked as not to be rendered if one of `referrers` may deploy it.

    The chart then gets its values from that referrer, so its defaults would give a wrong answer.
    """
    templates = join_in_tree(chart.folder, "templates")
    from_outside = (each for each in referrers if not is_below(each.file, templates))
    deployers = (each.name for each in from_outside if refers_to(each.patterns, chart.folder))
    deployer = next(deployers, "")
    if not deployer:
        return chart
    if deployer == HELMFILE:
        return replace(chart, skip_reason=HELMFILE_SKIP_REASON)
    why = printable(f"it gets its values from {deployer}, which is not checked")
    return replace(chart, skip_reason=why, remedy="name only this chart, with --values FILE")


def _used_files(rendering: Rendering) -> set[str]:
    """Return the files that `rendering` deploys, and that therefore need no check of their own.

    A root that is a chart adds none, because its dependencies are also checked by themselves. A
    root of plain files adds none either.
    """
    return {
        path
        for name, build in rendering.builds.items()
        if name.kind not in (CHART, FOLDER)
        for path in build.deployed_paths
    }


def _folder_around(paths: Sequence[str]) -> Path:
    """Return the root of the git repository, or else the folder that has all these paths."""
    existing_paths = [Path(path) for path in paths if Path(path).exists()] or [Path()]
    folders = [
        (existing if existing.is_dir() else existing.parent).resolve()
        for existing in existing_paths
    ]
    if (root := repository_around(folders[0])) is not None:
        return root
    if not existing_paths[0].is_absolute() and all(
        folder.is_relative_to(Path.cwd()) for folder in folders
    ):
        return Path.cwd()
    return Path(os.path.commonpath(folders))
