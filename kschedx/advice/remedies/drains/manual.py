"""The advice for a stuck drain that no simulation can test, such as to repair a pod first.

For example, a PodDisruptionBudget allows no eviction because one of its pods keeps crashing.
kschedx cannot simulate a repair of the app, but it can say which pod to get Ready. `simulated` is
always the final state of the simulated drain or upgrade, and a `LivePod` is a pod in that
simulation. Budgets are given as "namespace/name".

An operator may write a budget itself; `writer_of` then gives its custom resource. A budget
`budget_always_blocks` an eviction if even all its pods being Ready would not be enough.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.drains import cordon
from kschedx.advice.edits.edit import Cost
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedies.diagnosis_steps.own_spec import higher_memory_limit_diff
from kschedx.advice.remedies.drains.node_steps import drain_command, option_harm_rows
from kschedx.advice.remedies.drains.operators import (
    budget_check,
    mover_step,
    unsimulated_operator_steps,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import MAX_NAMES_LISTED, noun_and_names
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.local_data import tied_node
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.node_replacement import NodeReturn
from kschedx.changes.scenarios.drain.operators.reaction import first_down_pod, is_up
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.status.health import FaultKind, fault_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import (
    delete_command,
    kschedx,
    kubectl,
    log_command,
)
from kschedx.replay.simulate.controllers.disruption import covered_pods
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.row import Label, Row

_ALLOWS_EVICTION: Final = "the budget allows the eviction"


def with_advice_on_budget(simulated: SimulatedMaintenance, fixes: tuple[Fix, ...]) -> list[Fix]:
    """Return the fixes, followed by advice on getting past the budget that blocks the drain."""
    # A Pending pod needs no advice if a tested fix gets past it without giving anything up.
    has_fix = any(fix.is_simulated and fix.cost <= Cost.NODE_ADDED for fix in fixes)
    steps = []
    if best_step := next(_steps_to_satisfy_budget(simulated, has_fix=has_fix), None):
        steps.append(best_step)
    # Nothing shows that an unknown operator ever lifts its budget.
    steps += [replace(step, is_guess=True) for step in unsimulated_operator_steps(simulated)]
    return [*fixes, *map(Fix.of_manual_step, steps)]


def _steps_to_satisfy_budget(
    simulated: SimulatedMaintenance, *, has_fix: bool
) -> Iterator[ManualStep]:
    """Yield what would make the budgets of the first blocked pod allow its eviction, best first.

    If `has_fix`, a tested fix already deals with Pending pods, so they get no advice.
    """
    if not simulated.blocked_pods:
        return
    blocked = simulated.blocked_pods[0]
    operators = simulated.operators
    world = simulated.world
    for key in blocked.budgets:
        # An obstacle is the reason why an operator lets its budget keep the pod.
        obstacle = operators.eviction_hold(key, blocked.pod)
        if obstacle and obstacle.advice:
            command = (
                kubectl("uncordon", blocked.pod.node) if obstacle.advises_uncordon else NO_COMMAND
            )
            step = ManualStep(obstacle.advice, command=command, expected_result=_ALLOWS_EVICTION)
            yield step if command else step.with_check(budget_check(key))
        if mover := operators.mover_pod(key):
            yield mover_step(simulated, blocked.pod, mover)

        is_refusing = operators.writer_of(key) or blocked.block_reason is BlockReason.BUDGET
        if not is_refusing or simulated.budget_always_blocks(key, blocked.pod):
            continue  # more Ready pods would not help
        pods = [obstacle.awaited_pod] if obstacle else covered_pods(world, key)
        # A pod that only the simulation has created does not exist, and cannot be repaired.
        real_pods = [p for p in pods if p and not (p.terminal or simulated.is_new(p))]
        if first_down_pod(live for live in real_pods if live.node or not has_fix):
            awaited = _pods_to_get_ready(simulated, key, real_pods, pending_first=not has_fix)
            step = _repair_step(awaited, world.initial.cluster)
            # A Pending pod that can run only on the drained node would then have to leave it again.
            needs_drained_node = any(
                not live.node and tied_node(live, simulated)[0] == blocked.pod.node
                for live in awaited
            )
            yield replace(step, is_guess=True) if needs_drained_node else step
        elif not obstacle:
            # New pods that fail are assumed to have the fault of the evicted ones.
            failing = world.initial.unready_pods.failing_pods_of(
                world.store.workload_of(blocked.pod)
            )
            if failing:
                yield _repair_step(failing[:1], world.initial.cluster)


def _pods_to_get_ready(
    simulated: SimulatedMaintenance, key: str, pods: Iterable[LivePod], *, pending_first: bool
) -> list[LivePod]:
    """Return the fewest of these pods that must get Ready for the budget `key` to allow evictions.

    Pods on the drained node are chosen last. Apart from that, `pending_first` says whether to
    prefer pods without a node, or pods with one.
    """
    status = simulated.world.snapshot.all(PodDisruptionBudget)[key].status
    drained_node = simulated.blocked_pods[0].pod.node
    up: list[LivePod] = []
    down: list[LivePod] = []
    for live in pods:
        if is_up(live):
            up.append(live)
        else:
            down.append(live)

    def choice_order(live: LivePod) -> tuple[bool, bool]:
        is_less_preferred = bool(live.node) if pending_first else not live.node
        return live.node == drained_node, is_less_preferred

    down.sort(key=choice_order)
    needed = max(status.desired_healthy - status.current_healthy, 0)
    # A pod that is not Ready may leave once the budget is met. To evict a Ready pod, the budget
    # needs one Ready pod to spare.
    if any(live.node == drained_node for live in (*up, *down[:needed])):
        needed += 1
    return down[: max(needed, 1)]


def stuck_drain_check(simulated: SimulatedMaintenance) -> Check:
    """Return a read-only command that shows more about a stuck drain for which no fix is known."""
    if simulated.blocked_pods:
        blocked = simulated.blocked_pods[0]
        if blocked.budgets:
            budget = simulated.world.snapshot.all(PodDisruptionBudget)[blocked.budgets[0]]
            return checks.describe_object(budget, "its events, and the owner who can loosen it")
        # A pod that only the simulation has created does not exist, so no command can show it.
        if not simulated.is_new(blocked.pod):
            return checks.describe_object(blocked.pod.pod, "its controller, and its last events")
    node = simulated.stuck_node_name or simulated.maintenance.nodes[0]
    return checks.node_pods(node, "the pods that have to leave")


def _repair_step(pods: Sequence[LivePod], cluster: ClusterView) -> ManualStep:
    """Return the advice to repair pods that were not Ready even before the drain.

    The first pod decides which command the step has.
    """
    first_pod = pods[0]
    names = noun_and_names("pod", [live.key for live in pods])
    wanted_state = "replaced" if all(live.terminating for live in pods) else "Ready"
    action = f"Get {names} {wanted_state} first"
    step = ManualStep(action, expected_result=_ALLOWS_EVICTION)
    if not first_pod.node or first_pod.terminating:
        return replace(step, confirm_command=kschedx("why", first_pod.key))

    fault = fault_of(first_pod.pod, cluster)
    if fault is None or not fault.container or not _has_failing_container(first_pod.pod):
        if first_pod.owner and len(pods) == 1:
            return _deletion_step(first_pod)
        return step.with_check(_events_check(first_pod))

    step = replace(step, is_guess=True)  # so that any simulated fix is listed first
    if fault.kind is FaultKind.OUT_OF_MEMORY:
        action = f"{action}, with a higher memory limit for {fault.container}"
        step = replace(
            step, action=action, diff=higher_memory_limit_diff(first_pod.pod, fault.container)
        )
    log = log_command(first_pod.pod, fault.container)
    return step.with_check(Check(log, "why it has crashed"))


def _has_failing_container(pod: Pod) -> bool:
    """Return whether a container that is not ready has restarted, or waits to start."""
    statuses = *pod.status.init_container_statuses, *pod.status.container_statuses
    unready = (status for status in statuses if not status.ready)
    return any(status.restart_count or status.state.waiting for status in unready)


def _events_check(live: LivePod) -> Check:
    return checks.describe_object(live.pod, "why it is not Ready")


def _deletion_step(live: LivePod) -> ManualStep:
    """Return the advice to delete a pod that runs and is not Ready, as a new pod often is Ready."""
    step = ManualStep(
        f"Delete pod {live.key}, which is not Ready, so that it is replaced",
        command=delete_command([live.key]),
        expected_result=f"{_ALLOWS_EVICTION}, once the new pod is Ready",
        deleted_pods=(live.key,),
    )
    return step.with_check(_events_check(live))


def skip_drain_fixes(simulated: SimulatedMaintenance) -> list[Fix]:
    """Return the advice to leave a script's drain out, if a budget blocks that of the only node."""
    nodes = simulated.world.initial.cluster.nodes
    is_at_budget = any(blocked.budgets for blocked in simulated.blocked_pods)
    if len(nodes) != 1 or len(simulated.world.cluster.nodes) != 1 or not is_at_budget:
        return []
    step = ManualStep(
        f"Leave the drain out of the script, as the pods of {min(nodes)} have no other node",
        (
            Row(
                Label.HARM, "if the node restarts, its pods are down meanwhile, without an eviction"
            ),
        ),
        expected_result="the script goes on with its next command",
        remedy=RemedyKind.STEP_ASIDE,
        repairs_cause=True,
    )
    return [Fix.of_manual_step(step)]


def last_resort_fixes(simulated: SimulatedMaintenance, run: DrainRun) -> tuple[Fix, ...]:
    """Return advice on operators' budgets, lost local volumes and a managed service's timeout."""
    return tuple(map(Fix.of_manual_step, _last_resort_steps(simulated, run)))


def _steps_for_tied_pod(
    simulated: SimulatedMaintenance, awaited: LivePod, blocked: LivePod
) -> Iterator[ManualStep]:
    """Yield advice for an operator's budget that waits for a pod which needs a drained node.

    `awaited` is the replacement of an evicted pod. It stays Pending if a local volume or its
    nodeSelector ties it to that node, and the budget then keeps the pod `blocked` for ever.
    """
    node, claims = tied_node(awaited, simulated)
    replacement = simulated.maintenance.replacement
    if not node or not simulated.is_new(awaited):
        return
    owner = simulated.operators.managed_resource_of(awaited) or simulated.world.store.workload_of(
        awaited
    )
    list_pods = kubectl("get", "pods", "-n", awaited.pod.namespace, "-o", "wide")

    if replacement is not None and replacement.node_return is NodeReturn.NEW_NAME:
        # The upgrade removes the node for good.
        look_for = f"the nodes of the pods of {owner}"
        yield ManualStep(
            "Upgrade the nodes in place, so that they keep their names and disks",
            confirm_command=list_pods,
            look_for=look_for,
            expected_result=f"the pods of {owner} start again on the nodes that they are tied to",
        )
        yield ManualStep(
            f"Add the new nodes first, and move the data of {owner} to them",
            (Row(Label.NOTE, "then remove its pods from the old nodes, one node at a time"),),
            confirm_command=list_pods,
            look_for=look_for,
            expected_result="no pod is tied to an old node",
        )
    elif claims and blocked.node == node:
        # Both pods are on one node, so the drain of that node waits for itself.
        initial = simulated.world.initial
        operators = simulated.operators
        on_node = (initial.store.pods[view.key] for view in initial.cluster.nodes[node].pods)
        to_delete = tuple(
            sorted(p.key for p in on_node if operators.managed_resource_of(p) == owner)
        )
        commands = [delete_command(to_delete)]
        # Without the cordon, the pods would come back at once.
        if cordon_command := cordon([node], initial.cluster):
            commands.insert(0, cordon_command)
        harm = f"bypasses the budget: they are all down until {node} is uncordoned"
        yield ManualStep(
            f"Delete the pods of {owner} on {node} while the drain waits",
            (Row(Label.HARM, harm),),
            join_commands(commands),
            expected_result="the drain goes on",
            deleted_pods=to_delete,
            remedy=RemedyKind.DRAIN_FLAG,
        )
        yield ManualStep(
            f"Delete {noun_and_names('claim', claims)} and pod {awaited.key} while the drain waits",
            (
                Row(Label.HARM, "its data is lost, so other replicas must have it"),
                Row(Label.NOTE, f"repeat that for any other pod that is tied to {node}"),
            ),
            loses_data=True,
            confirm_command=list_pods,
            look_for=f"Ready pods of {owner} on other nodes",
            expected_result="the pod starts with an empty volume, if another node can provide one",
            remedy=RemedyKind.LOSE_DATA,
        )


def _operator_budget_steps(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[ManualStep]:
    """Yield the advice for those budgets of the first blocked pod that a known operator writes."""
    if not simulated.blocked_pods:
        return
    blocked = simulated.blocked_pods[0]
    for key in blocked.budgets:
        managed = simulated.operators.writer_of(key)  # the operator's custom resource, or None
        if managed and managed.rules.advice and simulated.budget_always_blocks(key, blocked.pod):
            note = f"{managed.rules.operator} reverts changes to the budget itself"
            yield ManualStep(
                f"Change {managed}: {managed.rules.advice}",
                (Row(Label.NOTE, note),),
                expected_result=_ALLOWS_EVICTION,
                remedy=RemedyKind.LOOSEN_BUDGET,
            ).with_check(budget_check(key))
        obstacle = simulated.operators.eviction_hold(key, blocked.pod)
        awaited = (
            obstacle.awaited_pod if obstacle else first_down_pod(covered_pods(simulated.world, key))
        )
        if managed and awaited and not awaited.node and not run.lost_claims:
            yield from _steps_for_tied_pod(simulated, awaited, blocked.pod)


def _last_resort_steps(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[ManualStep]:
    yield from _operator_budget_steps(simulated, run)

    if run.lost_claims:  # their volumes are on the disks of nodes that the upgrade replaces
        claims = simulated.maintenance.snapshot.all(PersistentVolumeClaim)
        volumes = [claims[key].spec.volume_name for key in run.lost_claims[:MAX_NAMES_LISTED]]
        yield ManualStep(
            "Copy the data off each node before it is replaced, unless other replicas have it",
            (Row(Label.NOTE, "then delete the claim and its pod"),),
            confirm_command=kubectl("describe", "pv", *volumes),
            look_for="the node and the path of the data",
            expected_result="the pod starts on a new node, with an empty volume",
            remedy=RemedyKind.LOSE_DATA,
        )

    timed_out_nodes = [drained.node for drained in simulated.node_drains if drained.out_of_time]
    if simulated.maintenance.replacement and timed_out_nodes:
        options = replace(simulated.maintenance.options, timeout_seconds=0)  # 0 means no limit
        yield ManualStep(
            "Drain such nodes with kubectl before the upgrade, which waits for their pods",
            (
                Row(Label.NOTE, "or raise the drain timeout of the node pool"),
                *option_harm_rows(options),
            ),
            drain_command(timed_out_nodes[:1], options),
            expected_result="the pods have time to stop",
            remedy=RemedyKind.DRAIN_FLAG,
        )
