"""The tables of `kubectl get` for pods, nodes, claims, volumes and storage classes.

Upstream: pkg/printers/internalversion/printers.go.
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, IN_PROGRESS, OUT_OF, REJECTIONS
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.pasted.described import Draft
from kschedx.model.snapshot.pasted.layouts import CLAIM
from kschedx.model.snapshot.pasted.sections import NOTHING, Raw, pairs, set_field, template

_NAMESPACE: Final = "(?:{metadata.namespace:name} +)?"
_NAME: Final = "(?:[a-z0-9.]+/)?{metadata.name:name} +"
_AGE: Final = "{metadata.creationTimestamp:age}"
_MORE: Final = "(?: {more:text})?"
_WAITING: Final = (
    *IN_PROGRESS,
    *IMAGE_ERRORS,
    *("CreateContainerConfigError", "CreateContainerError", "RunContainerError"),
)
"""The reasons for which a container waits before it has run."""
_FAILED: Final = (*REJECTIONS, "Evicted", "DeadlineExceeded", "Shutdown", "Terminated")
_ENDED: Final = re.compile(r"Error|OOMKilled|(?:ExitCode|Signal):\d+|Container\w+|StartError")
"""Pattern of the reasons for which a container has ended. It may be started again."""
_WIDE: Final = re.compile(r"(?:<none>|[\da-f]*[.:][\da-f.:]+) \S+")
"""Pattern of the columns IP and NODE."""


def _phase(state: str, *, has_restarted: bool, containers: int) -> tuple[str, bool]:
    """Return the phase that the column STATUS stands for, and whether it may be another one."""
    if state in ("Pending", "SchedulingGated", "Running", "Succeeded", "Failed"):
        return state.replace("SchedulingGated", "Pending"), False
    if state.startswith("Init:"):
        return "Pending", bool(_ENDED.fullmatch(state.removeprefix("Init:"))) and not has_restarted
    if state in _WAITING:  # a container that has run counts as running
        is_running = has_restarted and containers == 1 and state != "PodInitializing"
        return "Running" if is_running else "Pending", False
    if state in _FAILED or state.startswith(OUT_OF):
        return "Failed", False
    if state == "Completed" and not has_restarted:
        return "Succeeded", False
    return "Running", state not in ("CrashLoopBackOff", "NotReady")


def _pod(draft: Draft, state: str, more: list[str]) -> None:
    value = draft.value
    reason = state.removeprefix("Init:")
    phase, is_open = _phase(state, has_restarted=value["restarts"] > 0, containers=value["all"])
    set_field(value, unknown.PHASE, phase)
    if is_open:
        draft.unknown.add(unknown.PHASE)
    has_node = state not in ("Pending", "SchedulingGated")
    if _WIDE.match(" ".join(more)):
        set_field(value, unknown.NODE_NAME, "" if more[1] in NOTHING else more[1])
        nominated = "".join(more[2:3])
        set_field(
            value, unknown.NOMINATED, nominated if re.fullmatch(r"[\w.-]+", nominated) else None
        )
        draft.unknown.remove(unknown.NODE_NAME)
    elif has_node:
        set_field(value, unknown.NODE_NAME, unknown.SOME_NODE)
    if state == "SchedulingGated":
        set_field(
            value,
            unknown.CONDITIONS,
            [{"type": "PodScheduled", "status": "False", "reason": state}],
        )
    elif phase == "Failed" and state != phase:
        set_field(value, "status.reason", state)
    elif phase == "Pending" and has_node and not re.fullmatch(r"\d+/\d+", reason):
        path = unknown.STATUSES if reason == state else "status.initContainerStatuses"
        set_field(
            value, path, [{"name": unknown.NO_NAME, "state": {"waiting": {"reason": reason}}}]
        )
    elif phase == "Running":
        _set_ready(value, is_ready=value["ready"] == value["all"])


def _node(draft: Draft, state: str, more: list[str]) -> None:
    set_field(draft.value, "spec.unschedulable", "SchedulingDisabled" in state)
    _set_ready(draft.value, is_ready="Ready" in state.split(","))


def _set_ready(value: Raw, *, is_ready: bool) -> None:
    set_field(value, unknown.CONDITIONS, [{"type": "Ready", "status": str(is_ready)}])


def _storage(draft: Draft, state: str, more: list[str]) -> None:
    if state != "Terminating":
        set_field(draft.value, unknown.PHASE, state)
    if state == "Bound":
        set_field(draft.value, "metadata.annotations", {"pv.kubernetes.io/bind-completed": "yes"})


def _class(draft: Draft, state: str, more: list[str]) -> None:
    marks = {"storageclass.kubernetes.io/is-default-class": "true"} if state else None
    set_field(draft.value, "metadata.annotations", marks)
    draft.unknown.update({"volumeBindingMode"} - draft.value.keys())


class Table(NamedTuple):
    """The table of one kind. Columns may be empty or moved, so a pattern finds the cells."""

    kind: str
    heading: str
    """The pattern of the start of the heading, after the column NAME."""
    cells: Callable[[str], Raw]
    fill: Callable[[Draft, str, list[str]], None]
    """The function that adds what follows from the state, and from the columns after the age."""
    hidden: tuple[str, ...]

    def read(self, heading: str, line: str) -> Draft | None:
        """Read one row; None if the line is none. The heading is empty if it was left out."""
        try:
            draft = Draft(self.kind, self.cells(line), {*self.hidden, unknown.LABELS})
            state = draft.value.get("state", "")
            more = draft.value.get("more", "").split()
            if heading.endswith("LABELS") and more:
                set_field(draft.value, unknown.LABELS, pairs(more[-1]))
                draft.unknown.remove(unknown.LABELS)
        except ValueError:
            return None
        set_field(draft.value, "metadata.deletionTimestamp", 0 if state == "Terminating" else None)
        self.fill(draft, state, more)
        fits = not heading or bool(draft.key.namespace) == ("NAMESPACE" in heading)
        return draft if fits else None


def _cells(pattern: str, end: str = "", start: str = _NAMESPACE) -> Callable[[str], Raw]:
    return template(f" *{start}{_NAME}{pattern}{_AGE}{end}{_MORE}")


_POD: Final = (
    r"{ready:number}/{all:number} +(?=[A-Z]){state:word} +{restarts:number}(?: \(\S+ ago\))? +"
)
_NODE: Final = r"(?=Ready|NotReady|Unknown){state:word} +\S+ +"
_VERSION: Final = r"(?: +(?=v\d){status.nodeInfo.kubeletVersion:word})?"
_CLASS: Final = r"(?:{spec.storageClassName:name} +)?"
_ATTRIBUTES: Final = r"(?:<unset>|[a-z0-9][\w.-]*) +"
_CLAIM: Final = (
    r"(?=Pending|Bound|Lost|Terminating){state} +(?:{spec.volumeName:word} +(?=\d)"
    r"{status.capacity.storage:amount} +(?:{spec.accessModes:modes} +)?)?" + _CLASS
)
_VOLUME: Final = (
    r"(?=\d){spec.capacity.storage:amount} +{spec.accessModes:modes} +"
    r"{spec.persistentVolumeReclaimPolicy} +(?=[A-Z]){state} +"
    r"(?:{spec.claimRef.namespace:name}/{spec.claimRef.name:name} +)?" + _CLASS
)
_REASON: Final = r"(?:[A-Z]\w+ +)?"
_PROVISIONER: Final = (
    r"(?:\({state}\) +)?{provisioner} +(?:{reclaimPolicy} +{volumeBindingMode} +(?:true|false) +)?"
)
_OF_CLAIM: Final = (
    unknown.CLAIM_REQUEST,
    unknown.CLAIM_MODES,
    unknown.VOLUME_MODE,
    "metadata.annotations",
)
_OF_VOLUME: Final = (unknown.VOLUME_NODES, unknown.VOLUME_MODE)
_PV: Final = "PersistentVolume"
TABLES: Final = (
    Table(
        "Pod",
        "READY STATUS RESTARTS AGE",
        _cells(_POD),
        _pod,
        (*unknown.WHOLE_POD, unknown.NODE_NAME),
    ),
    Table(
        "Node",
        "STATUS ROLES AGE VERSION",
        _cells(_NODE, _VERSION, start=""),
        _node,
        (unknown.TAINTS, unknown.ALLOCATABLE, unknown.NODE_PODS),
    ),
    Table(CLAIM, "STATUS VOLUME .*ATTRIBUTES", _cells(_CLAIM + _ATTRIBUTES), _storage, _OF_CLAIM),
    Table(CLAIM, "STATUS VOLUME CAPACITY", _cells(_CLAIM), _storage, _OF_CLAIM),
    Table(
        _PV,
        "CAPACITY ACCESS .*ATTRIBUTES",
        _cells(_VOLUME + _ATTRIBUTES + _REASON),
        _storage,
        _OF_VOLUME,
    ),
    Table(_PV, "CAPACITY ACCESS", _cells(_VOLUME + _REASON), _storage, _OF_VOLUME),
    Table(
        "StorageClass",
        "PROVISIONER",
        _cells(_PROVISIONER, start=""),
        _class,
        ("allowedTopologies",),
    ),
)
_LONE_ROW: Final = re.compile(r" \d+/\d+ +[A-Z]| (?:Not)?Ready[ ,]")


def table_of(line: str) -> Table | None:
    """Return the table that has this line as its heading."""
    heading = " ".join(line.split()).removeprefix("NAMESPACE ") if "NAME" in line else ""
    return next((table for table in TABLES if re.match(f"NAME {table.heading}", heading)), None)


def read_lone_row(line: str) -> Draft | None:
    """Read the row of a pod or a node without its heading, as grep leaves it; else None."""
    tables = TABLES[:2] if _LONE_ROW.search(line) else ()
    return next(filter(None, (table.read("", line) for table in tables)), None)
