"""Names the part of a change that is to blame for its worst risk.

A script or a set of manifests may change many things at once. kschedx assesses the change again
without one of its parts, such as a mistyped nodeSelector. If the risk is then gone, the answer
reports that part as a `BlamedPart`.
"""

from kschedx.base.published import Hidden
from kschedx.base.record import Record
from kschedx.model.cluster.references import ObjectName


class BlamedPart(Record):
    """A changed field, a written object or a deletion, without which the worst risk is gone."""

    line: int
    """The line of the script that has this part."""
    object: ObjectName
    field: str
    """The field's path, such as "spec.template.spec.nodeSelector.pool"; empty for an object."""
    message: str
    """What the change does, such as "changes nodeSelector.pool of Deployment a/b to appz"."""
    short_message: Hidden[str] = ""
    """`message` without the object's name, for an answer that has named the object already."""
