"""Completes the snapshot of a namespace, so that a change can be simulated without the real nodes.

Many people who deploy may read only their own namespace. Its quotas, budgets and workloads are
real, and decide as usual. The nodes are assumed, as for `check --no-cluster`, and so are the
classes that running pods show to exist. `Snapshot.was_read` stays false for all these kinds.
`replay/simulate/assumed_room.py` says which pods get a place on such nodes.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import Overhead, RuntimeClass
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.nodes.assumed_nodes import LabelChoices, make_nodes, pools_selected_by
from kschedx.model.cluster.nodes.daemon_pods import target_node_of
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.snapshot.snapshot import Snapshot


def with_assumed_nodes(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with assumed nodes, if it shows a namespace and no nodes were read."""
    if snapshot.all(Node) or snapshot.was_read(Node) or not shows_namespace(snapshot):
        return snapshot
    pods = list(snapshot.all(Pod).values())
    pools = list(_pools_of(pods))
    pools += _nodes_without_pods(snapshot, len({pool[HOSTNAME] for pool in pools}))
    nodes = make_nodes(pods, pools, count=1)
    completed = snapshot.with_objects((*nodes, *_runtime_classes_of(pods, snapshot)))
    return replace(completed, assumed_pool_size=1, is_from_api_server=snapshot.is_from_api_server)


def shows_namespace(snapshot: Snapshot) -> bool:
    """Return whether the snapshot has the pods of a namespace, and not just some manifests."""
    if snapshot.was_read(Pod) or snapshot.coverage.covered_namespaces:
        return True
    # The dump of a namespace without pods has other stored objects, such as its quota.
    items = [item for by_key in snapshot.objects.values() for item in by_key.values()]
    return bool(items) and all(item.metadata.uid for item in items)


def _pools_of(pods: Sequence[Pod]) -> Iterator[LabelChoices]:
    """Yield a pool for each pod: the node that it names, with the labels that it asks for."""
    for pod in pods:
        pool = pools_selected_by([pod])[0]
        node_name = target_node_of(pod)
        if node_name:
            yield {**pool, HOSTNAME: (node_name,)}


def _nodes_without_pods(snapshot: Snapshot, named_count: int) -> list[LabelChoices]:
    """Return a pool for each further node that a DaemonSet counts. A quota must allow its pod."""
    wanted = max((item.desired_pods for item in snapshot.all(DaemonSet).values()), default=0)
    return [{HOSTNAME: (f"assumed-{index}",)} for index in range(named_count, wanted)]


def _runtime_classes_of(pods: Iterable[Pod], snapshot: Snapshot) -> Iterator[Object]:
    """Yield the unread RuntimeClasses of stored pods, with the overhead, which a quota counts."""
    if snapshot.was_read(RuntimeClass):
        return
    for pod in pods:
        if pod.spec.runtime_class_name and pod.metadata.uid:
            overhead = Overhead(pod.spec.overhead) if pod.spec.overhead else None
            yield RuntimeClass(metadata=ObjectMeta(pod.spec.runtime_class_name), overhead=overhead)
