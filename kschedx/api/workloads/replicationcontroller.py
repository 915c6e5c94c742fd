"""ReplicationController. Upstream: api/core/v1 (v1.35.4)."""

from __future__ import annotations

from typing import ClassVar

from kschedx.api.meta import StringMap, Struct
from kschedx.api.numbers import Int32
from kschedx.api.pod import PodTemplate
from kschedx.api.workloads.workload import Scalable, Templated


class ReplicationControllerSpec(Struct, frozen=True):
    replicas: Int32 | None = None
    selector: StringMap = {}
    template: PodTemplate | None = None


class ReplicationController(Scalable, Templated, frozen=True, kw_only=True):
    spec: ReplicationControllerSpec = ReplicationControllerSpec()

    recreates_deleted_pods: ClassVar[bool] = True

    @property
    def selector(self) -> None:
        """Always None, because a ReplicationController has no immutable label selector.

        Its `spec.selector` is a plain map, which an update may change.
        """
        return None
