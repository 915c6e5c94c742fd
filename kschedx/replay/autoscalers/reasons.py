"""The reasons why an autoscaler adds no node for a pod, as data without wording.

A `Reason` has a kind and the values that it is about. For example, `Why.IN_OTHER_ZONE.of(zone="a")`
is shown as "it is in zone a, and the pod needs another". The wording of every kind is in
`kschedx.diagnosis.autoscaling.reasons`, which also shows which values each kind needs.
"""

from __future__ import annotations

import enum
from collections.abc import Mapping
from enum import auto

from kschedx.base.record import Record, field
from kschedx.replay.engine.causes.cause import Cause


class Why(enum.Enum):
    """The kinds of reasons, and of the notes and remedies that go with them."""

    QUOTED = auto()  # a text that is shown as it is
    CAUSE = auto()  # the cause for which a plugin of the scheduler rejects a node

    # Why the autoscaler does not act for this pod. "Expendable" pods have a priority below
    # Cluster Autoscaler's cutoff.
    DAEMON_POD = auto()
    AWAITS_PREEMPTION = auto()
    AVOIDS_KARPENTER = auto()
    INVALID_POD = auto()
    EXPECTED_ON = auto()  # the autoscaler expects the pod to fit a node that rejects it
    EXPENDABLE = auto()
    ROOM_OF_EXPENDABLE = auto()  # a node seems to have room, as its expendable pods are ignored

    # Cluster Autoscaler as a whole
    CLUSTER_UNHEALTHY = auto()
    INITIALIZING = auto()
    STILL_INITIALIZING = auto()

    # What is not known
    POOL_NOT_READ = auto()
    KIND_NOT_READ = auto()
    ZONES_NOT_READ = auto()
    LABEL_NOT_KNOWN = auto()
    OTHER_PROVIDER = auto()
    STATUS_NOT_READ = auto()
    GROUPS_ON_DEMAND = auto()  # the cloud creates node groups as pods need them
    MAY_BE_UNMANAGED = auto()
    NODES_DIFFER = auto()
    ZONE_BY_CHANCE = auto()
    MAY_TAKE_STARTING = auto()  # a node that is starting may take the pod
    WINNER_UNKNOWN = auto()  # several waiting pods compete for the group's new nodes

    # A node group without an existing node that shows what a new one would be like
    NO_NODES = auto()
    NO_READY_NODE = auto()
    READY_NODES_CORDONED = auto()
    NODES_NOT_MATCHED = auto()
    FIRST_NODES_STARTING = auto()
    IN_OTHER_ZONE = auto()
    OTHER_POOL_SELECTED = auto()
    TAINT_IN_EVENTS = auto()  # the autoscaler's events name a taint of the group

    # A node group that Cluster Autoscaler skips
    UNMANAGED = auto()
    UNHEALTHY = auto()
    AT_MAXIMUM = auto()
    BACKOFF_FOR_TIMEOUT = auto()
    BACKOFF_FOR_QUOTA = auto()
    BACKOFF_FOR_STOCK = auto()
    BACKOFF_FOR_FAULT = auto()
    SKIPPED_BUT_SUITS = auto()

    # A node group whose new nodes do not take the pod
    NEW_NODE_REJECTS = auto()
    REJECTS_AFTER_OTHERS = auto()  # only once the other waiting pods have their nodes
    FILLED_BY_OTHERS = auto()  # other waiting pods fill the group to its maximum

    # A NodePool that Karpenter skips
    STATIC = auto()  # it keeps a fixed number of nodes
    BEING_DELETED = auto()
    NO_KNOWN_TYPES = auto()
    ALL_TYPES_FILTERED_OUT = auto()
    NO_SUBNET = auto()
    TOO_FEW_VALUES = auto()  # for the minValues of a requirement
    NOT_READY = auto()
    CONDITION = auto()  # a part of another reason: the state of one status condition
    ONCE_READY = auto()

    # A NodePool that rejects the pod
    UNTOLERATED = auto()
    POD_LABEL_UNDEFINED = auto()
    VOLUME_LABEL_UNDEFINED = auto()
    POD_LABEL_CLASH = auto()
    VOLUME_LABEL_CLASH = auto()
    VALUES = auto()  # this and the next two are parts of other reasons: the values of a label
    IN = auto()
    NOT_IN = auto()
    NODE_LIMIT = auto()
    LIMIT_OF_ZERO = auto()
    LIMIT = auto()
    LIMIT_FOR_POD = auto()
    LIMITS = auto()
    TOO_MANY_VOLUMES = auto()
    NO_DOMAIN = auto()  # a topology rule allows none of the domains, such as zones, of its nodes
    DOMAIN_HAS = auto()  # a part of NO_DOMAIN: the count in one domain
    NO_PLACE = auto()
    RESERVATION_HELD = auto()
    HOST_PORT = auto()
    NO_TYPE_HAS = auto()
    NO_TYPE_HAS_ALL = auto()
    NOT_FOR_SALE = auto()
    RESOURCE_UNKNOWN = auto()
    TOO_LARGE = auto()
    TOO_LARGE_TOGETHER = auto()  # no instance type has enough of all resources at once

    # A new node that does not help
    SOLD_OUT = auto()
    LAUNCHES_FAILED = auto()
    NEVER_JOINED = auto()
    SCHEDULER_REJECTS = auto()
    TAKEN_BY_OTHERS = auto()
    NODE_IS_LATE = auto()
    NONE_HAS_JOINED = auto()
    BROKEN = auto()

    # Remedies that the user has to carry out by hand
    GROUP_PER_ZONE = auto()
    DESCRIBE_NODE = auto()

    # Notes
    TYPES_FROM_FILE = auto()
    TYPES_FROM_EC2 = auto()
    TYPES_FROM_NODES = auto()
    AWAITS_LAUNCH = auto()
    MISLEADING_EVENT = auto()

    def of(self, **values: _Value) -> Reason:
        """Return a reason of this kind, such as `Why.IN_OTHER_ZONE.of(zone="a")`."""
        return Reason(self, values)


class Reason(Record):
    """A kind of reason, with the names and amounts that it is about."""

    kind: Why
    values: Mapping[str, _Value] = field(default_factory=dict)

    def __hash__(self) -> int:
        return hash((self.kind, *self.values.items()))


_Value = str | int | Cause | Reason | tuple[str | Reason, ...]
