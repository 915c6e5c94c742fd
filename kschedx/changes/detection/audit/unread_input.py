"""Raises the doubts of an audit: what was not read may have a fault, or be the cause of one."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import join_all
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.scenarios.missing_input import (
    SAVE_AGAIN,
    SAVE_ALL_PODS,
    how_to_save_rows,
    shown_kind,
)
from kschedx.changes.verdicts.origin import ABOUT_LATER_ROOM, ABOUT_UNREAD, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Namespace, Service, ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.routes import GRPCRoute, HTTPRoute, Ingress
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_NAME, LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

ROUTE_KINDS: Final = (Ingress, HTTPRoute, GRPCRoute)
"""The kinds that an audit needs, and that a live cluster lists only on demand."""
_KINDS_OF_NEXT_POD: Final[tuple[type[Object], ...]] = (
    ResourceQuota,
    LimitRange,
    Namespace,
    ServiceAccount,
    PriorityClass,
    RuntimeClass,
    PersistentVolumeClaim,
    PersistentVolume,
)
"""The kinds that can stop a new pod. A question about single objects needs no others."""
_NEEDED_KINDS: Final[tuple[type[Object], ...]] = (
    Deployment,
    StatefulSet,
    DaemonSet,
    CronJob,
    HorizontalPodAutoscaler,
    PodDisruptionBudget,
    *_KINDS_OF_NEXT_POD,
    Service,
    *ROUTE_KINDS,
)


def doubts_about_input(cluster: Snapshot, scope: AuditScope) -> Iterator[Doubt]:
    """Yield one doubt on the unread kinds, and one on the room if pods or nodes are unread."""
    subject = _subject_of(cluster, scope)
    namespaces = (
        (scope.namespace,) if scope.namespace else cluster.coverage.covered_namespaces or (None,)
    )
    if scope.namespace and not _is_known_namespace(scope.namespace, cluster):
        headline = f"namespace {scope.namespace} may not exist"
        origin = RiskOrigin(subject, headline, "the input has no object in it", about="namespace")
        yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
    unread = [
        kind.kind_name
        for kind in (_NEEDED_KINDS if scope.objects is None else _KINDS_OF_NEXT_POD)
        if not all(_was_read(kind, cluster, name) for name in namespaces)
    ]
    if cluster.lacks_rest_of_cluster:
        # The doubt `room` covers all that is outside the namespaces.
        unread = [kind for kind in unread if _is_namespaced(kind)]
        outside = "the nodes" if cluster.has_unread_nodes else "the pods of other namespaces"
        headline = "new pods may get no node"
        origin = RiskOrigin(subject, headline, f"{outside} were not read", about=ABOUT_LATER_ROOM)
        yield Doubt.of(origin, DoubtCode.ROOM, is_about_outcome=False)
    elif why := describe_unseen_pods(cluster):
        headline = "new pods may find no room"
        origin = RiskOrigin(subject, headline, why, (SAVE_ALL_PODS,), about=f"{ABOUT_UNREAD}Pod")
        yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)
    if unread:
        origin = RiskOrigin(
            subject,
            "some faults cannot be seen",
            _describe_unread(unread, cluster),
            how_to_save_rows(cluster, *unread),
            about=ABOUT_UNREAD + ",".join(unread),
        )
        yield Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)


def doubt_about_configs(why: str, cluster: Snapshot, scope: AuditScope) -> Doubt:
    """Return the doubt that a ConfigMap or Secret which running pods require may be gone."""
    check = "ask the live cluster, or save it anew with kschedx snapshot"
    rows = (SAVE_AGAIN if cluster.redacted else Row(Label.CHECK, check),)
    headline = "new pods may not start"
    origin = RiskOrigin(_subject_of(cluster, scope), headline, why, rows, about="configs")
    return Doubt.of(origin, DoubtCode.REFERENCE, is_about_outcome=False)


def _subject_of(cluster: Snapshot, scope: AuditScope) -> ObjectName:
    """Return the namespace at which a doubt about the whole input is reported; "*" for all."""
    namespace = scope.namespace or cluster.coverage.sole_namespace
    return ObjectName(Namespace.kind_name, "", namespace or "*")


def _describe_unread(unread: Sequence[str], cluster: Snapshot) -> str:
    """Return a clause on the kinds whose objects were not read, or not all of them."""
    accounts = ServiceAccount.kind_name
    in_part = accounts in unread and cluster.all(ServiceAccount) and not _lists_accounts(cluster)
    kinds_by_place: dict[str, list[str]] = {"": [], " in all namespaces": []}
    for kind in unread:
        if not (in_part and kind == accounts):
            place = " in all namespaces" if cluster.coverage.was_read(kind) else ""
            kinds_by_place[place].append(shown_kind(kind))
    clauses = [
        f"{join_all(kinds)} objects were not read{place}"
        for place, kinds in kinds_by_place.items()
        if kinds
    ]
    if in_part:
        clauses.append("no ServiceAccount of the input has a uid, so the cluster may have others")
    return "; ".join(clauses)


def _lists_accounts(cluster: Snapshot) -> bool:
    """Return whether the input has ServiceAccounts from a cluster, and not only manifests."""
    return any(account.metadata.uid for account in cluster.all(ServiceAccount).values())


def _is_known_namespace(name: str, cluster: Snapshot) -> bool:
    items = (item for by_key in cluster.objects.values() for item in by_key.values())
    return name in cluster.all(Namespace) or any(item.namespace == name for item in items)


def _is_namespaced(kind: str) -> bool:
    return (LINK_END_BY_NAME.get(kind) or BY_NAME[kind]).namespaced


def _was_read(kind: type[Object], cluster: Snapshot, namespace: str | None) -> bool:
    if kind is ServiceAccount and not _lists_accounts(cluster):
        return False  # each namespace has one, so even a file that claims to be complete lacks them
    return cluster.coverage.gap_in(kind.kind_name, namespace) is None
