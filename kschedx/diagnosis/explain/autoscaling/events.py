"""The forecast of an autoscaler, corrected by its events and by the time that has passed.

Cluster Autoscaler's events do not name the group that is at its maximum. Such an event counts only
if it cannot be about another pool. Both autoscalers list one reason for each pool, and most reasons
do not name theirs.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import join_names, noun_and_names
from kschedx.diagnosis.explain.autoscaling.report import ScaleUpEvent, ScaleUpReport
from kschedx.model.api.cluster_autoscaler import STATUS_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import NodeClaim, NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import age_of, format_age, format_duration
from kschedx.model.cluster.events import (
    Reported,
    events_of,
    group_failures,
    later_group_failures,
    names_any,
)
from kschedx.model.cluster.health import missing_machines
from kschedx.model.cluster.needs import GIVE_UP_SECONDS, RETRY_SECONDS
from kschedx.model.cluster.ownership import pods_in_namespace
from kschedx.model.cluster.statements import Origin
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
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
_ADDING: Final = (TRIGGERED_SCALE_UP, NOMINATED)
_FAILED: Final = (
    "FailedScaleUp",
    "FailedToScaleUpGroup",
    "ScaleUpFailed",
    "ScaleUpTimedOut",
    NO_CAPACITY,
)
_DECLINED: Final = ("NotTriggerScaleUp", "FailedScheduling")
_OF_KARPENTER: Final = (NOMINATED, "FailedScheduling", NO_CAPACITY)
_OBSTACLES: Final = {
    Meaning.QUOTA: Obstacle.QUOTA,
    Meaning.OUT_OF_STOCK: Obstacle.NO_MACHINE,
    Meaning.NO_IP_ADDRESS: Obstacle.FAULT,
    Meaning.BACKOFF: Obstacle.FAULT,
    Meaning.GROUP_NOT_READY: Obstacle.NOT_READY,
    Meaning.MAX_SIZE: Obstacle.LIMIT,
    Meaning.CLUSTER_LIMIT: Obstacle.LIMIT,
}

MISMATCHES: Final = {
    Meaning.VOLUME_MISMATCH: "volume",
    Meaning.SELECTOR_MISMATCH: "node selector",
    Meaning.TAINT_MISMATCH: "tolerations",
    Meaning.SIZE_MISMATCH: "requests",
}
"""The reasons for which a pool does not suit a pod, each with the part of the pod that it is."""
_NEXT_GROUP: Final = lazy_compile(r", (?=\d+ )")
_NODE_POOL: Final = lazy_compile(
    r'(?:\(NodePool=|nodepool:? "|karpenter\.sh/nodepool In \[)([\w.-]+)[)"\]](?! not in)'
)
_LABEL: Final = lazy_compile(r"incompatible requirements, key ([\w./-]+)")


def with_events(
    forecast: ScaleUp | None, target_pools: TargetPools, waited: int | None
) -> ScaleUpReport | None:
    """Return the predicted scale-up, corrected by the autoscaler's newest event and the clock."""
    pod = target_pools.pod
    cluster = target_pools.cluster
    events = [
        event
        for event in events_of(cluster.snapshot, pod, *_ADDING, *_FAILED, *_DECLINED)
        if event.reason not in _OF_KARPENTER or event.component in KARPENTER_COMPONENTS
    ]
    if forecast and forecast.other and forecast.other.autoscaler == CLUSTER_AUTOSCALER:
        events = [
            each for each in events if not _is_about_other_pools(each, forecast.other, target_pools)
        ]
    stored = (cluster.snapshot.as_read or cluster.snapshot).get(Pod, pod.key)
    is_changed = stored is not None and stored.spec != pod.spec  # the events are about the old one
    if not events or cluster.snapshot.has_what_if_changes or is_changed:
        if forecast is None:
            return None
        report = _with_clock(forecast, cluster, waited or 0)
        return replace(report, failure=_failure(report, (), cluster))
    report = _corrected(forecast, events, target_pools, waited or 0)
    read = (event.source for event in events if _author(event) == report.autoscaler == KARPENTER)
    failure = _failure(report, events, cluster)
    return replace(report, failure=failure, events_read=tuple(read) if forecast else ())


def _failure(
    report: ScaleUpReport, events: Sequence[Reported], cluster: ClusterView
) -> Reported | None:
    """Return the event to quote: the one that decides, or the error behind a pool's backoff."""
    if report.event is not None:
        return report.event.report
    if not report.retries or report.autoscaler != CLUSTER_AUTOSCALER:
        return None
    groups = {group.name for group in report.forecast.suitable_groups}
    quotas = {each.text: each for each in _exceeded_quotas(report.forecast, cluster)}
    of_groups = (  # a saved event lacks the name of its group
        each
        for each in group_failures(cluster.snapshot)
        if names_any(each, groups) or quota_figures(each.text) in quotas
    )
    of_pod = (each for each in events if each.reason in _FAILED)
    recent = (each for each in (*of_groups, *of_pod) if not each.is_stale(cluster.calendar))
    event = next((each for each in recent if each.quote), None)
    if event is not None and quota_figures(event.text):
        return event
    return next(iter(quotas.values()), event)


def _exceeded_quotas(forecast: ScaleUp, cluster: ClusterView) -> Iterator[Reported]:
    """Yield the errors in the autoscaler's status that name a quota. They outlast the events."""
    maps = (item for item in cluster.snapshot.all(ConfigMap).values() if item.name == STATUS_MAP)
    source = next((Origin.of(item, "data.status") for item in maps), None)
    for group in forecast.suitable_groups:
        error = group.scale_up.backoff_info
        if quota_figures(error.error_message):
            yield Reported.of(error.error_code, error.error_message, source)


def _corrected(
    forecast: ScaleUp | None, events: Sequence[Reported], target_pools: TargetPools, waited: int
) -> ScaleUpReport:
    cluster = target_pools.cluster
    # With two autoscalers, one keeps declining the pods that the other one serves.
    newest = {_author(event): event for event in reversed(events)}
    latest = next(
        (reported for reported in newest.values() if reported.reason in _ADDING), events[0]
    )
    if latest.phrase(Meaning.BACKOFF, Meaning.GROUP_NOT_READY):
        latest = next((reported for reported in events if reported.reason in _FAILED), latest)
    latest = next(later_group_failures(latest, cluster.snapshot), latest)
    latest = _refused_launch(latest, forecast, cluster) or latest
    author = _author(latest)
    event = _read(latest, forecast, cluster)
    if event.adds and not (forecast and forecast.node and forecast.node.starting):
        event = _if_repeated(
            event, [each for each in events if each.reason == event.reason], cluster
        )
    if author == CLUSTER_AUTOSCALER and _may_mean_other_pools(event, forecast, target_pools):
        if forecast is not None and forecast.reported and forecast.autoscaler == author:
            note = (
                f"{author} {event.message}, which is true of a node group that the pod cannot use"
            )
            return ScaleUpReport(forecast, remarks=(note,))
        event = replace(
            event,
            message=f"{event.message}, but not of which node group",
            summary=f"{event.summary}, and its event does not say which pool it means",
            obstacle=None,
            may_be_limit=event.obstacle is Obstacle.LIMIT,
        )
    retries = event.obstacle not in (None, Obstacle.LIMIT)
    if forecast is None or forecast.autoscaler != author:
        if forecast is not None and forecast.adds is not False and not event.adds:
            return _with_clock(forecast, cluster, waited)
        return ScaleUpReport(ScaleUp(author, retries=retries), event)
    if event.adds:
        says_more = bool(forecast.adds or forecast.trouble or forecast.retries)
    else:
        refuses = forecast.adds is False or bool(forecast.trouble)
        # An event only says that a group is in backoff, and the autoscaler's status says why.
        is_vague = event.is_repeated or bool(forecast.retries and latest.phrase(Meaning.BACKOFF))
        says_more = refuses and (event.obstacle in (None, forecast.obstacle) or is_vague)
        # Karpenter checks a NodePool's limits before it checks whether the pool suits the pod.
        if author == KARPENTER and event.obstacle is Obstacle.LIMIT and forecast.answers:
            says_more |= forecast.adds is False and forecast.obstacle is None
    if says_more:  # Karpenter keeps nominating a NodeClaim that never joins
        return replace(_with_clock(forecast, cluster, 0), remarks=(f"{author} {event.message}",))
    return ScaleUpReport(replace(forecast, node=None, trouble=None, retries=retries), event)


def _refused_launch(
    latest: Reported, forecast: ScaleUp | None, cluster: ClusterView
) -> Reported | None:
    """Return the cloud's recent refusal, if Karpenter declines a pod that its NodePool suits.

    Karpenter then knows that the pod's offerings are sold out, which no object shows.
    """
    node = forecast.node if forecast and latest.reason == "FailedScheduling" else None
    pool = cluster.snapshot.get(NodePool, node.source) if node else None
    refusals = events_of(cluster.snapshot, pool, NO_CAPACITY) if pool else ()
    recent = (each for each in refusals if (each.age(cluster.calendar) or 0) <= GIVE_UP_SECONDS)
    return next(recent, None)


def _if_repeated(
    event: ScaleUpEvent, announcements: Sequence[Reported], cluster: ClusterView
) -> ScaleUpEvent:
    """Return the event as a failure if the autoscaler keeps announcing a node in vain."""
    times = sum(each.times for each in announcements)
    age = max(age_of(each.first_seen_at, cluster.calendar) or 0 for each in announcements)
    if times > 1 and (node := _joined_node(announcements[0], cluster)):
        message = f"expects the pod on {node}, which has joined and cannot take it"
        return ScaleUpEvent(event.reason, message, adds=False)
    if times == 1 or age <= GIVE_UP_SECONDS:
        return event
    message = f"has announced a node {times} times in {format_age(age)}, but the pod has got none"
    return ScaleUpEvent(
        event.reason, message, adds=False, obstacle=Obstacle.FAULT, is_repeated=True
    )


def _is_about_other_pools(event: Reported, forecast: ScaleUp, target_pools: TargetPools) -> bool:
    """Return whether the autoscaler's status shows that the event's groups do not suit the pod."""
    if _author(event) != forecast.autoscaler or not forecast.reported:
        return False
    return _may_mean_other_pools(
        _read(event, forecast, target_pools.cluster), forecast, target_pools
    )


def _may_mean_other_pools(
    event: ScaleUpEvent, forecast: ScaleUp | None, target_pools: TargetPools
) -> bool:
    """Return whether the event's obstacle may be that of a node group which the pod cannot use.

    Cluster Autoscaler counts the groups that it skips before it checks which of them suit the pod.
    """
    if event.reason not in _DECLINED or event.obstacle is None or event.is_cluster_limit:
        return False
    if forecast is not None and forecast.autoscaler == CLUSTER_AUTOSCALER and forecast.reported:
        is_explained = not forecast.adds and forecast.obstacle is None
        at_limit = Obstacle.LIMIT in forecast.other_obstacles
        others = (
            at_limit
            if event.obstacle is Obstacle.LIMIT
            else forecast.other_obstacles - {Obstacle.LIMIT}
        )
        return is_explained and bool(others)
    lists_only_maxima = event.obstacle is Obstacle.LIMIT and not event.unsuitable_groups
    if lists_only_maxima and _has_grown_for_workload(target_pools):
        return False  # the event lists every group, so also the one that has grown
    labelled = [pool for pool in target_pools.all_pools.items if pool.is_labelled]
    is_open = [not target_pools.open_nodes.isdisjoint(pool.nodes) for pool in labelled]
    return any(is_open) and is_open.count(False) > event.unsuitable_groups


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


def _with_clock(forecast: ScaleUp, cluster: ClusterView, waited: int) -> ScaleUpReport:
    """Add a doubt to the forecast if the new node should have been created or joined long ago."""
    node = forecast.node
    snapshot = cluster.snapshot
    if node is None or not forecast.adds:
        return ScaleUpReport(forecast)
    if node.starting and not node.source:  # Cluster Autoscaler itself gives up on a late node
        lacking = (not name for name, _ in missing_machines(cluster, starting=True))
        if waited <= _JOIN_SECONDS or not any(lacking):
            return ScaleUpReport(forecast)
        trouble = Why.NONE_HAS_JOINED.of(age=waited)
        return ScaleUpReport(replace(forecast, trouble=trouble), overdue=True)
    waited -= node.delay_seconds
    kinds = (NodeClaim, Node) if node.starting else (NodePool,)
    start = next(filter(None, (snapshot.get(kind, node.source) for kind in kinds)), None)
    begun = cluster.calendar.seconds(start.metadata.creation_timestamp) if start else None
    if begun is not None:
        waited = -begun if node.starting else min(waited, -begun)
    if waited <= (GIVE_UP_SECONDS if node.starting else RETRY_SECONDS):
        return ScaleUpReport(forecast)
    trouble = (Why.NODE_IS_LATE if node.starting else Why.NONE_HAS_JOINED).of(age=waited)
    return ScaleUpReport(replace(forecast, trouble=trouble), overdue=not node.starting)


def _author(event: Reported) -> str:
    return KARPENTER if event.reason in _OF_KARPENTER else CLUSTER_AUTOSCALER


def _read(event: Reported, forecast: ScaleUp | None, cluster: ClusterView) -> ScaleUpEvent:
    """Summarize an autoscaler's event in a phrase such as "has failed to add a node".

    The event is classified only by its `reason` field and by well-known phrases in its message,
    because a saved snapshot drops the rest of the message.
    """
    if event.reason in _ADDING:
        age = -(cluster.calendar.seconds(event.seen_at) or 0)
        if age <= GIVE_UP_SECONDS:
            return ScaleUpEvent(event.reason, "reports that it is adding a node", adds=True)
        message = f"began to add a node {format_duration(age)} ago, but none has taken the pod"
        return ScaleUpEvent(event.reason, message, adds=False, obstacle=Obstacle.FAULT)
    unsuitable = sum(event.phrase(meaning) is not None for meaning in MISMATCHES)
    unsuitable = max(unsuitable, unsuitable_groups(event.text))
    event = _own_part(event, forecast) if event.reason in _DECLINED else event
    phrases = [phrase for meaning in _OBSTACLES if (phrase := event.phrase(meaning))]
    obstacle = _OBSTACLES[phrases[0].meaning] if phrases else None
    if event.reason in _FAILED:
        summary = "has failed to add a node"
        obstacle = obstacle or (
            Obstacle.NO_MACHINE if event.reason == NO_CAPACITY else Obstacle.FAULT
        )
    else:
        summary = "has declined to add a node"
    # Each node group has its own reason. One that is held back matters more than unsuitable ones.
    parts = [part for meaning, part in MISMATCHES.items() if event.phrase(meaning)]
    mismatch = "" if obstacle else join_names(parts)
    message = summary
    report = event if event.quote else None
    if obstacle is Obstacle.QUOTA:
        message += ": a quota of the cloud is exceeded"
    elif phrases:
        quote = phrases[0].text.replace('"', "'")
        message += f': its event says "{quote}"'
    elif mismatch and _author(event) != KARPENTER:
        message += f": no node group suits the pod's {mismatch}"
        summary = f"has no pool that suits the pod's {mismatch}"
        report = None
    elif event.is_verbatim and (quote := event.quote.replace('"', "'").partition(";")[0]):
        message += f': "{quote}"'
    elif event.phrases:
        message += f': its event says "{event.phrases[0].text}"'
    else:
        message += f" (event {event.reason})"
    only_taints = mismatch == MISMATCHES[Meaning.TAINT_MISMATCH]
    return ScaleUpEvent(
        event.reason,
        message,
        adds=False,
        summary=summary,
        report=report,
        obstacle=obstacle,
        mismatch=mismatch,
        names_selector=event.phrase(Meaning.SELECTOR_MISMATCH) is not None,
        taint=_name_taints(event) if only_taints else "",
        taint_key=next((a or b for a, _, b, _ in TAINT_IN_EVENT.findall(event.text)), ""),
        unsuitable_groups=unsuitable,
        is_cluster_limit=bool(phrases) and phrases[0].meaning is Meaning.CLUSTER_LIMIT,
    )


def _joined_node(event: Reported, cluster: ClusterView) -> str:
    """Return the node that Karpenter's event names for the pod, if it is no longer starting."""
    claim = cluster.snapshot.get(NodeClaim, event.nominee)
    node = cluster.nodes.get(claim.status.node_name if claim else event.nominated_node)
    if node is None:
        return ""
    # A node that keeps a startup taint is never marked as initialized.
    age = age_of(node.node.metadata.creation_timestamp, cluster.calendar) or 0
    has_started = node.labels.get(INITIALIZED) == "true" or age > GIVE_UP_SECONDS
    return node.name if has_started else ""


def _own_part(event: Reported, forecast: ScaleUp | None) -> Reported:
    if _author(event) != KARPENTER:
        return _of_node_groups(event)
    return event if forecast is None else _of_node_pools(event, forecast)


def _name_taints(event: Reported) -> str:
    """Return words such as "the taint gpu=true", or "a taint" if the event names none."""
    names = sorted({"=".join(filter(None, found)) for found in TAINT_IN_EVENT.findall(event.text)})
    return f"the {noun_and_names('taint', names)}" if names else "a taint"


def _of_node_groups(event: Reported) -> Reported:
    """Return Cluster Autoscaler's event without the unsuitable groups, if there are others."""
    parts = _NEXT_GROUP.split(event.text)
    own = [part for part in parts if _meanings(part).isdisjoint(MISMATCHES)]
    return _with_parts(event, own, ", ") if own and parts[1:] else event


def _of_node_pools(event: Reported, forecast: ScaleUp) -> Reported:
    """Return Karpenter's event without the reasons of the NodePools that the pod is not for."""
    if not forecast.own_pools or not forecast.has_other_pools:
        return event
    parts = event.text.split("; ")
    return _with_parts(event, [part for part in parts if _is_own(part, forecast)], "; ")


def _is_own(part: str, forecast: ScaleUp) -> bool:
    pools = forecast.own_pools
    meanings = _meanings(part)
    if named := _NODE_POOL.search(part):
        return any(pool.name == named[1] for pool in pools)
    if Meaning.TAINT_MISMATCH in meanings:  # a saved snapshot does not keep the taint
        keys = [key for pool in pools for key in pool.untolerated]
        return any(key in part or ":No" not in part for key in keys)
    if Meaning.SELECTOR_MISMATCH in meanings:
        label = _LABEL.search(part)
        return bool(label and label[1] in ADJUSTABLE_LABELS) or not pools[0].is_selected
    return Meaning.MAX_SIZE not in meanings or Obstacle.LIMIT not in forecast.other_obstacles


def _meanings(part: str) -> set[Meaning]:
    return {phrase.meaning for phrase in phrases_in(part)}


def _with_parts(event: Reported, parts: list[str], separator: str) -> Reported:
    text = separator.join(parts)
    return replace(event, text=text, phrases=phrases_in(text))
