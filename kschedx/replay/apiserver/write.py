"""Write: what one request makes of one object."""

from collections.abc import Callable
from typing import Any

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.schema import Schema, Value, schema_of
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import saved_options
from kschedx.model.snapshot.allow_list import apply_allow_list
from kschedx.model.snapshot.kinds import APPLIED
from kschedx.replay.apiserver.differences import FieldChange
from kschedx.replay.apiserver.named import Named


class DryRunResult(Record):
    """What the real server says to a write, apart from a refusal of the object."""

    is_accepted: bool = False
    doubt: str = ""
    """A clause on why its reply is no answer."""
    warnings: tuple[str, ...] = ()
    pod_refusal: str = ""
    pod_codes: frozenset[str] = frozenset()
    """The codes with which the replay would report what the server says against its pod."""
    is_pod_untested: bool = False
    """Whether its pod was refused for a reason that an earlier step takes away."""
    confirmation: str = ""
    """A clause on a refusal of its pod that the replay finds too. It is then no `pod_refusal`."""
    pod: Pod | None = None
    """A new pod of the workload, as admission has left it."""
    question: Any = None
    """The `DryRunQuestion`, if it has not been sent."""


class Write(Record):
    """An object before and after a request."""

    old: Object | None
    new: Object | None
    """The object in its type. It is None if it does not exist, or if snapshots lack its kind."""
    named: Named | None = None
    """The object that was asked for, with the manifest if the request had one."""
    before: Value | None = None
    after: Value | None = None
    """The object with all fields that are known; None if nothing is, or if it does not exist."""
    compare: Callable[[], tuple[FieldChange, ...]] = tuple
    is_compared: bool = False
    """Whether all fields were compared, with the stored object or with its last manifest."""
    problems: tuple[InvalidField, ...] = ()
    """Why the server refuses it, or may do so."""
    ignored: tuple[InvalidField, ...] = ()
    """The unknown fields that the server drops."""
    dropped: tuple[InvalidField, ...] = ()
    """The unknown fields that the deploy tool is known to leave out of its request."""
    overwrites: tuple[str, ...] = ()
    """The fields that another manager has set, and that the manifest changes."""
    is_malformed: bool = False
    """Whether a value has a wrong type, which `new` then lacks, or is encrypted."""
    orphans: bool = False
    """Whether a deletion leaves what the object owns."""
    dry_run: DryRunResult = DryRunResult()

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"Write({self.name}, {self.changes})"

    @property
    def name(self) -> ObjectName:
        return self.named.address if self.named else ObjectName.of(self.item)

    @property
    def item(self) -> Object:
        item = self.new or self.old
        assert item is not None
        return item

    @property
    def changes(self) -> tuple[FieldChange, ...]:
        """The fields that differ. Of an object that is new or was not read, these are all."""
        return self.compare()

    @property
    def is_deletion(self) -> bool:
        return self.new is None and self.after is None and self.compare is tuple

    @property
    def refusals(self) -> list[InvalidField]:
        return [
            each
            for each in self.problems
            if each.is_certain and each.fault is not ValidationFault.OF_PODS
        ]

    @property
    def mistakes(self) -> list[InvalidField]:
        """The fields that are not wanted as they are, because they are refused or dropped."""
        return [*self.refusals, *self.dropped]

    @property
    def doubts(self) -> list[InvalidField]:
        return [each for each in self.problems if not each.is_certain]

    @property
    def is_unchanged(self) -> bool:
        """Whether the object is known to stay as it is."""
        return self.is_compared and not self.changes and self.old == self.new

    @property
    def may_be_unchanged(self) -> bool:
        """Whether nothing that was compared differs."""
        return self.is_unchanged or not (self.is_compared or self.changes_spec)

    @property
    def may_hide_rollout(self) -> bool:
        """Whether the input lacks fields of a workload, such as env, that the write may change."""
        is_rolled = isinstance(self.old, Rollable) and isinstance(self.old, APPLIED) and self.new
        return bool(is_rolled) and not (self.is_compared or self.starts_rollout)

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
        if self.old is None or self.new is None:
            return self.old is not self.new
        return replace(self.new, metadata=self.old.metadata) != self.old

    @property
    def matters(self) -> bool:
        """Whether it changes anything that scheduling or a deploy tool reads."""
        if self.old is None or self.new is None or self.changes_spec:
            return self.changes_spec
        if saved_options(self.old) != saved_options(self.new):
            return True
        return apply_allow_list(self.old).metadata != apply_allow_list(self.new).metadata


def schema_in(document: Value) -> Schema:
    """Return the schema of the kind and version that an object states."""
    return schema_of(str(document.get("apiVersion")), str(document.get("kind")))
