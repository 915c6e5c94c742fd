"""A snapshot of the cluster together with what Kueue would decide in it.

kschedx *replays* Kueue: it computes which Workloads the real one would admit, and why the others
wait. One replay covers all Workloads, so the explanations of several jobs share one `KueueView`.
"""

from collections.abc import Iterable
from functools import cached_property

from kschedx.base.record import replace
from kschedx.diagnosis.kueue.owners import QueuedJobIndex
from kschedx.model.api.kueue import KueueWorkload, LocalQueue
from kschedx.model.api.meta import Object
from kschedx.model.cluster.clock import Calendar
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.replay import replay_admission
from kschedx.replay.kueue.results import AdmissionReplay, QuotaAccount, Slot


class KueueView:
    """A snapshot with Kueue's replay, and the caches that all its Workloads share."""

    def __init__(self, snapshot: Snapshot, index: QueuedJobIndex | None = None) -> None:
        self.snapshot = snapshot
        self.index = index or QueuedJobIndex(snapshot)
        self.reuses_attempts = False
        """Whether to reuse the replay's last admission attempt of each Workload.

        An overview of all waiting jobs sets this, because it has no time for new attempts.
        """
        self.held_by_lower_cache: dict[tuple[str, Slot, int], tuple[int, int]] = {}
        """The cache of `AdmissionEvidence.held_by_lower`, by ClusterQueue, slot and priority."""

    @cached_property
    def replay(self) -> AdmissionReplay:
        return replay_admission(self.snapshot)

    @cached_property
    def idle_replay(self) -> AdmissionReplay:
        """A replay in which all quota is free, to find out whether a Workload could ever fit.

        It has only the waiting Workloads, and they are deactivated so that none takes any quota.
        """
        deactivated = []
        for verdict in self.replay.workloads.values():
            if verdict.obstacle:
                workload = verdict.workload
                spec = replace(workload.spec, active=False)
                status = replace(workload.status, admission=None)
                deactivated.append(replace(workload, spec=spec, status=status))
        return replay_admission(self._with_only(deactivated))

    @cached_property
    def calendar(self) -> Calendar:
        return Calendar.of(self.snapshot)

    @cached_property
    def local_queues(self) -> dict[str, dict[str, LocalQueue]]:
        """The LocalQueues, by namespace and name."""
        by_namespace: dict[str, dict[str, LocalQueue]] = {}
        for _, local_queue in sorted(self.snapshot.all(LocalQueue).items()):
            by_namespace.setdefault(local_queue.namespace, {})[local_queue.name] = local_queue
        return by_namespace

    @cached_property
    def cohort_trees(self) -> dict[str, dict[Slot, dict[str, QuotaAccount]]]:
        """For each ClusterQueue, the quota accounts of all queues in its tree of cohorts.

        The keys are the ClusterQueue, then a slot (a flavor and a resource), and then the queue
        that has the account. All queues of one tree share the same dict object.
        """
        tree_by_queue: dict[str, dict[Slot, dict[str, QuotaAccount]]] = {}
        tree_by_root: dict[str, dict[Slot, dict[str, QuotaAccount]]] = {}
        for name, queue in self.replay.cluster_queues.items():
            # The last cohort is the root. A queue without a cohort is a tree of its own.
            tree = tree_by_root.setdefault(queue.cohorts[-1], {}) if queue.cohorts else {}
            tree_by_queue[name] = tree
            for quota in queue.quotas:
                tree.setdefault((quota.flavor, quota.resource), {})[name] = quota
        return tree_by_queue

    def restricted_to_queues(
        self, queues: Iterable[str], changed: Iterable[Object] = ()
    ) -> KueueView:
        """Return a smaller view for a what-if on these ClusterQueues, with the `changed` objects.

        It lacks the Workloads of the ClusterQueues that share no quota with `queues`.
        """
        wanted_trees = [self.cohort_trees.get(name) for name in queues]
        related_queues = set()
        for name, tree in self.cohort_trees.items():
            if any(tree is wanted for wanted in wanted_trees):
                related_queues.add(name)
        workloads = (
            verdict.workload
            for verdict in self.replay.workloads.values()
            if verdict.cluster_queue in related_queues
            or verdict.cluster_queue not in self.cohort_trees
        )
        return KueueView(self._with_only(workloads).with_objects(changed), self.index)

    def _with_only(self, workloads: Iterable[KueueWorkload]) -> Snapshot:
        """Return the snapshot with these Workloads in place of all others."""
        objects = dict(self.snapshot.objects)
        objects[KueueWorkload] = {workload.key: workload for workload in workloads}
        return replace(self.snapshot, objects=objects, has_what_if_changes=True)
