"""Limits on the size of input, so that a small compressed file cannot exhaust memory.

The user sets the limit with `--max-size`. It applies to the unpacked text of each file, folder or
archive that the user names. Throughout, `name` is the file's name for error messages.
"""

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
"""The maximum number of files in an archive."""

_CHUNK_BYTES: Final = 1 << 20
BYTES_PER_VALUE: Final = 16
"""Divisor that turns the input size limit, in bytes, into a limit on the number of JSON values.

Values are limited as well as bytes, because input like "{},{},{}" takes 20 times its size in
memory. Real objects use more bytes per value, so they reach the byte limit first.
"""


class ByteBudget:
    """The budget of bytes that may be read from one file, folder or archive."""

    def __init__(self, max_bytes: int = DEFAULT_MAX_BYTES) -> None:
        self.max_bytes = max_bytes
        self._remaining = max_bytes

    def count(self, text: bytes, name: str) -> None:
        """Count text against the limit. Raises KschedxError for too many bytes or values."""
        self.charge_bytes(len(text), name)
        max_values = self.max_bytes // BYTES_PER_VALUE
        if len(text) <= 2 * max_values:  # A value takes at least two bytes, with its separator.
            return
        # Estimate the values by the commas of JSON, or by the lines of YAML.
        values = max(text.count(b","), text.count(b"\n"))
        if values > max_values:
            raise self.too_large_error(name, values * BYTES_PER_VALUE, f"is {max_values:,} values")

    def charge_bytes(self, size: int, name: str) -> None:
        """Count `size` bytes against the limit. Raises KschedxError if it is exceeded."""
        self._remaining -= size
        if self._remaining < 0:
            raise self.too_large_error(name)

    def read(self, stream: IO[bytes] | gzip.GzipFile, name: str, size: int = 0) -> bytes:
        """Read the rest of a stream. Raises KschedxError if it is larger than the whole limit.

        `size` is the stream's size, or 0 if that is unknown. The bytes are not counted against the
        budget, because the caller may still have to decompress them.
        """
        if size > self.max_bytes:
            raise self.too_large_error(name, size)
        buffer = io.BytesIO()  # Unlike joining a list, getvalue() makes no second copy.
        while part := stream.read(_CHUNK_BYTES):
            if buffer.tell() + len(part) > self.max_bytes:
                raise self.too_large_error(name)
            buffer.write(part)
        return buffer.getvalue()

    def too_large_error(self, name: str, needed: int = 0, applied: str = "") -> KschedxError:
        """Return the error for input that exceeds the limit, with advice on --max-size.

        `needed` is the --max-size that would suffice, or 0 if that is unknown. `applied` continues
        the sentence "the limit ...", as in "is 1,000 values". By default, it states the size.
        """
        suggested = 4 * self.max_bytes
        if needed:
            next_power_of_two = 1 << (needed - 1).bit_length()
            suggested = max(suggested, next_power_of_two)
        applied = applied or f"is {show_bytes(self.max_bytes)}"
        return KschedxError(
            "too-large",
            f"{name}: too much text, the limit {applied}",
            hint=f"--max-size {show_bytes(suggested)} allows more",
        )
