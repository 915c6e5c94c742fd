"""The published form of why the nodes reject a pod, and of the room that they have."""

from collections.abc import Mapping
from typing import Self

from kschedx.base.record import Record
from kschedx.diagnosis.rejections.blockers import Blocker, Combination, ReportedCause
from kschedx.diagnosis.resources.requests import PartKind, RequestPart, ResourceRequest
from kschedx.output.markers import Facts, NodeNames
from kschedx.output.published.forms import published_form_of
from kschedx.replay.engine.attempt import NodeScore
from kschedx.replay.engine.causes.cause import FilterResult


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
