"""Finds gaps in the input that keep kschedx from promising that a new pod will run.

Suppose that the user may not list ResourceQuotas. Then no quota rejects the pod in a simulation,
although a real one might. The answer must say so instead of reporting success. Scheduler plugins
report the unread kinds that they need themselves, and this module covers the other gaps.

In this file, `snapshot.before_changes` is the cluster before any simulated change. A "clause" is a
part of a sentence for the user.
"""

from typing import Final, NamedTuple

from kschedx.base.errors import RIGHTS_HINT, KschedxError
from kschedx.base.words import join_names
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.consulted import consulted_kinds
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in
from kschedx.model.snapshot.snapshot import Snapshot

LACKS_UNNAMED_CONFIG: Final = (
    "a workload of the namespace lacks a ConfigMap or Secret, and a redacted snapshot does not say "
    "which"
)


class MissingFact(NamedTuple):
    """Why a new pod may fail although it runs in a simulation."""

    clause: str
    kind: str = ""
    """The kind of the objects that would settle the question; empty if there is no such kind."""


def describe_unseen_pods(snapshot: Snapshot) -> str:
    """Return a clause if the nodes may have pods that were not read; else empty."""
    as_read = snapshot.before_changes or snapshot
    if not as_read.was_read(Pod):
        return "no pods were read, so every node looks empty"
    if as_read.lacks_rest_of_cluster:
        return ""  # only new pods depend on the other namespaces, and they get the doubt `room`
    return "the input has the pods of only some namespaces" if as_read.coverage.lacks_pods else ""


def require_namespace_read(snapshot: Snapshot, namespace: str | None) -> None:
    """Raise KschedxError if a question is about a namespace that was not read."""
    if namespace and not snapshot.coverage.covers(namespace):
        others = join_names(snapshot.coverage.covered_namespaces)
        raise KschedxError(
            "namespace-not-read",
            f"namespace {namespace} was not read, only {others}",
            hint=f"read it with a role that kschedx rbac -n {namespace} prints",
        )


def require_whole_cluster(snapshot: Snapshot) -> None:
    """Raise KschedxError if only namespaces were read, as a question about nodes needs more."""
    if not snapshot.lacks_rest_of_cluster:
        return
    if snapshot.has_unread_nodes and not snapshot.coverage.is_unreadable(Node.kind_name):
        hint = "save them too: kubectl get pods,nodes -A -o json > FILE"
        raise KschedxError(
            "no-nodes", "the question is about nodes, and the input has none", hint=hint
        )
    unread = "pods in all namespaces" if snapshot.was_read(Node) else "nodes"
    raise KschedxError(
        # A snapshot from files has no context namespace.
        "essential-unread" if snapshot.context_namespace is None else "forbidden",
        f"the question is about nodes, and listing {unread} is forbidden",
        hint=f"ask an administrator of the cluster to grant that right; {RIGHTS_HINT}",
    )


def missing_fact(pod: Pod, source: Object, snapshot: Snapshot) -> MissingFact | None:
    """Return why a new pod may fail although it runs in a simulation; None if nothing is missing.

    `source` is the pod's workload, or the manifest of a bare pod.
    """
    if clause := describe_unseen_pods(snapshot):
        return MissingFact(clause)

    as_read = (snapshot.before_changes or snapshot).coverage
    if as_read.lacks_unnamed_config(pod.namespace):
        return MissingFact(LACKS_UNNAMED_CONFIG)
    has_gaps = not (as_read.has_all_kinds and snapshot.coverage.has_all_kinds)
    consulted = list(consulted_kinds(pod, source, snapshot)) if has_gaps else []
    for each in consulted:
        kind = each.kind.kind_name
        if each.effect and as_read.is_unreadable(kind):
            return MissingFact(f"the {kind} objects could not be read, and {each.effect}", kind)
    for each in consulted:
        kind = each.kind.kind_name
        if each.open_question and not snapshot.was_read(each.kind):
            return MissingFact(f"no {kind} objects were read, {each.open_question}", kind)

    # A mutating webhook may change the pod in a way that no existing pod shows.
    doubt = examples_in(snapshot).doubt_about(pod, example_workload_of(pod, snapshot), snapshot)
    return MissingFact(doubt) if doubt else None
