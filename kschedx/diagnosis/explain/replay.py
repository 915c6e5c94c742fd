"""Replays one pod, and collects the evidence for its diagnosis."""

from collections.abc import Callable, Mapping
from functools import partial

from kschedx.base.caching import cached_for_last
from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.diagnoses.table import diagnose
from kschedx.diagnosis.explain.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.explain.forecasts.if_pods_leave import outdated, what_if
from kschedx.diagnosis.explain.forecasts.waiting import WaitingSimulations
from kschedx.diagnosis.explain.rejections.also_blocked import also_blocked
from kschedx.diagnosis.explain.rejections.blockers import causes_of
from kschedx.diagnosis.explain.rejections.node_report import PodOnNode, evictions_on, node_report
from kschedx.diagnosis.explain.reported.placement import (
    Nomination,
    Placement,
    kubelet_waits,
    terminating_victims,
)
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.cluster.attachments import Attached, attached_elsewhere, find_attachments
from kschedx.model.cluster.device_claims import with_claims
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.references import TerminatingPod
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.scale_up import ReplayAutoscaler
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability, Scheduler


class Helpers(Record):
    """What the replays of one cluster share."""

    other_pod: Callable[[Pod], Evidence]
    waiting: WaitingSimulations | None
    autoscaler: ReplayAutoscaler | None
    ignores_autoscaler: bool


def replay_pod(  # noqa: PLR0913 - two are options
    pod: Pod,
    cluster: ClusterView,
    scheduler: Scheduler,
    helpers: Helpers,
    *,
    with_nodes: bool,
    with_drift: bool,
) -> Evidence:
    """Return a pod's scheduling attempt with its what-if scenarios, or its state on its node.

    `with_nodes` keeps the results of all nodes. `with_drift` checks whether a pod that has a node
    still fits it.
    """
    view = cluster.view(pod)
    abilities = scheduler.abilities
    if pod.terminal or pod.spec.node_name:
        untried = Attempt(view, scheduler.name, node_count=len(cluster.nodes))
        placement = _placement(view, cluster, scheduler if with_drift else None)
        return Evidence(
            untried,
            cluster,
            placement=placement,
            replay_pod=helpers.other_pod,
            waiting=helpers.waiting,
        )
    has_nodes = cluster.nodes or cluster.snapshot.read(Node)
    if not (has_nodes or pod.terminating or scheduler.hold_verdict(view, cluster)):
        return Evidence(Attempt(view, scheduler.name), cluster, replayed=False)
    attempt = scheduler.attempt(view, cluster)
    # Where only a session over all pods decides, a new node does not help a pod without its turn.
    may_scale = attempt.prefilter is None or Ability.FILTER_NODE in abilities
    found = replace(
        _with_further_causes(attempt, cluster, scheduler, with_nodes=with_nodes),
        nomination=nomination_of(view, cluster, scheduler),
        replay_pod=helpers.other_pod,
        waiting=helpers.waiting,
        ignores_autoscaler=helpers.ignores_autoscaler,
        replay_autoscaler=helpers.autoscaler if may_scale else None,
    )
    if Ability.BATCH in abilities:  # each scenario would schedule all pods again
        return found
    scenarios = what_if(attempt, cluster, scheduler)
    if helpers.waiting is not None:
        scenarios = replace(scenarios, outdated=outdated(attempt, helpers.waiting))
    found = replace(
        found, what_if=scenarios, replay_in=partial(evidence_without_autoscaler, scheduler)
    )
    if attempt.held is None or pod.terminating or not has_nodes:
        return found
    # What would happen if the scheduler tried a pod that is gated, or names another scheduler.
    tried, claims = with_claims(_as_schedulable(pod, scheduler), cluster.snapshot)
    cluster = cluster.with_objects(claims) if claims else cluster
    attempt = scheduler.attempt(cluster.view(tried), cluster)
    if attempt.held is not None:
        return found
    if_tried = _with_further_causes(attempt, cluster, scheduler, with_nodes=with_nodes)
    reason = "" if attempt.winners else diagnose(if_tried).reason(if_tried)
    return replace(found, if_tried=if_tried, reason_if_tried=reason)


def _with_further_causes(
    attempt: Attempt, cluster: ClusterView, scheduler: Scheduler, *, with_nodes: bool
) -> Evidence:
    """Return the attempt with what the nodes have against a pod that PreFilter has rejected."""
    pod = attempt.pod
    if (
        attempt.prefilter is None
        or pod.terminating
        or Ability.FILTER_NODE not in scheduler.abilities
    ):
        return Evidence(attempt, cluster)
    also = also_blocked(
        scheduler.hypothetical_rules(pod, cluster), pod, cluster, with_nodes=with_nodes
    )
    return Evidence(attempt, cluster, also_blocked=also)


def _as_schedulable(pod: Pod, scheduler: Scheduler) -> Pod:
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
def _attachments(snapshot: Snapshot) -> Mapping[str, Attached]:
    return find_attachments(snapshot, snapshot.all(Pod).values())


def _placement(view: PodView, cluster: ClusterView, scheduler: Scheduler | None) -> Placement:
    """Describe a pod that has a node. With a scheduler, also check whether it still fits there."""
    pod = view.pod
    name = view.pod.spec.node_name
    snapshot = cluster.snapshot
    placement = Placement(name, name in cluster.nodes, waits=kubelet_waits(pod))
    if pod.pending and not pod.terminating:
        volumes = tuple(attached_elsewhere(pod, snapshot, _attachments(snapshot)))
        progress = StartProgress.of(pod, snapshot, cluster.calendar)
        placement = replace(placement, volumes=volumes, progress=progress)
    if pod.terminal or not placement.node_known or placement.volumes:
        return placement
    unknown = partial(_drift_unknown, placement)
    if snapshot.unknown:
        return unknown("the input lacks fields that decide it")
    if scheduler is None:
        return unknown("it is only checked if the pod is named")
    if MIRROR in pod.metadata.annotations:
        return unknown("it is a static pod")
    fresh, without = as_new_pod(pod, cluster)
    if not scheduler.serves(fresh):
        return unknown("another scheduler placed it")
    if Ability.FILTER_NODE not in scheduler.abilities:
        return unknown(f"the replay of {scheduler.name} does not check single nodes")
    try:
        verdicts = scheduler.rules(fresh, without).drift_on(without.nodes[name])
    except CycleError as error:
        return unknown(str(error))
    certain = [verdict for verdict in verdicts if verdict.outcome is not FilterResult.NOT_CHECKED]
    if verdicts and not certain:
        return unknown(causes_of(verdicts)[0].message)
    return replace(placement, drift=causes_of(certain))


def _drift_unknown(placement: Placement, why: str) -> Placement:
    return replace(placement, drift_unknown=why)


def nomination_of(view: PodView, cluster: ClusterView, scheduler: Scheduler) -> Nomination | None:
    """Return the pod's nominated node, and whether it fits there once the victims are gone."""
    if not (name := view.pod.status.nominated_node_name):
        return None
    victims = terminating_victims(view, cluster)
    taken_at = cluster.snapshot.taken_at
    leaving = tuple(TerminatingPod.of(victim.pod, taken_at) for victim in victims)
    nomination = Nomination(name, name in cluster.nodes, leaving)
    can_check = victims and Ability.FILTER_NODE in scheduler.abilities
    if not can_check or scheduler.hold_verdict(view, cluster) is not None:
        return nomination
    after = cluster.without_pods(victim.key for victim in victims)
    try:
        verdicts = scheduler.rules(view, after).verdicts_on(after.nodes[name])
    except CycleError:
        return nomination
    return replace(nomination, fits_after=not verdicts, then=causes_of(verdicts))


def replay_on_node(
    pod: Pod, node: NodeView, cluster: ClusterView, scheduler: Scheduler
) -> PodOnNode:
    """Evaluate each scheduling rule for one pod on one node, as if it were not scheduled yet."""
    scheduler.require(Ability.FILTER_NODE)
    view, without = as_new_pod(_as_schedulable(pod, scheduler), cluster)
    rules = scheduler.hypothetical_rules(view, without)
    report = node_report(view, without.nodes[node.name], without, rules)
    if scheduler.hold_verdict(cluster.view(pod), cluster) is not None:
        report = replace(report, supposes=("the scheduler tries the pod", *report.supposes))
    if report.error:
        return report
    eviction, victims = evictions_on(node.name, scheduler.attempt(view, without).preemption)
    return replace(report, eviction=eviction, victims=victims)
