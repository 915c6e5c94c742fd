"""InterPodAffinity: required and preferred affinity and anti-affinity between pods.

Upstream: plugins/interpodaffinity/plugin.go, filtering.go, scoring.go (v1.35.4), PreFilter, Filter,
AddPod, RemovePod, PreScore, Score, NormalizeScore, mergeAffinityTermNamespacesIfNotEmpty,
getExistingAntiAffinityCounts, getIncomingAffinityAntiAffinityCounts, processExistingPod.
Differences: if the snapshot has no Namespaces, the filter treats namespace labels as unknown, and
scoring treats them as empty. kschedx records which pods match a term, not only how many, so that a
cause can name one of them. All terms that fail a check are reported.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect
from kschedx.model.api.core import Namespace
from kschedx.model.api.label_syntax import WORDING
from kschedx.model.api.plugin_args import InterPodAffinityArgs, read_args, unusable_args
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING
from kschedx.model.cluster.affinity import AffinityTerm, AffinityTerms
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    AffinityUnreadable,
    NoPodToBeNear,
    PodToBeApartFrom,
    RepelledByPod,
)
from kschedx.replay.engine.plugin import (
    MAX_NODE_SCORE,
    SKIP,
    CycleError,
    FilterPlugin,
    Prepared,
    Reads,
    ScorePlugin,
)
from kschedx.replay.schedulers.kube.plugin import KubePlugin
from kschedx.replay.schedulers.shared.pair_counts import Match, PairCounts, conflicts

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
            some = inflect(len(self.term.namespaces), "namespace", "namespaces")
            parts.append(f"{some} {', '.join(sorted(self.term.namespaces))}")
        if selector is not NOTHING:
            parts.append(f"namespaces with {selector}")
        return " or ".join(parts) or "no namespace"


def _incoming_terms(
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


Pair = tuple[str, str]
"""A topology domain as (topology key, label value)."""

_NO_PAIRS: Final[PairCounts[str]] = PairCounts({}, ())


class _AffinityState(Record):
    pod: PodView
    namespace_labels: Mapping[str, str] | None
    """The labels of the pod's namespace; None if the snapshot has no Namespaces."""
    near: tuple[IncomingTerm, ...]
    apart: tuple[IncomingTerm, ...]
    near_counts: PairCounts[str] = _NO_PAIRS
    apart_counts: PairCounts[str] = _NO_PAIRS
    repelling: PairCounts[str] = _NO_PAIRS
    """For each topology domain, the number of running pods that repel the new pod.

    A pod repels it if one of that pod's required anti-affinity terms selects it.
    """
    perhaps_repelling: frozenset[Pair] = frozenset()
    """Topology domains from which a running pod's anti-affinity may exclude the new pod.

    This is uncertain because the term has a `namespaceSelector`, and the labels of the new pod's
    namespace are unknown.
    """

    @classmethod
    def of(cls, pod: PodView, cluster: ClusterView, release: Release) -> Self:
        read = cluster.snapshot.read(Namespace)
        near = _incoming_terms(pod.affinity.required, cluster, release)
        apart = _incoming_terms(pod.affinity.required_anti, cluster, release)
        empty = cls(pod, cluster.namespace_labels(pod.namespace) if read else None, near, apart)
        repelling: list[Match[str]] = []
        perhaps: set[Pair] = set()
        for node, pods in cluster.pods_that_may_repel(pod):
            repelling += empty._repelling(pods, node)
            if not read:
                perhaps.update(empty._perhaps_repelling(pods, node))
        return replace(
            empty,
            near_counts=PairCounts.of(
                match
                for pod_there, node in (near[0].matching_pods(cluster) if near else ())
                for match in empty._near((pod_there,), node)
            ),
            apart_counts=PairCounts.of(
                match
                for term in apart
                for pod_there, node in term.matching_pods(cluster)
                for match in _match_on(term.term, pod_there, node)
            ),
            repelling=PairCounts.of(repelling),
            perhaps_repelling=frozenset(perhaps),
        )

    @property
    def matters(self) -> bool:
        """Whether pod affinity or anti-affinity can reject any node for this pod."""
        return bool(self.near or self.apart or self.repelling.base or self.perhaps_repelling)

    def with_changes(
        self, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> Self:
        if not self.near and not self.apart:
            # Where no pod repels this one, removing pods changes nothing.
            changed = (*added, *removed) if self.repelling.any_in(node.labels) else added
            if not changed or not self._repelling(changed, node):
                return self
        near = self.near_counts.with_changes(self._near(added, node), self._near(removed, node))
        apart = self.apart_counts.with_changes(self._apart(added, node), self._apart(removed, node))
        repelling = self.repelling.with_changes(
            self._repelling(added, node), self._repelling(removed, node)
        )
        if near is self.near_counts and apart is self.apart_counts and repelling is self.repelling:
            return self
        return replace(self, near_counts=near, apart_counts=apart, repelling=repelling)

    def _near(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` that match all required affinity terms of the new pod."""
        return [
            match
            for pod in (pods if self.near else ())
            if all(term.matches(pod) for term in self.near)
            for term in self.near
            for match in _match_on(term.term, pod, node)
        ]

    def _apart(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` that match a required anti-affinity term of the new pod."""
        return [
            match
            for pod in (pods if self.apart else ())
            for term in self.apart
            if term.matches(pod)
            for match in _match_on(term.term, pod, node)
        ]

    def _repelling(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` whose required anti-affinity is known to select the new pod."""
        return [
            match
            for pod in pods
            if pod.has_required_anti_affinity
            for term in pod.affinity.required_anti
            if self._matched_by(term)
            for match in _match_on(term, pod, node)
        ]

    def _matched_by(self, term: AffinityTerm) -> bool:
        if self.namespace_labels is None and not term.namespace_selector.empty:
            known = self.pod.namespace in term.namespaces
            return known and term.selector.matches(self.pod.labels)
        return term.matches(self.pod.namespace, self.pod.labels, self.namespace_labels or {})

    def _perhaps_repelling(self, pods: Iterable[PodView], node: NodeView) -> Iterator[Pair]:
        """Yield the domains from which the anti-affinity of `pods` may exclude the new pod.

        This covers the terms that match the new pod's labels and have a `namespaceSelector`.
        Whether they apply depends on the labels of the new pod's namespace, which are unknown.
        """
        for pod in pods:
            for term in pod.affinity.required_anti:
                key = term.topology_key
                if (
                    key in node.labels
                    and term.namespace_selector is not NOTHING
                    and term.selector.matches(self.pod.labels)
                ):
                    yield key, node.labels[key]

    def may_exclude(self, labels: Mapping[str, str]) -> bool:
        """Return whether pod affinity or anti-affinity might reject a node with these labels.

        This is a quick test before the full check in `problems`. It saves most full checks, because
        anti-affinity affects few nodes.
        """
        return (
            self.may_exclude_any
            or self.apart_counts.any_in(labels)
            or self.repelling.any_in(labels)
        )

    @property
    def may_exclude_any(self) -> bool:
        """Whether even a node without a conflicting pod in its domains may be rejected."""
        if self.near or self.perhaps_repelling:
            return True
        for term in self.apart:  # noqa: SIM110  # called for every node: a generator is slower
            if term.lacks_namespaces:
                return True
        return False

    def problems(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        """Yield the causes that reject a node with these labels.

        Three checks run in order: the pod's affinity, its anti-affinity, and the anti-affinity of
        other pods. Like upstream, this stops at the first check that fails.
        """
        not_checked: list[Cause] = []
        for check, needed in (
            (self._not_near, self.near),
            (self._not_apart, self.apart),
            (self._anti_affinity_causes, self.repelling.keys or self.perhaps_repelling),
        ):
            causes = list(check(labels)) if needed else []
            if causes and causes[0].outcome > FilterResult.NOT_CHECKED:
                yield from causes
                return
            not_checked = not_checked or causes
        yield from not_checked

    def _not_near(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        missing = [term for term in self.near if term.topology_key not in labels]
        for term in missing:
            yield AffinityLabelMissing(term.topology_key, str(term.term.selector))
        lonely = [
            term
            for term in self.near
            if term.topology_key in labels
            and self.near_counts.count((term.topology_key, labels[term.topology_key])) <= 0
        ]
        if not lonely:
            return
        if any(term.lacks_namespaces for term in self.near):
            if not missing:
                yield SnapshotLacks("Namespace", "the namespaceSelector of the pod's affinity")
            return
        alone = self.near_counts.empty
        if alone and all(term.matches(self.pod) for term in self.near):
            return  # The first pod of a group that wants to be together can start anywhere.
        for term in lonely:
            yield NoPodToBeNear(
                topology_key=term.topology_key,
                domain=labels[term.topology_key],
                selector=str(term.term.selector),
                where=term.where(),
                terms=len(self.near),
                elsewhere=not alone,
            )

    def _not_apart(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        keys = dict.fromkeys(term.topology_key for term in self.apart)
        causes = list(conflicts(PodToBeApartFrom, self.apart_counts, keys, labels))
        yield from causes
        lacking = any(t.lacks_namespaces and t.topology_key in labels for t in self.apart)
        if lacking and not causes:
            yield SnapshotLacks("Namespace", "the namespaceSelector of the pod's anti-affinity")

    def _anti_affinity_causes(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        causes = list(conflicts(RepelledByPod, self.repelling, self.repelling.keys, labels))
        yield from causes
        perhaps = any(labels.get(key) == value for key, value in self.perhaps_repelling)
        if perhaps and not causes:
            yield SnapshotLacks("Namespace", "labels that other pods' anti-affinity selects")


def _match_on(term: AffinityTerm, pod: PodView, node: NodeView) -> tuple[Match[str], ...]:
    """Record that `pod` on `node` matches an affinity term, as a tuple with one Match.

    Returns () if the node has no label for the term's topology key.
    """
    domain = node.labels.get(term.topology_key)
    return () if domain is None else (Match((term.topology_key, domain), pod.key, term),)


AffinityScores = Mapping[str, Mapping[str, int]]
"""The summed weights of the matching terms, by topology key and then by domain."""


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


_MAX_HARD_WEIGHT: Final = 100


class InterPodAffinity(KubePlugin, FilterPlugin, ScorePlugin):
    """The plugin that filters and scores nodes by pod affinity and anti-affinity."""

    name: ClassVar[str] = "InterPodAffinity"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True
    has_prescore: ClassVar[bool] = True
    needs_prescore: ClassVar[bool] = True
    hard_pod_affinity_weight: int = 1
    """The score weight, from 0 to 100, of the required affinity terms of running pods.

    It is added when such a term selects the pod being scheduled.
    """
    ignore_preferred_terms_of_existing_pods: bool = False

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        read = read_args(InterPodAffinityArgs, cls.name, args)
        weight = read.hard_pod_affinity_weight
        if not 0 <= weight <= _MAX_HARD_WEIGHT:
            problem = f"hardPodAffinityWeight: {weight} is not from 0 to {_MAX_HARD_WEIGHT}"
            raise unusable_args(cls.name, problem)
        return cls(release, weight, read.ignore_preferred_terms_of_existing_pods)

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def reads_beyond_node(self, pod: PodView, cluster: ClusterView) -> bool:
        return pod.has_affinity or any(cluster.pods_that_may_repel(pod))

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Return the topology keys of the required anti-affinity that involves the pod.

        Returns None for required affinity, whose first pod may start anywhere, and for terms that
        select other pods by the labels of their namespaces.
        """
        terms = pod.affinity
        theirs = [term for term, _ in cluster.terms_that_may_repel(pod)]
        # Without terms of its own, the pod skips this filter unless some node repels it.
        if terms.errors or terms.required or (theirs and not terms.required_anti):
            return None
        selectors = (term.namespace_selector for term in terms.required_anti)
        if not all(selector is NOTHING or selector.empty for selector in selectors):
            return None
        return frozenset(term.topology_key for term in (*terms.required_anti, *theirs))

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if pod.affinity.errors:
            new, old = map(pod.affinity.error_message, (WORDING, self.release.minor))
            return Prepared(rejects=(AffinityUnreadable(new, "" if old == new else old),))
        state = _AffinityState.of(pod, cluster, self.release)
        return Prepared(state) if state.matters else SKIP

    def filter(self, state: _AffinityState, node: NodeView) -> Iterable[Cause]:
        return state.problems(node.labels) if state.may_exclude(node.labels) else ()

    def alike_nodes(
        self, state: _AffinityState, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Return the nodes that may be rejected, grouped by their topology domains."""
        pod_keys = (term.topology_key for term in (*state.near, *state.apart))
        keys = tuple(sorted({*pod_keys, *state.repelling.keys, *dict(state.perhaps_repelling)}))
        groups = cluster.index.by_labels(keys)
        if state.may_exclude_any or len(keys) > 1:
            return groups.values()
        pairs = dict.fromkeys((*state.apart_counts.base, *state.repelling.base))
        return [groups[(domain,)] for _, domain in pairs if (domain,) in groups]

    def update_state(
        self,
        state: _AffinityState,
        node: NodeView,
        added: Sequence[PodView],
        removed: Sequence[PodView],
    ) -> _AffinityState:
        return state.with_changes(node, added, removed)

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> AffinityScores | None:
        affinity = pod.pod.spec.affinity
        sides = (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ()
        prefers = any(side.preferred for side in sides if side is not None)
        if self.ignore_preferred_terms_of_existing_pods and not prefers:
            return None
        if pod.affinity.errors:
            complaint = pod.affinity.error_message(self.release.minor)
            raise CycleError(
                f'running PreScore plugin "{self.name}": failed to parse pod: {complaint}'
            )
        return self._affinity_scores(pod, cluster) or None

    def _affinity_scores(self, pod: PodView, cluster: ClusterView) -> AffinityScores:
        scores: dict[str, dict[str, int]] = {}

        def add(key: str, labels: Mapping[str, str], weight: int) -> None:
            if key in labels:
                domains = scores.setdefault(key, {})
                domains[labels[key]] = domains.get(labels[key], 0) + weight

        for terms, sign in ((pod.affinity.preferred, 1), (pod.affinity.preferred_anti, -1)):
            for term in _incoming_terms(terms, cluster, self.release):
                for _, node in term.matching_pods(cluster):
                    add(term.topology_key, node.labels, sign * term.term.weight)

        namespace_labels = cluster.namespace_labels(pod.namespace)
        hard_weight = self.hard_pod_affinity_weight
        known: dict[AffinityTerms, tuple[tuple[str, int], ...]] = {}
        for node in cluster.nodes_that_may_score(pod):
            for theirs in node.scored_affinities:
                if theirs not in known:
                    known[theirs] = tuple(_weights(theirs, pod, namespace_labels, hard_weight))
                for key, weight in known[theirs]:
                    add(key, node.labels, weight)
        return scores

    def score(self, state: AffinityScores, node: NodeView) -> int:
        return sum(
            values.get(node.labels[key], 0) for key, values in state.items() if key in node.labels
        )

    def normalize(self, state: AffinityScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        lowest = min(scores.values(), default=0)
        highest = max(scores.values(), default=0)
        spread = highest - lowest
        if spread == 0:
            return dict.fromkeys(scores, 0)
        # With upstream's floating point and truncation.
        return {
            name: int(float(MAX_NODE_SCORE) * ((score - lowest) / spread))
            for name, score in scores.items()
        }
