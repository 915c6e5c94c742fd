"""Proposes sets of edits that could let a Pending pod be scheduled.

An edit is one change to the pod or the cluster, and each remedy (a kind of fix) offers edits
against the causes that it knows. If a node rejects the pod for a taint and for too little cpu, one
set is "tolerate the taint, and lower the cpu request". The sets are untested: the caller must
verify them in a simulation.
"""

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
from kschedx.advice.remedies.new_nodes.models import new_node_sort_key
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedies.remedy import RejectionProposer
from kschedx.advice.remedies.table import remedies
from kschedx.base.deferred import entry_for_class
from kschedx.diagnosis.forecasts.deletions import deletions_for
from kschedx.diagnosis.rejections.closest_nodes import (
    MAX_SETS_PER_NODE,
    PodAndRejectingNode,
    checked_causes,
    choices_per_node,
)
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.nodes.node_kinds import (
    is_control_plane,
    is_made_by_provider,
    is_serverless,
)
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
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
    if attempt.best_nodes:
        return False
    if attempt.prefilter_rejection is not None:
        fixable_causes = (ClaimNotBound, ClaimNotFound, DEVICE_CLASS_NOT_FOUND.if_loaded)
        return any(
            isinstance(cause, fixable_causes) for cause in attempt.prefilter_rejection.causes
        )
    # Nodes have rejected the pod, PreFilter has ruled nodes out, or a device selector has failed.
    return (
        bool(attempt.traces)
        or attempt.prefilter_node_names is not None
        or isinstance(attempt.error_cause, SELECTOR_FAILED.if_loaded)
    )


def edit_sets_to_try(
    attempt: Attempt, target_pools: TargetPools, usable: UsableNodes, closed: Set[str]
) -> list[Edits]:
    """Return the sets of edits to try for a pod, ordered by their kind of fix and then by cost.

    No set is meant to put the pod on one of the nodes that `closed` names.
    """
    cluster = target_pools.cluster
    sets = set(_sets_for_closest_nodes(attempt, cluster, closed))
    for remedy in remedies():
        sets.update(remedy.for_unschedulable_pod(attempt, cluster))

    def sort_key(edits: Edits) -> tuple[object, ...]:
        pool_ranks = [
            new_node_sort_key(edit, target_pools) for edit in edits if isinstance(edit, AddNode)
        ]
        cost, edit_count, *tie_breakers, message = _cost_key(edits)
        labelled_nodes = (edit.node for edit in edits if isinstance(edit, LabelNode))
        labels_control_plane = any(
            is_control_plane(cluster.nodes[name].node) for name in labelled_nodes
        )
        kind = usable.remedy_kind_of(edits)
        return kind, cost, edit_count, pool_ranks, tie_breakers, labels_control_plane, message

    return sorted(sets, key=sort_key)


def _cost_key(edits: Edits) -> tuple[object, ...]:
    """Return the key that sorts sets of edits, the cheapest first."""
    cuts = (
        edit
        for edit in edits
        if isinstance(edit, (LowerAmount, ReduceReplicas, REQUEST_FEWER_DEVICES.if_loaded))
    )
    return (
        max(edit.cost for edit in edits),
        len(edits),
        # Fewer deleted pods, and then a smaller cut in requests, replicas or devices.
        sum(len(edit.pods) for edit in edits if isinstance(edit, DeletePods)),
        round(sum(1 - edit.after / edit.before for edit in cuts), 6),
        # A new node that is more like an existing one, and then a lower priority.
        sum(edit.difference_count for edit in edits if isinstance(edit, AddNode)),
        sum(edit.priority for edit in edits if isinstance(edit, RaisePriority)),
        # Fewer removed placement rules, and then fewer changes to the pod.
        sum(edit.removes_placement_rule for edit in edits),
        sum(isinstance(edit, PodEdit) for edit in edits),
        # A toleration for nodes that are open to all, such as spot, before one for reserved nodes.
        sum(map(_enters_reserved_node, edits)),
        # Selecting a near value of a label, and then the StorageClass that is used most.
        -sum(isinstance(edit, SelectOtherValue) for edit in edits),
        sum(edit.rank for edit in edits if isinstance(edit, ProvideClaim)),
        # The message breaks any remaining tie.
        " and ".join(edit.message for edit in edits),
    )


def _enters_reserved_node(edit: Edit) -> bool:
    """Return whether the edit tolerates a taint that may reserve a node for other pods."""
    if not isinstance(edit, AddToleration) or edit.is_spot:
        return False
    # A known taint with a `safe_if_clause` only warns of a trait of the machine, such as arm64.
    purpose = purpose_of(edit.taint.key, edit.taint.value)
    return purpose is None or not purpose.safe_if_clause


def edits_against_cause(cause: Cause, pod_and_node: PodAndRejectingNode) -> Iterator[Edit]:
    """Yield the single edits of all remedies that could remove one cause of a node's rejection."""
    node = pod_and_node.node.node
    if is_serverless(node):  # No edit makes such a node take an ordinary pod.
        return
    is_read_only = is_made_by_provider(node)
    for propose in _proposers_against(type(cause)):
        for edit in propose(cause, pod_and_node):
            changes_node = isinstance(edit, LabelNode | LabelNodes | RemoveTaint | RaiseMaxPods)
            if not (is_read_only and changes_node):
                yield edit
    # A deletion is never a fix, but the answer warns against one that would work and do harm.
    for deletion in deletions_for(cause, pod_and_node):
        yield DeletePods(deletion.node, deletion.pods)


@cache
def _proposers_against(kind: type[Cause]) -> list[RejectionProposer]:
    """Return the functions of all remedies that propose edits against this class of cause."""
    proposers = (entry_for_class(kind, remedy.propose_by_rejection) for remedy in remedies())
    return [propose for propose in proposers if propose is not None]


def _sets_for_closest_nodes(
    attempt: Attempt, cluster: ClusterView, skipped_nodes: Set[str]
) -> Iterator[Edits]:
    """Yield the cheapest sets for each node that nearly fits, with one edit for each cause."""
    for edits_by_cause in choices_per_node(attempt, cluster, edits_against_cause, skipped_nodes):
        combinations = map(_merge_edits, product(*edits_by_cause))
        yield from sorted(combinations, key=_cost_key)[:MAX_SETS_PER_NODE]


def _merge_edits(chosen: Edits) -> Edits:
    """Return the edits without duplicates, with all deletions on one node merged into one edit."""
    deleted: dict[str, set[str]] = {}
    for edit in chosen:
        if isinstance(edit, DeletePods):
            deleted.setdefault(edit.node, set()).update(edit.pods)
    merged: list[Edit] = []
    for edit in chosen:
        if isinstance(edit, DeletePods):
            merged.append(DeletePods(edit.node, tuple(sorted(deleted[edit.node]))))
        else:
            merged.append(edit)
    return tuple(dict.fromkeys(merged))


def is_only_cordoned(trace: NodeTrace) -> bool:
    """Return whether the node rejects the pod for nothing but its cordon."""
    # A cordon shows twice: as spec.unschedulable, and as the taint that mirrors that field.
    causes = checked_causes(trace)
    return bool(causes) and all(
        isinstance(cause, NodeCordoned)
        or (isinstance(cause, UntoleratedTaint) and cause.key == UNSCHEDULABLE.key)
        for cause in causes
    )
