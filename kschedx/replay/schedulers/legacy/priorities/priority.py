"""The base class of the priorities of kube-scheduler 1.11.

A "priority" is that release's name for a score plugin. It ranks the nodes that a pod fits, and has
nothing to do with pod priority.

Upstream: pkg/scheduler/api/types.go (v1.11.10), MaxPriority.
Differences: none.
"""

from typing import Final

from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.plugin import Reads, ScorePlugin

MAX_PRIORITY: Final = 10
"""The highest score that a priority gives to a node, before its weight is applied."""


class PriorityFunction(ScorePlugin):
    """A priority function of kube-scheduler 1.11, which scores nodes from 0 to 10.

    The score never depends on the pod's name.
    """

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC
