"""Reads what is near the pods of a question from a live cluster: Events, and owners of any kind.

The API server does not cache Events. Even with a field selector, each list request reads all Events
of its namespace from etcd. So only namespaces in which something is wrong are queried.

`why`, `preempt`, `snapshot`, `watch` and `mcp` read the following:

* The Events of Pending pods and of their unbound claims. They are requested by UID for up to three
  objects in a namespace, and otherwise for the whole namespace.
* The Warnings of the namespace that the question is about, in one request.
* If a pod there is Pending or missing, the Warnings of "default" and of each other namespace with
  such pods, in up to three requests. If that is not enough, pods whose status has the scheduler's
  reason do not count. If still too many namespaces remain, one request covers the whole cluster.
* The owners of any custom kind, up to the top, and the custom kind that the question names. Each
  kind takes one request. Owners and Warnings together take at most seven.
* If a pod is Pending, the Events on removed nodes and the Lease of the last such node, in one or
  two requests.
* If a pod is Pending or missing, the Events on preempted pods and on the scaling of Deployments,
  in one request each.
* If `preempt` names a workload without a Pending pod, the Events on preempted pods, in one request.

For these commands, `read.py` sends two more requests: for CronJobs, and for Leases except those of
nodes.

With 20,000 Events spread over the namespaces, `why` for one pod on 100 nodes took 1.8 s instead of
1.4 s, with the server on the same two cores. A request for the whole cluster scans all Events, and
takes longer.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final, NamedTuple

from kschedx.base.errors import RIGHTS_HINT
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.event import Event
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.lease import NODE_LEASES, Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.snapshot.bare_names import BARE_KINDS, full_names
from kschedx.model.snapshot.events import (
    FAILED_CREATE,
    PREEMPTED,
    SCALING,
    TRIGGERED_SCALE_UP,
    event_subjects,
    short_workloads,
    with_relevant_events,
)
from kschedx.model.snapshot.kinds import BY_TYPE, OPERATED, POD_OWNERS, find_kind
from kschedx.model.snapshot.live.lister import FORBIDDEN, Lister, ListResult
from kschedx.model.snapshot.live.threads import in_parallel
from kschedx.model.snapshot.other_objects import is_custom, without_unrelated
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_PARALLEL: Final = 6
"""Maximum number of requests at a time. It is lower than for other kinds, to spare etcd."""
_MAX_SELECTED: Final = 3
"""Maximum number of objects per namespace whose Events are requested one object at a time.

Such responses are much smaller. With more objects, one request lists the whole namespace.
"""
_MAX_REQUESTS: Final = 7
"""Maximum number of requests for Warnings and owners together, for one question."""
_MAX_WARNING_REQUESTS: Final = 4
"""The share of Warnings in those. The rest reaches the top of almost any chain of custom owners."""
_MAX_OWNER_KINDS: Final = 30
"""Maximum number of requests for owners if the whole cluster is read, one for each kind."""
_MAX_NAME_PREFIX: Final = 40
"""Number of leading characters of a workload's name that are used to find its pods.

Generated pod names truncate a long workload name, but always keep this many characters.
"""
_EVENTS: Final = BY_TYPE[Event]
_OWNED: Final[tuple[type[Object], ...]] = (*POD_OWNERS, Pod)


class EventScope(NamedTuple):
    """The question for which Events and owners are read. By default, all Pending pods."""

    namespace: str | None = None
    target: str | None = None
    """The object that the user has named, such as "prod/api-7" or "deploy/web"."""
    everything: bool = False
    """Whether to read what any question may need, as a snapshot does."""
    preemptor: str = ""
    """The target of `preempt`. If it is a workload without a Pending pod, its victims are read."""

    def parts(self, snapshot: Snapshot) -> tuple[str, str, str]:
        """Return the word for the kind, the namespace and the name. Each is empty if not stated."""
        target = self.target or ""
        meant = full_names(snapshot, target, self.namespace, BARE_KINDS) if target else []
        first, *rest = (meant[0] if meant else target).split("/")
        kind = find_kind(first)
        namespace = self.namespace or ""
        if not rest:
            return "pod" if first else "", namespace, first
        if snapshot.get(Pod, self.target or "") is not None:  # "jobs/x" may also mean a Job
            return "pod", "" if kind else first, rest[0]
        if kind is BY_TYPE[Namespace]:
            return "", rest[0], ""
        return first, rest[0] if rest[1:] else namespace, rest[-1]


def with_nearby(snapshot: Snapshot, lister: Lister, scope: EventScope) -> Snapshot:
    """Return the snapshot with the Events and the owners of the pods and workloads in `scope`.

    A request that fails or is cut off adds a note to the snapshot instead of raising an error.
    """
    named = scope.parts(snapshot)
    word, namespace, name = ("", "", "") if scope.everything else named
    lacking = short_workloads(snapshot) if snapshot.read(Pod) else []
    troubled = [*(pod for pod in snapshot.all(Pod).values() if pod.pending), *lacking]
    subjects = _subjects(snapshot, troubled, word, namespace, name)
    asked = {item.namespace or "default" for item in subjects}
    is_custom = any(_kinds_called(word, lister))
    if scope.everything or is_custom or (subjects and not name):
        asked = {namespace or snapshot.only_namespace or ""}
    # A pod may wait for an agent in another namespace. Cluster-scoped objects report in "default".
    warned = set(asked)
    is_troubled = not {*map(id, subjects)}.isdisjoint(map(id, troubled))
    if is_custom or is_troubled:
        places = {"default", *(item.namespace for item in troubled)}
        if len(warned | places) > _MAX_WARNING_REQUESTS:  # all Events of a cluster are slow to scan
            places = {
                "default",
                *(item.namespace for item in troubled if _needs_events(item, snapshot)),
            }
        warned |= places
    if "" in asked or len(asked) >= _MAX_WARNING_REQUESTS:
        warned = asked = {""}
    elif len(warned) > _MAX_WARNING_REQUESTS:
        warned = asked | {""}
    snapshot = _with_events(snapshot, lister, subjects, warned, asked)
    if scope.everything or any(isinstance(each, Pod) and each.pending for each in subjects):
        snapshot = _with_lost_nodes(snapshot, lister)
    snapshot = _with_victims(snapshot, lister, scope)
    if scope.everything or is_troubled:
        snapshot = _with_scaling(snapshot, lister)
    if scope.everything:
        subjects += (item for kind in _OWNED for item in snapshot.all(kind).values())
    limit = _MAX_OWNER_KINDS if scope.everything else _MAX_REQUESTS - len(warned)
    snapshot = _with_owners(snapshot, lister, subjects, named, limit, whole=scope.everything)
    if find_kind(word) is BY_TYPE[CronJob] and not snapshot.read(CronJob):
        note = f"CronJobs could not be listed, so only their Jobs are known; {RIGHTS_HINT}"
        snapshot = replace(snapshot, notes=(*snapshot.notes, note))
    snapshot = with_relevant_events(snapshot)
    return snapshot if scope.target else without_unrelated(snapshot)[0]


def _with_victims(snapshot: Snapshot, lister: Lister, scope: EventScope) -> Snapshot:
    """Add the Events on preempted pods of all namespaces, for a workload without a Pending pod."""
    if not scope.preemptor:
        return snapshot
    word, namespace, name = EventScope(scope.namespace, scope.preemptor).parts(snapshot)
    pods = [
        each for each in _subjects(snapshot, (), word, namespace, name) if isinstance(each, Pod)
    ]
    if not pods or any(
        pod.name == name or (pod.pending and not pod.spec.node_name) for pod in pods
    ):
        return snapshot
    listed = lister.select(_EVENTS, snapshot.only_namespace or "", f"reason={PREEMPTED}")
    if listed.objects is None:
        return replace(snapshot, notes=(*snapshot.notes, f"{listed.reason}: events"))
    return snapshot.with_objects(listed.objects.values())


def _with_lost_nodes(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the Events on removed nodes, and the last one's Lease, which its kubelet may renew."""
    if not snapshot.read(Node):
        return snapshot
    events = (lister.select(_EVENTS, "default", "reason=RemovingNode").objects or {}).values()
    removed = sorted((e.seen_at, e.involved_object.name) for e in events if isinstance(e, Event))
    gone = [name for _, name in removed if name not in snapshot.all(Node)]
    leases: Iterable[Object] = ()
    if gone or not snapshot.all(Node):
        selector = f"metadata.name={gone[-1]}" if gone else ""
        leases = (lister.select(BY_TYPE[Lease], NODE_LEASES, selector).objects or {}).values()
    return snapshot.with_objects([*events, *leases])


def _with_scaling(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the Events on the scaling of Deployments, which show who has grown."""
    deployments = snapshot.all(Deployment).values()
    places = {each.namespace for each in deployments if each.metadata.generation > 1}
    if not places:
        return snapshot
    place = snapshot.only_namespace or ("" if len(places) > 1 else min(places))
    listed = lister.select(_EVENTS, place, f"reason={SCALING}")
    return snapshot.with_objects((listed.objects or {}).values())


def with_creation_failures(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the FailedCreate Events of workloads that lack pods and have no condition to say why."""
    lacking = short_workloads(snapshot) if snapshot.read(Pod) else []
    rolling = (
        daemon_set
        for daemon_set in snapshot.all(DaemonSet).values()
        if daemon_set.has_pods_to_update
    )
    places = {
        workload.namespace for workload in (*lacking, *rolling) if not workload.reports_refused_pods
    }
    if not places:
        return snapshot
    place = snapshot.only_namespace or ("" if len(places) > 1 else min(places))
    listed = lister.select(_EVENTS, place, f"reason={FAILED_CREATE}")
    notes = (
        (*snapshot.notes, f"{listed.reason}: events") if listed.objects is None else snapshot.notes
    )
    events = (listed.objects or {}).values()
    return with_relevant_events(replace(snapshot, notes=notes).with_objects(events))


def _subjects(
    snapshot: Snapshot, troubled: Sequence[Object], word: str, namespace: str, name: str
) -> list[Object]:
    """Return the objects that a question may be about; without a name, the troubled ones."""
    kind = find_kind(word)
    troubled = [item for item in troubled if namespace in ("", item.namespace)]
    if not name:
        return list(troubled)
    if kind is not None and kind.type in (Node, PersistentVolumeClaim, PodDisruptionBudget):
        named = [item for item in snapshot.all(kind.type).values() if item.name == name]
        places = {item.namespace for item in named}
        return [*named, *(item for item in troubled if places & {"", item.namespace})]
    if kind is BY_TYPE[HorizontalPodAutoscaler]:
        scalers = snapshot.all(HorizontalPodAutoscaler).values()
        for scaler in (each for each in scalers if each.name == name):
            target = scaler.spec.scale_target_ref
            if namespace in ("", scaler.namespace) and find_kind(target.kind) is not kind:
                return _subjects(snapshot, troubled, target.kind, scaler.namespace, target.name)
    found: list[Object] = []
    starts = {name[:_MAX_NAME_PREFIX]}  # the names of a workload's pods begin with its own
    is_owner = kind is None or kind.type not in _OWNED
    for each in _OWNED:
        items = [item for item in snapshot.all(each).values() if namespace in ("", item.namespace)]
        for item in items if is_owner else ():
            if any(owner.name == name for owner in item.metadata.owner_references):
                starts.add(item.name[:_MAX_NAME_PREFIX])
        prefixes = tuple(starts)
        found += (item for item in items if item.name.startswith(prefixes))
    # The pods of a group or of a queue can have any names.
    is_found = found if kind is None else any(isinstance(o, Pod) and o.pending for o in found)
    return [*found, *troubled] if is_owner and not is_found else found


def _with_events(
    snapshot: Snapshot,
    lister: Lister,
    subjects: Iterable[Object],
    warned: set[str],
    asked: set[str],
) -> Snapshot:
    """Add all Events of the Pending pods and their claims, and the Warnings of some namespaces.

    "" stands for all namespaces. A missing right gets a note only for those that are `asked`.
    """
    waiting: dict[str, list[Object]] = {namespace: [] for namespace in warned}
    for item in event_subjects(
        (subject for subject in subjects if isinstance(subject, Pod)), snapshot
    ):
        waiting.setdefault(item.namespace, []).append(item)

    def read(namespace: str) -> list[ListResult]:
        return list(_read_events(lister, namespace, waiting[namespace], warned))

    events: dict[str, Object] = {}
    notes = set()
    unread = set()
    places = set()
    is_cut = False
    for listed in chain.from_iterable(in_parallel(read, sorted(waiting), _MAX_PARALLEL)):
        events.update(listed.objects or {})
        if listed.objects is not None:
            places.add(listed.namespace)
            if listed.reason:
                is_cut = True
                notes.add(f"{listed.reason} Warnings of {listed.namespace or 'all namespaces'}")
        elif listed.reason != FORBIDDEN or listed.namespace in asked or waiting[listed.namespace]:
            notes.add(f"{listed.reason}: events")
            unread.add(Event.kind_name)
    # These are about pods that are gone, whose replacements wait or are asked about.
    owned = {o.namespace for items in waiting.values() for o in items if o.metadata.controller}
    if owned := owned | (asked & warned) - {""}:
        place = "" if len(owned) > 1 else min(owned)
        events.update(lister.select(_EVENTS, place, f"reason={PREEMPTED}").objects or {})
    # The scale-ups for other replicas show whose maximum an event means.
    at_maximum = {each.namespace for each in events.values() if _reports_maximum(each)}
    if at_maximum:
        place = "" if len(at_maximum) > 1 else min(at_maximum)
        events.update(lister.select(_EVENTS, place, f"reason={TRIGGERED_SCALE_UP}").objects or {})
    return replace(
        snapshot,
        objects={**snapshot.objects, Event: events},
        unread=snapshot.unread | unread,
        lacks_warnings=is_cut,
        read_in={**(snapshot.read_in or {}), Event: frozenset(places)},
        notes=(*snapshot.notes, *sorted(notes)),
    )


def _reports_maximum(event: Object) -> bool:
    """Return whether an Event says that Cluster Autoscaler has a node group at its maximum."""
    if not isinstance(event, Event) or event.reason != "NotTriggerScaleUp":
        return False
    return any(phrase.meaning is Meaning.MAX_SIZE for phrase in phrases_in(event.message))


def _read_events(
    lister: Lister, namespace: str, waiting: Sequence[Object], warned: set[str]
) -> Iterator[ListResult]:
    """List the Events of a namespace's `waiting` objects, and its Warnings if it is `warned`."""
    # The events of a static pod have another uid than its mirror pod.
    uids = {"" if MIRROR in item.metadata.annotations else item.metadata.uid for item in waiting}
    if len(uids) > _MAX_SELECTED or "" in uids:
        yield lister.select(_EVENTS, namespace, all_pages=True)
        return
    # The events of other objects show which pod runs a provisioner, a gate or a scheduler.
    if not all(map(_was_tried, waiting)):
        listed = lister.select(_EVENTS, namespace)
        yield replace(listed, reason="") if listed.objects else listed
        if not (listed.objects and listed.reason):
            return
    for uid in sorted(uids):
        yield lister.select(_EVENTS, namespace, f"involvedObject.uid={uid}")
    if namespace in warned:
        yield (listed := lister.select(_EVENTS, namespace, "type=Warning"))
        if listed.objects and listed.reason:  # nothing else may show why a pod is not created
            yield lister.select(_EVENTS, namespace, f"reason={FAILED_CREATE}")


def _needs_events(item: Object, snapshot: Snapshot) -> bool:
    """Return False for a pod whose status has the scheduler's reason, and with bound claims."""
    if not isinstance(item, Pod) or item.spec.node_name or not _was_tried(item):
        return True
    return any(subject is not item for subject in event_subjects([item], snapshot))


def _was_tried(item: Object) -> bool:
    if not isinstance(item, Pod) or item.spec.scheduling_gates:
        return False
    return bool(item.spec.node_name or item.condition("PodScheduled"))


_Reference = tuple[str, str, str]
"""A kind such as "Ledger.example.com", a namespace and a name.

The last two may be empty for any.
"""


def _with_owners(  # noqa: PLR0913 - what the question needs, and what it may cost
    snapshot: Snapshot,
    lister: Lister,
    subjects: Iterable[Object],
    named: tuple[str, str, str],
    max_requests: int,
    *,
    whole: bool,
) -> Snapshot:
    """Add the owners of `subjects` up to the top, and the objects of the kind that is `named`.

    With `whole`, add all objects of their kinds, and of each kind that has a Warning. A kind that
    cannot be read is in `Snapshot.unread`, such as "Ledger.example.com".
    """
    word, namespace, name = named
    asked = list(_kinds_called(word, lister))
    wanted = dict.fromkeys((kind, namespace, "") for kind in asked)
    wanted |= dict.fromkeys(_references(subjects, snapshot))
    warned = (e.involved_object.kind for e in snapshot.all(Event).values() if e.type == "Warning")
    for each in sorted(set(warned)) if whole else ():
        wanted |= dict.fromkeys((kind, "", "") for kind in _kinds_called(each, lister))
    found: dict[str, Object] = {}
    problems: dict[str, str] = {}
    done: set[_Reference] = set()
    while left := [
        request for request in wanted if request[0] not in problems and not _covers(done, *request)
    ]:
        full = left[0][0]
        _, places, names = (
            set(column) for column in zip(*(r for r in left if r[0] == full), strict=True)
        )
        place, only = (
            min(choices) if len(choices) == 1 and not whole else "" for choices in (places, names)
        )
        kinds = lister.custom_kinds(full)
        if not kinds or len(done) == max_requests:
            why = "there are too many kinds of owners" if kinds else "discovery does not list them"
            problems[full] = f"not read, because {why}"
            continue
        done.add((full, place, only))
        selector = only and f"metadata.name={only}"
        listed = lister.select(kinds[0], place or snapshot.only_namespace or "", selector)
        found |= listed.objects or {}
        problems |= {full: listed.reason} if listed.reason else {}
        items = (listed.objects or {}).values()
        related = (o for o in items if whole or o.name.partition("/")[2] in {*names, name})
        wanted |= dict.fromkeys(_references(related, snapshot))
    unknown = {kind for kind in problems if find_kind(kind) is None}
    notes: dict[str, list[str]] = {}
    for kind, reason in sorted(problems.items()):
        # The right is optional, and an answer that needs the owner says so itself.
        if reason != FORBIDDEN or (kind in asked and kind in unknown):
            notes.setdefault(reason, []).append(kind)
    return replace(
        snapshot,
        objects={**snapshot.objects, OtherObject: found},
        unread=snapshot.unread | unknown,
        notes=(
            *snapshot.notes,
            *(f"{why}: {join_names(kinds)}" for why, kinds in notes.items()),
        ),
    )


def _covers(done: set[_Reference], kind: str, namespace: str, name: str) -> bool:
    return any((kind, place, only) in done for place in (namespace, "") for only in (name, ""))


def _kinds_called(word: str, lister: Lister) -> Iterator[str]:
    """Yield the custom kinds that a word means, except those whose type has a status of its own."""
    if find_kind(word) in (None, *OPERATED):
        yield from (f"{kind.kind}.{kind.groups[0]}" for kind in lister.custom_kinds(word))


def _references(items: Iterable[Object], snapshot: Snapshot) -> Iterator[_Reference]:
    """Yield the custom owners of these objects, and of the workloads above them."""
    pending = list(items)
    seen = set[tuple[str, ...]]()
    for item in pending:  # the list grows
        for owner in item.metadata.owner_references:
            key = owner.api_version, owner.kind, item.namespace, owner.name
            if key in seen:
                continue
            seen.add(key)
            full = f"{owner.kind}.{owner.api_version.rpartition('/')[0]}".rstrip(".")
            kind = find_kind(full)
            if kind is not None and kind.type in POD_OWNERS:
                pending += filter(None, [snapshot.get(kind.type, "/".join(key[2:]))])
            elif is_custom(owner.api_version) and kind in (None, *OPERATED):
                yield full, item.namespace, owner.name
