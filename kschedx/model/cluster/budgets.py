"""PodDisruptionBudgets: the pods that they cover, and how many must stay healthy.

Upstream: pkg/controller/disruption/disruption.go getPodsForPdb, getExpectedPodCount (v1.35.4).
Differences: none.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from kschedx.base.caching import LazyDict
from kschedx.base.record import Record
from kschedx.model.api.numbers import scaled_value
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.model.api.selectors import Selector, SelectorError, parse
from kschedx.model.cluster.label_index import LabelIndex, RequiredLabel, required_label_of
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace

ParsedBudget = tuple[str, PodDisruptionBudget, Selector]
"""A PodDisruptionBudget as ("namespace/name", the object, its parsed selector)."""


def by_namespace(
    budgets: Mapping[str, PodDisruptionBudget],
) -> LazyDict[str, LabelIndex[ParsedBudget] | None]:
    """Index the budgets of each namespace by label, on first use. Invalid selectors are skipped."""

    def index(namespace: str) -> LabelIndex[ParsedBudget] | None:
        found: list[tuple[ParsedBudget, RequiredLabel | None]] = []
        for key, budget in in_namespace(PodDisruptionBudget, budgets, namespace).items():
            with suppress(SelectorError):
                selector = parse(budget.spec.selector)
                found.append(((key, budget, selector), required_label_of(selector)))
        return LabelIndex(found) if found else None

    return LazyDict(index)


class BudgetIndex:
    """Finds the PodDisruptionBudgets that cover a pod.

    A budget without a selector covers no pod. A budget with an empty selector covers every pod in
    its namespace.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        self._selectors = by_namespace(budgets)
        self._cache: dict[tuple[str, ...], list[str]] = {}

    def covered(self, pods: Iterable[Pod]) -> dict[str, list[str]]:
        """Return the keys of those of the pods that each budget covers, by the budget's key."""
        found: dict[str, list[str]] = {}
        for pod in pods:
            for key in self.of(pod):
                found.setdefault(key, []).append(pod.key)
        return found

    def of(self, pod: Pod) -> list[str]:
        namespace = pod.metadata.namespace
        labels = pod.metadata.labels
        if (selectors := self._selectors[namespace]) is None:
            return []
        shape = namespace, *labels, *labels.values()  # that of its siblings, too
        known = self._cache.get(shape)
        if known is None:
            candidates = selectors.candidates(labels)
            known = [key for key, _, selector in candidates if selector.matches(labels)]
            self._cache[shape] = known
        return known


class Health(Record):
    """The pod counts in the status of a PodDisruptionBudget."""

    healthy: int
    desired: int
    """Number of pods that must stay healthy."""
    expected: int
    """Total number of pods that the budget should cover, whether healthy or not."""

    @property
    def allowed(self) -> int:
        return max(self.healthy - self.desired, 0) if self.expected > 0 else 0


def budget_health(spec: PodDisruptionBudgetSpec, healthy: int, expected: int) -> Health:
    """Compute a budget's status from its spec and its pod counts.

    Percentages are rounded up. A budget without minAvailable or maxUnavailable allows no eviction.
    """
    if spec.max_unavailable is not None:
        unavailable = scaled_value(spec.max_unavailable, expected, default=0, round_up=True)
        return Health(healthy, max(expected - unavailable, 0), expected)
    if spec.min_available is not None:
        desired = scaled_value(spec.min_available, expected, default=0, round_up=True)
        return Health(healthy, desired, expected)
    return Health(healthy, 0, 0)


def never_allows(spec: PodDisruptionBudgetSpec, pods: int) -> bool:
    """Return whether the budget allows no eviction even if all its pods are healthy."""
    return budget_health(spec, pods, pods).allowed == 0


def format_budget_limit(spec: PodDisruptionBudgetSpec) -> str:
    """Format the budget's limit, such as "minAvailable 2"."""
    if spec.max_unavailable is not None:
        return f"maxUnavailable {spec.max_unavailable}"
    if spec.min_available is not None:
        return f"minAvailable {spec.min_available}"
    return "no minAvailable or maxUnavailable"


def written_budgets(before: Snapshot, now: Snapshot) -> Iterator[PodDisruptionBudget]:
    """Yield the budgets that are new or have another spec. A simulation changes only the status."""
    for key in before.changed_keys(PodDisruptionBudget, now):
        old, new = (each.get(PodDisruptionBudget, key) for each in (before, now))
        if new and not (old and old.spec == new.spec):
            yield new
