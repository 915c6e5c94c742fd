"""Pods that match affinity terms, counted by the topology domain that they are in."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Generic, NamedTuple, TypeVar

from kschedx.api.record import Record, field
from kschedx.cluster.affinity import AffinityTerm
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.neighbours import PodToBeApartFrom, RepelledByPod

K = TypeVar("K", bound=str | tuple[str, ...])
"""A topology key, or several that count together."""


class Match(NamedTuple, Generic[K]):
    """A pod that counts in a topology pair, and the term that it matches."""

    pair: tuple[K, K]
    """(topology key, value)."""
    pod: str
    """ "namespace/name"."""
    term: AffinityTerm


class PairCounts(Record, Generic[K]):
    """Matches by topology pair. A change makes a new value and costs only what changed."""

    base: Mapping[tuple[K, K], Sequence[Match[K]]]
    keys: tuple[K, ...]
    """The topology keys of all pairs, sorted."""
    changes: Mapping[tuple[K, K], int] = field(default_factory=dict)
    """What to add to the number of matches in the base."""
    gone: frozenset[str] = frozenset()
    """Pods of the base that no longer count."""
    came: tuple[Match[K], ...] = ()

    @classmethod
    def of(cls, matches: Iterable[Match[K]]) -> PairCounts[K]:
        base: dict[tuple[K, K], list[Match[K]]] = {}
        for match in matches:
            base.setdefault(match.pair, []).append(match)
        return cls(base, tuple(sorted({key for key, _ in base}, key=str)))

    @property
    def empty(self) -> bool:
        return not any(self.count(pair) for pairs in (self.base, self.changes) for pair in pairs)

    def count(self, pair: tuple[K, K]) -> int:
        """The number of matches. A pod that matches two terms counts twice."""
        return len(self.base.get(pair, ())) + self.changes.get(pair, 0)

    def any_in(self, labels: Mapping[K, K]) -> bool:
        """Whether a domain of a node with these labels has matches."""
        for key in self.keys:  # noqa: SIM110  # called for every node: a generator is slower
            if key in labels and self.count((key, labels[key])) > 0:
                return True
        return False

    def example(self, pair: tuple[K, K]) -> Match[K] | None:
        """One of the matches; the same one each time."""
        for match in self.base.get(pair, ()):
            if match.pod not in self.gone:
                return match
        return next((match for match in self.came if match.pair == pair), None)

    def changed(self, came: Sequence[Match[K]], gone: Sequence[Match[K]]) -> PairCounts[K]:
        """The counts after these matches came and went."""
        if not came and not gone:
            return self
        changes = dict(self.changes)
        for difference, matches in ((1, came), (-1, gone)):
            for match in matches:
                changes[match.pair] = changes.get(match.pair, 0) + difference
        left = {match.pod for match in gone}
        return PairCounts(
            self.base,
            tuple(sorted({*self.keys, *(match.pair[0] for match in came)}, key=str)),
            changes,
            (self.gone | left) - {match.pod for match in came},
            (*(match for match in self.came if match.pod not in left), *came),
        )


def conflicts(
    cause: type[PodToBeApartFrom | RepelledByPod],
    counts: PairCounts[str],
    keys: Iterable[str],
    labels: Mapping[str, str],
) -> Iterator[Cause]:
    """A cause for each topology key for which the node's domain has matches."""
    for key in keys:
        pair = (key, labels.get(key, ""))
        count = counts.count(pair) if key in labels else 0
        if count > 0:
            match = counts.example(pair)
            selector, pod = ("", "") if match is None else (str(match.term.selector), match.pod)
            yield cause(*pair, selector, pod, count)
