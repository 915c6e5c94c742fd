"""The fixes that correct the change itself: a similar name, the earlier value, a kept object."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.rollback import CorrectChange, KeepObject, TakeBack
from kschedx.advice.remedies.corrections.at_fault import RETENTION_POLICY
from kschedx.advice.remedies.corrections.blame import LASTING, Blame, CorrectableChange, is_gone
from kschedx.advice.remedies.corrections.change_parts import ChangePart, path_of
from kschedx.advice.remedies.corrections.corrected import Corrected
from kschedx.advice.remedies.corrections.wording import (
    ReplacedPart,
    TriedCorrection,
    blamed_part,
    keep_volumes,
)
from kschedx.base.record import Record, field, replace
from kschedx.base.work import Allowance, SearchKind, Units, charge_ahead
from kschedx.changes.deploy.treatments import Treatment
from kschedx.changes.detection.facts import KnownCorrection
from kschedx.changes.verdicts.risk import (
    Doubt,
    DoubtCode,
    Issue,
    Risk,
    RiskCode,
    RiskTopic,
    is_about_request,
)
from kschedx.model.api.core import Namespace
from kschedx.model.api.field_paths import Path, field_at, is_item
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.validation import format_path
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.existing_names import MAY_BE_REFUSED
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.replay.apiserver.corrections import FieldCorrection

_ABOUT_NAMES: Final = (DoubtCode.REFERENCE, DoubtCode.TRAFFIC)
"""The doubts that a misspelt name can cause."""


def may_be_corrected(issue: Issue) -> bool:
    """Return whether a mistake in the change can cause this kind of risk or doubt."""
    codes = _ABOUT_NAMES if isinstance(issue, Doubt) else LASTING
    return issue.code in codes or is_about_request(issue)


def corrections_for(
    change: CorrectableChange, issue: Issue, *, only_mistakes: bool = False
) -> Corrected:
    """Return the parts to blame for an issue, and the fixes that follow from them."""
    search = _Search(Blame(change, issue))
    found = Corrected()
    with Allowance(SearchKind.BLAME) as allowance:
        looked_at = len(change.parts) + len(change.result.assessment.issues)
        charge_ahead(Units.FIELD_CHECKED * looked_at)
        for found in search.results(only_mistakes=only_mistakes):  # noqa: B007 - the last is whole
            continue
    return replace(found, tried=search.tried, is_cut_short=allowance.ran_out)


class _Search(Record):
    blame: Blame
    tried: list[TriedCorrection] = field(default_factory=list)

    def results(self, *, only_mistakes: bool) -> Iterator[Corrected]:
        """Yield what is known after each step, since the limit of work may end the search."""
        blame = self.blame
        found = Corrected()
        if meant := next(filter(None, map(self._tested, self._similar_names())), None):
            fix = meant.candidate
            wrong = self._parts_of(meant)
            found = Corrected(tuple(map(blamed_part, wrong)), (fix,), parts=wrong, is_slip=True)
            yield found
        for followed in filter(None, map(self._tested, self._counterparts())):
            yield (found := replace(found, first=(*found.first, followed.candidate)))
        if (
            (limits := list(self._raised_limits()))
            and (raised := self._tested(limits))
            and not raised.adds_risk
        ):
            yield (found := replace(found, first=(*found.first, raised.candidate)))
        suspects = list(found.parts or blame.suspects)
        # If the change is one wanted value, the verdict has named it already.
        is_evident = [part.treatment for part in blame.change.parts] == [Treatment.SIMULATED]
        if only_mistakes or is_evident or isinstance(blame.issue, Doubt):
            suspects = [part for part in suspects if self._is_mistake(part)]
        if found.parts and all(part.is_addition for part in suspects):
            return
        if not (parts := blame.parts(suspects)):
            return
        is_mistake = all(map(self._is_mistake, parts))
        if not (is_mistake or found.parts) and blame.is_stuck_with_restart(parts):
            return
        parts.sort(key=lambda part: not part.path)
        found = replace(found, parts=found.parts or tuple(parts))
        found = replace(found, blamed=tuple(blamed_part(self._at_name(p)) for p in found.parts))
        yield found
        if is_mistake:
            yield from self._put_back(found, parts)
        elif (holds_up_other := self._holds_up_other(parts)) or self._may_be_left_out(parts):
            take_back = partial(self._taken_back, parts)
            yield replace(found, take_back=take_back, holds_up_other=holds_up_other)

    def _may_be_left_out(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether the change is still worth making without these parts.

        To leave out a deletion, a change of nodes, or all of a change is only to not make it.
        """
        if self.blame.issue.code is RiskCode.REFUSED:
            return False
        if any(part.is_deletion or isinstance(part.write.old, Node) for part in parts):
            return False
        # Only of a field that is simulated is it known what its absence does.
        if any(part.treatment is not Treatment.SIMULATED for part in parts):
            return False
        return len(self._earlier_values(parts)) < len(self.blame.change.parts)

    def _earlier_values(self, parts: Sequence[ChangePart]) -> list[ReplacedPart]:
        parts = self.blame.change.with_mounts(self._with_alike(parts))
        return [ReplacedPart(part, part.taken_back()) for part in parts]

    def _taken_back(self, parts: Sequence[ChangePart]) -> list[Candidate]:
        """Return the fix that gives up parts which are no mistakes, if it works."""
        with Allowance(SearchKind.BLAME):
            if tested := self._tested(self._earlier_values(parts), TakeBack):
                return [tested.candidate]
        return []

    def _put_back(self, found: Corrected, parts: Sequence[ChangePart]) -> Iterator[Corrected]:
        """Yield the result with the fix that gives mistaken parts their earlier values."""
        kind = KeepObject if all(part.is_deletion for part in parts) else CorrectChange
        tested = self._tested(self._earlier_values(parts), kind)
        if tested is None or any(map(tested.writes_same_as, found.first)):
            return
        volumes = keep_volumes(parts, self.blame.change.result.before)
        blamed = found.parts if found.first else tuple(map(self._at_name, self._parts_of(tested)))
        yield replace(found, first=(*found.first, tested.candidate, *volumes), parts=blamed)

    def _holds_up_other(self, parts: Sequence[ChangePart]) -> bool:
        """Return whether the parts are no workloads, and stop another command of the change."""
        has_pods = any(isinstance(part.write.new or part.write.old, Workload) for part in parts)
        return self.blame.issue.code is RiskCode.STUCK and not has_pods

    def _is_mistake(self, part: ChangePart) -> bool:
        """Return whether a part names nothing or is refused, and so is not wanted as it is."""
        issue = self.blame.issue
        change = self.blame.change
        if isinstance(issue, Doubt):  # the new name may well exist
            return part.is_typo
        if not part.path:
            is_meant = isinstance(part.write.old, Namespace | Node | Pod | Workload)
            return (part.is_deletion and not is_meant) or part.name.kind in CONFIG_KINDS
        if issue.topic is RiskTopic.IMMUTABLE_FIELD:  # `check` has ways to make such a change
            return part.is_typo or (not part.is_addition and bool(change.wrong_names(part)))
        if (
            is_about_request(issue)
            or issue.code is RiskCode.NO_ENDPOINTS
            or part.name.kind in CONFIG_KINDS
        ):
            return True
        if isinstance(part.write.old, Node):
            return part.is_typo
        if change.wrong_names(part):
            return not part.is_addition
        at_fault = self.blame.at_fault
        is_forbidden = at_fault.is_forbidden and part.name in issue.objects
        loses_data = issue.code is RiskCode.DATA_LOSS and at_fault.has_part(part)
        if is_forbidden or (loses_data and RETENTION_POLICY in part.path):
            return True
        return bool(MAY_BE_REFUSED.search(format_path(part.path))) or self._stops_start(issue)

    def _stops_start(self, risk: Risk) -> bool:
        obstacles = self.blame.at_fault.start_obstacles
        return risk.topic.stops_starts or any(each.path for each in obstacles)

    def _at_name(self, part: ChangePart) -> ChangePart:
        if refused := next(part.refused_fields(), None):
            return refused[0]
        wrong = self.blame.change.wrong_names(part) if part.path else []
        return part.at(wrong[0].path) if wrong else part

    def _similar_names(self) -> Iterator[list[ReplacedPart]]:
        """Yield each misspelt name with its correction, wherever the change has it."""
        by_names: dict[tuple[object, ...], list[ReplacedPart]] = {}
        deleted = {part.name.name for part in self.blame.change.parts if part.is_deletion}
        for part in self._written_parts():
            for each in _as_meant(part):
                # All superfluous fields are left out together.
                is_removal = each.corrections == (FieldCorrection(part.name, part.line, part.path),)
                names = part.path[-1], each.corrections[0].path[-1]
                by_names.setdefault(() if is_removal else names, []).append(each)
            for leaf, word in (each for each in part.refused_fields() if each[1]):
                fixed = FieldCorrection(part.name, part.line, leaf.path, word)
                by_names.setdefault((leaf.new, word), []).append(ReplacedPart(leaf, (fixed,)))
            if part.write.mistakes:
                continue
            for wrong in self.blame.change.wrong_names(part):
                if wrong.value not in deleted and (meant := wrong.correction()):
                    leaf = part.at(wrong.path)
                    fixed = FieldCorrection(part.name, part.line, *meant)
                    gone = (
                        ()
                        if meant[0] == wrong.path
                        else (replace(fixed, path=leaf.path, value=None),)
                    )
                    key = wrong.value, _general(meant[0])[-1:], meant[1]
                    by_names.setdefault(key, []).append(ReplacedPart(leaf, (fixed, *gone)))
        own = {part.name for part in self.blame.suspects}.union(self.blame.issue.objects)
        groups = [g for g in by_names.values() if any(each.part.name in own for each in g)]
        yield from groups
        if groups[1:]:
            yield [each for group in groups for each in group]

    def _counterparts(self) -> Iterator[list[ReplacedPart]]:
        """Yield the value with which a written field follows the rest of the change."""
        origin = self.blame.issue.origin
        result = self.blame.change.result
        if origin is None or not isinstance(facts := origin.facts, KnownCorrection):
            return
        name = facts.object
        path = facts.path
        value = facts.value
        for write in (each for each in result.writes if each.name == name):
            line = next((c.end.command.line for c in result.commands if write in c.end.writes), 0)
            part = ChangePart(write, line, path, field_at(write.after, path))
            yield [ReplacedPart(part, (FieldCorrection(write.name, line, path, value),))]

    def _raised_limits(self) -> Iterator[ReplacedPart]:
        """Yield the limits that follow the requests which the change has raised above them."""
        for part in (each for each in self.blame.suspects if each.write.mistakes):
            if part.path[-3:-1] == ("resources", "requests"):
                path = (*part.path[:-2], "limits", part.path[-1])
                name = part.path[-1]
                limit = ChangePart(part.write, part.line, path)
                if limit.new and raised_limits({name: part.new}, {name: limit.new}):
                    yield ReplacedPart(
                        limit, (FieldCorrection(part.name, part.line, path, part.new),)
                    )

    def _written_parts(self) -> Iterator[ChangePart]:
        """Yield what workloads at risk get. An object that was not compared counts as new."""
        change = self.blame.change
        harmed = {name for each in change.result.assessment.issues for name in each.objects}
        places = {name.namespace for name in self.blame.issue.objects}
        for part in change.parts:
            is_claim = part.name.kind == "PersistentVolumeClaim" and part.name.namespace in places
            if part.write.mistakes or (part.write.new and (part.name in harmed or is_claim)):
                yield part

    def _with_alike(self, parts: Sequence[ChangePart]) -> list[ChangePart]:
        """Add the parts that make the same change to other objects that are at risk."""
        changed_objects = {part.name for part in parts}
        alike = list(parts)
        for other in self._written_parts():
            if other.name in changed_objects or not other.is_old_known:
                continue
            if any(_is_same_change(part, other) for part in parts):
                alike.append(other)
        return alike

    def _tested(
        self, replacements: Sequence[ReplacedPart], kind: type[CorrectChange] = CorrectChange
    ) -> TriedCorrection | None:
        """Return the trial, if the issue is then gone in all orders of events."""
        change = self.blame.change
        issue = self.blame.issue
        corrections = [correction for each in replacements for correction in each.corrections]
        trial = change.trial(corrections, in_all_orders=True)
        if not is_gone(issue, change.result.assessment, trial.assessment):
            return None
        self.tried.append(TriedCorrection(kind, replacements, issue, change.result, trial))
        return self.tried[-1]

    def _parts_of(self, tried: TriedCorrection) -> tuple[ChangePart, ...]:
        """Return the parts that a correction replaces, those of this issue first."""
        parts = (each.part for each in tried.replacements)
        return tuple(sorted(parts, key=lambda part: not self.blame.at_fault.has_part(part)))


def _as_meant(part: ChangePart) -> Iterator[ReplacedPart]:
    """Yield a refused field of a manifest with its right name, place and quotes, or left out."""
    wrong = FieldCorrection(part.name, part.line, part.path)
    for refusal in (each for each in part.write.mistakes if path_of(each.path) == part.path):
        if refusal.is_superfluous:
            yield ReplacedPart(part, (wrong,))
        elif refusal.meant and part.new is not None:
            right = replace(wrong, path=path_of(refusal.meant), value=part.new)
            if right.path == part.path:
                yield ReplacedPart(part, (replace(right, value=part.requoted),))
            else:
                yield ReplacedPart(part, (right, wrong))


def _is_same_change(part: ChangePart, other: ChangePart) -> bool:
    """Return whether two parts give one field the same value, or add the same list.

    Added lists, such as init containers, differ between workloads in names and images.
    """
    if not part.path or _general(part.path) != _general(other.path):
        return False
    adds_list = part.is_addition and other.is_addition and isinstance(part.new, list)
    return adds_list or part.new == other.new


def _general(path: Path) -> Path:
    return tuple(step for step in path if not is_item(step))
