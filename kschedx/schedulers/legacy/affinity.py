"""Matching of inter-pod affinity terms in 1.11, which has no namespaceSelector."""

from kschedx.cluster.affinity import AffinityTerm
from kschedx.cluster.pod_view import PodView


def namespaces_of(term: AffinityTerm, owner_namespace: str) -> frozenset[str]:
    """Return the namespaces that an affinity term lists, or `owner_namespace` if it has none."""
    return term.namespaces or frozenset((owner_namespace,))


def selects(term: AffinityTerm, owner_namespace: str, pod: PodView) -> bool:
    """Return whether an affinity term of a pod in `owner_namespace` selects `pod`."""
    return pod.namespace in namespaces_of(term, owner_namespace) and term.selector.matches(
        pod.labels
    )
