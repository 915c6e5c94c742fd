"""Quota in a tree of cohorts and ClusterQueues: what is free, what is borrowed, and fair shares.

Upstream: kueue pkg/cache/scheduler/{resource_node,fair_sharing}.go (v0.19.2).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from functools import cache

from kschedx.base.record import cached_property
from kschedx.model.api.kueue import ClusterQueueSpec, CohortSpec
from kschedx.model.api.quantity import CPU, to_milli, to_nano, to_whole_units
from kschedx.replay.kueue.results import Slot, Usage

Share = tuple[bool, float]
"""A fair share, for comparing: whether a node of weight 0 borrows, and the weighted ratio."""


@cache
def slot_of(flavor: str, resource: str) -> Slot:
    """Return one shared tuple for each pair, which dicts find faster than an equal one."""
    return flavor, resource


class QuotaNode:
    """A cohort or a ClusterQueue, with its quota and its usage, which changes during a replay."""

    def __init__(self, name: str, spec: CohortSpec | ClusterQueueSpec) -> None:
        self.name = name
        self.weight = to_nano(spec.fair_sharing.weight) / 10**9
        self.parent: QuotaNode | None = None
        self.children: list[QuotaNode] = []
        self.height = 0
        self.nominal: dict[Slot, int] = {}
        self.borrowing_limit: dict[Slot, int] = {}
        self.lending_limit: dict[Slot, int] = {}
        for flavor in (flavor for group in spec.resource_groups for flavor in group.flavors):
            for resource in flavor.resources:
                to_units = (
                    to_milli if resource.name == CPU else to_whole_units
                )  # no overflow: 1E means unlimited
                for amounts, quantity in (
                    (self.nominal, resource.nominal_quota),
                    (self.borrowing_limit, resource.borrowing_limit),
                    (self.lending_limit, resource.lending_limit),
                ):
                    if quantity is not None:
                        amounts[slot_of(flavor.name, resource.name)] = to_units(quantity)
        self.total: dict[Slot, int] = dict(self.nominal)
        self.kept: dict[Slot, int] = {}
        """The part of `total` that a lendingLimit keeps from the parent."""
        self.used: defaultdict[Slot, int] = defaultdict(int)
        self._share: Share | None = None
        self.branches: dict[QuotaNode, tuple[int, tuple[QuotaNode, ...]]] = {}
        """A cache of where the path of each other node joins this one's."""

    def join(self, parent: QuotaNode, *, active: bool = True) -> None:
        """Add this node's quota to its parent. Its own children must have joined before."""
        self.parent = parent
        parent.children.append(self)
        if active:
            parent.height = max(parent.height, self.height + 1)
        for slot, total in self.total.items():
            lendable = min(total, self.lending_limit.get(slot, total))
            parent.total[slot] = parent.total.get(slot, 0) + lendable
            if lendable < total:
                self.kept[slot] = total - lendable

    @cached_property
    def path(self) -> tuple[QuotaNode, ...]:
        return (self, *self.parent.path) if self.parent else (self,)

    def add(self, usage: Usage, sign: int = 1) -> None:
        """Add usage to this node and the cohorts above it, or remove it if `sign` is -1."""
        for node in self.path:
            node._share, used = None, node.used
            for slot, value in usage.items():
                used[slot] += sign * value
            # The parent counts only the use beyond what is kept.
            if node.kept and not node.kept.keys().isdisjoint(usage):
                kept = node.kept
                changes = usage.items()
                usage = {
                    slot: sign * (max(used[slot], amount) - max(used[slot] - sign * value, amount))
                    if (amount := kept.get(slot))
                    else value
                    for slot, value in changes
                }

    def unused_kept(self, slot: Slot) -> int:
        return max(0, self.kept.get(slot, 0) - self.used[slot])

    def free(self, slot: Slot) -> int:
        """Return what the node can take now, with borrowing. It is negative after a quota cut."""
        total = self.total.get(slot, 0)
        used = self.used[slot]
        if self.parent is None:
            return total - used
        above = self.parent.free(slot)
        kept = self.kept.get(slot, 0)
        if slot in self.borrowing_limit:
            above = min(above, total + self.borrowing_limit[slot] - max(used, kept))
        return above + kept - used if kept > used else above

    def fits(self, usage: Usage) -> bool:
        return all(not value or value <= self.free(slot) for slot, value in usage.items())

    @cached_property
    def maxima(self) -> dict[Slot, int]:
        """What the node can take of each flavor and resource if the whole tree is idle."""
        if self.parent is None:
            return self.total
        maxima = {slot: most + self.kept.get(slot, 0) for slot, most in self.parent.maxima.items()}
        for slot, limit in self.borrowing_limit.items():
            maxima[slot] = min(maxima[slot], self.total[slot] + limit)
        return maxima

    def borrows(self, slots: Iterable[Slot]) -> bool:
        for slot in slots:  # noqa: SIM110 (any() is slower, and fair sharing calls this most)
            if self.used[slot] > self.total.get(slot, 0):
                return True
        return False

    def holds(self, usage: Usage) -> bool:
        """Return whether the node can take this usage without borrowing."""
        return all(self.used[s] + value <= self.total.get(s, 0) for s, value in usage.items())

    def level(self, slot: Slot, value: int) -> tuple[int, bool]:
        """Return the height of the lowest node that holds a request, and whether it has a parent.

        The root counts if no node holds the request without borrowing.
        """
        for node in self.path:
            if node.used[slot] + value <= node.total.get(slot, 0):
                return node.height, node.parent is not None
            value -= node.unused_kept(slot)
        return self.path[-1].height, False

    @cached_property
    def _lendable(self) -> dict[str, int]:
        lendable: dict[str, int] = defaultdict(int)
        for (_, resource), most in self.maxima.items():
            lendable[resource] += most
        return lendable

    def share(self) -> Share:
        """Return the largest part of a resource that the node borrows, in thousandths by weight."""
        if self._share is None:
            borrowed: dict[str, int] = {}
            for slot, total in self.total.items():
                if (over := self.used[slot] - total) > 0:
                    borrowed[slot[1]] = borrowed.get(slot[1], 0) + over
            ratio = 0.0
            for resource, over in borrowed.items():
                if self.parent and (lendable := self.parent._lendable[resource]) > 0:
                    ratio = max(ratio, over * 1000.0 / lendable)
            self._share = (False, ratio / self.weight) if self.weight else (ratio > 0, ratio)
        return self._share


def members_above(queues: Iterable[QuotaNode]) -> dict[QuotaNode, list[QuotaNode]]:
    """Return for each cohort above these queues the members that lead to one of them."""
    members: dict[QuotaNode, list[QuotaNode]] = {}
    for node in dict.fromkeys(node for queue in queues for node in queue.path[:-1]):
        members.setdefault(node.path[1], []).append(node)
    return members
