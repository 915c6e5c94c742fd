"""Functions that find the workload of a pod and the pods of a workload.

Most pods lead to their workload by owner references: pod, ReplicaSet, Deployment. The pods of a few
kinds, such as LeaderWorkerSet, name their workload in a label instead. A snapshot (the objects that
were read from a cluster or a file) may lack any link of the chain, so some functions fall back on
names and labels.

A kind that `holds_one_revision` is a ReplicaSet, and one that `uses_replica_sets` is a Deployment
or an Argo Rollout. `ROLLED_OUT` has the kinds that roll out a changed template, and
`BY_TYPE[kind].is_custom` says whether a kind is a custom resource.
Upstream: pkg/controller/deployment/util/deployment_util.go ListReplicaSets,
pkg/controller/statefulset/stateful_set_utils.go getParentNameAndOrdinal (v1.35.4).
Differences: a controller is recognized by its group, kind and name, its uid is ignored.
"""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache, partial
from typing import Final, NamedTuple

from kschedx.base.caching import LazyDict, cached_for_last
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import (
    ROLLOUT_HASH_LABEL,
    TEMPLATE_HASH_LABEL,
    PodOwner,
    Templated,
    Workload,
)
from kschedx.model.snapshot.kinds import (
    BY_TYPE,
    POD_OWNERS,
    ROLLED_OUT,
    WORKLOADS,
    WORKLOADS_BY_NAME,
)
from kschedx.model.snapshot.retired import in_namespace_without_retired
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace

_TEMPLATED_KINDS_BY_NAME: Final = frozendict() | {
    kind.kind_name: kind for kind in WORKLOADS if issubclass(kind, Templated)
}
_POD_OWNERS_BY_NAME: Final = frozendict() | {kind.kind_name: kind for kind in POD_OWNERS}
_KINDS_BY_HASH_LABEL: Final = frozendict() | {
    TEMPLATE_HASH_LABEL: "Deployment",
    ROLLOUT_HASH_LABEL: "Rollout",
}
"""The labels that hold the hash of a ReplicaSet, each with the kind of workload that sets it."""
_KINDS_WITH_NAME_LABEL: Final = tuple(
    kind for kind in _TEMPLATED_KINDS_BY_NAME.values() if kind.name_label
)
"""The workload kinds whose pods carry the workload's name in a label, such as LeaderWorkerSet."""
KRUISE_DAEMON_SET: Final = "DaemonSet.apps.kruise.io"
"""OpenKruise's DaemonSet. Its pods are tied to their nodes, but kubectl drain evicts them."""
ONE_PER_NODE: Final = frozenset(
    {"Node", KRUISE_DAEMON_SET, *(kind.kind_name for kind in WORKLOADS if kind.one_per_node)}
)
"""Kinds of controllers that keep one pod on each of their nodes, such as DaemonSet.

The kind Node is included, because a static pod is owned by its Node.
"""


class Owner(NamedTuple):
    """The identity of a controller: its kind, namespace and name."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"

    @classmethod
    def of(cls, item: Object) -> Owner:
        return cls(item.kind_name, item.namespace, item.name)


def owner_of(metadata: ObjectMeta) -> Owner | None:
    """Return the controller that manages an object; None if it has none."""
    reference = metadata.controller
    if reference is None:
        return None
    return _shared_owner(reference.kind, metadata.namespace, reference.name)


_shared_owner: Final = lru_cache(maxsize=4096)(Owner)
"""A cached constructor of `Owner`. Many pods share an owner, and a lookup beats a new tuple."""


def workload_kind(kind_or_owner: OwnerReference | str | None) -> type[Workload]:
    """Return the workload class for an owner reference or for the name of a kind.

    For an unknown kind or no owner, return the base class `Workload`, whose flags are all false.
    """
    name = kind_or_owner.kind if isinstance(kind_or_owner, OwnerReference) else kind_or_owner
    return WORKLOADS_BY_NAME.get(name or "", Workload)


def pod_owner_kind(name: str) -> type[PodOwner]:
    """Return the class of a workload kind or of CronJob; `PodOwner` for an unknown name."""
    return _POD_OWNERS_BY_NAME.get(name, PodOwner)


def is_custom_workload(kind: str) -> bool:
    """Return whether `kind` is a known workload kind that is a custom resource, such as Rollout."""
    return kind in WORKLOADS_BY_NAME and BY_TYPE[WORKLOADS_BY_NAME[kind]].is_custom


def workload_named_by_label(item: Object, snapshot: Snapshot) -> Templated | None:
    """Return the workload that a label of this pod or StatefulSet names, such as a LeaderWorkerSet.

    Return None if the snapshot has no such workload.
    """
    for kind in _KINDS_WITH_NAME_LABEL:
        name = item.metadata.labels.get(kind.name_label)
        # The label counts only on an object that has a controller, and not on the workload itself.
        if name is not None and item.metadata.controller is not None and not isinstance(item, kind):
            return snapshot.get(kind, f"{item.namespace}/{name}")
    return None


def is_part_of_workload(item: Workload) -> bool:
    """Return whether `item` runs pods for another workload, which one of its labels names.

    An example is a StatefulSet of a LeaderWorkerSet. The other workload need not be in the
    snapshot.
    """
    labels = item.metadata.labels
    names_workload = any(
        kind.name_label in labels and not isinstance(item, kind) for kind in _KINDS_WITH_NAME_LABEL
    )
    return names_workload and item.metadata.controller is not None


def workloads_with_name_label(snapshot: Snapshot) -> set[Owner]:
    """Return the workloads that `workload_named_by_label` can find in this snapshot."""
    return {
        Owner.of(item) for kind in _KINDS_WITH_NAME_LABEL for item in snapshot.all(kind).values()
    }


def is_one_per_node(pod: Pod) -> bool:
    """Whether the pod is tied to its node, like a DaemonSet pod or a static pod."""
    owner = pod.metadata.controller
    return owner is not None and owner.kind in ONE_PER_NODE


def ends_by_itself(pod: Pod) -> bool:
    """Return whether a pod ends by itself, as those of Jobs and of build systems do."""
    is_job = workload_kind(pod.metadata.controller).runs_to_completion
    return is_job or pod.spec.restart_policy == "Never"


def _controller_of(item: Object) -> Owner | None:
    return owner_of(item.metadata)


class _OwnerIndex[T: Object]:
    """The objects of one kind by namespace, owner and label. Each index is built on first use."""

    def __init__(self, in_namespace: Callable[[str], Mapping[str, T]]) -> None:
        self._by_namespace = LazyDict[str, Sequence[T]](
            lambda namespace: list(in_namespace(namespace).values())
        )
        self._positions: dict[object, dict[Owner | None, list[int]]] = {}
        self._by_label = LazyDict[tuple[str, str], Mapping[str, Sequence[T]]](self._group_by_value)

    def with_label(self, namespace: str, key: str, value: str) -> Sequence[T]:
        return self._by_label[namespace, key].get(value, ())

    def _group_by_value(self, namespace_and_key: tuple[str, str]) -> Mapping[str, Sequence[T]]:
        namespace, key = namespace_and_key
        by_value = defaultdict[str, list[T]](list)
        for item in self.in_namespace(namespace):
            if (value := item.metadata.labels.get(key)) is not None:
                by_value[value].append(item)
        return by_value

    def in_namespace(self, namespace: str) -> Sequence[T]:
        return self._by_namespace[namespace]

    def positions_of(
        self, owner: Owner, find_owner: Callable[[T], Owner | None] = _controller_of
    ) -> Sequence[int]:
        """Return the positions of the owner's objects in the list `in_namespace(owner.namespace)`.

        `find_owner` says which owner an object has. Callers can merge the positions of several
        owners and sort them, which restores the snapshot's order.
        """
        key = owner.namespace, find_owner
        if key not in self._positions:
            by_owner = defaultdict[Owner | None, list[int]](list)
            for position, item in enumerate(self.in_namespace(owner.namespace)):
                by_owner[find_owner(item)].append(position)
            self._positions[key] = by_owner
        return self._positions[key].get(owner, ())


@cached_for_last
def _pod_index(pods: Mapping[str, Pod]) -> _OwnerIndex[Pod]:
    return _OwnerIndex(partial(in_namespace, Pod, pods))


@cached_for_last
def _replica_set_index(sets: Mapping[str, ReplicaSet]) -> _OwnerIndex[ReplicaSet]:
    return _OwnerIndex(partial(in_namespace, ReplicaSet, sets))


@cached_for_last
def _index_without_retired(sets: Mapping[str, ReplicaSet]) -> _OwnerIndex[ReplicaSet]:
    return _OwnerIndex(partial(in_namespace_without_retired, ReplicaSet, sets))


def replica_sets_of(
    snapshot: Snapshot, workload: Workload, *, with_retired: bool = True
) -> tuple[ReplicaSet, ...]:
    """Return the ReplicaSets that the workload controls, in the snapshot's order."""
    if not workload.uses_replica_sets:
        return ()
    owner = Owner.of(workload)
    index_of = _replica_set_index if with_retired else _index_without_retired
    index = index_of(snapshot.all(ReplicaSet))
    replica_sets = index.in_namespace(owner.namespace)
    return tuple(replica_sets[position] for position in index.positions_of(owner))


def revision_label_of(pod: Pod) -> str:
    """Return the key of the pod's hash label, such as "pod-template-hash"; empty if it has none."""
    return next((label for label in _KINDS_BY_HASH_LABEL if label in pod.labels), "")


def workload_from_replica_set_name(pod: Pod) -> Owner | None:
    """Derive the pod's Deployment or Argo Rollout from the name of the pod's ReplicaSet.

    A ReplicaSet is named after its workload, plus the hash in the pod's label: "web-5d9c7" belongs
    to "web". Return None if the pod has no such ReplicaSet.
    """
    owner = pod.metadata.controller
    label = revision_label_of(pod)
    if owner is None or not workload_kind(owner).holds_one_revision or not label:
        return None
    name = owner.name.removesuffix(f"-{pod.labels[label]}")
    return None if name == owner.name else Owner(_KINDS_BY_HASH_LABEL[label], pod.namespace, name)


def pods_of(snapshot: Snapshot, workload: Workload) -> tuple[Pod, ...]:
    """Return the workload's pods, including finished ones, in the snapshot's order.

    A Deployment's pods are found even if their ReplicaSet is retired or not in the snapshot,
    because the ReplicaSet's name starts with the Deployment's name.
    """
    owner = Owner.of(workload)
    index = _pod_index(snapshot.all(Pod))
    pods = index.in_namespace(owner.namespace)
    if workload.name_label:
        labelled = index.with_label(owner.namespace, workload.name_label, workload.name)
        return tuple(pod for pod in labelled if pod.metadata.controller)
    if not workload.uses_replica_sets:
        return tuple(pods[position] for position in index.positions_of(owner))
    positions: set[int] = set()
    for replica_set in replica_sets_of(snapshot, workload, with_retired=False):
        positions.update(index.positions_of(Owner.of(replica_set)))
    positions.update(index.positions_of(owner, workload_from_replica_set_name))
    return tuple(pods[position] for position in sorted(positions))


def pods_in_namespace(snapshot: Snapshot, namespace: str) -> Sequence[Pod]:
    """Return the namespace's pods, including finished ones, in the snapshot's order."""
    return _pod_index(snapshot.all(Pod)).in_namespace(namespace)


def pods_with_labels(snapshot: Snapshot, namespace: str, labels: Mapping[str, str]) -> list[Pod]:
    """Return those of `pods_in_namespace` that have all these labels."""
    index = _pod_index(snapshot.all(Pod))
    groups = (index.with_label(namespace, key, value) for key, value in labels.items())
    candidates = min(groups, key=len, default=index.in_namespace(namespace))
    return [pod for pod in candidates if labels.items() <= pod.labels.items()]


@cached_for_last
def keys_by_controller(pods: Mapping[str, Pod]) -> Mapping[Owner | None, Sequence[str]]:
    """Group the keys of pods by their direct controller, which is None for bare pods."""
    siblings = defaultdict[object, list[str]](list)
    # Group by the raw references first, so that `owner_of` runs once per group and not per pod.
    for key, pod in pods.items():
        siblings[pod.metadata.namespace, pod.metadata.owner_references].append(key)
    by_controller: dict[Owner | None, list[str]] = {}
    for keys in siblings.values():
        by_controller.setdefault(owner_of(pods[keys[0]].metadata), []).extend(keys)
    return by_controller


def pods_by_owner(snapshot: Snapshot) -> Mapping[Owner | None, Sequence[Pod]]:
    """Group the snapshot's pods by workload. Pods without a controller have the key None.

    A pod can be listed more than once, such as under its ReplicaSet and under its Deployment.
    """
    by_owner = defaultdict[Owner | None, list[Pod]](list)
    snapshot.expect_controllers_of(snapshot.all(Pod).values())
    has_labelled_owners = bool(workloads_with_name_label(snapshot))
    for owner, keys in keys_by_controller(snapshot.all(Pod)).items():
        pods = list(map(snapshot.all(Pod).__getitem__, keys))
        by_owner[owner] += pods
        if has_labelled_owners:
            for pod in pods:
                workload = workload_named_by_label(pod, snapshot)
                if workload and Owner.of(workload) != owner:
                    by_owner[Owner.of(workload)].append(pod)
        if owner is not None and workload_kind(owner.kind).holds_one_revision:
            replica_set = snapshot.get(ReplicaSet, f"{owner.namespace}/{owner.name}")
            if replica_set is None:
                parent = workload_from_replica_set_name(pods[0])
            else:
                parent = owner_of(replica_set.metadata)
            if parent:
                by_owner[parent] += pods
    return by_owner


def unread_workloads(snapshot: Snapshot) -> set[Owner]:
    """Return the custom workloads, such as CloneSets, that are known only from their pods.

    A workload counts only if the snapshot has no object of its kind at all.
    """
    absent_kinds = [
        kind for kind in ROLLED_OUT if BY_TYPE[kind].is_custom and not snapshot.all(kind)
    ]
    kind_names = {kind.kind_name for kind in absent_kinds}
    workloads = {owner for owner in pods_by_owner(snapshot) if owner and owner.kind in kind_names}
    for kind in absent_kinds:
        if not kind.name_label:
            continue
        for pod in snapshot.all(Pod).values():
            if kind.name_label in pod.labels:
                workloads.add(Owner(kind.kind_name, pod.namespace, pod.labels[kind.name_label]))
    return workloads


def unread_owner(item: Object, snapshot: Snapshot) -> Owner | None:
    """Return the custom workload that was not read, but decides how a change of `item` rolls out.

    That is `item` itself, the LeaderWorkerSet of a StatefulSet, or a Rollout whose pods come from
    the template of a Deployment without replicas. Return None if there is no such workload.
    """
    identity = Owner.of(item)
    candidates: set[Owner] = set()
    for kind in _KINDS_WITH_NAME_LABEL:
        name = item.metadata.labels.get(kind.name_label, "")
        if name and item.metadata.controller:
            candidates.add(Owner(kind.kind_name, identity.namespace, name))
    if type(item) in ROLLED_OUT and BY_TYPE[type(item)].is_custom:
        candidates.add(identity)
    elif isinstance(item, Workload) and item.uses_replica_sets and not item.replicas:
        candidates |= _rollouts_with_template_labels(item, snapshot)
    if not candidates:
        return None
    return min(candidates & unread_workloads(snapshot), default=None)


def _rollouts_with_template_labels(deployment: Workload, snapshot: Snapshot) -> set[Owner]:
    """Return the Argo Rollouts that have a pod with all labels of the Deployment's template.

    Such a Rollout probably borrows the template through its `workloadRef`.
    """
    template_labels = deployment.template.metadata.labels.items()
    rollout_kind = _KINDS_BY_HASH_LABEL[ROLLOUT_HASH_LABEL]
    rollouts: set[Owner] = set()
    for owner, pods in pods_by_owner(snapshot).items():
        if owner is None or owner.kind != rollout_kind or owner.namespace != deployment.namespace:
            continue
        if template_labels and any(template_labels <= pod.labels.items() for pod in pods):
            rollouts.add(owner)
    return rollouts


def describe_unread_kind(kind: str) -> str:
    """Return the clause that tells the user that the objects of a custom kind were not read."""
    return f"the cluster's {kind} objects were not read"


def controller_chain(pod: Object, snapshot: Snapshot) -> tuple[Templated, ...]:
    """Return the pod's chain of controllers, such as (ReplicaSet, Deployment).

    Only controllers that are in the snapshot are returned. `pod` may also be a workload, such as a
    ReplicaSet.
    """
    if (workload := workload_named_by_label(pod, snapshot)) is not None:
        return (workload.for_pod(pod) if isinstance(pod, Pod) else workload,)
    owner = _templated_owner(pod, snapshot)
    parent = _templated_owner(owner, snapshot) if owner and owner.holds_one_revision else None
    return tuple(item for item in (owner, parent) if item is not None)


def template_owner(pod: Pod, snapshot: Snapshot) -> Templated | None:
    """Return the workload whose template defines the pod; None if it is not in the snapshot."""
    return next(reversed(controller_chain(pod, snapshot)), None)


def top_controller_of(pod: Pod, snapshot: Snapshot) -> OwnerReference | None:
    """Return the pod's topmost controller; None for a pod without a controller.

    This is the object to edit, because a controller reverts changes to the objects that it owns. If
    the pod's ReplicaSet is not in the snapshot, the Deployment's name is derived from the
    ReplicaSet's name.
    """
    if (workload := workload_named_by_label(pod, snapshot)) is not None:
        return OwnerReference(workload.kind, workload.name, workload.metadata.uid, controller=True)
    top = pod.metadata.controller
    seen_kinds = set[str]()  # ends the loop if the owner references form a cycle
    while top is not None and top.kind in WORKLOADS_BY_NAME and top.kind not in seen_kinds:
        seen_kinds.add(top.kind)
        item = snapshot.get(WORKLOADS_BY_NAME[top.kind], f"{pod.namespace}/{top.name}")
        lacks_replica_set = item is None and workload_kind(top).holds_one_revision
        if lacks_replica_set and (parent := workload_from_replica_set_name(pod)):
            return OwnerReference(parent.kind, parent.name, controller=True)
        if item is None or item.metadata.controller is None:
            break
        top = item.metadata.controller
    return top


def _templated_owner(item: Object, snapshot: Snapshot) -> Templated | None:
    """Return the controller of `item` if it has a pod template and is in the snapshot."""
    owner = owner_of(item.metadata)
    kind = _TEMPLATED_KINDS_BY_NAME.get(owner.kind) if owner is not None else None
    if owner is None or kind is None:
        return None
    return snapshot.get(kind, f"{owner.namespace}/{owner.name}")


def rollable_owner(pod: Pod, snapshot: Snapshot) -> Rollable | None:
    """Return the workload that can replace the pod in a rollout, such as its Deployment."""
    return as_rollable(template_owner(pod, snapshot))


def template_source_of(item: Object) -> Owner | None:
    """Return the workload whose pod template `item` borrows; None if `item` borrows none.

    An Argo Rollout can borrow the template of a Deployment through `workloadRef`.
    """
    source = item.template_source if isinstance(item, Workload) else None
    return None if source is None else Owner(source.kind, item.namespace, source.name)


def users_of_template(item: Workload, snapshot: Snapshot) -> list[Rollable]:
    """Return the workloads that borrow the pod template of `item`, such as Argo Rollouts."""
    users: list[Rollable] = []
    for kind in ROLLED_OUT:
        if BY_TYPE[kind].is_custom:
            workloads = snapshot.all(kind).values()
            users += [user for user in workloads if template_source_of(user) == Owner.of(item)]
    return users


def template_of(item: Object) -> PodTemplate:
    """Return the pod template of a workload. A bare pod is its own template."""
    if isinstance(item, Pod):
        return PodTemplate(metadata=item.metadata, spec=item.spec)
    return item.template if isinstance(item, Workload) else PodTemplate()


def templates_of(item: Object) -> tuple[PodTemplate, ...]:
    """Return all pod templates of a workload. A bare pod is its own template."""
    return item.templates if isinstance(item, Workload) else (template_of(item),)


def replicas_of(item: Object) -> int:
    """Return the number of pods that a workload's spec asks for; 1 for a bare pod, else 0."""
    if isinstance(item, Workload):
        return item.replicas
    return 1 if isinstance(item, Pod) else 0


def wants_pods(item: Object) -> bool:
    """Return whether an object asks for any pod. A DaemonSet does, although it has no replicas."""
    return replicas_of(item) > 0 or (isinstance(item, Workload) and item.one_per_node)


def ordinal_of(pod: Pod) -> int | None:
    """Return the number at the end of a StatefulSet pod's name; None for other pods."""
    owner = pod.metadata.controller
    digits = pod.name.rpartition("-")[2]
    if not workload_kind(owner).has_ordinals or not digits.isdecimal():
        return None
    return parse_integer(digits)


def is_created_after(pod: Pod, other: Pod, snapshot: Snapshot) -> bool:
    """Return whether `pod` is created only after `other` is Ready.

    This can be true only if both pods belong to the same StatefulSet.
    """
    owner = owner_of(pod.metadata)
    pod_ordinal = ordinal_of(pod)
    other_ordinal = ordinal_of(other)
    if (
        owner is None
        or pod_ordinal is None
        or other_ordinal is None
        or owner != owner_of(other.metadata)
    ):
        return False
    item = snapshot.get(WORKLOADS_BY_NAME[owner.kind], f"{owner.namespace}/{owner.name}")
    return item is not None and item.creates_pods_in_order and other_ordinal < pod_ordinal


def manifest_pod_spec(item: Object) -> PodSpec:
    """Return the pod spec in the manifest of a pod, a workload or a CronJob."""
    return (item.template if isinstance(item, PodOwner) else template_of(item)).spec


def job_of_pod(pod: Pod, snapshot: Snapshot) -> Job | None:
    """Return the Job that controls the pod; None for other controllers, or if it was not read."""
    owner = owner_of(pod.metadata)
    if owner is None or owner.kind != Job.kind_name:
        return None
    return snapshot.get(Job, f"{owner.namespace}/{owner.name}")
