"""The changes of objects other than workloads that the recorded table of the API server refuses."""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import kind_with_group
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import MERGED
from kschedx.replay.apiserver.claim_sizes import NEW_CLAIM
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.documents import as_stated, as_stored
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.services import NEW_SERVICE
from kschedx.replay.apiserver.update_rules import UpdateRules, update_rules

_DEFINITION: Final = "CustomResourceDefinition"
_NEVER_DELETE: Final = {
    _DEFINITION: RefusalAdvice(
        "Keep the old value", "deleting the definition deletes all objects of its kind"
    ),
    "PersistentVolume": RefusalAdvice(
        "Add a volume and a claim with other names",
        "deleting this volume can delete its data",
        or_keep=True,
    ),
    "PersistentVolumeClaim": NEW_CLAIM,
    "ResourceClaim": RefusalAdvice("Add a claim with another name", or_keep=True),
    "Service": NEW_SERVICE,
    "VolumeAttributesClass": RefusalAdvice("Add a class with another name", or_keep=True),
}
"""The advice for the kinds whose deletion does harm, or waits until nothing uses the object."""
_OF_PODS: Final = (("containers",), ("initContainers",))
_BINDINGS: Final = ("ClusterRoleBinding", "RoleBinding")


def refused_changes(proposal: Proposal, release: Release) -> Iterator[InvalidField]:
    """Yield the refused changes of an object, at most one for each field."""
    if proposal.before is None:
        return
    version, kind = (str(proposal.after.get(key)) for key in ("apiVersion", "kind"))
    rules = update_rules(kind_with_group(version, kind), release.minor)
    changes = (
        (*_from_stored(proposal, rules), *_from_last(proposal, rules)) if rules.refused else ()
    )
    refused = [InvalidField.changed(each.path, *_as_quantities(each)) for each in changes]
    if kind == _DEFINITION:
        refused += _dropped_versions(proposal.before, proposal.after)
    for invalid in {each.top_field: each for each in reversed(refused)}.values():
        yield _with_advice(invalid, proposal.named.address)


def _as_quantities(change: FieldChange) -> Iterator[Any]:
    """Yield the old and the new value. The resources of a pod were compared in billionths."""
    is_amount = change.path[1:2] in _OF_PODS and "resources" in change.path
    for value in (change.old, change.new):
        yield canonical_quantity(f"{value}n") if is_amount and isinstance(value, int) else value


def _from_stored(proposal: Proposal, rules: UpdateRules) -> Iterator[FieldChange]:
    """Yield the refused changes of the stored fields. Claims and Services have their own rules."""
    old = proposal.old
    new = proposal.new
    manifest = proposal.manifest
    if isinstance(new, MERGED) or not proposal.is_stored:
        return
    versions = proposal.before or {}, proposal.after
    if old is not None and new is not None and not proposal.is_whole:
        versions = as_document(apply_allow_list(old)), as_document(apply_allow_list(new))
    is_exact = manifest is None or (proposal.is_whole and proposal.knows_owners)
    for change in _changes(rules, *versions):
        if is_exact or _is_stated(change, proposal):
            yield change


def _is_stated(change: FieldChange, proposal: Proposal) -> bool:
    """Return whether a manifest gives a field another value, rather than leaving it out."""
    is_known_unset = proposal.is_whole and not isinstance(proposal.new, Pod)
    if change.new is None or (change.old is None and not is_known_unset):
        return False
    if isinstance(proposal.new, Pod):  # admission has added to its lists
        return not isinstance(change.new, list)
    return _at(proposal.manifest, change) not in (None, "")


def _from_last(proposal: Proposal, rules: UpdateRules) -> Iterator[FieldChange]:
    """Yield the refused changes from the last manifest, in the fields that the input lacks."""
    last = proposal.last
    manifest = proposal.manifest
    new = proposal.new
    shows_all = proposal.is_stored and proposal.is_whole and not isinstance(new, MERGED)
    if last is None or manifest is None or shows_all:
        return
    stored = proposal.before if proposal.is_stored else {}
    # What the type of a claim or a Service has, their own rules judge.
    typed = [
        as_document(as_stated(m, type(new))) for m in (last, manifest) if isinstance(new, MERGED)
    ]
    stated = proposal.after if new is None else manifest
    for change in _changes(rules, as_stored(last), stated):
        is_stored = change.new is not None and _at(stored, change) == change.new
        if not is_stored and all(_at(each, change) is None for each in typed):
            yield change


def _changes(rules: UpdateRules, old: Value, new: Value) -> Iterator[FieldChange]:
    fields = ({k: v for k, v in each.items() if k != "metadata"} for each in (old, new))
    was, now = ({"spec": {}} | rules.as_stored(rules.with_rules(each)) for each in fields)
    return rules.refused_changes(was, now)


def _at(value: Value | None, change: FieldChange) -> Any:
    return value_at(value, ".".join(change.path))


def _dropped_versions(old: Value, new: Value) -> Iterator[InvalidField]:
    """Yield a refusal if a CustomResourceDefinition loses the version of its stored objects."""
    was, now = (value_at(definition, "spec.versions") for definition in (old, new))
    names = [value_at(version, "name") for version in now] if isinstance(now, list) else []
    for version in was if names and isinstance(was, list) else ():
        if value_at(version, "storage") is True and (name := version.get("name")) not in names:
            remedy = RefusalAdvice(
                "Keep it until its objects are migrated and status.storedVersions lacks it"
            )
            yield InvalidField("spec.versions", f"cannot lose the stored version {name}", remedy)


def _with_advice(refused: InvalidField, name: ObjectName) -> InvalidField:
    if refused.remedy or name.kind in _NEVER_DELETE:
        return replace(refused, remedy=refused.remedy or _NEVER_DELETE[name.kind])
    namespace = ("-n", name.namespace) if name.namespace else ()
    remedy = RefusalAdvice(
        f"Delete the {name.kind} before you apply",
        command=kubectl("delete", f"{name.kind.lower()}/{name.name}", *namespace),
        or_keep=True,
    )
    if name.kind in _BINDINGS:
        remedy = replace(remedy, harm="its subjects lack these rights in between")
    else:
        remedy = replace(remedy, note="running pods keep running")
    return replace(refused, remedy=remedy)
