"""`WantedKind`: a kind that an answer needs from a live cluster, after the first read of it."""

from collections.abc import Collection
from typing import NamedTuple

from kschedx.model.snapshot.kinds import Kind


class WantedKind(NamedTuple):
    """A kind to list, and where."""

    kind: Kind
    namespaces: Collection[str]
    """The namespaces in which the change is made."""
    is_needed_everywhere: bool
    """Whether the objects of other namespaces matter too."""
