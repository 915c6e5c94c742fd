"""The nodes that run a DaemonSet's pod, and the pods that a new node starts with.

Upstream: pkg/controller/daemon/daemon_controller.go NodeShouldRunDaemonPod,
util/daemonset_util.go AddOrUpdateDaemonPodTolerations (v1.35.4).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.cluster_autoscaler import DAEMON_POD
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, TAINT_PREFIX, Node
from kschedx.model.api.pod import Affinity, NodeAffinity, Pod, PodStatus, Toleration
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import (
    NodeSelector,
    NodeSelectorRequirement,
    NodeSelectorTerm,
    show_node_term,
)
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.admission.admit import Admission

_EXECUTE: Final = ("not-ready", "unreachable")
_SCHEDULE: Final = ("disk-pressure", "memory-pressure", "pid-pressure", "unschedulable")


def added_tolerations(*, host_network: bool) -> tuple[Toleration, ...]:
    """Return the tolerations that the DaemonSet controller adds to every pod.

    Upstream: AddOrUpdateDaemonPodTolerations.
    """
    added = [Toleration(TAINT_PREFIX + name, "Exists", "", NO_EXECUTE) for name in _EXECUTE]
    added += [Toleration(TAINT_PREFIX + name, "Exists", "", NO_SCHEDULE) for name in _SCHEDULE]
    if host_network:
        added.append(Toleration(TAINT_PREFIX + "network-unavailable", "Exists", "", NO_SCHEDULE))
    return tuple(added)


def all_tolerations(item: Workload) -> tuple[Toleration, ...]:
    """Return the tolerations of the DaemonSet's template plus those that its controller adds."""
    spec = item.template.spec
    return (*spec.tolerations, *added_tolerations(host_network=spec.host_network))


class DaemonNodes(Record):
    """A test for which nodes should run a DaemonSet's pod.

    It checks the node name, node selector, node affinity and taints. It does not check resources,
    ports or volumes.
    """

    name: str
    required: RequiredNodeAffinity
    tolerations: tuple[Toleration, ...]

    @classmethod
    def of(cls, item: Workload) -> Self:
        spec = item.template.spec
        return cls(spec.node_name, RequiredNodeAffinity.of(Pod(spec=spec)), all_tolerations(item))

    def include(self, node: NodeView) -> bool:
        """Return whether the node should run the pod. Upstream: NodeShouldRunDaemonPod."""
        if self.name not in ("", node.name):
            return False
        taints = node.node.spec.taints
        return self.required.matches(node) and not untolerated_taints(taints, self.tolerations)

    def names_in(self, cluster: ClusterView) -> AbstractSet[str]:
        return cluster.grouped(_is_included, self).get(True, frozenset())


def _is_included(wanted: DaemonNodes, node: NodeView) -> tuple[bool]:
    return (wanted.include(node),)


def why_excluded(item: Workload, node: NodeView) -> tuple[str, str] | None:
    """Return why a DaemonSet wants no pod on a node, and the remedy without a full stop; else None.

    The reason continues a sentence about the DaemonSet: "does not tolerate the taint x of n1".
    """
    if DaemonNodes.of(item).include(node):
        return None
    name = object_name(item)
    for key, value in item.template.spec.node_selector.items():
        if (has := node.labels.get(key)) != value:
            remedy = f"Label {node.name} with {key}={value}, or correct the nodeSelector of {name}"
            if likely_intended_name(value, [has or ""]):
                remedy = f"Change {value} to {has} in the nodeSelector of {name}"
            found = "no such label" if has is None else f"the value {has}"
            return f"selects {key}={value}, and {node.name} has {found}", remedy
    if not RequiredNodeAffinity.of(Pod(spec=item.template.spec)).matches(node):
        remedy = f"Label {node.name}, or correct the node affinity of {name}"
        reason = f"has a node affinity that excludes {node.name}"
        required = item.template.spec.required_nodes
        if required and len(required.node_selector_terms) == 1:
            reason += f" ({show_node_term(required.node_selector_terms[0])})"
        return reason, remedy
    for taint in untolerated_taints(node.node.spec.taints, all_tolerations(item)):
        remedy = f"Let {name} tolerate the taint {taint.key}, or remove that taint"
        return f"does not tolerate the taint {taint} of {node.name}", remedy
    return "names another node in its template", f"Remove nodeName from the template of {name}"


def nearest_node(item: Workload, cluster: ClusterView) -> tuple[str, str] | None:
    """Return the node that a DaemonSet misses most narrowly; None if it wants a pod on any node.

    With it comes the first key of the nodeSelector that it does not match, or "".
    """
    nodes = cluster.nodes.values()
    wanted = item.template.spec.node_selector.items()
    if not nodes or any(map(DaemonNodes.of(item).include, nodes)):
        return None

    def mismatches(node: NodeView) -> list[str]:
        return [key for key, value in wanted if node.labels.get(key) != value]

    def distance(node: NodeView) -> tuple[int, int, int]:
        keys = mismatches(node)
        return len(keys), sum(key not in node.labels for key in keys), len(node.node.spec.taints)

    nearest = min(nodes, key=distance)
    return nearest.name, "".join(mismatches(nearest)[:1])


def misspelled_selector(item: Object, cluster: ClusterView) -> str:
    """Return a clause on the misspelled value that keeps a DaemonSet off all nodes; else ""."""
    if not (isinstance(item, Workload) and item.one_per_node):
        return ""
    if (found := nearest_node(item, cluster)) is None:
        return ""
    node = cluster.nodes[found[0]]
    key = found[1]
    has = node.labels.get(key)
    is_meant = has and likely_intended_name(item.template.spec.node_selector[key], [has])
    why = why_excluded(item, node) if is_meant else None
    return f"it {why[0]}" if why else ""


def pin_to_node(node: str, affinity: Affinity | None) -> Affinity:
    """Return the affinity with a match on the node's name as its required node affinity."""
    match = NodeSelectorRequirement("metadata.name", "In", (node,))
    required = NodeSelector((NodeSelectorTerm(match_fields=(match,)),))
    affinity = affinity or Affinity()
    node_affinity = affinity.node_affinity or NodeAffinity()
    return replace(affinity, node_affinity=replace(node_affinity, required=required))


def target_node_of(pod: Pod) -> str:
    """Return the node that a pod runs on or is pinned to. Upstream: GetTargetNodeName."""
    if pod.spec.node_name:
        return pod.spec.node_name
    required = pod.spec.required_nodes
    for term in required.node_selector_terms if required else ():
        for match in term.match_fields:
            if match.key == "metadata.name" and match.operator == "In" and match.values:
                return match.values[0]
    return ""


def first_pods(node: Node, like: NodeView, cluster: ClusterView) -> Iterator[Pod]:
    """Yield the pods that a new node starts with: its DaemonSet pods and static pods.

    The static pods are copied from the existing node `like`. DaemonSet pods and static pods reach a
    node before any others, because they do not wait for it to be ready.
    """
    view = NodeView(node)
    sets = cluster.snapshot.all(DaemonSet)
    admission = Admission(cluster.snapshot, Release())
    for key, item in sets.items():
        if DaemonNodes.of(item).include(view):
            running = next((pod for pod in like.pods if _set_of(pod.pod) == key), None)
            # Without its owner, a simulated DaemonSet would create the pod a second time.
            by_set = OwnerReference(
                kind=item.kind, name=item.name, uid=item.metadata.uid, controller=True
            )
            metadata = ObjectMeta(
                name=f"{item.name}-{node.name}",
                namespace=item.namespace,
                labels={
                    **(running.labels if running else {}),
                    **item.template.metadata.labels,
                },
                annotations=item.template.metadata.annotations,
                owner_references=(by_set,),
            )
            priority = running.pod.spec.priority if running is not None else None
            spec = replace(item.template.spec, node_name=node.name, priority=priority)
            pod = admit_pod(Pod(metadata=metadata, spec=spec), admission, "")
            if RequiredNodeAffinity.of(pod).matches(view):  # a webhook may narrow it
                yield replace(pod, status=PodStatus())
    for other in like.pods:
        owner = other.pod.metadata.controller
        if owner is not None and (key := _set_of(other.pod)) and key not in sets:
            copy = replace(other.pod.as_replacement().metadata, name=f"{owner.name}-{node.name}")
            yield replace(other.pod.as_replacement().with_spec(node_name=node.name), metadata=copy)
    for pod in static_pods(node, like):
        yield pod.with_spec(node_name=node.name)


def static_pods(node: Node, like: NodeView) -> Iterator[Pod]:
    """Yield copies of the static pods of the existing node `like`, for the new `node`.

    The name of each copy ends with the new node's name. Its `spec.nodeName` is not set.
    Pods whose annotation says that every node runs one count too.
    """
    for view in like.pods:
        owner = view.pod.metadata.controller
        if owner is not None and owner.kind == "Node":
            pod = view.pod.as_replacement()
            of_node = replace(owner, name=node.name, uid=node.metadata.uid)
            name = f"{pod.name.removesuffix(f'-{like.name}')}-{node.name}"
            metadata = replace(pod.metadata, name=name, owner_references=(of_node,))
            yield replace(pod, metadata=metadata)
        elif view.pod.metadata.annotations.get(DAEMON_POD) == "true" and not _set_of(view.pod):
            pod = view.pod.as_replacement()
            name = f"{pod.name}-{node.name}"
            yield replace(pod, metadata=replace(pod.metadata, name=name, owner_references=()))


def _set_of(pod: Pod) -> str:
    """Return the key of the pod's DaemonSet; empty if it has none."""
    owner = pod.metadata.controller
    return f"{pod.namespace}/{owner.name}" if owner and workload_kind(owner).one_per_node else ""
