"""Turns edits that have worked in a simulation of a planned change into a fix for the user.

A `GoalSearch` is to remove one risk of the change, such as a stuck rollout or a blocked drain.
`SimulatedEdits` is the change, simulated again with some edits. From that, `WithChange` works out
the user's steps, the costs and the text. Much depends on where an edit can be made: with a patch
before the change, after the change, or only in the manifest that the user is about to apply.

`goal.rollout` is set only for a stuck rollout, and `goal.drain` and `goal.blockers` only for a
stuck drain. `world.target_workloads` are the workloads that the user's change writes. A fix has
parts if other workloads with the same cause get the same edits.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from itertools import takewhile
from typing import Any, Final, cast

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.deliver import deliver
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.creation import FILL_IN_VALUES, ProvideKeys
from kschedx.advice.edits.drains import (
    AddDrainOptions,
    AddInstance,
    BeforeDrain,
    BudgetEdit,
    OneNodeAtATime,
    OrderNodes,
    SetOperatorField,
)
from kschedx.advice.edits.edit import Edits, FixScope, PodEdit, Step, apply_to_workload
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP, waiting_step
from kschedx.advice.edits.moves import HoldPods, MovePod
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.prices import with_price
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.drains.node_steps import line_to_follow, with_drain_commands
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.searches.same_cause import joint_fix
from kschedx.advice.searches.trial_rows import (
    added_harm_rows,
    early_rollout_rows,
    result_rows,
    with_harm_by_workload,
)
from kschedx.advice.trial import Proof
from kschedx.advice.trials.culprit import KEEPS_PLACE, outranks_displacers
from kschedx.advice.trials.goal import GoalSearch, SimulatedEdits
from kschedx.advice.trials.next_drain import repeat_drain
from kschedx.advice.trials.next_rollout import repeat_rollout
from kschedx.advice.wording.fixes import describe_fix, scope_for
from kschedx.advice.wording.joint_fixes import with_steps_of_parts
from kschedx.base.nested_values import ABSENT, value_at
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.scenarios.drain.damage import long_grace_period_rows
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.input.repository.plain_values import patched_addresses
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable, strategy_of
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import is_custom_workload, template_owner
from kschedx.model.cluster.workloads.template_differences import TemplateDifferences
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.dips import deepened, dip_to
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.trials.before_change import assess_before_change, with_outcome_as_printed

_LONG_SECONDS: Final = 120
"""A fix states a drain's duration above this only if it can say where the time comes from."""
_RISKS_IN_OUTCOME: Final = (RiskCode.LOSS, RiskCode.OUTAGE, RiskCode.PREEMPTION, RiskCode.DATA_LOSS)
"""The risks that the rows on the outcome of a stuck rollout or drain report anyway."""
_OF_THE_DRAIN_ITSELF: Final = (AddDrainOptions, OneNodeAtATime, OrderNodes)
"""The edits that change how the user drains, and not the cluster."""
_NOT_NEEDED_BY_NEW_PODS: Final = (*_OF_THE_DRAIN_ITSELF, BeforeDrain, BudgetEdit, SetOperatorField)
"""The edits for a drain that no new pod needs in order to start."""
_MAKE_CHANGE: Final = waiting_step("make the change", "until you have made the change")


class WithChange(FixContext):
    """The context of a fix whose edits have removed a risk in a simulation of the user's change."""

    tried: SimulatedEdits
    problem: Problem
    of_edits: SimulatedEdits | None = None
    """The trial of the search, once that of the fix's commands has replaced it in `tried`."""

    def price_fix(self, fix: Fix) -> Fix:
        """Return the fix in this context, with its plain steps and its price."""
        tried = self.tried
        goal = self.tried.goal
        fix = replace(fix, context=self)
        fix = fix.with_steps(self._steps_before_drain() if goal.drain else self._steps())
        if tried.defeats_change:
            fix = fix.with_trial(proof=Proof.DEFEATS_CHANGE)
        if not goal.drain:
            if as_script_run(goal.run):
                fix = fix.with_trial(risk_keys=tuple(risk.key for risk in tried.risks))
            if self._is_in_manifest or _is_undone_by_change(fix, goal):
                fix = fix.for_manifests()  # a patch would be useless, so show a diff
        if goal.drain or goal.rollout:
            return with_price(fix, self._scope)

        # Without an outcome, `with_price` estimates the dip in Ready pods from the strategy.
        priced = with_price(fix.with_trial(outcome=None), self._scope)
        still_at_risk = sum(risk.code is goal.risk.code for risk in tried.risks)
        priced = priced.with_price(dips=self._dips_with_change(priced.trial.price.dips))
        return priced.with_trial(outcome=fix.outcome, still_at_risk=still_at_risk)

    def deliver(self, fix: Fix) -> Fix:
        return with_steps_of_parts(self._deliver_for_own_workload(fix), self._parts)

    def _deliver_for_own_workload(self, fix: Fix) -> Fix:
        goal = self.tried.goal
        fix = deliver(fix, self._scope)
        if goal.blockers is not None:
            return with_drain_commands(_in_working_order(fix), self.tried)
        if goal.rollout is not None:
            return fix
        return fix.with_steps((*fix.steps, *_wait_for_rollout(fix, self.tried)))

    def assess(self, fix: Fix) -> Fix:
        tried = self.tried
        if self._is_made_before_change(fix):
            fix, tried = assess_before_change(fix, tried, self._pod)
        if not fix.solves_problem:
            return fix
        if not tried.holds_in_all_orders:
            return fix.with_trial(proof=Proof.DEPENDS_ON_ORDER)
        # The rows of a blocked drain compare its end with that of the drain without the fix.
        if fix.trial.effects_before_change is None or tried.goal.drain:
            return fix
        fix, tried = with_outcome_as_printed(fix, tried, self.tried)
        return replace(fix, context=replace(self, tried=tried, of_edits=self.tried))

    def _is_made_before_change(self, fix: Fix) -> bool:
        """Return whether the fix has commands, after which the user's change stays as it is."""
        if self.tried.goal.drain:
            alters_drain = any(isinstance(edit, _OF_THE_DRAIN_ITSELF) for edit in self._edits)
            alters_change = alters_drain or bool(line_to_follow(self.tried))
        else:
            alters_change = (
                self.tried.proposed.scenario is not None
                or self._is_in_manifest
                or any(edit.rewrites_change for edit in self._edits)
            )
        follows_change = _MAKE_CHANGE in fix.steps or APPLY_MANIFESTS_STEP in fix.steps
        return bool(fix.commands) and not (alters_change or follows_change)

    def _dips_with_change(self, estimated: tuple[Effect, ...]) -> tuple[Effect, ...]:
        """Correct the dips that were estimated for the workload as it is before the change."""
        tried = self.tried
        if tried.owner not in tried.goal.run.world.target_workloads:
            return estimated
        effect = tried.run.result.effect_reader.effect_on(tried.owner)
        workload = tried.run.world.store.workloads.get(tried.owner)
        ready = effect.after.min
        if (
            tried.goal.risk.code is RiskCode.NO_ROLLOUT
            and isinstance(workload, Rollable)
            and any(edit.changes_strategy for edit in self._edits)
            and effect.before not in (0, ready)
        ):
            # The change scales the workload, and the next rollout starts from that number of pods.
            lowest = workload.ready_pods_kept(ready, None)
            dip = dip_to(
                Range.of(lowest),
                ObjectName.of(workload),
                before=ready,
                wanted=ready,
                in_rollout=True,
            )
            return (dip,) if lowest < ready else ()
        # The change rolls the workload out, and the simulation may show a deeper dip.
        return tuple(deepened(dip, effect) for dip in estimated)

    @cached_property
    def _parts(self) -> list[tuple[str, Fix]]:
        """For each other workload that gets the same edits, its name and its delivered fix."""
        edited = self.tried.goal.edits_of_others(self.tried.proposed)
        parts = []
        for other in self.tried.same_cause_results:
            if other.goal.owner in edited:
                context = WithChange(other, self.problem)
                part = context.price_fix(Fix(context._edits).with_outcome(other.outcome))
                parts.append((other.goal.workload_name, context._deliver_for_own_workload(part)))
        return parts

    def repeat(self, fix: Fix) -> Repetition | None:
        """Simulate the next drain or rollout after the fix, to see whether the problem returns.

        Return None if the risk is of a kind that a repetition does not test.
        """
        tried = self.of_edits or self.tried  # a repetition ends temporary edits, not commands
        goal = self.tried.goal
        edits = self._edits
        if tried.drain and goal.blockers:
            blocked_pods = (
                *goal.blockers.pod_by_budget.values(),
                *goal.blockers.stuck_run.blocked_pods,
            )
            store = goal.blockers.stuck_run.world.store
            owners = {store.workload_of(blocked.pod) for blocked in blocked_pods if blocked.budgets}
            return repeat_drain(tried, set(filter(None, owners)))
        if tried.drain and goal.risk.code is RiskCode.OUTAGE:
            return repeat_drain(tried, [goal.owner])

        is_about_rollout = goal.rollout or goal.risk.code is RiskCode.NO_ROLLOUT
        if not (is_about_rollout or HoldPods in map(type, edits)):
            return None
        plane = goal.run.scenario.control_plane
        before = goal.run.world.initial
        repetition = repeat_rollout(edits, goal.owner, plane, before, lambda: tried.run.result)
        if repetition is None and tried.next_rollout_stop:
            return Repetition(
                Occasion.ROLLOUT, is_lasting=False, next_rollout_stop=tried.next_rollout_stop
            )
        return repetition

    def describe(self, fix: Fix) -> Fix:
        if outranks_displacers(fix, self.problem):
            fix = fix.with_rows(KEEPS_PLACE)
        parts = [cast("WithChange", part.context)._describe_part(part) for _, part in self._parts]
        return joint_fix(self._describe_for_own_workload(fix), parts, self.tried)

    def _describe_part(self, part: Fix) -> Fix:
        """Return the words of the fix for one of the other workloads with the same cause."""
        part = part.with_delivery(rows=())  # the whole fix has them
        if self.tried.goal.rollout is None:
            part = part.with_trial(outcome=None, best_nodes=())
        return self._describe(part)

    def _describe_for_own_workload(self, candidate: Fix) -> Fix:
        """Return the fix for the goal's own workload, with rows on its result and its harm."""
        tried = self.tried
        goal = self.tried.goal
        if goal.blockers is not None:  # a blocked drain
            fix = describe_fix(_with_duration(candidate, tried), self._scope)
            return fix.with_rows(*added_harm_rows(tried, _RISKS_IN_OUTCOME))

        if goal.rollout is not None:  # a stuck rollout
            harm_rows = added_harm_rows(
                tried, _RISKS_IN_OUTCOME, candidate.trial.repetition, candidate.outcome
            )
            candidate = candidate.with_rows(*harm_rows)
            if len(self._pod_groups) > 1:
                item = goal.rollout.worst_run.item
                is_all = len(self._pod_groups) == len(item.direct_pod_owners)
                names = (
                    f"{item.kind} {item.name}" if is_all else join_names(sorted(self._pod_groups))
                )
                candidate = candidate.with_rows(Row(Label.NOTE, f"do this for all pods of {names}"))
            if (
                not candidate.trial.is_lasting
            ):  # otherwise, the whole next rollout is known to complete
                candidate = tried.with_next_rollout(candidate)
            return self._describe(candidate)

        # Any other risk has its own row on the result. So the outcome is withheld from
        # `describe_fix`, which would add the usual one.
        candidate = with_harm_by_workload(candidate.with_rows(*result_rows(tried)), tried)
        fix = self._describe(candidate.with_trial(outcome=None, best_nodes=()))
        return replace(fix, trial=candidate.trial)

    def _describe(self, candidate: Fix) -> Fix:
        """Return the candidate with its text, and with the rollout that its patch starts early."""
        fix = describe_fix(candidate, self._scope)
        if not self._scope.is_new_pod:
            return fix  # its rows already have the rollout, since the change starts none
        return fix.with_rows(*early_rollout_rows(fix, self.tried, self._scope))

    @property
    def _edits(self) -> Edits:
        return self.tried.proposed.edits

    @property
    def _workload(self) -> Workload | None:
        """The edited workload as the user's change leaves it; None if there is none."""
        goal = self.tried.goal
        return (
            goal.rollout.worst_run.item if goal.rollout else goal.workload_after(self.tried.owner)
        )

    @cached_property
    def _pod_groups(self) -> Mapping[str, Pod]:
        """For a workload of an operator, one pod of each group of its pods that the edits change.

        The keys name the groups' controllers. The mapping is empty for other workloads.
        """
        analysis = self.tried.goal.rollout
        return _edited_pod_groups(analysis, self._edits) if analysis else {}

    @cached_property
    def _pod(self) -> Pod:
        """The pod from which the steps and the description of the edits are derived."""
        goal = self.tried.goal
        if goal.blockers is not None:
            return goal.blockers.stuck_run.blocked_pods[0].pod.pod
        if (analysis := goal.rollout) is None:
            return goal.typical_pod(self.tried.owner)
        return next(iter(self._pod_groups.values()), None) or _pod_for_steps(analysis, self._edits)

    @property
    def _corrects_change(self) -> bool:
        """Whether the edits correct what the user's change writes into the pod template."""
        goal = self.tried.goal
        if goal.rollout and goal.rollout.changes_workload and goal.without_edits.refusals:
            return isinstance(self._edits[0], PodEdit)
        is_remedys_own_candidate = self.tried.proposed.source_fix is not None
        if is_remedys_own_candidate or isinstance(self._edits[0], LowerRequest):
            return True
        # If the stored template has nothing to edit, the edits are of what the change adds.
        stored = goal.workload_before(self.tried.owner)
        edits_template = any(isinstance(edit, PodEdit) for edit in self._edits)
        return edits_template and stored is not None and _is_unchanged_by_edits(stored, self._edits)

    @cached_property
    def _is_in_manifest(self) -> bool:
        """Whether the edits can only be made in the manifest that the user is about to apply."""
        goal = self.tried.goal
        if self._workload is None or self.tried.owner not in goal.run.world.target_workloads:
            return False
        if goal.overwrites_replicas(self._edits, self._workload):
            return True
        corrects = self._corrects_change or _edits_new_rule(self._edits, self._pod, goal.cluster)
        return _is_only_in_change(self._edits, self._workload, goal.cluster, corrects=corrects)

    @cached_property
    def _cluster(self) -> ClusterView:
        """The cluster from which the steps are derived.

        That is the cluster before the change, but with the change's version of the edited objects.
        """
        goal = self.tried.goal
        item = self._workload
        cluster = goal.cluster
        if cron_job := goal.cron_job(self.tried.owner):
            cluster = cluster.with_objects([cron_job])
        elif item and (self._is_in_manifest or any(edit.follows_change for edit in self._edits)):
            cluster = cluster.with_objects([item])
            owner = template_owner(self._pod, cluster.snapshot)
            if owner is not None and owner.kind != item.kind:
                # An operator passes the template on to the workload that owns the pod.
                template = replace(owner.template, spec=self._pod.spec)
                cluster = cluster.with_objects([owner.with_template(template)])
        edits_written_limit = any(map(goal.must_follow_script, self._edits))
        return cluster.with_objects(goal.written_limits) if edits_written_limit else cluster

    @cached_property
    def _scope(self) -> FixScope:
        """The context in which the fix is described. With the namespace "", names are in full."""
        tried = self.tried
        goal = self.tried.goal
        if goal.drain is not None:
            return scope_for(
                self._pod, goal.cluster, "", outcome_without_fix=_drain_baseline(tried)
            )
        if (analysis := goal.rollout) is None:
            is_written = tried.owner in goal.run.world.target_workloads
            return scope_for(self._pod, self._cluster, "", is_new_pod=is_written)
        return scope_for(
            self._pod,
            self._cluster,
            is_new_pod=True,
            outcome_without_fix=goal.without_edits.outcome,
            changes_several_sets=len(self._pod_groups) > 1,
            corrects_planned_change=self._corrects_change
            and bool(analysis.worst_run.item.named_pods)
            and analysis.changes_workload,
        )

    def _steps(self) -> tuple[Step, ...]:
        """Return the steps before the change, and then those that must follow it.

        An edit must follow if the change writes its object, such as a ResourceQuota.
        """
        must_follow = self.tried.goal.must_follow_script
        later_edits = [edit for edit in self._edits if edit.follows_change or must_follow(edit)]
        earlier_edits = [edit for edit in self._edits if edit not in later_edits]
        steps = steps_for_edits(earlier_edits, self._pod, self._cluster)
        model = self.tried.proposed.source_fix  # the remedy's own candidate, if it proposed one
        if model and model.steps and model.edits == self._edits and not self._is_in_manifest:
            steps = model.steps  # these also say what to check first
        steps = (*self._steps_for_placeholders, *steps)
        later_steps = steps_for_edits(later_edits, self._pod, self._cluster)
        if all(_is_in_applied_manifest(step, self.tried.goal) for step in later_steps):
            # The user edits those manifests, instead of patching the objects afterwards.
            return *steps, *(replace(step, command=NO_COMMAND) for step in later_steps)
        return *steps, _MAKE_CHANGE, *later_steps

    @property
    def _steps_for_placeholders(self) -> tuple[Step, ...]:
        """The step that has to come first if a command has the placeholder VALUE."""
        has_values = any(isinstance(edit, ProvideKeys) and edit.command for edit in self._edits)
        return (FILL_IN_VALUES,) if has_values else ()

    def _steps_before_drain(self) -> tuple[Step, ...]:
        """Return the steps of a fix for a drain. None waits for a rollout that never ends."""
        tried = self.tried
        cluster = self.tried.goal.cluster
        assert tried.drain is not None
        usual_steps = tried.proposed.steps or steps_for_edits(self._edits, self._pod, cluster)
        steps = list(self._steps_for_placeholders)
        for edit, step in zip(self._edits, usual_steps, strict=False):
            if isinstance(edit, BeforeDrain) and edit.owner in tried.drain.unfinished_workloads:
                # The budget still makes the drain wait for the pods that do get Ready.
                steps.append(replace(edit, waits=False).linked_step(self._pod, cluster))
            else:
                steps.append(step)
        return tuple(steps)


def _with_duration(candidate: Fix, tried: SimulatedEdits) -> Fix:
    """Return the candidate with the outcome of its drain, but without a doubtful duration."""
    drain = tried.drain
    outcome = tried.outcome
    run = tried.drain_run
    assert tried.goal.blockers is not None
    assert drain is not None
    without_time = replace(outcome, drain=replace(run.end_state, seconds=None))
    if drain.maintenance.timing != tried.goal.blockers.stuck_run.maintenance.timing:
        # The fix was simulated with other times than the blocked drain.
        assumed = "pods stop well within their grace periods", *outcome.assumptions
        outcome = replace(without_time, assumptions=assumed)
    elif run.seconds > _LONG_SECONDS:
        explanation = list(long_grace_period_rows(drain, run, run.seconds // 2))
        candidate = candidate.with_rows(*explanation)
        outcome = outcome if explanation else without_time
    return candidate.with_trial(outcome=outcome)


def _drain_baseline(tried: SimulatedEdits) -> Outcome:
    """Return the outcome of the drain without the fix, against which its harm is measured.

    If the user has given --delete-emptydir-data, the loss of that data is not blamed on the fix.
    """
    assert tried.goal.blockers is not None
    baseline = tried.goal.without_edits.outcome
    plan = tried.goal.blockers.stuck_run.maintenance
    has_users_flags = plan.replacement is None  # an upgrade of nodes only implies its flags
    if baseline.drain and has_users_flags and plan.options.delete_emptydir_data:
        lost = tried.drain_run.end_state.lost_data
        return replace(baseline, drain=replace(baseline.drain, lost_data=lost))
    return baseline


def _wait_for_rollout(fix: Fix, tried: SimulatedEdits) -> Iterator[Step]:
    """Yield a step that waits for the fix's own rollout, which must end before the change."""
    workload = tried.goal.workload_after(tried.owner)
    # `preparation_run` simulates that rollout. A `BeforeDrain` edit has its own wait.
    if tried.preparation_run is None or any(isinstance(edit, BeforeDrain) for edit in fix.edits):
        return
    if not (workload and workload.replaces_pods):
        return
    has_only_direct_commands = all(step.command and not step.owner for step in fix.steps)
    if has_only_direct_commands and not is_custom_workload(workload.kind):
        target = f"{workload.kind.lower()}/{workload.name}"
        command = kubectl("rollout", "status", target, "-n", workload.namespace)
        yield Step("wait", "wait for the rollout", command=command)


def _is_undone_by_change(fix: Fix, goal: GoalSearch) -> bool:
    """Return whether the change would overwrite a field that the fix patches before it."""
    script = as_script_run(goal.run)
    if not script:
        return False
    writes = [write for end in script.command_ends for write in end.request.sent_writes]
    for step in takewhile(lambda step: step is not _MAKE_CHANGE, fix.steps):
        if step.target is None:
            continue
        target = step.target.kind, step.target.namespace, step.target.name
        if any(
            write.name.as_tuple == target and _writes_field(write, step.patch) for write in writes
        ):
            return True
    return False


def _is_in_applied_manifest(step: Step, goal: GoalSearch) -> bool:
    """Return whether the user's script applies a manifest of the object that the step changes."""
    target = step.target
    if target is None or goal.script is None:
        return False
    name = ObjectName(target.kind, target.namespace, target.name)
    writes = (write for end in goal.script.command_ends for write in end.request.sent_writes)
    return any(
        write.name == name and write.requested_object and write.requested_object.manifest
        for write in writes
    )


def _writes_field(write: Write, patch: Sequence[Operation]) -> bool:
    """Return whether a write of the script states or changes a field that `patch` changes."""
    manifest = write.requested_object and write.requested_object.manifest
    return any(
        value_at(manifest, field, ABSENT) is not ABSENT
        or value_at(write.before.document, field, ABSENT)
        != value_at(write.after.document, field, ABSENT)
        for field in patched_addresses(patch, write.after.document)
    )


def _edits_new_rule(edits: Edits, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the edits touch a part of a new pod that the cluster's template lacks."""
    differences = TemplateDifferences.of(pod, cluster.snapshot)
    edited_pods = (edit.apply_to_pod(pod) for edit in edits if isinstance(edit, PodEdit))
    return any(differences.are_affected_by_edit(pod, edited_pod) for edited_pod in edited_pods)


def _is_only_in_change(
    edits: Edits, item: Workload, cluster: ClusterView, *, corrects: bool
) -> bool:
    """Return whether the edits change a spec that only the user's change has, not the cluster.

    Nothing can then be patched. `item` is the workload as the change leaves it, and `corrects` says
    whether the edits concern what the change writes into its template.
    """
    if _is_unchanged_by_edits(item, edits):
        return False
    stored = cluster.snapshot.get(type(item), key_of(item))
    if stored is None:
        return type(item) in BY_TYPE  # it is new, unless kschedx does not read objects of its kind
    if edits[0].changes_strategy:
        return strategy_of(stored) != strategy_of(item)
    return corrects and stored.templates != item.templates


def _in_working_order(fix: Fix) -> Fix:
    """Sort the steps of a fix for a drain, so that new pods have room before a command waits.

    New nodes and changes by hand come first, then moves of pods, and then all else that the new
    pods need. A command that waits for those pods would otherwise wait forever.
    """
    needed_codes: set[str] = set()
    if any(isinstance(edit, BeforeDrain | AddInstance) for edit in fix.edits):  # these wait
        pairs = zip(fix.edits, fix.steps, strict=False)
        needed_codes = {
            step.code for edit, step in pairs if not isinstance(edit, _NOT_NEEDED_BY_NEW_PODS)
        }

    def rank(step: Step) -> tuple[bool, bool, bool]:
        is_by_hand = step.target is not None and not step.command
        comes_first = step.code == AddNode.code or is_by_hand
        return not comes_first, step.code != MovePod.code, step.code not in needed_codes

    return fix.with_steps(sorted(fix.steps, key=rank))


def _pod_for_steps(analysis: RolloutAnalysis, edits: Edits) -> Pod:
    """Return the pod of a stuck rollout from which the steps of the edits are derived.

    That is `analysis.pod`, unless only a new pod from the template has the fields that are edited.
    """
    item = analysis.worst_run.rollout.versions[-1]
    live = analysis.worst_run.stuck_pod
    if live is None or _edits_change_pod(edits, analysis.pod):
        return analysis.pod
    new_pod = pod_from_template(
        item.for_pod(live.pod).template, item, item.name, live.pod.labels, ""
    )
    return new_pod if _edits_change_pod(edits, new_pod) else analysis.pod


def _edited_pod_groups(analysis: RolloutAnalysis, edits: Edits) -> dict[str, Pod]:
    """Return one pod of each group of an operator's pods that the edits change, by controller."""
    item = analysis.worst_run.rollout.versions[-1]
    pod_by_controller = dict[str, Pod]()
    for named in item.named_pods:
        pod = pod_from_template(named.template, item, item.name, {}, "")
        if named.selected and _edits_change_pod(edits, pod):
            pod_by_controller.setdefault(named.controller.name, pod)
    return pod_by_controller


def _edits_change_pod(edits: Edits, pod: Pod) -> bool:
    return any(edit.apply_to_pod(pod) != pod for edit in edits if isinstance(edit, PodEdit))


def _is_unchanged_by_edits(item: Workload, edits: Edits) -> bool:
    return bool(apply_to_workload(edits, cast("Any", item)) == item)
