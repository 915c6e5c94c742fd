"""The option `--add-nodes POOL[:ZONE]=N`, which asks "what if the pool had N more nodes?".

The nodes are built like those of a fix that adds nodes: copies of one of the pool's nodes, with the
pods of their DaemonSets. They have already joined when the question is asked.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import count, islice
from typing import Final, Self

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.node_words import describe_zones
from kschedx.advice.remedies.new_nodes.models import node_like
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import format_count, join_all
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.nodes.dead_nodes import dead_zones
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.nodes.pools import describe_copy_of, machine_type, pools_of
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView

MAX_ASSUMED_NODES: Final = 5000
"""The most nodes that can be added, which is the most that Kubernetes supports in a cluster."""
_MAX_POOLS_NAMED: Final = 20
_MAX_NAME_STEM: Final = 50
"""How much of a pool's name a node's name keeps. As a label value, it has at most 63 characters."""


class NodeRequest(Record):
    """One value of `--add-nodes`."""

    place: str
    """The name of a pool or a node, which may be followed by ":ZONE"."""
    count: int

    @classmethod
    def parse_list(cls, text: str) -> list[Self]:
        """Parse a text such as "general=2,data=1". Raises UsageError if it has another form."""
        # A comma separates requests only after a number, as a pool's name may have one too.
        return [cls.parse(part) for part in re.split(r"(?<=[0-9]),", text)]

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a text such as "general=2". Raises UsageError if it has another form."""
        # The name that kschedx gives a pool may itself have an "=", as in "dedicated=data".
        place, _, number = text.rpartition("=")
        if not place or place.endswith(":") or not re.fullmatch(r"[1-9][0-9]{0,8}", number):
            raise UsageError(
                "bad-node-request",
                f"{text!r} does not name a pool and a number of nodes above 0",
                hint="use POOL=N, POOL:ZONE=N or NODE=N, such as general=2",
            )
        return cls(place, int(number))


def with_what_if_nodes(cluster: ClusterView, requests: Sequence[NodeRequest]) -> ClusterView:
    """Return the cluster with the requested nodes, and with a note on each request.

    Raises KschedxError if a pool, a node or a zone is not known, or if it can get no such node.
    """
    if sum(request.count for request in requests) > MAX_ASSUMED_NODES:
        raise UsageError("bad-node-request", f"at most {MAX_ASSUMED_NODES} nodes can be added")
    real_nodes = cluster.nodes
    notes = []
    for request in requests:
        cluster, note = _with_nodes(cluster, request)
        notes.append(note)
    snapshot = cluster.snapshot
    return cluster.with_snapshot(
        replace(
            snapshot,
            notes=(*snapshot.notes, *notes),
            has_what_if_changes=True,
            what_if_nodes=frozenset(cluster.nodes.keys() - real_nodes.keys()),
        )
    )


def _with_nodes(cluster: ClusterView, request: NodeRequest) -> tuple[ClusterView, str]:
    """Return the cluster with the nodes of one request, and a note that says what they are."""
    name, _, zone = request.place.partition(":")
    members = _members(name, cluster)
    edits = _edits_by_zone(name, members)
    if zone:
        _require_working_zone(zone, cluster)
        edits = {zone: edits.get(zone) or edits[min(edits)].for_zone(zone)}
    elif working := edits.keys() - dead_zones(cluster.snapshot.all(Node)):
        edits = {zone: edits[zone] for zone in working}
    else:
        _require_working_zone(min(edits), cluster)

    # Clouds keep the zones of a pool level, so each node goes to the zone that has the fewest.
    sizes = Counter(node.labels.get(ZONE, "") for node in members)
    added: Counter[str] = Counter()
    for _ in range(request.count):
        added[min(edits, key=lambda zone: (sizes[zone] + added[zone], zone))] += 1

    pool = pools_of(cluster).by_node[members[0].name].name
    free_names = _free_names(pool, cluster)
    grown = cluster
    for zone, number in sorted(added.items()):
        grown = edits[zone].add_named_nodes(list(islice(free_names, number)), grown)

    copied = [cluster.nodes[edits[zone].copied_node].node for zone in sorted(added)]
    sizes_text = join_all(list(dict.fromkeys(map(describe_copy_of, copied))))
    is_worker_copy = any(edits[zone].as_worker for zone in added)
    nodes = format_count(request.count, "new worker node" if is_worker_copy else "new node")
    place = f"in pool {pool}" if name == pool and not is_worker_copy else f"like {copied[0].name}"
    note = f"assuming {nodes} {place} ({sizes_text}){describe_zones(added)}"
    return _with_running_pods(grown, cluster), note


def _with_running_pods(grown: ClusterView, before: ClusterView) -> ClusterView:
    """Return `grown` with the pods of its new nodes running, and counted by their DaemonSets."""
    snapshot = grown.snapshot
    new_keys = sorted(before.snapshot.changed_keys(Pod, snapshot))
    pods = [snapshot.all(Pod)[key] for key in new_keys]
    changed: list[Object] = [replace(pod, status=PodStatus(phase="Running")) for pod in pods]
    pods_by_owner = Counter(
        f"{pod.namespace}/{owner.name}"
        for pod in pods
        if (owner := pod.metadata.controller) and owner.kind == DaemonSet.kind_name
    )
    for key, number in pods_by_owner.items():
        if daemon_set := snapshot.get(DaemonSet, key):
            changed.append(daemon_set.with_more_ready_pods(number))
    return grown.with_objects(changed)


def _members(name: str, cluster: ClusterView) -> list[NodeView]:
    """Return the nodes of the pool with this name, those of its usual type first, or that node."""
    pools = pools_of(cluster)
    for pool in pools.items:
        if pool.name == name:
            nodes = [cluster.nodes[node] for node in sorted(pool.nodes)]
            return sorted(nodes, key=lambda node: machine_type(node.node) != pool.machine_type)
    if name in cluster.nodes:
        return [cluster.nodes[name]]
    if not cluster.nodes or any(group.name == name for group in pools.empty_groups):
        raise KschedxError(
            "no-node-to-copy",
            f"cannot add nodes to {name}: the input has no node of it to copy",
            hint="describe a node in a file, and add it with --with",
        )
    names = [pool.name for pool in pools.items]
    listed = sorted(names[:_MAX_POOLS_NAMED])
    if len(names) > len(listed):
        listed.append(f"{len(names) - len(listed)} more")
    raise KschedxError(
        "no-such-pool",
        f"no pool or node is named {name!r}; the cluster has "
        f"{format_count(len(names), 'pool')}: {join_all(listed)}",
        hint=did_you_mean(closest_names(name, [*names, *cluster.nodes], 1)) or None,
    )


def _edits_by_zone(name: str, members: Sequence[NodeView]) -> dict[str, AddNode]:
    """Return for each zone of the `members` the edit that adds a node like them there."""
    # A taint that only some nodes have was set by hand, and a new node does not get it.
    taints = [{(t.key, t.effect) for t in permanent_taints(node.node)} for node in members]
    shared = set.intersection(*taints)
    typical = [node for node, own in zip(members, taints, strict=True) if own == shared] or members
    edits: dict[str, AddNode] = {}
    for node in typical:
        zone = node.labels.get(ZONE, "")
        if zone not in edits and (edit := node_like(node)):
            edits[zone] = edit
    if not edits:
        raise KschedxError(
            "no-node-to-copy",
            f"cannot add nodes like {name}: only the provider adds such nodes, or they have not "
            "finished starting",
        )
    other_zones = {node.labels.get(ZONE, "") for node in members} - {"", *edits}
    return edits | {zone: edits[min(edits)].for_zone(zone) for zone in other_zones}


def _require_working_zone(zone: str, cluster: ClusterView) -> None:
    """Raise KschedxError unless the zone has a node, and is not down."""
    zones = sorted({node.labels.get(ZONE, "") for node in cluster.nodes.values()} - {""})
    if zone in dead_zones(cluster.snapshot.all(Node)):
        raise KschedxError("zone-is-down", f"cannot add nodes in zone {zone}, which is down")
    if zone not in zones:
        known = f"the nodes are in {join_all(zones)}" if zones else "no node has a zone"
        raise KschedxError("no-such-zone", f"no zone is named {zone!r}; {known}")


def _free_names(pool: str, cluster: ClusterView) -> Iterator[str]:
    """Yield names such as "added-general-1". They differ from those of the nodes of a fix."""
    stem = re.sub(r"[^a-z0-9]+", "-", pool.lower())[:_MAX_NAME_STEM].strip("-")
    names = (f"added-{stem}-{number}" for number in count(1))
    return (name for name in names if name not in cluster.nodes)
