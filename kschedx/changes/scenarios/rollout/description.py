"""Turns the final state and the events of a simulated rollout into its report, a `RolloutRun`.

The report says whether the rollout completes, what each stuck pod waits for, and what happens when.
The entry point is `describe`. A competitor is a pod of another workload that takes capacity which
the rollout has freed, such as a Pending Job's pod that gets the node of a deleted `db-0`.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.scenarios.missing_pods import too_little_room_clause
from kschedx.changes.scenarios.pods import why_not_removed
from kschedx.changes.scenarios.rollout.report import Competitor, RolloutRun, TimelineEntry, Wait
from kschedx.changes.scenarios.summary import victims_of
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.diagnosis.autoscaling.simulated import describe_not_checked, why_no_new_node
from kschedx.model.api.quantity import CPU, MEMORY, show_amount
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.clock import Seconds, format_roughly, format_time
from kschedx.model.cluster.nodes.assumed_nodes import shown_node
from kschedx.model.cluster.scheduling.accounting import Amounts
from kschedx.model.cluster.wording.names import relative_name
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.engine.decision import format_rejection
from kschedx.replay.simulate.effect import Stop, StopCode
from kschedx.replay.simulate.end_state import EndState
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.scheduling import why_pending

_SENTENCES: Final = frozendict() | {
    "created": "{name} created",
    "arrived": "a new pod is created: {name}",
    "ready": "{name} Ready",
    "updated-in-place": "{name} updated in place",
    "not-ready": "{name} runs, but does not become Ready",
    "refused": "the kubelet of {node} rejects {name}",
    **dict.fromkeys(("volume-in-use", "cannot-start"), "{name} cannot start on {node}"),
    **dict.fromkeys(("quota", "not-created"), "{name} cannot be created"),
    "reserved": "{node} stays reserved for the replacement of {name}",
    "node-added": "the autoscaler adds {node} for {name}",
    "not-woken": "the scheduler does not retry waiting pods for {name}",
}
"""The timeline's message for each event code that needs only the names of the pod and its node."""
_CODES_IN_TIMELINE: Final = {
    *_SENTENCES,
    "deleted",
    "stopped",
    "bound",
    "unschedulable",
    "preempts",
    "backoff",
}
"""The codes of all events that the timeline shows."""
_REPORTED_FOR_ALL_PODS: Final = {"arrived", "bound", "node-added", "preempts", "refused", "quota"}
"""Kinds of events that a rollout's timeline also shows for pods of other workloads."""


def describe(rollout: SimulatedRollout) -> RolloutRun:
    """Return the report of a rollout that was simulated in one order of events."""
    return _Description(rollout).run()


def _classify_outcome(rollout: SimulatedRollout, end_state: Outcome) -> ChangeOutcome:
    if rollout.capacity_if_too_small is not None:
        # Not all pods were simulated, but even empty nodes would not hold them.
        return ChangeOutcome.STUCK
    if rollout.world.not_checked or not rollout.world.settled or rollout.unsimulated_pods:
        return ChangeOutcome.NOT_CHECKED
    if end_state.stop is None:
        return ChangeOutcome.COMPLETES
    # `hold_reason` is set if the rollout stops on purpose, such as at a partition.
    return ChangeOutcome.HELD if rollout.hold_reason else ChangeOutcome.STUCK


def workload_outcome(rollout: SimulatedRollout, before: InitialState) -> Outcome:
    """Return how far the workload gets, and what that costs other workloads.

    `before` is the state to compare with. If a fix is being tested, it is the cluster without that
    fix.
    """
    reader = rollout.result.effect_reader_since(before)
    outcome = EndState(rollout.world, rollout.owner, before, reader).outcome()
    stop: Stop | None
    if rollout.complete:
        stop = None
    elif rollout.hold_reason:
        stop = Stop(StopCode.HELD, reason=rollout.hold_reason)
    else:
        stop = outcome.stop or Stop(StopCode.STALLED)
        if stop.code is StopCode.STALLED and (down := len(rollout.on_dead_nodes)):
            nodes = f"{format_count(down, 'node')} that {inflect(down, 'is', 'are')} down"
            stop = replace(stop, reason=f"it waits for {nodes}")
    return replace(
        outcome,
        ready=rollout.updated_available_count,
        stop=stop,
        displaced=displaced_pods(rollout),
        not_checked=outcome.not_checked or min(rollout.world.not_checked.values(), default=""),
    )


def displaced_pods(rollout: SimulatedRollout) -> tuple[str, ...]:
    """Return the pods of other workloads that the rollout leaves pending.

    Such a pod replaces a preempted pod, or belongs to a workload that was changed together with
    this one.
    """
    victims = victims_of(rollout.events_caused_by_change)
    owners_of_victims = {
        event.pod.owner for event in rollout.events_caused_by_change if event.pod.key in victims
    }
    changed_workloads = set(map(Owner.of, rollout.rollout.workloads_applied_first))

    def is_displaced(live: LivePod) -> bool:
        # `unrelated_preemptions` has the pods that would be preempted even without the rollout.
        if (
            live.owner is None
            or live in rollout.pods
            or rollout.unrelated_preemptions.involves(live)
        ):
            return False
        replaces_victim = live.owner in owners_of_victims and not rollout.world.initial.has_pod(
            live
        )
        return replaces_victim or rollout.world.store.workload_of(live) in changed_workloads

    waiting = filter(None, map(rollout.world.store.pods.get, rollout.world.cluster.waiting))
    return tuple(sorted(live.key for live in waiting if is_displaced(live)))


def format_requests(requests: Amounts) -> str:
    """Format requests, such as "3 cpu, 2Gi memory", or "no resources" if there are none."""
    names = [name for name in (CPU, MEMORY) if requests.get(name)]
    names += sorted(name for name in requests if name not in (CPU, MEMORY) and requests[name])
    return (
        ", ".join(f"{show_amount(name, requests[name])} {name}" for name in names) or "no resources"
    )


class _Description:
    """Builds the report of one simulated rollout."""

    def __init__(self, rollout: SimulatedRollout) -> None:
        self.rollout = rollout
        self.owner = rollout.owner
        self.world = rollout.world
        self.events = rollout.events
        _, events_before_change = self.world.changes[0]
        self.since_change = self.events[events_before_change:]
        self.earlier_evictions = [
            e for e in self.events[:events_before_change] if e.code == "preempts"
        ]
        self.competitors = tuple(self._competitors())

    def run(self) -> RolloutRun:
        rollout = self.rollout
        end_state = workload_outcome(self.rollout, self.world.initial)
        outcome = _classify_outcome(rollout, end_state)
        # A rollout that is not checked `may_not_finish` too, even if it completes in this run.
        is_stuck = outcome.may_not_finish and not rollout.complete
        completes = outcome is ChangeOutcome.COMPLETES
        # The duration of a complete rollout ends with the last event of the workload's own pods.
        timed_events = filter(self._is_of_workload, self.events) if completes else self.events
        notes = [self._deadline_note()]
        if is_stuck:
            notes.append(why_no_new_node(self.world, rollout.unavailable_pods))
        return RolloutRun(
            outcome=outcome,
            end_state=end_state,
            old=len(rollout.old_pods),
            seconds=max((event.at_seconds for event in timed_events), default=0),
            stuck=tuple(live.key for live in rollout.unavailable_pods),
            reason=self._reason() if is_stuck else rollout.hold_reason,
            thieves=self.competitors,
            waits=tuple(self._waits()) if is_stuck else (),
            evicted=victims_of(rollout.events_caused_by_change),
            timeline=tuple(self._timeline()),
            remaining={live.key: self._known_node(live.node) for live in rollout.old_pods},
            room_holders=tuple(self._largest_pod_in_the_way()) if is_stuck else (),
            unchanged=rollout.controller.count_unchanged_pods(),
            strategy_step=rollout.controller.strategy_step(),
            is_partly_simulated=bool(rollout.unsimulated_pods),
            refusals=tuple(rollout.refusals) if is_stuck else (),
            notes=tuple(filter(None, notes)),
            not_checked=tuple(
                f"{key}: {why}" for key, why in sorted(describe_not_checked(self.world).items())
            ),
        )

    def _is_of_workload(self, event: SimulationEvent) -> bool:
        """Return whether the event is about a pod of the workload that rolls out."""
        return event.workload == self.owner

    def _name(self, key: str) -> str:
        return relative_name(key, self.owner.namespace)

    def _known_node(self, name: str) -> str:
        """Return a node's name for a field of the report; empty if the nodes were not read."""
        return "" if self.world.snapshot.has_unread_nodes else name

    # Other pods

    def _competitors(self) -> Iterator[Competitor]:
        """Yield the pods of other workloads that took capacity freed by the rollout."""
        if self.world.snapshot.has_unread_nodes:
            return  # an assumed node has room for all
        freed_nodes = set()
        for event in self.events:
            if event.code == "stopped" and self._is_of_workload(event):
                freed_nodes.add(event.node)
            elif (
                event.code == "bound"
                and not self._is_of_workload(event)
                and event.node in freed_nodes
            ):
                yield Competitor(
                    event.pod.key,
                    str(event.pod.owner or ""),
                    event.node,
                    event.pod.view.priority,
                    format_requests(event.pod.view.requests),
                    self._pending_seconds(event),
                )

    def _pending_seconds(self, bound: SimulationEvent) -> Seconds | None:
        """Return how long a pod had been Pending when it got a node, which is the event `bound`.

        The result is a lower limit. It is None if the snapshot does not show the pod's age.
        """
        if bound.pod.created_at == 0 and not self.world.initial.calendar.has_known_start:
            return None
        return max(bound.at_seconds - bound.pod.created_at, 0)

    @cached_property
    def _last_stop_nodes(self) -> dict[str, str]:
        """The node on which a pod with each key has stopped last."""
        return {event.pod.key: event.node for event in self.events if event.code == "stopped"}

    def _blocking_competitors(self, live: LivePod) -> tuple[str, ...]:
        """Return the keys of the competitors that keep the pending pod `live` from a node.

        These pods took capacity that the rollout had freed, on a node large enough for `live`.
        """
        node_by_competitor: dict[str, str] = {}
        for competitor in self.competitors:
            current = self.world.store.pods.get(competitor.pod)
            is_still_there = current is not None and current.node == competitor.node
            if is_still_there and self._is_large_enough(competitor.node, live):
                node_by_competitor[competitor.pod] = competitor.node

        # A StatefulSet's pod has the name of its predecessor. If competitors have taken that
        # predecessor's node, name only them.
        former_node = self._last_stop_nodes.get(live.key)
        on_former_node = [key for key, node in node_by_competitor.items() if node == former_node]
        return tuple(on_former_node or sorted(node_by_competitor))

    def _largest_pod_in_the_way(self) -> Iterator[tuple[str, str]]:
        """Yield at most one (pod key, node name): the pod that is most in a Pending pod's way.

        The node is the last one on which a pod of the workload has stopped. The pod belongs to
        another workload, and requests the most of a resource that the Pending pod lacks there.
        """
        pending = next((live for live in self.rollout.unavailable_pods if not live.node), None)
        freed_nodes = [
            e.node for e in self.events if e.code == "stopped" and self._is_of_workload(e)
        ]
        if (
            pending is None
            or not freed_nodes
            or not self._is_large_enough(freed_nodes[-1], pending)
        ):
            return
        node = self.world.cluster.nodes[freed_nodes[-1]]
        workload_keys = {live.key for live in self.world.store.pods_of_workload(self.owner)}
        other_pods = [pod for pod in node.pods if pod.key not in workload_keys]
        for resource, needed in pending.view.requests.items():
            users = [
                (pod.requests[resource], pod.key)
                for pod in other_pods
                if pod.requests.get(resource)
            ]
            if users and needed > node.free(resource):
                _, largest_user = max(users)
                yield largest_user, node.name
                return

    def _is_large_enough(self, name: str, live: LivePod) -> bool:
        """Whether the node could take the pod if it were empty."""
        node = self.world.cluster.nodes.get(name)
        return node is not None and all(
            need <= node.allocatable.get(resource, 0)
            for resource, need in live.view.requests.items()
        )

    # Why it is stuck

    def _reason(self) -> str:
        """Return a clause on why the rollout does not complete, or could not be checked."""
        rollout = self.rollout
        if rollout.capacity_if_too_small is not None:
            return too_little_room_clause(rollout.capacity_if_too_small, rollout.desired_count)
        if not rollout.world.settled:
            return "the simulation never settles: the same events repeat"
        if self.world.not_checked:
            key, why = min(describe_not_checked(self.world).items())
            return f"{self._name(key)} could not be decided: {why}"
        if rollout.unsimulated_pods:
            return f"only {len(rollout.pods)} of its {rollout.desired_count} pods were simulated"
        if refusal := next(rollout.refusals, None):
            return refusal.message
        if (live := rollout.stuck_pod) is not None:
            return f"{self._name(live.key)} {self._state_of(live)}"
        if rollout.controller.abort_after_seconds is not None:
            return "it misses its progress deadline"
        missing = len(rollout.pods) < rollout.desired_count
        return "a pod is missing and is not created" if missing else "nothing happens any more"

    def _state_of(self, live: LivePod) -> str:
        """Return the end of a sentence on the pod that the rollout waits for."""
        if not live.node:
            return f"stays Pending, {why_pending(self.world, live)}"
        if live.terminating:
            return why_not_removed(self.world, live)
        if obstacle := self.world.cannot_start.get(live.uid):
            node = shown_node(live.node, self.world.snapshot)
            return f"{obstacle.verb_phrase} on {node}: {obstacle.clause}"
        if volumes := self.rollout.blocking_volumes(live):
            return f"cannot start on {live.node}: {volumes[0].sentence(self.owner.namespace)}"
        return "does not become Ready"

    def _waits(self) -> Iterator[Wait]:
        """Yield what each part of the stuck rollout waits for.

        For example, a new pod waits for a node, and the old pods wait for that pod to become Ready.
        """
        if refusal := next(self.rollout.refusals, None):
            refused = "the next pod"
            # If the Deployment's own request is refused, that request was for a ReplicaSet.
            if self.owner in self.world.blocked.reasons and self.rollout.item.uses_replica_sets:
                refused = "the new ReplicaSet"
            waits_for = "room in its quota" if isinstance(refusal, QuotaRefusal) else "admission"
            yield Wait((refused,), f"{waits_for} ({refusal.message})")

        stuck_pods = self.rollout.unavailable_pods
        if not stuck_pods:
            return
        for live in stuck_pods:
            yield self._wait_of_pod(live)
        first_name = self._name(stuck_pods[0].key)
        item = self.rollout.item
        old_names = [
            self._name(live.key) for live in self.rollout.old_pods if live != stuck_pods[0]
        ]
        if old_names:
            yield Wait(
                tuple(sorted(old_names, reverse=True)),
                f"{first_name} to be {self.rollout.controller.awaited_state}",
            )
        # With OrderedReady, a StatefulSet waits for the stuck pod even after a rollback.
        if item.creates_pods_in_order and not item.recreates:
            yield Wait(("a rollback",), f"{first_name} too (OrderedReady)")

    def _wait_of_pod(self, live: LivePod) -> Wait:
        """Return what a pod that is not Ready waits for, and which pods hold that."""
        competitors = () if live.node else self._blocking_competitors(live)
        held_by = competitors
        waits_for = "room" if competitors else "a node"
        if live.terminating:
            node = shown_node(live.node, self.world.snapshot)
            waits_for = f"the kubelet of {node}, which does not respond"
        elif live.node:
            waits_for = "its containers to become Ready"
            if volumes := self.rollout.blocking_volumes(live):
                waits_for = f"the volume of claim {self._name(volumes[-1].claim)}"
                held_by = volumes[-1].pods
        return Wait(
            (self._name(live.key),), waits_for, tuple(map(self._name, held_by)), competitors
        )

    def _deadline_note(self) -> str:
        """Return a note about ProgressDeadlineExceeded; empty if the deadline is not missed."""
        missed = self.rollout.missed_deadline
        if missed is None:
            return ""
        consequence = (
            "it completes later" if self.rollout.complete else "Kubernetes does not roll back"
        )
        return (
            f"at t+{format_time(missed.at)} the {self.owner.kind} reports ProgressDeadlineExceeded "
            f"(progressDeadlineSeconds: {missed.deadline_seconds}) and kubectl rollout "
            f"status fails; {consequence}"
        )

    # Timeline

    def _timeline(self) -> Iterator[TimelineEntry]:
        """Yield the events of the workload's pods, and those of other pods that affect them."""
        # A "woken" event counts the pending pods that the scheduler retries after a pod stops.
        retry_counts = {
            (e.at_seconds, e.pod.key): e.facts["pods"] for e in self.events if e.code == "woken"
        }
        stop_times = {e.pod.uid: e.at_seconds for e in self.events if e.code == "stopped"}
        reported_as_pending: set[tuple[str, str]] = set()
        # Earlier evictions explain what stops later, and who takes the room.
        for event in (*self.earlier_evictions, *self.since_change):
            key = event.pod.key
            code = event.code
            # Only once for each pod, although the scheduler retries it.
            if code == "unschedulable" and (key, event.pod.uid) in reported_as_pending:
                continue
            # An event with a "why", such as a preempted pod's deletion, is shown for any pod too.
            is_shown_for_any_pod = code in _REPORTED_FOR_ALL_PODS or bool(event.facts.get("why"))
            if code not in _CODES_IN_TIMELINE or not (
                is_shown_for_any_pod or self._is_of_workload(event)
            ):
                continue
            if code == "bound" and not (
                self._is_of_workload(event) or self._known_node(event.node)
            ):
                continue  # on an assumed node, another pod takes nobody's room
            if code == "unschedulable":
                reported_as_pending.add((key, event.pod.uid))
            message, detail = self._describe_event(
                event, retry_counts.get((event.at_seconds, key), 0)
            )
            until = stop_times.get(event.pod.uid) if code == "deleted" else None
            node = self._known_node(event.node)
            yield TimelineEntry(event.at_seconds, code, key, node, message, detail, until)

    def _describe_event(self, event: SimulationEvent, retry_count: int) -> tuple[str, str]:
        """Return the message and detail of an event.

        `retry_count` is the number of pending pods that the scheduler retries because of the event.
        """
        name = self._name(event.pod.key)
        node = shown_node(event.node, self.world.snapshot)
        facts = event.facts
        match event.code:
            case "deleted":
                return f"{name} deleted" + (f" on {node}" if node else ""), str(facts["why"])
            case "stopped":
                pods = format_count(retry_count, "waiting pod")
                retries = f"; the scheduler retries {pods}" if retry_count else ""
                requests = format_requests(event.pod.view.requests)
                return f"{name} stopped on {node}{retries}", f"frees {requests}"
            case "bound" if self.world.snapshot.has_unread_nodes:
                return f"{name} is assumed to get a node", ""
            case "bound" if self._is_of_workload(event):
                return f"{name} bound to {node}", ""
            case "bound":
                return f"{name} takes {node}", self._describe_bound_pod(event)
            case "unschedulable":
                return f"{name} Pending", format_rejection(facts["causes"], facts["nodes"])
            case "preempts":
                victims = join_names([self._name(victim) for victim in facts["victims"]])
                broken = format_count(facts["violations"], "eviction")
                budgets = f"{broken} against a disruption budget" if facts["violations"] else ""
                return f"{name} evicts {victims} on {node}", budgets
            case "backoff":
                why = "its quota has room, but controllers wait longer after each refusal"
                pause = format_roughly(facts["until"] - event.at_seconds)
                return f"the next pod is created only after about {pause}", why
            case code:
                return _SENTENCES[code].format(name=name, node=node), str(facts.get("sentence", ""))

    def _describe_bound_pod(self, bound: SimulationEvent) -> str:
        """Describe the requests, priority and waiting time of a pod that was just bound."""
        pod = bound.pod
        waited = self._pending_seconds(bound)
        waiting = f", waiting for {format_roughly(waited)}" if waited else ""
        if waiting and pod.created_at < 0 and not self.world.initial.calendar.has_known_start:
            waiting += " or more"  # the snapshot does not say when it was taken
        return f"needs {format_requests(pod.view.requests)}, priority {pod.view.priority}{waiting}"
