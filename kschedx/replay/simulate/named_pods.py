"""Builds a workload from the pods of an operator's custom resource, so that it can be simulated.

Database operators such as Strimzi give their pods fixed names, and replace them one by one in their
own order. To simulate a rollout or a drain, the pods of each such custom resource are gathered into
one `NamedPods` workload, which exists only in kschedx. `controllers/ordered.py` then replaces them
by the operator's rules, which a `PodReplacement` describes.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    operator_of_pod,
    whole_resource,
)
from kschedx.model.cluster.workloads.ownership import Owner, owner_of
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.ecosystem.pod_replacement import UNKNOWN_OPERATOR, PodReplacement, replacement_of
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.controllers.facts import Basis

MAX_SET_SIZE: Final = 1000
"""Maximum number of pods that are listed for a StatefulSet, which may ask for two billion."""
_OTHER_OWNERS: Final = frozenset({"Node", "Pod", *WORKLOADS_BY_NAME}) - {StatefulSet.kind_name}
"""Kinds of direct owners whose pods no operator replaces by name."""


def may_own_named_pods(kind: str) -> bool:
    """Return whether an operator may replace the pods of this kind of direct owner by name."""
    return kind not in _OTHER_OWNERS


def derive_operator_workloads(
    snapshot: Snapshot, pods: Iterable[Pod] | None = None
) -> list[NamedPods]:
    """Return one workload for each custom resource with named pods, in O(pods).

    Pass `pods` to look at fewer than all pods of the snapshot. It must include all pods whose owner
    `may_own_named_pods`.
    """
    if pods is None:
        pods = snapshot.all(Pod).values()
    workloads: list[NamedPods] = []
    pods_by_resource = _group_by_custom_resource(pods, snapshot)
    for key in sorted(pods_by_resource):
        group, kind, name, _namespace = key
        workload = _derive_workload(
            OperatorResource(group, kind, name), pods_by_resource[key], snapshot
        )
        if workload is not None:
            workloads.append(workload)
    # Kinds of two API groups could share a name. Such workloads cannot be told apart.
    counts = Counter(map(Owner.of, workloads))
    return [workload for workload in workloads if counts[Owner.of(workload)] == 1]


def _group_by_custom_resource(
    pods: Iterable[Pod], snapshot: Snapshot
) -> dict[tuple[str, str, str, str], list[Pod]]:
    """Group operators' long-running pods by (API group, kind, name, namespace) of the resource."""
    groups: dict[tuple[str, str, str, str], list[Pod]] = {}
    sets_without_operator: set[tuple[str, str]] = set()
    for pod in pods:
        owner = pod.metadata.controller
        if owner is None or not may_own_named_pods(owner.kind):
            continue
        is_in_stateful_set = owner.kind == StatefulSet.kind_name
        if is_in_stateful_set and (pod.namespace, owner.name) in sets_without_operator:
            continue
        if pod.terminal and pod.metadata.generate_name and not is_in_stateful_set:
            continue  # the pod has finished, and its successor has another name
        resource = operator_of_pod(pod, snapshot)
        if resource is None and is_in_stateful_set:
            sets_without_operator.add((pod.namespace, owner.name))
        elif resource is not None and pod.spec.restart_policy in ("", "Always"):
            resource = whole_resource(resource, pod)
            key = resource.group, resource.kind, resource.name, pod.namespace
            groups.setdefault(key, []).append(pod)
    return groups


def replacement_for(item: NamedPods) -> PodReplacement:
    """Return the rules by which the workload's operator replaces pods, or the assumed default."""
    return replacement_of(item.group, item.resource_kind) or UNKNOWN_OPERATOR


def basis_of(item: NamedPods) -> Basis:
    """Return how kschedx knows the operator's behaviour: by test, from source, or assumed."""
    replacement = replacement_for(item)
    # `is_model_verified`: tests compare the simulation with the real operator. If the operator
    # deletes no pods, the StatefulSet controller does, which is compared too.
    if replacement.is_model_verified or not item.deletes_pods:
        return Basis.COMPARED
    return Basis.ASSUMED if replacement is UNKNOWN_OPERATOR else Basis.SOURCE


def has_bad_health(item: Workload, snapshot: Snapshot) -> bool:
    """Whether the workload's custom resource reports a health that its operator reacts to."""
    if not isinstance(item, NamedPods):
        return False
    stored = snapshot.custom_resource(item.group, item.resource_kind, item.namespace, item.name)
    return stored is not None and stored.health in dict(replacement_for(item).guards_by_bad_health)


def _derive_workload(
    resource: OperatorResource, pods: Sequence[Pod], snapshot: Snapshot
) -> NamedPods | None:
    """Return the workload for the pods of one custom resource.

    Return None if this kind of resource has no named pods, or if neither its operator nor its
    StatefulSets replace the pods after a change.
    """
    replacement = replacement_of(resource.group, resource.kind)
    if replacement is None:
        return None
    pods = sorted(pods, key=_largest_first)
    stateful_sets = [_stateful_set_of(pod, snapshot) for pod in pods]
    rolled_by_stateful_sets = all(
        stateful_set is not None and stateful_set.replaces_pods for stateful_set in stateful_sets
    )
    if not (replacement.deletes_pods or rolled_by_stateful_sets):
        return None
    workload = NamedPods(
        metadata=ObjectMeta(name=resource.name, namespace=pods[0].namespace),
        group=resource.group,
        resource_kind=resource.kind,
        pods=tuple(
            _named_pod(pod, stateful_set, replacement)
            for pod, stateful_set in zip(pods, stateful_sets, strict=True)
        ),
        deletes_pods=not rolled_by_stateful_sets,
        container=POD_RULES.get((resource.group, resource.kind), PodRules()).main_container_name,
    )
    sets_by_name = {item.name: item for item in stateful_sets if item is not None}
    for stateful_set in sets_by_name.values():
        # A StatefulSet may still lack pods, or have some that it is about to remove.
        if 0 < stateful_set.replicas <= MAX_SET_SIZE and not stateful_set.first_ordinal:
            workload = workload.with_stateful_set_size(stateful_set.name, stateful_set.replicas)
    return workload


def _largest_first(pod: Pod) -> tuple[int, int, str]:
    requests = PodView.of(pod, Accounting.of(Release())).spec_requests
    return -requests.get(CPU, 0), -requests.get(MEMORY, 0), pod.name


def _stateful_set_of(pod: Pod, snapshot: Snapshot) -> StatefulSet | None:
    owner = owner_of(pod.metadata)
    if owner is None or owner.kind != StatefulSet.kind_name:
        return None
    return snapshot.get(StatefulSet, f"{owner.namespace}/{owner.name}")


def _named_pod(pod: Pod, stateful_set: StatefulSet | None, replacement: PodReplacement) -> NamedPod:
    """Return what is needed to recreate the pod. Without a StatefulSet, it is its own template."""
    controller = next(
        reference for reference in pod.metadata.owner_references if reference.controller
    )
    metadata = ObjectMeta(
        labels=pod.labels, annotations=pod.metadata.annotations, facts=pod.metadata.facts
    )
    template = PodTemplate(metadata=metadata, spec=replace(pod.spec, node_name=""))
    return NamedPod(
        pod.name,
        controller,
        pod.labels,
        template if stateful_set is None else stateful_set.template,
        init_containers_follow=replacement.init_containers_follow,
    )
