"""`Proposal`: the new version of an object that a request asks for, before it is validated.

The simulated API server first merges a manifest or an edit into the stored object. The result goes
to validation as a `Proposal`, together with what is known of the previous version.
"""

from typing import Any, Final, Self

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import Workload, runs_to_completion
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.unread_fields import (
    volumes_in,
    with_edited_unread_fields,
    with_unread_fields,
)
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.merging.differences import (
    FieldChange,
    differences,
)
from kschedx.replay.apiserver.merging.workload_updates import (
    WorkloadUpdate,
    update_of,
    update_of_saved,
)
from kschedx.replay.apiserver.method import NO_INTENT, RolloutIntent, WriteMethod
from kschedx.replay.apiserver.objects.documents import (
    typed_with_defaults,
    typed_without_defaults,
    with_string_data_encoded,
)
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Knowledge, Version
from kschedx.replay.apiserver.write import schema_in
lazy from kschedx.model.snapshot.admission.pod_links import with_edited_pod_links, with_pod_links

_UNLINKED_FIELDS: Final = frozenset(
    (
        "affinity",
        "image",
        "nodeSelector",
        "ports",
        "priorityClassName",
        "resources",
        "schedulerName",
        "tolerations",
        "topologySpreadConstraints",
    )
)
"""The fields of a pod spec or a container that fixes often change, and `PodLinks` ignores."""


class Proposal(Record, kw_only=True):
    """A new version of an object, and what is known of the previous version."""

    requested_object: RequestedObject
    before: Version = NO_VERSION
    after: Version
    """The object after the request. `with_typed_object` adds its typed form."""
    last_applied: Value | None = None
    """The manifest that was applied last, if it is known."""
    knows_field_owners: bool = True
    """Whether it is known which fields the last apply has set."""
    method: WriteMethod = WriteMethod()
    intent: RolloutIntent = NO_INTENT
    update: WorkloadUpdate | None = None
    """What changes in the spec of an existing workload. `with_typed_object` sets this."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Proposal({self.requested_object})"

    @property
    def known_fields(self) -> Knowledge:
        """Which fields are known of the new version, and of the previous one if there is any."""
        return self.after.known_fields

    @property
    def may_replace_variables(self) -> bool:
        """Whether a pipeline may still replace variables in the manifest, such as ${TAG}."""
        return self.method.may_replace_variables

    @property
    def manifest(self) -> Value | None:
        """The manifest of the request; None for an edit, such as `kubectl set image`."""
        return (
            None if self.requested_object.manifest is None else dict(self.requested_object.manifest)
        )

    @property
    def has_all_fields(self) -> bool:
        """Whether a field that seems to be missing is really missing in the new version.

        If the stored object is only partly known, a complete manifest still shows that.
        """
        if self.known_fields is not Knowledge.SNAPSHOT_ONLY:
            return True
        if self.manifest is None:
            return False  # an edit shows only the fields that it sets
        # Without `update`, the object is new or no workload, and its manifest counts as complete.
        if self.update is None or value_at(self.manifest, "spec.selector") is not None:
            return True
        # A workload's manifest without a selector is only a fragment, unless its kind needs none.
        item = self.update.item
        return runs_to_completion(item) or (isinstance(item, Workload) and bool(item.name_label))

    def with_typed_object(self, cluster: Snapshot, release: Release) -> Self:
        """Return a copy with `after.typed_object` and `update` filled in. Raises WrongTypeError."""
        kind = self.requested_object.type
        old = self.before.typed_object
        update = None
        if kind is None:  # snapshots do not hold this kind, so it has no typed form
            return self
        if old is None:
            new = typed_with_defaults(self.after.document, kind, release)
            new = with_facts(new, self.requested_object.facts, gap=None)
            # A partial copy has brought the facts about its unread fields along.
            if self.known_fields is not Knowledge.SNAPSHOT_ONLY:
                new = with_unread_fields(new, self.after.document)
                new = _with_links(new, self.after.document)
            return replace(self, after=replace(self.after, typed_object=new))
        if isinstance(old, APPLIED_WORKLOADS):
            update = self._workload_update(old, cluster, release)
            new = update.item
            if isinstance(new, Workload) and self.intent != NO_INTENT:
                new = new.with_each_template(self.intent.mark)
        else:
            # A request does not change the status.
            status = {"status": old.status} if hasattr(old, "status") else {}
            new = replace(typed_with_defaults(self.after.document, kind, release), **status)
        new = replace(new, metadata=replace(old.metadata, **self._written_metadata(old)))
        updated = replace(self, update=update)
        return replace(
            updated, after=replace(self.after, typed_object=updated._with_unread_fields(new))
        )

    def _workload_update(self, old: Object, cluster: Snapshot, release: Release) -> WorkloadUpdate:
        old_spec = self.before.document.get("spec") or {}
        new_spec = self.after.document.get("spec") or {}
        manifest_spec = _spec_of(self.manifest)
        if self.known_fields is not Knowledge.SNAPSHOT_ONLY or manifest_spec is None:
            return update_of(old, old_spec, new_spec, release)
        manifest_specs = _spec_of(self.last_applied), manifest_spec
        return update_of_saved(old, new_spec, manifest_specs, cluster, release)

    def _written_metadata(self, old: Object) -> dict[str, object]:
        """Return the metadata that the request can change, by the field names of `ObjectMeta`."""
        written = typed_without_defaults(
            {"metadata": self.after.document.get("metadata") or {}}, Object
        ).metadata
        annotations = {k: v for k, v in written.annotations.items() if k != LAST_APPLIED}
        # That annotation only repeats the manifest, and must not make the typed object differ.
        if LAST_APPLIED in old.metadata.annotations:
            annotations[LAST_APPLIED] = old.metadata.annotations[LAST_APPLIED]
        return {
            "labels": written.labels,
            "annotations": annotations,
            "finalizers": written.finalizers,
            "owner_references": written.owner_references,
        }

    def _with_unread_fields(self, new: Object) -> Object:
        """Update the facts that summarize the fields which the object's type lacks.

        These "unread" fields, such as volume mounts, are taken from `after` if the stored object is
        whole, or else from the manifest. Without either, only what the edit changes is updated.
        """
        if self.known_fields is not Knowledge.SNAPSHOT_ONLY:
            old_template = template_in(new, self.before.document)
            has_same_template = old_template == template_in(new, self.after.document)
            if has_same_template:
                return new
            new = with_unread_fields(new, self.after.document)
            keeps_links = self.known_fields is Knowledge.WHOLE and self._keeps_links(new)
            return new if keeps_links else _with_links(new, self.after.document)
        if self.manifest is not None:
            # A fragment may leave out mounts, so the stored volumes then count as mounted.
            mounted = None if self.has_all_fields else volumes_in(new, self.before.document)
            new = _with_links(new, self.manifest, is_whole=self.has_all_fields)
            return with_unread_fields(new, self.manifest, mounted)
        if not self._keeps_links(new):
            new = _with_links(new, self.after.document, is_whole=False)
        return with_edited_unread_fields(new, self.before.document, self.after.document)

    def _keeps_links(self, item: Object) -> bool:
        """Return whether the template changes only in fields that `PodLinks` does not read."""
        old, new = (template_in(item, each.document) for each in (self.before, self.after))
        return _linked_fields(old) == _linked_fields(new)

    @property
    def is_fully_compared(self) -> bool:
        """Whether `changes` has every field that differs from the stored object."""
        # For a partly known object, the last manifest shows the other fields. An edit changes only
        # the fields that it sets.
        can_compare = (
            self.known_fields is not Knowledge.SNAPSHOT_ONLY
            or self.last_applied is not None
            or self.manifest is None
        )
        return bool(self.before.document) and can_compare

    def changes(self) -> tuple[FieldChange, ...]:
        """Return the fields that the request changes.

        If `is_fully_compared` is false, these are the fields that may change, as far as that can be
        seen.
        """
        schema = schema_in(self.after.document)
        manifest = self.manifest
        manifest_changes = None
        if self.last_applied is not None and manifest is not None:
            manifest_changes = differences(
                with_string_data_encoded(self.last_applied),
                with_string_data_encoded(manifest),
                schema,
            )

        # `before` and `after` are compared directly, unless a manifest meets a partly known object
        # and there is something better to compare with: the last manifest, or the typed workload.
        is_edit = manifest is None
        has_better_basis = manifest_changes is not None or self.update is not None
        if self.known_fields is not Knowledge.SNAPSHOT_ONLY or is_edit or not has_better_basis:
            changes = differences(self.before.document, self.after.document, schema)
            if manifest_changes is None or not self.before.document:
                return changes
            return tuple(
                change for change in changes if not _is_undone_by_server(change, manifest_changes)
            )

        # The stored object is only partly known. Compare the fields that a snapshot file has, and
        # add the differences between the two manifests.
        assert self.before.typed_object is not None
        assert self.after.typed_object is not None
        old = as_document(apply_allow_list(self.before.typed_object))
        new = as_document(apply_allow_list(self.after.typed_object))
        all_changes = *differences(old, new, schema), *(manifest_changes or ())
        # If both have a change of the same field, that between the manifests wins.
        by_path = {change.path: change for change in all_changes}
        return tuple(by_path.values())


def _linked_fields(template: Any) -> object:
    """Return a pod template's annotations and spec, without the `_UNLINKED_FIELDS`."""

    def linked(fields: Any) -> Any:
        if not isinstance(fields, dict):
            return fields
        return {key: value for key, value in fields.items() if key not in _UNLINKED_FIELDS}

    spec = linked(value_at(template, "spec"))
    for key in ("initContainers", "containers"):
        if isinstance(containers := value_at(spec, key), list):
            spec[key] = list(map(linked, containers))
    return value_at(template, "metadata.annotations"), spec


def _with_links(item: Object, document: Value, *, is_whole: bool = True) -> Object:
    """Return a written object with the links of its pods. `document` may have only some fields."""
    if not template_in(item, document) or not (is_whole or item.metadata.facts.links):
        return item
    return with_pod_links(item, document) if is_whole else with_edited_pod_links(item, document)


def _spec_of(document: Value | None) -> Value | None:
    """Return a document's spec, which may be empty; None if there is no document."""
    return None if document is None else document.get("spec") or {}


def _is_undone_by_server(change: FieldChange, manifest_changes: tuple[FieldChange, ...]) -> bool:
    """Return whether a change only removes a default, or adds an empty value that is not stored.

    That is so if the last manifest was the same in this place, because the server has then filled
    in the default or dropped the empty value before, and will do so again.
    """
    is_removal_or_empty = change.new is None or (change.old is None and not change.new)
    if not is_removal_or_empty or change.is_in_whole_item:
        return False
    return not any(map(change.overlaps, manifest_changes))
