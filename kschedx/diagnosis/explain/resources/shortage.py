"""The resources and pod slots that are short on the nodes that a pod could otherwise use."""

from collections.abc import Iterable, Mapping
from itertools import chain, filterfalse, islice, starmap
from typing import Final, Self

from kschedx.base.record import Record, cached_property
from kschedx.diagnosis.explain.rejections.funnel import Funnel, FunnelStage, RejectionGroup
from kschedx.diagnosis.explain.resources.room import daemon_requests
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods, exceeds_node
from kschedx.replay.engine.traces import Traces

_SHORT: Final = (InsufficientResource, TooManyPods)
MAX_NEAR_NODES: Final = 20


class Shortage(Record, dict=True):
    """The resources that are short on the nodes that the pod may use. Pod slots count as "pods"."""

    nodes: tuple[str, ...]
    """Names of the nodes that lack room."""
    traces: Traces
    others: tuple[RejectionGroup, ...]
    """The groups of nodes that the pod may use, but that reject it for another reason."""
    cluster: ClusterView

    @classmethod
    def of(cls, attempt: Attempt, funnel: Funnel, cluster: ClusterView) -> Self | None:
        """Return the shortage; None if the pod fits, or if no node that it may use lacks room."""
        left = () if attempt.winners else funnel.left
        if left and all(group.is_control_plane for group in left):
            left = tuple(group for group in funnel.groups if group.stage is FunnelStage.HARDWARE)
        short = [group for group in left if isinstance(group.cause, _SHORT)]
        if not short:
            return None
        others = tuple(group for group in left if not isinstance(group.cause, _SHORT))
        shortage = cls(_nodes_of(short), attempt.grouped, others, cluster)
        if others and shortage.too_small:
            # A cordon, for example, is beside the point on a node that is too small as well.
            everywhere = cls(_nodes_of(left), attempt.grouped, (), cluster)
            return everywhere if everywhere.too_small else shortage
        return shortage

    @cached_property
    def short(self) -> Mapping[str, Mapping[str, InsufficientResource]]:
        """The nodes that lack each resource, by resource name and node name."""
        full = {
            node: _as_resource(cause)
            for group in self.traces.alike
            for cause in group.example.causes
            if isinstance(cause, TooManyPods)
            for node in group.causes
        }
        found = {**self.traces.insufficient, **({PODS: full} if full else {})}
        by_resource = {
            resource: {node: causes[node] for node in self.nodes if node in causes}
            for resource, causes in sorted(found.items())
        }
        return {resource: by_node for resource, by_node in by_resource.items() if by_node}

    def lacks(self, node: str) -> dict[str, InsufficientResource]:
        """Return the resources that a node lacks, by name; empty if it is not among `nodes`."""
        if not any(node in by_node for by_node in self.short.values()):
            return {}
        causes = (_as_resource(c) for c in self.traces.causes[node] if isinstance(c, _SHORT))
        return {cause.resource: cause for cause in causes}

    @property
    def resources(self) -> tuple[str, ...]:
        """The resources that any of the nodes lacks."""
        return tuple(self.short)

    @cached_property
    def short_everywhere(self) -> tuple[str, ...]:
        """The resources that are short on every node, the scarcest first."""
        names = [name for name, by_node in self.short.items() if len(by_node) == len(self.nodes)]
        return tuple(sorted(names, key=self._scarcity, reverse=True) if names[1:] else names)

    @cached_property
    def resource(self) -> str:
        """The scarcest resource, on which the explanation focuses."""
        if self.short_everywhere:
            return self.short_everywhere[0]
        return max(self.lacks(min(self.nodes, key=self._shares)).values(), key=_share).resource

    @cached_property
    def is_mixed(self) -> bool:
        """Whether the nodes lack different things, so that the largest free amounts mislead."""
        if not self.short_everywhere:
            return True
        if self.resource == PODS or is_extended(self.resource):
            return False  # these decide, whatever else is short
        return len(self.lacks(self._with_most_free)) > len(self.short_everywhere)

    @cached_property
    def closest(self) -> str:
        return min(self._large_enough, key=self._shares) if self.is_mixed else self._with_most_free

    @cached_property
    def near_nodes(self) -> list[str]:
        """The nodes that lack the least of the scarcest resource, and no other."""
        causes = self.short[self.resource]
        nodes = sorted(causes, key=lambda node: (causes[node].short_by(), node))
        return list(islice((node for node in nodes if len(self.lacks(node)) == 1), MAX_NEAR_NODES))

    @property
    def _large_enough(self) -> list[str]:
        nodes = list(self.short[self.resource])
        return [node for node in nodes if node not in self._smaller_than_the_pod] or nodes

    @cached_property
    def _with_most_free(self) -> str:
        causes = self.short[self.resource]
        return min(self._large_enough, key=lambda node: causes[node].short_by())

    @property
    def is_scattered(self) -> bool:
        """Whether the nodes together have all that the pod needs."""
        return not self.too_small and all(
            self.total_free(name) >= self.need(name) for name in self.short_everywhere
        )

    @cached_property
    def too_small(self) -> bool:
        """Whether every node would lack room even if it ran only its DaemonSets' pods."""
        short = self.short.values()
        return all(
            any(node in causes and self._never_fits(node, causes[node]) for causes in short)
            for node in filterfalse(self._smaller_than_the_pod.__contains__, self.nodes)
        )

    def exceeds_all(self, resource: str) -> bool:
        """Return whether no node could ever give the pod enough of this resource."""
        causes = self.short.get(resource, {})
        return len(causes) == len(self.nodes) and all(starmap(self._never_fits, causes.items()))

    def need(self, resource: str) -> int:
        """Return the amount that the pod requests of one of the `resources`."""
        return next(iter(self.short[resource].values())).requested

    def most_free(self, resource: str) -> int:
        """Return the largest free amount on a node that lacks the resource."""
        return max(0, *[cause.allocatable - cause.used for cause in self.short[resource].values()])

    def total_free(self, resource: str) -> int:
        """Return the sum of the free amounts on the nodes that lack the resource."""
        return sum([max(0, c.allocatable - c.used) for c in self.short[resource].values()])

    def sizes(self, resource: str) -> set[int]:
        """Return the allocatable amounts of the nodes that lack the resource."""
        return {cause.allocatable for cause in self.short[resource].values()}

    def allocatable(self, resource: str) -> int:
        """Return the allocatable amount of the largest node that lacks the resource."""
        return max(self.sizes(resource))

    def usable(self, node: str, resource: str) -> int:
        """Return a node's allocatable amount minus the requests of DaemonSet and static pods."""
        view = self.cluster.nodes[node]
        return max(0, view.allocatable.get(resource, 0) - daemon_requests(view, resource))

    def most_usable(self, resource: str) -> int:
        return self.usable(self.roomiest(resource), resource)

    def roomiest(self, resource: str) -> str:
        """Return the node on which one pod could get the most of the resource."""
        size = self.allocatable(resource)
        if self.need(resource) > size:  # saves adding up the DaemonSets of all nodes
            nodes = self.cluster.nodes
            return next(n for n in self.nodes if nodes[n].allocatable.get(resource, 0) >= size)
        return max(self.nodes, key=lambda node: self.usable(node, resource))

    @cached_property
    def _smaller_than_the_pod(self) -> set[str]:
        small = (
            group.causes
            for group in self.traces.alike
            for cause in group.example.causes
            if isinstance(cause, _SHORT) and exceeds_node(_as_resource(cause))
        )
        return set[str]().union(*small)

    def _shares(self, node: str) -> float:
        """Return how much a node lacks, as the sum of the missing fractions of its resources."""
        return sum(map(_share, self.lacks(node).values()))

    def _never_fits(self, node: str, cause: InsufficientResource) -> bool:
        if exceeds_node(cause):
            return True
        return cause.resource != PODS and cause.requested > self.usable(node, cause.resource)

    def _scarcity(self, resource: str) -> tuple[bool, bool, bool, float]:
        least = min(map(_share, self.short[resource].values()))
        return (
            not self.allocatable(resource),
            self.exceeds_all(resource),
            is_extended(resource),
            least,
        )


def _nodes_of(groups: Iterable[RejectionGroup]) -> tuple[str, ...]:
    return tuple(chain.from_iterable(group.nodes for group in groups))


def _as_resource(cause: InsufficientResource | TooManyPods) -> InsufficientResource:
    if isinstance(cause, TooManyPods):
        return InsufficientResource(PODS, 1, cause.pods, cause.allocatable)
    return cause


def _share(cause: InsufficientResource) -> float:
    """Return the missing amount as a fraction of the node's allocatable amount."""
    return cause.short_by() / max(1, cause.allocatable)
