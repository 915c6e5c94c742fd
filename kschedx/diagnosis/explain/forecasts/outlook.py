"""Outlook: whether a problem ends if nobody acts."""

import enum
from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.if_pods_leave import PreemptionVerdict
from kschedx.diagnosis.explain.rejections.blockers import is_cordon
from kschedx.diagnosis.explain.situation import LACKS_A_NODE, Situation
from kschedx.diagnosis.rows.outcomes import growth, scheduled_pods
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import ends_by_itself, pods_of, rollable_owner
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.surroundings import has_unknown_event
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import outdated
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.simulate.outcome import Outcome


class Trend(enum.Enum):
    """Where a problem is heading. The value is its sentence, with a place for a clause."""

    STAYS = "It will not fix itself."
    WAITS = "It waits until {}."
    STAYS_DOWN = "It stays down until {}."
    ENDS = "It will fix itself: {}."
    ENDS_IN_PART = "It will fix itself only in part: {}."
    MAY_END = "It may fix itself: {}."


class Outlook(Record):
    """What happens if nobody acts. Only `outlook_of` says that a problem ends."""

    trend: Trend
    clause: str = ""

    @property
    def text(self) -> str:
        return self.trend.value.format(self.clause)

    def during_outage(self) -> "Outlook":
        """Return the outlook for a workload that is down, for which waiting is not harmless."""
        return Outlook(Trend.STAYS_DOWN, self.clause) if self.trend is Trend.WAITS else self


STAYS: Final = Outlook(Trend.STAYS)


def waiting_outlook(event: str) -> Outlook:
    """Return the outlook of a pod that waits for an event, such as "its image is pulled"."""
    return Outlook(Trend.WAITS, event)


_RETRIES: Final[Mapping[Obstacle | None, Outlook]] = {
    Obstacle.NO_MACHINE: waiting_outlook("the cloud has capacity again"),
    Obstacle.NOT_READY: waiting_outlook("the pool is ready again"),
}
"""The outlook of an autoscaler that tries again. After a fault, that may never succeed."""


def outlook_of(waiting: Outcome, *, has_joined: bool = False) -> Outlook | None:
    """Return the outlook from a simulation of waiting; None if no pod is known to get a node.

    `has_joined` is whether a new node has registered already, and is still starting.
    """
    if waiting.not_checked or not waiting.best.placed:
        return None
    if waiting.best.placed < waiting.waiting:
        return Outlook(Trend.ENDS_IN_PART, scheduled_pods(waiting))
    if waiting.placed < waiting.waiting:
        return Outlook(Trend.MAY_END, f"depending on timing, {scheduled_pods(waiting)}")
    trend = Trend.ENDS if waiting.best.reaches_goal else Trend.ENDS_IN_PART
    if waiting.victims:
        return Outlook(trend, f"after preemption, {scheduled_pods(waiting)}")
    if has_joined and waiting.added_count == waiting.best.added_count == 1:
        return Outlook(trend, f"once the new node has started, {scheduled_pods(waiting)}")
    if added := growth(waiting):
        return Outlook(trend, f"{added}, and {scheduled_pods(waiting)}")
    return Outlook(trend, scheduled_pods(waiting))


def default_outlook(evidence: Evidence) -> Outlook | None:
    """Return the outlook of a pod that no node takes; None if it is not known."""
    outcome = evidence.waiting_outcome
    scale_up = evidence.scale_up
    preemption = evidence.preemption
    verdict = preemption.verdict if preemption is not None else None
    has_joined = scale_up is not None and scale_up.has_joined
    if outcome is not None and (simulated := outlook_of(outcome, has_joined=has_joined)):
        return simulated
    if verdict is PreemptionVerdict.WOULD_EVICT:
        return waiting_outlook("preemption has made room for it")
    if scale_up is not None and scale_up.adds:
        return waiting_outlook(f"{scale_up.autoscaler} has added a node")
    if scale_up is not None and scale_up.retries and scale_up.obstacle is not Obstacle.QUOTA:
        return _RETRIES.get(scale_up.obstacle)
    if evidence.situation not in LACKS_A_NODE - {Situation.REJECTED_BEFORE_NODES}:
        return None
    if verdict is PreemptionVerdict.NOT_CHECKED or (scale_up is not None and scale_up.adds is None):
        return None
    if nodes := _recovering_nodes(evidence):
        return waiting_outlook(f"{join_few_names(nodes, 'or')} can be used again")
    if job := job_in_the_way(evidence):
        return waiting_outlook(f"other pods finish, such as {job}")
    if has_unknown_event(evidence.pod, evidence.cluster):
        return None  # an unknown autoscaler may be adding a node
    return None if outcome is not None and outcome.not_checked else STAYS


def old_pods_outlook(evidence: Evidence) -> Iterator[str]:
    """Yield a sentence on the Ready pods of older revisions, if a new pod is Pending."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    if evidence.subject is not None or not (evidence.exists and pod.pending) or pod.terminating:
        return
    if (owner := rollable_owner(pod, snapshot)) is None:
        return
    pods = pods_of(snapshot, owner)
    old = outdated(owner, pods, snapshot)
    count = sum(each.ready and each.key in old for each in pods)
    if count and pod.key not in old:
        yield f"{format_count(count, 'old pod')} {inflect(count, 'keeps', 'keep')} serving."


def _recovering_nodes(evidence: Evidence) -> list[str]:
    """Return the nodes that would take the pod once they are healthy. A cordon stays."""
    by_node = evidence.causes.by_node
    what_if = evidence.what_if
    nodes = {*what_if.recoverable, *what_if.preempts_on}
    return sorted(name for name in nodes if not any(map(is_cordon, by_node.get(name, ()))))


def job_in_the_way(evidence: Evidence) -> str:
    """Return a workload that ends by itself, on a node that then has room; else empty."""
    if (shortage := evidence.shortage) is None:
        return ""
    for name in shortage.nodes:
        jobs = evidence.cluster.cached_for_pods(_pods_that_end, name)
        if jobs and all(
            cause.short_by() <= sum(pod.requests.get(resource, 0) for pod in jobs)
            for resource, cause in shortage.lacks(name).items()
            if resource != PODS
        ):
            largest = max(jobs, key=lambda pod: pod.requests.get(shortage.resource, 0))
            return evidence.workload_of(largest.pod)
    return ""


def _pods_that_end(cluster: ClusterView, node: str) -> list[PodView]:
    return [view for view in cluster.nodes[node].pods if ends_by_itself(view.pod)]


def controller_need(evidence: Evidence, *objects: Object, certain: bool = False) -> Need:
    """Return the need for the controller manager, which could act since all `objects` exist."""
    waited = evidence.lasted(objects)
    return Need(NeedKind.PODS, "kube-controller-manager", waited=waited, certain=certain)


def is_worth_waiting(evidence: Evidence) -> bool:
    """Return whether a preemption or an autoscaler will get the pod a node."""
    preemption = evidence.preemption
    if preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT:
        # Whether terminating pods will end is the diagnosis's to say.
        return not all(victim.terminating for victim in preemption.victims)
    return evidence.gets_new_node
