"""The steps and the text of a fix that completes the user's change.

An example is "Set targetPort to http, the name of that port, in Service shop/store". The fix shows
a diff for each manifest of the change, and a command for each object outside it.
"""

from collections.abc import Sequence
from functools import cached_property
from itertools import takewhile
from typing import Any, Final

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import Step
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP, waiting_step
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedies.corrections.object_patches import (
    CompleteChange,
    ObjectPatch,
    diff_of_values,
    rows_on_patches,
    stored_version,
    with_values,
)
from kschedx.advice.remedies.corrections.wording import rollout_outcome, with_result_rows
from kschedx.advice.trial import Proof, Trial
from kschedx.base.nested_values import ABSENT, is_list_segment, resolve_path_keys, value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import capitalized, format_count, join_few_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Issue, RiskCode
from kschedx.model.api.json_patch import diff_documents
from kschedx.model.api.validation import format_path
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.write import Write, manifests_in
from kschedx.rows.row import Label, Row

_MAX_CLAUSES: Final = 3
"""How many instructions the title of a fix has. The diffs and commands show all of them."""
_CHANGE_STEP: Final = waiting_step("make the change", "until you have made your change")


class RequestEdit(Record):
    """New values for some fields of an object that the user's change writes."""

    write: Write
    line: int
    """The line of the user's script that sends the request."""
    values: Sequence[FieldValue]

    @property
    def corrections(self) -> tuple[FieldCorrection, ...]:
        return tuple(
            FieldCorrection(value.object, self.line, value.path, value.value)
            for value in self.values
        )

    @property
    def manifest(self) -> Any:
        """The user's manifest of the object; None for a command such as `kubectl patch`."""
        requested = self.write.requested_object
        return dict(requested.manifest) if requested and requested.manifest else None

    @property
    def documents(self) -> tuple[Any, Any]:
        """The manifest without and with the values."""
        return self.manifest, with_values(self.manifest, self.values)

    @property
    def diff(self) -> Diff:
        return diff_of_values(self.write.name, *self.documents)

    @property
    def row(self) -> Row:
        """The row that says where to write the values."""
        if self.manifest is None:
            name = without_api_group(self.write.name)
            fields = join_few_names(_field_names(self.values))
            return Row(Label.NOTE, f"change {fields} of {name} in your own command, not after it")
        return self.diff.row


class TriedRepairs(FixContext):
    """Repairs with which an assessment of the change no longer has an issue."""

    repairs: Sequence[Repair]
    edits: Sequence[RequestEdit]
    """The repairs' values for the objects that the change writes."""
    patches: Sequence[ObjectPatch]
    """Their values for the other objects."""
    issue: Issue
    before: ChangeResult
    """The assessment of the change as the user wrote it."""
    after: ChangeResult
    """The assessment of the change with the repairs."""

    @property
    def leaves_gap(self) -> bool:
        """Whether a link is broken between the user's change and a patch that follows it."""
        return any(patch.follows_change for patch in self.patches)

    @cached_property
    def candidate(self) -> Fix:
        """The fix, with one step for each object, in the order in which to make them."""
        corrections = tuple(correction for each in self.edits for correction in each.corrections)
        values = (value for repair in self.repairs for value in repair.values)
        restores = all(is_earlier(value, self.before) for value in values)
        edit = CompleteChange(self._instruction(), corrections, tuple(self.patches), restores)
        earlier = [patch for patch in self.patches if not patch.follows_change]
        later = [patch for patch in self.patches if patch.follows_change]
        steps = (
            *(self._step_for_patch(patch, edit) for patch in earlier),
            *(self._step_for_request(request_edit, edit) for request_edit in self.edits),
            *([_CHANGE_STEP] if later else ()),
            *(self._step_for_patch(patch, edit) for patch in later),
        )
        diffs = (
            *(each.diff for each in self.edits if each.manifest),
            *(patch.diff for patch in self.patches),
        )
        rows = (
            *(request_edit.row for request_edit in self.edits),
            *rows_on_patches(self.patches, self.before.before),
        )
        trial = Trial(Proof.SOLVES, outcome=rollout_outcome(self.issue, self.after))
        # A Service without any endpoint is down, which is worse than to give up the change.
        causes_outage = self.leaves_gap and self.issue.code is RiskCode.NO_ENDPOINTS
        delivery = Delivery(steps, diffs, rows=rows)
        return Fix((edit,), delivery, trial, self, keeps_change_intent=not causes_outage)

    def describe(self, fix: Fix) -> Fix:
        fix = fix.with_description(capitalized(fix.message), fix.delivery.rows)
        return with_result_rows(fix, self.issue, self.before, self.after)

    def _step_for_patch(self, patch: ObjectPatch, edit: CompleteChange) -> Step:
        return patch.complete_step(self._step(patch.name, edit), self.before.before)

    def _step_for_request(self, request_edit: RequestEdit, edit: CompleteChange) -> Step:
        name = request_edit.write.name
        step = self._step(name, replace(edit, corrections=request_edit.corrections, patches=()))
        patch = tuple(diff_documents(*request_edit.documents)) if request_edit.manifest else ()
        step = replace(step, target=ObjectIdentity(*name.as_tuple), patch=patch)
        if not self.patches:
            return step
        # The edit is made as a part of the user's change, which matters only to a later command.
        return replace(step, wait=(_CHANGE_STEP if self.leaves_gap else APPLY_MANIFESTS_STEP).wait)

    def _step(self, name: ObjectName, edit: CompleteChange) -> Step:
        repairs = [repair for repair in self.repairs if name in _objects_of(repair)]
        return Step(edit.code, ", and ".join(_clauses(repairs, self.before)), edit=edit)

    def _instruction(self) -> str:
        """Return one instruction for all repairs, which says when to patch the other objects."""
        earlier = {patch.name for patch in self.patches if not patch.follows_change}
        later = {patch.name for patch in self.patches if patch.follows_change}
        first = [repair for repair in self.repairs if _objects_of(repair) <= earlier]
        last = [repair for repair in self.repairs if _objects_of(repair) <= later]
        middle = [repair for repair in self.repairs if repair not in (*first, *last)]
        # A value needs its remark only once.
        last = _without_remarks(last, (*first, *middle))
        middle = _without_remarks(middle, first)
        clauses = [
            *_clauses(first, self.before),
            *_clauses(middle, self.before),
            *(f"{clause} right after the change" for clause in _clauses(last, self.before)),
        ]
        if len(clauses) > _MAX_CLAUSES:
            shown_count = _MAX_CLAUSES - 1
            others = format_count(len(clauses) - shown_count, "more edit")
            clauses[shown_count:] = [f"make {others}"]
        return ("first " if first else "") + ", and ".join(clauses)


def is_earlier(value: FieldValue, result: ChangeResult) -> bool:
    """Return whether a field had this value before the change."""
    if not isinstance(value.value, str | int):
        return False
    old_document = stored_version(value.object, result).document
    if value_at(old_document, value.path) == value.value:
        return True
    # The slip may be in the very field that names a list's item, as in ports[6397].port.
    manifest = manifests_in(result.writes).get(value.object)
    return bool(
        value_at(old_document, resolve_path_keys(manifest, value.path), ABSENT) == value.value
    )


def untested_instruction(repair: Repair, result: ChangeResult) -> str:
    """Return a repair as one line of action, such as "Set port to 6379 in NetworkPolicy db"."""
    return capitalized(", and ".join(_clauses([repair], result)))


def _objects_of(repair: Repair) -> set[ObjectName]:
    return {value.object for value in repair.values}


def _without_remarks(repairs: Sequence[Repair], earlier: Sequence[Repair]) -> list[Repair]:
    """Return the repairs without the remarks that `earlier` ones have made already."""
    made = {repair.remark for repair in earlier}
    return [replace(repair, remark="") if repair.remark in made else repair for repair in repairs]


def _clauses(repairs: Sequence[Repair], result: ChangeResult) -> list[str]:
    """Return the instructions for the repairs.

    The fields of an object that get the same value share one, and so do objects with equal fields.
    """
    clauses = list(dict.fromkeys(repair.action for repair in repairs if repair.action))
    values_by_text: dict[str, list[FieldValue]] = {}
    remarks: dict[str, str] = {}
    for repair in (repair for repair in repairs if not repair.action):
        for value in repair.values:
            text = "" if value.value is None else str(value.value)
            values_by_text.setdefault(text, []).append(value)
            remarks.setdefault(text, repair.remark)
    for text, all_values in values_by_text.items():
        remark = f", {remarks[text]}," if remarks[text] else ""
        for fields, values in _by_fields(all_values).items():
            names = dict.fromkeys(without_api_group(value.object) for value in values)
            objects = join_few_names(list(map(str, names)))
            back = " back" if all(is_earlier(value, result) for value in values) else ""
            if text:
                clauses.append(f"set {fields}{back} to {text}{remark} in {objects}")
            else:
                clauses.append(f"remove {fields} from {objects}")
            remark = ""
    return clauses


def _by_fields(values: Sequence[FieldValue]) -> dict[str, list[FieldValue]]:
    """Group the values of the objects in which the same fields change, by the fields' names."""
    by_object: dict[ObjectName, list[FieldValue]] = {}
    for value in values:
        by_object.setdefault(value.object, []).append(value)
    groups: dict[str, list[FieldValue]] = {}
    for of_object in by_object.values():
        groups.setdefault(join_few_names(_field_names(of_object)), []).extend(of_object)
    return groups


def _field_names(values: Sequence[FieldValue]) -> list[str]:
    return list(dict.fromkeys(map(_field_name, values)))


def _field_name(value: FieldValue) -> str:
    """Return the end of a field's path, such as "readinessProbe.httpGet.port"."""
    path = value.path[:-1] if is_list_segment(value.path[-1]) else value.path
    if path[-1] == "name" and is_list_segment(path[-2]):  # alone, it would mean the object's name
        return format_path(path[-3:])
    keys = takewhile(lambda key: not is_list_segment(key) and key != "spec", reversed(path))
    return ".".join(reversed(list(keys)))
