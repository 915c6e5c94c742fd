"""Causes that disappear once other pods leave the node, or once the node gets larger."""

from __future__ import annotations

from typing import ClassVar

from kschedx.api.quantity import show_each
from kschedx.api.storage import READ_WRITE_ONCE_POD
from kschedx.api.words import counted
from kschedx.cluster.views import EVERY_ADDRESS
from kschedx.engine.causes.cause import UNRESOLVABLE, UNSCHEDULABLE, Cause, Outcome


class InsufficientResource(Cause):
    """The pod requests more of a resource than is free. Cpu in milli, the rest in whole units."""

    code: ClassVar[str] = "insufficient-resource"
    resource: str
    requested: int
    """By the pod."""
    used: int
    """By the pods on the node."""
    allocatable: int
    """What the node has for all its pods."""
    preemptible: bool = True
    """Evicting pods may make room. Since 1.34 the scheduler knows where it cannot."""

    @property
    def outcome(self) -> Outcome:
        return UNSCHEDULABLE if self.preemptible else UNRESOLVABLE

    def sentence(self) -> str:
        need, total, free = show_each(
            self.resource, self.requested, self.allocatable, max(0, self.allocatable - self.used)
        )
        return f"needs {need} {self.resource}, {free} of {total} free"

    def subject(self) -> str:
        return f"insufficient {self.resource}"

    def short_by(self) -> int:
        return self.requested + self.used - self.allocatable


class TooManyPods(Cause):
    """The node already runs as many pods as it can."""

    code: ClassVar[str] = "too-many-pods"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    pods: int
    """How many the node runs."""
    allocatable: int

    def sentence(self) -> str:
        return f"the node runs {counted(self.pods, 'pod')}, its maximum is {self.allocatable}"

    def short_by(self) -> int:
        return self.pods + 1 - self.allocatable


class SidecarsDisabled(Cause):
    """The pod has a sidecar, but the scheduler's feature gate for them is off."""

    code: ClassVar[str] = "sidecars-disabled"

    def sentence(self) -> str:
        return "has a restartable init container, but feature gate SidecarContainers is off"


class HostPortTaken(Cause):
    """A pod on the node uses a host port that this pod needs."""

    code: ClassVar[str] = "host-port-taken"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    port: int
    protocol: str
    host_ip: str
    """The address that the pod asks for; "0.0.0.0" for all."""
    holder: str
    """The first pod on the node that uses the port, "namespace/name"."""
    held_ip: str = EVERY_ADDRESS
    """The address on which that pod uses it."""

    def sentence(self) -> str:
        if self.held_ip == self.host_ip:
            return f"needs {self._port()}, which pod/{self.holder} uses"
        needed = " on all addresses" if self.host_ip == EVERY_ADDRESS else ""
        held = "all addresses" if self.held_ip == EVERY_ADDRESS else self.held_ip
        return f"needs {self._port()}{needed}, which pod/{self.holder} uses on {held}"

    def subject(self) -> str:
        return f"{self._port()} in use"

    def _port(self) -> str:
        address = "" if self.host_ip == EVERY_ADDRESS else f"{self.host_ip}:"
        return f"host port {address}{self.port}/{self.protocol}"


class DiskInUse(Cause):
    """A pod on the node uses a disk that this pod names in its spec, without a claim."""

    code: ClassVar[str] = "disk-in-use"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    disk: str
    """Kind and name, such as "gcePersistentDisk data"."""
    pod: str
    """The pod that uses it, "namespace/name"."""

    def sentence(self) -> str:
        return f"{self.disk} is in use {self.detail()} on the node"

    def subject(self) -> str:
        return f"{self.disk} in use"

    def detail(self) -> str:
        return f"by pod {self.pod}"


class ClaimInUse(Cause):
    """Another pod uses a claim that only one pod in the cluster can use."""

    code: ClassVar[str] = "claim-in-use"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    claim: str
    """ "namespace/name"."""
    pods: tuple[str, ...]
    """The pods that use it, "namespace/name", sorted."""

    def sentence(self) -> str:
        return (
            f"PersistentVolumeClaim {self.claim} is {READ_WRITE_ONCE_POD} "
            f"and already in use {self.detail()}"
        )

    def subject(self) -> str:
        return f"claim {self.claim} is in use by another pod"

    def detail(self) -> str:
        return f"by pod {', '.join(self.pods)}" if self.pods else "by another pod"


class VolumeLimitReached(Cause):
    """The driver cannot attach the pod's volumes in addition to those already attached."""

    code: ClassVar[str] = "volume-limit-reached"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    driver: str
    attached: int
    """Volumes of the driver on the node."""
    lingering: int
    """How many of them no pod on the node uses."""
    adding: int
    """Volumes that the pod adds."""
    limit: int

    def sentence(self) -> str:
        lingering = (
            f", {self.lingering} of them unused by pods on the node" if self.lingering else ""
        )
        return (
            f"needs {counted(self.adding, 'more volume')} of {self.driver}, "
            f"{self.attached} of {self.limit} attached{lingering}"
        )

    def subject(self) -> str:
        return f"volume limit of {self.driver} reached"

    def short_by(self) -> int:
        return self.attached + self.adding - self.limit


class DriverNotInstalled(Cause):
    """The node lacks a CSI driver that keeps pods off nodes without it."""

    code: ClassVar[str] = "csi-driver-not-installed"
    default_outcome: ClassVar[Outcome] = Outcome.UNSCHEDULABLE
    drivers: tuple[str, ...]
    """Sorted; upstream names any one of them."""

    def sentence(self) -> str:
        return f"CSI driver {', '.join(self.drivers)} is not installed on the node"

    def subject(self) -> str:
        return f"CSI driver {', '.join(self.drivers)} not installed"

    def detail(self) -> str:
        return ""


class UncountableClaim(Cause):
    """A claim of the pod does not exist, so that its volumes cannot be counted."""

    code: ClassVar[str] = "uncountable-claim"
    claim: str
    """ "namespace/name"."""

    def sentence(self) -> str:
        return f"PersistentVolumeClaim {self.claim} does not exist, so volumes cannot be counted"

    def subject(self) -> str:
        return f"claim {self.claim} does not exist"
