"""Proposes changes of a job that may get its waiting Workload admitted by Kueue.

The job can use another LocalQueue, run fewer pods at once, or accept the nodes of another
ResourceFlavor. Each proposal has the job's Workloads as they would then be, so that the search in
`kueue.py` can test it. `AdmissionEvidence` is what is known about the Workload and its queues, and
a pod set is a group of equal pods in a Workload. `evidence.queued_job` is the job, and its
`integration` says how Kueue treats that kind of job. `evidence.siblings` are its waiting Workloads.
"""

from collections.abc import Iterator, Sequence
from functools import partial
from typing import Any

from kschedx.advice.edits.edit import CountEdit, Step
from kschedx.advice.kubectl.diffs import Diff, diff_of
from kschedx.advice.remedies.queues.kueue_changes import (
    QueueingChange,
    add_operation,
    patch_change,
)
from kschedx.advice.remedies.queues.manifest_changes import pod_count_diffs
from kschedx.base.record import replace
from kschedx.base.similar import nearest_first
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence, missing_amount
from kschedx.diagnosis.kueue.owners import GROUP_LABEL, is_gated
from kschedx.model.api import kueue as api
from kschedx.model.api.json_patch import as_document, json_patch
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import PodTemplate, Toleration
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.scheduling.placement import is_tolerated
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl, patch_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.replay.kueue.results import FlavorLabels, FlavorTaint
from kschedx.rows.row import Label, Row


class _PodCount(CountEdit):
    """The old and the new number of pods in a pod set."""

    before: int
    after: int


def _job_change(
    evidence: AdmissionEvidence, step: Step, diffs: Sequence[Diff] = (), **spec: Any
) -> QueueingChange:
    """Return the change of a job that `step` makes, with a command if it can be made in place.

    `spec` has the fields that all waiting Workloads of the job get as a result.
    """
    owner = evidence.queued_job.owner
    job = evidence.queued_job.owner_object
    # The step's patch is only for a suspended Job. Other owners need its command, or are recreated.
    is_suspended_job = isinstance(job, Workload) and job.runs_to_completion and job.suspended
    patch = step.patch if is_suspended_job else ()
    # A Workload without a uid is not in the cluster yet, so there is nothing to run a command on.
    exists = bool(evidence.workload.metadata.uid)
    command = NO_COMMAND
    if exists:
        command = patch_command(*owner, patch) if patch else step.command
    step = replace(step, target=ObjectIdentity(*owner), patch=patch, command=command)
    workloads = tuple(
        replace(workload, spec=replace(workload.spec, **spec)) for workload in evidence.siblings
    )
    note = Row(Label.NOTE, f"recreate the {owner.kind} to apply it")
    notes = (note,) if exists and not command else ()
    return QueueingChange(step, workloads, job, notes, tuple(diffs))


def propose_other_queues(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield a change to each other LocalQueue, first to those that the label may have meant."""
    current = evidence.workload.spec.queue_name
    queues = evidence.local_queues
    others = nearest_first(current, queues.keys() - {current})
    # The label may name a ClusterQueue by mistake. The LocalQueues of that one come first.
    for name in sorted(others, key=lambda other: queues[other].spec.cluster_queue != current):
        step = Step("use-queue", f"use LocalQueue {name}", command=_queue_command(evidence, name))
        job = _job_name(evidence)
        if evidence.queued_job.owner.kind == "Workload":
            diff = diff_of(job, {"queueName": current}, {"queueName": name}, "spec")
        else:
            diff = diff_of(job, {QUEUE_LABEL: current}, {QUEUE_LABEL: name}, "metadata.labels")
        yield _job_change(evidence, step, [diff], queue_name=name)


def _job_name(evidence: AdmissionEvidence) -> str:
    return f"{evidence.queued_job.owner.kind} {evidence.queued_job.owner.name}"


def _queue_command(evidence: AdmissionEvidence, queue_name: str) -> CommandLine:
    """Return the command that puts the job in another LocalQueue; empty if there is none."""
    queued = evidence.queued_job
    owner = queued.owner
    label_arguments = "-n", owner.namespace, f"{QUEUE_LABEL}={queue_name}", "--overwrite"
    is_labelled = queued.owner_object and QUEUE_LABEL in queued.owner_object.metadata.labels
    if queued.integration.has_fixed_queue and is_labelled:
        # For such a kind, Kueue's webhook refuses another queue once a pod runs.
        pods = (pod for job in evidence.kueue.index.by_owner[owner] for pod in job.pods)
        if any(pod.spec.node_name for pod in pods):
            return NO_COMMAND
    elif not queued.api_version and (gated_pod := next(filter(is_gated, queued.pods), None)):
        # Kueue manages the pods themselves. The command relabels only one pod, or one group.
        if len(evidence.siblings) > 1:
            return NO_COMMAND
        pod_group = gated_pod.labels.get(GROUP_LABEL)
        selection = ("-l", f"{GROUP_LABEL}={pod_group}") if pod_group else (gated_pod.name,)
        return kubectl("label", "pods", *selection, *label_arguments)
    elif owner.kind == "Workload":
        # Only the command is needed, so the step gets no code and no message.
        patch = {"queueName": queue_name}
        change = patch_change(code="", message="", item=evidence.workload, patch=patch)
        return change.instructions.command
    # A custom resource is named with its API group, unless its kind already includes that.
    api_group = queued.api_version.rpartition("/")[0]
    needs_group = "." in api_group and "." not in owner.kind
    kind = f"{owner.kind}.{api_group}" if needs_group else owner.kind
    return kubectl("label", f"{kind.lower()}/{owner.name}", *label_arguments)


def propose_fewer_pods(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield the change that runs one pod at a time. The search raises that as far as it can."""
    pod_set = evidence.stuck_pod_set
    shortfalls = evidence.shortfalls
    # A shortfall is a resource with too little free quota. Fewer pods help only if some is free.
    has_some_quota = shortfalls and all(
        missing_amount(shortfall) < shortfall.request for shortfall in shortfalls
    )
    if not (pod_set and pod_set.count > 1 and has_some_quota):
        return
    if not evidence.queued_job.integration.has_fixed_size:
        yield _pod_count_change(evidence, pod_set.name, (_PodCount(pod_set.count, 1),))


def _pod_count_change(
    evidence: AdmissionEvidence, name: str, counts: tuple[_PodCount]
) -> QueueingChange:
    """Return the change that gives the pod set `name` the new number of pods in `counts`."""
    pod_sets = evidence.workload.spec.pod_sets
    old_count = counts[0].before
    new_count = counts[0].after
    pods = format_count(new_count, "pod")
    if len(pod_sets) > 1:
        pods += f" of pod set {name}"
    message = f"run {pods} at once instead of {old_count}, if they need not run together"
    # With partial admission, a Job's parallelism has to stay above its minimum.
    is_above_minimum = (pod_sets[0].min_count or 0) < new_count
    patch = (add_operation("/spec/parallelism", new_count),) if is_above_minimum else ()
    step = Step("run-fewer-pods", message, patch=patch)

    # In a LeaderWorkerSet, the size of a group includes the leader, which is another pod set.
    other_pods = sum(pod_set.count for pod_set in pod_sets if pod_set.name != name)
    leaders = other_pods if evidence.queued_job.integration.admits_each_group else 0
    owner = evidence.queued_job.owner
    diffs, notes = pod_count_diffs(owner, name, old_count + leaders, new_count + leaders)

    new_pod_sets = tuple(
        replace(pod_set, count=new_count, min_count=None) if pod_set.name == name else pod_set
        for pod_set in pod_sets
    )
    change = _job_change(evidence, step, diffs, pod_sets=new_pod_sets)
    return replace(
        change,
        notes=(*change.notes, *notes),
        amount_edits=counts,
        with_amounts=partial(_pod_count_change, evidence, name),
    )


def propose_other_flavors(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield changes that let the pods use a flavor: tolerations, or a shorter nodeSelector."""
    job = evidence.queued_job.owner_object
    pod_sets = evidence.workload.spec.pod_sets
    # A misfit is a reason why the pod set that waits cannot use a flavor.
    misfits = evidence.stuck_pod_set.flavor_rejections if evidence.stuck_pod_set else ()
    tainted = [misfit.flavor for misfit in misfits if isinstance(misfit, FlavorTaint)]
    excluded = [misfit.flavor for misfit in misfits if isinstance(misfit, FlavorLabels)]
    # The nodeSelector is given up only if no amount of free quota would admit the Workload.
    flavor_names = [*tainted, *excluded] if evidence.never_fitting_pod_set else tainted
    for name in flavor_names:
        flavor = evidence.snapshot.all(api.ResourceFlavor)[name].spec
        edit = _with_tolerations if name in tainted else _without_conflicting_selector
        new_pod_sets = tuple(replace(old, template=edit(old.template, flavor)) for old in pod_sets)
        changed_names = [new.name for new in new_pod_sets if new not in pod_sets]
        if not changed_names:
            continue

        pods = f"pod set {join_few_names(changed_names)}" if len(pod_sets) > 1 else "its pods"
        if name in tainted:
            taints = join_few_names(list(map(str, flavor.node_taints)))
            step = Step("add-toleration", f"let {pods} tolerate {taints}, to use flavor {name}")
        else:
            keys = join_few_names(list(flavor.node_labels), "or")
            message = f"remove {keys} from the nodeSelector of {pods}, to use flavor {name}"
            step = Step("drop-node-selector", message)

        if isinstance(job, Workload) and (template := edit(job.template, flavor)) != job.template:
            step = replace(step, patch=json_patch(job.template, template, "/spec/template"))
            documents = as_document(job.template), as_document(template)
            diffs = [diff_of(f"{job.kind} {job.name}", *documents, "spec.template")]
        else:
            diffs = [
                diff_of(
                    f"The template of pod set {old.name}",
                    as_document(old.template),
                    as_document(new.template),
                )
                for old, new in zip(pod_sets, new_pod_sets, strict=True)
                if old != new
            ]
        yield _job_change(evidence, step, list(filter(None, diffs)), pod_sets=new_pod_sets)


def _without_conflicting_selector(
    template: PodTemplate, flavor: api.ResourceFlavorSpec
) -> PodTemplate:
    """Return the template without the nodeSelector entries that contradict the flavor's labels."""
    selector = template.spec.node_selector.items()
    kept = {key: value for key, value in selector if flavor.node_labels.get(key, value) == value}
    return replace(template, spec=replace(template.spec, node_selector=kept))


def _with_tolerations(template: PodTemplate, flavor: api.ResourceFlavorSpec) -> PodTemplate:
    """Return the template with tolerations for all taints of the flavor."""
    tolerations = template.spec.tolerations
    added = (
        Toleration(taint.key, "Equal", taint.value, taint.effect)
        for taint in flavor.node_taints
        if not is_tolerated(taint, tolerations)
    )
    return replace(template, spec=replace(template.spec, tolerations=(*tolerations, *added)))
