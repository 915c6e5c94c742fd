"""Compares the real scheduler's message about a pod with the one that kschedx computes.

The "recorded" message is in the pod's PodScheduled condition, such as "0/3 nodes are available: 3
Insufficient cpu." The "replayed" one comes from kschedx's simulation of the scheduler. If they
differ, the answer tells the user so. This module also has the parser for such messages.
"""

import enum
import re
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.model.api.pod import Pod, PodCondition
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.scheduler_advice import PINNED_REASON, SELECTOR_REASON
from kschedx.model.ecosystem.scheduler_reasons import REWORDED_REASONS
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed


class AgreementStatus(enum.StrEnum):
    """The result of comparing the recorded scheduler message with the one kschedx computes."""

    AGREES = "agrees"
    DIFFERS = "differs"
    NONE_RECORDED = "none-recorded"
    NOT_COMPARABLE = "not-comparable"


class Agreement(Record):
    """The scheduler message recorded in the cluster, compared with the one kschedx computes."""

    status: AgreementStatus
    recorded: str = ""
    """The message of the pod's PodScheduled condition."""
    recorded_at: str = ""
    """The time at which the pod was first marked unschedulable; empty if unknown."""
    difference: str = ""
    """The first difference between the messages, or the reason why they cannot be compared."""
    has_same_reasons: bool = False
    """Whether the real and the simulated scheduler messages differ but give the same reasons.

    They then differ only in wording, or in the "preemption: ..." part at the end.
    """


class ReplayedResult(Record):
    """The results of a scheduling attempt that kschedx has simulated.

    They are compared with the message that the real scheduler wrote to the pod's status. Equivalent
    pods, such as replicas, have the same results.
    """

    message: str = ""
    best_nodes: tuple[str, ...] = ()
    """The nodes that the simulated scheduler may choose; empty if the pod fits none."""
    held: bool = False
    """Whether the pod is kept out of the scheduling queue."""
    served: bool = True
    """Whether the simulated scheduler handles pods with this pod's `schedulerName`."""
    undecided: bool = False
    """True if it is unknown whether the pod gets a node."""
    can_write_reason: Callable[[str], bool] | None = None
    """The function that says whether this version can write a reason; None if it can write any."""
    has_what_if_changes: bool = False
    """Whether the user made hypothetical changes, which the recorded message does not reflect."""

    @classmethod
    def of(cls, attempt: Attempt, *, has_what_if_changes: bool = False) -> Self:
        hold_causes = (
            attempt.pre_enqueue_rejection.causes
            if attempt.pre_enqueue_rejection is not None
            else ()
        )
        if attempt.best_nodes:
            undecided = bool(attempt.unmodelled_filters)
        else:
            undecided = attempt.outcome is FilterResult.NOT_CHECKED
        return cls(
            attempt.message,
            attempt.best_nodes,
            held=attempt.pre_enqueue_rejection is not None,
            served=not any(isinstance(cause, SchedulerNotServed) for cause in hold_causes),
            undecided=undecided,
            can_write_reason=attempt.can_write_reason,
            has_what_if_changes=has_what_if_changes,
        )


class FitErrorText(Record):
    """The parsed parts of the scheduler's "0/N nodes are available" message."""

    node_count: int
    prefilter: str = ""
    """The reason that rejects the pod before any node is evaluated; empty if there is none."""
    node_count_by_reason: Mapping[str, int] | None = None
    """The number of nodes for each reason; None if the pod was rejected before any node."""
    preemption_text: str = ""
    """The end of the message, which is about preemption."""


_FIT_ERROR: Final = lazy_compile(r"0/(\d{1,9}) nodes are available:(.*)", re.DOTALL)
_TAIL: Final = lazy_compile(
    r"\. ?(preemption: |no new claims to deallocate|not found$|still not schedulable)"
)
"""Matches the full stop after the reasons, if PostFilter plugins have appended their own text."""
_COUNTED_REASON: Final = lazy_compile(r"(\d{1,9}) (.*)", re.DOTALL)
"""Matches a reason with its number of nodes, such as "3 Insufficient cpu"."""


def parse_fit_error(message: str) -> FitErrorText | None:
    """Parse a message like "0/3 nodes are available: ..."; return None for any other text."""
    match = _FIT_ERROR.match(message)
    if match is None:
        return None
    node_count = int(match.group(1))
    body = match.group(2).strip()
    tail = ""
    if tail_match := _TAIL.search(body):
        full_stop = tail_match.start()
        tail = body[full_stop + 1 :].strip()
        body = body[:full_stop]
    body = body.rstrip(". ")
    tail = tail.rstrip(". ")

    reasons: dict[str, int] = {}
    reason = ""
    parts = body.split(", ") if body else []
    for part in parts:
        if counted := _COUNTED_REASON.fullmatch(part):
            reason = counted.group(2)
            reasons[reason] = reasons.get(reason, 0) + int(counted.group(1))
        elif reason:  # the previous reason has a comma in it, and goes on
            count = reasons.pop(reason)
            reason = f"{reason}, {part}"
            reasons[reason] = count
        else:  # a reason without a count rejects the pod before any node is evaluated
            return FitErrorText(node_count, prefilter=body, preemption_text=tail)
    return FitErrorText(node_count, node_count_by_reason=reasons, preemption_text=tail)


def _first_difference(recorded: str, replayed: str) -> str:
    """Describe the first difference between two messages; empty if they mean the same."""
    old = parse_fit_error(recorded)
    new = parse_fit_error(replayed)
    if old is None or new is None:
        return f'recorded "{recorded}", replayed "{replayed}"'
    if old.node_count != new.node_count:
        return f"recorded for {old.node_count} nodes, replayed for {new.node_count}"
    if old.prefilter != new.prefilter:
        return f'recorded "{old.prefilter or "per node"}", replayed "{new.prefilter or "per node"}"'
    old_counts = old.node_count_by_reason or {}
    new_counts = new.node_count_by_reason or {}
    for text in sorted({*old_counts, *new_counts}):
        if old_counts.get(text, 0) != new_counts.get(text, 0):
            return (
                f'"{text}" recorded for {old_counts.get(text, 0)} nodes, '
                f"replayed for {new_counts.get(text, 0)}"
            )
    if old.preemption_text != new.preemption_text:
        return (
            f'the end differs: recorded "{old.preemption_text}", replayed "{new.preemption_text}"'
        )
    return ""


def compare_with_recorded(pod: Pod, replayed: ReplayedResult) -> Agreement:
    """Compare the pod's PodScheduled condition with the simulated attempt."""
    condition = pod.condition("PodScheduled")
    if condition is None or condition.status != "False":
        return Agreement(AgreementStatus.NONE_RECORDED)
    status, difference = _compare_condition(condition, replayed)
    if replayed.has_what_if_changes and status is AgreementStatus.DIFFERS:
        status = AgreementStatus.NOT_COMPARABLE
        difference = "recorded without your changes"
    # Each version has other words, or none, for the nodes that are not a DaemonSet pod's own.
    ignored = f"{PINNED_REASON}|{SELECTOR_REASON}" if is_one_per_node(pod) else ""
    same_reasons = False
    if status is AgreementStatus.DIFFERS and (counts := _count_reasons(condition.message, ignored)):
        same_reasons = counts == _count_reasons(replayed.message, ignored)
    recorded_at = condition.last_transition_time or ""
    return Agreement(status, condition.message, recorded_at, difference, same_reasons)


def _count_reasons(message: str, ignored: str = "") -> Counter[str] | None:
    """Count the nodes for each reason in a FailedScheduling message; None if it cannot be parsed.

    Wordings from different Kubernetes versions, such as "Insufficient pods" and "Too many pods",
    count as the same reason. Reasons that match the pattern `ignored` are left out.
    """
    parsed = parse_fit_error(message)
    if parsed is None:
        return None
    reasons = parsed.node_count_by_reason or {parsed.prefilter: parsed.node_count}
    counts: Counter[str] = Counter()
    for text, count in reasons.items():
        if ignored and re.search(ignored, text):
            continue
        # A reason with several wordings is counted under the pattern that matches them all.
        key = next((pattern for pattern in REWORDED_REASONS if re.search(pattern, text)), text)
        counts[key] += count
    return counts


def gives_same_reasons(recorded: str, replayed: str) -> bool:
    """Return whether two messages reject the same numbers of nodes for the same reasons."""
    new = parse_fit_error(replayed)
    if new is None:
        return bool(replayed) and replayed in recorded
    if new.prefilter:
        # Versions differ in how they frame a reason that is found before any node is checked, with
        # or without numbers. So it is enough that the recorded message contains the reason.
        return new.prefilter in recorded
    old = parse_fit_error(recorded)
    if old is None or old.node_count != new.node_count:
        return False
    return _count_reasons(recorded) == _count_reasons(replayed)


def _reasons_in(condition: PodCondition) -> Iterator[str]:
    """Yield the reasons in a PodScheduled condition's message, without their numbers of nodes."""
    parsed = parse_fit_error(condition.message)
    if parsed is not None:
        yield from filter(
            None, (parsed.prefilter, *(parsed.node_count_by_reason or ()), parsed.preemption_text)
        )
    elif condition.reason == "SchedulingGated":
        yield condition.message


def _compare_condition(
    condition: PodCondition, replayed: ReplayedResult
) -> tuple[AgreementStatus, str]:
    """Return the result of the comparison, and the text for `Agreement.difference`."""
    if not replayed.served:
        return AgreementStatus.NOT_COMPARABLE, "the message is from another scheduler"
    is_gated = condition.reason == "SchedulingGated"
    can_write = replayed.can_write_reason
    if can_write is not None and not all(map(can_write, _reasons_in(condition))):
        return AgreementStatus.NOT_COMPARABLE, "the message is from another version"
    if is_gated and replayed.held:
        # The API server writes this condition, with a message of its own.
        return AgreementStatus.AGREES, ""
    if is_gated or replayed.held:
        recorded_as = "waiting for scheduling gates" if is_gated else "tried"
        replayed_as = "not tried" if replayed.held else "tried"
        return AgreementStatus.DIFFERS, f"recorded as {recorded_as}, replayed as {replayed_as}"
    if replayed.undecided:
        return AgreementStatus.NOT_COMPARABLE, "the replay is undecided"
    if not condition.message:
        return AgreementStatus.NOT_COMPARABLE, "the recorded condition has no message"
    if replayed.best_nodes:
        nodes = join_names(replayed.best_nodes, "or")
        return AgreementStatus.DIFFERS, f"recorded as fitting no node, replayed as fitting {nodes}"
    if condition.message == replayed.message:
        return AgreementStatus.AGREES, ""
    if parse_fit_error(condition.message) is None and parse_fit_error(replayed.message):
        return AgreementStatus.NOT_COMPARABLE, "the recorded message has an unknown format"
    difference = _first_difference(condition.message, replayed.message)
    return (AgreementStatus.DIFFERS if difference else AgreementStatus.AGREES), difference
