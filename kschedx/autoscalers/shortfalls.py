"""What a pool lacks to add a node for a pod. `kschedx.fixes.pools` proposes changes from it."""

from collections.abc import Mapping

from kschedx.api.record import Record


class Shortfall(Record):
    """A setting of a pool that keeps its autoscaler from adding a node for a pod."""


class LimitsInUse(Shortfall):
    """A NodePool's limits leave too little for a node. Amounts are in thousandths."""

    left: Mapping[str, int]
    """The unused part of each limit."""
    sizes: tuple[Mapping[str, int], ...]
    """The capacities of the instance types that are large enough for the pod, smallest first."""


class ValueNotAllowed(Shortfall):
    """A NodePool's requirements exclude a label's value with which it may have a node."""

    label: str
    value: str
