"""The edit that adds nodes to a cluster, and the sentences that describe it.

New nodes are modelled as copies of an existing node, with a few differences, such as another zone
or more memory. `AddNode` puts such copies into the cluster for a simulation. It also words the fix
as people would order it, such as "add 2 nodes to pool general" or "add a Windows node pool".

A pool `is_labelled` if a label or an autoscaler names it, and not kschedx. Its `maximum` is that of
Cluster Autoscaler, or None if none is known. An empty zone means that any zone will do.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import itemgetter
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import NODE_OWNER, Cost, Edit, FixScope
from kschedx.advice.edits.new_node_pods import is_static, within_quotas
from kschedx.advice.edits.node_words import (
    ROUND_AMOUNTS,
    describe_least_size,
    describe_zone,
    describe_zones,
    pop_machine_labels,
)
from kschedx.advice.edits.required_labels import needs_zone, required_label_keys
from kschedx.advice.kubectl.pool_growth import PoolResize
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_all, noun_and_names
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.optional import RESOURCE_SLICE
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, format_exact, show_amount
from kschedx.model.cluster.nodes.daemon_pods import initial_pods_of_node
from kschedx.model.cluster.nodes.new_nodes import (
    clone_node,
    copy_driver_objects,
    per_node_labels,
    permanent_taints,
    resources_of_devices,
    with_network_fault,
)
from kschedx.model.cluster.nodes.node_kinds import has_node_pools, is_local
from kschedx.model.cluster.nodes.pools import machine_size, machine_type
from kschedx.model.cluster.scheduling.placement import ZONE, is_zone_label
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    satisfies_volume_affinity,
    volume_node_affinity,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.names import topology_word
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.node_groups import GROUP_LABELS, KARPENTER, POOL_KEY
from kschedx.model.ecosystem.node_kinds import (
    ARCH_LABELS,
    MACHINE_LABELS,
    OS_LABELS,
    POOL_LABELS,
    PROVIDER_TAINTS,
)
from kschedx.model.ecosystem.taints import CONTROL_PLANE, LEAVING
from kschedx.rows.row import Label, Row

_NEW_NODE_PREFIX: Final = "new-like"


def is_new_node(name: str) -> bool:
    """Return whether the name is one that kschedx has invented for a node that a fix adds."""
    return name.startswith(_NEW_NODE_PREFIX)


class AddedNodes(Record):
    """Equal nodes that a fix adds."""

    count: int
    pool: str
    """The pool that they join; empty if they need a new one."""
    zone: str
    """The zone in which they must be; empty if any will do."""
    machine_type: str
    """Their instance type or size; empty if they need a new pool."""


class AddNode(Edit):
    """An edit that adds copies of an existing node.

    A new node is empty, except for pods that run on every node, such as DaemonSet pods.
    """

    code: ClassVar[str] = "add-node"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.GROW_POOL
    approver: ClassVar[str] = NODE_OWNER
    cost: ClassVar[Cost] = Cost.NODE_ADDED
    is_approver_obvious: ClassVar[bool] = True
    copied_node: str
    """The name of the existing node that is copied."""
    cpu_milli: int
    """The allocatable cpu of the copied node. `memory_bytes` is its allocatable memory."""
    memory_bytes: int
    changed_labels: tuple[tuple[str, str], ...] = ()
    """The labels in which the new node differs from the node that it copies."""
    drops_taints: bool = False
    """Whether the new node lacks the taints of the node that it copies."""
    larger_resources: tuple[tuple[str, int], ...] = ()
    """The resources that must be larger on the new node than on the node that it copies.

    Each is given as (resource, allocatable amount), rounded up to whole cores or Gi.
    """
    as_worker: bool = False
    """Whether the new node is a worker that is copied from a control plane node."""
    count: int = 1
    zone_counts: tuple[tuple[str, int], ...] = ()
    """How many of the `count` nodes each zone gets, if the cloud grows all zones of the pool."""
    count_at_once: int = 0
    """How many nodes it takes if they join all at once, if that is more than `count`; else 0."""
    is_zone_required: bool = False
    """Whether a pod that the nodes are for needs their zone, such as for its volume."""
    needs_higher_minimum: bool = False
    """Whether the pool's minimum must rise, as Cluster Autoscaler adds no node for these pods."""
    is_copied_node_leaving: bool = False
    """Whether the copied node's only taints say that it is about to be removed."""

    @property
    def remedy(self) -> RemedyKind:
        if self.as_worker and not self.larger_resources:
            return RemedyKind.ADD_MACHINES
        return RemedyKind.NEW_POOL if self.needs_new_pool else super().remedy

    @property
    def change_size(self) -> float:
        return self.count

    @classmethod
    def of(
        cls, like: NodeView, labels: tuple[tuple[str, str], ...] = (), *, untainted: bool = False
    ) -> Self:
        """Create the edit that adds a node like this one, with the given differences."""
        size = like.allocatable.get(CPU, 0), like.allocatable.get(MEMORY, 0)
        has_leaving_taint = any(taint.key in LEAVING for taint in like.node.spec.taints)
        is_leaving = has_leaving_taint and not permanent_taints(like.node)
        return cls(like.name, *size, labels, untainted, is_copied_node_leaving=is_leaving)

    def with_capacity_for(self, asked: Mapping[str, int], cluster: ClusterView) -> Self:
        """Return this edit with the new node made large enough for the requests in `asked`.

        The node also gets room for its DaemonSet pods.
        """
        daemon_requests = self.empty_node(cluster).requested
        allocatable = cluster.nodes[self.copied_node].allocatable
        offered = {**resources_of_devices(self.copied_node, cluster.snapshot), **allocatable}
        room = []
        for resource, request in sorted(asked.items()):
            needed = request + daemon_requests.get(resource, 0)
            if needed > offered.get(resource, 0):
                room.append((resource, _round_up(resource, needed)))
        return replace(self, larger_resources=tuple(room))

    def milder_versions(self) -> list[Self]:
        if self.zone_counts:
            fewest = min(count for _, count in self.zone_counts)
            return [self._with_more_in_each_zone(more) for more in range(1 - fewest, 0)]
        return [replace(self, count=count) for count in range(1, self.count)]

    def for_more_pods(self, pods: int) -> Self:
        if self.zone_counts:  # all these pods may need the same zone
            return self._with_more_in_each_zone(pods)
        return replace(self, count=self.count + pods, count_at_once=0)

    def in_zones(self, counts: Mapping[str, int]) -> Self:
        """Return this edit with that many nodes in each zone of the pool."""
        return replace(self, zone_counts=tuple(counts.items()), count=sum(counts.values()))

    def _with_more_in_each_zone(self, more: int) -> Self:
        return self.in_zones({zone: count + more for zone, count in self.zone_counts})

    def _zone_by_name(self) -> dict[str, str]:
        """Return each new node's zone from `zone_counts`. The zones take turns."""
        turns = [(turn, zone) for zone, count in self.zone_counts for turn in range(count)]
        turns.sort(key=itemgetter(0))
        return dict(zip(self.node_names, (zone for _, zone in turns), strict=False))

    def provider_taints(self, like: Node) -> tuple[Taint, ...]:
        """Return the taints that the cloud provider adds to a node with the new node's labels."""
        # `provider` is a label that identifies one cloud's nodes, or "" if it holds in any cloud.
        return tuple(
            taint
            for taint, provider in PROVIDER_TAINTS
            if (taint.key, taint.value) in self.changed_labels and provider in ("", *like.labels)
        )

    def zone_in(self, cluster: ClusterView) -> str:
        """Return the zone of the new nodes; empty if the copied node has none."""
        return dict(self.changed_labels).get(ZONE) or cluster.nodes[self.copied_node].labels.get(
            ZONE, ""
        )

    def for_zone(self, zone: str) -> Self:
        """Return this edit with the new nodes in another zone."""
        labels = {**dict(self.changed_labels), ZONE: zone}
        return replace(self, changed_labels=tuple(sorted(labels.items())), is_zone_required=True)

    @property
    def first_node_name(self) -> str:
        """The name of the first new node. Like screens, it leaves out a DNS suffix."""
        host = self.copied_node.partition(".")[0]
        like = self.copied_node if host.isdecimal() else host
        return "-".join(filter(None, (_NEW_NODE_PREFIX, like, dict(self.changed_labels).get(ZONE))))

    @property
    def node_names(self) -> list[str]:
        """The names of all new nodes. From the second on, they end in their number."""
        if self.count < 1:
            return []
        return [
            self.first_node_name,
            *(f"{self.first_node_name}-{number}" for number in range(2, self.count + 1)),
        ]

    @property
    def difference_count(self) -> int:
        """The number of ways in which the new node differs from the node that it copies."""
        return len(self.larger_resources) + len(self.changed_labels) + self.drops_taints

    @property
    def needs_new_pool(self) -> bool:
        """Whether the nodes differ from the copied one in what all nodes of a pool share."""
        pool_wide_labels = (*OS_LABELS, *POOL_LABELS, *MACHINE_LABELS)
        differs = self.larger_resources or self.as_worker or self.drops_taints
        return bool(differs) or any(
            key in pool_wide_labels or POOL_KEY.search(key) for key, _ in self.changed_labels
        )

    @property
    def message(self) -> str:
        size = (
            f" ({show_amount(CPU, self.cpu_milli)} cpu, {show_amount(MEMORY, self.memory_bytes)})"
        )
        differences = [f"with {key}={value}" for key, value in self.changed_labels]
        if self.larger_resources:
            minima = (
                f"at least {format_exact(name, amount)} {name}"
                for name, amount in self.larger_resources
            )
            differences.append(f"with {' and '.join(minima)}")
        if self.as_worker:
            differences.append("as a worker")
        if self.drops_taints or self.is_copied_node_leaving:
            differences.append("without its taints")
        but_clause = f", but {' and '.join(differences)}" if differences else ""
        nodes = inflect(self.count, "one node", f"{self.count} nodes")
        pace = ", one at a time" if self.count_at_once else ""
        return f"add {nodes} like {self.copied_node}{size}{but_clause}{pace}"

    def added_nodes(self, scope: FixScope) -> AddedNodes:
        """Return the count, pool, zone and machine type of the new nodes."""
        like = scope.cluster.nodes[self.copied_node]
        zone = dict(self.changed_labels).get(ZONE, "")
        if not zone and (self.is_zone_required or needs_zone(scope.pod, scope.cluster)):
            zone = like.labels.get(ZONE, "")
        if self.needs_new_pool:
            return AddedNodes(self.count, "", zone, "")
        pool = scope.target_pools.all_pools.by_node[self.copied_node]
        return AddedNodes(self.count, pool.name, zone, machine_type(like.node))

    def added_nodes_by_zone(self, scope: FixScope) -> list[AddedNodes]:
        """Return `added_nodes`, split by zone if the cloud grows all zones of the pool."""
        added = self.added_nodes(scope)
        shares = ((zone, count) for zone, count in sorted(self.zone_counts) if count)
        return [replace(added, count=count, zone=zone) for zone, count in shares] or [added]

    def describe(self, scope: FixScope) -> str:
        if self.needs_new_pool:
            return self._describe_new_kind(scope, describe_zone(self.added_nodes(scope).zone))
        action = self.describe_together((), scope)
        return f"{action}, one at a time" if self.count_at_once else action

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        additions = [part for edit in (self, *others) for part in edit.added_nodes_by_zone(scope)]
        if self.needs_new_pool:
            return self._describe_in_zones(others, scope)
        if len({(part.pool, part.machine_type) for part in additions}) > 1:
            return ""
        action = self._describe_growth(additions, scope)
        count_by_zone = _count_by_zone(additions)
        if len(self.zone_counts) > 1 and not others:
            pool_zones = scope.target_pools.all_pools.by_node[self.copied_node].zones
            if count_by_zone == dict.fromkeys(pool_zones, additions[0].count):
                return f"{action}, {additions[0].count} in each zone{self._label_clause(scope)}"
        zones = describe_zones(count_by_zone)
        if len(count_by_zone) == 1 or "" in count_by_zone:
            return f"{action}{zones}{self._label_clause(scope)}"
        return f"{action}{self._label_clause(scope)}{zones}"

    def _describe_in_zones(self, others: Sequence[Self], scope: FixScope) -> str:
        """Describe the same new kind of node in several zones; empty if the kinds differ."""
        edits = self, *others
        # With the zone blanked out, the labels of nodes of one kind are equal.
        kinds = {
            (e.larger_resources, e.as_worker, e.drops_taints, e.for_zone("").changed_labels)
            for e in edits
        }
        if len(kinds) > 1:
            return ""
        zones = sorted({edit.added_nodes(scope).zone for edit in edits} - {""})
        together = replace(self, count=sum(edit.count for edit in edits))
        return together._describe_new_kind(
            scope, f" in {noun_and_names('zone', zones)}" if zones else ""
        )

    def _describe_growth(self, parts: Sequence[AddedNodes], scope: FixScope) -> str:
        """Return words such as "add 2 nodes to pool general (m6i.2xlarge)"."""
        like = scope.cluster.nodes[self.copied_node].node
        target_pools = scope.target_pools
        count = sum(part.count for part in parts)
        pool = target_pools.all_pools.by_node[self.copied_node]
        nodes = format_count(count, "node")
        if pool.maximum is not None:  # Cluster Autoscaler would remove a node that is added by hand
            if any(part.zone not in ("", *pool.zones) for part in parts):
                return f"give pool {pool.name} another node group, with a minimum of {nodes}"
            return self._describe_higher_limits(self.growth(parts, scope), pool.name, count)
        # In a large cluster, people think in pools. In a small one, a node's name says more.
        if target_pools.prefers_pool_names and len(pool.nodes) > 1:
            if pool.is_labelled or len(target_pools.all_pools.items) > 1:
                return f"add {nodes} to pool {pool.name} ({machine_type(like)})"
            return f"add {nodes} like the others ({machine_type(like)})"
        if pool.is_labelled and len({part.zone for part in parts}) > 1:  # no one node is the model
            return f"add {nodes} to pool {pool.name}"
        to_pool = f" to pool {pool.name}" if pool.is_labelled else ""
        return (
            f"add {inflect(count, 'a node', nodes)} like "
            f"{self.copied_node} ({machine_size(like)}){to_pool}"
        )

    def growth(self, parts: Sequence[AddedNodes], scope: FixScope) -> PoolResize:
        """Return the settings with which the copied node's pool gets all these nodes."""
        return PoolResize.of(
            scope.target_pools.all_pools.by_node[self.copied_node],
            _count_by_zone(parts),
            scope.cluster,
        )

    def _describe_higher_limits(self, growth: PoolResize, pool: str, count: int) -> str:
        """Return the words for raising an autoscaled pool's limits, to get `count` more nodes."""
        # `size_as_limit` is the value that the new nodes need; `minimum` and `maximum` are those of
        # now.
        per_zone = " per zone" if growth.zones > 1 and not growth.has_total_limits else ""
        to_limit = f"to {growth.size_as_limit}{per_zone}, for {format_count(count, 'more node')}"
        name = f"node group {growth.group}" if growth.is_one_of_several_groups else f"pool {pool}"
        if growth.size_as_limit > growth.maximum and not self.needs_higher_minimum:
            return f"raise the maximum of {name} from {growth.maximum} {to_limit}"
        name = f"{name} (now {format_count(growth.current_nodes, 'node')})"
        if growth.size_as_limit > growth.maximum:
            return f"raise the minimum and the maximum of {name} {to_limit}"
        return f"raise the minimum of {name} from {growth.minimum} {to_limit}"

    def extra_labels(self, scope: FixScope) -> dict[str, str]:
        """Return the labels that the nodes need, and that their pool does not give."""
        labels = {key: value for key, value in self.changed_labels if key != ZONE}
        target_pools = scope.target_pools
        if labels or not target_pools.prefers_pool_names:
            return labels
        # The fix names only the pool, but the pod may select a label that some of its nodes lack.
        copied = scope.cluster.nodes[self.copied_node].labels
        pool = target_pools.all_pools.by_node[self.copied_node]
        pool_nodes = [scope.cluster.nodes[name] for name in pool.nodes]
        for key in sorted(target_pools.required_labels.keys() & (copied.keys() - {ZONE})):
            if any(node.labels.get(key) != copied[key] for node in pool_nodes):
                labels[key] = copied[key]
        return labels

    def _label_clause(self, scope: FixScope) -> str:
        """Return a clause such as ", with the label a=b"; empty if no extra label is needed."""
        opening = ", but with " if dict(self.changed_labels).keys() - {ZONE} else ", with "
        labels = sorted(self.extra_labels(scope).items())
        phrases = [f"the label {key}={value}" for key, value in labels]
        return f"{opening}{join_all(phrases)}" if phrases else ""

    def _describe_new_kind(self, scope: FixScope, zone_clause: str) -> str:
        """Describe nodes that no pool has, with all that they need.

        `zone_clause` is a phrase such as " in zone a", or empty.
        """
        like = scope.cluster.nodes[self.copied_node]
        labels = dict(self.changed_labels)
        labels.pop(ZONE, None)
        pool_phrase, needs = pop_machine_labels(labels)
        is_resized = any(name in (CPU, MEMORY) for name, _ in self.larger_resources)
        sizes = dict(self.larger_resources)
        # Only "like n1" implies all else that the copied node has. Other sentences must spell out
        # what the pod relies on.
        if self.drops_taints:
            labels = self._required_labels(scope) | labels
        if pool_phrase or is_resized or self.as_worker or self.drops_taints:
            sizes = self._extended_requests(scope, like) | sizes
            needs += self._describe_claimed_devices(scope)
        if pool_phrase or self.drops_taints:
            sizes = self._large_requests(scope, like) | sizes
        if sizes:
            needs.append(describe_least_size(sizes))
        needs += [f"the label {key}={value}" for key, value in labels.items()]

        with_needs = f" with {join_all(needs)}" if needs else ""
        comma_with_needs = f",{with_needs}" if needs else ""
        pool_size = f" of {self.count} nodes" if self.count > 1 else ""
        noun = "worker node" if self.as_worker else "node"
        nodes = inflect(self.count, f"a {noun}", f"{self.count} {noun}s")
        changes_only_arch = all(key in (*ARCH_LABELS, ZONE) for key, _ in self.changed_labels)
        if pool_phrase and changes_only_arch and not has_node_pools(scope.cluster):
            return f"add {nodes}{zone_clause}{with_needs}"
        if pool_phrase:
            return f"add a {pool_phrase}{pool_size}{zone_clause}{with_needs}"
        if is_resized and not self.drops_taints:
            pools = scope.target_pools
            old_pool = pools.describe_nodes(pools.all_pools.by_node[self.copied_node].nodes)
            smaller = f"those of {old_pool}" if old_pool else self.copied_node
            return f"add {nodes} larger than {smaller}{zone_clause}{comma_with_needs}"
        if self.as_worker:
            size = "" if self.larger_resources else f" ({machine_size(like.node)})"
            return f"add {nodes}{size}{zone_clause}{comma_with_needs}"
        if self.drops_taints:
            return f"add a node pool{pool_size} without taints{zone_clause}{comma_with_needs}"
        model = (
            self.copied_node
            if len(sizes) > 1
            else f"{self.copied_node} ({machine_size(like.node)})"
        )
        return f"add {nodes} like {model}{zone_clause}, but with {join_all(needs)}"

    def _required_labels(self, scope: FixScope) -> dict[str, str]:
        """Return the copied labels that the pod's rules name, except those that any node has."""
        copied = self._new_labels(scope.cluster.nodes[self.copied_node].node)
        unchanged_keys = copied.keys() - dict(self.changed_labels).keys()
        labels = {}
        for key in required_label_keys(scope.pod, scope.cluster):
            if key not in unchanged_keys or topology_word(key) in ("node", "zone"):
                continue
            if not (key in OS_LABELS and copied[key] == "linux"):
                labels[key] = copied[key]
        return labels

    def _large_requests(self, scope: FixScope, like: NodeView) -> dict[str, int]:
        """Return the cpu and memory that a new node needs, if a usual node may lack them.

        That is so if the pod asks for over half of `like`, or for more than a node it selects has.
        """
        requests = scope.cluster.view(scope.pod).requests
        new_node = self.empty_node(scope.cluster)
        selected = [scope.cluster.nodes[name] for name in scope.target_pools.allowed_nodes]
        large = {}
        for resource in (CPU, MEMORY):
            if resource not in requests:
                continue
            sizes = (node.allocatable.get(resource, 0) for node in selected)
            if requests[resource] > min([like.allocatable.get(resource, 0) // 2, *sizes]):
                needed = requests[resource] + new_node.requested.get(resource, 0)
                large[resource] = _round_up(resource, needed)
        return large

    def _extended_requests(self, scope: FixScope, like: NodeView) -> dict[str, int]:
        """Return the extended resources for which the pod relies on the copied node."""
        offered = {*like.allocatable, *resources_of_devices(like.name, scope.cluster.snapshot)}
        requests = sorted(scope.cluster.view(scope.pod).requests.items())
        return {
            name: amount for name, amount in requests if amount and "/" in name and name in offered
        }

    def _describe_claimed_devices(self, scope: FixScope) -> Iterator[str]:
        """Yield a phrase if the pod has ResourceClaims, and the copied node publishes devices."""
        slices = scope.cluster.snapshot.all(RESOURCE_SLICE.if_loaded).values()
        if scope.pod.spec.resource_claims and any(
            s.spec.node_name == self.copied_node for s in slices
        ):
            yield f"devices like those of {self.copied_node}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        pool = scope.target_pools.all_pools.by_node[self.copied_node]
        added = self.added_nodes(scope)
        is_fixed_size_pool = pool.is_labelled and pool.maximum is None
        if is_local(scope.cluster.nodes[self.copied_node].node):
            yield Row(Label.NOTE, "the cluster's computer must have that much to spare")
        elif added.pool and pool.autoscaler == KARPENTER:
            note = "Karpenter manages that pool: change its NodePool, or add the nodes outside it"
            yield Row(Label.NOTE, note)
        elif added.pool and is_fixed_size_pool and added.zone not in ("", *pool.zones):
            note = "the pool has no node there yet, so it may need another subnet or node group"
            yield Row(Label.NOTE, note)
        elif added.zone and len(self.zone_counts) > 1 and may_span_zone_of_volume(self, scope):
            note = f"the pod's volume is in zone {added.zone}, but the command grows all zones"
            yield Row(Label.NOTE, note)
        if self.larger_resources and (
            instance_type := dict(self.changed_labels).get(INSTANCE_TYPE)
        ):
            yield Row(Label.UNSURE, f"a node of type {instance_type} may have less than that")
        if self.count_at_once:
            yield Row(Label.NOTE, f"it takes {self.count_at_once} nodes if they join all at once")

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        return self.add_named_nodes(self.node_names, cluster)

    def add_named_nodes(self, names: Iterable[str], cluster: ClusterView) -> ClusterView:
        """Return the cluster with a new node for each name."""
        return cluster.with_objects(within_quotas(self.new_node_objects(names, cluster), cluster))

    def empty_node(self, cluster: ClusterView) -> NodeView:
        """Return a new node with only its DaemonSet and static pods. `cluster` is not changed."""
        node, *others = self.new_node_objects([self.first_node_name], cluster)
        assert isinstance(node, Node)
        return NodeView(node, tuple(cluster.view(pod) for pod in others if isinstance(pod, Pod)))

    def new_node_objects(self, names: Iterable[str], cluster: ClusterView) -> Iterator[Object]:
        """Yield a new node for each name, with its first pods and what its drivers publish."""
        like = cluster.nodes[self.copied_node]
        per_node = per_node_labels(like.node, cluster.snapshot)
        if self.as_worker:  # it runs no copy of the control plane's static pods
            other_pods = (view for view in like.pods if not is_static(view.pod))
            like = NodeView(like.node, tuple(other_pods))
        zone_by_name = self._zone_by_name() if self.zone_counts else {}
        for name in names:
            in_zone = self.for_zone(zone_by_name[name]) if name in zone_by_name else self
            node = clone_node(like.node, name, per_node)
            taints = () if self.drops_taints else node.spec.taints
            node = replace(
                node,
                metadata=replace(node.metadata, labels=in_zone._new_labels(node)),
                spec=replace(node.spec, taints=(*taints, *self.provider_taints(like.node))),
            )
            for resource, amount in self.larger_resources:
                node = node.with_capacity(resource, format_exact(resource, amount))
            node = with_network_fault(node, like.node, cluster.snapshot)
            yield node
            yield from initial_pods_of_node(node, like, cluster)
            yield from copy_driver_objects(name, self.copied_node, cluster.snapshot)

    def _new_labels(self, copy: Node) -> dict[str, str]:
        """Return the labels of a new node, from those of a plain copy."""
        dropped = set(CONTROL_PLANE if self.as_worker else ())
        if self.drops_taints:  # a pool's taints are on all of its nodes, so this is another pool
            dropped |= {*GROUP_LABELS, *(taint.key for taint in copy.spec.taints)}
        labels = {key: value for key, value in copy.labels.items() if key not in dropped}
        for key, value in self.changed_labels:
            if is_zone_label(key) and key in labels:  # storage drivers repeat the zone
                old_zone = labels[key]
                zone_keys = [k for k, v in labels.items() if is_zone_label(k) and v == old_zone]
                labels |= dict.fromkeys(zone_keys, value)
            labels[key] = value
        return labels


def _round_up(resource: str, amount: int) -> int:
    step = ROUND_AMOUNTS.get(resource, 1)
    return amount + -amount % step


def _count_by_zone(parts: Sequence[AddedNodes]) -> Counter[str]:
    """Count the new nodes by zone. The key "" has those that may be in any zone."""
    return Counter(part.zone for part in parts for _ in range(part.count))


def may_span_zone_of_volume(edit: AddNode, scope: FixScope) -> bool:
    """Return whether the pod's volume suggests that its pool has had a node in the edit's zone.

    A pod that selects only that pool probably got its volume where a node of that pool was. That
    is no proof, since the pod may have run on another pool then.
    """
    pools = scope.target_pools
    pool = pools.all_pools.by_node[edit.copied_node]
    selected_pools = pools.all_pools.containing(pools.node_access.selected)
    if not pools.required_labels or selected_pools != [pool]:
        return False
    volumes = [volume for _, volume in bound_volumes(scope.pod, scope.cluster.snapshot)]
    labels = edit.empty_node(scope.cluster).labels
    affinities = filter(None, map(volume_node_affinity, volumes))
    return any(satisfies_volume_affinity(affinity, labels) for affinity in affinities)
