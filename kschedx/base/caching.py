"""Small caches for functions whose argument is large, such as a mapping of all pods.

`functools.lru_cache` would have to hash the argument, which is slow or impossible for such values.
These caches compare arguments by identity or by equality instead. An argument must not be changed
once it has been passed.
"""

from collections.abc import Callable
from functools import wraps


def cached_for_last[K, V](build: Callable[[K], V]) -> Callable[[K], V]:
    """Wrap `build` so that it remembers the result for its most recent argument.

    Arguments are compared by identity.
    """
    entries: list[tuple[K, V]] = []  # At most one (argument, result) pair.

    @wraps(build)
    def cached(argument: K) -> V:
        for last_argument, last_result in entries:
            if last_argument is argument:
                return last_result
        result = build(argument)
        entries[:] = [(argument, result)]
        return result

    return cached


def cached_by_identity[K, V](build: Callable[[K], V], size: int) -> Callable[[K], V]:
    """Wrap `build` so that it remembers the results for up to `size` arguments.

    Arguments are compared by identity. When the cache is full, it is emptied completely.
    """
    # Each entry is (argument, result). Holding on to the argument keeps its id from being reused.
    entries: dict[int, tuple[K, V]] = {}

    def cached(argument: K) -> V:
        entry = entries.get(id(argument))
        if entry is None:
            if len(entries) >= size:
                entries.clear()
            entry = (argument, build(argument))
            entries[id(argument)] = entry
        return entry[1]

    return cached


def cached_for_recent[K, V](build: Callable[[K], V], size: int) -> Callable[[K], V]:
    """Wrap `build` so that it remembers the results for its last `size` arguments.

    Arguments are compared with ==, and need not be hashable. That is fast for tuples and lists that
    share their items.
    """
    recent: list[tuple[K, V]] = []  # (argument, result) pairs, the most recently used first.

    def cached(argument: K) -> V:
        match = next((entry for entry in recent if entry[0] == argument), None)
        if match is None:
            match = (argument, build(argument))
        others = [entry for entry in recent if entry is not match]
        recent[:] = [match, *others][:size]
        return match[1]

    return cached


def shallow_copy[T](original: T) -> T:
    """Copy an object that has all its attributes in `__dict__`, faster than `copy.copy` does."""
    duplicate = object.__new__(type(original))
    duplicate.__dict__ = original.__dict__.copy()
    return duplicate


class LazyDict[K, V](dict[K, V]):
    """A dict that computes and keeps a missing value when it is indexed."""

    def __init__(self, compute: Callable[[K], V]) -> None:
        self._compute = compute

    def __missing__(self, key: K) -> V:
        value = self[key] = self._compute(key)
        return value
