"""The commands with which advice stops, scales, removes or evicts a workload."""

from collections.abc import Sequence

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, source_row
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.names import object_name
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.ownership import template_owner
from kschedx.model.cluster.printed_commands import delete_command, kubectl, patch_command
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.ecosystem.replica_scalers import HPA, scaler_behind
from kschedx.model.snapshot.snapshot import Snapshot


def with_replicas(step: ManualStep, item: object, count: int, snapshot: Snapshot) -> ManualStep:
    """Add the command that scales a workload, unless a controller sets its replicas."""
    if not isinstance(item, Scalable) or _is_managed(item):
        return step
    target = ObjectIdentity.of(item)
    scaler = scaler_of(target, snapshot) if item.replicas else None
    if scaler and count:
        return step
    known, own_name = scaler_behind(scaler) if scaler else (HPA, "")
    if known.pause:  # only a plain HPA rests at 0 replicas
        place = known.kind.lower(), own_name, "-n", item.namespace
        return replace(step, command=kubectl("annotate", *place, known.pause, "--overwrite"))
    name = f"{target.kind.lower()}/{item.name}"
    command = kubectl("scale", name, "-n", item.namespace, f"--replicas={count}")
    diff = field_diff(object_name(item), "spec.replicas", item.replicas, count)
    return _lasting(step, item, command, diff, snapshot)


def with_stop(step: ManualStep, pods: Sequence[Pod], snapshot: Snapshot) -> ManualStep:
    """Add the command that stops these pods for good, if they have one owner or none."""
    if not any(pod.metadata.controller for pod in pods):
        keys = tuple(pod.key for pod in pods)
        gone = Row(Label.HARM, "nothing recreates a pod without a controller")
        step = replace(step, notes=(*step.notes, gone), deleted_pods=keys)
        return step.after(
            f"until the owner of {join_few_names(keys)} has agreed", delete_command(keys)
        )
    item, *others = (template_owner(pod, snapshot) for pod in pods)
    if item is None or any(other != item for other in others):
        return step
    name = object_name(item)
    step = replace(step, until=f"until the owner of {name} has agreed to stop all its pods")
    if isinstance(item, Job) and not _is_managed(item):
        command = patch_command("Job", item.namespace, item.name, {"spec": {"suspend": True}})
        diff = field_diff(name, "spec.suspend", None, after=True)
        return _lasting(step, item, command, diff, snapshot)
    return with_replicas(step, item, 0, snapshot)


def with_removal(step: ManualStep, item: Object | None, snapshot: Snapshot) -> ManualStep:
    """Add the command that deletes a workload, once the user is sure."""
    if item is None or _is_managed(item):
        return step
    target = ObjectIdentity.of(item)
    name = object_name(item)
    command = kubectl("delete", target.kind.lower(), item.name, "-n", item.namespace)
    step = replace(step, until=f"until you are sure that nothing needs {name}")
    return _lasting(step, item, command, Diff(name, "", ("- (the whole manifest)",)), snapshot)


def with_looser_budget(
    step: ManualStep, budget: PodDisruptionBudget, pods: Sequence[Pod], snapshot: Snapshot
) -> ManualStep:
    """Add the patch that lets these pods go, even if none of their replacements becomes Ready."""
    spec = budget.spec
    status = budget.status
    name = object_name(budget)
    left = max(0, status.current_healthy - sum(pod.ready for pod in pods))
    # A budget that needs no healthy pod, and has none, still keeps a pod that is not Ready.
    keeps_unready = not left and not all(pod.ready for pod in pods)
    if _is_managed(budget) or status.sync_failed or not status.expected_pods or keeps_unready:
        return step
    field = "minAvailable"
    old = spec.min_available
    new = left
    if spec.max_unavailable is not None:
        field = "maxUnavailable"
        old = spec.max_unavailable
        new = status.expected_pods - left
    command = patch_command("pdb", budget.namespace, budget.name, {"spec": {field: new}})
    diff = diff_of(name, {} if old is None else {field: old}, {field: new}, "spec")
    undo = [] if old is None else [Row(Label.NOTE, f"after the drain, set {field} back to {old}")]
    until = f"until the owner of {name} has agreed"
    step = replace(step, notes=(*step.notes, *undo), until=until)
    return _lasting(step, budget, command, diff, snapshot)


def _is_managed(item: Object) -> bool:
    return bool(item.metadata.controller or operator_of(item))


def _lasting(
    step: ManualStep, item: Object, command: str, diff: Diff, snapshot: Snapshot
) -> ManualStep:
    """Give the step the command, and the diff too if a tool deploys the object."""
    if (source := managed_by(item, snapshot)) is None:
        return replace(step, command=command)
    notes = *step.notes, source_row(source)
    return replace(step, notes=notes, diff=diff, command="" if source.reverts else command)
