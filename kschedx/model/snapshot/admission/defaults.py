"""The defaults that an API server sets in every object, new or stored.

A manifest may leave out a Deployment's `maxSurge`, or give a container only limits. The cluster
then uses 25%, and requests that equal the limits, so kschedx must fill in the same values. The
table `_RULES`, at the end, has the function for each kind.

Upstream: pkg/apis/{core,apps,batch,storage,scheduling}/v1/defaults.go (v1.35.4);
pkg/api/pod/util.go, DefaultPodLevelResources (v1.37.2).
Differences: only fields that affect scheduling and rollouts. Quantities are not rounded here, but
where they are counted.

An object that needs no default is returned as it is, so a large snapshot is not copied.
"""

from collections import Counter
from collections.abc import Callable, Mapping
from functools import partial
from itertools import chain
from operator import is_
from typing import Any, Final

from kschedx.base.caching import cached_for_last, cached_for_recent
from kschedx.base.overlay import Findings
from kschedx.base.record import replace
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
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
from kschedx.model.api.struct import Struct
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
from kschedx.model.snapshot.on_demand import OnDemand
from kschedx.model.snapshot.snapshot import Snapshot

_NAMESPACE_LABEL: Final = "kubernetes.io/metadata.name"
_REVISION_HISTORY: Final = 10
_UNITS: Final = ((10**9, ""), (10**6, "m"), (1, "n"))
"""The suffixes of a quantity, each after its size in billionths of a unit."""


def with_defaults(snapshot: Snapshot, server: Release) -> Snapshot:
    """Return the snapshot with the API server defaults of the release `server` applied.

    A workload that refers to the pod template of another workload also gets that template.
    """
    objects: dict[type[Object], Mapping[str, Object]] = dict(snapshot.objects)
    for kind, items in snapshot.objects.items():
        rule = _RULES.get(kind)
        # Pods that come straight from an API server have their defaults already.
        if rule is None or (kind is Pod and snapshot.is_from_api_server):
            continue
        if isinstance(items, OnDemand):
            objects[kind] = items.converted(partial(_with_own_defaults, server=server))
            continue
        objects[kind] = _defaulter((kind, server))(items)
    snapshot = replace(snapshot, objects=objects)
    workloads = (item for kind in ROLLED_OUT for item in snapshot.all(kind).values())
    resolved = [
        with_referenced_template(item, snapshot) for item in workloads if item.template_source
    ]
    return snapshot.with_objects(resolved) if resolved else snapshot


def _new_defaulter(
    key: tuple[type[Object], Release],
) -> Callable[[Mapping[str, Object]], Mapping[str, Object]]:
    """Return what applies the defaults to a kind's objects. A followed cluster asks again."""
    kind, server = key
    rule = _RULES[kind]
    changes = Findings[Object, Object](
        lambda item: None if (new := rule(item, server)) is item else new
    )

    def apply(items: Mapping[str, Object]) -> Mapping[str, Object]:
        changed = changes.in_values_of(items)
        return {**items, **changed} if changed else items

    return cached_for_last(apply)


_defaulter: Final = cached_for_recent(_new_defaulter, 32)


def _with_own_defaults(item: Object, server: Release) -> Any:
    return _RULES[type(item)](item, server)


def with_referenced_template(item: Workload, snapshot: Snapshot) -> Workload:
    """Return `item` with the pod template of the workload that it refers to.

    An Argo Rollout does that with `workloadRef`. If there is no such reference, or the snapshot
    lacks its target, `item` is returned unchanged.
    """
    source = item.template_source
    if source is None or source.kind not in WORKLOADS_BY_NAME:
        return item
    referenced = snapshot.get(WORKLOADS_BY_NAME[source.kind], f"{item.namespace}/{source.name}")
    return item if referenced is None else item.with_template_of(referenced)


def apply_defaults[Item: Object](item: Item, server: Release) -> Item:
    """Return the object with the API server's defaults applied."""
    rule = _RULES.get(type(item))
    if rule is None and isinstance(item, Workload):
        # The server does not default the template of a custom kind, but it defaults its pods.
        return _custom_workload_defaults(item, server)
    return item if rule is None else rule(item, server)


def _fill[T: Struct](item: T, **defaults: Any) -> T:
    """Return the item with these defaults filled into its unset fields."""
    missing = {name: value for name, value in defaults.items() if getattr(item, name) in (None, "")}
    return replace(item, **missing) if missing else item


def _set[T: Struct](item: T, **fields: Any) -> T:
    """Return a copy with these fields set, or the item itself if nothing changes."""
    changed = {name: value for name, value in fields.items() if getattr(item, name) is not value}
    return replace(item, **changed) if changed else item


def _map_items[T: Struct](items: tuple[T, ...], change: Callable[[T], T]) -> tuple[T, ...]:
    """Apply `change` to each item. Return the original tuple if no item changes."""
    changed = tuple(map(change, items))
    return items if all(map(is_, changed, items, strict=False)) else changed


def _with_fallback(quantities: Mapping[str, Quantity], fallback: Mapping[str, Quantity]) -> Any:
    """Return `quantities`, plus the entries of `fallback` for the resources that it lacks."""
    missing = {name: value for name, value in fallback.items() if name not in quantities}
    return {**quantities, **missing} if missing else quantities


def pod_defaults(pod: Pod, server: Release) -> Pod:
    """Apply the API server's defaults to a pod.

    For example, missing resource requests are copied from the limits. Host ports and pod-level
    requests also get defaults.
    """
    spec = pod.spec
    if not _has_defaults(spec):
        pod = _set(pod, spec=_pod_spec_defaults(spec, in_pod=True))
    # With the gate PodLevelResourcesFixDefaulting, this happens after admission instead.
    if (
        spec.resources is not None
        and server.enabled("PodLevelResources")
        and not server.enabled("PodLevelResourcesFixDefaulting")
    ):
        return with_pod_level_requests(pod)
    return pod


def default_requests_to_limits(container: Container) -> Container:
    """Default the container's missing requests to its limits, as the API server does."""
    resources = container.resources
    return replace(
        container, resources=replace(resources, requests={**resources.limits, **resources.requests})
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
        # These types of volumes have defaults of their own.
        if volume.rbd is not None or volume.azure_disk is not None or volume.ephemeral is not None:
            return False
    return spec.termination_grace_period_seconds is not None


def with_pod_level_requests(pod: Pod, *, without_limits: bool = False) -> Pod:
    """Fill in missing pod-level resource requests.

    They come from the containers' requests, or else from the pod-level limits. Normally this
    happens only if the pod has pod-level limits. With `without_limits`, it also happens if the pod
    has only pod-level requests, as in Kubernetes 1.37.
    """
    pod_resources = pod.spec.resources
    if pod_resources is None or not (pod_resources.limits or pod_resources.requests):
        return pod
    limits = dict(pod_resources.limits)
    # Huge pages cannot be overcommitted, so the pod's limit defaults to that of its containers.
    for name, total in peak_totals(pod, "limits").items():
        if name.startswith(HUGEPAGES) and name not in pod_resources.requests:
            limits.setdefault(name, total)
    if not limits and not without_limits:
        return pod
    requests = dict(pod_resources.requests)
    for name, total in peak_totals(pod, "requests").items():
        if name in (CPU, MEMORY):
            requests.setdefault(name, total)
    for name, limit in limits.items():
        if name in (CPU, MEMORY) or name.startswith(HUGEPAGES):
            requests.setdefault(name, limit)
    return pod.with_spec(resources=replace(pod_resources, requests=requests, limits=limits))


def peak_totals(pod: Pod, field: str) -> dict[str, Quantity]:
    """Return the peak total of the containers' requests or limits, for each resource.

    Only containers that run at the same time are added up. `field` is "requests" or "limits".
    Upstream: AggregateContainerRequests, ...Limits.
    """
    running = Counter[str]()
    sidecars = Counter[str]()
    # The totals in each phase of the pod's life: when it runs, and during each init container.
    phases = [running]
    for container in pod.spec.containers:
        running.update(_amounts(container, field))
    for container in pod.spec.init_containers:
        during_init = Counter(sidecars)
        during_init.update(_amounts(container, field))
        phases.append(during_init)
        if container.restartable:  # a sidecar keeps running beside all later containers
            sidecars = during_init
            running.update(_amounts(container, field))
    return {
        name: _as_quantity(max(phase[name] for phase in phases if name in phase))
        for name in dict.fromkeys(chain(*phases))
    }


def _amounts(container: Container, field: str) -> dict[str, int]:
    """Return a container's "requests" or "limits", in billionths of a unit."""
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
    return _set(template, spec=_pod_spec_defaults(template.spec, in_pod=False))


_EMPTY_SECURITY_CONTEXT: Final = SecurityContext()


def _pod_spec_defaults(spec: PodSpec, *, in_pod: bool) -> PodSpec:
    """Apply the defaults to the spec of a pod, or, without `in_pod`, to that of a template."""

    def port_defaults(port: ContainerPort) -> ContainerPort:
        if in_pod and spec.host_network and not port.host_port:
            port = _set(port, host_port=port.container_port)
        return _fill(port, protocol="TCP")

    def container_defaults(container: Container) -> Container:
        resources = container.resources
        if in_pod and resources.limits:
            requests = _with_fallback(resources.requests, resources.limits)
            resources = _set(resources, requests=requests)
        return _set(
            container, resources=resources, ports=_map_items(container.ports, port_defaults)
        )

    return _set(
        _fill(
            spec,
            scheduler_name="default-scheduler",
            restart_policy="Always",
            termination_grace_period_seconds=30,
            security_context=_EMPTY_SECURITY_CONTEXT,
        ),
        containers=_map_items(spec.containers, container_defaults),
        init_containers=_map_items(spec.init_containers, container_defaults),
        volumes=_map_items(spec.volumes, _volume_defaults),
    )


def _volume_defaults(volume: Volume) -> Volume:
    if volume.rbd is not None:
        return _set(volume, rbd=_fill(volume.rbd, pool="rbd"))
    if volume.azure_disk is not None:
        return _set(volume, azure_disk=_fill(volume.azure_disk, kind="Shared"))
    if volume.ephemeral is not None and volume.ephemeral.volume_claim_template is not None:
        template = _claim_template_defaults(volume.ephemeral.volume_claim_template)
        return _set(volume, ephemeral=_set(volume.ephemeral, volume_claim_template=template))
    return volume


def _claim_template_defaults(claim: PersistentVolumeClaimTemplate) -> PersistentVolumeClaimTemplate:
    return _set(claim, spec=_fill(claim.spec, volume_mode="Filesystem"))


def _replication_controller_defaults(
    item: ReplicationController, server: Release
) -> ReplicationController:
    spec = _fill(item.spec, replicas=1)
    if spec.template is None:
        return _set(item, spec=spec)
    # Both the controller's labels and its selector default to the labels of its template.
    labels = spec.template.metadata.labels
    return _set(
        item,
        metadata=_set(item.metadata, labels=item.metadata.labels or labels),
        spec=_set(
            spec, selector=spec.selector or labels, template=template_defaults(spec.template)
        ),
    )


def _replica_set_defaults(item: ReplicaSet, server: Release) -> ReplicaSet:
    spec = _fill(item.spec, replicas=1)
    return _set(item, spec=_set(spec, template=template_defaults(spec.template)))


def _deployment_defaults(item: Deployment, server: Release) -> Deployment:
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


def _daemon_set_defaults(item: DaemonSet, server: Release) -> DaemonSet:
    strategy = _fill(item.spec.update_strategy, type=ROLLING_UPDATE)
    if strategy.type == ROLLING_UPDATE:
        rolling = strategy.rolling_update or RollingUpdateDaemonSet()
        rolling = _fill(rolling, max_unavailable=1, max_surge=0)
        strategy = _set(strategy, rolling_update=rolling)
    template = template_defaults(item.spec.template)
    return _set(item, spec=_set(item.spec, update_strategy=strategy, template=template))


def _stateful_set_defaults(item: StatefulSet, server: Release) -> StatefulSet:
    strategy = item.spec.update_strategy
    rolling = strategy.rolling_update
    if not strategy.type:  # upstream adds a missing rollingUpdate only if the type is unset too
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
            volume_claim_templates=_map_items(
                spec.volume_claim_templates, _claim_template_defaults
            ),
        ),
    )


def _job_defaults(job: Job, server: Release) -> Job:
    spec = job.spec
    if spec.completions is None and spec.parallelism is None:
        spec = _set(spec, completions=1)
    spec = _fill(spec, parallelism=1)
    if not spec.pod_replacement_policy:
        policy = "Failed" if spec.pod_failure_policy else "TerminatingOrFailed"
        spec = _set(spec, pod_replacement_policy=policy)
    return _set(job, spec=_set(spec, template=template_defaults(spec.template)))


def _custom_workload_defaults[W: Workload](item: W, server: Release) -> W:
    return item.with_each_template(template_defaults)


def _node_defaults(node: Node, server: Release) -> Node:
    if node.status.allocatable:
        return node
    return _set(node, status=_set(node.status, allocatable=node.status.capacity))


def _namespace_defaults(namespace: Namespace, server: Release) -> Namespace:
    metadata = namespace.metadata
    if metadata.labels.get(_NAMESPACE_LABEL) == metadata.name:
        return namespace
    labels = {**metadata.labels, _NAMESPACE_LABEL: metadata.name}
    return _set(namespace, metadata=_set(metadata, labels=labels))


def _persistent_volume_defaults(volume: PersistentVolume, server: Release) -> PersistentVolume:
    spec = _fill(volume.spec, volume_mode="Filesystem", persistent_volume_reclaim_policy="Retain")
    if spec.azure_disk is not None:
        spec = _set(spec, azure_disk=_fill(spec.azure_disk, kind="Shared"))
    return _set(volume, spec=spec, status=_fill(volume.status, phase="Pending"))


def _claim_defaults(claim: PersistentVolumeClaim, server: Release) -> PersistentVolumeClaim:
    spec = _fill(claim.spec, volume_mode="Filesystem")
    return _set(claim, spec=spec, status=_fill(claim.status, phase="Pending"))


def _storage_class_defaults(item: StorageClass, server: Release) -> StorageClass:
    return _fill(item, volume_binding_mode=IMMEDIATE, reclaim_policy="Delete")


def _csi_driver_defaults(driver: CSIDriver, server: Release) -> CSIDriver:
    return _set(driver, spec=_fill(driver.spec, attach_required=True, storage_capacity=False))


def _priority_class_defaults(item: PriorityClass, server: Release) -> PriorityClass:
    return _fill(item, preemption_policy="PreemptLowerPriority")


def _limit_range_defaults(item: LimitRange, server: Release) -> LimitRange:
    return _set(
        item, spec=_set(item.spec, limits=_map_items(item.spec.limits, _limit_item_defaults))
    )


def _limit_item_defaults(limit: LimitRangeItem) -> LimitRangeItem:
    """Default a container's limit to `max`, and its request to that limit, or else to `min`."""
    if limit.type != "Container":
        return limit
    default = _with_fallback(limit.default, limit.max)
    request = _with_fallback(_with_fallback(limit.default_request, default), limit.min)
    return _set(limit, default=default, default_request=request)


_RULES: Final[Mapping[type[Object], Callable[[Any, Release], Any]]] = frozendict() | {
    Pod: pod_defaults,
    **dict.fromkeys((AdvancedStatefulSet, CloneSet, LeaderWorkerSet), _custom_workload_defaults),
    ReplicationController: _replication_controller_defaults,
    ReplicaSet: _replica_set_defaults,
    Deployment: _deployment_defaults,
    DaemonSet: _daemon_set_defaults,
    StatefulSet: _stateful_set_defaults,
    Job: _job_defaults,
    Node: _node_defaults,
    Namespace: _namespace_defaults,
    PersistentVolume: _persistent_volume_defaults,
    PersistentVolumeClaim: _claim_defaults,
    StorageClass: _storage_class_defaults,
    CSIDriver: _csi_driver_defaults,
    PriorityClass: _priority_class_defaults,
    LimitRange: _limit_range_defaults,
}
"""The function that applies the defaults of each kind. It takes the object and the release."""
