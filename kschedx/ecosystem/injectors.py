"""The common programs that inject containers into pods: their switches, defaults and overrides.

The table only matters where no running pod shows what is injected. Installations change the
defaults. Sources: the charts and webhooks of istio/istio, linkerd/linkerd2, hashicorp/vault-k8s,
dapr/dapr, GoogleCloudPlatform/gcs-fuse-csi-driver and DataDog/datadog-agent.
"""

import enum
from collections.abc import Mapping
from typing import Final, NamedTuple

from kschedx.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY

AUTOPILOT_ADJUSTMENT: Final = "autopilot.gke.io/resource-adjustment"
"""The annotation of a pod whose requests GKE Autopilot has changed."""
REQUESTS: Final = "requests"
LIMITS: Final = "limits"
SWITCH_VALUES: Final = ("true", "false", "enabled", "disabled")


class SwitchPlace(enum.Enum):
    """The place of the label or annotation that turns an injector on or off."""

    POD_LABEL = enum.auto()
    POD_ANNOTATION = enum.auto()
    NAMESPACE_LABEL = enum.auto()
    NAMESPACE_ANNOTATION = enum.auto()


class Switch(NamedTuple):
    """A label or annotation that turns an injector on or off."""

    place: SwitchPlace
    key: str
    value: str = ""
    """The value that counts; empty for any."""
    turns_on: bool = True


class Sidecar(NamedTuple):
    """A container that an injector adds."""

    name: str
    is_init: bool = False
    keeps_running: bool = True
    unless: tuple[str, str] = ("", "")
    """The pod annotation, with its value, that leaves this container out."""
    needs_net_admin: bool = False
    """Whether it adds NET_ADMIN and NET_RAW. With the product's CNI plugin, it is not injected."""


class Injector(NamedTuple):
    """A program that adds containers to the pods that ask for them."""

    product: str
    domain: str
    """The end of its webhooks' names."""
    switches: tuple[Switch, ...]
    """The first one that a pod or its namespace has decides."""
    sidecars: tuple[Sidecar, ...]
    defaults: Mapping[tuple[str, str], str] = {}
    """The amounts of its containers, by "requests" or "limits" and by resource."""
    overrides: Mapping[tuple[str, str], str] = {}
    """The pod annotations that set these amounts."""
    override_drops_defaults: bool = False
    namespace_overrides: bool = False
    """Whether a namespace may have the overriding annotations too."""
    skips_host_network: bool = False
    other_names: tuple[str, ...] = ()
    """The names that its containers have with other settings."""

    @property
    def container_names(self) -> tuple[str, ...]:
        return (*(sidecar.name for sidecar in self.sidecars), *self.other_names)


def _amounts(*texts: str) -> dict[tuple[str, str], str]:
    """Return the requests of cpu and memory, and then their limits, by side and resource."""
    places = ((side, resource) for side in (REQUESTS, LIMITS) for resource in (CPU, MEMORY))
    return dict(zip(places, texts, strict=False))


def _annotations(prefix: str, names: str) -> dict[tuple[str, str], str]:
    return _amounts(*(prefix + name for name in names.split()))


_LABEL, _ANNOTATION = SwitchPlace.POD_LABEL, SwitchPlace.POD_ANNOTATION
_NAMESPACE_LABEL = SwitchPlace.NAMESPACE_LABEL
_VAULT: Final = "vault.hashicorp.com/agent-"
_REQUEST_AND_LIMIT: Final = "cpu-request memory-request cpu-limit memory-limit"

INJECTORS: Final = (
    Injector(
        "Istio",
        "istio.io",
        switches=(
            Switch(_NAMESPACE_LABEL, "istio-injection", "disabled", turns_on=False),
            Switch(_LABEL, "sidecar.istio.io/inject", "false", turns_on=False),
            Switch(_LABEL, "sidecar.istio.io/inject", "true"),
            Switch(_ANNOTATION, "sidecar.istio.io/inject", "false", turns_on=False),
            Switch(_NAMESPACE_LABEL, "istio-injection", "enabled"),
            Switch(_NAMESPACE_LABEL, "istio.io/rev"),
            Switch(_LABEL, "istio.io/rev"),
        ),
        sidecars=(
            Sidecar("istio-init", is_init=True, keeps_running=False, needs_net_admin=True),
            Sidecar("istio-proxy", is_init=True),
        ),
        defaults=_amounts("100m", "128Mi", "2", "1Gi"),
        overrides=_annotations("sidecar.istio.io/proxy", "CPU Memory CPULimit MemoryLimit"),
        override_drops_defaults=True,
        skips_host_network=True,
        other_names=("istio-validation",),
    ),
    Injector(
        "Linkerd",
        "linkerd.io",
        switches=(
            Switch(_ANNOTATION, "linkerd.io/inject", "disabled", turns_on=False),
            Switch(_ANNOTATION, "linkerd.io/inject"),
            Switch(SwitchPlace.NAMESPACE_ANNOTATION, "linkerd.io/inject", "enabled"),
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
            Switch(_ANNOTATION, f"{_VAULT}inject", "false", turns_on=False),
            Switch(_ANNOTATION, f"{_VAULT}inject", "true"),
        ),
        sidecars=(
            Sidecar(
                "vault-agent-init",
                is_init=True,
                keeps_running=False,
                unless=(f"{_VAULT}pre-populate", "false"),
            ),
            Sidecar("vault-agent", unless=(f"{_VAULT}pre-populate-only", "true")),
        ),
        defaults=_amounts("250m", "64Mi", "500m", "128Mi"),
        overrides=_annotations(_VAULT, "requests-cpu requests-mem limits-cpu limits-mem"),
    ),
    Injector(
        "Dapr",
        "dapr.io",
        switches=(
            Switch(_ANNOTATION, "dapr.io/enabled", "false", turns_on=False),
            Switch(_ANNOTATION, "dapr.io/enabled", "true"),
        ),
        sidecars=(Sidecar("daprd"),),
        overrides=_annotations("dapr.io/sidecar-", _REQUEST_AND_LIMIT),
    ),
    Injector(
        "Cloud Storage FUSE",
        "gcsfuse-sidecar-injector.csi.storage.gke.io",
        switches=(
            Switch(_ANNOTATION, "gke-gcsfuse/volumes", "false", turns_on=False),
            Switch(_ANNOTATION, "gke-gcsfuse/volumes", "true"),
        ),
        sidecars=(Sidecar("gke-gcsfuse-sidecar", is_init=True),),
        defaults=_amounts("250m", "256Mi") | {(REQUESTS, EPHEMERAL_STORAGE): "5Gi"},
        overrides=_annotations("gke-gcsfuse/", _REQUEST_AND_LIMIT)
        | {(REQUESTS, EPHEMERAL_STORAGE): "gke-gcsfuse/ephemeral-storage-request"},
    ),
    Injector(
        "Datadog",
        "datadog.webhook.agent.sidecar",
        switches=(Switch(_LABEL, "agent.datadoghq.com/sidecar", "fargate"),),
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
SWITCH_ANNOTATIONS: Final = frozenset(
    {
        *(
            switch.key
            for row in INJECTORS
            for switch in row.switches
            if switch.place in (_ANNOTATION, SwitchPlace.NAMESPACE_ANNOTATION)
        ),
        *(sidecar.unless[0] for row in INJECTORS for sidecar in row.sidecars if sidecar.unless[0]),
    }
)
OVERRIDE_ANNOTATIONS: Final = frozenset(key for row in INJECTORS for key in row.overrides.values())


def is_unlisted_switch(key: str, value: str) -> bool:
    """Return whether a label or annotation looks like the switch of an injector without a row."""
    is_switch = value in SWITCH_VALUES and ("inject" in key or "sidecar" in key)
    return is_switch and key not in SWITCH_KEYS and not any(row.domain in key for row in INJECTORS)


def amount_annotation(container: str, resource: str, side: str = REQUESTS) -> str:
    """Return the pod annotation that sets an amount of an injected container; else empty."""
    row = INJECTOR_OF.get(container)
    return row.overrides.get((side, resource), "") if row else ""
