"""SchedulingGates: a pod with gates is not tried until the last of them is removed.

Upstream: plugins/schedulinggates/scheduling_gates.go (v1.35.4), PreEnqueue.
Differences: none.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.engine.causes.cause import Cause
from kschedx.engine.causes.never_tried import SchedulingGated
from kschedx.engine.plugin import PreEnqueuePlugin
from kschedx.schedulers.kube.plugin import KubePlugin


class SchedulingGates(KubePlugin, PreEnqueuePlugin):
    """The plugin that keeps a pod out of the queue while it has scheduling gates."""

    name: ClassVar[str] = "SchedulingGates"

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterator[Cause]:
        gates = pod.pod.spec.scheduling_gates
        if gates:
            yield SchedulingGated(tuple(gate.name for gate in gates))
