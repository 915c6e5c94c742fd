"""Finds the workloads whose requests are far above their usage, and so keep a pod off its nodes.

For example, a Deployment requests 2500m cpu and uses 20m, on a node where the waiting pod lacks
500m. The answer names such workloads, and the fix that lowers an unused request chooses among the
same ones. So the two cannot disagree.
"""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.base.record import Record, replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.higher_priority import MAX_USER_PRIORITY
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.round_amounts import round_up
from kschedx.model.cluster.workloads.ownership import rollable_owner
from kschedx.model.cluster.workloads.use import ContainerUse, use_of

_MAX_NAMED: Final = 3
"""The most workloads that an answer names."""
_SMALLEST_REQUEST: Final = frozendict() | {CPU: 10, MEMORY: 16 << 20}
"""The lowest request to propose, however little a container uses: 10m cpu and 16Mi memory."""


class OversizedRequest(Record):
    """A container's request that is higher than the measured usage of its workload calls for."""

    pod: Pod
    container: str
    requested: int
    least: int
    """The lowest round request that still leaves headroom above the usage."""
    measured_usage: ContainerUse
    needs_peak: bool
    """Whether the peak usage must be known before the request is lowered.

    That is so if too low a value could kill or throttle the container, and the only evidence is one
    sample of the metrics.
    """
    suffices: bool = False
    """Whether lowering this request alone could make room on one of the waiting pod's nodes."""

    @classmethod
    def of(cls, pod: Pod, resource: str, cluster: ClusterView) -> Self | None:
        """Return the request that could be lowered the most in a pod; None if none is oversized."""
        oversized = []
        sidecars = (init for init in pod.spec.init_containers if init.restartable)
        for container in (*pod.spec.containers, *sidecars):
            use = ContainerUse.of(pod, container.name, resource, cluster)
            if use is None:
                continue
            requested = scheduler_amount(resource, container.resources.requests.get(resource, 0))
            limit = scheduler_amount(resource, container.resources.limits.get(resource, 0))
            least = round_up(resource, max(use.lowest_safe_request, _SMALLEST_REQUEST[resource]))
            needs_peak = (resource == MEMORY or limit == requested) and not use.bounding_vpa
            if least < requested:
                oversized.append(cls(pod, container.name, requested, least, use, needs_peak))
        return max(oversized, key=lambda request: request.spare, default=None)

    @property
    def spare(self) -> int:
        """The amount by which the request could be lowered."""
        return self.requested - self.least

    @property
    def unused(self) -> int:
        """The amount by which the request exceeds the highest measured usage."""
        return self.requested - self.measured_usage.highest


def idle_requests(
    resource: str, nodes: Sequence[str], evidence: Evidence
) -> list[OversizedRequest]:
    """Return a few oversized requests that take the room on `nodes`, the most unused first.

    The one with the most unused is always included. It is joined by the requests that would each
    make room alone, or by any others if none would. A node counts only if lowering all its
    oversized requests would make room, so the result may be empty.
    """
    by_workload: dict[str, OversizedRequest] = {}
    own_request = OversizedRequest.of(evidence.pod, resource, evidence.cluster)
    for node in nodes:
        for name, request in _oversized_on_node(node, resource, own_request, evidence).items():
            if name not in by_workload or (request.suffices and not by_workload[name].suffices):
                by_workload[name] = request
    if not by_workload:
        return []

    ranked = sorted(by_workload, key=lambda name: (-by_workload[name].unused, name))
    most_unused, *others = ranked
    if any(request.suffices for request in by_workload.values()):
        others = [name for name in others if by_workload[name].suffices]
    # Prefer the pod's own workload, and then those for which a fix can be proposed.
    own_name = evidence.own_workload
    others.sort(
        key=lambda name: (name != own_name, not _may_be_lowered(by_workload[name], evidence))
    )
    chosen = [most_unused, *others][:_MAX_NAMED]
    return [by_workload[name] for name in ranked if name in chosen]


def _oversized_on_node(
    node: str, resource: str, own_request: OversizedRequest | None, evidence: Evidence
) -> dict[str, OversizedRequest]:
    """Return the oversized requests on a node by workload; empty unless together they make room.

    `own_request` is the waiting pod's own request, if that is oversized too.
    """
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
    if own_request is not None:  # the waiting pod would need less too
        name = evidence.own_workload
        spare[name] = spare.get(name, 0) + requests.setdefault(name, own_request).spare
    missing = evidence.shortage.causes_by_resource[resource][node].missing_amount()
    if sum(spare.values()) < missing:
        return {}
    return {
        name: replace(oversized, suffices=spare[name] >= missing)
        for name, oversized in requests.items()
    }


def _may_be_lowered(request: OversizedRequest, evidence: Evidence) -> bool:
    """Return whether a fix may lower the request on the evidence of the metrics alone."""
    # A priority above those that users can define marks a system-critical pod.
    if (
        request.needs_peak
        or request.measured_usage.is_autoscaled
        or request.pod.priority > MAX_USER_PRIORITY
    ):
        return False
    return rollable_owner(request.pod, evidence.snapshot) is not None
