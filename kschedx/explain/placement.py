"""Placement and Nomination: pods that have a node, or for which one is reserved."""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.api.pod import ContainerStatus, Pod
from kschedx.api.record import Record
from kschedx.cluster.attachments import AttachedElsewhere
from kschedx.cluster.references import TerminatingPod
from kschedx.cluster.views import ClusterView, PodView
from kschedx.explain.blockers import ReportedCause
from kschedx.explain.topic import Topic, TopicParagraph


class Placement(Record):
    """A pod on its node."""

    node: str
    node_known: bool
    """False: the snapshot does not have the node."""
    drift: tuple[ReportedCause, ...] = ()
    """Why the pod would not fit this node if it were scheduled now."""
    drift_unknown: str = ""
    """Why that could not be checked; empty if it was."""
    waits: tuple[str, ...] = ()
    """What the kubelet or a container reports while the pod is not ready."""
    volumes: tuple[AttachedElsewhere, ...] = ()
    """Volumes that keep the pod from starting, because they are attached to other nodes."""

    def paragraphs(self, *, ended: bool) -> Iterator[TopicParagraph]:
        """What the kubelet reports, and whether the pod still fits; not if it has ended."""
        for wait in self.waits:
            yield Topic.KUBELET, wait
        if not self.node_known:
            yield Topic.NODE, f"{self.node} is not in the snapshot"
        elif self.drift_unknown:
            yield Topic.DRIFT, f"not known: {self.drift_unknown}"
        elif self.drift:
            for cause in self.drift:
                yield Topic.DRIFT, f"the pod no longer fits this node: {cause.message}"
        elif not ended and not self.volumes:
            yield Topic.DRIFT, "none: the pod still fits this node"


class Nomination(Record):
    """The node that is reserved for the pod: status.nominatedNodeName."""

    node: str
    node_known: bool
    victims: tuple[TerminatingPod, ...] = ()
    """Pods of lower priority there that are terminating."""
    fits_after: bool | None = None
    """Whether the pod fits there without them; null if there are none."""
    then: tuple[ReportedCause, ...] = ()
    """Why it does not fit even then."""

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """The node, and what has to happen there first."""
        yield Topic.NOMINATED, self.node if self.node_known else f"{self.node}, not in the snapshot"
        for victim in self.victims:
            yield Topic.WAITS_FOR, victim.message
        if self.fits_after:
            yield Topic.THEN, f"the pod fits {self.node}"
        for cause in self.then:
            yield Topic.THEN, f"the pod still does not fit: {cause.message}"


def terminating_victims(pod: PodView, cluster: ClusterView) -> tuple[PodView, ...]:
    """Pods of lower priority on the pod's nominated node that are being deleted."""
    node = cluster.nodes.get(pod.pod.status.nominated_node_name)
    if node is None:
        return ()
    return tuple(
        other for other in node.pods if other.terminating and other.priority < pod.priority
    )


def kubelet_waits(pod: Pod) -> tuple[str, ...]:
    """Why a pod that has a node is not ready, according to its status."""
    return tuple(dict.fromkeys(_waits(pod)))


def _waits(pod: Pod) -> Iterator[str]:
    status = pod.status
    if status.reason or status.message:
        yield ": ".join(part for part in (status.reason, status.message) if part)
    if pod.terminal:
        return
    if pod.terminating:
        yield f"being deleted since {pod.metadata.deletion_timestamp}"
    if status.phase == "Pending" and not status.container_statuses:
        yield "the kubelet has not reported any container yet"
    sandbox = pod.condition("PodReadyToStartContainers")
    if sandbox is not None and sandbox.status == "False":
        yield "the pod's sandbox, network or volumes are not ready"
    for container in (*status.init_container_statuses, *status.container_statuses):
        yield from _container_waits(container)


def _container_waits(container: ContainerStatus) -> Iterator[str]:
    waiting = container.state.waiting
    if waiting is None or waiting.reason == "PodInitializing":
        return
    restarts = f", restarted {container.restart_count} times" if container.restart_count else ""
    message = f": {waiting.message}" if waiting.message else ""
    yield f"container {container.name} is waiting: {waiting.reason}{restarts}{message}"
