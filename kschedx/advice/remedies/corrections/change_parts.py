"""Splits the user's change into parts that can be taken back one by one.

A part is one changed field, or a whole write or deletion. For example, an apply that changes a
Deployment's image and its nodeSelector has two parts. The search for what causes a risk assesses
the change again without some of its parts. A `Write` is one request to the API server, with the
object before and after it.

A write's `fields_to_correct` are its fields that the API server refuses or drops. Such a field has
`meant` if it is known where it belongs. `write.requested_object.manifest` is the user's manifest,
if there is one.
"""

import json
import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, Self

from kschedx.base.addresses import hide_in_addresses
from kschedx.base.caching import cached_for_last
from kschedx.base.nested_values import (
    Address,
    is_list_segment,
    items_before,
    leaves_in,
    path_from_segments,
    value_at,
    with_field,
)
from kschedx.base.record import Record, replace
from kschedx.base.similar import likely_intended_name
from kschedx.base.work import Allowance, SearchKind, Units, charge_ahead
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.deploy.simulated import SimulatedScript
from kschedx.changes.deploy.treatments import Treatment, treatment_at
from kschedx.model.api.convert import WrittenScalar
from kschedx.model.api.kept_fields import completed, has_fields, is_kept, is_kept_whole
from kschedx.model.api.schema import Schema, Value
from kschedx.model.api.validation import InvalidField, ValidationFault, format_path
from kschedx.model.cluster.startup.existing_names import NamingField
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.revisions import may_show
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME, Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.yaml_values import documents
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.objects.named import kind_of_manifest
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.validation.fields import with_other_quotes
from kschedx.replay.apiserver.write import Deleted, Write, schema_in

_MAX_VALUE_LENGTH: Final = 60
"""A value with more characters than this is not quoted in a sentence."""
_MOUNT_KEYS: Final = ("name", "devicePath", "mountPropagation")
"""The fields of a mount that hold no secret, besides those that any pod template may show."""
_POD_SPEC_PATH: Final = ("spec", "template", "spec")


class ChangePart(Record, dict=True):
    """A field that a request changes. Without a path, it is the whole request."""

    write: Write
    line: int = 0
    """The line of the user's script that sends the request."""
    path: Address[str] = ()
    old_value: Any = None
    """The field's value before the change; None if the change adds the field."""
    is_old_known: bool = True
    """False for the part that stands for the fields whose earlier values the input lacks."""
    renamed: FieldChange | None = None
    """The removed key of the same mapping, if this added key takes its place; otherwise None."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"ChangePart({self.object_name}, {self.line}, {self.path})"

    @property
    def object_name(self) -> ObjectName:
        return self.write.name

    @property
    def shown_name(self) -> ObjectName:
        """The object's name for sentences. Kinds such as HTTPRoute need no API group there."""
        name = self.object_name
        return without_api_group(name) if name.kind in LINK_END_BY_NAME else name

    @property
    def key(self) -> tuple[ObjectName, int, Address[str]]:
        return self.object_name, self.line, self.path

    @cached_property
    def new_value(self) -> Any:
        """The field's value after the change; None if the change removes the field."""
        manifest = self.write.requested_object and self.write.requested_object.manifest
        # What the server cannot read is missing from `after`, so only the manifest has it.
        is_malformed = self.write.validation.is_malformed
        has_unreadable_fields = is_malformed or bool(_unreadable_fields(self.write))
        document = manifest if manifest and has_unreadable_fields else self.write.after.document
        return value_at(document, self.path) if document else None

    @property
    def requoted_value(self) -> Any:
        """The new value with its YAML quotes added or removed, such as "3" for 3; or None.

        A value that gets quotes keeps its spelling in the file, such as "yes" or "1.10".
        """
        requoted = with_other_quotes(self.new_value)
        file = self.write.requested_object and self.write.requested_object.file
        if not (file and isinstance(requoted, str)):
            return requoted
        all_documents = documents(file.text, file.name, as_written=True)
        manifest = next((each.value for each in all_documents if each.line == file.line), None)
        value = value_at(manifest, self.path)
        spelling = value.text if isinstance(value, WrittenScalar) else value
        return spelling if isinstance(spelling, str) else requoted

    @property
    def is_deletion(self) -> bool:
        return not self.path and isinstance(self.write, Deleted)

    @property
    def is_addition(self) -> bool:
        return self.old_value is None and self.renamed is None

    @property
    def may_hide_old_value(self) -> bool:
        """Whether the part only looks like an addition, because a snapshot file lacks its field."""
        write = self.write
        is_partial = write.before.known_fields is Knowledge.SNAPSHOT_ONLY and not write.last_applied
        if not (is_partial and self.is_addition) or self.is_unknown_field:
            return False
        return not is_kept(type(write.before.typed_object), self.path)

    @property
    def is_typo(self) -> bool:
        """Whether the new value looks like a misspelling of the old one."""
        old = self.old_value
        new = self.new_value
        return (
            isinstance(old, str) and isinstance(new, str) and bool(likely_intended_name(new, [old]))
        )

    @property
    def moves_port(self) -> bool:
        """Whether the part is a port of a container or a Service that takes another's place."""
        return self.renamed is not None and self.path[-2:-1] == ("ports",)

    @cached_property
    def old_and_new_text(self) -> tuple[str, str] | None:
        """The port, name or other single value before and after the change; None if it has none."""
        if self.renamed and self.moves_port:
            return self.renamed.path[-1].strip("[]"), self.path[-1].strip("[]")
        values = self.old_value, self.new_value
        if all(isinstance(value, str | int) for value in values):
            return str(self.old_value), str(self.new_value)
        return None

    @property
    def field(self) -> str:
        """The path as text for the user. In a pod template, it starts within the pod's spec."""
        return _field_name(self.path)

    @cached_property
    def treatment(self) -> Treatment:
        """What the assessment makes of this field, such as whether its effect is simulated."""
        default = Treatment.SIMULATED if self.write.after.typed_object else Treatment.ASSUMED
        return treatment_at(schema_in(self.write.after.document), self.path, default)

    @property
    def is_unknown_field(self) -> bool:
        """Whether the part is a field that the object's schema lacks, or is inside one."""
        return any(
            mistake.fault is ValidationFault.UNKNOWN_FIELD
            and _is_within(self.path, path_from_segments(mistake.path))
            for mistake in self.write.validation.fields_to_correct
        )

    def schema_at(self, path: Address[str]) -> Schema:
        """Return the schema of a field of the part's object."""
        schema = schema_in(self.write.after.document)
        for segment in path:
            schema = (
                schema.item_schema if is_list_segment(segment) else schema.field_schema(segment)
            )
        return schema

    def value_as_text(self, value: Any) -> str:
        """Return a value of this field as short text; empty if it is long or may be secret."""
        text = value if isinstance(value, str) else json.dumps(value, default=str)
        text = hide_in_addresses(text)
        return text if self.may_show(value) and 0 < len(text) <= _MAX_VALUE_LENGTH else ""

    def may_show(self, value: Any) -> bool:
        """Return whether a value of this field can be printed, as nothing in it may be secret."""
        named = self.write.requested_object
        is_malformed = self.write.validation.is_malformed
        if is_malformed and isinstance(self.new_value, bool) and not (named and named.file):
            return False  # it is not known whether the user wrote true, yes or on
        document = self.write.after.document or dict((named and named.manifest) or {})
        return all(is_safe_to_show(document, *leaf) for leaf in leaves_in(value, self.path))

    def is_only_part_of_old(self, path: Address[str], value: Any) -> bool:
        """Return whether `value` is the earlier one at `path`, but may lack some of its fields.

        That is enough for a simulation, but the user must not be told to write it.
        """
        if value is None:
            return path == self.path and self.may_hide_old_value
        before = self.write.before
        is_old = value == (self.renamed.old if self.renamed else self.old_value)
        if not (is_old and has_fields(value) and before.known_fields is Knowledge.SNAPSHOT_ONLY):
            return False
        if value_at(self.write.last_applied, path) is not None:
            return False
        return not is_kept_whole(type(before.typed_object), schema_in(before.document), path)

    def undoing_corrections(self) -> tuple[FieldCorrection, ...]:
        """Return the corrections that undo this part. A renamed key also gets its old name back."""
        restore = self._restoring(self.path, self.old_value)
        if self.renamed is None:
            return (restore,)
        return self._restoring(self.renamed.path, self.renamed.old), restore

    def _restoring(self, path: Address[str], value: Any) -> FieldCorrection:
        """Return the correction that writes an earlier value. A list item gets its earlier place.

        The order matters: init containers run in it, and a variable can use only earlier ones.
        """
        correction = FieldCorrection(self.object_name, self.line, path, value)
        if value is None or not (path and is_list_segment(path[-1])):
            return correction
        predecessors = items_before(self.write.last_applied, path)
        if predecessors is None:
            predecessors = items_before(self.write.before.document, path)
        return replace(correction, predecessors=predecessors)

    def children(self) -> list[Self]:
        """Return a part for each field of an added mapping. One of them alone may be to blame."""
        new = self.new_value
        if not (isinstance(new, dict) and self.path and self.is_addition):
            return []
        return [replace(self, path=(*self.path, key)) for key in new]

    def wrong_names(self, cluster: Snapshot) -> Iterator[NamingField]:
        """Yield the part's new values that should name something in the cluster, but do not."""
        old_leaves = set(leaves_in(self.old_value, self.path))
        for path, value in leaves_in(self.new_value, self.path):
            naming_field = NamingField(
                self.write.after.document, path, self.object_name.namespace, cluster
            )
            if (path, value) not in old_leaves and naming_field.is_dangling:
                yield naming_field

    def refused_fields(self) -> Iterator[tuple[Self, str]]:
        """Yield each field within this part that the server refuses, and the value likely meant.

        That value is empty unless the server's message lists a similar one.
        """
        mistakes = self.write.validation.fields_to_correct
        refusals = [(path_from_segments(mistake.path), mistake.why) for mistake in mistakes]
        in_part = [(path, why) for path, why in refusals if path and _is_within(path, self.path)]
        charge_ahead(Units.FIELD_PASSED * len(refusals) * (len(in_part) + 1))
        for path, why in in_part:
            refused = self.subpart_at(path)
            value = refused.new_value
            # The allowed values are the message's capitalized words, such as Recreate or TCP.
            allowed = set(re.findall(r"[A-Z][a-z]\w+|\b[A-Z]{3,}", why)) - {str(value)}
            yield refused, likely_intended_name(value, allowed) if isinstance(value, str) else ""

    def subpart_at(self, path: Address[str]) -> Self:
        """Return the part for a field within this one."""
        old = value_at(self.old_value, path[len(self.path) :])
        return self if path == self.path else replace(self, path=path, old_value=old, renamed=None)


def _field_name(path: Address[str]) -> str:
    """Return the path as text, without the segments that lead to the spec of a pod template."""
    for start in range(len(path)):
        end = start + len(_POD_SPEC_PATH)
        if path[start:end] == _POD_SPEC_PATH:
            return format_path(path[end:])
    return format_path(path)


def is_safe_to_show(document: Value, path: Address[str], value: Any) -> bool:
    """Return whether the single value at `path` in a manifest cannot be a secret."""
    kind = kind_of_manifest(str(document.get("apiVersion")), str(document.get("kind")))
    # In a kind that kschedx does not read, or reads only for some names, any value may be secret.
    # Only the labels mean the same in all kinds.
    if not isinstance(kind, Kind) or kind.only_names:
        return path[:-1] == ("metadata", "labels") and may_show(format_path(path[1:]), value)
    treatment = treatment_at(schema_in(document), path, Treatment.ASSUMED)
    is_field_of_port = path[-3:-2] == ("ports",)  # as in ("ports", "[0]", "name")
    is_mounted_volume = (
        path[-3:-2] in (("volumeMounts",), ("volumeDevices",)) and path[-1] in _MOUNT_KEYS
    )
    is_harmless = is_field_of_port or is_mounted_volume or path[-2:] == ("emptyDir", "medium")
    return treatment is Treatment.SIMULATED or is_harmless or may_show(_field_name(path), value)


def parts_of(write: Write, line: int = 0) -> list[ChangePart]:
    """Return the parts of one request. It is one part if its fields exceed the work limit."""
    whole = ChangePart(_with_written_fields(write), line)
    with Allowance(SearchKind.BLAME):
        return _split(whole)
    # An `Allowance` ends its block early, and without an error, once its work is used up.
    return [whole]


def _with_written_fields(write: Write) -> Write:
    """Return the write with the fields of its two manifests that a snapshot file would lack."""
    if write.before.known_fields is not Knowledge.SNAPSHOT_ONLY or not write.after.document:
        return write
    manifest = write.requested_object and write.requested_object.manifest
    old = completed(write.before.document, write.last_applied)
    new = completed(write.after.document, dict(manifest) if manifest else None)
    return replace(
        write, before=replace(write.before, document=old), after=replace(write.after, document=new)
    )


def _split(whole: ChangePart) -> list[ChangePart]:
    """Return a part for each changed field of a request. A new object and a deletion stay whole."""
    write = whole.write
    unreadable = [
        replace(whole, path=path_from_segments(invalid.path))
        for invalid in _unreadable_fields(write)
    ]
    charge_ahead(Units.FIELD_PASSED * len(unreadable) ** 2)
    if write.is_unchanged:
        return unreadable
    if not (write.before.document and write.after.document):
        return [whole, *unreadable]

    segment_count = sum(len(change.path) for change in write.changes)
    charge_ahead(Units.FIELD_PASSED * segment_count * len(write.changes))
    paths = dict.fromkeys(_path_of_part(change, write) for change in write.changes)
    changed = [
        replace(whole, path=path, old_value=_old_value(path, write))
        for path in paths
        if not _is_assumed_source(path, write)
    ]
    parts = _with_renamed_keys(changed)
    if not write.is_fully_compared:
        # The request may also change fields whose earlier values are not known.
        parts.append(replace(whole, is_old_known=False))
    parts += [part for part in unreadable if part.path not in paths]
    return parts


def _is_assumed_source(path: Address[str], write: Write) -> bool:
    """Return whether a changed field is only the default of a volume without a known source."""
    documents = write.before.document, write.after.document
    return path[-1] == "emptyDir" and all(value_at(each, path) is None for each in documents)


def _unreadable_fields(write: Write) -> list[InvalidField]:
    """Return the fields that do not fit the schema: unknown, misplaced, mistyped or superfluous.

    The server cannot read them, so they do not appear among `write.changes`.
    """
    return [
        mistake
        for mistake in write.validation.fields_to_correct
        if mistake.meant or mistake.is_superfluous or mistake.fault is ValidationFault.UNKNOWN_FIELD
    ]


def script_parts(run: SimulatedScript) -> list[ChangePart]:
    """Return the parts of all requests that a script sends, also of those that are refused."""
    return [
        part
        for end in run.command_ends
        for write in end.request.sent_writes
        for part in parts_of(write, end.command.line)
    ]


def _changes_within(path: Address[str], write: Write) -> Sequence[FieldChange]:
    return _changes_by_outer_path(write).get(path, ())


@cached_for_last
def _changes_by_outer_path(write: Write) -> Mapping[Address[str], Sequence[FieldChange]]:
    """Return the changed fields of a write under their own paths, and under each that has them."""
    changes: dict[Address[str], list[FieldChange]] = {}
    for change in write.changes:
        for length in range(len(change.path) + 1):
            changes.setdefault(change.path[:length], []).append(change)
    return changes


def _is_within(path: Address[str], outer: Address[str]) -> bool:
    return path[: len(outer)] == outer


def _path_of_part(change: FieldChange, write: Write) -> Address[str]:
    """Return the path of the part that a changed field belongs to.

    That is the outermost field that is added, removed or replaced as a whole. For example, all the
    fields of a new container are one part.
    """
    schema = schema_in(write.after.document)
    for length, segment in enumerate(change.path, 1):
        path = change.path[:length]
        # In a list, these are the fields that identify an item, such as a container's name.
        merge_keys = schema.keys
        schema = schema.item_schema if is_list_segment(segment) else schema.field_schema(segment)
        inner_changes = _changes_within(path, write)
        if is_list_segment(segment):
            old_list = value_at(write.before.document, path[:-1]) or ()
            new_list = value_at(write.after.document, path[:-1]) or ()
            if not merge_keys and len(old_list) != len(new_list):
                return path[:-1]  # the indexes have shifted, so the whole list is one part
            # The item is another one if its key changes or, without keys, if its whole value does.
            identity_path = merge_keys[:1]
            if any(inner.path[length:] == identity_path for inner in inner_changes):
                return path
            # The volume had a source that the input lacks. Without the new one, it would have none.
            old_item = value_at(write.before.document, path)
            is_partial = write.before.known_fields is Knowledge.SNAPSHOT_ONLY
            if is_partial and schema.type == "Volume" and set(old_item or ()) == {"name"}:
                return path
        is_added = value_at(write.before.document, path) is None and all(
            inner.old is None for inner in inner_changes
        )
        if is_added or value_at(write.after.document, path) is None:
            return path
    return change.path


def _old_value(path: Address[str], write: Write) -> Any:
    """Return a field's value before the write; None if it had none.

    It is the value as the user wrote it, if the stored one only adds to that, as defaults do.
    """
    stored = value_at(write.before.document, path)
    written = value_at(write.last_applied, path)
    is_as_written = has_fields(written) and set(leaves_in(written)) <= set(leaves_in(stored))
    if is_as_written and stored is not None:
        return written
    if stored is None:  # only the comparison has it, as it fills in the defaults of a pod
        for change in _changes_within(path, write):
            stored = with_field(stored, change.path[len(path) :], change.old)
    return stored


def _with_renamed_keys(parts: Sequence[ChangePart]) -> list[ChangePart]:
    """Join an added and a removed key into one part, if their mapping or list has one of each."""
    part_by_path = {part.path: part for part in parts}
    for parent in {path[:-1] for path in part_by_path}:
        siblings = [part for part in parts if part.path[:-1] == parent]
        removed = [part for part in siblings if part.new_value is None]
        added = [part for part in siblings if part.old_value is None]
        # The fields of a pod's spec have nothing to do with each other, unless one is misspelt.
        is_in_pod_spec = parent[-len(_POD_SPEC_PATH) :] == _POD_SPEC_PATH
        is_pair = len(removed) == len(added) == 1 and removed[0] is not added[0]
        if is_pair and (added[0].is_unknown_field or not is_in_pod_spec):
            del part_by_path[removed[0].path]
            renamed = FieldChange(removed[0].path, removed[0].old_value, None)
            part_by_path[added[0].path] = replace(added[0], renamed=renamed)
    return list(part_by_path.values())
