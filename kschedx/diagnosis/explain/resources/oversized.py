"""The oversized requests that keep a pod from its nodes.

The In use row names these workloads, and the fix that lowers an unused request chooses among them.
So the two cannot disagree.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.higher_priority import MAX_USER_PRIORITY
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.cluster.ownership import rollable_owner
from kschedx.model.cluster.round_amounts import round_up
from kschedx.model.cluster.use import ContainerUse, use_of
from kschedx.model.cluster.views import ClusterView

_MAX_NAMED: Final = 3
_SMALLEST: Final = {CPU: 10, MEMORY: 16 << 20}


class OversizedRequest(Record):
    """The request of a container that is more than its workload's use calls for."""

    pod: Pod
    container: str
    requested: int
    least: int
    """The lowest round request that the use allows."""
    use: ContainerUse
    needs_peak: bool
    """Whether a wrong cut could kill or throttle it, and only a sample speaks for one."""
    suffices: bool = False
    """Whether a cut of this request alone could make room on one of the waiting pod's nodes."""

    @classmethod
    def of(cls, pod: Pod, resource: str, cluster: ClusterView) -> Self | None:
        """Return the request of the pod's container that can spare the most; None if none can."""
        found = []
        sidecars = (each for each in pod.spec.init_containers if each.restartable)
        for container in (*pod.spec.containers, *sidecars):
            use = ContainerUse.of(pod, container.name, resource, cluster)
            if use is None:
                continue
            requested = scheduler_amount(resource, container.resources.requests.get(resource, 0))
            limit = scheduler_amount(resource, container.resources.limits.get(resource, 0))
            least = round_up(resource, max(use.least_request, _SMALLEST[resource]))
            needs_peak = (resource == MEMORY or limit == requested) and not use.bounded_by
            if least < requested:
                found.append(cls(pod, container.name, requested, least, use, needs_peak))
        return max(found, key=lambda request: request.spare, default=None)

    @property
    def spare(self) -> int:
        return self.requested - self.least

    @property
    def unused(self) -> int:
        return self.requested - self.use.highest


def idle_requests(
    resource: str, nodes: Sequence[str], evidence: Evidence
) -> list[OversizedRequest]:
    """Return the few oversized requests that hold the room which `nodes` lack, the largest first.

    These are the largest one, and those of which each could make room. If only several together
    could, they are the largest ones. The result is empty if not even all on a node could.
    """
    requests: dict[str, OversizedRequest] = {}
    own = OversizedRequest.of(evidence.pod, resource, evidence.cluster)
    for node in nodes:
        for name, request in _on_node(node, resource, own, evidence).items():
            if name not in requests or request.suffices > requests[name].suffices:
                requests[name] = request
    ranked = sorted(requests, key=lambda name: (-requests[name].unused, name))
    one_suffices = any(request.suffices for request in requests.values())
    others = [name for name in ranked[1:] if requests[name].suffices or not one_suffices]
    own_name = evidence.own_workload
    others.sort(key=lambda name: (name != own_name, not _may_be_lowered(requests[name], evidence)))
    named = [*ranked[:1], *others][:_MAX_NAMED]
    return [requests[name] for name in ranked if name in named]


def _on_node(
    node: str, resource: str, own: OversizedRequest | None, evidence: Evidence
) -> dict[str, OversizedRequest]:
    """Return the oversized requests on a node by workload; none unless together they make room."""
    assert evidence.shortage is not None
    requests: dict[str, OversizedRequest] = {}
    spare: dict[str, int] = {}
    for view in evidence.cluster.nodes[node].pods:
        if use_of(view.pod, resource, evidence.snapshot) is None:
            continue
        name = evidence.workload_of(view.pod)
        request = requests.get(name) or OversizedRequest.of(view.pod, resource, evidence.cluster)
        if request is not None:
            requests[name] = request
            spare[name] = spare.get(name, 0) + request.spare
    if own is not None:  # the waiting pod would need less too
        name = evidence.own_workload
        spare[name] = spare.get(name, 0) + requests.setdefault(name, own).spare
    missing = evidence.shortage.short[resource][node].short_by()
    if sum(spare.values()) < missing:
        return {}
    return {name: replace(each, suffices=spare[name] >= missing) for name, each in requests.items()}


def _may_be_lowered(request: OversizedRequest, evidence: Evidence) -> bool:
    """Return whether a sample of its use is enough to propose a lower request."""
    if request.needs_peak or request.use.is_autoscaled or request.pod.priority > MAX_USER_PRIORITY:
        return False
    return rollable_owner(request.pod, evidence.snapshot) is not None
