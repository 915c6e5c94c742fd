"""Writes the "In use" lines of an answer: measured usage that explains why a pod finds no room.

The scheduler counts requests, so nodes can be full while they are nearly idle. If the pod's own
request is the cause, the line shows what the running pods of its workload use. Otherwise it names
workloads on its nodes that request far more than they use: "Deployment wiki uses 20m of its 2500m
cpu". Failing that, it shows the total usage of the node that comes closest to fitting.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_all
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.resources.oversized import OversizedRequest, idle_requests
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY
from kschedx.model.cluster.workloads.use import (
    MEASURED_RESOURCES,
    have_metrics_failed,
    running_replicas,
    use_of,
    was_oom_killed,
)
from kschedx.rows.row import Label, Row

_METRICS_FAILED: Final = (
    "not known: the request to the metrics API (metrics.k8s.io) failed or timed out"
)


def measured_use_rows(
    used_by: Iterable[Row], shortage: Shortage, evidence: Evidence
) -> Iterator[Row]:
    """Yield the "In use" rows, and then the `used_by` rows on who requests the resource.

    If an "In use" row names an idle workload, only --details shows the `used_by` rows.
    """
    lacking = [
        name for name in shortage.lacking_on(shortage.closest_node) if name in MEASURED_RESOURCES
    ]
    replicas = running_replicas(evidence.pod, evidence.snapshot)
    if have_metrics_failed(evidence.snapshot):
        # What others use cannot help a pod that is too large for an empty node.
        if lacking and (replicas or not shortage.are_nodes_too_small):
            yield Row(Label.IN_USE, _METRICS_FAILED)
        yield from used_by
        return

    old_requests = _earlier_requests(replicas, shortage, evidence)
    workload_rows = []
    for resource in old_requests:
        if row := _row_on_own_workload(replicas, resource, shortage, evidence):
            workload_rows.append(row)
    yield from workload_rows
    if shortage.are_nodes_too_small:  # the pod would not fit even without the other workloads
        return

    # If the old requests would still fit, their increase is the cause, and not other workloads.
    fitted_before = all(amount <= shortage.most_free(name) for name, amount in old_requests.items())
    idle_rows = []
    if not (workload_rows and fitted_before):
        idle_rows = list(
            _rows_on_idle_workloads(lacking, shortage, evidence, with_own=not workload_rows)
        )
    yield from idle_rows
    for resource in lacking:
        if node_total := _row_on_whole_node(shortage.closest_node, resource, evidence):
            yield node_total.as_detail()  # it names nobody whose request could be lowered
    yield from (row.as_detail() if idle_rows else row for row in used_by)


def _earlier_requests(
    replicas: Sequence[Pod], shortage: Shortage, evidence: Evidence
) -> dict[str, int]:
    """Return the lowest request among the running replicas, for each resource that is to blame.

    A resource is to blame if the waiting pod requests more of it than a running replica does, or
    more than any node could ever hold.
    """
    old_requests = {}
    views = [evidence.cluster.view(pod) for pod in replicas]
    for resource in shortage.resources:
        if resource not in MEASURED_RESOURCES or not views:
            continue
        lowest = min(view.spec_requests.get(resource, 0) for view in views)
        if lowest < shortage.requested_amount(resource) or shortage.exceeds_every_node(resource):
            old_requests[resource] = lowest
    return old_requests


def _row_on_own_workload(
    pods: Sequence[Pod], resource: str, shortage: Shortage, evidence: Evidence
) -> Row | None:
    """Return what the workload's running pods use, beside the new request; None without metrics."""
    uses = [use for pod in pods if (use := use_of(pod, resource, evidence.snapshot)) is not None]
    if not uses:
        return None
    unit = evidence.display_unit(resource)
    subject = inflect(len(pods), "its running pod uses", "its running pods use up to")
    text = f"{subject} {unit.format_request_part(max(uses))} {unit.noun}"
    if len(uses) < len(pods):
        text += f" (measured in {len(uses)} of {len(pods)})"
    new_request = unit.format_number(shortage.requested_amount(resource), needed=True)
    text += f", and the new one requests {new_request}"
    # A sample of a container that is killed at its limit says too little about its need.
    if resource == MEMORY and any(
        was_oom_killed(pod, container.name) for pod in pods for container in pod.spec.containers
    ):
        text += f". {inflect(len(pods), 'The', 'A')} running pod was OOMKilled"
    return Row(Label.IN_USE, text)


def _rows_on_idle_workloads(
    lacking: Sequence[str], shortage: Shortage, evidence: Evidence, *, with_own: bool
) -> Iterator[Row]:
    """Yield a row on the oversized requests on the nodes that lack only the scarcest resource.

    If every node lacks several resources, yield a row for each resource in `lacking`, which are
    those that the closest node lacks. `with_own` lets the rows name the pod's own workload too.
    """
    nodes = shortage.nodes_lacking_only_scarcest or [shortage.closest_node]
    resources = [shortage.resource] if shortage.nodes_lacking_only_scarcest else lacking
    for resource in resources:
        if resource not in MEASURED_RESOURCES:
            continue
        requests = idle_requests(resource, nodes, evidence)
        if not with_own:
            requests = [r for r in requests if evidence.workload_of(r.pod) != evidence.own_workload]
        if requests:
            clauses = [
                _describe_usage(request, resource, evidence, is_first=position == 0)
                for position, request in enumerate(requests)
            ]
            yield Row(Label.IN_USE, join_all(clauses))


def _describe_usage(
    request: OversizedRequest, resource: str, evidence: Evidence, *, is_first: bool
) -> str:
    """Return words such as "Deployment wiki uses 20m of its 2500m cpu".

    Later items of a list are shorter: "Deployment blog 10m of 900m".
    """
    unit = evidence.display_unit(resource)
    name = evidence.workload_of(request.pod)
    if len(request.pod.spec.containers) > 1:
        name += f" (container {request.container})"
    used = unit.format_request_part(request.measured_usage.highest)
    requested = unit.format_request_part(request.requested)
    if request.measured_usage.running_pod_count > 1:
        used = f"up to {used}"
    if not is_first:
        return f"{name} {used} of {requested}"
    per_pod = " per pod" if request.measured_usage.running_pod_count > 1 else ""
    return f"{name} uses {used} of its {requested} {unit.noun}{per_pod}"


def _row_on_whole_node(node: str, resource: str, evidence: Evidence) -> Row | None:
    """Return what all pods of a node use of their requests; None if none of them has metrics."""
    pods = evidence.cluster.nodes[node].pods
    uses = ((view, use_of(view.pod, resource, evidence.snapshot)) for view in pods)
    measured = [(view, use) for view, use in uses if use is not None]
    if not measured:
        return None
    unit = evidence.display_unit(resource)
    used = unit.format_request_part(sum(use for _, use in measured))
    requested = unit.format_with_noun(sum(view.requests.get(resource, 0) for view, _ in measured))
    text = f"{used} of the {requested} requested on {node}"
    if unknown := len(pods) - len(measured):
        text += f", not counting {format_count(unknown, 'pod')} without metrics"
    return Row(Label.IN_USE, text)
