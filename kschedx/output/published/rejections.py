"""The published form of why the nodes reject a pod, and of the room that they have."""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.diagnosis.forecasts.if_pods_leave import Victim
from kschedx.diagnosis.rejections.also_blocked import AlsoBlocked
from kschedx.diagnosis.rejections.blockers import Blocker, Combination, NodeResult, ReportedCause
from kschedx.diagnosis.rejections.funnel_rows import ClosestNode, FunnelRow, Holder
from kschedx.diagnosis.rejections.node_report import NodeRule, PodOnNode, RuleResult
from kschedx.diagnosis.resources.requests import (
    Fragmentation,
    PartKind,
    RequestPart,
    ResourceRequest,
)
from kschedx.diagnosis.resources.room import NodeRoom
from kschedx.output.markers import Facts, NodeNames
from kschedx.output.published.forms import published_form_of
from kschedx.replay.engine.attempt import NodeScore
from kschedx.replay.engine.causes.cause import FilterResult


@published_form_of(AlsoBlocked)
class AlsoBlockedJson(Record):
    """The expected result once the problem in `rejection`, such as an unbound claim, is fixed."""

    condition: str
    """A phrase that says what is assumed to be fixed, such as "once the claim is bound"."""
    supposes: tuple[str, ...]
    """The assumptions made, such as "claim default/data is bound"."""
    unknown_claims: tuple[str, ...]
    """The pod's unbound PersistentVolumeClaims.

    It is unknown which nodes will reach their volumes.
    """
    device_claims: tuple[str, ...]
    """The ResourceClaims that this check leaves out.

    It is unknown which nodes have their devices.
    """
    rejection: tuple[ReportedCause, ...]
    """Further problems that the scheduler would report after the first one is fixed.

    Each rejects the pod before any node is checked. The results for the nodes assume that these
    problems are fixed too.
    """
    node_count: int
    feasible: NodeNames
    """Names of the nodes that the pod would fit."""
    refusing_count: int
    """The number of nodes that would still reject the pod, not counting unchecked nodes."""
    blockers: tuple[Blocker, ...]
    combinations: tuple[Combination, ...]
    """Groups of nodes that are blocked by the same combination of several causes."""
    error: str
    """The scheduler's error message if it would fail; otherwise empty."""
    nodes: tuple[NodeResult, ...]
    """The result for each node if --nodes is given; otherwise empty."""
    message: str
    """The result in one sentence, such as "once the claim is bound, n1 would fit"."""

    @classmethod
    def convert(cls, blocked: AlsoBlocked) -> Self:
        return cls(
            condition=blocked.condition,
            supposes=blocked.supposes,
            unknown_claims=blocked.unknown_claims,
            device_claims=blocked.device_claims,
            rejection=blocked.rejection,
            node_count=blocked.node_count,
            feasible=blocked.feasible,
            refusing_count=blocked.refusing_count,
            blockers=blocked.blockers,
            combinations=blocked.combinations,
            error=blocked.error,
            nodes=blocked.nodes,
            message=blocked.message,
        )


@published_form_of(ReportedCause)
class ReportedCauseJson(Record):
    """One reason why a pod cannot be scheduled, in the form that reports show."""

    plugin: str
    """The scheduler plugin that reports the cause; empty if it is the scheduler itself."""
    code: str
    """The stable identifier of the kind of cause; codes never change."""
    subject: str
    """A short label for the cause; nodes with the same code and subject are grouped."""
    message: str
    outcome: FilterResult
    """Whether evictions might remove this cause ("unschedulable") or cannot ("unresolvable")."""
    facts: Facts
    """The numbers and names in the message. Cpu is in millicores, all else in whole units."""

    @classmethod
    def convert(cls, cause: ReportedCause) -> Self:
        return cls(
            plugin=cause.plugin,
            code=cause.code,
            subject=cause.subject,
            message=cause.message,
            outcome=cause.outcome,
            facts=cause.facts,
        )


@published_form_of(Blocker)
class BlockerJson(Record):
    """One cause and the nodes that it blocks. A node is listed under each of its causes."""

    subject: str
    nodes: NodeNames
    """Names of the nodes that this cause blocks, in the cluster's node order."""
    alone: NodeNames
    """Names of the nodes that are blocked by this cause and no other."""
    evictable: NodeNames
    """Names of the blocked nodes where evicting pods might let the pod fit."""
    checked: bool
    """Whether kschedx could check the rule behind this cause on at least one of the nodes."""
    nearest: str
    """The blocked node that comes closest to fitting, preferably one without another cause."""
    cause: ReportedCause
    """The cause as it occurs on the node that is closest to fitting."""
    short_by: int | None
    """The amount that is missing on the node where the pod comes closest to fitting.

    Amounts of cpu are in millicores, and other amounts are in whole units. Null if the cause has no
    amount, such as a taint.
    """

    @classmethod
    def convert(cls, blocker: Blocker) -> Self:
        return cls(
            subject=blocker.subject,
            nodes=blocker.nodes,
            alone=blocker.alone,
            evictable=blocker.evictable,
            checked=blocker.checked,
            nearest=blocker.nearest,
            cause=blocker.cause,
            short_by=blocker.short_by,
        )


@published_form_of(Combination)
class CombinationJson(Record):
    """A group of nodes that are all blocked by the same combination of several causes."""

    subjects: tuple[str, ...]
    """The short labels of the causes, in plugin order."""
    nodes: NodeNames

    @classmethod
    def convert(cls, combination: Combination) -> Self:
        return cls(subjects=combination.subjects, nodes=combination.nodes)


@published_form_of(NodeResult)
class NodeResultJson(Record):
    """The scheduling result for one node, with all causes that keep the pod off it."""

    node: str
    fits: bool
    causes: tuple[ReportedCause, ...]
    score: int | None
    """The node's total weighted score; null if the scheduler does not score the node."""
    room: tuple[NodeRoom, ...]

    @classmethod
    def convert(cls, result: NodeResult) -> Self:
        return cls(
            node=result.node,
            fits=result.fits,
            causes=result.causes,
            score=result.score,
            room=result.room,
        )


@published_form_of(Holder)
class HolderJson(Record):
    """The amount of a resource that one workload, or several small ones, request on a node."""

    name: str
    amount: int

    @classmethod
    def convert(cls, holder: Holder) -> Self:
        return cls(name=holder.name, amount=holder.amount)


@published_form_of(ClosestNode)
class ClosestNodeJson(Record):
    """The usage of one resource on the node that is closest to fitting. Cpu is in millicores."""

    node: str
    resource: str
    allocatable: int
    free: int
    """The amount that is neither requested nor reserved for a nominated pod."""
    holders: tuple[Holder, ...]
    """The largest users of the resource. If there are many, the last entry sums up the rest."""

    @classmethod
    def convert(cls, node: ClosestNode) -> Self:
        return cls(
            node=node.node,
            resource=node.resource,
            allocatable=node.allocatable,
            free=node.free,
            holders=node.holders,
        )


@published_form_of(FunnelRow)
class FunnelRowJson(Record):
    """Nodes that reject the pod for one reason. Each node is in one row only."""

    code: str
    """The machine-readable code of the reason why these nodes reject the pod."""
    message: str
    """What is wrong with the nodes, such as "are cordoned" in "3 nodes are cordoned"."""
    permanent: bool
    """Whether the pod can never use these nodes, whatever their state and their other pods."""
    nodes: NodeNames
    pools: tuple[str, ...]
    """The pools of these nodes, the one with the most of them first."""
    is_foreign: bool
    """Whether the row sums up the pools that the pod is not meant for."""

    @classmethod
    def convert(cls, row: FunnelRow) -> Self:
        return cls(
            code=row.code,
            message=row.message,
            permanent=row.permanent,
            nodes=row.nodes,
            pools=row.pools,
            is_foreign=row.is_foreign,
        )


@published_form_of(NodeRule)
class NodeRuleJson(Record):
    """The result of one filter plugin for the pod on the node, with its causes."""

    plugin: str
    result: RuleResult
    causes: tuple[ReportedCause, ...]

    @classmethod
    def convert(cls, rule: NodeRule) -> Self:
        return cls(plugin=rule.plugin, result=rule.result, causes=rule.causes)


@published_form_of(PodOnNode)
class PodOnNodeJson(Record):
    """The scheduler's result for the pod on one node, rule by rule."""

    node: str
    fits: bool
    room: tuple[NodeRoom, ...]
    rules: tuple[NodeRule, ...]
    """The result of each filter plugin, in the scheduler's order."""
    left_out: bool
    """Whether the scheduler skips this node because a rule restricts the pod to other nodes."""
    fits_without_nominated: bool
    """Whether the pod would fit if no capacity were reserved for nominated pods."""
    eviction: str
    """A sentence on whether evicting pods helps on this node; empty if that was not tried."""
    victims: tuple[Victim, ...]
    supposes: tuple[str, ...]
    """Assumptions made so that the rules can be checked, such as "claim default/data is bound"."""
    error: str
    """The scheduler's error message if it fails, in which case no rule is checked."""
    message: str
    """One sentence that says whether the pod fits the node."""

    @classmethod
    def convert(cls, node: PodOnNode) -> Self:
        return cls(
            node=node.node,
            fits=node.fits,
            room=node.room,
            rules=node.rules,
            left_out=node.left_out,
            fits_without_nominated=node.fits_without_nominated,
            eviction=node.eviction,
            victims=node.victims,
            supposes=node.supposes,
            error=node.error,
            message=node.message,
        )


@published_form_of(RequestPart)
class RequestPartJson(Record):
    """One part of a pod's resource request, such as the request of one container."""

    kind: PartKind
    name: str
    """The name of the container or RuntimeClass; empty for spec.resources."""
    amount: int
    """The requested amount, rounded up: cpu in millicores, other resources in whole units."""

    @classmethod
    def convert(cls, part: RequestPart) -> Self:
        return cls(kind=part.kind, name=part.name, amount=part.amount)


@published_form_of(ResourceRequest)
class ResourceRequestJson(Record):
    """A pod's total request for one resource, and the parts that it consists of."""

    resource: str
    amount: int
    parts: tuple[RequestPart, ...]
    """The amounts that add up to the request."""
    containers: int
    """The sum of the containers' requests, even if the pod-level `spec.resources` overrides it."""
    init_container: str
    """The name of the init container that determines the pod's request; empty if none does.

    This happens if the pod needs more while that init container runs than it needs after startup.
    """

    @classmethod
    def convert(cls, request: ResourceRequest) -> Self:
        return cls(
            resource=request.resource,
            amount=request.amount,
            parts=request.parts,
            containers=request.containers,
            init_container=request.init_container,
        )


@published_form_of(Fragmentation)
class FragmentationJson(Record):
    """A case where the nodes together have enough of a resource free, but no single node has.

    A node is counted only if lack of capacity is its only reason to reject the pod. Amounts of cpu
    are in millicores, all others in whole units.
    """

    resource: str
    need: int
    free_in_total: int
    most_on_one_node: int
    node: str
    """The node with the largest free amount of the resource."""
    node_count: int
    message: str
    """The needed and the free amounts of the resource, in one sentence."""

    @classmethod
    def convert(cls, fragmentation: Fragmentation) -> Self:
        return cls(
            resource=fragmentation.resource,
            need=fragmentation.need,
            free_in_total=fragmentation.free_in_total,
            most_on_one_node=fragmentation.most_on_one_node,
            node=fragmentation.node,
            node_count=fragmentation.node_count,
            message=fragmentation.message,
        )


@published_form_of(NodeRoom)
class NodeRoomJson(Record):
    """A pod's request for one resource, and a node's usage of it. Cpu is in millicores."""

    resource: str
    need: int
    used: int
    allocatable: int
    daemon_sets: int
    """The amount requested by DaemonSet pods and static pods on the node."""
    workload: int
    """The amount requested on the node by other pods of the same workload."""
    reserved: int
    """The amount that is reserved on the node for nominated pods."""
    free: int
    """The node's unrequested amount; negative if its pods request more than is allocatable."""
    short_by: int

    @classmethod
    def convert(cls, room: NodeRoom) -> Self:
        return cls(
            resource=room.resource,
            need=room.need,
            used=room.used,
            allocatable=room.allocatable,
            daemon_sets=room.daemon_sets,
            workload=room.workload,
            reserved=room.reserved,
            free=room.free,
            short_by=room.short_by,
        )


@published_form_of(NodeScore)
class NodeScoreJson(Record):
    """The scores of one feasible node."""

    node: str
    weighted: Mapping[str, int]
    """The normalised score times the plugin's weight, by plugin name.

    The score of Volcano's binpack is rounded. The scheduler compares the exact one.
    """
    raw: Mapping[str, int]
    """The score before normalisation, by plugin name."""
    total: int

    @classmethod
    def convert(cls, score: NodeScore) -> Self:
        return cls(node=score.node, weighted=score.weighted, raw=score.raw, total=score.total)
