"""Refusals for the uid and the resourceVersion, which the output of `kubectl get` has.

Upstream: apiserver registry/generic/registry/store.go, Update (v1.34.3).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.schema import Value
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.other_objects import is_custom
from kschedx.model.snapshot.snapshot import decode_annotation
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.named import Named

_VERSION: Final = "metadata.resourceVersion"
_UID: Final = "metadata.uid"
_NEED_A_VERSION: Final = (
    "CSIDriver",
    "CustomResourceDefinition",
    "MutatingWebhookConfiguration",
    "PodDisruptionBudget",
    "RuntimeClass",
    "ValidatingWebhookConfiguration",
)
"""The built-in kinds that allow no update without a version. No custom kind does either."""


def outdated_fields(manifest: Value, stored: Value) -> Iterator[InvalidField]:
    """Yield the fields that show a manifest to be a copy of an earlier or another object."""
    uids, versions = (
        [str(value_at(each, field) or "") for each in (manifest, stored)]
        for field in (_UID, _VERSION)
    )
    is_another = all(uids) and uids[0] != uids[1]
    if is_another:
        yield _superfluous(_UID, "is that of another object with this name")
    if versions[0] == "0" and _needs_version(stored):
        yield _superfluous(_VERSION, "must not be 0 in an update of this kind")
    if all(each.isdecimal() and int(each) for each in versions):
        stated, current = map(int, versions)
        why = "is out of date: the object has changed since, and this manifest may undo that"
        # With a later version, it is the input that is out of date.
        if stated < current or (is_another and stated != current):
            yield _superfluous(_VERSION, why)


def _needs_version(stored: Value) -> bool:
    return stored.get("kind") in _NEED_A_VERSION or is_custom(str(stored.get("apiVersion")))


def uid_without_object(manifest: Value) -> Iterator[InvalidField]:
    """Yield the refusal of a server-side apply that would create an object with a given uid."""
    if value_at(manifest, _UID):
        yield _superfluous(_UID, "is that of an object which does not exist")


def _superfluous(field: str, why: str) -> InvalidField:
    path = tuple(field.split("."))
    return InvalidField(field, why, path=path, fault=ValidationFault.VALUE, is_superfluous=True)


def dropped_version(named: Named, stored: Value) -> Iterator[InvalidField]:
    """Yield the refusal of a client-side apply that removes the version of the last one."""
    name = named.address
    if not _needs_version(stored):
        return
    last = decode_annotation(metadata_of(stored), LAST_APPLIED, dict)
    if value_at(last, _VERSION) and not value_at(named.manifest, _VERSION):
        place = ("-n", name.namespace) if name.namespace else ()
        remedy = RefusalAdvice(
            "Remove the annotation with the last manifest before you apply",
            note="that apply then removes no field that only the last manifest has",
            command=kubectl("annotate", name.kind.lower(), name.name, *place, f"{LAST_APPLIED}-"),
        )
        why = "must be specified, because the last applied manifest has it"
        yield InvalidField(_VERSION, why, remedy)
