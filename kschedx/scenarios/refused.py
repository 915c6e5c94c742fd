"""The search for fixes for a workload whose pods are not created, for `why`, `check` and rollouts.

An edit is followed by admission again. Once that accepts the pods, the workload is simulated. Each
further refusal adds an edit, so that one fix ends all of them.
"""

from collections.abc import Callable, Container, Iterator, Sequence
from itertools import islice
from typing import Any, Final

from kschedx.api.record import replace
from kschedx.api.words import agree
from kschedx.api.work import Allowance, SearchKind
from kschedx.api.workloads.workload import Rollable, Workload
from kschedx.cluster.clock import Timing
from kschedx.cluster.named_objects import NO_SERVICE_ACCOUNT
from kschedx.cluster.ownership import Owner, pods_of
from kschedx.cluster.pod_creation import CreationRefusal
from kschedx.cluster.quotas import QuotaRefusal, next_quota_refusals
from kschedx.cluster.views import ClusterView
from kschedx.cluster.workload import WorkloadState, has_failure_on_record
from kschedx.cluster.workload_progress import living
from kschedx.explain.evidence import Subject, workload_evidence
from kschedx.explain.investigation import Investigation, investigate
from kschedx.fixes.advice import advise
from kschedx.fixes.candidates import is_fixable
from kschedx.fixes.creation import edits_against, lower_without_surge
from kschedx.fixes.edits.added_nodes import AddNode
from kschedx.fixes.edits.corrections import CorrectValue
from kschedx.fixes.edits.creation import CorrectServiceAccount, Resume, SetResources
from kschedx.fixes.edits.edit import Approach, Edit, Edits, PodEdit, apply_all
from kschedx.fixes.edits.manual import ManualStep
from kschedx.fixes.edits.nodes import NodeEdit
from kschedx.fixes.edits.resources import LowerRequest
from kschedx.fixes.edits.workloads import RaiseQuota, SetStrategy
from kschedx.fixes.fix import NEEDED_TOO, Effect, Fix, Fixes, steps
from kschedx.fixes.harm import harm
from kschedx.fixes.order import sort_key
from kschedx.fixes.placing import work_to_place
from kschedx.fixes.pods import Hints, fixes_for_pod
from kschedx.fixes.search import FixProblem, SearchLimits, Trial, search
from kschedx.scenarios.rollout.fixes import (
    RolloutFixes,
    RolloutFixProblem,
    leaner_strategies,
)
from kschedx.scenarios.rollout.report import RolloutOutcome
from kschedx.scenarios.rollout.stuck_rollout import StuckRollout
from kschedx.scenarios.story import evidence_of
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.controllers.controller import MAX_PODS_PER_CONTROLLER
from kschedx.simulate.controllers.kinds import why_not_simulated
from kschedx.simulate.controllers.templates import pod_from_template
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.rollout import Rollout
from kschedx.simulate.simulation import Simulation
from kschedx.simulate.world import World
from kschedx.snapshot.admission.admit import Admission
from kschedx.snapshot.kinds import BY_TYPE
from kschedx.snapshot.snapshot import Snapshot

_MAX_EDITS: Final = 8
_BACKOFF: Final = "Its controller may take up to 17 minutes to try again."
_NOT_PLACED: Final = "The API server then accepts its pods."


class _Trial(Trial, kw_only=True):
    approach: Approach
    ended: frozenset[tuple[str, str]] = frozenset()
    """The refusals against which it has edits."""


class RefusalProblem(FixProblem[_Trial]):
    """The search problem of getting a workload's pods created."""

    def __init__(  # noqa: PLR0913 - the last three are options
        self,
        item: Workload,
        snapshot: Snapshot,
        plane: ControlPlane,
        stuck: StuckRollout | None = None,
        recorded_for: Owner | None = None,
        *,
        scenario: Callable[[Workload, Snapshot], World] | None = None,
    ) -> None:
        """`item` may be a new version of a workload in the snapshot. `stuck` is its rollout.

        `recorded_for` is the workload whose record applies, such as an earlier Job of a CronJob.
        `scenario` simulates what makes the workload need pods, if that is not its rollout.
        """
        self._item, self._plane, self._cluster = item, plane, plane.initial_state(snapshot).cluster
        self._written = (
            self._cluster.with_objects([item]) if type(item) in BY_TYPE else self._cluster
        )
        pod = pod_from_template(item.template, item, item.name, {}, "")
        self._pod = replace(pod, metadata=replace(pod.metadata, uid=item.metadata.uid))
        pods, nodes = min(item.desired_pods, MAX_PODS_PER_CONTROLLER), len(self._cluster.nodes)
        is_affordable = work_to_place(pods, nodes) <= Allowance(SearchKind.FIXES).left
        self._simulates = bool(nodes) and is_affordable and not why_not_simulated(item)
        self._recorded_for = recorded_for or Owner.of(item)
        self._backs_off = has_failure_on_record(snapshot, item) and not item.runs_to_completion
        self._has_pods = any(living(pods_of(snapshot, item)))
        self._fit = agree(
            item.desired_pods,
            "Its pod is then created, and fits.",
            "Its pods are then created, and fit.",
        )
        self._has_own_answer = not (stuck or scenario)
        """Whether the fixes are the whole answer, and no rollout or drain adds its own."""
        self._scenario = scenario or self._apply_workload
        if not (stuck or scenario) and isinstance(item, Rollable) and self._simulates:
            stuck = StuckRollout(Rollout(plane, snapshot, [item], deletes_old_pods=True).simulate())
        self.rollout = None if stuck is None else RolloutFixProblem(stuck)
        self._advice: Sequence[ManualStep] = ()
        self._has_lower_request = False
        """Whether a lower request is known to work with the workload's strategy as it is."""
        self._pending: dict[Edits, Investigation] = {}
        """The pod that stays Pending with each set of edits that ends the refusals."""

    def fixes(
        self, found: Investigation | None = None, *, new: bool = True, namespace: str | None = None
    ) -> Fixes:
        """Return the tested fixes, with the investigation's advice that they do not replace."""
        if found is None and (refused := self._refusals(())):
            found = self._investigate(refused[0], self._item)
        self._advice = found.manual_steps if found else ()
        tested = search(self, SearchLimits(max_per_kind=1))
        is_solved = any(fix.approach is not Approach.GIVE_UP for fix in tested.items)
        kept = (s for s in self._advice if not (tested.items and s.approach is Approach.GIVE_UP))
        items = (*tested.items, *map(Fix.of_manual_step, () if is_solved else kept))
        items = tuple(sorted(items, key=sort_key))
        second = self._fix_for_pending_pod(items[0]) if items and self._has_own_answer else ()
        fixes = replace(tested, items=(*items[:1], *second, *items[1:]))
        new = new or self.rollout is not None
        return advise(fixes, self._pod, self._written, namespace=namespace, new=new)

    def trials(self) -> Iterator[_Trial]:
        resumes = [
            step.edits for step in self._advice if step.edits and isinstance(step.edits[0], Resume)
        ]
        yield from (_Trial(edits, approach=Approach.REPAIR) for edits in resumes)
        for refusal in () if resumes else self._refusals(())[:1]:
            yield from self._extended(_Trial((), approach=Approach.WAIT), refusal)
            admission = Admission(self._cluster.snapshot, self._plane.server)
            edits = lower_without_surge(refusal, self._item, admission)
            if edits and self._has_own_answer and not self._has_lower_request:
                yield _Trial(edits, approach=Approach.GIVE_UP)

    def replay(self, trial: _Trial) -> Fix | _Trial | None:
        for refusal in self._refusals(trial.edits)[:1]:
            is_new = (refusal.code, refusal.about) not in trial.ended
            goes_on = is_new or any(isinstance(edit, RaiseQuota) for edit in trial.edits[-1:])
            if not goes_on or trial.depth >= _MAX_EDITS:
                return None
            return next(self._extended(trial, refusal), None)
        fix = self._outcome(trial.edits)
        self._has_lower_request |= fix is not None and LowerRequest.code in fix.codes
        return fix and replace(
            fix, approach=trial.approach, targeted=trial.approach < Approach.GIVE_UP
        )

    def describe(self, fix: Fix) -> Fix:
        is_woken = any(isinstance(edit, PodEdit | Resume) for edit in fix.edits)
        prices = (*fix.prices, _BACKOFF) if self._backs_off and not is_woken else fix.prices
        return replace(fix, steps=steps(fix.edits, self._pod, self._written), prices=prices)

    def _extended(self, trial: _Trial, refusal: CreationRefusal) -> Iterator[_Trial]:
        """Yield the trial with each edit that may end the refusal, the best first."""
        item, cluster = self._apply(trial.edits)
        options = list(
            edits_against(refusal, item, Admission(cluster.snapshot, self._plane.server))
        )
        if refusal.code.endswith("-missing"):
            advice = self._investigate(refusal, item).manual_steps
            meant = (
                correction
                for step in advice
                for correction in step.edits
                if isinstance(correction, CorrectValue)
            )
            is_unread = refusal.code == NO_SERVICE_ACCOUNT
            options += (
                (Approach.CORRECT, CorrectServiceAccount(correction) if is_unread else correction)
                for correction in meant
            )
        elif (
            isinstance(refusal, QuotaRefusal)
            and refusal.need
            and isinstance(item, Rollable)
            and self.rollout
        ):
            options += (
                (Approach.CORRECT, edit) for edit in leaner_strategies(item) if not trial.edits
            )
        ended = trial.ended | {(refusal.code, refusal.about)}
        for approach, edit in sorted(options, key=lambda option: option[0]):
            # A later amount for a field replaces an earlier one of a quota, and would undo any
            # other.
            same = [other for other in trial.edits if _field(other) == _field(edit)]
            if not same or isinstance(edit, RaiseQuota):
                edits = (*(other for other in trial.edits if other not in same), edit)
                yield _Trial(edits, approach=max(approach, trial.approach), ended=ended)

    def _apply(self, edits: Edits) -> tuple[Workload, ClusterView]:
        item: Any = self._item
        for edit in edits:
            item = edit.apply_to_workload(item)
        return item, apply_all(edits, self._pod, self._cluster)[1]

    def _investigate(self, refusal: CreationRefusal, item: Workload) -> Investigation:
        state = WorkloadState(*Owner.of(item), item.desired_pods, 0, 0, (refusal,))
        return investigate(workload_evidence(item, self._written, None, Subject(item, (), state)))

    def _refusals(self, edits: Edits) -> Sequence[CreationRefusal]:
        """Return what refuses the workload's pods after the edits."""
        item, cluster = self._apply(edits)
        admission = Admission(cluster.snapshot, self._plane.server)
        if found := list(self._plane.refusals.of(item, admission, self._recorded_for)):
            return found
        if self.rollout is not None:
            return self.rollout.simulate(edits).run.refusals
        if not self._simulates:
            found = list(next_quota_refusals(item, pods_of(cluster.snapshot, item), admission))
            is_leaner = any(isinstance(edit, SetStrategy) for edit in edits)
            # Its old pods then go first, and the lower request was computed to fit after that.
            cuts = {edit.resource for edit in edits if is_leaner and isinstance(edit, LowerRequest)}
            return [each for each in found if _quota_resource(each) not in cuts]
        return list(filter(None, [self._run(edits).refusal_of(Owner.of(item))]))

    def _run(self, edits: Edits) -> World:
        item, cluster = self._apply(edits)
        return self._scenario(item, cluster.snapshot)

    def _apply_workload(self, item: Workload, snapshot: Snapshot) -> World:
        simulation = Simulation(World(self._plane, snapshot, Timing()))
        simulation.world.new_workloads.add(Owner.of(item))  # else a Job only replaces pods
        simulation.start()
        simulation.apply_workloads([item])
        simulation.run()
        return simulation.world

    def _outcome(self, edits: Edits) -> Fix | None:
        """Return edits that end all refusals as a fix, with what then becomes of the pods."""
        if self.rollout is not None:
            fix = self.rollout.replay(Trial(edits))
            if isinstance(fix, Fix):
                is_new = self._has_own_answer and LowerRequest.code in fix.codes
                rollout = "This starts a rollout, which" if is_new else "The rollout then"
                then = Effect(f"{rollout} completes") if self._has_pods else self._fit
                return replace(fix, effects=fix.effects or (then,))
            if edits[0].changes_strategy:
                return None
            run = self.rollout.simulate(edits).run
            if fix is not None and not run.outcome.stops:  # fewer edits do as well
                return self._outcome(fix.edits)
            is_open = run.outcome is RolloutOutcome.NOT_CHECKED
            verdict = "The rest is not checked" if is_open else "That is not enough"
            then = Effect(f"{verdict}: {run.reason}")
            stuck = self.rollout.simulate(edits).worst
            if not is_open and (live := stuck.stuck_pod) is not None and not live.node:
                then = self._stays_pending(edits, stuck.world, live)
        elif self._simulates:
            world = self._run(edits)
            pods = [p for p in world.store.pods_of_workload(Owner.of(self._item)) if p.active]
            if pods and all(live.node for live in pods):
                return Fix(edits, "its pods are created and fit", effects=(self._fit,))
            then = "But not all of them get a node now."
            for live in [live for live in pods if not live.node][:1]:
                if live.key not in world.not_checked:
                    then = self._stays_pending(edits, world, live)
        else:
            then = "Not checked: whether they get a node."
        fix = Fix(edits, "its pods are created", complete=False, effects=(_NOT_PLACED, then))
        is_judged = self.rollout or self._simulates
        return fix if is_judged else replace(fix, harm=harm(edits, self._pod, self._cluster))

    def _stays_pending(self, edits: Edits, world: World, live: LivePod) -> str:
        """Return the sentences that the pod would get once it exists, and keep it for its fix."""
        found = investigate(replace(evidence_of(world, live), planned=True))
        self._pending[edits] = found
        told = (
            f"That is not enough, as a pod would stay Pending: {found.reason}.",
            *(sentence.text for sentence in found.story[:1]),
        )
        return " ".join(told)

    def _fix_for_pending_pod(self, first: Fix) -> Iterator[Fix]:
        """Yield the first fix that `why` has for the pod which stays Pending after fix 1."""
        found = self._pending.get(first.edits)
        if found is None or not is_fixable(found.evidence.attempt):
            return
        evidence, scheduler = found.evidence, self._plane.scheduler_for(self._pod)
        hints = Hints(found.edits, found.diagnosis.allows, never_met=evidence.never_met)
        fixes = fixes_for_pod(evidence.attempt, evidence.cluster, scheduler, hints=hints).items
        nodes = self._cluster.nodes
        # The simulation's own nodes and pods are not in the cluster.
        for fix in islice((f for f in fixes if all(_is_real(e, nodes) for e in f.edits)), 1):
            made = steps(fix.edits, self._pod, self._written)
            yield replace(fix, steps=made, complete=False, effects=(NEEDED_TOO,))


def _is_real(edit: Edit, nodes: Container[str]) -> bool:
    if isinstance(edit, AddNode):
        return edit.like in nodes
    return isinstance(edit, PodEdit) or (isinstance(edit, NodeEdit) and edit.node in nodes)


def _quota_resource(refusal: CreationRefusal) -> str:
    return refusal.resource.removeprefix("requests.") if isinstance(refusal, QuotaRefusal) else ""


def _field(edit: Edit) -> object:
    """Return a key that is equal for edits of the same field."""
    match edit:
        case RaiseQuota():
            return edit.quota, edit.resource
        case SetResources():
            return edit.side, edit.resource, edit.amounts[0][0]
        case LowerRequest():
            return "requests", edit.resource, edit.container
    return edit


def refused_rollout_fixes(stuck: StuckRollout) -> RolloutFixes | None:
    """Return the fixes for a rollout that a refusal stops; None if other fixes are needed."""
    rollout = stuck.worst.rollout
    if not stuck.run.refusals:
        return None
    problem = RefusalProblem(stuck.worst.item, rollout.snapshot, rollout.control_plane, stuck)
    assert problem.rollout is not None
    fixes = problem.fixes()
    if stuck.worst.not_ready and not any(fix.complete for fix in fixes.items):
        return None
    if stuck.changes_workload:
        fixes = replace(fixes, items=tuple(map(_without_template_commands, fixes.items)))
    return problem.rollout.with_runs(fixes)


def _without_template_commands(fix: Fix) -> Fix:
    """Drop the commands that would patch a template which the cluster does not have yet."""
    codes = {edit.code for edit in fix.edits if isinstance(edit, PodEdit)}
    kept = (replace(step, command="") if step.code in codes else step for step in fix.steps)
    return replace(fix, steps=tuple(kept))
