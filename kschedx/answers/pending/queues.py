"""The answer of `kschedx queues`: the share and the usage of each queue of Volcano and of Kueue.

The figures come from a replay, which computes what Volcano's scheduler or Kueue would decide now.
Volcano calls a queue's share `deserved`, and its usage `allocated`. If a cluster has queues of both
systems, the report lists both.
"""

from collections import Counter

from kschedx.answers.pending.pod_groups import batch_notes, require_batch_kinds
from kschedx.answers.question.setup import Setup
from kschedx.base.errors import KschedxError
from kschedx.base.words import OnProgress, format_count, no_progress
from kschedx.model.api.kueue import ClusterQueue, LocalQueue
from kschedx.model.api.volcano import Queue
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.queues import ClusterQueueRow, FlavorQuota, QueueRow, QueuesReport
lazy from kschedx.diagnosis.kueue.clauses import KUEUE_RELEASE, describe_gap, describe_inactivity
lazy from kschedx.replay.kueue.replay import replay_admission


def queues(
    snapshot: Snapshot,
    setup: Setup,
    on_progress: OnProgress = no_progress,
    namespace: str | None = None,
) -> QueuesReport:
    """Return a report of the queues. Raises KschedxError if there are none to replay.

    With a `namespace`, only those ClusterQueues of Kueue are listed that a LocalQueue in it names.
    """
    if not snapshot.all(ClusterQueue):
        return _volcano_report(snapshot, setup, on_progress)
    cluster_queues, notes = _replay_kueue(snapshot, namespace)
    volcano = None
    if snapshot.all(Queue):
        try:
            volcano = _volcano_report(snapshot, setup, on_progress)
        except KschedxError as error:
            notes.append(f"Volcano is not replayed: {error.message}")
    return QueuesReport(
        scheduler=f"{volcano.scheduler}, {KUEUE_RELEASE}" if volcano else KUEUE_RELEASE,
        queues=volcano.queues if volcano else (),
        cluster_queues=tuple(cluster_queues),
        notes=(*volcano.notes, *notes) if volcano else tuple(notes),
    )


def _volcano_report(snapshot: Snapshot, setup: Setup, on_progress: OnProgress) -> QueuesReport:
    scheduler = setup.batch_scheduler
    require_batch_kinds(snapshot)
    batch = scheduler.run_batch_session(setup.view_of(snapshot, scheduler), on_progress)
    return QueuesReport(
        scheduler=scheduler.name,
        queues=tuple(QueueRow.of(queue) for _, queue in sorted(batch.queues.items())),
        notes=tuple(batch_notes(batch)),
    )


def _replay_kueue(
    snapshot: Snapshot, namespace: str | None
) -> tuple[list[ClusterQueueRow], list[str]]:
    """Return Kueue's ClusterQueues after it has admitted what it can, and the notes on them."""
    replay = replay_admission(snapshot)
    local_queues = dict[str, list[str]]()  # their keys, by the name of the ClusterQueue
    used_by_namespace = set()
    for key, local_queue in sorted(snapshot.all(LocalQueue).items()):
        local_queues.setdefault(local_queue.spec.cluster_queue, []).append(key)
        if local_queue.namespace == namespace:
            used_by_namespace.add(local_queue.spec.cluster_queue)
    shown = {
        name: queue for name, queue in replay.cluster_queues.items() if name in used_by_namespace
    }
    notes = []
    if namespace and not shown:
        notes.append(
            f"found no LocalQueue in namespace {namespace} for these queues, so all are shown"
        )
    shown = shown or dict(replay.cluster_queues)

    # A verdict is Kueue's decision about one Workload. Without an obstacle, that gets its quota.
    verdicts = [verdict for verdict in replay.workloads.values() if verdict.cluster_queue in shown]
    admitted = [verdict for verdict in verdicts if verdict.obstacle is None]
    admitted_counts = Counter(verdict.cluster_queue for verdict in admitted)
    total_counts = Counter(verdict.cluster_queue for verdict in verdicts)
    rows = []
    for name, queue in shown.items():
        quotas = tuple(
            FlavorQuota(q.flavor, q.resource, q.nominal, q.used, q.borrowed, q.free, q.maximum)
            for q in queue.quotas
        )
        row = ClusterQueueRow(
            name,
            next(iter(queue.cohorts), ""),
            tuple(local_queues.get(name, ())),
            tuple(map(describe_inactivity, queue.inactive_reasons)),
            quotas,
            admitted=admitted_counts[name],
            waiting=total_counts[name] - admitted_counts[name],
            weighted_share=queue.weighted_share,
        )
        rows.append(row)

    unchecked = dict.fromkeys(part for queue in shown.values() for part in queue.not_checked)
    notes += [f"not checked: {describe_gap(part)}" for part in unchecked]
    if newly_admitted := sum(not verdict.had_quota for verdict in admitted):
        notes.append(
            f"the figures include {format_count(newly_admitted, 'Workload')} "
            "that Kueue would admit now"
        )
    in_namespace = (
        verdict
        for key, verdict in replay.workloads.items()
        if namespace in (None, key.partition("/")[0])
    )
    without_queue = sum(
        verdict.cluster_queue not in replay.cluster_queues for verdict in in_namespace
    )
    if without_queue:
        notes.append(
            f"for {format_count(without_queue, 'more Workload')} no queue is known: see kschedx why"
        )
    return sorted(rows, key=lambda row: (row.cohort, row.name)), notes
