"""The overview of `kschedx why`, which groups many waiting pods by their cause.

Each `OverviewRow` is one cause, such as "pool spot is full", with the pods and workloads that it
holds up. It is unrelated to a `Row`, which is one labelled fact of an answer. This module only
builds and merges the rows: `answers/overview/order.py` sorts them by urgency, and the fixes are
added later. The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

import enum
from collections.abc import Hashable, Iterable, Sequence
from typing import Self

from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.fix import Fix
from kschedx.base.record import Record, replace
from kschedx.base.words import as_sentence_unless_ended
from kschedx.diagnosis.diagnoses.kubelet.not_pending import RejectedByKubelet
from kschedx.diagnosis.reported.placement import RejectedPods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation
from kschedx.rows.row import Row


class Forecast(Record):
    """What preemption or an autoscaler does for the pods of a row if nobody acts."""

    outlook: tuple[str, ...]
    """Sentences on what happens if nobody acts."""
    rows: tuple[Row, ...]
    """The labelled facts on which pods would be evicted."""


class IncidentKind(enum.StrEnum):
    """What several workloads wait for."""

    ZONE = "zone"
    """All nodes of a zone are unhealthy."""
    NODES = "nodes"
    """Some nodes are unhealthy."""
    POOL = "pool"
    """A pool is full."""
    COMPONENT = "component"
    """A component is broken, such as a network plugin or a storage driver."""

    @property
    def is_outage(self) -> bool:
        return self in (IncidentKind.ZONE, IncidentKind.NODES)


class Incident(Record):
    """The one fault behind the pods of several workloads, whose diagnoses may differ."""

    kind: IncidentKind
    name: str
    """The zone, the pool, the nodes or the component."""
    message: str
    """The fault as a clause, such as "pool spot is full"."""


class OverviewRow(Record):
    """One cause, and the pods that it keeps from running. One fix helps them all."""

    code: str
    """The code of the reason why the pods are Pending, rejected or never created.

    If the row has an `incident`, this is the code of the most urgent workload.
    """
    reason: Hidden[str]
    pod_count: int
    """The number of these pods; 0 for a workload that is stuck although it lacks no pod."""
    owners: Hidden[tuple[ObjectName, ...]]
    """The workloads of the pods."""
    target: Hidden[str]
    """The pod or workload to pass to `kschedx why` for a full explanation of this row."""
    cause: Hidden[Hashable]
    """The key by which rows are merged, together with `code` and `state`."""
    state: Hidden[str] = ""
    """Words such as "not created"; empty if the pods are Pending or wait for Kueue."""
    workload_target: Hidden[str] = ""
    """The workload to ask about instead of `target`; empty if it may have other causes too."""
    pools: tuple[str, ...] = ()
    """The pools that the pods are meant for."""
    incident: Incident | None = None
    """The zone, pool or component that holds up several workloads; otherwise null."""
    waited_seconds: int | None = None
    """How long the oldest of the pods has waited at least; null if that is unknown."""
    shortest_wait_seconds: Hidden[int | None] = None
    """Like `waited_seconds`, but for the workload that has waited least."""
    down_workloads: Hidden[tuple[ObjectName, ...]] = ()
    """The workloads that should have a Ready pod, and are known to have none."""
    placed_count: int | None = None
    """How many of the pods get a node, if each of them fits but not all do; otherwise null."""
    forecast: Hidden[Forecast | None] = None
    fix_for_all: Hidden[Fix | None] = None
    """The change that helps the pods of all the workloads."""
    fix: Fix | None = None
    """The first fix for this cause in the answer about the first workload.

    Null in less urgent rows.
    """
    is_old: Hidden[bool] = False
    """Whether all pods of the row have waited for about a day or more."""
    is_critical: Hidden[bool] = False
    """Whether the row's first workload is a service of high priority that has no Ready pod."""
    explanations: Hidden[tuple[Explanation, ...]] = ()
    """The explanations of the pods, if they are Pending."""
    all_faulty: Hidden[tuple[ExplainedWorkload, ...]] = ()
    """The workloads that lack pods or are stuck, if the row is about those and not about pods."""

    @property
    def first_faulty_workload(self) -> ExplainedWorkload | None:
        """The first of `all_faulty`; None if there is none."""
        return next(iter(self.all_faulty), None)

    @classmethod
    def merged(cls, rows: Sequence[Self]) -> Self:
        """Merge rows into one: a copy of the first row, with the pods and the workloads of all."""
        first = rows[0]
        explanations = tuple(explanation for row in rows for explanation in row.explanations)
        longest_waits = (row.waited_seconds for row in rows if row.waited_seconds is not None)
        shortest_waits = (
            row.shortest_wait_seconds for row in rows if row.shortest_wait_seconds is not None
        )
        all_faulty = tuple(workload for row in rows for workload in row.all_faulty)
        return replace(
            first,
            pod_count=sum(row.pod_count for row in rows),
            owners=tuple(dict.fromkeys(name for row in rows for name in row.owners)),
            state="" if explanations else first.state,  # the state of Pending pods is empty
            pools=tuple(dict.fromkeys(name for row in rows for name in row.pools)),
            is_old=all(row.is_old for row in rows),
            waited_seconds=max(longest_waits, default=None),
            shortest_wait_seconds=min(shortest_waits, default=None),
            down_workloads=tuple(
                dict.fromkeys(name for row in rows for name in row.down_workloads)
            ),
            explanations=explanations,
            all_faulty=all_faulty if first.first_faulty_workload else (),
        )

    @property
    def shown_fix(self) -> Fix | None:
        """The fix to show. With several workloads, a fix that helps them all is preferred."""
        if len(self.owners) > 1:
            return self.fix_for_all or self.fix
        return self.fix or self.fix_for_all

    @published
    def message(self) -> str:
        """The cause in words."""
        return f"{self.state}: {self.reason}" if self.state else self.reason

    @published
    def workloads(self) -> tuple[str, ...]:
        """The workloads of the pods, such as "Deployment prod/web"."""
        return tuple(map(str, self.owners))

    @published
    def remedy(self) -> str:
        """Sentences on what gives all of these pods a node; empty if nothing is known to."""
        if self.forecast is None:
            return self.fix_for_all.text if self.fix_for_all else ""
        evictions = (as_sentence_unless_ended(row.statement.text) for row in self.forecast.rows)
        return " ".join((*self.forecast.outlook, *evictions))

    @published
    def added_nodes(self) -> tuple[AddedNodes, ...]:
        """The nodes that `remedy` adds."""
        return self.fix_for_all.delivery.added_nodes if self.fix_for_all else ()


def overview_rows(
    explanations: Iterable[Explanation],
    lacking: Iterable[ExplainedWorkload],
    rejected: Iterable[RejectedPods] = (),
    admissions: Iterable[AdmissionExplanation] = (),
) -> tuple[OverviewRow, ...]:
    """Return one row for each cause, in the order in which the causes first occur.

    The arguments are the Pending pods, the workloads that lack pods or are stuck, the pods that a
    kubelet has rejected, and the workloads that wait for Kueue.
    """
    unmerged_rows = (
        *map(_row_for_pending_pods, explanations),
        *map(_row_for_faulty_workload, lacking),
        *map(_row_for_rejected_pods, rejected),
        *map(_row_for_kueue_admission, admissions),
    )
    rows_by_cause: dict[Hashable, list[OverviewRow]] = {}
    for row in unmerged_rows:
        rows_by_cause.setdefault((row.code, row.state, row.cause), []).append(row)
    return tuple(map(OverviewRow.merged, rows_by_cause.values()))


def _row_for_pending_pods(explanation: Explanation) -> OverviewRow:
    diagnosis = explanation.diagnosis
    return OverviewRow(
        code=diagnosis.code,
        reason=diagnosis.shared_reason or diagnosis.state,
        pod_count=len(explanation.pods),
        owners=explanation.owners,
        target=explanation.pod.key,
        cause=(diagnosis.shared_cause_key, explanation.room_shortage),
        pools=tuple(pool.name for pool in explanation.pools),
        explanations=(explanation,),
    )


def _row_for_kueue_admission(admission: AdmissionExplanation) -> OverviewRow:
    diagnosis = admission.diagnosis
    # Workloads with the same cause already share one explanation, so each explanation normally
    # gets a row of its own. But a broken component, such as Kueue itself, is one cause for all.
    # It shows as a "lead", a fact behind the diagnosis, that has an outlook of its own.
    broken_components = (lead.subject for lead in diagnosis.leads if lead.outlook)
    return OverviewRow(
        code=diagnosis.code,
        reason=diagnosis.shared_reason,
        pod_count=admission.pod_count,
        owners=tuple(ObjectName(*owner) for owner in admission.owners),
        target=admission.target,
        cause=next(broken_components, admission.target),
    )


def _row_for_faulty_workload(workload: ExplainedWorkload) -> OverviewRow:
    name = ObjectName(workload.kind, workload.namespace, workload.name)
    return OverviewRow(
        code=(workload.main_cause or workload.diagnosis).code,
        reason=workload.diagnosis.reason,
        pod_count=workload.missing,
        owners=(name,),
        target=f"{name.kind.lower()}/{name.key}",
        cause=workload.diagnosis.shared_cause_key,
        state="not created" if workload.missing else "stuck",
        all_faulty=(workload,),
    )


def _row_for_rejected_pods(group: RejectedPods) -> OverviewRow:
    return OverviewRow(
        code=RejectedByKubelet.code,
        reason=group.message,
        pod_count=len(group.pods),
        owners=group.owners,
        target=group.pods[0],
        cause=group.error,
        state="rejected by the kubelet",
    )
