"""InterPodAffinity: required and preferred affinity and anti-affinity between pods.

For the "new pod", which is being scheduled, PreFilter counts the pods that match its terms in each
topology domain, such as a zone. It also counts the running pods that "repel" the new pod, because
their own required anti-affinity selects it. Filter then looks up the domains of one node.

A term's `namespace_selector` is NOTHING if the term has none. An `empty` selector is the opposite:
it selects every namespace. In a `PairCounts`, `base` has the counts from before any dry run.

Upstream: plugins/interpodaffinity/plugin.go, filtering.go, scoring.go (v1.35.4), PreFilter, Filter,
AddPod, RemovePod, PreScore, Score, NormalizeScore, mergeAffinityTermNamespacesIfNotEmpty,
getExistingAntiAffinityCounts, getIncomingAffinityAntiAffinityCounts, processExistingPod.
Differences: if the snapshot has no Namespaces, the filter treats namespace labels as unknown, and
scoring treats them as empty. kschedx records which pods match a term, not only how many, so that a
cause can name one of them. All terms that fail a check are reported.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, ClassVar, Final, Self

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect
from kschedx.model.api.core import Namespace
from kschedx.model.api.label_syntax import CURRENT_WORDING_MINOR
from kschedx.model.api.plugin_args import InterPodAffinityArgs, invalid_args_error, read_args
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import NOTHING
from kschedx.model.cluster.scheduling.affinity import AffinityTerm, AffinityTerms
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause, FilterResult, SnapshotLacks
from kschedx.replay.engine.causes.neighbours import (
    AffinityLabelMissing,
    AffinityUnreadable,
    PodAffinityNotMet,
    PodAntiAffinityConflict,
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
from kschedx.replay.schedulers.shared.pair_counts import Match, PairCounts, anti_affinity_conflicts

NAMESPACE_SELECTOR_FIXED_IN: Final = frozendict() | {34: 13, 35: 10, 36: 6}
"""For each minor version, the first patch release with a fix for `namespaceSelector`.

For example, `34: 13` means 1.34.13. Without the fix, the operators NotIn and DoesNotExist match
every namespace.
"""


class IncomingTerm(Record):
    """An affinity term of the pod being scheduled, with the namespaces that it applies to."""

    term: AffinityTerm
    namespaces: frozenset[str] | None
    """The namespaces that the term applies to; None for all namespaces."""
    may_be_incomplete: bool = False
    """Whether `namespaces` may be incomplete because the snapshot has no Namespaces."""

    @property
    def topology_key(self) -> str:
        return self.term.topology_key

    def matches(self, pod: PodView) -> bool:
        in_namespace = self.namespaces is None or pod.namespace in self.namespaces
        return in_namespace and self.term.selector.matches(pod.labels)

    def matching_pods(self, cluster: ClusterView) -> Iterator[tuple[PodView, NodeView]]:
        namespaces = (
            cluster.namespaces_with_pods if self.namespaces is None else sorted(self.namespaces)
        )
        for namespace in namespaces:
            for node_name, pods in cluster.select_pods(namespace, self.term.selector).items():
                for pod in pods:
                    yield pod, cluster.nodes[node_name]

    def describe_namespaces(self) -> str:
        """Describe in words which namespaces the term applies to.

        Examples are "any namespace" and "namespaces a, b". A `namespaceSelector` is shown as a
        selector, not as the namespaces that it matches.
        """
        selector = self.term.namespace_selector
        if selector.empty:
            return "any namespace"
        parts = []
        if self.term.namespaces:
            noun = inflect(len(self.term.namespaces), "namespace", "namespaces")
            parts.append(f"{noun} {', '.join(sorted(self.term.namespaces))}")
        if selector is not NOTHING:
            parts.append(f"namespaces with {selector}")
        return " or ".join(parts) or "no namespace"


def _incoming_terms(
    terms: Iterable[AffinityTerm], cluster: ClusterView, release: Release
) -> tuple[IncomingTerm, ...]:
    """Resolve the namespaces in the pod's terms, so that they can be matched against pods."""
    return tuple(_resolve_namespaces(term, cluster, release) for term in terms)


def _resolve_namespaces(term: AffinityTerm, cluster: ClusterView, release: Release) -> IncomingTerm:
    selector = term.namespace_selector
    if selector is NOTHING:
        return IncomingTerm(term, term.namespaces)
    # Releases without the fix also test the selector against an empty set of labels, whatever the
    # other pod's namespace is. NotIn and DoesNotExist match that, and so match every namespace.
    has_fix = release.is_at_least(release.minor, NAMESPACE_SELECTOR_FIXED_IN.get(release.minor, 0))
    if selector.empty or (not has_fix and selector.matches({})):
        return IncomingTerm(term, None)
    namespaces = cluster.snapshot.all(Namespace).values()
    names = {
        namespace.name for namespace in namespaces if selector.matches(namespace.metadata.labels)
    }
    lacks_namespaces = not cluster.snapshot.was_read(Namespace)
    return IncomingTerm(term, term.namespaces | names, lacks_namespaces)


TopologyDomain = tuple[str, str]
"""A topology domain as (topology key, label value)."""

_NO_PAIRS: Final[PairCounts[str]] = PairCounts({}, ())


class _AffinityState(Record):
    """What PreFilter computes for the new pod: its required terms, and match counts by domain."""

    pod: PodView
    namespace_labels: Mapping[str, str] | None
    """The labels of the pod's namespace; None if the snapshot has no Namespaces."""
    affinity_terms: tuple[IncomingTerm, ...]
    anti_terms: tuple[IncomingTerm, ...]
    affinity_counts: PairCounts[str] = _NO_PAIRS
    """For each topology domain, the running pods that match all of `affinity_terms`."""
    anti_counts: PairCounts[str] = _NO_PAIRS
    """For each topology domain, the running pods that match one of `anti_terms`."""
    repelling: PairCounts[str] = _NO_PAIRS
    """For each topology domain, the running pods whose anti-affinity selects the new pod."""
    perhaps_repelling: frozenset[TopologyDomain] = frozenset()
    """Topology domains from which a running pod's anti-affinity may exclude the new pod.

    This is uncertain because the term has a `namespaceSelector`, and the labels of the new pod's
    namespace are unknown.
    """

    @classmethod
    def of(cls, pod: PodView, cluster: ClusterView, release: Release) -> Self:
        has_namespaces = cluster.snapshot.was_read(Namespace)
        affinity_terms = _incoming_terms(pod.affinity.required, cluster, release)
        anti_terms = _incoming_terms(pod.affinity.required_anti, cluster, release)
        namespace_labels = cluster.namespace_labels(pod.namespace) if has_namespaces else None
        uncounted = cls(pod, namespace_labels, affinity_terms, anti_terms)

        repelling: list[Match[str]] = []
        perhaps_repelling: set[TopologyDomain] = set()
        for node, pods in cluster.pods_that_may_repel(pod):
            repelling += uncounted._repelling_matches(pods, node)
            if not has_namespaces:
                perhaps_repelling.update(uncounted._perhaps_repelling_domains(pods, node))

        affinity_matches: list[Match[str]] = []
        if affinity_terms:
            # A pod must match all terms, so the pods of the first term are the only candidates.
            for other_pod, node in affinity_terms[0].matching_pods(cluster):
                affinity_matches += uncounted._affinity_matches((other_pod,), node)

        anti_matches: list[Match[str]] = []
        for term in anti_terms:
            for other_pod, node in term.matching_pods(cluster):
                anti_matches += _match_on(term.term, other_pod, node)
        return replace(
            uncounted,
            affinity_counts=PairCounts.of(affinity_matches),
            anti_counts=PairCounts.of(anti_matches),
            repelling=PairCounts.of(repelling),
            perhaps_repelling=frozenset(perhaps_repelling),
        )

    @property
    def can_reject_nodes(self) -> bool:
        """Whether pod affinity or anti-affinity can reject any node for this pod."""
        return bool(
            self.affinity_terms or self.anti_terms or self.repelling.base or self.perhaps_repelling
        )

    def with_changes(
        self, node: NodeView, added: Sequence[PodView], removed: Sequence[PodView]
    ) -> Self:
        """Return the state after adding pods to the node and removing pods from it."""
        if not self.affinity_terms and not self.anti_terms:
            # Where no pod repels the new pod, removing pods changes nothing.
            changed = (
                (*added, *removed) if self.repelling.has_match_for_node(node.labels) else added
            )
            if not changed or not self._repelling_matches(changed, node):
                return self
        affinity = self.affinity_counts.with_changes(
            self._affinity_matches(added, node), self._affinity_matches(removed, node)
        )
        anti = self.anti_counts.with_changes(
            self._anti_matches(added, node), self._anti_matches(removed, node)
        )
        repelling = self.repelling.with_changes(
            self._repelling_matches(added, node), self._repelling_matches(removed, node)
        )
        same_own_counts = affinity is self.affinity_counts and anti is self.anti_counts
        if same_own_counts and repelling is self.repelling:
            return self
        return replace(self, affinity_counts=affinity, anti_counts=anti, repelling=repelling)

    def _affinity_matches(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` that match all required affinity terms of the new pod."""
        if not self.affinity_terms:
            return []
        matches: list[Match[str]] = []
        for pod in pods:
            if all(term.matches(pod) for term in self.affinity_terms):
                for term in self.affinity_terms:
                    matches += _match_on(term.term, pod, node)
        return matches

    def _anti_matches(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` that match a required anti-affinity term of the new pod."""
        if not self.anti_terms:
            return []
        matches: list[Match[str]] = []
        for pod in pods:
            for term in self.anti_terms:
                if term.matches(pod):
                    matches += _match_on(term.term, pod, node)
        return matches

    def _repelling_matches(self, pods: Iterable[PodView], node: NodeView) -> list[Match[str]]:
        """Find the pods in `pods` whose required anti-affinity is known to select the new pod."""
        matches: list[Match[str]] = []
        for pod in pods:
            if pod.has_required_anti_affinity:
                for term in pod.affinity.required_anti:
                    if self._surely_selects_new_pod(term):
                        matches += _match_on(term, pod, node)
        return matches

    def _surely_selects_new_pod(self, term: AffinityTerm) -> bool:
        if self.namespace_labels is None and not term.namespace_selector.empty:
            # Without the namespace's labels, only a term that lists the namespace is certain.
            lists_namespace = self.pod.namespace in term.namespaces
            return lists_namespace and term.selector.matches(self.pod.labels)
        return term.matches(self.pod.namespace, self.pod.labels, self.namespace_labels or {})

    def _perhaps_repelling_domains(
        self, pods: Iterable[PodView], node: NodeView
    ) -> Iterator[TopologyDomain]:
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
            or self.anti_counts.has_match_for_node(labels)
            or self.repelling.has_match_for_node(labels)
        )

    @property
    def may_exclude_any(self) -> bool:
        """Whether even a node without a conflicting pod in its domains may be rejected."""
        if self.affinity_terms or self.perhaps_repelling:
            return True
        for term in self.anti_terms:  # noqa: SIM110  # called for every node: a generator is slower
            if term.may_be_incomplete:
                return True
        return False

    def problems(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        """Yield the causes that reject a node with these labels.

        Three checks run in order: the pod's affinity, its anti-affinity, and the anti-affinity of
        other pods. Like upstream, this stops at the first check that fails. A check whose result is
        unknown is reported only if none fails.
        """
        not_checked: list[Cause] = []
        for check, is_needed in (
            (self._affinity_causes, self.affinity_terms),
            (self._anti_affinity_causes, self.anti_terms),
            (self._repelling_causes, self.repelling.keys or self.perhaps_repelling),
        ):
            causes = list(check(labels)) if is_needed else []
            # An outcome above NOT_CHECKED (unknown) is a sure rejection.
            if causes and causes[0].outcome > FilterResult.NOT_CHECKED:
                yield from causes
                return
            not_checked = not_checked or causes
        yield from not_checked

    def _affinity_causes(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        """Yield why a node with these labels does not satisfy the new pod's required affinity."""
        terms = self.affinity_terms
        without_label = [term for term in terms if term.topology_key not in labels]
        for term in without_label:
            yield AffinityLabelMissing(term.topology_key, str(term.term.selector))
        unsatisfied = [
            term
            for term in terms
            if term.topology_key in labels
            and self.affinity_counts.count((term.topology_key, labels[term.topology_key])) <= 0
        ]
        if not unsatisfied:
            return
        if any(term.may_be_incomplete for term in terms):
            # A matching pod may run in a namespace that is not known to be selected.
            if not without_label:
                yield SnapshotLacks("Namespace", "the namespaceSelector of the pod's affinity")
            return
        no_match_anywhere = self.affinity_counts.empty
        if no_match_anywhere and all(term.matches(self.pod) for term in terms):
            return  # The first pod of a group that wants to be together can start anywhere.
        for term in unsatisfied:
            yield PodAffinityNotMet(
                topology_key=term.topology_key,
                domain=labels[term.topology_key],
                selector=str(term.term.selector),
                where=term.describe_namespaces(),
                terms=len(terms),
                elsewhere=not no_match_anywhere,
            )

    def _anti_affinity_causes(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        """Yield why a node with these labels violates the new pod's required anti-affinity."""
        keys = dict.fromkeys(term.topology_key for term in self.anti_terms)
        causes = list(
            anti_affinity_conflicts(PodAntiAffinityConflict, self.anti_counts, keys, labels)
        )
        yield from causes
        is_uncertain = any(
            term.may_be_incomplete and term.topology_key in labels for term in self.anti_terms
        )
        if is_uncertain and not causes:
            yield SnapshotLacks("Namespace", "the namespaceSelector of the pod's anti-affinity")

    def _repelling_causes(self, labels: Mapping[str, str]) -> Iterator[Cause]:
        """Yield why the anti-affinity of running pods keeps the new pod from such a node."""
        causes = list(
            anti_affinity_conflicts(RepelledByPod, self.repelling, self.repelling.keys, labels)
        )
        yield from causes
        is_uncertain = any(labels.get(key) == value for key, value in self.perhaps_repelling)
        if is_uncertain and not causes:
            yield SnapshotLacks("Namespace", "labels that other pods' anti-affinity selects")


def _match_on(term: AffinityTerm, pod: PodView, node: NodeView) -> tuple[Match[str], ...]:
    """Record that `pod` on `node` matches an affinity term, as a tuple with one Match.

    Returns () if the node has no label for the term's topology key.
    """
    domain = node.labels.get(term.topology_key)
    return () if domain is None else (Match((term.topology_key, domain), pod.key, term),)


AffinityScores = Mapping[str, Mapping[str, int]]
"""The summed weights of the matching terms, by topology key and then by domain."""


def _selecting_weights(
    terms: AffinityTerms, pod: PodView, namespace_labels: Mapping[str, str], hard_weight: int
) -> Iterator[tuple[str, int]]:
    """Yield (topology key, weight) for each of a running pod's `terms` that selects the new pod.

    A required affinity term has the weight `hard_weight`. Anti-affinity weighs negatively.
    """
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
        parsed = read_args(InterPodAffinityArgs, cls.name, args)
        weight = parsed.hard_pod_affinity_weight
        if not 0 <= weight <= _MAX_HARD_WEIGHT:
            problem = f"hardPodAffinityWeight: {weight} is not from 0 to {_MAX_HARD_WEIGHT}"
            raise invalid_args_error(cls.name, problem)
        return cls(release, weight, parsed.ignore_preferred_terms_of_existing_pods)

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def depends_on_other_nodes(self, pod: PodView, cluster: ClusterView) -> bool:
        return pod.has_affinity or any(cluster.pods_that_may_repel(pod))

    def topology_keys(self, pod: PodView, cluster: ClusterView) -> frozenset[str] | None:
        """Return the topology keys of the required anti-affinity that involves the pod.

        The scheduler's cache uses them to tell which nodes affect each other. Returns None if a
        node's result may depend on more: with required affinity, whose first pod may start
        anywhere, and with terms that select other pods by the labels of their namespaces.
        """
        terms = pod.affinity
        repelling_terms = [term for term, _ in cluster.terms_that_may_repel(pod)]
        # Without terms of its own, the pod skips this filter unless some node repels it.
        if terms.errors or terms.required or (repelling_terms and not terms.required_anti):
            return None
        selectors = (term.namespace_selector for term in terms.required_anti)
        if not all(selector is NOTHING or selector.empty for selector in selectors):
            return None
        return frozenset(term.topology_key for term in (*terms.required_anti, *repelling_terms))

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        if pod.affinity.errors:
            # Users see the current wording. The scheduler's message has that of its own release.
            current_text = pod.affinity.error_message(CURRENT_WORDING_MINOR)
            release_text = pod.affinity.error_message(self.release.minor)
            old_text = "" if release_text == current_text else release_text
            return Prepared(rejection_causes=(AffinityUnreadable(current_text, old_text),))
        state = _AffinityState.of(pod, cluster, self.release)
        return Prepared(state) if state.can_reject_nodes else SKIP

    def filter(self, state: _AffinityState, node: NodeView) -> Iterable[Cause]:
        return state.problems(node.labels) if state.may_exclude(node.labels) else ()

    def group_equivalent_nodes(
        self, state: _AffinityState, cluster: ClusterView
    ) -> Iterable[Sequence[NodeView]]:
        """Return the nodes that may be rejected, grouped by their topology domains."""
        pod_keys = (term.topology_key for term in (*state.affinity_terms, *state.anti_terms))
        uncertain_keys = (key for key, _ in state.perhaps_repelling)
        keys = tuple(sorted({*pod_keys, *state.repelling.keys, *uncertain_keys}))
        groups = cluster.node_index.by_labels(keys)
        if state.may_exclude_any or len(keys) > 1:
            return groups.values()
        # With anti-affinity by one key, only the domains with a conflicting pod can be rejected.
        conflicting = dict.fromkeys((*state.anti_counts.base, *state.repelling.base))
        return [groups[(domain,)] for _, domain in conflicting if (domain,) in groups]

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
        rule_sets = (affinity.pod_affinity, affinity.pod_anti_affinity) if affinity else ()
        has_preferred_terms = any(rules.preferred for rules in rule_sets if rules is not None)
        if self.ignore_preferred_terms_of_existing_pods and not has_preferred_terms:
            return None  # the plugin does not score this pod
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

        # The new pod's preferred terms count for each running pod that they select.
        for terms, sign in ((pod.affinity.preferred, 1), (pod.affinity.preferred_anti, -1)):
            for term in _incoming_terms(terms, cluster, self.release):
                for _, node in term.matching_pods(cluster):
                    add(term.topology_key, node.labels, sign * term.term.weight)

        # The terms of running pods count if they select the new pod.
        namespace_labels = cluster.namespace_labels(pod.namespace)
        hard_weight = self.hard_pod_affinity_weight
        weight_cache: dict[AffinityTerms, tuple[tuple[str, int], ...]] = {}
        for node in cluster.nodes_that_may_score(pod):
            for other_terms in node.scored_affinities:
                if other_terms not in weight_cache:
                    weight_cache[other_terms] = tuple(
                        _selecting_weights(other_terms, pod, namespace_labels, hard_weight)
                    )
                for key, weight in weight_cache[other_terms]:
                    add(key, node.labels, weight)
        return scores

    def score(self, state: AffinityScores, node: NodeView) -> int:
        return sum(
            by_domain.get(node.labels[key], 0)
            for key, by_domain in state.items()
            if key in node.labels
        )

    def normalize(self, state: AffinityScores, scores: Mapping[str, int]) -> Mapping[str, int]:
        lowest = min(scores.values(), default=0)
        highest = max(scores.values(), default=0)
        spread = highest - lowest
        if spread == 0:
            return dict.fromkeys(scores, 0)
        # Upstream computes this in floating point and truncates the result.
        return {
            name: int(float(MAX_NODE_SCORE) * ((score - lowest) / spread))
            for name, score in scores.items()
        }
