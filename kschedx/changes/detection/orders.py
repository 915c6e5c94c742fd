"""Simulates a scenario in several orders of events, and fills a `ChangeResult`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import MAX_ROLLOUTS_WITH_ARRIVALS, Target, start_obstacles
from kschedx.changes.detection.failed_starts import new_start_obstacles
from kschedx.changes.detection.other_times import with_other_times
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult, Detector
from kschedx.changes.detection.runs import as_script_run, drain_in, rollouts_in
from kschedx.changes.scenarios.drain.maintenance import MAX_NODES_OF_SMALL_DRAIN
from kschedx.changes.scenarios.failure import SimulatedFailure
from kschedx.changes.scenarios.rollout.report import RolloutOutcome, Search
from kschedx.model.api.node import Node
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.replay.simulate import chance
from kschedx.replay.simulate.effect import Effect, combine_across_orders
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import MAX_RUNS, Choices, explore, share_for
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.placing import find_ample_node, find_fitting_node
from kschedx.replay.simulate.pod_limit import exceeds_any_cluster
from kschedx.replay.simulate.sampling import may_vary, sample_effects
from kschedx.replay.simulate.scenario import Scenario, Simulated
from kschedx.replay.simulate.world import World

if TYPE_CHECKING:
    from kschedx.changes.scenarios.drain.analysis import DrainAnalysis
    from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis


_ORDERS_IF_LARGE: Final = 2
"""The least and the most favourable order."""


_SHARE_OF_ORDERS: Final = 0.8
"""The orders of events leave some of the work to the variants that are tried after them."""


def simulate_orders(
    scenario: Scenario, options: AssessmentOptions, detect: Detector
) -> ChangeResult:
    """Simulate a change in several orders of events, and analyse its rollouts and drains."""
    share = _SHARE_OF_ORDERS * share_for(len(scenario.snapshot.all(Node)))
    explored = explore(
        scenario.simulate, options.order, share=share, runs_after=_orders_worth_trying
    )
    runs = [explored.worst, *(run for run in explored.all_runs if run is not explored.worst)]
    rollouts = _analyse_rollouts(runs, options)
    drain = _analyse_drain(runs)
    runs = _with_variants(runs, [*filter(None, [drain]), *rollouts])
    samples = options.samples and options.order == "both"
    effects, is_one_of_many = _effects(runs, samples=samples)
    search = Search(explored.runs, explored.complete, max(MAX_RUNS, explored.runs))
    result = ChangeResult(options, detect, runs, effects, rollouts, drain, search, is_one_of_many)
    if samples and (worse := with_other_times(runs[0], effects)):
        result = replace(result, runs=[*runs, worse[0]], effects=worse[1], depends_on_times=True)
    return with_writes(result)


def with_writes(result: ChangeResult) -> ChangeResult:
    """Add the commands of the worst run, and the workloads that it has written."""
    world = result.world
    if result.looks_ahead:
        items = filter(None, map(world.store.workloads.get, sorted(world.subjects)))
        targets = [Target.of(e, world.initial.store.workloads.get(Owner.of(e))) for e in items]
        found = start_obstacles(targets, world, before_pods_start=False)
        obstacles = tuple(new_start_obstacles(targets, found, as_it_stands=False))
        result = replace(result, targets=targets, start_obstacles=obstacles)
    if (script := as_script_run(result.worst)) is None:
        return result
    from kschedx.changes.deploy.command_results import CommandResult, flow_of

    return replace(
        result,
        commands=[CommandResult(script, position) for position in range(len(script.ends))],
        unfinished=[owner for owner in script.unfinished if owner not in script.rollouts],
        may_roll_out=script.may_roll_out,
        flow=" ".join(flow_of(script)),
    )


def _orders_worth_trying(first: Simulated) -> int:
    """Return how many orders of events to simulate. In a large cluster, each takes long."""
    if _is_large_drain(first) or exceeds_any_cluster(first.world):
        return 1
    if rollouts_in(first):
        return MAX_RUNS
    if not _is_in_large_cluster(first):
        is_plain = isinstance(first, SimulatedFailure) and not pods_compete(first.world)
        return 1 if is_plain else MAX_RUNS
    is_certain = isinstance(first, SimulatedFailure) and first.fails_in_any_order
    return 1 if is_certain or not pods_compete(first.world) else _ORDERS_IF_LARGE


def _is_in_large_cluster(run: Simulated) -> bool:
    return len(run.world.initial.cluster.nodes) > chance.MAX_NODES


def _is_large_drain(run: Simulated) -> bool:
    drain = drain_in(run)
    return drain is not None and len(drain.maintenance.nodes) > MAX_NODES_OF_SMALL_DRAIN


def _analyse_rollouts(
    runs: Sequence[Simulated], options: AssessmentOptions
) -> list[RolloutAnalysis]:
    """Analyse each rollout, and return those with the worst outcome first."""
    if not (owners := list(rollouts_in(runs[0]))):
        return []
    from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis

    new_pods = (
        options.new_pods and options.order != "best" and len(owners) <= MAX_ROLLOUTS_WITH_ARRIVALS
    )
    found = []
    for owner in owners:
        own = [rollouts_in(run)[owner] for run in runs if owner in rollouts_in(run)]
        dip = options.dips.get(owner)
        found.append(RolloutAnalysis.of(own, options.order, with_new_pods=new_pods, dip=dip))
    return sorted(found, key=lambda each: list(RolloutOutcome).index(each.outcome))


def _analyse_drain(runs: Sequence[Simulated]) -> DrainAnalysis | None:
    if drain_in(runs[0]) is None:
        return None
    from kschedx.changes.scenarios.drain.analysis import DrainAnalysis

    return DrainAnalysis.of(list(filter(None, map(drain_in, runs))))


def _with_variants(
    runs: list[Simulated], parts: Sequence[RolloutAnalysis | DrainAnalysis]
) -> list[Simulated]:
    """Return the runs that count, the worst first. An analysis may have found a worse one."""
    views = [view for run in runs for view in (drain_in(run), *rollouts_in(run).values()) if view]
    for part in parts:
        if all(part.worst.world is not view.world for view in views):
            has_both_ends = part.best.succeeds != part.worst.succeeds
            variants = (part.worst, part.best) if has_both_ends else (part.worst,)
            return [each.scenario.whole(each) for each in variants]
    return runs


def _effects(runs: list[Simulated], *, samples: bool) -> tuple[tuple[Effect, ...], bool]:
    """Return the effects as ranges, and whether more orders would be needed. Adds to `runs`."""
    first = runs[0]
    if not (samples and first.world.settled):
        return first.effects, False
    if _is_large_drain(first):
        return first.effects, may_vary(first.effects)
    is_costly = _is_in_large_cluster(first) or isinstance(first, SimulatedFailure)
    if is_costly and may_vary(first.effects) and not pods_compete(first.world):
        return combine_across_orders([run.effects for run in runs]), False
    endings = {run.succeeds for run in runs}
    is_analysed = bool(rollouts_in(first) or drain_in(first))

    def sample(choices: Choices) -> tuple[Effect, ...] | None:
        run = first.scenario.simulate(choices)
        if not run.world.settled or (is_analysed and run.succeeds not in endings):
            return None
        runs.append(run)
        return run.effects

    sampled = sample_effects(
        [run.effects for run in runs if run.world.settled], sample, first.result
    )
    return sampled.effects, sampled.is_one_of_many


def pods_compete(world: World) -> bool:
    """Return whether a pod preempts, or a new pod has taken or could take another's only place."""
    new: dict[str, LivePod] = {}
    for event in world.events[world.events_at_start :]:
        if event.code == "preempts":
            return True
        if event.code == "created" and not is_one_per_node(event.pod.pod):
            new[event.pod.key] = event.pod
    placed = filter(None, map(world.store.pods.get, new))
    nodes = {live.key: node for live in placed if (node := world.cache.node(live.node))}

    def has_rival(live: LivePod) -> bool:
        if live.key not in nodes:
            return any(may_run_on(live.view, node) for node in nodes.values())
        if nodes[live.key].name in world.scaled_up:
            return world.scale_up_varies
        others = (other for other in new.values() if other is not live)
        if not any(may_run_on(other.view, nodes[live.key]) for other in others):
            return False
        problem = live.view, world.cluster, world.scheduler
        # The first stops at the first node that fits, but not every scheduler can do that.
        return not (find_ample_node(*problem, others=0) or find_fitting_node(*problem))

    one_of_each = {live.owner if live.ordinal is None else key: live for key, live in new.items()}
    return any(map(has_rival, one_of_each.values()))
