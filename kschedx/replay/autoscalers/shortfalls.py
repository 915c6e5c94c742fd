"""What a NodePool lacks to add a node for a pod. Its fixes are made from that."""

from kschedx.base.record import Record


class MoreValues(Record):
    """Values of a label that one of a NodePool's requirements excludes, and that pods need."""

    place: int
    """The index of the requirement."""
    label: str
    added: tuple[str, ...]
    values: tuple[str, ...]
    """The `values` with which the requirement allows them."""


class NodePoolShortfall(Record):
    """What a NodePool lacks to add nodes for all pods that wait for it."""

    node_pool: str
    requirements: tuple[MoreValues, ...]
    limits: tuple[tuple[str, str], ...]
    """The least amount of each limit that is too low, as (resource, quantity)."""
