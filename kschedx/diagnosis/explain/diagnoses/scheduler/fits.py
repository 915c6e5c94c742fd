"""The diagnoses for a pod that fits a node in the replay, and is Pending all the same."""

import re
from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.scheduler.decision import (
    decision,
    event_rows,
    fits_row,
    recorded_origin,
    recorded_rows,
    scheduler_pod,
)
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import ROOM_REASON
from kschedx.diagnosis.explain.diagnoses.storage.claims import claims_of
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.explain.remark import Remark, make_remark
from kschedx.diagnosis.explain.reported.agreement import parse_fit_error
from kschedx.diagnosis.explain.reported.recorded import quoted_reason, recorded_message
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import SELECTED_NODE
from kschedx.model.cluster.clock import format_age
from kschedx.model.cluster.events import events_of, latest_event
from kschedx.model.cluster.needs import GIVE_UP_SECONDS, RETRY_SECONDS, SCHEDULER_SECONDS, Need
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME

_ERROR: Final = lazy_compile(r'Binding rejected|running \w+ plugin "|(Get|Post|Put|Patch) "http')
"""Matches the start of an error.

An event has the same reason for an error as for a lack of nodes.
"""
_NO_API_SERVER: Final = lazy_compile(
    r'(Get|Post|Put|Patch) "https://[^/"]+/api/v1/[^"]*": '
    r".*(dial tcp|connection re|connection lost|timeout|deadline exceeded|EOF)"
)


def misses_pods(evidence: Evidence) -> bool:
    """Return whether the scheduler's reasons are about other pods, of which some were not read."""
    said = quoted_reason(evidence.pod)
    return evidence.snapshot.lacks_pods and bool(re.search(ROOM_REASON, said))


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
        if evidence.situation is not Situation.FITS_NOW or evidence.snapshot.has_what_if_changes:
            return None
        recorded = evidence.recorded if quoted_reason(evidence.pod) else None
        if recorded is None or evidence.attempt.by_nomination or evidence.attempt.batch is not None:
            return None
        accounted = sum(reason.nodes for reason in recorded.reasons)
        return cls(evidence.attempt.winners, recorded.node_count, accounted)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        condition = evidence.pod.condition("PodScheduled")
        if condition is None or not evidence.attempt.winners or evidence.pod.terminating:
            return
        recorded = parse_fit_error(condition.message)
        if recorded is None or recorded.reasons is None or evidence.snapshot.has_what_if_changes:
            return
        rejecting = sum(recorded.reasons.values())
        message = (
            "the pod may still be in the scheduler's queue, waiting for an event or its next "
            "attempt; the API does not show the queue"
        )
        if rejecting < recorded.node_count:
            message = (
                f"the recorded message mentions only {rejecting} of "
                f"{format_count(recorded.node_count, 'node')}: "
                "the scheduler's cache or its profile may differ from what was read"
            )
        yield make_remark(
            "view-may-differ",
            message,
            recorded_node_count=recorded.node_count,
            nodes_accounted_for=rejecting,
        )

    def reason(self, evidence: Evidence) -> str:
        if lost_api_server(evidence.pod):
            return "the scheduler could not reach the API server"
        if last_attempt_failed(evidence.pod):
            return "the scheduler's last attempt ended with an error"
        if misses_pods(evidence):
            return "the scheduler finds other pods in its way, and the input lacks some pods"
        return (
            f"the replay chooses {join_few_names(self.nodes, 'or')}, "
            "but the scheduler last found no node"
        )

    def state(self, evidence: Evidence) -> str:
        return "is Pending" if misses_pods(evidence) else super().state(evidence)

    def shared_reason(self, evidence: Evidence) -> str:
        if misses_pods(evidence):
            return "pods that the input lacks may be in its way"
        last = "failed with an error" if last_attempt_failed(evidence.pod) else "refused it"
        return f"it fits now, but the scheduler last {last}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from recorded_rows(evidence)
        yield from event_rows(evidence)
        recorded = self.recorded_node_count
        now = evidence.attempt.node_count
        if last_attempt_failed(evidence.pod):
            yield fits_row(evidence)
        elif self.nodes_accounted_for < recorded:
            covered = f"{self.nodes_accounted_for} of {format_count(recorded, 'node')}"
            yield Row(Label.NODES, f"the scheduler's message accounts for only {covered}")
        elif recorded not in (0, now):
            yield Row(Label.NODES, f"the scheduler counted {recorded}, and the input has {now}")
        if misses_pods(evidence):
            yield Row(Label.UNSURE, "it would fit, if only the pods in the input counted")
        elif waited := waited_too_long(evidence):
            yield _late_row(waited)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield decision(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if misses_pods(evidence) or waited_too_long(evidence) or last_attempt_failed(evidence.pod):
            return None
        return waiting_outlook("the scheduler tries again, within five minutes")


def waited_too_long(evidence: Evidence) -> int:
    """Return for how long the pod and its nodes exist, if the scheduler has tried again; else 0."""
    age = evidence.lasted(evidence.cluster.nodes[name].node for name in evidence.attempt.winners)
    is_as_stored = evidence.snapshot.get(Pod, evidence.pod.key) is evidence.pod  # not "if tried"
    return age if age is not None and age > RETRY_SECONDS and is_as_stored else 0


def _late_row(seconds: int) -> Row:
    text = f"it has waited for {format_age(seconds)}, although the scheduler retries within 5m"
    return Row(Label.FOUND, text)


def last_attempt_failed(pod: Pod) -> bool:
    """Return whether the scheduler's last attempt ended in an error, such as a refused binding."""
    condition = pod.condition("PodScheduled")
    if condition is None:
        return False
    return condition.reason == "SchedulerError" or _ERROR.match(condition.message) is not None


def lost_api_server(pod: Pod) -> bool:
    """Return whether the scheduler's last error is a failed connection to the API server."""
    recorded = recorded_message(pod)
    if recorded is None or not last_attempt_failed(pod) or "webhook" in recorded.text:
        return False
    return _NO_API_SERVER.search(recorded.text) is not None


_CONDITIONS: Final = {
    "node.kubernetes.io/unreachable": "Ready",
    "node.kubernetes.io/not-ready": "Ready",
    "node.kubernetes.io/disk-pressure": "DiskPressure",
    "node.kubernetes.io/memory-pressure": "MemoryPressure",
    "node.kubernetes.io/pid-pressure": "PIDPressure",
    "node.kubernetes.io/network-unavailable": "NetworkUnavailable",
}
"""The node condition that each taint follows. It tells since when the taint is gone."""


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
        differs = SchedulerDisagrees.recognize(evidence)
        recorded = None if differs is None else evidence.recorded
        if differs is None or recorded is None or not recorded.node_count:
            return None
        nodes = [each.node for each in evidence.cluster.nodes.values()]
        changes = [node.metadata.creation_timestamp for node in nodes]
        taint = ""
        if recorded.node_count == len(nodes):
            present = {node_taint.key for node in nodes for node_taint in node.spec.taints}
            gone = (key for key in _CONDITIONS if key in recorded.text and key not in present)
            taint = next(gone, "")
            kind = _CONDITIONS.get(taint)
            conditions = [c for node in nodes for c in node.status.conditions if c.type == kind]
            if not conditions or any(
                (c.status == "True") != (c.type == "Ready") for c in conditions
            ):
                return None
            changes += [each.last_transition_time for each in conditions]
        elif recorded.node_count > len(nodes):
            return None  # nothing tells when a node was deleted
        event = latest_event(evidence.snapshot, evidence.pod, "FailedScheduling")
        tried_at = max(event.seen_at if event is not None else "", recorded.recorded_at)
        ages = [evidence.seconds_since(each) for each in (tried_at, *changes)]
        if None in ages:
            return None
        tried, *changed = (age or 0 for age in ages)
        seconds = min(changed) - tried
        return cls(differs.nodes, taint, seconds) if seconds > RETRY_SECONDS else None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        long = format_age(self.seconds)
        if self.taint:
            yield Row(
                Label.REPORTED,
                f"the taint {self.taint}, which no node has",
                source=recorded_origin(evidence),
            )
            state = "Ready" if _CONDITIONS[self.taint] == "Ready" else "free of that condition"
            text = f"all nodes had been {state} for at least {long} when it last refused the pod"
        else:
            recorded = evidence.recorded
            assert recorded is not None
            seen = format_count(recorded.node_count, "node")
            count = len(evidence.cluster.nodes)
            yield Row(Label.REPORTED, f"only {seen}", source=recorded_origin(evidence))
            text = (
                f"{count} nodes, which had existed for at least {long} when it last refused the pod"
            )
        yield from (Row(Label.FOUND, text), fits_row(evidence))

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS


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
        if not decision(evidence).overdue or _is_binding_volumes(evidence):
            return None
        key = scheduler.key if (scheduler := scheduler_pod(evidence)) else ""
        return cls(evidence.waited_seconds or 0, key, _handles_newer_pods(evidence))

    def is_overlooked(self, evidence: Evidence) -> bool:
        name = evidence.pod.spec.scheduler_name or DEFAULT_NAME
        tried = any(event.component == name for event in events_of(evidence.snapshot, evidence.pod))
        return self.handles_newer_pods and self.age_seconds > GIVE_UP_SECONDS and not tried

    def reason(self, evidence: Evidence) -> str:
        return f"the scheduler has recorded no attempt for {format_age(self.age_seconds)}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield fits_row(evidence)
        if self.handles_newer_pods:
            yield Row(Label.FOUND, "the scheduler has handled newer pods")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if self.is_overlooked(evidence) else waiting_outlook("the scheduler tries it")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield replace(decision(evidence), certain=not self.handles_newer_pods)


def _is_binding_volumes(evidence: Evidence) -> bool:
    """Return whether the scheduler waits for a volume on the node that it chose.

    It records nothing then.
    """
    claims = (claim for _, claim in claims_of(evidence.pod, evidence.snapshot))
    return any(not c.spec.volume_name and SELECTED_NODE in c.metadata.annotations for c in claims)


def _handles_newer_pods(evidence: Evidence) -> bool:
    """Return whether the pod's scheduler has placed or rejected a pod that is clearly newer."""
    pod = evidence.pod
    created = pod.metadata.creation_timestamp or ""
    age = evidence.seconds_since(created) or 0
    return any(
        (evidence.seconds_since(other.metadata.creation_timestamp) or 0) < age - SCHEDULER_SECONDS
        for other in evidence.snapshot.all(Pod).values()
        if (other.metadata.creation_timestamp or "") > created
        and other.spec.scheduler_name == pod.spec.scheduler_name
        and _was_handled(other)
    )


def _was_handled(pod: Pod) -> bool:
    if not pod.spec.node_name:
        return bool(quoted_reason(pod))
    owner = pod.metadata.controller  # bare and static pods may have named their node themselves
    return owner is not None and owner.kind != "Node"


class FitsNow(Diagnosis):
    """The pod fits a node. A Pending pod waits only for the scheduler's next attempt."""

    code = "fits-now"
    helps = "Nothing is needed. Ask again if the pod stays Pending for minutes."

    nodes: tuple[str, ...]
    """The nodes among which the scheduler would choose."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return cls(evidence.attempt.winners) if evidence.situation is Situation.FITS_NOW else None

    def state(self, evidence: Evidence) -> str:
        if not evidence.pod.metadata.uid:
            return "fits"
        what_if = evidence.snapshot.has_what_if_changes
        return "is Pending but would fit" if what_if else "is Pending but fits now"

    def reason(self, evidence: Evidence) -> str:
        return f"the scheduler would choose {join_few_names(self.nodes, 'or')}"

    def shared_reason(self, evidence: Evidence) -> str:
        return "it would fit" if evidence.snapshot.has_what_if_changes else "it fits now"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        attempt = evidence.attempt
        changed = "with your changes, it" if evidence.snapshot.has_what_if_changes else "it"
        if 0 < len(attempt.feasible) < attempt.node_count:
            text = f"{changed} fits {len(attempt.feasible)} of {attempt.node_count} nodes"
            yield Row(Label.NODES, text, is_replayed=True)
        if attempt.by_nomination:
            yield Row(Label.NODES, f"it is nominated for {self.nodes[0]}, which is tried first")
        if waited := waited_too_long(evidence):
            yield _late_row(waited)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        is_real = evidence.pod.metadata.uid and not evidence.snapshot.has_what_if_changes
        is_due = is_real and not waited_too_long(evidence)
        return waiting_outlook("the scheduler's next attempt") if is_due else None
