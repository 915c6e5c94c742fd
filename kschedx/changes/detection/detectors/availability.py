"""Finds the workloads that a change leaves with too few Ready pods, for a time or for good.

The input is an `Effect` for each workload: its Ready pods before the change, at the lowest and in
the end. Those are ranges, because the change is simulated in several orders of events. A risk is
certain if it shows in every order. For example, 3 Ready pods, then 0, and 3 in the end give the
outage "Deployment shop/web would have no Ready pod for about 30s". A "loss" is a drop that lasts.

An effect `is_change_target` if the change is meant to alter its workload, and `is_bystander` if the
workload loses pods to a change that is not about it. It `is_expected_by_operator` if an operator
expects the loss, and `gives_way` if its pods are expendable. Its `disruptions` are what has stopped
its pods, such as an eviction.
"""

import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from enum import Enum
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, format_range, inflect, join_few_names, noun_and_names
from kschedx.changes.detection.next_restart import importance_of
from kschedx.changes.detection.priorities import priority_of
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.missing_pods import (
    has_unknown_roles,
    why_pods_are_missing,
    why_undecided,
)
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Risk,
    RiskCode,
    certainty_verb,
    worst_risks_first,
)
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.input.redact.pseudonyms import split_image
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import format_rounded
from kschedx.model.cluster.nodes.daemon_pods import target_node_of, why_excluded
from kschedx.model.cluster.storage.claims import exclusive_claims
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.majority import lacks_majority
from kschedx.model.cluster.workloads.ownership import Owner, workload_kind
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.kinds import BY_TYPE, OPERATOR_KINDS
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.apiserver.write import Deleted, Write
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.effect_reader import (
    WorkloadPods,
    active_pods_of,
    budgets_left_broken,
    why_workload_failed,
)
from kschedx.replay.simulate.events import Disruption
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.webhook_endpoints import ServedWebhook
from kschedx.replay.simulate.world import World
from kschedx.rows.effects import effect_workload_name
from kschedx.rows.row import Label, Row

_INTENDED_DISRUPTIONS: Final = {Disruption.EVICTED, Disruption.DELETED, Disruption.TAINTED}
"""The ways in which the user stops a pod on purpose."""


class _Downtime(Enum):
    """How long an admission webhook is down, with the words for it."""

    TEMPORARY = "until it is back"
    MAYBE_FOR_GOOD = "until it is back, or for good if it refuses its own new pod"
    FOR_GOOD = "from then on"


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the risks of each workload, and those of the control plane and of webhooks."""
    world = change.world
    risks = worst_risks_first(workload_risks(world, _effects_to_judge(change)))
    for position, risk in enumerate(risks):
        # Finding a cause takes a replay of the scheduler, so only the worst risks get one.
        yield explain_loss(risk, change) if position < change.options.max_explained_losses else risk
    # This is why the controllers and the scheduler have stopped; empty while they work.
    if world.stopped_because:
        clause = "the control plane would stop, and replace no pod"
        # The weight puts this before the loss of any workload.
        yield Risk(
            RiskCode.LOSS,
            None,
            clause,
            world.stopped_because,
            sort_weight=(sys.maxsize,),
            subject=RiskSubject.of(Aspect.CONTROL_PLANE),
        )
    yield from _webhook_risks(world)
    yield from _deletions_without_effect(change)


def _effects_to_judge(change: ChangeResult) -> Iterator[Effect]:
    """Yield the change's effects, but omit or mark those whose permanent loss is only a guess."""
    if not change.world.settled:  # the simulation has reached no final state
        return
    unchecked_rollouts = {
        rollout.worst_run.owner
        for rollout in change.rollouts
        if rollout.outcome is ChangeOutcome.NOT_CHECKED
    }
    # In a drain, these workloads lose pods only if the new pods stay unready like old ones.
    drain = change.drain
    needing_recovery = (
        drain.worst_run.workloads_needing_recovery(drain.run_report.workloads_losing_pods)
        if drain
        else ()
    )
    for effect in change.effects:
        if effect.ends_with_fewer_pods and str(effect.owner) in needing_recovery:
            continue
        if effect.ends_with_fewer_pods and effect.owner in unchecked_rollouts:
            # How the rollout ends is unknown. The pods that it stops first are gone all the same.
            yield replace(effect, not_checked="its rollout is not checked")
        else:
            yield effect


def explain_loss(risk: Risk, change: ChangeResult) -> Risk:
    """Add to a loss the reason why its pods do not come back. Return any other risk as it is."""
    if risk.code is not RiskCode.LOSS or risk.effect is None or risk.effect.owner.kind == BARE_POD:
        return risk
    if (summary := change.summaries.get(risk.effect.owner)) and summary.cause:
        return replace(risk, cause=summary.reason)
    world = change.worst_run_for(risk).world
    # A loss has a cause already if it comes from a preemption. `new_pod` is what to call a pod with
    # a generated name.
    new_pod = "" if risk.cause else "its new pod"
    why = why_pods_are_missing(world, risk.effect.owner, new_pod)
    if risk.cause and why.cause:  # the verdict has room for the preemption only
        return replace(risk, rows=(Row(Label.WHY, why.reason, is_from_simulation=True),))
    return replace(risk, cause=why.reason or risk.cause, rows=why.rows)


def _webhook_risks(world: World) -> Iterator[Risk]:
    """Yield the harm to all other workloads if an admission webhook loses its last Ready pod."""
    down_for_good = {served.webhook.name: served for served in world.webhooks.without_endpoint()}
    if down_for_good:
        yield _webhook_outage(down_for_good.values(), _Downtime.FOR_GOOD)
    interrupted = [
        served for name, served in world.webhooks.interrupted.items() if name not in down_for_good
    ]
    if not interrupted:
        return
    # `possibly_refused` says that a webhook's own new pod was created while the webhook was down.
    if world.webhooks.possibly_refused:
        yield _webhook_outage(interrupted, _Downtime.MAYBE_FOR_GOOD)
    else:
        yield replace(_webhook_outage(interrupted, _Downtime.TEMPORARY), is_mild=True)


def _webhook_outage(webhooks: Collection[ServedWebhook], duration: _Downtime) -> Risk:
    names = sorted(served.webhook.name for served in webhooks)
    hooks = noun_and_names("admission webhook", names)
    # This concerns every workload. The weight puts it before the outage of the webhook's own
    # workload, whose weight begins with 0 or 1.
    return Risk(
        RiskCode.OUTAGE,
        None,
        f"new pods that need {hooks} would be refused {duration.value}",
        "it loses its last Ready pod",
        sort_weight=(2,),
        affected_objects=tuple(sorted({ObjectName.of(served.service) for served in webhooks})),
        subject=RiskSubject.of(Aspect.WEBHOOKS, *names, duration),
    )


def _deletions_without_effect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each deleted workload that has no `Effect`, such as a CronJob."""
    world = change.world
    with_effect = {effect.workload for effect in change.effects}
    deleted = {name: (item, write) for name, item, write in _deleted_objects(change)}
    for name, (item, write) in deleted.items():
        is_created_again = world.snapshot.get(type(item), key_of(item)) is not None
        if name in with_effect or is_created_again:
            continue
        is_scheduled = isinstance(item, PodOwner) and item.runs_on_schedule
        if isinstance(item, Rollable) or is_scheduled or BY_TYPE.get(type(item)) in OPERATOR_KINDS:
            clause = f"{name} would be deleted"
            yield Risk(RiskCode.REMOVED, name, clause, script_line=change.line_of(write))


def _deleted_objects(change: ChangeResult) -> Iterator[tuple[ObjectName, Object, Write]]:
    """Yield what the change deletes, with the CronJobs of each deleted namespace."""
    for write in change.writes:
        old = write.before.typed_object
        if not isinstance(write, Deleted) or old is None:
            continue
        yield write.name, old, write
        if isinstance(old, Namespace):
            for _, item in sorted(change.before.in_namespace(CronJob, old.name).items()):
                yield ObjectName.of(item), item, write


def workload_risks(world: World, effects: Iterable[Effect]) -> Iterator[Risk]:
    """Yield the risks of each workload. A loss has no cause yet, since that takes a replay."""
    for effect in effects:
        if not effect.is_expected_by_operator:
            yield from _WorkloadRisks(world, effect).risks()


def preemptors_of(victim: Owner, world: World) -> list[LivePod]:
    """Return the pods that have preempted pods of the workload `victim`, in their Pending state."""
    keys = {live.key for live in active_pods_of(victim, world.initial.store)}
    preemptions = (event for event in world.events if event.code == "preempts")
    return [event.pod for event in preemptions if keys.intersection(event.facts["victims"])]


class _WorkloadRisks(Record, dict=True):
    """Finds and words the risks of one workload that a change touches."""

    world: World
    effect: Effect

    def risks(self) -> Iterator[Risk]:
        """Yield the workload's risks, without those that a worse one implies."""
        effect = self.effect
        if effect.gives_way:
            yield from self._removal_risks()
            return
        if self._is_preempted_placeholder:
            yield self._preemption_risk()
            return
        is_lost = effect.ends_with_fewer_pods and not (
            effect.not_checked or why_undecided(self.world, effect.owner)
        )
        if is_lost:
            yield self._loss_risk()
        if effect.has_outage and not (is_lost and effect.ends_with_no_ready_pod):
            yield self._downtime_risk()
        elif effect.broken_budgets and not is_lost and not self._is_mostly_removed:
            yield self._below_budget_risk()
        elif Disruption.PREEMPTED in effect.disruptions and not is_lost:
            yield self._preemption_risk()
        has_worse_risk = (
            is_lost or effect.has_outage or effect.broken_budgets or self._is_mostly_removed
        )
        if self._loses_majority and not has_worse_risk:
            yield self._no_majority_risk()
        yield from self._removal_risks()

    @property
    def _pods_before(self) -> Sequence[LivePod]:
        """The workload's pods before the change."""
        return WorkloadPods.at_start(self.effect.owner, self.world.initial).active

    @property
    def _is_preempted_placeholder(self) -> bool:
        """Whether the pods only reserve room for others, which now preempt them.

        Cluster Autoscaler's FAQ describes this overprovisioning: pause pods with a negative
        priority. They serve nobody, so no service is lost with them.
        """
        if self.effect.disruptions != (Disruption.PREEMPTED,):
            return False
        pods = [live.pod for live in self._pods_before]
        images = {
            split_image(container.image)[0] for pod in pods for container in pod.spec.containers
        }
        image_names = {image.rpartition("/")[2] for image in images}
        return image_names == {"pause"} and all(pod.priority < 0 for pod in pods)

    @property
    def _workload_after(self) -> Workload | None:
        """The workload after the change; None if it is deleted, or is a bare pod."""
        return self.world.store.workloads.get(self.effect.owner)

    def _risk(
        self, code: RiskCode, what: str, note: str, cause: str = "", *, is_certain: bool = True
    ) -> Risk:
        """Return a risk of this workload, with a weight that sorts it among those of others.

        `what` continues "WORKLOAD would", as in "be deleted". `note` ends the workload's line in
        the table of Ready pods, and `cause` is a clause on why.
        """
        effect = self.effect
        clause = f"{effect_workload_name(effect)} {certainty_verb(is_certain=is_certain)} {what}"
        is_down = effect.ends_with_no_ready_pod if code is RiskCode.LOSS else effect.has_outage
        is_partly_lost = code is RiskCode.LOSS and not is_down
        breaks_budget = is_partly_lost and any(budgets_left_broken(self.world, effect.owner))
        weight = (is_down, breaks_budget, *importance_of(self._pods_before))
        # If the workload stays short of pods, the note of its loss says "preempted" already.
        is_preempted = Disruption.PREEMPTED in effect.disruptions
        if code is RiskCode.OUTAGE and is_preempted and not effect.ends_with_fewer_pods:
            note = f"{self._preemption_note}, {note}"
        return Risk(
            code,
            effect.workload,
            clause,
            cause,
            is_certain,
            effect=effect,
            effect_note=note,
            sort_weight=weight,
            priority=priority_of(effect.owner, self.world),
        )

    @property
    def _preemption_note(self) -> str:
        return "preempted" if self.effect.evicted.min else "may be preempted"

    def _loss_risk(self) -> Risk:
        """Return the risk that the workload ends with fewer Ready pods than it had and wants."""
        effect = self.effect
        ready_in_end = effect.after.min
        is_certain = effect.always_ends_with_fewer_pods
        is_preempted = Disruption.PREEMPTED in effect.disruptions
        cause = self._preemption_clause if is_preempted else ""
        if effect.owner.kind == BARE_POD:
            what = "not come back"
            note = "gone" if is_certain else "may be gone"
            cause = f"{cause or 'it is stopped'}, and it has no controller"
        elif why_workload_failed(self.world, effect.owner):
            what = "fail"
            note = "fails" if is_certain else "may fail"
        elif not ready_in_end:
            is_certain = not effect.after.max
            what = "end with no Ready pod"
            note = "stays down" if is_certain else "may stay down"
        else:
            count = format_range(ready_in_end, effect.after.max if is_certain else ready_in_end)
            stays = "stays" if is_certain else "may stay"
            what = f"end with {count} of {effect.before} pods Ready"
            note = f"{stays} short"
            if budgets_left_broken(self.world, effect.owner):
                what = f"{what}, below its budget"
                note = f"{stays} below its budget"
        note = self._with_quorum(f"{self._preemption_note}, {note}" if is_preempted else note)
        return self._risk(RiskCode.LOSS, what, note, cause, is_certain=is_certain)

    def _downtime_risk(self) -> Risk:
        """Return the risk that the workload has no Ready pod for a time."""
        effect = self.effect
        time = self._describe_duration(effect.down_seconds)
        is_certain = not effect.lowest.max
        risk = self._risk(
            RiskCode.OUTAGE,
            f"have no Ready pod {time}",
            f"down {time}" if is_certain else f"may be down {time}",
            self._why_stopped,
            is_certain=is_certain,
        )
        # Two outages only call for caution: that of a Job, which serves no requests, and that of a
        # single replica which the user restarts or stops on purpose.
        is_job = workload_kind(effect.owner.kind).runs_to_completion
        is_intended = len(self._pods_before) == 1 and _INTENDED_DISRUPTIONS.issuperset(
            effect.disruptions
        )
        if claims := exclusive_claims(self._workload_after):
            why = f"Recreate keeps two pods from writing to {noun_and_names('claim', claims)}"
            risk = replace(risk, rows=(Row(Label.NOTE, f"the gap is expected, as {why}"),))
        return replace(risk, is_mild=is_job or is_intended)

    def _below_budget_risk(self) -> Risk:
        effect = self.effect
        time = self._describe_duration(effect.dip_seconds)
        what = f"be below its budget {time}, with {effect.lowest.min} of {effect.before} pods Ready"
        is_certain = effect.lowest.min == effect.lowest.max
        note = self._with_quorum(f"{'' if is_certain else 'may be '}below its budget {time}")
        risk = self._risk(RiskCode.OUTAGE, what, note, self._why_stopped, is_certain=is_certain)
        return replace(risk, is_mild=self._dips_within_strategy)

    @property
    def _dips_within_strategy(self) -> bool:
        """Whether only a rollout stops the workload's pods, and no more than its strategy allows.

        A budget limits only evictions, so it is ordinary that a rollout dips below it.
        """
        effect = self.effect
        item = self._workload_after
        if effect.disruptions or not isinstance(item, Rollable) or item.recreates:
            return False
        kept_by_strategy = effect.wanted - item.max_unavailable_of(effect.wanted)
        keeps_enough = effect.lowest.min >= min(kept_by_strategy, effect.before)
        return keeps_enough and not budgets_left_broken(self.world, effect.owner)

    def _preemption_risk(self) -> Risk:
        effect = self.effect
        pods = format_count(max(effect.evicted.max, 1), "pod")
        if 0 < effect.evicted.min < effect.evicted.max:
            pods = f"up to {pods}"
        if 0 < (at_once := effect.before - effect.lowest.min) < effect.evicted.max:
            pods += f", at most {at_once} at a time,"
        time = (
            f" {self._describe_duration(effect.dip_seconds)}" if effect.has_ready_pod_drop else ""
        )
        return self._risk(
            RiskCode.PREEMPTION,
            f"lose {pods}{time}".removesuffix(","),
            self._preemption_note,
            self._preemption_clause,
            is_certain=effect.evicted.min > 0,
        )

    @property
    def _loses_majority(self) -> bool:
        """Whether a workload that may need a quorum had a majority of Ready pods, and loses it."""
        members = len(self._pods_before)
        effect = self.effect
        had_majority = 2 * effect.before > members
        return had_majority and lacks_majority(self._workload_after, effect.lowest.min, members)

    def _no_majority_risk(self) -> Risk:
        effect = self.effect
        members = len(self._pods_before)
        time = self._describe_duration(effect.dip_seconds)
        return self._risk(
            RiskCode.NO_MAJORITY,
            f"have only {effect.lowest.min} of its {members} pods Ready {time}",
            "no majority",
            "that stops an app which needs a majority of them",
            is_certain=2 * effect.lowest.max <= members,
        )

    @property
    def _is_mostly_removed(self) -> bool:
        """Whether the change itself scales the workload to less than half of its Ready pods."""
        return self.effect.is_change_target and 2 * self.effect.wanted < self.effect.before

    def _removal_risks(self) -> Iterator[Risk]:
        """Yield a risk if the workload is deleted, leaves nodes, or is mostly scaled away."""
        effect = self.effect
        item = self._workload_after
        if item is None:
            stored = self.world.initial.store.workloads.get(effect.owner)
            was_in_use = self._pods_before or isinstance(stored, Rollable)
            if effect.is_change_target and was_in_use and not effect.wanted:
                cause = "its pods keep running without it" if effect.after.min else ""
                yield self._risk(RiskCode.REMOVED, "be deleted", "deleted", cause)
        elif item.one_per_node:
            if nodes := self._abandoned_nodes():
                yield self._leaving_nodes_risk(item, nodes)
        elif self._is_mostly_removed:
            what = f"go from {effect.before} to {format_count(effect.wanted, 'pod')}"
            # An autoscaler leaves a workload alone that is scaled to zero.
            scaler = effect.wanted and scaler_of(ObjectIdentity.of(item), self.world.snapshot)
            note = "scaled down, until its autoscaler acts" if scaler else "scaled down"
            yield self._risk(RiskCode.REMOVED, what, note)

    def _leaving_nodes_risk(self, daemon_set: Workload, nodes: Sequence[str]) -> Risk:
        where = inflect(len(nodes), nodes[0], f"{len(nodes)} nodes")
        exclusion = why_excluded(daemon_set, self.world.cluster.nodes[nodes[0]])
        cause = f"it {exclusion[0]}" if exclusion else ""
        if Disruption.TAINTED in self.effect.disruptions:
            cause = "it does not tolerate the new taint"
        note = f"leaves {format_count(len(nodes), 'node')}"
        return self._risk(RiskCode.REMOVED, f"no longer run on {where}", note, cause)

    def _abandoned_nodes(self) -> list[str]:
        """Return the nodes that stay, and from which the change takes a DaemonSet's pod."""
        world = self.world
        effect = self.effect
        if effect.ends_with_fewer_pods:
            return []
        # Only a pod that the simulation has changed can have left its node.
        changed = world.initial.store.pods.with_keys(world.store.pods.changed_keys())
        pod_owners = world.initial.store.pod_owners(effect.owner)
        if all(world.is_node_dead(live.node) for live in changed if live.owner in pod_owners):
            return []
        nodes_after = {
            live.node or target_node_of(live.pod)
            for live in active_pods_of(effect.owner, world.store)
        }
        nodes_before = {live.node for live in self._pods_before if live.ready}
        abandoned = (name for name in nodes_before - nodes_after if name in world.cluster.nodes)
        return sorted(name for name in abandoned if not world.is_node_dead(name))

    def _describe_duration(self, seconds: int) -> str:
        """Return the words for how long a drop in Ready pods lasts, such as "for about 30s"."""
        if self.effect.ends_with_fewer_pods and not seconds:
            return "for an unknown time"
        return (
            f"for about {format_rounded(seconds)}"
            if self.effect.has_ready_pod_drop
            else "from then on"
        )

    def _with_quorum(self, note: str) -> str:
        """Append "no majority" to a note if the workload may need a quorum, and falls below it."""
        is_minority = lacks_majority(
            self._workload_after, self.effect.lowest.min, self.effect.before
        )
        if is_minority and not has_unknown_roles(self.world, self.effect.owner):
            return f"{note}, no majority"
        return note

    @property
    def _preemption_clause(self) -> str:
        """A clause on who preempts the workload's pods."""
        preemptors = preemptors_of(self.effect.owner, self.world)
        for live in preemptors:
            workload = self.world.store.workload_of(live) or Owner.of(live.pod)
            if workload != self.effect.owner:
                return f"it is preempted by {workload}"
        return "its new pods preempt its old ones" if preemptors else "it is preempted"

    @property
    def _why_stopped(self) -> str:
        """A clause on why so many of the workload's pods stop at once; may be empty."""
        effect = self.effect
        item = self._workload_after
        if Disruption.PREEMPTED in effect.disruptions:
            return self._preemption_clause
        ready = [live for live in self._pods_before if live.ready]
        if effect.disruptions and Disruption.DELETED not in effect.disruptions:
            # The pods are stopped through their nodes, as in a drain or a failure.
            return (
                _describe_where_pods_run(ready, len(self._pods_before)) if effect.has_outage else ""
            )
        recreates = isinstance(item, Rollable) and item.recreates and not effect.disruptions
        if len(self._pods_before) == 1 and item and item.one_per_node:
            return "it runs on only one node"
        if len(self._pods_before) == 1:
            why = ", which its strategy Recreate stops first" if recreates else ""
            return f"it has only one replica{why}"
        if not effect.has_outage:
            return "a budget limits only evictions"
        if recreates:
            return "its strategy Recreate stops all pods first"
        return "all its pods stop before a new one is Ready"


def _describe_where_pods_run(ready: Sequence[LivePod], total: int) -> str:
    """Return a clause such as "both of its pods run on n1". `total` includes unready pods."""
    nodes = join_few_names(sorted({live.node for live in ready}))
    pod = "pod" if len(ready) == total else "Ready pod"
    phrase_by_count = {1: f"its only {pod} runs", 2: f"both of its {pod}s run"}
    return f"{phrase_by_count.get(len(ready), f'all its {pod}s run')} on {nodes}"
