"""The nodes and zones that have stopped reporting."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Self

from kschedx.base.caching import cached_for_last
from kschedx.base.published import Hidden
from kschedx.base.record import Record
from kschedx.base.words import inflect, noun_and_names
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.cluster.ownership import is_one_per_node, workload_kind
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.workload_progress import active_pods, on_dead_nodes
from kschedx.model.ecosystem.taints import LEAVING
from kschedx.model.snapshot.snapshot import Snapshot


@cached_for_last
def dead_zones(nodes: Mapping[str, Node]) -> frozenset[str]:
    """Return the zones of which no node reports, while nodes of other zones do."""
    # An autoscaler switches off the nodes that it removes.
    staying = (n for n in nodes.values() if all(t.key not in LEAVING for t in n.spec.taints))
    zones = {node.labels[ZONE] for node in staying if ZONE in node.labels}
    alive = {node.labels.get(ZONE) for node in nodes.values() if node.readiness != "Unknown"}
    return frozenset(zones - alive if zones & alive else ())


class DeadNodes(Record):
    """The nodes that do not respond, and the pods that are still on them."""

    nodes: tuple[str, ...]
    pods: tuple[str, ...]
    """The keys of the started pods that are not yet evicted, as "namespace/name"."""
    workloads: tuple[str, ...]
    """Their workloads, such as "Deployment prod/web". DaemonSets come last."""
    down: tuple[str, ...]
    """Those of the workloads that have no Ready pod on another node."""
    harms_workload: Hidden[bool] = True
    """False if the nodes have only daemons and static pods, which no other node needs."""
    terminating: tuple[str, ...] = ()
    """The keys of the deleted pods that these nodes hold, as no kubelet confirms their end."""
    waiting: tuple[str, ...] = ()
    """The StatefulSets that do not replace such a pod until it is gone."""

    @classmethod
    def among(cls, pods: Iterable[Pod], snapshot: Snapshot) -> Self | None:
        """Return the dead nodes of these pods; None if they have none."""
        if all(node.readiness != "Unknown" for node in snapshot.all(Node).values()):
            return None
        hosted = sorted(on_dead_nodes(pods, snapshot), key=lambda p: (_serves_its_node(p), p.key))
        lost = [pod for pod in active_pods(hosted) if not pod.pending]
        held = [pod for pod in hosted if pod.terminating and not _serves_its_node(pod)]
        if not (lost or held):
            return None
        named = [pod for pod in held if workload_kind(pod.metadata.controller).has_ordinals]
        nodes = {pod.spec.node_name for pod in (*lost, *held)}
        namespaces = {pod.namespace for pod in lost}
        serving = {
            top_workload(pod, snapshot)
            for pod in active_pods(snapshot.all(Pod).values())
            if pod.namespace in namespaces and pod.ready and pod.spec.node_name not in nodes
        }
        owners = dict.fromkeys(top_workload(pod, snapshot) for pod in lost)
        movable = {top_workload(pod, snapshot) for pod in lost if not _serves_its_node(pod)}
        down = (each for each in owners if each in movable and each not in serving)
        return cls(
            tuple(sorted(nodes)),
            tuple(pod.key for pod in lost),
            tuple(map(str, owners)),
            () if snapshot.lacks_pods else tuple(map(str, down)),
            bool(movable),
            tuple(dict.fromkeys(pod.key for pod in (*named, *held))),
            tuple(dict.fromkeys(str(top_workload(pod, snapshot)) for pod in named)),
        )


def _serves_its_node(pod: Pod) -> bool:
    return is_one_per_node(pod) or MIRROR in pod.metadata.annotations


def silence_of(nodes: Sequence[str]) -> str:
    """Return a clause such as "node a1 does not respond"."""
    return f"{noun_and_names('node', nodes)} {inflect(len(nodes), 'does', 'do')} not respond"
