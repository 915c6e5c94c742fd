"""Let the pod tolerate a taint of its nodes, or one that the user's change gives them.

A toleration for reserved nodes is only a detail if other nodes would do: see `called_for.py`.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.remedies.remedy import Remedy
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import UNSCHEDULABLE, Node, Taint
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.placement import untolerated_taints
from kschedx.model.ecosystem.taints import UNHEALTHY
from kschedx.replay.engine.causes.placement import UntoleratedTaint
from kschedx.replay.simulate.effect_reader import active_pods_of

if TYPE_CHECKING:
    from kschedx.advice.trials.goal import Goal


def lasting_taint_of(cause: UntoleratedTaint) -> Taint | None:
    """Return the taint that rejects the pod; None if it only shows the state of the node."""
    if cause.key == UNSCHEDULABLE.key or cause.key.startswith(UNHEALTHY):
        return None
    return Taint(cause.key, cause.value, cause.effect)


def _for_taint(cause: UntoleratedTaint, _: PodAndRejectingNode) -> Iterator[Edit]:
    if taint := lasting_taint_of(cause):
        yield AddToleration(taint)


def _for_new_taints(goal: Goal) -> Iterator[Edits]:
    """Yield the tolerations with which a workload stays on the nodes that the change taints."""
    world = goal.run.world
    item = goal.item()
    if not isinstance(item, Rollable):
        return
    taints: dict[Taint, None] = {}
    for live in active_pods_of(goal.owner, world.initial.store):
        if (node := world.snapshot.get(Node, live.node)) is not None:
            taints |= dict.fromkeys(
                untolerated_taints(permanent_taints(node), live.pod.spec.tolerations)
            )
    yield tuple(map(AddToleration, taints))


REMEDY: Final = Remedy(
    against_rejection={UntoleratedTaint: _for_taint},
    against_risk={RiskCode.REMOVED: _for_new_taints, RiskCode.NO_RESTART: _for_new_taints},
)
