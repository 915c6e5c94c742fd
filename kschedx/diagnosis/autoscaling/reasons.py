"""Puts into words the reasons why an autoscaler adds no node for a pod.

The models of Karpenter and Cluster Autoscaler return a `Reason`, which has a kind (`Why`) and some
values, but no text. The table `_WORDS` turns each kind into a clause, such as "it is at its maximum
of 5 nodes". The clause follows a mention of the autoscaler, a node group or a new node, which is
what "it" refers to.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_names, noun_and_names
from kschedx.model.cluster.clock import format_age
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.node_groups import EXPENDABLE_PRIORITY_CUTOFF
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.engine.causes.cause import Cause


def describe_reason(reason: Reason | None) -> str:
    """Return the reason as a clause, such as "it is being deleted"; empty for None."""
    if reason is None:
        return ""
    wording = _WORDS[reason.kind]
    values = {name: _prepare_value(value) for name, value in reason.values.items()}
    return wording.format(**values) if isinstance(wording, str) else wording(**values)


def _prepare_value(value: object) -> object:
    """Prepare a reason's value for the text: a nested reason becomes a clause, a tuple a list."""
    if isinstance(value, tuple):
        return [_prepare_value(item) for item in value]
    return describe_reason(value) if isinstance(value, Reason) else value


def _format_if_set(template: str, value: object) -> str:
    """Return the template with the value in place of {}; empty if the value is empty."""
    return template.format(value) if value else ""


def _describe_not_for_sale(
    kinds: Sequence[str], zones: Sequence[str], offered: Sequence[str]
) -> str:
    """Say that no machine is on offer in the `zones` and with the capacity types in `kinds`.

    `offered` has the zones that are on offer, if none of them is wanted.
    """
    where = _format_if_set(" in {}", join_names(zones, "or"))
    if offered:
        return f"it has no subnet{where}, only in {join_names(offered)}"
    return f"there is no {_format_if_set('{} ', join_names(kinds, 'or'))}capacity for sale{where}"


def _describe_sold_out(kinds: Sequence[str], launches: int, error: str) -> str:
    """Say that the cloud has refused launches. `kinds` are their capacity types, such as spot."""
    kind = f"{kinds[0]} " if len(kinds) == 1 else ""
    quote = _format_if_set(' ("{}")', error)
    return f"the cloud has refused its last {launches} {kind}launches{quote}"


def _describe_cause(cause: Cause) -> str:
    return "; ".join(cause.clauses())


def _backoff_wording(cause: str) -> Callable[..., str]:
    """Return the wording for a node group in backoff, as a function of the cloud's error."""
    return lambda error: f"it is in backoff, since {cause}{_format_if_set(' ({})', error)}"


_IGNORES_EXPENDABLE: Final = f"it ignores pods with a priority below {EXPENDABLE_PRIORITY_CUTOFF}"
_SO_NEW_NODE_IS_UNKNOWN: Final = ", so the labels, taints and size of a new one are not known"
_LIMIT_AND_USAGE: Final = "limits.{resource} is {limit} with {used} in use, and the smallest type"
_WORDS: Final[Mapping[Why, str | Callable[..., str]]] = frozendict() | {
    Why.QUOTED: "{text}",
    Why.CAUSE: _describe_cause,
    Why.DAEMON_POD: "it leaves pods of DaemonSets and static pods alone",
    Why.AWAITS_PREEMPTION: "the pod waits for a preemption",
    Why.AVOIDS_KARPENTER: f"it ignores pods that require or prefer nodes without {NODE_POOL}",
    Why.INVALID_POD: "it ignores the pod: {error}",
    Why.EXPECTED_ON: "it expects the pod to fit {node}, where the scheduler rejects it",
    Why.EXPENDABLE: _IGNORES_EXPENDABLE,
    Why.ROOM_OF_EXPENDABLE: _IGNORES_EXPENDABLE + ", so to it {node} has room",
    Why.CLUSTER_UNHEALTHY: "it does nothing while so many nodes of the cluster are not ready",
    Why.INITIALIZING: "it is still initializing, and has not reported its node groups",
    Why.STILL_INITIALIZING: lambda age: (
        f"it has been initializing for {format_age(age)}, and may not reach the cloud"
    ),
    Why.POOL_NOT_READ: "it was not read",
    Why.KIND_NOT_READ: "no {kind} objects were read",
    Why.ZONES_NOT_READ: "its zones are not known, since {kind} {name} was not read",
    Why.LABEL_NOT_KNOWN: "the value of {label} is not known for its instance types",
    Why.OTHER_PROVIDER: lambda group: (
        f"kschedx does not know its provider{_format_if_set(', {}', group)}"
    ),
    Why.STATUS_NOT_READ: "its status was not read, and may list pools without nodes",
    Why.GROUPS_ON_DEMAND: (
        "{product} creates node groups as pods need them, within limits that are not known"
    ),
    Why.MAY_BE_UNMANAGED: "it is not known whether the autoscaler manages it",
    Why.NODES_DIFFER: (
        "its nodes differ, and a new one like some of them would not take the pod: {reason}"
    ),
    Why.ZONE_BY_CHANCE: lambda count, zones: (
        f"its next node may come in any of {format_count(count, 'zone')}, "
        f"and the pod needs {join_names(zones, 'or')}"
    ),
    Why.MAY_TAKE_STARTING: lambda reason, starting: (
        f"{reason}, but {starting} {inflect(starting, 'node starts', 'nodes start')} now "
        "and may take the pod"
    ),
    Why.WINNER_UNKNOWN: (
        "other waiting pods need it too, and it is not known which of them get a node"
    ),
    Why.NO_NODES: "it has no nodes" + _SO_NEW_NODE_IS_UNKNOWN,
    Why.NO_READY_NODE: "none of its nodes is ready" + _SO_NEW_NODE_IS_UNKNOWN,
    Why.READY_NODES_CORDONED: (
        "its Ready nodes are cordoned, and the autoscaler may expect a new one to differ from them"
    ),
    Why.NODES_NOT_MATCHED: "nothing shows which nodes are its own" + _SO_NEW_NODE_IS_UNKNOWN,
    Why.FIRST_NODES_STARTING: "its first nodes are starting" + _SO_NEW_NODE_IS_UNKNOWN,
    Why.IN_OTHER_ZONE: "it is in zone {zone}, and the pod needs another",
    Why.OTHER_POOL_SELECTED: "the pod selects another pool",
    Why.TAINT_IN_EVENTS: "the autoscaler's events name the taint {key}={value} for it",
    Why.UNMANAGED: "Cluster Autoscaler does not manage it",
    Why.UNHEALTHY: "too many of its nodes are unhealthy",
    Why.AT_MAXIMUM: lambda maximum, pool: (
        f"{'its pool' if pool else 'it'} is at its maximum of {format_count(maximum, 'node')}"
    ),
    Why.BACKOFF_FOR_TIMEOUT: "it is in backoff, since its last new nodes did not join in time",
    Why.BACKOFF_FOR_QUOTA: _backoff_wording("a quota of the cloud is exceeded"),
    Why.BACKOFF_FOR_STOCK: _backoff_wording("the cloud has no such machine now"),
    Why.BACKOFF_FOR_FAULT: _backoff_wording("the cloud refused it a node"),
    Why.SKIPPED_BUT_SUITS: "{reason}",
    Why.NEW_NODE_REJECTS: "a new node would not take the pod: {reason}",
    Why.REJECTS_AFTER_OTHERS: (
        "a new node would not take the pod once other waiting pods have their nodes"
    ),
    Why.FILLED_BY_OTHERS: lambda maximum, pool: (
        f"other waiting pods fill {'its pool' if pool else 'it'} to its maximum of "
        f"{format_count(maximum, 'node')}"
    ),
    Why.STATIC: "it keeps a fixed number of nodes",
    Why.BEING_DELETED: "it is being deleted",
    Why.NO_KNOWN_TYPES: "no instance type is known for it",
    Why.ALL_TYPES_FILTERED_OUT: "its requirements leave no instance type for sale",
    Why.NO_SUBNET: lambda allowed, subnets: (
        f"it allows {join_names(allowed)}, but its subnets are in {join_names(subnets)}"
    ),
    Why.TOO_FEW_VALUES: lambda keys: (
        f"there is too little choice for minValues of {join_names(keys)}"
    ),
    Why.NOT_READY: lambda state: (
        f"it is not ready ({state or 'its status has no Ready condition'})"
    ),
    Why.CONDITION: "{type} is {state}",
    Why.ONCE_READY: "{reason}",
    Why.UNTOLERATED: lambda taints: f"the pod does not tolerate {noun_and_names('taint', taints)}",
    Why.POD_LABEL_UNDEFINED: "the pod requires label {label}, which the NodePool does not define",
    Why.VOLUME_LABEL_UNDEFINED: (
        "the volume needs label {label}, which the NodePool does not define"
    ),
    Why.POD_LABEL_CLASH: "the pod requires {label} {wanted}, but the NodePool has {offered}",
    Why.VOLUME_LABEL_CLASH: "the volume needs {label} {wanted}, but the NodePool has {offered}",
    Why.VALUES: "({text})",
    Why.IN: "in ({text})",
    Why.NOT_IN: "not in ({text})",
    Why.NODE_LIMIT: "limits.nodes is {limit}, all in use",
    Why.LIMIT_OF_ZERO: "limits.{resource} is {limit}, so it makes no nodes",
    Why.LIMIT: _LIMIT_AND_USAGE + " has {smallest}",
    Why.LIMIT_FOR_POD: _LIMIT_AND_USAGE + " for the pod has {smallest}",
    Why.LIMITS: "every instance type would exceed its limits",
    Why.TOO_MANY_VOLUMES: "no instance type can attach so many volumes",
    Why.NO_DOMAIN: lambda rule, label, counts: (
        f"{rule} allows no {label} that its nodes can have"
        f"{_format_if_set(': {}', join_names(counts))}"
    ),
    Why.DOMAIN_HAS: "{domain} has {count}",
    Why.NO_PLACE: "its nodes can be in no place that the pod's topology rules allow",
    Why.RESERVATION_HELD: "its capacity reservation is full or held for another new node",
    Why.HOST_PORT: "a DaemonSet uses the pod's host port on every new node",
    Why.NO_TYPE_HAS: "none of its instance types has {requirement}",
    Why.NO_TYPE_HAS_ALL: lambda count: (
        f"none of {format_count(count, 'instance type')} has all labels"
    ),
    Why.NOT_FOR_SALE: _describe_not_for_sale,
    Why.RESOURCE_UNKNOWN: "none of its instance types is known to have {resource}",
    Why.TOO_LARGE: lambda resource, asked, daemons, largest: (
        f"the pod needs {asked} {resource}{_format_if_set(' and DaemonSets {}', daemons)}, "
        f"but the largest type has {largest} for pods"
    ),
    Why.TOO_LARGE_TOGETHER: "no instance type has enough of everything",
    Why.SOLD_OUT: _describe_sold_out,
    Why.LAUNCHES_FAILED: lambda pool, error: (
        f"the last launches of NodePool {pool} failed{_format_if_set(': {}', error)}"
    ),
    Why.NEVER_JOINED: "the last machines of NodePool {pool} never joined the cluster",
    Why.SCHEDULER_REJECTS: "the scheduler would not put the pod on it: {reason}",
    Why.TAKEN_BY_OTHERS: "other waiting pods take it",
    Why.NODE_IS_LATE: lambda age: f"it has not joined in {format_age(age)}",
    Why.NONE_HAS_JOINED: lambda age: f"none has joined in {format_age(age)}",
    Why.BROKEN: "it {text}",
    Why.GROUP_PER_ZONE: "one node group for each zone",
    Why.DESCRIBE_NODE: "describe a node of it: --with node.yaml",
    Why.TYPES_FROM_FILE: "instance types: from your file",
    Why.TYPES_FROM_EC2: "instance types: EC2's, with prices of us-east-1",
    Why.TYPES_FROM_NODES: "instance types: those of the existing nodes",
    Why.AWAITS_LAUNCH: (
        "Karpenter makes no other node until the cloud has answered for its newest NodeClaim"
    ),
    Why.MISLEADING_EVENT: (
        "Karpenter's own event lists three possible causes; the one above is the true one"
    ),
}
"""The wording of each kind of reason: a format string, or a function that returns the clause.

Both get the reason's values by name.
"""
