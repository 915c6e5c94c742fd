"""Reads how far the kubelet has come with a pod that has a node but is still Pending.

Such a pod shows as ContainerCreating, ImagePullBackOff or Init:0/1. The kubelet first mounts the
volumes, then creates the sandbox, and then pulls images and starts containers. `StartProgress`
collects what the pod's status, its events and its node say about these steps.
"""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Container, ContainerStatus, Pod, Waiting
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.storage import (
    SELECTED_NODE,
    PersistentVolumeClaim,
)
from kschedx.model.cluster.clock import Calendar
from kschedx.model.cluster.status.events import (
    ReportedMessage,
    events_of,
    is_refuted,
    repeats_container_status,
)
from kschedx.model.cluster.status.health import container_origin
from kschedx.model.cluster.status.needs import KUBELET_SECONDS, RETRY_SECONDS
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.workloads.workload_progress import waits_for_first_pod
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import (
    IMAGE_ERRORS,
    IN_PROGRESS,
    SANDBOX_EVENTS,
    VOLUME_EVENTS,
)
from kschedx.model.snapshot.snapshot import Snapshot


class RepeatedClaim(NamedTuple):
    """A claim that a pod lists under several volume names.

    The kubelet keeps one name for each mounted volume, and so waits for the others for ever.
    """

    claim: str
    volumes: tuple[str, ...]


_MISSING_OBJECTS: Final = (Meaning.MISSING_KEY, Meaning.MISSING_SECRET, Meaning.MISSING_CONFIG_MAP)


class StartProgress(Record):
    """How far a Pending pod has started on its node, according to its status, events and node."""

    seconds_on_node: int | None
    """Seconds since the pod got its node; None if unknown."""
    is_time_exact: bool
    """Whether the time of the snapshot is known. If not, `seconds_on_node` is a lower bound."""
    node_ready_status: str
    """The status of the node's Ready condition, "Gone" for a deleted node, or "" if unknown."""
    lacks_container_statuses: bool
    """Whether the pod's status has no container statuses at all."""
    container: Container | None
    """The container that fails, or else the init container that runs; None if there is neither."""
    restarts: int
    error: ReportedMessage | None
    """The reason why the kubelet cannot start `container`."""
    setup_failure: ReportedMessage | None
    """The event that says why the pod's volumes or its sandbox are still not ready."""
    pulling: bool
    """Whether the kubelet's latest event about images says that it is pulling one."""
    awaits_scheduler: bool
    """Whether a WaitForFirstConsumer claim is never bound, as the pod bypassed the scheduler."""
    repeated_claim: RepeatedClaim | None
    """The repeated claim that explains why the kubelet waits for the pod's volumes."""

    @classmethod
    def of(cls, pod: Pod, snapshot: Snapshot, calendar: Calendar) -> Self:
        """Read the progress of a Pending pod that has a node."""
        status = pod.status
        statuses = (*status.init_container_statuses, *status.container_statuses)
        failing = next(filter(_is_failing, statuses), None)
        current = failing or _running_init_container(pod)
        events = [
            event for event in events_of(snapshot, pod) if not is_refuted(event, pod, snapshot)
        ]

        # Once the kubelet works on containers, the volumes and the sandbox are ready.
        sandbox = pod.condition("PodReadyToStartContainers")
        has_sandbox = current is not None or (sandbox is not None and sandbox.status == "True")
        setback = None if has_sandbox or pod.all_containers_running else _find_setback(events)
        claim_keys = (f"{pod.namespace}/{claim_name(pod, volume)}" for volume in pod.spec.volumes)
        pull_reasons = [event.reason for event in events if event.reason in ("Pulling", "Pulled")]
        # If the input omits fields of the pod, it may also omit the time when the pod got its node.
        has_exact_start = bool(status.start_time or not snapshot.unknown_fields_of(pod))
        return cls(
            seconds_on_node=_seconds_on_node(pod, snapshot, calendar),
            is_time_exact=calendar.has_known_start and has_exact_start,
            node_ready_status=node_readiness(pod.spec.node_name, snapshot),
            lacks_container_statuses=not statuses,
            container=_container_named(pod, current.name) if current is not None else None,
            restarts=current.restart_count if current is not None else 0,
            error=_container_error(pod, failing, events) if failing else None,
            setup_failure=setback,
            pulling=bool(pull_reasons) and pull_reasons[0] == "Pulling",  # the newest is first
            awaits_scheduler=any(_awaits_scheduler(key, snapshot) for key in claim_keys),
            repeated_claim=None if has_sandbox or pull_reasons else _repeated_claim(pod, setback),
        )

    @property
    def symptom(self) -> ReportedMessage | None:
        return self.error or self.setup_failure

    @property
    def missing_object(self) -> RequiredObject | None:
        """The ConfigMap, Secret or key that the kubelet waits for; None if it names none."""
        for phrase in self.symptom.known_phrases if self.symptom else ():
            is_of_pod = phrase.meaning in _MISSING_OBJECTS and "pull" not in phrase.template
            if is_of_pod and phrase.object_names:
                kind = "Secret" if "secret" in phrase.template.lower() else "ConfigMap"
                # The phrase on a key names it first, and then "namespace/name".
                key = phrase.object_names[0] if phrase.meaning is Meaning.MISSING_KEY else ""
                name = phrase.object_names[-1]
                return RequiredObject(kind, name.rpartition("/")[2] if key else name, key)
        return None

    @property
    def node_down(self) -> bool:
        """Whether the node is gone, or its kubelet has stopped reporting."""
        return self.node_ready_status in ("Gone", "Unknown")

    @property
    def is_starting_normally(self) -> bool:
        """Whether the pod got its node only recently, and nothing shows a problem."""
        faulty = self.error is not None or self.restarts or self.node_down or self.awaits_scheduler
        lacks_key = (
            self.setup_failure is not None and self.setup_failure.meaning is Meaning.MISSING_KEY
        )
        if faulty or lacks_key or self.seconds_on_node is None:
            return False
        # These states are normal only at the very start. Pulling an image may take longer.
        if (
            self.lacks_container_statuses
            or self.setup_failure is not None
            or self.node_ready_status == "False"
        ):
            return self.is_time_exact and self.seconds_on_node < KUBELET_SECONDS
        return self.seconds_on_node < RETRY_SECONDS


def unmounted_volumes(event: ReportedMessage) -> list[str]:
    """Return the volumes for which the kubelet has timed out waiting, if its event lists them."""
    match = re.search(r"unmounted volumes=\[([^\]]*)\]", event.text)
    return match[1].split() if match else []


def _repeated_claim(pod: Pod, setback: ReportedMessage | None) -> RepeatedClaim | None:
    """Return a claim that the pod lists twice, if that explains why it waits for its volumes."""
    if setback is None:  # newer kubelets wait without an event
        is_waiting = pod.condition("PodReadyToStartContainers") and not pod.has_started_container
    else:
        is_waiting = setback.reason == "FailedMount" and setback.meaning is Meaning.TIMED_OUT
    if not is_waiting:
        return None
    volumes_by_claim: dict[str, list[str]] = {}
    for volume in pod.spec.volumes:
        if claim := claim_name(pod, volume):
            volumes_by_claim.setdefault(claim, []).append(volume.name)
    unmounted = set(unmounted_volumes(setback)) if setback else set()
    for claim, volumes in volumes_by_claim.items():
        # If none of the names is mounted, the volume itself is at fault.
        if len(volumes) > 1 and unmounted < set(volumes):
            return RepeatedClaim(claim, tuple(volumes))
    return None


def _is_failing(status: ContainerStatus) -> bool:
    """Return whether a container waits for any reason that is not a normal step of starting."""
    return status.state.waiting is not None and status.state.waiting.reason not in IN_PROGRESS


def _container_error(
    pod: Pod, status: ContainerStatus, events: Sequence[ReportedMessage]
) -> ReportedMessage:
    """Return why a container waits, from the best matching Failed event or else from its status.

    An event is preferred because it has a count and an age, and may have a better message.
    """
    waiting = status.state.waiting or Waiting()
    from_status = ReportedMessage.of(waiting.reason, waiting.message, container_origin(pod, status))
    is_pull_error = waiting.reason in IMAGE_ERRORS
    # Skip the events that only repeat the reason, such as "Error: ImagePullBackOff".
    failures = [
        event
        for event in events
        if event.reason == "Failed" and not repeats_container_status(event)
    ]
    # A pull error names its cause only with a recognized phrase. For others, any message does.
    status_names_cause = from_status.meaning if is_pull_error else from_status.text
    if status_names_cause or waiting.reason == "CrashLoopBackOff":
        # Take only an event about the same error.
        failures = [
            event for event in failures if from_status.quote and from_status.quote in event.quote
        ]
    elif is_pull_error and not repeats_container_status(from_status):
        # The status has a message of its own. Only an event with a recognized cause says more.
        failures = [event for event in failures if event.meaning]
    if not failures:
        return from_status
    newest = failures[0]
    return replace(newest, reason=from_status.reason, event_reason=newest.reason)


def was_initialized(pod: Pod) -> bool:
    """Return whether all init containers have once finished. That stays so if they run again."""
    initialized = pod.condition("Initialized")
    return initialized is not None and initialized.status == "True"


def _running_init_container(pod: Pod) -> ContainerStatus | None:
    """Return the last init container that has started and is not ready. A finished one is ready."""
    if pod.all_containers_running:
        return None
    started = [
        status for status in pod.status.init_container_statuses if status.state.waiting is None
    ]
    if was_initialized(pod):
        # A new sandbox runs the init containers again, while the later ones still show their
        # earlier success. A sidecar that is not ready holds nothing up.
        sidecars = {
            container.name for container in pod.spec.init_containers if container.restartable
        }
        unfinished = (
            status
            for status in started
            if status.restart_count and not (status.ready or status.name in sidecars)
        )
        return next(unfinished, None)
    return started[-1] if started and not started[-1].ready else None


def _container_named(pod: Pod, name: str) -> Container:
    """Return the pod's container with this name, or a blank one if the spec lacks it."""
    containers = (*pod.spec.init_containers, *pod.spec.containers)
    return next((container for container in containers if container.name == name), Container(name))


def _seconds_on_node(pod: Pod, snapshot: Snapshot, calendar: Calendar) -> int | None:
    """Return the seconds since the pod got its node; None if that is not known."""
    scheduled = pod.condition("PodScheduled")
    since = scheduled.last_transition_time if scheduled is not None else None
    # The offset counts from the time of the snapshot, so it is negative for the past.
    offset = calendar.seconds_from_start(
        since or pod.status.start_time or pod.metadata.creation_timestamp
    )
    node = snapshot.get(Node, pod.spec.node_name)
    has_heartbeat = node is not None and any(
        condition.last_heartbeat_time for condition in node.status.conditions
    )
    if offset is None:
        return None
    # If the snapshot's time is unknown, its newest timestamp stands in. An offset of 0 may then
    # only mean that the pod's own timestamp is the newest.
    if offset == 0 and not (calendar.has_known_start or has_heartbeat):
        return None
    return max(0, -offset)


def node_readiness(name: str, snapshot: Snapshot) -> str:
    """Return the status of a node's Ready condition, "Gone" if it is deleted, or "" if unknown."""
    node = snapshot.get(Node, name)
    if node is None:
        return "Gone" if snapshot.coverage.has_all(Node.kind_name) else ""
    return node.readiness


def _find_setback(events: Sequence[ReportedMessage]) -> ReportedMessage | None:
    """Return the event that best explains why the pod's volumes or sandbox are not ready, if any.

    `events` are newest first. The kubelet mounts the volumes, creates the sandbox, and then pulls
    images. So an event of a later step shows that the failures of earlier steps are over.
    """
    failures: list[ReportedMessage] = []
    attached = False
    for event in events:
        if event.reason in ("Pulling", "Pulled"):
            break
        attached = attached or event.reason == "SuccessfulAttachVolume"
        is_resolved = attached and event.reason == "FailedAttachVolume"
        if event.reason in (*SANDBOX_EVENTS, *VOLUME_EVENTS) and not is_resolved:
            failures.append(event)
    latest_step_reasons = (
        SANDBOX_EVENTS if failures and failures[0].reason in SANDBOX_EVENTS else VOLUME_EVENTS
    )
    # While one volume fails, the kubelet also reports that it has timed out waiting for all.
    return min(
        (failure for failure in failures if failure.reason in latest_step_reasons),
        key=lambda failure: failure.meaning is Meaning.TIMED_OUT,
        default=None,
    )


def _awaits_scheduler(key: str, snapshot: Snapshot) -> bool:
    """Return whether the claim `key` stays unbound until the scheduler chooses a node for it."""
    claim = snapshot.get(PersistentVolumeClaim, key)
    if claim is None or SELECTED_NODE in claim.metadata.annotations:
        return False
    return waits_for_first_pod(claim, snapshot)
