"""Patches of objects that the user's change depends on, but does not write.

Suppose that a manifest moves a container's port, and the Service is not in that manifest. No edit
of the manifest can then correct the Service. So the fix has a `kubectl patch`, which runs before
the change if it breaks nothing by itself, and otherwise right after it.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final, Self

from kschedx.advice.edits.edit import Edit, Step
from kschedx.advice.edits.rollback import CorrectChange
from kschedx.advice.kubectl.as_written import ITEM_KEYS
from kschedx.advice.kubectl.diffs import Diff, changed_keys, diff_of, source_row
from kschedx.advice.trials.as_printed import PAUSE_SECONDS
from kschedx.base.nested_values import split_pointer, with_field
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.deploy.link_ends import document_of_link_end
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.changes.deploy.simulated import ScriptRun
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.repairs import FieldValue
from kschedx.model.api.json_patch import Operation, diff_documents
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.command_line import NO_COMMAND, CommandLine
from kschedx.model.cluster.wording.printed_commands import patch_command
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import find_object, operator_of
from kschedx.model.snapshot.kinds import LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Stored, Write
from kschedx.rows.row import Label, Row

_FIELD_MANAGER: Final = "kubectl-patch"


class ObjectPatch(Record):
    """New values for some fields of an object in the cluster."""

    item: Object
    old_document: Any
    new_document: Any
    follows_change: bool = False
    """Whether the patch is to be made after the user's change, and not before it."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"ObjectPatch({self.name}, {self.follows_change})"

    @classmethod
    def of(cls, values: Sequence[FieldValue], result: ChangeResult) -> Self | None:
        """Create the patch with these values of one object; None if it would change nothing."""
        stored = stored_version(values[0].object, result)
        if stored.typed_object is None:
            return None
        patch = cls(stored.typed_object, stored.document, with_values(stored.document, values))
        return patch if patch.operations and patch.command else None

    @property
    def name(self) -> ObjectName:
        return ObjectName.of(self.item)

    @property
    def operations(self) -> tuple[Operation, ...]:
        return tuple(diff_documents(self.old_document, self.new_document))

    @property
    def command(self) -> CommandLine:
        return patch_command(*self.name.as_tuple, tuple(self._guarded_operations()))

    def _guarded_operations(self) -> Iterator[Operation]:
        """Yield the operations, with tests that fail if a list's item is no longer at its index."""
        for operation in self.operations:
            keys = split_pointer(operation["path"])
            if operation["op"] != "add" and any(map(str.isdecimal, keys)):
                old_value = self.old_document
                for key in keys:
                    old_value = old_value[int(key) if isinstance(old_value, list) else key]
                yield {"op": "test", "path": operation["path"], "value": old_value}
            yield operation

    @property
    def diff(self) -> Diff:
        return diff_of_values(self.name, self.old_document, self.new_document)

    def complete_step(self, step: Step, cluster: Snapshot) -> Step:
        """Return `step` with this patch.

        The step has no command if the object's owner would undo it, or if the cluster is assumed.
        """
        operated = operator_of(self.item)
        source = managed_by(self.item, cluster)
        is_undone = operated is not None or (source is not None and source.may_revert_patches)
        return replace(
            step,
            target=ObjectIdentity.of(self.item),
            patch=self.operations,
            command=NO_COMMAND if is_undone or cluster.is_invented else self.command,
            owner=str(operated or ""),
            deployed_by=source.name if source else "",
        )

    def rows(self, cluster: Snapshot) -> Iterator[Row]:
        """Yield where to make the change so that it lasts, and what it costs."""
        name = without_api_group(self.name)
        operated = operator_of(self.item)
        source = managed_by(self.item, cluster)
        if operated:
            where = f"change custom resource {operated}, which manages the {name.kind}"
            yield Row(Label.IN_GIT, where)
        elif source:
            yield source_row(source)
        repeats_command = not (operated or source or cluster.is_invented)
        yield replace(self.diff.row, is_detail=repeats_command)
        if self.follows_change:
            yield Row(Label.HARM, f"the risk lasts from your change until {name} is changed too")
        if isinstance(self.item, Workload):
            yield Row(Label.HARM, f"starts a rollout of {name}")


class CompleteChange(CorrectChange):
    """An edit that makes other fields follow the user's change, also in objects outside it."""

    patches: tuple[ObjectPatch, ...] = ()
    """The patches of the objects that the change does not write."""
    restores_values: bool = False
    """Whether all the values are those from before the change, which is then a slip."""

    def __hash__(self) -> int:
        return hash(self.clause)  # a document has no hash


def diff_of_values(name: ObjectName, old: Any, new: Any) -> Diff:
    """Return the diff of two versions of an object, with no field beside the changed ones."""
    return diff_of(f"{without_api_group(name).kind} {name.name}", *_only_differences(old, new))


def _only_differences(old: Any, new: Any) -> tuple[Any, Any]:
    """Remove the fields that a changed mapping keeps, apart from those that identify it.

    A diff shows a short item of a list whole, and a monitor's `path` may have a token in it.
    """
    if old == new:
        return old, new
    if isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        items = list(map(_only_differences, old, new, strict=False))
        return [item for item, _ in items], [item for _, item in items]
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return old, new
    kept = {*changed_keys(old, new), *ITEM_KEYS, "port"}
    pairs = {key: _only_differences(old.get(key), new.get(key)) for key in kept}
    return (
        {key: pairs[key][0] for key in old if key in kept},
        {key: pairs[key][1] for key in new if key in kept},
    )


def patches_of(edit: Edit) -> tuple[ObjectPatch, ...]:
    """Return the patches that an edit makes beside the user's change; usually none."""
    return edit.patches if isinstance(edit, CompleteChange) else ()


def rows_on_patches(patches: Sequence[ObjectPatch], cluster: Snapshot) -> tuple[Row, ...]:
    """Return the rows of all patches, each once."""
    return tuple(dict.fromkeys(row for patch in patches for row in patch.rows(cluster)))


def stored_version(name: ObjectName, result: ChangeResult) -> Version:
    """Return an object as the cluster has it before the change; NO_VERSION if it is not known."""
    cluster = result.before
    server = Server(cluster, result.control_plane.server)
    if link_end := LINK_END_BY_NAME.get(name.kind):
        item = cluster.get(link_end.type, link_end.key(name.name, name.namespace))
        return Version(item, document_of_link_end(item, server)) if item else NO_VERSION
    item = find_object(ObjectIdentity(*name.as_tuple), cluster)
    return Version(item, server.document(item)) if item else NO_VERSION


def with_values(document: Any, values: Sequence[FieldValue]) -> Any:
    """Return a copy of an object's plain values, with these values in it."""
    for value in values:
        document = with_field(document, value.path, value.value)
    return document


def script_with_patches(script: ScriptRun, patches: Sequence[ObjectPatch]) -> ScriptRun:
    """Return the user's script between the commands of the patches, as they are printed."""
    if later := [patch.command for patch in patches if patch.follows_change]:
        commands = read_script(" && ".join(later)).commands
        script = script.with_action(afterwards=(*script.action.afterwards, *commands))
    if earlier := [patch.command for patch in patches if not patch.follows_change]:
        first = script.with_action(script=read_script(" && ".join(earlier)))
        script = script.preceded_by(first, PAUSE_SECONDS)
    return script


def send_patches(patches: Sequence[ObjectPatch], server: Server) -> list[Write]:
    """Make the patches in a simulated API server, and return its answers."""
    writes: list[Write] = []
    for patch in patches:
        if patch.name.kind in LINK_END_BY_NAME:  # the server does not track these kinds
            old, new = Version(None, patch.old_document), Version(None, patch.new_document)
            writes.append(Stored(old, new, RequestedObject.of(patch.item)))
        else:
            writes.append(server.update(patch.item, patch.new_document, _FIELD_MANAGER))
    return writes
