"""Renders the input of `check`, and sorts the builds into the clusters that get them."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cache
from itertools import chain
from pathlib import Path

from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, printable
from kschedx.model.api.release import Release
from kschedx.model.repository.absent_files import AbsentFiles
from kschedx.model.repository.builds import Build, Item, Name, PlainFiles, Unreachable
from kschedx.model.repository.context import BuildTools
from kschedx.model.repository.downloads import Downloads
from kschedx.model.repository.flux_sources import common_definition
from kschedx.model.repository.git import Commit, base_commit, own_branches, remotes_of
from kschedx.model.repository.kustomize import KustomizeBuild
from kschedx.model.repository.problems import NotRenderedError, SetupError
from kschedx.model.repository.references import references_of, references_of_template, refers_to
from kschedx.model.repository.rendering import (
    DECLARATIONS,
    Output,
    Renderer,
    Rendering,
    run_changed,
)
from kschedx.model.repository.roots import (
    FILE,
    FOLDER,
    OF_HELMFILES,
    ChartOptions,
    Root,
    changed_charts,
    find_roots,
    left_out,
    objects_in,
    sources_in,
)
from kschedx.model.repository.tree import (
    ROOT,
    EditedTree,
    File,
    Tree,
    TreeEntry,
    WorkTree,
    content_of,
    is_below,
    within,
)
from kschedx.model.snapshot.files.exclusions import Exclusions
from kschedx.model.snapshot.files.sources import Document, repository_around
from kschedx.model.snapshot.files.unrendered import (
    CHART,
    HELMFILE,
    declared_kinds,
    marker_files,
    tool_for,
)


class RepositoryOptions(Record):
    """The options of `check` that concern rendering."""

    base_ref: str | None = None
    download: bool = False
    values: Sequence[Document] = ()
    settings: Sequence[str] = ()
    release: str = ""
    exclusions: Exclusions = Exclusions()


class Rendered(Record):
    """One root, as it is now and as it was in the base."""

    root: Root
    new: Rendering
    old: Rendering | None = None

    def touched(self) -> list[Name]:
        """Return the builds that the change touches; all, if there is no base."""
        if self.old is None:
            return list(self.new.builds)
        names = dict.fromkeys((*self.new.builds, *self.old.builds))
        return [name for name in names if _differs(name, self.new, self.old)]

    def is_unknown(self, name: Name) -> bool:
        """Return whether a build of the base is not deleted, but gives no objects any more."""
        chain = self.old.chain(name) if self.old and name not in self.new.builds else [name]
        return any(self.new.outputs.get(each, Output()).error for each in chain)


def _differs(name: Name, new: Rendering, old: Rendering) -> bool:
    build = new.builds.get(name)
    before = old.builds.get(name)
    if build is None or before is None:
        return True
    output, earlier = (each.outputs.get(name, Output()) for each in (new, old))
    if build.is_like(before):  # one that fails may hide a build that has changed
        return isinstance(output.error, SetupError) and build.may_declare_builds
    values = [[item.value for item in each.items] for each in (output, earlier)]
    is_unknown = output.error or build.gaps or isinstance(build, PlainFiles)
    return bool(is_unknown) or values[0] != values[1]


class _Referrer(Record):
    """A helmfile or a declaration, and the paths that it may refer to."""

    name: str
    file: str
    patterns: Sequence[str]


class Repository:
    """The repository that holds the files which the user has named."""

    def __init__(
        self, paths: Sequence[str], found: Iterable[Document], options: RepositoryOptions
    ) -> None:
        """Find the roots. Raises KschedxError if the base cannot be read."""
        self._is_absolute = all(Path(path).is_absolute() for path in paths)
        self.folder = _folder_around(paths)
        self._is_current = self.folder == Path.cwd()
        self.tree: Tree = WorkTree(self.folder)
        self._folders: dict[str, str | None] = {}
        self.named = set(filter(None, map(self._path_of, paths)))
        placed = [(self._path_of(document.name), document) for document in found]
        self.others = [document for path, document in placed if path is None or document.gap]
        """The documents that are no files of the repository, or cannot be read."""
        own = [path for path, document in placed if path is not None and not document.gap]
        self.options = options
        folders = filter(self._path_of, paths)
        covers = options.exclusions.covers
        named = (name for folder in folders for name in marker_files(folder, covers))
        marked = list(filter(None, map(self._path_of, named)))
        # A template of helmfile is no document.
        own += (p for p in marked if p.endswith(".gotmpl") and not self.is_excluded(p))
        self._files = list(dict.fromkeys(own))
        self.roots, self.unlisted = find_roots(self.tree, self._files)
        tools = {path: tool_for(path, content_of(self.tree, path)) for path in (*own, *marked)}
        self.markers = {path: tool for path, tool in tools.items() if tool}
        """The file of each kustomization, chart and helmfile in the input, with which it is."""
        others = (path for path, tool in tools.items() if not tool)
        self.declaring = [path for path in others if declared_kinds(content_of(self.tree, path))]
        """The other files with objects of Flux or Argo CD that stand for builds."""
        values = [File(each.content, self._path_of(each.name) or "") for each in options.values]
        self.release = options.release
        self._chart_options = ChartOptions(values, options.settings, options.release)
        self._collected: dict[Root, list[Build]] = {}
        self._changes: dict[str, bool] = {}
        self.base: Commit | None = None
        if options.base_ref is not None:
            self.base = base_commit(self.folder, options.base_ref, self.tree)
            self.others = [each for each in self.others if self._is_changed(each, self.base)]
        charts = [self.shown(root.folder) for root in self.roots if root.tool == CHART]
        if self._chart_options.is_given and len(charts) != 1:
            raise UsageError(
                "options-contradict",
                f"--values, --set and --release are for one chart, but the input has {len(charts)}",
                hint=printable(f"name its folder, such as {charts[0]}") if charts else None,
            )

    def _path_of(self, name: str) -> str | None:
        """Return the path in the repository of a regular file or folder; None for other input."""
        folder, last = os.path.split(name)
        if (start := self._folder_of(folder)) is not None and not name.endswith(".gz"):
            # The listing of the folder saves several system calls for each of thousands of files.
            with suppress(NotRenderedError):
                if self.tree.entries(start).get(last) is TreeEntry.FILE:
                    return within(start, last)
        path = Path(name)
        if name.endswith(".gz") or not (path.is_file() or path.is_dir()):
            return None
        real = path.resolve() if path.is_dir() else path.parent.resolve() / path.name
        is_inside = real.is_relative_to(self.folder) and real.resolve().is_relative_to(self.folder)
        return real.relative_to(self.folder).as_posix() if is_inside else None

    def _folder_of(self, name: str) -> str | None:
        if name not in self._folders:
            real = Path(name).resolve()
            is_inside = real.is_relative_to(self.folder) and ".git" not in real.parts
            self._folders[name] = real.relative_to(self.folder).as_posix() if is_inside else None
        return self._folders[name]

    def is_excluded(self, path: str) -> bool:
        return self.options.exclusions.covers(self.folder / path)

    def _is_changed(self, document: Document, base: Tree) -> bool:
        """Return whether an unread file differs from the base. Raises UsageError for a pipe."""
        if not document.gap:
            problem = f"--base-ref compares files of one repository, and {document.name} is none"
            raise UsageError("options-contradict", printable(problem), hint="use --base")
        path = self._path_of(document.name)
        return path is not None and base.file(path) != self.tree.file(path)

    def shown(self, path: str) -> str:
        """Return a path of the repository as the user would write it."""
        if self._is_current and not self._is_absolute:
            return path
        whole = self.folder / path
        return str(whole) if self._is_absolute else Path(os.path.relpath(whole)).as_posix()

    def renderer(self, server: Release, namespace: str) -> Renderer:
        remotes = cache(lambda: remotes_of(self.folder))
        index = cache(sources_in)

        def source(tree: Tree, name: Name) -> Item | None:
            return common_definition(index(tree).get(name._replace(namespace=""), []))

        downloads = Downloads(allowed=self.options.download)
        branches = cache(lambda: own_branches(self.folder, self.options.base_ref))
        has_base = self.base is not None
        absent = AbsentFiles(self.tree, self.base)
        tools = BuildTools(
            downloads, server, namespace, remotes, branches, self.is_excluded, has_base, absent
        )
        return Renderer(
            replace(tools, unread_changes=cache(lambda: self._unread_changes(tools))), source
        )

    def start(self, renderer: Renderer, root: Root, tree: Tree) -> Rendering:
        """Return the rendering of a root, in which only the necessary builds have run."""
        return Rendering(renderer, tree, self._builds(root, tree, renderer.tools))

    def _builds(self, root: Root, tree: Tree, tools: BuildTools) -> list[Build]:
        """Return a root's builds. Those of the work tree are collected once, and serve the base."""
        if tree is not self.tree and tree is not self.base:
            return root.builds(tree, self.tree, tools, self._chart_options)
        if root not in self._collected:
            self._collected[root] = root.builds(self.tree, self.tree, tools, self._chart_options)
        builds = self._collected[root]
        if tree is self.tree or (builds and all(map(self._is_as_in_base, builds))):
            return builds
        return root.builds(tree, self.tree, tools, self._chart_options)

    def _is_as_in_base(self, build: Build) -> bool:
        """Return whether a kustomization names all its files, and none of them has changed."""
        if not isinstance(build, KustomizeBuild) or build.refusal or build.charts:
            return False
        return all(f.origin and not self._has_changed(path) for path, f in build.files.items())

    def edited(self, edits: Mapping[str, bytes]) -> Tree:
        return EditedTree(self.tree, edits) if edits else self.tree

    def render(self, renderer: Renderer, tree: Tree, on_progress: OnProgress) -> list[Rendered]:
        """Render each root that no other one includes, or what the change touches of it."""
        done: dict[Root, tuple[Rendered, set[str]]] = {}
        charts = cache(lambda: changed_charts(tree, self.base or tree))
        written = cache(lambda: list(self._written_references(renderer.tools)))
        used = set[str]()
        for number, root in enumerate(self._outermost_first(renderer)):
            on_progress("folders", number, len(self.roots))
            if not (rest := tuple(path for path in root.files if path not in used)):
                continue
            own = replace(root, files=rest)
            if root.tool == CHART and not self._chart_options.is_given:
                failed = _failed_references((each.new for each, _ in done.values()), renderer.tools)
                own = _unless_referred_to(own, chain(written(), failed))
            rendered = self._rendered(renderer, own, tree, charts)
            files = _used_files(rendered.new)
            if covered := [other for other in done if files.issuperset(other.files)]:
                done = {other: each for other, each in done.items() if other not in covered}
                used = set[str]().union(*(files for _, files in done.values()))
            done[own] = rendered, files
            used |= files
        roots = [each for each, _ in done.values()]
        roots += (self._rendered(renderer, root, tree, charts) for root in self._left_out(roots))
        return sorted(roots, key=lambda each: each.root.folder)

    def _rendered(
        self, renderer: Renderer, root: Root, tree: Tree, charts: Callable[[], Iterable[str]]
    ) -> Rendered:
        new = self.start(renderer, root, tree)
        if self.base is None:
            new.run_all()
            return Rendered(root, new)
        old = self.start(renderer, root, self.base)
        if renderer.tools.unread_changes() != []:  # a set that is not expanded may refer to them
            for version in (new, old):
                version.run([build for build in version.pending if build.may_have_application_sets])
        run_changed(new, old, charts)
        return Rendered(root, new, old)

    def references(self, roots: Sequence[Rendered], tools: BuildTools) -> set[str]:
        """Return the patterns of all paths that a helmfile or a declaration may deploy."""
        failed = _failed_references((each.new for each in roots), tools)
        unlisted = set(self.unlisted)
        written = (each for each in self._written_references(tools) if each.file not in unlisted)
        referrers = chain(written, failed)
        return {pattern for referrer in referrers for pattern in referrer.patterns}

    def _written_references(self, tools: BuildTools) -> Iterator[_Referrer]:
        """Yield each helmfile and each declaration as it is written, with what it refers to."""
        for root in (root for root in self.roots if root.tool == HELMFILE):
            yield _Referrer(HELMFILE, "", root.references(self.tree, tools))
        for path in self.declaring:
            if not (items := objects_in(self.tree, path)):
                name = f"the template {self.shown(path)}"
                yield _Referrer(name, path, references_of_template(content_of(self.tree, path)))
            for item in (item for item in items if (item.group, item.name.kind) in DECLARATIONS):
                yield _Referrer(str(item.name), path, references_of(item, self.tree, tools))

    def _unread_changes(self, tools: BuildTools) -> list[str] | None:
        """Return the changed documents that no root renders; None if the input is only a part."""
        if self.base is None or ROOT not in self.named:
            return None
        roots = (root for root in self.roots if root.tool != FOLDER)
        builds = (build for root in roots for build in self._builds(root, self.tree, tools))
        read = {path for build in builds for path in build.origins}
        return [path for path in self._files if path not in read and self._has_changed(path)]

    def _has_changed(self, path: str) -> bool:
        if path not in self._changes:
            self._changes[path] = _file(self.tree, path) != _file(self.base or self.tree, path)
        return self._changes[path]

    def _left_out(self, roots: Sequence[Rendered]) -> Iterator[Root]:
        """Yield a root for each part of the input that none of these accounts for."""
        known = {path for each in roots if each.root.tool != FOLDER for path in each.root.files}
        for rendering in (each.new for each in roots):
            known.update(rendering.declaring_files, *(b.used for b in rendering.builds.values()))
        for path, tool in (self.markers | dict.fromkeys(self.declaring, FILE)).items():
            if path not in known and not self.is_excluded(path):
                yield left_out(self.tree, path, tool)

    def _outermost_first(self, renderer: Renderer) -> list[Root]:
        """Order the roots so that one which another may declare comes after it."""
        paths: dict[Root, set[str]] = {}
        for root in self.roots:
            builds = self._builds(root, self.tree, renderer.tools)
            if declaring := [build for build in builds if build.may_declare_builds]:
                paths[root] = {path for build in declaring for path in build.declared_paths}

        def order(root: Root) -> tuple[bool, int, bool, bool]:
            others = (targets for other, targets in paths.items() if other is not root)
            users = sum(any(is_below(root.folder, p) for p in targets) for targets in others)
            return root not in paths, users, root.tool == FOLDER, root.tool == CHART

        return sorted(self.roots, key=order)


def _file(tree: Tree, path: str) -> File | None:
    with suppress(NotRenderedError):
        return tree.file(path)
    return None


def _failed_references(renderings: Iterable[Rendering], tools: BuildTools) -> Iterator[_Referrer]:
    """Yield each rendered declaration that has no build, with what it refers to."""
    for rendering in renderings:
        for name, declaration in rendering.declarations.items():
            if isinstance(rendering.builds[name], Unreachable):
                patterns = references_of(declaration.item, rendering.tree, tools)
                yield _Referrer(str(name), "", patterns)


def _unless_referred_to(chart: Root, referrers: Iterable[_Referrer]) -> Root:
    """Keep a chart from being judged by its defaults, if what deploys it is not checked."""
    templates = within(chart.folder, "templates")
    others = (each for each in referrers if not is_below(each.file, templates))
    user = next((each.name for each in others if refers_to(each.patterns, chart.folder)), "")
    why = printable(f"it gets its values from {user}, which is not checked")
    return replace(chart, why=OF_HELMFILES if user == HELMFILE else why) if user else chart


def _used_files(rendering: Rendering) -> set[str]:
    """Return the files that need no check of their own. A chart's dependencies do need one."""
    return {
        path
        for name, build in rendering.builds.items()
        if name.kind not in (CHART, FOLDER)
        for path in build.used
    }


def _folder_around(paths: Sequence[str]) -> Path:
    """Return the root of the git repository, or else the folder that has all these paths."""
    places = [Path(path) for path in paths if Path(path).exists()] or [Path()]
    folders = [(place if place.is_dir() else place.parent).resolve() for place in places]
    if (root := repository_around(folders[0])) is not None:
        return root
    if not places[0].is_absolute() and all(f.is_relative_to(Path.cwd()) for f in folders):
        return Path.cwd()
    return Path(os.path.commonpath(folders))
