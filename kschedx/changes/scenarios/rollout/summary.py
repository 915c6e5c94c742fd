"""The summary of a simulated rollout: its cause, its harm, and the state in which it ends."""

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.margin import room_rows
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.scenarios.rollout.report import NewPod, RolloutOutcome, RolloutRun
from kschedx.changes.scenarios.summary import ENDLESS, Summary, preemption_rows, undecided_summary
from kschedx.diagnosis.rows.effects import has_table
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.outcomes import Dip, growth
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.daemon_pods import misspelled_selector
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.simulate.effect import Effect, harmed_effects
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout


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

    def summary(self) -> Summary:
        if self.run.is_refused:
            cause = DeadlockCause(self.rollout, self.run, None).summary().cause
            return Summary(cause, outlook="No pod is replaced.", symptom="its template is invalid")
        if self.outcome is RolloutOutcome.NOT_CHECKED:
            summary = not_checked_summary(self.rollout, self.run)
        elif self.run.is_partly_simulated:
            summary = Summary(self.run.reason, symptom="not all of its pods get a node")
        elif self.outcome.finding:
            summary = DeadlockCause(self.rollout, self.run, self.new_pod).summary()
            summary = replace(summary, outlook=" ".join((*self._serving(), *self._rollback())))
        elif self.outcome is RolloutOutcome.HELD:
            summary = self._held()
        else:
            summary = self._completes().with_rows(*self._room())
        summary = replace(summary, dips=(*self._dip(),))
        return summary.with_rows(*self._other_harm(), *self._method_rows(), *self._doubts())

    @property
    def _name(self) -> ObjectName:
        return ObjectName(*self.rollout.owner)

    @cached_property
    def _words(self) -> Naming:
        return Naming(self.rollout.world.initial.cluster, self.rollout.owner.namespace)

    # Outcomes

    def _held(self) -> Summary:
        run = self.run
        if wait := self.rollout.lasting_wait:
            outlook = f"The new pods fit, so it can go on once {wait.until}."
            return Summary(run.reason, outlook=outlook, symptom="it has to wait")
        outlook = (
            f"{format_count(run.old, 'pod')} {inflect(run.old, 'keeps', 'keep')} the old revision."
        )
        return Summary(run.reason, outlook=outlook, symptom="that is on purpose")

    def _completes(self) -> Summary:
        end_state = self.run.end_state
        if typo := why_without_pods(self.rollout):
            return Summary(rows=(Row(Label.WHY, typo),))
        if not _touches_pods(self.rollout):
            return Summary(outlook="No running pod has to be replaced.")
        is_in_table = has_table(self.effects) or 2 * end_state.ready_after < end_state.ready_before
        is_known = self.rollout.owner not in self.rollout.world.starts.doubts
        if end_state.ready_after != end_state.ready_before and is_known and not is_in_table:
            pods = format_count(end_state.ready_after, "Ready pod")
            return Summary(outlook=f"{self._name} goes from {end_state.ready_before} to {pods}.")

        return Summary()

    def _room(self) -> Iterator[Row]:
        """Yield the room that is left after a change that adds pods or requests."""
        rollout = self.rollout
        before = active_pods_of(rollout.owner, rollout.world.initial.store)
        placed = [live for live in rollout.new if live.node]
        grows = len(placed) > len(before) or _requests(placed) - _requests(before)
        if grows and not harmed_effects(self.effects):
            yield from room_rows(rollout.world, placed[-1])

    def _serving(self) -> Iterator[str]:
        """Yield a sentence on the pods of a stuck rollout, unless it has lost some."""
        end_state = self.run.end_state
        old = sum(live.active and live.ready for live in self.rollout.old)
        if not old or self._ends_lower:
            return
        if old == end_state.ready_after:
            yield inflect(old, "The old pod keeps serving.", f"The {old} old pods keep serving.")
        else:
            yield f"{end_state.ready_after} pods keep serving, {old} of them with the old revision."

    def _rollback(self) -> Iterator[str]:
        undo = self.run.undo
        live = self.rollout.stuck_pod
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
        own = (each for each in self.effects if each.owner == self.rollout.owner)
        return next(own, None) or self.rollout.result.reader.effect(self.rollout.owner)

    @property
    def _ends_lower(self) -> bool:
        return self.outcome.stops and self._own_effect.is_short

    def _displaced(self) -> Iterator[Row]:
        """Yield the Pending pods of the workloads that change together with this one."""
        world = self.rollout.world
        displaced = world.store.pods.with_keys(self.run.end_state.displaced)
        if pods := [live for live in displaced if world.store.workload_of(live) in world.subjects]:
            names = name_pods(pods, world, self._words.namespace)
            text = f"{names} {inflect(len(pods), 'stays', 'stay')} Pending"
            # Beside a stuck rollout, the card names the other stuck workloads as risks.
            yield Row(Label.HARM, text, is_detail=self.outcome.finding)

    def _dip(self) -> Iterator[Row]:
        """Yield a passing drop in Ready pods."""
        own = self._own_effect
        if own.lowest.min == own.lowest.max and 0 < own.lowest.min < own.after.min:
            dip = Dip.of(replace(self.run.end_state, lowest_ready=own.lowest.min), self._words)
            yield from [dip.row] if dip and not self.replicas_drop else []

    def _other_harm(self) -> Iterator[Row]:
        rollout = self.rollout
        stuck = self.rollout.stuck_pod
        yield from preemption_rows(self.run.end_state, self._words)
        yield from self._displaced()
        is_pending = self.outcome.stops and stuck is not None and not stuck.node
        has_old_pods = self.run.old > 1 or stuck in rollout.old
        if is_pending and has_old_pods and (risk := rollout.controller.risk_when_stuck()):
            yield Row(Label.HARM, risk)

    def _method_rows(self) -> Iterator[Row]:
        """Yield what the rollout needs, how it replaces pods, and what delays it."""
        step = self.run.strategy_step
        counts = event_counts(self.rollout)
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


def _requests(pods: Iterable[LivePod]) -> Counter[str]:
    total = Counter[str]()
    for live in pods:
        total.update(live.view.requests)
    return total


def not_checked_summary(rollout: SimulatedRollout, run: RolloutRun) -> Summary:
    """Return why the end of a rollout is not known."""
    world = rollout.world
    if plugins := run.not_modelled:
        cause = f"the simulation leaves out {join_few_names(plugins)}"
        result = "completes" if rollout.succeeds else "gets stuck"
        doubt = f"it {result} in the simulation, but the real scheduler may decide otherwise"
        return Summary(cause, (Row(Label.UNSURE, doubt),))
    if not world.settled:
        return ENDLESS
    if world.not_checked:
        return undecided_summary(world, rollout.owner.namespace)
    cause = f"only {len(rollout.pods)} of its {rollout.wanted} pods were simulated"
    return Summary(cause, (Row(Label.UNSURE, "those get a node, but the others may not"),))


def event_counts(rollout: SimulatedRollout) -> Counter[str]:
    """Count the events of the workload's pods, by code. Pending pods are not "deleted"."""
    events = (e for e in rollout.own_events if e.workload == rollout.owner)
    return Counter(e.code for e in events if e.node or e.code != "deleted")


def _touches_pods(rollout: SimulatedRollout) -> bool:
    return not event_counts(rollout).keys().isdisjoint(("ready", "deleted", "updated-in-place"))


def why_without_pods(rollout: SimulatedRollout) -> str:
    """Return the misspelt selector for which a complete rollout gives no pod; else ""."""
    typo = misspelled_selector(rollout.item, rollout.world.cluster)
    return typo if typo and not _touches_pods(rollout) else ""
