"""The revisions of workloads: their base class, and the API type ControllerRevision.

A revision stores one version of a workload's pod template, so revisions show what a rollout has
changed and what a rollback would restore. A Deployment keeps its revisions as ReplicaSets, and a
StatefulSet or DaemonSet as ControllerRevisions.

Upstream: api/apps/v1 (v1.35.4).
"""

from typing import ClassVar

from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32, Int64
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct


class Revision(Object, frozen=True, kw_only=True):
    """A stored pod template of a workload: a ReplicaSet or a ControllerRevision."""

    owns_pods: ClassVar[bool] = False
    """Whether the revision owns its pods, as a ReplicaSet does.

    If not, the workload owns the pods, and a label on each pod names its revision.
    """
    spec_path: ClassVar[str] = "spec"
    """The path of the part that has the pod template, as the spec of the workload does."""

    @property
    def template(self) -> PodTemplate:
        raise NotImplementedError

    @property
    def replicas(self) -> int:
        """The number of pods that the revision itself asks for."""
        return 0


class LeaderWorkerTemplate(Struct, frozen=True):
    """The pod templates of a LeaderWorkerSet, and the other settings that its revisions keep."""

    leader_template: PodTemplate | None = None
    worker_template: PodTemplate = PodTemplate()
    size: Int32 | None = None
    restart_policy: str = ""
    volume_claim_templates: tuple[PersistentVolumeClaimTemplate, ...] = ()


class RevisionSpec(Struct, frozen=True):
    template: PodTemplate | None = None
    leader_worker_template: LeaderWorkerTemplate | None = None
    """The templates of a LeaderWorkerSet, which has no `template`."""


class RevisionData(Struct, frozen=True):
    spec: RevisionSpec = RevisionSpec()


class ControllerRevision(Revision, frozen=True, kw_only=True):
    """A revision of a workload without ReplicaSets, such as a StatefulSet or DaemonSet."""

    revision: Int64 = 0
    data: RevisionData = RevisionData()

    spec_path: ClassVar[str] = "data.spec"

    @property
    def template(self) -> PodTemplate:
        return self.data.spec.template or PodTemplate()
