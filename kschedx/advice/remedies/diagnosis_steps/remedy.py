"""Offer the steps that the diagnosis of the waiting pod calls for, such as installing a driver."""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.diagnosis_steps.common_steps import wait_step
from kschedx.advice.remedies.diagnosis_steps.foreign_rules import foreign_rule_step
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.recreate_job import new_job
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.base.record import replace


def _propose(incident: Incident) -> Iterator[Proposal]:
    found = incident.investigation
    if found is None:
        return
    evidence = found.evidence
    steps = [step for step in proposals_for(found).manual_steps if reaches_cause(step, incident)]
    foreign = found.diagnosis.foreign_rule(evidence)
    if foreign is not None and (step := foreign_rule_step(foreign, evidence)):
        steps.insert(0, step if foreign.decides else replace(step, is_guess=True))

    for step in dict.fromkeys(steps):
        candidate = Candidate.of_manual_step(step)
        if step.remedy is RemedyKind.WAIT and step == wait_step(evidence):
            candidate = replace(candidate, outcome=evidence.waiting_outcome)
        yield candidate


def reaches_cause(step: ManualStep, incident: Incident) -> bool:
    """Return False if the step changes the template, and the cause is not in it."""
    found = incident.investigation
    if found is None or not step.in_template:
        return True
    if incident.facts.has_outdated_template and new_job(found.evidence, incident.scheduler):
        return False
    foreign = found.diagnosis.foreign_rule(found.evidence)
    return foreign is None or not foreign.replaces_template_steps


REMEDY: Final = Remedy(propose=_propose)
