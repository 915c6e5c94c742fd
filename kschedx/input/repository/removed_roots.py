"""Finds the folders that a change removes as a whole, and what becomes of their objects.

A *root* is a kustomization, a chart or a set of plain manifests that nothing else includes. Roots
are found in the work tree, so one that only the *base* (the commit of --base-ref) has must be
searched for. Its objects count as deleted, unless they have moved to another *build*, which is one
run of kustomize or Helm, or a folder of manifests.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from posixpath import relpath

from kschedx.base.record import Record, replace
from kschedx.input.files.sources import has_manifest_suffix
from kschedx.input.files.unrendered import CHART, KUSTOMIZATION, hidden_folder_in, tool_for
from kschedx.input.repository.builds import Item, Name, PlainFiles
from kschedx.input.repository.git import Commit
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering
from kschedx.input.repository.repository import RenderedRoot, Repository, Successor
from kschedx.input.repository.roots import FOLDER, Root, find_roots, objects_in_file
from kschedx.input.repository.tree import is_below, parent_folder
from kschedx.model.ecosystem.repository_tools import DEPENDENCY_FOLDERS

_Objects = Mapping[Name, Item]


class RemovedRoots(Record, dict=True):
    """The search for the roots of the base that the work tree lacks."""

    repository: Repository
    base: Commit
    renderer: Renderer
    current: Sequence[RenderedRoot]
    """The roots of the work tree."""
    is_one_cluster: bool
    includes_charts: bool
    """Whether charts count too. Deleting a chart's folder does not by itself uninstall it."""

    def find(self) -> list[RenderedRoot]:
        """Return the removed roots, each with an empty rendering as its current version."""
        if not self._deleted_files or self._may_hide_moved_objects():
            return []
        # A build of the work tree can replace only one of two environments, so the folder that is
        # most like it chooses first.
        removed = sorted(self._render(), key=self._best_likeness, reverse=True)
        replaced: dict[Successor, _Objects] = {}
        return [self._follow_moves(rendered, replaced) for rendered in removed]

    @cached_property
    def _files_of_current_roots(self) -> set[str]:
        """The files of the base that the roots of the work tree account for."""
        renderings = (rendered.old for rendered in self.current if rendered.old)
        builds = (build for rendering in renderings for build in rendering.builds.values())
        return {path for build in builds for path in build.input_paths}

    @cached_property
    def _deleted_files(self) -> set[str]:
        """The deleted files of the input that no root of the work tree accounts for."""
        known = self._files_of_current_roots
        deleted = self.base.deleted_files(lambda path: path not in known)
        return set(filter(self._is_input, deleted))

    def _is_input(self, path: str) -> bool:
        """Return whether the command would read a file of the base, if it were checked out."""
        if not (has_manifest_suffix(path) or tool_for(path)):
            return False
        for named in self.repository.named_paths:
            if is_below(path, named):
                folder = parent_folder(relpath(path, named))
                is_dependency = any(step in DEPENDENCY_FOLDERS for step in folder.split("/"))
                if not is_dependency and not hidden_folder_in(folder):
                    return not self.repository.is_excluded(path)
        return False

    def _may_hide_moved_objects(self) -> bool:
        """Return whether the change adds a build whose objects are not all known.

        The deleted files are then reported as not checked, since their objects may be there.
        """
        for rendered in self.current:
            for name, output in rendered.new.outputs.items():
                is_new = rendered.old is None or name not in rendered.old.builds
                if is_new and (output.error or rendered.new.builds[name].omitted_parts):
                    return True
        return False

    @cached_property
    def _roots_of_base(self) -> list[Root]:
        roots, _ = find_roots(self.base, list(filter(self._is_input, self.base.paths)))
        return roots

    def _candidates(self) -> Iterator[Root]:
        """Yield the roots of the base that may be gone, with one for each plain folder."""
        tools = (KUSTOMIZATION, CHART) if self.includes_charts else (KUSTOMIZATION,)
        for root in self._roots_of_base:
            if root.tool == FOLDER:
                by_folder: dict[str, list[str]] = {}
                for path in filter(self._deleted_files.__contains__, root.files):
                    by_folder.setdefault(parent_folder(path), []).append(path)
                yield from (replace(root, files=tuple(paths)) for paths in by_folder.values())
            elif root.tool in tools and root.files[0] in self._deleted_files:
                yield root

    def _render(self) -> Iterator[RenderedRoot]:
        """Yield each removed root that can be rendered, and that no other removed root declares."""
        renderings = {
            root: self.repository.start_rendering(self.renderer, root, self.base)
            for root in self._candidates()
        }
        declared_files: dict[Root, set[str]] = {}
        for root, old in renderings.items():
            old.run_all()
            builds = (old.builds[name] for name in old.declarations)
            declared_files[root] = {path for build in builds for path in build.deployed_paths}
        for root, old in renderings.items():
            others = (files for other, files in declared_files.items() if other != root)
            is_declared = any(files.issuperset(root.files) for files in others)
            if not is_declared and self._objects_of_root(old):
                yield RenderedRoot(root, Rendering(self.renderer, self.repository.tree, ()), old)

    def _follow_moves(
        self, removed: RenderedRoot, replaced: dict[Successor, _Objects]
    ) -> RenderedRoot:
        """Return `removed` with its successor, and without the objects that other builds have now.

        `replaced` has the objects of the removed root that each successor replaces, and is updated.
        """
        assert removed.old is not None
        objects = self._objects_of_root(removed.old)
        heirs = {
            build: gained
            for build, gained in self._gained_objects.items()
            if objects.keys() & gained.keys() and not _conflict(objects, replaced.get(build, {}))
        }
        # Only a build without an earlier version of its own can take this root as that version.
        successor = max(
            (build for build in heirs if not self._old_objects(build)),
            key=lambda build: _likeness(removed, objects, build, heirs[build]),
            default=None,
        )
        elsewhere = {name for gained in heirs.values() for name in gained}
        elsewhere.update(self._remaining_objects(removed.old, objects))
        if successor is not None:
            replaced[successor] = objects
            for build, gained in heirs.items():
                is_compared = build == successor or (
                    build.root == successor.root and build.build_name.kind != FOLDER
                )
                if is_compared:
                    elsewhere -= gained.keys()
        self._leave_out(removed.old, elsewhere)
        return replace(removed, successor=successor)

    def _best_likeness(self, removed: RenderedRoot) -> tuple[int, ...]:
        assert removed.old is not None
        objects = self._objects_of_root(removed.old)
        builds = self._gained_objects.items()
        return max((_likeness(removed, objects, *build) for build in builds), default=())

    @cached_property
    def _gained_objects(self) -> dict[Successor, _Objects]:
        """For each changed build of the work tree, the objects that it did not have in the base."""
        gained: dict[Successor, _Objects] = {}
        for rendered in self.current:
            for name in rendered.changed_build_names():
                build = Successor(rendered.root, name)
                old = self._old_objects(build)
                new = self._objects_of(rendered.new, name)
                gained[build] = {key: item for key, item in new.items() if key not in old}
        return gained

    def _old_objects(self, build: Successor) -> _Objects:
        old = next(rendered.old for rendered in self.current if rendered.root == build.root)
        return self._objects_of(old, build.build_name) if old else {}

    def _remaining_objects(self, old: Rendering, objects: _Objects) -> Iterator[Name]:
        """Yield the objects that the work tree still has for the cluster of a removed root.

        `old` is the rendering of that root, and `objects` are its objects.
        """
        old_files = {path for build in old.builds.values() for path in build.input_paths}
        is_plain = all(name.kind == FOLDER for name in old.builds)
        outermost_files = {path for root in self._roots_of_base for path in root.files}
        # What Flux or Argo CD has deployed does not stay just because its files do.
        declared = {key for name in old.declarations for key in self._objects_of(old, name)}
        for rendered in self.current:
            # The removed root may have done nothing but list this one.
            was_included = not old_files.isdisjoint(set(rendered.root.files) - outermost_files)
            if self.is_one_cluster and rendered.old:
                for version in (rendered.new, rendered.old):
                    version.run_all()
            for name, build in rendered.new.builds.items():
                is_folder = name.kind == FOLDER
                undeployed = set() if name in rendered.new.declarations else declared
                if self.is_one_cluster or (is_folder and old_files.intersection(build.input_paths)):
                    yield from self._objects_of(rendered.new, name).keys() - undeployed
                elif (is_plain and is_folder) or (was_included and not is_folder):
                    remaining = self._objects_of(rendered.new, name)
                    if not _conflict(objects, remaining):
                        yield from remaining.keys() - undeployed

    def _leave_out(self, old: Rendering, names: set[Name]) -> None:
        """Remove the objects with these names from the outputs of a removed root."""
        for name, build in old.builds.items():
            objects = self._objects_of(old, name)
            if names.isdisjoint(objects):
                continue
            old.outputs[name] = BuildOutput([objects[key] for key in objects if key not in names])
            if isinstance(build, PlainFiles):  # or else its files would be read, not its output
                old.builds[name] = replace(build, is_as_written=False)

    def _objects_of_root(self, rendering: Rendering) -> _Objects:
        all_objects = (self._objects_of(rendering, name) for name in rendering.builds)
        return {name: item for objects in all_objects for name, item in objects.items()}

    def _objects_of(self, rendering: Rendering, name: Name) -> _Objects:
        """Return the objects of a build, by their names with the namespace filled in."""
        build = rendering.builds.get(name)
        items: Sequence[Item] = ()
        if isinstance(build, PlainFiles) and build.is_as_written:
            # One invalid file leaves the build without output, but its other files still count.
            items = [item for path in build.files for item in objects_in_file(rendering.tree, path)]
        elif build is not None:
            items = rendering.peek_at_output(name).items
        default = self.renderer.tools.namespace
        return {
            item.name._replace(namespace=item.name.namespace or default): item
            for item in items
            if item.name.kind and item.name.name
        }


def _conflict(first: _Objects, second: _Objects) -> bool:
    """Return whether two sets define an object differently, as those of two environments do."""
    return any(first[name].value != second[name].value for name in first.keys() & second.keys())


def _likeness(
    removed: RenderedRoot, objects: _Objects, build: Successor, gained: _Objects
) -> tuple[int, ...]:
    """Return a key that is highest for the build to which a removed root has most likely moved."""
    shared = objects.keys() & gained.keys()
    equal_count = sum(objects[name].value == gained[name].value for name in shared)
    old_steps = parent_folder(removed.root.files[0]).split("/")
    common_steps = set(old_steps).intersection(build.build_name.name.split("/"))
    return len(shared), equal_count, len(common_steps)
