"""Predicts whether Karpenter adds a node for a pod, and what a NodePool lacks otherwise.

The package `karpenter` replays one provisioning "pass", in which Karpenter plans nodes for all
pending pods. Its result is a `Plan`. This module turns plans into an answer for one pod, and adds
what the real cluster shows: nodes that are starting already, and launches that have failed.

A pod's "own" pools are the NodePools that it is meant for, by their labels and taints. In a plan,
a pod is `rejected` if Karpenter ignores it as invalid, and in `refusals_by_pod` if it was tried and
got no node. A NodePool is in `skip_reason_by_pool` if it is unusable for all pods.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property, partial
from itertools import takewhile

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.base.work import extra_work_limit
from kschedx.model.api.karpenter import READY_CONDITIONS, NodePool, NodePoolCondition
from kschedx.model.api.node import PREFER_NO_SCHEDULE, Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.nodes.daemon_pods import initial_pods_of_node
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.autoscaler import (
    AddedNode,
    Autoscaler,
    mark_unschedulable,
    unused_node_names,
)
from kschedx.replay.autoscalers.catalogue import Catalogue
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.launches import Launches
from kschedx.replay.autoscalers.karpenter.machines import UNPRICED, sort_by_price
from kschedx.replay.autoscalers.karpenter.own_pools import own_pools
from kschedx.replay.autoscalers.karpenter.passes import is_caused_by_limits, successive_passes
from kschedx.replay.autoscalers.karpenter.planned import PlannedNode, launched_node, started_node
from kschedx.replay.autoscalers.karpenter.pool_answers import PoolAnswers
from kschedx.replay.autoscalers.karpenter.provisioner import Plan, Provisioner, pod_to_provision
from kschedx.replay.autoscalers.karpenter.refusals import LimitReached, NoInstanceType
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.karpenter.unknown_labels import doubtful_label
from kschedx.replay.autoscalers.karpenter.volumes import unread_kind
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.rejection import scheduler_rejection
from kschedx.replay.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    ExpectedNode,
    GroupAnswer,
    Obstacle,
    ScaleUp,
)
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall
from kschedx.replay.engine.scheduler import Ability, Scheduler
lazy from kschedx.replay.autoscalers.karpenter.needs import NodePoolChangeSearch


class Karpenter(Record):
    """The parts of the model that stay the same in all simulated states of one cluster."""

    catalogue: Catalogue
    provisioner: Provisioner
    launches: Launches
    """How the recent launches of nodes have gone in the real cluster."""
    features_by_pool: Mapping[str, tuple[str, ...]]
    """The kubelet features that a new node of each NodePool declares."""

    def plan(self, snapshot: Snapshot) -> Plan:
        """Replay one pass, without the capacity types that the cloud currently refuses."""
        return self.provisioner.plan(self.launches.without_sold_out(snapshot))


def features_by_pool(snapshot: Snapshot) -> dict[str, tuple[str, ...]]:
    """Return the kubelet features of each NodePool's newest node, which has its current image."""
    nodes = (node for node in snapshot.all(Node).values() if NODE_POOL in node.labels)
    oldest_first = sorted(
        nodes, key=lambda node: (node.metadata.creation_timestamp or "", node.name)
    )
    return {node.labels[NODE_POOL]: node.status.declared_features for node in oldest_first}


class _Planning:
    """Karpenter's passes for one set of waiting pods. Later passes are replayed on demand."""

    def __init__(self, karpenter: Karpenter, snapshot: Snapshot, first: Plan) -> None:
        self.snapshot = snapshot
        self.first = first
        self._karpenter = karpenter
        self._unconstrained_plans: dict[tuple[str, bool], Plan] = {}

    @cached_property
    def _all_passes(self) -> list[Plan]:
        """The first pass and those that follow it, as far as the limit on work allows."""
        is_out_of_work = extra_work_limit()
        plans = successive_passes(self._karpenter.plan, self.snapshot, self.first)
        return list(takewhile(lambda plan: plan is self.first or not is_out_of_work(), plans))

    def deciding_pass(self, pod: Pod) -> Plan:
        """Return the pass that plans a node for the pod, or else the last one that refuses it."""
        # A later pass can only help a pod that was refused because of a NodePool's limits.
        if not any(map(is_caused_by_limits, self.first.refusals_of(pod).values())):
            return self.first
        refusing = [plan for plan in self._all_passes if pod.key in plan.refusals_by_pod]
        return next((plan for plan in self._all_passes if plan.new_node_for(pod)), refusing[-1])

    def plan_if_unconstrained(self, pod: Pod, pool_name: str) -> Plan:
        """Return the pass as if a NodePool were Ready, had no limits, and no launch failed.

        This shows whether the NodePool would suit the pod once those obstacles are gone.
        """
        node_pool = self.snapshot.all(NodePool)[pool_name]
        karpenter = self._karpenter
        is_repelled = _is_repelled_by_taint(pod, node_pool)
        key = pool_name, is_repelled
        if key not in self._unconstrained_plans:
            conditions = tuple(NodePoolCondition(name, "True") for name in READY_CONDITIONS)
            status = replace(node_pool.status, conditions=conditions)
            snapshot = self.snapshot.with_objects(
                [replace(node_pool.with_limits({}), status=status)]
            )
            if not is_repelled:  # else the pod itself would be left out
                snapshot = snapshot.without_object(Pod, *self._pods_unrelated_to(node_pool))
            available = karpenter.launches.without_sold_out(snapshot, pool_name)
            self._unconstrained_plans[key] = karpenter.provisioner.plan(available)
        return self._unconstrained_plans[key]

    def _pods_unrelated_to(self, node_pool: NodePool) -> list[str]:
        """Return the keys of the waiting pods that do not tolerate a NodePool's taints.

        The result is empty if any waiting pod has pod affinity, because it may need those pods.
        """
        pods = [pod for pod in self.first.waiting if not pod.spec.node_name]
        if any(pod.spec.affinity and pod.spec.affinity.pod_affinity for pod in pods):
            return []
        return [pod.key for pod in pods if _is_repelled_by_taint(pod, node_pool)]


def _is_repelled_by_taint(pod: Pod, node_pool: NodePool) -> bool:
    taints = untolerated_taints(node_pool.spec.template.spec.taints, pod.spec.tolerations)
    return any(taint.effect != PREFER_NO_SCHEDULE for taint in taints)


class KarpenterAnswers(Autoscaler):
    """Predictions of what Karpenter does for the pods of one snapshot."""

    def __init__(
        self,
        cluster: ClusterView,
        scheduler: Scheduler,
        karpenter: Karpenter,
        on_progress: OnProgress = no_progress,
    ) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        self._karpenter = karpenter
        self._launches = karpenter.launches
        self._on_progress = on_progress
        self._planning_for = cached_for_last(self._planning_of_one)

    @cached_property
    def _current(self) -> _Planning:
        """The passes for the cluster as it is, with the pods that are unschedulable now."""
        snapshot = self._cluster.snapshot
        on_progress = partial(self._on_progress, KARPENTER)
        available = self._launches.without_sold_out(snapshot)
        first = self._karpenter.provisioner.plan(available, on_progress)
        return _Planning(self._karpenter, snapshot, first)

    def _planning(self, pods: Sequence[Pod]) -> _Planning:
        """Return the passes in which these pods count as unschedulable."""
        stored = self._cluster.snapshot.all(Pod)
        # The snapshot needs a change only for a pod that is not marked yet, or whose spec differs.
        changed = []
        for pod in pods:
            marked = mark_unschedulable(pod)
            if marked is not pod or stored.get(pod.key, pod).spec != pod.spec:
                changed.append(marked)
        if not changed:
            return self._current
        snapshot = self._cluster.snapshot.with_objects(changed)
        return _Planning(self._karpenter, snapshot, self._karpenter.plan(snapshot))

    def _planning_of_one(self, pod: Pod) -> _Planning:
        return self._planning([pod])

    def plans_node_for(self, pod: Pod) -> bool:
        node = self._planning_for(pod).deciding_pass(pod).new_node_for(pod)
        return node is not None and not self._doubtful_label(node)

    def predict_scale_up(self, pod: Pod) -> ScaleUp:
        planning = self._planning_for(pod)
        plan = planning.deciding_pass(pod)
        node_pools = planning.snapshot.all(NodePool)
        pools_of_pod = own_pools(node_pools.values(), pod)
        own_names = {pool.name for pool in pools_of_pod}
        other_obstacles = frozenset(
            Obstacle.LIMIT
            for name, refusal in plan.refusals_of(pod).items()
            if name not in own_names and is_caused_by_limits(refusal)
        )
        base = ScaleUp(
            KARPENTER,
            notes=tuple(self._notes(plan, pod)),
            unsuitable_group_obstacles=other_obstacles,
            target_pools=pools_of_pod,
            has_other_pools=len(pools_of_pod) < len(node_pools),
        )

        starting = self._starting_machines(planning.first, [pod]).get(pod.key)
        if starting is not None:
            failure = self._launches.failures.get(starting.labels[NODE_POOL])
            return replace(
                base,
                expected_node=_starting_node(starting),
                new_node_problem=failure,
                will_retry=bool(failure),
            )
        if (node := plan.new_node_for(pod)) is None:
            return self._explain_no_node(base, pod, planning)
        if label := self._doubtful_label(node):
            why = Why.LABEL_NOT_KNOWN.of(label=label)
            return replace(
                base, group_answers=(GroupAnswer(node.template.name, why, is_decided=False),)
            )

        # A node is planned, but the scheduler may reject it, or its launch may fail.
        expected = _new_node(node, pod)
        rejected = self._scheduler_rejection(node, pod)
        failure = self._launches.failure_for(pod.key, node.template.name)
        return replace(
            base,
            expected_node=expected,
            new_node_problem=rejected or failure,
            will_retry=not rejected and bool(failure),
        )

    def _doubtful_label(self, node: PlannedNode) -> str:
        """Return a required label whose value is unknown for the node's types; empty if none."""
        return doubtful_label(node, self._launches.snapshot.all(Node).values())

    def _explain_no_node(self, base: ScaleUp, pod: Pod, planning: _Planning) -> ScaleUp:
        """Return `base` with the reasons why no node is planned for the pod."""
        plan = planning.deciding_pass(pod)
        snapshot = planning.snapshot
        karpenter = self._karpenter
        # The pod may seem invalid only because objects that its volumes need were not read.
        if pod.key in plan.rejected and (unread := unread_kind(pod, snapshot)):
            why = Why.KIND_NOT_READ.of(kind=unread)
            unknown = (GroupAnswer(name, why, is_decided=False) for name in snapshot.all(NodePool))
            return replace(base, group_answers=tuple(unknown))
        if reason := _why_ignored(plan, pod, snapshot):
            expects_fit = reason.kind is Why.EXPECTED_ON
            if expects_fit and reason.values["node"] not in self._launches.snapshot.all(Node):
                # Karpenter and the scheduler disagree about a node that only the simulation has
                # added. The real node may have other labels, so the outcome is not known.
                unknown = (
                    GroupAnswer(pool.name, reason, is_decided=False) for pool in base.target_pools
                )
                return replace(base, group_answers=tuple(unknown))
            return replace(base, pod_ignored_reason=reason)

        pools = PoolAnswers(
            pod_to_provision(pod, snapshot, karpenter.provisioner.settings),
            plan,
            base.target_pools,
            snapshot,
            karpenter.catalogue,
            self._launches,
            partial(planning.plan_if_unconstrained, pod),
        )
        answers = tuple(pools.all())
        retries = any(each.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA) for each in answers)
        notes = base.notes
        if pools.has_misleading_event:
            notes = (*notes, Reason(Why.MISLEADING_EVENT))
        return replace(base, group_answers=answers, will_retry=retries, notes=notes)

    def shortfalls(self, pod: Pod) -> Iterator[NodePoolShortfall]:
        pods = [pod, *self._waiting_siblings(pod)]
        planning = self._planning(pods)
        starting = self._starting_machines(planning.first, pods)
        unserved = [each for each in pods if each.key not in starting]
        refused = [
            each for each in unserved if each.key in planning.deciding_pass(each).refusals_by_pod
        ]
        if not refused:
            return
        node_pools = planning.snapshot.all(NodePool)
        for pool in own_pools(node_pools.values(), pod):
            # This is None if the pool is unusable.
            room_in_limits = planning.first.unused_limits.get(pool.name)
            sold_out = self._launches.sold_out_pools.get(pool.name)
            if room_in_limits is None or not pool.suits_pod or pool.name in self._launches.failures:
                continue
            needs = NodePoolChangeSearch(
                node_pools[pool.name],
                refused,
                planning.snapshot,
                self._karpenter.provisioner,
                self._karpenter.plan,
                sold_out.capacity_types if sold_out else (),
            )
            if (shortfall := needs.find(room_in_limits)) is not None:
                yield shortfall

    def _waiting_siblings(self, pod: Pod) -> list[Pod]:
        """Return the other waiting pods that have the same controller as `pod`."""
        controller = pod.metadata.controller
        if controller is None:
            return []
        others = (view.pod for view in self._cluster.waiting.values() if view.key != pod.key)
        return [
            other
            for other in others
            if other.metadata.controller == controller and other.namespace == pod.namespace
        ]

    def scale_up_plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        return [self.plan(pods)]

    def plan(self, pods: Sequence[Pod]) -> Sequence[AddedNode]:
        """Return the nodes that are starting for these pods, and those that Karpenter would add."""
        snapshot = self._cluster.snapshot.with_objects(map(mark_unschedulable, pods))
        plan = self._karpenter.plan(snapshot)
        names = unused_node_names(self._cluster)
        starting = self._starting_machines(plan, pods)

        nodes_with_pod_keys: list[tuple[Node, list[str]]] = []
        for machine in dict.fromkeys(starting.values()):
            # A NodeClaim that has taken too long is not expected to become a node.
            if machine.claim is not None and not self._launches.is_late(machine.claim):
                keys = [key for key, its_machine in starting.items() if its_machine is machine]
                node = self._with_pool_features(started_node(machine))
                nodes_with_pod_keys.append((node, keys))
        for planned in plan.new_nodes:
            keys = [pod.key for pod in planned.pods if pod.key not in starting]
            fails = any(self._launches.failure_for(key, planned.template.name) for key in keys)
            if keys and not (fails or self._doubtful_label(planned)):
                node = self._with_pool_features(launched_node(planned, next(names)))
                nodes_with_pod_keys.append((node, keys))
        return [
            AddedNode(node, model_node=node, pod_keys=tuple(keys))
            for node, keys in nodes_with_pod_keys
            if node.labels.get(NODE_POOL) not in self._launches.failures
        ]

    def manages(self, node: Node) -> bool:
        node_pool = self._cluster.snapshot.get(NodePool, node.labels.get(NODE_POOL, ""))
        # A NodePool with `replicas` is static: the user sets its number of nodes.
        return node_pool is not None and node_pool.spec.replicas is None

    def may_add_for(self, pod: Pod) -> bool:
        snapshot = self._launches.without_sold_out(self._cluster.snapshot)
        return self._karpenter.provisioner.may_add_for(pod, snapshot)

    def _with_pool_features(self, node: Node) -> Node:
        """Return a new node that declares the kubelet features of its NodePool's newest node."""
        features = self._karpenter.features_by_pool.get(node.labels.get(NODE_POOL, ""), ())
        return replace(node, status=replace(node.status, declared_features=features))

    def _scheduler_rejection(self, node: PlannedNode, pod: Pod) -> Reason | None:
        """Return why the scheduler would reject the new node for the pod; None if it would not."""
        if Ability.FILTER_NODE not in self._scheduler.abilities:
            return None
        new_node = launched_node(node, next(unused_node_names(self._cluster)))
        new_node = self._with_pool_features(new_node)
        daemon_pods = initial_pods_of_node(new_node, NodeView(new_node), self._cluster)
        with_new_node = self._cluster.with_objects([new_node, *daemon_pods])
        why = scheduler_rejection(pod, new_node.name, with_new_node, self._scheduler)
        return why and Why.SCHEDULER_REJECTS.of(reason=why)

    def _starting_machines(self, plan: Plan, pods: Sequence[Pod]) -> Mapping[str, StateNode]:
        """Return the node or NodeClaim that is starting for each pod that has one, by pod key.

        The NodeClaim in the pod's Nominated event takes precedence over the plan. The replayed pass
        may put the pod elsewhere than the real one that launched it, as for a preferred zone.
        """
        machines = [machine for machine in plan.starting if NODE_POOL in machine.labels]
        if not machines:
            return {}
        by_claim_name: dict[str, StateNode] = {}
        planned_for_pod: dict[str, StateNode] = {}
        for machine in machines:
            if machine.claim is not None:
                by_claim_name[machine.claim.name] = machine
            for pod in plan.pods_by_existing_node.get(machine.name, ()):
                planned_for_pod[pod.key] = machine
        by_pod_key = {}
        for pod in pods:
            nominated = self._launches.nominated_claim(pod.key)
            starting = by_claim_name.get(nominated, planned_for_pod.get(pod.key))
            if starting is not None:
                by_pod_key[pod.key] = starting
        return by_pod_key

    def _notes(self, plan: Plan, pod: Pod) -> Iterator[Reason]:
        refusals = plan.refusals_of(pod).values()
        # Say where the instance types come from, unless the pod is refused regardless of them.
        if not refusals or any(
            isinstance(each, NoInstanceType | LimitReached) for each in refusals
        ):
            yield Reason(self._karpenter.catalogue.source)
        if plan.waits_for_launch:
            yield Reason(Why.AWAITS_LAUNCH)


def _new_node(node: PlannedNode, pod: Pod) -> ExpectedNode:
    """Describe the node that a pass has planned for the pod."""
    machines = sort_by_price(node.instance_types, node.requirements)
    price = machines[0].price(node.requirements)
    return ExpectedNode(
        pools=(node.template.name,),
        instance_types=tuple(machine.name for machine in machines),
        price=0.0 if price == UNPRICED else price,
        other_pod_keys=tuple(sorted(other.key for other in node.pods if other.key != pod.key)),
        source_name=node.template.name,
    )


def _starting_node(machine: StateNode) -> ExpectedNode:
    """Describe a node or NodeClaim that Karpenter has launched already."""
    instance_type = machine.labels.get(INSTANCE_TYPE)
    return ExpectedNode(
        pools=(machine.labels[NODE_POOL],),
        instance_types=(instance_type,) if instance_type else (),
        starting_count=1,
        source_name=machine.name,
        has_registered=machine.node is not None,
    )


def _why_ignored(plan: Plan, pod: Pod, snapshot: Snapshot) -> Reason | None:
    """Return why Karpenter tries no NodePool for the pod; None if it tries them."""
    rejection_message = plan.rejected.get(pod.key, "")
    if rejection_message == messages.AVOIDS_KARPENTER:
        return Reason(Why.AVOIDS_KARPENTER)
    if rejection_message:
        return Why.INVALID_POD.of(error=messages.pod_validation_error(pod, snapshot, label_help=""))
    if pod.key in plan.not_considered:
        is_nominated = pod.status.nominated_node_name
        return Reason(Why.AWAITS_PREEMPTION) if is_nominated else IGNORES_DAEMON_PODS
    for node_name, pods in plan.pods_by_existing_node.items():
        if any(placed.key == pod.key for placed in pods):
            return Why.EXPECTED_ON.of(node=node_name)
    refused = plan.refusals_by_pod.get(pod.key)
    # `for_all_pools` is one reason for all NodePools. If some are skipped, their own reasons say
    # more.
    if refused is not None and refused.for_all_pools is not None and not plan.skip_reason_by_pool:
        return Why.QUOTED.of(text=messages.refusal_text(refused.for_all_pools))
    return None
