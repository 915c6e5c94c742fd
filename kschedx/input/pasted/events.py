"""Reads pasted events, in the layouts of `kubectl describe`, `get events` and `events`.

A typical row is "Warning  FailedScheduling  5s  default-scheduler  0/3 nodes are available: ...".
The columns differ between commands and versions of kubectl, and users delete some of them. A
well-known message is also recognized without any row, as when prose or a log quotes it.
"""

import re
from collections import defaultdict
from typing import Final, NamedTuple

from kschedx.input.pasted.sections import AGE, parse_age
from kschedx.model.ecosystem.event_phrases import NOMINATED

FAILED_SCHEDULING: Final = "FailedScheduling"
_CLUSTER_AUTOSCALER: Final = "cluster-autoscaler"
_KARPENTER: Final = "karpenter"

# The patterns of single columns, from which those of whole rows are built.
_LAST_SEEN: Final = (
    rf"(?P<age>{AGE})(?: ago)?(?: +\(x(?P<count>\d{{1,9}})(?: over (?P<first>{AGE}))?\))?"
)
"""Pattern of the column Age or Last Seen, such as "5s (x9 over 40m)"."""
_TYPE_AND_REASON: Final = r"(?P<type>Normal|Warning) +(?P<reason>\w+)"
_FROM: Final = r"(?P<source>[\w./-]+(?:, [\w.-]+)?)"
_PROGRAM: Final = (
    r"(?:kubelet|karpenter|volcano|[\w.-]*(?:scheduler|controller|autoscaler))(?:, [\w.-]+)?"
)
"""Pattern of the well-known reporters of events, such as "kubelet, node-1"."""
_OPTIONAL_FROM: Final = rf"(?P<source>[a-z][\w./-]*(?:, [\w.-]+)?(?=  )|{_PROGRAM}(?!\S))"
"""Pattern of the column From, which may be empty, or have lost the spaces after it."""
_DOTS: Final = r"(?:\.{3,}|…|\[\.\.\.\])"
_NAMESPACE: Final = r"(?:(?P<namespace>[a-z0-9-]+) +)?"
_OBJECT: Final = r"(?P<kind>[\w.]+)/(?P<name>\S+)"
_SUBOBJECT: Final = r"(?:spec\.\S+ +)?"
"""Pattern of the column Subobject, such as "spec.containers{web}"."""
_AGES_AND_COUNT: Final = rf"(?P<first>{AGE}) +(?P<age>{AGE}) +(?P<count>\d{{1,9}})"
_ROW_PATTERNS: Final = tuple(
    re.compile(rf" *+{pattern}(?: +(?P<message>(?s:.*)))?")
    for pattern in (
        rf"{_NAMESPACE}{_LAST_SEEN} +{_TYPE_AND_REASON} +{_OBJECT}",  # get events, and events
        # describe before 1.8
        rf"{_AGES_AND_COUNT} +\{{?{_FROM}[^{{}}]{{0,80}}?\}}? +{_SUBOBJECT}{_TYPE_AND_REASON}",
        # get events before 1.13
        rf"{_NAMESPACE}(?P<age>{AGE}) +(?P<first>{AGE}) +(?P<count>\d{{1,9}}) +(?P<name>\S+?)"
        rf"(?:\.[0-9a-f]{{16}})? +(?P<kind>[A-Z]\w+) +{_SUBOBJECT}{_TYPE_AND_REASON} +{_FROM}",
        # describe, and rows that have lost columns. Prose starts with "Warning" too.
        rf"(?:(?P<seen>{AGE}) +)?"
        rf"(?:(?P<type>Normal|Warning):? +|(?<=    )(?=\w+ +{AGE} ))"
        rf"(?P<reason>[A-Z][a-z]+(?:[A-Z]\w*|(?=  | +{AGE} ))|[A-Z]\w+(?=  )):?(?: +{_DOTS})*"
        rf"(?: +(?P<kind>[A-Za-z]+)/(?P<name>[a-z0-9][\w.-]*))?(?: +{_LAST_SEEN})?(?: +{_DOTS})*"
        rf"(?: +{_OPTIONAL_FROM})?",
    )
)
"""The patterns of a whole row, in the order in which they are tried."""
_WIDE_COLUMNS: Final = re.compile(rf"{_SUBOBJECT}{_FROM}  ++(?P<message>.*\S)  +{AGE} +\d+ +\S+")
"""Pattern of the columns that `kubectl get events -o wide` has after the object."""
HEADING: Final = re.compile(
    r"(?i) *+(?:namespace +)?(?:type +reason|(?:last|first) ?seen) .*|[- ]+"
)
"""Pattern of the heading of a table of events, or of the dashes below it."""
SCHEDULER_MESSAGE_START: Final = re.compile(
    r"0/\d{1,9} nodes are available:|no nodes available to schedule pods"
    r"|pod has unbound (?:immediate )?PersistentVolumeClaims"
)
"""Pattern of the start of a scheduler's message."""
_OTHER_MESSAGES: Final = frozendict() | {
    "FailedCreate": r"(?:Error creating: pods \"|create Pod \S+ in StatefulSet \S+ failed)",
    "FailedCreatePodSandBox": r"Failed (?:to )?create pod sandbox: ",
    "FailedMount": r"MountVolume\.\w+ failed for volume|Unable to (?:attach or )?mount volumes",
    "FailedAttachVolume": r"AttachVolume\.Attach failed for volume|Multi-Attach error for volume",
    "Failed": r"Failed to pull image \"",
    "ProvisioningFailed": r"[Ff]ailed to provision volume with StorageClass",
}
"""Patterns of the starts of other well-known messages, by the reason of their events."""
_AUTOSCALER_MESSAGES: Final = frozendict() | {
    r"[Pp]od didn['\u2019]t trigger scale-up": ("Normal", "NotTriggerScaleUp", _CLUSTER_AUTOSCALER),
    r"[Pp]od triggered scale-up": ("Normal", "TriggeredScaleUp", _CLUSTER_AUTOSCALER),
    r"Node scale up in zones? .{1,200} failed": ("Warning", "FailedScaleUp", _CLUSTER_AUTOSCALER),
    r"Pod should schedule on": ("Normal", NOMINATED, _KARPENTER),
    (
        r"Failed to schedule pod, (?!0/)|incompatible with (?:nodepool|provisioner) \\?\""
        r"|all available instance types exceed limits|unsatisfiable topology constraint for "
        r"|no instance type (?:satisfied resources|has enough resources|met the scheduling)"
    ): ("Warning", FAILED_SCHEDULING, _KARPENTER),
}
"""Patterns of the starts of autoscalers' messages, each with its event's (type, reason, source)."""
_EVENT_BY_MESSAGE: Final = frozendict() | {
    SCHEDULER_MESSAGE_START.pattern: ("Warning", FAILED_SCHEDULING, ""),
    **{start: ("Warning", reason, "") for reason, start in _OTHER_MESSAGES.items()},
    **_AUTOSCALER_MESSAGES,
}
_ANY_MESSAGE: Final = re.compile("|".join(f"({start})" for start in _EVENT_BY_MESSAGE))
"""Pattern of the start of any well-known message, with one group for each of them."""
_SENTENCE: Final = r"(?:[^.\"`\\]|\\?\"[\w./-]{1,300}\\?\"|\.(?=[\w/]))*+\.{0,2}"
"""Pattern of one sentence. Quoted names, and dots inside a word, do not end it."""
_WHOLE_MESSAGE: Final = re.compile(
    rf"{_SENTENCE}(?:,? (?=preemption: |no new claims to deallocate"
    rf"|still not schedulable){_SENTENCE})?"
)
"""Pattern of a scheduler's message: one sentence, and perhaps another, as on preemption."""


class EventRow(NamedTuple):
    """One pasted event. The fields for which the row has no column are empty."""

    type: str
    reason: str
    message: str
    age: int | None = None
    """Seconds since the event was last seen."""
    first_age: int | None = None
    """Seconds since the event was first seen."""
    times: int = 1
    """How often the event has occurred."""
    source: str = ""
    kind: str = ""
    """The kind of the object that the event is about. `namespace` and `name` are that object's."""
    namespace: str = ""
    name: str = ""
    node: str = ""
    """The node whose kubelet has reported the event."""


def read_event(line: str) -> EventRow | None:
    """Read the row of an event in any layout; None if the line is no such row."""
    match = next(filter(None, (pattern.fullmatch(line) for pattern in _ROW_PATTERNS)), None)
    if match is None:
        return None
    cells = defaultdict(str, match.groupdict(""))
    # With -o wide, a row ends in the Event's own name, which ends in a dot and 16 hex digits.
    may_be_wide = cells["kind"] and line[-17:-16] == "."
    if may_be_wide and (wide := _WIDE_COLUMNS.fullmatch(cells["message"])):
        cells |= wide.groupdict()
    source, _, node = cells["source"].partition(", ")
    # kubectl 1.35 puts the container before the message.
    message = re.sub(r"^spec\.\w+\{[^{}]*\}: ", "", cells["message"])
    if cells["reason"] == FAILED_SCHEDULING:
        # Remove the dots with which the user has shortened the row, and a leftover column.
        message = re.sub(rf"(?:^|(?<= )){_DOTS}[ ,]*", "", message).strip()
        if leftover := re.match(r"(?:\S+ +)?(?=0/\d+ nodes are available)", message):
            message = scheduler_message(message[leftover.end() :])
    age = cells["age"] or cells["seen"]
    return EventRow(
        type=cells["type"],
        reason=cells["reason"],
        message=message,
        age=parse_age(age),
        first_age=parse_age(cells["first"] or age),
        times=int(cells["count"] or 1),
        source=source,
        kind=cells["kind"],
        namespace=cells["namespace"],
        name=cells["name"],
        node=node if source == "kubelet" else "",
    )


def find_message(line: str) -> EventRow | None:
    """Find a well-known message anywhere in a line; None if there is none.

    Return the event that has such a message. Its `message` is the rest of the line. Its `source` is
    set only for an autoscaler.
    """
    match = _ANY_MESSAGE.search(line)
    if match is None or match.lastindex is None:
        return None
    event_type, reason, source = list(_EVENT_BY_MESSAGE.values())[match.lastindex - 1]
    return EventRow(event_type, reason, line[match.start() :], source=source)


def autoscaler_of_message(message: str) -> str:
    """Return the autoscaler that writes such a message, as an event's source; empty if none."""
    for start, (_, _, source) in _AUTOSCALER_MESSAGES.items():
        if re.match(start, message):
            return source
    return ""


def starts_own_message(line: str) -> bool:
    """Return whether a line begins with an autoscaler's message, and is no wrapped part of one."""
    text = line.lstrip()
    # Karpenter's reasons are recognized alone too, but also follow one another in one message.
    is_whole = text.startswith(("pod ", "Pod ", "Node ", "Failed "))
    return is_whole and bool(autoscaler_of_message(text))


def autoscaler_message(text: str, before: str) -> str:
    """Return the autoscaler's message that starts the text, without the prose after a quotation.

    `before` is the part of the line that precedes the text.
    """
    if before.endswith(('"', "'", "`")):
        # The message has quotation marks too, but those are followed by a comma or a bracket.
        text = re.split(rf"(?<![ =:,{{\\]){before[-1]}(?:[.?!]?(?: |$))", text, maxsplit=1)[0]
    return text.replace("\N{RIGHT SINGLE QUOTATION MARK}", "'")


def logged_pod(line: str) -> tuple[str, str] | None:
    """Return (namespace, name) of the pod in a line of the scheduler's log; None if none."""
    match = re.search(r'(?:\bpod="|Unable to schedule )([a-z0-9-]{1,63})/([a-z0-9.-]{1,253})', line)
    return (match[1], match[2]) if match else None


def scheduler_message(text: str) -> str:
    """Return the scheduler's message that starts the text, without quotes or prose after it."""
    if not text.startswith("0/"):  # the other messages are fixed phrases
        phrase = SCHEDULER_MESSAGE_START.search(text)
        return phrase[0] if phrase else ""
    without_dots = re.sub(rf" {_DOTS},?", " ", text)
    match = _WHOLE_MESSAGE.match(" ".join(without_dots.split()))
    # In a log or in JSON, the quotation marks inside the message are escaped.
    return match[0].replace('\\"', '"').strip(" ,") if match else ""
