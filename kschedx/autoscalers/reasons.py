"""Why an autoscaler adds no node. `kschedx.explain.autoscaling.reasons` has the words."""

from __future__ import annotations

import enum
from enum import auto

from kschedx.base.record import Record
from kschedx.engine.causes.cause import Cause


class Why(enum.Enum):
    """The kinds of reasons. Each comment lists the values of a `Reason` of that kind."""

    QUOTED = auto()  # the text of the autoscaler or of the scheduler
    CAUSE = auto()  # the scheduler's cause

    # The pod
    DAEMON_POD = auto()
    AWAITS_PREEMPTION = auto()
    AVOIDS_KARPENTER = auto()
    INVALID_POD = auto()  # Karpenter's error
    EXPECTED_ON = auto()  # node
    EXPENDABLE = auto()
    ROOM_OF_EXPENDABLE = auto()  # node

    # Cluster Autoscaler as a whole
    CLUSTER_UNHEALTHY = auto()
    INITIALIZING = auto()
    STILL_INITIALIZING = auto()  # seconds

    # What is not known
    POOL_NOT_READ = auto()
    KIND_NOT_READ = auto()  # kind
    ZONES_NOT_READ = auto()  # the kind and the name of the node class
    LABEL_NOT_KNOWN = auto()  # label
    OTHER_PROVIDER = auto()  # API group
    STATUS_NOT_READ = auto()
    GROUPS_ON_DEMAND = auto()  # the product that creates them
    MAY_BE_UNMANAGED = auto()
    NODES_DIFFER = auto()  # the scheduler's reason
    ZONE_BY_CHANCE = auto()  # number of zones, those that suit the pod
    MAY_TAKE_STARTING = auto()  # the reason AT_MAXIMUM, number of starting nodes
    WINNER_UNKNOWN = auto()

    # A node group without a node to copy
    NO_NODES = auto()
    NO_READY_NODE = auto()
    NODES_NOT_MATCHED = auto()
    FIRST_NODES_STARTING = auto()
    IN_OTHER_ZONE = auto()  # zone
    OTHER_POOL_SELECTED = auto()
    TAINT_IN_EVENTS = auto()  # key, value

    # A node group that Cluster Autoscaler skips
    UNMANAGED = auto()
    UNHEALTHY = auto()
    AT_MAXIMUM = auto()  # number of nodes, and the pool if its zones share that
    BACKOFF_FOR_TIMEOUT = auto()
    BACKOFF_FOR_QUOTA = auto()  # error code
    BACKOFF_FOR_STOCK = auto()  # error code
    BACKOFF_FOR_FAULT = auto()  # error code
    SKIPPED_BUT_SUITS = auto()  # one of the reasons above, the group's size, its maximum

    # A node group whose new nodes do not take the pod
    NEW_NODE_REJECTS = auto()  # the scheduler's reason
    REJECTS_AFTER_OTHERS = auto()
    FILLED_BY_OTHERS = auto()  # as for AT_MAXIMUM

    # A NodePool that Karpenter skips
    STATIC = auto()
    BEING_DELETED = auto()
    NO_KNOWN_TYPES = auto()
    ALL_TYPES_FILTERED_OUT = auto()
    NO_SUBNET = auto()  # the zones that it allows, the zones of its subnets
    TOO_FEW_VALUES = auto()  # labels
    NOT_READY = auto()  # the message of a condition, or the reason CONDITION
    CONDITION = auto()  # type, reason or status
    ONCE_READY = auto()  # the reason NOT_READY

    # A NodePool that rejects the pod
    UNTOLERATED = auto()  # taints
    POD_LABEL_UNDEFINED = auto()  # label
    VOLUME_LABEL_UNDEFINED = auto()  # label
    POD_LABEL_CLASH = auto()  # label, wanted values, offered values
    VOLUME_LABEL_CLASH = auto()  # label, wanted values, offered values
    VALUES = auto()  # values
    IN = auto()  # values
    NOT_IN = auto()  # values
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
    SCHEDULER_REJECTS = auto()  # the scheduler's reason
    TAKEN_BY_OTHERS = auto()
    NODE_IS_LATE = auto()  # seconds
    NONE_HAS_JOINED = auto()  # seconds
    BROKEN = auto()  # the state of the autoscaler

    # Remedies that no edit can make
    GROUP_PER_ZONE = auto()
    DESCRIBE_NODE = auto()

    # Notes
    TYPES_FROM_FILE = auto()
    TYPES_FROM_EC2 = auto()
    TYPES_FROM_NODES = auto()
    AWAITS_LAUNCH = auto()
    MISLEADING_EVENT = auto()


class Reason(Record):
    """A kind of reason, with the names and amounts that it is about."""

    why: Why
    values: tuple[str | int | Cause | Reason | tuple[str | Reason, ...], ...] = ()
