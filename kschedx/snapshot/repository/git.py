"""Reads a commit and the remotes of a git repository. No hook or filter runs, and none fetches."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
from kschedx.snapshot.repository.masking import safe_message
from kschedx.snapshot.repository.problems import NotRenderedError, RenderError
from kschedx.snapshot.repository.programs import ProgramError, find_program, run
from kschedx.snapshot.repository.tree import Entry, File, ListedTree, Tree

_ENTRIES: Final = {b"100": Entry.FILE, b"120": Entry.LINK}
"""The entries by the start of their mode. A submodule is left out."""
_ADDRESS: Final = lazy_compile(
    r"(?:[a-z+]+://)?(?:[^/@]*@)?(?P<host>[^/:]+)(?::\d+(?=/))?[:/]+(?P<path>.*?)(?:\.git)?/*"
)
_SHA_1_DIGITS: Final = 40


def git(folder: Path, *arguments: str, **settings: str) -> bytes:
    """Return the output of git. `settings` are added to the environment. Raises RenderError."""
    offline = {"GIT_NO_LAZY_FETCH": "1", "GIT_ALLOW_PROTOCOL": "none", "GIT_TERMINAL_PROMPT": "0"}
    try:
        return run((find_program("git"), *arguments), folder, {**os.environ, **offline, **settings})
    except ProgramError as error:
        raise RenderError(safe_message("git", str(error).partition("\n")[0], ())) from error


class Commit(ListedTree):
    """The files of a commit."""

    def __init__(self, folder: Path, commit: str, work_tree: Tree | None = None) -> None:
        """List a commit. Without `work_tree`, it is of another repository. Raises RenderError."""
        self._folder, self._work_tree = folder, work_tree
        self._files: dict[str, File] = {}
        listed = list(_listed(git(folder, "ls-tree", "-r", "-z", "--full-tree", commit)))
        self._hashes = {path: blob for path, _, blob in listed}
        super().__init__({path: entry for path, entry, _ in listed})

    def read(self, path: str) -> File:
        if path not in self._files:
            blob = self._hashes[path]
            content = self._unchanged(path, blob)
            if content is None:
                content = git(self._folder, "cat-file", "blob", blob)
            self._files[path] = File(content, path if self._work_tree else "")
        return self._files[path]

    def _unchanged(self, path: str, blob: str) -> bytes | None:
        """Return the content from the work tree if it is the same, which saves a process."""
        with suppress(NotRenderedError):
            if self._work_tree and (file := self._work_tree.file(path)):
                algorithm = "sha1" if len(blob) == _SHA_1_DIGITS else "sha256"
                stored = b"blob %d\0%b" % (len(file.content), file.content)
                if hashlib.new(algorithm, stored, usedforsecurity=False).hexdigest() == blob:
                    return file.content
        return None


def _listed(output: bytes) -> Iterator[tuple[str, Entry, str]]:
    for line in filter(None, output.split(b"\0")):
        about, _, name = line.partition(b"\t")
        mode, _, blob = about.split()
        path = os.fsdecode(name)
        if mode[:3] in _ENTRIES and not {"", ".", ".."}.intersection(path.split("/")):
            yield path, _ENTRIES[mode[:3]], blob.decode()


def base_commit(root: Path, revision: str, work_tree: Tree) -> Commit:
    """Return the files of --base-ref. Raises KschedxError if there is no such commit."""
    if not (root / ".git").exists():
        raise KschedxError("not-a-repository", "--base-ref needs manifests in a git repository")
    try:
        wanted = f"{revision}^{{commit}}"
        commit = git(root, "rev-parse", "--verify", "--end-of-options", wanted)
        return Commit(root, commit.decode().strip(), work_tree)
    except RenderError as error:
        raise KschedxError(
            "no-such-revision",
            printable(f"--base-ref {revision} cannot be read: {error}"),
            hint="fetch it first, as a checkout in CI often has only one commit",
        ) from error


def remotes_of(root: Path) -> frozenset[str]:
    """Return the `repository_name` of each remote; none if git does not tell."""
    with suppress(RenderError):
        if (root / ".git").exists():
            lines = git(root, "config", "--get-regexp", r"^remote\..*\.url$").decode().splitlines()
            return frozenset(repository_name(line.partition(" ")[2]) for line in lines)
    return frozenset()


def repository_name(url: str) -> str:
    """Return a name that is equal for the https and ssh addresses of a repository."""
    match = _ADDRESS.fullmatch(url.lower())
    return f"{match['host']}/{match['path']}" if match else url
