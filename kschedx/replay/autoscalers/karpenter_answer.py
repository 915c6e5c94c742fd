"""Predicts whether Karpenter adds a node for a pod, and what a NodePool lacks otherwise."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from itertools import takewhile

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.base.work import extra_work_limit
from kschedx.model.api.karpenter import READY_CONDITIONS, NodePool, NodePoolCondition
from kschedx.model.api.node import PREFER_NO_SCHEDULE, Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.daemon_pods import first_pods
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE, NODE_POOL
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.autoscaler import (
    AddedNode,
    Autoscaler,
    mark_unschedulable,
    new_names,
)
from kschedx.replay.autoscalers.catalogue import Catalogue
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.launches import Launches
from kschedx.replay.autoscalers.karpenter.machines import UNPRICED, sort_by_price
from kschedx.replay.autoscalers.karpenter.own_pools import own_pools
from kschedx.replay.autoscalers.karpenter.passes import is_limited, passes
from kschedx.replay.autoscalers.karpenter.planned import PlannedNode, node_of, started_node
from kschedx.replay.autoscalers.karpenter.pool_answers import PoolAnswers
from kschedx.replay.autoscalers.karpenter.provisioner import Plan, Provisioner, request_of
from kschedx.replay.autoscalers.karpenter.refusals import LimitReached, NoInstanceType
from kschedx.replay.autoscalers.karpenter.state import StateNode
from kschedx.replay.autoscalers.karpenter.topology_group import untolerated_taints
from kschedx.replay.autoscalers.karpenter.unknown_labels import doubtful_label
from kschedx.replay.autoscalers.karpenter.volumes import unread_kind
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.rejection import rejection
from kschedx.replay.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    ExpectedNode,
    GroupAnswer,
    Obstacle,
    ScaleUp,
)
from kschedx.replay.autoscalers.shortfalls import NodePoolShortfall
from kschedx.replay.engine.scheduler import Ability, Scheduler


class Karpenter(Record):
    """What all states of one cluster have in common: its instance types, and its launches."""

    catalogue: Catalogue
    provisioner: Provisioner
    launches: Launches

    def plan(self, snapshot: Snapshot) -> Plan:
        return self.provisioner.plan(self.launches.without_sold_out(snapshot))


class _Planning:
    """The passes for one set of waiting pods. Each is made when it is first needed."""

    def __init__(self, karpenter: Karpenter, snapshot: Snapshot, first: Plan) -> None:
        self.snapshot = snapshot
        self.first = first
        self._karpenter = karpenter
        self._if_free: dict[tuple[str, bool], Plan] = {}

    @cached_property
    def _all(self) -> list[Plan]:
        is_enough = extra_work_limit()
        later = passes(self._karpenter.plan, self.snapshot, self.first)
        return list(takewhile(lambda each: each is self.first or not is_enough(), later))

    def deciding(self, pod: Pod) -> Plan:
        """Return the pass that plans a node for the pod, or else the last one that refuses it."""
        if not any(map(is_limited, self.first.refusals_of(pod).values())):
            return self.first
        refusing = [each for each in self._all if pod.key in each.refused]
        return next((each for each in self._all if each.new_node_for(pod)), refusing[-1])

    def if_free(self, pod: Pod, name: str) -> Plan:
        """Return the pass as if a NodePool were Ready, unlimited, and got all that it orders."""
        node_pool = self.snapshot.all(NodePool)[name]
        karpenter = self._karpenter
        is_kept_off = _is_kept_off(pod, node_pool)
        key = name, is_kept_off
        if key not in self._if_free:
            conditions = tuple(NodePoolCondition(name, "True") for name in READY_CONDITIONS)
            status = replace(node_pool.status, conditions=conditions)
            snapshot = self.snapshot.with_objects(
                [replace(node_pool.with_limits({}), status=status)]
            )
            if not is_kept_off:  # else the pod itself would be left out
                snapshot = snapshot.without_object(Pod, *self._unrelated_to(node_pool))
            available = karpenter.launches.without_sold_out(snapshot, name)
            self._if_free[key] = karpenter.provisioner.plan(available)
        return self._if_free[key]

    def _unrelated_to(self, node_pool: NodePool) -> list[str]:
        """Return the waiting pods that a NodePool does not take, unless a pod may need them."""
        pods = [pod for pod in self.first.waiting if not pod.spec.node_name]
        if any(pod.spec.affinity and pod.spec.affinity.pod_affinity for pod in pods):
            return []
        return [pod.key for pod in pods if _is_kept_off(pod, node_pool)]


def _is_kept_off(pod: Pod, node_pool: NodePool) -> bool:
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
        snapshot = self._cluster.snapshot
        on_progress = partial(self._on_progress, KARPENTER)
        available = self._launches.without_sold_out(snapshot)
        first = self._karpenter.provisioner.plan(available, on_progress)
        return _Planning(self._karpenter, snapshot, first)

    def _planning(self, pods: Sequence[Pod]) -> _Planning:
        """Return the passes in which these pods count as unschedulable."""
        stored = self._cluster.snapshot.all(Pod)
        marked = [
            new
            for pod in pods
            if (new := mark_unschedulable(pod)) is not pod
            or stored.get(pod.key, pod).spec != pod.spec
        ]
        if not marked:
            return self._current
        snapshot = self._cluster.snapshot.with_objects(marked)
        return _Planning(self._karpenter, snapshot, self._karpenter.plan(snapshot))

    def _planning_of_one(self, pod: Pod) -> _Planning:
        return self._planning([pod])

    def plans_node_for(self, pod: Pod) -> bool:
        node = self._planning_for(pod).deciding(pod).new_node_for(pod)
        return node is not None and not self._doubtful_label(node)

    def answer(self, pod: Pod) -> ScaleUp:
        planning = self._planning_for(pod)
        planned = planning.deciding(pod)
        node_pools = planning.snapshot.all(NodePool)
        own = own_pools(node_pools.values(), pod)
        names = {pool.name for pool in own}
        refusals = planned.refusals_of(pod).items()
        limited = (
            Obstacle.LIMIT for name, why in refusals if name not in names and is_limited(why)
        )
        base = ScaleUp(
            KARPENTER,
            notes=tuple(self._notes(planned, pod)),
            other_obstacles=frozenset(limited),
            own_pools=own,
            has_other_pools=len(own) < len(node_pools),
        )
        starting = self._starting_machines(planning.first, [pod]).get(pod.key)
        if starting is not None:
            failed = self._launches.failures.get(starting.labels[NODE_POOL])
            return replace(
                base, node=_starting_node(starting), trouble=failed, retries=bool(failed)
            )
        if (node := planned.new_node_for(pod)) is None:
            return self._declined(base, pod, planning)
        if label := self._doubtful_label(node):
            why = Why.LABEL_NOT_KNOWN.of(label=label)
            return replace(base, answers=(GroupAnswer(node.template.name, why, decided=False),))
        new = _new_node(node, pod)
        rejected = self._scheduler_rejection(node, pod)
        failed = self._launches.failure_for(pod.key, node.template.name)
        return replace(
            base, node=new, trouble=rejected or failed, retries=not rejected and bool(failed)
        )

    def _doubtful_label(self, node: PlannedNode) -> str:
        return doubtful_label(node, self._launches.snapshot.all(Node).values())

    def _declined(self, base: ScaleUp, pod: Pod, planning: _Planning) -> ScaleUp:
        planned = planning.deciding(pod)
        snapshot = planning.snapshot
        karpenter = self._karpenter
        if pod.key in planned.rejected and (unread := unread_kind(pod, snapshot)):
            why = Why.KIND_NOT_READ.of(kind=unread)
            unknown = (GroupAnswer(name, why, decided=False) for name in snapshot.all(NodePool))
            return replace(base, answers=tuple(unknown))
        if reason := _why_ignored(planned, pod, snapshot):
            is_expected = reason.why is Why.EXPECTED_ON
            if is_expected and reason.values["node"] not in self._launches.snapshot.all(Node):
                # The two disagree about a simulated node, whose real labels may be others.
                unknown = (GroupAnswer(each.name, reason, decided=False) for each in base.own_pools)
                return replace(base, answers=tuple(unknown))
            return replace(base, reason=reason)
        request = request_of(pod, snapshot, karpenter.provisioner.settings)
        known = karpenter.catalogue, self._launches
        if_free = partial(planning.if_free, pod)
        pools = PoolAnswers(request, planned, base.own_pools, snapshot, *known, if_free)
        answers = tuple(pools.all())
        return replace(
            base,
            answers=answers,
            retries=any(each.obstacle in (Obstacle.NO_MACHINE, Obstacle.QUOTA) for each in answers),
            notes=(*base.notes, *[Reason(Why.MISLEADING_EVENT)] * pools.has_misleading_event),
        )

    def shortfalls(self, pod: Pod) -> Iterator[NodePoolShortfall]:
        from kschedx.replay.autoscalers.karpenter.needs import NodePoolNeeds

        owner = pod.metadata.controller
        karpenter = self._karpenter
        waiting = (view.pod for view in self._cluster.waiting.values() if view.key != pod.key)
        siblings = (each for each in waiting if owner and each.metadata.controller == owner)
        pods = [pod, *(each for each in siblings if each.namespace == pod.namespace)]
        planning = self._planning(pods)
        starting = self._starting_machines(planning.first, pods)
        pods = [each for each in pods if each.key not in starting]
        refused = [each for each in pods if each.key in planning.deciding(each).refused]
        node_pools = planning.snapshot.all(NodePool)
        for own in own_pools(node_pools.values(), pod) if refused else ():
            left = planning.first.left.get(own.name)
            sold_out = self._launches.sold_out.get(own.name)
            if left is None or not own.suits or own.name in self._launches.failures:
                continue
            needs = NodePoolNeeds(
                node_pools[own.name],
                refused,
                planning.snapshot,
                karpenter.provisioner,
                karpenter.plan,
                sold_out.capacity_types if sold_out else (),
            )
            if (found := needs.find(left)) is not None:
                yield found

    def plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        return [self.plan(pods)]

    def plan(self, pods: Sequence[Pod]) -> Sequence[AddedNode]:
        """Return the nodes that are starting for these pods, and those that Karpenter would add."""
        snapshot = self._cluster.snapshot.with_objects(map(mark_unschedulable, pods))
        planned = self._karpenter.plan(snapshot)
        names = new_names(self._cluster)
        starting = self._starting_machines(planned, pods)
        made: list[tuple[Node, Sequence[str]]] = [
            (started_node(machine), [key for key, each in starting.items() if each is machine])
            for machine in dict.fromkeys(starting.values())
            if machine.claim is not None and not self._launches.is_late(machine.claim)
        ]
        for node in planned.new:
            keys = [pod.key for pod in node.pods if pod.key not in starting]
            fails = any(self._launches.failure_for(key, node.template.name) for key in keys)
            if keys and not (fails or self._doubtful_label(node)):
                made.append((node_of(node, next(names)), keys))
        return [
            AddedNode(node, node, tuple(keys))
            for node, keys in made
            if node.labels.get(NODE_POOL) not in self._launches.failures
        ]

    def manages(self, node: Node) -> bool:
        node_pool = self._cluster.snapshot.get(NodePool, node.labels.get(NODE_POOL, ""))
        return node_pool is not None and node_pool.spec.replicas is None

    def may_add_for(self, pod: Pod) -> bool:
        snapshot = self._launches.without_sold_out(self._cluster.snapshot)
        return self._karpenter.provisioner.may_add_for(pod, snapshot)

    def _scheduler_rejection(self, node: PlannedNode, pod: Pod) -> Reason | None:
        """Return why the scheduler would reject the new node for the pod; None if it would not."""
        if Ability.FILTER_NODE not in self._scheduler.abilities:
            return None
        new = node_of(node, next(new_names(self._cluster)))
        larger = self._cluster.with_objects([new, *first_pods(new, NodeView(new), self._cluster)])
        why = rejection(pod, new.name, larger, self._scheduler)
        return why and Why.SCHEDULER_REJECTS.of(reason=why)

    def _starting_machines(self, planned: Plan, pods: Sequence[Pod]) -> Mapping[str, StateNode]:
        """Return the node or NodeClaim that is starting for each of these pods that has one.

        Karpenter's own announcement counts first: a pass may give the pods another place than the
        one that has launched the NodeClaim, as for a preferred zone.
        """
        machines = [each for each in planned.starting if NODE_POOL in each.labels]
        by_claim = {each.claim.name: each for each in machines if each.claim is not None}
        expected = {p.key: each for each in machines for p in planned.existing.get(each.name, ())}
        found = (
            (pod.key, by_claim.get(self._launches.nominated_claim(pod.key), expected.get(pod.key)))
            for pod in (pods if machines else ())
        )
        return {key: machine for key, machine in found if machine is not None}

    def _notes(self, planned: Plan, pod: Pod) -> Iterator[Reason]:
        reasons = planned.refusals_of(pod).values()
        if not reasons or any(isinstance(each, NoInstanceType | LimitReached) for each in reasons):
            yield Reason(self._karpenter.catalogue.source)
        if planned.waits_for_launch:
            yield Reason(Why.AWAITS_LAUNCH)


def _new_node(node: PlannedNode, pod: Pod) -> ExpectedNode:
    machines = sort_by_price(node.machines, node.requirements)
    price = machines[0].price(node.requirements)
    return ExpectedNode(
        (node.template.name,),
        tuple(machine.name for machine in machines),
        0.0 if price == UNPRICED else price,
        tuple(sorted(other.key for other in node.pods if other.key != pod.key)),
        source=node.template.name,
    )


def _starting_node(machine: StateNode) -> ExpectedNode:
    return ExpectedNode(
        (machine.labels[NODE_POOL],),
        tuple(filter(None, [machine.labels.get(INSTANCE_TYPE)])),
        starting=1,
        source=machine.name,
        has_registered=machine.node is not None,
    )


def _why_ignored(planned: Plan, pod: Pod, snapshot: Snapshot) -> Reason | None:
    """Return why Karpenter tries no NodePool for the pod; None if it tries them."""
    why = planned.rejected.get(pod.key, "")
    if why == messages.AVOIDS_KARPENTER:
        return Reason(Why.AVOIDS_KARPENTER)
    if why:
        return Why.INVALID_POD.of(error=messages.rejection(pod, snapshot, label_help=""))
    if pod.key in planned.not_considered:
        is_nominated = pod.status.nominated_node_name
        return Reason(Why.AWAITS_PREEMPTION) if is_nominated else IGNORES_DAEMON_PODS
    for name, pods in planned.existing.items():
        if any(each.key == pod.key for each in pods):
            return Why.EXPECTED_ON.of(node=name)
    refused = planned.refused.get(pod.key)
    if refused is not None and refused.overall is not None and not planned.skipped:
        return Why.QUOTED.of(text=messages.refusal_text(refused.overall))
    return None
