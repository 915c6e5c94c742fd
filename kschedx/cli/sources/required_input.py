"""What a command needs of a cluster, and the errors for an input that lacks it.

A drain needs all nodes and pods. A change of a workload can do with one namespace, and `why` even
with pasted text.
"""

import enum

from kschedx.base.errors import RIGHTS_HINT, KschedxError
from kschedx.cli.arguments.options import Sources
lazy from kschedx.answers.question.assumed_nodes import shows_namespace, with_assumed_nodes
lazy from kschedx.input.files.gaps import as_dump_of_namespaces
lazy from kschedx.model.api.meta import Object
lazy from kschedx.model.api.node import Node
lazy from kschedx.model.api.pod import Pod
lazy from kschedx.model.cluster.status.missing_facts import require_whole_cluster
lazy from kschedx.model.cluster.workloads.missing_owners import with_implied_replica_sets
lazy from kschedx.model.snapshot.snapshot import Snapshot


class RequiredInput(enum.Enum):
    """The objects without which a command cannot work."""

    NOTHING = enum.auto()
    PODS = enum.auto()
    """The command needs only the pods of one namespace.

    They are enough to explain the messages that the scheduler recorded on those pods.
    """
    CHANGE = enum.auto()
    """The pods of the namespaces that a change is about. Nodes that were not read are assumed."""
    REPLAY = enum.auto()
    """All pods and all nodes, which a replay of the scheduler requires."""


def required_kinds(need: RequiredInput) -> tuple[type[Object], ...]:
    """Return the kinds that must be readable, in the whole cluster or in a namespace."""
    return {
        RequiredInput.NOTHING: (),
        RequiredInput.PODS: (Pod,),
        RequiredInput.CHANGE: (Pod,),
        RequiredInput.REPLAY: (Pod, Node),
    }[need]


def with_required_nodes(snapshot: Snapshot, need: RequiredInput, sources: Sources) -> Snapshot:
    """Return the snapshot with the nodes that a command needs. Raises KschedxError without them."""
    if need is RequiredInput.CHANGE and not sources.add_nodes:
        return _with_nodes_for_change(snapshot, sources)
    if need in (RequiredInput.CHANGE, RequiredInput.REPLAY):
        require_nodes(snapshot, sources)
    return snapshot


def _with_nodes_for_change(snapshot: Snapshot, sources: Sources) -> Snapshot:
    """Return the snapshot with nodes on which to simulate a change: its own, or assumed ones.

    Raises KschedxError if it has neither nodes nor the pods of a namespace.
    """
    if not snapshot.all(Node):
        if sources.filenames and shows_namespace(snapshot):
            snapshot = as_dump_of_namespaces(snapshot)
        snapshot = with_assumed_nodes(snapshot)
    if not snapshot.lacks_rest_of_cluster:
        require_nodes(snapshot, sources)
    return snapshot


def require_nodes(snapshot: Snapshot, sources: Sources) -> None:
    """Raise KschedxError if the cluster's nodes were not read into the snapshot.

    A cluster that really has no nodes is not an error.
    """
    _require_kinds(snapshot, RequiredInput.REPLAY)
    require_whole_cluster(snapshot)
    if not snapshot.all(Node) and not snapshot.was_read(Node):
        raise KschedxError(
            "no-nodes",
            f"no nodes in {', '.join(sources.filenames or ())}",
            hint="save them too: kubectl get pods,nodes -A -o json > FILE; "
            "kschedx why explains the scheduler's recorded messages without nodes",
        )


def require_whole_objects(snapshot: Snapshot) -> None:
    """Raise KschedxError if the input lacks fields of an object, as pasted kubectl output does.

    Only `kschedx why` can use such input, because it can explain the message that the scheduler
    has recorded on a pod.
    """
    if snapshot.coverage.has_excerpts:
        kind, key = next(iter(snapshot.coverage.excerpts))
        raise KschedxError(
            "fields-not-read",
            f"{snapshot.sources[kind, key]}: not checked: this text lacks fields of "
            f"{kind.kind_name} {key} that the command needs",
            hint="kschedx why reads such text; for this command, use kschedx snapshot or "
            "kubectl get -o json",
        )


def _require_kinds(snapshot: Snapshot, need: RequiredInput) -> None:
    """Raise KschedxError if the user lacked permission to list a kind that the command needs."""
    for kind in required_kinds(need):
        if snapshot.coverage.is_unreadable(kind.kind_name):
            raise KschedxError(
                # A snapshot from files has no context namespace.
                "essential-unread" if snapshot.context_namespace is None else "forbidden",
                f"no {kind.kind_name.lower()}s were read, because listing them was forbidden",
                hint=RIGHTS_HINT,
            )


def with_required_kinds(snapshot: Snapshot, need: RequiredInput) -> Snapshot:
    """Check that the needed kinds were read. For a replay, infer the missing ReplicaSets."""
    _require_kinds(snapshot, need)
    is_replayed = need in (RequiredInput.CHANGE, RequiredInput.REPLAY)
    return with_implied_replica_sets(snapshot) if is_replayed else snapshot
