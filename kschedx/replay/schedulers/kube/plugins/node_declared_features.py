"""NodeDeclaredFeatures: a node must declare the kubelet features that the pod needs.

Some pod fields work only with a recent kubelet, which lists what it supports in the node's
`status.declaredFeatures`. For example, a container restart rule with the action
RestartAllContainers needs a node that declares RestartAllContainersOnContainerExits.

Upstream: plugins/nodedeclaredfeatures/nodedeclaredfeatures.go (v1.35.4, v1.37.2), PreFilter,
Filter; component-helpers nodedeclaredfeatures/features (v0.35.4 to v0.38.0-beta.0).
Differences: ephemeral containers are ignored, because a pod that is not scheduled yet has none.
"""

from collections.abc import Callable, Iterator
from typing import ClassVar, Final

from kschedx.model.api.pod import PodSpec
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import FeatureNotDeclared
from kschedx.replay.engine.plugin import NodeFilter, Prepared
from kschedx.replay.schedulers.kube.plugin import KubePlugin


def _restarts_all_containers(spec: PodSpec) -> bool:
    return any(
        rule.action == "RestartAllContainers"
        for container in (*spec.containers, *spec.init_containers)
        for rule in container.restart_policy_rules
    )


def _uses_user_namespace_on_host_network(spec: PodSpec) -> bool:
    return spec.host_network and spec.host_users is False


def _sets_bind_mount_options(spec: PodSpec) -> bool:
    return any(
        mount.bind_mount_options
        for container in (*spec.containers, *spec.init_containers)
        for mount in container.volume_mounts
    )


def _uses_post_quantum_certificate(spec: PodSpec) -> bool:
    return any(
        source.pod_certificate is not None and source.pod_certificate.key_type in _MLDSA_KEY_TYPES
        for volume in spec.volumes
        if volume.projected is not None
        for source in volume.projected.sources
    )


def _uses_seccomp_profile_from_registry(spec: PodSpec) -> bool:
    contexts = [
        container.security_context for container in (*spec.containers, *spec.init_containers)
    ]
    return any(
        context is not None
        and context.seccomp_profile is not None
        and context.seccomp_profile.type == "OCI"
        for context in (spec.security_context, *contexts)
    )


def _sets_cgroup_namespace(spec: PodSpec) -> bool:
    containers = (*spec.containers, *spec.init_containers)
    return any(container.host_cgroup_namespace is not None for container in containers)


def _sets_cgroup_mount_mode(spec: PodSpec) -> bool:
    contexts = (
        container.security_context for container in (*spec.containers, *spec.init_containers)
    )
    return any(
        context and context.cgroup_options and context.cgroup_options.mount_mode
        for context in contexts
    )


def _sets_process_limit(spec: PodSpec) -> bool:
    return spec.resources is not None and "pids" in spec.resources.limits


_MLDSA_KEY_TYPES: Final = ("MLDSA44", "MLDSA65", "MLDSA87")
"""The key types of pod certificates that use ML-DSA, a post-quantum signature algorithm."""
FEATURES: Final[tuple[tuple[str, int, Callable[[PodSpec], bool]], ...]] = (
    ("CgroupNamespacesSupport", 38, _sets_cgroup_namespace),
    ("CgroupOptions", 38, _sets_cgroup_mount_mode),
    ("NetworkIsolatedPods", 38, lambda spec: spec.pod_network == "Isolated"),
    ("PerPodPIDLimit", 38, _sets_process_limit),
    ("PodCertificateMLDSA", 38, _uses_post_quantum_certificate),
    ("RestartAllContainersOnContainerExits", 35, _restarts_all_containers),
    ("SecurityProfileOCI", 38, _uses_seccomp_profile_from_registry),
    ("UserNamespacesHostNetworkSupport", 36, _uses_user_namespace_on_host_network),
    ("VolumeBindMountOptions", 37, _sets_bind_mount_options),
)
"""The node features that a pod can need, sorted by name.

Each entry is (name, first minor version that checks it, test for whether a pod needs it).
"""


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
