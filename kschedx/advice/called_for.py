"""The conditions that compare several remedies. Each says whether a candidate is not called for.

A condition of a single remedy is in its module.
"""

from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import LabelNode, RemoveTaint
from kschedx.advice.edits.placement import AddToleration, DropNodeAffinity, WidenNodeAffinity
from kschedx.advice.edits.rollback import TakeBack
from kschedx.advice.order import corrects_mistake
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.culprit import (
    takes_back,
)
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.diagnosis.explain.history.change import ChangeCode
from kschedx.model.cluster.node_kinds import is_control_plane

_CORRECTIONS: Final = (RemedyKind.CORRECT_VALUE, RemedyKind.ADD_TOLERATION)


def is_needless(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it changes anything, although waiting is enough."""
    return problem.ends_by_waiting and candidate.replayed and not candidate.repairs_cause


def uses_reserved_nodes(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it borrows nodes, or labels a tainted one although an open one would do."""
    if candidate.remedy_kind is RemedyKind.BORROW_NODES:
        return True
    opens = not {AddToleration.code, RemoveTaint.code}.isdisjoint(candidate.codes)
    return opens and LabelNode.code in candidate.codes and any(map(_only_labels, problem.others))


def _only_labels(candidate: Candidate) -> bool:
    opens_node = candidate.complete and candidate.remedy_kind is RemedyKind.OPEN_NODE
    return opens_node and set(candidate.codes) == {LabelNode.code}


def ignores_correction(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it buys a machine or drops a rule, although a correction works."""
    gives_up = candidate.remedy_kind is RemedyKind.RELAX_RULE or AddNode.code in candidate.codes
    if not gives_up or candidate.repairs_cause or takes_back(candidate, problem):
        return False
    # Dropping an affinity accepts every value that widening it would.
    alike = problem.others if DropNodeAffinity.code in candidate.codes else [candidate]
    widens = any(WidenNodeAffinity.code in each.codes for each in alike)
    for other in problem.others:
        if _enters_closed_nodes(other.edits[0], problem):
            continue
        restores_label = other.remedy_kind is RemedyKind.OPEN_NODE and other.repairs_cause
        if other.complete and (other.remedy_kind in _CORRECTIONS or restores_label):
            return True
        # The label is missing if others wait for it too. It also spares a value that was left out.
        if _only_labels(other) and (other.other_placed_count or widens):
            return True
    return False


def _enters_closed_nodes(edit: Edit, problem: ProblemFacts) -> bool:
    """Return whether it tolerates a new taint or the control plane's, which corrects nothing."""
    if not (isinstance(edit, AddToleration) and problem.evidence and problem.cluster):
        return False
    if problem.culprit and any(c.code is ChangeCode.TAINTED for c in problem.culprit.changes):
        return True
    today, then = (
        [view.node for view in cluster.nodes.values() if edit.taint in view.node.spec.taints]
        for cluster in (problem.cluster, problem.evidence.cluster)
    )
    return bool(then) and (not today or all(map(is_control_plane, today)))


def gives_up_change(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it takes back what the user wants, although another fix makes that work."""
    working = [each for each in problem.others if each.complete and not each.rule]
    if isinstance(candidate.edits[0], TakeBack):
        others = (each for each in working if not isinstance(each.edits[0], TakeBack))
        return any(not (e.drawbacks or e.still_at_risk or any(e.losses())) for e in others)
    has_way = any(each.keeps_purpose and not each.drawbacks for each in working)
    return problem.is_refusal and has_way and corrects_mistake(candidate)


def gives_up_workload(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it ends the problem by giving up the workload, although another fix works."""
    if not any(edit.defeats_workload for edit in candidate.all_edits):
        return False
    working = (each for each in problem.others if each.complete and not each.rule)
    return any(not any(edit.defeats_workload for edit in each.edits) for each in working)
