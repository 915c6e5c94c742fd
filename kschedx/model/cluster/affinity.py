"""Parsed inter-pod affinity terms, cached because many pods have equal ones.

Upstream: k8s.io/kube-scheduler framework types.go, AffinityTerm, GetAffinityTerms; kubernetes
pkg/scheduler/framework/types.go, PodInfo.Update (v1.35.4).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import lru_cache
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.label_syntax import join_errors
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.pod import Affinity, PodAffinity, PodAffinityTerm
from kschedx.model.api.selectors import NOTHING, Selector, SelectorError, parse
from kschedx.model.cluster.label_index import LabelIndex, required_label_of


class AffinityTerm:
    """A parsed (anti-)affinity term of one pod. Upstream: framework AffinityTerm."""

    __slots__ = ("namespace_selector", "namespaces", "selector", "topology_key", "weight")

    def __init__(self, term: PodAffinityTerm, own_namespace: str, weight: int = 0) -> None:
        """Parse the term. Raises SelectorError if one of its selectors is invalid."""
        self.topology_key = term.topology_key
        self.selector: Selector = parse(term.label_selector)
        self.namespace_selector: Selector = parse(term.namespace_selector)
        names = frozenset(term.namespaces)
        if not names and term.namespace_selector is None:
            names = frozenset((own_namespace,))
        self.namespaces: frozenset[str] = names
        self.weight = weight

    def matches(
        self, namespace: str, labels: Mapping[str, str], namespace_labels: Mapping[str, str]
    ) -> bool:
        return (
            namespace in self.namespaces or self.namespace_selector.matches(namespace_labels)
        ) and self.selector.matches(labels)

    def may_match(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return whether the term selects such a pod, if any namespaceSelector matches."""
        named = namespace in self.namespaces or self.namespace_selector is not NOTHING
        return named and self.selector.matches(labels)


class AffinityTerms(Record, eq=False):
    """A pod's parsed affinity and anti-affinity terms, both required and preferred.

    If a term is invalid, the field that would hold it is left empty, and `errors` says why.
    """

    required: tuple[AffinityTerm, ...] = ()
    required_anti: tuple[AffinityTerm, ...] = ()
    preferred: tuple[AffinityTerm, ...] = ()
    preferred_anti: tuple[AffinityTerm, ...] = ()
    errors: tuple[tuple[str, SelectorError], ...] = ()
    """The error of each group of terms that is invalid, with upstream's name for the group."""

    def error_message(self, minor: int) -> str:
        """Return the message of Kubernetes 1.<minor> for `errors`. Upstream: NewPodInfo."""
        return join_errors([f"{name}: {error.message(minor)}" for name, error in self.errors])


NO_TERMS: Final = AffinityTerms()


class _AffinityShape:
    """Cache key made of a pod's inter-pod affinity and its namespace."""

    __slots__ = ("affinity", "key", "namespace")

    def __init__(self, affinity: Affinity, namespace: str) -> None:
        self.affinity = affinity
        self.namespace = namespace
        self.key = (namespace, _side(affinity.pod_affinity), _side(affinity.pod_anti_affinity))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _AffinityShape) and self.key == other.key

    def __hash__(self) -> int:
        return hash(self.key)


def _side(side: PodAffinity | None) -> object:
    if side is None:
        return None
    preferred = tuple((w.weight, _term_shape(w.pod_affinity_term)) for w in side.preferred)
    return tuple(map(_term_shape, side.required)), preferred


def _term_shape(term: PodAffinityTerm) -> object:
    return (
        term.topology_key,
        _selector_shape(term.label_selector),
        term.namespaces,
        _selector_shape(term.namespace_selector),
    )


def _selector_shape(selector: LabelSelector | None) -> object:
    if selector is None:
        return None
    return tuple(selector.match_labels.items()), selector.match_expressions


@lru_cache(maxsize=16384)
def _parse_terms(shape: _AffinityShape) -> AffinityTerms:
    together = shape.affinity.pod_affinity
    apart = shape.affinity.pod_anti_affinity
    errors: list[tuple[str, SelectorError]] = []

    def parse_term(
        name: str, terms: Iterable[tuple[PodAffinityTerm, int]]
    ) -> tuple[AffinityTerm, ...]:
        try:
            return tuple(AffinityTerm(term, shape.namespace, weight) for term, weight in terms)
        except SelectorError as refused:
            errors.append((name, refused))
            return ()

    terms = (
        parse_term("requiredAffinityTerms", _required_terms(together)),
        parse_term("requiredAntiAffinityTerms", _required_terms(apart)),
        parse_term("preferredAffinityTerms", _preferred_terms(together)),
        parse_term("preferredAntiAffinityTerms", _preferred_terms(apart)),
    )
    return AffinityTerms(*terms, errors=tuple(errors))


def _required_terms(side: PodAffinity | None) -> Iterable[tuple[PodAffinityTerm, int]]:
    return ((term, 0) for term in side.required) if side else ()


def _preferred_terms(side: PodAffinity | None) -> Iterable[tuple[PodAffinityTerm, int]]:
    return ((w.pod_affinity_term, w.weight) for w in side.preferred) if side else ()


def affinity_terms(affinity: Affinity, namespace: str) -> AffinityTerms:
    """Parse the inter-pod affinity of a pod in this namespace.

    Equal inputs return the same object, so the result can be used as a key.
    """
    return _parse_terms(_AffinityShape(affinity, namespace))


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
    """Return labels of which a pod needs one for these terms to score it. None means any pod."""
    found: set[tuple[str, str] | None] = set()
    for term in (*terms.required, *terms.preferred, *terms.preferred_anti):
        label = required_label_of(term.selector)
        found.update([(label[0], value) for value in label[1]] if label else [None])
    return frozenset(found)
