"""Writes the labelled lines ("rows") of an answer about a pod for which the nodes lack room.

    Needs    2500m cpu per pod
    Free     at most 900m cpu on any of 5 nodes (by requests, not by use)
    Used by  3100m of 4000m on n1: Deployment api (2000m), DaemonSet logs (1100m)

`evidence` is what kschedx knows about the pod. Its `shortage` says which resources are short on
which nodes, and its `display_unit` formats all amounts of a resource alike. Start with `room_rows`.

A shortage's `short_on_all_nodes` has the resources that all of its nodes lack, and `resource` is
the scarcest. `are_nodes_too_small` is true if every node would lack room even with only its
DaemonSets' pods. Its `other_rejection_groups` are the usable nodes that reject the pod for another
cause.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_all, join_few_names
from kschedx.diagnosis.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.resources.requests import (
    PartKind,
    RequestOrigin,
    RequestPart,
    ResourceRequest,
    Source,
    container_with_only_a_limit,
    earlier_request,
    request_origins,
    resource_request,
)
from kschedx.diagnosis.resources.room import is_resized, reserving_pods
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY, PODS
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.rows.row import Label, Row, Usage
lazy from kschedx.diagnosis.resources.in_use import measured_use_rows

KUBELET_RESOURCES: Final = (CPU, MEMORY, EPHEMERAL_STORAGE)
"""The resources that every kubelet reports itself, without a device plugin."""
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
    shortage = evidence.shortage
    if shortage is None:
        return
    if shortage.differs_by_node and not shortage.are_nodes_too_small:
        # The nodes lack different resources, so one node is described instead of the maxima.
        yield from needs_rows(shortage.resources, evidence)
        yield from _closest_node_rows(shortage, evidence)
    else:
        yield from needs_rows(shortage.short_on_all_nodes or shortage.resources, evidence)
        yield from free_rows(shortage, evidence, where)
    users_matter = shortage.resource != PODS and not shortage.are_nodes_too_small
    yield from use_rows(evidence, used_by_rows(shortage, evidence) if users_matter else ())


def use_rows(evidence: Evidence, used_by: Iterable[Row] = ()) -> Iterable[Row]:
    """Return the "In use" rows on measured usage, followed by the rows in `used_by`.

    There are no "In use" rows unless nodes lack a resource and the cluster has a metrics API.
    """
    snapshot = evidence.snapshot
    if not (snapshot.all(PodMetrics) or snapshot.coverage.is_unreadable(PodMetrics.kind_name)):
        return used_by
    shortage = evidence.shortage
    if shortage is None or shortage.resource == PODS:
        return used_by
    return measured_use_rows(used_by, shortage, evidence)


def needs_rows(resources: Sequence[str], evidence: Evidence) -> Iterator[Row]:
    """Yield the pod's requests for these resources, and what has set them.

    The resources share one row, unless a request has several parts or has grown since the previous
    revision.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    resources = [name for name in resources if name != PODS]
    if any(
        _describe_parts(name, evidence) or _describe_increase(name, evidence) for name in resources
    ):
        yield from (needs_row(name, evidence) for name in resources)
    elif resources:
        amounts = join_all([format_request(name, evidence) for name in resources])
        yield Row(Label.NEEDS, f"{amounts}{_per_pod_suffix(evidence)}")
    for name in resources:
        origins = request_origins(pod, name, snapshot)
        # Injected containers are already named among the parts of the request.
        raised = [origin for origin in origins if origin.source is not Source.INJECTED_CONTAINER]
        if raised and not resource_request(evidence.attempt.pod, name).init_container:
            yield origin_row(
                max(raised, key=lambda origin: origin.added_amount), evidence.display_unit(name)
            )
        if name in KUBELET_RESOURCES and (
            container := container_with_only_a_limit(pod, name, snapshot)
        ):
            text = f"container {container} sets only a {name} limit, which counts as its request"
            yield Row(Label.NEEDS, text)


def needs_row(resource: str, evidence: Evidence) -> Row:
    """Return the pod's request for one resource, with its parts and its earlier value."""
    amount = f"{format_request(resource, evidence)}{_per_pod_suffix(evidence)}"
    return Row(
        Label.NEEDS,
        f"{amount}{_describe_parts(resource, evidence)}{_describe_increase(resource, evidence)}",
    )


def format_request(resource: str, evidence: Evidence) -> str:
    """Format the pod's request for a resource, such as "9 cpu"."""
    need = evidence.attempt.pod.spec_requests.get(resource, 0)
    return evidence.display_unit(resource).format_with_noun(need, needed=True)


def origin_row(origin: RequestOrigin, unit: Unit) -> Row:
    """Return the Needs row on what has changed the request of a container in the template."""
    after = unit.format_with_noun(origin.after, needed=True)
    container = f"container {origin.container}"
    if origin.source is Source.LIMIT_RANGE:
        text = f"{container} sets no request, so it gets {after} from {origin.source_text}"
    elif origin.template_request:
        before = unit.format_number(origin.template_request)
        text = f"{origin.source_text} raises {container} from {before} to {after}"
    else:
        text = f"{origin.source_text} sets the request of {container} to {after}"
    return Row(Label.NEEDS, text)


def _per_pod_suffix(evidence: Evidence) -> str:
    """Return " per pod" if the pod's workload has several replicas, and otherwise ""."""
    owner = evidence.template_owner
    has_replicas = (
        owner is not None and owner.desired_pods > 1 and not is_one_per_node(evidence.pod)
    )
    return " per pod" if has_replicas else ""


def _describe_increase(resource: str, evidence: Evidence) -> str:
    """Return words such as ", up from 40Gi in the previous revision", if the request has grown."""
    before = earlier_request(evidence.attempt.pod, resource, evidence.cluster)
    now = evidence.attempt.pod.spec_requests.get(resource, 0)
    unit = evidence.display_unit(resource)
    if not before or before >= now:
        return ""
    earlier = unit.format_number(
        before, needed=now - before >= unit.size
    )  # a small rise must still show
    return f", up from {earlier} in the previous revision"


def _describe_parts(resource: str, evidence: Evidence) -> str:
    """Return words such as " (750m for the app, 100m for sidecar proxy)"; empty for one part."""
    request = resource_request(evidence.attempt.pod, resource)
    unit = evidence.display_unit(resource)
    origins = request_origins(evidence.pod, resource, evidence.snapshot)
    injected = [origin.name for origin in origins if origin.source is Source.INJECTED_CONTAINER]
    if request.is_single_container and not injected:
        return ""
    parts = sorted(request.parts, key=lambda part: -part.amount)
    named = [(_part_name(part, request, injected, evidence), part.amount) for part in parts]
    if len(named) == 1:
        [(only_name, _)] = named
        return f" (for {only_name})"
    shares = _sum_up_rest(named, "other container")
    listed = ", ".join(f"{unit.format_request_part(amount)} for {name}" for name, amount in shares)
    return f" ({listed})"


def _part_name(
    part: RequestPart, request: ResourceRequest, injected: Sequence[str], evidence: Evidence
) -> str:
    """Return the words for one part of a request. `injected` names the injected containers."""
    if part.kind is PartKind.POD_LEVEL:
        containers = evidence.display_unit(request.resource).format_number(request.containers)
        instead = f", instead of its containers' {containers}" if request.containers else ""
        return f"the pod's spec.resources{instead}"
    if part.kind is PartKind.OVERHEAD:
        return f"the overhead of RuntimeClass {part.name}" if part.name else "the pod's overhead"
    if part.name in injected:
        return f"the injected {part.name}"
    app_containers = [c.name for c in evidence.pod.spec.containers if c.name not in injected]
    if app_containers == [part.name]:
        return "the app"
    return part.name if part.kind is PartKind.CONTAINER else part.container


def _sum_up_rest(amounts: Sequence[tuple[str, int]], noun: str) -> list[tuple[str, int]]:
    """Shorten a long list of (name, amount). The last entry then sums up the rest as "3 NOUNs"."""
    if len(amounts) <= _MAX_NAMED:
        return list(amounts)
    rest = amounts[_MAX_NAMED - 1 :]
    summary = format_count(len(rest), noun), sum(amount for _, amount in rest)
    return [*amounts[: _MAX_NAMED - 1], summary]


def _closest_node_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield all that is short on the closest node, and whether the nodes have enough in total."""
    lacks = shortage.lacking_on(shortage.closest_node)
    amounts = []
    for name, cause in lacks.items():
        if name == PODS:
            amounts.append(f"no pod slot (maximum {cause.allocatable})")
        elif (free := cause.allocatable - cause.used) > 0:
            amounts.append(
                f"{'' if amounts else 'only '}{evidence.display_unit(name).format_with_noun(free)}"
            )
        else:
            amounts.append(f"no {evidence.display_unit(name).noun}")
    text = (
        f"{join_all(amounts)} on the closest node, "
        f"{shortage.closest_node}{_by_requests_note(lacks)}"
    )
    yield Row(Label.FREE, text, is_from_simulation=True)
    if shortage.is_scattered:
        text = f"the {len(shortage.nodes)} nodes have enough in total, but no single one has"
        # If every node lacks the same resource, the total would distract from that.
        yield Row(
            Label.FREE, text, is_detail=bool(shortage.short_on_all_nodes), is_from_simulation=True
        )


def _by_requests_note(resources: Iterable[str]) -> str:
    """Return a reminder that "free" is about requests, for the resources that users monitor.

    Their dashboards show the usage of cpu and memory, which is usually far lower.
    """
    return " (by requests, not by use)" if {CPU, MEMORY}.intersection(resources) else ""


def free_rows(shortage: Shortage, evidence: Evidence, where: str = "") -> Iterator[Row]:
    """Yield the most room on one node, or the size of the largest one if none is large enough."""
    in_use = []  # short on every node, but only because other pods have it
    too_large = []  # more than any node could ever give
    for resource in shortage.short_on_all_nodes or shortage.resources:
        nodes = list(shortage.causes_by_resource[resource])
        place = _describe_place(nodes, evidence, where if shortage.short_on_all_nodes else "")
        if resource == PODS:
            yield _slots_row(shortage, place)
        elif shortage.exceeds_every_node(resource):
            too_large.append(resource)
        elif shortage.short_on_all_nodes:
            in_use.append(resource)
        else:
            yield _free_row(shortage, [resource], evidence, place)
    yield from _size_rows(shortage, too_large, evidence)
    devices = [evidence.display_unit(name).noun for name in in_use if is_extended_resource(name)]
    some_nodes_lack_devices = any(g.stage is FunnelStage.HARDWARE for g in evidence.funnel.groups)
    if devices and len(in_use) > 1 and some_nodes_lack_devices:
        # A node that has lost its devices may have more of the other resources.
        where = where or f"on any of {len(shortage.nodes)} nodes with {devices[0]}"
    if in_use:
        yield _free_row(
            shortage, in_use, evidence, _describe_place(shortage.nodes, evidence, where)
        )


def _describe_place(nodes: Sequence[str], evidence: Evidence, where: str) -> str:
    """Return words such as "on n1", "on any node of pool general" or "on any of 3 nodes"."""
    if len(nodes) == 1:
        return f"on {nodes[0]}"
    if where:
        return where
    funnel = evidence.funnel
    if {*funnel.remaining_nodes, *funnel.ignored_unavailable_nodes} == set(nodes):
        return f"on any node{evidence.node_scope_text}"
    if pools := evidence.target_pools.describe_nodes(nodes):
        return f"on any of {len(nodes)} nodes of {pools}"
    if len(nodes) > _FEW_NODES:
        return f"on any of {len(nodes)} nodes"
    return f"on {join_few_names(nodes, 'or')}"


def _free_row(shortage: Shortage, resources: Sequence[str], evidence: Evidence, place: str) -> Row:
    """Return a row such as "no GPUs, at most 500m cpu on any of 3 nodes"."""
    most_free = {name: shortage.most_free(name) for name in resources}
    phrases = [
        f"no {evidence.display_unit(name).noun}" for name, free in most_free.items() if not free
    ]
    amounts = [
        evidence.display_unit(name).format_with_noun(free)
        for name, free in most_free.items()
        if free
    ]
    if amounts:
        at_most = "at most " if len(shortage.causes_by_resource[resources[0]]) > 1 else ""
        phrases.append(f"{at_most}{join_all(amounts)}")
    text = f"{', '.join(phrases)} {place}{_by_requests_note(resources)}"
    if shortage.resource in (CPU, MEMORY) and shortage.is_scattered:
        totals = []
        for name in resources:
            unit = evidence.display_unit(name)
            total = shortage.total_free(name)
            # A suffix such as "m" or "Gi" already shows which resource is meant.
            totals.append(
                unit.format_number(total) if unit.suffix else unit.format_with_noun(total)
            )
        text += f", {join_all(totals)} in total"
    return Row(Label.FREE, text, is_from_simulation=True)


def _slots_row(shortage: Shortage, place: str) -> Row:
    """Return the row for nodes that run their maximum number of pods."""
    sizes = shortage.sizes(PODS)
    limit = format_count(max(sizes), "pod")
    if len(sizes) > 1:
        limit = f"{min(sizes)} to {limit}"
    per_node = inflect(len(shortage.causes_by_resource[PODS]), "", " each")
    return Row(
        Label.FREE, f"no pod slot {place} (maximum {limit}{per_node})", is_from_simulation=True
    )


def _size_rows(shortage: Shortage, resources: Sequence[str], evidence: Evidence) -> Iterator[Row]:
    """Yield the size of the largest node, for `resources` of which the pod needs too much.

    If the pod nearly fits, the row says how much that node's DaemonSets leave. If it would fit but
    for them, also yield what they take.
    """
    where = f"on the largest node{evidence.node_scope_text}"
    if len(shortage.nodes) == 1:
        where = f"on {shortage.closest_node}"
    elif shortage.other_rejection_groups:
        where = f"on the largest of {len(shortage.nodes)} nodes"
    nodes = {name: evidence.cluster.nodes[shortage.roomiest_node(name)] for name in resources}
    sizes = {name: node.allocatable.get(name, 0) for name, node in nodes.items()}
    if amounts := [
        evidence.display_unit(name).format_with_noun(size) for name, size in sizes.items()
    ]:
        text = f"{join_all(amounts)} allocatable {where}"
        usable = [
            evidence.display_unit(name).format_with_noun(shortage.most_usable(name))
            for name, size in sizes.items()
            if shortage.most_usable(name) < size
            and (shortage.requested_amount(name) <= size or shortage.barely_exceeds_all(name))
        ]
        if usable:
            text += f", and at most {join_all(usable)} after its DaemonSets"
        yield Row(Label.FOUND, text, is_from_simulation=True)
    for name, size in sizes.items():
        pods = [pod for pod in nodes[name].daemon_pods if pod.requests.get(name)]
        if pods and shortage.requested_amount(name) <= size:
            yield _daemons_row(pods, name, size - shortage.most_usable(name), evidence)


def _daemons_row(pods: Sequence[PodView], resource: str, taken: int, evidence: Evidence) -> Row:
    """Return the row on what a node's DaemonSet and static pods request, `taken` in total.

    If one of several pods takes more than half of that, the row names it.
    """
    unit = evidence.display_unit(resource)
    largest = max(pods, key=lambda pod: pod.requests[resource])
    name = evidence.workload_of(largest.pod)
    largest_request = largest.requests[resource]
    holders = inflect(len(pods), name, "DaemonSets and static pods")
    text = f"{holders} ({unit.format_with_noun(taken, needed=True)} on that node)"
    if len(pods) > 1 and 2 * largest_request > taken:
        text += f", mostly {name} ({unit.format_number(largest_request)})"
    return Row(Label.USED_BY, text)


def used_by_rows(shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield the row on which workloads hold the scarcest resource on the closest node.

    Devices such as GPUs are summed over all nodes that lack them. For other resources, such a sum
    could not be compared with the Free row, which is about one node.
    """
    resource = shortage.resource
    unit = evidence.display_unit(resource)
    nodes = (
        list(shortage.causes_by_resource[resource])
        if is_extended_resource(resource)
        else [_node_for_holders(shortage, evidence)]
    )
    amount_by_holder = _requests_by_holder(nodes, resource, evidence)
    if not amount_by_holder:
        return
    ranked = sorted(amount_by_holder.items(), key=lambda item: (-item[1], item[0]))
    shares = _sum_up_rest(ranked, "other")
    is_bare_number = unit.is_gpu or (resource == CPU and not unit.suffix)
    show = (
        unit.format_with_noun
        if len(shortage.resources) > 1 or is_bare_number
        else unit.format_number
    )
    text = ", ".join(f"{name} ({show(amount)})" for name, amount in shares)
    if len(nodes) > 1:
        yield Row(Label.USED_BY, f"on {len(nodes)} nodes: {text}")
        return

    node = nodes[0]
    used = amount_by_holder.total()
    size = evidence.cluster.nodes[node].allocatable.get(resource, 0)
    fullness = f"{unit.format_number(used)} of {show(size)} on {node}"
    if len(shares) > 1:
        row = Row(Label.USED_BY, f"{fullness}: {text}", usage=Usage(used, size))  # drawn as a bar
    else:
        [(only_holder, _)] = shares
        row = Row(Label.USED_BY, f"{only_holder} ({fullness})")
    yield (
        row if _are_holders_worth_showing(amount_by_holder, shortage, evidence) else row.as_detail()
    )


def _node_for_holders(shortage: Shortage, evidence: Evidence) -> str:
    """Return the closest node. Of equally close ones, prefer one that other workloads fill.

    Users know that their own replicas take room, so such a node tells them less.
    """
    resource, closest = shortage.resource, shortage.closest_node
    causes = shortage.causes_by_resource[resource]
    if shortage.differs_by_node or closest not in shortage.nodes_lacking_only_scarcest:
        return closest
    for node in (closest, *shortage.nodes_lacking_only_scarcest):
        if causes[node].missing_amount() == causes[closest].missing_amount():
            largest = _requests_by_holder([node], resource, evidence).most_common(1)
            if largest and largest[0][0] != evidence.own_workload:
                return node
    return closest


def _are_holders_worth_showing(
    amount_by_holder: Counter[str], shortage: Shortage, evidence: Evidence
) -> bool:
    """Return whether the holders on one node explain enough to be shown without --details."""
    if len(shortage.nodes) == 1 or is_extended_resource(shortage.resource):
        return True
    if len(shortage.nodes) > _FEW_NODES or evidence.gets_new_node or refusal_clause(evidence):
        return False
    return max(amount_by_holder.values()) * _LARGE_SHARE >= amount_by_holder.total()


def _requests_by_holder(nodes: Sequence[str], resource: str, evidence: Evidence) -> Counter[str]:
    """Return how much of a resource each workload requests or has reserved on the nodes."""
    amounts = Counter[str]()
    pods = (view.pod for node in nodes for view in evidence.cluster.nodes[node].pods)
    evidence.snapshot.expect_controllers_of(pods)
    for node in nodes:
        for pod in evidence.cluster.nodes[node].pods:
            if amount := pod.requests.get(resource, 0):
                amounts[_holder_name(pod, evidence)] += amount
        for pod in reserving_pods(node, evidence.attempt.pod, evidence.cluster):
            if amount := pod.spec_requests.get(resource, 0):
                amounts[f"a reservation for {evidence.workload_of(pod.pod)}"] += amount
    return amounts


def _holder_name(pod: PodView, evidence: Evidence) -> str:
    if pod.terminating:
        return f"terminating pod {evidence.relative_name(pod.key)}"
    if is_resized(pod.pod):
        return f"pod {evidence.relative_name(pod.key)} during its resize"
    return evidence.workload_of(pod.pod)
