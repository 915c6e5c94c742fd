"""Writes the rows and diffs that tell the user what else it takes to make a fix's steps.

A step is the instruction for one change, and its `target` is the object to change. For example, the
pod template of a Job is immutable, so its step gets a row that the Job must be recreated. A
`StepAtSource` is a step with advice on where to make it, so that no tool such as Helm reverts it.

A step has an `owner` if it is made in an operator's custom resource instead of its target.
`deployed_by` is the tool that deploys the target, and `scaled_by` what sets its replicas.
"""

from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Any, Final

from kschedx.advice.commands.at_source import StepAtSource
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.drains import SetOperatorField
from kschedx.advice.edits.edit import KUBELET, FixScope, PodEdit, Step
from kschedx.advice.kubectl.admission import unchecked_security_level
from kschedx.advice.kubectl.as_written import ObjectChange
from kschedx.advice.kubectl.diffs import Diff, field_diff, object_diff
from kschedx.advice.kubectl.recreation import find_recreatable
from kschedx.base.nested_values import split_pointer, with_value_at
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.model.api.json_patch import Operation, as_document, patched_document
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import manifest_pod_spec, pod_owner_kind
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS, WORKLOADS_BY_NAME
from kschedx.rows.row import Label, Row

_WHAT_TO_RECREATE: Final = frozendict() | {
    "Pod": "the pod",
    "ResourceClaim": "the claim",
    "ResourceClaimTemplate": "the claim template and the pod",
}
"""What the user must recreate to change an immutable field of each kind, if that loses nothing."""
_MANAGED_BY: Final = "app.kubernetes.io/managed-by"
_JOB_KINDS: Final = ("Job", "Job.batch.volcano.sh", "CronJob")


def recreation_clauses(steps: Sequence[Step], scope: FixScope) -> Iterator[str]:
    """Yield clauses such as "recreate the pod", for the sentence that says what to do."""
    for step in steps:
        if step.target and step.target.kind in _WHAT_TO_RECREATE and _target_exists(step, scope):
            yield f"recreate {_WHAT_TO_RECREATE[step.target.kind]}"


def _target_exists(step: Step, scope: FixScope) -> bool:
    """Return whether the step changes an object that exists already, and that no operator owns."""
    is_planned = scope.is_new_pod and step.target is not None and step.target.kind in POD_SPEC_PATHS
    return not (is_planned or step.owner)


def step_consequence_rows(
    steps_at_source: Sequence[StepAtSource], scope: FixScope
) -> Iterator[Row]:
    """Yield what the steps entail. The "In git" rows that name a step's owner are left out."""
    for at_source in steps_at_source:
        yield from (row for row in at_source.rows if row.label is not Label.IN_GIT)
        yield from _follow_up_rows(at_source.step, scope)
    if any(_recreates_pod(at_source.step) for at_source in steps_at_source):
        level = unchecked_security_level(scope.pod, scope.cluster.snapshot)
        if level:
            yield Row(Label.UNSURE, f"whether the new pod passes Pod Security level {level}")
        yield from _maker_rows(scope.pod)
    deletes_pod = any(at_source.step.code == RecreatePods.code for at_source in steps_at_source)
    if any(at_source.may_keep_pod for at_source in steps_at_source) and not deletes_pod:
        yield Row(Label.NOTE, "afterwards, delete the pod if its operator does not replace it")


def _maker_rows(pod: Pod) -> Iterator[Row]:
    """Yield a row on the program that has made a pod without a controller, if a label names it."""
    maker = pod.labels.get(_MANAGED_BY, "")
    # Helm's label is on all that a chart has, and a release gets a row of its own.
    if maker and maker.lower() != "helm" and pod.metadata.controller is None:
        text = f"make the change in {maker} too, for its next pods (from the label {_MANAGED_BY})"
        yield Row(Label.NOTE, text)


def _recreates_pod(step: Step) -> bool:
    is_for_pod = step.target is not None and step.target.kind == Pod.kind_name
    return is_for_pod and isinstance(step.edit, PodEdit) and bool(step.command)


def _follow_up_rows(step: Step, scope: FixScope) -> Iterator[Row]:
    """Yield what the user must do or know beyond the step's command, or in place of one."""
    target = step.target
    if step.code == RecreatePods.code and step.edit is None and not step.command:
        count = len(step.deleted_pods)
        pods = inflect(count, "the pod, which is", f"the {count} waiting pods, which are")
        yield Row(Label.NOTE, f"afterwards, delete {pods} not replaced automatically")
    if target is None or target.kind in ("Node", KUBELET) or step.owner:
        return
    name = _describe_target(target, scope)
    if step.changes_claim_template:
        yield Row(Label.NOTE, _claim_template_note(step))
    elif target.kind in _JOB_KINDS and _target_exists(step, scope):
        if harm := _job_harm(step, target, name, scope):
            yield Row(Label.HARM, harm)
    elif step.command or step.patch or step.deployed_by or step.scaled_by:
        return  # The command, a diff or another row already says how to make the change.
    elif step.is_field_unread:
        yield Row(Label.NOTE, f"there is no command, as the input lacks that field of {name}")
    elif target.kind in WORKLOADS_BY_NAME:
        # There is no patch because the field is in the pod only, as when a webhook adds it.
        yield Row(Label.NOTE, f"not in the template of {name}: something else adds it to the pods")
    elif target.kind not in POD_SPEC_PATHS and not _shows_own_diff(step, scope):
        yield Row(Label.IN_GIT, f"change {name}")


def _shows_own_diff(step: Step, scope: FixScope) -> bool:
    return step.edit is not None and any(row.lines for row in step.edit.rows(scope))


def _claim_template_note(step: Step) -> str:
    """Return what it takes to change volumeClaimTemplates, which is immutable in a StatefulSet."""
    if step.command:
        return "recreates the StatefulSet with --cascade=orphan, which stops no running pod"
    return (
        "to apply it, delete the StatefulSet with --cascade=orphan, "
        "and afterwards the claim, which has no data"
    )


def _job_harm(step: Step, target: ObjectIdentity, name: str, scope: FixScope) -> str:
    """Return the cost of changing a Job or a CronJob; empty if the Job is patched in place.

    Most fields of an existing Job are immutable, but a few are not, such as backoffLimit.
    """
    if pod_owner_kind(target.kind).runs_on_schedule:
        if scope.pod.metadata.controller and scope.pod.metadata.controller.kind == target.kind:
            return ""  # the pod stands for the next run, since a real one belongs to a Job
        return "its waiting Jobs must be deleted and a run started, as only new Jobs get the change"
    if step.only_patches:
        return ""
    if step.command:  # A step has a command only if recreating the Job loses no work.
        return f"deletes and recreates {name}, none of whose pods has started"
    return f"{name} must be deleted and recreated, so it loses any work that it has done"


def _describe_target(target: ObjectIdentity, scope: FixScope) -> str:
    """Return words such as "Job train", with the namespace only if it is not the answer's."""
    key = f"{target.namespace}/{target.name}".removeprefix("/")
    return f"{target.kind} {scope.short_name(key)}"


def diffs_by_owner(
    steps_at_source: Sequence[StepAtSource], scope: FixScope
) -> dict[tuple[Row, ...], list[Diff]]:
    """Return the steps' diffs, keyed by the "In git" rows that say where to make them.

    The first key is (), for the diffs of objects that no tool or operator manages.
    """
    steps = [at_source.step for at_source in steps_at_source]
    by_owner: dict[tuple[Row, ...], list[Diff]] = {(): []}
    for at_source in steps_at_source:
        step = at_source.step
        diffs = by_owner.setdefault(at_source.in_git_rows, [])
        diff = at_source.diff if step.owner else _diff_of_patches(step.target, steps, scope)
        diff = diff or _scaling_diff(step, scope) or _operator_field_diff(step, scope)
        if diff is not None and diff not in diffs:
            diffs.append(diff)
    return by_owner


def _diff_of_patches(
    target: ObjectIdentity | None, steps: Sequence[Step], scope: FixScope
) -> Diff | None:
    """Return one diff for all patches that the steps make to an object; None if there is none."""
    patch = [operation for step in steps if step.target == target for operation in step.patch]
    if target is None or target.kind == KUBELET or not patch:
        return None
    snapshot = scope.cluster.snapshot
    item = find_object(target, snapshot)
    before = as_document(item) if item is not None else {}
    if target.kind in POD_SPEC_PATHS and (item is None or target.kind in ("Pod", *_JOB_KINDS)):
        # Such a patch is for the pod spec as a manifest has it, so that spec is wrapped in the
        # fields that lead to it. No manifest has `priority`, which is computed from the class.
        source = find_recreatable(target, scope.pod, snapshot) or scope.pod
        before = as_document(replace(manifest_pod_spec(source), priority=None))
        before = with_value_at({}, split_pointer(POD_SPEC_PATHS[target.kind]), before)
    if item is not None and patched_document(before, patch) is None:
        # The patch needs a field that kschedx does not read, so take the object as it was given.
        before = snapshot.original_document(item) or _with_parents(before, patch)
    after = patched_document(before, patch)
    return None if after in (None, before) else _diff_of_target(target, before, after, scope)


def _diff_of_target(target: ObjectIdentity, before: Any, after: Any, scope: FixScope) -> Diff:
    name = ObjectName(target.kind, target.namespace, target.name)
    return object_diff(_describe_target(target, scope), ObjectChange(name, before, after))


def _scaling_diff(step: Step, scope: FixScope) -> Diff | None:
    """Return the diff of a step that changes replicas and has no command; otherwise None.

    Such a step has no command because the tool that deploys the workload would revert it.
    """
    target = step.target
    replicas = step.edit.new_replica_count if step.edit else None
    if target is None or replicas is None or step.command or step.owner or step.scaled_by:
        return None
    item = find_object(target, scope.cluster.snapshot)
    if not isinstance(item, Scalable):
        return None
    before = as_document(item)
    after = as_document(item.with_replicas(replicas))
    return _diff_of_target(target, before, after, scope)


def _operator_field_diff(step: Step, scope: FixScope) -> Diff | None:
    """Return the diff of a step that sets a custom resource's field without a command, or None."""
    edit = step.edit
    if step.command or not isinstance(edit, SetOperatorField):
        return None
    target = edit.target
    snapshot = scope.cluster.snapshot
    resource = snapshot.custom_resource(edit.group, target.kind, target.namespace, target.name)
    before = resource.value(edit.path) if resource is not None else None
    return field_diff(_describe_target(target, scope), f"spec.{edit.path}", before, edit.value)


def _with_parents(document: Any, patch: Sequence[Operation]) -> Any:
    """Return the document with the empty objects to which a JSON patch adds fields.

    A snapshot file may lack such objects.
    """
    for operation in patch:
        if operation["op"] != "add":
            continue
        # For "/spec/a/b", the parents are "", "/spec" and "/spec/a".
        for parent in accumulate(operation["path"].split("/")[:-1], "{}/{}".format):
            # A trial removal tests for the parent: `patched_document` is None if a path is missing.
            is_missing = patched_document(document, [{"op": "remove", "path": parent}]) is None
            if is_missing and parent:
                add_parent = [{"op": "add", "path": parent, "value": {}}]
                document = patched_document(document, add_parent) or document
    return document
