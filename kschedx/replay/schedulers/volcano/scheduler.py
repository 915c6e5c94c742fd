"""The Volcano scheduler, which decides about all queues, PodGroups and pods in one session.

A session is one scheduling cycle, in which Volcano runs its configured actions, such as enqueue and
allocate. Whether a pod starts depends on its PodGroup and on the other queues, so even a question
about one pod runs a whole session. The result is a `Batch` for the cluster, from which an
`Attempt`, the result for one pod, is derived. A verdict that comes from no plugin has "" as its
plugin's name.

Upstream: pkg/scheduler/scheduler.go runOnce (v1.15).
Differences: gangpreempt and gangreclaim are not modelled.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import ClassVar, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.batch import Batch, GroupMember, VictimSearch
from kschedx.replay.engine.causes.cause import Cause, SnapshotLacks
from kschedx.replay.engine.causes.never_tried import SchedulerNotServed, SchedulingGated
from kschedx.replay.engine.causes.queues import GroupMissing
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.engine.traces import PluginResult
from kschedx.replay.schedulers.volcano.actions.allocate import allocate
from kschedx.replay.schedulers.volcano.actions.backfill import backfill
from kschedx.replay.schedulers.volcano.actions.enqueue import enqueue
from kschedx.replay.schedulers.volcano.actions.preempt import preempt
from kschedx.replay.schedulers.volcano.actions.reclaim import reclaim
from kschedx.replay.schedulers.volcano.closing import WrittenStatuses, close_session
from kschedx.replay.schedulers.volcano.configuration import (
    KUBERNETES_RELEASE,
    Switch,
    VolcanoConfiguration,
)
from kschedx.replay.schedulers.volcano.jobs import group_of
from kschedx.replay.schedulers.volcano.outcome import batch_of, queue_states
from kschedx.replay.schedulers.volcano.session import Session
from kschedx.replay.schedulers.volcano.victims import search_victims
lazy from kschedx.replay.schedulers.volcano.ranking import Ranking

ACTIONS: Final[frozendict[str, Callable[[Session], None]]] = frozendict() | {
    "enqueue": enqueue,
    "allocate": allocate,
    "backfill": backfill,
    "preempt": preempt,
    "reclaim": reclaim,
}
"""The actions that are modelled, by name.

The action shuffle is not needed. It evicts only pods that are chosen by plugins which kschedx does
not model.
"""


def run_actions(session: Session) -> WrittenStatuses:
    """Run the configured actions in order, then close the session."""
    for name in session.configuration.actions:
        action = ACTIONS.get(name)
        if action is not None:
            action(session)
    return close_session(session)


class _SessionResult(Record):
    """The results of a session, with the cluster that it ran on."""

    cluster: ClusterView
    closing: WrittenStatuses
    batch: Batch


def _result_of(session: Session) -> _SessionResult:
    """Run a new session to its end."""
    queues = queue_states(session)
    closing = run_actions(session)
    return _SessionResult(session.cluster, closing, batch_of(session, closing, queues))


class VolcanoScheduler(Scheduler):
    """The Volcano scheduler with one configuration. It caches the results of its last session."""

    abilities: ClassVar[frozenset[Ability]] = frozenset((Ability.BATCH, Ability.SCORE))
    name = "Volcano 1.15"
    scheduler_names = (VOLCANO,)
    retry = "every second"

    def __init__(self, configuration: VolcanoConfiguration) -> None:
        self.accounting = Accounting.of(KUBERNETES_RELEASE)
        self.configuration = configuration
        self.configured_texts = configuration.texts
        self._last_result: _SessionResult | None = None

    def _run_session(
        self, cluster: ClusterView, on_progress: OnProgress = no_progress
    ) -> _SessionResult:
        """Run a session, or return the cached result if the last one ran on this same cluster."""
        if self._last_result is None or self._last_result.cluster is not cluster:
            self._last_result = _result_of(Session(cluster, self.configuration, on_progress))
        return self._last_result

    def run_batch_session(
        self, cluster: ClusterView, on_progress: OnProgress = no_progress
    ) -> Batch:
        """Run a session and return its results.

        Raises KschedxError if Volcano itself would fail.
        """
        try:
            return self._run_session(cluster, on_progress).batch
        except CycleError as error:
            raise self._failure(error) from error

    def search_victims(self, group: str, cluster: ClusterView) -> VictimSearch:
        session = Session(cluster, self.configuration)
        job = session.jobs.get(group)
        return VictimSearch() if job is None else search_victims(session, job)

    def with_action(self, action: str) -> Scheduler:
        actions = (*self.configuration.actions, action)
        return VolcanoScheduler(replace(self.configuration, actions=actions))

    def with_switch_off(self, plugin: str, switch: str) -> Scheduler:
        return VolcanoScheduler(self.configuration.with_switch_off(plugin, Switch(switch)))

    def session(
        self,
        pods: Sequence[PodView],
        cluster: ClusterView,
        *,
        every_rule: bool = True,
        dry_runs: bool = True,
    ) -> Mapping[str, Attempt]:
        """Add the pods to the cluster and run one scheduling session.

        Returns the scheduling result of each of these pods, by pod key.
        """
        for pod in pods:
            # Leave the cluster object as it is if possible, because the cache depends on that.
            existing = cluster.waiting.get(pod.key)
            if existing is None or existing.pod is not pod.pod:
                cluster = cluster.with_pending_pod(pod)
        try:
            result = self._run_session(cluster)
        except CycleError as error:
            node_count = len(cluster.nodes)
            return {
                pod.key: Attempt(pod, self.name, node_count=node_count, error=str(error))
                for pod in pods
            }
        groups = result.batch.groups.values()
        members = {member.pod: member for group in groups for member in group.members}
        return {pod.key: self._attempt(pod, members.get(pod.key), result) for pod in pods}

    def rank(self, pod: PodView, cluster: ClusterView) -> Attempt:
        """Run a session, and return the pod's result with the scores that chose its node."""
        # Volcano places only Pending pods, and the question may be about one that runs or ends.
        metadata = replace(pod.pod.metadata, deletion_timestamp=None)
        status = replace(pod.pod.status, phase="Pending")
        pod = cluster.view(replace(pod.pod, metadata=metadata, status=status))
        session = Session(cluster.with_pending_pod(pod), self.configuration)
        ranking = Ranking(session, pod.key)
        try:
            result = _result_of(session)
        except CycleError as error:
            raise self._failure(error) from error
        group = result.batch.groups.get(group_of(pod))
        members = {member.pod: member for member in group.members} if group else {}
        return ranking.added_to(self._attempt(pod, members.get(pod.key), result))

    def _failure(self, error: CycleError) -> KschedxError:
        return KschedxError("scheduler-fails", f"{self.name} itself fails in this cluster: {error}")

    def _attempt(self, pod: PodView, member: GroupMember | None, result: _SessionResult) -> Attempt:
        """Derive the result for one pod from that of the whole session.

        `member` is the pod's entry in its PodGroup, or None if the session has no such entry.
        """
        attempt = Attempt(
            pod,
            self.name,
            self.retry,
            pre_enqueue_rejection=self.pre_enqueue_rejection(pod, result.cluster),
            node_count=len(result.cluster.nodes),
            batch=result.batch,
            not_modelled=result.batch.not_modelled,
            unmodelled_filters=result.batch.unmodelled_blocking_features,
        )
        if attempt.pre_enqueue_rejection is not None:  # the pod is not tried at all
            return attempt
        group = result.batch.groups.get(group_of(pod))
        if member is None or group is None:
            # Volcano has ignored the pod, because its PodGroup or that group's queue is missing.
            queue_causes = group.not_admitted_causes[:1] if group is not None else ()
            group_cause = _missing_group_cause(pod, result.cluster.snapshot)
            return replace(
                attempt, prefilter_rejection=PluginResult("", queue_causes or (group_cause,))
            )
        node = result.batch.binds.get(pod.key)
        if node is not None:
            # If several nodes tie for the best score, the real scheduler may take any of them.
            return replace(attempt, best_nodes=tuple(sorted(member.tied_nodes)) or (node,))
        condition = result.closing.pods.get(pod.key)
        causes: tuple[Cause, ...] = (
            *group.not_admitted_causes,
            *group.waiting_causes,
            *member.causes,
        )
        # If there are no rejections by single nodes, the first cause stands for all nodes.
        rejection = PluginResult("", causes[:1]) if causes and not member.traces else None
        return replace(
            attempt,
            prefilter_rejection=rejection,
            traces=member.traces,
            message=condition.message if condition is not None else group.message,
        )

    def pre_enqueue_rejection(self, pod: PodView, cluster: ClusterView) -> PluginResult | None:
        """Return why the pod is not tried (another schedulerName or a gate); None if it is."""
        if not self.serves(pod):
            name = pod.pod.spec.scheduler_name
            return PluginResult("", (SchedulerNotServed(name, self.scheduler_names),))
        gates = tuple(gate.name for gate in pod.pod.spec.scheduling_gates)
        return PluginResult("", (SchedulingGated(gates),)) if gates else None

    def not_modelled(self, pod: PodView) -> tuple[str, ...]:
        return self.configuration.not_modelled


def _missing_group_cause(pod: PodView, snapshot: Snapshot) -> Cause:
    """Return the cause for a pod whose PodGroup is not in the snapshot, or that names none."""
    key = group_of(pod)
    if key and not snapshot.was_read(PodGroup, pod.namespace):
        return SnapshotLacks.for_object("PodGroup", key)
    return GroupMissing(key)
