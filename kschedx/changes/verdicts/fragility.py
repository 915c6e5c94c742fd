"""Fragility: how badly one workload takes the drain or the loss of a node."""

from __future__ import annotations

from enum import StrEnum


class Fragility(StrEnum):
    """What one drain or failure does to a workload. The values are listed from worst to best."""

    BLOCKS = "blocks"
    """Its budget or its pod blocks the drain."""
    STAYS_DOWN = "stays-down"
    """It ends with no Ready pod. That includes the control plane."""
    NO_MAJORITY = "no-majority"
    """It is a StatefulSet of three or more pods, and ends with at most half of them."""
    GOES_DOWN = "goes-down"
    """It has several replicas, and for a time none is Ready."""
    STAYS_SHORT = "stays-short"
    """It ends below its budget, or with pods that find no place."""
    ENDS = "ends"
    """It is a Job that fails, or a pod that no controller replaces."""
    SINGLE_REPLICA = "single-replica"
    """It has one replica, and nothing is known to keep that from coming back."""
    LOSES_MEMBER = "loses-member"
    """It is a StatefulSet whose pod stays on the failed node, and the others suffice."""
    DIPS = "dips"
    """It is below its budget or preempted, and recovers."""
    OTHER = "other"

    @property
    def rank(self) -> int:
        return list(Fragility).index(self)

    @property
    def needs_action(self) -> bool:
        return self.rank <= Fragility.STAYS_SHORT.rank
