"""The merge of one manifest into a stored object, as kubectl, Helm, Argo CD or Flux would do it.

An apply sets the fields that the manifest has, and removes those that the previous apply has set
and the manifest now omits. So if a user deletes `nodeSelector` from a file, the result depends on
who has set that field. kschedx learns this from the previous manifest or from the object's
managedFields, and otherwise has to assume.

A value of the type `Fields` is a set of field paths in the format of managedFields, such as
{"f:spec": {"f:replicas": {}}}. The kinds in `APPLIED_WORKLOADS` are workloads, such as Deployments
and Jobs.

`owners` is what the stored object shows of the last apply. Its `own` has the fields which that
apply set, and its `server_side` says how it was sent; either is None if unknown. `with_defaults`
means that `own` also lists the server's defaults. A tool `remembers_releases` if it remembers its
previous release, as Helm does.
"""

from collections.abc import Iterator
from functools import cached_property
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.api.core import Namespace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import ANY, Schema, Value
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.ecosystem.deploy_tools import KUBECTL, DeployTool
from kschedx.model.ecosystem.owner_kind import Scalar
from kschedx.model.snapshot.admission.field_owners import (
    CLIENT_SIDE_MANAGER,
    applying_tool,
    fields_by_manager,
    server_side_manager_of,
)
from kschedx.model.snapshot.admission.field_sets import Fields, fields_of, union, without_values
from kschedx.model.snapshot.custom_resources import CustomResource, shape_of
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, OTHER_APPLIED_KINDS
from kschedx.replay.apiserver.merging.differences import NON_CONTENT_FIELDS, WRITABLE_METADATA
from kschedx.replay.apiserver.merging.merge import (
    expand_atomic_maps,
    merge_manifest,
    overwritten_fields,
    remove_dropped_fields,
)
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.write import schema_in

_SERVER_DEFAULTS: Final = {
    "strategy": {"rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}},
    "updateStrategy": {"rollingUpdate": {"partition": 0, "maxUnavailable": 1, "maxSurge": 0}},
    "completions": 1,
}
"""Fields that the API server fills in by default, with their default values.

They need special care when a new manifest omits them. If an earlier manifest set the field,
applying the new one removes the value. Otherwise the stored value stays.
"""
_JOB_LABELS: Final = ("controller-uid", "job-name")
_NOT_FROM_MANIFESTS: Final = {
    "replicas": ...,
    "selector": ...,
    "template": {
        "metadata": {
            "annotations": {"kubectl.kubernetes.io/restartedAt": ...},
            "labels": {
                prefix + name: ...
                for prefix in ("", "batch.kubernetes.io/")
                for name in _JOB_LABELS
            },
        }
    },
}
"""Fields that usually come from an autoscaler, kubectl or the API server.

If the field owners of an object are unknown, kschedx assumes that no manifest set these fields.
"""
_KINDS_WITH_CLUSTER_SET_FIELDS: Final = (
    *OTHER_APPLIED_KINDS,
    Namespace,
    Node,
    PersistentVolume,
    Pod,
)
"""The kinds in whose spec the cluster sets fields that no manifest has."""
_SPEC: Final = "f:spec"
"""The key of `spec` in a set of field paths."""


class ManifestToApply(Record, dict=True):
    """A manifest, and what is known of the object that it is merged into."""

    manifest: Value
    stored: Version
    last_applied: Value | None
    """The manifest that was applied last, if it is known."""
    owners: FieldOwners
    method: WriteMethod
    kind: type | None
    """The object's Python type; None if snapshots do not hold objects of its kind."""

    @cached_property
    def _schema(self) -> Schema:
        return schema_in(self.manifest)

    @property
    def _lacks_fields(self) -> bool:
        return self.stored.known_fields is Knowledge.SNAPSHOT_ONLY

    @property
    def _tool(self) -> DeployTool:
        return self.method.tool or applying_tool(self.owners)

    @property
    def _manager(self) -> str:
        """The name of the field manager that makes this apply; empty if the tool is unknown."""
        if self.method.mode is ApplyMode.SERVER_SIDE and self.method.manager:
            return self.method.manager
        return self._tool.field_manager

    @property
    def _known_server_side(self) -> bool | None:
        """Whether this apply is server-side; None if neither the method nor the object shows it."""
        return self.method.mode.merges_server_side(self.owners)

    @property
    def _is_server_side(self) -> bool:
        """Whether this apply is merged server-side, with a guess if that is not known."""
        if (server_side := self._known_server_side) is not None:
            return server_side
        # Helm 4 applies server-side, which removes fewer fields than a client-side apply.
        return self._tool.remembers_releases and not self.method.removes_if_owner_unknown

    @property
    def knows_owners(self) -> bool:
        """Whether it is known which fields the apply removes."""
        is_recorded = self.last_applied is not None or self._last_spec_fields is not None
        # kubectl finds what to remove in the object itself. If the whole object has no such record,
        # kubectl removes nothing.
        return is_recorded or (not self._lacks_fields and self._tool is KUBECTL)

    def merged(self, new: Value) -> Value:
        """Return the object after the apply. `new` is the manifest, or a part of it."""
        schema = self._schema
        if self.method.verb is Verb.REPLACE:
            return new
        new = self._with_shared_metadata(new)
        # Only a server-side apply spares a dropped field that another manager owns too.
        spared = self._fields_of_others if self._is_server_side else {}
        applied = self._previously_applied_fields
        remaining = remove_dropped_fields(self.stored.document, applied, spared, new, schema)
        merged: Value = merge_manifest(new, remaining, schema, client_side=not self._is_server_side)
        return merged

    def _with_shared_metadata(self, manifest: Value) -> Value:
        """Return the manifest with an empty map for the labels or annotations that it omits.

        Controllers keep their own keys in these maps, such as the annotation that marks a claim as
        bound. An apply removes only the keys that it has set before. Every client-side tool sends
        an annotation of its own, and a server-side apply spares the keys of other managers.
        """
        names = ["annotations"]
        # A client-side patch deletes the whole map of labels if the tool adds no label itself.
        if self._is_server_side or self._tool.labels:
            names.append("labels")
        metadata = dict(manifest.get("metadata") or {})
        stored_metadata = self.stored.document.get("metadata") or {}
        for name in names:
            if metadata.get(name) is None and stored_metadata.get(name):
                metadata[name] = {}
        return manifest | {"metadata": metadata}

    @cached_property
    def _fields_by_manager(self) -> dict[str, Fields]:
        return fields_by_manager(self.stored.document)

    @cached_property
    def _fields_by_other_manager(self) -> dict[str, Fields]:
        """The fields that each manager owns, except the manager that makes this apply."""
        own_names = [self._manager]
        if self._manager == KUBECTL.field_manager:
            # kubectl's server-side apply takes over the fields of its client-side apply.
            own_names.append(CLIENT_SIDE_MANAGER)
        by_manager = self._fields_by_manager
        return {name: fields for name, fields in by_manager.items() if name not in own_names}

    @cached_property
    def _fields_of_others(self) -> Fields:
        """All fields that other managers own, such as the replicas that an autoscaler has set."""
        # If the tool is unknown, the names in managedFields do not show which manager is another.
        fields = union(self._fields_by_other_manager.values()) if self._tool.field_manager else {}
        # `owners.others` has the spec's fields of everybody but the previous apply's manager.
        if (self.kind in APPLIED_WORKLOADS and not self._follows_other_manager) or not fields:
            return fields | {_SPEC: self.owners.others}
        return fields

    @property
    def _follows_other_manager(self) -> bool:
        """Whether kubectl applies server-side, without force, after another manager has done so."""
        stops_at_conflicts = (
            self.method.mode is ApplyMode.SERVER_SIDE and not self.method.forces_conflicts
        )
        is_first_by_kubectl = self.method.tool is KUBECTL and self.last_applied is None
        if not (stops_at_conflicts and is_first_by_kubectl):
            return False
        previous_manager = server_side_manager_of(self.stored.document)
        return bool(previous_manager) and previous_manager != self._manager

    @cached_property
    def _previously_applied_fields(self) -> Fields:
        """The fields that earlier applies have set. Those that the manifest omits are removed.

        The snapshot may be older than the last manifest, so the fields of both count.
        """
        if self.last_applied is not None:
            fields = fields_of(self.last_applied, self._schema)
        else:
            fields = dict(self._fields_by_manager.get(self._manager, {}))
        # An apply cannot remove the status, or metadata such as the name and the uid.
        fields = {key: subtree for key, subtree in fields.items() if key != "f:status"}
        metadata = fields.get("f:metadata", {})
        fields["f:metadata"] = {
            key: metadata[key] for key in metadata if key[2:] in WRITABLE_METADATA
        }
        if self.kind is not None:
            in_last_manifest = fields.get(_SPEC, {}) if self.last_applied is not None else {}
            fields[_SPEC] = union([self._removable_spec_fields(), in_last_manifest])
        return union([fields, self._assumed_applied_fields()])

    def _removable_spec_fields(self) -> Fields:
        """Return the fields of the stored spec that a manifest has set, or is assumed to have."""
        live_spec = self.stored.document.get("spec") or {}
        schema = self._schema.field_schema("spec")
        owned = self._last_spec_fields
        # After a client-side upgrade by Helm, the fields come from managedFields. That also lists
        # the server's defaults, and does not list the single keys of a map such as nodeSelector.
        includes_defaults = self.owners.with_defaults
        if owned and includes_defaults:
            owned = expand_atomic_maps(owned, live_spec, schema)
        if self.kind not in APPLIED_WORKLOADS:
            return owned or {}

        removes_omitted = self._tool.remembers_releases or self.method.removes_if_owner_unknown
        if owned is None and self.last_applied is None and removes_omitted:
            # Nothing shows who has set what, so assume that nearly every field is from a manifest.
            owned = without_values(fields_of(live_spec, schema), live_spec, _NOT_FROM_MANIFESTS)
            includes_defaults = True
        keeps_defaults = self.last_applied is not None or not self.method.removes_if_owner_unknown
        if owned and includes_defaults and keeps_defaults:
            owned = without_values(owned, live_spec, _SERVER_DEFAULTS)
        return owned or {}

    @property
    def _last_spec_fields(self) -> Fields | None:
        """The fields of the spec that the last apply has set, according to the stored object.

        None if they are unknown, or if kubectl applies now and cannot take them over.
        """
        owners = self.owners
        if self._tool is not KUBECTL:
            return owners.own
        is_from_last_applied_annotation = owners.server_side is False and not owners.with_defaults
        # `owners.by` is set if a deploy tool, such as Argo CD, has made the last apply.
        continues_server_side = self._is_server_side and owners.server_side and not owners.by
        if (is_from_last_applied_annotation and self.last_applied is None) or continues_server_side:
            return owners.own
        return None

    def _assumed_applied_fields(self) -> Fields:
        """Return the fields that are assumed to be from a manifest, if their owners are unknown.

        The result is empty for workloads, which `_removable_spec_fields` covers, and for the kinds
        that snapshots do not hold.
        """
        if (
            self.kind is None
            or self.kind in APPLIED_WORKLOADS
            or (not self._lacks_fields and self.knows_owners)
        ):
            return {}
        stored = self.stored.document
        if issubclass(self.kind, CustomResource):
            removes_all = self.method.removes_if_owner_unknown and self.last_applied is None
            shape = {"spec": shape_of(self.kind.group, self.kind.kind)}
            return _replaced_pod_settings(shape, stored, self.manifest, removes_all=removes_all)
        live = {key: value for key, value in stored.items() if key not in NON_CONTENT_FIELDS}
        if self.kind in _KINDS_WITH_CLUSTER_SET_FIELDS:
            # Keep what the manifest does not mention, such as the volumeName of a bound claim.
            manifest_spec = self.manifest.get("spec") or {}
            live_spec = live.get("spec") or {}
            live = {"spec": {name: live_spec[name] for name in manifest_spec if name in live_spec}}
        return fields_of(live, self._schema)

    @cached_property
    def overwrites(self) -> tuple[str, ...]:
        """The paths of other managers' fields that the manifest changes, such as "spec.replicas".

        If the method names no tool, only the fields in the spec of a workload count.
        """
        others = self._fields_of_others
        if self.method.tool is None:
            others = {_SPEC: self.owners.others} if self.kind in APPLIED_WORKLOADS else {}
        return tuple(self._overwritten_paths(others))

    def _overwritten_paths(self, fields: Fields) -> Iterator[str]:
        """Yield the paths of those `fields` to which the manifest gives another value."""
        without_status: dict[str, Any] = {**self.manifest, "status": {}}
        return overwritten_fields(fields, self.stored.document, without_status, self._schema)

    def conflicts(self) -> Iterator[InvalidField]:
        """Yield the fields for which a server-side apply fails with a conflict, or may fail."""
        stops_at_conflicts = self._tool.stops_at_conflicts and not self.method.forces_conflicts
        if not (self._known_server_side and stops_at_conflicts):
            return
        for path in self.overwrites:
            why = f"belongs to {self._owner_name(path)}, so the apply needs --force-conflicts"
            yield InvalidField(path, why, fault=ValidationFault.CONFLICT)

        has_owner_data = (
            self._fields_by_manager
            or self._last_spec_fields is not None
            or self.last_applied is not None
        )
        if self._tool is KUBECTL and not (has_owner_data or self.overwrites):
            # Any changed field may belong to someone else. The first one is enough for a warning.
            stored_spec = self.stored.document.get("spec")
            whole_spec = {_SPEC: fields_of(stored_spec, self._schema.field_schema("spec"))}
            changed = next(self._overwritten_paths(whole_spec), None)
            if changed is not None:
                why = "may belong to another client, and then the apply needs --force-conflicts"
                yield InvalidField(changed, why, is_certain=False, fault=ValidationFault.CONFLICT)

    def _owner_name(self, path: str) -> str:
        """Return the name of the manager that owns an overwritten field, for a message."""
        for manager, fields in self._fields_by_other_manager.items():
            if path in self._overwritten_paths(fields):
                return manager
        return "another client"


def _replaced_pod_settings(shape: Any, live: Any, manifest: Any, *, removes_all: bool) -> Fields:
    """Return the fields of an operator's custom resource that its manifest is assumed to replace.

    `shape` is the tree of the fields that kschedx reads, and `live` and `manifest` are the values
    at the same place. The result has the lists and the pod settings that the manifest states, or
    with `removes_all` every one of them. A single value may be a default, so it is never included.
    """
    if not isinstance(shape, dict):
        return fields_of(live, ANY)
    if not isinstance(live, dict):
        return {}
    fields = {}
    for key, live_value in live.items():
        if key not in shape or isinstance(shape[key], Scalar):
            continue
        new_value = manifest.get(key) if isinstance(manifest, dict) else None
        if removes_all or new_value is not None:
            fields[f"f:{key}"] = _replaced_pod_settings(
                shape[key], live_value, new_value, removes_all=removes_all
            )
    return fields
