"""Writes the edit of a file as a patch for `git apply`, with only the context that may be shown.

git needs no line of context before a change. But it needs one after it, unless the file ends there.
If that line is secret, an empty one stands in for it (`_HIDDEN_LINE`).
"""

import re
from collections.abc import Collection, Iterator, Sequence
from difflib import SequenceMatcher
from typing import Final, NamedTuple

from kschedx.base.addresses import hide_in_addresses
from kschedx.input.repository.masking import mask_secrets, secrets_in
from kschedx.input.repository.private_lines import Privacy, PrivateLines

_MAX_CONTEXT_LINES: Final = 3
_KEY_AND_WORD: Final = r"""(\s*(?:- )?["']?[\w./-]+["']?: +)[^\s,{}]+,?\s*"""
"""Matches a line with one key, whose value is one word. The group is all before the value."""
_HIDDEN_LINE: Final = "\n\\ The next line is not shown\n"
"""A line of context that matches nothing in the file.

git takes any note after a backslash for "No newline at end of file". An empty line without its
newline then counts as context, but is not compared. Upstream: git apply.c, apply_one_fragment.
"""


class _Change(NamedTuple):
    """The old lines from the index `start` up to `end`, and the lines that replace them."""

    start: int
    end: int
    added: Sequence[str]


def unified_diff(path: str, old: bytes, new: bytes, secret_values: Collection[str]) -> str | None:
    """Return a patch for `git apply`; None if even its shortest form would show a secret.

    `secret_values` are the values of the variables and Secrets that are rendered from the file.
    """
    old_text = old.decode(errors="surrogateescape")
    old_lines = _split_lines(old_text)
    new_lines = _split_lines(new.decode(errors="surrogateescape"))
    changes = [
        _Change(start, end, new_lines[new_start:new_end])
        for operation, start, end, new_start, new_end in SequenceMatcher(
            None, old_lines, new_lines
        ).get_opcodes()
        if operation != "equal"
    ]
    private = PrivateLines(old_lines, secret_values)
    secrets = secrets_in(old_text)

    def privacy_of(index: int) -> Privacy:
        line = old_lines[index]
        return private.privacy_of(index) if mask_secrets(line, secrets) == line else Privacy.SECRET

    shown: set[int] = set()
    hidden: set[int] = set()
    for change in changes:
        needed = range(change.start, min(change.end + 1, len(old_lines)))
        if change.end in needed and privacy_of(change.end) is Privacy.SECRET:
            hidden.add(change.end)
            # Added lines need the one before them, by which git finds their place.
            needed = range(max(min(change.start, change.end - 1), 0), max(change.end, 1))
        if not needed and change.start == 1:  # git takes "after line 1" alone for the file's start
            needed = range(1)
        # A value that the fix replaces is one that the finding has shown already.
        unjudged = _lines_with_new_value(change, old_lines, secrets)
        if any(privacy_of(index) is Privacy.SECRET for index in needed if index not in unjudged):
            return None
        shown.update(needed)
        before = range(change.start - 1, max(change.start - _MAX_CONTEXT_LINES, 0) - 1, -1)
        after = range(change.end + 1, min(change.end + _MAX_CONTEXT_LINES, len(old_lines)))
        for indexes in (before,) if change.end in hidden else (before, after):
            for index in indexes:
                if privacy_of(index) is not Privacy.PUBLIC:
                    break
                shown.add(index)
    body = "".join(_hunks(old_lines, changes, shown, hidden))
    return f"diff --git a/{path} b/{path}\n--- a/{path}\n+++ b/{path}\n{body}"


def _lines_with_new_value(change: _Change, lines: Sequence[str], secrets: set[str]) -> set[int]:
    """Return the indexes of the lines that have only one value, which the change replaces."""
    indexes = set()
    for index, added in zip(range(change.start, change.end), change.added, strict=False):
        line = lines[index]
        old = re.fullmatch(_KEY_AND_WORD, line)
        is_same_key = old and added.startswith(old[1])
        if is_same_key and hide_in_addresses(mask_secrets(line, secrets)) == line:
            indexes.add(index)
    return indexes


def _hunks(
    lines: Sequence[str], changes: Sequence[_Change], shown: set[int], hidden: set[int]
) -> Iterator[str]:
    """Yield a hunk for each run of the old lines whose indexes are in `shown`.

    `hidden` has the secret lines that follow a change. Each ends its hunk.
    """
    added_before = {change.end: change.added for change in changes}
    removed = {index for change in changes for index in range(change.start, change.end)}
    # The index after the last line stands for the end of the file, where lines can be added too.
    places = shown | added_before.keys()
    growth = 0
    for start in sorted(
        index for index in places if index - 1 not in places or index - 1 in hidden
    ):
        body: list[str] = []
        index = start
        while index in places:
            body += (f"+{line}" for line in added_before.get(index, ()))
            if index in hidden:
                body.append(_HIDDEN_LINE)
                break
            if index < len(lines):
                body.append(f"{'-' if index in removed else ' '}{lines[index]}")
            index += 1
        old_count = sum(not line.startswith("+") for line in body)
        new_count = sum(not line.startswith("-") for line in body)
        yield f"@@ -{_range(start, old_count)} +{_range(start + growth, new_count)} @@\n"
        for line in body:
            yield line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n"
        growth += new_count - old_count


def _range(start: int, count: int) -> str:
    """Format the lines of a hunk. An empty range is named by the line before it."""
    return f"{start + 1}" if count == 1 else f"{start + bool(count)},{count}"


def _split_lines(text: str) -> list[str]:
    """Return the lines of a text with their ends. As in git, only a line feed ends a line."""
    return re.findall(r"[^\n]*\n|[^\n]+", text)
