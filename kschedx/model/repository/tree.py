"""The files of a repository. No path and no symbolic link leads out of it.

Paths are relative to the root, which is ".", and have forward slashes.
"""

from __future__ import annotations

import enum
import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from posixpath import dirname, join, normpath
from typing import Final

from kschedx.base.path_patterns import has_wildcard, is_ignored, matches
from kschedx.base.record import Record, cached_property
from kschedx.model.repository.problems import NotRenderedError, OutOfReachError, RenderError

ROOT: Final = "."
MAX_FILE_BYTES: Final = 64 << 20
MAX_FILES: Final = 20_000
"""The most files and folders below a folder that is read as a whole, such as a chart."""
_MAX_LINKS: Final = 16


class File(Record):
    """The content of a file, and where a person would edit it."""

    content: bytes
    origin: str = ""
    """The real path in the repository; empty if the file is downloaded or generated."""


class TreeEntry(enum.Enum):
    """What a name in a folder stands for."""

    FILE = enum.auto()
    FOLDER = enum.auto()
    LINK = enum.auto()


@lru_cache(maxsize=65536)  # the overlays of a base ask for the same paths
def within(folder: str, path: str) -> str:
    """Return a path that is relative to `folder`. Raises OutOfReachError if it leaves the tree."""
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
    """A version of a repository. Its methods raise OutOfReachError for a path that leaves it."""

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        """Return the names in a folder whose path has no link."""
        raise NotImplementedError

    def read(self, path: str) -> File:
        """Return a file, or the target of a link, whose path has no other link."""
        raise NotImplementedError

    def file(self, path: str) -> File | None:
        real, entry = self._resolve(path)
        return self.read(real) if entry is TreeEntry.FILE else None

    def is_folder(self, path: str) -> bool:
        return self._resolve(path)[1] is TreeEntry.FOLDER

    def names(self, folder: str) -> list[str]:
        real, entry = self._resolve(folder)
        return sorted(self.entries(real)) if entry is TreeEntry.FOLDER else []

    def below(self, folder: str, hidden: Callable[[str], bool] = lambda _: False) -> Iterator[str]:
        """Yield the paths of all files below a folder. `hidden` selects the hidden folders."""
        waiting = [folder]
        count = 0
        while waiting:
            current = waiting.pop()
            folders = []
            for name in self.names(current):
                if (count := count + 1) > MAX_FILES:
                    raise RenderError(f"it has more than {MAX_FILES:,} files")
                path = within(current, name)
                entry = self._resolve(path)[1]
                if entry is TreeEntry.FILE:
                    yield path
                elif entry is TreeEntry.FOLDER and (not name.startswith(".") or hidden(name)):
                    folders.append(path)
            waiting += reversed(folders)

    def matching(self, pattern: str) -> list[str]:
        """Return the files and folders that match a pattern, whose wildcards stop at a slash."""
        paths = [ROOT]
        for step in within(ROOT, pattern).split("/"):
            if not has_wildcard(step):
                paths = [within(path, step) for path in paths]
                continue
            names = ((path, name) for path in paths for name in self.names(path))
            paths = [within(path, name) for path, name in names if matches(name, step)]
            if len(paths) > MAX_FILES:
                raise RenderError(f"a pattern matches more than {MAX_FILES:,} files")
        return [path for path in paths if self._resolve(path)[1]]

    def _resolve(self, path: str, links: int = 0) -> tuple[str, TreeEntry | None]:
        """Return the path without links, and what is there."""
        if (known := self._resolved.get(path)) is None:
            known = self._resolved[path] = self._follow(path, links)
        return known

    @cached_property
    def _resolved(self) -> dict[str, tuple[str, TreeEntry | None]]:
        return {}

    def _follow(self, path: str, links: int) -> tuple[str, TreeEntry | None]:
        real = ROOT
        entry = TreeEntry.FOLDER
        names = within(ROOT, path).split("/") if path != ROOT else []
        for index, name in enumerate(names):
            found = self.entries(real).get(name) if entry is TreeEntry.FOLDER else None
            if found is None or links > _MAX_LINKS:
                return path, None
            if found is TreeEntry.LINK:
                target = os.fsdecode(self.read(within(real, name)).content)
                return self._resolve(join(within(real, target), *names[index + 1 :]), links + 1)
            real = name if real == ROOT else f"{real}/{name}"
            entry = found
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
                found = [each for each in os.scandir(self.root / folder) if each.name != ".git"]
            except OSError as error:
                raise RenderError(f"{folder} cannot be read") from error
            self._entries[folder] = {each.name: e for each in found if (e := _entry_of(each))}
        return self._entries[folder]

    def read(self, path: str) -> File:
        if path not in self._files:
            place = self.root / path
            try:
                if place.is_symlink():
                    return File(os.fsencode(place.readlink()))
                if place.stat().st_size > MAX_FILE_BYTES:
                    raise RenderError(f"{path} is larger than {MAX_FILE_BYTES >> 20}Mi")
                self._files[path] = File(place.read_bytes(), path)
            except OSError as error:
                raise RenderError(f"{path} cannot be read") from error
        return self._files[path]


def _entry_of(found: os.DirEntry[str]) -> TreeEntry | None:
    if found.is_symlink():
        return TreeEntry.LINK
    if found.is_dir():
        return TreeEntry.FOLDER
    return TreeEntry.FILE if found.is_file() else None


class ListedTree(Tree):
    """A tree whose paths are all known from the start."""

    def __init__(self, paths: Mapping[str, TreeEntry]) -> None:
        self._entries: dict[str, dict[str, TreeEntry]] = {ROOT: {}}
        for path, entry in paths.items():
            folder, _, name = path.rpartition("/")
            self._add(folder or ROOT, name, entry)

    def _add(self, folder: str, name: str, entry: TreeEntry) -> None:
        if folder not in self._entries:
            self._entries[folder] = {}
            self._add(parent_folder(folder), folder.rpartition("/")[2], TreeEntry.FOLDER)
        self._entries[folder][name] = entry

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        return self._entries[folder]


class CopiedTree(ListedTree):
    """Files of other trees under new paths."""

    def __init__(self, files: Mapping[str, tuple[Tree, str]]) -> None:
        super().__init__(dict.fromkeys(files, TreeEntry.FILE))
        self._files = files

    def read(self, path: str) -> File:
        tree, source = self._files[path]
        return tree.file(source) or File(b"")


class IgnoringTree(Tree):
    """A tree without the files that rules in the form of .gitignore leave out."""

    def __init__(self, tree: Tree, file_name: str, first: str = "", last: str = "") -> None:
        """Take the rules from the files of this name, after those in `first` and before `last`."""
        self.whole = tree
        self._file_name = file_name
        self._first, self._last = ([("", r) for r in text.splitlines()] for text in (first, last))
        self._entries: dict[str, dict[str, TreeEntry]] = {}

    def _rules(self, folder: str) -> list[tuple[str, str]]:
        above = self._first if folder == ROOT else self._rules(parent_folder(folder))
        file = self.whole.file(within(folder, self._file_name))
        lines = file.content.decode(errors="replace").splitlines() if file else []
        return [*above, *(("" if folder == ROOT else f"{folder}/", line) for line in lines)]

    def ignores(self, path: str) -> bool:
        return is_ignored(path, [*self._rules(parent_folder(path)), *self._last])

    def entries(self, folder: str) -> Mapping[str, TreeEntry]:
        if folder not in self._entries:
            rules = [*self._rules(folder), *self._last]
            start = "" if folder == ROOT else f"{folder}/"
            self._entries[folder] = {
                name: entry
                for name, entry in self.whole.entries(folder).items()
                if entry is not TreeEntry.FILE or not is_ignored(start + name, rules)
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
