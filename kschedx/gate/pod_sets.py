"""Groups custom resources with their parts, and derives the sets of pods of each group."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from kschedx.cluster.operated.places import places_of
from kschedx.cluster.operated.pod_sets import PodSet, pod_set
from kschedx.ecosystem.pod_replacement import PARTS
from kschedx.fixes.owners import Operated
from kschedx.snapshot.custom_resources import TYPES, CustomResource
from kschedx.snapshot.snapshot import Snapshot


def whole_of(resource: CustomResource) -> Operated:
    """Return the resource whose pods are replaced together with this one's, such as a pool's Kafka."""
    kind, label = PARTS.get((resource.group, resource.kind), ("", ""))
    if name := resource.metadata.labels.get(label):
        return Operated(resource.group, kind, name)
    return Operated(resource.group, resource.kind, resource.name)


def resources_in(snapshot: Snapshot) -> Iterator[CustomResource]:
    """Yield all operators' custom resources of a snapshot."""
    return (item for kind in TYPES.values() for item in snapshot.all(kind).values())


def pod_sets_of(resources: Sequence[CustomResource], whole: Operated) -> list[PodSet]:
    """Return the sets of pods of a resource and its parts. Parts replace the resource's own pods."""
    top = next((own for own in resources if own.kind == whole.kind), None)
    parts = [own for own in resources if own is not top] or resources
    return [pod_set(place, whole.name, top) for own in parts for place in places_of(own)]
