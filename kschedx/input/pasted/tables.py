"""Reads the pasted tables of `kubectl get` for pods, nodes, claims, volumes and storage classes.

Each row, such as "web-1  0/1  Pending  0  5m", becomes a `Draft`: the few fields that the row
shows, and the paths of those that stay unknown. Rows are matched with the patterns of
`sections.template`, in which "{path:notation}" reads one cell into a field. Two such fields are
only for this module: "state" is the column STATUS, and "more" has the columns after the age.

Upstream: pkg/printers/internalversion/printers.go.
"""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from kschedx.input.pasted.described import Draft
from kschedx.input.pasted.layouts import CLAIM
from kschedx.input.pasted.sections import (
    EMPTY_VALUES,
    JsonFields,
    parse_labels,
    set_field,
    template,
)
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, IN_PROGRESS, OUT_OF, REJECTIONS
from kschedx.model.snapshot import unknown_fields as unknown

_NAMESPACE: Final = "(?:{metadata.namespace:name} +)?"
_NAME: Final = "(?:[a-z0-9.]+/)?{metadata.name:name} +"
_AGE: Final = "{metadata.creationTimestamp:age}"
_FURTHER_COLUMNS: Final = "(?: {more:text})?"
_WAITING_REASONS: Final = (
    *IN_PROGRESS,
    *IMAGE_ERRORS,
    *("CreateContainerConfigError", "CreateContainerError", "RunContainerError"),
)
"""The reasons for which a container waits before it has run."""
_FAILED_STATES: Final = (*REJECTIONS, "Evicted", "DeadlineExceeded", "Shutdown", "Terminated")
"""The values of STATUS that mean the phase Failed."""
_ENDED_REASON: Final = re.compile(
    r"Error|OOMKilled|(?:ExitCode|Signal):\d+|Container\w+|StartError"
)
"""Pattern of the reasons for which a container has ended. It may be started again."""
_IP_AND_NODE: Final = re.compile(r"(?:<none>|[\da-f]*[.:][\da-f.:]+) \S+")
"""Pattern of a pod's columns IP and NODE, which -o wide adds."""


def _phase_of_status(state: str, *, has_restarted: bool, containers: int) -> tuple[str, bool]:
    """Return the phase that a pod's STATUS stands for, and whether that is only a guess."""
    if state == "SchedulingGated":
        return "Pending", False
    if state in ("Pending", "Running", "Succeeded", "Failed"):
        return state, False
    if state.startswith("Init:"):
        # If an init container has ended and was not restarted, the pod may have failed for good.
        has_ended = bool(_ENDED_REASON.fullmatch(state.removeprefix("Init:")))
        return "Pending", has_ended and not has_restarted
    if state in _WAITING_REASONS:
        # Once its only container has run, a pod stays Running while that container waits again.
        is_running = has_restarted and containers == 1 and state != "PodInitializing"
        return "Running" if is_running else "Pending", False
    if state in _FAILED_STATES or state.startswith(OUT_OF):
        return "Failed", False
    if state == "Completed" and not has_restarted:
        return "Succeeded", False
    # Any other STATUS, such as "Error" or "Terminating", may also occur in another phase.
    is_guess = state not in ("CrashLoopBackOff", "NotReady")
    return "Running", is_guess


def _fill_pod(draft: Draft, state: str, more: list[str]) -> None:
    """Set a pod's phase, node and status from its column STATUS and the columns of -o wide."""
    value = draft.value  # its "ready" and "all" are the two numbers in the column READY, as in 0/1
    reason = state.removeprefix("Init:")
    phase, is_guess = _phase_of_status(
        state, has_restarted=value["restarts"] > 0, containers=value["all"]
    )
    set_field(value, unknown.PHASE, phase)
    if is_guess:
        draft.unknown_fields.add(unknown.PHASE)
    has_node = state not in ("Pending", "SchedulingGated")
    if _IP_AND_NODE.match(" ".join(more)):
        _ip, node, *rest = more
        set_field(value, unknown.NODE_NAME, "" if node in EMPTY_VALUES else node)
        if rest and re.fullmatch(r"[\w.-]+", rest[0]):
            set_field(value, unknown.NOMINATED, rest[0])
        draft.unknown_fields.remove(unknown.NODE_NAME)
    elif has_node:
        set_field(value, unknown.NODE_NAME, unknown.SOME_NODE)
    if state == "SchedulingGated":
        condition = {"type": "PodScheduled", "status": "False", "reason": state}
        set_field(value, unknown.CONDITIONS, [condition])
    elif phase == "Failed" and state != phase:  # STATUS is the reason, such as "Evicted"
        set_field(value, "status.reason", state)
    elif phase == "Pending" and has_node and not re.fullmatch(r"\d+/\d+", reason):
        # STATUS is the reason for which a container waits, unlike the progress in "Init:1/2".
        path = unknown.STATUSES if reason == state else "status.initContainerStatuses"
        container_status = {"name": unknown.NO_NAME, "state": {"waiting": {"reason": reason}}}
        set_field(value, path, [container_status])
    elif phase == "Running":
        _set_ready(value, is_ready=value["ready"] == value["all"])


def _fill_node(draft: Draft, state: str, more: list[str]) -> None:
    set_field(draft.value, "spec.unschedulable", "SchedulingDisabled" in state)
    _set_ready(draft.value, is_ready="Ready" in state.split(","))


def _set_ready(value: JsonFields, *, is_ready: bool) -> None:
    set_field(value, unknown.CONDITIONS, [{"type": "Ready", "status": str(is_ready)}])


def _fill_claim_or_volume(draft: Draft, state: str, more: list[str]) -> None:
    """Set the phase of a claim or a volume, unless "Terminating" hides it."""
    if state != "Terminating":
        set_field(draft.value, unknown.PHASE, state)
    if state == "Bound":  # the scheduler takes a claim for bound only with this annotation
        set_field(draft.value, "metadata.annotations", {"pv.kubernetes.io/bind-completed": "yes"})


def _fill_storage_class(draft: Draft, state: str, more: list[str]) -> None:
    """Mark the default StorageClass. `state` is the "default" in parentheses after its name."""
    if state:
        annotations = {"storageclass.kubernetes.io/is-default-class": "true"}
        set_field(draft.value, "metadata.annotations", annotations)
    if "volumeBindingMode" not in draft.value:  # an old kubectl lacks the column
        draft.unknown_fields.add("volumeBindingMode")


class Table(NamedTuple):
    """The table of one kind. Columns may be empty or moved, so a pattern finds the cells."""

    kind: str
    heading: str
    """The pattern of the start of the heading, after the column NAME."""
    cells: Callable[[str], JsonFields]
    """The function that reads a row into fields. It raises ValueError for any other line."""
    fill: Callable[[Draft, str, list[str]], None]
    """The function that adds the fields that follow from STATUS and the columns after the age."""
    hidden: tuple[str, ...]
    """The paths of the fields that kschedx needs, and that the table does not show."""

    def read(self, heading: str, line: str) -> Draft | None:
        """Read one row; None if the line is no row of this table.

        `heading` is the table's first line, or empty if that was left out.
        """
        try:
            draft = Draft(self.kind, self.cells(line), {*self.hidden, unknown.LABELS})
            state = draft.value.get("state", "")
            more = draft.value.get("more", "").split()
            if heading.endswith("LABELS") and more:  # --show-labels
                set_field(draft.value, unknown.LABELS, parse_labels(more[-1]))
                draft.unknown_fields.remove(unknown.LABELS)
        except ValueError:
            return None
        if state == "Terminating":
            set_field(draft.value, "metadata.deletionTimestamp", 0)  # an age: just now
        self.fill(draft, state, more)
        fits_heading = not heading or bool(draft.key.namespace) == ("NAMESPACE" in heading)
        return draft if fits_heading else None


def _row_reader(
    pattern: str, end: str = "", start: str = _NAMESPACE
) -> Callable[[str], JsonFields]:
    """Return a function that reads a row, given the `pattern` of its cells between name and age.

    `start` is the pattern of the cells before the name, and `end` of those right after the age.
    """
    return template(f" *{start}{_NAME}{pattern}{_AGE}{end}{_FURTHER_COLUMNS}")


_POD_CELLS: Final = (
    r"{ready:number}/{all:number} +(?=[A-Z]){state:word} +{restarts:number}(?: \(\S+ ago\))? +"
)
_NODE_CELLS: Final = r"(?=Ready|NotReady|Unknown){state:word} +\S+ +"
_VERSION: Final = r"(?: +(?=v\d){status.nodeInfo.kubeletVersion:word})?"
_CLASS_NAME: Final = r"(?:{spec.storageClassName:name} +)?"
_ATTRIBUTES: Final = r"(?:<unset>|[a-z0-9][\w.-]*) +"
"""Pattern of the column VOLUMEATTRIBUTESCLASS, which only newer versions print."""
_CLAIM_CELLS: Final = (
    r"(?=Pending|Bound|Lost|Terminating){state} +(?:{spec.volumeName:word} +(?=\d)"
    r"{status.capacity.storage:amount} +(?:{spec.accessModes:modes} +)?)?" + _CLASS_NAME
)
_VOLUME_CELLS: Final = (
    r"(?=\d){spec.capacity.storage:amount} +{spec.accessModes:modes} +"
    r"{spec.persistentVolumeReclaimPolicy} +(?=[A-Z]){state} +"
    r"(?:{spec.claimRef.namespace:name}/{spec.claimRef.name:name} +)?" + _CLASS_NAME
)
_REASON: Final = r"(?:[A-Z]\w+ +)?"
_STORAGE_CLASS_CELLS: Final = (
    r"(?:\({state}\) +)?{provisioner} +(?:{reclaimPolicy} +{volumeBindingMode} +(?:true|false) +)?"
)
_HIDDEN_CLAIM_FIELDS: Final = (
    unknown.CLAIM_REQUEST,
    unknown.CLAIM_MODES,
    unknown.VOLUME_MODE,
    "metadata.annotations",
)
_HIDDEN_VOLUME_FIELDS: Final = (unknown.VOLUME_NODES, unknown.VOLUME_MODE)
_PV: Final = "PersistentVolume"
TABLES: Final = (
    Table(
        "Pod",
        "READY STATUS RESTARTS AGE",
        _row_reader(_POD_CELLS),
        _fill_pod,
        (*unknown.WHOLE_POD, unknown.NODE_NAME),
    ),
    Table(
        "Node",
        "STATUS ROLES AGE VERSION",
        _row_reader(_NODE_CELLS, _VERSION, start=""),
        _fill_node,
        (unknown.TAINTS, unknown.ALLOCATABLE, unknown.NODE_PODS),
    ),
    Table(
        CLAIM,
        "STATUS VOLUME .*ATTRIBUTES",
        _row_reader(_CLAIM_CELLS + _ATTRIBUTES),
        _fill_claim_or_volume,
        _HIDDEN_CLAIM_FIELDS,
    ),
    Table(
        CLAIM,
        "STATUS VOLUME CAPACITY",
        _row_reader(_CLAIM_CELLS),
        _fill_claim_or_volume,
        _HIDDEN_CLAIM_FIELDS,
    ),
    Table(
        _PV,
        "CAPACITY ACCESS .*ATTRIBUTES",
        _row_reader(_VOLUME_CELLS + _ATTRIBUTES + _REASON),
        _fill_claim_or_volume,
        _HIDDEN_VOLUME_FIELDS,
    ),
    Table(
        _PV,
        "CAPACITY ACCESS",
        _row_reader(_VOLUME_CELLS + _REASON),
        _fill_claim_or_volume,
        _HIDDEN_VOLUME_FIELDS,
    ),
    Table(
        "StorageClass",
        "PROVISIONER",
        _row_reader(_STORAGE_CLASS_CELLS, start=""),
        _fill_storage_class,
        ("allowedTopologies",),
    ),
)
_LONE_ROW: Final = re.compile(r" \d+/\d+ +[A-Z]| (?:Not)?Ready[ ,]")
"""Pattern of the cells that only the row of a pod or of a node has."""


def table_of(line: str) -> Table | None:
    """Return the table that has this line as its heading; None if the line is no such heading."""
    heading = " ".join(line.split()).removeprefix("NAMESPACE ") if "NAME" in line else ""
    return next((table for table in TABLES if re.match(f"NAME {table.heading}", heading)), None)


def read_lone_row(line: str) -> Draft | None:
    """Read the row of a pod or a node without its heading, as grep leaves it; else None."""
    if not _LONE_ROW.search(line):
        return None
    pod_table, node_table, *_ = TABLES
    return pod_table.read(heading="", line=line) or node_table.read(heading="", line=line)
