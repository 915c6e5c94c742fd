"""How Kueue manages each kind. Upstream: kueue pkg/controller/jobs (v0.19.2)."""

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
    admits_each_group: bool = False
    keeps_queue: bool = False
    """Whether Kueue's webhook refuses another queue once a pod of the object runs."""
    keeps_size: bool = False
    """Whether the object cannot be changed to run fewer pods at once."""
    keeps_pods: bool = False
    """Whether Kueue's webhook refuses a change of the `pod_shape` of its pods."""


INTEGRATIONS: Final = {
    "Job": Integration("batch/job", suspends=True),
    "CronJob": Integration("batch/job"),  # Kueue suspends its Jobs
    "Pod": Integration("pod"),
    "Deployment": Integration("deployment", admits_each_pod=True, keeps_queue=True),
    "StatefulSet": Integration("statefulset", keeps_queue=True, keeps_size=True, keeps_pods=True),
    "LeaderWorkerSet": Integration(
        "leaderworkerset.x-k8s.io/leaderworkerset",
        admits_each_group=True,
        keeps_queue=True,
        keeps_pods=True,
    ),
}
COUNT_FIELDS: Final = {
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
"""The place of a pod set in each kind, and the fields there whose product is its count."""
ROLES: Final = {"ps": "PS"}
"""Kubeflow's roles that are not the name of their pod set with a capital."""
_SHAPE: Final = fields_with(Trait.IN_KUEUE_SHAPE)
_UNKNOWN: Final = Integration()


def integration_of(kind: str) -> Integration:
    """Return the row of a kind; one without a framework if the table has none."""
    return INTEGRATIONS.get(kind, _UNKNOWN)


def pod_shape(spec: PodSpec) -> dict[str, object]:
    """Return the values in which Kueue compares two templates, by the names of their fields."""

    def amounts(quantities: ResourceList) -> list[tuple[str, int]]:
        return sorted((name, to_nano(quantity)) for name, quantity in quantities.items())

    return {field.name: field.value_in(spec) for field in _SHAPE} | {
        # The order of keys and the spelling of amounts make no difference.
        "nodeSelector": sorted(spec.node_selector.items()),
        "overhead": amounts(spec.overhead),
        "containers": [amounts(each.resources.requests) for each in spec.containers],
        "initContainers": [amounts(each.resources.requests) for each in spec.init_containers],
    }
