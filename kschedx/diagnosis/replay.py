"""Replays the scheduler for one pod, and collects the evidence for its diagnosis.

To *replay* is to compute what the real scheduler would decide now. Besides the attempt itself,
`replay_pod` tries variants, such as the cluster without its terminating pods, or a gated pod
without its gates. For a pod that already has a node, it describes the pod's state there instead.

An attempt has a `pre_enqueue_rejection` if the scheduler does not try the pod, as with a scheduling
gate. It has a `prefilter_rejection` if the pod is rejected before any node is checked, and
`best_nodes` if a node fits.
"""

from collections.abc import Callable, Mapping
from functools import partial

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.forecasts.if_pods_leave import (
    evaluate_what_ifs,
    simulate_recreating_outdated,
)
from kschedx.diagnosis.forecasts.waiting import WaitingSimulations
from kschedx.diagnosis.rejections.blockers import causes_of
from kschedx.diagnosis.rejections.further_blockers import find_further_blockers
from kschedx.diagnosis.reported.placement import (
    Nomination,
    Placement,
    kubelet_waits,
    terminating_victims,
)
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.scheduling.device_claims import with_claims
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.storage.attachments import (
    VolumeAttachmentState,
    attached_elsewhere,
    find_attachments,
)
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import TerminatingPod
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ReplayAutoscaler
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.claims import ClaimNotFound
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability, Scheduler


class ReplayHelpers(Record):
    """The functions and simulations that the replays of all pods in one cluster share."""

    replay_other_pod: Callable[[Pod], Evidence]
    """The function that replays another pod, such as a broken agent that this pod waits for."""
    waiting: WaitingSimulations | None
    """The simulator of what happens if nobody acts; None without one."""
    autoscaler: ReplayAutoscaler | None
    """The function that predicts whether the autoscaler adds a node for a pod; None without one."""
    ignores_autoscaler: bool
    """Whether the user has asked to leave the autoscaler out."""


def replay_pod(
    pod: Pod,
    cluster: ClusterView,
    scheduler: Scheduler,
    helpers: ReplayHelpers,
    *,
    with_drift: bool,
) -> Evidence:
    """Return a pod's scheduling attempt with its what-if scenarios, or its state on its node.

    `with_drift` checks whether a pod that has a node still fits it.
    """
    view = cluster.view(pod)
    abilities = scheduler.abilities
    if pod.terminal or pod.spec.node_name:
        untried = Attempt(view, scheduler.name, node_count=len(cluster.nodes))
        placement = _describe_placement(view, cluster, scheduler if with_drift else None)
        return Evidence(
            untried,
            cluster,
            placement=placement,
            replay_pod=helpers.replay_other_pod,
            waiting_simulations=helpers.waiting,
        )

    # If the nodes were not read, only a pod that the scheduler does not try can be explained.
    # Assumed nodes serve for the new pods of a change, but cannot explain a real failure.
    may_assume_nodes = cluster.snapshot.has_unread_nodes and not pod.was_found_unschedulable
    knows_nodes = may_assume_nodes or not cluster.lacks_nodes
    if not (knows_nodes or pod.terminating or scheduler.pre_enqueue_rejection(view, cluster)):
        untried = _attempt_without_nodes(view, cluster, scheduler)
        return Evidence(untried, cluster, was_replayed=False, replay_pod=helpers.replay_other_pod)

    attempt = scheduler.attempt(view, cluster)
    # A batch scheduler, which cannot check single nodes, decides about all pods together. If it
    # rejects this pod before it looks at nodes, as for a full queue, a new node does not help.
    new_node_may_help = attempt.prefilter_rejection is None or Ability.FILTER_NODE in abilities
    evidence = replace(
        _with_further_causes(attempt, cluster, scheduler),
        nomination=nomination_of(view, cluster, scheduler),
        replay_pod=helpers.replay_other_pod,
        waiting_simulations=helpers.waiting,
        ignores_autoscaler=helpers.ignores_autoscaler,
        replay_autoscaler=helpers.autoscaler if new_node_may_help else None,
    )
    if Ability.BATCH in abilities:  # each scenario would schedule all pods again
        return evidence
    scenarios = evaluate_what_ifs(attempt, cluster, scheduler)
    if helpers.waiting is not None:
        scenarios = replace(
            scenarios, outdated=simulate_recreating_outdated(attempt, helpers.waiting)
        )
    evidence = replace(
        evidence,
        what_if=scenarios,
        replay_in_cluster=partial(evidence_without_autoscaler, scheduler),
    )
    if attempt.pre_enqueue_rejection is None or pod.terminating or not knows_nodes:
        return evidence
    return _with_result_if_tried(evidence, pod, scheduler)


def _attempt_without_nodes(view: PodView, cluster: ClusterView, scheduler: Scheduler) -> Attempt:
    """Return an attempt without a result, unless the namespace shows that a claim is missing."""
    untried = Attempt(view, scheduler.name)
    snapshot = cluster.snapshot
    knows_claims = snapshot.was_read(PersistentVolumeClaim, view.namespace)
    if snapshot.coverage.has_excerpts or not (knows_claims and named_claims(view.pod.spec)):
        return untried
    # The scheduler looks for the claims before it checks a node, but only if there is some node.
    with_node = cluster.with_objects([Node(metadata=ObjectMeta("any"))])
    rejection = scheduler.attempt(view, with_node, dry_runs=False).prefilter_rejection
    if rejection and all(isinstance(cause, ClaimNotFound) for cause in rejection.causes):
        return replace(untried, prefilter_rejection=rejection)
    return untried


def _with_result_if_tried(evidence: Evidence, pod: Pod, scheduler: Scheduler) -> Evidence:
    """Add what would happen if the scheduler tried a pod that it skips.

    Such a pod is gated, names another scheduler, or waits for its ResourceClaims to be created.
    """
    cluster = evidence.cluster
    schedulable_pod, new_claims = with_claims(as_schedulable(pod, scheduler), cluster.snapshot)
    if new_claims:
        cluster = cluster.with_objects(new_claims)
    attempt = scheduler.attempt(cluster.view(schedulable_pod), cluster)
    if attempt.pre_enqueue_rejection is not None:
        return evidence
    if_tried = _with_further_causes(attempt, cluster, scheduler)
    reason = "" if attempt.best_nodes else diagnose(if_tried).reason(if_tried)
    return replace(evidence, evidence_if_tried=if_tried, reason_if_tried=reason)


def _with_further_causes(attempt: Attempt, cluster: ClusterView, scheduler: Scheduler) -> Evidence:
    """Return the evidence for an attempt, with the causes that an early rejection would hide.

    If PreFilter has rejected the pod, such as for an unbound claim, the scheduler checks no node.
    The evidence then also says what the nodes would have against the pod once that is fixed.
    """
    pod = attempt.pod
    if (
        attempt.prefilter_rejection is None
        or pod.terminating
        or Ability.FILTER_NODE not in scheduler.abilities
    ):
        return Evidence(attempt, cluster)
    further_causes = find_further_blockers(scheduler.hypothetical_rules(pod, cluster), cluster)
    return Evidence(attempt, cluster, further_blockers=further_causes)


def as_schedulable(pod: Pod, scheduler: Scheduler) -> Pod:
    """Return the pod without gates, and with a schedulerName that selects this scheduler."""
    name = pod.spec.scheduler_name
    served = scheduler.scheduler_names
    return pod.with_spec(scheduling_gates=(), scheduler_name=name if name in served else served[0])


def as_new_pod(pod: Pod, cluster: ClusterView) -> tuple[PodView, ClusterView]:
    """Return the pod and the cluster as they would be if the pod were not scheduled yet."""
    if not pod.spec.node_name:
        return cluster.view(pod), cluster
    return cluster.view(pod.with_spec(node_name="")), cluster.without_pods([pod.key])


@cached_for_last
def _attachments(snapshot: Snapshot) -> Mapping[str, VolumeAttachmentState]:
    """Return where the volumes are attached. This is computed once for all pods of a snapshot."""
    return find_attachments(snapshot, snapshot.all(Pod).values())


def _describe_placement(
    view: PodView, cluster: ClusterView, scheduler: Scheduler | None
) -> Placement:
    """Describe a pod that has a node. With a scheduler, also check whether it still fits there."""
    pod = view.pod
    node = view.pod.spec.node_name
    snapshot = cluster.snapshot
    placement = Placement(node, node in cluster.nodes, waits=kubelet_waits(pod))
    if pod.pending and not pod.terminating:
        volumes = tuple(attached_elsewhere(pod, snapshot, _attachments(snapshot)))
        progress = StartProgress.of(pod, snapshot, cluster.calendar)
        placement = replace(placement, volumes=volumes, progress=progress)
    if pod.terminal or not placement.node_known or placement.volumes:
        return placement
    return _with_drift(placement, pod, cluster, scheduler)


def _with_drift(
    placement: Placement, pod: Pod, cluster: ClusterView, scheduler: Scheduler | None
) -> Placement:
    """Add the *drift*: the causes that would keep the pod off its node if it were scheduled now.

    If that cannot be checked, add the reason instead.
    """

    def unknown_because(why: str) -> Placement:
        return replace(placement, drift_unknown=why)

    if cluster.snapshot.coverage.has_excerpts:
        return unknown_because("the input lacks fields that decide it")
    if scheduler is None:
        return unknown_because("it is only checked if the pod is named")
    if MIRROR_POD_ANNOTATION in pod.metadata.annotations:
        return unknown_because("it is a static pod")
    new_pod, cluster_without_pod = as_new_pod(pod, cluster)
    if not scheduler.serves(new_pod):
        return unknown_because("another scheduler placed it")
    if Ability.FILTER_NODE not in scheduler.abilities:
        return unknown_because(f"the replay of {scheduler.name} does not check single nodes")
    try:
        rules = scheduler.prepare_rules(new_pod, cluster_without_pod)
        verdicts = rules.verdicts_on_own_node(cluster_without_pod.nodes[placement.node])
    except CycleError as error:
        return unknown_because(str(error))
    certain = [verdict for verdict in verdicts if verdict.outcome is not FilterResult.NOT_CHECKED]
    if verdicts and not certain:
        return unknown_because(causes_of(verdicts)[0].message)
    return replace(placement, drift=causes_of(certain))


def nomination_of(view: PodView, cluster: ClusterView, scheduler: Scheduler) -> Nomination | None:
    """Return the pod's nominated node, and whether it fits there once the victims are gone.

    The victims are the terminating pods of lower priority on that node. Return None if the pod has
    no nominated node.
    """
    if not (node := view.pod.status.nominated_node_name):
        return None
    victims = terminating_victims(view, cluster)
    taken_at = cluster.snapshot.taken_at
    leaving = tuple(TerminatingPod.of(victim.pod, taken_at) for victim in victims)
    nomination = Nomination(node, node in cluster.nodes, leaving)
    can_check = victims and Ability.FILTER_NODE in scheduler.abilities
    if not can_check or scheduler.pre_enqueue_rejection(view, cluster) is not None:
        return nomination
    without_victims = cluster.without_pods(victim.key for victim in victims)
    try:
        verdicts = scheduler.prepare_rules(view, without_victims).verdicts_on(
            without_victims.nodes[node]
        )
    except CycleError:
        return nomination
    return replace(nomination, fits_after=not verdicts, then=causes_of(verdicts))
