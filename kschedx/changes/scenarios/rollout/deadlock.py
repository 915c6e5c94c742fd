"""Explains to the user why a simulated rollout gets stuck.

`DeadlockCause.summary` returns a symptom, such as "the new db-0 stays Pending", a cause, such as
"pod report-x takes its place", and rows, which are labelled lines with the facts behind the cause.
A competitor is a pod of another workload that takes the room which an old pod has freed. If one is
to blame, `key_events` returns a short timeline of how that happens.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.pending_pod import (
    evidence_with_autoscaler,
    pending_summary,
    with_rollout_deadlock,
)
from kschedx.changes.scenarios.pods import describe_unready_pod, name_pods, why_not_removed
from kschedx.changes.scenarios.rollout.description import format_requests
from kschedx.changes.scenarios.rollout.report import Competitor, KeyEvent, NewPod, RolloutRun
from kschedx.changes.scenarios.summary import Summary
from kschedx.model.cluster.admission.quotas import REPLICA_SETS, QuotaRefusal
from kschedx.model.cluster.clock import format_duration, format_roughly
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.wording.names import describe_outranking, name_owner, relative_name
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.rows.refusals import refusal_reason, refusal_rows
from kschedx.rows.row import Label, Row
from kschedx.rows.workloads import max_unavailable_row

_MIN_KEY_EVENTS: Final = 3
"""A shorter timeline is not shown, because it would only repeat the summary."""
_MAX_KEY_EVENTS: Final = 5
_LONG_WAIT_SECONDS: Final = 120
"""If a competitor has been Pending for at least this long, the answer says for how long."""


class PodNames(Record):
    """Names a simulated rollout's pods for the user, to whom generated names would mean nothing."""

    rollout: SimulatedRollout
    new_pod: NewPod | None
    """The hypothetical extra pod that blocks the rollout; None if there is none."""

    def name_own_pod(self, live: LivePod) -> str:
        """Name a pod of the workload, such as "pod db-0" or "the new pod"."""
        rollout = self.rollout
        namesake_at_start = rollout.world.initial.store.pods.get(live.key)
        existed = namesake_at_start is not None and namesake_at_start.uid == live.uid
        if rollout.item.has_ordinals:
            # A StatefulSet gives a replacement the name of the old pod.
            is_replacement = namesake_at_start is not None and not existed
            return f"the new {live.pod.name}" if is_replacement else f"pod {live.pod.name}"
        has_new_revision = live in rollout.new_pods
        if not existed or (has_new_revision and rollout.old_pods):
            return "the new pod"
        if live.node and not has_new_revision and not rollout.world.snapshot.has_unread_nodes:
            return f"the old pod on {live.node}"
        return f"pod {live.pod.name}"

    def has_known_name(self, live: LivePod) -> bool:
        """Return whether the user knows the pod's name: it has an ordinal, or exists already."""
        return self.rollout.item.has_ordinals or self.rollout.world.initial.has_pod(live)

    def name_old_pod(self, live: LivePod) -> str:
        """Name a pod that the rollout has deleted."""
        return live.pod.name if self.rollout.item.has_ordinals else "an old pod"

    def name_other_pod(self, key: str) -> str:
        """Name a pod of another workload."""
        world = self.rollout.world
        namespace = self.rollout.owner.namespace
        if self.new_pod is not None and key == self.new_pod.pod:
            return f"a new pod of {name_owner(self.new_pod.owner, namespace)}"
        live = world.store.pods.get(key)
        if live and live.owner and workload_kind(live.owner.kind).has_anonymous_pods:
            return name_pods([live], world, namespace)
        return f"pod {relative_name(key, namespace)}"


class DeadlockCause(Record, dict=True):
    """The analysis of a rollout that gets stuck in one order of events."""

    rollout: SimulatedRollout
    run: RolloutRun
    """The report that was made from `rollout`."""
    blocking_new_pod: NewPod | None
    """The hypothetical extra pod that blocks the rollout; None if there is none."""

    @cached_property
    def _names(self) -> PodNames:
        return PodNames(self.rollout, self.blocking_new_pod)

    def summary(self) -> Summary:
        """Return why the rollout gets stuck, and how its update strategy contributes to that."""
        if self.rollout.pods_assumed_not_to_recover:
            return self._explain_unready_pods()
        summary = self._explain_cause()
        mentions_strategy = any(row.label is Label.STRATEGY for row in summary.rows)
        return summary if mentions_strategy else summary.with_rows(*self._strategy_rows())

    def _explain_cause(self) -> Summary:
        """Explain what the rollout waits for."""
        rollout = self.rollout
        stuck_pod = self.rollout.stuck_pod
        if refusal := next(rollout.refusals, None):
            rows = tuple(refusal_rows(refusal))
            symptom = f"its new {refusal.refused_noun} is refused"
            return Summary(refusal_reason(refusal), rows, symptom=symptom)
        if stuck_pod is None and (seconds := rollout.controller.abort_after_seconds) is not None:
            why = f"its new pods need more than {format_duration(seconds)} to become available"
            return Summary("it misses its progress deadline", (Row(Label.WHY, why),))
        if stuck_pod is None:
            return Summary("its controller does not create the next pod")
        if not stuck_pod.node:
            return self._explain_pod_without_node(stuck_pod)
        return self._explain_pod_on_node(stuck_pod)

    def _explain_pod_without_node(self, live: LivePod) -> Summary:
        if self._blocking_competitors:
            summary = self._explain_taken_room(live)
        else:
            summary = self._explain_unschedulable_pod(live)
            if where := self._describe_progress(live, summary.cause):
                return replace(summary, symptom=where)
        # The symptom "the new pod stays Pending" would add nothing to the cause.
        return summary if self._names.has_known_name(live) else replace(summary, symptom="")

    def _explain_pod_on_node(self, live: LivePod) -> Summary:
        """Explain a pod that has a node, but does not stop, start or become Ready."""
        world = self.rollout.world
        name = self._names.name_own_pod(live)
        if live.terminating:
            return Summary(f"{name} stays Terminating: it {why_not_removed(world, live)}")
        if obstacle := world.cannot_start.get(live.uid):
            return Summary(obstacle.clause, symptom=f"{name} {obstacle.verb_phrase}")
        if volumes := self.rollout.blocking_volumes(live):
            return self._explain_attached_volume(live, volumes[0])
        why = Row(Label.WHY, f"it {describe_unready_pod(live, world)}")
        return Summary(f"{name} does not become Ready", (why,))

    def _explain_unready_pods(self) -> Summary:
        """Explain a rollout that completes only if its pods that are not Ready recover."""
        pods = self.rollout.pods_assumed_not_to_recover
        world = self.rollout.world
        just_started = world.initial.unready_pods.just_started
        # A pod that really fails is a better example than one that has only just started.
        example = min(pods, key=lambda live: live.key in just_started)
        subject = inflect(len(pods), f"pod {example.pod.name} is", f"{len(pods)} of its pods are")
        if example.key in just_started:
            why = f"pod {example.pod.name} has just started, and no pod of its revision is Ready"
            rows = Row(Label.WHY, why), Row(Label.UNSURE, "it is stuck only if that lasts")
            return Summary(f"{subject} not Ready yet", rows)
        why = f"pod {example.pod.name} {describe_unready_pod(example, world)}"
        doubt = "it is stuck only if the new pods do not become Ready either"
        return Summary(f"{subject} not Ready now", (Row(Label.WHY, why), Row(Label.UNSURE, doubt)))

    def _explain_unschedulable_pod(self, live: LivePod) -> Summary:
        """Explain why the scheduler finds no node for a pod, if no competitor is to blame."""
        world = self.rollout.world
        evidence = evidence_with_autoscaler(world, live)
        if self._may_lack_only_surge_room(live):
            evidence = with_rollout_deadlock(evidence, world)
        # The further obstacles are added to the risk, which knows what the change writes.
        name = self._names.name_own_pod(live)
        summary = pending_summary(evidence, name, world.initial.cluster, lists_obstacles=False)
        # An old pod that never goes away may be holding the room.
        terminating = next((pod for pod in self.rollout.unavailable_pods if pod.terminating), None)
        if terminating is None:
            return summary
        why = f"{self._names.name_own_pod(terminating)} {why_not_removed(world, terminating)}"
        return summary.with_rows(Row(Label.WHY, why))

    def _may_lack_only_surge_room(self, live: LivePod) -> bool:
        """Return whether the rollout might go on if an old pod stopped before `live` started."""
        rollout = self.rollout
        if rollout.item.one_per_node:
            return rollout.item.needs_spare_capacity
        if any(new.node for new in rollout.new_pods) or not all(
            old.active for old in rollout.old_pods
        ):
            return False
        # One larger pod may fit in place of all old ones, although the other replicas would not.
        has_grown = any(
            amount > old.view.requests.get(resource, 0)
            for old in rollout.old_pods
            for resource, amount in live.view.requests.items()
        )
        return self.run.wanted == 1 or not has_grown

    def _explain_attached_volume(self, live: LivePod, volume: AttachedElsewhere) -> Summary:
        """Explain a pod that cannot start because its volume is attached to another node."""
        claim = relative_name(volume.claim, self.rollout.owner.namespace)
        old_keys = {pod.key for pod in self.rollout.old_pods}
        users = (
            "the old pod" if key in old_keys else self._names.name_other_pod(key)
            for key in volume.pods
        )
        rows = [Row(Label.NEEDS, f"the volume of claim {claim} on {live.node}")]
        if names := join_few_names(list(dict.fromkeys(users))):
            rows.append(Row(Label.USED_BY, f"{names}, on {volume.node}"))
        else:
            rows.append(Row(Label.FOUND, f"it stays attached to {volume.node}"))
        cause = f"the volume of claim {claim} attaches to only one node at a time"
        return Summary(cause, tuple(rows), symptom=f"{self._names.name_own_pod(live)} cannot start")

    @cached_property
    def _blocking_competitors(self) -> list[Competitor]:
        """The pods of other workloads that took room which the rollout had freed, and needs."""
        keys = next((wait.competitors for wait in self.run.waits if wait.competitors), ())
        # `thieves` are all pods that took freed room, also room that the stuck pod does not need.
        by_key = {thief.pod: thief for thief in self.run.thieves if thief.pod in keys}
        return list(by_key.values())

    def _explain_taken_room(self, live: LivePod) -> Summary:
        """Explain a pod that stays Pending because competitors take the room of an old pod."""
        competitor, *further_competitors = self._blocking_competitors
        name = self._names.name_other_pod(competitor.pod)
        rows = [Row(Label.NEEDS, format_requests(live.view.requests))]
        if self.blocking_new_pod is not None:
            # The competitor is hypothetical: it would have to be created at the wrong moment.
            old_pod = self._names.name_old_pod(self._pod_that_made_room(competitor) or live)
            rows += [
                Row(Label.WHY, f"{name} needs {competitor.takes}, and fits no node now"),
                Row(
                    Label.WHY,
                    f"if it is created just when {old_pod} stops, it gets {competitor.node}",
                ),
            ]
            return Summary(f"{name} could take the room of an old pod", tuple(rows))

        state = "is Pending"
        waiting_seconds = competitor.waiting_seconds or 0
        if waiting_seconds >= _LONG_WAIT_SECONDS:
            state = f"has been Pending for {format_roughly(waiting_seconds)}"
        why = f"{name} {state} and needs {competitor.takes}, so it gets {competitor.node} first"
        rows.append(Row(Label.WHY, why))
        competing_pod = self.rollout.world.store.pods[competitor.pod].pod
        if clause := describe_outranking(competing_pod, live.pod):
            rows.append(Row(Label.WHY, f"{name} {clause}"))
        if self.run.has_more_competitors:
            rows.append(Row(Label.WHY, "without it, other waiting pods would take that room"))

        subject = name
        if further_competitors:
            subject += f" and {format_count(len(further_competitors), 'other pod')}"
        cause = f"{subject} {inflect(len(self._blocking_competitors), 'takes', 'take')} its place"
        symptom = f"{self._names.name_own_pod(live)} stays Pending"
        return Summary(cause, tuple(rows), symptom=symptom)

    def _describe_progress(self, live: LivePod, cause: str) -> str:
        """Return how far the rollout gets: "it stops at n3", or "only 2 of its new pods fit".

        `live` is the Pending pod. Return "" if that would add nothing: no new pod has a node, the
        pod's own name shows the step, or `cause` names the DaemonSet's only stuck node.
        """
        rollout = self.rollout
        if rollout.world.snapshot.has_unread_nodes:
            return ""
        if rollout.item.one_per_node:
            waiting = (unready.pod for unready in rollout.unavailable_pods if not unready.node)
            nodes = sorted(filter(None, map(target_node_of, waiting)))
            if not nodes or (len(nodes) == 1 and nodes[0] in cause):
                return ""
            return f"it stops at {join_few_names(nodes)}"
        placed_count = sum(new.active and bool(new.node) for new in rollout.new_pods)
        if not placed_count or live not in rollout.new_pods or self._names.has_known_name(live):
            return ""
        noun = "new pods" if self.run.end_state.replaces_pods else "pods"
        return f"only {placed_count} of its {noun} {inflect(placed_count, 'fits', 'fit')}"

    def _pod_that_made_room(self, competitor: Competitor) -> LivePod | None:
        """Return the workload's pod whose room the competitor took; None if there is none.

        That is the last pod to stop on the competitor's node before the competitor was bound.
        """
        last_stopped = None
        for event in self._events_since_change:
            if event.code == "bound" and event.pod.key == competitor.pod:
                break
            is_of_workload = event.workload == self.rollout.owner
            if event.code == "stopped" and is_of_workload and event.node == competitor.node:
                last_stopped = event.pod
        return last_stopped

    def _strategy_rows(self) -> Iterator[Row]:
        """Yield a row on the setting of the update strategy that keeps the old pods running."""
        rollout = self.rollout
        item = self.rollout.item
        stuck_pod = self.rollout.stuck_pod
        old_count = sum(live.active and live != stuck_pod for live in rollout.old_pods)
        step = self.run.strategy_step
        limits = item.replica_limits
        needs_room = self._new_pod_needs_room()
        if stuck_pod and self._waits_for_old_pod(stuck_pod):
            name = stuck_pod.pod.name
            text = f"{name} keeps its template: with OrderedReady, it must be Ready to be replaced"
            yield Row(Label.STRATEGY, text)
        if not old_count:
            return
        if item.one_per_node and item.has_simple_rollout:
            limit = item.max_unavailable_of(self.run.wanted)
            down = len(rollout.unavailable_pods)
            if down >= limit:
                text = (
                    f"maxUnavailable {limit} lets no more old pods stop while "
                    f"{format_count(down, 'pod')} {inflect(down, 'is', 'are')} down"
                )
                # It is no surprise that a rollout ends at the first pod that does not start, so
                # with a limit of 1, only --details shows the row.
                yield Row(Label.STRATEGY, text, is_detail=limit == 1)
        # A step with a name is that of a canary, as in an Argo Rollout.
        elif step is not None and step.name and needs_room:
            old_pods = format_count(old_count, "old pod")
            new_pods_are = inflect(step.new_pods, "the new one is", f"{step.new_pods} new ones are")
            yield Row(Label.STRATEGY, f"keeps {old_pods} until {new_pods_are} Ready")
        elif limits is not None and limits.max_unavailable and needs_room:
            yield max_unavailable_row(limits.max_unavailable)
        elif item.surge_pods and needs_room:
            yield Row(
                Label.STRATEGY, f"{item.why_no_pod_may_be_unavailable}, so no old pod stops first"
            )

    def _waits_for_old_pod(self, live: LivePod) -> bool:
        """Return whether the controller waits for a pod that it would have to replace."""
        item = self.rollout.item
        is_old = live.active and live in self.rollout.old_pods
        return is_old and item.creates_pods_in_order and not item.replaces_waiting_pods

    def _new_pod_needs_room(self) -> bool:
        """Return whether a new pod lacks what an old pod may hold: a node, a volume or quota."""
        rollout = self.rollout
        stuck_pod = rollout.stuck_pod
        # A pod that has a node and fails for another reason would be stuck with any strategy.
        lacks_node_or_volume = stuck_pod is not None and (
            not stuck_pod.node or any(rollout.blocking_volumes(stuck_pod))
        )
        if stuck_pod in rollout.new_pods and lacks_node_or_volume:
            return True
        return any(
            # `requested_amount` is 0 if the quota refuses the pod for a missing request, and not
            # for lack of room.
            isinstance(refusal, QuotaRefusal)
            and refusal.requested_amount
            and refusal.resource != REPLICA_SETS
            for refusal in self.run.refusals
        )

    # Timeline

    @property
    def _events_since_change(self) -> Iterator[SimulationEvent]:
        """The events of the simulation from the moment when the change is applied."""
        # Each of the world's `changes` has the number of events that came before it.
        _, events_before_change = self.rollout.world.changes[0]
        return iter(self.rollout.events[events_before_change:])

    def key_events(self) -> tuple[KeyEvent, ...]:
        """Return the last events that leave a pod Pending, if another pod takes its room.

        The result is empty for any other cause, where a timeline would only repeat the summary.
        """
        stuck_pod = self.rollout.stuck_pod
        if (
            stuck_pod is None
            or stuck_pod.node
            or self.run.is_refused
            or not self.run.outcome.is_problem
        ):
            return ()
        if not self._blocking_competitors:
            return ()
        by_message: dict[str, KeyEvent] = {}
        for event in self._events_since_change:
            if event.code == "ready" and event.workload == self.rollout.owner:
                by_message.clear()  # the steps before this one went well
            elif message := self._describe(event, stuck_pod):
                by_message.setdefault(message, KeyEvent(event.at_seconds, message))
        if len(by_message) < _MIN_KEY_EVENTS:
            return ()
        return tuple(by_message.values())[-_MAX_KEY_EVENTS:]

    def _describe(self, event: SimulationEvent, stuck: LivePod) -> str:
        """Describe an event, such as "db-0 is deleted on n1"; empty if the timeline omits it."""
        live = event.pod
        node = shown_node(event.node, self.rollout.world.snapshot)
        is_of_workload = event.workload == self.rollout.owner
        match event.code:
            case "deleted" if is_of_workload and event.node:
                return f"{self._names.name_old_pod(live)} is deleted on {node}"
            case "stopped" if is_of_workload:
                requests = live.view.requests
                frees = f" and frees {format_requests(requests)}" if any(requests.values()) else ""
                return f"{self._names.name_old_pod(live)} stops on {node}{frees}"
            case "bound" if any(
                live.key == competitor.pod for competitor in self._blocking_competitors
            ):
                return f"{self._names.name_other_pod(live.key)} takes that room"
            case "unschedulable" if (live.key, live.uid) == (stuck.key, stuck.uid):
                return f"{self._names.name_own_pod(live)} stays Pending"
        return ""
