"""Candidate: edits that may solve a problem, on their way through the pipeline, without words."""

from collections.abc import Sequence
from typing import Self

from kschedx.advice.edits.deletions import DeleteBarePod, RecreatePods
from kschedx.advice.edits.edit import Edit, PodEdit, Step, Wording
from kschedx.advice.edits.manual import LOSES_DATA, ManualStep, waiting_step
from kschedx.advice.fix_facts import FixFacts
from kschedx.base.record import replace
from kschedx.model.api.json_patch import apply_patch
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import CronJob, Job
from kschedx.model.cluster.operators import find_object
from kschedx.model.cluster.ownership import pods_of, template_owner
from kschedx.model.cluster.printed_commands import IF_FOUND, delete_command
from kschedx.model.cluster.views import ClusterView
from kschedx.model.snapshot.unknown_fields import has_placeholder


class Candidate(FixFacts):
    """Edits that a remedy has proposed. Only a candidate meets the rules, the order and the cut."""

    context: Wording | None = None
    """The pod and the cluster for its words, if they are not those of the whole problem."""
    parts: tuple["Candidate", ...] = ()
    """The same edits of the other workloads that have the same cause, with their own steps."""
    helm_arguments: tuple[str, ...] = ()
    """The arguments that make it if they are added to the user's helm command."""

    @classmethod
    def of_manual_step(cls, step: ManualStep) -> Self:
        """Return one step that cannot be simulated, such as installing a driver."""
        if has_placeholder(f"{step.command} {step.confirm}"):
            step = replace(step, command="", confirm="")
        if step.loses_data:
            notes = *step.notes, LOSES_DATA
            step = replace(step, command="", until="", deleted_pods=(), notes=notes)
        return cls(
            (step,),
            steps=step.all_instructions,
            replayed=False,
            repairs_cause=step.removes_cause,
            is_for_second_cause=step.follows,
        )


def steps_for_edits(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> tuple[Step, ...]:
    """Return the steps that make the edits, in order.

    The patch of each step assumes that the earlier steps have been made.
    """
    made = []
    waiting = pod
    for edit in edits:
        made.append(edit.linked_step(pod, cluster))
        if isinstance(edit, PodEdit):
            workload = template_owner(pod, cluster.snapshot)
            if workload is not None:
                cluster = cluster.with_objects([edit.apply_to_workload(workload)])
            target = made[-1].target
            if target and isinstance(item := find_object(target, cluster.snapshot), CronJob | Job):
                cluster = cluster.with_objects([apply_patch(item, made[-1].patch)])
            pod = edit.apply_to_pod(pod)
    patched = any(
        isinstance(edit, PodEdit) and step.command and step.patch
        for edit, step in zip(edits, made, strict=True)
    )
    workload = template_owner(waiting, cluster.snapshot)
    if patched and workload and (stuck := pods_to_recreate(edits, waiting, cluster)):
        step = RecreatePods(stuck).step(waiting, cluster)
        if workload.replaces_pods and not workload.creates_pods_in_order:
            step = replace(step, command=delete_command(stuck, *IF_FOUND), may_be_gone=True)
        made.append(step)
    for edit in edits:
        if isinstance(edit, DeleteBarePod):  # it cannot be undone, so no script runs it unasked
            until = f"until {edit.ask} has agreed"
            made.insert(0, waiting_step(f"wait {until}", until))
    return tuple(made)


def pods_to_recreate(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> tuple[str, ...]:
    """Return the stuck pods that their controller does not replace when edits change it."""
    workload = template_owner(pod, cluster.snapshot)
    changes = any(isinstance(edit, PodEdit) for edit in edits)
    if not changes or workload is None or workload.replaces_waiting_pods:
        return ()
    real = cluster.snapshot.get(Pod, pod.key)
    if pod.key not in cluster.waiting and not (real is not None and real.pending):
        return ()
    if workload.has_ordinals and not workload.numbers_pods_in_sequence:
        return (pod.key,)  # a LeaderWorkerSet goes on to its other groups by itself
    others = (each.key for each in pods_of(cluster.snapshot, workload))
    return tuple(sorted({pod.key, *filter(cluster.waiting.__contains__, others)}))
