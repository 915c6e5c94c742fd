"""Links Kueue's Workloads to the jobs and pods that they stand for."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import Record, cached_property
from kschedx.model.api import kueue as api
from kschedx.model.api.kueue import KueueWorkload, PodSet
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.optional import KUEUE_GROUP, MIN_PARALLELISM, QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Workload, is_suspended
from kschedx.model.cluster.operators import find_object
from kschedx.model.cluster.ownership import Owner, owner_of, pods_by_owner, top_controller_of
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.ecosystem.kueue_integrations import Integration, integration_of
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.requests import wanted_counts

ADMISSION_GATE: Final = f"{KUEUE_GROUP}/admission"
GROUP_LABEL: Final = f"{KUEUE_GROUP}/pod-group-name"
PRIORITY_LABEL: Final = f"{KUEUE_GROUP}/priority-class"
_LAST: Final = "9999-01-01T00:00:00Z"


class Queued(Record):
    """Something that Kueue admits as a whole, such as a Job or a group of pods."""

    owner: Owner
    """The object that people know it by, such as a Job, or the Deployment of a gated pod."""
    workload: KueueWorkload | None
    item: Object | None = None
    """The owner, if the snapshot has it."""
    pods: tuple[Pod, ...] = ()
    """Its pods that have not ended."""
    api_version: str = ""

    @property
    def target(self) -> str:
        """The name to pass to `kschedx why`."""
        return f"{self.owner.kind.lower()}/{self.owner.namespace}/{self.owner.name}"

    @property
    def integration(self) -> Integration:
        return integration_of(self.owner.kind)

    @property
    def pod_count(self) -> int:
        """The number of pods that need quota, whether they exist or not."""
        if self.workload is not None:
            return sum(wanted_counts(self.workload).values())
        item = self.item
        return len(self.pods) or (item.resumed().replicas if isinstance(item, Workload) else 0)

    @property
    def is_admitted(self) -> bool:
        return bool(self.workload and self.workload.status.condition("Admitted", "True"))

    @property
    def is_not_resumed(self) -> bool:
        """Whether its Job is still suspended, or its pods gated, although it is admitted."""
        workload = self.workload
        # A Job that MultiKueue runs in another cluster may stay suspended in this one.
        is_due = (
            self.is_admitted
            and workload
            and not (workload.finished or workload.status.admission_checks)
        )
        return bool(is_due) and (is_suspended(self.item) or self.is_gated)

    @property
    def is_gated(self) -> bool:
        return bool(self.pods) and all(map(is_gated, self.pods))

    @property
    def metadata(self) -> ObjectMeta:
        """The metadata in which Kueue looks for its labels."""
        return next(iter(self.pods), self.item or Object()).metadata


class QueuedIndex:
    """Finds the owners and the pods of all Workloads of one snapshot."""

    def __init__(self, snapshot: Snapshot) -> None:
        self.snapshot = snapshot

    @cached_property
    def by_key(self) -> dict[str, Queued]:
        return {
            key: self._link(workload) for key, workload in self.snapshot.all(KueueWorkload).items()
        }

    def flavor_labels(self, pod: Pod) -> Iterator[str]:
        """Yield the keys of the node labels of the flavors with which the pod was admitted."""
        for queued in self.by_owner.get(Owner.of(pod), ()):
            if queued.workload and (quota := queued.workload.status.admission):
                for name in (
                    n for each in quota.pod_set_assignments for n in each.flavors.values()
                ):
                    if flavor := self.snapshot.get(api.ResourceFlavor, name):
                        yield from flavor.spec.node_labels

    @cached_property
    def by_owner(self) -> dict[Owner, list[Queued]]:
        """What belongs to each owner and to each pod, also if it has no Workload."""
        found: dict[Owner, list[Queued]] = {}
        for each in (*self.by_key.values(), *self.without_workload):
            for owner in dict.fromkeys((each.owner, *map(Owner.of, each.pods))):
                found.setdefault(owner, []).append(each)
        return found

    @cached_property
    def without_workload(self) -> list[Queued]:
        """The suspended Jobs and the gated pods of Kueue that have no Workload."""
        linked = self.by_key.values()
        owners = {each.owner for each in linked if each.item or not each.integration.suspends}
        found = [
            Queued(Owner.of(job), None, job)
            for job in self.snapshot.all(Job).values()
            if waits_for_kueue(job) and owners.isdisjoint((Owner.of(job), owner_of(job.metadata)))
        ]
        known = {pod.key for each in linked for pod in each.pods}
        groups: dict[tuple[str, str, bool], list[Pod]] = {}
        for pod in self._living:
            if is_gated(pod) and pod.key not in known and not pod.terminating:
                group = pod.labels.get(GROUP_LABEL)
                groups.setdefault((pod.namespace, group or pod.name, not group), []).append(pod)
        return [*found, *(self._of_pods(None, pods) for pods in groups.values())]

    @cached_property
    def _living(self) -> list[Pod]:
        return [pod for pod in self.snapshot.all(Pod).values() if not pod.terminal]

    @cached_property
    def _pods(self) -> dict[Owner | None, list[Pod]]:
        """The pods by each object above them, and by the Workload of their pod group."""
        found: dict[Owner | None, list[Pod]] = {}
        for owner, pods in pods_by_owner(self.snapshot).items():
            for above in self._with_parents(owner) if owner else ():
                found.setdefault(above, []).extend(pod for pod in pods if not pod.terminal)
        for pod in self._living:
            found[Owner.of(pod)] = [pod]
            if group := pod.labels.get(GROUP_LABEL):
                found.setdefault(Owner("Workload", pod.namespace, group), []).append(pod)
        return found

    def _with_parents(self, owner: Owner) -> Iterator[Owner | None]:
        yield owner
        if owner.kind == "RayCluster":  # KubeRay names it after its RayJob
            name = owner.name.rpartition("-")[0].removesuffix("-raycluster")
            yield Owner("RayJob", owner.namespace, name)
        elif integration_of(owner.kind).suspends and (job := self._find(owner)):
            yield owner_of(job.metadata)

    def _find(self, owner: Owner) -> Object | None:
        return find_object(ObjectIdentity(*owner), self.snapshot)

    def _link(self, workload: KueueWorkload) -> Queued:
        namespace = workload.namespace
        references = workload.metadata.owner_references
        itself = Owner("Workload", namespace, workload.name)
        group = self._pods.get(itself, [])
        reference = workload.metadata.controller or next(
            (other for other in references if other.kind != "Pod"), next(iter(references), None)
        )
        if reference is None:
            return Queued(itself, workload, workload, tuple(group))
        owner = Owner(reference.kind, namespace, reference.name)
        pods = group or self._pods.get(owner, [])
        if reference.kind == "Pod" and pods:
            return self._of_pods(workload, pods)
        item = self._find(owner)
        if item and reference.uid and item.metadata.uid not in ("", reference.uid):
            return Queued(itself, workload, workload)  # of an earlier job with the same name
        return Queued(owner, workload, item, tuple(pods), reference.api_version)

    def _of_pods(self, workload: KueueWorkload | None, pods: Sequence[Pod]) -> Queued:
        first = pods[0]
        top = top_controller_of(first, self.snapshot) or OwnerReference("Pod", first.name)
        owner = Owner(top.kind, first.namespace, top.name)
        if top.kind == "Pod" and workload is not None and len(pods) > 1:
            owner = Owner("Workload", first.namespace, workload.name)
        return Queued(owner, workload, self._find(owner), tuple(pods))


def is_gated(pod: Pod) -> bool:
    """Return whether a pod still has the scheduling gate that Kueue removes on admission."""
    return any(gate.name == ADMISSION_GATE for gate in pod.spec.scheduling_gates)


def waits_for_kueue(job: Job) -> bool:
    """Return whether a Job names a queue and is suspended, or would be once it is created."""
    is_new = not job.metadata.uid and not job.status.active
    return QUEUE_LABEL in job.metadata.labels and (job.suspended or is_new) and not job.has_ended


def pod_set_of(item: Workload) -> PodSet:
    """Return the pod set that Kueue makes of all pods of a workload."""
    stated = item.metadata.annotations.get(MIN_PARALLELISM, "")
    least = parse_integer(stated) if integration_of(item.kind).suspends else None
    return PodSet(count=item.resumed().replicas, min_count=least, template=item.template)


def planned_workload(
    kind: str, metadata: ObjectMeta, pod_sets: Sequence[PodSet], snapshot: Snapshot
) -> KueueWorkload:
    """Return the Workload that Kueue would make for an object that is not created yet."""
    by_label = snapshot.get(api.WorkloadPriorityClass, metadata.labels.get(PRIORITY_LABEL, ""))
    name = pod_sets[0].template.spec.priority_class_name
    classes = snapshot.all(PriorityClass).values()
    by_pod = (
        priority_class
        for priority_class in classes
        if (priority_class.name == name if name else priority_class.global_default)
    )
    priority = by_label or next(by_pod, None)
    queue = metadata.labels.get(QUEUE_LABEL, "default")
    return KueueWorkload(
        metadata=ObjectMeta(
            name=f"{kind.lower()}-{metadata.name}-new",
            namespace=metadata.namespace,
            annotations=metadata.annotations,
            owner_references=(OwnerReference(kind, metadata.name, controller=True),),
            creation_timestamp=_LAST,
        ),
        spec=api.KueueWorkloadSpec(tuple(pod_sets), queue, priority.value if priority else 0),
    )
