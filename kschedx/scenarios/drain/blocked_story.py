"""The sentences that explain why a pod does not leave its node in a drain."""

from __future__ import annotations

from typing import Final

from kschedx.api.words import few_names
from kschedx.cluster.clock import format_duration, grace_period
from kschedx.cluster.operators import operator_of
from kschedx.scenarios.drain.budget_story import budget_story, several_budgets_story
from kschedx.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.story import Story, name_pods, why_not_removed
from kschedx.simulate.live_pod import LivePod

_REFUSALS: Final = {
    BlockReason.NO_CONTROLLER: ("pods without a controller", "nothing would recreate"),
    BlockReason.LOCAL_DATA: ("pods with emptyDir data", "it would delete the emptyDir data of"),
    BlockReason.DAEMON_SET: ("DaemonSet pods", "it cannot evict"),
}
"""The wording for each reason why `kubectl drain` refuses to drain a node.

Each value is (kind of pods, objection). The objection is followed by pod names, as in "It needs
--ignore-daemonsets, because it cannot evict pod fluentd-x".
"""


def staying_pods(simulated: SimulatedMaintenance) -> str:
    """Name the first pod that blocks the drain, and all that block it for the same reason."""
    first = simulated.blocked[0]
    alike = (first.why, first.budgets)
    return name_pods(
        (b.pod for b in simulated.blocked if (b.why, b.budgets) == alike), simulated.world
    )


def blocked_story(simulated: SimulatedMaintenance, *, certain: bool = False) -> Story:
    """Explain why the first node cannot be drained. `certain` means in any order of events."""
    first = simulated.blocked[0]
    if first.why in NEEDED_OPTION:
        return _refused(simulated)
    if first.why is BlockReason.TERMINATING:
        return _terminating(simulated, first.pod, certain=certain)
    if first.why is BlockReason.COMES_BACK:
        return Story(
            f"{name_pods([first.pod], simulated.world)} comes back to the cordoned node",
            (
                (
                    "It tolerates the cordon, "
                    f"so the scheduler puts it on {first.pod.node} again after its eviction."
                ),
                "The service waits for the node to be empty.",
            ),
        )
    if first.why is BlockReason.SEVERAL_BUDGETS:
        return several_budgets_story(simulated, first, staying_pods(simulated))
    if next(node for node in simulated.drained if not node.drained).out_of_time:
        waits = (
            f"PodDisruptionBudget {first.budgets[0]} still keeps {staying_pods(simulated)} "
            f"on {first.pod.node} when it expires."
        )
        return Story("the timeout is too short", (waits,))
    return budget_story(simulated, first, staying_pods(simulated))


def _refused(simulated: SimulatedMaintenance) -> Story:
    by_reason: dict[BlockReason, list[LivePod]] = {}
    for each in simulated.blocked:
        if each.why in NEEDED_OPTION:
            by_reason.setdefault(each.why, []).append(each.pod)
    kinds = few_names([_REFUSALS[why][0] for why in by_reason])
    objections = {why: _REFUSALS[why][1] for why in by_reason}
    with_volumes = by_reason.get(BlockReason.LOCAL_DATA, ())
    if not any(map(simulated.operators.has_local_data, with_volumes)):
        objections[BlockReason.LOCAL_DATA] = "it would delete the disposable scratch space of"
    bare = by_reason.get(BlockReason.NO_CONTROLLER, ())
    owned = [(live, owner) for live in bare if (owner := operator_of(live.pod))]
    if owned:
        objections[BlockReason.NO_CONTROLLER] = "no controller manages"
    return Story(
        (
            "the command refuses to evict "
            f"{kinds if len(by_reason) < len(_REFUSALS) else 'three kinds of pods'}"
        ),
        (
            *(
                f"It needs {NEEDED_OPTION[why]}, because {objections[why]} "
                f"{name_pods(pods, simulated.world)}."
                for why, pods in by_reason.items()
            ),
            *(f"Pod {live.key} belongs to {by}." for live, by in owned[:1]),
        ),
    )


def _terminating(simulated: SimulatedMaintenance, live: LivePod, *, certain: bool) -> Story:
    world, plan = simulated.world, simulated.maintenance
    live = world.store.pods.get(live.key, live)
    why = f"It {why_not_removed(world, live)}."
    if live.stuck or live.node in world.initial.dead_nodes:
        return Story(f"pod {live.key} is never removed", (why,))
    if live.pod.holding_finalizers:
        unknown = "The controller that should remove the finalizer is not simulated."
        return Story(
            f"if pod {live.key} keeps its finalizer", (why,), (unknown,), is_conditional=True
        )
    options, stop = plan.options, plan.timing.stop_seconds
    grace = options.grace_period_seconds or grace_period(live.pod)
    length, timeout = format_duration(grace), format_duration(options.timeout_seconds)
    if (grace if stop is None else stop) < options.timeout_seconds:
        late = f"Pod {live.key} is evicted so late that it is still stopping."
        limit = () if stop is not None else (f"Its grace period is {length}.",)
        return Story("the timeout is too short", (late, *limit))
    if stop is not None:
        return Story(
            f"pod {live.key} does not stop before the timeout",
            (f"It takes {format_duration(stop)} to stop, as --stop-seconds says.",),
        )
    if certain:
        anyway = "Even if pods stop at once, the node is not empty in time."
        return Story(
            "the timeout is too short",
            (f"Pod {live.key} has a grace period of {length}.", anyway),
        )
    return Story(
        f"if pod {live.key} takes more than {timeout} to stop",
        (f"Its grace period is {length}, which is only an upper limit.",),
        ("If you know how long pods really take to stop, add --stop-seconds.",),
        is_conditional=True,
    )
