"""Finds the pod sets of an operator's custom resource, and the nodes to which some are tied.

A `PodSet` is the equal pods that one part of a resource asks for, such as an Elasticsearch node
set. Most sets have a number of replicas. A "tied" set has its pods on certain nodes instead:
OpenKruise's DaemonSet on each selected node, and Rook's OSDs on the nodes with their disks.

Upstream: pkg/controller/daemonset of OpenKruise 1.9, and pkg/operator/k8sutil/node.go
GetValidNodes of Rook 1.20, for its OSDs.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.daemonset import DaemonSet, DaemonSetSpec
from kschedx.model.cluster.nodes.daemon_pods import (
    DaemonNodeFilter,
    all_tolerations,
    pin_to_node,
    target_node_of,
)
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import PodSet, pod_set, with_placement_of
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.workloads.operators import OperatorResource, whole_resource
from kschedx.model.ecosystem.operators import STORAGE_NODES
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource
from kschedx.model.snapshot.snapshot import Snapshot


def whole_of(resource: CustomResource) -> OperatorResource:
    """Return the resource that `resource` is a part of, such as a KafkaNodePool's Kafka.

    A resource that is not a part of another is its own whole.
    """
    return whole_resource(OperatorResource(resource.group, resource.kind, resource.name), resource)


def custom_resources_in(snapshot: Snapshot) -> Iterator[CustomResource]:
    """Yield all operators' custom resources of a snapshot."""
    return (item for kind in TYPES.values() for item in snapshot.all(kind).values())


def pod_sets_of(resources: Sequence[CustomResource], whole: OperatorResource) -> list[PodSet]:
    """Return the pod sets of `whole`. `resources` are its object, if known, and those of its parts.

    If there are parts, such as KafkaNodePools, only these have pods.
    """
    parent = next((resource for resource in resources if resource.kind == whole.kind), None)
    parts = [resource for resource in resources if resource is not parent] or resources
    return [pod_set(place, whole.name, parent) for part in parts for place in places_of(part)]


def tied_nodes(
    pods: PodSet, running: Sequence[Pod], cluster: Snapshot
) -> tuple[list[str], list[Pod]]:
    """Return the node of each pod that a tied set should have, and the `running` pods there.

    An empty name stands for any node.
    """
    if not pods.replicas:
        return [], []
    place = pods.resource_part  # the part of the custom resource that describes the set
    nodes = sorted(cluster.all(Node).values(), key=lambda node: node.name)
    on_disks = place.pod_rules.tied_to == "disks"
    if on_disks:
        # Rook skips the nodes that are cordoned or that its placement rules exclude, and leaves
        # their OSDs alone.
        places = (
            ResourcePart(place.resource, place.pod_rules.shared_part),
            *pods.inherited_parts,
            place,
        )
        pods = replace(pods, spec=with_placement_of(places, {}))
        nodes = [node for node in nodes if not node.spec.unschedulable]
    is_for_named_node = place.field == STORAGE_NODES
    if is_for_named_node:
        nodes = [
            node for node in nodes if place.name in (node.name, node.metadata.labels.get(HOSTNAME))
        ]
    eligible = DaemonNodeFilter.of(_as_daemon_set(pods.template))
    node_names = dict.fromkeys(node.name for node in nodes if eligible.includes(NodeView(node)))
    members = [pod for pod in running if _node_of(pod) in node_names]
    if on_disks and members:  # only the existing OSDs show where the disks are
        return list(map(_node_of, members)), members
    if on_disks and not is_for_named_node:
        # Any node may have a disk, so a set without pods gets a single one, on any node.
        wanted_nodes = [] if running else [""]
        return wanted_nodes, []
    return list(node_names), members


def nodes_without_pods(nodes: Sequence[str], members: Sequence[Pod]) -> list[str]:
    """Return the nodes to which none of the pods `members` is tied."""
    occupied = set(map(_node_of, members))
    return [node for node in nodes if node not in occupied]


def tied_template(pods: PodSet, template: PodTemplate, node: str) -> PodTemplate:
    """Return `template` for a tied set's pod on `node`. An empty name stands for any node."""
    spec = template.spec
    if pods.resource_part.pod_rules.tied_to == "nodes":
        # These pods get the same automatic tolerations as those of a DaemonSet.
        spec = replace(spec, tolerations=all_tolerations(_as_daemon_set(template)))
    affinity = pin_to_node(node, spec.affinity) if node else spec.affinity
    return replace(template, spec=replace(spec, affinity=affinity))


def _as_daemon_set(template: PodTemplate) -> DaemonSet:
    return DaemonSet(spec=DaemonSetSpec(template=template))


def _node_of(pod: Pod) -> str:
    """Return the node to which a pod is bound or tied; empty if there is none."""
    return target_node_of(pod) or pod.spec.node_selector.get(HOSTNAME, "")
