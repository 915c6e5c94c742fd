"""Replays Kueue for the workloads of the manifests: can their queues ever admit them?

For example, a Job that asks for more GPUs than its ClusterQueue has would stay suspended forever.
This module builds the Workload object that Kueue would create for each job, and diagnoses it like a
real one. A job that only has to wait for its turn is not reported.

The evidence has a `node_fit` if the job's pods were tried on the nodes.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.operated.pod_sets import pod_sets_of, whole_of
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.facts import JobNotAdmitted
from kschedx.changes.detection.pod_counts import format_pods_would_not
from kschedx.changes.detection.suspects import fields_for_diagnosis
from kschedx.changes.scenarios.pending_pod import pending_summary
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.kueue.clauses import in_flavors
from kschedx.diagnosis.kueue.diagnoses import AdmissionNotChecked, diagnose_admission
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.kueue.never_admitted import NoWorkload, is_namespace_managed
from kschedx.diagnosis.kueue.node_fit import NodeCheck, NodeFit
from kschedx.diagnosis.kueue.owners import QueuedJob, planned_workload, pod_set_of
from kschedx.diagnosis.kueue.view import KueueView
from kschedx.model.api import kueue as api
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.kueue import LocalQueue, PodSet
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Toleration
from kschedx.model.api.workloads.workload import is_suspended
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node
from kschedx.model.ecosystem.kueue_integrations import integration_of
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.kueue.results import KueueGap
from kschedx.rows.row import Label, Row

_TIMING_GAPS: Final = (
    KueueGap.ADMISSION_FAIR_SHARING,
    KueueGap.BLOCK_ADMISSION,
    KueueGap.UNREAD_HOLDERS,
)
"""The limits of the replay that affect when a workload is admitted, but not whether it can be."""
_JOB_RESOURCES: Final = ("JobSet", "RayCluster", "RayJob")
"""The custom resources for which the pod sets of Kueue's Workload are worked out."""
_NO_PODS: Final = (PodSet(count=0),)
"""The pod sets of a resource whose pods are unknown, so that only its queue is checked."""
_QUEUE_LABEL_PARENTS: Final = (("spec", "jobTemplate"), (), ("spec", "template"))
"""The paths in a manifest whose `metadata` may have the label that names the queue."""


class KueueJob(Record):
    """A workload of the manifests that Kueue manages, and what Kueue would do with it."""

    name: ObjectName
    evidence: AdmissionEvidence
    diagnosis: AdmissionDiagnosis
    is_new: bool
    suspended: bool

    @property
    def has_pods(self) -> bool:
        """Whether the job's pods are known. The pods of most custom resources are not."""
        return any(pod_set.count for pod_set in self.evidence.workload.spec.pod_sets)

    def fit_in_any_flavor(self) -> NodeFit | None:
        """Return how a suspended Job's pods would fit the nodes in the best case.

        This is for a job whose flavor is not known. A flavor may add tolerations, so the pods
        tolerate every taint here, and the nodes have only their DaemonSets' pods. Return None if
        the job is not suspended, if its flavors are known, or if nodes cannot be checked.
        """
        evidence = self.evidence
        nodes = self.evidence.node_check
        if nodes is None or not self.suspended or evidence.assignment:
            return None
        pods = nodes.pods_of(evidence.workload, evidence.verdict.pod_sets, evidence.snapshot)
        tolerant_pods = [
            pod.with_spec(tolerations=(Toleration(operator="Exists"),)) for pod in pods
        ]
        running = (view.pod for view in nodes.cluster.pod_views().values())
        pods_to_remove = (pod for pod in running if not is_one_per_node(pod))
        return nodes.place(tolerant_pods, pods_to_remove)

    def origin_at_queue_label(self, headline: str, label: str) -> RiskOrigin:
        """Return a problem of this job that is reported at the line of its queue label.

        `headline` says what would happen, and `label` is the cause in a few words.
        """
        fields = (
            SuspectField((*parent, "metadata", "labels", QUEUE_LABEL))
            for parent in _QUEUE_LABEL_PARENTS
        )
        return RiskOrigin(self.name, headline, label, suspect_fields=tuple(fields), about="queue")


class KueueJobs(Record, dict=True):
    """All workloads of the manifests that Kueue manages, with queries for their problems."""

    jobs: Sequence[KueueJob]

    @cached_property
    def decided_names(self) -> Collection[ObjectName]:
        """The new workloads that are never admitted, or whose pods this replay has placed on nodes.

        The replay knows the node selectors and tolerations that a flavor adds to the pods, so its
        answer replaces that of the ordinary simulation.
        """
        new = (job for job in self.jobs if job.is_new)
        return {job.name for job in new if job.diagnosis.is_permanent or job.evidence.node_fit}

    @cached_property
    def never_admitted(self) -> Sequence[RiskOrigin]:
        """The workloads that wait until somebody changes them or their queue."""
        return list(self._never_admitted())

    @cached_property
    def without_nodes(self) -> Sequence[RiskOrigin]:
        """The new workloads that can get quota, but not nodes for all pods."""
        return list(self._without_nodes())

    def _never_admitted(self) -> Iterator[RiskOrigin]:
        for job in self.jobs:
            if not job.diagnosis.is_permanent:
                continue
            evidence = job.evidence
            diagnosis = job.diagnosis
            admits_each_pod = evidence.queued_job.integration.admits_each_pod
            what = f"all pods of {job.name}" if admits_each_pod else job.name
            origin = job.origin_at_queue_label(
                f"Kueue would not admit {what}", diagnosis.reason(evidence)
            )
            rows = tuple(diagnosis.rows(evidence))
            yield replace(origin, rows=rows, facts=JobNotAdmitted(evidence, diagnosis))

    def _without_nodes(self) -> Iterator[RiskOrigin]:
        for job in self.jobs:
            if not job.is_new or job.diagnosis.is_permanent:
                continue
            fit = job.evidence.node_fit or job.fit_in_any_flavor()
            # A rescue is a preemption, or a node that an autoscaler adds.
            if fit is None or fit.unplaced_evidence is None or fit.rescue_clause:
                continue
            missing = fit.pod_count - fit.placed_count
            flavors = in_flavors(job.evidence)
            quota_rows = [Row(Label.QUOTA, f"Kueue can admit it{flavors}")] if flavors else []
            yield RiskOrigin(
                job.name,
                format_pods_would_not(missing, fit.pod_count, job.name, "get a node"),
                fit.reason,
                (*pending_summary(fit.unplaced_evidence, str(job.name)).rows, *quota_rows),
                suspect_fields=fields_for_diagnosis(
                    diagnose(fit.unplaced_evidence), fit.unplaced_evidence
                ),
                amount=missing,
            )

    def not_checked(self) -> Iterator[RiskOrigin]:
        """Yield each workload whose admission or nodes could not be decided."""
        for job in self.jobs:
            if not job.has_pods or job.diagnosis.is_permanent:
                continue
            evidence = job.evidence
            headline = f"the admission of {job.name} is not checked"
            # A gap that leaves the verdict on quota certain only deserves a note.
            gaps = [part for part in evidence.verdict.not_checked if part.makes_verdict_uncertain]
            # Other Workloads that were not read affect only when this job gets its turn.
            if gaps and all(
                part.gap in _TIMING_GAPS or part.subject == "Workload" for part in gaps
            ):
                continue
            if isinstance(job.diagnosis, AdmissionNotChecked):
                yield job.origin_at_queue_label(headline, job.diagnosis.cause)
            elif job.is_new and job.suspended and evidence.node_fit is None:
                headline = f"{job.name} is only partly checked"
                yield job.origin_at_queue_label(headline, "its pods were not placed on nodes")


class _SubmittedJob(Record):
    """A job of the manifests that goes into a queue, with what Kueue's Workload is made from."""

    name: ObjectName
    metadata: ObjectMeta
    pod_sets: Sequence[PodSet]
    target: Target | None = None
    """The job as a workload of the simulation; None for a custom resource."""


def replay_kueue_jobs(applied: SimulatedApply) -> KueueJobs:
    """Create Kueue's Workload for each job of the manifests that has a queue, and diagnose it."""
    snapshot = _with_written_kueue_objects(applied)
    submitted = [*_submitted_workloads(applied, snapshot), *_submitted_resources(applied)]
    workloads = [
        planned_workload(job.name.kind, job.metadata, job.pod_sets, snapshot) for job in submitted
    ]
    kueue = KueueView(snapshot.with_objects(workloads))
    nodes = _node_check(applied, submitted)
    jobs = []
    for submission, workload in zip(submitted, workloads, strict=True):
        item = submission.target.item if submission.target else None
        owner = Owner(submission.name.kind, submission.name.namespace, submission.name.name)
        suspended = is_suspended(item)
        # First ask whether Kueue would create a Workload at all.
        queued = QueuedJob(owner, None, Object(metadata=submission.metadata))
        without_workload = AdmissionEvidence(queued, kueue)
        if not is_namespace_managed(without_workload) and not suspended:
            continue  # Kueue ignores this namespace, so the job simply runs
        no_workload = NoWorkload.of(without_workload)
        diagnosis: AdmissionDiagnosis
        if no_workload.remedy:  # a known cause, such as a missing priority class
            evidence = without_workload
            diagnosis = no_workload
        else:
            # With `ignores_other_jobs`, the pods need only fit once other jobs have ended.
            evidence = AdmissionEvidence(
                QueuedJob(owner, workload, item), kueue, nodes, ignores_other_jobs=True
            )
            diagnosis = diagnose_admission(evidence)
        is_new = submission.target is None or submission.target.difference == NEW
        jobs.append(KueueJob(submission.name, evidence, diagnosis, is_new, suspended))
    return KueueJobs(jobs)


def _node_check(applied: SimulatedApply, submitted: Sequence[_SubmittedJob]) -> NodeCheck:
    """Return the test of whether admitted pods fit the nodes, in the cluster after the apply."""
    # The simulation has created the pods of these new jobs already. They must not count twice.
    new_targets = (job.target for job in submitted if job.target and job.target.difference == NEW)
    simulated_keys = [live.key for target in new_targets for live in applied.pods(target)]
    plane = applied.control_plane
    cluster = applied.world.cluster.without_pods(simulated_keys)
    autoscaling = plane.autoscaling
    scale_up = (lambda view: autoscaling.model_for(view).predict_scale_up) if autoscaling else None
    return NodeCheck(cluster, plane.scheduler_for, plane.server, scale_up)


def _with_written_kueue_objects(applied: SimulatedApply) -> Snapshot:
    """Return the cluster with the ClusterQueues and AdmissionChecks of the manifests."""
    snapshot = applied.with_non_workloads
    manifests = applied.plan.manifests.applied_objects
    # A manifest has no status. Assume that the controller of a new check marks it as active.
    active = api.KueueStatus((api.KueueCondition("Active", "True"),))
    new_checks = (
        replace(check, status=active)
        for key, check in manifests.all(api.AdmissionCheck).items()
        if not applied.before.get(type(check), key)
    )
    return snapshot.with_objects((*manifests.all(api.ClusterQueue).values(), *new_checks))


def _submitted_workloads(applied: SimulatedApply, snapshot: Snapshot) -> Iterator[_SubmittedJob]:
    """Yield the pods and workloads of the manifests that Kueue would put in a queue."""
    manifests = applied.plan.manifests
    frameworks = (kueue_settings(snapshot) or api.KueueSettings()).integrations.frameworks
    job_metadata_by_cron_job = {
        ObjectName.of(cron_job): cron_job.spec.job_template.metadata
        for cron_job in manifests.cron_jobs
    }
    for target in applied.targets:
        name = target.shown_name
        item = target.item
        workload = target.workload
        integration = integration_of(name.kind)
        # Kueue suspends a job as a whole. For other kinds, it holds back the pods with a gate.
        is_job = integration_of(item.kind_name).suspends
        is_enabled = not frameworks or integration.framework in frameworks
        is_existing_pod = target.stored and name.kind == "Pod"
        if not (integration.framework and is_enabled) or is_existing_pod:
            continue

        metadata = job_metadata_by_cron_job.get(name, item.metadata)
        if is_job and workload and target.stored:
            if not workload.suspended:
                continue  # it has been admitted, and does not run again
            workload = manifests.applied_objects.get(type(workload), key_of(workload)) or workload
            metadata = workload.metadata
        labels = metadata.labels if is_job else target.template.metadata.labels | metadata.labels

        # A job without the label goes to the LocalQueue "default", if its namespace has one.
        local_queue_name = labels.get(QUEUE_LABEL, "default")
        local_queue = snapshot.get(LocalQueue, f"{name.namespace}/{local_queue_name}")
        pod_set = pod_set_of(workload) if workload else PodSet(template=target.template)
        has_queue = QUEUE_LABEL in labels or (is_job and local_queue)
        if not has_queue or not pod_set.count:
            continue
        if integration.admits_each_pod and _has_several_flavors(local_queue, snapshot):
            pod_set = replace(pod_set, min_count=1)  # each pod may get another flavor
        elif integration.admits_each_group:
            pod_set = PodSet(count=0)  # only the queue is checked
        metadata = replace(metadata, name=name.name, namespace=name.namespace, labels=labels)
        yield _SubmittedJob(name, metadata, [pod_set], target)


def _has_several_flavors(local_queue: LocalQueue | None, snapshot: Snapshot) -> bool:
    """Return whether the ClusterQueue behind a LocalQueue offers a resource in several flavors."""
    if not local_queue:
        return False
    cluster_queue = snapshot.get(api.ClusterQueue, local_queue.spec.cluster_queue)
    groups = cluster_queue.spec.resource_groups if cluster_queue else ()
    return any(len(group.flavors) > 1 for group in groups)


def _submitted_resources(applied: SimulatedApply) -> Iterator[_SubmittedJob]:
    """Yield the custom resources of the manifests that name a queue, such as a RayJob."""
    manifests = applied.plan.manifests
    for change in applied.plan.resource_changes:
        item = change.written_resources[0]
        if QUEUE_LABEL not in item.metadata.labels:
            continue
        # "{{" begins a placeholder that is not filled in yet.
        is_readable = "{{" not in repr(item.spec) and not any(item.unreadable_paths())
        # A RayJob with a clusterSelector runs on an existing Ray cluster.
        has_own_pods = item.kind in _JOB_RESOURCES and not item.value("clusterSelector")
        # Kueue resumes a suspended resource when it admits it.
        resumed = replace(item, spec={**item.spec, "suspend": None})
        parts = pod_sets_of([resumed], whole_of(item)) if is_readable and has_own_pods else ()
        pod_sets = [
            PodSet(part.resource_part.name, part.replicas, template=part.template) for part in parts
        ]
        yield _SubmittedJob(change.shown_name, item.metadata, pod_sets or _NO_PODS)

    # These are of kinds that kschedx does not know, so only their queue can be checked.
    for custom in manifests.custom_resources:
        if QUEUE_LABEL not in custom.labels:
            continue
        try:
            labels = convert({"labels": custom.labels}, ObjectMeta).labels
        except WrongTypeError:
            continue  # it is reported as a custom resource that is not checked
        name = ObjectName(custom.kind, custom.namespace, custom.name)
        metadata = ObjectMeta(name.name, name.namespace, labels=labels)
        yield _SubmittedJob(name, metadata, _NO_PODS)
