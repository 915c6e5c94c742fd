"""Lists the kinds of objects that admission consults for a new pod.

A simulation admits a pod if it has no object that refuses it. That proves something only for the
kinds that were read. For a pod that is like the running ones, those pods are evidence too, so each
kind says whether the new pod differs in what its objects judge.
"""

from collections.abc import Iterator
from typing import NamedTuple

from kschedx.model.api.core import Namespace, ServiceAccount
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.scheduling import PriorityClass, RuntimeClass
from kschedx.model.api.vertical_autoscaler import VPA_WEBHOOK, VerticalPodAutoscaler
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.named_objects import NO_SERVICE_ACCOUNT, names_by_refusal_code
from kschedx.model.cluster.mutations.examples import mutators_of
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.workloads.ownership import template_of, templates_of
from kschedx.model.snapshot.admission.pod_security import traits_of
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot, key_of


class Consulted(NamedTuple):
    """A kind whose objects may refuse or change a new pod."""

    kind: type[Object]
    effect: str
    """A clause on what such an object may do to any pod; empty if it only matters as below."""
    is_untested: bool = False
    """Whether the running pods prove nothing, as they differ in what these objects judge."""
    open_question: str = ""
    """A clause on what cannot even be simulated without the kind; empty if the pod can be."""


def consulted_kinds(
    pod: Pod, source: Object, snapshot: Snapshot, *, is_additional: bool = False
) -> Iterator[Consulted]:
    """Yield what admission consults for a pod of `source`, a workload or a bare pod's manifest.

    `is_additional` says that the pod does not take the place of one that has stopped.
    """
    as_read = snapshot.before_changes or snapshot
    stored = as_read.get(type(source), key_of(source))
    old_spec = stored.template.spec if isinstance(stored, PodOwner) else None
    is_new = stored is None
    has_other_resources = stored is None or _resources_of(stored) != _resources_of(source)

    if (name := pod.spec.runtime_class_name) and not snapshot.get(RuntimeClass, name):
        is_other_class = old_spec is not None and name != old_spec.runtime_class_name
        # Without the rest of the cluster, the doubt `placement` covers the class.
        if not snapshot.lacks_rest_of_cluster:
            effect = f"{name} may add an overhead or a nodeSelector"
            yield Consulted(
                RuntimeClass,
                effect,
                open_question=f"so {name} is unknown" if is_other_class else "",
            )

    old_policy = old_spec and (old_spec.priority, old_spec.preemption_policy)
    spec = template_of(source).spec
    if any(policy := (spec.priority, spec.preemption_policy)) and policy != old_policy:
        question = "and one may have another priority or preemptionPolicy than its pods"
        yield Consulted(PriorityClass, "", open_question=question if old_spec else "")

    # A quota on cpu or memory rejects a pod unless every container states that resource.
    dropped = sorted(_requested_by_all(old_spec) - _requested_by_all(pod.spec)) if old_spec else []
    yield Consulted(
        ResourceQuota,
        "one may refuse its pods",
        is_untested=is_additional or has_other_resources or _shows_full_quota(pod, as_read),
        open_question=f"and one may require a {dropped[0]} request" if dropped else "",
    )
    yield Consulted(LimitRange, "one may change or refuse its pods", has_other_resources)

    if not snapshot.lacks_rest_of_cluster:  # otherwise the doubt `room` covers it
        effect = "their labels may make Pod Security refuse its pods"
        yield Consulted(Namespace, effect, is_new or _gains_traits(stored, source, snapshot))

    # `account` is the name of the pod's ServiceAccount, or None if the input does not show it.
    account = names_by_refusal_code(pod.spec, source, snapshot)[NO_SERVICE_ACCOUNT]
    if account and not _has_account(account, source, stored, snapshot):
        yield Consulted(ServiceAccount, f"{account} may not exist")

    if any(name.endswith(VPA_WEBHOOK) for name, _ in mutators_of(pod, snapshot)):
        effect = "one may resize its pods"
        yield Consulted(
            VerticalPodAutoscaler, effect, open_question=f"and {effect}" if old_spec else ""
        )

    quotas = snapshot.in_namespace(ResourceQuota, pod.namespace).values()
    if old_spec and any("count/replicasets.apps" in quota.spec.hard for quota in quotas):
        yield Consulted(ReplicaSet, "", open_question="and a ResourceQuota counts them")


def _shows_full_quota(pod: Pod, as_read: Snapshot) -> bool:
    """Return whether a quota that was not read is known to refuse other pods of the namespace."""
    if as_read.was_read(ResourceQuota):
        return False
    items = (
        item for kind in WORKLOADS for item in as_read.in_namespace(kind, pod.namespace).values()
    )
    messages = (condition.message for item in items for condition in item.conditions)
    return any("exceeded quota" in message for message in messages)


def _resources_of(item: Object) -> list[object]:
    """Return the requests and limits of a workload's pods and containers."""
    specs = [template.spec for template in templates_of(item)]
    containers = (container for spec in specs for container in containers_of(spec))
    return [*(spec.resources for spec in specs), *(container.resources for container in containers)]


def _requested_by_all(spec: PodSpec) -> set[str]:
    """Return those of cpu and memory that every container states as a request or a limit."""
    stated_resources = (
        container.resources.limits | container.resources.requests
        for container in containers_of(spec)
    )
    return {CPU, MEMORY}.intersection(*stated_resources)


def _gains_traits(stored: Object | None, source: Object, snapshot: Snapshot) -> bool:
    """Return whether a workload gets a setting that Pod Security looks at."""
    if stored is None or stored is source:
        return False
    old_traits = traits_of(stored, snapshot.before_changes or snapshot) or frozenset()
    return bool((traits_of(source, snapshot) or frozenset()) - old_traits)


def _has_account(name: str, source: Object, stored: Object | None, snapshot: Snapshot) -> bool:
    """Return whether a ServiceAccount is in the manifests, or the workload uses it already."""
    if name == "default" or snapshot.get(ServiceAccount, f"{source.namespace}/{name}"):
        return True
    as_read = snapshot.before_changes or snapshot
    return (
        stored is not None
        and names_by_refusal_code(PodSpec(), stored, as_read)[NO_SERVICE_ACCOUNT] == name
    )
