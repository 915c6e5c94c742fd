"""What a report says about a pod on single nodes: on each with --nodes, or on one with --node.

Unlike the real scheduler, a result does not stop at the first plugin that rejects the pod. It also
breaks down who has requested the node's resources. All amounts are requests, as the scheduler
counts them, and not measured usage.
"""

import enum
from collections.abc import Iterable, Iterator, Mapping

from kschedx.base.record import Record
from kschedx.base.words import join_names
from kschedx.diagnosis.forecasts.if_pods_leave import Victim
from kschedx.diagnosis.rejections.blockers import ReportedCause, causes_of
from kschedx.diagnosis.resources.room import reserving_pods
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.cluster.workloads.pod_workload import template_owner_or_controller
from kschedx.output.markers import published
from kschedx.replay.engine.attempt import NodeScore
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.traces import NodeTrace


class NodeRoom(Record):
    """A pod's request for one resource, and a node's usage of it. Cpu is in millicores."""

    resource: str
    need: int
    used: int
    allocatable: int
    daemon_sets: int = 0
    """The amount requested by DaemonSet pods and static pods on the node."""
    workload: int = 0
    """The amount requested on the node by other pods of the same workload."""
    reserved: int = 0
    """The amount that is reserved on the node for nominated pods."""

    @published
    def free(self) -> int:
        """The node's unrequested amount; negative if its pods request more than is allocatable."""
        return self.allocatable - self.used

    @published
    def short_by(self) -> int:
        return max(0, self.need - self.free) if self.need else 0

    @property
    def message(self) -> str:
        """The needed and the free amount as text, such as "needs 9 cpu, 3 of 12 free"."""
        cause = InsufficientResource(self.resource, self.need, self.used, self.allocatable)
        return cause.sentence()

    @property
    def shares(self) -> dict[str, int]:
        """The node's amount of the resource, split into parts such as "other pods" and "free"."""
        return {
            "DaemonSets and static pods": self.daemon_sets,
            "this workload": self.workload,
            "other pods": self.used - self.daemon_sets - self.workload,
            "reserved": self.reserved,
            "free": max(0, self.free - self.reserved),
        }


def node_usage(pod: PodView, node: NodeView, cluster: ClusterView) -> tuple[NodeRoom, ...]:
    """Return the node's usage of each resource that the pod requests, and of its pod slots."""
    daemons = []
    siblings = []
    for other in node.pods:
        if is_one_per_node(other.pod):
            daemons.append(other)
        elif other.namespace == pod.namespace and _same_workload(pod.pod, other.pod, cluster):
            siblings.append(other)
    nominated = reserving_pods(node.name, pod, cluster)

    rooms = []
    for resource, need in pod.spec_requests.items():
        if need <= 0:
            continue
        room = NodeRoom(
            resource,
            need,
            used=node.requested.get(resource, 0),
            allocatable=node.allocatable.get(resource, 0),
            daemon_sets=sum(other.requests.get(resource, 0) for other in daemons),
            workload=sum(other.requests.get(resource, 0) for other in siblings),
            reserved=sum(other.spec_requests.get(resource, 0) for other in nominated),
        )
        rooms.append(room)
    pod_slots = NodeRoom(
        PODS,
        need=1,
        used=len(node.pods),
        allocatable=node.allocatable.get(PODS, 0),
        daemon_sets=len(daemons),
        workload=len(siblings),
        reserved=len(nominated),
    )
    return (*rooms, pod_slots)


def _same_workload(pod: Pod, other: Pod, cluster: ClusterView) -> bool:
    workload = template_owner_or_controller(pod, cluster.snapshot)
    if workload is None:
        return False
    return workload == template_owner_or_controller(other, cluster.snapshot)


class NodeResult(Record):
    """The scheduling result for one node, with all causes that keep the pod off it."""

    node: str
    fits: bool
    causes: tuple[ReportedCause, ...] = ()
    score: int | None = None
    """The node's total weighted score; null if the scheduler does not score the node."""
    room: tuple[NodeRoom, ...] = ()


def node_results(
    traces: Iterable[NodeTrace], scores: Mapping[str, NodeScore], pod: PodView, cluster: ClusterView
) -> tuple[NodeResult, ...]:
    """Return the result for each node: those with the fewest causes first, then by score."""
    results = []
    for trace in traces:
        causes = causes_of(trace.verdicts)
        score = scores.get(trace.node)
        total_score = score.total if score else None
        usage = node_usage(pod, cluster.nodes[trace.node], cluster)
        results.append(NodeResult(trace.node, not causes, causes, total_score, usage))
    results.sort(key=lambda result: (len(result.causes), -(result.score or 0)))
    return tuple(results)


class RuleResult(enum.StrEnum):
    """The result of one filter rule for the pod on the node."""

    PASSES = "passes"
    REJECTS = "rejects"
    NOT_CHECKED = "not-checked"
    NOT_NEEDED = "not-needed"
    """The rule does not affect this pod."""


class NodeRule(Record):
    """The result of one filter plugin for the pod on the node, with its causes."""

    plugin: str
    result: RuleResult
    causes: tuple[ReportedCause, ...] = ()


class PodOnNode(Record):
    """The scheduler's result for the pod on one node, rule by rule."""

    node: str
    fits: bool
    room: tuple[NodeRoom, ...]
    rules: tuple[NodeRule, ...]
    """The result of each filter plugin, in the scheduler's order."""
    left_out: bool = False
    """Whether the scheduler skips this node because a rule restricts the pod to other nodes."""
    fits_without_nominated: bool = False
    """Whether the pod would fit if no capacity were reserved for nominated pods."""
    eviction: str = ""
    """A sentence on whether evicting pods helps on this node; empty if that was not tried."""
    victims: tuple[Victim, ...] = ()
    supposes: tuple[str, ...] = ()
    """Assumptions made so that the rules can be checked, such as "claim default/data is bound"."""
    error: str = ""
    """The scheduler's error message if it fails, in which case no rule is checked."""

    @published
    def message(self) -> str:
        """One sentence that says whether the pod fits the node."""
        if self.error:
            return f"{self.node}: undecided: the scheduler fails with an internal error"
        if self.fits:
            return f"{self.node}: the pod {'would fit' if self.supposes else 'fits'}"
        return f"{self.node}: the pod does not fit"

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on errors, assumptions and preemption, shown beside the rules."""
        if self.error:
            yield Topic.ERROR, self.error
        if self.supposes:
            yield Topic.ASSUMED, join_names(self.supposes)
        if self.left_out:
            yield Topic.SKIPPED, "the scheduler does not check this node: the pod is tied to others"
        if self.fits_without_nominated:
            yield Topic.RESERVED, "the pod would fit if no room were reserved for nominated pods"
        if self.eviction:
            yield Topic.PREEMPTION, self.eviction
        for victim in self.victims:
            yield Topic.VICTIM, victim.text
