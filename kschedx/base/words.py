"""Helpers that format names and numbers, and that escape untrusted text for output."""

import json
import re
from collections.abc import Callable, Sequence
from textwrap import shorten
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

Paragraph = tuple[str, str]
"""A paragraph of output, as (heading, text).

If the heading is empty or the same as the previous one, the text continues that paragraph.
"""

OnProgress = Callable[[str, int, int], None]
"""Progress callback that takes (name of the items, number done, total or 0 if unknown).

It may be called from any thread.
"""


def no_progress(what: str, done: int, total: int) -> None:
    """Ignore a progress update. This is the callback for callers that show no progress."""


MAX_NAMES_LISTED: Final = 3
"""Number of names that a long list shows before it says "and N more"."""

CI_COMMAND: Final = lazy_compile(
    r":(?=:(error|warning|notice|debug|group|endgroup|echo|[a-z]+-[a-z-]+)\b)|#(?=#\w*\[)",
    re.IGNORECASE,
)
"""Matches the start of a command that a CI server would run if it appeared in a log.

Such a command can start in the middle of a line. Examples are ::error:: and ##[error] on GitHub,
##vso[task.setvariable] on Azure, and ##teamcity[...].
"""


def join_names(names: Sequence[str], last: str = "and") -> str:
    """Join names as "a, b and c", or as "a, b, c and 4 more" if there are many."""
    if len(names) > MAX_NAMES_LISTED + 1:
        return f"{', '.join(names[:MAX_NAMES_LISTED])} {last} {len(names) - MAX_NAMES_LISTED} more"
    if len(names) <= 1:
        return "".join(names)
    return f"{', '.join(names[:-1])} {last} {names[-1]}"


def join_all(names: Sequence[str]) -> str:
    """Join names as "a, b, c and d", however many they are."""
    return " and ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))


def format_count(count: int, noun: str) -> str:
    """Format a count with its noun, such as "1 node" or "3 nodes"."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def printable(text: str) -> str:
    r"""Escape untrusted text so that it is safe to print.

    Characters that could control a terminal, start a new line or reorder text are shown as escapes,
    such as "\x1b" or "\u202e". Commands for CI servers, such as ::error::, are escaped too.
    """
    if not text.isprintable():
        text = "".join(map(_visible, text))
    if "::" not in text and "##" not in text:  # much faster than the pattern
        return text
    return CI_COMMAND.sub(lambda start: f"\\x{ord(start[0]):x}", text)


def _visible(character: str) -> str:
    if character.isprintable():
        return character
    return character.encode("unicode_escape").decode()


def has_hidden_characters(text: str) -> bool:
    """Return whether the text has non-printable characters other than newlines."""
    return not text.replace("\n", "").isprintable()


def visible_json(text: str) -> str:
    """Escape non-printable characters and CI commands in JSON, without changing its value."""
    if has_hidden_characters(text):
        text = "".join(json.dumps(c)[1:-1] if has_hidden_characters(c) else c for c in text)
    return CI_COMMAND.sub(lambda start: f"\\u{ord(start[0]):04x}", text)


_LONG_NAME: Final = lazy_compile(r"[a-z0-9.-]{25,}")
_FIRST_WORDS: Final = frozenset(
    "a admission all an another both creating each every it its neither no node none one only pod "  # noqa: SIM905
    "once that the their there they anti-affinity claim namespace volume line names new "
    "other release".split()
)


def join_few_names(names: Sequence[str], last: str = "and") -> str:
    """Join names into a short list, such as "a, b and c" or "a, b and 2 more".

    Long names, such as those of cloud nodes, are cut sooner: three of them give "a and 2 more".
    """
    if len(names) >= MAX_NAMES_LISTED and _LONG_NAME.fullmatch(names[0]):
        return f"{names[0]} {last} {len(names) - 1} more"
    if len(names) <= MAX_NAMES_LISTED:
        return join_names(names, last)
    return f"{names[0]}, {names[1]} {last} {len(names) - 2} more"


def best_names(best: Sequence[str], others: Sequence[str] | None = None) -> str:
    """Join the names of the best nodes with "or", such as those with the highest score.

    If the list is cut, its count includes the worse choices. It is a minimum if those are unknown.
    """
    is_cut = join_few_names(best) != join_names(best)
    if others is None:
        names = join_few_names(best, "or at least" if is_cut else "or")
        return f"{names.removesuffix(' more')} other nodes" if is_cut else names
    return join_few_names([*best, *others] if is_cut else best, "or")


def format_range(fewest: int, most: int, word: str = "") -> str:
    """Return "3", "2 or 3", "1 to 3" or "up to 3". A `word` such as "all 3" stands for `most`."""
    top = word or str(most)
    if fewest == most:
        return top
    return f"{fewest} {'or' if most == fewest + 1 else 'to'} {top}" if fewest else f"up to {top}"


def inflect(count: int, singular: str, plural: str) -> str:
    """Return the word that agrees with the count, such as "is" for 1 and "are" for 2."""
    return singular if count == 1 else plural


def noun_and_names(noun: str, names: Sequence[str]) -> str:
    """Put a noun before a short list, such as "claim a" or "claims a and b"."""
    return f"{inflect(len(names), noun, f'{noun}s')} {join_few_names(names)}"


def format_all_nodes(count: int) -> str:
    """Return "the only node", "both nodes", or words such as "all 3 nodes"."""
    return {1: "the only node", 2: "both nodes"}.get(count, f"all {count} nodes")


def quoted(text: str, max_length: int) -> str:
    """Put a text in quotes, on one line. If it is too long, it ends after a word with "..."."""
    return f'"{shorten(text, max_length, placeholder=" ...")}"'


def capitalized(text: str) -> str:
    """Return the text with a capital first letter. Unlike str.capitalize, it keeps the others."""
    return f"{text[:1].upper()}{text[1:]}"


def as_sentence(clause: str) -> str:
    """Capitalize the first letter of the clause and add a full stop.

    Do not pass a clause that begins with an object's name, because the name would be capitalized.
    """
    return f"{capitalized(clause)}{'' if clause.endswith(('.', '?')) else '.'}"


def end_sentence(text: str) -> str:
    """Like `begin_sentence`, for a text that may have its end already, as a quoted message has."""
    return text if not text or text.endswith((".", "?", '."')) else begin_sentence(text)


def begin_sentence(clause: str) -> str:
    """Like `as_sentence`, but for a clause that may begin with a name, which keeps its case."""
    is_prose = clause.partition(" ")[0] in _FIRST_WORDS
    return as_sentence(clause) if is_prose else f"{clause}."


def kind_spellings(kind: str) -> tuple[str, ...]:
    """Return the singular and the possible plurals of a kind, in lower case."""
    name = kind.lower()
    return name, f"{name}s", f"{name}es", f"{name[:-1]}ies"
