"""How much input is read, so that a small file cannot fill the memory when it is unpacked."""

from __future__ import annotations

import gzip
import io
from typing import IO, Final

from kschedx.api.errors import KschedxError
from kschedx.api.quantity import show_bytes

DEFAULT_MAX_BYTES: Final = 1 << 30
"""About 250,000 pods; fits the memory of a CI runner."""
SKIPPED_FACTOR: Final = 32
"""An archive may hold this many times as much in files that are skipped, such as logs."""
MAX_FILES: Final = 1_000_000
"""Limit for the files of one archive."""

_READ_BYTES: Final = 1 << 20
BYTES_PER_VALUE: Final = 16
"""Objects have more text than this for each value. "{},{},{}" would take 20 times its size."""


class Limit:
    """How many bytes of text may be read from one source: a file, a folder or an archive."""

    def __init__(self, max_bytes: int = DEFAULT_MAX_BYTES) -> None:
        self.max_bytes = max_bytes
        self._left = max_bytes

    def count(self, text: bytes, name: str) -> None:
        """Count text that was read. Raises KschedxError if it is too much."""
        self.take(len(text), name)
        most_values = self.max_bytes // BYTES_PER_VALUE
        if len(text) > 2 * most_values and max(text.count(b","), text.count(b"\n")) > most_values:
            raise self.too_large(name)

    def take(self, size: int, name: str) -> None:
        """Count so many bytes. Raises KschedxError if they are too many."""
        self._left -= size
        if self._left < 0:
            raise self.too_large(name)

    def read(self, stream: IO[bytes] | gzip.GzipFile, name: str) -> bytes:
        """The rest of a stream, unpacked as it is read. Raises KschedxError if it is too much."""
        kept = io.BytesIO()  # its value is not copied
        while part := stream.read(_READ_BYTES):
            if kept.tell() + len(part) > self.max_bytes:
                raise self.too_large(name)
            kept.write(part)
        return kept.getvalue()

    def too_large(self, name: str) -> KschedxError:
        return KschedxError(
            "too-large",
            f"{name}: too much text, the limit is {show_bytes(self.max_bytes)}",
            hint=f"--max-size {show_bytes(4 * self.max_bytes)} allows more",
        )
