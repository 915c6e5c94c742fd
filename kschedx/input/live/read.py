"""Reading of a live cluster into a Snapshot, several kinds in parallel, as far as RBAC allows.

`read_cluster` collects the objects from which a command computes its answer. Up to 32 lists are
requested at a time, besides the pods, ReplicaSets and nodes, which do not wait for discovery. If a
kind cannot be read, reading continues with a note to the user, and the rules that need this kind
are not checked. If the server refuses to list all pods, only the namespaces that the user asks
about are read: see `own_namespaces.py`.

There is no note for the kinds in `kinds.ADD_ONS`, such as CronJobs, Leases, webhooks, and the kinds
of operators, of Argo Rollouts and of Kueue. Only the answers that need such a kind say "not
checked", or what they assume.

The settings in operators' resources are not read for `why` about a pod, or for `score` and
`queues`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from functools import cache, partial
from operator import call
from typing import Any, Final

from kschedx.base.caching import cached_for_last
from kschedx.base.deferred import DeferredClass
from kschedx.base.errors import RIGHTS_HINT, KschedxError
from kschedx.base.record import replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.input.live.discovery import Discovery
from kschedx.input.live.lister import (
    ESSENTIAL_KINDS,
    Lister,
    ListResult,
    PodListener,
    ResultsByType,
)
from kschedx.input.live.nearby import (
    EventScope,
    likely_events,
    with_creation_failures,
    with_events_and_owners,
)
from kschedx.input.live.retries import FORBIDDEN, Transport
from kschedx.input.live.threads import in_background, in_parallel
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.optional import CLUSTER_QUEUE, KUEUE_CONFIG_MAP, QUEUE, VOLCANO_CONFIG_MAP
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.scheduling import KubePodGroup, KubeWorkload
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.coverage import InputCoverage, Omission
from kschedx.model.snapshot.on_demand import read_so_far
from kschedx.model.snapshot.quoted_commands import with_commands_hidden
from kschedx.model.snapshot.served_api import UNKNOWN_API, ServedApi
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.input.live.follower import Follower
lazy from kschedx.input.live.own_namespaces import (
    find_readable,
    read_forbidden_kinds,
    read_in_namespaces,
)
lazy from kschedx.input.live.replica_sets import ReplicaSetReader

_MAX_KINDS_NAMED: Final = 3
"""Maximum number of unread kinds that one note lists by name."""
_LARGEST_FIRST: Final = ("pods", "replicasets", "nodes", "controllerrevisions", "jobs")
"""The kinds whose lists usually take longest, and which are therefore requested first."""
_GANG_REFERENCES: Final[Mapping[type[Object], Callable[[PodSpec], object]]] = frozendict() | {
    KubePodGroup: lambda spec: spec.scheduling_group,
    KubeWorkload: lambda spec: spec.workload_ref,
}
"""For each gang scheduling kind, the field by which a pod refers to such an object."""
_ON_DEMAND: Final = (Event, OtherObject, PodMetrics, *_GANG_REFERENCES)
"""The kinds that are not listed with the others, but only if the answer needs them."""
_CONFIG_MAPS: Final[Mapping[object, str]] = frozendict() | {
    QUEUE: VOLCANO_CONFIG_MAP,
    CLUSTER_QUEUE: KUEUE_CONFIG_MAP,
    Node: STATUS_CONFIG_MAP,
}
"""The ConfigMap that is read if a kind has objects: schedulers' settings, autoscaler's status."""


class _Lists:
    """Lists kinds in the whole cluster, each as early as it can be requested."""

    def __init__(self, lister: Lister) -> None:
        self._lister = lister
        self._started: dict[object, Future[ListResult]] = {}
        self._config_maps: dict[object, ListResult] = {}

    def start_longest(self, replica_sets: ReplicaSetReader | None) -> None:
        """Begin the long lists that every cluster serves, which need not wait for discovery."""
        longest: tuple[type[Object], ...] = Pod, ReplicaSet, Node
        reads = {kind: partial(self._read, kinds.BY_TYPE[kind]) for kind in longest}
        if replica_sets is not None:
            reads[ReplicaSet] = partial(replica_sets.read, reads[ReplicaSet])
        self._started = {kind: in_background(read) for kind, read in reads.items()}

    def read_all(self, wanted: Iterable[kinds.Kind]) -> ResultsByType:
        """List these kinds in parallel."""
        order = {plural: rank for rank, plural in enumerate(_LARGEST_FIRST)}
        largest_first = sorted(wanted, key=lambda kind: order.get(kind.plural, len(order)))
        started, self._started = self._started, {}
        others = [kind for kind in largest_first if kind.type_or_deferred not in started]
        results = in_parallel(self._read, others, self._lister.connections)
        results += (future.result() for future in started.values())
        return {result.kind.type_or_deferred: result for result in results}

    def config_maps(self) -> list[ListResult]:
        """Return the results for the `_CONFIG_MAPS` of the kinds that have been listed."""
        return [self._config_maps[kind] for kind in _CONFIG_MAPS if kind in self._config_maps]

    def _read(self, kind: kinds.Kind) -> ListResult:
        result = self._lister.read(kind)
        if result.objects and (name := _CONFIG_MAPS.get(kind.type_or_deferred)):
            config_maps = self._lister.read(kinds.BY_TYPE[ConfigMap], name)
            self._config_maps[kind.type_or_deferred] = config_maps
        return result


def read_cluster(  # noqa: PLR0913 - what a command needs of the cluster
    cluster: Transport,
    *,
    essential: Collection[type[Object]] = ESSENTIAL_KINDS,
    namespaces: Sequence[str] = (),
    default_namespace: str = "default",
    progress: OnProgress = no_progress,
    events: EventScope | None = None,
    with_operators: bool = True,
    listener: PodListener | None = None,
    follower: Follower | None = None,
    api_of: Callable[[Discovery], ServedApi] = lambda _: UNKNOWN_API,
    replica_sets: ReplicaSetReader | None = None,
) -> Snapshot:
    """Read every object that affects scheduling, without applying kschedx's defaults.

    The snapshot's coverage has the kinds that cannot be read, and says if the reason is a passing
    one. Raises KschedxError if the server cannot be used, or if a kind in `essential` cannot be
    read.

    RBAC may forbid listing all pods. Then only those of `namespaces` are read in which it allows
    that, or `default_namespace` if they turn out to be the names of kinds.

    `events` says for which pods to read Events. With None, only the Events on pods that could not
    be created are read. Operators' custom resources are read only if `with_operators` is set.
    The lists that a `follower` has are not requested. With `replica_sets`, that kind is read on
    demand.
    """
    lister = Lister(cluster, progress=progress, listener=listener, follower=follower)
    lists = _Lists(lister)
    if follower is None:  # a follower has to catch up before a list is taken from it
        lists.start_longest(replica_sets)
    older = follower.snapshot() if follower else None
    if events is None or older is None:
        (version, taken_at), known_events = lister.begin(), {}
    else:
        steps: list[Callable[[], Any]] = [
            lister.begin,
            partial(likely_events, older, Lister(cluster), events),
        ]
        (version, taken_at), known_events = in_parallel(call, steps, len(steps))
    skipped = _kinds_to_skip(lister, with_events=events is not None, with_operators=with_operators)
    wanted = (
        kind
        for kind in kinds.ALL
        if not kind.only_names and kind.type_or_deferred not in _ON_DEMAND
    )
    results = lists.read_all(kind for kind in wanted if kind not in skipped)
    results = _read_own_namespaces(lister, results, namespaces, default_namespace)
    results |= _read_gang_kinds(lister, lists, results)
    all_results = [*results.values(), *lists.config_maps()]

    # Even a command that needs no particular kind fails if not a single object was read.
    if not (essential or lister.only_namespaces or any(result.objects for result in all_results)):
        essential = ESSENTIAL_KINDS
    for kind in essential:
        if results[kind].objects is None:
            raise _forbidden_error(
                cluster.display_name, results[kind], namespaces if kind is Pod else ()
            )

    coverage = InputCoverage(
        unrequested_kinds=frozenset(kind.name for kind in skipped),
        only_namespaces=tuple(sorted(lister.only_namespaces)),
    )
    snapshot = Snapshot(
        coverage=coverage, version=version, taken_at=taken_at, original_documents=lister.originals
    )
    snapshot = _add_lists(snapshot, all_results)
    if replica_sets is not None:
        snapshot = replica_sets.completed(snapshot)
    if events is None:
        snapshot = with_creation_failures(snapshot, lister)
    else:
        snapshot = with_events_and_owners(snapshot, lister, events, known_events)
    snapshot = with_commands_hidden(_with_gitops_applications(snapshot, lister))
    coverage = replace(snapshot.coverage, failed_reads=lister.failed_reads)
    api = api_of(lister.served) if lister.served else UNKNOWN_API
    return replace(snapshot, coverage=coverage, api=api, is_from_api_server=True)


def _kinds_to_skip(lister: Lister, *, with_events: bool, with_operators: bool) -> list[kinds.Kind]:
    """Return the kinds that the cluster may have, but that this command does not list."""
    skipped = []
    for kind in kinds.OPERATOR_KINDS:
        is_wanted = with_operators and kind.is_read_from_cluster
        if not is_wanted and not lister.is_absent(kind):
            skipped.append(kind)
    # Only a change that touches a link needs these, and asks for them later.
    skipped += (kind for kind in kinds.LISTED_LINK_ENDS if not lister.is_absent(kind))
    if not with_events:  # like Events, Leases are needed only to explain why a pod waits
        skipped.append(kinds.BY_TYPE[Lease])
    if not with_events and not with_operators:  # otherwise a simulated change may write a CronJob
        skipped.append(kinds.BY_TYPE[CronJob])
    if lister.served and lister.served.versions(kinds.BY_TYPE[PodMetrics]):
        skipped.append(kinds.BY_TYPE[PodMetrics])  # an answer asks for the few that it needs
    return skipped


def _read_own_namespaces(
    lister: Lister, cluster_wide: ResultsByType, namespaces: Sequence[str], default_namespace: str
) -> ResultsByType:
    """Read single namespaces if the whole cluster is forbidden, and tell `lister` of them."""
    forbidden = {
        kind for kind, result in cluster_wide.items() if result.failure_reason == FORBIDDEN
    }
    # A user who may list all pods but no nodes may still know only the workloads of a namespace.
    if not namespaces or not (Pod in forbidden or {Node, Deployment} <= forbidden):
        return cluster_wide
    kind = kinds.BY_TYPE[Pod if Pod in forbidden else Deployment]
    readable = find_readable(lister, kind, namespaces)
    # In a target such as "ledger/x", what looked like a namespace may be a custom kind.
    names_kind = any(map(lister.custom_kinds, namespaces))
    if not readable and names_kind and default_namespace not in namespaces:
        readable = find_readable(lister, kind, [default_namespace])
    lister.only_namespaces = list(readable)
    return read_in_namespaces(lister, cluster_wide, kind, readable) if readable else cluster_wide


def _read_gang_kinds(lister: Lister, lists: _Lists, results: ResultsByType) -> ResultsByType:
    """List the gang scheduling kinds that the pods in `results` need."""
    gangs = lists.read_all(_gang_kinds(lister, results))
    if not lister.only_namespaces:
        return gangs
    return gangs | read_forbidden_kinds(lister, gangs.values(), lister.only_namespaces)


def _gang_kinds(lister: Lister, results: ResultsByType) -> Iterator[kinds.Kind]:
    """Yield the installed gang scheduling kinds, PodGroup and Workload, that unscheduled pods name.

    These are kube-scheduler's own kinds, not Volcano's.
    """
    pods = (results[Pod].objects or {}).values()
    for gang_type, reference in _GANG_REFERENCES.items():
        kind = kinds.BY_TYPE[gang_type]
        specs = (pod.spec for pod in pods if isinstance(pod, Pod) and not pod.spec.node_name)
        if not lister.is_absent(kind) and any(reference(spec) is not None for spec in specs):
            yield kind


def _forbidden_error(
    cluster_name: str, result: ListResult, tried_namespaces: Sequence[str]
) -> KschedxError:
    """Return the error to raise when the API server has denied a list request.

    `tried_namespaces` names the namespaces that were tried after the cluster-wide request failed.
    """
    plural = result.kind.plural
    reason = result.failure_reason
    if tried_namespaces:
        return KschedxError(
            "forbidden",
            (
                f"{cluster_name}: listing {plural} is {reason} in all namespaces, "
                f"and in {' and '.join(tried_namespaces)}"
            ),
            hint=f"name a namespace that you may read with -n NAME, or ask for more: {RIGHTS_HINT}",
        )
    return KschedxError(
        "forbidden",
        f"{cluster_name}: listing {plural} in all namespaces is {reason}",
        hint=f"{RIGHTS_HINT}. why, try and check also work with rights in one namespace",
    )


def _add_lists(snapshot: Snapshot, results: Sequence[ListResult]) -> Snapshot:
    """Return the snapshot with the listed objects, and notes on kinds that were not read."""
    objects: dict[type[Object], Mapping[str, Object]] = {}
    unread_by_reason: dict[str, set[str]] = {}
    for result in sorted(results, key=lambda result: kinds.ALL.index(result.kind)):
        kind = result.kind
        if result.objects is None:
            if kind not in kinds.ADD_ONS:  # an answer that needs an add-on says so itself
                unread_by_reason.setdefault(result.failure_reason, set()).add(kind.plural)
        # `kind.type` imports the module of a DeferredClass, which an empty list is not worth.
        elif result.objects or not isinstance(kind.type_or_deferred, DeferredClass):
            earlier = objects.get(kind.type)
            objects[kind.type] = {**earlier, **result.objects} if earlier else result.objects
    notes = {reason: _unread_note(reason, plurals) for reason, plurals in unread_by_reason.items()}
    unreadable_kinds = frozenset(result.kind.name for result in results if result.objects is None)
    # The last line of the answer then says what could not be read.
    is_in_last_line = FORBIDDEN in notes and (
        snapshot.coverage.only_namespaces or "nodes" in unread_by_reason[FORBIDDEN]
    )
    coverage = replace(
        snapshot.coverage,
        complete=not snapshot.coverage.only_namespaces,
        namespaces_read={
            kind.kind_name: _namespace_finder(kind.kind_name)(read_so_far(items))
            for kind, items in objects.items()
            if items
        },
        unreadable_kinds=unreadable_kinds,
    )
    lacks_pods = bool(coverage.only_namespaces) and Node.kind_name not in unreadable_kinds
    return replace(
        snapshot,
        objects=objects,
        coverage=coverage.with_omission(Omission.SOME_PODS, applies=lacks_pods),
        notes=tuple(notes[reason] for reason in sorted(notes)),
        minor_notes=frozenset([notes[FORBIDDEN]] if is_in_last_line else ()),
    )


@cache
def _namespace_finder(_kind: str) -> Callable[[Mapping[str, Object]], frozenset[str]]:
    """Return what finds the namespaces of a kind's list, which a follower may give again."""
    return cached_for_last(
        lambda items: frozenset([it.metadata.namespace for it in items.values()])
    )


def _unread_note(reason: str, plurals: Collection[str]) -> str:
    """Return the note on kinds that were not read.

    Of many kinds, the note names only one: nodes or pods, if they are among them.
    """
    if len(plurals) <= _MAX_KINDS_NAMED:
        return f"{reason}: {', '.join(sorted(plurals))}"
    first = min(plurals, key=lambda plural: (plural not in ("pods", "nodes"), plural))
    note = f"{reason}: {first} and {len(plurals) - 1} more kinds (-v lists them)"
    return f"{note}; {RIGHTS_HINT}" if reason == FORBIDDEN else note


def _with_gitops_applications(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add GitOps applications, such as Flux's HelmReleases, with one request per installed kind.

    They show whether the tool would undo a `kubectl patch`. The right to list them is optional:
    without it, a suggested fix says that its patch may be undone.
    """
    for rule in DRIFT_RULES.values():
        installed_kinds = lister.custom_kinds(rule.kind) if rule.kind else []
        if not installed_kinds:
            continue
        result = lister.select(installed_kinds[0], "")
        applications = []
        for key, item in (result.objects or {}).items():
            # With None, the application's spec leaves it unclear, so it is of no use here.
            if not isinstance(item, OtherObject) or item.undoes_patches is None:
                continue
            if key not in snapshot.all(OtherObject):
                # Drop the status, because an error of Helm may quote a secret value.
                applications.append(replace(item, status=GenericStatus()))
        snapshot = snapshot.with_objects(applications)
    return snapshot
