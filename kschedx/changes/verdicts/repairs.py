"""The values that a detector proposes, so that a change does what its author meant.

Suppose that a change moves a container's port, and a Service keeps the old number. The code that
finds this knows both ends, and so can name the value that the Service needs. It only proposes that
value: `advice/` simulates the change with it, and works out where the user has to write it.
"""

from typing import Any

from kschedx.base.nested_values import Address
from kschedx.base.record import Record
from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.cluster.wording.references import ObjectName


class FieldValue(Record):
    """A value for one field of an object, whether or not the change writes that object."""

    object: ObjectName
    path: Address[str]
    """The path from the top of the object, such as ("spec", "ports", "[80]", "targetPort").

    An item of a list is chosen by its name or port if it has one, and otherwise by its index. A
    last segment that chooses no item appends one.
    """
    value: Any
    """The value as a manifest has it. It is printed, so it is never a secret. None removes it."""


class Repair(Record):
    """One way to remove a risk. Its values are written together."""

    values: tuple[FieldValue, ...] = ()
    """The values to write; empty if the user has to follow `action` by hand."""
    remark: str = ""
    """What the value is, such as "the name of that port"; empty if that is obvious."""
    action: str = ""
    """The whole instruction, such as "mount volume data in container main of StatefulSet shop/db".

    It may be empty if all values are scalars, as it then follows from them.
    """


class Repairable(RiskFacts):
    """The facts of a risk whose detector knows how to remove it."""

    repairs: tuple[Repair, ...] = ()
    """The alternatives, the best first. One that fails its simulation is not shown."""


def repairs_of(issue: Issue) -> tuple[Repair, ...]:
    """Return what the detector of a risk or doubt proposes against it; usually nothing."""
    facts = issue.origin.facts if issue.origin else None
    return facts.repairs if isinstance(facts, Repairable) else ()
