"""The disruption controller, which counts the healthy pods of each budget as pods change.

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
from kschedx.model.cluster.budgets import BudgetIndex, Health, budget_health
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World

WITHOUT_SCALE: Final = frozenset(k.kind_name for k in WORKLOADS if not issubclass(k, Scalable))
"""The workload kinds without a `replicas` field, such as DaemonSet.

A disruption budget cannot derive its expected number of pods from them.
"""


_BUILT_IN: Final = ("ReplicaSet", "ReplicationController", "StatefulSet")
"""The kinds of pod owners whose replica count the disruption controller always finds."""


class DisruptionController:
    """Keeps the status of the disruption budgets up to date in one simulation."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._pods: dict[str, set[str]] = {}
        """The keys of the pods that each budget currently covers."""
        self._initial: dict[str, tuple[PodDisruptionBudget, Health | None]] = {}
        """Each disruption budget as it was at the start of the simulation, by budget key.

        A value is the pair (PodDisruptionBudget, its Health). An entry is added when the budget's
        status is first recomputed.
        """

    def sync(self) -> None:
        """Update the disruption budgets that cover any changed pod."""
        world = self._world
        touched = list(world.changed_pods.values())
        world.changed_pods.clear()
        if not touched or not world.snapshot.all(PodDisruptionBudget):
            return
        index = world.budgets
        due: dict[str, None] = {}
        for live in touched:
            for key in index.of(live.pod):
                due[key] = None
                if (pods := self._pods.get(key)) is None:
                    pods = self._pods[key] = set(world.initial.covered_keys(key))
                if live.key in world.store.pods:
                    pods.add(live.key)
                else:
                    pods.discard(live.key)
        changed = [budget for key in due if (budget := self._recompute_status(key)) is not None]
        if changed:
            world.set_objects(changed)

    def recount(self, keys: Iterable[str]) -> None:
        """Recompute the status of these disruption budgets.

        The status in the snapshot may be stale or missing. One that was counted since is kept.
        """
        world = self._world
        initial = self._world.initial
        changed = []
        for key in (key for key in keys if key not in self._initial):
            budget = world.snapshot.all(PodDisruptionBudget)[key]
            current_health = _health(budget, initial.covered_pods(key), initial.store.workloads)
            if current_health is not None and current_health.expected and budget.status.sync_failed:
                self._initial[key] = budget, None  # the cause is not in the snapshot, so it stays
            elif current_health is not None:
                counted = _with_status(budget, current_health)
                self._initial[key] = counted, current_health
                changed += [counted] if counted != budget else []
        if changed:
            world.set_objects(changed)

    def rewrite(self, namespace: str, budgets: Sequence[PodDisruptionBudget] = ()) -> None:
        """Store an operator's new or changed budgets, and count those of the namespace again.

        Call it also when the labels of a pod have changed.
        """
        world = self._world
        world.last_change = world.now
        if budgets:
            world.set_objects(budgets)
            world.budgets = BudgetIndex(world.snapshot.all(PodDisruptionBudget))
        stored = world.snapshot.all(PodDisruptionBudget)
        covered: dict[str, list[LivePod]] = {
            key: [] for key, each in stored.items() if each.namespace == namespace
        }
        for live in world.store.pods.in_namespace(namespace):
            for key in world.budgets.of(live.pod):
                covered[key].append(live)
        for key, pods in covered.items():
            budget = stored[key]
            names = {live.key for live in pods}
            before = self._pods.get(key, set(world.initial.covered_keys(key)))
            self._pods[key] = names
            if budget.spec.selector is not None and (names != before or budget in budgets):
                counted = _health(budget, pods, world.store.workloads)
                budget = budget if counted is None else _with_status(budget, counted)
                self._initial[key] = budget, counted
                world.set_objects([budget])

    def _recompute_status(self, key: str) -> PodDisruptionBudget | None:
        """Return the budget with its recomputed status; None if the status does not change."""
        world = self._world
        current = world.snapshot.all(PodDisruptionBudget)[key]
        if key not in self._initial:
            pods = world.initial.covered_pods(key)
            workloads = world.initial.store.workloads
            self._initial[key] = current, _health(current, pods, workloads)
        first, before = self._initial[key]
        current_health = _health(
            first, world.store.pods.with_keys(self._pods[key]), world.store.workloads
        )
        if current_health is None or before is None:
            return None
        changed = first if current_health == before else _with_status(first, current_health)
        return changed if changed != current else None


def covered_pods(world: World, key: str) -> list[LivePod]:
    """Return the pods that the disruption budget `key` covers now, including finished ones."""
    pods = world.store.pods.in_namespace(key.partition("/")[0])
    return [live for live in pods if key in world.budgets.of(live.pod)]


def uncountable_pods(world: World, key: str) -> list[LivePod]:
    """Return the pods that keep the disruption controller from counting the budget `key`."""
    budget = world.snapshot.all(PodDisruptionBudget)[key]
    return _without_scale(budget, covered_pods(world, key), world.store.workloads)


def _with_status(budget: PodDisruptionBudget, counted: Health) -> PodDisruptionBudget:
    # If the controller fails, it does not say that it has seen the budget's latest change.
    seen = budget.metadata.generation if counted.expected else budget.status.observed_generation
    status = replace(
        budget.status,
        observed_generation=seen,
        disruptions_allowed=counted.allowed,
        current_healthy=counted.healthy,
        desired_healthy=counted.desired,
        expected_pods=counted.expected,
    )
    return replace(budget, status=status)


def _health(
    budget: PodDisruptionBudget, pods: list[LivePod], workloads: Mapping[Owner, object]
) -> Health | None:
    """Compute a disruption budget's pod counts, such as the number of healthy pods.

    Returns None if the replica count of a pod's controller is unknown.
    """
    spec = budget.spec
    disrupted = budget.status.disrupted_pods
    ready = [live.view for live in pods if live.ready_since is not None]
    healthy = len([pod for pod in ready if not (pod.terminating or pod.name in disrupted)])
    if spec.max_unavailable is None and not isinstance(spec.min_available, str):
        return budget_health(spec, healthy, len(pods))
    owners = set(map(attrgetter("owner"), pods)) - {None}
    may_lack_scale = budget.status.sync_failed or any(o.kind in WITHOUT_SCALE for o in owners)
    if may_lack_scale and _without_scale(budget, pods, workloads):
        return Health(healthy, 0, 0)  # the controller fails and allows no eviction
    expected = _total_replicas(owners, pods, workloads)
    return None if expected is None else budget_health(spec, healthy, expected)


def _without_scale(
    budget: PodDisruptionBudget, pods: Iterable[LivePod], workloads: Mapping[Owner, object]
) -> list[LivePod]:
    """Return the pods whose controller has no replica count, if the budget needs one.

    Only the budget's status shows whether a custom resource, or a controller that is not in the
    snapshot, has one. Such controllers are blamed if the status is SyncFailed and no other is.
    """
    if budget.spec.max_unavailable is None and not isinstance(budget.spec.min_available, str):
        return []
    owned = [(live, live.owner) for live in pods if live.owner is not None]
    certain = [live for live, owner in owned if owner.kind in WITHOUT_SCALE]
    if certain or not budget.status.sync_failed:
        return certain
    return [live for live, owner in owned if owner not in workloads or owner.kind not in _BUILT_IN]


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
