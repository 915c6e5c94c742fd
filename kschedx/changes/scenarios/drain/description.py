"""Builds the report of one simulated drain or node upgrade from the simulation's final state.

The report is a `DrainRun`, which is also published as JSON. It has the outcome, the pods that stay
on their nodes and why, what becomes of each workload, the budgets that delayed evictions, and a
timeline. Most of it is read from `world.events`, the log of what happened to pods.

The world has `settled` if the simulation has reached a final state, and its `not_checked` has the
pods whose fate is unknown. `stuck_node_name` is the node whose failed drain has ended the run; it
is empty if the run got through.
"""

from collections import Counter, deque
from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final, NamedTuple

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.local_data import lost_claims, tied_node
from kschedx.changes.scenarios.drain.maintenance import NodeEvent, SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import (
    BlockedPod,
    BudgetUse,
    DrainedNodeRun,
    DrainEvent,
    DrainRun,
)
from kschedx.changes.scenarios.summary import victims_of
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.diagnosis.autoscaling.simulated import describe_not_checked
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.budgets import format_budget_limit, never_allows_eviction
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.model.cluster.workloads.ownership import KRUISE_DAEMON_SET, Owner, is_one_per_node
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.engine.decision import format_rejection
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.effect_reader import why_no_controller
from kschedx.replay.simulate.end_state import EndState
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import DrainEndState, Outcome
from kschedx.replay.simulate.scheduling import why_pending

_OBJECTIONS: Final = frozendict() | {
    BlockReason.NO_CONTROLLER: "no controller would recreate it",
    BlockReason.LOCAL_DATA: "emptyDir volumes, whose data would be lost",
    BlockReason.DAEMON_SET: "managed by a DaemonSet",
}
"""What kubectl drain objects to in a pod, by the reason for which it refuses the node."""
_TIMELINE_CODES: Final = frozendict() | {
    "deleted": "evicted",
    "eviction-refused": "refused",
    "preempts": "preempts",
    "unschedulable": "pending",
    "ready": "ready",
    "not-ready": "not-ready",
    "refused": "rejected",
    "not-created": "not-created",
    "quota": "not-created",
    "volume-in-use": "volume-in-use",
    "cannot-start": "not-ready",
    "operator": "operator",
}
"""A map from the code of a pod event to its name in the report's timeline.

Events with other codes are not shown.
"""


class _MergeKey(NamedTuple):
    """What consecutive events must have in common to share one entry of the timeline."""

    at: Seconds
    code: str
    detail: str
    """The cause of the event, such as the budgets that refuse an eviction."""


def describe_drain(simulated: SimulatedMaintenance) -> DrainRun:
    """Return the report of one simulated run of a drain or node upgrade."""
    return _DrainRunBuilder(simulated).build()


class _DrainRunBuilder:
    """Builds the `DrainRun` of one simulation."""

    def __init__(self, simulated: SimulatedMaintenance) -> None:
        self.simulated = simulated
        self.world = simulated.world
        self.nodes = set(simulated.maintenance.nodes)
        self.not_simulated: dict[Owner, str] = {}
        """Why a workload's new pods are not simulated. `_workload_of` fills this in."""
        self._left_pending = simulated.left_pending
        self.stop_time_by_uid = {
            event.pod.uid: event.at_seconds
            for event in self.world.events
            if event.code == "stopped"
        }

    def build(self) -> DrainRun:
        simulated = self.simulated
        world = self.world
        nodes = tuple(
            DrainedNodeRun(
                node.node,
                node.is_drained,
                node.began_at,
                node.ended_at - node.began_at,
                node.evicted,
            )
            for node in simulated.node_drains
        )
        outcome = self._outcome()
        end_state = self._end_state(completes=outcome is ChangeOutcome.COMPLETES)
        # `EndState` describes a simulation for one workload. With an owner that does not exist, it
        # has only the harm to all others.
        no_workload = Owner("Node", "", "")
        preemption = EndState(
            world, no_workload, world.initial, simulated.result.effect_reader
        ).outcome()

        all_blocked = simulated.all_blocked_pods
        blocked_pods = tuple(map(self._describe_blocked_pod, all_blocked))
        budget_lines = (line for blocked in all_blocked for line in self._budget_obstacles(blocked))
        return DrainRun(
            outcome=outcome,
            end_state=end_state,
            preemption=preemption,
            stopped_at=simulated.stuck_node_name,
            nodes=nodes,
            blocked=blocked_pods,
            held_by=tuple(dict.fromkeys(budget_lines)),
            budgets=tuple(self._budget_uses()),
            came_back=tuple(self._pods_that_came_back()),
            preempted=victims_of(simulated.events_caused_by_change),
            timeline=tuple(self._timeline()),
            not_checked=self._why_not_checked(),
        )

    def _why_not_checked(self) -> tuple[str, ...]:
        """Return the most relevant reasons why the outcome is unknown; empty if there are none."""
        if waits := self._unsimulated_waits():
            return waits
        if self.simulated.doubts:
            return tuple(doubt.message for doubt in self.simulated.doubts)
        return tuple(
            f"{key}: {why}" for key, why in sorted(describe_not_checked(self.world).items())
        )

    def _end_state(self, *, completes: bool) -> DrainEndState:
        """Return the state in which the drain leaves the workloads and their data."""
        simulated = self.simulated
        plan = self.simulated.maintenance
        initial = self.world.initial
        outcomes = tuple(self._workload_outcomes())
        # Only pods that ran before the drain count as having emptyDir data to lose.
        deleted = (
            event.pod for event in simulated.events_caused_by_change if event.code == "deleted"
        )
        old_pods = (
            live for live in deleted if live.node and initial.has_pod(live) and not live.terminal
        )
        return DrainEndState(
            completes=completes,
            seconds=max((node_event.at for node_event in simulated.node_events), default=0),
            cordoned=() if plan.replacement else plan.nodes,
            workloads=outcomes,
            effects=simulated.effects,
            lost_data=tuple(
                live.key for live in old_pods if simulated.operators.has_local_data(live)
            ),
            lost_claims=lost_claims(simulated),
            local_claims_by_workload=tuple(self._tied_claims(outcomes)),
        )

    def _tied_claims(self, outcomes: Iterable[Outcome]) -> Iterator[tuple[ObjectName, str]]:
        """Yield each workload with a claim that ties one of its Pending pods to a drained node."""
        for outcome in outcomes:
            for key in outcome.pending_replacements:
                _, claims = tied_node(self.world.store.pods[key], self.simulated)
                yield from ((outcome.workload, claim) for claim in claims)

    def _outcome(self) -> ChangeOutcome:
        if not self.world.settled:
            return ChangeOutcome.NOT_CHECKED
        if self.simulated.stuck_node_name:
            may_not_be_stuck = self._unsimulated_waits() or self.simulated.may_have_no_blocker
            return ChangeOutcome.NOT_CHECKED if may_not_be_stuck else ChangeOutcome.STUCK
        if self.world.not_checked or self.simulated.doubts:
            return ChangeOutcome.NOT_CHECKED
        # The upgrade has not stopped, so it has removed any undrained node by force.
        is_forced = any(not node.is_drained for node in self.simulated.node_drains)
        return ChangeOutcome.BY_FORCE if is_forced else ChangeOutcome.COMPLETES

    def _unsimulated_waits(self) -> tuple[str, ...]:
        """Return notes if the drain may be stuck only because some pods are not simulated.

        This happens when a disruption budget waits for replacement pods that the simulation cannot
        create or check. The result is empty if anything else blocks the node too.
        """
        world = self.world
        budget_index = world.initial.budgets
        doubt_by_budget: dict[str, str] = {}
        for event in world.events:
            owner = event.workload
            if event.code == "deleted" and owner is not None and not world.simulates(owner):
                keys = budget_index.covering(event.pod.pod)
                doubt_by_budget.update(dict.fromkeys(keys, why_no_controller(owner)))
        for pod_key, why in describe_not_checked(world).items():
            if pod_key in world.store.pods:
                keys = budget_index.covering(world.store.pods[pod_key].pod)
                doubt_by_budget.update(dict.fromkeys(keys, f"{pod_key} is not checked: {why}"))

        on_stuck_node = [
            blocked
            for blocked in self.simulated.all_blocked_pods
            if blocked.pod.node == self.simulated.stuck_node_name
        ]
        if any(blocked.block_reason is not BlockReason.BUDGET for blocked in on_stuck_node):
            return ()
        blocking_budgets = dict.fromkeys(blocked.budgets[0] for blocked in on_stuck_node)
        if not blocking_budgets.keys() <= doubt_by_budget.keys():
            return ()
        return tuple(
            f"PodDisruptionBudget {key} waits for new pods, but {doubt_by_budget[key]}"
            for key in blocking_budgets
        )

    # Why a pod stays

    def _describe_blocked_pod(self, blocked: UnevictedPod) -> BlockedPod:
        live = blocked.pod
        message = self._why_blocked(blocked)
        return BlockedPod(live.key, live.node, blocked.block_reason.value, blocked.budgets, message)

    def _why_blocked(self, blocked: UnevictedPod) -> str:
        match blocked.block_reason:
            case BlockReason.NO_CONTROLLER | BlockReason.LOCAL_DATA | BlockReason.DAEMON_SET:
                option = NEEDED_OPTION[blocked.block_reason]
                objection = _OBJECTIONS[blocked.block_reason]
                has_data = self.simulated.operators.has_local_data(blocked.pod)
                if blocked.block_reason is BlockReason.LOCAL_DATA and not has_data:
                    objection = "emptyDir volumes, which are only scratch space"
                if blocked.block_reason is BlockReason.NO_CONTROLLER and operator_of(
                    blocked.pod.pod
                ):
                    objection = f"{operator_of(blocked.pod.pod)} owns it, but not as its controller"
                return f"{objection}; kubectl drain refuses to delete such pods without {option}"
            case BlockReason.SEVERAL_BUDGETS:
                return (
                    f"PodDisruptionBudgets {join_names(blocked.budgets)} all cover it, "
                    "which eviction does not support"
                )
            case BlockReason.COMES_BACK:
                return "it tolerates the cordon, and replaces an evicted pod on the same node"
            case BlockReason.TERMINATING:
                return self._why_terminating(blocked.pod)
            case BlockReason.BUDGET | BlockReason.NOT_COUNTED:
                key = blocked.budgets[0]
                status = self.world.snapshot.all(PodDisruptionBudget)[key].status
                if blocked.block_reason is BlockReason.NOT_COUNTED or not status.expected_pods:
                    return f"PodDisruptionBudget {key} cannot be counted, and allows no eviction"
                needed = format_count(status.desired_healthy, "Ready pod")
                return f"PodDisruptionBudget {key} needs {needed} and has {status.current_healthy}"

    def _why_terminating(self, live: LivePod) -> str:
        live = self.world.store.pods.get(live.key) or live
        if live.node in self.world.initial.dead_nodes:
            return f"deleted, but {self.world.initial.why_node_is_dead(live.node)}"
        if finalizers := live.pod.blocking_finalizers:
            return f"deleted, but held by finalizer {join_names(finalizers)}"
        if live.cannot_start_or_stop:
            return "deleted, but not stopped long after its grace period"
        return "deleted, but not stopped before the timeout"

    def _budget_obstacles(self, blocked: UnevictedPod) -> Iterator[str]:
        """Yield the reasons why the blocked pod's budget allows no eviction."""
        if blocked.block_reason not in (BlockReason.BUDGET, BlockReason.NOT_COUNTED):
            return
        key = blocked.budgets[0]
        budget = self.world.snapshot.all(PodDisruptionBudget)[key]
        expected = budget.status.expected_pods
        if unscaled := uncountable_pods(self.world, key):
            owners = join_names(sorted({str(live.owner) for live in unscaled}))
            yield f"{key} also covers pods of {owners}, without a scale subresource"
        if obstacle := self.simulated.operators.eviction_hold(key, blocked.pod):
            yield f"{key} {obstacle.cause}"
        if obstacle or unscaled or not expected or budget.status.sync_failed:
            return  # the number of Ready pods is not why this budget refuses
        if never_allows_eviction(budget.spec, expected):
            pods = format_count(expected, "pod")
            yield f"{key} has {format_budget_limit(budget.spec)}, and there should be only {pods}"
            return
        refusals = self.simulated.refusals(key).items()
        yield from (f"{owner} gets no new pod: {why.message}" for owner, why in refusals)
        for live in covered_pods(self.world, key):
            if live.terminal:
                continue
            if not live.node:
                yield f"{live.key} is Pending: {why_pending(self.world, live)}"
            elif not live.ready and not live.terminating:
                yield f"{live.key} runs on {live.node}, but is not Ready"

    # What becomes of the workloads

    def _workload_of(self, live: LivePod) -> Owner | None:
        """Return the pod's workload, or the pod itself if it has none.

        The result is None for DaemonSet pods and static pods. If the pod's replacement is not
        simulated, this also records the reason in `not_simulated`.
        """
        owner = self.world.store.workload_of(live)
        # kubectl drain skips only the built-in DaemonSet, and evicts the pods of OpenKruise's.
        if is_one_per_node(live.pod) and owner is not None and owner.kind != KRUISE_DAEMON_SET:
            return None
        if owner is not None and not self.world.simulates(owner):
            self.not_simulated[owner] = why_no_controller(owner)
        # An operator may own a pod without being its controller, as OLM does its catalogs' pods.
        if owner is None and (operator := operator_of(live.pod)):
            self.not_simulated[Owner.of(live.pod)] = Unknown.MAY_RECREATE.of(operator, live.key)
        return owner or Owner.of(live.pod)

    def _workload_outcomes(self) -> list[Outcome]:
        """Return the outcome of each workload that the drain affects, the worst first."""
        events_by_workload: dict[Owner | None, list[SimulationEvent]] = {}
        for event in self.simulated.events_caused_by_change:
            events_by_workload.setdefault(self._workload_of(event.pod), []).append(event)
        outcomes: list[Outcome] = []
        for workload, events in events_by_workload.items():
            is_affected = any(
                event.code in ("deleted", "eviction-refused", "gone") for event in events
            )
            if workload and is_affected:
                outcomes.append(self._outcome_of(workload, events))

        def worst_first(outcome: Outcome) -> tuple[int, bool, str]:
            effect = outcome.own_effect
            stays_up = effect.lowest.min > 0
            return effect.after.min - effect.before, stays_up, str(effect.workload)

        return sorted(outcomes, key=worst_first)

    def _outcome_of(self, workload: Owner, events: list[SimulationEvent]) -> Outcome:
        world = self.world
        reader = self.simulated.result.effect_reader
        outcome = EndState(world, workload, world.initial, reader, events).outcome()
        pending = [live.key for live in self._left_pending if self._workload_of(live) == workload]
        # If the fate of one Pending pod is unknown, the workload is not checked, and lists none.
        reasons = map(describe_not_checked(world).get, reversed(pending))
        doubt = next(filter(None, reasons), "")
        not_checked = doubt or self.not_simulated.get(workload, "")
        return replace(
            outcome, pending_replacements=() if doubt else tuple(pending), not_checked=not_checked
        )

    def _pods_that_came_back(self) -> Iterator[str]:
        """Yield the new pods that were scheduled onto a drained node despite its cordon."""
        nodes = self.world.cluster.nodes
        for live in self.world.store.pods.on_nodes(self.nodes):
            is_new = self.simulated.is_new(live) and not is_one_per_node(live.pod)
            # A pod that names its node keeps that name when an upgrade has removed the node.
            if is_new and (live.node not in nodes or nodes[live.node].node.spec.unschedulable):
                yield live.key

    # Budgets

    def _budget_uses(self) -> Iterator[BudgetUse]:
        """Yield the disruption budgets that delayed or prevented evictions.

        The budget that affected the most pods comes first.
        """
        events = (event for event in self.world.events if event.code == "eviction-refused")
        budgets_by_pod = {
            event.pod.uid or event.pod.key: event.facts["budgets"] for event in events
        }
        refused_pod_counts = Counter[str](
            key for budgets in budgets_by_pod.values() for key in budgets
        )
        # The refusal of a pod with several budgets has no such event.
        for blocked in self.simulated.all_blocked_pods:
            if blocked.block_reason is BlockReason.SEVERAL_BUDGETS:
                refused_pod_counts.update(blocked.budgets)
        for key, count in sorted(refused_pod_counts.items(), key=lambda item: (-item[1], item[0])):
            budget = self.world.snapshot.get(PodDisruptionBudget, key)
            if budget is None:  # a script has deleted it since
                continue
            pods = self.world.initial.pods_of_budget(key)
            status = budget.status
            healthy = sum(live.ready and not live.terminating for live in pods)
            yield BudgetUse(
                key,
                format_budget_limit(budget.spec),
                status.expected_pods,
                healthy,
                status.desired_healthy,
                count,
            )

    # Timeline

    def _timeline(self) -> Iterator[DrainEvent]:
        """Yield the events of nodes and pods in chronological order.

        Similar events that happen at the same moment are merged into one.
        """
        node_events = deque(self.simulated.node_events)
        events = self.world.events
        reported_pending: set[tuple[str, str]] = set()
        merge_keys = list(self._merge_keys())
        for merge_key, group in groupby(range(len(events)), key=merge_keys.__getitem__):
            positions = list(group)
            # `pod_events_before_count` is the number of pod events before a node event.
            while node_events and node_events[0].pod_events_before_count <= positions[0]:
                yield self._node_entry(node_events.popleft())
            if merge_key is None:
                continue
            merged = [events[position] for position in positions]
            if merge_key.code == "unschedulable":
                # Show each pod once, although the scheduler retries it.
                merged = [
                    event
                    for event in merged
                    if (event.pod.key, event.pod.uid) not in reported_pending
                ]
                reported_pending.update((event.pod.key, event.pod.uid) for event in merged)
            if merged:
                yield self._pod_entry(merge_key.code, merged)
        yield from map(self._node_entry, node_events)

    def _merge_keys(self) -> Iterator[_MergeKey | None]:
        """Yield one key per event, which the timeline uses to group similar events.

        The key is None if the timeline hides the event. For example, it hides the deletion of a
        preempted pod, because the preemption event already mentions that pod.
        """
        victims: set[tuple[Seconds, str]] = set()
        for event in self.world.events:
            if event.code == "preempts":
                victims = {(event.at_seconds, key) for key in event.facts["victims"]}
            is_victim = event.code == "deleted" and (event.at_seconds, event.pod.key) in victims
            # `anyway` has the pods of preemptions that happen even without the drain.
            if is_victim or self.simulated.anyway.involves(event.pod):
                yield None
            else:
                yield self._merge_key(event)

    def _merge_key(self, event: SimulationEvent) -> _MergeKey | None:
        """Return the key by which the timeline merges events; None if the event is not shown."""
        if event.code not in _TIMELINE_CODES or is_one_per_node(event.pod.pod):
            return None
        detail = str(event.facts.get("why") or event.facts.get("budgets") or "")
        if event.code in ("not-created", "quota"):
            detail = f"{event.workload} {event.facts['sentence']}"
        if event.code == "operator":
            detail = event.facts["sentence"]
        if event.code == "unschedulable":
            detail = str(event.facts["causes"])
        return _MergeKey(event.at_seconds, event.code, detail)

    @staticmethod
    def _node_entry(node_event: NodeEvent) -> DrainEvent:
        """Return the entry of the timeline for an action on a node, such as a cordon."""
        predicate = {
            "not-drained": "is not empty, and kubectl drain gives up",
            "refused": "keeps its pods: kubectl drain refuses to begin",
            "waits": "is not empty, and nothing changes any more: kubectl drain waits forever",
        }.get(node_event.action, node_event.action)
        return DrainEvent(
            node_event.at,
            node_event.action,
            (),
            (node_event.node,),
            f"{node_event.node} {predicate}",
        )

    def _pod_entry(self, code: str, events: list[SimulationEvent]) -> DrainEvent:
        """Return the one entry of the timeline for merged events, which all have this code."""
        first = events[0]
        pods = tuple(event.pod.key for event in events)
        nodes = tuple(dict.fromkeys(event.node for event in events if event.node))
        names = join_names(pods)
        detail = ""
        match code:
            case "deleted":
                why = first.facts["why"]
                message = f"{names} evicted" if why == "evicted" else f"{names} deleted"
                detail = "" if why == "evicted" else why
            case "eviction-refused":
                verb = inflect(len(pods), "stays", "stay")
                message = f"{names} {verb} for now"
                detail = f"{join_names(first.facts['budgets'])} allows no eviction"
            case "preempts":
                message = f"{names} evicts {join_names(first.facts['victims'])} on {first.node}"
                violated_budgets = first.facts["budgets"]
                detail = f"against {join_names(violated_budgets)}" if violated_budgets else ""
            case "unschedulable":
                message = f"{names} Pending"
                detail = format_rejection(first.facts["causes"], first.facts["nodes"])
            case "ready":
                message = f"{names} Ready on {join_names(nodes)}"
            case "operator":
                message = first.facts["sentence"]
            case "not-created" | "quota":
                message = f"a new pod of {first.workload} is not created"
                return DrainEvent(
                    first.at_seconds,
                    _TIMELINE_CODES[code],
                    (),
                    (),
                    message,
                    first.facts["sentence"],
                )
            case "not-ready":
                message = f"{names} on {join_names(nodes)}, not Ready"
            case _:
                message = f"{names} cannot start on {first.node}"
                detail = str(first.facts.get("sentence", ""))
        node_of_each_pod = tuple(event.node for event in events)
        stop_times: tuple[Seconds | None, ...] = ()
        if code == "deleted":
            stop_times = tuple(self.stop_time_by_uid.get(event.pod.uid) for event in events)
        return DrainEvent(
            first.at_seconds,
            _TIMELINE_CODES[code],
            pods,
            nodes,
            message,
            detail,
            node_of_each_pod,
            stop_times,
        )
