"""Joins the steps of a fix that patch the same object into one command.

A fix may lower a request and add a toleration in one Deployment. Two patches would start two
rollouts, and the first would still be stuck. One patch makes only one new revision.
"""

from collections.abc import Iterator, Sequence

from kschedx.advice.edits.edit import PodEdit, Step
from kschedx.advice.kubectl.recreation import find_recreatable, recreate_command
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import patch_command
from kschedx.model.snapshot.snapshot import Snapshot


def with_joint_commands(steps: Sequence[Step], pod: Pod, snapshot: Snapshot) -> Iterator[Step]:
    """Yield the steps. Those that patch the same object get one command that makes them all."""
    for step in steps:
        target = _patched_object(step)
        steps_on_target = [other for other in steps if _patched_object(other) == target]
        joint_command = NO_COMMAND
        if target is not None and len(steps_on_target) > 1:
            joint_command = _joint_command(steps_on_target, pod, snapshot)
        yield replace(step, combined_command=joint_command)


def _patched_object(step: Step) -> object:
    """Return the object that a step's command patches; None if the command does anything else."""
    if not step.command or step.target is None:
        return None
    if step.resource_patch is not None:
        # The step patches the custom resource `owner`. Without an owner, its patch has only its
        # own edit, and cannot stand for the others.
        return step.owner or None
    # An edit of a pod may have another command with the patch's effect, such as `kubectl set`.
    equals_its_patch = step.only_patches or isinstance(step.edit, PodEdit)
    return step.target if step.patch and equals_its_patch else None


def _joint_command(steps: Sequence[Step], pod: Pod, snapshot: Snapshot) -> CommandLine:
    """Return one command that makes all these steps, which have the same target."""
    last = steps[-1]
    if last.resource_patch is not None:
        return (
            last.combined_command
        )  # `direct_to_source` has built it from all edits up to this one
    assert last.target is not None
    patch = tuple(operation for step in steps for operation in step.patch)
    # The pod spec of a Pod or Job is immutable, so such an object is recreated with the patch.
    if item := find_recreatable(last.target, pod, snapshot):
        return recreate_command(item, patch, snapshot)
    return patch_command(last.target.kind, last.target.namespace, last.target.name, patch)
