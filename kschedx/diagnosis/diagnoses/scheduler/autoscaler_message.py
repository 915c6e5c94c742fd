"""Explains an autoscaler's event about a pod in pasted text, where no autoscaler can be replayed.

The scheduler says why no existing node takes the pod. In a cluster that grows, it matters more why
no node is added, as in "pod didn't trigger scale-up: 2 max node group size reached".
"""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.base.words import quoted
from kschedx.diagnosis.autoscaling.events import (
    ADDING_REASONS,
    FAILURE_REASONS,
    autoscaler_events,
    autoscaler_of,
    choose_event,
)
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import CLAIM_REASON
from kschedx.diagnosis.diagnoses.scheduler.shown_states import ShownState, StateKind
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.recorded import RecordedMessage
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.ecosystem.autoscaler_advice import FAILURES, REFUSALS, reasons_in
from kschedx.model.ecosystem.scheduler_advice import MEANT_FOR_POD
from kschedx.rows.row import Label, Row

_MAX_QUOTE: Final = 60
"""The length of the scheduler's reason in a headline that has the autoscaler's too."""


def find_autoscaler_message(evidence: Evidence) -> Iterator[ShownState]:
    """Yield a state if an autoscaler has said what it does for the pod.

    Beside a message of the scheduler, only a known reason for adding no node is worth a state.
    """
    recorded = evidence.recorded_message
    events = autoscaler_events(evidence.pod, evidence.cluster)
    if evidence.pod.spec.node_name or not events or (recorded and _needs_no_new_node(recorded)):
        return
    event = choose_event(events, None, evidence.cluster)
    autoscaler = autoscaler_of(event)
    quote = Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar))
    if event.reason in ADDING_REASONS:
        if recorded is None:
            headline = f"{autoscaler} has announced a node for it"
            kind = StateKind.NODE_ANNOUNCED
            yield ShownState(headline, (quote,), kind, event.source, name=autoscaler)
    elif state := _no_node_added(event, quote, recorded):
        yield state


def _no_node_added(
    event: ReportedMessage, quote: Row, recorded: RecordedMessage | None
) -> ShownState | None:
    """Return the state for an event that declines or fails; None if `recorded` says more."""
    autoscaler = autoscaler_of(event)
    has_failed = event.reason in FAILURE_REASONS
    reasons = reasons_in(event.text, FAILURES if has_failed else REFUSALS[autoscaler])
    if recorded and not reasons:
        return None
    headline = f"{autoscaler} {'has failed to add a' if has_failed else 'adds no'} node"
    clauses = [reason.clause for reason in reasons]
    # If no existing node is meant for the pod, as with a misspelt selector, that comes first: the
    # autoscaler's reason may be about a group that the pod could not use either.
    if recorded and (reasons[0].is_mismatch or not _lacks_only_room(recorded)):
        headline = ""
    elif clauses:
        headline += f", as {clauses.pop(0)}"
    if recorded and headline:
        reported = quoted(recorded.ranked_reasons[0].text, _MAX_QUOTE)
        headline = f"its scheduler reports {reported}, and {headline}"
    rows = (*(Row(Label.AUTOSCALER, clause, source=event.source) for clause in clauses), quote)
    return ShownState(
        headline,
        rows,
        StateKind.NO_NODE_ADDED,
        event.source,
        shows_scheduler_message=True,
        name=autoscaler,
        autoscaler_reasons=tuple(reasons),
    )


def _needs_no_new_node(recorded: RecordedMessage) -> bool:
    """Return whether the pod is tied to one node, or waits for a claim."""
    has_claim_reason = any(re.search(CLAIM_REASON, reason.text) for reason in recorded.reasons)
    return recorded.is_pinned or has_claim_reason or not recorded.reasons


def _lacks_only_room(recorded: RecordedMessage) -> bool:
    """Return whether some nodes are meant for the pod, so that another like them would help."""
    return recorded.rank(recorded.ranked_reasons[0]) == MEANT_FOR_POD
