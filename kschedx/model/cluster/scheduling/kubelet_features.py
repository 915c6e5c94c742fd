"""The features of the kubelet that a pod needs, and that a node must therefore declare.

Upstream: component-helpers nodedeclaredfeatures/features (v0.35.4 to v0.38.0-beta.0).
Differences: ephemeral containers are ignored, because a pod that is not scheduled yet has none.
"""

from collections.abc import Callable, Sequence
from typing import Final

from kschedx.model.api.pod import PodSpec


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


def features_needed_by_any(specs: Sequence[PodSpec]) -> tuple[str, ...]:
    """Return the features that one of these pods needs, in whichever release."""
    return tuple(name for name, _, is_needed_by in FEATURES if any(map(is_needed_by, specs)))
