"""Advice for drains that a replay cannot test, such as to repair a pod first."""

from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from itertools import islice
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.drains import cordon
from kschedx.advice.edits.edit import Cost
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedies.diagnosis_steps.own_spec import memory_diff
from kschedx.advice.remedies.drains.node_steps import drain_command, option_harm
from kschedx.advice.remedies.drains.operators import (
    budget_check,
    mover_step,
    unknown_owner_steps,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import MAX_NAMES_LISTED, noun_and_names
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.local_data import tied_node
from kschedx.changes.scenarios.drain.maintenance import NodeReturn, SimulatedMaintenance
from kschedx.changes.scenarios.drain.operators.reaction import first_down, is_up
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.health import OUT_OF_MEMORY, fault_of
from kschedx.model.cluster.printed_commands import (
    delete_command,
    join_commands,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.live_pod import LivePod

_LETS_GO: Final = "the budget allows the eviction"


def with_advice_on_budget(
    simulated: SimulatedMaintenance, fixes: tuple[Candidate, ...]
) -> list[Candidate]:
    """Add advice that gets past a budget as it is."""
    # A Pending pod needs no advice if a tested fix gets past it without giving anything up.
    has_fix = any(fix.replayed and fix.cost <= Cost.NODE_ADDED for fix in fixes)
    # Nothing shows that an unknown operator ever lifts its budget.
    guesses = (replace(step, is_guess=True) for step in unknown_owner_steps(simulated))
    steps = *islice(_first_steps(simulated, has_fix=has_fix), 1), *guesses
    return [*fixes, *map(Candidate.of_manual_step, steps)]


def _first_steps(simulated: SimulatedMaintenance, *, has_fix: bool) -> Iterator[ManualStep]:
    operators = simulated.operators
    world = simulated.world
    for blocked in simulated.blocked[:1]:
        for key in blocked.budgets:
            obstacle = operators.obstacle(key, blocked.pod)
            if obstacle and obstacle.advice:
                command = kubectl("uncordon", blocked.pod.node) if obstacle.uncordons else ""
                step = ManualStep(obstacle.advice, command=command, result=_LETS_GO)
                yield step if command else step.with_check(budget_check(key))
            if mover := operators.mover_pod(key):
                yield mover_step(simulated, blocked.pod, mover)
            is_refusing = operators.writer_of(key) or blocked.why is BlockReason.BUDGET
            if not is_refusing or simulated.never_allows(key, blocked.pod):
                continue
            pods = [obstacle.waits_for] if obstacle else covered_pods(world, key)
            old = [live for live in pods if live and not (live.terminal or simulated.is_new(live))]
            down = first_down(live for live in old if live.node or not has_fix)
            # New pods that fail are assumed to have the fault of the evicted ones.
            failing = world.initial.unready.of(world.store.workload_of(blocked.pod))
            if down:
                awaited = _awaited(simulated, key, old, pending_first=not has_fix)
                yield _repair(awaited, world.initial.cluster)
            elif failing and not obstacle:
                yield _repair(failing[:1], world.initial.cluster)


def _awaited(
    simulated: SimulatedMaintenance, key: str, pods: Iterable[LivePod], *, pending_first: bool
) -> list[LivePod]:
    """Return the fewest of these pods that must get Ready for a budget to allow the evictions."""
    status = simulated.world.snapshot.all(PodDisruptionBudget)[key].status
    node = simulated.blocked[0].pod.node
    up = list[LivePod]()
    down = list[LivePod]()
    for live in pods:
        (up if is_up(live) else down).append(live)
    down.sort(key=lambda live: (live.node == node, bool(live.node) is pending_first))
    missing = max(status.desired_healthy - status.current_healthy, 0)
    # A pod that is not Ready may leave once the budget is met. A Ready one takes one more.
    evicts_ready = any(live.node == node for live in (*up, *down[:missing]))
    return down[: max(missing + evicts_ready, 1)]


def last_check(simulated: SimulatedMaintenance) -> Check:
    """Return where to look if no fix is known. The pods that the drain evicts do not exist yet."""
    for blocked in simulated.blocked[:1]:
        for key in blocked.budgets[:1]:
            budget = simulated.world.snapshot.all(PodDisruptionBudget)[key]
            return checks.described(budget, "its events, and the owner who can loosen it")
        if not simulated.is_new(blocked.pod):
            return checks.described(blocked.pod.pod, "its controller, and its last events")
    node = simulated.stopped_at or simulated.maintenance.nodes[0]
    return checks.node_pods(node, "the pods that have to leave")


def _repair(pods: Sequence[LivePod], cluster: ClusterView) -> ManualStep:
    """Return the advice for the pods that have kept a budget at zero since before the drain."""
    live = pods[0]
    names = noun_and_names("pod", [each.key for each in pods])
    action = (
        f"Get {names} {'replaced' if all(each.terminating for each in pods) else 'Ready'} first"
    )
    step = ManualStep(action, result=_LETS_GO)
    if not live.node or live.terminating:
        return replace(step, confirm=kschedx("why", live.key))
    fault = fault_of(live.pod, cluster)
    if fault is None or not fault.container or not _crashes(live.pod):
        return (
            _deletion(live) if live.owner and len(pods) == 1 else step.with_check(_events_of(live))
        )
    step = replace(step, is_guess=True)  # whatever was simulated comes first
    if fault.state == OUT_OF_MEMORY:
        action = f"{action}, with a higher memory limit for {fault.container}"
        step = replace(step, action=action, diff=memory_diff(live.pod, fault.container))
    return step.with_check(Check(log_command(live.pod, fault.container), "why it has crashed"))


def _crashes(pod: Pod) -> bool:
    statuses = *pod.status.init_container_statuses, *pod.status.container_statuses
    return any(each.restart_count or each.state.waiting for each in statuses if not each.ready)


def _events_of(live: LivePod) -> Check:
    return checks.described(live.pod, "why it is not Ready")


def _deletion(live: LivePod) -> ManualStep:
    """Return the advice for a pod that runs and is not Ready. A new one often is."""
    step = ManualStep(
        f"Delete pod {live.key}, which is not Ready, so that it is replaced",
        command=delete_command([live.key]),
        result=f"{_LETS_GO}, once the new pod is Ready",
        deleted_pods=(live.key,),
    )
    return step.with_check(_events_of(live))


def manual_fixes(simulated: SimulatedMaintenance, run: DrainRun) -> tuple[Candidate, ...]:
    """Return advice on operators' budgets, lost local volumes and a managed service's timeout."""
    return tuple(map(Candidate.of_manual_step, _steps(simulated, run)))


def _steps_for_tied_pod(
    simulated: SimulatedMaintenance, down: LivePod, blocked: LivePod
) -> Iterator[ManualStep]:
    """Yield advice for an operator's budget whose awaited pod needs a drained node."""
    node, claims = tied_node(down, simulated)
    replacement = simulated.maintenance.replacement
    if not node or not simulated.is_new(down):
        return
    owner = simulated.operators.managed_of(down) or simulated.world.store.workload_of(down)
    pods = kubectl("get", "pods", "-n", down.pod.namespace, "-o", "wide")
    if replacement is not None and replacement.comes_back is NodeReturn.NEW_NAME:
        tied = partial(ManualStep, confirm=pods, look_for=f"the nodes of the pods of {owner}")
        yield tied(
            "Upgrade the nodes in place, so that they keep their names and disks",
            result=f"the pods of {owner} start again on the nodes that they are tied to",
        )
        yield tied(
            f"Add the new nodes first, and move the data of {owner} to them",
            (Row(Label.NOTE, "then remove its pods from the old nodes, one node at a time"),),
            result="no pod is tied to an old node",
        )
    elif claims and blocked.node == node:
        initial = simulated.world.initial
        operators = simulated.operators
        here = (initial.store.pods[view.key] for view in initial.cluster.nodes[node].pods)
        to_delete = tuple(sorted(live.key for live in here if operators.managed_of(live) == owner))
        # Without the cordon, the pods would come back at once.
        first = filter(None, [cordon([node], initial.cluster)])
        yield ManualStep(
            f"Delete the pods of {owner} on {node} while the drain waits",
            (
                Row(
                    Label.HARM, f"bypasses the budget: they are all down until {node} is uncordoned"
                ),
            ),
            join_commands((*first, delete_command(to_delete))),
            result="the drain goes on",
            deleted_pods=to_delete,
            remedy=RemedyKind.DRAIN_FLAG,
        )
        yield ManualStep(
            f"Delete {noun_and_names('claim', claims)} and pod {down.key} while the drain waits",
            (
                Row(Label.HARM, "its data is lost, so other replicas must have it"),
                Row(Label.NOTE, f"repeat that for any other pod that is tied to {node}"),
            ),
            loses_data=True,
            confirm=pods,
            look_for=f"Ready pods of {owner} on other nodes",
            result="the pod starts with an empty volume, if another node can provide one",
            remedy=RemedyKind.LOSE_DATA,
        )


def _steps(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[ManualStep]:
    for blocked in simulated.blocked[:1]:
        for key in blocked.budgets:
            managed = simulated.operators.writer_of(key)
            if managed and managed.rules.advice and simulated.never_allows(key, blocked.pod):
                reverts = f"{managed.rules.operator} reverts changes to the budget itself"
                action = f"Change {managed}: {managed.rules.advice}"
                step = ManualStep(
                    action,
                    (Row(Label.NOTE, reverts),),
                    result=_LETS_GO,
                    remedy=RemedyKind.LOOSEN_BUDGET,
                )
                yield step.with_check(budget_check(key))
            obstacle = simulated.operators.obstacle(key, blocked.pod)
            down = (
                obstacle.waits_for if obstacle else first_down(covered_pods(simulated.world, key))
            )
            if managed and down and not down.node and not run.lost_claims:
                yield from _steps_for_tied_pod(simulated, down, blocked.pod)
    if run.lost_claims:
        stored = simulated.maintenance.snapshot.all(PersistentVolumeClaim)
        volumes = [stored[key].spec.volume_name for key in run.lost_claims[:MAX_NAMES_LISTED]]
        yield ManualStep(
            "Copy the data off each node before it is replaced, unless other replicas have it",
            (Row(Label.NOTE, "then delete the claim and its pod"),),
            confirm=kubectl("describe", "pv", *volumes),
            look_for="the node and the path of the data",
            result="the pod starts on a new node, with an empty volume",
            remedy=RemedyKind.LOSE_DATA,
        )
    slow = [node.node for node in simulated.drained if node.out_of_time]
    if simulated.maintenance.replacement and slow:
        options = replace(simulated.maintenance.options, timeout_seconds=0)
        yield ManualStep(
            "Drain such nodes with kubectl before the upgrade, which waits for their pods",
            (Row(Label.NOTE, "or raise the drain timeout of the node pool"), *option_harm(options)),
            drain_command(slow[:1], options),
            result="the pods have time to stop",
            remedy=RemedyKind.DRAIN_FLAG,
        )
