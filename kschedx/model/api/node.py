"""The API type Node, with the fields that affect scheduling.

A Node is immutable. Its `with_...` methods return changed copies, with which kschedx tries out
changes such as a cordon or a new label.

Upstream: api/core/v1/types.go (v1.35.4).
"""

from typing import Final, Self

import msgspec
from msgspec.structs import force_setattr

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, Object, StringMap
from kschedx.model.api.numbers import Int64
from kschedx.model.api.quantity import Quantity
from kschedx.model.api.struct import Struct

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


def normalize_image_name(image: str) -> str:
    """Return the image name as nodes report it, with ":latest" if it has no tag or digest."""
    has_tag_or_digest = image.rfind(":") > image.rfind("/")  # an earlier colon is before a port
    return image if has_tag_or_digest else f"{image}:latest"


_IMAGE_WITH_DIGEST: Final = lazy_compile(r"([^@]*@sha256:[0-9a-f]{12})[0-9a-f]{52}")


def shorten_image_digest(image: str) -> str:
    """Shorten the digest in an image name to 12 digits.

    Large snapshots use this form for unused images in a node's image cache.
    """
    match = _IMAGE_WITH_DIGEST.fullmatch(image)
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
"""The phrases with which a kubelet says why it is not Ready, the most serious first.

Upstream: pkg/kubelet/runtime.go (v1.35.4).
"""


class NodeCondition(Condition, frozen=True):
    """A condition whose message is reduced to a known phrase, as it may contain sensitive data."""

    last_transition_time: str | None = None
    last_heartbeat_time: str | None = None

    def __post_init__(self) -> None:
        if self.message:
            known_phrases = (phrase for phrase in _NOT_READY_PHRASES if phrase in self.message)
            force_setattr(self, "message", next(known_phrases, ""))


SIMULATED_FAILURE_CONDITION: Final = NodeCondition("Ready", "Unknown")
"""The Ready condition that a simulation gives to a node when it makes the node fail.

Code recognizes this object by identity. It marks a failure that is newer than the snapshot, so the
status that Cluster Autoscaler has reported does not include it.
"""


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
        return any(condition.message == NO_NETWORK_PLUGIN for condition in self.status.conditions)

    @property
    def readiness(self) -> str:
        """The status of the Ready condition: "True", "False" or "Unknown"; empty without one."""
        for condition in self.status.conditions:
            if condition.type == "Ready":
                return condition.status
        return ""

    @property
    def is_unready(self) -> bool:
        """Whether the node reports that it is not Ready, or has stopped reporting."""
        return self.readiness in ("False", "Unknown")

    def with_cordon(self, *, unschedulable: bool) -> Self:
        """Return a cordoned or uncordoned copy, with the taint `UNSCHEDULABLE` added or removed."""
        taints = tuple(taint for taint in self.spec.taints if taint.key != UNSCHEDULABLE.key)
        if unschedulable:
            taints += (UNSCHEDULABLE,)
        return replace(self, spec=replace(self.spec, unschedulable=unschedulable, taints=taints))

    def without_taint(self, taint: Taint) -> Self:
        remaining = tuple(other for other in self.spec.taints if other != taint)
        return replace(self, spec=replace(self.spec, taints=remaining))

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
