"""The base class of all priorities.

Upstream: pkg/scheduler/api/types.go (v1.11.10), MaxPriority.
Differences: none.
"""

from typing import Final

from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.engine.plugin import Reads, ScorePlugin

MAX_PRIORITY: Final = 10


class PriorityFunction(ScorePlugin):
    """A priority function of kube-scheduler 1.11, which scores nodes from 0 to 10.

    The score never depends on the pod's name.
    """

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC
