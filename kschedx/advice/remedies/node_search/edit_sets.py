"""Proposes sets of edits that could let a pending pod be scheduled.

The sets are only candidates. The caller must verify them in a simulation.
"""

from __future__ import annotations

from collections.abc import Iterator, Set
from functools import cache
from itertools import product

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.corrections import SelectOtherValue
from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.edits.edit import Edit, Edits, PodEdit
from kschedx.advice.edits.nodes import LabelNode, LabelNodes, RaiseMaxPods, RemoveTaint
from kschedx.advice.edits.optional import REQUEST_FEWER_DEVICES
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerAmount
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.remedies.new_nodes.models import rank_of
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedies.remedy import RejectionProposer
from kschedx.advice.remedies.table import remedies
from kschedx.base.deferred import entry_for_class
from kschedx.diagnosis.explain.forecasts.deletions import deletions_for
from kschedx.diagnosis.explain.rejections.closest_nodes import (
    MAX_SETS_PER_NODE,
    PodAndRejectingNode,
    checked_causes,
    choices_per_node,
)
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.node_kinds import (
    is_control_plane,
    is_made_by_provider,
    is_serverless,
)
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.taints import purpose_of
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.claims import ClaimNotBound, ClaimNotFound
from kschedx.replay.engine.causes.optional import (
    DEVICE_CLASS_NOT_FOUND,
    SELECTOR_FAILED,
)
from kschedx.replay.engine.causes.placement import (
    NodeCordoned,
    UntoleratedTaint,
)
from kschedx.replay.engine.traces import NodeTrace


def is_fixable(attempt: Attempt) -> bool:
    """Return whether the pod fits no node, for a reason that some edit could remove."""
    if attempt.winners:
        return False
    if attempt.prefilter is not None:
        known = (ClaimNotBound, ClaimNotFound, DEVICE_CLASS_NOT_FOUND.if_loaded)
        return any(isinstance(cause, known) for cause in attempt.prefilter.causes)
    return (
        bool(attempt.traces)
        or attempt.narrowed_to is not None
        or isinstance(attempt.error_cause, SELECTOR_FAILED.if_loaded)
    )


def candidates(
    attempt: Attempt, target_pools: TargetPools, usable: UsableNodes, closed: Set[str]
) -> list[Edits]:
    """Return the sets of edits to try for a pod, by their kind and then by their cost.

    None of them is meant to put the pod on one of the `closed` nodes.
    """
    cluster = target_pools.cluster
    sets = set(_per_node(attempt, cluster, closed))
    for remedy in remedies():
        sets.update(remedy.for_unschedulable_pod(attempt, cluster))

    def key(edits: Edits) -> tuple[object, ...]:
        labelled = (cluster.nodes[e.node].node for e in edits if isinstance(e, LabelNode))
        pools = [rank_of(edit, target_pools) for edit in edits if isinstance(edit, AddNode)]
        cost, count, *rank, message = _rank(edits)
        on_control_plane = any(map(is_control_plane, labelled))
        return usable.kind_of(edits), cost, count, pools, rank, on_control_plane, message

    return sorted(sets, key=key)


def _rank(edits: Edits) -> tuple[object, ...]:
    """Return the key that sorts sets of edits, the cheapest first.

    Sets are compared by their highest cost, their number of edits and their number of deleted pods.
    If these tie, the key prefers, in this order: a smaller cut in requests, a new node that is more
    like an existing one, a lower priority, fewer removed placement rules, fewer changes to the pod,
    a toleration for a kind of node that is open to all, such as spot, a near value of a label, and
    the StorageClass that is used most. The message breaks any remaining tie.
    """
    cuts = (
        edit
        for edit in edits
        if isinstance(edit, (LowerAmount, ReduceReplicas, REQUEST_FEWER_DEVICES.if_loaded))
    )
    return (
        max(edit.cost for edit in edits),
        len(edits),
        sum(len(edit.pods) for edit in edits if isinstance(edit, DeletePods)),
        round(sum(1 - edit.after / edit.before for edit in cuts), 6),
        sum(edit.differences for edit in edits if isinstance(edit, AddNode)),
        sum(edit.priority for edit in edits if isinstance(edit, RaisePriority)),
        sum(edit.gives_up for edit in edits),
        sum(isinstance(edit, PodEdit) for edit in edits),
        sum(map(_enters_reserved_node, edits)),
        -sum(isinstance(edit, SelectOtherValue) for edit in edits),
        sum(edit.rank for edit in edits if isinstance(edit, ProvideClaim)),
        " and ".join(edit.message for edit in edits),
    )


def _enters_reserved_node(edit: Edit) -> bool:
    """Return whether the edit tolerates a taint that may reserve a node for other pods."""
    if not isinstance(edit, AddToleration) or edit.is_spot:
        return False
    purpose = purpose_of(edit.taint.key, edit.taint.value)
    return purpose is None or not purpose.proviso


def edits_for(cause: Cause, on: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield the single edits of all remedies that could remove the cause on this node."""
    if is_serverless(on.node.node):  # no edit makes it take an ordinary pod
        return
    is_fixed = is_made_by_provider(on.node.node)
    for propose in _proposers_against(type(cause)):
        for edit in propose(cause, on):
            changes_node = isinstance(edit, LabelNode | LabelNodes | RemoveTaint | RaiseMaxPods)
            if not (is_fixed and changes_node):
                yield edit
    # A deletion is never a fix, but the answer warns against one that would work and do harm.
    yield from (DeletePods(each.node, each.pods) for each in deletions_for(cause, on))


@cache
def _proposers_against(kind: type[Cause]) -> list[RejectionProposer]:
    found = (entry_for_class(kind, remedy.against_rejection) for remedy in remedies())
    return [propose for propose in found if propose is not None]


def _per_node(attempt: Attempt, cluster: ClusterView, left_out: Set[str]) -> Iterator[Edits]:
    for choices in choices_per_node(attempt, cluster, edits_for, left_out):
        yield from sorted(map(_merge_edits, product(*choices)), key=_rank)[:MAX_SETS_PER_NODE]


def _merge_edits(chosen: Edits) -> Edits:
    """Return the edits without duplicates, with all deletions on one node merged into one edit."""
    deleted: dict[str, set[str]] = {}
    for edit in chosen:
        if isinstance(edit, DeletePods):
            deleted.setdefault(edit.node, set()).update(edit.pods)
    return tuple(
        dict.fromkeys(
            DeletePods(edit.node, tuple(sorted(deleted[edit.node])))
            if isinstance(edit, DeletePods)
            else edit
            for edit in chosen
        )
    )


def only_cordoned(trace: NodeTrace) -> bool:
    """Return whether the node rejects the pod for nothing but its cordon."""
    causes = checked_causes(trace)
    return bool(causes) and all(
        isinstance(cause, NodeCordoned)
        or (isinstance(cause, UntoleratedTaint) and cause.key == UNSCHEDULABLE.key)
        for cause in causes
    )
