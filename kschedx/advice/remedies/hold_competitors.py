"""Hold back waiting pods that would take the room which a rollout frees for its new pod."""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import HoldNewPods, HoldPods
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.goal import Goal
from kschedx.advice.trials.incident import Proposal
from kschedx.advice.trials.search import Trial
from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.pod import PodSchedulingGate

_MAX_HELD_GROUPS: Final = 5
"""How often a fix may hold back further pods, which take the room in place of the first."""


def _for_stuck_rollout(goal: Goal) -> Iterator[Proposal]:
    stuck = goal.rollout
    if stuck is None or stuck.worst.doubted_pods:
        return
    if stuck.new_pod is not None:
        without_new_pod = replace(stuck.worst.rollout, arrivals={})
        yield Trial((HoldNewPods(stuck.new_pod.owner),), scenario=without_new_pod)
    yield from _hold_edits(goal, stuck)


def _hold_edits(goal: Goal, stuck: StuckRollout) -> Iterator[Edits]:
    """Yield the edit that holds back the fewest waiting pods with which the rollout gets room."""

    def holding(pods: Iterable[str]) -> Trial:
        return Trial((HoldPods(tuple(pods), gates=_supports_gates(stuck)),))

    held = dict.fromkeys(_pending_competitors(stuck, stuck.run))
    if not held:
        return
    for _ in range(_MAX_HELD_GROUPS):
        tried = goal.simulate(holding(held))
        if tried.reaches_goal or tried.rollout is None:
            break
        held |= dict.fromkeys(_pending_competitors(stuck, tried.rollout.run))
    for pod in list(held):
        fewer = [other for other in held if other != pod]
        if fewer and tried.reaches_goal and goal.is_as_good(holding(held), holding(fewer).edits):
            del held[pod]
    yield holding(held).edits


def _pending_competitors(stuck: StuckRollout, run: RolloutRun) -> tuple[str, ...]:
    """Return the pods that were Pending before the rollout and take the capacity it frees.

    A pod is left out if kschedx knows no way to hold it back, such as suspending its Job.
    """
    keys = dict.fromkeys(competitor.pod for competitor in run.thieves)
    cluster = stuck.cluster
    pods = (cluster.waiting[key].pod for key in keys if key in cluster.waiting)
    return tuple(pod.key for pod in pods if HoldPods.can_hold(pod, cluster))


def _supports_gates(stuck: StuckRollout) -> bool:
    gated = stuck.pod.with_spec(scheduling_gates=(PodSchedulingGate("example.com/wait"),))
    scheduler = stuck.worst.world.scheduler
    cluster = stuck.cluster
    return scheduler.hold_verdict(cluster.view(gated), cluster) is not None


REMEDY: Final = Remedy(against_risk={RiskCode.STUCK: _for_stuck_rollout})
