"""Joins the steps that change one object, so that a fix makes only one revision of it."""

from collections.abc import Iterator, Sequence

from kschedx.advice.edits.edit import PodEdit, Step
from kschedx.advice.kubectl.recreation import recreatable, recreate_command
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.printed_commands import patch_command
from kschedx.model.snapshot.snapshot import Snapshot


def with_joint_commands(steps: Sequence[Step], pod: Pod, snapshot: Snapshot) -> Iterator[Step]:
    """Yield the steps. Those that patch the same object get one command that makes them all."""
    for step in steps:
        same = [other for other in steps if _patched(other) == _patched(step)]
        is_joined = _patched(step) is not None and len(same) > 1
        yield replace(step, joint_command=_command(same, pod, snapshot) if is_joined else "")


def _patched(step: Step) -> object:
    """Return the object that a step's command patches; None if the command does anything else."""
    if not step.command or step.target is None:
        return None
    if step.resource_patch is not None:
        return step.owner or None  # without an owner, each patch has only its own edit
    kind = step.target.kind
    namespace = step.target.namespace
    name = step.target.name
    is_plain = step.command == patch_command(kind, namespace, name, step.patch)
    return step.target if step.patch and (is_plain or isinstance(step.edit, PodEdit)) else None


def _command(steps: Sequence[Step], pod: Pod, snapshot: Snapshot) -> str:
    last = steps[-1]
    if last.resource_patch is not None:
        return last.joint_command
    assert last.target is not None
    patch = tuple(operation for step in steps for operation in step.patch)
    if item := recreatable(last.target, pod, snapshot):
        return recreate_command(item, patch, snapshot)
    return patch_command(last.target.kind, last.target.namespace, last.target.name, patch)
