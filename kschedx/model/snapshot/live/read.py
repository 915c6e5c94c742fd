"""Reading of a live cluster into a Snapshot, several kinds in parallel, as far as RBAC allows.

Up to 32 lists are requested at a time. If a kind cannot be read, reading continues with a note, and
the rules that need this kind are not checked. If the server refuses to list all pods or all nodes,
only the namespace of the question is read.

There is no note for the kinds in `kinds.ADD_ONS`, such as CronJobs, Leases, webhooks, and the kinds
of operators, of Argo Rollouts and of Kueue. Only the answers that need such a kind say "not
checked", or what they assume.

The settings in operators' resources are not read for `why` about a pod, or for `score` and
`queues`.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from kschedx.base.deferred import DeferredClass
from kschedx.base.errors import RIGHTS_HINT, KschedxError
from kschedx.base.record import replace
from kschedx.base.words import OnProgress, no_progress
from kschedx.model.api.cluster_autoscaler import STATUS_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.event import Event
from kschedx.model.api.lease import Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.metrics import PodMetrics
from kschedx.model.api.node import Node
from kschedx.model.api.optional import CLUSTER_QUEUE, KUEUE_MAP, QUEUE, VOLCANO_MAP
from kschedx.model.api.other_object import GenericStatus, OtherObject
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.scheduling import KubePodGroup, KubeWorkload
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot import kinds
from kschedx.model.snapshot.live.lister import (
    ESSENTIAL,
    FORBIDDEN,
    Lister,
    ListResult,
    PodListener,
    Transport,
)
from kschedx.model.snapshot.live.nearby import EventScope, with_creation_failures, with_nearby
from kschedx.model.snapshot.live.threads import in_parallel
from kschedx.model.snapshot.snapshot import Snapshot

_MAX_KINDS_NAMED: Final = 3
_LARGEST_FIRST: Final = ("pods", "replicasets", "nodes", "controllerrevisions", "jobs")
_GANG_REFERENCES: Final[Mapping[type[Object], Callable[[PodSpec], object]]] = {
    KubePodGroup: lambda spec: spec.scheduling_group,
    KubeWorkload: lambda spec: spec.workload_ref,
}
_ON_DEMAND: Final = (Event, OtherObject, PodMetrics, *_GANG_REFERENCES)
"""The kinds that are read only if a Pending pod needs them."""

_ByType = dict[object, ListResult]
"""The lists by the `source` of their kinds."""


def read_cluster(  # noqa: PLR0913 - what a command needs of the cluster
    cluster: Transport,
    *,
    essential: Collection[type[Object]] = ESSENTIAL,
    namespaces: Sequence[str] = (),
    default_namespace: str = "default",
    progress: OnProgress = no_progress,
    events: EventScope | None = None,
    with_operators: bool = True,
    listener: PodListener | None = None,
) -> Snapshot:
    """Read every object that affects scheduling, without applying kschedx's defaults.

    Kinds that cannot be read are listed in `Snapshot.unread`. RBAC may forbid listing pods or nodes
    cluster-wide. In that case, each forbidden kind is read only in `namespaces`, or in
    `default_namespace` if they turn out to be kinds. Raises KschedxError if the server cannot be
    used, or if a kind in `essential` cannot be read. Events are read for the pods in `events`, or
    else only those about refused pods. Operators' resources are read only `with_operators`.
    """
    lister = Lister(cluster, progress=progress, listener=listener)
    version, taken_at = lister.version()
    lister.discover()
    skipped = [
        kind
        for kind in kinds.OPERATED
        if not ((with_operators and kind.listed) or lister.is_absent(kind))
    ]
    if events is None:  # only an explanation needs them
        skipped.append(kinds.BY_TYPE[Lease])
    if events is None and not with_operators:  # a change may write one
        skipped.append(kinds.BY_TYPE[CronJob])
    if lister.served and lister.served.versions(kinds.BY_TYPE[PodMetrics]):
        skipped.append(kinds.BY_TYPE[PodMetrics])  # an answer asks for the few that it needs
    wanted = (kind for kind in kinds.ALL if not kind.only and kind.source not in _ON_DEMAND)
    whole = _read_all(lister, (kind for kind in wanted if kind not in skipped))
    whole |= _read_all(lister, _gang_kinds(lister, whole))
    snapshot = Snapshot(version=version, taken_at=taken_at, originals=lister.originals)
    config_maps = in_parallel(
        partial(lister.read, kinds.BY_TYPE[ConfigMap]),
        list(_config_maps(whole)),
        lister.connections,
    )
    no_replay = any(whole[kind].reason == FORBIDDEN for kind in ESSENTIAL)
    partly = list(_read_in(namespaces, lister, whole)) if no_replay else []
    if no_replay and not partly and any(map(lister.custom_kinds, namespaces)):  # "ledger/x"
        partly = list(_read_in([default_namespace], lister, whole))
    narrowed = {one.kind.source for one in partly}
    listed = [*(whole[kind] for kind in whole if kind not in narrowed), *partly, *config_maps]
    for kind in essential or ([] if any(one.objects for one in listed) else ESSENTIAL):
        if whole[kind].objects is None and kind not in narrowed:
            raise _refusal(cluster.shown, whole[kind], namespaces if kind is Pod else ())
    snapshot = _add_lists(snapshot, listed)
    snapshot = replace(snapshot, not_asked=frozenset(kind.name for kind in skipped))
    snapshot = _mark_partial(snapshot, partly) if partly else snapshot
    if events is None:
        snapshot = with_creation_failures(snapshot, lister)
    else:
        snapshot = with_nearby(snapshot, lister, events)
    return replace(_with_applications(snapshot, lister), as_stored=True)


def _read_all(lister: Lister, wanted: Iterable[kinds.Kind], namespace: str = "") -> _ByType:
    order = {plural: place for place, plural in enumerate(_LARGEST_FIRST)}
    largest_first = sorted(wanted, key=lambda kind: order.get(kind.plural, len(order)))
    found = in_parallel(
        partial(lister.read, namespace=namespace), largest_first, lister.connections
    )
    return {one.kind.source: one for one in found}


def _gang_kinds(lister: Lister, listed: _ByType) -> Iterator[kinds.Kind]:
    """Yield the installed gang scheduling kinds, PodGroup and Workload, that unscheduled pods name.

    These are kube-scheduler's own kinds, not Volcano's.
    """
    pods = (listed[Pod].objects or {}).values()
    for gang_type, reference in _GANG_REFERENCES.items():
        kind = kinds.BY_TYPE[gang_type]
        specs = (pod.spec for pod in pods if isinstance(pod, Pod) and not pod.spec.node_name)
        if not lister.is_absent(kind) and any(reference(spec) is not None for spec in specs):
            yield kind


def _config_maps(listed: _ByType) -> Iterator[str]:
    """Yield the names of the ConfigMaps to read: schedulers' settings and autoscaler status."""
    if listed[QUEUE].objects:
        yield VOLCANO_MAP
    if listed[CLUSTER_QUEUE].objects:
        yield KUEUE_MAP
    if listed[Node].objects:
        yield STATUS_MAP


def _read_in(namespaces: Sequence[str], lister: Lister, whole: _ByType) -> Iterator[ListResult]:
    """List objects namespace by namespace, for kinds that RBAC forbids listing cluster-wide.

    `whole` holds the results of the cluster-wide attempts. Yield one result per kind and namespace.
    A namespace is skipped if its pods cannot be read.
    """
    forbidden = [one.kind for one in whole.values() if one.reason == FORBIDDEN]
    for namespace in namespaces:
        found = _read_all(lister, (kind for kind in forbidden if kind.namespaced), namespace)
        if (whole | found)[Pod].objects is not None:
            yield from (one for one in found.values() if one.objects is not None)


def _refusal(shown: str, listed: ListResult, tried: Sequence[str]) -> KschedxError:
    """Return the error to raise when the API server has denied a list request.

    `tried` names the namespaces that were tried after the cluster-wide request failed.
    """
    plural = listed.kind.plural
    reason = listed.reason
    if tried:
        return KschedxError(
            "forbidden",
            (
                f"{shown}: listing {plural} is {reason} in all namespaces, "
                f"and in {' and '.join(tried)}"
            ),
            hint=f"name your namespace with -n NAME, or ask for more: {RIGHTS_HINT}",
        )
    return KschedxError(
        "forbidden",
        f"{shown}: listing {plural} in all namespaces is {reason}",
        hint=f"{RIGHTS_HINT}. kschedx why also works with rights in one namespace",
    )


def _add_lists(snapshot: Snapshot, listed: Sequence[ListResult]) -> Snapshot:
    """Return the snapshot with the listed objects, and notes on kinds that were not read."""
    objects: dict[type[Object], Mapping[str, Object]] = {}
    missing: dict[str, set[str]] = {}
    is_partial = any(one.namespace for one in listed)  # only then must an empty list be kept
    for one in sorted(listed, key=lambda one: kinds.ALL.index(one.kind)):
        if one.objects is None:
            if one.kind not in kinds.ADD_ONS:  # an answer that needs them says so itself
                missing.setdefault(one.reason, set()).add(one.kind.plural)
        elif one.objects or is_partial or not isinstance(one.kind.source, DeferredClass):
            before = objects.get(one.kind.type)
            objects[one.kind.type] = {**before, **one.objects} if before else one.objects
    return replace(
        snapshot,
        objects=objects,
        complete=True,
        read_in=None,
        unread=frozenset(one.kind.name for one in listed if one.objects is None),
        notes=tuple(_unread_note(why, missing[why]) for why in sorted(missing)),
    )


def _unread_note(why: str, plurals: Collection[str]) -> str:
    """Return the note on kinds that were not read. Of many, it names only the one needed most."""
    if len(plurals) <= _MAX_KINDS_NAMED:
        return f"{why}: {', '.join(sorted(plurals))}"
    first = min(plurals, key=lambda plural: (plural not in ("pods", "nodes"), plural))
    note = f"{why}: {first} and {len(plurals) - 1} more kinds (-v lists them)"
    return f"{note}; {RIGHTS_HINT}" if why == FORBIDDEN else note


def _mark_partial(snapshot: Snapshot, partly: Sequence[ListResult]) -> Snapshot:
    """Mark the snapshot as incomplete, because some kinds could be read only in some namespaces.

    `partly` holds the results from those namespaces. If pods were read this way, all nodes are
    dropped from the snapshot. Without the pods of other namespaces, the nodes would seem emptier
    than they are.
    """
    known = snapshot.read_in or {}
    asked = {one.namespace for one in partly}
    read_in = {
        kind: known.get(kind, frozenset())
        | ({one.namespace for one in partly if one.kind.type is kind} or asked)
        for kind in snapshot.objects
    }
    snapshot = replace(snapshot, complete=False, read_in=read_in)
    of_pods = [one.namespace for one in partly if one.kind.type is Pod]
    if not of_pods:
        return snapshot
    return replace(
        snapshot,
        # Without the pods of other namespaces, nodes would seem to have room.
        objects={kind: items for kind, items in snapshot.objects.items() if kind is not Node},
        unread=snapshot.unread | {Node.__name__},
        only_namespace=of_pods[0],
        notes=(f"listing pods in all namespaces is forbidden: read only {' and '.join(of_pods)}",),
    )


def _with_applications(snapshot: Snapshot, lister: Lister) -> Snapshot:
    """Add the applications, with one list for each installed kind.

    The right is optional: without it, a fix says that a patch may be undone.
    """
    names = (rule.kind for rule in DRIFT_RULES.values() if rule.kind)
    for kind in (kind for name in names for kind in lister.custom_kinds(name)[:1]):
        listed = lister.select(kind, snapshot.only_namespace or "", "").objects or {}
        snapshot = snapshot.with_objects(
            replace(item, status=GenericStatus())  # an error of Helm may quote a secret value
            for key, item in listed.items()
            if isinstance(item, OtherObject) and item.undoes_patches is not None
            if key not in snapshot.all(OtherObject)
        )
    return snapshot
