"""Limits on the size of input, so that a small compressed file cannot exhaust memory."""

import gzip
import io
from typing import IO, Final

from kschedx.base.errors import KschedxError
from kschedx.model.api.quantity import show_bytes

DEFAULT_MAX_BYTES: Final = 1 << 30
"""Default input size limit. It allows about 250,000 pods and fits in a CI runner's memory."""
SKIPPED_FACTOR: Final = 32
"""Maximum total size of an archive's files, as a multiple of the input size limit.

This total includes the files that are skipped, such as logs.
"""
MAX_FILES: Final = 1_000_000

_READ_BYTES: Final = 1 << 20
BYTES_PER_VALUE: Final = 16
"""Divisor that turns the input size limit, in bytes, into a limit on the number of JSON values.

Values are limited as well as bytes, because input like "{},{},{}" takes 20 times its size in
memory. Real objects use more bytes per value, so they reach the byte limit first.
"""


class ByteBudget:
    """The budget of bytes that may be read from one file, folder or archive."""

    def __init__(self, max_bytes: int = DEFAULT_MAX_BYTES) -> None:
        self.max_bytes = max_bytes
        self._left = max_bytes

    def count(self, text: bytes, name: str) -> None:
        """Count text against the limit. Raises KschedxError for too many bytes or values."""
        self.take(len(text), name)
        max_values = self.max_bytes // BYTES_PER_VALUE
        values = max(text.count(b","), text.count(b"\n")) if len(text) > 2 * max_values else 0
        if values > max_values:
            raise self.too_large(name, values * BYTES_PER_VALUE, f"is {max_values:,} values")

    def take(self, size: int, name: str) -> None:
        """Count `size` bytes against the limit. Raises KschedxError if it is exceeded."""
        self._left -= size
        if self._left < 0:
            raise self.too_large(name)

    def read(self, stream: IO[bytes] | gzip.GzipFile, name: str, size: int = 0) -> bytes:
        """Read the rest of a stream, whose size may be known. Raises KschedxError if too large."""
        if size > self.max_bytes:
            raise self.too_large(name, size)
        kept = io.BytesIO()  # its value is not copied
        while part := stream.read(_READ_BYTES):
            if kept.tell() + len(part) > self.max_bytes:
                raise self.too_large(name)
            kept.write(part)
        return kept.getvalue()

    def too_large(self, name: str, needed: int = 0, applied: str = "") -> KschedxError:
        """Return the error. `needed` is the --max-size that suffices, if that is known.

        `applied` words a limit that derives from the size, such as "is 1,000 values".
        """
        enough = max(4 * self.max_bytes, 1 << (needed - 1).bit_length() if needed else 0)
        return KschedxError(
            "too-large",
            f"{name}: too much text, the limit {applied or f'is {show_bytes(self.max_bytes)}'}",
            hint=f"--max-size {show_bytes(enough)} allows more",
        )
