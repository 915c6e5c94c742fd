"""The changes that an autoscaler, an operator or a deploy tool takes back."""

from __future__ import annotations

from typing import TYPE_CHECKING

from kschedx.base.record import replace
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.files.other_resources import ReplicaRange

if TYPE_CHECKING:
    from kschedx.changes.deploy.manifests.scaling import Scaling
from collections.abc import Iterator

from kschedx.changes.verdicts.risk import Risk, RiskCode, certainty_verb
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import RESTART_ANNOTATION, Workload
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.operators import operator_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.drift import DRIFT_RULES
from kschedx.model.snapshot.admission.field_owners import field_owners
from kschedx.model.snapshot.admission.field_sets import covers, fields_of
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.differences import differences
from kschedx.replay.apiserver.write import Write, schema_in


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the writes of commands, and the numbers of replicas, that do not last."""
    for command in change.commands:
        for write in command.end.request.writes:
            found = _undoing(write, change.before, is_by_hand=True)
            yield from (replace(risk, line=command.line) for risk in found)
    for write in change.options.writes:  # manifests are what a deploy tool goes by
        yield from _undoing(write, change.before, is_by_hand=False)
    for target in change.options.autoscaled:
        assert target.scaling is not None
        scaling = target.scaling
        if scaling.drops:
            yield from _dropped_replicas(target, scaling)
        elif target.before and not scaling.why_off:
            yield from _undone_scaling(target.shown, scaling.now, scaling.applied, scaling.limits)
    world = change.world
    for owner in sorted(world.subjects):
        old = world.initial.store.workloads.get(owner)
        new = world.store.workloads.get(owner)
        if old and new and (scaler := scaler_of(ObjectIdentity.of(new), world.snapshot)):
            limits = ReplicaRange.of(scaler)
            yield from _undone_scaling(ObjectName(*owner), old.replicas, new.replicas, limits)


def _undone_scaling(name: ObjectName, old: int, new: int, limits: ReplicaRange) -> Iterator[Risk]:
    """Yield a risk unless the autoscaler stays off, or would set that number itself."""
    low = limits.minimum
    high = limits.maximum
    if (new or limits.starts_from_zero) and new not in (old, max(low, min(old, high))):
        is_certain = not low <= new <= high
        clause = (
            f"{limits.scaler} {certainty_verb(is_certain=is_certain)} "
            f"undo the scaling of {name} to {new}"
        )
        yield Risk(RiskCode.UNDONE, name, clause, f"it keeps {low} to {high} replicas", is_certain)


def _dropped_replicas(target: Target, scaling: Scaling) -> Iterator[Risk]:
    """Yield the risks of a manifest that lowers the replicas which an autoscaler has set."""
    forced = "with --force-conflicts, " if target.conflicts else ""
    clause = f"{forced}{scaling.drop(target.shown)}"
    origin = RiskOrigin(
        target.shown,
        scaling.drop(target.shown),
        scaling.afterwards,
        (Row(Label.WHY, scaling.cause),) if scaling.cause else (),
        facts=scaling.reset,
        suspects=suspects.at("spec.replicas"),
    )
    risk = Risk(RiskCode.UNDONE, target.shown, clause).caused_by(RiskTopic.RESET_REPLICAS, origin)
    if isinstance(target.before, Workload) and 2 * scaling.applied < target.before.replicas:
        yield replace(risk, code=RiskCode.REMOVED)
    yield risk


def _undoing(write: Write, snapshot: Snapshot, *, is_by_hand: bool) -> Iterator[Risk]:
    """Yield a risk for each party that would or may undo a change."""
    old = write.old
    new = write.new
    operated = operator_of(old) if old else None
    if old is None or isinstance(old, Pod) or not ((is_by_hand or operated) and write.matters):
        return
    if new and _only_restarts(write):
        return
    what = f"the {'change' if new else 'deletion'} of {ObjectName.of(old)}"
    workload = ObjectName.of(old) if isinstance(old, Workload) else None
    manager = managed_by(old, snapshot) if is_by_hand else None
    if manager and manager.reverts:
        undoes = (
            _changes_applied_field(write, old, snapshot) if manager.keeps_other_fields else True
        )
        if undoes is not False:
            is_unsure = any(manager.on_patch == rule.unknown for rule in DRIFT_RULES.values())
            is_certain = bool(undoes) and not is_unsure
            clause = f"{manager.name} {certainty_verb(is_certain=is_certain)} undo {what}"
            yield Risk(RiskCode.UNDONE, workload, clause, is_certain=is_certain)
    if operated and (new is None or _spec(old) != _spec(new)):
        clause = f"the operator of {operated} may undo {what}"
        yield Risk(RiskCode.UNDONE, workload, clause, is_certain=False)


def _spec(item: Object) -> object:
    return as_document(item).get("spec")


def _only_restarts(write: Write) -> bool:
    return write.is_compared and all(e.path[-1] == RESTART_ANNOTATION for e in write.changes)


def _changes_applied_field(write: Write, old: Object, snapshot: Snapshot) -> bool | None:
    """Return whether the next apply of the object's manifest takes a write back; None if it may."""
    if write.new is None or write.after is None:
        return True
    owners = field_owners(old, snapshot)
    schema = schema_in(write.after)
    paths = {change.path for change in write.changes}
    if owners.own and any(covers({"f:spec": owners.own}, path, schema) for path in paths):
        return True
    # The manifest may have any field whose owner is unknown, or that another manager has taken.
    possible = fields_of(write.before or as_document(old), schema)
    if owners.own is not None:
        possible["f:spec"] = owners.others if owners.server_side else {}
    if any(covers(possible, path, schema) for path in paths):
        return None
    if write.named and write.named.manifest:  # the next apply may remove what this one adds
        return None
    if snapshot.original_as_read(old) is None:  # a saved snapshot lacks fields, such as env
        before, after = (as_document(apply_allow_list(each)) for each in (old, write.new))
        if paths - {change.path for change in differences(before, after, schema)}:
            return None
    return False
