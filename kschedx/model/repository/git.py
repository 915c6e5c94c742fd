"""Reads a commit and the remotes of a git repository. No hook or filter runs, and none fetches."""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
from kschedx.model.repository.masking import safe_message
from kschedx.model.repository.problems import NotRenderedError, RenderError
from kschedx.model.repository.programs import ProgramError, find_program, run
from kschedx.model.repository.tree import File, ListedTree, Tree, TreeEntry, content_of

_ENTRIES: Final = {b"100": TreeEntry.FILE, b"120": TreeEntry.LINK}
"""The entries by the start of their mode. A submodule is left out."""
_ADDRESS: Final = lazy_compile(
    r"(?:[a-z+]+://)?(?:[^/@]*@)?(?P<host>[^/:]+)(?::\d+(?=/))?[:/]+(?P<path>.*?)(?:\.git)?/*"
)
_SAME_REPOSITORY: Final = (
    (r"^(?:ssh|altssh)\.(github\.com|gitlab\.com|bitbucket\.org)/", r"\1/"),
    (r"^(?:ssh\.dev\.azure|vs-ssh\.visualstudio)\.com/v3/", "dev.azure.com/"),
    (r"^([\w-]+)\.visualstudio\.com/(?:defaultcollection/)?", r"dev.azure.com/\1/"),
    (r"^(dev\.azure\.com/.*)/_git/", r"\1/"),
    (r"^([^/]+)/scm/([^/]+/[^/]+)$", r"\1/\2"),  # Bitbucket Server
)
"""Replacements that give the addresses of one repository the same name."""
_USUAL_BRANCHES: Final = ("", "HEAD", "main", "master")
_TARGET_BRANCH: Final = ("GITHUB_BASE_REF", "CI_MERGE_REQUEST_TARGET_BRANCH_NAME")
"""The variables in which CI servers name the branch that a pull request is for."""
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
        self._folder = folder
        self._commit = commit
        self._work_tree = work_tree
        self._files: dict[str, File] = {}
        listed = list(_listed(git(folder, "ls-tree", "-r", "-z", "--full-tree", commit)))
        self._hashes = {path: blob for path, _, blob in listed}
        super().__init__({path: entry for path, entry, _ in listed})

    def read(self, path: str) -> File:
        if path not in self._files:
            blob = self._hashes[path]
            content = self._unchanged(path, blob)
            if content is None:
                content = self._stored(path, blob)
            self._files[path] = File(content, path if self._work_tree else "")
        return self._files[path]

    def changed_files(self, is_wanted: Callable[[str], bool]) -> list[str]:
        """Return the files that the work tree changes, adds or lacks, but none that git ignores."""
        listed = self._ls_files("--cached", "--others", "--exclude-standard")
        paths = {*listed, *self._hashes}
        sparse = dict(self._outside_checkout())
        return sorted(path for path in paths if is_wanted(path) and self._has_changed(path, sparse))

    def _ls_files(self, *options: str) -> list[str]:
        output = git(self._folder, "-c", "core.fsmonitor=false", "ls-files", "-z", *options)
        return [os.fsdecode(line) for line in output.split(b"\0") if line]

    def _outside_checkout(self) -> Iterator[tuple[str, str]]:
        """Yield the files that a sparse checkout leaves out, each with its hash in the index."""
        for line in self._ls_files("-t", "--stage"):
            about, _, path = line.partition("\t")
            if about.startswith("S ") and not os.path.lexists(self._folder / path):
                yield path, about.split()[2]

    def _has_changed(self, path: str, sparse: Mapping[str, str]) -> bool:
        if path in sparse:
            return sparse[path] != self._hashes.get(path)
        if path not in self._hashes:
            return True
        if self._work_tree is None or self._unchanged(path, self._hashes[path]) is not None:
            return False
        # A link, or a file with other line ends, has another hash.
        old, new = (content_of(tree, path).splitlines() for tree in (self, self._work_tree))
        return old != new

    def _stored(self, path: str, blob: str) -> bytes:
        """Return a file from git. Raises KschedxError if the base lacks it: it is not empty."""
        try:
            return git(self._folder, "cat-file", "blob", blob)
        except RenderError as error:
            if self._work_tree is None:
                raise
            raise KschedxError(
                "incomplete-base",
                printable(f"git cannot give {path} of --base-ref, as in a partial or sparse clone"),
                hint=f"git diff --stat {self._commit} fetches the files that have changed",
            ) from error

    def _unchanged(self, path: str, blob: str) -> bytes | None:
        """Return the content from the work tree if it is the same, which saves a process."""
        with suppress(NotRenderedError):
            if self._work_tree and (file := self._work_tree.file(path)):
                algorithm = "sha1" if len(blob) == _SHA_1_DIGITS else "sha256"
                stored = b"blob %d\0%b" % (len(file.content), file.content)
                if hashlib.new(algorithm, stored, usedforsecurity=False).hexdigest() == blob:
                    return file.content
        return None


def _listed(output: bytes) -> Iterator[tuple[str, TreeEntry, str]]:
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


def own_branches(root: Path, base_ref: str | None) -> frozenset[str]:
    """Return the branches that the work tree stands for."""
    names = [*_USUAL_BRANCHES, *(os.environ.get(name, "") for name in _TARGET_BRANCH)]
    others = [base_ref or ""]
    for reference in ("HEAD", "refs/remotes/origin/HEAD") if (root / ".git").exists() else ():
        with suppress(RenderError):
            others.append(git(root, "symbolic-ref", reference).decode(errors="replace").strip())
    start = r"^(refs/)?(heads/|(remotes/)?(origin|upstream)/)|[~^].*"
    return frozenset((*names, *(re.sub(start, "", name) for name in others)))


def repository_name(url: str) -> str:
    """Return a name that is equal for the https and ssh addresses of a repository."""
    match = _ADDRESS.fullmatch(url.lower())
    name = f"{match['host']}/{match['path']}" if match else url
    for pattern, replacement in _SAME_REPOSITORY:
        name = re.sub(pattern, replacement, name)
    return name
