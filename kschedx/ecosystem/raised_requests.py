"""The annotations of admission webhooks that raise the requests of pods or inject containers."""

import re
from collections.abc import Mapping
from typing import Final

from kschedx.api.pod import Pod
from kschedx.api.quantity import CPU, MEMORY

VPA_UPDATES: Final = "vpaUpdates"
"""The annotation that the VerticalPodAutoscaler sets: "Pod resources updated by NAME: ..."."""
AUTOPILOT_ADJUSTMENT: Final = "autopilot.gke.io/resource-adjustment"
"""The annotation of a pod whose requests GKE Autopilot has changed."""
REQUEST_ANNOTATIONS: Final[Mapping[str, Mapping[str, str]]] = {
    "istio-proxy": {CPU: "sidecar.istio.io/proxyCPU", MEMORY: "sidecar.istio.io/proxyMemory"},
    "linkerd-proxy": {
        CPU: "config.linkerd.io/proxy-cpu-request",
        MEMORY: "config.linkerd.io/proxy-memory-request",
    },
    "daprd": {CPU: "dapr.io/sidecar-cpu-request", MEMORY: "dapr.io/sidecar-memory-request"},
    "vault-agent": {
        CPU: "vault.hashicorp.com/agent-requests-cpu",
        MEMORY: "vault.hashicorp.com/agent-requests-mem",
    },
}
"""For each injected sidecar, such as istio-proxy, the pod annotations that set its requests."""


def vpa_name_in(text: str) -> str:
    """Return the VerticalPodAutoscaler that a `vpaUpdates` annotation names, or else ""."""
    match = re.match(r"Pod resources updated by ([a-z0-9.-]{1,253}):", text)
    return match[1] if match is not None else ""


def vpa_updates_by(name: str) -> str:
    """Return a minimal `vpaUpdates` annotation for the VerticalPodAutoscaler `name`."""
    return f"Pod resources updated by {name}:" if name else ""


def vpa_name_of(pod: Pod) -> str:
    """Return the name of the VerticalPodAutoscaler that changed the pod's requests, or ""."""
    return vpa_name_in(pod.metadata.annotations.get(VPA_UPDATES, ""))
