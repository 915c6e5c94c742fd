"""Simulates a change in several orders of events, and collects the facts in a `ChangeResult`.

Kubernetes leaves the order of many events open, such as which of two pods is scheduled first. A
rollout may therefore complete in one order and get stuck in another. A "run" is the simulation of
one order. Its "effects" say how many Ready pods each workload keeps, and become ranges over all
runs. Runs take long in a large cluster, so this module also decides how many are worth trying.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.work import extra_work_limit_in_allowance, work_done
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.other_times import with_other_times
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.runs import as_script_run, drain_in, rollouts_in
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.model.api.node import Node
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.effect import Effect, combine_across_orders
from kschedx.replay.simulate.orders import (
    MAX_RUNS,
    Choices,
    Exploration,
    TieOrder,
    explore,
    work_share_for_cluster,
)
from kschedx.replay.simulate.pod_limit import exceeds_any_cluster
from kschedx.replay.simulate.rivals import (
    may_lose_last_room,
    pods_compete,
    waits_beside_pending_rival,
)
from kschedx.replay.simulate.sampling import is_too_large_to_repeat, may_vary, sample_effects
from kschedx.replay.simulate.scenario import Scenario, Simulated
from kschedx.replay.simulate.ties import (
    creates_pods_of_several_workloads,
    deletion_order_may_matter,
    has_ties,
    shuffled_orders,
    waiting_pod_competes,
)
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.deploy.command_results import CommandResult, describe_script_flow
lazy from kschedx.changes.scenarios.drain.analysis import DrainAnalysis
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis

_ORDERS_IF_LARGE: Final = 2
"""The fewest orders that can show both outcomes: the least and the most favourable one."""


_SHARE_OF_ORDERS: Final = 0.8
"""The part of the computing budget for orders of events. The rest is for later simulations."""
_WORK_IF_AMPLE_ROOM: Final = 1_000_000
"""The units of work for the orders of a rollout or drain that completes with room to spare."""
_ORDINARY_EVENTS: Final = frozenset(
    {"created", "unschedulable", "woken", "bound", "ready", "deleted", "stopped", "gone"}
)
"""The events of a pod that at worst waits for room: no quota, volume or autoscaler is involved."""
_WORK_WITHOUT_ANALYSIS: Final = 125_000
"""The units of work for the orders of `simulate_without_analysis`, which runs once for each fix.

The least and the most favourable order are simulated even if they take more.
"""


def simulate_orders(
    scenario: Scenario, options: AssessmentOptions, detect: Detector
) -> ChangeResult:
    """Simulate a change in several orders of events, and analyse its rollouts and its drain.

    `detect` is the function with which the result later finds its risks and doubts.
    """
    samples = options.samples_more_orders and options.event_order == "both"
    explored, runs = _explore(scenario, options.event_order, _orders_worth_trying, ties=samples)
    rollouts = _analyse_rollouts(runs, options)
    drain = _analyse_drain(runs)
    runs = _deciding_runs(runs, [*filter(None, [drain]), *rollouts])
    effects, is_one_of_many = _effects_over_orders(runs, samples=samples)
    search = Search(explored.runs, explored.complete, max(MAX_RUNS, explored.runs))
    result = ChangeResult(options, detect, runs, effects, rollouts, drain, search, is_one_of_many)
    is_left_pending = any(item.unplaced_count and item.after.min < item.before for item in effects)
    if result.worst_run.succeeds and not is_left_pending:
        result = replace(result, untried_order_may_fail=_untried_order_may_fail(explored, runs))
    if samples and (worse := with_other_times(runs[0], effects)):
        worse_run, worse_effects = worse
        result = replace(
            result, runs=[*runs, worse_run], effects=worse_effects, depends_on_times=True
        )
    return with_targets_and_commands(result)


def simulate_without_analysis(
    scenario: Scenario, needs_samples: Callable[[World], bool]
) -> list[Simulated]:
    """Return the runs that `simulate_orders` has, the worst first, but for its analyses' variants.

    Those ask what else could go wrong, as when another pod arrives during a rollout. A
    simulation that takes long gets fewer orders.
    `needs_samples` tells from the end of a run whether pseudo-random orders are worth their cost.
    """
    start = work_done()

    def runs_after(first: Simulated) -> int:
        affordable = _WORK_WITHOUT_ANALYSIS // max(work_done() - start, 1)
        return min(_orders_without_analysis(first), max(affordable, _ORDERS_IF_LARGE))

    is_small_cluster = len(scenario.snapshot.all(Node)) <= chance.MAX_NODES_FOR_SAMPLING
    _, runs = _explore(scenario, "both", runs_after, ties=is_small_cluster)
    samples = any(needs_samples(run.world) for run in runs)
    effects, _ = _effects_over_orders(runs, samples=samples)
    worse = with_other_times(runs[0], effects)
    return [*runs, worse[0]] if worse else runs


def _explore(
    scenario: Scenario, order: str, runs_after: Callable[[Simulated], int], *, ties: bool
) -> tuple[Exploration[Simulated], list[Simulated]]:
    """Search for an order of events that fails. Return the search and its runs, worst first.

    With `ties`, simultaneous events also come in other orders if pods race for room.
    """
    share = _SHARE_OF_ORDERS * work_share_for_cluster(len(scenario.snapshot.all(Node)))
    explored = explore(scenario.simulate, order, share=share, runs_after=runs_after)
    if ties and (_may_race_for_room(explored.worst.world) or _needs_shuffling(explored.worst)):
        explored = _with_other_tie_orders(explored)
    others = (run for run in explored.all_runs if run is not explored.worst)
    return explored, [explored.worst, *others]


def _untried_order_may_fail(explored: Exploration[Simulated], runs: Sequence[Simulated]) -> bool:
    """Return whether a search without a failure has left out orders in which a rival may win."""
    world = runs[0].world
    if (explored.ran_out_of_work or world.has_left_out_choices) and may_lose_last_room(world):
        return True
    # The usual number of orders is enough, unless a rival has really made a new pod wait.
    is_partial = not explored.complete and explored.runs > 1
    return is_partial and any(waits_beside_pending_rival(run.world) for run in runs)


def _may_race_for_room(world: World) -> bool:
    """Return whether another `TieOrder` may give room to another workload."""
    if exceeds_any_cluster(world) or not world.settled or not has_ties(world):
        return False
    return _workloads_compete(world)


def _needs_shuffling(run: Simulated) -> bool:
    """Return whether a run may succeed only by the order in which equal pods were deleted."""
    return run.succeeds and deletion_order_may_matter(run.world)


def _workloads_compete(world: World) -> bool:
    """Return whether one workload may have taken room that another one needs."""
    if waiting_pod_competes(world):
        return True
    return creates_pods_of_several_workloads(world) and pods_compete(world)


def _with_other_tie_orders(explored: Exploration[Simulated]) -> Exploration[Simulated]:
    """Add the runs that end in a new way if simultaneous events come in another order.

    The reversed order shows whether ties matter. Only then are they shuffled too, since a third
    rival is the first in neither order. Only shuffling varies the order of deletions.
    """
    first = explored.worst
    if is_too_large_to_repeat(first.result):
        return replace(explored, ran_out_of_work=True)
    known_endings = set(map(_ending, explored.all_runs or [first]))
    is_out_of_work = extra_work_limit_in_allowance(1)
    for choices in (Choices(tie_order=TieOrder.REVERSED), *shuffled_orders()):
        if choices.tie_order is TieOrder.SHUFFLED and is_out_of_work():
            return replace(explored, ran_out_of_work=True)
        run = first.scenario.simulate(choices)
        if run.world.settled and _ending(run) not in known_endings:
            known_endings.add(_ending(run))
            explored = explored.with_run(run)
        elif choices.tie_order is TieOrder.REVERSED and not _needs_shuffling(first):
            break
    return explored


def _ending(run: Simulated) -> tuple[bool, frozenset[tuple[Owner, int]]]:
    """Return whether a run succeeds, and the Ready pods of the workloads that gain or lose some."""
    changed = (effect for effect in run.effects if effect.after.min != effect.before)
    return run.succeeds, frozenset((effect.owner, effect.after.min) for effect in changed)


def with_targets_and_commands(result: ChangeResult) -> ChangeResult:
    """Return `result` with the workloads that its worst run writes, and a script's commands."""
    world = result.world
    # Targets serve the tests of what follows a change, such as the next restart. The world's
    # `target_workloads` are the workloads that the change alters on purpose.
    if result.looks_ahead:
        written = filter(None, map(world.store.workloads.get, sorted(world.target_workloads)))
        old_workloads = world.initial.store.workloads
        targets = [
            Target.in_cluster(item, old_workloads.get(Owner.of(item)), result.before)
            for item in written
        ]
        result = replace(result, targets=targets)
    if (script := as_script_run(result.worst_run)) is None:
        return result
    return replace(
        result,
        commands=[CommandResult(script, position) for position in range(len(script.command_ends))],
        unfinished_workloads=[
            owner for owner in script.unfinished_workloads if owner not in script.rollouts
        ],
        may_roll_out=script.may_roll_out,
        script_flow_text=" ".join(describe_script_flow(script)),
    )


def _orders_worth_trying(first: Simulated) -> int:
    """Return how many orders of events to simulate, judging by the `first` run."""
    if exceeds_any_cluster(first.world):
        return 1
    affordable = _WORK_IF_AMPLE_ROOM // max(first.result.work, 1)
    if rollouts_in(first):
        # After the least and the most favourable order, the others vary only the last few of a long
        # rollout's choices.
        if affordable < MAX_RUNS and _completes_without_rivals(first):
            return max(affordable, _ORDERS_IF_LARGE)
        return MAX_RUNS
    if not _is_in_large_cluster(first):
        if affordable < MAX_RUNS and drain_in(first) and first.succeeds:
            return MAX_RUNS if pods_compete(first.world) else max(affordable, 1)
        is_simple_failure = isinstance(first, SimulatedFailure) and not pods_compete(first.world)
        return 1 if is_simple_failure else MAX_RUNS
    # In a large cluster each order takes long, so a second one is tried only if it can matter.
    always_fails = isinstance(first, SimulatedFailure) and first.fails_in_any_order
    if always_fails or not pods_compete(first.world):
        return 1
    # Too few orders can hide a failure. Once one is known, they can only hide a lucky success.
    return MAX_RUNS if first.succeeds else _ORDERS_IF_LARGE


def _completes_without_rivals(run: Simulated) -> bool:
    """Return whether the change succeeds, and its pods only ever wait for their own old pods."""
    world = run.world
    if not run.succeeds or world.choices.races or world.initial.cluster.waiting:
        return False
    if not _ORDINARY_EVENTS.issuperset(event.code for event in world.events):
        return False
    return not (creates_pods_of_several_workloads(world) or pods_compete(world))


def _orders_without_analysis(first: Simulated) -> int:
    """Like `_orders_worth_trying`, but in a large cluster a rollout is no reason for more."""
    if not _is_in_large_cluster(first):
        return _orders_worth_trying(first)
    may_differ = not first.succeeds or pods_compete(first.world)
    return min(_orders_worth_trying(first), _ORDERS_IF_LARGE) if may_differ else 1


def _is_in_large_cluster(run: Simulated) -> bool:
    return len(run.world.initial.cluster.nodes) > chance.MAX_NODES_FOR_SAMPLING


def _analyse_rollouts(
    runs: Sequence[Simulated], options: AssessmentOptions
) -> list[RolloutAnalysis]:
    """Analyse each rollout, and return those with the worst outcome first."""
    if not (owners := list(rollouts_in(runs[0]))):
        return []
    with_arriving_pods = options.tests_arriving_pods and options.event_order != "best"
    analyses = []
    for owner in owners:
        rollout_runs = [rollouts_in(run)[owner] for run in runs if owner in rollouts_in(run)]
        dip = options.replicas_during_dips.get(owner)
        analyses.append(
            RolloutAnalysis.of(
                rollout_runs, options.event_order, with_new_pods=with_arriving_pods, dip=dip
            )
        )
    return sorted(analyses, key=lambda analysis: analysis.outcome.rank)


def _analyse_drain(runs: Sequence[Simulated]) -> DrainAnalysis | None:
    if drain_in(runs[0]) is None:
        return None
    return DrainAnalysis.of(list(filter(None, map(drain_in, runs))))


def _deciding_runs(
    runs: list[Simulated], analyses: Sequence[RolloutAnalysis | DrainAnalysis]
) -> list[Simulated]:
    """Return the runs on which the verdict rests, the worst first.

    Usually these are `runs`. But the analysis of a rollout or a drain simulates further variants.
    If one of those is its worst case, that variant replaces `runs`, together with the best case if
    that ends differently.
    """
    parts = [part for run in runs for part in (drain_in(run), *rollouts_in(run).values()) if part]
    for analysis in analyses:
        if all(analysis.worst_run.world is not part.world for part in parts):
            variants = [analysis.worst_run]
            if analysis.best_run.succeeds != analysis.worst_run.succeeds:
                variants.append(analysis.best_run)
            return [variant.scenario.whole_simulation(variant) for variant in variants]
    return runs


def _effects_over_orders(
    runs: list[Simulated], *, samples: bool
) -> tuple[tuple[Effect, ...], bool]:
    """Return the effects as ranges, and whether untried orders of events may have other effects.

    With `samples`, further orders may be simulated. Their runs are appended to `runs`.
    """
    first = runs[0]
    # A simulation has `settled` if it has reached a final state.
    if not (samples and first.world.settled):
        return first.effects, False
    is_costly = _is_in_large_cluster(first) or isinstance(first, SimulatedFailure)
    if is_costly and may_vary(first.effects) and not pods_compete(first.world):
        return combine_across_orders([run.effects for run in runs]), False
    known_endings = {run.succeeds for run in runs}
    is_analysed = bool(rollouts_in(first) or drain_in(first))

    def sample(choices: Choices) -> tuple[Effect, ...] | None:
        run = first.scenario.simulate(choices)
        # A run with a new ending would contradict the finished analysis of the rollout or drain.
        if not run.world.settled or (is_analysed and run.succeeds not in known_endings):
            return None
        runs.append(run)
        return run.effects

    known_effects = [run.effects for run in runs if run.world.settled]
    sampled = sample_effects(known_effects, sample, first.result)
    return sampled.effects, sampled.is_one_of_many
