"""Finds changes to immutable fields in objects other than workloads, and says what to do instead.

For example, the API server refuses a new `roleRef` in a RoleBinding, and the user has to delete the
binding first. Which changes are refused comes from the table in `update_rules.py`.

The new version is compared with the stored object, as far as the input shows that. A snapshot file
lacks many fields, and for those the new manifest is compared with the one that was applied last.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.served_kinds import kind_with_group
from kschedx.model.api.validation import InvalidField, RefusalAdvice
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.kinds import OTHER_APPLIED_KINDS
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.objects.documents import (
    typed_without_defaults,
    with_string_data_encoded,
)
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.claim_sizes import NEW_CLAIM_ADVICE
from kschedx.replay.apiserver.validation.services import NEW_SERVICE_ADVICE
from kschedx.replay.apiserver.validation.update_rules import UpdateRules, update_rules

_CRD: Final = "CustomResourceDefinition"
_ADVICE_INSTEAD_OF_DELETION: Final = frozendict() | {
    _CRD: RefusalAdvice(
        "Keep the old value", "deleting the definition deletes all objects of its kind"
    ),
    "PersistentVolume": RefusalAdvice(
        "Add a volume and a claim with other names",
        "deleting this volume can delete its data",
        can_keep_old_value=True,
    ),
    "PersistentVolumeClaim": NEW_CLAIM_ADVICE,
    "ResourceClaim": RefusalAdvice("Add a claim with another name", can_keep_old_value=True),
    "Service": NEW_SERVICE_ADVICE,
    "VolumeAttributesClass": RefusalAdvice(
        "Add a class with another name", can_keep_old_value=True
    ),
}
"""The advice for the kinds whose deletion does harm, or waits until nothing uses the object."""
_CONTAINER_LISTS: Final = (("containers",), ("initContainers",))
"""The slices `path[1:2]` of the paths that lead into a pod's containers."""
_BINDINGS: Final = ("ClusterRoleBinding", "RoleBinding")


def refused_changes(proposal: Proposal, release: Release) -> Iterator[InvalidField]:
    """Yield the refused changes of an object, at most one for each top-level field of its spec."""
    if not proposal.before.document:
        return
    version = str(proposal.after.document.get("apiVersion"))
    kind = str(proposal.after.document.get("kind"))
    rules = update_rules(kind_with_group(version, kind), release.minor)
    changes: list[FieldChange] = []
    if rules.refused:
        changes += _refused_against_stored(proposal, rules)
        changes += _refused_against_last_manifest(proposal, rules)
    refusals = [
        InvalidField.of_immutable_change(change.path, *_displayed_values(change))
        for change in changes
    ]
    if kind == _CRD:
        refusals += _dropped_versions(proposal.before.document, proposal.after.document)
    # In reverse order, the first refusal of each field overwrites the later ones.
    first_by_field = {refusal.top_field: refusal for refusal in reversed(refusals)}
    for refusal in first_by_field.values():
        yield _with_advice(refusal, proposal.requested_object.object_name)


def fixed_fields_among(
    changes: Iterable[FieldChange], named: RequestedObject, release: Release
) -> Iterator[InvalidField]:
    """Yield a possible refusal if a patch of an unread object sets a field that cannot change."""
    rules = update_rules(f"{named.kind.name}.{named.group}".removesuffix("."), release.minor)
    for change in changes if rules.refused else ():
        old: Any = "old"
        new: Any = "new"
        for key in reversed(change.path):
            old, new = {key: old}, {key: new}
        if refused := next(_refused_between(rules, old, new), None):
            why = "cannot be changed, and the stored object was not read"
            yield InvalidField(".".join(refused.path), why, is_certain=False)
            return


def _displayed_values(change: FieldChange) -> Iterator[Any]:
    """Yield the old and the new value as a message should show them."""
    # A pod's resources were compared as numbers of billionths, and become quantities again.
    is_amount = change.path[1:2] in _CONTAINER_LISTS and "resources" in change.path
    for value in (change.old, change.new):
        yield canonical_quantity(f"{value}n") if is_amount and isinstance(value, int) else value


def _refused_against_stored(proposal: Proposal, rules: UpdateRules) -> Iterator[FieldChange]:
    """Yield the refused changes between the stored object and its new version."""
    old = proposal.before.typed_object
    new = proposal.after.typed_object
    # Claims and Services (`OTHER_APPLIED_KINDS`) have their own rules in claims.py and services.py.
    if isinstance(new, OTHER_APPLIED_KINDS) or proposal.known_fields is Knowledge.MANIFEST_ONLY:
        return
    before = proposal.before.document
    after = proposal.after.document
    if old is not None and new is not None and proposal.known_fields is Knowledge.SNAPSHOT_ONLY:
        # Compare only the fields that a snapshot file has, or all others would seem to be new.
        before = as_document(apply_allow_list(old))
        after = as_document(apply_allow_list(new))
    # If the merge had to guess which fields are removed, only what the manifest sets is certain.
    is_merge_exact = proposal.manifest is None or (
        proposal.known_fields is Knowledge.WHOLE and proposal.knows_field_owners
    )
    for change in _refused_between(rules, before, after):
        if is_merge_exact or _is_set_by_manifest(change, proposal):
            yield change


def _is_set_by_manifest(change: FieldChange, proposal: Proposal) -> bool:
    """Return whether a manifest gives a field another value, rather than leaving it out."""
    is_pod = isinstance(proposal.after.typed_object, Pod)
    is_known_unset = proposal.known_fields is Knowledge.WHOLE and not is_pod
    if change.new is None or (change.old is None and not is_known_unset):
        return False
    if is_pod:  # Admission has added to a pod's lists, such as tolerations.
        return not isinstance(change.new, list)
    return _value_at_change(proposal.manifest, change) not in (None, "")


def _refused_against_last_manifest(proposal: Proposal, rules: UpdateRules) -> Iterator[FieldChange]:
    """Yield the refused changes since the last manifest, for a partly known stored object."""
    last = proposal.last_applied
    manifest = proposal.manifest
    new = proposal.after.typed_object
    has_own_rules = isinstance(new, OTHER_APPLIED_KINDS)
    is_fully_compared = proposal.known_fields is Knowledge.WHOLE and not has_own_rules
    if last is None or manifest is None or is_fully_compared:
        return
    stored = {} if proposal.known_fields is Knowledge.MANIFEST_ONLY else proposal.before.document
    # In a claim or a Service, the fields that kschedx's type has are left to the kind's own rules.
    typed_parts: list[Value] = []
    if isinstance(new, OTHER_APPLIED_KINDS):
        typed_parts = [
            as_document(typed_without_defaults(version, type(new))) for version in (last, manifest)
        ]
    new_version = proposal.after.document if new is None else manifest
    for change in _refused_between(rules, with_string_data_encoded(last), new_version):
        # The cluster may be ahead of the last manifest.
        has_value_already = (
            change.new is not None and _value_at_change(stored, change) == change.new
        )
        if has_value_already:
            continue
        if all(_value_at_change(part, change) is None for part in typed_parts):
            yield change


def _refused_between(rules: UpdateRules, old: Value, new: Value) -> Iterator[FieldChange]:
    """Return the refused changes between two versions of an object, outside its metadata."""

    def comparable(document: Value) -> Any:
        content = {key: value for key, value in document.items() if key != "metadata"}
        return {"spec": {}} | rules.as_stored(rules.only_fields_with_rules(content))

    return rules.refused_changes(comparable(old), comparable(new))


def _value_at_change(value: Value | None, change: FieldChange) -> Any:
    """Return what another version of the object has at the path of `change`; None if nothing."""
    return value_at(value, ".".join(change.path))


def _dropped_versions(old: Value, new: Value) -> Iterator[InvalidField]:
    """Yield a refusal if a CustomResourceDefinition loses the version of its stored objects."""
    old_versions = value_at(old, "spec.versions")
    new_versions = value_at(new, "spec.versions")
    if not (isinstance(old_versions, list) and isinstance(new_versions, list) and new_versions):
        return
    new_names = [value_at(version, "name") for version in new_versions]
    stored = [
        version.get("name") for version in old_versions if value_at(version, "storage") is True
    ]
    for name in dict.fromkeys((*stored, *(value_at(old, "status.storedVersions") or ()))):
        if name not in new_names:
            remedy = RefusalAdvice(
                "Keep it until its objects are migrated and status.storedVersions lacks it"
            )
            yield InvalidField("spec.versions", f"cannot lose the stored version {name}", remedy)


def _with_advice(refused: InvalidField, name: ObjectName) -> InvalidField:
    """Return the refusal with a remedy. For most kinds, that is to delete the object first."""
    if refused.remedy or name.kind in _ADVICE_INSTEAD_OF_DELETION:
        return replace(refused, remedy=refused.remedy or _ADVICE_INSTEAD_OF_DELETION[name.kind])
    namespace = ("-n", name.namespace) if name.namespace else ()
    remedy = RefusalAdvice(
        f"Delete the {name.kind} before you apply",
        kubectl_arguments=("delete", f"{name.kind.lower()}/{name.name}", *namespace),
        can_keep_old_value=True,
    )
    if name.kind in _BINDINGS:
        remedy = replace(remedy, harm="its subjects lack these rights in between")
    else:
        remedy = replace(remedy, note="running pods keep running")
    return replace(refused, remedy=remedy)
