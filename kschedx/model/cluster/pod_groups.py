"""The PodGroups that Volcano creates for workloads and bare pods, and the pods of its own Jobs.

Upstream: pkg/controllers/podgroup/pg_controller_handler.go, pkg/controllers/job with
job_controller_util.go createJobPod (v1.15).
Differences: Volcano's annotations are read only from the pod, not from its owners. A Job's pods get
only the fields that affect scheduling, and those of each task are numbered from 0.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta, OwnerReference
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
from kschedx.model.cluster.accounting import pod_requests
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot

_QUEUE: Final = "scheduling.volcano.sh/queue-name"
_MIN_MEMBER: Final = "scheduling.volcano.sh/group-min-member"


def group_name(pod: Pod) -> str:
    """Return the name of the pod's PodGroup, or "" if it has none."""
    return pod.metadata.annotations.get(GROUP_ANNOTATION, "")


def unread_kinds(snapshot: Snapshot) -> tuple[str, ...]:
    """Return which of Volcano's kinds PodGroup and Queue were not fetched for the snapshot."""
    return tuple(kind.kind_name for kind in (PodGroup, Queue) if not snapshot.read(kind))


def new_group(pod: PodView) -> PodGroup:
    """Return the PodGroup that Volcano would create for this pod.

    All pods that have the same controller share this group.
    """
    meta = pod.pod.metadata
    spec = pod.pod.spec
    owner = meta.controller
    least = meta.annotations.get(_MIN_MEMBER, "")
    members = int(least) if least.isdecimal() else 1
    requests = pod_requests(pod.pod, pod.accounting, use_status=False)
    return PodGroup(
        metadata=ObjectMeta(
            name=f"podgroup-{(owner.uid or owner.name) if owner is not None else meta.uid}",
            namespace=pod.namespace,
        ),
        spec=PodGroupSpec(
            min_member=members,
            queue=meta.annotations.get(_QUEUE, DEFAULT_QUEUE),
            priority_class_name=spec.priority_class_name,
            min_resources={name: f"{value * members}m" for name, value in requests.items()},
        ),
    )


def with_group(pod: Pod, name: str) -> Pod:
    """Return a copy of the pod, annotated as a member of the PodGroup `name`."""
    annotations = {**pod.metadata.annotations, GROUP_ANNOTATION: name}
    return replace(pod, metadata=replace(pod.metadata, annotations=annotations))


def group_of_new_job(job: VolcanoJob, pods: Sequence[PodView]) -> PodGroup:
    """Return the PodGroup that Volcano creates for a new job. `pods` are all pods of the job."""
    tasks = {
        task.name: task.replicas if task.min_available is None else task.min_available
        for task in job.spec.tasks
    }
    members = job.spec.min_available or sum(tasks.values())
    ordered = sorted(pods, key=lambda pod: -pod.priority)
    if members >= sum(tasks.values()):
        # Every task has its minimum first, then the most important pods follow.
        seen: Counter[str] = Counter()
        ranks = []
        for pod in ordered:
            task = pod.pod.metadata.annotations[TASK_ANNOTATION]
            seen[task] += 1
            ranks.append(seen[task] > tasks[task])
        ordered = [pod for _, pod in sorted(zip(ranks, ordered, strict=True), key=lambda r: r[0])]
    total: Counter[str] = Counter()
    for pod in ordered[:members]:
        total.update(pod_requests(pod.pod, pod.accounting, use_status=False))
    return PodGroup(
        metadata=ObjectMeta(name=job.name, namespace=job.namespace),
        spec=PodGroupSpec(
            min_member=members,
            min_task_member=tasks,
            queue=job.spec.queue or DEFAULT_QUEUE,
            priority_class_name=job.spec.priority_class_name,
            min_resources={name: f"{value}m" for name, value in total.items()},
        ),
    )


MAX_PODS_PER_TASK: Final = 1000
"""Maximum number of pods that kschedx generates for one task of a Volcano Job.

The limit is needed because a manifest can set `replicas` as high as two billion.
"""
_API: Final = "batch.volcano.sh/v1alpha1"
JOB: Final = "Job.batch.volcano.sh"
"""The kind of a Volcano Job, with its API group appended to tell it from a Kubernetes Job.

`ObjectMeta.controller` reports the kind in this form.
"""


def job_of(group: PodGroup, snapshot: Snapshot) -> VolcanoJob | None:
    """Return the Volcano Job that owns the PodGroup, or None.

    Such a Job reverts any edits to its PodGroup.
    """
    owner = group.metadata.controller
    if owner is None or owner.kind != JOB:
        return None
    return snapshot.get(VolcanoJob, f"{group.namespace}/{owner.name}")


def group_of_job(job: VolcanoJob, snapshot: Snapshot) -> PodGroup | None:
    """Return the PodGroup that the Volcano Job owns, or None."""
    groups = snapshot.all(PodGroup).values()
    return next((group for group in groups if job_of(group, snapshot) is job), None)


def pods_of_job(
    job: VolcanoJob, group: PodGroup, snapshot: Snapshot, server: Release
) -> Iterator[Pod]:
    """Yield the pods that the Volcano Job creates once its PodGroup is admitted.

    The API server's defaults are applied to them.
    """
    admission = Admission(snapshot, server)
    owner = OwnerReference("Job", job.name, job.metadata.uid, _API, controller=True)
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
