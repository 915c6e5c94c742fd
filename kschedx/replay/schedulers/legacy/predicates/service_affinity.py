"""CheckServiceAffinity: the pods of a Service run on nodes that share certain labels.

Upstream: pkg/scheduler/algorithm/predicates/predicates.go (v1.11.10), checkServiceAffinity.
Differences: if the Service's pods run on nodes with different labels, the first pod in the snapshot
decides; upstream takes any of them.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar

from kschedx.base.record import Record
from kschedx.model.api.selectors import from_labels
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.services import services_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.legacy import ServiceElsewhere
from kschedx.replay.engine.plugin import FilterPlugin, Prepared


class ServicePods(Record):
    """The inputs from which CheckServiceAffinity derives the labels that a node must have."""

    selected: Mapping[str, str]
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

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        selector = pod.pod.spec.node_selector
        selected = {label: selector[label] for label in self.labels if label in selector}
        partners = []
        if len(selected) < len(self.labels) and any(services_of(pod, cluster.snapshot)):
            alike = from_labels(pod.labels)
            partners = [
                (other, cluster.nodes[name])
                for name, pods in cluster.pods_in_namespace(pod.namespace).items()
                for other in pods
                if alike.matches(other.labels)
            ]
        return Prepared(ServicePods(selected, partners))

    def filter(self, state: ServicePods, node: NodeView) -> Iterator[Cause]:
        wanted, partner = dict(state.selected), ""
        for other, host in state.partners:
            if host.name != node.name or any(pod.key == other.key for pod in node.pods):
                found = {key: host.labels[key] for key in self.labels if key in host.labels}
                wanted, partner = found | wanted, other.key
                break
        if any(node.labels.get(key) != value for key, value in wanted.items()):
            yield ServiceElsewhere(tuple(sorted(wanted.items())), partner)
