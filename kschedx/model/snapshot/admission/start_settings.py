"""The fields of a pod spec that decide whether and when its pods start, and that `PodSpec` lacks.

They help to predict a rollout: a probe's initial delay makes each new pod take longer, and
`runAsNonRoot` with user 0 keeps it from starting at all. The classes here mirror parts of a pod
spec, so that its JSON converts straight into them. They are read for workloads only, since large
clusters have too many pods.
"""

from collections.abc import Collection
from typing import Any, Final, Self

from kschedx.base.record import replace
from kschedx.model.api.convert import WrongTypeError, convert
from kschedx.model.api.meta import Object, Struct
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.pod_setup import PodSetup, pod_setup_in
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot, decode_annotation

START_ANNOTATION: Final = "kschedx.io/start"
"""The annotation in which kschedx keeps `StartSettings` as JSON.

It is put on manifests, on the templates of simulated writes, and on workloads in snapshot files.
"""
_NO_SETUP: Final = PodSetup()
"""The default of `StartSettings.setup`. JSON omits the field only if it is this very object."""


class NamedSetting(Struct, frozen=True):
    """A pod's `os` or one of its sysctls, of which only the name is read."""

    name: str = ""


class PortAction(Struct, frozen=True):
    """The port that a probe connects to."""

    port: int | str = 0


class Probe(Struct, frozen=True):
    """A probe, without its path or its command."""

    http_get: PortAction | None = None
    tcp_socket: PortAction | None = None
    grpc: PortAction | None = None
    exec: Struct | None = None
    initial_delay_seconds: int = 0

    @property
    def port_by_action(self) -> dict[str, int | str]:
        """The port that the probe connects to, by the field that has it, such as "httpGet"."""
        actions = {"httpGet": self.http_get, "tcpSocket": self.tcp_socket, "grpc": self.grpc}
        return {field: action.port for field, action in actions.items() if action}


class RunSettings(Struct, frozen=True):
    """The user and the sysctls in the security context of a pod or a container."""

    run_as_user: int | None = None
    run_as_non_root: bool | None = None
    sysctls: tuple[NamedSetting, ...] = ()


class ContainerSettings(Struct, frozen=True):
    """The probes and the security context of a container."""

    name: str = ""
    readiness_probe: Probe | None = None
    startup_probe: Probe | None = None
    liveness_probe: Probe | None = None
    security_context: RunSettings | None = None

    @property
    def probes(self) -> dict[str, Probe]:
        """The probes that must succeed before the pod is Ready, by their field names in JSON."""
        probe_by_field = {
            "startupProbe": self.startup_probe,
            "readinessProbe": self.readiness_probe,
        }
        return {field: probe for field, probe in probe_by_field.items() if probe}

    @property
    def all_probes(self) -> dict[str, Probe]:
        """`probes` and the liveness probe, which a snapshot file without `PodLinks` lacks."""
        return self.probes | ({"livenessProbe": self.liveness_probe} if self.liveness_probe else {})


class ReadinessGate(Struct, frozen=True):
    """A condition that a controller must set before the pod is Ready."""

    condition_type: str = ""


class StartSettings(Struct, frozen=True):
    """The part of a pod spec that decides whether and when its pods become Ready.

    It has only names and numbers, and no command, path or value of a variable.
    """

    containers: tuple[ContainerSettings, ...] = ()
    init_containers: tuple[ContainerSettings, ...] = ()
    security_context: RunSettings | None = None
    os: NamedSetting | None = None
    readiness_gates: tuple[ReadinessGate, ...] = ()
    setup: PodSetup = _NO_SETUP
    """The mounts, variables and host name. This is derived, and is not a field of a pod spec."""

    @property
    def without_setup(self) -> Self:
        """These settings without `setup`, which a snapshot file does not keep."""
        return replace(self, setup=_NO_SETUP)

    @property
    def delay_seconds(self) -> int:
        """The longest initial delay of any probe. All delays count from a container's start."""
        probes = (probe for container in self.containers for probe in container.probes.values())
        return max((probe.initial_delay_seconds for probe in probes), default=0)

    @property
    def stated_settings(self) -> set[object]:
        """The probes, security contexts, OS and readiness gates that are set, as one set.

        A manifest adds no setting to a stored template if its set is a subset of the template's.
        """
        settings: set[object] = set(filter(None, (self.os, *self.readiness_gates)))
        contexts = [("", self.security_context)]
        for container in (*self.init_containers, *self.containers):
            contexts.append((container.name, container.security_context))
            for field, probe in container.probes.items():
                settings.add((container.name, field, probe))
        for container_name, context in contexts:
            if context not in (None, RunSettings()):
                settings.add((container_name, context))
        return settings

    @property
    def has_probe(self) -> bool:
        """Whether any container has a startup or readiness probe."""
        return any(container.probes for container in self.containers)


def start_settings_in(
    item: Object, whole: Any, mounted: Collection[str] | None = None
) -> StartSettings | None:
    """Return the start settings of a pod or workload; None without a readable pod template.

    `whole` is the object `item` as plain JSON values. If it has only some of the fields, `mounted`
    names the volumes that count as mounted although `whole` may have no mount for them.
    """
    spec = value_at(template_in(item, whole), "spec")
    if not isinstance(spec, dict):
        return None
    try:
        return replace(convert(spec, StartSettings), setup=pod_setup_in(item, spec, mounted))
    except WrongTypeError:
        return None


def start_settings_of(item: Object, snapshot: Snapshot) -> StartSettings | None:
    """Return the start settings of the pods that an object creates; None if they are not known."""
    if START_ANNOTATION in item.metadata.annotations:
        return decode_annotation(item, START_ANNOTATION, StartSettings)
    return start_settings_in(item, snapshot.original_document(item))
