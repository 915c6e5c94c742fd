"""Infers from pasted events which object they are about, and what state it is in.

The events in `kubectl describe` do not name their object, and users often paste nothing else. The
reason FailedScheduling shows that the object is a pod without a node. A message such as
"Successfully assigned shop/web to node-1" also gives the pod's name and its node.
"""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.input.pasted.described import Draft, Key
from kschedx.input.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.input.pasted.layouts import CLAIM
from kschedx.model.ecosystem.event_phrases import NOMINATED
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.events import FAILED_CREATE

# The reasons of events, by the state of the pod or the claim that gets them.
REASONS_WITHOUT_NODE: Final = (
    FAILED_SCHEDULING,
    *("NotTriggerScaleUp", "TriggeredScaleUp", "FailedScaleUp"),
)
_REASONS_ON_NODE: Final = (
    *("Pulling", "Pulled", "BackOff", "Failed", "InspectFailed", "ErrImageNeverPull"),
    *(*VOLUME_EVENTS, *SANDBOX_EVENTS),
)
_REASONS_WHILE_RUNNING: Final = ("Unhealthy", "BackOff", "NodeNotReady", "Evicted", "FailedKillPod")
_REASONS_WHILE_UNBOUND: Final = (
    *("ProvisioningFailed", "FailedBinding", "ExternalProvisioning", "Provisioning"),
    *("WaitForFirstConsumer", "WaitForPodScheduled", "VolumeMismatch"),
)
_REASONS_BY_KIND: Final = frozendict() | {
    "Pod": (
        *REASONS_WITHOUT_NODE,
        NOMINATED,
        "Scheduled",
        "TaintManagerEviction",
        *_REASONS_ON_NODE,
    ),
    CLAIM: (*_REASONS_WHILE_UNBOUND, "ProvisioningSucceeded"),
    "Node": ("Rebooted", "RegisteredNode", "NodeReady", "NodeHasSufficientMemory"),
    "Deployment": ("ScalingReplicaSet",),
}
_KIND_BY_REASON: Final = frozendict() | {
    reason: kind for kind, reasons in _REASONS_BY_KIND.items() for reason in reasons
}
_KIND_BY_CONTROLLER: Final = frozendict() | {
    f"{kind.lower()}-controller": kind
    for kind in ("ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob")
}
"""The kinds of workloads, by the controller that reports their events."""
_NAME = r"(?P<name>[a-z0-9][a-z0-9.-]{0,252})"
_NAMESPACE = r"(?P<namespace>[a-z0-9-]{1,63})"
_POD_REFUSED: Final = (
    rf'pods "{_NAME}-\w{{0,5}}" is forbidden(?:: error looking up service account {_NAMESPACE}/)?'
)
"""Pattern of the message that a pod was refused. The pod's name begins with its owner's."""
_NAMING_MESSAGES: Final = frozendict() | {
    "Pod": (
        rf"Successfully assigned (?:{_NAMESPACE}/)?{_NAME} to ",
        rf'\bpod[ =]"?{_NAME}_{_NAMESPACE}["(]',
        rf'\bpod "{_NAMESPACE}"/"{_NAME}"',
        rf"(?:Cancelling deletion of|Marking for deletion) Pod {_NAMESPACE}/{_NAME}",
        rf'network for pod "{_NAME}"',
    ),
    CLAIM: (rf'for claim "{_NAMESPACE}/{_NAME}"',),
    "Node": (rf"^Node {_NAME} (?:has been|status is|event:)",),
    "StatefulSet": (rf"in StatefulSet {_NAME} ",),
    **dict.fromkeys(("ReplicaSet", "DaemonSet", "Job"), (_POD_REFUSED,)),
}
"""For each kind, the patterns of the messages that name the object of their event."""
_WAITING_MESSAGES: Final = (
    (rf"Error: ({'|'.join(IMAGE_ERRORS)})$", r"\1"),
    ("Back-off pulling image", "ImagePullBackOff"),
    ("Failed to pull image", "ErrImagePull"),
    (
        r"Error: (?:(?:secret|configmap) \S+ not found|couldn't find key)",
        "CreateContainerConfigError",
    ),
)
"""Patterns of the kubelet's messages, each with the reason for which the container then waits.

The last entry is for errors in the container's configuration, and the others are for its image.
"""
_UNKNOWN_CLAIM_FIELDS: Final = (
    unknown.CLAIM_CLASS,
    unknown.CLAIM_REQUEST,
    unknown.VOLUME_MODE,
    "metadata.annotations",
)
"""The fields that are unknown of a claim that only its events show."""


def kind_of_event(row: EventRow) -> str:
    """Return the kind of object that gets such an event; empty if that is unknown or ambiguous."""
    if row.reason not in (FAILED_CREATE, "SuccessfulCreate"):
        # The controller of ephemeral volumes reports FailedBinding on a pod, and not on a claim.
        return "" if row.source == "ephemeral_volume" else _KIND_BY_REASON.get(row.reason, "")
    # The event is about the creation of a pod, so its object is a workload.
    if "in StatefulSet" in row.message:
        return "StatefulSet"
    if row.source:
        return _KIND_BY_CONTROLLER.get(row.source, "")
    # The pods of a Deployment's ReplicaSet have the template's hash in their names.
    has_template_hash = re.search(r'pods "\S+-[bcdf4-9]{8,10}-\w{0,5}"', row.message)
    return "ReplicaSet" if has_template_hash else ""


def kind_of_events(events: Iterable[EventRow]) -> str:
    """Return the kind of the object, from the first event that shows it; empty if none does."""
    return next(filter(None, map(kind_of_event, events)), "")


def object_named_in(kind: str, events: Sequence[EventRow]) -> Key | None:
    """Return the object of this kind that the events' messages name; None if they name none.

    The key's namespace is empty if no message states it.
    """
    keys = []
    for pattern in _NAMING_MESSAGES.get(kind, ()):
        for row in events[:100]:
            if match := re.search(pattern, row.message):
                groups = match.groupdict("")
                keys.append(Key(kind, groups.get("namespace", ""), groups["name"]))
    if not keys:
        return None
    first = keys[0]
    return next((key for key in keys if key.namespace and key.name == first.name), first)


def oldest_first(events: Iterable[EventRow]) -> list[EventRow]:
    """Sort events by their age. Those without one come first."""
    return sorted(events, key=lambda row: -(10**10 if row.age is None else row.age))


def node_of(events: Iterable[EventRow]) -> str:
    """Return the node that a pod is on according to its events; empty if it has none.

    The result is the placeholder SOME_NODE if the events show that there is a node, but not which.
    """
    node = ""
    scheduled_age = None
    for row in oldest_first(events):
        if row.reason == "Scheduled":  # "Successfully assigned shop/web to node-1"
            names = re.findall(r" to (\S+)", row.message)
            node = names[-1] if names else unknown.SOME_NODE
            scheduled_age = row.age
        elif row.reason == FAILED_SCHEDULING:
            # A pod never loses its node. Failures that began after the pod was scheduled are
            # those of a new pod with the same name, as in a StatefulSet.
            if row.first_age is not None and (
                scheduled_age is None or row.first_age < scheduled_age
            ):
                node = ""
        elif row.source == "kubelet" or row.reason in _REASONS_ON_NODE:
            node = row.node or node or unknown.SOME_NODE
    return node


def _blocking_reasons(events: Sequence[EventRow], *, has_node: bool = False) -> set[str]:
    """Return the reasons of the events that may keep a pod from starting; empty if it has."""
    if any(row.reason in ("Started", "Killing") for row in events):
        return set()
    reasons = {row.reason for row in events if row.type == "Warning"} - {*_REASONS_WHILE_RUNNING}
    # BackOff is the reason both for a container that crashes and for an image that is not pulled.
    reasons |= {row.reason for row in events if row.message.startswith("Back-off pulling")}
    reasons |= {row.reason for row in events if row.reason in REASONS_WITHOUT_NODE}
    if has_node or node_of(events):  # the failures to schedule the pod are over
        return reasons - {*REASONS_WITHOUT_NODE}
    return reasons


def shows_pending(events: Sequence[EventRow], *, has_node: bool = False) -> bool:
    """Return whether the events are those of a pod that cannot start.

    `has_node` says that the pod is known to have a node, even if its events do not show that.
    """
    reasons = _blocking_reasons(events, has_node=has_node)
    return not reasons.isdisjoint((*REASONS_WITHOUT_NODE, *_REASONS_ON_NODE))


def waiting_reason(events: Sequence[EventRow]) -> str:
    """Return why a container waits, such as "ImagePullBackOff"; empty if no event shows it."""
    if not shows_pending(events):
        return ""
    patterns: Sequence[tuple[str, str]] = _WAITING_MESSAGES
    for row in reversed(oldest_first(events)):
        for pattern, reason in patterns:
            if match := re.match(pattern, row.message):
                return match.expand(reason)
        # Errors on the image from before a successful pull are over. An error in the configuration
        # still counts, because the kubelet runs into it again after each pull.
        if row.reason == "Pulled":
            patterns = _WAITING_MESSAGES[-1:]
    return ""


def draft_of_events(key: Key, events: Sequence[EventRow]) -> Draft | None:
    """Return a draft of the pod, claim or workload that the events show to be stuck; else None.

    The draft has little more than the name, and marks the other fields as unknown.
    """
    value = {"metadata": {"name": key.name, "namespace": key.namespace}}
    pending = {"status": {"phase": "Pending"}}
    newest = oldest_first(events)[-1]
    # Karpenter also nominates a node for a running pod that it means to move. So a list of events
    # does not show that such a pod waits, but a user who pastes only that message does.
    is_lone_nomination = key.name == unknown.UNNAMED and newest.reason == NOMINATED
    if key.kind == "Pod" and (_blocking_reasons(events) or is_lone_nomination):
        return Draft(key.kind, value, {*unknown.WHOLE_POD, unknown.NODE_NAME, unknown.PHASE})
    if key.kind == CLAIM and newest.reason in _REASONS_WHILE_UNBOUND:
        return Draft(key.kind, value | pending, {*_UNKNOWN_CLAIM_FIELDS})
    if key.kind in _KIND_BY_CONTROLLER.values() and newest.reason == FAILED_CREATE:
        return Draft(key.kind, value, {unknown.REPLICAS, unknown.TEMPLATE})
    return None
