"""NodeDeclaredFeatures: a node must declare the kubelet features that the pod needs.

Some pod fields work only with a recent kubelet, which lists what it supports in the node's
`status.declaredFeatures`. For example, a container restart rule with the action
RestartAllContainers needs a node that declares RestartAllContainersOnContainerExits.

Upstream: plugins/nodedeclaredfeatures/nodedeclaredfeatures.go (v1.35.4, v1.37.2), PreFilter,
Filter.
Differences: none.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.model.cluster.scheduling.kubelet_features import FEATURES
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import FeatureNotDeclared
from kschedx.replay.engine.plugin import NodeFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin


class NodeDeclaredFeatures(KubePlugin, NodeFilter):
    """The plugin that rejects nodes which do not declare a feature that the pod needs."""

    name: ClassVar[str] = "NodeDeclaredFeatures"
    has_prefilter: ClassVar[bool] = True
    needs_prefilter: ClassVar[bool] = True

    def prepare(self, pod: PodView, cluster: ClusterView) -> Prepared:
        spec = pod.pod.spec
        minor = self.release.minor
        needed = tuple(
            feature
            for feature, first_minor, is_needed_by in FEATURES
            if minor >= first_minor and is_needed_by(spec)
        )
        # The plugin's feature gate has the same name as the plugin.
        return Prepared(needed, skip=not needed or not self.release.enabled(self.name))

    def filter(self, state: tuple[str, ...], node: NodeView) -> Iterator[Cause]:
        """Reject the node if it lacks one of the features that `prepare` has put in `state`."""
        declared = node.node.status.declared_features
        missing = tuple(name for name in state if name not in declared)
        if missing:
            yield FeatureNotDeclared(missing)
