"""Goal: one risk of the user's change, which is simulated again with edits that may remove it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Any, Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.cloud_pools import kind_in
from kschedx.advice.edits.drains import BeforeDrain
from kschedx.advice.edits.edit import Edit, Edits, apply_all, apply_to_workload
from kschedx.advice.edits.resources import LowerAmount, LowerRequest
from kschedx.advice.harm import harm
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.search import Trial
from kschedx.advice.trials.tried import Tried
from kschedx.base.record import Record, cached_property, field, replace
from kschedx.changes.risks.risk import Risk, RiskCode
from kschedx.changes.safety.detectors.stuck import stuck_workload
from kschedx.changes.safety.result import AssessmentOptions, ChangeResult
from kschedx.changes.safety.runs import drain_in, script_in
from kschedx.changes.scenarios.drain.analysis import DrainAnalysis
from kschedx.changes.scenarios.drain.variants import Blockers
from kschedx.changes.scenarios.pending_pod import with_autoscaler
from kschedx.changes.scenarios.rollout.report import FailedEdits
from kschedx.changes.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.investigation import Investigation, investigate
from kschedx.diagnosis.explain.rejections.funnel import Stage
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Rollable, Workload
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.change import Apply, Change, Cordon, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect_reader import pods_under
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.scenario import PlainChange, Scenario, Simulated

if TYPE_CHECKING:
    from kschedx.changes.deploy.simulated import SimulatedScript

_CORRECTED: Final = (LimitRange, ResourceQuota)
"""The kinds of limits that a fix may correct after the script has written them."""


class Goal(Record, dict=True):
    """The problem of removing one risk. Its lists are filled in by the search."""

    risk: Risk
    run: Simulated
    """The whole change, in an order of events that has the risk."""
    options: AssessmentOptions
    known: Sequence[Risk] = ()
    """All risks that the change has without a fix."""
    rollout: StuckRollout | None = None
    """The stuck rollout, if that is the risk."""
    drain: DrainAnalysis | None = None
    """The stuck drain, likewise."""
    result: ChangeResult | None = None
    """The assessment of `run`, if it is at hand."""
    orders: Sequence[Choices] = ()
    """The other orders of events that the assessment has tried."""
    alike: Sequence[Goal] = ()
    """The goals of the other workloads with the same risk from the same cause. A fix is for all."""
    wants_all: bool = True
    """Whether fixes are wanted that a card does not show."""
    wanted: int = MAX_SHOWN
    """The number of fixes that are shown, and so must hold in all orders of events."""
    working: list[Candidate] = field(default_factory=list)
    """The fixes so far."""
    failed: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The last failed trial of a stuck rollout with each kind of edits."""
    impossible: dict[tuple[str, ...], FailedEdits] = field(default_factory=dict)
    """The kinds of edits that cannot be made far enough, whatever a milder trial has shown."""
    obstacles: dict[frozenset[Stage], Evidence] = field(default_factory=dict)
    """A pod for each kind of cause that the change meets, as nodes are added for it."""
    tried: dict[tuple[Edits, Owner, bool], Tried] = field(default_factory=dict)

    @classmethod
    def of_rollout(cls, stuck: StuckRollout) -> Goal:
        """Return the goal that a rollout completes."""
        risk = stuck_workload(stuck.worst.owner)
        return cls(risk, stuck.worst, AssessmentOptions(looks_ahead=False), rollout=stuck)

    @cached_property
    def owner(self) -> Owner:
        """The workload at risk. For a webhook's outage, it is that of the webhook."""
        world, risk = self.run.world, self.risk
        if self.blockers is not None:
            live = self.blockers.stuck.blocked[0].pod
        elif risk.workload is not None:
            return risk.effect.owner if risk.effect else Owner(*risk.workload.parts)
        else:
            lost = (
                w for w in world.initial.webhooks if w.webhook.name in world.webhooks.interrupted
            )
            live = world.initial.store.pods[
                next(chain(lost, world.webhooks.without_endpoint())).pods[0]
            ]
        return world.store.workload_of(live) or Owner.of(live.pod)

    @property
    def name(self) -> str:
        """The name of the workload at risk, as the user knows it."""
        return self.risk.workload.name if self.risk.workload else self.owner.name

    @property
    def script(self) -> SimulatedScript | None:
        """The simulated script; None if the change is not one."""
        return script_in(self.run)

    @property
    def blockers(self) -> Blockers | None:
        return self.drain.blockers if self.drain else None

    @property
    def cluster(self) -> ClusterView:
        """The cluster before the change."""
        return self.run.scenario.cluster

    def item(self, owner: Owner | None = None) -> Workload | None:
        """Return a workload as the change leaves it. For a CronJob, that is its next Job."""
        owner = owner or self.owner
        if cron_job := self.cron_job(owner):
            return cron_job.next_run()
        return self.run.world.store.workloads.get(owner)

    def stored(self, owner: Owner | None = None) -> Workload | None:
        """Return a workload as it is before the change; None if the change creates it."""
        owner = owner or self.owner
        if owner.kind == CronJob.kind_name:
            earlier = self.cluster.snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")
            return earlier.next_run() if earlier else None
        run = self.rollout.worst if self.rollout else self.run
        return run.world.initial.store.workloads.get(owner)

    def cron_job(self, owner: Owner) -> CronJob | None:
        """Return the CronJob that `owner` names, as the change leaves it; None for other kinds."""
        if owner.kind != CronJob.kind_name:
            return None
        return self.run.world.snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")

    def pod(self, owner: Owner | None = None) -> Pod:
        """Return a pod of a workload: a new one if the change writes it, or else one of today."""
        owner = owner or self.owner
        world = self.run.world
        if cron_job := self.cron_job(owner):
            # The steps must name the CronJob, since the Job of its next run has a made-up name.
            return pod_from_template(cron_job.template, cron_job, cron_job.name, {}, "")
        pods = pods_under(owner, world.initial.store) or pods_under(owner, world.store)
        item = self.item(owner)
        is_new = owner in world.subjects or not pods or operator_of_pod(pods[0].pod, world.snapshot)
        if item is not None and is_new:
            return pod_from_template(item.template, item, item.name, {}, "")
        return pods[0].pod if pods else Pod()

    @property
    def has_editable_template(self) -> bool:
        """Whether the workload at risk can get another template, before the change or in it."""
        is_written = self.owner in self.run.world.subjects
        return is_written or isinstance(self.item(), Rollable) or bool(self.cron_job(self.owner))

    @cached_property
    def investigation(self) -> Investigation | None:
        """The diagnosis of the pod that the change leaves without a node; None without one."""
        if self.rollout is not None:
            return self.rollout.pending
        change = self.without_edits
        if not (change.pending_pods([self.owner]) or self.risk.code is RiskCode.NO_RESTART):
            return None
        evidence = change.waiting_pod([self.owner])
        if evidence is None:
            return None
        return investigate(replace(with_autoscaler(evidence, self.run.world), planned=True))

    @cached_property
    def without_edits(self) -> Tried:
        return Tried(self, Trial(()), self.run)

    def simulate(self, trial: Trial) -> Tried:
        """Simulate the edited change in the order with the risk, and in the least favourable."""
        if not trial.edits:
            return self.without_edits
        key = trial.edits, trial.owner or self.owner, trial.is_for_one
        if key not in self.tried:
            scenario, preparation = (
                (trial.scenario, None) if trial.scenario else self._edited(trial)
            )
            choices = self.run.world.choices
            tried = Tried(self, trial, scenario.simulate(choices.repeat()), preparation)
            if not choices.least_favourable and tried.reaches_goal:
                other = replace(tried, part=scenario.simulate())
                tried = tried if other.reaches_goal else other
            self.tried[key] = tried
        return self.tried[key]

    def edits_of_others(self, trial: Trial) -> dict[Owner, Edits]:
        """Return what each workload with the same cause gets of a trial's edits, if anything."""
        if trial.is_for_one or trial.scenario or trial.owner not in (None, self.owner):
            return {}
        by_owner = {}
        for other in self.alike:
            item = other.item()
            if item is None:
                continue
            alike = (edit.for_workload(item, other.stored()) for edit in trial.edits)
            if edits := tuple(filter(None, alike)):
                by_owner[other.owner] = edits
        return by_owner

    def _edited(self, trial: Trial) -> tuple[Scenario, Simulated | None]:
        """Return the change with the edits, and the rollouts that they start before it."""
        edits = trial.edits
        owner = trial.owner or self.owner
        scenario = self._with_later_edits(edits)
        earlier = tuple(edit for edit in edits if not self.must_follow(edit))
        snapshot = apply_all(earlier, self.pod(owner), self.cluster)[1].snapshot

        rolled_out = [item for edit in edits for item in edit.other_workloads(snapshot)]
        for edited_owner, own_edits in {owner: edits, **self.edits_of_others(trial)}.items():
            amend: Callable[[Any], Any] = partial(apply_to_workload, own_edits)
            item = self.item(edited_owner)
            if edited_owner in self.run.world.subjects:
                scenario = scenario.amended(edited_owner, amend)
            elif item is None or amend(item) == item:
                continue
            elif cron_job := self.cron_job(edited_owner):
                snapshot = snapshot.with_objects([cron_job.with_template(amend(item).template)])
            else:
                rolled_out.append(amend(item))
        scenario = replace(scenario, snapshot=snapshot)
        if not rolled_out:
            return scenario, None

        nodes = tuple(name for e in edits if isinstance(e, BeforeDrain) for name in e.nodes)
        start = Cordon(nodes), Apply(tuple(rolled_out), deletes_old_pods=True), Settle()
        subjects = frozenset(map(Owner.of, rolled_out))
        change = Change(start, subjects, conditions=Conditions(self.run.world.timing))
        preparation = PlainChange(scenario.control_plane, snapshot, change).simulate()
        return replace(scenario, snapshot=preparation.result.snapshot), preparation

    def _with_later_edits(self, edits: Edits) -> Scenario:
        """Return the change, followed by those edits that its script would otherwise undo."""
        script = script_in(self.run)
        later = tuple(filter(self.must_follow, edits))
        if not (script and later):
            return self.run.scenario
        end = self.run.world.cluster
        edited = apply_all(later, self.pod(), end)[1].snapshot
        items = [
            edited.all(kind)[key]
            for kind in _CORRECTED
            for key in end.snapshot.changed_keys(kind, edited)
        ]
        return script.scenario.followed_by(items)

    @cached_property
    def written_limits(self) -> list[Object]:
        """The quotas and the like that the script writes, as it leaves them."""
        before, now = self.cluster.snapshot, self.run.world.snapshot
        items = (
            now.get(kind, key) for kind in _CORRECTED for key in before.changed_keys(kind, now)
        )
        return [item for item in items if item and item.namespace == self.owner.namespace]

    def must_follow(self, edit: Edit) -> bool:
        """Return whether an edit can be made only after the script, which writes its object."""
        is_of_limit = edit.edits_kind in _CORRECTED
        return is_of_limit and any(type(item) is edit.edits_kind for item in self.written_limits)

    def is_as_good(self, trial: Trial, edits: Edits) -> bool:
        """Return whether other edits reach the goal as far and as cheaply as the fix."""
        first, other = self.simulate(trial), self.simulate(replace(trial, edits=edits))
        if not (first.reaches_goal and other.reaches_goal) or first is other:
            return other.reaches_goal
        if self.rollout is None or first.rollout is None or other.rollout is None:
            return len(other.risks) <= len(first.risks)
        outcome = other.outcome
        cuts = {edit.resource for edit in trial.edits if isinstance(edit, LowerRequest)}
        if (
            cuts
            and (pending := self.rollout.pending)
            and not cuts.isdisjoint(pending.evidence.never_met)
        ):
            outcome = replace(outcome, added_nodes=())  # the app keeps what it can, on any node
        return (
            first.outcome.is_matched_by(outcome)
            and first.rollout.run.outcome is other.rollout.run.outcome
        )

    def tested(self, trial: Trial) -> Candidate:
        """Return the trial as a candidate, with its outcome and any reason not to make it."""
        tried, edits, model = self.simulate(trial), trial.edits, trial.model
        left = tried.still_failing
        fix = replace(
            Candidate(edits).with_outcome(tried.outcome),
            stated_kind=self.kind_of(trial),
            displaced_count=len(tried.unfinished),
            still_at_risk=len(left),
            may_fall_short=bool(left or (tried.rollout and tried.outcome.stop)),
        )
        if model is not None:
            fix = replace(
                fix, notes=model.notes, dips=model.dips, repairs_cause=model.repairs_cause
            )
        if self.rollout is None:
            fix = fix.beside_harm(self.run.effects)
        if tried.owner != self.owner and tried.owner in self.run.world.subjects:
            fix = replace(fix, other_workload=tried.owner)
        return fix.with_harm(harm(() if model else edits, self.pod(trial.owner), self.cluster))

    def kind_of(self, trial: Trial) -> RemedyKind:
        if trial.model is not None and not isinstance(trial.edits[0], LowerAmount):
            return trial.model.remedy_kind
        return kind_in(trial.edits, self.cluster)


def changed_nodes(goal: Goal) -> set[str]:
    """Return the nodes that the change closes or removes. A fix must not count on them."""
    drain, now = drain_in(goal.run), goal.run.world.snapshot
    before = goal.cluster.snapshot
    changed = set(drain.maintenance.nodes if drain else ())
    for name in before.changed_keys(Node, now):
        old, new = before.get(Node, name), now.get(Node, name)
        if (
            old is None
            or new is None
            or old.spec != new.spec
            or old.labels.items() - new.labels.items()
        ):
            changed.add(name)
    return changed
