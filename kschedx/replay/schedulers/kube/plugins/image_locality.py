"""ImageLocality: prefer nodes that already hold the pod's large images.

A node's score grows with the total size of the pod's images that it has cached. Each size is
weighted by the fraction of nodes that have the image, so that a rare image does not draw all pods
to the same few nodes.

Upstream: plugins/imagelocality/image_locality.go (v1.35.4, v1.36.3, v1.37.2), Score;
backend/cache/cache.go addNodeImageStates.
Differences: if nodes report different sizes for an image, kschedx uses the size from the first node
by name. The real scheduler does the same after a restart. Later, it uses the size from the node
that reported the image first.
"""

from collections.abc import Sequence
from typing import ClassVar, Final

from kschedx.base.record import Record
from kschedx.model.api.node import normalize_image_name, shorten_image_digest
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.plugin import MAX_NODE_SCORE, Reads, ScorePlugin
from kschedx.replay.schedulers.kube.plugin import KubePlugin

MIN_BYTES: Final = 23 * 1024 * 1024
"""A node scores 0 if the pod's images on it total fewer bytes than this."""
MAX_BYTES_PER_IMAGE: Final = 1000 * 1024 * 1024
"""A node scores 100 if the pod's images on it average at least this weighted size."""


class ImageLocalityState(Record):
    """The pod's images and the nodes that have them."""

    images: tuple[tuple[int, frozenset[str]], ...]
    """The pod's images, each as (weighted size, names of the nodes that have the image).

    The weighted size is the size in bytes, multiplied by the fraction of all nodes that have the
    image. An image that the pod uses twice appears twice.
    """
    max_bytes: int
    """The total weighted size at which a node gets the highest score."""


def images_of(pod: Pod) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the images of the pod's containers and the images of its image volumes."""
    spec = pod.spec
    containers = (*spec.init_containers, *spec.containers)
    container_images = tuple(normalize_image_name(container.image) for container in containers)
    volume_images = tuple(
        normalize_image_name(volume.image.reference)
        for volume in spec.volumes
        if volume.image is not None
    )
    return container_images, volume_images


class ImageLocality(KubePlugin, ScorePlugin):
    """The plugin that prefers nodes which already have the pod's images."""

    name: ClassVar[str] = "ImageLocality"

    def pod_parts_read(self, pod: PodView) -> Reads:
        return Reads.SPEC

    def prepare_score(
        self, pod: PodView, cluster: ClusterView, nodes: Sequence[NodeView]
    ) -> ImageLocalityState:
        container_images, volume_images = images_of(pod.pod)
        # Image volumes earn points from 1.36 on, but raise the maximum only from 1.37 on.
        names = container_images
        if self.release.minor >= 36:
            names += volume_images
        image_count = len(container_images)
        if self.release.minor >= 37:
            image_count += len(volume_images)
        by_name = cluster.cached_for_nodes(_locate_images, frozenset(names))
        cached_images = tuple(by_name[name] for name in names if name in by_name)
        return ImageLocalityState(cached_images, MAX_BYTES_PER_IMAGE * image_count)

    def score(self, state: ImageLocalityState, node: NodeView) -> int:
        if not state.images:
            return 0
        bytes_on_node = sum(size for size, node_names in state.images if node.name in node_names)
        span = state.max_bytes - MIN_BYTES
        # For a pod without containers, `span` is negative. Upstream divides by it all the same.
        clamped = MIN_BYTES if bytes_on_node < MIN_BYTES else min(bytes_on_node, state.max_bytes)
        return MAX_NODE_SCORE * (clamped - MIN_BYTES) // span


def _locate_images(
    cluster: ClusterView, names: frozenset[str]
) -> dict[str, tuple[int, frozenset[str]]]:
    """Return (weighted size, names of the nodes that have it) for each image that some node has."""
    # A large snapshot may list an image under a shortened digest, so look for both forms.
    full_names = {shorten_image_digest(name): name for name in sorted(names)}
    full_names.update({name: name for name in names})
    listed_names = frozenset(full_names)

    sizes: dict[str, int] = {}
    nodes_by_image: dict[str, set[str]] = {}
    nodes_with_an_image = cluster.group_nodes(_group_if_has_image, listed_names).get(True, ())
    for node_name in sorted(nodes_with_an_image):
        for image in cluster.nodes[node_name].node.status.images:
            for listed_name in listed_names.intersection(image.names):
                name = full_names[listed_name]
                sizes.setdefault(name, image.size_bytes)
                nodes_by_image.setdefault(name, set()).add(node_name)

    located = {}
    for name, node_names in nodes_by_image.items():
        # In floating point, as upstream computes it.
        fraction_of_nodes = float(len(node_names)) / float(len(cluster.nodes))
        located[name] = int(float(sizes[name]) * fraction_of_nodes), frozenset(node_names)
    return located


def _group_if_has_image(images: frozenset[str], node: NodeView) -> tuple[bool, ...]:
    """Return a node's groups for `ClusterView.group_nodes`: (True,) if it has one of the images."""
    return () if images.isdisjoint(node.image_names) else (True,)
