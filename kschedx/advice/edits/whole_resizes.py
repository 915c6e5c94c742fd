"""Turns the nodes that a fix needs into the nodes that its cloud command really adds.

GKE gives each zone of a pool the same size. So if a pool has three zones and a pod needs one more
node, the command adds three. The fix must be simulated with these three, and must name them.
"""

from collections import Counter
from collections.abc import Sequence

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.cloud_pools import CloudPool
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.required_labels import needs_zone
from kschedx.advice.kubectl.pool_growth import PoolResize, gke_zone_sizes
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.clouds import GOOGLE


def with_whole_resizes(edits: Edits, cluster: ClusterView, pod: Pod | None = None) -> Edits:
    """Return the edits with those that grow a GKE pool merged into one, which grows all its zones.

    `pod` is the pod that the nodes are for. It may be None if `is_zone_required` is set wherever
    the zone matters. Other edits stay as they are.
    """
    by_pool: dict[str, list[AddNode]] = {}
    for edit in edits:
        if isinstance(edit, AddNode) and _grows_gke_pool(edit, cluster):
            by_pool.setdefault(pools_of(cluster).by_node[edit.copied_node].name, []).append(edit)
    for first, *others in by_pool.values():
        zone_matters = pod is not None and needs_zone(pod, cluster)
        if resize := _whole_resize([first, *others], cluster, zone_matters=zone_matters):
            edits = tuple(resize if edit is first else edit for edit in edits if edit not in others)
    return edits


def _grows_gke_pool(edit: AddNode, cluster: ClusterView) -> bool:
    """Return whether the edit's command resizes a pool of GKE, and the edit does not say so yet."""
    # Nodes that must join one at a time get no command.
    if edit.zone_counts or edit.needs_new_pool or edit.count_at_once:
        return False
    pool = CloudPool.of(edit.copied_node, cluster) if edit.copied_node in cluster.nodes else None
    return pool is not None and pool.kind.cloud is GOOGLE


def _whole_resize(
    edits: Sequence[AddNode], cluster: ClusterView, *, zone_matters: bool
) -> AddNode | None:
    """Return one edit with all nodes that the pool of `edits` gets; None if it gets only theirs."""
    first = edits[0]
    pool = pools_of(cluster).by_node[first.copied_node]
    sizes = gke_zone_sizes(pool, cluster)
    needed: Counter[str] = Counter()
    for edit in edits:
        is_tied = zone_matters or edit.is_zone_required or ZONE in dict(edit.changed_labels)
        needed[edit.zone_in(cluster) if is_tied else ""] += edit.count
    # A resize cannot give the pool a further zone.
    if len(sizes) == 1 or "" in sizes or not needed.keys() <= {"", *sizes}:
        return None

    growth = PoolResize.of(pool, needed, cluster)
    if growth.only_raises_maximum(needs_higher_minimum=first.needs_higher_minimum):
        return None  # the autoscaler then adds no more nodes than the pods need
    size = growth.size
    if not (growth.group or cluster.snapshot.coverage.has_all(Node.kind_name)):
        # A zone may only seem smaller because the input lacks nodes, so the largest grows too.
        in_each_zone = -(-needed.total() // len(sizes))
        in_one_zone = max((count for zone, count in needed.items() if zone), default=0)
        size = max(sizes.values()) + max(in_each_zone, in_one_zone)

    # No node joins in a zone that is down.
    zones = sizes.keys() - dead_zones(cluster.snapshot.all(Node))
    own_zone = first.zone_in(cluster)
    own_zone_first = sorted(zones, key=lambda zone: (zone != own_zone, zone))
    return first.in_zones({zone: size - sizes[zone] for zone in own_zone_first})
