"""Finds and describes the fixes for a job that Kueue does not admit.

The fixes are changes of Kueue's objects or of the job, such as a higher quota, which are tested by
replaying the admission, and manual steps, which cannot be tested. `advise` in `advice/pipeline.py`
calls the methods of the class.
"""

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import cast

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.fixes import Fixes
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import source_row
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.diagnosis_steps.proposals import lead_steps
from kschedx.advice.remedies.queues.kueue import AdmissionSolver, TriedChange, is_repair
from kschedx.advice.remedies.queues.kueue_changes import QueueingChange
from kschedx.advice.remedies.queues.kueue_steps import (
    admission_steps,
    check_controller,
    describe_workload,
)
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.queue_rows import queue_rows
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.kueue.diagnoses import PreemptionNotAllowed
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.leads.lead import Lead
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.rows.row import Label, Row


class AdmissionSearch(FixSearch):
    """The search for a Kueue Workload that is not admitted, in `kschedx why` or `check`."""

    evidence: AdmissionEvidence
    diagnosis: AdmissionDiagnosis
    leads: Sequence[Lead] = ()
    """Findings on which component may be at fault, such as a Kueue controller that is down."""
    asks_for_evictions: bool = False
    """Whether the command is `kschedx preempt`."""

    @cached_property
    def problem(self) -> Problem:
        return Problem(asks_for_evictions=self.asks_for_evictions)

    def propose(self, review: Review) -> Iterator[Fix]:
        yield from map(Fix.of_manual_step, self._manual_steps())
        for tried in AdmissionSolver(self.evidence, self.diagnosis).run(review):
            fix = Fix(
                (tried.change,),
                context=_InQueue(self.evidence),
                repairs_cause=is_repair(tried.change.instructions.code),
                lifts_blamed_policy=self._lifts_blamed_policy(tried),
            )
            yield fix.with_price(victims=tried.evicts).with_outcome(tried.outcome)

    def _lifts_blamed_policy(self, tried: TriedChange) -> bool:
        """Return whether the change allows the preemption that the blamed policy forbids.

        It sets that policy, or raises the nominal quota until the Workload need not borrow.
        """
        if not isinstance(self.diagnosis, PreemptionNotAllowed):
            return False
        sets_policy = self.diagnosis.setting in tried.change.preemption_fields
        return sets_policy or (tried.raises_nominal_quota and bool(tried.evicts))

    def _manual_steps(self) -> Iterable[ManualStep]:
        """Return the steps that cannot be simulated.

        If a lead shows that Kueue itself is stuck, its repair replaces the steps that change
        nothing, such as waiting.
        """
        usual_steps = admission_steps(self.diagnosis, self.evidence)
        # A lead has an outlook if it changes what happens when nobody acts.
        stuck = next((lead for lead in self.leads if lead.outlook), None)
        if stuck is None:
            return usual_steps
        repairs = [check_controller()] if stuck.code == "actor-unknown" else lead_steps(stuck)
        return *repairs, *(step for step in usual_steps if step.makes_change)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        """If there is no fix, suggest the command that describes the Workload."""
        step = describe_workload(self.evidence)
        return fixes.with_check_if_empty(Check(step.confirm_command, step.look_for))


class _InQueue(FixContext):
    """The context of a fix that changes one of Kueue's objects, or the job."""

    evidence: AdmissionEvidence

    def deliver(self, fix: Fix) -> Fix:
        change = cast("QueueingChange", fix.edits[0])
        step = change.instructions
        rows = []
        if change.item and (source := managed_by(change.item, self.evidence.snapshot)):
            # A deploy tool manages the object, and may revert a direct patch.
            rows.append(source_row(source))
            command = NO_COMMAND if source.may_revert_patches else step.command
            step = replace(step, deployed_by=source.name, command=command)
        for diff in change.diffs:
            # If there is a command, only --details shows the diff.
            lines = diff.heading, *diff.lines
            rows.append(Row(Label.IN_GIT, "", lines, is_detail=bool(step.command)))
        if not (step.command or change.diffs):
            step = _with_manifest_check(step, self.evidence)
        return replace(fix, delivery=Delivery((step,), change.diffs, rows=tuple(rows)))

    def describe(self, fix: Fix) -> Fix:
        change = cast("QueueingChange", fix.edits[0])
        outcome = fix.outcome
        if not (outcome and outcome.queue):
            return fix
        rows = [*queue_rows(outcome, outcome.queue), *change.notes, *fix.delivery.rows]
        if change.approver:
            rows.append(Row(Label.ASK, change.approver))
        return fix.with_description(capitalized(change.instructions.message), rows)


def _with_manifest_check(step: Step, evidence: AdmissionEvidence) -> Step:
    """Add the command that prints the object to change, to a step that has no command."""
    target = step.target
    if target is None or not evidence.workload.metadata.uid:
        return step
    key = f"{target.namespace}/{target.name}"
    check = checks.manifest(target.kind.lower(), key, "the field to change")
    return replace(step, confirm_command=check.command, look_for=check.look_for)
