"""How near one name is to another, and which one someone probably meant."""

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
_COUNTER: Final = lazy_compile(r"\d+[a-z]?\b|\d+|(?<=[-_.])[a-z]\b")
"""Matches what tells the members of a series apart, as in zone-a, eu-1b or data-0."""
_PSEUDONYM: Final = lazy_compile(r"[a-z]+-r*\d+")
"""Matches a word with a number, such as value-2. Redaction gives such names to unrelated things."""


class _Nearness(enum.IntEnum):
    TYPO = enum.auto()
    VARIANT = enum.auto()
    """Another version, model or member of a series, as apps is of apps-v1."""
    OTHER = enum.auto()


def _nearness(name: str, other: str) -> tuple[_Nearness, int]:
    """Return how near two names are, and the number of mistakes in a typo."""
    is_series = _COUNTER.sub("#", other) == _COUNTER.sub("#", name)
    if not is_series and (mistakes := _mistakes(name.lower(), other.lower())) is not None:
        return _Nearness.TYPO, mistakes
    if _PSEUDONYM.fullmatch(name) and _PSEUDONYM.fullmatch(other):
        return _Nearness.OTHER, 0
    is_variant = name != other and (stem := _stem(name)) and stem == _stem(other)
    return _Nearness.VARIANT if is_variant else _Nearness.OTHER, 0


def nearest_first(name: str, names: Iterable[str]) -> list[str]:
    """Return all names: those that `name` misspells, its variants, and the rest by resemblance."""

    def distance(other: str) -> tuple[object, ...]:
        resemblance = SequenceMatcher(None, name, other).ratio()
        return other != name, *_nearness(name, other), -resemblance, other

    return sorted(names, key=distance)


def closest_names(name: str, names: Iterable[str], count: int = 3) -> list[str]:
    """Return suggestions for a name that does not exist, the best first. None may be right."""
    return sorted(get_close_matches(name, list(names), n=count), key=partial(_nearness, name))


def near_names(name: str, names: Iterable[str]) -> list[str]:
    """Return the names that are worth trying in place of this one: typos, and then variants."""
    return nearest_first(name, {n for n in names if _nearness(name, n)[0] < _Nearness.OTHER})


def likely_intended_name(name: str, names: Iterable[str]) -> str:
    """Return the name of which this one is probably a misspelling; empty if there is none.

    Case and separators are ignored, and one letter may be wrong, missing, extra or swapped. A key
    may also have another domain. Members of a series, such as zone-a and zone-b, are no typos.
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


def _mistakes(ours: str, theirs: str) -> int | None:
    """Return the number of typing mistakes between two names; None if there are too many."""
    (our_domain, _, ours), (their_domain, _, theirs) = ours.rpartition("/"), theirs.rpartition("/")
    ours, theirs = _SEPARATORS.sub("", ours), _SEPARATORS.sub("", theirs)
    shorter = min(len(ours), len(theirs))
    is_shuffled = shorter > _LONG_NAME // 2 and sorted(ours) == sorted(theirs)
    allowed = 2 if shorter >= _LONG_NAME or is_shuffled else int(shorter > 2)  # noqa: PLR2004
    count = next((n for n in range(allowed + 1) if _within(ours, theirs, n)), None)
    if count and shorter == len(ours) == len(theirs) <= 4 and set(ours) != set(theirs):  # noqa: PLR2004
        return None  # ssd and hdd, or cpu and gpu, are different words
    return None if count is None else count + (our_domain != their_domain)


def _within(ours: str, theirs: str, mistakes: int) -> bool:
    while ours and ours[:1] == theirs[:1]:
        ours = ours[1:]
        theirs = theirs[1:]
    if not mistakes or abs(len(ours) - len(theirs)) > mistakes:
        return ours == theirs
    rests = [(ours[1:], theirs), (ours, theirs[1:]), (ours[1:], theirs[1:])]
    if ours[:2] == theirs[1::-1]:
        rests.append((ours[2:], theirs[2:]))
    return any(_within(one, other, mistakes - 1) for one, other in rests)
