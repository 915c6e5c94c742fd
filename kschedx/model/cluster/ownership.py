"""Functions that find the workload of a pod and the pods of a workload.

Upstream: pkg/controller/deployment/util/deployment_util.go ListReplicaSets,
pkg/controller/statefulset/stateful_set_utils.go getParentNameAndOrdinal (v1.35.4).
Differences: a controller is recognized by its group, kind and name, its uid is ignored.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from typing import Final, Generic, NamedTuple, TypeVar

from kschedx.base.caching import LazyDict, cached_for_last
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.workload import (
    ROLLOUT_HASH_LABEL,
    TEMPLATE_HASH_LABEL,
    PodOwner,
    Rollable,
    Templated,
    Workload,
    as_rollable,
)
from kschedx.model.snapshot.kinds import (
    BY_TYPE,
    POD_OWNERS,
    ROLLED_OUT,
    WORKLOADS,
    WORKLOADS_BY_NAME,
)
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace

T = TypeVar("T", bound=Object)

_TEMPLATED: Final = {kind.kind_name: kind for kind in WORKLOADS if issubclass(kind, Templated)}
_POD_OWNERS: Final = {kind.kind_name: kind for kind in POD_OWNERS}
_KINDS_BY_HASH: Final = {TEMPLATE_HASH_LABEL: "Deployment", ROLLOUT_HASH_LABEL: "Rollout"}
_LABELLED: Final = tuple(kind for kind in _TEMPLATED.values() if kind.name_label)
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
"""Makes an Owner. Many pods have the same one, and a lookup is faster than a new tuple."""


def workload_kind(kind_or_owner: OwnerReference | str | None) -> type[Workload]:
    """Return the workload class for an owner reference or for the name of a kind.

    For an unknown kind or no owner, return the base class `Workload`, whose flags are all false.
    """
    name = kind_or_owner.kind if isinstance(kind_or_owner, OwnerReference) else kind_or_owner
    return WORKLOADS_BY_NAME.get(name or "", Workload)


def pod_owner_kind(name: str) -> type[PodOwner]:
    """Like `workload_kind`, but also for CronJob, which is no workload."""
    return _POD_OWNERS.get(name, PodOwner)


def is_custom_workload(kind: str) -> bool:
    """Whether the name is that of a custom workload kind, such as Rollout."""
    return kind in WORKLOADS_BY_NAME and BY_TYPE[WORKLOADS_BY_NAME[kind]].custom


def labelled_owner(item: Object, snapshot: Snapshot) -> Templated | None:
    """Return the workload that a label of this pod or StatefulSet names, such as a LeaderWorkerSet.

    Return None if the snapshot has no such workload.
    """
    for kind in _LABELLED:
        name = item.metadata.labels.get(kind.name_label)
        if name is not None and item.metadata.controller is not None and not isinstance(item, kind):
            return snapshot.get(kind, f"{item.namespace}/{name}")
    return None


def is_part_of_workload(item: Workload) -> bool:
    """Whether a StatefulSet runs pods for a workload that its labels name, even an unread one."""
    labels = item.metadata.labels
    named = any(kind.name_label in labels and not isinstance(item, kind) for kind in _LABELLED)
    return named and item.metadata.controller is not None


def labelled_owners(snapshot: Snapshot) -> set[Owner]:
    """Return the workloads that `labelled_owner` can find in this snapshot."""
    return {Owner.of(item) for kind in _LABELLED for item in snapshot.all(kind).values()}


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


class _OwnerIndex(Generic[T]):
    """The objects of one kind by namespace and owner. A namespace is indexed on first use."""

    def __init__(self, kind: type[T], items: Mapping[str, T]) -> None:
        self._by_namespace = LazyDict[str, Sequence[T]](
            lambda namespace: list(in_namespace(kind, items, namespace).values())
        )
        self._places: dict[object, dict[Owner | None, list[int]]] = {}

    def in_namespace(self, namespace: str) -> Sequence[T]:
        return self._by_namespace[namespace]

    def places_of(
        self, owner: Owner, find_owner: Callable[[T], Owner | None] = _controller_of
    ) -> Sequence[int]:
        """Return where the owner's objects are among those of its namespace."""
        key = owner.namespace, find_owner
        if key not in self._places:
            places = defaultdict[Owner | None, list[int]](list)
            for place, item in enumerate(self.in_namespace(owner.namespace)):
                places[find_owner(item)].append(place)
            self._places[key] = places
        return self._places[key].get(owner, ())


@cached_for_last
def _pod_index(pods: Mapping[str, Pod]) -> _OwnerIndex[Pod]:
    return _OwnerIndex(Pod, pods)


@cached_for_last
def _replica_set_index(sets: Mapping[str, ReplicaSet]) -> _OwnerIndex[ReplicaSet]:
    return _OwnerIndex(ReplicaSet, sets)


def replica_sets_of(snapshot: Snapshot, workload: Workload) -> tuple[ReplicaSet, ...]:
    """Return the ReplicaSets that the workload controls, in the snapshot's order."""
    if not workload.uses_replica_sets:
        return ()
    owner = Owner.of(workload)
    index = _replica_set_index(snapshot.all(ReplicaSet))
    sets = index.in_namespace(owner.namespace)
    return tuple(sets[place] for place in index.places_of(owner))


def revision_label_of(pod: Pod) -> str:
    """Return the label that names the pod's ReplicaSet, such as pod-template-hash; else ""."""
    return next((label for label in _KINDS_BY_HASH if label in pod.labels), "")


def owner_by_hash(pod: Pod) -> Owner | None:
    """Return the workload of the pod's ReplicaSet, whose name is the workload's plus a hash."""
    owner = pod.metadata.controller
    label = revision_label_of(pod)
    if owner is None or not workload_kind(owner).holds_one_revision or not label:
        return None
    name = owner.name.removesuffix(f"-{pod.labels[label]}")
    return None if name == owner.name else Owner(_KINDS_BY_HASH[label], pod.namespace, name)


def pods_of(snapshot: Snapshot, workload: Workload) -> tuple[Pod, ...]:
    """Return the workload's pods, including finished ones, in the snapshot's order.

    A Deployment's pods are found even if their ReplicaSet is not in the snapshot, because the
    ReplicaSet's name starts with the Deployment's name.
    """
    owner = Owner.of(workload)
    index = _pod_index(snapshot.all(Pod))
    pods = index.in_namespace(owner.namespace)
    if workload.name_label:
        named = (pod for pod in pods if pod.labels.get(workload.name_label) == workload.name)
        return tuple(pod for pod in named if pod.metadata.controller)
    if not workload.uses_replica_sets:
        return tuple(pods[place] for place in index.places_of(owner))
    sets = [Owner.of(item) for item in replica_sets_of(snapshot, workload)]
    places = {place for each in sets for place in index.places_of(each)}
    places.update(index.places_of(owner, owner_by_hash))
    return tuple(pods[place] for place in sorted(places))


def pods_in_namespace(snapshot: Snapshot, namespace: str) -> Sequence[Pod]:
    """Return the namespace's pods, including finished ones, in the snapshot's order."""
    return _pod_index(snapshot.all(Pod)).in_namespace(namespace)


@cached_for_last
def keys_by_controller(pods: Mapping[str, Pod]) -> Mapping[Owner | None, Sequence[str]]:
    """Group the keys of pods by their direct controller, which is None for bare pods."""
    siblings = defaultdict[object, list[str]](list)
    for key, pod in pods.items():  # the owners are then worked out once for each group
        siblings[pod.metadata.namespace, pod.metadata.owner_references].append(key)
    found: dict[Owner | None, list[str]] = {}
    for keys in siblings.values():
        found.setdefault(owner_of(pods[keys[0]].metadata), []).extend(keys)
    return found


def pods_by_owner(snapshot: Snapshot) -> Mapping[Owner | None, Sequence[Pod]]:
    """Group the snapshot's pods by workload. Pods without a controller have the key None."""
    by_owner = defaultdict[Owner | None, list[Pod]](list)
    by_label = labelled_owners(snapshot)
    for owner, keys in keys_by_controller(snapshot.all(Pod)).items():
        pods = list(map(snapshot.all(Pod).__getitem__, keys))
        by_owner[owner] += pods
        for pod in pods if by_label else ():
            if (named := labelled_owner(pod, snapshot)) and Owner.of(named) != owner:
                by_owner[Owner.of(named)].append(pod)
        if owner is not None and workload_kind(owner.kind).holds_one_revision:
            item = snapshot.get(ReplicaSet, f"{owner.namespace}/{owner.name}")
            if parent := owner_by_hash(pods[0]) if item is None else owner_of(item.metadata):
                by_owner[parent] += pods
    return by_owner


def unread_workloads(snapshot: Snapshot) -> set[Owner]:
    """Return the custom workloads, such as CloneSets, that have pods but whose kind is unread."""
    kinds = [kind for kind in ROLLED_OUT if BY_TYPE[kind].custom and not snapshot.all(kind)]
    names = {kind.kind_name for kind in kinds}
    found = {owner for owner in pods_by_owner(snapshot) if owner and owner.kind in names}
    for kind in filter(lambda kind: kind.name_label, kinds):
        pods = (pod for pod in snapshot.all(Pod).values() if kind.name_label in pod.labels)
        found |= {Owner(kind.kind_name, p.namespace, p.labels[kind.name_label]) for p in pods}
    return found


def unread_owner(item: Object, snapshot: Snapshot) -> Owner | None:
    """Return the custom workload that was not read, but decides how a change of `item` rolls out.

    That is `item` itself, the LeaderWorkerSet of a StatefulSet, or a Rollout whose pods come from
    the template of a Deployment without replicas.
    """
    as_owner = Owner.of(item)
    labels = item.metadata.labels
    named = {
        Owner(k.kind_name, as_owner.namespace, labels.get(k.name_label, "")) for k in _LABELLED
    }
    candidates = {owner for owner in named if owner.name and item.metadata.controller}
    if type(item) in ROLLED_OUT and BY_TYPE[type(item)].custom:
        candidates.add(as_owner)
    elif isinstance(item, Workload) and item.uses_replica_sets and not item.replicas:
        wanted = item.template.metadata.labels.items()
        candidates |= {
            owner
            for owner, pods in pods_by_owner(snapshot).items()
            if owner and owner[:2] == (_KINDS_BY_HASH[ROLLOUT_HASH_LABEL], as_owner.namespace)
            if wanted and any(wanted <= pod.labels.items() for pod in pods)
        }
    return min(candidates & unread_workloads(snapshot), default=None) if candidates else None


def why_unread(kind: str) -> str:
    """Return the reason why a workload of a custom kind that was not read is not checked."""
    return f"the cluster's {kind} objects were not read"


def controller_chain(pod: Object, snapshot: Snapshot) -> tuple[Templated, ...]:
    """Return the pod's chain of controllers, such as (ReplicaSet, Deployment).

    Only controllers that are in the snapshot are returned.
    """
    if (named := labelled_owner(pod, snapshot)) is not None:
        return (named.for_pod(pod) if isinstance(pod, Pod) else named,)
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
    if (named := labelled_owner(pod, snapshot)) is not None:
        return OwnerReference(named.kind, named.name, named.metadata.uid, controller=True)
    top = pod.metadata.controller
    seen_kinds = set[str]()
    while top is not None and top.kind in WORKLOADS_BY_NAME and top.kind not in seen_kinds:
        seen_kinds.add(top.kind)
        item = snapshot.get(WORKLOADS_BY_NAME[top.kind], f"{pod.namespace}/{top.name}")
        if (
            item is None
            and workload_kind(top).holds_one_revision
            and (parent := owner_by_hash(pod))
        ):
            return OwnerReference(parent.kind, parent.name, controller=True)
        if item is None or item.metadata.controller is None:
            break
        top = item.metadata.controller
    return top


def _templated_owner(item: Object, snapshot: Snapshot) -> Templated | None:
    owner = owner_of(item.metadata)
    kind = _TEMPLATED.get(owner.kind) if owner is not None else None
    if owner is None or kind is None:
        return None
    return snapshot.get(kind, f"{owner.namespace}/{owner.name}")


def rollable_owner(pod: Pod, snapshot: Snapshot) -> Rollable | None:
    """Return the workload that can replace the pod in a rollout, such as its Deployment."""
    return as_rollable(template_owner(pod, snapshot))


def template_source_of(item: Object) -> Owner | None:
    """Return the workload whose pod template this one uses, as by `workloadRef`; else None."""
    source = item.template_source if isinstance(item, Workload) else None
    return None if source is None else Owner(source.kind, item.namespace, source.name)


def users_of_template(item: Workload, snapshot: Snapshot) -> list[Rollable]:
    """Return the workloads that take their pod template from this one."""
    custom = (
        each for kind in ROLLED_OUT if BY_TYPE[kind].custom for each in snapshot.all(kind).values()
    )
    return [each for each in custom if template_source_of(each) == Owner.of(item)]


def template_of(item: Object) -> PodTemplate:
    """Return the pod template of a workload. A bare pod is its own template."""
    if isinstance(item, Pod):
        return PodTemplate(metadata=item.metadata, spec=item.spec)
    return item.template if isinstance(item, Workload) else PodTemplate()


def templates_of(item: Object) -> tuple[PodTemplate, ...]:
    """Return all pod templates of a workload. A bare pod is its own template."""
    return item.templates if isinstance(item, Workload) else (template_of(item),)


def replicas_of(item: Object) -> int:
    """Return the number of pods that a workload's spec asks for; 1 for a bare pod."""
    return item.replicas if isinstance(item, Workload) else int(isinstance(item, Pod))


def ordinal_of(pod: Pod) -> int | None:
    """Return the number at the end of a StatefulSet pod's name; None for other pods."""
    owner = pod.metadata.controller
    digits = pod.name.rpartition("-")[2]
    if not workload_kind(owner).has_ordinals or not digits.isdecimal():
        return None
    return parse_integer(digits)


def waits_for(pod: Pod, other: Pod, snapshot: Snapshot) -> bool:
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


def written_spec(item: Object) -> PodSpec:
    """Return the pod spec in the manifest of a pod, a workload or a CronJob."""
    return (item.template if isinstance(item, PodOwner) else template_of(item)).spec


def job_of_pod(pod: Pod, snapshot: Snapshot) -> Job | None:
    """Return the Job that controls the pod; None for other controllers, or if it was not read."""
    owner = owner_of(pod.metadata)
    if owner is None or owner.kind != Job.kind_name:
        return None
    return snapshot.get(Job, f"{owner.namespace}/{owner.name}")
