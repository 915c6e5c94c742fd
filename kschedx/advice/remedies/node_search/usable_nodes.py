"""The nodes that a Pending pod is meant for, which decide whether a fix borrows others."""

from typing import Final, Self

from kschedx.advice.edits.cloud_pools import kind_in
from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.nodes import LabelNode, RemoveTaint, Uncordon
from kschedx.advice.edits.placement import (
    AddToleration,
    DropNodeAffinity,
    DropNodeSelector,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record
from kschedx.model.api.node import Taint
from kschedx.model.cluster.new_nodes import permanent_taints
from kschedx.model.cluster.node_kinds import closed_control_plane
from kschedx.model.cluster.pools import pools_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import TEMPORARY, is_startup_taint
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import NOT_CHECKED, Cause
from kschedx.replay.engine.causes.claims import VolumeOutOfReach
from kschedx.replay.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.replay.engine.causes.placement import (
    NodeAffinityMismatch,
    NodeCordoned,
    UntoleratedTaint,
)
from kschedx.replay.engine.causes.room import (
    InsufficientResource,
    TooManyPods,
)

_RULES: Final = (UntoleratedTaint, NodeAffinityMismatch)
_OF_PLACE: Final = (*_RULES, VolumeOutOfReach)


class UsableNodes(Record):
    """Which nodes would take a Pending pod, if no other pods were in its way."""

    cluster: ClusterView
    closed: frozenset[str]
    """The deliberately cordoned control-plane nodes; empty if the pod needs one of them."""
    exist: bool
    """Whether its selector, affinity, tolerations, resources and volumes allow any node."""
    are_only_full: bool = False
    """Whether one of those would take the pod if other pods left it room, and more can be had."""

    @classmethod
    def of(cls, attempt: Attempt, cluster: ClusterView, *, cannot_grow: bool) -> Self:
        closed = closed_control_plane(attempt.pod.pod, cluster)
        for_workers = False
        by_node = attempt.grouped.causes
        for name in sorted(by_node, key=closed.__contains__):
            if name in closed and for_workers:
                break
            causes = [c for c in by_node[name] if c.outcome > NOT_CHECKED and not _passes(c)]
            final = [c for c in causes if isinstance(c, _OF_PLACE) or _is_absent(c)]
            if not final:
                return cls(
                    cluster,
                    frozenset(() if name in closed else closed),
                    exist=True,
                    are_only_full=not cannot_grow and _is_any_only_full(attempt),
                )
            if all(isinstance(cause, _RULES) or _is_absent(cause) for cause in final):
                for_workers = for_workers or name not in closed
        return cls(cluster, frozenset(closed), exist=False)

    def kind_of(self, edits: Edits) -> RemedyKind:
        """Return the kind of a fix for this pod."""
        borrows = any(map(self._borrows, edits))
        return RemedyKind.BORROW_NODES if borrows else kind_in(edits, self.cluster)

    def _borrows(self, edit: Edit) -> bool:
        if isinstance(edit, Uncordon):
            return edit.node in self.closed
        if isinstance(edit, RemoveTaint) and self._reserves_pool(edit):
            return True
        if isinstance(edit, DropNodeSelector | DropNodeAffinity):
            return self.are_only_full  # a selector that matches nodes is meant
        return self.exist and isinstance(edit, AddToleration | RemoveTaint | LabelNode)

    def _reserves_pool(self, edit: RemoveTaint) -> bool:
        """Return whether all nodes of a pool have the taint, so that it is no leftover."""
        pool = pools_of(self.cluster).by_node[edit.node]
        is_shared = pool.is_labelled and len(pool.nodes) > 1
        return is_shared and edit.taint in self.cluster.cached_for_pods(_common_taints, pool.nodes)


def _is_any_only_full(attempt: Attempt) -> bool:
    def is_full(cause: Cause) -> bool:
        if isinstance(cause, InsufficientResource):
            return cause.requested <= cause.allocatable
        return isinstance(cause, TooManyPods) or _passes(cause)

    return any(causes and all(map(is_full, causes)) for causes in attempt.grouped.causes.values())


def _common_taints(cluster: ClusterView, nodes: tuple[str, ...]) -> set[Taint]:
    return set.intersection(*(set(permanent_taints(cluster.nodes[name].node)) for name in nodes))


def _passes(cause: Cause) -> bool:
    """Return whether the node rejects the pod only temporarily, such as because of a cordon."""
    if isinstance(cause, UntoleratedTaint):
        return cause.key.startswith(TEMPORARY) or is_startup_taint(cause.key)
    return isinstance(cause, NodeCordoned)


def _is_absent(cause: Cause) -> bool:
    """Return whether the node has none of the hardware that the pod asks for."""
    if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        return any(not each.matching_count for each in cause.lacking)
    return isinstance(cause, InsufficientResource) and not cause.allocatable
