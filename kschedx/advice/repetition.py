"""Repetition: what happens if that which led to a problem comes again after a fix."""

import enum
from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.rows.outcomes import describe_stop
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.replay.simulate.outcome import Outcome, Stop, StopCode


class Occasion(enum.Enum):
    """What is repeated."""

    ROLLOUT = enum.auto()
    DRAIN = enum.auto()
    RELEASE = enum.auto()
    """The pods that the fix has held back return."""


class Repetition(Record):
    """The result of one such simulation."""

    occasion: Occasion
    lasts: bool
    stop: Stop | None = None
    """What stops the rollout."""
    budgets: tuple[str, ...] = ()
    """The budgets that block the drain. Without any, it takes the workload down."""
    is_of_several: bool = False
    """Whether several workloads have blocked the first drain."""
    is_scaled_back: bool = False
    """Whether the blocked workload had one more replica for the first drain."""
    is_certain: bool = True
    """False if another order of events, or an operator, may keep the problem away."""


_FATES: Final = {
    StopCode.NO_NODE: "fits no node",
    StopCode.REFUSED: "is refused",
    StopCode.CANNOT_START: "cannot start",
}


def lasts_rows(repetition: Repetition | None, outcome: Outcome | None) -> Iterator[Row]:
    """Yield the Lasts row of a stopgap. A later problem of another kind is a detail."""
    if repetition and not repetition.lasts:
        yield Row(Label.LASTS, f"no: {_relapse(repetition)}", is_replayed=True)
    elif outcome and (stop := outcome.next_rollout):
        obstacle = describe_stop(stop, "its first pod")
        yield Row(Label.NOTE, f"a later rollout would stop: {obstacle}", is_detail=True)


def _relapse(found: Repetition) -> str:
    if found.occasion is Occasion.RELEASE:
        return "once its pods are back, they preempt others again, which then stay Pending"
    if found.stop is not None:
        gets = "gets" if found.is_certain else "can get"
        return f"the next rollout {gets} stuck, because a new pod {_FATES[found.stop.code]}"
    if not found.budgets:
        return "the drain of its next node takes it down"
    budgets = inflect(len(found.budgets), "the budget", "the budgets")
    if found.is_of_several:
        budgets = noun_and_names("PodDisruptionBudget", found.budgets)
    blocks = inflect(len(found.budgets), "blocks", "block") if found.is_certain else "may block"
    start = "without the extra replica, " if found.is_scaled_back else ""
    return f"{start}{budgets} {blocks} the next node's drain again"
