"""Puts the result of a simulated rollout into words for the user.

The result is a `Summary`. Its symptom and cause say what gets stuck and why. Its rows are labelled
lines with further facts, such as "Harm: ..." or "Strategy: ...". Its outlook describes the state in
which the rollout ends, such as "The 3 old pods keep serving."

An outcome `is_problem` if the rollout gets stuck or may do so. `may_not_finish` also covers a
rollout that could not be checked. The world's `target_workloads` are the workloads that the change
alters on purpose.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from functools import cached_property

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.margin import remaining_room_rows
from kschedx.changes.scenarios.pods import name_pods
from kschedx.changes.scenarios.rollout.deadlock import DeadlockCause
from kschedx.changes.scenarios.rollout.report import NewPod, RolloutRun
from kschedx.changes.scenarios.summary import (
    ENDLESS_SUMMARY,
    Summary,
    preemption_rows,
    undecided_summary,
)
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.pod import PodTemplate
from kschedx.model.cluster.nodes.daemon_pods import describe_misspelled_selector
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.replay.simulate.effect import Effect, harmed_effects
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.rows.dips import dip_in, dip_rows
from kschedx.rows.effects import has_table
from kschedx.rows.naming import Naming
from kschedx.rows.outcomes import describe_added_nodes
from kschedx.rows.row import Label, Row


class RolloutSummarizer(Record, dict=True):
    """Summarizes a rollout that was simulated in several orders of events, from the worst run."""

    rollout: SimulatedRollout
    """The worst run."""
    run: RolloutRun
    """The report that was made from `rollout`."""
    outcome: ChangeOutcome
    """The outcome over all orders of events, which can differ from `run.outcome`."""
    effects: tuple[Effect, ...]
    """What the whole change does to the Ready pods of each workload."""
    new_pod: NewPod | None = None
    """The hypothetical extra pod that would block the rollout; None if there is none."""
    replicas_drop: bool = False
    """Whether applying the change lowers the replicas, until an autoscaler raises them again."""

    def summary(self) -> Summary:
        """Return the explanation of the outcome, followed by rows on harm, strategy and doubts."""
        if self.run.is_refused:
            symptom = "the API server finds it invalid"
            return Summary(self.run.reason, outlook="No pod is replaced.", symptom=symptom)
        if self.outcome is ChangeOutcome.NOT_CHECKED:
            summary = not_checked_summary(self.rollout, self.run)
        elif self.run.is_partly_simulated:
            summary = Summary(self.run.reason, symptom="not all of its pods get a node")
        elif self.outcome.is_problem:
            summary = DeadlockCause(self.rollout, self.run, self.new_pod).summary()
            if self.new_pod:  # the other sentences would read as if the deadlock were certain
                outlook = "As the cluster is now, the rollout does not get stuck."
                summary = replace(summary, outlook=outlook)
            else:
                serving = " ".join(self._describe_serving_pods())
                outlook = " ".join(self._describe_rollback())
                summary = replace(summary, serving_pods_text=serving, outlook=outlook)
        elif self.outcome is ChangeOutcome.HELD:
            summary = self._explain_hold()
        else:
            summary = self._describe_completion().with_rows(*self._room_rows())
            summary = summary.with_rows(*skipped_node_rows(self.rollout, Label.NODES))
        summary = replace(summary, dip_rows=tuple(self._dip_rows()))
        return summary.with_rows(*self._harm_rows(), *self._method_rows(), *self._doubt_rows())

    @property
    def _name(self) -> ObjectName:
        return ObjectName(*self.rollout.owner)

    @cached_property
    def _naming(self) -> Naming:
        """The context for naming objects, in which the workload's namespace is implied."""
        return Naming(self.rollout.world.initial.cluster, self.rollout.owner.namespace)

    # The parts for each outcome

    def _explain_hold(self) -> Summary:
        """Explain a rollout that waits for something outside, or that a setting holds."""
        run = self.run
        if wait := self.rollout.endless_outside_wait:
            outlook = f"The new pods fit, so it can go on once {wait.end_condition_text}."
            return Summary(run.reason, outlook=outlook, symptom="it has to wait")
        return Summary(run.reason, outlook=self._describe_kept_pods())

    def _describe_kept_pods(self) -> str:
        """Return a sentence on the pods that a held rollout leaves as they are."""
        rollout = self.rollout
        old_pods = sorted(rollout.old_pods, key=lambda live: (live.ordinal or 0, live.key))
        count = self.run.old
        subject = format_count(count, "pod")
        if rollout.item.has_ordinals and old_pods:
            count = len(old_pods)
            names = join_few_names([live.pod.name for live in old_pods])
            subject = f"{inflect(count, 'Pod', 'Pods')} {names}"
        version = "the old revision"
        if image := _replaced_image(old_pods, rollout.item.template):
            version += f", with image {image}"
        return f"{subject} {inflect(count, 'keeps', 'keep')} {version}."

    def _describe_completion(self) -> Summary:
        """Return what is worth saying about a rollout that completes, which may be nothing."""
        end_state = self.run.end_state
        if typo := why_without_pods(self.rollout):
            return Summary(rows=(Row(Label.WHY, typo),))
        if not _touches_pods(self.rollout):
            return Summary(outlook="No running pod has to be replaced.")

        before = end_state.own_effect.before
        after = end_state.own_effect.after.min
        # The numbers are already in the answer if it has a table of Ready pods, or reports the loss
        # of more than half of the pods.
        is_reported_elsewhere = has_table(self.effects) or 2 * after < before
        may_not_start = self.rollout.owner in self.rollout.world.starts.doubts
        if after == before or may_not_start or is_reported_elsewhere:
            return Summary()
        pods = format_count(after, "Ready pod")
        return Summary(outlook=f"{self._name} goes from {before} to {pods}.")

    def _room_rows(self) -> Iterator[Row]:
        """Yield rows on the room that is left after a change that adds pods or requests."""
        rollout = self.rollout
        old_pods = active_pods_of(rollout.owner, rollout.world.initial.store)
        new_pods = [live for live in rollout.new_pods if live.node]
        # Subtracting Counters keeps only the resources whose total has grown.
        grows = len(new_pods) > len(old_pods) or _total_requests(new_pods) - _total_requests(
            old_pods
        )
        if grows and not harmed_effects(self.effects):
            yield from remaining_room_rows(rollout.world, new_pods[-1])

    def _describe_serving_pods(self) -> Iterator[str]:
        """Yield a sentence on the pods that still serve while the rollout is stuck.

        Yield nothing if no old pod is Ready, or if the workload has lost Ready pods.
        """
        end_state = self.run.end_state
        old_count = sum(live.active and live.ready for live in self.rollout.old_pods)
        if not old_count or self._is_stuck_with_fewer_pods:
            return
        if old_count == end_state.own_effect.after.min:
            yield inflect(
                old_count, "The old pod keeps serving.", f"The {old_count} old pods keep serving."
            )
        else:
            yield (
                f"{end_state.own_effect.after.min} pods keep serving, "
                f"{old_count} of them with the old revision."
            )

    def _describe_rollback(self) -> Iterator[str]:
        """Yield a sentence on whether a rollback would help, if one was simulated."""
        undo = self.run.undo
        stuck_pod = self.rollout.stuck_pod
        if undo is None:
            return
        rollback = f"A rollback to {undo.target_revision}" if undo.target_revision else "A rollback"
        # If another pod has taken the room, deleting the stuck pod does not bring it back.
        has_room = not any(wait.competitors for wait in self.run.waits)
        if undo.abort_sentence:
            yield undo.abort_sentence
        elif undo.helps and undo.target_revision:
            # Without a target, the rollout has not begun, so there is nothing to roll back yet.
            yield f"{rollback} would work."
        elif undo.needs_deletion and stuck_pod and has_room and self.rollout.item.has_ordinals:
            yield f"{rollback} alone would not help: you must also delete {stuck_pod.pod.name}."
        elif not undo.helps:
            yield f"{rollback} would not help."

    # Rows

    @cached_property
    def _own_effect(self) -> Effect:
        """What the change does to the Ready pods of the workload that rolls out."""
        matching = (effect for effect in self.effects if effect.owner == self.rollout.owner)
        return next(matching, self.run.end_state.own_effect)

    @property
    def _is_stuck_with_fewer_pods(self) -> bool:
        return self.outcome.may_not_finish and self._own_effect.ends_with_fewer_pods

    def _displacement_rows(self) -> Iterator[Row]:
        """Yield a row on the Pending pods of other workloads that the same change updates."""
        world = self.rollout.world
        displaced = world.store.pods.with_keys(self.run.end_state.displaced)
        if pods := [
            live for live in displaced if world.store.workload_of(live) in world.target_workloads
        ]:
            names = name_pods(pods, world, self._naming.namespace)
            text = f"{names} {inflect(len(pods), 'stays', 'stay')} Pending"
            # If this rollout is stuck too, the answer already lists the other stuck workloads.
            yield Row(Label.HARM, text, is_detail=self.outcome.is_problem)

    def _dip_rows(self) -> Iterator[Row]:
        """Yield a row if the workload has fewer Ready pods for a time, but never none."""
        effect = self._own_effect
        lowest = effect.lowest.min
        is_same_in_all_orders = lowest == effect.lowest.max
        if is_same_in_all_orders and 0 < lowest < effect.after.min:
            dip = dip_in(effect, in_rollout=self.run.end_state.replaces_pods)
            if dip and not self.replicas_drop:
                yield from dip_rows([dip], self._naming)

    def _harm_rows(self) -> Iterator[Row]:
        """Yield rows on preempted and displaced pods, and on the risk of staying stuck."""
        rollout = self.rollout
        stuck_pod = self.rollout.stuck_pod
        yield from preemption_rows(self.run.end_state, self._naming)
        yield from self._displacement_rows()
        is_pending = self.outcome.may_not_finish and stuck_pod is not None and not stuck_pod.node
        has_old_pods = self.run.old > 1 or stuck_pod in rollout.old_pods
        if is_pending and has_old_pods and (risk := rollout.controller.risk_when_stuck()):
            yield Row(Label.HARM, risk)

    def _method_rows(self) -> Iterator[Row]:
        """Yield what the rollout needs, how it replaces pods, and what delays it."""
        step = self.run.strategy_step
        counts = event_counts(self.rollout)
        if scale_up := describe_added_nodes(self.run.end_state):
            text = f"{scale_up}, and until then a pod is Pending"
            yield Row(Label.AUTOSCALER, text, is_from_simulation=True)
        if step is not None and step.name and step.peak_pods > self.run.wanted:
            text = f"needs room for {step.peak_pods} pods at its peak, instead of {self.run.wanted}"
            yield Row(Label.STRATEGY, text, is_detail=not self.outcome.is_problem)
        if self.outcome is not ChangeOutcome.COMPLETES:
            return
        if method := self.rollout.controller.describe_replacement():
            yield Row(Label.STRATEGY, method)
        if in_place := counts["updated-in-place"]:
            pods = format_count(in_place, "pod")
            yield Row(Label.STRATEGY, f"updates {pods} in place, which needs no room")
            yield Row(Label.UNSURE, "only images, labels and annotations can change in place")
        refusals = [
            e.facts["refusal"] for e in self.rollout.events_caused_by_change if e.code == "quota"
        ]
        if refusals and (counts["quota"] or counts["backoff"]):
            refusal = refusals[0]
            yield Row(
                Label.QUOTA,
                f"ResourceQuota {refusal.object_name} runs out of {refusal.resource} at times, "
                "which delays new pods",
            )
        elif counts["volume-in-use"]:
            yield Row(Label.WHY, "a new pod waits until its volume is detached from another node")

    def _doubt_rows(self) -> Iterator[Row]:
        """Yield rows on what the outcome depends on, or on what may follow once a hold ends."""
        rollout = self.rollout
        # If the risk is a hypothetical pod, or pods that may not recover, the cause says so.
        if self.outcome is ChangeOutcome.AT_RISK and not (
            self.new_pod or rollout.pods_assumed_not_to_recover
        ):
            condition = (
                "if the autoscaler is slow" if self.replicas_drop else "in another order of events"
            )
            yield Row(Label.UNSURE, f"depends on timing: {condition}, it is not stuck")
        if self.outcome is ChangeOutcome.HELD:
            # A held rollout may not have created any pod yet, so ask admission about the next one.
            control_plane = rollout.rollout.control_plane
            admission = Admission(rollout.world.snapshot, control_plane.server)
            refusal = next(iter(control_plane.refusals.for_workload(rollout.item, admission)), None)
            if refusal is not None:
                yield Row(Label.THEN, f"its new pods may be refused: {refusal.message}")


def skipped_node_rows(rollout: SimulatedRollout, label: Label) -> Iterator[Row]:
    """Yield a row on the nodes that a DaemonSet's complete rollout leaves out, as they are down."""
    if nodes := rollout.skipped_dead_nodes:
        are_down = inflect(len(nodes), "is down, and is", "are down, and are")
        they_are = inflect(len(nodes), "it is", "they are")
        yield Row(label, f"{join_few_names(nodes)} {are_down} not updated until {they_are} back")


def _replaced_image(old_pods: Iterable[LivePod], template: PodTemplate) -> str:
    """Return the one image that all old pods have in place of the template's; else return ""."""
    new_images = {container.name: container.image for container in template.spec.containers}
    # A container that the template lacks may have been injected by a webhook.
    images_by_pod = {
        tuple(
            c.image for c in live.pod.spec.containers if c.image != new_images.get(c.name, c.image)
        )
        for live in old_pods
    }
    images = images_by_pod.pop() if len(images_by_pod) == 1 else ()
    return images[0] if len(images) == 1 else ""


def _total_requests(pods: Iterable[LivePod]) -> Counter[str]:
    total = Counter[str]()
    for live in pods:
        total.update(live.view.requests)
    return total


def not_checked_summary(rollout: SimulatedRollout, run: RolloutRun) -> Summary:
    """Explain why the outcome of a rollout is not known."""
    world = rollout.world
    if plugins := run.unmodelled_plugins:
        cause = f"the simulation leaves out {join_few_names(plugins)}"
        result = "completes" if rollout.succeeds else "gets stuck"
        doubt = f"it {result} in the simulation, but the real scheduler may decide otherwise"
        return Summary(
            cause, (Row(Label.UNSURE, doubt),), unknown=Uncertainty.SCHEDULER_PLUGINS.of(*plugins)
        )
    if not world.settled:
        return ENDLESS_SUMMARY
    if world.not_checked:
        return undecided_summary(world, rollout.owner.namespace)
    cause = f"only {len(rollout.pods)} of its {rollout.desired_count} pods were simulated"
    return Summary(
        cause,
        (Row(Label.UNSURE, "those get a node, but the others may not"),),
        unknown=Uncertainty.UNSIMULATED_PODS.of(rollout.owner, rollout.desired_count),
    )


def event_counts(rollout: SimulatedRollout) -> Counter[str]:
    """Count the events of the workload's pods by code, except deletions of Pending pods."""
    events = (e for e in rollout.events_caused_by_change if e.workload == rollout.owner)
    return Counter(e.code for e in events if e.node or e.code != "deleted")


def _touches_pods(rollout: SimulatedRollout) -> bool:
    """Return whether any pod of the workload becomes Ready, is deleted or is updated in place."""
    return not event_counts(rollout).keys().isdisjoint(("ready", "deleted", "updated-in-place"))


def why_without_pods(rollout: SimulatedRollout) -> str:
    """Describe the typo in a nodeSelector that leaves a DaemonSet without pods; else return ""."""
    typo = describe_misspelled_selector(rollout.item, rollout.world.cluster)
    return typo if typo and not _touches_pods(rollout) else ""
