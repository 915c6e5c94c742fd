"""The facts that the input evidently lacks, and without which no simulation may pass.

A plugin of the scheduler reports an unread kind that it needs. These are the other facts: where
they are missing, nothing would object to a new pod.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.scheduling import RuntimeClass
from kschedx.model.api.vertical_autoscaler import VPA_WEBHOOK, VerticalPodAutoscaler
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in, mutators_of
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.named_objects import NO_SERVICE_ACCOUNT, names_in
from kschedx.model.snapshot.snapshot import Snapshot, key_of


class MissingFact(NamedTuple):
    """Why a new pod may fail although it runs in a simulation."""

    clause: str
    kind: str = ""
    """The kind whose objects would tell; empty if there is no such kind."""


def unseen_pods(snapshot: Snapshot) -> str:
    """Return a clause if the nodes may have pods that were not read; else empty."""
    as_read = snapshot.as_read or snapshot
    if not as_read.read(Pod):
        return "no pods were read, so every node looks empty"
    return "the input has the pods of only some namespaces" if as_read.lacks_pods else ""


def assumed_no_quota(snapshot: Snapshot) -> Iterator[str]:
    """Yield a clause if a file does not tell whether it lacks quotas or the cluster does."""
    if not (snapshot.read(ResourceQuota) or ResourceQuota.kind_name in snapshot.unread):
        yield "the input has no ResourceQuota, so the check assumes that the cluster has none"


def missing_fact(pod: Pod, source: Object, snapshot: Snapshot) -> MissingFact | None:
    """Return why a new pod may fail although it runs in a simulation; else None.

    `source` is its workload, or the manifest of a bare pod.
    """
    if unseen := unseen_pods(snapshot):
        return MissingFact(unseen)
    unread = (snapshot.as_read or snapshot).unread
    for kind, effect in _needed_kinds(pod, source, snapshot) if unread else ():
        if kind.kind_name in unread:
            clause = f"the {kind.kind_name} objects could not be read, and {effect}"
            return MissingFact(clause, kind.kind_name)
    for kind, effect in _new_needs(pod, source, snapshot):
        return MissingFact(f"no {kind.kind_name} objects were read, {effect}", kind.kind_name)
    doubt = examples_in(snapshot).doubt_about(pod, example_workload_of(pod, snapshot), snapshot)
    return MissingFact(doubt) if doubt else None


def _new_needs(pod: Pod, source: Object, snapshot: Snapshot) -> Iterator[tuple[type[Object], str]]:
    """Yield the unread kinds that a new version depends on, each with a clause on how."""
    stored = (snapshot.as_read or snapshot).get(type(source), key_of(source))
    if not isinstance(stored, PodOwner):
        return
    old = stored.template.spec
    name = pod.spec.runtime_class_name
    is_new = name and name != old.runtime_class_name and not snapshot.get(RuntimeClass, name)
    if is_new and not snapshot.read(RuntimeClass):
        yield RuntimeClass, f"so {name} is unknown"
    dropped = sorted(_requested_by_all(old) - _requested_by_all(pod.spec))
    if dropped and not snapshot.read(ResourceQuota):
        yield ResourceQuota, f"and one may require a {dropped[0]} request"
    quotas = snapshot.in_namespace(ResourceQuota, pod.namespace).values()
    if not snapshot.read(ReplicaSet) and any(
        "count/replicasets.apps" in q.spec.hard for q in quotas
    ):
        yield ReplicaSet, "and a ResourceQuota counts them"


def _requested_by_all(spec: PodSpec) -> set[str]:
    """Return the resources that each container requests, and that a quota can require."""
    stated = (each.resources.limits | each.resources.requests for each in containers_of(spec))
    return {CPU, MEMORY}.intersection(*stated)


def _needed_kinds(
    pod: Pod, source: Object, snapshot: Snapshot
) -> Iterator[tuple[type[Object], str]]:
    """Yield the kinds whose objects may refuse or change the pod, each with a clause on how."""
    yield ResourceQuota, "one may refuse its pods"
    yield LimitRange, "one may change or refuse its pods"
    yield Namespace, "their labels may make Pod Security refuse its pods"
    if (name := pod.spec.runtime_class_name) and not snapshot.get(RuntimeClass, name):
        yield RuntimeClass, f"{name} may add an overhead or a nodeSelector"
    account = names_in(pod.spec, source, snapshot)[NO_SERVICE_ACCOUNT]
    if account and not _has_account(account, source, snapshot):
        yield ServiceAccount, f"{account} may not exist"
    if any(name.endswith(VPA_WEBHOOK) for name, _ in mutators_of(pod, snapshot)):
        yield VerticalPodAutoscaler, "one may resize its pods"


def _has_account(name: str, source: Object, snapshot: Snapshot) -> bool:
    """Return whether a ServiceAccount is in the manifests, or the workload uses it already."""
    if name == "default" or snapshot.get(ServiceAccount, f"{source.namespace}/{name}"):
        return True
    as_read = snapshot.as_read or snapshot
    stored = as_read.get(type(source), key_of(source))
    return stored is not None and names_in(PodSpec(), stored, as_read)[NO_SERVICE_ACCOUNT] == name
