"""Diagnoses for a pod that should fit a node, but is Pending all the same.

kschedx *replays* the scheduler: it computes what the real one would decide. Here that replay
(`evidence.attempt`) finds a node. The diagnosis then depends on what the real scheduler has
*recorded* in the pod's PodScheduled condition: a refusal that has long been untrue
(`SchedulerOutdated`), another refusal (`SchedulerDisagrees`), or nothing for too long
(`SchedulerSilent`). Otherwise the pod simply fits (`FitsNow`). Each `recognize` returns None unless
its diagnosis applies.

The attempt's `feasible_nodes` are those that the pod fits, and its `best_nodes` the best of them.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.scheduler.decision import (
    fits_row,
    recorded_origin,
    recorded_rows,
    scheduler_event_rows,
    scheduler_need,
    scheduler_pod,
)
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import ROOM_REASON
from kschedx.diagnosis.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.remark import Remark, make_remark
from kschedx.diagnosis.reported.agreement import parse_fit_error
from kschedx.diagnosis.reported.recorded import quoted_reason, recorded_message
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.node import Node, NodeCondition
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import SELECTED_NODE
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.status.events import events_of, latest_event
from kschedx.model.cluster.status.needs import (
    GIVE_UP_SECONDS,
    RETRY_SECONDS,
    SCHEDULER_SECONDS,
    Need,
)
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.rows.evictions import eviction_rows
from kschedx.rows.naming import Naming
from kschedx.rows.outcomes import what_stops_the_rest
from kschedx.rows.row import Label, Row

_SCHEDULER_ERROR: Final = lazy_compile(
    r'Binding rejected|running \w+ plugin "|(Get|Post|Put|Patch) "http'
)
"""Matches the start of a scheduler's message that reports an error, not a lack of nodes.

The text has to tell, because the scheduler's event has the same reason in both cases.
"""
_NO_API_SERVER: Final = lazy_compile(
    r'(Get|Post|Put|Patch) "https://[^/"]+/api/v1/[^"]*": '
    r".*(dial tcp|connection re|connection lost|timeout|deadline exceeded|EOF)"
)
"""Matches an error that says that a request to the API server has got no answer."""


def may_lack_blocking_pods(evidence: Evidence) -> bool:
    """Return whether the scheduler blames other pods, and the input lacks some of the pods.

    The replay may then see room where the cluster has none.
    """
    message = quoted_reason(evidence.pod)
    return evidence.snapshot.coverage.lacks_pods and bool(re.search(ROOM_REASON, message))


class SchedulerDisagrees(Diagnosis):
    """kschedx finds a node for the pod, but the real scheduler's last message says that none fits.

    Usually the cluster has changed since that message, and the next attempt succeeds. Otherwise the
    scheduler has a different configuration or an outdated cache, or something refuses the binding.
    """

    code = "scheduler-disagrees"
    helps = (
        "Wait five minutes. If the pod stays Pending, pass the scheduler's configuration with "
        "`--scheduler-config`, or read the scheduler's log."
    )
    fixed_state = "is Pending but fits now"

    nodes: tuple[str, ...]
    """The nodes among which the scheduler would choose."""
    recorded_node_count: int
    """The N in the message "0/N nodes are available"; 0 if it recorded an error instead."""
    nodes_accounted_for: int
    """The sum of the counts in that message: 3 for "2 Insufficient cpu, 1 Too many pods"."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        # With what-if changes, the replay is about another cluster than the recorded message.
        if evidence.situation is not Situation.FITS_NOW or evidence.snapshot.has_what_if_changes:
            return None
        recorded = evidence.recorded_message if quoted_reason(evidence.pod) else None
        # A nominated pod still has the message from before its preemption. `batch` is set for a
        # batch scheduler, such as Volcano.
        if (
            recorded is None
            or evidence.attempt.uses_nominated_node
            or evidence.attempt.batch is not None
        ):
            return None
        accounted = sum(reason.nodes for reason in recorded.reasons)
        return cls(evidence.attempt.best_nodes, recorded.node_count, accounted)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        condition = evidence.pod.condition("PodScheduled")
        if condition is None or not evidence.attempt.best_nodes or evidence.pod.terminating:
            return
        recorded = parse_fit_error(condition.message)
        if (
            recorded is None
            or recorded.node_count_by_reason is None
            or evidence.snapshot.has_what_if_changes
        ):
            return
        accounted_for = sum(recorded.node_count_by_reason.values())
        if accounted_for >= recorded.node_count:
            message = (
                "the pod may still be in the scheduler's queue, waiting for an event or its next "
                "attempt; the API does not show the queue"
            )
        else:
            message = (
                f"the recorded message mentions only {accounted_for} of "
                f"{format_count(recorded.node_count, 'node')}: "
                "the scheduler's cache or its profile may differ from what was read"
            )
        yield make_remark(
            "view-may-differ",
            message,
            recorded_node_count=recorded.node_count,
            nodes_accounted_for=accounted_for,
        )

    def reason(self, evidence: Evidence) -> str:
        if lost_api_server(evidence.pod):
            return "the scheduler could not reach the API server"
        if last_attempt_failed(evidence.pod):
            return "the scheduler's last attempt ended with an error"
        if may_lack_blocking_pods(evidence):
            return "the scheduler finds other pods in its way, and the input lacks some pods"
        return (
            f"the replay chooses {join_few_names(self.nodes, 'or')}, "
            "but the scheduler last found no node"
        )

    def state(self, evidence: Evidence) -> str:
        return "is Pending" if may_lack_blocking_pods(evidence) else super().state(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        if may_lack_blocking_pods(evidence):
            return "pods that the input lacks may be in its way"
        result = "failed with an error" if last_attempt_failed(evidence.pod) else "refused it"
        return f"it fits now, but the scheduler last {result}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from recorded_rows(evidence)
        yield from scheduler_event_rows(evidence)
        recorded_count = self.recorded_node_count
        actual_count = evidence.attempt.node_count
        if last_attempt_failed(evidence.pod):
            yield fits_row(evidence)
        elif self.nodes_accounted_for < recorded_count:
            covered = f"{self.nodes_accounted_for} of {format_count(recorded_count, 'node')}"
            yield Row(Label.NODES, f"the scheduler's message accounts for only {covered}")
        elif recorded_count not in (0, actual_count):
            yield Row(
                Label.NODES,
                f"the scheduler counted {recorded_count}, and the input has {actual_count}",
            )
        if may_lack_blocking_pods(evidence):
            yield Row(Label.UNSURE, "it would fit, if only the pods in the input counted")
        elif waited := overdue_wait_seconds(evidence):
            yield _long_wait_row(waited)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield scheduler_need(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if (
            may_lack_blocking_pods(evidence)
            or overdue_wait_seconds(evidence)
            or last_attempt_failed(evidence.pod)
        ):
            return None
        return waiting_outlook("the scheduler tries again, within five minutes")


def overdue_wait_seconds(evidence: Evidence) -> int:
    """Return the seconds that the pod has waited, if the scheduler must have retried it; else 0.

    The time counts from when the pod and the nodes that the replay chooses for it all existed.
    """
    chosen_nodes = (evidence.cluster.nodes[name].node for name in evidence.attempt.best_nodes)
    seconds = evidence.seconds_together_with(chosen_nodes)
    # A changed copy of the pod, such as one without its scheduling gate, has never waited.
    is_real_pod = evidence.snapshot.get(Pod, evidence.pod.key) is evidence.pod
    if seconds is not None and seconds > RETRY_SECONDS and is_real_pod:
        return seconds
    return 0


def _long_wait_row(seconds: int) -> Row:
    text = f"it has waited for {format_age(seconds)}, although the scheduler retries within 5m"
    return Row(Label.FOUND, text)


def last_attempt_failed(pod: Pod) -> bool:
    """Return whether the scheduler's last attempt ended in an error, such as a refused binding."""
    condition = pod.condition("PodScheduled")
    if condition is None:
        return False
    return (
        condition.reason == "SchedulerError"
        or _SCHEDULER_ERROR.match(condition.message) is not None
    )


def lost_api_server(pod: Pod) -> bool:
    """Return whether the scheduler's last error is a failed connection to the API server."""
    recorded = recorded_message(pod)
    # If the error mentions a webhook, it is the webhook that does not answer.
    if recorded is None or not last_attempt_failed(pod) or "webhook" in recorded.text:
        return False
    return _NO_API_SERVER.search(recorded.text) is not None


_CONDITION_BY_TAINT: Final = frozendict() | {
    "node.kubernetes.io/unreachable": "Ready",
    "node.kubernetes.io/not-ready": "Ready",
    "node.kubernetes.io/disk-pressure": "DiskPressure",
    "node.kubernetes.io/memory-pressure": "MemoryPressure",
    "node.kubernetes.io/pid-pressure": "PIDPressure",
    "node.kubernetes.io/network-unavailable": "NetworkUnavailable",
}
"""The node condition behind each taint. Its last transition shows when the taint was removed."""


class SchedulerOutdated(Diagnosis):
    """The pod fits, but the scheduler has refused it for a state of the nodes that had long ended.

    Its cache has probably missed a change, for example of a node that rejoined under the same name.
    """

    code = "scheduler-outdated"
    helps = "Restart the scheduler. On a managed cluster, ask the provider."
    fixed_state = "is Pending but fits now"
    fixed_reason = "the scheduler reports a state of the nodes that is out of date"

    nodes: tuple[str, ...]
    """The nodes among which the scheduler would choose."""
    taint: str
    """The taint that the scheduler still sees; empty if it sees too few nodes instead."""
    seconds: int
    """How long the nodes had been as they are now when the scheduler last refused the pod."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        disagreement = SchedulerDisagrees.recognize(evidence)
        if disagreement is None:
            return None
        recorded = evidence.recorded_message
        if recorded is None or not recorded.node_count:
            return None  # without a count of nodes, the message says nothing about their state
        nodes = [view.node for view in evidence.cluster.nodes.values()]
        if recorded.node_count > len(nodes):
            return None  # nothing tells when a node was deleted

        # Either the scheduler has counted too few nodes, or it must have seen a taint that is gone.
        change_times = [node.metadata.creation_timestamp for node in nodes]
        taint = ""
        if recorded.node_count == len(nodes):
            taint = _vanished_taint(recorded.text, nodes)
            conditions = _conditions_behind(taint, nodes)
            if not conditions or not all(map(_is_healthy, conditions)):
                return None
            change_times += [condition.last_transition_time for condition in conditions]

        event = latest_event(evidence.snapshot, evidence.pod, "FailedScheduling")
        refused_at = max(event.seen_at if event is not None else "", recorded.recorded_at)
        refusal_age = evidence.seconds_since(refused_at)
        change_ages = [evidence.seconds_since(timestamp) for timestamp in change_times]
        if refusal_age is None or None in change_ages:
            return None
        # The time from the last change of any node to the scheduler's last refusal.
        seconds = min(age or 0 for age in change_ages) - refusal_age
        return cls(disagreement.nodes, taint, seconds) if seconds > RETRY_SECONDS else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        span = format_age(self.seconds)
        if self.taint:
            yield Row(
                Label.REPORTED,
                f"the taint {self.taint}, which no node has",
                source=recorded_origin(evidence),
            )
            state = (
                "Ready" if _CONDITION_BY_TAINT[self.taint] == "Ready" else "free of that condition"
            )
            text = f"all nodes had been {state} for at least {span} when it last refused the pod"
        else:
            recorded = evidence.recorded_message
            assert recorded is not None
            counted_nodes = format_count(recorded.node_count, "node")
            count = len(evidence.cluster.nodes)
            yield Row(Label.REPORTED, f"only {counted_nodes}", source=recorded_origin(evidence))
            text = (
                f"{count} nodes, which had existed for at least {span} when it last refused the pod"
            )
        yield Row(Label.FOUND, text)
        yield fits_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


def _vanished_taint(message: str, nodes: Sequence[Node]) -> str:
    """Return a condition's taint that the scheduler's message names, but no node has; or ""."""
    present_keys = {taint.key for node in nodes for taint in node.spec.taints}
    return next(
        (key for key in _CONDITION_BY_TAINT if key in message and key not in present_keys), ""
    )


def _conditions_behind(taint_key: str, nodes: Sequence[Node]) -> list[NodeCondition]:
    """Return the nodes' conditions of the type that causes a taint; empty for an unknown taint."""
    condition_type = _CONDITION_BY_TAINT.get(taint_key)
    conditions = [condition for node in nodes for condition in node.status.conditions]
    return [condition for condition in conditions if condition.type == condition_type]


def _is_healthy(condition: NodeCondition) -> bool:
    """Return whether Ready is True, or a condition such as DiskPressure is not."""
    if condition.type == "Ready":
        return condition.status == "True"
    return condition.status != "True"


class SchedulerSilent(Diagnosis):
    """The pod fits, but the scheduler has neither placed it nor recorded a reason.

    The scheduler is probably down, cannot reach the API server, or has lost its leader lease. If it
    has handled newer pods, it has overlooked this one, or a plugin holds it for some minutes.
    """

    code = "scheduler-silent"
    helps = (
        "Check that the scheduler runs, and read its log. Recreate a pod that it has overlooked."
    )
    fixed_shared_reason = "it fits, but the scheduler leaves it unplaced"

    age_seconds: int
    scheduler_pod: str
    """The "namespace/name" of the scheduler's pod; empty if the snapshot has none."""
    handles_newer_pods: bool

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        pod = evidence.pod
        if evidence.situation is not Situation.FITS_NOW or pod.status.nominated_node_name:
            return None
        # `is_overdue` means that a working scheduler would have tried the pod by now.
        if not scheduler_need(evidence).is_overdue or _is_binding_volumes(evidence):
            return None
        scheduler = scheduler_pod(evidence)
        key = scheduler.key if scheduler else ""
        return cls(evidence.waited_seconds or 0, key, _handles_newer_pods(evidence))

    def is_overlooked(self, evidence: Evidence) -> bool:
        """Return whether the scheduler works, but has missed this pod and will not try it.

        The pod must have waited longer than a plugin can hold it, without any event from the
        scheduler.
        """
        name = evidence.pod.spec.scheduler_name or DEFAULT_NAME
        was_tried = any(
            event.component == name for event in events_of(evidence.snapshot, evidence.pod)
        )
        return self.handles_newer_pods and self.age_seconds > GIVE_UP_SECONDS and not was_tried

    def reason(self, evidence: Evidence) -> str:
        return f"the scheduler has recorded no attempt for {format_age(self.age_seconds)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield fits_row(evidence)
        if self.handles_newer_pods:
            yield Row(Label.FOUND, "the scheduler has handled newer pods")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if self.is_overlooked(evidence) else waiting_outlook("the scheduler tries it")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        # A scheduler that handles newer pods is running, so do not blame it for being overdue.
        yield replace(scheduler_need(evidence), is_expected_on_nodes=not self.handles_newer_pods)


def _is_binding_volumes(evidence: Evidence) -> bool:
    """Return whether the scheduler has chosen a node, and waits for a volume to be created there.

    During that wait, the scheduler records nothing on the pod.
    """
    return any(
        not claim.spec.volume_name and SELECTED_NODE in claim.metadata.annotations
        for _, claim in claims_of(evidence.pod, evidence.snapshot)
    )


def _handles_newer_pods(evidence: Evidence) -> bool:
    """Return whether the pod's scheduler has placed or rejected a pod that is clearly newer."""
    pod = evidence.pod
    created = pod.metadata.creation_timestamp or ""
    age = evidence.seconds_since(created) or 0
    for other in evidence.snapshot.all(Pod).values():
        is_newer = (other.metadata.creation_timestamp or "") > created
        if not is_newer or other.spec.scheduler_name != pod.spec.scheduler_name:
            continue
        if not _was_handled(other):
            continue
        other_age = evidence.seconds_since(other.metadata.creation_timestamp) or 0
        if other_age < age - SCHEDULER_SECONDS:
            return True
    return False


def _was_handled(pod: Pod) -> bool:
    """Return whether a scheduler has evidently placed or refused the pod."""
    if not pod.spec.node_name:
        return bool(quoted_reason(pod))
    # A bare pod may have named its node itself. A static pod, whose owner is the Node, always has.
    owner = pod.metadata.controller
    return owner is not None and owner.kind != "Node"


def _rows_on_later_pods(evidence: Evidence) -> Iterator[Row]:
    """Yield whom the workload's later pods evict, and what stops them, if the user adds room.

    Room for this pod lets a stuck rollout go on, but may not be enough for the rest of it.
    """
    simulations = evidence.waiting_simulations
    is_what_if = evidence.snapshot.has_what_if_changes and evidence.pod_exists
    if simulations is None or not (is_what_if and evidence.is_explained_in_full):
        return
    outcome = simulations.outcome_for(evidence.pod)
    if outcome is None or outcome.not_checked:
        return
    naming = Naming(evidence.cluster, evidence.pod.namespace)
    yield from eviction_rows(outcome, naming, Label.PREEMPTION)
    if obstacle := what_stops_the_rest(outcome, naming):
        condition = "depending on timing, " if outcome.may_fail else ""
        yield Row(Label.THEN, f"{condition}{obstacle}", is_from_simulation=True)


class FitsNow(Diagnosis):
    """The pod fits a node. A Pending pod waits only for the scheduler's next attempt."""

    code = "fits-now"
    helps = "Nothing is needed. Ask again if the pod stays Pending for minutes."

    nodes: tuple[str, ...]
    """The nodes among which the scheduler would choose."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return (
            cls(evidence.attempt.best_nodes) if evidence.situation is Situation.FITS_NOW else None
        )

    def state(self, evidence: Evidence) -> str:
        if not evidence.pod.metadata.uid:  # the pod is not in the cluster, so it is not Pending
            return "fits"
        is_what_if = evidence.snapshot.has_what_if_changes
        return "is Pending but would fit" if is_what_if else "is Pending but fits now"

    def reason(self, evidence: Evidence) -> str:
        return f"the scheduler would choose {join_few_names(self.nodes, 'or')}"

    def shared_reason(self, evidence: Evidence) -> str:
        return "it would fit" if evidence.snapshot.has_what_if_changes else "it fits now"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        attempt = evidence.attempt
        subject = "with your changes, it" if evidence.snapshot.has_what_if_changes else "it"
        if 0 < len(attempt.feasible_nodes) < attempt.node_count:
            text = f"{subject} fits {len(attempt.feasible_nodes)} of {attempt.node_count} nodes"
            yield Row(Label.NODES, text, is_from_simulation=True)
        if attempt.uses_nominated_node:
            yield Row(Label.NODES, f"it is nominated for {self.nodes[0]}, which is tried first")
        if waited := overdue_wait_seconds(evidence):
            yield _long_wait_row(waited)
        yield from _rows_on_later_pods(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        is_real = evidence.pod.metadata.uid and not evidence.snapshot.has_what_if_changes
        is_attempt_expected = is_real and not overdue_wait_seconds(evidence)
        return waiting_outlook("the scheduler's next attempt") if is_attempt_expected else None
