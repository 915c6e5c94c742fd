"""Computes the room on single nodes for `kschedx capacity`, and sums it up for a group of nodes.

All amounts come from the scheduler's `NodeView`. The largest pod of a group has no affinity, volume
or port, so only requests, pod slots, taints and nominated pods decide whether it fits.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.scheduling.accounting import (
    Amounts,
    add_amounts,
    is_scalar_resource,
)
from kschedx.model.cluster.scheduling.placement import HARD_EFFECTS
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.output.reports.capacity import CapacityGroup, LargestPod, ResourceTotal

_MIN_MEMORY_BYTES: Final = 1 << 20
"""A node with less free memory has no room for any real container."""
_VOLUME_LIMITS: Final = "attachable-volumes-"
"""The prefix of resources that old kubelets report, and that no pod requests."""


class Priorities(Record):
    """The priorities for which the room on a node is computed."""

    default: int
    """The priority of a new pod that names no PriorityClass."""
    preemptor: int | None
    lowest: int | None
    """The priority of the pods whose requests a bar shades."""


class NodeRoom(Record, kw_only=True):
    """What a node has, and the largest pods that fit it."""

    view: NodeView
    closed_state: str
    """The state in which the node takes no new pods, such as "cordoned"; empty if it takes some."""
    taints: frozenset[str]
    has_pod_slot: bool
    largest_pod: LargestPod | None
    with_preemption: LargestPod | None
    lowest_priority: Amounts
    """The requests of the node's pods that have the lowest priority of all."""
    used: Amounts
    devices: Mapping[str, tuple[int, int]]
    """The numbers of the node's allocated devices and of all its devices, by DRA driver."""


def measure_node(
    view: NodeView,
    nominated: Sequence[PodView],
    priorities: Priorities,
    used: Amounts,
    devices: Mapping[str, tuple[int, int]],
) -> NodeRoom:
    """Compute the room on a node. `nominated` are the Pending pods that wait for it."""
    closed_state = describe_closed_state(view.node)
    now = _with_nominated(view, nominated, priorities.default)
    largest_pod = None if closed_state else _largest_pod_on(now)
    with_preemption = None
    if priorities.preemptor is not None and not closed_state:
        emptied = view
        if view.lowest_priority < priorities.preemptor:
            emptied, _ = view.without_lower_priority(priorities.preemptor)
        with_preemption = _largest_pod_on(_with_nominated(emptied, nominated, priorities.preemptor))
    lowest_priority = {}
    if view.lowest_priority == priorities.lowest:
        for resource in (CPU, MEMORY):
            requests = [pod.requests.get(resource, 0) for pod in view.least_important]
            lowest_priority[resource] = sum(requests)
    return NodeRoom(
        view=view,
        closed_state=closed_state,
        taints=_hard_taints(view.node),
        has_pod_slot=_has_pod_slot(now),
        largest_pod=largest_pod,
        with_preemption=with_preemption,
        lowest_priority=lowest_priority,
        used=used,
        devices=devices,
    )


def describe_closed_state(node: Node) -> str:
    """Return the state in which a node takes no new pods, such as "cordoned"; empty if none."""
    if node.is_unready:
        return "not Ready"
    if node.spec.unschedulable:
        return "cordoned"
    for taint in node.spec.taints:
        # Such a taint marks trouble, or a node that comes or goes. No pod should tolerate it.
        if taint.effect in HARD_EFFECTS and taint not in permanent_taints(node):
            return f"tainted with {taint.key}"
    return ""


def _hard_taints(node: Node) -> frozenset[str]:
    if not node.spec.taints:
        return frozenset()
    return frozenset(
        f"{taint.key}={taint.value}:{taint.effect}"
        if taint.value
        else f"{taint.key}:{taint.effect}"
        for taint in permanent_taints(node)
        if taint.effect in HARD_EFFECTS
    )


def _with_nominated(view: NodeView, nominated: Iterable[PodView], priority: int) -> NodeView:
    """Add the nominated pods whose room the scheduler keeps free from a pod of this priority."""
    for pod in nominated:
        if pod.priority >= priority:
            view = view.with_pod(pod)
    return view


def _has_pod_slot(view: NodeView) -> bool:
    return len(view.pods) < view.allocatable.get(PODS, 0)


def _largest_pod_on(view: NodeView) -> LargestPod | None:
    cpu = view.free(CPU)
    memory = view.free(MEMORY)
    if cpu <= 0 or memory < _MIN_MEMORY_BYTES or not _has_pod_slot(view):
        return None
    return LargestPod(cpu, memory, view.name)


def sum_up(name: str, nodes: Sequence[NodeRoom]) -> CapacityGroup:
    """Return the group of these nodes, of which there is at least one."""
    open_nodes = [node for node in nodes if not node.closed_state]
    tolerations = _fewest_taints(open_nodes or nodes)
    usable = [node for node in open_nodes if node.taints == tolerations]
    pods = [node.largest_pod for node in usable if node.largest_pod]
    preempting_pods = [node.with_preemption for node in usable if node.with_preemption]
    closed_states = Counter(node.closed_state for node in nodes if node.closed_state)
    return CapacityGroup(
        name=name,
        node_count=len(nodes),
        closed_nodes=dict(sorted(closed_states.items())),
        resources=_sum_resources(nodes),
        devices=_sum_devices(nodes),
        tolerations=tuple(sorted(tolerations)),
        otherwise_tainted=len(open_nodes) - len(usable),
        usable_cpu_milli=sum(max(0, node.view.free(CPU)) for node in usable),
        usable_percent=_fullest_percent(usable),
        largest_pod=min(pods, key=_most_cpu_first, default=None),
        pod_with_most_memory=min(pods, key=_most_memory_first, default=None),
        with_preemption=min(preempting_pods, key=_most_cpu_first, default=None),
        no_room="" if pods else _describe_lack_of_room(nodes, open_nodes, usable),
    )


def _fullest_percent(nodes: Sequence[NodeRoom]) -> int:
    """Return the highest of the requested shares of the nodes' cpu, memory and pod slots."""

    def percent(resource: str) -> int:
        allocatable = sum(node.view.allocatable.get(resource, 0) for node in nodes)
        requested = sum(
            len(node.view.pods) if resource == PODS else node.view.requested.get(resource, 0)
            for node in nodes
        )
        return 100 * requested // allocatable if allocatable > 0 else 0

    return max(map(percent, (CPU, MEMORY, PODS)))


def _most_cpu_first(pod: LargestPod) -> tuple[int, int, str]:
    return -pod.cpu_milli, -pod.memory_bytes, pod.node


def _most_memory_first(pod: LargestPod) -> tuple[int, int, str]:
    return -pod.memory_bytes, -pod.cpu_milli, pod.node


def _fewest_taints(nodes: Sequence[NodeRoom]) -> frozenset[str]:
    """Return the smallest set of taints that one of the nodes has; of several, the commonest."""
    counts = Counter(node.taints for node in nodes)
    return min(counts, key=lambda taints: (len(taints), -counts[taints], sorted(taints)))


def _describe_lack_of_room(
    nodes: Sequence[NodeRoom], open_nodes: Sequence[NodeRoom], usable: Sequence[NodeRoom]
) -> str:
    if not open_nodes:
        states = sorted({node.closed_state for node in nodes})
        return f"{'the' if len(nodes) == 1 else 'every'} node is {' or '.join(states)}"
    subject = "no node"
    if len(usable) < len(open_nodes):
        subject = "no node without further taints" if usable[0].taints else "no untainted node"
    if len(open_nodes) < len(nodes):
        subject += " that takes pods"
    if not any(node.has_pod_slot for node in usable):
        return f"{subject} has a free pod slot"
    for resource in (CPU, MEMORY):
        if all(node.view.free(resource) <= 0 for node in usable):
            return f"{subject} has free {resource}"
    return f"{subject} has cpu, memory and a pod slot to spare"


def _sum_resources(nodes: Sequence[NodeRoom]) -> dict[str, ResourceTotal]:
    allocatable: dict[str, int] = {}
    requested = {PODS: 0}
    free: dict[str, int] = {}
    lowest_priority: dict[str, int] = {}
    used: dict[str, int] = {}
    for node in nodes:
        view = node.view
        node_requested = view.requested
        add_amounts(requested, node_requested)
        requested[PODS] += len(view.pods)
        add_amounts(lowest_priority, node.lowest_priority)
        add_amounts(used, node.used)
        for name, amount in view.allocatable.items():
            allocatable[name] = allocatable.get(name, 0) + amount
            taken = len(view.pods) if name == PODS else node_requested.get(name, 0)
            if taken < amount and not node.closed_state:
                free[name] = free.get(name, 0) + amount - taken
    others = sorted(name for name, amount in allocatable.items() if amount and _is_shown(name))
    return {
        name: ResourceTotal(
            allocatable.get(name, 0),
            requested.get(name, 0),
            free.get(name, 0),
            lowest_priority.get(name, 0),
            used.get(name),
        )
        for name in (CPU, MEMORY, PODS, *others)
    }


def _is_shown(resource: str) -> bool:
    is_requestable = resource == EPHEMERAL_STORAGE or is_scalar_resource(resource)
    return is_requestable and not resource.startswith(_VOLUME_LIMITS)


def _sum_devices(nodes: Sequence[NodeRoom]) -> dict[str, ResourceTotal]:
    totals: dict[str, ResourceTotal] = {}
    for node in nodes:
        for driver, (allocated, count) in node.devices.items():
            total = totals.get(driver, ResourceTotal(0, 0, 0))
            free = 0 if node.closed_state else count - allocated
            totals[driver] = ResourceTotal(
                total.allocatable + count, total.requested + allocated, total.free + free
            )
    return dict(sorted(totals.items()))
