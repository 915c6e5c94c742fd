"""Finds the spared pods that a preemption would evict if tied pods came in another order.

kube-scheduler puts the pods of a node back one by one, and evicts those for which no room is left.
Before Kubernetes 1.38, the order of equally important pods is arbitrary. Yet not each of them is at
risk: if 150m cpu are lacking and the other pods have 200m each, a pod with 100m always fits again.
"""

from collections.abc import Collection, Mapping, Sequence
from operator import le, sub
from typing import Final

from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.views.pod_view import PodView

type _Amounts = tuple[int, ...]
"""An amount of each scarce resource."""

_MAX_SUMS: Final = 500
"""The most sums of requests that are tried for a pod. With more, it counts as a possible victim."""


def possible_victims(
    tiers: Sequence[Sequence[PodView]], keys: Collection[str], room: Mapping[str, int]
) -> set[str]:
    """Return those of the pod `keys` for which some order within the tiers leaves no room.

    `tiers` has the groups of tied pods, in the order in which they are put back. `room` is what the
    preemptor leaves on the node without them all.
    """
    pods = [pod for tier in tiers for pod in tier]
    scarce = [name for name in room if sum(_use_of(pod, name) for pod in pods) > room[name]]
    sizes = {pod.key: tuple(_use_of(pod, name) for name in scarce) for pod in pods}
    # What the earlier tiers can leave free, depending on their order; empty if that is not known.
    starts = {tuple(room[name] for name in scarce)}
    earlier_tiers: list[list[_Amounts]] = []
    at_risk: set[str] = set()
    for tier in tiers:
        tier_sizes = [sizes[pod.key] for pod in tier]
        spared = [pod.key for pod in tier if pod.key in keys]
        if spared:
            starts = _remainders_after(earlier_tiers, starts)
            earlier_tiers.clear()
            for size in {sizes[key] for key in spared}:
                others = list(tier_sizes)
                others.remove(size)
                if not starts or any(_can_be_crowded_out(size, others, free) for free in starts):
                    at_risk.update(key for key in spared if sizes[key] == size)
        earlier_tiers.append(tier_sizes)
    return at_risk


def lacks_room(pod: PodView, room: Mapping[str, int]) -> bool:
    """Return whether the pod needs more than `room` has, of a resource or of pod slots."""
    return any(_use_of(pod, resource) > amount for resource, amount in room.items())


def _use_of(pod: PodView, resource: str) -> int:
    return 1 if resource == PODS else pod.requests.get(resource, 0)


def _fits(size: _Amounts, free: _Amounts) -> bool:
    return all(map(le, size, free, strict=True))


def _remainders_after(tiers: Sequence[Sequence[_Amounts]], starts: set[_Amounts]) -> set[_Amounts]:
    """Return what can be free once the tiers are put back; nothing if there are too many cases."""
    for tier in tiers:
        # Each case has what is free, and the sizes of the pods that were left out.
        cases: set[tuple[_Amounts, frozenset[_Amounts]]] = {(free, frozenset()) for free in starts}
        total = tuple(map(sum, zip(*tier, strict=True)))
        if all(_fits(total, free) for free in starts):
            starts = {tuple(map(sub, free, total, strict=True)) for free in starts}
            continue
        for size in tier:
            with_pod = {
                (tuple(map(sub, free, size, strict=True)), evicted)
                for free, evicted in cases
                if _fits(size, free)
            }
            cases = with_pod | {(free, evicted | {size}) for free, evicted in cases}
            if len(cases) > _MAX_SUMS:
                return set()
        # The scheduler leaves out no pod that fits.
        starts = {free for free, evicted in cases if not any(_fits(size, free) for size in evicted)}
    return starts


def _can_be_crowded_out(size: _Amounts, others: Sequence[_Amounts], free: _Amounts) -> bool:
    """Return whether some of `others` fit into `free` together, and then leave less than `size`."""
    if not _fits(size, free):
        return True
    largest_first = sorted(others, reverse=True)  # large pods give an answer soonest
    # One of two simple orders mostly shows it, and only a pod that is spared needs all sums.
    if any(
        not _fits(size, _left_by(order, free)) for order in (largest_first, largest_first[::-1])
    ):
        return True
    remainders = {free}
    for other in largest_first:
        for remainder in list(remainders):
            rest = tuple(map(sub, remainder, other, strict=True))
            if min(rest, default=0) < 0:
                continue
            if not _fits(size, rest):
                return True
            remainders.add(rest)
        if len(remainders) > _MAX_SUMS:
            return True
    return False


def _left_by(sizes: Sequence[_Amounts], free: _Amounts) -> _Amounts:
    """Return what stays free if each of the sizes is put back that still fits."""
    for size in sizes:
        if _fits(size, free):
            free = tuple(map(sub, free, size, strict=True))
    return free
