"""The `queues` command's answer: each queue's fair share of resources, and its usage.

Volcano calls these amounts `deserved` and `allocated`.
"""

from __future__ import annotations

from kschedx.answers.pod_groups import notes_of, require_batch_kinds
from kschedx.answers.setup import Setup
from kschedx.api.words import OnProgress, no_progress
from kschedx.cluster.views import ClusterView
from kschedx.reports.queues import QueueRow, QueuesReport
from kschedx.snapshot.snapshot import Snapshot


def queues(snapshot: Snapshot, setup: Setup, on_progress: OnProgress = no_progress) -> QueuesReport:
    """Return a report of all queues. Raises KschedxError if no scheduler supports queues."""
    scheduler = setup.batch_scheduler
    require_batch_kinds(snapshot)
    batch = scheduler.batch(ClusterView.of(snapshot, scheduler.accounting), on_progress)
    return QueuesReport(
        scheduler=scheduler.name,
        queues=tuple(QueueRow.of(queue) for _, queue in sorted(batch.queues.items())),
        notes=tuple(notes_of(batch)),
    )
