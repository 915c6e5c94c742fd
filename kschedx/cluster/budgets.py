"""PodDisruptionBudgets: the pods that they cover, and how many must stay healthy.

Upstream: pkg/controller/disruption/disruption.go getPodsForPdb, getExpectedPodCount (v1.35.4).
Differences: none.
"""

from collections.abc import Iterable, Mapping

from kschedx.api.numbers import scaled_value
from kschedx.api.pod import Pod
from kschedx.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.api.record import Record
from kschedx.api.selectors import Selector, SelectorError, parse
from kschedx.cluster.label_index import LabelIndex, RequiredLabel, required_label_of

ParsedBudget = tuple[str, PodDisruptionBudget, Selector]
"""A PodDisruptionBudget as ("namespace/name", the object, its parsed selector)."""


def by_namespace(budgets: Iterable[PodDisruptionBudget]) -> dict[str, LabelIndex[ParsedBudget]]:
    """Index the budgets by namespace and label, skipping those with an invalid selector."""
    found: dict[str, list[tuple[ParsedBudget, RequiredLabel | None]]] = {}
    for budget in budgets:
        try:
            selector = parse(budget.spec.selector)
        except SelectorError:
            continue
        parsed = f"{budget.namespace}/{budget.name}", budget, selector
        found.setdefault(budget.namespace, []).append((parsed, required_label_of(selector)))
    return {namespace: LabelIndex(of_namespace) for namespace, of_namespace in found.items()}


class BudgetIndex:
    """Index of the PodDisruptionBudgets of a snapshot and the pods that each one covers.

    A budget without a selector covers no pod. A budget with an empty selector covers every pod in
    its namespace.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget], pods: Iterable[Pod]) -> None:
        self._selectors = by_namespace(budgets.values())
        self._cache: dict[tuple[str, ...], list[str]] = {}
        self.pods: dict[str, list[str]] = {}
        """Keys of the pods that each budget covers, by the budget's key."""
        for pod in pods if budgets else ():
            for key in self.of(pod):
                self.pods.setdefault(key, []).append(pod.key)

    def of(self, pod: Pod) -> list[str]:
        namespace, labels = pod.metadata.namespace, pod.metadata.labels
        if namespace not in self._selectors:
            return []
        shape = namespace, *labels, *labels.values()  # that of its siblings, too
        known = self._cache.get(shape)
        if known is None:
            candidates = self._selectors[namespace].candidates(labels)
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


def health(spec: PodDisruptionBudgetSpec, healthy: int, expected: int) -> Health:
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
    return health(spec, pods, pods).allowed == 0


def format_budget_limit(spec: PodDisruptionBudgetSpec) -> str:
    """Format the budget's limit, such as "minAvailable 2"."""
    if spec.max_unavailable is not None:
        return f"maxUnavailable {spec.max_unavailable}"
    if spec.min_available is not None:
        return f"minAvailable {spec.min_available}"
    return "no minAvailable or maxUnavailable"
