"""The classes of harm that the drain or the failure of one node can do to a workload.

They answer "which workloads would not survive the loss of a node?". Each workload is listed under
the worst class that any one drain or failure gives it.
"""

from enum import StrEnum


class Fragility(StrEnum):
    """What one drain or failure does to a workload. The values are listed from worst to best."""

    BLOCKS = "blocks"
    """The workload's disruption budget, or one of its pods, blocks the drain."""
    STAYS_DOWN = "stays-down"
    """The workload ends with no Ready pod. The control plane counts as a workload here."""
    NO_MAJORITY = "no-majority"
    """A StatefulSet of three or more pods ends with at most half of them."""
    GOES_DOWN = "goes-down"
    """The workload has several replicas, and for a time none is Ready."""
    STAYS_SHORT = "stays-short"
    """The workload ends below its disruption budget, or with pods that find no node."""
    ENDS = "ends"
    """A Job fails, or a pod is lost that no controller replaces."""
    SINGLE_REPLICA = "single-replica"
    """The workload's only replica stops, and nothing is known to keep it from coming back."""
    LOSES_MEMBER = "loses-member"
    """A StatefulSet's pod stays on the failed node, but the other pods suffice."""
    DIPS = "dips"
    """The workload falls below its disruption budget or is preempted, and then recovers."""
    OTHER = "other"

    @property
    def rank(self) -> int:
        """The position in the list above, so that 0 is the worst."""
        return list(Fragility).index(self)

    @property
    def needs_action(self) -> bool:
        """Whether the harm is `STAYS_SHORT` or worse, so that the user should prevent it."""
        return self.rank <= Fragility.STAYS_SHORT.rank
