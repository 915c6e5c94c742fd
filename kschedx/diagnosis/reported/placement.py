"""Describes a pod for which a node is already chosen, but that does not run there.

There are three cases. `Placement` is a pod that is bound to a node and may still be starting.
`Nomination` is a pod that waits for its preemption victims to leave. `RejectedPods` are pods that a
kubelet has refused, as with the reason OutOfcpu.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.credentials import without_credentials
from kschedx.base.record import Record
from kschedx.diagnosis.rejections.blockers import ReportedCause
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.api.pod import FAILED, Pod
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.storage.attachments import AttachedElsewhere
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.names import workload_name
from kschedx.model.cluster.wording.references import ObjectName, TerminatingPod
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_by_owner, template_owner
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import (
    OUT_OF,
    REJECTIONS,
)
from kschedx.model.snapshot.snapshot import Snapshot


class Placement(Record):
    """The state of a pod that is assigned to a node."""

    node: str
    node_known: bool
    """Whether the snapshot contains the pod's node."""
    drift: tuple[ReportedCause, ...] = ()
    """The causes that would keep the pod off this node if it were scheduled again now."""
    drift_unknown: str = ""
    """The reason why the pod could not be rechecked against its node; empty if it was."""
    waits: tuple[str, ...] = ()
    """Messages from the pod's status that explain why the pod is not ready."""
    volumes: tuple[AttachedElsewhere, ...] = ()
    """Volumes that keep the pod from starting, because they are attached to other nodes."""
    progress: StartProgress | None = None
    """How far the kubelet has got; None unless the pod is Pending and not being deleted."""

    @property
    def stuck(self) -> bool:
        """Whether the pod is still Pending, and is not simply starting."""
        if self.progress is None:
            return False
        return bool(self.volumes) or not self.progress.is_starting_normally

    def paragraphs(self, *, ended: bool) -> Iterator[TopicParagraph]:
        """Yield paragraphs on why the pod is not ready and on whether it still fits its node.

        `ended` says whether the pod has succeeded or failed.
        """
        for wait in self.waits:
            yield Topic.KUBELET, wait
        if not self.node_known:
            yield Topic.NODE, f"{self.node} was not found"
        elif self.drift_unknown:
            yield Topic.DRIFT, f"not known: {self.drift_unknown}"
        elif self.drift:
            for cause in self.drift:
                yield Topic.DRIFT, f"the pod no longer fits this node: {cause.message}"
        elif not ended and not self.volumes:
            yield Topic.DRIFT, "none: the pod still fits this node"


class Nomination(Record):
    """The pod's nominated node (status.nominatedNodeName), and what the pod waits for there."""

    node: str
    node_known: bool
    victims: tuple[TerminatingPod, ...] = ()
    """The lower-priority pods that are terminating on the nominated node."""
    fits_after: bool | None = None
    """Whether the pod fits that node once its terminating pods are gone; None if it has none."""
    then: tuple[ReportedCause, ...] = ()
    """The causes that would keep the pod off that node after its terminating pods are gone."""

    def paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on the nominated node and the pods that must terminate first."""
        yield Topic.NOMINATED, self.node if self.node_known else f"{self.node}, which was not found"
        for victim in self.victims:
            yield Topic.WAITS_FOR, victim.message
        if self.fits_after:
            yield Topic.THEN, f"the pod fits {self.node}"
        for cause in self.then:
            yield Topic.THEN, f"the pod still does not fit: {cause.message}"


def terminating_victims(pod: PodView, cluster: ClusterView) -> tuple[PodView, ...]:
    """Return the lower-priority pods that are terminating on the pod's nominated node."""
    node = cluster.nodes.get(pod.pod.status.nominated_node_name)
    pods = node.pods if node is not None else ()
    return tuple(other for other in pods if other.terminating and other.priority < pod.priority)


def kubelet_waits(pod: Pod) -> tuple[str, ...]:
    """Return the messages in a scheduled pod's status that explain why it is not ready."""
    return tuple(dict.fromkeys(map(without_credentials, _status_messages(pod))))


def _status_messages(pod: Pod) -> Iterator[str]:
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
        waiting = container.state.waiting
        restart_count = container.restart_count
        # PodInitializing only says that an init container has not finished.
        if waiting is not None and waiting.reason != "PodInitializing":
            restarts = f", restarted {restart_count} times" if restart_count else ""
            message = f": {waiting.message}" if waiting.message else ""
            yield f"container {container.name} is waiting: {waiting.reason}{restarts}{message}"


class RejectedPods(Record):
    """Failed pods that a kubelet rejected for the same reason."""

    error: str
    """The pods' status.reason, such as "OutOfcpu"."""
    message: str
    """The reason in words, such as "the node had too little free cpu"."""
    leftover: bool
    """Whether the pods no longer matter, because their workloads have all the pods they want."""
    pods: tuple[str, ...]
    """The pods as "namespace/name", the newest first."""
    workloads: tuple[str, ...]
    nodes: tuple[str, ...]
    owners: tuple[ObjectName, ...] = ()
    """The pods' workloads, as an overview names them."""


def is_rejected(pod: Pod) -> bool:
    """Return whether the pod has failed because the kubelet of its node did not admit it."""
    status = pod.status
    if status.phase != FAILED or not pod.spec.node_name:
        return False
    has_known_reason = status.reason.startswith(OUT_OF) or status.reason in REJECTIONS
    rejection_phrase = ReportedMessage.of(status.reason, status.message).find_phrase(
        Meaning.REJECTED
    )
    return has_known_reason or bool(rejection_phrase)


def rejection_reason(error: str) -> str:
    """Return a kubelet's reason, such as "OutOfcpu", as a clause."""
    if error == OUT_OF + PODS:
        return "the node had reached its limit of pods"
    if error.startswith(OUT_OF):
        return f"the node had too little free {error.removeprefix(OUT_OF)}"
    if error == "Evicted":
        return "the node was short of memory, disk space or process IDs"
    return REJECTIONS.get(error, "its kubelet did not admit the pod")


def rejected_pods(pods: Iterable[Pod], snapshot: Snapshot) -> tuple[RejectedPods, ...]:
    """Group the pods that a kubelet has rejected by their reason, the larger groups first.

    Pods that their workload has replaced form groups of their own, which come last.
    """
    newest_first = sorted(filter(is_rejected, pods), key=_creation_order, reverse=True)
    by_owner = pods_by_owner(snapshot) if newest_first else {}
    has_recovered: dict[Owner | None, bool] = {None: False}  # nothing replaces a bare pod
    members_by_key: dict[tuple[bool, str], list[Pod]] = {}
    for pod in newest_first:
        workload = template_owner(pod, snapshot)
        owner = owner_of(pod.metadata) if workload is None else Owner.of(workload)
        if owner not in has_recovered:
            wanted = None if workload is None else workload.desired_pods
            has_recovered[owner] = _is_replaced(pod, by_owner.get(owner, ()), wanted)
        members_by_key.setdefault((has_recovered[owner], pod.status.reason), []).append(pod)

    groups = [
        RejectedPods(
            error=error,
            message=rejection_reason(error),
            leftover=leftover,
            pods=tuple(pod.key for pod in members),
            workloads=tuple(dict.fromkeys(workload_name(pod, snapshot) for pod in members)),
            nodes=tuple(sorted({pod.spec.node_name for pod in members})),
            owners=tuple(dict.fromkeys(top_workload(pod, snapshot) for pod in members)),
        )
        for (leftover, error), members in members_by_key.items()
    ]
    return tuple(sorted(groups, key=lambda group: (group.leftover, -len(group.pods), group.error)))


def _creation_order(pod: Pod) -> tuple[str, str]:
    return pod.metadata.creation_timestamp or "", pod.key


def _is_replaced(newest_rejected: Pod, siblings: Sequence[Pod], wanted: int | None) -> bool:
    """Return whether a workload has its `wanted` number of pods again.

    If that number is unknown, one pod that is no older than `newest_rejected` is enough.
    """
    replacements = []
    for pod in siblings:
        # A kubelet sets `startTime` once it has seen the pod. Until then, it may still reject it.
        may_be_rejected = pod.pending and pod.spec.node_name and not pod.status.start_time
        if not (pod.terminal or pod.terminating or may_be_rejected):
            replacements.append(pod)
    if wanted is None:
        rejected_created = newest_rejected.metadata.creation_timestamp or ""
        return any(
            (pod.metadata.creation_timestamp or "") >= rejected_created for pod in replacements
        )
    return len(replacements) >= wanted
