"""The small records with which reports refer to objects, instead of embedding whole objects.

`ObjectName` only names an object. `ObjectIdentity` and `PodReference` add the UID and the
resourceVersion, so that a reader of a JSON report can tell whether the object has changed since
kschedx read it.
"""

from typing import Self

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import whole_seconds_between
from kschedx.model.snapshot.snapshot import key_of


class ObjectName(Record, order=True):
    """The kind, namespace and name of an object."""

    kind: str
    namespace: str
    """Namespace of the object; empty for cluster-scoped objects."""
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.key}"

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}" if self.namespace else self.name

    @property
    def deciding_namespace(self) -> str:
        """The namespace whose rights it takes to read the object. For a Namespace, its own name."""
        return self.name if self.kind == "Namespace" else self.namespace

    @property
    def as_tuple(self) -> tuple[str, str, str]:
        return self.kind, self.namespace, self.name

    @classmethod
    def of(cls, item: Object) -> Self:
        namespace, _, name = key_of(item).rpartition("/")
        return cls(item.kind_name, namespace, name)


class ObjectIdentity(Record):
    """A reference to an object, with the UID and resourceVersion that it has in the snapshot."""

    kind: str
    namespace: str
    """Namespace of the object; empty for cluster-scoped objects."""
    name: str
    uid: str = ""
    """UID of the object; empty if it is not in the cluster yet."""
    resource_version: str = ""

    @classmethod
    def of(cls, item: Object) -> Self:
        namespace, _, name = key_of(item).rpartition("/")
        meta = item.metadata
        return cls(item.kind_name, namespace, name, meta.uid, meta.resource_version)


class PodReference(Record):
    """A reference to a pod, with the UID and resourceVersion that it has in the snapshot."""

    namespace: str
    name: str
    uid: str = ""
    resource_version: str = ""
    priority: int = 0
    owner: str = ""
    """The pod's controller as "Kind/name"; empty if it has none."""

    @classmethod
    def of(cls, pod: Pod) -> Self:
        meta = pod.metadata
        controller = meta.controller
        return cls(
            meta.namespace,
            meta.name,
            meta.uid,
            meta.resource_version,
            pod.priority,
            f"{controller.kind}/{controller.name}" if controller is not None else "",
        )

    @property
    def key(self) -> str:
        return f"{self.namespace}/{self.name}"


class TerminatingPod(Record):
    """A pod that is being deleted and still uses resources on its node."""

    pod: PodReference
    since: str
    """The pod's deletionTimestamp, which is when its grace period ends."""
    grace_seconds: int | None
    finalizers: tuple[str, ...]
    overdue_seconds: int | None = None
    """How many seconds before the snapshot the pod's grace period ended; None if unknown.

    If the snapshot's time is unknown, kschedx may instead use the creation time of the pending pod
    that waits for this one.
    """

    @property
    def message(self) -> str:
        """One sentence that describes the pod, its grace period and its finalizers."""
        parts = [f"{self.pod.key} (priority {self.pod.priority}), terminating until {self.since}"]
        if self.grace_seconds is not None:
            parts.append(f"grace period {self.grace_seconds} s")
        if self.overdue_seconds:
            parts.append(f"{self.overdue_seconds} s overdue")
        if self.finalizers:
            parts.append(f"finalizers {', '.join(self.finalizers)}")
        return ", ".join(parts)

    @classmethod
    def of(cls, pod: Pod, taken_at: str | None = None) -> Self:
        """Describe a terminating pod. `overdue_seconds` counts up to the timestamp `taken_at`."""
        return cls(
            PodReference.of(pod),
            pod.metadata.deletion_timestamp or "",
            pod.spec.termination_grace_period_seconds,
            pod.metadata.finalizers,
            whole_seconds_between(pod.metadata.deletion_timestamp, taken_at),
        )
