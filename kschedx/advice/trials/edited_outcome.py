"""Reads how far a workload gets in a simulation of the user's change with a fix's edits.

Some edits start rollouts of their own before the change. That simulation is the `preparation`, and
what it does to Ready pods counts too. `before` is the cluster without the edits and the change.
"""

from collections.abc import Sequence

from kschedx.advice.edits.drains import RestartElsewhere
from kschedx.advice.edits.edit import Edits
from kschedx.base.caching import cached_for_recent
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.scenarios.rollout.description import workload_outcome
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import worst_per_workload
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.scenario import Simulated


def outcome_of_rollout(
    rollout: RolloutAnalysis, preparation: Simulated | None, before: InitialState
) -> Outcome:
    """Return the outcome for the workload that is rolled out, in the rollout's worst run."""
    outcome = workload_outcome(rollout.worst_run, before)
    outcome = replace(outcome, replaces_pods=outcome.replaces_pods or not outcome.waiting)
    if preparation is None:
        return outcome
    earlier = (replace(effect, is_change_target=False) for effect in preparation.effects)
    return replace(outcome, effects=worst_per_workload((*outcome.effects, *earlier)))


_worst_of_run = cached_for_recent(worst_per_workload, size=1)
"""`worst_per_workload` for one simulation, which all workloads with the same cause share."""


def outcome_of_change(
    run: Simulated, preparation: Simulated | None, owner: Owner, before: InitialState
) -> Outcome:
    """Return the outcome for the workload `owner` at the end of any other change."""
    outcome = read_outcome(run.world, owner, before)
    is_written = preparation is not None or owner in run.world.target_workloads
    effects = (*run.effects, *(preparation.effects if preparation else ()))
    return replace(
        outcome,
        replaces_pods=outcome.replaces_pods and is_written,
        effects=_worst_of_run(effects),
    )


def restarted_failing_pods(edits: Edits, before: InitialState) -> list[LivePod]:
    """Return the failing pods of the workloads that a fix restarts. Their fault may recur."""
    owners = (edit.owner for edit in edits if isinstance(edit, RestartElsewhere))
    return [live for owner in owners for live in before.unready_pods.failing_pods_of(owner)]


def assuming_recovery_of(failing_pods: Sequence[LivePod], outcome: Outcome) -> Outcome:
    """Return the outcome with the assumption that the replacements of these pods become Ready.

    That takes the place of the simulation's assumptions, which an answer states once for all fixes.
    """
    names = join_few_names([live.pod.name for live in failing_pods])
    assumptions = (f"the new pods become Ready, unlike {names}",) if names else ()
    return replace(outcome, assumptions=assumptions)
