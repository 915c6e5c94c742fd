"""Proposes to set the requests or limits that a LimitRange or a ResourceQuota demands.

For example, a quota on `limits.memory` refuses every pod without a memory limit, and a LimitRange
refuses a request below its minimum. The edits give the container amounts that the API server
accepts. Lower requests are left to `lower_request.py`.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.creation import SetResources
from kschedx.advice.edits.edit import Edit
from kschedx.advice.remedies.create_limit_range import set_required_amounts_edit
from kschedx.advice.remedies.remedy import Remedy
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.snapshot.admission.admit import Admission


def _edits_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    if isinstance(refusal, ResourceRefusal):
        yield from _set_accepted_amounts(refusal, next_pod_of(workload, admission))
    elif isinstance(refusal, QuotaRefusal) and not refusal.requested_amount:
        # A `requested_amount` of 0 means that the pod omits a request or limit which the quota
        # counts.
        edit = set_required_amounts_edit(refusal, workload, admission)
        if edit:
            yield edit


def refused_container(refusal: ResourceRefusal, pod: Pod) -> Container | None:
    """Return the container whose resources are refused; None if the template cannot mend that."""
    if refusal.code == "resources-invalid" and refusal.injected_container and refusal.object_name:
        return None  # an injected container clashes with a LimitRange's default limit
    containers = list(containers_of(pod.spec)) or [Container()]
    if len(containers) > 1 and not refusal.container:  # the limit is for the sum of the pod
        return None
    return next((each for each in containers if each.name == refusal.container), containers[0])


def _set_accepted_amounts(refusal: ResourceRefusal, pod: Pod) -> Iterator[Edit]:
    """Yield an edit for each request or limit that would, by itself, end the refusal."""
    container = refused_container(refusal, pod)
    if container is None:
        return
    resource = refusal.resource
    request = scheduler_amount(resource, container.resources.requests.get(resource, 0))
    for side, quantity in refusal.accepted_amounts.items():
        is_lower_request = side == "requests" and scheduler_amount(resource, quantity) < request
        if not is_lower_request:  # `lower_request.py` proposes those, with its safeguards
            yield SetResources(side, resource, ((container.name, quantity),))


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_edits_for_refusal)
