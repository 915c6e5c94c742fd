"""The priorities that spread the pods of a Service or controller over nodes, zones or labels.

Upstream: pkg/scheduler/algorithm/priorities (v1.11.10), selector_spreading.go, metadata.go. It
intends ServiceSpreadingPriority to use only the selectors of Services, but also uses those of
controllers.
Differences: a Service or controller with an invalid selector is ignored; upstream then ignores all
objects of that kind. Of several Services that select the pod, the first in the snapshot counts.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.selectors import NOTHING, Selector, SelectorError, from_labels, parse
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.placement import BETA_REGION, BETA_ZONE
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.services import services_of
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

_ZONE_SHARE: Final = 2 / 3
"""The fraction of a node's score that depends on its zone."""

_Controller = ReplicationController | ReplicaSet | StatefulSet
_CONTROLLERS: Final[Sequence[type[_Controller]]] = (ReplicationController, ReplicaSet, StatefulSet)


class _Siblings(Record):
    """The pods to spread, and the groups of nodes to spread them over."""

    namespace: str
    selectors: Sequence[Selector]
    groups: Mapping[str, Hashable]
    """Each node's group, such as its zone, by name. Nodes without the label are left out."""

    def in_groups(self, counts: Mapping[str, int]) -> Mapping[Hashable, int]:
        total = Counter[Hashable]()
        for name, group in self.groups.items():
            total[group] += counts[name]
        return total


class _Spreading(PriorityFunction):
    def score(self, state: _Siblings, node: NodeView) -> int:
        """Count the node's pods that belong to the same Services or controllers as the new pod."""
        if not state.selectors:
            return 0
        return sum(
            pod.namespace == state.namespace
            and not pod.terminating
            and any(selector.matches(pod.labels) for selector in state.selectors)
            for pod in node.pods
        )


class SelectorSpread(_Spreading):
    """The priority that spreads the pods of a Service or controller over nodes and zones."""

    name: ClassVar[str] = "SelectorSpreadPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> _Siblings:
        places = {
            node.name: (node.labels.get(BETA_REGION, ""), node.labels.get(BETA_ZONE, ""))
            for node in nodes
        }
        zones = {name: place for name, place in places.items() if any(place)}
        return _Siblings(pod.namespace, tuple(_selectors(pod, cluster)), zones)

    def normalize(self, state: _Siblings, scores: Mapping[str, int]) -> Mapping[str, int]:
        in_zone = state.in_groups(scores)
        max_on_node = max(scores.values(), default=0)
        max_in_zone = max(in_zone.values(), default=0)
        rated = {}
        for name, count in scores.items():
            rating = _rating(count, max_on_node)
            if name in state.groups:
                zone_rating = _rating(in_zone[state.groups[name]], max_in_zone)
                rating = rating * (1 - _ZONE_SHARE) + _ZONE_SHARE * zone_rating
            rated[name] = int(rating)
        return rated


def _selectors(pod: PodView, cluster: ClusterView) -> Iterator[Selector]:
    """Yield the selector of each Service and controller that selects the pod.

    A controller counts even if it does not own the pod.
    """
    for service in services_of(pod, cluster.snapshot):
        yield from_labels(service.spec.selector)
    for kind in _CONTROLLERS:
        for item in cluster.snapshot.all(kind).values():
            if item.namespace == pod.namespace:
                selector = _selector_of(item)
                if not selector.empty and selector.matches(pod.labels):
                    yield selector


def _selector_of(controller: _Controller) -> Selector:
    if isinstance(controller, ReplicationController):
        return from_labels(controller.spec.selector)
    try:
        return parse(controller.spec.selector)
    except SelectorError:
        return NOTHING


def _rating(count: int, maximum: int) -> float:
    """Convert a pod count to a score, from 10 for no pods down to 0 for `maximum` pods.

    The floating point arithmetic is the same as upstream's.
    """
    return MAX_PRIORITY * ((maximum - count) / maximum) if maximum else float(MAX_PRIORITY)


class ServiceSpreading(SelectorSpread):
    """The SelectorSpread priority under its old name, ServiceSpreadingPriority."""

    name: ClassVar[str] = "ServiceSpreadingPriority"


class ServiceAntiAffinity(Record, _Spreading):
    """The serviceAntiAffinity priority, which spreads a Service's pods by a node label."""

    name: ClassVar[str] = "ServiceAntiAffinityPriority"
    label: str

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> _Siblings:
        service = next(services_of(pod, cluster.snapshot), None)
        selectors = () if service is None else (from_labels(service.spec.selector),)
        groups = {n.name: n.labels[self.label] for n in nodes if self.label in n.labels}
        return _Siblings(pod.namespace, selectors, groups)

    def normalize(self, state: _Siblings, scores: Mapping[str, int]) -> Mapping[str, int]:
        in_group = state.in_groups(scores)
        total = sum(scores.values())
        return {
            name: int(_rating(in_group[state.groups[name]], total)) if name in state.groups else 0
            for name in scores
        }
