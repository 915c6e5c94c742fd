"""The nodes that run a DaemonSet's pod, and the pods that a new node starts with.

The first half answers "why does this DaemonSet have no pod on that node?". The second half serves
simulations that add a node: DaemonSet pods and static pods take some of its room before any Pending
pod can.

Upstream: pkg/controller/daemon/daemon_controller.go NodeShouldRunDaemonPod,
util/daemonset_util.go AddOrUpdateDaemonPodTolerations (v1.35.4).
Differences: none.
"""

from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.model.api.cluster_autoscaler import DAEMON_POD_ANNOTATION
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
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.admission.admit import Admission

_TOLERATED_NO_EXECUTE: Final = ("not-ready", "unreachable")
_TOLERATED_NO_SCHEDULE: Final = (
    "disk-pressure",
    "memory-pressure",
    "pid-pressure",
    "unschedulable",
)


def added_tolerations(*, host_network: bool) -> tuple[Toleration, ...]:
    """Return the tolerations that the DaemonSet controller adds to every pod.

    Upstream: AddOrUpdateDaemonPodTolerations.
    """
    added = [
        Toleration(TAINT_PREFIX + name, "Exists", "", NO_EXECUTE) for name in _TOLERATED_NO_EXECUTE
    ]
    added += [
        Toleration(TAINT_PREFIX + name, "Exists", "", NO_SCHEDULE)
        for name in _TOLERATED_NO_SCHEDULE
    ]
    if host_network:  # Such a pod does not need the pod network.
        added.append(Toleration(TAINT_PREFIX + "network-unavailable", "Exists", "", NO_SCHEDULE))
    return tuple(added)


def all_tolerations(daemon_set: Workload) -> tuple[Toleration, ...]:
    """Return the tolerations of the DaemonSet's template plus those that its controller adds."""
    spec = daemon_set.template.spec
    return (*spec.tolerations, *added_tolerations(host_network=spec.host_network))


class DaemonNodeFilter(Record):
    """A test for which nodes should run a DaemonSet's pod.

    It checks the node name, node selector, node affinity and taints. It does not check resources,
    ports or volumes.
    """

    name: str
    """The `nodeName` in the DaemonSet's template; usually empty."""
    required: RequiredNodeAffinity
    tolerations: tuple[Toleration, ...]

    @classmethod
    def of(cls, daemon_set: Workload) -> Self:
        spec = daemon_set.template.spec
        required = RequiredNodeAffinity.of(Pod(spec=spec))
        return cls(spec.node_name, required, all_tolerations(daemon_set))

    def includes(self, node: NodeView) -> bool:
        """Return whether the node should run the pod. Upstream: NodeShouldRunDaemonPod."""
        if self.name not in ("", node.name):
            return False
        taints = node.node.spec.taints
        return self.required.matches(node) and not untolerated_taints(taints, self.tolerations)

    def node_names_in(self, cluster: ClusterView) -> AbstractSet[str]:
        """Return the names of the cluster's nodes that should run the pod."""
        return cluster.group_nodes(_is_included, self).get(True, frozenset())


def _is_included(daemon_nodes: DaemonNodeFilter, node: NodeView) -> tuple[bool]:
    """Return a node's groups for `ClusterView.group_nodes`: the single group True or False."""
    return (daemon_nodes.includes(node),)


def nodes_of_daemon_set(daemon_set: Workload, cluster: ClusterView) -> AbstractSet[str]:
    """Return the names of the nodes that should run a pod of the DaemonSet.

    If the nodes were not read, those are the nodes of its pods, whatever it selects, and others
    for the pods that it lacks by its status. A new DaemonSet is taken to get one pod.
    """
    snapshot = cluster.snapshot
    if not snapshot.has_unread_nodes:
        return DaemonNodeFilter.of(daemon_set).node_names_in(cluster)
    pods = (snapshot.before_changes or snapshot).in_namespace(Pod, daemon_set.namespace).values()
    key = f"{daemon_set.namespace}/{daemon_set.name}"
    names = {target_node_of(pod) for pod in pods if _daemon_set_key(pod) == key}
    names &= cluster.nodes.keys()
    lacking = max(daemon_set.desired_pods, 1) - len(names)
    return names.union(sorted(cluster.nodes.keys() - names)[: max(lacking, 0)])


def why_excluded(daemon_set: Workload, node: NodeView) -> tuple[str, str] | None:
    """Return (reason, remedy) if a DaemonSet should run no pod on the node, and otherwise None.

    The reason continues a sentence about the DaemonSet: "does not tolerate the taint x of n1". The
    remedy is a sentence without its full stop.
    """
    if DaemonNodeFilter.of(daemon_set).includes(node):
        return None
    name = object_name(daemon_set)
    spec = daemon_set.template.spec

    for key, value in spec.node_selector.items():
        node_value = node.labels.get(key)
        if node_value == value:
            continue
        if likely_intended_name(value, [node_value or ""]):
            remedy = f"Change {value} to {node_value} in the nodeSelector of {name}"
        else:
            remedy = f"Label {node.name} with {key}={value}, or correct the nodeSelector of {name}"
        actual = "no such label" if node_value is None else f"the value {node_value}"
        return f"selects {key}={value}, and {node.name} has {actual}", remedy

    if not RequiredNodeAffinity.of(Pod(spec=spec)).matches(node):
        remedy = f"Label {node.name}, or correct the node affinity of {name}"
        reason = f"has a node affinity that excludes {node.name}"
        required = spec.required_node_affinity
        if required and len(required.node_selector_terms) == 1:
            reason += f" ({show_node_term(required.node_selector_terms[0])})"
        return reason, remedy

    if taints := untolerated_taints(node.node.spec.taints, all_tolerations(daemon_set)):
        taint = taints[0]
        remedy = f"Let {name} tolerate the taint {taint.key}, or remove that taint"
        return f"does not tolerate the taint {taint} of {node.name}", remedy

    return "names another node in its template", f"Remove nodeName from the template of {name}"


def nearest_node(daemon_set: Workload, cluster: ClusterView) -> tuple[str, str] | None:
    """For a DaemonSet that selects no node at all, find the node that comes closest.

    Return (the node's name, the first key of the nodeSelector that the node fails, or ""). Return
    None if the DaemonSet does select some node, or if the cluster has no nodes.
    """
    nodes = cluster.nodes.values()
    node_selector = daemon_set.template.spec.node_selector
    if cluster.snapshot.has_unread_nodes:
        return None
    if not nodes or any(map(DaemonNodeFilter.of(daemon_set).includes, nodes)):
        return None

    def mismatched_keys(node: NodeView) -> list[str]:
        return [key for key, value in node_selector.items() if node.labels.get(key) != value]

    def distance(node: NodeView) -> tuple[int, int, int]:
        # A label with another value is closer than a missing label.
        keys = mismatched_keys(node)
        missing_labels = sum(key not in node.labels for key in keys)
        return len(keys), missing_labels, len(node.node.spec.taints)

    nearest = min(nodes, key=distance)
    failed_keys = mismatched_keys(nearest)
    return nearest.name, failed_keys[0] if failed_keys else ""


def describe_misspelled_selector(item: Object, cluster: ClusterView) -> str:
    """Describe a typo in a nodeSelector that keeps a DaemonSet off all nodes.

    An example is "it selects disk=sdd, and n1 has the value ssd". Return "" if there is no such
    typo, or if `item` is not a DaemonSet.
    """
    if not (isinstance(item, Workload) and item.one_per_node):
        return ""
    nearest = nearest_node(item, cluster)
    if nearest is None:
        return ""
    node_name, key = nearest
    node = cluster.nodes[node_name]
    node_value = node.labels.get(key)
    if not node_value:  # the node lacks the label, or something else excludes it and `key` is ""
        return ""
    if not likely_intended_name(item.template.spec.node_selector[key], [node_value]):
        return ""
    exclusion = why_excluded(item, node)
    if exclusion is None:
        return ""
    reason, _ = exclusion
    return f"it {reason}"


def pin_to_node(node: str, affinity: Affinity | None) -> Affinity:
    """Return the affinity with its required node affinity replaced by a match on the node's name.

    This is how the DaemonSet controller ties each of its pods to one node.
    """
    match = NodeSelectorRequirement("metadata.name", "In", (node,))
    required = NodeSelector((NodeSelectorTerm(match_fields=(match,)),))
    affinity = affinity or Affinity()
    node_affinity = affinity.node_affinity or NodeAffinity()
    return replace(affinity, node_affinity=replace(node_affinity, required=required))


def target_node_of(pod: Pod) -> str:
    """Return the node that a pod runs on or is pinned to, or "". Upstream: GetTargetNodeName."""
    if pod.spec.node_name:
        return pod.spec.node_name
    required = pod.spec.required_node_affinity
    if required is None:
        return ""
    for term in required.node_selector_terms:
        for match in term.match_fields:
            if match.key == "metadata.name" and match.operator == "In" and match.values:
                return match.values[0]
    return ""


def initial_pods_of_node(node: Node, like: NodeView, cluster: ClusterView) -> Iterator[Pod]:
    """Yield the pods that a new node starts with: its DaemonSet pods and static pods.

    The static pods are copied from the existing node `like`. DaemonSet pods and static pods reach a
    node before any others, because they do not wait for it to be ready.
    """
    node_view = NodeView(node)
    daemon_sets = cluster.snapshot.all(DaemonSet)
    admission = Admission(cluster.snapshot, Release())
    for key, daemon_set in daemon_sets.items():
        if not DaemonNodeFilter.of(daemon_set).includes(node_view):
            continue
        sibling = next(
            (other.pod for other in like.pods if _daemon_set_key(other.pod) == key), None
        )
        pod = admit_pod(_new_daemon_pod(daemon_set, node, sibling), admission, uid="")
        # An admission webhook may have narrowed the pod's node affinity.
        if RequiredNodeAffinity.of(pod).matches(node_view):
            yield replace(pod, status=PodStatus())

    # If the snapshot lacks a DaemonSet, its pod on the existing node stands in for its template.
    for other in like.pods:
        owner = other.pod.metadata.controller
        if owner is not None and (key := _daemon_set_key(other.pod)) and key not in daemon_sets:
            pod = other.pod.as_replacement()
            metadata = replace(pod.metadata, name=f"{owner.name}-{node.name}")
            yield replace(pod.with_spec(node_name=node.name), metadata=metadata)

    for pod in static_pods(node, like):
        yield pod.with_spec(node_name=node.name)


def _new_daemon_pod(daemon_set: DaemonSet, node: Node, sibling: Pod | None) -> Pod:
    """Build a DaemonSet's pod for a new node.

    `sibling` is a pod of the same DaemonSet on another node, if there is one. It supplies what the
    template lacks: the numeric priority, and the labels that were added at its creation.
    """
    # Without its owner, a simulated DaemonSet would create the pod a second time.
    owner = OwnerReference(
        kind=daemon_set.kind, name=daemon_set.name, uid=daemon_set.metadata.uid, controller=True
    )
    template = daemon_set.template
    sibling_labels = sibling.metadata.labels if sibling is not None else {}
    metadata = ObjectMeta(
        name=f"{daemon_set.name}-{node.name}",
        namespace=daemon_set.namespace,
        labels={**sibling_labels, **template.metadata.labels},
        annotations=template.metadata.annotations,
        owner_references=(owner,),
        facts=template.metadata.facts,
    )
    priority = sibling.spec.priority if sibling is not None else None
    spec = replace(template.spec, node_name=node.name, priority=priority)
    return Pod(metadata=metadata, spec=spec)


def static_pods(node: Node, like: NodeView) -> Iterator[Pod]:
    """Yield copies of the static pods of the existing node `like`, for the new `node`.

    The name of each copy ends with the new node's name. Its `spec.nodeName` is not set. Pods with
    Cluster Autoscaler's annotation `daemonset-pod` are copied too: they run on every node, although
    no DaemonSet owns them.
    """
    for view in like.pods:
        owner = view.pod.metadata.controller
        is_annotated = view.pod.metadata.annotations.get(DAEMON_POD_ANNOTATION) == "true"
        # The API server shows a static pod as a mirror pod, which its Node owns.
        if owner is not None and owner.kind == "Node":
            pod = view.pod.as_replacement()
            new_owner = replace(owner, name=node.name, uid=node.metadata.uid)
            name = f"{pod.name.removesuffix(f'-{like.name}')}-{node.name}"
            metadata = replace(pod.metadata, name=name, owner_references=(new_owner,))
            yield replace(pod, metadata=metadata)
        elif is_annotated and not _daemon_set_key(view.pod):
            pod = view.pod.as_replacement()
            name = f"{pod.name}-{node.name}"
            yield replace(pod, metadata=replace(pod.metadata, name=name, owner_references=()))


def _daemon_set_key(pod: Pod) -> str:
    """Return the key of the pod's DaemonSet; empty if it has none."""
    owner = pod.metadata.controller
    return f"{pod.namespace}/{owner.name}" if owner and workload_kind(owner).one_per_node else ""
