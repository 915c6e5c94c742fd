"""Ranks the pods of a ReplicaSet for a scale-down, without looking at those that are not next.

A rollout deletes its old pods one by one. The first parts of a pod's rank change only with the pod,
so the pods are kept in groups by them. Within a group, the pods on the most crowded nodes go first,
and only those are compared by age.

Upstream: pkg/controller/controller_utils.go ActivePodsWithRanks.Less (v1.35.4).
Differences: the restart counts of sidecars are ignored.
"""

import math
from bisect import bisect_right
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, groupby
from operator import attrgetter, neg
from typing import Any, Final, NamedTuple

from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.pod_index import PodIndex
from kschedx.replay.simulate.pod_table import PodTable

_PHASE_RANKS: Final = frozendict() | {"Pending": 0, "Unknown": 1, "Running": 2}


class RankedPod(NamedTuple):
    """An active pod with the values that it is sorted by."""

    key: str
    live: LivePod
    ready_since: Seconds
    """The time at which the pod became Ready; 0 if it is not Ready."""
    restarts: int
    created_at: Seconds
    real_uid: str
    """The pod's uid in the real cluster; empty if it has none, or the simulation has created it."""


class DeletionRanks(PodIndex):
    """The active pods of one owner, in the order in which a scale-down deletes them."""

    def __init__(self, table: PodTable, owner: Owner) -> None:
        super().__init__(table, owner)
        self._groups: dict[tuple[int, ...], dict[str, dict[str, RankedPod]]] = {}
        """The pods by `_group_of`, then by node, and then by key."""

    def _add(self, live: LivePod) -> None:
        if not live.active:
            return
        # The simulation starts at second 0, so pods from the real cluster were created by then.
        real_uid = live.uid if live.created_at <= 0 else ""
        ready_since = live.ready_since or 0
        pod = RankedPod(live.key, live, ready_since, live.restarts, live.created_at, real_uid)
        pods_by_node = self._groups.setdefault(_group_of(live), {})
        pods_by_node.setdefault(live.node, {})[live.key] = pod

    def _discard(self, live: LivePod) -> None:
        if not live.active:
            return
        pods_by_node = self._groups[_group_of(live)]
        del pods_by_node[live.node][live.key]
        if not pods_by_node[live.node]:
            del pods_by_node[live.node]

    def tiers(
        self, related_pods: Sequence[Mapping[str, int]], now: Seconds
    ) -> Iterator[list[RankedPod]]:
        """Yield lists of pods with the same rank, each sorted by key. The first is deleted first.

        The sum of `related_pods` has the number of pods by which each node counts as crowded.
        """
        age_bucket = partial(_age_bucket, now)
        tiers = self._tiers_by_node(related_pods)
        tiers = _split(tiers, "ready_since", age_bucket)
        tiers = _split(tiers, "restarts", neg)
        tiers = _split(tiers, "created_at", age_bucket)
        return (sorted(pods, key=attrgetter("key")) for pods in tiers)

    def _tiers_by_node(
        self, related_pods: Sequence[Mapping[str, int]]
    ) -> Iterator[list[RankedPod]]:
        """Yield the pods of each group, first those on the most crowded nodes."""
        for group in sorted(self._groups):
            pods_by_node = self._groups[group]
            crowd = dict.fromkeys(pods_by_node, 0)
            for counts in related_pods:
                for node in crowd:
                    crowd[node] += counts.get(node, 0)
            most_crowded_first = sorted(crowd, key=crowd.__getitem__, reverse=True)
            for _, nodes in groupby(most_crowded_first, key=crowd.__getitem__):
                yield list(chain.from_iterable([pods_by_node[node].values() for node in nodes]))


def _group_of(live: LivePod) -> tuple[int, ...]:
    """Return the first parts of the pod's rank. The lowest group is deleted first."""
    phase = _PHASE_RANKS.get(live.pod.status.phase or "Running", 2)
    return bool(live.node), phase, live.ready, live.deletion_cost


def _split(
    tiers: Iterable[list[RankedPod]], field: str, rank: Callable[[Any], int]
) -> Iterator[list[RankedPod]]:
    """Divide each tier by the `rank` of a field of its pods, and yield the lowest rank first.

    A higher value of the field must never have a higher rank.
    """
    value_of = attrgetter(field)
    for pods in tiers:
        pods.sort(key=value_of, reverse=True)
        start = 0
        while start < len(pods):
            lowest_rank = rank(value_of(pods[start]))
            end = len(pods)
            if rank(value_of(pods[-1])) != lowest_rank:
                end = bisect_right(pods, lowest_rank, start, key=lambda pod: rank(value_of(pod)))
            yield pods[start:end]
            start = end


def _age_bucket(now: Seconds, since: Seconds) -> int:
    """Return the base-2 logarithm of the time that has passed since `since`.

    The ReplicaSet controller compares pod ages on this scale, and deletes younger pods first.
    """
    age = now - since
    # Kubernetes takes the logarithm of the age in nanoseconds.
    return int(math.log2(age * 10**9)) if age > 0 else -1
