"""ScriptServer: the API server of one script, with what its commands have done so far."""

from collections.abc import Mapping, Sequence
from typing import Any, Self

from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.required_objects import required_by_ready_pods
from kschedx.model.snapshot.admission.requirements import RequiredObject
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection, corrected
from kschedx.replay.apiserver.server import Server


class ScriptServer(Server):
    """A server that also keeps what later commands of a script need to know of earlier ones."""

    def __init__(self, snapshot: Snapshot, release: Release) -> None:
        super().__init__(snapshot, release)
        self.releases: dict[object, Any] = {}
        """The history of each Helm release that a command has used."""
        self.namespace = ""
        """The namespace that the script has given the current context."""
        self.edited: set[ObjectName] = set()
        """The objects of which kubectl now owns some fields."""
        self.written: set[tuple[str, str]] = set()
        """The kind and the name in each write, also of unread kinds. A selector has no name."""
        self.corrections: Sequence[FieldCorrection] = ()
        """What an option makes of the requests of the current line."""
        self.helm_arguments: Mapping[int, Sequence[str]] = {}
        """What an option adds to the Helm commands, by their lines."""

    def copy(self) -> Self:
        other = super().copy()
        other.edited, other.written = set(self.edited), set(self.written)
        return other

    def corrected(self, name: ObjectName, document: Any) -> Any:
        return corrected(document, name, self.corrections)

    def leaves_out(self, name: ObjectName) -> bool:
        """Return whether an option drops the request for an object."""
        return any(each.name == name and not each.path for each in self.corrections)

    def has_read(self, kind: type[Object]) -> bool:
        """Return whether the input has objects of a kind that every cluster has."""
        return bool(self.first.all(kind))

    def may_have_written(self, name: ObjectName) -> bool:
        """Return whether an object may no longer be as the live cluster has it."""
        ways = (name.kind, name.name), (name.kind, ""), (Namespace.kind_name, name.namespace)
        return not self.written.isdisjoint(ways)

    def is_known_to_exist(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether an unread object is in the input, was written, or lets pods run now."""
        if (contents := self.snapshot.contents_of(kind, namespace, name)) is not None:
            return contents.exists
        first = self.first
        if self.known.of_unread(ObjectName(kind, namespace, name)) is not None:
            return True
        if kind == "ConfigMap" and f"{namespace}/{name}" in first.other_config_maps:
            return True
        return RequiredObject(kind, name) in required_by_ready_pods(first, namespace)
