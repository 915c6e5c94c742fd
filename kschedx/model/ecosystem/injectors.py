"""The common programs that inject containers into pods: their switches, defaults and overrides.

The table only matters where no running pod shows what is injected. Installations change the
defaults. Sources: the charts and webhooks of istio/istio, linkerd/linkerd2, hashicorp/vault-k8s,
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
_NAMED_SWITCH: Final = lazy_compile(r".*/inject|instrumentation\.opentelemetry\.io/inject-[a-z-]+")
"""Matches the switches whose value may name a configuration, as those of OpenTelemetry do."""
_CONFIGURATION: Final = lazy_compile(r"([a-z0-9-]{1,63}/)?[a-z0-9.-]{1,63}")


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
    """The values that count; empty for any."""
    turns_on: bool = True
    other_than: str | None = None
    """A value that does not count."""

    def is_set_in(self, marks: Mapping[str, str]) -> bool:
        """Return whether the labels or annotations of its place have it."""
        value = marks.get(self.key)
        return value not in (None, self.other_than) and (not self.values or value in self.values)


class Sidecar(NamedTuple):
    """A container that an injector adds."""

    name: str
    is_init: bool = False
    keeps_running: bool = True
    unless: InjectorSwitch | None = None
    """The pod annotation that leaves this container out."""
    needs_net_admin: bool = False
    """Whether it adds NET_ADMIN and NET_RAW. With the product's CNI plugin, it is not injected."""


class Injector(NamedTuple):
    """A program that adds containers to the pods that ask for them."""

    product: str
    domain: str
    """The end of its webhooks' names."""
    switches: tuple[InjectorSwitch, ...]
    """The first one that a pod or its namespace has decides."""
    sidecars: tuple[Sidecar, ...]
    defaults: Mapping[tuple[str, str], str] = {}
    """The amounts of its containers, by "requests" or "limits" and by resource."""
    overrides: Mapping[tuple[str, str], str] = {}
    """The pod annotations that set these amounts."""
    override_drops_defaults: bool = False
    overrides_in_pairs: bool = False
    """Whether a request or a limit alone sets both, and 0 removes an amount."""
    namespace_overrides: bool = False
    """Whether a namespace may have the overriding annotations too."""
    skips_host_network: bool = False
    completes: str = ""
    """Its container that a template may have in part, beside its own. It adds what that lacks."""
    other_names: tuple[str, ...] = ()
    """The names that its containers have with other settings."""

    @property
    def container_names(self) -> tuple[str, ...]:
        return (*(sidecar.name for sidecar in self.sidecars), *self.other_names)

    @property
    def settings(self) -> tuple[str, ...]:
        """The pod annotations that change what it injects."""
        return *self.overrides.values(), *(each.unless.key for each in self.sidecars if each.unless)


def _in_any_case(*words: str) -> tuple[str, ...]:
    return tuple(dict.fromkeys(f for word in words for f in (word, word.title(), word.upper())))


def _amounts(*texts: str) -> dict[tuple[str, str], str]:
    """Return the requests of cpu and memory, and then their limits, by side and resource."""
    places = ((side, resource) for side in (REQUESTS, LIMITS) for resource in (CPU, MEMORY))
    return dict(zip(places, texts, strict=False))


def _annotations(prefix: str, names: str) -> dict[tuple[str, str], str]:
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
        overrides=_annotations("sidecar.istio.io/proxy", "CPU Memory CPULimit MemoryLimit"),
        override_drops_defaults=True,
        skips_host_network=True,
        completes="istio-proxy",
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
        overrides=_annotations("config.linkerd.io/proxy-", _REQUEST_AND_LIMIT),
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
        overrides=_annotations(_VAULT, "requests-cpu requests-mem limits-cpu limits-mem"),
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
        overrides=_annotations("dapr.io/sidecar-", _REQUEST_AND_LIMIT),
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
        overrides=_annotations("gke-gcsfuse/", _REQUEST_AND_LIMIT)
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
INJECTOR_OF: Final = {name: row for row in INJECTORS for name in row.container_names}
"""The injector of each well-known container."""
WITH_NET_ADMIN: Final = frozenset(
    sidecar.name for row in INJECTORS for sidecar in row.sidecars if sidecar.needs_net_admin
)
SWITCH_KEYS: Final = frozenset(switch.key for row in INJECTORS for switch in row.switches)
_SWITCHES: Final = (
    *(switch for row in INJECTORS for switch in row.switches),
    *(sidecar.unless for row in INJECTORS for sidecar in row.sidecars if sidecar.unless),
)
SWITCH_MARKS: Final = frozenset((each.key, value) for each in _SWITCHES for value in each.values)
SWITCH_ANNOTATIONS: Final = frozenset(
    switch.key
    for switch in _SWITCHES
    if switch.place in (_ANNOTATION, SwitchPlace.NAMESPACE_ANNOTATION)
)
OVERRIDE_ANNOTATIONS: Final = frozenset(key for row in INJECTORS for key in row.overrides.values())


def is_unlisted_switch(key: str, value: str) -> bool:
    """Return whether a label or annotation looks like the switch of an injector without a row."""
    if "inject" not in key and "sidecar" not in key:
        return False
    is_named = bool(_NAMED_SWITCH.fullmatch(key) and _CONFIGURATION.fullmatch(value))
    is_switch = value in SWITCH_VALUES or is_named
    return is_switch and key not in SWITCH_KEYS and not any(row.domain in key for row in INJECTORS)


def amount_annotation(container: str, resource: str, side: str = REQUESTS) -> str:
    """Return the pod annotation that sets an amount of an injected container; else empty."""
    row = INJECTOR_OF.get(container)
    return row.overrides.get((side, resource), "") if row else ""
