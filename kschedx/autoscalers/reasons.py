"""Why an autoscaler adds no node. `kschedx.explain.autoscaling.reasons` has the words."""

from __future__ import annotations

import enum
from enum import auto

from kschedx.api.record import Record


class Why(enum.Enum):
    """The kinds of reasons. Each comment lists the values of a `Reason` of that kind."""

    QUOTED = auto()  # the text of the autoscaler or of the scheduler

    # The pod
    DAEMON_POD = auto()
    AWAITS_PREEMPTION = auto()
    AVOIDS_KARPENTER = auto()
    INVALID_POD = auto()  # Karpenter's error
    EXPECTED_ON = auto()  # node

    # What is not known
    POOL_NOT_READ = auto()
    KIND_NOT_READ = auto()  # kind
    ZONES_NOT_READ = auto()  # the kind and the name of the node class
    OTHER_PROVIDER = auto()  # API group

    # A NodePool that Karpenter skips
    STATIC = auto()
    BEING_DELETED = auto()
    NO_KNOWN_TYPES = auto()
    ALL_TYPES_FILTERED_OUT = auto()
    TOO_FEW_VALUES = auto()  # labels
    NOT_READY = auto()  # the state of a condition
    ONCE_READY = auto()  # the reason NOT_READY

    # A NodePool that rejects the pod
    UNTOLERATED = auto()  # taints
    POD_LABEL_UNDEFINED = auto()  # label
    VOLUME_LABEL_UNDEFINED = auto()  # label
    POD_LABEL_CLASH = auto()  # label, wanted values, offered values
    VOLUME_LABEL_CLASH = auto()  # label, wanted values, offered values
    NODE_LIMIT = auto()  # limit
    LIMIT_OF_ZERO = auto()  # resource, limit
    LIMIT = auto()  # resource, limit, amount in use, amount of the smallest type
    LIMIT_FOR_POD = auto()  # the same, with the smallest type that is large enough
    LIMITS = auto()
    TOO_MANY_VOLUMES = auto()
    NO_DOMAIN = auto()  # rule, label, reasons DOMAIN_HAS
    DOMAIN_HAS = auto()  # domain, number of pods
    NO_PLACE = auto()
    RESERVATION_HELD = auto()
    HOST_PORT = auto()
    NO_TYPE_HAS = auto()  # requirement
    NO_TYPE_HAS_ALL = auto()  # number of types
    NOT_FOR_SALE = auto()  # capacity types, zones, the zones with an offering
    RESOURCE_UNKNOWN = auto()  # resource
    TOO_LARGE = auto()  # resource, request, that of DaemonSets, allocatable of the largest type
    TOO_LARGE_TOGETHER = auto()

    # A new node that does not help
    SOLD_OUT = auto()  # capacity types, number of launches, known words of the error
    LAUNCHES_FAILED = auto()  # NodePool, error
    NEVER_JOINED = auto()  # NodePool, no error
    SCHEDULER_REJECTS = auto()  # cause

    # Notes
    TYPES_FROM = auto()  # the source of the instance types
    AWAITS_LAUNCH = auto()
    MISLEADING_EVENT = auto()


class Reason(Record):
    """A kind of reason, with the names and amounts that it is about."""

    why: Why
    values: tuple[str | int | Reason | tuple[str | Reason, ...], ...] = ()


MaybeReason = Reason | str
"""A reason; "" if there is none."""
