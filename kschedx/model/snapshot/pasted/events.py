"""Events in the layouts of `kubectl describe`, `kubectl get events` and `kubectl events`."""

import re
from collections import defaultdict
from typing import Final, NamedTuple

from kschedx.model.snapshot.pasted.sections import AGE, seconds

FAILED_SCHEDULING: Final = "FailedScheduling"
_SEEN: Final = (
    rf"(?P<age>{AGE})(?: ago)?(?: +\(x(?P<count>\d{{1,9}})(?: over (?P<first>{AGE}))?\))?"
)
_WHAT: Final = r"(?P<type>Normal|Warning) +(?P<reason>\w+)"
_FROM: Final = r"(?P<source>[\w./-]+(?:, [\w.-]+)?)"
_PROGRAM: Final = (
    r"(?:kubelet|karpenter|volcano|[\w.-]*(?:scheduler|controller|autoscaler))(?:, [\w.-]+)?"
)
_ANY_FROM: Final = rf"(?P<source>[a-z][\w./-]*(?:, [\w.-]+)?(?=  )|{_PROGRAM}(?!\S))"
"""Pattern of the column From, which may be empty, or have lost the spaces after it."""
_DOTS: Final = r"(?:\.{3,}|…|\[\.\.\.\])"
_SPACE: Final = r"(?:(?P<namespace>[a-z0-9-]+) +)?"
_OBJECT: Final = r"(?P<kind>[\w.]+)/(?P<name>\S+)"
_PART: Final = r"(?:spec\.\S+ +)?"
_SPAN: Final = rf"(?P<first>{AGE}) +(?P<age>{AGE}) +(?P<count>\d{{1,9}})"
_ROWS: Final = tuple(
    re.compile(rf" *+{pattern}(?: +(?P<message>(?s:.*)))?")
    for pattern in (
        rf"{_SPACE}{_SEEN} +{_WHAT} +{_OBJECT}",  # get events, and events
        rf"{_SPAN} +\{{?{_FROM}[^{{}}]{{0,80}}?\}}? +{_PART}{_WHAT}",  # describe before 1.8
        # get events before 1.13
        rf"{_SPACE}(?P<age>{AGE}) +(?P<first>{AGE}) +(?P<count>\d{{1,9}}) +(?P<name>\S+?)"
        rf"(?:\.[0-9a-f]{{16}})? +(?P<kind>[A-Z]\w+) +{_PART}{_WHAT} +{_FROM}",
        # describe, and rows that have lost columns. Prose starts with "Warning" too.
        rf"(?:(?P<seen>{AGE}) +)?"
        rf"(?:(?P<type>Normal|Warning):? +|(?<=    )(?=\w+ +{AGE} ))"
        rf"(?P<reason>[A-Z][a-z]+(?:[A-Z]\w*|(?=  | +{AGE} ))|[A-Z]\w+(?=  )):?(?: +{_DOTS})*"
        rf"(?: +(?P<kind>[A-Za-z]+)/(?P<name>[a-z0-9][\w.-]*))?(?: +{_SEEN})?(?: +{_DOTS})*"
        rf"(?: +{_ANY_FROM})?",
    )
)
_WIDE: Final = re.compile(rf"{_PART}{_FROM}  ++(?P<message>.*\S)  +{AGE} +\d+ +\S+")
"""Pattern of the columns that `kubectl get events -o wide` has after the object."""
HEADING: Final = re.compile(
    r"(?i) *+(?:namespace +)?(?:type +reason|(?:last|first) ?seen) .*|[- ]+"
)
MESSAGE: Final = re.compile(
    r"0/\d{1,9} nodes are available:|no nodes available to schedule pods"
    r"|pod has unbound (?:immediate )?PersistentVolumeClaims"
)
"""Pattern of the start of a scheduler's message."""
_LONE_MESSAGES: Final = {
    "FailedCreate": r"(?:Error creating: pods \"|create Pod \S+ in StatefulSet \S+ failed)",
    "FailedCreatePodSandBox": r"Failed (?:to )?create pod sandbox: ",
    "FailedMount": r"MountVolume\.\w+ failed for volume|Unable to (?:attach or )?mount volumes",
    "FailedAttachVolume": r"AttachVolume\.Attach failed for volume|Multi-Attach error for volume",
    "Failed": r"Failed to pull image \"",
    "ProvisioningFailed": r"[Ff]ailed to provision volume with StorageClass",
}
"""The patterns of the starts of other messages, by the reasons of their events."""
_ANY_MESSAGE: Final = re.compile(
    "|".join(
        f"(?P<{reason}>{start})"
        for reason, start in {FAILED_SCHEDULING: MESSAGE.pattern, **_LONE_MESSAGES}.items()
    )
)
_SENTENCE: Final = r"(?:[^.\"`\\]|\\?\"[\w./-]{1,300}\\?\"|\.(?=[\w/]))*+\.{0,2}"
_WHOLE_MESSAGE: Final = re.compile(
    rf"{_SENTENCE}(?:,? (?=preemption: |no new claims to deallocate"
    rf"|still not schedulable){_SENTENCE})?"
)


class EventRow(NamedTuple):
    """One event. The fields that a layout lacks are empty."""

    type: str
    reason: str
    message: str
    age: int | None = None
    first_age: int | None = None
    times: int = 1
    source: str = ""
    kind: str = ""
    namespace: str = ""
    name: str = ""
    node: str = ""
    """The node of the kubelet that has reported it."""


def read_event(line: str) -> EventRow | None:
    """Read a row in any layout; None if the line is none."""
    match = next(filter(None, (pattern.fullmatch(line) for pattern in _ROWS)), None)
    if match is None:
        return None
    found = defaultdict(str, match.groupdict(""))
    if found["kind"] and line[-17:-16] == "." and (wide := _WIDE.fullmatch(found["message"])):
        found |= wide.groupdict()
    (source, _, node), message = found["source"].partition(", "), found["message"]
    message = re.sub(r"^spec\.\w+\{[^{}]*\}: ", "", message)  # kubectl 1.35 names the container
    if found["reason"] == FAILED_SCHEDULING:
        message = re.sub(rf"(?:^|(?<= )){_DOTS}[ ,]*", "", message).strip()
        if start := re.match(r"(?:\S+ +)?(?=0/\d+ nodes are available)", message):
            message = scheduler_message(message[start.end() :])
    age = found["age"] or found["seen"]
    return EventRow(
        found["type"],
        found["reason"],
        message,
        seconds(age),
        seconds(found["first"] or age),
        int(found["count"] or 1),
        source,
        found["kind"],
        found["namespace"],
        found["name"],
        node if source == "kubelet" else "",
    )


def find_message(line: str) -> tuple[str, int] | None:
    """Return the reason and the place of a known message that a line has without its row."""
    match = _ANY_MESSAGE.search(line)
    return (match.lastgroup or "", match.start()) if match else None


def logged_pod(line: str) -> tuple[str, str] | None:
    """Return the namespace and the name of the pod that a line of the scheduler's log is about."""
    match = re.search(r'(?:\bpod="|Unable to schedule )([a-z0-9-]{1,63})/([a-z0-9.-]{1,253})', line)
    return (match[1], match[2]) if match else None


def scheduler_message(text: str) -> str:
    """Return the message that starts the text, without the quotation mark or prose after it."""
    if not text.startswith("0/"):
        return "".join(MESSAGE.findall(text)[:1])
    match = _WHOLE_MESSAGE.match(" ".join(re.sub(rf" {_DOTS},?", " ", text).split()))
    return match[0].replace('\\"', '"').strip(" ,") if match else ""
