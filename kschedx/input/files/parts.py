"""Streaming of a large JSON List in parts, so that its whole text is never in memory.

A *part* is a JSON array with some megabytes of the List's items. To find where a part can end
without parsing, `ListParts` searches for the bytes with which the first item began, such as
`{"apiVersion"`. That is only a guess, so a part is accepted only if it parses, which proves that it
does not end inside an item.

Only Lists as written by kubectl, an API server or kschedx can be streamed. Other input has to be
read in one piece.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

import msgspec

from kschedx.base.lazy_regex import lazy_compile

PART_BYTES: Final = 4 << 20
_MAX_ITEM_BYTES: Final = 4 * PART_BYTES
"""The largest item that can be streamed. Searching again and again for its end would be slow."""
_MAX_SPLIT_ATTEMPTS: Final = 3
_HEAD: Final = lazy_compile(rb'\s*\{[^\\\[]*?"items"\s*:\s*(?=\[)')
"""Matches the text of a List up to the "[" of its items."""
_FIRST_ITEM: Final = lazy_compile(rb'\[\s*(\{\s*"[^"\\]+")')
"""Matches that "[" and captures the start of the first item, up to the end of its first key."""
_SECOND_KEY: Final = lazy_compile(rb'\s*:\s*"[^"\\]*"\s*,\s*("[^"\\]+")')
"""Pattern for the second key of a JSON object whose first value is a string.

This key distinguishes a List item from a managedFields entry. Both start with `apiVersion`, but
only the List item has `kind`.
"""
_MAX_SPACE_BEFORE_ITEM: Final = 64
"""The number of bytes before an item that are searched for the comma that precedes it."""


class NotStreamableError(Exception):
    """Raised when a JSON List cannot be streamed in parts.

    The caller must then read the text in one piece. Any syntax error is reported at that point.
    """


class ListParts[T]:
    """An iterable that splits a JSON List into smaller lists and yields each one decoded."""

    def __init__(self, blocks: Iterable[bytes], decode: Callable[[memoryview], T]) -> None:
        """Take the List's text as `blocks` of about PART_BYTES each.

        `decode` must raise DecodeError if a part is not JSON, and must not keep a reference to it.
        """
        self._blocks = iter(blocks)
        self._decode = decode
        self.start = b""
        """The text before the List's items. It is set before the first part is decoded."""
        self.outer = b""
        """The text of the List without its items. It is set after the last part."""

    def __iter__(self) -> Iterator[T]:
        """Yield the decoded parts. Raises NotInPartsError, possibly after yielding some."""
        block = next(self._blocks, b"")
        head = _HEAD.match(block)
        first_item = _FIRST_ITEM.match(block, head.end()) if head is not None else None
        if head is None or first_item is None:
            raise NotStreamableError
        item_start = first_item[1]
        second_key = _read_second_key(block, first_item.end())
        self.start = block[: head.end()]

        # The text that is not decoded yet. It always begins with "[" and an item.
        pending = bytearray(block[head.end() :])
        for block in self._blocks:
            pending += block
            if len(pending) < PART_BYTES:
                continue
            part = self._split_off_part(pending, item_start, second_key)
            if part is not None:
                decoded, pending = part
                yield decoded
            elif len(pending) > _MAX_ITEM_BYTES:
                raise NotStreamableError

        end = pending.rfind(b"]") + 1
        try:
            yield self._decode(memoryview(pending)[:end])
        except (msgspec.DecodeError, RecursionError) as error:
            raise NotStreamableError from error
        tail = bytes(pending[end:])
        # A second "items" key, which escapes could disguise, would replace the items read so far.
        if b"\\" in tail or b'"items"' in tail:
            raise NotStreamableError
        self.outer = self.start + b"[]" + tail

    def _split_off_part(
        self, text: bytearray, item_start: bytes, second_key: bytes | None
    ) -> tuple[T, bytearray] | None:
        """Decode the complete List items in `text`, and return them with the remaining text.

        The start of an item is recognised by its first bytes, `item_start`, and by its second JSON
        key. Return None if no boundary between items is found.
        """
        offset = len(text)
        tries = 0
        # Search backwards for the last item, which may be incomplete.
        while tries < _MAX_SPLIT_ATTEMPTS and (offset := text.rfind(item_start, 1, offset)) > 0:
            before = text[max(offset - _MAX_SPACE_BEFORE_ITEM, 0) : offset]
            whitespace = len(before) - len(before.rstrip())
            comma = offset - whitespace - 1
            if text[comma : comma + 1] != b",":
                continue
            if _read_second_key(text, offset + len(item_start)) != second_key:
                continue
            tries += 1
            # Close the array at the comma. This is done in place, because a copy would be slow.
            text[comma] = ord("]")
            try:
                return self._decode(memoryview(text)[: comma + 1]), bytearray(b"[") + text[offset:]
            except msgspec.DecodeError, RecursionError:  # The comma was inside an item.
                text[comma] = ord(",")
        return None


def _read_second_key(text: bytes | bytearray, offset: int) -> bytes | None:
    """Return the second key of a JSON object whose first key ends at `offset`, or None."""
    match = _SECOND_KEY.match(text, offset)
    return None if match is None else bytes(match[1])
