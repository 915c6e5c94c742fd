"""Selects the Events that a snapshot keeps.

These are the Events of Pending pods, of their volume claims, and of workloads that lack pods.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from kschedx.api.event import Event
from kschedx.api.meta import Object
from kschedx.api.pod import MIRROR, Pod, PodCondition
from kschedx.api.record import replace
from kschedx.api.storage import ObjectReference, PersistentVolumeClaim
from kschedx.api.workloads.workload import Workload
from kschedx.snapshot.kinds import WORKLOADS
from kschedx.snapshot.snapshot import Snapshot

FAILED_CREATE: Final = "FailedCreate"
"""The reason with which a controller reports that the API server rejects its pod."""
_FAILED: Final = "FailedScheduling"
_KARPENTER: Final = "karpenter"
"""The source component of Karpenter's Events.

Karpenter also emits FailedScheduling Events, which must not be mistaken for the scheduler's.
"""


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


def short_workloads(
    snapshot: Snapshot, wanted: Callable[[Workload], bool] = lambda item: True
) -> list[Workload]:
    """Return those of the `wanted` workloads that have fewer pods than they should.

    Only direct owners of pods count, so a ReplicaSet is returned and not its Deployment.
    """
    kinds = (kind for kind in WORKLOADS if not kind.uses_replica_sets)
    items = [item for kind in kinds for item in snapshot.all(kind).values() if wanted(item)]
    if not items:
        return []
    namespaces = {item.namespace for item in items}
    living = Counter(
        (owner.kind, pod.namespace, owner.name)
        for key, pod in snapshot.all(Pod).items()
        if key.partition("/")[0] in namespaces  # faster than to look into each pod
        if (owner := pod.metadata.controller) is not None and not (pod.terminal or pod.terminating)
    )
    return [o for o in items if o.desired_pods > living[o.kind, o.namespace, o.name]]


def with_relevant_events(snapshot: Snapshot) -> Snapshot:
    """Return the snapshot with only the Events that explain Pending or missing pods.

    These are the Events of Pending pods and of their unbound claims, and the FailedCreate Events of
    workloads that lack pods. If a pod's status lacks the scheduler's message, the message is copied
    from the pod's Events.
    """
    if not snapshot.all(Event):
        return snapshot
    subjects = {
        (o.kind_name, o.namespace, o.name): o
        for o in event_subjects(snapshot.all(Pod).values(), snapshot)
    }
    short: dict[tuple[str, str, str], Object] = {}
    if any(event.reason == FAILED_CREATE for event in snapshot.all(Event).values()):
        # An event names no group, and a saved one has the kind's full name.
        short = {
            (kind, o.namespace, o.name): o
            for o in short_workloads(snapshot)
            for kind in (o.kind, o.kind.partition(".")[0])
        }
    events: dict[str, Event] = {}
    for key, event in snapshot.all(Event).items():
        about = event.involved_object
        namespace = about.namespace or event.namespace
        wanted = short if event.reason == FAILED_CREATE else subjects
        subject = wanted.get((about.kind or Pod.__name__, namespace, about.name))
        if subject is not None and _is_same_object(about, subject):
            about = ObjectReference(subject.kind_name, namespace, about.name)
            events[key] = replace(event, involved_object=about)
    snapshot = replace(snapshot, objects={**snapshot.objects, Event: events})
    return snapshot.with_objects(_with_messages(snapshot.all(Pod), events.values()))


def _is_same_object(about: ObjectReference, subject: Object) -> bool:
    """Return whether an Event's reference `about` has the uid of `subject`.

    The name is not enough, because a StatefulSet reuses pod names. The result is also True if the
    uids cannot be compared.
    """
    uid = subject.metadata.uid
    # The kubelet reports on a static pod under another uid than that of its mirror pod.
    return not uid or about.uid in ("", uid) or MIRROR in subject.metadata.annotations


def _with_messages(pods: Mapping[str, Pod], events: Iterable[Event]) -> Iterable[Pod]:
    """Rebuild missing PodScheduled conditions from the latest FailedScheduling Events.

    Return only the pods that got a condition.
    """
    found: dict[str, Pod] = {}
    failed = [own for own in events if own.reason == _FAILED and own.component != _KARPENTER]
    for event in sorted(failed, key=lambda event: (event.seen_at, event.name)):
        key = f"{event.involved_object.namespace}/{event.involved_object.name}"
        pod = pods.get(key)
        if pod is None or pod.spec.node_name or pod.condition("PodScheduled") is not None:
            continue
        condition = PodCondition("PodScheduled", "False", "Unschedulable", event.message)
        status = replace(pod.status, conditions=(*pod.status.conditions, condition))
        found[key] = replace(pod, status=status)
    return found.values()
