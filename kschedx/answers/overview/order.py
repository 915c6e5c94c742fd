"""Orders the rows of the overview, so that what hurts most comes first.

The overview is the answer of `kschedx why` without a target. It has one row for each cause that
keeps pods from running, such as "pool spot is full". The largest current problem comes first.
Workloads without a Ready pod and pods of a high priority follow, and what has waited for about a
day or more comes last. A "service" here is a workload that should always run, unlike a Job.
"""

from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.answers.overview.incidents import with_incidents
from kschedx.answers.overview.remedies import pods_of_row, with_placed_count, with_remedies
from kschedx.answers.pending.replay import AllReplays
from kschedx.answers.pending.why_parts import AllPods, WhyParts
from kschedx.answers.question.targets import find_target
from kschedx.base.errors import KschedxError
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import pod_owner_kind, pods_of, top_controller_of
from kschedx.model.cluster.workloads.pod_workload import BARE_POD, top_workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.overview import OverviewRow, overview_rows

_OLD_SECONDS: Final = 20 * 3600
"""After this wait, a pod is old: nobody has missed it since yesterday, so it is not urgent."""
_FAULT_CONDITIONS: Final = (("ReplicaFailure", "True"), ("Progressing", "False"))
"""The type and status of the conditions that say since when a workload lacks pods or is stuck."""
_CRITICAL_WEIGHT: Final = 3
"""The factor on the size of a row whose first workload has a high priority and is down."""
_MIN_SIZE_OF_OUTAGE: Final = 5
"""The least size of a row with a service that is down, or with a fault that workloads share."""
_SAMPLED_NODES: Final = 200
"""The number of nodes whose pods are looked at to find the usual priority."""


class _Urgency(NamedTuple):
    """A sort key that puts the most urgent pod or row first."""

    is_old: bool
    signs: int
    """Minus the number of warning signs, from 0 to -2, so that more of them sort first.

    The signs are that a service has no Ready pod, and that the priority is higher than usual.
    """


def overview_of(parts: WhyParts, replays: AllReplays) -> tuple[OverviewRow, ...]:
    """Return one row for each cause, ranked and with remedies for the first ones.

    If the question was about one workload, the rows keep their order and get no remedies.
    """
    rows = tuple(with_placed_count(row, replays) for row in _unranked_rows(parts))
    if not rows or not isinstance(parts.target, AllPods):
        return rows
    ranking = _Ranking(replays.any_cluster)
    keys_and_rows = sorted(map(ranking.rank, rows), key=lambda key_and_row: key_and_row[0])
    by_urgency = [row for _, row in keys_and_rows]
    # An incident joins the rows that have the same fault behind them, such as a lost zone.
    joined = with_incidents(by_urgency, replays.any_cluster)
    # The largest row moves to the front. Of equally large rows, an incident wins.
    largest = max(joined, key=lambda row: (_size(row), bool(_size(row) and row.incident)))
    others = (row for row in joined if row is not largest)
    rows = (_with_workload_target(largest, replays.snapshot), *others)
    return with_remedies(rows, replays)


def _unranked_rows(parts: WhyParts) -> tuple[OverviewRow, ...]:
    target = parts.target
    admissions = parts.kueue.admissions
    if isinstance(target, AllPods):
        faulty = *target.workloads_lacking_pods, *target.stuck_workloads
        unreplaced = [group for group in target.rejected_pods if not group.leftover]
        return overview_rows(parts.shown_explanations, faulty, unreplaced, admissions)
    # Once Kueue has reserved quota for the workload, it is not listed as a cause.
    waiting = (admission for admission in admissions if not admission.has_quota)
    return overview_rows(parts.shown_explanations, (), (), waiting)


def _size(row: OverviewRow) -> int:
    """Return the weight of a row as a current problem, which is roughly its number of pods.

    It is 0 if the row is old, ends by itself, or only follows from another row.
    """
    # A situation has `is_problem` set if it counts as a problem, unlike a pod that just starts.
    problems = (
        explanation
        for explanation in row.explanations
        if explanation.situation.is_problem or explanation.is_stuck_on_node
    )
    ends_by_itself = row.explanations and all(problem.solves_itself for problem in problems)
    if row.is_old or ends_by_itself or _waits_for_other_pods(row):
        return 0
    size = max(row.pod_count, 1) * (_CRITICAL_WEIGHT if row.is_critical else 1)
    return max(size, _MIN_SIZE_OF_OUTAGE) if row.down_workloads or row.incident else size


def _waits_for_other_pods(row: OverviewRow) -> bool:
    """Return whether the pods' init container waits for other pods, which are the root cause."""
    if not row.explanations:
        return False
    return bool(row.explanations[0].diagnosis.facts.get("waits_for"))


def _with_workload_target(row: OverviewRow, snapshot: Snapshot) -> OverviewRow:
    """Let the row suggest `kschedx why` for its first workload, instead of for one of its pods.

    That is done only if all Pending pods of the workload are in this row, so that the workload's
    answer is about the same cause.
    """
    pods_in_row = {pod.key for pod in pods_of_row(row, snapshot)}
    if not pods_in_row or not row.owners:
        return row
    owner = row.owners[0]
    target = f"{owner.kind.lower()}/{owner.key}"
    with suppress(KschedxError):  # the snapshot may lack the workload
        workload = find_target(snapshot, target, None)
        pods = pods_of(snapshot, workload) if isinstance(workload, Workload) else ()
        pending = {pod.key for pod in pods if pod.pending}
        if row.target in pending and pending <= pods_in_row:
            return replace(row, workload_target=target)
    return row


class _Ranking:
    """Works out how urgent each row of an overview is."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster
        self._snapshot = cluster.snapshot

    def rank(self, row: OverviewRow) -> tuple[tuple[object, ...], OverviewRow]:
        """Return the row's sort key, and the row with its ages and its most urgent workload first.

        The key has the urgency, whether the row only follows from another, minus the number of
        pods, and the age of the youngest pod.
        """
        # Such a row is about a workload itself, for example one whose pods cannot be created.
        if (workload := row.first_faulty_workload) is not None:
            is_down = not self._has_ready_pod(workload.namespace, workload.kind, workload.name)
            signs = -1 if is_down and _is_service(workload.kind) else 0
            identity = ObjectIdentity(workload.kind, workload.namespace, workload.name)
            is_old = self._age_of_fault(identity) >= _OLD_SECONDS and len(row.owners) <= 1
            row = replace(row, is_old=is_old, down_workloads=self._down_services(row.owners))
            return (_Urgency(is_old, signs), False, -max(row.pod_count, 1), 0), row

        pods = sorted(pods_of_row(row, self._snapshot), key=self._urgency)
        if not pods:
            return (_Urgency(is_old=False, signs=0), False, -row.pod_count, 0), row
        ages_by_owner: dict[ObjectName, list[int]] = {}
        for pod in pods:
            owner_ages = ages_by_owner.setdefault(top_workload(pod, self._snapshot), [])
            if (age := self._age(pod)) is not None:
                owner_ages.append(age)
        all_ages = [age for ages in ages_by_owner.values() for age in ages]
        # Without a status, the input does not show whether any pod is Ready.
        lacks_status = any(explanation.lacks_status for explanation in row.explanations)
        row = replace(
            row,
            owners=tuple(ages_by_owner),
            target=pods[0].key,
            waited_seconds=max(all_ages, default=None),
            shortest_wait_seconds=min(
                (max(ages) for ages in ages_by_owner.values() if ages), default=None
            ),
            down_workloads=() if lacks_status else self._down_services(ages_by_owner),
        )
        is_effect = _waits_for_other_pods(row)
        urgency = self._urgency(pods[0])
        has_both_signs = urgency.signs < -1
        row = replace(row, is_old=urgency.is_old, is_critical=has_both_signs)
        if is_effect:  # It must not come before the row with the root cause.
            urgency = urgency._replace(signs=0)
        return (urgency, is_effect, -row.pod_count, min(all_ages, default=0)), row

    def _down_services(self, owners: Iterable[ObjectName]) -> tuple[ObjectName, ...]:
        """Return the services among `owners` that are known to have no Ready pod."""
        # Partial input, such as pasted text, may simply lack the Ready pods.
        if self._snapshot.coverage.has_excerpts:
            return ()
        down = []
        for owner in owners:
            if owner.kind == BARE_POD or not _is_service(owner.kind):
                continue
            were_pods_read = self._snapshot.was_read(Pod, owner.namespace)
            if were_pods_read and not self._has_ready_pod(owner.namespace, owner.kind, owner.name):
                down.append(owner)
        return tuple(down)

    def _age(self, pod: Pod) -> int | None:
        """Return the seconds since the pod was created; None if that is unknown."""
        return age_of(pod.metadata.creation_timestamp, self._cluster.calendar)

    def _age_of_fault(self, workload: ObjectIdentity) -> int:
        """Return the seconds since the workload's controller reported its fault; 0 if unknown."""
        item = find_object(workload, self._snapshot)
        conditions = item.conditions if isinstance(item, Workload) else ()
        times = (
            condition.last_transition_time
            for condition in conditions
            if (condition.type, condition.status) in _FAULT_CONDITIONS
        )
        return age_of(max(filter(None, times), default=None), self._cluster.calendar) or 0

    def _urgency(self, pod: Pod) -> _Urgency:
        controller = top_controller_of(pod, self._snapshot)
        is_down = (
            controller is not None
            and _is_service(controller.kind)
            and not self._has_ready_pod(pod.namespace, controller.kind, controller.name)
        )
        is_important = (pod.spec.priority or 0) > self._usual_priority
        is_old = (self._age(pod) or 0) >= _OLD_SECONDS
        return _Urgency(is_old, signs=-(is_down + is_important))

    def _has_ready_pod(self, namespace: str, kind: str, name: str) -> bool:
        return (kind, name) in self._cluster.cached_for_pods(
            _controllers_with_ready_pods, namespace
        )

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


def _controllers_with_ready_pods(cluster: ClusterView, namespace: str) -> set[tuple[str, str]]:
    """Return the kind and name of each top controller in the namespace that has a Ready pod."""
    placed = (view.pod for pods in cluster.pods_in_namespace(namespace).values() for view in pods)
    # Pods with the same owners have the same top controller, so one lookup serves them all.
    pod_by_owners = {pod.metadata.owner_references: pod for pod in placed if pod.ready}
    controllers = (top_controller_of(pod, cluster.snapshot) for pod in pod_by_owners.values())
    return {
        (controller.kind, controller.name) for controller in controllers if controller is not None
    }
