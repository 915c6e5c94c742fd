"""`InputCoverage`: what an input shows of its cluster, and why it does not show the rest.

A snapshot without a ResourceQuota looks the same whether the cluster has none, the user may not
list them, or the dump leaves them out. Only in the first case is a change that needs quota OK. So a
kind, an object or a field is present, `ABSENT`, or `Unknown` for a reason.

The readers of the input fill in the fields. All other code asks the methods, so that each question
has one answer. A kind is given by its name, such as "Pod" or "Cluster.postgresql.cnpg.io".
"""

from collections.abc import Iterable, Mapping
from enum import Enum, auto
from functools import cached_property

from kschedx.base.record import Record, field, replace
from kschedx.model.api.meta import Object

ABSENT = sentinel("ABSENT")
"""Stands for an object that is known not to exist."""


class Gap(Enum):
    """The reason why the input does not show whether something exists."""

    FAILED = auto()
    """The server has failed to list the kind, for a passing reason such as a 503."""
    UNREADABLE = auto()
    """The kind was asked for in vain, because it is forbidden or not served."""
    OTHER_NAMESPACE = auto()
    """Only other namespaces were read."""
    NOT_REQUESTED = auto()
    """The command did not need the kind, or the file was saved before kschedx read it."""
    NOT_IN_FILE = auto()
    """A file has no object of the kind, and is not said to be complete."""
    OWNER_LEFT_OUT = auto()
    """The input lacks the object, although other objects name it as their owner."""

    @property
    def was_asked_in_vain(self) -> bool:
        return self in (Gap.FAILED, Gap.UNREADABLE)


class Unknown(Record):
    """Stands for objects of a kind that may exist, although the input lacks them."""

    kind: str
    reason: Gap
    failure: str = ""
    """The error of the request, if the reason is `Gap.FAILED`."""


type Found[T] = T | ABSENT | Unknown
"""What the input shows of one object."""


class Omission(Enum):
    """Something besides whole kinds that an input leaves out."""

    UNSAVED_FIELDS = auto()
    """The fields that a snapshot file does not have. A field that seems unset may be set."""
    INJECTOR_ANNOTATIONS = auto()
    """The annotations for sidecar injectors, which an older snapshot lacks."""
    HISTORY = auto()
    """The times and earlier values of recent changes, which an older or redacted snapshot lacks."""
    SOME_PODS = auto()
    """Some of the cluster's pods. The input evidently has only the others."""
    SOME_WARNINGS = auto()
    """Some Warning events, because there were too many for one request."""


class InputCoverage(Record, dict=True):
    """The limits of an input. Outside `input/` and this folder, use only the methods."""

    complete: bool = False
    """Whether the input has all objects of the cluster, apart from the kinds below."""
    unreadable_kinds: frozenset[str] = frozenset()
    failed_reads: Mapping[str, str] = field(default_factory=dict)
    """The error of each read that has failed for a passing reason, by kind. Not saved."""
    unrequested_kinds: frozenset[str] = frozenset()
    namespaces_read: Mapping[str, frozenset[str]] | None = None
    """The namespaces in which each kind was read.

    A `Snapshot` replaces None by the namespaces that have objects of the kind when it is created.
    Objects that are added later, by `--with` or by a simulation, do not count.
    """
    only_namespaces: tuple[str, ...] = ()
    """The namespaces that were read, sorted, if the others may not be; otherwise empty.

    Within them the input is as good as `complete`.
    """
    omissions: frozenset[Omission] = frozenset()
    unknown_fields: Mapping[tuple[type[Object], str], frozenset[str]] = field(default_factory=dict)
    """The fields that pasted output of kubectl does not show of an object, by its type and key.

    `unknown_fields.py` has the names of the fields.
    """
    unreadable_objects: frozenset[tuple[str, str, str]] = frozenset()
    """The kind, namespace and name of each single object that was asked for in vain."""
    configs_asked: bool = False
    """Whether `snapshot` has asked for all ConfigMaps and Secrets that the workloads require."""
    namespaces_lacking_configs: frozenset[str] = frozenset()
    """The namespaces in which one of those was missing, if redaction has dropped its name."""

    @classmethod
    def of_invented_cluster(cls, unknown_kinds: Iterable[str]) -> InputCoverage:
        """Return the coverage of a cluster that has nothing but what kschedx puts into it."""
        return cls(
            complete=True,
            unrequested_kinds=frozenset(unknown_kinds),
            omissions=frozenset({Omission.UNSAVED_FIELDS}),
        )

    # Kinds.

    def was_read(self, kind: str, namespace: str | None = None) -> bool:
        """Return whether a kind was read, in this namespace if one is given."""
        if kind in self.unreadable_kinds or not self.covers(namespace or ""):
            return False
        if kind not in self.unrequested_kinds and (self.complete or self.only_namespaces):
            return True
        namespaces = (self.namespaces_read or {}).get(kind, ())
        return bool(namespaces) if namespace is None else namespace in namespaces

    def gap(self, kind: str) -> Unknown | None:
        """Return why nothing of a kind is known; None if it was read in any namespace.

        A file with any object of a kind is taken to have that kind in all of its namespaces.
        """
        return None if self.was_read(kind) else self._why_unread(kind)

    def gap_in(self, kind: str, namespace: str | None) -> Unknown | None:
        """Like `gap`, but a kind that is listed on demand counts only where it was listed.

        None stands for all namespaces.
        """
        if kind not in self.unrequested_kinds:
            return self.gap(kind)
        is_listed = namespace is not None and self.was_read(kind, namespace)
        return None if is_listed else self._why_unread(kind)

    def _why_unread(self, kind: str) -> Unknown:
        if failure := self.failure_of(kind):
            return failure
        if kind in self.unreadable_kinds:
            return Unknown(kind, Gap.UNREADABLE)
        is_unrequested = kind in self.unrequested_kinds
        return Unknown(kind, Gap.NOT_REQUESTED if is_unrequested else Gap.NOT_IN_FILE)

    @property
    def has_all_kinds(self) -> bool:
        """Whether every kind was read in the whole cluster."""
        return self.complete and not (self.unreadable_kinds or self.unrequested_kinds)

    @property
    def is_of_whole_cluster(self) -> bool:
        """Whether every kind that is read at all is read in all namespaces, as by `snapshot`."""
        return self.complete

    def has_all(self, kind: str) -> bool:
        """Return whether the input is certain to have every object of a kind in the cluster."""
        return self.complete and self.was_read(kind)

    def is_unreadable(self, *kinds: str) -> bool:
        """Return whether one of these kinds was asked for in vain, for whatever reason."""
        return not self.unreadable_kinds.isdisjoint(kinds)

    def is_unasked(self, kind: str) -> bool:
        """Return whether a kind was not asked for in all namespaces, so that a request may help."""
        return kind in self.unrequested_kinds and kind not in self.unreadable_kinds

    @property
    def unreadable(self) -> list[str]:
        """The kinds that were asked for in vain, sorted."""
        return sorted(self.unreadable_kinds)

    @property
    def failures(self) -> list[Unknown]:
        """The kinds whose lists have failed for a passing reason, sorted."""
        return [Unknown(kind, Gap.FAILED, why) for kind, why in sorted(self.failed_reads.items())]

    def failure_of(self, *kinds: str) -> Unknown | None:
        """Return the first of these kinds whose list has failed; None if there is none."""
        return next((failure for failure in self.failures if failure.kind in kinds), None)

    def with_unreadable(self, kinds: Iterable[str]) -> InputCoverage:
        return replace(self, unreadable_kinds=self.unreadable_kinds.union(kinds))

    # Namespaces.

    def covers(self, namespace: str | None) -> bool:
        """Return False if only other namespaces were read. None stands for all namespaces.

        A cluster-scoped object has the namespace "", which every input covers.
        """
        return not self.only_namespaces or namespace in ("", *self.only_namespaces)

    @property
    def covered_namespaces(self) -> tuple[str, ...]:
        """The namespaces that were read, sorted; empty if the input is not limited to some."""
        return self.only_namespaces

    @property
    def sole_namespace(self) -> str | None:
        """The namespace that was read, if it is the only one; otherwise None."""
        return self.only_namespaces[0] if len(self.only_namespaces) == 1 else None

    def has_read_in(self, namespace: str) -> bool:
        """Return whether any kind was read in a namespace, which shows that it exists."""
        return any(namespace in names for names in (self.namespaces_read or {}).values())

    # Objects and fields.

    def lacks(self, omission: Omission) -> bool:
        return omission in self.omissions

    def with_omission(self, omission: Omission, *, applies: bool = True) -> InputCoverage:
        """Return the coverage with an omission, or without it unless it `applies`."""
        others = self.omissions - {omission}
        return replace(self, omissions=others | {omission} if applies else others)

    @property
    def lacks_pods(self) -> bool:
        """Whether the input evidently has only some of the cluster's pods."""
        return Omission.SOME_PODS in self.omissions

    @property
    def may_lack_pods_anywhere(self) -> bool:
        """Whether pods are missing, and not only those of namespaces that were not read."""
        return self.lacks_pods and not self.only_namespaces

    def is_object_unreadable(self, address: tuple[str, str, str]) -> bool:
        """Return whether the object with this kind, namespace and name was asked for in vain."""
        return address in self.unreadable_objects

    def with_unreadable_objects(self, addresses: Iterable[tuple[str, str, str]]) -> InputCoverage:
        return replace(self, unreadable_objects=self.unreadable_objects.union(addresses))

    @property
    def knows_required_configs(self) -> bool:
        """Whether what the workloads require exists, unless it is saved as missing or unread."""
        return self.configs_asked

    def with_required_configs_known(self) -> InputCoverage:
        return replace(self, configs_asked=True)

    def lacks_unnamed_config(self, namespace: str) -> bool:
        """Return whether a workload of a namespace lacks a ConfigMap or Secret that has no name."""
        return namespace in self.namespaces_lacking_configs

    @property
    def has_excerpts(self) -> bool:
        """Whether the input has only some fields of an object, as pasted output of kubectl does."""
        return bool(self.unknown_fields)

    @property
    def excerpts(self) -> Iterable[tuple[type[Object], str]]:
        """The type and the key of each object of which the input has only some fields."""
        return self.unknown_fields.keys()

    def unknown_fields_at(self, kind: type[Object], key: str) -> frozenset[str]:
        """Return the fields that the input leaves out of one object."""
        return self.unknown_fields.get((kind, key), frozenset())

    def unknown_fields_in(self, kind: type[Object]) -> frozenset[str]:
        """Return the fields that the input leaves out of any object of this kind."""
        return self._unknown_fields_by_kind.get(kind, frozenset())

    @cached_property
    def _unknown_fields_by_kind(self) -> dict[type[Object], frozenset[str]]:
        by_kind: dict[type[Object], frozenset[str]] = {}
        for kind, fields in {(kind, fields) for (kind, _), fields in self.unknown_fields.items()}:
            by_kind[kind] = by_kind.get(kind, frozenset()) | fields
        return by_kind

    def with_objects_from(
        self, other: InputCoverage, replaced: Iterable[tuple[type[Object], str]]
    ) -> InputCoverage:
        """Return the coverage after the objects of another input have replaced some of these."""
        gone = set(replaced)
        kept = {key: fields for key, fields in self.unknown_fields.items() if key not in gone}
        return replace(self, unknown_fields=kept | dict(other.unknown_fields))
