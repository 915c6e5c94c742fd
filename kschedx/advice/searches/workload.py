"""Finds the fixes for a workload that is in trouble although it has no Pending pod to explain.

`kschedx why` may find that the API server refuses the workload's pods, that it is suspended, that
it selects no node, or that its pods are not Ready. The diagnosis has manual steps for each case.
This module replaces them with simulated fixes where it can, such as a higher quota or a rollback.
`advise` (`advice/pipeline.py`) calls the methods.
"""

from collections.abc import Callable, Sequence
from functools import cached_property

from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import FixSearch
from kschedx.advice.problem import Problem, is_in_rollout
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_objects_step
from kschedx.advice.remedies.diagnosis_steps.simulated import simulated_step
from kschedx.advice.trials.in_cluster import InCluster
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import scope_for
from kschedx.base.record import replace
from kschedx.diagnosis.diagnoses.workloads.daemons import SelectsNoNode
from kschedx.diagnosis.diagnoses.workloads.dead_nodes import HeldByDeadNode
from kschedx.diagnosis.diagnoses.workloads.refusals import PodSecurityViolated, Refused
from kschedx.diagnosis.diagnoses.workloads.states import (
    PodsNotReady,
    Suspended,
    subject_of,
)
from kschedx.diagnosis.investigation import Investigation
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload, runs_on_schedule
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.pod_counts import (
    jobs_of,
)
from kschedx.model.cluster.workloads.revisions import previous_revision
from kschedx.model.cluster.workloads.workload_progress import (
    outdated_pod_keys,
    started_unready_pods,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.rows.refusals import refusal_reason
lazy from kschedx.advice.remedies.put_back import put_culprits_back
lazy from kschedx.advice.remedies.refusal_search import RefusalSolver
lazy from kschedx.advice.remedies.roll_back import rollback_fix
lazy from kschedx.advice.remedies.untested_way_back import with_untested_ways_back


class WorkloadSearch(FixSearch):
    """The search for a workload that `kschedx why` has diagnosed as a whole, not by a pod."""

    investigation: Investigation
    """The workload's diagnosis, with the evidence for it."""
    make_control_plane: Callable[[], ControlPlane]
    """Creates the model of the scheduler and controllers. Only a simulation calls it."""

    @cached_property
    def problem(self) -> Problem:
        evidence = self.investigation.evidence
        is_refused = isinstance(self.investigation.diagnosis, Refused)
        subject = subject_of(evidence)
        exceeds_quota = bool(subject.pods) and any(
            isinstance(refusal, QuotaRefusal) for refusal in subject.state.not_created
        )
        return Problem(
            cluster=evidence.cluster,
            pod=evidence.pod,
            workload=subject.item if isinstance(subject.item, Workload) else None,
            culprit=self.investigation.culprit,
            obstacles=self.investigation.obstacles,
            can_be_repeated=is_refused and is_in_rollout(subject.item, evidence.snapshot),
            waits_for_old_pods=is_refused,
            exceeds_quota=exceeds_quota,
        )

    def propose(self, review: Review) -> list[Fix]:
        snapshot = self.investigation.evidence.snapshot
        manual = list(map(Fix.of_manual_step, Proposals(self.investigation).manual_steps))
        candidates = self._best_candidates(manual, review)
        culprit = self.investigation.culprit
        change = culprit and culprit.reported_parts and self.investigation.obstacle_search.change
        if change:
            return self._with_untested_ways_back(candidates, change.workload)
        if snapshot.coverage.has_excerpts and candidates != manual:
            # Fields that the snapshot lacks could defeat any simulated fix. So offer only the
            # manual steps, and ask the user to save the complete objects.
            return [*manual, Fix.of_manual_step(save_objects_step(snapshot))]
        return candidates

    def _with_untested_ways_back(self, candidates: list[Fix], workload: Workload) -> list[Fix]:
        pod = _new_pod_of(workload)
        context = InCluster(scope_for(pod, self.investigation.evidence.cluster))
        fixes = with_untested_ways_back(candidates, self.investigation, pod)
        return [fix if fix in candidates else context.price_fix(fix) for fix in fixes]

    @cached_property
    def _plane(self) -> ControlPlane:
        plane = self.make_control_plane()
        plane.known_cluster = self.investigation.evidence.cluster
        return plane

    @cached_property
    def _outcomes(self) -> OutcomeSimulator:
        return OutcomeSimulator(self._plane, self.investigation.evidence.cluster)

    def _best_candidates(self, manual: list[Fix], review: Review) -> list[Fix]:
        """Return the best candidates for the diagnosis: simulated ones, or else `manual`."""
        evidence = self.investigation.evidence
        diagnosis = self.investigation.diagnosis
        workload = _job_if_cron_job(subject_of(evidence).item, evidence.snapshot)
        if isinstance(diagnosis, PodsNotReady):
            candidates = list(map(self._with_patch, manual))
            may_roll_back = diagnosis.in_rollout and diagnosis.is_finding(evidence)
        elif isinstance(diagnosis, Suspended) and (refusal := self._refusal_of_next_run()):
            result = f"this alone is not enough: {refusal_reason(refusal)}"
            steps = Proposals(self.investigation).manual_steps
            return [Fix.of_manual_step(replace(step, expected_result=result)) for step in steps]
        elif isinstance(diagnosis, Refused | Suspended) and isinstance(workload, Workload):
            solver = RefusalSolver(workload, evidence.snapshot, self._plane)
            solved = solver.solve(review, self.investigation)
            scope = solver.scope(is_new_pod=False)
            # A simulation of the command that resumes a CronJob starts no Job, and proves nothing.
            is_cron_job = runs_on_schedule(subject_of(evidence).item)
            outcomes = None if is_cron_job and isinstance(diagnosis, Suspended) else self._outcomes
            candidates = list(map(InCluster(scope, outcomes).price_fix, solved))
            may_roll_back = isinstance(diagnosis, Refused)
        elif isinstance(diagnosis, SelectsNoNode) and isinstance(workload, Workload):
            candidates = self._simulated(manual, _new_pod_of(workload))
            may_roll_back = True
        elif isinstance(diagnosis, HeldByDeadNode):
            return self._simulated(manual, evidence.snapshot.all(Pod)[diagnosis.pods[0]])
        else:
            return manual

        if isinstance(workload, Workload) and (put_back := self._put_back(workload)):
            if isinstance(diagnosis, PodSecurityViolated):  # its own advice lacks the command
                candidates = [fix for fix in candidates if fix.commands or not fix.manual_step]
            candidates = [*put_back, *candidates]
        if not (may_roll_back and isinstance(workload, Rollable)):
            return candidates
        rollback = self._rollback(workload, manual)
        if rollback is None:
            return candidates
        # The examined rollback replaces any that the diagnosis has suggested.
        others = [fix for fix in candidates if UndoRollout not in map(type, fix.all_edits)]
        return [*others, rollback]

    def _refusal_of_next_run(self) -> CreationRefusal | None:
        """Return why a CronJob's next pod would be refused; None if not, or for another kind.

        A made-up Job cannot test the fixes for that: it is not suspended, and may lack fields of
        the CronJob, such as the ServiceAccount.
        """
        evidence = self.investigation.evidence
        cron_job = subject_of(evidence).item
        if not runs_on_schedule(cron_job):
            return None
        admission = Admission(evidence.snapshot, self._plane.server)
        refusals = self._plane.refusals.for_workload(cron_job, admission)
        return next((refusal for refusal in refusals if refusal.is_certain), None)

    def _put_back(self, workload: Workload) -> list[Fix]:
        """Return the fix that takes back the culprits of all obstacles, if there is one."""
        if not self.investigation.obstacles:
            return []
        edit = put_culprits_back(self.investigation)
        pod = _new_pod_of(workload)
        fix = self._outcomes.simulate_fix(Fix((edit,)), pod) if edit else None
        if fix is None or not fix.solves_problem:
            return []
        scope = scope_for(pod, self.investigation.evidence.cluster)
        return [InCluster(scope, self._outcomes).price_fix(fix)]

    def _simulated(self, manual: list[Fix], pod: Pod) -> list[Fix]:
        """Return the manual steps, those with edits simulated for the workload of `pod`."""
        context = InCluster(scope_for(pod, self.investigation.evidence.cluster), self._outcomes)
        fixes = (simulated_step(fix, pod, self._outcomes) for fix in manual)
        return [context.price_fix(fix) if fix.is_simulated else fix for fix in fixes]

    def _with_patch(self, candidate: Fix) -> Fix:
        """Add a patch command to a manual step that corrects a value or changes the strategy.

        The command is derived from a pod that is not Ready. Other candidates stay as they are.
        """
        evidence = self.investigation.evidence
        step = candidate.manual_step
        pod = next(iter(started_unready_pods(subject_of(evidence).pods)), None)
        if (
            pod
            and step
            and any(edit.corrects_misspelling or edit.changes_strategy for edit in step.edits)
        ):
            return InCluster(scope_for(pod, evidence.cluster)).price_fix(candidate)
        return candidate

    def _rollback(self, workload: Rollable, manual: Sequence[Fix]) -> Fix | None:
        """Return the rollback of a rollout that is under way; None if there is none that helps.

        The API server must accept the old pods, and the simulated rollback must complete.
        """
        cluster = self.investigation.evidence.cluster
        pods = subject_of(self.investigation.evidence).pods
        undo = UndoRollout.of(workload, cluster.snapshot)
        previous = previous_revision(workload, cluster.snapshot)
        # A rollout may have stopped all old pods before its first new one was refused.
        is_under_way = not pods or outdated_pod_keys(workload, pods, cluster.snapshot)
        if undo is None or previous is None or not is_under_way:
            return None
        admission = Admission(cluster.snapshot, self._plane.server)
        old_pod = next_pod_of(workload, admission, undo.template)
        refusals = list(
            self._plane.refusals.for_pod(old_pod, previous, Owner.of(workload), admission)
        )
        # A quota with a wrong count refuses the pods of any revision.
        causes = subject_of(self.investigation.evidence).state.not_created
        is_miscounted = any(isinstance(c, QuotaRefusal) and c.is_miscounted for c in causes)
        if is_miscounted or any(refusal.is_certain for refusal in refusals):
            return None
        # A simulation would prove nothing if a refusal that the cluster has reported may apply to
        # the old pods too, or if the revisions differ only in fields that are not simulated.
        if refusals or undo.template == workload.template:
            is_cause = any(
                candidate.repairs_cause for candidate in manual if undo in candidate.all_edits
            )
            return Fix.of_manual_step(undo.as_manual_step(is_cause=is_cause))
        pod = next(iter(started_unready_pods(pods)), _new_pod_of(workload))
        fix = rollback_fix(undo, pod, workload, self._outcomes)
        # The earlier revision of a DaemonSet may select no node either.
        if fix is None or (fix.outcome and not fix.outcome.wanted):
            return None
        return InCluster(scope_for(pod, cluster), self._outcomes).price_fix(fix)


def _new_pod_of(workload: Workload) -> Pod:
    pod = pod_from_template(workload.template, workload, workload.name, {}, "")
    # Only a pod with a uid gets the commands that patch or recreate its Job.
    return replace(pod, metadata=replace(pod.metadata, uid=workload.metadata.uid))


def _job_if_cron_job(item: Object, snapshot: Snapshot) -> Object:
    """Return the object, or for a CronJob the Job that runs now or next."""
    if not isinstance(item, CronJob):
        return item
    metadata = replace(item.metadata, name=f"{item.name}-next")
    next_run = Job(metadata=metadata, spec=item.spec.job_template.spec)
    return next((job for job in jobs_of(item, snapshot) if not job.has_ended), next_run)
