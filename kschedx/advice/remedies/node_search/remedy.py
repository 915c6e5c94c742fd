"""Starts the search for edits that get a waiting pod a node, those of its diagnosis first.

An edit is one change to the pod or the cluster, such as a new toleration. The problem's
`investigation` has the pod's diagnosis. If the pod has a node but does not start, only the
diagnosis's edits are tested, on the pod's replacement.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.corrections import CorrectValue
from kschedx.advice.edits.edit import Edits, apply_all
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, pool_fixes
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.node_search.edit_sets import is_fixable
from kschedx.advice.remedies.node_search.search import Hints, solve_pod
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trial import Trial
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.mutations.new_pod import replacement_of
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.effect import StopCode
lazy from kschedx.diagnosis.investigation import Investigation

_CANNOT_GROW: Final = (Obstacle.FAULT, Obstacle.NO_MACHINE, Obstacle.QUOTA)
"""The obstacles of an autoscaler that a higher limit on its pools would not remove."""


def edits_of_diagnosis(investigation: Investigation) -> tuple[Edits, ...]:
    """Return the edits that address the diagnosed cause. A rollback has a remedy of its own."""
    proposed = proposals_for(investigation).edits
    return tuple(edits for edits in proposed if not isinstance(edits[0], UndoRollout))


def can_search_edits(search: RemedySearch) -> bool:
    """Return whether the pod has no node, and edits can be tested by scheduling it again."""
    investigation = search.problem.investigation
    if investigation is None or investigation.evidence.placement is not None:
        return False
    # A batch scheduler, such as Volcano, decides about whole groups of pods.
    if Ability.BATCH in search.scheduler.abilities:
        return False
    return bool(edits_of_diagnosis(investigation)) or is_fixable(investigation.evidence.attempt)


def is_fix_needless(search: RemedySearch) -> bool:
    """Return whether nobody would read a fix, because the pod is about to get a node anyway.

    If it gets an existing node, a user who wants details is still shown the fixes.
    """
    gets_new_node = search.problem.evidence is not None and search.problem.evidence.gets_new_node
    return search.problem.ends_by_waiting and (gets_new_node or not search.wants_details)


def hints_for(search: RemedySearch, investigation: Investigation) -> Hints:
    """Return what the search needs to know about the diagnosis and about the fixes so far."""
    evidence = investigation.evidence
    proposals = proposals_for(investigation)
    cloud_fails = evidence.scale_up is not None and evidence.scale_up.obstacle in _CANNOT_GROW
    has_repair = any(step.repairs_cause and step.makes_change for step in proposals.manual_steps)
    codes_of_complete_fixes = {fix.codes for fix in search.fixes if fix.solves_problem}
    has_simulated_fix = any(
        fix.solves_problem and not fix.reason_to_avoid and search.review.would_show(fix)
        for fix in search.fixes
    )

    def allows(edits: Edits) -> bool:
        repeats_a_fix = tuple(edit.code for edit in edits) in codes_of_complete_fixes
        return not repeats_a_fix and all(map(search.can_make, edits))

    return Hints(
        edits_of_diagnosis(investigation),
        allows,
        later_obstacles=investigation.later_rejections,
        oversized_resources=evidence.oversized_resources,
        cannot_grow=cloud_fails and not pool_fixes(evidence),
        has_other_fix=has_repair or has_pool_fix(evidence),
        is_solved=has_simulated_fix,
        with_details=search.wants_details,
        # In that case the caller simulates each result, together with the user's change.
        outcomes=None if search.is_tested_with_change else search.outcome_simulator,
    )


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    investigation = search.problem.investigation
    if investigation is None or is_fix_needless(search):
        return
    evidence = investigation.evidence
    if can_search_edits(search):
        hints = hints_for(search, investigation)
        cluster = search.cluster_with_all_pods
        yield from solve_pod(evidence.attempt, cluster, search.scheduler, hints, search.review)
    elif evidence.placement is not None:  # The pod has a node, but does not start.
        for edits in edits_of_diagnosis(investigation):
            if _can_be_simulated(edits, evidence.pod):
                search.review.replays += 1
                yield _test_for_placed_pod(edits, search)


def _can_be_simulated(edits: Edits, pod: Pod) -> bool:
    """Return False if the edits only correct fields that no simulation reads.

    An example is the name of a Secret. Such an edit leaves kschedx's model of the pod unchanged.
    """
    return not all(
        isinstance(edit, CorrectValue) and edit.apply_to_pod(pod) == pod for edit in edits
    )


def _test_for_placed_pod(edits: Edits, search: RemedySearch) -> Fix:
    """Test edits for a pod that has a node already, by scheduling the pod that would replace it."""
    pod = search.pod
    cluster = search.cluster
    replacement = replacement_of(pod, cluster.snapshot)
    new_pod, new_cluster = apply_all(edits, replacement, cluster.without_pods([pod.key]))
    attempt = search.scheduler.attempt(new_cluster.view(new_pod), new_cluster, dry_runs=False)
    winners = attempt.best_nodes
    feasible = attempt.feasible_nodes
    edited_pod, _ = apply_all(edits, pod, cluster)
    named_node = edited_pod.spec.node_name
    if named_node not in ("", pod.spec.node_name):
        # The edits correct the pod's nodeName, which leaves the scheduler no choice.
        feasible = tuple(name for name in feasible if name == named_node)
        winners = feasible

    fix = Fix(edits, trial=Trial(best_nodes=winners), repairs_cause=True)
    fix = fix.with_other_nodes(feasible, new_pod, new_cluster)
    tested = search.simulate_fix(fix)
    stop = tested.outcome and tested.outcome.stop
    # The simulation does not see every field, such as the name of a Secret. So if this pod stays
    # unready in it, that does not prove the fix wrong.
    stays_unready = stop and (stop.code, stop.pod) == (StopCode.NOT_READY, pod.key)
    return fix.marked_uncertain() if stays_unready else tested


REMEDY: Final[Remedy] = Remedy(propose=_propose)
