"""Causes that only kube-scheduler 1.11 reports: node conditions, and the rules of its Policy.

Each class is one reason why that old scheduler rejects a node for a pod. The Policy is its
configuration file, which can add rules about node labels. `sentence` words a reason in full,
`short_label` is its short label in a table of nodes, and `detail` is shown below that label.
"""

from typing import Final

from kschedx.replay.engine.causes.cause import Cause, FilterResult

_COMPLAINTS: Final = frozendict() | {
    "Ready": "is not ready",
    "NetworkUnavailable": "has no network",
    "OutOfDisk": "is out of disk space",
    "MemoryPressure": "is short of memory",
    "DiskPressure": "is short of disk space",
    "PIDPressure": "is short of process IDs",
}
"""What to say about a node with a bad condition, by condition type."""


class UnhealthyNode(Cause):
    """The node is rejected because of a bad condition, such as `Ready=False`.

    From Kubernetes 1.12 on, a taint keeps pods off such a node instead.
    """

    code = "unhealthy-node"
    condition: str
    """The type of the node condition, such as "Ready"."""
    status: str
    """The status of the node condition, such as "False" or "Unknown"."""

    def sentence(self) -> str:
        return f"the node {self._complaint} ({self.detail()})"

    def short_label(self) -> str:
        return f"node {self._complaint}"

    def detail(self) -> str:
        return f"condition {self.condition} is {self.status}"

    @property
    def _complaint(self) -> str:
        return _COMPLAINTS.get(self.condition, "is unhealthy")


class LabelNotAsInPolicy(Cause):
    """The node lacks a label that the scheduler's policy requires, or has one that it forbids."""

    code = "label-not-as-in-policy"
    label: str
    required: bool
    """True if the policy requires the label, False if it forbids the label."""

    def sentence(self) -> str:
        if self.required:
            return f"the scheduler's policy requires the label {self.label}"
        return f"the scheduler's policy excludes nodes with the label {self.label}"

    def short_label(self) -> str:
        return f"label {self.label} {'missing' if self.required else 'excluded'}"


class ServiceElsewhere(Cause):
    """The node is not in the same zone, rack or similar as the other pods of the pod's Service.

    The scheduler's Policy lists the node labels that must be equal for all pods of a Service.
    """

    code = "service-elsewhere"
    default_outcome = FilterResult.UNSCHEDULABLE
    labels: tuple[tuple[str, str], ...]
    """The labels that the node must have, as (key, value) pairs."""
    partner: str
    """Another pod of the same Service, whose node's labels this node must match.

    Empty if all required labels come from the pending pod's nodeSelector.
    """

    def sentence(self) -> str:
        wanted = ", ".join(f"{key}={value}" for key, value in self.labels)
        why = f", like the node of pod {self.partner}" if self.partner else ""
        return f"the scheduler's policy requires a node with {wanted}{why}"

    def short_label(self) -> str:
        return "another group of nodes than the Service's pods"
