"""Diagnoses for a pod that its volume confines to a node or a zone which rejects it.

A typical headline is "its volume is in zone a, and no node there has 2 cpu free". Nodes in other
zones may have room, but cannot reach the volume.

`evidence` holds the result of replaying the scheduler for the pod, with the causes for which each
node rejects it. A `RejectionGroup` is a set of nodes with the same main cause. A *pool* is a group
of like nodes, such as a node pool of a cloud. *Remarks* are extra facts for `--details`.
"""

from collections.abc import Iterator, Sequence, Set
from typing import Final, Self

from kschedx.base.record import replace
from kschedx.base.words import format_all_nodes, inflect, join_few_names, join_names, noun_and_names
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.storage.claims import (
    VolumeLocation,
    nodes_out_of_reach,
    other_rejection_groups,
    volume_location_row,
)
from kschedx.diagnosis.diagnoses.storage.limits import attachments_row
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.diagnosis.rejections.funnel import FunnelStage, RejectionGroup, only_nodes
from kschedx.diagnosis.rejections.node_rows import name_or_count_nodes, rejection_rows
from kschedx.diagnosis.rejections.predicates import cordon_clause, describe_obstacle
from kschedx.diagnosis.remark import MAX_NAMED_OBJECTS, Remark, make_remark
from kschedx.diagnosis.resources.rows import format_request, room_rows
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.quantity import PODS
from kschedx.model.api.storage import (
    IMMEDIATE,
    WAIT_FOR_FIRST_CONSUMER,
    PersistentVolume,
    PersistentVolumeClaim,
    StorageClass,
)
from kschedx.model.cluster.storage.claims import storage_class_name
from kschedx.model.cluster.storage.storage_classes import is_static
from kschedx.model.cluster.storage.unused_claims import is_volume_unused
from kschedx.model.ecosystem.taints import NOT_READY, UNREACHABLE
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.claims import VolumeInOtherZone, VolumeOutOfReach
from kschedx.replay.engine.causes.neighbours import PodAntiAffinityConflict, RepelledByPod
from kschedx.replay.engine.causes.placement import NodeAffinityMismatch, UntoleratedTaint
from kschedx.replay.engine.causes.room import InsufficientResource, VolumeLimitReached
from kschedx.rows.row import Label, Row

_MAX_GROUPS: Final = 2
"""The largest number of causes that a headline lists for the nodes that reach the volume."""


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
        unreachable = nodes_out_of_reach(evidence)
        reaching_count = len(evidence.cluster.nodes) - len(unreachable)
        if not unreachable or not reaching_count:
            return None
        if evidence.attempt.prefilter_node_names is not None:
            # Only certain nodes were checked, so it is not known which others reach the volume.
            return None
        cause_by_volume = {cause.volume: cause for cause in unreachable.values()}
        causes = list(cause_by_volume.values())
        # Of several volumes, one on a node's own disk confines the pod the most.
        local_causes = [
            cause for cause in causes if VolumeLocation.of(cause, evidence.snapshot).is_node_local
        ]
        cause = local_causes[0] if local_causes else causes[0]
        place = VolumeLocation.of(cause, evidence.snapshot)
        return cls(
            cause.claim,
            cause.volume,
            place.label_key,
            place.label_values,
            place.is_node_local,
            reaching_count,
        )

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        """Yield remarks on which nodes can access a volume, and why the pod does not fit them."""
        cause_by_volume: dict[str, VolumeOutOfReach] = {}
        nodes_without_access: dict[str, set[str]] = {}
        for name, cause in evidence.causes.on_nodes(VolumeOutOfReach):
            cause_by_volume.setdefault(cause.volume, cause)
            nodes_without_access.setdefault(cause.volume, set()).add(name)
        evaluated = evidence.causes.by_node
        mismatching = {name for name, _ in evidence.causes.on_nodes(NodeAffinityMismatch)}
        allowed = [name for name in evaluated if name not in mismatching]

        for volume, cause in cause_by_volume.items():
            accessible = [name for name in evaluated if name not in nodes_without_access[volume]]
            if mismatching and set(allowed).isdisjoint(accessible):
                yield _remark_on_no_common_node(cause, allowed, accessible, evidence)
            else:
                yield from _remark_on_rejecting_nodes(cause, accessible, evidence)
            yield from remark_on_immediate_class(cause.claim, evidence.snapshot)

    @property
    def place(self) -> VolumeLocation:
        """The location of the volume, such as a zone or a node."""
        return VolumeLocation(self.label, self.values, self.local)

    def reason(self, evidence: Evidence) -> str:
        groups = _groups_reaching_volume(evidence)
        named_groups = _groups_named_in_headline(groups, evidence)
        if len(named_groups) > 1:
            clauses = [
                f"{name_or_count_nodes(group.nodes, evidence)} "
                f"{describe_obstacle([group], evidence)}"
                for group in named_groups
            ]
            return f"its volume is {self.place}, where {' and '.join(clauses)}"
        if not self.local and (pools := _pools_without_node_there(evidence)):
            verb = inflect(len(pools), "has", "have")
            names = noun_and_names("pool", pools)
            return f"its volume is {self.place}, where {names} {verb} no node"
        # If the nodes have no obstacle in common but some are cordoned, say at least that.
        if not describe_obstacle(groups, evidence) and (
            reason := self._reason_with_cordons(evidence)
        ):
            return reason
        return f"its volume is {self.place}, and {self._describe_rejection(groups, evidence)}"

    def shared_reason(self, evidence: Evidence) -> str:
        return self._reason_with_cordons(evidence) or super().shared_reason(evidence)

    def _reason_with_cordons(self, evidence: Evidence) -> str:
        """Return a reason that names the cordoned nodes that reach the volume; "" without any."""
        reaching_nodes = evidence.causes.by_node.keys() - nodes_out_of_reach(evidence)
        cordons = cordon_clause(reaching_nodes, evidence)
        return f"its volume is {self.place}, where {cordons}" if cordons else ""

    def _describe_rejection(self, groups: Sequence[RejectionGroup], evidence: Evidence) -> str:
        """Return one clause on why `groups`, the nodes that reach the volume, reject the pod."""
        count = sum(len(group.nodes) for group in groups)
        qualifier = "there"
        if count < self.node_count:  # some nodes that reach the volume are not in `groups`
            pools = evidence.target_pools.describe_nodes(evidence.funnel.remaining_nodes)
            qualifier = f"of {pools} there" if pools else "there that it may use"
        obstacle = describe_obstacle(groups, evidence)
        cause = groups[0].cause
        if not obstacle:
            return _none_can_take_it(count, qualifier)
        if isinstance(cause, NodeAffinityMismatch):
            if len(groups) == 1 and (pools := _describe_pools_elsewhere(evidence)):
                return f"no node of {pools} is there"
            if count > 1:
                return f"no node {qualifier} has the labels that it requires"
        if isinstance(cause, InsufficientResource) and count > 1:
            return f"no node {qualifier} has {format_request(cause.resource, evidence)} free"
        if isinstance(cause, PodAntiAffinityConflict):
            return f"its anti-affinity rules out {format_all_nodes(count)} {qualifier}"
        if not self.local and all(is_cordon(group.cause) for group in groups):
            # The user has to know which node to uncordon, or to keep.
            names = join_few_names([name for group in groups for name in group.nodes])
            qualifier = f"{qualifier}, {names},"
        return f"{format_all_nodes(count)} {qualifier} {obstacle}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        groups = _groups_reaching_volume(evidence)
        shortage = evidence.shortage
        reaching_nodes = {node for group in groups for node in group.nodes}
        yield replace(
            volume_location_row(self.place, self.claim, evidence), is_detail=shortage is not None
        )
        yield from self._room_rows(reaching_nodes, evidence)
        for group in groups:
            cause = group.cause
            if isinstance(cause, VolumeLimitReached):
                yield attachments_row(group.nodes[0], cause.attached, cause.limit)

        # The headline or the rows about room have already explained some nodes.
        explained = {
            node for group in _groups_named_in_headline(groups, evidence) for node in group.nodes
        }
        if shortage:
            explained.update(shortage.nodes)
        yield from rejection_rows(reaching_nodes - explained, evidence)
        yield from self._rows_on_nodes_elsewhere(evidence)
        if class_name := self.misplacing_class(evidence):
            yield Row(
                Label.WHY,
                f"class {class_name} made the volume before the pod had a node, "
                "as it is not WaitForFirstConsumer",
            )

    def misplacing_class(self, evidence: Evidence) -> str:
        """Return the claim's StorageClass if Immediate binding has misplaced the volume; or ""."""
        claim = evidence.snapshot.all(PersistentVolumeClaim)[self.claim]
        storage_class = evidence.snapshot.get(StorageClass, storage_class_name(claim))
        if storage_class is None or is_static(storage_class):
            return ""  # no provisioner has chosen the volume's place
        if storage_class.volume_binding_mode == WAIT_FOR_FIRST_CONSUMER:
            return ""
        if is_volume_unused(claim, evidence.pod, evidence.cluster):
            return storage_class.name  # the volume was created while this pod was already waiting
        # A node that is unavailable or full now may have been a good place for the volume before.
        stages = {
            group.stage for group in other_rejection_groups(evidence, nodes_out_of_reach(evidence))
        }
        may_have_suited = FunnelStage.STATE in stages or FunnelStage.CAPACITY in stages
        return storage_class.name if self.local and not may_have_suited else ""

    def _room_rows(self, reaching_nodes: Set[str], evidence: Evidence) -> Iterator[Row]:
        """Yield the pod's request and what is free where its volume is, if a resource is short."""
        shortage = evidence.shortage
        if shortage is None:
            return
        where = str(self.place)
        if not reaching_nodes <= set(shortage.nodes):  # some nodes there have another problem
            where = f"on any of {len(shortage.nodes)} nodes {where}"
        for row in room_rows(evidence, where if self.place.is_zone else ""):
            # Who uses the resource is a main fact only if a single node decides.
            is_detail = row.label is Label.USED_BY and len(shortage.nodes) > 1
            yield row.as_detail() if is_detail else row

    def _rows_on_nodes_elsewhere(self, evidence: Evidence) -> Iterator[Row]:
        """Yield a row on the nodes that would take the pod if they could reach its volume.

        Users see the free room on these nodes, and wonder why the pod does not go there.
        """
        shortage = evidence.shortage
        nodes = []
        for name in nodes_out_of_reach(evidence):
            causes = evidence.causes.by_node[name]
            if all(isinstance(cause, VolumeOutOfReach | VolumeInOtherZone) for cause in causes):
                nodes.append(name)
        if not nodes:
            return
        if shortage is None or shortage.resource == PODS:
            text = (
                f"{name_or_count_nodes(nodes, evidence)} could take it, but cannot reach the volume"
            )
            yield Row(Label.NODES, text, is_from_simulation=True)
            return

        resource = shortage.resource
        views = (evidence.cluster.nodes[name] for name in nodes)
        emptiest = max(views, key=lambda view: view.free(resource))
        zone = emptiest.labels.get(self.label) if self.place.is_zone else None
        if zone:
            where = f"a node in {zone}, where the volume cannot attach"
        else:
            where = f"{emptiest.name}, which cannot reach the volume"
        free = evidence.display_unit(resource).format_with_noun(emptiest.free(resource))
        yield Row(Label.FREE, f"{free} on {where}", is_from_simulation=True)


def _remark_on_no_common_node(
    cause: VolumeOutOfReach, allowed: list[str], accessible: list[str], evidence: Evidence
) -> Remark:
    """Return the remark that the pod's node selector or affinity and its volume exclude each other.

    `allowed` are the nodes that the pod's own rules allow, and `accessible` those that reach the
    volume of `cause`.
    """
    return make_remark(
        "no-common-node",
        f"the pod's own rules allow {join_names(allowed) or 'no node'}, "
        f"but the volume of claim {cause.claim} is only accessible from "
        f"{join_names(accessible) or 'no node'}",
        evidence.snapshot.get(PersistentVolume, cause.volume),
        evidence.snapshot.get(PersistentVolumeClaim, cause.claim),
        volume=cause.volume,
        claim=cause.claim,
        allowed_by_pod=allowed[:MAX_NAMED_OBJECTS],
        allowed_by_pod_count=len(allowed),
        allowed_by_volume=accessible[:MAX_NAMED_OBJECTS],
        allowed_by_volume_count=len(accessible),
    )


def _remark_on_rejecting_nodes(
    cause: VolumeOutOfReach, accessible: list[str], evidence: Evidence
) -> Iterator[Remark]:
    """Yield a remark on why the `accessible` nodes, which reach a volume, reject the pod.

    Yield nothing if their only obstacle is another volume that they cannot reach.
    """
    obstacles: list[Cause] = []
    for name in accessible:
        # A cordon's taint would only repeat that the node is cordoned.
        node_causes = evidence.causes.by_node[name]
        obstacles.extend(obstacle for obstacle in node_causes if not is_cordon_taint(obstacle))
    if all(isinstance(obstacle, VolumeOutOfReach) for obstacle in obstacles):
        return
    verb = inflect(len(accessible), "rejects", "reject")
    subjects = join_names(sorted({obstacle.short_label() for obstacle in obstacles}))
    yield make_remark(
        "volume-place-closed",
        f"the volume of claim {cause.claim} is accessible from "
        f"{join_names(accessible)}, which {verb} the pod: {subjects}",
        evidence.snapshot.get(PersistentVolume, cause.volume),
        evidence.snapshot.get(PersistentVolumeClaim, cause.claim),
        *(evidence.cluster.nodes[name].node for name in accessible),
        volume=cause.volume,
        claim=cause.claim,
        node_count=len(accessible),
        closed_by=sorted({obstacle.code for obstacle in obstacles}),
    )


def _none_can_take_it(count: int, qualifier: str) -> str:
    """Return words such as "neither node there can take it", for the `qualifier` "there"."""
    if count == 1:
        return f"the only node {qualifier} cannot take it"
    if count == 2:  # noqa: PLR2004
        return f"neither node {qualifier} can take it"
    return f"none of the {count} nodes {qualifier} can take it"


def _describe_pools_elsewhere(evidence: Evidence) -> str:
    """Name the pools that the pod selects, if none of their nodes reaches its volume; else ""."""
    selected = evidence.target_pools.node_access.selected
    pools = evidence.target_pools.all_pools.containing(selected)
    unreachable = nodes_out_of_reach(evidence)
    if all(node in unreachable for pool in pools for node in pool.nodes):
        return evidence.target_pools.describe_nodes(selected)
    return ""


def _groups_reaching_volume(evidence: Evidence) -> list[RejectionGroup]:
    """Return the nodes that reach the volume, grouped by their main cause.

    Two kinds of nodes are left out, unless no others remain: those of pools that the pod is not
    meant for, and cordoned or unhealthy ones that are not why the pod is Pending.
    """
    funnel = evidence.funnel
    reaching_nodes = evidence.causes.by_node.keys() - nodes_out_of_reach(evidence)
    irrelevant = (funnel.other_pool_nodes | funnel.ignored_unavailable_nodes).difference(
        funnel.remaining_nodes
    )
    return only_nodes(funnel.groups, (reaching_nodes - irrelevant) or reaching_nodes)


def _pools_without_node_there(evidence: Evidence) -> list[str]:
    """Return the pools that the pod selects, if none of their nodes reaches its volume; else []."""
    target_pools = evidence.target_pools
    if (
        not target_pools.required_labels
    ):  # the pod requires no node label that could identify a pool
        return []
    pools = target_pools.all_pools.containing(target_pools.node_access.selected)
    unreachable = nodes_out_of_reach(evidence)
    are_elsewhere = all(node in unreachable for pool in pools for node in pool.nodes)
    # The name of a pool that is not labelled is made up by kschedx, so users would not know it.
    if not are_elsewhere or not all(pool.is_labelled for pool in pools):
        return []
    return [pool.name for pool in pools]


def _groups_named_in_headline(
    groups: Sequence[RejectionGroup], evidence: Evidence
) -> Sequence[RejectionGroup]:
    """Return the groups if the headline can explain each in full; otherwise return none.

    That requires few groups, and no cause that needs details, such as a taint or a label.
    """
    needs_details = any(
        group.stage is FunnelStage.TAINTS
        or isinstance(group.cause, NodeAffinityMismatch | PodAntiAffinityConflict)
        or not describe_obstacle([group], evidence)
        for group in groups
    )
    return () if needs_details or len(groups) > _MAX_GROUPS else groups


def remark_on_immediate_class(key: str, snapshot: Snapshot) -> Iterator[Remark]:
    """Yield a remark if the StorageClass of the claim `key` binds at once, regardless of pods."""
    claim = snapshot.get(PersistentVolumeClaim, key)
    if claim is None:
        return
    storage_class = snapshot.get(StorageClass, storage_class_name(claim))
    # Immediate is the default of volumeBindingMode.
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


_DOWN_TAINTS: Final = (NOT_READY, UNREACHABLE, "node.cloudprovider.kubernetes.io/shutdown")
"""The keys of the taints that mark a node as down."""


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
        diagnosis = super().recognize(evidence)
        if diagnosis is None or not diagnosis.local:
            return None
        groups = other_rejection_groups(evidence, nodes_out_of_reach(evidence))
        are_obstacles_permanent = all(
            is_down(group) or isinstance(group.cause, PodAntiAffinityConflict | RepelledByPod)
            for group in groups
        )
        are_all_excluded = evidence.situation is Situation.PLACEMENT_EXCLUDES_ALL
        return replace(diagnosis, last_resort=are_obstacles_permanent and are_all_excluded)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        return iter(())  # `VolumeInZone.remarks` is always called too, and covers both

    def reason(self, evidence: Evidence) -> str:
        if self.node_count > 1:
            return super().reason(evidence)
        [group] = other_rejection_groups(evidence, nodes_out_of_reach(evidence))
        return (
            f"its volume is on {group.nodes[0]}, "
            f"which {describe_obstacle([group], evidence) or 'cannot take it'}"
        )


def is_down(group: RejectionGroup) -> bool:
    """Return whether the nodes reject the pod because they are down."""
    return isinstance(group.cause, UntoleratedTaint) and group.cause.key in _DOWN_TAINTS
