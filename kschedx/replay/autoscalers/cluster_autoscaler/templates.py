"""The node that Cluster Autoscaler expects a node group to get: a copy of one of its nodes.

To decide whether growing a group would help a pending pod, the autoscaler tries the pod on such a
*template*. It has the labels, taints and size of an existing node, and only the pods that every new
node starts with, such as those of DaemonSets.

Upstream: processors/nodeinfosprovider/mixed_nodeinfos_processor.go; simulator/node_info_utils.go;
processors/customresources/gpu_processor.go (1.37).
Differences: the real one copies any good node, and the cloud picks the zone. Here a group has a
template for each kind of its nodes. The cloud's own template for a group without nodes is not
known, unless its pool has nodes in another zone.
"""

from collections.abc import Collection, Hashable, Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.cluster_autoscaler import DAEMON_POD_ANNOTATION
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU
from kschedx.model.api.scheduling import PREEMPT_NEVER
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.cluster.nodes.daemon_pods import DaemonNodeFilter, initial_pods_of_node
from kschedx.model.cluster.nodes.new_nodes import clone_node, per_node_labels, permanent_taints
from kschedx.model.cluster.nodes.pools import autoscaler_status_config_map
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE, is_zone_label
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node, owner_of
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.node_groups import (
    NODE_GROUP_LABEL,
    PROPOSED_GROUP_PREFIX,
    TO_BE_DELETED_TAINT,
)
from kschedx.model.ecosystem.node_kinds import GPU_MODEL_LABELS
from kschedx.model.snapshot.config_maps import read_node_template
from kschedx.model.snapshot.group_members import with_group_label
from kschedx.replay.autoscalers.cluster_autoscaler.groups import NodeGroup

_NODE_CRITICAL: Final = "system-node-critical"


class Template(Record, eq=False, dict=True):
    """One kind of node that a group may get."""

    group: NodeGroup
    copied_node: NodeView
    """The node that is copied, with its volume drivers and devices."""
    cluster: ClusterView

    @property
    def zone(self) -> str:
        return self.group.zone or self.copied_node.labels.get(ZONE, "")

    def new_node(self, name: str) -> NodeView:
        """Return a new node with the pods that it starts with."""
        return NodeView(
            clone_node(self._node_to_copy, name, self._per_node_label_keys), self._initial_pods
        )

    @cached_property
    def example_node(self) -> NodeView:
        """A new node with a placeholder name, for checks that do not add it to the cluster."""
        return self.new_node("new")

    @cached_property
    def _per_node_label_keys(self) -> tuple[str, ...]:
        return per_node_labels(self.copied_node.node, self.cluster.snapshot)

    @cached_property
    def _node_to_copy(self) -> Node:
        """The node to copy, moved to this template's zone and labelled with its group."""
        node = self.copied_node.node
        status = self.group.status
        old_zone = node.labels.get(ZONE, self.zone)
        if old_zone != self.zone:  # an empty group borrows a node from another zone of its pool
            zone_labels = {
                key: self.zone
                for key, value in node.labels.items()
                if is_zone_label(key) and value == old_zone
            }
            labels = {**node.labels, **zone_labels}
            node = replace(node, metadata=replace(node.metadata, labels=labels))
        return node if status is None else with_group_label(node, status)

    @cached_property
    def _initial_pods(self) -> tuple[PodView, ...]:
        """The pods that a new node starts with. Upstream: podsExpectedOnFreshNode.

        These are the daemon pods that run on the copied node, and the pods of system-node-critical
        DaemonSets that should run there but do not.
        """
        running = [
            pod for pod in self.copied_node.pods if _is_daemon(pod.pod) and not pod.terminating
        ]
        running_owners = {owner_of(pod.pod.metadata) for pod in running}
        absent_critical_sets = (
            daemon_set
            for daemon_set in self.cluster.snapshot.all(DaemonSet).values()
            if daemon_set.template.spec.priority_class_name == _NODE_CRITICAL
            if Owner.of(daemon_set) not in running_owners
        )
        lacks_critical_pod = any(
            DaemonNodeFilter.of(daemon_set).includes(NodeView(self._node_to_copy))
            for daemon_set in absent_critical_sets
        )
        if not lacks_critical_pod:
            return tuple(running)
        critical = (
            self.cluster.view(pod)
            for pod in initial_pods_of_node(
                clone_node(self._node_to_copy, "new"), self.copied_node, self.cluster
            )
            if _is_critical_daemon_set_pod(pod) and owner_of(pod.metadata) not in running_owners
        )
        return (*running, *critical)


def _is_daemon(pod: Pod) -> bool:
    """Return whether the autoscaler expects such a pod on every node of the group."""
    return is_one_per_node(pod) or pod.metadata.annotations.get(DAEMON_POD_ANNOTATION) == "true"


def _is_critical_daemon_set_pod(pod: Pod) -> bool:
    """Return whether this is a system-node-critical DaemonSet pod that may preempt other pods."""
    if pod.spec.priority_class_name != _NODE_CRITICAL:
        return False
    if pod.spec.preemption_policy == PREEMPT_NEVER or not is_one_per_node(pod):
        return False
    controller = pod.metadata.controller
    return controller is not None and controller.kind != "Node"  # a Node owns its static pods


def selected_label_keys(pod: Pod) -> Iterator[str]:
    """Yield the keys of the node labels that the pod requires."""
    yield from pod.spec.node_selector
    required = pod.spec.required_node_affinity
    if required:
        for term in required.node_selector_terms:
            yield from (requirement.key for requirement in term.match_expressions)


def templates_of(
    group: NodeGroup, groups: Sequence[NodeGroup], keys: Collection[str], cluster: ClusterView
) -> list[Template]:
    """Return a template for each kind of node in `group`; empty if there is no node to copy.

    Nodes are of one kind if they agree in zone, size, taints and the values of the labels in
    `keys`, which are those that the pods select. `groups` are all groups of the cluster. The first
    template is the smallest one in the zone with the fewest nodes, which clouds fill first.
    """
    # A group that a suggested fix would create has its template in the status ConfigMap.
    config_map = (
        autoscaler_status_config_map(cluster.snapshot)
        if group.name.startswith(PROPOSED_GROUP_PREFIX)
        else None
    )
    if config_map and (proposed := read_node_template(config_map.data, group.name)):
        return [Template(group, NodeView(proposed, cluster.nodes[proposed.name].pods), cluster)]

    keys = tuple(sorted({*keys, INSTANCE_TYPE} - {HOSTNAME, ZONE}))
    examples = _ready_examples(group, keys) or _examples_before_simulation(group)
    examples = examples or _examples_being_removed(group)
    if not group.nodes and group.zone:  # the groups of a pool differ only in their zones
        groups_of_pool = (other for other in groups if other.pool == group.pool)
        examples = [node for other in groups_of_pool for node in _ready_examples(other, keys)]
    # The next two filters are preferences: each is skipped if it would leave no node.
    examples = [node for node in examples if not _lacks_its_gpus(node)] or examples
    # A simulated node has no conditions, and may not have its DaemonSet pods yet.
    examples = [node for node in examples if node.node.readiness] or examples

    template_by_kind: dict[object, Template] = {}
    for node in examples:
        template = Template(group, node, cluster)
        taints = frozenset((t.key, t.value, t.effect) for t in permanent_taints(node.node))
        labels = tuple(map(node.labels.get, keys))
        kind = (template.zone, node.allocatable.get(CPU), taints, labels)
        template_by_kind.setdefault(kind, template)

    def emptiest_zone_first(template: Template) -> tuple[int, str, int]:
        return (
            group.node_count_by_zone[template.zone],
            template.zone,
            template.copied_node.allocatable.get(CPU, 0),
        )

    return sorted(template_by_kind.values(), key=emptiest_zone_first)


def _ready_examples(group: NodeGroup, keys: tuple[str, ...]) -> list[NodeView]:
    """Return one Ready, uncordoned node of each kind in the group.

    Nodes that carry kschedx's own group label, such as simulated ones, come last.
    """
    examples = []
    for names in group.cluster.group_nodes(_kind_if_ready, keys).values():
        if names_in_group := group.nodes & names:
            examples.append(group.cluster.nodes[min(names_in_group)])
    return sorted(examples, key=lambda view: (NODE_GROUP_LABEL in view.labels, view.name))


def _examples_before_simulation(group: NodeGroup) -> list[NodeView]:
    """Return the group's nodes that were Ready and uncordoned before the simulation, as they were.

    The real autoscaler remembers a group's template after the group's last good node is cordoned
    or fails. Upstream: nodeInfoCache.
    """
    original_snapshot = group.cluster.snapshot.before_changes
    if not original_snapshot:
        return []
    nodes = filter(None, (original_snapshot.get(Node, name) for name in sorted(group.nodes)))
    views = (NodeView(node, group.cluster.nodes[node.name].pods) for node in nodes)
    return [view for view in views if _kind_if_ready((), view)]


def _examples_being_removed(group: NodeGroup) -> list[NodeView]:
    """Return the group's Ready nodes that the autoscaler itself has cordoned, to remove them.

    It has seen them uncordoned just before, and so remembers their template. Upstream:
    nodeInfoCache. For another cordon, that depends on when the autoscaler was last restarted.
    """
    views = (group.cluster.nodes[name] for name in sorted(group.nodes))
    return [
        view
        for view in views
        if view.node.readiness in ("", "True")
        and any(taint.key == TO_BE_DELETED_TAINT for taint in view.node.spec.taints)
    ]


def _kind_if_ready(keys: tuple[str, ...], view: NodeView) -> list[Hashable]:
    """Return a key that is equal for nodes which give the same template, in a list of one.

    The list is empty if the node is not Ready or is cordoned. `ClusterView.group_nodes` indexes
    nodes by such lists. The key must cover everything that `templates_of` reads of a node.
    """
    node = view.node
    labels = tuple(map(view.labels.get, (ZONE, NODE_GROUP_LABEL, *keys)))
    # The readiness "" means that there is no Ready condition, as on a simulated node.
    if node.readiness not in ("", "True") or node.spec.unschedulable:
        return []
    size = view.allocatable.get(CPU), _lacks_its_gpus(view)
    return [(node.readiness, node.spec.taints, labels, size)]


def _lacks_its_gpus(node: NodeView) -> bool:
    """Return whether the node is labelled as having a GPU, but has none allocatable."""
    has_gpus = any(count and "gpu" in name for name, count in node.allocatable.items())
    return not has_gpus and not node.labels.keys().isdisjoint(GPU_MODEL_LABELS)
