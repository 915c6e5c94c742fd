"""The API type Pod, with the fields that affect scheduling.

The classes mirror the upstream types, and `Pod` itself is near the end. They are immutable: the
`with_...` and `without_...` methods return changed copies, with which kschedx tries out fixes. The
`__post_init__` methods save memory, which matters in large clusters.

Upstream: api/core/v1/types.go (v1.35.4).
"""

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final, Self

import msgspec
from msgspec.structs import force_setattr

from kschedx.base.record import replace
from kschedx.model.api.meta import Condition, LabelSelector, Object, ObjectMeta, StringMap
from kschedx.model.api.numbers import Int32, Int64
from kschedx.model.api.quantity import Quantity, is_quantity
from kschedx.model.api.selectors import NodeSelector, PreferredSchedulingTerm
from kschedx.model.api.storage import PersistentVolumeClaimTemplate
from kschedx.model.api.struct import Struct

ResourceList = dict[str, Quantity]

_JOB_FINALIZER: Final = "batch.kubernetes.io/job-tracking"
# The phases of a pod that has ended.
SUCCEEDED = "Succeeded"
FAILED = "Failed"
MIRROR_POD_ANNOTATION = "kubernetes.io/config.mirror"
"""Annotation that marks a static pod, which the kubelet runs without a scheduler."""
DELETION_COST_ANNOTATION = "controller.kubernetes.io/pod-deletion-cost"
"""Annotation with a number. A ReplicaSet that scales down prefers to delete pods with a low one."""


class ResourceClaimUse(Struct, frozen=True):
    name: str = ""
    request: str = ""


@lru_cache(maxsize=16384, typed=True)
def _intern_resources(*names_then_quantities: str | float) -> dict[str, str | int | float]:
    """Build a resource map from arguments such as ("cpu", "memory", "1", "2Gi").

    Equal maps share one object, because large clusters repeat them often. The arguments are flat
    because a dict cannot be the key of a cache. Raises ValueError for an invalid quantity.
    """
    count = len(names_then_quantities) // 2
    names = names_then_quantities[:count]
    quantities = names_then_quantities[count:]
    if not all(map(is_quantity, quantities)):
        raise ValueError("not a quantity")
    return dict(zip(map(str, names), quantities, strict=True))


class ResourceRequirements(Struct, frozen=True):
    requests: dict[str, str | int | float] = {}
    limits: dict[str, str | int | float] = {}
    claims: tuple[ResourceClaimUse, ...] = ()

    def __post_init__(self) -> None:
        if self.requests:
            requests = _intern_resources(*self.requests, *self.requests.values())
            force_setattr(self, "requests", requests)
        if self.limits:
            limits = _intern_resources(*self.limits, *self.limits.values())
            force_setattr(self, "limits", limits)


class ContainerPort(Struct, frozen=True):
    container_port: Int32 = 0
    host_port: Int32 = 0
    host_ip: str = msgspec.field(name="hostIP", default="")
    protocol: str = ""
    name: str = ""


class ContainerRestartRule(Struct, frozen=True):
    action: str = ""


class VolumeMount(Struct, frozen=True):
    bind_mount_options: tuple[str, ...] = ()


class SeccompProfile(Struct, frozen=True):
    type: str = ""


class CgroupOptions(Struct, frozen=True):
    mount_mode: str | None = None


class SecurityContext(Struct, frozen=True):
    seccomp_profile: SeccompProfile | None = None
    cgroup_options: CgroupOptions | None = None


class Container(Struct, frozen=True):
    name: str = ""
    image: str = ""
    resources: ResourceRequirements = ResourceRequirements()
    ports: tuple[ContainerPort, ...] = ()
    restart_policy: str = ""
    restart_policy_rules: tuple[ContainerRestartRule, ...] = ()
    volume_mounts: tuple[VolumeMount, ...] = ()
    security_context: SecurityContext | None = None
    host_cgroup_namespace: bool | None = None

    def without_host_port(self, port: int, protocol: str) -> Self:
        """Return a copy that no longer binds this host port. The container port stays."""
        ports = []
        for exposed in self.ports:
            matches = exposed.host_port == port and (exposed.protocol or "TCP") == protocol
            ports.append(replace(exposed, host_port=0) if matches else exposed)
        return replace(self, ports=tuple(ports))

    @property
    def restartable(self) -> bool:
        """Whether restartPolicy is Always, which makes an init container a sidecar."""
        return self.restart_policy == "Always"


class Toleration(Struct, frozen=True, cache_hash=True):
    key: str = ""
    operator: str = ""
    value: str = ""
    effect: str = ""
    toleration_seconds: Int64 | None = None


@lru_cache(maxsize=4096)
def _intern_tolerations(tolerations: tuple[Toleration, ...]) -> tuple[Toleration, ...]:
    """Return a cached tuple equal to `tolerations`, so that pods share one copy."""
    return tolerations


class PodAffinityTerm(Struct, frozen=True):
    topology_key: str = ""
    label_selector: LabelSelector | None = None
    namespaces: tuple[str, ...] = ()
    namespace_selector: LabelSelector | None = None
    match_label_keys: tuple[str, ...] = ()
    mismatch_label_keys: tuple[str, ...] = ()


class WeightedPodAffinityTerm(Struct, frozen=True):
    weight: Int32 = 0
    pod_affinity_term: PodAffinityTerm = PodAffinityTerm()


class PodAffinity(Struct, frozen=True):
    """The terms of a pod's podAffinity or podAntiAffinity."""

    required: tuple[PodAffinityTerm, ...] = msgspec.field(
        name="requiredDuringSchedulingIgnoredDuringExecution", default=()
    )
    preferred: tuple[WeightedPodAffinityTerm, ...] = msgspec.field(
        name="preferredDuringSchedulingIgnoredDuringExecution", default=()
    )


class NodeAffinity(Struct, frozen=True):
    required: NodeSelector | None = msgspec.field(
        name="requiredDuringSchedulingIgnoredDuringExecution", default=None
    )
    preferred: tuple[PreferredSchedulingTerm, ...] = msgspec.field(
        name="preferredDuringSchedulingIgnoredDuringExecution", default=()
    )


class Affinity(Struct, frozen=True):
    node_affinity: NodeAffinity | None = None
    pod_affinity: PodAffinity | None = None
    pod_anti_affinity: PodAffinity | None = None

    def without_required_node_affinity(self) -> Self:
        """Return a copy without the required part of the node affinity."""
        affinity = self.node_affinity
        return replace(self, node_affinity=affinity and replace(affinity, required=None))

    def with_accepted_value(self, key: str, value: str) -> Self:
        """Return a copy whose required node affinity also accepts this value for `key`."""
        affinity = self.node_affinity
        if affinity is None or affinity.required is None:
            return self
        required = affinity.required.with_accepted_value(key, value)
        return replace(self, node_affinity=replace(affinity, required=required))

    def without_required_pod_terms(self, topology_key: str, *, anti: bool) -> Self:
        """Return a copy without the required pod affinity terms that have this topology key.

        With `anti`, the terms are removed from the anti-affinity instead.
        """
        rules = self.pod_anti_affinity if anti else self.pod_affinity
        if rules is None:
            return self
        remaining = tuple(term for term in rules.required if term.topology_key != topology_key)
        rules = replace(rules, required=remaining)
        if anti:
            return replace(self, pod_anti_affinity=rules)
        return replace(self, pod_affinity=rules)

    def with_wider_topology(self, topology_key: str, wider: str) -> Self:
        """Return a copy whose required pod affinity uses `wider` in place of `topology_key`."""
        rules = self.pod_affinity
        if rules is None:
            return self
        terms = tuple(
            replace(term, topology_key=wider) if term.topology_key == topology_key else term
            for term in rules.required
        )
        return replace(self, pod_affinity=replace(rules, required=terms))


class TopologySpreadConstraint(Struct, frozen=True):
    max_skew: Int32 = 0
    topology_key: str = ""
    when_unsatisfiable: str = ""
    label_selector: LabelSelector | None = None
    min_domains: Int32 | None = None
    node_affinity_policy: str | None = None
    node_taints_policy: str | None = None
    match_label_keys: tuple[str, ...] = ()


class ClaimVolume(Struct, frozen=True):
    claim_name: str = ""
    read_only: bool = False


class EphemeralVolume(Struct, frozen=True):
    volume_claim_template: PersistentVolumeClaimTemplate | None = None


class CSIVolume(Struct, frozen=True):
    driver: str = ""


class GCEPersistentDisk(Struct, frozen=True):
    pd_name: str = ""
    read_only: bool = False


class AWSElasticBlockStore(Struct, frozen=True):
    volume_id: str = msgspec.field(name="volumeID", default="")
    read_only: bool = False


class ISCSIVolume(Struct, frozen=True):
    iqn: str = ""
    read_only: bool = False


class RBDVolume(Struct, frozen=True):
    monitors: tuple[str, ...] = ()
    image: str = ""
    pool: str = ""
    read_only: bool = False


class ImageVolume(Struct, frozen=True):
    reference: str = ""


class AzureDiskVolume(Struct, frozen=True):
    disk_name: str = ""
    disk_uri: str = msgspec.field(name="diskURI", default="")
    kind: str | None = None


class CinderVolume(Struct, frozen=True):
    volume_id: str = msgspec.field(name="volumeID", default="")


class PortworxVolume(Struct, frozen=True):
    volume_id: str = msgspec.field(name="volumeID", default="")


class VsphereVolume(Struct, frozen=True):
    volume_path: str = ""


class PodCertificateProjection(Struct, frozen=True):
    key_type: str = ""


class VolumeProjection(Struct, frozen=True):
    pod_certificate: PodCertificateProjection | None = None


class ProjectedVolume(Struct, frozen=True):
    sources: tuple[VolumeProjection, ...] = ()


class Volume(Struct, frozen=True):
    name: str = ""
    persistent_volume_claim: ClaimVolume | None = None
    ephemeral: EphemeralVolume | None = None
    csi: CSIVolume | None = None
    gce_persistent_disk: GCEPersistentDisk | None = None
    aws_elastic_block_store: AWSElasticBlockStore | None = None
    iscsi: ISCSIVolume | None = None
    rbd: RBDVolume | None = None
    azure_disk: AzureDiskVolume | None = None
    cinder: CinderVolume | None = None
    portworx_volume: PortworxVolume | None = None
    vsphere_volume: VsphereVolume | None = None
    image: ImageVolume | None = None
    projected: ProjectedVolume | None = None
    empty_dir: Struct | None = None
    host_path: Struct | None = None


class PodSchedulingGate(Struct, frozen=True):
    name: str = ""


class PodResourceClaim(Struct, frozen=True):
    name: str = ""
    resource_claim_name: str | None = None
    resource_claim_template_name: str | None = None


class WorkloadReference(Struct, frozen=True):
    name: str = ""
    pod_group: str = ""
    pod_group_replica_key: str = ""


class PodSchedulingGroup(Struct, frozen=True):
    pod_group_name: str | None = None


class PodSpec(Struct, frozen=True):
    containers: tuple[Container, ...] = ()
    init_containers: tuple[Container, ...] = ()
    node_name: str = ""
    node_selector: StringMap = {}
    affinity: Affinity | None = None
    tolerations: tuple[Toleration, ...] = ()
    topology_spread_constraints: tuple[TopologySpreadConstraint, ...] = ()
    overhead: ResourceList = {}
    resources: ResourceRequirements | None = None
    priority: Int32 | None = None
    priority_class_name: str = ""
    preemption_policy: str | None = None
    scheduler_name: str = ""
    scheduling_gates: tuple[PodSchedulingGate, ...] = ()
    volumes: tuple[Volume, ...] = ()
    host_network: bool = False
    host_users: bool | None = None
    security_context: SecurityContext | None = None
    resource_claims: tuple[PodResourceClaim, ...] = ()
    runtime_class_name: str | None = None
    termination_grace_period_seconds: Int64 | None = None
    restart_policy: str = ""
    workload_ref: WorkloadReference | None = None
    scheduling_group: PodSchedulingGroup | None = None
    pod_network: str | None = None

    def __post_init__(self) -> None:
        if self.tolerations:
            force_setattr(self, "tolerations", _intern_tolerations(self.tolerations))

    @property
    def node_affinity(self) -> NodeAffinity | None:
        return self.affinity.node_affinity if self.affinity else None

    @property
    def required_node_affinity(self) -> NodeSelector | None:
        """The required part of the node affinity."""
        return self.node_affinity.required if self.node_affinity else None


class PodCondition(Condition, frozen=True):
    last_transition_time: str | None = None


class Waiting(Struct, frozen=True):
    reason: str = ""
    message: str = ""


class Terminated(Struct, frozen=True):
    exit_code: Int32 = 0
    reason: str = ""
    message: str = ""
    finished_at: str | None = None

    @property
    def is_unobserved(self) -> bool:
        """Whether the runtime only found the container gone, as after a restart of its node.

        containerd then reports the reason "Unknown" with the made-up exit code 255.
        """
        return self.reason == "Unknown" and self.exit_code == 255  # noqa: PLR2004 - see above


class ContainerState(Struct, frozen=True):
    waiting: Waiting | None = None
    terminated: Terminated | None = None


class ContainerStatus(Struct, frozen=True):
    name: str = ""
    allocated_resources: ResourceList = {}
    resources: ResourceRequirements | None = None
    state: ContainerState = ContainerState()
    last_state: ContainerState = ContainerState()
    restart_count: Int32 = 0
    ready: bool = False


class PodResourceClaimStatus(Struct, frozen=True):
    """The ResourceClaim that was generated for a pod from a template."""

    name: str = ""
    """Name of the entry in the pod's spec.resourceClaims."""
    resource_claim_name: str | None = None
    """Name of the generated ResourceClaim, or None if no claim is needed."""


class ContainerExtendedResourceRequest(Struct, frozen=True):
    container_name: str = ""
    resource_name: str = ""
    request_name: str = ""


class PodExtendedResourceClaimStatus(Struct, frozen=True):
    """The claim for those extended resources of a pod that a DeviceClass provides."""

    request_mappings: tuple[ContainerExtendedResourceRequest, ...] = ()
    resource_claim_name: str = ""


_IMPLIED_BY_READY: Final = frozenset(
    ("PodScheduled", "PodReadyToStartContainers", "Initialized", "ContainersReady")
)
"""The conditions that are True in every Ready pod."""


class PodStatus(Struct, frozen=True):
    phase: str = ""
    conditions: tuple[PodCondition, ...] = ()
    nominated_node_name: str = ""
    start_time: str | None = None
    reason: str = ""
    message: str = ""
    resize: str = ""
    container_statuses: tuple[ContainerStatus, ...] = ()
    init_container_statuses: tuple[ContainerStatus, ...] = ()
    allocated_resources: ResourceList = {}
    resources: ResourceRequirements | None = None
    resource_claim_statuses: tuple[PodResourceClaimStatus, ...] = ()
    extended_resource_claim_status: PodExtendedResourceClaimStatus | None = None

    def __post_init__(self) -> None:
        """Drop the conditions that Ready implies. That saves memory, as most pods are Ready."""
        for condition in self.conditions:
            if condition.type == "Ready" and condition.status == "True":
                kept = [other for other in self.conditions if other.type not in _IMPLIED_BY_READY]
                force_setattr(self, "conditions", tuple(kept))
                break


class Pod(Object, frozen=True, kw_only=True):
    spec: PodSpec = PodSpec()
    status: PodStatus = PodStatus()

    @property
    def key(self) -> str:
        """The pod's "namespace/name", which is unique among existing pods."""
        return f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def priority(self) -> int:
        """The pod's priority, or 0 if it is unset. Upstream: corev1helpers.PodPriority."""
        return self.spec.priority or 0

    @property
    def all_containers_running(self) -> bool:
        """Whether the status shows all containers as running, whatever the pod's phase is."""
        states = (status.state for status in self.status.container_statuses)
        # ContainerState has no field `running`, so that is what remains.
        running = sum(state.waiting is None and state.terminated is None for state in states)
        return running > 0 and running == len(self.spec.containers)

    @property
    def has_started_container(self) -> bool:
        """Whether the status has a container that runs or has run, apart from init containers."""
        return any(status.state.waiting is None for status in self.status.container_statuses)

    @property
    def terminal(self) -> bool:
        """Whether the pod's phase is Succeeded or Failed. The scheduler ignores such pods."""
        return self.status.phase in (SUCCEEDED, FAILED)

    @property
    def blocking_finalizers(self) -> tuple[str, ...]:
        """The finalizers that can block the pod's deletion.

        The Job controller's finalizer does not count, as it is removed once the pod has stopped.
        """
        return tuple(name for name in self.metadata.finalizers if name != _JOB_FINALIZER)

    @property
    def pending(self) -> bool:
        """Whether the pod is unscheduled, or is bound to a node but still in the phase Pending."""
        return self.status.phase == "Pending" if self.spec.node_name else not self.terminal

    @property
    def reports_ready(self) -> bool | None:
        """Whether the condition Ready is true; None if the pod has no such condition."""
        ready = self.condition("Ready")
        return None if ready is None else ready.status == "True"

    @property
    def ready(self) -> bool:
        """Whether the pod is Ready.

        A started pod that lacks the Ready condition counts as Ready unless a container is waiting.
        """
        if self.pending or self.terminal:
            return False
        if (reported := self.reports_ready) is None:
            return not any(status.state.waiting for status in self.status.container_statuses)
        return reported

    @property
    def terminating(self) -> bool:
        return self.metadata.deletion_timestamp is not None

    def with_spec(self, **changes: Any) -> Self:
        return replace(self, spec=replace(self.spec, **changes))

    def with_containers(self, change: Callable[[Container], Container]) -> Self:
        """Return a copy with `change` applied to every container and init container."""
        return self.with_spec(
            containers=tuple(map(change, self.spec.containers)),
            init_containers=tuple(map(change, self.spec.init_containers)),
        )

    def as_replacement(self) -> Self:
        """Return the pod as its controller would recreate it: Pending, without a node."""
        return replace(
            self,
            metadata=replace(self.metadata, uid="", deletion_timestamp=None, finalizers=()),
            spec=replace(self.spec, node_name=""),
            status=PodStatus(phase="Pending"),
        )

    @property
    def was_found_unschedulable(self) -> bool:
        """Whether the real scheduler has tried the pod in vain. It never has a simulated pod."""
        condition = self.condition("PodScheduled")
        return condition is not None and condition.reason == "Unschedulable"

    def condition(self, kind: str) -> PodCondition | None:
        """Return the condition of type `kind`; None if the pod has none.

        A Ready pod lacks the conditions in `_IMPLIED_BY_READY`, such as PodScheduled.
        """
        for condition in self.status.conditions:
            if condition.type == kind:
                return condition
        return None


class PodTemplate(Struct, frozen=True):
    metadata: ObjectMeta = ObjectMeta()
    spec: PodSpec = PodSpec()
