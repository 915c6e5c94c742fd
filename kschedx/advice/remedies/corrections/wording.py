"""The text for the parts of a user's change that are to blame, and for the fixes that correct them.

A part is a changed field, or a whole write or deletion. For example, the answer says "line 2
changes replicas from 2 to 30", and the fix is to set replicas back to 2. A `Row` is one labelled
line of the answer, such as Cause or Harm. A row with `is_detail` is shown only with --details.
"""

import re
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Any, Final

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.kubectl.diffs import Diff, diff_of
from kschedx.advice.remedies.corrections.blame import CorrectableChange
from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Price, Proof, Trial
from kschedx.base.addresses import hide_in_addresses
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import capitalized, format_count, inflect, join_few_names, noun_and_names
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.rollout.description import workload_outcome
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic, Verdict
from kschedx.changes.verdicts.same_risk import grouped_risks, shared_clause
from kschedx.model.api.json_patch import diff_documents
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.wording.command_line import join_commands
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.apiserver.corrections import FieldCorrection, apply_field_corrections
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.rows.row import Label, Row, result_row

_MAX_ROWS: Final = 2
"""How many rows or clauses of one kind are shown by default. The others are only counted."""
_MAX_CLAUSES: Final = 5
"""How many corrections the title of a fix names: one for each obstacle that a card can list."""
_MAX_CAUSES: Final = 3
"""How many parts of a change a card blames. --details has the others."""
_RETAINED_VOLUME_HARM: Final = "no new claim gets that data, until you bind the volume to one"
_RESULT_BY_RISK: Final = frozendict() | {
    RiskCode.REFUSED: "it is no longer refused",
    RiskCode.DATA_LOSS: "no data is deleted",
    RiskCode.NO_ENDPOINTS: "{name} keeps its endpoints",
    RiskCode.BROKEN_LINK: "both ends then agree",
    RiskCode.EMPTY_CLAIM: "{name} keeps its data",
    RiskCode.NO_RESTART: "{name} could replace its pods",
}
"""For some kinds of risks, the text that says that the risk is gone."""


class ReplacedPart(Record):
    """A part of the change, and what a fix writes in its place."""

    part: ChangePart
    corrections: tuple[FieldCorrection, ...]

    @property
    def value(self) -> str:
        """The value that the fix writes, as text; empty if it is absent, long or secret."""
        value = self.corrections[0].value
        return self.part.value_as_text(value) if value is not None and self.is_exact else ""

    @property
    def wrong_and_right(self) -> tuple[str, str]:
        """The part's value and that of the fix, as text. One that is not shown is empty."""
        part = self.part
        if part.moves_port and self.corrections == part.undoing_corrections():
            old, new = part.old_and_new_text or ("", "")
            return new, old
        return part.value_as_text(part.new_value), self.value

    @property
    def is_exact(self) -> bool:
        """Whether the user could write the value as it would be printed, with nothing missing."""
        correction = self.corrections[0]
        text = compact_json(correction.value)
        is_partial = self.part.is_only_part_of_old(correction.path, correction.value)
        return not is_partial and hide_in_addresses(text) == text

    @property
    def clause(self) -> str:
        """An instruction that the object's name completes, such as "set replicas back to 2 in"."""
        part = self.part
        correction = self.corrections[0]
        if not part.path:  # a whole write or deletion
            return f"leave out the {'deletion' if part.is_deletion else 'write'} of"
        if correction.path != part.path:
            return self._clause_for_other_key()
        if part.path == ("spec", "unschedulable") and part.new_value is True:
            return "leave out the cordon of"
        if correction.value is None:
            if part.may_hide_old_value:
                return f"keep the earlier {part.field} of"
            return f"leave {_added_volumes(part) or part.field} out of"
        if correction.value == part.requoted_value:
            in_or_without = "in" if isinstance(correction.value, str) else "without"
            return f"write {part.field} {in_or_without} quotes in"
        if not self.value:  # too long or too secret to print, or known only in part
            return f"keep the earlier {part.field} of"
        back = " back" if correction.value == part.old_value else ""
        return f"set {part.field}{back} to {self.value} in"

    @property
    def drawback(self) -> str:
        """The harm of leaving out an unknown field that was a volume's only source; else empty.

        No simulation shows it: the API server makes such a volume an emptyDir, and the pods start.
        """
        part = self.part
        manifest = part.write.requested_object and part.write.requested_object.manifest
        if not (manifest and part.is_unknown_field and "volumes" in part.path):
            return ""
        corrected = apply_field_corrections(dict(manifest), part.object_name, self.corrections)
        volume = value_at(corrected, part.path[: part.path.index("volumes") + 2])
        if isinstance(volume, dict) and volume.keys() == {"name"}:
            return f"volume {volume['name']} then has no source, so it is an empty folder"
        return ""

    def _clause_for_other_key(self) -> str:
        """Return `clause` for a correction that moves or renames the field."""
        part = self.part
        new_path = self.corrections[0].path
        right_key = new_path[-1].strip("[]")
        wrong_key = part.path[-1].strip("[]")
        if new_path[:-1] != part.path[:-1]:
            return f"move {wrong_key} to {format_path(new_path[:-1]) or 'the top'} in"
        # The name of a field leaves out the path to a pod's spec, so that spec has no name.
        parent = replace(part, path=part.path[:-1]).field or format_path(new_path[:-1]) or "the top"
        is_deliberate_rename = part.renamed and not likely_intended_name(wrong_key, [right_key])
        verb = "keep the earlier" if is_deliberate_rename else "write"
        return f"{verb} {right_key} instead of {wrong_key} in {parent} of"


def _added_volumes(part: ChangePart) -> str:
    """Return words such as "the volume logs" if the part adds a list of volumes; else empty."""
    volumes = (
        part.new_value if part.path[-1] == "volumes" and isinstance(part.new_value, list) else ()
    )
    names = [str(value_at(volume, ("name",))) for volume in volumes]
    return f"the {noun_and_names('volume', names)}" if names else ""


def blamed_part(part: ChangePart) -> BlamedPart:
    """Return the part as reports show it, with a description of what it changes."""
    message = _describe_part(part, f"{part.field} of {part.shown_name}")
    short_message = _describe_part(part, part.field)
    return BlamedPart(part.line, part.object_name, format_path(part.path), message, short_message)


def _describe_part(part: ChangePart, field: str) -> str:
    """Return words such as "changes replicas from 2 to 3". `field` names the part's field."""
    if not part.path:
        return f"{'deletes' if part.is_deletion else 'writes'} {part.shown_name}"
    if part.new_value is None:
        return f"removes {field}"
    if part.moves_port and (numbers := part.old_and_new_text):
        ports = field.replace(part.path[-1], "", 1)
        return f"replaces {numbers[0]} with {numbers[1]} in {ports}"
    is_partial = part.is_only_part_of_old(part.path, part.old_value)
    old = "" if is_partial else part.value_as_text(part.old_value)
    new = part.value_as_text(part.new_value)
    if part.old_value is None or not (old and new):
        verb = "sets" if part.old_value is None else "changes"
        return f"{verb} {field} to {new}" if new else f"{verb} {field}"
    return f"changes {field} from {old} to {new}"


def blame_rows(
    blamed: Sequence[BlamedPart], named: ObjectName | None, *, has_lines: bool
) -> Iterator[Row]:
    """Yield a Cause row for each blamed part. The same edit of several objects shares one.

    `named` is the workload that the answer has named already, so that a row need not repeat it.
    `has_lines` says whether to refer to the lines of a script, instead of to "the command".
    """
    # A mount is blamed only because it cannot stay without its volume.
    has_volume = any(".volumes" in part.field for part in blamed)
    parts = [part for part in blamed if not (has_volume and ".volumeMounts" in part.field)]
    parts_by_edit: dict[tuple[int, str], list[BlamedPart]] = {}
    for part in parts:
        parts_by_edit.setdefault((part.line, part.short_message), []).append(part)
    is_named = all(part.object == named for part in blamed)

    for index, alike in enumerate(parts_by_edit.values()):
        first = alike[0]
        subject = f"line {first.line}" if has_lines else "the command"
        what = first.short_message if is_named else first.message
        if len(alike) > 1:
            what = f"{first.short_message} in {_objects_in_words(alike)}"
        yield Row(
            Label.CAUSE,
            f"{subject} {what}",
            is_detail=index >= _MAX_CAUSES,
            is_from_simulation=True,
        )
        for part in alike if len(alike) > 1 else ():
            yield Row(
                Label.CAUSE, f"{subject} {part.message}", is_detail=True, is_from_simulation=True
            )


def _objects_in_words(blamed: Sequence[BlamedPart]) -> str:
    """Return words such as "3 Deployments", or "3 objects" if their kinds differ."""
    kinds = {part.object.kind for part in blamed}
    kind = min(kinds)
    # The plural only appends an "s", which is wrong for kinds such as Ingress or NetworkPolicy.
    can_name_kind = len(kinds) == 1 and not kind.endswith(("s", "y"))
    return format_count(len(blamed), kind if can_name_kind else "object")


class TriedCorrection(FixContext):
    """Replacements of parts of the change, with which an assessment no longer has an issue."""

    kind: type[CorrectChange]
    """The class of the fix's edit."""
    replacements: Sequence[ReplacedPart]
    issue: Issue
    """The risk or doubt that the replacements remove."""
    before: ChangeResult
    """The assessment of the change as the user wrote it."""
    after: ChangeResult
    """The assessment of the change with the replacements."""

    @cached_property
    def candidate(self) -> Fix:
        """The fix, with one step for each object that it corrects."""
        edit = self.kind(_describe_replacements(self.replacements), _corrections(self.replacements))
        steps = tuple(_step_for_object(replacements, edit) for replacements in self._by_object())
        drawbacks = dict.fromkeys(filter(None, (each.drawback for each in self.replacements)))
        outcome = rollout_outcome(self.issue, self.after)
        diffs = tuple(filter(None, map(_diff_for_object, self._by_object())))
        rows = tuple(replace(diff.row, is_detail=index > 0) for index, diff in enumerate(diffs))
        parts = (each.part for each in self.replacements)
        if any(part.moves_port and "containers" in part.path for part in parts):
            rows += (Row(Label.UNSURE, "whether the app still listens on the old port"),)
        trial = Trial(price=Price(drawbacks=tuple(drawbacks)))
        if outcome:
            trial = replace(trial, proof=Proof.of(outcome), outcome=outcome)
        return Fix((edit,), Delivery(steps, diffs, rows=rows), trial, self)

    @property
    def adds_risk(self) -> bool:
        return bool(added_risks(self.before.assessment, self.after.assessment))

    def writes_same_as(self, other: Fix) -> bool:
        """Return whether another candidate makes all of these corrections."""
        edit = other.edits[0]
        if not isinstance(edit, CorrectChange):
            return False
        steps = self.candidate.steps
        patches = [(step.target, step.patch) for step in other.steps]
        if all(step.patch and (step.target, step.patch) in patches for step in steps):
            return True
        return all(correction in edit.corrections for correction in _corrections(self.replacements))

    def describe(self, fix: Fix) -> Fix:
        harm_rows = (Row(Label.HARM, drawback) for drawback in fix.trial.price.drawbacks)
        fix = fix.with_description(capitalized(fix.message), (*fix.delivery.rows, *harm_rows))
        return with_result_rows(fix, self.issue, self.before, self.after)

    def _by_object(self) -> Iterator[list[ReplacedPart]]:
        """Yield the replacements in each object."""
        for name in dict.fromkeys(each.part.object_name for each in self.replacements):
            yield [each for each in self.replacements if each.part.object_name == name]


def _rollout_of(issue: Issue, result: ChangeResult) -> SimulatedRollout | None:
    """Return the worst-case rollout of the first of the issue's workloads that has one."""
    rollout_by_owner = {rollout.worst_run.owner: rollout.worst_run for rollout in result.rollouts}
    for name in issue.objects:
        if run := rollout_by_owner.get(Owner(*name.as_tuple)):
            return run
    return None


def rollout_outcome(issue: Issue, result: ChangeResult) -> Outcome | None:
    """Return the outcome for the workload of an issue, if it has a rollout that completes."""
    run = _rollout_of(issue, result)
    return workload_outcome(run, run.world.initial) if run and run.succeeds else None


def with_result_rows(fix: Fix, issue: Issue, before: ChangeResult, after: ChangeResult) -> Fix:
    """Return the fix with a Result row, and with rows on the risks that it adds or leaves.

    `before` is the assessment of the change as the user wrote it, and `after` is that with the fix.
    """
    run = _rollout_of(issue, after)
    name = str(issue.objects[0]) if issue.objects else "it"
    if after.assessment.verdict is Verdict.OK:
        result = "the change is then OK"
    elif isinstance(issue, Doubt):
        result = "that doubt is gone"
    elif issue.code is RiskCode.REFUSED and any(
        risk.code is issue.code and risk.objects == issue.objects for risk in after.assessment.risks
    ):
        result = "that refusal is gone"  # the same objects are still refused for another reason
    elif issue.topic is RiskTopic.DROPPED_FIELD:
        result = "the field is no longer dropped"
    elif issue.code in _RESULT_BY_RISK:
        result = _RESULT_BY_RISK[issue.code].format(name=name)
    elif run:
        result = f"the rollout of {name} completes"
    elif any(risk.code in (RiskCode.STUCK, RiskCode.LOSS) for risk in after.assessment.risks):
        result = "that risk is gone"
    else:
        result = "nothing gets stuck or stays short"
    return fix.with_rows(
        result_row(result), *_rows_on_other_issues(before.assessment, after.assessment)
    )


def _rows_on_other_issues(before: Assessment, after: Assessment) -> Iterator[Row]:
    """Yield rows on the risks and doubts that a fix adds, and the risks that it does not remove."""
    earlier_keys = {issue.key for issue in before.all_issues}
    remaining = [risk for risk in after.risks if risk.key in earlier_keys]
    yield from harm_rows(added_risks(before, after))

    # Two kinds of remaining risks are only details. The answer has already said that a rollout is
    # held on purpose, and no correction is meant to end that. And the pods that a stuck rollout
    # loses follow from its being stuck.
    held = [risk for risk in remaining if risk.code is RiskCode.HELD]
    stuck_workloads = {risk.workload for risk in remaining if risk.code is RiskCode.STUCK}
    implied = [risk for risk in remaining if risk.effect and risk.workload in stuck_workloads]
    minor = [*held, *implied]
    yield from _remaining_risk_rows([risk for risk in remaining if risk not in minor])
    yield from (row.as_detail() for row in _remaining_risk_rows(minor))
    new_doubts = (doubt.message for doubt in after.all_doubts if doubt.key not in earlier_keys)
    yield from _limited_rows(Label.UNSURE, list(dict.fromkeys(new_doubts)))


def _remaining_risk_rows(risks: Sequence[Risk]) -> Iterator[Row]:
    clauses = [f"even then, {shared_clause(group)}" for group in grouped_risks(risks)]
    return _limited_rows(Label.NOTE, list(dict.fromkeys(clauses)))


def added_risks(before: Assessment, after: Assessment) -> list[Risk]:
    """Return the risks that a change has only with a fix."""
    earlier_keys = {risk.key for risk in before.risks}
    return [risk for risk in after.risks if risk.key not in earlier_keys]


def harm_rows(risks: Sequence[Risk]) -> Iterator[Row]:
    """Return a row for each risk that a fix adds. Workloads with the same risk share it."""
    return _limited_rows(Label.HARM, [shared_clause(group) for group in grouped_risks(risks)])


def _limited_rows(label: Label, texts: list[str]) -> Iterator[Row]:
    """Yield a row for each text. The first few are shown by default, and count the others."""
    hidden_count = len(texts) - _MAX_ROWS
    if hidden_count > 0:
        texts[_MAX_ROWS - 1] += f", and {hidden_count} more"
    for index, text in enumerate(texts):
        yield Row(label, text, is_detail=index >= _MAX_ROWS, is_from_simulation=True)


def _describe_replacements(replacements: Sequence[ReplacedPart]) -> str:
    """Return one instruction for all the replacements, with the names of their objects."""
    value_pairs = {each.wrong_and_right for each in replacements}
    fields = {each.part.field for each in replacements}
    if len(fields) > 1 and len(value_pairs) == 1:
        # The same wrong value is in several fields. A field that is only moved or renamed keeps
        # its value, and so does not fit this sentence.
        ((wrong, right),) = value_pairs
        if wrong and right and wrong != right:
            object_names = dict.fromkeys(str(each.part.shown_name) for each in replacements)
            objects = join_few_names(list(object_names))
            return f"write {right} instead of {wrong} in {len(replacements)} fields of {objects}"

    # A mount goes with its volume, and needs no words. The inner dicts are ordered sets.
    has_volume = any("volumes" in each.part.path for each in replacements)
    objects_by_clause: dict[str, dict[str, None]] = {}
    for each in replacements:
        if not (has_volume and "volumeMounts" in each.part.path):
            objects_by_clause.setdefault(each.clause, {})[str(each.part.shown_name)] = None
    shown = list(objects_by_clause.items())[:_MAX_CLAUSES]
    are_fields = all(each.part.path for each in replacements)
    if are_fields and len(shown) > 1 and len({frozenset(names) for _, names in shown}) == 1:
        # All clauses are about the same objects, so each loses its last word, such as "in".
        clauses = [re.sub(r" (in|of)$", "", clause) for clause, _ in shown]
        clauses[-1] += f", in {join_few_names(list(shown[0][1]))}"
    else:
        clauses = [f"{clause} {join_few_names(list(names))}" for clause, names in shown]
    if hidden_count := len(objects_by_clause) - len(shown):
        clauses.append(f"correct {format_count(hidden_count, 'more field')} likewise")
    return ", and ".join(clauses)


def _corrections(replacements: Sequence[ReplacedPart]) -> tuple[FieldCorrection, ...]:
    return tuple(correction for each in replacements for correction in each.corrections)


def _step_for_object(replacements: Sequence[ReplacedPart], edit: CorrectChange) -> Step:
    """Return the step for the replacements in one object, with a patch if that may be shown."""
    message = _describe_replacements(replacements)
    step = Step(edit.code, message, edit=replace(edit, corrections=_corrections(replacements)))
    manifests = _old_and_new_manifest(replacements)
    if manifests is None:
        return step
    target = ObjectIdentity(*replacements[0].part.object_name.as_tuple)
    return replace(step, target=target, patch=tuple(diff_documents(*manifests)))


def _diff_for_object(replacements: Sequence[ReplacedPart]) -> Diff | None:
    name = replacements[0].part.shown_name
    manifests = _old_and_new_manifest(replacements)
    return diff_of(f"{name.kind} {name.name}", *manifests) if manifests else None


def _old_and_new_manifest(replacements: Sequence[ReplacedPart]) -> tuple[Any, Any] | None:
    """Return one object's manifest without and with the replacements.

    Return None if there is no manifest or no field to compare, or if a value may be secret or
    is known only in part.
    """
    part = replacements[0].part
    manifest = part.write.requested_object and part.write.requested_object.manifest
    if not (manifest and part.path):
        return None
    for replacement in replacements:
        correction = replacement.corrections[0]
        corrected_field = replace(replacement.part, path=correction.path)
        # A misspelt key has the meaning of the right one. Any other key has its own.
        is_swapped = replacement.part.renamed and not replacement.part.is_unknown_field
        written_field = replacement.part if is_swapped else corrected_field
        if not (
            replacement.is_exact
            and corrected_field.may_show(correction.value)
            and written_field.may_show(replacement.part.new_value)
        ):
            return None
    return dict(manifest), apply_field_corrections(
        dict(manifest), part.object_name, _corrections(replacements)
    )


def keep_volumes(parts: Sequence[ChangePart], change: CorrectableChange) -> Iterator[Fix]:
    """Yield the fix that keeps the volumes of the claims which these parts delete, if it works."""
    cluster = change.result.before
    retained = []
    for part in parts:
        claim = part.write.before.typed_object
        if not (part.is_deletion and isinstance(claim, PersistentVolumeClaim)):
            continue
        volume = cluster.get(PersistentVolume, claim.spec.volume_name)
        if volume and volume.spec.persistent_volume_reclaim_policy == "Delete":
            spec = replace(volume.spec, persistent_volume_reclaim_policy="Retain")
            retained.append(replace(volume, spec=spec))
    # A cluster that kschedx has only assumed has no real volumes to patch.
    if not retained or cluster.is_invented:
        return
    names = [volume.name for volume in retained]
    # The change may also delete the volumes themselves, or set their policy.
    after = change.reassess_in(cluster.with_objects(retained)).worst_run.world.snapshot
    for name in names:
        remaining = after.get(PersistentVolume, name)
        if remaining is None or remaining.spec.persistent_volume_reclaim_policy != "Retain":
            return
    patch = compact_json({"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    released_volumes = inflect(len(names), "a released volume", "released volumes")
    step = ManualStep(
        f"First set the reclaim policy of {noun_and_names('volume', names)} to Retain",
        (Row(Label.HARM, _RETAINED_VOLUME_HARM),),
        command=join_commands(kubectl("patch", "pv", name, "-p", patch) for name in names),
        expected_result=f"the data stays in {released_volumes}",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    fix = replace(Fix.of_manual_step(step), keeps_change_intent=True).with_trial(proof=Proof.SOLVES)
    yield fix.with_price(drawbacks=(_RETAINED_VOLUME_HARM,))
