"""ControllerRevision: a stored pod template of a StatefulSet or DaemonSet.

Upstream: api/apps/v1 (v1.35.4).
"""

from kschedx.api.meta import Object, Struct
from kschedx.api.numbers import Int64
from kschedx.api.pod import PodTemplate


class RevisionSpec(Struct, frozen=True):
    template: PodTemplate | None = None


class RevisionData(Struct, frozen=True):
    spec: RevisionSpec = RevisionSpec()


class ControllerRevision(Object, frozen=True, kw_only=True):
    revision: Int64 = 0
    data: RevisionData = RevisionData()
