"""ImageLocalityPriority: prefer nodes that have the images of the pod's containers.

Upstream: pkg/scheduler/algorithm/priorities/image_locality.go (v1.11.10).
Differences: none.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.api.node import reported_name, short_name
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.pod_view import PodView
from kschedx.cluster.views import ClusterView
from kschedx.schedulers.legacy.priorities.priority import MAX_PRIORITY, PriorityFunction

_MIN_IMAGE_BYTES: Final = 23 * 1024 * 1024
_MAX_IMAGE_BYTES: Final = 1000 * 1024 * 1024


class ImageLocality(PriorityFunction):
    """The priority that prefers nodes which already have the pod's images."""

    name: ClassVar[str] = "ImageLocalityPriority"

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Sequence[str]:
        return [reported_name(container.image) for container in pod.pod.spec.containers]

    def score(self, state: Sequence[str], node: NodeView) -> int:
        sizes = {
            name: image.size_bytes for image in node.node.status.images for name in image.names
        }
        there = sum(sizes.get(name, sizes.get(short_name(name), 0)) for name in state)
        if there < _MIN_IMAGE_BYTES:
            return 0
        if there >= _MAX_IMAGE_BYTES:
            return MAX_PRIORITY
        return (
            MAX_PRIORITY * (there - _MIN_IMAGE_BYTES) // (_MAX_IMAGE_BYTES - _MIN_IMAGE_BYTES) + 1
        )
