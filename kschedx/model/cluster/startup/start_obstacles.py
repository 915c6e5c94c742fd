"""The mistakes in a pod spec that the API server accepts, but that keep the pod from running.

For example, a container with `runAsNonRoot: true` and `runAsUser: 0` is scheduled, and then the
kubelet refuses to start it. Each function in `KUBELET_RULES` looks for one such mistake, and yields
a `StartObstacle` if the pod cannot start or cannot become Ready, whatever its image does. Each
function names its upstream source (v1.35.4).
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import printable
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.quantity import Quantity, is_quantity, to_whole_units
from kschedx.model.api.saved_facts import RequiredObject, RunSettings, StartSettings
from kschedx.model.cluster.status.needs import NeedKind
from kschedx.model.ecosystem.kubelet import likely_intended_memory
from kschedx.model.snapshot.admission.pod_security import SAFE_SYSCTLS

OS_LABEL: Final = "kubernetes.io/os"
_SMALLEST_MEMORY_LIMIT: Final = 1 << 20
_MAX_HOST_NAME: Final = 64
_USUAL_CLUSTER_DOMAIN: Final = "cluster.local"
EMPTY_DIR_MEDIA: Final = ("Memory", "HugePages")
"""The valid values of `emptyDir.medium`, besides "" and "HugePages-<size>"."""
_FIELD_BY_VOLUME_MODE: Final = frozendict() | {
    "Block": "volumeDevices",
    "Filesystem": "volumeMounts",
}
"""For each volumeMode of a claim, the field in which a container must list the volume."""
_HOST_PART: Final = r"[a-zA-Z0-9]+(-+[a-zA-Z0-9]+)*"
_PATH_PART: Final = r"[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*"
_IMAGE: Final = lazy_compile(
    rf"(({_HOST_PART}(\.{_HOST_PART})*|\[[a-fA-F0-9:]+\])(:[0-9]+)?/)?{_PATH_PART}(/{_PATH_PART})*"
    r"(:[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,127})?"
    r"(@sha(256:[a-f0-9]{64}|384:[a-f0-9]{96}|512:[a-f0-9]{128}))?"
)
"""Matches a valid image reference: [registry[:port]/]path[:tag][@digest]."""


class KeyMismatch(Record):
    """A comparison of the keys that a pod needs from a ConfigMap or Secret with its real keys."""

    source: RequiredObject
    """The ConfigMap or Secret."""
    lacking: tuple[str, ...]
    """The keys that the pod needs, and that the object does not have."""
    unused: tuple[str, ...]
    """The keys that the object has, and that the pod does not name."""
    controller: str
    """The object's controller, such as "ExternalSecret db"; empty if none is known."""
    is_immutable: bool = False
    """Whether the object has `immutable: true`, so that the API server refuses another key."""


class StartObstacle(Record):
    """A reason why a pod that has a node cannot start or become Ready, or may be unable to."""

    clause: str
    """The reason, worded as a part of a sentence about the pod."""
    need_kind: NeedKind | None = None
    """What the pod waits for; None if its own spec is at fault."""
    is_certain: bool = True
    container: str = ""
    path: tuple[str, ...] = ()
    """The field at fault, in the container or else in the pod spec."""
    blocks_only_readiness: bool = False
    """Whether the containers do run, and only readiness is blocked. A Job then still completes."""
    value: str = ""
    """The value of the field at `path`, if it looks like a slip; otherwise empty."""
    intended_value: str = ""
    """The value that the author probably intended instead of `value`; empty if none is likely."""
    missing_object: RequiredObject | None = None
    """The ConfigMap, Secret or key that the pod lacks; None for other obstacles."""
    is_object_unreadable: bool = False
    """Whether --read-keys has asked for the missing object in vain."""
    is_object_unread: bool = False
    """Whether the obstacle is uncertain only because `missing_object` was not read."""
    key_mismatch: KeyMismatch | None = None
    """If a key is missing from an object whose keys were read, the comparison of the keys."""
    is_key_left_out: bool = False
    """Whether `missing_object` is a key, and the change writes its object without it."""
    keys_to_create: tuple[str, ...] | None = None
    """If all of `missing_object` is absent, the keys that the pods name; otherwise None."""
    predates_change: bool = False
    """Whether the workload needed and lacked `missing_object` before the change too."""
    image: str = ""
    """The image whose name is invalid, without any password; empty for other obstacles."""

    @property
    def may_be_filled_in(self) -> bool:
        """Whether a deployment pipeline may remove the obstacle before it applies the manifests.

        A pipeline may create a missing object, set an image, or substitute a "${VARIABLE}".
        """
        return self.need_kind is NeedKind.OBJECT or self.path == ("image",) or "${" in self.value

    @property
    def verb_phrase(self) -> str:
        """The words that follow the pod's name in a sentence about the obstacle."""
        return "never becomes Ready" if self.blocks_only_readiness else "cannot start"


class PodToStart(Record):
    """The input of the rules: what a kubelet would know about a pod."""

    spec: PodSpec
    settings: StartSettings
    """The fields of the spec that `PodSpec` drops, such as probes and security contexts."""
    operating_systems: frozenset[str] = frozenset()
    """The operating systems of the nodes that the pod may get; empty if they are not known."""
    namespace: str = ""
    volume_modes: Mapping[str, str] = field(default_factory=dict)
    """The volumeMode, "Block" or "Filesystem", of each volume whose claim is known."""


def is_valid_image(image: str) -> bool:
    """Return whether a kubelet can parse the name of an image."""
    return _IMAGE.fullmatch(image) is not None


def _invalid_image(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find image references that cannot be parsed.

    Upstream: pkg/util/parsers/parsers.go ParseImageName, with distribution/reference.
    """
    for container in (*pod.spec.init_containers, *pod.spec.containers):
        if container.image and not is_valid_image(container.image):
            image = hide_in_addresses(container.image)[:200]
            clause = f'the image "{printable(image)}" has no valid name'
            yield StartObstacle(clause, container=container.name, path=("image",), image=image)


def _root_user(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find containers that are set to run as user 0, although `runAsNonRoot` is true.

    Upstream: pkg/kubelet/kuberuntime/security_context_others.go verifyRunAsNonRoot.
    """
    pod_context = pod.settings.security_context or RunSettings()
    for container in (*pod.settings.init_containers, *pod.settings.containers):
        # Each setting of the container overrides that of the pod.
        context = container.security_context or RunSettings()
        user = pod_context.run_as_user if context.run_as_user is None else context.run_as_user
        forbids_root = context.run_as_non_root
        if forbids_root is None:
            forbids_root = pod_context.run_as_non_root
        if forbids_root and user == 0:
            yield StartObstacle(
                f"container {container.name} has runAsUser 0, which runAsNonRoot forbids",
                # Without a container, the path refers to the pod's own securityContext.
                container="" if context.run_as_user is None else container.name,
                path=("securityContext", "runAsUser"),
            )


def _wrong_operating_system(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find a `spec.os.name` that none of the pod's possible nodes runs.

    Upstream: pkg/kubelet/lifecycle/predicate.go rejectPodAdmissionBasedOnOSField.
    """
    pod_os = pod.settings.os
    if pod_os and pod.operating_systems and pod_os.name not in pod.operating_systems:
        node_os = min(pod.operating_systems)
        clause = f"it is for {pod_os.name}, and its node runs {node_os}"
        yield StartObstacle(clause, path=("os", "name"), value=pod_os.name, intended_value=node_os)


def _unknown_probe_port(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find probes that refer to a port by a name which their container does not declare.

    Upstream: pkg/probe/util.go ResolveContainerPort; pkg/kubelet/prober/worker.go doProbe.
    """
    # Among the init containers, only sidecars are probed.
    sidecars = (container for container in pod.spec.init_containers if container.restartable)
    port_names_by_container = {
        container.name: [port.name for port in container.ports if port.name]
        for container in (*sidecars, *pod.spec.containers)
    }
    for container in (*pod.settings.init_containers, *pod.settings.containers):
        if container.name not in port_names_by_container:
            continue
        port_names = port_names_by_container[container.name]
        for probe_name, probe in container.probes.items():
            action = probe.http_get or probe.tcp_socket
            if action and not (str(action.port).isdigit() or action.port in port_names):
                yield StartObstacle(
                    f"the {probe_name} of container {container.name} uses the port {action.port}, "
                    "and the container has no port of that name",
                    container=container.name,
                    path=(probe_name, "httpGet" if probe.http_get else "tcpSocket", "port"),
                    blocks_only_readiness=True,
                    value=str(action.port),
                    intended_value=port_names[0] if len(port_names) == 1 else "",
                )


def is_too_little_memory(limit: Quantity) -> bool:
    """Return whether a memory limit is below 1Mi, so that no container starts with it."""
    return is_quantity(limit) and 0 < to_whole_units(limit) < _SMALLEST_MEMORY_LIMIT


def _tiny_memory_limit(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find memory limits that are too low for runc's init process, such as 512m for 512Mi.

    Upstream: pkg/kubelet/cm/helpers_linux.go ResourceConfigForPod.
    """
    for container in (*pod.spec.init_containers, *pod.spec.containers):
        limit = container.resources.limits.get("memory", 0)
        if is_too_little_memory(limit):
            meant = likely_intended_memory(str(limit))
            why = meant.explanation if meant else "no container starts with so little"
            yield StartObstacle(
                f"the memory limit of container {container.name} is {limit}, and {why}",
                container=container.name,
                path=("resources", "limits", "memory"),
                value=str(limit),
                intended_value=meant.amount if meant else "",
            )


def _unknown_medium(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find emptyDir volumes with an unknown medium. The API server accepts any medium.

    Upstream: pkg/volume/emptydir/empty_dir.go SetUpAt.
    """
    for volume, medium in pod.settings.setup.media:
        if medium not in EMPTY_DIR_MEDIA and not medium.startswith("HugePages-"):
            yield StartObstacle(
                f"volume {volume} has the medium {printable(medium[:60])}, which no kubelet knows",
                path=("volumes", "emptyDir", "medium"),
                value=medium,
                intended_value=likely_intended_name(medium, EMPTY_DIR_MEDIA),
            )


def _wrong_volume_mode(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find block volumes in `volumeMounts`, and file systems in `volumeDevices`.

    Upstream: pkg/kubelet/volumemanager/populator createVolumeSpec.
    """
    for mount in pod.settings.setup.mounts:
        mode = pod.volume_modes.get(mount.volume, "")
        right_field = _FIELD_BY_VOLUME_MODE.get(mode, mount.field)  # an unknown mode passes
        if right_field != mount.field:
            clause = (
                f"the claim of volume {mount.volume} has the volumeMode {mode}, so container "
                f"{mount.container} needs it in {right_field} instead of {mount.field}"
            )
            yield StartObstacle(clause, container=mount.container, path=(mount.field,))


def _unset_variable(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find mounts whose `subPathExpr` uses an environment variable without a value.

    Upstream: pkg/kubelet/container/helpers.go ExpandContainerVolumeMounts.
    """
    for mount in pod.settings.setup.mounts:
        if not mount.unset_variable:
            continue
        yield StartObstacle(
            f"a subPathExpr of container {mount.container} uses the variable "
            f"{printable(mount.unset_variable[:60])}, which "
            f"{'may have' if mount.may_be_set else 'has'} no value there",
            is_certain=not mount.may_be_set,
            container=mount.container,
            path=(mount.field, "subPathExpr"),
        )


def _long_host_name(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find a host name that `setHostnameAsFQDN` makes too long for the Linux kernel.

    Upstream: pkg/kubelet/util/util.go GetNodenameForKernel.
    """
    # The name is HOST.SUBDOMAIN.NAMESPACE.svc.DOMAIN. The cluster's domain cannot be read, so the
    # obstacle is certain only if the name is too long with any domain.
    suffix = f".{pod.namespace}.svc."
    lengths = [length + len(suffix) for length in pod.settings.setup.host_name_lengths]
    if lengths and max(lengths) + len(_USUAL_CLUSTER_DOMAIN) > _MAX_HOST_NAME:
        is_certain = min(lengths) >= _MAX_HOST_NAME
        clause = (
            f"with setHostnameAsFQDN, its host name {'has' if is_certain else 'may have'} "
            f"more than {_MAX_HOST_NAME} characters"
        )
        yield StartObstacle(clause, is_certain=is_certain, path=("setHostnameAsFQDN",))


def _unsafe_sysctl(pod: PodToStart) -> Iterator[StartObstacle]:
    """Find sysctls that a kubelet refuses by default. Its own allowlist cannot be read.

    Upstream: pkg/kubelet/sysctl/allowlist.go.
    """
    for sysctl in (pod.settings.security_context or RunSettings()).sysctls:
        if not re.fullmatch(SAFE_SYSCTLS, sysctl.name.replace("/", ".")):
            clause = f"a kubelet refuses the sysctl {sysctl.name}, unless it is set to allow it"
            yield StartObstacle(clause, is_certain=False, path=("securityContext", "sysctls"))


def _readiness_gate(pod: PodToStart) -> Iterator[StartObstacle]:
    """Yield an uncertain obstacle for each readiness gate, as some controller must satisfy it.

    `pod_starts.py` drops the obstacle if a Ready pod has the gate's condition.

    Upstream: pkg/kubelet/status/generate.go GeneratePodReadyCondition.
    """
    for gate in pod.settings.readiness_gates:
        yield StartObstacle(
            f"its readiness gate {gate.condition_type} needs a controller, and no Ready pod has it",
            is_certain=False,
            path=("readinessGates", gate.condition_type),
            blocks_only_readiness=True,
        )


KUBELET_RULES: Final[tuple[Callable[[PodToStart], Iterator[StartObstacle]], ...]] = (
    _wrong_operating_system,
    _invalid_image,
    _root_user,
    _tiny_memory_limit,
    _unknown_medium,
    _wrong_volume_mode,
    _unset_variable,
    _long_host_name,
    _unknown_probe_port,
    _unsafe_sysctl,
    _readiness_gate,
)


def obstacles_in(pod: PodToStart) -> list[StartObstacle]:
    """Return the obstacles that the rules find in a pod, in the order of `KUBELET_RULES`."""
    return [obstacle for rule in KUBELET_RULES for obstacle in rule(pod)]
