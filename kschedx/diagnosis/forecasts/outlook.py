"""Tells whether a pod's problem ends if nobody acts.

An answer has one sentence on this, its *outlook*: for example "It will not fix itself." or "It
waits until its image is pulled." A diagnosis may choose its own outlook, and otherwise gets
`default_outlook`. An outlook of None means that kschedx cannot tell, and says nothing.
"""

import enum
from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.if_pods_leave import PreemptionVerdict
from kschedx.diagnosis.rejections.blockers import is_cordon
from kschedx.diagnosis.situation import LACKS_A_NODE, Situation
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.clock import Timing, format_rounded
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.status.surroundings import has_unknown_event
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import pods_of, rollable_owner
from kschedx.model.cluster.workloads.workload_progress import outdated_pod_keys
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.outcomes import (
    both_or_all,
    describe_added_nodes,
    describe_scheduled_pods,
)
from kschedx.rows.row import Label, Row


class Trend(enum.Enum):
    """Where a problem is heading. The value is its sentence, with a place for a clause."""

    STAYS = "It will not fix itself."
    WAITS = "It waits until {}."
    STAYS_DOWN = "It stays down until {}."
    ENDS = "It will fix itself: {}."
    ENDS_IN_PART = "It will fix itself only in part: {}."
    MAY_END = "It may fix itself: {}."


class Outlook(Record):
    """What happens if nobody acts.

    A promise that the problem ends needs a simulation, so only `simulated_outlook` and
    `recovery_outlook` may make one.
    """

    trend: Trend
    clause: str = ""
    """The words for the placeholder in the sentence of `trend`."""

    @property
    def text(self) -> str:
        return self.trend.value.format(self.clause)

    def during_outage(self) -> Outlook:
        """Return the outlook for a workload that is down, for which waiting is not harmless."""
        return Outlook(Trend.STAYS_DOWN, self.clause) if self.trend is Trend.WAITS else self


STAYS: Final = Outlook(Trend.STAYS)


def waiting_outlook(event: str) -> Outlook:
    """Return the outlook of a pod that waits for an event, such as "its image is pulled"."""
    return Outlook(Trend.WAITS, event)


_RETRY_OUTLOOKS: Final[Mapping[Obstacle | None, Outlook]] = frozendict() | {
    Obstacle.NO_MACHINE: waiting_outlook("the cloud has capacity again"),
    Obstacle.NOT_READY: waiting_outlook("the pool is ready again"),
}
"""The outlook if an autoscaler has failed to add a node and tries again, by what stopped it.

After any other failure, the next try may never succeed, so the outlook is unknown.
"""


def simulated_outlook(outcome: Outcome, *, has_joined: bool = False) -> Outlook | None:
    """Return the outlook from a simulation in which nobody acts.

    Return None if no pod is known to get a node. `has_joined` is whether a new node has registered
    already, and is still starting.
    """
    # `outcome` is the result of the worst order of events, and `best_case` that of the best.
    # `waiting` counts the pods that need a node, and `placed` those that get one.
    if outcome.not_checked or not outcome.best_case.placed:
        return None
    if outcome.best_case.placed < outcome.waiting:
        return Outlook(Trend.ENDS_IN_PART, describe_scheduled_pods(outcome))
    if outcome.placed < outcome.waiting:
        return Outlook(Trend.MAY_END, f"depending on timing, {describe_scheduled_pods(outcome)}")
    trend = Trend.ENDS if outcome.best_case.reaches_goal else Trend.ENDS_IN_PART
    if outcome.victims:
        return Outlook(trend, f"after preemption, {describe_scheduled_pods(outcome)}")
    if has_joined and outcome.added_node_count == outcome.best_case.added_node_count == 1:
        return Outlook(trend, f"once the new node has started, {describe_scheduled_pods(outcome)}")
    if new_nodes_clause := describe_added_nodes(outcome):
        return Outlook(trend, f"{new_nodes_clause}, and {describe_scheduled_pods(outcome)}")
    return Outlook(trend, describe_scheduled_pods(outcome))


def recovery_outlook(evidence: Evidence, addition: str = "") -> Outlook:
    """Return the outlook of a workload that has a `recovery_forecast`.

    `addition` follows the duration.
    """
    forecast = evidence.recovery_forecast
    assert forecast is not None
    outcome = forecast.outcome
    if forecast.is_rollout and outcome.stop is None:
        clause = "the rollout completes"
    else:
        all_pods = f"{both_or_all(outcome.wanted)} pods"
        clause = inflect(outcome.wanted, "its pod is Ready", f"{all_pods} are Ready")
    if forecast.seconds_until_ready is not None:
        clause += f" in about {format_rounded(forecast.seconds_until_ready)}{addition}"
    if not forecast.has_working_pod:
        clause += ", if the new pods start"
    if new_nodes := describe_added_nodes(outcome):
        clause = f"{new_nodes}, and {clause}"
    # In these cases, the answer has said what the wait is for.
    said_in = (Situation.WAITING_FOR_TERMINATING, Situation.ALREADY_PLACED)
    if not (evidence.subject or evidence.situation in said_in):
        count = len(forecast.stopping_pod_keys or forecast.starting_pod_keys)
        event = inflect(count, "has", "have") + (
            " stopped" if forecast.stopping_pod_keys else " started"
        )
        clause = f"once {name_awaited_pods(evidence)} {event}, {clause}" if count else clause
    return Outlook(Trend.MAY_END if outcome.assumptions else Trend.ENDS, clause)


def recovery_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield what the `recovery_outlook` assumes; nothing if there is no such outlook."""
    if (forecast := evidence.recovery_forecast) is None:
        return
    yield from (Row(Label.ASSUMES, text) for text in forecast.outcome.assumptions)
    if forecast.seconds_until_ready is not None:
        start = format_rounded(Timing().start_seconds)
        text = f"a pod takes its whole grace period to stop, and {start} to start"
        yield Row(Label.ASSUMES, text, is_detail=True)


def name_awaited_pods(evidence: Evidence) -> str:
    """Return the pods that a workload with a `recovery_forecast` waits for, such as "pod web-2"."""
    forecast = evidence.recovery_forecast
    assert forecast is not None
    keys = forecast.stopping_pod_keys or forecast.starting_pod_keys
    return f"{inflect(len(keys), 'pod', 'pods')} {evidence.join_short_names(keys)}"


def default_outlook(evidence: Evidence) -> Outlook | None:
    """Return the outlook of a pod that no node takes; None if it is not known."""
    outcome = evidence.waiting_outcome
    scale_up = evidence.scale_up
    preemption = evidence.preemption
    verdict = preemption.verdict if preemption is not None else None
    has_joined = scale_up is not None and scale_up.has_node_registered
    if outcome is not None and (simulated := simulated_outlook(outcome, has_joined=has_joined)):
        return simulated

    # Without a simulated result, say what the pod waits for, and promise nothing.
    if verdict is PreemptionVerdict.WOULD_EVICT:
        return waiting_outlook("preemption has made room for it")
    if scale_up is not None and scale_up.adds:
        return waiting_outlook(f"{scale_up.autoscaler} has added a node")
    if scale_up is not None and scale_up.will_retry and scale_up.obstacle is not Obstacle.QUOTA:
        return _RETRY_OUTLOOKS.get(scale_up.obstacle)
    # The rest is about a pod that the nodes have rejected. For any other, the outlook is unknown.
    if evidence.situation not in LACKS_A_NODE - {Situation.REJECTED_BEFORE_NODES}:
        return None
    is_scale_up_unknown = scale_up is not None and scale_up.adds is None
    if verdict is PreemptionVerdict.NOT_CHECKED or is_scale_up_unknown:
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
    if evidence.subject is not None or not (evidence.pod_exists and pod.pending) or pod.terminating:
        return
    if (owner := rollable_owner(pod, snapshot)) is None:
        return
    pods = pods_of(snapshot, owner)
    old_keys = outdated_pod_keys(owner, pods, snapshot)
    count = sum(other.ready and other.key in old_keys for other in pods)
    if count and pod.key not in old_keys:
        yield f"{format_count(count, 'old pod')} {inflect(count, 'keeps', 'keep')} serving."


def _recovering_nodes(evidence: Evidence) -> list[str]:
    """Return the nodes that would take the pod once they are healthy again.

    Cordoned nodes are left out, because a cordon does not end by itself.
    """
    by_node = evidence.causes.by_node
    what_if = evidence.what_if
    nodes = {*what_if.recoverable_nodes, *what_if.preempts_on}
    return sorted(name for name in nodes if not any(map(is_cordon, by_node.get(name, ()))))


def job_in_the_way(evidence: Evidence) -> str:
    """Return a workload, such as "Job backup", whose pods will end and make room for the pod.

    It is the largest on the first node that has room once all such pods there have ended. Return ""
    if there is no such node.
    """
    shortage = evidence.shortage
    if shortage is None:
        return ""
    for node in shortage.nodes:
        job_pods = evidence.cluster.nodes[node].pods_that_end
        if job_pods and _frees_enough(job_pods, shortage.lacking_on(node)):
            largest = max(job_pods, key=lambda pod: pod.requests.get(shortage.resource, 0))
            return evidence.workload_of(largest.pod)
    return ""


def _frees_enough(pods: list[PodView], lacking: Mapping[str, InsufficientResource]) -> bool:
    """Return whether these pods together request at least what is lacking, for each resource."""
    for resource, cause in lacking.items():
        if resource == PODS:
            continue  # any pod that ends frees a slot
        if sum(pod.requests.get(resource, 0) for pod in pods) < cause.missing_amount():
            return False
    return True


def controller_need(evidence: Evidence, *objects: Object, certain: bool = False) -> Need:
    """Return a `Need` which says that the pod waits for kube-controller-manager to act.

    The wait counts from the moment at which the pod and all `objects` existed.
    """
    waited = evidence.seconds_together_with(objects)
    return Need(
        NeedKind.PODS,
        "kube-controller-manager",
        waited_seconds=waited,
        is_expected_on_nodes=certain,
    )


def is_worth_waiting(evidence: Evidence) -> bool:
    """Return whether a preemption or an autoscaler will get the pod a node."""
    preemption = evidence.preemption
    if preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT:
        # Victims that are already terminating may be stuck. The pod's diagnosis judges that.
        return not all(victim.terminating for victim in preemption.victims)
    return evidence.gets_new_node
