"""Finds gaps in the input that keep kschedx from promising that a new pod will run.

Suppose that the user may not list ResourceQuotas. Then no quota rejects the pod in a simulation,
although a real one might. The answer must say so instead of reporting success. Scheduler plugins
report the unread kinds that they need themselves, and this module covers the other gaps.

In this file, `snapshot.before_changes` is the cluster before any simulated change, and
`snapshot.unreadable_kinds` names the kinds that could not be read. `snapshot.was_read(kind)` is
true if the objects of a kind are known. A kind can be neither, as in a dump that just has no such
objects. A "clause" is a part of a sentence for the user.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.base.errors import RIGHTS_HINT, KschedxError
from kschedx.base.words import join_names
from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.api.vertical_autoscaler import VPA_WEBHOOK, VerticalPodAutoscaler
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT, names_by_refusal_code
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in, mutators_of
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.snapshot.snapshot import Snapshot, key_of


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
    return "the input has the pods of only some namespaces" if as_read.lacks_pods else ""


def require_namespace_read(snapshot: Snapshot, namespace: str | None) -> None:
    """Raise KschedxError if a question is about a namespace that was not read."""
    if namespace and not snapshot.covers(namespace):
        raise KschedxError(
            "namespace-not-read",
            f"namespace {namespace} was not read, only {join_names(snapshot.only_namespaces)}",
            hint=f"read it with a role that kschedx rbac -n {namespace} prints",
        )


def require_whole_cluster(snapshot: Snapshot) -> None:
    """Raise KschedxError if only namespaces were read, as a question about nodes needs more."""
    if not snapshot.lacks_rest_of_cluster:
        return
    if snapshot.has_unread_nodes and Node.kind_name not in snapshot.unreadable_kinds:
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

    if unreadable_kinds := (snapshot.before_changes or snapshot).unreadable_kinds:
        for kind, effect in _kinds_affecting_admission(pod, source, snapshot):
            if kind.kind_name in unreadable_kinds:
                clause = f"the {kind.kind_name} objects could not be read, and {effect}"
                return MissingFact(clause, kind.kind_name)

    if first_need := next(_kinds_lacking_for_update(pod, source, snapshot), None):
        kind, effect = first_need
        return MissingFact(f"no {kind.kind_name} objects were read, {effect}", kind.kind_name)

    # A mutating webhook may change the pod in a way that no existing pod shows.
    doubt = examples_in(snapshot).doubt_about(pod, example_workload_of(pod, snapshot), snapshot)
    return MissingFact(doubt) if doubt else None


def _kinds_lacking_for_update(
    pod: Pod, source: Object, snapshot: Snapshot
) -> Iterator[tuple[type[Object], str]]:
    """Yield the kinds that the input lacks, and that matter for an update of a workload.

    Each kind comes with a clause on why it matters. Nothing is yielded for a new workload.
    """
    stored = (snapshot.before_changes or snapshot).get(type(source), key_of(source))
    if not isinstance(stored, PodOwner):
        return
    old_spec = stored.template.spec

    name = pod.spec.runtime_class_name
    is_new_class = (
        name and name != old_spec.runtime_class_name and not snapshot.get(RuntimeClass, name)
    )
    if is_new_class and not (snapshot.was_read(RuntimeClass) or snapshot.lacks_rest_of_cluster):
        yield RuntimeClass, f"so {name} is unknown"

    # A quota on cpu or memory rejects a pod unless every container states that resource.
    dropped_requests = sorted(_requested_by_all(old_spec) - _requested_by_all(pod.spec))
    if dropped_requests and not snapshot.was_read(ResourceQuota):
        yield ResourceQuota, f"and one may require a {dropped_requests[0]} request"

    if not snapshot.was_read(VerticalPodAutoscaler) and _passes_vertical_autoscaler(pod, snapshot):
        yield VerticalPodAutoscaler, "and one may resize its pods"

    quotas = snapshot.in_namespace(ResourceQuota, pod.namespace).values()
    if snapshot.was_read(ReplicaSet):
        return
    if any("count/replicasets.apps" in quota.spec.hard for quota in quotas):
        yield ReplicaSet, "and a ResourceQuota counts them"


def _requested_by_all(spec: PodSpec) -> set[str]:
    """Return those of cpu and memory that every container states as a request or a limit."""
    stated_resources = (
        container.resources.limits | container.resources.requests
        for container in containers_of(spec)
    )
    return {CPU, MEMORY}.intersection(*stated_resources)


def _kinds_affecting_admission(
    pod: Pod, source: Object, snapshot: Snapshot
) -> Iterator[tuple[type[Object], str]]:
    """Yield the kinds whose objects may refuse or change the pod, each with a clause on how."""
    yield ResourceQuota, "one may refuse its pods"
    yield LimitRange, "one may change or refuse its pods"
    if not snapshot.lacks_rest_of_cluster:  # otherwise `room` and `placement` cover these
        yield Namespace, "their labels may make Pod Security refuse its pods"
        if (name := pod.spec.runtime_class_name) and not snapshot.get(RuntimeClass, name):
            yield RuntimeClass, f"{name} may add an overhead or a nodeSelector"
    account = names_by_refusal_code(pod.spec, source, snapshot)[NO_SERVICE_ACCOUNT]
    # `account` is the name of the pod's ServiceAccount, or None if the input does not show it.
    if account and not _has_account(account, source, snapshot):
        yield ServiceAccount, f"{account} may not exist"
    if _passes_vertical_autoscaler(pod, snapshot):
        yield VerticalPodAutoscaler, "one may resize its pods"


def _passes_vertical_autoscaler(pod: Pod, snapshot: Snapshot) -> bool:
    """Return whether the webhook of the vertical autoscaler sees the creation of a pod."""
    return any(name.endswith(VPA_WEBHOOK) for name, _ in mutators_of(pod, snapshot))


def _has_account(name: str, source: Object, snapshot: Snapshot) -> bool:
    """Return whether a ServiceAccount is in the manifests, or the workload uses it already."""
    if name == "default" or snapshot.get(ServiceAccount, f"{source.namespace}/{name}"):
        return True
    as_read = snapshot.before_changes or snapshot
    stored = as_read.get(type(source), key_of(source))
    return (
        stored is not None
        and names_by_refusal_code(PodSpec(), stored, as_read)[NO_SERVICE_ACCOUNT] == name
    )
