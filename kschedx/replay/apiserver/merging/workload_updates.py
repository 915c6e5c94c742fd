"""What a new spec changes in a stored workload, and above all whether its pod template changes.

All fields matter here, even those that scheduling ignores. For example, a changed environment
variable starts a rollout. A file from `kschedx snapshot` lacks such fields; "saved" below means
reduced to the fields that such a file has. Changes to the others are then found by comparing the
manifest with the previously applied one.
"""

from typing import Any, Final, NamedTuple

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, field, replace
from kschedx.model.api.change import as_revision
from kschedx.model.api.convert import convert
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.quantity import canonical_quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.kruise import IN_PLACE, IN_PLACE_FIELDS
from kschedx.model.api.workloads.workload import RESTARTED_AT, Workload
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.stored_template import changed_fields, normalize_spec
from kschedx.model.snapshot.allow_list import apply_allow_list, apply_older_allow_list
from kschedx.model.snapshot.coverage import Omission
from kschedx.model.snapshot.snapshot import Snapshot

_SAVED_LATER: Final = frozenset(
    {"activeDeadlineSeconds", "backoffLimitPerIndex", "podFailurePolicy"}
)
"""The fields of a Job that older snapshot files may lack.

A workload with saved start settings is from a file that is new enough to have them.
"""


class _ChangedFields(NamedTuple):
    """The names of the fields that differ between two specs of a workload."""

    outside_template: set[str]
    in_template: set[str]


class WorkloadUpdate(Record):
    """A stored workload with a new spec."""

    item: Object
    """The workload after the apply, with defaults.

    If the apply changes nothing, this is the stored workload itself.
    """
    fields: frozenset[str] = frozenset()
    """Names of the fields in the workload's spec that change, such as "template"."""
    template_fields: tuple[str, ...] = ()
    """Names of the fields in the pod template that change, such as "env"."""
    compared_specs: tuple[tuple[Value, Value], ...] = ()
    """The pairs of an old and a new spec whose comparison gave `fields`."""
    manifest_spec: Value = field(default_factory=dict)
    """The spec as the manifest has it."""


def update_of(before: Object, live: Value, spec: Value, release: Release) -> WorkloadUpdate:
    """Return the update of the workload `before` from its stored spec `live` to `spec`."""
    after: Any = apply_defaults(convert({"spec": spec}, type(before)), release)
    changed = _compare_specs(before, live, spec)
    return _build_update(before, after.spec, changed, ((live, spec),), spec)


def update_of_saved(
    before: Object,
    spec: Value,
    manifests: tuple[Value | None, Value],
    cluster: Snapshot,
    release: Release,
) -> WorkloadUpdate:
    """Return the update of a workload of which a snapshot file has only some fields.

    `spec` is the merged spec, with those fields. `manifests` has the spec of the last manifest, or
    None if that is unknown, and the spec of the new manifest.
    """

    def saved_specs(old: Object, new: Object) -> tuple[Value, Value]:
        if cluster.coverage.lacks(
            Omission.INJECTOR_ANNOTATIONS
        ):  # The file is from an older kschedx, which saved less.
            old = apply_older_allow_list(old)
            new = apply_older_allow_list(new)
        return _saved_spec(old), _saved_spec(new)

    kind = type(before)
    last_spec, manifest_spec = manifests
    after: Any = apply_allow_list(apply_defaults(convert({"spec": spec}, kind), release))
    stored_and_merged = saved_specs(before, after)
    compared_specs = [stored_and_merged]
    changed = _compare_specs(before, *stored_and_merged)

    if last_spec is not None:
        # The saved fields were compared with the stored workload, which is more reliable. So add
        # only those differences between the manifests that do not show in their saved fields.
        compared_specs.append((last_spec, manifest_spec))
        in_manifests = _compare_specs(before, last_spec, manifest_spec)
        last_workload = convert({"spec": last_spec}, kind)
        new_workload = convert({"spec": manifest_spec}, kind)
        in_saved = _compare_specs(before, *saved_specs(last_workload, new_workload))
        covered = in_saved.outside_template
        if before.metadata.facts.start_settings is None:
            covered = covered - _SAVED_LATER  # `as_saved` has left these out of the merged spec.
        changed = _ChangedFields(
            changed.outside_template | (in_manifests.outside_template - covered),
            changed.in_template | (in_manifests.in_template - in_saved.in_template),
        )
    return _build_update(before, after.spec, changed, tuple(compared_specs), manifest_spec)


def _build_update(
    before: Object,
    typed_spec: Any,
    changed: _ChangedFields,
    compared_specs: tuple[tuple[Value, Value], ...],
    manifest_spec: Value,
) -> WorkloadUpdate:
    template_fields = tuple(sorted(changed.in_template))
    fields = changed.outside_template
    if template_fields:
        fields = fields | {"template"}
    item = _with_spec(before, typed_spec, template_fields)
    return WorkloadUpdate(item, frozenset(fields), template_fields, compared_specs, manifest_spec)


def as_saved(manifest: Object, stated: Value, stored: Object) -> Value:
    """Return a manifest's spec with only the fields that a snapshot file has for `stored`.

    `manifest` is the typed workload, and `stated` is its spec as it is written.
    """
    spec: Value = _with_empty_fields(_saved_spec(manifest), stated)
    is_from_older_snapshot = stored.metadata.facts.start_settings is None
    if is_from_older_snapshot:  # such a file lacks these fields, or parts of them
        return {name: part for name, part in spec.items() if name not in _SAVED_LATER}
    return spec


def _saved_spec(item: Object) -> Value:
    """Return the object's spec with only the fields that `kschedx snapshot` saves."""
    return as_document(apply_allow_list(item)).get("spec") or {}


def _with_empty_fields(saved: Any, stated: Any) -> Any:
    """Copy the empty values (null, 0, false) of a manifest's spec back into its trimmed form.

    `stated` is the spec as written. `saved` is the same spec as a snapshot file stores it, without
    empty values. They are needed because a manifest uses them to reset a field.
    """
    if isinstance(stated, list) and isinstance(saved, list) and len(saved) == len(stated):
        return list(map(_with_empty_fields, saved, stated, strict=False))
    if not isinstance(stated, dict) or not isinstance(saved, dict):
        return saved
    restored = dict(saved)
    for name, stated_value in stated.items():
        if name in saved and stated_value is not None:
            restored[name] = _with_empty_fields(saved[name], stated_value)
        elif not stated_value:
            restored[name] = stated_value
        elif nested_empty_fields := _with_empty_fields({}, stated_value):
            restored[name] = nested_empty_fields
        elif name == "annotations":
            # None of them is saved. Without the map, a merge would remove those of others too.
            restored[name] = {}
    return restored


def _compare_specs(item: Object, old: Value, new: Value) -> _ChangedFields:
    """Return the fields that differ between two specs of the workload `item`."""
    # A Deployment compares quantities by amount. For a StatefulSet, 1Gi differs from 1073741824.
    compares_amounts = isinstance(item, Workload) and item.compares_amounts
    normalize_quantity = to_nano if compares_amounts else canonical_quantity
    template_paths = item.template_paths if isinstance(item, Workload) else Workload.template_paths
    in_template: set[str] = set()
    for path in template_paths:
        in_template.update(
            changed_fields(value_at(old, path) or {}, value_at(new, path) or {}, normalize_quantity)
        )
    old_spec = normalize_spec(old)
    new_spec = normalize_spec(new)
    names = (old_spec.keys() | new_spec.keys()) - {"template"}
    outside_template = {name for name in names if old_spec.get(name) != new_spec.get(name)}
    return _ChangedFields(outside_template, in_template)


def _with_spec(before: Any, spec: Any, template_fields: tuple[str, ...]) -> Object:
    """Return the stored workload with a new spec.

    Its pod template differs from the stored one if and only if `template_fields` is not empty.
    """
    item = replace(before, spec=spec)
    if isinstance(item, Workload) and (template_fields or item.templates != before.templates):
        if not template_fields:
            item = item.with_templates_of(before)
        else:
            item = _with_restart_of(before, item)
            if [*map(as_revision, item.templates)] == [*map(as_revision, before.templates)]:
                # Only fields that the typed template lacks have changed, so mark it as different.
                item = item.with_template_facts(changed_fields=template_fields)
        # OpenKruise can update a pod in place, but only for some fields, such as the image.
        if item.pod_update_policy in IN_PLACE and not IN_PLACE_FIELDS.issuperset(template_fields):
            item = item.with_template_facts(has_unseen_change=True)
    result: Object = before if item.spec == before.spec else item
    return result


def _with_restart_of(before: Workload, item: Workload) -> Workload:
    """Keep the fact of a simulated restart for as long as a template has its annotation."""
    restart = before.template.metadata.facts.restart

    def with_kept_restart(template: PodTemplate) -> PodTemplate:
        is_kept = template.metadata.annotations.get(RESTARTED_AT) == restart
        return with_facts(template, restart=restart) if is_kept else template

    return item.with_each_template(with_kept_restart) if restart else item
