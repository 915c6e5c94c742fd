"""The defaults that an API server sets in every object, new or stored.

Upstream: pkg/apis/{core,apps,batch,storage,scheduling}/v1/defaults.go (v1.35.4);
pkg/api/pod/util.go, DefaultPodLevelResources (v1.37.2).
Differences: only fields that affect scheduling and rollouts. Quantities are not rounded here, but
where they are counted.

An object that needs no default is returned as it is, so a large snapshot is not copied.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from itertools import chain
from operator import is_
from typing import Any, Final, TypeVar

from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.node import Node
from kschedx.model.api.pod import (
    Container,
    ContainerPort,
    Pod,
    PodSpec,
    PodTemplate,
    SecurityContext,
    Volume,
)
from kschedx.model.api.policy import LimitRange, LimitRangeItem
from kschedx.model.api.quantity import CPU, HUGEPAGES, MEMORY, Quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.api.storage import (
    IMMEDIATE,
    CSIDriver,
    PersistentVolume,
    PersistentVolumeClaim,
    PersistentVolumeClaimTemplate,
    StorageClass,
)
from kschedx.model.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.model.api.workloads.cloneset import CloneSet
from kschedx.model.api.workloads.daemonset import DaemonSet, RollingUpdateDaemonSet
from kschedx.model.api.workloads.deployment import Deployment, RollingUpdateDeployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.leaderworkerset import LeaderWorkerSet
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import RollingUpdateStatefulSet, StatefulSet
from kschedx.model.api.workloads.strategy import ROLLING_UPDATE
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.kinds import ROLLED_OUT, WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot

_NAMESPACE_LABEL: Final = "kubernetes.io/metadata.name"
_REVISION_HISTORY: Final = 10
_UNITS: Final = ((10**9, ""), (10**6, "m"), (1, "n"))

T = TypeVar("T", bound=Struct)
Item = TypeVar("Item", bound=Object)
W = TypeVar("W", bound=Workload)


def with_defaults(snapshot: Snapshot, server: Release) -> Snapshot:
    """Return the snapshot with the API server defaults of this release applied."""
    objects: dict[type[Object], Mapping[str, Object]] = dict(snapshot.objects)
    for kind, items in snapshot.objects.items():
        rule = _RULES.get(kind)
        if rule is None or (kind is Pod and snapshot.as_stored):
            continue
        changed = {k: new for k, item in items.items() if (new := rule(item, server)) is not item}
        if changed:
            objects[kind] = {**items, **changed}
    snapshot = replace(snapshot, objects=objects)
    referring = (item for kind in ROLLED_OUT for item in snapshot.all(kind).values())
    resolved = [with_referenced_template(i, snapshot) for i in referring if i.template_source]
    return snapshot.with_objects(resolved) if resolved else snapshot


def with_referenced_template(item: Workload, snapshot: Snapshot) -> Workload:
    """Return the workload with the template of the other workload that it names, if found."""
    source = item.template_source
    if source is None or source.kind not in WORKLOADS_BY_NAME:
        return item
    found = snapshot.get(WORKLOADS_BY_NAME[source.kind], f"{item.namespace}/{source.name}")
    return item if found is None else item.with_template_of(found)


def apply_defaults(item: Item, server: Release) -> Item:
    """Return the object with the API server's defaults applied."""
    rule = _RULES.get(type(item))
    if rule is None and isinstance(item, Workload):  # its pods get these defaults in any case
        return _custom_workload(item, server)
    return item if rule is None else rule(item, server)


def _fill(item: T, **defaults: Any) -> T:
    """Return the item with these defaults filled into its unset fields."""
    missing = {name: v for name, v in defaults.items() if getattr(item, name) in (None, "")}
    return replace(item, **missing) if missing else item


def _set(item: T, **fields: Any) -> T:
    """Return a copy with these fields set, or the item itself if nothing changes."""
    changed = {name: value for name, value in fields.items() if getattr(item, name) is not value}
    return replace(item, **changed) if changed else item


def _each(items: tuple[T, ...], change: Callable[[T], T]) -> tuple[T, ...]:
    """Apply `change` to each item. Return the original tuple if no item changes."""
    changed = tuple(map(change, items))
    return items if all(map(is_, changed, items)) else changed


def _or_from(stated: Mapping[str, Quantity], fallback: Mapping[str, Quantity]) -> Any:
    """Return the quantities in `stated`, plus those in `fallback` for resources it lacks."""
    missing = {name: value for name, value in fallback.items() if name not in stated}
    return {**stated, **missing} if missing else stated


def pod_defaults(pod: Pod, server: Release) -> Pod:
    """Apply the API server's defaults to a pod.

    For example, missing resource requests are copied from the limits. Host ports and pod-level
    requests also get defaults.
    """
    spec = pod.spec
    if not _has_defaults(spec):
        pod = _set(pod, spec=_pod_spec(spec, in_pod=True))
    if (
        spec.resources is not None
        and server.enabled("PodLevelResources")
        and not server.enabled("PodLevelResourcesFixDefaulting")
    ):
        return with_pod_level_requests(pod)
    return pod


def default_requests_to_limits(container: Container) -> Container:
    """Default the container's missing requests to its limits, as the API server does."""
    stated = container.resources
    return replace(
        container, resources=replace(stated, requests={**stated.limits, **stated.requests})
    )


def _has_defaults(spec: PodSpec) -> bool:
    """Check quickly whether a pod spec already has its defaults, as most stored pods do."""
    if not (spec.scheduler_name and spec.restart_policy):
        return False
    for container in spec.containers + spec.init_containers:
        resources = container.resources
        if resources.limits and not resources.limits.keys() <= resources.requests.keys():
            return False
        for port in container.ports:
            if not port.protocol or (spec.host_network and not port.host_port):
                return False
    for volume in spec.volumes:
        if volume.rbd is not None or volume.azure_disk is not None or volume.ephemeral is not None:
            return False
    return spec.termination_grace_period_seconds is not None


def with_pod_level_requests(pod: Pod, *, without_limits: bool = False) -> Pod:
    """Fill in missing pod-level resource requests.

    They come from the containers' requests, or else from the pod-level limits. Normally this
    happens only if the pod has pod-level limits. With `without_limits`, it also happens if the pod
    has only pod-level requests, as in Kubernetes 1.37.
    """
    stated = pod.spec.resources
    if stated is None or not (stated.limits or stated.requests):
        return pod
    limits = dict(stated.limits)
    for name, total in _aggregate(pod, "limits").items():
        if name.startswith(HUGEPAGES) and name not in stated.requests:
            limits.setdefault(name, total)
    if not limits and not without_limits:
        return pod
    requests = dict(stated.requests)
    for name, total in _aggregate(pod, "requests").items():
        if name in (CPU, MEMORY):
            requests.setdefault(name, total)
    for name, limit in limits.items():
        if name in (CPU, MEMORY) or name.startswith(HUGEPAGES):
            requests.setdefault(name, limit)
    return pod.with_spec(resources=replace(stated, requests=requests, limits=limits))


def _aggregate(pod: Pod, field: str) -> dict[str, Quantity]:
    """Return the peak total of the containers' requests or limits, for each resource.

    Only containers that run at the same time are added up. `field` is "requests" or "limits".
    Upstream: AggregateContainerRequests, ...Limits.
    """
    running = Counter[str]()
    sidecars = Counter[str]()
    moments = [running]
    for container in pod.spec.containers:
        running.update(_amounts(container, field))
    for container in pod.spec.init_containers:
        starting = Counter(sidecars)
        starting.update(_amounts(container, field))
        moments.append(starting)
        if container.restartable:
            sidecars = starting
            running.update(_amounts(container, field))
    return {
        name: _as_quantity(max(moment[name] for moment in moments if name in moment))
        for name in dict.fromkeys(chain(*moments))
    }


def _amounts(container: Container, field: str) -> dict[str, int]:
    return {name: to_nano(value) for name, value in getattr(container.resources, field).items()}


def _as_quantity(amount: int) -> str:
    """Format an amount as a Kubernetes quantity, such as "500m".

    `amount` is given in billionths of a unit. The result uses the largest suffix that keeps the
    number whole.
    """
    return next(f"{amount // unit}{suffix}" for unit, suffix in _UNITS if amount % unit == 0)


def template_defaults(template: PodTemplate) -> PodTemplate:
    """Apply the API server's defaults to a pod template.

    Unlike a pod, a template gets no default requests or host ports.
    """
    return _set(template, spec=_pod_spec(template.spec, in_pod=False))


_NO_CONTEXT: Final = SecurityContext()


def _pod_spec(spec: PodSpec, *, in_pod: bool) -> PodSpec:
    def port(port: ContainerPort) -> ContainerPort:
        if in_pod and spec.host_network and not port.host_port:
            port = _set(port, host_port=port.container_port)
        return _fill(port, protocol="TCP")

    def container(container: Container) -> Container:
        resources = container.resources
        if in_pod and resources.limits:
            requests = _or_from(resources.requests, resources.limits)
            resources = _set(resources, requests=requests)
        return _set(container, resources=resources, ports=_each(container.ports, port))

    return _set(
        _fill(
            spec,
            scheduler_name="default-scheduler",
            restart_policy="Always",
            termination_grace_period_seconds=30,
            security_context=_NO_CONTEXT,
        ),
        containers=_each(spec.containers, container),
        init_containers=_each(spec.init_containers, container),
        volumes=_each(spec.volumes, _volume),
    )


def _volume(volume: Volume) -> Volume:
    if volume.rbd is not None:
        return _set(volume, rbd=_fill(volume.rbd, pool="rbd"))
    if volume.azure_disk is not None:
        return _set(volume, azure_disk=_fill(volume.azure_disk, kind="Shared"))
    if volume.ephemeral is not None and volume.ephemeral.volume_claim_template is not None:
        template = _claim_template(volume.ephemeral.volume_claim_template)
        return _set(volume, ephemeral=_set(volume.ephemeral, volume_claim_template=template))
    return volume


def _claim_template(claim: PersistentVolumeClaimTemplate) -> PersistentVolumeClaimTemplate:
    return _set(claim, spec=_fill(claim.spec, volume_mode="Filesystem"))


def _replication_controller(item: ReplicationController, server: Release) -> ReplicationController:
    spec = _fill(item.spec, replicas=1)
    if spec.template is None:
        return _set(item, spec=spec)
    labels = spec.template.metadata.labels
    return _set(
        item,
        metadata=_set(item.metadata, labels=item.metadata.labels or labels),
        spec=_set(
            spec, selector=spec.selector or labels, template=template_defaults(spec.template)
        ),
    )


def _replica_set(item: ReplicaSet, server: Release) -> ReplicaSet:
    spec = _fill(item.spec, replicas=1)
    return _set(item, spec=_set(spec, template=template_defaults(spec.template)))


def _deployment(item: Deployment, server: Release) -> Deployment:
    strategy = _fill(item.spec.strategy, type=ROLLING_UPDATE)
    if strategy.type == ROLLING_UPDATE:
        rolling = strategy.rolling_update or RollingUpdateDeployment()
        rolling = _fill(rolling, max_unavailable="25%", max_surge="25%")
        strategy = _set(strategy, rolling_update=rolling)
    spec = _fill(
        item.spec,
        replicas=1,
        revision_history_limit=_REVISION_HISTORY,
        progress_deadline_seconds=600,
    )
    return _set(item, spec=_set(spec, strategy=strategy, template=template_defaults(spec.template)))


def _daemon_set(item: DaemonSet, server: Release) -> DaemonSet:
    strategy = _fill(item.spec.update_strategy, type=ROLLING_UPDATE)
    if strategy.type == ROLLING_UPDATE:
        rolling = strategy.rolling_update or RollingUpdateDaemonSet()
        rolling = _fill(rolling, max_unavailable=1, max_surge=0)
        strategy = _set(strategy, rolling_update=rolling)
    template = template_defaults(item.spec.template)
    return _set(item, spec=_set(item.spec, update_strategy=strategy, template=template))


def _stateful_set(item: StatefulSet, server: Release) -> StatefulSet:
    strategy = item.spec.update_strategy
    rolling = strategy.rolling_update
    if not strategy.type:  # only then upstream adds a missing rollingUpdate
        strategy = _set(strategy, type=ROLLING_UPDATE)
        rolling = rolling or RollingUpdateStatefulSet()
    if strategy.type == ROLLING_UPDATE and rolling is not None:
        rolling = _fill(rolling, partition=0)
        if server.enabled("MaxUnavailableStatefulSet"):
            rolling = _fill(rolling, max_unavailable=1)
    spec = _fill(
        item.spec,
        replicas=1,
        pod_management_policy="OrderedReady",
        revision_history_limit=_REVISION_HISTORY,
    )
    retention = _fill(item.claim_retention, when_deleted="Retain", when_scaled="Retain")
    return _set(
        item,
        spec=_set(
            spec,
            update_strategy=_set(strategy, rolling_update=rolling),
            persistent_volume_claim_retention_policy=retention,
            template=template_defaults(spec.template),
            volume_claim_templates=_each(spec.volume_claim_templates, _claim_template),
        ),
    )


def _job(job: Job, server: Release) -> Job:
    spec = job.spec
    if spec.completions is None and spec.parallelism is None:
        spec = _set(spec, completions=1)
    spec = _fill(spec, parallelism=1)
    if not spec.pod_replacement_policy:
        policy = "Failed" if spec.pod_failure_policy else "TerminatingOrFailed"
        spec = _set(spec, pod_replacement_policy=policy)
    return _set(job, spec=_set(spec, template=template_defaults(spec.template)))


def _custom_workload(item: W, server: Release) -> W:
    return item.with_each_template(template_defaults)


def _node(node: Node, server: Release) -> Node:
    if node.status.allocatable:
        return node
    return _set(node, status=_set(node.status, allocatable=node.status.capacity))


def _namespace(namespace: Namespace, server: Release) -> Namespace:
    metadata = namespace.metadata
    if metadata.labels.get(_NAMESPACE_LABEL) == metadata.name:
        return namespace
    labels = {**metadata.labels, _NAMESPACE_LABEL: metadata.name}
    return _set(namespace, metadata=_set(metadata, labels=labels))


def _persistent_volume(volume: PersistentVolume, server: Release) -> PersistentVolume:
    spec = _fill(volume.spec, volume_mode="Filesystem", persistent_volume_reclaim_policy="Retain")
    if spec.azure_disk is not None:
        spec = _set(spec, azure_disk=_fill(spec.azure_disk, kind="Shared"))
    return _set(volume, spec=spec, status=_fill(volume.status, phase="Pending"))


def _claim(claim: PersistentVolumeClaim, server: Release) -> PersistentVolumeClaim:
    spec = _fill(claim.spec, volume_mode="Filesystem")
    return _set(claim, spec=spec, status=_fill(claim.status, phase="Pending"))


def _storage_class(item: StorageClass, server: Release) -> StorageClass:
    return _fill(item, volume_binding_mode=IMMEDIATE, reclaim_policy="Delete")


def _csi_driver(driver: CSIDriver, server: Release) -> CSIDriver:
    return _set(driver, spec=_fill(driver.spec, attach_required=True, storage_capacity=False))


def _priority_class(item: PriorityClass, server: Release) -> PriorityClass:
    return _fill(item, preemption_policy="PreemptLowerPriority")


def _limit_range(item: LimitRange, server: Release) -> LimitRange:
    return _set(item, spec=_set(item.spec, limits=_each(item.spec.limits, _limit)))


def _limit(limit: LimitRangeItem) -> LimitRangeItem:
    if limit.type != "Container":
        return limit
    default = _or_from(limit.default, limit.max)
    request = _or_from(_or_from(limit.default_request, default), limit.min)
    return _set(limit, default=default, default_request=request)


_RULES: Final[Mapping[type[Object], Callable[[Any, Release], Any]]] = {
    Pod: pod_defaults,
    **dict.fromkeys((AdvancedStatefulSet, CloneSet, LeaderWorkerSet), _custom_workload),
    ReplicationController: _replication_controller,
    ReplicaSet: _replica_set,
    Deployment: _deployment,
    DaemonSet: _daemon_set,
    StatefulSet: _stateful_set,
    Job: _job,
    Node: _node,
    Namespace: _namespace,
    PersistentVolume: _persistent_volume,
    PersistentVolumeClaim: _claim,
    StorageClass: _storage_class,
    CSIDriver: _csi_driver,
    PriorityClass: _priority_class,
    LimitRange: _limit_range,
}
