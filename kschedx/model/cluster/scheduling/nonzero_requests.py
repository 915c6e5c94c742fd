"""The cpu and memory that scoring counts for a pod that is already on a node.

When kube-scheduler scores nodes, it assumes 100m of cpu and 200Mi of memory for a container that
requests none. Otherwise a node full of such pods would look empty. Upstream calls the totals
non-zero requests. They never decide whether a pod fits.
"""

from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, to_milli, to_whole_units
from kschedx.model.cluster.scheduling.accounting import (
    DEFAULT_MEMORY,
    DEFAULT_MILLI_CPU,
    SCORING_DEFAULTS,
    Accounting,
    add_amounts,
    counted_requests,
    to_thousandths,
)


def nonzero_requests(pod: Pod, accounting: Accounting) -> tuple[int, int]:
    """Return the (millicores, memory bytes) that scoring counts for a pod on a node.

    Upstream: framework PodInfo.CalculateResource.
    """
    if accounting.like_1_11:
        return _nonzero_of_containers(pod)
    if not accounting.nonzero_counts_sidecars:
        return _nonzero_until_1_31(pod)
    total = counted_requests(pod, accounting, use_status=True, scoring_defaults=True)
    return total.get(CPU, 0), total.get(MEMORY, 0)


def _nonzero_of_containers(pod: Pod) -> tuple[int, int]:
    """Return the (millicores, memory bytes) of the regular containers, with scoring's defaults."""
    cpu = memory = 0
    for container in pod.spec.containers:
        requests = container.resources.requests
        cpu += to_milli(requests[CPU]) if CPU in requests else DEFAULT_MILLI_CPU
        memory += to_whole_units(requests[MEMORY]) if MEMORY in requests else DEFAULT_MEMORY
    return cpu, memory


def _nonzero_until_1_31(pod: Pod) -> tuple[int, int]:
    """Return the pod's (millicores, memory bytes) as scoring counts them before Kubernetes 1.32.

    A sidecar's requests are added to each init container that starts after it. They are not added
    to the requests of the regular containers.
    """
    cpu, memory = _nonzero_of_containers(pod)
    sidecars: dict[str, int] = {}
    for container in pod.spec.init_containers:
        requests = to_thousandths(container.resources.requests)
        if container.restartable:
            add_amounts(sidecars, requests)
            requests = sidecars
        else:
            add_amounts(requests, sidecars)
        cpu = max(cpu, requests.get(CPU, SCORING_DEFAULTS[CPU]))
        memory_thousandths = requests.get(MEMORY, SCORING_DEFAULTS[MEMORY])
        memory = max(memory, -(-memory_thousandths // 1000))  # Round up to whole bytes.
    overhead = pod.spec.overhead
    if CPU in overhead:
        cpu += to_milli(overhead[CPU])
    if MEMORY in overhead:
        memory += to_whole_units(overhead[MEMORY])
    return cpu, memory
