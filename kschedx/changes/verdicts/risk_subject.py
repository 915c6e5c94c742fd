"""What tells two risks of a change apart if they have the same code and the same workload.

Most risks need none of this, because a workload can only be stuck or down in one way. But a patch
can have two side effects on one workload, and a refused command concerns no workload at all.
"""

from collections.abc import Hashable
from enum import Enum, auto
from typing import Self

from kschedx.base.record import Record


class Aspect(Enum):
    """The kind of thing that a risk is about."""

    WRITTEN_OBJECT = auto()
    DELETED_OBJECTS = auto()
    CONTROL_PLANE = auto()
    WEBHOOKS = auto()
    SERVICE = auto()
    LINK = auto()

    COMMAND = auto()
    ENDLESS_WAIT = auto()
    INTERRUPTION = auto()
    """A command that only reads keeps the later commands of the script from running."""
    REMOVED_REQUESTS = auto()
    IGNORED_FIELDS = auto()

    NO_PODS = auto()
    CONTROLLER_WARNING = auto()

    DRAIN = auto()
    LOCAL_VOLUMES = auto()
    PENDING_PODS = auto()
    STORAGE_PODS = auto()
    RETURNING_PODS = auto()
    ABANDONED_PODS = auto()

    AUTOSCALER = auto()
    RESET_REPLICAS = auto()
    DEPLOY_TOOL = auto()
    OPERATOR = auto()


class RiskSubject(Record):
    """What a risk is about, apart from its workload."""

    aspect: Aspect
    details: tuple[Hashable, ...] = ()
    """The names, codes and numbers in which two risks with this aspect can differ."""

    @classmethod
    def of(cls, aspect: Aspect, *details: Hashable) -> Self:
        return cls(aspect, details)
