"""`Write`: the result of one request to the simulated API server, such as applying one manifest.

The object is `Stored` or `Deleted`, or the request is `Refused`. Each result has the versions of
the object before and after the request, and the fields that differ between them.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Any, Self

from kschedx.base.record import Record, astuple, replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Schema, Value, schema_of
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import saved_options
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.kinds import APPLIED_WORKLOADS
from kschedx.replay.apiserver.merging.differences import FieldChange
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version


class DryRunResult(Record):
    """The result of trying a write on the real server.

    A refusal of the object itself is not here, but in `Write.validation`. For a workload, a pod of
    its template may have been tried too.
    """

    is_accepted: bool = False
    why_unanswered: str = ""
    """A clause on why a default dry run has no answer, which is no doubt; else empty."""
    doubt: str = ""
    """A clause on why the server's reply does not settle whether the write works; else empty."""
    warnings: tuple[str, ...] = ()
    pod_refusal: str = ""
    """A clause on why the server refuses the workload's pod; else empty."""
    lacks_right: bool = False
    """Whether the user may not send the write at all, whatever its fields are."""
    server_message: str = ""
    """The server's own words if it refuses the object or its pod; else empty."""
    pod_codes: frozenset[str] = frozenset()
    """The codes under which kschedx's own model would report the server's refusal of the pod."""
    is_pod_untested: bool = False
    """Whether the pod was not sent, or was refused for a reason that an earlier step takes away."""
    confirmed_pod_refusal: str = ""
    """A clause on a refusal of the pod that kschedx's own model finds too; else empty.

    Such a refusal is not repeated in `pod_refusal`.
    """
    pod: Pod | None = None
    """A new pod of the workload, with the changes that admission has made to it."""
    unsent_question: Any = None
    """The `DryRunQuestion` that still has to be sent; None if there is none."""


class Validation(Record):
    """What the API server has found in a manifest or an edit."""

    problems: tuple[InvalidField, ...] = ()
    """The reasons why the server refuses the request or the workload's pods, or may do so."""
    ignored_by_server: tuple[InvalidField, ...] = ()
    """The unknown fields that the server drops."""
    dropped_by_tool: tuple[InvalidField, ...] = ()
    """The unknown fields that the deploy tool is known to leave out of its request."""
    overwritten_fields: tuple[str, ...] = ()
    """The fields that another manager has set, and that the manifest changes."""
    is_malformed: bool = False
    """Whether the manifest is encrypted, or has a value of a wrong type, which is then left out."""
    has_definition: bool = False
    """Whether a custom resource was tested against the schema and the rules of its kind."""
    why_untested: str = ""
    """A clause on what the test of a custom resource has left open; else empty."""

    def with_problems(self, problems: Iterable[InvalidField]) -> Self:
        """Return a copy that also has these problems."""
        return replace(self, problems=(*self.problems, *problems))

    @property
    def refusals(self) -> list[InvalidField]:
        """The problems for which the server certainly refuses the request."""
        return [
            problem
            for problem in self.problems
            if problem.is_certain and problem.fault is not ValidationFault.OF_PODS
        ]

    @property
    def fields_to_correct(self) -> list[InvalidField]:
        """The fields that the user has to correct, because they are refused or silently dropped.

        A field that the server ignores counts if it was meant as one whose absence is refused.
        """
        refusals = self.refusals
        refused_paths = {refusal.path for refusal in refusals}
        misspelt = (
            field
            for field in self.ignored_by_server
            if field.meant and field.meant in refused_paths
        )
        return [*refusals, *self.dropped_by_tool, *misspelt]

    @property
    def doubts(self) -> list[InvalidField]:
        """The problems for which the server may refuse the request, depending on unknown facts."""
        return [problem for problem in self.problems if not problem.is_certain]


def _no_changes() -> tuple[FieldChange, ...]:
    return ()


class Write(Record):
    """An object before and after a request. This is the base class of the three results."""

    before: Version
    after: Version = NO_VERSION
    requested_object: RequestedObject | None = None
    """The object that was asked for, with the manifest if the request had one."""
    validation: Validation = Validation()
    compute_changes: Callable[[], tuple[FieldChange, ...]] = _no_changes
    """A function that computes `changes`, so that the comparison runs only if it is needed."""
    is_fully_compared: bool = False
    """Whether all fields were compared, with the stored object or with its last manifest."""
    dry_run: DryRunResult = DryRunResult()
    last_applied: Value | None = None
    """The manifest that was applied before this request, such as that of the base; or None."""

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"{type(self).__name__}({self.name}, {self.changes})"

    @property
    def name(self) -> ObjectName:
        return (
            self.requested_object.object_name if self.requested_object else ObjectName.of(self.item)
        )

    @property
    def item(self) -> Object:
        """The typed object after the request, or else before it. One of them must exist."""
        item = self.after.typed_object or self.before.typed_object
        assert item is not None
        return item

    @property
    def changes(self) -> tuple[FieldChange, ...]:
        """The changed fields. Of a new or unknown object, every field counts as changed."""
        return self.compute_changes()

    @property
    def is_unchanged(self) -> bool:
        """Whether the object is known to stay as it is."""
        return (
            self.is_fully_compared
            and not self.changes
            and self.before.typed_object == self.after.typed_object
        )

    @property
    def may_be_unchanged(self) -> bool:
        """Whether no difference was found, although some fields may not have been compared."""
        return self.is_unchanged or not (self.is_fully_compared or self.changes_spec)

    @property
    def may_hide_rollout(self) -> bool:
        """Whether a field that the input lacks, such as env, may change and start a rollout."""
        old = self.before.typed_object
        can_roll_out = isinstance(old, Rollable) and isinstance(old, APPLIED_WORKLOADS)
        if not can_roll_out or self.after.typed_object is None:
            return False
        return not (self.is_fully_compared or self.starts_rollout)

    @property
    def starts_rollout(self) -> bool:
        old = self.before.typed_object
        new = self.after.typed_object
        return (
            isinstance(old, Workload)
            and isinstance(new, Workload)
            and old.templates != new.templates
        )

    @property
    def changes_spec(self) -> bool:
        """Whether the typed object is created, deleted, or changed outside its metadata."""
        old = self.before.typed_object
        new = self.after.typed_object
        if old is None or new is None:
            return old is not new
        return replace(new, metadata=old.metadata) != old

    @property
    def has_relevant_change(self) -> bool:
        """Whether the write changes anything that scheduling or a deploy tool reads."""
        old = self.before.typed_object
        new = self.after.typed_object
        if old is None or new is None or self.changes_spec:
            return self.changes_spec
        if saved_options(old) != saved_options(new):  # such as Argo CD's Prune=false
            return True
        # The allow list keeps only the metadata that a snapshot file would have.
        return apply_allow_list(old).metadata != apply_allow_list(new).metadata


class Stored(Write):
    """A creation or an update that the server accepts, or is not known to refuse."""

    def unless_refused(self) -> Stored | Refused:
        """Return this write, or the same as `Refused` if its validation has a refusal."""
        return Refused(*astuple(self)) if self.validation.refusals else self


class Deleted(Write):
    """A deletion. It has no version `after`, and is neither validated nor compared."""

    orphans_dependents: bool = False
    """Whether what the object owns stays, as with `--cascade=orphan`."""


class Refused(Write):
    """A creation or an update that the server refuses.

    `after` is the version that was asked for. If that cannot be built, it is the same as `before`.
    """

    @property
    def first_refusal(self) -> InvalidField:
        return self.validation.refusals[0]


def accepted_requests(writes: Iterable[Write]) -> Iterator[Write]:
    """Yield the writes that the user's change sends, that change something, and that are stored."""
    for write in writes:
        if isinstance(write, Stored) and write.requested_object and not write.is_unchanged:
            yield write


def orphans_dependents(write: Write) -> bool:
    """Return whether a write deletes an object but keeps what it owns, such as its pods."""
    return isinstance(write, Deleted) and write.orphans_dependents


def schema_in(document: Value) -> Schema:
    """Return the schema for the `apiVersion` and `kind` that a document states."""
    return schema_of(str(document.get("apiVersion")), str(document.get("kind")))


def manifests_in(writes: Iterable[Write]) -> dict[ObjectName, Any]:
    """Return the last manifest that the writes have for each object, as plain values."""
    return {
        write.name: write.requested_object.manifest
        for write in writes
        if write.requested_object
        and write.requested_object.manifest
        and not isinstance(write, Deleted)
    }
