"""The scheduling gates of well-known controllers, and what each of them waits for.

The scheduler ignores a pod until all its `spec.schedulingGates` are removed. With this table, an
answer can say that Kueue has yet to admit the pod, and which objects show why.
"""

from typing import Final

from kschedx.base.record import Record


class Gate(Record):
    """A kind of scheduling gate, and the controller that removes it."""

    controller_name: str
    """The name of the controller that removes the gate, such as "Kueue"."""
    action: str
    """What the controller must do before it removes the gate from the pod, such as "admit it"."""
    objects: str = ""
    """The API resource whose status says why the pod is still gated, such as Kueue's Workloads.

    These objects are in the pod's namespace.
    """
    queue_label: str = ""
    """The pod label that names the pod's queue. Without this label, the gate is never removed."""
    queue_resource: str = ""
    """The API resource of the controller's queues, such as "localqueues.kueue.x-k8s.io"."""
    group_label: str = ""
    """The pod label that names a group of pods whose gates are removed together."""


_WORKLOADS: Final = "workloads.kueue.x-k8s.io"

GATES: Final = frozendict() | {
    "kueue.x-k8s.io/admission": Gate(
        "Kueue",
        "admit it",
        _WORKLOADS,
        queue_label="kueue.x-k8s.io/queue-name",
        queue_resource="localqueues.kueue.x-k8s.io",
        group_label="kueue.x-k8s.io/pod-group-name",
    ),
    "kueue.x-k8s.io/topology": Gate("Kueue", "assign it a place in the topology", _WORKLOADS),
    "kueue.x-k8s.io/": Gate("Kueue", "release it", _WORKLOADS),
    "scheduling.volcano.sh/queue-allocation-gate": Gate(
        "Volcano", "find room in its queue", "podgroups.scheduling.volcano.sh"
    ),
    "grove.io/podgang-pending-creation": Gate("Grove", "create its gang"),
    "gke.io/topology-aware-auto-": Gate("GKE's topology-aware scheduler", "choose its node"),
    "multiarch.openshift.io/scheduling-gate": Gate(
        "the Multiarch Tuning Operator", "inspect its images"
    ),
    "ApplicationAwareQuotaGate": Gate("Application Aware Quota", "find quota for it"),
}
"""The known scheduling gates, by name prefix. The first matching prefix is used."""


def known_gate(name: str) -> Gate | None:
    """Return what is known about the gate with this name, or None."""
    return next((gate for prefix, gate in GATES.items() if name.startswith(prefix)), None)
