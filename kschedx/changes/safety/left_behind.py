"""The risks in what a change leaves: no control plane, or replicas that an autoscaler undoes."""

import sys
from collections.abc import Iterator

from kschedx.changes.risks.risk import Risk, RiskCode, would
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.files.other_resources import ReplicaRange
from kschedx.replay.simulate.world import World


def stopped_control_plane(world: World) -> Iterator[Risk]:
    """Yield the loss of the control plane, which comes before that of any workload."""
    if world.stopped_because:
        clause = "the control plane would stop, and replace no pod"
        yield Risk(RiskCode.LOSS, None, clause, world.stopped_because, weight=(sys.maxsize,))


def scaled_back(world: World) -> Iterator[Risk]:
    """Yield the changes of replicas that an autoscaler takes back."""
    for owner in sorted(world.subjects):
        old, new = world.initial.store.workloads.get(owner), world.store.workloads.get(owner)
        if old and new and (scaler := scaler_of(ObjectIdentity.of(new), world.snapshot)):
            limits = ReplicaRange.of(scaler)
            yield from undone_scaling(ObjectName(*owner), old.replicas, new.replicas, limits)


def undone_scaling(name: ObjectName, old: int, new: int, limits: ReplicaRange) -> Iterator[Risk]:
    """Yield a risk unless the autoscaler stays off, or would set that number itself."""
    low, high = limits.minimum, limits.maximum
    if (new or limits.starts_from_zero) and new not in (old, max(low, min(old, high))):
        is_certain = not low <= new <= high
        clause = (
            f"{limits.scaler} {would(is_certain=is_certain)} undo the scaling of {name} to {new}"
        )
        yield Risk(RiskCode.UNDONE, name, clause, f"it keeps {low} to {high} replicas", is_certain)
