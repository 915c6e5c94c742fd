"""The schedulerName values that clouds and add-ons use, and the scheduler behind each.

kschedx explains a Pending pod by replaying the decision of kube-scheduler. If a pod names another
scheduler, this table says how far such a replay can be trusted: mostly for a `KubeBased` scheduler,
and not at all for an `Independent` one.
"""

from typing import Final

from kschedx.base.record import Record


class KubeBased(Record):
    """A third-party scheduler based on kube-scheduler. kschedx cannot predict its node scores."""

    may_reject: bool = True
    """Whether extra plugins or an extender may reject a node on which the pod seems to fit."""
    ignored_resources: tuple[str, ...] = ()
    """Resources that the scheduler's extender checks, such as "topolvm.io/capacity".

    A pod that requests one can run on a node that does not list it as allocatable.
    """
    node_label: str = ""
    """Node label whose presence shows that this scheduler runs in the cluster."""


class Independent(Record):
    """A scheduler that is not based on kube-scheduler, and that kschedx does not model."""

    queue_label: str = ""
    """Pod label that names the pod's queue."""


_TOPOLVM_RESOURCES: Final = ("topolvm.io/capacity",)
_HAMI_RESOURCES: Final = (
    "nvidia.com/gpumem",
    "nvidia.com/gpumem-percentage",
    "nvidia.com/gpucores",
)
_GKE: Final = KubeBased(may_reject=False, node_label="cloud.google.com/gke-nodepool")

SCHEDULERS: Final[frozendict[str, KubeBased | Independent]] = frozendict() | {
    # GKE writes it into pods on Autopilot, and under the profile optimize-utilization.
    "gke.io/optimize-utilization-scheduler": _GKE,
    "aks-system": KubeBased(may_reject=False, node_label="kubernetes.azure.com/cluster"),
    "stork": KubeBased(),
    "linstor": KubeBased(),
    "topolvm-scheduler": KubeBased(ignored_resources=_TOPOLVM_RESOURCES),
    "hami-scheduler": KubeBased(ignored_resources=("nvidia.com/gpu", *_HAMI_RESOURCES)),
    "koord-scheduler": KubeBased(),
    "scheduler-plugins-scheduler": KubeBased(),
    "yunikorn": Independent("queue"),
    "kai-scheduler": Independent("kai.scheduler/queue"),
    "runai-scheduler": Independent("runai/queue"),
    "fargate-scheduler": Independent(),
}
SCHEDULERS_BY_DOMAIN: Final = frozendict() | {"gke.io": _GKE}
"""Fallback schedulers by domain, for a schedulerName that is not in `SCHEDULERS`.

For example, the entry "gke.io" covers every name of the form "gke.io/NAME".
"""
UNKNOWN_SCHEDULER: Final = KubeBased(ignored_resources=(*_TOPOLVM_RESOURCES, *_HAMI_RESOURCES))
"""The assumed properties of a scheduler whose name is not in `SCHEDULERS`.

They are used if the scheduler's messages look like those of kube-scheduler.
"""

POD_GROUP_KEYS: Final = (
    "scheduling.k8s.io/group-name",  # kube-batch and Volcano
    "scheduling.x-k8s.io/pod-group",  # coscheduling
    "pod-group.scheduling.sigs.k8s.io",
    "pod-group.scheduling.sigs.k8s.io/name",
    "pod-group-name",  # KAI
)
"""The labels and annotations that name a pod's PodGroup."""
GANG_KEYS: Final = (*POD_GROUP_KEYS, "yunikorn.apache.org/task-group-name")
"""The labels and annotations that name a pod's gang."""
QUEUE_KEYS: Final = ("scheduling.volcano.sh/queue-name", "yunikorn.apache.org/queue")
"""The labels and annotations that name a pod's Volcano or YuniKorn queue.

They count regardless of the pod's schedulerName.
"""

DEFAULT_NAME: Final = "default-scheduler"
WELL_KNOWN: Final = tuple(sorted({*SCHEDULERS, DEFAULT_NAME, "volcano"}))
"""The schedulerName values of all schedulers that kschedx knows."""
