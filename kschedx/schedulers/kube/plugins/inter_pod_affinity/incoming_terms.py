"""The affinity terms of the pod to be scheduled, with their namespaces looked up.

Upstream: plugins/interpodaffinity/plugin.go (v1.35.4), mergeAffinityTermNamespacesIfNotEmpty,
GetNamespaceLabelsSnapshot.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.api.record import Record
from kschedx.api.release import Release
from kschedx.api.selectors import NOTHING
from kschedx.api.workloads import Namespace
from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.views import ClusterView, NodeView, PodView

CORRECT_FROM: Final = {34: 13, 35: 10, 36: 6}
"""Minor version -> its first patch release that reads NotIn and DoesNotExist correctly."""


class IncomingTerm(Record):
    """One term and the namespaces that its namespaceSelector selects."""

    term: AffinityTerm
    namespaces: frozenset[str] | None
    """None for all."""
    lacks_namespaces: bool = False
    """The snapshot has no Namespaces: the selector may select more of them."""

    @property
    def topology_key(self) -> str:
        return self.term.topology_key

    def matches(self, pod: PodView) -> bool:
        return (
            self.namespaces is None or pod.namespace in self.namespaces
        ) and self.term.selector.matches(pod.labels)

    def matching_pods(self, cluster: ClusterView) -> Iterator[tuple[PodView, NodeView]]:
        """All pods that match, with their nodes, in a fixed order."""
        names = cluster.namespaces_with_pods if self.namespaces is None else sorted(self.namespaces)
        for namespace in names:
            for name, pods in cluster.pods_in_namespace(namespace).items():
                node = cluster.nodes[name]
                for pod in node.selected(pods, self.term.selector):
                    yield pod, node

    def where(self) -> str:
        """The namespaces as the pod's author wrote them."""
        selector = self.term.namespace_selector
        if selector.empty:
            return "any namespace"
        parts = []
        if self.term.namespaces:
            some = "namespace" if len(self.term.namespaces) == 1 else "namespaces"
            parts.append(f"{some} {', '.join(sorted(self.term.namespaces))}")
        if selector is not NOTHING:
            parts.append(f"namespaces with {selector}")
        return " or ".join(parts) or "no namespace"


def incoming_terms(
    terms: Iterable[AffinityTerm], cluster: ClusterView, release: Release
) -> tuple[IncomingTerm, ...]:
    """Terms of the pod to be scheduled, ready to be matched against other pods."""
    return tuple(_incoming(term, cluster, release) for term in terms)


def _incoming(term: AffinityTerm, cluster: ClusterView, release: Release) -> IncomingTerm:
    selector = term.namespace_selector
    if selector is NOTHING:
        return IncomingTerm(term, term.namespaces)
    # Faulty releases also ask the selector about a namespace without labels, wherever the pod is:
    # NotIn and DoesNotExist match that, so they match every namespace.
    correct = release.since(release.minor, CORRECT_FROM.get(release.minor, 0))
    if selector.empty or (not correct and selector.matches({})):
        return IncomingTerm(term, None)
    namespaces = cluster.snapshot.all(Namespace).values()
    names = {each.name for each in namespaces if selector.matches(each.metadata.labels)}
    lacks = not cluster.snapshot.read(Namespace)
    return IncomingTerm(term, term.namespaces | names, lacks)
