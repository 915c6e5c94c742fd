"""MatchInterPodAffinity: required affinity and anti-affinity between pods in kube-scheduler 1.11.

The predicate rejects a node in three cases: a running pod nearby has anti-affinity against the new
pod, no pod that the new pod needs runs nearby, or a pod that it must avoid runs nearby. "Nearby"
means in the node's topology domain: on a node with the same value of the term's topology key, such
as the same zone. `prepare` counts the relevant pods in each domain once, so that `filter` only has
to look up the node's domains.

Upstream: pkg/scheduler/algorithm/predicates/{metadata,predicates}.go (v1.11.10),
InterPodAffinityMatches, getMatchingAntiAffinityTerms, getPodsMatchingAffinity.
Differences: none. Three bugs of 1.11 are reproduced. All anti-affinity terms of a running pod use
the topology key of its last term. The new pod avoids only pods that match all of its anti-affinity
terms at once. Pods removed in a preemption dry run still count when the scheduler checks whether
any pod matches the new pod's affinity.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import ClassVar, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect
from kschedx.model.cluster.scheduling.affinity import AffinityTerm, AffinityTerms
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    PodAffinityNotMet,
    PodAntiAffinityConflict,
    RepelledByPod,
)
from kschedx.replay.engine.plugin import SKIP, FilterPlugin, Prepared, Reads
from kschedx.replay.schedulers.shared.pair_counts import Match, PairCounts, anti_affinity_conflicts


def namespaces_of(term: AffinityTerm, owner_namespace: str) -> frozenset[str]:
    """Return the namespaces that an affinity term lists, or `owner_namespace` if it has none."""
    return term.namespaces or frozenset((owner_namespace,))


def term_selects_pod(term: AffinityTerm, owner_namespace: str, pod: PodView) -> bool:
    """Return whether an affinity term of a pod in `owner_namespace` selects `pod`.

    A namespaceSelector is ignored, because 1.11 does not know that field.
    """
    return pod.namespace in namespaces_of(term, owner_namespace) and term.selector.matches(
        pod.labels
    )


Keys = tuple[str, ...]
"""The topology keys of several terms, or a node's values for those keys."""
Labels = Mapping[str, str]


class MatchingPods(Record):
    """The running pods that match all of `terms` at once, counted by topology domain.

    `terms` are either the required affinity terms or the required anti-affinity terms of `pod`,
    which is the pod being scheduled.
    """

    pod: PodView
    terms: tuple[AffinityTerm, ...]
    counts: PairCounts[Keys]
    """The number of matching pods in each topology domain.

    A domain here combines the topology keys of all terms, such as zone and hostname.
    """
    exists_anywhere: bool
    """Whether a matching pod runs anywhere in the cluster.

    Pods that a preemption dry run has removed still count.
    """

    @classmethod
    def of(cls, pod: PodView, terms: tuple[AffinityTerm, ...], cluster: ClusterView) -> Self:
        """Find and count the cluster's pods that match all of these terms of `pod`."""
        empty = cls(pod, terms, PairCounts({}, ()), exists_anywhere=False)
        if not terms:
            return empty
        matching: list[tuple[PodView, NodeView]] = []
        # A pod has to match every term, so it is enough to search the namespaces of the first.
        for namespace in sorted(namespaces_of(terms[0], pod.namespace)):
            for node_name, pods in cluster.pods_in_namespace(namespace).items():
                for other in pods:
                    if empty.all_terms_select(other):
                        matching.append((other, cluster.nodes[node_name]))
        counts = PairCounts.of(
            match for other, node in matching for match in empty.matches_on((other,), node)
        )
        return replace(empty, counts=counts, exists_anywhere=bool(matching))

    def all_terms_select(self, other: PodView) -> bool:
        """Return whether all the terms select the pod `other`."""
        return all(term_selects_pod(term, self.pod.namespace, other) for term in self.terms)

    def matches_on(self, pods: Iterable[PodView], node: NodeView) -> list[Match[Keys]]:
        """Return a Match for each of the pods that matches all the terms.

        The pods are taken to run on `node`. The list is empty if the node lacks a label for one of
        the topology keys.
        """
        domain = self.domain_of(node.labels)
        if not self.terms or domain is None:
            return []
        return [Match(domain, pod.key, self.terms[0]) for pod in pods if self.all_terms_select(pod)]

    def domain_of(self, labels: Labels) -> tuple[Keys, Keys] | None:
        """Return the topology domain of a node with these labels, as (keys, values).

        The keys are the topology keys of the affinity terms. Returns None if the node lacks one of
        them.
        """
        keys = tuple(term.topology_key for term in self.terms)
        if not all(key in labels for key in keys):
            return None
        return keys, tuple(labels[key] for key in keys)

    def with_changes(
        self, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> Self:
        """Return a copy after adding pods to the node and removing pods from it.

        Nominated pods are not counted, because upstream looks at a pod's spec.nodeName, which they
        do not have yet.
        """
        arrived = [pod for pod in added if not pod.is_nominated]
        if not self.terms or not (arrived or removed):
            return self
        counts = self.counts.with_changes(
            self.matches_on(arrived, node), self.matches_on(removed, node)
        )
        return replace(
            self,
            counts=counts,
            exists_anywhere=self.exists_anywhere or any(map(self.all_terms_select, arrived)),
        )

    def match_in_domain_of(self, labels: Labels) -> Match[Keys] | None:
        """Return a matching pod in the topology domain of the node with these labels, or None."""
        domain = self.domain_of(labels)
        if domain is None or self.counts.count(domain) <= 0:
            return None
        return self.counts.example(domain)


class Neighbours(Record):
    """The running pods that the new pod must be near to, or must stay away from."""

    near: MatchingPods
    """The pods that match the new pod's required affinity."""
    apart: MatchingPods
    """The pods that match the new pod's required anti-affinity."""
    repelling: PairCounts[str]
    """Counts of the running pods that have required anti-affinity against the new pod."""


class MatchInterPodAffinity(FilterPlugin):
    """The predicate that enforces required affinity and anti-affinity between pods."""

    name: ClassVar[str] = "MatchInterPodAffinity"

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        """Return whether pods on other nodes can decide if this pod fits a node."""
        return pod.has_affinity or any(
            (not term.namespaces or pod.namespace in term.namespaces)
            and term.selector.matches(pod.labels)
            for affinity in cluster.required_anti_affinities
            for term in affinity.required_anti
        )

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        # A cache, because most pods have the same affinity as many others.
        terms_by_affinity: dict[AffinityTerms, tuple[AffinityTerm, ...]] = {}
        repelling: list[Match[str]] = []
        for node, others in cluster.pods_that_may_repel(pod):
            for other in others:
                terms = terms_by_affinity.get(other.affinity)
                if terms is None:
                    terms = _anti_affinity_terms_against(other, pod)
                    terms_by_affinity[other.affinity] = terms
                if terms:
                    repelling += _anti_affinity_matches(other, terms, node)

        affinity = pod.affinity
        # A nominated pod is added to its node later, and its anti-affinity then counts too.
        nominated = (other for pods in cluster.nominated_pods.values() for other in pods)
        predicate_applies = (
            repelling
            or affinity.required
            or affinity.required_anti
            or any(_anti_affinity_terms_against(other, pod) for other in nominated)
        )
        if not predicate_applies:
            return SKIP
        return Prepared(
            Neighbours(
                MatchingPods.of(pod, affinity.required, cluster),
                MatchingPods.of(pod, affinity.required_anti, cluster),
                PairCounts.of(repelling),
            )
        )

    def filter(self, state: Neighbours, node: NodeView) -> Iterator[Cause]:
        repelled = anti_affinity_conflicts(
            RepelledByPod, state.repelling, state.repelling.keys, node.labels
        )
        # Upstream checks in this order, and reports only the first check that fails.
        for check in (
            repelled,
            _check_affinity(state.near, node),
            _check_anti_affinity(state.apart, node),
        ):
            causes = list(check)
            if causes:
                yield from causes
                return

    def update_state(
        self,
        state: Neighbours,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> Neighbours:
        """Return the counts as they are after adding pods to `node` and removing pods from it."""
        pod = state.near.pod
        added_matches: list[Match[str]] = []
        for other in added:
            added_matches += _anti_affinity_matches(
                other, _anti_affinity_terms_against(other, pod), node
            )
        removed_matches: list[Match[str]] = []
        for other in removed:
            removed_matches += _anti_affinity_matches(
                other, _anti_affinity_terms_against(other, pod), node
            )
        return Neighbours(
            state.near.with_changes(node, added, removed),
            state.apart.with_changes(node, added, removed),
            state.repelling.with_changes(added_matches, removed_matches),
        )


def _anti_affinity_terms_against(owner: PodView, pod: PodView) -> tuple[AffinityTerm, ...]:
    """Return the required anti-affinity terms of `owner` that select `pod`."""
    terms = owner.affinity.required_anti
    return tuple(term for term in terms if term_selects_pod(term, owner.namespace, pod))


def _anti_affinity_matches(
    owner: PodView, terms: Sequence[AffinityTerm], node: NodeView
) -> Iterator[Match[str]]:
    """Yield a Match for each of these anti-affinity terms of the running pod `owner`.

    Every Match uses the topology key of the owner's last term, which reproduces a bug of
    kube-scheduler 1.11.
    """
    if terms:
        key = owner.affinity.required_anti[-1].topology_key
        if key in node.labels:
            for term in terms:
                yield Match((key, node.labels[key]), owner.key, term)


def _check_affinity(near: MatchingPods, node: NodeView) -> Iterator[Cause]:
    """Yield the reasons why the node does not satisfy the new pod's required affinity."""
    if not near.terms or near.match_in_domain_of(node.labels) is not None:
        return
    if not near.exists_anywhere and near.all_terms_select(near.pod):
        return  # The first pod of a group that wants to be together can start anywhere.
    for term in near.terms:
        selector = str(term.selector)
        domain = node.labels.get(term.topology_key)
        if domain is None:
            yield AffinityLabelMissing(term.topology_key, selector)
        else:
            names = sorted(namespaces_of(term, near.pod.namespace))
            namespaces = f"{inflect(len(names), 'namespace', 'namespaces')} {', '.join(names)}"
            yield PodAffinityNotMet(
                term.topology_key,
                domain,
                selector,
                namespaces,
                len(near.terms),
                near.exists_anywhere,
            )


def _check_anti_affinity(apart: MatchingPods, node: NodeView) -> Iterator[Cause]:
    """Yield the reasons why the node violates the new pod's required anti-affinity."""
    match = apart.match_in_domain_of(node.labels) if apart.terms else None
    if match is None:
        return
    count = apart.counts.count(match.pair)
    _, label_values = match.pair
    for term, domain in zip(apart.terms, label_values, strict=True):
        yield PodAntiAffinityConflict(
            term.topology_key, domain, str(term.selector), match.pod, count
        )
