"""Streaming of a large JSON List in parts, so that its whole text is never in memory.

Each part starts at an item. It is accepted only if it parses as a JSON list, which ensures that it
does not end inside an item. Only Lists as written by kubectl, an API server or kschedx can be
streamed. Other input has to be read in one piece.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final, Generic, TypeVar

import msgspec

from kschedx.base.lazy_regex import lazy_compile

PART_BYTES: Final = 4 << 20
_MAX_ITEM_BYTES: Final = 4 * PART_BYTES
"""With larger items in a streamed List, the repeated search for their end would be slow."""
_MAX_SPLIT_ATTEMPTS: Final = 3
_HEAD: Final = lazy_compile(rb'\s*\{[^\\\[]*?"items"\s*:\s*(?=\[)')
_FIRST_ITEM: Final = lazy_compile(rb'\[\s*(\{\s*"[^"\\]+")')
_SECOND_KEY: Final = lazy_compile(rb'\s*:\s*"[^"\\]*"\s*,\s*("[^"\\]+")')
"""Pattern for the second key of a JSON object whose first value is a string.

This key distinguishes a List item from a managedFields entry. Both start with `apiVersion`, but
only the List item has `kind`.
"""
_SPACE_BETWEEN: Final = 64

T = TypeVar("T")


class NotInPartsError(Exception):
    """Raised when a JSON List cannot be streamed in parts.

    The caller must then read the text in one piece. Any syntax error is reported at that point.
    """


class Parts(Generic[T]):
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
        first = _FIRST_ITEM.match(block, head.end()) if head is not None else None
        if head is None or first is None:
            raise NotInPartsError
        second = _second_key(block, first.end())
        self.start, text = block[: head.end()], bytearray(block[head.end() :])
        for block in self._blocks:
            text += block
            if len(text) < PART_BYTES:
                continue
            part = self._part(text, first[1], second)
            if part is not None:
                decoded, text = part
                yield decoded
            elif len(text) > _MAX_ITEM_BYTES:
                raise NotInPartsError
        end = text.rfind(b"]") + 1
        try:
            yield self._decode(memoryview(text)[:end])
        except (msgspec.DecodeError, RecursionError) as error:
            raise NotInPartsError from error
        rest = bytes(text[end:])
        if b"\\" in rest or b'"items"' in rest:
            raise NotInPartsError
        self.outer = self.start + b"[]" + rest

    def _part(
        self, text: bytearray, beginning: bytes, second: bytes | None
    ) -> tuple[T, bytearray] | None:
        """Decode the complete List items in `text`, and return them with the remaining text.

        The start of an item is recognised by its first bytes, `beginning`, and by its second JSON
        key, `second`. Return None if no boundary between items is found.
        """
        at = len(text)
        tries = 0
        while tries < _MAX_SPLIT_ATTEMPTS and (at := text.rfind(beginning, 1, at)) > 0:
            before = text[max(at - _SPACE_BETWEEN, 0) : at]
            end = at - len(before) + len(before.rstrip()) - 1
            if text[end : end + 1] != b"," or _second_key(text, at + len(beginning)) != second:
                continue
            tries += 1
            text[end] = ord("]")  # in place: copies of so much text take long
            try:
                return self._decode(memoryview(text)[: end + 1]), bytearray(b"[") + text[at:]
            except (msgspec.DecodeError, RecursionError):  # in the middle of an item
                text[end] = ord(",")
        return None


def _second_key(text: bytes | bytearray, at: int) -> bytes | None:
    match = _SECOND_KEY.match(text, at)
    return None if match is None else bytes(match[1])
