"""Finds out what an exclusion would hide from `kschedx check --base-ref`.

A change may exclude a folder that it adds, such as one with examples. It must not hide objects that
are deployed already, by moving or copying them into such a folder. The *base* is the version of the
repository at --base-ref.
"""

from collections.abc import Callable, Iterator, Sequence

from kschedx.input.files.sources import has_manifest_suffix
from kschedx.input.files.unrendered import tool_for
from kschedx.input.repository.builds import Build, Item, Name, PlainFiles
from kschedx.input.repository.git import Commit
from kschedx.input.repository.rendering import BuildOutput, Renderer, Rendering
from kschedx.input.repository.repository import RenderedRoot, Repository
from kschedx.input.repository.roots import find_roots, objects_in_file
from kschedx.input.repository.tree import is_below


def objects_from(
    roots: Sequence[RenderedRoot], covers: Callable[[str], bool], namespace: str
) -> set[Name]:
    """Return the objects that the files for which `covers` is true bring into the change.

    `namespace` is for the objects that state none.
    """
    names: set[Name] = set()
    for root in roots:
        for build in root.new.builds.values():
            paths = list(filter(covers, build.input_paths))
            if not paths:
                continue
            items = list(_objects_of(root.new, build, paths))
            if not _is_read_as_written(build) and root.old:
                # A build that the base has too is checked anyway, with its earlier objects.
                old_items = root.old.outputs.get(build.name, BuildOutput()).items
                old_names = {item.name for item in old_items}
                items = [item for item in items if item.name not in old_names]
            names.update(_name_of(item, namespace) for item in items)
    return names


def objects_in_base(
    repository: Repository, base: Commit, renderer: Renderer, namespace: str
) -> set[Name]:
    """Return all objects of the base, also those of folders that are unchanged or gone."""
    paths = [
        path
        for path in base.paths
        if (has_manifest_suffix(path) or tool_for(path))
        and any(is_below(path, folder) for folder in repository.named_paths)
        and not repository.is_excluded(path)
    ]
    roots, _ = find_roots(base, paths)
    names: set[Name] = set()
    for root in roots:
        rendering = repository.start_rendering(renderer, root, base)
        rendering.run_all()
        for build in rendering.builds.values():
            items = _objects_of(rendering, build, build.input_paths)
            names.update(_name_of(item, namespace) for item in items)
    return names


def _objects_of(rendering: Rendering, build: Build, paths: Sequence[str]) -> Iterator[Item]:
    """Yield the output of a build. Of plain files, yield only the objects in those at `paths`."""
    if _is_read_as_written(build):
        # One invalid file leaves the build without output, but its other files are still checked.
        for path in paths:
            yield from objects_in_file(rendering.tree, path)
    else:
        yield from rendering.outputs.get(build.name, BuildOutput()).items


def _is_read_as_written(build: Build) -> bool:
    return isinstance(build, PlainFiles) and build.is_as_written


def _name_of(item: Item, namespace: str) -> Name:
    return item.name._replace(namespace=item.name.namespace or namespace)
