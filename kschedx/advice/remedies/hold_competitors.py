"""Proposes to hold back other pods that would take the room which a rollout frees.

In a full cluster, a rollout stops an old pod to make room for a new one. If another waiting pod, a
competitor, gets that room first, the rollout is stuck. This is a remedy: it only yields proposals,
such as to suspend the competitor's Job. The `GoalSearch` simulates the rollout again with each.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import HoldNewPods, HoldPods
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.remedy_search import Proposal
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.report import RolloutRun
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.pod import PodSchedulingGate

_MAX_HELD_GROUPS: Final = 5
"""The most rounds in which further competitors are held back, as they replace the held ones."""


def _for_stuck_rollout(goal: GoalSearch) -> Iterator[Proposal]:
    analysis = goal.rollout
    # If the rollout only waits for pods that are not Ready now, more room does not help.
    if analysis is None or analysis.worst_run.pods_assumed_not_to_recover:
        return
    if analysis.blocking_new_pod is not None:
        # The competitor is a pod that another workload would create during the rollout.
        without_new_pod = replace(analysis.worst_run.rollout, extra_pods_by_trigger={})
        yield ProposedEdits(
            (HoldNewPods(analysis.blocking_new_pod.owner),), scenario=without_new_pod
        )
    yield from _hold_edits(goal, analysis)


def _hold_edits(goal: GoalSearch, analysis: RolloutAnalysis) -> Iterator[Edits]:
    """Yield the edit that holds back as few waiting pods as the rollout needs to get room."""

    def trial_holding(pods: Iterable[str]) -> ProposedEdits:
        return ProposedEdits((HoldPods(tuple(pods), suggests_gate=_supports_gates(analysis)),))

    held_pods = dict.fromkeys(_pending_competitors(analysis, analysis.run_report))  # an ordered set
    if not held_pods:
        return
    # Once these pods are held back, others may take the room. Add those too.
    for _ in range(_MAX_HELD_GROUPS):
        tried = goal.simulate(trial_holding(held_pods))
        if tried.reaches_goal or tried.rollout is None:
            break
        held_pods |= dict.fromkeys(_pending_competitors(analysis, tried.rollout.run_report))
    # Release each pod again if the rollout does just as well without holding it.
    for pod in list(held_pods):
        others = [other for other in held_pods if other != pod]
        if not (others and tried.reaches_goal):
            continue
        if goal.is_as_good(trial_holding(held_pods), trial_holding(others).edits):
            del held_pods[pod]
    yield trial_holding(held_pods).edits


def _pending_competitors(analysis: RolloutAnalysis, run: RolloutRun) -> tuple[str, ...]:
    """Return the pods that were Pending before the rollout and take the capacity it frees.

    A pod is left out if kschedx knows no way to hold it back, such as suspending its Job.
    """
    keys = dict.fromkeys(competitor.pod for competitor in run.thieves)
    cluster = analysis.cluster
    pods = (cluster.waiting[key].pod for key in keys if key in cluster.waiting)
    return tuple(pod.key for pod in pods if HoldPods.can_hold(pod, cluster))


def _supports_gates(analysis: RolloutAnalysis) -> bool:
    """Return whether the rollout's scheduler would hold back a pod that has a scheduling gate."""
    gated = analysis.pod.with_spec(scheduling_gates=(PodSchedulingGate("example.com/wait"),))
    scheduler = analysis.worst_run.world.scheduler
    cluster = analysis.cluster
    return scheduler.pre_enqueue_rejection(cluster.view(gated), cluster) is not None


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.STUCK: _for_stuck_rollout})
