"""What tells two doubts of a change apart, whatever their words.

A fix is offered only if it adds no doubt that could hide a failure. So each doubt says by values
what is not known: `Uncertainty.UNREAD_KIND.of("Secret")` stands for "no Secrets were read". Two
doubts need different subjects if settling one would not settle the other.
"""

from collections.abc import Hashable
from enum import Enum, auto

from kschedx.base.record import Record


class Uncertainty(Enum):
    """The kind of thing that is not known, which is finer than a `DoubtCode`."""

    WRITTEN_OBJECT = auto()
    """The problem that a `RiskOrigin` describes."""
    UNCHECKED_OBJECTS = auto()

    # What the input lacks.
    UNREAD_KIND = auto()
    UNREAD_PODS = auto()
    UNREAD_NAMESPACE = auto()
    UNREAD_OWNER = auto()
    UNREAD_FIELD = auto()
    PARTIAL_MANIFEST = auto()
    REVISIONS = auto()
    LAST_APPLIED = auto()
    OBJECT_STATE = auto()

    # What a command does.
    UNREADABLE_LINE = auto()
    DEFAULT_FLAGS = auto()
    PRUNED_OBJECTS = auto()
    DELETED_OBJECTS = auto()
    EMPTY_SELECTION = auto()
    REMOVED_FIELDS = auto()
    EARLIER_WRITER = auto()
    EXPIRED_REVISION = auto()
    NEW_REVISION = auto()
    WAIT = auto()
    DRAIN_OF_NEW_NODE = auto()
    LATER_COMMANDS = auto()

    # Why a write may be refused.
    INVALID_FIELD = auto()
    CONFLICT = auto()
    MISSING_RIGHT = auto()
    NODE_PORT = auto()
    QUOTA = auto()
    POD_SECURITY = auto()
    NEW_WEBHOOK = auto()
    REFUSED_APPLY = auto()

    # What follows from a write.
    EFFECT_OF_OBJECT = auto()
    EFFECT_OF_FIELDS = auto()
    EFFECT_OF_DELETION = auto()
    FINALIZERS = auto()
    BORROWED_TEMPLATE = auto()
    POD_CREATION = auto()
    POD_REPLACEMENT = auto()
    ADOPTED_PODS = auto()
    RELEASED_POD = auto()
    VOLUME_DRIVER = auto()
    VOLUME_BINDING = auto()

    # What Helm does.
    RELEASE = auto()
    RELEASE_VALUES = auto()
    RELEASE_HISTORY = auto()
    UNREACHABLE_CHART = auto()
    CHART_LOOKUP = auto()
    FAILED_RENDERING = auto()
    SERVED_KIND = auto()
    HELM_REFUSALS = auto()
    HELM_ROLLBACK = auto()
    KEPT_BY_HELM = auto()

    # How the simulation ends.
    ENDLESS_SIMULATION = auto()
    UNDECIDED_PODS = auto()
    MISSING_PODS = auto()
    UNSIMULATED_PODS = auto()
    SCALE_UP = auto()
    SCHEDULER_PLUGINS = auto()
    NEXT_RESTART = auto()
    NEXT_JOB = auto()
    WAITING_BUDGET = auto()
    RECOVERY = auto()
    EVICTION_WEBHOOKS = auto()
    NODE_ORDER = auto()
    EVENT_ORDER = auto()

    # Whether a Service leads to pods.
    DETACHED_SERVICE = auto()
    """The Service is deleted or loses its selector, while its pods run."""
    SELECTED_PODS = auto()
    SHRINKING_SELECTION = auto()
    SELECTED_HASH = auto()
    TARGET_PORT = auto()
    ENDPOINT_GAP = auto()
    LATER_ENDPOINTS = auto()

    def of(self, *details: Hashable) -> DoubtSubject:
        return DoubtSubject(self, details)


class DoubtSubject(Record):
    """What a doubt is about."""

    uncertainty: Uncertainty
    details: tuple[Hashable, ...]
    """The names, codes and numbers in which two doubts with this uncertainty can differ."""
