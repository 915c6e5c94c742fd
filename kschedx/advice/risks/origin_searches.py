"""The simulated fixes for what the rollouts, new pods and objects of an apply cause."""

from collections.abc import Callable, Iterator, Mapping
from functools import reduce
from typing import Any, Final

from kschedx.advice.candidate import Candidate, steps
from kschedx.advice.edit_problem import EditProblem, SolvedProblem, with_price
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Cost, Edit, Edits, PodEdit, Step, Wording
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.placement import DropNodeName
from kschedx.advice.nodes.pools import is_up_to, node_pool_fixes
from kschedx.advice.outcomes import Outcomes
from kschedx.advice.pipeline import ManualProblem, Problem
from kschedx.advice.pods.candidates import is_fixable
from kschedx.advice.pods.search import Hints, solve_pod
from kschedx.advice.problem import ProblemFacts
from kschedx.advice.proposers.table import proposer_for
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.review import Review
from kschedx.advice.risks.goal import Goal
from kschedx.advice.risks.missing_keys import steps_for_keys
from kschedx.advice.risks.problem import RiskProblem
from kschedx.advice.risks.search import PROPOSERS
from kschedx.advice.risks.shared_search import OriginSearch
from kschedx.advice.wording.fixes import wording_for
from kschedx.base.record import cached_property, replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply, recorded_for
from kschedx.changes.deploy.target import SCALED, Target, workloads_of
from kschedx.changes.risks.origin import RiskFacts
from kschedx.changes.safety.facts import (
    HarmByApply,
    JobNotAdmitted,
    MissingKey,
    PodsNotCreated,
    WrongNodeName,
)
from kschedx.changes.safety.new_pods.diagnosed_pod import DiagnosedPod
from kschedx.changes.safety.new_pods.pending import PodsWithoutNode
from kschedx.changes.safety.result import AssessmentOptions
from kschedx.changes.safety.rollout_result import AssessedRollout
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.addition import changes_additions
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import pods_of, replica_sets_of
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.unread_fields import IS_DRAFT
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.initial_state import SIMULATED_UID_PREFIX
from kschedx.replay.simulate.kubelet import admission_failure
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_CLUSTER
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import PlainChange

_MAX_COPIES: Final = 1000


def _for_rollout(facts: AssessedRollout, _: OriginSearch) -> Problem | None:
    result = facts.rollout.result
    if not result.assessment.risks:
        return None
    problem = RiskProblem.of_change(result, wants_all=False)
    risk = facts.risk or problem.risk
    as_apply = replace(result.options, before=result.before)
    goals = sorted(problem.goals, key=lambda goal: goal.risk.workload != risk.workload)
    return replace(problem, risk=risk, goals=[replace(goal, options=as_apply) for goal in goals])


def _against_harm(facts: HarmByApply, _: OriginSearch) -> Problem | None:
    applied, risks = facts.applied, facts.risks
    if not (risks and risks[0].code in PROPOSERS and risks[0].effect):
        return None
    change = replace(applied.scenario.change(), subjects=frozenset(facts.changed))
    simulated = PlainChange(applied.control_plane, applied.with_non_workloads, change).simulate()
    goal = Goal(
        risks[0], simulated, AssessmentOptions(before=applied.before), risks, wants_all=False
    )
    return RiskProblem.of_goal(goal)


def _for_pods(facts: PodsWithoutNode, search: OriginSearch) -> Problem:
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
    stored = target.before if isinstance(target.before, Workload) else None
    outcomes = search.outcomes(facts.applied)
    return NewPodProblem(facts.pending.first, outcomes, facts.not_created, stored)


def _for_missing_key(facts: MissingKey, search: OriginSearch) -> Problem | None:
    target = search.applied.by_name.get(facts.workload) if search.applied else None
    if not (search.applied and target and target.rollable):
        if facts.keys is None:
            return None
        return ManualProblem(list(steps_for_keys(facts.keys, facts.workload.namespace)))
    # The pods of a draft start in a simulation, as a pipeline may still provide the key.
    final = target.rollable.with_template_annotation(IS_DRAFT, "")
    return _for_stuck(search.applied, replace(target, item=final))


def _for_stuck(applied: SimulatedApply, target: Target) -> Problem | None:
    """Return the problem of a written workload as a rollout; None if that completes."""
    if target.rollable is None:
        return None
    also, plane = tuple(workloads_of(applied.new_or_scaled)), applied.control_plane
    simulated = Rollout(plane, applied.with_non_workloads, [target.rollable], also=also).simulate()
    if simulated.succeeds:
        return None
    return RiskProblem.of_goal(replace(Goal.of_rollout(StuckRollout(simulated)), wants_all=False))


class NewPodProblem(EditProblem):
    """A pod of the manifests that would get no node."""

    pod: DiagnosedPod
    outcomes: Outcomes
    not_created: int = 0
    """The number of further pods like it that need a node too."""
    stored: Workload | None = None
    """Its workload in the cluster, unless that is new."""

    @cached_property
    def facts(self) -> ProblemFacts:
        evidence = self.pod.evidence
        return ProblemFacts(
            cluster=evidence.cluster,
            pod=evidence.pod,
            evidence=evidence,
            before_change=self.stored.template if self.stored else None,
            is_new_workload=self.stored is None,
        )

    @cached_property
    def words(self) -> Wording:
        return wording_for(self.pod.evidence.pod, self.pod.evidence.cluster, new=True)

    def propose(self, review: Review) -> Iterator[Candidate]:
        pod, outcomes = self.pod, self.outcomes
        evidence, proposer = pod.evidence, proposer_for(pod.diagnosis)
        copies = min(self.not_created, _MAX_COPIES)
        cluster = _with_copies(pod.attempt.pod, copies, evidence.cluster)
        scaling = outcomes.control_plane.autoscaling
        autoscaler = scaling.of(cluster) if scaling else None

        def allows(edits: Edits) -> bool:
            is_managed = autoscaler and any(is_up_to(autoscaler, each, cluster) for each in edits)
            return not is_managed and not _is_undone(edits, evidence.pod) and proposer.allows(edits)

        # The pod and its claims do not exist yet, so there is nothing to wait for or to look at.
        manual = (step for step in proposer.manual_steps(evidence) if step.changes)
        yield from map(Candidate.of_manual_step, manual)
        hints = Hints(tuple(proposer.edits(evidence)), allows, _is_real, outcomes=outcomes)
        if hints.first or is_fixable(pod.attempt):
            yield from solve_pod(pod.attempt, cluster, pod.scheduler, hints, review)
        if autoscaler:
            for each in node_pool_fixes(evidence.pod, cluster, autoscaler).items:
                yield outcomes.tested(each, evidence.pod)

    def simulate(self, candidate: Candidate) -> Candidate:
        return _without_own_pod(with_price(candidate, self.words), self.words.pod)


def _is_undone(edits: Edits, pod: Pod) -> bool:
    changed = (edit.apply_to_pod(pod) for edit in edits if isinstance(edit, PodEdit))
    return any(changes_additions(pod, after) for after in changed)


def _without_own_pod(fix: Candidate, pod: Pod) -> Candidate:
    """Return the fix without the commands that delete or inspect the pod.

    The pod exists only in the simulation, so these commands would fail.
    """

    def needs_pod(step: Step) -> bool:
        return pod.key in (*step.deleted_pods, step.checked_pod)

    steps = (
        step
        if step.edit and step.edit.cost is Cost.NODE_ADDED
        else replace(step, command="" if needs_pod(step) else step.command, confirm="")
        for step in fix.steps
        if step.code != RecreatePods.code or step.code in fix.codes
    )
    return replace(fix, steps=tuple(steps))


def _is_real(pod: PodView) -> bool:
    return not pod.pod.metadata.uid.startswith(SIMULATED_UID_PREFIX)


def _with_copies(pod: PodView, count: int, cluster: ClusterView) -> ClusterView:
    """Return the cluster with more waiting pods like this one."""
    for number in range(count):
        metadata = replace(pod.pod.metadata, name=f"{pod.pod.name}-{number}", uid="")
        cluster = cluster.with_waiting(cluster.view(replace(pod.pod, metadata=metadata)))
    return cluster


def _for_node_name(facts: WrongNodeName, search: OriginSearch) -> Problem | None:
    """Return the changes of a pod's nodeName with which its workload starts."""
    from kschedx.diagnosis.explain.diagnoses.nodes.near_labels import meant_node

    live, outcomes = facts.live, search.outcomes(facts.applied)
    pod, cluster = live.pod, outcomes.cluster
    meant = "" if live.node in cluster.nodes else meant_node(live.node, cluster, by_label=False)
    edits: list[Edit] = [DropNodeName(live.node)]
    if node := cluster.nodes.get(meant):
        views = (each.view for each in facts.applied.pods(facts.target) if each.node == live.node)
        if admission_failure(live, reduce(NodeView.with_pod, views, node)) is None:
            edits.insert(0, CorrectValue("nodeName", live.node, meant))
    tested = (outcomes.tested(Candidate((edit,)), pod) for edit in edits)
    working = (replace(e, steps=steps(e.edits, pod, cluster)) for e in tested if e.complete)
    found = [_without_own_pod(each, pod) for each in working]
    return SolvedProblem(lambda _: found, wording_for(pod, cluster, new=True))


def _for_refused_pods(facts: PodsNotCreated, _: OriginSearch) -> Problem | None:
    from kschedx.advice.refusals.search import RefusalSolver

    target, applied = facts.target, facts.applied
    assert target.workload is not None
    owner, snapshot = recorded_for(target, applied.before), applied.after
    if target.before is None:  # the fix comes before its first pod
        for item in (
            *pods_of(snapshot, target.workload),
            *replica_sets_of(snapshot, target.workload),
        ):
            snapshot = snapshot.without_object(type(item), key_of(item))
    solver = RefusalSolver(target.workload, snapshot, applied.control_plane, None, owner)
    return SolvedProblem(solver.solve, solver.words(new=True))


def _for_queued_job(facts: JobNotAdmitted, _: OriginSearch) -> Problem | None:
    from kschedx.advice.queues.kueue_problem import AdmissionProblem

    return AdmissionProblem(facts.evidence, facts.diagnosis)


PROBLEMS: Final[Mapping[type[RiskFacts], Callable[[Any, OriginSearch], Problem | None]]] = {
    AssessedRollout: _for_rollout,
    HarmByApply: _against_harm,
    PodsWithoutNode: _for_pods,
    MissingKey: _for_missing_key,
    WrongNodeName: _for_node_name,
    PodsNotCreated: _for_refused_pods,
    JobNotAdmitted: _for_queued_job,
}
