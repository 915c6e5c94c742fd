"""Tests the values that the detector of a risk proposes, and makes a fix of those that work.

Suppose that a change moves a container's port, and leaves the Service and a probe behind. Each is a
risk with its `Repair`. The search assesses the whole change again with the first repair, and then
adds those of the risks that remain, so that one fix completes the change.

A value for an object that the change writes becomes a correction of that request. Any other object
gets a patch (`object_patches.py`).
"""

from collections.abc import Sequence
from typing import Final

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.blame import (
    LINK_RISKS,
    CorrectableChange,
    is_issue_gone,
    new_link_risks,
)
from kschedx.advice.remedies.corrections.object_patches import ObjectPatch
from kschedx.advice.remedies.corrections.repair_wording import (
    RequestEdit,
    TriedRepairs,
    is_earlier,
    untested_instruction,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Units, charge_ahead
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.changes.deploy.simulated import ScriptRun
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.verdicts.repairs import FieldValue, Repair, repairs_of
from kschedx.changes.verdicts.risk import Issue
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.write import Deleted

_MAX_ROUNDS: Final = 3
"""How often the repairs of the remaining risks are added to a fix. Each may reveal others."""


def manual_repairs(issue: Issue, result: ChangeResult) -> tuple[Fix, ...]:
    """Return a fix in words for each repair that has no values, as for a variable's address."""
    return tuple(_in_words(repair, result) for repair in repairs_of(issue) if not repair.values)


def untested_repairs(issue: Issue, result: ChangeResult) -> tuple[Fix, ...]:
    """Return the best repair of an issue as a fix in words, for when none can be simulated."""
    best = _preferred_repairs(issue, result)[:1]
    return tuple(_in_words(repair, result) for repair in best) or manual_repairs(issue, result)


def _in_words(repair: Repair, result: ChangeResult) -> Fix:
    step = ManualStep(
        untested_instruction(repair, result),
        expected_result="both ends then agree",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    return replace(Fix.of_manual_step(step), keeps_change_intent=True)


def tested_repairs(change: CorrectableChange, issue: Issue) -> list[TriedRepairs]:
    """Return the repairs of an issue that work, each joined with those of the other risks.

    Those that leave the link broken for a while come last.
    One that leaves a milder risk of the same link is returned only if no other does better.
    """
    search = _Search(change, issue)
    before = change.result.assessment
    working = []
    for repair in _preferred_repairs(issue, change.result):
        tried = search.complete(repair)
        if tried and is_issue_gone(issue, before, tried.after.assessment):
            working.append(tried)
    clean = [tried for tried in working if not new_link_risks(before, tried.after.assessment)]
    return sorted(clean, key=lambda tried: tried.leaves_gap) or working[:1]


class _Search(Record):
    """The search for the fixes that the repairs of one issue give."""

    change: CorrectableChange
    issue: Issue
    _breaks_by_command: dict[str, bool] = field(default_factory=dict)
    """The cache of `_breaks_link_alone`."""

    def complete(self, repair: Repair) -> TriedRepairs | None:
        """Return the repair with those that other risks need; None if the issue stays."""
        best = self._try([repair])
        offered = [repair]
        for _ in range(_MAX_ROUNDS):
            if best is None or not (further := _next_repairs(best, offered)):
                break
            offered += further
            tried = self._try([*best.repairs, *further])
            if tried and _badness(tried.after) < _badness(best.after):
                best = tried
        return best

    def _try(self, repairs: Sequence[Repair]) -> TriedRepairs | None:
        """Assess the change with the repairs; None if they cannot be made, or the issue stays."""
        result = self.change.result
        values_by_object: dict[ObjectName, list[FieldValue]] = {}
        for value in (value for repair in repairs for value in repair.values):
            values_by_object.setdefault(value.object, []).append(value)

        edits: list[RequestEdit] = []
        patches: list[ObjectPatch] = []
        for values in values_by_object.values():
            if edit := _edit_of_request(values, result):
                edits.append(edit)
            elif patch := ObjectPatch.of(values, result):
                patches.append(replace(patch, follows_change=self._breaks_link_alone(patch)))
            else:
                return None

        corrections = [correction for edit in edits for correction in edit.corrections]
        after = self.change.assess_with(corrections, patches, in_all_orders=True)
        if any(other.key == self.issue.key for other in after.assessment.all_issues):
            return None
        return TriedRepairs(repairs, edits, patches, self.issue, result, after)

    def _breaks_link_alone(self, patch: ObjectPatch) -> bool:
        """Return whether a patch would break a link if it were made before the change."""
        command = patch.command
        if command not in self._breaks_by_command:
            charge_ahead(Units.FIX_TRIED)
            result = self.change.result
            script = ScriptRun.of(
                result.control_plane, result.before, read_script(command), Timing()
            )
            options = AssessmentOptions(event_order="worst", tests_arriving_pods=False)
            risks = assess(script, options).assessment.risks
            self._breaks_by_command[command] = any(risk.code in LINK_RISKS for risk in risks)
        return self._breaks_by_command[command]


def _edit_of_request(values: Sequence[FieldValue], result: ChangeResult) -> RequestEdit | None:
    """Return the values of one object as an edit of the change's last request that writes it."""
    requests = [
        (write, command.end.command.line)
        for command in result.commands
        for write in command.end.request.sent_writes
    ] or [(write, 0) for write in result.writes]
    for write, line in reversed(requests):
        if write.name == values[0].object and not isinstance(write, Deleted):
            return RequestEdit(write, line, values)
    return None


def _next_repairs(tried: TriedRepairs, offered: Sequence[Repair]) -> list[Repair]:
    """Return the best repair of each risk that remains, apart from the `offered` ones.

    No field gets a second value.
    """
    taken = {(value.object, value.path) for repair in tried.repairs for value in repair.values}
    further = []
    for risk in tried.after.assessment.risks:
        for repair in _preferred_repairs(risk, tried.before):
            fields = {(value.object, value.path) for value in repair.values}
            if repair in further:
                break
            if repair not in offered and fields.isdisjoint(taken):
                further.append(repair)
                taken |= fields
                break
    return further


def _preferred_repairs(issue: Issue, result: ChangeResult) -> list[Repair]:
    """Return the repairs of an issue that can be simulated, the best first.

    If one has the values that the fields had before, the change is a slip, and needs no other.
    """
    repairs = [repair for repair in repairs_of(issue) if repair.values]
    restoring = [repair for repair in repairs if all(is_earlier(v, result) for v in repair.values)]
    return restoring[:1] or repairs


def _badness(result: ChangeResult) -> list[int]:
    """Return a sort key by which a change with milder or fewer risks comes first."""
    return sorted((-risk.verdict.rank for risk in result.assessment.risks), reverse=True)
