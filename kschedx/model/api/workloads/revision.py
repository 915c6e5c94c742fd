"""The revisions of workloads: their base class, and the API type ControllerRevision.

A revision stores one version of a workload's pod template, so revisions show what a rollout has
changed and what a rollback would restore. A Deployment keeps its revisions as ReplicaSets, and a
StatefulSet or DaemonSet as ControllerRevisions.

Upstream: api/apps/v1 (v1.35.4).
"""

from typing import ClassVar

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int64
from kschedx.model.api.pod import PodTemplate


class Revision(Object, frozen=True, kw_only=True):
    """A stored pod template of a workload: a ReplicaSet or a ControllerRevision."""

    owns_pods: ClassVar[bool] = False
    """Whether the revision owns its pods, as a ReplicaSet does.

    If not, the workload owns the pods, and a label on each pod names its revision.
    """

    @property
    def template(self) -> PodTemplate:
        raise NotImplementedError

    @property
    def replicas(self) -> int:
        """The number of pods that the revision itself asks for."""
        return 0


class RevisionSpec(Struct, frozen=True):
    template: PodTemplate | None = None


class RevisionData(Struct, frozen=True):
    spec: RevisionSpec = RevisionSpec()


class ControllerRevision(Revision, frozen=True, kw_only=True):
    """A revision of a workload without ReplicaSets, such as a StatefulSet or DaemonSet."""

    revision: Int64 = 0
    data: RevisionData = RevisionData()

    @property
    def template(self) -> PodTemplate:
        return self.data.spec.template or PodTemplate()
