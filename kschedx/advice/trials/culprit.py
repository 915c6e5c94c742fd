"""What a candidate does to the culprit of a problem."""

from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.corrections import RestoreValue
from kschedx.advice.edits.creation import LowerSecurityLevel
from kschedx.advice.edits.deletions import DeleteBarePod
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.moves import HoldPods
from kschedx.advice.edits.nodes import LabelNode, NodeEdit, RemoveTaint, Uncordon
from kschedx.advice.edits.placement import DropNodeAffinity, DropNodeSelector, WidenNodeAffinity
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.rollback import ScaleBack, UndoOtherRollout, UndoRollout
from kschedx.advice.edits.workloads import RaiseQuota, ReduceReplicas
from kschedx.advice.fix_facts import Losses
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.ownership import is_one_per_node, workload_kind
from kschedx.model.cluster.placement import RequiredNodeAffinity
from kschedx.model.cluster.pod_workload import top_workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.taints import DRAINING_MANAGERS
from kschedx.replay.simulate.effect import Effect

DROPS_NODE_RULE: Final = (DropNodeSelector, DropNodeAffinity, WidenNodeAffinity)
KEEPS_PLACE: Final = Row(Label.RESULT, "pods of lower priority cannot take its place again")


def keeps_place(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it lets the pod outrank those that have taken its place."""
    edit = candidate.edits[0]
    takers = pods_in_its_place(problem)
    if not (takers and candidate.complete and isinstance(edit, RaisePriority)):
        return False
    return all(pod.priority < edit.priority for pod in takers)


def _causes_of(problem: ProblemFacts) -> Sequence[Suspect]:
    return problem.culprit.causes if problem.culprit else ()


def taken_back(candidate: Candidate, problem: ProblemFacts) -> list[Suspect]:
    """Return the culprit's changes that it takes back, or contains."""
    edits = candidate.all_edits
    return [each for each in _causes_of(problem) if any(_undoes(each, e, problem) for e in edits)]


def takes_back(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it takes back any change of the culprit."""
    return bool(taken_back(candidate, problem))


def drops_new_rule(edit: Edit, problem: ProblemFacts) -> bool:
    """Return whether it loosens a selector or an affinity that the workload's own change added."""
    if not isinstance(edit, DROPS_NODE_RULE) or problem.earlier is None:
        return False
    if isinstance(edit, DropNodeSelector):
        return problem.earlier.spec.node_selector.get(edit.key) != edit.value
    before = Pod(spec=problem.earlier.spec)
    return RequiredNodeAffinity.of(edit.apply_to_pod(before)) == RequiredNodeAffinity.of(before)


def removes_safeguard(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it takes back a change that protects the cluster."""
    changes = problem.culprit.changes if problem.culprit else ()
    return any(_removes_safeguard(changes, edit) for edit in candidate.all_edits)


def pods_in_its_place(problem: ProblemFacts) -> Sequence[Pod]:
    """Return the pods that have taken the pod's place, or have preempted its predecessor."""
    displacement = problem.culprit.displacement if problem.culprit else None
    return displacement.pods if displacement else ()


def _of_neighbours(problem: ProblemFacts) -> list[Suspect]:
    return [
        each for each in _causes_of(problem) if each.pods and not (each.is_own or each.is_of_nodes)
    ]


def blamed_pods(problem: ProblemFacts) -> Sequence[Pod]:
    """Return the pods of the other workloads that are to blame."""
    return [pod for each in _of_neighbours(problem) for pod in each.pods]


def blamed_workloads(problem: ProblemFacts) -> set[ObjectName]:
    """Return the workloads of `blamed_pods`."""
    return _workloads_of(blamed_pods(problem), problem)


def _workloads_of(pods: Iterable[Pod], problem: ProblemFacts) -> set[ObjectName]:
    if problem.cluster is None:
        return set()
    return {top_workload(pod, problem.cluster.snapshot) for pod in pods}


def left_short(effects: Iterable[Effect], problem: ProblemFacts) -> list[Effect]:
    """Return the effects on the workloads to which evictions would only move the problem.

    The culprit may end with fewer pods, but it keeps its last long-running one.
    """
    blamed = blamed_workloads(problem)

    def is_left_short(effect: Effect) -> bool:
        if effect.workload not in blamed:
            return effect.is_harmed
        return effect.ends_down and not workload_kind(effect.workload.kind).runs_to_completion

    return list(filter(is_left_short, effects))


def passes_shortage_on(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it costs other workloads their pods, or the culprit its last one."""
    has_other_losses = candidate.losses(blamed_workloads(problem)).short > 0
    return has_other_losses or bool(left_short(candidate.effects, problem))


def losses_of(candidate: Candidate, problem: ProblemFacts) -> Losses:
    """Return its losses. A culprit that only gives back its gain has none."""
    giving = [e for e in _of_neighbours(problem) if _only_gives_back(candidate, e, problem)]
    if any(each not in giving for each in taken_back(candidate, problem) if each.pods):
        return candidate.losses()
    return candidate.losses(_workloads_of((pod for each in giving for pod in each.pods), problem))


def _only_gives_back(candidate: Candidate, suspect: Suspect, problem: ProblemFacts) -> bool:
    """Return whether the culprit keeps what it had, and is not more important than the pod."""
    first = suspect.pods[0]
    if problem.pod is None:
        return False
    owner = first.metadata.controller  # without one, nothing would bring it back
    if owner is None or first.priority > problem.pod.priority or is_one_per_node(first):
        return False
    least = 0 if workload_kind(owner).runs_to_completion else suspect.replicas or 1
    workloads = _workloads_of(suspect.pods, problem)
    effects = (each for each in candidate.effects if each.workload in workloads)
    scaled = (
        e.replicas
        for e in candidate.edits
        if isinstance(e, ScaleBack) and _undoes(suspect, e, problem)
    )
    keeps_enough = all(each.after.min >= min(least, each.before) for each in effects)
    return keeps_enough and all(count >= least for count in scaled)


def outbids(edit: RaisePriority, others: Iterable[Pod]) -> bool:
    """Return whether the edit invents a class, only to outrank the class of these pods."""
    return not edit.priority_class and any(
        pod.spec.priority_class_name and pod.priority > 0 and pod.priority + 1 == edit.priority
        for pod in others
    )


def _undoes(suspect: Suspect, edit: Edit, problem: ProblemFacts) -> bool:
    change = suspect.change
    if suspect.is_own:
        is_of_template = type(edit) is UndoRollout or isinstance(edit, RestoreValue | LowerRequest)
        is_of_template = is_of_template or edit.puts_back or drops_new_rule(edit, problem)
        return is_of_template if suspect.revision else isinstance(edit, ReduceReplicas)
    match edit:
        case ScaleBack() | UndoOtherRollout() | HoldPods() if len(_causes_of(problem)) == 1:
            return True
        case ScaleBack() | UndoOtherRollout():
            return edit.owner == change.object.parts
        case HoldPods() | DeleteBarePod():
            return any(pod.key in edit.pods for pod in suspect.pods)
        case Uncordon():
            return change.code is ChangeCode.CORDONED and edit.node in change.nodes
        case LabelNode():
            return change.code is ChangeCode.RELABELLED and edit.node in change.nodes
        case RaiseQuota():
            return change.object == ObjectName(ResourceQuota.kind_name, *edit.quota.split("/", 1))
        case ManualStep():
            return bool(edit.deleted_pods) and {*edit.deleted_pods} <= {p.key for p in suspect.pods}
    return False


def _removes_safeguard(changes: Sequence[RecentChange], edit: Edit) -> bool:
    """Return whether an edit undoes a new taint, Pod Security, or the cordon of a controller."""
    for change in changes:
        on_its_node = isinstance(edit, NodeEdit) and edit.node in change.nodes
        if isinstance(edit, RemoveTaint) and on_its_node and change.code is ChangeCode.TAINTED:
            return True
        if isinstance(edit, Uncordon) and on_its_node and change.manager in DRAINING_MANAGERS:
            return True
        if isinstance(edit, LowerSecurityLevel) and change.object.kind == Namespace.kind_name:
            return True
    return False
