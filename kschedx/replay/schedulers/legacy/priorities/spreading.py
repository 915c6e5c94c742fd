"""How kube-scheduler 1.11 spreads the pods of a Service or controller over nodes and zones.

Each class is a "priority", which scores the nodes that a pod fits. `score` counts the pod's
siblings on a node: the pods that the same Service or controller selects. `normalize` turns these
counts into scores from 0 to 10, where fewer siblings give a higher score.

Upstream: pkg/scheduler/algorithm/priorities (v1.11.10), selector_spreading.go, metadata.go. There,
ServiceSpreadingPriority is meant to use only the selectors of Services, but also uses those of
controllers.
Differences: a Service or controller with an invalid selector is ignored; upstream then ignores all
objects of that kind. Of several Services that select the pod, the first in the snapshot counts.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.selectors import (
    NOTHING,
    Selector,
    SelectorError,
    from_labels,
    parse_label_selector,
)
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.scheduling.placement import BETA_REGION, BETA_ZONE
from kschedx.model.cluster.services import services_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

_ZONE_SHARE: Final = 2 / 3
"""The fraction of a node's score that depends on its zone."""

_Controller = ReplicationController | ReplicaSet | StatefulSet
_CONTROLLERS: Final[Sequence[type[_Controller]]] = (ReplicationController, ReplicaSet, StatefulSet)


class _Siblings(Record):
    """The pods to spread, and the groups of nodes to spread them over."""

    namespace: str
    selectors: Sequence[Selector]
    """The selectors of the Services and controllers that select the new pod."""
    groups: Mapping[str, Hashable]
    """Each node's group, such as its zone, by node name. Nodes in no group are left out."""

    def sum_by_group(self, counts: Mapping[str, int]) -> Mapping[Hashable, int]:
        """Add up the pod counts, which are given by node name, for each group of nodes."""
        totals = Counter[Hashable]()
        for name, group in self.groups.items():
            totals[group] += counts[name]
        return totals


class _Spreading(PriorityFunction):
    """The base class of the priorities that count the new pod's siblings on each node."""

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
        # Upstream identifies a zone by its region and its name together.
        locations = {
            node.name: (node.labels.get(BETA_REGION, ""), node.labels.get(BETA_ZONE, ""))
            for node in nodes
        }
        zones = {name: location for name, location in locations.items() if any(location)}
        return _Siblings(pod.namespace, tuple(_matching_selectors(pod, cluster)), zones)

    def normalize(self, state: _Siblings, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Turn the sibling counts in `scores` into scores that weigh both node and zone."""
        count_by_zone = state.sum_by_group(scores)
        max_on_node = max(scores.values(), default=0)
        max_in_zone = max(count_by_zone.values(), default=0)
        ratings = {}
        for name, count in scores.items():
            rating = _rating(count, max_on_node)
            if name in state.groups:
                zone_rating = _rating(count_by_zone[state.groups[name]], max_in_zone)
                rating = rating * (1 - _ZONE_SHARE) + _ZONE_SHARE * zone_rating
            ratings[name] = int(rating)
        return ratings


def _matching_selectors(pod: PodView, cluster: ClusterView) -> Iterator[Selector]:
    """Yield the selector of each Service and controller that selects the pod.

    A controller counts even if it does not own the pod.
    """
    for service in services_of(pod, cluster.snapshot):
        yield from_labels(service.spec.selector)
    for kind in _CONTROLLERS:
        for controller in cluster.snapshot.all(kind).values():
            if controller.namespace == pod.namespace:
                selector = _selector_of(controller)
                if not selector.empty and selector.matches(pod.labels):
                    yield selector


def _selector_of(controller: _Controller) -> Selector:
    if isinstance(controller, ReplicationController):
        return from_labels(controller.spec.selector)
    try:
        return parse_label_selector(controller.spec.selector)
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
        """Score each node by the share of all siblings that run outside its group.

        `scores` holds the number of siblings on each node. A node without the label scores 0.
        """
        count_by_group = state.sum_by_group(scores)
        total = sum(scores.values())
        ratings = dict.fromkeys(scores, 0)
        for name in scores:
            if name in state.groups:
                ratings[name] = int(_rating(count_by_group[state.groups[name]], total))
        return ratings
