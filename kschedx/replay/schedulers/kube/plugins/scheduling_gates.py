"""SchedulingGates: a pod with gates is not tried until the last of them is removed.

A controller such as Kueue sets `spec.schedulingGates` to make a pod wait. The plugin's `hold`
method yields the reason why the pod stays out of the scheduling queue, or nothing if it may enter.

Upstream: plugins/schedulinggates/scheduling_gates.go (v1.35.4), PreEnqueue.
Differences: none.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.engine.plugin import PreEnqueuePlugin
from kschedx.replay.schedulers.kube.plugin import KubePlugin


class SchedulingGates(KubePlugin, PreEnqueuePlugin):
    """The plugin that keeps a pod out of the queue while it has scheduling gates."""

    name: ClassVar[str] = "SchedulingGates"

    def hold(self, pod: PodView, cluster: ClusterView) -> Iterator[Cause]:
        gates = pod.pod.spec.scheduling_gates
        if gates:
            yield SchedulingGated(tuple(gate.name for gate in gates))
