"""The words for a part of a change that is to blame, and for the fixes that correct it."""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.diffs import Diff, diff_of
from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import capitalized, format_count, inflect, join_few_names, noun_and_names
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.rollout.description import workload_outcome
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic, Verdict
from kschedx.changes.verdicts.same_risk import grouped_risks, shared_clause
from kschedx.diagnosis.rows.row import Label, Row, result_row
from kschedx.model.api.json_patch import operations
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.printed_commands import compact_json, join_commands, kubectl
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection, corrected
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.rollout import SimulatedRollout

_MAX_ROWS: Final = 2
_UNBOUND: Final = "no new claim gets that data, until you bind the volume to one"
_RESULTS: Final = {
    RiskCode.REFUSED: "it is no longer refused",
    RiskCode.DATA_LOSS: "no data is deleted",
    RiskCode.NO_ENDPOINTS: "{name} keeps its endpoints",
    RiskCode.EMPTY_CLAIM: "{name} keeps its data",
    RiskCode.NO_RESTART: "{name} could replace its pods",
}


class ReplacedPart(Record):
    """A part of the change, and what a fix writes in its place."""

    part: ChangePart
    corrections: tuple[FieldCorrection, ...]

    @property
    def value(self) -> str:
        """The new value as text; empty if it is not shown."""
        value = self.corrections[0].value
        return "" if value is None else self.part.shown(value)

    @property
    def clause(self) -> str:
        """What to do. The name of the object follows."""
        part = self.part
        new = self.corrections[0]
        if not part.path:
            return f"leave out the {'deletion' if part.is_deletion else 'write'} of"
        if new.path != part.path:
            right, wrong = (path[-1].strip("[]") for path in (new.path, part.path))
            if new.path[:-1] != part.path[:-1]:
                return f"move {wrong} to {format_path(new.path[:-1]) or 'the top'} in"
            place = replace(part, path=part.path[:-1]).field or "the top"
            verb = (
                "keep the earlier"
                if part.renamed and not likely_intended_name(wrong, [right])
                else "write"
            )
            return f"{verb} {right} instead of {wrong} in {place} of"
        if new.value is not None and new.value == part.requoted:
            return (
                f"write {part.field} {'in' if isinstance(new.value, str) else 'without'} quotes in"
            )
        if new.value is None:
            return f"leave {part.field} out of"
        if not self.value:
            return f"keep the earlier {part.field} of"
        return f"set {part.field}{' back' if new.value == part.old else ''} to {self.value} in"


def blamed_part(part: ChangePart) -> BlamedPart:
    """Return the published form of a part."""
    message = _what_it_does(part, f"{part.field} of {part.name}")
    short_message = _what_it_does(part, part.field)
    return BlamedPart(part.line, part.name, format_path(part.path), message, short_message)


def _what_it_does(part: ChangePart, field: str) -> str:
    """Return words such as "changes replicas from 2 to 3". `field` names the part's field."""
    if not part.path:
        return f"{'deletes' if part.is_deletion else 'writes'} {part.name}"
    if part.new is None:
        return f"removes {field}"
    old = part.shown(part.old)
    new = part.shown(part.new)
    if part.old is None or not (old and new):
        verb = "sets" if part.old is None else "changes"
        return f"{verb} {field}{f' to {new}' if new else ''}"
    return f"changes {field} from {old} to {new}"


def blame_rows(
    blamed: Sequence[BlamedPart], named: ObjectName | None, *, has_lines: bool
) -> Iterator[Row]:
    """Yield the row that names the first part, and details for the others.

    `named` is the workload that the verdict is about. The row does not repeat it.
    """
    if not blamed:
        return
    first, *others = blamed

    def subject(part: BlamedPart) -> str:
        return f"line {part.line}" if has_lines else "the command"

    is_one_edit = len({(part.line, part.short_message) for part in blamed}) == 1
    if others and is_one_edit:
        text = f"{subject(first)} {first.short_message} in {_objects_in_words(blamed)}"
        others = list(blamed)
    else:
        is_named = all(part.object == named for part in blamed)
        text = f"{subject(first)} {first.short_message if is_named else first.message}"
        if others:
            text += f", and {format_count(len(others), 'more part')} of the change too"
    yield Row(Label.CAUSE, text, is_replayed=True)
    for part in others:
        yield Row(Label.CAUSE, f"{subject(part)} {part.message}", is_detail=True, is_replayed=True)


def _objects_in_words(blamed: Sequence[BlamedPart]) -> str:
    """Return words such as "3 Deployments", or "3 objects" if their kinds differ."""
    kinds = {part.object.kind for part in blamed}
    is_regular = len(kinds) == 1 and not min(kinds).endswith(("s", "y"))
    return format_count(len(blamed), min(kinds) if is_regular else "object")


class TriedCorrection(Record, dict=True):
    """Replacements that were assessed together with the change, and that remove an issue."""

    kind: type[CorrectChange]
    replacements: Sequence[ReplacedPart]
    issue: Issue
    before: ChangeResult
    after: ChangeResult

    @cached_property
    def candidate(self) -> Candidate:
        edit = self.kind(_clause(self.replacements), _corrections(self.replacements))
        steps = tuple(_step(own, edit) for own in self._by_object())
        return Candidate((edit,), steps=steps, outcome=rollout_outcome(self.issue, self.after))

    @property
    def adds_risk(self) -> bool:
        return bool(added_risks(self.before.assessment, self.after.assessment))

    def writes_same_as(self, other: Candidate) -> bool:
        """Return whether another candidate makes all of these corrections."""
        edit = other.edits[0]
        own = _corrections(self.replacements)
        return isinstance(edit, CorrectChange) and all(each in edit.corrections for each in own)

    def worded(self, candidate: Candidate) -> Fix:
        """Return its candidate with the action, the diffs and the result."""
        diffs = tuple(filter(None, map(_diff, self._by_object())))
        rows = (replace(diff.row, is_detail=place > 0) for place, diff in enumerate(diffs))
        fix = Fix.of(candidate).with_description(capitalized(candidate.message), rows)
        return with_result(replace(fix, diffs=diffs), self.issue, self.before, self.after)

    def _by_object(self) -> Iterator[list[ReplacedPart]]:
        for name in dict.fromkeys(each.part.name for each in self.replacements):
            yield [each for each in self.replacements if each.part.name == name]


def _rollout_of(issue: Issue, result: ChangeResult) -> SimulatedRollout | None:
    rollouts = {each.worst.owner: each.worst for each in result.rollouts}
    return next(filter(None, (rollouts.get(Owner(*name.parts)) for name in issue.objects)), None)


def rollout_outcome(issue: Issue, result: ChangeResult) -> Outcome | None:
    """Return the outcome for the workload of an issue, if it has a rollout that completes."""
    run = _rollout_of(issue, result)
    return workload_outcome(run, run.world.initial) if run and run.succeeds else None


def with_result(fix: Fix, issue: Issue, before: ChangeResult, after: ChangeResult) -> Fix:
    """Add the rows on what the assessment of the change with a fix has shown."""
    run = _rollout_of(issue, after)
    name = str(issue.objects[0]) if issue.objects else "it"
    if after.assessment.verdict is Verdict.OK:
        result = "the change is then OK"
    elif isinstance(issue, Doubt):
        result = "that doubt is gone"
    elif issue.code is RiskCode.REFUSED and any(
        risk.code is issue.code and risk.objects == issue.objects for risk in after.assessment.risks
    ):
        result = "that refusal is gone"
    elif issue.topic is RiskTopic.DROPPED_FIELD:
        result = "the field is no longer dropped"
    elif issue.code in _RESULTS:
        result = _RESULTS[issue.code].format(name=name)
    else:
        result = f"the rollout of {name} completes" if run else "nothing gets stuck or stays short"
    return fix.with_rows(result_row(result), *_what_is_left(before.assessment, after.assessment))


def _what_is_left(before: Assessment, after: Assessment) -> Iterator[Row]:
    """Yield the risks and doubts that a fix adds, and the risks that it does not remove."""
    known = {each.key for each in before.issues}
    left = [risk for risk in after.risks if risk.key in known]
    yield from harm_rows(added_risks(before, after))
    # The card has said that a rollout is held on purpose, and no correction is meant to end that.
    held = [risk for risk in left if risk.code is RiskCode.HELD]
    # The pods that a stuck rollout loses need no line of their own either.
    stuck = {risk.workload for risk in left if risk.code is RiskCode.STUCK}
    implied = [risk for risk in left if risk.effect and risk.workload in stuck]
    yield from _left_rows([risk for risk in left if risk not in (*held, *implied)])
    yield from (row.as_detail() for row in _left_rows([*held, *implied]))
    yield from _few_rows(Label.UNSURE, [d.message for d in after.doubts if d.key not in known])


def _left_rows(risks: Sequence[Risk]) -> Iterator[Row]:
    clauses = [f"even then, {shared_clause(group)}" for group in grouped_risks(risks)]
    return _few_rows(Label.NOTE, clauses)


def added_risks(before: Assessment, after: Assessment) -> list[Risk]:
    """Return the risks that a change has only with a fix."""
    known = {risk.key for risk in before.risks}
    return [risk for risk in after.risks if risk.key not in known]


def harm_rows(risks: Sequence[Risk]) -> Iterator[Row]:
    """Return a row for each risk that a fix adds. Workloads with the same risk share it."""
    return _few_rows(Label.HARM, [shared_clause(group) for group in grouped_risks(risks)])


def _few_rows(label: Label, texts: list[str]) -> Iterator[Row]:
    if rest := texts[_MAX_ROWS:]:
        texts[_MAX_ROWS - 1] += f", and {len(rest)} more"
    for place, text in enumerate(texts):
        yield Row(label, text, is_detail=place >= _MAX_ROWS, is_replayed=True)


def _clause(replacements: Sequence[ReplacedPart]) -> str:
    values = {(each.part.shown(each.part.new), each.value) for each in replacements}
    fields = {each.part.field for each in replacements}
    if len(fields) > 1 and len(values) == 1:
        wrong, right = min(values)
        # A field that is only moved or renamed keeps its value.
        if wrong and right and wrong != right:
            objects = join_few_names(
                list(dict.fromkeys(str(each.part.name) for each in replacements))
            )
            return f"write {right} instead of {wrong} in {len(replacements)} fields of {objects}"
    objects_by_clause: dict[str, dict[str, None]] = {}
    for each in replacements:
        objects_by_clause.setdefault(each.clause, {})[str(each.part.name)] = None
    clauses = [f"{each} {join_few_names(list(names))}" for each, names in objects_by_clause.items()]
    if rest := clauses[_MAX_ROWS:]:
        clauses[_MAX_ROWS:] = [f"correct {format_count(len(rest), 'more field')} likewise"]
    return ", and ".join(clauses)


def _corrections(replacements: Sequence[ReplacedPart]) -> tuple[FieldCorrection, ...]:
    return tuple(correction for each in replacements for correction in each.corrections)


def _step(own: Sequence[ReplacedPart], edit: CorrectChange) -> Step:
    step = Step(edit.code, _clause(own), edit=replace(edit, corrections=_corrections(own)))
    if (manifests := _old_and_new(own)) is None:
        return step
    target = ObjectIdentity(*own[0].part.name.parts)
    return replace(step, target=target, patch=tuple(operations(*manifests)))


def _diff(own: Sequence[ReplacedPart]) -> Diff | None:
    name = own[0].part.name
    manifests = _old_and_new(own)
    return diff_of(f"{name.kind} {name.name}", *manifests) if manifests else None


def _old_and_new(own: Sequence[ReplacedPart]) -> tuple[Any, Any] | None:
    """Return one object's manifest without and with the fix; None if that may show a secret."""
    part = own[0].part
    manifest = part.write.named and part.write.named.manifest
    values = (
        (replace(each.part, path=each.corrections[0].path), v)
        for each in own
        for v in (each.part.new, each.corrections[0].value)
    )
    if not (manifest and part.path and all(of.may_show(value) for of, value in values)):
        return None
    return dict(manifest), corrected(dict(manifest), part.name, _corrections(own))


def keep_volumes(parts: Sequence[ChangePart], cluster: Snapshot) -> Iterator[Candidate]:
    """Yield the fix that lets the volumes of deleted claims outlive them."""
    claims = (part.write.old for part in parts if part.is_deletion)
    bound = (each.spec.volume_name for each in claims if isinstance(each, PersistentVolumeClaim))
    volumes = filter(None, (cluster.get(PersistentVolume, name) for name in bound))
    names = [
        each.name for each in volumes if each.spec.persistent_volume_reclaim_policy == "Delete"
    ]
    if not names or cluster.assumed_nodes:
        return
    patch = compact_json({"spec": {"persistentVolumeReclaimPolicy": "Retain"}})
    step = ManualStep(
        f"First set the reclaim policy of {noun_and_names('volume', names)} to Retain",
        (Row(Label.HARM, _UNBOUND),),
        command=join_commands(kubectl("patch", "pv", name, "-p", patch) for name in names),
        result=f"the data stays in {inflect(len(names), 'a released volume', 'released volumes')}",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    yield replace(Candidate.of_manual_step(step), keeps_purpose=True, drawbacks=(_UNBOUND,))
