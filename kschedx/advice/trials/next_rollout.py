"""Ends the temporary steps of a fix, and simulates the next rollout."""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.moves import HoldNewPods, HoldPods, MovePod, held_pods
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.repetition import Occasion, Repetition
from kschedx.base.work import stop_if_out_of_work
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.change import Change, Settle
from kschedx.replay.simulate.conditions import Conditions
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.effect_reader import EffectReader
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.experiment import LACKS
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.orders import Choices
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.run import Result, run, snapshot_of

_MAX_PODS: Final = 2000
_MAX_REPLICAS: Final = 30
"""Beyond these sizes, a whole rollout for each fix would slow the answer down."""
_ONLY_ONCE: Final = (UndoRollout, HoldNewPods)
"""A restart proves nothing for these: it lacks the revision or the pod that was in the way."""


def repeat_rollout(
    edits: Edits,
    owner: Owner,
    plane: ControlPlane,
    before: InitialState,
    make_fix: Callable[[], Result],
) -> Repetition | None:
    """Return whether the workload keeps its pods and can roll out; None if that is not known."""
    held = [key for edit in edits if isinstance(edit, HoldPods) for key in edit.pods]
    item = before.store.workloads.get(owner)
    is_large = len(before.snapshot.all(Pod)) > _MAX_PODS or (
        item is not None and item.desired_pods > _MAX_REPLICAS
    )
    if not held and (is_large or any(type(edit) in _ONLY_ONCE for edit in edits)):
        return None
    fixed = make_fix()
    if read_outcome(fixed.world, owner).stop is not None:
        return None
    if held:
        fixed = _released(held, before.snapshot, fixed, plane)
        # `fixed.effects` would leave out what waiting pods preempt anyway.
        effects = EffectReader(fixed.world, fixed.world.initial, set()).effects
        if any(each.is_harmed for each in effects):
            return Repetition(Occasion.RELEASE, lasts=False)
    found = None if is_large else _restarted(owner, fixed, plane)
    # A moved or held pod may come back while a later rollout has freed the room. That is up to
    # chance, so one good run promises nothing.
    others_may_return = held_pods(edits) or any(isinstance(edit, MovePod) for edit in edits)
    return None if found and found.lasts and others_may_return else found


def _released(held: Sequence[str], before: Snapshot, fixed: Result, plane: ControlPlane) -> Result:
    """Give the held pods back to their scheduler."""
    old = before.all(Pod)
    pods = dict(fixed.snapshot.all(Pod))
    for key in filter(pods.__contains__, held):
        pods[key] = pods[key].with_spec(scheduler_name=old[key].spec.scheduler_name)
    change = Change((Settle(),), conditions=Conditions(is_cut_off=stop_if_out_of_work))
    return run(plane, snapshot_of(fixed.world, pods), change)


def _restarted(owner: Owner, fixed: Result, plane: ControlPlane) -> Repetition | None:
    item = as_rollable(fixed.world.store.workloads.get(owner))
    if item is None:
        return None
    again = with_restart_annotation(item, "again")
    rollout = Rollout(plane, fixed.snapshot, [again], deletes_old_pods=True)
    worst = read_outcome(rollout.simulate().world, owner)
    if worst.not_checked:
        return None
    if worst.stop is None:
        return Repetition(Occasion.ROLLOUT, lasts=True) if worst.replaces_pods else None
    if worst.stop.code not in LACKS:
        return None
    is_certain = not rollout.simulate(Choices(last=True)).succeeds
    return Repetition(Occasion.ROLLOUT, lasts=False, stop=worst.stop, is_certain=is_certain)
