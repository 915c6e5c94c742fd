"""Proposes to roll a workload back to its previous revision, as `kubectl rollout undo` does.

A rollback is offered only if the last revision is to blame. It is not offered if a rollout of any
revision would get stuck, as with a full quota or no room for a surge pod. The last two functions
are the tests by which `advice/rules.py` drops a rollback in those cases.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trial import Proof, Trial
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.status.needs import RETRY_SECONDS
from kschedx.model.cluster.workloads.ownership import rollable_owner
from kschedx.model.cluster.workloads.revisions import is_in_unproven_rollout
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import not_simulated_row


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a rollback if a new revision's first pod gets no node, or the diagnosis suggests it."""
    investigation = search.problem.investigation
    if investigation is None or search.problem.is_predicted or search.outcome_simulator is None:
        return
    evidence = investigation.evidence
    workload = rollable_owner(evidence.pod, evidence.snapshot)
    if workload is None:
        return
    undo = UndoRollout.of(workload, evidence.snapshot)
    if undo is None:
        return

    lacks_node = evidence.situation in LACKS_A_NODE
    stops_new_revision = lacks_node and is_in_unproven_rollout(
        evidence.pod, workload, evidence.cluster, RETRY_SECONDS
    )
    is_suggested = any(step.edits == (undo,) for step in proposals_for(investigation).manual_steps)
    if not (stops_new_revision or is_suggested):
        return
    if fix := rollback_fix(undo, evidence.pod, workload, search.outcome_simulator):
        yield fix


def rollback_fix(
    undo: UndoRollout, pod: Pod, workload: Rollable, outcomes: OutcomeSimulator
) -> Fix | None:
    """Simulate the rollback, and return it as a fix; None if it leaves pods Pending.

    The fix also deletes `pod` if its controller would not replace it. A rollback whose pods get
    nodes but do not start is returned too.
    """
    if undo.template == workload.template or not undo.template.spec.containers:
        return None  # the revisions differ only in fields that are not simulated
    edits = rollback_edits(undo, pod, workload, outcomes.cluster.snapshot)
    if outcomes.cluster.lacks_nodes and not outcomes.cluster.nodes:  # not even assumed ones
        return untested_rollback(edits)
    fix = outcomes.simulate_fix(Fix(edits), pod)
    if fix.trial.proof is Proof.FAILS:
        return fix  # a rollback is the first thing that people try, so tell them that it fails
    victims_return = fix.outcome and not fix.outcome.preemptions.left_pending
    return fix if fix.solves_problem and victims_return else None


def rollback_edits(undo: UndoRollout, pod: Pod, workload: Workload, snapshot: Snapshot) -> Edits:
    """Return the rollback, and the deletion of `pod` if its controller would not replace it."""
    if not workload.replaces_waiting_pods and pod.key in snapshot.all(Pod):
        restored = undo.template.metadata.facts.restored_revision
        return undo, RecreatePods((pod.key,), restored.name if restored else "")
    return (undo,)


def untested_rollback(edits: Edits) -> Fix:
    """Return a rollback as a fix that no simulation has tested."""
    result = not_simulated_row("the pods have the previous template again")
    return Fix(edits, trial=Trial(Proof.UNTESTED)).with_rows(result)


def _rolls_back(candidate: Fix) -> bool:
    # The exact type leaves out UndoOtherRollout, which rolls back another workload.
    return any(type(edit) is UndoRollout for edit in candidate.all_edits)


def rolls_back_blameless_revision(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix rolls the workload back, although another object is to blame."""
    return (
        problem.culprit is not None
        and not problem.culprit.includes_own_workload
        and _rolls_back(candidate)
    )


def rolls_back_in_vain(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix rolls back, and the next rollout of that revision gets stuck too."""
    is_stuck_again = candidate.outcome is not None and candidate.outcome.next_rollout is not None
    return problem.waits_for_old_pods and is_stuck_again and _rolls_back(candidate)


REMEDY: Final[Remedy] = Remedy(propose=_propose)
