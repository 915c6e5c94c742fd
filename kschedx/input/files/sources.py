"""The documents that `-f` names: files, folders, archives, standard input and bundled examples.

`load_documents` turns one such *source* into `Document`s, each with the text of one file, unpacked
and in UTF-8. Nothing is parsed here. A source has either a cluster's objects, perhaps as a support
bundle, or, with `manifests=True`, manifests that are to be checked.
"""

import codecs
import gzip
import io
import json
import os
import stat
import sys
import zlib
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.input.files import archives, bundles
from kschedx.input.files.limits import DEFAULT_MAX_BYTES, ByteBudget

STDIN: Final = "-"
STDIN_NAME: Final = "standard input"
EXAMPLE_PREFIX: Final = "example:"
"""The prefix of a source that names a bundled example, as in `-f example:pending`."""

KUSTOMIZATION: Final = "Kustomization"
"""A name that kustomize accepts for its configuration file, although it has no suffix.

All other files in a folder are read only if they have a JSON or YAML suffix.
"""
_EXAMPLES: Final = Path(__file__).parents[2] / "examples"
MANIFEST_SUFFIXES: Final = (".json", ".yaml", ".yml")
ENCRYPTED: Final = "an encrypted file is not read"
"""The `Document.skip_reason` of an encrypted file."""
_LINK_OUT_OF_REPOSITORY: Final = "a link out of the repository is not followed"
_BINARY_ENCRYPTIONS: Final = frozendict() | {
    b"\0GITCRYPT\0": "git-crypt",
    b"age-encryption.org/": "age",
}
"""The programs whose encrypted files are binary, by the first bytes of such a file."""
_SAVED_SNAPSHOT: Final = lazy_compile(
    rb'\{"apiVersion":"v1","kind":"List","metadata":\{"annotations":\{"kschedx\.io/'
)
"""Matches the start of a file that `kschedx snapshot` has saved."""
_MARK_AFTER_SEPARATOR: Final = lazy_compile(rb"(?m)^(---.*\n)\xef\xbb\xbf")
"""Matches a byte order mark that begins a YAML document. kubectl reads each like a whole file."""
_CHARACTERS_PER_BLOCK: Final = 1 << 16


class Document(Record):
    """The text of one file, in valid UTF-8 without a byte order mark."""

    name: str
    """Name of the file for messages, as the user would write it."""
    content: bytes
    is_from_folder_or_archive: bool = False
    """Whether the file was found in a folder or archive, and so may hold unrelated content."""
    bundle_entry: bundles.BundleEntry | None = None
    """The kind and namespace that the file's path in a bundle implies, or None."""
    skip_reason: str = ""
    """Why a file among manifests was not read, such as ENCRYPTED; empty if it was read."""
    complete_lists: tuple[bundles.BundleEntry, ...] = ()
    """The kinds and namespaces that, as this file shows, its support bundle has in full."""
    inherited_options: tuple[str, ...] = ()
    """For a rendered object, the fact of this name in `ObjectFacts`."""


OnRead = Callable[[str], None]
"""Callback that gets the name of a source after it is read and before it is decoded."""
IsExcluded = Callable[[Path], bool]
"""Function that tells whether a file or folder is to be left unread."""


def load_documents(
    source: str,
    max_bytes: int = DEFAULT_MAX_BYTES,
    *,
    manifests: bool = False,
    on_read: OnRead = lambda _: None,
    is_excluded: IsExcluded = lambda _: False,
) -> Iterator[Document]:
    """Yield the documents of a source in a fixed order, reading each one on demand.

    `source` is a file, a folder (searched recursively), an archive, "-" or "example:NAME".
    `max_bytes` limits its unpacked size. With `manifests`, all files are read even if the folders
    look like a support bundle. Raises KschedxError if something cannot be read.
    """
    limit = ByteBudget(max_bytes)
    _require_name(source)
    if source.startswith(EXAMPLE_PREFIX):
        yield _read_example(source.removeprefix(EXAMPLE_PREFIX))
    elif source != STDIN and Path(source).is_dir():
        yield from _documents_below(Path(source), limit, is_excluded, manifests=manifests)
    else:
        # A file that does not exist is an error even if it is excluded.
        if source != STDIN and Path(source).exists() and is_excluded(Path(source)):
            return
        content = _read_stdin(limit) if source == STDIN else _read(Path(source), limit)
        on_read(source)
        name = STDIN_NAME if source == STDIN else source
        yield from _documents_in(content, name, limit, manifests=manifests)


def kubectl_documents(source: str, max_bytes: int, *, recursive: bool) -> Iterator[Document]:
    """Yield the documents that `kubectl apply -f SOURCE` reads. `recursive` is kubectl's flag -R.

    Unlike `load_documents`, kubectl enters hidden folders, skips a suffix in capitals, and unpacks
    nothing. Raises KschedxError if something cannot be read.

    Upstream: k8s.io/cli-runtime pkg/resource/visitor.go (ExpandPathsToFileVisitors).
    """
    limit = ByteBudget(max_bytes)
    _require_name(source)
    if source == STDIN:
        yield _kubectl_document(_read_stdin(limit), STDIN_NAME, limit)
    elif not Path(source).is_dir():
        yield _kubectl_document(_read(Path(source), limit), source, limit)
    elif paths := list(_kubectl_files(Path(source), recursive=recursive)):
        for path in paths:
            yield _kubectl_document(_read(path, limit, discovered=True), str(path), limit)
    else:
        raise _empty_folder_error(Path(source))


def _kubectl_files(folder: Path, *, recursive: bool) -> Iterator[Path]:
    """Yield the files in a folder that kubectl reads, in its order."""
    try:
        paths = sorted(folder.iterdir())
    except OSError as error:
        raise _unreadable_error(error, str(folder)) from error
    for path in paths:
        if path.is_dir() and not path.is_symlink():
            if recursive:
                yield from _kubectl_files(path, recursive=True)
        elif path.name.endswith(MANIFEST_SUFFIXES):
            if _leaves_repository(path, repository_around(folder.resolve())):
                raise KschedxError("unreadable-file", f"{path}: {_LINK_OUT_OF_REPOSITORY}")
            yield path


def _kubectl_document(content: bytes, name: str, limit: ByteBudget) -> Document:
    if is_encrypted(content):
        raise KschedxError("unreadable-file", f"{name}: {ENCRYPTED}")
    if content.startswith(archives.GZIP_MAGIC) or archives.starts_archive(content):
        problem = f"{name}: kubectl reads no archive or compressed file"
        raise KschedxError("unreadable-file", problem, hint="unpack it first")
    return Document(name, _unpack_text(content, name, limit))


def _require_name(source: str) -> None:
    if not source:  # an unset shell variable: Path("") would be the current folder
        raise UsageError(
            "empty-file-name", "a file name is empty", hint="use . for the current folder"
        )


def _empty_folder_error(folder: Path) -> KschedxError:
    return KschedxError("empty-folder", f"{folder}: no .json, .yaml or .yml file in this folder")


def _leaves_repository(path: Path, root: Path | None) -> bool:
    """Return whether `path` is a link out of the repository at `root`, if there is one."""
    if root is None or not path.is_symlink():
        return False
    return not Path(os.path.realpath(path)).is_relative_to(root)


def _documents_in(
    content: bytes, name: str, limit: ByteBudget, *, manifests: bool
) -> Iterator[Document]:
    """Yield the content as one document. For an archive, yield one document per file."""
    if manifests and is_encrypted(content):
        yield Document(name, b"", skip_reason=ENCRYPTED)
        return
    if not archives.is_archive(content, name):
        yield Document(name, _unpack_text(content, name, limit))
        return
    files = archives.files_in_archive(content, name, limit)
    tree = bundles.BundleTree(
        files, lambda path: files[path][: bundles.START_BYTES], bundle=not manifests
    )
    relevant = tree.relevant_paths()
    if not relevant:
        raise KschedxError(
            "empty-archive",
            f"{name}: no file in this archive can hold objects",
            hint="archives inside it stay closed: unpack them first",
        )
    for path in relevant:
        text = _unpack_text(files.pop(path), f"{name}/{path}", limit)
        yield _document_in_tree(tree, path, f"{name}/{path}", text)


def _document_in_tree(tree: bundles.BundleTree, path: str, name: str, text: bytes) -> Document:
    """Return the Document for the file at `path` in a folder or archive."""
    content = tree.content(path, text)
    listed = tree.complete_lists(path, text)
    return Document(
        name,
        content,
        is_from_folder_or_archive=True,
        bundle_entry=tree.entry_for(path),
        complete_lists=listed,
    )


def _start_of(path: Path) -> bytes:
    """Return the first bytes of a regular file; nothing for any other, or if it cannot be read."""
    with suppress(OSError):
        if path.is_file():
            with path.open("rb") as stream:
                return stream.read(bundles.START_BYTES)
    return b""


def _documents_below(
    folder: Path, limit: ByteBudget, is_excluded: IsExcluded, *, manifests: bool
) -> Iterator[Document]:
    """Yield the JSON and YAML files below a folder, skipping hidden folders."""
    files = _find_files(folder, is_excluded)
    if not files:
        if is_excluded(folder):
            raise KschedxError("empty-folder", f"{folder}: it is excluded")
        raise _empty_folder_error(folder)
    tree = bundles.BundleTree(files, lambda path: _start_of(files[path]), bundle=not manifests)
    root = repository_around(folder.resolve()) if manifests else None
    for relative in tree.relevant_paths():
        path = files[relative]
        # Manifests may come from an untrusted pull request, so only their links are checked.
        if _leaves_repository(path, root):
            yield Document(str(path), b"", skip_reason=_LINK_OUT_OF_REPOSITORY)
        elif manifests and path.is_symlink() and not path.is_file():
            yield Document(str(path), b"", skip_reason="it is a link that leads to no file")
        else:
            content = _read(path, limit, discovered=True)
            if manifests and is_encrypted(content):
                yield Document(str(path), b"", skip_reason=ENCRYPTED)
                continue
            text = _unpack_text(content, str(path), limit)
            # A CI pipeline may save a snapshot in the checkout. Its objects are not manifests.
            if not (manifests and _SAVED_SNAPSHOT.match(text)):
                yield _document_in_tree(tree, relative, str(path), text)


def _find_files(folder: Path, is_excluded: IsExcluded) -> dict[str, Path]:
    """Return the JSON and YAML files below a folder, by their paths relative to it."""
    files: dict[str, Path] = {}
    for directory, folders, names in os.walk(folder, onerror=_raise_unreadable):
        visible = (name for name in folders if not name.startswith("."))
        folders[:] = sorted(name for name in visible if not is_excluded(Path(directory, name)))
        for name in sorted(names):
            path = Path(directory, name)
            if (has_manifest_suffix(name) or name == KUSTOMIZATION) and not is_excluded(path):
                files[path.relative_to(folder).as_posix()] = path
    return files


def repository_around(folder: Path) -> Path | None:
    """Return the root of the git repository that contains a folder; None if there is none."""
    return next((path for path in (folder, *folder.parents) if (path / ".git").exists()), None)


def path_in_repository(name: str) -> str:
    """Return the path of a file from the root of its git repository; else the name as it is."""
    if not os.path.lexists(name):
        return name
    folder = Path(name).parent.resolve()
    root = repository_around(folder)
    return name if root is None else (folder / Path(name).name).relative_to(root).as_posix()


def is_encrypted(content: bytes) -> bool:
    """Return whether git-crypt, Ansible Vault or age has encrypted a whole file."""
    return content.startswith((*_BINARY_ENCRYPTIONS, b"$ANSIBLE_VAULT;"))


def example_names() -> list[str]:
    """Return the names of the bundled examples, sorted."""
    return sorted(_example_files())


def _example_files() -> dict[str, str]:
    """Return the file names of the bundled examples, by the example's name."""
    file_by_name = {}
    for path in _EXAMPLES.iterdir():
        if path.name.endswith(MANIFEST_SUFFIXES):
            example_name = _strip_gz_suffix(path.name).rpartition(".")[0]
            file_by_name[example_name] = path.name
    return file_by_name


def _read_example(name: str) -> Document:
    file = _example_files().get(name)
    if file is None:
        examples = ", ".join(example_names())
        raise KschedxError(
            "no-such-example", f"there is no example {name!r}", hint=f"examples: {examples}"
        )
    content = (_EXAMPLES / file).read_bytes()
    return Document(f"{EXAMPLE_PREFIX}{name}", content)


def has_manifest_suffix(name: str) -> bool:
    """Return whether a file is named as YAML or JSON, also in capitals or with ".gz" at the end."""
    return _strip_gz_suffix(name).endswith(MANIFEST_SUFFIXES)


def _strip_gz_suffix(name: str) -> str:
    return name.lower().removesuffix(".gz")


def _raise_unreadable(error: OSError) -> None:
    raise _unreadable_error(error, str(error.filename)) from error


def _unreadable_error(error: OSError, name: str) -> KschedxError:
    if isinstance(error, FileNotFoundError):
        return KschedxError("no-such-file", f"{name}: no such file or folder")
    reason = (error.strerror or str(error)).lower()
    return KschedxError("unreadable-file", f"{name}: cannot be read: {reason}")


def _read(path: Path, limit: ByteBudget, *, discovered: bool = False) -> bytes:
    """Read a file. `discovered` says that it was found in a folder, and not named by the user.

    A pipe may never end, so it is read only if the user named it explicitly.
    """
    try:
        status = path.stat()
        mode = status.st_mode
        # A device such as /dev/zero never ends. /dev/null and terminals do.
        if stat.S_ISCHR(mode) and not path.samefile(os.devnull) and not _is_terminal(path):
            raise KschedxError("not-a-file", f"{path}: this is a device, not a file")
        if discovered and not stat.S_ISREG(mode) and not stat.S_ISCHR(mode):
            raise KschedxError("not-a-file", f"{path}: this is a pipe or socket, not a file")
        with path.open("rb") as stream:
            return limit.read(stream, str(path), status.st_size)
    except OSError as error:
        raise _unreadable_error(error, str(path)) from error
    except ValueError as error:  # a path with a NUL in it
        raise KschedxError("no-such-file", f"{str(path)!r}: no such file or folder") from error


def _is_terminal(path: Path) -> bool:
    with path.open("rb", buffering=0) as stream:
        return stream.isatty()


def _read_stdin(limit: ByteBudget) -> bytes:
    try:
        return limit.read(sys.stdin.buffer, STDIN_NAME)
    except OSError as error:
        raise _unreadable_error(error, STDIN_NAME) from error


def _unpack_text(content: bytes, name: str, limit: ByteBudget) -> bytes:
    """Decompress the content and convert it to UTF-8. Raises KschedxError if it is broken."""
    if content.startswith(archives.GZIP_MAGIC):
        content = _gunzip(content, name, limit)
    limit.count(content, name)
    if archives.starts_archive(content):
        raise KschedxError(
            "archive-in-archive",
            f"{name}: this is an archive inside another one",
            hint="unpack it first",
        )
    return to_utf_8(content, name)


def to_utf_8(content: bytes, name: str) -> bytes:
    """Convert the bytes of a file to valid UTF-8 without a byte order mark.

    PowerShell writes UTF-16. A byte that is not valid becomes U+FFFD, as it does for kubectl.
    Raises KschedxError if the file is encrypted.
    """
    for start, program in _BINARY_ENCRYPTIONS.items():
        if content.startswith(start):
            problem = f"{name}: this file is encrypted with {program}"
            raise KschedxError("not-utf-8", problem, hint="decrypt it first")
    # JSON and YAML have the same rule for telling the encoding from the first bytes.
    encoding = json.detect_encoding(content)

    def blocks() -> Iterator[str]:
        # As one string, a dump with a single emoji would need four bytes for each character.
        text = io.TextIOWrapper(io.BytesIO(content), encoding, errors="replace", newline="")
        return iter(partial(text.read, _CHARACTERS_PER_BLOCK), "")

    # Leaving valid UTF-8 as it is saves a copy of a large dump.
    if encoding != "utf-8" or any("\N{REPLACEMENT CHARACTER}" in block for block in blocks()):
        content = b"".join(map(str.encode, blocks()))
    return _MARK_AFTER_SEPARATOR.sub(rb"\1", content) if codecs.BOM_UTF8 in content else content


def _gunzip(content: bytes, name: str, limit: ByteBudget) -> bytes:
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(content)) as stream:
            return limit.read(stream, name)
    except EOFError as error:
        raise KschedxError(
            "broken-gzip", f"{name}: the gzip file is incomplete", hint="copy it again"
        ) from error
    except (OSError, zlib.error) as error:
        raise KschedxError("broken-gzip", f"{name}: broken gzip file: {error}") from error
