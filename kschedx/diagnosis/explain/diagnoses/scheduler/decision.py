"""The scheduler's decision on a pod, and what it has recorded."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import format_all_nodes, join_few_names
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import quoted_reason
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.statements import Origin
from kschedx.model.ecosystem.event_phrases import KARPENTER_COMPONENTS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.replay.engine.causes.cause import Cause

_NODE_COUNTS: Final = lazy_compile(r"0/\d+ nodes are ")


def early_causes(evidence: Evidence) -> tuple[Cause, ...]:
    """Return the reasons why the scheduler rejects or skips the pod before it checks any node."""
    verdict = evidence.attempt.held or evidence.attempt.prefilter
    return verdict.causes if verdict is not None else ()


def fitting_nodes(evidence: Evidence) -> str:
    """Return the nodes that the pod fits, such as "all 3 nodes" or "n1 and n2"."""
    attempt = evidence.attempt
    nodes = attempt.feasible or attempt.winners
    if not 1 < len(nodes) == attempt.node_count:
        return join_few_names(nodes)
    return format_all_nodes(len(nodes))


def fits_row(evidence: Evidence) -> Row:
    """Return the Nodes row of a pod that fits in the replay."""
    return Row(Label.NODES, f"it fits {fitting_nodes(evidence)}", is_replayed=True)


def if_tried(evidence: Evidence, condition: str) -> Iterator[Row]:
    """Yield what a try of a skipped pod would give, as in "without the gate, it would fit n1"."""
    tried = evidence.if_tried
    if tried is None or (tried.situation is Situation.NOT_CHECKED and not tried.attempt.winners):
        return
    if tried.attempt.winners:
        yield Row(
            Label.NODES, f"{condition}, it would fit {fitting_nodes(tried)}", is_replayed=True
        )
    else:
        text = f"{condition}, it stays Pending: {evidence.reason_if_tried}"
        yield Row(Label.THEN, text, is_replayed=True)


def decision(evidence: Evidence) -> Need:
    """Return the pod's need for its scheduler."""
    name = evidence.pod.spec.scheduler_name or DEFAULT_NAME
    is_untried = evidence.pod.condition("PodScheduled") is None
    return Need(NeedKind.DECISION, name, waited=evidence.waited_seconds if is_untried else None)


def scheduler_pod(evidence: Evidence) -> Pod | None:
    """Return the pod that shows the state of the pod's scheduler; None if none was found."""
    return evidence.actor(decision(evidence)).pod


def event_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the scheduler's newest event that says more than the pod's PodScheduled condition.

    Extenders and plugins often give their reason only in an event.
    """
    pod = evidence.pod
    calendar = evidence.cluster.calendar
    condition = pod.condition("PodScheduled")
    for event in events_of(evidence.snapshot, pod):
        is_verdict = event.reason in ("FailedScheduling", "Unschedulable")
        is_its_own = event.component == pod.spec.scheduler_name
        is_new = event.text.rstrip(". \n") not in (condition.message if condition else "")
        is_known = _NODE_COUNTS.match(event.text) or event.is_stale(calendar) or not is_new
        if (
            event.is_verbatim
            and not is_known
            and event.component not in KARPENTER_COMPONENTS
            and (is_verdict or is_its_own)
        ):
            yield Row.of(Label.REPORTED, event.summary(calendar))
            return


def recorded_origin(evidence: Evidence) -> Origin | None:
    """Return the condition with the scheduler's message, or the event that it was rebuilt from."""
    pod = evidence.pod
    condition = pod.condition("PodScheduled")
    events = events_of(evidence.snapshot, pod, "FailedScheduling")
    same = (event.source for event in events if condition and event.text == condition.message)
    return next(same, Origin.of(pod, "status.conditions[PodScheduled]") if condition else None)


def recorded_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the message that the scheduler has recorded for the pod, if there is one."""
    if said := quoted_reason(evidence.pod):
        yield Row(Label.REPORTED, said, source=recorded_origin(evidence))
