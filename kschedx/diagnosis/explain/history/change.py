"""RecentChange: one change in the past of a cluster, and Suspect: how to take it back."""

import enum
from typing import Any, Final, Self

from kschedx.base.published import Hidden, NodeNames, published
from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import Quantity, format_amounts, full_amount, is_quantity
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.cluster.clock import Calendar, age_of, format_nearest, format_roughly
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.units import Unit

_MIN_ESTIMATED_SECONDS: Final = 600
"""Without the snapshot's time, the clock may be behind by a kubelet's heartbeat."""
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
    who: Hidden[str]
    what: Hidden[str]
    time: str | None = None
    """When it was made; null unless that is certain."""
    manager: str = ""
    """The program that made it, as managedFields name it; empty unless that is certain."""
    nodes: NodeNames = ()
    """All nodes that were changed alike, or the node on which a place was taken."""
    suffices: bool = False
    """Whether the pod would be admitted, or fit, without this change alone."""
    age: Hidden[str] = ""
    """Words such as "about 5h ago"."""
    autoscaler: str = ""
    """For a growth, the autoscaler of pods behind it, with its measure and target; or empty."""

    @published
    def message(self) -> str:
        """The change as a clause, such as "Deployment ops/crawler grew from 3 to 8 replicas"."""
        return f"{self.who} {self.what}"

    def dated(self, time: str | None, calendar: Calendar) -> Self:
        """Return the change with a time that is certain."""
        seconds = age_of(time, calendar)
        if seconds is None:
            return self
        if calendar.known or seconds >= _MIN_ESTIMATED_SECONDS:
            return replace(self, time=time, age=f"about {format_nearest(seconds)} ago")
        age = f"at least {format_roughly(seconds)} ago" if seconds >= _MINUTE else ""
        return replace(self, time=time, age=age)

    @property
    def clause(self) -> str:
        return ", ".join(filter(None, (self.message, self.age)))


class Suspect(Record):
    """A recent change, with the objects as they were before it."""

    change: RecentChange
    added: tuple[Object, ...] = ()
    """The objects that it has added, such as pods."""
    earlier: tuple[Object, ...] = ()
    """The objects that it has changed, as they were."""
    revision: Revision | None = None
    """The earlier revision, if it is a change of a pod template."""
    replicas: int | None = None
    """The earlier number of replicas, if a workload is new or has grown."""
    is_own: bool = False
    """Whether it is a change of the waiting pod's own workload."""

    @property
    def pods(self) -> list[Pod]:
        """The pods that it has added or changed."""
        return [item for item in (*self.added, *self.earlier) if isinstance(item, Pod)]

    @property
    def is_of_nodes(self) -> bool:
        return self.change.object.kind == Node.kind_name

    def with_change(self, **fields: Any) -> Self:
        return replace(self, change=replace(self.change, **fields))


def in_one_unit(resource: str, *quantities: Quantity) -> list[str]:
    """Return an earlier and a present amount so that they are easy to compare."""
    if not all(map(is_quantity, quantities)):
        return list(map(str, quantities))
    first, *others = amounts = [full_amount(resource, quantity) for quantity in quantities]
    unit = Unit.of(resource, first, others)
    shown = [unit.number(amount) for amount in amounts]
    return shown if len(set(shown)) == len(shown) else format_amounts(resource, *amounts)
