"""The row which says that a Pending pod replaces one that was preempted, and by whom."""

from collections.abc import Iterator

from kschedx.api.pod import Pod
from kschedx.base.words import agree, few_names, format_count
from kschedx.cluster.clock import format_roughly
from kschedx.cluster.events import events_of
from kschedx.ecosystem.event_phrases import Meaning
from kschedx.explain.evidence import Evidence
from kschedx.rows.row import Label, Row
from kschedx.snapshot.events import PREEMPTED
from kschedx.snapshot.unknown_fields import OWNERS


def preempted_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a row if the scheduler reports that it has preempted pods of this workload."""
    snapshot, owner = evidence.snapshot, evidence.pod.metadata.controller
    waiting = (view.pod for view in evidence.cluster.waiting.values()) if owner else ()
    siblings = [pod for pod in waiting if pod.metadata.controller == owner]
    if owner is None and OWNERS in snapshot.unknown_of(evidence.pod):
        siblings = [evidence.pod]
    events = [event for pod in siblings for event in events_of(snapshot, pod, PREEMPTED)]
    if not events:
        return
    phrases = filter(None, (event.phrase(Meaning.PREEMPTED) for event in events))
    named = {phrase.names[0] for phrase in phrases if phrase.names}  # a uid, or formerly a key
    winners = [pod for pod in snapshot.all(Pod).values() if named & {pod.metadata.uid, pod.key}]
    keys = sorted(name for name in named if "/" in name)
    names = dict.fromkeys(map(evidence.workload_of, winners) if winners else keys)
    classes = sorted({pod.spec.priority_class_name for pod in winners} - {""})
    by = f" by {few_names(list(names))}" if names else ""
    by += f", with PriorityClass {few_names(classes)}" if classes else ""
    age = evidence.seconds_since(max(event.seen_at for event in events))
    when = f" {format_roughly(age)} ago" if age else ""
    pods = f"{format_count(len(events), 'pod')} of this {'workload' if owner else 'name'}"
    were = agree(len(events), "was", "were")
    yield Row(Label.REPORTED, f"{pods} {were} preempted{when}{by}", source=events[0].source)
