"""Follows the owner references of any object up to its topmost owners.

For the pod of a Deployment, these are its ReplicaSet and the Deployment. Unlike the functions in
`ownership.py`, this lookup also follows references that are not controllers, and finds custom
resources that kschedx has no class for.
"""

from typing import Final

from kschedx.model.api.meta import Object, kind_name
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.model.snapshot.other_objects import custom_owners
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_OWNERS: Final = 8
"""The search stops at this many objects, including the object at which it starts."""


def owners_of(item: Object, snapshot: Snapshot) -> list[Object]:
    """Return the direct and indirect owners of `item` that the snapshot has, the nearest first."""
    lineage = [item]
    for child in lineage:  # a breadth-first search: the loop also visits the owners that it appends
        workload_owners = (
            snapshot.get(kind, f"{child.namespace}/{owner.name}")
            for owner in child.metadata.owner_references
            for kind in POD_OWNERS
            if kind.kind_name == kind_name(owner.api_version, owner.kind)
        )
        new_owners = [
            candidate
            for candidate in (*workload_owners, *custom_owners(child, snapshot))
            if candidate and candidate not in lineage
        ]
        lineage += new_owners[: _MAX_OWNERS - len(lineage)]
    return lineage[1:]
