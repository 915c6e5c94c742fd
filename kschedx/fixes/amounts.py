"""The least that a fix must change: no needless edit, and no amount that is a step too large."""

from bisect import bisect_left
from collections.abc import Callable, Iterator

from kschedx.fixes.edits.edit import Edits


def least(edits: Edits, is_enough: Callable[[Edits], bool]) -> Edits:
    """Return the mildest version of edits that are enough. One step less of any is not."""
    for place in reversed(range(len(edits))):
        options = _milder(edits, place)
        # Most amounts are right already, which one simulation shows.
        if options and is_enough(options[-1]):
            edits = options[bisect_left(options[:-1], x=True, key=is_enough)]
    return edits


def one_step_less(edits: Edits) -> Iterator[Edits]:
    """Yield the edits with the next milder version of one of them, or without one that has none."""
    for place in range(len(edits)):
        yield from _milder(edits, place)[-1:]


def _milder(edits: Edits, place: int) -> list[Edits]:
    versions = [(), *((edit,) for edit in edits[place].milder())]
    options = ((*edits[:place], *version, *edits[place + 1 :]) for version in versions)
    return list(filter(None, options))
