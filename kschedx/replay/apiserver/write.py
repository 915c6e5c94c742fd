"""`Write`: the result of one request to the simulated API server.

It says what a request, such as applying one manifest, makes of one object: the old and the new
version, the fields that change, and why the server refuses it, if it does. The versions come in two
forms. `old` and `new` are typed objects with only the fields that kschedx reads, and `before` and
`after` are plain JSON values with all known fields.
"""

from collections.abc import Callable, Iterable
from typing import Any

from kschedx.base.record import Record, replace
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


class DryRunResult(Record):
    """The result of trying a write on the real server with `--dry-run=server`.

    A refusal of the object itself is not here, but in `Write.problems`. For a workload, a pod of
    its template may have been tried too.
    """

    is_accepted: bool = False
    doubt: str = ""
    """A clause on why the server's reply does not settle whether the write works; else empty."""
    warnings: tuple[str, ...] = ()
    pod_refusal: str = ""
    """A clause on why the server refuses the workload's pod; else empty."""
    pod_codes: frozenset[str] = frozenset()
    """The codes under which kschedx's own model would report the server's refusal of the pod."""
    is_pod_untested: bool = False
    """Whether the pod was refused for a reason that an earlier step of the change takes away."""
    confirmation: str = ""
    """A clause on a refusal of the pod that kschedx's own model finds too; else empty.

    Such a refusal is not repeated in `pod_refusal`.
    """
    pod: Pod | None = None
    """A new pod of the workload, with the changes that admission has made to it."""
    question: Any = None
    """The `DryRunQuestion` that still has to be sent; None if there is none."""


class Write(Record):
    """An object before and after a request."""

    old: Object | None
    new: Object | None
    """The typed object after the request; None if it is deleted or snapshots lack its kind."""
    named: RequestedObject | None = None
    """The object that was asked for, with the manifest if the request had one."""
    before: Value | None = None
    after: Value | None = None
    """The object after the request, with all known fields; None if it is deleted or not known."""
    compare: Callable[[], tuple[FieldChange, ...]] = tuple
    """A function that computes `changes`, so that the comparison runs only if it is needed."""
    is_fully_compared: bool = False
    """Whether all fields were compared, with the stored object or with its last manifest."""
    problems: tuple[InvalidField, ...] = ()
    """The reasons why the server refuses the request or the workload's pods, or may do so."""
    ignored: tuple[InvalidField, ...] = ()
    """The unknown fields that the server drops."""
    dropped: tuple[InvalidField, ...] = ()
    """The unknown fields that the deploy tool is known to leave out of its request."""
    overwrites: tuple[str, ...] = ()
    """The fields that another manager has set, and that the manifest changes."""
    is_malformed: bool = False
    """Whether the manifest is encrypted, or has a value of a wrong type, which `new` then lacks."""
    orphans: bool = False
    """Whether a deletion keeps what the object owns, as with `--cascade=orphan`."""
    dry_run: DryRunResult = DryRunResult()

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Write({self.name}, {self.changes})"

    @property
    def name(self) -> ObjectName:
        return self.named.object_name if self.named else ObjectName.of(self.item)

    @property
    def item(self) -> Object:
        """The typed object after the request, or else before it. One of them must exist."""
        item = self.new or self.old
        assert item is not None
        return item

    @property
    def changes(self) -> tuple[FieldChange, ...]:
        """The changed fields. Of a new or unknown object, every field counts as changed."""
        return self.compare()

    @property
    def is_deletion(self) -> bool:
        # `compare` keeps its default, `tuple`, if there is no new version to compare.
        return self.new is None and self.after is None and self.compare is tuple

    @property
    def refusals(self) -> list[InvalidField]:
        """The problems for which the server certainly refuses this request."""
        return [
            problem
            for problem in self.problems
            if problem.is_certain and problem.fault is not ValidationFault.OF_PODS
        ]

    @property
    def mistakes(self) -> list[InvalidField]:
        """The fields that the user has to correct, because they are refused or silently dropped.

        A field that the server ignores counts if it was meant as one whose absence is refused.
        """
        refusals = self.refusals
        refused_paths = {refusal.path for refusal in refusals}
        misspelt = (field for field in self.ignored if field.meant and field.meant in refused_paths)
        return [*refusals, *self.dropped, *misspelt]

    @property
    def doubts(self) -> list[InvalidField]:
        """The problems for which the server may refuse the request, depending on unknown facts."""
        return [problem for problem in self.problems if not problem.is_certain]

    @property
    def is_unchanged(self) -> bool:
        """Whether the object is known to stay as it is."""
        return self.is_fully_compared and not self.changes and self.old == self.new

    @property
    def may_be_unchanged(self) -> bool:
        """Whether no difference was found, although some fields may not have been compared."""
        return self.is_unchanged or not (self.is_fully_compared or self.changes_spec)

    @property
    def may_hide_rollout(self) -> bool:
        """Whether a field that the input lacks, such as env, may change and start a rollout."""
        can_roll_out = (
            isinstance(self.old, Rollable) and isinstance(self.old, APPLIED_WORKLOADS) and self.new
        )
        return bool(can_roll_out) and not (self.is_fully_compared or self.starts_rollout)

    @property
    def starts_rollout(self) -> bool:
        old = self.old
        new = self.new
        return (
            isinstance(old, Workload)
            and isinstance(new, Workload)
            and old.templates != new.templates
        )

    @property
    def changes_spec(self) -> bool:
        """Whether the typed object is created, deleted, or changed outside its metadata."""
        if self.old is None or self.new is None:
            return self.old is not self.new
        return replace(self.new, metadata=self.old.metadata) != self.old

    @property
    def has_relevant_change(self) -> bool:
        """Whether the write changes anything that scheduling or a deploy tool reads."""
        if self.old is None or self.new is None or self.changes_spec:
            return self.changes_spec
        if saved_options(self.old) != saved_options(self.new):  # such as Argo CD's Prune=false
            return True
        # The allow list keeps only the metadata that a snapshot file would have.
        return apply_allow_list(self.old).metadata != apply_allow_list(self.new).metadata


def schema_in(document: Value) -> Schema:
    """Return the schema for the `apiVersion` and `kind` that a document states."""
    return schema_of(str(document.get("apiVersion")), str(document.get("kind")))


def manifests_in(writes: Iterable[Write]) -> dict[ObjectName, Any]:
    """Return the last manifest that the writes have for each object, as plain values."""
    return {
        write.name: write.named.manifest
        for write in writes
        if write.named and write.named.manifest and not write.is_deletion
    }
