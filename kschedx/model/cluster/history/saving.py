"""Keeps the evidence of recent changes in a snapshot that is about to be saved to a file.

A saved snapshot has only some fields of each object, and no managedFields. So facts such as "this
Deployment grew from 3 replicas at 10:00" are worked out before saving, and stored as annotations.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.node import Node
from kschedx.model.cluster.history.growth import GROWTH_ANNOTATION, ScalingHistory
from kschedx.model.cluster.history.limits import (
    LAST_CHANGE_ANNOTATION,
    LIMITING_KINDS,
    LastChange,
    last_change_of,
)
from kschedx.model.cluster.history.scaling_events import SCALING_STEPS_ANNOTATION, scaling_steps
from kschedx.model.cluster.workloads.scaler_measures import SCALER_STATUS, scaler_status_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.managed_fields import LATER_WRITES, later_writes_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of, with_annotation


def with_history(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Return `saved` with annotations on the recent changes that the objects of `source` show.

    `source` is the cluster as it was read, and `saved` is the copy that will be written.
    """
    annotated: dict[tuple[type[Object], str], Object] = {}
    for item, annotation, value in _history_annotations(source):
        kind = type(item)
        key = key_of(item)
        # One object may get several annotations.
        saved_item = annotated.get((kind, key), saved.all(kind)[key])
        annotated[kind, key] = with_annotation(saved_item, annotation, value)
    return replace(saved.with_objects(annotated.values()), lacks_history=source.lacks_history)


def _history_annotations(
    snapshot: Snapshot,
) -> Iterator[tuple[Object, str, Struct | tuple[Struct, ...]]]:
    """Yield (object, annotation key, value) for every fact about the past that is to be saved."""
    for workload in (item for kind in WORKLOADS for item in snapshot.all(kind).values()):
        if growth := ScalingHistory(workload, snapshot).growth_without_events:
            yield workload, GROWTH_ANNOTATION, growth
        if steps := tuple(scaling_steps(workload, snapshot)):
            yield workload, SCALING_STEPS_ANNOTATION, steps
    for item in (item for kind in LIMITING_KINDS for item in snapshot.all(kind).values()):
        if (change := last_change_of(item, snapshot)) != LastChange():
            yield item, LAST_CHANGE_ANNOTATION, change
    for scaler in snapshot.all(HorizontalPodAutoscaler).values():
        status = scaler_status_of(scaler, snapshot)
        if status.measures or status.scaled_at:
            yield scaler, SCALER_STATUS, status
    for node in snapshot.all(Node).values():
        if writes := later_writes_of(node):
            yield node, LATER_WRITES, writes
