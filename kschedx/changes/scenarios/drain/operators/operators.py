"""Finds the operator behind each PodDisruptionBudget of a drain, and runs its reactions.

A budget that allows no eviction need not block a drain. CloudNativePG, for example, promotes a
replica when the primary's node is cordoned, and the old primary can then be evicted. `Operators`
adds such reactions to the simulation, and afterwards explains why a budget has kept a pod. The
table `BUDGET_RULES` says what each known operator does. A `key` is the "namespace/name" of a
budget.

An operator "writes" a budget if it creates it and reverts changes, and "governs" it if it changes
what the budget allows during a drain. Its rules have a `switchover` for a database with a primary,
and `failure_domain_rule` for a storage cluster with failure domains.
"""

from collections.abc import Collection, Iterator

from kschedx.base.record import Record
from kschedx.changes.scenarios.drain.operators.reaction import (
    DomainReaction,
    FreezeReaction,
    HealthReaction,
    OperatorHold,
    Reaction,
    SwitchoverReaction,
    selects_primary,
    without_selector,
)
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.mutations.example import own_empty_dirs
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    operator_of,
    operator_of_pod,
    whole_resource,
)
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.operator_budgets import (
    BUDGET_RULES,
    SCRATCH_VOLUMES,
    UNSIMULATED_OPERATORS,
    BudgetRules,
    BudgetSwitch,
)
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import REPLICAS
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.kinds import controller_of
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.simulation import Simulation


class ManagedResource(Record):
    """A custom resource, such as a database, whose operator has an entry in `BUDGET_RULES`."""

    resource: OperatorResource
    namespace: str

    def __str__(self) -> str:
        return str(self.owner)

    @property
    def owner(self) -> Owner:
        return Owner(self.resource.kind, self.namespace, self.resource.name)

    @property
    def rules(self) -> BudgetRules:
        return BUDGET_RULES[self.resource.group, self.resource.kind]

    @property
    def instances_field(self) -> str:
        """The path below `spec` of the field that holds the number of pods."""
        return OWNER_KINDS[self.resource.group, self.resource.kind].setting_paths[REPLICAS]

    def stored(self, snapshot: Snapshot) -> CustomResource | None:
        """Return the custom resource's object; None if the snapshot does not have it."""
        group = self.resource.group
        kind = self.resource.kind
        name = self.resource.name
        return snapshot.custom_resource(group, kind, self.namespace, name)

    def writes(self, budget: PodDisruptionBudget) -> bool:
        """Whether the operator writes this budget, and so reverts changes to it."""
        if budget.namespace != self.namespace:
            return False
        if (owner := operator_of(budget)) is not None:
            return owner == self.resource
        # A budget without an owner reference is recognized by the name that the operator gives it.
        names = (pattern.replace("NAME", self.resource.name) for pattern in self.rules.names)
        return budget.name in names


class Operators:
    """The operators of the pods on the nodes of one simulated drain."""

    def __init__(self, simulation: Simulation, pods: Collection[LivePod]) -> None:
        """Find the operators of `pods`, and let them take part in the simulation."""
        self._world = simulation.world
        self._managed = list(dict.fromkeys(filter(None, map(self.managed_resource_of, pods))))
        self._reactions: list[Reaction] = []
        for managed in self._managed:
            self._reactions += self._start_reactions(simulation, managed)
        self.primary_nodes: set[str] = set()
        """The nodes of the database primaries that can only leave after a switchover."""
        self._last_seen_cluster: object = None
        """The state of the cluster to which the operators have last reacted."""
        if self._reactions:
            self.primary_nodes = {live.node for live in pods if self._needs_switchover(live)}
            simulation.operators = self._sync

    def _needs_switchover(self, live: LivePod) -> bool:
        """Whether the pod is a database's primary, which a budget keeps until a switchover."""
        if not any(self.controls_budget(key) for key in self._world.budgets.covering(live.pod)):
            return False
        managed = self.managed_resource_of(live)
        return managed is not None and managed.rules.switchover is not None

    @property
    def names(self) -> tuple[str, ...]:
        """The sorted names of the known operators that have pods on the nodes, such as "Rook"."""
        return tuple(sorted({managed.rules.operator for managed in self._managed}))

    def managed_resource_of(self, live: LivePod) -> ManagedResource | None:
        """Return the pod's custom resource; None unless its operator is in `BUDGET_RULES`."""
        resource = operator_of_pod(live.pod, self._world.initial.snapshot)
        if resource is None:
            return None
        # The pod may belong to a part of a larger resource, such as a KafkaNodePool of a Kafka.
        resource = whole_resource(resource, live.pod)
        if (resource.group, resource.kind) not in BUDGET_RULES:
            return None
        return ManagedResource(resource, live.pod.namespace)

    def has_local_data(self, live: LivePod) -> bool:
        """Whether the pod has an emptyDir that is not scratch space of an operator or a proxy."""
        volumes = own_empty_dirs(live.pod, self._world.initial.snapshot)
        if not volumes:
            return False
        resource = operator_of_pod(live.pod, self._world.initial.snapshot)
        scratch_volumes = SCRATCH_VOLUMES.get(resource.group, ()) if resource else ()
        return bool(volumes.difference(scratch_volumes))

    def storage_cluster_tolerating_loss(self, live: LivePod) -> ManagedResource | None:
        """Return the storage cluster that can do without this pod while its node is drained.

        That holds for a pod under one of the operator's own budgets, such as an OSD of Rook, and
        for a pod that only serves its own node. Return None for any other pod.
        """
        managed = self.managed_resource_of(live)
        if managed is None or (domain_rule := managed.rules.failure_domain_rule) is None:
            return None
        # Use the budgets from before the drain, because the operator lifts one during the drain.
        budgets = self._world.initial.snapshot.all(PodDisruptionBudget)
        operator_keys = {key for key, budget in budgets.items() if managed.writes(budget)}
        is_covered = not operator_keys.isdisjoint(self._world.initial.budgets.covering(live.pod))
        is_node_agent = live.pod.labels.get("app") in domain_rule.node_agents
        return managed if is_covered or is_node_agent else None

    def budgets_of(self, managed: ManagedResource) -> list[PodDisruptionBudget]:
        """Return the budgets that the resource's operator writes, as they are now."""
        return list(filter(managed.writes, self._world.snapshot.all(PodDisruptionBudget).values()))

    def writer_of(self, key: str) -> ManagedResource | None:
        """Return the known custom resource whose operator writes the budget `key`, if any."""
        budget = self._budget(key)
        reaction = self._reaction_of(key)
        for managed in self._managed:
            # Rook's budgets for single failure domains are not listed in `rules.names`.
            is_governed = reaction is not None and reaction.resource == managed.owner
            if (is_governed and managed.rules.failure_domain_rule) or managed.writes(budget):
                return managed
        return None

    def controls_budget(self, key: str) -> bool:
        """Whether an operator changes what the budget allows during a drain.

        If so, the budget's minAvailable or maxUnavailable does not prove that it blocks the drain.
        """
        return self._reaction_of(key) is not None

    def eviction_hold(self, key: str, blocked: LivePod) -> OperatorHold | None:
        """Return why an operator lets the budget `key` keep the pod; None if no operator does."""
        reaction = self._reaction_of(key)
        hold = None if reaction is None else reaction.eviction_hold(blocked)
        if hold is None:
            return None
        # The API server refuses to evict a pod with several budgets, whatever they allow. The
        # operator then only matters if it can take the pod out of this budget.
        if not hold.ends_by_deselecting_pod and self._has_several_budgets(blocked):
            return None
        return hold

    def unknown_owner(self, key: str) -> OperatorResource | None:
        """Return the custom resource that owns the budget, if its operator's rules are not known.

        Return None if the operator is known, or if no custom resource owns the budget.
        """
        budget = self._budget(key)
        owner = operator_of(budget)
        if owner is None:
            owner = self._guess_owner_by_name(key, budget)
        if owner is None or any(owner.group == group for group, _ in BUDGET_RULES):
            return None
        return owner

    def _guess_owner_by_name(
        self, key: str, budget: PodDisruptionBudget
    ) -> OperatorResource | None:
        """Return the custom resource of the budget's pods, if the budget is named after it.

        Some operators, such as Longhorn, do that instead of setting an owner reference.
        """
        initial = self._world.initial
        pods = initial.pods_of_budget(key)
        if not pods:
            return None
        resource = operator_of_pod(pods[0].pod, initial.snapshot)
        if resource is None or resource.name != budget.name:
            return None
        if managed_by(budget, initial.snapshot) is not None:
            return None  # a tool such as Helm has created the budget
        # The pods' controller must be unknown. Pods that never restart, such as Longhorn's, have
        # no simulated controller at all.
        return resource if self._controller_basis(pods[0]) in (Basis.ASSUMED, None) else None

    def is_unknown(self, live: LivePod) -> bool:
        """Whether the pod is created by an operator that kschedx does not know."""
        return self._controller_basis(live) is Basis.ASSUMED

    def _controller_basis(self, live: LivePod) -> Basis | None:
        """Return how kschedx knows what the pod's controller does; None if none is simulated."""
        owner = self._world.store.workload_of(live)
        if owner is None or owner not in self._world.store.workloads:
            return None
        return controller_of(self._world, owner).model_basis

    def mover_of(self, key: str) -> str:
        """Return the name of the running "mover" of the budget's pods; empty if there is none.

        A mover is an optional component, such as Strimzi's Drain Cleaner. If the eviction of a pod
        is refused, the mover has the operator move that pod.
        """
        managed = self.writer_of(key)
        return managed.rules.mover if managed and self.mover_pod(key) else ""

    def mover_pod(self, key: str) -> LivePod | None:
        """Return a Ready pod of the budget's mover (see `mover_of`); None if there is none."""
        managed = self.writer_of(key)
        if managed is None or not (mover := managed.rules.mover):
            return None
        pods = self._world.store.pods.values()
        return next(
            (live for live in pods if live.ready and mover in live.pod.labels.values()), None
        )

    def describe_possible_release(self, key: str, blocked: LivePod) -> str:
        """Return a clause on how the budget may still let the pod go in the real cluster.

        That takes an action of an operator which is not simulated. The result is empty if no such
        action is expected.
        """
        if owner := self.unknown_owner(key):
            budget = f"budget {key}" if self._has_several_budgets(blocked) else "the budget"
            clause = f"{budget} belongs to {owner}, whose operator is not simulated"
            facts = UNSIMULATED_OPERATORS.get(owner.group)
            return f"{clause}: {facts.lifts}" if facts and facts.lifts else clause
        if mover := self.mover_of(key):
            return f"the operator may move the pod itself, because {mover} is running"

        managed = self.managed_resource_of(blocked) if self._world.snapshot.redacted else None
        if managed is not None and (managed.rules.switchover or managed.rules.failure_domain_rule):
            # A snapshot from an earlier release of kschedx may have redacted the labels by which
            # the operator's budgets are recognized.
            keys = (key, *map(key_of, self.budgets_of(managed)))
            if not any(map(self.controls_budget, keys)):
                return (
                    f"{managed.rules.operator} may let the pod go, "
                    "but redaction hides the labels that decide"
                )
        hold = self.eviction_hold(key, blocked)
        return "" if hold is None else hold.possible_end

    def _has_several_budgets(self, live: LivePod) -> bool:
        return len(self._world.budgets.covering(live.pod)) > 1

    def _budget(self, key: str) -> PodDisruptionBudget:
        return self._world.snapshot.all(PodDisruptionBudget)[key]

    def _reaction_of(self, key: str) -> Reaction | None:
        """Return the reaction that decides what the budget allows; None if there is none."""
        budget = self._budget(key)
        for reaction in self._reactions:
            if reaction.resource.namespace != budget.namespace or not reaction.controls_budget(
                budget
            ):
                continue
            if reaction.rules.switchover is None:
                return reaction
            # A namespace can have several databases, each with a budget for its primary.
            if any(key in self._world.budgets.covering(live.pod) for live in reaction.pods()):
                return reaction
        return None

    def _start_reactions(
        self, simulation: Simulation, managed: ManagedResource
    ) -> Iterator[Reaction]:
        """Remove the budgets that the resource switches off, and yield its operator's reactions."""
        rules = managed.rules
        owner = managed.owner
        stored = managed.stored(self._world.snapshot)
        if rules.switchover is not None:
            spec_instances = stored.value(managed.instances_field, 0) if stored is not None else 0
            instances = max(spec_instances, len(self._world.store.pods_of_workload(owner)))
            # A switch is a setting such as CloudNativePG's `enablePDB: false`.
            for switch in rules.off_switches:
                if not _is_switch_set(switch, stored):
                    continue
                keeps_primary_budget = switch.keeps_primary and instances > 1
                lifted_budgets = [
                    without_selector(budget)
                    for budget in self.budgets_of(managed)
                    if not (keeps_primary_budget and selects_primary(budget, rules.switchover))
                ]
                simulation.disruption.update_namespace(owner.namespace, lifted_budgets)
            yield SwitchoverReaction(simulation, owner, rules, instances)
        if rules.health_rule is not None:
            for budget in self.budgets_of(managed):
                health = stored.health if stored is not None else ""
                yield HealthReaction(simulation, owner, rules, key_of(budget), health)
        if rules.freeze_label:
            yield FreezeReaction(simulation, owner, rules)
        if rules.failure_domain_rule is not None:
            yield DomainReaction(simulation, owner, rules)

    def _sync(self) -> bool:
        """Let all operators react if the cluster has changed, and return whether any has acted."""
        if self._last_seen_cluster is self._world.cluster:
            return False
        self._last_seen_cluster = self._world.cluster
        # This is a list, so that `any` does not skip the operators after the first that acts.
        has_acted = [reaction.sync() for reaction in self._reactions]
        return any(has_acted)


def _is_switch_set(switch: BudgetSwitch, stored: CustomResource | None) -> bool:
    """Whether the custom resource has the settings with which its operator removes budgets."""
    if stored is None or (switch.unless and stored.value(switch.unless) is False):
        return False
    return all(stored.value(path) is value for path, value in switch.fields.items())
