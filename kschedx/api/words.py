"""Words for names and numbers in sentences."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Sequence
from typing import Final

Paragraph = tuple[str, str]
"""A heading and its text. Paragraphs in a row may share a heading; an empty one continues."""

OnProgress = Callable[[str, int, int], None]
"""Called from any thread with (what is counted, how many are done, how many there are or 0)."""


def no_progress(what: str, done: int, total: int) -> None:
    """For callers that show none."""


MOST_NAMED: Final = 3
"""Up to so many names are listed before the rest is counted."""

CI_COMMAND: Final = re.compile(
    r":(?=:(error|warning|notice|debug|group|endgroup|echo|[a-z]+-[a-z-]+)\b)|#(?=#\w*\[)",
    re.IGNORECASE,
)
"""How commands begin that CI servers take from a log, also in the middle of a line.

::error:: and ##[error] on GitHub, ##vso[task.setvariable] on Azure, ##teamcity[...].
"""


def listed(names: Sequence[str], last: str = "and") -> str:
    """ "a, b and c"; of more names "a, b, c and 4 more"."""
    shown = list(names if len(names) == MOST_NAMED + 1 else names[:MOST_NAMED])
    more = len(names) - len(shown)
    if more:
        return f"{', '.join(shown)} {last} {more} more"
    if len(shown) <= 1:
        return "".join(shown)
    return f"{', '.join(shown[:-1])} {last} {shown[-1]}"


def counted(count: int, noun: str) -> str:
    """ "1 node", "3 nodes"."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def printable(text: str) -> str:
    r"""Text from a cluster or a file name that cannot steer a terminal, forge a line or reorder it.

    Such characters become visible: "\x1b", "\n", "\u202e". A CI server finds no command in it.
    """
    if not text.isprintable():
        text = "".join(map(_visible, text))
    return CI_COMMAND.sub(lambda start: f"\\x{ord(start[0]):x}", text)


def _visible(character: str) -> str:
    if character.isprintable():
        return character
    return character.encode("unicode_escape").decode()


def has_hidden_characters(text: str) -> bool:
    """Whether JSON or YAML holds characters that can steer a terminal or reorder a line."""
    return not text.replace("\n", "").isprintable()


def visible_json(text: str) -> str:
    """JSON with the same meaning, but without hidden characters and commands for CI servers."""
    if has_hidden_characters(text):
        text = "".join(json.dumps(c)[1:-1] if has_hidden_characters(c) else c for c in text)
    return CI_COMMAND.sub(lambda start: f"\\u{ord(start[0]):04x}", text)
