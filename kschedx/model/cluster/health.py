"""The health of an object of any kind, as its own status reports it."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.lease import NODE_LEASES, Lease
from kschedx.model.api.meta import Condition, Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import SUCCEEDED, ContainerStatus, Pod, Terminated
from kschedx.model.api.quantity import MEMORY
from kschedx.model.api.storage import VolumeAttachment
from kschedx.model.cluster.clock import age_of, format_age, format_roughly
from kschedx.model.cluster.events import Reported, latest_event
from kschedx.model.cluster.pools import status_map
from kschedx.model.cluster.statements import Origin, Statement
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.kubelet import IMAGE_ERRORS, SANDBOX_EVENTS
from kschedx.model.snapshot.config_maps import read_status
from kschedx.model.snapshot.other_objects import FAILED_PHASES, failing_conditions, seen_generation
from kschedx.model.snapshot.snapshot import Snapshot

_LEASE_SECONDS: Final = 60
"""A leader renews its Lease every few seconds. This leaves time for an election and clock skew."""
_CRASH_SECONDS: Final = 600
"""A container that has run this long has recovered. The kubelet then resets its backoff too."""
CRASHED_ONCE: Final = "has crashed"
IS_PENDING: Final = "is Pending"
OUT_OF_MEMORY: Final = "runs out of memory"
LOST_SANDBOX: Final = "cannot start again"


class Fault(Record):
    """What is wrong with an object. Both texts continue a sentence that begins with its name."""

    state: str
    """A few words, such as "keeps crashing"."""
    detail: str
    """What the object reports, such as "has restarted 42 times, last with exit code 1"."""
    source: Origin | None
    container: str = ""
    """The container that crashes, if there is one."""

    def statement(self, subject: str) -> Statement:
        return Statement(f"{subject} {self.detail}.", self.source)

    def clause(self, subject: str) -> Statement:
        return Statement(f"{subject} {self.detail}", self.source)


def fault_of(item: Object, cluster: ClusterView) -> Fault | None:
    """Return what is wrong with an object; None if nothing shows a fault."""
    if isinstance(item, Pod):
        return _of_pod(item, cluster)
    if isinstance(item, Lease):
        return _of_lease(item, cluster)
    if isinstance(item, VolumeAttachment):
        return _of_attachment(item)
    status = getattr(item, "status", None)
    if isinstance(item, Node) and item.readiness == "Unknown":
        source = Origin.of(item, "status.conditions[Ready]")
        return Fault("has stopped reporting", "has stopped reporting", source)
    for condition in failing_conditions(item):
        if isinstance(item, Node) and condition.type == "Ready":
            report = Reported.of_condition(item, condition)
            return Fault("is not Ready", f"is not Ready{report.with_words}", report.source)
        return condition_fault(item, condition)
    if FAILED_PHASES.search(phase := getattr(status, "phase", "")):
        state = f"is in the phase {phase}"
        return Fault(state, state, Origin.of(item, "status.phase"))
    if item.metadata.deletion_timestamp:
        held = join_few_names(item.metadata.finalizers)
        detail = f"is being deleted, and waits for {held}" if held else "is being deleted"
        return Fault("is being deleted", detail, Origin.of(item, "metadata.deletionTimestamp"))
    if 0 < (seen := seen_generation(item)) < item.metadata.generation:
        detail = f"has generation {item.metadata.generation}, and its status is of {seen}"
        return Fault("is not reconciled", detail, Origin.of(item, "metadata.generation"))
    return None


def condition_fault(item: Object, condition: Condition) -> Fault:
    """Return a condition in the words for the faults of its object, without judging it."""
    report = Reported.of_condition(item, condition)
    stated = f"{condition.type}={condition.status}"
    reason = f" and {report.reason}" if report.reason not in ("", condition.type) else ""
    detail = f"reports {stated}{reason}{report.with_words}"
    return Fault(f"reports {report.reason or stated}", detail, report.source)


def _of_lease(lease: Lease, cluster: ClusterView) -> Fault | None:
    source = Origin.of(lease, "spec.renewTime")
    if lease.spec.renew_time and not lease.spec.holder_identity:
        return Fault("has expired", "has no holder", source)
    age = age_of(lease.spec.renew_time, cluster.calendar) or 0
    if age > max(_LEASE_SECONDS, 2 * lease.spec.lease_duration_seconds):
        return Fault("has expired", f"was last renewed {format_age(age)} ago", source)
    return None


def _of_attachment(item: VolumeAttachment) -> Fault | None:
    errors = {"attach": item.status.attach_error, "detach": item.status.detach_error}
    for verb, error in errors.items():
        if error is not None:
            state = f"fails to {verb}"
            words = Reported.of("", error.message).with_words
            detail = f"{state} its volume on {item.spec.node_name}{words}"
            return Fault(state, detail, Origin.of(item, f"status.{verb}Error"))
    return None


def container_origin(pod: Pod, status: ContainerStatus) -> Origin:
    """Return the place of a container's status in its pod."""
    is_init = status in pod.status.init_container_statuses
    field = "initContainerStatuses" if is_init else "containerStatuses"
    return Origin.of(pod, f"status.{field}[{status.name}]")


def _of_pod(pod: Pod, cluster: ClusterView) -> Fault | None:
    if pod.ready or pod.status.phase == SUCCEEDED:
        return None
    if event := _lost_sandbox(pod, cluster.snapshot):
        detail = f"has the Warning {event.occurrences(cluster.calendar)}{event.with_words}"
        return Fault(LOST_SANDBOX, detail, event.source)
    for status in (*pod.status.init_container_statuses, *pod.status.container_statuses):
        if fault := _of_container(pod, status, cluster):
            return fault
    if pod.terminal or pod.pending:
        state = "has failed" if pod.terminal else IS_PENDING
        return Fault(state, state, Origin.of(pod, "status.phase"))
    node = cluster.snapshot.get(Node, pod.spec.node_name)
    if node is not None and node.readiness == "Unknown":
        detail = "is not Ready, and its node does not report"
        return Fault("is not Ready", detail, Origin.of(pod, "status"))
    if probe := latest_event(cluster.snapshot, pod, "Unhealthy"):
        warning = f"{probe.occurrences(cluster.calendar)}{probe.with_words}"
        return Fault("is not Ready", f"is not Ready, and has the Warning {warning}", probe.source)
    return Fault("is not Ready", "runs, but is not Ready", Origin.of(pod, "status"))


def _lost_sandbox(pod: Pod, snapshot: Snapshot) -> Reported | None:
    """Return the event of a pod that ran, and now gets no sandbox. Its exit codes are older."""
    states = [each.state for each in pod.status.container_statuses]
    stopped = states and all(state.waiting or state.terminated for state in states)
    if pod.pending or pod.terminal or not stopped:
        return None
    last = latest_event(snapshot, pod, *SANDBOX_EVENTS, "BackOff", "Failed")
    return last if last is not None and last.reason in SANDBOX_EVENTS else None


def _of_container(pod: Pod, status: ContainerStatus, cluster: ClusterView) -> Fault | None:
    waiting = status.state.waiting
    ended = status.state.terminated or status.last_state.terminated
    reason = waiting.reason if waiting else ""
    source = container_origin(pod, status)
    containers = (*pod.spec.init_containers, *pod.spec.containers)
    spec = next((each for each in containers if each.name == status.name), None)
    if reason in IMAGE_ERRORS:
        image = spec.image if spec and spec.image else "its image"
        return Fault("cannot pull its image", f"cannot pull {image}", source)
    age = age_of(ended.finished_at, cluster.calendar) if ended else None
    if reason != "CrashLoopBackOff" and not _has_just_crashed(pod, status, ended, age):
        return None
    repeats = status.restart_count > 1 or reason == "CrashLoopBackOff"
    state = "has failed" if pod.terminal else "keeps crashing" if repeats else CRASHED_ONCE
    detail = "is in CrashLoopBackOff" if reason == "CrashLoopBackOff" else state
    if status.restart_count:
        detail = f"has restarted {format_count(status.restart_count, 'time')}"
    ago = f" {format_roughly(age)} ago" if age else ""
    if ended is not None and ended.reason == "OOMKilled":
        limit = spec.resources.limits.get(MEMORY) if spec else None
        detail += f", and was OOMKilled{ago}{f' at its limit of {limit}' if limit else ''}"
        return Fault(OUT_OF_MEMORY, detail, source, status.name)
    if ended is not None:
        last = f"last{ago} " if status.restart_count else ""
        words = Reported.of(ended.reason, ended.message).with_words
        detail += f", {last}with exit code {ended.exit_code}{words}"
    return Fault(state, detail, source, status.name)


def _has_just_crashed(
    pod: Pod, status: ContainerStatus, ended: Terminated | None, age: int | None
) -> bool:
    """Return whether a container's last failure is its present state, and not its history."""
    if ended is None or not ended.exit_code or status.ready:
        return False
    if status.state.terminated is not None:
        return bool(status.restart_count) or pod.terminal
    return status.restart_count > 1 if age is None else age <= _CRASH_SECONDS


def missing_machines(
    cluster: ClusterView, *, starting: bool = False
) -> Iterator[tuple[str, Statement]]:
    """Yield each machine that is reported to run without a Node: its name, and a clause.

    The name is empty for the instances that Cluster Autoscaler only counts. Those of a scale-up in
    progress count only with `starting`.
    """
    snapshot = cluster.snapshot
    for lease in snapshot.all(Lease).values():
        is_gone = lease.namespace == NODE_LEASES and lease.name not in cluster.nodes
        if is_gone and lease.spec.renew_time and not _of_lease(lease, cluster):
            text = f"the kubelet of {lease.name} renews its Lease, but no such Node was read"
            yield lease.name, Statement(text, Origin.of(lease, "spec.renewTime"))
    item = status_map(snapshot)
    status = read_status(item.data) if item else None
    for group in status.node_groups if item and status else ():
        counts = group.health.node_counts
        is_growing = group.scale_up.status == "InProgress" and not starting
        count = counts.long_unregistered + (0 if is_growing else counts.unregistered)
        if item and count:
            instances = f"{format_count(count, 'instance')} of node group {group.name}"
            text = f"Cluster Autoscaler counts {instances} that {inflect(count, 'has', 'have')}"
            yield "", Statement(f"{text} not registered", Origin.of(item, "data.status"))
