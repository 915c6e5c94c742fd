"""Refusals that are caused by a `uid` or a `resourceVersion` in a manifest.

A manifest that was copied from the output of `kubectl get -o yaml` has these two fields. The API
server takes them as preconditions: it refuses the write if the stored object has other values.

Upstream: apiserver registry/generic/registry/store.go, Update (v1.34.3).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED, last_applied_manifest
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject

_RESOURCE_VERSION: Final = "metadata.resourceVersion"
_UID: Final = "metadata.uid"
_KINDS_THAT_NEED_VERSION: Final = (
    "CSIDriver",
    "CustomResourceDefinition",
    "MutatingWebhookConfiguration",
    "PodDisruptionBudget",
    "RuntimeClass",
    "ValidatingWebhookConfiguration",
)
"""The built-in kinds whose updates must have a resourceVersion. So must those of custom kinds."""


def outdated_fields(manifest: Value, stored: Value) -> Iterator[InvalidField]:
    """Yield the fields that show a manifest to be a copy of an earlier or of another object."""
    manifest_uid = str(value_at(manifest, _UID) or "")
    stored_uid = str(value_at(stored, _UID) or "")
    is_other_object = bool(manifest_uid and stored_uid) and manifest_uid != stored_uid
    if is_other_object:
        yield _superfluous_field(_UID, "is that of another object with this name")

    manifest_version = str(value_at(manifest, _RESOURCE_VERSION) or "")
    stored_version = str(value_at(stored, _RESOURCE_VERSION) or "")
    if manifest_version == "0" and _needs_version(stored):  # "0" counts as no version
        yield _superfluous_field(_RESOURCE_VERSION, "must not be 0 in an update of this kind")
    if all(text.isdecimal() and int(text) for text in (manifest_version, stored_version)):
        stated = int(manifest_version)
        current = int(stored_version)
        # If the manifest has a later version of the same object, the snapshot is out of date.
        if stated < current or (is_other_object and stated != current):
            why = "is out of date: the object has changed since, and this manifest may undo that"
            yield _superfluous_field(_RESOURCE_VERSION, why)


def _needs_version(stored: Value) -> bool:
    return stored.get("kind") in _KINDS_THAT_NEED_VERSION or is_custom(
        str(stored.get("apiVersion"))
    )


def uid_without_object(manifest: Value) -> Iterator[InvalidField]:
    """Yield the refusal of a server-side apply that would create an object with a given uid."""
    if value_at(manifest, _UID):
        yield _superfluous_field(_UID, "is that of an object which does not exist")


def _superfluous_field(field: str, why: str) -> InvalidField:
    """Return the refusal of a field that the user can simply delete from the manifest."""
    path = tuple(field.split("."))
    return InvalidField(field, why, path=path, fault=ValidationFault.VALUE, is_superfluous=True)


def dropped_resource_version(named: RequestedObject, stored: Value) -> Iterator[InvalidField]:
    """Yield the refusal of a client-side apply that would remove the resourceVersion.

    This happens if the last applied manifest had that field and the new one does not: kubectl's
    patch then sets it to null, which some kinds do not allow.
    """
    name = named.object_name
    if not _needs_version(stored):
        return
    last_manifest = last_applied_manifest(metadata_of(stored))
    if value_at(last_manifest, _RESOURCE_VERSION) and not value_at(
        named.manifest, _RESOURCE_VERSION
    ):
        namespace_flag = ("-n", name.namespace) if name.namespace else ()
        remedy = RefusalAdvice(
            "Remove the annotation with the last manifest before you apply",
            note="that apply then removes no field that only the last manifest has",
            kubectl_arguments=(
                "annotate",
                name.kind.lower(),
                name.name,
                *namespace_flag,
                f"{LAST_APPLIED}-",
            ),
        )
        why = "must be specified, because the last applied manifest has it"
        yield InvalidField(_RESOURCE_VERSION, why, remedy)
