"""What a simulated change does to the Ready pods of each workload.

An `Effect` says, for example, that a drain takes a Deployment from 3 Ready pods down to 1, and that
it ends with 2. All judgements of harm to pods are based on effects. Kubernetes leaves the order of
many events open, so a change is simulated in several orders, and the numbers become ranges. A
bystander is a workload that loses pods to a change that is not about it. If those pods are
expendable, the workload "gives way" instead, which is no harm.
"""

import enum
from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.events import Disruption

BARE_POD: Final = "Pod"
"""The workload kind of a pod without a controller, which counts as a workload of its own."""


class Range(Record):
    """The least and the most of a number, over the simulated orders of events."""

    min: int
    max: int

    @classmethod
    def of(cls, *numbers: int) -> Range:
        return cls(min(numbers), max(numbers))

    @classmethod
    def across(cls, ranges: Sequence[Range]) -> Range:
        """Return the smallest range that contains all of `ranges`."""
        return cls(min(part.min for part in ranges), max(part.max for part in ranges))


class StopCode(enum.StrEnum):
    """What keeps a workload from having all its pods Ready at the wanted revision."""

    NO_NODE = "no-node"
    """A pod stays Pending, because the scheduler gives it no node."""
    REFUSED = "refused"
    """The API server refuses the next pod, as for a quota."""
    CANNOT_START = "cannot-start"
    """A pod gets a node, but no volume or no kubelet."""
    NOT_READY = "not-ready"
    """A pod that was not Ready on its node before stays so."""
    HELD = "held"
    """A setting keeps old pods on purpose, such as a partition."""
    STALLED = "stalled"
    """The controller replaces or creates no more pods."""
    QUEUED = "queued"
    """Kueue does not admit the pods."""


class Stop(Record):
    """What keeps the rest of a workload's pods from becoming Ready at the wanted revision."""

    code: StopCode
    pod: str = ""
    """The pod that the workload waits for, as "namespace/name"; empty if there is none."""
    reason: str = ""
    """Why the scheduler, API server or kubelet rejects the pod, or what else holds it."""
    blocked_object_noun: str = "pod"
    """What cannot be created or started. A quota may also refuse a ReplicaSet."""


class Effect(Record):
    """What a change does to one workload. A pod without a controller is a workload of kind Pod."""

    workload: ObjectName
    owner: Owner
    """The workload in the simulation. It is a ReplicaSet if the Deployment was not read."""
    wanted: int
    """The number of pods that the workload should have in the end."""
    before: int
    """The number of the workload's Ready pods before the change."""
    lowest: Range
    """The lowest number of its Ready pods at any time."""
    after: Range
    """The number of its Ready pods in the end."""
    evicted: Range
    """The number of its pods that something other than its controller has stopped."""
    disruptions: tuple[Disruption, ...] = ()
    """The causes that have stopped the pods counted in `evicted`."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that the workload violates in some order of events."""
    not_checked: str = ""
    """Why it is not known whether lost pods come back; empty if it is known."""
    unplaced_count: int = 0
    """How many fewer of its pods have a node in the end than before, in the worst order."""
    is_change_target: bool = False
    """Whether the change is meant to change this workload, as a rollout does."""
    is_expected_by_operator: bool = False
    """Whether its operator expects the loss, such as that of one disk of a storage cluster."""
    is_expendable: bool = False
    """Whether its pods are expendable, and suffer no more than to be stopped and lack a node."""
    lowest_class: str = ""
    """The PriorityClass of its preempted pods, if the cluster has no lower one; else empty."""
    down_seconds: int = 0
    """The longest total time without a Ready pod, not counting an outage that never ends."""
    dip_seconds: int = 0
    """Like `down_seconds`, but the total time with fewer Ready pods than `expected_ready_count`."""
    failure_reason: str = ""
    """Why the loss of a pod fails the workload for good, as it can a Job; empty if it does not."""
    stop: Stop | None = None
    """What obstructs its rollout in some order of events. Only `Outcome.neighbours` have one."""
    is_stop_certain: bool = False
    """Whether the rollout is known to get stuck in every order of events."""

    @classmethod
    def of(cls, workload: ObjectName, *, wanted: int, before: int = 0, after: int = 0) -> Effect:
        """Return an effect that was not simulated, in which the workload loses no Ready pod."""
        owner = Owner(workload.kind, workload.namespace, workload.name)
        return cls(workload, owner, wanted, before, Range.of(before), Range.of(after), Range.of(0))

    @property
    def expected_ready_count(self) -> int:
        """The number of Ready pods if nothing goes wrong, which a scale-down lowers."""
        return min(self.before, self.wanted)

    @property
    def ends_with_fewer_pods(self) -> bool:
        """Whether the workload ends with fewer Ready pods than expected in some order of events."""
        return self.after.min < self.expected_ready_count

    @property
    def always_ends_with_fewer_pods(self) -> bool:
        """Whether the workload ends with fewer Ready pods than expected in every order."""
        return self.after.max < self.expected_ready_count

    @property
    def ends_with_no_ready_pod(self) -> bool:
        """Whether the workload had a Ready pod, and ends with none in some order of events."""
        return self.ends_with_fewer_pods and not self.after.min

    @property
    def has_ready_pod_drop(self) -> bool:
        """Whether the workload has fewer Ready pods than expected at some time."""
        return self.lowest.min < self.expected_ready_count

    @property
    def has_outage(self) -> bool:
        """Whether the workload had a Ready pod, and has none at some time."""
        return self.has_ready_pod_drop and not self.lowest.min

    @property
    def gives_way(self) -> bool:
        """Whether expendable pods give up their room to a change that is not about them."""
        is_meant = self.is_change_target or Disruption.DELETED in self.disruptions
        return self.is_expendable and bool(self.disruptions) and not is_meant

    @property
    def is_tolerated(self) -> bool:
        """Whether the workload's loss of pods is meant to happen, and so is no harm."""
        return self.is_expected_by_operator or self.gives_way

    @property
    def is_bystander(self) -> bool:
        """Whether the workload loses pods that count to a change that is not about it."""
        return bool(self.disruptions) and not (self.is_change_target or self.is_tolerated)

    @property
    def is_harmed(self) -> bool:
        """Whether the workload is a bystander that is known to end with fewer Ready pods."""
        return self.is_bystander and self.ends_with_fewer_pods and not self.not_checked

    @property
    def is_serious(self) -> bool:
        """Whether the workload ends with fewer pods, has an outage, or violates its budget."""
        suffers = self.ends_with_fewer_pods or self.has_outage or bool(self.broken_budgets)
        return suffers and not self.is_tolerated

    def without_recovery(self, why: str) -> Effect:
        """Return this effect for the case that the workload's new pods may not become Ready.

        `why` is the reason for that doubt. The workload may then stay at its lowest number.
        """
        after = Range(self.lowest.min, self.after.max)
        return replace(self, after=after, not_checked=why, down_seconds=0, dip_seconds=0)

    def dropping_to(self, ready: int) -> Effect:
        """Return this effect with at most `ready` Ready pods at the lowest, in every order."""
        lowest = Range(min(self.lowest.min, ready), min(self.lowest.max, ready))
        return replace(self, lowest=lowest)

    def as_untouched(self) -> Effect:
        """Return the effect in an order of events that spares the workload."""
        spared = Effect.of(self.workload, wanted=self.wanted, before=self.before, after=self.before)
        return replace(spared, owner=self.owner)


def harmed_effects(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Return the effects on harmed bystanders. These make the option `--fail-on harm` fail."""
    return tuple(effect for effect in effects if effect.is_harmed)


def effects_worse_than(effects: Iterable[Effect], baseline: Iterable[Effect]) -> list[Effect]:
    """Return those of `effects` that leave a bystander worse off than `baseline` does.

    For example, `effects` are those of a change with a fix, and `baseline` those without the fix.
    """
    baseline_by_owner = {effect.owner: effect for effect in baseline if effect.has_ready_pod_drop}

    def is_worse(effect: Effect) -> bool:
        in_baseline = baseline_by_owner.get(effect.owner)
        if in_baseline is None:  # the workload keeps all its Ready pods in the baseline
            return effect.has_ready_pod_drop
        ends_lower = effect.ends_with_fewer_pods and effect.after.min < in_baseline.after.min
        # The baseline's permanent outage becomes a temporary one, which is still worth reporting.
        comes_back = in_baseline.ends_with_no_ready_pod and not effect.ends_with_no_ready_pod
        return ends_lower or comes_back or effect.lowest.min < in_baseline.lowest.min

    return [effect for effect in effects if effect.is_bystander and is_worse(effect)]


def worst_first(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Sort effects with the serious ones first.

    Then sort by the share of the Ready pods that is left in the end, and by the lowest share.
    """

    def key(effect: Effect) -> tuple[object, ...]:
        expected = effect.expected_ready_count or 1
        # The sum of both ends of the range sorts like its middle.
        twice_remaining = (
            effect.after.min + effect.after.max if effect.ends_with_fewer_pods else 2 * expected
        )
        lowest = effect.lowest.min if effect.has_ready_pod_drop else expected
        return not effect.is_serious, twice_remaining / expected, lowest / expected, effect.workload

    return tuple(sorted(effects, key=key))


def worst_per_workload(effects: Iterable[Effect]) -> tuple[Effect, ...]:
    """Return the worst effect on each workload, given the effects of several changes.

    An effect that `is_harmed` counts as worse than any that is not.
    """
    worst_by_owner: dict[Owner, Effect] = {}
    for effect in sorted(worst_first(effects), key=lambda effect: not effect.is_harmed):
        worst_by_owner.setdefault(effect.owner, effect)
    return worst_first(worst_by_owner.values())


def combine_across_orders(orders: Sequence[Sequence[Effect]]) -> tuple[Effect, ...]:
    """Combine the effects of several orders of events into one effect with ranges per workload."""
    by_owner: dict[Owner, list[Effect]] = {}
    for effects in orders:
        for effect in effects:
            by_owner.setdefault(effect.owner, []).append(effect)
    return worst_first(_combine_for_workload(group, len(orders)) for group in by_owner.values())


def _combine_for_workload(effects: Sequence[Effect], order_count: int) -> Effect:
    """Combine the effects on one workload. An order of events without an effect has spared it."""
    first = effects[0]
    with_spared = [*effects, first.as_untouched()] if len(effects) < order_count else effects
    disruptions = {disruption for effect in effects for disruption in effect.disruptions}
    stuck = (effect for effect in effects if effect.stop)
    return replace(
        first,
        lowest=Range.across([effect.lowest for effect in with_spared]),
        after=Range.across([effect.after for effect in with_spared]),
        evicted=Range.across([effect.evicted for effect in with_spared]),
        disruptions=tuple(disruption for disruption in Disruption if disruption in disruptions),
        broken_budgets=tuple(sorted({key for effect in effects for key in effect.broken_budgets})),
        # `max` picks one reason that is not empty, if there is any.
        not_checked=max(effect.not_checked for effect in effects),
        failure_reason=max(effect.failure_reason for effect in effects),
        is_expendable=all(effect.is_expendable for effect in effects),
        lowest_class=max(effect.lowest_class for effect in effects),
        unplaced_count=max(effect.unplaced_count for effect in effects),
        down_seconds=max(effect.down_seconds for effect in effects),
        dip_seconds=max(effect.dip_seconds for effect in effects),
        stop=min(stuck, key=lambda effect: effect.after.min, default=first).stop,
        is_stop_certain=all(effect.is_stop_certain for effect in with_spared),
    )
