"""A cache that speeds up simulations with kube-scheduler 1.11.

In a simulated rollout or drain, 1.11 retries every Pending pod after each deletion of a pod,
although few nodes have changed. This cache remembers why each node rejected a pod, and runs the
predicates (the filters of 1.11) again only on the changed nodes. It does the same for preemption's
"dry runs", each of which finds the pods to evict on one node.

Tests check that the decisions equal those of `LegacyScheduler.session`, which has no cache.
"""

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Final

from kschedx.base.overlay import changed_keys
from kschedx.base.work import Units, charge_work
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView, spec_text
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.decision import Decision, decision_of, sort_by_count
from kschedx.replay.engine.scheduler import Decisions, Scheduler
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.schedulers.legacy.preemption import (
    DryRunResult,
    ExhaustedBudgets,
    dry_run,
    is_worth_preempting_on,
    preempt,
)
from kschedx.replay.schedulers.legacy.rules import PredicateRules
from kschedx.replay.schedulers.legacy.wording import cycle_error_in

PreparePredicates = Callable[[PodView, ClusterView], PredicateRules]
"""A function that prepares the predicates for one pod in one state of the cluster."""
_MAX_CACHED_RESULTS: Final = 500_000
"""The cache is emptied when it has more results than this. Each entry has one result per node."""
_MAX_ENTRIES_PER_SPEC: Final = 3
"""How many cache entries are kept for one pod spec, each for another state of the predicates.

A simulation is repeated with several orders of events. Every run begins with the same state, so the
entry for that state is worth keeping after the state has changed.
"""


class LegacyDecisions(Decisions):
    """The scheduling decisions for a simulation, with a cache for pods that fit no node."""

    def __init__(self, scheduler: Scheduler, prepare: PreparePredicates) -> None:
        super().__init__(scheduler)
        self._prepare = prepare
        self._results: dict[tuple[str, str], list[_NodeResults]] = {}
        """The cache entries by (namespace, pod spec), the most recently used first."""

    def session(self, pods: Sequence[PodView], cluster: ClusterView) -> Mapping[str, Decision]:
        return {pod.key: self.decide(pod, cluster) for pod in pods}

    def decide(self, pod: PodView, cluster: ClusterView) -> Decision:
        results = self._results_for(pod, cluster)
        if results is not None and not results.not_rejecting:
            return results.decide_unschedulable(cluster)
        # Scores and errors are not cached, so all other cases take a full scheduling cycle.
        return decision_of(self.scheduler.attempt(pod, cluster, every_rule=False))

    def _results_for(self, pod: PodView, cluster: ClusterView) -> _NodeResults | None:
        """Return the pod's cache entry, updated for `cluster`; None if the cache does not apply."""
        if not (self.scheduler.serves(pod) and cluster.nodes):
            return None
        predicates = self._prepare(pod, cluster)
        # An entry holds one certain rejection for each node. It cannot represent a pod that fails
        # before any node is tried, checks that kschedx cannot make, or several rejections per node.
        if (
            predicates.prefilter_rejection
            or predicates.not_checked
            or predicates.policy.always_check_all_predicates
        ):
            return None

        entry_count = sum(map(len, self._results.values()))
        if entry_count * len(cluster.nodes) > _MAX_CACHED_RESULTS:
            self._results.clear()
        recent = self._results.setdefault((pod.namespace, spec_text(pod.pod.spec)), [])
        results = next((entry for entry in recent if entry.is_valid_for(predicates)), None)
        if results is None:
            results = _NodeResults(predicates)
        older = [entry for entry in recent if entry is not results]
        recent[:] = [results, *older][:_MAX_ENTRIES_PER_SPEC]
        results.update(predicates, cluster)
        return results


class _NodeResults:
    """A cache entry: the results of the predicates and of the dry runs on each node.

    Pods with the same namespace, spec and labels share an entry.
    """

    def __init__(self, predicates: PredicateRules) -> None:
        self._predicates = predicates
        self._nodes: Mapping[str, NodeView] = {}
        self._budgets: Mapping[str, PodDisruptionBudget] = {}
        self._rejections: dict[str, tuple[str, frozenset[str]]] = {}
        """By node name: the predicate that rejects the pod, and reasons like "insufficient cpu"."""
        self._nodes_to_try: set[str] = set()
        """The nodes that reject the pod, and on which 1.11 would try preemption."""
        self._dry_runs: dict[str, DryRunResult] = {}
        self.not_rejecting: set[str] = set()
        """The nodes that fit the pod, or whose result is an error or unknown."""

    def is_valid_for(self, predicates: PredicateRules) -> bool:
        """Return whether `predicates` would give the cached results on every unchanged node."""
        cached = self._predicates
        if cached.pod.labels != predicates.pod.labels:
            return False
        return (cached.plugins, cached.states) == (predicates.plugins, predicates.states)

    def update(self, predicates: PredicateRules, cluster: ClusterView) -> None:
        """Run the predicates again on the nodes that have changed since the last update."""
        # Pods that are nominated to a node take up room there, so a new nomination is a change too.
        before = self._predicates.nominated_pods_by_node
        now = predicates.nominated_pods_by_node
        renominated = (name for name in {**before, **now} if before.get(name) != now.get(name))
        for name in {*changed_keys(self._nodes, cluster.nodes), *renominated}:
            self._rejections.pop(name, None)
            self._dry_runs.pop(name, None)
            self._nodes_to_try.discard(name)
            self.not_rejecting.discard(name)
            if name in cluster.nodes:
                self._record(predicates.trace(cluster.nodes[name], every=False))
        self._predicates = predicates
        self._nodes = cluster.nodes

    def _record(self, trace: NodeTrace) -> None:
        """Store the result of the predicates on one node."""
        verdict = trace.reported_verdict
        # Is there no sure rejection? The outcomes up to NOT_CHECKED mean "fits" or "unknown".
        if (
            verdict is None
            or verdict.outcome <= FilterResult.NOT_CHECKED
            or cycle_error_in(verdict)
        ):
            self.not_rejecting.add(trace.node)
            return
        reasons = frozenset(cause.short_label() for cause in verdict.causes)
        self._rejections[trace.node] = (verdict.plugin, reasons)
        if is_worth_preempting_on(self._predicates, trace):
            self._nodes_to_try.add(trace.node)

    def decide_unschedulable(self, cluster: ClusterView) -> Decision:
        """Return the decision for a pod that every node rejects, including any preemption."""
        charge_work(Units.NODE_FILTERED * len(cluster.nodes))
        self._update_budgets(cluster.snapshot.all(PodDisruptionBudget))
        nodes_to_try = tuple(filter(self._nodes_to_try.__contains__, cluster.nodes))
        preemption = preempt(self._predicates, cluster, nodes_to_try, self._cached_dry_run)

        nodes_per_rejection = Counter(self._rejections.values())
        nodes_per_reason = Counter[str]()
        for (_, reasons), node_count in nodes_per_rejection.items():
            nodes_per_reason.update(dict.fromkeys(reasons, node_count))
        return Decision(
            best_nodes=(),
            rejecting_plugins=frozenset(plugin for plugin, _ in nodes_per_rejection),
            node_count_by_cause=sort_by_count(nodes_per_reason),
            node_count=len(cluster.nodes),
            preemption=preemption,
            unknown_reason=preemption.unknown_reason,
        )

    def _update_budgets(self, budgets: Mapping[str, PodDisruptionBudget]) -> None:
        """Store the current PodDisruptionBudgets, and forget the dry runs if they may be stale.

        Preemption in 1.11 considers only budgets that allow no disruption. A change therefore
        matters only if the budget allows none before the change or after it.
        """
        before = self._budgets
        self._budgets = budgets
        for key in changed_keys(before, budgets):
            for budget in (before.get(key), budgets.get(key)):
                if budget and budget.status.disruptions_allowed <= 0:
                    self._dry_runs = {}
                    return

    def _cached_dry_run(
        self, predicates: PredicateRules, node: NodeView, budgets: ExhaustedBudgets
    ) -> DryRunResult:
        if node.name not in self._dry_runs:
            self._dry_runs[node.name] = dry_run(predicates, node, budgets)
        return self._dry_runs[node.name]
