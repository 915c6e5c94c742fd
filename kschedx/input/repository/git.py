"""Reads the files of a commit, the remotes and the branch names from a git repository.

`kschedx check --base-ref main` compares the work tree with that commit, the *base*, without
checking it out. The remotes and branches show whether a source of Flux or Argo CD means the
repository being checked. That repository may be an untrusted pull request, so no hook or filter
runs, and git fetches nothing unless the caller allows it.
"""

import hashlib
import os
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import printable
from kschedx.input.files.sources import Document, to_utf_8
from kschedx.input.repository.masking import safe_message
from kschedx.input.repository.problems import NotRenderedError, RenderError
from kschedx.input.repository.programs import ProgramError, find_program, run
from kschedx.input.repository.tree import File, ListedTree, Tree, TreeEntry, content_of

_ENTRY_BY_MODE: Final = frozendict() | {b"100": TreeEntry.FILE, b"120": TreeEntry.LINK}
"""The type of a tree entry, by the first three digits of its mode. Submodules are left out."""
_ADDRESS: Final = lazy_compile(
    r"(?:[a-z+]+://)?(?:[^/@]*@)?(?P<host>[^/:]+)(?::\d+(?=/))?[:/]+(?P<path>.*?)(?:\.git)?/*"
)
"""Matches the host and the path in a URL such as https://host/path.git or git@host:path."""
_ADDRESS_REWRITES: Final = (
    (r"^(?:ssh|altssh)\.(github\.com|gitlab\.com|bitbucket\.org)/", r"\1/"),
    (r"^(?:ssh\.dev\.azure|vs-ssh\.visualstudio)\.com/v3/", "dev.azure.com/"),
    (r"^([\w-]+)\.visualstudio\.com/(?:defaultcollection/)?", r"dev.azure.com/\1/"),
    (r"^(dev\.azure\.com/.*)/_git/", r"\1/"),
    (r"^([^/]+)/scm/([^/]+/[^/]+)$", r"\1/\2"),  # Bitbucket Server
)
"""Pairs of (pattern, replacement) for hosts whose SSH and HTTPS addresses differ further."""
_USUAL_BRANCHES: Final = ("", "HEAD", "main", "master")
"""The revisions that usually mean the default branch."""
_TARGET_BRANCH_VARIABLES: Final = ("GITHUB_BASE_REF", "CI_MERGE_REQUEST_TARGET_BRANCH_NAME")
"""The variables in which CI servers name the branch that a pull request is for."""
_SHA_1_DIGITS: Final = 40


def git(folder: Path, *arguments: str, **settings: str) -> bytes:
    """Run git offline in `folder`, and return its output. Raises RenderError.

    `settings` are added to the environment, and can allow network access.
    """
    offline = {"GIT_NO_LAZY_FETCH": "1", "GIT_ALLOW_PROTOCOL": "none", "GIT_TERMINAL_PROMPT": "0"}
    try:
        return run((find_program("git"), *arguments), folder, {**os.environ, **offline, **settings})
    except ProgramError as error:
        raise RenderError(safe_message("git", str(error).partition("\n")[0], ())) from error


class Commit(ListedTree):
    """The files of a commit, which are read from git when they are first needed."""

    def __init__(self, folder: Path, commit: str, work_tree: Tree | None = None) -> None:
        """List the files of `commit` in the repository at `folder`. Raises RenderError.

        `work_tree` has the checked-out files. It is None for a downloaded repository.
        """
        self._folder = folder
        self._commit = commit
        self._work_tree = work_tree
        self._files: dict[str, File] = {}
        entries = list(_parse_ls_tree(git(folder, "ls-tree", "-r", "-z", "--full-tree", commit)))
        self._hashes = {path: blob for path, _, blob in entries}
        super().__init__({path: entry for path, entry, _ in entries})

    @property
    def paths(self) -> Iterable[str]:
        return self._hashes

    def earlier_version(self, name: str, *, trusts_untracked: bool) -> list[Document] | None:
        """Return this commit's version of the file that the user calls `name`, if it has one.

        Return None if the file is no part of the change: it is outside the repository, or git does
        not know it and `trusts_untracked` is set.
        """
        # The change may have made any step of the path a link, so the path as written goes first.
        spellings = Path(os.path.abspath(name)), Path(os.path.realpath(name))  # noqa: PTH100
        paths = [
            spelling.relative_to(self._folder).as_posix()
            for spelling in spellings
            if spelling.is_relative_to(self._folder)
        ]
        if not paths:
            return None
        with suppress(NotRenderedError):
            if file := self.file(paths[0]):
                return [Document(name, to_utf_8(file.content, name))]
        if trusts_untracked and not self._ls_files("--", *(f":(literal){path}" for path in paths)):
            return None
        return []

    def read(self, path: str) -> File:
        if path not in self._files:
            blob = self._hashes[path]
            content = self._read_if_unchanged(path, blob)
            if content is None:
                content = self._read_blob(path, blob)
            # A file's origin is its path in the user's repository, so a downloaded one has none.
            self._files[path] = File(content, path if self._work_tree else "")
        return self._files[path]

    def changed_files(self, is_wanted: Callable[[str], bool]) -> list[str]:
        """Return the files that are changed, added or deleted in the work tree, sorted.

        Files that git ignores, and paths for which `is_wanted` is false, are left out.
        """
        current = self._ls_files("--cached", "--others", "--exclude-standard")
        paths = {*current, *self._hashes}
        sparse = dict(self._files_outside_checkout())
        return sorted(path for path in paths if is_wanted(path) and self._has_changed(path, sparse))

    def deleted_files(self, is_wanted: Callable[[str], bool]) -> list[str]:
        """Return the files that the work tree lacks, of those for which `is_wanted` is true."""
        wanted = filter(is_wanted, self._hashes)
        absent = [path for path in wanted if not os.path.lexists(self._folder / path)]
        sparse = dict(self._files_outside_checkout()) if absent else {}
        return [path for path in absent if path not in sparse]

    def _ls_files(self, *options: str) -> list[str]:
        # The repository's configuration could name any program as core.fsmonitor.
        output = git(self._folder, "-c", "core.fsmonitor=false", "ls-files", "-z", *options)
        return [os.fsdecode(line) for line in output.split(b"\0") if line]

    def _files_outside_checkout(self) -> Iterator[tuple[str, str]]:
        """Yield the files that a sparse checkout leaves out, each with its hash in the index."""
        for line in self._ls_files("-t", "--stage"):
            # A line is "TAG MODE HASH STAGE<tab>PATH", and the tag S means skip-worktree.
            header, _, path = line.partition("\t")
            if header.startswith("S ") and not os.path.lexists(self._folder / path):
                yield path, header.split()[2]

    def _has_changed(self, path: str, sparse: Mapping[str, str]) -> bool:
        """Return whether a file differs from this commit.

        `sparse` has the hashes of the files that a sparse checkout leaves out.
        """
        if path in sparse:
            return sparse[path] != self._hashes.get(path)
        if path not in self._hashes:
            return True
        if self._work_tree is None or self._read_if_unchanged(path, self._hashes[path]) is not None:
            return False
        # A link, or a file that is checked out with other line ends, has another hash even if it is
        # unchanged. So compare the lines.
        old_lines = content_of(self, path).splitlines()
        new_lines = content_of(self._work_tree, path).splitlines()
        return old_lines != new_lines

    def _read_blob(self, path: str, blob: str) -> bytes:
        """Return the content of the blob with the hash `blob`, which is the file at `path`.

        If git lacks a blob of the base, this raises KschedxError, which ends the command. After a
        RenderError, the file would count as empty.
        """
        try:
            return git(self._folder, "cat-file", "blob", blob)
        except RenderError as error:
            if self._work_tree is None:  # a downloaded repository, and not the base
                raise
            raise KschedxError(
                "incomplete-base",
                printable(f"git cannot give {path} of --base-ref, as in a partial or sparse clone"),
                hint=f"git diff --stat {self._commit} fetches the files that have changed",
            ) from error

    def _read_if_unchanged(self, path: str, blob: str) -> bytes | None:
        """Return the file's content from the work tree if it has the hash `blob`; else None.

        That saves starting a git process for each unchanged file.
        """
        with suppress(NotRenderedError):
            if self._work_tree and (file := self._work_tree.file(path)):
                algorithm = "sha1" if len(blob) == _SHA_1_DIGITS else "sha256"
                git_object = b"blob %d\0%b" % (len(file.content), file.content)
                if hashlib.new(algorithm, git_object, usedforsecurity=False).hexdigest() == blob:
                    return file.content
        return None


def _parse_ls_tree(output: bytes) -> Iterator[tuple[str, TreeEntry, str]]:
    """Yield the path, the type and the hash of each file or link that `git ls-tree -z` lists."""
    for line in filter(None, output.split(b"\0")):
        header, _, name = line.partition(b"\t")
        mode, _, blob = header.split()
        path = os.fsdecode(name)
        # A crafted commit can have a path that leads out of the repository.
        is_safe = {"", ".", ".."}.isdisjoint(path.split("/"))
        if mode[:3] in _ENTRY_BY_MODE and is_safe:
            yield path, _ENTRY_BY_MODE[mode[:3]], blob.decode()


def base_commit(root: Path, revision: str, work_tree: Tree) -> Commit:
    """Return the files of --base-ref. Raises KschedxError if there is no such commit."""
    if not (root / ".git").exists():
        raise KschedxError("not-a-repository", "--base-ref needs manifests in a git repository")
    try:
        commit_name = f"{revision}^{{commit}}"
        commit = git(root, "rev-parse", "--verify", "--end-of-options", commit_name)
        return Commit(root, commit.decode().strip(), work_tree)
    except RenderError as error:
        raise KschedxError(
            "no-such-revision",
            printable(f"--base-ref {revision} cannot be read: {error}"),
            hint="fetch it first, as a checkout in CI often has only one commit",
        ) from error


def remotes_of(root: Path) -> frozenset[str]:
    """Return the `repository_name` of each remote; empty if there is none, or git fails."""
    with suppress(RenderError):
        if (root / ".git").exists():
            lines = git(root, "config", "--get-regexp", r"^remote\..*\.url$").decode().splitlines()
            return frozenset(repository_name(line.partition(" ")[2]) for line in lines)
    return frozenset()


def work_tree_branches(root: Path, base_ref: str | None) -> frozenset[str]:
    """Return the branches for which the work tree stands in, if a source names one of them.

    They are the branch that is checked out, and those that it is likely to be merged into.
    """
    branches = [*_USUAL_BRANCHES, *(os.environ.get(name, "") for name in _TARGET_BRANCH_VARIABLES)]
    refs = [base_ref or ""]
    if (root / ".git").exists():
        for symbolic_ref in ("HEAD", "refs/remotes/origin/HEAD"):
            with suppress(RenderError):
                output = git(root, "symbolic-ref", symbolic_ref)
                refs.append(output.decode(errors="replace").strip())
    # This turns "refs/remotes/origin/main" or "main~1" into "main".
    decorations = r"^(refs/)?(heads/|(remotes/)?(origin|upstream)/)|[~^].*"
    branches += (re.sub(decorations, "", ref) for ref in refs)
    return frozenset(branches)


def repository_name(url: str) -> str:
    """Return a name such as "github.com/org/repo", which is equal for HTTPS and SSH addresses."""
    match = _ADDRESS.fullmatch(url.lower())
    name = f"{match['host']}/{match['path']}" if match else url
    for pattern, replacement in _ADDRESS_REWRITES:
        name = re.sub(pattern, replacement, name)
    return name
