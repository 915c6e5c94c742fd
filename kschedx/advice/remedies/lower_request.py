"""Proposes a lower resource request, so that a pod fits a node, a ResourceQuota or a LimitRange.

A "cut" is an edit that lowers one request, such as a container's cpu from 2 to 1500m. The first
half of this file proposes cuts. The second half has the checks by which `advice/rules.py` holds a
cut back. A cut of over a quarter is shown by default only if no empty node could hold the request,
or if the workload's own change has raised it. No cut goes below twice the measured use, except to
keep what the workload ran with.

`put_back.py` proposes the request from before a change, `smaller_increase.py` a part of that
change, and `lower_idle_request` a cut that the measured use justifies.

A quota's refusal has a `requested_amount`, the amount that one pod takes, only if the quota is
full. Otherwise the pod lacks a required field.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.cap_request import CapRequest
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.resources import (
    InitStepsFirst,
    LowerAmount,
    LowerOverhead,
    LowerPodRequest,
    LowerRequest,
    is_pod_request_summed,
    lower_request_amounts,
    mildest_fitting_cut,
    request_of,
    without_pod_request,
)
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.fix import Fix
from kschedx.advice.harm import is_deep_cut
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.set_resources import refused_container
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, scheduler_amount, unbounded_amount
from kschedx.model.api.vertical_autoscaler import VpaUpdates, has_startup_boost
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal, quota_use, summed_usage
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.operators import init_containers_following, operator_of_pod
from kschedx.model.cluster.workloads.ownership import pods_of, template_owner
from kschedx.model.cluster.workloads.use import (
    HEADROOM,
    MEASURED_RESOURCES,
    ContainerUse,
    have_metrics_failed,
    running_replicas,
    was_oom_killed,
)
from kschedx.model.cluster.workloads.workload_progress import active_pods, outdated_pod_keys
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.room import InsufficientResource

_MAX_CONTAINERS: Final = 10
"""The search tries a lower request only for this many of the largest containers."""
_NEARLY_USED_UP: Final = 0.8
"""If pods use more than this share of an earlier request, it may have been raised for a reason."""


def _cuts_for_full_node(
    cause: InsufficientResource, rejected: PodAndRejectingNode
) -> Iterator[Edit]:
    """Yield the edits with which the pod needs less of the resource that the node lacks."""
    free = cause.allocatable - cause.used
    pod = rejected.pod.pod
    cluster = rejected.cluster
    is_summed = is_pod_request_summed(pod, cause.resource, cluster.snapshot)
    if is_summed:
        pod = without_pod_request(pod, cause.resource)
    edits_of_whole_pod = (
        InitStepsFirst.of(pod),
        LowerPodRequest.of(pod, cause.resource, free, cluster),
        LowerOverhead.of(pod, cause.resource, cause.missing_amount() or 0),
    )
    yield from filter(None, edits_of_whole_pod)
    if free <= 0:
        return

    def excess_of(edited_pod: Pod) -> int:
        return cluster.view(edited_pod).spec_requests.get(cause.resource, 0) - free

    for container in _largest_containers(pod, cause.resource):
        followers = init_containers_following(pod, container.name, cluster.snapshot)
        cut = mildest_fitting_cut(pod, container, cause.resource, excess_of, followers)
        if cut is None:
            continue
        is_operated = bool(operator_of_pod(pod, cluster.snapshot))
        cut = replace(cut, keeps_limit=is_operated, lowers_pod_request=is_summed)
        if edit := _cut_where_request_is_set(cut, rejected):
            yield edit


def _largest_containers(pod: Pod, resource: str) -> list[Container]:
    """Return the containers that request most of the resource, in their order in the pod."""
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    requests = [_container_request(container, resource) for container in containers]
    largest_first = sorted(range(len(containers)), key=lambda index: -requests[index])
    return [containers[index] for index in sorted(largest_first[:_MAX_CONTAINERS])]


def _container_request(container: Container, resource: str) -> int:
    """Return the request in millicores for cpu and in whole units otherwise; 0 if there is none."""
    return scheduler_amount(resource, container.resources.requests.get(resource, 0))


def _cut_where_request_is_set(edit: LowerRequest, rejected: PodAndRejectingNode) -> Edit | None:
    """Return an edit that lowers a resource request in the place where the request is set.

    Normally that is `edit` itself. If a VerticalPodAutoscaler would overwrite the lower request, it
    is an edit that limits the autoscaler instead. Return None for a cpu request that includes the
    autoscaler's startup boost, which nothing limits.
    """
    pod = rejected.pod.pod
    updates = VpaUpdates.of(pod)
    if not updates.has_set_request(pod, edit.container, edit.resource):
        return edit
    if edit.resource == CPU and has_startup_boost(pod):
        return None
    workload = template_owner(pod, rejected.cluster.snapshot)
    if workload is not None:
        for container in workload.template.spec.containers:
            template_request = _container_request(container, edit.resource)
            if container.name == edit.container and template_request == edit.before:
                return edit  # the pod still has the template's amount
    return CapRequest(
        edit.resource, edit.before, edit.after, edit.container, pod.namespace, updates.autoscaler
    )


def _cut_for_refusal(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Iterator[Edit]:
    """Yield the cut with which the pods fit into a quota, or below the maximum of a LimitRange."""
    if isinstance(refusal, QuotaRefusal) and refusal.requested_amount:
        if cut := lower_request_for_quota(
            refusal, workload, admission, max_pods_in_rollout(workload, admission)
        ):
            yield cut
    elif isinstance(refusal, ResourceRefusal) and "requests" in refusal.accepted_amounts:
        container = refused_container(refusal, next_pod_of(workload, admission))
        if container is None:
            return
        resource = refusal.resource
        before = _container_request(container, resource)
        after = scheduler_amount(resource, refusal.accepted_amounts["requests"])
        if after < before:
            cut = LowerRequest(resource, before, after, container.name)
            # A cut to less than half counts as harmful, unless running pods show that it is enough.
            if after * 2 < before:
                cut = _match_running_pods(cut, pods_of(admission.snapshot, workload))
            yield cut


def is_earlier_request_too_low(cut: LowerRequest, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the workload's pods show that an earlier request was not enough.

    `cut` would go back to that request. It was too low if the pods use most of it, or, for memory,
    if the container was OOMKilled.
    """
    use = ContainerUse.of(pod, cut.container, cut.resource, cluster)
    if use is not None and use.highest > _NEARLY_USED_UP * cut.after:
        return True
    workload = template_owner(pod, cluster.snapshot)
    if not workload or cut.resource != MEMORY:
        return False
    replicas = pods_of(cluster.snapshot, workload)
    return any(was_oom_killed(replica, cut.container) for replica in replicas)


def max_pods_in_rollout(workload: Workload, admission: Admission) -> int:
    """Return how many pods the workload has at most, while it replaces them."""
    has_pods = bool(active_pods(pods_of(admission.snapshot, workload)))
    surge = workload.surge_pods if isinstance(workload, Rollable) and has_pods else 0
    return workload.desired_pods + surge


def _match_running_pods(cut: LowerRequest, pods: Sequence[Pod]) -> LowerRequest:
    """Return a cut to the amount that the Ready pods request, with them as its evidence.

    Return `cut` unchanged if they request more than it leaves, or nothing at all.
    """
    requests = []
    for pod in pods:
        if not pod.ready:
            continue
        for container in containers_of(pod.spec):
            if container.name == cut.container:
                requests.append(_container_request(container, cut.resource))
    highest_request = max(requests, default=0)
    if 0 < highest_request <= cut.after:
        return replace(cut, after=highest_request, precedent_clause="its running pods request")
    return cut


def lower_request_for_quota(
    refusal: QuotaRefusal, workload: Workload, admission: Admission, pod_count: int
) -> LowerRequest | None:
    """Return the cut of the largest container with which `pod_count` pods fit into the quota.

    Return None if the quota is not for cpu or memory requests, or if no such cut is enough.
    """
    snapshot = admission.snapshot
    resource = refusal.resource.removeprefix("requests.")
    new_pod = next_pod_of(workload, admission)
    # A cut in the template does not reach a container that admission injects or changes.
    set_by_admission = {addition.container for addition in additions_of(new_pod)}
    editable = [each for each in new_pod.spec.containers if each.name not in set_by_admission]
    if resource not in (CPU, MEMORY) or not editable:
        return None

    # The new pods replace the workload's present ones, so the share of those counts as free.
    pods = active_pods(pods_of(snapshot, workload))
    views = (PodView.of(pod, Accounting.of(admission.release)) for pod in pods)
    quota = snapshot.all(ResourceQuota)[refusal.quota]
    hard = unbounded_amount(resource, quota.spec.hard[refusal.resource])
    # A refusal from a simulated rollout no longer counts the old pods that have stopped by then.
    used = max(refusal.used, summed_usage(quota, refusal.resource, admission))
    room = hard - used + sum(quota_use(view, refusal.resource) for view in views)
    before, container_name = max(
        (_container_request(container, resource), container.name) for container in editable
    )
    room_per_pod = room // max(pod_count, 1)
    # A pod counts with at least its largest init container, whatever the others request.
    init_containers = new_pod.spec.init_containers
    if any(_container_request(container, resource) > room_per_pod for container in init_containers):
        return None

    needed_by_rest_of_pod = refusal.requested_amount - before
    room_for_container = room_per_pod - needed_by_rest_of_pod
    is_default = _has_default_request(workload, container_name, resource)
    for after in lower_request_amounts(resource, before):
        if after <= room_for_container < before:
            return LowerRequest(
                resource, before, after, container=container_name, replaces_default=is_default
            )
    return None


def _has_default_request(workload: Workload, container_name: str, resource: str) -> bool:
    """Return whether the template leaves the container's request to a LimitRange's default."""
    return any(
        resource not in container.resources.requests and resource not in container.resources.limits
        for container in workload.template.spec.containers
        if container.name == container_name
    )


def lower_request_without_surge(
    refusal: CreationRefusal, workload: Workload, admission: Admission
) -> Edits:
    """Return a lower request for a Deployment, with a strategy that frees the quota to roll it out.

    The strategy has no surge, so one old pod stops first. Each Ready new pod then lets another old
    pod stop, which frees more of the quota than the next new pod needs. The result is empty if a
    lower request cannot help.
    """
    if not isinstance(refusal, QuotaRefusal) or not refusal.requested_amount:
        return ()
    if not isinstance(workload, Deployment):
        return ()
    pods = active_pods(pods_of(admission.snapshot, workload))
    ready = sum(pod.ready for pod in pods)
    cut = lower_request_for_quota(refusal, workload, admission, workload.desired_pods)
    if not cut or not 0 < ready < workload.desired_pods:
        return ()
    if outdated_pod_keys(workload, pods, admission.snapshot):
        return ()  # a rollout is under way already
    # The pods that are missing now count as unavailable too.
    max_unavailable = workload.desired_pods - ready + 1
    return cut, SetStrategy(key_of(workload), max_surge=0, max_unavailable=max_unavailable)


def _problem_of_edited_workload(candidate: Fix, problem: Problem) -> Problem | None:
    """Return the problem, with the history of the workload that the fix edits.

    A fix may edit another workload of the user's change than the one at risk. Return None if the
    change creates that other workload, which then has no history.
    """
    if not (candidate.other_workload and problem.cluster):
        return problem
    stored = stored_workload(candidate.other_workload, problem.cluster.snapshot)
    if stored is None:
        return None
    change = replace(problem.change or UserChange(), template_before=stored.template)
    return replace(problem, culprit=None, change=change)


def cuts_request_that_can_be_met(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether a fix takes over a quarter from a request that a node could meet.

    A cut does not count if the workload is new, if the fix repairs the proved cause, if the metrics
    show that the amount is unused, or if the workload keeps the request that it ran with. A deep
    cut of a request that is only a little too large for the nodes counts for a new workload too.
    """
    edited = _problem_of_edited_workload(candidate, problem)
    if any(_is_out_of_proportion(edit, edited or problem) for edit in candidate.edits):
        return True
    if edited is None or edited.is_new_workload or candidate.repairs_cause:
        return False
    if not (edited.evidence or edited.exceeds_quota):
        return False  # there is neither a Pending pod nor a full quota to judge by

    # If waiting is among the fixes, a new node may be large enough, so no request is too large.
    node_may_come = any(other.remedy_kind is RemedyKind.WAIT for other in others)
    too_large_for_any_node: frozenset[str] = frozenset()
    if edited.evidence and not node_may_come:
        too_large_for_any_node = edited.evidence.oversized_resources
    for edit in candidate.edits:
        if not isinstance(edit, LowerAmount) or edit.remedy is not RemedyKind.REQUEST_MUCH_LOWER:
            continue
        if isinstance(edit, LowerRequest) and edit.is_backed_by_usage:
            continue
        if edit.resource not in too_large_for_any_node and not _keeps_earlier_request(edit, edited):
            return True
    return False


def _is_out_of_proportion(edit: Edit, problem: Problem) -> bool:
    """Return whether an edit takes over half of a request that an empty node could nearly meet."""
    shortage = problem.evidence.shortage if problem.evidence else None
    if shortage is None or not is_deep_cut(edit) or _keeps_earlier_request(edit, problem):
        return False
    return shortage.barely_exceeds_all(edit.resource)


def cuts_request_in_use(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix lowers a request that, by the metrics, the container cannot spare.

    That also holds if an autoscaler acts on the request. Without metrics, the result is False.
    """
    pod = problem.pod
    cluster = problem.cluster
    if not (pod and cluster and cluster.snapshot.all(PodMetrics)):
        return False
    for edit in candidate.all_edits:
        cut = edit
        edited_pod = pod
        if isinstance(edit, LowerOtherRequest):  # it wraps a cut of a neighbour's request
            cut = edit.request_edit
            edited_pod = edit.neighbour_pod(cluster.snapshot)
        if not isinstance(cut, LowerAmount):
            continue
        container = cut.container if isinstance(cut, LowerRequest | CapRequest) else ""
        use = ContainerUse.of(edited_pod, container, cut.resource, cluster)
        if use is None:
            continue
        is_own_cut = cut is edit
        # The pods get more than they ran with, and their use stays well below that.
        is_still_raised = isinstance(cut, LowerRequest) and cut.keeps_part_of_increase
        if is_own_cut and is_still_raised and use.highest <= _NEARLY_USED_UP * cut.after:
            continue
        has_no_spare_room = HEADROOM * use.highest > cut.before
        if has_no_spare_room or use.highest > cut.after:
            return True
        # A cap on an autoscaler states its own harm. A cut that only goes back to what the pod's
        # own workload had needs no more evidence.
        if isinstance(cut, CapRequest) or (is_own_cut and _keeps_earlier_request(cut, problem)):
            continue
        # `lowest_safe_request` is the lowest request that the measured use justifies.
        if use.is_autoscaled or cut.after < use.lowest_safe_request:
            return True
    return False


def cuts_request_without_metrics(candidate: Fix, problem: Problem) -> bool:
    """Return whether a fix guesses a lower request for running pods, as the metrics API failed."""
    pod = problem.pod
    cluster = problem.cluster
    if not (pod and cluster and have_metrics_failed(cluster.snapshot)):
        return False
    edited = _problem_of_edited_workload(candidate, problem)
    if edited is None:
        return False
    cuts = (edit for edit in candidate.all_edits if isinstance(edit, LowerAmount))
    is_guess = any(
        cut.resource in MEASURED_RESOURCES and not _keeps_earlier_request(cut, edited)
        for cut in cuts
        if not isinstance(cut, LowerOverhead)
    )
    # Without a running pod, metrics would not have told anything.
    return is_guess and bool(candidate.other_workload or running_replicas(pod, cluster.snapshot))


def _keeps_earlier_request(edit: LowerAmount, problem: Problem) -> bool:
    """Return whether a cut leaves the workload at least the request that it ran with before.

    That also holds if nobody meant the higher amount, as with a typo in its unit.
    """
    if not isinstance(edit, LowerRequest):
        return False
    if edit.takes_nothing_away or edit.keeps_part_of_increase:
        return True
    if problem.earlier_template is not None:
        return (
            request_of(problem.earlier_template.spec, edit.container, edit.resource) <= edit.after
        )
    evidence = problem.evidence
    if evidence is None:
        return False
    # Without an earlier template, the old pods still show what the workload ran with.
    workload = template_owner(evidence.pod, evidence.snapshot)
    if not isinstance(workload, Workload):
        return False
    return any(
        pod.spec.node_name and 0 < request_of(pod.spec, edit.container, edit.resource) <= edit.after
        for pod in pods_of(evidence.snapshot, workload)
    )


REMEDY: Final[Remedy] = Remedy(
    propose_by_rejection={InsufficientResource: _cuts_for_full_node},
    propose_for_refusal=_cut_for_refusal,
)
