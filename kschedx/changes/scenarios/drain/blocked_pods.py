"""Why a pod does not leave its node in a drain."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.drain.blocking_budget import budget_summary
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import DrainSummary
from kschedx.changes.scenarios.pods import name_pods, why_not_removed
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.clock import format_duration, grace_period
from kschedx.model.cluster.operators import operator_of
from kschedx.replay.simulate.live_pod import LivePod

_REFUSED_PODS: Final = {
    BlockReason.NO_CONTROLLER: "pods without a controller",
    BlockReason.LOCAL_DATA: "pods with emptyDir data",
    BlockReason.DAEMON_SET: "DaemonSet pods",
}
_TOO_SHORT: Final = "the timeout is too short"


def staying_pods(simulated: SimulatedMaintenance) -> str:
    """Name the first pod that blocks the drain, and all that block it for the same reason."""
    first = simulated.blocked[0]
    alike = (first.why, first.budgets)
    return name_pods(
        (b.pod for b in simulated.blocked if (b.why, b.budgets) == alike), simulated.world
    )


def blocked_summary(simulated: SimulatedMaintenance, *, certain: bool = False) -> DrainSummary:
    """Explain why the first node cannot be drained. `certain` means in any order of events."""
    first = simulated.blocked[0]
    if first.why in NEEDED_OPTION:
        kinds = join_few_names([_REFUSED_PODS[why] for why in _refused(simulated)])
        rows = (Row(Label.NEEDS, text) for text in needed_options(simulated))
        return DrainSummary(f"the command refuses to evict {kinds}", tuple(rows))
    if first.why is BlockReason.TERMINATING:
        return _terminating(simulated, first.pod, certain=certain)
    if first.why is BlockReason.COMES_BACK:
        name = name_pods([first.pod], simulated.world)
        why = Row(Label.WHY, "the service waits for the node to be empty")
        return DrainSummary(f"{name} tolerates the cordon, and comes back to the node", (why,))
    is_late = next(node for node in simulated.drained if not node.drained).out_of_time
    if is_late and first.why is not BlockReason.SEVERAL_BUDGETS:
        keeps = f"PodDisruptionBudget {first.budgets[0]} still keeps {staying_pods(simulated)}"
        return DrainSummary(_TOO_SHORT, (Row(Label.WHY, f"{keeps} when it expires"),))
    return budget_summary(simulated, first)


def refusal_without_option(why: BlockReason) -> str:
    """Return a clause on the option that kubectl needs for a pod; empty if none would help."""
    if why not in NEEDED_OPTION:
        return ""
    return f"the command refuses to evict {_REFUSED_PODS[why]}, unless it has {NEEDED_OPTION[why]}"


def _refused(simulated: SimulatedMaintenance) -> dict[BlockReason, list[LivePod]]:
    by_reason: dict[BlockReason, list[LivePod]] = {}
    for each in simulated.blocked:
        if each.why in NEEDED_OPTION:
            by_reason.setdefault(each.why, []).append(each.pod)
    return by_reason


def needed_options(simulated: SimulatedMaintenance) -> Iterator[str]:
    """Yield each option without which kubectl refuses the drain, with the pods that it is for."""
    for why, pods in _refused(simulated).items():
        option = NEEDED_OPTION[why]
        names = name_pods(pods, simulated.world)
        owners = (f"{live.key} belongs to {by}" for live in pods if (by := operator_of(live.pod)))
        if why is BlockReason.DAEMON_SET:
            yield f"{option}, for {names}"
        elif why is BlockReason.NO_CONTROLLER and (owner := next(owners, "")):
            yield f"{option}, as no controller manages {names} ({owner})"
        elif why is BlockReason.NO_CONTROLLER:
            yield f"{option}, and nothing would recreate {names}"
        elif any(map(simulated.operators.has_local_data, pods)):
            yield f"{option}, which deletes the emptyDir data of {names}"
        else:
            yield f"{option}, which deletes only the scratch space of {names}"


def _terminating(simulated: SimulatedMaintenance, live: LivePod, *, certain: bool) -> DrainSummary:
    world = simulated.world
    plan = simulated.maintenance
    live = world.store.pods.get(live.key) or live
    name = f"pod {live.key}"
    why = Row(Label.WHY, f"it {why_not_removed(world, live)}")
    if live.stuck or live.node in world.initial.dead_nodes:
        return DrainSummary(f"{name} is never removed", (why,))
    if live.pod.holding_finalizers:
        doubt = Row(Label.UNSURE, "the controller that should remove it is not simulated")
        return DrainSummary(f"if {name} keeps its finalizer", (why, doubt), is_conditional=True)
    options = plan.options
    stop = plan.timing.stop_seconds
    grace = options.grace_period_seconds or grace_period(live.pod)
    limit = Row(Label.FOUND, f"{name} has a grace period of {format_duration(grace)}")
    if (grace if stop is None else stop) < options.timeout_seconds:
        late = Row(Label.WHY, f"{name} is evicted so late that it is still stopping")
        return DrainSummary(_TOO_SHORT, (late, limit) if stop is None else (late,))
    if stop is not None:
        slow = Row(Label.WHY, f"it takes {format_duration(stop)} to stop, as --stop-seconds says")
        return DrainSummary(f"{name} does not stop before the timeout", (slow,))
    if certain:
        anyway = Row(Label.WHY, "even if pods stop at once, the node is not empty in time")
        return DrainSummary(_TOO_SHORT, (limit, anyway))
    doubt = Row(Label.UNSURE, "it may stop sooner: give the real time with --stop-seconds")
    cause = f"if {name} takes more than {format_duration(options.timeout_seconds)} to stop"
    return DrainSummary(cause, (limit, doubt), is_conditional=True)
