"""ImageLocality: prefer nodes that already hold the pod's large images.

Upstream: plugins/imagelocality/image_locality.go (v1.35.4, v1.36.3, v1.37.2), Score;
backend/cache/cache.go addNodeImageStates.
Differences: if nodes report different sizes for an image, kschedx uses the size from the first node
by name. The real scheduler does the same after a restart. Later, it uses the size from the node
that reported the image first.
"""

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.node import reported_name, short_name
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.engine.plugin import MAX_NODE_SCORE, Reads, ScorePlugin
from kschedx.replay.schedulers.kube.plugin import KubePlugin

MIN_BYTES: Final = 23 * 1024 * 1024
"""A node scores 0 if the pod's images on it total fewer bytes than this."""
MAX_BYTES_PER_IMAGE: Final = 1000 * 1024 * 1024


class Images(Record):
    """The pod's images and the nodes that have them."""

    images: tuple[tuple[int, frozenset[str]], ...]
    """The pod's images, each as (weighted size, names of the nodes that have the image).

    The weighted size is the size in bytes, multiplied by the fraction of all nodes that have the
    image. An image that the pod uses twice appears twice.
    """
    max_bytes: int


def images_of(pod: Pod) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the images of the pod's containers and the images of its image volumes."""
    spec = pod.spec
    return (
        tuple(reported_name(c.image) for c in (*spec.init_containers, *spec.containers)),
        tuple(reported_name(v.image.reference) for v in spec.volumes if v.image is not None),
    )


class ImageLocality(KubePlugin, ScorePlugin):
    """The plugin that prefers nodes which already have the pod's images."""

    name: ClassVar[str] = "ImageLocality"

    def reads(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> Images:
        names, volumes = images_of(pod.pod)
        count = len(names) + (len(volumes) if self.release.minor >= 37 else 0)
        if self.release.minor >= 36:
            names += volumes
        weighed = cluster.cached_for_nodes(_weighed, frozenset(names))
        return Images(tuple(weighed[n] for n in names if n in weighed), MAX_BYTES_PER_IMAGE * count)

    def score(self, state: Images, node: NodeView) -> int:
        if not state.images:
            return 0
        there = sum(size for size, holders in state.images if node.name in holders)
        span = state.max_bytes - MIN_BYTES
        # Without any container, the most is less than the least: upstream divides all the same.
        clamped = MIN_BYTES if there < MIN_BYTES else min(there, state.max_bytes)
        return MAX_NODE_SCORE * (clamped - MIN_BYTES) // span


def _weighed(cluster: ClusterView, names: frozenset[str]) -> dict[str, tuple[int, frozenset[str]]]:
    found: dict[str, tuple[int, set[str]]] = {}
    meant = {short_name(name): name for name in sorted(names)} | {name: name for name in names}
    sought = frozenset(meant)
    for node_name in sorted(cluster.grouped(_has_any, sought).get(True, ())):
        for image in cluster.nodes[node_name].node.status.images:
            for name in sought.intersection(image.names):
                found.setdefault(meant[name], (image.size_bytes, set()))[1].add(node_name)
    total = float(len(cluster.nodes))
    return {
        name: (int(float(size) * (float(len(nodes)) / total)), frozenset(nodes))
        for name, (size, nodes) in found.items()
    }


def _has_any(images: frozenset[str], node: NodeView) -> tuple[bool, ...]:
    return () if images.isdisjoint(node.image_names) else (True,)
