"""What a pod can wait for, who should provide it, and how long that normally takes.

A `Need` is something that a pod waits for, such as a volume. Its actor is the component that should
provide it, such as the provisioner. The table `DUTIES` has the wording and the normal delay for
each kind of need. If a pod has waited longer than that, the actor is suspected of being broken.
"""

import enum
from collections.abc import Mapping
from functools import partial
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record
from kschedx.model.cluster.clock import CONTROLLER_SECONDS

SCHEDULER_SECONDS: Final = 30
"""The time in which a working scheduler has tried a new pod.

A scheduler tries about 100 pods a second, and records the result of each attempt at once.
"""
KUBELET_SECONDS: Final = 60
"""The time in which a working kubelet has reported on a new pod.

A kubelet reports a new pod within seconds, and retries a failed mount several times a minute.
"""
RETRY_SECONDS: Final = 300
"""The longest pause of the scheduler and the kubelet between two attempts.

Most images are pulled in that time, and most volumes are created.
"""
AGENT_SECONDS: Final = 600
"""The time in which a new node's agents, such as its network or device plugin, have started.

They start one after another, and each has to pull its image.
"""
GIVE_UP_SECONDS: Final = 900
"""The time after which autoscalers give up on a node that has not joined.

The scheduler also gives up on a pod that it holds after this time.
"""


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
    """Who provides one kind of need, with the texts for messages about it.

    In the texts, {} stands for the need's name.
    """

    wanted: str
    """A clause on what the pod waits for, such as "it needs a volume"."""
    actor: str
    """The component that provides the need, such as "the provisioner {}"."""
    task: str
    """What the actor should do, such as "create the volume"."""
    result: str
    """A clause on what follows once the actor works, such as "the volume is created"."""
    words: str = ""
    """Words that are common in the names of such actors, separated by spaces.

    They help to find the actor among the cluster's workloads.
    """
    seconds: int | None = None
    """The time after which the actor should have acted; None if it may take any time."""
    per_node: bool = False
    """Whether the actor runs on each node, as a DaemonSet does."""


_CONTROLLER_WORDS: Final = "controller operator manager"

# Constructors of a Duty, with the defaults for one type of actor.
_DRIVER_DUTY: Final = partial(
    Duty, words=f"provisioner csi {_CONTROLLER_WORDS}", seconds=RETRY_SECONDS
)
_SCHEDULER_DUTY: Final = partial(
    Duty, actor="the scheduler {}", result="the scheduler tries the pod", words="scheduler"
)
_OPERATOR_DUTY: Final = partial(
    Duty, actor="the controller of {}", words=_CONTROLLER_WORDS, seconds=CONTROLLER_SECONDS
)
_AGENT_DUTY: Final = partial(Duty, seconds=AGENT_SECONDS, per_node=True)

DUTIES: Final[Mapping[NeedKind, Duty]] = frozendict() | {
    NeedKind.DECISION: _SCHEDULER_DUTY(
        "it waits for the scheduler {}", task="try the pod", seconds=SCHEDULER_SECONDS
    ),
    NeedKind.EVICTION: _SCHEDULER_DUTY(
        "it needs a preemption", task="start the preemption", seconds=RETRY_SECONDS
    ),
    NeedKind.NODE: Duty(
        "it needs a new node",
        actor="{}",
        task="add a node",
        result="{} adds a node",
        words="autoscaler",
        seconds=RETRY_SECONDS,
    ),
    NeedKind.PODS: _OPERATOR_DUTY(
        "it waits for its controller", task="take the next step", result="the controller goes on"
    ),
    NeedKind.ADMISSION: _OPERATOR_DUTY(
        "it waits for Kueue", task="take the next step", result="Kueue goes on"
    ),
    NeedKind.WEBHOOK: Duty(
        "a webhook does not answer",
        actor="Service {}",
        task="answer for that webhook",
        result="the webhook answers",
    ),
    NeedKind.GATE: _OPERATOR_DUTY(
        "it has the scheduling gate {}",
        task="remove the gate",
        result="the gate can be removed",
        words=f"{_CONTROLLER_WORDS} scheduler",
        seconds=None,
    ),
    NeedKind.FINALIZER: _OPERATOR_DUTY(
        "it waits for the finalizer {}",
        task="remove the finalizer",
        result="the finalizer is removed",
        seconds=RETRY_SECONDS,
    ),
    NeedKind.VOLUME: _DRIVER_DUTY(
        "it needs a volume",
        actor="the provisioner {}",
        task="create the volume",
        result="the volume is created",
    ),
    NeedKind.ATTACHMENT: _DRIVER_DUTY(
        "its volume is not attached",
        actor="the driver {}",
        task="attach the volume",
        result="the volume is attached",
    ),
    NeedKind.MOUNT: Duty(
        "it needs the storage driver {}",
        actor="the driver {}",
        task="provide that driver",
        result="the node can mount the volume",
        words="csi",
        per_node=True,
    ),
    NeedKind.NETWORK: _AGENT_DUTY(
        "it needs a network",
        actor="the network plugin",
        task="provide the network",
        result="pods get a network",
        words="cni",
    ),
    NeedKind.TAINT: _AGENT_DUTY(
        "it waits for the end of the taint {}",
        actor="an agent",
        task="remove the taint",
        result="the taint ends",
    ),
    NeedKind.LABEL: _AGENT_DUTY(
        "it needs the node label {}",
        actor="an agent",
        task="set the label",
        result="the node gets the label",
    ),
    NeedKind.RESOURCE: _AGENT_DUTY(
        "it needs {}",
        actor="a device plugin",
        task="publish {}",
        result="the node offers {}",
        words="plugin",
    ),
    NeedKind.DEVICES: _AGENT_DUTY(
        "it needs devices of {}",
        actor="the driver {}",
        task="publish the devices",
        result="the node offers its devices",
        words="dra",
    ),
    NeedKind.OBJECT: Duty(
        "{} does not exist",
        actor="its creator",
        task="create {}",
        result="{} is created",
        words="bootstrap cert certgen certs controller create gen generate generator keygen "
        "operator secret secrets setup",
    ),
    NeedKind.SERVICE: Duty(
        "its init container {} waits",
        actor="another pod",
        task="run before {} can finish",
        result="init container {} can finish",
    ),
}


class Need(Record):
    """Something that a pod or a workload waits for."""

    kind: NeedKind
    name: str = ""
    """What is waited for, such as a taint's key, a driver's name, or "Secret tls"."""
    nodes: tuple[str, ...] = ()
    """The nodes that lack what is needed, if each node must have its own, such as a label."""
    waited_seconds: int | None = None
    """A lower bound on the seconds that the need has been unmet; None if that is unknown."""
    is_expected_on_nodes: bool = True
    """Whether `nodes` are meant to meet the need, so that an agent that avoids them is at fault."""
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
    def actor_task(self) -> str:
        return self.duty.task.format(self.name)

    @property
    def result_clause(self) -> str:
        return self.duty.result.format(self.name)

    @property
    def is_overdue(self) -> bool:
        """Whether the actor should have met the need by now."""
        return self.duty.seconds is not None and (self.waited_seconds or 0) > self.duty.seconds
