"""Turns one risk of the user's change into a `Problem`.

The `thieves` of a rollout are other pods that take the room which it frees.
"""

from collections.abc import Sequence

from kschedx.advice.edits.moves import replicas
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.trials.risk_of_change import RiskOfChange
from kschedx.base.record import replace
from kschedx.changes.detection.detectors.availability import preemptors_of
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.culprit import Culprit
from kschedx.diagnosis.investigation import Investigation
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.workloads.pod_workload import top_workload


def problem_of_risk(
    goal: RiskOfChange, investigation: Investigation | None, refusals: Sequence[CreationRefusal]
) -> Problem:
    """Return the problem that `kschedx why` would have, once the risk has come true.

    `investigation` is about the pod that the change leaves without a node, and `refusals` say why
    the API server refuses the workload's pods.
    """
    evidence = investigation.evidence if investigation else None
    problem = Problem(
        cluster=goal.cluster,
        pod=evidence.pod if evidence else None,
        workload=goal.workload_after(),
        change=UserChange(),
        investigation=investigation,
        obstacles=goal.risk.obstacles,
        can_be_repeated=True,
    )
    if goal.drain is not None:
        return problem
    stored = goal.workload_before()
    problem = replace(
        problem,
        change=UserChange(
            template_before=stored.template if stored else None,
            creates_workload=stored is None and goal.owner in goal.run.world.target_workloads,
        ),
        exceeds_quota=any(isinstance(refusal, QuotaRefusal) for refusal in refusals),
    )
    analysis = goal.rollout
    if analysis is None:
        # A victim of preemption may rightly need a higher priority. Leaving out its pod keeps
        # the rules about a pod's priority from dropping that fix.
        is_victim = bool(preemptors_of(goal.owner, goal.run.world))
        return replace(problem, pod=None) if is_victim else problem
    pending = analysis.worst_run.stuck_pod
    return replace(
        problem,
        pod=pending.pod if pending else analysis.pod,
        culprit=_culprit_of(analysis),
        waits_for_old_pods=bool(analysis.worst_run.old_pods) and not analysis.run_report.thieves,
    )


def _culprit_of(analysis: RolloutAnalysis) -> Culprit | None:
    """Blame the other pods that take the room which the rollout frees; None if none does."""
    cluster = analysis.cluster
    store = analysis.worst_run.world.store
    keys = (competitor.pod for competitor in analysis.run_report.thieves)
    competitors = [live.pod for live in store.pods.with_keys(keys)]
    if not competitors:
        return None
    name = top_workload(competitors[0], cluster.snapshot)
    change = RecentChange(ChangeCode.PLACE_TAKEN, name, str(name), "takes the place")
    running = sum(bool(pod.spec.node_name) for pod in replicas(competitors[0], cluster))
    return Culprit((), displacement=Suspect(change, tuple(competitors), earlier_replicas=running))
