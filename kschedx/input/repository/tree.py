"""Read-only access to the files of a repository, wherever they are stored.

`kschedx check` renders several versions of a repository: the files on the disk, a git commit, or
the files with trial edits in memory. Each version is a `Tree`. The repository may be an untrusted
pull request, so no path and no symbolic link can lead out of a tree.

Paths are relative to the root, which is ".", and have forward slashes.
"""

import enum
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, lru_cache
from pathlib import Path
from posixpath import dirname, join, normpath
from typing import Final

from kschedx.base.path_patterns import has_wildcard, is_ignored, matches
from kschedx.base.record import Record
from kschedx.input.repository.problems import NotRenderedError, OutOfReachError, RenderError

ROOT: Final = "."
MAX_FILE_BYTES: Final = 64 << 20
MAX_FILES: Final = 20_000
"""The most files and folders below a folder that is read as a whole, such as a chart."""
_MAX_LINKS: Final = 40
"""The most symbolic links that are followed for one path, as in Linux. This ends a cycle."""


class File(Record):
    """The content of a file, and where a person would edit it."""

    content: bytes
    repository_path: str = ""
    """The real path in the repository; empty if the file is downloaded or generated."""


class TreeEntry(enum.Enum):
    """What a name in a folder stands for."""

    FILE = enum.auto()
    FOLDER = enum.auto()
    LINK = enum.auto()


@lru_cache(maxsize=65536)  # the overlays of a base ask for the same paths
def join_in_tree(folder: str, path: str) -> str:
    """Join `folder` and `path`, and return the normalized path from the root.

    Raises OutOfReachError if the result would leave the tree.
    """
    joined = normpath(join(folder, path))
    if joined.startswith("/") or joined.split("/")[0] == ".." or "\\" in joined:
        raise OutOfReachError("a file outside the repository is not read")
    return joined


def is_below(path: str, folder: str) -> bool:
    """Return whether the path is the folder or lies in it."""
    return folder in (ROOT, path) or path.startswith(f"{folder}/")


def parent_folder(path: str) -> str:
    """Return the folder that holds a path."""
    return dirname(path) or ROOT


class Tree:
    """One version of a repository. Subclasses implement `entries` and `read`.

    The other methods follow symbolic links, and raise OutOfReachError for a path that leaves the
    tree.
    """

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        """Return the names in a folder, with their types. `folder` must contain no link."""
        raise NotImplementedError

    def read(self, path: str) -> File:
        """Return a file; for a link, its target path is the content. No parent may be a link."""
        raise NotImplementedError

    def file(self, path: str) -> File | None:
        """Return the file at `path`; None if there is no regular file."""
        real, entry = self._resolve(path)
        return self.read(real) if entry is TreeEntry.FILE else None

    def is_folder(self, path: str) -> bool:
        return self._entry_at(path) is TreeEntry.FOLDER

    def entry_names(self, folder: str) -> list[str]:
        """Return the sorted names in a folder; none if it is not a folder."""
        real, entry = self._resolve(folder)
        return sorted(self.entries(real)) if entry is TreeEntry.FOLDER else []

    def files_below(
        self, folder: str, hidden: Callable[[str], bool] = lambda _: False
    ) -> Iterator[str]:
        """Yield the paths of all files below a folder, at any depth.

        A subfolder whose name starts with a dot is entered only if `hidden` returns True for that
        name.
        """
        waiting = [folder]
        count = 0
        while waiting:
            current = waiting.pop()
            folders = []
            for name in self.entry_names(current):
                count += 1
                if count > MAX_FILES:
                    raise RenderError(f"it has more than {MAX_FILES:,} files")
                path = join_in_tree(current, name)
                entry = self._entry_at(path)
                if entry is TreeEntry.FILE:
                    yield path
                elif entry is TreeEntry.FOLDER and (not name.startswith(".") or hidden(name)):
                    folders.append(path)
            waiting += reversed(folders)

    def all_files(self) -> Iterator[str]:
        """Yield the paths of all readable files outside hidden folders, however many there are.

        No limit is needed, because a link to a folder is not followed. Its files are in the tree
        under their real paths.
        """
        waiting = [ROOT]
        while waiting:
            folder = waiting.pop()
            entries: Mapping[str, TreeEntry] = {}
            with suppress(NotRenderedError):
                entries = self.entries(folder)
            folders = []
            for name, entry in sorted(entries.items()):
                with suppress(NotRenderedError):  # a path may lead out of the tree
                    path = join_in_tree(folder, name)
                    if entry is TreeEntry.FOLDER:
                        folders += [] if name.startswith(".") else [path]
                    elif entry is TreeEntry.FILE or self._entry_at(path) is TreeEntry.FILE:
                        yield path
            waiting += reversed(folders)

    def matching(self, pattern: str) -> list[str]:
        """Return the files and folders that match a pattern, whose wildcards stop at a slash."""
        paths = [ROOT]
        for segment in join_in_tree(ROOT, pattern).split("/"):
            if not has_wildcard(segment):
                paths = [join_in_tree(path, segment) for path in paths]
                continue
            children = ((path, name) for path in paths for name in self.entry_names(path))
            paths = [join_in_tree(path, name) for path, name in children if matches(name, segment)]
            if len(paths) > MAX_FILES:
                raise RenderError(f"a pattern matches more than {MAX_FILES:,} files")
        return [path for path in paths if self._entry_at(path)]

    def _entry_at(self, path: str) -> TreeEntry | None:
        _, entry = self._resolve(path)
        return entry

    def _resolve(self, path: str, links: int = 0) -> tuple[str, TreeEntry | None]:
        """Return `path` with its links resolved, and the type of its entry; None if it is missing.

        `links` is the number of links that have been followed so far.
        """
        if (known := self._resolved.get(path)) is None:
            known = self._resolved[path] = self._walk_path(path, links)
        return known

    @cached_property
    def _resolved(self) -> dict[str, tuple[str, TreeEntry | None]]:
        """The cache of `_resolve`. As a property, it needs no `__init__` in the subclasses."""
        return {}

    def _walk_path(self, path: str, links: int) -> tuple[str, TreeEntry | None]:
        """Do the work of `_resolve`: walk down `path` from the root, one name at a time."""
        real = ROOT
        entry = TreeEntry.FOLDER
        names = join_in_tree(ROOT, path).split("/") if path != ROOT else []
        for index, name in enumerate(names):
            child = self.entries(real).get(name) if entry is TreeEntry.FOLDER else None
            if child is None or links > _MAX_LINKS:
                return path, None
            if child is TreeEntry.LINK:
                target = os.fsdecode(self.read(join_in_tree(real, name)).content)
                return self._resolve(
                    join(join_in_tree(real, target), *names[index + 1 :]), links + 1
                )
            real = name if real == ROOT else f"{real}/{name}"
            entry = child
        return real, entry


def content_of(tree: Tree, path: str) -> bytes:
    """Return the content of a file; empty if it cannot be read."""
    with suppress(NotRenderedError):
        return (tree.file(path) or File(b"")).content
    return b""


class WorkTree(Tree):
    """The files on the disk."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self._entries: dict[str, dict[str, TreeEntry]] = {}
        self._files: dict[str, File] = {}

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        if folder not in self._entries:
            try:
                listing = [each for each in os.scandir(self.root / folder) if each.name != ".git"]
            except OSError as error:
                raise RenderError(f"{folder} cannot be read") from error
            self._entries[folder] = {
                dir_entry.name: entry for dir_entry in listing if (entry := _entry_of(dir_entry))
            }
        return self._entries[folder]

    def read(self, path: str) -> File:
        if path not in self._files:
            disk_path = self.root / path
            try:
                if disk_path.is_symlink():
                    return File(os.fsencode(disk_path.readlink()))
                if disk_path.stat().st_size > MAX_FILE_BYTES:
                    raise RenderError(f"{path} is larger than {MAX_FILE_BYTES >> 20}Mi")
                self._files[path] = File(disk_path.read_bytes(), path)
            except OSError as error:
                raise RenderError(f"{path} cannot be read") from error
        return self._files[path]


def _entry_of(dir_entry: os.DirEntry[str]) -> TreeEntry | None:
    """Return the type of an entry on the disk; None for a special file such as a pipe."""
    if dir_entry.is_symlink():
        return TreeEntry.LINK
    if dir_entry.is_dir():
        return TreeEntry.FOLDER
    return TreeEntry.FILE if dir_entry.is_file() else None


class ListedTree(Tree):
    """A tree whose paths are all known from the start."""

    def __init__(self, paths: Mapping[str, TreeEntry]) -> None:
        self._entries: dict[str, dict[str, TreeEntry]] = {ROOT: {}}
        for path, entry in paths.items():
            folder, _, name = path.rpartition("/")
            self._add(folder or ROOT, name, entry)

    def _add(self, folder: str, name: str, entry: TreeEntry) -> None:
        """Add an entry to a folder, and add the folder and its parents if they are new."""
        if folder not in self._entries:
            self._entries[folder] = {}
            self._add(parent_folder(folder), folder.rpartition("/")[2], TreeEntry.FOLDER)
        self._entries[folder][name] = entry

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        return self._entries[folder]


class CopiedTree(ListedTree):
    """Files of other trees under new paths. `files` maps each new path to a tree and its path."""

    def __init__(self, files: Mapping[str, tuple[Tree, str]]) -> None:
        super().__init__(dict.fromkeys(files, TreeEntry.FILE))
        self._files = files

    def read(self, path: str) -> File:
        tree, source = self._files[path]
        return tree.file(source) or File(b"")


class IgnoringTree(Tree):
    """A tree without the files that rules in the form of .gitignore leave out."""

    def __init__(self, tree: Tree, file_name: str, first: str = "", last: str = "") -> None:
        """Filter `tree` by the rules in its files called `file_name`, such as ".sourceignore".

        `first` and `last` are further rules, one on each line, that come before and after those
        of the files. A later rule overrides an earlier one.
        """
        self.whole = tree
        """The tree with all its files."""
        self._file_name = file_name
        self._first_rules = [("", rule) for rule in first.splitlines()]
        self._last_rules = [("", rule) for rule in last.splitlines()]
        self._entries: dict[str, dict[str, TreeEntry]] = {}

    def _rules(self, folder: str) -> list[tuple[str, str]]:
        """Return the rules of `folder` and its parents, as pairs of a path prefix and a rule."""
        inherited = self._first_rules if folder == ROOT else self._rules(parent_folder(folder))
        file = self.whole.file(join_in_tree(folder, self._file_name))
        lines = file.content.decode(errors="replace").splitlines() if file else []
        prefix = "" if folder == ROOT else f"{folder}/"
        return [*inherited, *((prefix, line) for line in lines)]

    def ignores(self, path: str) -> bool:
        return is_ignored(path, [*self._rules(parent_folder(path)), *self._last_rules])

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        if folder not in self._entries:
            rules = [*self._rules(folder), *self._last_rules]
            prefix = "" if folder == ROOT else f"{folder}/"
            self._entries[folder] = {
                name: entry
                for name, entry in self.whole.entries(folder).items()
                if entry is not TreeEntry.FILE or not is_ignored(prefix + name, rules)
            }
        return self._entries[folder]

    def read(self, path: str) -> File:
        return self.whole.read(path)


class EditedTree(Tree):
    """A tree in which some files have another content. Nothing is written to the disk."""

    def __init__(self, tree: Tree, edits: Mapping[str, bytes]) -> None:
        self._tree = tree
        self._edits = edits

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        return self._tree.entries(folder)

    def read(self, path: str) -> File:
        return File(self._edits[path], path) if path in self._edits else self._tree.read(path)
