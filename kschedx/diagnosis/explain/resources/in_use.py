"""The In use row: the measured use that explains why a pod finds no room.

If the pod's own request is the cause, that is the use of its workload. Otherwise it is the
oversized requests on its nodes. If there are none, it is the use of the closest node.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_all
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.resources.oversized import OversizedRequest, idle_requests
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY
from kschedx.model.cluster.use import (
    MEASURED,
    have_metrics_failed,
    running_replicas,
    use_of,
    was_oom_killed,
)

_FAILED: Final = "not known: the request to the metrics API (metrics.k8s.io) failed or timed out"


def with_use(used_by: Iterable[Row], shortage: Shortage, evidence: Evidence) -> Iterator[Row]:
    """Yield the In use rows, and then `used_by`. That is a detail if an idle workload is named."""
    lacking = [name for name in shortage.lacks(shortage.closest) if name in MEASURED]
    replicas = running_replicas(evidence.pod, evidence.snapshot)
    if have_metrics_failed(evidence.snapshot):
        # What others use cannot help a pod that is too large for an empty node.
        if lacking and (replicas or not shortage.too_small):
            yield Row(Label.IN_USE, _FAILED)
        yield from used_by
        return
    earlier = _earlier_requests(replicas, shortage, evidence)
    own = list(filter(None, (_own_row(replicas, name, shortage, evidence) for name in earlier)))
    yield from own
    if shortage.too_small:
        return
    fitted_before = all(amount <= shortage.most_free(name) for name, amount in earlier.items())
    idle = []
    if not (own and fitted_before):
        idle = list(_idle_rows(lacking, shortage, evidence, with_own=not own))
    yield from idle
    totals = filter(None, (_node_row(shortage.closest, name, evidence) for name in lacking))
    yield from (row.as_detail() if own or idle else row for row in totals)
    yield from (row.as_detail() if idle else row for row in used_by)


def _earlier_requests(
    replicas: Sequence[Pod], shortage: Shortage, evidence: Evidence
) -> dict[str, int]:
    """Return what the running pods request of each resource whose new request is to blame.

    That is a request which has risen, or which no node could ever hold.
    """
    earlier = {}
    views = [evidence.cluster.view(pod) for pod in replicas]
    for resource in filter(MEASURED.__contains__, shortage.resources):
        least = min((view.spec_requests.get(resource, 0) for view in views), default=None)
        if least is None:
            continue
        if least < shortage.need(resource) or shortage.exceeds_all(resource):
            earlier[resource] = least
    return earlier


def _own_row(
    pods: Sequence[Pod], resource: str, shortage: Shortage, evidence: Evidence
) -> Row | None:
    """Return what the workload's running pods use, beside the new request; None without metrics."""
    uses = [use for pod in pods if (use := use_of(pod, resource, evidence.snapshot)) is not None]
    if not uses:
        return None
    unit = evidence.unit(resource)
    who = inflect(len(pods), "its running pod uses", "its running pods use up to")
    text = f"{who} {unit.part(max(uses))} {unit.noun}"
    if len(uses) < len(pods):
        text += f" (measured in {len(uses)} of {len(pods)})"
    text += f", and the new one requests {unit.number(shortage.need(resource), needed=True)}"
    # A sample of a container that is killed at its limit says too little about its need.
    killed = (was_oom_killed(pod, each.name) for pod in pods for each in pod.spec.containers)
    if resource == MEMORY and any(killed):
        text += f". {inflect(len(pods), 'The', 'A')} running pod was OOMKilled"
    return Row(Label.IN_USE, text)


def _idle_rows(
    lacking: Sequence[str], shortage: Shortage, evidence: Evidence, *, with_own: bool
) -> Iterator[Row]:
    """Yield the oversized requests on the nodes that lack only the scarcest resource.

    If every node lacks several resources, yield a row for each that the closest node lacks.
    """
    nodes = shortage.near_nodes or [shortage.closest]
    resources = [shortage.resource] if shortage.near_nodes else lacking
    for resource in filter(MEASURED.__contains__, resources):
        requests = idle_requests(resource, nodes, evidence)
        if not with_own:
            requests = [r for r in requests if evidence.workload_of(r.pod) != evidence.own_workload]
        if requests:
            first, *others = requests
            clauses = [_clause(first, resource, evidence, is_first=True)]
            clauses += (_clause(each, resource, evidence, is_first=False) for each in others)
            yield Row(Label.IN_USE, join_all(clauses))


def _clause(request: OversizedRequest, resource: str, evidence: Evidence, *, is_first: bool) -> str:
    """Return words such as "Deployment wiki uses 20m of its 2500m cpu", or fewer if not first."""
    unit = evidence.unit(resource)
    name = evidence.workload_of(request.pod)
    if len(request.pod.spec.containers) > 1:
        name += f" (container {request.container})"
    used = unit.part(request.use.highest)
    requested = unit.part(request.requested)
    if request.use.running > 1:
        used = f"up to {used}"
    if not is_first:
        return f"{name} {used} of {requested}"
    per_pod = " per pod" if request.use.running > 1 else ""
    return f"{name} uses {used} of its {requested} {unit.noun}{per_pod}"


def _node_row(node: str, resource: str, evidence: Evidence) -> Row | None:
    """Return what all pods of a node use of their requests; None if none of them has metrics."""
    pods = evidence.cluster.nodes[node].pods
    uses = ((view, use_of(view.pod, resource, evidence.snapshot)) for view in pods)
    measured = [(view, use) for view, use in uses if use is not None]
    if not measured:
        return None
    unit = evidence.unit(resource)
    used = unit.part(sum(use for _, use in measured))
    requested = unit.amount(sum(view.requests.get(resource, 0) for view, _ in measured))
    text = f"{used} of the {requested} requested on {node}"
    if unknown := len(pods) - len(measured):
        text += f", not counting {format_count(unknown, 'pod')} without metrics"
    return Row(Label.IN_USE, text)
