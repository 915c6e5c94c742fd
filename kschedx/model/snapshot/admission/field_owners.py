"""Detection of the tool that applied a stored workload, and of the fields that it set.

To predict the next apply, kschedx must know who owns each field: an apply removes the fields that
the previous apply set and the new manifest omits. A live cluster shows the owners in labels,
annotations and managedFields. A file from `kschedx snapshot` has
`FieldOwners` instead, with the paths of the saved fields.

Throughout, `item` is a typed object, which has only the fields that kschedx reads, and `original`
is the same object as plain JSON values with all its fields, or None if those are not known. A tool
that `remembers_releases`, such as Helm, stores its previous manifests itself, and so does not use
kubectl's last-applied annotation.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object, with_facts
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import schema_of
from kschedx.model.api.struct import Struct
from kschedx.model.ecosystem.deploy_tools import (
    DEPLOY_TOOLS,
    EKS_MANAGER,
    UNKNOWN_TOOL,
    DeployTool,
    deploy_tool_of,
    saved_options,
)
from kschedx.model.snapshot.admission.field_sets import Fields, fields_of, paths_present_in, union
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS, BY_NAME, OTHER_APPLIED_KINDS
from kschedx.model.snapshot.snapshot import Snapshot

LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
CLIENT_SIDE_MANAGER: Final = "kubectl-client-side-apply"
"""The field manager of `kubectl apply` without --server-side."""


class _ManagerEntry(Struct, frozen=True):
    """An entry in metadata.managedFields."""

    manager: str = ""
    operation: str = ""
    time: str | None = None
    fields_v1: Fields = {}  # noqa: RUF012 - msgspec copies it

    @property
    def spec(self) -> Fields:
        """The fields below `spec` that the entry's manager owns."""
        spec: Fields = union([self.fields_v1]).get("f:spec", {})
        return spec


def applying_tool(owners: FieldOwners) -> DeployTool:
    """Return the deploy tool that has applied an object; UNKNOWN_TOOL if none is known."""
    return next((tool for tool in DEPLOY_TOOLS if tool.code == owners.by), UNKNOWN_TOOL)


def field_owners(item: Object, snapshot: Snapshot) -> FieldOwners:
    """Return the owners of the object's fields, as far as the snapshot shows them."""
    return field_owners_in(item, snapshot.original_document(item))


def deployer_of(item: Object, snapshot: Snapshot) -> FieldOwners:
    """Return a `FieldOwners` that identifies the object's deploy tool.

    This is cheaper than `field_owners`, because it does not work out who owns which field.
    """
    return _detect_deploy_tool(item, snapshot.original_document(item))


def _detect_deploy_tool(item: Object, original: dict[str, Any] | None) -> FieldOwners:
    if original is None and item.metadata.facts.field_owners is not None:
        return saved_owners(item)
    managers = {entry.manager for entry in _entries(original or {}) if entry.spec}
    deploy_tool = deploy_tool_of(item, managers)
    return FieldOwners(deploy_tool.code, eks_add_on=EKS_MANAGER in managers)


def fields_by_manager(original: dict[str, Any]) -> dict[str, Fields]:
    """Return the fields that each manager has set, in the whole object and not only in its spec."""
    by_manager: dict[str, Fields] = {}
    for entry in _entries(original):
        by_manager[entry.manager] = union([by_manager.get(entry.manager, {}), entry.fields_v1])
    return by_manager


def server_side_manager_of(original: dict[str, Any] | None) -> str:
    """Return the manager that has applied an object's selector server-side; empty if none has."""
    applies = (entry for entry in _entries(original or {}) if entry.operation == "Apply")
    return next((entry.manager for entry in applies if "f:selector" in entry.spec), "")


def field_owners_in(item: Object, original: dict[str, Any] | None) -> FieldOwners:
    """Return the owners of the fields in an object's spec.

    The fields of the last apply come from the first of these sources that exists: the managedFields
    entry of a server-side apply, kubectl's last-applied annotation, or the managedFields entries of
    a tool such as Helm.
    """
    owners = _detect_deploy_tool(item, original)
    if original is None and item.metadata.facts.field_owners is not None:
        return owners  # The snapshot file has the complete answer.
    tool = applying_tool(owners)
    entries = [(entry, spec) for entry in _entries(original or {}) if (spec := entry.spec)]
    tool_entries = [(entry, spec) for entry, spec in entries if entry.manager == tool.field_manager]
    is_client_side = not (tool.remembers_releases or _kubectl_went_server_side(entries))
    last_applied = _last_applied_fields(item) if is_client_side else None

    # Other managers apply server-side too, but only a few fields. So their entries are considered
    # only if there is no last-applied annotation, which says more.
    if tool_entries or last_applied is not None:
        applies = _server_side_applies(item, tool_entries)
    else:
        applies = _server_side_applies(item, entries)

    # A server-side apply takes over the fields in the last-applied annotation without a conflict,
    # so the client-side manager does not count as another owner.
    rivals = entries
    if not tool.remembers_releases and LAST_APPLIED in item.metadata.annotations:
        rivals = [(entry, spec) for entry, spec in entries if entry.manager != CLIENT_SIDE_MANAGER]

    # An old server-side entry does not count if a tool such as Helm has written client-side since.
    if applies and not (tool.remembers_releases and _last_write_was_update(original, tool)):
        # Of several applies, prefer the one that owns the selector.
        main_entry, owned = max(applies, key=lambda pair: "f:selector" in pair[1])
        others = union(spec for entry, spec in rivals if entry is not main_entry)
        return replace(owners, server_side=True, own=owned, others=others)
    if last_applied is not None:
        # The manager that writes the annotation has the selector, which cannot change.
        others = union(spec for _, spec in rivals if "f:selector" not in spec)
        return replace(owners, server_side=False, own=last_applied, others=others)
    if tool_entries and tool.remembers_releases:
        owned = union(spec for _, spec in tool_entries)
        others = union(spec for entry, spec in entries if entry.manager != tool.field_manager)
        return replace(owners, server_side=False, own=owned, with_defaults=True, others=others)
    return owners


def _server_side_applies(
    item: Object, entries: Iterable[tuple[_ManagerEntry, Fields]]
) -> list[tuple[_ManagerEntry, Fields]]:
    """Return the entries of server-side applies. For a workload, they must own template fields."""
    is_workload = isinstance(item, APPLIED_WORKLOADS)
    return [
        (entry, spec)
        for entry, spec in entries
        if entry.operation == "Apply" and ("f:template" in spec or not is_workload)
    ]


def _kubectl_went_server_side(entries: Iterable[tuple[_ManagerEntry, Fields]]) -> bool:
    """Return whether kubectl's last apply was server-side.

    The last-applied annotation cannot tell, because a server-side apply by kubectl keeps it.
    """
    applies: list[tuple[str, bool]] = []
    for entry, spec in entries:
        is_client_side = entry.manager == CLIENT_SIDE_MANAGER
        is_server_side = entry.manager == "kubectl" and entry.operation == "Apply"
        if is_client_side or (is_server_side and "f:selector" in spec):
            applies.append((entry.time or "", is_client_side))
    if not applies:
        return False
    _, last_was_client_side = max(applies)
    return not last_was_client_side


def _last_write_was_update(original: dict[str, Any] | None, tool: DeployTool) -> bool:
    """Return whether the tool's last write was client-side, which managedFields calls "Update".

    Helm repeats the method of its last write. The times must be compared, because the entry of an
    earlier server-side apply stays beside the entry of the update.
    """
    tool_entries = (
        entry for entry in _entries(original or {}) if entry.manager == tool.field_manager
    )
    writes = ((entry.time or "", entry.operation) for entry in tool_entries)
    _, last_operation = max(writes, default=("", ""))
    return last_operation == "Update"


def _entries(original: dict[str, Any]) -> Iterator[_ManagerEntry]:
    """Yield the entries of metadata.managedFields, skipping malformed ones."""
    entries = (original.get("metadata") or {}).get("managedFields")
    if not isinstance(entries, list):
        return
    for entry in entries:
        try:
            yield msgspec.convert(entry, _ManagerEntry)
        except msgspec.ValidationError:
            continue


def last_applied_manifest(item: Object) -> dict[str, Any] | None:
    """Return the manifest in kubectl's last-applied annotation; None if absent or unreadable."""
    try:
        return msgspec.json.decode(item.metadata.annotations.get(LAST_APPLIED, ""), type=dict)
    except msgspec.DecodeError, RecursionError:
        return None


def _last_applied_fields(item: Object) -> Fields | None:
    """Return the spec fields in kubectl's last-applied annotation; None if it cannot be read."""
    manifest = last_applied_manifest(item)
    if manifest is None:
        return None
    if kind := BY_NAME.get(item.kind_name):
        schema = schema_of(kind.api_version, kind.kind)
    else:
        schema = schema_of(str(manifest.get("apiVersion")), str(manifest.get("kind")))
    return union([fields_of(manifest.get("spec"), schema.field_schema("spec"))])


def saved_owners(item: Object) -> FieldOwners:
    """Return the owners that a snapshot file has for the object; empty ones if it has none."""
    owners = item.metadata.facts.field_owners or FieldOwners()
    # The union of a single set brings its keys into canonical form.
    owned = None if owners.own is None else union([owners.own])
    return replace(owners, by=applying_tool(owners).code, own=owned, others=union([owners.others]))


def with_field_owners(saved: Snapshot, source: Snapshot) -> Snapshot:
    """Give the applied objects in `saved` their field owners.

    `saved` is the reduced snapshot that will be written to a file. `source` is the snapshot that it
    was made from, which still shows the owners.
    """
    changed: list[Object] = []
    for kind in (*APPLIED_WORKLOADS, *OTHER_APPLIED_KINDS):
        for key, item in saved.all(kind).items():
            with_owners = _with_owners(item, source.all(kind)[key], source)
            if with_owners is not item:
                changed.append(with_owners)
    return saved.with_objects(changed)


def _with_owners(saved: Object, item: Object, source: Snapshot) -> Object:
    """Return `saved` with the field owners of `item`, its version in `source`, if any are known."""
    try:
        owners = field_owners(item, source)
    except RecursionError:
        return saved
    options = saved_options(item)
    # Without the original, the options may be incomplete, so those of `owners` stay as they are.
    if (options or owners.by) and source.original_as_read(item):
        owners = replace(owners, options=options)
    if owners == FieldOwners():
        return saved
    spec = as_document(saved).get("spec")
    # For claims and Services, only the spec's top level matters.
    if isinstance(item, OTHER_APPLIED_KINDS):
        spec = dict.fromkeys(spec or ())
    # Keep only the paths of fields that the file has.
    owned = None if owners.own is None else paths_present_in(owners.own, spec)
    others = paths_present_in(owners.others, spec)
    lacks_others = others.get("f:template") != owners.others.get("f:template")
    has_unsaved_others = owners.has_unsaved_others or lacks_others
    owners = replace(owners, own=owned, others=others, has_unsaved_others=has_unsaved_others)
    return with_facts(saved, field_owners=owners)


def with_deploy_tool(redacted: Object, item: Object, source: Snapshot) -> Object:
    """Give a redacted workload its deploy tool, but no field paths.

    `item` is the workload before redaction, in the snapshot `source`.
    """
    try:
        owners = deployer_of(item, source)
    except RecursionError:
        return redacted
    tool = FieldOwners(owners.by, eks_add_on=owners.eks_add_on)
    return redacted if tool == FieldOwners() else with_facts(redacted, field_owners=tool)


def possible_deploy_tools() -> Iterator[FieldOwners]:
    """Yield every value that `with_deploy_tool` can set."""
    for tool in (*DEPLOY_TOOLS, UNKNOWN_TOOL):
        for eks_add_on in (False, True):
            yield FieldOwners(tool.code, eks_add_on=eks_add_on)
