"""Tells how far a workload's controller has come: what it has seen, and which pods it replaced.

A user may ask why a Deployment is stuck although none of its pods is Pending. Perhaps its
controller has not noticed the latest change, or old pods have not stopped yet. The first half of
this module has the tests for such states. The second half words the state of an object as a clause
for the answer, such as "it wants 3 pods, and 3 exist".
"""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import FAILED, Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim, StorageClass
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.storage.claims import storage_class_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.revisions import is_of_revision, revisions_of, template_facts
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.other_objects import seen_generation
from kschedx.model.snapshot.snapshot import Snapshot, key_of

CONTROLLER_MANAGER: Final = "kube-controller-manager"


def controller_of(item: Object) -> str:
    """Return what controls an object: kube-controller-manager, or a custom kind's API group."""
    if isinstance(item, OtherObject):
        return item.identity[0]
    kind = BY_TYPE[type(item)]
    return kind.groups[0] if kind.is_custom else CONTROLLER_MANAGER


def has_unseen_change(item: Object) -> bool:
    """Return whether the object's status is about an older generation than its spec."""
    return 0 < seen_generation(item) < item.metadata.generation  # 0 if the status states none


def is_controller_behind(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether the object's controller has not seen it at all, or not its latest change."""
    return has_unseen_change(item) or _was_never_seen(item, pods, snapshot)


def is_overdue(item: Object, cluster: ClusterView) -> bool:
    """Return whether a controller that `is_controller_behind` has had time to see the change."""
    seconds = age_of(changed_at(item, cluster.snapshot), cluster.calendar)
    if seconds is None:
        # Blame only a built-in controller. Many operators do not keep observedGeneration current.
        return controller_of(item) == CONTROLLER_MANAGER
    return seconds > CONTROLLER_SECONDS


def _was_never_seen(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether an API server has stored a workload, and its controller has left no trace.

    A manifest that was never applied has no status either, but it has no uid or no generation.
    """
    if not isinstance(item, Workload) or not (item.metadata.uid and item.metadata.generation):
        return False
    if item.observed_generation or pods or item.conditions or revisions_of(item, snapshot):
        return False
    if item.runs_to_completion:
        original = snapshot.original_document(item)
        # A saved Job has no startTime, so only its events show that it was seen and refused.
        can_tell = original is not None or snapshot.was_read(Event, item.namespace)
        has_blank_status = not any(item.run_counts) and not value_at(original, "status.startTime")
        return can_tell and has_blank_status and bool(item.replicas)
    if item.one_per_node:  # older snapshots lack a DaemonSet's observedGeneration
        events = events_of(snapshot, item)
        has_controller_event = any("controller" in event.component for event in events)
        return not item.desired_pods and not has_controller_event
    # The generation is None for a kind that never reports one, so that its absence proves nothing.
    return item.observed_generation is not None and bool(item.replicas)


def changed_at(item: Object, snapshot: Snapshot) -> str | None:
    """Return when an object got its current spec; None if nothing records that."""
    if item.metadata.generation <= 1:
        return item.metadata.creation_timestamp
    return template_facts(item, snapshot).changed_at if isinstance(item, Workload) else None


def active_pods(pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods that have not ended and are not being deleted."""
    return [pod for pod in pods if not pod.terminal and not pod.terminating]


def started_unready_pods(pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods that have started and are not Ready, the oldest first."""
    not_ready = (pod for pod in active_pods(pods) if not pod.pending and not pod.ready)
    return sorted(not_ready, key=lambda pod: (pod.metadata.creation_timestamp or "", pod.name))


def pods_on_dead_nodes(pods: Iterable[Pod], snapshot: Snapshot) -> list[Pod]:
    """Return the pods that have not ended, and whose nodes have stopped reporting."""
    hosts = ((pod, snapshot.get(Node, pod.spec.node_name)) for pod in pods if not pod.terminal)
    return [pod for pod, node in hosts if node is not None and node.readiness == "Unknown"]


def outdated_pod_keys(item: Object, pods: Iterable[Pod], snapshot: Snapshot) -> set[str]:
    """Return the keys of a workload's active pods that have one of its older revisions."""
    older = revisions_of(item, snapshot)[1:] if isinstance(item, Workload) else []
    keys = set()
    for pod in active_pods(pods):
        if any(is_of_revision(pod, revision) for revision in older):
            keys.add(pod.key)
    return keys


def idle_seconds(item: Object, pods: Iterable[Pod], cluster: ClusterView) -> int | None:
    """Return the seconds since a workload last changed, got a pod, or should have lost an old one.

    Return None if the snapshot does not record its own time. An estimate of that time may come from
    the timestamps of these very pods.
    """
    pod_times = (
        pod.metadata.deletion_timestamp or pod.metadata.creation_timestamp
        for pod in pods
        if not pod.terminal
    )
    item_times = (item.metadata.creation_timestamp, changed_at(item, cluster.snapshot))
    latest = max(filter(None, (*item_times, *pod_times)), default="")
    return age_of(latest, cluster.calendar) if cluster.calendar.has_known_start else None


def why_not_replaced(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> str:
    """Return a clause on why a workload lacks pods, although the API server refuses none."""
    # The successor of a numbered pod needs its name, which stays in use after the pod has stopped.
    if isinstance(item, Workload) and item.has_ordinals:
        held = (pod for pod in pods if pod.terminating and pod.blocking_finalizers)
        if pod := next(held, None):
            finalizers = join_few_names(pod.blocking_finalizers)
            return f"{pod.name} is deleted, but held by the finalizer {finalizers}"
    if names := [pod.name for pod in pods if pod.terminating and not pod.terminal]:
        return f"{join_few_names(names)} {inflect(len(names), 'has', 'have')} not stopped yet"
    is_job = isinstance(item, PodOwner) and item.runs_to_completion
    if is_job and any(pod.status.phase == FAILED for pod in pods):
        return "a pod has failed, and a Job pauses before its next attempt"
    if not snapshot.was_read(Pod, item.namespace):
        return "they are not among the objects that were read"
    if added_manifest_file(item, pods, snapshot):
        return "it is only a manifest, whose pods were not simulated"
    if _is_manifest(item, pods, snapshot):
        return "it has no uid, as in a manifest that has not been applied"
    return "its controller has not created them"


def _is_manifest(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether `item` is a workload from a file that was never applied to a cluster."""
    # `is_from_api_server` means that all objects come straight from an API server.
    return isinstance(item, Workload) and not (
        item.metadata.uid or pods or snapshot.is_from_api_server
    )


def added_manifest_file(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> str:
    """Return the file from which the option `--with` added a new workload; else an empty string."""
    is_added = snapshot.has_what_if_changes and _is_manifest(item, pods, snapshot)
    source = snapshot.sources.get((type(item), key_of(item))) if is_added else None
    return source.file if source else ""


def describe_object_state(item: Object, pods: Sequence[Pod], cluster: ClusterView) -> str:
    """Return a clause on the state of any object whose pods have all started.

    `pods` are the pods that the object owns, covers or hosts, or that use it.
    """
    count = len(active_pods(pods))
    fault = fault_of(item, cluster)
    if isinstance(item, Workload) and item.has_ended:
        return f"it has ended, and {fault.state}" if fault else "it has ended"
    if isinstance(item, Workload):
        old_pods = len(outdated_pod_keys(item, pods, cluster.snapshot))
        wanted = format_count(item.desired_pods, "pod")
        summary = f"it wants {wanted}, and {count} {inflect(count, 'exists', 'exist')}"
        if old_pods:
            summary += f", of which its rollout has yet to replace {old_pods}"
        return summary
    if isinstance(item, PersistentVolumeClaim):
        return _summarize_claim(item, count, cluster.snapshot)
    if isinstance(item, PodDisruptionBudget):
        disruptions = format_count(item.status.disruptions_allowed, "disruption")
        return f"it covers {describe_covered_pods(pods)}, and allows {disruptions}"
    if isinstance(item, Node):
        if obstacle := describe_node_obstacle(item, cluster):
            return f"it {obstacle}"
        suffix = " of those that were read" if cluster.snapshot.coverage.lacks_pods else ""
        return f"it has {format_count(count, 'pod')}{suffix}"
    return inflect(count, "its only pod runs", f"all its {count} pods run")


def describe_covered_pods(pods: Sequence[Pod]) -> str:
    """Count the pods of a PodDisruptionBudget, in words such as "3 pods with 1 not Ready"."""
    count = format_count(len(active_pods(pods)), "pod")
    down = len(started_unready_pods(pods))
    return f"{count} with {down} not Ready" if down else count


def describe_node_obstacle(node: Node, cluster: ClusterView) -> str:
    """Return what keeps ordinary pods off a node, such as "is cordoned"; empty if nothing does."""
    if fault := fault_of(node, cluster):
        return fault.detail
    if node.spec.unschedulable:
        return "is cordoned"
    taints = [taint.key for taint in node.spec.taints if taint.effect != "PreferNoSchedule"]
    return f"has the taint {join_few_names(taints)}" if taints else ""


def _summarize_claim(claim: PersistentVolumeClaim, users: int, snapshot: Snapshot) -> str:
    """Return a clause on a claim's state. `users` is the number of active pods that use it."""
    if not users and waits_for_first_pod(claim, snapshot):
        return f"its StorageClass {storage_class_name(claim)} binds it only when a pod uses it"
    if claim.metadata.deletion_timestamp:
        state = "is being deleted"
    else:
        state = f"is {claim.status.phase or 'Pending'}"
    if users:
        verb = inflect(users, "uses", "use")
        return f"it {state}, and {format_count(users, 'pod')} {verb} it"
    if not claim.spec.volume_name and (class_name := storage_class_name(claim)):
        state += f" with StorageClass {class_name}"
    if snapshot.coverage.lacks_pods:
        return f"it {state}, and no pod in the input uses it"
    return f"it {state}, and no pod uses it"


def waits_for_first_pod(claim: PersistentVolumeClaim, snapshot: Snapshot) -> bool:
    """Return whether a claim has no volume only because its class waits for a pod that uses it."""
    storage_class = snapshot.get(StorageClass, storage_class_name(claim))
    binds_late = (
        storage_class is not None and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
    )
    return binds_late and not claim.spec.volume_name
