"""The order of the fixes for a pod: those that keep its purpose come first."""

from collections.abc import Container, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final, Self

from kschedx.api.pod import Pod
from kschedx.base.record import Record, replace
from kschedx.base.similar import meant_name
from kschedx.cluster.node_kinds import closed_control_plane, is_control_plane, is_one_computer
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import is_one_per_node
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.taints import CONTROL_PLANE, TEMPORARY, is_startup_taint
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.cause import NOT_CHECKED, Cause
from kschedx.engine.causes.claims import VolumeOutOfReach
from kschedx.engine.causes.neighbours import (
    NoPodToBeNear,
    PodToBeApartFrom,
    RepelledByPod,
    SkewTooLarge,
)
from kschedx.engine.causes.optional import TOO_FEW_DEVICES
from kschedx.engine.causes.placement import NodeAffinityMismatch, NodeCordoned, UntoleratedTaint
from kschedx.engine.causes.room import (
    ClaimInUse,
    DiskInUse,
    HostPortTaken,
    InsufficientResource,
    TooManyPods,
    VolumeLimitReached,
)
from kschedx.fixes.edits.added_nodes import AddNode
from kschedx.fixes.edits.autoscaler import NodePoolEdit
from kschedx.fixes.edits.claims import ProvideClaim, RecreateClaim
from kschedx.fixes.edits.corrections import CorrectNodeLabel, CorrectValue, SelectOtherValue
from kschedx.fixes.edits.edit import Approach, Cost, Edit, Edits
from kschedx.fixes.edits.holds import HoldPods
from kschedx.fixes.edits.manual import NO_COMMAND
from kschedx.fixes.edits.moves import MovePod, moved_pods
from kschedx.fixes.edits.nodes import LabelNode, LabelNodes, RemoveTaint, Uncordon
from kschedx.fixes.edits.placement import (
    AddToleration,
    DropNodeAffinity,
    DropNodeSelector,
    WidenNodeAffinity,
)
from kschedx.fixes.edits.priority import RaisePriority
from kschedx.fixes.edits.resources import LowerPodRequest, LowerRequest
from kschedx.fixes.edits.workloads import ReduceReplicas
from kschedx.fixes.fix import Fix
from kschedx.rows.row import Label, Row

ROLLBACK_PLACE: Final = 2
"""The latest index of a running rollout's rollback among the fixes.

The short answer shows three.
"""
_ROOM: Final = (InsufficientResource, TooManyPods, VolumeLimitReached)
_RULES: Final = (UntoleratedTaint, NodeAffinityMismatch)
_PINS: Final = (NodeAffinityMismatch, VolumeOutOfReach, NoPodToBeNear)
_CONFLICTS: Final = (
    HostPortTaken,
    PodToBeApartFrom,
    RepelledByPod,
    SkewTooLarge,
    ClaimInUse,
    DiskInUse,
)


_ROUND_A_RULE: Final = (
    LabelNode,
    LabelNodes,
    DropNodeSelector,
    DropNodeAffinity,
    WidenNodeAffinity,
    ReduceReplicas,
)
_BY_COST: Final = {
    Cost.REPAIRED: Approach.CORRECT,
    Cost.NODE_ADDED: Approach.ADD_CAPACITY,
    Cost.OTHER_POD: Approach.DISTURB,
}


def sort_key(fix: Fix) -> tuple[int, ...]:
    """Return the key by which replayed and manual fixes are listed. Equal ones keep their order."""
    approach = Approach.GIVE_UP if fix.approach is None else fix.approach
    moves = MovePod.code in fix.codes
    falls_short = fix.replayed and not (fix.complete or fix.targeted)
    return (
        fix.extra,
        approach is Approach.LOSE_DATA,
        falls_short,
        # A rollout that stops halfway leaves the workload worse off than it is.
        falls_short and fix.is_partial and bool(fix.outcome and fix.outcome.replaces_pods),
        -(fix.placed_count or 0) if falls_short else 0,
        not fix.targeted,
        # A move with a price comes just after new nodes.
        min(approach, Approach.ADD_CAPACITY) if moves else approach,
        moves and approach is Approach.DISTURB,
        not fix.replayed,
        *(() if fix.targeted else (fix.is_partial, fix.cost, -(fix.placed_count or 0))),
    )


def in_order(fixes: Iterable[Fix]) -> Iterator[Fix]:
    """Yield the fixes by outcome and approach, and partial ones only if none helps all."""
    left = sorted(fixes, key=sort_key)
    if any(map(solves_all, left)):
        left = [fix for fix in left if fix.extra or not fix.is_partial]
    while left:
        free = (fix for fix in left if not any(_outranks(other, fix) for other in left))
        left.remove(first := next(free))
        yield first


def with_harmless_first(fixes: Sequence[Fix]) -> tuple[Fix, ...]:
    """Put the described fixes that only add room before a move, and before planned downtime."""
    for place, fix in enumerate(fixes):
        is_down = any(not dip.lowest for dip in fix.dips)
        if MovePod.code in fix.codes or (is_down and all(e.changes_strategy for e in fix.edits)):
            # What a drain does anyway is listed under each of its fixes.
            shared = fix.rows if fix.outcome and fix.outcome.drain else ()
            rest = sorted(fixes[place:], key=lambda other: not only_adds_room(other, shared))
            return *fixes[:place], *rest
    return tuple(fixes)


def only_adds_room(fix: Fix, ignored: Container[Row] = ()) -> bool:
    """Return whether a described fix is sure to make room, harms nobody, and is ready to apply.

    A machine that somebody must first procure is not, nor one that may land in the wrong zone.
    """
    rows = [row for row in fix.rows if not row.is_detail]
    is_ready = fix.commands or any(row.label is Label.IN_GIT for row in rows)
    has_catch = any(row.label in (Label.HARM, Label.UNSURE) and row not in ignored for row in rows)
    adds_room = fix.cost <= Cost.NODE_ADDED and fix.approach is not Approach.DISTURB
    return solves_all(fix) and adds_room and bool(is_ready) and not has_catch


def with_needless_last(fixes: Sequence[Fix]) -> tuple[Fix, ...]:
    """Leave to --details the later fixes that defeat the purpose which the first one keeps."""
    later = (replace(fix, is_detail=_is_needless(fix, fixes)) for fix in fixes[1:])
    return *fixes[:1], *sorted(later, key=lambda fix: (fix.extra, fix.is_detail))


def _is_needless(fix: Fix, fixes: Sequence[Fix]) -> bool:
    if fix.is_detail or fix.is_for_second_cause:
        return fix.is_detail
    if any(isinstance(e, ReduceReplicas) and e.after * 2 < e.before for e in fix.edits):
        return True
    first, ready = fixes[0], {each.approach for each in fixes if solves_all(each) and each.commands}
    if fix.approach is Approach.ADD_CAPACITY and fix.approach in ready and NO_COMMAND in fix.rows:
        return True  # another fix adds capacity too, and can be carried out
    # The pod's rule is right, or is put right. Nodes that only seem to meet it are no remedy.
    repairs_rule = isinstance(first.edits[0], NodePoolEdit | CorrectValue | CorrectNodeLabel)
    repairs_rule &= not isinstance(first.edits[0], SelectOtherValue)
    gets_round = any(isinstance(edit, _ROUND_A_RULE) for edit in fix.edits)
    return solves_all(first) and repairs_rule and gets_round


def solves_all(fix: Fix) -> bool:
    """Return whether a fix gets all pods a node, so that no partial one is listed beside it."""
    return fix.replayed and fix.complete and not (fix.extra or ReduceReplicas.code in fix.codes)


def _causes_outage(fix: Fix) -> bool:
    """Return whether preemption takes all replicas of a workload at once."""
    lost = fix.outcome.preempted if fix.outcome else ()
    return any(1 < len(each.pods) == each.of for each in lost)


def _outranks(tested: Fix, other: Fix) -> bool:
    """Return whether a fix that reaches the goal comes before another, whatever their approaches.

    No way round a fault replaces its repair. Nor does a step that no replay can test yield to
    buying nodes, or to giving something up.
    """
    if not solves_all(tested) or tested.approach is None or other.approach is None:
        return False
    if other.replayed:
        may_fail = other.outcome and not (other.outcome.not_checked or other.complete)
        gives_up = bool(may_fail) or ReduceReplicas.code in other.codes
        spares = _causes_outage(other) and not tested.evicts and MovePod.code in tested.codes
        is_harmless = not (tested.evicts or moved_pods(tested.edits))
        evicts = other.evicts or HoldPods.code in other.codes
        spares |= bool(evicts) and is_harmless and tested.approach <= Approach.ADD_CAPACITY
        return spares or (gives_up and tested.approach < Approach.DISTURB)
    if other.outcome is not None:  # it only waits
        return not other.outcome.reaches_goal
    if other.approach is Approach.RECREATE:
        return tested.approach <= Approach.ADD_CAPACITY or MovePod.code in tested.codes
    return other.approach > Approach.CORRECT and tested.approach <= Approach.MOVE


class Order(Record):
    """The facts about a pending pod that decide which kind of fix comes first."""

    allowed: bool
    """Whether the pod's node selector, node affinity and tolerations allow at least one node."""
    full: bool
    """Whether an allowed node is large enough, and would take the pod if healthy and empty."""
    cluster: ClusterView
    pod: Pod
    pinned: bool
    """Whether its rules or its volumes leave the pod only one of several nodes."""
    closed: frozenset[str] = frozenset()
    """The deliberately cordoned control-plane nodes; empty if the pod needs one of them."""

    @classmethod
    def of(cls, attempt: Attempt, cluster: ClusterView) -> Self:
        allowed = full = for_workers = False
        closed = closed_control_plane(attempt.pod.pod, cluster)
        by_node, by_pods = attempt.grouped.causes, (*_ROOM, TOO_FEW_DEVICES.if_loaded, *_CONFLICTS)
        for name in sorted(by_node, key=closed.__contains__):
            if name in closed and for_workers:
                break
            causes = [c for c in by_node[name] if c.outcome > NOT_CHECKED and not _passes(c)]
            if all(isinstance(cause, (*by_pods, *_RULES)) for cause in causes):
                for_workers = for_workers or name not in closed
            if all(isinstance(c, by_pods) and not _is_absent(c) for c in causes):
                allowed = True
                if name in closed:
                    closed = set()
                if full := all(_is_used_up(cause, cluster.nodes[name]) for cause in causes):
                    break
        reachable = (
            name
            for name, node_causes in by_node.items()
            if not any(isinstance(c, _PINS) for c in node_causes)
        )
        pinned = len(list(islice(reachable, 2))) == 1 < len(cluster.nodes)
        return cls(allowed, full, cluster, attempt.pod.pod, pinned, frozenset(closed))

    def approach(self, edits: Edits) -> Approach:
        """Return the approach of a set of edits, which is that of the edit that keeps the least."""
        return max(map(self._approach, edits))

    def is_free(self, edits: Edits) -> bool:
        """Return whether the edits only open nodes that stand empty, or have a misspelt label."""

        def opens(edit: Edit) -> bool:
            if not isinstance(edit, Uncordon) or edit.node in self.closed:
                return edit.corrects
            return all(is_one_per_node(each.pod) for each in self.cluster.nodes[edit.node].pods)

        return all(map(opens, edits))

    def _approach(self, edit: Edit) -> Approach:
        if self._repairs(edit):
            return Approach.REPAIR
        nodes, approach = self.cluster.nodes.values(), _BY_COST.get(edit.cost, Approach.GIVE_UP)
        match edit:
            case RecreateClaim():
                approach = Approach.RECREATE if edit.unused else Approach.LOSE_DATA
            case ProvideClaim() if not meant_name(edit.former or "", [edit.storage_class]):
                approach = Approach.RECREATE if edit.former else Approach.JOIN
            case AddToleration() if not self.allowed:
                approach = Approach.JOIN
            case LabelNode() if not any(edit.key in node.labels for node in nodes):
                approach = Approach.JOIN  # a label that is in use was hardly forgotten
            case Uncordon():
                approach = Approach.DISTURB  # it opens the control plane
            case AddNode() if is_one_computer(self.cluster):
                approach = Approach.DISTURB  # it takes its share from the other nodes
            case _ if self._corrects(edit):
                approach = Approach.CORRECT
        return approach

    def _corrects(self, edit: Edit) -> bool:
        """Return whether the edit changes a value that cannot be meant for this cluster."""
        if isinstance(edit, LowerRequest) and edit.takes_nothing_away:
            return True
        steps = (each for each in self.pod.spec.init_containers if not each.restartable)
        if isinstance(edit, LowerRequest) and edit.container in (each.name for each in steps):
            return True  # the pod holds that amount for good, though the container soon ends
        if isinstance(edit, LowerRequest | LowerPodRequest) and is_one_computer(self.cluster):
            return True
        return edit.cost is Cost.POD_CHANGED and not self.full and edit.scales_to is None

    def _repairs(self, edit: Edit) -> bool:
        """Return whether the edit is a step that was probably forgotten.

        An example is removing the control-plane taint in a cluster that has no workers.
        """
        if isinstance(edit, Uncordon):
            return edit.node not in self.closed
        if isinstance(edit, RaisePriority):  # a daemon has no other node, so it needs a priority
            return self.full and is_one_per_node(self.pod)
        if isinstance(edit, RemoveTaint):
            nodes = self.cluster.nodes.values()
            unused = edit.taint.key in CONTROL_PLANE and not self.allowed
            return unused and all(is_control_plane(node.node) for node in nodes)
        if isinstance(edit, LabelNode):
            return len(self.cluster.nodes) == 1
        return isinstance(edit, LabelNodes)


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


def _is_used_up(cause: Cause, node: NodeView) -> bool:
    """Return whether the node lacks a resource only because other pods are using it."""
    if isinstance(cause, InsufficientResource):
        taken = sum(pod.requests.get(cause.resource, 0) for pod in node.daemon_pods)
        return cause.requested <= cause.allocatable - taken
    if isinstance(cause, TOO_FEW_DEVICES.if_loaded):
        return all(each.matching_count >= (each.count or 1) for each in cause.lacking)
    return isinstance(cause, _ROOM)
