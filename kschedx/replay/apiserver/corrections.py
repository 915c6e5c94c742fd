"""Correction: what an option writes in place of a part of the user's change."""

from collections.abc import Iterable
from typing import Any

from kschedx.base.record import Record
from kschedx.model.api.field_paths import Path, with_field
from kschedx.model.cluster.references import ObjectName


class FieldCorrection(Record):
    """Another value for a field of a request. Without a path, the request is not sent."""

    name: ObjectName
    line: int = 0
    """The line of the script that sends the request."""
    path: Path = ()
    value: Any = None
    """None leaves the field out."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Correction({self.name}, {self.line}, {self.path})"


def corrected(document: Any, name: ObjectName, corrections: Iterable[FieldCorrection]) -> Any:
    """Return an object's document with the corrections that are meant for it."""
    for each in corrections:
        if each.name == name and each.path:
            document = with_field(document, each.path, each.value)
    return document
