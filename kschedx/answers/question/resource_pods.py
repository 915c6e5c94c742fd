"""Finds the custom resource that a user names, such as "cluster/pg", and its pods.

This lets `kschedx why cluster/pg` explain the pods that an operator has made for a database. The
resource itself need not be in the snapshot, because its pods' owner references name it. An
`OperatorResource` is the group, kind and name of such a resource.
"""

from collections.abc import Mapping, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import join_names
from kschedx.diagnosis.evidence import Subject
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.admission.pod_creation import NotCreated
from kschedx.model.cluster.workloads.operators import (
    OperatorResource,
    describe_pause,
    operator_of,
    operators_of_pod,
)
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import Owner, controller_chain
from kschedx.model.cluster.workloads.pod_counts import state_of_pods, workload_state
from kschedx.model.snapshot.kinds import OPERATOR_KINDS, WORKLOADS, find_kind, kind_of
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.changes.deploy.operated.pod_sets import custom_resources_in, pod_sets_of, whole_of

_PodsByResource = Mapping[tuple[str, OperatorResource], Sequence[Pod]]
"""The pods of each custom resource, by the resource's namespace and identity."""


class ResourcePods(Record):
    """An operator's custom resource and the pods that belong to it."""

    owner: OperatorResource
    namespace: str
    pods: Sequence[Pod]

    def subject(self, snapshot: Snapshot, server: Release) -> Subject:
        """Return the resource as the subject of a diagnosis, with the state of its pods.

        The resource and the workloads that it owns tell how many pods are missing, and why.
        """
        owner = self.owner
        namespace = self.namespace
        active_pods = [pod for pod in self.pods if not pod.terminal and not pod.terminating]
        workloads = {
            (workload.kind, workload.name): workload
            for kind in WORKLOADS
            for workload in snapshot.all(kind).values()
            if workload.namespace == namespace and operator_of(workload) == owner
        }
        for pod in active_pods:
            if controllers := controller_chain(pod, snapshot):
                top = controllers[-1]
                workloads[top.kind, top.name] = top
        workload_states = [
            workload_state(snapshot, workload, server)
            for workload in workloads.values()
            if not workload.runs_to_completion
        ]
        missing_count = self._count_missing_pods(snapshot, active_pods)
        state = state_of_pods(
            Owner(owner.kind, namespace, owner.name), active_pods, workload_states, missing_count
        )

        # A pause, such as a database's hibernation, explains missing pods if nothing else does.
        pause = describe_pause(owner, namespace, snapshot)
        if pause and (state.missing or not active_pods) and not state.not_created:
            stored = snapshot.custom_resource(owner.group, owner.kind, namespace, owner.name)
            # The pause may also be that of a larger resource, which `pause_clause` then names.
            if stored is not None and stored.pause_clause == pause:
                clause = f"it is {stored.pause_description}"
            else:
                clause = pause
            state = replace(state, not_created=(NotCreated("paused", clause),))
        elif pause:
            state = replace(state, remark=f"{pause}, so changes are not rolled out.")

        resource = self.resource_object(snapshot)
        # A snapshot stores a cluster-scoped resource under the namespace "default".
        is_cluster_scoped = resource.namespace != namespace
        if is_cluster_scoped:
            state = replace(state, namespace="")
        return Subject(resource, self.pods, state)

    def resource_object(self, snapshot: Snapshot) -> OtherObject:
        """Return the resource with its status, or a placeholder without one if it was not read."""
        name = OtherObject.name_of(f"{self.owner.group}/", self.owner.kind, self.owner.name)
        keys = (f"{namespace}/{name}" for namespace in (self.namespace, "default"))
        stored = filter(None, (snapshot.get(OtherObject, key) for key in keys))
        return next(stored, OtherObject(metadata=ObjectMeta(name, self.namespace)))

    def _count_missing_pods(self, snapshot: Snapshot, active_pods: Sequence[Pod]) -> int:
        """Return how many more pods the resource asks for than it has; 0 for an unknown kind."""
        owner = self.owner
        kind = kind_of(f"{owner.group}/", owner.kind)
        if (
            kind is None
            or not kind.is_read_from_cluster
            or not snapshot.was_read(Pod, self.namespace)
        ):
            return 0
        # A resource may have parts that are resources too, as a Kafka has KafkaNodePools.
        resources = [
            resource
            for resource in custom_resources_in(snapshot)
            if resource.namespace == self.namespace
            and owner
            in (whole_of(resource), OperatorResource(resource.group, resource.kind, resource.name))
        ]
        pod_sets = pod_sets_of(resources, whole_of(resources[0])) if resources else ()
        return sum(pod_set.replicas for pod_set in pod_sets) - len(active_pods)


def find_resource(snapshot: Snapshot, target: str, namespace: str | None) -> ResourcePods | None:
    """Find the custom resource named "KIND/NAME" or "KIND/NAMESPACE/NAME".

    Return None if the target means something else. Raises KschedxError if several resources match,
    or if the kind is an operator's and none does.
    """
    kind_word, *path = target.split("/")
    kind = find_kind(kind_word)
    # "a/b" may also be the pod b in the namespace a.
    if len(path) not in (1, 2) or not all(path) or snapshot.get(Pod, target) is not None:
        return None
    # Built-in kinds, and custom kinds that kschedx has read as types of their own, are not meant.
    if (
        kind is not None
        and kind not in OPERATOR_KINDS
        and (not kind.is_custom or snapshot.all(kind.type))
    ):
        return None
    name = path[-1]
    has_namespace = len(path) > 1
    if has_namespace:
        namespace = path[0]
    spellings = [kind_word]
    if kind is not None and kind_word.lower() in kind.short_names:
        spellings.append(kind.resource)

    of_kind = {
        (resource_namespace, resource): pods
        for (resource_namespace, resource), pods in _pods_by_resource(snapshot).items()
        if any(map(resource.has_kind_named, spellings))
    }
    matches = _matching_keys(of_kind, name, namespace, snapshot)
    if len(matches) > 1:
        raise _ambiguous_error(matches)
    if matches:
        resource_namespace, resource = matches[0]
        return ResourcePods(resource, resource_namespace, of_kind[matches[0]])
    word_is_namespace = any(pod.namespace == kind_word for pod in snapshot.all(Pod).values())
    may_mean_pod = word_is_namespace and not has_namespace
    is_known_resource_kind = bool(of_kind) or kind in OPERATOR_KINDS
    if may_mean_pod or not is_known_resource_kind:
        return None
    raise _not_found_error(snapshot, of_kind, kind_word, name, namespace)


def _matching_keys(
    resources: _PodsByResource, name: str, namespace: str | None, snapshot: Snapshot
) -> list[tuple[str, OperatorResource]]:
    """Return the keys of the resources with this name. Those in the context's namespace win."""

    def sort_key(key: tuple[str, OperatorResource]) -> tuple[str, str]:
        resource_namespace, resource = key
        return resource_namespace, resource.group

    matches = []
    in_context_namespace = []
    for key in sorted(resources, key=sort_key):
        resource_namespace, resource = key
        if resource.name == name and namespace in (None, resource_namespace):
            matches.append(key)
            if resource_namespace == snapshot.context_namespace:
                in_context_namespace.append(key)
    return in_context_namespace or matches


def _pods_by_resource(snapshot: Snapshot) -> _PodsByResource:
    """Return every custom resource that is stored or that owns something, with its pods."""
    pods_by_resource: dict[tuple[str, OperatorResource], list[Pod]] = {}
    for kind in OPERATOR_KINDS:
        for stored in snapshot.all(kind.type).values():
            pods_by_resource[
                stored.namespace, OperatorResource(kind.groups[0], kind.kind, stored.name)
            ] = []
    workloads = (workload for kind in WORKLOADS for workload in snapshot.all(kind).values())
    for workload in workloads:
        if owner := operator_of(workload):
            pods_by_resource[workload.namespace, owner] = []
    for pod in snapshot.all(Pod).values():
        # An OtherObject is an object of a custom kind that kschedx has no type for.
        owners = owners_of(pod, snapshot) if snapshot.all(OtherObject) else ()
        custom_owners = (
            OperatorResource(*item.identity) for item in owners if isinstance(item, OtherObject)
        )
        for owner in dict.fromkeys((*operators_of_pod(pod, snapshot), *custom_owners)):
            pods_by_resource.setdefault((pod.namespace, owner), []).append(pod)
    known = {owner for _, owner in pods_by_resource}
    for other in snapshot.all(OtherObject).values():
        # A cluster-scoped object is stored under "default", but may be listed already under the
        # namespace of its pods.
        if other.namespace != "default" or OperatorResource(*other.identity) not in known:
            pods_by_resource.setdefault((other.namespace, OperatorResource(*other.identity)), [])
    return pods_by_resource


def _ambiguous_error(keys: Sequence[tuple[str, OperatorResource]]) -> KschedxError:
    namespace, first = keys[0]
    # Either only the namespaces differ, or several API groups have a kind of this name.
    if all(owner == first for _, owner in keys):
        names = [f"{its_namespace}/{first.name}" for its_namespace, _ in keys]
        hint = f"-n {namespace}"
    else:
        names = [
            f"{owner.kind}.{owner.group} {its_namespace}/{owner.name}"
            for its_namespace, owner in keys
        ]
        hint = f"{first.kind.lower()}.{first.group}/{namespace}/{first.name}"
    message = f"{len(keys)} resources are named {first.name}: {join_names(names)}"
    return KschedxError("ambiguous-workload", message, hint=f"choose one: {hint}")


def _not_found_error(
    snapshot: Snapshot, of_kind: _PodsByResource, kind_word: str, name: str, namespace: str | None
) -> KschedxError:
    """Return the error for a name that none of the resources of the kind (`of_kind`) has."""
    kind = find_kind(kind_word)
    full_name = f"{namespace}/{name}" if namespace else name
    target_by_name = {
        owner.name: f"{kind_word}/{its_namespace}/{owner.name}" for its_namespace, owner in of_kind
    }
    hint = (
        did_you_mean([target_by_name[similar] for similar in closest_names(name, target_by_name)])
        or None
    )
    kind_name = kind.kind if kind is not None else next(owner.kind for _, owner in of_kind)
    if kind is not None and snapshot.was_read(kind.type):
        return KschedxError("no-such-workload", f"no {kind_name} {full_name}", hint=hint)
    message = f"no pod belongs to {kind_name} {full_name}, and the resource itself was not read"
    return KschedxError(
        "no-such-workload", message, hint=hint or "kschedx why lists all Pending pods"
    )
