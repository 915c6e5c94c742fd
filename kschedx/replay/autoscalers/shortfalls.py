"""What a NodePool of Karpenter lacks to add a node for a pod.

For example, a NodePool may allow only small instance types, or its CPU limit may be reached. From
such a shortfall, kschedx builds the fix that it suggests: a patch of the NodePool.
"""

from kschedx.base.record import Record


class WidenedRequirement(Record):
    """The values of a label that pods need, and that a requirement of a NodePool excludes."""

    index: int
    """The index of the requirement in the NodePool's list of requirements."""
    label: str
    added: tuple[str, ...]
    """The label values that have to be allowed."""
    values: tuple[str, ...]
    """The requirement's new field `values`, with which it allows those in `added`."""


class NodePoolShortfall(Record):
    """What a NodePool lacks to add nodes for all pods that wait for it."""

    node_pool: str
    requirements: tuple[WidenedRequirement, ...]
    """The requirements that have to allow more values."""
    limits: tuple[tuple[str, str], ...]
    """Each limit that is too low, as (resource, the lowest quantity that is enough)."""
