"""Finds the fixes for a new pod that would get no node if the manifests were applied.

`kschedx check` simulates the apply, and this module then asks the same remedies as `kschedx why`
does for a real Pending pod. The pod exists only in the simulation, so no command may name it. If
several workloads fail for the same cause, one fix edits them all. A `Target` is a workload or pod
in the manifests.
"""

from collections.abc import Sequence
from functools import cached_property, partial

from kschedx.advice.deliver import deliver
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import (
    Cost,
    Edits,
    FixScope,
    PodEdit,
    apply_all,
    apply_to_workload,
)
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.prices import with_price
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.searches.pod_remedies import NewPodRemedySearch
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import scope_for
from kschedx.advice.wording.joint_fixes import (
    with_result_row,
    with_steps_of_parts,
    with_words_of_parts,
)
from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.facts import PodsWithoutNode
from kschedx.diagnosis.investigation import Investigation
from kschedx.model.api.meta import OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.scenario import PlainChange
from kschedx.rows.row import Label, Row


class NewPodSearch(FixSearch):
    """The search for a pod that is Pending once all manifests are applied in a simulation."""

    finding: PodsWithoutNode
    """The finding: the pods without a node, and the other workloads with the same cause."""
    outcomes: OutcomeSimulator
    """The simulator that tells how far the workload gets with some edits."""

    @property
    def _target(self) -> Target:
        return self.finding.target

    @cached_property
    def problem(self) -> Problem:
        pod = self.finding.first_pod
        stored = _workload_in_cluster(self._target, self.finding.applied)
        return Problem(
            cluster=pod.evidence.cluster,
            pod=pod.evidence.pod,
            workload=self._target.workload,
            change=UserChange(
                template_before=stored.template if stored else None, creates_workload=stored is None
            ),
            # Leads (findings on which component is at fault) rest on events and ages, which a
            # simulated pod does not have.
            investigation=Investigation(pod.evidence, pod.diagnosis, needs=(), leads=()),
        )

    @cached_property
    def _scope(self) -> FixScope:
        evidence = self.finding.first_pod.evidence
        scope = scope_for(evidence.pod, evidence.cluster, is_new_pod=True)
        return scope_for_target(scope, self._target, self.finding.applied)

    def propose(self, review: Review) -> list[Fix]:
        scheduler = self.finding.first_pod.scheduler
        search = NewPodRemedySearch(review, scheduler, self.outcomes)
        search.more_pods = self.finding.uncreated_pod_count
        context = _ForNewPod(self._scope)
        fixes = (replace(fix, context=context) for fix in search.solve())
        return list(map(self._extend_to_other_workloads, fixes))

    def _extend_to_other_workloads(self, candidate: Fix) -> Fix:
        """Extend an edit of the template to the other workloads that have the same cause."""
        others = self.finding.with_same_diagnosis
        if candidate.reason_to_avoid or not (others and candidate.solves_problem):
            return candidate
        edits_by_target = [(target, self._edits_for(target, candidate)) for target in others]
        edited = [(target, edits) for target, edits in edits_by_target if edits]
        if not any(isinstance(edit, PodEdit) for edit in candidate.edits):
            return candidate  # it changes the cluster, and its outcome says whom else that helps
        if not (edited and self._places_all(candidate.edits, edited)):
            return _note_unhelped_workloads(candidate, others)

        parts = tuple(self._part_for_workload(target, edits) for target, edits in edited)
        unedited = [target for target, edits in edits_by_target if not edits]
        context = _ForNewPod(self._scope, parts=parts)
        return _note_unhelped_workloads(replace(candidate, context=context), unedited)

    def _edits_for(self, target: Target, candidate: Fix) -> Edits:
        """Return the candidate's edits, adapted to another workload; empty if none applies."""
        if target.workload is None:
            return ()
        stored = _workload_in_cluster(target, self.finding.applied)
        adapted = (edit.for_workload(target.workload, stored) for edit in candidate.edits)
        return tuple(filter(None, adapted))

    def _places_all(self, edits: Edits, others: Sequence[tuple[Target, Edits]]) -> bool:
        """Simulate the apply with the edits, and return whether all edited workloads get nodes.

        `edits` are for this problem's workload, and `others` has those of each other workload.
        """
        applied = self.finding.applied
        control_plane = applied.control_plane
        cluster = control_plane.initial_state(applied.with_non_workloads).cluster
        if not all(edit.can_be_made_in(cluster) for edit in edits):
            return False
        _, edited_cluster = apply_all(edits, self._scope.pod, cluster)
        scenario = PlainChange(control_plane, edited_cluster.snapshot, applied.scenario.change())
        edited = [(self._target, edits), *others]
        for target, target_edits in edited:
            scenario = scenario.with_amended_workload(
                target.owner, partial(apply_to_workload, target_edits)
            )

        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            store = scenario.simulate().world.store
            pods = [live for target, _ in edited for live in active_pods_of(target.owner, store)]
            return all(live.node for live in pods if live.active)
        return False  # the simulation has used up its allowance of work, which ends the block

    def _part_for_workload(self, target: Target, edits: Edits) -> tuple[str, Fix]:
        """Return another workload's name, and the delivered part of a fix that edits it."""
        applied = self.finding.applied
        waiting = next(live.pod for live in applied.pods(target) if not live.node)
        cluster = self.finding.first_pod.evidence.cluster
        scope = scope_for_target(scope_for(waiting, cluster, is_new_pod=True), target, applied)
        context = _ForNewPod(scope)
        name = top_workload(scope.pod, scope.cluster.snapshot).name
        return name, context.deliver(Fix(edits, context=context))


class _ForNewPod(InCluster):
    """The context of the fixes for a pod that exists only in the simulation."""

    parts: Sequence[tuple[str, Fix]] = ()
    """The same fix for each other workload with the same cause, by the workload's name."""

    def deliver(self, fix: Fix) -> Fix:
        fix = without_commands_on_pod(with_price(fix, self.scope), self.scope.pod)
        return with_steps_of_parts(deliver(fix, self.scope), self.parts)

    def describe(self, fix: Fix) -> Fix:
        fix = super().describe(fix)
        if not self.parts:
            return fix
        count = format_count(len(self.parts) + 1, "workload")
        return with_words_of_parts(
            with_result_row(fix, f"the pods of all {count} are scheduled"),
            [part.context.describe(part.with_delivery(rows=())) for _, part in self.parts],
        )


def _note_unhelped_workloads(candidate: Fix, unhelped: Sequence[Target]) -> Fix:
    """Return the candidate with a note on the workloads in `unhelped`, which it does not help."""
    if not unhelped:
        return candidate
    names = join_few_names([target.shown_name.name for target in unhelped])
    note = Row(Label.NOTE, f"{names} {inflect(len(unhelped), 'keeps', 'keep')} that risk")
    return candidate.with_trial(still_at_risk=len(unhelped)).with_rows(note)


def _workload_in_cluster(target: Target, applied: SimulatedApply) -> Workload | None:
    """Return the target's workload as the cluster has it now; None if the manifests create it.

    For a CronJob, that is the Job of its next run.
    """
    name = target.shown_name
    if name.kind == CronJob.kind_name:
        cron_job = applied.before.get(CronJob, f"{name.namespace}/{name.name}")
        return cron_job.next_run() if cron_job else None
    return target.stored if isinstance(target.stored, Workload) else None


def scope_for_target(scope: FixScope, target: Target, applied: SimulatedApply) -> FixScope:
    """Return the context for describing the fixes of a target's new pod.

    The simulation runs a Job in place of a CronJob, but the user's manifest is the CronJob. So the
    pod gets that as its owner. For other targets, `scope` is returned as it is.
    """
    cron_jobs = applied.plan.manifests.cron_jobs
    cron_job = next((each for each in cron_jobs if ObjectName.of(each) == target.shown_name), None)
    if cron_job is None:
        return scope
    owner = OwnerReference(
        cron_job.kind_name, cron_job.name, cron_job.metadata.uid, controller=True
    )
    pod = replace(scope.pod, metadata=replace(scope.pod.metadata, owner_references=(owner,)))
    cluster = scope.cluster.with_objects([cron_job])
    return scope_for(pod, cluster, is_new_pod=True, outcome_without_fix=scope.outcome_without_fix)


def without_commands_on_pod(fix: Fix, pod: Pod) -> Fix:
    """Return the fix without the commands that delete or inspect the pod.

    The pod exists only in the simulation, so these commands would fail.
    """
    steps = []
    for step in fix.steps:
        # Such a step only follows from the edits: it deletes the pod to give it the new template.
        if step.code == RecreatePods.code and step.code not in fix.codes:
            continue
        if step.edit and step.edit.cost is Cost.NODE_ADDED:
            steps.append(step)  # it adds nodes, so its commands do not name the pod
            continue
        needs_pod = pod.key in (*step.deleted_pods, step.required_pending_pod)
        steps.append(
            replace(
                step, command=NO_COMMAND if needs_pod else step.command, confirm_command=NO_COMMAND
            )
        )
    return fix.with_steps(steps)
