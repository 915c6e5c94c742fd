"""The order of an overview's rows.

The largest incident comes first. Workloads without a Ready pod and pods of a high priority follow,
and what has waited for about a day or more comes last.
"""

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from typing import Final, NamedTuple

from kschedx.answers.incidents import with_incidents
from kschedx.answers.overview_remedies import pods_of_row, with_placed_count, with_remedies
from kschedx.answers.replay import AllReplays
from kschedx.answers.targets import find_target
from kschedx.base.errors import KschedxError
from kschedx.base.record import cached_property, replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.operators import find_object
from kschedx.model.cluster.ownership import pod_owner_kind, pods_of, top_controller_of
from kschedx.model.cluster.pod_workload import BARE_POD, top_workload
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.overview import OverviewRow
from kschedx.output.reports.why import WhyReport

_OLD_SECONDS: Final = 20 * 3600
"""Nobody has missed a pod that has waited since yesterday, so it is not today's incident."""
_FAULTS: Final = (("ReplicaFailure", "True"), ("Progressing", "False"))
"""The conditions that say since when a workload lacks pods or is stuck."""
_CRITICAL_WEIGHT: Final = 3
"""How many other pods one of a critical row counts as, in the size of an incident."""
_MIN_SIZE_OF_OUTAGE: Final = 5
"""How many pods a service that is down, or a fault behind several workloads, counts as at least."""
_SAMPLED_NODES: Final = 200


class _Urgency(NamedTuple):
    """The key that sorts what hurts most to the front."""

    is_old: bool
    signs: int
    """The negative number of these signs: a service has no Ready pod, and a priority is high."""


def with_overview(report: WhyReport, replays: AllReplays) -> WhyReport:
    """Return the report with its overview. That of a workload keeps the order of its answers."""
    rows = tuple(with_placed_count(row, replays) for row in report.unranked_rows)
    if not rows or report.featured_explanation is not None or report.admission is not None:
        return replace(report, overview=rows)
    ranking = _Ranking(replays.any_cluster)
    by_urgency = [row for _, row in sorted(map(ranking.rank, rows), key=lambda pair: pair[0])]
    joined = with_incidents(by_urgency, replays.any_cluster)
    first = max(joined, key=lambda row: (_size(row), bool(_size(row) and row.incident)))
    others = (row for row in joined if row is not first)
    rows = (_with_workload_target(first, replays.snapshot), *others)
    return replace(report, overview=with_remedies(rows, replays))


def _size(row: OverviewRow) -> int:
    """Return the number of pods that count as today's incident. A wait that ends is none."""
    lasting = (e for e in row.explanations if e.situation.finding or e.stuck)
    is_passing = row.explanations and all(each.solves_itself for each in lasting)
    if row.is_old or is_passing or _is_effect(row):
        return 0
    size = max(row.pod_count, 1) * (_CRITICAL_WEIGHT if row.is_critical else 1)
    return max(size, _MIN_SIZE_OF_OUTAGE) if row.down or row.incident else size


def _is_effect(row: OverviewRow) -> bool:
    """Return whether the pods' init container waits for other pods, which are the root cause."""
    return any(each.diagnosis.facts.get("waits_for") for each in row.explanations[:1])


def _with_workload_target(row: OverviewRow, snapshot: Snapshot) -> OverviewRow:
    """Name the row's first workload as a target, if `why` finds it and only this cause in it."""
    keys = {pod.key for pod in pods_of_row(row, snapshot)}
    for owner in row.owners[:1] if keys else ():
        target = f"{owner.kind.lower()}/{owner.key}"
        with suppress(KschedxError):  # the snapshot may lack the workload
            item = find_target(snapshot, target, None)
            pods = pods_of(snapshot, item) if isinstance(item, Workload) else ()
            pending = {pod.key for pod in pods if pod.pending}
            if row.target in pending and pending <= keys:
                return replace(row, workload_target=target)
    return row


class _Ranking:
    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._snapshot = cluster.snapshot

    def rank(self, row: OverviewRow) -> tuple[tuple[object, ...], OverviewRow]:
        """Return the row's place, and the row with its age and its most urgent workload first."""
        if (state := row.faulty) is not None:
            is_down = not self._has_ready_pod(state.namespace, state.kind, state.name)
            signs = -(is_down and _is_service(state.kind))
            since = self._age_of_fault(ObjectIdentity(state.kind, state.namespace, state.name))
            urgency = _Urgency(since >= _OLD_SECONDS and not row.owners[1:], signs)
            row = replace(row, is_old=urgency.is_old, down=self._down(row.owners))
            return (urgency, False, -max(row.pod_count, 1), 0), row
        pods = sorted(pods_of_row(row, self._snapshot), key=self._urgency)
        if not pods:
            return (_Urgency(is_old=False, signs=0), False, -row.pod_count, 0), row
        by_owner: dict[ObjectName, list[int]] = {}
        for pod in pods:
            own = by_owner.setdefault(top_workload(pod, self._snapshot), [])
            own += [] if (age := self._age(pod)) is None else [age]
        ages = [age for own in by_owner.values() for age in own]
        lacks_status = any(each.lacks_status for each in row.explanations)
        row = replace(
            row,
            owners=tuple(by_owner),
            target=pods[0].key,
            waited_seconds=max(ages, default=None),
            shortest_wait=min((max(own) for own in by_owner.values() if own), default=None),
            down=() if lacks_status else self._down(by_owner),
        )
        is_effect = _is_effect(row)
        urgency = self._urgency(pods[0])
        row = replace(row, is_old=urgency.is_old, is_critical=urgency.signs < -1)
        urgency = urgency._replace(signs=0) if is_effect else urgency
        return (urgency, is_effect, -row.pod_count, min(ages, default=0)), row

    def _down(self, owners: Iterable[ObjectName]) -> tuple[ObjectName, ...]:
        """Return the services without a Ready pod. An excerpt may lack their other pods."""
        return tuple(
            each
            for each in (() if self._snapshot.unknown else owners)
            if each.kind != BARE_POD and _is_service(each.kind)
            if self._snapshot.read(Pod, each.namespace)
            if not self._has_ready_pod(each.namespace, each.kind, each.name)
        )

    def _age(self, pod: Pod) -> int | None:
        return age_of(pod.metadata.creation_timestamp, self._cluster.calendar)

    def _age_of_fault(self, workload: ObjectIdentity) -> int:
        """Return the seconds since the workload's controller reported its fault; 0 if unknown."""
        item = find_object(workload, self._snapshot)
        conditions = item.conditions if isinstance(item, Workload) else ()
        times = (c.last_transition_time for c in conditions if (c.type, c.status) in _FAULTS)
        return age_of(max(filter(None, times), default=None), self._cluster.calendar) or 0

    def _urgency(self, pod: Pod) -> _Urgency:
        top = top_controller_of(pod, self._snapshot)
        is_down = (
            top is not None
            and _is_service(top.kind)
            and not self._has_ready_pod(pod.namespace, top.kind, top.name)
        )
        is_important = (pod.spec.priority or 0) > self._usual_priority
        return _Urgency((self._age(pod) or 0) >= _OLD_SECONDS, -(is_down + is_important))

    def _has_ready_pod(self, namespace: str, kind: str, name: str) -> bool:
        return (kind, name) in self._cluster.cached_for_pods(_with_ready_pods, namespace)

    @cached_property
    def _usual_priority(self) -> int:
        """The priority of most running pods, apart from those that run on every node."""
        counts = Counter[int]()
        for node in list(self._cluster.nodes.values())[:_SAMPLED_NODES]:
            counts.update(pod.priority for pod in node.pods if pod not in node.daemon_pods)
        return max(counts, key=counts.__getitem__, default=0)


def _is_service(kind: str) -> bool:
    """Return whether a workload of this kind should always have a Ready pod, unlike a Job."""
    return not pod_owner_kind(kind).runs_to_completion


def _with_ready_pods(cluster: ClusterView, namespace: str) -> set[tuple[str, str]]:
    """Return the kind and name of each top controller in the namespace that has a Ready pod."""
    placed = (view.pod for pods in cluster.pods_in_namespace(namespace).values() for view in pods)
    examples = {pod.metadata.owner_references: pod for pod in placed if pod.ready}
    tops = (top_controller_of(pod, cluster.snapshot) for pod in examples.values())
    return {(top.kind, top.name) for top in tops if top is not None}
