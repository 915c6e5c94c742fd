"""Counts, per topology domain, of the pods that match affinity terms."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Generic, NamedTuple, TypeVar

from kschedx.base.record import Record, field
from kschedx.model.cluster.affinity import AffinityTerm
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom, RepelledByPod

K = TypeVar("K", bound=str | tuple[str, ...])
"""The type of a topology key, and also of the label value that names a domain.

It is a string, or a tuple of strings if several keys together define a domain.
"""


class Match(NamedTuple, Generic[K]):
    """A pod that matches an affinity term, with the topology domain that it runs in."""

    pair: tuple[K, K]
    """The topology domain as (topology key, label value)."""
    pod: str
    """The pod's key, "namespace/name"."""
    term: AffinityTerm


class PairCounts(Record, Generic[K]):
    """Immutable match counts per topology domain. An updated copy stores only the differences."""

    base: Mapping[tuple[K, K], Sequence[Match[K]]]
    keys: tuple[K, ...]
    changes: Mapping[tuple[K, K], int] = field(default_factory=dict)
    """How many matches each domain has gained or lost since the original counts, `base`."""
    removed_pods: frozenset[str] = frozenset()
    """Keys of the pods that were in the original counts, `base`, but have since been removed."""
    added: tuple[Match[K], ...] = ()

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
        """Return the number of matches in a domain. A pod that matches two terms counts twice."""
        return len(self.base.get(pair, ())) + self.changes.get(pair, 0)

    def any_in(self, labels: Mapping[K, K]) -> bool:
        for key in self.keys:  # noqa: SIM110  # called for every node: a generator is slower
            if key in labels and self.count((key, labels[key])) > 0:
                return True
        return False

    def example(self, pair: tuple[K, K]) -> Match[K] | None:
        """Return one match in the domain, always the same one, or None if there is none."""
        for match in self.base.get(pair, ()):
            if match.pod not in self.removed_pods:
                return match
        return next((match for match in self.added if match.pair == pair), None)

    def with_changes(self, came: Sequence[Match[K]], gone: Sequence[Match[K]]) -> PairCounts[K]:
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
            (self.removed_pods | left) - {match.pod for match in came},
            (*(match for match in self.added if match.pod not in left), *came),
        )


def conflicts(
    cause: type[PodToBeApartFrom | RepelledByPod],
    counts: PairCounts[str],
    keys: Iterable[str],
    labels: Mapping[str, str],
) -> Iterator[Cause]:
    """Yield a cause for each of the node's topology domains that has an anti-affinity conflict.

    `cause` is the class of cause to create. `counts` holds the conflicting pods in each domain.
    `keys` are the topology keys to check, and `labels` are the node's labels.
    """
    for key in keys:
        pair = (key, labels.get(key, ""))
        count = counts.count(pair) if key in labels else 0
        if count > 0:
            match = counts.example(pair)
            selector, pod = ("", "") if match is None else (str(match.term.selector), match.pod)
            yield cause(*pair, selector, pod, count)
