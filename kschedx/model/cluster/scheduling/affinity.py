"""Parsed inter-pod affinity terms, cached because many pods have equal ones.

To check pod affinity and anti-affinity, the scheduler matches the terms of many pods against the
labels of other pods. The replicas of a workload all have the same terms, so `affinity_terms` parses
them once and returns one shared object.

Upstream: k8s.io/kube-scheduler framework types.go, AffinityTerm, GetAffinityTerms; kubernetes
pkg/scheduler/framework/types.go, PodInfo.Update (v1.35.4).
Differences: none.
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import join_errors
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Affinity, PodAffinity, PodAffinityTerm
from kschedx.model.api.selectors import NOTHING, Selector, SelectorError, parse_label_selector
from kschedx.model.cluster.views.label_index import LabelIndex, required_label_of


class AffinityTerm:
    """A parsed (anti-)affinity term of one pod. Upstream: framework AffinityTerm."""

    __slots__ = ("namespace_selector", "namespaces", "selector", "topology_key", "weight")

    def __init__(self, term: PodAffinityTerm, own_namespace: str, weight: int = 0) -> None:
        """Parse the term. Raises SelectorError if one of its selectors is invalid."""
        self.topology_key = term.topology_key
        self.selector: Selector = parse_label_selector(term.label_selector)
        self.namespace_selector: Selector = parse_label_selector(term.namespace_selector)
        namespaces = frozenset(term.namespaces)
        # A term that says nothing about namespaces applies to its own pod's namespace.
        if not namespaces and term.namespace_selector is None:
            namespaces = frozenset((own_namespace,))
        self.namespaces: frozenset[str] = namespaces
        self.weight = weight

    def matches(
        self, namespace: str, labels: Mapping[str, str], namespace_labels: Mapping[str, str]
    ) -> bool:
        """Return whether the term selects a pod that has this namespace and these labels."""
        return (
            namespace in self.namespaces or self.namespace_selector.matches(namespace_labels)
        ) and self.selector.matches(labels)

    def may_match(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Like `matches`, but assume that the term's namespaceSelector, if it has one, matches."""
        has_namespace_selector = self.namespace_selector is not NOTHING
        may_cover_namespace = namespace in self.namespaces or has_namespace_selector
        return may_cover_namespace and self.selector.matches(labels)


class AffinityTerms(Record, eq=False):
    """A pod's parsed affinity and anti-affinity terms, both required and preferred.

    If a term is invalid, the field that would hold it is left empty, and `errors` says why.
    """

    required: tuple[AffinityTerm, ...] = ()
    required_anti: tuple[AffinityTerm, ...] = ()
    preferred: tuple[AffinityTerm, ...] = ()
    preferred_anti: tuple[AffinityTerm, ...] = ()
    errors: tuple[tuple[str, SelectorError], ...] = ()
    """(Upstream's name for the group, the error) for each group of terms that is invalid."""

    def error_message(self, minor: int) -> str:
        """Return the message of Kubernetes 1.<minor> for `errors`. Upstream: NewPodInfo."""
        return join_errors([f"{name}: {error.message(minor)}" for name, error in self.errors])


NO_TERMS: Final = AffinityTerms()


class _AffinityKey:
    """Cache key made of a pod's inter-pod affinity and its namespace."""

    __slots__ = ("affinity", "key", "namespace")

    def __init__(self, affinity: Affinity, namespace: str) -> None:
        self.affinity = affinity
        self.namespace = namespace
        self.key = (
            namespace,
            _rules_key(affinity.pod_affinity),
            _rules_key(affinity.pod_anti_affinity),
        )

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _AffinityKey) and self.key == other.key

    def __hash__(self) -> int:
        return hash(self.key)


def _rules_key(rules: PodAffinity | None) -> object:
    """Return a hashable form of a pod's `podAffinity` or `podAntiAffinity`."""
    if rules is None:
        return None
    preferred = tuple(
        (weighted.weight, _term_key(weighted.pod_affinity_term)) for weighted in rules.preferred
    )
    return tuple(map(_term_key, rules.required)), preferred


def _term_key(term: PodAffinityTerm) -> object:
    return (
        term.topology_key,
        _selector_key(term.label_selector),
        term.namespaces,
        _selector_key(term.namespace_selector),
    )


def _selector_key(selector: LabelSelector | None) -> object:
    if selector is None:
        return None
    return tuple(selector.match_labels.items()), selector.match_expressions


@lru_cache(maxsize=16384)
def _parse_terms(key: _AffinityKey) -> AffinityTerms:
    affinity = key.affinity.pod_affinity
    anti_affinity = key.affinity.pod_anti_affinity
    errors: list[tuple[str, SelectorError]] = []

    def parse_group(
        name: str, terms: Iterable[tuple[PodAffinityTerm, int]]
    ) -> tuple[AffinityTerm, ...]:
        """Parse (term, weight) pairs. If any term is invalid, record the error and return ()."""
        try:
            return tuple(AffinityTerm(term, key.namespace, weight) for term, weight in terms)
        except SelectorError as error:
            errors.append((name, error))
            return ()

    groups = (
        parse_group("requiredAffinityTerms", _required_terms(affinity)),
        parse_group("requiredAntiAffinityTerms", _required_terms(anti_affinity)),
        parse_group("preferredAffinityTerms", _preferred_terms(affinity)),
        parse_group("preferredAntiAffinityTerms", _preferred_terms(anti_affinity)),
    )
    return AffinityTerms(*groups, errors=tuple(errors))


def _required_terms(rules: PodAffinity | None) -> Iterable[tuple[PodAffinityTerm, int]]:
    """Return (term, weight) for each required term. Required terms have no weight, so it is 0."""
    return ((term, 0) for term in rules.required) if rules else ()


def _preferred_terms(rules: PodAffinity | None) -> Iterable[tuple[PodAffinityTerm, int]]:
    return (
        ((weighted.pod_affinity_term, weighted.weight) for weighted in rules.preferred)
        if rules
        else ()
    )


def affinity_terms(affinity: Affinity, namespace: str) -> AffinityTerms:
    """Parse the inter-pod affinity of a pod in this namespace.

    Equal inputs return the same object, so the result can be used as a key.
    """
    return _parse_terms(_AffinityKey(affinity, namespace))


@lru_cache(maxsize=8)
def required_anti_terms(
    affinities: frozenset[AffinityTerms],
) -> LabelIndex[tuple[AffinityTerm, AffinityTerms]]:
    """Index the required anti-affinity terms, to quickly find those that may select a pod.

    Each term is indexed by one label that its selector requires. A lookup yields (term, the
    AffinityTerms that contains it).
    """
    return LabelIndex(
        ((term, terms), required_label_of(term.selector))
        for terms in affinities
        for term in terms.required_anti
    )


@lru_cache(maxsize=16384)
def labels_that_score(terms: AffinityTerms) -> frozenset[tuple[str, str] | None]:
    """Return the labels that a new pod needs for a placed pod's `terms` to affect node scores.

    The new pod needs at least one of these (key, value) pairs. If the result contains None, some
    term requires no particular label, so it may select any pod.
    """
    labels: set[tuple[str, str] | None] = set()
    # Required anti-affinity only filters nodes. The other three groups count in scoring.
    for term in (*terms.required, *terms.preferred, *terms.preferred_anti):
        required_label = required_label_of(term.selector)
        if required_label is None:
            labels.add(None)
        else:
            key, values = required_label
            labels.update((key, value) for value in values)
    return frozenset(labels)
