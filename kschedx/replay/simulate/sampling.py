"""The effects of a change over several orders of events, where these can differ."""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.base.work import MAX_EXTRA_WORK, spare_limit
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.effect import Effect, combine_across_orders
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.orders import Choices, seed_of
from kschedx.replay.simulate.run import Result

_MAX_SAMPLES: Final = 40
_SAMPLES_WITHOUT_CHANGE: Final = 10
"""The search stops after this many samples in a row have widened no range."""
_SHARE_OF_WORK: Final = 4
"""The work for the samples in a small cluster, as a multiple of `MAX_EXTRA_WORK`."""
_MAX_ORDERS_IF_LARGE: Final = 3
_SHARE_IF_LARGE: Final = 0.5

Effects = tuple[Effect, ...]


class Sampled(Record):
    """The effects of a change as ranges."""

    effects: Effects
    is_one_of_many: bool = False
    """Whether they depend on the order of events, and the work limit left only one."""


def may_vary(effects: Effects) -> bool:
    """Return whether pods are preempted, or several workloads compete for too little room."""
    others = [each for each in effects if each.is_bystander]
    is_preempted = any(Disruption.PREEMPTED in each.disruptions for each in others)
    return is_preempted or (len(others) > 1 and any(each.unplaced for each in others))


def sample_effects(
    known: Sequence[Effects], simulate: Callable[[Choices], Effects | None], first: Result
) -> Sampled:
    """Simulate further orders of events, until they show nothing new or the work is used up.

    `known` are the effects in the orders that were simulated already, the least favourable first.
    `simulate` returns None for an order that ends otherwise, and so does not count. `first` is a
    run that shows what one order costs.
    """
    orders = list(known)
    is_large = len(first.world.initial.cluster.nodes) > chance.MAX_NODES
    is_large |= any(first.world.unsimulated_pods.values())  # a workload is at the limit of pods
    effects = combine_across_orders(orders)
    if not may_vary(effects):
        return Sampled(effects)
    if is_large and first.work > _SHARE_IF_LARGE * MAX_EXTRA_WORK:
        return Sampled(effects, is_one_of_many=len(orders) == 1)
    is_enough = spare_limit(_SHARE_IF_LARGE if is_large else _SHARE_OF_WORK)
    last_change = 0
    for number in range(_MAX_ORDERS_IF_LARGE - len(known) if is_large else _MAX_SAMPLES):
        if is_enough() or number - last_change >= _SAMPLES_WITHOUT_CHANGE:
            break
        choices = Choices(sample=seed_of(number)) if is_large else chance.order_by_chance(number)
        if (found := simulate(choices)) is None:
            continue
        orders.append(found)
        before = effects
        effects = combine_across_orders(orders)
        if _figures(effects) != _figures(before):
            last_change = number + 1
    return Sampled(effects, is_one_of_many=len(orders) == 1)


def _figures(effects: Effects) -> set[object]:
    return {(each.owner, each.lowest.min, each.after) for each in effects if each.is_serious}
