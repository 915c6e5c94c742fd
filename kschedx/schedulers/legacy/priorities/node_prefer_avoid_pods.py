"""NodePreferAvoidPodsPriority: avoid nodes whose annotation names the pod's controller.

Upstream: pkg/scheduler/algorithm/priorities/node_prefer_avoid_pods.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

import json
from collections.abc import Sequence
from typing import Any, ClassVar, Final

from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

ANNOTATION: Final = "scheduler.alpha.kubernetes.io/preferAvoidPods"
Signature = tuple[str, str] | tuple[()]
"""The kind and UID of the pod's controller.

Empty unless the controller is a ReplicaSet or ReplicationController.
"""

_KINDS: Final = ("ReplicationController", "ReplicaSet")


class NodePreferAvoidPods(PriorityFunction):
    """The priority that avoids nodes whose preferAvoidPods annotation names the pod's owner."""

    name: ClassVar[str] = "NodePreferAvoidPodsPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Signature:
        owner = pod.pod.metadata.controller
        return (owner.kind, owner.uid) if owner is not None and owner.kind in _KINDS else ()

    def score(self, state: Signature, node: NodeView) -> int:
        written = node.node.metadata.annotations.get(ANNOTATION)
        return 0 if state and written and state in _avoided_controllers(written) else MAX_PRIORITY


def _avoided_controllers(annotation: str) -> list[tuple[str, str]]:
    """Return (kind, UID) of each controller in a preferAvoidPods annotation; [] if invalid."""
    try:
        entries: Any = json.loads(annotation)["preferAvoidPods"]
        controllers = [entry["podSignature"]["podController"] for entry in entries]
        return [(controller["kind"], controller["uid"]) for controller in controllers]
    except (ValueError, LookupError, TypeError, RecursionError):
        return []
