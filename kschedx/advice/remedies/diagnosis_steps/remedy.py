"""The remedy that offers the manual steps for a waiting pod's diagnosis.

Most remedies propose edits that a simulation then tests. This one offers the advice that cannot be
simulated, such as "Install the driver" if the pod's DeviceClass does not exist.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.diagnosis_steps.common_steps import wait_step
from kschedx.advice.remedies.diagnosis_steps.conditions import is_cured_by_next_run
from kschedx.advice.remedies.diagnosis_steps.foreign_rules import foreign_rule_step
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.recreate_job import propose_recreating_job
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.base.record import replace


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield a fix for each manual step that the pod's diagnosis calls for."""
    investigation = search.problem.investigation
    if investigation is None:
        return
    evidence = investigation.evidence
    all_steps = proposals_for(investigation).manual_steps
    steps = [step for step in all_steps if can_reach_cause(step, search)]

    # A foreign rule is a difference between the pod and its template, as a webhook may cause.
    foreign = investigation.diagnosis.foreign_rule(evidence)
    if foreign is not None and (step := foreign_rule_step(foreign, evidence)):
        if not foreign.is_main_problem:  # the rule is not the pod's main problem
            step = replace(step, is_guess=True)
        steps.insert(0, step)

    for step in dict.fromkeys(steps):
        candidate = Fix.of_manual_step(step)
        if step.remedy is RemedyKind.WAIT and step == wait_step(evidence):
            # What happens if nobody acts can be simulated, so this step gets an outcome.
            candidate = candidate.with_trial(outcome=evidence.waiting_outcome)
        yield candidate


def can_reach_cause(step: ManualStep, search: RemedySearch) -> bool:
    """Return whether a step can help, which it cannot if it edits a template that is not at fault.

    The template is not at fault if the pod would fit once its outdated Job is recreated, or if the
    rule that blocks the pod does not come from the template.
    """
    investigation = search.problem.investigation
    if investigation is None or not step.changes_template:
        return True
    if is_cured_by_next_run(investigation):
        return False
    evidence = investigation.evidence
    if search.problem.has_outdated_template and propose_recreating_job(evidence, search.scheduler):
        return False
    foreign = investigation.diagnosis.foreign_rule(evidence)
    return foreign is None or not foreign.makes_template_advice_useless


REMEDY: Final[Remedy] = Remedy(propose=_propose)
