"""Leaves out the retired ReplicaSets, which Deployments keep only for a rollback.

They are most of a cluster's workloads. Code that looks at all running workloads does not need them,
and a live cluster is then not asked for them (see `OnDemand`).
"""

from collections.abc import Mapping
from typing import Any

from kschedx.base.caching import cached_for_last
from kschedx.base.overlay import Overlay, updated_mapping
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.snapshot.on_demand import OnDemand
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace


def without_retired[T: Object](snapshot: Snapshot, kind: type[T]) -> Mapping[str, T]:
    """Return a kind's objects by key, but no ReplicaSet that `is_retired`."""
    items = snapshot.all(kind)
    if not issubclass(kind, ReplicaSet):
        return items
    return _filter_overlay(items) if isinstance(items, Overlay) else _filter(items)


def in_namespace_without_retired[T: Object](
    kind: type[T], items: Mapping[str, T], namespace: str
) -> Mapping[str, T]:
    """Return the same for one namespace. `items` are a snapshot's objects of `kind`."""
    if not issubclass(kind, ReplicaSet):
        return in_namespace(kind, items, namespace)
    return _drop_retired(_candidates_in(items, namespace))


def _candidates_in(items: Mapping[str, Any], namespace: str) -> Mapping[str, Any]:
    if isinstance(items, Overlay):
        return items.applied_to(_candidates_in(items.base, namespace), f"{namespace}/")
    if isinstance(items, OnDemand):
        return items.in_use_in(namespace)
    return in_namespace(ReplicaSet, items, namespace)


def _drop_retired(items: Mapping[str, Any]) -> dict[str, Any]:
    return {key: item for key, item in items.items() if not item.is_retired}


@cached_for_last
def _filter(items: Mapping[str, Any]) -> Mapping[str, Any]:
    return _drop_retired(items.in_use() if isinstance(items, OnDemand) else items)


@cached_for_last
def _filter_overlay(items: Overlay[Any]) -> Mapping[str, Any]:
    changed = _drop_retired(items.changed)
    removed = items.removed | (items.changed.keys() - changed.keys())
    return updated_mapping(_filter(items.base), changed, sorted(removed))
