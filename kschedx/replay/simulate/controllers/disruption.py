"""Simulates the disruption controller, which keeps the status of PodDisruptionBudgets current.

A simulated drain may evict a pod only while the pod's budget has `disruptionsAllowed` above 0. So
the status must follow the pods as they are evicted and replaced. A budget is named by its key,
"namespace/name". `BudgetHealth` holds its numbers of healthy, desired and expected pods. The
snapshot is the cluster as it was read, from which the simulation starts.

Upstream: pkg/controller/disruption/disruption.go trySync, getExpectedScale, countHealthyPods
(v1.35.4).
Differences: a budget keeps its status from the snapshot until one of its pods changes. It keeps
that status throughout if the snapshot lacks the replica count of a workload that it covers. Entries
in `disruptedPods` do not expire.
"""

from collections.abc import Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.workloads.budgets import (
    BudgetHealth,
    BudgetIndex,
    budget_health,
    needs_replica_count,
)
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

KINDS_WITHOUT_SCALE: Final = frozenset(
    k.kind_name for k in WORKLOADS if not issubclass(k, Scalable)
)
"""The workload kinds without a `replicas` field, such as DaemonSet.

A disruption budget cannot derive its expected number of pods from them.
"""


_KINDS_WITH_KNOWN_SCALE: Final = ("ReplicaSet", "ReplicationController", "StatefulSet")
"""The kinds of pod owners whose replica count the disruption controller always finds."""


class DisruptionController:
    """Keeps the status of the disruption budgets up to date in one simulation."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._covered_pod_keys: dict[str, set[str]] = {}
        """The keys of the pods that each budget currently covers."""
        self._baselines: dict[str, tuple[PodDisruptionBudget, BudgetHealth | None]] = {}
        """Each budget and its health when it was first counted or last rewritten, by budget key.

        While the health is unchanged, the budget keeps the status that it has here. If the health
        is None, the budget cannot be counted, and its status never changes.
        """

    def sync(self) -> None:
        """Update the disruption budgets that cover any changed pod."""
        world = self._world
        changed_pods = list(world.changed_pods.values())
        world.changed_pods.clear()
        if not changed_pods or not world.snapshot.all(PodDisruptionBudget):
            return
        index = world.budgets
        affected_keys: dict[str, None] = {}  # an ordered set
        for live in changed_pods:
            for key in index.covering(live.pod):
                affected_keys[key] = None
                if key not in self._covered_pod_keys:
                    self._covered_pod_keys[key] = set(world.initial.pod_keys_of_budget(key))
                if live.key in world.store.pods:
                    self._covered_pod_keys[key].add(live.key)
                else:
                    self._covered_pod_keys[key].discard(live.key)
        recomputed = [self._recompute_status(key) for key in affected_keys]
        changed_budgets = [budget for budget in recomputed if budget is not None]
        if changed_budgets:
            world.set_objects(changed_budgets)

    def recount(self, keys: Iterable[str]) -> None:
        """Compute the status of these budgets from the pods at the start of the simulation.

        The status in the snapshot may be stale or missing. A budget that the simulation has already
        counted is left as it is.
        """
        world = self._world
        initial = world.initial
        changed_budgets = []
        for key in keys:
            if key in self._baselines:
                continue
            budget = world.snapshot.all(PodDisruptionBudget)[key]
            health = _count_health(budget, initial.pods_of_budget(key), initial.store.workloads)
            if health is None:  # the replica count of a covered workload is unknown
                continue
            if health.expected and budget.status.sync_failed:
                # The real controller fails for a reason that the snapshot does not show. That
                # is assumed to last, so the budget keeps its status.
                self._baselines[key] = budget, None
                continue
            recounted = _with_status(budget, health)
            self._baselines[key] = recounted, health
            if recounted != budget:
                changed_budgets.append(recounted)
        if changed_budgets:
            world.set_objects(changed_budgets)

    def update_namespace(self, namespace: str, budgets: Sequence[PodDisruptionBudget] = ()) -> None:
        """Store new or changed `budgets`, and match the namespace's pods to its budgets again.

        Call it without budgets when the labels of a pod have changed.
        """
        world = self._world
        world.last_change = world.now
        if budgets:
            world.set_objects(budgets)
            world.budgets = BudgetIndex(world.snapshot.all(PodDisruptionBudget))
        stored = world.snapshot.all(PodDisruptionBudget)
        pods_by_budget: dict[str, list[LivePod]] = {
            key: [] for key, budget in stored.items() if budget.namespace == namespace
        }
        for live in world.store.pods.in_namespace(namespace):
            for key in world.budgets.covering(live.pod):
                pods_by_budget[key].append(live)

        for key, pods in pods_by_budget.items():
            budget = stored[key]
            pod_keys = {live.key for live in pods}
            previous_pod_keys = self._covered_pod_keys.get(
                key, set(world.initial.pod_keys_of_budget(key))
            )
            self._covered_pod_keys[key] = pod_keys
            is_affected = pod_keys != previous_pod_keys or budget in budgets
            # A budget without a selector covers no pod, so there is nothing to count.
            if budget.spec.selector is not None and is_affected:
                health = _count_health(budget, pods, world.store.workloads)
                if health is not None:
                    budget = _with_status(budget, health)
                self._baselines[key] = budget, health
                world.set_objects([budget])

    def _recompute_status(self, key: str) -> PodDisruptionBudget | None:
        """Return the budget with its recomputed status; None if the status does not change."""
        world = self._world
        current = world.snapshot.all(PodDisruptionBudget)[key]
        if key not in self._baselines:
            pods = world.initial.pods_of_budget(key)
            workloads = world.initial.store.workloads
            self._baselines[key] = current, _count_health(current, pods, workloads)
        baseline, baseline_health = self._baselines[key]
        current_pods = world.store.pods.with_keys(self._covered_pod_keys[key])
        health = _count_health(baseline, current_pods, world.store.workloads)
        if health is None or baseline_health is None:
            return None
        updated = baseline if health == baseline_health else _with_status(baseline, health)
        return updated if updated != current else None


def covered_pods(world: World, key: str) -> list[LivePod]:
    """Return the pods that the disruption budget `key` covers now, including finished ones."""
    pods = world.store.pods.in_namespace(key.partition("/")[0])
    return [live for live in pods if key in world.budgets.covering(live.pod)]


def uncountable_pods(world: World, key: str) -> list[LivePod]:
    """Return the pods that make the real controller fail for the budget `key`.

    Their controllers have no replica count, as a DaemonSet has none, and the budget needs one.
    """
    budget = world.snapshot.all(PodDisruptionBudget)[key]
    return pods_without_scale(budget, covered_pods(world, key), world.store.workloads)


def _with_status(budget: PodDisruptionBudget, health: BudgetHealth) -> PodDisruptionBudget:
    """Return a copy of the budget whose status has these pod counts."""
    # No expected pods stands for a failed sync, which does not advance `observedGeneration`.
    observed_generation = (
        budget.metadata.generation if health.expected else budget.status.observed_generation
    )
    status = replace(
        budget.status,
        observed_generation=observed_generation,
        disruptions_allowed=health.disruptions_allowed,
        current_healthy=health.healthy,
        desired_healthy=health.desired_healthy,
        expected_pods=health.expected,
    )
    return replace(budget, status=status)


def _count_health(
    budget: PodDisruptionBudget, pods: list[LivePod], workloads: Mapping[Owner, object]
) -> BudgetHealth | None:
    """Compute a disruption budget's pod counts, such as the number of healthy pods.

    Returns None if the replica count of a pod's controller is unknown.
    """
    spec = budget.spec
    disrupted = budget.status.disrupted_pods
    ready = [live.view for live in pods if live.ready_since is not None]
    healthy = len([pod for pod in ready if not (pod.terminating or pod.name in disrupted)])
    if not needs_replica_count(spec):
        return budget_health(spec, healthy, len(pods))
    owners = set(map(attrgetter("owner"), pods)) - {None}
    may_lack_scale = budget.status.sync_failed or any(
        owner.kind in KINDS_WITHOUT_SCALE for owner in owners
    )
    if may_lack_scale and pods_without_scale(budget, pods, workloads):
        return BudgetHealth(healthy, 0, 0)  # the controller fails and allows no eviction
    expected = _total_replicas(owners, pods, workloads)
    return None if expected is None else budget_health(spec, healthy, expected)


def pods_without_scale(
    budget: PodDisruptionBudget, pods: Iterable[LivePod], workloads: Mapping[Owner, object]
) -> list[LivePod]:
    """Return the pods whose controller has no replica count, if the budget needs one.

    For a custom resource, or a controller that is not in the snapshot, that cannot be known
    directly. The pods of such controllers are returned if the budget's status says SyncFailed, and
    no pod of a kind in `KINDS_WITHOUT_SCALE` explains that.
    """
    if not needs_replica_count(budget.spec):
        return []
    owned = [(live, live.owner) for live in pods if live.owner is not None]
    certain = [live for live, owner in owned if owner.kind in KINDS_WITHOUT_SCALE]
    if certain or not budget.status.sync_failed:
        return certain
    return [
        live
        for live, owner in owned
        if owner not in workloads or owner.kind not in _KINDS_WITH_KNOWN_SCALE
    ]


def _total_replicas(
    owners: Iterable[Owner], pods: list[LivePod], workloads: Mapping[Owner, object]
) -> int | None:
    """Return the total replica count of these pods' owners, or None if a count is unknown.

    A ReplicaSet of a Deployment stands for the whole Deployment, which is counted only once.
    Upstream: getExpectedScale.
    """
    sizes: dict[Owner, int] = {}
    for owner in owners:
        item = workloads.get(owner)
        if not isinstance(item, Scalable):
            return None
        parent_owner = owner_of(item.metadata) if isinstance(item, ReplicaSet) else None
        parent = workloads.get(parent_owner) if parent_owner is not None else None
        if parent_owner is not None and isinstance(parent, Scalable) and parent.uses_replica_sets:
            sizes[parent_owner] = parent.replicas
        else:
            sizes[owner] = item.expected_pods(live.pod for live in pods if live.owner == owner)
    return sum(sizes.values())
