"""Predicts whether Karpenter adds a node for a pod, and what a NodePool lacks otherwise."""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.api.karpenter import (
    READY_CONDITIONS,
    REGISTRATION_FAILED,
    REGISTRATION_HEALTHY,
    NodePool,
)
from kschedx.api.meta import Condition
from kschedx.api.pod import Pod, PodCondition
from kschedx.api.quantity import CPU, EPHEMERAL_STORAGE, milli
from kschedx.api.record import cached_property, replace
from kschedx.api.words import OnProgress, no_progress
from kschedx.autoscalers.autoscaler import AddedNode, new_names
from kschedx.autoscalers.catalogue import Catalogue, node_class_of
from kschedx.autoscalers.karpenter import candidates, room
from kschedx.autoscalers.karpenter.machines import UNPRICED, sort_by_price
from kschedx.autoscalers.karpenter.planned import PlannedNode, Template, node_of, node_of_claim
from kschedx.autoscalers.karpenter.provisioner import Plan, Provisioner, request_of
from kschedx.autoscalers.karpenter.reasons import explain_refusal
from kschedx.autoscalers.karpenter.refusals import (
    Clashes,
    Deferred,
    Incompatible,
    LimitReached,
    NodePoolRefusal,
    NoDomain,
    NoInstanceType,
    TooManyVolumes,
    UnknownLabel,
    Untolerated,
)
from kschedx.autoscalers.karpenter.request import PodToProvision
from kschedx.autoscalers.karpenter.state import StateNode
from kschedx.autoscalers.karpenter.volumes import unread_kind
from kschedx.autoscalers.rejection import rejection
from kschedx.autoscalers.scale_up import (
    IGNORES_DAEMON_PODS,
    GroupAnswer,
    NewNode,
    Obstacle,
    ScaleUp,
)
from kschedx.autoscalers.shortfalls import LimitsInUse, Shortfall, ValueNotAllowed
from kschedx.cluster.daemon_pods import first_pods
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.karpenter import CAPACITY_TYPE, NODE_POOL, PROVIDERS, ZONE
from kschedx.ecosystem.node_groups import KARPENTER
from kschedx.engine.scheduler import Ability, Scheduler
from kschedx.snapshot.instance_types import UNKNOWN_RESOURCES
from kschedx.snapshot.snapshot import Snapshot

_UNSCHEDULABLE: Final = PodCondition(type="PodScheduled", status="False", reason="Unschedulable")
_ON_DEMAND: Final = "on-demand"
_CHECKS: Final = (
    LimitReached,
    Untolerated,
    Incompatible,
    NoDomain,
    Clashes,
    NoInstanceType,
    TooManyVolumes,
    Deferred,
)
"""Karpenter's reasons for rejecting a NodePool, in the order of its checks.

The later the check that fails, the closer the pod is to getting a node.
"""
_NO_TYPES: Final = (candidates.NO_INSTANCE_TYPES, candidates.ALL_TYPES_FILTERED_OUT)
_SKIPPED: Final = {
    candidates.ALL_TYPES_FILTERED_OUT: "its requirements leave no instance type for sale",
    candidates.NO_INSTANCE_TYPES: "no instance type is known for it",
    candidates.STATIC: "it keeps a fixed number of nodes",
    candidates.BEING_DELETED: "it is being deleted",
}


class KarpenterAnswers:
    """Predictions of what Karpenter does for the pods of one snapshot."""

    def __init__(
        self,
        cluster: ClusterView,
        scheduler: Scheduler,
        catalogue: Catalogue,
        provisioner: Provisioner,
        on_progress: OnProgress = no_progress,
    ) -> None:
        self._cluster = cluster
        self._scheduler = scheduler
        self._catalogue = catalogue
        self._provisioner = provisioner
        self._plan = provisioner.plan
        self._on_progress = on_progress
        self._served_if_free: dict[str, set[str]] = {}

    def answer(self, pod: Pod) -> ScaleUp:
        unschedulable = _mark_unschedulable(pod)
        if unschedulable is pod:
            snapshot, planned = self._cluster.snapshot, self._current_plan
        else:
            snapshot = self._cluster.snapshot.with_objects((unschedulable,))
            planned = self._plan(snapshot)
        base = ScaleUp(KARPENTER, "NodePool", notes=tuple(self._notes(planned, pod)))
        node = planned.new_node_for(pod)
        if node is not None:
            new, rejected = _new_node(node, pod), self._scheduler_rejection(node, pod)
            failed = launch_failure(node.template.node_pool)
            return replace(
                base, node=new, trouble=rejected or failed, retries=not rejected and bool(failed)
            )
        starting = self._starting_machine(planned, pod)
        if starting is not None:
            node_pool = snapshot.all(NodePool).get(starting.labels.get(NODE_POOL, ""))
            kind = "node" if starting.node is not None else "NodeClaim"
            new = NewNode(
                f"NodePool {starting.labels[NODE_POOL]}",
                starting=f"{kind} {starting.name}",
                source=starting.name,
            )
            failed = launch_failure(node_pool) if node_pool is not None else ""
            return replace(base, node=new, trouble=failed, retries=bool(failed))
        unread = unread_kind(pod, snapshot) if pod.key in planned.rejected else ""
        if unread:
            why = f"the snapshot contains no {unread} objects"
            unknown = (GroupAnswer(name, why, decided=False) for name in snapshot.all(NodePool))
            return replace(base, answers=tuple(unknown))
        reason = _why_ignored(planned, pod, snapshot)
        if reason:
            return replace(base, reason=reason)
        return replace(base, answers=tuple(self._answers(planned, pod, snapshot)))

    def plans(self, pods: Sequence[Pod]) -> Sequence[Sequence[AddedNode]]:
        return [self.plan(pods)]

    def plan(self, pods: Sequence[Pod]) -> Sequence[AddedNode]:
        """Return the nodes that Karpenter would add for these pods.

        A node that is launched but has not joined the cluster yet is included if one of the pods
        fits on it.
        """
        snapshot = self._cluster.snapshot
        planned = self._plan(snapshot.with_objects(map(_mark_unschedulable, pods)))
        healthy = {
            pool.name for pool in snapshot.all(NodePool).values() if not launch_failure(pool)
        }
        names = new_names(self._cluster)
        made = [
            (node_of(node, next(names)), node.pods)
            for node in planned.new
            if node.template.name in healthy
        ]
        made += [
            (node_of_claim(node.claim), list(planned.existing[node.name]))
            for node in planned.starting
            if node.node is None and node.claim is not None and node.name in planned.existing
            if node.labels.get(NODE_POOL) in healthy
        ]
        return [
            AddedNode(node, node, tuple(pod.key for pod in its_pods)) for node, its_pods in made
        ]

    def may_add_for(self, pod: Pod) -> bool:
        return self._provisioner.may_add_for(pod, self._cluster.snapshot)

    @cached_property
    def _current_plan(self) -> Plan:
        on_progress = partial(self._on_progress, "pods planned by Karpenter")
        return self._plan(self._cluster.snapshot, on_progress)

    def _scheduler_rejection(self, node: PlannedNode, pod: Pod) -> str:
        """Return why the scheduler would reject the new node for the pod; empty if it would not."""
        if Ability.FILTER_NODE not in self._scheduler.abilities:
            return ""
        new = node_of(node, next(new_names(self._cluster)))
        larger = self._cluster.with_objects([new, *first_pods(new, NodeView(new), self._cluster)])
        why = rejection(pod, new.name, larger, self._scheduler)
        return f"the scheduler would not put the pod on it: {why}" if why else ""

    def _starting_machine(self, planned: Plan, pod: Pod) -> StateNode | None:
        """Return the node or NodeClaim that is still starting and is expected to take the pod."""
        name = _expected_on(planned, pod)
        return next((node for node in planned.starting if node.name == name), None)

    def _notes(self, planned: Plan, pod: Pod) -> Iterator[str]:
        reasons = planned.refusals_of(pod).values()
        if not reasons or any(
            isinstance(reason, NoInstanceType | LimitReached) for reason in reasons
        ):
            yield f"instance types: {self._catalogue.source}"
        if planned.waits_for_launch:
            yield (
                "Karpenter makes no other node until the cloud has "
                "answered for its newest NodeClaim"
            )
        if any(
            isinstance(reason, NoInstanceType)
            and not (
                reason.tests.requirements_met or reason.tests.fits or reason.tests.has_offering
            )
            and not self._zones_unread(reason, planned.templates[name])
            and name not in self._catalogue.partial
            for name, reason in planned.refusals_of(pod).items()
        ):
            yield "Karpenter's own event lists three possible causes; the one above is the true one"

    def _answers(self, planned: Plan, pod: Pod, snapshot: Snapshot) -> Iterator[GroupAnswer]:
        request = request_of(pod, snapshot, self._provisioner.settings)
        for name, reason in planned.refusals_of(pod).items():
            template = planned.templates[name]
            unread = self._zones_unread(reason, template)
            limited = _is_limited(reason) and self._adds_node_if_free(name, pod, snapshot)
            yield GroupAnswer(
                name,
                unread or explain_refusal(reason, template, request),
                not (unread or self._may_know_more(reason, template)),
                shortfalls=tuple(_shortfalls(reason, template, request)),
                closeness=_CHECKS.index(type(reason)) if type(reason) in _CHECKS else 0,
                obstacle=Obstacle.LIMIT if limited else None,
            )
        for name, why in planned.skipped.items():
            skipped = _why_skipped(name, planned, snapshot)
            would = why == candidates.NOT_READY and self._adds_node_if_free(name, pod, snapshot)
            also = ", and would take the pod once it is ready" if would else ""
            decided = why != candidates.OTHER_PROVIDER and not (
                name in self._catalogue.partial and why in _NO_TYPES
            )
            yield GroupAnswer(
                name, f"{skipped}{also}", decided, obstacle=Obstacle.FAULT if would else None
            )

    def _zones_unread(self, reason: NodePoolRefusal, template: Template) -> str:
        """Return a note if the pod needs certain zones but the NodePool's zones are unknown.

        They are unknown if its EC2NodeClass was not read. In all other cases, return "".
        """
        node_class = template.node_pool.spec.template.spec.node_class_ref
        wants_zone = (isinstance(reason, NoInstanceType) and ZONE in reason.requirements) or (
            isinstance(reason, NoDomain) and reason.label == ZONE
        )
        if (
            not wants_zone
            or PROVIDERS[node_class.group].ec2 is None
            or node_class_of(template.node_pool, self._cluster.snapshot) is not None
        ):
            return ""
        return f"its zones are not known, since {node_class.kind} {node_class.name} was not read"

    def _may_know_more(self, reason: NodePoolRefusal, template: Template) -> bool:
        """Return whether the real Karpenter might accept a pod that this model rejects.

        Karpenter may know labels, zones or instance types that kschedx does not.
        """
        partial = template.name in self._catalogue.partial
        if isinstance(reason, Incompatible) and isinstance(reason.reason, UnknownLabel):
            unknown = PROVIDERS[template.node_pool.provider].unknown_labels
            hidden = bool(unknown) and self._cluster.snapshot.redacted  # it has a pseudonym
            return hidden or reason.reason.label.startswith(unknown)
        if isinstance(reason, NoDomain):
            return partial
        return isinstance(reason, NoInstanceType) and (
            partial
            or any(_may_offer(name, amount, template) for name, amount in reason.needs.items())
        )

    def _adds_node_if_free(self, name: str, pod: Pod, snapshot: Snapshot) -> bool:
        """Return whether the NodePool would add a node for the pod, if Ready and without limits."""
        known = self._served_if_free if snapshot is self._cluster.snapshot else {}
        if name not in known:
            node_pool = snapshot.all(NodePool)[name]
            conditions = tuple(Condition(condition, "True") for condition in READY_CONDITIONS)
            free = replace(
                node_pool,
                spec=replace(node_pool.spec, limits={}),
                status=replace(node_pool.status, conditions=conditions),
            )
            nodes = self._plan(snapshot.with_objects((free,))).new
            known[name] = {
                each.key for node in nodes if node.template.name == name for each in node.pods
            }
        return pod.key in known[name]


def _is_limited(reason: NodePoolRefusal) -> bool:
    """Return whether a NodePool's `limits` are at least part of the reason why it adds no node."""
    return isinstance(reason, LimitReached) or (
        isinstance(reason, NoInstanceType) and bool(reason.left)
    )


def _may_offer(resource: str, amount: int, template: Template) -> bool:
    """Return whether a real node might have `amount` of a resource although no known type does.

    This can be true for ephemeral storage, because the node class sets the disk size. It can also
    be true for resources that kschedx's EC2 table lacks, such as those under "vpc.amazonaws.com/".
    """
    machines = template.machines
    if resource == EPHEMERAL_STORAGE:  # the node class sets the size of the disk
        return all(machine.allocatable.get(resource, 0) < amount for machine in machines)
    unknown = resource.startswith(UNKNOWN_RESOURCES)
    return unknown and not any(resource in machine.capacity for machine in machines)


def _mark_unschedulable(pod: Pod) -> Pod:
    conditions, mark = pod.status.conditions, _UNSCHEDULABLE
    if any(
        PodCondition(condition.type, condition.status, condition.reason) == mark
        for condition in conditions
    ):
        return pod
    others = (condition for condition in conditions if condition.type != mark.type)
    return replace(pod, status=replace(pod.status, conditions=(*others, mark)))


def _new_node(node: PlannedNode, pod: Pod) -> NewNode:
    machines = sort_by_price(node.machines, node.requirements)
    price = machines[0].price(node.requirements)
    return NewNode(
        f"NodePool {node.template.name}",
        tuple(machine.name for machine in machines),
        0.0 if price == UNPRICED else price,
        tuple(sorted(other.key for other in node.pods if other.key != pod.key)),
        source=node.template.name,
    )


def _why_ignored(planned: Plan, pod: Pod, snapshot: Snapshot) -> str:
    """Return why Karpenter tries no NodePool for the pod; empty if it tries them."""
    why = planned.rejected.get(pod.key, "")
    if why == candidates.AVOIDS_KARPENTER:
        return f"it ignores pods that require or prefer nodes without {NODE_POOL}"
    if why:
        return f"it ignores the pod: {candidates.rejection(pod, snapshot, label_help='')}"
    if pod.key in planned.not_considered:
        if pod.status.nominated_node_name:
            return "the pod waits for a preemption"
        return IGNORES_DAEMON_PODS
    name = _expected_on(planned, pod)
    if name:
        return f"it expects the pod to fit {name}, where the scheduler rejects it"
    refused = planned.refused.get(pod.key)
    if refused is not None and refused.overall is not None and not planned.skipped:
        return str(refused.overall)
    return ""


def _expected_on(planned: Plan, pod: Pod) -> str:
    """Return the existing node on which Karpenter expects the pod to fit; empty if none."""
    nodes = planned.existing.items()
    return next((name for name, pods in nodes if any(each.key == pod.key for each in pods)), "")


def launch_failure(node_pool: NodePool) -> str:
    """Return why the NodePool's latest instances failed to join the cluster as nodes.

    The result is empty if they did not fail.

    Upstream: pkg/controllers/nodeclaim/lifecycle/liveness.go updateNodePoolRegistrationHealth.
    """
    conditions = node_pool.status.conditions
    health = next(
        (condition for condition in conditions if condition.type == REGISTRATION_HEALTHY), None
    )
    if health is None or health.status != "False":
        return ""
    if health.reason == REGISTRATION_FAILED:
        return f"the last machines of NodePool {node_pool.name} never joined the cluster"
    why = health.message or health.reason.removeprefix("LaunchFailed")
    return f"the last launches of NodePool {node_pool.name} failed{f': {why}' if why else ''}"


def _why_skipped(name: str, planned: Plan, snapshot: Snapshot) -> str:
    """Explain in plain words why Karpenter does not use the NodePool `name` for any pod."""
    why = planned.skipped[name]
    if name in planned.too_few_values:
        return "its instance types offer too little choice for minValues"
    if why == candidates.OTHER_PROVIDER:
        provider = snapshot.all(NodePool)[name].provider
        return f"kschedx does not know its provider{provider and f', {provider}'}"
    if why != candidates.NOT_READY:
        return _SKIPPED[why]
    node_pool = snapshot.all(NodePool)[name]
    owner = node_class_of(node_pool, snapshot)
    conditions = (*(owner.status.conditions if owner else ()), *node_pool.status.conditions)
    unmet = [condition for condition in conditions if condition.status != "True"]
    # Snapshots hold no messages.
    states = [
        condition.message or f"{condition.type} is {condition.reason or condition.status}"
        for condition in unmet
    ]
    return f"it is not ready{f' ({states[0]})' if states else ''}"


def _shortfalls(
    reason: NodePoolRefusal, template: Template, request: PodToProvision
) -> Iterator[Shortfall]:
    """Yield the settings of a NodePool whose change may make it accept the pod."""
    limits = template.node_pool.spec.limits
    if isinstance(reason, LimitReached) and reason.nodes:
        yield LimitsInUse({room.NODES: 0}, ({room.NODES: 1000},))
    elif isinstance(reason, LimitReached | NoInstanceType) and reason.left:
        large = (each for each in template.machines if room.fits(request.needs, each.allocatable))
        sizes = sorted(large, key=lambda each: (each.capacity.get(CPU, 0), each.name))
        if all(milli(limits[name]) for name in reason.left):  # else it is switched off on purpose
            yield LimitsInUse(reason.left, tuple(each.capacity for each in sizes))
    allowed = template.requirements.get(CAPACITY_TYPE)
    if isinstance(reason, NoInstanceType) and allowed and _ON_DEMAND not in allowed.values:
        yield ValueNotAllowed(CAPACITY_TYPE, _ON_DEMAND)
