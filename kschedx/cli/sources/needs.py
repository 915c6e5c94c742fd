"""`Needs`: what a command needs of a cluster, which it says once, before anything is read."""

import enum
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.input.live.nearby import EventScope
lazy from kschedx.model.snapshot.kinds import OPERATOR_KINDS, find_kind


class EventsToRead(enum.Enum):
    """Selects the Pending pods whose Events a command reads from a live cluster.

    Listing Events puts load on etcd, so each command reads only those that it needs.
    """

    NONE = enum.auto()
    ASKED = enum.auto()
    """Read Events only for the pods in the namespace or workload that the user asks about."""
    ALL = enum.auto()


class ReplicaSetsToRead(enum.Enum):
    """Selects the ReplicaSets that a command reads at once from a large live cluster.

    Others are requested when the answer uses them, so a wrong choice costs only time.
    """

    ASKED = enum.auto()
    """Those in the namespaces that the user asks about."""
    IN_USE = enum.auto()
    """Also all that have or want pods, since a simulation can evict or move any pod."""
    ALL = enum.auto()


class Needs(NamedTuple):
    """What a command asks about, which objects it needs for that, and which input it takes."""

    required: RequiredInput = RequiredInput.REPLAY
    """The objects that must be readable."""
    namespace: str | None = None
    """The namespace that the user asks about."""
    target: str | None = None
    """The object that the user asks about, such as "deploy/web"."""
    other_namespaces: Sequence[str] = ()
    """Those that a script or manifests name. They are read too, if the whole cluster may not be."""
    events: EventsToRead = EventsToRead.NONE
    preemptor: str = ""
    """The target of `kschedx preempt`, so that the Events of its victims can be read."""
    operators: bool = True
    """Whether the custom resources of operators may matter. See `reads_operators`."""
    writes: bool = False
    """Whether the command simulates applying manifests.

    These may be of any kind, so the files' objects of kinds without a type are kept for comparison.
    """
    expendable_classes: Iterable[str] = ()
    """The PriorityClasses that --accept makes expendable."""
    head_start: bool = False
    """Whether to index the pods of a live cluster while they still arrive."""
    replica_sets: ReplicaSetsToRead = ReplicaSetsToRead.ALL
    reactions: bool = True
    """Whether to simulate how controllers react to --with and --without."""
    takes_excerpts: bool = False
    """Whether objects may have unknown fields, as in the pasted output of `kubectl get pods`."""
    takes_cut_off: bool = False
    """Whether a file of -f that lacks its end gets a warning, and is not refused."""

    @property
    def reads_operators(self) -> bool:
        """Whether to list operators' resources, which `why` needs only if one is its target."""
        if self.required is RequiredInput.PODS:
            return find_kind((self.target or "").partition("/")[0]) in OPERATOR_KINDS
        return self.operators

    @property
    def event_scope(self) -> EventScope | None:
        """The question for which Events and custom owners are read; None if there is none."""
        if self.events is EventsToRead.NONE:
            return None
        is_for_all = self.events is EventsToRead.ALL
        return EventScope(self.namespace, self.target, is_for_all, self.preemptor)

    @property
    def history_namespaces(self) -> tuple[str, ...] | None:
        """The namespaces whose retired ReplicaSets are likely to be used; None stands for all."""
        if self.replica_sets is ReplicaSetsToRead.ALL:
            return None
        match (self.target or self.preemptor).split("/"):
            case [""]:
                return tuple(self.other_namespaces)
            case [_, namespace, _]:  # KIND/NAMESPACE/NAME
                return (namespace, *self.other_namespaces)
            case [first, _] if not (self.namespace or find_kind(first)):
                return (first, *self.other_namespaces)
        # A target without a namespace is searched for in all of them.
        return (self.namespace, *self.other_namespaces) if self.namespace else None

    def fallback_namespaces(self, default: str) -> tuple[str, ...]:
        """Return the namespaces to read if the user may not list all pods, the likeliest first.

        There are none if the scheduler has to be replayed.
        """
        if self.required is RequiredInput.REPLAY:
            return ()
        return tuple(dict.fromkeys((*self._namespaces_of_target(default), *self.other_namespaces)))

    def _namespaces_of_target(self, default: str) -> tuple[str, ...]:
        match (self.target or "").split("/"):
            case [_, namespace, _]:  # KIND/NAMESPACE/NAME
                return (namespace,)
            case [first, _]:  # "jobs/x" is a Job, or a pod in the namespace "jobs"
                if not find_kind(first):
                    return (first,)
                return (default,) if self.namespace else (default, first)
        return (default,)
