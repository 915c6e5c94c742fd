"""The spec to show for a missing object of Kueue, such as a ResourceFlavor that a queue names.

The user fills in the words in capitals. Where all other objects of the kind agree, the spec has
their value instead. What tells one object from another, such as a quota, is never copied.
"""

from collections.abc import Hashable, Iterable, Mapping
from typing import NamedTuple

from kschedx.model.api.kueue import AdmissionCheck, ClusterQueue, ResourceFlavor
from kschedx.model.snapshot.snapshot import Snapshot


class NewSpec(NamedTuple):
    """The spec of an object that the user has to create."""

    fields: Mapping[str, object]
    copied: str
    """What comes from the other objects, such as "the controller"; empty if nothing does."""


class _Group(NamedTuple):
    """A resource group of a ClusterQueue, without its amounts."""

    resources: tuple[str, ...]
    flavors: tuple[str, ...]


def _common[ValueT: Hashable](values: Iterable[ValueT]) -> ValueT | None:
    """Return the value if all are the same; None if they differ, or if there is none."""
    distinct = set(values)
    return distinct.pop() if len(distinct) == 1 else None


def new_flavor_spec(snapshot: Snapshot) -> NewSpec:
    """Return the spec of a ResourceFlavor, with the label keys that all others have."""
    flavors = snapshot.all(ResourceFlavor).values()
    keys = _common(tuple(sorted(flavor.spec.node_labels)) for flavor in flavors)
    labels = dict.fromkeys(keys or ["LABEL_OF_ITS_NODES"], "VALUE")
    return NewSpec({"nodeLabels": labels}, "the label keys" if keys else "")


def new_check_spec(snapshot: Snapshot) -> NewSpec:
    """Return the spec of an AdmissionCheck, with the controller that all others have."""
    name = _common(check.spec.controller_name for check in snapshot.all(AdmissionCheck).values())
    return NewSpec({"controllerName": name or "ITS_CONTROLLER"}, "the controller" if name else "")


def new_queue_spec(snapshot: Snapshot) -> NewSpec:
    """Return the spec of a ClusterQueue, with the flavors and resources that all others have."""
    groups = _common(map(_groups_of, snapshot.all(ClusterQueue).values()))
    # A flavor that does not exist would make the new queue inactive.
    existing = snapshot.all(ResourceFlavor)
    if groups and not all(name in existing for group in groups for name in group.flavors):
        groups = None
    written = []
    for group in groups or [_Group(("RESOURCE",), ("FLAVOR",))]:
        quotas = [{"name": name, "nominalQuota": "AMOUNT"} for name in group.resources]
        flavors = [{"name": name, "resources": quotas} for name in group.flavors]
        written.append({"coveredResources": list(group.resources), "flavors": flavors})
    fields = {"namespaceSelector": {}, "resourceGroups": written}
    return NewSpec(fields, "the flavors and resources" if groups else "")


def _groups_of(queue: ClusterQueue) -> tuple[_Group, ...]:
    return tuple(
        _Group(tuple(group.covered_resources), tuple(flavor.name for flavor in group.flavors))
        for group in queue.spec.resource_groups
    )
