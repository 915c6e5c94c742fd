"""Scoring by pod affinity and anti-affinity, which sums term weights per topology domain.

Upstream: plugins/interpodaffinity/scoring.go (v1.35.4), processExistingPod, PreScore.
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from kschedx.cluster.affinity import AffinityTerms
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.schedulers.kube.plugins.inter_pod_affinity.incoming_terms import IncomingTerm

AffinityScores = Mapping[str, Mapping[str, int]]
"""The summed weights of the matching terms, by topology key and then by domain."""


def affinity_scores(
    pod: PodView,
    cluster: ClusterView,
    preferred: Iterable[IncomingTerm],
    preferred_anti: Iterable[IncomingTerm],
    hard_weight: int,
) -> AffinityScores:
    """Return the pod's affinity score in each topology domain; empty if no term matches.

    `hard_weight` is added when a running pod has a required affinity term that selects this pod.
    """
    scores: dict[str, dict[str, int]] = {}

    def add(key: str, labels: Mapping[str, str], weight: int) -> None:
        if key in labels:
            domains = scores.setdefault(key, {})
            domains[labels[key]] = domains.get(labels[key], 0) + weight

    for terms, sign in ((preferred, 1), (preferred_anti, -1)):
        for term in terms:
            for _, node in term.matching_pods(cluster):
                add(term.topology_key, node.labels, sign * term.term.weight)
    namespace_labels = cluster.namespace_labels(pod.namespace)
    known: dict[AffinityTerms, tuple[tuple[str, int], ...]] = {}
    for node in cluster.affinity_nodes:
        for theirs in node.scored_affinities:
            if theirs not in known:
                known[theirs] = tuple(_weights(theirs, pod, namespace_labels, hard_weight))
            for key, weight in known[theirs]:
                add(key, node.labels, weight)
    return scores


def _weights(
    terms: AffinityTerms, pod: PodView, namespace_labels: Mapping[str, str], hard_weight: int
) -> Iterator[tuple[str, int]]:
    """Yield (topology key, weight) for each of `terms` that selects the new pod."""
    weighted = [(term, hard_weight) for term in terms.required] if hard_weight > 0 else []
    weighted += [(term, term.weight) for term in terms.preferred]
    weighted += [(term, -term.weight) for term in terms.preferred_anti]
    for term, weight in weighted:
        if term.matches(pod.namespace, pod.labels, namespace_labels):
            yield term.topology_key, weight
