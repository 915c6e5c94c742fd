"""Assesses a change in a live cluster, and reads what pods use only if the change lacks room."""

from collections.abc import Callable

from kschedx.answers.setup import Setup
from kschedx.base.work import work_checkpoint
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.snapshot.snapshot import Snapshot


def assess_with_use(
    assess_in: Callable[[Snapshot], ChangeResult], snapshot: Snapshot, setup: Setup
) -> ChangeResult:
    """Return `assess_in(snapshot)`. If pods end without room, add their use and assess again.

    Only the simulation shows whose use matters, and its rows and fixes read the snapshot that it
    began with.
    """
    restore_work = work_checkpoint()
    result = assess_in(snapshot)
    if setup.read_metrics is None or not result.assessment.risks:
        return result
    from kschedx.answers.live_use import with_use_after
    from kschedx.changes.scenarios.pending_pod import evidence_of

    world = result.world
    waiting = [live for live in world.store.pods.values() if live.active and not live.node]
    created = [live for live in waiting if not world.initial.has(live)]
    concerned = created or waiting
    if not concerned:
        return result
    end = evidence_of(world, concerned[0]).cluster
    with_use = with_use_after([live.pod for live in concerned], end, snapshot, setup)
    if with_use is snapshot:
        return result
    restore_work()
    return assess_in(with_use)
