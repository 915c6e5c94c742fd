"""`Request`: the record of what one command of a script did in the simulated API server.

A command such as `kubectl apply -f dir` touches several objects, some of which may be refused. Its
`Request` collects the writes, the refusals, and the doubts, which are the things that could not be
checked. Writes are kept apart by whether the simulation tracks their objects, as it does
Deployments, or does not, as with Secrets and Ingresses.
"""

from collections import Counter

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, field
from kschedx.base.words import kind_spellings
from kschedx.changes.verdicts.doubt_subject import DoubtSubject
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.snapshot import ConfigContents, ConfigMaker
from kschedx.replay.apiserver.errors import Objection, RefusedError
from kschedx.replay.apiserver.write import Refused, Write


class DeletedOwner(Record):
    """A deleted object, or all objects of a deleted kind, whose dependents are garbage-collected.

    It is given by name, because it is often a custom resource that no snapshot holds.
    """

    kind: str
    """The kind as kubectl takes it with its group, such as "kafkas.kafka.strimzi.io"."""
    namespace: str = ""
    """The object's namespace; empty for all namespaces."""
    name: str = ""
    """The object's name; empty for all objects of the kind."""

    def is_kind(self, api_version: str, kind: str) -> bool:
        """Return whether this `apiVersion` and `kind` name the kind of the deleted owner."""
        spelling, _, group = self.kind.lower().partition(".")
        return group == api_version.rpartition("/")[0] and spelling in kind_spellings(kind)

    def owns(self, item: Object) -> bool:
        """Return whether an owner reference of `item` points to the deleted owner."""
        return self.namespace in ("", item.namespace) and any(
            self.name in ("", reference.name)
            and self.is_kind(reference.api_version, reference.kind)
            for reference in item.metadata.owner_references
        )


class RefusedWriteError(RefusedError):
    """Error for an object with a field that the API server refuses."""

    def __init__(self, write: Refused, problem: str, hint: str | None) -> None:
        refusal = write.first_refusal
        subject = Objection.INVALID_FIELD.of(
            write.name, refusal.field, refusal.path, refusal.fault, _refused_value(write)
        )
        super().__init__(problem, hint, subject=subject)
        self.write = write


def _refused_value(write: Refused) -> str | float | None:
    """Return the value of the refused field; None if it is unset, a list or a mapping."""
    path = tuple(f"[{key}]" if isinstance(key, int) else key for key in write.first_refusal.path)
    value = value_at(write.after.document, path)
    return value if isinstance(value, str | int | float) else None


class RefusedPodError(RefusedError):
    """Error for a valid pod that admission refuses. Its write stays among the request's."""

    def __init__(self, write: Write, refusal: CreationRefusal) -> None:
        problem = f"the API server refuses Pod {write.name.key}: {refusal.message}"
        subject = Objection.ADMISSION.of(write.name, refusal.code, refusal.object_or_resource)
        super().__init__(problem, subject=subject)
        self.write = write


class Request(Record):
    """The objects, writes and failures of one command. The command appends to the lists."""

    found_objects: list[Object] = field(default_factory=list)
    """The existing objects that the command names or selects."""
    writes: list[Write] = field(default_factory=list)
    """The accepted writes and deletions of objects that the simulation tracks."""
    untracked_writes: list[Write] = field(default_factory=list)
    """The accepted writes of objects that the simulation does not track."""
    untracked_deletions: list[Write] = field(default_factory=list)
    """The deletions of objects that the simulation does not track."""
    link_ends: dict[ObjectName, Object | None] = field(default_factory=dict)
    """The new typed form of each changed object of `kinds.LINK_ENDS`; None if it is gone."""
    deferred_deletions: list[Pod] = field(default_factory=list)
    """The Pending pods that are deleted after an operator has updated their StatefulSet.

    Like that update, their deletion is simulated after the script.
    """
    release_record: Write | None = None
    """The creation of the Secret or ConfigMap in which Helm stores a revision."""
    refused_writes: list[Refused] = field(default_factory=list)
    pods_given_config: list[str] = field(default_factory=list)
    """The keys of the pods that have waited for a ConfigMap, Secret or key which is written."""
    new_configs: Counter[tuple[str, str]] = field(default_factory=Counter)
    """How many ConfigMaps and Secrets the command may have created, by kind and namespace."""
    written_configs: dict[tuple[str, str, str], ConfigContents] = field(default_factory=dict)
    """What the command leaves of ConfigMaps and Secrets, by kind, namespace and name."""
    deleted_owners: list[DeletedOwner] = field(default_factory=list)
    """The deleted untracked objects that may own pods or workloads."""
    refusals: list[RefusedError] = field(default_factory=list)
    """The errors that kubectl would print. Most verbs then go on with the other objects."""
    not_in_input_errors: list[KschedxError] = field(default_factory=list)
    """The "not found" errors for objects that may exist, because the input lacks their kind.

    They are reported as errors only if nothing else is left to simulate.
    """
    interruption_reason: str = ""
    """Why a command that only reads fails or never ends. That matters only to later commands."""
    is_interruption_uncertain: bool = False
    """Whether the `interruption_reason` is only possible, and not certain."""
    never_ends: bool = False
    """Whether the command blocks the script forever, as `kubectl get --watch` does."""
    config_makers: set[ConfigMaker] = field(default_factory=set)
    """The written Jobs and custom resources that may create Secrets or ConfigMaps."""
    doubts: list[Doubt] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    services_without_pods: list[str] = field(default_factory=list)
    """The keys of the Services that select no Ready pod at the moment of their write."""

    def add_doubt(
        self, message: str, code: DoubtCode = DoubtCode.NOT_SIMULATED, *, subject: DoubtSubject
    ) -> None:
        """Note something that is not simulated, and that may change how the script ends."""
        self.doubts.append(Doubt(message, subject, code=code))

    @property
    def is_undecided(self) -> bool:
        """Whether a doubt leaves it open if the command completes."""
        return any(doubt.is_about_outcome for doubt in self.doubts)

    @property
    def relevant_writes(self) -> list[Write]:
        """The tracked writes that change something which scheduling or a deploy tool reads."""
        return [write for write in self.writes if write.has_relevant_change]

    @property
    def sent_writes(self) -> list[Write]:
        """All that the server was asked to write or delete."""
        return [
            *self.writes,
            *self.untracked_writes,
            *self.untracked_deletions,
            *self.refused_writes,
        ]

    def require_accepted(self, write: Write) -> Write:
        """Return `write` if the server has accepted it.

        Otherwise add it to `refused_writes`, and raise RefusedWriteError for its first refusal.
        """
        if not isinstance(write, Refused):
            return write
        self.refused_writes.append(write)
        refusal = write.first_refusal
        hint = refusal.remedy.action if refusal.remedy else None
        if refusal.needs_recreation and isinstance(write.before.typed_object, Workload):
            hint = None
        if hint:
            hint = hint[0].lower() + hint[1:]
        problem = f"the API server refuses {write.name}: {refusal.message}"
        raise RefusedWriteError(write, problem, hint)
