"""Replays Kueue for the workloads of the manifests: can their queues ever admit them?"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.operated.pod_sets import pod_sets_of, whole_of
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.facts import JobNotAdmitted
from kschedx.changes.detection.pod_counts import pods_would_not
from kschedx.changes.detection.suspects import of_diagnosis
from kschedx.changes.scenarios.pending_pod import pending_summary
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.diagnosis.explain.diagnoses.table import diagnose
from kschedx.diagnosis.explain.kueue.clauses import in_flavors
from kschedx.diagnosis.explain.kueue.diagnoses import AdmissionNotChecked, diagnose_admission
from kschedx.diagnosis.explain.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.explain.kueue.never_admitted import NoWorkload, is_managed
from kschedx.diagnosis.explain.kueue.node_fit import NodeCheck, NodeFit
from kschedx.diagnosis.explain.kueue.owners import Queued, planned_workload, pod_set_of
from kschedx.diagnosis.explain.kueue.view import KueueView
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api import kueue as api
from kschedx.model.api.kueue import LocalQueue, PodSet
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Toleration
from kschedx.model.api.workloads.workload import is_suspended
from kschedx.model.cluster.ownership import Owner, is_one_per_node
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.kueue_integrations import integration_of
from kschedx.model.snapshot.files.convert import WrongTypeError, convert
from kschedx.model.snapshot.kueue_settings import kueue_settings
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.kueue.results import KueueGap

_TIMING: Final = (
    KueueGap.ADMISSION_FAIR_SHARING,
    KueueGap.BLOCK_ADMISSION,
    KueueGap.UNREAD_HOLDERS,
)
"""The gaps that affect when a workload is admitted, but not whether it can be."""
_JOB_RESOURCES: Final = ("JobSet", "RayCluster", "RayJob")
_NO_PODS: Final = (PodSet(count=0),)
"""The pod sets of a resource whose pods are unknown, so that only its queue is checked."""
_LABEL_PLACES: Final = (("spec", "jobTemplate"), (), ("spec", "template"))


class KueueJob(Record):
    """A workload of the manifests that Kueue manages, and what Kueue would do with it."""

    name: ObjectName
    evidence: AdmissionEvidence
    diagnosis: AdmissionDiagnosis
    is_new: bool
    suspended: bool

    @property
    def has_pods(self) -> bool:
        """Whether its pods are known. Those of most custom resources are not."""
        return any(pod_set.count for pod_set in self.evidence.workload.spec.pod_sets)

    def fit_in_any_flavor(self) -> NodeFit | None:
        """Place a suspended Job's pods on empty nodes, as if its flavor tolerated every taint."""
        evidence = self.evidence
        nodes = self.evidence.nodes
        if nodes is None or not self.suspended or evidence.assignment:
            return None
        pods = nodes.pods_of(evidence.workload, evidence.verdict.pod_sets, evidence.snapshot)
        anywhere = [pod.with_spec(tolerations=(Toleration(operator="Exists"),)) for pod in pods]
        running = (view.pod for view in nodes.cluster.pod_views().values())
        return nodes.place(anywhere, (pod for pod in running if not is_one_per_node(pod)))

    def origin(self, headline: str, label: str) -> RiskOrigin:
        """Return an origin that points at the label with its queue."""
        fields = (
            SuspectField((*above, "metadata", "labels", QUEUE_LABEL)) for above in _LABEL_PLACES
        )
        return RiskOrigin(self.name, headline, label, suspects=tuple(fields), about="queue")


class KueueJobs(Record, dict=True):
    """The workloads that Kueue manages."""

    jobs: Sequence[KueueJob]

    @cached_property
    def judged(self) -> Collection[ObjectName]:
        """The new workloads whose pods are placed here, with what their flavors add to them."""
        new = (job for job in self.jobs if job.is_new)
        return {job.name for job in new if job.diagnosis.lasting or job.evidence.fit}

    def never_admitted(self) -> Iterator[RiskOrigin]:
        """Yield each workload that waits until somebody changes it or its queue."""
        for job in (job for job in self.jobs if job.diagnosis.lasting):
            evidence = job.evidence
            diagnosis = job.diagnosis
            each_pod = evidence.queued.integration.admits_each_pod
            what = f"all pods of {job.name}" if each_pod else job.name
            origin = job.origin(f"Kueue would not admit {what}", diagnosis.reason(evidence))
            rows = tuple(diagnosis.rows(evidence))
            yield replace(origin, rows=rows, facts=JobNotAdmitted(evidence, diagnosis))

    def without_nodes(self) -> Iterator[RiskOrigin]:
        """Yield each new workload that can get quota, but not nodes for all pods."""
        for job in (job for job in self.jobs if job.is_new and not job.diagnosis.lasting):
            fit = job.evidence.fit or job.fit_in_any_flavor()
            if fit is not None and fit.unplaced is not None and not fit.rescue_clause:
                count = fit.wanted - fit.placed
                flavors = in_flavors(job.evidence)
                quota = [Row(Label.QUOTA, f"Kueue can admit it{flavors}")] if flavors else []
                yield RiskOrigin(
                    job.name,
                    pods_would_not(count, fit.wanted, job.name, "get a node"),
                    fit.reason,
                    (*pending_summary(fit.unplaced, str(job.name)).rows, *quota),
                    suspects=of_diagnosis(diagnose(fit.unplaced), fit.unplaced),
                    amount=count,
                )

    def not_checked(self) -> Iterator[RiskOrigin]:
        """Yield each workload whose admission or nodes could not be decided."""
        for job in (job for job in self.jobs if job.has_pods and not job.diagnosis.lasting):
            evidence = job.evidence
            headline = f"the admission of {job.name} is not checked"
            gaps = [part for part in evidence.verdict.not_checked if part.decisive]
            if gaps and all(part.gap in _TIMING or part.subject == "Workload" for part in gaps):
                continue
            if isinstance(job.diagnosis, AdmissionNotChecked):
                yield job.origin(headline, job.diagnosis.cause)
            elif job.is_new and job.suspended and evidence.fit is None:
                headline = f"{job.name} is only partly checked"
                yield job.origin(headline, "its pods were not placed on nodes")


class _Submitted(Record):
    name: ObjectName
    metadata: ObjectMeta
    pod_sets: Sequence[PodSet]
    target: Target | None = None
    """None for a custom resource."""


def replay_kueue_jobs(applied: SimulatedApply) -> KueueJobs:
    """Add a Workload for each workload that names a queue, and diagnose each."""
    snapshot = _with_manifests(applied)
    submitted = [*_submitted(applied, snapshot), *_submitted_resources(applied)]
    planned = [planned_workload(s.name.kind, s.metadata, s.pod_sets, snapshot) for s in submitted]
    kueue = KueueView(snapshot.with_objects(planned))
    targets = (job.target for job in submitted if job.target and job.target.change == NEW)
    simulated = [live.key for target in targets for live in applied.pods(target)]
    plane = applied.control_plane
    cluster = applied.world.cluster.without_pods(simulated)
    scaling = plane.autoscaling
    scale_up = (lambda c: scaling.of(c).answer) if scaling else None
    nodes = NodeCheck(cluster, plane.scheduler_for, plane.server, scale_up)
    jobs = []
    for submission, workload in zip(submitted, planned, strict=True):
        item = submission.target.item if submission.target else None
        owner = Owner(submission.name.kind, submission.name.namespace, submission.name.name)
        unmade = AdmissionEvidence(Queued(owner, None, Object(metadata=submission.metadata)), kueue)
        suspended = is_suspended(item)
        if not is_managed(unmade) and not suspended:
            continue
        evidence = AdmissionEvidence(Queued(owner, workload, item), kueue, nodes, alone=True)
        if (missing := NoWorkload.of(unmade)).remedy:
            evidence = unmade
        diagnosis = missing if missing.remedy else diagnose_admission(evidence)
        is_new = submission.target is None or submission.target.change == NEW
        jobs.append(KueueJob(submission.name, evidence, diagnosis, is_new, suspended))
    return KueueJobs(jobs)


def _with_manifests(applied: SimulatedApply) -> Snapshot:
    """Return the cluster with the manifests' objects of Kueue, as its controllers leave them."""
    snapshot = applied.with_non_workloads
    manifests = applied.plan.manifests.objects
    active = api.KueueStatus((api.KueueCondition("Active", "True"),))
    checks = manifests.all(api.AdmissionCheck).items()
    new = (replace(c, status=active) for k, c in checks if not applied.before.get(type(c), k))
    return snapshot.with_objects((*manifests.all(api.ClusterQueue).values(), *new))


def _submitted(applied: SimulatedApply, snapshot: Snapshot) -> Iterator[_Submitted]:
    """Yield the pods and workloads of the manifests that Kueue would put in a queue."""
    manifests = applied.plan.manifests
    enabled = (kueue_settings(snapshot) or api.KueueSettings()).integrations.frameworks
    crons = {ObjectName.of(c): c.spec.job_template.metadata for c in manifests.cron_jobs}
    for target in applied.targets:
        name = target.shown
        item = target.item
        workload = target.workload
        integration = integration_of(name.kind)
        is_job = integration_of(item.kind_name).suspends
        is_enabled = not enabled or integration.framework in enabled
        if not (integration.framework and is_enabled) or (target.before and name.kind == "Pod"):
            continue
        stated = crons.get(name, item.metadata)
        if is_job and workload and target.before:
            if not workload.suspended:
                continue  # it has been admitted, and does not run again
            workload = manifests.objects.get(type(workload), key_of(workload)) or workload
            stated = workload.metadata
        labels = stated.labels if is_job else target.template.metadata.labels | stated.labels
        local = snapshot.get(LocalQueue, f"{name.namespace}/{labels.get(QUEUE_LABEL, 'default')}")
        queue = snapshot.get(api.ClusterQueue, local.spec.cluster_queue) if local else None
        pod_set = pod_set_of(workload) if workload else PodSet(template=target.template)
        if not (QUEUE_LABEL in labels or (is_job and local)) or not pod_set.count:
            continue
        groups = queue.spec.resource_groups if queue else ()
        if integration.admits_each_pod and any(group.flavors[1:] for group in groups):
            pod_set = replace(pod_set, min_count=1)  # each pod may get another flavor
        elif integration.admits_each_group:
            pod_set = PodSet(count=0)  # only the queue is checked
        metadata = replace(stated, name=name.name, namespace=name.namespace, labels=labels)
        yield _Submitted(name, metadata, [pod_set], target)


def _submitted_resources(applied: SimulatedApply) -> Iterator[_Submitted]:
    manifests = applied.plan.manifests
    for change in applied.plan.resources:
        item = change.written[0]
        if QUEUE_LABEL not in item.metadata.labels:
            continue
        is_known = "{{" not in repr(item.spec) and not any(item.unreadable_paths())
        is_known &= item.kind in _JOB_RESOURCES and not item.value("clusterSelector")
        # Kueue resumes a suspended resource when it admits it.
        resumed = replace(item, spec={**item.spec, "suspend": None})
        sets = pod_sets_of([resumed], whole_of(item)) if is_known else ()
        pod_sets = [PodSet(s.place.name, s.replicas, template=s.template) for s in sets]
        yield _Submitted(change.shown, item.metadata, pod_sets or _NO_PODS)
    for custom in (resource for resource in manifests.custom if QUEUE_LABEL in resource.labels):
        try:
            labels = convert({"labels": custom.labels}, ObjectMeta).labels
        except WrongTypeError:
            continue  # it is reported as a custom resource that is not checked
        name = ObjectName(custom.kind, custom.namespace, custom.name)
        metadata = ObjectMeta(name.name, name.namespace, labels=labels)
        yield _Submitted(name, metadata, _NO_PODS)
