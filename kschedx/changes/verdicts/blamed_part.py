"""BlamedPart: a part of a change without which its worst risk is gone."""

from kschedx.base.published import Hidden
from kschedx.base.record import Record
from kschedx.model.cluster.references import ObjectName


class BlamedPart(Record):
    """A field, a write or a deletion. An assessment without it has shown that it is to blame."""

    line: int
    """The line of the script."""
    object: ObjectName
    field: str
    """Its path, such as "spec.template.spec.nodeSelector.pool"; empty for the whole object."""
    message: str
    """What the change does, such as "changes nodeSelector.pool of Deployment a/b to appz"."""
    short_message: Hidden[str] = ""
    """`message` without the object, for a card whose verdict has named it."""
