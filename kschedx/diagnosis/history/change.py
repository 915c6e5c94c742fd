"""The records for a recent change in a cluster, which may be why a pod no longer runs.

A `RecentChange` is what the answer shows, such as "Deployment crawler grew from 3 to 8 replicas,
about 5h ago". A `Suspect` adds what is needed to undo that change in a copy of the cluster, so that
kschedx can test whether the pod would run without it.
"""

import enum
from typing import Any, Final, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import Quantity, format_amounts, is_quantity, unbounded_amount
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.cluster.clock import Calendar, age_of, format_nearest, format_roughly
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.wording.units import Unit

_MIN_ESTIMATED_SECONDS: Final = 600
"""The lowest age that is shown as "about" if the current time is only an estimate.

That estimate may be behind by the interval of a kubelet's heartbeat.
"""
_MINUTE: Final = 60


class ChangeCode(enum.StrEnum):
    """The kind of a recent change."""

    PREEMPTED = "preempted"
    """A pod of the workload has preempted the one that this pod replaces."""
    PLACE_TAKEN = "place-taken"
    """A pod of the workload got the node just as this pod was replaced."""
    CREATED = "created"
    SCALED_UP = "scaled-up"
    TEMPLATE_CHANGED = "template-changed"
    CORDONED = "cordoned"
    TAINTED = "tainted"
    RELABELLED = "relabelled"
    FAILED = "failed"
    LIMIT_CHANGED = "limit-changed"
    """A quota, a LimitRange or the level of Pod Security has changed."""


class RecentChange(Record):
    """A change since the workload last worked, which is to blame for its state."""

    code: ChangeCode
    object: ObjectName
    """The changed object; the first, if several nodes were changed alike."""
    subject_text: str
    """The subject of `message`, such as "Deployment ops/crawler"."""
    action_text: str
    """The rest of `message`, such as "grew from 3 to 8 replicas"."""
    time: str | None = None
    """When it was made; None unless that is certain."""
    manager: str = ""
    """The program that made it, as managedFields name it; empty unless that is certain."""
    nodes: tuple[str, ...] = ()
    """All nodes that were changed alike, or the node on which a place was taken."""
    suffices: bool = False
    """Whether the pod would be admitted, or fit, without this change alone."""
    age_text: str = ""
    """Words such as "about 5h ago"."""
    autoscaler: str = ""
    """For a growth, the autoscaler of pods behind it, with its measure and target; or empty."""

    @property
    def message(self) -> str:
        """The change as a clause, such as "Deployment ops/crawler grew from 3 to 8 replicas"."""
        return f"{self.subject_text} {self.action_text}"

    def with_time(self, time: str | None, calendar: Calendar) -> Self:
        """Return a copy with this time and its age in words; unchanged if the age is unknown.

        Call this only with a time at which the change was certainly made.
        """
        seconds = age_of(time, calendar)
        if seconds is None:
            return self
        # Without `has_known_start`, the current time is an estimate, and `seconds` a lower bound.
        if calendar.has_known_start or seconds >= _MIN_ESTIMATED_SECONDS:
            return replace(self, time=time, age_text=f"about {format_nearest(seconds)} ago")
        age = f"at least {format_roughly(seconds)} ago" if seconds >= _MINUTE else ""
        return replace(self, time=time, age_text=age)

    @property
    def clause(self) -> str:
        """The `message`, followed by the age if that is known."""
        return ", ".join(filter(None, (self.message, self.age_text)))


class Suspect(Record):
    """A recent change that may be to blame, with what is needed to undo it."""

    change: RecentChange
    added_objects: tuple[Object, ...] = ()
    """The objects that would not be there without the change, such as new pods."""
    earlier_objects: tuple[Object, ...] = ()
    """The objects that the change has modified, as they were before."""
    earlier_revision: Revision | None = None
    """The earlier revision if a pod template has changed; otherwise None."""
    earlier_replicas: int | None = None
    """The earlier number of replicas, if a workload is new or has grown."""
    is_own_workload: bool = False
    """Whether the changed object is the very workload that is being explained."""

    @property
    def changed_pods(self) -> list[Pod]:
        """The pods that the change has added or modified."""
        return [
            item for item in (*self.added_objects, *self.earlier_objects) if isinstance(item, Pod)
        ]

    @property
    def is_node_change(self) -> bool:
        """Whether the changed objects are nodes."""
        return self.change.object.kind == Node.kind_name

    def with_change(self, **fields: Any) -> Self:
        """Return a copy in which these fields of `change` are replaced."""
        return replace(self, change=replace(self.change, **fields))


def format_in_one_unit(resource: str, *quantities: Quantity) -> list[str]:
    """Format amounts of a resource in the same unit, so that they are easy to compare."""
    if not all(map(is_quantity, quantities)):
        return list(map(str, quantities))
    amounts = [unbounded_amount(resource, quantity) for quantity in quantities]
    first, *others = amounts
    unit = Unit.of(resource, first, others)
    texts = [unit.format_number(amount) for amount in amounts]
    if any(amount and text == "0" for amount, text in zip(amounts, texts, strict=True)):
        return list(map(str, quantities))  # a tiny amount is often a slip, such as 512m for 512Mi
    are_distinct = len(set(texts)) == len(texts)  # rounding may make two amounts look equal
    return texts if are_distinct else format_amounts(resource, *amounts)
