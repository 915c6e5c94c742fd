"""Selects the Events that a snapshot keeps.

These are all Events of Pending pods and of their volume claims, the Warnings of other objects, the
few that tell of a preemption, of scaling, of a scale-up for another replica, of a node that has
gone or of a launch that has failed, and one Event of each program that reports any, which shows
which pod runs that program.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.api.cluster_autoscaler import STATUS_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.event import Event
from kschedx.model.api.karpenter import NodeClaim, NodePool
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import MIRROR, Pod, PodCondition
from kschedx.model.api.storage import ObjectReference, PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.ecosystem.event_phrases import (
    KARPENTER_COMPONENTS,
    NO_CAPACITY,
    NO_TYPES,
    NODE_HISTORY,
)
from kschedx.model.snapshot.kinds import BY_TYPE, POD_OWNERS, WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import UID

FAILED_CREATE: Final = "FailedCreate"
"""The reason with which a controller reports that the API server rejects its pod."""
PREEMPTED: Final = "Preempted"
"""The reason with which the scheduler reports on a pod that it has evicted."""
SCALING: Final = "ScalingReplicaSet"
"""The reason with which a Deployment reports new replicas of one of its ReplicaSets."""
TRIGGERED_SCALE_UP: Final = "TriggeredScaleUp"
"""The reason with which Cluster Autoscaler reports that it adds a node for a pod."""
_KEPT: Final = (FAILED_CREATE, PREEMPTED, SCALING)
_SECOND: Final = 19
"""The length of a timestamp up to its seconds."""
_FAILED: Final = "FailedScheduling"
_SUBJECTS: Final[tuple[type[Object], ...]] = (
    Pod,
    PersistentVolumeClaim,
    PersistentVolume,
    Node,
    OtherObject,
    *POD_OWNERS,
)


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
            named = volume.persistent_volume_claim
            name = named.claim_name if named is not None else f"{pod.name}-{volume.name}"
            claim = claims.get(f"{pod.namespace}/{name}")
            if claim is not None and claim.status.phase != "Bound":
                yield claim


def short_workloads(snapshot: Snapshot) -> list[Workload]:
    """Return the workloads that have fewer pods than they should.

    Only direct owners of pods count, so a ReplicaSet is returned and not its Deployment.
    """
    kinds = (kind for kind in WORKLOADS if not kind.uses_replica_sets)
    items = [item for kind in kinds for item in snapshot.all(kind).values() if item.desired_pods]
    living = Counter(
        (owner.kind, pod.namespace, owner.name)
        for pod in snapshot.all(Pod).values()
        if (owner := pod.metadata.controller) is not None and not (pod.terminal or pod.terminating)
    )
    return [o for o in items if o.desired_pods > living[o.kind, o.namespace, o.name]]


def with_relevant_events(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with only the Events that it keeps.

    If a pod's status lacks the scheduler's message, the message is copied from the pod's Events.
    """
    if not snapshot.all(Event) or not any(map(snapshot.all, _SUBJECTS)):
        return snapshot
    waiting = {id(item) for item in event_subjects(snapshot.all(Pod).values(), snapshot)}
    claims = snapshot.all(PersistentVolumeClaim).values()  # a text may leave out their pods
    waiting |= {id(c) for c in claims if c.metadata.uid.startswith(UID) and not c.spec.volume_name}
    events: dict[str, Event] = {}
    traces: dict[tuple[str, ...], str] = {}
    others = {(o.namespace, *o.identity[1:]): o for o in snapshot.all(OtherObject).values()}
    has_victims = any(event.reason == PREEMPTED for event in snapshot.all(Event).values())
    heirs = _heirs(snapshot.all(Pod).values()) if has_victims else {}
    pending = (pod for pod in snapshot.all(Pod).values() if pod.pending)
    lacking_pods = {pod.metadata.controller for pod in pending} - {None}
    for key, event in sorted(snapshot.all(Event).items(), key=lambda pair: pair[1].seen_at):
        subject = _subject_of(event, snapshot, others)
        if event.reason == PREEMPTED and id(subject) not in waiting:
            family = _family(event.namespace, event.involved_object.name)
            subject = heirs.get(family) or heirs.get(_family(*family))
        if (about := _lasting_subject(event)) is not None:
            events[key] = replace(event, involved_object=about)
            continue
        if subject is None:
            continue
        about = ObjectReference(subject.kind_name, subject.namespace, subject.name)
        is_kept = event.type == "Warning" or event.reason in _KEPT
        if event.reason == TRIGGERED_SCALE_UP:  # it shows that the waiting replicas have a group
            is_kept |= subject.metadata.controller in lacking_pods
        if id(subject) not in waiting and not is_kept:
            if not event.reporting_instance and "_" not in event.component:
                continue
            program = event.component, event.reporting_instance, event.reason
            events.pop(traces.get(program, ""), None)
            traces[program] = key
            if event.component == "kubelet":
                continue
        events[key] = replace(event, involved_object=about)
    events = {key: events[key] for key in snapshot.all(Event) if key in events}
    snapshot = replace(snapshot, objects={**snapshot.objects, Event: events})
    return snapshot.with_objects(_with_messages(snapshot, events.values()))


def _lasting_subject(event: Event) -> ObjectReference | None:
    """Return what an Event is about, if it is kept whether or not the snapshot has that object."""
    about = event.involved_object
    kind = about.kind.partition(".")[0]
    if event.reason in NODE_HISTORY and about.kind == Node.kind_name:
        return ObjectReference(Node.kind_name, "", about.name)
    if about.name == STATUS_MAP and event.type == "Warning":
        return ObjectReference(ConfigMap.kind_name, event.namespace, STATUS_MAP)
    if event.reason == NO_CAPACITY and kind == NodeClaim.__name__:
        # Karpenter deletes it at once. Its name is that of its NodePool, with a suffix.
        return ObjectReference(NodePool.kind_name, "", about.name.rpartition("-")[0])
    if event.reason in (NO_CAPACITY, NO_TYPES) and kind == NodePool.__name__:
        return ObjectReference(NodePool.kind_name, "", about.name)
    return None


def _heirs(pods: Iterable[Pod]) -> dict[tuple[str, str], Pod]:
    """Return the pod that keeps the Events on each controller's preempted pods, which are gone.

    That is a Pending one, if there is any. A Deployment's also stands for its earlier revisions.
    """
    found = {}
    for pod in sorted((p for p in pods if p.metadata.controller), key=lambda p: (p.pending, p.key)):
        found[family := _family(pod.namespace, pod.name)] = pod
        if "pod-template-hash" in pod.labels:
            found[_family(*family)] = pod
    return found


def _family(namespace: str, name: str) -> tuple[str, str]:
    """Return what the names of the pods of one controller have in common."""
    return namespace, name.rpartition("-")[0] or name


def _subject_of(event: Event, snapshot: Snapshot, others: Mapping[Any, Object]) -> Object | None:
    """Return the object that an Event is about; None if the snapshot lacks it."""
    about = event.involved_object
    kind = about.kind or Pod.__name__
    namespace = about.namespace or event.namespace
    # An event may name no group, and a saved one has the kind's full name.
    found = [
        snapshot.get(known.type, known.key(about.name, namespace)) for known in _kinds_named(kind)
    ]
    found.append(others.get((namespace, kind, about.name)))
    return next((item for item in found if item and _is_same_object(about, item)), None)


@lru_cache(maxsize=256)
def _kinds_named(name: str) -> list[Kind]:
    return [
        BY_TYPE[subject]
        for subject in _SUBJECTS
        if name in (subject.kind_name, BY_TYPE[subject].kind)
    ]


def _is_same_object(about: ObjectReference, subject: Object) -> bool:
    """Return whether an Event's reference `about` has the uid of `subject`.

    The name is not enough, because a StatefulSet reuses pod names. The result is also True if the
    uids cannot be compared.
    """
    uid = "" if subject.metadata.uid.startswith(UID) else subject.metadata.uid
    # The kubelet reports on a static pod under another uid than that of its mirror pod, and on its
    # node with the name as the uid.
    return not uid or about.uid in ("", uid, about.name) or MIRROR in subject.metadata.annotations


def predates(event: Event, item: Object, snapshot: Snapshot) -> bool:
    """Return whether an Event is older than the object, and so about an earlier one of its name."""
    created = (item.metadata.creation_timestamp or "")[:_SECOND]
    # The times of pasted text are estimates.
    return not snapshot.unknown and "" < event.seen_at[:_SECOND] < created


def _with_messages(snapshot: Snapshot, events: Iterable[Event]) -> Iterable[Pod]:
    """Rebuild missing PodScheduled conditions from the latest FailedScheduling Events.

    Return only the pods that got a condition.
    """
    found: dict[str, Pod] = {}
    failed = [
        event
        for event in events
        if event.reason == _FAILED and event.component not in KARPENTER_COMPONENTS
    ]
    for event in sorted(failed, key=lambda event: (event.seen_at, event.name)):
        key = f"{event.involved_object.namespace}/{event.involved_object.name}"
        pod = snapshot.get(Pod, key)
        if pod is None or pod.spec.node_name or pod.condition("PodScheduled") is not None:
            continue
        if predates(event, pod, snapshot):
            continue
        condition = PodCondition("PodScheduled", "False", "Unschedulable", event.message)
        status = replace(pod.status, conditions=(*pod.status.conditions, condition))
        found[key] = replace(pod, status=status)
    return found.values()
