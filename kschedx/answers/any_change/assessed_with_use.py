"""Assesses a change, such as a drain, and reads the pods' real usage only if it is needed.

If a simulated change leaves pods without a node, it helps to know which pods request much more CPU
or memory than they use. "Use" here means that usage, as the metrics API reports it. Reading it
takes further requests to a live cluster, so the change is first assessed without it.
"""

from collections.abc import Callable
from functools import partial

from kschedx.answers.question.needed_configs import assess_with_needed_configs
from kschedx.answers.question.setup import Setup
from kschedx.base.work import work_checkpoint
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.answers.question.live_use import with_metrics_after_simulation
lazy from kschedx.changes.scenarios.pending_pod import evidence_of


def assess_with_pod_metrics(
    assess_in: Callable[[Snapshot], ChangeResult], snapshot: Snapshot, setup: Setup
) -> ChangeResult:
    """Return `assess_in(snapshot)`. If pods end without a node, add PodMetrics and assess again.

    `assess_in` simulates the change in a snapshot and judges the result. It has to run twice
    because only the simulation shows whose usage matters, while its explanations and fixes read
    the snapshot that it began with. A live cluster is also asked whether the ConfigMaps and Secrets
    of the new pods still exist.
    """
    assess_in = partial(assess_with_needed_configs, assess_in, setup=setup)
    restore_work_limit = work_checkpoint()
    result = assess_in(snapshot)
    if setup.read_metrics is None or not result.assessment.risks:
        return result
    world = result.world
    waiting = [live for live in world.store.pods.values() if live.active and not live.node]
    # The pods that the change has created matter more than those that were waiting before it.
    new_waiting = [live for live in waiting if not world.initial.has_pod(live)]
    unplaced = new_waiting or waiting
    if not unplaced:
        return result
    final_cluster = evidence_of(world, unplaced[0]).cluster
    with_metrics = with_metrics_after_simulation(
        [live.pod for live in unplaced], final_cluster, snapshot, setup
    )
    if with_metrics is snapshot:  # No metrics were added.
        return result
    # The first assessment is discarded, so it must not use up the work limit of the second.
    restore_work_limit()
    return assess_in(with_metrics)
