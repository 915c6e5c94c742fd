"""The nodes and zones that have stopped reporting, and the workloads that suffer from it.

A node is dead if its Ready condition is Unknown, because its kubelet no longer reports. Its pods
may still show as Running, but are probably not serving. So `kschedx why` names them too.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Self

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record
from kschedx.base.words import inflect, noun_and_names
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.workloads.ownership import is_one_per_node, workload_kind
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.cluster.workloads.workload_progress import active_pods, pods_on_dead_nodes
from kschedx.model.ecosystem.taints import LEAVING
from kschedx.model.snapshot.snapshot import Snapshot


@cached_for_last
def dead_zones(nodes: Mapping[str, Node]) -> frozenset[str]:
    """Return the zones in which every node is dead. The result is empty if no zone is alive."""
    # An autoscaler switches off the nodes that it removes, so they are no sign of an outage.
    zones = {
        node.labels[ZONE]
        for node in nodes.values()
        if ZONE in node.labels and not _is_being_removed(node)
    }
    live_zones = {node.labels.get(ZONE) for node in nodes.values() if node.readiness != "Unknown"}
    if zones.isdisjoint(live_zones):
        return frozenset()
    return frozenset(zones - live_zones)


def _is_being_removed(node: Node) -> bool:
    return any(taint.key in LEAVING for taint in node.spec.taints)


class DeadNodes(Record):
    """The nodes that do not respond, and the pods that are still on them."""

    nodes: tuple[str, ...]
    pods: tuple[str, ...]
    """The keys of the started pods that are not yet evicted, as "namespace/name"."""
    workloads: tuple[str, ...]
    """The workloads of `pods`, such as "Deployment prod/web". DaemonSets come last."""
    down: tuple[str, ...]
    """The `workloads` that have no Ready pod on another node."""
    harms_workload: bool = True
    """False if the nodes have only daemons and static pods, which no other node needs."""
    terminating: tuple[str, ...] = ()
    """The keys of the deleted pods that remain, because no kubelet confirms that they stopped."""
    waiting: tuple[str, ...] = ()
    """The StatefulSets that cannot replace a pod in `terminating` until that pod is gone."""

    @classmethod
    def hosting(cls, pods: Iterable[Pod], snapshot: Snapshot) -> Self | None:
        """Describe the dead nodes that hold any of these pods; None if no pod is affected."""
        if all(node.readiness != "Unknown" for node in snapshot.all(Node).values()):
            return None
        # Sort daemon pods and static pods last.
        stranded_pods = sorted(
            pods_on_dead_nodes(pods, snapshot), key=lambda pod: (_is_daemon_or_static(pod), pod.key)
        )
        started_pods = [pod for pod in active_pods(stranded_pods) if not pod.pending]
        deleted_pods = [
            pod for pod in stranded_pods if pod.terminating and not _is_daemon_or_static(pod)
        ]
        if not (started_pods or deleted_pods):
            return None
        # A StatefulSet reuses the name of a pod, so it waits until the old pod is gone.
        stateful_pods = [
            pod for pod in deleted_pods if workload_kind(pod.metadata.controller).has_ordinals
        ]
        node_names = {pod.spec.node_name for pod in (*started_pods, *deleted_pods)}

        namespaces = {pod.namespace for pod in started_pods}
        ready_elsewhere = {
            top_workload(pod, snapshot)
            for pod in active_pods(snapshot.all(Pod).values())
            if pod.namespace in namespaces and pod.ready and pod.spec.node_name not in node_names
        }
        workloads = dict.fromkeys(top_workload(pod, snapshot) for pod in started_pods)
        movable = {
            top_workload(pod, snapshot) for pod in started_pods if not _is_daemon_or_static(pod)
        }
        down = (name for name in workloads if name in movable and name not in ready_elsewhere)
        return cls(
            nodes=tuple(sorted(node_names)),
            pods=tuple(pod.key for pod in started_pods),
            workloads=tuple(map(str, workloads)),
            # If the snapshot has only some pods, a Ready one may be among the others.
            down=() if snapshot.coverage.lacks_pods else tuple(map(str, down)),
            harms_workload=bool(movable),
            terminating=tuple(dict.fromkeys(pod.key for pod in (*stateful_pods, *deleted_pods))),
            waiting=tuple(dict.fromkeys(str(top_workload(pod, snapshot)) for pod in stateful_pods)),
        )


def _is_daemon_or_static(pod: Pod) -> bool:
    """Return whether this is a DaemonSet's pod or a static pod. Neither moves to another node."""
    return is_one_per_node(pod) or MIRROR_POD_ANNOTATION in pod.metadata.annotations


def describe_unresponsive_nodes(nodes: Sequence[str]) -> str:
    """Return a clause such as "node a1 does not respond"."""
    return f"{noun_and_names('node', nodes)} {inflect(len(nodes), 'does', 'do')} not respond"
