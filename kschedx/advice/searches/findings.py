"""Chooses how to search for the fixes for each kind of finding in applied manifests.

When kschedx simulates an apply, as in `kschedx check`, each finding has facts of its own type, such
as `PodsWithoutNode`. `SEARCH_BUILDERS` maps that type to a function that builds the search for
`advise` (`advice/pipeline.py`). Such a function returns None if there is nothing to search. A
`Target` is a workload or pod in the manifests.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.placement import DropNodeName
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch, KnownFixes
from kschedx.advice.remedies.provide_keys import (
    step_for_absent_object,
    step_for_key_in_change,
    steps_for_missing_keys,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.searches.change_remedies import has_remedies
from kschedx.advice.searches.new_pod import (
    NewPodSearch,
    scope_for_target,
    without_commands_on_pod,
)
from kschedx.advice.searches.origin_cache import OriginCache
from kschedx.advice.searches.risk import ChangeSearch
from kschedx.advice.searches.solver import SolverSearch
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply, reporting_workload_of
from kschedx.changes.deploy.target import SCALED, Target, workloads_of
from kschedx.changes.detection.facts import (
    HarmByApply,
    JobNotAdmitted,
    MissingKey,
    PodsNotCreated,
    PodsWithoutNode,
    WrongNodeName,
)
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.detection.single_rollout import AssessedRollout
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.origin import RiskFacts
from kschedx.model.cluster.workloads.ownership import pods_of, replica_sets_of
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.kubelet import admission_failure
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_CLUSTER
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.scenario import PlainChange
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.remedies.refusal_search import RefusalSolver
lazy from kschedx.advice.searches.admission import AdmissionSearch
lazy from kschedx.diagnosis.diagnoses.nodes.near_labels import likely_intended_node


def _search_for_rollout(facts: AssessedRollout, _: OriginCache) -> FixSearch | None:
    """Return the search for a rollout that the manifests start; None if it has no risk."""
    result = facts.result
    if not result.assessment.risks:
        return None
    search = ChangeSearch.of_change(result, wants_all=False)
    risk = facts.risk or search.risk
    options = replace(result.options, before=result.before)
    # The goals of the finding's own workload come first.
    goals = sorted(search.goals, key=lambda goal: goal.risk.workload != risk.workload)
    return replace(search, risk=risk, goals=[replace(goal, options=options) for goal in goals])


def _search_for_harm(facts: HarmByApply, _: OriginCache) -> FixSearch | None:
    """Return the search for the worst harm that the new pods and objects do to a workload.

    Return None if no remedy deals with that kind of risk.
    """
    applied = facts.applied
    risks = facts.risks
    if not (risks and has_remedies(risks[0].code) and risks[0].effect):
        return None
    change = replace(applied.scenario.change(), target_workloads=frozenset(facts.changed))
    simulated = PlainChange(applied.control_plane, applied.with_non_workloads, change).simulate()
    goal = GoalSearch(
        risks[0], simulated, AssessmentOptions(before=applied.before), risks, wants_details=False
    )
    return ChangeSearch.of_goal(goal)


def _search_for_pending_pods(facts: PodsWithoutNode, cache: OriginCache) -> FixSearch:
    """Return the search for new pods that get no node."""
    target = facts.target
    # `uncreated_pod_count` counts the workload's pods that do not exist yet, and will need a node
    # too.
    if facts.uncreated_pod_count > MAX_PODS_IN_CLUSTER:  # no number of nodes would help
        step = ManualStep(
            "Ask for fewer pods",
            (Row(Label.NOTE, f"Kubernetes supports at most {MAX_PODS_IN_CLUSTER} in a cluster"),),
            expected_result="no pod is left without a node",
            remedy=RemedyKind.FEWER_REPLICAS,
        )
        return KnownFixes([step])
    if target.difference == SCALED and (search := _search_for_stuck_rollout(facts.applied, target)):
        return search
    return NewPodSearch(facts, cache.outcomes(facts.applied))


def _search_for_missing_key(facts: MissingKey, cache: OriginCache) -> FixSearch | None:
    """Return the search for new pods that need a ConfigMap, a Secret or a key that is missing.

    For a workload that rolls out, the fixes are simulated. Otherwise they are manual steps.
    """
    target = cache.applied.targets_by_name.get(facts.workload) if cache.applied else None
    if not (cache.applied and target and target.rollable):
        namespace = facts.workload.namespace
        if facts.keys is not None:
            return KnownFixes(list(steps_for_missing_keys(facts.keys, namespace)))
        if facts.left_out is not None:
            return KnownFixes([step_for_key_in_change(facts.left_out, namespace)])
        if facts.absent is not None:
            return KnownFixes([step_for_absent_object(facts.absent, facts.needed_keys, namespace)])
        return None  # the object's keys were not read, so there are none to compare
    # A template may be marked as a draft, whose keys a CI pipeline may still provide. Its pods
    # would start in a simulation, so the mark is cleared.
    workload = target.rollable.with_template_facts(is_draft=False)
    return _search_for_stuck_rollout(cache.applied, replace(target, item=workload))


def _search_for_stuck_rollout(applied: SimulatedApply, target: Target) -> FixSearch | None:
    """Simulate the target's rollout, and return its search; None unless it gets stuck."""
    if target.rollable is None:
        return None
    new_or_scaled = tuple(workloads_of(applied.new_or_scaled_targets))
    rollout = Rollout(
        applied.control_plane,
        applied.with_non_workloads,
        [target.rollable],
        other_workloads=new_or_scaled,
    )
    simulated = rollout.simulate()
    if simulated.succeeds:
        return None
    goal = GoalSearch.of_rollout(RolloutAnalysis.of_run(simulated))
    return ChangeSearch.of_goal(replace(goal, wants_details=False))


def _search_for_node_name(facts: WrongNodeName, cache: OriginCache) -> FixSearch | None:
    """Return the search for a pod whose spec.nodeName keeps it from starting.

    The fixes correct a misspelled name or remove the field, if the workload then starts.
    """
    live = facts.live
    outcomes = cache.outcomes(facts.applied)
    pod = live.pod
    cluster = outcomes.cluster
    intended_name = ""
    if live.node not in cluster.nodes:
        intended_name = likely_intended_node(live.node, cluster, by_label=False)

    edits: list[Edit] = [DropNodeName(live.node)]
    if intended_node := cluster.nodes.get(intended_name):
        # No scheduler sees these pods, so only the kubelet decides whether they all fit the node.
        for replica in facts.applied.pods(facts.target):
            if replica.node == live.node:
                intended_node = intended_node.with_pod(replica.view)
        if admission_failure(live, intended_node) is None:
            edits.insert(0, CorrectValue("nodeName", live.node, intended_name))

    fixes = []
    for edit in edits:
        candidate = outcomes.simulate_fix(Fix((edit,)), pod)
        if candidate.solves_problem:
            steps = steps_for_edits(candidate.edits, pod, cluster)
            fixes.append(without_commands_on_pod(candidate.with_steps(steps), pod))
    return SolverSearch(lambda _: fixes, scope_for(pod, cluster, is_new_pod=True))


def _search_for_refused_pods(facts: PodsNotCreated, _: OriginCache) -> FixSearch | None:
    """Return the search for a workload whose pods the API server refuses, as for a full quota."""
    target = facts.target
    applied = facts.applied
    assert target.workload is not None
    owner = reporting_workload_of(target, applied.before)
    snapshot = applied.after
    if target.stored is None:
        # The workload is new, so the user makes the fix before it has any pod or ReplicaSet.
        created = *pods_of(snapshot, target.workload), *replica_sets_of(snapshot, target.workload)
        for item in created:
            snapshot = snapshot.without_object(type(item), key_of(item))
    solver = RefusalSolver(target.workload, snapshot, applied.control_plane, None, owner)
    return SolverSearch(
        solver.solve, scope_for_target(solver.scope(is_new_pod=True), target, applied)
    )


def _search_for_queued_job(facts: JobNotAdmitted, _: OriginCache) -> FixSearch | None:
    return AdmissionSearch(facts.evidence, facts.diagnosis)


SEARCH_BUILDERS: Final[Mapping[type[RiskFacts], Callable[[Any, OriginCache], FixSearch | None]]] = (
    frozendict()
    | {
        AssessedRollout: _search_for_rollout,
        HarmByApply: _search_for_harm,
        PodsWithoutNode: _search_for_pending_pods,
        MissingKey: _search_for_missing_key,
        WrongNodeName: _search_for_node_name,
        PodsNotCreated: _search_for_refused_pods,
        JobNotAdmitted: _search_for_queued_job,
    }
)
"""For each type of facts about a finding, the function that builds its search."""
