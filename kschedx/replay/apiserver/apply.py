"""Apply: one manifest on its way into a stored object, merged as its tool merges.

An apply removes the fields that the last one set and that the manifest now lacks. Which these are
is known from the last manifest, from the owners of the stored fields, or not at all.
"""

from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.record import Record, cached_property
from kschedx.model.api.core import Namespace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import ANY, Schema, Value
from kschedx.model.api.storage import PersistentVolume
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.ecosystem.deploy_tools import HELM, KUBECTL, DeployTool
from kschedx.model.ecosystem.operators import Scalar
from kschedx.model.snapshot.admission.field_owners import (
    CLIENT_SIDE,
    FieldOwners,
    applier_of,
    fields_by_manager,
)
from kschedx.model.snapshot.admission.field_sets import Fields, fields_of, union, without_values
from kschedx.model.snapshot.custom_resources import CustomResource, shape_of
from kschedx.model.snapshot.kinds import APPLIED, MERGED
from kschedx.replay.apiserver.differences import NOT_WRITTEN, WRITABLE
from kschedx.replay.apiserver.merge import (
    merge_manifest,
    overwritten_fields,
    remove_dropped_fields,
    with_keys_of_maps,
)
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
_FILLED_IN: Final = (*MERGED, Namespace, Node, PersistentVolume, Pod)
"""The kinds in whose spec the cluster sets fields that no manifest has."""
_SPEC: Final = "f:spec"


class Method(Record, kw_only=True):
    """How a tool writes manifests."""

    tool: DeployTool | None = None
    """None for the tool that has applied the object last."""
    manager: str = ""
    """The field manager, if it is not the usual one of the tool."""
    server_side: bool | None = None
    """Whether it applies server-side; None if it does as the last time."""
    creates: bool = False
    """Whether the request fails if the object exists."""
    replaces: bool = False
    """Whether the manifest takes the place of the object, instead of being merged into it."""
    is_strict: bool = False
    """Whether an unknown field is refused. Otherwise the server drops it."""
    drops_unknown_fields: bool = False
    """Whether the tool leaves the unknown fields out of its request, unless a type is wrong."""
    forces_conflicts: bool = False
    removes_if_owner_unknown: bool = False
    """Whether a field that the manifest omits is removed if it is not known who has set it."""
    may_fill_in: bool = False
    """Whether variables may be replaced, and values decrypted, before the server sees them."""
    marks: Value | None = None
    """The "labels" and "annotations" that the tool adds. Only a dry run has them."""
    sent_as: "Method | None" = None
    """The method of a dry run, if it needs another one to have the effect of the real request."""

    @property
    def is_client_side_apply(self) -> bool:
        """Whether it merges by itself, or may. Only a server-side apply makes any tool strict."""
        is_server_side = self.is_strict if self.server_side is None else self.server_side
        return not (is_server_side or self.creates or self.replaces)

    def is_server_side_apply(self, owners: FieldOwners) -> bool:
        """Return whether the server is known to merge. `owners` are those of the stored object."""
        as_before = self.is_strict or owners.server_side
        is_server_side = as_before if self.server_side is None else self.server_side
        is_posted = self.creates and self.tool is not HELM  # Helm applies its hooks
        return bool(is_server_side) and not (is_posted or self.replaces)


class ManifestToApply(Record, dict=True):
    """A manifest, and what is known of the object that it is merged into."""

    manifest: Value
    live: Value
    last: Value | None
    """The manifest that was applied last, if it is known."""
    owners: FieldOwners
    method: Method
    kind: type | None
    """The type in which snapshots hold the object."""
    is_whole: bool
    """Whether `live` has all fields."""

    @cached_property
    def _schema(self) -> Schema:
        return schema_in(self.manifest)

    @property
    def _tool(self) -> DeployTool:
        return self.method.tool or self.owners.deploy_tool

    @property
    def _manager(self) -> str:
        return (self.method.server_side and self.method.manager) or self._tool.manager

    @property
    def _known_server_side(self) -> bool | None:
        stated = self.method.server_side
        return self.owners.server_side if stated is None else stated

    @property
    def _is_server_side(self) -> bool:
        if (known := self._known_server_side) is not None:
            return known
        # Helm 4 applies server-side, which removes less.
        return self._tool.keeps_releases and not self.method.removes_if_owner_unknown

    @property
    def knows_owners(self) -> bool:
        """Whether it is known which fields the apply removes."""
        is_recorded = self.last is not None or self._own is not None
        return is_recorded or (self.is_whole and self._tool is KUBECTL)

    def merged(self, new: Value) -> Value:
        """Return the object after the apply. `new` is the manifest, or a part of it."""
        schema = self._schema
        if self.method.replaces:
            return new
        new = self._with_shared_metadata(new)
        others = self._others if self._is_server_side else {}
        kept = remove_dropped_fields(self.live, self._applied_last, others, new, schema)
        merged: Value = merge_manifest(new, kept, schema, client_side=not self._is_server_side)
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
        for name in names:
            if metadata.get(name) is None and (self.live.get("metadata") or {}).get(name):
                metadata[name] = {}
        return manifest | {"metadata": metadata}

    @cached_property
    def _managers(self) -> dict[str, Fields]:
        return fields_by_manager(self.live)

    @cached_property
    def _foreign(self) -> dict[str, Fields]:
        """The fields of each other manager. kubectl takes over those of its client-side apply."""
        own = self._manager, *((CLIENT_SIDE,) if self._manager == KUBECTL.manager else ())
        return {name: fields for name, fields in self._managers.items() if name not in own}

    @cached_property
    def _others(self) -> Fields:
        """The fields that others own. Without a tool, their names do not tell who is another."""
        fields = union(self._foreign.values()) if self._tool.manager else {}
        if (self.kind in APPLIED and not self._follows_other_manager) or not fields:
            return fields | {_SPEC: self.owners.others}
        return fields

    @property
    def _follows_other_manager(self) -> bool:
        """Whether kubectl applies server-side under another name than the last apply had."""
        is_careful = self.method.server_side and not self.method.forces_conflicts
        is_first = self.method.tool is KUBECTL and self.last is None
        return bool(is_careful and is_first) and applier_of(self.live) not in ("", self._manager)

    @cached_property
    def _applied_last(self) -> Fields:
        """The fields that earlier applies have set.

        The snapshot may be older than the last manifest, so the fields of both count.
        """
        if self.last is not None:
            fields = fields_of(self.last, self._schema)
        else:
            fields = dict(self._managers.get(self._manager, {}))
        fields = {key: part for key, part in fields.items() if key != "f:status"}
        metadata = fields.get("f:metadata", {})
        fields["f:metadata"] = {key: metadata[key] for key in metadata if key[2:] in WRITABLE}
        if self.kind is not None:
            in_last = fields.get(_SPEC, {}) if self.last is not None else {}
            fields[_SPEC] = union([self._owned_in_spec(), in_last])
        return union([fields, self._assumed()])

    def _owned_in_spec(self) -> Fields:
        live = self.live.get("spec") or {}
        schema = self._schema.of("spec")
        owned = self._own
        with_defaults = self.owners.with_defaults
        if owned and with_defaults:
            owned = with_keys_of_maps(owned, live, schema)
        if self.kind not in APPLIED:
            return owned or {}
        removes = self._tool.keeps_releases or self.method.removes_if_owner_unknown
        if owned is None and self.last is None and removes:
            owned = without_values(fields_of(live, schema), live, _NOT_FROM_MANIFESTS)
            with_defaults = True
        keeps_defaults = self.last is not None or not self.method.removes_if_owner_unknown
        if owned and with_defaults and keeps_defaults:
            owned = without_values(owned, live, _SERVER_DEFAULTS)
        return owned or {}

    @property
    def _own(self) -> Fields | None:
        """The fields of the spec that the last apply has set, if the same tool has made it."""
        owners = self.owners
        if self._tool is not KUBECTL:
            return owners.own
        is_annotated = owners.server_side is False and not owners.with_defaults
        is_own_apply = self._is_server_side and owners.server_side and not owners.by
        return owners.own if (is_annotated and self.last is None) or is_own_apply else None

    def _assumed(self) -> Fields:
        """Return the fields that are taken to be from a manifest, as a snapshot does not say.

        For a workload it does, and an object of another kind than a snapshot's keeps its fields.
        """
        if self.kind is None or self.kind in APPLIED or (self.is_whole and self.knows_owners):
            return {}
        if issubclass(self.kind, CustomResource):
            removes = self.method.removes_if_owner_unknown and self.last is None
            shape = {"spec": shape_of(self.kind.group, self.kind.kind)}
            return _settings_of_pods(shape, self.live, self.manifest, removes=removes)
        live = {key: part for key, part in self.live.items() if key not in NOT_WRITTEN}
        if self.kind in _FILLED_IN:
            stated = self.manifest.get("spec") or {}
            spec = live.get("spec") or {}
            live = {"spec": {name: spec[name] for name in stated if name in spec}}
        return fields_of(live, self._schema)

    @cached_property
    def overwrites(self) -> tuple[str, ...]:
        """The fields of other managers that the manifest changes.

        Without a tool, only a workload's spec counts.
        """
        others = self._others
        if self.method.tool is None:
            others = {_SPEC: self.owners.others} if self.kind in APPLIED else {}
        return tuple(self._overwritten(others))

    def _overwritten(self, fields: Fields) -> Iterator[str]:
        stated: dict[str, Any] = {**self.manifest, "status": {}}
        return overwritten_fields(fields, self.live, stated, self._schema)

    def conflicts(self) -> Iterator[InvalidField]:
        """Yield the fields for which a server-side apply fails, or may fail."""
        is_careful = self._tool.stops_at_conflicts and not self.method.forces_conflicts
        if not (self._known_server_side and is_careful):
            return
        for field in self.overwrites:
            names = (
                name for name, each in self._foreign.items() if field in self._overwritten(each)
            )
            why = (
                f"belongs to {next(names, 'another client')}, so the apply needs --force-conflicts"
            )
            yield InvalidField(field, why, fault=ValidationFault.CONFLICT)
        is_known = self._managers or self._own is not None or self.last is not None
        if self._tool is KUBECTL and not (is_known or self.overwrites):
            every = {_SPEC: fields_of(self.live.get("spec"), self._schema.of("spec"))}
            for field in self._overwritten(every):
                why = "may belong to another client, and then the apply needs --force-conflicts"
                yield InvalidField(field, why, is_certain=False, fault=ValidationFault.CONFLICT)
                break


def _settings_of_pods(shape: Any, live: Any, stated: Any, *, removes: bool) -> Fields:
    """Return the fields of an operator's resource that its manifest is taken to replace.

    These are the lists and the settings of pods that it states, or with `removes` all of them. A
    single value may be a default, and stays.
    """
    if not isinstance(shape, dict):
        return fields_of(live, ANY)
    fields = {}
    for key, part in live.items() if isinstance(live, dict) else ():
        new = stated.get(key) if isinstance(stated, dict) else None
        if key in shape and not isinstance(shape[key], Scalar) and (removes or new is not None):
            fields[f"f:{key}"] = _settings_of_pods(shape[key], part, new, removes=removes)
    return fields
