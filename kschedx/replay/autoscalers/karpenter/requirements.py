"""Karpenter's requirements on node labels, which are intersected as pods are added to a node.

Karpenter describes NodePools, instance types, pods and nodes in one way: by the set of values that
each node label may have. If a NodePool allows "zone in (a, b)" and a pod requires "zone notin (a)",
their intersection "zone in (b)" is what a new node for that pod must meet.

Upstream: sigs.k8s.io/karpenter pkg/scheduling/{requirement,requirements}.go (v1.15.0).
"""

from collections.abc import Iterable, Mapping
from functools import lru_cache, partial
from typing import Final

from kschedx.base.caching import cached_by_identity
from kschedx.base.record import Record, replace
from kschedx.model.api.karpenter import FlexibleRequirement
from kschedx.model.api.numbers import MAX_INT64, parse_integer
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import (
    DOES_NOT_EXIST,
    EXISTS,
    GREATER_THAN,
    IN,
    LESS_THAN,
    NOT_IN,
    NodeSelectorRequirement,
)
from kschedx.model.ecosystem.karpenter import ALIASES, AZURE_DISK_ZONE, AZURE_NO_ZONE

_AT_LEAST: Final = "Gte"
AT_MOST: Final = "Lte"
"""Gte and Lte are operators that Karpenter has in addition to those of Kubernetes."""


class KarpenterRequirement(Record):
    """The set of values that one node label may have."""

    key: str
    values: frozenset[str] = frozenset()
    excludes_values: bool = False
    """Whether `values` lists the forbidden values instead of the allowed ones."""
    at_least: int | None = None
    """The inclusive lower bound for a label with an integer value; None if there is none."""
    at_most: int | None = None
    """The inclusive upper bound for a label with an integer value; None if there is none."""
    min_values: int | None = None
    """The minimum number of distinct values that have to remain available (minValues)."""

    def allows(self, value: str) -> bool:
        is_listed = value in self.values
        is_in_set = not is_listed if self.excludes_values else is_listed
        return is_in_set and _is_within_bounds(value, self.at_least, self.at_most)

    def intersect(self, other: KarpenterRequirement) -> KarpenterRequirement:
        """Return the requirement that allows only the values which both requirements allow."""
        low, high = _tightest_bounds(self, other)
        min_values = max(
            (n for n in (self.min_values, other.min_values) if n is not None), default=None
        )
        if low is not None and high is not None and low > high:
            return KarpenterRequirement(self.key, min_values=min_values)  # allows no value
        is_complement = self.excludes_values and other.excludes_values
        if is_complement:
            values = self.values | other.values
        elif self.excludes_values:
            values = other.values - self.values
        elif other.excludes_values:
            values = self.values - other.values
        else:
            values = self.values & other.values
        if low is not None or high is not None:
            values = frozenset(value for value in values if _is_within_bounds(value, low, high))
        if not is_complement:  # the bounds have been applied to the list of allowed values
            low = high = None
        return KarpenterRequirement(self.key, values, is_complement, low, high, min_values)

    def intersects(self, other: KarpenterRequirement) -> bool:
        """Return whether some value is allowed by both requirements."""
        low, high = _tightest_bounds(self, other)
        if low is not None and high is not None and low > high:
            return False
        if self.excludes_values and other.excludes_values:
            return True
        if self.excludes_values or other.excludes_values:
            listed, excluded = (other, self) if self.excludes_values else (self, other)
            values = listed.values - excluded.values
        else:
            values = self.values & other.values
        if low is None and high is None:
            return bool(values)
        return any(_is_within_bounds(value, low, high) for value in values)

    @property
    def operator(self) -> str:
        """The requirement's operator: In, NotIn, Exists or DoesNotExist.

        A requirement that has only a numeric bound, such as Gt, counts as Exists.
        """
        if self.excludes_values:
            return NOT_IN if self.values else EXISTS
        return IN if self.values else DOES_NOT_EXIST


Requirements = Mapping[str, KarpenterRequirement]
"""Requirements on a node's labels, by label key."""


def _tightest_bounds(
    first: KarpenterRequirement, second: KarpenterRequirement
) -> tuple[int | None, int | None]:
    """Return the higher of the lower bounds, and the lower of the upper bounds."""
    low = first.at_least
    high = first.at_most
    if low is None or (second.at_least is not None and second.at_least > low):
        low = second.at_least
    if high is None or (second.at_most is not None and second.at_most < high):
        high = second.at_most
    return low, high


def _is_within_bounds(value: str, low: int | None, high: int | None) -> bool:
    """Return whether the value is within the bounds. If there is a bound, it must be an integer."""
    if low is None and high is None:
        return True
    number = parse_integer(value)
    if number is None:
        return False
    return (low is None or number >= low) and (high is None or number <= high)


@lru_cache(maxsize=65536)
def exact_requirement(key: str, *values: str) -> KarpenterRequirement:
    """Return a requirement that allows only the given values for the label `key`.

    If no values are given, the label must be absent.
    """
    return KarpenterRequirement(ALIASES.get(key, key), _normalize_values(key, values))


def _normalize_values(key: str, values: Iterable[str]) -> frozenset[str]:
    if key == AZURE_DISK_ZONE:
        # For "no zone", Azure's disk driver writes "", while the node's zone label has "0".
        return frozenset(value or AZURE_NO_ZONE for value in values)
    return frozenset(values)


@lru_cache
def any_value_requirement(key: str) -> KarpenterRequirement:
    """Return a requirement that allows any value for the label."""
    return KarpenterRequirement(key, excludes_values=True)


@lru_cache(maxsize=65536)
def requirement_of(item: NodeSelectorRequirement) -> KarpenterRequirement:
    """Convert a node selector requirement of a pod, NodePool or instance type."""
    key = ALIASES.get(item.key, item.key)
    min_values = item.min_values if isinstance(item, FlexibleRequirement) else None
    if item.operator in (IN, DOES_NOT_EXIST):
        values = _normalize_values(item.key, item.values if item.operator == IN else ())
        return KarpenterRequirement(key, values, min_values=min_values)
    if item.operator in (GREATER_THAN, LESS_THAN, _AT_LEAST, AT_MOST):
        return _bound_requirement(
            key, item.operator, parse_integer(item.values[0]) or 0, min_values
        )
    # NotIn forbids its values, and Exists forbids none.
    values = _normalize_values(item.key, item.values if item.operator == NOT_IN else ())
    return KarpenterRequirement(key, values, excludes_values=True, min_values=min_values)


def _bound_requirement(
    key: str, operator: str, bound: int, min_values: int | None
) -> KarpenterRequirement:
    """Convert Gt, Lt, Gte or Lte to a requirement with an inclusive bound."""
    if operator == GREATER_THAN:
        if bound == MAX_INT64:  # no 64-bit integer is greater, so no value is allowed
            return KarpenterRequirement(key)
        bound += 1
    if operator == LESS_THAN:
        bound -= 1
    requirement = KarpenterRequirement(key, excludes_values=True, min_values=min_values)
    if operator in (GREATER_THAN, _AT_LEAST):
        return replace(requirement, at_least=bound)
    return replace(requirement, at_most=bound)


def intersect_requirements(
    base: Requirements, more: Iterable[KarpenterRequirement]
) -> dict[str, KarpenterRequirement]:
    """Return the base requirements intersected with the additional ones."""
    result = dict(base)
    for requirement in more:
        existing = result.setdefault(requirement.key, requirement)
        if existing is not requirement:
            result[requirement.key] = requirement.intersect(existing)
    return result


def requirements_from_selector(
    items: Iterable[NodeSelectorRequirement],
) -> dict[str, KarpenterRequirement]:
    """Convert node selector requirements, intersecting those that have the same key."""
    return intersect_requirements({}, map(requirement_of, items))


def requirements_from_labels(labels: Mapping[str, str]) -> dict[str, KarpenterRequirement]:
    """Return requirements that allow exactly these label values."""
    return intersect_requirements(
        {}, (exact_requirement(key, value) for key, value in labels.items())
    )


def requirements_of_pod(pod: Pod, *, preferences: bool) -> Requirements:
    """Return a pod's requirements on node labels.

    They come from its `nodeSelector` and the first term of its required node affinity. If
    `preferences` is set, the preferred term with the highest weight is included. The other terms
    are ignored here. Karpenter tries them later if the pod does not fit.
    """
    return _cached_requirements[preferences](pod.spec)


def _requirements_of_spec(spec: PodSpec, *, preferences: bool) -> Requirements:
    result = requirements_from_labels(spec.node_selector)
    affinity = spec.node_affinity
    if affinity is None:
        return result
    if preferences and affinity.preferred:
        heaviest = max(affinity.preferred, key=lambda term: term.weight)
        result = intersect_requirements(
            result, requirements_from_selector(heaviest.preference.match_expressions).values()
        )
    if affinity.required is not None and affinity.required.node_selector_terms:
        first = affinity.required.node_selector_terms[0]
        result = intersect_requirements(
            result, requirements_from_selector(first.match_expressions).values()
        )
    return result


_cached_requirements: Final = {
    preferences: cached_by_identity(partial(_requirements_of_spec, preferences=preferences), 4096)
    for preferences in (False, True)
}
"""`_requirements_of_spec` with a cache, because each pass reads the same Pending pods again."""
