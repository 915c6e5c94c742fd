"""CheckServiceAffinity: the pods of a Service run on nodes that share certain labels.

This is an optional predicate (a node filter) of kube-scheduler 1.11. For example, if the
scheduler's Policy names the label "rack", and a Service's first pod runs in rack 7, its later pods
must run in rack 7 too. A value in the pod's own nodeSelector takes precedence.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), checkServiceAffinity.
Differences: if the Service's pods run on nodes with different labels, the first pod in the snapshot
decides; upstream takes any of them.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from kschedx.base.record import Record
from kschedx.model.api.selectors import from_labels
from kschedx.model.cluster.services import services_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.legacy import ServiceElsewhere
from kschedx.replay.engine.plugin import FilterPlugin, Prepared


class ServicePods(Record):
    """The inputs from which CheckServiceAffinity derives the labels that a node must have."""

    from_node_selector: Mapping[str, str]
    """The entries of the pod's nodeSelector, limited to the label keys named in the Policy."""
    partners: Sequence[tuple[PodView, NodeView]]
    """The pods in the pending pod's namespace that have all of its labels, each with its node.

    Empty if no Service selects the pending pod. Also empty if the pod's nodeSelector already sets
    all node labels that the Policy names.
    """


class ServiceAffinity(Record, FilterPlugin):
    """The predicate that keeps a Service's pods on nodes with equal labels.

    It runs only if a policy enables it.
    """

    name: ClassVar[str] = "CheckServiceAffinity"
    labels: tuple[str, ...] = ()
    """The keys of the node labels that must be equal, as the Policy names them."""

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        node_selector = pod.pod.spec.node_selector
        selected = {label: node_selector[label] for label in self.labels if label in node_selector}
        partners: list[tuple[PodView, NodeView]] = []
        if len(selected) < len(self.labels) and any(services_of(pod, cluster.snapshot)):
            # Upstream finds the other pods by this pod's labels, and not by the Service's selector.
            pod_selector = from_labels(pod.labels)
            for node_name, pods in cluster.pods_in_namespace(pod.namespace).items():
                for other in pods:
                    if pod_selector.matches(other.labels):
                        partners.append((other, cluster.nodes[node_name]))
        return Prepared(ServicePods(selected, partners))

    def filter(self, state: ServicePods, node: NodeView) -> Iterator[Cause]:
        """Yield a cause if the node's labels differ from those that the Service's pods share."""
        required = dict(state.from_node_selector)
        partner_key = ""
        for partner, host in state.partners:
            # While preemption is tried, `node` lacks the victims. They no longer count as partners.
            was_removed = host.name == node.name and all(
                pod.key != partner.key for pod in node.pods
            )
            if not was_removed:
                host_labels = {key: host.labels[key] for key in self.labels if key in host.labels}
                required = host_labels | required
                partner_key = partner.key
                break
        if any(node.labels.get(key) != value for key, value in required.items()):
            yield ServiceElsewhere(tuple(sorted(required.items())), partner_key)
