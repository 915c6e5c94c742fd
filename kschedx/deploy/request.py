"""Request: what one command asks of the API server, and the server's answer."""

from kschedx.api.meta import Object
from kschedx.api.workloads.workload import Workload
from kschedx.apiserver.errors import RefusedError
from kschedx.apiserver.write import Write
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, field
from kschedx.deploy.selection import spellings
from kschedx.fixes.commands import kschedx
from kschedx.risks.risk import Risk
from kschedx.snapshot.snapshot import Contents


class DeletedOwner(Record):
    """The objects of a custom kind that a command deletes, and that no snapshot holds."""

    kind: str
    """The kind as kubectl takes it with its group, such as "kafkas.kafka.strimzi.io"."""
    namespace: str = ""
    name: str = ""
    """Empty for all of them. So is the namespace."""

    def is_kind(self, api_version: str, kind: str) -> bool:
        word, _, group = self.kind.lower().partition(".")
        return group == api_version.rpartition("/")[0] and word in spellings(kind)

    def owns(self, item: Object) -> bool:
        return self.namespace in ("", item.namespace) and any(
            self.name in ("", each.name) and self.is_kind(each.api_version, each.kind)
            for each in item.metadata.owner_references
        )


class Request(Record):
    """The objects, writes and failures of one command. Its lists are filled in."""

    found: list[Object] = field(default_factory=list)
    """The existing objects that it names."""
    writes: list[Write] = field(default_factory=list)
    other_writes: list[Write] = field(default_factory=list)
    """The writes of objects that the simulation does not hold."""
    rewritten: dict[tuple[str, str, str], Contents] = field(default_factory=dict)
    """Its part of `Snapshot.rewritten`."""
    deleted_owners: list[DeletedOwner] = field(default_factory=list)
    refusals: list[KschedxError] = field(default_factory=list)
    """kubectl goes on with the other objects after a refusal, and then fails."""
    interruption: str = ""
    """Why a command that only reads fails or never ends. That matters only to later commands."""
    never_ends: bool = False
    not_simulated: list[str] = field(default_factory=list)
    """The kinds that it writes, and whose effect on traffic or applications is not simulated."""
    unknown: list[str] = field(default_factory=list)
    """Clauses on what is not simulated, and may change how the script ends."""
    doubts: list[str] = field(default_factory=list)
    """Clauses on what else could hide a risk."""
    risks: list[Risk] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)

    @property
    def changes(self) -> list[Write]:
        return [write for write in self.writes if write.matters]


def accepted(write: Write) -> Write:
    """Return a write, or raise RefusedError for its first refusal."""
    for refusal in write.refusals:
        hint = refusal.remedy.action if refusal.remedy else None
        if refusal.needs_recreation and isinstance(write.old, Workload):
            hint = f"keep the old value, or see the steps that {kschedx('check')} gives"
        problem = f"the API server refuses {write.name}: {refusal.message}"
        raise RefusedError(problem, hint and hint[0].lower() + hint[1:])
    return write
