"""Disruption budgets: which pods they cover, and how many of these must stay healthy.

Upstream: pkg/controller/disruption/disruption.go getPodsForPdb, getExpectedPodCount (v1.35.4).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from kschedx.api.numbers import scaled_value
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.api.record import Record
from kschedx.api.selectors import Selector, SelectorError, parse
from kschedx.cluster.label_index import LabelIndex, Pin, pin_of

_Parsed = tuple[str, PodDisruptionBudget, Selector]


def by_namespace(budgets: Iterable[PodDisruptionBudget]) -> dict[str, LabelIndex[_Parsed]]:
    """Each budget with its key and its selector, unless the selector is invalid."""
    found: dict[str, list[tuple[_Parsed, Pin | None]]] = {}
    for budget in budgets:
        try:
            selector = parse(budget.spec.selector)
        except SelectorError:
            continue
        parsed = f"{budget.namespace}/{budget.name}", budget, selector
        found.setdefault(budget.namespace, []).append((parsed, pin_of(selector)))
    return {namespace: LabelIndex(own) for namespace, own in found.items()}


class BudgetIndex:
    """The budgets of a snapshot, and the pods that each covers in it.

    An absent selector covers no pod, an empty one every pod of the namespace.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget], pods: Iterable[Pod]) -> None:
        self._selectors = by_namespace(budgets.values())
        self._known: dict[tuple[str, frozenset[tuple[str, str]]], list[str]] = {}
        self.pods: dict[str, list[str]] = {}
        """Budget -> the keys of its pods."""
        for pod in pods:
            for key in self.of(pod):
                self.pods.setdefault(key, []).append(pod.key)

    def of(self, pod: Pod) -> list[str]:
        """The keys of the budgets that cover the pod."""
        if pod.namespace not in self._selectors:
            return []
        shape = pod.namespace, frozenset(pod.labels.items())  # that of its siblings, too
        known = self._known.get(shape)
        if known is None:
            own = self._selectors[pod.namespace].near(pod.labels)
            known = [key for key, _, selector in own if selector.matches(pod.labels)]
            self._known[shape] = known
        return known


class Health(Record):
    """What a budget's status reports of its pods."""

    healthy: int
    desired: int
    """How many pods must stay healthy."""
    expected: int
    """How many pods there should be."""

    @property
    def allowed(self) -> int:
        """How many healthy pods may be evicted."""
        return max(self.healthy - self.desired, 0) if self.expected > 0 else 0


def health(spec: PodDisruptionBudgetSpec, healthy: int, expected: int) -> Health:
    """Percentages are rounded up. A budget without a number allows no eviction."""
    if spec.max_unavailable is not None:
        unavailable = scaled_value(spec.max_unavailable, expected, default=0, round_up=True)
        return Health(healthy, max(expected - unavailable, 0), expected)
    if spec.min_available is not None:
        desired = scaled_value(spec.min_available, expected, default=0, round_up=True)
        return Health(healthy, desired, expected)
    return Health(healthy, 0, 0)


def never_allows(spec: PodDisruptionBudgetSpec, pods: int) -> bool:
    """Whether no pod may be evicted even while all of so many are healthy."""
    return health(spec, pods, pods).allowed == 0


def rule(spec: PodDisruptionBudgetSpec) -> str:
    """Such as "minAvailable 2"."""
    if spec.max_unavailable is not None:
        return f"maxUnavailable {spec.max_unavailable}"
    if spec.min_available is not None:
        return f"minAvailable {spec.min_available}"
    return "no minAvailable or maxUnavailable"
