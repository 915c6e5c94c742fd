"""A scheduler that shares only the contract with kube-scheduler: two rules, its own words.

It seats pods: a pod takes a node of its own row, and only an empty one.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.engine.traces import NodeTrace, PluginResult

SEATED = "toy-scheduler"
"""The schedulerName that calls for it."""
ROW = "topology.kubernetes.io/zone"
"""The label of pods and nodes that names their row."""


class OtherRow(Cause):
    """The node belongs to another row than the pod."""

    code: ClassVar[str] = "other-row"
    row: str

    def sentence(self) -> str:
        return f"this node is not in row {self.row}"


class SeatTaken(Cause):
    """Another pod has the node."""

    code: ClassVar[str] = "seat-taken"
    default_outcome: ClassVar[FilterResult] = FilterResult.UNSCHEDULABLE
    pod: str

    def sentence(self) -> str:
        return f"pod {self.pod} has this seat"


class ToyScheduler(Scheduler):
    """It can do nothing but decide."""

    name = "toy 1"
    accounting = Accounting()
    scheduler_names = (SEATED,)

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        """All pods are seated together: no two of them get the same node."""
        taken: set[str] = set()
        attempts = {}
        for pod in pods:
            traces = {
                name: NodeTrace(name, tuple(_verdicts(pod, node)))
                for name, node in cluster.nodes.items()
            }
            free = [name for name, trace in traces.items() if not trace.verdicts]
            winners = tuple(name for name in free if name not in taken)[:1]
            taken.update(winners)
            attempts[pod.key] = Attempt(
                pod,
                self.name,
                node_count=len(traces),
                traces=traces,
                best_nodes=winners,
                message="" if winners else "Nobody found a seat.",
            )
        return attempts


def _verdicts(pod: PodView, node: NodeView) -> Iterator[PluginResult]:
    row = pod.labels.get(ROW, "")
    if row and node.labels.get(ROW) != row:
        yield PluginResult("Rows", (OtherRow(row),))
    if node.pods:
        yield PluginResult("Seats", (SeatTaken(node.pods[0].key),))
