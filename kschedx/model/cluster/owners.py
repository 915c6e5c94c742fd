"""The owners of an object, of any kind."""

from typing import Final

from kschedx.model.api.meta import Object, kind_name
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.model.snapshot.other_objects import custom_owners
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_OWNERS: Final = 8


def owners_of(item: Object, snapshot: Snapshot) -> list[Object]:
    """Return the owners of an object up to the top, of any kind, as far as they were read."""
    found = [item]
    for child in found:  # the list grows
        typed = (
            snapshot.get(kind, f"{child.namespace}/{owner.name}")
            for owner in child.metadata.owner_references
            for kind in POD_OWNERS
            if kind.kind_name == kind_name(owner.api_version, owner.kind)
        )
        new = [
            candidate
            for candidate in (*typed, *custom_owners(child, snapshot))
            if candidate and candidate not in found
        ]
        found += new[: _MAX_OWNERS - len(found)]
    return found[1:]
