"""WorkloadProblem: a workload that is refused, suspended, or stuck on pods that are not Ready."""

from collections.abc import Callable, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import AdviceProblem
from kschedx.advice.prices import price_for_own_pod
from kschedx.advice.remedies.diagnosis_steps.proposals import Proposals
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step
from kschedx.advice.repetition import Repetition
from kschedx.advice.trials.facts import ProblemFacts, is_in_rollout
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import word_candidate, wording_for
from kschedx.base.record import cached_property, replace
from kschedx.diagnosis.explain.diagnoses.workloads.refusals import Refused
from kschedx.diagnosis.explain.diagnoses.workloads.states import (
    PodsNotReady,
    SelectsNoNode,
    Suspended,
    subject_of,
)
from kschedx.diagnosis.explain.investigation import Investigation
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.revisions import previous_revision
from kschedx.model.cluster.workload import (
    jobs_of,
)
from kschedx.model.cluster.workload_progress import outdated, unready
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.control_plane import ControlPlane


class WorkloadProblem(AdviceProblem):
    """The problem of `why` for a workload itself."""

    found: Investigation
    make_plane: Callable[[], ControlPlane]

    @cached_property
    def facts(self) -> ProblemFacts:
        evidence = self.found.evidence
        is_refused = isinstance(self.found.diagnosis, Refused)
        subject = subject_of(evidence)
        return ProblemFacts(
            cluster=evidence.cluster,
            pod=evidence.pod,
            workload=subject.item if isinstance(subject.item, Workload) else None,
            culprit=self.found.culprit,
            can_be_repeated=is_refused
            and is_in_rollout(subject_of(evidence).item, evidence.snapshot),
            waits_for_old_pods=is_refused,
            exceeds_quota=bool(subject.pods)
            and any(isinstance(each, QuotaRefusal) for each in subject.state.not_created),
        )

    def propose(self, review: Review) -> list[Candidate]:
        snapshot = self.found.evidence.snapshot
        manual = list(map(Candidate.of_manual_step, Proposals(self.found).manual_steps))
        found = self._tested(manual, review)
        if snapshot.unknown and found != manual:  # any of them could be defeated
            return [*manual, Candidate.of_manual_step(save_step(snapshot))]
        return found

    def repeat(self, candidate: Candidate) -> Repetition | None:
        if candidate.context is None:
            return None
        outcomes = Outcomes(self._plane, self.found.evidence.cluster)
        return outcomes.repeat(candidate.edits, candidate.context.pod)

    def word(self, candidate: Candidate) -> Fix:
        return (
            word_candidate(candidate, candidate.context) if candidate.context else Fix.of(candidate)
        )

    @cached_property
    def _plane(self) -> ControlPlane:
        plane = self.make_plane()
        plane.known_cluster = self.found.evidence.cluster
        return plane

    def _tested(self, manual: list[Candidate], review: Review) -> list[Candidate]:
        evidence = self.found.evidence
        diagnosis = self.found.diagnosis
        item = _with_next_run(subject_of(evidence).item, evidence.snapshot)
        if isinstance(diagnosis, PodsNotReady):
            found = list(map(self._with_patch, manual))
            may_roll_back = diagnosis.in_rollout and diagnosis.is_finding(evidence)
        elif isinstance(diagnosis, Refused | Suspended) and isinstance(item, Workload):
            from kschedx.advice.remedies.refusal_search import RefusalSolver

            solver = RefusalSolver(item, evidence.snapshot, self._plane)
            solved = solver.solve(review, self.found)
            words = solver.wording(new=False)
            found = [price_for_own_pod(each, words) for each in solved]
            may_roll_back = isinstance(diagnosis, Refused)
        elif isinstance(diagnosis, SelectsNoNode):
            found = manual
            may_roll_back = True
        else:
            return manual
        if may_roll_back and isinstance(item, Rollable) and (undo := self._rollback(item, manual)):
            return [*(each for each in found if UndoRollout not in map(type, each.all_edits)), undo]
        return found

    def _with_patch(self, candidate: Candidate) -> Candidate:
        """Give a corrected value or a strategy its command, which is made for one of the pods."""
        evidence = self.found.evidence
        step = candidate.manual_step
        pod = next(iter(unready(subject_of(evidence).pods)), None)
        if pod and step and any(edit.corrects or edit.changes_strategy for edit in step.edits):
            return price_for_own_pod(candidate, wording_for(pod, evidence.cluster))
        return candidate

    def _rollback(self, item: Rollable, manual: Sequence[Candidate]) -> Candidate | None:
        """Return the rollback of a stuck rollout, if the old pods are accepted and it completes."""
        from kschedx.advice.remedies.roll_back import rollback_fix
        from kschedx.replay.simulate.controllers.templates import pod_from_template

        cluster = self.found.evidence.cluster
        pods = subject_of(self.found.evidence).pods
        undo = UndoRollout.of(item, cluster.snapshot)
        previous = previous_revision(item, cluster.snapshot)
        # A rollout may have stopped all old pods before its first new one was refused.
        is_under_way = not pods or outdated(item, pods, cluster.snapshot)
        if undo is None or previous is None or not is_under_way:
            return None
        admission = Admission(cluster.snapshot, self._plane.server)
        old = next_pod_of(item, admission, undo.template)
        recorded = list(self._plane.refusals.of_pod(old, previous, Owner.of(item), admission))
        if any(refusal.is_certain for refusal in recorded):
            return None
        # A record may be uncertain, and the revisions may differ only in what is not simulated.
        if recorded or undo.template == item.template:
            is_cause = any(each.repairs_cause for each in manual if undo in each.all_edits)
            return Candidate.of_manual_step(undo.as_manual_step(is_cause=is_cause))
        new = pod_from_template(item.template, item, item.name, {}, "")
        pod = next(iter(unready(pods)), new)
        fix = rollback_fix(undo, pod, item, Outcomes(self._plane, cluster))
        return fix and price_for_own_pod(fix, wording_for(pod, cluster))


def _with_next_run(item: Object, snapshot: Snapshot) -> Object:
    """Return the object, or for a CronJob the Job that runs now or next."""
    if not isinstance(item, CronJob):
        return item
    metadata = replace(item.metadata, name=f"{item.name}-next")
    next_run = Job(metadata=metadata, spec=item.spec.job_template.spec)
    return next((job for job in jobs_of(item, snapshot) if not job.has_ended), next_run)
