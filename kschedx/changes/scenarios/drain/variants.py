"""Decides whether a drain is sure to get stuck, by simulating variants of it.

The outcome can depend on things that a snapshot of the cluster does not show: the order of events
and of the nodes, the zone of a surge node, how long pods take to stop, whether a pod returns to its
node or recovers, when a taint evicts pods, and whether an operator lifts its budget.
`deciding_runs` simulates the drain both ways, so that the answer can say "may get stuck".
`find_blockers` then finds the PodDisruptionBudgets that block the drain, also on later nodes.

A "plan" (`Maintenance`) is a drain or node upgrade with its options. A "run"
(`SimulatedMaintenance`) is one simulation of a plan.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.kubectl import (
    NEEDED_OPTION,
    BlockReason,
    DrainedNode,
    UnevictedPod,
    is_skipped,
)
from kschedx.changes.scenarios.drain.maintenance import Maintenance, SimulatedMaintenance
from kschedx.model.api.node import Node
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.unready_pods import Recovery

_QUICK_STOP_SECONDS: Final = 1
"""The time that a pod takes to stop in the best case."""
_MAX_ROUNDS: Final = 10
"""Maximum number of times that a stuck drain is simulated again, each time with fewer obstacles."""
MAX_PRIMARY_NODES: Final = 4
"""Maximum number of nodes with a database's primary that are each tried as the first to go."""
_TIMING_RISK: Final = "depends on timing: in another order of events, it is not stuck"
_ZONE_RISK: Final = "depends on the zone of the surge node: in the right one, it is not stuck"
_RECOVERY_RISK: Final = "it is not stuck if the pods that are not Ready now recover"
_ORDER_RISK: Final = "the service takes the nodes in random order: in another, it is not stuck"


class DecidingRuns(Record):
    """The runs of a drain on which the answer is based."""

    worst_run: SimulatedMaintenance
    """The run that the answer describes. It succeeds only if all simulated variants do."""
    best_run: SimulatedMaintenance | None = None
    """A run that succeeds although `worst_run` fails; None if there is none."""
    depends_on: tuple[str, ...] = ()
    """Clauses for the user on what decides between `worst_run` and `best_run`.

    Empty if there is no `best_run`, or if the reason why `worst_run` fails already explains the
    doubt.
    """
    stuck_earlier: SimulatedMaintenance | None = None
    """A run that gets stuck at another obstacle, which may not be real; None if there is none.

    `worst_run` is then the same drain without that obstacle, and still gets stuck.
    """


def deciding_runs(runs: Sequence[SimulatedMaintenance]) -> DecidingRuns:
    """Return the worst run of a drain and, if its failure is not certain, a run that succeeds.

    `runs` are simulations of the same plan in different orders of events.
    """
    worst = next((run for run in runs if not run.succeeds), runs[0])
    best = next((run for run in runs if run.succeeds), worst)
    if worst.succeeds != best.succeeds:
        return DecidingRuns(worst, best, (_TIMING_RISK,))

    # All orders of events agree. Try the variants of the plan that are equally possible.
    worst = with_tested_timeout(worst)
    plan = worst.maintenance
    variant_runs = []
    variants = (
        *_other_surge_zones(plan),
        *_other_node_orders(worst),
        *_start_after_taint_evictions(worst),
    )
    for variant, clause in variants:
        variant_run = variant.simulate()
        if variant_run.succeeds and not worst.succeeds:
            return DecidingRuns(worst, variant_run, (clause,))
        if worst.succeeds and not variant_run.succeeds:
            return DecidingRuns(variant_run, worst, (clause,))
        variant_runs.append((variant_run, clause))

    # The variants agree too. Drop the pessimistic assumptions, first in the plan itself.
    best = _simulate_best_case(worst)
    if not best.succeeds:
        for variant_run, clause in variant_runs:
            best_of_variant = _simulate_best_case(variant_run)
            if best_of_variant.succeeds:
                return DecidingRuns(worst, best_of_variant, (clause,))
    return _compare_with_best_case(worst, best)


def _compare_with_best_case(
    worst: SimulatedMaintenance, best: SimulatedMaintenance
) -> DecidingRuns:
    """Choose the runs to report, given a run and the same run without pessimistic assumptions."""
    # There was no assumption to drop, or even the best case runs into the timeout.
    if best is worst or any(node.out_of_time for node in best.node_drains):
        return DecidingRuns(worst)
    if best.succeeds:
        needs_recovery = best.maintenance.recovery is not worst.maintenance.recovery
        return DecidingRuns(worst, best, (_RECOVERY_RISK,) if needs_recovery else ())
    # Even the best case gets stuck. Its obstacle is certain, so the answer describes that run.
    has_same_obstacle = _budgets_of_first_blocked_pod(worst) == _budgets_of_first_blocked_pod(best)
    return DecidingRuns(best, stuck_earlier=None if has_same_obstacle else worst)


def _budgets_of_first_blocked_pod(run: SimulatedMaintenance) -> tuple[str, ...] | None:
    """Return the keys of the budgets that keep the first blocked pod; None if no pod is blocked."""
    blocked_pods = run.blocked_pods
    return blocked_pods[0].budgets if blocked_pods else None


def with_tested_timeout(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Return the run with the timeout blamed only on nodes that more time would get drained.

    If a node times out while a budget refuses an eviction, the drain is simulated again without a
    timeout. If the same budget still blocks that node, the node is no longer marked `out_of_time`.
    """
    times_out_at_budget = any(
        node.out_of_time and any(blocked.budgets for blocked in node.blocked_pods)
        for node in run.node_drains
    )
    if not times_out_at_budget:
        return run
    plan = run.maintenance
    untimed_plan = replace(plan, options=replace(plan.options, timeout_seconds=0))
    if plan.replacement is not None:
        untimed_plan = replace(
            untimed_plan, replacement=replace(plan.replacement, replaces_by_force=False)
        )
    untimed_run = untimed_plan.simulate(run.choices.repeat())
    still_stuck = {node.node: node for node in untimed_run.node_drains if not node.is_drained}

    def correct_blame(node: DrainedNode) -> DrainedNode:
        if not node.out_of_time or node.node not in still_stuck:
            return node
        permanent_budgets = {blocked.budgets for blocked in still_stuck[node.node].blocked_pods}
        still_blocked = tuple(
            blocked
            for blocked in node.blocked_pods
            if blocked.budgets and blocked.budgets in permanent_budgets
        )
        return (
            replace(node, blocked_pods=still_blocked, out_of_time=False) if still_blocked else node
        )

    return replace(run, node_drains=tuple(map(correct_blame, run.node_drains)))


def _simulate_best_case(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Simulate the drain again without the pessimistic assumptions that block it."""
    for _ in range(_MAX_ROUNDS):
        if run.succeeds or not run.world.settled:
            break
        plan = _without_assumed_obstacle(run)
        if plan is None:
            break
        run = with_tested_timeout(plan.simulate())
    return run


def with_quick_stops(run: SimulatedMaintenance) -> Maintenance | None:
    """Return the plan with pods that stop at once, if their grace periods made it time out.

    Return None if no node timed out, or if the user has said how long pods take to stop.
    """
    plan = run.maintenance
    if plan.timing.stop_seconds is None and any(node.out_of_time for node in run.node_drains):
        return replace(plan, timing=replace(plan.timing, stop_seconds=_QUICK_STOP_SECONDS))
    return None


def with_needed_options(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Simulate the drain again with the options that kubectl asks for, such as --force.

    Return `run` itself if kubectl does not refuse a node for lack of an option.
    """
    while run.blocked_pods and run.blocked_pods[0].block_reason in NEEDED_OPTION:
        plan = run.maintenance
        options = plan.options.with_flags_for(
            {blocked.block_reason for blocked in run.all_blocked_pods}
        )
        if options == plan.options:
            # --ignore-daemonsets does not help if the pod's DaemonSet is gone. That needs --force.
            break
        run = replace(plan, options=options).simulate(run.choices.repeat())
    return run


def without_force(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Simulate an upgrade again, so that it stops at the first node that it cannot drain."""
    assert run.maintenance.replacement is not None
    strategy = replace(run.maintenance.replacement, replaces_by_force=False)
    plan = replace(run.maintenance, replacement=strategy)
    return with_tested_timeout(plan.simulate(run.choices.repeat()))


def _other_surge_zones(plan: Maintenance) -> Iterator[tuple[Maintenance, str]]:
    """Yield the plan with its surge nodes in each other zone, and a clause on that risk."""
    if plan.replacement is None or not plan.replacement.surges_in_any_zone:
        return
    nodes = plan.snapshot.all(Node)
    first_node_by_zone: dict[str, Node] = {}
    for name in plan.nodes:
        first_node_by_zone.setdefault(nodes[name].labels.get(ZONE, ""), nodes[name])
    # The plan itself copies the first node, so the first zone has been tried.
    for node in list(first_node_by_zone.values())[1:]:
        strategy = replace(plan.replacement, nodes_to_copy=(node,) * plan.replacement.surge)
        yield replace(plan, replacement=strategy), _ZONE_RISK


def primary_nodes_in_random_order(run: SimulatedMaintenance) -> list[str]:
    """Return the drained nodes with a database's primary, if the service takes nodes at random."""
    plan = run.maintenance
    if plan.replacement is None or not plan.replacement.has_random_order:
        return []
    return [name for name in plan.nodes if name in run.operators.primary_nodes]


def _other_node_orders(run: SimulatedMaintenance) -> Iterator[tuple[Maintenance, str]]:
    """If the service takes the nodes at random, yield other orders and a clause on that risk.

    The order matters for the primary of a database. With all old nodes cordoned, its operator can
    only switch over to a replica that has moved to a new node already.
    """
    plan = run.maintenance
    if not (primary_nodes := primary_nodes_in_random_order(run)):
        return
    orders: list[tuple[str, ...]] = []
    if run.succeeds:
        # Look for a failure: a primary's node comes first, before any replica has moved.
        for first in primary_nodes[:MAX_PRIMARY_NODES]:
            orders.append((first, *(name for name in plan.nodes if name != first)))
    else:
        # Look for a success: the nodes of all primaries come last.
        orders.append(tuple(sorted(plan.nodes, key=lambda name: name in primary_nodes)))
    for order in orders:
        if order != plan.nodes:
            yield replace(plan, nodes=order), _ORDER_RISK


def _start_after_taint_evictions(run: SimulatedMaintenance) -> Iterator[tuple[Maintenance, str]]:
    """Yield a plan that begins after evictions by NoExecute taints, and a clause on that risk.

    A dead node has such a taint, for example. Yield nothing if no taint will evict a pod.
    """
    if nodes := sorted({live.node for live in run.world.initial.evicted_by_taints}):
        risk = f"depends on when a taint evicts the pods of {join_few_names(nodes)}"
        yield replace(run.maintenance, after_taint_evictions=True), risk


def _without_assumed_obstacle(stuck: SimulatedMaintenance) -> Maintenance | None:
    """Return the plan with one pessimistic assumption dropped; None if none blocks the drain."""
    plan = stuck.maintenance
    if quick_plan := with_quick_stops(stuck):
        return quick_plan
    if any(blocked.block_reason is BlockReason.COMES_BACK for blocked in stuck.blocked_pods):
        # The real scheduler may not put the new pod on the drained node.
        return replace(plan, options=replace(plan.options, fails_on_new_pod=False))
    if plan.recovery is Recovery.NONE and _waits_for_recovery(stuck):
        return replace(plan, recovery=Recovery.FULL)
    return _without_liftable_budgets(stuck)


def _without_liftable_budgets(stuck: SimulatedMaintenance) -> Maintenance | None:
    """Return the plan without the budgets that operators may lift; None if none of them blocks."""
    plan = stuck.maintenance
    operators = stuck.operators
    keys: set[str] = set()
    for blocked in stuck.blocked_pods:
        keys.update(
            key for key in blocked.budgets if operators.describe_possible_release(key, blocked.pod)
        )
    if not keys:
        return None
    # An operator would replace one budget that it governs with another, so remove them all.
    for managed in set(filter(None, map(operators.writer_of, keys))):
        operator_keys = map(key_of, operators.budgets_of(managed))
        keys.update(key for key in operator_keys if operators.controls_budget(key))
    budgets = plan.snapshot.all(PodDisruptionBudget)
    keys.update(key for key in budgets if operators.unknown_owner(key))
    return without_budgets(plan, keys)


def _waits_for_recovery(stuck: SimulatedMaintenance) -> bool:
    """Whether a blocking budget covers a pod that is only assumed to stay not Ready."""
    for blocked in stuck.blocked_pods:
        for key in blocked.budgets:
            if any(_may_become_ready(live, stuck) for live in covered_pods(stuck.world, key)):
                return True
    return False


def _may_become_ready(live: LivePod, run: SimulatedMaintenance) -> bool:
    """Whether a running pod is not Ready, but too new for anybody to know that it will fail."""
    unready = run.world.initial.unready_pods
    if live.pod.status.phase != "Running" or live.ready:
        return False
    if unready.is_bound_to_fail(live, run.world.snapshot):
        return False
    return run.is_new(live) or live.key in unready.just_started


def may_all_budgets_be_lifted(stuck: SimulatedMaintenance) -> bool:
    """Whether operators may still lift the budgets of all pods that block the drain."""
    may_lift = stuck.operators.describe_possible_release
    return all(
        any(may_lift(key, blocked.pod) for key in blocked.budgets) for blocked in stuck.blocked_pods
    )


def stays_despite_room(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> bool:
    """Whether the pod stays on its node however much room the other nodes have."""
    if blocked.block_reason is not BlockReason.BUDGET:
        # Room does not help a pod that has several budgets, or a budget that cannot be counted.
        return bool(blocked.budgets) or blocked.block_reason is BlockReason.COMES_BACK
    return not blocked.pod.ready or simulated.budget_always_blocks(blocked.budgets[0], blocked.pod)


def without_budgets(plan: Maintenance, keys: Iterable[str]) -> Maintenance:
    """Return the plan for a cluster that does not have these disruption budgets."""
    snapshot = plan.snapshot
    for key in plan.snapshot.all(PodDisruptionBudget).keys() & set(keys):
        snapshot = snapshot.without_object(PodDisruptionBudget, key)
    return replace(plan, snapshot=snapshot)


class Blockers(Record):
    """Everything that stops a drain, also on nodes that the stuck drain never reaches."""

    stuck_run: SimulatedMaintenance
    """The drain as the user has asked for it."""
    run_with_options: SimulatedMaintenance
    """The same drain with the options that kubectl asks for; `stuck_run` if none is missing."""
    pod_by_budget: Mapping[str, UnevictedPod]
    """One blocked pod for each budget that stops the drain, by the budget's "namespace/name"."""
    run_without_budgets: SimulatedMaintenance | None
    """The same drain without those budgets, which succeeds.

    None if anything else stops it, such as a missing option, or if it is of a single node.
    """

    @property
    def has_budget_behind_options(self) -> bool:
        """Whether kubectl lacks an option, and a budget would stop the drain even with it."""
        run = self.run_with_options
        if run is self.stuck_run or not _budgets_of_first_blocked_pod(run):
            return False
        return describe_drain(run).outcome.is_problem


def find_blockers(first: SimulatedMaintenance) -> Blockers:
    """Find all budgets that stop a drain, given the run `first` that gets stuck.

    A drain stops at the first node that it cannot empty. To see the budgets on later nodes, it is
    simulated again without the budgets found so far, until no further budget stops it.
    """
    pod_by_budget: dict[str, UnevictedPod] = {}
    with_options = with_needed_options(first)
    plan = with_options.maintenance
    run = with_options
    with Allowance(SearchKind.BLOCKING_BUDGETS):
        for _ in range(_MAX_ROUNDS):
            newly_found = {
                key: blocked for key, blocked in _blocking_budgets(run) if key not in pod_by_budget
            }
            pod_by_budget |= newly_found
            if not newly_found or len(plan.nodes) == 1:
                break
            # These budgets are sure to block, so they need no round of their own.
            for key, blocked in _budgets_that_never_allow_eviction(with_options):
                pod_by_budget.setdefault(key, blocked)
            run = without_budgets(plan, pod_by_budget).simulate()

    # Leave out the budgets that exist only in a later round, such as those an operator creates.
    known_budgets = with_options.world.snapshot.all(PodDisruptionBudget)
    pods = {
        key: blocked
        for key, blocked in pod_by_budget.items()
        if known_budgets.keys() >= set(blocked.budgets)
    }
    unblocked = run if run.succeeds and with_options is first else None
    return Blockers(first, with_options, pods, unblocked)


def _blocking_budgets(run: SimulatedMaintenance) -> Iterator[tuple[str, UnevictedPod]]:
    """Yield (budget key, blocked pod) for the nodes that did not merely run out of time."""
    for node in run.node_drains:
        if node.out_of_time:
            continue
        for blocked in node.blocked_pods:
            for key in blocked.budgets:
                yield key, blocked


def _budgets_that_never_allow_eviction(
    stuck: SimulatedMaintenance,
) -> Iterator[tuple[str, UnevictedPod]]:
    """Yield the budgets that never allow an eviction, each with a pod that the drain must evict."""
    world = stuck.world
    plan = stuck.maintenance
    nodes = set(plan.nodes)
    for key in sorted(world.initial.snapshot.all(PodDisruptionBudget)):
        if not world.initial.pod_keys_of_budget(key):
            continue
        pods_to_evict = (
            live
            for live in world.initial.pods_of_budget(key)
            if live.node in nodes and live.ready and not is_skipped(world, live, plan.options)
        )
        example = next(pods_to_evict, None)
        budget = world.snapshot.all(PodDisruptionBudget)[key]
        # A budget that an operator has lifted in the simulation has no selector.
        is_in_force = budget.status.expected_pods and budget.spec.selector is not None
        if example is not None and is_in_force and stuck.budget_always_blocks(key, example):
            yield key, UnevictedPod(example, BlockReason.BUDGET, (key,))
