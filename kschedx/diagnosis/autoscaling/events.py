"""Corrects the forecast of an autoscaler by its real events and by the time that has passed.

The *forecast* is what kschedx's model of Karpenter or Cluster Autoscaler would do for a Pending
pod. The model may add a node while the real autoscaler reports that a quota is exceeded, or has
added none for an hour. `report_with_events` weighs the two, and returns the report for the answer.
An *obstacle* is a limit or a failure that stops a node group that would suit the pod.

Both autoscalers list one reason for each node group in an event, and most reasons do not name their
group. So "1 max node group size reached" counts only if it cannot be about a group that the pod
could not use anyway.

A forecast's `adds_node` is True, False, or None if it cannot tell. Its `new_node_problem` is a
reason why the new node may never run the pod, and `will_retry` says that the autoscaler has failed
and will try again.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_names, noun_and_names
from kschedx.diagnosis.autoscaling.report import ScaleUpEvent, ScaleUpReport
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import NodeClaim, NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import age_of, format_age, format_duration
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.status.events import (
    ReportedMessage,
    events_of,
    later_node_group_failures,
    names_any_group,
    node_group_failures,
)
from kschedx.model.cluster.status.health import missing_machines
from kschedx.model.cluster.status.needs import GIVE_UP_SECONDS, RETRY_SECONDS
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.ecosystem.event_phrases import (
    KARPENTER_COMPONENTS,
    NO_CAPACITY,
    NOMINATED,
    TAINT_IN_EVENT,
    Meaning,
    phrases_in,
    unsuitable_groups,
)
from kschedx.model.ecosystem.karpenter import ADJUSTABLE_LABELS, INITIALIZED
from kschedx.model.ecosystem.node_groups import CLUSTER_AUTOSCALER, KARPENTER
from kschedx.model.ecosystem.quota_figures import quota_figures
from kschedx.model.snapshot.events import TRIGGERED_SCALE_UP
from kschedx.replay.autoscalers.reasons import Why
from kschedx.replay.autoscalers.scale_up import Obstacle, ScaleUp

_JOIN_SECONDS: Final = 600
"""An instance that has not registered after this time is unlikely to do so."""
ADDING_REASONS: Final = (TRIGGERED_SCALE_UP, NOMINATED)
"""The reasons of the events with which an autoscaler announces a node for a pod."""
FAILURE_REASONS: Final = (
    "FailedScaleUp",
    "FailedToScaleUpGroup",
    "ScaleUpFailed",
    "ScaleUpTimedOut",
    NO_CAPACITY,
)
"""The reasons of the events that say that an autoscaler has tried to add a node, and failed."""
_DECLINING_REASONS: Final = ("NotTriggerScaleUp", "FailedScheduling")
"""The reasons of the events with which Cluster Autoscaler and Karpenter decline to add a node."""
_KARPENTER_REASONS: Final = (NOMINATED, "FailedScheduling", NO_CAPACITY)
"""The reasons of Karpenter's events. All other reasons above are Cluster Autoscaler's."""
_OBSTACLES: Final = frozendict() | {
    Meaning.QUOTA: Obstacle.QUOTA,
    Meaning.OUT_OF_STOCK: Obstacle.NO_MACHINE,
    Meaning.NO_IP_ADDRESS: Obstacle.FAULT,
    Meaning.BACKOFF: Obstacle.FAULT,
    Meaning.GROUP_NOT_READY: Obstacle.NOT_READY,
    Meaning.MAX_SIZE: Obstacle.LIMIT,
    Meaning.CLUSTER_LIMIT: Obstacle.LIMIT,
}
"""The obstacle that each known phrase in an event stands for. The first match decides."""

MISMATCHES: Final = frozendict() | {
    Meaning.VOLUME_MISMATCH: "volume",
    Meaning.SELECTOR_MISMATCH: "node selector",
    Meaning.TAINT_MISMATCH: "tolerations",
    Meaning.SIZE_MISMATCH: "requests",
}
"""The phrases that say that a pool does not suit a pod, each with the pod's setting at issue."""
_NEXT_GROUP: Final = lazy_compile(r", (?=\d+ )")
"""Splits Cluster Autoscaler's list of reasons, each of which begins with a number of groups."""
_NODE_POOL: Final = lazy_compile(
    r'(?:\(NodePool=|nodepool:? "|karpenter\.sh/nodepool In \[)([\w.-]+)[)"\]](?! not in)'
)
"""Matches the name of the NodePool that one reason in Karpenter's event is about."""
_LABEL: Final = lazy_compile(r"incompatible requirements, key ([\w./-]+)")
"""Matches the label in which the requirements of the pod and of a NodePool conflict."""


def report_with_events(
    forecast: ScaleUp | None, target_pools: TargetPools, waited: int | None
) -> ScaleUpReport | None:
    """Return the forecast for a pod, corrected by the autoscaler's newest event and by the clock.

    `target_pools` has the pod, the cluster, and the pools that the pod is meant for. `waited` is
    the pod's age in seconds, if known. Return None if there is neither a forecast nor an event
    that applies.
    """
    pod = target_pools.pod
    cluster = target_pools.cluster
    events = autoscaler_events(pod, cluster)
    second_forecast = (
        forecast.other_autoscaler_answer if forecast else None
    )  # of the cluster's second autoscaler
    if second_forecast and second_forecast.autoscaler == CLUSTER_AUTOSCALER:
        events = [
            event
            for event in events
            if not _is_about_other_pools(event, second_forecast, target_pools)
        ]

    # If a fix or a what-if has changed the pod or the cluster, the events no longer apply.
    original_pod = (cluster.snapshot.before_changes or cluster.snapshot).get(Pod, pod.key)
    is_pod_changed = original_pod is not None and original_pod.spec != pod.spec
    if not events or cluster.snapshot.has_what_if_changes or is_pod_changed:
        if forecast is None:
            return None
        report = _doubt_if_late(forecast, cluster, waited or 0)
        return replace(report, failure_event=_message_to_quote(report, (), cluster))

    report = _weigh_forecast_and_events(forecast, events, target_pools, waited or 0)
    events_read: tuple[Origin | None, ...] = ()
    if forecast and report.autoscaler == KARPENTER:
        events_read = tuple(event.source for event in events if autoscaler_of(event) == KARPENTER)
    return replace(
        report, failure_event=_message_to_quote(report, events, cluster), covered_events=events_read
    )


def autoscaler_events(pod: Pod, cluster: ClusterView) -> list[ReportedMessage]:
    """Return the events in which an autoscaler says what it does for the pod, the newest first."""
    reasons = *ADDING_REASONS, *FAILURE_REASONS, *_DECLINING_REASONS
    # The scheduler also sends FailedScheduling events, so check the sender of Karpenter's reasons.
    return [
        event
        for event in events_of(cluster.snapshot, pod, *reasons)
        if event.reason not in _KARPENTER_REASONS or event.component in KARPENTER_COMPONENTS
    ]


def _message_to_quote(
    report: ScaleUpReport, events: Sequence[ReportedMessage], cluster: ClusterView
) -> ReportedMessage | None:
    """Return the message that the answer should quote; None if there is none.

    This is the report's own event, or else the error that has put a suitable node group of Cluster
    Autoscaler into backoff. `events` are the autoscaler's events on the pod.
    """
    if report.event is not None:
        return report.event.event_to_quote
    if not report.will_retry or report.autoscaler != CLUSTER_AUTOSCALER:
        return None
    group_names = {group.name for group in report.forecast.suitable_groups}
    quota_errors = {error.text: error for error in _exceeded_quotas(report.forecast, cluster)}
    # In a saved snapshot, an event lacks the name of its group, so also match it by its quota.
    failures = [
        failure
        for failure in node_group_failures(cluster.snapshot)
        if names_any_group(failure, group_names) or quota_figures(failure.text) in quota_errors
    ]
    failures += [event for event in events if event.reason in FAILURE_REASONS]
    recent = (failure for failure in failures if not failure.is_stale(cluster.calendar))
    quotable = next((failure for failure in recent if failure.quote), None)
    # Prefer a message with the numbers of a quota, from an event or else from the status.
    if quotable is not None and quota_figures(quotable.text):
        return quotable
    return next(iter(quota_errors.values()), quotable)


def _exceeded_quotas(forecast: ScaleUp, cluster: ClusterView) -> Iterator[ReportedMessage]:
    """Yield the errors in the autoscaler's status that name a quota. They outlast the events."""
    status_maps = (
        item for item in cluster.snapshot.all(ConfigMap).values() if item.name == STATUS_CONFIG_MAP
    )
    source = next((Origin.of(item, "data.status") for item in status_maps), None)
    for group in forecast.suitable_groups:
        error = group.scale_up.backoff_info
        if quota_figures(error.error_message):
            yield ReportedMessage.of(error.error_code, error.error_message, source)


def _weigh_forecast_and_events(
    forecast: ScaleUp | None,
    events: Sequence[ReportedMessage],
    target_pools: TargetPools,
    waited: int,
) -> ScaleUpReport:
    """Return a report that rests on the forecast or on an event, whichever says more.

    `events` are the autoscalers' events on the pod, the newest first. There is at least one.
    """
    cluster = target_pools.cluster
    latest = choose_event(events, forecast, cluster)
    author = autoscaler_of(latest)
    event = _summarize_event(latest, forecast, cluster)
    is_node_starting = forecast and forecast.expected_node and forecast.expected_node.starting_count
    if event.adds and not is_node_starting:
        announcements = [other for other in events if other.reason == event.reason]
        event = _as_failure_if_repeated(event, announcements, cluster)

    if author == CLUSTER_AUTOSCALER and _may_mean_other_pools(event, forecast, target_pools):
        # `knows_groups` means that the autoscaler's status was read, which settles the question.
        if forecast is not None and forecast.knows_groups and forecast.autoscaler == author:
            note = (
                f"{author} {event.message}, which is true of a node group that the pod cannot use"
            )
            return ScaleUpReport(forecast, remarks=(note,))
        event = replace(
            event,
            message=f"{event.message}, but not of which node group",
            short_message=f"{event.short_message}, and its event does not say which pool it means",
            obstacle=None,
            may_be_limit=event.obstacle is Obstacle.LIMIT,
        )

    # After any obstacle but a limit, the autoscaler tries again.
    retries = event.obstacle not in (None, Obstacle.LIMIT)
    if forecast is None or forecast.autoscaler != author:
        # That one autoscaler declines does not matter if the other one may add a node.
        if forecast is not None and forecast.adds_node is not False and not event.adds:
            return _doubt_if_late(forecast, cluster, waited)
        return ScaleUpReport(ScaleUp(author, will_retry=retries), event)
    if _forecast_says_more(forecast, event, latest):
        # The clock still counts for a starting node: Karpenter keeps nominating a NodeClaim that
        # never joins.
        return replace(
            _doubt_if_late(forecast, cluster, waited=0), remarks=(f"{author} {event.message}",)
        )
    return ScaleUpReport(
        replace(forecast, expected_node=None, new_node_problem=None, will_retry=retries), event
    )


def choose_event(
    events: Sequence[ReportedMessage], forecast: ScaleUp | None, cluster: ClusterView
) -> ReportedMessage:
    """Return the event that best shows what the autoscaler does now. `events` are newest first."""
    # With two autoscalers, one keeps declining the pods that the other one serves. So an
    # announcement wins if it is the newest event of its autoscaler.
    newest_by_author = {autoscaler_of(event): event for event in reversed(events)}
    announcements = (event for event in newest_by_author.values() if event.reason in ADDING_REASONS)
    chosen = next(announcements, events[0])
    # If the event only says that a group is in backoff or not ready, a failure says why.
    if chosen.find_phrase(Meaning.BACKOFF, Meaning.GROUP_NOT_READY):
        chosen = next((event for event in events if event.reason in FAILURE_REASONS), chosen)
    # An announced scale-up may have failed since.
    chosen = next(later_node_group_failures(chosen, cluster.snapshot), chosen)
    return _refused_launch(chosen, forecast, cluster) or chosen


def _forecast_says_more(forecast: ScaleUp, event: ScaleUpEvent, original: ReportedMessage) -> bool:
    """Return whether the forecast explains the same autoscaler's event, and so can replace it.

    `event` is the summary of the event `original`.
    """
    if event.adds:
        return bool(forecast.adds_node or forecast.new_node_problem or forecast.will_retry)
    # Karpenter checks a NodePool's limits before it checks whether the pool suits the pod. So its
    # event may name a limit although no NodePool would take the pod anyway.
    is_karpenter_limit = forecast.autoscaler == KARPENTER and event.obstacle is Obstacle.LIMIT
    no_pool_suits = forecast.adds_node is False and forecast.obstacle is None
    if is_karpenter_limit and forecast.group_answers and no_pool_suits:
        return True
    forecast_refuses = forecast.adds_node is False or bool(forecast.new_node_problem)
    # A repeated announcement does not say what goes wrong. Nor does an event that only says that a
    # group is in backoff, whereas the forecast has the reason from the autoscaler's status.
    is_vague = event.is_repeated or bool(
        forecast.will_retry and original.find_phrase(Meaning.BACKOFF)
    )
    return forecast_refuses and (event.obstacle in (None, forecast.obstacle) or is_vague)


def _refused_launch(
    latest: ReportedMessage, forecast: ScaleUp | None, cluster: ClusterView
) -> ReportedMessage | None:
    """Return the cloud's recent refusal, if Karpenter declines a pod that its NodePool suits.

    Karpenter then knows that the pod's instance types are sold out, which no object shows. The
    refusal is an event on the NodePool. Return None if there is no such event.
    """
    if forecast is None or forecast.expected_node is None or latest.reason != "FailedScheduling":
        return None
    pool = cluster.snapshot.get(NodePool, forecast.expected_node.source_name)
    if pool is None:
        return None
    for refusal in events_of(cluster.snapshot, pool, NO_CAPACITY):
        if (refusal.age_seconds(cluster.calendar) or 0) <= GIVE_UP_SECONDS:
            return refusal
    return None


def _as_failure_if_repeated(
    event: ScaleUpEvent, announcements: Sequence[ReportedMessage], cluster: ClusterView
) -> ScaleUpEvent:
    """Turn the announcement of a node into a failure if the autoscaler repeats it in vain.

    `announcements` are all events of this kind on the pod, the newest first. Return `event`
    unchanged if the node may still come.
    """
    times = sum(announcement.occurrence_count for announcement in announcements)
    age = max(
        age_of(announcement.first_seen_at, cluster.calendar) or 0 for announcement in announcements
    )
    if times > 1 and (node := _joined_node(announcements[0], cluster)):
        message = f"expects the pod on {node}, which has joined and cannot take it"
        return ScaleUpEvent(event.reason, message, adds=False)
    if times == 1 or age <= GIVE_UP_SECONDS:
        return event
    message = f"has announced a node {times} times in {format_age(age)}, but the pod has got none"
    return ScaleUpEvent(
        event.reason, message, adds=False, obstacle=Obstacle.FAULT, is_repeated=True
    )


def _is_about_other_pools(
    event: ReportedMessage, forecast: ScaleUp, target_pools: TargetPools
) -> bool:
    """Return whether the autoscaler's status shows that the event's groups do not suit the pod."""
    if autoscaler_of(event) != forecast.autoscaler or not forecast.knows_groups:
        return False
    return _may_mean_other_pools(
        _summarize_event(event, forecast, target_pools.cluster), forecast, target_pools
    )


def _may_mean_other_pools(
    event: ScaleUpEvent, forecast: ScaleUp | None, target_pools: TargetPools
) -> bool:
    """Return whether the event's obstacle may be that of a node group which the pod cannot use.

    Cluster Autoscaler counts the groups that it skips before it checks which of them suit the pod.
    """
    if event.reason not in _DECLINING_REASONS or event.obstacle is None or event.is_cluster_limit:
        return False

    if forecast is not None and forecast.autoscaler == CLUSTER_AUTOSCALER and forecast.knows_groups:
        # The autoscaler's status was read, and shows which group has which obstacle.
        is_refused_without_obstacle = not forecast.adds_node and forecast.obstacle is None
        if event.obstacle is Obstacle.LIMIT:
            other_group_has_it = Obstacle.LIMIT in forecast.unsuitable_group_obstacles
        else:
            other_group_has_it = bool(forecast.unsuitable_group_obstacles - {Obstacle.LIMIT})
        return is_refused_without_obstacle and other_group_has_it

    lists_only_maxima = event.obstacle is Obstacle.LIMIT and not event.unsuitable_groups
    if lists_only_maxima and _has_grown_for_workload(target_pools):
        return False  # the event lists every group, so also the one that has grown
    # Without the status, count the pools. If more are closed to the pod than the event calls
    # unsuitable, one of the closed pools may be the one with the obstacle.
    pools = [pool for pool in target_pools.all_pools.items if pool.is_labelled]
    closed_count = sum(target_pools.allowed_nodes.isdisjoint(pool.nodes) for pool in pools)
    has_open_pool = closed_count < len(pools)
    return has_open_pool and closed_count > event.unsuitable_groups


def _has_grown_for_workload(target_pools: TargetPools) -> bool:
    """Return whether Cluster Autoscaler has added a node for a pod of the pod's controller."""
    pod = target_pools.pod
    snapshot = target_pools.cluster.snapshot
    controller = pod.metadata.controller
    replicas = [pod]
    if controller is not None:
        neighbours = pods_in_namespace(snapshot, pod.namespace)
        replicas = [other for other in neighbours if other.metadata.controller == controller]
    return any(events_of(snapshot, replica, TRIGGERED_SCALE_UP) for replica in replicas)


def _doubt_if_late(forecast: ScaleUp, cluster: ClusterView, waited: int) -> ScaleUpReport:
    """Add a doubt to the forecast if the new node should have been created or joined long ago.

    `waited` is the number of seconds for which the pod has waited.
    """
    node = forecast.expected_node
    snapshot = cluster.snapshot
    if node is None or not forecast.adds_node:
        return ScaleUpReport(forecast)

    # A starting node without a `source_name` is Cluster Autoscaler's, which itself gives up on a
    # late node. Doubt it only if it counts instances that have not registered, and so have no name.
    if node.starting_count and not node.source_name:
        is_unregistered = (not name for name, _ in missing_machines(cluster, starting=True))
        if waited <= _JOIN_SECONDS or not any(is_unregistered):
            return ScaleUpReport(forecast)
        trouble = Why.NONE_HAS_JOINED.of(age=waited)
        return ScaleUpReport(replace(forecast, new_node_problem=trouble), is_overdue=True)

    waited -= node.delay_seconds
    # A starting node is as late as its NodeClaim or Node is old. A node that is yet to be ordered
    # cannot have been due before its NodePool existed.
    kinds = (NodeClaim, Node) if node.starting_count else (NodePool,)
    source = next(filter(None, (snapshot.get(kind, node.source_name) for kind in kinds)), None)
    created = (
        cluster.calendar.seconds_from_start(source.metadata.creation_timestamp) if source else None
    )
    if created is not None:
        source_age = -created
        waited = source_age if node.starting_count else min(waited, source_age)
    if waited <= (GIVE_UP_SECONDS if node.starting_count else RETRY_SECONDS):
        return ScaleUpReport(forecast)
    trouble = (Why.NODE_IS_LATE if node.starting_count else Why.NONE_HAS_JOINED).of(age=waited)
    return ScaleUpReport(
        replace(forecast, new_node_problem=trouble), is_overdue=not node.starting_count
    )


def autoscaler_of(event: ReportedMessage) -> str:
    """Return the name of the autoscaler that has sent the event."""
    return KARPENTER if event.reason in _KARPENTER_REASONS else CLUSTER_AUTOSCALER


def _summarize_event(
    event: ReportedMessage, forecast: ScaleUp | None, cluster: ClusterView
) -> ScaleUpEvent:
    """Summarize an autoscaler's event in a phrase such as "has failed to add a node".

    The event is classified only by its `reason` field and by well-known phrases in its message,
    because a saved snapshot drops the rest of the message.
    """
    if event.reason in ADDING_REASONS:
        return _summarize_announcement(event, cluster)

    # Each kind of mismatch stands for at least one group, even if the text has lost the numbers.
    mismatch_kinds = sum(event.find_phrase(meaning) is not None for meaning in MISMATCHES)
    unsuitable_count = max(mismatch_kinds, unsuitable_groups(event.text))
    if event.reason in _DECLINING_REASONS:
        event = _without_other_pools(event, forecast)
    obstacle_phrases = [phrase for meaning in _OBSTACLES if (phrase := event.find_phrase(meaning))]
    main_meaning = obstacle_phrases[0].meaning if obstacle_phrases else None
    obstacle = _OBSTACLES[main_meaning] if main_meaning is not None else None
    if event.reason in FAILURE_REASONS:
        summary = "has failed to add a node"
        obstacle = obstacle or (
            Obstacle.NO_MACHINE if event.reason == NO_CAPACITY else Obstacle.FAULT
        )
    else:
        summary = "has declined to add a node"
    # Each node group has its own reason. An obstacle matters more than the unsuitable groups.
    settings = [setting for meaning, setting in MISMATCHES.items() if event.find_phrase(meaning)]
    mismatch = "" if obstacle else join_names(settings)

    message = summary
    event_to_quote = event if event.quote else None
    if obstacle is Obstacle.QUOTA:
        message += ": a quota of the cloud is exceeded"
    elif obstacle_phrases:
        quote = obstacle_phrases[0].text.replace('"', "'")
        message += f': its event says "{quote}"'
    elif mismatch and autoscaler_of(event) != KARPENTER:
        message += f": no node group suits the pod's {mismatch}"
        summary = f"has no pool that suits the pod's {mismatch}"
        event_to_quote = None
    elif event.is_verbatim and (quote := event.quote.replace('"', "'").partition(";")[0]):
        message += f': "{quote}"'
    elif event.known_phrases:
        message += f': its event says "{event.known_phrases[0].text}"'
    else:
        message += f" (event {event.reason})"

    only_taints = mismatch == MISMATCHES[Meaning.TAINT_MISMATCH]
    return ScaleUpEvent(
        event.reason,
        message,
        adds=False,
        short_message=summary,
        event_to_quote=event_to_quote,
        obstacle=obstacle,
        unmet_requirements_text=mismatch,
        reports_selector_mismatch=event.find_phrase(Meaning.SELECTOR_MISMATCH) is not None,
        taint_text=_name_taints(event) if only_taints else "",
        taint_key=_first_taint_key(event),
        unsuitable_groups=unsuitable_count,
        is_cluster_limit=main_meaning is Meaning.CLUSTER_LIMIT,
    )


def _summarize_announcement(event: ReportedMessage, cluster: ClusterView) -> ScaleUpEvent:
    """Summarize an event that announces a node. It counts as a fault if it is too long ago."""
    age = -(cluster.calendar.seconds_from_start(event.seen_at) or 0)
    if age <= GIVE_UP_SECONDS:
        return ScaleUpEvent(event.reason, "reports that it is adding a node", adds=True)
    message = f"began to add a node {format_duration(age)} ago, but none has taken the pod"
    return ScaleUpEvent(event.reason, message, adds=False, obstacle=Obstacle.FAULT)


def _joined_node(event: ReportedMessage, cluster: ClusterView) -> str:
    """Return the node that Karpenter's event names for the pod; "" unless it has started."""
    claim = cluster.snapshot.get(NodeClaim, event.nominee)
    node = cluster.nodes.get(claim.status.node_name if claim else event.nominated_node)
    if node is None:
        return ""
    # A node that keeps a startup taint is never marked as initialized, so its age counts too.
    age = age_of(node.node.metadata.creation_timestamp, cluster.calendar) or 0
    has_started = node.labels.get(INITIALIZED) == "true" or age > GIVE_UP_SECONDS
    return node.name if has_started else ""


def _without_other_pools(event: ReportedMessage, forecast: ScaleUp | None) -> ReportedMessage:
    """Return a declining event with only those reasons that may be about the pod's own pools."""
    if autoscaler_of(event) != KARPENTER:
        return _without_unsuitable_groups(event)
    return event if forecast is None else _without_other_node_pools(event, forecast)


def _name_taints(event: ReportedMessage) -> str:
    """Return words such as "the taint gpu=true", or "a taint" if the event names none."""
    matches = TAINT_IN_EVENT.findall(event.text)
    names = sorted({"=".join(filter(None, key_and_value)) for key_and_value in matches})
    return f"the {noun_and_names('taint', names)}" if names else "a taint"


def _first_taint_key(event: ReportedMessage) -> str:
    """Return the key of the first taint that the event names; empty if it names none."""
    match = TAINT_IN_EVENT.search(event.text)
    # The pattern has a key and a value for Cluster Autoscaler's wording, and for Karpenter's.
    return (match[1] or match[3]) if match else ""


def _without_unsuitable_groups(event: ReportedMessage) -> ReportedMessage:
    """Return Cluster Autoscaler's event without the unsuitable groups, if there are others."""
    parts = _NEXT_GROUP.split(event.text)
    kept_parts = [part for part in parts if _meanings(part).isdisjoint(MISMATCHES)]
    return _with_parts(event, kept_parts, ", ") if kept_parts and len(parts) > 1 else event


def _without_other_node_pools(event: ReportedMessage, forecast: ScaleUp) -> ReportedMessage:
    """Return Karpenter's event without the reasons of the NodePools that the pod is not for."""
    if not forecast.target_pools or not forecast.has_other_pools:
        return event
    parts = event.text.split("; ")
    kept_parts = [part for part in parts if _may_be_about_own_pool(part, forecast)]
    return _with_parts(event, kept_parts, "; ")


def _may_be_about_own_pool(part: str, forecast: ScaleUp) -> bool:
    """Return whether a reason in Karpenter's event may be about the pod's own NodePool."""
    own_pools = forecast.target_pools
    meanings = _meanings(part)
    if named_pool := _NODE_POOL.search(part):
        return any(pool.name == named_pool[1] for pool in own_pools)

    # The reason does not name its NodePool, so ask whether it could be true of the pod's own.
    if Meaning.TAINT_MISMATCH in meanings:
        # A saved snapshot does not keep the taint, which ends in ":NoSchedule" or ":NoExecute".
        is_taint_missing = ":No" not in part
        keys = [key for pool in own_pools for key in pool.untolerated_taint_keys]
        return any(key in part or is_taint_missing for key in keys)
    if Meaning.SELECTOR_MISMATCH in meanings:
        # A NodePool that the pod selects can still differ in zone, size or capacity type.
        label = _LABEL.search(part)
        return bool(label and label[1] in ADJUSTABLE_LABELS) or not own_pools[0].is_selected
    is_limit_of_other_pool = (
        Meaning.MAX_SIZE in meanings and Obstacle.LIMIT in forecast.unsuitable_group_obstacles
    )
    return not is_limit_of_other_pool


def _meanings(part: str) -> set[Meaning]:
    """Return what the known phrases in a part of an event's message mean."""
    return {phrase.meaning for phrase in phrases_in(part)}


def _with_parts(event: ReportedMessage, parts: list[str], separator: str) -> ReportedMessage:
    """Return the event with a message that consists of only these parts."""
    text = separator.join(parts)
    return replace(event, text=text, known_phrases=phrases_in(text))
