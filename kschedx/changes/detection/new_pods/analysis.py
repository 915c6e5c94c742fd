"""Gathers the facts about the new pods of an apply of manifests, each costly one only once.

For example, the rollouts of the changed workloads are simulated once, and are then read for
deadlocks, for preemption and for doubts. A "target" is a workload of the manifests, and
`target.shown_name` is its name as written there.
"""

from collections.abc import Collection, Sequence
from functools import cached_property

from kschedx.base.record import Record
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.detection.new_pods.additions import new_policies_by_workload
from kschedx.changes.detection.new_pods.facts import Course, NewPods
from kschedx.changes.detection.new_pods.rollouts import WrittenRollout, simulate_unproved_rollouts
from kschedx.changes.detection.new_pods.shared_volumes import claims_by_conflict
from kschedx.changes.detection.refusals.fields import problems_with_fault
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.model.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.model.api.validation import ValidationFault
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import KUEUE
lazy from kschedx.changes.detection.new_pods.kueue_jobs import KueueJobs, replay_kueue_jobs
lazy from kschedx.changes.detection.new_pods.volcano_jobs import (
    VolcanoJobOutcome,
    schedule_new_jobs,
)


class NewPodAnalysis(Record, dict=True):
    """A simulated apply of manifests, with analyses that each run once, on first use."""

    applied: SimulatedApply
    options: AssessmentOptions

    @cached_property
    def new_pods(self) -> Sequence[NewPods]:
        """The pods of each target, with what is known about them without a simulation."""
        applied = self.applied
        plan = applied.plan
        courses = {target.shown_name: Course.PLACED for target in applied.new_or_scaled_targets}
        for target in applied.changed_targets:
            is_proved = target.shown_name in applied.proved_rollouts
            courses[target.shown_name] = Course.PROVED if is_proved else Course.SIMULATED_ALONE
        rollouts = {rollout.target.shown_name: rollout.analysis for rollout in self.rollouts}
        invalid = {name for name, _ in problems_with_fault(plan, ValidationFault.RESOURCES)}
        lacking_namespace = set(plan.names_lacking_namespace)
        new_policies = new_policies_by_workload(applied)
        cron_jobs = {ObjectName.of(item): item for item in plan.manifests.cron_jobs}
        resources = {change.shown_name: change for change in plan.resource_changes}
        earlier = self.options.before or applied.before
        return [
            NewPods(
                target,
                courses.get(name, Course.NONE),
                applied.for_new_pods,
                applied.before,
                rollouts.get(name),
                refusals=applied.lasting_refusals(target),
                possible_refusal=applied.scenario.possible_refusals.get(name),
                has_invalid_template=name in invalid and target.rollable is not None,
                template_obstacles=applied.start_obstacles.get(name, ()),
                counts_old_faults=self.options.reports_existing_problems,
                claim_conflicts=claims_by_conflict(applied, target),
                lacks_namespace=name in lacking_namespace,
                new_policy=new_policies.get(name, ""),
                cron_job=cron_jobs.get(name),
                resource=resources.get(name),
                is_decided_by_kueue=name in self.decided_by_kueue,
                excused_by=None if self.options.reports_existing_problems else earlier,
            )
            for name, target in applied.targets_by_name.items()
        ]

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
        return replay_kueue_jobs(applied)

    @property
    def decided_by_kueue(self) -> Collection[ObjectName]:
        """The new workloads for which the replay of Kueue decides whether the pods get nodes."""
        return self.kueue.decided_names if self.kueue else ()
