"""The common programs that inject containers into pods: their switches, defaults and overrides.

A "switch" is a label or annotation that turns an injector on or off, such as `istio-injection:
enabled`. An "override" is an annotation that sets a request or limit of the sidecar. kschedx uses
this table to predict a new pod's sidecars only where no running pod shows them, since installations
change the defaults.

Sources: the charts and webhooks of istio/istio, linkerd/linkerd2, hashicorp/vault-k8s,
dapr/dapr, GoogleCloudPlatform/gcs-fuse-csi-driver and DataDog/datadog-agent.
"""

import enum
from collections.abc import Mapping
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY

AUTOPILOT_ADJUSTMENT: Final = "autopilot.gke.io/resource-adjustment"
"""The annotation of a pod whose requests GKE Autopilot has changed."""
REQUESTS: Final = "requests"
LIMITS: Final = "limits"
SWITCH_VALUES: Final = ("true", "false", "enabled", "disabled")
"""The usual values of a switch, by which those of unknown injectors are recognized."""
_NAMED_SWITCH: Final = lazy_compile(r".*/inject|instrumentation\.opentelemetry\.io/inject-[a-z-]+")
"""Matches the switches whose value may name a configuration, as those of OpenTelemetry do."""
_CONFIGURATION: Final = lazy_compile(r"([a-z0-9-]{1,63}/)?[a-z0-9.-]{1,63}")
"""Matches the name of such a configuration: "name" or "namespace/name"."""


class SwitchPlace(enum.Enum):
    """The place of the label or annotation that turns an injector on or off."""

    POD_LABEL = enum.auto()
    POD_ANNOTATION = enum.auto()
    NAMESPACE_LABEL = enum.auto()
    NAMESPACE_ANNOTATION = enum.auto()


class InjectorSwitch(NamedTuple):
    """A label or annotation that turns an injector on or off."""

    place: SwitchPlace
    key: str
    values: tuple[str, ...] = ()
    """The values with which the switch counts as set; empty for any value."""
    turns_on: bool = True
    """Whether the switch, if it is set, turns the injector on. If not, it turns it off."""
    other_than: str | None = None
    """A value with which the switch does not count as set."""

    def is_set_in(self, marks: Mapping[str, str]) -> bool:
        """Return whether the switch is set in `marks`, the labels or annotations of its `place`."""
        value = marks.get(self.key)
        return value not in (None, self.other_than) and (not self.values or value in self.values)


class Sidecar(NamedTuple):
    """A container that an injector adds."""

    name: str
    is_init: bool = False
    keeps_running: bool = True
    """False for an init container that runs once, before the pod's other containers."""
    unless: InjectorSwitch | None = None
    """The pod annotation that leaves this container out."""
    needs_net_admin: bool = False
    """Whether it needs NET_ADMIN and NET_RAW. With the product's CNI plugin, it is not injected."""


class Injector(NamedTuple):
    """A program that adds containers to the pods that ask for them."""

    product: str
    webhook_suffix: str
    """The suffix of the names of the injector's webhooks."""
    switches: tuple[InjectorSwitch, ...]
    """The switches in order of precedence: the first that a pod or its namespace has decides."""
    sidecars: tuple[Sidecar, ...]
    defaults: Mapping[tuple[str, str], str] = {}
    """The amounts of its containers, by "requests" or "limits" and by resource."""
    override_annotations: Mapping[tuple[str, str], str] = {}
    """The keys of the pod annotations that set these amounts, keyed like `defaults`."""
    override_drops_defaults: bool = False
    """Whether any override removes all default amounts, and not only the one that it sets."""
    overrides_in_pairs: bool = False
    """Whether a request or a limit alone sets both, and 0 removes an amount."""
    namespace_overrides: bool = False
    """Whether a namespace may have the overriding annotations too."""
    skips_host_network: bool = False
    """Whether pods with `hostNetwork` get no containers, whatever the switches say."""
    stub_container: str = ""
    """The name of a container that a template may list in part, to customize it; else empty.

    The injector then adds what that container lacks.
    """
    other_names: tuple[str, ...] = ()
    """Further names of the injector's containers, which it uses with other configurations."""

    @property
    def container_names(self) -> tuple[str, ...]:
        return (*(sidecar.name for sidecar in self.sidecars), *self.other_names)

    @property
    def settings(self) -> tuple[str, ...]:
        """The keys of the pod annotations that resize the containers or leave one out."""
        opt_outs = (sidecar.unless.key for sidecar in self.sidecars if sidecar.unless)
        return *self.override_annotations.values(), *opt_outs


def _in_any_case(*words: str) -> tuple[str, ...]:
    """Return each word in three spellings, such as "true", "True" and "TRUE"."""
    spellings: list[str] = []
    for word in words:
        spellings += (word, word.title(), word.upper())
    return tuple(dict.fromkeys(spellings))


def _amounts(*texts: str) -> dict[tuple[str, str], str]:
    """Key `texts` as cpu request, memory request, cpu limit and memory limit, in that order."""
    keys = ((side, resource) for side in (REQUESTS, LIMITS) for resource in (CPU, MEMORY))
    return dict(zip(keys, texts, strict=False))


def _annotations(prefix: str, names: str) -> dict[tuple[str, str], str]:
    """Return the `override_annotations` whose keys are `prefix` plus each word of `names`.

    The words are in the order that `_amounts` expects.
    """
    return _amounts(*(prefix + name for name in names.split()))


_LABEL = SwitchPlace.POD_LABEL
_ANNOTATION = SwitchPlace.POD_ANNOTATION
_NAMESPACE_LABEL = SwitchPlace.NAMESPACE_LABEL
_TRUE = _in_any_case("true", "t", "1")
_FALSE = _in_any_case("false", "f", "0")
"""The texts that Go reads as true and as false."""
_LINKERD_MODES: Final = ("enabled", "ingress")
_VAULT: Final = "vault.hashicorp.com/agent-"
_REQUEST_AND_LIMIT: Final = "cpu-request memory-request cpu-limit memory-limit"

INJECTORS: Final = (
    Injector(
        "Istio",
        "istio.io",
        switches=(
            InjectorSwitch(
                _NAMESPACE_LABEL, "istio-injection", turns_on=False, other_than="enabled"
            ),
            InjectorSwitch(_LABEL, "sidecar.istio.io/inject", ("false",), turns_on=False),
            InjectorSwitch(_LABEL, "sidecar.istio.io/inject", ("true",)),
            InjectorSwitch(_ANNOTATION, "sidecar.istio.io/inject", ("false",), turns_on=False),
            InjectorSwitch(_NAMESPACE_LABEL, "istio-injection"),
            InjectorSwitch(_NAMESPACE_LABEL, "istio.io/rev"),
            InjectorSwitch(_LABEL, "istio.io/rev"),
        ),
        sidecars=(
            Sidecar("istio-init", is_init=True, keeps_running=False, needs_net_admin=True),
            Sidecar("istio-proxy", is_init=True),
        ),
        defaults=_amounts("100m", "128Mi", "2", "1Gi"),
        override_annotations=_annotations(
            "sidecar.istio.io/proxy", "CPU Memory CPULimit MemoryLimit"
        ),
        override_drops_defaults=True,
        skips_host_network=True,
        stub_container="istio-proxy",
        other_names=("istio-validation",),
    ),
    Injector(
        "Linkerd",
        "linkerd.io",
        switches=(
            InjectorSwitch(_ANNOTATION, "linkerd.io/inject", ("disabled",), turns_on=False),
            InjectorSwitch(_ANNOTATION, "linkerd.io/inject", _LINKERD_MODES),
            InjectorSwitch(SwitchPlace.NAMESPACE_ANNOTATION, "linkerd.io/inject", _LINKERD_MODES),
        ),
        sidecars=(
            Sidecar("linkerd-init", is_init=True, keeps_running=False, needs_net_admin=True),
            Sidecar("linkerd-proxy", is_init=True),
        ),
        override_annotations=_annotations("config.linkerd.io/proxy-", _REQUEST_AND_LIMIT),
        namespace_overrides=True,
        skips_host_network=True,
        other_names=("linkerd-network-validator",),
    ),
    Injector(
        "Vault",
        "vault.hashicorp.com",
        switches=(
            InjectorSwitch(_ANNOTATION, f"{_VAULT}inject", _FALSE, turns_on=False),
            InjectorSwitch(_ANNOTATION, f"{_VAULT}inject", _TRUE),
        ),
        sidecars=(
            Sidecar(
                "vault-agent-init",
                is_init=True,
                keeps_running=False,
                unless=InjectorSwitch(_ANNOTATION, f"{_VAULT}pre-populate", _FALSE),
            ),
            Sidecar(
                "vault-agent",
                unless=InjectorSwitch(_ANNOTATION, f"{_VAULT}pre-populate-only", _TRUE),
            ),
        ),
        defaults=_amounts("250m", "64Mi", "500m", "128Mi"),
        override_annotations=_annotations(
            _VAULT, "requests-cpu requests-mem limits-cpu limits-mem"
        ),
    ),
    Injector(
        "Dapr",
        "dapr.io",
        switches=(
            InjectorSwitch(
                _ANNOTATION, "dapr.io/enabled", (*_TRUE, *_in_any_case("yes", "y", "on"))
            ),
            InjectorSwitch(_ANNOTATION, "dapr.io/enabled", turns_on=False),
        ),
        sidecars=(Sidecar("daprd"),),
        override_annotations=_annotations("dapr.io/sidecar-", _REQUEST_AND_LIMIT),
    ),
    Injector(
        "Cloud Storage FUSE",
        "gcsfuse-sidecar-injector.csi.storage.gke.io",
        switches=(
            InjectorSwitch(
                _ANNOTATION, "gke-gcsfuse/volumes", _in_any_case("false"), turns_on=False
            ),
            InjectorSwitch(_ANNOTATION, "gke-gcsfuse/volumes", _in_any_case("true")),
        ),
        sidecars=(Sidecar("gke-gcsfuse-sidecar", is_init=True),),
        defaults=_amounts("250m", "256Mi") | {(REQUESTS, EPHEMERAL_STORAGE): "5Gi"},
        override_annotations=_annotations("gke-gcsfuse/", _REQUEST_AND_LIMIT)
        | {(REQUESTS, EPHEMERAL_STORAGE): "gke-gcsfuse/ephemeral-storage-request"}
        | {(LIMITS, EPHEMERAL_STORAGE): "gke-gcsfuse/ephemeral-storage-limit"},
        overrides_in_pairs=True,
    ),
    Injector(
        "Datadog",
        "datadog.webhook.agent.sidecar",
        switches=(InjectorSwitch(_LABEL, "agent.datadoghq.com/sidecar", ("fargate",)),),
        sidecars=(Sidecar("datadog-agent-injected"),),
        defaults=_amounts("200m", "256Mi", "200m", "256Mi"),
    ),
)
INJECTOR_OF: Final = frozendict() | {
    name: injector for injector in INJECTORS for name in injector.container_names
}
"""The injector of each well-known container."""
NET_ADMIN_CONTAINERS: Final = frozenset(
    sidecar.name
    for injector in INJECTORS
    for sidecar in injector.sidecars
    if sidecar.needs_net_admin
)
"""The names of the injected containers that need the capability NET_ADMIN."""
SWITCH_KEYS: Final = frozenset(switch.key for injector in INJECTORS for switch in injector.switches)
"""The keys of the labels and annotations that turn any of the injectors on or off."""
_SWITCHES: Final = (
    *(switch for injector in INJECTORS for switch in injector.switches),
    *(sidecar.unless for injector in INJECTORS for sidecar in injector.sidecars if sidecar.unless),
)
SWITCH_MARKS: Final = frozenset((each.key, value) for each in _SWITCHES for value in each.values)
"""Every (key, value) that sets a switch, or that leaves out a container."""
SWITCH_ANNOTATIONS: Final = frozenset(
    switch.key
    for switch in _SWITCHES
    if switch.place in (_ANNOTATION, SwitchPlace.NAMESPACE_ANNOTATION)
)
"""The keys of those switches that are annotations, and not labels."""
OVERRIDE_ANNOTATIONS: Final = frozenset(
    key for injector in INJECTORS for key in injector.override_annotations.values()
)


def is_unlisted_switch(key: str, value: str) -> bool:
    """Return whether a label or annotation looks like the switch of an unknown injector."""
    if "inject" not in key and "sidecar" not in key:
        return False
    names_configuration = bool(_NAMED_SWITCH.fullmatch(key) and _CONFIGURATION.fullmatch(value))
    if not (value in SWITCH_VALUES or names_configuration):
        return False
    return key not in SWITCH_KEYS and not any(
        injector.webhook_suffix in key for injector in INJECTORS
    )


def amount_annotation(container: str, resource: str, side: str = REQUESTS) -> str:
    """Return the pod annotation that sets a request or limit of an injected container; else ""."""
    injector = INJECTOR_OF.get(container)
    return injector.override_annotations.get((side, resource), "") if injector else ""
