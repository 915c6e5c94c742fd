"""The table of what keeps a pod from starting or from becoming Ready, whatever its image does.

Each function names its upstream source (v1.35.4).
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, field
from kschedx.base.similar import likely_intended_name
from kschedx.base.words import printable
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.quantity import Quantity, is_quantity, to_whole_units
from kschedx.model.cluster.needs import NeedKind
from kschedx.model.ecosystem.kubelet import likely_intended_memory
from kschedx.model.snapshot.admission.pod_security import SAFE_SYSCTLS
from kschedx.model.snapshot.admission.requirements import RequiredObject
from kschedx.model.snapshot.admission.start_settings import RunSettings, StartSettings

OS_LABEL: Final = "kubernetes.io/os"
_SMALLEST_MEMORY_LIMIT: Final = 1 << 20
_MAX_HOST_NAME: Final = 64
_USUAL_DOMAIN: Final = "cluster.local"
MEDIA: Final = ("Memory", "HugePages")
_LISTS_OF_MODES: Final = {"Block": "volumeDevices", "Filesystem": "volumeMounts"}
_HOST_PART: Final = r"[a-zA-Z0-9]+(-+[a-zA-Z0-9]+)*"
_PATH_PART: Final = r"[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*"
_IMAGE: Final = lazy_compile(
    rf"(({_HOST_PART}(\.{_HOST_PART})*|\[[a-fA-F0-9:]+\])(:[0-9]+)?/)?{_PATH_PART}(/{_PATH_PART})*"
    r"(:[a-zA-Z0-9_][a-zA-Z0-9_.-]{0,127})?"
    r"(@sha(256:[a-f0-9]{64}|384:[a-f0-9]{96}|512:[a-f0-9]{128}))?"
)


class KeyMismatch(Record):
    """The keys that a pod needs of a ConfigMap or a Secret, beside those that it has."""

    source: RequiredObject
    lacking: tuple[str, ...]
    unused: tuple[str, ...]
    """The keys that it has, and that the pod does not name."""
    controller: str
    """What writes the object, such as "ExternalSecret db"; empty if nothing is known to."""


class StartObstacle(Record):
    """Why a pod that has a node never becomes Ready, or may not."""

    clause: str
    need: NeedKind | None = None
    """What the pod waits for; None if its own spec is at fault."""
    is_certain: bool = True
    container: str = ""
    path: tuple[str, ...] = ()
    """The field at fault, in the container or else in the pod spec."""
    only_unready: bool = False
    """Whether the containers run, so that a Job still completes."""
    value: str = ""
    """The value of that field, if another one was probably meant."""
    meant: str = ""
    requirement: RequiredObject | None = None
    """The ConfigMap, Secret or key that it lacks."""
    is_unread: bool = False
    """Whether reading that object would settle it."""
    keys: KeyMismatch | None = None

    @property
    def may_be_filled_in(self) -> bool:
        """Whether a pipeline may still replace or provide it, before it applies the manifests."""
        return self.need is NeedKind.OBJECT or self.path == ("image",) or "${" in self.value

    @property
    def predicate(self) -> str:
        return "never becomes Ready" if self.only_unready else "cannot start"


class PodToStart(Record):
    """What a kubelet knows of a pod."""

    spec: PodSpec
    settings: StartSettings
    systems: frozenset[str] = frozenset()
    """The operating systems of the nodes that it may get; none if they are not known."""
    namespace: str = ""
    volume_modes: Mapping[str, str] = field(default_factory=dict)
    """The mode of each volume whose claim is known."""


def _invalid_image(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/util/parsers/parsers.go ParseImageName, with distribution/reference."""
    for each in (*pod.spec.init_containers, *pod.spec.containers):
        if each.image and not _IMAGE.fullmatch(each.image):
            without_password = re.sub(r"//.*@", "//", each.image[:200])
            clause = f'the image "{printable(without_password)}" has no valid name'
            yield StartObstacle(clause, container=each.name, path=("image",))


def _root_user(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/kuberuntime/security_context_others.go verifyRunAsNonRoot."""
    of_pod = pod.settings.security_context or RunSettings()
    for each in (*pod.settings.init_containers, *pod.settings.containers):
        own = each.security_context or RunSettings()
        user = of_pod.run_as_user if own.run_as_user is None else own.run_as_user
        forbids_root = (
            of_pod.run_as_non_root if own.run_as_non_root is None else own.run_as_non_root
        )
        if forbids_root and user == 0:
            clause = f"container {each.name} has runAsUser 0, which runAsNonRoot forbids"
            holder = "" if own.run_as_user is None else each.name
            yield StartObstacle(clause, container=holder, path=("securityContext", "runAsUser"))


def _other_system(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/lifecycle/predicate.go rejectPodAdmissionBasedOnOSField."""
    if (wanted := pod.settings.os) and pod.systems and wanted.name not in pod.systems:
        clause = f"it is for {wanted.name}, and its node runs {min(pod.systems)}"
        yield StartObstacle(clause, path=("os", "name"), value=wanted.name, meant=min(pod.systems))


def _unknown_probe_port(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/probe/util.go ResolveContainerPort; pkg/kubelet/prober/worker.go doProbe."""
    sidecars = (each for each in pod.spec.init_containers if each.restartable)
    ports = {c.name: [p.name for p in c.ports if p.name] for c in (*sidecars, *pod.spec.containers)}
    for each in (*pod.settings.init_containers, *pod.settings.containers):
        for name, probe in each.probes.items() if each.name in ports else ():
            action = probe.http_get or probe.tcp_socket
            names = ports[each.name]
            if action and not (str(action.port).isdigit() or action.port in names):
                yield StartObstacle(
                    f"the {name} of container {each.name} uses the port {action.port}, "
                    "and the container has no port of that name",
                    container=each.name,
                    path=(name, "httpGet" if probe.http_get else "tcpSocket", "port"),
                    only_unready=True,
                    value=str(action.port),
                    meant=names[0] if len(names) == 1 else "",
                )


def is_too_little_memory(limit: Quantity) -> bool:
    """Return whether no container starts with this limit."""
    return is_quantity(limit) and 0 < to_whole_units(limit) < _SMALLEST_MEMORY_LIMIT


def _tiny_memory_limit(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/cm/helpers_linux.go ResourceConfigForPod. runc's init needs more."""
    for each in (*pod.spec.init_containers, *pod.spec.containers):
        limit = each.resources.limits.get("memory", 0)
        if is_too_little_memory(limit):
            meant = likely_intended_memory(str(limit))
            why = meant.explanation if meant else "no container starts with so little"
            yield StartObstacle(
                f"the memory limit of container {each.name} is {limit}, and {why}",
                container=each.name,
                path=("resources", "limits", "memory"),
                value=str(limit),
                meant=meant.amount if meant else "",
            )


def _unknown_medium(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/volume/emptydir/empty_dir.go SetUpAt. The API server takes any medium."""
    for volume, medium in pod.settings.setup.media:
        if medium not in MEDIA and not medium.startswith("HugePages-"):
            yield StartObstacle(
                f"volume {volume} has the medium {printable(medium[:60])}, which no kubelet knows",
                path=("volumes", "emptyDir", "medium"),
                value=medium,
                meant=likely_intended_name(medium, MEDIA),
            )


def _other_volume_mode(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/volumemanager/populator createVolumeSpec."""
    for each in pod.settings.setup.mounts:
        mode = pod.volume_modes.get(each.volume, "")
        if (right := _LISTS_OF_MODES.get(mode, each.field)) != each.field:
            clause = (
                f"the claim of volume {each.volume} has the volumeMode {mode}, so container "
                f"{each.container} needs it in {right} instead of {each.field}"
            )
            yield StartObstacle(clause, container=each.container, path=(each.field,))


def _unset_variable(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/container/helpers.go ExpandContainerVolumeMounts."""
    for each in (each for each in pod.settings.setup.mounts if each.unset_variable):
        yield StartObstacle(
            f"a subPathExpr of container {each.container} uses the variable "
            f"{printable(each.unset_variable[:60])}, which "
            f"{'may have' if each.may_be_set else 'has'} no value there",
            is_certain=not each.may_be_set,
            container=each.container,
            path=(each.field, "subPathExpr"),
        )


def _long_host_name(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/util/util.go GetNodenameForKernel. The domain cannot be read."""
    lengths = [n + len(f".{pod.namespace}.svc.") for n in pod.settings.setup.host_name_lengths]
    if lengths and max(lengths) + len(_USUAL_DOMAIN) > _MAX_HOST_NAME:
        is_certain = min(lengths) >= _MAX_HOST_NAME
        clause = (
            f"with setHostnameAsFQDN, its host name {'has' if is_certain else 'may have'} "
            f"more than {_MAX_HOST_NAME} characters"
        )
        yield StartObstacle(clause, is_certain=is_certain, path=("setHostnameAsFQDN",))


def _unsafe_sysctl(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/sysctl/allowlist.go. A kubelet's own list cannot be read."""
    for each in (pod.settings.security_context or RunSettings()).sysctls:
        if not re.fullmatch(SAFE_SYSCTLS, each.name.replace("/", ".")):
            clause = f"a kubelet refuses the sysctl {each.name}, unless it is set to allow it"
            yield StartObstacle(clause, is_certain=False, path=("securityContext", "sysctls"))


def _readiness_gate(pod: PodToStart) -> Iterator[StartObstacle]:
    """Upstream: pkg/kubelet/status/generate.go GeneratePodReadyCondition."""
    for gate in pod.settings.readiness_gates:
        yield StartObstacle(
            f"its readiness gate {gate.condition_type} needs a controller, and no Ready pod has it",
            is_certain=False,
            path=("readinessGates", gate.condition_type),
            only_unready=True,
        )


KUBELET_RULES: Final[tuple[Callable[[PodToStart], Iterator[StartObstacle]], ...]] = (
    _other_system,
    _invalid_image,
    _root_user,
    _tiny_memory_limit,
    _unknown_medium,
    _other_volume_mode,
    _unset_variable,
    _long_host_name,
    _unknown_probe_port,
    _unsafe_sysctl,
    _readiness_gate,
)


def obstacles_in(pod: PodToStart) -> list[StartObstacle]:
    """Return what all rules find."""
    return [obstacle for rule in KUBELET_RULES for obstacle in rule(pod)]
