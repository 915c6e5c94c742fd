"""Works out where to make a fix's change so that no operator or deployment tool reverts it.

Commands whose change would be reverted are removed from the fix.
"""

from collections.abc import Sequence
from typing import Any, Final

from kschedx.advice.commands.operator_jobs import RecreateJob
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import KUBELET, Edit, PodEdit, Step, Wording
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.kubectl.diffs import Diff, diff_of, source_row
from kschedx.advice.kubectl.scalers import lower_maximum_rows, scaler_edit
from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.resource_rules import stated_rules
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import apply_patch, as_document, patched
from kschedx.model.api.meta import Object
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.managed_by import ManagedBy, managed_by
from kschedx.model.cluster.operated.pod_sets import REQUIRED, with_value
from kschedx.model.cluster.operators import (
    Operated,
    find_object,
    operator_of,
    operator_of_pod,
    operators_of_pod,
    part_of,
    pause_of,
    whole_resource,
)
from kschedx.model.cluster.ownership import controller_chain, template_owner, top_controller_of
from kschedx.model.cluster.printed_commands import await_revision_command
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.cluster.template_differences import node_rules
from kschedx.model.ecosystem.change_effects import TakesEffect
from kschedx.model.ecosystem.compared_operators import COMPARED, NOT_COMPARED
from kschedx.model.ecosystem.owner_kind import ANTI_AFFINITY, NODE_AFFINITY, REPLICAS, SELECTOR
from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS, UNLISTED
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME

_EFFECT_ROWS: Final = {
    TakesEffect.IN_NEW_RUN: Row(Label.NOTE, "takes effect only in a new run"),
    TakesEffect.AFTER_RESTART: Row(Label.NOTE, "takes effect when you restart the machine"),
    TakesEffect.BY_RESTARTING: Row(Label.HARM, "stops the application, and starts it again"),
}
_MUST_PRODUCE: Final = "the resource must produce this in the"
"""The start of the heading of a diff whose fields are not those of the custom resource."""


class Lasting(Record):
    """A step of a fix, with advice on where to make the change so that it is not reverted."""

    step: Step
    rows: tuple[Row, ...] = ()
    diff: Diff | None = None
    """The same change as a diff of the operator's custom resource, if that embeds a pod spec."""
    may_keep_pod: bool = False
    """Whether an operator may keep the Pending pod with its old settings."""

    @property
    def owner_rows(self) -> tuple[Row, ...]:
        """The rows that say where the change lasts."""
        return tuple(row for row in self.rows if row.label is Label.IN_GIT)


def _source_rows(source: ManagedBy | None) -> tuple[Row, ...]:
    return (source_row(source),) if source else ()


def make_lasting(step: Step, wording: Wording, earlier: Sequence[Edit] = ()) -> Lasting:
    """Add advice to a step on where to make its change, such as in a Helm release.

    The step loses its command if an operator or a deployment tool would revert the change.
    `earlier` holds the edits that the fix has already made in a custom resource.
    """
    edit = step.edit
    target = step.target
    snapshot = wording.cluster.snapshot
    if target is None or target.kind in ("Node", KUBELET):
        return Lasting(step)
    if edit is not None and (other := edit.for_neighbour(snapshot)):
        place = make_lasting(replace(step, edit=other[0]), replace(wording, pod=other[1]))
        # The neighbour's pods run, so there is no Pending one to delete.
        return replace(place, step=replace(place.step, edit=edit), may_keep_pod=False)
    item = find_object(target, snapshot)
    if edit is not None and (scaled := _in_autoscaler(step, edit.scales_to, item, wording)):
        return scaled
    if item is not None and not step.patch:
        in_template = step.command or target.kind not in WORKLOADS_BY_NAME
        # An operator's StatefulSet does not yet have a change that is only planned.
        is_planned = wording.new and operator_of_pod(wording.pod, snapshot) is not None
        if not (in_template or is_planned) or target.kind == "PersistentVolumeClaim":
            return Lasting(step)  # no manifest has the field
    owners = [(each.kind, each.name) for each in controller_chain(wording.pod, snapshot)]
    if top := top_controller_of(wording.pod, snapshot):
        owners.append((top.kind, top.name))
    is_pods_owner = (
        target.namespace == wording.pod.namespace and (target.kind, target.name) in owners
    )
    operated = (
        operator_of_pod(wording.pod, snapshot) if is_pods_owner else item and operator_of(item)
    )
    if operated and not (edit is not None and edit.in_custom_resource):
        edits = () if edit is None else (*earlier, edit)
        return _in_operator(step, edits, operated, wording, is_pods_owner=is_pods_owner)
    source = managed_by(item, snapshot, only=_only_operation(step, item)) if item else None
    rows = _source_rows(source)
    is_refused = item is not None and _is_refused(step, item, wording)
    if source is not None:
        step = replace(
            step, deployed_by=source.name, command="" if source.reverts else step.command
        )
    if is_refused:
        name = f"{target.kind} {target.name}"
        harm = Row(Label.HARM, f"{name} must be deleted and created anew, as Kueue refuses a patch")
        return Lasting(replace(step, command=""), (*rows, harm))
    return Lasting(step, rows)


def _only_operation(step: Step, item: Object) -> str:
    if {each["op"] for each in step.patch} - {"test"} == {"remove"}:
        return "remove"
    return "add" if _only_adds_fields(step, item) else ""


def _only_adds_fields(step: Step, item: Object) -> bool:
    """Return whether a patch gives a pod template only fields that it lacks, and no list items."""
    if not isinstance(item, Rollable):
        return False
    spec = as_document(item.template.spec)
    start = "/spec/template/spec/"
    changes = [(each["op"], each["path"]) for each in step.patch if each["op"] != "test"]
    names = [path.removeprefix(start) if op == "add" else "/" for op, path in changes]
    return bool(names) and all("/" not in name and name not in spec for name in names)


def with_deletion(places: list[Lasting], edits: Sequence[Edit], wording: Wording) -> list[Lasting]:
    """End the patches of a custom resource by deleting its Pending pod or Job, if that would stay.

    The deletion waits until the operator has passed the change on to the pod's StatefulSet.
    """
    pod = wording.pod
    snapshot = wording.cluster.snapshot
    item = template_owner(pod, snapshot)
    top = operator_of_pod(pod, snapshot)
    real = snapshot.get(Pod, pod.key)
    changes = [e for e in edits if isinstance(e, PodEdit)]
    if not (top and changes and real and real.pending):
        return places
    if job := RecreateJob.of(pod, snapshot):
        return [*places, Lasting(job.step(pod, wording.cluster))]
    row = REPLACEMENTS.get((top.group, top.kind), UNLISTED)
    wait = ""
    may_keep_pod = top.known.then is not TakesEffect.BY_ITSELF
    if isinstance(item, StatefulSet) and may_keep_pod and not item.replaces_waiting_pods:
        wait = await_revision_command(item.namespace, item.name, item.status.update_revision)
    elif not (row.ignores_priority and all(isinstance(e, RaisePriority) for e in changes)):
        return places
    step = replace(RecreatePods((pod.key,)).step(pod, wording.cluster), prerequisite=wait)
    others = (place for place in places if place.step.code != step.code)
    return [*others, Lasting(step, (Row(Label.NOTE, row.delay),) if row.delay else ())]


def _is_refused(step: Step, item: Object, wording: Wording) -> bool:
    if QUEUE_LABEL not in item.metadata.labels:
        return False
    from kschedx.model.cluster.kueue_webhook import refused_by_kueue
    from kschedx.model.ecosystem.kueue_integrations import integration_of

    after = apply_patch(item, step.patch) if integration_of(item.kind_name).keeps_pods else item
    return any(refused_by_kueue(item, after, wording.cluster.snapshot))


def template_source(manual: ManualStep, wording: Wording) -> Lasting:
    """Return where to make a manual change of a template that an operator or a tool manages."""
    pod = wording.pod
    snapshot = wording.cluster.snapshot
    step = manual.instructions
    if operated := operator_of_pod(pod, snapshot):
        if manual.prefers_anti_affinity:
            step = replace(step, target=ObjectIdentity.of(pod))
            return _in_operator(step, [manual], operated, wording, is_pods_owner=True)
        return Lasting(
            step, (Row(Label.IN_GIT, f"change custom resource {operated}, which manages the pod"),)
        )
    top = top_controller_of(pod, snapshot)
    target = ObjectIdentity(top.kind, pod.namespace, top.name) if top else ObjectIdentity.of(pod)
    item = find_object(target, snapshot)
    source = managed_by(item, snapshot) if item is not None else None
    return Lasting(step, _source_rows(source))


def _in_autoscaler(
    step: Step, replicas: int | None, item: Object | None, wording: Wording
) -> Lasting | None:
    """Redirect a change of replicas to the autoscaler that would revert it; None without one."""
    target = step.target
    snapshot = wording.cluster.snapshot
    if replicas is None or target is None or not (scaler := scaler_of(target, snapshot)):
        return None
    grows = isinstance(item, Workload) and replicas > item.replicas
    name, rows, command = scaler_edit(scaler, replicas, snapshot, grows=grows)
    if not grows and 0 < replicas < scaler.maximum:
        workload = f"{target.kind} {wording.name(f'{target.namespace}/{target.name}')}"
        rows = (*lower_maximum_rows(scaler, replicas, workload, item, snapshot), *rows)
    return Lasting(replace(step, scaled_by=name, command=command, patch=()), rows)


def _in_operator(
    step: Step, edits: Sequence[Edit], operated: Operated, wording: Wording, *, is_pods_owner: bool
) -> Lasting:
    """Move a step into the custom resource. `edits` ends with the step's edit, if it has one."""
    assert step.target is not None
    holder, places = _holder(edits[-1], wording) if is_pods_owner and edits else (None, ())
    operated = holder or operated
    known = operated.known
    pod = wording.pod
    snapshot = wording.cluster.snapshot
    if known.instead:
        advice = f"{operated} has no field for that, so {known.instead}"
        rows = [Row(Label.NOTE, advice)]
        if isinstance(step.edit, PodEdit) and (diff := _pod_diff(step.edit, pod, "the Pod")):
            rows.append(diff.row)
        return Lasting(replace(step, owner=str(operated), command=""), tuple(rows))
    resource = snapshot.custom_resource(operated.group, operated.kind, pod.namespace, operated.name)
    source = managed_by(resource, snapshot) if resource is not None else None
    # A patch changes one set of pods as it is stored, and has no effect while an old Job stays.
    patch = None
    whole = None
    job = RecreateJob.of(pod, snapshot)
    job_stays = job and not job.step(pod, wording.cluster).command
    is_partial = job_stays or wording.planned or (wording.several_sets and known.parts)
    if is_pods_owner and edits and resource and not (resource.metadata.controller or is_partial):
        from kschedx.advice.commands.resource_patch import resource_patch

        part = part_of(operated, pod)
        patch = resource_patch(resource, part, pod, edits)
        whole = resource_patch(resource, part, pod, edits, first=0) if edits[1:] else None
    command = patch.command if patch and not source else ""
    edit = edits[-1] if edits else None
    change = _resource_change(edit, operated, wording, places)
    where = f"field {change.fields}" if change.fields else "which manages the pod"
    where = f"change custom resource {operated}, {where}"
    row = Row(Label.IN_GIT, where)
    if step.command and not command:
        text = f"{where}. Its operator may undo a change of the {step.target.kind} by kubectl"
        row = Row(Label.IN_GIT, text, without_patch=where)
    rows = [*_source_rows(source), row, *change.rows]
    if not (command or change.diff) and (effect := _effect_diff(step, change, wording)):
        rows.append(effect.row)
    if known.resource and (operated.group, operated.kind) not in COMPARED:
        rows.append(Row(Label.UNSURE, NOT_COMPARED, is_detail=True))
    if wording.new and patch and command and isinstance(patch.change, tuple):
        rows.append(Row(Label.IN_GIT, "add it there too, as applying that replaces the whole list"))
    if pause := pause_of(operated, pod.namespace, snapshot):
        rows.append(Row(Label.NOTE, f"{pause}, so the change waits until you resume it"))
    step = replace(step, owner=str(operated), command=command, resource_patch=patch)
    step = replace(step, joint_command=whole.command) if whole else step
    step = replace(step, deployed_by=source.name) if source else step
    place = Lasting(step, tuple(rows), change.diff)
    return _with_effect(place, edit, change.settings, operated, wording) if is_pods_owner else place


def _holder(edit: Edit, wording: Wording) -> tuple[Operated | None, tuple[str, ...]]:
    """Return the resource and fields that hold the node rules that an edit changes, if known."""
    kept = node_rules(edit.apply_to_pod(wording.pod) if isinstance(edit, PodEdit) else wording.pod)
    changed = [rule for rule in node_rules(wording.pod) if rule not in kept]
    stated = stated_rules(wording.pod, wording.cluster.snapshot) if changed else None
    if stated is None or not all(rule in stated.paths for rule in changed):
        return None, ()
    return stated.source, tuple(dict.fromkeys(stated.paths[rule] for rule in changed))


class _ResourceChange(Record):
    """An edit of a pod, as a change of its custom resource."""

    settings: Sequence[str]
    fields: str
    """The resource's fields in words; empty if they are not known, or the diff has them."""
    rows: tuple[Row, ...]
    diff: Diff | None


def _resource_change(
    edit: Edit | None, operated: Operated, wording: Wording, places: Sequence[str]
) -> _ResourceChange:
    from kschedx.advice.commands.resource_patch import ResourceFields, changed_settings

    known = operated.known
    pod = wording.pod
    snapshot = wording.cluster.snapshot
    fields = ResourceFields.of(operated, pod, snapshot)
    if wording.several_sets and known.parts:  # the field then has a placeholder for the set
        fields = replace(fields, pods=None)
    diff = None
    settings = [REPLICAS] if edit is not None and edit.scales_to is not None else []
    before = after = dict[str, Any]()
    if isinstance(edit, PodEdit):
        written = pod.with_spec(priority=None)  # computed from the class, in no manifest
        before, after = as_document(written.spec), as_document(edit.apply_to_pod(written).spec)
        settings = list(changed_settings(before, after))
        if (
            known.pod_spec
            and settings
            and all(f".{NODE_AFFINITY}" in place or place.endswith(SELECTOR) for place in places)
        ):
            before, after = (fields.without_copies(spec, snapshot) for spec in (before, after))
            diff = diff_of(str(operated), before, after, fields.pod_spec)
    elif isinstance(edit, ManualStep) and edit.prefers_anti_affinity:
        settings, before = [ANTI_AFFINITY], with_value({}, f"{ANTI_AFFINITY}.{REQUIRED}", [{}])
    names, notes = fields.describe(settings, before, after)
    if diff is not None:
        names = ""
    elif places:
        names = " and ".join(places)
        notes = []
    notes += (known.notes[each] for each in settings if each in known.notes)
    rows = [Row(Label.IN_GIT, note) for note in notes]
    if settings == [REPLICAS] and not known.scales_down:
        rows.append(Row(Label.HARM, "cannot be undone, as its operator refuses to scale down"))
    return _ResourceChange(settings, names, tuple(rows), diff)


def _pod_diff(edit: PodEdit, pod: Pod, heading: str) -> Diff | None:
    written = pod.with_spec(priority=None)
    before = as_document(written.spec)
    after = as_document(edit.apply_to_pod(written).spec)
    return diff_of(heading, before, after, "spec") if before != after else None


def _effect_diff(step: Step, change: _ResourceChange, wording: Wording) -> Diff | None:
    """Return what a change of a custom resource must do to its pods or its workload."""
    edit = step.edit
    if isinstance(edit, PodEdit):
        return _pod_diff(edit, wording.pod, f"{_MUST_PRODUCE} Pod")
    item = find_object(step.target, wording.cluster.snapshot) if step.target else None
    if item is not None and step.patch and (after := patched(as_document(item), step.patch)):
        return diff_of(f"{_MUST_PRODUCE} {item.kind_name}", as_document(item), after)
    if edit is not None and edit.scales_to is not None:
        return Diff("its number of pods", "", (f"+ {change.fields or REPLICAS}: {edit.scales_to}",))
    return None


def _with_effect(
    place: Lasting, edit: Edit | None, settings: Sequence[str], operated: Operated, wording: Wording
) -> Lasting:
    """Add how a change of the resource reaches the pod, and what it does to the running pods."""
    effect = operated.known.then
    pod = wording.pod
    snapshot = wording.cluster.snapshot
    rows = list(place.rows)
    may_keep_pod = False
    changes_pod = isinstance(edit, PodEdit) and not wording.new
    if not wording.new and (job := RecreateJob.of(pod, snapshot)):
        rows.append(Row(Label.HARM, f"Job {job.job} must be deleted, as it keeps its old settings"))
        rows += job.rows(wording)
    elif changes_pod and effect is TakesEffect.AFTER_DELETION:
        may_keep_pod = not any(
            each.replaces_waiting_pods for each in controller_chain(pod, snapshot)
        )
    elif changes_pod and effect in _EFFECT_ROWS:
        rows.append(_EFFECT_ROWS[effect])
    row = REPLACEMENTS.get((operated.group, whole_resource(operated, pod).kind))
    if row and row.ignores_priority and "priorityClassName" in settings:
        note = f"only new pods get the priority class, as {row.operator} replaces no pod for it"
        rows.append(Row(Label.NOTE, note, is_detail=bool(pod.metadata.uid)))
        may_keep_pod |= bool(pod.metadata.uid)
        changes_pod &= len(settings) > 1
    if row and row.deletes_pods and changes_pod:
        ready = (p for p in snapshot.all(Pod).values() if p.namespace == pod.namespace and p.ready)
        if any(operated in operators_of_pod(other, snapshot) for other in ready):
            rows.append(
                Row(Label.HARM, f"{row.operator} restarts each running pod that this changes")
            )
    return replace(place, rows=tuple(rows), may_keep_pod=may_keep_pod)
