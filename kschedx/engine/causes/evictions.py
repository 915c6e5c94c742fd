"""Causes that stop a batch scheduler from evicting a running pod for a pending PodGroup."""

from typing import ClassVar

from kschedx.api.words import format_count
from kschedx.engine.causes.cause import Cause


class ActionNotConfigured(Cause):
    """The running pod cannot be evicted, because the Volcano action for that is not enabled."""

    code: ClassVar[str] = "action-not-configured"
    action: str

    def sentence(self) -> str:
        return f"action {self.action} is not in Volcano's configuration"


class NotPreemptable(Cause):
    """The running pod opts out of eviction by setting volcano.sh/preemptable to false."""

    code: ClassVar[str] = "not-preemptable"

    def sentence(self) -> str:
        return "volcano.sh/preemptable is false"


class QueueNotReclaimable(Cause):
    """The running pod's queue sets `reclaimable: false`, so other queues cannot evict its pods."""

    code: ClassVar[str] = "queue-not-reclaimable"
    queue: str

    def sentence(self) -> str:
        return f"queue {self.queue} has reclaimable: false"


class QueueWithinShare(Cause):
    """The running pod's queue does not use more than its deserved share."""

    code: ClassVar[str] = "queue-within-share"
    queue: str

    def sentence(self) -> str:
        return f"queue {self.queue} has no more than it deserves"


class SystemPod(Cause):
    """The running pod is a system pod, which Volcano's conformance plugin protects from eviction.

    System pods are those in kube-system and those with a system PriorityClass.
    """

    code: ClassVar[str] = "system-pod"

    def sentence(self) -> str:
        return "pods of the system are never evicted"


class PriorityNotLower(Cause):
    """The running pod's PodGroup does not have a lower priority than the pending PodGroup."""

    code: ClassVar[str] = "priority-not-lower"
    priority: int
    """The priority of the running pod's PodGroup."""
    waiting: int
    """The priority of the pending PodGroup."""

    def sentence(self) -> str:
        return f"priority {self.priority} is not below {self.waiting}"


class GroupAtMinimum(Cause):
    """Evicting the pod would take its PodGroup below minMember."""

    code: ClassVar[str] = "group-at-minimum"
    group: str
    min_member: int

    def sentence(self) -> str:
        return f"PodGroup {self.group} needs {format_count(self.min_member, 'pod')} and has no more"

    def shared_sentence(self) -> str:
        return "their PodGroups have no more pods than they need"


class NoRoomForQueue(Cause):
    """The pending PodGroup may not take resources from other queues.

    Its own queue would then exceed its fair share.
    """

    code: ClassVar[str] = "no-room-for-queue"
    queue: str

    def sentence(self) -> str:
        return f"queue {self.queue} may not take room from others: it would exceed its share"


class PluginRefuses(Cause):
    """A Volcano plugin protects the running pod from eviction."""

    code: ClassVar[str] = "plugin-refuses"
    plugin: str

    def sentence(self) -> str:
        return f"plugin {self.plugin} protects it"
