"""Explains pods that were deleted while they were Pending, from the events that outlive them.

A CI system, for example, deletes a pod that has found no node after a few minutes. Pasted events
then have the scheduler's message on the pod, followed by "skip schedule deleting pod".
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.manual import saving_step
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.answers.pending.why_parts import AllPods, RestOfExcerpt, WhyParts
from kschedx.base.record import replace
from kschedx.base.words import inflect, noun_and_names
from kschedx.diagnosis.reported.recorded import RecordedMessage, parse_message
from kschedx.model.api.event import Event
from kschedx.model.ecosystem.event_phrases import SKIPPED_AS_DELETED
from kschedx.model.snapshot.events import pods_deleted_while_pending
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_MAX_REASONS: Final = 3


def with_deleted_pods(parts: WhyParts, snapshot: Snapshot, namespace: str | None) -> WhyParts:
    """Add to an answer which pods were deleted while they waited, and why they had no node."""
    messages = _last_messages(snapshot, namespace)
    if not messages:
        return parts
    names = [name for _, name in messages]
    verb = inflect(len(names), "was", "were")
    deletion = f"{noun_and_names('pod', names)} {verb} deleted while Pending"
    rows = tuple(_reason_rows(messages))
    excerpt = parts.excerpt or RestOfExcerpt(())
    if not isinstance(parts.target, AllPods) or parts.has_faulty_workload or excerpt.shown_instead:
        notes = (
            *parts.notes,
            Row(Label.NOTE, deletion),
            *(replace(row, label=Label.NOTE) for row in rows),
        )
        return replace(parts, excerpt=replace(excerpt, notes=notes))
    action = "Save the cluster while the next such pod is Pending, and read it with -f more.json"
    next_steps = advise(KnownFixes([saving_step(action, "nodes,pods")]))
    return replace(parts, excerpt=RestOfExcerpt((*rows, *excerpt.notes), next_steps, deletion))


def _last_messages(
    snapshot: Snapshot, namespace: str | None
) -> dict[tuple[str, str], RecordedMessage | None]:
    """Return the scheduler's last reasons for each deleted pod, by its namespace and name.

    The value is None if the events show only the deletion.
    """
    texts = {}
    for event in sorted(snapshot.all(Event).values(), key=lambda event: event.last_seen_at):
        if event.reason == "FailedScheduling" and not event.message.startswith(SKIPPED_AS_DELETED):
            texts[event.namespace, event.involved_object.name] = event.message
    pods = (pod for pod in pods_deleted_while_pending(snapshot) if namespace in (None, pod[0]))
    return {pod: parse_message(texts[pod]) if pod in texts else None for pod in sorted(pods)}


def _reason_rows(messages: dict[tuple[str, str], RecordedMessage | None]) -> Iterator[Row]:
    """Yield a row for each group of pods with the same reasons, the largest group first."""
    names_by_reasons: dict[str, list[str]] = {}
    for (_, name), message in messages.items():
        names_by_reasons.setdefault(message.shared_summary if message else "", []).append(name)
    groups = sorted(names_by_reasons.items(), key=lambda group: -len(group[1]))
    for position, (reasons, names) in enumerate(groups):
        pods = noun_and_names("pod", names)
        if reasons:
            text = f"for {pods}, the scheduler had reported {reasons}"
            yield Row(Label.WHY, text, is_detail=position >= _MAX_REASONS)
        else:
            yield Row(Label.UNSURE, f"no event shows why {pods} had no node")
