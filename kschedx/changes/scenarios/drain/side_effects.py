"""The side effects of a drain, and the doubts that its simulation cannot settle.

A user who asks "will `kubectl drain node-1` finish?" also needs to know what a plain yes or no
leaves out. For example, a pod that tolerates the taint `node.kubernetes.io/unschedulable` can be
replaced on the very node that is being drained. Each such fact becomes a `Row`: one labelled line
of the answer, such as "Harm: ..." or "Unsure: ...".
"""

from collections.abc import Iterator

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.drain.failing_workloads import already_failing_workloads
from kschedx.changes.scenarios.drain.kubectl import BlockReason
from kschedx.changes.scenarios.drain.local_data import zonal_pods
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainRun
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.scenarios.summary import already_failing_rows
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.scheduling.placement import ZONE, is_tolerated
from kschedx.model.cluster.workloads.ownership import KRUISE_DAEMON_SET, is_one_per_node
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.replay.simulate.eviction import is_in_phase_pending
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.row import Label, Row, assumption_row


def remaining_pods(simulated: SimulatedMaintenance) -> Iterator[tuple[RiskSubject, str]]:
    """Yield the pods that return to a drained node, and those that stay, each with a clause."""
    world = simulated.world
    if returning := _returning_pods(simulated):
        verb = inflect(
            len(returning), "tolerates the cordon and lands", "tolerate the cordon and land"
        )
        workloads = (world.store.workload_of(live) for live in returning)
        subject = RiskSubject.of(Aspect.RETURNING_PODS, *workloads)
        yield subject, f"{name_pods(returning, world)} {verb} on a cordoned node"
    # With --skip-wait-for-delete-timeout, kubectl does not wait until these pods are gone.
    abandoned = [live for node in simulated.node_drains for live in node.abandoned_pods]
    if abandoned:
        subject = RiskSubject.of(Aspect.ABANDONED_PODS, *(live.key for live in abandoned))
        yield subject, f"{name_pods(abandoned, world)} may still run after the drain"


def _returning_pods(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the new pods that get a cordoned node; none if such a pod is what stops the drain."""
    if _is_blocked_by_returning_pod(simulated):
        return []
    cordoned: set[str] = set()
    later_events = list(simulated.node_events)
    bound_pods = []
    for position, event in enumerate(simulated.world.events):
        # `pod_events_before_count` is the number of pod events before a node event.
        while later_events and later_events[0].pod_events_before_count <= position:
            node_event = later_events.pop(0)
            if node_event.action == "cordoned":
                cordoned.add(node_event.node)
            elif node_event.action in ("uncordoned", "removed"):
                cordoned.discard(node_event.node)
        if event.code == "bound" and event.node in cordoned and not is_one_per_node(event.pod.pod):
            bound_pods.append(event.pod)
    # A pod without the toleration got its node because the user's script has uncordoned it.
    return [live for live in bound_pods if _tolerates_cordon(live)]


def _is_blocked_by_returning_pod(simulated: SimulatedMaintenance) -> bool:
    return any(blocked.block_reason is BlockReason.COMES_BACK for blocked in simulated.blocked_pods)


def _tolerates_cordon(live: LivePod) -> bool:
    return is_tolerated(UNSCHEDULABLE, live.pod.spec.tolerations)


def operator_rows(simulated: SimulatedMaintenance) -> Iterator[Row]:
    """Yield what operators do or may do in a drain, and what is assumed of unknown operators."""
    if doubt := describe_who_may_unblock(simulated):
        yield Row(Label.UNSURE, doubt)
    if note := _describe_operator_actions(simulated):
        yield Row(Label.NOTE, note)
    if workloads := _workloads_of_unknown_operators(simulated):
        yield assumption_row(
            f"the operator of {join_few_names(workloads)} "
            "recreates pods with the same names and claims"
        )


def _describe_operator_actions(simulated: SimulatedMaintenance) -> str:
    """Name the first action of an operator, and count the others; empty if no operator acts."""
    events = simulated.world.events
    sentences = (event.facts["sentence"] for event in events if event.code == "operator")
    actions = list(dict.fromkeys(sentences))
    if not actions:
        return ""
    text = str(actions[0])
    if len(actions) > 1:
        text += f", and {format_count(len(actions) - 1, 'more such step')}"
    if simulated.stuck_node_name:
        text = f"even this attempt has an effect: {text}"
    return text


def _workloads_of_unknown_operators(simulated: SimulatedMaintenance) -> list[str]:
    """Return the sorted names of the workloads that lose a pod and have an unknown operator."""
    last_deleted_pod = {
        event.workload: event.pod for event in simulated.world.events if event.code == "deleted"
    }
    return sorted(
        str(workload)
        for workload, live in last_deleted_pod.items()
        if simulated.operators.is_unknown(live)
    )


def describe_who_may_unblock(simulated: SimulatedMaintenance) -> str:
    """Return a clause on who may still let a drain's blocked pods go; empty if nobody may."""
    blocked_pods = simulated.blocked_pods
    if not blocked_pods:
        return ""
    operators = simulated.operators
    first_blocked = blocked_pods[0]
    for budget_key in first_blocked.budgets:
        if clause := operators.describe_possible_release(budget_key, first_blocked.pod):
            return clause

    # A workload of a custom kind has an operator, even if its reaction to drains is not known.
    custom_owners: set[str] = set()
    for blocked in blocked_pods:
        if not blocked.budgets or operators.managed_resource_of(blocked.pod) is not None:
            continue
        owner = simulated.world.store.workload_of(blocked.pod)
        if owner and owner.kind not in WORKLOADS_BY_NAME:
            custom_owners.add(str(owner))
    if not custom_owners:
        return ""
    names = join_few_names(sorted(custom_owners))
    return f"the operator of {names} is not simulated, and may move its pods or change its budget"


def doubts_of_any_drain(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[Row]:
    """Yield how a real kubectl or upgrade service may fail although the simulated one does not.

    `run` is the report that was made from `simulated`.
    """
    world = simulated.world
    plan = simulated.maintenance
    if world.server.minor < 34 and any(
        outcome.workload.kind == KRUISE_DAEMON_SET and outcome.not_checked
        for outcome in run.short_workloads
    ):
        yield Row(
            Label.UNSURE,
            "a kubectl older than 1.34 may need --force for the pods of OpenKruise's DaemonSet",
        )

    is_upgrade = plan.replacement is not None
    if not is_upgrade or _is_blocked_by_returning_pod(simulated):
        return
    pods = _returning_pods(simulated)
    if not pods and plan.options.fails_on_new_pod:
        # This service, like EKS, fails if a new pod lands on the drained node. That has not
        # happened in the simulation, but the real scheduler may choose another node.
        pods = _deleted_pods_that_could_return(simulated)
    if pods:
        yield Row(
            Label.UNSURE,
            f"a real upgrade may fail because of {name_pods(pods, world)}, "
            "which the cordon does not keep out",
        )


def _deleted_pods_that_could_return(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the deleted pods whose replacements tolerate the cordon, except DaemonSet pods."""
    pods = []
    for event in simulated.world.events:
        live = event.pod
        if event.code != "deleted" or live.owner is None or not _tolerates_cordon(live):
            continue
        if not is_one_per_node(live.pod) and not live.terminal:
            pods.append(live)
    return pods


def doubts_of_complete_drain(simulated: SimulatedMaintenance, run: DrainRun) -> Iterator[Row]:
    """Yield the uncertain conditions on which the success of a simulated drain depends."""
    # An "ailing" workload has failing pods before the drain, yet its new pods become Ready in the
    # simulation.
    ailing = set(map(str, already_failing_workloads(simulated.world)))
    losing_pods = {str(outcome.workload) for outcome in run.workloads_losing_pods}
    yield from already_failing_rows(ailing - losing_pods)
    if budget := next(_bypassed_budgets(simulated), ""):
        yield Row(
            Label.UNSURE,
            f"PodDisruptionBudget {budget} would block it "
            "if its pod were running, and not in phase Pending",
        )
    if pods := _pods_needing_their_zone(simulated):
        names = name_pods(pods, simulated.world)
        yield Row(
            Label.UNSURE,
            f"a surge node may come in another zone, where {names} "
            f"cannot take {inflect(len(pods), 'its', 'their')} volume",
        )


def _bypassed_budgets(simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield the keys of budgets that allow no eviction, but whose pod was evicted while Pending.

    The API server does not consult any budget before it evicts a pod in phase Pending.
    """
    world = simulated.world
    evicted = (event.pod for event in world.events if event.facts.get("why") == "evicted")
    for live in evicted:
        if not is_in_phase_pending(world, live):
            continue
        for budget_key in world.budgets.covering(live.pod):
            if simulated.budget_always_blocks(budget_key, live):
                yield budget_key


def _pods_needing_their_zone(simulated: SimulatedMaintenance) -> list[LivePod]:
    """Return the evicted pods with zonal volumes, if a surge node may come in any zone."""
    plan = simulated.maintenance
    nodes = simulated.world.initial.cluster.nodes
    strategy = plan.replacement
    if strategy is None or not strategy.surge:
        return []
    # An upgrade without a timeout is taken to be manual, so no service picks the zone.
    is_manual = not plan.options.timeout_seconds
    if not (strategy.surges_in_any_zone or is_manual):
        return []
    zones = {nodes[name].labels.get(ZONE) for name in plan.nodes}
    return zonal_pods(simulated) if len(zones) > 1 else []
