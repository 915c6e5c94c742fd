"""Works out where to make a fix's change so that no operator or deployment tool reverts it.

A step is the instruction for one edit of a fix, usually a `kubectl patch`. If Argo CD would revert
that patch, the step loses its command, and an "In git" row says where to make the change instead.
If an operator manages the pod, the step is redirected to the operator's custom resource.

`direct_to_source` is the entry point. In all functions, `operated` names a custom resource, with
what kschedx knows about its kind in `owner_kind`. `owner_kind.part_paths` is empty if a kind has
only one set of pods.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from kschedx.advice.commands.operator_jobs import RecreateJob
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import KUBELET, Edit, FixScope, PodEdit, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.kubectl.diffs import Diff, diff_of, source_row
from kschedx.advice.kubectl.scalers import lower_maximum_rows, scaler_edit
from kschedx.base.nested_values import with_field
from kschedx.base.record import Record, replace
from kschedx.diagnosis.resource_rules import stated_rules
from kschedx.model.api.json_patch import apply_patch, as_document, patched_document
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.operated.pod_sets import REQUIRED
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import ResourcePatch, await_revision_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.managed_by import ManagedBy, managed_by
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    describe_pause,
    find_object,
    operator_of,
    operator_of_pod,
    operators_of_pod,
    part_name_of,
    whole_resource,
)
from kschedx.model.cluster.workloads.ownership import (
    controller_chain,
    template_owner,
    top_controller_of,
)
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.cluster.workloads.template_differences import node_rules
from kschedx.model.ecosystem.change_effects import TakesEffect
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS, NOT_COMPARED
from kschedx.model.ecosystem.owner_kind import ANTI_AFFINITY, NODE_AFFINITY, REPLICAS, SELECTOR
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNKNOWN_OPERATOR
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.rows.row import Label, Row
lazy from kschedx.advice.commands.resource_patch import (
    ResourceFields,
    changed_settings,
    resource_patch,
)
lazy from kschedx.model.cluster.admission.kueue_webhook import refused_by_kueue
lazy from kschedx.model.ecosystem.kueue_integrations import integration_of

_EFFECT_ROWS: Final = frozendict() | {
    TakesEffect.IN_NEW_RUN: Row(Label.NOTE, "takes effect only in a new run"),
    TakesEffect.AFTER_RESTART: Row(Label.NOTE, "takes effect when you restart the machine"),
    TakesEffect.BY_RESTARTING: Row(Label.HARM, "stops the application, and starts it again"),
    TakesEffect.AFTER_RECREATION: Row(
        Label.HARM, "the job must be deleted and created anew, as its webhook refuses this change"
    ),
}
"""The row that says how a change of a custom resource reaches its pods, for the unusual ways."""
_MUST_PRODUCE: Final = "the resource must produce this in the"
"""The start of the heading of a diff whose fields are not those of the custom resource."""


class StepAtSource(Record):
    """A step of a fix, with advice on where to make the change so that it is not reverted."""

    step: Step
    rows: tuple[Row, ...] = ()
    """The advice: where to make the change, and what to expect from making it there."""
    diff: Diff | None = None
    """The same change as a diff of the operator's custom resource, if that embeds a pod spec."""
    may_keep_pod: bool = False
    """Whether an operator may keep the Pending pod with its old settings."""

    @property
    def in_git_rows(self) -> tuple[Row, ...]:
        """The "In git" rows, which say where to make the change."""
        return tuple(row for row in self.rows if row.label is Label.IN_GIT)


def _source_rows(source: ManagedBy | None) -> tuple[Row, ...]:
    return (source_row(source),) if source else ()


def direct_to_source(step: Step, scope: FixScope, earlier: Sequence[Edit] = ()) -> StepAtSource:
    """Add advice to a step on where to make its change, such as in a Helm release.

    The step loses its command if an operator or a deployment tool would revert the change.
    `earlier` holds the edits that the fix has already made in a custom resource.
    """
    edit = step.edit
    target = step.target
    snapshot = scope.cluster.snapshot
    if target is None or target.kind in ("Node", KUBELET):
        return StepAtSource(step)  # there is no manifest from which a tool could restore it
    if edit is not None and (neighbour := edit.for_neighbour(snapshot)):
        # The edit changes another workload, so the owners of that workload's pod decide.
        neighbour_edit, neighbour_pod = neighbour
        advice = direct_to_source(
            replace(step, edit=neighbour_edit), replace(scope, pod=neighbour_pod)
        )
        # The neighbour's pods run, so there is no Pending one to delete.
        return replace(advice, step=replace(advice.step, edit=edit), may_keep_pod=False)

    item = find_object(target, snapshot)
    replicas = None if edit is None else edit.new_replica_count
    if redirected := _redirect_to_autoscaler(step, replicas, item, scope):
        return redirected
    if item is not None and not step.patch and _is_in_no_manifest(step, target, scope):
        return StepAtSource(step)

    is_pods_owner = _is_owner_of_pod(target, scope)
    operated = operator_of_pod(scope.pod, snapshot) if is_pods_owner else item and operator_of(item)
    if operated and not (edit is not None and edit.in_custom_resource):
        edits = () if edit is None else (*earlier, edit)
        return _redirect_to_custom_resource(
            step, edits, operated, scope, is_pods_owner=is_pods_owner
        )
    if item is None:
        return StepAtSource(step)
    return _advise_on_direct_change(step, target, item, scope)


def _is_in_no_manifest(step: Step, target: ObjectIdentity, scope: FixScope) -> bool:
    """Return whether no manifest has the field that a step without a patch is to change."""
    # If a workload gets neither a patch nor a command, the field is not in its template. Something
    # else, such as an admission webhook, adds it to the pods.
    is_in_template = step.command or target.kind not in WORKLOADS_BY_NAME
    # An operator's StatefulSet does not yet have a change that is only planned.
    is_planned = scope.is_new_pod and operator_of_pod(scope.pod, scope.cluster.snapshot) is not None
    return not (is_in_template or is_planned) or target.kind == "PersistentVolumeClaim"


def _is_owner_of_pod(target: ObjectIdentity, scope: FixScope) -> bool:
    """Return whether `target` is one of the controllers above the fix's pod."""
    pod = scope.pod
    snapshot = scope.cluster.snapshot
    owners = [(owner.kind, owner.name) for owner in controller_chain(pod, snapshot)]
    if top_owner := top_controller_of(pod, snapshot):
        owners.append((top_owner.kind, top_owner.name))
    return target.namespace == pod.namespace and (target.kind, target.name) in owners


def _advise_on_direct_change(
    step: Step, target: ObjectIdentity, item: Object, scope: FixScope
) -> StepAtSource:
    """Name the tool that deploys `item`, and drop a command that would be reverted or refused."""
    source = managed_by(item, scope.cluster.snapshot, only=_only_operation(step, item))
    rows = _source_rows(source)
    is_refused = _is_refused_by_kueue(step, item, scope)
    if source is not None:
        step = replace(
            step,
            deployed_by=source.name,
            command=NO_COMMAND if source.may_revert_patches else step.command,
        )
    if is_refused:
        name = f"{target.kind} {target.name}"
        harm = Row(Label.HARM, f"{name} must be deleted and created anew, as Kueue refuses a patch")
        return StepAtSource(replace(step, command=NO_COMMAND), (*rows, harm))
    return StepAtSource(step, rows)


def _only_operation(step: Step, item: Object) -> str:
    """Return "remove" or "add" if the step's patch only removes or only adds fields; else "".

    That matters because some tools leave a field alone if their manifest does not set it.
    """
    if {operation["op"] for operation in step.patch} - {"test"} == {"remove"}:
        return "remove"
    return "add" if _only_adds_fields(step, item) else ""


def _only_adds_fields(step: Step, item: Object) -> bool:
    """Return whether a patch gives a pod template only fields that it lacks, and no list items."""
    if not isinstance(item, Rollable):
        return False
    spec = as_document(item.template.spec)
    changes = [operation for operation in step.patch if operation["op"] != "test"]
    for operation in changes:
        field = operation["path"].removeprefix("/spec/template/spec/")
        if operation["op"] != "add" or "/" in field or field in spec:
            return False
    return bool(changes)


def with_pod_deletion(
    steps: list[StepAtSource], edits: Sequence[Edit], scope: FixScope
) -> list[StepAtSource]:
    """Append a step that deletes the Pending pod or its Job, if the operator would keep that.

    `steps` are the steps of a fix, and `edits` those of its edits that are made in a custom
    resource. The deletion waits until the operator has passed the change on to the pod's
    StatefulSet, because the new pod would otherwise get the old settings again.
    """
    pod = scope.pod
    snapshot = scope.cluster.snapshot
    workload = template_owner(pod, snapshot)
    operated = operator_of_pod(pod, snapshot)
    stored_pod = snapshot.get(Pod, pod.key)
    pod_edits = [edit for edit in edits if isinstance(edit, PodEdit)]
    if not (operated and pod_edits and stored_pod and stored_pod.pending):
        return steps
    if recreate_job := RecreateJob.of(pod, snapshot):
        return [*steps, StepAtSource(recreate_job.step(pod, scope.cluster))]

    replacement = REPLACEMENTS.get((operated.group, operated.kind), UNKNOWN_OPERATOR)
    may_keep_pod = operated.owner_kind.takes_effect is not TakesEffect.BY_ITSELF
    if isinstance(workload, StatefulSet) and may_keep_pod and not workload.replaces_waiting_pods:
        wait_command = await_revision_command(
            workload.namespace, workload.name, workload.status.update_revision
        )
    elif replacement.ignores_priority and all(isinstance(e, RaisePriority) for e in pod_edits):
        wait_command = NO_COMMAND  # this operator replaces no pod just for a new priority class
    else:
        return steps
    deletion = RecreatePods((pod.key,)).step(pod, scope.cluster)
    deletion = replace(deletion, prerequisite=wait_command)
    other_steps = (at_source for at_source in steps if at_source.step.code != deletion.code)
    notes = (Row(Label.NOTE, replacement.delay),) if replacement.delay else ()
    return [*other_steps, StepAtSource(deletion, notes)]


def _is_refused_by_kueue(step: Step, item: Object, scope: FixScope) -> bool:
    """Return whether Kueue's webhook would refuse the step's patch of `item`."""
    if QUEUE_LABEL not in item.metadata.labels:
        return False
    after = (
        apply_patch(item, step.patch)
        if integration_of(item.kind_name).has_fixed_pod_shape
        else item
    )
    return any(refused_by_kueue(item, after, scope.cluster.snapshot))


def direct_manual_step_to_source(manual: ManualStep, scope: FixScope) -> StepAtSource:
    """Return where to make a manual change of a template that an operator or a tool manages."""
    pod = scope.pod
    snapshot = scope.cluster.snapshot
    step = manual.instructions
    if operated := operator_of_pod(pod, snapshot):
        if manual.prefers_anti_affinity:
            step = replace(step, target=ObjectIdentity.of(pod))
            return _redirect_to_custom_resource(step, [manual], operated, scope, is_pods_owner=True)
        return StepAtSource(
            step, (Row(Label.IN_GIT, f"change custom resource {operated}, which manages the pod"),)
        )
    top_owner = top_controller_of(pod, snapshot)
    target = (
        ObjectIdentity(top_owner.kind, pod.namespace, top_owner.name)
        if top_owner
        else ObjectIdentity.of(pod)
    )
    item = find_object(target, snapshot)
    source = managed_by(item, snapshot) if item is not None else None
    return StepAtSource(step, _source_rows(source))


def _redirect_to_autoscaler(
    step: Step, replicas: int | None, item: Object | None, scope: FixScope
) -> StepAtSource | None:
    """Redirect a step that scales `item` to `replicas` to the autoscaler that would revert it.

    Return None if the step does not scale anything, or if the workload has no autoscaler.
    """
    target = step.target
    snapshot = scope.cluster.snapshot
    if replicas is None or target is None or not (scaler := scaler_of(target, snapshot)):
        return None
    grows = isinstance(item, Workload) and replicas > item.replicas
    name, rows, command = scaler_edit(scaler, replicas, snapshot, grows=grows)
    if not grows and 0 < replicas < scaler.maximum:
        workload = f"{target.kind} {scope.short_name(f'{target.namespace}/{target.name}')}"
        rows = (*lower_maximum_rows(scaler, replicas, workload, item, snapshot), *rows)
    return StepAtSource(replace(step, scaled_by=name, command=command, patch=()), rows)


def _redirect_to_custom_resource(
    step: Step,
    edits: Sequence[Edit],
    operated: OperatorResource,
    scope: FixScope,
    *,
    is_pods_owner: bool,
) -> StepAtSource:
    """Redirect a step to the custom resource `operated`, whose operator would revert it.

    `edits` are the fix's edits of that resource so far, and end with the step's edit if it has one.
    `is_pods_owner` says whether the step's target is a controller of the fix's pod.
    """
    assert step.target is not None
    rule_fields: tuple[str, ...] = ()
    if is_pods_owner and edits:
        rule_source, rule_fields = _find_source_of_node_rules(edits[-1], scope)
        operated = rule_source or operated
    if operated.owner_kind.fallback_advice:  # only a kind without fields for its pods has that
        return _advise_without_field(step, operated, scope.pod)

    pod = scope.pod
    snapshot = scope.cluster.snapshot
    resource = snapshot.custom_resource(operated.group, operated.kind, pod.namespace, operated.name)
    source = managed_by(resource, snapshot) if resource is not None else None
    patch = None
    joint_patch = None
    can_patch = _is_patch_enough(operated, scope) and is_pods_owner and edits
    # A resource that has a controller of its own gets no patch, as that could revert it.
    if can_patch and resource and not resource.metadata.controller:
        part = part_name_of(operated, pod)
        patch = resource_patch(resource, part, pod, edits)
        if len(edits) > 1:
            # `patch` makes only the last edit, and this one makes all of them.
            joint_patch = resource_patch(resource, part, pod, edits, first=0)
    # If a tool deploys the custom resource, the change belongs in that tool's source.
    command = patch.command if patch and not source else NO_COMMAND

    edit = edits[-1] if edits else None
    change = _resource_change(edit, operated, scope, rule_fields)
    rows = [*_source_rows(source), _where_to_change_row(step, operated, change, command)]
    rows += change.rows
    if not (command or change.diff) and (effect := _effect_diff(step, change, scope)):
        rows.append(effect.row)
    rows += _caveat_rows(operated, patch if command else None, scope)

    step = replace(step, owner=str(operated), command=command, resource_patch=patch)
    if joint_patch:
        step = replace(step, combined_command=joint_patch.command)
    if source:
        step = replace(step, deployed_by=source.name)
    advice = StepAtSource(step, tuple(rows), change.diff)
    if not is_pods_owner:
        return advice
    return _with_effect_on_pods(advice, edit, change.settings, operated, scope)


def _advise_without_field(step: Step, operated: OperatorResource, pod: Pod) -> StepAtSource:
    """Say what to do instead, for a custom resource that has no fields for its pods' settings."""
    rows = [
        Row(
            Label.NOTE,
            f"{operated} has no field for that, so {operated.owner_kind.fallback_advice}",
        )
    ]
    if isinstance(step.edit, PodEdit) and (diff := _pod_diff(step.edit, pod, "the Pod")):
        rows.append(diff.row)
    return StepAtSource(replace(step, owner=str(operated), command=NO_COMMAND), tuple(rows))


def _is_patch_enough(operated: OperatorResource, scope: FixScope) -> bool:
    """Return whether a patch of the custom resource could make the whole change.

    A patch changes one set of pods in the resource as it is stored now. It has no effect while a
    Job with the old settings stays.
    """
    recreate_job = RecreateJob.of(scope.pod, scope.cluster.snapshot)
    old_job_stays = recreate_job and not recreate_job.step(scope.pod, scope.cluster).command
    changes_several_sets = scope.changes_several_sets and operated.owner_kind.part_paths
    return not (old_job_stays or scope.corrects_planned_change or changes_several_sets)


def _where_to_change_row(
    step: Step, operated: OperatorResource, change: _ResourceChange, command: CommandLine
) -> Row:
    """Return the row that names the custom resource and its field. `command` patches that."""
    assert step.target is not None
    fields = f"field {change.fields}" if change.fields else "which manages the pod"
    where = f"change custom resource {operated}, {fields}"
    if step.command and not command:  # explain why the step has lost its command
        text = f"{where}. Its operator may undo a change of the {step.target.kind} by kubectl"
        return Row(Label.IN_GIT, text, text_without_patch=where)
    return Row(Label.IN_GIT, where)


def _caveat_rows(
    operated: OperatorResource, printed_patch: ResourcePatch | None, scope: FixScope
) -> Iterator[Row]:
    """Yield the reasons why a change of the custom resource may not work as described."""
    if (
        operated.owner_kind.plural_and_version
        and (operated.group, operated.kind) not in COMPARED_OPERATORS
    ):
        yield Row(Label.UNSURE, NOT_COMPARED, is_detail=True)
    # A tuple is a JSON patch, which is used only if items of a list change.
    if scope.is_new_pod and printed_patch and isinstance(printed_patch.change, tuple):
        yield Row(Label.IN_GIT, "add it there too, as applying that replaces the whole list")
    if pause := describe_pause(operated, scope.pod.namespace, scope.cluster.snapshot):
        yield Row(Label.NOTE, f"{pause}, so the change waits until you resume it")


def _find_source_of_node_rules(
    edit: Edit, scope: FixScope
) -> tuple[OperatorResource | None, tuple[str, ...]]:
    """Return the custom resource and the fields that state the node rules which an edit changes.

    Return (None, ()) if the edit changes no node rule, or if the origin of one is not known.
    """
    edited_pod = edit.apply_to_pod(scope.pod) if isinstance(edit, PodEdit) else scope.pod
    rules_after = node_rules(edited_pod)
    changed = [rule for rule in node_rules(scope.pod) if rule not in rules_after]
    stated = stated_rules(scope.pod, scope.cluster.snapshot) if changed else None
    if stated is None or not all(rule in stated.paths for rule in changed):
        return None, ()
    return stated.source, tuple(dict.fromkeys(stated.paths[rule] for rule in changed))


class _ResourceChange(Record):
    """An edit of a pod, as a change of its custom resource."""

    settings: Sequence[str]
    """The settings of the pod that change, such as "resources" or "affinity.nodeAffinity"."""
    fields: str
    """The resource's fields in words; empty if they are not known, or the diff has them."""
    rows: tuple[Row, ...]
    diff: Diff | None
    """The change as a diff of the pod spec that the resource embeds; None if there is none."""


def _resource_change(
    edit: Edit | None, operated: OperatorResource, scope: FixScope, rule_fields: Sequence[str]
) -> _ResourceChange:
    """Translate an edit of a pod into a change of its custom resource.

    `rule_fields` are the resource's fields that state the changed node rules, if those are known.
    """
    owner_kind = operated.owner_kind
    pod = scope.pod
    snapshot = scope.cluster.snapshot
    fields = ResourceFields.of(operated, pod, snapshot)
    if scope.changes_several_sets and owner_kind.part_paths:
        # Without one particular set of pods, the field's name has a placeholder for the set.
        fields = replace(fields, pod_set=None)

    diff = None
    settings = [REPLICAS] if edit is not None and edit.new_replica_count is not None else []
    before: dict[str, Any] = {}
    after: dict[str, Any] = {}
    if isinstance(edit, PodEdit):
        before, after = _specs_before_and_after(edit, pod)
        settings = list(changed_settings(before, after))
        are_pod_spec_fields = all(
            f".{NODE_AFFINITY}" in field or field.endswith(SELECTOR) for field in rule_fields
        )
        if owner_kind.pod_spec_path and settings and are_pod_spec_fields:
            before = fields.without_copied_resources(before, snapshot)
            after = fields.without_copied_resources(after, snapshot)
            diff = diff_of(str(operated), before, after, fields.pod_spec_path)
    elif isinstance(edit, ManualStep) and edit.prefers_anti_affinity:
        # A manual step has no pod after it, so describe the removal of a required term.
        settings = [ANTI_AFFINITY]
        before = with_field({}, f"{ANTI_AFFINITY}.{REQUIRED}", [{}])

    field_names, notes = fields.describe(settings, before, after)
    if diff is not None:
        field_names = ""
    elif rule_fields:
        field_names = " and ".join(rule_fields)
        notes = []
    notes += (owner_kind.notes[setting] for setting in settings if setting in owner_kind.notes)
    rows = [Row(Label.IN_GIT, note) for note in notes]
    if settings == [REPLICAS] and not owner_kind.can_scale_down:
        rows.append(Row(Label.HARM, "cannot be undone, as its operator refuses to scale down"))
    return _ResourceChange(settings, field_names, tuple(rows), diff)


def _specs_before_and_after(edit: PodEdit, pod: Pod) -> tuple[dict[str, Any], dict[str, Any]]:
    """Return the pod's spec before and after the edit, as a manifest would have it."""
    # The API server computes the priority from the class, so no manifest has that field.
    written = pod.with_spec(priority=None)
    return as_document(written.spec), as_document(edit.apply_to_pod(written).spec)


def _pod_diff(edit: PodEdit, pod: Pod, heading: str) -> Diff | None:
    """Return the edit as a diff of the pod's spec; None if it changes nothing."""
    before, after = _specs_before_and_after(edit, pod)
    return diff_of(heading, before, after, "spec") if before != after else None


def _effect_diff(step: Step, change: _ResourceChange, scope: FixScope) -> Diff | None:
    """Return a diff of what the changed custom resource must produce in its pod or workload.

    It guides the user if there is neither a command nor a diff of the resource itself.
    """
    edit = step.edit
    if isinstance(edit, PodEdit):
        return _pod_diff(edit, scope.pod, f"{_MUST_PRODUCE} Pod")
    item = find_object(step.target, scope.cluster.snapshot) if step.target else None
    if (
        item is not None
        and step.patch
        and (after := patched_document(as_document(item), step.patch))
    ):
        return diff_of(f"{_MUST_PRODUCE} {item.kind_name}", as_document(item), after)
    if edit is not None and edit.new_replica_count is not None:
        return Diff(
            "its number of pods", "", (f"+ {change.fields or REPLICAS}: {edit.new_replica_count}",)
        )
    return None


def _with_effect_on_pods(
    advice: StepAtSource,
    edit: Edit | None,
    settings: Sequence[str],
    operated: OperatorResource,
    scope: FixScope,
) -> StepAtSource:
    """Add how a change of the resource reaches the pod, and what it does to the running pods."""
    effect = operated.owner_kind.takes_effect
    pod = scope.pod
    snapshot = scope.cluster.snapshot
    rows = list(advice.rows)
    may_keep_pod = False
    changes_pod = isinstance(edit, PodEdit) and not scope.is_new_pod
    if not scope.is_new_pod and (job := RecreateJob.of(pod, snapshot)):
        rows.append(Row(Label.HARM, f"Job {job.job} must be deleted, as it keeps its old settings"))
        rows += job.rows(scope)
    elif changes_pod and effect is TakesEffect.AFTER_DELETION:
        owners = controller_chain(pod, snapshot)
        may_keep_pod = not any(owner.replaces_waiting_pods for owner in owners)
    elif changes_pod and effect in _EFFECT_ROWS:
        rows.append(_EFFECT_ROWS[effect])

    replacement = REPLACEMENTS.get((operated.group, whole_resource(operated, pod).kind))
    if replacement and replacement.ignores_priority and "priorityClassName" in settings:
        operator = replacement.operator
        note = f"only new pods get the priority class, as {operator} replaces no pod for it"
        pod_exists = bool(pod.metadata.uid)
        rows.append(Row(Label.NOTE, note, is_detail=pod_exists))
        may_keep_pod |= pod_exists
        changes_pod &= len(settings) > 1  # only another setting can make it restart pods
    if replacement and replacement.deletes_pods and changes_pod and _has_ready_pod(operated, scope):
        harm = f"{replacement.operator} restarts each running pod that this changes"
        rows.append(Row(Label.HARM, harm))
    return replace(advice, rows=tuple(rows), may_keep_pod=may_keep_pod)


def _has_ready_pod(operated: OperatorResource, scope: FixScope) -> bool:
    """Return whether the custom resource, in the namespace of the fix's pod, has a Ready pod."""
    snapshot = scope.cluster.snapshot
    namespace = scope.pod.namespace
    ready = (pod for pod in snapshot.all(Pod).values() if pod.namespace == namespace and pod.ready)
    return any(operated in operators_of_pod(pod, snapshot) for pod in ready)
