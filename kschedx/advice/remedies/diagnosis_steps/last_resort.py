"""The remedy that adds a diagnosis's fallback advice, after all other remedies have had their turn.

A remedy is one source of fixes for a workload whose pods do not run. If the others have found no
usable fix, the user should still get advice, such as "Free memory on node-1" or "Read the pod's
events". `Proposer.last_steps` decides what to add for each diagnosis.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.diagnosis_steps.remedy import can_reach_cause
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch


def _propose_last_steps(search: RemedySearch) -> Iterator[Proposal]:
    """Yield the steps that the diagnosis adds, in view of the usable fixes found so far."""
    investigation = search.problem.investigation
    if investigation is None:
        return
    allowed_fixes = [fix for fix in search.fixes if not fix.reason_to_avoid]
    usable_fixes = filter(search.review.is_worth_simulating, allowed_fixes)
    offered_edits = tuple(edit for fix in usable_fixes for edit in fix.edits)
    proposer = proposals_for(investigation).proposer
    for step in proposer.last_steps(investigation.evidence, offered_edits):
        if can_reach_cause(step, search):
            yield Fix.of_manual_step(step)


REMEDY: Final[Remedy] = Remedy(revise=_propose_last_steps)
