"""API types for the PodGroups, queues and jobs of the Volcano batch scheduler.

Volcano schedules the pods of a PodGroup together, and only if the group's Queue has resources for
them. kschedx reads these objects to explain why such pods wait. The classes mirror the upstream
types, with only the fields that kschedx reads.

Upstream: volcano-sh/apis scheduling/v1beta1 and batch/v1alpha1 (v1.15).
Differences: a queue's `weight` defaults to 1 and `reclaimable` to true. In Volcano, a webhook sets
these defaults.
"""

from typing import Final

from kschedx.model.api.meta import Condition, LabelSelector, Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodTemplate, ResourceList
from kschedx.model.api.struct import Struct

GROUP_ANNOTATION: Final = "scheduling.k8s.io/group-name"
"""Annotation that names the PodGroup of a pod."""
TASK_ANNOTATION: Final = "volcano.sh/task-spec"
"""Annotation or label that says which task of a Volcano Job a pod belongs to."""
DEFAULT_QUEUE: Final = "default"
ACTIONS: Final = (
    "enqueue",
    "allocate",
    "backfill",
    "preempt",
    "reclaim",
    "shuffle",
    "gangpreempt",
    "gangreclaim",
)
"""Names of the actions, the steps of a scheduling cycle, that Volcano's configuration can list."""
VICTIM_SWITCHES: Final = frozendict() | {
    "preempt": "enablePreemptable",
    "reclaim": "enableReclaimable",
}
"""The setting that gives a plugin a say in the victims of each action that evicts."""
PLUGINS: Final = (
    "priority",
    "gang",
    "conformance",
    "overcommit",
    "drf",
    "predicates",
    "proportion",
    "nodeorder",
    "binpack",
    "capacity",
    "sla",
)
"""Names of the Volcano plugins that kschedx models."""


class NetworkTopology(Struct, frozen=True):
    mode: str = ""
    highest_tier_allowed: Int32 | None = None
    highest_tier_name: str = ""


class SubGroupPolicy(Struct, frozen=True):
    name: str = ""
    label_selector: LabelSelector | None = None
    match_label_keys: tuple[str, ...] = ()
    sub_group_size: Int32 | None = None
    min_sub_groups: Int32 | None = None
    network_topology: NetworkTopology | None = None


class PodGroupSpec(Struct, frozen=True):
    min_member: Int32 = 0
    min_task_member: dict[str, Int32] = {}
    queue: str = ""
    priority_class_name: str = ""
    min_resources: ResourceList | None = None
    """The minimum resources that the PodGroup needs to run.

    If this is None, the queue admits the PodGroup without a resource check. An empty map does not
    skip that check.
    """
    network_topology: NetworkTopology | None = None
    sub_group_policy: tuple[SubGroupPolicy, ...] = ()


class PodGroupCondition(Condition, frozen=True):
    last_transition_time: str | None = None


class PodGroupStatus(Struct, frozen=True):
    phase: str = ""
    conditions: tuple[PodGroupCondition, ...] = ()
    running: Int32 = 0
    succeeded: Int32 = 0
    failed: Int32 = 0


class PodGroup(Object, frozen=True, kw_only=True):
    """A group of pods that Volcano schedules together (a gang).

    Inside Volcano's scheduler, a PodGroup is called a job.
    """

    spec: PodGroupSpec = PodGroupSpec()
    status: PodGroupStatus = PodGroupStatus()


class Guarantee(Struct, frozen=True):
    resource: ResourceList = {}


class QueueSpec(Struct, frozen=True):
    weight: Int32 = 1
    capability: ResourceList = {}
    deserved: ResourceList = {}
    guarantee: Guarantee = Guarantee()
    reclaimable: bool = True
    priority: Int32 = 0
    parent: str = ""


class QueueStatus(Struct, frozen=True):
    state: str = ""
    allocated: ResourceList = {}


class Queue(Object, frozen=True, kw_only=True):
    """A Volcano queue, which holds PodGroups and has a share of the cluster's resources."""

    spec: QueueSpec = QueueSpec()
    status: QueueStatus = QueueStatus()


class LifecyclePolicy(Struct, frozen=True):
    """What a Volcano Job does on an event such as PodEvicted. The event "*" stands for all."""

    action: str = ""
    event: str = ""
    events: tuple[str, ...] = ()
    timeout: str | None = None
    """How long the action is put off; None to act at once."""

    @property
    def is_for_eviction(self) -> bool:
        return not {"PodEvicted", "*"}.isdisjoint((self.event, *self.events))


class TaskSpec(Struct, frozen=True):
    name: str = ""
    replicas: Int32 = 0
    min_available: Int32 | None = None
    template: PodTemplate = PodTemplate()
    policies: tuple[LifecyclePolicy, ...] = ()


class VolcanoJobSpec(Struct, frozen=True):
    scheduler_name: str = ""
    min_available: Int32 = 0
    tasks: tuple[TaskSpec, ...] = ()
    policies: tuple[LifecyclePolicy, ...] = ()
    queue: str = ""
    priority_class_name: str = ""
    network_topology: NetworkTopology | None = None


class VolcanoJobState(Struct, frozen=True):
    phase: str = ""


class VolcanoJobStatus(Struct, frozen=True):
    state: VolcanoJobState = VolcanoJobState()
    pending: Int32 = 0
    running: Int32 = 0
    succeeded: Int32 = 0
    failed: Int32 = 0


class VolcanoJob(Object, frozen=True, kw_only=True):
    """A Job of batch.volcano.sh, which creates one PodGroup and its pods."""

    spec: VolcanoJobSpec = VolcanoJobSpec()
    status: VolcanoJobStatus = VolcanoJobStatus()
