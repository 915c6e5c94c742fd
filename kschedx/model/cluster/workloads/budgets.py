"""PodDisruptionBudgets: the pods that they cover, and how many must stay healthy.

To tell whether a pod may be evicted, as in a drain, one needs the budgets that select the pod and
the number of disruptions that each allows. In a simulation the stored status of a budget is soon
out of date, so `budget_health` computes it as the disruption controller does.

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
from kschedx.model.api.selectors import Selector, SelectorError, parse_label_selector
from kschedx.model.cluster.views.label_index import LabelIndex, RequiredLabel, required_label_of
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace

ParsedBudget = tuple[str, PodDisruptionBudget, Selector]
"""A PodDisruptionBudget as ("namespace/name", the object, its parsed selector)."""


def index_budgets_by_namespace(
    budgets: Mapping[str, PodDisruptionBudget],
) -> LazyDict[str, LabelIndex[ParsedBudget] | None]:
    """Index the budgets of each namespace by label, on first use.

    `budgets` is keyed by "namespace/name". Budgets with an invalid selector are skipped. A
    namespace without budgets gives None.
    """

    def index(namespace: str) -> LabelIndex[ParsedBudget] | None:
        entries: list[tuple[ParsedBudget, RequiredLabel | None]] = []
        for key, budget in in_namespace(PodDisruptionBudget, budgets, namespace).items():
            with suppress(SelectorError):
                selector = parse_label_selector(budget.spec.selector)
                entries.append(((key, budget, selector), required_label_of(selector)))
        return LabelIndex(entries) if entries else None

    return LazyDict(index)


class BudgetIndex:
    """Finds the PodDisruptionBudgets that cover a pod.

    A budget without a selector covers no pod. A budget with an empty selector covers every pod in
    its namespace.
    """

    def __init__(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        self._selectors = index_budgets_by_namespace(budgets)
        self._cache: dict[tuple[str, ...], list[str]] = {}

    def pods_by_budget(self, pods: Iterable[Pod]) -> dict[str, list[str]]:
        """Return the keys of the pods that each budget covers, by the budget's key.

        Budgets that cover none of the `pods` are left out.
        """
        pods_by_budget: dict[str, list[str]] = {}
        for pod in pods:
            for budget_key in self.covering(pod):
                pods_by_budget.setdefault(budget_key, []).append(pod.key)
        return pods_by_budget

    def covering(self, pod: Pod) -> list[str]:
        """Return the keys ("namespace/name") of the budgets that cover the pod."""
        namespace = pod.metadata.namespace
        labels = pod.metadata.labels
        if (selectors := self._selectors[namespace]) is None:
            return []
        # The replicas of a workload have the same labels, and so share one cache entry.
        cache_key = (namespace, *labels, *labels.values())
        budget_keys = self._cache.get(cache_key)
        if budget_keys is None:
            candidates = selectors.candidates(labels)
            budget_keys = [key for key, _, selector in candidates if selector.matches(labels)]
            self._cache[cache_key] = budget_keys
        return budget_keys


class BudgetHealth(Record):
    """The pod counts in the status of a PodDisruptionBudget."""

    healthy: int
    desired_healthy: int
    """Number of pods that must stay healthy."""
    expected: int
    """Total number of pods that the budget should cover, whether healthy or not."""

    @property
    def disruptions_allowed(self) -> int:
        """The number of evictions that the budget allows, as in `status.disruptionsAllowed`."""
        return max(self.healthy - self.desired_healthy, 0) if self.expected > 0 else 0


def budget_health(spec: PodDisruptionBudgetSpec, healthy: int, expected: int) -> BudgetHealth:
    """Compute a budget's status from its spec and its pod counts.

    Percentages are rounded up. A budget without minAvailable or maxUnavailable allows no eviction.
    """
    if spec.max_unavailable is not None:
        unavailable = scaled_value(spec.max_unavailable, expected, default=0, round_up=True)
        return BudgetHealth(healthy, max(expected - unavailable, 0), expected)
    if spec.min_available is not None:
        desired = scaled_value(spec.min_available, expected, default=0, round_up=True)
        return BudgetHealth(healthy, desired, expected)
    return BudgetHealth(healthy, 0, 0)


def never_allows_eviction(spec: PodDisruptionBudgetSpec, pods: int) -> bool:
    """Return whether a budget over this many `pods` allows no eviction even if all are healthy."""
    return budget_health(spec, pods, pods).disruptions_allowed == 0


def forbids_every_eviction(spec: PodDisruptionBudgetSpec) -> bool:
    """Return whether a budget allows no eviction, however many pods it has."""
    return spec.max_unavailable in (0, "0%") or spec.min_available == "100%"


def needs_replica_count(spec: PodDisruptionBudgetSpec) -> bool:
    """Return whether the budget's limit refers to the replicas of its pods' controllers."""
    return spec.max_unavailable is not None or isinstance(spec.min_available, str)


def format_budget_limit(spec: PodDisruptionBudgetSpec) -> str:
    """Format the budget's limit, such as "minAvailable 2"."""
    if spec.max_unavailable is not None:
        return f"maxUnavailable {spec.max_unavailable}"
    if spec.min_available is not None:
        return f"minAvailable {spec.min_available}"
    return "no minAvailable or maxUnavailable"


def new_or_changed_budgets(before: Snapshot, now: Snapshot) -> Iterator[PodDisruptionBudget]:
    """Yield the budgets in `now` that are not in `before`, or had a different spec there.

    A different status does not count, because a simulation updates the status by itself.
    """
    for key in before.changed_keys(PodDisruptionBudget, now):
        old = before.get(PodDisruptionBudget, key)
        new = now.get(PodDisruptionBudget, key)
        if new is not None and (old is None or old.spec != new.spec):
            yield new
