"""The report of a simulated drain or node upgrade, with its outcome, blocked pods and workloads."""

from collections import Counter
from collections.abc import Iterator
from itertools import groupby
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.scenarios.drain.kubectl import NEEDED_OPTION, BlockReason, UnevictedPod
from kschedx.changes.scenarios.drain.local_data import lost_claims, tied_node
from kschedx.changes.scenarios.drain.maintenance import NodeStep, SimulatedMaintenance
from kschedx.changes.scenarios.drain.report import (
    BlockedPod,
    BudgetUse,
    DrainedNodeRun,
    DrainEvent,
    DrainOutcome,
    DrainRun,
)
from kschedx.changes.scenarios.summary import victims_of
from kschedx.diagnosis.explain.autoscaling.simulated import not_checked_in
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.budgets import format_budget_limit, never_allows
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.ownership import KRUISE_DAEMON_SET, Owner, is_one_per_node
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.engine.decision import format_rejection
from kschedx.replay.simulate.controllers.disruption import covered_pods, uncountable_pods
from kschedx.replay.simulate.effect_reader import why_not_simulated
from kschedx.replay.simulate.end_state import EndState
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import DrainEndState, Outcome
from kschedx.replay.simulate.scheduling import why_pending

_REFUSED: Final = {
    BlockReason.NO_CONTROLLER: "no controller would recreate it",
    BlockReason.LOCAL_DATA: "emptyDir volumes, whose data would be lost",
    BlockReason.DAEMON_SET: "managed by a DaemonSet",
}
_CODES: Final = {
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


def describe(simulated: SimulatedMaintenance) -> DrainRun:
    """Return the report of one simulated run of a drain or node upgrade."""
    return _Description(simulated).run()


class _Description:
    def __init__(self, simulated: SimulatedMaintenance) -> None:
        self.simulated = simulated
        self.world = simulated.world
        self.nodes = set(simulated.maintenance.nodes)
        self.not_simulated: dict[Owner, str] = {}
        self._left_pending = simulated.left_pending
        self.stopped = {e.pod.uid: e.at for e in self.world.events if e.code == "stopped"}

    def run(self) -> DrainRun:
        simulated = self.simulated
        nodes = tuple(
            DrainedNodeRun(
                each.node, each.drained, each.began, each.ended - each.began, each.evicted
            )
            for each in simulated.drained
        )
        blocked = simulated.all_blocked
        outcome = self._outcome()
        world = self.world
        nobody = Owner("Node", "", "")
        return DrainRun(
            outcome=outcome,
            end_state=self._end_state(completes=outcome is DrainOutcome.COMPLETES),
            preemption=EndState(world, nobody, world.initial, simulated.result.reader).outcome(),
            stopped_at=simulated.stopped_at,
            nodes=nodes,
            blocked=tuple(
                BlockedPod(
                    each.pod.key, each.pod.node, each.why.value, each.budgets, self._why(each)
                )
                for each in blocked
            ),
            held_by=tuple(
                dict.fromkeys(line for each in blocked for line in self._budget_obstacles(each))
            ),
            budgets=tuple(self._budgets()),
            came_back=tuple(self._came_back()),
            preempted=victims_of(simulated.own_events),
            timeline=tuple(self._timeline()),
            not_checked=self._unsimulated_waits()
            or tuple(doubt.message for doubt in simulated.doubts)
            or tuple(f"{key}: {why}" for key, why in sorted(not_checked_in(self.world).items())),
        )

    def _end_state(self, *, completes: bool) -> DrainEndState:
        """Return how the drain ends. The data of pods that it has created does not count."""
        simulated = self.simulated
        plan = self.simulated.maintenance
        initial = self.world.initial
        deleted = (event.pod for event in simulated.own_events if event.code == "deleted")
        old = (live for live in deleted if live.node and initial.has(live) and not live.terminal)
        outcomes = tuple(self._outcomes())
        pods = self.world.store.pods
        waiting = ((each.workload, pods[key]) for each in outcomes for key in each.pending)
        return DrainEndState(
            completes,
            max((step.at for step in simulated.steps), default=0),
            () if plan.replacement else plan.nodes,
            outcomes,
            simulated.effects,
            tuple(live.key for live in old if simulated.operators.has_local_data(live)),
            lost_claims(simulated),
            tuple((name, key) for name, live in waiting for key in tied_node(live, simulated)[1]),
        )

    def _outcome(self) -> DrainOutcome:
        if not self.world.settled:
            return DrainOutcome.NOT_CHECKED
        if self.simulated.stopped_at:
            is_open = self._unsimulated_waits() or self.simulated.may_have_no_blocker
            return DrainOutcome.NOT_CHECKED if is_open else DrainOutcome.STUCK
        if self.world.not_checked or self.simulated.doubts:
            return DrainOutcome.NOT_CHECKED
        forced = any(not each.drained for each in self.simulated.drained)
        return DrainOutcome.BY_FORCE if forced else DrainOutcome.COMPLETES

    def _unsimulated_waits(self) -> tuple[str, ...]:
        """Return notes if the drain may be stuck only because some pods are not simulated.

        This happens when a disruption budget waits for replacement pods that the simulation cannot
        create or check.
        """
        missing: dict[str, str] = {}
        index = self.world.initial.budgets
        for event in self.world.events:
            owner = event.workload
            if event.code == "deleted" and owner is not None and not self.world.simulates(owner):
                missing.update(dict.fromkeys(index.of(event.pod.pod), why_not_simulated(owner)))
        for key, why in not_checked_in(self.world).items():
            if key in self.world.store.pods:
                pod = self.world.store.pods[key].pod
                missing.update(dict.fromkeys(index.of(pod), f"{key} is not checked: {why}"))
        stopped = [b for b in self.simulated.all_blocked if b.pod.node == self.simulated.stopped_at]
        if any(blocked.why is not BlockReason.BUDGET for blocked in stopped):
            return ()
        budgets = dict.fromkeys(blocked.budgets[0] for blocked in stopped)
        if not budgets.keys() <= missing.keys():
            return ()
        return tuple(
            f"PodDisruptionBudget {key} waits for new pods, but {missing[key]}" for key in budgets
        )

    # Why a pod stays

    def _why(self, blocked: UnevictedPod) -> str:
        match blocked.why:
            case BlockReason.NO_CONTROLLER | BlockReason.LOCAL_DATA | BlockReason.DAEMON_SET:
                option = NEEDED_OPTION[blocked.why]
                what = _REFUSED[blocked.why]
                has_data = self.simulated.operators.has_local_data(blocked.pod)
                if blocked.why is BlockReason.LOCAL_DATA and not has_data:
                    what = "emptyDir volumes, which are only scratch space"
                if blocked.why is BlockReason.NO_CONTROLLER and operator_of(blocked.pod.pod):
                    what = f"{operator_of(blocked.pod.pod)} owns it, but not as its controller"
                return f"{what}; kubectl drain refuses to delete such pods without {option}"
            case BlockReason.SEVERAL_BUDGETS:
                budgets = f"PodDisruptionBudgets {join_names(blocked.budgets)}"
                return f"{budgets} all cover it, which eviction does not support"
            case BlockReason.COMES_BACK:
                return "it tolerates the cordon, and replaces an evicted pod on the same node"
            case BlockReason.TERMINATING:
                return self._why_terminating(blocked.pod)
            case BlockReason.BUDGET | BlockReason.NOT_COUNTED:
                key = blocked.budgets[0]
                status = self.world.snapshot.all(PodDisruptionBudget)[key].status
                if blocked.why is BlockReason.NOT_COUNTED or not status.expected_pods:
                    return f"PodDisruptionBudget {key} cannot be counted, and allows no eviction"
                needs = f"needs {format_count(status.desired_healthy, 'Ready pod')}"
                return f"PodDisruptionBudget {key} {needs} and has {status.current_healthy}"

    def _why_terminating(self, live: LivePod) -> str:
        live = self.world.store.pods.get(live.key) or live
        if live.node in self.world.initial.dead_nodes:
            return f"deleted, but {self.world.initial.why_dead(live.node)}"
        if finalizers := live.pod.holding_finalizers:
            return f"deleted, but held by finalizer {join_names(finalizers)}"
        if live.stuck:
            return "deleted, but not stopped long after its grace period"
        return "deleted, but not stopped before the timeout"

    def _budget_obstacles(self, blocked: UnevictedPod) -> Iterator[str]:
        """Yield the reasons why the blocked pod's budget allows no eviction."""
        if blocked.why not in (BlockReason.BUDGET, BlockReason.NOT_COUNTED):
            return
        key = blocked.budgets[0]
        budget = self.world.snapshot.all(PodDisruptionBudget)[key]
        expected = budget.status.expected_pods
        if unscaled := uncountable_pods(self.world, key):
            owners = join_names(sorted({str(live.owner) for live in unscaled}))
            yield f"{key} also covers pods of {owners}, without a scale subresource"
        if obstacle := self.simulated.operators.obstacle(key, blocked.pod):
            yield f"{key} {obstacle.cause}"
        if obstacle or unscaled or not expected or budget.status.sync_failed:
            return
        if never_allows(budget.spec, expected):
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

    def _workload(self, live: LivePod) -> Owner | None:
        """Return the pod's workload, or the pod itself if it has none.

        The result is None for DaemonSet pods and static pods.
        """
        owner = self.world.store.workload_of(live)
        if is_one_per_node(live.pod) and owner is not None and owner.kind != KRUISE_DAEMON_SET:
            return None
        if owner is not None and not self.world.simulates(owner):
            self.not_simulated[owner] = why_not_simulated(owner)
        if owner is None and (operator := operator_of(live.pod)):  # as OLM owns its catalogs' pods
            self.not_simulated[Owner.of(live.pod)] = Unknown.MAY_RECREATE.of(operator, live.key)
        return owner or Owner.of(live.pod)

    def _outcomes(self) -> list[Outcome]:
        """Return the outcome of each workload that the drain affects, the worst first."""
        events: dict[Owner | None, list[SimulationEvent]] = {}
        for event in self.simulated.own_events:
            events.setdefault(self._workload(event.pod), []).append(event)
        outcomes = (
            self._outcome_of(workload, own)
            for workload, own in events.items()
            if workload and any(e.code in ("deleted", "eviction-refused", "gone") for e in own)
        )
        return sorted(
            outcomes,
            key=lambda o: (o.ready_after - o.ready_before, o.lowest_ready > 0, str(o.workload)),
        )

    def _outcome_of(self, workload: Owner, events: list[SimulationEvent]) -> Outcome:
        world = self.world
        reader = self.simulated.result.reader
        outcome = EndState(world, workload, world.initial, reader, events).outcome()
        pending = [live.key for live in self._left_pending if self._workload(live) == workload]
        doubt = next(filter(None, map(not_checked_in(world).get, reversed(pending))), "")
        not_checked = doubt or self.not_simulated.get(workload, "")
        return replace(outcome, pending=() if doubt else tuple(pending), not_checked=not_checked)

    def _came_back(self) -> Iterator[str]:
        """Yield the new pods that were scheduled onto a drained node despite its cordon."""
        nodes = self.world.cluster.nodes
        for live in self.world.store.pods.on_nodes(self.nodes):
            new = self.simulated.is_new(live) and not is_one_per_node(live.pod)
            # A pod that names its node keeps that name when an upgrade has removed the node.
            if new and (live.node not in nodes or nodes[live.node].node.spec.unschedulable):
                yield live.key

    # Budgets

    def _budgets(self) -> Iterator[BudgetUse]:
        """Yield the disruption budgets that delayed or prevented evictions.

        The budget that affected the most pods comes first.
        """
        events = (event for event in self.world.events if event.code == "eviction-refused")
        by_pod = {event.pod.uid or event.pod.key: event.facts["budgets"] for event in events}
        refused = Counter[str](key for budgets in by_pod.values() for key in budgets)
        for blocked in self.simulated.all_blocked:
            if blocked.why is BlockReason.SEVERAL_BUDGETS:
                refused.update(blocked.budgets)
        for key, count in sorted(refused.items(), key=lambda item: (-item[1], item[0])):
            budget = self.world.snapshot.get(PodDisruptionBudget, key)
            if budget is None:  # a script has deleted it since
                continue
            pods = self.world.initial.covered_pods(key)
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
        steps = list(self.simulated.steps)
        events = self.world.events
        seen: set[tuple[str, str]] = set()
        keys = list(self._merge_keys())
        for moment, group in groupby(range(len(events)), key=keys.__getitem__):
            numbers = list(group)
            while steps and steps[0].events <= numbers[0]:
                yield self._step(steps.pop(0))
            if moment is None:
                continue
            chosen = [events[number] for number in numbers]
            if moment[1] == "unschedulable":  # once for each pod, although the scheduler retries it
                chosen = [event for event in chosen if (event.pod.key, event.pod.uid) not in seen]
                seen.update((event.pod.key, event.pod.uid) for event in chosen)
            if chosen:
                yield self._event(moment[1], chosen)
        yield from map(self._step, steps)

    def _merge_keys(self) -> Iterator[tuple[object, str, str] | None]:
        """Yield one key per event, which the timeline uses to group similar events.

        The key is None if the timeline hides the event. For example, it hides the deletion of a
        preempted pod, because the preemption event already mentions that pod.
        """
        victims: set[tuple[Seconds, str]] = set()
        for event in self.world.events:
            if event.code == "preempts":
                victims = {(event.at, key) for key in event.facts["victims"]}
            announced = event.code == "deleted" and (event.at, event.pod.key) in victims
            yield (
                None
                if announced or self.simulated.anyway.has(event.pod)
                else self._merge_key(event)
            )

    def _merge_key(self, event: SimulationEvent) -> tuple[object, str, str] | None:
        """Return the key by which the timeline merges events; None if the event is not shown."""
        if event.code not in _CODES or is_one_per_node(event.pod.pod):
            return None
        about = str(event.facts.get("why") or event.facts.get("budgets") or "")
        if event.code in ("not-created", "quota"):
            about = f"{event.workload} {event.facts['sentence']}"
        if event.code == "operator":
            about = event.facts["sentence"]
        if event.code == "unschedulable":
            about = str(event.facts["causes"])
        return event.at, event.code, about

    @staticmethod
    def _step(step: NodeStep) -> DrainEvent:
        words = {
            "not-drained": "is not empty, and kubectl drain gives up",
            "refused": "keeps its pods: kubectl drain refuses to begin",
            "waits": "is not empty, and nothing changes any more: kubectl drain waits forever",
        }.get(step.action, step.action)
        return DrainEvent(step.at, step.action, (), (step.node,), f"{step.node} {words}")

    def _event(self, code: str, events: list[SimulationEvent]) -> DrainEvent:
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
                broken = first.facts["budgets"]
                detail = f"against {join_names(broken)}" if broken else ""
            case "unschedulable":
                message = f"{names} Pending"
                detail = format_rejection(first.facts["causes"], first.facts["nodes"])
            case "ready":
                message = f"{names} Ready on {join_names(nodes)}"
            case "operator":
                message = first.facts["sentence"]
            case "not-created" | "quota":
                message = f"a new pod of {first.workload} is not created"
                return DrainEvent(first.at, _CODES[code], (), (), message, first.facts["sentence"])
            case "not-ready":
                message = f"{names} on {join_names(nodes)}, not Ready"
            case _:
                message = f"{names} cannot start on {first.node}"
                detail = str(first.facts.get("sentence", ""))
        places = tuple(event.node for event in events)
        until = tuple(self.stopped.get(event.pod.uid) for event in events)
        until = until if code == "deleted" else ()
        return DrainEvent(first.at, _CODES[code], pods, nodes, message, detail, places, until)
