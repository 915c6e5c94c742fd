"""Adds to a snapshot that is saved what only the whole objects show of their past."""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.node import Node
from kschedx.model.cluster.history.growth import GROWTH, ScalingHistory
from kschedx.model.cluster.history.limits import (
    LAST_CHANGE,
    LIMITING_KINDS,
    LastChange,
    last_change_of,
)
from kschedx.model.cluster.history.scaling_events import SCALING_STEPS, scaling_steps
from kschedx.model.cluster.scaler_measures import SCALER_STATUS, status_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.managed_fields import LATER_WRITES, later_writes_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of, with_annotation


def with_history(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Annotate the objects in `saved` with the times and the earlier values in `source`."""
    annotated: dict[tuple[type[Object], str], Object] = {}
    for item, key, value in _facts(source):
        kind, name = place = type(item), key_of(item)
        annotated[place] = with_annotation(annotated.get(place, saved.all(kind)[name]), key, value)
    return replace(saved.with_objects(annotated.values()), lacks_history=source.lacks_history)


def _facts(snapshot: Snapshot) -> Iterator[tuple[Object, str, Struct | tuple[Struct, ...]]]:
    for workload in (item for kind in WORKLOADS for item in snapshot.all(kind).values()):
        if growth := ScalingHistory(workload, snapshot).without_events:
            yield workload, GROWTH, growth
        if steps := tuple(scaling_steps(workload, snapshot)):
            yield workload, SCALING_STEPS, steps
    for item in (item for kind in LIMITING_KINDS for item in snapshot.all(kind).values()):
        if (change := last_change_of(item, snapshot)) != LastChange():
            yield item, LAST_CHANGE, change
    for scaler in snapshot.all(HorizontalPodAutoscaler).values():
        status = status_of(scaler, snapshot)
        if status.measures or status.scaled_at:
            yield scaler, SCALER_STATUS, status
    for node in snapshot.all(Node).values():
        if writes := later_writes_of(node):
            yield node, LATER_WRITES, writes
