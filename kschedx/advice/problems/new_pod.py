"""NewPodProblem: a pod of the manifests that would get no node, as `check` finds it."""

from collections.abc import Sequence
from functools import partial

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import (
    Cost,
    Edits,
    PodEdit,
    Step,
    Wording,
    apply_all,
    apply_to_workload,
)
from kschedx.advice.fix import Fix
from kschedx.advice.prices import price_for_own_pod, with_price
from kschedx.advice.problems.edit_problem import EditProblem
from kschedx.advice.problems.pod_incident import NewPodIncident
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.advice.trials.review import Review
from kschedx.advice.wording.fixes import word_candidate, wording_for
from kschedx.advice.wording.joint_fixes import with_parts, with_result_row
from kschedx.base.record import cached_property, replace
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.new_pods.pending import PodsWithoutNode
from kschedx.diagnosis.explain.investigation import Investigation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.scenario import PlainChange


class NewPodProblem(EditProblem):
    """The problem of `why`, in the cluster with all manifests applied."""

    found: PodsWithoutNode
    outcomes: Outcomes

    @property
    def _target(self) -> Target:
        return self.found.pending.target

    @cached_property
    def facts(self) -> ProblemFacts:
        evidence = self.found.pending.first.evidence
        stored = _stored(self._target, self.found.applied)
        return ProblemFacts(
            cluster=evidence.cluster,
            pod=evidence.pod,
            evidence=evidence,
            workload=self._target.workload,
            before_change=stored.template if stored else None,
            is_new_workload=stored is None,
        )

    @cached_property
    def wording(self) -> Wording:
        evidence = self.found.pending.first.evidence
        wording = wording_for(evidence.pod, evidence.cluster, new=True)
        return wording_for_target(wording, self._target, self.found.applied)

    def propose(self, review: Review) -> list[Candidate]:
        pod = self.found.pending.first
        # No leads: they rest on events and ages, which a simulated pod does not have.
        investigation = Investigation(pod.evidence, pod.diagnosis, needs=(), leads=())
        incident = NewPodIncident(investigation, pod.scheduler, self.outcomes, review)
        incident.workload = self._target.workload
        incident.more_pods = self.found.not_created
        return [self._for_all_alike(candidate) for candidate in incident.solve()]

    def _for_all_alike(self, candidate: Candidate) -> Candidate:
        """Extend an edit of the template to the other workloads that have the same cause."""
        alike = self.found.alike
        if candidate.harm or not (alike and candidate.complete):
            return candidate
        edits_by_target = [(target, self._edits_for(target, candidate)) for target in alike]
        edited = [(target, edits) for target, edits in edits_by_target if edits]
        if not any(isinstance(edit, PodEdit) for edit in candidate.edits):
            return candidate  # its outcome says whom else it helps
        if not (edited and self._places_all(candidate.edits, edited)):
            return _with_others_left(candidate, alike)

        parts = tuple(self._part(target, edits) for target, edits in edited)
        left = [target for target, edits in edits_by_target if not edits]
        return _with_others_left(replace(candidate, parts=parts), left)

    def _edits_for(self, target: Target, candidate: Candidate) -> Edits:
        if target.workload is None:
            return ()
        stored = _stored(target, self.found.applied)
        alike = (edit.for_workload(target.workload, stored) for edit in candidate.edits)
        return tuple(filter(None, alike))

    def _places_all(self, edits: Edits, others: Sequence[tuple[Target, Edits]]) -> bool:
        """Return whether all these workloads get their nodes, if each has its edits."""
        applied = self.found.applied
        plane = applied.control_plane
        cluster = plane.initial_state(applied.with_non_workloads).cluster
        if not all(edit.can_be_made_in(cluster) for edit in edits):
            return False
        snapshot = apply_all(edits, self.wording.pod, cluster)[1].snapshot
        scenario = PlainChange(plane, snapshot, applied.scenario.change())
        edited = [(self._target, edits), *others]
        for target, own_edits in edited:
            scenario = scenario.amended(target.owner, partial(apply_to_workload, own_edits))

        with Allowance(SearchKind.ROLLOUT_OF_FIX):
            store = scenario.simulate().world.store
            pods = [live for target, _ in edited for live in active_pods_of(target.owner, store)]
            return all(live.node for live in pods if live.active)
        return False

    def _part(self, target: Target, edits: Edits) -> Candidate:
        applied = self.found.applied
        waiting = next(live.pod for live in applied.pods(target) if not live.node)
        cluster = self.found.pending.first.evidence.cluster
        wording = wording_for_target(wording_for(waiting, cluster, new=True), target, applied)
        return without_own_pod(price_for_own_pod(Candidate(edits), wording), waiting)

    def simulate(self, candidate: Candidate) -> Candidate:
        return without_own_pod(with_price(candidate, self.wording), self.wording.pod)

    def word(self, candidate: Candidate) -> Fix:
        fix = word_candidate(candidate, self.wording)
        if not candidate.parts:
            return fix
        contexts = [part.context or self.wording for part in candidate.parts]
        parts = map(word_candidate, candidate.parts, contexts)
        names = [top_workload(words.pod, words.cluster.snapshot).name for words in contexts]
        count = format_count(len(names) + 1, "workload")
        return with_parts(
            with_result_row(fix, f"the pods of all {count} are scheduled"), list(parts), names
        )


def _with_others_left(candidate: Candidate, left: Sequence[Target]) -> Candidate:
    if not left:
        return candidate
    names = join_few_names([target.shown.name for target in left])
    note = Row(Label.NOTE, f"{names} {inflect(len(left), 'keeps', 'keep')} that risk")
    return replace(candidate, still_at_risk=len(left)).with_rows(note)


def _stored(target: Target, applied: SimulatedApply) -> Workload | None:
    """Return a written workload as the cluster has it. For a CronJob, that is its next Job."""
    name = target.shown
    if name.kind == CronJob.kind_name:
        cron_job = applied.before.get(CronJob, f"{name.namespace}/{name.name}")
        return cron_job.next_run() if cron_job else None
    return target.before if isinstance(target.before, Workload) else None


def wording_for_target(wording: Wording, target: Target, applied: SimulatedApply) -> Wording:
    """Return the words for a new pod. They name a CronJob, and not the Job that stands for it."""
    cron_jobs = applied.plan.manifests.cron_jobs
    cron_job = next((each for each in cron_jobs if ObjectName.of(each) == target.shown), None)
    if cron_job is None:
        return wording
    owner = OwnerReference(
        cron_job.kind_name, cron_job.name, cron_job.metadata.uid, controller=True
    )
    pod = replace(wording.pod, metadata=replace(wording.pod.metadata, owner_references=(owner,)))
    cluster = wording.cluster.with_objects([cron_job])
    return wording_for(pod, cluster, new=True, baseline=wording.baseline)


def without_own_pod(fix: Candidate, pod: Pod) -> Candidate:
    """Return the fix without the commands that delete or inspect the pod.

    The pod exists only in the simulation, so these commands would fail.
    """

    def needs_pod(step: Step) -> bool:
        return pod.key in (*step.deleted_pods, step.checked_pod)

    steps = (
        step
        if step.edit and step.edit.cost is Cost.NODE_ADDED
        else replace(step, command="" if needs_pod(step) else step.command, confirm="")
        for step in fix.steps
        if step.code != RecreatePods.code or step.code in fix.codes
    )
    return replace(fix, steps=tuple(steps))
