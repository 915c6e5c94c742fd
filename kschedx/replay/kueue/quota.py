"""Count Kueue's quota in a tree of cohorts and ClusterQueues: free, borrowed, and fair shares.

This answers questions such as "how many GPUs can this queue still get if it borrows?". A "node"
here is a cohort or a ClusterQueue, not a machine. Each node lends its quota to its parent cohort,
except for what a lendingLimit keeps back. All amounts are counted by "slot", which is a pair of a
flavor and a resource.

Upstream: kueue pkg/cache/scheduler/{resource_node,fair_sharing}.go (v0.19.2).
"""

from collections import defaultdict
from collections.abc import Iterable
from functools import cache, cached_property

from kschedx.model.api.kueue import ClusterQueueSpec, CohortSpec
from kschedx.model.api.quantity import CPU, to_milli, to_nano, to_whole_units
from kschedx.replay.kueue.results import Slot, Usage

Share = tuple[bool, float]
"""A node's fair share as a sort key: whether it borrows at weight 0, and its weighted ratio.

A node that borrows at weight 0 has an infinite share, and so sorts above all others.
"""


@cache
def slot_of(flavor: str, resource: str) -> Slot:
    """Return the slot (flavor, resource), always as the same object, which dicts find faster."""
    return flavor, resource


class QuotaNode:
    """A cohort or a ClusterQueue, with its quota and its usage, which changes during a replay."""

    def __init__(self, name: str, spec: CohortSpec | ClusterQueueSpec) -> None:
        self.name = name
        self.weight = to_nano(spec.fair_sharing.weight) / 10**9
        self.parent: QuotaNode | None = None
        self.children: list[QuotaNode] = []
        self.height = 0
        """The number of levels below this node, not counting inactive queues; 0 for a queue."""
        self.nominal: dict[Slot, int] = {}
        self.borrowing_limit: dict[Slot, int] = {}
        self.lending_limit: dict[Slot, int] = {}
        self._read_quotas(spec)
        self.total: dict[Slot, int] = dict(self.nominal)
        """The node's own nominal quota, plus what its children lend to it."""
        self.kept: dict[Slot, int] = {}
        """The part of `total` that a lendingLimit keeps from the parent."""
        self.used: defaultdict[Slot, int] = defaultdict(int)
        """The usage. For a cohort, that is what its children use beyond what they have kept."""
        self._share: Share | None = None
        self.branches: dict[QuotaNode, tuple[int, tuple[QuotaNode, ...]]] = {}
        """A cache for preemption.py of where another node's `path_to_root` joins this node's."""

    def _read_quotas(self, spec: CohortSpec | ClusterQueueSpec) -> None:
        """Fill `nominal`, `borrowing_limit` and `lending_limit`."""
        flavors = (flavor for group in spec.resource_groups for flavor in group.flavors)
        for flavor in flavors:
            for resource in flavor.resources:
                # These conversions do not overflow, since a quota such as 1E means "unlimited".
                to_units = to_milli if resource.name == CPU else to_whole_units
                for amounts, quantity in (
                    (self.nominal, resource.nominal_quota),
                    (self.borrowing_limit, resource.borrowing_limit),
                    (self.lending_limit, resource.lending_limit),
                ):
                    if quantity is not None:
                        amounts[slot_of(flavor.name, resource.name)] = to_units(quantity)

    def join(self, parent: QuotaNode, *, active: bool = True) -> None:
        """Become a child of `parent`, and lend it this node's quota.

        The node's own children must have joined before. An inactive queue lends its quota too, but
        does not add to the parent's height.
        """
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
    def path_to_root(self) -> tuple[QuotaNode, ...]:
        """This node and the cohorts above it, with the root last."""
        return (self, *self.parent.path_to_root) if self.parent else (self,)

    def add_usage(self, usage: Usage, sign: int = 1) -> None:
        """Add usage to this node and the cohorts above it, or remove it if `sign` is -1."""
        for node in self.path_to_root:
            node._share = None
            used = node.used
            for slot, amount in usage.items():
                used[slot] += sign * amount
            if node.kept and not node.kept.keys().isdisjoint(usage):
                # The parent counts only the usage beyond what this node has kept for itself.
                parent_usage: dict[Slot, int] = {}
                for slot, amount in usage.items():
                    if kept := node.kept.get(slot):
                        used_before = used[slot] - sign * amount
                        parent_usage[slot] = sign * (max(used[slot], kept) - max(used_before, kept))
                    else:
                        parent_usage[slot] = amount
                usage = parent_usage

    def unused_kept(self, slot: Slot) -> int:
        """Return how much is unused of the quota that the node does not lend."""
        return max(0, self.kept.get(slot, 0) - self.used[slot])

    def free(self, slot: Slot) -> int:
        """Return how much more the node can use now, including what it can borrow.

        The result is negative if more is in use than allowed, as after a quota was lowered.
        """
        total = self.total.get(slot, 0)
        used = self.used[slot]
        if self.parent is None:
            return total - used
        from_parent = self.parent.free(slot)
        kept = self.kept.get(slot, 0)
        if slot in self.borrowing_limit:
            from_parent = min(from_parent, total + self.borrowing_limit[slot] - max(used, kept))
        unused_kept = kept - used if kept > used else 0
        return from_parent + unused_kept

    def fits(self, usage: Usage) -> bool:
        """Return whether the node can take this usage now, borrowing if necessary."""
        return all(not amount or amount <= self.free(slot) for slot, amount in usage.items())

    @cached_property
    def max_quota_by_slot(self) -> dict[Slot, int]:
        """What the node can take of each flavor and resource if the whole tree is idle."""
        if self.parent is None:
            return self.total
        maxima = {
            slot: maximum + self.kept.get(slot, 0)
            for slot, maximum in self.parent.max_quota_by_slot.items()
        }
        for slot, limit in self.borrowing_limit.items():
            maxima[slot] = min(maxima[slot], self.total[slot] + limit)
        return maxima

    def borrows(self, slots: Iterable[Slot]) -> bool:
        """Return whether the node uses more than its `total` in any of these slots."""
        for slot in slots:  # noqa: SIM110 (any() is slower, and fair sharing calls this most)
            if self.used[slot] > self.total.get(slot, 0):
                return True
        return False

    def fits_without_borrowing(self, usage: Usage) -> bool:
        """Return whether the node can take this usage without borrowing."""
        return all(
            self.used[slot] + amount <= self.total.get(slot, 0) for slot, amount in usage.items()
        )

    def borrowing_level(self, slot: Slot, amount: int) -> tuple[int, bool]:
        """Find the lowest node on the `path_to_root` that can take `amount` more without borrowing.

        Return that node's height, which is 0 if a queue need not borrow, and whether the node is
        below the root. If there is no such node, the result is that for the root.
        Upstream: FindHeightOfLowestSubtreeThatFits.
        """
        for node in self.path_to_root:
            if node.used[slot] + amount <= node.total.get(slot, 0):
                return node.height, node.parent is not None
            amount -= node.unused_kept(slot)
        return self.path_to_root[-1].height, False

    @cached_property
    def _lendable(self) -> dict[str, int]:
        """The most that this cohort can give its children of each resource, over all flavors."""
        lendable: dict[str, int] = defaultdict(int)
        for (_, resource), maximum in self.max_quota_by_slot.items():
            lendable[resource] += maximum
        return lendable

    def share(self) -> Share:
        """Return the node's dominant resource share, by which fair sharing compares nodes.

        For each resource, take what the node borrows in thousandths of what its parent can lend.
        The share is the largest of these ratios, divided by the node's weight.
        """
        if self._share is None:
            borrowed: dict[str, int] = {}
            for slot, total in self.total.items():
                if (excess := self.used[slot] - total) > 0:
                    _, resource = slot
                    borrowed[resource] = borrowed.get(resource, 0) + excess
            ratio = 0.0
            for resource, amount in borrowed.items():
                if self.parent and (lendable := self.parent._lendable[resource]) > 0:
                    ratio = max(ratio, amount * 1000.0 / lendable)
            self._share = (False, ratio / self.weight) if self.weight else (ratio > 0, ratio)
        return self._share


def children_leading_to(queues: Iterable[QuotaNode]) -> dict[QuotaNode, list[QuotaNode]]:
    """Return the part of the tree that leads to these queues, as the children of each cohort."""
    members: dict[QuotaNode, list[QuotaNode]] = {}
    nodes_below_root = dict.fromkeys(node for queue in queues for node in queue.path_to_root[:-1])
    for node in nodes_below_root:
        parent = node.path_to_root[1]
        members.setdefault(parent, []).append(node)
    return members
