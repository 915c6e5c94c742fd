"""The ways in which an operator reacts to a drain."""

from abc import ABC, abstractmethod
from collections.abc import Iterable

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.model.cluster.ownership import Owner
from kschedx.model.ecosystem.operator_budgets import BudgetRules, Switchover
from kschedx.model.ecosystem.pod_replacement import GUARD_WORDS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.simulation import Simulation


class OperatorHold(Record):
    """The reason why an operator keeps its budget from allowing an eviction."""

    cause: str
    """The words that follow the budget's name in a verdict."""
    reason: str
    """A clause on what the operator waits for."""
    waits_for: LivePod | None = None
    """The pod that would have to become Ready."""
    lasting: bool = False
    """Whether only a change of the custom resource ends it."""
    may_end: str = ""
    """A clause on how it may end for a reason that no snapshot shows; empty if it cannot."""
    advice: str = ""
    """What to do about it, without the full stop. A replay cannot test it."""
    deselects: bool = False
    """Whether the budget no longer selects the pod once the obstacle ends."""
    uncordons: bool = False
    """Whether the advice is to uncordon the pod's node."""


class Reaction(ABC):
    """The reaction of an operator to a drain, for one of its custom resources."""

    def __init__(self, simulation: Simulation, resource: Owner, rules: BudgetRules) -> None:
        self.world = simulation.world
        self.disruption = simulation.disruption
        self.resource = resource
        self.rules = rules

    @abstractmethod
    def sync(self) -> bool:
        """Change pods or budgets as the operator would now, and return whether anything changed."""

    @abstractmethod
    def governs(self, budget: PodDisruptionBudget) -> bool:
        """Whether this reaction decides what the budget allows, so that its numbers do not."""

    @abstractmethod
    def obstacle(self, blocked: LivePod) -> OperatorHold | None:
        """Return why a budget that this reaction governs keeps the pod; None if nothing does."""

    def pods(self) -> list[LivePod]:
        return self.world.store.pods_of_workload(self.resource)


def is_up(live: LivePod) -> bool:
    """Whether the pod is Ready and not being deleted."""
    return live.ready and live.active


def first_down(pods: Iterable[LivePod]) -> LivePod | None:
    """Return a pod that is not up, if possible a Pending one."""
    return min((live for live in pods if not is_up(live)), key=lambda p: bool(p.node), default=None)


def lifted(budget: PodDisruptionBudget) -> PodDisruptionBudget:
    """Return the budget without a selector.

    It then covers no pod, but reports can still name it.
    """
    return replace(budget, spec=replace(budget.spec, selector=None))


def selects_primary(budget: PodDisruptionBudget, row: Switchover) -> bool:
    """Whether the budget selects the primary by its role."""
    labels = budget.spec.selector.match_labels if budget.spec.selector is not None else {}
    return any(labels.get(key) in row.primary for key in row.labels)


class SwitchoverReaction(Reaction):
    """Promotes a replica if the primary's node is cordoned, and keeps the role labels right.

    Upstream: CloudNativePG internal/controller/replicas.go setPrimaryOnSchedulableNode; Zalando's
    operator pkg/cluster/pod.go MigrateMasterPod.
    Differences: a switchover takes no time, and every Ready replica can be promoted.
    """

    def __init__(
        self, simulation: Simulation, resource: Owner, rules: BudgetRules, instances: int
    ) -> None:
        super().__init__(simulation, resource, rules)
        assert rules.switchover is not None
        self._row = row = rules.switchover
        self._instances = instances
        self._primary = ""
        self._marks: dict[str, str] = {}
        """The labels that mark the primary in this cluster."""
        self._moved: set[tuple[str, str]] = set()
        for live in self.pods():
            labels = live.pod.labels
            if marks := {key: labels[key] for key in row.labels if labels.get(key) in row.primary}:
                self._primary = live.key
                self._marks = marks
        primary = self.world.store.pods.get(self._primary)
        self._missed = primary if row.acts_once and primary and self._is_leaving(primary) else None
        """The primary, if the operator has left it on a node that was cordoned before the drain."""

    def governs(self, budget: PodDisruptionBudget) -> bool:
        return selects_primary(budget, self._row)

    def sync(self) -> bool:
        if not self._marks:
            return False
        primary = self.world.store.pods.get(self._primary)
        ready = [live for live in self.pods() if live.key != self._primary and is_up(live)]
        free = [live for live in ready if not self._is_leaving(live)]
        if primary is None or not primary.active:
            if ready:
                self._promote((free or ready)[0], f"{self.resource} fails over")
        elif self._is_leaving(primary) and not self._has_given_up(primary):
            if free and self.obstacle(primary) is None:
                self._promote(free[0], f"{self.rules.operator} switches {self.resource} over")
            elif self._row.deletes_pods and self._move(ready if self._instances > 1 else [primary]):
                return True
        return self._relabel()

    def obstacle(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        row = self._row
        cause = f"keeps the primary, and {operator} cannot switch over"
        replicas = [live for live in self.pods() if live.key != self._primary]
        ready = [live for live in replicas if is_up(live)]
        if self._has_given_up(blocked) and (ready or not replicas):
            return OperatorHold(
                f"keeps the primary, which {operator} has not moved",
                f"{operator} acts only on a new cordon, and {blocked.node} was cordoned before",
                may_end="the operator may still be at work, if that was a moment ago",
                advice=f"Uncordon {blocked.node} before the drain, so that {operator} tries again",
                deselects=True,
                uncordons=True,
            )
        if self._instances == 1:
            alone = f"{self.resource} has only one instance, so there is no replica to promote"
            return None if row.deletes_pods else OperatorHold(cause, alone, lasting=True)
        waits = row.needs_all_replicas and all(live.node for live in replicas)
        if waits and len(ready) < self._instances - 1:
            count = f"only {len(ready) + 1} of {self._instances} are"
            needs = (
                f"{operator} waits until all instances of {self.resource} are Ready, and {count}"
            )
            return OperatorHold(cause, needs, first_down(replicas))
        if not ready:
            return OperatorHold(
                cause, f"{self.resource} has no Ready replica", first_down(replicas)
            )
        if all(map(self._is_leaving, ready)):
            return OperatorHold(
                cause,
                f"all replicas of {self.resource} are on cordoned nodes too",
                advice=(
                    f"Delete the replica {ready[0].key}, "
                    "once it and its volume fit a node that is not cordoned"
                ),
            )
        if waits and any(live.node == blocked.node for live in ready):
            return OperatorHold(cause, f"{operator} waits until no replica is on {blocked.node}")
        return None

    def _has_given_up(self, primary: LivePod) -> bool:
        missed = self._missed
        return missed is not None and (missed.key, missed.uid) == (primary.key, primary.uid)

    def _is_leaving(self, live: LivePod) -> bool:
        """Whether the pod's node is cordoned, or has a taint that announces its removal."""
        node = self.world.cluster.nodes.get(live.node)
        if node is None:
            return False
        spec = node.node.spec
        return spec.unschedulable or any(taint.key in self._row.taints for taint in spec.taints)

    def _promote(self, live: LivePod, what: str) -> None:
        old = self._primary.partition("/")[2]
        self._primary = live.key
        self.world.record("operator", live, sentence=f"{what} from {old} to {live.pod.name}")

    def _move(self, candidates: list[LivePod]) -> bool:
        """Delete one of the pods so that it starts elsewhere, and return whether that was done."""
        if not candidates or first_down(self.pods()) is not None:
            return False
        live = candidates[0]
        if (live.key, live.node) in self._moved:
            return False
        self._moved.add((live.key, live.node))
        moves = f"{self.rules.operator} deletes {live.key} to move it off the cordoned node"
        self.world.record("operator", live, sentence=moves)
        self.world.delete(live.key, why=f"by {self.rules.operator}")
        return True

    def _relabel(self) -> bool:
        """Give each pod the labels of its role, and return whether any pod has changed."""
        replica = dict.fromkeys(self._marks, self._row.replica)
        changed = False
        for live in self.pods():
            role = self._marks if live.key == self._primary else replica
            if not live.terminal and not role.items() <= live.pod.labels.items():
                metadata = replace(live.pod.metadata, labels={**live.pod.labels, **role})
                self.world.update_pod(live, replace(live.pod, metadata=metadata))
                changed = True
        if changed:
            self.disruption.rewrite(self.resource.namespace)
        return changed


class HealthReaction(Reaction):
    """Lets a budget allow one eviction while all pods are Ready, and none otherwise.

    Upstream: ECK pkg/controller/elasticsearch/pdb allowedDisruptions and allowedDisruptionsForRole.
    Differences: a cluster is healthy again as soon as all its pods are Ready.
    """

    def __init__(
        self, simulation: Simulation, resource: Owner, rules: BudgetRules, key: str, health: str
    ) -> None:
        """`health` is the resource's `status.health`; empty if the snapshot does not have it."""
        super().__init__(simulation, resource, rules)
        assert rules.health is not None
        self._row = rules.health
        self._key = key
        self._health = health if health in GUARD_WORDS else ""  # redaction may have replaced it
        pods = self.pods()
        self._count = len(pods)
        spec = self._budget.spec
        limit = spec.min_available
        tests = spec.selector.match_expressions if spec.selector else ()
        by_role = spec.max_unavailable == 0 and any(
            requirement.key == self._row.set_label for requirement in tests
        )
        self._is_default = by_role or limit in (self._count, self._count - 1)
        """Whether the budget has the operator's own numbers, and not those of the user."""
        closed = limit == self._count
        roles = self._row.roles.items() if closed and self._count > 1 else ()
        self._lone_role = next(
            (
                role
                for label, role in roles
                if sum(live.pod.labels.get(label) == "true" for live in pods) == 1
            ),
            "",
        )
        self._unhealthy = (closed or by_role) and not self._lone_role and all(map(is_up, pods))
        """Whether the cluster is unhealthy for a reason that the snapshot does not show."""

    @property
    def _budget(self) -> PodDisruptionBudget:
        return self.world.snapshot.all(PodDisruptionBudget)[self._key]

    def governs(self, budget: PodDisruptionBudget) -> bool:
        return self._is_default and f"{budget.namespace}/{budget.name}" == self._key

    def sync(self) -> bool:
        if not self._is_default or self._lone_role or self._unhealthy:
            return False
        budget = self._budget
        healthy = sum(map(is_up, self.pods())) >= self._count
        spec = replace(budget.spec, min_available=self._count - healthy)
        if budget.spec.min_available is None:  # once a budget by role is open, its numbers decide
            spec = replace(budget.spec, max_unavailable=int(healthy))
            self._is_default = not healthy
        if spec != budget.spec:
            self.disruption.rewrite(budget.namespace, [replace(budget, spec=spec)])
        return spec != budget.spec

    def obstacle(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        healthy = self._row.healthy
        if self._lone_role:
            alone = f"{self.resource} has only one {self._lone_role} node"
            reason = f"{operator} allows none while {alone}"
            return OperatorHold("never allows an eviction", reason, lasting=True)
        cause = f"waits until the cluster is {healthy}"
        if self._unhealthy and self._health == healthy:
            return OperatorHold(
                "allows no eviction",
                (
                    f"it needs all pods of {self.resource}, "
                    f"although they are Ready and the health is {healthy}"
                ),
                may_end=f"{operator} may not have updated the budget yet",
                advice=(
                    f"Check whether {self.resource} defines the budget, if it does not change soon"
                ),
            )
        if self._unhealthy:
            inferred = f"{operator} allows no eviction, so it is probably not {healthy}"
            why = f"its health is {self._health}" if self._health else inferred
            return OperatorHold(
                cause,
                f"all pods of {self.resource} are Ready, but {why}",
                may_end=f"{operator} allows an eviction again once the cluster is {healthy}",
                advice=f"Wait until {self.resource} is {healthy}, or find out why it is not",
            )
        down = first_down(self.pods())
        waits = f"{operator} allows no eviction while a pod of {self.resource} is down"
        return None if down is None else OperatorHold(cause, waits, down)


class FreezeReaction(Reaction):
    """Explains the budget that keeps all pods while they are labelled for a critical operation.

    Upstream: Zalando's operator pkg/cluster/k8sres.go generateCriticalOpPodDisruptionBudget.
    Differences: none. No snapshot shows when the mark is removed.
    """

    def sync(self) -> bool:
        return False

    def governs(self, budget: PodDisruptionBudget) -> bool:
        selector = budget.spec.selector
        return selector is not None and self.rules.freeze_label in selector.match_labels

    def obstacle(self, blocked: LivePod) -> OperatorHold | None:
        label = self.rules.freeze_label
        return OperatorHold(
            "waits until a critical operation ends",
            f"the pod has the label {label}, as during a bootstrap or a major upgrade",
            may_end="the pod can leave once that label is removed",
            advice=(
                f"Wait until the pods of {self.resource} lose the label {label}, "
                "or remove it if it was set by hand"
            ),
            deselects=True,
        )


class DomainReaction(Reaction):
    """Replaces the budget over all pods with blocking budgets for the domains that are still up.

    So only one failure domain goes down at a time.
    Upstream: Rook pkg/operator/ceph/disruption/clusterdisruption/osd.go reconcilePDBsForOSDs.
    Differences: the data is healthy again as soon as all pods are Ready. The failure domain is that
    of the blocking budgets in the snapshot, or else the smallest that the pods' labels name.
    """

    def __init__(self, simulation: Simulation, resource: Owner, rules: BudgetRules) -> None:
        super().__init__(simulation, resource, rules)
        assert rules.domains is not None
        self._row = row = rules.domains
        store = self.world.store
        namespace = resource.namespace
        self._daemons = {
            owner: live.pod.labels
            for live in store.pods.in_namespace(namespace)
            if row.app in live.pod.labels.values()
            if (owner := store.workload_of(live)) is not None
        }
        """The pod labels of each workload that the budgets cover. Each has one pod."""
        governed = [
            b for b in self.world.snapshot.all(PodDisruptionBudget).values() if self.governs(b)
        ]
        self._blocking = [each for each in governed if each.name != row.budget]
        self._default = next((each for each in governed if each.name == row.budget), None)
        selected = {
            key
            for each in self._blocking
            for key in (each.spec.selector or LabelSelector()).match_labels
        }
        self._is_assumed = not selected
        named = selected or {key for labels in self._daemons.values() for key in labels}
        self._type = next((each for each in row.domains if row.prefix + each in named), "")
        self._down_before = set() if self._blocking else set(self._down())
        """The workloads that were down, and so without data, while the default budget applied."""
        self._healing = bool(self._blocking) and not self._down()
        """Whether the operator waits for its data to heal, which the snapshot does not show."""
        self._is_managed = bool(governed and self._type) and not self._healing

    def governs(self, budget: PodDisruptionBudget) -> bool:
        labels = (budget.spec.selector or LabelSelector()).match_labels
        named = f"{budget.name}-".startswith(f"{self._row.budget}-")
        by_domain = any(key.startswith(self._row.prefix) for key in labels)
        is_governed = named or (by_domain and self.world.snapshot.redacted)
        return is_governed and budget.namespace == self.resource.namespace

    def _down(self) -> list[Owner]:
        pods = self.world.store.pods_of_workload
        return [owner for owner in self._daemons if not any(map(is_up, pods(owner)))]

    def _awaited(self) -> LivePod | None:
        down = (owner for owner in self._down() if owner not in self._down_before)
        return first_down(live for one in down for live in self.world.store.pods_of_workload(one))

    def sync(self) -> bool:
        down = [owner for owner in self._down() if owner not in self._down_before]
        if not self._is_managed or bool(down) == bool(self._blocking):
            return False
        row = self._row
        label = self._row.prefix + self._type
        pairs = (pair for labels in self._daemons.values() for pair in labels.items())
        app = next(pair for pair in pairs if pair[1] == row.app)
        default = self._default or self._budget(row.budget, app, 1)
        if not down:
            changed = [default, *map(lifted, self._blocking)]
            self._blocking = []
        else:
            domain = self._daemons[down[0]].get(label, "")
            others = {labels.get(label, "") for labels in self._daemons.values()} - {domain, ""}
            if not others:
                return False
            self._blocking = [
                self._budget(f"{row.budget}-{self._type}-{other}", (label, other), 0)
                for other in sorted(others)
            ]
            changed = [lifted(default), *self._blocking]
            if live := self._awaited():
                swaps = (
                    f"{self.rules.operator} lifts budget {row.budget} for {self._type} {domain}, "
                    "and blocks the other failure domains meanwhile"
                )
                self.world.record("operator", live, sentence=swaps)
        self.disruption.rewrite(self.resource.namespace, changed)
        return True

    def _budget(self, name: str, label: tuple[str, str], unavailable: int) -> PodDisruptionBudget:
        model = self._default.metadata if self._default is not None else ObjectMeta()
        return PodDisruptionBudget(
            metadata=replace(model, name=name, namespace=self.resource.namespace),
            spec=PodDisruptionBudgetSpec(LabelSelector(dict([label])), max_unavailable=unavailable),
        )

    def obstacle(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        awaited = self._awaited()
        if self._healing:
            return OperatorHold(
                "waits until the data has healed",
                f"{operator} still blocks this failure domain after an earlier disruption",
                may_end=f"{operator} lifts the budget once the data has healed",
                advice=f"Wait until the data of {self.resource} has healed",
            )
        if awaited is None or not self._blocking:
            return None
        shared = [
            each
            for each in self._row.domains
            if (label := self._row.prefix + each) in blocked.pod.labels
            and blocked.pod.labels[label] == awaited.pod.labels.get(label)
            and len({labels.get(label) for labels in self._daemons.values()}) > 1
        ]
        wider = f"if the failure domain of all pools is the {''.join(shared[:1])}, both pods may go"
        return OperatorHold(
            "waits for a pod in another failure domain",
            f"{operator} lets only one {self._type} be down at a time",
            awaited,
            may_end=wider if shared and self._is_assumed else "",
        )
