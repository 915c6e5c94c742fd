"""The API types ReplicaSet and ReplicationController.

Both keep a number of pods running, but do not replace them when the template changes. A ReplicaSet
is also a `Revision`: it records one version of its Deployment's pod template. The class variables
describe the kind to other code, and are documented in the base classes `Workload` and `Revision`.

Upstream: api/apps/v1, api/core/v1 (v1.35.4).
"""

from typing import ClassVar

from kschedx.model.api.meta import LabelSelector, StringMap
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import (
    TEMPLATE_HASH_LABEL,
    Scalable,
    Templated,
    WorkloadCondition,
)


class ReplicaSetSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    min_ready_seconds: Int32 = 0
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()


class ReplicaSetStatus(Struct, frozen=True):
    replicas: Int32 = 0
    ready_replicas: Int32 = 0
    available_replicas: Int32 = 0
    conditions: tuple[WorkloadCondition, ...] = ()


class ReplicaSet(Scalable, Templated, Revision, frozen=True, kw_only=True):
    spec: ReplicaSetSpec = ReplicaSetSpec()
    status: ReplicaSetStatus = ReplicaSetStatus()

    recreates_deleted_pods: ClassVar[bool] = True
    has_anonymous_pods: ClassVar[bool] = True
    holds_one_revision: ClassVar[bool] = True
    reports_refused_pods: ClassVar[bool] = True
    owns_pods: ClassVar[bool] = True

    @property
    def is_retired(self) -> bool:
        """Whether this is a revision of a Deployment that neither wants nor reports any pod.

        It depends only on what the API server shows in a table, or can select by.
        """
        is_empty = self.spec.replicas == 0 and not self.status.replicas
        return is_empty and TEMPLATE_HASH_LABEL in self.metadata.labels

    def is_template_current_for(self, pod: Pod) -> bool:
        return True  # a Deployment creates a new ReplicaSet for each template


class ReplicationControllerSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: StringMap = {}
    template: PodTemplate | None = None


class ReplicationController(Scalable, Templated, frozen=True, kw_only=True):
    spec: ReplicationControllerSpec = ReplicationControllerSpec()

    recreates_deleted_pods: ClassVar[bool] = True

    @property
    def selector(self) -> None:
        """Always None: `spec.selector` is a plain map here, and not an immutable LabelSelector."""
        return None
