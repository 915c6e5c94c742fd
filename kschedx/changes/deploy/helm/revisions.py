"""The revisions of a Helm release: those that are installed, and those that a script adds."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from kschedx.base.record import Record, cached_property
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.selection import named_in
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    HELM,
    RELEASE_NAME,
    RELEASE_NAMESPACE,
)
from kschedx.model.repository.builds import items_in, mapping_or_empty
from kschedx.model.repository.workstation import Workstation
from kschedx.model.snapshot.custom_resources import mappings_in_list, value_at
from kschedx.model.snapshot.files.hooks import HookRules
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.named import Named

DEPLOYED: Final = "deployed"
FAILED: Final = "failed"
UNINSTALLED: Final = "uninstalled"
_GOOD: Final = (DEPLOYED, "superseded")


class ReleaseName(Record):
    """The namespace and the name of a release."""

    namespace: str
    name: str

    def __str__(self) -> str:
        return f"release {self.namespace}/{self.name}"


class Content(Record, dict=True):
    """The objects and the hooks of a revision."""

    release: ReleaseName
    documents: Sequence[dict[str, Any]]

    @cached_property
    def objects(self) -> dict[ObjectName, Named]:
        """The objects that are no hooks, with the marks that Helm adds."""
        ordinary = (
            self._marked(each)
            for each in self.documents
            if not HELM_HOOKS.events(metadata_of(each))
        )
        return {self.name_of(named): named for each in ordinary for named in named_in(each)}

    @cached_property
    def all(self) -> dict[ObjectName, Any]:
        """The manifests of the objects and of the hooks."""
        return {self.name_of(named): each for each in self.documents for named in named_in(each)}

    def name_of(self, named: Named) -> ObjectName:
        return named.in_namespace(self.release.namespace).address

    def hooks(self, event: str) -> list[Named]:
        """Return the hooks of an event, in the order in which Helm runs them."""
        due = (each for each in self.documents if event in HELM_HOOKS.events(metadata_of(each)))
        hooks = [named for each in due for named in named_in(each)]
        return sorted(
            hooks, key=lambda each: (HELM_HOOKS.order(metadata_of(each.manifest)), each.name)
        )

    def _marked(self, document: dict[str, Any]) -> dict[str, Any]:
        metadata = mapping_or_empty(document.get("metadata"))
        marks = {RELEASE_NAME: self.release.name, RELEASE_NAMESPACE: self.release.namespace}
        annotations = mapping_or_empty(metadata.get("annotations")) | marks
        labels = mapping_or_empty(metadata.get("labels")) | dict(HELM.labels)
        return {**document, "metadata": {**metadata, "labels": labels, "annotations": annotations}}


HELM_HOOKS: Final = HookRules(HELM)


def stored_object(named: Named, name: ObjectName, snapshot: Snapshot) -> Object | None:
    """Return an object of a revision as the cluster has it, if its kind is read."""
    if not isinstance(kind := named.kind, Kind):
        return None
    return snapshot.get(kind.type, kind.key(name.name, name.namespace))


class ReleaseRevision(Record, dict=True):
    """A revision of which a snapshot shows only that it exists. Methods raise UndecidedError."""

    release: ReleaseName

    @property
    def content(self) -> Content | None:
        return None

    @property
    def is_server_side(self) -> bool | None:
        """Whether Helm has applied it server-side; None if that is not known."""
        return None

    @property
    def live(self) -> dict[ObjectName, Named]:
        """Its objects as they are now, with the managers of their fields. Helm 4 shows them."""
        return {}

    def hooks(self, event: str) -> list[Named]:
        return self.content.hooks(event) if self.content else []

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        """Return the values that the user has given, or those and the defaults of its chart."""
        raise UndecidedError(
            f"Helm reuses the values of {self.release}, which only the live cluster shows",
            DoubtCode.NOT_READ,
        )


class InstalledRevision(ReleaseRevision, dict=True):
    """A revision in the live cluster. It is read when it is first needed."""

    number: int
    workstation: Workstation

    @cached_property
    def content(self) -> Content:
        parts = self._status, *mappings_in_list(self._status.get("hooks"))
        text = "\n---\n".join(part.get("manifest", "") for part in parts).encode()
        return Content(self.release, [item.value for item in items_in(text, str(self.release))])

    @property
    def is_server_side(self) -> bool:
        return self._status.get("apply_method") == "ssa"

    @cached_property
    def live(self) -> dict[ObjectName, Named]:
        by_kind = mapping_or_empty(value_at(self._status, "info.resources"))
        own = (items for kind, items in by_kind.items() if not kind.endswith("(related)"))
        return Content(
            self.release, [each for items in own for each in mappings_in_list(items)]
        ).objects

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        stored = (
            self._ask("get", "values", "--all") if with_defaults else self._status.get("config")
        )
        return mapping_or_empty(stored)

    @cached_property
    def _status(self) -> dict[str, Any]:
        return mapping_or_empty(self._ask("status"))

    def _ask(self, *command: str) -> Any:
        return self.workstation.stored(
            self.release.namespace, self.release.name, self.number, *command
        )


class RenderedRevision(ReleaseRevision, dict=True):
    """A revision that a command of the script makes."""

    rendered: Content
    given: Callable[[], dict[str, Any]]
    computed: Callable[[], dict[str, Any]]
    """The functions that return its values. Few scripts need them, and each starts helm."""
    doubts: tuple[str, ...] = ()
    has_crds: bool = False
    """Whether the chart has a folder crds, which Helm installs before it looks at any kind."""
    server_side: bool | None = None

    @property
    def is_server_side(self) -> bool | None:
        return self.server_side

    @property
    def content(self) -> Content:
        return self.rendered

    def values(self, *, with_defaults: bool) -> dict[str, Any]:
        return self.computed() if with_defaults else self.given()


class History(Record):
    """The revisions of a release with their statuses, as one simulation changes them."""

    revisions: dict[int, tuple[ReleaseRevision, str]]
    is_whole: bool = True
    """False for a snapshot, which shows neither the numbers nor the earlier revisions."""

    @property
    def last(self) -> int:
        return max(self.revisions, default=0)

    @property
    def status(self) -> str:
        return self.revisions[self.last][1] if self.revisions else UNINSTALLED

    @property
    def newest(self) -> ReleaseRevision:
        return self.revisions[self.last][0]

    @property
    def deployed(self) -> ReleaseRevision | None:
        """The last revision that has succeeded."""
        good = (
            revision
            for _, (revision, status) in sorted(self.revisions.items(), reverse=True)
            if status in _GOOD
        )
        return next(good, None)

    @property
    def good_numbers(self) -> tuple[int, ...]:
        """The revisions that have succeeded; none if the numbers are not known."""
        statuses = self.revisions.items() if self.is_whole else ()
        return tuple(number for number, (_, status) in statuses if status in _GOOD)

    def add(self, revision: ReleaseRevision, status: str) -> None:
        self.revisions[self.last + 1] = revision, status
