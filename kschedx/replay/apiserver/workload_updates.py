"""What a new spec changes in a stored workload.

All fields matter here, even those that scheduling ignores. For example, a changed environment
variable starts a rollout. A file from `kschedx snapshot` lacks such fields. Changes to them are
then found by comparing the manifest with the previously applied one.
"""

from typing import Any, Final, cast

from kschedx.base.record import Record, field, replace
from kschedx.base.words import join_names
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import canonical_quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.kruise import IN_PLACE, IN_PLACE_FIELDS, UNSEEN_CHANGE
from kschedx.model.api.workloads.workload import CHANGED_FIELDS, Workload
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.admission.start_settings import START
from kschedx.model.snapshot.admission.stored_template import changed_fields, normalize_spec
from kschedx.model.snapshot.admission.unread_fields import as_written
from kschedx.model.snapshot.allow_list import apply_allow_list, apply_older_allow_list
from kschedx.model.snapshot.files.convert import convert
from kschedx.model.snapshot.snapshot import Snapshot

_SAVED_LATER: Final = frozenset(
    {"activeDeadlineSeconds", "backoffLimitPerIndex", "podFailurePolicy"}
)
"""The fields of a Job that were added to snapshots together with `START`, or earlier."""


class Update(Record):
    """A stored workload with a new spec."""

    item: Object
    """The workload after the apply, with defaults.

    If the apply changes nothing, this is the stored workload itself.
    """
    fields: frozenset[str] = frozenset()
    """Names of the fields in the workload's spec that change, such as "template"."""
    template_fields: tuple[str, ...] = ()
    """Names of the fields in the pod template that change, such as "env"."""
    specs: tuple[tuple[Value, Value], ...] = ()
    """The pairs of an old and a new spec whose comparison gave `fields`."""
    stated: Value = field(default_factory=dict)
    """The spec as the manifest has it."""


def update_of(before: Object, live: Value, spec: Value, release: Release) -> Update:
    """Return the update that gives a workload a new spec in place of `live`."""
    after: Any = apply_defaults(convert({"spec": spec}, type(before)), release)
    return _update(before, after.spec, _changes(before, live, spec), ((live, spec),), spec)


def update_of_saved(
    before: Object,
    spec: Value,
    manifests: tuple[Value | None, Value],
    cluster: Snapshot,
    release: Release,
) -> Update:
    """Return the update of a workload of which a snapshot has only some fields.

    `spec` is the merged spec with those fields, and `manifests` are the last spec and the new one.
    """

    def saved(*items: Object) -> tuple[Value, Value]:
        old, new = map(apply_older_allow_list, items) if cluster.lacks_switches else items
        return _saved_spec(old), _saved_spec(new)

    kind = type(before)
    (last, stated) = manifests
    after: Any = apply_allow_list(apply_defaults(convert({"spec": spec}, kind), release))
    specs = [saved(before, after)]
    fields, inner = _changes(before, *specs[0])
    if last is not None:
        specs.append((last, stated))
        all_fields, all_inner = _changes(before, last, stated)
        seen, seen_inner = _changes(
            before, *saved(*(convert({"spec": s}, kind) for s in manifests))
        )
        if START not in before.metadata.annotations:
            seen -= _SAVED_LATER  # `as_saved` has left them out
        fields = fields | (all_fields - seen)
        inner = inner | (all_inner - seen_inner)
    return _update(before, after.spec, (fields, inner), tuple(specs), stated)


def _update(
    before: Object,
    spec: Any,
    changed: tuple[set[str], set[str]],
    specs: tuple[tuple[Value, Value], ...],
    stated: Value,
) -> Update:
    fields = changed[0]
    names = tuple(sorted(changed[1]))
    fields = fields | {"template"} if names else fields
    return Update(_with_spec(before, spec, names), frozenset(fields), names, specs, stated)


def as_saved(manifest: Object, stated: Value, stored: Object) -> Value:
    """Return a manifest's spec with only the fields that a saved snapshot can be compared with."""
    spec: Value = _with_empty_fields(_saved_spec(manifest), stated)
    if START not in stored.metadata.annotations:  # older snapshots lack these, or parts of them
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
        return list(map(_with_empty_fields, saved, stated))
    if not isinstance(stated, dict) or not isinstance(saved, dict):
        return saved
    found = dict(saved)
    for name, part in stated.items():
        if name in saved and part is not None:
            found[name] = _with_empty_fields(saved[name], part)
        elif not part:
            found[name] = part
        elif inner := _with_empty_fields({}, part):
            found[name] = inner
    return found


def _changes(item: Object, old: Value, new: Value) -> tuple[set[str], set[str]]:
    """Return the fields that differ between two specs of a workload.

    The result is a pair: the fields outside the pod template, and the fields inside it.
    """
    quantity = (
        to_nano if isinstance(item, Workload) and item.compares_amounts else canonical_quantity
    )
    inner = {
        name
        for path in (item if isinstance(item, Workload) else Workload).template_paths
        for name in changed_fields(_below(old, path), _below(new, path), quantity)
    }
    one = normalize_spec(old)
    other = normalize_spec(new)
    names = (one.keys() | other.keys()) - {"template"}
    return {name for name in names if one.get(name) != other.get(name)}, inner


def _below(spec: Any, path: tuple[str, ...]) -> Value:
    for name in path:
        spec = spec.get(name) or {}
    return cast("Value", spec)


def _with_spec(before: Any, spec: Any, template_fields: tuple[str, ...]) -> Object:
    """Return the stored workload with a new spec.

    Its pod template differs from the stored one if and only if `template_fields` is not empty.
    """
    item = replace(before, spec=spec)
    if isinstance(item, Workload) and (template_fields or item.templates != before.templates):
        if not template_fields:
            item = item.with_templates_of(before)
        elif [*map(as_written, item.templates)] == [*map(as_written, before.templates)]:
            item = item.with_template_annotation(CHANGED_FIELDS, join_names(template_fields))
        if item.pod_update_policy in IN_PLACE and not IN_PLACE_FIELDS.issuperset(template_fields):
            item = item.with_template_annotation(UNSEEN_CHANGE, "true")
    result: Object = before if item.spec == before.spec else item
    return result
