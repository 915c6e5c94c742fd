"""Simulates what operators do to their pods and PodDisruptionBudgets during a drain.

A `Reaction` plays the operator of one custom resource, such as a database. `SwitchoverReaction`,
for example, promotes a replica when the primary's node is cordoned, after which the old primary may
be evicted. If a drain still gets stuck, the reaction explains why with an `OperatorHold`. The
labels and names that each operator uses come from its `BudgetRules`.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.policy import PodDisruptionBudget, PodDisruptionBudgetSpec
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.operator_budgets import BudgetRules, Switchover
from kschedx.model.ecosystem.pod_replacement import GUARD_WORDS
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.simulation import Simulation


class OperatorHold(Record):
    """The reason why an operator keeps its budget from allowing an eviction."""

    cause: str
    """The words that follow the budget's name, such as "waits until the cluster is green"."""
    reason: str
    """A clause on what the operator waits for."""
    awaited_pod: LivePod | None = None
    """The pod that would have to become Ready; None if the operator waits for no pod."""
    is_permanent: bool = False
    """Whether only a change of the custom resource ends the hold."""
    possible_end: str = ""
    """A clause on how the hold may end in a way that is not simulated; empty if it cannot."""
    advice: str = ""
    """A sentence on what the user can do, without the full stop. It is not simulated."""
    ends_by_deselecting_pod: bool = False
    """Whether the budget no longer selects the pod once the hold ends."""
    advises_uncordon: bool = False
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
    def controls_budget(self, budget: PodDisruptionBudget) -> bool:
        """Whether the operator changes what this budget allows, whatever its spec says now."""

    @abstractmethod
    def eviction_hold(self, blocked: LivePod) -> OperatorHold | None:
        """Return why a budget that this reaction governs keeps the pod; None if nothing does."""

    def pods(self) -> list[LivePod]:
        """Return the pods that the custom resource has at this moment of the simulation."""
        return self.world.store.pods_of_workload(self.resource)


def is_up(live: LivePod) -> bool:
    """Whether the pod is Ready and not being deleted."""
    return live.ready and live.active


def first_down_pod(pods: Iterable[LivePod]) -> LivePod | None:
    """Return a pod that is not up, if possible one without a node; None if all are up."""
    down_pods = (live for live in pods if not is_up(live))
    return min(down_pods, key=lambda live: bool(live.node), default=None)


def without_selector(budget: PodDisruptionBudget) -> PodDisruptionBudget:
    """Return the budget without a selector, which is how the simulation removes a budget.

    The budget then covers no pod, but reports can still name it.
    """
    return replace(budget, spec=replace(budget.spec, selector=None))


def selects_primary(budget: PodDisruptionBudget, rule: Switchover) -> bool:
    """Whether the budget selects a database's primary by its role label."""
    labels = budget.spec.selector.match_labels if budget.spec.selector is not None else {}
    return any(labels.get(key) in rule.primary for key in rule.role_label_keys)


class SwitchoverReaction(Reaction):
    """Promotes a replica if the primary's node is cordoned, and keeps the role labels right.

    Upstream: CloudNativePG internal/controller/replicas.go setPrimaryOnSchedulableNode; Zalando's
    operator pkg/cluster/pod.go MigrateMasterPod.
    Differences: a switchover takes no time, and every Ready replica can be promoted.
    """

    def __init__(
        self, simulation: Simulation, resource: Owner, rules: BudgetRules, instances: int
    ) -> None:
        """`instances` is the number of pods that the database should have, with the primary."""
        super().__init__(simulation, resource, rules)
        assert rules.switchover is not None
        rule = rules.switchover
        self._rule = rule
        self._instances = instances
        self._primary_key = ""
        """The primary's "namespace/name"; empty if no pod is labelled as the primary."""
        self._primary_labels: dict[str, str] = {}
        """The labels that mark the primary of this database."""
        self._moved_pods: set[tuple[str, str]] = set()
        """The (pod, node) pairs that the operator has deleted, so that it tries each only once."""
        for live in self.pods():
            labels = live.pod.labels
            primary_labels = {
                key: labels[key] for key in rule.role_label_keys if labels.get(key) in rule.primary
            }
            if primary_labels:
                self._primary_key = live.key
                self._primary_labels = primary_labels
        primary = self.world.store.pods.get(self._primary_key)
        self._stranded_primary = (
            primary if rule.acts_once and primary and self._is_leaving(primary) else None
        )
        """The primary, if the operator has left it on a node that was cordoned before the drain."""

    def controls_budget(self, budget: PodDisruptionBudget) -> bool:
        return selects_primary(budget, self._rule)

    def sync(self) -> bool:
        # No pod was labelled as the primary, so there is nothing to switch over.
        if not self._primary_labels:
            return False
        primary = self.world.store.pods.get(self._primary_key)
        ready_replicas = [
            live for live in self.pods() if live.key != self._primary_key and is_up(live)
        ]
        staying_replicas = [live for live in ready_replicas if not self._is_leaving(live)]
        if primary is None or not primary.active:
            # The primary is gone. Any Ready replica takes over, if need be on a cordoned node.
            candidates = staying_replicas or ready_replicas
            if candidates:
                self._promote(candidates[0], f"{self.resource} fails over")
        elif self._is_leaving(primary) and not self._has_given_up(primary):
            if staying_replicas and self.eviction_hold(primary) is None:
                action = f"{self.rules.operator} switches {self.resource} over"
                self._promote(staying_replicas[0], action)
            elif self._rule.deletes_pods:
                # Move a replica, to promote it later. A lone primary has to move itself.
                candidates = ready_replicas if self._instances > 1 else [primary]
                if self._move_one_pod(candidates):
                    return True
        return self._relabel()

    def eviction_hold(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        cause = f"keeps the primary, and {operator} cannot switch over"
        replicas = [live for live in self.pods() if live.key != self._primary_key]
        ready = [live for live in replicas if is_up(live)]
        if self._has_given_up(blocked) and (ready or not replicas):
            return OperatorHold(
                f"keeps the primary, which {operator} has not moved",
                f"{operator} acts only on a new cordon, and {blocked.node} was cordoned before",
                possible_end="the operator may still be at work, if that was a moment ago",
                advice=f"Uncordon {blocked.node} before the drain, so that {operator} tries again",
                ends_by_deselecting_pod=True,
                advises_uncordon=True,
            )
        if self._instances == 1:
            if self._rule.deletes_pods:
                return None  # the operator deletes the primary itself
            reason = f"{self.resource} has only one instance, so there is no replica to promote"
            return OperatorHold(cause, reason, is_permanent=True)
        # CloudNativePG waits for all replicas, unless one of them has no node.
        waits_for_replicas = self._rule.needs_all_replicas and all(live.node for live in replicas)
        if waits_for_replicas and len(ready) < self._instances - 1:
            reason = (
                f"{operator} waits until all instances of {self.resource} are Ready, "
                f"and only {len(ready) + 1} of {self._instances} are"
            )
            return OperatorHold(cause, reason, first_down_pod(replicas))
        if not ready:
            return OperatorHold(
                cause, f"{self.resource} has no Ready replica", first_down_pod(replicas)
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
        if waits_for_replicas and any(live.node == blocked.node for live in ready):
            return OperatorHold(cause, f"{operator} waits until no replica is on {blocked.node}")
        return None

    def _has_given_up(self, primary: LivePod) -> bool:
        """Whether this is the pod that the operator failed to move after an earlier cordon."""
        missed = self._stranded_primary
        return missed is not None and (missed.key, missed.uid) == (primary.key, primary.uid)

    def _is_leaving(self, live: LivePod) -> bool:
        """Whether the pod's node is cordoned, or has a taint that announces its removal."""
        node = self.world.cluster.nodes.get(live.node)
        if node is None:
            return False
        spec = node.node.spec
        return spec.unschedulable or any(taint.key in self._rule.taints for taint in spec.taints)

    def _promote(self, live: LivePod, action: str) -> None:
        """Make the pod the primary. `action` begins the sentence for the drain's timeline."""
        old_name = self._primary_key.partition("/")[2]
        self._primary_key = live.key
        self.world.record_event(
            "operator", live, sentence=f"{action} from {old_name} to {live.pod.name}"
        )

    def _move_one_pod(self, candidates: list[LivePod]) -> bool:
        """Delete the first candidate so that it starts elsewhere; return whether that was done.

        Nothing is deleted while any pod of the database is down.
        """
        if not candidates or first_down_pod(self.pods()) is not None:
            return False
        live = candidates[0]
        if (live.key, live.node) in self._moved_pods:
            return False
        self._moved_pods.add((live.key, live.node))
        sentence = f"{self.rules.operator} deletes {live.key} to move it off the cordoned node"
        self.world.record_event("operator", live, sentence=sentence)
        self.world.delete(live.key, why=f"by {self.rules.operator}")
        return True

    def _relabel(self) -> bool:
        """Give each pod the labels of its role, and return whether any pod has changed."""
        replica_labels = dict.fromkeys(self._primary_labels, self._rule.replica_label_value)
        changed = False
        for live in self.pods():
            role_labels = self._primary_labels if live.key == self._primary_key else replica_labels
            if live.terminal or role_labels.items() <= live.pod.labels.items():
                continue
            metadata = replace(live.pod.metadata, labels={**live.pod.labels, **role_labels})
            self.world.update_pod(live, replace(live.pod, metadata=metadata))
            changed = True
        if changed:
            # The budgets select by role, so they now cover other pods.
            self.disruption.update_namespace(self.resource.namespace)
        return changed


class HealthReaction(Reaction):
    """Lets a budget allow one eviction while all pods are Ready, and none otherwise.

    ECK does this for Elasticsearch, so "cluster" here means the Elasticsearch cluster. It has
    either one budget with minAvailable, or budgets by role with maxUnavailable.

    Upstream: ECK pkg/controller/elasticsearch/pdb allowedDisruptions and allowedDisruptionsForRole.
    Differences: a cluster is healthy again as soon as all its pods are Ready.
    """

    def __init__(
        self, simulation: Simulation, resource: Owner, rules: BudgetRules, key: str, health: str
    ) -> None:
        """Take charge of the budget whose "namespace/name" is `key`.

        `health` is the resource's `status.health`; empty if the snapshot does not have it.
        """
        super().__init__(simulation, resource, rules)
        assert rules.health_rule is not None
        self._rule = rules.health_rule
        self._key = key
        # In a redacted snapshot, the health may have been replaced with a meaningless word.
        self._health = health if health in GUARD_WORDS else ""
        pods = self.pods()
        self._pod_count = len(pods)

        spec = self._budget.spec
        requirements = spec.selector.match_expressions if spec.selector else ()
        is_blocking_role_budget = spec.max_unavailable == 0 and any(
            requirement.key == self._rule.set_label for requirement in requirements
        )
        needs_all_pods = spec.min_available == self._pod_count
        needs_all_but_one = spec.min_available == self._pod_count - 1
        self._has_operator_numbers = is_blocking_role_budget or needs_all_pods or needs_all_but_one
        """Whether the budget has the operator's own numbers, and not those of the user."""
        self._lone_role = self._find_lone_role(pods) if needs_all_pods and len(pods) > 1 else ""
        """A role that only one pod has, for which the operator never allows an eviction."""
        allows_no_eviction = needs_all_pods or is_blocking_role_budget
        self._unhealthy = allows_no_eviction and not self._lone_role and all(map(is_up, pods))
        """Whether the cluster is unhealthy for a reason that the snapshot does not show."""

    def _find_lone_role(self, pods: list[LivePod]) -> str:
        """Return a role, such as "master", that exactly one pod has; empty if there is none."""
        for label, role in self._rule.roles.items():
            if sum(live.pod.labels.get(label) == "true" for live in pods) == 1:
                return role
        return ""

    @property
    def _budget(self) -> PodDisruptionBudget:
        return self.world.snapshot.all(PodDisruptionBudget)[self._key]

    def controls_budget(self, budget: PodDisruptionBudget) -> bool:
        return self._has_operator_numbers and f"{budget.namespace}/{budget.name}" == self._key

    def sync(self) -> bool:
        if not self._has_operator_numbers or self._lone_role or self._unhealthy:
            return False
        budget = self._budget
        is_healthy = sum(map(is_up, self.pods())) >= self._pod_count
        allowed_evictions = 1 if is_healthy else 0
        if budget.spec.min_available is None:
            spec = replace(budget.spec, max_unavailable=allowed_evictions)
            # Once a budget by role allows an eviction, it works like any other budget.
            self._has_operator_numbers = not is_healthy
        else:
            spec = replace(budget.spec, min_available=self._pod_count - allowed_evictions)
        if spec != budget.spec:
            self.disruption.update_namespace(budget.namespace, [replace(budget, spec=spec)])
        return spec != budget.spec

    def eviction_hold(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        good_health = self._rule.healthy
        if self._lone_role:
            reason = (
                f"{operator} allows none while {self.resource} has only one {self._lone_role} node"
            )
            return OperatorHold("never allows an eviction", reason, is_permanent=True)
        cause = f"waits until the cluster is {good_health}"
        if self._unhealthy and self._health == good_health:
            # The budget blocks although the resource's status reports good health.
            return OperatorHold(
                "allows no eviction",
                (
                    f"it needs all pods of {self.resource}, "
                    f"although they are Ready and the health is {good_health}"
                ),
                possible_end=f"{operator} may not have updated the budget yet",
                advice=(
                    f"Check whether {self.resource} defines the budget, if it does not change soon"
                ),
            )
        if self._unhealthy:
            if self._health:
                why = f"its health is {self._health}"
            else:
                why = f"{operator} allows no eviction, so it is probably not {good_health}"
            return OperatorHold(
                cause,
                f"all pods of {self.resource} are Ready, but {why}",
                possible_end=(
                    f"{operator} allows an eviction again once the cluster is {good_health}"
                ),
                advice=f"Wait until {self.resource} is {good_health}, or find out why it is not",
            )
        down_pod = first_down_pod(self.pods())
        reason_to_wait = f"{operator} allows no eviction while a pod of {self.resource} is down"
        return None if down_pod is None else OperatorHold(cause, reason_to_wait, down_pod)


class FreezeReaction(Reaction):
    """Explains the budget that keeps all pods while they are labelled for a critical operation.

    Upstream: Zalando's operator pkg/cluster/k8sres.go generateCriticalOpPodDisruptionBudget.
    Differences: none. No snapshot shows when the label is removed.
    """

    def sync(self) -> bool:
        return False

    def controls_budget(self, budget: PodDisruptionBudget) -> bool:
        selector = budget.spec.selector
        return selector is not None and self.rules.freeze_label in selector.match_labels

    def eviction_hold(self, blocked: LivePod) -> OperatorHold | None:
        label = self.rules.freeze_label
        return OperatorHold(
            "waits until a critical operation ends",
            f"the pod has the label {label}, as during a bootstrap or a major upgrade",
            possible_end="the pod can leave once that label is removed",
            advice=(
                f"Wait until the pods of {self.resource} lose the label {label}, "
                "or remove it if it was set by hand"
            ),
            ends_by_deselecting_pod=True,
        )


class DomainReaction(Reaction):
    """Lets only one failure domain of a storage cluster, such as a host, be down at a time.

    Normally one default budget covers all of Rook's OSD pods. While an OSD is down, the operator
    replaces that budget with a blocking one (maxUnavailable 0) for each other failure domain.

    Upstream: Rook pkg/operator/ceph/disruption/clusterdisruption/osd.go reconcilePDBsForOSDs.
    Differences: the data is healthy again as soon as all pods are Ready. The failure domain is that
    of the blocking budgets in the snapshot, or else the smallest that the pods' labels name.
    """

    def __init__(self, simulation: Simulation, resource: Owner, rules: BudgetRules) -> None:
        super().__init__(simulation, resource, rules)
        assert rules.failure_domain_rule is not None
        rule = rules.failure_domain_rule
        self._rule = rule
        store = self.world.store
        self._labels_by_workload: dict[Owner, Mapping[str, str]] = {}
        """The pod labels of each workload that the budgets cover. Each workload has one pod."""
        for live in store.pods.in_namespace(resource.namespace):
            if (
                rule.app in live.pod.labels.values()
                and (owner := store.workload_of(live)) is not None
            ):
                self._labels_by_workload[owner] = live.pod.labels

        all_budgets = self.world.snapshot.all(PodDisruptionBudget).values()
        governed = [budget for budget in all_budgets if self.controls_budget(budget)]
        self._blocking_budgets = [budget for budget in governed if budget.name != rule.budget]
        """The budgets that block single failure domains; empty while the default one applies."""
        self._default_budget = next(
            (budget for budget in governed if budget.name == rule.budget), None
        )

        # Blocking budgets reveal the type of failure domain by the label that they select.
        label_keys: set[str] = set()
        for budget in self._blocking_budgets:
            label_keys.update((budget.spec.selector or LabelSelector()).match_labels)
        self._is_domain_type_guessed = not label_keys
        """Whether the type of failure domain is only guessed from the pods' labels."""
        if self._is_domain_type_guessed:
            label_keys = {key for labels in self._labels_by_workload.values() for key in labels}
        self._domain_type = next(
            (name for name in rule.domains if rule.prefix + name in label_keys), ""
        )
        """The type of failure domain, such as "host" or "zone"; empty if no label names one."""

        self._down_before = set() if self._blocking_budgets else set(self._down_workloads())
        """The workloads that were down before the drain, and for which the operator does not wait.

        They are taken to hold no data, because the default budget still applied.
        """
        self._healing = bool(self._blocking_budgets) and not self._down_workloads()
        """Whether the operator waits for its data to heal, which the snapshot does not show."""
        self._swaps_budgets = bool(governed and self._domain_type) and not self._healing
        """Whether the simulation replaces the budgets as the operator would."""

    def controls_budget(self, budget: PodDisruptionBudget) -> bool:
        labels = (budget.spec.selector or LabelSelector()).match_labels
        has_known_name = f"{budget.name}-".startswith(f"{self._rule.budget}-")
        # Redaction hides the name of a blocking budget, but keeps the keys in its selector.
        selects_domain = any(key.startswith(self._rule.prefix) for key in labels)
        is_governed = has_known_name or (selects_domain and self.world.snapshot.redacted)
        return is_governed and budget.namespace == self.resource.namespace

    def _down_workloads(self) -> list[Owner]:
        """Return the covered workloads that have no Ready pod."""
        pods_of = self.world.store.pods_of_workload
        return [owner for owner in self._labels_by_workload if not any(map(is_up, pods_of(owner)))]

    def _newly_down_workloads(self) -> list[Owner]:
        return [owner for owner in self._down_workloads() if owner not in self._down_before]

    def _awaited_pod(self) -> LivePod | None:
        """Return a pod that the operator waits for before it unblocks; None if there is none."""
        pods_of = self.world.store.pods_of_workload
        return first_down_pod(
            live for owner in self._newly_down_workloads() for live in pods_of(owner)
        )

    def sync(self) -> bool:
        down = self._newly_down_workloads()
        # Blocking budgets should exist exactly while a workload is down.
        if not self._swaps_budgets or bool(down) == bool(self._blocking_budgets):
            return False
        rule = self._rule
        domain_label = rule.prefix + self._domain_type
        # The label's key is looked up by its value, `rule.app`.
        pod_labels = (
            label for labels in self._labels_by_workload.values() for label in labels.items()
        )
        app_label = next((key, value) for key, value in pod_labels if value == rule.app)
        default = self._default_budget or self._make_budget(
            rule.budget, app_label, max_unavailable=1
        )
        if not down:
            changed = [default, *map(without_selector, self._blocking_budgets)]
            self._blocking_budgets = []
        else:
            down_domain = self._labels_by_workload[down[0]].get(domain_label, "")
            domains = {labels.get(domain_label, "") for labels in self._labels_by_workload.values()}
            other_domains = domains - {down_domain, ""}
            if not other_domains:
                return False
            self._blocking_budgets = [
                self._make_budget(
                    f"{rule.budget}-{self._domain_type}-{domain}",
                    (domain_label, domain),
                    max_unavailable=0,
                )
                for domain in sorted(other_domains)
            ]
            changed = [without_selector(default), *self._blocking_budgets]
            if live := self._awaited_pod():
                sentence = (
                    f"{self.rules.operator} lifts budget {rule.budget} for {self._domain_type} "
                    f"{down_domain}, and blocks the other failure domains meanwhile"
                )
                self.world.record_event("operator", live, sentence=sentence)
        self.disruption.update_namespace(self.resource.namespace, changed)
        return True

    def _make_budget(
        self, name: str, label: tuple[str, str], max_unavailable: int
    ) -> PodDisruptionBudget:
        """Return a budget for the pods with this label, with the default budget's metadata."""
        metadata = (
            self._default_budget.metadata if self._default_budget is not None else ObjectMeta()
        )
        selector = LabelSelector(dict([label]))
        return PodDisruptionBudget(
            metadata=replace(metadata, name=name, namespace=self.resource.namespace),
            spec=PodDisruptionBudgetSpec(selector, max_unavailable=max_unavailable),
        )

    def eviction_hold(self, blocked: LivePod) -> OperatorHold | None:
        operator = self.rules.operator
        awaited = self._awaited_pod()
        if self._healing:
            return OperatorHold(
                "waits until the data has healed",
                f"{operator} still blocks this failure domain after an earlier disruption",
                possible_end=f"{operator} lifts the budget once the data has healed",
                advice=f"Wait until the data of {self.resource} has healed",
            )
        if awaited is None or not self._blocking_budgets:
            return None
        # If the type is only guessed, the real domain may be wider, and contain both pods.
        may_end = ""
        if self._is_domain_type_guessed and (
            wider_type := self._shared_domain_type(blocked, awaited)
        ):
            may_end = f"if the failure domain of all pools is the {wider_type}, both pods may go"
        return OperatorHold(
            "waits for a pod in another failure domain",
            f"{operator} lets only one {self._domain_type} be down at a time",
            awaited,
            possible_end=may_end,
        )

    def _shared_domain_type(self, first: LivePod, second: LivePod) -> str:
        """Return the smallest type of domain that has both pods but not all pods; else empty."""
        for domain_type in self._rule.domains:
            label = self._rule.prefix + domain_type
            domain = first.pod.labels.get(label)
            if domain is None or domain != second.pod.labels.get(label):
                continue
            if len({labels.get(label) for labels in self._labels_by_workload.values()}) > 1:
                return domain_type
        return ""
