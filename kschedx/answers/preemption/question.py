"""The question of `kschedx preempt`, and the priority that it may assume for the pod."""

from typing import Final

from kschedx.advice.edits.priority import RaisePriority, priority_edit
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import join_all
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    Priority,
    priority_of_value,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.settled import OnSettled, ignore_unfinished

_MAX_CLASSES_IN_HINT: Final = 20
_MIN_PRIORITY: Final = -(2**31)


class PreemptQuestion(Record):
    """The pod that the user asks about, and the options."""

    target: str
    """A pod or workload; empty for the Pending pod that the scheduler tries first."""
    namespace: str | None = None
    priority_class: str = ""
    """The PriorityClass to assume for the pod; empty for its own."""
    with_fixes: bool = True
    on_settled: OnSettled[PreemptReport] = ignore_unfinished
    """A callback that gets the report before the search for fixes, to show it early."""
    priority: int | None = None
    """The priority to assume for the pod, in place of a `priority_class`."""
    all_fixes: bool = False
    for_short_screen: bool = False
    """Whether the report is only for the default text output, which shows few fixes."""

    @property
    def assumes_priority(self) -> bool:
        return bool(self.priority_class) or self.priority is not None


def check_priority(question: PreemptQuestion, snapshot: Snapshot) -> None:
    """Raise KschedxError unless a pod could have the priority that the question assumes."""
    name = question.priority_class
    value = question.priority
    classes = snapshot.all(PriorityClass)
    known_names = {*classes, *SYSTEM_PRIORITIES}
    if name and value is not None:
        raise UsageError("options-contradict", "give a priority or a PriorityClass, not both")
    if name and name not in known_names:
        hint = did_you_mean(closest_names(name, sorted(known_names), count=1))
        if classes and not hint:
            hint = f"PriorityClasses: {join_all(sorted(classes)[:_MAX_CLASSES_IN_HINT])}"
        if name.removeprefix("-").isdigit():
            hint = f"for a number, use --priority {name}"
        raise KschedxError("no-such-object", f"no PriorityClass {name}", hint=hint)
    if value is None or any(item.value == value for item in classes.values()):
        return
    if not _MIN_PRIORITY <= value <= MAX_USER_PRIORITY:
        problem = f"no PriorityClass can have the value {value}"
        hint = f"a new one has a value from {_MIN_PRIORITY} to {MAX_USER_PRIORITY}"
        raise UsageError("usage", problem, hint=hint)


def assumed_priority(
    question: PreemptQuestion, pod: Pod, snapshot: Snapshot
) -> RaisePriority | None:
    """Return the edit that gives the pod the priority of the question; None if it has none."""
    if question.priority is not None:
        return priority_edit(priority_of_value(pod, question.priority, snapshot), pod)
    if name := question.priority_class:
        stored = snapshot.get(PriorityClass, name)
        value = stored.value if stored else SYSTEM_PRIORITIES[name]
        return priority_edit(Priority(value, name), pod)
    return None
