"""Watches a command make its fixes, and simulates each again with one step less."""

import contextlib
from functools import partial
from typing import NamedTuple
from unittest import mock

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.drains.edits import CountBudgetInPods
from kschedx.advice.remedies.queues.kueue import AdmissionSolver
from kschedx.advice.remedies.queues.kueue_changes import QueueingChange
from kschedx.advice.remedies.queues.pod_groups import GroupSolver
from kschedx.advice.remedies.refusal_search import RefusalSolver
from kschedx.advice.searches.admission import _InQueue
from kschedx.advice.trials.goal import GoalSearch
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.wording import fixes as advice
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.replay.simulate.outcome import AdmissionStage
from tests.advice.amount_steps import one_step_less


class StepLess(NamedTuple):
    """A fix, and the result of simulating it with one step less of one amount."""

    fix: Fix
    code: str
    message: str
    is_enough: bool


class Witness:
    """Records the fixes that are worded, and how to simulate each of them with other edits."""

    def __init__(self):
        self.shown, self.simulators, self.outcomes = [], {}, {}

    @contextlib.contextmanager
    def watching(self):
        def noting(owner, name, note):
            real = getattr(owner, name)

            def noted(*arguments, **options):
                note(*arguments)
                return real(*arguments, **options)

            return mock.patch.object(owner, name, noted)

        def worded(fix, words):
            # The options for most risks are worded without their outcomes.
            outcome = fix.outcome or (fix.is_simulated and self.outcomes.get(fix.message)) or None
            self.shown.append((fix.with_trial(outcome=outcome), words))

        def of_pod(outcomes, edits, pod, _wanted=None):
            self.simulators.setdefault(
                key(edits), partial(outcomes.outcome_without_work_limit, pod=pod)
            )

        def of_change(goal, option):
            def outcome(edits):
                # The edits of a drain are in its scenario, which has to be made anew.
                plan = option.scenario and with_other_amounts(option, edits)
                return goal.simulate(replace(option, edits=edits, scenario=plan)).outcome

            self.simulators[key(option.edits)] = outcome
            self.outcomes[Fix(option.edits).message] = goal.simulate(option).outcome

        def of_refusal(problem, edits):
            self.simulators[key(edits)] = problem._outcome

        def of_gang(problem, edits):
            self.simulators[key(edits)] = partial(gang_outcome, problem)

        def of_kueue(search, change):
            self.simulators[key([change])] = partial(kueue_outcome, search)

        with (
            noting(advice, "_describe_edits", worded),
            noting(OutcomeSimulator, "outcome_of", of_pod),
            noting(GoalSearch, "simulate_fix", of_change),
            noting(RefusalSolver, "_tested", of_refusal),
            noting(GroupSolver, "_session_with", of_gang),
            noting(AdmissionSolver, "_try", of_kueue),
            noting(_InQueue, "describe", lambda _, each: worded(each, None)),
        ):
            yield self

    def steps_less(self):
        """Yield the steps of all fixes that have a goal. None counts if mere waiting is enough."""
        for fix, words in self.shown:
            for edit in fix.edits if has_goal(fix.outcome) else ():
                for milder in one_step_less(edit, words):
                    simulate = self.simulators[key(fix.edits)]
                    edits = tuple(milder if each is edit else each for each in fix.edits)
                    is_enough = is_as_good(simulate(edits), fix.outcome)
                    if not (is_enough and is_as_good(simulate(()), fix.outcome)):
                        yield StepLess(fix, code_of(edit), milder.message, is_enough)


def key(edits):
    """Return what the edits have in common with those that were simulated.

    New nodes become a group's minimum only afterwards. Kueue's edits have no hash.
    """
    plain = (replace(e, needs_higher_minimum=False) if isinstance(e, AddNode) else e for e in edits)
    return tuple(edit.message if isinstance(edit, QueueingChange) else edit for edit in plain)


def code_of(edit):
    return edit.instructions.code if isinstance(edit, QueueingChange) else edit.code


def is_gang(outcome):
    return outcome.workload.kind == "PodGroup"


def has_goal(outcome):
    """A fix that helps only in part has a goal too: that a gang starts, or Kueue admits a job."""
    return bool(outcome and (outcome.reaches_goal or is_gang(outcome) or is_admitted(outcome)))


def is_admitted(outcome):
    return bool(outcome.queue and outcome.queue.stage is not AdmissionStage.WAITS)


def is_as_good(outcome, goal):
    if outcome is None or losses(outcome) > losses(goal):
        return False
    if goal.reaches_goal:
        return goal.is_matched_by(outcome)
    return outcome.placed >= goal.placed and is_admitted(outcome) == is_admitted(goal)


def losses(outcome):
    """Return the number of pods that a drain leaves Pending, or of jobs that Kueue evicts."""
    if outcome.drain:
        return sum(len(each.pending_replacements) for each in outcome.drain.workloads)
    return len(outcome.queue.evicted) if outcome.queue else 0


def gang_outcome(problem, edits):
    session = problem._session_with(edits) if edits else None
    return problem._outcome_in(session.batch if session else problem.batch)


def kueue_outcome(search, edits):
    """Replay a change. Kueue gets fixes only if waiting is not enough."""
    return search._try(*edits).outcome if edits else None


def with_other_amounts(option, edits):
    """Return the option's scenario with the new nodes and the budgets of `edits`."""
    had, has = (
        {n for e in each if isinstance(e, AddNode) for n in e.node_names}
        for each in (option.edits, edits)
    )
    plan = option.scenario
    cluster = plan.cluster
    for edit in (edit for edit in edits if isinstance(edit, CountBudgetInPods)):
        cluster = edit.apply_to_cluster(cluster)
    snapshot = plan.snapshot if cluster is plan.cluster else cluster.snapshot
    for name in had - has:
        snapshot = snapshot.without_object(type(plan.cluster.nodes[name].node), name)
        for view in plan.cluster.nodes[name].pods:
            snapshot = snapshot.without_object(Pod, view.key)
    return replace(plan, snapshot=snapshot)
