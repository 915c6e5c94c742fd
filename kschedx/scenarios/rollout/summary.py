"""The summary of a simulated rollout: its cause, its harm, and the state in which it ends."""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import islice

from kschedx.api.pod import Pod
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import agree, few_names, format_count
from kschedx.cluster.clock import format_age, format_duration
from kschedx.cluster.daemon_pods import misspelled_selector
from kschedx.fixes.edits.edit import Wording
from kschedx.fixes.outcome_rows import growth
from kschedx.fixes.prices import Dip
from kschedx.rows.effects import has_table, outage_clause
from kschedx.rows.row import Label, Row
from kschedx.scenarios.margin import duration_sentence, room_rows
from kschedx.scenarios.pods import name_pods
from kschedx.scenarios.rollout.deadlock import DeadlockCause
from kschedx.scenarios.rollout.report import NewPod, RolloutOutcome, RolloutRun
from kschedx.scenarios.summary import (
    ENDLESS,
    Summary,
    bystander_harm,
    preemption_harm,
    preemption_rows,
    undecided,
    webhook_rows,
)
from kschedx.simulate.change import waits_for_deletion
from kschedx.simulate.effect import Effect, harmed_in
from kschedx.simulate.rollout import SimulatedRollout
from kschedx.snapshot.admission.admit import Admission


class RolloutSummarizer(Record, dict=True):
    """Summarizes the worst of a rollout's simulations."""

    rollout: SimulatedRollout
    run: RolloutRun
    outcome: RolloutOutcome
    """The verdict over all orders of events."""
    effects: tuple[Effect, ...]
    new_pod: NewPod | None = None
    replicas_drop: bool = False
    """Whether the apply lowers the replicas until an autoscaler raises them."""
    has_long_grace: bool = False
    """Whether the duration rests on a long grace period, which is only an upper limit."""

    def summary(self, harm_of_change: Sequence[Row] = ()) -> Summary:
        """Return the summary. `harm_of_change` is what the apply does besides the rollout."""
        if self.run.is_refused:
            refused = DeadlockCause(self.rollout, self.run, None).summary()
            return Summary(
                refused.cause, outlook="No pod is replaced.", symptom="its template is invalid"
            )
        if self.outcome is RolloutOutcome.NOT_CHECKED:
            summary = self._not_checked()
        elif self.outcome.finding:
            summary = DeadlockCause(self.rollout, self.run, self.new_pod).summary()
            summary = replace(summary, outlook=" ".join((*self._serving(), *self._rollback())))
        elif self.outcome is RolloutOutcome.HELD:
            summary = self._held()
        else:
            summary = self._with_margin(self._completes())
        summary = summary.with_harm(*self._unexpected_harm(), *harm_of_change)
        if self.outcome is not RolloutOutcome.COMPLETES:
            is_sure = self.outcome in (RolloutOutcome.DEADLOCK, RolloutOutcome.HELD)
            summary = replace(summary, outage=outage_clause(self.effects, is_sure=is_sure))
        elif self._needs_deletions:
            cause = "only if somebody deletes the old pods one by one (strategy OnDelete)"
            summary = replace(summary, cause=", and ".join(filter(None, (cause, summary.cause))))
        return summary.with_rows(*self._other_harm(), *self._method_rows(), *self._doubts())

    @cached_property
    def _words(self) -> Wording:
        return Wording(Pod(), self.rollout.world.initial.cluster, self.rollout.owner.namespace)

    @cached_property
    def _counts(self) -> Counter[str]:
        """The number of events of the workload's pods, by code. Pending pods are not "deleted"."""
        events = (e for e in self.rollout.own_events if e.workload == self.rollout.owner)
        return Counter(e.code for e in events if e.node or e.code != "deleted")

    @property
    def _needs_deletions(self) -> bool:
        before = self.rollout.world.initial.store.workloads.get(self.rollout.owner)
        return waits_for_deletion(self.rollout.item, before) and bool(self._counts["deleted"])

    # Outcomes

    def _not_checked(self) -> Summary:
        rollout, world = self.rollout, self.rollout.world
        if plugins := self.run.not_modelled:
            cause = f"the simulation leaves out {few_names(plugins)}"
            result = "completes" if rollout.succeeds else "gets stuck"
            doubt = f"it {result} in the simulation, but the real scheduler may decide otherwise"
            return Summary(cause, (Row(Label.UNSURE, doubt),))
        if not world.settled:
            return ENDLESS
        if world.not_checked:
            return undecided(world, rollout.owner.namespace)
        cause = f"only {len(rollout.pods)} of its {rollout.wanted} pods were simulated"
        return Summary(cause, (Row(Label.UNSURE, "those get a node, but the others may not"),))

    def _held(self) -> Summary:
        run = self.run
        if wait := self.rollout.lasting_wait:
            outlook = f"The new pods fit, so it can go on once {wait.until}."
            return Summary(run.reason, outlook=outlook, symptom="it has to wait")
        outlook = (
            f"{format_count(run.old, 'pod')} {agree(run.old, 'keeps', 'keep')} the old revision."
        )
        return Summary(run.reason, outlook=outlook, symptom="that is on purpose")

    def _completes(self) -> Summary:
        end_state, counts = self.run.end_state, self._counts
        started, stopped = counts["ready"], counts["deleted"]
        if not (started or stopped or counts["updated-in-place"]):
            if typo := misspelled_selector(self.rollout.item, self.rollout.world.cluster):
                return Summary(f"{end_state.workload.name} gets no pod", (Row(Label.WHY, typo),))
            return Summary(outlook="No running pod has to be replaced.")
        if end_state.ready_after != end_state.ready_before:
            pods = format_count(end_state.ready_after, "Ready pod")
            return Summary(outlook=f"It goes from {end_state.ready_before} to {pods}.")
        if self._own_effect.lowest.min >= end_state.ready_before > 0:
            pods = format_count(end_state.ready_before, "Ready pod")
            return Summary(outlook=f"It keeps {pods} throughout.")
        return Summary()

    def _with_margin(self, summary: Summary) -> Summary:
        """Add the room that is left and a long duration, unless other workloads pay for it."""
        rollout = self.rollout
        if harmed_in(self.effects) or not any(self._counts.values()):
            return summary
        newest = [live for live in rollout.new if live.node][-1:]
        rows = (row for live in newest for row in room_rows(rollout.world, live))
        is_said = rollout.missed_deadline is not None or self.has_long_grace
        duration = "" if is_said else duration_sentence(self.run.seconds)
        outlook = " ".join(filter(None, (summary.outlook, duration)))
        return replace(summary, outlook=outlook).with_rows(*rows)

    def _serving(self) -> Iterator[str]:
        """Yield a sentence on the pods of a stuck rollout, unless it has lost some."""
        end_state, old = (
            self.run.end_state,
            sum(live.active and live.ready for live in self.rollout.old),
        )
        if not old or self._ends_lower:
            return
        if old == end_state.ready_after:
            yield agree(old, "The old pod keeps serving.", f"The {old} old pods keep serving.")
        else:
            yield f"{end_state.ready_after} pods keep serving, {old} of them with the old revision."

    def _rollback(self) -> Iterator[str]:
        undo, live = self.run.undo, self.rollout.stuck_pod
        if undo is None:
            return
        rollback = f"A rollback{undo.target and f' to {undo.target}'}"
        has_room = not any(wait.competitors for wait in self.run.waits)
        if undo.abort:
            yield undo.abort
        elif undo.helps and undo.target:  # before it is under way, there is nothing to roll back
            yield f"{rollback} would work."
        elif undo.needs_deletion and live and has_room and self.rollout.item.has_ordinals:
            yield f"{rollback} alone would not help: you must also delete {live.pod.name}."
        elif not undo.helps:
            yield f"{rollback} would not help."

    # Rows

    @cached_property
    def _own_effect(self) -> Effect:
        return next(each for each in self.effects if each.owner == self.rollout.owner)

    @property
    def _ends_lower(self) -> bool:
        return self.outcome.stops and self._own_effect.is_short

    def _unexpected_harm(self) -> Iterator[Row]:
        """Yield the harm that belongs in the verdict, the worst first."""
        end_state, name, effects = self.run.end_state, self.rollout.owner.name, self.effects
        own, is_in_table = self._own_effect, has_table(effects)
        if self._ends_lower:
            text = f"{name} ends with {own.after.min} of {own.before} pods Ready"
            is_sure = self.outcome is RolloutOutcome.DEADLOCK and own.after.min == own.after.max
            is_said = is_in_table or (is_sure and not own.after.min)  # 0 is in the verdict
            yield Row(Label.HARM, text if is_sure else f"at worst, {text}", is_detail=is_said)
        down = [self._dip.row] if self._dip and not self._dip.lowest else []
        down = [replace(row, is_detail=is_in_table) for row in down]
        others = (
            *bystander_harm(effects, others=True),
            *preemption_harm(effects, end_state, self._words),
        )
        yield from (*others, *down) if harmed_in(effects) else (*down, *others)
        store = self.rollout.world.store
        changed = {each.owner for each in effects if each.is_subject}
        displaced = store.pods.with_keys(end_state.displaced)
        if pods := [live for live in displaced if store.workload_of(live) in changed]:
            names = name_pods(pods, self.rollout.world, self._words.namespace)
            yield Row(Label.HARM, f"{names} {agree(len(pods), 'stays', 'stay')} Pending")
        if self.rollout.controller.warning:
            yield Row(Label.HARM, self.rollout.controller.warning)
        if self.rollout.complete and (missed := self.rollout.missed_deadline) is not None:
            takes = f"{name} may take about {format_age(int(self.run.seconds))}"
            late = f"miss its progress deadline of {format_duration(missed.deadline_seconds)}"
            yield Row(Label.HARM, f"{takes} and {late}, which fails kubectl rollout status")

    @cached_property
    def _dip(self) -> Dip | None:
        """The temporary drop in Ready pods; None if it is no deeper than the lasting one."""
        own = self._own_effect
        if self._ends_lower and own.lowest.min >= own.after.min:
            return None
        return Dip.of(replace(self.run.end_state, lowest_ready=own.lowest.min), self._words)

    def _other_harm(self) -> Iterator[Row]:
        rollout, stuck = self.rollout, self.rollout.stuck_pod
        yield from preemption_rows(self.effects, self.run.end_state, self._words)
        yield from webhook_rows(rollout.world)
        is_said = self.replicas_drop or has_table(self.effects)  # the drop of replicas is deeper
        if self._dip and self._dip.lowest and not is_said:
            yield self._dip.row
        is_pending = self.outcome.stops and stuck is not None and not stuck.node
        has_old_pods = self.run.old > 1 or stuck in rollout.old
        if is_pending and has_old_pods and (risk := rollout.controller.risk_when_stuck()):
            yield Row(Label.HARM, risk)

    def _method_rows(self) -> Iterator[Row]:
        """Yield what the rollout needs, how it replaces pods, and what delays it."""
        step, counts = self.run.strategy_step, self._counts
        if added := growth(self.run.end_state):
            text = f"{added}, and until then a pod is Pending"
            yield Row(Label.AUTOSCALER, text, is_replayed=True)
        if step is not None and step.name and step.peak_pods > self.run.wanted:
            peak = f"room for {step.peak_pods} pods at its peak, instead of {self.run.wanted}"
            yield Row(Label.STRATEGY, f"needs {peak}", is_detail=not self.outcome.finding)
        if self.outcome is not RolloutOutcome.COMPLETES:
            return
        if method := self.rollout.controller.method():
            yield Row(Label.STRATEGY, method)
        if in_place := counts["updated-in-place"]:
            pods = format_count(in_place, "pod")
            yield Row(Label.STRATEGY, f"updates {pods} in place, which needs no room")
            yield Row(Label.UNSURE, "only images, labels and annotations can change in place")
        refusals = [e.facts["refusal"] for e in self.rollout.own_events if e.code == "quota"]
        if refusals and (counts["quota"] or counts["backoff"]):
            quota = f"ResourceQuota {refusals[0].name} runs out of {refusals[0].resource} at times"
            yield Row(Label.QUOTA, f"{quota}, which delays new pods")
        elif counts["volume-in-use"]:
            yield Row(Label.WHY, "a new pod waits until its volume is detached from another node")

    def _doubts(self) -> Iterator[Row]:
        rollout = self.rollout
        if self.outcome is RolloutOutcome.AT_RISK and not (self.new_pod or rollout.doubted_pods):
            other = (
                "if the autoscaler is slow" if self.replicas_drop else "in another order of events"
            )
            yield Row(Label.UNSURE, f"depends on timing: {other}, it is not stuck")
        if self.outcome is RolloutOutcome.HELD:
            plane = rollout.rollout.control_plane
            admission = Admission(rollout.world.snapshot, plane.server)
            for refusal in islice(plane.refusals.of(rollout.item, admission), 1):
                yield Row(Label.THEN, f"its new pods may be refused: {refusal.message}")
