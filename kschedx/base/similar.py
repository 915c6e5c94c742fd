"""Finds the existing name that a user or a manifest probably meant.

If a nodeSelector asks for "gpu-pol" and the nodes have "gpu-pool", that is a *typo*. Names such as
"zone-a" and "zone-b" also differ in only one letter, but they are members of a *series*, so neither
is taken for a typo of the other.
"""

import enum
from collections.abc import Iterable, Sequence
from difflib import SequenceMatcher, get_close_matches
from functools import partial
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import join_names

_LONG_NAME: Final = 12
"""The length from which two wrong letters still leave no doubt about the name that was meant."""
_SEPARATORS: Final = lazy_compile(r"[^a-z0-9]")
_WORD: Final = lazy_compile(r"([a-z]{2,})\d*")
"""Matches a word of two or more letters, which digits may follow. The group is the word."""
_COUNTER: Final = lazy_compile(r"\d+[a-z]?\b|\d+|(?<=[-_.])[a-z]\b")
"""Matches what tells the members of a series apart, as in zone-a, eu-1b or data-0."""
_PSEUDONYM: Final = lazy_compile(r"[a-z]+-r*\d+")
"""Matches a name such as value-2. A redacted snapshot gives such names to unrelated things."""


class _Nearness(enum.IntEnum):
    """How closely two names are related. A lower value means closer."""

    TYPO = enum.auto()
    VARIANT = enum.auto()
    """Another version, model or member of a series, as apps is of apps-v1."""
    OTHER = enum.auto()


def _nearness(name: str, other: str) -> tuple[_Nearness, int]:
    """Return how near two names are, and the number of mistakes if one is a typo (else 0)."""
    is_series = _COUNTER.sub("#", other) == _COUNTER.sub("#", name)
    if not is_series:
        mistakes = _count_mistakes(name.lower(), other.lower())
        if mistakes is not None:
            return _Nearness.TYPO, mistakes
    if _PSEUDONYM.fullmatch(name) and _PSEUDONYM.fullmatch(other):
        return _Nearness.OTHER, 0
    if name != other:
        stem = _stem(name)
        if stem and stem == _stem(other):
            return _Nearness.VARIANT, 0
    return _Nearness.OTHER, 0


def nearest_first(name: str, names: Iterable[str]) -> list[str]:
    """Sort `names` by how near they are to `name`: an equal name, typos, variants, the rest."""

    def distance(other: str) -> tuple[object, ...]:
        resemblance = SequenceMatcher(None, name, other).ratio()
        return other != name, *_nearness(name, other), -resemblance, other

    return sorted(names, key=distance)


def closest_names(name: str, names: Iterable[str], count: int = 3) -> list[str]:
    """Return up to `count` suggestions for a name that does not exist, the best first.

    They only resemble the name, and may all be wrong. For a likely typo, use
    `likely_intended_name`.
    """
    return sorted(get_close_matches(name, list(names), n=count), key=partial(_nearness, name))


def is_nearly_equal(name: str, other: str) -> bool:
    """Return whether two names are more alike than `closest_names` asks, as node-1 and node-9."""
    return bool(get_close_matches(name, [other], cutoff=0.8))


def typos_and_variants(name: str, names: Iterable[str]) -> list[str]:
    """Return the names that are worth trying in place of `name`: typos, and then variants."""
    related = {other for other in names if _nearness(name, other)[0] < _Nearness.OTHER}
    return nearest_first(name, related)


def likely_intended_name(name: str, names: Iterable[str]) -> str:
    """Return the one of `names` that `name` probably misspells; empty if there is none.

    Case and separators are ignored, and one letter may be wrong, missing, extra or swapped, or two
    in a long name. A label key may also have another prefix before its slash. Members of a series,
    such as zone-a and zone-b, are not typos.
    """
    typos = (other for other in names if _nearness(name, other)[0] is _Nearness.TYPO)
    return next(iter(nearest_first(name, typos)), "")


def did_you_mean(names: Sequence[str]) -> str:
    """Return the hint that suggests these names; empty if there are none."""
    return f"did you mean {join_names(names, 'or')}?" if names else ""


def _stem(name: str) -> list[str]:
    """Return the words of a name without versions and counters: "pool" for pool2-v1."""
    words = map(_WORD.fullmatch, _SEPARATORS.split(name.lower()))
    return [word[1] for word in words if word]


def _count_mistakes(name: str, other: str) -> int | None:
    """Return the number of typing mistakes between two lowercase names; None if too many.

    Another prefix of a label key, such as "example.com/", counts as one more mistake.
    """
    domain, _, name = name.rpartition("/")
    other_domain, _, other = other.rpartition("/")
    name = _SEPARATORS.sub("", name)
    other = _SEPARATORS.sub("", other)

    # The longer the names are, the less likely they are to be similar by chance.
    shorter_length = min(len(name), len(other))
    has_same_letters = shorter_length > _LONG_NAME // 2 and sorted(name) == sorted(other)
    if shorter_length >= _LONG_NAME or has_same_letters:
        allowed = 2
    elif shorter_length > 2:  # noqa: PLR2004
        allowed = 1
    else:
        allowed = 0
    count = next(
        (limit for limit in range(allowed + 1) if _is_within_edits(name, other, limit)), None
    )
    if count is None:
        return None
    are_short_words = len(name) == len(other) <= 4  # noqa: PLR2004
    has_other_letters = set(name) != set(other)  # not just two swapped ones
    if count and are_short_words and has_other_letters:
        return None  # "ssd" and "hdd", or "cpu" and "gpu", are different words.
    return count if domain == other_domain else count + 1


def _is_within_edits(name: str, other: str, mistakes: int) -> bool:
    """Return whether at most `mistakes` edits turn one name into the other.

    An edit deletes, inserts or replaces one letter, or swaps two adjacent letters.
    """
    while name and name[:1] == other[:1]:
        name = name[1:]
        other = other[1:]
    if not mistakes or abs(len(name) - len(other)) > mistakes:
        return name == other
    # The first letters differ. Try each edit there, and compare what remains.
    remainders = [
        (name[1:], other),  # deleted
        (name, other[1:]),  # inserted
        (name[1:], other[1:]),  # replaced
    ]
    if name[:2] == other[:2][::-1]:
        remainders.append((name[2:], other[2:]))  # swapped
    return any(_is_within_edits(rest, other_rest, mistakes - 1) for rest, other_rest in remainders)
