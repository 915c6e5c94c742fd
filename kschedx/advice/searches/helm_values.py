"""Turns the fixes for a risky Helm command into arguments for that command.

A fix such as "lower the cpu request" is normally a kubectl patch, which Helm would undo. So this
module looks for the chart's value that has the same effect, such as `--set
resources.requests.cpu=500m`. It renders the chart with the argument, and simulates the command
again to prove that the issue is gone. No argument may print a value that could be a secret.

A `CorrectChange` edit mends a mistake in the user's change. Its subclass `TakeBack` gives up a part
that is no mistake, and `KeepObject` leaves out the deletion of an object.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from kschedx.advice.edits.availability import KeepReplicas
from kschedx.advice.edits.edit import Edits, Step, apply_all
from kschedx.advice.edits.rollback import REVISION_PLACEHOLDER, CorrectChange, KeepObject, TakeBack
from kschedx.advice.fix import Fix
from kschedx.advice.order import sort_candidates
from kschedx.advice.remedies.corrections.at_fault import FaultLocation
from kschedx.advice.remedies.corrections.blame import is_issue_gone
from kschedx.advice.remedies.corrections.change_parts import is_safe_to_show
from kschedx.advice.remedies.corrections.corrected import CorrectionResult
from kschedx.advice.remedies.corrections.object_patches import (
    CompleteChange,
    patches_of,
    rows_on_patches,
    script_with_patches,
)
from kschedx.advice.remedies.corrections.search import may_be_corrected
from kschedx.advice.remedies.corrections.wording import (
    added_risks,
    harm_rows,
    rollout_outcome,
    with_result_rows,
)
from kschedx.advice.searches.wrappers import WrappedContext, WrappedSearch
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.credentials import without_credentials
from kschedx.base.nested_values import ABSENT, Address, leaves_in, path_from_segments, value_at
from kschedx.base.record import Record, field, replace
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
from kschedx.input.repository.plain_values import format_scalar, scalar_addresses, with_json_patch
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.command_line import join_commands
from kschedx.model.cluster.wording.printed_commands import helm, kubectl
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.ecosystem.deploy_tools import HELM
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_MAX_EARLIER_VALUES: Final = 6
"""The most values that are set back, one at a time, to find the value at fault."""
_NO_ARGUMENT_ROW: Final = Row(
    Label.VALUES, "no argument was found that sets this: edit the values, or the chart"
)
_REUSE_VALUES_FLAG: Final = "--reset-then-reuse-values"
_UNINTENDED_RISKS: Final = (RiskCode.REFUSED, RiskCode.DATA_LOSS, RiskCode.EMPTY_CLAIM)
"""The risks that no author intends, so that a changed value behind them is a mistake."""


class HelmSearch(WrappedSearch):
    """A wrapper of the search `inner` that gives its fixes as arguments of the Helm command."""

    issue: Issue
    """The risk or doubt to remove."""
    result: ChangeResult
    """The assessment of the user's commands without any fix."""
    run: SimulatedScript
    """The simulation of the user's commands."""
    corrected: CorrectionResult
    """The corrections that were found for mistakes in the rendered objects."""

    @cached_property
    def _search(self) -> _ValueSearch | None:
        """The search among the values of the upgrade at fault; None for a rollback or uninstall.

        That is the last upgrade that renders one of the issue's objects, or else the last in one of
        their namespaces, or else the last of all.
        """
        commands = [end.command for end in reversed(self.run.command_ends)]
        upgrades = [command.upgrade for command in commands if isinstance(command, RenderingPhase)]
        objects = self.issue.objects
        namespaces = {name.namespace for name in objects}
        with_object = [each for each in upgrades if not each.manifests().keys().isdisjoint(objects)]
        in_namespace = [each for each in upgrades if each.release.namespace in namespaces]
        upgrade = next(iter(with_object or in_namespace or upgrades), None)
        return _ValueSearch(upgrade, self.issue, self.result, self.run) if upgrade else None

    def propose(self, review: Review) -> list[Fix]:
        """Return the candidates that work with Helm, then those it would undo, then the harmful."""
        proposed = list(self.inner.propose(review))
        vetoed = [fix for fix in proposed if fix.reason_to_avoid]
        promising = (
            fix for fix in proposed if not fix.reason_to_avoid and review.is_worth_simulating(fix)
        )
        candidates = review.apply_rules(fix.context.deliver(fix) for fix in promising)
        if self._search is None:  # a rollback or an uninstall, which takes no values
            kept = (fix for fix in candidates if KeepObject.code not in fix.codes)
            return [*(replace(fix, context=_InRelease(fix.context)) for fix in kept), *vetoed]

        # Finding arguments takes several renderings, so only the best candidates get them.
        remaining = sort_candidates(candidates, review.problem)
        usable: list[Fix] = []
        with Allowance(SearchKind.HELM_VALUES):
            for candidate in self._search.usable_candidates(remaining, self.corrected):
                known_arguments = [fix.delivery.helm_arguments for fix in usable]
                if (
                    not candidate.delivery.helm_arguments
                    or candidate.delivery.helm_arguments not in known_arguments
                ):
                    usable.append(candidate)
                if len(usable) == MAX_SHOWN:
                    break
        undone = [fix.with_delivery(is_undone_by_helm=True) for fix in remaining]
        in_release = (
            replace(fix, context=_InRelease(fix.context, self._search))
            for fix in (*usable, *undone)
        )
        return [*in_release, *vetoed]


class _InRelease(WrappedContext):
    """The context of a fix that `inner` has delivered already, for a user of Helm."""

    search: _ValueSearch | None = None
    """None for a rollback or an uninstall."""

    def deliver(self, fix: Fix) -> Fix:
        return self.search.without_patches(fix) if self.search else fix

    def assess(self, fix: Fix) -> Fix:
        # The search for the arguments has assessed the command with them.
        return fix if fix.delivery.helm_arguments else self.inner.assess(fix)

    def describe(self, fix: Fix) -> Fix:
        fix = self.inner.describe(fix)
        return self.search.in_helm_terms(fix) if self.search else fix


class _ValueSearch(Record, dict=True):
    """The search for the arguments of one upgrade that make a candidate's edits."""

    upgrade: Upgrade
    issue: Issue
    result: ChangeResult
    run: SimulatedScript
    _trials: dict[tuple[Arguments, Edits], ChangeResult] = field(default_factory=dict)
    """For each set of arguments and edits that works, the assessment of the command with them."""

    def usable_candidates(self, remaining: list[Fix], corrected: CorrectionResult) -> Iterator[Fix]:
        """Yield the candidates that a user of the chart can make, most with Helm arguments.

        `remaining` has the usual candidates, the best first. It is changed in place: a candidate
        is removed once a version of it is yielded.
        """
        if self.upgrade.renderer.forgets_values(self.upgrade.base):
            # The command drops values of the installed release, although no option asks for that.
            edit = CorrectChange("keep the values that the release has now")
            yield from filter(None, [self._with_arguments(Fix((edit,)), (_REUSE_VALUES_FLAG,))])
        # If no field of a manifest is known to be at fault, a changed value may still be.
        is_unexplained = not corrected.mistake_fixes and not any(
            part.path for part in corrected.corrected_parts
        )
        is_unexplained_mistake = is_unexplained and self.issue.code in _UNINTENDED_RISKS
        if is_unexplained_mistake or is_namespace_loss(self.issue):
            yield from self._restore_earlier_value(CorrectChange)

        ordered = list(remaining)
        # A candidate with a `rule` is one that only --details shows.
        best = [fix for fix in ordered if not fix.rule][:MAX_SHOWN] or ordered[:1]
        for candidate in best:
            index = remaining.index(candidate)
            if versions := list(self._usable_versions(candidate)):
                del remaining[index]
            elif corrected.mistake_fixes and candidate is best[0]:
                # A mistake must be corrected even if no argument can do that.
                versions = [remaining.pop(index).with_rows(_NO_ARGUMENT_ROW)]
            else:
                remaining[index] = candidate.with_rows(_NO_ARGUMENT_ROW)
            yield from versions
        if len(remaining) == len(ordered):  # none of the best can be made
            yield from self._restore_earlier_value(TakeBack)
            return

        # Corrections that are not among the best get arguments too, for --details.
        for candidate in ordered:
            is_correction = candidate not in best and isinstance(candidate.edits[0], CorrectChange)
            if is_correction and (versions := list(self._usable_versions(candidate))):
                remaining.remove(candidate)
                yield from versions

    def _usable_versions(self, candidate: Fix) -> Iterator[Fix]:
        """Yield the versions of a candidate that a user of the chart can make, if any."""
        edit = candidate.edits[0]
        wanted = self._patched_manifests(candidate)
        corrects_chart = isinstance(edit, CorrectChange) and not patches_of(edit)
        if not (wanted or corrects_chart):
            yield candidate  # it changes no object of the chart, so Helm does not undo it
            return
        arguments = (
            self.upgrade.arguments_for(wanted, self._may_print_function(wanted)) if wanted else None
        )
        if arguments and (with_arguments := self._with_arguments(candidate, arguments)):
            yield with_arguments
        elif isinstance(edit, CompleteChange) and not edit.restores_values:
            return  # an earlier value would give up the change, and not complete it
        elif isinstance(edit, CorrectChange) and not self._is_template_mistake(edit):
            yield from self._restore_earlier_value(
                TakeBack if isinstance(edit, TakeBack) else CorrectChange
            )
        if isinstance(edit, KeepObject):
            yield candidate.with_steps([_annotation_step(edit)])

    def without_patches(self, fix: Fix) -> Fix:
        """Return the fix without the commands that patch objects of the chart."""
        # A correction has commands only for objects outside the chart.
        if self._patched_manifests(fix) and not patches_of(fix.edits[0]):
            fix = fix.with_steps(step for step in fix.steps if step.code != "wait").for_manifests()
        return fix if fix.delivery.helm_arguments else self._with_revision(fix)

    def in_helm_terms(self, fix: Fix) -> Fix:
        """Return a described fix with the text on its arguments or annotations."""
        edit = fix.edits[0]
        if isinstance(edit, KeepObject) and fix.commands:
            names = join_few_names([str(correction.name) for correction in edit.corrections])
            return replace(fix, title=f"First tell Helm to keep {names}")
        arguments = fix.delivery.helm_arguments
        return self._with_values(fix, self._trials[arguments, fix.edits]) if arguments else fix

    def _is_template_mistake(self, edit: CorrectChange) -> bool:
        """Return whether the mistake is in the chart's template, and not in a value.

        That is so if the value is right, and the template misplaces it or fails to quote it.
        """
        intended_paths: set[tuple[str, ...]] = set()
        for end in self.run.command_ends:
            for write in end.request.refused_writes:
                # `meant` is the path at which the refused field probably belongs.
                paths = (
                    path_from_segments(refusal.meant)
                    for refusal in write.validation.refusals
                    if refusal.meant
                )
                intended_paths.update(paths)
        return any(
            correction.path in intended_paths and correction.value is not None
            for correction in edit.corrections
        )

    def _patched_manifests(self, candidate: Fix) -> dict[ObjectName, Any]:
        """Return the rendered objects that a candidate patches, with its patches applied."""
        manifests = self.upgrade.manifests()
        patched: dict[ObjectName, Any] = {}
        for step in candidate.steps:
            if step.target is None:
                continue
            name = ObjectName(step.target.kind, step.target.namespace, step.target.name)
            if name in manifests and (patch := _patch_of(step, self.result.before)):
                patched[name] = with_json_patch(patched.get(name, manifests[name]), patch)
        return patched

    def _restore_earlier_value(self, edit_type: type[CorrectChange]) -> Iterator[Fix]:
        """Yield a candidate that sets one changed value back, if that removes the issue."""
        if not may_be_corrected(self.issue):
            return
        values = self.upgrade.values
        may_print = self._may_print_function({})
        earlier_values = [
            (key, value) for key, value in self.upgrade.earlier_values if may_print(key, value)
        ]
        # The values that look related to the issue are tried first.
        earlier_values.sort(key=lambda setting: not self._may_be_at_fault(setting[0]))
        for key, value in earlier_values[:_MAX_EARLIER_VALUES]:
            edit = edit_type(f"give {key_text(key)} its earlier value")
            for arguments in ways_to_set(key, value, values, may_print):
                if self.upgrade.manifests(arguments) in ({}, self.upgrade.manifests()):
                    continue  # the chart fails to render, or these arguments have no effect
                if fix := self._with_arguments(Fix((edit,)), arguments):
                    yield fix
                    return
                break  # the value is set back, but the issue stays

    def _may_be_at_fault(self, key: Address) -> bool:
        """Return whether a chart value's name or content occurs in what the issue points to."""
        value = value_at(self.upgrade.values, key, ABSENT)
        if not (isinstance(value, str) and value):
            return key[-1] in self._words_at_fault
        return key[-1] in self._words_at_fault or any(
            value in word for word in self._words_at_fault
        )

    @cached_property
    def _words_at_fault(self) -> set[str]:
        """The names of the objects at fault, and the keys and values of their fields at fault."""
        at_fault = FaultLocation(self.issue, self.result)
        leaves = at_fault.faulty_fields_in(self.upgrade.manifests())
        return at_fault.names.union(*((path[-1], str(value)) for path, value in leaves))

    def _with_arguments(self, candidate: Fix, arguments: Arguments) -> Fix | None:
        """Return the candidate with these Helm arguments; None if the issue stays despite them."""
        trial = self._assess_with_arguments(arguments, candidate.edits)
        if trial is None:
            return None
        self._trials[arguments, candidate.edits] = trial
        outcome = candidate.outcome
        if isinstance(candidate.edits[0], CorrectChange | KeepReplicas):
            outcome = rollout_outcome(self.issue, trial) or outcome
        return candidate.with_delivery(helm_arguments=arguments).with_trial(outcome=outcome)

    def _assess_with_arguments(
        self, arguments: Arguments, edits: Edits = ()
    ) -> ChangeResult | None:
        """Assess the command with more arguments, after any `edits` of the cluster.

        Return None if the issue is still there.
        """
        stop_if_out_of_work()
        charge_work(Units.CHART_RENDERED)
        arguments_by_line = {self.upgrade.line: arguments}
        script = self.run.scenario.with_action(ends_with=None, helm_arguments=arguments_by_line)
        workloads = map(self.run.world.initial.store.workloads.get, self.run.changed_workloads)
        _, cluster = apply_all(edits, Pod(), script.cluster)
        if cluster is not script.cluster:
            # The workloads that the command writes stay as they were: only the arguments edit them.
            snapshot = cluster.snapshot.with_objects(filter(None, workloads))
            script = replace(script, snapshot=snapshot)
        script = script_with_patches(script, [each for edit in edits for each in patches_of(edit)])
        trial = assess(
            script, replace(self.result.options, simulates_rollback=False, lists_obstacles=False)
        )
        return (
            trial if is_issue_gone(self.issue, self.result.assessment, trial.assessment) else None
        )

    def _with_values(self, fix: Fix, trial: ChangeResult) -> Fix:
        """Return the fix with the arguments in place of its diffs, and with what `trial` shows."""
        edit = fix.edits[0]
        arguments = shlex.join(fix.delivery.helm_arguments)
        arguments_row = Row(Label.VALUES, "add this to the helm command", (arguments,))
        action = fix.action
        if isinstance(edit, KeepReplicas):
            # The usual fix removes `replicas`, but Helm resets a field that leaves the chart.
            action = f"Give {edit.owner} {edit.replicas} replicas"
        fix = replace(fix, title=action)
        if isinstance(edit, CorrectChange | KeepReplicas):
            unsure = (row for row in fix.delivery.rows if row.label is Label.UNSURE)
            notes = arguments_row, *unsure, *rows_on_patches(patches_of(edit), self.result.before)
            return with_result_rows(replace(fix, notes=notes), self.issue, self.result, trial)

        rows = [row for row in fix.notes if row.label is not Label.IN_GIT]
        fix = replace(fix, notes=(*rows, arguments_row))
        new_risks = added_risks(self.result.assessment, trial.assessment)
        unreported = [risk for risk in new_risks if risk.key not in fix.trial.risk_keys]
        return fix.with_rows(*harm_rows(unreported))

    def _with_revision(self, fix: Fix) -> Fix:
        """Fill in the revision of a `helm rollback`, if the release's history has a good one.

        That is the last revision before the current one that has not failed.
        """
        current = self.upgrade.number - 1  # `number` is that of the revision that it would create
        numbers = [number for number in self.upgrade.good_revisions if number < current]
        if not numbers:
            return fix

        def fill_in_revision(step: Step) -> Step:
            if REVISION_PLACEHOLDER not in step.command.arguments:
                return step
            release = self.upgrade.release
            command = helm("rollback", release.name, str(max(numbers)), "-n", release.namespace)
            return Step(step.code, step.message, command=command)

        return fix.with_steps(map(fill_in_revision, fix.steps))

    @cached_property
    def _public_text_before(self) -> str:
        """The names and the values that are no secrets, in the release before the command."""
        content = self.upgrade.base.content if self.upgrade.base else None
        return _public_text(content.all_manifests if content else {})

    def _may_print_function(self, manifests: Mapping[ObjectName, Any]) -> MayPrint:
        """Return a function that tells whether a chart's value may be printed, as it is no secret.

        A string must occur in a public field of the installed release or of `manifests`. A number
        must have a key that does not look like that of a credential. A bool is never a secret.
        """
        public = f"{self._public_text_before} {_public_text(manifests)}"

        def may_print(key: Address, value: Any) -> bool:
            setting = f"{key_text(key)}=value"
            is_harmless_key = without_credentials(setting) == setting
            leaves = (value_at(value, address, ABSENT) for address in scalar_addresses(value))
            return all(
                leaf in public if isinstance(leaf, str) else is_harmless_key
                for leaf in leaves
                if not isinstance(leaf, bool)
            )

        return may_print


def _public_text(manifests: Mapping[ObjectName, Any]) -> str:
    """Return one string with the objects' names, and all their values that cannot be secrets."""
    values = (
        format_scalar(value)
        for manifest in manifests.values()
        for path, value in leaves_in(manifest)
        if is_safe_to_show(manifest, path, value)
    )
    return " ".join((*(name.name for name in manifests), *values))


def _patch_of(step: Step, cluster: Snapshot) -> Sequence[Operation]:
    """Return the step's change as a JSON patch of its target's manifest.

    Scaling becomes a patch of spec.replicas, unless an autoscaler would overwrite that field.
    """
    edit = step.edit
    if edit is None:
        return step.patch
    replicas = edit.replicas if isinstance(edit, KeepReplicas) else edit.new_replica_count
    is_autoscaled = edit.new_replica_count and step.target and scaler_of(step.target, cluster)
    if replicas is not None and not is_autoscaled:
        return ({"op": "add", "path": "/spec/replicas", "value": replicas},)
    return step.patch


def _annotation_step(edit: KeepObject) -> Step:
    """Return the step that annotates objects, so that an upgrade leaves them in the cluster."""
    annotation = str(HELM.keep_options[0])
    commands = []
    for correction in edit.corrections:
        name = correction.name
        namespace = ("-n", name.namespace) if name.namespace else ()
        commands.append(kubectl("annotate", name.kind.lower(), name.name, *namespace, annotation))
    return Step(KeepObject.code, edit.message, command=join_commands(commands))
