"""The diagnoses of workloads that Kueue does not admit, however much quota is free.

Each class is one answer to "why is my Job still suspended?", such as "namespace ml has no
LocalQueue gpu". Its `recognize` returns an instance if the diagnosis applies to the evidence, which
holds kschedx's computation of what Kueue would decide. `reason`, `rows` and `outlook` then give the
answer's headline, its labelled lines, and what happens if nobody acts.
"""

import enum
from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.base.words import as_sentence, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.kueue import clauses
from kschedx.diagnosis.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.kueue.owners import GROUP_LABEL, PRIORITY_LABEL, QueuedJob
from kschedx.diagnosis.kueue.rows import (
    admission_check_rows,
    flavor_rows,
    quota_rows,
)
from kschedx.model.api import selectors
from kschedx.model.api.core import Namespace
from kschedx.model.api.kueue import ClusterQueue, WorkloadPriorityClass
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.optional import GATED_BY_ANNOTATION, GROUP_SIZE_ANNOTATION, QUEUE_LABEL
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.wording.units import Unit
from kschedx.replay.kueue.results import AboveMaximum, FlavorLabels, FlavorTaint, QueueObstacle
from kschedx.rows.row import Label, Row


class NoWorkload(AdmissionDiagnosis):
    """Kueue has made no Workload for a suspended Job or a gated pod, so nothing is in a queue."""

    code = "no-workload"
    helps = "Create the missing priority class or pods, or read Kueue's log."
    fixed_reason = "{cause}"
    fixed_shared_reason = "it has no Workload in Kueue: {cause}"
    is_permanent = True
    state: ClassVar[str] = "has no Workload in Kueue"

    cause: str
    remedy: str = ""
    """A sentence on what to do; empty if the cause is not known."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        if evidence.queued_job.workload is None and clauses.workloads_read(evidence.snapshot):
            return cls.of(evidence)
        return None

    @classmethod
    def of(cls, evidence: AdmissionEvidence) -> Self:
        """Find out why Kueue makes no Workload. Without a known cause, `remedy` is empty."""
        cause, remedy, _ = why_no_workload(evidence)
        return cls(cause, as_sentence(remedy) if remedy else "")

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        if not self.remedy:
            age = evidence.format_time_since(
                evidence.queued_job.metadata.creation_timestamp, ", and it is {} old"
            )
            yield Row(Label.WHY, f"Kueue normally makes the Workload within seconds{age}")

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        if is_namespace_managed(evidence) and _missing_pods(evidence.queued_job):
            return waiting_outlook("all pods of the group exist")
        return STAYS if self.remedy else None


class Prerequisite(enum.Enum):
    """Something without which Kueue makes no Workload for a job."""

    NAMESPACE = enum.auto()
    """Kueue's managedJobsNamespaceSelector matches the job's namespace."""
    PODS = enum.auto()
    """All pods of a pod group exist."""
    PRIORITY_CLASS = enum.auto()
    """The WorkloadPriorityClass that the job names exists."""
    FRAMEWORK = enum.auto()
    """Kueue's setting integrations.frameworks lists the job's kind."""


def why_no_workload(evidence: AdmissionEvidence) -> tuple[str, str, Prerequisite | None]:
    """Return (cause, remedy, missing prerequisite) for a job that has no Workload.

    The cause and the remedy are texts for the user. If no cause is found, the remedy is empty and
    the prerequisite is None.
    """
    queued = evidence.queued_job
    snapshot = evidence.snapshot
    labels = queued.metadata.labels
    namespace = evidence.namespace
    if not is_namespace_managed(evidence):
        remedy = f"Make managedJobsNamespaceSelector in Kueue's settings match {namespace}"
        return f"Kueue does not manage namespace {namespace}", remedy, Prerequisite.NAMESPACE

    if missing := _missing_pods(queued):
        existing = len(queued.pods)
        cause = (
            f"only {existing} of the {existing + missing} pods of group {labels[GROUP_LABEL]} "
            f"{inflect(existing, 'exists', 'exist')}"
        )
        remedy = f"Create the {inflect(missing, 'missing pod', f'{missing} missing pods')}"
        return cause, remedy, Prerequisite.PODS

    class_name = labels.get(PRIORITY_LABEL)
    classes = snapshot.all(WorkloadPriorityClass)
    if class_name and class_name not in classes and snapshot.was_read(WorkloadPriorityClass):
        cause = f"WorkloadPriorityClass {class_name} does not exist"
        remedy = f"Create WorkloadPriorityClass {class_name}"
        if classes:
            names = join_few_names(list(classes), "or")
            remedy += f", or name {names} in the label {PRIORITY_LABEL}"
        return cause, remedy, Prerequisite.PRIORITY_CLASS

    frameworks = evidence.kueue.replay.settings.integrations.frameworks
    integration = queued.integration
    # `suspends` means that Kueue holds this kind back by suspending it, and not by gating its pods.
    waits_suspended = integration.suspends and not queued.pods
    if waits_suspended and frameworks and integration.framework not in frameworks:
        remedy = f"Add {integration.framework} to integrations.frameworks in Kueue's settings"
        return f"Kueue is not set up to manage {queued.owner.kind}s", remedy, Prerequisite.FRAMEWORK
    return "its labels and Kueue's settings show no reason", "", None


def _missing_pods(queued: QueuedJob) -> int:
    """Return how many pods a pod group lacks to reach its declared size; 0 for any other job."""
    size = parse_integer(queued.metadata.annotations.get(GROUP_SIZE_ANNOTATION, "")) or 0
    is_group = GROUP_LABEL in queued.metadata.labels and queued.pods
    return max(0, size - len(queued.pods)) if is_group else 0


def is_namespace_managed(evidence: AdmissionEvidence) -> bool:
    """Return whether Kueue's settings let it manage the job's namespace; True if unknown."""
    selector = evidence.kueue.replay.settings.managed_jobs_namespace_selector
    namespace = evidence.snapshot.get(Namespace, evidence.namespace)
    if selector is None or namespace is None:
        return True
    # The API server gives every namespace this label, but a manifest may lack it.
    labels = {"kubernetes.io/metadata.name": namespace.name, **namespace.metadata.labels}
    try:
        return selectors.parse_label_selector(selector).matches(labels)
    except selectors.SelectorError:
        return True


class LocalQueueMissing(AdmissionDiagnosis):
    """The workload names no LocalQueue of its namespace. Often it names the ClusterQueue."""

    code = "local-queue-missing"
    helps = "Name a LocalQueue of the same namespace, or create one."
    is_permanent = True

    local_queue: str
    """The name that the workload gives; empty if it lacks the queue label."""
    existing: tuple[str, ...]
    """The names of the LocalQueues in the workload's namespace."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        if evidence.verdict.obstacle is not QueueObstacle.NO_LOCAL_QUEUE:
            return None
        return cls(evidence.workload.spec.queue_name, tuple(evidence.local_queues))

    def reason(self, evidence: AdmissionEvidence) -> str:
        if not self.local_queue:
            return f"it lacks the label {QUEUE_LABEL}"
        return f"namespace {evidence.namespace} has no LocalQueue {self.local_queue}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        queues = noun_and_names("LocalQueue", self.existing) if self.existing else "no LocalQueue"
        yield Row(Label.FOUND, f"{queues} in namespace {evidence.namespace}")
        if evidence.snapshot.get(ClusterQueue, self.local_queue):
            text = f"{self.local_queue} is a ClusterQueue, but {QUEUE_LABEL} must name a LocalQueue"
            yield Row(Label.WHY, text)


class QueueInactive(AdmissionDiagnosis):
    """The queue is stopped, lacks an object that it names, or does not accept the namespace."""

    code = "queue-inactive"
    helps = "The queue's administrator has to repair the queue."
    fixed_reason = "{cause}"
    is_permanent = True

    cause: str
    detail: str = ""
    """A clause that explains `cause`."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        cluster_queue = evidence.queue_name
        local_queue = f"LocalQueue {evidence.workload.spec.queue_name}"
        match evidence.verdict.obstacle:
            case QueueObstacle.LOCAL_QUEUE_STOPPED:
                return cls(f"{local_queue} is stopped", "its stopPolicy lets it admit nothing")
            case QueueObstacle.NO_CLUSTER_QUEUE:
                return cls(f"{cluster_queue} does not exist", f"{local_queue} points to it")
            case QueueObstacle.CLUSTER_QUEUE_INACTIVE:
                cause = (
                    f"{cluster_queue} {clauses.describe_inactivity(evidence.inactivity_reasons[0])}"
                )
                return cls(cause, "that makes the queue inactive, so it admits nothing")
        attempt = evidence.current_attempt
        if attempt is None or attempt.obstacle is not QueueObstacle.NAMESPACE:
            return None
        detail = "the labels of the namespace do not match the queue's namespaceSelector"
        if evidence.cluster_queue.spec.namespace_selector is None:
            detail = "the queue has no namespaceSelector, which means no namespace at all"
        return cls(f"{cluster_queue} does not accept namespace {evidence.namespace}", detail)

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        yield Row(Label.WHY, self.detail)
        if evidence.verdict.obstacle is QueueObstacle.CLUSTER_QUEUE_INACTIVE:
            for inactivity in evidence.inactivity_reasons[1:]:
                yield Row(Label.THEN, f"the queue also {clauses.describe_inactivity(inactivity)}")


class InvalidRequests(AdmissionDiagnosis):
    """A request is above its limit or outside a LimitRange, so Kueue does not try the Workload."""

    code = "invalid-requests"
    helps = "Correct the requests and limits, and create the workload again."
    is_permanent = True

    resources: tuple[str, ...]
    bound: str
    """The bound that the requests break: "limits", or "max" or "min" of a LimitRange."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        attempt = evidence.current_attempt
        if not (attempt and attempt.invalid_resources):
            return None
        first_violation = attempt.invalid_resources[0]
        return cls(first_violation.resources, first_violation.bound)

    def reason(self, evidence: AdmissionEvidence) -> str:
        bounds = {"limits": "above its limit", "max": "above the maximum of a LimitRange"}
        bound = bounds.get(self.bound, "below the minimum of a LimitRange")
        return f"its {join_few_names(self.resources)} is {bound}"


class ResourceNotCovered(AdmissionDiagnosis):
    """The pods request a resource that the ClusterQueue does not list, often by a LimitRange."""

    code = "resource-not-covered"
    helps = "Cover the resource in the queue, or exclude it in Kueue's settings."
    is_permanent = True

    resources: tuple[str, ...]

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        return cls(tuple(evidence.uncovered_requests)) if evidence.uncovered_requests else None

    def reason(self, evidence: AdmissionEvidence) -> str:
        names = join_few_names(self.resources)
        return f"it requests {names}, which {evidence.queue_name} does not cover"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        resource, amount = next(iter(evidence.uncovered_requests.items()))
        origin = _describe_origin_of_request(resource, evidence)
        needed = Unit.of(resource, amount, ()).format_with_noun(amount, needed=True)
        yield Row(Label.NEEDS, f"{needed}{origin}")
        groups = (group for group in evidence.cluster_queue.spec.resource_groups if group.flavors)
        if covered := [name for group in groups for name in group.covered_resources]:
            yield Row(Label.QUOTA, f"covers only {join_names(covered)}")


def _describe_origin_of_request(resource: str, evidence: AdmissionEvidence) -> str:
    """Return words such as ", for container main" on what requests the resource; else ""."""
    requesters = []
    for pod_set in evidence.workload.spec.pod_sets:
        spec = pod_set.template.spec
        for container in (*spec.containers, *spec.init_containers):
            # A limit without a request counts as a request of the same amount.
            if resource in container.resources.requests | container.resources.limits:
                requesters.append(container.name)
    if requesters:
        return f", for container {join_few_names(list(dict.fromkeys(requesters)))}"

    for limit_range in evidence.snapshot.all(LimitRange).values():
        if limit_range.namespace != evidence.namespace:
            continue
        if any(resource in item.default | item.default_request for item in limit_range.spec.limits):
            return f", a default of LimitRange {limit_range.name}"
    return ""


class LargerThanQuota(AdmissionDiagnosis):
    """The workload needs more than its ClusterQueue can get, even if the whole cohort is idle."""

    code = "larger-than-quota"
    helps = "Run fewer pods at once, use a larger queue, or raise the quota."
    is_permanent = True

    flavor: str
    resource: str
    needed: int
    maximum: int
    """The most of the resource that the ClusterQueue can get in this flavor, with borrowing."""

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        pod_set = evidence.never_fitting_pod_set
        if pod_set is None:
            return None
        if any(isinstance(misfit, FlavorTaint) for misfit in pod_set.flavor_rejections):
            return None  # `NoSuitableFlavor` reports this: the tainted flavor may be large enough
        if evidence.cluster_queue.spec.cohort_name and not evidence.snapshot.was_read(ClusterQueue):
            return None  # unknown queues may lend it more
        for shortfall in evidence.shortfalls:
            if isinstance(shortfall, AboveMaximum):
                # `earlier_pod_sets_request` is what the Workload's earlier pod sets take of the
                # same quota.
                needed = shortfall.earlier_pod_sets_request + shortfall.request
                return cls(shortfall.flavor, shortfall.resource, needed, shortfall.maximum)
        return None

    def reason(self, evidence: AdmissionEvidence) -> str:
        return f"it needs more {Unit(self.resource).noun} than {evidence.queue_name} can ever give"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        yield from quota_rows(evidence)
        other_flavor_rows = tuple(flavor_rows(evidence, evidence.shortfalls[0].flavor))
        yield from other_flavor_rows
        if other_flavor_rows and self.resource != PODS:
            yield Row(Label.WHY, "all pods of a pod set must get their quota from one flavor")


class NoSuitableFlavor(AdmissionDiagnosis):
    """Each flavor has a taint that the pods do not tolerate, or labels that they exclude."""

    code = "no-suitable-flavor"
    helps = "Tolerate the flavor's taint, or correct the pods' node selector."
    is_permanent = True

    pod_set: str

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        pod_set = evidence.never_fitting_pod_set
        # If every flavor is merely too small, the diagnosis is `LargerThanQuota`.
        if not pod_set or all(
            isinstance(misfit, AboveMaximum) for misfit in pod_set.flavor_rejections
        ):
            return None
        return cls(pod_set.name)

    def reason(self, evidence: AdmissionEvidence) -> str:
        has_several_pod_sets = len(evidence.workload.spec.pod_sets) > 1
        pods = f"pod set {self.pod_set}" if has_several_pod_sets else "its pods"
        return f"no flavor of {evidence.queue_name} suits {pods}"

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        misfits = evidence.stuck_pod_set.flavor_rejections if evidence.stuck_pod_set else ()
        specs = {pod_set.name: pod_set.template.spec for pod_set in evidence.workload.spec.pod_sets}
        labels = [f"{key}={value}" for key, value in specs[self.pod_set].node_selector.items()]
        if labels and any(isinstance(misfit, FlavorLabels) for misfit in misfits):
            yield Row(Label.NEEDS, f"nodes with {join_few_names(labels)}")
        yield from flavor_rows(evidence)


class WorkloadHeld(AdmissionDiagnosis):
    """The Workload is deactivated, gated, or waits for its next try after an eviction."""

    code = "workload-held"
    helps = "Remove the cause of the eviction, and activate the Workload again."
    fixed_reason = "{cause}"

    cause: str

    @classmethod
    def recognize(cls, evidence: AdmissionEvidence) -> Self | None:
        gate = evidence.workload.metadata.annotations.get(GATED_BY_ANNOTATION)
        causes: dict[QueueObstacle | None, str] = {
            QueueObstacle.DEACTIVATED: "its Workload is deactivated",
            QueueObstacle.GATED: f"its admission is gated by {gate}",
            QueueObstacle.ON_HOLD: "the controller of its job holds it back",
            QueueObstacle.BACKOFF: "it was evicted, and Kueue waits before it tries again",
        }
        cause = causes.get(evidence.verdict.obstacle)
        return cls(cause) if cause else None

    def rows(self, evidence: AdmissionEvidence) -> Iterator[Row]:
        if evicted := evidence.workload.status.condition("Evicted", "True"):
            message = clauses.quote(evicted.message or evicted.reason)
            source = Origin.of(evidence.workload, "status.conditions[Evicted]")
            yield Row(
                Label.REPORTED,
                f"evicted{evidence.format_condition_age('Evicted')}: {message}",
                source=source,
            )
        yield from admission_check_rows(evidence)

    def outlook(self, evidence: AdmissionEvidence) -> Outlook | None:
        calendar = evidence.kueue.calendar
        requeue_at = evidence.workload.status.requeue_state.requeue_at
        match evidence.verdict.obstacle:
            case QueueObstacle.DEACTIVATED:
                return STAYS
            case QueueObstacle.GATED:
                return waiting_outlook("the controller that set the gate removes it")
            case QueueObstacle.BACKOFF if requeue_at:
                seconds = (
                    calendar.seconds_from_start(requeue_at) if calendar.has_known_start else None
                )
                when = (
                    f"in {format_duration(seconds)}"
                    if seconds and seconds > 0
                    else f"at {requeue_at}"
                )
                return waiting_outlook(f"Kueue puts it back in line, {when}")
        return None
