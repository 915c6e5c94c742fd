"""Simulates the edits of a fix in the cluster as it is now, for the whole workload of a pod.

An edit is one change to the pod or the cluster, such as a lower request. The `Outcome` says how far
the workload then gets, and what that costs other workloads. Kubernetes leaves the order of many
events open, so an outcome usually covers several orders. Simulations are slow: they are cached, and
most of them give up when the command has reached its limit of work.
"""

from collections.abc import Sequence
from itertools import dropwhile
from typing import Any, cast

from kschedx.advice.commands.edit_steps import pods_to_recreate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits, PodEdit, Step, apply_all, apply_to_workload
from kschedx.advice.edits.moves import held_pods, moved_pods
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.edits.workloads import NEXT_ROLLOUT_NOTE, ScaleDown
from kschedx.advice.fix import Fix
from kschedx.advice.problem import is_in_rollout
from kschedx.advice.repetition import Repetition
from kschedx.advice.trial import Proof
from kschedx.advice.trials.amounts import find_lasting_cut, minimize_amounts
from kschedx.advice.trials.request_limits import MAX_WORK_OF_TRIAL, highest_request_rows
from kschedx.base.caching import cached_for_last
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind, work_done
from kschedx.changes.scenarios.pending_pod import evidence_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.waiting import WaitingSimulations
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.mutations.new_pod import recreated_pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.end_state import add_moved_pods
from kschedx.replay.simulate.experiment import LACKING_STOP_CODES, Experiment, WantedOutcome
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_SEARCH
lazy from kschedx.advice.trials.as_printed import CommandsRun
lazy from kschedx.advice.trials.next_rollout import repeat_rollout

_Key = tuple[str, Edits]
"""A pod's "namespace/name", and the edits that are simulated for its workload."""


class OutcomeSimulator:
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
        """The complete outcomes; None where the work limit has cut the simulation short."""
        self._not_restarted: dict[_Key, Experiment] = {}
        """The simulations behind `_known` whose next rollout has not been simulated yet."""
        self._at_best: dict[_Key, Outcome] = {}
        """The outcomes from only one order of events."""
        self._unwanted: dict[tuple[_Key, WantedOutcome], Outcome] = {}
        """The outcomes whose simulation was stopped early, since the caller had no use for them."""

    def outcome_of(
        self, edits: Edits, pod: Pod, wanted: WantedOutcome = WantedOutcome.ANY
    ) -> Outcome | None:
        """Return how far the pod's workload gets with these edits; None at the work limit.

        The outcome also says what would stop the next rollout. `wanted` names the outcomes that
        the caller can use. Any other one may lack some of its harm, and must not be shown.
        """
        key = (pod.key, edits)
        outcome = self._without_next_rollout(edits, pod, wanted)
        if outcome and (experiment := self._not_restarted.pop(key, None)):
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                outcome = experiment.with_next_rollout(outcome)
                self._known[key] = outcome
        return outcome

    def _without_next_rollout(
        self, edits: Edits, pod: Pod, wanted: WantedOutcome
    ) -> Outcome | None:
        """Like `outcome_of`, but without the next rollout, which only matters for a shown fix."""
        if not edits:
            return self._waiting.outcome_for(pod)
        key = pod.key, edits
        if key not in self._known and (key, wanted) not in self._unwanted:
            # This None stays if the `with` block is left early, at the work limit.
            self._known[key] = None
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                experiment = replace(self._experiment(edits, pod), samples_victims=False)
                outcome = _run_experiment(experiment, edits, wanted)
                self._known[key] = outcome
                if not wanted.includes(outcome):
                    del self._known[key]
                    self._unwanted[key, wanted] = outcome
                elif experiment.item:  # Only a simulated workload can have a next rollout.
                    self._not_restarted[key] = experiment
        return self._known.get(key) or self._unwanted.get((key, wanted))

    def outcome_without_work_limit(self, edits: Edits, pod: Pod) -> Outcome:
        """Like `outcome_of`, but without the work limit. It is for edits that the user names."""
        if not edits:
            return self._waiting.outcome_without_work_limit(pod)
        experiment = self._experiment(edits, pod)
        return experiment.with_next_rollout(_run_experiment(experiment, edits, WantedOutcome.ANY))

    def repeat(self, edits: Edits, pod: Pod) -> Repetition | None:
        """Return whether the fix still holds after its temporary steps, and in the next rollout.

        Return None if that is not known.
        """
        without_edits = self._waiting.experiment(pod)
        return repeat_rollout(
            edits,
            without_edits.owner,
            self.control_plane,
            without_edits.before,
            lambda: self._experiment(edits, pod).simulate_to_end(),
        )

    def quick_outcome(self, edits: Edits, pod: Pod) -> Outcome | None:
        """Like `outcome_of`, but from only one order of events, to rule edits out cheaply."""
        if not edits:
            return self._waiting.outcome_for(pod)
        if (key := (pod.key, edits)) not in self._known and key not in self._at_best:
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                self._at_best[key] = self._experiment(edits, pod).first_outcome()
        return self._known.get(key) or self._at_best.get(key)

    def explain_stop(self, edits: Edits, pod: Pod) -> Evidence | None:
        """Return the evidence on the workload's pod that stays Pending with these edits, if any."""
        experiment = _with_old_pods_replaced(self._experiment(edits, pod))
        result = experiment.failing_result()
        if result is None:
            return None
        world = result.world
        pending = (live for live in active_pods_of(experiment.owner, world.store) if not live.node)
        return next((evidence_of(world, live) for live in pending), None)

    def outcome_of_group(self, edits: Edits, pods: Sequence[Pod]) -> Outcome | None:
        """Return how far these waiting pods get, in one order of events; None at the work limit.

        The pods may belong to different workloads. The edits must not change the pods themselves.
        """
        group = frozenset(pod.key for pod in pods)
        if not edits:
            return self._waiting.shared_outcome_for(pods[0], group)
        experiment = replace(self._experiment(edits, pods[0]), pending_pod_keys=group)
        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            return add_moved_pods(
                experiment.first_outcome(), moved_pods(edits), experiment.before, held_pods(edits)
            )
        return None

    def simulate_fix(self, fix: Fix, pod: Pod, wanted: WantedOutcome = WantedOutcome.ANY) -> Fix:
        """Return the fix with its outcome."""
        return fix.with_outcome(self.outcome_of(fix.edits, pod, wanted))

    def with_all_victims(self, edits: Edits, pod: Pod) -> Outcome | None:
        """Like `outcome_of`, but sample the chance that decides which pods are preempted."""
        outcome = self.outcome_of(edits, pod)
        if edits and outcome and outcome.may_preempt:
            with Allowance(SearchKind.ROLLOUT_OF_FIX):
                sampled = _run_experiment(self._experiment(edits, pod), edits, WantedOutcome.ANY)
                return replace(sampled, next_rollout=outcome.next_rollout)
        return outcome

    def assessed(self, fix: Fix, pod: Pod) -> Fix:
        """Return a delivered fix with the outcome of its commands, in place of that of its edits.

        If the commands cannot be simulated, the outcome of the edits is completed instead.
        """
        of_edits = fix.outcome
        outcome = None
        owner = self._waiting.experiment(pod).owner
        with Allowance(SearchKind.COMMANDS_OF_FIX):
            run = CommandsRun.of(fix.steps, pod, self.cluster, self.control_plane, owner)
            if run and run.is_refused:
                return fix.after_command_refused()
            if run:
                fix = fix.with_rows(*run.doubt_rows)
            if run and run.is_conclusive and of_edits and not of_edits.queue:
                outcome = self._outcome_of_commands(run, fix.edits, pod, of_edits)
        if of_edits is None:
            return fix
        if outcome is None and of_edits is self._known.get((pod.key, fix.edits)):
            outcome = self.with_all_victims(fix.edits, pod)
        if outcome is None or outcome is of_edits:
            return fix
        tested = fix.with_outcome(outcome)
        # A remedy may have had a doubt that no simulation shows.
        return tested if fix.trial.proof is Proof.of(of_edits) else tested.marked_uncertain()

    def of_steps(self, steps: Sequence[Step], edits: Edits, pod: Pod) -> Outcome | None:
        """Return how far the pod's workload gets with the steps' commands; None if that is unknown.

        This is for `edits` of fields that `Pod` lacks, which only their commands can show.
        """
        owner = self._waiting.experiment(pod).owner
        with Allowance(SearchKind.COMMANDS_OF_FIX):
            run = CommandsRun.of(steps, pod, self.cluster, self.control_plane, owner)
            if run and run.is_conclusive:
                return run.outcome(owner, edits)
        return None

    def _outcome_of_commands(
        self, run: CommandsRun, edits: Edits, pod: Pod, of_edits: Outcome
    ) -> Outcome | None:
        """Return how far the workload gets in the run; None if `of_edits` knows more about that."""
        experiment = self._experiment(edits, pod)
        outcome = run.outcome(experiment.owner, edits)
        if outcome is None or outcome.not_checked:
            return None
        if outcome.reaches_goal:
            outcome = _failure_of_other_replicas(experiment) or outcome
        # The trial of the edits also lets other waiting pods come first, or last.
        if not of_edits.reaches_goal and (outcome.reaches_goal or of_edits.may_fail):
            return None
        # `try` does not blame the commands for the victims of a pod that waits already.
        unlisted = {pod.workload for pod in (*outcome.moved_pods, *outcome.preemptions.pods)}
        unlisted -= {effect.workload for effect in outcome.effects}
        earlier = (effect for effect in of_edits.effects if effect.workload in unlisted)
        return replace(
            outcome,
            effects=(*earlier, *outcome.effects),
            # The run does not tell these pods from those that get a node anyway.
            others_placed=tuple(filter(run.gets_node, of_edits.others_placed)),
            replaces_pods=of_edits.replaces_pods,
            next_rollout=of_edits.next_rollout,
        )

    def with_least_amounts(
        self,
        fix: Fix,
        pod: Pod,
        wanted: WantedOutcome = WantedOutcome.ANY,
        *,
        may_grow: bool = False,
    ) -> Fix:
        """Return the fix with the mildest amounts that solve the problem, and with its outcome.

        Amounts are numbers in the edits, such as of new nodes. If none solve the problem, they stay
        as they are. With `may_grow`, a milder amount is taken even if an autoscaler then has to add
        more nodes.
        """
        start = work_done()
        outcome = self._without_next_rollout(fix.edits, pod, wanted)
        is_costly = work_done() - start > MAX_WORK_OF_TRIAL
        edits = self._scale_up_if_short(fix.edits, outcome)
        # `goal` is the outcome that milder amounts have to match.
        goal = (
            outcome
            if edits == fix.edits
            else self._without_next_rollout(edits, pod, WantedOutcome.REACHES_GOAL)
        )
        if goal is None or not goal.reaches_goal:
            return self.simulate_fix(fix, pod, wanted)

        # New nodes that follow another edit may be needless, if an autoscaler then adds them.
        has_extra_nodes = any(isinstance(edit, AddNode) for edit in edits[1:])
        may_be_milder = has_extra_nodes or any(
            edit.milder_versions() or isinstance(edit, LowerRequest) for edit in edits
        )
        if not may_be_milder:
            return self.simulate_fix(fix, pod)
        # If mere waiting does as well, any amount would seem to be enough.
        if goal.is_matched_by(self.outcome_of((), pod)):
            return self.simulate_fix(fix, pod)

        def outcome_of(milder_edits: Edits) -> Outcome | None:
            as_good = WantedOutcome.REACHES_GOAL if goal.victims else WantedOutcome.WITHOUT_VICTIMS
            return self._without_next_rollout(milder_edits, pod, as_good)

        def is_enough(milder_edits: Edits) -> bool:
            milder_outcome = outcome_of(milder_edits)
            if milder_outcome is not None and (may_grow or has_extra_nodes):
                milder_outcome = replace(milder_outcome, added_nodes=())
            return goal.is_matched_by(milder_outcome)

        edits = minimize_amounts(edits, is_enough)
        if edits != fix.edits:
            fix = replace(fix, edits=edits).with_trial(best_nodes=())
        fix = self.simulate_fix(fix, pod)
        if is_costly:  # The refinements below would take many more simulations.
            return fix
        fix = fix.with_rows(*highest_request_rows(edits, is_enough, outcome_of, pod, self.cluster))
        return self._with_lasting_amount(fix, pod, goal)

    def _scale_up_if_short(self, edits: Edits, outcome: Outcome | None) -> Edits:
        """Return the edits with amounts for the pods that are still stuck in their `outcome`."""
        # No amount is known to be enough for more pods than a simulation creates.
        max_pods = max(MAX_PODS_IN_SEARCH, len(self.cluster.snapshot.all(Pod)))
        # `stop` is what keeps the workload from its `wanted` number of pods; None if nothing does.
        if not (outcome and outcome.stop and outcome.wanted <= max_pods):
            return edits
        if outcome.reaches_goal or outcome.not_checked:
            return edits
        missing_pods = (outcome.wanted - outcome.ready) or 1
        return tuple(edit.for_more_pods(missing_pods) for edit in edits)

    def _with_lasting_amount(self, fix: Fix, pod: Pod, goal: Outcome) -> Fix:
        """Return the fix with a still lower request, if the next rollout needs that."""
        if fix.outcome is None or fix.outcome.next_rollout is None:
            return fix  # Nothing is known to stop the next rollout.

        def lasts(deeper_cut: Edits) -> bool:
            outcome = self.outcome_of(deeper_cut, pod)
            return bool(outcome and goal.is_matched_by(outcome) and outcome.next_rollout is None)

        deeper_cut = find_lasting_cut(fix.edits, lasts)
        if deeper_cut == fix.edits:
            return fix
        return self.simulate_fix(
            replace(fix, edits=deeper_cut).with_trial(best_nodes=()), pod
        ).with_rows(NEXT_ROLLOUT_NOTE)

    def _experiment(self, edits: Edits, pod: Pod) -> Experiment:
        """Set up the simulation of the pod's workload in the cluster with the edits."""
        experiment = self._waiting.experiment(pod)
        match edits:
            case (UndoRollout(), RecreatePods(pods=keys)) if (
                experiment.item and not pod.spec.node_name
            ):
                # The waiting pods are deleted only after the rollback, and may preempt until then.
                rolled_back = apply_to_workload(edits, experiment.item)
                return replace(experiment, item=rolled_back, deleted_later=keys)
        edited_pod, cluster = apply_all(edits, pod, self.cluster)
        # `item` is the workload, or None if its controller is not simulated.
        old_workload = experiment.item
        workload = old_workload and apply_to_workload(edits, old_workload)
        if workload and old_workload and workload.template != old_workload.template:
            cluster = cluster.without_objects(Pod, pods_to_recreate(edits, pod, self.cluster))
        elif edited_pod != pod:
            is_left_to_controller = workload and any(isinstance(edit, PodEdit) for edit in edits)
            if not is_left_to_controller:
                cluster = self._recreate_pods(experiment, edits, pod, edited_pod, cluster)
        others = [
            other for edit in edits for other in edit.other_workloads_to_roll_out(cluster.snapshot)
        ]
        experiment = replace(
            experiment, snapshot=cluster.snapshot, item=workload, other_workloads=others
        )
        return with_node_join_times(experiment, edits)

    def _recreate_pods(
        self, experiment: Experiment, edits: Edits, pod: Pod, edited_pod: Pod, cluster: ClusterView
    ) -> ClusterView:
        """Return the cluster after the user has recreated the workload's pods with the edits.

        That is needed if no simulated controller makes the edited pods.
        """
        pods = (live.pod for live in active_pods_of(experiment.owner, experiment.before.store))
        job = experiment.before.store.workloads.get(experiment.owner)
        if job is not None and job.runs_to_completion:
            # A Job is recreated as a whole, with its running pods.
            cluster = cluster.with_objects([apply_to_workload(edits, cast("Any", job))])
        else:
            pods = (other for other in pods if other.key == pod.key or not other.spec.node_name)
        new_node_name = edited_pod.spec.node_name
        corrects_node_name = new_node_name not in ("", pod.spec.node_name)
        new_pods = []
        for old_pod in pods:
            new_pod = recreated_pod(old_pod, self.cluster.snapshot)
            if corrects_node_name:
                new_pod = new_pod.with_spec(node_name=new_node_name)
            new_pod, _ = apply_all(edits, new_pod, self.cluster)
            new_pods.append(new_pod)
        return cluster.with_objects(new_pods)


@cached_for_last
def shared_outcomes(waiting: WaitingSimulations) -> OutcomeSimulator:
    """Return the simulator for the cluster of `waiting`. All searches there share its cache."""
    return OutcomeSimulator(waiting.control_plane, waiting.cluster, waiting)


def _run_experiment(experiment: Experiment, edits: Edits, wanted: WantedOutcome) -> Outcome:
    """Return the experiment's outcome, including the pods that the edits themselves stop."""
    outcome = experiment.outcome(wanted)
    if edits and outcome.reaches_goal:
        outcome = _failure_of_other_replicas(experiment) or outcome
    for edit in edits:
        if isinstance(edit, ScaleDown):
            outcome = _with_scale_down(outcome, edit, experiment.before)
    return add_moved_pods(outcome, moved_pods(edits), experiment.before, held_pods(edits))


def _with_old_pods_replaced(experiment: Experiment) -> Experiment:
    """Return the experiment in which somebody finishes a rollout with the strategy OnDelete.

    It is returned as it is for any other workload, and if no such rollout is under way.
    """
    workload = experiment.item
    if workload is None or workload.replaces_pods:
        return experiment
    before = experiment.before
    if not is_in_rollout(before.store.workloads.get(experiment.owner), before.snapshot):
        return experiment
    return replace(experiment, item=workload.one_pod_at_a_time())


def _failure_of_other_replicas(experiment: Experiment) -> Outcome | None:
    """Return how a rollout with OnDelete gets stuck once its old pods are deleted; else None.

    They will get the same template as the waiting pods, so a fix has to be enough for them too.
    """
    finished = _with_old_pods_replaced(experiment)
    if finished is experiment:
        return None
    outcome = finished.first_outcome()
    if outcome.not_checked or not (outcome.stop and outcome.stop.code in LACKING_STOP_CODES):
        return None
    return replace(outcome, assumptions=(*outcome.assumptions, "its old pods are deleted in turn"))


def _with_scale_down(outcome: Outcome, edit: ScaleDown, before: InitialState) -> Outcome:
    """Return the outcome with the effect on the other workload that `edit` scales down.

    Its pods are removed before the simulation begins, which therefore does not see the loss.
    """
    pods = active_pods_of(edit.owner, before.store)
    ready_keys = [live.key for live in pods if live.ready]
    remaining = Range.of(sum(key not in edit.pods for key in ready_keys))
    loses_no_ready_pod = remaining.min == len(ready_keys)
    if loses_no_ready_pod or any(effect.owner == edit.owner for effect in outcome.effects):
        return outcome
    name = ObjectName(*edit.owner)
    loss = Effect(
        name, edit.owner, edit.replicas, len(ready_keys), remaining, remaining, Range.of(0)
    )
    return replace(outcome, effects=(*outcome.effects, loss))


def with_node_join_times(experiment: Experiment, edits: Edits) -> Experiment:
    """Return the experiment with the times at which the nodes that the edits add may join."""
    # With `count_at_once`, the number of nodes is enough only if they join one at a time.
    one_by_one = (edit for edit in edits if isinstance(edit, AddNode) and edit.count_at_once)
    in_turn = [name for edit in one_by_one for name in edit.node_names]
    # Nodes that are added after another kind of edit may join only once that has had its effect.
    late: list[str] = []
    for edit in dropwhile(lambda edit: isinstance(edit, AddNode), edits):
        if isinstance(edit, AddNode):
            late.extend(name for name in edit.node_names if name not in in_turn)
    return replace(experiment, sequential_nodes=in_turn, late_joining_nodes=late)
