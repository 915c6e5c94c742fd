"""Works out which resources are short on the nodes that a pod could otherwise use.

The scheduler only says "3 Insufficient cpu, 2 Insufficient memory". A `Shortage` finds which
resource matters most, which node comes closest to fitting, and whether the nodes are merely full or
too small for the pod. It starts from the "funnel", which groups the rejecting nodes by their main
cause, so nodes that a label or a taint rules out do not count.
"""

from collections.abc import Iterable, Mapping
from functools import cached_property
from itertools import chain, islice, starmap
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.diagnosis.rejections.funnel import Funnel, FunnelStage, RejectionGroup
from kschedx.diagnosis.resources.room import daemon_requests
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods, exceeds_node
from kschedx.replay.engine.traces import Traces

_LACK_OF_ROOM: Final = (InsufficientResource, TooManyPods)
_NEARLY_ENOUGH: Final = 0.75
"""A node that could give this share of a request is only a little too small for it."""
MAX_NEAR_NODES: Final = 20
"""The most nodes in `Shortage.nodes_lacking_only_scarcest`."""


class Shortage(Record, dict=True):
    """The resources that are short on the nodes that the pod may use. Pod slots count as "pods"."""

    nodes: tuple[str, ...]
    """Names of the nodes that lack room."""
    traces: Traces
    """The causes for which each evaluated node rejects the pod, also outside `nodes`."""
    other_rejection_groups: tuple[RejectionGroup, ...]
    """The groups of nodes that the pod may use, but that reject it for another reason."""
    cluster: ClusterView

    @classmethod
    def of(cls, attempt: Attempt, funnel: Funnel, cluster: ClusterView) -> Self | None:
        """Return the shortage; None if the pod fits, or if no node that it may use lacks room."""
        groups = () if attempt.best_nodes else funnel.remaining_groups
        if groups and all(group.is_control_plane for group in groups):
            # Only the control plane passes the other checks, but the pod is not meant for it. So
            # look at the nodes that have none of a requested resource instead.
            groups = tuple(group for group in funnel.groups if group.stage is FunnelStage.HARDWARE)
        short = [group for group in groups if isinstance(group.cause, _LACK_OF_ROOM)]
        if not short:
            return None
        others = tuple(group for group in groups if not isinstance(group.cause, _LACK_OF_ROOM))
        shortage = cls(_nodes_of(short), attempt.grouped_traces, others, cluster)
        if others and shortage.are_nodes_too_small:
            # A cordon, for example, is beside the point on a node that is too small as well.
            everywhere = cls(_nodes_of(groups), attempt.grouped_traces, (), cluster)
            return everywhere if everywhere.are_nodes_too_small else shortage
        return shortage

    @cached_property
    def causes_by_resource(self) -> Mapping[str, Mapping[str, InsufficientResource]]:
        """The amounts on those of `nodes` that lack each resource, by resource and node name."""
        without_slots: dict[str, InsufficientResource] = {}
        for group in self.traces.alike:
            for cause in group.first_trace.causes:
                if isinstance(cause, TooManyPods):
                    without_slots |= dict.fromkeys(group.causes_by_node, _as_resource(cause))
        on_all_nodes = dict(self.traces.insufficient_by_resource)
        if without_slots:
            on_all_nodes[PODS] = without_slots

        by_resource = {}
        for resource, causes in sorted(on_all_nodes.items()):
            if by_node := {node: causes[node] for node in self.nodes if node in causes}:
                by_resource[resource] = by_node
        return by_resource

    def lacking_on(self, node: str) -> dict[str, InsufficientResource]:
        """Return the resources that a node lacks, by name; empty if it is not among `nodes`."""
        if not any(node in by_node for by_node in self.causes_by_resource.values()):
            return {}
        causes = (
            _as_resource(c)
            for c in self.traces.causes_by_node[node]
            if isinstance(c, _LACK_OF_ROOM)
        )
        return {cause.resource: cause for cause in causes}

    @property
    def resources(self) -> tuple[str, ...]:
        """The resources that any of the nodes lacks."""
        return tuple(self.causes_by_resource)

    @cached_property
    def short_on_all_nodes(self) -> tuple[str, ...]:
        """The resources that are short on every node, the scarcest first."""
        names = [
            name
            for name, by_node in self.causes_by_resource.items()
            if len(by_node) == len(self.nodes)
        ]
        if len(names) > 1:  # the sort key looks at every node, so a single name skips it
            names.sort(key=self._scarcity, reverse=True)
        return tuple(names)

    @cached_property
    def resource(self) -> str:
        """The scarcest resource, on which the explanation focuses."""
        if self.short_on_all_nodes:
            return self.short_on_all_nodes[0]
        best_node = min(self.nodes, key=self._total_missing_fraction)
        return max(self.lacking_on(best_node).values(), key=_missing_fraction).resource

    @cached_property
    def differs_by_node(self) -> bool:
        """Whether the nodes lack different resources.

        The largest free amounts then mislead: one node may have the cpu, and another the memory.
        """
        if not self.short_on_all_nodes:
            return True
        if self.resource == PODS or is_extended_resource(self.resource):
            return False  # these decide, whatever else is short
        return len(self.lacking_on(self._node_with_most_free)) > len(self.short_on_all_nodes)

    @cached_property
    def closest_node(self) -> str:
        """The name of the node that comes closest to fitting the pod."""
        return (
            min(self._large_enough_nodes, key=self._total_missing_fraction)
            if self.differs_by_node
            else self._node_with_most_free
        )

    @cached_property
    def nodes_lacking_only_scarcest(self) -> list[str]:
        """The nodes that lack only the scarcest resource, those that lack the least first."""
        causes = self.causes_by_resource[self.resource]
        nodes = sorted(causes, key=lambda node: (causes[node].missing_amount(), node))
        return list(
            islice((node for node in nodes if len(self.lacking_on(node)) == 1), MAX_NEAR_NODES)
        )

    @property
    def _large_enough_nodes(self) -> list[str]:
        """The nodes that lack the scarcest resource, without the too small ones unless all are."""
        nodes = list(self.causes_by_resource[self.resource])
        return [node for node in nodes if node not in self._nodes_smaller_than_pod] or nodes

    @cached_property
    def _node_with_most_free(self) -> str:
        """The node that lacks the least of the scarcest resource."""
        causes = self.causes_by_resource[self.resource]
        return min(self._large_enough_nodes, key=lambda node: causes[node].missing_amount())

    @property
    def is_scattered(self) -> bool:
        """Whether the nodes together have enough free for the pod, although no single one has."""
        return not self.are_nodes_too_small and all(
            self.total_free(name) >= self.requested_amount(name) for name in self.short_on_all_nodes
        )

    @cached_property
    def are_nodes_too_small(self) -> bool:
        """Whether every node would lack room even if it ran only its DaemonSets' pods."""
        causes_by_resource = self.causes_by_resource.values()
        smaller_nodes = self._nodes_smaller_than_pod
        for node in self.nodes:
            if node in smaller_nodes:
                continue
            node_causes = (causes[node] for causes in causes_by_resource if node in causes)
            if not any(self._never_fits(node, cause) for cause in node_causes):
                return False
        return True

    def exceeds_every_node(self, resource: str) -> bool:
        """Return whether no node could ever give the pod enough of this resource."""
        causes = self.causes_by_resource.get(resource, {})
        return len(causes) == len(self.nodes) and all(starmap(self._never_fits, causes.items()))

    def barely_exceeds_all(self, resource: str) -> bool:
        """Return whether no node could give the pod enough of a resource, but one nearly could."""
        if not self.exceeds_every_node(resource):
            return False
        return self.most_usable(resource) >= _NEARLY_ENOUGH * self.requested_amount(resource)

    def requested_amount(self, resource: str) -> int:
        """Return the amount that the pod requests of one of the `resources`."""
        return next(iter(self.causes_by_resource[resource].values())).requested

    def most_free(self, resource: str) -> int:
        """Return the largest free amount on a node that lacks the resource."""
        return max(
            0,
            *[
                cause.allocatable - cause.used
                for cause in self.causes_by_resource[resource].values()
            ],
        )

    def total_free(self, resource: str) -> int:
        """Return the sum of the free amounts on the nodes that lack the resource."""
        return sum(
            [max(0, c.allocatable - c.used) for c in self.causes_by_resource[resource].values()]
        )

    def sizes(self, resource: str) -> set[int]:
        """Return the allocatable amounts of the nodes that lack the resource."""
        return {cause.allocatable for cause in self.causes_by_resource[resource].values()}

    def largest_allocatable(self, resource: str) -> int:
        """Return the allocatable amount of the largest node that lacks the resource."""
        return max(self.sizes(resource))

    def usable(self, node: str, resource: str) -> int:
        """Return a node's allocatable amount minus the requests of DaemonSet and static pods."""
        view = self.cluster.nodes[node]
        return max(0, view.allocatable.get(resource, 0) - daemon_requests(view, resource))

    def most_usable(self, resource: str) -> int:
        """Return the most of a resource that one pod could get on any of the nodes."""
        return self.usable(self.roomiest_node(resource), resource)

    def roomiest_node(self, resource: str) -> str:
        """Return the node on which one pod could get the most of the resource."""
        size = self.largest_allocatable(resource)
        if self.requested_amount(resource) > size:  # saves adding up the DaemonSets of all nodes
            nodes = self.cluster.nodes
            return next(n for n in self.nodes if nodes[n].allocatable.get(resource, 0) >= size)
        return max(self.nodes, key=lambda node: self.usable(node, resource))

    @cached_property
    def _nodes_smaller_than_pod(self) -> set[str]:
        """The nodes whose whole allocatable amount of some resource is below the pod's request."""
        nodes: set[str] = set()
        for group in self.traces.alike:
            for cause in group.first_trace.causes:
                if isinstance(cause, _LACK_OF_ROOM) and exceeds_node(_as_resource(cause)):
                    nodes.update(group.causes_by_node)  # its keys are the names of the nodes
        return nodes

    def _total_missing_fraction(self, node: str) -> float:
        """Return how much a node lacks, as the sum of the missing fractions of its resources."""
        return sum(map(_missing_fraction, self.lacking_on(node).values()))

    def _never_fits(self, node: str, cause: InsufficientResource) -> bool:
        """Return whether the node would lack the resource even with only its DaemonSets' pods."""
        if exceeds_node(cause):
            return True
        return cause.resource != PODS and cause.requested > self.usable(node, cause.resource)

    def _scarcity(self, resource: str) -> tuple[bool, bool, bool, float]:
        """Return a sort key that is higher for a resource that is harder to get."""
        no_node_has_any = not self.largest_allocatable(resource)
        least_missing = min(map(_missing_fraction, self.causes_by_resource[resource].values()))
        return (
            no_node_has_any,
            self.exceeds_every_node(resource),
            is_extended_resource(resource),
            least_missing,
        )


def _nodes_of(groups: Iterable[RejectionGroup]) -> tuple[str, ...]:
    return tuple(chain.from_iterable(group.nodes for group in groups))


def _as_resource(cause: InsufficientResource | TooManyPods) -> InsufficientResource:
    """Express a lack of pod slots as a lack of the resource "pods"."""
    if isinstance(cause, TooManyPods):
        return InsufficientResource(PODS, 1, cause.pods, cause.allocatable)
    return cause


def _missing_fraction(cause: InsufficientResource) -> float:
    """Return the missing amount as a fraction of the node's allocatable amount."""
    return cause.missing_amount() / max(1, cause.allocatable)
