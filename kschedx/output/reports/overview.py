"""The rows of an overview: one for each cause that keeps pods from running."""

import enum
from collections.abc import Hashable, Iterable, Sequence
from typing import Self

from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.fix import Fix
from kschedx.base.published import Hidden, published
from kschedx.base.record import Record, replace
from kschedx.base.words import end_sentence
from kschedx.diagnosis.explain.diagnoses.kubelet.not_pending import RejectedByKubelet
from kschedx.diagnosis.explain.reported.placement import RejectedPods
from kschedx.diagnosis.rows.row import Row
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.admission import AdmissionExplanation
from kschedx.output.reports.explanation import ExplainedWorkload, Explanation


class Forecast(Record):
    """What preemption or an autoscaler does for the pods of a row if nobody acts."""

    outlook: tuple[str, ...]
    rows: tuple[Row, ...]
    """The rows on whom the pods evict."""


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

    In an incident, it is that of the most urgent workload.
    """
    reason: Hidden[str]
    pod_count: int
    """The number of these pods; 0 for a workload that is stuck although it lacks none."""
    owners: Hidden[tuple[ObjectName, ...]]
    target: Hidden[str]
    """The pod or workload to pass to `kschedx why` for a full explanation of this row."""
    cause: Hidden[Hashable]
    """The value that is equal for all pods of one row."""
    state: Hidden[str] = ""
    """Words such as "not created"; empty if the pods are Pending or wait for Kueue."""
    workload_target: Hidden[str] = ""
    """The workload to ask about instead of `target`; empty if its answer may have another cause."""
    pools: tuple[str, ...] = ()
    """The pools that the pods are meant for."""
    incident: Incident | None = None
    """The zone, pool or component that holds up several workloads; otherwise null."""
    waited_seconds: int | None = None
    """How long the oldest of the pods has waited at least; null if that is unknown."""
    shortest_wait: Hidden[int | None] = None
    """The same for the workload that has waited least."""
    down: Hidden[tuple[ObjectName, ...]] = ()
    """The workloads that should have a Ready pod, and are known to have none."""
    placed_count: int | None = None
    """How many of the pods get a node, if each of them fits but not all do; otherwise null."""
    forecast: Hidden[Forecast | None] = None
    fix_for_all: Hidden[Fix | None] = None
    """The change that helps the pods of all the workloads."""
    fix: Fix | None = None
    """The first fix for this cause in the first workload's answer; null in less urgent rows."""
    is_old: Hidden[bool] = False
    """Whether all its pods have waited for about a day or more."""
    is_critical: Hidden[bool] = False
    """Whether its first workload is a service of high priority that has no Ready pod."""
    explanations: Hidden[tuple[Explanation, ...]] = ()
    """The explanations of the pods, if they are Pending."""
    all_faulty: Hidden[tuple[ExplainedWorkload, ...]] = ()
    """The workloads, if the row is about workloads themselves."""

    @property
    def faulty(self) -> ExplainedWorkload | None:
        """The first of those."""
        return next(iter(self.all_faulty), None)

    @classmethod
    def joined(cls, rows: Sequence[Self]) -> Self:
        """Return the first row, with the pods and the workloads of all."""
        explanations = tuple(each for row in rows for each in row.explanations)
        waits = (row.waited_seconds for row in rows if row.waited_seconds is not None)
        shortest = (row.shortest_wait for row in rows if row.shortest_wait is not None)
        return replace(
            rows[0],
            pod_count=sum(row.pod_count for row in rows),
            owners=tuple(dict.fromkeys(name for row in rows for name in row.owners)),
            state="" if explanations else rows[0].state,
            pools=tuple(dict.fromkeys(name for row in rows for name in row.pools)),
            is_old=all(row.is_old for row in rows),
            waited_seconds=max(waits, default=None),
            shortest_wait=min(shortest, default=None),
            down=tuple(dict.fromkeys(name for row in rows for name in row.down)),
            explanations=explanations,
            all_faulty=tuple(each for row in rows for each in row.all_faulty if rows[0].faulty),
        )

    @property
    def shown_fix(self) -> Fix | None:
        """The fix to show. That of the first workload is second best if there are several."""
        return (self.fix_for_all or self.fix) if self.owners[1:] else (self.fix or self.fix_for_all)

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
        evictions = (end_sentence(row.statement.text) for row in self.forecast.rows)
        return " ".join((*self.forecast.outlook, *evictions))

    @published
    def added_nodes(self) -> tuple[AddedNodes, ...]:
        """The nodes that `remedy` adds."""
        return self.fix_for_all.added_nodes if self.fix_for_all else ()


def overview_rows(
    explanations: Iterable[Explanation],
    lacking: Iterable[ExplainedWorkload],
    rejected: Iterable[RejectedPods] = (),
    admissions: Iterable[AdmissionExplanation] = (),
) -> tuple[OverviewRow, ...]:
    """Return a row for each cause: for Pending pods, faulty workloads, rejected pods and Kueue."""
    rows: dict[Hashable, list[OverviewRow]] = {}
    for row in (
        *map(_of_pending, explanations),
        *map(_of_lacking, lacking),
        *map(_of_rejected, rejected),
        *map(_of_kueue, admissions),
    ):
        rows.setdefault((row.code, row.state, row.cause), []).append(row)
    return tuple(map(OverviewRow.joined, rows.values()))


def _of_pending(explanation: Explanation) -> OverviewRow:
    diagnosis = explanation.diagnosis
    return OverviewRow(
        diagnosis.code,
        diagnosis.shared_reason or diagnosis.state,
        len(explanation.pods),
        explanation.owners,
        explanation.pod.key,
        (diagnosis.shared_cause, explanation.lacking_room),
        pools=tuple(pool.name for pool in explanation.pools),
        explanations=(explanation,),
    )


def _of_kueue(each: AdmissionExplanation) -> OverviewRow:
    diagnosis = each.diagnosis
    owners = tuple(ObjectName(*owner) for owner in each.owners)
    return OverviewRow(
        diagnosis.code,
        diagnosis.shared_reason,
        each.pod_count,
        owners,
        each.target,
        # Workloads with one cause share their explanation, but a broken Kueue affects all.
        next((lead.subject for lead in diagnosis.leads if lead.outlook), each.target),
    )


def _of_lacking(state: ExplainedWorkload) -> OverviewRow:
    name = ObjectName(state.kind, state.namespace, state.name)
    return OverviewRow(
        (state.main_cause or state.diagnosis).code,
        state.diagnosis.reason,
        state.missing,
        (name,),
        f"{name.kind.lower()}/{name.key}",
        state.diagnosis.shared_cause,
        "not created" if state.missing else "stuck",
        all_faulty=(state,),
    )


def _of_rejected(group: RejectedPods) -> OverviewRow:
    return OverviewRow(
        RejectedByKubelet.code,
        group.message,
        len(group.pods),
        group.owners,
        group.pods[0],
        group.error,
        "rejected by the kubelet",
    )
