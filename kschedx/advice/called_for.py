"""Conditions under which a fix is unsuitable, mostly because a better one exists.

For example, kschedx does not advise buying a node if correcting a misspelt label works. Each public
function is the condition of one rule in `rules.py`, and returns True if the fix is to be shown only
with --details. `others` holds the fixes to compare it with. A condition that concerns only one kind
of fix is in that kind's module under `remedies/`.

A fix's `codes` identify the kinds of its `edits`. `all_edits` also has the edits that a manual step
stands for. The "culprit" is the recent change that is to blame for the problem.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.creation import LowerSecurityLevel
from kschedx.advice.edits.drains import needs_unknown_replica_field
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import LabelNode, RemoveTaint
from kschedx.advice.edits.placement import AddToleration, DropNodeAffinity, WidenNodeAffinity
from kschedx.advice.edits.rollback import LeaveOutStep, TakeBack
from kschedx.advice.fix import Fix
from kschedx.advice.order import corrects_mistake
from kschedx.advice.problem import Problem
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import takes_back_culprit
from kschedx.diagnosis.history.change import ChangeCode
from kschedx.model.api.node import Node, Taint
from kschedx.model.cluster.nodes.node_kinds import is_control_plane
from kschedx.model.cluster.views.cluster_view import ClusterView

_CORRECTIONS: Final = (RemedyKind.CORRECT_VALUE, RemedyKind.ADD_TOLERATION)


def is_needless_as_waiting_works(candidate: Fix, problem: Problem) -> bool:
    """Return whether the candidate is unnecessary, because the problem ends by itself.

    That holds only for simulated candidates that do not repair the cause. A user who asks about a
    priority does not want to wait.
    """
    can_wait = problem.ends_by_waiting and not problem.asked_priority
    return can_wait and candidate.is_simulated and not candidate.repairs_cause


def uses_reserved_nodes(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate puts the pod on nodes that are reserved for others.

    Labelling a tainted node counts too, if another candidate works with labels alone.
    """
    if candidate.remedy_kind is RemedyKind.BORROW_NODES:
        return True
    bypasses_taint = not {AddToleration.code, RemoveTaint.code}.isdisjoint(candidate.codes)
    labels_tainted_node = bypasses_taint and LabelNode.code in candidate.codes
    return labels_tainted_node and any(map(_works_with_labels_alone, others))


def _works_with_labels_alone(candidate: Fix) -> bool:
    """Return whether the candidate solves the whole problem just by labelling nodes."""
    opens_node = candidate.solves_problem and candidate.remedy_kind is RemedyKind.OPEN_NODE
    return opens_node and set(candidate.codes) == {LabelNode.code}


def ignores_correction(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate adds a node or relaxes a rule, although a correction works.

    A correction is another candidate that mends a wrong value, or adds a missing toleration or
    node label.
    """
    is_costly = candidate.remedy_kind is RemedyKind.RELAX_RULE or AddNode.code in candidate.codes
    if not is_costly or candidate.repairs_cause or takes_back_culprit(candidate, problem):
        return False
    # The workload has run without the privileges that its last revision asks for.
    has_new_privileges = problem.culprit is not None and problem.culprit.is_own_revision
    has_new_privileges |= problem.is_predicted and any(
        each.blamed_template_parts for each in problem.obstacles[:1]
    )
    if LowerSecurityLevel.code in candidate.codes and has_new_privileges:
        return True
    # Dropping an affinity accepts every value that widening it would.
    compared = others if DropNodeAffinity.code in candidate.codes else [candidate]
    accepts_excluded_value = any(WidenNodeAffinity.code in other.codes for other in compared)
    adds_labelled_node = any(
        isinstance(edit, AddNode) and edit.changed_labels for edit in candidate.edits
    )
    for other in others:
        if _tolerates_deliberate_taint(other.edits[0], problem):
            continue
        restores_label = other.remedy_kind is RemedyKind.OPEN_NODE and other.repairs_cause
        if other.solves_problem and (other.remedy_kind in _CORRECTIONS or restores_label):
            return True
        # A new label counts as a correction if it also places the pods of other workloads, or if
        # it keeps the pod away from a label value that its affinity leaves out. It also makes a new
        # node with that label needless.
        if _works_with_labels_alone(other) and (
            other.trial.other_placed_count
            or accepts_excluded_value
            or (adds_labelled_node and not (other.rule or other.reason_to_avoid))
        ):
            return True
    return False


def _tolerates_deliberate_taint(edit: Edit, problem: Problem) -> bool:
    """Return whether the edit tolerates a newly added taint, or a taint of the control plane.

    Such a taint is meant to keep pods away, so the missing toleration is not a mistake.
    """
    if not (isinstance(edit, AddToleration) and problem.evidence and problem.cluster):
        return False
    if problem.culprit and any(c.code is ChangeCode.TAINTED for c in problem.culprit.changes):
        return True
    tainted_now = _nodes_with_taint(edit.taint, problem.cluster)
    # If the problem is with a planned change, the evidence has the cluster after that change.
    tainted_in_evidence = _nodes_with_taint(edit.taint, problem.evidence.cluster)
    if not tainted_in_evidence:
        return False
    # If no node has the taint now, the planned change adds it.
    return not tainted_now or all(map(is_control_plane, tainted_now))


def _nodes_with_taint(taint: Taint, cluster: ClusterView) -> list[Node]:
    return [view.node for view in cluster.nodes.values() if taint in view.node.spec.taints]


def gives_up_change(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate undoes the user's change, although another fix makes it work."""
    working = list(_working_candidates(others))
    if isinstance(candidate.edits[0], TakeBack):
        # Only an alternative that costs nothing, and leaves no workload at risk, is better.
        alternatives = [other for other in working if not isinstance(other.edits[0], TakeBack)]
        if isinstance(candidate.edits[0], LeaveOutStep):
            # The drain still takes place, so the step is not worth a new node.
            alternatives = [other for other in alternatives if AddNode.code not in other.codes]
        return any(
            not (
                other.trial.price.drawbacks
                or other.trial.still_at_risk
                or any(other.count_losses())
            )
            for other in alternatives
        )
    # The API server refuses the change, but another fix may still achieve what the user meant.
    can_keep_purpose = any(
        other.keeps_change_intent and not other.trial.price.drawbacks for other in working
    )
    return problem.is_refusal and can_keep_purpose and corrects_mistake(candidate)


def gives_up_workload(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate sacrifices the workload, although another fix works.

    Examples are removing the workload, and taking its pods off the host network.
    """
    if not any(edit.defeats_workload for edit in candidate.all_edits):
        return False
    for other in _working_candidates(others):
        if not any(edit.defeats_workload for edit in other.edits):
            return True
    return False


def adds_replica_against_operator(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate adds a replica to an operator's workload, and need not.

    The operator undoes `kubectl scale`, and its resource may have no field for the replicas. So
    any fix is better whose edits can be made directly, unless it ignores all budgets.
    """
    if not needs_unknown_replica_field(candidate.edits):
        return False
    for other in _working_candidates(others):
        is_direct = all(step.command for step in other.steps if step.target)
        is_bypass = other.remedy_kind is RemedyKind.DRAIN_FLAG
        if is_direct and not (is_bypass or needs_unknown_replica_field(other.edits)):
            return True
    return False


def _working_candidates(others: Sequence[Fix]) -> Iterator[Fix]:
    """Yield the candidates that solve the whole problem, and have broken no rule so far."""
    return (other for other in others if other.solves_problem and not other.rule)
