"""How far a workload's controller has come: what it has seen, and which pods it has replaced."""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.words import format_count, inflect, join_few_names
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import FAILED, Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim, StorageClass
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.claims import storage_class_name
from kschedx.model.cluster.clock import CONTROLLER_SECONDS, age_of
from kschedx.model.cluster.events import events_of
from kschedx.model.cluster.health import fault_of
from kschedx.model.cluster.revisions import is_of_revision, revisions_of, template_facts
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.other_objects import seen_generation
from kschedx.model.snapshot.snapshot import Snapshot, key_of

CONTROLLER_MANAGER: Final = "kube-controller-manager"


def controller_of(item: Object) -> str:
    """Return who acts on an object: kube-controller-manager, or the API group of a custom kind."""
    if isinstance(item, OtherObject):
        return item.identity[0]
    kind = BY_TYPE[type(item)]
    return kind.groups[0] if kind.custom else CONTROLLER_MANAGER


def has_unseen_change(item: Object) -> bool:
    """Return whether the object's controller has seen it, but not its latest generation."""
    return 0 < seen_generation(item) < item.metadata.generation


def is_behind(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether the object's controller has not seen it, or not its latest generation."""
    return has_unseen_change(item) or _is_unseen(item, pods, snapshot)


def is_overdue(item: Object, cluster: ClusterView) -> bool:
    """Return whether the controller of an object that `is_behind` should have seen it by now."""
    seconds = age_of(changed_at(item, cluster.snapshot), cluster.calendar)
    if seconds is None:  # many operators do not keep observedGeneration current
        return controller_of(item) == CONTROLLER_MANAGER
    return seconds > CONTROLLER_SECONDS


def _is_unseen(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    """Return whether an API server has stored a workload, and its controller has left no trace.

    A manifest has no status either, but it has no generation.
    """
    if not isinstance(item, Workload) or not (item.metadata.uid and item.metadata.generation):
        return False
    if item.observed_generation or pods or item.conditions or revisions_of(item, snapshot):
        return False
    if item.runs_to_completion:
        original = snapshot.original(item)
        # A saved Job has no startTime, so only its events show that it was seen and refused.
        is_known = original is not None or snapshot.read(Event, item.namespace)
        is_blank = not any(item.run_counts) and not value_at(original, "status.startTime")
        return is_known and is_blank and bool(item.replicas)
    if item.one_per_node:  # older snapshots lack its observedGeneration
        events = events_of(snapshot, item)
        return not item.desired_pods and not any(
            "controller" in event.component for event in events
        )
    return item.observed_generation is not None and bool(item.replicas)


def changed_at(item: Object, snapshot: Snapshot) -> str | None:
    """Return when an object got its current spec; None if nothing records that."""
    if item.metadata.generation <= 1:
        return item.metadata.creation_timestamp
    return template_facts(item, snapshot).changed_at if isinstance(item, Workload) else None


def active_pods(pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods that have not ended and are not being deleted."""
    return [pod for pod in pods if not pod.terminal and not pod.terminating]


def unready(pods: Iterable[Pod]) -> list[Pod]:
    """Return the pods that have started and are not Ready, the oldest first."""
    found = (pod for pod in active_pods(pods) if not pod.pending and not pod.ready)
    return sorted(found, key=lambda pod: (pod.metadata.creation_timestamp or "", pod.name))


def on_dead_nodes(pods: Iterable[Pod], snapshot: Snapshot) -> list[Pod]:
    """Return the pods that have not ended, and whose nodes have stopped reporting."""
    hosts = ((pod, snapshot.get(Node, pod.spec.node_name)) for pod in pods if not pod.terminal)
    return [pod for pod, node in hosts if node is not None and node.readiness == "Unknown"]


def outdated(item: Object, pods: Iterable[Pod], snapshot: Snapshot) -> set[str]:
    """Return the keys of a workload's living pods that have one of its older revisions."""
    older = revisions_of(item, snapshot)[1:] if isinstance(item, Workload) else []
    return {
        pod.key
        for pod in active_pods(pods)
        if any(is_of_revision(pod, revision) for revision in older)
    }


def idle_seconds(item: Object, pods: Iterable[Pod], cluster: ClusterView) -> int | None:
    """Return the seconds since a workload last changed, got a pod, or should have lost an old one.

    The result is None without a recorded time, because an estimate may come from those very pods.
    """
    times = (
        pod.metadata.deletion_timestamp or pod.metadata.creation_timestamp
        for pod in pods
        if not pod.terminal
    )
    stamps = (item.metadata.creation_timestamp, changed_at(item, cluster.snapshot))
    latest = max(filter(None, (*stamps, *times)), default="")
    return age_of(latest, cluster.calendar) if cluster.calendar.known else None


def why_not_replaced(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> str:
    """Return a clause on why a workload lacks pods, although none is refused."""
    if names := [pod.name for pod in pods if pod.terminating and not pod.terminal]:
        return f"{join_few_names(names)} {inflect(len(names), 'has', 'have')} not stopped yet"
    is_job = isinstance(item, PodOwner) and item.runs_to_completion
    if is_job and any(pod.status.phase == FAILED for pod in pods):
        return "a pod has failed, and a Job pauses before its next attempt"
    if not snapshot.read(Pod, item.namespace):
        return "they are not among the objects that were read"
    if added_manifest(item, pods, snapshot):
        return "it is only a manifest, whose pods were not simulated"
    if _is_manifest(item, pods, snapshot):
        return "it has no uid, as in a manifest that has not been applied"
    return "its controller has not created them"


def _is_manifest(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> bool:
    return isinstance(item, Workload) and not (item.metadata.uid or pods or snapshot.as_stored)


def added_manifest(item: Object, pods: Sequence[Pod], snapshot: Snapshot) -> str:
    """Return the file from which --with has added a new workload; empty for any other object."""
    is_added = snapshot.has_what_if_changes and _is_manifest(item, pods, snapshot)
    source = snapshot.sources.get((type(item), key_of(item))) if is_added else None
    return source.file if source else ""


def summary_of(item: Object, pods: Sequence[Pod], cluster: ClusterView) -> str:
    """Return a clause on the state of any object whose pods all have started."""
    count = len(active_pods(pods))
    fault = fault_of(item, cluster)
    some = format_count(count, "pod")
    if isinstance(item, Workload) and item.has_ended:
        return f"it has ended, and {fault.state}" if fault else "it has ended"
    if isinstance(item, Workload):
        old = len(outdated(item, pods, cluster.snapshot))
        rollout = f", of which its rollout has yet to replace {old}" if old else ""
        exist = f"{count} {inflect(count, 'exists', 'exist')}{rollout}"
        return f"it wants {format_count(item.desired_pods, 'pod')}, and {exist}"
    if isinstance(item, PersistentVolumeClaim):
        return _of_claim(item, count, cluster.snapshot)
    if isinstance(item, PodDisruptionBudget):
        allows = format_count(item.status.disruptions_allowed, "disruption")
        return f"it covers {covered_pods(pods)}, and allows {allows}"
    if isinstance(item, Node):
        return f"it {obstacle_of(item, cluster) or f'has {some}'}"
    return inflect(count, "its only pod runs", f"all its {count} pods run")


def covered_pods(pods: Sequence[Pod]) -> str:
    """Count the pods of a budget, in words such as "3 pods with 1 not Ready"."""
    count = format_count(len(active_pods(pods)), "pod")
    down = len(unready(pods))
    return f"{count} with {down} not Ready" if down else count


def obstacle_of(node: Node, cluster: ClusterView) -> str:
    """Return what keeps ordinary pods off a node, such as "is cordoned"; empty if nothing does."""
    if fault := fault_of(node, cluster):
        return fault.detail
    if node.spec.unschedulable:
        return "is cordoned"
    taints = [taint.key for taint in node.spec.taints if taint.effect != "PreferNoSchedule"]
    return f"has the taint {join_few_names(taints)}" if taints else ""


def _of_claim(claim: PersistentVolumeClaim, users: int, snapshot: Snapshot) -> str:
    if not users and waits_for_first_pod(claim, snapshot):
        return f"its StorageClass {storage_class_name(claim)} binds it only when a pod uses it"
    none = "no pod in the input uses" if snapshot.lacks_pods else "no pod uses"
    use = f"{format_count(users, 'pod')} {inflect(users, 'uses', 'use')}" if users else none
    state = (
        "is being deleted"
        if claim.metadata.deletion_timestamp
        else f"is {claim.status.phase or 'Pending'}"
    )
    if not claim.spec.volume_name and not users and (name := storage_class_name(claim)):
        state += f" with StorageClass {name}"
    return f"it {state}, and {use} it"


def waits_for_first_pod(claim: PersistentVolumeClaim, snapshot: Snapshot) -> bool:
    """Return whether a claim has no volume only because its class waits for a pod that uses it."""
    storage_class = snapshot.get(StorageClass, storage_class_name(claim))
    is_late = (
        storage_class is not None and storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER
    )
    return is_late and not claim.spec.volume_name
