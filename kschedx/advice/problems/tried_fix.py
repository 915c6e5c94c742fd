"""TriedFix: the steps, the price and the words of edits that were simulated with a change."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from itertools import takewhile
from typing import Any, Final, cast

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.availability import SetScalerLimits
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
from kschedx.advice.edits.edit import Edits, PodEdit, Step, Wording, apply_to_workload
from kschedx.advice.edits.manual import waiting_step
from kschedx.advice.edits.moves import HoldPods, MovePod
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.fix import Fix
from kschedx.advice.prices import with_price
from kschedx.advice.problems.same_cause import for_all
from kschedx.advice.remedies.drains.node_steps import with_node_steps
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.advice.trials.goal import Goal, Tried
from kschedx.advice.trials.next_drain import repeat_drain
from kschedx.advice.trials.next_rollout import repeat_rollout
from kschedx.advice.wording.fixes import word_candidate, wording_for
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.changes.detection.runs import as_script_run
from kschedx.changes.scenarios.drain.damage import long_grace_period
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.changes.verdicts.same_risk import grouped_risks, shared_clause
from kschedx.diagnosis.rows.effects import effect_workload_name
from kschedx.diagnosis.rows.outcomes import both_or_all
from kschedx.diagnosis.rows.row import Label, Row, result_row
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import strategy_of
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.ownership import is_custom_workload, template_owner
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.template_differences import TemplateDifferences
from kschedx.model.cluster.views import ClusterView
from kschedx.model.repository.plain_values import ABSENT, fields_of, value_in
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.outcome import Outcome

_LONG_SECONDS: Final = 120
"""A fix states a longer duration of a drain only if it can say where the time comes from."""
_MAX_HARM_ROWS: Final = 2
_IN_OUTCOME: Final = (RiskCode.LOSS, RiskCode.OUTAGE, RiskCode.PREEMPTION, RiskCode.DATA_LOSS)
"""The risks that the rows of a stuck rollout or drain have anyway."""
_RESULTS: Final = {
    RiskCode.STUCK: "{name} gets its pods",
    RiskCode.LOSS: "{name} ends with {after}",
    RiskCode.OUTAGE: "{name} keeps {lowest}",
    RiskCode.REMOVED: "{name} keeps its pods",
    RiskCode.NO_RESTART: "{name} could replace its pods",
    RiskCode.PREEMPTION: "no pod of {name} is preempted",
    RiskCode.UNDONE: "nothing takes the replicas of {name} back",
    RiskCode.NO_ROLLOUT: "its next rollout completes",
}
_GIVING_NO_ROOM: Final = (
    AddDrainOptions,
    BeforeDrain,
    BudgetEdit,
    OneNodeAtATime,
    OrderNodes,
    SetOperatorField,
)
"""The edits for a drain that no new pod needs in order to start."""
_MAKE_CHANGE: Final = waiting_step("make the change", "until you have made the change")


class TriedFix(Record, dict=True):
    """One trial that has reached its goal."""

    tried: Tried

    def priced(self, candidate: Candidate) -> Candidate:
        """Return its candidate with the steps, and with the facts that the rules read."""
        tried = self.tried
        goal = self.tried.goal
        candidate = replace(
            candidate,
            steps=self._steps_before_drain() if goal.drain else self._steps(),
            gets_change_refused=tried.defeats_change,
            parts=tuple(part._as_part() for part in self._parts),
        )
        if not goal.drain and as_script_run(goal.run):
            candidate = replace(candidate, risks_in_trial=tuple(risk.key for risk in tried.risks))
        if not goal.drain and (self._is_in_manifest or _is_undone_by_change(candidate, goal)):
            candidate = candidate.for_manifests()
        if goal.drain or goal.rollout:
            return with_price(candidate, self._words)
        priced = with_price(replace(candidate, outcome=None), self._words)
        dips = priced.dips
        if tried.owner in goal.run.world.subjects:  # its rollout may go lower than the strategy
            lowest = tried.run.result.reader.effect(tried.owner).lowest.min
            dips = tuple(replace(dip, lowest=min(dip.lowest, lowest)) for dip in dips)
        left = sum(risk.code is goal.risk.code for risk in tried.risks)
        return replace(priced, outcome=candidate.outcome, dips=dips, still_at_risk=left)

    @cached_property
    def _parts(self) -> list[TriedFix]:
        """The same trial for each other workload that it edits."""
        edited = self.tried.goal.edits_of_others(self.tried.trial)
        return [
            TriedFix(other) for other in self.tried.same_cause_results if other.goal.owner in edited
        ]

    def _as_part(self) -> Candidate:
        return self.priced(Candidate(self._edits).with_outcome(self.tried.outcome))

    def repeat(self) -> Repetition | None:
        """Simulate the next drain or rollout, if the risk is that one gets stuck or does harm."""
        tried = self.tried
        goal = self.tried.goal
        edits = self._edits
        if tried.drain and goal.blockers:
            blocked = *goal.blockers.pods.values(), *goal.blockers.stuck.blocked
            store = goal.blockers.stuck.world.store
            owners = {store.workload_of(each.pod) for each in blocked if each.budgets}
            return repeat_drain(tried, set(filter(None, owners)))
        if tried.drain and goal.risk.code is RiskCode.OUTAGE:
            return repeat_drain(tried, [goal.owner])
        if not (
            goal.rollout or goal.risk.code is RiskCode.NO_ROLLOUT or HoldPods in map(type, edits)
        ):
            return None
        plane = goal.run.scenario.control_plane
        before = goal.run.world.initial
        found = repeat_rollout(edits, goal.owner, plane, before, lambda: tried.run.result)
        if found is None and tried.next_rollout:
            return Repetition(Occasion.ROLLOUT, lasts=False, stop=tried.next_rollout)
        return found

    def worded(self, candidate: Candidate) -> Fix:
        """Return it with its action and its result, for all workloads that it edits."""
        pairs = zip(self._parts, candidate.parts, strict=True)
        parts = [part._worded_part(own) for part, own in pairs]
        return for_all(self._worded_for_one(candidate), parts, self.tried)

    def _worded_part(self, candidate: Candidate) -> Fix:
        if self.tried.goal.rollout is not None:
            return word_candidate(candidate, self._words)
        fix = word_candidate(replace(candidate, outcome=None, nodes=()), self._words)
        return replace(fix, steps=(*fix.steps, *_wait_for_rollout(fix, self.tried)))

    def _worded_for_one(self, candidate: Candidate) -> Fix:
        tried = self.tried
        goal = self.tried.goal
        if goal.blockers is not None:
            fix = _in_working_order(word_candidate(_with_duration(candidate, tried), self._words))
            fix = with_node_steps(fix, goal.blockers.stuck)
            return fix.with_rows(*_added_harm(tried, _IN_OUTCOME))
        if goal.rollout is not None:
            candidate = candidate.with_rows(*_added_harm(tried, _IN_OUTCOME, candidate.repetition))
            if len(self._sets) > 1:
                item = goal.rollout.worst.item
                is_all = len(self._sets) == len(item.members)
                names = f"{item.kind} {item.name}" if is_all else join_names(sorted(self._sets))
                candidate = candidate.with_rows(Row(Label.NOTE, f"do this for all pods of {names}"))
            if not candidate.lasts:  # otherwise, the whole next rollout is known to complete
                candidate = tried.with_next_rollout(candidate)
            return word_candidate(candidate, self._words)
        candidate = candidate.with_rows(*_result(tried), *_added_harm(tried))
        fix = word_candidate(replace(candidate, outcome=None, nodes=()), self._words)
        made = *fix.steps, *_wait_for_rollout(fix, tried)
        return replace(fix, outcome=candidate.outcome, nodes=candidate.nodes, steps=made)

    @property
    def _edits(self) -> Edits:
        return self.tried.trial.edits

    @property
    def _item(self) -> Workload | None:
        goal = self.tried.goal
        return goal.rollout.worst.item if goal.rollout else goal.item(self.tried.owner)

    @cached_property
    def _sets(self) -> Mapping[str, Pod]:
        """A pod of each set of an operator's pods that the edits change."""
        stuck = self.tried.goal.rollout
        return _changed_sets(stuck, self._edits) if stuck else {}

    @cached_property
    def _pod(self) -> Pod:
        goal = self.tried.goal
        if goal.blockers is not None:
            return goal.blockers.stuck.blocked[0].pod.pod
        if (stuck := goal.rollout) is None:
            return goal.pod(self.tried.owner)
        return next(iter(self._sets.values()), None) or _pod_for(stuck, self._edits)

    @property
    def _corrects(self) -> bool:
        """Whether the edits correct what the change writes."""
        goal = self.tried.goal
        if goal.rollout and goal.rollout.changes_workload and goal.without_edits.refusals:
            return isinstance(self._edits[0], PodEdit)
        if self.tried.trial.model is not None or isinstance(self._edits[0], LowerRequest):
            return True
        # If the stored template has nothing to edit, the edits are of what the change adds.
        stored = goal.stored(self.tried.owner)
        edits_template = any(isinstance(edit, PodEdit) for edit in self._edits)
        return edits_template and stored is not None and _is_unchanged(stored, self._edits)

    @cached_property
    def _is_in_manifest(self) -> bool:
        goal = self.tried.goal
        if self._item is None or self.tried.owner not in goal.run.world.subjects:
            return False
        corrects = self._corrects or _edits_new_rule(self._edits, self._pod, goal.cluster)
        return _is_only_in_change(self._edits, self._item, goal.cluster, corrects=corrects)

    @cached_property
    def _cluster(self) -> ClusterView:
        """The cluster for the steps, with the objects of the change that they edit."""
        goal = self.tried.goal
        item = self._item
        cluster = goal.cluster
        if cron_job := goal.cron_job(self.tried.owner):
            cluster = cluster.with_objects([cron_job])
        elif item and self._is_in_manifest:
            cluster = cluster.with_objects([item])
            owner = template_owner(self._pod, cluster.snapshot)
            if owner is not None and owner.kind != item.kind:  # its operator passes the template on
                template = replace(owner.template, spec=self._pod.spec)
                cluster = cluster.with_objects([owner.with_template(template)])
        is_later = any(map(goal.must_follow, self._edits))
        return cluster.with_objects(goal.written_limits) if is_later else cluster

    @cached_property
    def _words(self) -> Wording:
        tried = self.tried
        goal = self.tried.goal
        if goal.drain is not None:
            return wording_for(self._pod, goal.cluster, "", baseline=_drain_baseline(tried))
        if (stuck := goal.rollout) is None:
            is_written = tried.owner in goal.run.world.subjects
            return wording_for(self._pod, self._cluster, "", new=is_written)
        return wording_for(
            self._pod,
            self._cluster,
            new=True,
            baseline=goal.without_edits.outcome,
            several_sets=len(self._sets) > 1,
            planned=self._corrects and bool(stuck.worst.item.named_pods) and stuck.changes_workload,
        )

    def _steps(self) -> tuple[Step, ...]:
        """Return the steps before the change, and then those that must follow it."""
        later = list(filter(self.tried.goal.must_follow, self._edits))
        made = steps_for_edits(
            [edit for edit in self._edits if edit not in later], self._pod, self._cluster
        )
        model = self.tried.trial.model
        if model and model.steps and model.edits == self._edits and not self._is_in_manifest:
            made = model.steps  # they have what to check first
        if any(isinstance(edit, ProvideKeys) and edit.command for edit in self._edits):
            made = (FILL_IN_VALUES, *made)
        later_steps = steps_for_edits(later, self._pod, self._cluster)
        if all(_is_in_applied_manifest(step, self.tried.goal) for step in later_steps):
            return *made, *(replace(step, command="") for step in later_steps)
        return *made, _MAKE_CHANGE, *later_steps

    def _steps_before_drain(self) -> tuple[Step, ...]:
        tried = self.tried
        cluster = self.tried.goal.cluster
        assert tried.drain is not None
        made = tried.trial.steps or steps_for_edits(self._edits, self._pod, cluster)
        return tuple(
            # The budget still makes the drain wait for the pods that do get Ready.
            replace(edit, waits=False).linked_step(self._pod, cluster)
            if isinstance(edit, BeforeDrain) and edit.owner in tried.drain.unfinished
            else step
            for edit, step in zip(self._edits, made, strict=False)
        )


def _with_duration(candidate: Candidate, tried: Tried) -> Candidate:
    """Give the outcome of a drain its duration only if it is known where that comes from."""
    drain = tried.drain
    outcome = tried.outcome
    run = tried.drain_run
    assert tried.goal.blockers is not None
    assert drain is not None
    without_time = replace(outcome, drain=replace(run.end_state, seconds=None))
    if drain.maintenance.timing != tried.goal.blockers.stuck.maintenance.timing:
        assumed = "pods stop well within their grace periods", *outcome.assumptions
        outcome = replace(without_time, assumptions=assumed)
    elif run.seconds > _LONG_SECONDS:
        slow = list(long_grace_period(drain, run, run.seconds // 2))
        candidate = candidate.with_rows(*slow)
        outcome = outcome if slow else without_time
    return replace(candidate, outcome=outcome)


def _drain_baseline(tried: Tried) -> Outcome:
    """Return the drain without the fix. Data that the user's own flag gives up is lost anyway."""
    assert tried.goal.blockers is not None
    baseline = tried.goal.without_edits.outcome
    plan = tried.goal.blockers.stuck.maintenance
    is_typed = plan.replacement is None  # an upgrade only implies its flags
    if baseline.drain and is_typed and plan.options.delete_emptydir_data:
        lost = tried.drain_run.end_state.lost_data
        return replace(baseline, drain=replace(baseline.drain, lost_data=lost))
    return baseline


def _wait_for_rollout(fix: Fix, tried: Tried) -> Iterator[Step]:
    """Yield the command that waits for the rollout which must end before the change begins."""
    item = tried.goal.item(tried.owner)
    if tried.preparation is None or any(isinstance(edit, BeforeDrain) for edit in fix.edits):
        return
    if (
        item
        and item.replaces_pods
        and all(step.command and not step.owner for step in fix.steps)
        and not is_custom_workload(item.kind)
    ):
        command = kubectl(
            "rollout", "status", f"{item.kind.lower()}/{item.name}", "-n", item.namespace
        )
        yield Step("wait", "wait for the rollout", command=command)


def _is_undone_by_change(fix: Candidate, goal: Goal) -> bool:
    """Return whether the change writes a field that the fix would patch before it."""
    if not (script := as_script_run(goal.run)):
        return False
    writes = [write for end in script.ends for write in end.request.sent]
    return any(
        _writes_field(write, step.patch)
        for step in takewhile(lambda step: step is not _MAKE_CHANGE, fix.steps)
        for write in writes
        if step.target
        and write.name.parts == (step.target.kind, step.target.namespace, step.target.name)
    )


def _is_in_applied_manifest(step: Step, goal: Goal) -> bool:
    """Return whether the script applies a manifest of the step's object, to be edited."""
    target = step.target
    if target is None or goal.script is None:
        return False
    name = ObjectName(target.kind, target.namespace, target.name)
    writes = (write for end in goal.script.ends for write in end.request.sent)
    return any(write.name == name and write.named and write.named.manifest for write in writes)


def _writes_field(write: Write, patch: Sequence[Operation]) -> bool:
    manifest = write.named and write.named.manifest
    return any(
        value_in(manifest, field) is not ABSENT
        or value_in(write.before, field) != value_in(write.after, field)
        for field in fields_of(patch, write.after)
    )


def _edits_new_rule(edits: Edits, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the edits concern a rule of a new pod that the stored template lacks."""
    differences = TemplateDifferences.of(pod, cluster.snapshot)
    edited = (edit.apply_to_pod(pod) for edit in edits if isinstance(edit, PodEdit))
    return any(differences.touched_by(pod, each) for each in edited)


def _is_only_in_change(
    edits: Edits, item: Workload, cluster: ClusterView, *, corrects: bool
) -> bool:
    """Return whether the edits correct a spec that the cluster lacks, so nothing can patch it."""
    if _is_unchanged(item, edits):
        return False
    stored = cluster.snapshot.get(type(item), key_of(item))
    if stored is None:
        return type(item) in BY_TYPE
    if edits[0].changes_strategy:
        return strategy_of(stored) != strategy_of(item)
    return corrects and stored.templates != item.templates


def _in_working_order(fix: Fix) -> Fix:
    """Put first what a person changes, then moves, and then all else that new pods need.

    A command that waits for those pods would otherwise wait forever.
    """

    def rank(step: Step) -> tuple[bool, bool, bool]:
        can_wait = step.code != AddNode.code and bool(step.command or not step.target)
        is_needed = step.code in needed
        return can_wait, step.code != MovePod.code, not is_needed

    waits = any(isinstance(edit, BeforeDrain | AddInstance) for edit in fix.edits)
    pairs = zip(fix.edits, fix.steps, strict=False)
    needed = {step.code for edit, step in pairs if waits and not isinstance(edit, _GIVING_NO_ROOM)}
    return replace(fix, steps=tuple(sorted(fix.steps, key=rank)))


def _result(tried: Tried) -> Iterator[Row]:
    goal = tried.goal
    effect = tried.run.result.reader.effect(tried.goal.owner)
    after, lowest = (format_count(each.min, "Ready pod") for each in (effect.after, effect.lowest))
    lets_scale = isinstance(tried.trial.edits[0], SetScalerLimits)  # the pods still go
    result = _RESULTS[RiskCode.UNDONE if lets_scale else goal.risk.code]
    if goal.cron_job(goal.owner):
        result = "the next Job of {name} starts"
    text = result.format(
        name=goal.risk.workload if goal.cron_job(goal.owner) else effect_workload_name(effect),
        after=after,
        lowest=lowest,
    )
    others = {
        risk.key
        for risk in goal.known
        if risk.code is goal.risk.code and risk.workload != goal.risk.workload and risk.workload
    }
    if helped := len(others - {risk.key for risk in tried.risks}):
        text += (
            f", and {format_count(helped, 'more workload')} {inflect(helped, 'is', 'are')} helped"
        )
        if goal.risk.code is RiskCode.NO_RESTART and helped == len(others):
            text = f"{both_or_all(helped + 1)} workloads could get new pods"
    yield result_row(text)
    if placed := tried.outcome.others_placed:
        yield Row(Label.RESULT, f"also schedules {join_few_names(placed)}", is_replayed=True)
    if left := len(others) - helped:
        yield Row(
            Label.NOTE,
            f"{format_count(left, 'other workload')} still "
            f"{inflect(left, 'has', 'have')} that risk",
        )


def _added_harm(
    tried: Tried, said: Sequence[RiskCode] = (), repeated: Repetition | None = None
) -> Iterator[Row]:
    """Yield the risks that the change has only with the fix."""
    known = {risk.key for risk in (*tried.goal.known, *tried.goal.without_edits.risks)}
    added = [risk for risk in tried.risks if risk.key not in known and risk.code not in said]
    if repeated and repeated.stop:  # the Lasts row says it
        own = RiskCode.NO_ROLLOUT, tried.outcome.workload
        added = [risk for risk in added if (risk.code, risk.workload) != own]
    for risk in [each for each in added if _is_rest_of_loss(each, tried.goal)]:
        added.remove(risk)
        if risk.workload == tried.goal.risk.workload:
            yield Row(Label.NOTE, f"it is still {risk.note}")
    clauses = [f"the rollout of {owner} would get stuck" for owner in tried.unfinished]
    clauses += dict.fromkeys(map(shared_clause, grouped_risks(added)))
    if rest := clauses[_MAX_HARM_ROWS:]:
        clauses[_MAX_HARM_ROWS - 1] += f", and it adds {format_count(len(rest), 'more risk')}"
    for place, clause in enumerate(clauses):
        yield Row(Label.HARM, clause, is_detail=place >= _MAX_HARM_ROWS, is_replayed=True)


def _is_rest_of_loss(risk: Risk, goal: Goal) -> bool:
    """Return whether an outage is no deeper than the loss that the fix has turned into it."""
    if risk.code is not RiskCode.OUTAGE or risk.effect is None:
        return False
    losses = (each.effect for each in goal.known if each.key == (RiskCode.LOSS, risk.workload))
    return any(each and each.lowest.min <= risk.effect.lowest.min for each in losses)


def _pod_for(stuck: StuckRollout, edits: Edits) -> Pod:
    """Return its pod, or one of the stuck pod's template if only that has the edited field."""
    item = stuck.worst.rollout.steps[-1]
    live = stuck.worst.stuck_pod
    if live is None or _changes(edits, stuck.pod):
        return stuck.pod
    new_pod = pod_from_template(
        item.for_pod(live.pod).template, item, item.name, live.pod.labels, ""
    )
    return new_pod if _changes(edits, new_pod) else stuck.pod


def _changed_sets(stuck: StuckRollout, edits: Edits) -> dict[str, Pod]:
    """Return a pod of each of an operator's sets that the edits change, by its controller."""
    item = stuck.worst.rollout.steps[-1]
    sets = dict[str, Pod]()
    for named in item.named_pods:
        pod = pod_from_template(named.template, item, item.name, {}, "")
        if named.selected and _changes(edits, pod):
            sets.setdefault(named.controller.name, pod)
    return sets


def _changes(edits: Edits, pod: Pod) -> bool:
    return any(edit.apply_to_pod(pod) != pod for edit in edits if isinstance(edit, PodEdit))


def _is_unchanged(item: Workload, edits: Edits) -> bool:
    return bool(apply_to_workload(edits, cast("Any", item)) == item)
