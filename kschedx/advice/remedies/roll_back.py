"""Roll a workload back to its previous revision.

That is offered only if the last revision is to blame. It is not if any revision would get stuck, as
with a full quota or a surge without room.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.diagnosis.explain.situation import LACKS_A_NODE
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.needs import RETRY_SECONDS
from kschedx.model.cluster.ownership import rollable_owner
from kschedx.model.cluster.revisions import is_first_of_revision


def _propose(incident: Incident) -> Iterator[Proposal]:
    found = incident.investigation
    if found is None or incident.is_foreseen or incident.outcomes is None:
        return
    evidence = found.evidence
    item = rollable_owner(evidence.pod, evidence.snapshot)
    undo = UndoRollout.of(item, evidence.snapshot) if item is not None else None
    if item is None or undo is None:
        return

    lacks_node = evidence.situation in LACKS_A_NODE
    is_new = lacks_node and is_first_of_revision(
        evidence.pod, item, evidence.cluster, RETRY_SECONDS
    )
    is_blamed = any(step.edits == (undo,) for step in proposals_for(found).manual_steps)
    if is_new or is_blamed:
        yield from filter(None, [rollback_fix(undo, evidence.pod, item, incident.outcomes)])


def rollback_fix(
    undo: UndoRollout, pod: Pod, item: Rollable, outcomes: Outcomes
) -> Candidate | None:
    """Return the rollback as a fix, if it completes. A pod that nothing replaces is deleted."""
    if undo.template == item.template or not undo.template.spec.containers:
        return None  # the revisions differ only in fields that are not simulated
    is_left = not item.replaces_waiting_pods and pod.key in outcomes.cluster.snapshot.all(Pod)
    edits: Edits = (undo, RecreatePods((pod.key,))) if is_left else (undo,)
    fix = Candidate(edits)
    fix = outcomes.tested(fix, pod)
    if fix.fails_to_start:
        return fix  # a rollback is the first thing that people try, so they learn that it fails
    return fix if fix.outcome and fix.complete and not fix.outcome.left_pending else None


def _rolls_back(candidate: Candidate) -> bool:
    return any(type(edit) is UndoRollout for edit in candidate.all_edits)


def rolls_back_innocent(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it rolls back although another object is to blame."""
    return problem.culprit is not None and not problem.culprit.is_own and _rolls_back(candidate)


def rolls_back_in_vain(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it rolls back, and a restart of that revision gets stuck too."""
    is_stuck_again = candidate.outcome is not None and candidate.outcome.next_rollout is not None
    return problem.waits_for_old_pods and is_stuck_again and _rolls_back(candidate)


REMEDY: Final = Remedy(propose=_propose)
