"""Effect: what a change does to the Ready pods of one workload. All harm is judged from these."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.published import Hidden
from kschedx.base.record import Record, replace
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.events import Disruption

BARE_POD: Final = "Pod"
"""The kind of the workload that a pod without a controller is."""


class Range(Record):
    """The least and the most of a number, over the simulated orders of events."""

    min: int
    max: int

    @classmethod
    def of(cls, number: int) -> Range:
        return cls(number, number)

    @classmethod
    def across(cls, ranges: Sequence[Range]) -> Range:
        return cls(min(each.min for each in ranges), max(each.max for each in ranges))


class Effect(Record):
    """What a change does to one workload. A pod without a controller is a workload of kind Pod."""

    workload: ObjectName
    owner: Hidden[Owner]
    """The workload in the simulation. It is a ReplicaSet if the Deployment was not read."""
    wanted: int
    """The number of pods that it wants in the end."""
    before: int
    """The number of its Ready pods before the change."""
    lowest: Range
    """The lowest number of its Ready pods at any time."""
    after: Range
    """The number of its Ready pods in the end."""
    evicted: Range
    """The number of its pods that something other than its controller has stopped."""
    disruptions: tuple[Disruption, ...] = ()
    """What has stopped those pods."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that it falls below in some order of events."""
    not_checked: str = ""
    """Why it is not known whether lost pods come back; empty if it is known."""
    unplaced: Hidden[int] = 0
    """The most pods by which it has fewer on a node in the end."""
    is_subject: Hidden[bool] = False
    """Whether the change is about this workload."""
    is_routine: Hidden[bool] = False
    """Whether its operator expects the loss, as that of one disk of a storage cluster."""
    down_seconds: int = 0
    """The longest total time without a Ready pod, not counting an outage that never ends."""
    dip_seconds: Hidden[int] = 0
    """The same for the time with fewer Ready pods."""

    @property
    def expected(self) -> int:
        """The Ready pods that it keeps if nothing goes wrong. It may want fewer than it had."""
        return min(self.before, self.wanted)

    @property
    def is_short(self) -> bool:
        """Whether it ends with fewer Ready pods in some order of events."""
        return self.after.min < self.expected

    @property
    def is_surely_short(self) -> bool:
        return self.after.max < self.expected

    @property
    def ends_down(self) -> bool:
        """Whether it ends with no Ready pod in some order of events, although it had one."""
        return self.is_short and not self.after.min

    @property
    def dips(self) -> bool:
        """Whether it has fewer Ready pods at some time."""
        return self.lowest.min < self.expected

    @property
    def goes_down(self) -> bool:
        """Whether it has no Ready pod at some time, although it had one."""
        return self.dips and not self.lowest.min

    @property
    def is_bystander(self) -> bool:
        """Whether it loses pods to a change that is not about it."""
        return bool(self.disruptions) and not (self.is_subject or self.is_routine)

    @property
    def is_harmed(self) -> bool:
        """Whether it is a bystander that ends with fewer Ready pods."""
        return self.is_bystander and self.is_short and not self.not_checked

    @property
    def is_serious(self) -> bool:
        """Whether it ends with fewer pods, has none for a time, or falls below its budget."""
        suffers = self.is_short or self.goes_down or bool(self.broken_budgets)
        return suffers and not self.is_routine

    def without_recovery(self, why: str) -> Effect:
        """Return the effect if it is not known whether the workload's new pods become Ready."""
        after = Range(self.lowest.min, self.after.max)
        return replace(self, after=after, not_checked=why, down_seconds=0, dip_seconds=0)

    def untouched(self) -> Effect:
        """Return the effect in an order of events that spares the workload."""
        same = Range.of(self.before)
        return Effect(self.workload, self.owner, self.wanted, self.before, same, same, Range.of(0))


class LastingLoss(Record):
    """A workload that another one's change, or a drain, leaves with fewer Ready pods."""

    workload: ObjectName
    before: int
    after: int
    """The fewest Ready pods that it has in the end, while any drained nodes are still cordoned."""


def harmed_effects(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Return the effects for which `--fail-on harm` fails."""
    return tuple(each for each in effects if each.is_harmed)


def lasting_losses(effects: Iterable[Effect]) -> tuple[LastingLoss, ...]:
    """Return the published form of `harmed_effects`."""
    return tuple(LastingLoss(e.workload, e.before, e.after.min) for e in harmed_effects(effects))


def worse_than(effects: Iterable[Effect], anyway: Iterable[Effect]) -> list[Effect]:
    """Return the effects on the bystanders that fare worse than they do without a fix."""
    known = {each.owner: each for each in anyway if each.dips}

    def is_worse(each: Effect) -> bool:
        if (other := known.get(each.owner)) is None:
            return each.dips
        ends_lower = each.is_short and each.after.min < other.after.min
        is_back = other.ends_down and not each.ends_down  # the fix only shortens its downtime
        return ends_lower or is_back or each.lowest.min < other.lowest.min

    return [each for each in effects if each.is_bystander and is_worse(each)]


def worst_first(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Sort by the share of the Ready pods that is left in the end, and then by the lowest."""

    def key(effect: Effect) -> tuple[object, ...]:
        expected = effect.expected or 1
        left = effect.after.min + effect.after.max if effect.is_short else 2 * expected
        lowest = effect.lowest.min if effect.dips else expected
        return not effect.is_serious, left / expected, lowest / expected, effect.workload

    return tuple(sorted(effects, key=key))


def worst_of_each(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Return one effect for each workload from those of different changes. Harm comes first."""
    found: dict[Owner, Effect] = {}
    for each in sorted(worst_first(effects), key=lambda each: not each.is_harmed):
        found.setdefault(each.owner, each)
    return worst_first(found.values())


def combine_across_orders(orders: Sequence[Sequence[Effect]]) -> tuple[Effect, ...]:
    """Combine the effects of several orders of events into ranges."""
    by_owner: dict[Owner, list[Effect]] = {}
    for effect in (effect for order in orders for effect in order):
        by_owner.setdefault(effect.owner, []).append(effect)
    return worst_first(_combined(each, len(orders)) for each in by_owner.values())


def _combined(found: Sequence[Effect], orders: int) -> Effect:
    first = found[0]
    every = [*found, first.untouched()] if len(found) < orders else found
    return replace(
        first,
        lowest=Range.across([each.lowest for each in every]),
        after=Range.across([each.after for each in every]),
        evicted=Range.across([each.evicted for each in every]),
        disruptions=tuple(d for d in Disruption if any(d in each.disruptions for each in found)),
        broken_budgets=tuple(sorted({key for each in found for key in each.broken_budgets})),
        not_checked=max(each.not_checked for each in found),
        unplaced=max(each.unplaced for each in found),
        down_seconds=max(each.down_seconds for each in found),
        dip_seconds=max(each.dip_seconds for each in found),
    )
