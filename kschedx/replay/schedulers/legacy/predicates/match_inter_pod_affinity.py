"""MatchInterPodAffinity: required affinity and anti-affinity between pods.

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
from kschedx.model.cluster.affinity import AffinityTerm, AffinityTerms
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    NoPodToBeNear,
    PodToBeApartFrom,
    RepelledByPod,
)
from kschedx.replay.engine.plugin import SKIP, FilterPlugin, Prepared, Reads
from kschedx.replay.schedulers.shared.pair_counts import Match, PairCounts, conflicts


def namespaces_of(term: AffinityTerm, owner_namespace: str) -> frozenset[str]:
    """Return the namespaces that an affinity term lists, or `owner_namespace` if it has none."""
    return term.namespaces or frozenset((owner_namespace,))


def selects(term: AffinityTerm, owner_namespace: str, pod: PodView) -> bool:
    """Return whether a term in `owner_namespace` without a namespaceSelector selects `pod`."""
    return pod.namespace in namespaces_of(term, owner_namespace) and term.selector.matches(
        pod.labels
    )


Keys = tuple[str, ...]
Labels = Mapping[str, str]


class MatchingPods(Record):
    """The running pods that match all of a pod's required affinity terms at once.

    A second instance does the same for the pod's required anti-affinity terms.
    """

    pod: PodView
    terms: tuple[AffinityTerm, ...]
    counts: PairCounts[Keys]
    """The number of matching pods in each topology domain.

    A domain here combines the topology keys of all terms, such as zone and hostname.
    """
    any: bool
    """Whether a matching pod runs anywhere in the cluster.

    Pods that a preemption dry run has removed still count.
    """

    @classmethod
    def of(cls, pod: PodView, terms: tuple[AffinityTerm, ...], cluster: ClusterView) -> Self:
        group = cls(pod, terms, PairCounts({}, ()), any=False)
        if not terms:
            return group
        found = [
            (other, cluster.nodes[node])
            for namespace in sorted(namespaces_of(terms[0], pod.namespace))
            for node, pods in cluster.pods_in_namespace(namespace).items()
            for other in pods
            if group.match(other)
        ]
        counts = PairCounts.of(m for other, node in found for m in group.matches_on((other,), node))
        return replace(group, counts=counts, any=bool(found))

    def match(self, other: PodView) -> bool:
        return all(selects(term, self.pod.namespace, other) for term in self.terms)

    def matches_on(self, pods: Iterable[PodView], node: NodeView) -> list[Match[Keys]]:
        """Return a Match for each of the pods that matches all the terms.

        The pods are taken to run on `node`. The list is empty if the node lacks a label for one of
        the topology keys.
        """
        pair = self.domain(node.labels)
        found = [pod for pod in pods if self.match(pod)] if self.terms and pair else []
        return [Match(pair, pod.key, self.terms[0]) for pod in found if pair]

    def domain(self, labels: Labels) -> tuple[Keys, Keys] | None:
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

        Nominated pods are not counted, because they have no node name.
        """
        came = [pod for pod in added if not pod.is_nominated]
        if not self.terms or not (came or removed):
            return self
        counts = self.counts.with_changes(
            self.matches_on(came, node), self.matches_on(removed, node)
        )
        return replace(self, counts=counts, any=self.any or any(map(self.match, came)))

    def on(self, labels: Labels) -> Match[Keys] | None:
        """Return a matching pod that runs in the same topology domain as a node, or None."""
        pair = self.domain(labels)
        return self.counts.example(pair) if pair and self.counts.count(pair) > 0 else None


class Neighbours(Record):
    """The running pods that the new pod must be near to, or must stay away from."""

    near: MatchingPods
    apart: MatchingPods
    repelling: PairCounts[str]
    """Counts of the running pods that have required anti-affinity against the new pod."""


class MatchInterPodAffinity(FilterPlugin):
    """The predicate that enforces required affinity and anti-affinity between pods."""

    name: ClassVar[str] = "MatchInterPodAffinity"

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        return pod.has_affinity or any(
            (not term.namespaces or pod.namespace in term.namespaces)
            and term.selector.matches(pod.labels)
            for affinity in cluster.required_anti_affinities
            for term in affinity.required_anti
        )

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        known: dict[AffinityTerms, tuple[AffinityTerm, ...]] = {}
        repelling: list[Match[str]] = []
        for node, others in cluster.pods_that_may_repel(pod):
            for other in others:
                terms = known.get(other.affinity)
                if terms is None:  # most pods share theirs with many others
                    terms = known[other.affinity] = _excluding(other, pod)
                if terms:
                    repelling += _repelling(other, terms, node)
        affinity = pod.affinity
        nominated = (other for pods in cluster.nominated.values() for other in pods)
        if not (
            repelling
            or affinity.required
            or affinity.required_anti
            or any(_excluding(other, pod) for other in nominated)
        ):
            return SKIP
        return Prepared(
            Neighbours(
                MatchingPods.of(pod, affinity.required, cluster),
                MatchingPods.of(pod, affinity.required_anti, cluster),
                PairCounts.of(repelling),
            )
        )

    def filter(self, state: Neighbours, node: NodeView) -> Iterator[Cause]:
        repelled = conflicts(RepelledByPod, state.repelling, state.repelling.keys, node.labels)
        for check in (repelled, _not_near(state.near, node), _not_apart(state.apart, node)):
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
        came, gone = (
            [m for other in pods for m in _repelling(other, _excluding(other, pod), node)]
            for pods, pod in ((added, state.near.pod), (removed, state.near.pod))
        )
        return Neighbours(
            state.near.with_changes(node, added, removed),
            state.apart.with_changes(node, added, removed),
            state.repelling.with_changes(came, gone),
        )


def _excluding(owner: PodView, pod: PodView) -> tuple[AffinityTerm, ...]:
    terms = owner.affinity.required_anti
    return tuple(term for term in terms if selects(term, owner.namespace, pod))


def _repelling(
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


def _not_near(near: MatchingPods, node: NodeView) -> Iterator[Cause]:
    if not near.terms or near.on(node.labels) is not None:
        return
    if not near.any and near.match(near.pod):
        return  # The first pod of a group that wants to be together can start anywhere.
    for term in near.terms:
        selector = str(term.selector)
        domain = node.labels.get(term.topology_key)
        if domain is None:
            yield AffinityLabelMissing(term.topology_key, selector)
        else:
            names = sorted(namespaces_of(term, near.pod.namespace))
            where = f"{inflect(len(names), 'namespace', 'namespaces')} {', '.join(names)}"
            count = len(near.terms)
            yield NoPodToBeNear(term.topology_key, domain, selector, where, count, near.any)


def _not_apart(apart: MatchingPods, node: NodeView) -> Iterator[Cause]:
    match = apart.on(node.labels) if apart.terms else None
    if match is not None:
        count = apart.counts.count(match.pair)
        for term, domain in zip(apart.terms, match.pair[1], strict=True):
            yield PodToBeApartFrom(term.topology_key, domain, str(term.selector), match.pod, count)
