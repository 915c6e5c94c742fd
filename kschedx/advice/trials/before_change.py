"""Assesses a fix that the user makes before a planned change: its commands, and then that change.

The search makes the edits a part of the change, and so has at most one rollout of each workload.
But a patch of a template does not wait for the change, and starts a rollout of its own.
"""

from kschedx.advice.fix import Fix
from kschedx.advice.trial import Proof
from kschedx.advice.trials.as_printed import PAUSE_SECONDS, CommandsRun
from kschedx.advice.trials.goal import SimulatedEdits
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.detection.runs import as_script_run
from kschedx.model.api.pod import Pod
from kschedx.replay.simulate.effect import combine_across_orders, worst_per_workload
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.scenario import Scenario
from kschedx.rows.dips import deepened


def assess_before_change(fix: Fix, tried: SimulatedEdits, pod: Pod) -> tuple[Fix, SimulatedEdits]:
    """Return the fix with what its commands do, and the simulation of the change after them.

    `tried` is the simulation with the fix's edits, and `pod` the one that its steps are for. Both
    are returned as they are if the commands cannot be simulated, or at the work limit.
    """
    goal = tried.goal
    with Allowance(SearchKind.COMMANDS_OF_FIX):
        run = CommandsRun.of(fix.steps, pod, goal.cluster, goal.run.scenario.control_plane)
        if run and run.is_refused:
            return fix.after_command_refused(), tried
        if run:
            fix = fix.with_rows(*run.doubt_rows)
        if run and run.is_conclusive:
            simulated = _change_after(run, tried).simulate(goal.run.world.choices.repeat())
            after = SimulatedEdits(goal, tried.proposed, simulated, tried.preparation_run)
            if tried.reaches_goal and not after.reaches_goal:
                return fix.with_trial(proof=Proof.FAILS_AS_PRINTED), after
            return fix.with_trial(effects_before_change=run.effects), after
    return fix, tried


def with_outcome_as_printed(
    fix: Fix, after: SimulatedEdits, of_edits: SimulatedEdits
) -> tuple[Fix, SimulatedEdits]:
    """Return the fix with its harm in all orders of events, and the simulation to describe it from.

    `after` is the result of `assess_before_change`, and `of_edits` the trial of the search.
    """
    trials = [after, *after.in_other_orders]
    in_change = combine_across_orders([trial.run.effects for trial in trials])
    effects = worst_per_workload((*in_change, *(fix.trial.effects_before_change or ())))
    if after.goal.rollout and not as_script_run(after.run):
        # That simulation begins after the commands, and so cannot name the pods that they evict.
        return fix, replace(of_edits, effects_in_all_orders=effects)
    if after.goal.rollout:
        outcome = Outcome.worst_of(trial.outcome for trial in trials)
    else:
        own_effect = after.outcome.own_effect
        for effect in effects:
            if effect.owner == after.owner:
                own_effect = replace(own_effect, lowest=deepened(effect, own_effect).lowest)
        outcome = replace(after.outcome, own_effect=own_effect, effects=effects)
    return fix.with_trial(outcome=outcome), replace(after, effects_in_all_orders=effects)


def _change_after(run: CommandsRun, tried: SimulatedEdits) -> Scenario:
    """Return the user's change as it follows the commands."""
    goal = tried.goal
    commands = run.runs[0]
    if script := as_script_run(goal.run):
        # In one script, the API server still knows who has set each field.
        whole = script.scenario.with_action(ends_with=None)
        return whole.preceded_by(commands.scenario, PAUSE_SECONDS)
    # A planned rollout holds its whole workload, which has to keep the edits.
    scenario = (goal.run if goal.drain else tried.simulated_part).scenario
    return replace(scenario, snapshot=commands.result.snapshot)
