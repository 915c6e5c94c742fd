"""Why each NodePool adds no node for a pod, and whether that is certain."""

from collections.abc import Callable, Iterator
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import EPHEMERAL_STORAGE
from kschedx.model.api.selectors import DOES_NOT_EXIST
from kschedx.model.ecosystem.karpenter import PROVIDERS, ZONE
from kschedx.model.snapshot.instance_types import UNKNOWN_RESOURCES
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.catalogue import Catalogue, node_class_of
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.launches import Launches
from kschedx.replay.autoscalers.karpenter.passes import is_limited
from kschedx.replay.autoscalers.karpenter.planned import Template, template_requirements
from kschedx.replay.autoscalers.karpenter.provisioner import Plan
from kschedx.replay.autoscalers.karpenter.reasons import reason_of
from kschedx.replay.autoscalers.karpenter.refusals import (
    Clashes,
    Incompatible,
    LimitReached,
    NodePoolRefusal,
    NoDomain,
    NoInstanceType,
    Postponed,
    TooManyVolumes,
    UnknownLabel,
    Untolerated,
)
from kschedx.replay.autoscalers.karpenter.request import PodToProvision
from kschedx.replay.autoscalers.karpenter.unknown_labels import unknown_labels
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.autoscalers.scale_up import GroupAnswer, Obstacle, OwnPool, obstacle_in

_CHECKS: Final = (
    LimitReached,
    Untolerated,
    Incompatible,
    NoDomain,
    Clashes,
    NoInstanceType,
    TooManyVolumes,
    Postponed,
)
"""Karpenter's reasons for rejecting a NodePool, in the order of its checks.

The later the check that fails, the closer the pod is to getting a node.
"""
_NO_TYPES: Final = (messages.NO_INSTANCE_TYPES, messages.ALL_TYPES_FILTERED_OUT)
_SKIPPED: Final = {
    messages.ALL_TYPES_FILTERED_OUT: Why.ALL_TYPES_FILTERED_OUT,
    messages.NO_INSTANCE_TYPES: Why.NO_KNOWN_TYPES,
    messages.STATIC: Why.STATIC,
    messages.BEING_DELETED: Why.BEING_DELETED,
}


class PoolAnswers(Record):
    """The answers of all NodePools for a pod that a pass has refused."""

    request: PodToProvision
    planned: Plan
    own: tuple[OwnPool, ...]
    snapshot: Snapshot
    catalogue: Catalogue
    launches: Launches
    plan_if_free: Callable[[str], Plan]
    """The function that plans as if a NodePool were Ready, unlimited, and got all it orders."""

    @property
    def _pod(self) -> Pod:
        return self.request.pod

    def all(self) -> Iterator[GroupAnswer]:
        refusals = self.planned.refusals_of(self._pod)
        own = {each.name: each for each in self.own}
        for name in (*refusals, *self.planned.skipped):
            answer = self._refusing(name, self.planned) if name in refusals else self._skipped(name)
            pool = own.get(name)
            if pool is not None and (obstacle := self._obstacle(name)):
                answer = self._held_back(answer, obstacle)
            # With pseudonyms, a well-known label looks like one that no NodePool defines.
            may_suit = (pool is not None and pool.suits) or self.snapshot.redacted
            yield replace(answer, is_own=pool is not None, decided=answer.decided or not may_suit)

    @property
    def has_misleading_event(self) -> bool:
        """Whether Karpenter's message lists all its checks as failed, although only one is."""
        return any(
            isinstance(reason, NoInstanceType)
            and not (
                reason.tests.requirements_met or reason.tests.fits or reason.tests.has_offering
            )
            and not self._zones_unread(reason, self.planned.templates[name])
            and name not in self.catalogue.partial
            for name, reason in self.planned.refusals_of(self._pod).items()
        )

    def _obstacle(self, name: str) -> Obstacle | None:
        """Return what holds the NodePool back, whether or not it would take the pod otherwise."""
        if self.planned.skipped.get(name) == messages.NOT_READY:
            return Obstacle.FAULT
        if sold_out := self.launches.sold_out.get(name):
            is_quota = obstacle_in(sold_out.error) is Obstacle.QUOTA
            return Obstacle.QUOTA if is_quota else Obstacle.NO_MACHINE
        refusal = self.planned.refusals_of(self._pod).get(name)
        return Obstacle.LIMIT if refusal is not None and is_limited(refusal) else None

    def _held_back(self, answer: GroupAnswer, obstacle: Obstacle) -> GroupAnswer:
        """Return the answer with its obstacle, or with the reason that would remain without it."""
        name = answer.name
        free = self.plan_if_free(answer.name)
        node = free.new_node_for(self._pod)
        if node is None or node.template.name != name:
            is_hidden = obstacle is not Obstacle.FAULT and name in free.refusals_of(self._pod)
            return self._refusing(name, free) if is_hidden else answer
        if obstacle is Obstacle.LIMIT:
            return replace(answer, obstacle=obstacle)
        if obstacle is Obstacle.FAULT:
            assert answer.reason is not None
            return GroupAnswer(name, Why.ONCE_READY.of(reason=answer.reason), obstacle=obstacle)
        sold_out = self.launches.sold_out[name]
        reason = Why.SOLD_OUT.of(
            kinds=sold_out.capacity_types, launches=sold_out.launches, error=sold_out.error
        )
        return GroupAnswer(name, reason, obstacle=obstacle)

    def _refusing(self, name: str, planned: Plan) -> GroupAnswer:
        refusal = planned.refusals_of(self._pod)[name]
        template = planned.templates[name]
        unread = self._zones_unread(refusal, template)
        limits = self.snapshot.all(NodePool)[name].spec.limits
        return GroupAnswer(
            name,
            unread or reason_of(refusal, template, limits, self.request),
            not (unread or self._may_know_more(refusal, template)),
            closeness=_CHECKS.index(type(refusal)) if type(refusal) in _CHECKS else 0,
        )

    def _skipped(self, name: str) -> GroupAnswer:
        """Return the answer of a NodePool that Karpenter does not use for any pod."""
        why = self.planned.skipped[name]
        node_pool = self.snapshot.all(NodePool)[name]
        decided = not (name in self.catalogue.partial and why in _NO_TYPES)
        if labels := self.planned.too_few_values.get(name):
            return GroupAnswer(name, Why.TOO_FEW_VALUES.of(keys=tuple(labels)), decided)
        if why == messages.OTHER_PROVIDER:
            return GroupAnswer(name, Why.OTHER_PROVIDER.of(group=node_pool.provider), decided=False)
        owner = node_class_of(node_pool, self.snapshot)
        if why == messages.ALL_TYPES_FILTERED_OUT and owner is not None:
            zones = template_requirements(node_pool).get(ZONE)
            subnets = tuple(sorted({subnet.zone for subnet in owner.status.subnets}))
            if zones and not zones.complement and subnets and zones.values.isdisjoint(subnets):
                reason = Why.NO_SUBNET.of(allowed=tuple(sorted(zones.values)), subnets=subnets)
                return GroupAnswer(name, reason, decided)
        if why != messages.NOT_READY:
            return GroupAnswer(name, Reason(_SKIPPED[why]), decided)
        conditions = (*(owner.status.conditions if owner else ()), *node_pool.status.conditions)
        states = (  # snapshots hold no messages
            each.message or Why.CONDITION.of(type=each.type, state=each.reason or each.status)
            for each in conditions
            if each.status != "True"
        )
        return GroupAnswer(name, Why.NOT_READY.of(state=next(states, "")))

    def _zones_unread(self, reason: NodePoolRefusal, template: Template) -> Reason | None:
        """Return a reason if the pod needs certain zones but the NodePool's zones are unknown.

        They are unknown if its EC2NodeClass was not read.
        """
        node_class = template.node_pool.spec.template.spec.node_class_ref
        wants_zone = (isinstance(reason, NoInstanceType) and ZONE in reason.requirements) or (
            isinstance(reason, NoDomain) and reason.label == ZONE
        )
        if (
            not wants_zone
            or PROVIDERS[node_class.group].ec2 is None
            or node_class_of(template.node_pool, self.snapshot) is not None
        ):
            return None
        return Why.ZONES_NOT_READ.of(kind=node_class.kind, name=node_class.name)

    def _may_know_more(self, reason: NodePoolRefusal, template: Template) -> bool:
        """Return whether the real Karpenter might accept a pod that this model rejects.

        Karpenter may know labels, zones or instance types that kschedx does not.
        """
        partial = template.name in self.catalogue.partial
        if isinstance(reason, Incompatible) and isinstance(reason.reason, UnknownLabel):
            unknown = PROVIDERS[template.node_pool.provider].unknown_labels
            hidden = bool(unknown) and self.snapshot.redacted  # it has a pseudonym
            return hidden or reason.reason.label.startswith(unknown)
        if isinstance(reason, NoDomain):
            return partial
        if not isinstance(reason, NoInstanceType):
            return False
        absent = {key: r for key, r in reason.requirements.items() if r.operator == DOES_NOT_EXIST}
        return (
            partial
            or bool(unknown_labels(absent, template.machines))
            or any(_may_offer(name, amount, template) for name, amount in reason.needs.items())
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
