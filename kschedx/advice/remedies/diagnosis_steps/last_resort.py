"""Offer the steps that a diagnosis has for the case that the other remedies found too little."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.diagnosis_steps.remedy import reaches_cause
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.incident import Incident, Proposal


def _revise(incident: Incident) -> Iterator[Proposal]:
    found = incident.investigation
    if found is None:
        return
    usable = [fix for fix in incident.fixes if not fix.harm]
    allowed = filter(incident.review.is_worth_simulating, usable)
    offered = tuple(edit for fix in allowed for edit in fix.edits)
    for step in proposals_for(found).proposer.last_steps(found.evidence, offered):
        if reaches_cause(step, incident):
            yield Candidate.of_manual_step(step)


REMEDY: Final = Remedy(revise=_revise)
