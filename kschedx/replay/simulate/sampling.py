"""Repeats a simulation in pseudo-random orders of events, to find the range of its effects.

If a drain makes pods preempt others or compete for room, chance decides which workload loses.
`sample_effects` simulates further orders (samples) until the numbers stop changing, so that an
answer can say "1 to 3 pods" where a single simulation would show only one possibility. An `Effect`
is what a change does to the Ready pods of one workload.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.work import MAX_EXTRA_WORK, extra_work_limit_in_allowance
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.effect import Effect, combine_across_orders
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.orders import Choices, seed_of
from kschedx.replay.simulate.run import Result

_MAX_SAMPLES: Final = 40
_SAMPLES_WITHOUT_CHANGE: Final = 10
"""The search stops after this many samples in a row have widened no range."""
_SHARE_OF_WORK: Final = 4
"""The computing budget for samples in a small cluster, as a multiple of `MAX_EXTRA_WORK`."""
_MAX_ORDERS_IF_LARGE: Final = 3
"""The most orders of events in a large cluster, including those that are known already."""
_SHARE_IF_LARGE: Final = 0.5
"""The computing budget for samples in a large cluster, as a multiple of `MAX_EXTRA_WORK`."""

Effects = tuple[Effect, ...]


class SampledEffects(Record):
    """The effects of a change, as ranges over all simulated orders of events."""

    effects: Effects
    is_one_of_many: bool = False
    """Whether the effects depend on the order of events, but only one order is included."""


def may_vary(effects: Effects) -> bool:
    """Return whether another order of events may have other effects on the unchanged workloads.

    That is so if their pods are preempted, or if several of them compete for too little room.
    """
    # Where one order hits only expendable pods, another may hit others.
    bystanders = [effect for effect in effects if effect.is_bystander or effect.gives_way]
    is_preempted = any(Disruption.PREEMPTED in effect.disruptions for effect in bystanders)
    compete_for_room = len(bystanders) > 1 and any(effect.unplaced_count for effect in bystanders)
    return is_preempted or compete_for_room


def sample_effects(
    known: Sequence[Effects], simulate: Callable[[Choices], Effects | None], first: Result
) -> SampledEffects:
    """Simulate further orders of events, until they show nothing new or the budget is used up.

    `known` are the effects in the orders that were simulated already, the least favourable first.
    `simulate` returns the effects of one order, or None to leave that order out because it ends
    differently. `first` is a finished simulation, which shows how much effort one order takes.
    """
    orders = list(known)
    is_large = _is_large(first)
    effects = combine_across_orders(orders)
    if not may_vary(effects):
        return SampledEffects(effects)
    if is_too_large_to_repeat(first):
        return SampledEffects(effects, is_one_of_many=len(orders) == 1)

    is_out_of_work = extra_work_limit_in_allowance(_SHARE_IF_LARGE if is_large else _SHARE_OF_WORK)
    max_samples = _MAX_ORDERS_IF_LARGE - len(known) if is_large else _MAX_SAMPLES
    patience = _samples_to_settle(effects, first)
    samples_at_last_change = 0
    for number in range(max_samples):
        has_settled = number - samples_at_last_change >= patience
        if is_out_of_work() or has_settled:
            break
        # Both forms decide choices, such as between equally good nodes, by the same seed. Only
        # `random_order` also varies the timing of pods, and the order of equal victims.
        choices = Choices(random_state=seed_of(number)) if is_large else chance.random_order(number)
        sample = simulate(choices)
        if sample is None:
            continue
        orders.append(sample)
        previous_effects = effects
        effects = combine_across_orders(orders)
        if _serious_numbers(effects) != _serious_numbers(previous_effects):
            samples_at_last_change = number + 1
    return SampledEffects(effects, is_one_of_many=len(orders) == 1)


def is_too_large_to_repeat(simulation: Result) -> bool:
    """Return whether a single further order of events would exceed the budget for samples."""
    return _is_large(simulation) and simulation.work > _SHARE_IF_LARGE * MAX_EXTRA_WORK


def _is_large(simulation: Result) -> bool:
    world = simulation.world
    has_many_nodes = len(world.initial.cluster.nodes) > chance.MAX_NODES_FOR_SAMPLING
    has_reached_pod_limit = any(world.unsimulated_pods.values())
    return has_many_nodes or has_reached_pod_limit


def _samples_to_settle(effects: Effects, first: Result) -> int:
    """Return after how many samples in a row without a change the search stops.

    A rare order of several preemptions may take the remaining pods of a victim that stays short.
    That is looked for as long as in the search for victims, so that `kschedx preempt` agrees.
    """
    may_lose_more = any(
        (effect.is_harmed and effect.lowest.min) or effect.gives_way for effect in effects
    )
    if may_lose_more and first.world.evictions.total() > 1:
        return chance.SAMPLES_WITHOUT_CHANGE
    return _SAMPLES_WITHOUT_CHANGE


def _serious_numbers(effects: Effects) -> set[object]:
    """Return the numbers of the serious effects, to tell whether a sample has changed any."""
    return {
        (effect.owner, effect.lowest.min, effect.after) for effect in effects if effect.is_serious
    }
