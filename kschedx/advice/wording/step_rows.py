"""The rows on how a fix's steps are made: where in git, and what must be recreated for them."""

from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Any, Final

from kschedx.advice.commands.lasting import Lasting
from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.drains import SetOperatorField
from kschedx.advice.edits.edit import KUBELET, Step, Wording
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.kubectl.recreation import recreatable
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import Operation, as_document, patched
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.operators import find_object
from kschedx.model.cluster.ownership import pod_owner_kind, written_spec
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS, WORKLOADS_BY_NAME

_RECREATED: Final = {
    "Pod": "the pod",
    "ResourceClaim": "the claim",
    "ResourceClaimTemplate": "the claim template and the pod",
}
"""What the user must recreate to change an immutable field of each kind, if that loses nothing."""
_JOBS: Final = ("Job", "Job.batch.volcano.sh", "CronJob")


def recreations(steps: Sequence[Step], wording: Wording) -> Iterator[str]:
    """Yield clauses such as "recreate the pod" for the line of action."""
    for step in steps:
        if step.target and step.target.kind in _RECREATED and _exists(step, wording):
            yield f"recreate {_RECREATED[step.target.kind]}"


def _exists(step: Step, wording: Wording) -> bool:
    """Return whether the step changes an object of the user's that has been created already."""
    is_planned = wording.new and step.target is not None and step.target.kind in POD_SPEC_PATHS
    return not (is_planned or step.owner)


def place_rows(places: Sequence[Lasting], wording: Wording) -> Iterator[Row]:
    """Yield what the steps entail, apart from where they last."""
    for place in places:
        yield from (row for row in place.rows if row.label is not Label.IN_GIT)
        yield from _follow_up_rows(place.step, wording)
    deletes = any(place.step.code == RecreatePods.code for place in places)
    if any(place.may_keep_pod for place in places) and not deletes:
        yield Row(Label.NOTE, "afterwards, delete the pod if its operator does not replace it")


def _follow_up_rows(step: Step, wording: Wording) -> Iterator[Row]:
    target = step.target
    if step.code == RecreatePods.code and step.edit is None and not step.command:
        count = len(step.deleted_pods)
        pods = inflect(count, "the pod, which is", f"the {count} waiting pods, which are")
        yield Row(Label.NOTE, f"afterwards, delete {pods} not replaced automatically")
    if target is None or target.kind in ("Node", KUBELET) or step.owner:
        return
    name = _name(target, wording)
    if step.changes_claim_template:
        yield Row(Label.NOTE, _claim_template_note(step))
    elif target.kind in _JOBS and _exists(step, wording):
        yield Row(Label.HARM, _job_harm(step, target, name))
    elif step.command or step.patch or step.deployed_by or step.scaled_by:
        return
    elif target.kind in WORKLOADS_BY_NAME:
        yield Row(Label.NOTE, f"not in the template of {name}: something else adds it to the pods")
    elif target.kind not in POD_SPEC_PATHS and not _shows_own_diff(step, wording):
        yield Row(Label.IN_GIT, f"change {name}")


def _shows_own_diff(step: Step, wording: Wording) -> bool:
    return step.edit is not None and any(row.lines for row in step.edit.rows(wording))


def _claim_template_note(step: Step) -> str:
    if step.command:
        return "recreates the StatefulSet with --cascade=orphan, which stops no running pod"
    return (
        "to apply it, delete the StatefulSet with --cascade=orphan, "
        "and afterwards the claim, which has no data"
    )


def _job_harm(step: Step, target: ObjectIdentity, name: str) -> str:
    """Return what it costs that a Job is immutable. A command recreates none that has begun."""
    if pod_owner_kind(target.kind).runs_on_schedule:
        return "its waiting Jobs must be deleted and a run started, as only new Jobs get the change"
    if step.command:
        return f"deletes and recreates {name}, none of whose pods has started"
    return f"{name} must be deleted and recreated, so it loses any work that it has done"


def _name(target: ObjectIdentity, wording: Wording) -> str:
    return f"{target.kind} {wording.name(f'{target.namespace}/{target.name}'.removeprefix('/'))}"


def diffs_by_owner(
    places: Sequence[Lasting], wording: Wording
) -> dict[tuple[Row, ...], list[Diff]]:
    """Return the steps' diffs under the rows that name their owner, those without one first."""
    steps = [place.step for place in places]
    found = dict[tuple[Row, ...], list[Diff]]({(): []})
    for place in places:
        diffs = found.setdefault(place.owner_rows, [])
        diff = place.diff if place.step.owner else _diff(place.step.target, steps, wording)
        diff = (
            diff or _scaling_diff(place.step, wording) or _operator_field_diff(place.step, wording)
        )
        if diff is not None and diff not in diffs:
            diffs.append(diff)
    return found


def _diff(target: ObjectIdentity | None, steps: Sequence[Step], wording: Wording) -> Diff | None:
    """Return the diff of all patches that the steps make to one object."""
    patch = [operation for step in steps if step.target == target for operation in step.patch]
    if target is None or target.kind == KUBELET or not patch:
        return None
    item = find_object(target, snapshot := wording.cluster.snapshot)
    before = as_document(item) if item is not None else {}
    if target.kind in POD_SPEC_PATHS and (item is None or target.kind in ("Pod", *_JOBS)):
        source = recreatable(target, wording.pod, snapshot) or wording.pod
        before = as_document(replace(written_spec(source), priority=None))
        for field in reversed(POD_SPEC_PATHS[target.kind].split("/")[1:]):
            before = {field: before}
    if item is not None and patched(before, patch) is None:  # a field that is not read
        before = snapshot.original(item) or _with_parents(before, patch)
    after = patched(before, patch)
    return None if after in (None, before) else diff_of(_name(target, wording), before, after)


def _scaling_diff(step: Step, wording: Wording) -> Diff | None:
    """Return the diff of a scaling that lost its command to the tool that deploys the workload."""
    target = step.target
    replicas = step.edit.scales_to if step.edit else None
    if target is None or replicas is None or step.command or step.owner or step.scaled_by:
        return None
    item = find_object(target, wording.cluster.snapshot)
    if not isinstance(item, Scalable):
        return None
    before = as_document(item)
    after = as_document(item.with_replicas(replicas))
    return diff_of(_name(target, wording), before, after)


def _operator_field_diff(step: Step, wording: Wording) -> Diff | None:
    """Return the diff of a custom resource's field, if no command sets it."""
    if step.command or not isinstance(edit := step.edit, SetOperatorField):
        return None
    target = edit.target
    place = edit.group, target.kind, target.namespace, target.name
    stored = wording.cluster.snapshot.custom_resource(*place)
    before = stored.value(edit.path) if stored is not None else None
    return field_diff(_name(target, wording), f"spec.{edit.path}", before, edit.value)


def _with_parents(document: Any, patch: Sequence[Operation]) -> Any:
    """Add the empty objects to which a patch adds fields. A snapshot file may lack them."""
    for path in (operation["path"] for operation in patch if operation["op"] == "add"):
        for parent in accumulate(path.split("/")[:-1], "{}/{}".format):
            if patched(document, [{"op": "remove", "path": parent}]) is None:
                added = [{"op": "add", "path": parent, "value": {}}]
                document = (patched(document, added) if parent else None) or document
    return document
