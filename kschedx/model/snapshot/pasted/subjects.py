"""What events alone show of their object: its kind, its name and its state."""

import re
from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.model.snapshot.pasted.described import Draft, Key
from kschedx.model.snapshot.pasted.events import FAILED_SCHEDULING, EventRow
from kschedx.model.snapshot.pasted.layouts import CLAIM

_WITHOUT_NODE: Final = (FAILED_SCHEDULING, "NotTriggerScaleUp", "TriggeredScaleUp")
_ON_NODE: Final = (
    *("Pulling", "Pulled", "BackOff", "Failed", "InspectFailed", "ErrImageNeverPull"),
    *(*VOLUME_EVENTS, *SANDBOX_EVENTS),
)
_WHILE_RUNNING: Final = ("Unhealthy", "BackOff", "NodeNotReady", "Evicted", "FailedKillPod")
_UNBOUND: Final = (
    *("ProvisioningFailed", "FailedBinding", "ExternalProvisioning", "Provisioning"),
    *("WaitForFirstConsumer", "WaitForPodScheduled", "VolumeMismatch"),
)
_REASONS: Final = {
    "Pod": (*_WITHOUT_NODE, "Scheduled", "TaintManagerEviction", *_ON_NODE),
    CLAIM: (*_UNBOUND, "ProvisioningSucceeded"),
    "Node": ("Rebooted", "RegisteredNode", "NodeReady", "NodeHasSufficientMemory"),
    "Deployment": ("ScalingReplicaSet",),
}
_KINDS: Final = {reason: kind for kind, reasons in _REASONS.items() for reason in reasons}
_CREATORS: Final = {
    f"{kind.lower()}-controller": kind
    for kind in ("ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob")
}
_NAME = r"(?P<name>[a-z0-9][a-z0-9.-]{0,252})"
_SPACE = r"(?P<namespace>[a-z0-9-]{1,63})"
_REFUSED: Final = (
    rf'pods "{_NAME}-\w{{0,5}}" is forbidden(?:: error looking up service account {_SPACE}/)?'
)
_NAMED: Final = {
    "Pod": (
        rf"Successfully assigned (?:{_SPACE}/)?{_NAME} to ",
        rf'\bpod[ =]"?{_NAME}_{_SPACE}["(]',
        rf'\bpod "{_SPACE}"/"{_NAME}"',
        rf"(?:Cancelling deletion of|Marking for deletion) Pod {_SPACE}/{_NAME}",
        rf'network for pod "{_NAME}"',
    ),
    CLAIM: (rf'for claim "{_SPACE}/{_NAME}"',),
    "Node": (rf"^Node {_NAME} (?:has been|status is|event:)",),
    "StatefulSet": (rf"in StatefulSet {_NAME} ",),
    **dict.fromkeys(("ReplicaSet", "DaemonSet", "Job"), (_REFUSED,)),
}
"""The patterns of the messages that name their own object."""
_WAITING: Final = (
    (rf"Error: ({'|'.join(IMAGE_ERRORS)})$", r"\1"),
    ("Back-off pulling image", "ImagePullBackOff"),
    ("Failed to pull image", "ErrImagePull"),
    (
        r"Error: (?:(?:secret|configmap) \S+ not found|couldn't find key)",
        "CreateContainerConfigError",
    ),
)
"""The messages with which the kubelet lets a container wait, each with the reason that it sets."""
_WHOLE_CLAIM: Final = (
    unknown.CLAIM_CLASS,
    unknown.CLAIM_REQUEST,
    unknown.VOLUME_MODE,
    "metadata.annotations",
)


def kind_of_event(row: EventRow) -> str:
    """Return the only kind that gets such an event; empty if there are several."""
    if row.reason not in (FAILED_CREATE, "SuccessfulCreate"):
        return "" if row.source == "ephemeral_volume" else _KINDS.get(row.reason, "")
    if "in StatefulSet" in row.message:
        return "StatefulSet"
    has_hash = re.search(r'pods "\S+-[bcdf4-9]{8,10}-\w{0,5}"', row.message)
    return _CREATORS.get(row.source, "ReplicaSet" if has_hash and not row.source else "")


def kind_of_events(events: Iterable[EventRow]) -> str:
    """Return the kind of the object of the first event that shows it; else an empty text."""
    return next(filter(None, map(kind_of_event, events)), "")


def named_in(kind: str, events: Sequence[EventRow]) -> Key | None:
    """Return the object of a kind that the messages name, perhaps without its namespace."""
    found = (
        re.search(pattern, row.message) for pattern in _NAMED.get(kind, ()) for row in events[:100]
    )
    groups = (match.groupdict("") for match in found if match)
    keys = [Key(kind, names.get("namespace", ""), names["name"]) for names in groups]
    placed = [key for key in keys if key.namespace and key.name == keys[0].name]
    return next(iter(placed or keys), None)


def oldest_first(events: Iterable[EventRow]) -> list[EventRow]:
    """Sort events by their age. Those without one come first."""
    return sorted(events, key=lambda row: -(10**10 if row.age is None else row.age))


def node_of(events: Iterable[EventRow]) -> str:
    """Return the node that the events show a pod on; empty if the scheduler had the last word."""
    node = ""
    placed = None
    for row in oldest_first(events):
        if row.reason == "Scheduled":
            node = "".join(re.findall(r" to (\S+)", row.message)[-1:]) or unknown.SOME_NODE
            placed = row.age
        elif row.reason == FAILED_SCHEDULING:  # only a series that began later is about a namesake
            is_later = row.first_age is not None and (placed is None or row.first_age < placed)
            node = "" if is_later else node
        elif row.source == "kubelet" or row.reason in _ON_NODE:
            node = row.node or node or unknown.SOME_NODE
    return node


def _faults(events: Sequence[EventRow]) -> set[str]:
    """Return the reasons that may keep a pod from starting; none if it has started."""
    if any(row.reason in ("Started", "Killing") for row in events):
        return set()
    faults = {row.reason for row in events if row.type == "Warning"} - {*_WHILE_RUNNING}
    faults |= {row.reason for row in events if row.message.startswith("Back-off pulling")}
    faults |= {row.reason for row in events if row.reason in _WITHOUT_NODE}
    return faults - {*_WITHOUT_NODE} if node_of(events) else faults


def shows_pending(events: Sequence[EventRow]) -> bool:
    """Return whether the events are those of a pod that cannot start."""
    return not _faults(events).isdisjoint((*_WITHOUT_NODE, *_ON_NODE))


def waiting_reason(events: Sequence[EventRow]) -> str:
    """Return why a container waits according to the last event that shows it; else nothing."""
    patterns: Sequence[tuple[str, str]] = _WAITING
    for row in reversed(oldest_first(events)) if shows_pending(events) else ():
        for pattern, reason in patterns:
            if match := re.match(pattern, row.message):
                return match.expand(reason)
        if row.reason == "Pulled":  # a configuration is read after each pull, so its error stays
            patterns = _WAITING[-1:]
    return ""


def draft_of_events(key: Key, events: Sequence[EventRow]) -> Draft | None:
    """Return the pod, claim or workload that the events show to be stuck; None if they do not."""
    value = {"metadata": {"name": key.name, "namespace": key.namespace}}
    pending = {"status": {"phase": "Pending"}}
    last = oldest_first(events)[-1]
    if key.kind == "Pod" and _faults(events):
        return Draft(key.kind, value, {*unknown.WHOLE_POD, unknown.NODE_NAME, unknown.PHASE})
    if key.kind == CLAIM and last.reason in _UNBOUND:
        return Draft(key.kind, value | pending, {*_WHOLE_CLAIM})
    if key.kind in _CREATORS.values() and last.reason == FAILED_CREATE:
        return Draft(key.kind, value, {unknown.REPLICAS, unknown.TEMPLATE})
    return None
