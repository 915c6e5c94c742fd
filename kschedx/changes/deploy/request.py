"""Request: what one command asks of the API server, and the server's answer."""

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field
from kschedx.base.words import kind_spellings
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.snapshot import Contents
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.write import Write


class DeletedOwner(Record):
    """The objects of a custom kind that a command deletes, and that no snapshot holds."""

    kind: str
    """The kind as kubectl takes it with its group, such as "kafkas.kafka.strimzi.io"."""
    namespace: str = ""
    name: str = ""
    """Empty for all of them. So is the namespace."""

    def is_kind(self, api_version: str, kind: str) -> bool:
        word, _, group = self.kind.lower().partition(".")
        return group == api_version.rpartition("/")[0] and word in kind_spellings(kind)

    def owns(self, item: Object) -> bool:
        return self.namespace in ("", item.namespace) and any(
            self.name in ("", each.name) and self.is_kind(each.api_version, each.kind)
            for each in item.metadata.owner_references
        )


class RefusedWriteError(RefusedError):
    """Error for an object with a field that the API server refuses."""

    def __init__(self, write: Write, problem: str, hint: str | None) -> None:
        super().__init__(problem, hint)
        self.write = write


class Request(Record):
    """The objects, writes and failures of one command. Its lists are filled in."""

    found: list[Object] = field(default_factory=list)
    """The existing objects that it names."""
    writes: list[Write] = field(default_factory=list)
    other_writes: list[Write] = field(default_factory=list)
    """The writes of objects that the simulation does not hold."""
    unread_deletions: list[Write] = field(default_factory=list)
    deleted_unread: list[ObjectName] = field(default_factory=list)
    """The deleted objects of all kinds without a type. An empty name stands for all of a kind."""
    refused: list[Write] = field(default_factory=list)
    rewritten: dict[tuple[str, str, str], Contents] = field(default_factory=dict)
    """Its part of `Snapshot.rewritten`."""
    deleted_owners: list[DeletedOwner] = field(default_factory=list)
    refusals: list[KschedxError] = field(default_factory=list)
    """kubectl goes on with the other objects after a refusal, and then fails."""
    not_in_input: list[KschedxError] = field(default_factory=list)
    """The errors for objects whose kind was not read, if nothing else is left to simulate."""
    interruption: str = ""
    """Why a command that only reads fails or never ends. That matters only to later commands."""
    may_interrupt: bool = False
    """Whether it is not known that it does."""
    never_ends: bool = False
    may_gain_objects: set[str] = field(default_factory=set)
    """Its part of `Snapshot.may_gain_objects`."""
    doubts: list[Doubt] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    def doubt(self, message: str, code: DoubtCode = DoubtCode.NOT_SIMULATED) -> None:
        """Note something that is not simulated, and that may change how the script ends."""
        self.doubts.append(Doubt(message, code=code))

    @property
    def is_undecided(self) -> bool:
        return any(each.is_about_outcome for each in self.doubts)

    services_without_pods: list[str] = field(default_factory=list)
    """The keys of the Services that select no Ready pod at the moment of their write."""

    @property
    def changes(self) -> list[Write]:
        return [write for write in self.writes if write.matters]

    @property
    def sent(self) -> list[Write]:
        """All that the server was asked to write or delete."""
        return [*self.writes, *self.other_writes, *self.unread_deletions, *self.refused]

    def accepted(self, write: Write) -> Write:
        """Return a write, or note it and raise RefusedError for its first refusal."""
        for refusal in write.refusals:
            self.refused.append(write)
            hint = refusal.remedy.action if refusal.remedy else None
            hint = None if refusal.needs_recreation and isinstance(write.old, Workload) else hint
            problem = f"the API server refuses {write.name}: {refusal.message}"
            raise RefusedWriteError(write, problem, hint and hint[0].lower() + hint[1:])
        return write
