"""The verdict on a drain whose outcome depends on things that a snapshot does not show.

These are the order of events and of the nodes, the zone of a surge node, how long pods take to
stop, whether a pod returns to its node or recovers, when a taint evicts pods, and whether an
operator lifts its budget. The drain is simulated both ways.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.scenarios.drain.description import describe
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
from kschedx.model.cluster.placement import ZONE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.unready_pods import Recovery

_QUICK_STOP_SECONDS: Final = 1
_MAX_ROUNDS: Final = 10
"""Maximum number of times that a stuck drain is simulated again without one more obstacle."""
_MAX_VARIANTS: Final = 4
_TIMING_RISK: Final = "depends on timing: in another order of events, it is not stuck"
_ZONE_RISK: Final = "depends on the zone of the surge node: in the right one, it is not stuck"
_RECOVERY_RISK: Final = "it is not stuck if the pods that are not Ready now recover"
_ORDER_RISK: Final = "the service takes the nodes in random order: in another, it is not stuck"


class DecidingRuns(Record):
    """The runs of a drain that the answer is about."""

    worst: SimulatedMaintenance
    best: SimulatedMaintenance | None = None
    """A run that succeeds although `worst` fails; None if there is none."""
    depends_on: tuple[str, ...] = ()
    """Clauses on what decides between the two runs, unless the cause of `worst` says it."""
    earlier: SimulatedMaintenance | None = None
    """A run that gets stuck for an uncertain reason, which `worst` assumes away."""


def deciding_runs(runs: Sequence[SimulatedMaintenance]) -> DecidingRuns:
    """Return the worst run of a drain, and a run that shows that its failure is not certain."""
    worst = next((run for run in runs if not run.succeeds), runs[0])
    best = next((run for run in runs if run.succeeds), worst)
    if worst.succeeds != best.succeeds:
        return DecidingRuns(worst, best, (_TIMING_RISK,))
    worst = with_tested_timeout(worst)
    plan = worst.maintenance
    others = []
    variants = *_other_surge_zones(plan), *_other_node_orders(worst), *_after_taints(worst)
    for variant, clause in variants:
        other = variant.simulate()
        if other.succeeds != worst.succeeds:
            bad, good = (other, worst) if worst.succeeds else (worst, other)
            return DecidingRuns(bad, good, (clause,))
        others.append((other, clause))
    best = _best_case(worst)
    for other, clause in () if best.succeeds else others:
        if (good := _best_case(other)).succeeds:
            return DecidingRuns(worst, good, (clause,))
    if best is worst or any(node.out_of_time for node in best.drained):
        return DecidingRuns(worst)
    if best.succeeds:
        recovers = best.maintenance.recovery is not plan.recovery
        return DecidingRuns(worst, best, (_RECOVERY_RISK,) if recovers else ())
    same = {each.budgets for each in worst.blocked[:1]} == {b.budgets for b in best.blocked[:1]}
    return DecidingRuns(best, earlier=None if same else worst)


def with_tested_timeout(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Blame the timeout only for the nodes that a drain without it would empty."""
    if not any(
        node.out_of_time and any(each.budgets for each in node.blocked) for node in run.drained
    ):
        return run
    plan = run.maintenance
    patient = replace(plan, options=replace(plan.options, timeout_seconds=0))
    if plan.replacement is not None:
        patient = replace(patient, replacement=replace(plan.replacement, by_force=False))
    stuck = {n.node: n for n in patient.simulate(run.choices.repeat()).drained if not n.drained}

    def tested(node: DrainedNode) -> DrainedNode:
        budgets = {each.budgets for each in stuck[node.node].blocked} if node.node in stuck else ()
        lasting = tuple(each for each in node.blocked if each.budgets and each.budgets in budgets)
        return replace(node, blocked=lasting, out_of_time=False) if lasting else node

    return replace(run, drained=tuple(tested(n) if n.out_of_time else n for n in run.drained))


def _best_case(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Simulate the drain again without the pessimistic assumptions that block it."""
    for _ in range(_MAX_ROUNDS):
        if (
            run.succeeds
            or not run.world.settled
            or (plan := _without_assumed_obstacle(run)) is None
        ):
            break
        run = with_tested_timeout(plan.simulate())
    return run


def with_quick_stops(run: SimulatedMaintenance) -> Maintenance | None:
    """Return the plan with pods that stop at once, if their grace periods made it time out."""
    plan = run.maintenance
    if plan.timing.stop_seconds is None and any(node.out_of_time for node in run.drained):
        return replace(plan, timing=replace(plan.timing, stop_seconds=_QUICK_STOP_SECONDS))
    return None


def with_needed_options(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Return the drain as it goes once kubectl has the options without which it refuses a node."""
    while run.blocked and run.blocked[0].why in NEEDED_OPTION:
        plan = run.maintenance
        options = plan.options.accepting({each.why for each in run.all_blocked})
        if options == plan.options:  # the pod of a DaemonSet that is gone needs --force
            break
        run = replace(plan, options=options).simulate(run.choices.repeat())
    return run


def without_force(run: SimulatedMaintenance) -> SimulatedMaintenance:
    """Return the same upgrade, but ended at the first node that would be removed by force."""
    assert run.maintenance.replacement is not None
    patient = replace(run.maintenance.replacement, by_force=False)
    plan = replace(run.maintenance, replacement=patient)
    return with_tested_timeout(plan.simulate(run.choices.repeat()))


def _other_surge_zones(plan: Maintenance) -> Iterator[tuple[Maintenance, str]]:
    """Yield the plan with its surge nodes in each other zone, and a clause on that risk."""
    if plan.replacement is None or not plan.replacement.any_zone:
        return
    by_zone: dict[str, Node] = {}
    for node in map(plan.snapshot.all(Node).__getitem__, plan.nodes):
        by_zone.setdefault(node.labels.get(ZONE, ""), node)
    for node in list(by_zone.values())[1:_MAX_VARIANTS]:
        moved = replace(plan.replacement, models=(node,) * plan.replacement.surge)
        yield replace(plan, replacement=moved), _ZONE_RISK


def _other_node_orders(run: SimulatedMaintenance) -> Iterator[tuple[Maintenance, str]]:
    """Yield the plan with a primary's node first or all of them last, if the order is random.

    With all old nodes cordoned, a switchover needs a replica that has moved already.
    """
    plan = run.maintenance
    if plan.replacement is None or not plan.replacement.any_order:
        return
    primaries = [name for name in plan.nodes if name in run.operators.primary_nodes]
    orders = [(name, *(n for n in plan.nodes if n != name)) for name in primaries[:_MAX_VARIANTS]]
    last = tuple(sorted(plan.nodes, key=primaries.__contains__))
    for order in orders if run.succeeds else [last]:
        if order != plan.nodes:
            yield replace(plan, nodes=order), _ORDER_RISK


def _after_taints(run: SimulatedMaintenance) -> Iterator[tuple[Maintenance, str]]:
    """Yield the plan as it goes once taints have evicted their pods, as on a dead node."""
    if nodes := sorted({live.node for live in run.world.initial.evicted_by_taints}):
        risk = f"depends on when a taint evicts the pods of {join_few_names(nodes)}"
        yield replace(run.maintenance, after_taint_evictions=True), risk


def _without_assumed_obstacle(stuck: SimulatedMaintenance) -> Maintenance | None:
    """Return the plan with one pessimistic assumption dropped; None if none blocks the drain."""
    plan = stuck.maintenance
    operators = stuck.operators
    if quick := with_quick_stops(stuck):
        return quick
    if any(each.why is BlockReason.COMES_BACK for each in stuck.blocked):
        return replace(plan, options=replace(plan.options, until_empty=False))
    if plan.recovery is Recovery.NONE and _waits_for_recovery(stuck):
        return replace(plan, recovery=Recovery.FULL)
    keys = {k for each in stuck.blocked for k in each.budgets if operators.may_lift(k, each.pod)}
    if not keys:
        return None
    # An operator would replace one budget that it governs with another.
    for managed in set(filter(None, map(operators.writer_of, keys))):
        keys.update(filter(operators.governs, map(key_of, operators.budgets_of(managed))))
    budgets = plan.snapshot.all(PodDisruptionBudget)
    return without_budgets(plan, {*keys, *filter(operators.unknown_owner, budgets)})


def _waits_for_recovery(stuck: SimulatedMaintenance) -> bool:
    """Whether a blocking budget covers a pod that is only assumed to stay not Ready."""
    unready = stuck.world.initial.unready
    world = stuck.world
    pods = (
        live for each in stuck.blocked for key in each.budgets for live in covered_pods(world, key)
    )
    return any(
        live.pod.status.phase == "Running"
        and not (live.ready or unready.is_bound_to_fail(live))
        and (stuck.is_new(live) or live.key in unready.young)
        for live in pods
    )


def may_be_lifted(stuck: SimulatedMaintenance) -> bool:
    """Whether operators may still lift the budgets of all pods that block the drain."""
    may_lift = stuck.operators.may_lift
    return all(any(may_lift(key, each.pod) for key in each.budgets) for each in stuck.blocked)


def never_leaves(simulated: SimulatedMaintenance, blocked: UnevictedPod) -> bool:
    """Whether the pod stays on its node however much room the other nodes have."""
    if blocked.why is not BlockReason.BUDGET:
        return bool(blocked.budgets) or blocked.why is BlockReason.COMES_BACK
    return not blocked.pod.ready or simulated.never_allows(blocked.budgets[0], blocked.pod)


def without_budgets(plan: Maintenance, keys: Iterable[str]) -> Maintenance:
    """Return the plan for a cluster that does not have these disruption budgets."""
    snapshot = plan.snapshot
    for key in plan.snapshot.all(PodDisruptionBudget).keys() & set(keys):
        snapshot = snapshot.without_object(PodDisruptionBudget, key)
    return replace(plan, snapshot=snapshot)


class Blockers(Record):
    """All that stops a drain, also on nodes that it never gets to."""

    stuck: SimulatedMaintenance
    with_options: SimulatedMaintenance
    """The same drain once kubectl has the options that it needs; `stuck` if it has them."""
    pods: Mapping[str, UnevictedPod]
    """A blocked pod for each budget that stops the drain."""
    unblocked: SimulatedMaintenance | None
    """The drain of several nodes without those budgets, if nothing else stops it."""

    @property
    def has_budget_behind_options(self) -> bool:
        """Whether kubectl lacks an option, and a budget would stop the drain even with it."""
        further = self.with_options
        is_budget = any(each.budgets for each in further.blocked[:1])
        return further is not self.stuck and is_budget and describe(further).outcome.finding


def find_blockers(first: SimulatedMaintenance) -> Blockers:
    """Simulate a stuck drain again without the budgets found so far, until no other stops it."""
    found: dict[str, UnevictedPod] = {}
    run = stuck = with_needed_options(first)
    plan = stuck.maintenance
    with Allowance(SearchKind.BLOCKING_BUDGETS):
        for _ in range(_MAX_ROUNDS):
            blocked = [pod for node in run.drained if not node.out_of_time for pod in node.blocked]
            new = {key: each for each in blocked for key in each.budgets if key not in found}
            found |= new
            if not new or len(plan.nodes) == 1:
                break
            for key, each in _never_evicted(stuck):
                found.setdefault(key, each)
            run = without_budgets(plan, found).simulate()
    stored = stuck.world.snapshot.all(PodDisruptionBudget)
    pods = {key: each for key, each in found.items() if stored.keys() >= set(each.budgets)}
    return Blockers(first, stuck, pods, run if run.succeeds and stuck is first else None)


def _never_evicted(stuck: SimulatedMaintenance) -> Iterator[tuple[str, UnevictedPod]]:
    """Yield the budgets that never allow an eviction, each with a pod that the drain must evict."""
    world = stuck.world
    plan = stuck.maintenance
    nodes = set(plan.nodes)
    for key in filter(
        world.initial.covered_keys, sorted(world.initial.snapshot.all(PodDisruptionBudget))
    ):
        pods = world.initial.covered_pods(key)
        leave = (each for each in pods if each.node in nodes and each.ready)
        live = next((each for each in leave if not is_skipped(world, each, plan.options)), None)
        budget = world.snapshot.all(PodDisruptionBudget)[key]
        counted = budget.status.expected_pods and budget.spec.selector is not None
        if live is not None and counted and stuck.never_allows(key, live):
            yield key, UnevictedPod(live, BlockReason.BUDGET, (key,))
