"""Joins the rows of an overview that wait because of one zone, one pool or one component."""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import only_fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import format_all_nodes, format_count, inflect, join_few_names
from kschedx.model.api.event import Event
from kschedx.model.api.node import Node
from kschedx.model.cluster.clock import age_of, format_roughly
from kschedx.model.cluster.placement import ZONE
from kschedx.model.cluster.pools import Pool, pools_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.event_phrases import MACHINE_GONE, SCALED_DOWN
from kschedx.model.ecosystem.taints import TROUBLES
from kschedx.output.reports.explanation import ReportedDiagnosis
from kschedx.output.reports.overview import Incident, IncidentKind, OverviewRow

_AWAITED_NODES: Final = {
    "unhealthy-nodes": "nodes",
    "spread-blocked": "nodes",
    "partner-misplaced": "nodes",
    "own-node-down": "node",
    "held-by-dead-node": "node",
    "pods-on-dead-node": "nodes",
    "termination-stuck": "node",
    "volume-elsewhere": "node",
}
"""The fact that has the nodes for which a pod waits, by the code of its diagnosis."""
_CONFINED: Final = ("volume-in-zone", "volume-on-node")
_FULL: Final = ("nodes-full", "autoscaler-held-back", "resource-used-up", "no-pod-slot")


class _Found(NamedTuple):
    """The incident of one row. Rows for which this is equal are joined."""

    incident: Incident
    variant: Hashable = None
    """What else they must share, so that one fix helps them all."""


def with_incidents(rows: Sequence[OverviewRow], cluster: ClusterView) -> list[OverviewRow]:
    """Return the rows, with those of each incident joined in the place of the first."""
    finder = _Finder(cluster)
    groups: dict[_Found | int, list[OverviewRow]] = {}
    for place, row in enumerate(rows):
        groups.setdefault(finder.find(row) or place, []).append(row)
    joined = list[OverviewRow]()
    for found, same in groups.items():
        is_shared = len({owner for row in same for owner in row.owners}) > 1
        if isinstance(found, _Found) and is_shared:
            joined.append(_joined(same, found))
        else:
            joined += same
    return joined


def _joined(rows: Sequence[OverviewRow], found: _Found) -> OverviewRow:
    row = OverviewRow.joined(rows)
    incident = found.incident
    if isinstance(outage := found.variant, _Outage):
        row = replace(row, reason=outage.reason, fix_for_all=outage.repair)
    elif rows[1:]:
        row = replace(row, reason=_common_reason(rows, incident))
    return replace(row, incident=incident)


def _common_reason(rows: Sequence[OverviewRow], incident: Incident) -> str:
    """Return what is true of all rows: the component's fault, or what the autoscaler does."""
    first, *others = (each.clauses for row in rows for each in _diagnoses(row))
    if incident.kind is IncidentKind.COMPONENT:
        return first[-1].text
    common = (each.text for each in first[1:] if all(each in other for other in others))
    return ", and ".join((f"pool {incident.name} has no room for them", *common))


def _diagnoses(row: OverviewRow) -> list[ReportedDiagnosis]:
    of_workload = [row.faulty.diagnosis] if row.faulty else []
    return [each.diagnosis for each in row.explanations] + of_workload


def _awaited_nodes(diagnosis: ReportedDiagnosis, cluster: ClusterView) -> Iterable[str]:
    """Return the nodes to which a diagnosis ties the pod. The name "" stands for any others."""

    def fact(name: str) -> tuple[str, ...]:
        value = diagnosis.facts.get(name, "")
        return tuple(map(str, value if isinstance(value, tuple) else (value,)))

    if diagnosis.code not in _CONFINED:
        return fact(_AWAITED_NODES.get(diagnosis.code, ""))
    (label,), values = fact("label"), fact("values")
    return [name for name, node in cluster.nodes.items() if node.labels.get(label) in values]


class _Outage(Record):
    """Nodes with the same trouble: all those of one zone, or else all the others."""

    nodes: tuple[str, ...]
    taint: str
    zone: str = ""
    pool: str = ""
    """The pool of the others, if they are several and have only one."""

    @property
    def reason(self) -> str:
        count = len(self.nodes)
        names = join_few_names(self.nodes)
        if self.zone:
            names = f"{format_all_nodes(count)} of zone {self.zone}"
        elif self.pool:
            names = f"{count} nodes of pool {self.pool}"
        return f"{names} {inflect(count, 'is', 'are')} {TROUBLES[self.taint].words}"

    @property
    def incident(self) -> Incident:
        if not self.zone:
            return Incident(
                IncidentKind.NODES, self.pool or join_few_names(self.nodes), self.reason
            )
        message = f"zone {self.zone} is {TROUBLES[self.taint].words}"
        return Incident(IncidentKind.ZONE, self.zone, message)

    @property
    def repair(self) -> Fix:
        nodes = inflect(len(self.nodes), "that node", "these nodes")
        action = TROUBLES[self.taint].remedy.format(nodes=nodes)
        return only_fix(
            action, "the pods go on once the nodes have recovered", RemedyKind.OPEN_NODE
        )


class _Finder:
    def __init__(self, cluster: ClusterView) -> None:
        self._cluster = cluster

    def find(self, row: OverviewRow) -> _Found | None:
        return self._of_nodes(row) or _of_component(row) or self._of_pool(row)

    # Nodes that are down

    def _of_nodes(self, row: OverviewRow) -> _Found | None:
        awaited = {node for each in _diagnoses(row) for node in _awaited_nodes(each, self._cluster)}
        for outage in self._outages if awaited - {""} else ():
            if awaited <= set(outage.nodes):
                return _Found(outage.incident, outage)
        return None

    @cached_property
    def _outages(self) -> list[_Outage]:
        by_zone: dict[str, list[str]] = {}
        troubled: dict[str, list[str]] = {}
        for name, view in sorted(self._cluster.nodes.items()):
            by_zone.setdefault(view.labels.get(ZONE, ""), []).append(name)
            keys = {taint.key for taint in view.node.spec.taints}
            if key := next((key for key in TROUBLES if key in keys), None):
                troubled.setdefault(key, []).append(name)
        return [each for item in troubled.items() for each in self._split(*item, by_zone)]

    def _split(
        self, taint: str, nodes: list[str], zones: dict[str, list[str]]
    ) -> Iterator[_Outage]:
        """Yield an outage for each zone whose nodes all have the taint, and one for the rest."""
        rest = set(nodes)
        for zone, members in zones.items() if len(zones) > 1 else ():
            if zone and members[1:] and rest >= set(members):
                rest -= set(members)
                yield _Outage(tuple(members), taint, zone)
        if rest:
            pool, *others = pools_of(self._cluster).containing(rest)
            is_named = pool.is_labelled and len(rest) > 1 and not others
            yield _Outage(tuple(sorted(rest)), taint, pool=pool.name if is_named else "")

    # A full pool

    def _of_pool(self, row: OverviewRow) -> _Found | None:
        first = next(iter(row.explanations), None)
        if first is None or row.code not in _FULL or len(row.pools) != 1:
            return None
        lack = first.lacking_room
        pool = next(iter(first.pools), None)
        if lack is None or lack.preempts or lack.gets_new_node or lack.has_cordon:
            return None
        if pool is None or not pool.is_labelled:
            return None
        obstacle = first.scale_up.obstacle if first.scale_up else None
        if obstacle is None and not lack.nodes >= set(pool.nodes):
            return None  # the pool's other nodes may have room
        state = " and ".join((*self._losses(pool), "is full"))
        incident = Incident(IncidentKind.POOL, pool.name, f"pool {pool.name} {state}")
        return _Found(incident, obstacle or lack)

    def _losses(self, pool: Pool) -> Iterator[str]:
        """Yield words such as "lost 7 nodes 20m ago", unless a node has joined it since."""
        nodes = self._cluster.nodes
        # The Nodes are gone with their labels, so only their names show the pool.
        stems = set(map(_stem, pool.nodes)) - set(map(_stem, nodes.keys() - set(pool.nodes)))
        lost = [time for name, time in self._lost_nodes.items() if _stem(name) in stems]
        joined = max(nodes[n].node.metadata.creation_timestamp or "" for n in pool.nodes)
        if lost and joined < min(lost) and (age := age_of(min(lost), self._cluster.calendar)):
            yield f"lost {format_count(len(lost), 'node')} {format_roughly(age)} ago"

    @cached_property
    def _lost_nodes(self) -> dict[str, str]:
        """The nodes whose machines have gone without an autoscaler's doing, each with the time."""
        everything = self._cluster.snapshot.all(Event).values()
        events = [each for each in everything if each.involved_object.kind == Node.kind_name]
        meant = {each.involved_object.name for each in events if each.reason == SCALED_DOWN}
        gone = {e.involved_object.name: e.seen_at for e in events if e.reason == MACHINE_GONE}
        return {name: gone[name] for name in gone.keys() - meant - self._cluster.nodes.keys()}


def _stem(node: str) -> str:
    """Return a node's name without its last part. Clouds give one stem to a group's nodes."""
    return node.rpartition("-")[0] or node


def _of_component(row: OverviewRow) -> _Found | None:
    """Return the incident of pods that wait for a broken component, such as a network plugin."""
    for diagnosis in _diagnoses(row)[:1]:
        lead = next((each for each in diagnosis.leads if each.in_headline), None)
        if lead is not None and lead.deepest.code == "actor-broken":
            name = lead.deepest.subject
            return _Found(Incident(IncidentKind.COMPONENT, name, f"{name} is not healthy"))
    return None
