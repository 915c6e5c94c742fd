"""The affinity terms of the pod being scheduled, with their namespace selectors resolved.

Upstream: plugins/interpodaffinity/plugin.go (v1.35.4), mergeAffinityTermNamespacesIfNotEmpty,
GetNamespaceLabelsSnapshot.
Differences: none.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.api.core import Namespace
from kschedx.api.record import Record
from kschedx.api.release import Release
from kschedx.api.selectors import NOTHING
from kschedx.api.words import agree
from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView

CORRECT_FROM: Final = {34: 13, 35: 10, 36: 6}
"""For each minor version, the first patch release with a fix for `namespaceSelector`.

For example, `34: 13` means 1.34.13. Without the fix, the operators NotIn and DoesNotExist match
every namespace.
"""


class IncomingTerm(Record):
    """An affinity term of the pod being scheduled, with the namespaces that it applies to."""

    term: AffinityTerm
    namespaces: frozenset[str] | None
    """The namespaces that the term applies to; None for all namespaces."""
    lacks_namespaces: bool = False
    """Whether `namespaces` may be incomplete because the snapshot has no Namespaces."""

    @property
    def topology_key(self) -> str:
        return self.term.topology_key

    def matches(self, pod: PodView) -> bool:
        return (
            self.namespaces is None or pod.namespace in self.namespaces
        ) and self.term.selector.matches(pod.labels)

    def matching_pods(self, cluster: ClusterView) -> Iterator[tuple[PodView, NodeView]]:
        names = cluster.namespaces_with_pods if self.namespaces is None else sorted(self.namespaces)
        for namespace in names:
            for name, pods in cluster.select(namespace, self.term.selector).items():
                for pod in pods:
                    yield pod, cluster.nodes[name]

    def where(self) -> str:
        """Describe in words which namespaces the term applies to.

        Examples are "any namespace" and "namespaces a, b". A `namespaceSelector` is shown as a
        selector, not as the namespaces that it matches.
        """
        selector = self.term.namespace_selector
        if selector.empty:
            return "any namespace"
        parts = []
        if self.term.namespaces:
            some = agree(len(self.term.namespaces), "namespace", "namespaces")
            parts.append(f"{some} {', '.join(sorted(self.term.namespaces))}")
        if selector is not NOTHING:
            parts.append(f"namespaces with {selector}")
        return " or ".join(parts) or "no namespace"


def incoming_terms(
    terms: Iterable[AffinityTerm], cluster: ClusterView, release: Release
) -> tuple[IncomingTerm, ...]:
    """Resolve the namespaces in the pod's terms, so that they can be matched against pods."""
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
