"""`Version`: an object before or after a request, as far as the input shows it.

A dump of the cluster has all fields of an object, but a snapshot file has only those that affect
scheduling. Whether a manifest changes a field, and whether the API server refuses that, can only be
said for the fields that are known. If the input lacks the object, it is absent or unknown.
"""

from enum import Enum, auto
from typing import Final

from kschedx.base.record import Record, field
from kschedx.model.api.meta import Object
from kschedx.model.api.schema import Value
from kschedx.model.snapshot.coverage import Unknown


class Knowledge(Enum):
    """Which fields of an object the document of a `Version` has."""

    WHOLE = auto()
    SNAPSHOT_ONLY = auto()
    """The fields that a snapshot file has. A field that seems to be missing may be set."""
    MANIFEST_ONLY = auto()
    """The fields of the last manifest, without the values that the cluster has filled in."""
    NOTHING = auto()
    """No fields: the document is empty."""


class Version(Record):
    """One state of an object, in its two forms."""

    typed_object: Object | None = None
    """The object with the fields that kschedx reads; None if it is absent or has no such form."""
    document: Value = field(default_factory=dict)
    """The object as plain JSON values; empty if it is absent or not known."""
    known_fields: Knowledge = Knowledge.NOTHING
    unknown: Unknown | None = None
    """Why the object may exist although the input shows nothing of it; else None."""

    @property
    def is_stored(self) -> bool:
        """Whether the input shows the object, in either form."""
        return self.typed_object is not None or bool(self.document)

    @property
    def is_absent(self) -> bool:
        """Whether the object is known not to exist."""
        return not self.is_stored and self.unknown is None

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Version({self.known_fields.name})"


NO_VERSION: Final = Version()
"""The version of an object that does not exist. One that may exist has a reason in `unknown`."""
