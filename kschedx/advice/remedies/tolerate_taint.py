"""Proposes a toleration for a taint that keeps a pod from its nodes.

The taint may be on a node that rejects a Pending pod now, or one that the user's change is about to
add. If the taint reserves nodes for others and other nodes would do, `advice/called_for.py` later
moves the fix to --details.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.remedies.remedy import Remedy
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import UNSCHEDULABLE, Node, Taint
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.scheduling.placement import untolerated_taints
from kschedx.model.ecosystem.taints import UNHEALTHY
from kschedx.replay.engine.causes.placement import UntoleratedTaint
from kschedx.replay.simulate.effect_reader import active_pods_of
lazy from kschedx.advice.trials.goal import GoalSearch


def permanent_taint_of(cause: UntoleratedTaint) -> Taint | None:
    """Return the taint that rejects the pod; None if it marks the node as cordoned or unhealthy."""
    if cause.key == UNSCHEDULABLE.key or cause.key.startswith(UNHEALTHY):
        return None
    return Taint(cause.key, cause.value, cause.effect)


def _tolerate_taint(cause: UntoleratedTaint, _: PodAndRejectingNode) -> Iterator[Edit]:
    if taint := permanent_taint_of(cause):
        yield AddToleration(taint)


def _tolerate_new_taints(goal: GoalSearch) -> Iterator[Edits]:
    """Yield the tolerations with which a workload stays on its nodes.

    Either the change taints those nodes, or it removes a toleration from the workload.
    """
    world = goal.run.world
    workload = goal.workload_after()
    if not isinstance(workload, Rollable):
        return
    earlier = (goal.workload_before() or workload).template.spec.tolerations
    removed = set(earlier).difference(workload.template.spec.tolerations)
    taints: list[Taint] = []
    # These are the pods before the change, and their nodes after it.
    for live in active_pods_of(goal.owner, world.initial.store):
        node = world.snapshot.get(Node, live.node)
        if node is not None:
            kept = [each for each in live.pod.spec.tolerations if each not in removed]
            tolerations = *kept, *workload.template.spec.tolerations
            taints += untolerated_taints(permanent_taints(node), tolerations)
    yield tuple(AddToleration(taint) for taint in dict.fromkeys(taints))


REMEDY: Final[Remedy] = Remedy(
    propose_by_rejection={UntoleratedTaint: _tolerate_taint},
    propose_by_risk={
        RiskCode.REMOVED: _tolerate_new_taints,
        RiskCode.NO_RESTART: _tolerate_new_taints,
    },
)
