"""Holds the costly results about an apply of manifests that several kinds of risk share.

For example, the rollouts of the changed workloads are simulated once, and are then read for
deadlocks, for preemption and for doubts. A "target" is a workload of the manifests, and
`target.shown_name` is its name as written there.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import cached_property
from typing import TYPE_CHECKING

from kschedx.base.record import Record
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection.new_pods.pending import NewPods
from kschedx.changes.detection.new_pods.rollouts import WrittenRollout, simulate_unproved_rollouts
from kschedx.changes.detection.next_runs import lacked_room_before
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.model.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import KUEUE

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.kueue_jobs import KueueJobs
    from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome


class NewPodAnalysis(Record, dict=True):
    """A simulated apply of manifests, with analyses that each run once, on first use."""

    applied: SimulatedApply
    options: AssessmentOptions

    @cached_property
    def new_pods(self) -> NewPods:
        """The pods of the new and scaled-up workloads, grouped by why they do not run."""
        return NewPods(self.applied.for_new_pods)

    @cached_property
    def without_room_anyway(self) -> Collection[ObjectName]:
        """The written CronJobs whose next run has no room, and had none before the change."""
        if self.options.reports_existing_problems:
            return ()  # problems that are older than the change are to be reported too
        before = self.options.before or self.applied.before
        applied = self.new_pods.applied
        without_node = [pending.target for pending in self.new_pods.pending]
        over_quota = [
            target
            for target in applied.new_or_scaled_targets
            if applied.world.refusal_of(target.owner)
        ]
        names = (
            target.shown_name
            for target in (*without_node, *over_quota)
            if lacked_room_before(target, before, applied.control_plane)
        )
        return list(dict.fromkeys(names))

    @cached_property
    def rollouts(self) -> Sequence[WrittenRollout]:
        """The simulated rollouts of the changed workloads, except those proved to be harmless."""
        # Only the findings of `check` show whether a stuck rollout could be rolled back.
        undo = self.options.simulates_rollback and self.options.reports_existing_problems
        return list(simulate_unproved_rollouts(self.applied, undo=undo))

    @cached_property
    def volcano_jobs(self) -> Sequence[VolcanoJobOutcome]:
        """Volcano's decision about each new Volcano job of the manifests."""
        if not (jobs := self.applied.plan.manifests.new_volcano_jobs(self.applied.before)):
            return ()
        from kschedx.changes.detection.new_pods.volcano_jobs import schedule_new_jobs

        return schedule_new_jobs(jobs, self.applied)

    @cached_property
    def kueue(self) -> KueueJobs | None:
        """Kueue's decisions about the workloads; None if nothing shows that Kueue is involved."""
        applied = self.applied
        # If its queues were not read, Kueue's webhook may suspend any workload with the label.
        are_queues_unread = not applied.before.was_read(LOCAL_QUEUE.if_loaded)
        workloads = (target.workload for target in applied.targets if target.workload)
        has_queued_workload = any(
            QUEUE_LABEL in workload.metadata.labels and (are_queues_unread or workload.suspended)
            for workload in workloads
        )
        kueue_objects = (applied.with_non_workloads.all(kind.type_if_loaded) for kind in KUEUE)
        if not has_queued_workload and not any(kueue_objects):
            return None
        from kschedx.changes.detection.new_pods.kueue_jobs import replay_kueue_jobs

        return replay_kueue_jobs(applied)

    @property
    def decided_by_kueue(self) -> Collection[ObjectName]:
        """The new workloads for which the replay of Kueue decides whether the pods get nodes."""
        return self.kueue.decided_names if self.kueue else ()
