"""The Needs, Free and Used by rows of a pod for which nodes lack room."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.diagnosis.explain.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage
from kschedx.diagnosis.explain.resources.requests import (
    PartKind,
    RequestOrigin,
    RequestPart,
    ResourceRequest,
    Source,
    earlier_request,
    limit_as_request,
    request_origins,
    resource_request,
)
from kschedx.diagnosis.explain.resources.room import is_resized, reserving_pods
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.rows.row import Label, Row, Usage
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.units import Unit

KUBELET_RESOURCES: Final = (CPU, MEMORY, EPHEMERAL_STORAGE)
_MAX_NAMED: Final = 3
"""The number of containers or workloads that a row lists with their amounts."""
_FEW_NODES: Final = 3
"""On more nodes, cpu and memory have too many users for a short list to say much."""
_LARGE_SHARE: Final = 3
"""A workload with at least 1/_LARGE_SHARE of the requests on a few nodes is worth naming."""


def room_rows(evidence: Evidence, where: str = "") -> Iterator[Row]:
    """Yield the Needs, Free and Used by rows for `evidence.shortage`; none without one.

    `where` replaces the words for several nodes in the Free row, such as "in zone-a".
    """
    if (shortage := evidence.shortage) is not None:
        if shortage.is_mixed and not shortage.too_small:
            yield from needs_rows(shortage.resources, evidence)
            yield from _closest_rows(shortage, evidence)
        else:
            yield from needs_rows(shortage.short_everywhere or shortage.resources, evidence)
            yield from free_rows(shortage, evidence, where)
        has_users = shortage.resource != PODS and not shortage.too_small
        yield from use_rows(evidence, used_by_rows(shortage, evidence) if has_users else ())


def use_rows(evidence: Evidence, used_by: Iterable[Row] = ()) -> Iterable[Row]:
    """Return the In use rows, if nodes lack room and there is a metrics API, then `used_by`."""
    snapshot = evidence.snapshot
    if not (snapshot.all(PodMetrics) or PodMetrics.kind_name in snapshot.unread):
        return used_by
    shortage = evidence.shortage
    if shortage is None or shortage.resource == PODS:
        return used_by
    from kschedx.diagnosis.explain.resources.in_use import with_use

    return with_use(used_by, shortage, evidence)


def needs_rows(resources: Sequence[str], evidence: Evidence) -> Iterator[Row]:
    """Yield the pod's requests, and what set them. Those without parts or a history share a row."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    resources = [name for name in resources if name != PODS]
    if any(_parts(name, evidence) or _history(name, evidence) for name in resources):
        yield from (needs_row(name, evidence) for name in resources)
    elif resources:
        amounts = join_all([requested(name, evidence) for name in resources])
        yield Row(Label.NEEDS, f"{amounts}{_per_pod(evidence)}")
    for name in resources:
        raised = request_origins(pod, name, snapshot)
        raised = [origin for origin in raised if origin.source is not Source.INJECTED_CONTAINER]
        if raised and not resource_request(evidence.attempt.pod, name).init_container:
            yield origin_row(max(raised, key=lambda origin: origin.added), evidence.unit(name))
        if name in KUBELET_RESOURCES and (container := limit_as_request(pod, name, snapshot)):
            text = f"container {container} sets only a {name} limit, which counts as its request"
            yield Row(Label.NEEDS, text)


def needs_row(resource: str, evidence: Evidence) -> Row:
    """Return the pod's request for one resource, with its parts and its earlier value."""
    amount = f"{requested(resource, evidence)}{_per_pod(evidence)}"
    return Row(Label.NEEDS, f"{amount}{_parts(resource, evidence)}{_history(resource, evidence)}")


def requested(resource: str, evidence: Evidence) -> str:
    """Format the pod's request for a resource, such as "9 cpu"."""
    need = evidence.attempt.pod.spec_requests.get(resource, 0)
    return evidence.unit(resource).amount(need, needed=True)


def origin_row(origin: RequestOrigin, unit: Unit) -> Row:
    """Return the Needs row on what has changed the request of a container in the template."""
    after = unit.amount(origin.after, needed=True)
    container = f"container {origin.container}"
    if origin.source is Source.LIMIT_RANGE:
        text = f"{container} sets no request, so it gets {after} from {origin.actor}"
    elif origin.before:
        text = f"{origin.actor} raises {container} from {unit.number(origin.before)} to {after}"
    else:
        text = f"{origin.actor} sets the request of {container} to {after}"
    return Row(Label.NEEDS, text)


def _per_pod(evidence: Evidence) -> str:
    owner = evidence.template_owner
    has_replicas = (
        owner is not None and owner.desired_pods > 1 and not is_one_per_node(evidence.pod)
    )
    return " per pod" if has_replicas else ""


def _history(resource: str, evidence: Evidence) -> str:
    """Return words such as ", up from 40Gi in the previous revision", if the request has grown."""
    before = earlier_request(evidence.attempt.pod, resource, evidence.cluster)
    now = evidence.attempt.pod.spec_requests.get(resource, 0)
    unit = evidence.unit(resource)
    if not before or before >= now:
        return ""
    earlier = unit.number(before, needed=now - before >= unit.size)  # a small rise must still show
    return f", up from {earlier} in the previous revision"


def _parts(resource: str, evidence: Evidence) -> str:
    """Return words such as " (750m for the app, 100m for sidecar proxy)"; empty for one part."""
    request = resource_request(evidence.attempt.pod, resource)
    unit = evidence.unit(resource)
    origins = request_origins(evidence.pod, resource, evidence.snapshot)
    injected = [origin.name for origin in origins if origin.source is Source.INJECTED_CONTAINER]
    if request.plain and not injected:
        return ""
    parts = sorted(request.parts, key=lambda part: -part.amount)
    named = [(_part_name(part, request, injected, evidence), part.amount) for part in parts]
    if len(named) == 1:
        return f" (for {named[0][0]})"
    shares = _with_rest(named, "other container")
    return f" ({', '.join(f'{unit.part(n)} for {name}' for name, n in shares)})"


def _part_name(
    part: RequestPart, request: ResourceRequest, injected: Sequence[str], evidence: Evidence
) -> str:
    if part.kind is PartKind.POD_LEVEL:
        containers = evidence.unit(request.resource).number(request.containers)
        instead = f", instead of its containers' {containers}" if request.containers else ""
        return f"the pod's spec.resources{instead}"
    if part.kind is PartKind.OVERHEAD:
        return f"the overhead of RuntimeClass {part.name}" if part.name else "the pod's overhead"
    if part.name in injected:
        return f"the injected {part.name}"
    own = [each.name for each in evidence.pod.spec.containers if each.name not in injected]
    if own == [part.name]:
        return "the app"
    return part.name if part.kind is PartKind.CONTAINER else part.container


def _with_rest(amounts: Sequence[tuple[str, int]], noun: str) -> list[tuple[str, int]]:
    """Shorten a long list of names and amounts. Its last entry then sums up the rest."""
    if len(amounts) <= _MAX_NAMED:
        return list(amounts)
    rest = amounts[_MAX_NAMED - 1 :]
    return [*amounts[: _MAX_NAMED - 1], (format_count(len(rest), noun), sum(n for _, n in rest))]


def _closest_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield all that is short on the closest node, and whether the nodes have enough in total."""
    lacks = shortage.lacks(shortage.closest)
    amounts = []
    for name, cause in lacks.items():
        if name == PODS:
            amounts.append(f"no pod slot (maximum {cause.allocatable})")
        elif (free := cause.allocatable - cause.used) > 0:
            amounts.append(f"{'' if amounts else 'only '}{evidence.unit(name).amount(free)}")
        else:
            amounts.append(f"no {evidence.unit(name).noun}")
    text = f"{join_all(amounts)} on the closest node, {shortage.closest}{_basis(lacks)}"
    yield Row(Label.FREE, text, is_replayed=True)
    if shortage.is_scattered:
        text = f"the {len(shortage.nodes)} nodes have enough in total, but no single one has"
        # If every node lacks the same resource, the total would distract from that.
        yield Row(Label.FREE, text, is_detail=bool(shortage.short_everywhere), is_replayed=True)


def _basis(resources: Iterable[str]) -> str:
    # Monitoring shows the use of these, which is usually far lower.
    return " (by requests, not by use)" if {CPU, MEMORY}.intersection(resources) else ""


def free_rows(shortage: Shortage, evidence: Evidence, where: str = "") -> Iterator[Row]:
    """Yield the most room on one node, or the size of the largest one if none is large enough."""
    in_use = []
    too_large = []
    for resource in shortage.short_everywhere or shortage.resources:
        nodes = list(shortage.short[resource])
        place = _place(nodes, evidence, where if shortage.short_everywhere else "")
        if resource == PODS:
            yield _slots_row(shortage, place)
        elif shortage.exceeds_all(resource):
            too_large.append(resource)
        elif shortage.short_everywhere:
            in_use.append(resource)
        else:
            yield _free_row(shortage, [resource], evidence, place)
    yield from _size_rows(shortage, too_large, evidence)
    devices = [evidence.unit(name).noun for name in in_use if is_extended(name)]
    if (
        devices
        and in_use[1:]
        and any(g.stage is FunnelStage.HARDWARE for g in evidence.funnel.groups)
    ):
        # A node that has lost its devices may have more of the other resources.
        where = where or f"on any of {len(shortage.nodes)} nodes with {devices[0]}"
    if in_use:
        yield _free_row(shortage, in_use, evidence, _place(shortage.nodes, evidence, where))


def _place(nodes: Sequence[str], evidence: Evidence, where: str) -> str:
    """Return words such as "on n1", "on any node of pool general" or "on any of 3 nodes"."""
    if len(nodes) == 1:
        return f"on {nodes[0]}"
    if where:
        return where
    funnel = evidence.funnel
    if {*funnel.remaining_nodes, *funnel.unavailable} == set(nodes):
        return f"on any node{evidence.node_scope_text}"
    if pools := evidence.target_pools.describe_nodes(nodes):
        return f"on any of {len(nodes)} nodes of {pools}"
    if len(nodes) > _FEW_NODES:
        return f"on any of {len(nodes)} nodes"
    return f"on {join_few_names(nodes, 'or')}"


def _free_row(shortage: Shortage, resources: Sequence[str], evidence: Evidence, place: str) -> Row:
    free = {name: shortage.most_free(name) for name in resources}
    amounts = [f"no {evidence.unit(name).noun}" for name, n in free.items() if not n]
    at_most = "at most " if len(shortage.short[resources[0]]) > 1 else ""
    if some := join_all([evidence.unit(name).amount(n) for name, n in free.items() if n]):
        amounts.append(f"{at_most}{some}")
    text = f"{', '.join(amounts)} {place}{_basis(resources)}"
    if shortage.resource in (CPU, MEMORY) and shortage.is_scattered:
        sums = ((evidence.unit(name), shortage.total_free(name)) for name in resources)
        totals = [unit.number(n) if unit.suffix else unit.amount(n) for unit, n in sums]
        text += f", {join_all(totals)} in total"
    return Row(Label.FREE, text, is_replayed=True)


def _slots_row(shortage: Shortage, place: str) -> Row:
    sizes = shortage.sizes(PODS)
    limit = format_count(max(sizes), "pod")
    if len(sizes) > 1:
        limit = f"{min(sizes)} to {limit}"
    each = inflect(len(shortage.short[PODS]), "", " each")
    return Row(Label.FREE, f"no pod slot {place} (maximum {limit}{each})", is_replayed=True)


def _size_rows(shortage: Shortage, resources: Sequence[str], evidence: Evidence) -> Iterator[Row]:
    """Yield what the largest node has, and the part of its DaemonSets if that decides."""
    where = f"on the largest node{evidence.node_scope_text}"
    if len(shortage.nodes) == 1:
        where = f"on {shortage.closest}"
    elif shortage.others:
        where = f"on the largest of {len(shortage.nodes)} nodes"
    nodes = {name: evidence.cluster.nodes[shortage.roomiest(name)] for name in resources}
    sizes = {name: node.allocatable.get(name, 0) for name, node in nodes.items()}
    if amounts := [evidence.unit(name).amount(size) for name, size in sizes.items()]:
        yield Row(Label.FOUND, f"{join_all(amounts)} allocatable {where}", is_replayed=True)
    for name, size in sizes.items():
        pods = [pod for pod in nodes[name].daemon_pods if pod.requests.get(name)]
        if pods and shortage.need(name) <= size:
            yield _daemons_row(pods, name, size - shortage.most_usable(name), evidence)


def _daemons_row(pods: Sequence[PodView], resource: str, taken: int, evidence: Evidence) -> Row:
    """Return what a node's own pods take of it, and name the one that takes most of that."""
    unit = evidence.unit(resource)
    largest = max(pods, key=lambda pod: pod.requests[resource])
    name = evidence.workload_of(largest.pod)
    most = largest.requests[resource]
    who = inflect(len(pods), name, "DaemonSets and static pods")
    text = f"{who} ({unit.amount(taken, needed=True)} on that node)"
    if pods[1:] and 2 * most > taken:
        text += f", mostly {name} ({unit.number(most)})"
    return Row(Label.USED_BY, text)


def used_by_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield the workloads that hold the scarcest resource, with a bar if several share a node.

    Only devices are summed over nodes. Other sums could not be squared with the Free row.
    """
    resource = shortage.resource
    unit = evidence.unit(shortage.resource)
    nodes = list(shortage.short[resource]) if is_extended(resource) else [shortage.closest]
    if not (held := _holders(nodes, resource, evidence)):
        return
    shares = _with_rest(sorted(held.items(), key=lambda item: (-item[1], item[0])), "other")
    needs_noun = shortage.resources[1:] or unit.is_gpu or (resource == CPU and not unit.suffix)
    show = unit.amount if needs_noun else unit.number
    text = ", ".join(f"{name} ({show(amount)})" for name, amount in shares)
    if nodes[1:]:
        yield Row(Label.USED_BY, f"on {len(nodes)} nodes: {text}")
        return
    size = evidence.cluster.nodes[nodes[0]].allocatable.get(resource, 0)
    scale = f"{unit.number(held.total())} of {show(size)} on {nodes[0]}"
    row = Row(Label.USED_BY, f"{shares[0][0]} ({scale})")
    if shares[1:]:
        row = Row(Label.USED_BY, f"{scale}: {text}", usage=Usage(held.total(), size))
    yield row if _users_decide(held, shortage, evidence) else row.as_detail()


def _users_decide(held: Counter[str], shortage: Shortage, evidence: Evidence) -> bool:
    """Return whether the users of one node explain why the pod fits none."""
    if len(shortage.nodes) == 1 or is_extended(shortage.resource):
        return True
    if len(shortage.nodes) > _FEW_NODES or evidence.gets_new_node or refusal_clause(evidence):
        return False
    return max(held.values()) * _LARGE_SHARE >= held.total()


def _holders(nodes: Sequence[str], resource: str, evidence: Evidence) -> Counter[str]:
    """Return how much of a resource each workload requests or has reserved on the nodes."""
    held = Counter[str]()
    for node in nodes:
        for pod in evidence.cluster.nodes[node].pods:
            if amount := pod.requests.get(resource, 0):
                held[_holder_name(pod, evidence)] += amount
        for pod in reserving_pods(node, evidence.attempt.pod, evidence.cluster):
            if amount := pod.spec_requests.get(resource, 0):
                held[f"a reservation for {evidence.workload_of(pod.pod)}"] += amount
    return held


def _holder_name(pod: PodView, evidence: Evidence) -> str:
    if pod.terminating:
        return f"terminating pod {evidence.name(pod.key)}"
    if is_resized(pod.pod):
        return f"pod {evidence.name(pod.key)} during its resize"
    return evidence.workload_of(pod.pod)
