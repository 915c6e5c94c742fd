"""Helpers that build the English of answers, and that escape untrusted text for output.

Most functions join names into lists such as "a, b and 2 more", inflect nouns, or turn a clause into
a sentence. `printable` is for text from a cluster or a manifest, which could otherwise control the
user's terminal or a CI server, or show a password.
"""

import json
import re
from collections.abc import Callable, Sequence
from textwrap import shorten
from typing import Final

from kschedx.base.addresses import hide_in_addresses, may_have_credentials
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
    """Join names as "a, b and c", or as "a, b, c and 4 more" if there are many.

    `last` is the word before the last item, such as "or".
    """
    if len(names) > MAX_NAMES_LISTED + 1:
        return f"{', '.join(names[:MAX_NAMES_LISTED])} {last} {len(names) - MAX_NAMES_LISTED} more"
    if len(names) <= 1:
        return "".join(names)
    return f"{', '.join(names[:-1])} {last} {names[-1]}"


def join_all(names: Sequence[str]) -> str:
    """Join names as "a, b, c and d", however many they are."""
    if not names:
        return ""
    all_but_last = ", ".join(names[:-1])
    return " and ".join(part for part in (all_but_last, names[-1]) if part)


def format_count(count: int, noun: str) -> str:
    """Format a count with its noun, such as "1 node" or "3 nodes"."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def printable(text: str) -> str:
    r"""Escape untrusted text so that it is safe to print.

    Characters that could control a terminal, start a new line or reorder text are shown as escapes,
    such as "\x1b" or "\u202e". Commands for CI servers, such as ::error::, are escaped too.
    The credentials in an address are hidden.
    """
    text = hide_in_addresses(text)
    if not text.isprintable():
        text = "".join(map(_escape_if_unprintable, text))
    if "::" not in text and "##" not in text:  # This test is much faster than the pattern.
        return text
    return CI_COMMAND.sub(lambda start: f"\\x{ord(start[0]):x}", text)


def _escape_if_unprintable(character: str) -> str:
    if character.isprintable():
        return character
    return character.encode("unicode_escape").decode()


def has_hidden_characters(text: str) -> bool:
    """Return whether the text has non-printable characters other than newlines."""
    return not text.replace("\n", "").isprintable()


def printable_json(text: str) -> str:
    """Do for JSON what `printable` does for text. The escapes do not change its value."""
    if may_have_credentials(text):
        text = _JSON_STRING.sub(_hide_in_json_string, text)
    if has_hidden_characters(text):
        # `json.dumps` gives the escape sequence in quotes, which the slice removes.
        text = "".join(
            json.dumps(character)[1:-1] if has_hidden_characters(character) else character
            for character in text
        )
    return CI_COMMAND.sub(lambda start: f"\\u{ord(start[0]):04x}", text)


def _hide_in_json_string(match: re.Match[str]) -> str:
    if not may_have_credentials(match[0]):
        return match[0]
    value = json.loads(match[0])
    hidden = hide_in_addresses(value)
    return match[0] if hidden is value else json.dumps(hidden)


_JSON_STRING: Final = lazy_compile(r'"(?:[^"\\]++|\\.)*+"')
_LONG_NAME: Final = lazy_compile(r"[a-z0-9.-]{25,}")
_ENGLISH_FIRST_WORDS: Final = frozenset(
    "a admission all an another both creating each every it its neither no node none one only pod "  # noqa: SIM905
    "once that the their there they anti-affinity claim namespace volume line names new "
    "other release".split()
)
"""Words that are taken for English at the start of a clause, and not for an object's name."""


def join_few_names(names: Sequence[str], last: str = "and") -> str:
    """Join names into a short list, such as "a, b and c" or "a, b and 2 more".

    Long names, such as those of cloud nodes, are cut sooner: three of them give "a and 2 more".
    """
    if len(names) >= MAX_NAMES_LISTED and _LONG_NAME.fullmatch(names[0]):
        return f"{names[0]} {last} {len(names) - 1} more"
    if len(names) <= MAX_NAMES_LISTED:
        return join_names(names, last)
    return f"{names[0]}, {names[1]} {last} {len(names) - 2} more"


def join_best_node_names(best: Sequence[str], others: Sequence[str] | None = None) -> str:
    """Join the names of the best nodes, such as those with the highest score, as "a, b or c".

    `others` are the nodes that would also do, but are worse. If the list of names has to be cut,
    they are included in the count: "a, b or 7 more". If `others` is None, their number is unknown,
    and the count is a minimum: "a, b or at least 2 other nodes".
    """
    is_cut = join_few_names(best) != join_names(best)
    if others is not None:
        return join_few_names([*best, *others] if is_cut else best, "or")
    if not is_cut:
        return join_few_names(best, "or")
    return f"{join_few_names(best, 'or at least').removesuffix(' more')} other nodes"


def format_range(fewest: int, most: int, word: str = "") -> str:
    """Format a range of counts as "3", "2 or 3", "1 to 3" or "up to 3".

    If `word` is given, such as "all 3", it is printed in place of `most`.
    """
    upper = word or str(most)
    if fewest == most:
        return upper
    if not fewest:
        return f"up to {upper}"
    conjunction = "or" if most == fewest + 1 else "to"
    return f"{fewest} {conjunction} {upper}"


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


def as_sentence_unless_ended(text: str) -> str:
    """Apply `as_sentence_keeping_names`, unless the text is empty or already ends a sentence.

    Use this for a text that may end in a quoted message with its own full stop.
    """
    return text if not text or text.endswith((".", "?", '."')) else as_sentence_keeping_names(text)


def as_sentence_keeping_names(clause: str) -> str:
    """Add a full stop, and capitalize the first word only if it is a known English word.

    Use this in place of `as_sentence` if the clause may begin with an object's name.
    """
    is_prose = clause.partition(" ")[0] in _ENGLISH_FIRST_WORDS
    return as_sentence(clause) if is_prose else f"{clause}."


def plural_of_kind(kind: str) -> str:
    """Return the plural of a kind for a sentence, such as "Ingresses" or "NetworkPolicies"."""
    if kind.endswith("y") and not kind.endswith("ay"):
        return f"{kind[:-1]}ies"
    return f"{kind}es" if kind.endswith("s") else f"{kind}s"


def kind_spellings(kind: str) -> tuple[str, ...]:
    """Return the singular and the possible plurals of a kind, in lower case."""
    name = kind.lower()
    return name, f"{name}s", f"{name}es", f"{name[:-1]}ies"
