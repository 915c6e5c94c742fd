"""Corrections: other values for single fields in the change that a user wants to make.

If a change breaks a workload, kschedx looks for a fix by simulating the change again with
corrections, such as "use the old memory request" or "leave this field out". A correction applies to
one request, that is, to the write of one object.
"""

from collections.abc import Iterable
from typing import Any

from kschedx.base.nested_values import Address, with_field, with_item_after
from kschedx.base.record import Record
from kschedx.model.cluster.wording.references import ObjectName


class FieldCorrection(Record):
    """Another value for one field of a request, or the omission of the whole request."""

    name: ObjectName
    """The object that the request writes."""
    line: int = 0
    """The line of the user's script that sends the request."""
    path: Address[str] = ()
    """The path of the field. If it is empty, the request is not sent at all."""
    value: Any = None
    """The value to write instead. None leaves the field out."""
    predecessors: Address[str] | None = None
    """For a list item that is restored, the items that were before it, the nearest first."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Correction({self.name}, {self.line}, {self.path})"


def apply_field_corrections(
    document: Any, name: ObjectName, corrections: Iterable[FieldCorrection]
) -> Any:
    """Return `document`, the plain values of the object `name`, with its corrections applied."""
    for correction in corrections:
        path = correction.path
        if correction.name != name or not path:
            continue
        if correction.predecessors is None:
            document = with_field(document, path, correction.value)
        else:
            document = with_item_after(document, path, correction.value, correction.predecessors)
    return document
