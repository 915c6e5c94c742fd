"""The result of the API server's validation of an object."""

from __future__ import annotations

from typing import Final, NamedTuple

RECREATE_OBJECT: Final = "cannot be changed; recreate the object"


class InvalidField(NamedTuple):
    """A field that the API server rejects, and why.

    The two parts form a sentence, such as "spec.strategy.type" + "must be RollingUpdate or
    Recreate".
    """

    field: str
    why: str
