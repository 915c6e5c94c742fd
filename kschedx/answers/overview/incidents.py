"""Joins the rows of an overview whose pods wait because of the same fault.

The overview, which `kschedx why` prints without a target, has one row for each cause. When a zone
goes down, one workload may wait for its volume and another for a spread constraint, which would
give two rows. This module joins them into one "incident", such as "zone a is unreachable". An
incident is about unhealthy nodes, a broken component, or a full node pool.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import single_manual_fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import format_all_nodes, format_count, inflect, join_few_names
from kschedx.model.api.event import Event
from kschedx.model.api.node import Node
from kschedx.model.cluster.clock import age_of, format_roughly
from kschedx.model.cluster.nodes.pools import Pool, pools_of
from kschedx.model.cluster.scheduling.placement import ZONE
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.event_phrases import MACHINE_GONE, SCALED_DOWN
from kschedx.model.ecosystem.taints import TROUBLES
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.output.reports.overview import Incident, IncidentKind, OverviewRow

_AWAITED_NODES_FACT: Final = frozendict() | {
    "unhealthy-nodes": "nodes",
    "spread-blocked": "nodes",
    "partner-misplaced": "nodes",
    "own-node-down": "node",
    "held-by-dead-node": "node",
    "pods-on-dead-node": "nodes",
    "termination-stuck": "node",
    "volume-elsewhere": "node",
}
"""For each code of a diagnosis, the name of its fact that holds the nodes the pod waits for."""
_CONFINING_CODES: Final = ("volume-in-zone", "volume-on-node")
"""The codes of diagnoses in which a volume confines the pod to the nodes with some label."""
_NO_ROOM_CODES: Final = ("nodes-full", "autoscaler-held-back", "resource-used-up", "no-pod-slot")
"""The codes of diagnoses which say that the nodes have no room."""


class _IncidentKey(NamedTuple):
    """The incident that one row belongs to. Rows with equal values of this class are joined."""

    incident: Incident
    variant: Hashable = None
    """What else the rows must share, so that one fix helps them all."""


def with_incidents(rows: Sequence[OverviewRow], cluster: ClusterView) -> list[OverviewRow]:
    """Return the rows, with those of each incident joined at the position of the first.

    A fault that affects only one workload is no incident.
    """
    finder = _IncidentFinder(cluster)
    # A row without an incident gets its position as the key, and so a group of its own.
    groups: dict[_IncidentKey | int, list[OverviewRow]] = {}
    for position, row in enumerate(rows):
        groups.setdefault(finder.find(row) or position, []).append(row)
    result = list[OverviewRow]()
    for key, group in groups.items():
        workloads = {owner for row in group for owner in row.owners}
        if isinstance(key, _IncidentKey) and len(workloads) > 1:
            result.append(_join_rows(group, key))
        else:
            result += group
    return result


def _join_rows(rows: Sequence[OverviewRow], key: _IncidentKey) -> OverviewRow:
    """Return one row for all rows of an incident, with a reason that is true of them all."""
    row = OverviewRow.merged(rows)
    incident = key.incident
    if isinstance(outage := key.variant, _Outage):
        row = replace(row, reason=outage.reason, fix_for_all=outage.repair)
    elif len(rows) > 1:
        row = replace(row, reason=_common_reason(rows, incident))
    return replace(row, incident=incident)


def _common_reason(rows: Sequence[OverviewRow], incident: Incident) -> str:
    """Return the reason for the joined rows of a broken component or a full pool."""
    diagnoses = [diagnosis for row in rows for diagnosis in _diagnoses(row)]
    first_clauses, *other_clauses = (diagnosis.clauses for diagnosis in diagnoses)
    if incident.kind is IncidentKind.COMPONENT:
        return first_clauses[-1].text  # the component's fault
    # The first clause is each pod's own lack of room. Later ones, such as what the autoscaler does,
    # are kept if all diagnoses have them.
    common = []
    for clause in first_clauses[1:]:
        if all(clause in clauses for clauses in other_clauses):
            common.append(clause.text)
    return ", and ".join((f"pool {incident.name} has no room for them", *common))


def _diagnoses(row: OverviewRow) -> list[ReportedDiagnosis]:
    """Return the diagnoses of a row's Pending pods, and that of its workload if it has one."""
    of_workload = [row.first_faulty_workload.diagnosis] if row.first_faulty_workload else []
    return [explanation.diagnosis for explanation in row.explanations] + of_workload


def _awaited_nodes(diagnosis: ReportedDiagnosis, cluster: ClusterView) -> Iterable[str]:
    """Return the names of the nodes that a diagnosis says the pod waits for.

    The name "" stands for nodes that the diagnosis does not name.
    """

    def fact_values(name: str) -> tuple[str, ...]:
        value = diagnosis.facts.get(name, "")
        return tuple(map(str, value if isinstance(value, tuple) else (value,)))

    if diagnosis.code not in _CONFINING_CODES:
        return fact_values(_AWAITED_NODES_FACT.get(diagnosis.code, ""))
    (label,) = fact_values("label")
    values = fact_values("values")
    return [name for name, node in cluster.nodes.items() if node.labels.get(label) in values]


class _Outage(Record):
    """Nodes whose taint marks the same problem: those of a whole zone, or all remaining ones."""

    nodes: tuple[str, ...]
    taint: str
    """The key of the taint, such as "node.kubernetes.io/unreachable"."""
    zone: str = ""
    """The zone if the nodes are a whole zone; otherwise empty."""
    pool: str = ""
    """The pool if the nodes are several of one labelled pool, and no whole zone; else empty."""

    @property
    def reason(self) -> str:
        """A clause such as "3 nodes of pool spot are not ready"."""
        count = len(self.nodes)
        names = join_few_names(self.nodes)
        if self.zone:
            names = f"{format_all_nodes(count)} of zone {self.zone}"
        elif self.pool:
            names = f"{count} nodes of pool {self.pool}"
        return f"{names} {inflect(count, 'is', 'are')} {TROUBLES[self.taint].description}"

    @property
    def incident(self) -> Incident:
        if not self.zone:
            return Incident(
                IncidentKind.NODES, self.pool or join_few_names(self.nodes), self.reason
            )
        message = f"zone {self.zone} is {TROUBLES[self.taint].description}"
        return Incident(IncidentKind.ZONE, self.zone, message)

    @property
    def repair(self) -> Fix:
        """The manual fix that brings the nodes back."""
        nodes = inflect(len(self.nodes), "that node", "these nodes")
        action = TROUBLES[self.taint].remedy.format(nodes=nodes)
        return single_manual_fix(
            action, "the pods go on once the nodes have recovered", RemedyKind.OPEN_NODE
        )


class _IncidentFinder:
    """Finds the incident that a row of the overview belongs to."""

    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster

    def find(self, row: OverviewRow) -> _IncidentKey | None:
        """Return the row's incident; None if its cause is none of the shared faults."""
        return self._find_outage(row) or _find_broken_component(row) or self._find_full_pool(row)

    # Nodes that are down

    def _find_outage(self, row: OverviewRow) -> _IncidentKey | None:
        """Return the outage that includes all nodes which the row's pods wait for, if any."""
        awaited: set[str] = set()
        for diagnosis in _diagnoses(row):
            awaited.update(_awaited_nodes(diagnosis, self._cluster))
        if not awaited - {""}:
            return None  # No diagnosis names a node. And if only some do, "" matches no outage.
        for outage in self._outages:
            if awaited <= set(outage.nodes):
                return _IncidentKey(outage.incident, outage)
        return None

    @cached_property
    def _outages(self) -> list[_Outage]:
        """All outages of the cluster. A node counts only for its most severe problem."""
        nodes_by_zone: dict[str, list[str]] = {}
        nodes_by_taint: dict[str, list[str]] = {}
        for name, view in sorted(self._cluster.nodes.items()):
            nodes_by_zone.setdefault(view.labels.get(ZONE, ""), []).append(name)
            taint_keys = {taint.key for taint in view.node.spec.taints}
            # TROUBLES lists the most severe taint first.
            if worst_taint := next((key for key in TROUBLES if key in taint_keys), None):
                nodes_by_taint.setdefault(worst_taint, []).append(name)
        outages: list[_Outage] = []
        for taint_key, nodes in nodes_by_taint.items():
            outages += self._split_by_zone(taint_key, nodes, nodes_by_zone)
        return outages

    def _split_by_zone(
        self, taint: str, nodes: list[str], nodes_by_zone: dict[str, list[str]]
    ) -> Iterator[_Outage]:
        """Yield an outage for each zone whose nodes all have the taint, and one for the rest."""
        rest = set(nodes)
        # Blaming a zone says nothing if it is the only one, or if it has only one node.
        if len(nodes_by_zone) > 1:
            for zone, members in nodes_by_zone.items():
                if zone and len(members) > 1 and rest >= set(members):
                    rest -= set(members)
                    yield _Outage(tuple(members), taint, zone)
        if rest:
            pool, *other_pools = pools_of(self._cluster).containing(rest)
            names_pool = pool.is_labelled and len(rest) > 1 and not other_pools
            yield _Outage(tuple(sorted(rest)), taint, pool=pool.name if names_pool else "")

    # A full pool

    def _find_full_pool(self, row: OverviewRow) -> _IncidentKey | None:
        """Return the incident of a full pool, if that is all that holds up the row's pods."""
        explanation = next(iter(row.explanations), None)
        if explanation is None or row.code not in _NO_ROOM_CODES or len(row.pools) != 1:
            return None
        lack = explanation.room_shortage
        pool = next(iter(explanation.pools), None)
        # Preemption, a new node or the end of a cordon would make room without a larger pool.
        if lack is None or lack.preempts or lack.gets_new_node or lack.has_cordon:
            return None
        if pool is None or not pool.is_labelled:
            return None
        # The obstacle stops the autoscaler from adding a node. `lack.nodes` are those without room.
        scale_up_obstacle = explanation.scale_up.obstacle if explanation.scale_up else None
        if scale_up_obstacle is None and not lack.nodes >= set(pool.nodes):
            return None  # the pool's other nodes may have room
        state = " and ".join((*self._describe_lost_nodes(pool), "is full"))
        incident = Incident(IncidentKind.POOL, pool.name, f"pool {pool.name} {state}")
        return _IncidentKey(incident, scale_up_obstacle or lack)

    def _describe_lost_nodes(self, pool: Pool) -> Iterator[str]:
        """Yield words such as "lost 7 nodes 20m ago", unless a node has joined the pool since."""
        nodes = self._cluster.nodes
        # The Nodes are gone with their labels, so only their names show the pool.
        other_stems = set(map(_stem, nodes.keys() - set(pool.nodes)))
        pool_stems = set(map(_stem, pool.nodes)) - other_stems
        loss_times = [time for name, time in self._lost_nodes.items() if _stem(name) in pool_stems]
        last_join = max(nodes[name].node.metadata.creation_timestamp or "" for name in pool.nodes)
        if not loss_times:
            return
        first_loss = min(loss_times)
        if last_join < first_loss and (age := age_of(first_loss, self._cluster.calendar)):
            yield f"lost {format_count(len(loss_times), 'node')} {format_roughly(age)} ago"

    @cached_property
    def _lost_nodes(self) -> dict[str, str]:
        """When each node's machine disappeared, by name, unless an autoscaler removed the node."""
        all_events = self._cluster.snapshot.all(Event).values()
        events = [event for event in all_events if event.involved_object.kind == Node.kind_name]
        scaled_down = {
            event.involved_object.name for event in events if event.reason == SCALED_DOWN
        }
        gone_at = {
            event.involved_object.name: event.last_seen_at
            for event in events
            if event.reason == MACHINE_GONE
        }
        lost = gone_at.keys() - scaled_down - self._cluster.nodes.keys()
        return {name: gone_at[name] for name in lost}


def _stem(node: str) -> str:
    """Return a node's name without its last part, which clouds vary within one node group."""
    return node.rpartition("-")[0] or node


def _find_broken_component(row: OverviewRow) -> _IncidentKey | None:
    """Return the incident of pods that wait for a broken component, such as a network plugin."""
    diagnoses = _diagnoses(row)
    if not diagnoses:
        return None
    # A lead is a fact behind the diagnosis. Leads form a chain, whose deepest is the root cause.
    lead = next((lead for lead in diagnoses[0].leads if lead.is_in_headline), None)
    if lead is None or lead.deepest_actor_lead.code != "actor-broken":
        return None
    name = lead.deepest_actor_lead.subject
    return _IncidentKey(Incident(IncidentKind.COMPONENT, name, f"{name} is not healthy"))
