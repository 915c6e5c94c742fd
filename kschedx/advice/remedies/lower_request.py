"""Lower a request of the pod, so that it fits a node or a quota.

A cut of over a quarter is on a card only if no empty node could hold the request, or if the
workload's own change has raised it. No cut goes below twice the measured use, except to keep what
the workload ran with. The earlier value is proposed by `put_back.py`, and a cut that the use
justifies by `lower_idle_request`.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.resources import (
    CapRequest,
    InitStepsFirst,
    LowerAmount,
    LowerOverhead,
    LowerPodRequest,
    LowerRequest,
    largest_request,
    lower_requests,
    request_of,
)
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedies.set_resources import refused_container
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.base.record import replace
from kschedx.diagnosis.explain.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, full_amount, scheduler_amount
from kschedx.model.api.vertical_autoscaler import VpaUpdates, has_startup_boost
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.mutations.addition import additions_of
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.operators import followers_of, operator_of_pod
from kschedx.model.cluster.ownership import pods_of, template_owner
from kschedx.model.cluster.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.quotas import QuotaRefusal, quota_use
from kschedx.model.cluster.use import (
    HEADROOM,
    MEASURED,
    ContainerUse,
    have_metrics_failed,
    running_replicas,
    was_oom_killed,
)
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import active_pods, outdated
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.room import InsufficientResource

_MAX_CONTAINERS: Final = 10
"""The search tries a lower request only for this many of the largest containers."""
_NEARLY_USED_UP: Final = 0.8
"""If pods use more than this share of an earlier request, it may have been raised for a reason."""


def _for_full_node(cause: InsufficientResource, on: PodAndRejectingNode) -> Iterator[Edit]:
    free = cause.allocatable - cause.used
    pod = on.pod.pod
    edits = (
        InitStepsFirst.of(pod),
        LowerPodRequest.of(pod, cause.resource, free, on.cluster),
        LowerOverhead.of(pod, cause.resource, cause.short_by() or 0),
    )
    yield from filter(None, edits)
    if free > 0:
        for container in _largest_containers(pod, cause.resource):
            edit = largest_request(
                pod,
                container,
                cause.resource,
                lambda tried: on.cluster.view(tried).spec_requests.get(cause.resource, 0) - free,
                followers_of(pod, container.name, on.cluster.snapshot),
            )
            if edit is not None:
                edit = replace(edit, keeps_limit=bool(operator_of_pod(pod, on.cluster.snapshot)))
                yield from filter(None, [_where_request_is_set(edit, on)])


def _largest_containers(pod: Pod, resource: str) -> list[Container]:
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    requested = [
        scheduler_amount(resource, container.resources.requests.get(resource, 0))
        for container in containers
    ]
    places = sorted(range(len(containers)), key=lambda place: -requested[place])
    return [containers[place] for place in sorted(places[:_MAX_CONTAINERS])]


def _where_request_is_set(edit: LowerRequest, on: PodAndRejectingNode) -> Edit | None:
    """Return an edit that lowers a resource request in the place where the request is set.

    Normally that is `edit` itself. If a VerticalPodAutoscaler would overwrite the lower request, it
    is an edit that limits the autoscaler instead. Nothing limits its startup boost.
    """
    pod = on.pod.pod
    updates = VpaUpdates.of(on.pod.pod)
    if not updates.has_set(pod, edit.container, edit.resource):
        return edit
    if edit.resource == CPU and has_startup_boost(pod):
        return None
    workload = template_owner(on.pod.pod, on.cluster.snapshot)
    if workload is not None:
        for container in workload.template.spec.containers:
            written = scheduler_amount(
                edit.resource, container.resources.requests.get(edit.resource, 0)
            )
            if (container.name, written) == (edit.container, edit.before):
                return edit
    return CapRequest(
        edit.resource, edit.before, edit.after, edit.container, pod.namespace, updates.autoscaler
    )


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    """Yield the cut with which the pods fit into a quota, or below the maximum of a LimitRange."""
    if isinstance(refusal, QuotaRefusal) and refusal.need:
        if cut := cut_for_quota(refusal, item, admission, pods_in_rollout(item, admission)):
            yield cut
    elif isinstance(refusal, ResourceRefusal) and "requests" in refusal.accepted:
        container = refused_container(refusal, next_pod_of(item, admission))
        if container is None:
            return
        resource = refusal.resource
        before = scheduler_amount(resource, container.resources.requests.get(resource, 0))
        after = scheduler_amount(resource, refusal.accepted["requests"])
        if after < before:
            cut = LowerRequest(resource, before, after, container.name)
            is_deep = after * 2 < before
            yield _as_in_running_pods(cut, pods_of(admission.snapshot, item)) if is_deep else cut


def was_too_little(cut: LowerRequest, pod: Pod, cluster: ClusterView) -> bool:
    """Return whether the workload's pods show that the cut's earlier amount was not enough."""
    use = ContainerUse.of(pod, cut.container, cut.resource, cluster)
    if use is not None and use.highest > _NEARLY_USED_UP * cut.after:
        return True
    item = template_owner(pod, cluster.snapshot)
    pods = pods_of(cluster.snapshot, item) if item and cut.resource == MEMORY else ()
    return any(was_oom_killed(each, cut.container) for each in pods)


def pods_in_rollout(item: Workload, admission: Admission) -> int:
    """Return how many pods the workload has at most, while it replaces them."""
    has_pods = bool(active_pods(pods_of(admission.snapshot, item)))
    surge = item.surge_pods if isinstance(item, Rollable) and has_pods else 0
    return item.desired_pods + surge


def _as_in_running_pods(edit: LowerRequest, pods: Sequence[Pod]) -> LowerRequest:
    """Back a deep cut by the Ready pods, if they need no more than is left."""
    containers = (each for pod in pods if pod.ready for each in containers_of(pod.spec))
    requests = (each.resources.requests for each in containers if each.name == edit.container)
    most = max(
        (scheduler_amount(edit.resource, each.get(edit.resource, 0)) for each in requests),
        default=0,
    )
    is_enough = 0 < most <= edit.after
    return replace(edit, after=most, as_in="its running pods request") if is_enough else edit


def cut_for_quota(
    refusal: QuotaRefusal, item: Workload, admission: Admission, count: int
) -> LowerRequest | None:
    """Return the cut of the largest container with which `count` pods fit into the quota."""
    snapshot = admission.snapshot
    resource = refusal.resource
    name = resource.removeprefix("requests.")
    new = next_pod_of(item, admission)
    spec = new.spec
    overwritten = {addition.container for addition in additions_of(new)}
    written = [container for container in spec.containers if container.name not in overwritten]
    if name not in (CPU, MEMORY) or not written:
        return None
    pods = active_pods(pods_of(snapshot, item))
    views = (PodView.of(pod, Accounting.of(admission.server)) for pod in pods)
    hard = full_amount(name, snapshot.all(ResourceQuota)[refusal.quota].spec.hard[resource])
    room = hard - refusal.used + sum(quota_use(view, resource) for view in views)
    before, container = max(
        (scheduler_amount(name, each.resources.requests.get(name, 0)), each.name)
        for each in written
    )
    share = room // max(count, 1)
    if any(
        scheduler_amount(name, c.resources.requests.get(name, 0)) > share
        for c in spec.init_containers
    ):
        return None
    most = share - (refusal.need - before)
    amounts = (after for after in lower_requests(name, before) if after <= most < before)
    own = (each.resources for each in item.template.spec.containers if each.name == container)
    is_default = any(name not in each.requests and name not in each.limits for each in own)
    lower = partial(LowerRequest, name, before, container=container, replaces_default=is_default)
    return next(map(lower, amounts), None)


def lower_without_surge(refusal: CreationRefusal, item: Workload, admission: Admission) -> Edits:
    """Return a lower request for a Deployment, with a strategy that frees the quota to roll it out.

    One old pod goes first. Each Ready new pod then lets another old one go, which needs more than
    the next new one does. The result is empty if a lower request cannot help.
    """
    if not (isinstance(refusal, QuotaRefusal) and refusal.need and isinstance(item, Deployment)):
        return ()
    pods = active_pods(pods_of(admission.snapshot, item))
    ready = sum(pod.ready for pod in pods)
    lower = cut_for_quota(refusal, item, admission, item.desired_pods)
    if not (lower and 0 < ready < item.desired_pods) or outdated(item, pods, admission.snapshot):
        return ()
    return lower, SetStrategy(key_of(item), 0, item.desired_pods - ready + 1)


def _facts_of_edited(candidate: Candidate, problem: ProblemFacts) -> ProblemFacts | None:
    """Return the facts with the past of the edited workload; None if that is another, new one."""
    if not (candidate.other_workload and problem.cluster):
        return problem
    stored = stored_workload(candidate.other_workload, problem.cluster.snapshot)
    if stored is None:
        return None
    return replace(problem, culprit=None, before_change=stored.template)


def cuts_request(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it takes over a quarter from a request that a node could meet."""
    if (edited := _facts_of_edited(candidate, problem)) is None:
        return False
    problem = edited
    if problem.is_new_workload or candidate.repairs_cause:
        return False
    if not (problem.evidence or problem.exceeds_quota):
        return False
    node_may_come = any(each.remedy_kind is RemedyKind.WAIT for each in problem.others)
    never_met = (
        problem.evidence.oversized_resources if problem.evidence and not node_may_come else ()
    )
    return any(
        edit.resource not in never_met and not _keeps_what_it_had(edit, problem)
        for edit in candidate.edits
        if isinstance(edit, LowerAmount) and edit.remedy is RemedyKind.REQUEST_MUCH_LOWER
        if not (isinstance(edit, LowerRequest) and edit.is_unused)
    )


def cuts_into_use(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it lowers a request whose use is known, and does not show that room."""
    pod = problem.pod
    cluster = problem.cluster
    if not (pod and cluster and cluster.snapshot.all(PodMetrics)):
        return False
    for edit in candidate.all_edits:
        cut = edit
        whose = pod
        if isinstance(edit, LowerOtherRequest):
            cut = edit.cut
            whose = edit.pod_in(cluster.snapshot)
        if not isinstance(cut, LowerAmount):
            continue
        container = cut.container if isinstance(cut, LowerRequest | CapRequest) else ""
        if (use := ContainerUse.of(whose, container, cut.resource, cluster)) is None:
            continue
        if HEADROOM * use.highest > cut.before or use.highest > cut.after:
            return True
        # Going back to what was meant needs no more evidence, and a cap states its own harm.
        is_meant = isinstance(cut, CapRequest) or (cut is edit and _keeps_what_it_had(cut, problem))
        if not is_meant and (use.is_autoscaled or cut.after < use.least_request):
            return True
    return False


def cuts_unmeasured(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it guesses a lower request for running pods, whose metrics have failed."""
    pod = problem.pod
    cluster = problem.cluster
    if not (pod and cluster and have_metrics_failed(cluster.snapshot)):
        return False
    if (edited := _facts_of_edited(candidate, problem)) is None:
        return False
    cuts = (edit for edit in candidate.all_edits if isinstance(edit, LowerAmount))
    guesses = any(
        cut.resource in MEASURED and not _keeps_what_it_had(cut, edited)
        for cut in cuts
        if not isinstance(cut, LowerOverhead)
    )
    # Without a running pod, metrics would not have told anything.
    return guesses and bool(candidate.other_workload or running_replicas(pod, cluster.snapshot))


def _keeps_what_it_had(edit: LowerAmount, problem: ProblemFacts) -> bool:
    """Return whether a cut takes only what nobody meant, or what its own change has added."""
    if not isinstance(edit, LowerRequest):
        return False
    if edit.takes_nothing_away:
        return True
    if problem.earlier is not None:
        return request_of(problem.earlier.spec, edit.container, edit.resource) <= edit.after
    if (evidence := problem.evidence) is None:
        return False
    # Without its history, the old pods still show what the workload ran with.
    item = template_owner(evidence.pod, evidence.snapshot)
    pods = pods_of(evidence.snapshot, item) if isinstance(item, Workload) else ()
    return any(
        pod.spec.node_name and 0 < request_of(pod.spec, edit.container, edit.resource) <= edit.after
        for pod in pods
    )


REMEDY: Final = Remedy(
    against_rejection={InsufficientResource: _for_full_node}, against_refusal=_for_refusal
)
