"""Whether a fix lasts: the result of repeating, after the fix, what led to the problem.

A fix may let one rollout or drain finish, while the next one gets stuck in the same way. This
module has the result of such a second simulation, and the row that tells the user about it, such as
"Lasts  no: the next rollout gets stuck, because a new pod fits no node".
"""

import enum
from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import inflect, join_few_names, noun_and_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.outcomes import describe_stop
from kschedx.rows.row import Label, Row


class Occasion(enum.Enum):
    """The event that is simulated after the fix."""

    ROLLOUT = enum.auto()
    DRAIN = enum.auto()
    RELEASE = enum.auto()
    """The pods that the fix has stopped for a time, as by suspending their Job, come back."""


class Repetition(Record):
    """The result of simulating the next rollout, drain or return of pods after a fix."""

    occasion: Occasion
    is_lasting: bool
    """Whether the problem stays away, without harm to another workload."""
    next_rollout_stop: Stop | None = None
    """What stops the next rollout; None if no rollout gets stuck."""
    evicted_workloads: tuple[ObjectName, ...] = ()
    """The other workloads that lose pods to a next rollout which completes, the worst hit first."""
    budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that block the next drain.

    If a drain has none and the fix does not last, that drain takes the workload down instead.
    """
    has_several_workloads: bool = False
    """Whether several workloads have blocked the first drain."""
    had_extra_replica: bool = False
    """Whether the blocked workload had one more replica for the first drain."""
    is_certain: bool = True
    """False if another order of events, or an operator, may keep the problem away."""


_NEW_POD_FATES: Final = frozendict() | {
    StopCode.NO_NODE: "fits no node",
    StopCode.REFUSED: "is refused",
    StopCode.CANNOT_START: "cannot start",
}
"""What happens to the new pod of a stuck rollout, as the end of a sentence."""


def lasts_rows(repetition: Repetition | None, outcome: Outcome | None) -> Iterator[Row]:
    """Yield the Lasts row of a fix that does not last.

    Otherwise, if a later rollout would stop for a reason that is new, yield a note for --details.
    """
    if repetition and not repetition.is_lasting:
        yield Row(Label.LASTS, f"no: {_describe_relapse(repetition)}", is_from_simulation=True)
        if (stop := repetition.next_rollout_stop) and stop.code is StopCode.REFUSED:
            yield Row(Label.NOTE, f"in that rollout, {stop.reason}")
    elif outcome and (stop := outcome.next_rollout):
        obstacle = describe_stop(stop, "its first pod")
        yield Row(Label.NOTE, f"a later rollout would stop: {obstacle}", is_detail=True)


def _describe_relapse(repetition: Repetition) -> str:
    """Return a clause that says how the problem comes back."""
    if repetition.occasion is Occasion.RELEASE:
        return "once its pods are back, they preempt others again, which then stay Pending"
    if repetition.next_rollout_stop is not None:
        gets = "gets" if repetition.is_certain else "can get"
        fate = _NEW_POD_FATES[repetition.next_rollout_stop.code]
        noun = repetition.next_rollout_stop.blocked_object_noun
        return f"the next rollout {gets} stuck, because a new {noun} {fate}"
    if repetition.evicted_workloads:
        evicts = "evicts" if repetition.is_certain else "can evict"
        names = [
            f"{workload.namespace}/{workload.name}" for workload in repetition.evicted_workloads
        ]
        return f"the next rollout {evicts} pods of {join_few_names(names)}"
    if not repetition.budgets:
        return "the drain of its next node takes it down"
    count = len(repetition.budgets)
    if repetition.has_several_workloads:
        budgets = noun_and_names("PodDisruptionBudget", repetition.budgets)
    else:
        budgets = inflect(count, "the budget", "the budgets")
    blocks = inflect(count, "blocks", "block") if repetition.is_certain else "may block"
    condition = "without the extra replica, " if repetition.had_extra_replica else ""
    return f"{condition}{budgets} {blocks} the next node's drain again"
