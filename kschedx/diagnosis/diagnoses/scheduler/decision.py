"""Shared helpers that show what the scheduler decides about a pod, in the replay and in reality.

The *replay* is kschedx's own computation of the scheduler's decision, which is in
`evidence.attempt`. The real scheduler *records* its decision in the pod's PodScheduled condition
and in events. These functions turn both into the labelled rows of an answer, such as "Nodes: it
fits all 3 nodes".
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import format_all_nodes, join_few_names
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import quoted_reason
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.event_phrases import KARPENTER_COMPONENTS
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME
from kschedx.replay.engine.causes.cause import Cause
from kschedx.rows.row import Label, Row

_NO_NODES_AVAILABLE: Final = lazy_compile(r"0/\d+ nodes are ")
"""Matches the usual message, "0/3 nodes are available: ...", which the condition has too."""


def early_causes(evidence: Evidence) -> tuple[Cause, ...]:
    """Return the reasons why the scheduler rejects or skips the pod before it checks any node."""
    verdict = evidence.attempt.pre_enqueue_rejection or evidence.attempt.prefilter_rejection
    return verdict.causes if verdict is not None else ()


def describe_fitting_nodes(evidence: Evidence) -> str:
    """Return words for the nodes that the pod fits, such as "all 3 nodes" or "n1 and n2"."""
    attempt = evidence.attempt
    nodes = attempt.feasible_nodes or attempt.best_nodes
    if len(nodes) > 1 and len(nodes) == attempt.node_count:
        return format_all_nodes(len(nodes))
    return join_few_names(nodes)


def fits_row(evidence: Evidence) -> Row:
    """Return the Nodes row of a pod that fits in the replay."""
    return Row(Label.NODES, f"it fits {describe_fitting_nodes(evidence)}", is_from_simulation=True)


def rows_if_tried(evidence: Evidence, condition: str) -> Iterator[Row]:
    """Yield a row on what would happen if the scheduler tried a pod that it skips.

    `condition` opens the sentence, as in "without the gate, it would fit n1". Nothing is yielded
    if the result is not known.
    """
    tried = evidence.evidence_if_tried
    if tried is None:
        return
    if tried.attempt.best_nodes:
        text = f"{condition}, it would fit {describe_fitting_nodes(tried)}"
        yield Row(Label.NODES, text, is_from_simulation=True)
    elif tried.situation is not Situation.NOT_CHECKED:
        text = f"{condition}, it stays Pending: {evidence.reason_if_tried}"
        yield Row(Label.THEN, text, is_from_simulation=True)


def scheduler_need(evidence: Evidence) -> Need:
    """Return the `Need` that says that the pod waits for a decision of its scheduler.

    The need has a waiting time, and so can become overdue, only if the scheduler has never tried
    the pod.
    """
    name = evidence.pod.spec.scheduler_name or DEFAULT_NAME
    is_untried = evidence.pod.condition("PodScheduled") is None
    return Need(
        NeedKind.DECISION, name, waited_seconds=evidence.waited_seconds if is_untried else None
    )


def scheduler_pod(evidence: Evidence) -> Pod | None:
    """Return the pod that runs the Pending pod's scheduler; None if none was found."""
    return evidence.find_actor(scheduler_need(evidence)).pod


def scheduler_event_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the scheduler's newest event that says more than the pod's PodScheduled condition.

    Extenders and plugins often give their reason only in an event.
    """
    pod = evidence.pod
    calendar = evidence.cluster.calendar
    condition = pod.condition("PodScheduled")
    condition_message = condition.message if condition else ""
    for event in events_of(evidence.snapshot, pod):
        is_from_scheduler = (
            event.reason in ("FailedScheduling", "Unschedulable")
            or event.component == pod.spec.scheduler_name
        )
        # Karpenter sends FailedScheduling events too, but it is no scheduler.
        if not is_from_scheduler or event.component in KARPENTER_COMPONENTS:
            continue
        if _NO_NODES_AVAILABLE.match(event.text) or event.text.rstrip(". \n") in condition_message:
            continue
        if event.is_verbatim and not event.is_stale(calendar):
            yield Row.of(Label.REPORTED, event.summary(calendar))
            return


def recorded_origin(evidence: Evidence) -> Origin | None:
    """Return the field that the scheduler's message was read from; None if the pod has none.

    This is the PodScheduled condition, or a FailedScheduling event with the same text. If the input
    lacks the condition, kschedx has rebuilt it from such an event.
    """
    pod = evidence.pod
    condition = pod.condition("PodScheduled")
    if condition is None:
        return None
    for event in events_of(evidence.snapshot, pod, "FailedScheduling"):
        if event.text == condition.message:
            return event.source
    return Origin.of(pod, "status.conditions[PodScheduled]")


def recorded_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield the message that the scheduler has recorded for the pod, if there is one."""
    if message := quoted_reason(evidence.pod):
        yield Row(Label.REPORTED, message, source=recorded_origin(evidence))
