"""Recognizes the pods that k3s generates for a Service of type LoadBalancer (ServiceLB).

These pods use the ports of their Service as host ports. If two Services have the same port, the
pods of one of them stay Pending. The fix is then to change a Service or the settings of k3s, and
not the pod.
"""

from typing import Final

from kschedx.model.api.pod import Pod

SERVICE_LABELS: Final = (
    "svccontroller.k3s.cattle.io/svcnamespace",
    "svccontroller.k3s.cattle.io/svcname",
)
"""The labels of a ServiceLB pod that hold the namespace and the name of its Service."""
K3S_SETTINGS: Final = "/etc/rancher/k3s/config.yaml"
"""The configuration file of a k3s server, in which bundled components can be disabled."""
BUNDLED_SERVICES: Final = frozendict() | {
    "kube-system/traefik": (
        "Start every k3s server with --disable=traefik, if you do not need its bundled Traefik"
    ),
}
"""For each Service that comes with k3s, by "namespace/name", advice on how to turn it off."""
OTHER_LOAD_BALANCERS: Final = frozendict() | {
    "MetalLB": r"\bmetallb\b",
    "kube-vip": r"\bkube-vip-cloud-provider\b",  # kube-vip alone may serve only the control plane
    "OpenELB": r"\bopenelb\b",
    "PureLB": r"\bpurelb\b",
}
"""The products that do the job of ServiceLB, each with a pattern for its names and app labels."""


def service_of(pod: Pod) -> str:
    """Return the "namespace/name" of the Service that a pod was generated for; empty if none."""
    namespace, name = map(pod.labels.get, SERVICE_LABELS)
    return f"{namespace or pod.namespace}/{name}" if name else ""
