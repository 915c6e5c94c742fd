"""Names the part of a change that is to blame for its worst risk.

A script or a set of manifests may change many things at once. kschedx assesses the change again
without one of its parts, such as a mistyped nodeSelector. If the risk is then gone, the answer
reports that part as a `BlamedPart`.
"""

from collections.abc import Sequence

from kschedx.base.record import Record
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.model.cluster.wording.references import ObjectName


class BlamedPart(Record):
    """A changed field, a written object or a deletion, without which the worst risk is gone."""

    line: int
    """The line of the script that has this part."""
    object: ObjectName
    field: str
    """The field's path, such as "spec.template.spec.nodeSelector.pool"; empty for an object."""
    message: str
    """What the change does, such as "changes nodeSelector.pool of Deployment a/b to appz"."""
    short_message: str = ""
    """`message` without the object's name, for an answer that has named the object already."""


def in_order_of_obstacles(
    parts: Sequence[BlamedPart], obstacles: Sequence[PodObstacle]
) -> tuple[BlamedPart, ...]:
    """Return the parts with those first that cause the first obstacle of a workload's pods."""
    culprit = obstacles[0].culprit if len(obstacles) > 1 else ()

    def causes_first(part: BlamedPart) -> bool:
        fields = (change.field for change in culprit if change.object == part.object)
        return any(field.partition("[")[0] in part.field for field in fields)

    return tuple(sorted(parts, key=lambda part: not causes_first(part)))
