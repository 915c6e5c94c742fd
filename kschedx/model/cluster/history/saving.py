"""Keeps the evidence of recent changes in a snapshot that is about to be saved to a file.

A saved snapshot has only some fields of each object, and no managedFields. So facts such as "this
Deployment grew from 3 replicas at 10:00" are worked out before saving.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.node import Node
from kschedx.model.api.saved_facts import LastChange
from kschedx.model.cluster.history.growth import ScalingHistory
from kschedx.model.cluster.history.limits import LIMITING_KINDS, last_change_of
from kschedx.model.cluster.history.scaling_events import scaling_steps
from kschedx.model.cluster.workloads.scaler_measures import scaler_status_of
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of


def with_history(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Return `saved` with facts about the recent changes that the objects of `source` show.

    `source` is the cluster as it was read, and `saved` is the copy that will be written.
    """
    lacks_history = source.coverage.lacks(Omission.HISTORY)
    coverage = saved.coverage.with_omission(Omission.HISTORY, applies=lacks_history)
    return replace(saved.with_objects(_objects_with_history(saved, source)), coverage=coverage)


def _objects_with_history(saved: Snapshot, source: Snapshot) -> Iterator[Object]:
    """Yield each object of `saved` that has a fact about its past, with those facts set."""

    def saved_form(item: Object) -> Object:
        return saved.all(type(item))[key_of(item)]

    for workload in (item for kind in WORKLOADS for item in source.all(kind).values()):
        growth = ScalingHistory(workload, source).growth_without_events
        steps = tuple(scaling_steps(workload, source))
        if growth or steps:
            yield with_facts(saved_form(workload), growth=growth, scaling_steps=steps)
    for item in (item for kind in LIMITING_KINDS for item in source.all(kind).values()):
        if (change := last_change_of(item, source)) != LastChange():
            yield with_facts(saved_form(item), last_change=change)
    for scaler in source.all(HorizontalPodAutoscaler).values():
        status = scaler_status_of(scaler, source)
        if status.measures or status.scaled_at:
            yield with_facts(saved_form(scaler), scaler_status=status)
    for node in source.all(Node).values():
        if writes := node.metadata.facts.later_writes:
            yield with_facts(saved_form(node), later_writes=writes)
