"""The simulated fixes for what the rollouts, new pods and objects of an apply cause."""

from collections.abc import Callable, Mapping
from functools import reduce
from typing import Any, Final

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.placement import DropNodeName
from kschedx.advice.pipeline import AdviceProblem, ManualProblem
from kschedx.advice.problems.change_incident import has_remedies
from kschedx.advice.problems.edit_problem import SolvedProblem
from kschedx.advice.problems.new_pod import NewPodProblem, without_own_pod, wording_for_target
from kschedx.advice.problems.origin_search import OriginSearch
from kschedx.advice.problems.risk import RiskProblem
from kschedx.advice.remedies.provide_keys import steps_for_keys
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import Goal
from kschedx.advice.wording.fixes import wording_for
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply, recorded_for
from kschedx.changes.deploy.target import SCALED, Target, workloads_of
from kschedx.changes.detection.facts import (
    HarmByApply,
    JobNotAdmitted,
    MissingKey,
    PodsNotCreated,
    WrongNodeName,
)
from kschedx.changes.detection.new_pods.pending import PodsWithoutNode
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.detection.rollout_result import AssessedRollout
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import pods_of, replica_sets_of
from kschedx.model.snapshot.admission.unread_fields import IS_DRAFT
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.kubelet import admission_failure
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_CLUSTER
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import PlainChange


def _for_rollout(facts: AssessedRollout, _: OriginSearch) -> AdviceProblem | None:
    result = facts.rollout.result
    if not result.assessment.risks:
        return None
    problem = RiskProblem.of_change(result, wants_all=False)
    risk = facts.risk or problem.risk
    as_apply = replace(result.options, before=result.before)
    goals = sorted(problem.goals, key=lambda goal: goal.risk.workload != risk.workload)
    return replace(problem, risk=risk, goals=[replace(goal, options=as_apply) for goal in goals])


def _against_harm(facts: HarmByApply, _: OriginSearch) -> AdviceProblem | None:
    applied = facts.applied
    risks = facts.risks
    if not (risks and has_remedies(risks[0].code) and risks[0].effect):
        return None
    change = replace(applied.scenario.change(), subjects=frozenset(facts.changed))
    simulated = PlainChange(applied.control_plane, applied.with_non_workloads, change).simulate()
    goal = Goal(
        risks[0], simulated, AssessmentOptions(before=applied.before), risks, wants_all=False
    )
    return RiskProblem.of_goal(goal)


def _for_pods(facts: PodsWithoutNode, search: OriginSearch) -> AdviceProblem:
    target = facts.pending.target
    if facts.not_created > MAX_PODS_IN_CLUSTER:  # no number of nodes would help
        fewer = ManualStep(
            "Ask for fewer pods",
            (Row(Label.NOTE, f"Kubernetes supports at most {MAX_PODS_IN_CLUSTER} in a cluster"),),
            result="no pod is left without a node",
            remedy=RemedyKind.FEWER_REPLICAS,
        )
        return ManualProblem([fewer])
    if target.change == SCALED and (problem := _for_stuck(facts.applied, target)):
        return problem
    return NewPodProblem(facts, search.outcomes(facts.applied))


def _for_missing_key(facts: MissingKey, search: OriginSearch) -> AdviceProblem | None:
    target = search.applied.by_name.get(facts.workload) if search.applied else None
    if not (search.applied and target and target.rollable):
        if facts.keys is None:
            return None
        return ManualProblem(list(steps_for_keys(facts.keys, facts.workload.namespace)))
    # The pods of a draft start in a simulation, as a pipeline may still provide the key.
    final = target.rollable.with_template_annotation(IS_DRAFT, "")
    return _for_stuck(search.applied, replace(target, item=final))


def _for_stuck(applied: SimulatedApply, target: Target) -> AdviceProblem | None:
    """Return the problem of a written workload as a rollout; None if that completes."""
    if target.rollable is None:
        return None
    also = tuple(workloads_of(applied.new_or_scaled))
    plane = applied.control_plane
    simulated = Rollout(plane, applied.with_non_workloads, [target.rollable], also=also).simulate()
    if simulated.succeeds:
        return None
    return RiskProblem.of_goal(replace(Goal.of_rollout(StuckRollout(simulated)), wants_all=False))


def _for_node_name(facts: WrongNodeName, search: OriginSearch) -> AdviceProblem | None:
    """Return the changes of a pod's nodeName with which its workload starts."""
    from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import likely_intended_node

    live = facts.live
    outcomes = search.outcomes(facts.applied)
    pod = live.pod
    cluster = outcomes.cluster
    meant = (
        ""
        if live.node in cluster.nodes
        else likely_intended_node(live.node, cluster, by_label=False)
    )
    edits: list[Edit] = [DropNodeName(live.node)]
    if node := cluster.nodes.get(meant):
        views = (each.view for each in facts.applied.pods(facts.target) if each.node == live.node)
        if admission_failure(live, reduce(NodeView.with_pod, views, node)) is None:
            edits.insert(0, CorrectValue("nodeName", live.node, meant))
    tested = (outcomes.tested(Candidate((edit,)), pod) for edit in edits)
    working = (
        replace(e, steps=steps_for_edits(e.edits, pod, cluster)) for e in tested if e.complete
    )
    found = [without_own_pod(each, pod) for each in working]
    return SolvedProblem(lambda _: found, wording_for(pod, cluster, new=True))


def _for_refused_pods(facts: PodsNotCreated, _: OriginSearch) -> AdviceProblem | None:
    from kschedx.advice.remedies.refusal_search import RefusalSolver

    target = facts.target
    applied = facts.applied
    assert target.workload is not None
    owner = recorded_for(target, applied.before)
    snapshot = applied.after
    if target.before is None:  # the fix comes before its first pod
        for item in (
            *pods_of(snapshot, target.workload),
            *replica_sets_of(snapshot, target.workload),
        ):
            snapshot = snapshot.without_object(type(item), key_of(item))
    solver = RefusalSolver(target.workload, snapshot, applied.control_plane, None, owner)
    return SolvedProblem(
        solver.solve, wording_for_target(solver.wording(new=True), target, applied)
    )


def _for_queued_job(facts: JobNotAdmitted, _: OriginSearch) -> AdviceProblem | None:
    from kschedx.advice.problems.admission import AdmissionProblem

    return AdmissionProblem(facts.evidence, facts.diagnosis)


PROBLEMS: Final[Mapping[type[RiskFacts], Callable[[Any, OriginSearch], AdviceProblem | None]]] = {
    AssessedRollout: _for_rollout,
    HarmByApply: _against_harm,
    PodsWithoutNode: _for_pods,
    MissingKey: _for_missing_key,
    WrongNodeName: _for_node_name,
    PodsNotCreated: _for_refused_pods,
    JobNotAdmitted: _for_queued_job,
}
