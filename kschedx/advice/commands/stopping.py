"""Adds commands to advice that scales, stops or deletes a workload, or loosens its budget.

Each public function takes a `ManualStep`, which is a piece of advice that is not simulated, and
returns it with a command such as `kubectl scale`. The step stays without a command if a controller
or a deployment tool would undo it. A step's `until_clause` says what must happen before the command
is run, such as that the workload's owner agrees.
"""

from collections.abc import Sequence

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, source_row
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.names import object_name
from kschedx.model.cluster.wording.printed_commands import delete_command, kubectl, patch_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.ecosystem.replica_scalers import HPA, scaler_behind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row


def with_scale_command(
    step: ManualStep, item: object, count: int, snapshot: Snapshot
) -> ManualStep:
    """Add the command that scales a workload to `count`, unless a controller sets its replicas."""
    if not isinstance(item, Scalable) or _is_managed(item):
        return step
    target = ObjectIdentity.of(item)
    # The autoscaler of a workload that has no replicas is taken to be inactive.
    scaler = scaler_of(target, snapshot) if item.replicas else None
    if scaler and count:
        return step  # the autoscaler would overwrite the number
    # A plain HPA leaves a workload with 0 replicas alone. Others, such as KEDA, must be paused.
    scaler_kind, scaler_name = scaler_behind(scaler) if scaler else (HPA, "")
    if scaler_kind.pause:  # the annotation that pauses it; empty for a plain HPA
        scaler_arguments = scaler_kind.kind.lower(), scaler_name, "-n", item.namespace
        pause_command = kubectl("annotate", *scaler_arguments, scaler_kind.pause, "--overwrite")
        return replace(step, command=pause_command)
    name = f"{target.kind.lower()}/{item.name}"
    command = kubectl("scale", name, "-n", item.namespace, f"--replicas={count}")
    diff = field_diff(object_name(item), "spec.replicas", item.replicas, count)
    return _with_command_or_diff(step, item, command, diff, snapshot)


def with_stop_command(step: ManualStep, pods: Sequence[Pod], snapshot: Snapshot) -> ManualStep:
    """Add the command that stops these pods for good, if they have one owner or none."""
    if not any(pod.metadata.controller for pod in pods):
        keys = tuple(pod.key for pod in pods)
        harm = Row(Label.HARM, "nothing recreates a pod without a controller")
        step = replace(step, notes=(*step.notes, harm), deleted_pods=keys)
        return step.with_command_after(
            f"until the owner of {join_few_names(keys)} has agreed", delete_command(keys)
        )
    workload, *other_workloads = (template_owner(pod, snapshot) for pod in pods)
    if workload is None or any(other != workload for other in other_workloads):
        return step
    name = object_name(workload)
    step = replace(step, until_clause=f"until the owner of {name} has agreed to stop all its pods")
    if isinstance(workload, Job) and not _is_managed(workload):
        command = patch_command(
            "Job", workload.namespace, workload.name, {"spec": {"suspend": True}}
        )
        diff = field_diff(name, "spec.suspend", None, after=True)
        return _with_command_or_diff(step, workload, command, diff, snapshot)
    return with_scale_command(step, workload, 0, snapshot)


def with_delete_command(step: ManualStep, item: Object | None, snapshot: Snapshot) -> ManualStep:
    """Add the command that deletes a workload, once the user is sure."""
    if item is None or _is_managed(item):
        return step
    target = ObjectIdentity.of(item)
    name = object_name(item)
    command = kubectl("delete", target.kind.lower(), item.name, "-n", item.namespace)
    step = replace(step, until_clause=f"until you are sure that nothing needs {name}")
    return _with_command_or_diff(
        step, item, command, Diff(name, "", ("- (the whole manifest)",)), snapshot
    )


def with_looser_budget(
    step: ManualStep, budget: PodDisruptionBudget, pods: Sequence[Pod], snapshot: Snapshot
) -> ManualStep:
    """Add the patch of the budget that lets a drain evict these pods.

    The new limit is enough even if none of their replacements becomes Ready.
    """
    spec = budget.spec
    status = budget.status
    name = object_name(budget)
    healthy_after = max(0, status.current_healthy - sum(pod.ready for pod in pods))
    # A budget that needs no healthy pod, and has none, still keeps a pod that is not Ready.
    keeps_unready = not healthy_after and not all(pod.ready for pod in pods)
    lacks_counts = status.sync_failed or not status.expected_pods  # the new limit needs them
    if _is_managed(budget) or lacks_counts or keeps_unready:
        return step
    field = "minAvailable"
    old = spec.min_available
    new = healthy_after
    if spec.max_unavailable is not None:
        field = "maxUnavailable"
        old = spec.max_unavailable
        new = status.expected_pods - healthy_after
    command = patch_command("pdb", budget.namespace, budget.name, {"spec": {field: new}})
    diff = diff_of(name, {} if old is None else {field: old}, {field: new}, "spec")
    undo_notes = (
        [] if old is None else [Row(Label.NOTE, f"after the drain, set {field} back to {old}")]
    )
    until = f"until the owner of {name} has agreed"
    step = replace(step, notes=(*step.notes, *undo_notes), until_clause=until)
    return _with_command_or_diff(step, budget, command, diff, snapshot)


def _is_managed(item: Object) -> bool:
    """Return whether a controller or an operator owns the object, and would undo a change."""
    return bool(item.metadata.controller or operator_of(item))


def _with_command_or_diff(
    step: ManualStep, item: Object, command: CommandLine, diff: Diff, snapshot: Snapshot
) -> ManualStep:
    """Give the step the command. If a tool deploys the object, add the diff and where to make it.

    The command is left out if that tool would revert it.
    """
    if (source := managed_by(item, snapshot)) is None:
        return replace(step, command=command)
    notes = *step.notes, source_row(source)
    return replace(
        step, notes=notes, diff=diff, command=NO_COMMAND if source.may_revert_patches else command
    )
