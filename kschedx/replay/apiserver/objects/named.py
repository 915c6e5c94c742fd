"""`RequestedObject`: the object that a request to the simulated API server is about.

A command such as `kubectl delete deploy/web` or `kubectl apply -f web.yaml` can name an object of
any kind. A snapshot of the cluster holds only the kinds that kschedx has a Python type for, each
described by a `Kind`. Every other kind, such as Ingress, is an `OtherKind`.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple, Self

from kschedx.base.record import Record, replace
from kschedx.model.api.facts import NO_FACTS, ObjectFacts
from kschedx.model.api.meta import Object
from kschedx.model.api.release import NEWEST_MINOR
from kschedx.model.api.schema import Schema, schema_of
from kschedx.model.api.served_kinds import best_version, is_namespaced, served_kinds
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE, Kind, kind_of
from kschedx.model.snapshot.other_objects import is_custom, name_of_kind


class OtherKind(Record):
    """A kind whose objects snapshots do not hold, because kschedx has no type for it."""

    name: str
    """The kind's name. For a custom kind, it is followed by a dot and the API group."""
    is_custom: bool

    @property
    def group(self) -> str:
        """The API group of a built-in kind."""
        versions = (version for version, kind in served_kinds() if kind == self.name)
        return next(versions, "").rpartition("/")[0]

    @property
    def namespaced(self) -> bool:
        """Whether the kind's objects have a namespace. That is assumed for a custom kind."""
        return is_namespaced(self.name)


def kind_of_manifest(api_version: str, kind: str) -> Kind | OtherKind:
    """Return the kind for the `apiVersion` and `kind` of a manifest."""
    other = OtherKind(name_of_kind(api_version, kind), is_custom(api_version))
    return kind_of(api_version, kind) or other


class ManifestFile(NamedTuple):
    """The file that a manifest is from."""

    name: str
    text: str
    line: int = 0
    """The line on which the manifest's YAML document begins."""


class RequestedObject(Record):
    """One object that a command names, or all objects of a kind that its selectors match."""

    kind: Kind | OtherKind
    name: str = ""
    """The object's name; empty if the command is about several objects of the kind."""
    namespace: str = ""
    """The object's namespace. It is empty if the manifest states none and no default is set yet."""
    manifest: Mapping[str, Any] | None = None
    """The object's manifest; None if the command has only a name."""
    file: ManifestFile | None = None
    earlier_run: Mapping[str, Any] | None = None
    """For a hook that is created anew, its manifest in the last deploy; None if there is none."""
    facts: ObjectFacts = NO_FACTS
    """What kschedx knows beside the manifest, if it has made that itself."""

    def __repr__(self) -> str:
        """Show no manifest, which may hold secrets."""
        return str(self.object_name)

    @classmethod
    def of(cls, item: Object) -> Self:
        return cls(BY_TYPE[type(item)], item.name, item.namespace)

    def in_namespace(self, default: str) -> Self:
        """Return a copy in the namespace `default`, unless a namespace is stated already."""
        return replace(self, namespace=self.namespace or default)

    @property
    def object_name(self) -> ObjectName:
        """The object's kind, namespace and name. A cluster-scoped kind gets no namespace."""
        return ObjectName(self.kind.name, self.namespace if self.kind.namespaced else "", self.name)

    @property
    def group(self) -> str:
        """The API group of the object's kind; empty for the core group."""
        kind = self.kind
        if isinstance(kind, Kind):
            return kind.groups[0]
        return kind.name.partition(".")[2] if kind.is_custom else kind.group

    @property
    def schema(self) -> Schema:
        """The schema of the object's kind, in the API version that kubectl prefers."""
        kind = self.kind
        if isinstance(kind, Kind):
            return schema_of(kind.api_version, kind.kind)
        return schema_of(best_version(kind.name, NEWEST_MINOR), kind.name)

    @property
    def type(self) -> type[Object] | None:
        """The Python type in which a snapshot holds the object; None if snapshots omit it."""
        kind = self.kind
        if not isinstance(kind, Kind):
            return None
        # Of some kinds, such as ConfigMap, snapshots hold only the objects with certain names.
        is_in_snapshots = not kind.only_names or self.name in kind.only_names
        return kind.type if is_in_snapshots else None
