"""Groups the nodes that reject a pod by the main cause on each. The result is called the funnel.

It answers "why does no node take my pod?" as a series of checks: of 20 nodes, 12 have the wrong
labels, 3 more have a taint, and the remaining 5 are full. A node's main cause is its most permanent
one, so a full node with the wrong labels counts under the labels. There is one exception: a node
that is cordoned and also full usually counts as full, because uncordoning it would not help.
"""

import enum
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import cache, cached_property, partial
from itertools import chain
from typing import Final, NamedTuple

from kschedx.base.deferred import ByClass, inherited_entry
from kschedx.base.record import Record
from kschedx.diagnosis.rejections.blockers import is_cordon, is_cordon_taint
from kschedx.model.cluster.nodes.node_kinds import closed_control_plane
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.scheduling.accounting import is_extended_resource
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.taints import CONTROL_PLANE, STARTUP_SUFFIXES, TEMPORARY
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
    def is_permanent(self) -> bool:
        """Whether such causes, like wrong labels, rule a node out however long the pod waits."""
        return self < FunnelStage.STATE


_STAGES: Final[ByClass[FunnelStage]] = frozendict() | {
    placement.ExcludedByPreFilter: FunnelStage.PINNED,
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
    neighbours.PodAffinityNotMet: FunnelStage.NEIGHBOURS,
    neighbours.PodAntiAffinityConflict: FunnelStage.NEIGHBOURS,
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
    # This function is called for each node, and `isinstance` is faster than `match`.
    if isinstance(cause, room.InsufficientResource):
        if cause.allocatable == 0:
            return FunnelStage.HARDWARE
    elif isinstance(cause, placement.UntoleratedTaint):
        if cause.key.startswith(TEMPORARY) or cause.key.endswith(STARTUP_SUFFIXES):
            return FunnelStage.STATE
    elif isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        has_suitable_devices = all(request.matching_count for request in cause.unmet_requests)
        if not has_suitable_devices:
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
    result = []
    for group in groups:
        causes = {node: cause for node, cause in group.causes.items() if node not in nodes}
        if causes:
            result.append(RejectionGroup(group.stage, causes))
    return result


def only_nodes(groups: Iterable[RejectionGroup], nodes: Iterable[str]) -> list[RejectionGroup]:
    """Return the groups with only the named nodes. A group that becomes empty is left out."""
    wanted = set(nodes)
    narrowed = []
    for group in groups:
        if wanted.issuperset(group.causes):
            narrowed.append(group)
        else:
            causes = {node: cause for node, cause in group.causes.items() if node in wanted}
            narrowed.append(RejectionGroup(group.stage, causes))
    return [group for group in narrowed if group.causes]


class Funnel(Record, dict=True):
    """All nodes that reject a pod, grouped by the main cause on each.

    The groups are ordered like a series of checks: permanent causes, such as labels and taints,
    come before temporary ones, such as a lack of capacity.
    """

    groups: tuple[RejectionGroup, ...] = ()
    ignored_unavailable_nodes: frozenset[str] = frozenset()
    """The cordoned or unhealthy nodes that the diagnosis ignores.

    They would reject the pod even if they recovered, or they are only a few in a full pool.
    """
    other_pool_nodes: frozenset[str] = frozenset()
    """The nodes of the node pools that the pod is not meant for, and may not use."""

    @cached_property
    def remaining_groups(self) -> tuple[RejectionGroup, ...]:
        """The groups of nodes that the pod may use, because no permanent cause excludes them.

        If every node has a permanent cause, these are the nodes that pass the most checks. The
        diagnosis is about these nodes.
        """
        if temporary := [group for group in self.groups if not group.stage.is_permanent]:
            return tuple(without_nodes(temporary, self.ignored_unavailable_nodes))
        furthest = [group for group in self.groups if group.stage is self.groups[-1].stage]
        # The taints of pools that the pod is not meant for are no news to the user.
        in_target_pools = without_nodes(furthest, self.other_pool_nodes)
        if in_target_pools and furthest[0].stage is FunnelStage.TAINTS:
            return tuple(in_target_pools)
        return tuple(furthest)

    @cached_property
    def excluded_groups(self) -> tuple[RejectionGroup, ...]:
        """The groups of the nodes outside `remaining_groups`, mostly for a label or a taint."""
        return tuple(without_nodes(self.groups, frozenset(self.remaining_nodes)))

    @cached_property
    def remaining_nodes(self) -> tuple[str, ...]:
        """The names of the nodes in `remaining_groups`, which the diagnosis is about."""
        return tuple(chain.from_iterable(group.nodes for group in self.remaining_groups))

    def main_causes[C: Cause](
        self, kind: type[C], groups: Iterable[RejectionGroup] | None = None
    ) -> dict[str, C]:
        """Return each node's main cause if it has the type `kind`, by node name.

        Only the nodes of `groups` count. The default is all groups.
        """
        if groups is None:
            groups = self.groups
        cause_by_node: dict[str, C] = {}
        for group in groups:
            if not isinstance(group.cause, kind):
                continue
            for node, cause in group.causes.items():
                if isinstance(cause, kind):
                    cause_by_node[node] = cause
        return cause_by_node

    def common_causes[C: Cause](
        self, kind: type[C], groups: Sequence[RejectionGroup]
    ) -> dict[str, C]:
        """Return each node's main cause, if that of every group has this type; otherwise {}."""
        all_have_kind = all(isinstance(group.cause, kind) for group in groups)
        return self.main_causes(kind, groups) if all_have_kind else {}


MIN_FULL_PER_UNAVAILABLE: Final = 8
"""From this many full nodes for each unavailable one, capacity is blamed, and not the outage."""
_MAX_VALUES: Final = 3
"""The maximum number of similar causes that are listed separately.

For example, nodes with the taints team=a, team=b, team=c and team=d are reported as one group.
"""


_Rule = tuple[str, str]
"""The code and the short label of a cause, which are equal on all nodes that one rule excludes."""
_GroupKey = tuple[FunnelStage, str, str]
"""The category, the code and the short label of a cause."""


class _MainCause(NamedTuple):
    """The cause under which a node is counted, and the category of that cause."""

    stage: FunnelStage
    cause: Cause


def funnel_of(
    attempt: Attempt,
    target_pools: TargetPools,
    recoverable: Collection[str] = (),
    resource: str = "",
) -> Funnel:
    """Group the nodes that reject the pod by their main cause; empty if no node was evaluated.

    The `recoverable` nodes are unavailable and seem full, but would take the pod once they recover.
    A node that lacks several resources is counted under `resource`, if that is one of them.
    """
    if (
        attempt.pre_enqueue_rejection is not None
        or attempt.prefilter_rejection is not None
        or attempt.error
    ):
        return Funnel()  # the pod is not tried, is rejected before any node, or meets an error
    cluster = target_pools.cluster
    unavailable = set[str]()  # cordoned or unhealthy, but counted under another cause
    parts: dict[_GroupKey, list[tuple[AlikeNodes, Mapping[str, Cause]]]] = {}
    for nodes, (stage, main) in _main_causes(attempt, cluster, recoverable, resource):
        cause_by_node = nodes.cause_at(nodes.first_trace.causes.index(main))
        parts.setdefault((stage, main.code, main.short_label()), []).append((nodes, cause_by_node))
        if stage > FunnelStage.STATE and FunnelStage.STATE in map(
            stage_of, nodes.first_trace.causes
        ):
            unavailable.update(cause_by_node)
    causes_by_key = {key: attempt.grouped_traces.merge(part) for key, part in parts.items()}
    if attempt.prefilter_node_names is not None:
        # A PreFilter plugin has limited the pod to some nodes, so the others have no results.
        cause = placement.ExcludedByPreFilter(attempt.narrowing_plugins)
        if skipped := {name: cause for name in cluster.nodes if name not in attempt.traces}:
            causes_by_key[FunnelStage.PINNED, cause.code, ""] = dict(skipped)

    similar: dict[_GroupKey, list[RejectionGroup]] = {}
    for (stage, code, _), cause_by_node in causes_by_key.items():
        group = RejectionGroup(stage, cause_by_node)
        similar.setdefault((stage, code, group.cause.generic_label()), []).append(group)
    groups = [group for alike in similar.values() for group in _merge_if_many(alike)]
    groups.sort(key=lambda group: (group.stage, -len(group.causes)))

    usable_count = sum(len(group.causes) for group in groups if not group.stage.is_permanent)
    # If all usable nodes are unavailable, as when the pod is also too large for each, they are
    # not ignored: the answer would have no nodes left to name.
    ignored = frozenset(unavailable if len(unavailable) < usable_count else ())
    ignored |= _few_unavailable_nodes(groups, target_pools)
    return Funnel(
        tuple(groups),
        ignored_unavailable_nodes=ignored,
        other_pool_nodes=target_pools.nodes_of_closed_pools,
    )


def _few_unavailable_nodes(
    groups: Sequence[RejectionGroup], target_pools: TargetPools
) -> frozenset[str]:
    """Return the unavailable nodes if they are so few that the real cause is a full pool.

    Cordoned nodes still count as the cause if they have room for all pods that wait.
    """
    unavailable_groups = [group for group in groups if group.stage is FunnelStage.STATE]
    names = frozenset(chain.from_iterable(group.nodes for group in unavailable_groups))
    full_count = sum(len(group.causes) for group in groups if group.stage is FunnelStage.CAPACITY)
    if not names or full_count < MIN_FULL_PER_UNAVAILABLE * len(names):
        return frozenset()
    cordoned = tuple(
        node for group in unavailable_groups if is_cordon(group.cause) for node in group.nodes
    )
    uncordoning_is_enough = target_pools.cluster.cached_for_pods(has_room_for_all, cordoned)
    return names.difference(cordoned) if uncordoning_is_enough else names


def resource_changes_funnel(
    attempt: Attempt, cluster: ClusterView, recoverable: Collection[str], resource: str
) -> bool:
    """Return whether `funnel_of` may count a node differently if it is given this resource."""
    main_causes = partial(_main_causes, attempt, cluster, recoverable)
    return main_causes(resource) != main_causes(resource="")


def _main_causes(
    attempt: Attempt, cluster: ClusterView, recoverable: Collection[str], resource: str
) -> list[tuple[AlikeNodes, _MainCause]]:
    """Return each group of rejecting nodes with its main cause.

    The main cause is normally the most permanent one. The steps below make four exceptions.
    """
    cordoned_control_plane = closed_control_plane(attempt.pod.pod, cluster)
    all_groups = attempt.grouped_traces.split_by(cordoned_control_plane, recoverable)
    groups = [group for group in all_groups if group.first_trace.causes]
    # From here on, the name of a group's first node stands for the whole group.
    causes = {group.first_trace.node: group.first_trace.causes for group in groups}
    main = {name: _choose_main_cause(node_causes, resource) for name, node_causes in causes.items()}
    usable = {name for name in main if not main[name].stage.is_permanent}

    # 1. A cordon on a control-plane node counts as permanent, unless the pod is tied to such nodes
    #    by name, by a volume or by hardware.
    furthest = usable or {name for name in main if main[name].stage is FunnelStage.TAINTS}
    reserved = cordoned_control_plane & furthest
    tying_stages = (FunnelStage.PINNED, FunnelStage.VOLUMES, FunnelStage.HARDWARE)
    if any(main[name].stage not in tying_stages for name in main if name not in reserved):
        usable -= reserved
        for name in reserved:
            cordons = (cause for cause in causes[name] if isinstance(cause, placement.NodeCordoned))
            main[name] = _MainCause(FunnelStage.RESERVED, next(cordons, main[name].cause))

    # 2. If the pod is too large for every node that it may use, its size is the main cause.
    if not attempt.best_nodes and all(any(map(room.exceeds_node, causes[name])) for name in usable):
        for name in usable:
            main[name] = _choose_main_cause(list(filter(room.exceeds_node, causes[name])), resource)

    # 3. An unavailable node that would reject the pod anyway counts under that further cause. If
    #    all usable nodes are like that, two things must change, and the outage stays the main one.
    further_causes = {}
    for name in usable:
        if main[name].stage is not FunnelStage.STATE or name in recoverable:
            continue
        if further := [cause for cause in causes[name] if _outlasts_recovery(cause)]:
            further_causes[name] = further
    if len(further_causes) < len(usable):
        main |= {
            name: _choose_main_cause(further, resource) for name, further in further_causes.items()
        }

    # 4. A rule that excludes all the closest nodes by itself wins over the others of its category.
    #    For example, it does not matter that a spread rule is checked first on some of them.
    main |= _decisive_causes(main, causes, usable)
    return [(group, main[group.first_trace.node]) for group in groups]


def _rule_of(cause: Cause) -> _Rule:
    return cause.code, cause.short_label()


def _rules_on_all(causes_by_node: Sequence[Sequence[Cause]]) -> set[_Rule]:
    """Return the rules that reject the pod on each of the nodes; none if no node has a choice.

    If a lack of a resource may be among them, no cause about capacity counts, because the shortage
    decides which of those is named.
    """
    if all(len(causes) == 1 for causes in causes_by_node):
        return set()
    fewest = min(causes_by_node, key=len)
    lacks_resource = any(isinstance(cause, room.InsufficientResource) for cause in fewest)
    rules = {
        _rule_of(cause)
        for cause in fewest
        if not (lacks_resource and stage_of(cause) in (FunnelStage.HARDWARE, FunnelStage.CAPACITY))
    }
    for causes in causes_by_node:
        if not rules:
            break
        rules.intersection_update(map(_rule_of, causes))
    return rules


def _decisive_causes(
    main: Mapping[str, _MainCause], causes: Mapping[str, Sequence[Cause]], usable: Collection[str]
) -> dict[str, _MainCause]:
    """Return a new main cause for each node on which it hides a rule that excludes all nodes.

    Only the available nodes count, of the `usable` ones or else of those that pass the most checks.
    """
    last_stage = max((cause.stage for cause in main.values()), default=None)
    closest = usable or [name for name in main if main[name].stage is last_stage]
    available = [name for name in closest if main[name].stage is not FunnelStage.STATE]
    rules = _rules_on_all([causes[name] for name in available])
    decisive = {}
    for name in available if rules else ():
        stage, main_cause = main[name]
        if len(causes[name]) == 1 or room.exceeds_node(main_cause) or _rule_of(main_cause) in rules:
            continue
        for cause in causes[name]:
            if _rule_of(cause) in rules and stage_of(cause) is stage:
                decisive[name] = _MainCause(stage, cause)
                break
    return decisive


def is_sole_obstacle(later: Funnel, attempt: Attempt) -> bool:
    """Return whether one rule about other pods, and no other, excludes every node in `attempt`.

    That rule has to be the cause in `later`, a funnel without the obstacles that are checked first.
    """
    groups = later.remaining_groups
    if len(groups) != 1 or groups[0].stage is not FunnelStage.NEIGHBOURS:
        return False
    if attempt.prefilter_node_names is not None:
        return False  # the pod is pinned, and the other nodes have no results
    causes = [group.first_trace.causes for group in attempt.grouped_traces.alike]
    return _rules_on_all(causes) == {_rule_of(groups[0].cause)}


def _outlasts_recovery(cause: Cause) -> bool:
    """Return whether a cause is about other pods or capacity, which an uncordon does not change."""
    return FunnelStage.STATE < stage_of(cause) < FunnelStage.UNKNOWN


def _choose_main_cause(causes: Sequence[Cause], resource: str) -> _MainCause:
    """Return the main cause among those on one node, together with its category.

    The most permanent category wins. Within a category, a health problem wins over a cordon, and a
    cordon over the "unschedulable" taint. Among resources, `resource` wins. Next comes one that the
    node is too small for, before one that is only used up, and then a device such as a GPU.
    """
    if len(causes) == 1:
        return _MainCause(stage_of(causes[0]), causes[0])
    stages = list(map(stage_of, causes))
    first_stage = min(stages)
    if stages.count(first_stage) == 1:
        return _MainCause(first_stage, causes[stages.index(first_stage)])
    rivals = (cause for cause, stage in zip(causes, stages, strict=True) if stage is first_stage)
    winner = min(
        rivals,
        key=lambda cause: (
            is_cordon_taint(cause),
            isinstance(cause, placement.NodeCordoned),
            not (isinstance(cause, room.InsufficientResource) and cause.resource == resource),
            not room.exceeds_node(cause),
            not _is_device(cause),
        ),
    )
    return _MainCause(first_stage, winner)


def _is_device(cause: Cause) -> bool:
    return isinstance(cause, room.InsufficientResource) and is_extended_resource(cause.resource)


def _merge_if_many(groups: list[RejectionGroup]) -> list[RejectionGroup]:
    """Merge groups with similar causes into one, if they are too many to list separately."""
    if len(groups) <= _MAX_VALUES:
        return groups
    causes = {node: cause for group in groups for node, cause in group.causes.items()}
    return [RejectionGroup(groups[0].stage, causes)]
