"""The `queues` command's answer: the share and the usage of each queue of Volcano and of Kueue.

Volcano calls these amounts `deserved` and `allocated`.
"""

from collections import Counter

from kschedx.answers.pod_groups import notes_of, require_batch_kinds
from kschedx.answers.setup import Setup
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.base.words import OnProgress, format_count, no_progress
from kschedx.model.api.kueue import ClusterQueue, LocalQueue
from kschedx.model.api.volcano import Queue
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.queues import ClusterQueueRow, FlavorQuota, QueueRow, QueuesReport


def queues(
    snapshot: Snapshot,
    setup: Setup,
    on_progress: OnProgress = no_progress,
    namespace: str | None = None,
) -> QueuesReport:
    """Return a report of the queues. Raises KschedxError if there are none to replay.

    `namespace` selects the ClusterQueues that its LocalQueues name.
    """
    if not snapshot.all(ClusterQueue):
        return _of_volcano(snapshot, setup, on_progress)
    kueue = _of_kueue(snapshot, namespace)
    if not snapshot.all(Queue):
        return kueue
    try:
        volcano = _of_volcano(snapshot, setup, on_progress)
    except KschedxError as error:
        return replace(kueue, notes=(*kueue.notes, f"Volcano is not replayed: {error.message}"))
    return replace(
        volcano,
        scheduler=f"{volcano.scheduler}, {kueue.scheduler}",
        cluster_queues=kueue.cluster_queues,
        notes=(*volcano.notes, *kueue.notes),
    )


def _of_volcano(snapshot: Snapshot, setup: Setup, on_progress: OnProgress) -> QueuesReport:
    scheduler = setup.batch_scheduler
    require_batch_kinds(snapshot)
    batch = scheduler.batch(setup.view_of(snapshot, scheduler), on_progress)
    return QueuesReport(
        scheduler=scheduler.name,
        queues=tuple(QueueRow.of(queue) for _, queue in sorted(batch.queues.items())),
        notes=tuple(notes_of(batch)),
    )


def _of_kueue(snapshot: Snapshot, namespace: str | None) -> QueuesReport:
    from kschedx.diagnosis.explain.kueue.clauses import KUEUE, gap, inactivity
    from kschedx.replay.kueue.replay import replay_admission

    replay = replay_admission(snapshot)
    local = dict[str, list[str]]()
    for key, local_queue in sorted(snapshot.all(LocalQueue).items()):
        local.setdefault(local_queue.spec.cluster_queue, []).append(key)
    named = {
        q.spec.cluster_queue for q in snapshot.all(LocalQueue).values() if q.namespace == namespace
    }
    shown = {name: queue for name, queue in replay.cluster_queues.items() if name in named}
    notes = []
    if namespace and not shown:
        notes.append(
            f"found no LocalQueue in namespace {namespace} for these queues, so all are shown"
        )
    shown = shown or dict(replay.cluster_queues)
    verdicts = [verdict for verdict in replay.workloads.values() if verdict.cluster_queue in shown]
    counts = Counter((verdict.cluster_queue, verdict.obstacle is None) for verdict in verdicts)
    rows = (
        ClusterQueueRow(
            name,
            next(iter(queue.cohorts), ""),
            tuple(local.get(name, ())),
            tuple(map(inactivity, queue.inactive)),
            tuple(
                FlavorQuota(q.flavor, q.resource, q.nominal, q.used, q.borrowed, q.free, q.maximum)
                for q in queue.quotas
            ),
            admitted=counts[name, True],
            waiting=counts[name, False],
            weighted_share=queue.weighted_share,
        )
        for name, queue in shown.items()
    )
    parts = (part for queue in shown.values() for part in queue.not_checked)
    notes += [f"not checked: {gap(part)}" for part in dict.fromkeys(parts)]
    if new := sum(verdict.obstacle is None and not verdict.had_quota for verdict in verdicts):
        notes.append(
            f"the figures include {format_count(new, 'Workload')} that Kueue would admit now"
        )
    asked = (
        verdict
        for key, verdict in replay.workloads.items()
        if namespace in (None, key.partition("/")[0])
    )
    if lost := sum(verdict.cluster_queue not in replay.cluster_queues for verdict in asked):
        notes.append(
            f"for {format_count(lost, 'more Workload')} no queue is known: see kschedx why"
        )
    return QueuesReport(
        scheduler=KUEUE,
        queues=(),
        cluster_queues=tuple(sorted(rows, key=lambda row: (row.cohort, row.name))),
        notes=tuple(notes),
    )
