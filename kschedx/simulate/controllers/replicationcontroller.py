"""The controller of ReplicationControllers, which works like that of ReplicaSets.

Upstream: pkg/controller/replication/replication_controller.go (v1.35.4).
Differences: none.
"""

from __future__ import annotations

from kschedx.api.pod import PodTemplate
from kschedx.api.workloads.replicationcontroller import ReplicationController
from kschedx.simulate.controllers.replicaset import ReplicaController


class ReplicationManager(ReplicaController[ReplicationController]):
    """Keeps as many pods as a ReplicationController has replicas."""

    @property
    def template(self) -> PodTemplate | None:
        return self.item.spec.template
