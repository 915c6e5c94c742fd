"""The kinds of fixes, such as uncordoning a node or lowering a request, from best to worst.

The order of `RemedyKind` decides which of two equally good fixes is shown first. Each kind also has
a `Side`, which says whether it changes the workload, the cluster or other pods.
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
        return _SIDE_BY_KIND[self]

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


_SIDE_BY_KIND: Final = frozendict() | {
    RemedyKind.REPAIR_COMPONENT: Side.CLUSTER,
    RemedyKind.CORRECT_VALUE: Side.WORKLOAD,
    RemedyKind.WAIT: Side.CLUSTER,
    RemedyKind.STRATEGY: Side.WORKLOAD,
    RemedyKind.RAISE_LIMIT: Side.CLUSTER,
    RemedyKind.UNCORDON: Side.CLUSTER,
    RemedyKind.ADD_TOLERATION: Side.WORKLOAD,
    RemedyKind.OPEN_NODE: Side.CLUSTER,
    RemedyKind.CREATE_MISSING: Side.CLUSTER,
    RemedyKind.STEP_ASIDE: Side.WORKLOAD,
    RemedyKind.LOOSEN_BUDGET: Side.CLUSTER,
    RemedyKind.REQUEST_BIT_LOWER: Side.WORKLOAD,
    RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM: Side.WORKLOAD,
    RemedyKind.GROW_POOL: Side.CLUSTER,
    RemedyKind.RELAX_RULE: Side.WORKLOAD,
    RemedyKind.PRIORITY: Side.NEIGHBOURS,
    RemedyKind.MOVE_POD: Side.NEIGHBOURS,
    RemedyKind.DRAIN_FLAG: Side.NEIGHBOURS,
    RemedyKind.ROLLBACK: Side.WORKLOAD,
    RemedyKind.REQUEST_MUCH_LOWER: Side.WORKLOAD,
    RemedyKind.FEWER_REPLICAS: Side.WORKLOAD,
    RemedyKind.STOP_OTHER: Side.NEIGHBOURS,
    RemedyKind.ADD_MACHINES: Side.CLUSTER,
    RemedyKind.NEW_POOL: Side.CLUSTER,
    RemedyKind.BORROW_NODES: Side.WORKLOAD,
    RemedyKind.LOSE_DATA: Side.WORKLOAD,
}
