"""The health of an object of any kind, as its own status and events report it.

A pod often waits for something else that is broken, such as a CSI driver's pod or a node.
`fault_of` looks at such an object and words what is wrong with it, for example "keeps crashing".
"""

from collections.abc import Iterator
from enum import Enum, auto
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.lease import NODE_LEASE_NAMESPACE, Lease
from kschedx.model.api.meta import Condition, Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import SUCCEEDED, ContainerStatus, Pod, Terminated
from kschedx.model.api.quantity import MEMORY
from kschedx.model.api.storage import VolumeAttachment
from kschedx.model.cluster.clock import age_of, format_age, format_roughly
from kschedx.model.cluster.nodes.pools import autoscaler_status_config_map
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.statements import Origin, Statement
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS
from kschedx.model.snapshot.config_maps import read_status
from kschedx.model.snapshot.other_objects import FAILED_PHASES, failing_conditions, seen_generation
from kschedx.model.snapshot.snapshot import Snapshot

_LEASE_SECONDS: Final = 60
"""The least time without a renewal after which a Lease counts as expired.

A leader renews its Lease every few seconds. This leaves time for an election and clock skew.
"""
_RECOVERY_SECONDS: Final = 600
"""A container that has run this long has recovered. The kubelet then resets its backoff too."""


class FaultKind(Enum):
    """The faults of a pod that get a diagnosis or a fix of their own."""

    OTHER = auto()
    PENDING = auto()
    """The pod is Pending, and none of its containers shows why."""
    CRASHED_ONCE = auto()
    INTERRUPTED = auto()
    """A container was stopped from outside, as by a restart of its node. It has not crashed."""
    OUT_OF_MEMORY = auto()
    LOST_SANDBOX = auto()
    """The pod ran before, and gets no new sandbox."""


class Fault(Record):
    """What is wrong with an object.

    `state` and `detail` each continue a sentence that begins with the object's name.
    """

    state: str
    """A few words, such as "keeps crashing"."""
    detail: str
    """What the object reports, such as "has restarted 42 times, last with exit code 1"."""
    source: Origin | None
    """The object and field that show the fault."""
    container: str = ""
    """The container that crashes, if there is one."""
    kind: FaultKind = FaultKind.OTHER

    def statement(self, subject: str) -> Statement:
        """Return `detail` as a full sentence about `subject`, such as "pod web-0"."""
        return Statement(f"{subject} {self.detail}.", self.source)

    def clause(self, subject: str) -> Statement:
        """Return the text of `statement` without its full stop."""
        return Statement(f"{subject} {self.detail}", self.source)


def fault_of(item: Object, cluster: ClusterView) -> Fault | None:
    """Return what is wrong with an object; None if nothing shows a fault."""
    if isinstance(item, Pod):
        return _pod_fault(item, cluster)
    if isinstance(item, Lease):
        return _lease_fault(item, cluster)
    if isinstance(item, VolumeAttachment):
        return _attachment_fault(item)
    if isinstance(item, Node) and item.readiness == "Unknown":
        source = Origin.of(item, "status.conditions[Ready]")
        return Fault("has stopped reporting", "has stopped reporting", source)
    if conditions := failing_conditions(item):
        condition = conditions[0]
        if isinstance(item, Node) and condition.type == "Ready":
            report = ReportedMessage.of_condition(item, condition)
            return Fault("is not Ready", f"is not Ready{report.quote_suffix}", report.source)
        return condition_fault(item, condition)

    status = getattr(item, "status", None)
    phase = getattr(status, "phase", "")
    if FAILED_PHASES.search(phase):
        state = f"is in the phase {phase}"
        return Fault(state, state, Origin.of(item, "status.phase"))
    if item.metadata.deletion_timestamp:
        finalizers = join_few_names(item.metadata.finalizers)
        detail = (
            f"is being deleted, and waits for {finalizers}" if finalizers else "is being deleted"
        )
        return Fault("is being deleted", detail, Origin.of(item, "metadata.deletionTimestamp"))
    observed_generation = seen_generation(item)  # 0 if the status does not state one
    if 0 < observed_generation < item.metadata.generation:
        detail = (
            f"has generation {item.metadata.generation}, and its status is of {observed_generation}"
        )
        return Fault("is not reconciled", detail, Origin.of(item, "metadata.generation"))
    return None


def condition_fault(item: Object, condition: Condition) -> Fault:
    """Word a condition of `item` as a Fault. The caller decides whether the condition is bad."""
    report = ReportedMessage.of_condition(item, condition)
    type_and_status = f"{condition.type}={condition.status}"
    reason = f" and {report.reason}" if report.reason not in ("", condition.type) else ""
    detail = f"reports {type_and_status}{reason}{report.quote_suffix}"
    return Fault(f"reports {report.reason or type_and_status}", detail, report.source)


def _lease_fault(lease: Lease, cluster: ClusterView) -> Fault | None:
    source = Origin.of(lease, "spec.renewTime")
    if lease.spec.renew_time and not lease.spec.holder_identity:  # it was held, and then given up
        return Fault("has expired", "has no holder", source)
    age = age_of(lease.spec.renew_time, cluster.calendar) or 0
    if age > max(_LEASE_SECONDS, 2 * lease.spec.lease_duration_seconds):
        return Fault("has expired", f"was last renewed {format_age(age)} ago", source)
    return None


def _attachment_fault(attachment: VolumeAttachment) -> Fault | None:
    errors = {"attach": attachment.status.attach_error, "detach": attachment.status.detach_error}
    for verb, error in errors.items():
        if error is not None:
            state = f"fails to {verb}"
            quote = ReportedMessage.of("", error.message).quote_suffix
            detail = f"{state} its volume on {attachment.spec.node_name}{quote}"
            return Fault(state, detail, Origin.of(attachment, f"status.{verb}Error"))
    return None


def container_origin(pod: Pod, status: ContainerStatus) -> Origin:
    """Return a reference to a container's status in its pod, as the source of a statement."""
    is_init = status in pod.status.init_container_statuses
    field = "initContainerStatuses" if is_init else "containerStatuses"
    return Origin.of(pod, f"status.{field}[{status.name}]")


def _pod_fault(pod: Pod, cluster: ClusterView) -> Fault | None:
    if pod.ready or pod.status.phase == SUCCEEDED:
        return None
    # This comes first, because the exit codes of such a pod's containers are older.
    if event := _find_sandbox_failure(pod, cluster.snapshot):
        detail = (
            f"has the Warning {event.describe_occurrences(cluster.calendar)}{event.quote_suffix}"
        )
        return Fault("cannot start again", detail, event.source, kind=FaultKind.LOST_SANDBOX)
    statuses = (*pod.status.init_container_statuses, *pod.status.container_statuses)
    faults = filter(None, (_container_fault(pod, status, cluster) for status in statuses))
    # An interruption ends by itself, so it must not hide the fault of another container.
    if fault := min(faults, key=lambda fault: fault.kind is FaultKind.INTERRUPTED, default=None):
        return fault
    if pod.terminal:
        return Fault("has failed", "has failed", Origin.of(pod, "status.phase"))
    if pod.pending:
        source = Origin.of(pod, "status.phase")
        return Fault("is Pending", "is Pending", source, kind=FaultKind.PENDING)
    node = cluster.snapshot.get(Node, pod.spec.node_name)
    if node is not None and node.readiness == "Unknown":
        detail = "is not Ready, and its node does not report"
        return Fault("is not Ready", detail, Origin.of(pod, "status"))
    if probe := latest_event(cluster.snapshot, pod, "Unhealthy"):
        warning = f"{probe.describe_occurrences(cluster.calendar)}{probe.quote_suffix}"
        return Fault("is not Ready", f"is not Ready, and has the Warning {warning}", probe.source)
    return Fault("is not Ready", "runs, but is not Ready", Origin.of(pod, "status"))


def restarts_with_its_node(pod: Pod, cluster: ClusterView) -> bool:
    """Return whether a pod is not Ready only because its node has just restarted.

    A pod that has been unready for longer does not count, nor one for which the times are unknown.
    """
    ready = pod.condition("Ready")
    unready_seconds = age_of(ready.last_transition_time, cluster.calendar) if ready else None
    if unready_seconds is None or unready_seconds > _RECOVERY_SECONDS:
        return False
    node = cluster.snapshot.get(Node, pod.spec.node_name)
    if node is not None and node.readiness == "Unknown":
        return False
    statuses = (*pod.status.init_container_statuses, *pod.status.container_statuses)
    reasons = {status.state.waiting.reason for status in statuses if status.state.waiting}
    if not reasons <= {"ContainerCreating", "PodInitializing"}:
        return False
    fault = _pod_fault(pod, cluster)
    return fault is not None and fault.kind is FaultKind.INTERRUPTED


def _find_sandbox_failure(pod: Pod, snapshot: Snapshot) -> ReportedMessage | None:
    """Return the sandbox error of a pod that ran before and cannot restart; otherwise None."""
    states = [status.state for status in pod.status.container_statuses]
    all_stopped = states and all(state.waiting or state.terminated for state in states)
    if pod.pending or pod.terminal or not all_stopped:
        return None
    # A newer BackOff or Failed event is about a container, so the sandbox works again.
    event = latest_event(snapshot, pod, *SANDBOX_EVENTS, "BackOff", "Failed")
    return event if event is not None and event.reason in SANDBOX_EVENTS else None


def _container_fault(pod: Pod, status: ContainerStatus, cluster: ClusterView) -> Fault | None:
    """Return the fault of a container that cannot pull its image or crashes; otherwise None."""
    waiting = status.state.waiting
    reason = waiting.reason if waiting else ""
    source = container_origin(pod, status)
    containers = (*pod.spec.init_containers, *pod.spec.containers)
    spec = next((container for container in containers if container.name == status.name), None)
    if reason in IMAGE_ERRORS:
        image = spec.image if spec and spec.image else "its image"
        return Fault("cannot pull its image", f"cannot pull {image}", source)

    last_exit = status.state.terminated or status.last_state.terminated
    age = age_of(last_exit.finished_at, cluster.calendar) if last_exit else None
    in_crash_loop = reason == "CrashLoopBackOff"
    if not in_crash_loop and not _has_just_crashed(pod, status, last_exit, age):
        return None

    ago = f" {format_roughly(age)} ago" if age else ""
    if last_exit is not None and last_exit.is_unobserved and not (in_crash_loop or pod.terminal):
        detail = (
            f"was interrupted{ago}, as by a restart of its node (exit code 255, reason Unknown)"
        )
        return Fault("was interrupted", detail, source, kind=FaultKind.INTERRUPTED)

    kind, state = _classify_crash(pod, status, in_crash_loop=in_crash_loop)
    detail = "is in CrashLoopBackOff" if in_crash_loop else state
    if status.restart_count:
        detail = f"has restarted {format_count(status.restart_count, 'time')}"
    if last_exit is not None and last_exit.reason == "OOMKilled":
        limit = spec.resources.limits.get(MEMORY) if spec else None
        at_limit = f" at its limit of {limit}" if limit else ""
        detail += f", and was OOMKilled{ago}{at_limit}"
        return Fault("runs out of memory", detail, source, status.name, FaultKind.OUT_OF_MEMORY)
    if last_exit is not None:
        last_time = f"last{ago} " if status.restart_count else ""
        quote = ReportedMessage.of(last_exit.reason, last_exit.message).quote_suffix
        detail += f", {last_time}with exit code {last_exit.exit_code}{quote}"
    return Fault(state, detail, source, status.name, kind)


def _classify_crash(
    pod: Pod, status: ContainerStatus, *, in_crash_loop: bool
) -> tuple[FaultKind, str]:
    """Return the `Fault.kind` and the `Fault.state` for a container that has crashed."""
    if pod.terminal:
        return FaultKind.OTHER, "has failed"
    if in_crash_loop or status.restart_count > 1:
        return FaultKind.OTHER, "keeps crashing"
    return FaultKind.CRASHED_ONCE, "has crashed"


def _has_just_crashed(
    pod: Pod, status: ContainerStatus, last_exit: Terminated | None, age: int | None
) -> bool:
    """Return whether a container's last exit was a failure from which it has not recovered.

    `age` is the number of seconds since that exit, or None if that is unknown.
    """
    if last_exit is None or not last_exit.exit_code or status.ready:
        return False
    if status.state.terminated is not None:
        # It is stopped now. A first exit counts only if it has ended the pod.
        return bool(status.restart_count) or pod.terminal
    if age is None:  # without a time, only repeated crashes count
        return status.restart_count > 1
    return age <= _RECOVERY_SECONDS


def missing_machines(
    cluster: ClusterView, *, starting: bool = False
) -> Iterator[tuple[str, Statement]]:
    """Yield (name, clause for the user) for machines that seem to run but have no Node object.

    The evidence is a kubelet's fresh Lease, or Cluster Autoscaler's count of unregistered instances
    in a node group. For such a count the name is "". Instances that are new in a scale-up still in
    progress count only with `starting`.
    """
    snapshot = cluster.snapshot
    for lease in snapshot.all(Lease).values():
        lacks_node = lease.namespace == NODE_LEASE_NAMESPACE and lease.name not in cluster.nodes
        if lacks_node and lease.spec.renew_time and not _lease_fault(lease, cluster):
            text = f"the kubelet of {lease.name} renews its Lease, but no such Node was read"
            yield lease.name, Statement(text, Origin.of(lease, "spec.renewTime"))

    config_map = autoscaler_status_config_map(snapshot)
    status = read_status(config_map.data) if config_map else None
    if config_map is None or status is None:
        return
    for group in status.node_groups:
        counts = group.health.node_counts
        count = counts.long_unregistered
        if starting or group.scale_up.status != "InProgress":
            count += counts.unregistered
        if count:
            text = (
                f"Cluster Autoscaler counts {format_count(count, 'instance')} of node group "
                f"{group.name} that {inflect(count, 'has', 'have')} not registered"
            )
            yield "", Statement(text, Origin.of(config_map, "data.status"))
