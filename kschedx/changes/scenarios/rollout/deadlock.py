"""Why a simulated rollout gets stuck: the cause, its rows, and the short timeline."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.changes.scenarios.pending_pod import (
    evidence_with_autoscaler,
    pending_summary,
    with_old_pods,
)
from kschedx.changes.scenarios.pods import name_pods, state_on_node, why_not_removed
from kschedx.changes.scenarios.rollout.description import format_requests
from kschedx.changes.scenarios.rollout.report import Competitor, KeyEvent, NewPod, RolloutRun
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.rows.refusals import refusal_reason, refusal_rows
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.diagnosis.rows.workloads import max_unavailable_row
from kschedx.model.cluster.attachments import AttachedElsewhere
from kschedx.model.cluster.clock import format_duration, format_roughly
from kschedx.model.cluster.daemon_pods import target_node_of
from kschedx.model.cluster.names import describe_outranking, name_owner, relative_name
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.quotas import REPLICA_SETS, QuotaRefusal
from kschedx.replay.simulate.events import SimulationEvent
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.rollout import SimulatedRollout

_MIN_KEY_EVENTS: Final = 3
"""A shorter timeline would only repeat the verdict."""
_MAX_KEY_EVENTS: Final = 5
_LONG_WAIT_SECONDS: Final = 120


class PodNames(Record):
    """The names of a simulated rollout's pods. Generated names mean nothing to the reader."""

    rollout: SimulatedRollout
    new_pod: NewPod | None

    def name_own_pod(self, live: LivePod) -> str:
        """Name a pod of the workload, such as "pod db-0" or "the new pod"."""
        rollout = self.rollout
        first = rollout.world.initial.store.pods.get(live.key)
        existed = first is not None and first.uid == live.uid
        if rollout.item.has_ordinals:
            return f"{'pod' if existed or first is None else 'the new'} {live.pod.name}"
        is_new = live in rollout.new
        if existed and not (is_new and rollout.old):
            is_old = live.node and not is_new
            return f"the old pod on {live.node}" if is_old else f"pod {live.pod.name}"
        return "the new pod"

    def has_name(self, live: LivePod) -> bool:
        """Return whether the reader knows the pod, as it has an ordinal or exists already."""
        return self.rollout.item.has_ordinals or self.rollout.world.initial.has(live)

    def old(self, live: LivePod) -> str:
        """Name a pod that the rollout has deleted."""
        return live.pod.name if self.rollout.item.has_ordinals else "an old pod"

    def other(self, key: str) -> str:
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
    new_pod: NewPod | None

    @cached_property
    def _names(self) -> PodNames:
        return PodNames(self.rollout, self.new_pod)

    def summary(self) -> Summary:
        """Return the cause, with the strategy's part in it."""
        if self.rollout.doubted_pods:
            return self._no_recovery()
        summary = self._cause()
        is_said = any(row.label is Label.STRATEGY for row in summary.rows)
        return summary if is_said else summary.with_rows(*self._strategy_rows())

    def _cause(self) -> Summary:
        rollout = self.rollout
        live = self.rollout.stuck_pod
        if refusal := next(rollout.refusals, None):
            rows = tuple(refusal_rows(refusal))
            is_set = isinstance(refusal, QuotaRefusal) and refusal.resource == REPLICA_SETS
            symptom = f"its new {'ReplicaSet' if is_set else 'pod'} is refused"
            return Summary(refusal_reason(refusal), rows, symptom=symptom)
        if live is None and (seconds := rollout.controller.aborts_after) is not None:
            slow = f"its new pods need more than {format_duration(seconds)} to become available"
            return Summary("it misses its progress deadline", (Row(Label.WHY, slow),))
        if live is None:
            return Summary("its controller does not create the next pod")
        if not live.node:
            summary = self._taken(live) if self._holders else self._pending(live)
            if not self._holders and (where := self._where_it_stops(live, summary.cause)):
                return replace(summary, symptom=where)
            # That a nameless pod stays Pending follows from the cause.
            return summary if self._names.has_name(live) else replace(summary, symptom="")
        name = self._names.name_own_pod(live)
        if live.terminating:
            return Summary(f"{name} {why_not_removed(rollout.world, live)}")
        if obstacle := rollout.world.cannot_start.get(live.uid):
            return Summary(obstacle.clause, symptom=f"{name} {obstacle.predicate}")
        for volume in rollout.blocking_volumes(live):
            return self._volume_elsewhere(live, volume)
        state = Row(Label.WHY, f"it {state_on_node(live, rollout.world)}")
        return Summary(f"{name} does not become Ready", (state,))

    def _no_recovery(self) -> Summary:
        """Explain a rollout that completes only if its pods that are not Ready recover."""
        pods = self.rollout.doubted_pods
        world = self.rollout.world
        young = world.initial.unready.young
        first = min(pods, key=lambda live: live.key in young)
        who = inflect(len(pods), f"pod {first.pod.name} is", f"{len(pods)} of its pods are")
        if first.key in young:
            why = f"pod {first.pod.name} has just started, and no pod of its revision is Ready"
            rows = Row(Label.WHY, why), Row(Label.UNSURE, "it is stuck only if that lasts")
            return Summary(f"{who} not Ready yet", rows)
        why = f"pod {first.pod.name} {state_on_node(first, world)}"
        doubt = "it is stuck only if the new pods do not become Ready either"
        return Summary(f"{who} not Ready now", (Row(Label.WHY, why), Row(Label.UNSURE, doubt)))

    def _pending(self, live: LivePod) -> Summary:
        world = self.rollout.world
        evidence = evidence_with_autoscaler(world, live)
        if self._may_lack_only_surge(live):
            evidence = with_old_pods(evidence, world)
        summary = pending_summary(evidence, self._names.name_own_pod(live), world.initial.cluster)
        for old in (each for each in self.rollout.not_ready if each.terminating):
            stays = f"{self._names.name_own_pod(old)} {why_not_removed(world, old)}"
            return summary.with_rows(Row(Label.WHY, stays))
        return summary

    def _may_lack_only_surge(self, live: LivePod) -> bool:
        """Return whether the rollout would go on if an old pod made way for the stuck one."""
        rollout = self.rollout
        if rollout.item.one_per_node:
            return rollout.item.needs_spare_capacity
        if any(new.node for new in rollout.new) or not all(old.active for old in rollout.old):
            return False
        # One larger pod may fit in place of all old ones, although the other replicas would not.
        has_grown = any(
            amount > old.view.requests.get(resource, 0)
            for old in rollout.old
            for resource, amount in live.view.requests.items()
        )
        return self.run.wanted == 1 or not has_grown

    def _volume_elsewhere(self, live: LivePod, volume: AttachedElsewhere) -> Summary:
        claim = relative_name(volume.claim, self.rollout.owner.namespace)
        old = {each.key for each in self.rollout.old}
        users = ("the old pod" if key in old else self._names.other(key) for key in volume.pods)
        rows = [Row(Label.NEEDS, f"the volume of claim {claim} on {live.node}")]
        if names := join_few_names(list(dict.fromkeys(users))):
            rows.append(Row(Label.USED_BY, f"{names}, on {volume.node}"))
        else:
            rows.append(Row(Label.FOUND, f"it stays attached to {volume.node}"))
        cause = f"the volume of claim {claim} attaches to only one node at a time"
        return Summary(cause, tuple(rows), symptom=f"{self._names.name_own_pod(live)} cannot start")

    @cached_property
    def _holders(self) -> list[Competitor]:
        """The pods of other workloads that took room which the rollout had freed, and needs."""
        keys = next((wait.competitors for wait in self.run.waits if wait.competitors), ())
        return list({c.pod: c for c in self.run.thieves if c.pod in keys}.values())

    def _taken(self, live: LivePod) -> Summary:
        """Explain a pod that stays Pending because others take the room of an old pod."""
        first, *more = self._holders
        other = self._names.other(first.pod)
        waited = first.waiting_seconds or 0
        needs = Row(Label.NEEDS, format_requests(live.view.requests))
        symptom = f"{self._names.name_own_pod(live)} stays Pending"
        if self.new_pod is not None:
            old = self._names.old(self._freed_for(first) or live)
            rows: tuple[Row, ...] = (
                needs,
                Row(Label.WHY, f"{other} needs {first.takes}, and fits no node now"),
                Row(Label.WHY, f"if it is created just when {old} stops, it gets {first.node}"),
            )
            return Summary(f"{other} could take the room of an old pod", rows)
        is_long = waited >= _LONG_WAIT_SECONDS
        waits = f"has been Pending for {format_roughly(waited)}" if is_long else "is Pending"
        why = f"{other} {waits} and needs {first.takes}, so it gets {first.node} first"
        takers = f"{other} and {format_count(len(more), 'other pod')}" if more else other
        cause = f"{takers} {inflect(len(self._holders), 'takes', 'take')} its place"
        rows = needs, Row(Label.WHY, why)
        if clause := describe_outranking(self.rollout.world.store.pods[first.pod].pod, live.pod):
            rows += (Row(Label.WHY, f"{other} {clause}"),)
        if self.run.has_more_competitors:
            rows += (Row(Label.WHY, "without it, other waiting pods would take that room"),)
        return Summary(cause, rows, symptom=symptom)

    def _where_it_stops(self, live: LivePod, cause: str) -> str:
        """Return on which nodes, or after how many pods, the room ends.

        Return "" at the first pod, or if `cause` names the only node.
        """
        rollout = self.rollout
        if rollout.item.one_per_node:
            waiting = (each.pod for each in rollout.not_ready if not each.node)
            nodes = sorted(filter(None, map(target_node_of, waiting)))
            if not nodes or (len(nodes) == 1 and nodes[0] in cause):
                return ""
            return f"it stops at {join_few_names(nodes)}"
        count = sum(each.active and bool(each.node) for each in rollout.new)
        if not count or live not in rollout.new or self._names.has_name(live):
            return ""
        pods = "new pods" if self.run.end_state.replaces_pods else "pods"
        return f"only {count} of its {pods} {inflect(count, 'fits', 'fit')}"

    def _freed_for(self, competitor: Competitor) -> LivePod | None:
        """Return the workload's last pod that stopped on the competitor's node before it came."""
        last = None
        for event in self._events:
            if event.code == "bound" and event.pod.key == competitor.pod:
                break
            is_own = event.workload == self.rollout.owner
            if event.code == "stopped" and is_own and event.node == competitor.node:
                last = event.pod
        return last

    def _strategy_rows(self) -> Iterator[Row]:
        """Yield the setting that keeps the old pods."""
        rollout = self.rollout
        item = self.rollout.item
        stuck = self.rollout.stuck_pod
        old = sum(live.active and live != stuck for live in rollout.old)
        step = self.run.strategy_step
        limits = item.replica_limits
        # A pod that has a node and cannot start would be stuck with any strategy.
        is_kept_off = stuck is not None and (not stuck.node or any(rollout.blocking_volumes(stuck)))
        needs_room = (stuck in rollout.new and is_kept_off) or any(
            isinstance(refusal, QuotaRefusal) and refusal.need and refusal.resource != REPLICA_SETS
            for refusal in self.run.refusals
        )
        if not old:
            return
        if item.one_per_node and item.has_simple_rollout:
            limit = item.max_unavailable_of(self.run.wanted)
            down = len(rollout.not_ready)
            if down >= limit:
                pods = f"{format_count(down, 'pod')} {inflect(down, 'is', 'are')} down"
                text = f"maxUnavailable {limit} lets no more old pods stop while {pods}"
                # That a rollout ends at the first pod that does not start surprises nobody.
                yield Row(Label.STRATEGY, text, is_detail=limit == 1)
        elif step is not None and step.name and needs_room:
            new = inflect(step.new_pods, "the new one is", f"{step.new_pods} new ones are")
            yield Row(Label.STRATEGY, f"keeps {format_count(old, 'old pod')} until {new} Ready")
        elif limits is not None and limits.max_unavailable and needs_room:
            yield max_unavailable_row(limits.max_unavailable)
        elif item.surge_pods and needs_room:
            yield Row(Label.STRATEGY, f"{item.why_none_unavailable}, so no old pod stops first")

    # Timeline

    @property
    def _events(self) -> Iterator[SimulationEvent]:
        return iter(self.rollout.events[self.rollout.world.changes[0][1] :])

    def key_events(self) -> tuple[KeyEvent, ...]:
        """Return the last events that leave a pod Pending, if another pod takes its room.

        Any other timeline would only repeat the verdict.
        """
        stuck = self.rollout.stuck_pod
        if stuck is None or stuck.node or self.run.is_refused or not self.run.outcome.finding:
            return ()
        if not self._holders:
            return ()
        lines: dict[str, KeyEvent] = {}
        for event in self._events:
            if event.code == "ready" and event.workload == self.rollout.owner:
                lines.clear()  # the steps before this one went well
            elif message := self._describe(event, stuck):
                lines.setdefault(message, KeyEvent(event.at, message))
        return tuple(lines.values())[-_MAX_KEY_EVENTS:] if len(lines) >= _MIN_KEY_EVENTS else ()

    def _describe(self, event: SimulationEvent, stuck: LivePod) -> str:
        """Describe an event, such as "db-0 is deleted on n1"; empty if the timeline omits it."""
        live = event.pod
        is_own = event.workload == self.rollout.owner
        match event.code:
            case "deleted" if is_own and event.node:
                return f"{self._names.old(live)} is deleted on {event.node}"
            case "stopped" if is_own:
                requests = live.view.requests
                frees = f" and frees {format_requests(requests)}" if any(requests.values()) else ""
                return f"{self._names.old(live)} stops on {event.node}{frees}"
            case "bound" if any(live.key == competitor.pod for competitor in self._holders):
                return f"{self._names.other(live.key)} takes that room"
            case "unschedulable" if (live.key, live.uid) == (stuck.key, stuck.uid):
                return f"{self._names.name_own_pod(live)} stays Pending"
        return ""
