"""The decisions of 1.11 in a simulation, which look again only at the nodes that have changed.

Tests check that they equal those of LegacyScheduler.session.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.work import Units, charge_work
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView, spec_text
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.decision import Decision, decision_of, sort_by_count
from kschedx.replay.engine.scheduler import Decisions, Scheduler
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.legacy.preemption import (
    DryRun,
    ExhaustedBudgets,
    dry_run,
    is_worth_trying,
    preempt,
)
from kschedx.replay.schedulers.legacy.rules import PredicateRules
from kschedx.replay.schedulers.legacy.wording import error_in

Prepare = Callable[[PodView, ClusterView], PredicateRules]
_MAX_CACHED_RESULTS: Final = 500_000
"""The limit for the results of predicates, of which each kind of pod has one per node."""
_MAX_STATES: Final = 3
"""Each order of events begins with the same state of the predicates, and then leaves it."""


class LegacyDecisions(Decisions):
    """Caches the rejections of pods that fit no node. Those are retried after every deletion."""

    def __init__(self, scheduler: Scheduler, prepare: Prepare) -> None:
        super().__init__(scheduler)
        self._prepare = prepare
        self._results: dict[tuple[str, str], list[_NodeResults]] = {}
        """For each kind of pod, the results with its last few states, the latest first."""

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        return {pod.key: self.decide(pod, cluster) for pod in pods}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        results = self._results_for(pod, cluster)
        if results is not None and not results.others:
            return results.refusal(cluster)
        return decision_of(self.scheduler.attempt(pod, cluster, every_rule=False))

    def _results_for(self, pod: PodView, cluster: ClusterView) -> _NodeResults | None:
        if not (self.scheduler.serves(pod) and cluster.nodes):
            return None
        predicates = self._prepare(pod, cluster)
        is_plain = not (predicates.not_checked or predicates.policy.always_check_all_predicates)
        if predicates.rejection or not is_plain:
            return None
        if sum(map(len, self._results.values())) * len(cluster.nodes) > _MAX_CACHED_RESULTS:
            self._results.clear()
        recent = self._results.setdefault((pod.namespace, spec_text(pod.pod.spec)), [])
        results = next((each for each in recent if each.hold_for(predicates)), None)
        results = results or _NodeResults(predicates)
        recent[:] = [results, *(each for each in recent if each is not results)][:_MAX_STATES]
        results.update(predicates, cluster)
        return results


class _NodeResults:
    """What the predicates and the dry runs of one kind of pod have found on each node."""

    def __init__(self, predicates: PredicateRules) -> None:
        self._predicates = predicates
        self._nodes: Mapping[str, NodeView] = {}
        self._budgets: Mapping[str, PodDisruptionBudget] = {}
        self._rejections: dict[str, tuple[str, frozenset[str]]] = {}
        """The predicate that rejects the pod, and the subjects of its causes."""
        self._potential: set[str] = set()
        self._dry_runs: dict[str, DryRun] = {}
        self.others: set[str] = set()
        """The nodes that fit the pod, or whose result is an error or unknown."""

    def hold_for(self, predicates: PredicateRules) -> bool:
        """Return whether the predicates have prepared the same, so that only the nodes differ."""
        own = self._predicates
        is_alike = own.pod.labels == predicates.pod.labels
        return is_alike and (own.plugins, own.states) == (predicates.plugins, predicates.states)

    def update(self, predicates: PredicateRules, cluster: ClusterView) -> None:
        before = self._predicates.nominated
        now = predicates.nominated
        held = (name for name in {**before, **now} if before.get(name) != now.get(name))
        for name in {*changed_keys(self._nodes, cluster.nodes), *held}:
            self._rejections.pop(name, None)
            self._dry_runs.pop(name, None)
            self._potential.discard(name)
            self.others.discard(name)
            if name in cluster.nodes:
                self._record(predicates.trace(cluster.nodes[name], every=False))
        self._predicates, self._nodes = predicates, cluster.nodes

    def _record(self, trace: NodeTrace) -> None:
        first = trace.first
        if first is None or first.outcome <= FilterResult.NOT_CHECKED or error_in(first):
            self.others.add(trace.node)
            return
        self._rejections[trace.node] = first.plugin, frozenset(c.subject() for c in first.causes)
        if is_worth_trying(self._predicates, trace):
            self._potential.add(trace.node)

    def refusal(self, cluster: ClusterView) -> Decision:
        """Return the decision for a pod that every node rejects."""
        charge_work(Units.NODE_FILTERED * len(cluster.nodes))
        self._follow_budgets(cluster.snapshot.all(PodDisruptionBudget))
        potential = tuple(filter(self._potential.__contains__, cluster.nodes))
        preemption = preempt(self._predicates, cluster, potential, self._dry_run)
        totals = Counter(self._rejections.values())
        causes = Counter[str]()
        for (_, subjects), nodes in totals.items():
            causes.update(dict.fromkeys(subjects, nodes))
        plugins = frozenset(plugin for plugin, _ in totals)
        count = len(cluster.nodes)
        unknown = preemption.unknown_reason
        return Decision((), plugins, sort_by_count(causes), count, preemption, unknown)

    def _follow_budgets(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        """Forget the dry runs if a budget has changed that they count: one that allows nothing."""
        before = self._budgets
        self._budgets = budgets
        versions = (
            each.get(key) for key in changed_keys(before, budgets) for each in (before, budgets)
        )
        if any(budget and budget.status.disruptions_allowed <= 0 for budget in versions):
            self._dry_runs = {}

    def _dry_run(
        self, predicates: PredicateRules, node: NodeView, budgets: ExhaustedBudgets
    ) -> DryRun:
        if node.name not in self._dry_runs:
            self._dry_runs[node.name] = dry_run(predicates, node, budgets)
        return self._dry_runs[node.name]
