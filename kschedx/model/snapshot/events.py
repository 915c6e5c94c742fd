"""Selects the Events that a snapshot keeps, since most Events of a cluster explain nothing.

`with_relevant_events` keeps:

- all Events of Pending pods and of their unbound volume claims;
- the Warnings of other objects;
- the few Events that report a preemption, scaling, a scale-up for another replica, a node that has
  gone, or a launch that has failed;
- the scheduler's Events in pasted text about pods that were deleted while they were Pending;
- for each program that names its instance in Events, the latest Event of each reason. It shows
  which pod runs the program.

The *subject* of an Event is the object that it is about, its `involvedObject`.
"""

from collections.abc import Collection, Container, Iterable, Iterator, Mapping
from functools import cache, lru_cache
from typing import Any, Final

from kschedx.base.overlay import Findings, Grouping
from kschedx.base.record import replace
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.event import Event
from kschedx.model.api.karpenter import NodeClaim, NodePool
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod, PodCondition
from kschedx.model.api.storage import ObjectReference, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.event_phrases import (
    KARPENTER_COMPONENTS,
    NO_CAPACITY,
    NO_TYPES,
    NODE_HISTORY,
    SKIPPED_AS_DELETED,
)
from kschedx.model.snapshot.kinds import BY_TYPE, POD_OWNERS, WORKLOADS, Kind
from kschedx.model.snapshot.on_demand import read_so_far
from kschedx.model.snapshot.retired import in_namespace_without_retired
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import UNKNOWN_UID_PREFIX

FAILED_CREATE: Final = "FailedCreate"
"""The reason with which a controller reports that the API server rejects its pod."""
PREEMPTED: Final = "Preempted"
"""The reason with which the scheduler reports on a pod that it has evicted."""
SCALING: Final = "ScalingReplicaSet"
"""The reason with which a Deployment reports new replicas of one of its ReplicaSets."""
TRIGGERED_SCALE_UP: Final = "TriggeredScaleUp"
"""The reason with which Cluster Autoscaler reports that it adds a node for a pod."""
_KEPT_REASONS: Final = (FAILED_CREATE, PREEMPTED, SCALING)
"""The reasons for which an Event is kept even if it is not a Warning."""
_LENGTH_TO_SECONDS: Final = 19
"""The length of a timestamp up to its seconds, as in "2025-01-31T12:00:00"."""
_FAILED_SCHEDULING: Final = "FailedScheduling"
_SUBJECT_KINDS: Final[tuple[type[Object], ...]] = (
    Pod,
    PersistentVolumeClaim,
    PersistentVolume,
    Node,
    OtherObject,
    *POD_OWNERS,
)
"""The kinds among which the subject of an Event is looked up."""

_Controller = tuple[str, str, str]
"""The kind, namespace and name of a controller."""


def event_subjects(pods: Iterable[Pod], snapshot: Snapshot) -> Iterator[Object]:
    """Yield the objects whose Events can explain why a pod is Pending.

    These are the Pending pods themselves and their unbound PersistentVolumeClaims.
    """
    claims = snapshot.all(PersistentVolumeClaim)
    for pod in pods:
        if not pod.pending:
            continue
        yield pod
        for volume in pod.spec.volumes:
            source = volume.persistent_volume_claim
            # The claim of a generic ephemeral volume is called POD-VOLUME.
            name = source.claim_name if source is not None else f"{pod.name}-{volume.name}"
            claim = claims.get(f"{pod.namespace}/{name}")
            if claim is not None and claim.status.phase != "Bound":
                yield claim


def workloads_lacking_pods(snapshot: Snapshot, namespace: str = "") -> list[Workload]:
    """Return the workloads that have fewer pods than they should.

    Only direct owners of pods count, so a ReplicaSet is returned and not its Deployment. An empty
    `namespace` stands for all.
    """
    kinds = (kind for kind in WORKLOADS if not kind.uses_replica_sets)
    active_pods = active_pods_by_controller(snapshot.within(Pod, namespace), namespace)
    lacking: list[Workload] = []
    for kind in kinds:
        # Of a kind that is read on demand, those that lack pods were read with the cluster.
        items = snapshot.all(kind)
        items = (
            in_namespace_without_retired(kind, items, namespace)
            if namespace
            else read_so_far(items)
        )
        desired = _desired_pods(kind.kind_name, is_all=not namespace).in_values_of(items)
        keys = {
            key for key, (owner, pods) in desired.items() if pods > len(active_pods.get(owner, ()))
        }
        lacking += map(items.__getitem__, filter(keys.__contains__, items if keys else ()))
    return lacking


def active_pods_by_controller(
    pods: Mapping[str, Pod], namespace: str = ""
) -> Mapping[_Controller, Collection[str]]:
    """Return the keys of those pods of a namespace, or of all, that have not ended."""
    return _active_pods(is_all=not namespace).keys_by_group(pods)


# The indexes of the whole cluster are kept apart, so that the next question finds them.
@cache
def _active_pods(*, is_all: bool) -> Grouping[_Controller, Pod]:
    def controllers_of(pod: Pod) -> Collection[_Controller]:
        owner = pod.metadata.controller
        has_ended = pod.terminal or pod.terminating
        return () if owner is None or has_ended else ((owner.kind, pod.namespace, owner.name),)

    return Grouping(controllers_of)


@cache
def _desired_pods(_kind: str, *, is_all: bool) -> Findings[Workload, tuple[_Controller, int]]:
    return Findings(
        lambda item: (
            ((item.kind, item.namespace, item.name), item.desired_pods)
            if item.desired_pods
            else None
        )
    )


def with_relevant_events(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with only the Events that the module's docstring lists.

    If a pod's status lacks the scheduler's message, the message is copied from the pod's Events.
    """
    if not snapshot.all(Event) or not any(map(snapshot.all, _SUBJECT_KINDS)):
        return snapshot
    selected = _select_events(snapshot)
    events = {key: selected[key] for key in snapshot.all(Event) if key in selected}  # in order
    snapshot = replace(snapshot, objects={**snapshot.objects, Event: events})
    return snapshot.with_objects(_pods_with_rebuilt_conditions(snapshot, events.values()))


def pods_deleted_while_pending(snapshot: Snapshot) -> set[tuple[str, str]]:
    """Return the namespace and name of each pod that the scheduler has skipped, and that is gone.

    Only pasted Events count, which have no uid. Those of a whole cluster are mostly of no interest.
    """
    skipped = {
        (event.namespace, event.involved_object.name)
        for event in snapshot.all(Event).values()
        if event.message.startswith(SKIPPED_AS_DELETED) and not event.metadata.uid
    }
    return {pod for pod in skipped if snapshot.get(Pod, "/".join(pod)) is None}


def _select_events(snapshot: Snapshot) -> dict[str, Event]:
    """Return the Events to keep by key, each with `involved_object` set to its subject."""
    pods = snapshot.all(Pod).values()
    waiting_ids = _ids_of_waiting_objects(snapshot)
    custom_objects: dict[tuple[str, str, str], Object] = {}
    for item in snapshot.all(OtherObject).values():
        _, kind, name = item.identity
        custom_objects[item.namespace, kind, name] = item
    has_preemptions = any(event.reason == PREEMPTED for event in snapshot.all(Event).values())
    stand_ins = _stand_ins_for_preempted_pods(pods) if has_preemptions else {}
    owners_of_pending_pods = {pod.metadata.controller for pod in pods if pod.pending} - {None}

    deleted_pods = pods_deleted_while_pending(snapshot)

    events: dict[str, Event] = {}
    latest_key_by_reporter: dict[tuple[str, ...], str] = {}
    for key, event in _distinct_events(snapshot):
        subject = _subject_of(event, snapshot, custom_objects)
        if event.reason == PREEMPTED and id(subject) not in waiting_ids:
            # A preempted pod is deleted, so its Event moves to another pod of its controller.
            prefix = _name_prefix(event.namespace, event.involved_object.name)
            # Removing a second part of the name leads from a ReplicaSet to its Deployment.
            subject = stand_ins.get(prefix) or stand_ins.get(_name_prefix(*prefix))
        reference = _subject_if_always_kept(event, deleted_pods)
        if reference is not None:
            events[key] = replace(event, involved_object=reference)
            continue
        if subject is None:
            continue
        is_relevant = event.type == "Warning" or event.reason in _KEPT_REASONS
        if event.reason == TRIGGERED_SCALE_UP:
            # A scale-up for one replica shows that a node group fits its Pending siblings.
            is_relevant |= subject.metadata.controller in owners_of_pending_pods
        # Any other Event is kept only as the latest one that shows which pod runs its reporter.
        if id(subject) not in waiting_ids and not is_relevant:
            if not _shows_reporting_pod(event):
                continue
            # The Events are sorted by time, so this one replaces the reporter's previous one.
            reporter = event.component, event.reporting_instance, event.reason
            events.pop(latest_key_by_reporter.get(reporter, ""), None)
            latest_key_by_reporter[reporter] = key
        reference = ObjectReference(subject.kind_name, subject.namespace, subject.name)
        events[key] = replace(event, involved_object=reference)
    return events


def _distinct_events(snapshot: Snapshot) -> Iterator[tuple[str, Event]]:
    """Yield the Events with their keys, oldest first, and one Preempted Event for each victim.

    The scheduler may choose a victim again while it stops. Only the first time evicts it.
    """
    victim_uids: set[str] = set()
    for key, event in sorted(snapshot.all(Event).items(), key=lambda pair: pair[1].last_seen_at):
        if event.reason == PREEMPTED and (uid := event.involved_object.uid):
            if uid in victim_uids:
                continue
            victim_uids.add(uid)
        yield key, event


def _ids_of_waiting_objects(snapshot: Snapshot) -> set[int]:
    """Return the `id` of each Pending pod and unbound claim whose Events are all kept."""
    ids = {id(item) for item in event_subjects(snapshot.all(Pod).values(), snapshot)}
    for claim in snapshot.all(PersistentVolumeClaim).values():
        # Pasted output of kubectl, which has no uids, may show a claim but not its pod.
        if claim.metadata.uid.startswith(UNKNOWN_UID_PREFIX) and not claim.spec.volume_name:
            ids.add(id(claim))
    return ids


def _shows_reporting_pod(event: Event) -> bool:
    """Return whether an Event may show which pod runs the program that has reported it."""
    # A CSI provisioner appends its host name to the component, after an underscore.
    names_instance = bool(event.reporting_instance) or "_" in event.component
    return names_instance and event.component != "kubelet"


def _subject_if_always_kept(
    event: Event, deleted_pods: Container[tuple[str, str]]
) -> ObjectReference | None:
    """Return the subject of an Event that is kept even if the snapshot lacks that object.

    These Events report a lost node, a failure of an autoscaler, or why one of `deleted_pods` had no
    node. Return None for all others.
    """
    reference = event.involved_object
    if event.reason == _FAILED_SCHEDULING and (event.namespace, reference.name) in deleted_pods:
        return reference
    kind = reference.kind.partition(".")[0]
    if event.reason in NODE_HISTORY and reference.kind == Node.kind_name:
        return ObjectReference(Node.kind_name, "", reference.name)
    if reference.name == STATUS_CONFIG_MAP and event.type == "Warning":
        return ObjectReference(ConfigMap.kind_name, event.namespace, STATUS_CONFIG_MAP)
    if event.reason == NO_CAPACITY and kind == NodeClaim.__name__:
        # Karpenter deletes such a NodeClaim at once. Its name is its NodePool's, with a suffix.
        return ObjectReference(NodePool.kind_name, "", reference.name.rpartition("-")[0])
    if event.reason in (NO_CAPACITY, NO_TYPES) and kind == NodePool.__name__:
        return ObjectReference(NodePool.kind_name, "", reference.name)
    return None


def _stand_ins_for_preempted_pods(pods: Iterable[Pod]) -> dict[tuple[str, str], Pod]:
    """Return one pod of each controller, by `_name_prefix`, to hold the Events of preempted pods.

    A Pending pod is preferred. The pod of a Deployment also stands in for its earlier ReplicaSets.
    """
    stand_ins = {}
    controlled = (pod for pod in pods if pod.metadata.controller)
    for pod in sorted(controlled, key=lambda pod: (pod.pending, pod.key)):  # the last one wins
        prefix = _name_prefix(pod.namespace, pod.name)
        stand_ins[prefix] = pod
        if "pod-template-hash" in pod.labels:  # the name is DEPLOYMENT-HASH-SUFFIX
            stand_ins[_name_prefix(*prefix)] = pod
    return stand_ins


def _name_prefix(namespace: str, name: str) -> tuple[str, str]:
    """Return the namespace and the name without its last part, such as "db" for "db-0"."""
    return namespace, name.rpartition("-")[0] or name


def _subject_of(
    event: Event, snapshot: Snapshot, custom_objects: Mapping[Any, Object]
) -> Object | None:
    """Return the object that an Event is about; None if the snapshot lacks it.

    `custom_objects` has the objects of kinds without a type, by namespace, kind and name.
    """
    reference = event.involved_object
    kind_name = reference.kind or Pod.__name__
    namespace = reference.namespace or event.namespace
    candidates = [
        snapshot.get(kind.type, kind.key(reference.name, namespace))
        for kind in _kinds_named(kind_name)
    ]
    candidates.append(custom_objects.get((namespace, kind_name, reference.name)))
    return next((item for item in candidates if item and _is_same_object(reference, item)), None)


@lru_cache(maxsize=256)
def _kinds_named(name: str) -> list[Kind]:
    """Return the kinds that the `kind` in an Event's reference may mean.

    The reference has no API group, so "StatefulSet" may be the built-in kind or that of OpenKruise.
    In a saved snapshot, it has kschedx's own name for the kind.
    """
    return [
        BY_TYPE[subject]
        for subject in _SUBJECT_KINDS
        if name in (subject.kind_name, BY_TYPE[subject].kind)
    ]


def _is_same_object(reference: ObjectReference, subject: Object) -> bool:
    """Return whether an Event's `reference` has the uid of `subject`.

    The name is not enough, because a StatefulSet reuses pod names. The result is also True if the
    uids cannot be compared.
    """
    uid = "" if subject.metadata.uid.startswith(UNKNOWN_UID_PREFIX) else subject.metadata.uid
    # The kubelet reports on a static pod under another uid than that of its mirror pod, and on its
    # node with the name as the uid.
    return (
        not uid
        or reference.uid in ("", uid, reference.name)
        or MIRROR_POD_ANNOTATION in subject.metadata.annotations
    )


def predates(event: Event, item: Object, snapshot: Snapshot) -> bool:
    """Return whether an Event is older than `item`, and so is about an earlier namesake."""
    created = (item.metadata.creation_timestamp or "")[:_LENGTH_TO_SECONDS]
    # Pasted output of kubectl, which has unknown fields, gives only estimates of times.
    if snapshot.coverage.has_excerpts:
        return False
    last_seen = event.last_seen_at[:_LENGTH_TO_SECONDS]
    return bool(last_seen) and last_seen < created


def _pods_with_rebuilt_conditions(snapshot: Snapshot, events: Iterable[Event]) -> Iterable[Pod]:
    """Rebuild missing PodScheduled conditions from the latest FailedScheduling Events.

    Return only the pods that got a condition.
    """
    rebuilt: dict[str, Pod] = {}
    failures = [
        event
        for event in events
        if event.reason == _FAILED_SCHEDULING and event.component not in KARPENTER_COMPONENTS
    ]
    for event in sorted(failures, key=lambda event: (event.last_seen_at, event.name)):
        key = f"{event.involved_object.namespace}/{event.involved_object.name}"
        pod = snapshot.get(Pod, key)
        if pod is None or pod.spec.node_name or pod.condition("PodScheduled") is not None:
            continue
        if predates(event, pod, snapshot):
            continue
        condition = PodCondition("PodScheduled", "False", "Unschedulable", event.message)
        status = replace(pod.status, conditions=(*pod.status.conditions, condition))
        rebuilt[key] = replace(pod, status=status)
    return rebuilt.values()
