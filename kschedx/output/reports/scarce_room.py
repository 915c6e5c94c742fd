"""The details on a resource that a pod lacks: by how much, who holds it, and how it is spread.

`ClosestNode` and `describe_shortfalls` are about the node that comes closest to fitting.
`Fragmentation` says that the nodes together have enough free, but no single node has.
"""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import capitalized, format_count
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.blockers import Blocker
from kschedx.diagnosis.resources.requests import resource_request
from kschedx.diagnosis.resources.room import is_resized, reserving_pods
from kschedx.model.api.quantity import CPU, show_amount, show_shortfall
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.output.markers import Hidden, published
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.room import InsufficientResource, TooManyPods

_MAX_HOLDERS: Final = 3
"""About how many users of a resource are listed for one node. The others are summed up."""
_ROUND_TO_CORES_FROM_MILLI: Final = 100_000
"""From this many millicores, a total is rounded down to whole cores."""


class Holder(Record):
    """The amount of a resource that one workload, or several small ones, request on a node."""

    name: str
    amount: int


def _largest_first(holder: Holder) -> tuple[int, str]:
    return -holder.amount, holder.name


class ClosestNode(Record):
    """The usage of one resource on the node that is closest to fitting. Cpu is in millicores."""

    node: str
    resource: str
    allocatable: int
    free: int
    """The amount that is neither requested nor reserved for a nominated pod."""
    holders: tuple[Holder, ...]
    """The largest users of the resource. If there are many, the last entry sums up the rest."""
    unit: Hidden[Unit]

    @classmethod
    def of(cls, node: str, resource: str, evidence: Evidence) -> Self:
        """Add up the requests for the resource on the node, by workload."""
        cluster = evidence.cluster
        pod = evidence.attempt.pod
        amounts: Counter[str] = Counter()
        cluster.snapshot.expect_controllers_of(other.pod for other in cluster.nodes[node].pods)
        for other in cluster.nodes[node].pods:
            state = " (terminating)" if other.terminating else ""
            name = evidence.workload_of(other.pod)
            amounts[f"{capitalized(name)}{state}"] += other.requests.get(resource, 0)
        for other in reserving_pods(node, pod, cluster):
            name = f"reserved for pod {evidence.relative_name(other.key)}"
            amounts[name] += other.spec_requests.get(resource, 0)
        holders = [Holder(name, amount) for name, amount in amounts.items() if amount > 0]
        holders.sort(key=_largest_first)
        if len(holders) > _MAX_HOLDERS:
            rest = holders[_MAX_HOLDERS - 1 :]
            total = sum(holder.amount for holder in rest)
            others = Holder(format_count(len(rest), "other workload"), total)
            holders = [*holders[: _MAX_HOLDERS - 1], others]
        allocatable = cluster.nodes[node].allocatable.get(resource, 0)
        free = max(0, allocatable - amounts.total())
        return cls(
            node, resource, allocatable, free, tuple(holders), evidence.display_unit(resource)
        )


def describe_shortfalls(blockers: Iterable[Blocker], evidence: Evidence) -> Iterator[str]:
    """Yield one line for each resource that the pod lacks, such as "n1 is short of cpu by 500m"."""
    if device_causes := evidence.causes.all(TOO_FEW_DEVICES.if_loaded):
        yield f"the pod claims {device_causes[0].describe_requests()}"
    for blocker in blockers:
        if blocker.cause.code != InsufficientResource.code or not blocker.short_by:
            continue
        facts = blocker.cause.facts
        node = blocker.nearest
        resource = facts["resource"]
        request = resource_request(evidence.attempt.pod, resource)
        missing = show_shortfall(resource, blocker.short_by, facts["allocatable"])
        parts = [f"{node} is short of {resource} by {missing}"]
        if not request.is_single_container:
            parts.append(f"the request is {request.format_as_sum()}")
        if holders := _describe_holders(node, resource, evidence):
            parts.append(f"in use: {holders}")
        yield "; ".join(parts)


def _describe_holders(node: str, resource: str, evidence: Evidence) -> str:
    """List who uses a resource on the node, such as "2500m DaemonSet log-agent + 500m web-7"."""
    cluster = evidence.cluster
    pod = evidence.attempt.pod
    workloads: dict[str, list[PodView]] = {}
    cluster.snapshot.expect_controllers_of(other.pod for other in cluster.nodes[node].pods)
    for other in cluster.nodes[node].pods:
        if other.requests.get(resource, 0):
            workloads.setdefault(evidence.workload_of(other.pod), []).append(other)
    holders = []
    for workload, pods in workloads.items():
        amount = sum(other.requests[resource] for other in pods)
        holders.append(Holder(_name_pods_on_node(workload, pods, evidence), amount))
    for nominated in reserving_pods(node, pod, cluster):
        if amount := nominated.spec_requests.get(resource, 0):
            holders.append(Holder(f"reserved for {evidence.relative_name(nominated.key)}", amount))
    holders.sort(key=_largest_first)
    if len(holders) > _MAX_HOLDERS + 1:  # a single further holder is named, and not summed up
        rest = holders[_MAX_HOLDERS:]
        others = Holder(f"in {len(rest)} more", sum(holder.amount for holder in rest))
        holders = [*holders[:_MAX_HOLDERS], others]
    return " + ".join(f"{show_amount(resource, holder.amount)} {holder.name}" for holder in holders)


def _name_pods_on_node(workload: str, pods: list[PodView], evidence: Evidence) -> str:
    """Return a name for a workload's pods on one node, such as "web-7 (terminating)".

    A single pod goes by its own name, unless it is of the one-per-node kind, as in a DaemonSet.
    Otherwise the workload's name is used. A note marks terminating pods and pending resizes.
    """
    uses_pod_name = len(pods) == 1 and not is_one_per_node(pods[0].pod)
    name = evidence.relative_name(pods[0].key) if uses_pod_name else workload
    states = []
    if any(pod.terminating for pod in pods):
        states.append("terminating")
    if any(is_resized(pod.pod) for pod in pods):
        states.append("resized, not yet applied")
    return f"{name} ({', '.join(states)})" if states else name


class Fragmentation(Record):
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

    @published
    def message(self) -> str:
        """The needed and the free amounts of the resource, in one sentence."""
        total = self.free_in_total
        if self.resource == CPU and total >= _ROUND_TO_CORES_FROM_MILLI:
            total -= total % 1000
        need = show_amount(self.resource, self.need)
        largest = show_amount(self.resource, self.most_on_one_node)
        return (
            f"needs {need} {self.resource}; the {self.node_count} nodes that only lack room have "
            f"{show_amount(self.resource, total)} free in total, but at most {largest} on one node "
            f"({self.node})"
        )


def fragmentations(attempt: Attempt, cluster: ClusterView) -> tuple[Fragmentation, ...]:
    """Return the pod's resources of which the nodes have enough free together, but none alone."""
    lack_of_room = (InsufficientResource, TooManyPods)
    groups = []
    for group in attempt.grouped_traces.alike:
        if all(isinstance(cause, lack_of_room) for cause in group.first_trace.causes):
            groups.append(group)
    full_nodes = attempt.grouped_traces.nodes_in(groups)
    fragmented = []
    for resource, need in sorted(attempt.pod.spec_requests.items()):
        free_by_node = cluster.node_index.free(resource)
        free = [free_by_node[node] for node in full_nodes]
        largest = max(free, default=0)
        if largest < need <= sum(free):
            name = full_nodes[free.index(largest)]
            fragmented.append(Fragmentation(resource, need, sum(free), largest, name, len(free)))
    return tuple(fragmented)
