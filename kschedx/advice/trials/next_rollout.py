"""Tests whether a fix lasts, or whether the workload gets stuck or does harm in its next rollout.

A fix such as "suspend Job batch" may help only once. After the fix, this module lets the pods that
it has held back run again, and then simulates `kubectl rollout restart`. The result is a
`Repetition`, which the answer shows as a `Lasts` row if the problem returns.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import HoldNewPods, HoldPods, MovePod, held_pods
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.base.work import stop_if_out_of_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Change, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect_reader import EffectReader
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.experiment import LACKING_STOP_CODES
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.run import Result, run, snapshot_of

_MAX_PODS: Final = 2000
_MAX_REPLICAS: Final = 30
"""Beyond these sizes, a whole rollout for each fix would slow the answer down."""
_UNTESTABLE_EDITS: Final = (UndoRollout, HoldNewPods)
"""The edits that a restart cannot test: it lacks the revision or the pod that was in the way."""


def repeat_rollout(
    edits: Edits,
    owner: Owner,
    plane: ControlPlane,
    before: InitialState,
    make_fix: Callable[[], Result],
) -> Repetition | None:
    """Return whether the workload `owner` keeps its pods and can roll out; None if it is unknown.

    `before` is the cluster without the fix's `edits`. `make_fix` simulates them, and is called only
    if needed.
    """
    held_keys = [key for edit in edits if isinstance(edit, HoldPods) for key in edit.pods]
    workload = before.store.workloads.get(owner)
    is_large = len(before.snapshot.all(Pod)) > _MAX_PODS or (
        workload is not None and workload.desired_pods > _MAX_REPLICAS
    )
    if not held_keys and (is_large or any(type(edit) in _UNTESTABLE_EDITS for edit in edits)):
        return None
    fixed = make_fix()
    if read_outcome(fixed.world, owner).stop is not None:
        return None
    if held_keys:
        fixed = _release_pods(held_keys, before.snapshot, fixed, plane)
        # `fixed.effects` would leave out the pods that waiting pods preempt without any change.
        # Here those are the very point.
        effects = EffectReader(fixed.world, fixed.world.initial, set()).effects
        if any(effect.is_harmed for effect in effects):
            return Repetition(Occasion.RELEASE, is_lasting=False)
    repetition = None if is_large else _simulate_restart(owner, fixed, plane)
    # A moved or held pod may come back while a later rollout has freed the room. That is up to
    # chance, so one good run promises nothing.
    others_may_return = held_pods(edits) or any(isinstance(edit, MovePod) for edit in edits)
    if repetition and repetition.is_lasting and others_may_return:
        return None
    return repetition


def _release_pods(
    held_keys: Sequence[str], before: Snapshot, fixed: Result, plane: ControlPlane
) -> Result:
    """Simulate that the pods which a fix has held back can be scheduled again."""
    original_pods = before.all(Pod)
    pods = dict(fixed.snapshot.all(Pod))
    for key in held_keys:
        if key in pods:
            # In a simulation, a pod is held by clearing its schedulerName.
            pods[key] = pods[key].with_spec(scheduler_name=original_pods[key].spec.scheduler_name)
    change = Change((Settle(),), conditions=Conditions(is_cut_off=stop_if_out_of_work))
    return run(plane, snapshot_of(fixed.world, pods), change)


def _simulate_restart(owner: Owner, fixed: Result, plane: ControlPlane) -> Repetition | None:
    """Return whether a restart completes and harms no other workload; None if it proves nothing."""
    workload = as_rollable(fixed.world.store.workloads.get(owner))
    if workload is None:
        return None
    restarted = with_restart(workload, "again")
    rollout = Rollout(plane, fixed.snapshot, [restarted], deletes_old_pods=True)
    # By default, the simulation takes the least favourable order of events.
    simulated = rollout.simulate()
    worst = read_outcome(simulated.world, owner)
    if worst.not_checked:
        return None
    if worst.stop is None:
        if evicted := _evicted_workloads(simulated):
            # Timing often chooses the victims, so they are certain only if they stay the same.
            in_other_order = _evicted_workloads(rollout.simulate(Choices(takes_last_option=True)))
            is_certain = set(evicted) <= set(in_other_order)
            return Repetition(
                Occasion.ROLLOUT, is_lasting=False, evicted_workloads=evicted, is_certain=is_certain
            )
        return Repetition(Occasion.ROLLOUT, is_lasting=True) if worst.replaces_pods else None
    if (
        worst.stop.code not in LACKING_STOP_CODES
    ):  # It stops for another reason, such as a partition.
        return None
    # The failure counts as certain if it also comes with the opposite choice at every step.
    is_certain = not rollout.simulate(Choices(takes_last_option=True)).succeeds
    return Repetition(
        Occasion.ROLLOUT, is_lasting=False, next_rollout_stop=worst.stop, is_certain=is_certain
    )


def _evicted_workloads(simulated: SimulatedRollout) -> tuple[ObjectName, ...]:
    """Return the other workloads that lose Ready pods to a rollout, even if those come back.

    The gap in the workload's own pods does not count, as its strategy asks for that.
    """
    effects = simulated.effects
    return tuple(
        effect.workload for effect in effects if effect.is_bystander and effect.has_ready_pod_drop
    )
