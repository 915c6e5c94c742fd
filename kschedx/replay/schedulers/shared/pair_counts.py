"""Counts, per topology domain, of the pods that match affinity terms.

To check pod affinity on a node, a filter needs to know how many matching pods run in the node's
topology domain. A domain is written as a "pair" of topology key and label value, such as
("topology.kubernetes.io/zone", "eu-1a"). Preemption tries many small changes to a node's pods, so
the counts can be updated without copying them all.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from kschedx.base.record import Record, field
from kschedx.model.cluster.scheduling.affinity import AffinityTerm
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict, RepelledByPod

"""The type of a topology key, and also of the label value that names a domain.

It is a string, or a tuple of strings if several keys together define a domain.
"""


class Match[K: str | tuple[str, ...]](NamedTuple):
    """A pod that matches an affinity term, with the topology domain that it runs in."""

    pair: tuple[K, K]
    """The topology domain as (topology key, label value)."""
    pod: str
    """The pod's key, "namespace/name"."""
    term: AffinityTerm


class PairCounts[K: str | tuple[str, ...]](Record):
    """Immutable match counts per topology domain. An updated copy stores only the differences."""

    base: Mapping[tuple[K, K], Sequence[Match[K]]]
    """The original matches in each domain, before any call of `with_changes`."""
    keys: tuple[K, ...]
    """The topology keys that occur in the matches, sorted."""
    changes: Mapping[tuple[K, K], int] = field(default_factory=dict)
    """How many matches each domain has gained or lost since the original counts, `base`."""
    removed_pods: frozenset[str] = frozenset()
    """Keys of the pods that were in the original counts, `base`, but have since been removed."""
    added: tuple[Match[K], ...] = ()
    """The matches that `with_changes` has added to the original ones."""

    @classmethod
    def of(cls, matches: Iterable[Match[K]]) -> PairCounts[K]:
        base: dict[tuple[K, K], list[Match[K]]] = {}
        for match in matches:
            base.setdefault(match.pair, []).append(match)
        return cls(base, tuple(sorted({key for key, _ in base}, key=str)))

    @property
    def empty(self) -> bool:
        """Whether no domain has a match."""
        return not any(self.count(pair) for pairs in (self.base, self.changes) for pair in pairs)

    def count(self, pair: tuple[K, K]) -> int:
        """Return the number of matches in a domain. A pod that matches two terms counts twice."""
        return len(self.base.get(pair, ())) + self.changes.get(pair, 0)

    def has_match_for_node(self, labels: Mapping[K, K]) -> bool:
        """Return whether any domain of the node with these labels has a match."""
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

    def with_changes(self, added: Sequence[Match[K]], removed: Sequence[Match[K]]) -> PairCounts[K]:
        """Return the counts after adding some matches and removing others."""
        if not added and not removed:
            return self
        changes = dict(self.changes)
        for match in added:
            changes[match.pair] = changes.get(match.pair, 0) + 1
        for match in removed:
            changes[match.pair] = changes.get(match.pair, 0) - 1
        keys = {*self.keys, *(match.pair[0] for match in added)}
        added_pods = {match.pod for match in added}
        removed_pods = {match.pod for match in removed}
        added_earlier = (match for match in self.added if match.pod not in removed_pods)
        return PairCounts(
            self.base,
            tuple(sorted(keys, key=str)),
            changes,
            (self.removed_pods | removed_pods) - added_pods,
            (*added_earlier, *added),
        )


def anti_affinity_conflicts(
    cause: type[PodAntiAffinityConflict | RepelledByPod],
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
            selector = "" if match is None else str(match.term.selector)
            pod = "" if match is None else match.pod
            yield cause(*pair, selector, pod, count)
