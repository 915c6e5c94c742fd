"""The priorities that spread the pods of a Service or controller over nodes, zones or labels.

Upstream: pkg/scheduler/algorithm/priorities (v1.11.10), selector_spreading.go, metadata.go. It intends
ServiceSpreadingPriority to use only the selectors of Services, but also uses those of controllers.
Differences: a Service or controller with an invalid selector is ignored; upstream then ignores all
objects of that kind. Of several Services that select the pod, the first in the snapshot counts.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.api.record import Record
from kschedx.api.selectors import NOTHING, Selector, SelectorError, from_labels, parse
from kschedx.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.api.workloads.statefulset import StatefulSet
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.placement import BETA_REGION, BETA_ZONE
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.services import services_of
from kschedx.cluster.views import ClusterView
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

_ZONE_SHARE: Final = 2 / 3
"""The fraction of a node's score that depends on its zone."""

_Controller = ReplicationController | ReplicaSet | StatefulSet
_CONTROLLERS: Final[Sequence[type[_Controller]]] = (ReplicationController, ReplicaSet, StatefulSet)


class SelectorSpreadState(Record):
    """The scoring state of SelectorSpread."""

    namespace: str
    selectors: Sequence[Selector]
    zones: Mapping[str, tuple[str, str]]
    """The (region, zone) of each node, by name. Nodes with neither label are left out."""


class SelectorSpread(PriorityFunction):
    """The priority that spreads the pods of a Service or controller over nodes and zones."""

    name: ClassVar[str] = "SelectorSpreadPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> SelectorSpreadState:
        places = {
            node.name: (node.labels.get(BETA_REGION, ""), node.labels.get(BETA_ZONE, ""))
            for node in nodes
        }
        zones = {name: place for name, place in places.items() if any(place)}
        return SelectorSpreadState(pod.namespace, tuple(_selectors(pod, cluster)), zones)

    def score(self, state: SelectorSpreadState, node: NodeView) -> int:
        """Count the node's pods that belong to the same Services or controllers as the new pod."""
        if not state.selectors:
            return 0
        return sum(
            pod.namespace == state.namespace
            and not pod.terminating
            and any(selector.matches(pod.labels) for selector in state.selectors)
            for pod in node.pods
        )

    def normalize(self, state: SelectorSpreadState, scores: Mapping[str, int]) -> Mapping[str, int]:
        in_zone: dict[tuple[str, str], int] = {}
        for name, zone in state.zones.items():
            in_zone[zone] = in_zone.get(zone, 0) + scores[name]
        max_on_node, max_in_zone = max(scores.values(), default=0), max(in_zone.values(), default=0)
        rated = {}
        for name, count in scores.items():
            rating = _rating(count, max_on_node)
            if name in state.zones:
                zone_rating = _rating(in_zone[state.zones[name]], max_in_zone)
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


class Groups(Record):
    """The scoring state of ServiceAntiAffinity.

    It holds the selector of the pods to spread. It also holds each feasible node's value for the
    label to spread by, such as its zone.
    """

    namespace: str
    selector: Selector
    groups: Mapping[str, str]
    """Each node's value for the label that pods are spread by, such as its zone.

    Nodes without the label are left out.
    """


class ServiceAntiAffinity(Record, PriorityFunction):
    """The serviceAntiAffinity priority, which spreads a Service's pods by a node label."""

    name: ClassVar[str] = "ServiceAntiAffinityPriority"
    label: str

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Groups:
        service = next(services_of(pod, cluster.snapshot), None)
        selector = NOTHING if service is None else from_labels(service.spec.selector)
        groups = {n.name: n.labels[self.label] for n in nodes if self.label in n.labels}
        return Groups(pod.namespace, selector, groups)

    def score(self, state: Groups, node: NodeView) -> int:
        return sum(
            pod.namespace == state.namespace
            and not pod.terminating
            and state.selector.matches(pod.labels)
            for pod in node.pods
        )

    def normalize(self, state: Groups, scores: Mapping[str, int]) -> Mapping[str, int]:
        in_group: dict[str, int] = {}
        for name, group in state.groups.items():
            in_group[group] = in_group.get(group, 0) + scores[name]
        total = sum(scores.values())
        return {
            name: _label_rating(in_group[state.groups[name]], total) if name in state.groups else 0
            for name in scores
        }


def _label_rating(count: int, total: int) -> int:
    """Convert a pod count to a score, from 10 for no pods down to 0 for `total` pods.

    The floating point arithmetic is the same as upstream's.
    """
    return int(MAX_PRIORITY * ((total - count) / total)) if total else MAX_PRIORITY
