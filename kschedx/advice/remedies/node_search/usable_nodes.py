"""Decides whether a fix would send a Pending pod to nodes that are not meant for it.

A new toleration is a good fix if the pod can use no node at all. If the pod has suitable nodes that
are merely full, the same toleration "borrows" the nodes of others. Such a fix gets the kind
`BORROW_NODES`, which is one of the least preferred.
"""

from typing import Final, Self

from kschedx.advice.edits.cloud_pools import remedy_kind_in_cluster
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
from kschedx.model.cluster.nodes.new_nodes import permanent_taints
from kschedx.model.cluster.nodes.node_kinds import closed_control_plane
from kschedx.model.cluster.nodes.pools import pools_of
from kschedx.model.cluster.views.cluster_view import ClusterView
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

_RULE_CAUSES: Final = (UntoleratedTaint, NodeAffinityMismatch)
_PLACEMENT_CAUSES: Final = (*_RULE_CAUSES, VolumeOutOfReach)
"""The causes that rule a node out, whatever other pods run on it."""


class UsableNodes(Record):
    """Which nodes would take a Pending pod, if no other pods were in its way."""

    cluster: ClusterView
    closed_nodes: frozenset[str]
    """The deliberately cordoned control-plane nodes; empty if the pod needs one of them."""
    has_any: bool
    """Whether the pod's selector, affinity, tolerations, hardware and volumes allow any node."""
    are_only_full: bool = False
    """Whether some node lacks nothing but free room, and the pod's pools can still grow."""

    @classmethod
    def of(cls, attempt: Attempt, cluster: ClusterView, *, cannot_grow: bool) -> Self:
        """Return the usable nodes of the pod that `attempt` has failed to place.

        `cannot_grow` says that the pod's pools get no new nodes, as when the cloud has none.
        """
        closed = closed_control_plane(attempt.pod.pod, cluster)
        # The closed nodes come last, and count only if the pod's volumes rule out all the others.
        volumes_allow_a_worker = False
        causes_by_node = attempt.grouped_traces.causes_by_node
        for name in sorted(causes_by_node, key=closed.__contains__):
            if name in closed and volumes_allow_a_worker:
                break
            permanent_causes = [cause for cause in causes_by_node[name] if _is_permanent(cause)]
            if not permanent_causes:
                return cls(
                    cluster,
                    frozenset(() if name in closed else closed),
                    has_any=True,
                    are_only_full=not cannot_grow and _is_any_node_only_full(attempt),
                )
            volumes_allow_node = all(
                isinstance(cause, _RULE_CAUSES) or _lacks_hardware(cause)
                for cause in permanent_causes
            )
            if volumes_allow_node and name not in closed:
                volumes_allow_a_worker = True
        return cls(cluster, frozenset(closed), has_any=False)

    def remedy_kind_of(self, edits: Edits) -> RemedyKind:
        """Return the kind of fix that these edits are for this pod."""
        borrows = any(map(self._borrows, edits))
        return RemedyKind.BORROW_NODES if borrows else remedy_kind_in_cluster(edits, self.cluster)

    def _borrows(self, edit: Edit) -> bool:
        """Return whether the edit opens nodes to the pod that are not meant for it."""
        if isinstance(edit, Uncordon):
            return edit.node in self.closed_nodes
        if isinstance(edit, RemoveTaint) and self._reserves_pool(edit):
            return True
        if isinstance(edit, DropNodeSelector | DropNodeAffinity):
            # A selector that matches existing nodes is intended, and no mistake.
            return self.are_only_full
        return self.has_any and isinstance(edit, AddToleration | RemoveTaint | LabelNode)

    def _reserves_pool(self, edit: RemoveTaint) -> bool:
        """Return whether all nodes of the pool have the taint, which shows that it is intended."""
        pool = pools_of(self.cluster).by_node[edit.node]
        has_several_nodes = pool.is_labelled and len(pool.nodes) > 1
        return has_several_nodes and edit.taint in self.cluster.cached_for_pods(
            _common_taints, pool.nodes
        )


def _is_any_node_only_full(attempt: Attempt) -> bool:
    """Return whether some node rejects the pod only for its other pods, or only temporarily."""

    def can_pass(cause: Cause) -> bool:
        if isinstance(cause, InsufficientResource):
            return cause.requested <= cause.allocatable
        return isinstance(cause, TooManyPods) or _is_temporary(cause)

    return any(
        causes and all(map(can_pass, causes))
        for causes in attempt.grouped_traces.causes_by_node.values()
    )


def _common_taints(cluster: ClusterView, nodes: tuple[str, ...]) -> set[Taint]:
    return set.intersection(*(set(permanent_taints(cluster.nodes[name].node)) for name in nodes))


def _is_permanent(cause: Cause) -> bool:
    """Return whether a cause rules the node out, however long the pod waits."""
    is_definite_failure = cause.outcome > NOT_CHECKED  # lower outcomes are passed or unknown
    if not is_definite_failure or _is_temporary(cause):
        return False
    return isinstance(cause, _PLACEMENT_CAUSES) or _lacks_hardware(cause)


def _is_temporary(cause: Cause) -> bool:
    """Return whether the node rejects the pod only temporarily, such as because of a cordon."""
    if isinstance(cause, UntoleratedTaint):
        return cause.key.startswith(TEMPORARY) or is_startup_taint(cause.key)
    return isinstance(cause, NodeCordoned)


def _lacks_hardware(cause: Cause) -> bool:
    """Return whether the node has none of the hardware that the pod asks for."""
    if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        return any(not request.matching_count for request in cause.unmet_requests)
    return isinstance(cause, InsufficientResource) and not cause.allocatable
