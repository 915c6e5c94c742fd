"""`NetChange`: the first and the last version of each object that a change writes or deletes.

A script may delete an object and create it again, and Helm does so with its hooks. What the change
takes away, and what its answer lists, follows only from the two ends.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.nested_values import mapping_or_empty, value_at
from kschedx.base.record import Record, replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE, LINK_END_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.merging.differences import FieldChange, differences
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import Knowledge, Version
from kschedx.replay.apiserver.write import Deleted, Refused, Write, schema_in

_HOOK_ANNOTATIONS: Final = frozenset({"helm.sh/hook", "argocd.argoproj.io/hook"})
_JUDGED_OTHERWISE: Final = frozenset(
    {"ClusterRoleBinding", "Namespace", "Node", "RoleBinding"}
    | {"ControllerRevision", "Endpoints", "EndpointSlice", "Event", "Lease", "PersistentVolume"}
    | {"HorizontalPodAutoscaler", "LimitRange", "PodDisruptionBudget", "ResourceQuota"}
    | {"MutatingWebhookConfiguration", "NetworkPolicy", "ValidatingWebhookConfiguration"}
)
"""The kinds that act on others, and whose loss is judged by what they have done."""


class NetChange(Record):
    """All that a change does to one object."""

    name: ObjectName
    """The object's name. Its `name` is empty for a command about all objects of a kind."""
    before: Version
    after: Version
    writes: Sequence[Write]
    """The accepted writes and deletions, in order."""

    @property
    def requested_object(self) -> RequestedObject:
        write = self.writes[-1]
        return write.requested_object or RequestedObject.of(write.item)

    @property
    def is_deleted(self) -> bool:
        return isinstance(self.writes[-1], Deleted)

    @property
    def is_unchanged(self) -> bool:
        """Whether each write is known to leave the object as it is."""
        return all(write.is_unchanged for write in self.writes)

    @property
    def has_pods(self) -> bool:
        """Whether the object is a pod or a workload."""
        return isinstance(self.after.typed_object or self.before.typed_object, Pod | PodOwner)

    @property
    def may_be_named(self) -> bool:
        """Whether other objects can need this one by its name."""
        return not (self.has_pods or self.name.kind in _JUDGED_OTHERWISE)

    @property
    def is_hook(self) -> bool:
        """Whether the object is a hook, which its tool may create anew or delete with each run."""
        manifests = (w.requested_object.manifest for w in self.writes if w.requested_object)
        annotations = (value_at(manifest, "metadata.annotations") for manifest in manifests)
        return any(_HOOK_ANNOTATIONS & mapping_or_empty(each).keys() for each in annotations)

    @property
    def field_changes(self) -> Sequence[FieldChange]:
        """The fields that differ in the end, or that an edit of an unread object sets."""
        versions = self.before, self.after
        if len(self.writes) > 1 and all(each.known_fields is Knowledge.WHOLE for each in versions):
            new = self.after.document
            return differences(self.before.document, new, schema_in(new))
        return [change for write in self.writes for change in write.changes]


def net_changes(result: ChangeResult) -> Mapping[ObjectName, NetChange]:
    """Return what a change does to each object, in the order of the first writes."""
    writes_by_name: dict[ObjectName, list[Write]] = {}
    for write in _in_order(result):
        if not isinstance(write, Refused):
            writes_by_name.setdefault(write.name, []).append(write)
    edited_ends: dict[ObjectName, Object | None] = {}
    for command in result.commands:
        edited_ends |= command.end.request.link_ends
    changes = {}
    for name, writes in writes_by_name.items():
        before, after = writes[0].before, writes[-1].after
        if not before.document and (stored := before.typed_object or _link_end(name, result)):
            before = _version_of(stored, result.before)
        if not after.document and (edited := edited_ends.get(name)):
            after = Version(None, _typed_fields_of(edited), Knowledge.SNAPSHOT_ONLY)
        changes[name] = NetChange(name, before, after, writes)
    return changes


def _in_order(result: ChangeResult) -> Iterator[Write]:
    yield from result.options.writes
    for command in result.commands:
        yield from command.end.writes
        yield from command.end.request.untracked_deletions


def _link_end(name: ObjectName, result: ChangeResult) -> Object | None:
    kind = LINK_END_BY_NAME.get(name.kind)
    return result.before.get(kind.type, kind.key(name.name, name.namespace)) if kind else None


def _version_of(item: Object, cluster: Snapshot) -> Version:
    version = Version(item, document_of(item, cluster), Knowledge.SNAPSHOT_ONLY)
    has_all_fields = cluster.has_all_fields(item)
    return replace(version, known_fields=Knowledge.WHOLE) if has_all_fields else version


def document_of(item: Object, cluster: Snapshot) -> Value:
    """Return a stored object as plain values, with all fields that the input has."""
    original = cluster.original_document(item)
    return _typed_fields_of(item) if original is None else _type_meta(item) | original


def _typed_fields_of(item: Object) -> Value:
    return {**_type_meta(item), **as_document(item)}


def _type_meta(item: Object) -> Value:
    kind = BY_TYPE[type(item)]
    return {"apiVersion": kind.api_version, "kind": kind.kind}


def with_known_start(changes: Iterable[NetChange]) -> Iterator[NetChange]:
    """Yield the changes that alter an object which exists, or may."""
    for change in changes:
        if not (change.before.is_absent or change.is_unchanged or change.is_hook):
            yield change
