"""Reads from a live cluster the Events and the custom owners that may explain a user's question.

For `kschedx why prod/api-7`, these are the pod's Events, the Warnings in "prod", and any custom
resource that owns the pod. `with_events_and_owners` adds them to a snapshot that already has the
pods and workloads. In this module, the namespace "" stands for all namespaces. For a user who
may read only some of them, `Lister.select` asks in each of those.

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

The requests for Events are sent in one wave, except those that depend on the result of another.

For these commands, `read.py` sends two more requests: for CronJobs, and for Leases except those of
nodes.

With 20,000 Events spread over the namespaces, `why` for one pod on 100 nodes took 1.8 s instead of
1.4 s, with the server on the same two cores. A request for the whole cluster scans all Events, and
takes longer.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain
from typing import Final, NamedTuple

from kschedx.base.errors import RIGHTS_HINT
from kschedx.base.record import replace
from kschedx.input.live.lister import LIST_FAILED, Lister, ListResult
from kschedx.input.live.owners import NamedTarget, custom_kinds_called, with_custom_owners
from kschedx.input.live.retries import FORBIDDEN
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.core import Namespace
from kschedx.model.api.event import Event
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.lease import NODE_LEASE_NAMESPACE, Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.snapshot.bare_names import BARE_KINDS, full_names
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.events import (
    FAILED_CREATE,
    PREEMPTED,
    SCALING,
    TRIGGERED_SCALE_UP,
    event_subjects,
    with_relevant_events,
    workloads_lacking_pods,
)
from kschedx.model.snapshot.kinds import BY_TYPE, POD_OWNERS, find_kind
from kschedx.model.snapshot.other_objects import without_unrelated_custom_objects
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unusual_pods import pending_pods

_MAX_PARALLEL: Final = 8
"""Maximum number of requests at a time. It is lower than for other kinds, to spare etcd."""
_MAX_REQUESTS_BY_UID: Final = 3
"""Maximum number of objects per namespace whose Events are requested one object at a time.

Such responses are much smaller. With more objects, one request lists the whole namespace.
"""
_MAX_REQUESTS: Final = 7
"""Maximum number of requests for Warnings and owners together, for one question."""
_MAX_WARNING_REQUESTS: Final = 4
"""How many of the `_MAX_REQUESTS` may be for Warnings.

The remaining three reach the top of almost any chain of custom owners.
"""
_MAX_OWNER_KINDS: Final = 30
"""Maximum number of requests for owners if the whole cluster is read, one for each kind."""
_MAX_NAME_PREFIX: Final = 40
"""Number of leading characters of a workload's name that are used to find its pods.

Generated pod names truncate a long workload name, but always keep this many characters.
"""
_WARNINGS: Final = "type=Warning"
_EVENT_KIND: Final = BY_TYPE[Event]
_WORKLOAD_AND_POD_KINDS: Final[tuple[type[Object], ...]] = (*POD_OWNERS, Pod)


class EventScope(NamedTuple):
    """The question for which Events and owners are read. By default, all Pending pods."""

    namespace: str | None = None
    target: str | None = None
    """The object that the user has named, such as "prod/api-7" or "deploy/web"."""
    everything: bool = False
    """Whether to read what any question may need, as a snapshot does."""
    preemptor: str = ""
    """The target of `preempt`. If it is a workload without a Pending pod, its victims are read."""

    def parse_target(self, snapshot: Snapshot) -> NamedTarget:
        """Split the target into its kind, namespace and name."""
        target = self.target or ""
        # A bare name such as "web" may be that of a workload or a node, and not of a pod.
        full_targets = full_names(snapshot, target, self.namespace, BARE_KINDS) if target else []
        first, *rest = (full_targets[0] if full_targets else target).split("/")
        kind = find_kind(first)
        namespace = self.namespace or ""
        if not rest:
            return NamedTarget("pod" if first else "", namespace, first)
        # "jobs/x" is the pod x in the namespace "jobs" if that pod exists, but may also mean a Job.
        if snapshot.get(Pod, target) is not None:
            return NamedTarget("pod", "" if kind else first, rest[0])
        if kind is BY_TYPE[Namespace]:
            return NamedTarget("", rest[0], "")
        if len(rest) > 1:  # KIND/NAMESPACE/NAME
            namespace = rest[0]
        return NamedTarget(first, namespace, rest[-1])


class _Request(NamedTuple):
    """A request for Events, with the arguments of `Lister.select`."""

    namespace: str
    selector: str = ""
    all_pages: bool = False


EventResults = Mapping[_Request, ListResult]
"""Requests for Events, with their results."""
_REMOVED_NODES: Final = _Request("default", "reason=RemovingNode")
_ALL_VICTIMS: Final = _Request("", f"reason={PREEMPTED}")


class _EventLists(dict[_Request, ListResult]):
    """The result of each request for Events. A request that has not been sent is sent on use."""

    def __init__(self, lister: Lister, wave: Iterable[_Request], known: EventResults) -> None:
        """Send the requests of `wave` together, so that they cost one round trip."""
        super().__init__(known)
        self._lister = lister
        in_parallel(self.__getitem__, list(dict.fromkeys(wave)), _MAX_PARALLEL)

    def __missing__(self, request: _Request) -> ListResult:
        namespace, selector, all_pages = request
        self[request] = self._lister.select(_EVENT_KIND, namespace, selector, all_pages=all_pages)
        return self[request]

    def events_of(self, requests: Iterable[_Request]) -> Mapping[str, Object]:
        """Return the Events of those requests that succeed."""
        lists = (self[request].objects or {} for request in requests)
        return {key: event for events in lists for key, event in events.items()}


class _Wanted(NamedTuple):
    """The objects and the namespaces whose Events may explain a question."""

    waiting: Mapping[str, Sequence[Object]]
    """The Pending pods and their unbound claims, for each namespace in which Events are read."""
    warning_namespaces: set[str]
    asked_namespaces: set[str]
    """The namespaces that the question is about."""

    def first_requests(self, namespace: str) -> list[_Request]:
        """Return the requests for a namespace that are needed whatever the others return."""
        if len(uids := self._uids(namespace)) > _MAX_REQUESTS_BY_UID or "" in uids:
            return [_Request(namespace, all_pages=True)]
        # An object that no scheduler has tried waits for a provisioner, a gate or a scheduler. The
        # Events of other objects show which pod runs that component.
        if not all(map(_was_tried_by_scheduler, self.waiting[namespace])):
            return [_Request(namespace)]
        return self.narrow_requests(namespace)

    def narrow_requests(self, namespace: str) -> list[_Request]:
        """Return a request for each waiting object of a namespace, and one for its Warnings."""
        selectors = [f"involvedObject.uid={uid}" for uid in sorted(self._uids(namespace))]
        if namespace in self.warning_namespaces:
            selectors.append(_WARNINGS)
        return [_Request(namespace, selector) for selector in selectors]

    def victim_requests(self) -> list[_Request]:
        """Return the request for the pods that a waiting or asked pod may replace, if any.

        A preempted pod is gone, so its Events can be found only by their reason.
        """
        waiting = chain.from_iterable(self.waiting.values())
        namespaces = {item.namespace for item in waiting if item.metadata.controller}
        namespaces |= (self.asked_namespaces & self.warning_namespaces) - {""}
        return _requests_by_reason(namespaces, PREEMPTED)

    def _uids(self, namespace: str) -> set[str]:
        # The Events of a static pod have another UID than its mirror pod, so no UID selects them.
        return {
            "" if MIRROR_POD_ANNOTATION in item.metadata.annotations else item.metadata.uid
            for item in self.waiting[namespace]
        }


class _Plan(NamedTuple):
    """What is read for a question."""

    subjects: list[Object]
    wanted: _Wanted
    reads_removals: bool
    reads_all_victims: bool
    scaling: list[_Request]

    def wave(self) -> Iterator[_Request]:
        """Return the requests that do not depend on each other's results."""
        return chain(
            *map(self.wanted.first_requests, sorted(self.wanted.waiting)),
            self.wanted.victim_requests(),
            [_REMOVED_NODES] if self.reads_removals else [],
            [_ALL_VICTIMS] if self.reads_all_victims else [],
            self.scaling,
        )


def _plan(snapshot: Snapshot, lister: Lister, scope: EventScope, target: NamedTarget) -> _Plan:
    kind_word, namespace, name = NamedTarget("", "", "") if scope.everything else target
    # "Troubled" objects are Pending pods, and workloads that have too few pods.
    lacking_pods = workloads_lacking_pods(snapshot) if snapshot.was_read(Pod) else []
    troubled = [*pending_pods(snapshot), *lacking_pods]
    subjects = _find_subjects(snapshot, troubled, kind_word, namespace, name)
    names_custom_kind = any(custom_kinds_called(kind_word, lister))
    has_troubled_subject = not {*map(id, subjects)}.isdisjoint(map(id, troubled))

    # The question is about the `asked_namespaces`, and Warnings are read in `warning_namespaces`.
    asked_namespaces = {item.namespace or "default" for item in subjects}
    # Without a known object to go by, take the stated namespace, or else all that may be read.
    if scope.everything or names_custom_kind or (subjects and not name):
        asked_namespaces = {namespace}
    warning_namespaces = set(asked_namespaces)
    if names_custom_kind or has_troubled_subject:
        warning_namespaces |= _troubled_namespaces(snapshot, troubled, asked_namespaces)
    # With too many namespaces, one request covers the whole cluster.
    if "" in asked_namespaces or len(asked_namespaces) >= _MAX_WARNING_REQUESTS:
        warning_namespaces = asked_namespaces = {""}
    elif len(warning_namespaces) > _MAX_WARNING_REQUESTS:
        warning_namespaces = asked_namespaces | {""}

    wanted = _Wanted(
        _waiting_objects(snapshot, subjects, warning_namespaces),
        warning_namespaces,
        asked_namespaces,
    )
    has_pending_subject = any(isinstance(item, Pod) and item.pending for item in subjects)
    reads_removals = (scope.everything or has_pending_subject) and snapshot.was_read(Node)
    reads_all_victims = _may_have_preempted(snapshot, scope)
    scaling = _scaling_requests(snapshot) if scope.everything or has_troubled_subject else []
    return _Plan(subjects, wanted, reads_removals, reads_all_victims, scaling)


def likely_events(older: Snapshot, lister: Lister, scope: EventScope) -> EventResults:
    """Request the Events that a question would need in a slightly older state of the cluster.

    A follower has such a state at once, so they can be read while it catches up.
    """
    lists = _EventLists(lister, _plan(older, lister, scope, scope.parse_target(older)).wave(), {})
    return {request: it for request, it in lists.items() if it.failure_reason != LIST_FAILED}


def with_events_and_owners(
    snapshot: Snapshot, lister: Lister, scope: EventScope, known: EventResults
) -> Snapshot:
    """Return the snapshot with the Events and the owners of the pods and workloads in `scope`.

    A request that fails or is cut off adds a note to the snapshot instead of raising an error.
    The requests in `known` are not sent again.
    """
    target = scope.parse_target(snapshot)
    plan = _plan(snapshot, lister, scope, target)
    subjects, wanted, reads_removals, reads_all_victims, scaling = plan
    lists = _EventLists(lister, plan.wave(), known)
    snapshot = _with_events(snapshot, lists, wanted)
    if reads_removals:
        snapshot = _with_removed_nodes(snapshot, lister, lists.events_of([_REMOVED_NODES]).values())
    if reads_all_victims:
        snapshot = _with_victims(snapshot, lists[_ALL_VICTIMS])
    snapshot = snapshot.with_objects(lists.events_of(scaling).values())

    if scope.everything:
        subjects += (
            item for kind in _WORKLOAD_AND_POD_KINDS for item in snapshot.all(kind).values()
        )
        max_requests = _MAX_OWNER_KINDS
    else:
        max_requests = _MAX_REQUESTS - len(wanted.warning_namespaces)
    snapshot = with_custom_owners(
        snapshot, lister, subjects, target, max_requests, everything=scope.everything
    )
    is_for_cron_job = not scope.everything and find_kind(target[0]) is BY_TYPE[CronJob]
    if is_for_cron_job and not snapshot.was_read(CronJob):
        hint = "try again later" if CronJob.kind_name in lister.failed_reads else RIGHTS_HINT
        note = f"CronJobs could not be listed, so only their Jobs are known; {hint}"
        snapshot = replace(snapshot, notes=(*snapshot.notes, note))
    snapshot = with_relevant_events(snapshot)
    if not scope.target:
        snapshot, _ = without_unrelated_custom_objects(snapshot)
    return snapshot


def _troubled_namespaces(
    snapshot: Snapshot, troubled: Sequence[Object], asked_namespaces: set[str]
) -> set[str]:
    """Return the namespaces whose Warnings may explain a pod in the `asked_namespaces`.

    A pod may wait for an agent that is itself stuck in another namespace. The Events of
    cluster-scoped objects, such as nodes, are in "default".
    """
    namespaces = {"default", *(item.namespace for item in troubled)}
    if len(asked_namespaces | namespaces) <= _MAX_WARNING_REQUESTS:
        return namespaces
    # All Events of a cluster are slow to scan, so first try to get by with fewer namespaces.
    return {"default", *(item.namespace for item in troubled if _needs_events(item, snapshot))}


def _covering_namespace(namespaces: set[str]) -> str:
    """Return the namespace for one request that covers all of these: the only one, or else ""."""
    return "" if len(namespaces) > 1 else min(namespaces)


def _requests_by_reason(namespaces: set[str], reason: str) -> list[_Request]:
    """Return one request for the Events with this reason in these namespaces; none for none."""
    return [_Request(_covering_namespace(namespaces), f"reason={reason}")] if namespaces else []


def _may_have_preempted(snapshot: Snapshot, scope: EventScope) -> bool:
    """Return whether `preempt` names a workload without a Pending pod.

    Such a workload may already have preempted others, in any namespace.
    """
    if not scope.preemptor:
        return False
    kind_word, namespace, name = EventScope(scope.namespace, scope.preemptor).parse_target(snapshot)
    subjects = _find_subjects(snapshot, (), kind_word, namespace, name)
    pods = [item for item in subjects if isinstance(item, Pod)]
    names_a_pod = any(pod.name == name for pod in pods)
    has_unscheduled_pod = any(pod.pending and not pod.spec.node_name for pod in pods)
    return bool(pods) and not names_a_pod and not has_unscheduled_pod


def _with_victims(snapshot: Snapshot, result: ListResult) -> Snapshot:
    """Add the Events on preempted pods, or a note on why they were not read."""
    if result.objects is None:
        return replace(snapshot, notes=(*snapshot.notes, f"{result.failure_reason}: events"))
    return snapshot.with_objects(result.objects.values())


def _with_removed_nodes(snapshot: Snapshot, lister: Lister, events: Collection[Object]) -> Snapshot:
    """Add the Events on removed nodes, and the Lease of the node that was removed last.

    That Lease shows whether the kubelet still runs. If the cluster has no nodes and no such
    Events, all Leases of nodes are added.
    """
    removals = sorted(
        (event.last_seen_at, event.involved_object.name)
        for event in events
        if isinstance(event, Event)
    )
    missing_nodes = [name for _, name in removals if name not in snapshot.all(Node)]
    leases: Iterable[Object] = ()
    if missing_nodes or not snapshot.all(Node):
        selector = f"metadata.name={missing_nodes[-1]}" if missing_nodes else ""
        leases = (
            lister.select(BY_TYPE[Lease], NODE_LEASE_NAMESPACE, selector).objects or {}
        ).values()
    return snapshot.with_objects([*events, *leases])


def _scaling_requests(snapshot: Snapshot) -> list[_Request]:
    """Return the request for the Events that show which Deployments have grown, if any."""
    deployments = snapshot.all(Deployment).values()
    # At generation 1, a Deployment's spec, with its replicas, has never been changed.
    namespaces = {item.namespace for item in deployments if item.metadata.generation > 1}
    return _requests_by_reason(namespaces, SCALING)


def with_creation_failures(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the FailedCreate Events of workloads that lack pods and have no condition to say why."""
    lacking_pods = workloads_lacking_pods(snapshot) if snapshot.was_read(Pod) else []
    rolling_out = (
        daemon_set
        for daemon_set in snapshot.all(DaemonSet).values()
        if daemon_set.has_pods_to_update
    )
    namespaces = {
        workload.namespace
        for workload in (*lacking_pods, *rolling_out)
        if not workload.reports_refused_pods
    }
    if not namespaces:
        return snapshot
    namespace = _covering_namespace(namespaces)
    result = lister.select(_EVENT_KIND, namespace, f"reason={FAILED_CREATE}")
    if result.objects is None:
        return replace(
            snapshot.with_unreadable(Event.kind_name),
            notes=(*snapshot.notes, f"{result.failure_reason}: events"),
        )
    return with_relevant_events(snapshot.with_objects(result.objects.values()))


def _find_subjects(
    snapshot: Snapshot, troubled: Sequence[Object], kind_word: str, namespace: str, name: str
) -> list[Object]:
    """Return the objects that a question about this kind, namespace and name may concern.

    `troubled` has the Pending pods and the workloads that lack pods. Without a name, the question
    is about those in the namespace.
    """
    kind = find_kind(kind_word)
    troubled = [item for item in troubled if namespace in ("", item.namespace)]
    if not name:
        return list(troubled)
    if kind is not None and kind.type in (Node, PersistentVolumeClaim, PodDisruptionBudget):
        named = [item for item in snapshot.all(kind.type).values() if item.name == name]
        # A node has the namespace "", and so concerns the troubled objects of all namespaces.
        namespaces = {item.namespace for item in named}
        return [*named, *(item for item in troubled if namespaces & {"", item.namespace})]
    if kind is BY_TYPE[HorizontalPodAutoscaler]:  # the question is about the scaled workload
        scalers = snapshot.all(HorizontalPodAutoscaler).values()
        for scaler in (item for item in scalers if item.name == name):
            target = scaler.spec.scale_target_ref
            if namespace in ("", scaler.namespace) and find_kind(target.kind) is not kind:
                return _find_subjects(
                    snapshot, troubled, target.kind, scaler.namespace, target.name
                )
    # The named object is neither a pod nor a workload.
    is_other_kind = kind is None or kind.type not in _WORKLOAD_AND_POD_KINDS
    matches = _find_by_name_prefix(snapshot, namespace, name, with_owned=is_other_kind)
    if kind is None:
        has_match = bool(matches)
    else:
        has_match = any(isinstance(item, Pod) and item.pending for item in matches)
    # The pods of a pod group or of a queue can have any names, so any troubled pod may be meant.
    return [*matches, *troubled] if is_other_kind and not has_match else matches


def _find_by_name_prefix(
    snapshot: Snapshot, namespace: str, name: str, *, with_owned: bool
) -> list[Object]:
    """Return the workloads and pods whose names begin with `name`, as those of its pods do.

    With `with_owned`, the name of each object that has an owner called `name` is a prefix too.
    """
    matches: list[Object] = []
    prefixes = {name[:_MAX_NAME_PREFIX]}
    # Pods come last, when the prefixes of all workloads are known.
    for kind in _WORKLOAD_AND_POD_KINDS:
        items = snapshot.within(kind, namespace).values()
        if with_owned:
            for item in items:
                if any(owner.name == name for owner in item.metadata.owner_references):
                    prefixes.add(item.name[:_MAX_NAME_PREFIX])
        any_prefix = tuple(prefixes)
        matches += (item for item in items if item.name.startswith(any_prefix))
    return matches


def _waiting_objects(
    snapshot: Snapshot, subjects: Iterable[Object], namespaces: set[str]
) -> dict[str, list[Object]]:
    """Return the Pending `subjects` and their claims by namespace, with all of `namespaces`."""
    waiting: dict[str, list[Object]] = {namespace: [] for namespace in namespaces}
    pods = (subject for subject in subjects if isinstance(subject, Pod))
    for item in event_subjects(pods, snapshot):
        waiting.setdefault(item.namespace, []).append(item)
    return waiting


def _with_events(snapshot: Snapshot, lists: _EventLists, wanted: _Wanted) -> Snapshot:
    """Add all Events of the Pending pods and their claims, and the Warnings of some namespaces.

    If RBAC forbids a request, that gets a note only in a namespace that the question is about, or
    in one with one of the Pending pods.
    """
    waiting, _, asked_namespaces = wanted
    read = partial(_read_events, lists, wanted)
    events: dict[str, Object] = {}
    notes = set()
    unread = set()
    read_namespaces = set()
    lacks_warnings = False
    for result in chain.from_iterable(in_parallel(read, sorted(waiting), _MAX_PARALLEL)):
        events.update(result.objects or {})
        if result.objects is not None:
            read_namespaces.add(result.namespace)
            if result.failure_reason:  # the list was cut off
                lacks_warnings = True
                notes.add(
                    f"{result.failure_reason} Warnings of {result.namespace or 'all namespaces'}"
                )
        elif (
            result.failure_reason != FORBIDDEN
            or result.namespace in asked_namespaces
            or waiting[result.namespace]
        ):
            notes.add(f"{result.failure_reason}: events")
            unread.add(Event.kind_name)

    events.update(lists.events_of(wanted.victim_requests()))
    # Cluster Autoscaler does not say which node group is at its maximum. The scale-ups for other
    # replicas show that.
    at_maximum = {event.namespace for event in events.values() if _reports_maximum(event)}
    events.update(lists.events_of(_requests_by_reason(at_maximum, TRIGGERED_SCALE_UP)))
    coverage = snapshot.coverage.with_unreadable(unread)
    coverage = coverage.with_omission(Omission.SOME_WARNINGS, applies=lacks_warnings)
    read_in = {**(coverage.namespaces_read or {}), Event.kind_name: frozenset(read_namespaces)}
    return replace(
        snapshot,
        objects={**snapshot.objects, Event: events},
        coverage=replace(coverage, namespaces_read=read_in),
        notes=(*snapshot.notes, *sorted(notes)),
    )


def _reports_maximum(event: Object) -> bool:
    """Return whether an Event says that Cluster Autoscaler has a node group at its maximum."""
    if not isinstance(event, Event) or event.reason != "NotTriggerScaleUp":
        return False
    return any(phrase.meaning is Meaning.MAX_SIZE for phrase in phrases_in(event.message))


def _read_events(lists: _EventLists, wanted: _Wanted, namespace: str) -> list[ListResult]:
    """Return the results for one namespace, and send narrower requests for a list that is cut off.

    A result that has both objects and a reason was cut off.
    """
    results = []
    requests = wanted.first_requests(namespace)
    for request in requests:  # the loop appends to this list
        result = lists[request]
        is_cut_off = bool(result.objects and result.failure_reason)
        if is_cut_off and request == _Request(namespace):
            requests += wanted.narrow_requests(namespace)
            result = replace(result, failure_reason="")  # with these, it needs no note
        # The part that was cut off may have the only sign of why a pod is not created.
        elif is_cut_off and request.selector == _WARNINGS:
            requests += _requests_by_reason({namespace}, FAILED_CREATE)
        results.append(result)
    return results


def _needs_events(item: Object, snapshot: Snapshot) -> bool:
    """Return whether only Events can explain a Pending pod, or a workload that lacks pods.

    That is not so for a pod whose status has the scheduler's reason, and whose claims are all
    bound.
    """
    if not isinstance(item, Pod) or item.spec.node_name or not _was_tried_by_scheduler(item):
        return True
    return any(subject is not item for subject in event_subjects([item], snapshot))


def _was_tried_by_scheduler(item: Object) -> bool:
    """Return whether the object is a pod that a scheduler has already placed or rejected."""
    if not isinstance(item, Pod) or item.spec.scheduling_gates:
        return False
    return bool(item.spec.node_name or item.condition("PodScheduled"))
