"""Operators: finds out who manages each disruption budget of a drain, and runs their reactions."""

from collections.abc import Collection, Iterator

from kschedx.base.record import Record
from kschedx.changes.scenarios.drain.operators.reaction import (
    DomainReaction,
    FreezeReaction,
    HealthReaction,
    OperatorHold,
    Reaction,
    SwitchoverReaction,
    lifted,
    selects_primary,
)
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.mutations.example import own_empty_dirs
from kschedx.model.cluster.operators import Operated, operator_of, operator_of_pod, whole_resource
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.operator_budgets import (
    BUDGET_RULES,
    SCRATCH_VOLUMES,
    UNSIMULATED,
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


class Managed(Record):
    """A custom resource whose operator has a row in `BUDGET_RULES`."""

    resource: Operated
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
        return OWNER_KINDS[self.resource.group, self.resource.kind].fields[REPLICAS]

    def stored(self, snapshot: Snapshot) -> CustomResource | None:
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
        return budget.name in (
            each.replace("NAME", self.resource.name) for each in self.rules.names
        )


class Operators:
    """The operators of the pods on the nodes of one simulated drain."""

    def __init__(self, simulation: Simulation, pods: Collection[LivePod]) -> None:
        """Find the operators of `pods`, and let them take part in the simulation."""
        self._world = simulation.world
        self._managed = list(dict.fromkeys(filter(None, map(self.managed_of, pods))))
        self._reactions = [each for one in self._managed for each in self._start(simulation, one)]
        self.primary_nodes = {
            live.node
            for live in (pods if self._reactions else ())
            if any(map(self.governs, self._world.budgets.of(live.pod)))
            and (managed := self.managed_of(live))
            and managed.rules.switchover
        }
        """The nodes of the primaries that can only leave after a switchover."""
        self._seen: object = None
        if self._reactions:
            simulation.operators = self._sync

    @property
    def names(self) -> tuple[str, ...]:
        return tuple(sorted({each.rules.operator for each in self._managed}))

    def managed_of(self, live: LivePod) -> Managed | None:
        """Return the pod's custom resource, if its operator's handling of drains is known."""
        top = operator_of_pod(live.pod, self._world.initial.snapshot)
        top = top and whole_resource(top, live.pod)
        known = top is not None and (top.group, top.kind) in BUDGET_RULES
        return Managed(top, live.pod.namespace) if top is not None and known else None

    def has_local_data(self, live: LivePod) -> bool:
        """Whether the pod has an emptyDir volume other than an operator's or a proxy's."""
        names = own_empty_dirs(live.pod, self._world.initial.snapshot)
        top = operator_of_pod(live.pod, self._world.initial.snapshot) if names else None
        return bool(names.difference(SCRATCH_VOLUMES.get(top.group, ()) if top else ()))

    def sparing(self, live: LivePod) -> Managed | None:
        """Return the storage cluster that can do without this pod while its node is drained."""
        managed = self.managed_of(live)
        if managed is None or (swap := managed.rules.domains) is None:
            return None
        # The budgets of the start count, as the operator lifts one during the drain.
        budgets = self._world.initial.snapshot.all(PodDisruptionBudget)
        written = {key for key, budget in budgets.items() if managed.writes(budget)}
        guarded = written.intersection(self._world.initial.budgets.of(live.pod))
        return managed if guarded or live.pod.labels.get("app") in swap.node_agents else None

    def budgets_of(self, managed: Managed) -> list[PodDisruptionBudget]:
        return list(filter(managed.writes, self._world.snapshot.all(PodDisruptionBudget).values()))

    def writer_of(self, key: str) -> Managed | None:
        """Return the known custom resource whose operator writes the budget `key`, if any."""
        budget = self._budget(key)
        reaction = self._reaction_of(key)
        for each in self._managed:
            swapped = (
                reaction is not None and reaction.resource == each.owner and each.rules.domains
            )
            if swapped or each.writes(budget):
                return each
        return None

    def governs(self, key: str) -> bool:
        """Whether an operator changes what the budget allows, so that its numbers prove nothing."""
        return self._reaction_of(key) is not None

    def obstacle(self, key: str, blocked: LivePod) -> OperatorHold | None:
        """Return why an operator lets the budget `key` keep the pod; None if no operator does."""
        reaction = self._reaction_of(key)
        found = None if reaction is None else reaction.obstacle(blocked)
        # A pod with several budgets stays whatever they allow.
        return found if found and (found.deselects or not self._has_several(blocked)) else None

    def unknown_owner(self, key: str) -> Operated | None:
        """Return the custom resource that owns the budget, if its operator's rules are not known.

        Some operators, such as Longhorn, set no owner, but name the budget after their resource.
        """
        budget = self._budget(key)
        initial = self._world.initial
        owner = operator_of(budget)
        pods = initial.covered_pods(key)[:1]
        top = operator_of_pod(pods[0].pod, initial.snapshot) if pods and owner is None else None
        if top and top.name == budget.name and managed_by(budget, initial.snapshot) is None:
            # No controller is assumed for pods that never restart, such as Longhorn's.
            owner = top if self._basis(pods[0]) in (Basis.ASSUMED, None) else None
        known = owner is None or any(owner.group == group for group, _ in BUDGET_RULES)
        return None if known else owner

    def is_unknown(self, live: LivePod) -> bool:
        """Whether the pod is created by an operator that kschedx does not know."""
        return self._basis(live) is Basis.ASSUMED

    def _basis(self, live: LivePod) -> Basis | None:
        """Return how the pod's controller is known; None if none is simulated."""
        owner = self._world.store.workload_of(live)
        if owner is None or owner not in self._world.store.workloads:
            return None
        return controller_of(self._world, owner).basis

    def mover_of(self, key: str) -> str:
        """Return the running component that has the budget's pods moved; empty if there is none."""
        managed = self.writer_of(key)
        return managed.rules.mover if managed and self.mover_pod(key) else ""

    def mover_pod(self, key: str) -> LivePod | None:
        """Return a Ready pod of that component."""
        managed = self.writer_of(key)
        if managed is None or not (mover := managed.rules.mover):
            return None
        pods = self._world.store.pods.values()
        return next((p for p in pods if p.ready and mover in p.pod.labels.values()), None)

    def may_lift(self, key: str, blocked: LivePod) -> str:
        """Return a clause on who may still let the pod go, unseen by kschedx; empty if nobody."""
        if owner := self.unknown_owner(key):
            budget = f"budget {key}" if self._has_several(blocked) else "the budget"
            unknown = f"{budget} belongs to {owner}, whose operator is not simulated"
            known = UNSIMULATED.get(owner.group)
            return f"{unknown}: {known.lifts}" if known and known.lifts else unknown
        if mover := self.mover_of(key):
            return f"the operator may move the pod itself, because {mover} is running"
        of_blocked = self.managed_of(blocked) if self._world.snapshot.redacted else None
        if of_blocked is not None and (of_blocked.rules.switchover or of_blocked.rules.domains):
            # Earlier releases redacted the labels by which the budgets are recognized.
            keys = (key, *map(key_of, self.budgets_of(of_blocked)))
            if not any(map(self.governs, keys)):
                return (
                    f"{of_blocked.rules.operator} may let the pod go, "
                    "but redaction hides the labels that decide"
                )
        obstacle = self.obstacle(key, blocked)
        return "" if obstacle is None else obstacle.may_end

    def _has_several(self, live: LivePod) -> bool:
        return len(self._world.budgets.of(live.pod)) > 1

    def _budget(self, key: str) -> PodDisruptionBudget:
        return self._world.snapshot.all(PodDisruptionBudget)[key]

    def _reaction_of(self, key: str) -> Reaction | None:
        budget = self._budget(key)
        governing = [
            each
            for each in self._reactions
            if each.resource.namespace == budget.namespace and each.governs(budget)
        ]
        # A namespace can have several databases, each with a budget for its primary.
        covers = (
            each
            for each in governing
            if each.rules.switchover is None
            or any(key in self._world.budgets.of(live.pod) for live in each.pods())
        )
        return next(covers, None)

    def _start(self, simulation: Simulation, managed: Managed) -> Iterator[Reaction]:
        """Remove the budgets that the resource switches off, and yield its operator's reactions."""
        rules = managed.rules
        owner = managed.owner
        stored = managed.stored(self._world.snapshot)
        if rules.switchover is not None:
            wanted = stored.value(managed.instances_field, 0) if stored is not None else 0
            instances = max(wanted, len(self._world.store.pods_of_workload(owner)))
            for switch in (each for each in rules.switches if _is_on(each, stored)):
                keeps = switch.keeps_primary and instances > 1
                off = [
                    lifted(budget)
                    for budget in self.budgets_of(managed)
                    if not (keeps and selects_primary(budget, rules.switchover))
                ]
                simulation.disruption.rewrite(owner.namespace, off)
            yield SwitchoverReaction(simulation, owner, rules, instances)
        for budget in self.budgets_of(managed) if rules.health is not None else ():
            health = stored.health if stored is not None else ""
            yield HealthReaction(simulation, owner, rules, key_of(budget), health)
        if rules.freeze_label:
            yield FreezeReaction(simulation, owner, rules)
        if rules.domains is not None:
            yield DomainReaction(simulation, owner, rules)

    def _sync(self) -> bool:
        if self._seen is self._world.cluster:
            return False
        self._seen = self._world.cluster
        changes = [reaction.sync() for reaction in self._reactions]
        return any(changes)


def _is_on(switch: BudgetSwitch, stored: CustomResource | None) -> bool:
    if stored is None or (switch.unless and stored.value(switch.unless) is False):
        return False
    return all(stored.value(path) is value for path, value in switch.fields.items())
