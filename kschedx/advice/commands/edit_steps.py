"""Turns the edits of a fix into plain steps: for each edit a patch or a command, in order.

These steps take no tool or operator into account yet. `deliver.py` completes them.
"""

from collections.abc import Sequence

from kschedx.advice.edits.deletions import DeleteBarePod, RecreatePods
from kschedx.advice.edits.edit import Edit, PodEdit, Step
from kschedx.advice.edits.manual import waiting_step
from kschedx.advice.edits.nodes import TaintOutOfService
from kschedx.base.record import replace
from kschedx.model.api.json_patch import apply_patch
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.printed_commands import DELETE_IF_FOUND_OPTIONS, delete_command
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import pods_of, template_owner


def steps_for_edits(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> tuple[Step, ...]:
    """Return the steps with which a user makes the edits for a pending pod, in order.

    The patch of each step assumes that the earlier steps have been made. A last step deletes the
    pending pods if their controller would not replace them.
    """
    steps = []
    edited_pod = pod
    for edit in edits:
        step = edit.linked_step(edited_pod, cluster)
        steps.append(step)
        if isinstance(edit, PodEdit):
            cluster = _cluster_after_step(edit, step, edited_pod, cluster)
            edited_pod = edit.apply_to_pod(edited_pod)

    patches_template = any(
        isinstance(edit, PodEdit) and step.command and step.patch
        for edit, step in zip(edits, steps, strict=True)
    )
    workload = template_owner(pod, cluster.snapshot)
    if patches_template and workload and (stuck_pods := pods_to_recreate(edits, pod, cluster)):
        deletion = RecreatePods(stuck_pods).step(pod, cluster)
        if workload.replaces_pods and not workload.creates_pods_in_order:
            # The controller may have replaced a pod by the time that the command runs.
            command = delete_command(stuck_pods, *DELETE_IF_FOUND_OPTIONS)
            deletion = replace(deletion, command=command, may_be_gone=True)
        steps.append(deletion)

    for edit in edits:
        # Nothing recreates a pod without a controller, so no script may delete it unasked.
        if isinstance(edit, DeleteBarePod):
            until = f"until {edit.approver} has agreed"
            steps.insert(0, waiting_step(f"wait {until}", until))
        elif isinstance(edit, TaintOutOfService):
            steps.insert(0, waiting_step(f"wait {edit.until_clause}", edit.until_clause))
    return tuple(steps)


def _cluster_after_step(edit: PodEdit, step: Step, pod: Pod, cluster: ClusterView) -> ClusterView:
    """Return the cluster with the edit made in the pod's workload, Job or CronJob."""
    workload = template_owner(pod, cluster.snapshot)
    if workload is not None:
        cluster = cluster.with_objects([edit.apply_to_workload(workload)])
    target = find_object(step.target, cluster.snapshot) if step.target else None
    if isinstance(target, PodOwner) and target.runs_to_completion:
        cluster = cluster.with_objects([apply_patch(target, step.patch)])
    return cluster


def pods_to_recreate(edits: Sequence[Edit], pod: Pod, cluster: ClusterView) -> tuple[str, ...]:
    """Return the keys of the pending pods that must be deleted to get the edited template.

    For example, a StatefulSet that creates its pods in order does not replace a pod that has never
    become Ready. The result is empty if the controller replaces such pods by itself.
    """
    workload = template_owner(pod, cluster.snapshot)
    changes_template = any(isinstance(edit, PodEdit) for edit in edits)
    if not changes_template or workload is None or workload.replaces_waiting_pods:
        return ()
    stored_pod = cluster.snapshot.get(Pod, pod.key)
    if pod.key not in cluster.waiting and not (stored_pod is not None and stored_pod.pending):
        return ()
    if workload.has_ordinals and not workload.numbers_pods_in_sequence:
        return (pod.key,)  # a LeaderWorkerSet goes on to its other groups by itself
    replicas = pods_of(cluster.snapshot, workload)
    waiting_keys = (replica.key for replica in replicas if replica.key in cluster.waiting)
    return tuple(sorted({pod.key, *waiting_keys}))
