"""What the API server refuses of a volume claim because of its state.

Upstream: pkg/apis/core/validation/validation.go (v1.35.4).
Differences: a claim that only the base has is taken to be bound.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.storage import BETA_CLASS, READ_WRITE_ONCE_POD, PersistentVolumeClaim
from kschedx.model.api.validation import InvalidField, RefusalAdvice, shown
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.claim_sizes import NEW_CLAIM, SIZE, refused_sizes
from kschedx.replay.apiserver.proposal import Proposal
from kschedx.replay.apiserver.spec_changes import MAYBE_DROPPED, SpecChange
from kschedx.replay.apiserver.update_rules import update_rules

_SOURCES: Final = (("", "PersistentVolumeClaim"), ("snapshot.storage.k8s.io", "VolumeSnapshot"))


def refused_in_claim(
    proposal: Proposal, cluster: Snapshot, release: Release
) -> Iterator[InvalidField]:
    """Yield what the API server refuses of a claim, given the stored one or else the base."""
    old = proposal.old
    new = proposal.new
    assert isinstance(new, PersistentVolumeClaim)
    assert isinstance(old, PersistentVolumeClaim | None)
    specs = [each.get("spec") or {} for each in (proposal.last, proposal.manifest) if each]
    if old is not None and not proposal.is_stored:
        old = _as_bound(old)
        if new.spec.data_source_ref is None and not specs[0].get("dataSourceRef"):
            new = replace(new, spec=replace(new.spec, data_source_ref=old.spec.data_source_ref))
        yield from _emptied(specs)
    # Without an alpha gate, the server drops a source that names a namespace.
    if old is not None and any(value_at(spec, "dataSourceRef.namespace") for spec in specs):
        sources = {name: getattr(old.spec, name) for name in ("data_source", "data_source_ref")}
        new = replace(new, spec=replace(new.spec, **sources))
    change = SpecChange(old, _without_unknown_source(new), proposal.is_stored)
    yield from _claim(change, Admission(cluster, release))
    yield from _class_annotation(old, new)
    if old is not None and cluster.may_lack_fields and not proposal.knows_owners:
        yield from _maybe_dropped(old, specs[-1])


def _as_bound(claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """Return the claim that the cluster has made of a manifest."""
    claim = _without_unknown_source(claim)
    source = claim.spec.data_source_ref or claim.spec.data_source  # the API server copies it
    spec = replace(claim.spec, data_source_ref=source)
    return replace(claim, spec=spec, status=replace(claim.status, phase="Bound"))


def _without_unknown_source(claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
    """Drop a `dataSource` that is neither a claim nor a snapshot, as the API server does."""
    spec = claim.spec
    if spec.data_source is None or spec.data_source_ref is not None:
        return claim
    is_known = (spec.data_source.api_group, spec.data_source.kind) in _SOURCES
    return claim if is_known else replace(claim, spec=replace(spec, data_source=None))


def _emptied(specs: list[Value]) -> Iterator[InvalidField]:
    """Yield a doubt for each empty value that would erase what the cluster sets in a claim."""
    for name, empty in (("storageClassName", (None,)), ("volumeName", (None, ""))):
        if any(name in spec for spec in specs) and all(spec.get(name) in empty for spec in specs):
            why = "is empty, which is refused once the cluster has set it"
            yield InvalidField(
                f"spec.{name}", why, RefusalAdvice("Leave the field out"), is_certain=False
            )


def _maybe_dropped(stored: PersistentVolumeClaim, stated: Value) -> Iterator[InvalidField]:
    """Yield a doubt for a field that the manifest lacks, if an old snapshot hides who set it."""
    was = as_document(stored.spec)
    if was.get("volumeMode") == "Filesystem":
        del was["volumeMode"]
    if stored.spec.volume_name.startswith("pvc-"):  # a provisioner has named it
        del was["volumeName"]
    for name in ("storageClassName", "volumeName", "volumeMode", "selector", "dataSource"):
        if was.get(name) and stated.get(name) is None:
            yield InvalidField(f"spec.{name}", MAYBE_DROPPED, is_certain=False)
            return


def _claim(update: SpecChange, admission: Admission) -> Iterator[InvalidField]:
    old = update.old
    new = update.new
    modes = new.spec.access_modes
    if READ_WRITE_ONCE_POD in modes and len(set(modes)) > 1:
        yield InvalidField(
            "spec.accessModes", f"cannot have other modes beside {READ_WRITE_ONCE_POD}"
        )
    if old is not None and old.spec != new.spec:
        yield from _fixed_in_claim(update, admission.server.minor)
    yield from refused_sizes(old, new, admission, is_stored=update.is_stored)


def _fixed_in_claim(update: SpecChange, minor: int) -> Iterator[InvalidField]:
    """Yield what the recorded table refuses of a claim, apart from its size."""
    rules = update_rules(PersistentVolumeClaim.kind_name, minor)
    old, new = (rules.as_stored(as_document(version)) for version in (update.old, update.new))
    paths = (change.path for change in rules.refused_changes(old, new))
    names = {path[1] for path in paths if ".".join(path) != SIZE} - {"dataSource", "dataSourceRef"}
    # The API server fills in either of the two sources from the other.
    if update.new.spec.data_source or not update.new.spec.data_source_ref:
        names.add("dataSource")
    if update.new.spec.data_source_ref:
        names.add("dataSourceRef")
    if not update.is_stored:  # these may be set once, and the cluster may have done that
        names |= {"storageClassName", "volumeName"}
    unbound = RefusalAdvice("Keep the old value until the claim is bound")
    for name in sorted(names):
        remedy = unbound if name == "volumeAttributesClassName" else NEW_CLAIM
        yield from update.changes(remedy, name)


def _class_annotation(old: Object | None, new: PersistentVolumeClaim) -> Iterator[InvalidField]:
    """Yield a refusal if the class in the old annotation changes. It may move to its field."""
    was, now = (item and item.metadata.annotations.get(BETA_CLASS) for item in (old, new))
    moves = now is None and was == new.spec.storage_class_name
    if old is not None and (was or "") != (now or "") and not moves:
        why = f"cannot change {BETA_CLASS} from {shown(was)} to {shown(now)}"
        yield InvalidField("metadata.annotations", why, NEW_CLAIM)
