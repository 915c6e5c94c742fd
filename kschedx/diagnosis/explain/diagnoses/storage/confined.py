"""The diagnoses for a pod that its volume confines to a node or a zone which rejects it."""

from collections.abc import Iterator, Sequence, Set
from typing import Final, Self

from kschedx.base.record import replace
from kschedx.base.words import format_all_nodes, inflect, join_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.explain.diagnoses.storage.claims import (
    VolumeLocation,
    other_groups,
    out_of_reach,
    place_row,
)
from kschedx.diagnosis.explain.diagnoses.storage.limits import attachments_row
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.rejections.blockers import is_cordon_taint
from kschedx.diagnosis.explain.rejections.funnel import FunnelStage, RejectionGroup, only_nodes
from kschedx.diagnosis.explain.rejections.funnel_rows import cordon_clause, describe_obstacle
from kschedx.diagnosis.explain.rejections.node_rows import named_or_counted, rejection_rows
from kschedx.diagnosis.explain.remark import NAMED_OBJECTS, Remark, make_remark
from kschedx.diagnosis.explain.resources.rows import requested, room_rows
from kschedx.diagnosis.explain.situation import Situation
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.quantity import PODS
from kschedx.model.api.storage import (
    IMMEDIATE,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.claims import storage_class_name
from kschedx.model.cluster.storage_classes import is_static
from kschedx.model.cluster.unused_claims import is_unused
from kschedx.model.ecosystem.taints import NOT_READY, UNREACHABLE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.claims import VolumeInOtherZone, VolumeOutOfReach
from kschedx.replay.engine.causes.neighbours import PodToBeApartFrom, RepelledByPod
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource, VolumeLimitReached

_MAX_GROUPS: Final = 2
"""The number of causes that a verdict lists for the nodes that reach the volume."""


class VolumeInZone(Diagnosis):
    """The pod's volume can only be used in one zone, and the nodes there reject the pod."""

    code = "volume-in-zone"
    needs_nodes = True
    helps = "Make a node in that zone usable, or add one there. Nodes in other zones do not help."
    fixed_shared_reason = "its volume is {place}, where no node can take it"

    claim: str
    """The PersistentVolumeClaim, as "namespace/name"."""
    volume: str
    label: str
    """The node label, such as the zone, that confines the volume; empty if it names no values."""
    values: tuple[str, ...]
    local: bool
    """Whether the volume is tied to individual nodes, rather than to a zone."""
    node_count: int
    """The number of nodes that can reach the volume."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        excluded = out_of_reach(evidence)
        count = len(evidence.cluster.nodes) - len(excluded)
        # The volume is not checked on the nodes that a pod excludes by name.
        if not excluded or not count or evidence.attempt.narrowed_to is not None:
            return None
        causes = {cause.volume: cause for cause in excluded.values()}.values()
        places = [(VolumeLocation.of(cause, evidence.snapshot), cause) for cause in causes]
        place, cause = min(places, key=lambda pair: not pair[0].is_local)
        return cls(cause.claim, cause.volume, place.key, place.values, place.is_local, count)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield remarks on which nodes can access a volume, and why the pod does not fit them."""
        volumes: dict[str, tuple[VolumeOutOfReach, set[str]]] = {}
        for name, cause in evidence.causes.on_nodes(VolumeOutOfReach):
            volumes.setdefault(cause.volume, (cause, set()))[1].add(name)
        by_node = evidence.causes.by_node
        excluded = {name for name, _ in evidence.causes.on_nodes(NodeAffinityMismatch)}
        allowed = [name for name in by_node if name not in excluded]
        for volume, (cause, without) in volumes.items():
            accessible = [name for name in by_node if name not in without]
            objects = (
                evidence.snapshot.get(PersistentVolume, volume),
                evidence.snapshot.get(PersistentVolumeClaim, cause.claim),
            )
            others = [c for name in accessible for c in by_node[name] if not is_cordon_taint(c)]
            if excluded and not set(allowed) & set(accessible):
                yield make_remark(
                    "no-common-node",
                    f"the pod's own rules allow {join_names(allowed) or 'no node'}, "
                    f"but the volume of claim {cause.claim} is only accessible from "
                    f"{join_names(accessible) or 'no node'}",
                    *objects,
                    volume=volume,
                    claim=cause.claim,
                    allowed_by_pod=allowed[:NAMED_OBJECTS],
                    allowed_by_pod_count=len(allowed),
                    allowed_by_volume=accessible[:NAMED_OBJECTS],
                    allowed_by_volume_count=len(accessible),
                )
            elif any(not isinstance(other, VolumeOutOfReach) for other in others):
                reject = inflect(len(accessible), "rejects", "reject")
                subjects = join_names(sorted({other.subject() for other in others}))
                yield make_remark(
                    "volume-place-closed",
                    f"the volume of claim {cause.claim} is accessible from "
                    f"{join_names(accessible)}, which {reject} the pod: {subjects}",
                    *objects,
                    *(evidence.cluster.nodes[name].node for name in accessible),
                    volume=volume,
                    claim=cause.claim,
                    node_count=len(accessible),
                    closed_by=sorted({other.code for other in others}),
                )
            yield from immediate_class(cause.claim, evidence.snapshot)

    @property
    def place(self) -> VolumeLocation:
        """The location of the volume, such as a zone or a node."""
        return VolumeLocation(self.label, self.values, self.local)

    def reason(self, evidence: Evidence) -> str:
        groups = _groups_there(evidence)
        if len(named := _named_in_reason(groups, evidence)) > 1:
            clauses = (
                f"{named_or_counted(g.nodes, evidence)} {describe_obstacle([g], evidence)}"
                for g in named
            )
            return f"its volume is {self.place}, where {' and '.join(clauses)}"
        if not self.local and (pools := _pools_without_node_there(evidence)):
            have = inflect(len(pools), "has", "have")
            names = noun_and_names("pool", pools)
            return f"its volume is {self.place}, where {names} {have} no node"
        if not describe_obstacle(groups, evidence) and (cordons := self._with_cordons(evidence)):
            return cordons
        return f"its volume is {self.place}, and {self._why_rejected(groups, evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        return self._with_cordons(evidence) or super().shared_reason(evidence)

    def _with_cordons(self, evidence: Evidence) -> str:
        """Return the reason with the cordons at the volume's place; empty if there are none."""
        cordons = cordon_clause(evidence.causes.by_node.keys() - out_of_reach(evidence), evidence)
        return cordons and f"its volume is {self.place}, where {cordons}"

    def _why_rejected(self, groups: Sequence[RejectionGroup], evidence: Evidence) -> str:
        """Return one clause about all nodes that count at the volume's place."""
        count = sum(len(group.nodes) for group in groups)
        which = "there"
        if count < self.node_count:
            pools = evidence.target_pools.describe_nodes(evidence.funnel.remaining_nodes)
            which = f"of {pools} there" if pools else "there that it may use"
        why = describe_obstacle(groups, evidence)
        cause = groups[0].cause
        if why and isinstance(cause, NodeAffinityMismatch) and len(groups) == 1:
            if pools := _pools_elsewhere(evidence):
                return f"no node of {pools} is there"
            if count > 1:
                return f"no node {which} has the labels that it requires"
        if why and count > 1 and isinstance(cause, InsufficientResource):
            return f"no node {which} has {requested(cause.resource, evidence)} free"
        if why and count > 1 and isinstance(cause, NodeAffinityMismatch):
            return f"no node {which} has the labels that it requires"
        if why and isinstance(cause, PodToBeApartFrom):
            return f"its anti-affinity rules out {format_all_nodes(count)} {which}"
        if why:
            return f"{format_all_nodes(count)} {which} {why}"
        nodes = {1: f"the only node {which} cannot", 2: f"neither node {which} can"}
        return f"{nodes.get(count, f'none of the {count} nodes {which} can')} take it"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        groups = _groups_there(evidence)
        shortage = evidence.shortage
        there = {node for group in groups for node in group.nodes}
        yield replace(place_row(self.place, self.claim, evidence), is_detail=shortage is not None)
        yield from self._room_rows(there, evidence)
        for group in groups:
            if isinstance(cause := group.cause, VolumeLimitReached):
                yield attachments_row(group.nodes[0], cause.attached, cause.limit)
        covered = {node for group in _named_in_reason(groups, evidence) for node in group.nodes}
        covered.update(shortage.nodes if shortage else ())
        yield from rejection_rows(there - covered, evidence)
        yield from self._elsewhere_rows(evidence)
        if name := self.immediate_class(evidence):
            text = f"class {name} made the volume before the pod had a node"
            yield Row(Label.WHY, f"{text}, as it is not WaitForFirstConsumer")

    def immediate_class(self, evidence: Evidence) -> str:
        """Return the claim's StorageClass if Immediate binding has misplaced the volume."""
        claim = evidence.snapshot.all(PersistentVolumeClaim)[self.claim]
        found = evidence.snapshot.get(StorageClass, storage_class_name(claim))
        if not found or is_static(found) or found.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
            return ""
        if is_unused(claim, evidence.pod, evidence.cluster):
            return found.name
        stages = {group.stage for group in other_groups(evidence, out_of_reach(evidence))}
        return (
            found.name
            if self.local and not stages & {FunnelStage.STATE, FunnelStage.CAPACITY}
            else ""
        )

    def _room_rows(self, there: Set[str], evidence: Evidence) -> Iterator[Row]:
        """Yield the request and the room `there`, with its users if one node decides."""
        if (shortage := evidence.shortage) is None:
            return
        where = str(self.place)
        if not there <= set(shortage.nodes):
            where = f"on any of {len(shortage.nodes)} nodes {where}"
        for row in room_rows(evidence, where if self.place.is_zone else ""):
            yield row.as_detail() if row.label is Label.USED_BY and shortage.nodes[1:] else row

    def _elsewhere_rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the nodes that only the volume rules out. A user sees their room, and wonders."""
        by_node = evidence.causes.by_node
        shortage = evidence.shortage
        nodes = [
            name
            for name in out_of_reach(evidence)
            if all(isinstance(c, VolumeOutOfReach | VolumeInOtherZone) for c in by_node[name])
        ]
        if not nodes:
            return
        if shortage is None or shortage.resource == PODS:
            text = f"{named_or_counted(nodes, evidence)} could take it, but cannot reach the volume"
            yield Row(Label.NODES, text, is_replayed=True)
            return
        views = (evidence.cluster.nodes[name] for name in nodes)
        resource = shortage.resource
        node = max(views, key=lambda view: view.free(resource))
        zone = node.labels.get(self.label) if self.place.is_zone else None
        where = f"{node.name}, which cannot reach the volume"
        if zone:
            where = f"a node in {zone}, where the volume cannot attach"
        free = evidence.unit(resource).amount(node.free(resource))
        yield Row(Label.FREE, f"{free} on {where}", is_replayed=True)


def _pools_elsewhere(evidence: Evidence) -> str:
    """Name the pools that the pod selects, if none of their nodes reaches its volume; else ""."""
    selected = evidence.target_pools.access.selected
    pools = evidence.target_pools.all_pools.containing(selected)
    excluded = out_of_reach(evidence)
    if all(node in excluded for pool in pools for node in pool.nodes):
        return evidence.target_pools.describe_nodes(selected)
    return ""


def _groups_there(evidence: Evidence) -> list[RejectionGroup]:
    """Return the nodes that reach the volume, by cause, without those that cannot matter."""
    funnel = evidence.funnel
    there = evidence.causes.by_node.keys() - out_of_reach(evidence)
    ignored = (funnel.foreign | funnel.unavailable).difference(funnel.remaining_nodes)
    return only_nodes(funnel.groups, there - ignored or there)


def _pools_without_node_there(evidence: Evidence) -> list[str]:
    """Return the pools that the pod selects, if none of their nodes reaches its volume."""
    target_pools = evidence.target_pools
    pools = (
        target_pools.all_pools.containing(target_pools.access.selected)
        if target_pools.selectors
        else []
    )
    unreachable = out_of_reach(evidence)
    are_elsewhere = all(node in unreachable for pool in pools for node in pool.nodes)
    if not are_elsewhere or not all(pool.is_labelled for pool in pools):
        return []
    return [pool.name for pool in pools]


def _named_in_reason(
    groups: Sequence[RejectionGroup], evidence: Evidence
) -> Sequence[RejectionGroup]:
    """Return the groups if they are few, and a short clause has all there is to say of each."""
    has_details = any(
        group.stage is FunnelStage.TAINTS
        or isinstance(group.cause, NodeAffinityMismatch | PodToBeApartFrom)
        or not describe_obstacle([group], evidence)
        for group in groups
    )
    return () if has_details or len(groups) > _MAX_GROUPS else groups


def immediate_class(key: str, snapshot: Snapshot) -> Iterator[Remark]:
    """Yield a remark if the claim's StorageClass binds immediately, regardless of the pod."""
    claim = snapshot.get(PersistentVolumeClaim, key)
    storage_class = (
        snapshot.get(StorageClass, storage_class_name(claim)) if claim is not None else None
    )
    if storage_class is not None and storage_class.volume_binding_mode in (None, IMMEDIATE):
        yield make_remark(
            "class-binds-at-once",
            f"StorageClass {storage_class.name} binds claims before the pod has a node; only "
            "WaitForFirstConsumer considers where the pod may run, and only for new claims, whose "
            "volumes are empty",
            storage_class,
            claim,
            claim=key,
            storage_class=storage_class.name,
            volume_binding_mode=IMMEDIATE,
        )


_DOWN: Final = (NOT_READY, UNREACHABLE, "node.cloudprovider.kubernetes.io/shutdown")


class VolumeOnNode(VolumeInZone):
    """The pod's volume is on a disk of one node, and that node rejects the pod."""

    code = "volume-on-node"
    fixed_shared_reason = "its volume is {place}, which cannot take it"
    needs_nodes = False
    helps = (
        "Make that node usable, or free capacity on it. A new node does not help, and recreating "
        "the claim loses its data."
    )

    last_resort: bool = False
    """Whether only a new claim may help: the node is down, or anti-affinity keeps the pod off."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        found = super().recognize(evidence)
        if found is None or not found.local:
            return None
        groups = other_groups(evidence, out_of_reach(evidence))
        lasting = all(
            is_down(g) or isinstance(g.cause, PodToBeApartFrom | RepelledByPod) for g in groups
        )
        is_excluded = evidence.situation is Situation.PLACEMENT_EXCLUDES_ALL
        return replace(found, last_resort=lasting and is_excluded)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        return iter(())  # VolumeInZone has them

    def reason(self, evidence: Evidence) -> str:
        if self.node_count > 1:
            return super().reason(evidence)
        [group] = other_groups(evidence, out_of_reach(evidence))
        return (
            f"its volume is on {group.nodes[0]}, "
            f"which {describe_obstacle([group], evidence) or 'cannot take it'}"
        )


def is_down(group: RejectionGroup) -> bool:
    """Return whether the nodes reject the pod because they are down."""
    return isinstance(group.cause, UntoleratedTaint) and group.cause.key in _DOWN
