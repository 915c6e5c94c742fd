"""The outcomes of edits for a pod's whole workload, as the simulator computes them."""

from collections.abc import Sequence
from itertools import dropwhile
from typing import Any, cast

from kschedx.advice.candidate import Candidate, pods_to_recreate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits, PodEdit, apply_all, apply_to_workload
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.edits.workloads import FOR_NEXT_ROLLOUT, ScaleDown
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.amounts import lasting, least
from kschedx.advice.trials.request_limits import MAX_WORK_OF_TRIAL, limit_rows
from kschedx.base.caching import cached_for_last
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind, work_done
from kschedx.diagnosis.explain.forecasts.waiting import WaitingSimulations
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.mutations.new_pod import recreated
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import with_moves
from kschedx.replay.simulate.experiment import Experiment, Wanted
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.pod_limit import MAX_PODS_PER_CONTROLLER

_Key = tuple[str, Edits]


class Outcomes:
    """Simulates edits of one cluster. To simulate waiting, pass no edit."""

    def __init__(
        self,
        control_plane: ControlPlane,
        cluster: ClusterView,
        waiting: WaitingSimulations | None = None,
    ) -> None:
        self.control_plane = control_plane
        self.cluster = cluster
        self._waiting = waiting or WaitingSimulations(control_plane, cluster)
        self._known: dict[_Key, Outcome | None] = {}
        self._not_restarted: dict[_Key, Experiment] = {}
        self._at_best: dict[_Key, Outcome] = {}
        self._unwanted: dict[tuple[_Key, Wanted], Outcome] = {}

    def of(self, edits: Edits, pod: Pod, wanted: Wanted = Wanted.ANY) -> Outcome | None:
        """Return how far the pod's workload gets with these edits; None at the work limit.

        An outcome that is not `wanted` may lack some of its harm, and must not be shown.
        """
        key = (pod.key, edits)
        outcome = self._of_trial(edits, pod, wanted)
        if outcome and (experiment := self._not_restarted.pop(key, None)):
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                self._known[key] = outcome = experiment.with_next_rollout(outcome)
        return outcome

    def _of_trial(self, edits: Edits, pod: Pod, wanted: Wanted) -> Outcome | None:
        """Like `of`, but without the later restart, which only matters if the fix is shown."""
        if not edits:
            return self._waiting.of(pod)
        key = pod.key, edits
        if key not in self._known and (key, wanted) not in self._unwanted:
            self._known[key] = None
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                experiment = self._experiment(edits, pod)
                self._known[key] = outcome = _outcome(experiment, edits, wanted)
                if not wanted.includes(outcome):
                    del self._known[key]
                    self._unwanted[key, wanted] = outcome
                elif experiment.item:
                    self._not_restarted[key] = experiment
        return self._known.get(key) or self._unwanted.get((key, wanted))

    def simulate(self, edits: Edits, pod: Pod) -> Outcome:
        """Like `of`, for what the user has asked about, which the work limit never cuts short."""
        experiment = self._experiment(edits, pod)
        outcome = _outcome(experiment, edits, Wanted.ANY)
        return experiment.with_next_rollout(outcome) if edits else outcome

    def repeat(self, edits: Edits, pod: Pod) -> Repetition | None:
        """Return whether the edits last beyond their temporary steps, and the next rollout."""
        from kschedx.advice.trials.next_rollout import repeat_rollout

        plain = self._waiting.experiment(pod)
        return repeat_rollout(
            edits,
            plain.owner,
            self.control_plane,
            plain.before,
            lambda: self._experiment(edits, pod).to_its_end(),
        )

    def at_best(self, edits: Edits, pod: Pod) -> Outcome | None:
        """Like `of`, but from one order of events, which rules out most trials of a search."""
        if not edits:
            return self._waiting.of(pod)
        if (key := (pod.key, edits)) not in self._known and key not in self._at_best:
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                self._at_best[key] = self._experiment(edits, pod).first_outcome()
        return self._known.get(key) or self._at_best.get(key)

    def of_group(self, edits: Edits, pods: Sequence[Pod]) -> Outcome | None:
        """Return how far waiting pods of any workloads get, in one order of events.

        The edits must not change these pods. Return None at the work limit.
        """
        group = frozenset(pod.key for pod in pods)
        if not edits:
            return self._waiting.among_all(pods[0], group)
        experiment = replace(self._experiment(edits, pods[0]), group=group)
        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            return with_moves(
                experiment.first_outcome(), moved_pods(edits), experiment.before, held_pods(edits)
            )
        return None

    def tested(self, fix: Candidate, pod: Pod, wanted: Wanted = Wanted.ANY) -> Candidate:
        """Return the fix with its outcome."""
        return fix.with_outcome(self.of(fix.edits, pod, wanted))

    def with_least_amounts(
        self, fix: Candidate, pod: Pod, wanted: Wanted = Wanted.ANY, *, may_grow: bool = False
    ) -> Candidate:
        """Return the fix with the least amounts that reach the goal, and with its outcome.

        With `may_grow`, an autoscaler may add more nodes for the sake of a milder amount.
        """
        start = work_done()
        edits, outcome = fix.edits, self._of_trial(fix.edits, pod, wanted)
        is_costly = work_done() - start > MAX_WORK_OF_TRIAL
        # No amount is known to be enough for more pods than a simulation creates.
        most = max(MAX_PODS_PER_CONTROLLER, len(self.cluster.snapshot.all(Pod)))
        is_short = outcome and outcome.stop and outcome.wanted <= most
        if outcome and is_short and not (outcome.reaches_goal or outcome.not_checked):
            edits = tuple(edit.for_more(outcome.wanted - outcome.ready or 1) for edit in edits)
        goal = outcome if edits == fix.edits else self._of_trial(edits, pod, Wanted.REACHES_GOAL)
        if goal is None or not goal.reaches_goal:
            return self.tested(fix, pod, wanted)
        # Nodes beside another edit may be needless, if an autoscaler then adds them.
        has_nodes = any(isinstance(edit, AddNode) for edit in edits[1:])
        if not (
            has_nodes or any(edit.milder() or isinstance(edit, LowerRequest) for edit in edits)
        ):
            return self.tested(fix, pod)
        if goal.is_matched_by(self.of((), pod)):  # waiting would do, so any amount seems enough
            return self.tested(fix, pod)

        def is_enough(milder: Edits) -> bool:
            as_good = Wanted.REACHES_GOAL if goal.victims else Wanted.WITHOUT_VICTIMS
            other = self._of_trial(milder, pod, as_good)
            if other is not None and (may_grow or has_nodes):
                other = replace(other, added_nodes=())
            return goal.is_matched_by(other)

        edits = least(edits, is_enough)
        fix = self.tested(fix if edits == fix.edits else replace(fix, edits=edits, nodes=()), pod)
        if is_costly:
            return fix
        fix = fix.with_rows(*limit_rows(edits, is_enough, pod, self.cluster))
        return self._with_lasting_amount(fix, pod, goal)

    def _with_lasting_amount(self, fix: Candidate, pod: Pod, goal: Outcome) -> Candidate:
        """Return the fix with a lower request, if the next rollout needs that."""
        if fix.outcome is None or fix.outcome.next_rollout is None:
            return fix

        def lasts(deeper: Edits) -> bool:
            outcome = self.of(deeper, pod)
            return bool(outcome and goal.is_matched_by(outcome) and outcome.next_rollout is None)

        deeper = lasting(fix.edits, lasts)
        if deeper == fix.edits:
            return fix
        return self.tested(replace(fix, edits=deeper, nodes=()), pod).with_rows(FOR_NEXT_ROLLOUT)

    def _experiment(self, edits: Edits, pod: Pod) -> Experiment:
        experiment = self._waiting.experiment(pod)
        match edits:
            case (UndoRollout(), RecreatePods(pods=keys)) if (
                experiment.item and not pod.spec.node_name
            ):
                undone = apply_to_workload(edits, experiment.item)
                return replace(experiment, item=undone, deleted_later=keys)
        changed, cluster = apply_all(edits, pod, self.cluster)
        stored = experiment.item
        item = stored and apply_to_workload(edits, stored)
        if item and stored and item.template != stored.template:
            cluster = cluster.without_objects(Pod, pods_to_recreate(edits, pod, self.cluster))
        elif changed != pod and not (item and any(isinstance(e, PodEdit) for e in edits)):
            # No controller makes the changed pods, so the user recreates them.
            pods = (live.pod for live in active_pods_of(experiment.owner, experiment.before.store))
            job = experiment.before.store.workloads.get(experiment.owner)
            if job is not None and job.runs_to_completion:
                cluster = cluster.with_objects([apply_to_workload(edits, cast("Any", job))])
            else:  # only a Job's running pods go with it
                pods = (each for each in pods if each.key == pod.key or not each.spec.node_name)
            new = (recreated(each, self.cluster.snapshot) for each in pods)
            if changed.spec.node_name not in ("", pod.spec.node_name):  # a corrected nodeName
                new = (each.with_spec(node_name=changed.spec.node_name) for each in new)
            cluster = cluster.with_objects([apply_all(edits, p, self.cluster)[0] for p in new])
        others = [each for edit in edits for each in edit.other_workloads(cluster.snapshot)]
        experiment = replace(experiment, snapshot=cluster.snapshot, item=item, others=others)
        return with_new_nodes(experiment, edits)


@cached_for_last
def shared_outcomes(waiting: WaitingSimulations) -> Outcomes:
    """Return what simulates edits of a diagnosed cluster. All its searches share the results."""
    return Outcomes(waiting.control_plane, waiting.cluster, waiting)


def _outcome(experiment: Experiment, edits: Edits, wanted: Wanted) -> Outcome:
    outcome = experiment.outcome(wanted)
    for edit in (edit for edit in edits if isinstance(edit, ScaleDown)):
        outcome = _with_scale_down(outcome, edit, experiment.before)
    return with_moves(outcome, moved_pods(edits), experiment.before, held_pods(edits))


def _with_scale_down(outcome: Outcome, edit: ScaleDown, before: InitialState) -> Outcome:
    """Add the pods that another workload has given up before the simulation began."""
    pods = active_pods_of(edit.owner, before.store)
    ready = [live.key for live in pods if live.ready]
    left = Range.of(sum(key not in edit.pods for key in ready))
    if left.min == len(ready) or any(each.owner == edit.owner for each in outcome.effects):
        return outcome
    name = ObjectName(*edit.owner)
    effect = Effect(name, edit.owner, edit.replicas, len(ready), left, left, Range.of(0))
    return replace(outcome, effects=(*outcome.effects, effect))


def with_new_nodes(experiment: Experiment, edits: Edits) -> Experiment:
    """Return the experiment with the times at which the nodes that the edits add may join."""
    slow = (edit for edit in edits if isinstance(edit, AddNode) and edit.count_at_once)
    in_turn = [name for edit in slow for name in edit.names]
    later = dropwhile(lambda edit: isinstance(edit, AddNode), edits)
    added = (name for edit in later if isinstance(edit, AddNode) for name in edit.names)
    return replace(
        experiment, in_turn=in_turn, late=[name for name in added if name not in in_turn]
    )
