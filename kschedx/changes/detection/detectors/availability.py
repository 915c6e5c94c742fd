"""The risks that the Ready pods of each workload show: too few of them, or none any more."""

import sys
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_count, format_range, inflect, join_few_names, noun_and_names
from kschedx.changes.detection.next_restart import weight_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.missing_pods import (
    failure_of,
    has_unknown_roles,
    why_missing,
    why_undecided,
)
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic, certainty_verb
from kschedx.diagnosis.rows.effects import effect_workload_name
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.claims import exclusive_claims
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.daemon_pods import target_node_of, why_excluded
from kschedx.model.cluster.majority import lacks_majority
from kschedx.model.cluster.ownership import Owner, workload_kind
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.kinds import BY_TYPE, OPERATED
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import active_pods_of, budgets_left_broken
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

_ASKED_FOR: Final = {Disruption.EVICTED, Disruption.DELETED, Disruption.TAINTED}
"""The ways in which the user stops a pod on purpose."""


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the risks of each workload, and those of the control plane and of webhooks."""
    world = change.world
    drain = change.drain
    unknown = {e.worst.owner for e in change.rollouts if e.outcome is RolloutOutcome.NOT_CHECKED}
    feared = drain.worst.needing_recovery(drain.run.losing) if drain and world.settled else ()
    effects = (
        # How a rollout ends may be unknown. The pods that it stops first are gone all the same.
        replace(e, not_checked="its rollout is not checked")
        if e.is_short and e.owner in unknown
        else e
        for e in (change.effects if world.settled else ())
        if not (e.is_short and str(e.owner) in feared)
    )
    for place, risk in enumerate(sorted(workload_risks(world, effects), key=lambda e: e.order)):
        yield explained(risk, change) if place < change.options.explains else risk
    if world.stopped_because:  # this comes before the loss of any workload
        clause = "the control plane would stop, and replace no pod"
        yield Risk(RiskCode.LOSS, None, clause, world.stopped_because, weight=(sys.maxsize,))
    yield from _of_webhooks(world)
    yield from _deleted(change)
    for origin in change.preemptions:
        victims = risks_of_victims(change.placed.world, origin.effects)
        yield from caused_by_preemption(origin, victims)


def explained(risk: Risk, change: ChangeResult) -> Risk:
    """Return a loss with the reason why the pods do not come back."""
    if risk.code is not RiskCode.LOSS or risk.effect is None or risk.effect.owner.kind == BARE_POD:
        return risk
    if (own := change.summaries.get(risk.effect.owner)) and own.cause:
        return replace(risk, cause=own.reason)
    world = change.run_with(risk).world
    new_pod = "" if risk.cause else "its new pod"
    why = why_missing(world, risk.effect.owner, new_pod)
    if risk.cause and why.cause:  # the verdict has room for the preemption only
        return replace(risk, rows=(Row(Label.WHY, why.reason, is_replayed=True),))
    return replace(risk, cause=why.reason or risk.cause, rows=why.rows)


def _of_webhooks(world: World) -> Iterator[Risk]:
    """Yield the harm to all other workloads if a webhook loses its last Ready pod."""
    down = sorted({each.webhook.name for each in world.webhooks.without_endpoint()})
    brief = sorted(world.webhooks.interrupted.keys() - down)
    worst = ", or for good if it refuses its own new pod" if world.webhooks.doubted else ""
    for names, when in ((down, "from then on"), (brief, f"until it is back{worst}")):
        if names:
            hooks = noun_and_names("admission webhook", names)
            clause = f"new pods that need {hooks} would be refused {when}"
            risk = Risk(RiskCode.OUTAGE, None, clause, "it loses its last Ready pod")
            # That concerns every workload, so it comes before the webhook's own outage.
            yield replace(risk, weight=(2,), is_unavoidable=names is brief and not worst)


def _deleted(change: ChangeResult) -> Iterator[Risk]:
    """Yield the deleted workloads that no effect shows, such as CronJobs."""
    world = change.world
    shown = {each.workload for each in change.effects}
    for write in (each for each in change.writes if each.is_deletion and each.name not in shown):
        if (item := write.old) is None or world.snapshot.get(type(item), key_of(item)):
            continue
        is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
        if isinstance(item, Rollable) or is_scheduled or BY_TYPE.get(type(item)) in OPERATED:
            clause = f"{write.name} would be deleted"
            yield Risk(RiskCode.REMOVED, write.name, clause, line=change.line_of(write))


def risks_of_victims(world: World, effects: Iterable[Effect]) -> Sequence[Risk]:
    """Return the risks of the workloads that new pods preempt, the worst first."""
    return Assessment.of(workload_risks(world, (e for e in effects if e.is_bystander))).risks


def caused_by_preemption(origin: RiskOrigin, risks: Sequence[Risk]) -> list[Risk]:
    """Return the risks of the victims. If these are new pods too, they have none of their own."""
    found = [risk.caused_by(RiskTopic.PREEMPTS, origin) for risk in risks]
    return found or [Risk.of(RiskCode.PREEMPTION, RiskTopic.PREEMPTS, origin)]


def workload_risks(world: World, effects: Iterable[Effect]) -> Iterator[Risk]:
    """Yield the risks of each workload. A loss has no cause yet, since that takes a replay."""
    for effect in effects:
        if not effect.is_routine:
            yield from _Touched(world, effect).risks()


def preemptors_of(victim: Owner, world: World) -> list[LivePod]:
    """Return the pods that have preempted those of a workload, as they were while they waited."""
    keys = {live.key for live in active_pods_of(victim, world.initial.store)}
    preemptions = (event for event in world.events if event.code == "preempts")
    return [event.pod for event in preemptions if keys.intersection(event.facts["victims"])]


class _Touched(Record, dict=True):
    """One workload that a change touches."""

    world: World
    effect: Effect

    def risks(self) -> Iterator[Risk]:
        effect = self.effect
        is_lost = effect.is_short and not (
            effect.not_checked or why_undecided(self.world, effect.owner)
        )
        if is_lost:
            yield self._loss()
        if effect.goes_down and not (is_lost and effect.ends_down):
            yield self._downtime()
        elif effect.broken_budgets and not is_lost and not self._is_mostly_removed:
            yield self._below_budget()
        elif Disruption.PREEMPTED in effect.disruptions and not is_lost:
            yield self._preemption()
        is_said = is_lost or effect.goes_down or effect.broken_budgets or self._is_mostly_removed
        if self._loses_majority and not is_said:
            yield self._no_majority()
        yield from self._removal()

    @cached_property
    def _pods(self) -> list[LivePod]:
        """The workload's pods before the change."""
        return active_pods_of(self.effect.owner, self.world.initial.store)

    @property
    def _item(self) -> Workload | None:
        return self.world.store.workloads.get(self.effect.owner)

    def _risk(
        self, code: RiskCode, what: str, note: str, cause: str = "", *, is_certain: bool = True
    ) -> Risk:
        effect = self.effect
        clause = f"{effect_workload_name(effect)} {certainty_verb(is_certain=is_certain)} {what}"
        is_down = effect.ends_down if code is RiskCode.LOSS else effect.goes_down
        is_partly_lost = code is RiskCode.LOSS and not is_down
        breaks_budget = is_partly_lost and any(budgets_left_broken(self.world, effect.owner))
        weight = is_down, breaks_budget, *weight_of(self._pods)
        if code is RiskCode.OUTAGE and Disruption.PREEMPTED in effect.disruptions:
            note = note if effect.is_short else f"preempted, {note}"  # a loss says it itself
        return Risk(
            code,
            effect.workload,
            clause,
            cause,
            is_certain,
            effect=effect,
            note=note,
            weight=weight,
        )

    def _loss(self) -> Risk:
        effect = self.effect
        left = self.effect.after.min
        is_certain = effect.is_surely_short
        is_preempted = Disruption.PREEMPTED in effect.disruptions
        cause = self._preemptor if is_preempted else ""
        if effect.owner.kind == BARE_POD:
            what = "not come back"
            note = "gone" if is_certain else "may be gone"
            cause = f"{cause or 'it is stopped'}, and it has no controller"
        elif failure_of(self.world, effect.owner):
            what = "fail"
            note = "fails" if is_certain else "may fail"
        elif not left:
            is_certain = not effect.after.max
            what = "end with no Ready pod"
            note = "stays down" if is_certain else "may stay down"
        else:
            count = format_range(left, effect.after.max if is_certain else left)
            stays = "stays" if is_certain else "may stay"
            what = f"end with {count} of {effect.before} pods Ready"
            note = f"{stays} short"
            if budgets_left_broken(self.world, effect.owner):
                what = f"{what}, below its budget"
                note = f"{stays} below its budget"
        note = self._with_quorum(f"preempted, {note}" if is_preempted else note)
        return self._risk(RiskCode.LOSS, what, note, cause, is_certain=is_certain)

    def _downtime(self) -> Risk:
        effect = self.effect
        time = self._duration(effect.down_seconds)
        risk = self._risk(
            RiskCode.OUTAGE,
            f"have no Ready pod {time}",
            f"down {time}",
            self._why_stopped,
            is_certain=not effect.lowest.max,
        )
        is_job = workload_kind(effect.owner.kind).runs_to_completion  # it serves nobody meanwhile
        is_only_way = len(self._pods) == 1 and _ASKED_FOR.issuperset(effect.disruptions)
        if claims := exclusive_claims(self._item):
            why = f"Recreate keeps two pods from writing to {noun_and_names('claim', claims)}"
            risk = replace(risk, rows=(Row(Label.NOTE, f"the gap is expected, as {why}"),))
        return replace(risk, is_unavoidable=is_job or is_only_way)

    def _below_budget(self) -> Risk:
        effect = self.effect
        time = self._duration(effect.dip_seconds)
        what = f"be below its budget {time}, with {effect.lowest.min} of {effect.before} pods Ready"
        note = self._with_quorum(f"below its budget {time}")
        is_certain = effect.lowest.min == effect.lowest.max
        return self._risk(RiskCode.OUTAGE, what, note, self._why_stopped, is_certain=is_certain)

    def _preemption(self) -> Risk:
        effect = self.effect
        pods = format_count(max(effect.evicted.max, 1), "pod")
        if 0 < effect.evicted.min < effect.evicted.max:
            pods = f"up to {pods}"
        time = f" {self._duration(effect.dip_seconds)}" if effect.dips else ""
        return self._risk(
            RiskCode.PREEMPTION,
            f"lose {pods}{time}",
            "preempted",
            self._preemptor,
            is_certain=effect.evicted.min > 0,
        )

    @property
    def _loses_majority(self) -> bool:
        members = len(self._pods)
        effect = self.effect
        had_one = 2 * effect.before > members
        return had_one and lacks_majority(self._item, effect.lowest.min, members)

    def _no_majority(self) -> Risk:
        effect = self.effect
        members = len(self._pods)
        time = self._duration(effect.dip_seconds)
        return self._risk(
            RiskCode.NO_MAJORITY,
            f"have only {effect.lowest.min} of its {members} pods Ready {time}",
            "no majority",
            "that stops an app which needs a majority of them",
            is_certain=2 * effect.lowest.max <= members,
        )

    @property
    def _is_mostly_removed(self) -> bool:
        return self.effect.is_subject and 2 * self.effect.wanted < self.effect.before

    def _removal(self) -> Iterator[Risk]:
        effect = self.effect
        item = self._item
        if item is None:
            stored = self.world.initial.store.workloads.get(effect.owner)
            was_in_use = self._pods or isinstance(stored, Rollable)
            if effect.is_subject and was_in_use and not effect.wanted:
                cause = "its pods keep running without it" if effect.after.min else ""
                yield self._risk(RiskCode.REMOVED, "be deleted", "deleted", cause)
        elif item.one_per_node:
            if nodes := self._abandoned_nodes():
                where = inflect(len(nodes), nodes[0], f"{len(nodes)} nodes")
                exclusion = why_excluded(item, self.world.cluster.nodes[nodes[0]])
                cause = f"it {exclusion[0]}" if exclusion else ""
                if Disruption.TAINTED in effect.disruptions:
                    cause = "it does not tolerate the new taint"
                yield self._risk(
                    RiskCode.REMOVED,
                    f"no longer run on {where}",
                    f"leaves {format_count(len(nodes), 'node')}",
                    cause,
                )
        elif self._is_mostly_removed:
            what = f"go from {effect.before} to {format_count(effect.wanted, 'pod')}"
            scaler = effect.wanted and scaler_of(ObjectIdentity.of(item), self.world.snapshot)
            note = "scaled down, until its autoscaler acts" if scaler else "scaled down"
            yield self._risk(RiskCode.REMOVED, what, note)

    def _abandoned_nodes(self) -> list[str]:
        """Return the nodes that stay, and from which the change takes a DaemonSet's pod."""
        world = self.world
        effect = self.effect
        if effect.is_short:
            return []
        served = {
            live.node or target_node_of(live.pod)
            for live in active_pods_of(effect.owner, world.store)
        }
        had = {live.node for live in self._pods if live.ready}
        left = (name for name in had - served if name in world.cluster.nodes)
        return sorted(name for name in left if not world.is_dead(name))

    def _duration(self, seconds: int) -> str:
        if self.effect.is_short and not seconds:
            return "for an unknown time"
        return f"for about {format_rounded(seconds)}" if self.effect.dips else "from then on"

    def _with_quorum(self, note: str) -> str:
        is_minority = lacks_majority(self._item, self.effect.lowest.min, self.effect.before)
        if is_minority and not has_unknown_roles(self.world, self.effect.owner):
            return f"{note}, no majority"
        return note

    @property
    def _preemptor(self) -> str:
        for live in preemptors_of(self.effect.owner, self.world):
            return f"it is preempted by {self.world.store.workload_of(live) or Owner.of(live.pod)}"
        return "it is preempted"

    @property
    def _why_stopped(self) -> str:
        effect = self.effect
        item = self._item
        if Disruption.PREEMPTED in effect.disruptions:
            return self._preemptor
        ready = [live for live in self._pods if live.ready]
        if effect.disruptions and Disruption.DELETED not in effect.disruptions:
            return _where_they_run(ready, len(self._pods)) if effect.goes_down else ""
        recreates = isinstance(item, Rollable) and item.recreates and not effect.disruptions
        if len(self._pods) == 1 and item and item.one_per_node:
            return "it runs on only one node"
        if len(self._pods) == 1:
            why = ", which its strategy Recreate stops first" if recreates else ""
            return f"it has only one replica{why}"
        if not effect.goes_down:
            return "a budget limits only evictions"
        if recreates:
            return "its strategy Recreate stops all pods first"
        return "all its pods stop before a new one is Ready"


def _where_they_run(ready: Sequence[LivePod], total: int) -> str:
    nodes = join_few_names(sorted({live.node for live in ready}))
    pod = "pod" if len(ready) == total else "Ready pod"
    which = {1: f"its only {pod} runs", 2: f"both of its {pod}s run"}
    return f"{which.get(len(ready), f'all its {pod}s run')} on {nodes}"
