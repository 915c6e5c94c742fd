"""Gives the fixes for a Helm command in its own terms: Helm would undo a patch."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.availability import KeepReplicas
from kschedx.advice.edits.edit import Edits, Step, apply_all
from kschedx.advice.edits.rollback import REVISION, CorrectChange, KeepObject, TakeBack
from kschedx.advice.fix import Fix, Fixes
from kschedx.advice.order import in_order
from kschedx.advice.pipeline import AdviceProblem
from kschedx.advice.remedies.corrections.at_fault import AtFault
from kschedx.advice.remedies.corrections.blame import is_gone
from kschedx.advice.remedies.corrections.change_parts import is_public, path_of
from kschedx.advice.remedies.corrections.corrected import Corrected
from kschedx.advice.remedies.corrections.search import may_be_corrected
from kschedx.advice.remedies.corrections.wording import (
    added_risks,
    harm_rows,
    rollout_outcome,
    with_result,
)
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.credentials import without_credentials
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.base.words import join_few_names
from kschedx.base.work import Allowance, SearchKind, Units, charge_work, stop_if_out_of_work
from kschedx.changes.deploy.helm.commands import RenderingPhase
from kschedx.changes.deploy.helm.set_arguments import Arguments, MayPrint, key_text, ways_to_set
from kschedx.changes.deploy.helm.upgrade import Upgrade
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.detection.assess import assess
from kschedx.changes.detection.detectors.namespaces import is_namespace_loss
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Issue, RiskCode
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.field_paths import leaves_in
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.printed_commands import helm, join_commands, kubectl
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.repository.plain_values import (
    format_scalar,
    scalar_addresses,
    value_in,
    with_operations,
)
from kschedx.model.snapshot.files.field_path import Address
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_EARLIER_VALUES: Final = 6
_NO_VALUE: Final = Row(
    Label.VALUES, "no argument was found that sets this: edit the values, or the chart"
)
_REUSE: Final = "--reset-then-reuse-values"
_NEVER_MEANT: Final = (RiskCode.REFUSED, RiskCode.DATA_LOSS, RiskCode.EMPTY_CLAIM)


class HelmProblem(AdviceProblem):
    """The problem of a Helm command. Its fixes become arguments that are rendered and tested."""

    inner: AdviceProblem
    issue: Issue
    result: ChangeResult
    run: SimulatedScript
    corrected: Corrected

    @cached_property
    def facts(self) -> ProblemFacts:
        return self.inner.facts

    @cached_property
    def _search(self) -> _ValueSearch | None:
        """The search among the values of the upgrade at fault; None for a rollback or uninstall."""
        commands = [end.command for end in reversed(self.run.ends)]
        upgrades = [command.upgrade for command in commands if isinstance(command, RenderingPhase)]
        objects = self.issue.objects
        namespaces = {name.namespace for name in objects}
        own = [each for each in upgrades if not each.manifests().keys().isdisjoint(objects)]
        near = [each for each in upgrades if each.release.namespace in namespaces]
        upgrade = next(iter(own or near or upgrades), None)
        return _ValueSearch(upgrade, self.issue, self.result, self.run) if upgrade else None

    def propose(self, review: Review) -> list[Candidate]:
        proposed = list(self.inner.propose(review))
        harmful = [each for each in proposed if each.harm]
        allowed = (e for e in proposed if not e.harm and review.is_worth_simulating(e))
        candidates = review.apply_rules(map(self.inner.simulate, allowed))
        if self._search is None:
            return [*(e for e in candidates if KeepObject.code not in e.codes), *harmful]

        # Each way takes several renderings, so only the best candidates get one.
        ordered = in_order(candidates, review.problem)
        usable: list[Candidate] = []
        with Allowance(SearchKind.HELM_VALUES):
            for way in self._search.ways(ordered, self.corrected):
                known_arguments = [each.helm_arguments for each in usable]
                if not way.helm_arguments or way.helm_arguments not in known_arguments:
                    usable.append(way)
                if len(usable) == MAX_SHOWN:
                    break
        rest = (replace(each, is_undone_by_helm=True) for each in ordered)
        return [*usable, *rest, *harmful]

    def holds(self, candidate: Candidate, place: int) -> bool:
        return bool(candidate.helm_arguments) or self.inner.holds(candidate, place)

    def repeat(self, candidate: Candidate) -> Repetition | None:
        return self.inner.repeat(candidate)

    def word(self, candidate: Candidate) -> Fix:
        search = self._search
        if search is None or candidate.harm:
            return self.inner.word(candidate)
        edit = candidate.edits[0]
        is_only_of_values = isinstance(edit, CorrectChange) and not edit.corrections
        fix = Fix.of(candidate) if is_only_of_values else self.inner.word(candidate)
        return search.worded(fix, candidate)

    def with_remarks(self, fixes: Fixes) -> Fixes:
        return self.inner.with_remarks(fixes)


class _ValueSearch(Record, dict=True):
    """The search for the arguments of one upgrade that make a candidate's edits."""

    upgrade: Upgrade
    issue: Issue
    result: ChangeResult
    run: SimulatedScript
    _trials: dict[tuple[Arguments, Edits], ChangeResult] = field(default_factory=dict)

    def ways(self, left: list[Candidate], corrected: Corrected) -> Iterator[Candidate]:
        """Yield the candidates that the user can make, and take their models out of `left`."""
        if self.upgrade.renderer.forgets_values(self.upgrade.base):
            edit = CorrectChange("keep the values that the release has now")
            yield from filter(None, [self._with_arguments(Candidate((edit,)), (_REUSE,))])
        is_unexplained = not corrected.first and not any(part.path for part in corrected.parts)
        if (is_unexplained and self.issue.code in _NEVER_MEANT) or is_namespace_loss(self.issue):
            yield from self._taken_back(CorrectChange)

        ordered = list(left)
        best = [each for each in ordered if not each.rule][:MAX_SHOWN] or ordered[:1]
        for candidate in best:
            place = left.index(candidate)
            if made := list(self._made(candidate)):
                del left[place]
            elif corrected.first and candidate is best[0]:  # a mistake must be corrected anyway
                made = [left.pop(place).with_rows(_NO_VALUE)]
            else:
                left[place] = candidate.with_rows(_NO_VALUE)
            yield from made
        if len(left) == len(ordered):  # none of them can be made
            yield from self._taken_back(TakeBack)
            return

        for candidate in ordered:  # the details give a correction as a value too
            is_correction = candidate not in best and isinstance(candidate.edits[0], CorrectChange)
            if is_correction and (made := list(self._made(candidate))):
                left.remove(candidate)
                yield from made

    def _made(self, candidate: Candidate) -> Iterator[Candidate]:
        """Yield the ways in which the user of a chart can make a candidate's edits."""
        edit = candidate.edits[0]
        goals = self._goals(candidate)
        if not (goals or isinstance(edit, CorrectChange)):
            yield candidate
            return
        arguments = self.upgrade.arguments_for(goals, self._printer(goals)) if goals else None
        if arguments and (with_arguments := self._with_arguments(candidate, arguments)):
            yield with_arguments
        elif isinstance(edit, CorrectChange) and not self._is_in_template(edit):
            yield from self._taken_back(TakeBack if isinstance(edit, TakeBack) else CorrectChange)
        if isinstance(edit, KeepObject):
            yield replace(candidate, steps=(_annotation_step(edit),))

    def worded(self, fix: Fix, candidate: Candidate) -> Fix:
        """Return the fix of a candidate with arguments or annotations in place of its patches."""
        edit = candidate.edits[0]
        if isinstance(edit, KeepObject) and candidate.commands:
            names = join_few_names([str(each.name) for each in edit.corrections])
            return replace(fix, title=f"First tell Helm to keep {names}")
        if self._goals(candidate):
            steps = tuple(step for step in fix.steps if step.code != "wait")
            fix = replace(fix, steps=steps).for_manifests()
        if arguments := candidate.helm_arguments:
            return self._with_values(fix, arguments, self._trials[arguments, candidate.edits])
        return self._with_revision(fix)

    def _is_in_template(self, edit: CorrectChange) -> bool:
        """Return whether a value is right, and the chart misplaces it or lacks its quotes."""
        refusals = (r for end in self.run.ends for w in end.request.refused for r in w.refusals)
        meant = {path_of(each.meant) for each in refusals if each.meant}
        return any(each.path in meant and each.value is not None for each in edit.corrections)

    def _goals(self, candidate: Candidate) -> dict[ObjectName, Any]:
        """Return the objects of the chart as a candidate wants them."""
        manifests = self.upgrade.manifests()
        goals: dict[ObjectName, Any] = {}
        for step in (step for each in (candidate, *candidate.parts) for step in each.steps):
            name = step.target and ObjectName(
                step.target.kind, step.target.namespace, step.target.name
            )
            if name and name in manifests and (patch := _patch_of(step, self.result.before)):
                goals[name] = with_operations(goals.get(name, manifests[name]), patch)
        return goals

    def _taken_back(self, kind: type[CorrectChange]) -> Iterator[Candidate]:
        """Yield the first value whose earlier state removes the issue."""
        if not may_be_corrected(self.issue):
            return
        values = self.upgrade.values
        may_print = self._printer({})
        earlier = sorted(
            (each for each in self.upgrade.earlier_values if may_print(*each)),
            key=lambda each: not self._may_be_at_fault(each[0]),
        )
        for key, value in earlier[:_MAX_EARLIER_VALUES]:
            edit = kind(f"give {key_text(key)} its earlier value")
            for arguments in ways_to_set(key, value, values, may_print):
                if self.upgrade.manifests(arguments) not in ({}, self.upgrade.manifests()):
                    if fix := self._with_arguments(Candidate((edit,)), arguments):
                        yield fix
                        return
                    break

    def _may_be_at_fault(self, key: Address) -> bool:
        """Return whether a value of the chart has the name or the content of what is at fault."""
        value = value_in(self.upgrade.values, key)
        if not (isinstance(value, str) and value):
            return key[-1] in self._at_fault
        return key[-1] in self._at_fault or any(value in each for each in self._at_fault)

    @cached_property
    def _at_fault(self) -> set[str]:
        """The names of the objects at fault, and the keys and values of their fields at fault."""
        found = AtFault(self.issue, self.result)
        leaves = found.leaves(self.upgrade.manifests())
        return found.names.union(*((path[-1], str(value)) for path, value in leaves))

    def _with_arguments(self, candidate: Candidate, arguments: Arguments) -> Candidate | None:
        """Return the candidate with the arguments that make it; None if they leave the issue."""
        trial = self._trial(arguments, candidate.edits)
        if trial is None:
            return None
        self._trials[arguments, candidate.edits] = trial
        outcome = candidate.outcome
        if isinstance(candidate.edits[0], CorrectChange | KeepReplicas):
            outcome = rollout_outcome(self.issue, trial) or outcome
        return replace(candidate, helm_arguments=arguments, outcome=outcome)

    def _trial(self, arguments: Arguments, edits: Edits = ()) -> ChangeResult | None:
        """Return the assessment of the command with more arguments, if the issue is then gone."""
        stop_if_out_of_work()
        charge_work(Units.CHART_RENDERED)
        added = {self.upgrade.line: arguments}
        script = self.run.scenario.with_step(ends_with=None, helm_arguments=added)
        workloads = map(self.run.world.initial.store.workloads.get, self.run.subjects)
        if (cluster := apply_all(edits, Pod(), script.cluster)[1]) is not script.cluster:
            script = replace(
                script, snapshot=cluster.snapshot.with_objects(filter(None, workloads))
            )
        trial = assess(script, replace(self.result.options, undo=False))
        return trial if is_gone(self.issue, self.result.assessment, trial.assessment) else None

    def _with_values(self, fix: Fix, arguments: Arguments, trial: ChangeResult) -> Fix:
        """Put the arguments in place of the patches, and the trial in place of the earlier one."""
        edit = fix.edits[0]
        rows = [row for row in fix.notes if row.label is not Label.IN_GIT]
        rows.append(Row(Label.VALUES, "add this to the helm command", (shlex.join(arguments),)))
        action = fix.action
        if isinstance(edit, KeepReplicas):  # Helm resets a field that leaves the chart
            action = f"Give {edit.owner} {edit.replicas} replicas"
            rows = rows[-1:]
        fix = replace(fix, helm_arguments=arguments, title=action, notes=tuple(rows))
        if isinstance(edit, CorrectChange | KeepReplicas):
            fix = replace(fix, notes=tuple(rows[-1:]))
            return with_result(fix, self.issue, self.result, trial)
        added = added_risks(self.result.assessment, trial.assessment)
        return fix.with_rows(*harm_rows([e for e in added if e.key not in fix.risks_in_trial]))

    def _with_revision(self, fix: Fix) -> Fix:
        """Give a rollback the last revision before the current one that has not failed."""
        numbers = [n for n in self.upgrade.good_revisions if n < self.upgrade.number - 1]

        def numbered(step: Step) -> Step:
            if not step.command.startswith("helm rollback") or REVISION not in step.command:
                return step
            release = self.upgrade.release
            command = helm("rollback", release.name, str(max(numbers)), "-n", release.namespace)
            return Step(step.code, step.message, command=command)

        return replace(fix, steps=tuple(map(numbered, fix.steps))) if numbers else fix

    @cached_property
    def _public_text(self) -> str:
        """The names and the harmless values of the release before the command."""
        content = self.upgrade.base.content if self.upgrade.base else None
        return _public_text(content.all if content else {})

    def _printer(self, goals: Mapping[ObjectName, Any]) -> MayPrint:
        """Return the test of whether a value is no secret: some harmless field shows it."""
        public = f"{self._public_text} {_public_text(goals)}"

        def may_print(key: Address, value: Any) -> bool:
            setting = f"{key_text(key)}=value"
            is_harmless_key = without_credentials(setting) == setting
            leaves = (value_in(value, address) for address in scalar_addresses(value))
            return all(
                each in public if isinstance(each, str) else is_harmless_key
                for each in leaves
                if not isinstance(each, bool)
            )

        return may_print


def _public_text(manifests: Mapping[ObjectName, Any]) -> str:
    values = (
        format_scalar(value)
        for manifest in manifests.values()
        for path, value in leaves_in(manifest)
        if is_public(manifest, path, value)
    )
    return " ".join((*(name.name for name in manifests), *values))


def _patch_of(step: Step, cluster: Snapshot) -> Sequence[Operation]:
    edit = step.edit
    replicas = edit.replicas if isinstance(edit, KeepReplicas) else edit and edit.scales_to
    is_autoscaled = edit and edit.scales_to and step.target and scaler_of(step.target, cluster)
    if replicas is not None and not is_autoscaled:
        return ({"op": "add", "path": "/spec/replicas", "value": replicas},)
    return step.patch


def _annotation_step(edit: KeepObject) -> Step:
    """Return the step that annotates objects, so that an upgrade leaves them in the cluster."""
    names = [each.name for each in edit.corrections]
    mark = str(HELM.keep[0])
    commands = (
        kubectl(
            "annotate",
            name.kind.lower(),
            name.name,
            *(("-n", name.namespace) if name.namespace else ()),
            mark,
        )
        for name in names
    )
    return Step(KeepObject.code, edit.message, command=join_commands(commands))
