"""Searches for fixes that correct the user's own change, so that one of its risks goes away.

The search first tries what the author probably meant, such as `db-secret` for the misspelt
`db-secert`. Then it finds the parts of the change that are to blame, and tries their earlier
values. A part is a changed field, or a whole write or deletion. It is a "mistake" if nobody can
want it as it is, for example because it names nothing. Each fix is tested by assessing the whole
change again.

A part without a `path` is a whole write or deletion. `validation.fields_to_correct` is something
else than a mistake in the above sense: the fields that the API server refuses or drops. A part's
`treatment` is SIMULATED if the assessment simulates its effect.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.edits.rollback import CorrectChange, KeepObject, LeaveOutStep, TakeBack
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.at_fault import RETENTION_POLICY
from kschedx.advice.remedies.corrections.blame import (
    LINK_RISKS,
    PERMANENT_RISKS,
    BlameSearch,
    CorrectableChange,
    is_issue_gone,
)
from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.remedies.corrections.object_patches import CompleteChange
from kschedx.advice.remedies.corrections.repairs import manual_repairs, tested_repairs
from kschedx.advice.remedies.corrections.wording import (
    ReplacedPart,
    TriedCorrection,
    blamed_part,
    keep_volumes,
)
from kschedx.advice.trial import Proof
from kschedx.base.nested_values import Address, is_list_segment, path_from_segments
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Allowance, SearchKind, Units, charge_ahead
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.verdicts.risk import (
    DRAIN,
    Doubt,
    DoubtCode,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
    is_about_request,
)
from kschedx.model.api.core import Namespace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import is_quantity, to_nano
from kschedx.model.api.validation import format_path
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.cluster.startup.existing_names import MAY_BE_REFUSED
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.validation.fields import with_known_keys

_DOUBTS_ABOUT_NAMES: Final = (DoubtCode.REFERENCE, DoubtCode.TRAFFIC)
"""The doubts that a misspelt name can cause."""
_SLIP_FACTOR: Final = 10
"""A request of this many times its limit has probably got a digit too many, or a wrong unit."""
_Misspelling = tuple[object, ...]
"""A key that is equal wherever the change has the same misspelling."""


def may_be_corrected(issue: Issue) -> bool:
    """Return whether a mistake in the change can cause this kind of risk or doubt."""
    codes = _DOUBTS_ABOUT_NAMES if isinstance(issue, Doubt) else PERMANENT_RISKS
    return issue.code in codes or is_about_request(issue) or _has_several_obstacles(issue)


def _has_several_obstacles(issue: Issue) -> bool:
    """Return whether the issue is that new pods have several obstacles, all from their template."""
    obstacles = issue.obstacles if isinstance(issue, Risk) else ()
    return len(obstacles) > 1 and all(obstacle.blamed_template_parts for obstacle in obstacles)


def corrections_for(
    change: CorrectableChange, issue: Issue, *, only_mistakes: bool = False
) -> CorrectionResult:
    """Return the parts to blame for a risk or a doubt, and the fixes that follow from them.

    With `only_mistakes`, parts that may be deliberate are not blamed.
    """
    result = CorrectionResult()
    if issue.code is RiskCode.REFUSED and _lacks_right(issue, change):
        return result  # the user who may not write the object has made no mistake in it
    search = _Search(BlameSearch(change, issue))
    with Allowance(SearchKind.BLAME) as allowance:
        item_count = len(change.parts) + len(change.result.assessment.issues)
        charge_ahead(Units.FIELD_CHECKED * item_count)
        # The work limit may end this block at any time. `result` then has the last finished step.
        for result in search.results(only_mistakes=only_mistakes):  # noqa: B007
            continue
    return replace(result, is_cut_short=allowance.ran_out)


def _lacks_right(issue: Issue, change: CorrectableChange) -> bool:
    """Return whether the API server has denied the user the right to write an object at all."""
    parts = (
        part for part in change.parts if not issue.objects or part.object_name in issue.objects
    )
    return any(part.write.dry_run.lacks_right for part in parts)


class _Search(Record):
    """The search for the corrections of one issue."""

    blame: BlameSearch
    tried: list[TriedCorrection] = field(default_factory=list)
    """The corrections that have removed the issue so far."""

    def results(self, *, only_mistakes: bool) -> Iterator[CorrectionResult]:
        """Yield the result so far after each step, since the work limit may end the search."""
        result = CorrectionResult()
        for result in self._try_intended_values():
            yield result
        repairs = self._repairs()
        if repairs and repairs[0].keeps_change_intent:
            fixes = *result.mistake_fixes, repairs.pop(0)
            result = replace(result, mistake_fixes=fixes, completes_change=not result.corrects_typo)
            yield result
        # A higher limit keeps the purpose of a higher request, unless that request is a slip.
        limits = list(self._raised_limits())
        is_slip = any(map(_is_raised_by_slip, limits))
        if not is_slip:
            result = self._with_raised_limits(result, limits)
            yield result
        for result in self._try_earlier_values(result, only_mistakes=only_mistakes):  # noqa: B020
            yield result
        if is_slip:
            result = self._with_raised_limits(result, limits)
            yield result
        if repairs:  # the other repairs come after taking the change back
            others = (replace(fix, keeps_change_intent=False) for fix in repairs)
            yield replace(result, mistake_fixes=(*result.mistake_fixes, *others))

    def _try_intended_values(self) -> Iterator[CorrectionResult]:
        """Yield a growing result with the fixes that write what the author probably meant."""
        result = CorrectionResult()
        for replacements in self._spelling_corrections():
            if tested := self._tested(replacements):
                fix = tested.candidate
                parts = self._parts_of(tested)
                result = CorrectionResult(
                    tuple(map(blamed_part, parts)),
                    (fix,),
                    corrected_parts=parts,
                    corrects_typo=True,
                )
                yield result
                break

    def _repairs(self) -> list[Fix]:
        """Return the fixes that the issue's detector has proposed, as far as they work."""
        issue = self.blame.issue
        tested = (tried.candidate for tried in tested_repairs(self.blame.change, issue))
        return [*tested, *manual_repairs(issue, self.blame.change.result)]

    def _with_raised_limits(
        self, result: CorrectionResult, limits: Sequence[ReplacedPart]
    ) -> CorrectionResult:
        """Return `result` with the fix that writes these limits, if it works and adds no risk."""
        tested = self._tested(limits) if limits else None
        if tested is None or tested.adds_risk:
            return result
        return replace(result, mistake_fixes=(*result.mistake_fixes, tested.candidate))

    def _try_earlier_values(
        self, result: CorrectionResult, *, only_mistakes: bool
    ) -> Iterator[CorrectionResult]:
        """Yield `result` with the parts to blame, and then with a fix that takes them back."""
        blame = self.blame
        if blame.at_fault.predates_change:
            return
        suspects = list(result.corrected_parts or blame.suspects)
        # If the change is a single deliberate value, the answer has named that already.
        treatments = [part.treatment for part in blame.change.parts]
        is_single_value = treatments == [Treatment.SIMULATED] and not self._is_about_stuck_drain
        is_narrow = only_mistakes and not _has_several_obstacles(blame.issue)
        if is_narrow or is_single_value or isinstance(blame.issue, Doubt):
            suspects = [part for part in suspects if self._is_mistake(part)]
        if result.corrected_parts and all(part.is_addition for part in suspects):
            return  # the misspelling is corrected, and there is no earlier value to go back to
        parts = blame.find_parts_to_blame(suspects)
        if not parts:
            return
        # With several obstacles, no other single fix keeps the purpose of the whole change.
        is_mistake = all(map(self._is_mistake, parts)) or _has_several_obstacles(blame.issue)
        if not (is_mistake or result.corrected_parts) and blame.is_stuck_with_restart(parts):
            return  # any rollout would get stuck, so these parts are not to blame

        parts.sort(key=lambda part: not part.path)  # fields come before whole requests
        blamed_parts = result.corrected_parts or tuple(parts)
        blamed = tuple(blamed_part(self._narrow_to_wrong_field(part)) for part in blamed_parts)
        result = replace(result, corrected_parts=blamed_parts, blamed_parts=blamed)
        yield result
        if is_mistake:
            yield from self._put_back(result, parts)
            return
        holds_up_other = self._blocks_other_command(parts)
        # No other remedy may be enough for several obstacles, each with a culprit in the change.
        obstacles = blame.issue.obstacles if isinstance(blame.issue, Risk) else ()
        are_all_blamed = len(obstacles) > 1 and all(each.culprit for each in obstacles)
        if holds_up_other or are_all_blamed or self._may_be_left_out(parts):
            take_back = partial(self._test_leaving_out, parts)
            yield replace(result, test_leaving_out=take_back, blocks_other_command=holds_up_other)

    def _may_be_left_out(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether the change is still worth making without these parts.

        It is not if they are a deletion, a change of a node, or all of the change. Leaving those
        out would only mean not to make the change.
        """
        if self.blame.issue.code is RiskCode.REFUSED:
            return False
        if any(
            part.is_deletion or isinstance(part.write.before.typed_object, Node) for part in parts
        ):
            return False
        # The effect of leaving out a field is known only if that field is simulated.
        if any(part.treatment is not Treatment.SIMULATED for part in parts):
            return False
        return len(self._earlier_values(parts)) < len(self.blame.change.parts)

    def _earlier_values(self, parts: Sequence[ChangePart]) -> list[ReplacedPart]:
        """Return the replacements that undo the parts, and whatever must be undone with them."""
        parts = self.blame.change.with_mounts(self._with_same_changes(parts))
        if self.blame.issue.code is RiskCode.BROKEN_LINK:
            parts = self._with_followers(parts)
        return [ReplacedPart(part, part.undoing_corrections()) for part in parts]

    def _with_followers(self, parts: Sequence[ChangePart]) -> list[ChangePart]:
        """Add the parts that have moved with these, as a probe moves with its port.

        No risk would show a probe that is left on the new number, since that port is not declared.
        """
        keys = {part.key for part in parts}
        namespaces = {part.object_name.namespace for part in parts}
        moves = {part.old_and_new_text for part in parts} - {None}
        followers = (
            part
            for part in self.blame.change.parts
            if part.key not in keys
            and part.object_name.namespace in namespaces
            and part.old_and_new_text in moves
        )
        return [*parts, *followers]

    def _test_leaving_out(self, parts: Sequence[ChangePart]) -> list[Fix]:
        """Return the fix that gives up deliberate parts of the change; empty if that fails."""
        edit_class = LeaveOutStep if self._is_about_stuck_drain else TakeBack
        with Allowance(SearchKind.BLAME):
            if tested := self._tested(self._earlier_values(parts), edit_class):
                # Without a rollout, it has no outcome that shows that the risk is gone.
                fix = tested.candidate
                return [fix if fix.outcome else fix.with_trial(proof=Proof.SOLVES)]
        return []

    def _put_back(
        self, result: CorrectionResult, parts: Sequence[ChangePart]
    ) -> Iterator[CorrectionResult]:
        """Yield `result` with the fix that gives mistaken parts their earlier values.

        Nothing is yielded if that fix fails, or if an earlier fix writes the same values.
        """
        edits = (fix.edits[0] for fix in result.mistake_fixes)
        if any(isinstance(edit, CompleteChange) and edit.restores_values for edit in edits):
            return
        edit_class = KeepObject if all(part.is_deletion for part in parts) else CorrectChange
        tested = self._tested(self._earlier_values(parts), edit_class)
        if tested is None or any(map(tested.writes_same_as, result.mistake_fixes)):
            return
        volume_fixes = keep_volumes(parts, self.blame.change)
        blamed = result.corrected_parts
        if not result.mistake_fixes:
            blamed = tuple(map(self._narrow_to_wrong_field, self._parts_of(tested)))
        yield replace(
            result,
            mistake_fixes=(*result.mistake_fixes, tested.candidate, *volume_fixes),
            corrected_parts=blamed,
        )

    @property
    def _is_about_stuck_drain(self) -> bool:
        """Whether the issue is a stuck drain. A drain is no part, so any part is another step."""
        issue = self.blame.issue
        return issue.code is RiskCode.STUCK and issue in self.blame.change.result.risks_of(DRAIN)

    def _blocks_other_command(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether the parts get another command stuck, as opposed to their own rollout."""
        if self._is_about_stuck_drain:
            return True
        changes_workload = any(
            isinstance(part.write.after.typed_object or part.write.before.typed_object, Workload)
            for part in parts
        )
        return self.blame.issue.code is RiskCode.STUCK and not changes_workload

    def _is_mistake(self, part: ChangePart) -> bool:
        """Return whether a part that causes the issue cannot be wanted as it is.

        A name that matches nothing is such a mistake. A higher request is not.
        """
        issue = self.blame.issue
        change = self.blame.change
        if isinstance(issue, Doubt):  # the new name may well exist
            return part.is_typo
        if not part.path:  # a whole write or deletion
            old = part.write.before.typed_object
            is_deliberate_kind = isinstance(old, Namespace | Node | Pod | Workload)
            return (
                part.is_deletion and not is_deliberate_kind
            ) or part.object_name.kind in CONFIG_KINDS
        # A change of an immutable field may be wanted, and a workaround can make it.
        if issue.topic is RiskTopic.IMMUTABLE_FIELD:
            return part.is_typo or (not part.is_addition and bool(change.wrong_names(part)))
        if (
            is_about_request(issue)
            or issue.code in LINK_RISKS
            or part.object_name.kind in CONFIG_KINDS
        ):
            return True
        if isinstance(part.write.before.typed_object, Node):
            return part.is_typo
        if change.wrong_names(part):
            # A new reference may be right, and only its object is yet to be created.
            return not part.is_addition
        at_fault = self.blame.at_fault
        breaks_pod_security = (
            at_fault.is_refused_by_pod_security and part.object_name in issue.objects
        )
        loses_data = issue.code is RiskCode.DATA_LOSS and at_fault.is_touched_by(part)
        if breaks_pod_security or (loses_data and RETENTION_POLICY in part.path):
            return True
        # Fields such as securityContext can keep a pod from running, whatever room there is.
        is_risky_field = bool(MAY_BE_REFUSED.search(format_path(part.path)))
        return is_risky_field or self._keeps_pods_from_starting(issue)

    def _keeps_pods_from_starting(self, risk: Risk) -> bool:
        """Return whether the risk is that new pods cannot start, as opposed to getting no node."""
        obstacles = self.blame.at_fault.start_obstacles
        return risk.topic.prevents_container_start or any(obstacle.path for obstacle in obstacles)

    def _narrow_to_wrong_field(self, part: ChangePart) -> ChangePart:
        """Narrow a part down to its first field that is refused or names nothing, if it has one."""
        first_refusal = next(part.refused_fields(), None)
        if first_refusal:
            refused_field, _ = first_refusal
            return refused_field
        wrong_names = self.blame.change.wrong_names(part) if part.path else []
        return part.subpart_at(wrong_names[0].path) if wrong_names else part

    def _spelling_corrections(self) -> Iterator[list[ReplacedPart]]:
        """Yield the corrections of each misspelling, and then those of all misspellings together.

        A misspelling is corrected in all the places in which the change has it.
        """
        by_misspelling: dict[_Misspelling, list[ReplacedPart]] = {}
        deleted_names = {
            part.object_name.name for part in self.blame.change.parts if part.is_deletion
        }
        for part in self._related_parts():
            corrections = list(_correct_refused_fields(part))
            if not part.write.validation.fields_to_correct:
                corrections += self._correct_wrong_names(part, deleted_names)
            for misspelling, replacement in corrections:
                by_misspelling.setdefault(misspelling, []).append(replacement)

        involved = {part.object_name for part in self.blame.suspects}.union(
            self.blame.issue.objects
        )
        groups = []
        for group in by_misspelling.values():
            if any(replacement.part.object_name in involved for replacement in group):
                groups.append(group)
        yield from groups
        if len(groups) > 1:
            yield [replacement for group in groups for replacement in group]

    def _correct_wrong_names(
        self, part: ChangePart, deleted_names: set[str]
    ) -> Iterator[tuple[_Misspelling, ReplacedPart]]:
        """Yield a correction for each value that names nothing, if a similar name exists."""
        for wrong in self.blame.change.wrong_names(part):
            if wrong.value in deleted_names:
                continue  # the name is right, but the change deletes its object
            intended = wrong.correction()
            if not intended:
                continue
            path, value = intended
            wrong_field = part.subpart_at(wrong.path)
            corrections = [FieldCorrection(part.object_name, part.line, path, value)]
            if path != wrong.path:  # the key of a label is misspelt, so that key is removed
                corrections.append(
                    FieldCorrection(part.object_name, part.line, wrong_field.path, None)
                )
            misspelling = (wrong.value, _without_list_items(path)[-1:], value)
            yield misspelling, ReplacedPart(wrong_field, tuple(corrections))

    def _raised_limits(self) -> Iterator[ReplacedPart]:
        """Yield a higher limit for each request that the change has raised above its limit."""
        for part in self.blame.suspects:
            if not part.write.validation.fields_to_correct or part.path[-3:-1] != (
                "resources",
                "requests",
            ):
                continue
            resource = part.path[-1]
            limit_path = (*part.path[:-2], "limits", resource)
            limit = ChangePart(part.write, part.line, limit_path)
            # The write is refused, so either value may be no quantity at all.
            if not (is_quantity(part.new_value) and is_quantity(limit.new_value)):
                continue
            if raised_limits({resource: part.new_value}, {resource: limit.new_value}):
                correction = FieldCorrection(
                    part.object_name, part.line, limit_path, part.new_value
                )
                yield ReplacedPart(limit, (correction,))

    def _related_parts(self) -> Iterator[ChangePart]:
        """Yield the parts that may have the same mistake as those of this issue.

        They are in refused writes, in objects with any issue, or in claims of the issue's
        namespaces.
        """
        change = self.blame.change
        harmed = {name for issue in change.result.assessment.issues for name in issue.objects}
        namespaces = {name.namespace for name in self.blame.issue.objects}
        for part in change.parts:
            is_claim = (
                part.object_name.kind == "PersistentVolumeClaim"
                and part.object_name.namespace in namespaces
            )
            is_near_harm = part.write.after.typed_object and (
                part.object_name in harmed or is_claim
            )
            if part.write.validation.fields_to_correct or is_near_harm:
                yield part

    def _with_same_changes(self, parts: Sequence[ChangePart]) -> list[ChangePart]:
        """Add the parts that make the same change to other objects that are at risk.

        Also add those that get the same refused value in any field, as from one value of a chart.
        """
        changed_objects = {part.object_name for part in parts}
        known_keys = {part.key for part in parts}
        alike = list(parts)
        for other in self._related_parts():
            if other.key in known_keys or not other.is_old_known:
                continue
            is_in_other_object = other.object_name not in changed_objects
            if any(
                (is_in_other_object and _is_same_change(part, other))
                or _is_same_refused_value(part, other)
                for part in parts
            ):
                alike.append(other)
        return alike

    def _tested(
        self, replacements: Sequence[ReplacedPart], kind: type[CorrectChange] = CorrectChange
    ) -> TriedCorrection | None:
        """Assess the change with the replacements in all orders of events; None if the issue stays.

        `kind` is the class of the edit that the fix gets.
        """
        change = self.blame.change
        issue = self.blame.issue
        corrections = [correction for each in replacements for correction in each.corrections]
        trial = change.assess_with(corrections, in_all_orders=True)
        if not is_issue_gone(issue, change.result.assessment, trial.assessment):
            return None
        self.tried.append(TriedCorrection(kind, replacements, issue, change.result, trial))
        return self.tried[-1]

    def _parts_of(self, tried: TriedCorrection) -> tuple[ChangePart, ...]:
        """Return the parts that a correction replaces, beginning with those behind this issue."""
        parts = (each.part for each in tried.replacements)
        return tuple(sorted(parts, key=lambda part: not self.blame.at_fault.is_touched_by(part)))


def _is_raised_by_slip(limit: ReplacedPart) -> bool:
    """Return whether a limit would rise so far that nobody is likely to have meant its request."""
    return to_nano(limit.corrections[0].value) >= _SLIP_FACTOR * to_nano(limit.part.new_value)


def _correct_refused_fields(part: ChangePart) -> Iterator[tuple[_Misspelling, ReplacedPart]]:
    """Yield the corrections of a part's refused keys, and then those of its refused values."""
    removal = FieldCorrection(part.object_name, part.line, part.path)
    for replacement in _correct_key_or_quotes(part):
        if replacement.corrections == (removal,):
            yield (), replacement  # all superfluous fields are left out together
        else:
            right_key = replacement.corrections[0].path[-1]
            yield (part.path[-1], right_key), replacement
    for refused, allowed_value in part.refused_fields():
        if allowed_value:
            correction = FieldCorrection(part.object_name, part.line, refused.path, allowed_value)
            yield (refused.new_value, allowed_value), ReplacedPart(refused, (correction,))


def _correct_key_or_quotes(part: ChangePart) -> Iterator[ReplacedPart]:
    """Yield a refused field of a manifest with its right name, place or quotes, or left out."""
    # A correction without a value leaves the field out.
    removal = FieldCorrection(part.object_name, part.line, part.path)
    for refusal in part.write.validation.fields_to_correct:
        if path_from_segments(refusal.path) != part.path:
            continue
        if refusal.is_superfluous:
            yield ReplacedPart(part, (removal,))
        elif refusal.meant and part.new_value is not None:
            intended = replace(
                removal, path=path_from_segments(refusal.meant), value=part.new_value
            )
            if intended.path == part.path:  # the place is right, so the quotes are wrong
                yield ReplacedPart(part, (replace(intended, value=part.requoted_value),))
            else:
                value = with_known_keys(
                    part.new_value, intended.path[-1], part.schema_at(intended.path)
                )
                yield ReplacedPart(part, (replace(intended, value=value), removal))


def _is_same_change(part: ChangePart, other: ChangePart) -> bool:
    """Return whether two parts give one field the same value, or add the same list.

    Added lists, such as init containers, differ between workloads in names and images.
    """
    if not part.path or _without_list_items(part.path) != _without_list_items(other.path):
        return False
    adds_list = part.is_addition and other.is_addition and isinstance(part.new_value, list)
    return adds_list or part.new_value == other.new_value


def _is_same_refused_value(part: ChangePart, other: ChangePart) -> bool:
    """Return whether two parts replace the same value with the same one, and both are refused."""
    if part.old_value is None or (part.old_value, part.new_value) != (
        other.old_value,
        other.new_value,
    ):
        return False
    return all(next(each.refused_fields(), None) for each in (part, other))


def _without_list_items(path: Address[str]) -> Address[str]:
    """Return the path without the segments that choose an item of a list."""
    return tuple(segment for segment in path if not is_list_segment(segment))
