"""The result of the API server's validation of an object."""

from __future__ import annotations

from typing import Final, NamedTuple

RECREATE_OBJECT: Final = "cannot be changed; recreate the object"


class InvalidField(NamedTuple):
    """A field that the API server rejects, and the rest of the sentence that says why."""

    field: str
    why: str
