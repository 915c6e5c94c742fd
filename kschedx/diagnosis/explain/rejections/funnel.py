"""The funnel: the nodes that reject a pod, grouped by the main cause on each.

A node's main cause is its most permanent one. For example, a node that has the wrong labels and is
also full is counted under the labels. A cordon is no cause on a node that is full too.
"""

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache, partial
from itertools import chain
from typing import Final, TypeVar

from kschedx.base.deferred import ByClass, inherited_entry
from kschedx.base.record import Record, cached_property
from kschedx.diagnosis.explain.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.model.cluster.accounting import is_extended
from kschedx.model.cluster.node_kinds import closed_control_plane
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import CONTROL_PLANE, STARTING, TEMPORARY
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes import claims, legacy, neighbours, placement, room
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause, FilterFailed
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLAIM_CAUSE,
    RESOURCE_NOT_OFFERED,
    TOO_FEW_DEVICES,
)
from kschedx.replay.engine.traces import AlikeNodes
from kschedx.replay.simulate.placing import has_room_for_all

C = TypeVar("C", bound=Cause)


class FunnelStage(enum.IntEnum):
    """The categories of causes for which a node rejects a pod, from permanent to temporary."""

    PINNED = enum.auto()
    """The pod is tied to other nodes by name."""
    RESERVED = enum.auto()
    """The node is in the control plane, and cordoned to keep workloads on the workers."""
    VOLUMES = enum.auto()
    LABELS = enum.auto()
    HARDWARE = enum.auto()
    """The node has none of a resource or device that the pod needs, such as GPUs."""
    TAINTS = enum.auto()
    STATE = enum.auto()
    """The node is cordoned, unhealthy, starting or about to be removed."""
    NEIGHBOURS = enum.auto()
    CAPACITY = enum.auto()
    UNKNOWN = enum.auto()

    @property
    def permanent(self) -> bool:
        """Whether such causes, like wrong labels, rule a node out however long the pod waits."""
        return self < FunnelStage.STATE


_STAGES: Final[ByClass[FunnelStage]] = {
    placement.NodesNotSatisfying: FunnelStage.PINNED,
    placement.OtherNodeNamed: FunnelStage.PINNED,
    claims.ClaimCause: FunnelStage.VOLUMES,
    claims.StorageExhausted: FunnelStage.CAPACITY,
    room.UncountableClaim: FunnelStage.VOLUMES,
    room.DriverNotInstalled: FunnelStage.VOLUMES,
    placement.NodeAffinityMismatch: FunnelStage.LABELS,
    placement.EnforcedAffinityMismatch: FunnelStage.LABELS,
    placement.FeatureNotDeclared: FunnelStage.LABELS,
    neighbours.AffinityLabelMissing: FunnelStage.LABELS,
    neighbours.SpreadLabelMissing: FunnelStage.LABELS,
    DEVICE_CLAIM_CAUSE: FunnelStage.HARDWARE,
    RESOURCE_NOT_OFFERED: FunnelStage.HARDWARE,
    placement.UntoleratedTaint: FunnelStage.TAINTS,
    placement.NodeCordoned: FunnelStage.STATE,
    neighbours.NoPodToBeNear: FunnelStage.NEIGHBOURS,
    neighbours.PodToBeApartFrom: FunnelStage.NEIGHBOURS,
    neighbours.RepelledByPod: FunnelStage.NEIGHBOURS,
    neighbours.SkewTooLarge: FunnelStage.NEIGHBOURS,
    room.HostPortTaken: FunnelStage.NEIGHBOURS,
    room.ClaimInUse: FunnelStage.NEIGHBOURS,
    room.DiskInUse: FunnelStage.NEIGHBOURS,
    legacy.LabelNotAsInPolicy: FunnelStage.LABELS,
    legacy.UnhealthyNode: FunnelStage.STATE,
    legacy.ServiceElsewhere: FunnelStage.NEIGHBOURS,
    FilterFailed: FunnelStage.UNKNOWN,
    Cause: FunnelStage.CAPACITY,
}
"""The category of each type of cause. A type that is not listed has that of its base class."""


def stage_of(cause: Cause) -> FunnelStage:
    """Return the category of a cause, such as LABELS, TAINTS or CAPACITY."""
    if cause.outcome is NOT_CHECKED:
        return FunnelStage.UNKNOWN
    if isinstance(cause, room.InsufficientResource):  # asked for each node, and `match` is slower
        if cause.allocatable == 0:
            return FunnelStage.HARDWARE
    elif isinstance(cause, placement.UntoleratedTaint):
        if cause.key.startswith(TEMPORARY) or cause.key.endswith(STARTING):
            return FunnelStage.STATE
    elif isinstance(cause, TOO_FEW_DEVICES.if_loaded) and not all(
        request.matching_count for request in cause.lacking
    ):
        return FunnelStage.HARDWARE
    return _stage_of_type(type(cause))


@cache
def _stage_of_type(kind: type[Cause]) -> FunnelStage:
    return inherited_entry(kind, _STAGES)


class RejectionGroup(Record, dict=True):
    """Nodes that reject the pod for the same main cause."""

    stage: FunnelStage
    causes: Mapping[str, Cause]
    """The main cause on each node, by node name, in the cluster's node order."""

    @cached_property
    def nodes(self) -> tuple[str, ...]:
        return tuple(self.causes)

    @property
    def cause(self) -> Cause:
        """The cause on the group's first node. The others have the same code."""
        return next(iter(self.causes.values()))

    @property
    def lacks_amount(self) -> bool:
        """Whether the nodes have a resource that the pod requests, but too little of it."""
        is_short = isinstance(self.cause, room.InsufficientResource)
        return is_short and self.stage is not FunnelStage.HARDWARE

    @property
    def is_control_plane(self) -> bool:
        """Whether the group's nodes reject the pod because of the control-plane taint."""
        cause = self.cause
        return isinstance(cause, placement.UntoleratedTaint) and cause.key in CONTROL_PLANE


def without_nodes(groups: Iterable[RejectionGroup], nodes: Collection[str]) -> list[RejectionGroup]:
    """Return the groups without the named nodes. A group that becomes empty is left out."""
    if not nodes:
        return list(groups)
    rest = (
        RejectionGroup(
            group.stage, {n: cause for n, cause in group.causes.items() if n not in nodes}
        )
        for group in groups
    )
    return [group for group in rest if group.causes]


def only_nodes(groups: Iterable[RejectionGroup], nodes: Iterable[str]) -> list[RejectionGroup]:
    """Return the groups with only the named nodes. A group that becomes empty is left out."""
    wanted = set(nodes)
    parts = (
        group
        if wanted.issuperset(group.causes)
        else RejectionGroup(
            group.stage, {n: cause for n, cause in group.causes.items() if n in wanted}
        )
        for group in groups
    )
    return [group for group in parts if group.causes]


class Funnel(Record, dict=True):
    """All nodes that reject a pod, grouped by the main cause on each.

    The groups are ordered like a series of checks: permanent causes, such as labels and taints,
    come before temporary ones, such as a lack of capacity.
    """

    groups: tuple[RejectionGroup, ...] = ()
    unavailable: frozenset[str] = frozenset()
    """The cordoned or unhealthy nodes that are no cause: they are full too, or too few."""
    foreign: frozenset[str] = frozenset()
    """The nodes of the pools that the pod is not meant for, and may not use."""

    @cached_property
    def left(self) -> tuple[RejectionGroup, ...]:
        """The groups of nodes that the pod may use, because no permanent cause excludes them.

        If every node has a permanent cause, these are the nodes that pass the most checks. The
        diagnosis is about these nodes.
        """
        if changing := [group for group in self.groups if not group.stage.permanent]:
            return tuple(without_nodes(changing, self.unavailable))
        last = [group for group in self.groups if group.stage is self.groups[-1].stage]
        in_target_pools = without_nodes(last, self.foreign)
        return tuple(
            in_target_pools if in_target_pools and last[0].stage is FunnelStage.TAINTS else last
        )

    @cached_property
    def excluded(self) -> tuple[RejectionGroup, ...]:
        """The groups of the other nodes, which a permanent cause such as a taint rules out."""
        return tuple(without_nodes(self.groups, frozenset(self.remaining_nodes)))

    @cached_property
    def remaining_nodes(self) -> tuple[str, ...]:
        """Names of the nodes that no permanent cause, such as a label or taint, rules out."""
        return tuple(chain.from_iterable(group.nodes for group in self.left))

    def causes(self, kind: type[C], groups: Iterable[RejectionGroup] | None = None) -> dict[str, C]:
        """Return each node's main cause if it has the type `kind`, by node name."""
        return {
            node: cause
            for group in (self.groups if groups is None else groups)
            if isinstance(group.cause, kind)
            for node, cause in group.causes.items()
            if isinstance(cause, kind)
        }

    def common_causes(self, kind: type[C], groups: Sequence[RejectionGroup]) -> dict[str, C]:
        """Return each node's main cause, if that of every group has this type; otherwise {}."""
        alike = all(isinstance(group.cause, kind) for group in groups)
        return self.causes(kind, groups) if alike else {}


MIN_FULL_PER_UNAVAILABLE: Final = 8
"""With this many full nodes for each unavailable one, the pool is what lacks capacity."""
_MAX_VALUES: Final = 3
"""The maximum number of similar causes that are listed separately.

For example, nodes with the taints team=a, team=b, team=c and team=d are reported as one group.
"""


def funnel_of(
    attempt: Attempt,
    target_pools: TargetPools,
    recoverable: Collection[str] = (),
    resource: str = "",
) -> Funnel:
    """Group the nodes that reject the pod by their main cause; empty if no node was evaluated.

    The `recoverable` nodes are unavailable, and would take the pod afterwards although they seem
    full. A node that lacks several resources is counted under `resource`, if that is one of them.
    """
    if attempt.held is not None or attempt.prefilter is not None or attempt.error:
        return Funnel()
    cluster = target_pools.cluster
    unavailable = set[str]()
    parts: dict[tuple[FunnelStage, str, str], list[tuple[AlikeNodes, Mapping[str, Cause]]]] = {}
    for nodes, stage, main in _main_causes(attempt, cluster, recoverable, resource):
        causes = nodes.cause_at(nodes.example.causes.index(main))
        parts.setdefault((stage, main.code, main.subject()), []).append((nodes, causes))
        if stage > FunnelStage.STATE and FunnelStage.STATE in map(stage_of, nodes.example.causes):
            unavailable.update(causes)
    groups = {key: attempt.grouped.merge(part) for key, part in parts.items()}
    if attempt.narrowed_to is not None:
        cause = placement.NodesNotSatisfying(attempt.narrowed_by)
        if others := {name: cause for name in cluster.nodes if name not in attempt.traces}:
            groups[FunnelStage.PINNED, cause.code, ""] = dict(others)
    similar: dict[tuple[FunnelStage, str, str], list[RejectionGroup]] = {}
    for (stage, code, _), by_node in groups.items():
        group = RejectionGroup(stage, by_node)
        similar.setdefault((stage, code, group.cause.generic_subject()), []).append(group)
    merged = [group for alike in similar.values() for group in _merge_if_many(alike)]
    merged.sort(key=lambda group: (group.stage, -len(group.causes)))
    usable = sum(len(group.causes) for group in merged if not group.stage.permanent)
    # If the pod is too large for them all, these nodes are all that the answer can name.
    ignored = frozenset(unavailable if len(unavailable) < usable else ())
    return Funnel(
        tuple(merged), ignored | _minor_nodes(merged, target_pools), target_pools.closed_nodes
    )


def _minor_nodes(groups: Sequence[RejectionGroup], target_pools: TargetPools) -> frozenset[str]:
    """Return the few unavailable nodes of a full pool. They would help, but are not the cause.

    Cordoned nodes are the cause if they have room for all pods that wait.
    """
    down = [group for group in groups if group.stage is FunnelStage.STATE]
    names = frozenset(chain.from_iterable(group.nodes for group in down))
    full = sum(len(group.causes) for group in groups if group.stage is FunnelStage.CAPACITY)
    if not names or full < MIN_FULL_PER_UNAVAILABLE * len(names):
        return frozenset()
    cordoned = tuple(n for group in down if is_cordon(group.cause) for n in group.nodes)
    is_enough = target_pools.cluster.cached_for_pods(has_room_for_all, cordoned)
    return names.difference(cordoned) if is_enough else names


def changes_funnel(
    attempt: Attempt, cluster: ClusterView, recoverable: Collection[str], resource: str
) -> bool:
    """Return whether `funnel_of` may count a node differently if it is given this resource."""
    main_causes = partial(_main_causes, attempt, cluster, recoverable)
    return main_causes(resource) != main_causes("")


def _main_causes(
    attempt: Attempt, cluster: ClusterView, recoverable: Collection[str], resource: str
) -> list[tuple[AlikeNodes, FunnelStage, Cause]]:
    """Return each group of rejecting nodes, the category of its main cause, and that cause.

    A cordon on a control-plane node counts as permanent, unless no other node has the pod's volume
    or hardware. If the pod is too large for every node that it may use, its size is the main
    reason.
    """
    closed = closed_control_plane(attempt.pod.pod, cluster)
    groups = [
        group for group in attempt.grouped.split_by(closed, recoverable) if group.example.causes
    ]
    causes = {group.example.node: group.example.causes for group in groups}
    main = {name: _deciding(node_causes, resource) for name, node_causes in causes.items()}
    usable = {name for name, (stage, _) in main.items() if not stage.permanent}
    closed &= usable or {name for name, (stage, _) in main.items() if stage is FunnelStage.TAINTS}
    needs = (FunnelStage.PINNED, FunnelStage.VOLUMES, FunnelStage.HARDWARE)
    if any(stage not in needs for name, (stage, _) in main.items() if name not in closed):
        usable -= closed
        for name in closed:
            cordons = (c for c in causes[name] if isinstance(c, placement.NodeCordoned))
            main[name] = FunnelStage.RESERVED, next(cordons, main[name][1])
    if not attempt.winners and all(any(map(room.exceeds_node, causes[name])) for name in usable):
        for name in usable:
            main[name] = _deciding(list(filter(room.exceeds_node, causes[name])), resource)
    further = {
        name: [
            cause
            for cause in causes[name]
            if FunnelStage.STATE < stage_of(cause) < FunnelStage.UNKNOWN
        ]
        for name in usable
        if main[name][0] is FunnelStage.STATE and name not in recoverable
    }
    if sum(map(bool, further.values())) < len(usable):  # otherwise two things must change
        main |= {name: _deciding(rest, resource) for name, rest in further.items() if rest}
    return [(group, *main[group.example.node]) for group in groups]


def _deciding(causes: Sequence[Cause], resource: str) -> tuple[FunnelStage, Cause]:
    """Return the main cause among those on one node, together with its category.

    The most permanent category wins. Within a category, a health problem wins over a cordon, and a
    cordon over the "unschedulable" taint. A resource that the node is too small for wins over one
    that is only used up, and a device such as a GPU over cpu and memory.
    """
    if len(causes) == 1:
        return stage_of(causes[0]), causes[0]
    stages = list(map(stage_of, causes))
    first = min(stages)
    if stages.count(first) == 1:
        return first, causes[stages.index(first)]
    return first, min(
        (cause for cause, stage in zip(causes, stages, strict=True) if stage is first),
        key=lambda cause: (
            is_cordon_taint(cause),
            isinstance(cause, placement.NodeCordoned),
            not (isinstance(cause, room.InsufficientResource) and cause.resource == resource),
            not room.exceeds_node(cause),
            not _is_device(cause),
        ),
    )


def _is_device(cause: Cause) -> bool:
    return isinstance(cause, room.InsufficientResource) and is_extended(cause.resource)


def _merge_if_many(groups: list[RejectionGroup]) -> list[RejectionGroup]:
    if len(groups) <= _MAX_VALUES:
        return groups
    causes = {node: cause for group in groups for node, cause in group.causes.items()}
    return [RejectionGroup(groups[0].stage, causes)]
