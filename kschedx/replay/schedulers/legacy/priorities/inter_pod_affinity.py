"""InterPodAffinityPriority: how kube-scheduler 1.11 scores nodes by affinity between pods.

Each affinity term that links the new pod with a running pod adds its weight to the topology domain,
such as the zone, in which the running pod is. An anti-affinity term subtracts its weight. A node's
score is the sum over its domains, scaled to the range 0 to 10.

Upstream: pkg/scheduler/algorithm/priorities/interpod_affinity.go (v1.11.10).
Differences: terms with an invalid selector count for nothing; upstream ends the cycle with an
error.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.cluster.scheduling.affinity import AffinityTerm, AffinityTerms
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.schedulers.legacy.predicates.match_inter_pod_affinity import namespaces_of
from kschedx.replay.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

DomainWeights = Mapping[str, Mapping[str, int]]
"""The summed weights of the matching affinity terms, by topology key and label value."""

DEFAULT_HARD_WEIGHT: Final = 1


class InterPodAffinity(Record, PriorityFunction):
    """The priority that scores nodes by pod affinity and anti-affinity."""

    name: ClassVar[str] = "InterPodAffinityPriority"
    hard_weight: int = DEFAULT_HARD_WEIGHT
    """The weight of a running pod's required affinity term (hardPodAffinitySymmetricWeight)."""

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> DomainWeights:
        domains: dict[str, dict[str, int]] = {}
        for node, topology_key, weight in self._matches(pod, cluster):
            if topology_key in node.labels:
                weights = domains.setdefault(topology_key, {})
                weights[node.labels[topology_key]] = (
                    weights.get(node.labels[topology_key], 0) + weight
                )
        return domains

    def _matches(self, pod: PodView, cluster: ClusterView) -> Iterator[tuple[NodeView, str, int]]:
        """Yield (node, topology key, weight) for the affinity terms that affect the pod's score.

        These are the pod's terms that select running pods, and the terms of running pods that
        select the pod. The node is the one where the running pod is.
        """
        for term, weight in _weighted_terms(pod.affinity):
            for namespace in sorted(namespaces_of(term, pod.namespace)):
                for name, pods in cluster.pods_in_namespace(namespace).items():
                    count = sum(term.selector.matches(other.labels) for other in pods)
                    yield cluster.nodes[name], term.topology_key, count * weight

        # Replicas have equal terms, so each set of terms is matched against the pod only once.
        cache: dict[tuple[AffinityTerms, str], list[tuple[str, int]]] = {}
        for node in cluster.nodes_with_affinity_pods:
            for other in node.pods_with_affinity:
                cache_key = (other.affinity, other.namespace)
                if cache_key not in cache:
                    cache[cache_key] = [
                        (term.topology_key, weight)
                        for term, weight in self._weighted_terms_of_running_pod(other.affinity)
                        if pod.namespace in namespaces_of(term, other.namespace)
                        and term.selector.matches(pod.labels)
                    ]
                for topology_key, weight in cache[cache_key]:
                    yield node, topology_key, weight

    def _weighted_terms_of_running_pod(
        self, terms: AffinityTerms
    ) -> Iterator[tuple[AffinityTerm, int]]:
        """Yield (term, weight) for a running pod. Its required affinity counts as a preference."""
        yield from ((term, self.hard_weight) for term in terms.required)
        yield from _weighted_terms(terms)

    def score(self, state: DomainWeights, node: NodeView) -> int:
        return sum(
            weights.get(node.labels[key], 0) for key, weights in state.items() if key in node.labels
        )

    def normalize(self, state: DomainWeights, scores: Mapping[str, int]) -> Mapping[str, int]:
        """Scale the scores to the range 0 to 10 with upstream's floating point arithmetic.

        The lowest raw score becomes 0 and the highest becomes 10. If all raw scores are positive, 0
        is used as the lowest. If all are negative, 0 is used as the highest.
        """
        lowest = min(0, *scores.values())
        highest = max(0, *scores.values())
        if lowest == highest:
            return dict.fromkeys(scores, 0)
        return {
            name: int(MAX_PRIORITY * ((score - lowest) / (highest - lowest)))
            for name, score in scores.items()
        }


def _weighted_terms(terms: AffinityTerms) -> Iterator[tuple[AffinityTerm, int]]:
    """Yield (term, weight) for the preferred terms. Anti-affinity has a negative weight."""
    yield from ((term, term.weight) for term in terms.preferred)
    yield from ((term, -term.weight) for term in terms.preferred_anti)
