"""Tells how a fix relates to the recent changes that caused the problem.

Those changes are the culprit, and each is a `Suspect`, such as "Deployment batch was scaled from 2
to 20 replicas". The rules and the order of fixes ask here whether a candidate takes such a change
back, and whether it only moves the shortage to another workload. For example, scaling `batch` back
to 2 does not count as harm to `batch`.

A suspect `is_own_workload` if it has changed the waiting pod's own workload. Its `changed_pods` are
the pods that the change has added or altered.
"""

from collections.abc import Iterable, Sequence
from typing import Final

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
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.trial import Losses
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.model.api.core import Namespace
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import is_one_per_node, workload_kind
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.model.ecosystem.taints import DRAINING_MANAGERS
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.rows.row import Label, Row

DROPS_NODE_RULE: Final = (DropNodeSelector, DropNodeAffinity, WidenNodeAffinity)
"""The edits that loosen a pod's nodeSelector or node affinity."""
KEEPS_PLACE: Final = Row(Label.RESULT, "pods of lower priority cannot take its place again")


def outranks_displacers(candidate: Fix, problem: Problem) -> bool:
    """Return whether the fix raises the pod's priority above that of the pods in its place."""
    edit = candidate.edits[0]
    other_pods = pods_in_its_place(problem)
    if not (other_pods and candidate.solves_problem and isinstance(edit, RaisePriority)):
        return False
    return all(pod.priority < edit.priority for pod in other_pods)


def _causes_of(problem: Problem) -> Sequence[Suspect]:
    """Return the changes that are to blame for the problem; empty if none is known."""
    return problem.culprit.suspects_or_displacement if problem.culprit else ()


def changes_taken_back(candidate: Fix, problem: Problem) -> list[Suspect]:
    """Return those of the culprit's changes that the fix takes back, or keeps in check."""
    edits = candidate.all_edits
    undone = []
    for suspect in _causes_of(problem):
        if any(_is_undone_by(suspect, edit, problem) for edit in edits):
            undone.append(suspect)
    return undone


def takes_back_culprit(candidate: Fix, problem: Problem) -> bool:
    """Return whether the fix takes back any change of the culprit."""
    return bool(changes_taken_back(candidate, problem))


def drops_new_rule(edit: Edit, problem: Problem) -> bool:
    """Return whether the edit loosens a selector or affinity that the workload's change added."""
    if not isinstance(edit, DROPS_NODE_RULE) or problem.earlier_template is None:
        return False
    if isinstance(edit, DropNodeSelector):
        return problem.earlier_template.spec.node_selector.get(edit.key) != edit.value
    # The rule is new if the edit has no effect on the template from before the change.
    old_pod = Pod(spec=problem.earlier_template.spec)
    return RequiredNodeAffinity.of(edit.apply_to_pod(old_pod)) == RequiredNodeAffinity.of(old_pod)


def _drops_changed_selector(edit: Edit, problem: Problem) -> bool:
    """Return whether the edit drops a key that the nodeSelector had before, with another value."""
    earlier = problem.earlier_template
    if not (earlier and isinstance(edit, DropNodeSelector)):
        return False
    return edit.key in earlier.spec.node_selector


def removes_safeguard(candidate: Fix, problem: Problem) -> bool:
    """Return whether the fix takes back a change that protects the cluster, such as a new taint."""
    changes = problem.culprit.changes if problem.culprit else ()
    return any(_removes_safeguard(changes, edit) for edit in candidate.all_edits)


def pods_in_its_place(problem: Problem) -> Sequence[Pod]:
    """Return the pods that have taken the pod's place, or have preempted its predecessor."""
    displacement = problem.culprit.displacement if problem.culprit else None
    return displacement.changed_pods if displacement else ()


def _changes_of_other_workloads(problem: Problem) -> list[Suspect]:
    """Return the culprit's changes that have added or changed pods of other workloads."""
    return [
        suspect
        for suspect in _causes_of(problem)
        if suspect.changed_pods and not (suspect.is_own_workload or suspect.is_node_change)
    ]


def blamed_pods(problem: Problem) -> Sequence[Pod]:
    """Return the pods of the other workloads that are to blame."""
    return [pod for suspect in _changes_of_other_workloads(problem) for pod in suspect.changed_pods]


def blamed_workloads(problem: Problem) -> set[ObjectName]:
    """Return the workloads of `blamed_pods`."""
    return _workloads_of(blamed_pods(problem), problem)


def _workloads_of(pods: Iterable[Pod], problem: Problem) -> set[ObjectName]:
    if problem.cluster is None:
        return set()
    return {top_workload(pod, problem.cluster.snapshot) for pod in pods}


def workloads_left_short(effects: Iterable[Effect], problem: Problem) -> list[Effect]:
    """Return the effects that show that a fix only moves the shortage to another workload.

    An effect is what happens to one workload's Ready pods. Only a workload that a controller keeps
    running counts: a Job that loses a run is a cost, and not an outage. A workload that is to blame
    may end with fewer pods, and counts only if it ends with none.
    """
    blamed = blamed_workloads(problem)

    def is_left_short(effect: Effect) -> bool:
        if effect.workload.kind == BARE_POD or _runs_to_completion(effect):
            return False
        return effect.ends_with_no_ready_pod if effect.workload in blamed else effect.is_harmed

    return list(filter(is_left_short, effects))


def _runs_to_completion(effect: Effect) -> bool:
    return any(
        workload_kind(name.kind).runs_to_completion for name in (effect.workload, effect.owner)
    )


def passes_shortage_on(candidate: Fix, problem: Problem) -> bool:
    """Return whether the fix costs other workloads pods, or leaves the culprit without any.

    Jobs do not count. A pod without a controller does, unless the user has asked about the fix.
    The culprit counts like any workload if `preempt` would take a class only to outrank it.
    """
    effects = candidate.trial.effects
    spared = {effect.workload for effect in effects if _runs_to_completion(effect)}
    bare_pods = [effect for effect in effects if effect.workload.kind == BARE_POD]
    if candidate.edits == (problem.asked_priority,):
        spared.update(effect.workload for effect in bare_pods)
    elif any(effect.is_bystander and effect.ends_with_no_ready_pod for effect in bare_pods):
        return True
    edit = candidate.edits[0]
    # Somebody has ranked those pods above this one, so their workload has not taken too much.
    is_outbid = (
        isinstance(edit, RaisePriority)
        and edit == problem.asked_priority
        and outbids(edit, blamed_pods(problem))
    )
    if not is_outbid:
        spared |= blamed_workloads(problem)
    losses = candidate.count_losses(spared)
    own_losses = candidate.trial.price.own_losses
    has_other_losses = losses.short_workload_count > own_losses.short_workload_count
    return has_other_losses or bool(workloads_left_short(effects, problem))


def losses_of(candidate: Fix, problem: Problem) -> Losses:
    """Count the workloads that the fix harms, without culprits that only give back their gain.

    If the fix takes more than that from any culprit whose change it undoes, all culprits count.
    """
    giving_back = [
        suspect
        for suspect in _changes_of_other_workloads(problem)
        if _only_gives_back(candidate, suspect, problem)
    ]
    if any(
        suspect.changed_pods and suspect not in giving_back
        for suspect in changes_taken_back(candidate, problem)
    ):
        return candidate.count_losses()
    pods = (pod for suspect in giving_back for pod in suspect.changed_pods)
    return candidate.count_losses(_workloads_of(pods, problem))


def _only_gives_back(candidate: Fix, suspect: Suspect, problem: Problem) -> bool:
    """Return whether the suspect's workload keeps the pods that it had before its change.

    Return False in any case if it outranks the waiting pod, is a DaemonSet, or has no controller.
    """
    culprit_pod = suspect.changed_pods[0]
    if problem.pod is None:
        return False
    owner = culprit_pod.metadata.controller
    if owner is None:  # Nothing would bring the pod back.
        return False
    if culprit_pod.priority > problem.pod.priority or is_one_per_node(culprit_pod):
        return False
    # A Job may give up all its pods. Others keep their earlier replicas, and at least one.
    min_pods = 0 if workload_kind(owner).runs_to_completion else suspect.earlier_replicas or 1
    workloads = _workloads_of(suspect.changed_pods, problem)
    effects = (effect for effect in candidate.trial.effects if effect.workload in workloads)
    if any(effect.after.min < min(min_pods, effect.before) for effect in effects):
        return False
    return all(
        edit.replicas >= min_pods
        for edit in candidate.edits
        if isinstance(edit, ScaleBack) and _is_undone_by(suspect, edit, problem)
    )


def outbids(edit: RaisePriority, others: Iterable[Pod]) -> bool:
    """Return whether the edit creates or borrows a class only to outrank one of `others`."""
    return not edit.is_usual and any(
        pod.spec.priority_class_name and pod.priority > 0 and pod.priority + 1 == edit.least
        for pod in others
    )


def _is_undone_by(suspect: Suspect, edit: Edit, problem: Problem) -> bool:
    """Return whether the edit takes back the suspect's change, or keeps its pods in check."""
    change = suspect.change
    if suspect.is_own_workload:
        restores_template = (
            type(edit) is UndoRollout
            or isinstance(edit, RestoreValue | LowerRequest)
            or edit.restores_template
            or (drops_new_rule(edit, problem) and not _drops_changed_selector(edit, problem))
        )
        # A change of the pod's own workload is either a new revision or a scale-up.
        return restores_template if suspect.earlier_revision else isinstance(edit, ReduceReplicas)
    match edit:
        case ScaleBack() | UndoOtherRollout() | HoldPods() if len(_causes_of(problem)) == 1:
            return True  # Such an edit is aimed at a culprit, and there is only this one.
        case ScaleBack() | UndoOtherRollout():
            return edit.owner == change.object.as_tuple
        case HoldPods() | DeleteBarePod():
            return any(pod.key in edit.pods for pod in suspect.changed_pods)
        case Uncordon():
            return change.code is ChangeCode.CORDONED and edit.node in change.nodes
        case LabelNode():
            return change.code is ChangeCode.RELABELLED and edit.node in change.nodes
        case RaiseQuota():
            return change.object == ObjectName(ResourceQuota.kind_name, *edit.quota.split("/", 1))
        case ManualStep() if edit.deleted_pods:
            return {pod.key for pod in suspect.changed_pods}.issuperset(edit.deleted_pods)
    return False


def _removes_safeguard(changes: Sequence[RecentChange], edit: Edit) -> bool:
    """Return whether an edit undoes a new taint, Pod Security, or the cordon of a controller."""
    for change in changes:
        is_same_node = isinstance(edit, NodeEdit) and edit.node in change.nodes
        if isinstance(edit, RemoveTaint) and is_same_node and change.code is ChangeCode.TAINTED:
            return True
        if isinstance(edit, Uncordon) and is_same_node and change.manager in DRAINING_MANAGERS:
            return True
        if isinstance(edit, LowerSecurityLevel) and change.object.kind == Namespace.kind_name:
            return True
    return False
