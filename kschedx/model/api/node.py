"""Node, with the fields that affect scheduling. Upstream: api/core/v1/types.go (v1.35.4)."""

from typing import Final, Self

import msgspec
from msgspec.structs import force_setattr

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, Object, StringMap, Struct
from kschedx.model.api.numbers import Int64
from kschedx.model.api.quantity import Quantity

NO_SCHEDULE: Final = "NoSchedule"
NO_EXECUTE: Final = "NoExecute"
PREFER_NO_SCHEDULE: Final = "PreferNoSchedule"
TAINT_PREFIX: Final = "node.kubernetes.io/"
"""The start of the keys of the taints that Kubernetes itself sets."""


class Taint(Struct, frozen=True):
    key: str = ""
    value: str = ""
    effect: str = ""

    def __str__(self) -> str:
        """Format the taint as kubectl does: "key=value:Effect" or "key:Effect"."""
        value = f"={self.value}" if self.value else ""
        return f"{self.key}{value}:{self.effect}"


UNSCHEDULABLE: Final = Taint(key="node.kubernetes.io/unschedulable", effect=NO_SCHEDULE)
"""The taint of a cordoned node."""


class NodeSpec(Struct, frozen=True):
    unschedulable: bool = False
    taints: tuple[Taint, ...] = ()
    provider_id: str = msgspec.field(name="providerID", default="")


class ContainerImage(Struct, frozen=True):
    names: tuple[str, ...] = ()
    size_bytes: Int64 = 0


def reported_name(image: str) -> str:
    """Return the image name as nodes report it, with ":latest" if it has no tag or digest."""
    return image if image.rfind(":") > image.rfind("/") else f"{image}:latest"


_WITH_DIGEST: Final = lazy_compile(r"([^@]*@sha256:[0-9a-f]{12})[0-9a-f]{52}")


def short_name(image: str) -> str:
    """Shorten the digest in an image name to 12 digits.

    Large snapshots use this form for unused images in a node's image cache.
    """
    match = _WITH_DIGEST.fullmatch(image)
    return image if match is None else match[1]


NO_NETWORK_PLUGIN: Final = "NetworkPluginNotReady"
"""The text that a kubelet puts in the node's Ready condition if the CNI plugin is missing."""
_NOT_READY_PHRASES: Final = (
    "container runtime is down",
    "PLEG is not healthy",
    "container runtime not ready",
    "node is shutting down",
    NO_NETWORK_PLUGIN,
)
"""Why a kubelet is not Ready, the gravest first. Upstream: pkg/kubelet/runtime.go (v1.35.4)."""


class NodeCondition(Condition, frozen=True):
    """A condition whose message is reduced to a known phrase, as it may contain sensitive data."""

    last_transition_time: str | None = None
    last_heartbeat_time: str | None = None

    def __post_init__(self) -> None:
        if self.message:  # the full text may quote anything
            known = next((phrase for phrase in _NOT_READY_PHRASES if phrase in self.message), "")
            force_setattr(self, "message", known)


JUST_FAILED: Final = NodeCondition("Ready", "Unknown")
"""The condition of a node that fails in a simulation. No autoscaler's status knows of that yet."""


class NodeSystemInfo(Struct, frozen=True):
    kubelet_version: str = ""


class NodeStatus(Struct, frozen=True):
    capacity: dict[str, Quantity] = {}
    allocatable: dict[str, Quantity] = {}
    conditions: tuple[NodeCondition, ...] = ()
    images: tuple[ContainerImage, ...] = ()
    node_info: NodeSystemInfo = NodeSystemInfo()
    declared_features: tuple[str, ...] = ()


class Node(Object, frozen=True, kw_only=True):
    spec: NodeSpec = NodeSpec()
    status: NodeStatus = NodeStatus()

    @property
    def lacks_network(self) -> bool:
        """Whether the kubelet reports that it finds no network plugin."""
        return any(each.message == NO_NETWORK_PLUGIN for each in self.status.conditions)

    @property
    def readiness(self) -> str:
        """The status of the condition Ready: "True", "False", "Unknown", or empty without it."""
        return next(
            (condition.status for condition in self.status.conditions if condition.type == "Ready"),
            "",
        )

    @property
    def is_unready(self) -> bool:
        """Whether the node reports that it is not Ready, or has stopped reporting."""
        return self.readiness in ("False", "Unknown")

    def with_cordon(self, *, unschedulable: bool) -> Self:
        """Return a cordoned or uncordoned copy of the node, with or without the taint for that."""
        taints = tuple(taint for taint in self.spec.taints if taint.key != UNSCHEDULABLE.key)
        if unschedulable:
            taints += (UNSCHEDULABLE,)
        return replace(self, spec=replace(self.spec, unschedulable=unschedulable, taints=taints))

    def without_taint(self, taint: Taint) -> Self:
        left = tuple(other for other in self.spec.taints if other != taint)
        return replace(self, spec=replace(self.spec, taints=left))

    def with_label(self, key: str, value: str) -> Self:
        labels = {**self.metadata.labels, key: value}
        return replace(self, metadata=replace(self.metadata, labels=labels))

    def with_capacity(self, resource: str, quantity: Quantity) -> Self:
        """Return a copy that has `quantity` of the resource, as capacity and as allocatable."""
        status = replace(self.status, capacity={**self.status.capacity, resource: quantity})
        return replace(self, status=status).with_allocatable(resource, quantity)

    def with_allocatable(self, resource: str, quantity: Quantity) -> Self:
        allocatable = {**self.status.allocatable, resource: quantity}
        return replace(self, status=replace(self.status, allocatable=allocatable))

    def labels_with_hostname(self, name: str) -> StringMap:
        """Return the node's labels. The hostname label, if it has one, is changed to `name`."""
        labels = {**self.metadata.labels}
        if "kubernetes.io/hostname" in labels:
            labels["kubernetes.io/hostname"] = name
        return labels
