"""A pod together with its state in a simulation, such as since when it is Ready.

A `LivePod` is immutable: when a simulated pod is bound, becomes Ready or is deleted, a new object
replaces the old one. Times are seconds since the start of the simulation.
"""

from functools import cached_property

from kschedx.base.record import Record
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import DELETION_COST_ANNOTATION, Pod
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner, ordinal_of


class LivePod(Record, dict=True):
    """The current state of a pod in a simulation.

    Derived values are cached, because controllers read them often.
    """

    view: PodView
    """The Pod object, with the data that scheduling needs, such as its summed requests."""
    owner: Owner | None
    """The pod's controller, such as its ReplicaSet; None for a bare pod."""
    created_at: Seconds
    """The pod's creation time in the simulation; 0 or negative for pods of the snapshot."""
    ready_since: Seconds | None = None
    """The time at which the pod became Ready; None if it is not Ready."""
    cannot_start_or_stop: bool = False
    """Whether the pod can neither start nor stop.

    Either its node is down, or it is still terminating long after its grace period.
    """

    @property
    def pod(self) -> Pod:
        return self.view.pod

    @cached_property
    def key(self) -> str:
        """The pod's "namespace/name"."""
        return self.view.key

    @cached_property
    def uid(self) -> str:
        return self.pod.metadata.uid

    @cached_property
    def node(self) -> str:
        """The name of the pod's node; empty if it has none."""
        return self.pod.spec.node_name

    @cached_property
    def ready(self) -> bool:
        """Whether the pod is Ready. A terminating pod stays Ready until its containers stop."""
        return self.ready_since is not None

    @cached_property
    def terminating(self) -> bool:
        return self.view.terminating

    @cached_property
    def terminal(self) -> bool:
        """Whether the pod has finished, in the phase Succeeded or Failed."""
        return self.pod.terminal

    @cached_property
    def active(self) -> bool:
        """Whether the pod is neither finished nor being deleted. Upstream: IsPodActive."""
        # This avoids `self.terminating` and `self.terminal`, whose caches are slow to fill for
        # every pod of a cluster.
        return not self.view.terminating and not self.view.pod.terminal

    @property
    def restarts(self) -> int:
        """The highest restart count among the pod's containers."""
        return max(
            (status.restart_count for status in self.pod.status.container_statuses), default=0
        )

    @property
    def deletion_cost(self) -> int:
        cost = self.pod.metadata.annotations.get(DELETION_COST_ANNOTATION, "")
        return parse_integer(cost) or 0

    def available(self, min_ready_seconds: int, now: Seconds) -> bool:
        """Whether the pod has been Ready for `min_ready_seconds`. Upstream: IsPodAvailable."""
        return self.ready_since is not None and self.ready_since + min_ready_seconds <= now

    @cached_property
    def ordinal(self) -> int | None:
        """The number in the name of a numbered pod, such as 2 for db-2; None for other pods."""
        return ordinal_of(self.pod)

    @cached_property
    def revision(self) -> str:
        """The revision label of a StatefulSet's or DaemonSet's pod; empty for other pods."""
        return self.pod.labels.get(REVISION_LABEL, "")
