"""How Kueue manages each kind of workload, which Kueue calls an integration.

Kueue holds a Job back by suspending it, but a Deployment by gating each pod. The kinds also differ
in what may be changed later, which limits the fixes for a workload that waits for quota.

Upstream: kueue pkg/controller/jobs (v0.19.2).
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.pod import PodSpec, ResourceList
from kschedx.model.api.pod_fields import Trait, fields_with
from kschedx.model.api.quantity import to_nano


class Integration(Record):
    """The way in which Kueue manages the objects of one kind."""

    framework: str = ""
    """The kind's name in the setting integrations.frameworks."""
    suspends: bool = False
    """Whether Kueue suspends the object, alone or with its controller, and gates no pod of it."""
    admits_each_pod: bool = False
    """Whether Kueue admits each pod on its own, and not all the object's pods together."""
    admits_each_group: bool = False
    """Whether Kueue admits each group of a leader and its workers on its own."""
    has_fixed_queue: bool = False
    """Whether Kueue's webhook refuses a change of the queue once a pod of the object runs."""
    has_fixed_size: bool = False
    """Whether the object cannot be changed to run fewer pods at once."""
    has_fixed_pod_shape: bool = False
    """Whether Kueue's webhook refuses a change of those template fields that `pod_shape` has."""


INTEGRATIONS: Final = frozendict() | {
    "Job": Integration("batch/job", suspends=True),
    "CronJob": Integration("batch/job"),  # Kueue suspends its Jobs
    "Pod": Integration("pod"),
    "Deployment": Integration("deployment", admits_each_pod=True, has_fixed_queue=True),
    "StatefulSet": Integration(
        "statefulset", has_fixed_queue=True, has_fixed_size=True, has_fixed_pod_shape=True
    ),
    "LeaderWorkerSet": Integration(
        "leaderworkerset.x-k8s.io/leaderworkerset",
        admits_each_group=True,
        has_fixed_queue=True,
        has_fixed_pod_shape=True,
    ),
}
COUNT_FIELDS: Final = frozendict() | {
    "Job": ("spec", "parallelism"),
    "CronJob": ("spec.jobTemplate.spec", "parallelism"),
    "Workload": ("spec.podSets[{name}]", "count"),
    "PyTorchJob": ("spec.pytorchReplicaSpecs.{role}", "replicas"),
    "TFJob": ("spec.tfReplicaSpecs.{role}", "replicas"),
    "MPIJob": ("spec.mpiReplicaSpecs.{role}", "replicas"),
    "XGBoostJob": ("spec.xgbReplicaSpecs.{role}", "replicas"),
    "TrainJob": ("spec.trainer", "numNodes"),
    "LeaderWorkerSet": ("spec.leaderWorkerTemplate", "size"),
    "JobSet": ("spec.replicatedJobs[{name}]", "replicas", "template.spec.parallelism"),
    "RayCluster": ("spec.workerGroupSpecs[{name}]", "replicas", "numOfHosts"),
    "RayJob": ("spec.rayClusterSpec.workerGroupSpecs[{name}]", "replicas", "numOfHosts"),
}
"""For each kind, the path of a pod set, then the fields there whose product is its pod count.

A pod set is a group of equal pods, such as the workers. In a path, {name} stands for the pod set's
name, and {role} for the same name as a role of Kubeflow, such as "Worker".
"""
KUBEFLOW_ROLES: Final = frozendict() | {"ps": "PS"}
"""Kubeflow's roles by the name of their pod set, where capitalizing the name is not enough."""
_SHAPE_FIELDS: Final = fields_with(Trait.IN_KUEUE_SHAPE)
_UNKNOWN: Final = Integration()


def integration_of(kind: str) -> Integration:
    """Return how Kueue manages a kind. For an unknown kind, the result has no `framework`."""
    return INTEGRATIONS.get(kind, _UNKNOWN)


def pod_shape(spec: PodSpec) -> dict[str, object]:
    """Return the values by which Kueue decides whether two pod templates are equal, by field."""

    def amounts(quantities: ResourceList) -> list[tuple[str, int]]:
        return sorted((name, to_nano(quantity)) for name, quantity in quantities.items())

    return {field.name: field.value_in(spec) for field in _SHAPE_FIELDS} | {
        # The order of keys and the spelling of amounts make no difference.
        "nodeSelector": sorted(spec.node_selector.items()),
        "overhead": amounts(spec.overhead),
        "containers": [amounts(each.resources.requests) for each in spec.containers],
        "initContainers": [amounts(each.resources.requests) for each in spec.init_containers],
    }
