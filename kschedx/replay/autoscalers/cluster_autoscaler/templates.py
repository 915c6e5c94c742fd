"""The node that Cluster Autoscaler expects a group to get: a copy of one of its nodes.

Upstream: processors/nodeinfosprovider/mixed_nodeinfos_processor.go; simulator/node_info_utils.go;
processors/customresources/gpu_processor.go (1.37).
Differences: the real one copies any good node, and the cloud picks the zone. Here a group has a
template for each kind of its nodes. The cloud's own template for a group without nodes is not
known, unless its pool has nodes in another zone.
"""

from collections.abc import Collection, Hashable, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.model.api.cluster_autoscaler import DAEMON_POD
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.daemon_pods import DaemonNodes, first_pods
from kschedx.model.cluster.new_nodes import clone_node, per_node_labels, permanent_taints
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import Owner, is_one_per_node, owner_of
from kschedx.model.cluster.placement import HOSTNAME, ZONE, is_zone_label
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.pools import status_map
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.node_groups import OWN_LABEL, PROPOSED_GROUP
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.model.snapshot.config_maps import template_in
from kschedx.model.snapshot.group_members import with_group_label
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup

_NODE_CRITICAL: Final = "system-node-critical"


class Template(Record, eq=False, dict=True):
    """One kind of node that a group may get."""

    group: NodeGroup
    like: NodeView
    """The node that is copied, with its volume drivers and devices."""
    cluster: ClusterView

    @property
    def zone(self) -> str:
        return self.group.zone or self.like.labels.get(ZONE, "")

    def new_node(self, name: str) -> NodeView:
        """Return a new node with the pods that it starts with."""
        return NodeView(clone_node(self._model, name, self._per_node), self._pods)

    @cached_property
    def example(self) -> NodeView:
        return self.new_node("new")

    @cached_property
    def _per_node(self) -> tuple[str, ...]:
        return per_node_labels(self.like.node, self.cluster.snapshot)

    @cached_property
    def _model(self) -> Node:
        node = self.like.node
        status = self.group.status
        if self.zone != (zone := node.labels.get(ZONE, self.zone)):
            moved = {k: self.zone for k, v in node.labels.items() if is_zone_label(k) and v == zone}
            node = replace(node, metadata=replace(node.metadata, labels={**node.labels, **moved}))
        return node if status is None else with_group_label(node, status)

    @cached_property
    def _pods(self) -> tuple[PodView, ...]:
        """The copied node's own pods, as they run. Upstream: podsExpectedOnFreshNode."""
        running = [pod for pod in self.like.pods if _is_daemon(pod.pod) and not pod.terminating]
        owners = {owner_of(pod.pod.metadata) for pod in running}
        sets = self.cluster.snapshot.all(DaemonSet).values()
        lacking = (
            item
            for item in sets
            if item.template.spec.priority_class_name == _NODE_CRITICAL
            if Owner.of(item) not in owners
        )
        if not any(DaemonNodes.of(item).include(NodeView(self._model)) for item in lacking):
            return tuple(running)
        critical = (
            self.cluster.view(pod)
            for pod in first_pods(clone_node(self._model, "new"), self.like, self.cluster)
            if pod.spec.priority_class_name == _NODE_CRITICAL and _may_preempt(pod)
            if is_one_per_node(pod) and owner_of(pod.metadata) not in owners
            if pod.metadata.controller and pod.metadata.controller.kind != "Node"
        )
        return (*running, *critical)


def _is_daemon(pod: Pod) -> bool:
    return is_one_per_node(pod) or pod.metadata.annotations.get(DAEMON_POD) == "true"


def _may_preempt(pod: Pod) -> bool:
    return pod.spec.preemption_policy != PREEMPT_NEVER


def selected_keys(pod: Pod) -> Iterator[str]:
    """Yield the keys of the node labels that the pod requires."""
    yield from pod.spec.node_selector
    required = pod.spec.required_nodes
    for term in required.node_selector_terms if required else ():
        yield from (each.key for each in term.match_expressions)


def templates_of(
    group: NodeGroup, groups: Sequence[NodeGroup], keys: Collection[str], cluster: ClusterView
) -> list[Template]:
    """Return a template for each zone, size, set of taints and values of the labels in `keys`.

    The first is the smallest one in the zone with the fewest nodes, which clouds fill first.
    """
    item = status_map(cluster.snapshot) if group.name.startswith(PROPOSED_GROUP) else None
    if item and (proposed := template_in(item.data, group.name)):
        return [Template(group, NodeView(proposed, cluster.nodes[proposed.name].pods), cluster)]
    keys = tuple(sorted({*keys, INSTANCE_TYPE} - {HOSTNAME, ZONE}))
    good = _ready_examples(group, keys) or _cached_examples(group)
    if not group.nodes and group.zone:  # the groups of a pool differ only in their zones
        of_pool = (other for other in groups if other.pool == group.pool)
        good = [node for other in of_pool for node in _ready_examples(other, keys)]
    good = [node for node in good if not _lacks_its_gpus(node)] or good
    # A simulated node has no conditions, and may not have its DaemonSet pods yet.
    good = [node for node in good if node.node.readiness] or good
    kinds: dict[object, Template] = {}
    for node in good:
        template = Template(group, node, cluster)
        taints = frozenset((t.key, t.value, t.effect) for t in permanent_taints(node.node))
        labels = tuple(map(node.labels.get, keys))
        kinds.setdefault((template.zone, node.allocatable.get(CPU), taints, labels), template)
    return sorted(
        kinds.values(),
        key=lambda each: (group.zones[each.zone], each.zone, each.like.allocatable.get(CPU, 0)),
    )


def _ready_examples(group: NodeGroup, keys: tuple[str, ...]) -> list[NodeView]:
    """Return the first of each set of alike Ready nodes. Those that kschedx added come last."""
    kinds = group.cluster.grouped(_kind_if_ready, keys).values()
    views = (group.cluster.nodes[min(own)] for names in kinds if (own := group.nodes & names))
    return sorted(views, key=lambda view: (OWN_LABEL in view.labels, view.name))


def _cached_examples(group: NodeGroup) -> list[NodeView]:
    """Return the nodes that only a simulation has closed, as they were. Upstream: nodeInfoCache."""
    real = group.cluster.snapshot.as_read
    views = group.cluster.nodes
    nodes = filter(None, (real.get(Node, name) for name in sorted(group.nodes))) if real else ()
    earlier = (NodeView(node, views[node.name].pods) for node in nodes)
    return [view for view in earlier if _kind_if_ready((), view)]


def _kind_if_ready(keys: tuple[str, ...], view: NodeView) -> list[Hashable]:
    """Return all that `templates_of` reads of a node; nothing unless it is Ready and open."""
    node = view.node
    labels = tuple(map(view.labels.get, (ZONE, OWN_LABEL, *keys)))
    if node.readiness not in ("", "True") or node.spec.unschedulable:
        return []
    size = view.allocatable.get(CPU), _lacks_its_gpus(view)
    return [(node.readiness, node.spec.taints, labels, size)]


def _lacks_its_gpus(node: NodeView) -> bool:
    has_gpus = any(count and "gpu" in name for name, count in node.allocatable.items())
    return not has_gpus and not node.labels.keys().isdisjoint(GPU_MODEL_LABELS)
