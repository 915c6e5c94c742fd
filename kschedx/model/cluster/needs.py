"""What a pod can wait for, who provides it, and how long that normally takes."""

import enum
from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record
from kschedx.model.cluster.clock import CONTROLLER_SECONDS

SCHEDULER_SECONDS: Final = 30
"""A scheduler tries about 100 pods a second, and records the result of each attempt at once."""
KUBELET_SECONDS: Final = 60
"""A kubelet reports a new pod within seconds, and retries a failed mount several times a minute."""
RETRY_SECONDS: Final = 300
"""The longest pause of the scheduler and the kubelet between two attempts.

Most images are pulled in that time, and most volumes are created.
"""
AGENT_SECONDS: Final = 600
"""The agents of a new node start one after another, and each pulls its image."""
GIVE_UP_SECONDS: Final = 900
"""Autoscalers give up on a node that has not joined, and the scheduler on a held pod."""


class NeedKind(enum.StrEnum):
    """The kind of thing that a pod or a workload waits for."""

    DECISION = "decision"
    EVICTION = "eviction"
    NODE = "node"
    PODS = "pods"
    ADMISSION = "admission"
    WEBHOOK = "webhook"
    GATE = "gate"
    FINALIZER = "finalizer"
    VOLUME = "volume"
    ATTACHMENT = "attachment"
    MOUNT = "mount"
    NETWORK = "network"
    TAINT = "taint"
    LABEL = "label"
    RESOURCE = "resource"
    DEVICES = "devices"
    OBJECT = "object"
    SERVICE = "service"


class Duty(NamedTuple):
    """The actor that provides one kind of need. In the texts, {} stands for the need's name."""

    wanted: str
    """A clause on what the pod waits for."""
    actor: str
    task: str
    """What the actor does, after "should"."""
    result: str
    """A clause on what follows once the actor works."""
    words: str = ""
    """The words with which such actors are usually named."""
    seconds: int | None = None
    """The time after which the actor should have acted; None if it may take any time."""
    per_node: bool = False


_CONTROLLER: Final = "controller operator manager"
_DRIVER: Final = partial(Duty, words=f"provisioner csi {_CONTROLLER}", seconds=RETRY_SECONDS)
_SCHEDULER: Final = partial(
    Duty, actor="the scheduler {}", result="the scheduler tries the pod", words="scheduler"
)
_OPERATOR: Final = partial(
    Duty, actor="the controller of {}", words=_CONTROLLER, seconds=CONTROLLER_SECONDS
)
_AGENT: Final = partial(Duty, seconds=AGENT_SECONDS, per_node=True)
DUTIES: Final[Mapping[NeedKind, Duty]] = {
    NeedKind.DECISION: _SCHEDULER(
        "it waits for the scheduler {}", task="try the pod", seconds=SCHEDULER_SECONDS
    ),
    NeedKind.EVICTION: _SCHEDULER(
        "it needs a preemption", task="start the preemption", seconds=RETRY_SECONDS
    ),
    NeedKind.NODE: Duty(
        "it needs a new node", "{}", "add a node", "{} adds a node", "autoscaler", RETRY_SECONDS
    ),
    NeedKind.PODS: _OPERATOR(
        "it waits for its controller", task="take the next step", result="the controller goes on"
    ),
    NeedKind.ADMISSION: _OPERATOR(
        "it waits for Kueue", task="take the next step", result="Kueue goes on"
    ),
    NeedKind.WEBHOOK: Duty(
        "a webhook does not answer", "Service {}", "answer for that webhook", "the webhook answers"
    ),
    NeedKind.GATE: _OPERATOR(
        "it has the scheduling gate {}",
        task="remove the gate",
        result="the gate can be removed",
        words=f"{_CONTROLLER} scheduler",
        seconds=None,
    ),
    NeedKind.FINALIZER: _OPERATOR(
        "it waits for the finalizer {}",
        task="remove the finalizer",
        result="the finalizer is removed",
        seconds=RETRY_SECONDS,
    ),
    NeedKind.VOLUME: _DRIVER(
        "it needs a volume", "the provisioner {}", "create the volume", "the volume is created"
    ),
    NeedKind.ATTACHMENT: _DRIVER(
        "its volume is not attached", "the driver {}", "attach the volume", "the volume is attached"
    ),
    NeedKind.MOUNT: Duty(
        "it needs the storage driver {}",
        "the driver {}",
        "provide that driver",
        "the node can mount the volume",
        "csi",
        per_node=True,
    ),
    NeedKind.NETWORK: _AGENT(
        "it needs a network",
        "the network plugin",
        "provide the network",
        "pods get a network",
        "cni",
    ),
    NeedKind.TAINT: _AGENT(
        "it waits for the end of the taint {}", "an agent", "remove the taint", "the taint ends"
    ),
    NeedKind.LABEL: _AGENT(
        "it needs the node label {}", "an agent", "set the label", "the node gets the label"
    ),
    NeedKind.RESOURCE: _AGENT(
        "it needs {}", "a device plugin", "publish {}", "the node offers {}", "plugin"
    ),
    NeedKind.DEVICES: _AGENT(
        "it needs devices of {}",
        "the driver {}",
        "publish the devices",
        "the node offers its devices",
        "dra",
    ),
    NeedKind.OBJECT: Duty(
        "{} does not exist",
        "its creator",
        "create {}",
        "{} is created",
        "bootstrap cert certgen certs controller create gen generate generator keygen operator "
        "secret secrets setup",
    ),
    NeedKind.SERVICE: Duty(
        "its init container {} waits",
        "another pod",
        "run before {} can finish",
        "init container {} can finish",
    ),
}


class Need(Record):
    """Something that a pod or a workload waits for."""

    kind: NeedKind
    name: str = ""
    """The key, driver or scheduler. For an object it is the kind and the name: "Secret tls"."""
    nodes: tuple[str, ...] = ()
    """The nodes that lack it, if each node needs its own."""
    waited: int | None = None
    """The seconds for which it has been missing at least; None if that is unknown."""
    certain: bool = True
    """Whether `nodes` are meant to have it, so that an agent which avoids them is at fault."""
    object_kind: str = ""
    """The kind of a missing object, or "key" for a key in a Secret or a ConfigMap."""
    object_name: str = ""

    @classmethod
    def of_object(cls, kind: str, name: str) -> Self:
        """Return the need for an object that does not exist."""
        return cls(NeedKind.OBJECT, f"{kind} {name}", object_kind=kind, object_name=name)

    @property
    def duty(self) -> Duty:
        return DUTIES[self.kind]

    @property
    def wanted(self) -> str:
        return self.duty.wanted.format(self.name)

    @property
    def task(self) -> str:
        return self.duty.task.format(self.name)

    @property
    def result(self) -> str:
        return self.duty.result.format(self.name)

    @property
    def overdue(self) -> bool:
        """Whether its actor should have provided it by now."""
        return self.duty.seconds is not None and (self.waited or 0) > self.duty.seconds
