"""Explains to the user why a pod does not leave its node in a simulated drain.

kubectl may lack an option such as --force, a deleted pod may never go away, the timeout may expire,
or a PodDisruptionBudget may refuse the eviction. `blocked_summary` picks the case. It reads
`simulated.blocked_pods`, the pods that stay on the first node that cannot be drained.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.drain.blocking_budget import budget_summary
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.pods import name_pods, why_not_removed
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.rows.row import Label, Row

_REFUSED_PODS: Final = frozendict() | {
    BlockReason.NO_CONTROLLER: "pods without a controller",
    BlockReason.LOCAL_DATA: "pods with emptyDir data",
    BlockReason.DAEMON_SET: "DaemonSet pods",
}
"""The pods that kubectl refuses to evict for each reason, in words."""
_TOO_SHORT: Final = "the timeout is too short"


def name_staying_pods(simulated: SimulatedMaintenance) -> str:
    """Name the first pod that blocks the drain, and all that block it for the same reason."""
    first = simulated.blocked_pods[0]
    pods = (
        blocked.pod
        for blocked in simulated.blocked_pods
        if blocked.block_reason == first.block_reason and blocked.budgets == first.budgets
    )
    return name_pods(pods, simulated.world)


def blocked_summary(simulated: SimulatedMaintenance, *, certain: bool = False) -> DrainSummary:
    """Explain why the first node that has blocked pods cannot be drained.

    `certain` says that the drain is known to get stuck in every case, even if pods stop at once.
    """
    first = simulated.blocked_pods[0]
    if first.block_reason in NEEDED_OPTION:
        kinds = join_few_names([_REFUSED_PODS[why] for why in _pods_by_refusal(simulated)])
        rows = (Row(Label.NEEDS, text) for text in needed_options(simulated))
        return DrainSummary(f"the command refuses to evict {kinds}", tuple(rows))
    if first.block_reason is BlockReason.TERMINATING:
        return _terminating_pod_summary(simulated, first.pod, certain=certain)
    if first.block_reason is BlockReason.COMES_BACK:
        # Unlike kubectl, a managed upgrade such as that of EKS also waits for newly arrived pods.
        name = name_pods([first.pod], simulated.world)
        why = Row(Label.WHY, "the service waits for the node to be empty")
        return DrainSummary(f"{name} tolerates the cordon, and comes back to the node", (why,))
    stuck_node = next(node for node in simulated.node_drains if not node.is_drained)
    # More time would not help a pod with several budgets, which can never be evicted.
    if stuck_node.out_of_time and first.block_reason is not BlockReason.SEVERAL_BUDGETS:
        text = (
            f"PodDisruptionBudget {first.budgets[0]} still keeps {name_staying_pods(simulated)} "
            "when it expires"
        )
        return DrainSummary(_TOO_SHORT, (Row(Label.WHY, text),))
    return budget_summary(simulated, first)


def refusal_without_option(why: BlockReason) -> str:
    """Return a clause on the option that kubectl needs for a pod; empty if none would help."""
    if why not in NEEDED_OPTION:
        return ""
    return f"the command refuses to evict {_REFUSED_PODS[why]}, unless it has {NEEDED_OPTION[why]}"


def _pods_by_refusal(simulated: SimulatedMaintenance) -> dict[BlockReason, list[LivePod]]:
    """Return the pods that kubectl refuses to evict without a further option, by the reason."""
    by_reason: dict[BlockReason, list[LivePod]] = {}
    for blocked in simulated.blocked_pods:
        if blocked.block_reason in NEEDED_OPTION:
            by_reason.setdefault(blocked.block_reason, []).append(blocked.pod)
    return by_reason


def needed_options(simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield each option without which kubectl refuses the drain, with what it does to the pods."""
    for why, pods in _pods_by_refusal(simulated).items():
        option = NEEDED_OPTION[why]
        names = name_pods(pods, simulated.world)
        if why is BlockReason.DAEMON_SET:
            yield f"{option}, for {names}"
        elif why is BlockReason.NO_CONTROLLER:
            # An operator's resource may own a pod without being its controller, and recreate it.
            if ownership := _describe_custom_owner(pods):
                yield f"{option}, as no controller manages {names} ({ownership})"
            else:
                yield f"{option}, and nothing would recreate {names}"
        elif any(map(simulated.operators.has_local_data, pods)):
            yield f"{option}, which deletes the emptyDir data of {names}"
        else:
            yield f"{option}, which deletes only the scratch space of {names}"


def _describe_custom_owner(pods: Iterable[LivePod]) -> str:
    """Return a clause on the first pod that a custom resource owns; empty if there is none."""
    for live in pods:
        if owner := operator_of(live.pod):
            return f"{live.key} belongs to {owner}"
    return ""


def _terminating_pod_summary(
    simulated: SimulatedMaintenance, live: LivePod, *, certain: bool
) -> DrainSummary:
    """Explain a drain that waits in vain for a deleted pod to go away."""
    world = simulated.world
    plan = simulated.maintenance
    live = world.store.pods.get(live.key) or live  # its latest state, if it still exists
    name = f"pod {live.key}"
    why = Row(Label.WHY, f"it {why_not_removed(world, live)}")
    if live.cannot_start_or_stop or live.node in world.initial.dead_nodes:
        return DrainSummary(f"{name} is never removed", (why,))
    if live.pod.blocking_finalizers:
        doubt = Row(Label.UNSURE, "the controller that should remove it is not simulated")
        return DrainSummary(f"if {name} keeps its finalizer", (why, doubt), is_conditional=True)

    # The pod would stop in the end, but the timeout expires first. Unless the user has given
    # --stop-seconds, a pod is assumed to need its whole grace period.
    options = plan.options
    given_stop_seconds = plan.timing.stop_seconds
    grace_seconds = options.grace_period_seconds or grace_period(live.pod)
    stop_seconds = grace_seconds if given_stop_seconds is None else given_stop_seconds
    grace_row = Row(Label.FOUND, f"{name} has a grace period of {format_duration(grace_seconds)}")
    if stop_seconds < options.timeout_seconds:
        why = Row(Label.WHY, f"{name} is evicted so late that it is still stopping")
        return DrainSummary(_TOO_SHORT, (why, grace_row) if given_stop_seconds is None else (why,))
    if given_stop_seconds is not None:
        duration = format_duration(given_stop_seconds)
        why = Row(Label.WHY, f"it takes {duration} to stop, as --stop-seconds says")
        return DrainSummary(f"{name} does not stop before the timeout", (why,))
    if certain:
        why = Row(Label.WHY, "even if pods stop at once, the node is not empty in time")
        return DrainSummary(_TOO_SHORT, (grace_row, why))
    doubt = Row(Label.UNSURE, "it may stop sooner: give the real time with --stop-seconds")
    cause = f"if {name} takes more than {format_duration(options.timeout_seconds)} to stop"
    return DrainSummary(cause, (grace_row, doubt), is_conditional=True)
