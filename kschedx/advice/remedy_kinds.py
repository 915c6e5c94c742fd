"""The kinds of fixes, such as uncordoning a node or lowering a request, from best to worst.

The order of `RemedyKind` decides which of two equally good fixes is shown first. Each kind also has
a `Side`, which says whether it changes the workload, the cluster or other pods, and an `Approach`,
which is a coarser category for JSON reports.
"""

import enum
from typing import Final


class RemedyKind(enum.IntEnum):
    """What a fix does. Of two fixes that are otherwise equal, the earlier kind comes first."""

    REPAIR_COMPONENT = enum.auto()
    """Restart, mend or install a controller, a driver or a webhook."""
    CORRECT_VALUE = enum.auto()
    """Correct a wrong name, value or unit."""
    WAIT = enum.auto()
    STRATEGY = enum.auto()
    """Change how a rollout replaces its pods, as with maxSurge."""
    RAISE_LIMIT = enum.auto()
    """Raise a quota or a LimitRange, or the maximum or the requirements of a pool."""
    UNCORDON = enum.auto()
    ADD_TOLERATION = enum.auto()
    """Tolerate the taint of the nodes that the pod is meant for."""
    OPEN_NODE = enum.auto()
    """Label a node, remove a taint that was left behind, or bring a node back."""
    CREATE_MISSING = enum.auto()
    """Create an object that is referred to, or add missing requests or defaults."""
    STEP_ASIDE = enum.auto()
    """Restart a workload or add a replica, so that a drain passes."""
    LOOSEN_BUDGET = enum.auto()
    REQUEST_BIT_LOWER = enum.auto()
    """Lower a request for cpu, memory or storage by at most a quarter."""
    RECREATE_POD_OR_EMPTY_CLAIM = enum.auto()
    GROW_POOL = enum.auto()
    """Add nodes of a kind that exists, with one command."""
    RELAX_RULE = enum.auto()
    """Relax a selector, an affinity, a spread rule or a host port."""
    PRIORITY = enum.auto()
    MOVE_POD = enum.auto()
    DRAIN_FLAG = enum.auto()
    ROLLBACK = enum.auto()
    REQUEST_MUCH_LOWER = enum.auto()
    FEWER_REPLICAS = enum.auto()
    STOP_OTHER = enum.auto()
    """Stop, suspend or shrink another workload."""
    ADD_MACHINES = enum.auto()
    """Add nodes where no command does that."""
    NEW_POOL = enum.auto()
    """Add larger or different nodes."""
    BORROW_NODES = enum.auto()
    """Use nodes that are reserved for others."""
    LOSE_DATA = enum.auto()

    @property
    def side(self) -> Side:
        side, _ = _SIDE_AND_APPROACH[self]
        return side

    @property
    def approach(self) -> Approach:
        _, approach = _SIDE_AND_APPROACH[self]
        return approach

    @property
    def is_repair(self) -> bool:
        """Whether this kind of fix removes a cause, and so counts even if it is not simulated."""
        return self <= RemedyKind.CREATE_MISSING or self is RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM


class Side(enum.Enum):
    """What a fix changes. An answer prefers fixes of different sides, to give the user a choice."""

    WORKLOAD = enum.auto()
    """The workload's requests, rules, tolerations, strategy or replicas, or its last change."""
    CLUSTER = enum.auto()
    """Nodes, pools, limits, quotas, budgets or components."""
    NEIGHBOURS = enum.auto()
    """The other pods that compete for room, as by evicting or stopping them."""


class Approach(enum.IntEnum):
    """A coarser form of `remedyKind`."""

    WAIT = 0
    REPAIR = 1
    CORRECT = 2
    RECREATE = 3
    JOIN = 4
    """The fix adds what the pod lacks, such as a toleration or a claim."""
    MOVE = 5
    ADD_CAPACITY = 6
    GIVE_UP = 7
    """The fix gives up something that was written on purpose, such as a selector or replicas."""
    DISTURB = 8
    """Other pods are evicted or stopped, or reserved nodes are used."""
    LOSE_DATA = 9


_SIDE_AND_APPROACH: Final = {
    RemedyKind.REPAIR_COMPONENT: (Side.CLUSTER, Approach.REPAIR),
    RemedyKind.CORRECT_VALUE: (Side.WORKLOAD, Approach.CORRECT),
    RemedyKind.WAIT: (Side.CLUSTER, Approach.WAIT),
    RemedyKind.STRATEGY: (Side.WORKLOAD, Approach.CORRECT),
    RemedyKind.RAISE_LIMIT: (Side.CLUSTER, Approach.ADD_CAPACITY),
    RemedyKind.UNCORDON: (Side.CLUSTER, Approach.REPAIR),
    RemedyKind.ADD_TOLERATION: (Side.WORKLOAD, Approach.JOIN),
    RemedyKind.OPEN_NODE: (Side.CLUSTER, Approach.REPAIR),
    RemedyKind.CREATE_MISSING: (Side.CLUSTER, Approach.JOIN),
    RemedyKind.STEP_ASIDE: (Side.WORKLOAD, Approach.MOVE),
    RemedyKind.LOOSEN_BUDGET: (Side.CLUSTER, Approach.GIVE_UP),
    RemedyKind.REQUEST_BIT_LOWER: (Side.WORKLOAD, Approach.GIVE_UP),
    RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM: (Side.WORKLOAD, Approach.RECREATE),
    RemedyKind.GROW_POOL: (Side.CLUSTER, Approach.ADD_CAPACITY),
    RemedyKind.RELAX_RULE: (Side.WORKLOAD, Approach.GIVE_UP),
    RemedyKind.PRIORITY: (Side.NEIGHBOURS, Approach.DISTURB),
    RemedyKind.MOVE_POD: (Side.NEIGHBOURS, Approach.MOVE),
    RemedyKind.DRAIN_FLAG: (Side.NEIGHBOURS, Approach.DISTURB),
    RemedyKind.ROLLBACK: (Side.WORKLOAD, Approach.GIVE_UP),
    RemedyKind.REQUEST_MUCH_LOWER: (Side.WORKLOAD, Approach.GIVE_UP),
    RemedyKind.FEWER_REPLICAS: (Side.WORKLOAD, Approach.GIVE_UP),
    RemedyKind.STOP_OTHER: (Side.NEIGHBOURS, Approach.DISTURB),
    RemedyKind.ADD_MACHINES: (Side.CLUSTER, Approach.ADD_CAPACITY),
    RemedyKind.NEW_POOL: (Side.CLUSTER, Approach.ADD_CAPACITY),
    RemedyKind.BORROW_NODES: (Side.WORKLOAD, Approach.DISTURB),
    RemedyKind.LOSE_DATA: (Side.WORKLOAD, Approach.LOSE_DATA),
}
