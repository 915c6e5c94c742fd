"""Validation of a PersistentVolumeClaim, above all of the changes to an existing one.

Most of a claim's spec is immutable, so a manifest with another `storageClassName` is refused. The
new claim is compared with the stored one. If the input does not show that, it is compared with the
previous manifest (`--base`), which lacks what the cluster has filled in since. A refusal that then
depends on unknown values is a "doubt": an `InvalidField` with `is_certain=False`.

Upstream: pkg/apis/core/validation/validation.go (v1.35.4).
Differences: a claim that only the base has is taken to be bound.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import (
    BETA_CLASS_ANNOTATION,
    READ_WRITE_ONCE_POD,
    PersistentVolumeClaim,
)
from kschedx.model.api.validation import InvalidField, RefusalAdvice, show_field_value
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.validation.claim_sizes import (
    NEW_CLAIM_ADVICE,
    SIZE_FIELD,
    refused_sizes,
)
from kschedx.replay.apiserver.validation.spec_changes import MAYBE_DROPPED, SpecChange
from kschedx.replay.apiserver.validation.update_rules import update_rules

_CORE_DATA_SOURCES: Final = (
    ("", "PersistentVolumeClaim"),
    ("snapshot.storage.k8s.io", "VolumeSnapshot"),
)
"""The API groups and kinds that `dataSource` may name if there is no `dataSourceRef`."""


def refused_in_claim(
    proposal: Proposal, cluster: Snapshot, release: Release
) -> Iterator[InvalidField]:
    """Yield the refusals and doubts for a claim that is created or updated."""
    old = proposal.before.typed_object
    new = proposal.after.typed_object
    assert isinstance(new, PersistentVolumeClaim)
    assert isinstance(old, PersistentVolumeClaim | None)
    # The specs of the previous and of the new manifest, as far as these are known.
    manifests = (proposal.last_applied, proposal.manifest)
    specs = [manifest.get("spec") or {} for manifest in manifests if manifest]
    if old is not None and proposal.known_fields is Knowledge.MANIFEST_ONLY:
        old = _as_bound(old)
        # A dataSourceRef that the server has filled in stays, because no manifest has set it.
        if new.spec.data_source_ref is None and not specs[0].get("dataSourceRef"):
            new = replace(new, spec=replace(new.spec, data_source_ref=old.spec.data_source_ref))
        yield from _doubts_about_empty_fields(specs)
    # Without an alpha gate, the server drops a source that names a namespace.
    if old is not None and any(value_at(spec, "dataSourceRef.namespace") for spec in specs):
        with_old_sources = replace(
            new.spec, data_source=old.spec.data_source, data_source_ref=old.spec.data_source_ref
        )
        new = replace(new, spec=with_old_sources)
    change = SpecChange(old, _without_unknown_source(new), proposal.known_fields)
    yield from _refused_in_spec(change, Admission(cluster, release))
    yield from _refused_class_annotation(old, new)
    # In an old snapshot file, it may be unknown which fields the last apply has set.
    if (
        old is not None
        and cluster.coverage.lacks(Omission.UNSAVED_FIELDS)
        and not proposal.knows_field_owners
    ):
        yield from _doubt_about_omitted_field(old, specs[-1])


def _as_bound(claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """Return a claim from a manifest as the cluster would have it once the claim is bound."""
    claim = _without_unknown_source(claim)
    source = claim.spec.data_source_ref or claim.spec.data_source  # the API server copies it
    spec = replace(claim.spec, data_source_ref=source)
    return replace(claim, spec=spec, status=replace(claim.status, phase="Bound"))


def _without_unknown_source(claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """Drop a `dataSource` that is neither a claim nor a snapshot, as the API server does."""
    spec = claim.spec
    if spec.data_source is None or spec.data_source_ref is not None:
        return claim
    is_known = (spec.data_source.api_group, spec.data_source.kind) in _CORE_DATA_SOURCES
    return claim if is_known else replace(claim, spec=replace(spec, data_source=None))


def _doubts_about_empty_fields(specs: list[Value]) -> Iterator[InvalidField]:
    """Yield a doubt for each empty value that would erase what the cluster sets in a claim.

    `specs` are the specs of the previous and the new manifest.
    """
    # An empty string is a real value for storageClassName: it asks for no class.
    empty_values_by_field: dict[str, tuple[str | None, ...]] = {
        "storageClassName": (None,),
        "volumeName": (None, ""),
    }
    for name, empty_values in empty_values_by_field.items():
        is_stated = any(name in spec for spec in specs)
        if is_stated and all(spec.get(name) in empty_values for spec in specs):
            why = "is empty, which is refused once the cluster has set it"
            yield InvalidField(
                f"spec.{name}", why, RefusalAdvice("Leave the field out"), is_certain=False
            )


def _doubt_about_omitted_field(
    stored: PersistentVolumeClaim, manifest_spec: Value
) -> Iterator[InvalidField]:
    """Yield a doubt for the first immutable field that the claim has and the manifest omits.

    If an earlier manifest has set the field, the apply tries to remove it and is refused. An old
    snapshot file does not show who has set it.
    """
    stored_spec = as_document(stored.spec)
    if stored_spec.get("volumeMode") == "Filesystem":  # the server's default
        del stored_spec["volumeMode"]
    if stored.spec.volume_name.startswith("pvc-"):  # a provisioner has named the volume
        del stored_spec["volumeName"]
    for name in ("storageClassName", "volumeName", "volumeMode", "selector", "dataSource"):
        if stored_spec.get(name) and manifest_spec.get(name) is None:
            yield InvalidField(f"spec.{name}", MAYBE_DROPPED, is_certain=False)
            return


def _refused_in_spec(update: SpecChange, admission: Admission) -> Iterator[InvalidField]:
    """Yield the refusals of a claim's access modes, its immutable fields and its size."""
    old = update.old
    new = update.new
    modes = new.spec.access_modes
    if READ_WRITE_ONCE_POD in modes and len(set(modes)) > 1:
        yield InvalidField(
            "spec.accessModes", f"cannot have other modes beside {READ_WRITE_ONCE_POD}"
        )
    if old is not None and old.spec != new.spec:
        yield from _immutable_field_changes(update, admission.release.minor)
    yield from refused_sizes(old, new, admission, knowledge=update.known_fields)


def _immutable_field_changes(update: SpecChange, minor: int) -> Iterator[InvalidField]:
    """Yield a refusal for each immutable field of a claim's spec that changes, except the size."""
    rules = update_rules(PersistentVolumeClaim.kind_name, minor)
    old = rules.as_stored(as_document(update.old))
    new = rules.as_stored(as_document(update.new))
    paths = (change.path for change in rules.refused_changes(old, new))
    # The names of the fields of the spec to compare. A path is like ("spec", "accessModes").
    names = {path[1] for path in paths if ".".join(path) != SIZE_FIELD}
    # The API server fills in either of the two sources from the other, so a source is not compared
    # if the new claim has only the other one.
    names -= {"dataSource", "dataSourceRef"}
    if update.new.spec.data_source or not update.new.spec.data_source_ref:
        names.add("dataSource")
    if update.new.spec.data_source_ref:
        names.add("dataSourceRef")
    if update.known_fields is Knowledge.MANIFEST_ONLY:
        # These may be set once, and the cluster may have done that.
        names |= {"storageClassName", "volumeName"}
    wait_until_bound = RefusalAdvice("Keep the old value until the claim is bound")
    for name in sorted(names):
        remedy = wait_until_bound if name == "volumeAttributesClassName" else NEW_CLAIM_ADVICE
        yield from update.refuse_changes(remedy, name)


def _refused_class_annotation(
    old: Object | None, new: PersistentVolumeClaim
) -> Iterator[InvalidField]:
    """Yield a refusal if the deprecated annotation for the StorageClass changes."""
    if old is None:
        return
    old_class = old.metadata.annotations.get(BETA_CLASS_ANNOTATION)
    new_class = new.metadata.annotations.get(BETA_CLASS_ANNOTATION)
    # The server allows one change: the class may move from the annotation to storageClassName.
    moves_to_field = new_class is None and old_class == new.spec.storage_class_name
    if (old_class or "") != (new_class or "") and not moves_to_field:
        why = (
            f"cannot change {BETA_CLASS_ANNOTATION} "
            f"from {show_field_value(old_class)} to {show_field_value(new_class)}"
        )
        yield InvalidField("metadata.annotations", why, NEW_CLAIM_ADVICE)
