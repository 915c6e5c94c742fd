"""The sets of pods of custom resources and their parts, and the nodes to which some are tied.

Upstream: pkg/controller/daemonset of OpenKruise 1.9, and pkg/operator/k8sutil/node.go
GetValidNodes of Rook 1.20, for its OSDs.
"""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.workloads.daemonset import DaemonSet, DaemonSetSpec
from kschedx.model.cluster.daemon_pods import (
    DaemonNodes,
    all_tolerations,
    pin_to_node,
    target_node_of,
)
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.operated.places import ResourcePart, places_of
from kschedx.model.cluster.operated.pod_sets import PodSet, placement_in, pod_set
from kschedx.model.cluster.operators import Operated, whole_resource
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.ecosystem.operators import STORAGE_NODES
from kschedx.model.snapshot.custom_resources import TYPES, CustomResource
from kschedx.model.snapshot.snapshot import Snapshot


def whole_of(resource: CustomResource) -> Operated:
    """Return the resource whose pods are replaced with this one's, such as a pool's Kafka."""
    return whole_resource(Operated(resource.group, resource.kind, resource.name), resource)


def resources_in(snapshot: Snapshot) -> Iterator[CustomResource]:
    """Yield all operators' custom resources of a snapshot."""
    return (item for kind in TYPES.values() for item in snapshot.all(kind).values())


def pod_sets_of(resources: Sequence[CustomResource], whole: Operated) -> list[PodSet]:
    """Return the sets of pods of a resource and its parts.

    Parts replace the resource's own pods.
    """
    top = next((resource for resource in resources if resource.kind == whole.kind), None)
    parts = [resource for resource in resources if resource is not top] or resources
    return [pod_set(place, whole.name, top) for resource in parts for place in places_of(resource)]


def tied_nodes(
    pods: PodSet, running: Sequence[Pod], cluster: Snapshot
) -> tuple[list[str], list[Pod]]:
    """Return the node of each pod that the set should have, and the running pods on these nodes.

    An empty name stands for any node.
    """
    if not pods.replicas:
        return [], []
    place = pods.place
    nodes = sorted(cluster.all(Node).values(), key=lambda node: node.name)
    on_disks = place.rules.tied_to == "disks"
    if on_disks:  # Rook skips the nodes that are not fit for an OSD, and leaves their OSDs alone
        places = (ResourcePart(place.resource, place.rules.shared_part), *pods.inherited, place)
        pods = replace(pods, spec=placement_in(places, {}))
        nodes = [node for node in nodes if not node.spec.unschedulable]
    if place.field == STORAGE_NODES:
        nodes = [
            node for node in nodes if place.name in (node.name, node.metadata.labels.get(HOSTNAME))
        ]
    selects = DaemonNodes.of(_as_daemon_set(pods.template))
    names = dict.fromkeys(node.name for node in nodes if selects.include(NodeView(node)))
    members = [pod for pod in running if _node_of(pod) in names]
    if on_disks and members:
        return list(map(_node_of, members)), members
    if on_disks and place.field != STORAGE_NODES:  # any of the nodes may be the one with a disk
        return [] if running else [""], []
    return list(names), members


def without_pods(nodes: Sequence[str], members: Sequence[Pod]) -> list[str]:
    """Return the nodes that have none of these pods."""
    taken = set(map(_node_of, members))
    return [node for node in nodes if node not in taken]


def tied_template(pods: PodSet, template: PodTemplate, node: str) -> PodTemplate:
    """Return the template of the set's pod for one node."""
    spec = template.spec
    if pods.place.rules.tied_to == "selected nodes":
        spec = replace(spec, tolerations=all_tolerations(_as_daemon_set(template)))
    affinity = pin_to_node(node, spec.affinity) if node else spec.affinity
    return replace(template, spec=replace(spec, affinity=affinity))


def _as_daemon_set(template: PodTemplate) -> DaemonSet:
    return DaemonSet(spec=DaemonSetSpec(template=template))


def _node_of(pod: Pod) -> str:
    return target_node_of(pod) or pod.spec.node_selector.get(HOSTNAME, "")
