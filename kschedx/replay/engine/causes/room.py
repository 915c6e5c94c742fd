"""Causes related to node capacity: resources, pod count, host ports and volume attachments.

Each class is one reason why a node has no room for a pod, such as "needs 4 cpu, 1 of 8 free". Most
have the outcome UNSCHEDULABLE, which means that evicting other pods could help. `Cause` in cause.py
documents the methods that word a reason for users.
"""

from collections.abc import Hashable
from typing import Final

from kschedx.base.words import format_count
from kschedx.model.api.quantity import format_amounts
from kschedx.model.api.storage import READ_WRITE_ONCE_POD
from kschedx.model.cluster.scheduling.host_ports import EVERY_ADDRESS
from kschedx.replay.engine.causes.cause import UNRESOLVABLE, UNSCHEDULABLE, Cause, FilterResult


class InsufficientResource(Cause):
    """The pod requests more of a resource than the node has free.

    Amounts of cpu are in millicores, all others in whole units.
    """

    code = "insufficient-resource"
    resource: str
    requested: int
    """The amount that the pending pod requests."""
    used: int
    """The amount that the pods on the node request in total."""
    allocatable: int
    preemptible: bool = True
    """Whether the scheduler assumes that evicting pods could free enough of the resource.

    This is always true before Kubernetes 1.34. In 1.34 and later, it is false if the request
    exceeds the node's allocatable amount.
    """

    @property
    def outcome(self) -> FilterResult:
        return UNSCHEDULABLE if self.preemptible else UNRESOLVABLE

    def sentence(self) -> str:
        need, total, free = format_amounts(
            self.resource, self.requested, self.allocatable, max(0, self.allocatable - self.used)
        )
        return f"needs {need} {self.resource}, {free} of {total} free"

    def short_label(self) -> str:
        return f"insufficient {self.resource}"

    def grouping_key(self) -> Hashable:
        exceeds_node = self.requested > self.allocatable
        return self.resource, self.preemptible, exceeds_node, self.allocatable == 0

    def missing_amount(self) -> int:
        return self.requested + self.used - self.allocatable


def exceeds_node(cause: Cause) -> bool:
    """Return whether the cause is a request for more than the node's whole allocatable amount."""
    return isinstance(cause, InsufficientResource) and cause.requested > cause.allocatable


class TooManyPods(Cause):
    """The node already runs its maximum number of pods."""

    code = "too-many-pods"
    default_outcome = FilterResult.UNSCHEDULABLE
    pods: int
    allocatable: int

    def sentence(self) -> str:
        return f"the node runs {format_count(self.pods, 'pod')}, its maximum is {self.allocatable}"

    def missing_amount(self) -> int:
        return self.pods + 1 - self.allocatable


class SidecarsDisabled(Cause):
    """The pod has a sidecar container, but the scheduler's SidecarContainers gate is off."""

    code = "sidecars-disabled"
    fixed_sentence = "has a restartable init container, but feature gate SidecarContainers is off"


class HostPortTaken(Cause):
    """A pod on the node uses a host port that this pod needs."""

    code = "host-port-taken"
    default_outcome = FilterResult.UNSCHEDULABLE
    port: int
    protocol: str
    host_ip: str
    """The host IP that the pending pod asks for; "0.0.0.0" means all addresses."""
    holder: str
    """The "namespace/name" of the pod that already uses the host port.

    If several pods use it, only the first is named.
    """
    held_ip: str = EVERY_ADDRESS
    """The host IP on which the other pod uses the port."""

    def sentence(self) -> str:
        if self.held_ip == self.host_ip:
            return f"needs {self.describe_port()}, which pod/{self.holder} uses"
        on_needed_address = " on all addresses" if self.host_ip == EVERY_ADDRESS else ""
        held_address = "all addresses" if self.held_ip == EVERY_ADDRESS else self.held_ip
        return (
            f"needs {self.describe_port()}{on_needed_address}, "
            f"which pod/{self.holder} uses on {held_address}"
        )

    def short_label(self) -> str:
        return f"{self.describe_port()} in use"

    def describe_port(self) -> str:
        """Return words such as "host port 80/TCP"."""
        address = "" if self.host_ip == EVERY_ADDRESS else f"{self.host_ip}:"
        return f"host port {address}{self.port}/{self.protocol}"


class DiskInUse(Cause):
    """The pending pod needs a disk that another pod already uses on this node.

    This applies to disks that are declared directly in the pod's spec, such as `gcePersistentDisk`.
    """

    code = "disk-in-use"
    default_outcome = FilterResult.UNSCHEDULABLE
    disk: str
    """The disk's volume type and name, such as "gcePersistentDisk data"."""
    pod: str
    """The "namespace/name" of the pod that uses the disk."""

    def sentence(self) -> str:
        return f"{self.disk} is in use {self.detail()} on the node"

    def short_label(self) -> str:
        return f"{self.disk} in use"

    def detail(self) -> str:
        return f"by pod {self.pod}"


class ClaimInUse(Cause):
    """Another pod already uses a ReadWriteOncePod claim that the pending pod needs."""

    code = "claim-in-use"
    default_outcome = FilterResult.UNSCHEDULABLE
    claim: str
    """The PersistentVolumeClaim's "namespace/name"."""
    pods: tuple[str, ...]
    """The pods ("namespace/name") that use the claim, sorted."""

    def sentence(self) -> str:
        return (
            f"PersistentVolumeClaim {self.claim} is {READ_WRITE_ONCE_POD} "
            f"and already in use {self.detail()}"
        )

    def short_label(self) -> str:
        return f"claim {self.claim} is in use by another pod"

    def detail(self) -> str:
        return f"by pod {', '.join(self.pods)}" if self.pods else "by another pod"


class VolumeLimitReached(Cause):
    """Attaching the pod's volumes would exceed the driver's volume limit on the node."""

    code = "volume-limit-reached"
    default_outcome = FilterResult.UNSCHEDULABLE
    driver: str
    attached: int
    """The number of the driver's volumes that are attached to the node."""
    lingering: int
    """How many of the `attached` volumes are not used by any pod on the node."""
    adding: int
    """The number of additional volumes that must be attached to the node for this pod."""
    limit: int

    def sentence(self) -> str:
        lingering = (
            f", {self.lingering} of them unused by pods on the node" if self.lingering else ""
        )
        return (
            f"needs {format_count(self.adding, 'more volume')} of {self.driver}, "
            f"{self.attached} of {self.limit} attached{lingering}"
        )

    def short_label(self) -> str:
        return f"volume limit of {self.driver} reached"

    def missing_amount(self) -> int:
        return self.attached + self.adding - self.limit


class DriverNotInstalled(Cause):
    """The pod needs a CSI driver that is not installed on the node.

    This applies only if the driver's CSIDriver object asks the scheduler to avoid such nodes.
    """

    code = "csi-driver-not-installed"
    default_outcome = FilterResult.UNSCHEDULABLE
    has_detail = False
    drivers: tuple[str, ...]
    """Sorted names of the missing drivers; the real scheduler reports only one of them."""

    def sentence(self) -> str:
        return f"CSI driver {', '.join(self.drivers)} is not installed on the node"

    def short_label(self) -> str:
        return f"CSI driver {', '.join(self.drivers)} not installed"


class UncountableClaim(Cause):
    """The scheduler cannot check the pod's volumes against the node's volume limit.

    One of the pod's PersistentVolumeClaims does not exist.
    """

    code = "uncountable-claim"
    fixed_sentence = "PersistentVolumeClaim {claim} does not exist, so volumes cannot be counted"
    claim: str
    """The PersistentVolumeClaim's "namespace/name"."""

    def short_label(self) -> str:
        return f"claim {self.claim} does not exist"


NO_DEVICES_CODE: Final = "no-devices"
"""The code of `devices.NoDevices`, kept here so that its users need not import devices.py."""
