"""The answer of `preempt` for a workload without a Pending pod: whom it has preempted already.

There is nothing to simulate then, so the answer comes from events. The scheduler leaves an event on
each pod that it evicts, with the UID of the preemptor. The victim itself is gone by then, so a
snapshot attaches each such event to another pod of the victim's workload.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count
from kschedx.model.api.event import Event
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import pods_in_namespace
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.snapshot.events import PREEMPTED
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.victims import RecordedVictim
from kschedx.rows.row import Label, Row

_MAX_ROWS: Final = 8
"""The most preempted workloads that are listed without --details."""
_NOTE_ON_MISSING_VICTIMS: Final = (
    "the cluster keeps the events on a preemption for an hour by default. "
    "A victim is found only if its workload still has a pod"
)


def recorded_victims_of(pods: Sequence[Pod], snapshot: Snapshot) -> tuple[RecordedVictim, ...]:
    """Return the workloads that these pods have preempted, first those with Pending pods."""
    victims = _victims_of(pods, snapshot)
    return tuple(sorted(victims, key=lambda victim: (not victim.pending_count, victim.workload)))


def recorded_victim_rows(victims: Sequence[RecordedVictim]) -> list[Row]:
    """Return a row for each victim, and notes on what the rows leave out."""
    rows = [
        Row(Label.REPORTED, victim.message, source=victim.source, is_detail=position >= _MAX_ROWS)
        for position, victim in enumerate(victims)
    ]
    if len(victims) > _MAX_ROWS:
        more = format_count(len(victims) - _MAX_ROWS, "more workload")
        rows.append(Row(Label.NOTE, f"--details lists {more}"))
    rows.append(Row(Label.NOTE, _NOTE_ON_MISSING_VICTIMS, is_detail=bool(victims)))
    return rows


def _victims_of(preemptors: Sequence[Pod], snapshot: Snapshot) -> Iterator[RecordedVictim]:
    """Yield each workload of which an event says that one of `preemptors` has evicted a pod."""
    # Older schedulers name the preemptor as "namespace/name" instead of by its UID.
    preemptor_ids = {name for pod in preemptors for name in (pod.metadata.uid, pod.key) if name}
    by_workload: dict[ObjectName, list[ReportedMessage]] = {}
    for event in snapshot.all(Event).values():
        if event.reason != PREEMPTED:
            continue
        reported = ReportedMessage.of_event(event)
        phrase = reported.find_phrase(Meaning.PREEMPTED)
        # The first name in the event's message is that of the preemptor.
        if phrase is None or preemptor_ids.isdisjoint(phrase.object_names[:1]):
            continue
        involved = event.involved_object
        if surviving_pod := snapshot.get(Pod, f"{involved.namespace}/{involved.name}"):
            by_workload.setdefault(top_workload(surviving_pod, snapshot), []).append(reported)

    for workload, events in by_workload.items():
        latest = max(events, key=lambda report: report.seen_at)
        namespace_pods = pods_in_namespace(snapshot, workload.namespace)
        waiting = (pod for pod in namespace_pods if pod.pending and not pod.spec.node_name)
        pending_count = sum(top_workload(pod, snapshot) == workload for pod in waiting)
        yield RecordedVictim(workload, len(events), latest.seen_at, pending_count, latest.source)
