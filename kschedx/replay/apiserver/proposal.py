"""Proposal: a new version of an object, in plain values and in its type."""

from typing import Self

from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.unread_fields import (
    volumes_in,
    with_edited_references,
    with_unread_fields,
)
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.differences import NOT_FROM_MANIFESTS, FieldChange, differences
from kschedx.replay.apiserver.documents import as_stated, as_stored, as_typed
from kschedx.replay.apiserver.named import Named
from kschedx.replay.apiserver.workload_updates import Update, update_of, update_of_saved
from kschedx.replay.apiserver.write import schema_in


class Proposal(Record, kw_only=True):
    """A new version of an object, and what is known of the one before."""

    named: Named
    after: Value
    before: Value | None = None
    old: Object | None = None
    last: Value | None = None
    """The manifest that was applied last, if it is known."""
    is_stored: bool = True
    """Whether `before` is what the cluster has. A manifest lacks what the cluster fills in."""
    is_whole: bool = True
    """Whether `before` also has the fields that scheduling does not read."""
    knows_owners: bool = True
    """Whether it is known which fields the last apply has set."""
    method: Method = Method()
    new: Object | None = None
    """`after` in its type; None if snapshots do not hold the kind. `typed` fills it in."""
    update: Update | None = None
    """What changes in a stored workload."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Proposal({self.named})"

    @property
    def may_fill_in(self) -> bool:
        """Whether the manifest may get other values in place of its variables."""
        return self.method.may_fill_in

    @property
    def manifest(self) -> Value | None:
        """The manifest of the request; None for an edit."""
        return None if self.named.manifest is None else dict(self.named.manifest)

    @property
    def has_all_fields(self) -> bool:
        """Whether a field that is absent from what is known is absent from the object.

        Of a partly known object only a manifest shows that, unless it is a part of a workload.
        """
        if self.is_whole or self.manifest is None:
            return self.is_whole
        has_selector = value_at(self.manifest, "spec.selector") is not None
        return self.update is None or has_selector or runs_to_completion(self.update.item)

    def typed(self, cluster: Snapshot, release: Release) -> Self:
        """Return the proposal with the new version in its type. Raises WrongTypeError."""
        kind = self.named.type
        old = self.old
        update = None
        if kind is None:
            return self
        if old is None:
            new = with_unread_fields(as_typed(self.after, kind, release), self.after)
            return replace(self, new=new)
        if isinstance(old, APPLIED):
            update = self._update(old, cluster, release)
            new = update.item
        else:
            status = {"status": old.status} if hasattr(old, "status") else {}
            new = replace(as_typed(self.after, kind, release), **status)
        new = replace(new, metadata=replace(old.metadata, **self._metadata(old)))
        updated = replace(self, update=update)
        return replace(updated, new=updated._with_unread_fields(new))

    def _update(self, old: Object, cluster: Snapshot, release: Release) -> Update:
        was, now, stated, last = (
            None if each is None else each.get("spec") or {}
            for each in (self.before, self.after, self.manifest, self.last)
        )
        if self.is_whole or stated is None:
            return update_of(old, was or {}, now or {}, release)
        return update_of_saved(old, now or {}, (last, stated), cluster, release)

    def _metadata(self, old: Object) -> dict[str, object]:
        stated = as_stated({"metadata": self.after.get("metadata") or {}}, Object).metadata
        annotations = {
            key: text
            for source, is_kept in ((stated, False), (old.metadata, True))
            for key, text in source.annotations.items()
            if key.startswith(NOT_FROM_MANIFESTS) == is_kept
        }
        return {
            "labels": stated.labels,
            "annotations": annotations,
            "finalizers": stated.finalizers,
            "owner_references": stated.owner_references,
        }

    def _with_unread_fields(self, new: Object) -> Object:
        """Give the object the annotations that stand for the fields which its type lacks."""
        if self.is_whole:
            is_same = template_in(new, self.before) == template_in(new, self.after)
            return new if is_same else with_unread_fields(new, self.after)
        if self.manifest is not None:
            mounted = None if self.has_all_fields else volumes_in(new, self.before)
            return with_unread_fields(new, self.manifest, mounted)
        return with_edited_references(new, self.before or {}, self.after)

    @property
    def is_compared(self) -> bool:
        """Whether `changes` has every field that differs from the stored object."""
        has_version = self.is_whole or self.last is not None or self.manifest is None
        return self.before is not None and has_version

    def changes(self) -> tuple[FieldChange, ...]:
        """Return the fields that differ, or that may if the object is not compared."""
        schema = schema_in(self.after)
        manifest = self.manifest
        stated = None
        if self.last is not None and manifest is not None:
            stated = differences(as_stored(self.last), as_stored(manifest), schema)
        if self.is_whole or manifest is None or (stated is None and self.update is None):
            found = differences(self.before, self.after, schema)
            is_exact = stated is None or self.before is None
            return tuple(each for each in found if is_exact or not _is_default(each, stated or ()))
        assert self.old is not None
        assert self.new is not None
        old, new = (as_document(apply_allow_list(each)) for each in (self.old, self.new))
        by_path = {each.path: each for each in (*differences(old, new, schema), *(stated or ()))}
        return tuple(by_path.values())


def _is_default(change: FieldChange, stated: tuple[FieldChange, ...]) -> bool:
    """Return whether the server would fill in a value again, or drop an empty one again.

    It has done so for the last manifest, which is the same in this place.
    """
    is_empty = change.new is None or (change.old is None and not change.new)
    return is_empty and not change.is_in_whole_item and not any(map(change.overlaps, stated))
