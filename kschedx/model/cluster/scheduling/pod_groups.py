"""The PodGroups that Volcano creates for workloads and bare pods, and the pods of its own Jobs.

The Volcano scheduler places pods only as members of a PodGroup, which Volcano's controllers create.
To tell whether a manifest that has not been applied yet would be scheduled, kschedx builds these
objects as the controllers would.

Upstream: pkg/controllers/podgroup/pg_controller_handler.go, pkg/controllers/job with
job_controller_util.go createJobPod (v1.15).
Differences: Volcano's annotations are read only from the pod, not from its owners. A Job's pods get
only the fields that affect scheduling, and those of each task are numbered from 0.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.volcano import (
    DEFAULT_QUEUE,
    GROUP_ANNOTATION,
    TASK_ANNOTATION,
    PodGroup,
    PodGroupSpec,
    Queue,
    VolcanoJob,
)
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.scheduling.accounting import pod_requests
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot

_QUEUE_ANNOTATION: Final = "scheduling.volcano.sh/queue-name"
_MIN_MEMBER_ANNOTATION: Final = "scheduling.volcano.sh/group-min-member"


def group_name(pod: Pod) -> str:
    """Return the name of the pod's PodGroup, or "" if it has none."""
    return pod.metadata.annotations.get(GROUP_ANNOTATION, "")


def group_key(pod: Pod) -> str:
    """Return the "namespace/name" of the pod's PodGroup."""
    return f"{pod.namespace}/{group_name(pod)}"


def unread_kinds(snapshot: Snapshot) -> tuple[str, ...]:
    """Return which of Volcano's kinds PodGroup and Queue were not fetched for the snapshot."""
    return tuple(kind.kind_name for kind in (PodGroup, Queue) if not snapshot.was_read(kind))


def new_group(pod: PodView) -> PodGroup:
    """Return the PodGroup that Volcano would create for this pod.

    All pods that have the same controller share this group.
    """
    meta = pod.pod.metadata
    spec = pod.pod.spec
    owner = meta.controller
    annotated_minimum = meta.annotations.get(_MIN_MEMBER_ANNOTATION, "")
    min_member = int(annotated_minimum) if annotated_minimum.isdecimal() else 1
    # These amounts are in thousandths, hence the suffix "m" below.
    requests = pod_requests(pod.pod, pod.accounting, use_status=False)
    return PodGroup(
        metadata=ObjectMeta(
            name=f"podgroup-{(owner.uid or owner.name) if owner is not None else meta.uid}",
            namespace=pod.namespace,
        ),
        spec=PodGroupSpec(
            min_member=min_member,
            queue=meta.annotations.get(_QUEUE_ANNOTATION, DEFAULT_QUEUE),
            priority_class_name=spec.priority_class_name,
            min_resources={name: f"{value * min_member}m" for name, value in requests.items()},
        ),
    )


def with_group(pod: Pod, name: str) -> Pod:
    """Return a copy of the pod, annotated as a member of the PodGroup `name`."""
    annotations = {**pod.metadata.annotations, GROUP_ANNOTATION: name}
    return replace(pod, metadata=replace(pod.metadata, annotations=annotations))


def group_of_new_job(job: VolcanoJob, pods: Sequence[PodView]) -> PodGroup:
    """Return the PodGroup that Volcano creates for a new job. `pods` are all pods of the job."""
    task_minimums = {
        task.name: task.replicas if task.min_available is None else task.min_available
        for task in job.spec.tasks
    }
    min_member = job.spec.min_available or sum(task_minimums.values())
    # The group's minResources are the summed requests of the first `min_member` pods.
    ordered = sorted(pods, key=lambda pod: -pod.priority)
    if min_member >= sum(task_minimums.values()):  # those pods can cover every task's minimum
        ordered = _task_minimums_first(ordered, task_minimums)
    total_requests: Counter[str] = Counter()
    for pod in ordered[:min_member]:
        total_requests.update(pod_requests(pod.pod, pod.accounting, use_status=False))
    return PodGroup(
        metadata=ObjectMeta(name=job.name, namespace=job.namespace),
        spec=PodGroupSpec(
            min_member=min_member,
            min_task_member=task_minimums,
            queue=job.spec.queue or DEFAULT_QUEUE,
            priority_class_name=job.spec.priority_class_name,
            min_resources={name: f"{value}m" for name, value in total_requests.items()},
        ),
    )


def _task_minimums_first(pods: Sequence[PodView], task_minimums: dict[str, int]) -> list[PodView]:
    """Move the pods that make up each task's minimum to the front, and else keep the order."""
    within_minimum: list[PodView] = []
    beyond_minimum: list[PodView] = []
    pods_per_task: Counter[str] = Counter()
    for pod in pods:
        task = pod.pod.metadata.annotations[TASK_ANNOTATION]
        pods_per_task[task] += 1
        if pods_per_task[task] > task_minimums[task]:
            beyond_minimum.append(pod)
        else:
            within_minimum.append(pod)
    return within_minimum + beyond_minimum


MAX_PODS_PER_TASK: Final = 1000
"""Maximum number of pods that kschedx generates for one task of a Volcano Job.

The limit is needed because a manifest can set `replicas` as high as two billion.
"""
_JOB_API_VERSION: Final = "batch.volcano.sh/v1alpha1"
VOLCANO_JOB_KIND: Final = "Job.batch.volcano.sh"
"""The kind of a Volcano Job, with its API group appended to tell it from a Kubernetes Job.

`ObjectMeta.controller` reports the kind in this form.
"""


def job_of(group: PodGroup, snapshot: Snapshot) -> VolcanoJob | None:
    """Return the Volcano Job that owns the PodGroup, or None.

    Such a Job reverts any edits to its PodGroup.
    """
    owner = group.metadata.controller
    if owner is None or owner.kind != VOLCANO_JOB_KIND:
        return None
    return snapshot.get(VolcanoJob, f"{group.namespace}/{owner.name}")


def gang_name(group: PodGroup, snapshot: Snapshot, namespace: str = "") -> str:
    """Return the PodGroup as users know it, such as "Volcano Job ml/train". `namespace` is omitted.

    The name of a PodGroup that has an owner is generated, so the owner's is used.
    """
    owner = group.metadata.controller
    if owner is not None and (owner_kind := workload_kind(owner)).holds_one_revision:
        revision = snapshot.get(owner_kind, f"{group.namespace}/{owner.name}")
        owner = (revision.metadata.controller if revision else None) or owner
    kind, name = (owner.kind, owner.name) if owner else (PodGroup.kind_name, group.name)
    kind = "Volcano Job" if kind == VOLCANO_JOB_KIND else kind.partition(".")[0]
    return f"{kind} {name}" if group.namespace == namespace else f"{kind} {group.namespace}/{name}"


def minimum_field(group: PodGroup) -> str:
    """Return the field in which users set how many pods the PodGroup needs."""
    return "minAvailable" if is_of_volcano_job(group) else "minMember"


def is_of_volcano_job(group: PodGroup) -> bool:
    """Return whether a Volcano Job owns the PodGroup, even if the snapshot lacks that Job."""
    owner = group.metadata.controller
    return owner is not None and owner.kind == VOLCANO_JOB_KIND


def with_created_pods(key: str, cluster: ClusterView, server: Release) -> ClusterView | None:
    """Return the cluster with a PodGroup admitted and its pods created; None if it has no Job."""
    group = cluster.snapshot.all(PodGroup)[key]
    job = job_of(group, cluster.snapshot)
    if job is None:
        return None
    admitted = replace(group, status=replace(group.status, phase="Inqueue"))
    return cluster.with_objects([admitted, *pods_of_job(job, group, cluster.snapshot, server)])


def group_of_job(job: VolcanoJob, snapshot: Snapshot) -> PodGroup | None:
    """Return the PodGroup that the Volcano Job owns, or None."""
    groups = snapshot.all(PodGroup).values()
    return next((group for group in groups if job_of(group, snapshot) is job), None)


def pods_of_gang(gang: Object, snapshot: Snapshot) -> list[Pod]:
    """Return the existing pods of a PodGroup, or of a Volcano Job's PodGroup."""
    group = group_of_job(gang, snapshot) if isinstance(gang, VolcanoJob) else gang
    if group is None:
        return []
    pods = snapshot.all(Pod).values()
    return [
        pod for pod in pods if (pod.namespace, group_name(pod)) == (group.namespace, group.name)
    ]


def pods_of_job(
    job: VolcanoJob, group: PodGroup, snapshot: Snapshot, server: Release
) -> Iterator[Pod]:
    """Yield the pods that the Volcano Job creates once its PodGroup is admitted.

    The API server's defaults are applied to them.
    """
    admission = Admission(snapshot, server)
    owner = OwnerReference("Job", job.name, job.metadata.uid, _JOB_API_VERSION, controller=True)
    for task in job.spec.tasks:
        template = task.template
        for number in range(min(task.replicas, MAX_PODS_PER_TASK)):
            name = f"{job.name}-{task.name}-{number}"
            annotations = {GROUP_ANNOTATION: group.name, TASK_ANNOTATION: task.name}
            metadata = replace(
                template.metadata,
                name=name,
                namespace=job.namespace,
                annotations={**template.metadata.annotations, **annotations},
                owner_references=(owner,),
            )
            pod = Pod(metadata=metadata, spec=template.spec)
            pod = pod.with_spec(scheduler_name=job.spec.scheduler_name or VOLCANO)
            yield admit_pod(pod, admission, uid=f"new {job.namespace}/{name}")
