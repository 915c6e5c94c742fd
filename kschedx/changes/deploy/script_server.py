"""`ScriptServer`: the simulated API server for one run of a script.

Besides the objects, it remembers what later commands need to know of earlier ones, such as the
current namespace and the revisions of Helm releases. To test a fix, kschedx runs the script again
with changed fields or with further Helm arguments. The commands get those changes from here too.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Self

from kschedx.changes.deploy.request import DeletedOwner
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.cluster.startup.required_objects import is_shown_missing, required_by_ready_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.kinds import WORKLOADS, Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.corrections import FieldCorrection, apply_field_corrections
from kschedx.replay.apiserver.objects.named import RequestedObject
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
        """The objects that a command such as `kubectl patch` has edited, and so owns fields of."""
        self.with_set_last_applied: set[ObjectName] = set()
        """The objects whose last applied manifest the script has set without applying it."""
        self.awaited_stateful_sets: set[Owner] = set()
        """The StatefulSets for whose update by an operator the script has waited."""
        self.written: set[tuple[str, str]] = set()
        """The kind and name of each written or deleted object. With a selector, the name is ""."""
        self.assumed_configs: set[ObjectName] = set()
        """The objects that `is_known_to_exist` knows only from Ready pods. Copies share the set."""
        self.corrections: Sequence[FieldCorrection] = ()
        """The changes that the tested fix makes to the requests of the current line."""
        self.helm_arguments: Mapping[int, Sequence[str]] = {}
        """The arguments that the tested fix adds to Helm commands, by line number."""

    def copy(self) -> Self:
        other = super().copy()
        other.edited = set(self.edited)
        other.with_set_last_applied = set(self.with_set_last_applied)
        other.written = set(self.written)
        return other

    def corrected(self, name: ObjectName, document: Any) -> Any:
        """Return the manifest of the object `name`, with the changes of the tested fix."""
        return apply_field_corrections(document, name, self.corrections)

    def fix_omits(self, name: ObjectName) -> bool:
        """Return whether the tested fix omits the request for an object altogether."""
        return any(
            correction.name == name and not correction.path for correction in self.corrections
        )

    def input_has_any(self, kind: type[Object]) -> bool:
        """Return whether the input has any object of a kind.

        For a kind that every cluster has, such as ServiceAccount, this shows whether it was read.
        """
        return bool(self.initial.all(kind))

    def dependent_of_unread(self, named: RequestedObject) -> ObjectName | None:
        """Return a pod or workload that is owned by a custom resource of a kind the input lacks.

        It shows that the resource exists, since the garbage collector has not deleted it.
        """
        kind = named.kind
        if not (isinstance(kind, Kind) and kind.is_custom) or self.input_has_any(kind.type):
            return None
        owner = DeletedOwner(f"{kind.kind}.{kind.groups[0]}", named.namespace, named.name)
        owned_kinds: tuple[type[Object], ...] = (*WORKLOADS, Pod)
        for owned_kind in owned_kinds:
            for item in self.snapshot.in_namespace(owned_kind, named.namespace).values():
                if owner.owns(item):
                    return ObjectName.of(item)
        return None

    def may_have_written(self, name: ObjectName) -> bool:
        """Return whether the script may have changed an object, or its namespace, so far."""
        by_name = (name.kind, name.name)
        by_selector = (name.kind, "")
        with_namespace = (Namespace.kind_name, name.namespace)
        return not self.written.isdisjoint((by_name, by_selector, with_namespace))

    def is_known_to_be_gone(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether the input proves that the cluster lacks a ConfigMap or a Secret."""
        return is_shown_missing(RequiredObject(kind, name), namespace, self.initial)

    def is_known_to_exist(self, kind: str, namespace: str, name: str) -> bool:
        """Return whether an object that snapshots do not hold, such as a Secret, is known to exist.

        That is so if the script has written it, if the input has it, or if Ready pods need it.
        """
        if (contents := self.snapshot.written_config(kind, namespace, name)) is not None:
            return contents.exists
        if self.known.version_of_untyped(ObjectName(kind, namespace, name)).document:
            return True
        initial_cluster = self.initial
        if kind == "ConfigMap" and f"{namespace}/{name}" in initial_cluster.other_config_maps:
            return True
        if self.is_known_to_be_gone(kind, namespace, name):
            return False
        if RequiredObject(kind, name) not in required_by_ready_pods(initial_cluster, namespace):
            return False
        self.assumed_configs.add(ObjectName(kind, namespace, name))
        return True
