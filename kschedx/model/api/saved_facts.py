"""The types of the facts that a snapshot file saves about an object.

A snapshot has only some fields of each object. What kschedx needs of the others, such as when a
workload last got more replicas, is worked out before saving and kept in `ObjectFacts`. Manifests
and simulated writes carry some of these facts too, such as the `StartSettings` of their pods.

These types are part of the file format: a field may be added, but not renamed or removed.
"""

import re
from typing import Any, Final, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import Address
from kschedx.base.record import replace
from kschedx.model.api.quantity import Quantity, is_quantity, to_milli
from kschedx.model.api.struct import Struct

UTILIZATION: Final = "averageUtilization"
AVERAGE: Final = "averageValue"
HIDDEN_VALUE: Final = "..."
"""The stand-in for a value that may be a secret, such as that of an environment variable."""
_AFFINITIES: Final = frozendict() | {
    "nodeAffinity": "node affinity",
    "podAffinity": "pod affinity",
    "podAntiAffinity": "anti-affinity",
}
_IN_AFFINITY: Final = lazy_compile(rf"affinity\.({'|'.join(_AFFINITIES)})\.(preferred)?.*\.")


class ManagerWrite(Struct, frozen=True):
    """The last write of one field manager."""

    manager: str
    """The manager's name; empty if it is unknown, as for a taint, or is no plain name."""
    time: str
    """The time of its last write of any of its fields."""
    fields: tuple[str, ...] = ()
    """The fields that it owns, such as "spec.taints" or "metadata.labels.pool"."""


class LastChange(Struct, frozen=True):
    """The last change of an object's limiting fields, such as a quota's `spec.hard`."""

    write: ManagerWrite | None = None
    """The last write of the limiting fields; None if managedFields show none after the creation."""
    is_time_certain: bool = False
    """Whether the limiting fields were certainly written at the time of `write`.

    managedFields have one time per field manager, so the manager must own no other field.
    """
    hard: dict[str, Quantity] = {}
    """The amounts of a quota in its last applied manifest, where they differ from today's."""


class ReplicaGrowth(Struct, frozen=True):
    """The last rise in the replicas of one workload."""

    before: int
    """The earlier number of replicas."""
    at: str
    """The time of the rise. Unless `is_time_certain`, the rise may have been earlier."""
    is_time_certain: bool = True
    is_count_certain: bool = True
    """False if the workload may have had even fewer replicas."""


class ScalingStep(Struct, frozen=True):
    """One change of a ReplicaSet's replicas, from `before` to `after`, at the timestamp `at`."""

    at: str
    replica_set: str
    """The name of the ReplicaSet; empty if it no longer exists."""
    before: int
    after: int


class Measure(Struct, frozen=True):
    """One metric of an HPA, with its target and its current value."""

    name: str
    field: str
    """The kind of target, as the API names it: averageUtilization, averageValue or value."""
    target: str
    current: str = ""
    """A quantity, like `target`; empty if it is not known."""
    container: str = ""
    """The container that is measured; empty if the metric is not about a single container."""

    @property
    def ratio_to_target(self) -> float | None:
        """The current value as a multiple of the target; None if that is not known."""
        if not (
            is_quantity(self.current) and is_quantity(self.target) and to_milli(self.target) > 0
        ):
            return None
        return to_milli(self.current) / to_milli(self.target)

    @property
    def clause(self) -> str:
        """Words such as "cpu is at 90% of the request, and the target is 70%"."""
        name = f"{self.name} of container {self.container}" if self.container else self.name
        percent = "%" if self.field == UTILIZATION else ""
        basis = {UTILIZATION: " of the request", AVERAGE: " per pod"}.get(self.field, "")
        if self.ratio_to_target is None:
            return f"its target for {name} is {self.target}{percent}{basis}"
        current = f"{self.current}{percent}{basis}"
        return f"{name} is at {current}, and the target is {self.target}{percent}"


class ScalerStatus(Struct, frozen=True):
    """The metrics of an HPA, and the time at which it last scaled."""

    measures: tuple[Measure, ...] = ()
    scaled_at: str = ""
    """When the HPA last changed the number of replicas; empty if that is not known."""


class FieldOwners(Struct, frozen=True):
    """The owners of the fields in the spec of one object, in the format of managedFields."""

    by: str = ""
    """Identifier of the deploy tool, such as Helm, that applied the object; empty if unknown."""
    server_side: bool | None = None
    """Whether the object was applied server-side; None if unknown."""
    own: dict[str, Any] | None = None
    """The fields that the last apply set; None if unknown."""
    with_defaults: bool = False
    """Whether `own`, the fields that the last apply set, also lists API server defaults."""
    others: dict[str, Any] = {}
    """The fields that other managers, such as an autoscaler, have set since the last apply."""
    has_unsaved_others: bool = False
    """Whether other managers have set fields of the pod template that the snapshot file lacks."""
    kept: bool = False
    """Whether the object is protected from pruning. Only older snapshots use this flag."""
    pruned_last: bool = False
    """Whether the object is pruned after the others. Only older snapshots use this flag."""
    eks_add_on: bool = False
    """Whether EKS manages the object as part of an add-on."""
    options: tuple[str, ...] | None = None
    """The codes of the deploy tools' options, such as Prune=false, that the object had.

    None if they were not saved. Then `kept` and `pruned_last` stand in for them.
    """


class TemplateFieldChange(Struct, frozen=True):
    """A field of a pod template with its former and its new value.

    An empty value means that the field is not set. `path` is like "containers[web].image".
    """

    path: str
    before: str = ""
    after: str = ""

    @property
    def field_name(self) -> str:
        return _field_name(self.path)

    @property
    def segments(self) -> Address[str]:
        """The path split into its segments, such as ("containers", "[web]", "image")."""
        # The key of a label may have dots, so it is cut off first and stays one segment.
        head, *label_key = re.split(
            r"(?<=nodeSelector)\.|(?<=matchLabels)\.", self.path, maxsplit=1
        )
        return *re.findall(r"\[[^\]]*\]|[^.\[]+", head), *label_key

    @property
    def message(self) -> str:
        """The change as a phrase, such as "changed runtimeClassName from runc to kata"."""
        path = self.field_name
        if not self.after:
            return f"removed {path}"
        if HIDDEN_VALUE in (self.before, self.after):
            return f"{'changed' if self.before else 'set'} {path}"
        if not self.before:
            return f"set {path} to {self.after}"
        old_image, _, old_tag = self.before.rpartition(":")
        new_image, _, new_tag = self.after.rpartition(":")
        # A slash after the last colon shows that the colon belongs to a registry's port.
        are_tags = "/" not in old_tag + new_tag
        if path.endswith(".image") and old_image and old_image == new_image and are_tags:
            return f"changed the tag of {path} from {old_tag} to {new_tag}"
        return f"changed {path} from {self.before} to {self.after}"


def _field_name(path: str) -> str:
    """Return a field's name for a sentence, which is usually its path.

    A long path inside an affinity is shortened to words like "topologyKey of the pod affinity".
    """
    match = _IN_AFFINITY.match(path)
    if match is None:
        return path
    rule = _AFFINITIES[match[1]]
    is_preferred = match[2]
    label = path.partition("matchLabels.")[2]
    field = f"label {label}" if label else path.rpartition(".")[2].partition("[")[0]
    return f"{field} of the {'preferred ' if is_preferred else ''}{rule}"


class TemplateFacts(Struct, frozen=True):
    """What is known about a workload from fields that a saved snapshot does not keep."""

    uses: tuple[str, ...] = ()
    """The Secrets, ConfigMaps and the ServiceAccount that its pods need, such as "Secret/tls"."""
    changes: tuple[TemplateFieldChange, ...] = ()
    """The differences from the previous revision."""
    changed_at: str | None = None
    """When the spec was last changed, if managedFields tell."""


class RequiredObject(Struct, frozen=True):
    """A ConfigMap or Secret that a pod names, and does not mark as optional."""

    kind: str
    name: str
    key: str = ""
    """The key that the pod needs; empty if it only needs the object to exist."""
    is_for_images: bool = False
    """Whether this is an image pull Secret. The images may be public or on the node already."""
    may_be_replaced: bool = False
    """Whether an edit of a workload from a snapshot file may have removed the reference."""

    @property
    def may_be_needless(self) -> bool:
        """Whether the pod might start even without the object."""
        return self.is_for_images or self.may_be_replaced

    @property
    def without_key(self) -> RequiredObject:
        """A requirement for the same ConfigMap or Secret, but for no particular key."""
        return RequiredObject(self.kind, self.name)

    def __str__(self) -> str:
        name = f"{self.kind} {self.name}"
        return f"the key {self.key} of {name}" if self.key else name


class Reference(Struct, frozen=True):
    """A field of a pod spec that has the name or a key of a `RequiredObject`."""

    pointer: str
    """The field's JSON pointer in the pod spec, such as "/volumes/0/configMap/name"."""
    value: str

    @property
    def kind(self) -> str:
        return "ConfigMap" if "/configMap" in self.pointer else "Secret"

    @property
    def is_key(self) -> bool:
        return self.pointer.endswith("/key")


class Mount(Struct, frozen=True):
    """One use of a volume by a container."""

    container: str
    volume: str
    field: str
    """The container's field that lists the mount: volumeMounts or volumeDevices."""
    unset_variable: str = ""
    """The first variable in the mount's subPathExpr that has no value in the container's `env`."""
    may_be_set: bool = False
    """Whether `unset_variable` may get a value from somewhere else, such as envFrom."""


class PodSetup(Struct, frozen=True):
    """The mounts, variables and host name of a pod spec, without paths or values of variables."""

    mounts: tuple[Mount, ...] = ()
    media: tuple[tuple[str, str], ...] = ()
    """The name and the medium of each mounted emptyDir that states one."""
    variables: tuple[RequiredObject, ...] = ()
    """The keys of ConfigMaps that become variables."""
    host_name_lengths: tuple[int, ...] = ()
    """The shortest and the longest possible length of HOST.SUBDOMAIN.

    Empty unless the pod's host name is fully qualified (setHostnameAsFQDN with a subdomain).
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

    It has only names and numbers, and no command, path or value of a variable. The classes in it
    mirror parts of a pod spec, so that its JSON converts straight into them.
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
