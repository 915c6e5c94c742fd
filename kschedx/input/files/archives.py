"""Reading of the JSON and YAML files in tar and zip archives.

This lets a user pass a support bundle to `-f` without unpacking it. An archive is untrusted input,
so nothing is written to disk, links and devices are ignored, nested archives are not opened, and a
path that points outside the archive is an error. Throughout, `name` is the archive's name for
error messages.
"""

import gzip
import io
import stat
import zlib
from pathlib import PurePosixPath
from typing import Final
lazy import lzma
lazy import tarfile
lazy import zipfile

from kschedx.base.errors import KschedxError
from kschedx.input.files.limits import MAX_FILES, SKIPPED_FACTOR, ByteBudget
from kschedx.model.api.quantity import show_bytes

GZIP_MAGIC: Final = b"\x1f\x8b"
_XZ_MAGIC: Final = b"\xfd7zXZ\x00"
_TAR_HEADER_BYTES: Final = 512
_TAR_MAGIC_OFFSET: Final = 257
_TAR_MAGIC: Final = b"ustar"
_ZIP_MAGIC: Final = (b"PK\x03\x04", b"PK\x05\x06")
"""The first bytes of a non-empty zip archive and of an empty one."""
_ZIP_ENTRY: Final = b"PK\x01\x02"
"""Signature of each entry in the central directory of a zip archive."""
_ZIP_ENCRYPTED_FLAG: Final = 1
"""The bit in a zip entry's flags that says that it is encrypted."""
_ARCHIVE_SUFFIXES: Final = (".tar", ".tar.gz", ".tgz", ".tar.xz", ".txz", ".zip")
_DOCUMENT_SUFFIXES: Final = (".json", ".yaml", ".yml", ".json.gz", ".yaml.gz", ".yml.gz")
"""The suffixes of the files that are read from an archive."""


def starts_archive(content: bytes) -> bool:
    """Return whether the content starts like a zip archive or an uncompressed tar archive."""
    return content.startswith(_ZIP_MAGIC) or content.startswith(_TAR_MAGIC, _TAR_MAGIC_OFFSET)


def is_archive(content: bytes, name: str) -> bool:
    """Return whether the content or the file name indicates an archive, compressed or not."""
    if content.startswith(_XZ_MAGIC):
        return True
    try:
        start = _tar_stream(content).read(_TAR_HEADER_BYTES)
    except OSError, EOFError, zlib.error:
        start = b""
    return starts_archive(start) or name.lower().endswith(_ARCHIVE_SUFFIXES)


def _tar_stream(content: bytes) -> gzip.GzipFile | io.BytesIO:
    """Return the content as a stream, which decompresses it if it is gzipped."""
    stream = io.BytesIO(content)
    return gzip.GzipFile(fileobj=stream) if content.startswith(GZIP_MAGIC) else stream


def files_in_archive(content: bytes, name: str, limit: ByteBudget) -> dict[str, bytes]:
    """Return the JSON and YAML files of an archive by path. Gzipped files stay compressed.

    Raises KschedxError if the archive is broken, too large or unsafe.
    """
    try:
        if content.startswith(_ZIP_MAGIC):
            return _read_zip(content, name, limit)
        is_xz = content.startswith(_XZ_MAGIC)
        with (
            lzma.LZMAFile(io.BytesIO(content)) if is_xz else _tar_stream(content) as stream,
            tarfile.open(fileobj=stream, mode="r|") as archive,
        ):
            return _read_tar(archive, name, limit)
    except (
        tarfile.TarError,
        zipfile.BadZipFile,
        EOFError,
        OSError,
        NotImplementedError,  # a compression that Python does not know
        lzma.LZMAError,
        zlib.error,
        ValueError,
    ) as error:
        problem = (" ".join(str(error).split()) or type(error).__name__)[:120]
        raise KschedxError(
            "broken-archive", f"{name}: broken archive: {problem}", hint="copy it again"
        ) from error


def _read_tar(archive: tarfile.TarFile, name: str, limit: ByteBudget) -> dict[str, bytes]:
    """Return the JSON and YAML files of a tar archive by path."""
    files: dict[str, bytes] = {}
    archive_bytes = read_bytes = 0
    # Skipped files, such as logs, must be decompressed too, so they have a limit of their own.
    max_archive_bytes = SKIPPED_FACTOR * limit.max_bytes
    for number, member in enumerate(archive):
        _refuse_outside_path(member.name, name)
        archive_bytes += member.size
        if number >= MAX_FILES:
            raise _too_many_files_error(name)
        if archive_bytes > max_archive_bytes:
            raise limit.too_large_error(
                name,
                needed=archive_bytes // SKIPPED_FACTOR + 1,
                applied=f"for all files of an archive is {show_bytes(max_archive_bytes)}",
            )
        if not (member.isreg() and member.name.lower().endswith(_DOCUMENT_SUFFIXES)):
            continue
        read_bytes += member.size
        if read_bytes > limit.max_bytes:
            raise limit.too_large_error(name)
        stream = archive.extractfile(member)
        files[member.name] = stream.read() if stream is not None else b""
    return files


def _read_zip(content: bytes, name: str, limit: ByteBudget) -> dict[str, bytes]:
    """Return the JSON and YAML files of a zip archive, without unpacking any other files."""
    # Count the entries first, because zipfile reads the whole directory into memory at once.
    if content.count(_ZIP_ENTRY) > MAX_FILES:
        raise _too_many_files_error(name)
    files: dict[str, bytes] = {}
    read_bytes = 0
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        for member in archive.infolist():
            _refuse_outside_path(member.filename, name)
            is_link = stat.S_ISLNK(member.external_attr >> 16)  # The high bits are the Unix mode.
            if is_link or not member.filename.lower().endswith(_DOCUMENT_SUFFIXES):
                continue
            if member.flag_bits & _ZIP_ENCRYPTED_FLAG:
                raise KschedxError(
                    "encrypted-archive",
                    f"{name}: this archive is protected by a password",
                    hint="unpack it and use the folder",
                )
            with archive.open(member) as stream:
                files[member.filename] = limit.read(stream, name)
            read_bytes += len(files[member.filename])
            if read_bytes > limit.max_bytes:
                raise limit.too_large_error(name)
    return files


def _too_many_files_error(name: str) -> KschedxError:
    return KschedxError(
        "too-large",
        f"{name}: more than {MAX_FILES:,} files",
        hint="unpack the files you need and use the folder",
    )


def _refuse_outside_path(path: str, name: str) -> None:
    parts = PurePosixPath(path.replace("\\", "/"))
    if parts.is_absolute() or ".." in parts.parts:
        raise KschedxError(
            "unsafe-archive",
            f"{name}: a path in this archive points outside it: {path[:80]!r}",
            hint="if you trust it, unpack it and use the folder",
        )
