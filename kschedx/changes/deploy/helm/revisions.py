"""The revisions of a Helm release, which an upgrade builds on and a rollback returns to.

How much is known of a revision depends on its source. An `InstalledRevision` is read from the live
cluster with `helm status`. A `RenderedRevision` is made by a command of the simulated script. A
plain `ReleaseRevision` stands for a release of which a snapshot shows only that it exists.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from kschedx.base.nested_values import mapping_or_empty, mappings_in_list, value_at
from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.selection import objects_in_document
from kschedx.changes.verdicts.doubt_subject import DoubtSubject, Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.input.files.hooks import Hook, HookRules
from kschedx.input.repository.builds import items_in
from kschedx.input.repository.workstation import Workstation
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    HELM,
    RELEASE_NAME,
    RELEASE_NAMESPACE,
)
from kschedx.model.snapshot.definition_files import NO_DEFINITION_FILES, DefinitionFiles
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import RequestedObject

DEPLOYED: Final = "deployed"
FAILED: Final = "failed"
UNINSTALLED: Final = "uninstalled"
_SUCCESS_STATUSES: Final = (DEPLOYED, "superseded")
"""Helm's statuses of a revision that has succeeded."""


class ReleaseName(Record):
    """The namespace and the name of a release."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"release {self.namespace}/{self.name}"


class RevisionContent(Record, dict=True):
    """The manifests of a revision: its ordinary objects and its hooks."""

    release: ReleaseName
    documents: Sequence[dict[str, Any]]

    @cached_property
    def objects(self) -> dict[ObjectName, RequestedObject]:
        """The objects that are not hooks, with the label and the annotations that Helm adds."""
        return {name: versions[-1] for name, versions in self.versions.items()}

    @cached_property
    def versions(self) -> dict[ObjectName, list[RequestedObject]]:
        """All manifests of each of `objects`. A chart may define an object more than once."""
        versions: dict[ObjectName, list[RequestedObject]] = {}
        for document in self.documents:
            if HELM_HOOKS.trigger_events(metadata_of(document)):
                continue
            for named in objects_in_document(self._with_helm_metadata(document)):
                versions.setdefault(self.name_of(named), []).append(named)
        return versions

    @cached_property
    def all_manifests(self) -> dict[ObjectName, Any]:
        """The manifests of the objects and of the hooks, as the chart renders them."""
        return {
            self.name_of(named): document
            for document in self.documents
            for named in objects_in_document(document)
        }

    def name_of(self, named: RequestedObject) -> ObjectName:
        """Return an object's full name. Its namespace defaults to that of the release."""
        return named.in_namespace(self.release.namespace).object_name

    def hooks(self, event: str) -> list[tuple[Hook, RequestedObject]]:
        """Return the hooks of an event such as "pre-upgrade", each with the request for it."""
        hooks = []
        for document in self.documents:
            item = metadata_of(document)
            if event in HELM_HOOKS.trigger_events(item):
                for named in objects_in_document(document):
                    key = self.name_of(named).as_tuple
                    hooks.append((HELM_HOOKS.hook(key, item, event), named))
        return hooks

    def _with_helm_metadata(self, document: dict[str, Any]) -> dict[str, Any]:
        metadata = mapping_or_empty(document.get("metadata"))
        ownership = {RELEASE_NAME: self.release.name, RELEASE_NAMESPACE: self.release.namespace}
        annotations = mapping_or_empty(metadata.get("annotations")) | ownership
        labels = mapping_or_empty(metadata.get("labels")) | dict(HELM.labels)
        return {**document, "metadata": {**metadata, "labels": labels, "annotations": annotations}}


HELM_HOOKS: Final = HookRules(HELM)


def stored_object(named: RequestedObject, name: ObjectName, snapshot: Snapshot) -> Object | None:
    """Return a revision's object as the cluster has it; None if the snapshot lacks it."""
    if not isinstance(kind := named.kind, Kind):
        return None
    return snapshot.get(kind.type, kind.key(name.name, name.namespace))


class ReleaseRevision(Record, dict=True):
    """The base class of revisions. By itself, a revision of which only the existence is known."""

    release: ReleaseName

    @property
    def content(self) -> RevisionContent | None:
        """The revision's manifests; None if they are not known."""
        return None

    @property
    def is_server_side(self) -> bool | None:
        """Whether Helm has applied the revision server-side; None if that is not known."""
        return None

    @property
    def live_objects(self) -> dict[ObjectName, RequestedObject]:
        """The revision's objects as the live cluster has them, with their field managers.

        Only Helm 4 shows them. Otherwise the result is empty.
        """
        return {}

    def succeeded_hook(self, name: ObjectName) -> Mapping[str, Any] | None:
        """Return the manifest of a hook that is known to have succeeded in this revision."""
        return None

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        """Return the values that the user has given, optionally on top of the chart's defaults.

        Raises UndecidedError if they are not known.
        """
        raise UndecidedError(
            f"Helm reuses the values of {self.release}, which only the live cluster shows",
            DoubtCode.NOT_READ,
            subject=Uncertainty.RELEASE_VALUES.of(self.release),
        )


class InstalledRevision(ReleaseRevision, dict=True):
    """A revision in the live cluster. It is read when it is first needed."""

    number: int
    workstation: Workstation

    @cached_property
    def content(self) -> RevisionContent:
        release_and_hooks = self._status, *mappings_in_list(self._status.get("hooks"))
        text = "\n---\n".join(entry.get("manifest", "") for entry in release_and_hooks).encode()
        return RevisionContent(
            self.release, [item.value for item in items_in(text, str(self.release))]
        )

    @property
    def is_server_side(self) -> bool:
        return self._status.get("apply_method") == "ssa"

    @cached_property
    def live_objects(self) -> dict[ObjectName, RequestedObject]:
        by_kind = mapping_or_empty(value_at(self._status, "info.resources"))
        documents: list[dict[str, Any]] = []
        for kind, items in by_kind.items():
            # Helm also lists the pods of the release's workloads, as "v1/Pod(related)".
            if not kind.endswith("(related)"):
                documents.extend(mappings_in_list(items))
        return RevisionContent(self.release, documents).objects

    def succeeded_hook(self, name: ObjectName) -> Mapping[str, Any] | None:
        for hook in mappings_in_list(self._status.get("hooks")):
            has_name = (hook.get("kind"), hook.get("name")) == (name.kind, name.name)
            if has_name and value_at(hook, "last_run.phase") == "Succeeded":
                return self.content.all_manifests.get(name)
        return None

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        if with_defaults:
            return mapping_or_empty(self._ask_helm("get", "values", "--all"))
        return mapping_or_empty(self._status.get("config"))

    @cached_property
    def _status(self) -> dict[str, Any]:
        """The output of `helm status` for this revision."""
        return mapping_or_empty(self._ask_helm("status"))

    def _ask_helm(self, *command: str) -> Any:
        return self.workstation.read_revision(
            self.release.namespace, self.release.name, self.number, *command
        )


class RenderedRevision(ReleaseRevision, dict=True):
    """A revision that a command of the script makes."""

    rendered: RevisionContent
    read_given_values: Callable[[], dict[str, Any]]
    """A function that returns the user's values. It starts helm, and few scripts need it."""
    read_all_values: Callable[[], dict[str, Any]]
    """A function that returns the user's values on top of the chart's defaults. It starts helm."""
    doubts: tuple[tuple[str, DoubtSubject], ...] = ()
    """Clauses on why the real command may render something else, each with its subject."""
    unchecked_schema: str = ""
    """A clause on why Helm may still refuse the values for the chart's schema; usually empty."""
    has_crds: bool = False
    """Whether the chart may have a `crds` folder, which Helm installs before all else."""
    crds: DefinitionFiles = NO_DEFINITION_FILES
    """The files in those folders, apart from the ones in packed subcharts."""
    server_side: bool | None = None

    @property
    def is_server_side(self) -> bool | None:
        return self.server_side

    @property
    def content(self) -> RevisionContent:
        return self.rendered

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        return self.read_all_values() if with_defaults else self.read_given_values()


class ReleaseHistory(Record):
    """The revisions of a release. The commands of one simulation change them."""

    revisions: dict[int, tuple[ReleaseRevision, str]]
    """Each revision with its status, such as "deployed", by its number."""
    is_complete: bool = True
    """False for a snapshot, which shows neither the numbers nor the earlier revisions."""

    @property
    def last_number(self) -> int:
        """The number of the newest revision; 0 if there is none."""
        return max(self.revisions, default=0)

    @property
    def status(self) -> str:
        """The status of the newest revision; "uninstalled" if there is none."""
        if not self.revisions:
            return UNINSTALLED
        _, status = self.revisions[self.last_number]
        return status

    @property
    def newest(self) -> ReleaseRevision:
        revision, _ = self.revisions[self.last_number]
        return revision

    @property
    def last_successful(self) -> ReleaseRevision | None:
        """The last revision that has succeeded; None if none has."""
        for number in sorted(self.revisions, reverse=True):
            revision, status = self.revisions[number]
            if status in _SUCCESS_STATUSES:
                return revision
        return None

    @property
    def successful_numbers(self) -> tuple[int, ...]:
        """The numbers of the revisions that have succeeded; empty if the numbers are not known."""
        if not self.is_complete:
            return ()
        return tuple(
            number for number, (_, status) in self.revisions.items() if status in _SUCCESS_STATUSES
        )

    def add(self, revision: ReleaseRevision, status: str, *, limit: int) -> None:
        """Store a revision. A positive `limit` is the most revisions to keep, as --history-max.

        Helm first deletes the oldest revisions, but never the last one that is deployed.

        Upstream: Helm pkg/storage/storage.go Create and removeLeastRecent (v4.2.0).
        """
        new_number = self.last_number + 1
        if limit > 0:
            deployed = (number for number, (_, old) in self.revisions.items() if old == DEPLOYED)
            removable = sorted(self.revisions.keys() - {max(deployed, default=0)})
            excess = max(len(self.revisions) + 1 - limit, 0)
            for number in removable[:excess]:
                del self.revisions[number]
        self.revisions[new_number] = revision, status
