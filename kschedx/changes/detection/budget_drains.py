"""Drains single nodes to learn which of them a PodDisruptionBudget blocks.

A budget of a large workload has pods on hundreds of nodes, and each drain is a simulation. So a
node is left out if a fuller one like it could be drained, and its own pods have ample room.
"""

from collections import Counter
from collections.abc import Callable, Hashable
from functools import cached_property
from typing import Final

from kschedx.base.record import Record
from kschedx.base.work import extra_work_limit
from kschedx.changes.detection.uncounted_budgets import is_evicted_in_drain, pods_against_count
from kschedx.changes.scenarios.drain.blocked_pods import blocked_summary
from kschedx.changes.scenarios.drain.description import describe_drain
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.changes.scenarios.drain.maintenance import Maintenance
from kschedx.changes.scenarios.drain.report import BlockedPod, DrainRun
from kschedx.changes.scenarios.drain.variants import may_all_budgets_be_lifted
from kschedx.changes.scenarios.summary import Summary
from kschedx.changes.verdicts.risk import ChangeOutcome
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.workloads.budgets import budget_health
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.initial_state import InitialState
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.placing import has_ample_room

DRAIN_OPTIONS: Final = DrainOptions(ignore_daemonsets=True, delete_emptydir_data=True, force=True)
"""The flags of the simulated drains. With them, kubectl itself refuses no pod."""
_WORK_PER_BUDGET: Final = 2
"""The multiple of `MAX_EXTRA_WORK` after which only nodes of a new kind are drained."""


class DrainedNodes(Record):
    """What the drains have shown about one budget."""

    blocked: dict[str, list[BlockedPod]]
    """The nodes whose drains the budget blocks, each with the pods that stay."""
    untried: list[str]
    """The nodes that it may block too, but for which the work limit left no simulation."""


class BudgetDrains:
    """Simulates and caches the drains of single nodes in one state of the cluster.

    `cluster` returns that state. It is a function, so that the snapshot is built only if needed.
    Without `drains_each_node`, a budget gets only one drain, and only if it allows no eviction at
    all. That is affordable for all budgets of a cluster.
    """

    def __init__(
        self, plane: ControlPlane, cluster: Callable[[], Snapshot], *, drains_each_node: bool = True
    ) -> None:
        self._drains_each_node = drains_each_node
        self._plane = plane
        self._cluster = cluster
        self._runs: dict[str, DrainRun] = {}
        self._has_room: dict[tuple[Hashable, int], bool] = {}
        self.summaries: dict[str, Summary] = {}
        """For each node whose drain is sure to get stuck, the explanation of `simulate-drain`."""

    @cached_property
    def _state(self) -> InitialState:
        return self._plane.initial_state(self._cluster())

    def count_pods(self, key: str) -> int:
        """Return the number of active pods that the budget "namespace/name" covers."""
        return sum(live.active for live in self._state.pods_of_budget(key))

    def cannot_count(self, budget: PodDisruptionBudget) -> bool:
        """Return whether a budget blocks drains, because it cannot count its pods."""
        pods = self._state.pods_of_budget(key_of(budget))
        return bool(pods_against_count(budget, pods, self._state.store.workloads))

    def pods_over_allowance(self, budget: PodDisruptionBudget, wanted: int) -> Counter[str]:
        """Count a budget's pods on each node that has more of them than may be evicted at once.

        `wanted` is the total number of replicas that the budget covers.
        """
        state = self._state
        pods = self._running_pods(budget)
        allowed = budget_health(
            budget.spec, sum(live.ready for live in pods), wanted
        ).disruptions_allowed
        if budget.status.sync_failed or any(
            is_one_per_node(live.pod) or len(state.budgets.covering(live.pod)) > 1 for live in pods
        ):
            # With a failed sync, a pod of a DaemonSet or one under two budgets, the API server may
            # refuse an eviction whatever the numbers say.
            allowed = 0
        nodes = state.cluster.nodes  # a pod can outlive its node
        pods_by_node = Counter(live.node for live in pods if live.node in nodes)
        if not self._drains_each_node:
            evicted_from = {live.node for live in pods if is_evicted_in_drain(live)}
            first = sorted(evicted_from & pods_by_node.keys())[:1]
            return Counter({node: pods_by_node[node] for node in first if not allowed})
        return Counter({node: count for node, count in pods_by_node.items() if count > allowed})

    def drain_each(self, budget: PodDisruptionBudget, wanted: int) -> DrainedNodes:
        """Drain each node that has more of a budget's pods than may be evicted at once."""
        counts = self.pods_over_allowance(budget, wanted)
        pods_by_node: dict[str, list[LivePod]] = {}
        for live in self._running_pods(budget):
            pods_by_node.setdefault(live.node, []).append(live)
        is_out_of_work = extra_work_limit(_WORK_PER_BUDGET)
        drained = DrainedNodes({}, [])
        fullest_of_kind: dict[Hashable, str] = {}
        for node in sorted(counts, key=lambda node: (-counts[node], node)):
            pods = pods_by_node[node]
            fullest = fullest_of_kind.setdefault(self._kind_of_node(node, pods), node)
            if node != fullest:
                if fullest not in drained.blocked and self._fit_elsewhere(node, pods):
                    continue
                if node not in self._runs and is_out_of_work():
                    drained.untried.append(node)
                    continue
            staying_pods = [pod for pod in self.run(node).blocked if key_of(budget) in pod.budgets]
            # `run` has given the node a summary only if its drain is sure to get stuck.
            if staying_pods and node in self.summaries:
                drained.blocked[node] = staying_pods
        return drained

    def run(self, node: str) -> DrainRun:
        """Return the simulated drain of a node. If it is sure to get stuck, add to `summaries`."""
        if node not in self._runs:
            simulated = Maintenance(self._plane, self._cluster(), (node,), DRAIN_OPTIONS).simulate()
            run = self._runs[node] = describe_drain(simulated)
            if run.outcome is ChangeOutcome.STUCK and not may_all_budgets_be_lifted(simulated):
                self.summaries[node] = blocked_summary(simulated, certain=True)
        return self._runs[node]

    def _running_pods(self, budget: PodDisruptionBudget) -> list[LivePod]:
        pods = self._state.pods_of_budget(key_of(budget))
        return [live for live in pods if live.node and live.active]

    def _kind_of_node(self, node: str, pods: list[LivePod]) -> Hashable:
        """Return a key that is equal for nodes whose `pods` have the same places to go."""
        cluster = self._state.cluster
        zone = cluster.nodes[node].labels.get(ZONE)
        owners = frozenset((live.owner, live.ready) for live in pods)
        return pools_of(cluster).by_node[node].name, zone, owners

    def _fit_elsewhere(self, node: str, pods: list[LivePod]) -> bool:
        """Return whether the replacements of these pods of a node all have ample room."""
        cluster = self._state.cluster
        view = cluster.nodes[node]
        rivals = len(view.pods) - len(view.daemon_pods) + len(cluster.waiting)
        for live in pods:
            if is_one_per_node(live.pod):
                continue
            # The replicas of a controller are alike. Pods with an ordinal have their own volumes.
            key = live.owner if live.ordinal is None else live.key, rivals
            if key not in self._has_room:
                scheduler = self._plane.scheduler_for(live.pod)
                self._has_room[key] = has_ample_room(live.pod, cluster, scheduler, rivals)
            if not self._has_room[key]:
                return False
        return True
