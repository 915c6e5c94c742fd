"""ManifestAnalysis: the analyses of applied manifests that several kinds of risk share."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from kschedx.base.record import Record, cached_property
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection.new_pods.pending import NewPods
from kschedx.changes.detection.new_pods.rollouts import WrittenRollout, uncertain_rollouts
from kschedx.changes.detection.next_runs import lacked_room_before
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.model.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import KUEUE

if TYPE_CHECKING:
    from kschedx.changes.detection.new_pods.kueue_jobs import KueueJobs
    from kschedx.changes.detection.new_pods.volcano_jobs import JobOutcome


class NewPodAnalysis(Record, dict=True):
    """Applied manifests. Each analysis runs once, on first use."""

    applied: SimulatedApply
    options: AssessmentOptions

    @cached_property
    def new_pods(self) -> NewPods:
        return NewPods(self.applied.for_new_pods)

    @cached_property
    def without_room_anyway(self) -> Collection[ObjectName]:
        """The written CronJobs whose next run has no room, and had none before the change."""
        if self.options.as_it_stands:
            return ()
        before = self.options.before or self.applied.before
        applied = self.new_pods.applied
        over_quota = (t for t in applied.new_or_scaled if applied.world.refusal_of(t.owner))
        waiting = *(pending.target for pending in self.new_pods.pending), *over_quota
        lacking = (t.shown for t in waiting if lacked_room_before(t, before, applied.control_plane))
        return list(dict.fromkeys(lacking))

    @cached_property
    def rollouts(self) -> Sequence[WrittenRollout]:
        """The rollouts of the changed workloads, but for those that are proved to be harmless."""
        undo = self.options.undo and self.options.as_it_stands  # only findings show it
        return list(uncertain_rollouts(self.applied, undo=undo))

    @cached_property
    def volcano_jobs(self) -> Sequence[JobOutcome]:
        if not (jobs := self.applied.plan.manifests.new_volcano_jobs(self.applied.before)):
            return ()
        from kschedx.changes.detection.new_pods.volcano_jobs import schedule_new_jobs

        return schedule_new_jobs(jobs, self.applied)

    @cached_property
    def kueue(self) -> KueueJobs | None:
        """Kueue's decisions about the workloads; None if nothing shows that Kueue has a part."""
        applied = self.applied
        # If its queues were not read, Kueue's webhook may suspend any workload with the label.
        unread = not applied.before.read(LOCAL_QUEUE.if_loaded)
        items = (t.workload for t in applied.targets if t.workload)
        labelled = any(QUEUE_LABEL in w.metadata.labels and (unread or w.suspended) for w in items)
        if not labelled and not any(
            applied.with_non_workloads.all(kind.type_if_loaded) for kind in KUEUE
        ):
            return None
        from kschedx.changes.detection.new_pods.kueue_jobs import replay_kueue_jobs

        return replay_kueue_jobs(applied)

    @property
    def placed_by_kueue(self) -> Collection[ObjectName]:
        return self.kueue.judged if self.kueue else ()
