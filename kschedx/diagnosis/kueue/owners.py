"""Links Kueue's Workloads to the jobs and pods that they stand for.

A user asks about `job/train` or about a gated pod, but Kueue records its decisions in a Workload
object with a generated name. A `QueuedJob` joins the job, its Workload and its pods, and
`QueuedJobIndex` finds them all in a snapshot of the cluster. `KueueWorkload` is Kueue's object,
while the class `Workload` is kschedx's base class for Jobs, Deployments and the like.

An `Integration` says how Kueue manages one kind. If it `suspends`, Kueue holds back the whole
object, as with a Job. Otherwise it gates each pod, as with a Deployment.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api import kueue as api
from kschedx.model.api.kueue import KueueWorkload, PodSet
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.optional import KUEUE_GROUP, MIN_PARALLELISM_ANNOTATION, QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Workload, is_suspended
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    owner_of,
    pods_by_owner,
    top_controller_of,
)
from kschedx.model.ecosystem.kueue_integrations import Integration, integration_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.requests import wanted_counts

ADMISSION_GATE: Final = f"{KUEUE_GROUP}/admission"
GROUP_LABEL: Final = f"{KUEUE_GROUP}/pod-group-name"
PRIORITY_LABEL: Final = f"{KUEUE_GROUP}/priority-class"
_FAR_FUTURE: Final = "9999-01-01T00:00:00Z"
"""The creation time of a Workload that does not exist yet. It sorts after all real ones."""


class QueuedJob(Record):
    """Something that Kueue admits as a whole, such as a Job or a group of pods."""

    owner: Owner
    """The object by which people know the job, such as a Job, or the Deployment of a gated pod."""
    workload: KueueWorkload | None
    """Kueue's Workload for the job; None if Kueue has made none."""
    owner_object: Object | None = None
    """The object that `owner` names; None if the snapshot lacks it."""
    pods: tuple[Pod, ...] = ()
    """The job's pods that have not ended."""
    api_version: str = ""
    """The apiVersion in the Workload's reference to its owner; empty if that was not used."""

    @property
    def why_argument(self) -> str:
        """The name to pass to `kschedx why`."""
        return f"{self.owner.kind.lower()}/{self.owner.namespace}/{self.owner.name}"

    @property
    def integration(self) -> Integration:
        """The way in which Kueue manages objects of the owner's kind."""
        return integration_of(self.owner.kind)

    @property
    def pod_count(self) -> int:
        """The number of pods that need quota, whether they exist or not."""
        if self.workload is not None:
            return sum(wanted_counts(self.workload).values())
        if self.pods:
            return len(self.pods)
        item = self.owner_object
        return item.resumed().replicas if isinstance(item, Workload) else 0

    @property
    def is_admitted(self) -> bool:
        return bool(self.workload and self.workload.status.condition("Admitted", "True"))

    @property
    def is_not_resumed(self) -> bool:
        """Whether the Workload is admitted, but its Job is still suspended or its pods gated."""
        workload = self.workload
        if not (self.is_admitted and workload):
            return False
        # MultiKueue works through an admission check. A Job that it runs in another cluster may
        # stay suspended in this one.
        if workload.finished or workload.status.admission_checks:
            return False
        return is_suspended(self.owner_object) or self.is_gated

    @property
    def is_gated(self) -> bool:
        """Whether the job has pods, and all of them still have Kueue's scheduling gate."""
        return bool(self.pods) and all(map(is_gated, self.pods))

    @property
    def metadata(self) -> ObjectMeta:
        """The metadata in which Kueue looks for its labels: the first pod's, else the owner's."""
        if self.pods:
            return self.pods[0].metadata
        return (self.owner_object or Object()).metadata


class QueuedJobIndex:
    """Finds the owners and the pods of all Workloads of one snapshot."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot

    @cached_property
    def by_key(self) -> dict[str, QueuedJob]:
        """The job of each Workload, by the Workload's "namespace/name"."""
        return {
            key: self._job_of_workload(workload)
            for key, workload in self.snapshot.all(KueueWorkload).items()
        }

    def flavor_labels(self, pod: Pod) -> Iterator[str]:
        """Yield the keys of the node labels of the flavors with which the pod was admitted."""
        for queued in self.by_owner.get(Owner.of(pod), ()):
            admission = queued.workload.status.admission if queued.workload else None
            if not admission:
                continue
            for assignment in admission.pod_set_assignments:
                for flavor_name in assignment.flavors.values():
                    if flavor := self.snapshot.get(api.ResourceFlavor, flavor_name):
                        yield from flavor.spec.node_labels

    @cached_property
    def by_owner(self) -> dict[Owner, list[QueuedJob]]:
        """All jobs, with or without a Workload, listed under their owner and each of their pods."""
        jobs_by_owner: dict[Owner, list[QueuedJob]] = {}
        for queued in (*self.by_key.values(), *self.without_workload):
            for owner in dict.fromkeys((queued.owner, *map(Owner.of, queued.pods))):
                jobs_by_owner.setdefault(owner, []).append(queued)
        return jobs_by_owner

    @cached_property
    def without_workload(self) -> list[QueuedJob]:
        """The suspended Jobs and the gated pods that wait for Kueue, but have no Workload."""
        linked = self.by_key.values()
        owners_with_workload = {
            queued.owner
            for queued in linked
            if queued.owner_object or not queued.integration.suspends
        }
        jobs = []
        for job in self.snapshot.all(Job).values():
            if not waits_for_kueue(job):
                continue
            # The Workload may belong to the Job's controller, such as a JobSet.
            job_and_controller = (Owner.of(job), owner_of(job.metadata))
            if owners_with_workload.isdisjoint(job_and_controller):
                jobs.append(QueuedJob(Owner.of(job), None, job))

        pods_with_workload = {pod.key for queued in linked for pod in queued.pods}
        groups: dict[tuple[str, str, bool], list[Pod]] = {}
        for pod in self._unfinished_pods:
            if is_gated(pod) and pod.key not in pods_with_workload and not pod.terminating:
                group = pod.labels.get(GROUP_LABEL)
                # A pod outside any group stands alone, even if a group has the pod's name.
                is_single_pod = not group
                groups.setdefault((pod.namespace, group or pod.name, is_single_pod), []).append(pod)
        return [*jobs, *(self._job_of_pods(None, pods) for pods in groups.values())]

    @cached_property
    def _unfinished_pods(self) -> list[Pod]:
        return [pod for pod in self.snapshot.all(Pod).values() if not pod.terminal]

    @cached_property
    def _pods_by_ancestor(self) -> dict[Owner | None, list[Pod]]:
        """The unfinished pods, under every object through which a Workload may refer to them.

        These are a pod's owner and that owner's parent, the pod itself, and the Workload of its pod
        group, which has the group's name.
        """
        by_ancestor: dict[Owner | None, list[Pod]] = {}
        for owner, pods in pods_by_owner(self.snapshot).items():
            if not owner:
                continue
            for ancestor in self._owner_and_parent(owner):
                by_ancestor.setdefault(ancestor, []).extend(pod for pod in pods if not pod.terminal)
        for pod in self._unfinished_pods:
            by_ancestor[Owner.of(pod)] = [pod]
            if group := pod.labels.get(GROUP_LABEL):
                by_ancestor.setdefault(Owner("Workload", pod.namespace, group), []).append(pod)
        return by_ancestor

    def _owner_and_parent(self, owner: Owner) -> Iterator[Owner | None]:
        """Yield `owner`, and its parent if Kueue may manage that instead, as a Job's JobSet."""
        yield owner
        if owner.kind == "RayCluster":  # KubeRay names it after its RayJob
            name = owner.name.rpartition("-")[0].removesuffix("-raycluster")
            yield Owner("RayJob", owner.namespace, name)
        elif integration_of(owner.kind).suspends and (job := self._find(owner)):
            yield owner_of(job.metadata)

    def _find(self, owner: Owner) -> Object | None:
        return find_object(ObjectIdentity(*owner), self.snapshot)

    def _job_of_workload(self, workload: KueueWorkload) -> QueuedJob:
        """Find the owner and the pods of a Workload. One without an owner stands for itself."""
        namespace = workload.namespace
        workload_as_owner = Owner("Workload", namespace, workload.name)
        group_pods = self._pods_by_ancestor.get(workload_as_owner, [])
        reference = _main_owner_reference(workload)
        if reference is None:
            return QueuedJob(workload_as_owner, workload, workload, tuple(group_pods))
        owner = Owner(reference.kind, namespace, reference.name)
        pods = group_pods or self._pods_by_ancestor.get(owner, [])
        if reference.kind == "Pod" and pods:
            return self._job_of_pods(workload, pods)
        item = self._find(owner)
        if item and reference.uid and item.metadata.uid not in ("", reference.uid):
            # The Workload is left over from an earlier job with the same name.
            return QueuedJob(workload_as_owner, workload, workload)
        return QueuedJob(owner, workload, item, tuple(pods), reference.api_version)

    def _job_of_pods(self, workload: KueueWorkload | None, pods: Sequence[Pod]) -> QueuedJob:
        """Return the job for pods that Kueue gates, named after their topmost controller.

        A group of pods without a controller is named after its Workload, or else its first pod.
        """
        first_pod = pods[0]
        top = top_controller_of(first_pod, self.snapshot) or OwnerReference("Pod", first_pod.name)
        owner = Owner(top.kind, first_pod.namespace, top.name)
        if top.kind == "Pod" and workload is not None and len(pods) > 1:
            owner = Owner("Workload", first_pod.namespace, workload.name)
        return QueuedJob(owner, workload, self._find(owner), tuple(pods))


def _main_owner_reference(workload: KueueWorkload) -> OwnerReference | None:
    """Return the Workload's controller, or else its first owner, preferring one that is no pod."""
    if controller := workload.metadata.controller:
        return controller
    references = workload.metadata.owner_references
    for reference in references:
        if reference.kind != "Pod":
            return reference
    return references[0] if references else None


def is_gated(pod: Pod) -> bool:
    """Return whether a pod still has the scheduling gate that Kueue removes on admission."""
    return any(gate.name == ADMISSION_GATE for gate in pod.spec.scheduling_gates)


def waits_for_kueue(job: Job) -> bool:
    """Return whether a Job names a queue and is suspended, or would be once it is created."""
    # A Job without a uid comes from a manifest. Kueue's webhook suspends it when it is created.
    is_new = not job.metadata.uid and not job.status.active
    return QUEUE_LABEL in job.metadata.labels and (job.suspended or is_new) and not job.has_ended


def pod_set_of(item: Workload) -> PodSet:
    """Return the pod set that Kueue makes of all pods of a Job, a Deployment or the like."""
    # With this annotation, Kueue may admit a job with fewer pods, which is "partial admission".
    min_parallelism = item.metadata.annotations.get(MIN_PARALLELISM_ANNOTATION, "")
    min_count = parse_integer(min_parallelism) if integration_of(item.kind).suspends else None
    return PodSet(count=item.resumed().replicas, min_count=min_count, template=item.template)


def _pod_priority_class(name: str, snapshot: Snapshot) -> PriorityClass | None:
    """Return the PriorityClass with this name, or the global default if the name is empty."""
    for priority_class in snapshot.all(PriorityClass).values():
        matches = priority_class.name == name if name else priority_class.global_default
        if matches:
            return priority_class
    return None


def planned_workload(
    kind: str, metadata: ObjectMeta, pod_sets: Sequence[PodSet], snapshot: Snapshot
) -> KueueWorkload:
    """Return the Workload that Kueue would make for an object that is not created yet."""
    # Kueue takes the priority from the labelled WorkloadPriorityClass, or else from the pods.
    labelled = snapshot.get(api.WorkloadPriorityClass, metadata.labels.get(PRIORITY_LABEL, ""))
    pod_class_name = pod_sets[0].template.spec.priority_class_name
    priority = labelled or _pod_priority_class(pod_class_name, snapshot)
    queue = metadata.labels.get(QUEUE_LABEL, "default")
    return KueueWorkload(
        metadata=ObjectMeta(
            name=f"{kind.lower()}-{metadata.name}-new",
            namespace=metadata.namespace,
            annotations=metadata.annotations,
            owner_references=(OwnerReference(kind, metadata.name, controller=True),),
            creation_timestamp=_FAR_FUTURE,
        ),
        spec=api.KueueWorkloadSpec(tuple(pod_sets), queue, priority.value if priority else 0),
    )
