"""Detects the changes that an autoscaler, an operator or a GitOps tool would take back.

For example, a HorizontalPodAutoscaler undoes `kubectl scale`, and Flux reverts a `kubectl patch` at
its next sync. This module also reports the opposite case: a manifest that resets the number of
replicas which an autoscaler has set.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic, certainty_verb
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.input.files.other_resources import ReplicaRange
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import RESTARTED_AT, Workload
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import operator_of
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.admission.field_owners import field_owners
from kschedx.model.snapshot.admission.field_sets import covers_path, fields_of
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.merging.differences import differences
from kschedx.replay.apiserver.write import Write, schema_in
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.deploy.manifests.scaling import Scaling

_NOT_IN_MANIFEST: Final = frozendict() | {
    "PersistentVolumeClaim": "its data",
    "PersistentVolume": "any data that is deleted with it",
    "Namespace": "any data or objects that no manifest has",
    "ConfigMap": "any values that were written to it later",
}
"""What an object of each kind loses if it is deleted, and then created from its manifest."""


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each write, and for each number of replicas, that would not last."""
    for command in change.commands:
        for write in command.end.request.writes:
            risks = _undone_write(write, change.before, is_by_hand=True)
            yield from (replace(risk, script_line=command.line) for risk in risks)
    # These writes apply manifests. A deploy tool follows its manifests, and does not undo them.
    for write in change.options.writes:
        yield from _undone_write(write, change.before, is_by_hand=False)

    # For applied manifests, the reaction of each autoscaler is worked out already.
    for target in change.options.autoscaled:
        assert target.scaling is not None
        scaling = target.scaling
        if scaling.lowers_replicas:
            yield from _dropped_replicas(target, scaling)
        # The workload exists already, and its autoscaler still works after the apply.
        elif target.stored and not scaling.why_autoscaler_is_off:
            yield from _undone_scaling(
                target.shown_name,
                scaling.replicas_before_apply,
                scaling.replicas_after_apply,
                scaling.limits,
            )

    # The subjects are the workloads that the simulation has changed on purpose.
    world = change.world
    for owner in sorted(world.target_workloads):
        old = world.initial.store.workloads.get(owner)
        new = world.store.workloads.get(owner)
        if old and new and (scaler := scaler_of(ObjectIdentity.of(new), world.snapshot)):
            limits = ReplicaRange.of(scaler)
            yield from _undone_scaling(ObjectName(*owner), old.replicas, new.replicas, limits)


def _undone_scaling(name: ObjectName, old: int, new: int, limits: ReplicaRange) -> Iterator[Risk]:
    """Yield a risk if the autoscaler would or may undo a change from `old` to `new` replicas."""
    low = limits.minimum
    high = limits.maximum
    # An ordinary HorizontalPodAutoscaler stays off while its workload has no replicas.
    if not new and not limits.starts_from_zero:
        return
    # The autoscaler would bring the old number into its range anyway.
    old_within_limits = max(low, min(old, high))
    if new in (old, old_within_limits):
        return
    is_certain = not low <= new <= high  # within the range, the metrics decide
    clause = (
        f"{limits.autoscaler_text} {certainty_verb(is_certain=is_certain)} "
        f"undo the scaling of {name} to {new}"
    )
    cause = f"it keeps {low} to {high} replicas"
    subject = RiskSubject.of(Aspect.AUTOSCALER, new, low, high)
    yield Risk(RiskCode.UNDONE, name, clause, cause, is_certain, subject=subject)


def _dropped_replicas(target: Target, scaling: Scaling) -> Iterator[Risk]:
    """Yield the risks of a manifest that lowers the replicas which an autoscaler has set."""
    # If another manager owns the field, a server-side apply only gets through by force.
    forced = "with --force-conflicts, " if target.conflicting_command else ""
    clause = f"{forced}{scaling.describe_drop(target.shown_name)}"
    origin = RiskOrigin(
        target.shown_name,
        scaling.describe_drop(target.shown_name),
        scaling.clause_after_drop,
        (Row(Label.WHY, scaling.cause),) if scaling.cause else (),
        facts=scaling.reset,
        suspect_fields=suspects.fields_at("spec.replicas"),
    )
    subject = RiskSubject.of(
        Aspect.RESET_REPLICAS, scaling.replicas_before_apply, scaling.replicas_after_apply
    )
    risk = Risk(RiskCode.UNDONE, target.shown_name, clause, subject=subject)
    risk = risk.with_topic_and_origin(RiskTopic.RESET_REPLICAS, origin, says_same=not forced)
    # Taking more than half of a workload's pods is a risk of its own.
    if (
        isinstance(target.stored, Workload)
        and 2 * scaling.replicas_after_apply < target.stored.replicas
    ):
        yield replace(risk, code=RiskCode.REMOVED)
    yield risk


def _undone_write(write: Write, snapshot: Snapshot, *, is_by_hand: bool) -> Iterator[Risk]:
    """Yield a risk for the deploy tool, and one for the operator, that would or may undo a write.

    `is_by_hand` says that a command such as `kubectl patch` makes the write. Otherwise it comes
    from the manifests of a deploy tool, and only an operator can undo it.
    """
    old = write.before.typed_object
    new = write.after.typed_object
    custom_owner = operator_of(old) if old else None
    if old is None or isinstance(old, Pod):
        return
    if not (is_by_hand or custom_owner) or not write.has_relevant_change:
        return
    if new and _only_restarts(write):
        return
    action = f"undo the change of {ObjectName.of(old)}" if new else _describe_recreation(old)
    workload = ObjectName.of(old) if isinstance(old, Workload) else None

    manager = managed_by(old, snapshot) if is_by_hand else None
    # `may_revert_patches` says that the deploy tool may take a patch back by itself, as Flux does.
    if manager and manager.may_revert_patches:
        # Some tools, such as Argo CD, restore only the fields that their manifest sets.
        undoes: bool | None = True  # None means that the tool may undo it
        if manager.keeps_other_fields:
            undoes = _changes_applied_field(write, old, snapshot)
        if undoes is not False:
            is_certain = bool(undoes) and not manager.is_policy_unknown
            clause = f"{manager.name} {certainty_verb(is_certain=is_certain)} {action}"
            subject = RiskSubject.of(Aspect.DEPLOY_TOOL, write.name, new is None, is_certain)
            yield Risk(RiskCode.UNDONE, workload, clause, is_certain=is_certain, subject=subject)

    if custom_owner and (new is None or _spec(old) != _spec(new)):
        clause = f"the operator of {custom_owner} may {action}"
        subject = RiskSubject.of(Aspect.OPERATOR, write.name, new is None)
        yield Risk(RiskCode.UNDONE, workload, clause, is_certain=False, subject=subject)


def _describe_recreation(deleted: Object) -> str:
    """Return words such as "create Service shop/web again", with what that does not bring back."""
    action = f"create {ObjectName.of(deleted)} again"
    lost = _NOT_IN_MANIFEST.get(deleted.kind_name)
    return f"{action}, but without {lost}" if lost else action


def _spec(item: Object) -> object:
    return as_document(item).get("spec")


def _only_restarts(write: Write) -> bool:
    """Return whether the write changes at most the annotation of `kubectl rollout restart`."""
    new = write.after.typed_object
    restart = new.template.metadata.facts.restart if isinstance(new, Workload) else ""
    return write.is_fully_compared and all(
        change.path[-1] == RESTARTED_AT and change.new == restart for change in write.changes
    )


def _changes_applied_field(write: Write, old: Object, snapshot: Snapshot) -> bool | None:
    """Return whether a write changes a field that the deploy tool's manifest sets; None if unknown.

    The tool's next apply takes such a write back. `old` is the object before the write.
    """
    if write.after.typed_object is None or not write.after.document:
        return True  # the next apply creates a deleted object again
    owners = field_owners(old, snapshot)
    schema = schema_in(write.after.document)
    changed_paths = {change.path for change in write.changes}
    # `owners.own` has the fields of the spec that the last apply set, in the form of managedFields.
    if owners.own and any(
        covers_path({"f:spec": owners.own}, path, schema) for path in changed_paths
    ):
        return True

    # The manifest may have any field whose owner is unknown, or that another manager has taken.
    possibly_applied = fields_of(write.before.document or as_document(old), schema)
    if owners.own is not None:
        possibly_applied["f:spec"] = owners.others if owners.server_side else {}
    if any(covers_path(possibly_applied, path, schema) for path in changed_paths):
        return None
    if write.requested_object and write.requested_object.manifest:
        return None  # the write is an apply too, and the next apply may remove what it adds
    if snapshot.original_as_read(old) is None:
        # A saved snapshot lacks fields such as env, so the manifest may set those unseen.
        before = as_document(apply_allow_list(old))
        after = as_document(apply_allow_list(write.after.typed_object))
        visible_paths = {change.path for change in differences(before, after, schema)}
        if changed_paths - visible_paths:
            return None
    return False
