"""Says for each NodePool why Karpenter adds no node for a pod, and whether that is certain.

The input is a `Plan`: the result of replaying one provisioning pass. A NodePool in it has either
*refused* this pod, as for a taint, or is *skipped* for all pods, as when it is not Ready. Each
becomes a `GroupAnswer`, whose `is_decided` is false if the real Karpenter may know more than
kschedx.

An `Obstacle` is a limit or a failure that holds back a NodePool. It is blamed only if the NodePool
would take the pod without it: raising a limit is no use if the pod is too large anyway.
"""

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
from kschedx.replay.autoscalers.karpenter.passes import is_caused_by_limits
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

_REFUSALS_IN_ORDER: Final = (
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
_NO_TYPES_MESSAGES: Final = (messages.NO_INSTANCE_TYPES, messages.ALL_TYPES_FILTERED_OUT)
"""The reasons for skipping a NodePool that depend on which instance types are known."""
_WHY_BY_SKIP_MESSAGE: Final = frozendict() | {
    messages.ALL_TYPES_FILTERED_OUT: Why.ALL_TYPES_FILTERED_OUT,
    messages.NO_INSTANCE_TYPES: Why.NO_KNOWN_TYPES,
    messages.STATIC: Why.STATIC,
    messages.BEING_DELETED: Why.BEING_DELETED,
}
"""kschedx's kind of reason for each message with which Karpenter skips a NodePool."""


class PoolAnswers(Record):
    """The answers of all NodePools for one pod that gets no node in the replay."""

    request: PodToProvision
    plan: Plan
    own_pools: tuple[OwnPool, ...]
    """The NodePools that the pod is meant for, judging by their labels and taints."""
    snapshot: Snapshot
    catalogue: Catalogue
    """The known instance types. Its `incomplete_pools` are the NodePools that may have others."""
    launches: Launches
    plan_without_obstacles: Callable[[str], Plan]
    """Replays the pass as if the named NodePool were Ready, had no limits and were not sold out."""

    @property
    def _pod(self) -> Pod:
        return self.request.pod

    def all(self) -> Iterator[GroupAnswer]:
        """Yield the answers of the NodePools that refuse the pod, then those of skipped ones."""
        refusals = self.plan.refusals_of(self._pod)
        own_pools = {pool.name: pool for pool in self.own_pools}
        for name in (*refusals, *self.plan.skip_reason_by_pool):
            if name in refusals:
                answer = self._answer_for_refusal(name, self.plan)
            else:
                answer = self._answer_if_skipped(name)
            own_pool = own_pools.get(name)
            if own_pool is not None and (obstacle := self._obstacle(name)):
                answer = self._answer_with_obstacle(answer, obstacle)
            # Doubts do not matter for a NodePool whose labels or taints rule out the pod. A
            # redacted snapshot cannot show that: a well-known label under a pseudonym looks like
            # one that no NodePool defines.
            may_suit = (own_pool is not None and own_pool.suits_pod) or self.snapshot.redacted
            decided = answer.is_decided or not may_suit
            yield replace(answer, is_target_pool=own_pool is not None, is_decided=decided)

    @property
    def has_misleading_event(self) -> bool:
        """Whether Karpenter's event blames labels, size and offerings, although one is at fault."""
        for name, refusal in self.plan.refusals_of(self._pod).items():
            if not isinstance(refusal, NoInstanceType):
                continue
            checks = refusal.passed_checks
            if checks.requirements_met or checks.fits or checks.has_offering:
                continue
            zones_unread = self._reason_if_zones_unread(refusal, self.plan.templates[name])
            if not zones_unread and name not in self.catalogue.incomplete_pools:
                return True
        return False

    def _obstacle(self, name: str) -> Obstacle | None:
        """Return what holds the NodePool back, whether or not it would take the pod otherwise."""
        if self.plan.skip_reason_by_pool.get(name) == messages.NOT_READY:
            return Obstacle.FAULT
        if sold_out := self.launches.sold_out_pools.get(name):
            is_quota = obstacle_in(sold_out.error) is Obstacle.QUOTA
            return Obstacle.QUOTA if is_quota else Obstacle.NO_MACHINE
        refusal = self.plan.refusals_of(self._pod).get(name)
        return Obstacle.LIMIT if refusal is not None and is_caused_by_limits(refusal) else None

    def _answer_with_obstacle(self, answer: GroupAnswer, obstacle: Obstacle) -> GroupAnswer:
        """Return an answer that blames the obstacle, if the pod would get a node without it."""
        name = answer.name
        unhindered_plan = self.plan_without_obstacles(name)
        node = unhindered_plan.new_node_for(self._pod)
        if node is None or node.template.name != name:
            # Removing the obstacle would not help. Report the reason that would remain, except
            # for a NodePool that is not Ready.
            if obstacle is not Obstacle.FAULT and name in unhindered_plan.refusals_of(self._pod):
                return self._answer_for_refusal(name, unhindered_plan)
            return answer
        if obstacle is Obstacle.LIMIT:
            return replace(answer, obstacle=obstacle)
        if obstacle is Obstacle.FAULT:  # the NodePool is not Ready
            assert answer.reason is not None
            return GroupAnswer(name, Why.ONCE_READY.of(reason=answer.reason), obstacle=obstacle)
        sold_out = self.launches.sold_out_pools[name]
        reason = Why.SOLD_OUT.of(
            kinds=sold_out.capacity_types, launches=sold_out.launches, error=sold_out.error
        )
        return GroupAnswer(name, reason, obstacle=obstacle)

    def _answer_for_refusal(self, name: str, plan: Plan) -> GroupAnswer:
        """Return the answer of a NodePool that refuses the pod in `plan`."""
        refusal = plan.refusals_of(self._pod)[name]
        template = plan.templates[name]
        zones_unread = self._reason_if_zones_unread(refusal, template)
        limits = self.snapshot.all(NodePool)[name].spec.limits
        return GroupAnswer(
            name,
            zones_unread or reason_of(refusal, template, limits, self.request),
            is_decided=not (zones_unread or self._may_know_more(refusal, template)),
            closeness_score=_REFUSALS_IN_ORDER.index(type(refusal))
            if type(refusal) in _REFUSALS_IN_ORDER
            else 0,
        )

    def _answer_if_skipped(self, name: str) -> GroupAnswer:
        """Return the answer of a NodePool that Karpenter does not use for any pod."""
        message = self.plan.skip_reason_by_pool[name]
        node_pool = self.snapshot.all(NodePool)[name]
        decided = not (name in self.catalogue.incomplete_pools and message in _NO_TYPES_MESSAGES)
        if labels := self.plan.unmet_min_values.get(name):
            return GroupAnswer(name, Why.TOO_FEW_VALUES.of(keys=tuple(labels)), decided)
        if message == messages.OTHER_PROVIDER:
            return GroupAnswer(
                name, Why.OTHER_PROVIDER.of(group=node_pool.provider), is_decided=False
            )

        node_class = node_class_of(node_pool, self.snapshot)
        if message == messages.ALL_TYPES_FILTERED_OUT and node_class is not None:
            # The cause may be that the node class has no subnet in any zone of the NodePool.
            zones = template_requirements(node_pool).get(ZONE)
            subnet_zones = tuple(sorted({subnet.zone for subnet in node_class.status.subnets}))
            # With `excludes_values`, the values are forbidden zones, so the allowed ones are not
            # known.
            allowed_zones = zones.values if zones and not zones.excludes_values else None
            if (
                allowed_zones is not None
                and subnet_zones
                and allowed_zones.isdisjoint(subnet_zones)
            ):
                reason = Why.NO_SUBNET.of(
                    allowed=tuple(sorted(allowed_zones)), subnets=subnet_zones
                )
                return GroupAnswer(name, reason, decided)
        if message != messages.NOT_READY:
            return GroupAnswer(name, Reason(_WHY_BY_SKIP_MESSAGE[message]), decided)

        # Quote the first failing condition, preferring those of the node class. A snapshot file
        # holds no messages, so the condition's type and reason may have to do.
        class_conditions = node_class.status.conditions if node_class else ()
        failures = (
            condition.message
            or Why.CONDITION.of(type=condition.type, state=condition.reason or condition.status)
            for condition in (*class_conditions, *node_pool.status.conditions)
            if condition.status != "True"
        )
        return GroupAnswer(name, Why.NOT_READY.of(state=next(failures, "")))

    def _reason_if_zones_unread(
        self, refusal: NodePoolRefusal, template: Template
    ) -> Reason | None:
        """Return a reason if the pod needs certain zones but the NodePool's zones are unknown.

        They are unknown if its EC2NodeClass was not read. Otherwise return None.
        """
        node_class = template.node_pool.spec.template.spec.node_class_ref
        lacks_type_in_zone = isinstance(refusal, NoInstanceType) and ZONE in refusal.requirements
        fails_zone_rule = isinstance(refusal, NoDomain) and refusal.topology_key == ZONE
        if not lacks_type_in_zone and not fails_zone_rule:
            return None
        is_on_ec2 = PROVIDERS[node_class.group].ec2 is not None
        if not is_on_ec2 or node_class_of(template.node_pool, self.snapshot) is not None:
            return None
        return Why.ZONES_NOT_READ.of(kind=node_class.kind, name=node_class.name)

    def _may_know_more(self, refusal: NodePoolRefusal, template: Template) -> bool:
        """Return whether the real Karpenter might accept a pod that this model rejects.

        Karpenter may know labels, zones or instance types that kschedx does not.
        """
        may_have_other_types = template.name in self.catalogue.incomplete_pools
        if isinstance(refusal, Incompatible) and isinstance(refusal.reason, UnknownLabel):
            unknown_prefixes = PROVIDERS[template.node_pool.provider].unknown_label_prefixes
            # In a redacted snapshot, a pseudonym may hide that the label has such a prefix.
            may_be_hidden = bool(unknown_prefixes) and self.snapshot.redacted
            return may_be_hidden or refusal.reason.label.startswith(unknown_prefixes)
        if isinstance(refusal, NoDomain):
            return may_have_other_types
        if not isinstance(refusal, NoInstanceType):
            return False
        # The model lets a label of unknown value exist, although the real type may lack it.
        must_be_absent = {
            key: requirement
            for key, requirement in refusal.requirements.items()
            if requirement.operator == DOES_NOT_EXIST
        }
        return (
            may_have_other_types
            or bool(unknown_labels(must_be_absent, template.instance_types))
            or any(_may_offer(name, amount, template) for name, amount in refusal.requests.items())
        )


def _may_offer(resource: str, amount: int, template: Template) -> bool:
    """Return whether a real node might have `amount` of a resource although no known type does.

    This can be true for ephemeral storage, because the node class sets the disk size. It can also
    be true for resources that kschedx's EC2 table lacks, such as those under "vpc.amazonaws.com/".
    """
    machines = template.instance_types
    if resource == EPHEMERAL_STORAGE:  # the node class sets the size of the disk
        return all(machine.allocatable.get(resource, 0) < amount for machine in machines)
    is_missing_from_table = resource.startswith(UNKNOWN_RESOURCES)
    return is_missing_from_table and not any(resource in machine.capacity for machine in machines)
